#!/usr/bin/env python3
"""The rate of replication between two Shales against that between two MinIOs, and the memory that a backlog needs.

Each run fills a bucket on new servers, then adds the target and waits until it has every object. Runs alternate, and
the script prints the medians, with the processor time of both servers. It fails unless Shale has three times MinIO's
rate for 4 KiB and at least its rate for 16 MiB, or if the source needs more memory for a long backlog than for a short
one. For that, both buckets have the same number of objects, so that the metadata's cache is equally full.
Needs the programs of `./dev soak apps`; run it with the Python of build/venv, on a machine that does nothing else.
"""

import argparse
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import object_count
from processes import processor_seconds

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from helpers.minio_process import KEYS, error_of, running_minio  # noqa: E402
from helpers.programs import program  # noqa: E402
from helpers.replicating import add, await_drained, links, replication  # noqa: E402
from helpers.server import ACCESS_KEY, SECRET_KEY, Server  # noqa: E402

Server.small_segments = False  # measure the default settings

BUCKET = object_count.BUCKET
SMALL_BYTES, LARGE_BYTES = 4 << 10, 16 << 20
RATIO_MIN = {SMALL_BYTES: 3, LARGE_BYTES: 1}
GROWTH_MAX = 1.2
POLL_SECONDS = 0.02
SECONDS_MAX = 3600
ENABLED = {"Status": "Enabled"}


def mc(url: str, keys: tuple[str, str], folder: pathlib.Path, *words: str) -> str:
    """The alias of the server is `source`."""
    variables = {"HOME": str(folder), "MC_HOST_source": url.replace("//", f"//{':'.join(keys)}@")}
    variables["PATH"] = os.environ["PATH"]
    return subprocess.run([program("mc"), *words], env=variables, check=True, capture_output=True, text=True).stdout


@contextlib.contextmanager
def two_shales(folder: pathlib.Path) -> Iterator[tuple[Server, Server]]:
    source, target = (Server(folder / name, folder / f"{name}.log") for name in ("source", "target"))
    try:
        yield source.start(), target.start()
    finally:
        source.kill9()
        target.kill9()


def create_buckets(*clients: Any) -> None:
    for s3 in clients:
        s3.create_bucket(Bucket=BUCKET)
        s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration=ENABLED)


def drain(begin: Callable[[], object], target: Any, keys: list[str], pids: list[int]) -> tuple[float, float]:
    """Objects per second, and processor milliseconds per object. The listings that check the result do not count."""
    began, before, missing = time.monotonic(), processor_seconds(*pids), keys
    begin()
    while missing:
        while error_of(target.head_object, Bucket=BUCKET, Key=missing[-1]):
            assert time.monotonic() < began + SECONDS_MAX, "the objects do not arrive"
            time.sleep(POLL_SECONDS)
        seconds, used = time.monotonic() - began, processor_seconds(*pids) - before
        pages = target.get_paginator("list_objects_v2").paginate(Bucket=BUCKET)
        missing = sorted(set(missing) - {entry["Key"] for page in pages for entry in page.get("Contents", [])})
    return len(keys) / seconds, 1000 * used / len(keys)


def of_shale(folder: pathlib.Path, files: pathlib.Path, keys: list[str]) -> tuple[float, float]:
    with two_shales(folder) as (source, target):
        create_buckets(source.client(), target.client())
        mc(source.url, (ACCESS_KEY, SECRET_KEY), folder, "mirror", str(files), f"source/{BUCKET}")
        object_count.settle(source)
        return drain(lambda: add(source, BUCKET, target), target.client(), keys, [source.pid, target.pid])


