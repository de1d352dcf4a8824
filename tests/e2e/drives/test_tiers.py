"""Where the blocks of a fast class are when its drives fill up or fail, and when it changes its tier."""

import itertools
import os
import re
import shutil

import pytest
from helpers.commands import admin, try_admin
from helpers.drives import directories_of, drives_of, fast_flags
from helpers.packing import resume
from helpers.placement import BUCKET, assert_readable, block_of, build, profiles, start, with_bucket, write
from helpers.wire import Connection, eventually, request

SECONDS = 120
MIB = 1 << 20
FLAGS = ["--reactors", "1", "--rebalance-delay", "1"]


def make_hot(host, profile, *flags):
    admin(host, "classes", "set", "HOT", profile, "--drives", "fast", *flags)
    admin(host, "buckets", "class", BUCKET, "HOT")


def drives_used(host, keys):
    return {shard["drive"] for key in keys for shard in block_of(host, key)["shards"]}


def fast_ids(*hosts):
    return {drive["id"] for host in hosts for drive in drives_of(host).values() if drive["fast"]}


def rebalance(host):
    return host.admin("/rebalance")[1]


def used_percent(directory):
    usage = shutil.disk_usage(directory)
    return 100 - 100 * usage.free // usage.total


def test_a_class_moves_between_the_tiers_through_a_crash(new_server, tmp_path):
    *disks, one, two = directories_of(tmp_path, 5)
    server = with_bucket(new_server(disks, [*FLAGS, *fast_flags([one, two])]))
    cold = write(server, "cold")
    make_hot(server, "1+1")
    hot = write(server, "hot")
    fast = fast_ids(server)
    assert drives_used(server, hot) == fast
    for tier in ("ordinary", "fast"):
        admin(server, "classes", "set", "HOT", "1+1", "--drives", tier)
        server.kill9()
        server.start()
        hot |= write(server, tier, count=2)
        admin(server, "rebalance", "wait", "--timeout", SECONDS)
        assert drives_used(server, hot) & fast == (fast if tier == "fast" else set())
        assert (drives_used(server, hot) <= fast) == (tier == "fast")
        assert not drives_used(server, cold) & fast
        assert_readable(server, cold | hot)
    assert (profiles(server, cold), profiles(server, hot)) == ({"2+1"}, {"1+1"})
    server.stop()


def test_small_objects_are_packed_on_the_tier_of_their_bucket(new_server, tmp_path):
    *disks, one, two = directories_of(tmp_path, 5)
    flags = ["--pack", "always", "--pack-delay", "1"]
    server = with_bucket(new_server(disks, [*FLAGS, *flags, *fast_flags([one, two])]))
    make_hot(server, "1+1")
    admin(server, "rebalance", "pause")  # or a pass can leave over too few objects for a pack
    small = write(server, "small", count=20, size=16000)
    resume(server)
    assert eventually(lambda: server.metrics()["shale_packed_objects_total"] == len(small), SECONDS)
    assert drives_used(server, small) == fast_ids(server)
    assert_readable(server, small)
    server.stop()


@pytest.mark.full
def test_a_lost_ssd_is_rebuilt_on_a_disk_and_returns_to_its_replacement(new_server, tmp_path):
    *disks, one, two = directories_of(tmp_path, 5)
    server = with_bucket(new_server(disks, [*FLAGS, *fast_flags([one, two])]))
    make_hot(server, "1+1")
    hot = write(server, "hot")
    lost = drives_of(server)[two]["id"]
    two.rename(tmp_path / "broken")
    assert eventually(lambda: lost not in drives_used(server, hot), SECONDS), rebalance(server)
    assert eventually(lambda: "to the fast drives" in rebalance(server), SECONDS), rebalance(server)
    overflowed = write(server, "overflowed")
    assert profiles(server, overflowed) == {"2+1"}
    assert server.client().head_object(Bucket=BUCKET, Key="overflowed/0")["StorageClass"] == "HOT"
    server.stop()
    two.mkdir()
    server.start()
    admin(server, "rebalance", "wait", "--timeout", SECONDS)
    assert drives_used(server, hot) == fast_ids(server)
    assert not drives_used(server, overflowed) & fast_ids(server)
    assert_readable(server, hot | overflowed)
    server.stop()


@pytest.mark.full
def test_the_last_ssds_can_be_drained_but_the_disks_need_disks(new_server, tmp_path):
    *disks, one, two = directories_of(tmp_path, 5)
    server = with_bucket(new_server(disks, [*FLAGS, *fast_flags([one, two])]))
    cold = write(server, "cold")
    make_hot(server, "1+1")
    hot = write(server, "hot")
    assert try_admin(server, "drives", "drain", disks[0])[0] == 1
    for ssd in (one, two):
        admin(server, "drives", "drain", ssd)
    assert eventually(lambda: not drives_used(server, hot) & fast_ids(server), SECONDS), rebalance(server)
    hot |= write(server, "later")
    admin(server, "classes", "set", "HOT", "1+1", "--drives", "ordinary")
    admin(server, "rebalance", "wait", "--timeout", SECONDS)
    assert_readable(server, cold | hot)
    server.stop()


def pull(server, drives):
    for drive in drives:
        drive.rename(f"{drive}-pulled")
    assert eventually(lambda: all(drives_of(server)[drive]["state"] != "ok" for drive in drives), SECONDS)


