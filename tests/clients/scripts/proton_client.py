"""qpid-proton: see README.md. With SETTLED in the environment its messages are pre-settled."""

import json
import os
import sys

from proton import ConnectionException, Delivery, Message
from proton.reactor import AtMostOnce
from proton.utils import BlockingConnection, LinkDetached

send, receive, queue, sizes = sys.argv[1:5]
sizes = json.loads(sizes)
link_options = AtMostOnce() if "SETTLED" in os.environ else None


def connect(address):
    return BlockingConnection(f"amqp://{address}", timeout=50, max_frame_size=4096, allowed_mechs="ANONYMOUS")


sent, received, connection, sender = [], [], None, None
for size in sizes:
    if connection is None:
        connection = connect(send)
        sender = None
    if sender is None:
        sender = connection.create_sender(f"/queue/{queue}", options=link_options)
    delivery = None
    try:
        connection.wait(lambda: sender.link.credit > 0)
        delivery = sender.link.send(Message(body=b"x" * size, inferred=True))
        connection.wait(lambda: delivery.settled or link_options)
        refused = delivery.remote_state == Delivery.REJECTED
        sent.append(str(delivery.remote.condition) if refused else None)
    except LinkDetached as error:
        sent.append(str(error))
        sender = None
    except ConnectionException as error:
        sent.append(str(error))
        connection = None
connection.close()

connection = connect(receive)
receiver = connection.create_receiver(f"/queue/{queue}", credit=2)
while not received or received[-1] != sizes[-1]:
    received.append(len(receiver.receive().body))
    if receiver.fetcher.unsettled:
        receiver.accept()
connection.close()
print(json.dumps({"sent": sent, "received": received}))
