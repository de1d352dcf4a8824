"""A host reports ready only while it can serve, and says what it waits for."""

import concurrent.futures
import os
import shutil

import pytest
from helpers.cluster import Cluster
from helpers.network import Network, ip, place
from helpers.voters import READY_SECONDS_MAX, leader_of
from helpers.wire import eventually

pytestmark = pytest.mark.skipif(
    os.geteuid() != 0 or shutil.which("ip") is None, reason="needs root and iproute2 for namespaces"
)


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    network = Network()
    cluster = Cluster(tmp_path_factory.mktemp("readiness"), 3, 1)
    try:
        network.enter(network.hub)
        place(cluster, network)
        cluster.start()
        cluster.hosts[0].client().create_bucket(Bucket="data")
        yield network, cluster
    finally:
        cluster.kill9()
        network.close()


def drop_connections(network, action, caller, called):
    """Only the connections that `caller` opens; those of the other direction keep working."""
    rule = ["to", network.address(called), "ipproto", "tcp", "dport", "9100", "blackhole"]
    ip("-n", network.names[caller], "rule", action, *rule)


def readiness_of(host):
    return host.admin("/health/ready")


def is_listening(host):
    try:
        return host.admin("/health/live")[0] == 200
    except OSError:
        return False


@pytest.mark.parametrize(
    ("follower_calls", "reason"),
    [(True, "the metadata leader, which does not respond"), (False, "to receive and apply the leader's log")],
    ids=["follower-to-leader", "leader-to-follower"],
)
def test_a_follower_behind_a_one_way_partition_is_not_ready(world, follower_calls, reason):
    network, cluster = world
    leader = leader_of(cluster)
    follower = (leader + 1) % 3
    host = cluster.hosts[follower]
    direction = (follower, leader) if follower_calls else (leader, follower)
    drop_connections(network, "add", *direction)
    try:
        s3 = cluster.hosts[leader].client(retries={"total_max_attempts": 10, "mode": "standard"})
        s3.put_object(Bucket="data", Key="key", Body=reason.encode())
        assert eventually(lambda: reason in readiness_of(host)[1], READY_SECONDS_MAX), readiness_of(host)
        assert readiness_of(host)[0] == 503
        assert eventually(lambda: "server: not ready: waiting for" in host.log(), READY_SECONDS_MAX)
    finally:
        drop_connections(network, "delete", *direction)
    assert eventually(host.is_ready, READY_SECONDS_MAX)
    assert host.client().get_object(Bucket="data", Key="key")["Body"].read() == reason.encode()


def test_a_host_without_a_majority_names_the_missing_hosts(world):
    network, cluster = world
    first, *others = cluster.hosts
    for host in others:
        host.kill9()

    def names_both():
        status, text = readiness_of(first)
        return status == 503 and "majority" in text and all(network.address(number) in text for number in (1, 2))

    assert eventually(names_both, READY_SECONDS_MAX), readiness_of(first)

    first.kill9()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        starting = pool.submit(first.start)
        assert eventually(lambda: first.process is not None and is_listening(first) and names_both(), READY_SECONDS_MAX)
        assert "starting" in readiness_of(first)[1]
        others[0].start()
        starting.result()
