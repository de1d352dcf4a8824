"""Hosts of a cluster in network namespaces of their own: links that are cut one way or both, a host that stands still,
addresses that change. Clients count in objects through all hosts meanwhile, and what they saw must have one order."""

import contextlib
import os
import random
import shutil
import signal
import threading
import time

import botocore.exceptions
import pytest
from helpers.cluster import Cluster
from helpers.network import HOSTS, Network, place

COUNTERS = 4
ROUND_SECONDS = 0.2

pytestmark = pytest.mark.skipif(
    os.geteuid() != 0 or shutil.which("ip") is None, reason="needs root and iproute2 for namespaces"
)


@pytest.fixture
def world(tmp_path):
    network = Network()
    cluster = Cluster(tmp_path, HOSTS, 1)
    try:
        network.enter(network.hub)
        place(cluster, network)
        yield network, cluster.start()
    finally:
        cluster.kill9()
        network.close()


class Counter:
    """A number in an object. Clients read it through any host and put the next one if nobody did meanwhile."""

    def __init__(self, cluster, number):
        self.cluster = cluster
        self.key = f"counter-{number}"
        self.seen = []  # (value, from, to, was written)
        self.random = random.Random(number)
        self.clients = {host: host.client(connect_timeout=2, read_timeout=3) for host in cluster.hosts}
        self.stopping = threading.Event()
        self.put(cluster.hosts[0], 0, IfNoneMatch="*")
        self.threads = [threading.Thread(target=self.run, args=(turn,), daemon=True) for turn in range(2)]
        for thread in self.threads:
            thread.start()

    def put(self, host, value, **condition):
        body = f"{value} {self.random.getrandbits(64)}".encode()
        began = time.monotonic()
        self.clients[host].put_object(Bucket="counters", Key=self.key, Body=body, **condition)
        self.seen.append((value, began, time.monotonic(), True))

    def step(self, host, other):
        began = time.monotonic()
        answer = self.clients[host].get_object(Bucket="counters", Key=self.key)
        value = int(answer["Body"].read().split()[0])
        self.seen.append((value, began, time.monotonic(), False))
        self.put(other, value + 1, IfMatch=answer["ETag"])

    def run(self, turn):
        draw = random.Random(f"{self.key} {turn}")
        # All threads wake at the same instants, so they race without keeping a core busy.
        while not self.stopping.wait(-time.monotonic() % ROUND_SECONDS):
            # Another thread was faster, or a host is cut off. The write may still have been applied.
            with contextlib.suppress(botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError):
                self.step(*draw.choices(self.cluster.hosts, k=2))

    def end(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join(30)

    def check(self):
        """No value was written twice, and nothing that began after another ended saw less."""
        written = [value for value, _, _, was_written in self.seen if was_written]
        assert len(written) == len(set(written)), "two clients counted from the same number"
        ends = sorted((to, value, was_written) for value, _, to, was_written in self.seen)
        highest, at = -1, 0
        for value, began, _, was_written in sorted(self.seen, key=lambda one: one[1]):
            while at < len(ends) and ends[at][0] < began:
                highest = max(highest, ends[at][1])
                at += 1
            assert value > highest if was_written else value >= highest, (value, highest, self.key)
        return len(written)


def written_by(counters):
    return sum(one[3] for counter in counters for one in list(counter.seen))


def wait_for_writes(counters, count=20, seconds=30):
    """They go on: that is what a majority promises."""
    wanted, until = written_by(counters) + count, time.monotonic() + seconds
    while written_by(counters) < wanted:
        assert time.monotonic() < until, "writes do not go on"
        time.sleep(0.05)


def hurt(network, cluster, kind, victim):
    others = [number for number in range(HOSTS) if number != victim]
    if kind == "stands still":
        cluster.hosts[victim].process.send_signal(signal.SIGSTOP)
    for other in others:
        if kind in ("is cut off", "hears nothing"):
            network.cut(other, victim)
        if kind in ("is cut off", "is not heard"):
            network.cut(victim, other)


def live(network, cluster, seconds):
    """Each kind of trouble for each host in turn, while clients count."""
    cluster.hosts[0].client().create_bucket(Bucket="counters")
    counters = [Counter(cluster, number) for number in range(COUNTERS)]
    for turn, kind in enumerate(["is cut off", "hears nothing", "is not heard", "stands still"]):
        victim = turn % HOSTS
        hurt(network, cluster, kind, victim)
        wait_for_writes(counters)
        time.sleep(seconds)
        network.heal()
        cluster.hosts[victim].process.send_signal(signal.SIGCONT)
        cluster.wait_until_whole()
        wait_for_writes(counters)
    for counter in counters:
        counter.end()
    assert sum(counter.check() for counter in counters) > 100


def read_all(cluster):
    client = cluster.hosts[-1].client()
    return [client.get_object(Bucket="counters", Key=f"counter-{n}")["Body"].read() for n in range(COUNTERS)]


def test_hosts_that_are_cut_off_or_stand_still_never_answer_wrongly(world):
    network, cluster = world
    live(network, cluster, 3)
    before = read_all(cluster)
    for host in cluster.hosts:
        host.stop()
    network.subnet += 1  # all get other addresses at once
    network.give_addresses()
    place(cluster, network)
    cluster.start()
    assert read_all(cluster) == before


@pytest.mark.full
@pytest.mark.soak
def test_a_minute_of_trouble(world):
    live(*world, 60)
