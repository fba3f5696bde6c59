"""Tries several logins on each listener of a broker, and prints which topics each login may read and write.

Arguments: the folder of the certificates, and a URL for each listener.
The schemes are mqtt, mqtts, ws, wss, amqp and amqps.
In MQTT, each topic needs a retained message. In AMQP, it is an exchange and a queue of that name.
"""

import json
import ssl
import sys
from urllib.parse import urlsplit

import paho.mqtt.client as paho
import pika

TOPICS = ["alice", "bob"]
# The user with its password, and the certificate. The stranger has alice's name from another CA.
LOGINS = {
    "nothing": (None, None),
    "password": (("bob", "secret"), None),
    "wrong password": (("bob", "wrong"), None),
    "certificate": (None, "alice"),
    "foreign certificate": (None, "stranger"),
}

folder, *urls = sys.argv[1:]


def mqtt(url, credentials, context):
    transport = "websockets" if url.scheme in ("ws", "wss") else "tcp"
    client = paho.Client(paho.CallbackAPIVersion.VERSION2, protocol=paho.MQTTv5, transport=transport)
    if context:
        client.tls_set_context(context)
    if credentials:
        client.username_pw_set(*credentials)
    answers, reads = [], set()
    client.on_connect = client.on_publish = lambda _client, _data, _id, reason, _properties: answers.append(reason)
    client.on_message = lambda _client, _data, message: reads.add(message.topic)

    def is_accepted():
        while not answers:
            if client.loop() != paho.MQTT_ERR_SUCCESS:
                raise ConnectionError
        return not answers.pop().is_failure

    def may_write(topic):
        client.publish(topic, b"hello", qos=1)
        return is_accepted()

    client.connect(url.hostname, url.port)
    if not is_accepted():
        raise ConnectionError
    # The retained messages arrive before the last acknowledgement.
    client.subscribe("#")
    writes = list(filter(may_write, TOPICS))
    client.disconnect()
    return {"reads": sorted(reads), "writes": writes}


def amqp(url, credentials, context):
    parameters = pika.ConnectionParameters(
        url.hostname,
        url.port,
        credentials=pika.PlainCredentials(*credentials) if credentials else pika.credentials.ExternalCredentials(),
        ssl_options=context and pika.SSLOptions(context),
    )
    with pika.BlockingConnection(parameters) as connection:

        def may(method, *arguments):
            channel = connection.channel()
            channel.confirm_delivery()
            try:
                getattr(channel, method)(*arguments)
            except pika.exceptions.ChannelClosedByBroker:
                return False
            return True

        return {
            "reads": [topic for topic in TOPICS if may("basic_get", topic)],
            "writes": [topic for topic in TOPICS if may("basic_publish", topic, "", b"hello")],
        }


def rights(url, credentials, certificate):
    context = None
    if url.scheme in ("mqtts", "wss", "amqps"):
        context = ssl.create_default_context(cafile=f"{folder}/ca.crt")
        if certificate:
            context.load_cert_chain(f"{folder}/{certificate}.crt", f"{folder}/{certificate}.key")
    try:
        return (amqp if url.scheme.startswith("amqp") else mqtt)(url, credentials, context)
    except (OSError, pika.exceptions.AMQPConnectionError):
        return "rejected"


print(json.dumps([{name: rights(urlsplit(url), *login) for name, login in LOGINS.items()} for url in urls]))
