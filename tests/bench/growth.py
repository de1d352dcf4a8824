#!/usr/bin/env python3
"""What growing, rebuilding and re-encoding cost, with all hosts on this machine; fails if a goal is missed.

equal    6 hosts grow to 12: the balance, and the bytes moved against the minimum. Then one host is destroyed and
         removed: the largest share of the rebuild that one host performs.
unequal  3 hosts of different capacity grow to 6: the balance by capacity. Needs root, for loop devices.
latency  p99 of a mixed load on 4 hosts, in alternating runs with re-encoding paused and running.
memory   the peak memory that re-encoding adds to one host, for two amounts of data.

Run it with the Python of build/venv, on an idle machine. It takes five to ten minutes and 8 GiB of disk.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import json
import pathlib
import random
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

from helpers.elastic import ElasticCluster  # noqa: E402
from helpers.server import LoopDisk, Server, loop_disks_missing  # noqa: E402
from helpers.wire import UNSIGNED, Connection  # noqa: E402

MIB = 1 << 20
OBJECT_BYTES = 512 << 10
WRITERS = 6
LATENCY_PAIRS = 5
LATENCY_SECONDS = 6
LATENCY_RATE = 300  # operations a second
MEMORY_OBJECT_BYTES = 32 << 10
MEMORY_FACTOR = 8


def report(figure: str, value: float, goal: float, unit: str) -> bool:
    is_met = value <= goal
    print(f"{figure}: {value:.2f}{unit} (at most {goal:g}{unit}){'' if is_met else ' MISSED'}", flush=True)
    return is_met


@contextlib.contextmanager
def new_cluster(folder: pathlib.Path, hosts: int, drives: int = 1, *flags: str) -> Iterator[ElasticCluster]:
    with tempfile.TemporaryDirectory(dir=folder) as made:
        cluster = ElasticCluster(pathlib.Path(made), hosts, drives, ["--cache-memory", "32", *flags])
        try:
            yield cluster
        finally:
            cluster.kill9()


def fill(cluster: ElasticCluster, mib: int, size: int = OBJECT_BYTES) -> int:
    """Returns the number of objects."""
    hosts, objects = cluster.running(), mib * MIB // size
    body = random.Random(1).randbytes(size)

    def write(first: int) -> None:
        with Connection(hosts[first % len(hosts)]) as connection:
            for number in range(first, objects, WRITERS):
                response = connection.request("PUT", f"/data/{number}", body=body, payload=UNSIGNED)
                assert response.status == 200, response

    with Connection(hosts[0]) as connection:
        assert connection.request("PUT", "/data").status == 200
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(WRITERS)))
    cluster.settle()
    return objects


def stored_bytes(cluster: ElasticCluster, objects: int) -> list[int]:
    """Of each member, from the places of all shards, so that records awaiting collection do not count."""
    host = cluster.running()[0]
    stored: collections.Counter[str] = collections.Counter()
    for number in range(objects):
        for block in cluster.get(host, f"/where?bucket=data&key={number}")["places"]:
            for shard in block["shards"]:
                assert shard["good"], block
                stored[shard["host"] or cluster.addresses[host]] += block["bytes"] // block["data_shards"]
    return [stored[cluster.addresses[member]] for member in cluster.members]


def written_bytes(hosts: list[Server]) -> list[float]:
    """By the worker of each host, for jobs of all kinds."""
    prefix = "shale_rebalance_written_bytes_total{"
    return [sum(value for name, value in host.metrics().items() if name.startswith(prefix)) for host in hosts]


def written_during(cluster: ElasticCluster, work: Callable[[], object]) -> list[float]:
    """By each running host, until the cluster has settled."""
    hosts, begun = cluster.running(), time.monotonic()
    before = written_bytes(hosts)
    work()
    cluster.settle()
    written = [now - then for now, then in zip(written_bytes(hosts), before, strict=True)]
    print(f"{sum(written) / MIB:.0f} MiB written in {time.monotonic() - begun:.0f} s", flush=True)
    return written


def grow(cluster: ElasticCluster, hosts: int) -> float:
    """Returns the bytes moved. It pauses for the restarts, which reset the counters."""
    cluster.admin("rebalance", "pause")
    cluster.grow(hosts)
    return sum(written_during(cluster, lambda: cluster.admin("rebalance", "resume")))


def deviation_percent(stored: list[int], capacities: list[int]) -> float:
    mean_fill = sum(stored) / sum(capacities)
    print("MiB on each host:", *(f"{one / MIB:.0f}" for one in stored))
    return 100 * max(abs(one / capacity / mean_fill - 1) for one, capacity in zip(stored, capacities, strict=True))


def measure_equal(folder: pathlib.Path, mib: int) -> list[bool]:
    with new_cluster(folder, 12) as cluster:
        cluster.grow(6)
        objects = fill(cluster, mib)
        moved = grow(cluster, 12)
        stored = stored_bytes(cluster, objects)
        results = [
            report("12 equal hosts, largest deviation from the mean", deviation_percent(stored, [1] * 12), 10, " %"),
            report("bytes moved from 6 to 12 hosts, against the minimum", moved / (sum(stored) / 2), 1.2, "x"),
        ]
        # Balancing after the rebuild is not part of it, and a pause holds back only that.
        lost = cluster.hosts[0]
        cluster.admin("rebalance", "pause")
        cluster.destroy(lost)
        before = written_bytes(cluster.running())
        cluster.remove(lost)
        rebuilt = [now - then for now, then in zip(written_bytes(cluster.running()), before, strict=True)]
        print("MiB rebuilt by each host:", *(f"{one / MIB:.0f}" for one in rebuilt))
        return [*results, report("largest share of a rebuild", 100 * max(rebuilt) / sum(rebuilt), 25, " %")]


def measure_unequal(folder: pathlib.Path, mib: int) -> list[bool]:
    if why := loop_disks_missing():
        print(f"cannot measure unequal hosts: {why}")
        return [False]
    with contextlib.ExitStack() as stack:
        disks = [LoopDisk(folder / f"disk-{number}", max(mib, 512) * size) for number, size in enumerate([4, 6, 8] * 2)]
        for disk in disks:
            stack.callback(disk.close)
        cluster = stack.enter_context(new_cluster(folder, 6, 1, "--redundancy", "2+1", "--raft-segment-size", "8"))
        for host, disk in zip(cluster.hosts, disks, strict=True):
            host.directories = [disk.mount_point / "drive"]
        cluster.grow(3)
        objects = fill(cluster, mib)
        grow(cluster, 6)
        capacities = [cluster.get(host, "/drives")["drives"][0]["total_bytes"] for host in cluster.members]
        deviation = deviation_percent(stored_bytes(cluster, objects), capacities)
        return [report("6 hosts with capacities 2:3:4, largest deviation from their share", deviation, 10, " %")]


def p99_ms(host: Server) -> float:
    load = host.bench(operations="mixed", size="64KiB", connections=8, rate=LATENCY_RATE, seconds=LATENCY_SECONDS)
    [result] = json.loads(load.communicate(timeout=300)[0])
    assert result["errors"] == 0, result
    return float(result["p99_ms"])


def measure_latency(folder: pathlib.Path, mib: int) -> list[bool]:
    with new_cluster(folder, 4) as cluster:
        cluster.grow(4)
        fill(cluster, mib)
        host = cluster.hosts[0]
        quiet: list[float] = []
        busy: list[float] = []
        profiles = ["1+2", "2+2"]
        for _ in range(LATENCY_PAIRS):
            # The run needs work for its whole duration, so most of the data must be off target.
            cluster.admin("rebalance", "pause")
            blocks = [cluster.get(host, f"/where?bucket=data&key={number}")["places"][0] for number in range(50)]
            profiles.sort(key=[f"{one['data_shards']}+{one['parity_shards']}" for one in blocks].count)
            cluster.admin("redundancy", "set", profiles[0])
            quiet.append(p99_ms(host))
            cluster.admin("rebalance", "resume")
            before, begun = sum(written_bytes(cluster.hosts)), time.monotonic()
            busy.append(p99_ms(host))
            rate = (sum(written_bytes(cluster.hosts)) - before) / (time.monotonic() - begun) / MIB
            print(f"p99 {quiet[-1]:.1f} ms paused, {busy[-1]:.1f} ms while writing {rate:.0f} MiB/s", flush=True)
            assert rate > 0 and cluster.get(host, "/rebalance")["state"] == "running", "too little work; raise --mib"
        ratio = statistics.median(busy) / statistics.median(quiet)
        return [report("client p99 during a rebalance, ratio of the medians", ratio, 1.5, "x")]


def added_memory_mib(folder: pathlib.Path, mib: int) -> float:
    with new_cluster(folder, 1, 3) as cluster:
        cluster.grow(1)
        host = cluster.hosts[0]
        objects = fill(cluster, mib, MEMORY_OBJECT_BYTES)
        cluster.restart(host)
        cluster.settle()
        idle_kib = host.status_kib("VmRSS")
        pathlib.Path(f"/proc/{host.pid}/clear_refs").write_text("5")  # resets VmHWM
        written_during(cluster, lambda: cluster.admin("redundancy", "set", "1+2"))
        added = float(host.status_kib("VmHWM") - idle_kib) / 1024
        print(f"{objects} blocks: {idle_kib / 1024:.0f} MiB when idle, {added:.0f} MiB more at the peak", flush=True)
        return added


def measure_memory(folder: pathlib.Path, mib: int) -> list[bool]:
    small, large = added_memory_mib(folder, mib // MEMORY_FACTOR), added_memory_mib(folder, mib)
    # Caches and write buffers fill up to their fixed sizes: 32 MiB, and 8 MiB for each of six stores.
    return [report(f"further memory for {MEMORY_FACTOR} times the data", large - small, 80, " MiB")]


MEASUREMENTS = {
    "equal": measure_equal,
    "unequal": measure_unequal,
    "latency": measure_latency,
    "memory": measure_memory,
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help="measurements to make (default: all)")
    parser.add_argument("--directory", type=pathlib.Path, help="for the drives (default: the temporary directory)")
    parser.add_argument("--mib", type=int, default=1024, help="of objects in each cluster (default: 1024)")
    options = parser.parse_args()
    if options.mib < 256 or not set(options.names) <= MEASUREMENTS.keys():
        parser.error(f"expected --mib 256 or more, and names from: {', '.join(MEASUREMENTS)}")
    results = []
    with tempfile.TemporaryDirectory(prefix="shale-growth-", dir=options.directory) as folder:
        for name in options.names or MEASUREMENTS:
            print(f"--- {name}", flush=True)
            results += MEASUREMENTS[name](pathlib.Path(folder), options.mib)
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
