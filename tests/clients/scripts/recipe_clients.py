"""The clients of recipe_pod.py. Each sends a large message and then a small one, and looks at what has arrived.

A client's name is its scheme, its port and its credentials, as in "amqps 5671 alice.crt secret".
A word that ends with .crt is a certificate, and another word is the password of alice.
"""

import contextlib
import ssl

import paho.mqtt.client as paho
import pika
import proton
import proton.utils

POD = "198.18.0.2"
LARGE = b"x" * 2000
SMALL = b"x" * 100


def outcome(client):
    scheme, port, *words = client.split()
    password = next((it for it in words if not it.endswith(".crt")), None)
    tls = None
    if scheme in ("amqps", "mqtts", "wss"):
        tls = ssl.create_default_context(cafile="ca.crt")
        tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        for file in set(words) - {password}:
            tls.load_cert_chain(file, file.replace(".crt", ".key"))
    if scheme == "amqp10":
        arrived = amqp10(int(port))
    elif scheme.startswith("amqp"):
        arrived = amqp091(int(port), tls, password)
    else:
        arrived = mqtt(int(port), tls, password, "websockets" if scheme.startswith("ws") else "tcp")
    return {None: "rejected", SMALL: "limited", LARGE: "not limited"}[arrived]


def amqp091(port, tls, password):
    """The first message that arrives, or None if the client is not admitted."""
    login = pika.PlainCredentials("alice", password) if password else pika.credentials.ExternalCredentials()
    parameters = pika.ConnectionParameters(POD, port, credentials=login, ssl_options=tls and pika.SSLOptions(tls, POD))
    try:
        connection = pika.BlockingConnection(parameters)
    except (pika.exceptions.AMQPConnectionError, OSError):
        return None
    with connection:
        channel = connection.channel()
        channel.confirm_delivery()
        queue = channel.queue_declare("", exclusive=True).method.queue
        with contextlib.suppress(pika.exceptions.NackError):
            channel.basic_publish("", queue, LARGE)
        channel.basic_publish("", queue, SMALL)
        return next(channel.consume(queue))[2]


def amqp10(port):
    connection = proton.utils.BlockingConnection(f"{POD}:{port}")
    with contextlib.suppress(proton.ProtonException):
        connection.create_sender("parked", name="large").send(proton.Message(LARGE))
    connection.create_sender("parked", name="small").send(proton.Message(SMALL))
    # The body is only a view, so the message must outlive it.
    message = connection.create_receiver("parked").receive()
    body = bytes(message.body)
    connection.close()
    return body


def mqtt(port, tls, password, transport):
    def run_until(client, is_done):
        while not is_done() and client.loop() == paho.MQTT_ERR_SUCCESS:
            pass

    def connect():
        client = paho.Client(paho.CallbackAPIVersion.VERSION2, transport=transport, reconnect_on_failure=False)
        if password:
            client.username_pw_set("alice", password)
        if tls:
            client.tls_set_context(tls)
        with contextlib.suppress(OSError):
            client.connect(POD, port)
            run_until(client, client.is_connected)
        return client

    subscriber = connect()
    if not subscriber.is_connected():
        return None
    granted, arrived = [], []
    subscriber.on_subscribe = lambda *_: granted.append(True)
    subscriber.on_message = lambda _client, _data, message: arrived.append(message.payload)
    subscriber.subscribe("recipe", 1)
    run_until(subscriber, lambda: granted)
    for body in LARGE, SMALL:
        # A refusal may close the connection.
        sender = connect()
        run_until(sender, sender.publish("recipe", body, 1).is_published)
        sender.disconnect()
    run_until(subscriber, lambda: arrived)
    subscriber.disconnect()
    return arrived[0]
