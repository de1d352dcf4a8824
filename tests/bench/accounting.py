#!/usr/bin/env python3
"""The share of the server's processor time that rankings and traces take while nobody watches. Goal: under 2 %.

usage: accounting.py [RUNS]    (default: 3)

Profiles requests of 4 KiB with perf, and counts the samples whose stack is in the reporting of finished requests. A
difference of two runs could not resolve so small a cost. Run it as root, with the Python of build/venv.
"""

import re
import statistics
import subprocess
import sys
import tempfile
import time

from cost import completed, harness

ACCOUNTING = re.compile(r"\b(tell|activity_record|load_table_\w+|trace_queues_\w+|traffic_history_\w+)\b")
WINDOW_SECONDS = 3
GOAL_PERCENT = 2


def profile(server: harness.Server, operation: str, path: str) -> float:
    before = completed(server, operation)
    operations = "put" if operation == "put" else "put,get"
    with server.bench(operations=operations, size="4KiB", connections=32, seconds=WINDOW_SECONDS + 2) as load:
        while completed(server, operation) == before:
            assert load.poll() is None, "shale bench ended before the first request"
            time.sleep(0.1)
        record = f"perf record -q -N -e cpu-clock -F 4000 --call-graph dwarf,1024 -p {server.pid} -o {path}"
        subprocess.run([*record.split(), "sleep", str(WINDOW_SECONDS)], check=True)
        load.communicate()
    assert load.returncode == 0, "some requests failed"
    script = subprocess.check_output(["perf", "script", "--no-inline", "-F", "tid,ip,sym", "-i", path], text=True)
    stacks = script.strip().split("\n\n")
    return 100 * sum(bool(ACCOUNTING.search(stack)) for stack in stacks) / len(stacks)


def main() -> None:
    runs = int(sys.argv[1]) if len(sys.argv) > 1 else 3
    with tempfile.TemporaryDirectory(prefix="shale-accounting-") as folder:
        server = harness.Server(f"{folder}/drive", f"{folder}/log").start()
        try:
            shares = {name: [profile(server, name, f"{folder}/perf") for _ in range(runs)] for name in ("get", "put")}
        finally:
            server.kill9()
    for name, values in shares.items():
        print(f"{name}: {statistics.median(values):.2f} % ({min(values):.2f} to {max(values):.2f})")
    assert all(any(values) for values in shares.values()), "no sample was attributed: the build has no symbols"
    sys.exit(any(statistics.median(values) >= GOAL_PERCENT for values in shares.values()))


if __name__ == "__main__":
    main()
