#!/usr/bin/env python3
"""Processor time and bytes written per PUT, summed over all hosts, on 12 hosts against 6.

usage: host_count.py [RUNS]    (default: 3 alternating runs)

All hosts are processes on this machine, with one drive each and the default profile of 4+2. The processor time is
shown as measured, and without what the cluster uses when it is idle: here the load is the same for both sizes, so it
does not grow with the hosts as their idle work does. Run it with the Python of build/venv, on an idle machine.
"""

import collections
import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import time
from typing import NamedTuple

from cost import completed, harness
from processes import processor_seconds

# isort: split
from helpers.cluster import Cluster  # on the path that cost adds

HOSTS = (6, 12)
SIZES = {"4KiB": 4 << 10, "64KiB": 64 << 10, "1MiB": 1 << 20}
WINDOW_SECONDS = 3
SETTLE_SECONDS_MAX = 60


class Totals(NamedTuple):
    wall: float
    processor: float
    written: float
    puts: float


def written_bytes(host: harness.Server) -> int:
    return int(re.findall(r"^write_bytes: (\d+)", pathlib.Path(f"/proc/{host.pid}/io").read_text(), re.M)[0])


def totals(cluster: Cluster) -> Totals:
    puts = sum(completed(host, "put") for host in cluster.hosts)
    processor = processor_seconds(*(host.pid for host in cluster.hosts))
    return Totals(time.monotonic(), processor, sum(map(written_bytes, cluster.hosts)), puts)


def window(cluster: Cluster) -> Totals:
    before = totals(cluster)
    time.sleep(WINDOW_SECONDS)
    return Totals(*(after - start for after, start in zip(totals(cluster), before, strict=True)))


def idle_cores(cluster: Cluster) -> float:
    """Waits until a new cluster has added its voters and zeroed their logs."""
    until = time.monotonic() + SETTLE_SECONDS_MAX
    while (idle := window(cluster)).written > 4 << 20:
        assert time.monotonic() < until, "the idle cluster keeps writing"
    return idle.processor / idle.wall


def loaded_window(cluster: Cluster, size: str) -> Totals:
    command = [harness.BINARY, "bench", "--operations=put", f"--size={size}", "--connections=36", "--seconds=60"]
    keys = {"AWS_ACCESS_KEY_ID": harness.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": harness.SECRET_KEY}
    urls = [host.url for host in cluster.hosts]
    with subprocess.Popen([*command, *urls], env=os.environ | keys, stdout=subprocess.DEVNULL) as load:
        try:
            time.sleep(WINDOW_SECONDS)  # for connections, buffers and leases
            used = window(cluster)
            assert load.poll() is None and used.puts > 0, "shale bench has failed"
            return used
        finally:
            load.kill()  # before it deletes, which would disturb the next size


def measure(hosts: int) -> dict[str, tuple[float, float, float]]:
    with tempfile.TemporaryDirectory(prefix="shale-hosts-") as folder:
        cluster = Cluster(pathlib.Path(folder), hosts, 1)
        try:
            idle = idle_cores(cluster.start())
            costs = {}
            for size, size_bytes in SIZES.items():
                used = loaded_window(cluster, size)
                seconds = used.processor / used.puts, (used.processor - idle * used.wall) / used.puts
                costs[size] = 1e3 * seconds[0], 1e3 * seconds[1], used.written / used.puts / size_bytes
            return costs
        finally:
            cluster.kill9()


def main() -> None:
    if len(sys.argv) > 2 or not all(argument.isdigit() for argument in sys.argv[1:]):
        sys.exit(__doc__)
    runs = collections.defaultdict(list)
    for hosts in HOSTS * (int(sys.argv[1]) if len(sys.argv) == 2 else 3):
        for size, costs in measure(hosts).items():
            runs[hosts, size].append(costs)
    columns = ("ms", "ms without idle", "written/byte")
    print(f"{'':8}" + "".join(f"{f'{name}: {HOSTS[0]}':>20}{HOSTS[1]:7}{'ratio':>7}" for name in columns))
    for size in SIZES:
        few, many = (map(statistics.median, zip(*runs[hosts, size], strict=True)) for hosts in HOSTS)
        print(f"{size:8}" + "".join(f"{a:20.2f}{b:7.2f}{b / a:7.2f}" for a, b in zip(few, many, strict=True)))


if __name__ == "__main__":
    main()
