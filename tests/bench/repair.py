#!/usr/bin/env python3
"""How long redundancy takes to come back without clients and under light load, and what clients feel of it.

usage: repair.py DIRECTORY [--objects N] [--bytes N] [--rate N] [--drives N] [--loads idle,light,...]

The first call fills drives in DIRECTORY, later ones use them again; remove it afterwards. Each load empties one
drive of the running server and waits until every block is whole. Loads: idle (no client), light (GETs at --rate a
second on one connection), busy (GETs on one connection without a pause). GETs alone are measured before.
Needs the packages of tests/e2e/requirements.txt.
"""

import argparse
import pathlib
import random
import shutil
import statistics
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

from helpers.server import Server  # noqa: E402
from helpers.wire import Connection  # noqa: E402

Server.small_segments = False  # measure the default settings

WRITERS = 8
ALONE_SECONDS = 15
BEGIN_SECONDS_MAX = 30
WHOLE_SECONDS_MAX = 600


def fill(server: Server, objects: int, size: int) -> None:
    body = random.Random(1).randbytes(size)

    def write(first: int) -> None:
        with Connection(server) as connection:
            for number in range(first, objects, WRITERS):
                assert connection.request("PUT", f"/bench/{number}", body=body).status == 200

    with Connection(server) as connection:
        assert connection.request("PUT", "/bench").status == 200
    threads = [threading.Thread(target=write, args=(first,)) for first in range(WRITERS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


class Reader:
    """GETs of random objects until stop(); `rate` a second, 0: without a pause."""

    def __init__(self, server: Server, objects: int, rate: float) -> None:
        self.server, self.objects, self.rate = server, objects, rate
        self.seconds: list[float] = []
        self.ends = threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self) -> None:
        draw = random.Random(2)
        with Connection(self.server) as connection:
            while not self.ends.wait(draw.expovariate(self.rate) if self.rate else 0):
                begun = time.perf_counter()
                assert connection.request("GET", f"/bench/{draw.randrange(self.objects)}").status == 200
                self.seconds.append(time.perf_counter() - begun)

    def stop(self) -> str:
        self.ends.set()
        self.thread.join()
        cuts = statistics.quantiles(self.seconds, n=100)
        return f"{len(self.seconds)} GETs, p50 {1000 * cuts[49]:.2f} ms, p99 {1000 * cuts[98]:.2f} ms"


def is_whole(server: Server) -> bool:
    metrics = server.metrics()
    return all(metrics[name] == 0 for name in ("shale_blocks_degraded", "shale_volumes_repairing"))


def begin_rebuild(server: Server, drive: pathlib.Path) -> float:
    """Empty the drive and wait for the first rebuilt block; how many there were before."""
    before = server.metrics()["shale_repair_blocks_total"]
    for entry in drive.iterdir():
        shutil.rmtree(entry, ignore_errors=True) if entry.is_dir() else entry.unlink()
    until = time.monotonic() + BEGIN_SECONDS_MAX
    while server.metrics()["shale_repair_blocks_total"] == before:
        assert time.monotonic() < until, "no rebuild began"
        time.sleep(0.05)
    return before


def end_rebuild(server: Server, before: float) -> str:
    begun = time.monotonic()
    while not is_whole(server):
        assert time.monotonic() < begun + WHOLE_SECONDS_MAX, "not whole in time"
        time.sleep(0.25)
    seconds = time.monotonic() - begun
    blocks = server.metrics()["shale_repair_blocks_total"] - before
    return f"whole after {seconds:.1f} s, {blocks / seconds:.0f} blocks/s"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("directory", type=pathlib.Path)
    parser.add_argument("--objects", type=int, default=30000)
    parser.add_argument("--bytes", type=int, default=65536)
    parser.add_argument("--rate", type=float, default=6)
    parser.add_argument("--drives", type=int, default=6)
    parser.add_argument("--loads", default="idle,light,busy")
    options = parser.parse_args()
    drives = [options.directory / f"d{number}" for number in range(options.drives)]
    is_new = not drives[0].exists()
    for drive in drives:
        drive.mkdir(parents=True, exist_ok=True)
    server = Server(drives, options.directory / "log").start()
    if is_new:
        fill(server, options.objects, options.bytes)
    rates = {"idle": None, "light": options.rate, "busy": 0.0}
    for number, load in enumerate(options.loads.split(",")):
        rate = rates[load]
        if rate is not None:
            reader = Reader(server, options.objects, rate)
            time.sleep(ALONE_SECONDS)
            print(f"{load}, no rebuild: {reader.stop()}", flush=True)
        before = begin_rebuild(server, drives[number % len(drives)])
        if rate is not None:
            reader = Reader(server, options.objects, rate)
        print(f"{load}: {end_rebuild(server, before)}", flush=True)
        if rate is not None:
            print(f"{load}, beside the rebuild: {reader.stop()}", flush=True)
    begun = time.monotonic()
    server.stop()
    print(f"stopped in {time.monotonic() - begun:.2f} s")


if __name__ == "__main__":
    main()