@pytest.mark.full
def test_a_dead_fast_tier_can_be_given_up(new_server, tmp_path):
    *disks, one, two = directories_of(tmp_path, 5)
    server = with_bucket(new_server(disks, [*FLAGS, *fast_flags([one, two])]))
    cold = write(server, "cold")
    make_hot(server, "1+1")
    lost = write(server, "lost")
    pull(server, [one, two])
    delete(server.restart(), lost)
    admin(server, "classes", "set", "HOT", "--drives", "ordinary")
    assert "omit --wait" in admin(server, "drives", "drain", one, "--wait", status=1)
    for ssd in (one, two):
        admin(server, "drives", "drain", ssd)
    admin(server, "rebalance", "wait", "--timeout", SECONDS)
    server.flags = FLAGS
    server.restart()
    assert_readable(server, cold | write(server, "later"))
    assert eventually(lambda: try_admin(server, "status")[0] == 0, SECONDS), try_admin(server, "status")
    assert not fast_ids(server)


@pytest.mark.full
def test_nothing_overflows_with_less_parity_while_a_disk_is_offline(new_server, tmp_path):
    drives = directories_of(tmp_path, 6)
    disks, ssds = drives[:3], drives[3:]
    server = with_bucket(new_server(disks, [*FLAGS, "--rebalance-delay", "600", *fast_flags(ssds)]))
    admin(server, "classes", "set", "STANDARD", "1+2")
    make_hot(server, "1+2")
    pull(server, ssds)
    assert profiles(server, write(server, "overflowed", count=1)) == {"1+2"}
    pull(server, disks[2:])
    body = os.urandom(MIB)
    assert request(server, "PUT", BUCKET, "cold", body=body, headers={"x-amz-storage-class": "STANDARD"}).status == 200
    assert request(server, "PUT", BUCKET, "hot", body=body).status == 503


def put_until(server, prefix, body, ends):
    """Returns the keys that were stored before `ends(key, status)` held."""
    keys = []
    with Connection(server, timeout=SECONDS) as connection:
        for key in (f"{prefix}/{number}" for number in itertools.count()):
            status = connection.request("PUT", f"/{BUCKET}/{key}", body=body).status
            keys += [key] if status == 200 else []
            if ends(key, status):
                return keys
            assert status == 200


def delete(server, keys):
    assert {request(server, "DELETE", BUCKET, key).status for key in keys} == {204}


@pytest.mark.full
def test_full_tiers_overflow_then_refuse_and_are_freed_by_deletions(new_server, loop_disk):
    *disks, one, two = (loop_disk(256).mount_point for _ in range(4))
    server = with_bucket(new_server(disks, [*FLAGS, *fast_flags([one, two])]))
    make_hot(server, "1+1")
    body, fast = os.urandom(2 * MIB), fast_ids(server)
    hot = put_until(server, "hot", body, lambda key, _: not drives_used(server, [key]) & fast)
    assert all(70 < used_percent(ssd) <= 93 for ssd in (one, two)), (used_percent(one), used_percent(two))
    overflowed = put_until(server, "overflowed", body, lambda _, status: status == 507)
    assert len(overflowed) > 64
    delete(server, hot)
    assert eventually(lambda: used_percent(one) < 50, SECONDS)
    delete(server, overflowed)
    assert eventually(lambda: used_percent(disks[0]) < 50, SECONDS)
    assert eventually(lambda: drives_used(server, write(server, "again", count=1)) == fast, SECONDS)
    server.stop()


@pytest.mark.full
def test_a_class_with_more_parity_than_standard_does_not_overflow(new_server, loop_disk, tmp_path):
    ssds = [loop_disk(128).mount_point for _ in range(3)]
    server = with_bucket(new_server(directories_of(tmp_path, 3), [*FLAGS, *fast_flags(ssds)]))
    make_hot(server, "1+2")
    body = os.urandom(MIB)
    hot = put_until(server, "hot", body, lambda _, status: status == 507)
    assert drives_used(server, hot) == fast_ids(server)
    assert eventually(
        lambda: re.search(r"^action .*\[fast_writes_refused", try_admin(server, "status")[1], re.M), SECONDS
    )
    s3 = server.client()
    for size in (100, MIB):
        s3.put_object(Bucket=BUCKET, Key="standard", Body=body[:size], StorageClass="STANDARD")
    assert server.metrics()["shale_writes_state"] == 1
    delete(server, hot)
    assert eventually(lambda: request(server, "PUT", BUCKET, "again", body=body).status == 200, SECONDS)
    server.stop()


@pytest.mark.full
@pytest.mark.soak
def test_hosts_with_only_ssds_form_a_tier_of_their_own(new_cluster):
    cluster = build(new_cluster, [2] * 5, flags=["--rebalance-delay", "1"])
    first, *_, fourth, fifth = cluster.hosts
    for host in (fourth, fifth):
        host.directories, host.flags = [], [*host.flags, *fast_flags(host.directories)]
    start(cluster)
    cold = write(fifth, "cold")
    assert profiles(first, cold) == {"4+2"}
    assert (
        "needs 6 drives, and there are 4 fast drives"
        in try_admin(first, "classes", "set", "HOT", "4+2", "--drives", "fast")[1]
    )
    make_hot(first, "2+2")
    hot = write(first, "hot")
    assert drives_used(first, hot) == fast_ids(fourth, fifth)
    assert try_admin(first, "hosts", "can-stop", fifth.flags[fifth.flags.index("--cluster-address") + 1])[0] == 0
    fifth.kill9()
    overflowed = write(first, "overflowed")
    assert profiles(first, overflowed) == {"4+2"}
    assert_readable(fourth, cold | hot | overflowed)
