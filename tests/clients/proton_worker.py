"""Takes a job, sends its result settled, and accepts the job. Then it begins another session.

usage: proton_worker.py HOST:PORT QUEUE SIZE

Prints the error that the worker sees, and the first message of the queue afterwards.
"""

import json
import sys

import pika
from proton import Message
from proton.handlers import MessagingHandler
from proton.reactor import AtMostOnce, Container

address, queue, size = sys.argv[1:]
host, port = address.split(":")
with pika.BlockingConnection(pika.ConnectionParameters(host, int(port))) as setup:
    setup.channel().queue_declare(queue, durable=True)
node = f"/amq/queue/{queue}"


class Worker(MessagingHandler):
    error = receiver = None

    def on_start(self, event):
        connection = event.container.connect(f"amqp://guest:guest@{address}", allowed_mechs="PLAIN")
        self.sender = event.container.create_sender(connection, node, options=AtMostOnce())

    def on_sendable(self, event):
        if not self.receiver:
            self.sender.send(Message(body="job"))
            self.receiver = event.container.create_receiver(event.connection, node)

    def on_message(self, event):
        if self.error or event.message.body != "job":
            print(json.dumps({"error": self.error, "left": event.message.body}))
            event.container.stop()
        else:
            self.sender.send(Message(body=b"x" * int(size)))
            self.sender.send(Message(body="the job is lost"))
            # Proton writes dispositions before transfers, so the job is accepted in the next round.
            self.job = event.delivery
            event.container.schedule(0, self)

    def on_timer_task(self, event):
        self.accept(self.job)

    def on_session_error(self, event):
        self.error = event.session.remote_condition.description
        event.session.close()
        session = event.connection.session()
        session.open()
        event.container.create_receiver(session, node, name="again")


Container(Worker(auto_accept=False)).run()
