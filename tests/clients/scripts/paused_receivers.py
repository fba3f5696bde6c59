"""Trickles small MQTT messages to a subscriber and to a broker that do not read: paused_receivers.py PROGRAM

Ends when each sender has stopped at a closed window with nothing to resend, so that it would continue as soon as its
receiver reads. Prints whether all messages then arrive.
"""

import json
import socket
import struct
import subprocess
import sys
import time

CONNECT = b"\x10\x0c\0\x04MQTT\x04\x02\0\0\0\0"
CONNACK = b"\x20\x02\0\0"
READING = b"\x30\x20\0\x01t" + bytes(29)


def queues(sender: socket.socket) -> tuple[int, int]:
    """The unacknowledged segments and the unsent bytes, from `struct tcp_info`."""
    status = sender.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 160)
    return struct.unpack_from("I", status, 24)[0], struct.unpack_from("I", status, 144)[0]


def trickles_through(sender: socket.socket, receiver: socket.socket) -> bool:
    sender.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    deadline, sent = time.monotonic() + 60, 0
    while True:
        unacknowledged, unsent = queues(sender)
        if unsent < 20_000:
            sender.sendall(READING)
            sent += 1
        elif not unacknowledged:
            return receiver.makefile("rb").read(sent * len(READING)) == sent * READING
        else:
            assert time.monotonic() < deadline, "the sender keeps resending"
            time.sleep(0.05)


socket.setdefaulttimeout(60)
listener = socket.create_server(("127.0.0.1", 1884))
listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
flags = ["--listen=127.0.0.1:1883", "--upstream=127.0.0.1:1884", "--admin=off"]
program = subprocess.Popen([sys.argv[1], *flags], stderr=subprocess.PIPE, text=True)
try:
    assert program.stderr and any(" listening " in line for line in program.stderr)
    client = socket.socket()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.connect(("127.0.0.1", 1883))
    client.sendall(CONNECT)
    broker, _ = listener.accept()
    assert broker.makefile("rb").read(len(CONNECT)) == CONNECT
    broker.sendall(CONNACK)
    assert client.makefile("rb").read(len(CONNACK)) == CONNACK
    print(json.dumps([trickles_through(broker, client), trickles_through(client, broker)]))
finally:
    program.kill()
