"""Delays the packets for one local address of the present network namespace, on kernels without netem too.

A routing rule sends them into a TUN device, from which a child process reads each one and writes it back later.
"""

import collections
import contextlib
import fcntl
import multiprocessing
import os
import pathlib
import select
import struct
import subprocess
import time
from collections.abc import Iterator

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
PACKET_BYTES = 65000
# Large windows from the start, as on a tuned host, so that the servers' own windows are measured.
SETTINGS = {
    "conf/all/accept_local": "1",
    "conf/all/rp_filter": "0",
    "conf/delay/rp_filter": "0",
    "tcp_slow_start_after_idle": "0",
    "tcp_rmem": "4096 8388608 33554432",
    "tcp_wmem": "4096 8388608 33554432",
}


def reflect(device: int, seconds: float) -> None:
    line: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        left = line[0][0] - time.monotonic() if line else None
        if left is not None and left <= 0:
            os.write(device, line.popleft()[1])
        elif select.select([device], [], [], left)[0]:
            line.append((time.monotonic() + seconds, os.read(device, PACKET_BYTES)))


@contextlib.contextmanager
def delaying(address: str, round_trip_ms: float) -> Iterator[None]:
    with open("/dev/net/tun", "r+b", buffering=0) as device:
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", b"delay", IFF_TUN | IFF_NO_PI))
        for name, value in SETTINGS.items():
            pathlib.Path("/proc/sys/net/ipv4", name).write_text(value)
        commands = f"""link set delay up mtu {PACKET_BYTES} txqueuelen 10000
            route add {address} dev delay src {address} table 1 initcwnd 100 initrwnd 100 congctl reno
            rule add priority 1 iif lo to {address} table 1
            rule add priority 2 table local
            rule delete priority 0"""
        subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True)
        child = multiprocessing.get_context("fork").Process(target=reflect, args=(device.fileno(), round_trip_ms / 2e3))
        child.start()
        try:
            yield
        finally:
            child.kill()
            child.join()
