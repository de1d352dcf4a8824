#!/usr/bin/env python3
"""What an idle host costs in a cluster of three, each of which has a replica of every key range.

Each range holds a few objects. The cluster settles first, until it has prepared its logs, flushed its stores and closed
its leases. Fails if a host with up to 50 ranges misses a goal. Run it with the Python of build/venv.
"""

import argparse
import functools
import json
import pathlib
import subprocess
import sys
import tempfile
import time

from cost import harness
from host_count import written_bytes
from processes import processor_seconds

# isort: split
from helpers.cluster import Cluster  # on the path that cost adds
from helpers.wire import eventually

OBJECTS_PER_RANGE = 4
OBJECT_BYTES = 20_000
GOAL_RANGES, GOAL_WRITTEN_KIB, GOAL_RESIDENT_MIB = 50, 5, 100


def succeeds(command: list[str]) -> bool:
    return subprocess.run(command, check=False, stdout=subprocess.DEVNULL).returncode == 0


def prepare(cluster: Cluster, ranges: int) -> None:
    host = cluster.hosts[0]
    s3 = host.client()
    s3.create_bucket(Bucket="data")
    admin = [str(harness.BINARY), "admin", "--address", f"{host.address}:{host.admin_port}"]
    for number in range(1, ranges):
        split = functools.partial(succeeds, [*admin, "ranges", "split", f"data/{number:04}"])
        assert eventually(split, 120, 1), "cannot split"  # refused until the previous split is complete
    for number in range(ranges * OBJECTS_PER_RANGE):
        s3.put_object(Bucket="data", Key=f"{number // OBJECTS_PER_RANGE:04}/{number}", Body=bytes(OBJECT_BYTES))

    def states() -> list[str]:
        return [one["state"] for one in json.loads(host.admin("/ranges")[1]).get("ranges", [])]

    assert eventually(lambda: states() == ["ok"] * ranges, 300, 1), states()


def report(cluster: Cluster, seconds: int) -> bool:
    """Whether every host meets the goals."""
    before = [(written_bytes(host), processor_seconds(host.pid)) for host in cluster.hosts]
    time.sleep(seconds)
    print("host  written, KiB/s  resident, MiB  threads  of one core")
    meets_goals = True
    for number, (host, (written, processor)) in enumerate(zip(cluster.hosts, before, strict=True)):
        written_kib = (written_bytes(host) - written) / 1024 / seconds
        resident_mib = host.status_kib("VmRSS") / 1024
        threads = len(list(pathlib.Path(f"/proc/{host.pid}/task").iterdir()))
        share = (processor_seconds(host.pid) - processor) / seconds
        print(f"{number:4}{written_kib:16.1f}{resident_mib:15.0f}{threads:9}{share:13.1%}")
        meets_goals &= written_kib < GOAL_WRITTEN_KIB and resident_mib < GOAL_RESIDENT_MIB
    return meets_goals


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ranges", type=int, default=GOAL_RANGES)
    parser.add_argument("--settle", type=int, default=150, metavar="SECONDS")
    parser.add_argument("--seconds", type=int, default=60, help="of measurement")
    options = parser.parse_args()
    if not 1 <= options.ranges <= 1000 or options.settle < 0 or options.seconds < 1:
        parser.error("expected 1 to 1000 ranges and positive times")
    with tempfile.TemporaryDirectory(prefix="shale-idle-") as folder:
        cluster = Cluster(pathlib.Path(folder), 3, 1)
        try:
            prepare(cluster.start(), options.ranges)
            time.sleep(options.settle)
            meets_goals = report(cluster, options.seconds)
        finally:
            cluster.kill9()
    return 0 if meets_goals or options.ranges > GOAL_RANGES else 1


if __name__ == "__main__":
    sys.exit(main())
