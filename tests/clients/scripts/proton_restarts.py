"""Receives with qpid-proton and sends to itself, once on each connection.

usage: proton_restarts.py HOST PORT QUEUE

Prints a line before it connects, and one for each message that it receives.
"""

import sys

from proton import Message
from proton.handlers import MessagingHandler
from proton.reactor import Container


class Client(MessagingHandler):
    def on_start(self, event):
        connection = event.container.connect(f"{sys.argv[1]}:{sys.argv[2]}")
        event.container.create_receiver(connection, f"/queue/{sys.argv[3]}")
        event.container.create_sender(connection, f"/queue/{sys.argv[3]}")

    def on_link_opened(self, event):
        self.is_due = True

    def on_sendable(self, event):
        if self.is_due:
            self.is_due = False
            event.sender.send(Message("hello"))

    def on_message(self, event):
        print("works", flush=True)


print("starts", flush=True)
Container(Client()).run()
