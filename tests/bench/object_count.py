#!/usr/bin/env python3
"""Processor time of the server per GET, PUT and LIST as one bucket grows.

usage: object_count.py [EXPONENT [SERVER_FLAG...]]    (default: 7, for 10^4 to 10^7 objects)

Keys are written in random order and chosen uniformly from all of them, which is the worst case for the metadata's
cache. The PUTs overwrite, so that the count stays. Requests are anonymous and pipelined, so that this client keeps the
server busy. Each figure is the median of three samples. Run it with the Python of build/venv.
"""

import hashlib
import json
import pathlib
import random
import selectors
import socket
import statistics
import sys
import tempfile
import urllib.parse
from collections.abc import Callable, Iterable, Iterator

from cost import harness, processor_seconds

BUCKET = "counted"
CONNECTIONS = 64
PIPELINE = 32
SAMPLES = 3
STATUS, SUCCESS = b"HTTP/1.1 ", b"HTTP/1.1 200"


def key_of(number: int) -> str:
    return "objects/" + hashlib.blake2b(number.to_bytes(8), digest_size=12).hexdigest()


def put(number: int) -> str:
    return f"PUT /{BUCKET}/{key_of(number)} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 16\r\n\r\n{number:16}"


def get(number: int) -> str:
    return f"GET /{BUCKET}/{key_of(number)} HTTP/1.1\r\nHost: localhost\r\n\r\n"


def list_page(number: int) -> str:
    return f"GET /{BUCKET}?list-type=2&max-keys=100&start-after={key_of(number)} HTTP/1.1\r\nHost: localhost\r\n\r\n"


OPERATIONS: dict[str, tuple[Callable[[int], str], int]] = {  # with the requests of one sample
    "GET": (get, 50_000),
    "LIST": (list_page, 5_000),
    "PUT": (put, 100_000),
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


def microseconds(server: harness.Server, operation: str, count: int) -> float:
    request, requests = OPERATIONS[operation]
    before = processor_seconds(server)
    run(server.url, (request(random.randrange(count)) for _ in range(requests)))
    return 1e6 * (processor_seconds(server) - before) / requests


def measure(server: harness.Server, exponent_max: int) -> None:
    resources = [f"arn:aws:s3:::{BUCKET}", f"arn:aws:s3:::{BUCKET}/*"]
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": resources}
    server.client().create_bucket(Bucket=BUCKET)
    server.client().put_bucket_policy(Bucket=BUCKET, Policy=json.dumps({"Statement": [statement]}))
    print(f"{'us per request':16}" + "".join(f"{name:>8}{'ratio':>8}" for name in OPERATIONS))
    first: list[float] = []
    for exponent in range(4, exponent_max + 1):
        count = 10**exponent
        run(server.url, map(put, range(count // 10 if first else 0, count)))
        costs = [statistics.median(microseconds(server, name, count) for _ in range(SAMPLES)) for name in OPERATIONS]
        first = first or costs
        cells = [f"{cost:8.1f}{cost / base:8.2f}" for cost, base in zip(costs, first, strict=True)]
        print(f"{f'10^{exponent} objects':16}" + "".join(cells), flush=True)


def main() -> None:
    if len(sys.argv) > 1 and not sys.argv[1].isdigit():
        sys.exit(__doc__)
    random.seed(1)
    with tempfile.TemporaryDirectory(prefix="shale-count-") as folder:
        server = harness.Server(pathlib.Path(folder, "drive"), pathlib.Path(folder, "log"), sys.argv[2:]).start()
        try:
            measure(server, int(sys.argv[1]) if len(sys.argv) > 1 else 7)
        finally:
            server.kill9()


if __name__ == "__main__":
    main()
