#!/usr/bin/env python3
"""Processor time of the server per GET of 4 KiB among many users, and among many configured buckets.

usage: tenants.py [COUNT...]    (default: 300 10000)

Each user has the same five policies of ten statements. Each bucket has its own policy of ten statements and ten
lifecycle rules, and root reads it. Samples among one and among all alternate, and the figures are their medians.
"""

import collections.abc
import concurrent.futures
import json
import pathlib
import random
import statistics
import sys
import tempfile

from cost import harness
from processes import processor_seconds
from scaling_store import bucket_policy, lifecycle, policy, signer_of

# isort: split
from helpers import admin_api  # on the path that cost adds
from helpers.wire import Connection, Signer

SAMPLES, REQUESTS, SETUP_THREADS = 5, 2000, 16
POLICIES = [f"team-{number}" for number in range(5)]

type Get = tuple[str, Signer | None]  # the path, and who asks if not root


def post(server: harness.Server, target: str, body: str = "") -> None:
    response = admin_api.send_locally(server, "POST", target, body, {"Content-Type": "application/json"})
    assert response.status == 200, (target, response)


def add_user(server: harness.Server, number: int) -> Get:
    signer = signer_of(number)
    post(server, f"/access/user?name=user-{number}&policies={','.join(POLICIES)}")
    key = {"access_key": signer.access_key, "secret_key": signer.secret_key}
    post(server, f"/access/key?user=user-{number}", json.dumps(key))
    return f"/{POLICIES[-1]}/9/object", signer


def add_bucket(server: harness.Server, name: str) -> Get:
    rules = lifecycle(*(f"{name}-{number}" for number in range(10)))
    steps = [("", "", ""), ("", "policy", bucket_policy(name)), ("", "lifecycle", rules), ("/9/object", "", "x" * 4096)]
    with Connection(server) as connection:
        for key, subresource, body in steps:
            query = [(subresource, "")] if subresource else []
            answer = connection.request("PUT", f"/{name}{key}", query, None, body.encode())
            assert answer.status < 300, answer
    return f"/{name}/9/object", None


def microseconds_each(server: harness.Server, connection: Connection, gets: list[Get]) -> float:
    before = processor_seconds(server.pid)
    for path, signer in gets:
        assert connection.request("GET", path, signer=signer).status == 200
    return 1e6 * (processor_seconds(server.pid) - before) / len(gets)


def compare(server: harness.Server, what: str, gets: list[Get]) -> None:
    draw = random.Random(1)
    with Connection(server) as connection:
        first = microseconds_each(server, connection, gets)
        pairs = [
            [microseconds_each(server, connection, draw.choices(among, k=REQUESTS)) for among in (gets[:1], gets)]
            for _ in range(SAMPLES)
        ]
    one, many = map(statistics.median, zip(*pairs, strict=True))
    print(f"{len(gets):6} {what:8}{one:10.0f}{many:10.0f}{many / one:8.2f}{first:14.0f}", flush=True)


def grow(server: harness.Server, what: str, counts: list[int], add: collections.abc.Callable[[int], Get]) -> None:
    gets: list[Get] = []
    for count in counts:
        with concurrent.futures.ThreadPoolExecutor(SETUP_THREADS) as pool:
            gets += pool.map(add, range(len(gets), count))
        compare(server, what, gets)


def main() -> None:
    counts = sorted(map(int, sys.argv[1:])) or [300, 10000]
    with tempfile.TemporaryDirectory(prefix="shale-tenants-") as folder:
        server = harness.Server(pathlib.Path(folder, "drive"), pathlib.Path(folder, "log")).start()
        try:
            for name in POLICIES:
                post(server, f"/access/policy?name={name}", policy(name))
            add_bucket(server, POLICIES[-1])
            print(f"{'us per GET':15}{'among one':>10}{'among all':>10}{'ratio':>8}{'the first time':>14}")
            grow(server, "users", counts, lambda number: add_user(server, number))
            grow(server, "buckets", counts, lambda number: add_bucket(server, f"bucket-{number}"))
        finally:
            server.kill9()


if __name__ == "__main__":
    main()
