"""Publishes a small, a large and a small message at QoS 2 in a lasting session: paho_resumes.py PORT 5.0|3.1.1

paho reconnects by itself if its connection breaks, and repeats the message. Prints the Session Present of each CONNACK,
and what the application is told about each message.
"""

import json
import queue
import sys

import paho.mqtt.client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

resumed = []
failed = queue.Queue()
lasting = Properties(PacketTypes.CONNECT)
lasting.SessionExpiryInterval = 600
if sys.argv[2] == "5.0":
    client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, client_id="resuming", protocol=mqtt.MQTTv5)
else:
    client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, client_id="resuming", clean_session=False)
    lasting = None
client.on_connect = lambda _client, _data, flags, *_: resumed.append(flags.session_present)
client.on_publish = lambda _client, _data, _id, reason, _properties: failed.put(reason.is_failure)

client.connect("127.0.0.1", int(sys.argv[1]), properties=lasting)
# RabbitMQ keeps a session only for a subscriber.
client.subscribe("resumed/other", qos=1)
client.loop_start()

results = []
for size in 100, 2_000_000, 100:
    client.publish("resumed", b"x" * size, qos=2)
    results.append("failed" if failed.get() else "succeeded")
client.disconnect()
print(json.dumps({"resumed": resumed, "results": results}))
