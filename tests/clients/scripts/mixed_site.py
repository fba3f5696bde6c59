"""Clients of all three protocols in two vhosts of RabbitMQ: mixed_site.py AMQP_PORT MQTT_PORT.

Prints the sizes of the messages that have arrived.
"""

import json
import queue
import sys

import paho.mqtt.client as mqtt
import pika
import proton
from pika.adapters.blocking_connection import BlockingChannel
from proton.utils import BlockingConnection

amqp_port, mqtt_port = map(int, sys.argv[1:])
events: queue.Queue[int] = queue.Queue()
arrived: list[int] = []


def channel(user: str, vhost: str) -> BlockingChannel:
    url = f"amqp://{user}:secret@127.0.0.1:{amqp_port}/{vhost}"
    opened = pika.BlockingConnection(pika.URLParameters(url)).channel()
    opened.confirm_delivery()
    return opened


def device(version: int) -> mqtt.Client:
    client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, f"device-{version}", protocol=version)
    client.username_pw_set("plant:device", "secret")
    client.on_connect = lambda *_: client.subscribe("fw/img")
    client.on_subscribe = lambda *_: events.put(0)
    client.on_message = lambda _client, _data, message: events.put(len(message.payload))
    client.connect("127.0.0.1", mqtt_port)
    client.loop_start()
    events.get(timeout=50)
    return client


def consume(consumer: BlockingChannel, name: str) -> None:
    _, _, body = next(consumer.consume(name, auto_ack=True))
    arrived.append(len(body))


worker, updater, archive = channel("worker", "plant"), channel("updater", "plant"), channel("archive", "shop")
worker.queue_declare("images", durable=True)
worker.queue_bind("images", "amq.topic", "cam.image")
archive.queue_declare("bills", durable=True)

devices = [device(mqtt.MQTTv311), device(mqtt.MQTTv5)]
for sender in devices:
    sender.publish("cam/image", bytes(200_000), 1).wait_for_publish(50)
    consume(worker, "images")

updater.basic_publish("amq.topic", "fw.img", bytes(2_000_000))
arrived += [events.get(timeout=50) for _ in devices]

billing = BlockingConnection(
    f"amqp://billing:secret@127.0.0.1:{amqp_port}", virtual_host="vhost:shop", allowed_mechs="PLAIN"
)
billing.create_sender("/queues/bills").send(proton.Message(body=bytes(3_000_000), inferred=True))
consume(archive, "bills")

for connection in (billing, worker.connection, updater.connection, archive.connection):
    connection.close()
for sender in devices:
    sender.disconnect()
    sender.loop_stop()
print(json.dumps(arrived))
