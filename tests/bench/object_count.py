#!/usr/bin/env python3
"""Processor time of the server per GET, PUT and LIST by the number of objects in a bucket.

Keys are written in random order and chosen uniformly from all of them, which is the worst case for the metadata's
cache. The PUTs overwrite, so that the count stays. Requests are anonymous and pipelined, so that this client keeps the
server busy. Each count has its own server, and each figure is the median of three alternating samples. A sample ends
when the server is idle, so that it includes the compactions that it caused. Run it with the Python of build/venv.
"""

import argparse
import collections
import contextlib
import hashlib
import itertools
import json
import pathlib
import random
import selectors
import socket
import statistics
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Callable, Iterable, Iterator

from cost import harness
from processes import processor_seconds

BUCKET = "counted"
FILLED = "filled"  # an empty bucket that marks a complete fill
CONNECTIONS = 64
PIPELINE = 32
SAMPLES = 3
IDLE_SHARE = 0.05  # of one processor
SETTLE_SECONDS_MAX = 300
STATUS, SUCCESS = b"HTTP/1.1 ", b"HTTP/1.1 200"


def key_of(number: int) -> str:
    return "objects/" + hashlib.blake2b(number.to_bytes(8), digest_size=12).hexdigest()


def put(number: int) -> str:
    return f"PUT /{BUCKET}/{key_of(number)} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 16\r\n\r\n{number:16}"


def get(number: int) -> str:
    return f"GET /{BUCKET}/{key_of(number)} HTTP/1.1\r\nHost: localhost\r\n\r\n"


def list_page(number: int) -> str:
    return f"GET /{BUCKET}?list-type=2&max-keys=100&start-after={key_of(number)} HTTP/1.1\r\nHost: localhost\r\n\r\n"


# With the requests of one sample. PUT comes last: its overwritten rows stay in the memtable until the next flush, which
# makes reads of the smallest bucket up to five times as expensive and would flatter the ratios.
OPERATIONS: dict[str, tuple[Callable[[int], str], int]] = {
    "GET": (get, 50_000),
    "LIST": (list_page, 5_000),
    "PUT": (put, 500_000),  # several flushes, so that every sample has compactions
}


class Connection:
    """Sends requests in batches, and counts responses by their status lines."""

    def __init__(self, url: str) -> None:
        address = urllib.parse.urlsplit(url)
        self.socket = socket.create_connection((address.hostname, address.port))
        self.waiting = 0
        self.tail = b""  # too short for a whole status

    def send(self, requests: Iterator[str]) -> bool:
        batch = [request for _, request in zip(range(PIPELINE), requests, strict=False)]
        self.socket.sendall("".join(batch).encode())
        self.waiting = len(batch)
        return bool(batch)

    def receive(self) -> None:
        received = self.socket.recv(1 << 20)
        assert received, "the server closed the connection"
        data = self.tail + received
        succeeded = data.count(SUCCESS)
        assert data.count(STATUS, 0, len(data) - len(SUCCESS) + len(STATUS)) == succeeded, data[:1000]
        self.tail = data[1 - len(SUCCESS) :]
        self.waiting -= succeeded


def run(url: str, requests: Iterable[str]) -> None:
    remaining = iter(requests)
    connections = [Connection(url) for _ in range(CONNECTIONS)]
    with selectors.DefaultSelector() as selector:
        for connection in connections:
            if connection.send(remaining):
                selector.register(connection.socket, selectors.EVENT_READ, connection)
        while selector.get_map():
            ready = selector.select(120)
            assert ready, "the server does not respond"
            for key, _ in ready:
                key.data.receive()
                if key.data.waiting == 0 and not key.data.send(remaining):
                    selector.unregister(key.fileobj)
    for connection in connections:
        connection.socket.close()


def settle(server: harness.Server) -> None:
    for _ in range(SETTLE_SECONDS_MAX):
        before = processor_seconds(server.process.pid)
        time.sleep(1)
        if processor_seconds(server.process.pid) - before < IDLE_SHARE:
            return
    raise TimeoutError("the server does not become idle")


def microseconds(server: harness.Server, operation: str, count: int) -> float:
    request, requests = OPERATIONS[operation]
    before = processor_seconds(server.process.pid)
    run(server.url, (request(random.randrange(count)) for _ in range(requests)))
    settle(server)
    return 1e6 * (processor_seconds(server.process.pid) - before) / requests


def fill(server: harness.Server, count: int) -> None:
    """Store the objects, unless an earlier run has."""
    client = server.client()
    if any(bucket["Name"] == FILLED for bucket in client.list_buckets()["Buckets"]):
        return
    resources = [f"arn:aws:s3:::{BUCKET}", f"arn:aws:s3:::{BUCKET}/*"]
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": resources}
    client.create_bucket(Bucket=BUCKET)
    client.put_bucket_policy(Bucket=BUCKET, Policy=json.dumps({"Statement": [statement]}))
    run(server.url, map(put, range(count)))
    client.create_bucket(Bucket=FILLED)


def measure(servers: dict[int, harness.Server]) -> None:
    """Sample the servers in turn, so that a change in the machine's speed affects all alike."""
    samples = collections.defaultdict(list)
    for name, _, exponent in itertools.product(OPERATIONS, range(1 + SAMPLES), servers):
        samples[exponent, name].append(microseconds(servers[exponent], name, 10**exponent))
        print(f"{name} 10^{exponent}: {samples[exponent, name][-1]:.1f} us", file=sys.stderr)
    costs = {key: statistics.median(values[1:]) for key, values in samples.items()}  # the first warms the cache
    print(f"{'us per request':16}" + "".join(f"{name:>8}{'ratio':>8}" for name in OPERATIONS))
    for exponent in servers:
        cells = [f"{costs[exponent, n]:8.1f}{costs[exponent, n] / costs[min(servers), n]:8.2f}" for n in OPERATIONS]
        print(f"{f'10^{exponent} objects':16}" + "".join(cells))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("exponents", type=int, nargs="*", default=[4, 5, 6, 7], help="of the counts (default: 4 to 7)")
    parser.add_argument("--keep", type=pathlib.Path, metavar="DIR", help="keep the objects there for later runs")
    parser.add_argument("--cache-memory", metavar="MIB", help="passed to the servers")
    options = parser.parse_args()
    flags = ["--cache-memory", options.cache_memory] if options.cache_memory else []
    random.seed(1)
    with contextlib.ExitStack() as stack:
        folder = options.keep or pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="shale-count-")))
        folder.mkdir(parents=True, exist_ok=True)
        servers = {}
        for exponent in options.exponents:
            servers[exponent] = harness.Server(folder / str(exponent), folder / f"{exponent}.log", flags).start()
            stack.callback(servers[exponent].kill9)
            fill(servers[exponent], 10**exponent)
        measure(servers)


if __name__ == "__main__":
    main()
