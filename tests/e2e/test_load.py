"""Placement follows load: a host that gets hardly any processor time loses its share of new blocks, and regains it."""

import contextlib
import itertools
import signal
import threading
import time

import pytest
from elastic import ElasticCluster
from ledger import content
from wire import eventually

pytestmark = pytest.mark.full

BLOCK_BYTES = 20_000
WIDTH = 6  # 4+2, which three of the four hosts can hold
COUNTED = 150


@contextlib.contextmanager
def starved(host):
    """The process runs for a twentieth of the time. Its pauses are too short for it to count as offline."""
    done = threading.Event()

    def interrupt():
        while not done.wait(0.02):
            host.process.send_signal(signal.SIGSTOP)
            time.sleep(0.4)
            host.process.send_signal(signal.SIGCONT)

    thread = threading.Thread(target=interrupt)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@pytest.fixture
def cluster(tmp_path):
    made = ElasticCluster(tmp_path, 4, drives=2)
    try:
        made.grow(4)
        yield made
    finally:
        made.kill9()


def test_a_starved_host_loses_its_share_of_new_blocks_and_regains_it(cluster):
    slow = next(host for host in cluster.hosts if not host.metrics()["shale_meta_leader"])
    others = [host for host in cluster.hosts if host is not slow]
    clients = [host.client() for host in others]
    clients[0].create_bucket(Bucket="load")
    numbers = itertools.count()

    def write():
        number = next(numbers)
        clients[number % len(clients)].put_object(Bucket="load", Key=str(number), Body=content(number, BLOCK_BYTES))
        time.sleep(0.05)

    def write_until_saturated(count, seconds):
        def is_reported():
            for _ in range(5):
                write()
            return all(host.metrics()["shale_hosts_saturated"] == count for host in others)

        assert eventually(is_reported, seconds, step=0)

    def records(hosts):
        return sum(drive["records"] for host in hosts for drive in cluster.get(host, "/drives")["drives"])

    def share():
        """The slow host's part of the next blocks' shards, in relation to an equal part."""
        time.sleep(2)  # the drives index their last records
        before, total = records([slow]), records(cluster.hosts)
        for _ in range(COUNTED):
            write()
        assert eventually(lambda: records(cluster.hosts) == total + COUNTED * WIDTH, 60)
        return (records([slow]) - before) * len(cluster.hosts) / (COUNTED * WIDTH)

    assert eventually(cluster.is_whole, 60)
    cluster.admin("rebalance", "pause")  # moved shards would be counted as new ones
    with starved(slow):
        write_until_saturated(1, 120)
        assert share() < 1 / 3
        status = cluster.admin("status", through=others[0])
        assert f"load    {cluster.addresses[slow]} is saturated" in status
        assert cluster.admin("drives", through=others[0]).count("ok, saturated") == 2
        assert slow.metrics()["shale_host_saturation"] > 0

    write_until_saturated(0, 600)
    assert share() > 0.7
    assert "saturated" not in cluster.admin("status", through=others[0])
    for number in range(0, next(numbers), 10):
        assert clients[0].get_object(Bucket="load", Key=str(number))["Body"].read() == content(number, BLOCK_BYTES)
