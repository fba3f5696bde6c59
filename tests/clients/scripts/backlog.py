"""Sends a backlog without acknowledgements, with a keep-alive of 5 s: backlog.py LIBRARY PORT QUEUE COUNT STAY

The client closes STAY seconds after its last message.
"""

import asyncio
import subprocess
import sys
import time

library, port, queue, count, stay = sys.argv[1], int(sys.argv[2]), sys.argv[3], int(sys.argv[4]), float(sys.argv[5])
bodies = [b"m" * 2000] * count
url = f"amqp://guest:guest@127.0.0.1:{port}/"


def paho():
    from paho.mqtt import client as mqtt

    client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, queue)
    client.connect("127.0.0.1", port, keepalive=5)
    client.loop_start()
    sent = [client.publish(queue, body) for body in bodies]
    sent[-1].wait_for_publish()
    time.sleep(stay)
    client.disconnect()
    client.loop_stop()


def mosquitto_pub():
    command = ["mosquitto_pub", "-h", "127.0.0.1", "-p", str(port), "-t", queue, "-k", "5", "-l"]
    with subprocess.Popen(command, stdin=subprocess.PIPE) as client:
        client.stdin.write(b"\n".join(bodies) + b"\n")
        client.stdin.flush()
        time.sleep(stay)


def pika():
    from pika import BlockingConnection, URLParameters

    with BlockingConnection(URLParameters(url + "%2F?heartbeat=5")) as connection:
        channel = connection.channel()
        for body in bodies:
            channel.basic_publish("", queue, body)
        connection.sleep(stay)


def aio_pika():
    from aio_pika import Message, connect_robust

    async def send():
        async with await connect_robust(url + "?heartbeat=5") as connection:
            channel = await connection.channel(publisher_confirms=False)
            for body in bodies:
                await channel.default_exchange.publish(Message(body), queue, mandatory=False)
            await asyncio.sleep(stay)

    asyncio.run(send())


def kombu():
    from kombu import Connection

    with Connection(url, heartbeat=5) as connection:
        producer = connection.Producer()
        for body in bodies:
            producer.publish(body, routing_key=queue, retry=True)
        time.sleep(stay)


def proton():
    from proton import Message
    from proton.reactor import AtMostOnce
    from proton.utils import BlockingConnection

    connection = BlockingConnection(url, heartbeat=5, allow_insecure_mechs=True)
    sender = connection.create_sender("/queues/" + queue, options=AtMostOnce())
    for body in bodies:
        sender.send(Message(body))
    end = time.monotonic() + stay
    connection.wait(lambda: sender.queued == 0 and time.monotonic() > end, timeout=120)
    connection.close()


{send.__name__: send for send in [paho, mosquitto_pub, pika, aio_pika, kombu, proton]}[library]()