def of_minio(folder: pathlib.Path, files: pathlib.Path, keys: list[str]) -> tuple[float, float]:
    with (
        running_minio(folder / "source", MINIO_KMS_SECRET_KEY=None) as source,
        running_minio(folder / "target", MINIO_KMS_SECRET_KEY=None) as target,
    ):
        create_buckets(source.s3, target.s3)
        name = f"source/{BUCKET}"
        mc(source.url, KEYS, folder, "mirror", str(files), name)
        remote = target.url.replace("//", f"//{':'.join(KEYS)}@") + f"/{BUCKET}"
        rule = ["--remote-bucket", remote, "--priority", "1", "--replicate", "existing-objects"]
        mc(source.url, KEYS, folder, "replicate", "add", name, *rule)
        arn = source.s3.get_bucket_replication(Bucket=BUCKET)["ReplicationConfiguration"]["Rules"][0]["Destination"]
        resync = ["replicate", "resync", "start", name, "--remote-bucket", arn["Bucket"]]
        pids = [source.process.pid, target.process.pid]
        return drain(lambda: mc(source.url, KEYS, folder, *resync), target.s3, keys, pids)


def compare(count: int, size: int, runs: int) -> bool:
    samples: dict[str, list[tuple[float, float]]] = {"Shale": [], "MinIO": []}
    keys = [f"{number:08}" for number in range(count)]
    with tempfile.TemporaryDirectory(prefix="shale-replication-") as files:
        for key in keys:
            pathlib.Path(files, key).write_bytes(os.urandom(size))
        for _ in range(runs):
            for name, measure in (("Shale", of_shale), ("MinIO", of_minio)):
                with tempfile.TemporaryDirectory(prefix="shale-replication-") as folder:
                    samples[name].append(measure(pathlib.Path(folder), pathlib.Path(files), keys))
    rates = {name: statistics.median(rate for rate, _ in each) for name, each in samples.items()}
    for name, each in samples.items():
        used = statistics.median(milliseconds for _, milliseconds in each)
        print(f"{count} objects of {size >> 10} KiB, {name}: {rates[name]:.1f}/s, {used:.2f} ms of processor each")
    print(f"ratio {rates['Shale'] / rates['MinIO']:.2f}", flush=True)
    return rates["Shale"] >= RATIO_MIN[size] * rates["MinIO"]


def peak_mib(backlog: int, objects: int) -> float:
    """Of the source, while it collects and drains a backlog."""
    with tempfile.TemporaryDirectory(prefix="shale-replication-") as name, two_shales(pathlib.Path(name)) as servers:
        source, target = servers
        create_buckets(source.client())
        allow = {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{BUCKET}/*"}
        source.client().put_bucket_policy(Bucket=BUCKET, Policy=json.dumps({"Statement": [allow]}))
        add(source, BUCKET, target)
        object_count.run(source.url, map(object_count.put, range(objects - backlog)))
        await_drained(source, BUCKET, SECONDS_MAX)
        replication(source, "set", BUCKET, "--pause")
        object_count.run(source.url, map(object_count.put, range(objects - backlog, objects)))
        queued = links(source, BUCKET)[0]["backlog"]["versions"]
        replication(source, "set", BUCKET, "--resume")
        await_drained(source, BUCKET, SECONDS_MAX)
        mib = source.status_kib("VmHWM") / 1024
    print(f"a backlog of {queued} among {objects} objects: at most {mib:.0f} MiB", flush=True)
    return float(mib)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--small", type=int, default=20_000, help="number of objects of 4 KiB; 0: skip")
    parser.add_argument("--large", type=int, default=64, help="number of objects of 16 MiB; 0: skip")
    parser.add_argument("--backlogs", type=int, nargs=2, default=[10**4, 10**6], metavar=("FEW", "MANY"))
    parser.add_argument("--no-memory", action="store_true", help="skip the backlogs")
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    few, many = options.backlogs
    if min(options.small, options.large) < 0 or options.runs < 1 or not 0 < few <= many:
        parser.error("expected positive numbers, and FEW not above MANY")
    sizes = ((options.small, SMALL_BYTES), (options.large, LARGE_BYTES))
    passed = [compare(count, size, options.runs) for count, size in sizes if count > 0]
    if not options.no_memory:
        passed.append(peak_mib(few, many) * GROWTH_MAX >= peak_mib(many, many))
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
