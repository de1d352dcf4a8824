#!/usr/bin/env python3
"""Whether the delivery of events to Kafka and RabbitMQ keeps up with small PUTs.

`shale bench` writes objects of 4 KiB to a bucket with a rule for a broker on the same machine. The script prints the
rate of PUTs and the longest queue, and fails if that ever holds the events of more than a second. Run it with the
Python of build/venv after `./dev soak brokers`, on a machine that does nothing else.
"""

import argparse
import json
import pathlib
import sys
import tempfile
import time

from cost import harness

# isort: split
from helpers import brokers, certificates, receivers  # on the path that cost adds

WARM_UP_SECONDS = 3
POLL_SECONDS = 0.1
DRAIN_SECONDS_MAX = 300
harness.Server.small_segments = False


def measure(server: harness.Server, name: str, seconds: int) -> tuple[float, int]:
    """PUTs per second, and the longest queue of the target."""
    load = server.bench(size=4096, operations="put", connections=32, seconds=seconds, bucket=name)
    longest, until = 0, time.monotonic() + seconds + DRAIN_SECONDS_MAX
    before = receivers.state_of(server, name)["queue"]["delivered"]
    while (queue := receivers.state_of(server, name)["queue"])["events"] > 0 or load.poll() is None:
        assert time.monotonic() < until, queue
        longest = max(longest, queue["events"])
        time.sleep(POLL_SECONDS)
    rate = float(json.loads(load.communicate()[0])[0]["per_second"])
    assert load.returncode == 0, "some requests failed"
    assert queue["delivered"] - before > 0.9 * rate * seconds, queue
    return rate, longest


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=20, help="of PUTs for each broker (default: 20)")
    options = parser.parse_args()
    falls_behind = False
    for kind in (brokers.Kafka, brokers.RabbitMQ):
        with tempfile.TemporaryDirectory(prefix="shale-notifications-") as path:
            folder, name = pathlib.Path(path), kind.type
            server = harness.Server(folder / "drive", folder / "server.log").start()
            try:
                with kind(folder / name, *certificates.Authority(folder).give("broker", 1)).running() as broker:
                    broker.create(name)
                    flags = broker.flags(name)
                    receivers.targets(server, "add", name, broker.url, *flags, **brokers.secrets_for(flags))
                    receivers.add_rule(server, name, name, ["s3:ObjectCreated:*"])
                    measure(server, name, WARM_UP_SECONDS)
                    rate, longest = measure(server, name, options.seconds)
            finally:
                server.kill9()
        print(f"{kind.__name__:8}  PUT {rate:.0f}/s   longest queue {longest} events, or {longest / rate:.2f} s")
        falls_behind |= longest > rate
    sys.exit(falls_behind)


if __name__ == "__main__":
    main()
