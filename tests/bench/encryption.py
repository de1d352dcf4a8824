#!/usr/bin/env python3
"""Throughput with encryption at rest, as a share of the throughput without it.

usage: encryption.py [RUNS]    (default: 5 runs)

`shale bench` alternates between buckets of one server that differ in their default encryption. The script prints the
medians, and fails if one is below the goal. Run it with the Python of build/venv, on a machine that does nothing else.
"""

import json
import pathlib
import statistics
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from helpers import server as harness  # noqa: E402

GOAL = 0.8
OPERATIONS = ("put", "get")
CONNECTIONS = {"4KiB": 32, "1MiB": 16, "16MiB": 8}
ALGORITHMS = {"plain": None, "sse-s3": "AES256", "sse-kms": "aws:kms"}  # by bucket
SECONDS = 2
harness.Server.small_segments = False


def create_buckets(server: harness.Server) -> None:
    s3 = server.client()
    for bucket, algorithm in ALGORITHMS.items():
        s3.create_bucket(Bucket=bucket)
        if algorithm is not None:
            rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": algorithm}}]
            s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": rules})


def measure(server: harness.Server, bucket: str, size: str) -> dict[str, float]:
    """Requests per second, by operation."""
    flags = {"operations": ",".join(OPERATIONS), "connections": CONNECTIONS[size], "seconds": SECONDS}
    load = server.bench(bucket=bucket, size=size, **flags)
    output = load.communicate()[0]
    assert load.returncode == 0, "some requests failed"
    return {result["operation"]: result["per_second"] for result in json.loads(output)}


def compare(server: harness.Server, size: str, runs: int) -> float:
    """Print a line for each operation, and return the smallest share."""
    samples = [{bucket: measure(server, bucket, size) for bucket in ALGORITHMS} for _ in range(runs)]
    shares = []
    for operation in OPERATIONS:
        rates = {bucket: statistics.median(sample[bucket][operation] for sample in samples) for bucket in ALGORITHMS}
        shares += [rate / rates["plain"] for rate in rates.values()]
        columns = [f"{bucket} {rate:7.0f}/s {rate / rates['plain']:4.0%}" for bucket, rate in rates.items()]
        print(f"{operation} {size:>5}:", *columns, sep="   ", flush=True)
    return min(shares)


def main() -> None:
    if len(sys.argv) > 2 or not all(map(str.isdigit, sys.argv[1:])):
        sys.exit(__doc__)
    runs = int(sys.argv[1]) if len(sys.argv) == 2 else 5
    with tempfile.TemporaryDirectory(prefix="shale-encryption-") as folder:
        server = harness.Server(f"{folder}/drive", f"{folder}/log").start()
        try:
            create_buckets(server)
            worst = min(compare(server, size, runs) for size in CONNECTIONS)
        finally:
            server.kill9()
    if worst < GOAL:
        sys.exit(f"encryption reaches {worst:.0%} of the plain throughput; the goal is {GOAL:.0%}")


if __name__ == "__main__":
    main()
