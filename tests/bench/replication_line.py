#!/usr/bin/env python3
"""A primary and its standby on a long-distance line: the traffic of renames, appends and interrupted transfers, the
rate of small versions at a round trip of 80 ms, and their delay beside a large object.

It fails if a figure misses its goal. Run it with the Python of build/venv, on a machine that does nothing else.
"""

import argparse
import contextlib
import json
import os
import pathlib
import sys
import tempfile
import time

import object_count
from processes import processor_seconds
from replication import BUCKET, SECONDS_MAX, two_shales

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

from helpers.objects import rename
from helpers.replicating import await_drained, links
from helpers.site_traffic import Pair
from helpers.sites import wait
from helpers.units import KIB, MIB

DROP_SECONDS = 4
SMALL_COUNT = 20_000


def carried(pair: Pair) -> int:
    """Bytes since the last call, once everything has arrived."""
    await_drained(pair.primary, BUCKET, SECONDS_MAX)
    count, pair.line.carried = pair.line.carried, 0
    return int(count)


def renames(pair: Pair) -> bool:
    for number in range(40):
        pair.s3.put_object(Bucket=BUCKET, Key=f"old/{number}", Body=os.urandom(MIB))
    carried(pair)
    for number in range(40):
        rename(pair.s3, BUCKET, f"old/{number}", f"new/{number}")
    count = carried(pair)
    print(f"renaming 40 objects of 1 MiB: {count / KIB:.0f} KiB")
    return count < MIB


def appends(pair: Pair) -> bool:
    pair.s3.put_object(Bucket=BUCKET, Key="log", Body=os.urandom(32 * MIB))
    carried(pair)
    count = 0
    for _ in range(20):
        pair.append(BUCKET, "log", os.urandom(4 * KIB))
        count += carried(pair)
    print(f"20 appends of 4 KiB to 32 MiB: {count / KIB:.0f} KiB")
    return count < MIB


def drops(pair: Pair) -> bool:
    sizes = [96 * MIB] + 7 * [16 * MIB]
    pair.line.bytes_per_second, pair.line.round_trip_seconds = 8 * MIB, 0.08
    with pair.paused(BUCKET):
        for number, size in enumerate(sizes):
            pair.s3.put_object(Bucket=BUCKET, Key=str(number), Body=os.urandom(size))
    while not links(pair.primary, BUCKET)[0]["drained"] and pair.line.drops < 30:
        time.sleep(DROP_SECONDS)
        pair.line.drop()
    ratio = carried(pair) / sum(sizes)
    print(f"{sum(sizes) // MIB} MiB at 8 MiB/s, with {pair.line.drops} drops: {ratio:.2f} times the data")
    return bool(ratio < 1.3)


def small(pair: Pair) -> bool:
    hosts = (pair.primary, pair.standby)
    allow = {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{BUCKET}/*"}
    pair.s3.put_bucket_policy(Bucket=BUCKET, Policy=json.dumps({"Statement": [allow]}))
    pair.s3.put_object(Bucket=BUCKET, Key="after the policy", Body=b"")
    carried(pair)
    pair.line.round_trip_seconds = 0.08
    with pair.paused(BUCKET):
        object_count.run(pair.primary.url, map(object_count.put, range(SMALL_COUNT)))
        before = [(processor_seconds(host.pid), host.status_kib("VmHWM")) for host in hosts]
        began = time.monotonic()
    carried(pair)
    rate = SMALL_COUNT / (time.monotonic() - began)
    print(f"{SMALL_COUNT} small versions at 80 ms: {rate:.0f}/s on {pair.line.connections_max} connections")
    for name, host, (seconds, kib) in zip(("primary", "standby"), hosts, before, strict=True):
        used = 1000 * (processor_seconds(host.pid) - seconds) / SMALL_COUNT
        print(f"  {name}: {used:.2f} ms of processor each, {(host.status_kib('VmHWM') - kib) / KIB:.0f} MiB more")
    return rate >= 1500


def beside(pair: Pair) -> bool:
    pair.line.bytes_per_second = 80_000
    pair.s3.put_object(Bucket=BUCKET, Key="ten minutes", Body=os.urandom(48 * MIB))
    standby, delays = pair.standby.client(), []
    for number in range(20):
        key, began = f"small/{number}", time.monotonic()
        pair.s3.put_object(Bucket=BUCKET, Key=key, Body=b"small")
        while not standby.list_objects_v2(Bucket=BUCKET, Prefix=key)["KeyCount"] and time.monotonic() < began + 30:
            time.sleep(0.1)
        delays.append(time.monotonic() - began)
    print(f"20 small writes beside an object that takes ten minutes: each arrived within {max(delays):.1f} s")
    return max(delays) < 15


def main() -> int:
    cases = {case.__name__: case for case in (renames, appends, drops, small, beside)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=cases, default=list(cases))
    passed = []
    for name in parser.parse_args().only:
        with (
            tempfile.TemporaryDirectory(prefix="shale-replication-") as folder,
            two_shales(pathlib.Path(folder)) as servers,
            contextlib.closing(Pair(*servers)) as pair,
        ):
            pair.s3.create_bucket(Bucket=BUCKET)
            wait(lambda: links(pair.primary, BUCKET))
            passed.append(cases[name](pair))
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
