#!/usr/bin/env python3
"""The time to readiness after a crash, and the memory of a host with many drives.

For `crash`, each program fills its own store on six drives. Then they take turns: start, take more objects, and get
SIGKILL. The page cache stays warm. Run it with the Python of build/venv.
"""

import argparse
import os
import pathlib
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from cost import harness
from processes import processor_seconds

# isort: split
from helpers.wire import request  # on the path that cost adds

BODY = os.urandom(64 << 10)
OBJECTS, OBJECTS_BEFORE_CRASH, SETTLE_SECONDS = 3000, 50, 35


def write(server: harness.Server, prefix: str, count: int) -> None:
    def put(number: int) -> None:
        assert request(server, "PUT", "data", f"{prefix}/{number}", body=BODY).status == 200

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(put, range(count)))


def filled_server(folder: pathlib.Path, drives: int) -> harness.Server:
    folder.mkdir()
    server = harness.Server([folder / f"d{number}" for number in range(drives)], folder / "log")
    server.start()
    assert request(server, "PUT", "data").status == 200
    write(server, "first", OBJECTS)
    return server


def measure_crashes(folder: pathlib.Path, programs: list[pathlib.Path], runs: int) -> None:
    servers = []
    for number, program in enumerate(programs):
        harness.BINARY = program
        servers.append(filled_server(folder / str(number), 6))
        servers[-1].stop()
    samples: list[list[tuple[float, float]]] = [[] for _ in programs]
    for run in range(1 + runs):  # the first start follows a clean stop
        for program, server, own in zip(programs, servers, samples, strict=True):
            harness.BINARY = program
            begun = time.monotonic()
            server.start()
            own.append((time.monotonic() - begun, processor_seconds(server.pid)))
            write(server, str(run), OBJECTS_BEFORE_CRASH)
            server.kill9()
    for program, own in zip(programs, samples, strict=True):
        seconds, processor = zip(*own[1:], strict=True)
        print(
            f"{program}: ready after {statistics.median(seconds):.2f} s ({min(seconds):.2f} to {max(seconds):.2f}), "
            f"{statistics.median(processor):.2f} s of processor time"
        )


def measure_memory(folder: pathlib.Path) -> None:
    for drives in (6, 60):
        server = filled_server(folder / str(drives), drives)
        time.sleep(SETTLE_SECONDS)
        resident, peak = (server.status_kib(field) // 1024 for field in ("VmRSS", "VmHWM"))
        threads = len(os.listdir(f"/proc/{server.pid}/task"))
        print(f"{drives} drives: {resident} MiB resident, at most {peak} MiB, {threads} threads")
        server.kill9()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("measurement", choices=("crash", "memory"))
    parser.add_argument("--against", type=pathlib.Path, action="append", default=[], metavar="PROGRAM")
    parser.add_argument("--runs", type=int, default=15)
    options = parser.parse_args()
    if options.runs < 1:
        parser.error("expected at least one run")
    with tempfile.TemporaryDirectory(prefix="shale-drives-") as folder:
        try:
            if options.measurement == "crash":
                measure_crashes(pathlib.Path(folder), [harness.BINARY, *options.against], options.runs)
            else:
                measure_memory(pathlib.Path(folder))
        finally:
            for server in harness.Server.made:
                server.kill9()


if __name__ == "__main__":
    main()
