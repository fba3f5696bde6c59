"""Qpid Proton's blocking connection: see driver.py. The options are arguments of `BlockingConnection`."""

import contextlib
import itertools

import proton
from driver import Driver
from proton.reactor import AtMostOnce
from proton.utils import BlockingConnection


class Library(Driver):
    def connect(self, host, port, ca, acknowledged):
        tls = None
        if ca:
            tls = proton.SSLDomain(proton.SSLDomain.MODE_CLIENT)
            tls.set_trusted_ca_db(ca)
            tls.set_peer_authentication(proton.SSLDomain.VERIFY_PEER)
        url = f"{'amqps' if ca else 'amqp'}://guest:guest@{host}:{port}"
        self.connection = BlockingConnection(url, ssl_domain=tls, **{"allowed_mechs": "PLAIN", **self.options})
        self.acknowledged, self.senders, self.receiver = acknowledged, {}, None
        self.names = map(str, itertools.count())

    def reopen(self):
        self.senders, self.cut = {}, False

    def is_cut_by(self, error):
        return not isinstance(error, Rejected)

    def until(self, condition, seconds=None):
        """The blocking client does not raise at the end of a session, so an application has to look."""
        session = self.connection.conn.session_head(0)

        def has_ended():
            return session is not None and session.state & proton.Endpoint.REMOTE_CLOSED

        self.connection.wait(lambda: has_ended() or condition(), timeout=seconds)
        if has_ended():
            raise proton.SessionException(session.remote_condition)

    def wait(self, seconds):
        with contextlib.suppress(proton.Timeout):
            self.until(lambda: self.receiver and self.receiver.fetcher.has_message, seconds)
            # The body is a view that is valid only while the message exists.
            message = self.receiver.receive()
            self.bodies.append(bytes(message.body))

    def publish(self, address, body):
        if address not in self.senders:
            options = None if self.acknowledged else AtMostOnce()
            self.senders[address] = self.connection.create_sender(f"/amq/queue/{address}", options=options)
        link = self.senders[address].link
        self.until(lambda: link.credit > 0)
        delivery = link.send(proton.Message(body=body, inferred=True))
        self.until(lambda: delivery.settled if self.acknowledged else link.queued == 0)
        if self.acknowledged and delivery.remote_state == proton.Delivery.REJECTED:
            raise Rejected(delivery.remote.condition)

    def sync(self):
        session = self.connection.conn.session_head(0)
        link = session.sender(next(self.names))
        link.target.address = "/exchange/amq.direct/sync"
        link.open()
        self.until(lambda: not link.state & proton.Endpoint.REMOTE_UNINIT)

    def subscribe(self, address, prefetch):
        options = None if prefetch else AtMostOnce()
        self.receiver = self.connection.create_receiver(f"/amq/queue/{address}", prefetch or 100, options=options)
        self.unacknowledged = self.receiver.fetcher.unsettled

    def ack(self):
        self.receiver.accept()

    def poll(self, address):
        receiver = self.connection.create_receiver(f"/amq/queue/{address}", 1)
        with contextlib.suppress(proton.Timeout):
            receiver.receive(1)
        # `receiver.close()` would wait for ever, because RabbitMQ 3 answers with a detach that is not a close.
        receiver.link.close()
        self.sync()

    def close(self):
        self.connection.close()


class Rejected(Exception):
    """The outcome of a message."""
