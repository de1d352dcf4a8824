#!/usr/bin/env python3
"""What snapshots cost: the time to take one by the size of the bucket, and requests with many against none.

Two servers get the same objects and the same overwrites, and one of them takes a snapshot before each round of these.
Requests are measured as in object_count.py, by the server's processor time. Each sample takes a new snapshot,
overwrites keys once each, so that every write has to preserve a row, and then reads. The cost of a read depends on how
recently the store was flushed and compacted, so the samples must differ in that. The script prints the medians of
alternating samples, and fails if a goal is missed. Run it with the Python of build/venv, on a machine that does nothing
else.
"""

import argparse
import contextlib
import json
import pathlib
import random
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator

import object_count
from cost import harness
from object_count import BUCKET
from processes import processor_seconds

SMALL = 1000
TAKEN = 21  # snapshots whose time is measured
CHURN_SHARE = 0.002  # of the objects, overwritten after each snapshot
OVERWRITES = 200_000  # of a sample, which include flushes and compactions
GOALS = {"snapshot": 1.5, "GET": 1.05, "LIST": 1.05, "PUT": 1.25}  # the first allows for the noise of a few flushes
harness.Server.small_segments = False


@contextlib.contextmanager
def filled(folder: pathlib.Path, count: int) -> Iterator[harness.Server]:
    folder.mkdir()
    server = harness.Server(folder / "drive", folder / "server.log").start()
    try:
        resources = [f"arn:aws:s3:::{BUCKET}", f"arn:aws:s3:::{BUCKET}/*"]
        statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": resources}
        server.client().create_bucket(Bucket=BUCKET)
        server.client().put_bucket_policy(Bucket=BUCKET, Policy=json.dumps({"Statement": [statement]}))
        object_count.run(server.url, map(object_count.put, range(count)))
        object_count.settle(server)
        yield server
    finally:
        server.kill9()


def change(server: harness.Server, verb: str, name: str) -> float:
    """Returns the milliseconds that it took."""
    began = time.monotonic()
    status, text = server.admin(f"/snapshots/{verb}?bucket={BUCKET}&name={name}", "POST")
    assert status == 200, text
    return 1000 * (time.monotonic() - began)


def microseconds(server: harness.Server, request: Callable[[int], str], numbers: list[int]) -> float:
    before = processor_seconds(server.process.pid)
    object_count.run(server.url, map(request, numbers))
    object_count.settle(server)
    return 1e6 * (processor_seconds(server.process.pid) - before) / len(numbers)


def report(name: str, unit: str, samples: Iterable[tuple[float, float]]) -> bool:
    """Whether the goal is met."""
    base, other = map(statistics.median, zip(*samples, strict=True))
    ratio = other / base if base > 0 else float("inf")
    print(f"{name:8} {base:9.2f} {other:9.2f} {unit}   ratio {ratio:.2f}   goal {GOALS[name]:.2f}", flush=True)
    return ratio <= GOALS[name]


def compare_sizes(small: harness.Server, large: harness.Server) -> bool:
    samples = [(change(small, "create", f"t{n}"), change(large, "create", f"t{n}")) for n in range(TAKEN)]
    for number in range(TAKEN):
        change(large, "delete", f"t{number}")
    return report("snapshot", "ms", samples)


def compare_requests(plain: harness.Server, other: harness.Server, options: argparse.Namespace) -> list[bool]:
    keys = range(options.objects)
    for number in range(options.snapshots):
        change(other, "create", f"s{number}")
        churn = random.sample(keys, max(1, int(CHURN_SHARE * len(keys))))
        for server in (plain, other):
            object_count.run(server.url, map(object_count.put, churn))
    object_count.settle(plain)
    object_count.settle(other)
    samples: dict[str, list[tuple[float, float]]] = {"PUT": [], "GET": [], "LIST": []}
    for number in range(options.samples):
        change(other, "create", f"p{number}")
        for name, pairs in samples.items():
            request, count = object_count.OPERATIONS[name]
            if name == "PUT":
                numbers = random.sample(keys, min(OVERWRITES, len(keys)))
            else:
                numbers = random.choices(keys, k=min(count, 10 * len(keys)))
            pairs.append((microseconds(plain, request, numbers), microseconds(other, request, numbers)))
    return [report(name, "us", pairs) for name, pairs in samples.items()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--objects", type=int, default=1_000_000)
    parser.add_argument("--snapshots", type=int, default=100)
    parser.add_argument("--samples", type=int, default=7)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="shale-snapshots-") as name:
        folder = pathlib.Path(name)
        with filled(folder / "snapshots", options.objects) as large:
            print(f"{SMALL} objects against {options.objects}")
            with filled(folder / "small", SMALL) as small:
                results = [compare_sizes(small, large)]
            print(f"no snapshots against {options.snapshots}")
            with filled(folder / "plain", options.objects) as plain:
                results += compare_requests(plain, large, options)
    sys.exit(not all(results))


if __name__ == "__main__":
    main()
