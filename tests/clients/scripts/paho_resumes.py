"""Publishes a small, a large and a small message at QoS 2 in a lasting session of MQTT 5.0: paho_resumes.py PORT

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
client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, client_id="resuming", protocol=mqtt.MQTTv5)
client.on_connect = lambda _client, _data, flags, *_: resumed.append(flags.session_present)
client.on_publish = lambda _client, _data, _id, reason, _properties: failed.put(reason.is_failure)

lasting = Properties(PacketTypes.CONNECT)
lasting.SessionExpiryInterval = 600
client.connect("127.0.0.1", int(sys.argv[1]), properties=lasting)
client.loop_start()

results = []
for size in 100, 2_000_000, 100:
    client.publish("resumed", b"x" * size, qos=2)
    results.append("failed" if failed.get() else "succeeded")
client.disconnect()
print(json.dumps({"resumed": resumed, "results": results}))
