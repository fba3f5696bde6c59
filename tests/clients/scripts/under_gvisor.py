"""Passes a large message behind a refused one through a program with two threads, and back. Runs in gVisor."""

import json
import random
import socket
import subprocess
import sys
import threading

CONNECT = b"\x10\x0d\0\x04MQTT\x04\x02\0\0\0\x01c"
CONNACK = b"\x20\x02\0\0"
# The remaining lengths are 4 MiB and 16 MiB.
PUBLISH = b"\x30\x80\x80\x80\x02\0\x01t" + random.Random(1).randbytes((4 << 20) - 3)
OVERSIZED = b"\x30\x80\x80\x80\x08\0\x01t" + bytes((16 << 20) - 3)


def passes(sender: socket.socket, receiver: socket.socket, data: bytes, refused: bytes = b"") -> bool:
    threading.Thread(target=sender.sendall, args=[refused + data], daemon=True).start()
    return receiver.makefile("rb").read(len(data)) == data


socket.setdefaulttimeout(60)
listener = socket.create_server(("127.0.0.1", 1884))
flags = ["--listen=127.0.0.1:1883", "--upstream=127.0.0.1:1884", "--admin=off", "--threads=2", "--max-message-size=8Mi"]
program = subprocess.Popen([sys.argv[1], *flags], stderr=subprocess.PIPE, text=True)
assert program.stderr and any(" listening " in line for line in program.stderr)
client = socket.create_connection(("127.0.0.1", 1883))
client.sendall(CONNECT)
broker, _ = listener.accept()
assert broker.makefile("rb").read(len(CONNECT)) == CONNECT and passes(broker, client, CONNACK)
print(json.dumps([passes(client, broker, PUBLISH, OVERSIZED), passes(broker, client, PUBLISH)]))
program.kill()
