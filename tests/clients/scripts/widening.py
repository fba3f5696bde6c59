"""Delivers MQTT messages of 10 kB, and prints by how many KiB sizegate has widened its buffers for them."""

import argparse
import http.client
import socket
import subprocess

CONNECT = b"\x10\x10\0\x04MQTT\x04\x82\0\0\0\x01c\0\x01u"
CONNACK = b"\x20\x02\0\0"
PINGREQ = b"\xc0\0"
PICTURE = b"\x30\x90\x4e\0\x01t" + bytes(9_997)


def transfer(sender: socket.socket, receiver: socket.socket, packet: bytes) -> None:
    sender.sendall(packet)
    assert receiver.makefile("rb").read(len(packet)) == packet


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("program")
parser.add_argument("client", help="the IP address that the client dials")
parser.add_argument("broker", help="the IP address of the broker")
parser.add_argument("--port", type=int, default=0, help="a further port of the broker")
arguments, flags = parser.parse_known_args()
socket.setdefaulttimeout(60)
flags += ["--listen=0.0.0.0:1883", f"--upstream={arguments.broker}:1884", "--admin=127.0.0.1:9090", "--on-broker-down=wait"]
program = subprocess.Popen([arguments.program, *flags], stderr=subprocess.PIPE, text=True)
try:
    assert program.stderr and any(" listening " in line for line in program.stderr)
    # As in a pod, the broker starts after sizegate.
    listener, further = (socket.create_server((arguments.broker, port)) for port in (1884, arguments.port))
    client = socket.create_connection((arguments.client, 1883))
    client.sendall(CONNECT)
    broker, _ = listener.accept()
    assert broker.makefile("rb").read(len(CONNECT)) == CONNECT
    transfer(broker, client, CONNACK)
    for _ in range(100):
        transfer(broker, client, PICTURE)
        # This carries the acknowledgement of TCP, which could otherwise be delayed.
        transfer(client, broker, PINGREQ)
    admin = http.client.HTTPConnection("127.0.0.1", 9090)
    admin.request("GET", "/metrics")
    widened = admin.getresponse().read().split(b"\nsizegate_buffer_memory_widened_bytes ")[1].split()[0]
    print(int(widened) >> 10)
finally:
    program.kill()
