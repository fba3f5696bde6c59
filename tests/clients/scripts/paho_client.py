"""paho-mqtt, VERSION 3, 4 or 5: see README.md."""

import json
import os
import sys
import threading

import paho.mqtt.client as mqtt

send, receive, topic, sizes, version = sys.argv[1:]
sizes = json.loads(sizes)
sent, received = [], []
subscribed, ended = threading.Event(), threading.Event()


def connect(address, name, on_connect=None):
    # A connection that ends is a failure.
    client = mqtt.Client(
        mqtt.CallbackAPIVersion.VERSION2, f"{topic}-{name}", protocol=int(version), reconnect_on_failure=False
    )
    if tls := os.environ.get("TLS"):
        client.tls_set(f"{tls}/ca.crt", f"{tls}/alice.crt", f"{tls}/alice.key")
    client.on_connect, client.on_message, client.on_publish = on_connect, on_message, on_publish
    client.on_subscribe = lambda *_: subscribed.set()
    host, port = address.split(":")
    client.connect(host, int(port))
    client.loop_start()
    return client


def on_message(client, data, message):
    received.append(len(message.payload))
    if received[-1] == sizes[-1]:
        ended.set()


def on_publish(client, data, mid, reason, properties):
    sent.append(str(reason) if reason.is_failure else None)


subscriber = connect(receive, "subscriber", lambda client, *_: client.subscribe(topic, 1))
assert subscribed.wait(50), "no SUBACK"
publisher = connect(send, "publisher")
for size in sizes:
    publisher.publish(topic, b"x" * size, 1).wait_for_publish(50)
assert ended.wait(50), f"the last message has not come: {sent}, {received}"
for client in publisher, subscriber:
    client.disconnect()
    client.loop_stop()
print(json.dumps({"sent": sent, "received": received}))
