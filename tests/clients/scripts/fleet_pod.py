"""The slow devices of tests/pod: fleet_pod.py HOST PORT fits|overflows

Up to 2,500 devices subscribe, and then stall on one message. If the fleet fits, all of them get it in the end.
"""

import resource
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

DEVICES = 2_500
# More than the sockets of a device take, and no more than the broker can hold for each.
FIRMWARE = b"\x30\xff\xff\x03\0\x0afirmware/a".ljust(4 + 0xFFFF, b"f")
# MQTT 3.1.1 without a client id, as the user "camera" with the password "secret".
LOGIN = b"\x10\x1c\0\x04MQTT\x04\xc2\0\0\0\0\0\x06camera\0\x06secret"
STALL_SECONDS = 30
READERS = 100
host, port, fits = sys.argv[1], int(sys.argv[2]), sys.argv[3] == "fits"


def read(peer: socket.socket, size: int) -> bytes:
    with peer.makefile("rb") as stream:
        return stream.read(size)


def connect(packets: bytes, answers: int, seconds: float) -> socket.socket:
    peer = socket.socket()
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4_096)
    peer.settimeout(seconds)
    peer.connect((host, port))
    peer.sendall(LOGIN + packets)
    if len(read(peer, 4 + answers)) < 4 + answers:
        raise ConnectionAbortedError("the login has failed")
    peer.settimeout(300)
    return peer


def has_firmware(device: socket.socket) -> bool:
    try:
        return read(device, len(FIRMWARE)) == FIRMWARE
    except ConnectionResetError:
        return False


resource.setrlimit(resource.RLIMIT_NOFILE, (2 * DEVICES, 2 * DEVICES))
# The Service refuses connections for a moment after its pod has become ready.
time.sleep(10)
publisher, devices = connect(b"", 0, 300), []
try:
    while len(devices) < DEVICES:
        devices.append(connect(b"\x82\x0f\0\x01\0\x0afirmware/#\0", 5, 300 if fits else 20))
except ConnectionError:
    assert not fits, "a device is turned away"
publisher.sendall(FIRMWARE)
time.sleep(STALL_SECONDS)
publisher.sendall(b"\xc0\0")
assert read(publisher, 2) == b"\xd0\0", "another client is not served"
# Many at once, because a nearly full sidecar keeps its buffers small, and each download then takes half a second.
with ThreadPoolExecutor(READERS) as pool:
    served = sum(pool.map(has_firmware, devices))
print(f"{len(devices)} of {DEVICES} devices have connected, and {served} have received the message")
assert served == DEVICES if fits else 0 < served < DEVICES
