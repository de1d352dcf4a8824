#!/usr/bin/env python3
"""Processor time of the server per request, compared with another build.

usage: cost.py OTHER_BINARY [RUNS]    (default: 5 runs)

Compares SHALE_BINARY or the release build with OTHER_BINARY in alternating runs, and prints the medians. The same
`shale bench` loads both. Run it with the Python of build/venv, on a machine that does nothing else.
"""

import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import time

from processes import processor_seconds

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from helpers import server as harness  # noqa: E402

OPERATIONS = ("put", "get")
CONNECTIONS = {"4KiB": 32, "16MiB": 8}
WINDOW_SECONDS = 2
CURRENT = harness.BINARY
harness.Server.small_segments = False


def completed(server: harness.Server, operation: str) -> float:
    pattern = rf'^shale_s3_requests_total{{[^}}]*operation="{operation.title()}Object"[^}}]*}} (\S+)$'
    return sum(map(float, re.findall(pattern, server.admin("/metrics")[1], re.M)))


def sample(server: harness.Server, load: subprocess.Popen[bytes], operation: str) -> float:
    """Microseconds per request, over a window that excludes the load's preparation and clean-up."""
    while completed(server, operation) == 0:
        assert load.poll() is None, "shale bench ended before the first request"
        time.sleep(0.1)
    requests, seconds = completed(server, operation), processor_seconds(server.process.pid)
    time.sleep(WINDOW_SECONDS)
    return 1e6 * (processor_seconds(server.process.pid) - seconds) / (completed(server, operation) - requests)


def measure(binary: pathlib.Path, size: str) -> list[float]:
    harness.BINARY = binary
    command = [CURRENT, "bench", f"--operations={','.join(OPERATIONS)}", f"--size={size}"]
    command += [f"--connections={CONNECTIONS[size]}", f"--seconds={WINDOW_SECONDS + 1}"]
    keys = {"AWS_ACCESS_KEY_ID": harness.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": harness.SECRET_KEY}
    with tempfile.TemporaryDirectory(prefix="shale-cost-") as folder:
        server = harness.Server(f"{folder}/drive", f"{folder}/log").start()
        try:
            with subprocess.Popen([*command, server.url], env=os.environ | keys, stdout=subprocess.DEVNULL) as load:
                microseconds = [sample(server, load, operation) for operation in OPERATIONS]
            assert load.returncode == 0, "some requests failed"
            return microseconds
        finally:
            server.kill9()


def main() -> None:
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    other = pathlib.Path(sys.argv[1]).resolve()
    runs = int(sys.argv[2]) if len(sys.argv) == 3 else 5
    print(f"{'us per request':16}{'this':>10}{'other':>10}{'ratio':>8}")
    for size in CONNECTIONS:
        pairs = [(measure(CURRENT, size), measure(other, size)) for _ in range(runs)]
        for index, operation in enumerate(OPERATIONS):
            this, that = (statistics.median(pair[side][index] for pair in pairs) for side in (0, 1))
            print(f"{operation.upper() + ' ' + size:16}{this:10.0f}{that:10.0f}{this / that:8.2f}", flush=True)


if __name__ == "__main__":
    main()
