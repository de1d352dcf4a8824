#!/usr/bin/env python3
"""Times that have a goal and need no other server; fails when one is missed.

usage: goals.py [start] [idle] [listing] [uploads]    (default: all)

Of SHALE_BINARY or the release build, on directories in TMPDIR. `uploads` needs fio. Run it with the Python of
build/venv, on a machine that does nothing else.
"""

import contextlib
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from helpers.server import Server  # noqa: E402
from helpers.wire import Connection  # noqa: E402

Server.small_segments = False  # measure the default settings

RUNS = 5
DELETED = 50_000
WRITERS = 8
PAGES = 200
IDLE_S = 10


def judge(what: str, value: float, least: float = 0, most: float = float("inf")) -> bool:
    met = least <= value <= most
    goal = f"at least {least}" if least else f"at most {most}"
    print(f"{what}: {value:.2f}, {goal}{'' if met else ': MISSED'}", flush=True)
    return met


@contextlib.contextmanager
def fresh_server(drives: int = 1) -> Iterator[Server]:
    with tempfile.TemporaryDirectory(prefix="shale-goals-") as folder:
        server = Server([f"{folder}/d{number}" for number in range(drives)], f"{folder}/log")
        for directory in server.directories:
            os.mkdir(directory)
        os.sync()
        try:
            yield server
        finally:
            server.kill9()


def start() -> Iterator[bool]:
    seconds = []
    for _ in range(RUNS):
        with fresh_server(4) as server:
            begun = time.monotonic()
            server.start()
            seconds.append(time.monotonic() - begun)
    yield judge("seconds until ready on four empty directories", statistics.median(seconds), most=0.5)


def wakeups(server: Server) -> int:
    statuses = pathlib.Path(f"/proc/{server.process.pid}/task").glob("*/status")
    lines = (line for status in statuses for line in status.read_text().splitlines())
    return sum(int(line.split()[1]) for line in lines if line.startswith("voluntary_ctxt_switches"))


def idle() -> Iterator[bool]:
    for drives in (1, 6):
        with fresh_server(drives) as server:
            server.start()
            time.sleep(IDLE_S)
            before = wakeups(server)
            time.sleep(IDLE_S)
            rate = (wakeups(server) - before) / IDLE_S
        yield judge(f"wakeups per second of an idle server with {drives} drives", rate, most=20)


def ask_all(server: Server, method: str, paths: list[str]) -> None:
    def ask(first: int) -> None:
        with Connection(server) as connection:
            for path in paths[first::WRITERS]:
                assert connection.request(method, path).status < 300

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(ask, range(WRITERS)))


def page_seconds(connection: Connection, bucket: str, delimiter: str) -> float:
    """Until the first byte: signing and parsing take Python longer than the server needs."""
    head, _ = connection.signed_head("GET", bucket, [("list-type", "2"), ("max-keys", "10"), ("delimiter", delimiter)])
    begun = time.perf_counter()
    connection.send(head)
    connection.reader.peek(1)
    seconds = time.perf_counter() - begun
    assert connection.read_answer().text("KeyCount") == "10"
    return seconds


def listing() -> Iterator[bool]:
    buckets = ["/fresh", "/worn"]
    gone = [f"/worn/a{number // 50:04}/{number}" for number in range(DELETED)]
    with fresh_server() as server:
        ask_all(server.start(), "PUT", buckets)
        ask_all(server, "PUT", gone + [f"{bucket}/b{number}/key" for bucket in buckets for number in range(20)])
        ask_all(server, "DELETE", gone)
        with Connection(server) as connection:
            for name, delimiter in (("flat", ""), ("by delimiter", "/")):
                pairs = [[page_seconds(connection, bucket, delimiter) for bucket in buckets] for _ in range(PAGES)]
                ratio = statistics.median(worn / fresh for fresh, worn in pairs)
                yield judge(f"time of a page behind {DELETED} deletes to a fresh one, {name}", ratio, most=2)


def disk_bytes_per_second(folder: pathlib.Path) -> float:
    command = ["fio", "--name=disk", "--size=2G", "--runtime=3", "--rw=write", "--bs=1M", "--iodepth=8", "--direct=1"]
    command += ["--sync=dsync", "--ioengine=libaio", "--output-format=json"]
    return float(json.loads(subprocess.check_output(command, cwd=folder))["jobs"][0]["write"]["bw_bytes"])


def put_bytes_per_second(server: Server, size: str, connections: int) -> float:
    load = server.bench(operations="put", seconds=3, size=size, connections=connections)
    output = load.communicate()[0]
    assert load.returncode == 0, output
    return 1e6 * float(json.loads(output)[0]["megabytes_per_second"])


def uploads() -> Iterator[bool]:
    if shutil.which("fio") is None:
        sys.exit("goals.py: uploads are compared with fio: install it")
    for size, connections in (("1MiB", 32), ("16MiB", 8)):
        ratios = []
        for _ in range(RUNS):
            with fresh_server() as server:
                disk = disk_bytes_per_second(server.log_path.parent)
                ratios.append(put_bytes_per_second(server.start(), size, connections) / disk)
        yield judge(f"speed of {connections} uploads of {size} to the disk's", statistics.median(ratios), least=0.85)


def main(names: list[str]) -> int:
    goals = {"start": start, "idle": idle, "listing": listing, "uploads": uploads}
    if not set(names) <= set(goals):
        sys.exit(__doc__)
    results = [met for name in names or goals for met in goals[name]()]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
