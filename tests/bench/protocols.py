#!/usr/bin/env python3
"""WebHDFS beside S3: the throughput with files of 16 MiB, and renaming a directory and a file.

usage: protocols.py [--files N] [--hadoop]

One plain HTTP client drives both protocols of one server, and renames through S3 as S3A does: it lists the keys, copies
them on ten threads, and deletes them in batches. The script prints the elapsed time and the server's processor time,
and fails if a goal is missed. --hadoop adds Hadoop's own clients and a MiniDFSCluster, after tests/hadoop/setup.sh.
Run it with the Python of build/venv, on a machine that does nothing else.
"""

import argparse
import concurrent.futures
import pathlib
import random
import re
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterable

from processes import processor_seconds

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from helpers import hadoop, wire  # noqa: E402
from helpers import server as harness  # noqa: E402
from helpers.access_site import allow, document  # noqa: E402
from helpers.webhdfs import LISTENER, WebHdfs  # noqa: E402

THROUGHPUT_GOAL, RENAME_GOAL = 0.9, 20
BODY = random.Random(1).randbytes(16 << 20)
TRANSFERS, RUNS, THREADS, BATCH_KEYS, FILE_RENAMES = 8, 5, 10, 250, 100
harness.Server.small_segments = False

Cost = tuple[float, float]  # elapsed seconds, and the server's processor seconds


def measure(server: harness.Server, work: Callable[[], object]) -> Cost:
    begun, used = time.monotonic(), processor_seconds(server.pid)
    work()
    return time.monotonic() - begun, processor_seconds(server.pid) - used


def compare(name: str, s3: Cost, webhdfs: Cost) -> float:
    print(f"{name:8} S3 {s3[0]:.3f} s ({s3[1]:.2f} s of processor), WebHDFS {webhdfs[0]:.3f} s ({webhdfs[1]:.2f} s)")
    return s3[0] / webhdfs[0]


def throughput(server: harness.Server, fs: WebHdfs, method: str) -> float:
    """The bucket is public, so that no client spends time on signatures."""
    op, body = ("CREATE", BODY) if method == "PUT" else ("OPEN", None)

    def through_s3() -> None:
        for _ in range(TRANSFERS):
            assert fs.send(method, f"{server.url}/bench/large", body).status == 200

    def through_webhdfs() -> None:
        for _ in range(TRANSFERS):
            assert fs.call(op, "/bench/large", body, overwrite="true").status < 300

    runs = [(*measure(server, through_s3), *measure(server, through_webhdfs)) for _ in range(RUNS)]
    a, b, c, d = map(statistics.median, zip(*runs, strict=True))
    return compare(op, (a, b), (c, d))


def put_all(server: harness.Server, requests: Iterable[tuple[str, dict[str, str], bytes]]) -> None:
    def put(share: list[tuple[str, dict[str, str], bytes]]) -> None:
        with wire.Connection(server) as connection:
            for path, headers, body in share:
                assert connection.request("PUT", path, (), headers, body).status == 200

    todo = list(requests)
    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(put, [todo[start::THREADS] for start in range(THREADS)]))


def rename_as_s3a(server: harness.Server, source: str, destination: str) -> None:
    s3 = server.client()
    for page in s3.get_paginator("list_objects_v2").paginate(Bucket="bench", Prefix=source):
        keys = [entry["Key"] for entry in page["Contents"]]
        names = [key.removeprefix(source) for key in keys]
        put_all(server, ((f"/bench/{destination}{n}", {"x-amz-copy-source": f"bench/{source}{n}"}, b"") for n in names))
        for start in range(0, len(keys), BATCH_KEYS):
            batch = [{"Key": key} for key in keys[start : start + BATCH_KEYS]]
            assert "Errors" not in s3.delete_objects(Bucket="bench", Delete={"Objects": batch, "Quiet": True})


def rename(fs: WebHdfs, source: str, destination: str) -> None:
    """The lookup waits until all keys have moved, which the response need not."""
    assert fs.call("RENAME", f"/bench/{source}", destination=f"/bench/{destination}").outcome is True
    assert fs.kind(f"/bench/{destination}") == "DIRECTORY"


def rename_files(server: harness.Server, fs: WebHdfs) -> None:
    """Rename a file of 1 KiB and one of 1 GiB, there and back."""

    def there_and_back(name: str) -> None:
        for source, destination in [(name, "moved"), ("moved", name)] * FILE_RENAMES:
            assert fs.call("RENAME", f"/bench/{source}", destination=f"/bench/{destination}").outcome is True

    for name, body in (("kibibyte", BODY[:1024]), ("gibibyte", BODY * 64)):
        assert fs.call("CREATE", f"/bench/{name}", body).status == 201
    runs = [
        (*measure(server, lambda: there_and_back("kibibyte")), *measure(server, lambda: there_and_back("gibibyte")))
        for _ in range(RUNS)
    ]
    a, b, c, d = map(statistics.median, zip(*runs, strict=True))
    print(f"{2 * FILE_RENAMES} renames of 1 KiB {a:.3f} s ({b:.2f} s of processor), of 1 GiB {c:.3f} s ({d:.2f} s)")


def run_hadoop(server: harness.Server, fs: WebHdfs, folder: pathlib.Path, files: int) -> None:
    targets = {"WebHDFS": f"{hadoop.uri_of(server)}/bench", "S3A": "s3a://bench/", "MiniDFSCluster": "hdfs"}
    for name, target in targets.items():
        settings = {} if target == "hdfs" else hadoop.settings_for(server)
        output = hadoop.java(folder / name, settings, "Timings", target, files)
        write, read, rename_ms = map(float, re.findall("^RESULT (.*)$", output, re.M)[0].split())
        print(f"{name:15} writes {write:.0f} MiB/s, reads {read:.0f} MiB/s, renames in {rename_ms:.0f} ms")
        if target != "hdfs":
            rename(fs, "renamed", "many")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--files", type=int, default=10_000)
    parser.add_argument("--hadoop", action="store_true")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        server = harness.Server(folder / "drive", folder / "log", LISTENER).start()
        try:
            fs = WebHdfs(server)
            assert fs.call("MKDIRS", "/bench").outcome is True
            policy = document(allow("GetObject PutObject", "bench/large", Principal="*"))
            server.client().put_bucket_policy(Bucket="bench", Policy=policy)
            shares = [throughput(server, fs, method) for method in ("PUT", "GET")]
            server.client().delete_bucket_policy(Bucket="bench")
            put_all(server, ((f"/bench/first/{number}", {}, b"x" * 1024) for number in range(options.files)))
            by_copies = measure(server, lambda: rename_as_s3a(server, "first/", "second/"))
            speedup = compare("RENAME", by_copies, measure(server, lambda: rename(fs, "second", "many")))
            print(f"WebHDFS relative to S3: write {shares[0]:.0%}, read {shares[1]:.0%}, rename {speedup:.0f}x")
            rename_files(server, fs)
            if options.hadoop:
                run_hadoop(server, fs, folder, options.files)
        finally:
            server.kill9()
    return 0 if min(shares) >= THROUGHPUT_GOAL and speedup >= RENAME_GOAL else 1


if __name__ == "__main__":
    sys.exit(main())
