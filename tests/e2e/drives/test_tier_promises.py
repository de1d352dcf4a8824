"""A class on fast drives keeps the tolerance that it was promised, as in docs/reference/placement.md."""

import pytest
from helpers.classes import classes
from helpers.commands import admin, exit_status
from helpers.drives import directories_of, drives_of, fast_flags
from helpers.packing import resume
from helpers.placement import BUCKET, assert_readable, block_of, build, profiles, start, with_bucket, write
from helpers.problems import assert_problems
from helpers.wire import eventually

SECONDS = 120
FLAGS = ["--reactors", "1", "--rebalance-delay", "1"]


def make_hot(host):
    admin(host, "classes", "set", "HOT", "1+1", "--drives", "fast")
    admin(host, "buckets", "class", BUCKET, "HOT")


def drives_used(host, keys):
    return {shard["drive"] for key in keys for shard in block_of(host, key)["shards"]}


def fast_ids(host):
    return {drive["id"] for drive in drives_of(host).values() if drive["fast"]}


def accept_one_host(host):
    admin(host, "classes", "set", "HOT", "--drives", "fast", "--allow-lower-parity")
    admin(host, "status", "--wait", "--timeout", SECONDS)


def with_ssds_in_two_of_three(new_cluster, tmp_path):
    cluster = build(new_cluster, [1] * 3, flags=["--rebalance-delay", "1"])
    first, second, _ = cluster.hosts
    *ssds, lone = directories_of(tmp_path, 3)
    first.flags += fast_flags(ssds)
    second.flags += fast_flags([lone])
    start(cluster)
    make_hot(first)
    return cluster.hosts, lone


@pytest.mark.full
def test_removing_the_ssds_of_a_host_lowers_no_tolerance(new_cluster, tmp_path):
    (first, second, third), ssd = with_ssds_in_two_of_three(new_cluster, tmp_path)
    hot = write(first, "hot", count=4)
    admin(second, "drives", "drain", ssd, "--wait", "--timeout", SECONDS)
    second.flags.pop()
    second.restart()
    assert eventually(lambda: not fast_ids(second), SECONDS)
    assert_problems(third, "fast_tier_below_target")
    assert classes(third)["HOT"]["host_failures"] == 1
    later = write(third, "later", count=1)
    assert "from 1 to 0; pass --allow-lower-parity" in admin(third, "classes", "set", "HOT", "1+1", status=1)
    first.kill9()
    assert_readable(third, hot | later)

    first.start()
    accept_one_host(first)
    assert eventually(lambda: drives_used(first, hot) == fast_ids(first), SECONDS)
    assert eventually(lambda: drives_used(first, write(first, "accepted", count=1)) == fast_ids(first), SECONDS)


@pytest.mark.full
def test_growth_by_a_host_without_ssds_is_reported(new_cluster, tmp_path):
    cluster = build(new_cluster, [2, 2], flags=["--rebalance-delay", "1"])
    first, second = cluster.hosts
    ssds = fast_flags(directories_of(tmp_path, 2))
    clustered, first.flags = [*first.flags, *ssds], [*FLAGS, *ssds]
    make_hot(with_bucket(first))
    hot = write(first, "hot", count=2)
    first.stop()
    first.flags = clustered
    cluster.start()
    assert_problems(first, "fast_tier_below_target", "data_below_target")
    assert drives_used(second, hot) == fast_ids(first)
    assert eventually(lambda: drives_used(second, write(second, "later", count=1)) == fast_ids(first), SECONDS)
    accept_one_host(first)
    assert eventually(lambda: exit_status(second) == 0, SECONDS)


@pytest.mark.full
def test_a_removal_lowers_the_promise_only_with_consent(new_cluster, tmp_path):
    (first, second, _), _ = with_ssds_in_two_of_three(new_cluster, tmp_path)
    hot = write(first, "hot", count=2)
    address = second.flags[second.flags.index("--cluster-address") + 1]
    assert "--allow-lower-parity" in admin(first, "hosts", "remove", address, status=1)
    admin(first, "hosts", "remove", address, "--allow-lower-parity", "--wait", "--timeout", SECONDS)
    admin(first, "status", "--wait", "--timeout", SECONDS)
    assert eventually(lambda: drives_used(first, hot) == fast_ids(first), SECONDS)


def with_packs_on_ssds(new_server, tmp_path):
    *disks, one, two = directories_of(tmp_path, 5)
    packing = ["--pack-delay", "1", "--pack", "always"]
    server = with_bucket(new_server(disks, [*FLAGS, *fast_flags([one, two]), *packing]))
    make_hot(server)
    admin(server, "rebalance", "pause")  # or a pass can leave over too few objects for a pack
    small = write(server, "small", count=20, size=16000)
    resume(server)
    assert eventually(lambda: server.metrics()["shale_packed_objects_total"] == len(small), SECONDS)
    assert drives_used(server, small) == fast_ids(server)
    return server, small


@pytest.mark.full
def test_packs_leave_a_class_before_it_loses_its_parity(new_server, tmp_path):
    server, small = with_packs_on_ssds(new_server, tmp_path)
    large = write(server, "large", count=1)
    server.flags[-1] = "never"
    admin(server.restart(), "classes", "set", "HOT", "2+0", "--allow-lower-parity")
    admin(server, "rebalance", "wait", "--timeout", 3, status=1)
    assert profiles(server, small) == {"1+1"}

    server.flags[-1] = "always"
    admin(server.restart(), "rebalance", "wait", "--timeout", SECONDS)
    assert (profiles(server, small), profiles(server, large)) == ({"2+1"}, {"2+0"})
    assert not drives_used(server, small) & fast_ids(server)
    assert_readable(server, small | large)


def test_packs_follow_standard_when_it_gains_parity(new_server, tmp_path):
    server, small = with_packs_on_ssds(new_server, tmp_path)
    admin(server, "redundancy", "set", "1+2")
    admin(server, "rebalance", "wait", "--timeout", SECONDS)
    assert profiles(server, small) == {"1+2"}
    assert_readable(server, small)
