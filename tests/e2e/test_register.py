"""The register that fences forced recoveries (docs/recovery.md#fencing)."""

import concurrent.futures
import json
import time

import pytest
from server import NotStarted
from test_fsck import shale
from test_recovery import BUCKET, admin, get, put, recover, reset_register, serves, wait_until_fenced
from test_rolling_upgrade import release, start_previous, switch
from wire import eventually

pytestmark = pytest.mark.full


def fencing(host):
    return json.loads(host.admin("/cluster")[1])["fencing"]


def tries_to_start(host):
    """True if it serves, and False if it exits."""
    try:
        host.start()
    except NotStarted:
        return False
    return True


def test_one_of_two_concurrent_recoveries_wins_and_the_other_joins_it(new_cluster):
    cluster = wait_until_fenced(new_cluster(3, 1).start())
    bystander, *rivals = cluster.hosts
    status, text = admin(bystander, "recovery")
    assert status == 0 and "a recovery needs 2 of its 3 acceptors, which can be lost together" in text, text
    assert [acceptor["online"] for acceptor in fencing(bystander)["acceptors"]] == [True] * 3
    bystander.client().create_bucket(Bucket=BUCKET)
    put(bystander, "before", b"before")
    assert [get(host, "before") for host in rivals] == [b"before"] * 2
    cluster.kill9()

    for host in rivals:
        said = recover(host, "--accept-loss")
        assert "needs 2 of the 3 acceptors" in said and "fenced only when they meet" not in said
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        has_joined, *started = pool.map(tries_to_start, cluster.hosts)
    assert has_joined and sorted(started) == [False, True]
    winner, loser = rivals if started[0] else reversed(rivals)
    assert "another recovery has taken over" in loser.log() and "shale meta set-aside" in loser.log()
    put(winner, "after", b"after")

    assert shale("meta", "set-aside", *loser.directories)[0] == 0
    loser.start()
    assert eventually(lambda: all(serves(host, 1) for host in cluster.hosts), 60)
    assert [get(loser, key) for key in ("before", "after")] == [b"before", b"after"]
    assert not any("recovered independently" in host.log() for host in cluster.hosts)
    wait_until_fenced(cluster)


def test_a_recovery_without_the_acceptors_says_so_and_continues_after_a_reset(new_cluster):
    cluster = wait_until_fenced(new_cluster(3, 1).start())
    survivor = cluster.hosts[2]
    survivor.client().create_bucket(Bucket=BUCKET)
    cluster.kill9()
    recover(survivor, "--accept-loss")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        started = pool.submit(tries_to_start, survivor)
        assert eventually(lambda: "shale meta reset-register" in survivor.log(), 30)
        status, text = survivor.admin("/health/ready")
        assert status == 503 and "acceptors" in text, text
        assert shale("meta", "reset-register", *survivor.directories)[0] == 1, "it is running"
        survivor.process.terminate()
    assert not started.result()

    reset_register(survivor)
    survivor.start()
    put(survivor, "after", b"after")
    assert not fencing(survivor)["fenced"] and "fencing: only on contact" in admin(survivor, "recovery")[1]
    for number in (0, 1):
        cluster.empty(number)
    cluster.start(order=[0, 1])
    wait_until_fenced(cluster)


def test_the_register_is_retired_when_two_hosts_remain(new_cluster):
    cluster = wait_until_fenced(new_cluster(3, 1).start())
    first, second, third = cluster.hosts
    first.client().create_bucket(Bucket=BUCKET)
    put(first, "object", b"kept")
    leaving = third.flags[third.flags.index("--cluster-address") + 1]
    status, text = admin(first, "hosts", "remove", leaving, "--allow-lower-parity", "--wait")
    assert status == 0, text
    for host in (first, second):
        assert eventually(lambda host=host: not fencing(host)["acceptors"])
        assert "too few hosts" in fencing(host)["reason"] and get(host, "object") == b"kept"


def test_the_register_waits_for_the_last_host_of_an_upgrade(new_cluster):
    cluster = start_previous(new_cluster, release(9))
    *upgraded, last = cluster.hosts
    last.client().create_bucket(Bucket=BUCKET)
    for host in upgraded:
        switch(host, [])
    until = time.monotonic() + 12  # longer than a lease
    while time.monotonic() < until:
        for host in cluster.hosts:
            put(host, "object", b"mixed")
        time.sleep(1)
    for host in upgraded:
        assert not fencing(host)["fenced"] and not fencing(host)["acceptors"]
        assert not {"register", "acceptor"} & {path.name for path in host.directories[0].iterdir()}
    switch(last, [])
    wait_until_fenced(cluster)
    assert get(last, "object") == b"mixed"
