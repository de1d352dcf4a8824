#!/usr/bin/env python3
"""Resident memory of a server under a steady mixed load of five sizes; fails when it is not flat.

The first sixth of the time is for caches to fill. Flat: the mean of the last sixth is at most a tenth above that of
the second. The store grows all the time, by about 5 GB a drive in an hour. Run it with the Python of build/venv.
"""

import argparse
import contextlib
import json
import pathlib
import statistics
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from helpers.server import Server  # noqa: E402

Server.small_segments = False  # measure the default settings

RATES = {"1KiB": 300, "12KiB": 400, "64KiB": 100, "1MiB": 10, "8MiB": 1}  # operations a second
PARTS = 6
GROWTH_MAX = 1.1
CLEANING_SECONDS_MAX = 900


def watch(server: Server, seconds: float) -> float:
    """The mean of a sample each second, in MiB."""
    samples: list[float] = []
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        samples.append(server.status_kib("VmRSS") / 1024)
        time.sleep(1)
    print(f"mean {statistics.mean(samples):.0f} MiB, from {min(samples):.0f} to {max(samples):.0f}", flush=True)
    return statistics.mean(samples)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=int, default=60)
    parser.add_argument("--drives", type=int, default=3)
    parser.add_argument("--times", type=int, default=1, help=f"of the usual {sum(RATES.values())} operations a second")
    options = parser.parse_args()
    if min(options.minutes, options.drives, options.times) < 1:
        parser.error("expected numbers from 1 up")
    seconds = 60 * options.minutes
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="shale-memory-")))
        drives = [folder / f"d{number}" for number in range(options.drives)]
        server = Server(drives, folder / "log", ["--cache-memory", "176"]).start()
        stack.callback(server.kill9)
        mixed = {"operations": "mixed", "connections": 8, "seconds": seconds}
        loads = [
            server.bench(**mixed, size=size, bucket=f"of-{size.lower()}", rate=rate * options.times)
            for size, rate in RATES.items()
        ]
        for load in loads:
            stack.callback(load.kill)
        means = [watch(server, seconds / PARTS) for _ in range(PARTS)]
        results = [json.loads(load.communicate(timeout=CLEANING_SECONDS_MAX)[0])[0] for load in loads]
        if any(result["errors"] for result in results):
            print(server.log()[-20_000:], file=sys.stderr)
    requests, errors = (sum(result[name] for result in results) for name in ("requests", "errors"))
    growth = means[-1] / means[1]
    print(f"{requests} requests, {errors} errors; last sixth to second: {growth:.2f}, at most {GROWTH_MAX}")
    return 0 if errors == 0 and growth <= GROWTH_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
