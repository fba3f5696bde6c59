"""Floods a refusing rate, and then sends one message within it: flood.py LIBRARY PORT QUEUE

Each library asks for acknowledgements, and recovers as its applications usually do. The last message is the largest.
"""

import asyncio
import contextlib
import sys
import time

library, port, queue = sys.argv[1], int(sys.argv[2]), sys.argv[3]
url = f"amqp://guest:guest@127.0.0.1:{port}/"
FLOOD = [b"junk"] * 150
LAST = b"a real reading"
# The rate has room again after this time.
PAUSE = 1.0


def paho(protocol, qos):
    from paho.mqtt import client as mqtt

    client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, queue, protocol=protocol)
    client.connect("127.0.0.1", port)
    client.loop_start()
    for sent in [client.publish(queue, body, qos) for body in FLOOD]:
        sent.wait_for_publish()
    time.sleep(PAUSE)
    client.publish(queue, LAST, qos).wait_for_publish()
    client.disconnect()
    client.loop_stop()


def pika():
    from pika import BlockingConnection, URLParameters
    from pika.exceptions import NackError

    with BlockingConnection(URLParameters(url + "%2F")) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for body in FLOOD:
            with contextlib.suppress(NackError):
                channel.basic_publish("", queue, body)
        connection.sleep(PAUSE)
        channel.basic_publish("", queue, LAST)


def aio_pika():
    from aio_pika import Message, connect_robust
    from aio_pika.exceptions import DeliveryError

    async def send():
        async with await connect_robust(url) as connection:
            exchange = (await connection.channel()).default_exchange
            for body in FLOOD:
                with contextlib.suppress(DeliveryError):
                    await exchange.publish(Message(body), queue)
            await asyncio.sleep(PAUSE)
            await exchange.publish(Message(LAST), queue)

    asyncio.run(send())


def kombu(confirms):
    from kombu import Connection

    with Connection(url, transport_options={"confirm_publish": confirms}) as connection:
        producer = connection.Producer()
        for body in FLOOD:
            with contextlib.suppress(*connection.channel_errors):
                producer.publish(body, routing_key=queue, retry=True)
        time.sleep(PAUSE)
        producer.publish(LAST, routing_key=queue, retry=True)


def work(in_transaction, reconnects):
    """Repeats a unit of two messages at once, until it has succeeded three times. The burst holds one unit."""
    from pika import BlockingConnection, URLParameters
    from pika.exceptions import ChannelClosedByBroker, ChannelWrongStateError

    connection, done, failures = BlockingConnection(URLParameters(url + "%2F")), 0, 0
    while done < 3:
        try:
            channel = connection.channel()
            if in_transaction:
                channel.tx_select()
            else:
                job, *_ = channel.basic_get(queue + "-jobs")
            for body in FLOOD[:2]:
                channel.basic_publish("", queue, body)
            if in_transaction:
                channel.tx_commit()
            else:
                channel.basic_ack(job.delivery_tag)
                channel.basic_qos()
            done += 1
        except (ChannelClosedByBroker, ChannelWrongStateError):
            failures += 1
            assert failures == 1, "the unit is refused again"
            if reconnects:
                connection.close()
                connection = BlockingConnection(URLParameters(url + "%2F"))
    connection.close()


def jobs():
    """Fills the queue of a worker."""
    from pika import BlockingConnection, URLParameters

    with BlockingConnection(URLParameters(url + "%2F")) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare(queue + "-jobs", durable=True)
        for body in FLOOD[:3]:
            channel.basic_publish("", queue + "-jobs", body)


def proton():
    from proton import Message
    from proton.utils import BlockingConnection, SendException

    connection = BlockingConnection(url, allow_insecure_mechs=True)
    sender = connection.create_sender("/queues/" + queue)
    for body in FLOOD:
        with contextlib.suppress(SendException):
            sender.send(Message(body))
    time.sleep(PAUSE)
    sender.send(Message(LAST))
    connection.close()


{
    "paho_3": lambda: paho(4, 1),
    "paho_5": lambda: paho(5, 1),
    "paho_3_qos_2": lambda: paho(4, 2),
    "paho_5_qos_2": lambda: paho(5, 2),
    "pika": pika,
    "aio_pika": aio_pika,
    "kombu": lambda: kombu(False),
    "kombu_confirms": lambda: kombu(True),
    "proton": proton,
    "jobs": jobs,
    "transaction": lambda: work(in_transaction=True, reconnects=False),
    "reconnecting_transaction": lambda: work(in_transaction=True, reconnects=True),
    "worker": lambda: work(in_transaction=False, reconnects=False),
    "reconnecting_worker": lambda: work(in_transaction=False, reconnects=True),
}[library]()
