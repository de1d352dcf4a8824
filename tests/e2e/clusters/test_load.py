"""Placement follows load: a host that gets hardly any processor time loses its share of new blocks, and regains it."""

import contextlib
import itertools
import json
import signal
import subprocess
import threading
import time

import pytest
from helpers.ledger import content
from helpers.server import BINARY
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.alone]  # other tests would lengthen the pauses of starved()

BLOCK_BYTES = 20_000
WIDTH = 6  # 4+2, which three of the four storage hosts can hold
COUNTED = 150


@contextlib.contextmanager
def starved(host):
    """The process runs for a fourteenth of the time. Pauses of over 150 ms would make it `host_slow` instead."""
    done = threading.Event()

    def interrupt():
        while not done.wait(0.01):
            host.process.send_signal(signal.SIGSTOP)
            time.sleep(0.13)
            host.process.send_signal(signal.SIGCONT)

    thread = threading.Thread(target=interrupt)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def admin(host, *words):
    command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", *words]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout


def records(hosts):
    return sum(drive["records"] for host in hosts for drive in json.loads(host.admin("/drives")[1])["drives"])


def test_a_starved_host_loses_its_share_of_new_blocks_and_regains_it(new_role_cluster):
    """With roles apart, the writer, the coordinator and the slow host are three different processes."""
    cluster = new_role_cluster("mssssg", drives=2).start()
    (gateway,), storage = cluster.having("gateway"), cluster.having("storaged")
    slow = storage[0]
    others = [host for host in cluster.hosts if host is not slow]
    client = gateway.client()
    client.create_bucket(Bucket="load")
    numbers = itertools.count()

    def write():
        number = next(numbers)
        client.put_object(Bucket="load", Key=str(number), Body=content(number, BLOCK_BYTES))
        time.sleep(0.05)

    def write_until_saturated(count, seconds):
        def is_reported():
            for _ in range(5):
                write()
            return all(host.metrics()["shale_hosts_saturated"] == count for host in others)

        assert eventually(is_reported, seconds, step=0)

    def share():
        """The slow host's part of the next blocks' shards, in relation to an equal part."""
        time.sleep(2)  # the drives index their last records
        before, total = records([slow]), records(storage)
        for _ in range(COUNTED):
            write()
        # A block that is written again leaves orphans, which come and go.
        assert eventually(lambda: records(storage) - total == pytest.approx(COUNTED * WIDTH, abs=2 * WIDTH), 60)
        return (records([slow]) - before) * len(storage) / (COUNTED * WIDTH)

    assert eventually(cluster.is_whole, 60)
    admin(gateway, "rebalance", "pause")  # moved shards would be counted as new ones
    with starved(slow):
        write_until_saturated(1, 120)
        assert share() < 1 / 3
        status = admin(gateway, "status")
        assert f"load    {slow.flags[-1]} is saturated" in status
        assert admin(gateway, "drives").count("ok, saturated") == 2
        assert slow.metrics()["shale_host_saturation"] > 0

    write_until_saturated(0, 600)
    assert share() > 0.7
    assert "saturated" not in admin(gateway, "status")
    for number in range(0, next(numbers), 10):
        assert client.get_object(Bucket="load", Key=str(number))["Body"].read() == content(number, BLOCK_BYTES)
