"""Another program fills disks of a cluster. Writes continue while a majority has space, and reads in any case."""

import concurrent.futures
import os
import time

import pytest
from helpers.alerts import assert_fire, scrape
from helpers.commands import admin
from helpers.disk_space import fill_disk
from helpers.problems import gauges
from helpers.wire import eventually, request

SECONDS_MAX = 120
SMALL = os.urandom(16_000)  # stored in the metadata, so it fills the Raft log
LARGE = os.urandom(300_000)


def start_with_small_disk(new_cluster, loop_disk, number, drives):
    """The disk is the first drive of that host, which gets its metadata replica."""
    disk = loop_disk(1100)
    cluster = new_cluster(3, drives, ["--pack", "never"])  # which keeps SMALL inline
    cluster.hosts[number].directories[0] = disk.mount_point / "drive"
    cluster.start().wait_until_whole()  # a leader counts no voter that it has not heard of
    assert request(cluster.hosts[1], "PUT", "data").status == 200
    assert request(cluster.hosts[1], "PUT", "data", "first", body=SMALL).status == 200
    fill_disk(disk)
    return cluster, disk


def write_until(host, done):
    """Small objects. None may be refused for lack of space; 503 is expected while a leader is elected."""
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        for first in range(0, 20_000, 200):
            if done():
                return
            keys = range(first, first + 200)  # with overwrites, flushes can stay small and free the log for ever
            statuses = pool.map(lambda n: request(host, "PUT", "data", f"{n}", body=SMALL).status, keys)
            assert set(statuses) <= {200, 503}
    pytest.fail("300 MB did not exhaust the log of the full disk")


def assert_serves(host):
    s3 = host.client(retries={"total_max_attempts": 10, "mode": "standard"})
    for body in (SMALL, LARGE):
        s3.put_object(Bucket="data", Key="check", Body=body)
        assert s3.get_object(Bucket="data", Key="check")["Body"].read() == body
        s3.delete_object(Bucket="data", Key="check")
    assert s3.get_object(Bucket="data", Key="first")["Body"].read() == SMALL


def leads(host):
    return host.metrics()["shale_meta_leader"] == 1


def test_the_leadership_leaves_a_full_host(loop_disk, new_cluster):
    cluster, _ = start_with_small_disk(new_cluster, loop_disk, 0, drives=1)
    full, *others = cluster.hosts
    assert leads(full)  # the founder
    write_until(others[0], lambda: any(map(leads, others)))
    for host in others:
        assert_serves(host)


@pytest.mark.full
@pytest.mark.parametrize("number", [0, 2], ids=["leader", "follower"])
def test_no_large_object_is_refused_before_the_other_hosts_learn_of_a_full_disk(loop_disk, new_cluster, number):
    cluster, _ = start_with_small_disk(new_cluster, loop_disk, number, drives=1)
    until = time.monotonic() + 4
    while time.monotonic() < until:
        assert request(cluster.hosts[1], "PUT", "data", "large", body=LARGE).status in {200, 503}
    assert_serves(cluster.hosts[1])


@pytest.mark.full
def test_a_follower_whose_log_is_exhausted_is_not_ready_until_it_has_space(loop_disk, new_cluster):
    cluster, disk = start_with_small_disk(new_cluster, loop_disk, 2, drives=1)
    *others, full = cluster.hosts
    write_until(others[0], lambda: not full.is_ready())
    assert eventually(lambda: "metadata replica is full" in full.admin("/health/ready")[1], SECONDS_MAX)
    for host in others:
        assert_serves(host)

    (disk.mount_point / "filler").unlink()
    assert eventually(full.is_ready, SECONDS_MAX)
    assert_serves(full)


@pytest.mark.parametrize("number", [0, pytest.param(2, marks=pytest.mark.full)], ids=["leader", "follower"])
def test_a_replica_moves_to_another_drive_of_its_host(loop_disk, new_cluster, number):
    cluster, _ = start_with_small_disk(new_cluster, loop_disk, number, drives=2)
    full, roomy = (directory / "meta" for directory in cluster.hosts[number].directories)
    assert full.exists()
    assert eventually(lambda: roomy.exists() and not full.exists(), SECONDS_MAX)
    for host in cluster.hosts:
        assert eventually(host.is_ready, SECONDS_MAX)
        assert_serves(host)
    cluster.hosts[1].kill9()  # the new replica votes
    assert_serves(cluster.hosts[number])


