"""paho-mqtt with MQTT 5.0: see driver.py."""

import paho.mqtt.client as mqtt
import use_paho


class Library(use_paho.Library):
    protocol = mqtt.MQTTv5
