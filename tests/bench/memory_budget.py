#!/usr/bin/env python3
"""Peak resident memory of servers under many connections; fails if it exceeds --memory or a request fails.

The same servers take every load in turn, so the cache and the write buffers are full when the large objects come. Run
it with the Python of build/venv.
"""

import argparse
import contextlib
import json
import pathlib
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from helpers.cluster import Cluster  # noqa: E402
from helpers.server import Server  # noqa: E402

Server.small_segments = False  # measure the default settings

LOADS = {"12KiB": "put,get,list", "256KiB": "put,get", "8MiB": "put,get,mixed"}
CLEANING_SECONDS_MAX = 600


def start(stack: contextlib.ExitStack, options: argparse.Namespace) -> list[Server]:
    folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="shale-memory-")))
    flags = ["--memory", str(options.memory), "--reactors", str(options.reactors)]
    if options.hosts > 1:
        cluster = Cluster(folder, options.hosts, options.drives, flags)
        stack.callback(cluster.kill9)
        return list(cluster.start().hosts)
    server = Server([folder / f"d{number}" for number in range(options.drives)], folder / "log", flags)
    stack.callback(server.kill9)
    return [server.start()]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    defaults = {"memory": 256, "connections": 200, "hosts": 1, "drives": 6, "reactors": 4, "seconds": 5}
    for name, default in defaults.items():
        parser.add_argument(f"--{name}", type=int, default=default, help=f"default: {default}")
    options = parser.parse_args()
    errors = peak_mib = 0
    with contextlib.ExitStack() as stack:
        hosts = start(stack, options)
        print(f"idle: {hosts[0].status_kib('VmRSS') >> 10} MiB")
        for size, operations in LOADS.items():
            load = hosts[0].bench(
                operations=operations, size=size, connections=options.connections, seconds=options.seconds
            )
            stack.callback(load.kill)
            results = json.loads(load.communicate(timeout=3 * options.seconds + CLEANING_SECONDS_MAX)[0])
            errors += sum(result["errors"] for result in results)
            peak_mib = max(host.status_kib("VmHWM") for host in hosts) >> 10
            counts = ", ".join(f"{result['requests']} {result['operation']}" for result in results)
            print(f"{size}: {counts}; so far {errors} errors and a peak of {peak_mib} MiB", flush=True)
    return 0 if errors == 0 and peak_mib <= options.memory else 1


if __name__ == "__main__":
    sys.exit(main())