@pytest.mark.full
def test_gateways_serve_reads_while_both_followers_are_full(loop_disk, new_role_cluster, tmp_path):
    cluster = new_role_cluster("mmmsg")
    disks = [loop_disk(1100), loop_disk(1100)]
    for host, disk in zip(cluster.hosts[1:3], disks, strict=True):
        host.directories[0] = disk.mount_point / "drive"
        host.flags += ["--raft-segment-size", "8"]
    gateway = cluster.start().hosts[-1]
    assert request(gateway, "PUT", "data").status == 200
    assert request(gateway, "PUT", "data", "first", body=SMALL).status == 200
    assert request(gateway, "PUT", "data", "z", body=SMALL).status == 200
    assert eventually(lambda: gateway.admin("/ranges/split?bucket=data&key=g", "POST")[0] < 300, SECONDS_MAX)
    assert eventually(lambda: gateway.admin("/ranges")[1].count('"ok"') == 2, SECONDS_MAX)
    assert eventually(lambda: gateway.metrics().get("shale_voters_full") == 0)
    healthy = scrape([gateway])
    for disk in disks:
        fill_disk(disk)

    def put(key):
        return request(gateway, "PUT", "data", key, body=SMALL).status

    assert eventually(lambda: put("a") == 507, SECONDS_MAX, step=0)
    assert eventually(lambda: put("z") == 507, SECONDS_MAX, step=0)
    assert eventually(lambda: gateway.metrics()["shale_voters_full"] == 4, SECONDS_MAX)
    status = admin(gateway, "status", status=1)
    assert "(507)" in status and "free space on the full drives" in status
    assert_fire(["ShaleVotersFull"], healthy, scrape([gateway]), tmp_path)
    assert request(gateway, "GET", "data", "first").body == SMALL
    assert request(gateway, "GET", "data", "z").body == SMALL
    assert request(gateway, "DELETE", "data", "a").status == 204

    for disk in disks:
        (disk.mount_point / "filler").unlink()
    assert eventually(lambda: put("a") == put("z") == 200, SECONDS_MAX)
    assert_serves(gateway)


def start_two_hosts(new_cluster, loop_disk, drives):
    """The disk has the learner of the second."""
    disk = loop_disk(1100)
    cluster = new_cluster(2, drives)
    first, second = cluster.hosts
    second.directories[0] = disk.mount_point / "drive"
    cluster.start().wait_until_whole()
    assert eventually(lambda: f"learners={drives}" in first.log(), 60)
    assert (second.directories[0] / "meta/identity").exists()
    assert request(first, "PUT", "data").status == 200
    assert request(first, "PUT", "data", "first", body=SMALL).status == 200
    return first, second, disk


@pytest.mark.full
@pytest.mark.parametrize("stopped", [False, True], ids=["running", "stopped"])
def test_a_full_learner_moves_to_the_other_drive_of_its_host(loop_disk, new_cluster, stopped):
    first, second, disk = start_two_hosts(new_cluster, loop_disk, drives=2)
    if stopped:
        second.stop()
    fill_disk(disk)
    if stopped:
        second.start()
    assert eventually(lambda: (second.directories[1] / "meta/identity").exists(), 30)
    assert eventually(lambda: not (second.directories[0] / "meta").exists(), 30)
    assert_serves(first)


@pytest.mark.full
def test_the_status_says_that_a_full_learner_blocks_new_objects(loop_disk, new_cluster):
    first, second, disk = start_two_hosts(new_cluster, loop_disk, drives=1)
    fill_disk(disk)
    assert eventually(lambda: request(first, "PUT", "data", "key", body=SMALL).status == 507, 30)
    assert eventually(lambda: gauges(first)["writes_refused"] == gauges(second)["writes_refused"] == 1, 30)
    (disk.mount_point / "filler").unlink()
    assert eventually(lambda: not gauges(first)["writes_refused"], 60)
    assert_serves(first)
