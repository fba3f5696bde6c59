"""Five users send to 30 topics: site_traffic.py mqtt|amqp SEND RECEIVE usual|faulty.

A faulty sensor first sends 1.4 MB. Prints the messages that did not arrive.
"""

import json
import queue
import sys
import uuid

import paho.mqtt.client as mqtt
import pika

protocol, send, receive, sensor = sys.argv[1:]
CONNECTIONS = [
    ("sensor", [("site/room1/climate", 1_400_000)] * (sensor == "faulty")),
    ("sensor", [(f"site/room{n}/climate", 40 + 30 * n) for n in range(18)] * 5),
    *[("camera", [(f"site/cam{n % 3}/image", 500_000 + 9_000 * n)]) for n in range(40)],
    ("bridge", [("bridge/devices", 90_000)] + [(f"bridge/lamp{n}", 200) for n in range(4)]),
    ("backup", [("backup/full", 5_000_000)]),
    ("shop", [(f"orders/{state}", 2_500) for state in ("new", "paid", "sent")] + [("orders/new", 1)]),
]


def with_mqtt():
    def connect(address, user):
        client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, uuid.uuid4().hex[:8])
        client.username_pw_set(user, "secret")
        host, port = address.split(":")
        client.connect(host, int(port))
        return client

    events = queue.Queue()
    subscriber = connect(receive, "shop")
    subscriber.on_subscribe = lambda *_: events.put(None)
    subscriber.on_message = lambda _, __, message: events.put((message.topic, len(message.payload)))
    subscriber.subscribe("#", 1)
    subscriber.loop_start()
    events.get(timeout=50)
    for user, messages in CONNECTIONS:
        client = connect(send, user)
        # Messages from before the CONNACK would be sent twice.
        while not client.is_connected():
            assert client.loop() == 0
        sent = [client.publish(topic, bytes(size), 1) for topic, size in messages]
        while not all(message.is_published() for message in sent):
            assert client.loop() == 0
        client.disconnect()
    while True:
        yield events.get(timeout=50)


def with_amqp():
    def connect(address, user):
        return pika.BlockingConnection(pika.URLParameters(f"amqp://{user}:secret@{address}")).channel()

    consumer = connect(receive, "shop")
    consumer.exchange_declare("plant", "topic")
    name = consumer.queue_declare("", exclusive=True).method.queue
    consumer.queue_bind(name, "plant", "#")
    for user, messages in CONNECTIONS:
        channel = connect(send, user)
        channel.confirm_delivery()
        for topic, size in messages:
            try:
                channel.basic_publish("plant", topic.replace("/", "."), bytes(size))
            except pika.exceptions.NackError:
                continue
        channel.connection.close()
    for method, _, body in consumer.consume(name, auto_ack=True):
        yield method.routing_key.replace(".", "/"), len(body)


missing = [message for _, messages in CONNECTIONS for message in messages]
last = missing[-1]
for message in with_mqtt() if protocol == "mqtt" else with_amqp():
    missing.remove(message)
    if message == last:
        break
print(json.dumps(missing))
