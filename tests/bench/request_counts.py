#!/usr/bin/env python3
"""Instructions, allocations and system calls per small request, compared with another build.

The server runs under callgrind with its periodic work suspended, so the counts hardly depend on the load of the
machine. Exits with 1 if one has grown by more than its limit. `./dev full request-counts` builds what it needs.
"""

import argparse
import pathlib
import random
import re
import sys
import tempfile
import time

from callgrind import Callgrind, Profile
from cost import CURRENT, ROOT, harness

# isort: split
from helpers.wire import Connection  # on the path that cost adds

WARM_UP, REQUESTS, BATCHES = 50, 200, 3
SETTLE_SECONDS = 5  # for the background work that follows a start
GROWTH_MAX = {"instructions": 0.03, "allocations": 0.10, "system calls": 0.10}
ALLOCATORS = {"malloc", "calloc", "realloc", "posix_memalign", "aligned_alloc", "memalign"}
# How often a thread waits, wakes another or reads the clock depends on the load. slow_clock.c uses syscall().
TIMING = re.compile(r"poll|futex|lll_lock|pthread_|sched_yield|time|^syscall$")


def per_request(profile: Profile) -> dict[str, float]:
    allocations = (
        n for (caller, callee), n in profile.calls.items() if callee in ALLOCATORS and caller not in ALLOCATORS
    )
    system_calls = (n for function, n in profile.system_calls.items() if not TIMING.search(function))
    totals = {"instructions": profile.instructions, "allocations": sum(allocations), "system calls": sum(system_calls)}
    return {name: total / REQUESTS for name, total in totals.items()}


def send(connection: Connection, method: str, first: int, count: int, data: bytes) -> None:
    """PUTs create objects, and GETs read the first few in turn."""
    for number in range(first, first + count):
        key, body = (number, data) if method == "PUT" else (number % WARM_UP, b"")
        response = connection.request(method, f"/counts/key-{key:06}", (), None, body, payload="UNSIGNED-PAYLOAD")
        assert response.status == 200, response.body


def store_objects(server: harness.Server, data: bytes) -> None:
    """The stop moves their rows out of RocksDB's memtable, a skip list whose random shape changes a GET by 4 %."""
    try:
        with Connection(server.start()) as connection:
            assert connection.request("PUT", "/counts").status == 200
            send(connection, "PUT", 0, WARM_UP, data)
    finally:
        server.stop()


def measure(binary: pathlib.Path, method: str, folder: pathlib.Path, logs: bool, data: bytes) -> dict[str, float]:
    """In a process of its own, because the deferred work of writes would count toward reads."""
    folder.mkdir(parents=True)
    harness.BINARY = binary
    flags = ["--io", "threads", "--reactors", "1", *(["--request-log", str(folder / "requests")] if logs else [])]
    server = harness.Server(folder / "drive", folder / "log", flags)
    store_objects(server, data)
    counter, batches = Callgrind(server, folder), []
    try:
        with Connection(server.start()) as connection:
            time.sleep(SETTLE_SECONDS)
            send(connection, "GET", 0, WARM_UP, data)
            counter.begin()
            send(connection, method, WARM_UP, WARM_UP, data)
            counter.zero()
            for batch in range(BATCHES):
                send(connection, method, 2 * WARM_UP + batch * REQUESTS, REQUESTS, data)
                batches.append(per_request(counter.dump()))
    finally:
        server.kill9()
    return {name: min(one[name] for one in batches) for name in GROWTH_MAX}  # stray work only adds


def compare(other: pathlib.Path, folder: pathlib.Path, logs: bool, kib: int) -> bool:
    passes, data = True, random.Random(1).randbytes(kib << 10)
    print(f"{'per request':24} {'other':>10} {'this':>10}  change")
    for method in ("GET", "PUT"):
        before = measure(other, method, folder / f"other-{method}", logs, data)
        after = measure(CURRENT, method, folder / f"this-{method}", logs, data)
        for name, limit in GROWTH_MAX.items():
            assert min(before[name], after[name]) > 0, f"cannot count {name}"
            growth = after[name] / before[name] - 1
            verdict = "" if growth <= limit else f"  FAILED: the limit is {limit:.0%}"
            print(f"{method} {kib} KiB, {name:13} {before[name]:10,.1f} {after[name]:10,.1f} {growth:+7.1%}{verdict}")
            passes &= growth <= limit
    return passes


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", type=pathlib.Path, help="the program to compare the release build with")
    parser.add_argument("--keep", type=pathlib.Path, help="a new directory for the profiles, for callgrind_annotate")
    parser.add_argument("--request-log", action="store_true", help="turn on the request log in both")
    parser.add_argument("--kib", type=int, default=4, help="the size of the objects, which hold random bytes")
    arguments = parser.parse_args()
    harness.Server.small_segments = True
    harness.START_SECONDS_MAX = 300
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as scratch:
        profiles = arguments.keep or pathlib.Path(scratch)
        sys.exit(0 if compare(arguments.other, profiles, arguments.request_log, arguments.kib) else 1)
