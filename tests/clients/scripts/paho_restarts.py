"""Subscribes with paho-mqtt and publishes to itself, once on each connection.

usage: paho_restarts.py HOST PORT TOPIC

Prints a line before it connects, and one for each message that it receives.
"""

import sys

import paho.mqtt.client as mqtt


def on_connect(client, data, flags, reason, properties):
    client.subscribe(sys.argv[3])


def on_subscribe(client, data, mid, reasons, properties):
    client.publish(sys.argv[3], "hello", qos=1)


def on_message(client, data, message):
    print("works", flush=True)


client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2)
client.on_connect = on_connect
client.on_subscribe = on_subscribe
client.on_message = on_message
print("starts", flush=True)
client.connect(sys.argv[1], int(sys.argv[2]))
client.loop_forever()
