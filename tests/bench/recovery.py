"""How the duration of `shale recover` depends on the number of key ranges that are down.

    build/venv/bin/python tests/bench/recovery.py [--ranges 64] [--runs 3]

Three hosts store the same objects in one range besides the root, or in many. Two hosts then lose their replicas of
these ranges. The time is that of the whole command, including the check of all objects. Runs alternate.
"""

import argparse
import json
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import time

from processes import processor_seconds

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from helpers.cluster import SECRET, Cluster
from helpers.server import BINARY
from helpers.wire import eventually

KEYS = [f"{number:04}" for number in range(512)]
BODY_REPEATS = 5000


def prepare(cluster, count):
    host = cluster.hosts[2]
    s3 = host.client()
    s3.create_bucket(Bucket="data")
    for key in KEYS[:: len(KEYS) // count]:
        command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", "ranges", "split", f"data/{key}"]
        subprocess.run(command, check=True, capture_output=True)
    for key in KEYS:
        s3.put_object(Bucket="data", Key=key, Body=key.encode() * BODY_REPEATS)

    def states():
        return [one["state"] for one in json.loads(host.admin("/ranges")[1]).get("ranges", [])]

    assert eventually(lambda: states() == ["ok"] * (count + 1), 300, 1), states()
    cluster.kill9()
    for loser in cluster.hosts[:2]:
        shutil.rmtree(loser.directories[0] / "ranges")
    cluster.start()


def measure(count):
    with tempfile.TemporaryDirectory(prefix="shale-bench-") as folder:
        cluster = Cluster(pathlib.Path(folder), 3, 1, ["--reactors", "1"])
        try:
            prepare(cluster.start(), count)
            command = [BINARY, "recover", "--cluster", cluster.list, "--accept-loss"]
            began, used = time.monotonic(), processor_seconds(*(host.pid for host in cluster.hosts))
            said = subprocess.check_output(command, env={"SHALE_CLUSTER_SECRET": SECRET}, text=True)
            result = time.monotonic() - began, processor_seconds(*(host.pid for host in cluster.hosts)) - used
            assert said.count(" continues as ") == count, said
            s3 = cluster.hosts[0].client()
            for key in KEYS:
                assert s3.get_object(Bucket="data", Key=key)["Body"].read() == key.encode() * BODY_REPEATS
            return result
        finally:
            cluster.kill9()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ranges", type=int, default=64, choices=[2**power for power in range(1, 8)])
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    results = {1: [], options.ranges: []}
    for _ in range(options.runs):
        for count, runs in results.items():
            runs.append(measure(count))
            print(f"{count:3} ranges: {runs[-1][0]:.1f} s, {runs[-1][1]:.1f} s of processor time", flush=True)
    one, many = ([statistics.median(column) for column in zip(*runs, strict=True)] for runs in results.values())
    print(f"medians: {one[0]:.1f} s and {many[0]:.1f} s ({many[0] / one[0]:.2f}x)")
    print(f"processor time: {one[1]:.1f} s and {many[1]:.1f} s")


if __name__ == "__main__":
    main()
