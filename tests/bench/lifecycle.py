#!/usr/bin/env python3
"""The rate at which a lifecycle rule deletes objects, against the rate at which clients PUT them.

Each run measures PUTs of 4 KiB with `shale bench`, fills a new bucket of the same server with as many such objects, and
gives it a rule that is due at once. The script prints the medians, and fails if expiring is the slower. Run it with the
Python of build/venv, on a machine that does nothing else.
"""

import argparse
import datetime
import json
import pathlib
import statistics
import sys
import tempfile
import time

import object_count
from cost import harness

CONNECTIONS = 32
BYTES = 4096
POLL_SECONDS = 0.01
SECONDS_MAX = 600
RULE = {
    "Status": "Enabled",
    "Filter": {},
    "Expiration": {"Date": datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)},
}
harness.Server.small_segments = False


def put_rate(server: harness.Server, seconds: int) -> float:
    load = server.bench(size=BYTES, operations="put", connections=CONNECTIONS, seconds=seconds)
    output = load.communicate()[0]
    assert load.returncode == 0, "some requests failed"
    return float(json.loads(output)[0]["per_second"])


def fill(server: harness.Server, bucket: str, count: int) -> None:
    """`shale bench` deletes its objects, so these are written separately."""
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    server.client().create_bucket(Bucket=bucket)
    server.client().put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [statement]}))
    rest = f"HTTP/1.1\r\nHost: localhost\r\nContent-Length: {BYTES}\r\n\r\n{'x' * BYTES}"
    object_count.run(server.url, (f"PUT /{bucket}/{object_count.key_of(number)} {rest}" for number in range(count)))
    object_count.settle(server)


def count_objects(server: harness.Server, bucket: str) -> int:
    return int(json.loads(server.admin(f"/buckets/quota?bucket={bucket}")[1])["usage"]["objects"])


def expiry_rate(server: harness.Server, bucket: str) -> float:
    """From the last poll that saw all objects to the first that sees none."""
    count = count_objects(server, bucket)
    server.client().put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [RULE]})
    began = time.monotonic()
    until = began + SECONDS_MAX
    while (asked := time.monotonic()) < until:
        left = count_objects(server, bucket)
        if left == 0:
            return count / (time.monotonic() - began)
        if left == count:
            began = asked
        time.sleep(POLL_SECONDS)
    raise TimeoutError("the objects do not expire")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5, help="of PUTs in each run (default: 5)")
    options = parser.parse_args()
    puts, expirations = [], []
    with tempfile.TemporaryDirectory(prefix="shale-lifecycle-") as name:
        folder = pathlib.Path(name)
        server = harness.Server(folder / "drive", folder / "server.log", ["--lifecycle-day", "1"]).start()
        try:
            for run in range(options.runs):
                bucket = f"run-{run}"
                puts.append(put_rate(server, options.seconds))
                fill(server, bucket, int(puts[-1] * options.seconds))
                expirations.append(expiry_rate(server, bucket))
                print(f"run {run}: {puts[-1]:.0f} PUTs/s, {expirations[-1]:.0f} expirations/s", file=sys.stderr)
        finally:
            server.kill9()
    put, expiry = statistics.median(puts), statistics.median(expirations)
    print(f"PUT {put:.0f}/s   expiry {expiry:.0f}/s   ratio {expiry / put:.2f}")
    sys.exit(expiry < put)


if __name__ == "__main__":
    main()
