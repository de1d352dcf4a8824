"""Where shards and voters are placed: a cluster survives the failures that docs/operate/clusters.md promises."""

import collections
import json
import os

import botocore.exceptions
import pytest
from helpers.cluster import address_of
from helpers.commands import admin_stdout
from helpers.placement import BUCKET, OBJECT_BYTES, assert_readable, block_of, build, profiles, start, write
from helpers.recovery import force_recovery
from helpers.server import NotStarted, Server
from helpers.wire import eventually


def shards_by_host(host, key):
    """Of the shards that are stored and online."""
    shards = block_of(host, key)["shards"]
    return collections.Counter(shard["host"] or address_of(host) for shard in shards if shard["good"])


def survives(host, objects, failures):
    """Whether each object has enough shards without each set of hosts in `failures`."""
    for key in objects:
        shards, needed = shards_by_host(host, key), block_of(host, key)["data_shards"]
        if any(shards.total() - sum(shards[address_of(one)] for one in failed) < needed for failed in failures):
            return False
    return True


def votes(host):
    return json.loads(host.admin("/cluster")[1])["hosts"][0]["votes"]


def pairs(hosts):
    return [(a, b) for number, a in enumerate(hosts) for b in hosts[:number]]


def wait_until_writes_narrow(host):
    assert eventually(lambda: host.metrics()["shale_writes_state"] != 1, 30)


def wait_until_offline(host, drives):
    """A host notices several failed hosts one after another, and narrows its writes in steps."""
    assert eventually(lambda: f" away={drives} " in (json.loads(host.admin("/cluster")[1])["writes"] or ""), 30)


def kill(*hosts):
    for host in hosts:
        host.kill9()


def test_five_hosts_with_two_drives_survive_any_two_and_keep_their_parity(new_cluster):
    cluster = start(build(new_cluster, [2] * 5))
    hosts = cluster.hosts
    before = write(hosts[0], "before")
    assert survives(hosts[0], before, pairs(hosts))

    kill(hosts[3], hosts[4])
    assert_readable(hosts[1], before)
    wait_until_offline(hosts[1], drives=4)
    during = write(hosts[1], "during")
    assert survives(hosts[1], during, pairs(hosts))

    # One of the two is replaced by an empty host, which must not wait for the other.
    cluster.empty(3)
    hosts[3].start()
    assert_readable(hosts[3], before | during)
    write(hosts[3], "replaced", 1)


@pytest.mark.full
@pytest.mark.soak
def test_six_hosts_with_two_drives_survive_every_pair(new_cluster):
    cluster = start(build(new_cluster, [2] * 6))
    objects = write(cluster.hosts[0], "o", 30)
    assert profiles(cluster.hosts[0], objects) == {"4+2"}
    for pair in pairs(cluster.hosts):
        kill(*pair)
        assert_readable(next(host for host in cluster.hosts if host not in pair), objects)
        cluster.start([cluster.hosts.index(host) for host in pair])
        cluster.wait_until_whole()


@pytest.mark.full
@pytest.mark.parametrize(("hosts", "replaced", "offline"), [(4, 1, 3), (4, 3, 1), (5, 0, 4)])
def test_a_replacement_serves_while_another_host_is_offline(new_cluster, hosts, replaced, offline):
    cluster = start(build(new_cluster, [1] * hosts))
    if hosts == 4:  # only one of three voters can be missing, and which host has none varies
        cluster.hosts.sort(key=votes, reverse=True)
    objects = write(cluster.hosts[2], "o", 2)
    cluster.hosts[offline].kill9()
    cluster.empty(replaced)
    replacement = cluster.hosts[replaced].start()
    assert_readable(replacement, objects | write(replacement, "new", 2))


@pytest.mark.full
def test_the_parity_is_the_same_whichever_hosts_are_left(new_cluster):
    cluster = start(build(new_cluster, [1] * 5))
    for gone in ([0, 1], [2, 3], [4, 0]):
        kill(*(cluster.hosts[number] for number in gone))
        for host in (host for host in cluster.hosts if host.process is not None):
            wait_until_offline(host, drives=2)
            assert profiles(host, write(host, "o", 2)) == {"1+2"}
        cluster.start(gone)
        cluster.wait_until_whole()


def test_zones_added_later_move_shards_and_voters(new_cluster):
    """Hosts 0 and 1 share a zone. Before they are labeled, they hold three or four of the six shards of a block."""
    cluster = start(build(new_cluster, [2] * 4))
    hosts = cluster.hosts
    objects = write(hosts[0], "o", 20)
    zones = [hosts[:2], hosts[2:3], hosts[3:]]
    assert not survives(hosts[0], objects, zones)

    for name, zone in zip("abc", zones, strict=True):
        for host in zone:
            host.stop()
            host.flags += ["--zone", name]
    cluster.start()
    assert eventually(lambda: survives(hosts[3], objects, zones), 90)
    cluster.wait_until_whole()
    objects |= write(hosts[3], "labeled")
    assert survives(hosts[3], objects, zones)
    assert eventually(lambda: sum(map(votes, zones[0])) == 1, 30)

    kill(*zones[0])
    assert_readable(hosts[2], objects)
    assert_readable(hosts[2], write(hosts[3], "during", 2))


@pytest.mark.full
@pytest.mark.soak
@pytest.mark.parametrize("label", ["--zone", "--rack"])
def test_three_zones_or_racks_survive_each_of_them(new_cluster, label):
    cluster = build(new_cluster, [1] * 7)
    for host, name in zip(cluster.hosts, "aaabbcc", strict=True):
        host.flags += [label, name]
    start(cluster)
    objects = write(cluster.hosts[0], "o", 20)
    assert eventually(lambda: sum(map(votes, cluster.hosts[:3])) <= 2, 30)
    for gone in ([0, 1, 2], [3, 4], [5, 6]):
        kill(*(cluster.hosts[number] for number in gone))
        survivor = cluster.hosts[gone[0] - 1]
        objects |= write(survivor, f"without-{gone[0]}", 4)
        assert_readable(survivor, objects)
        cluster.start(gone)
        cluster.wait_until_whole()


@pytest.mark.full
def test_redundancy_counts_the_drives_of_all_hosts_and_is_the_same_on_all(new_cluster):
    cluster = start(build(new_cluster, [4] * 3, flags=["--redundancy", "4+2"]))
    first, second, third = cluster.hosts
    assert profiles(first, write(first, "same", 2)) == {"4+2"}

    third.stop()
    third.flags += ["--redundancy", "3+3"]
    third.start()
    for host in cluster.hosts:
        assert eventually(lambda host=host: "cannot apply --redundancy 4+2, new objects get 3+3" in host.log(), 30)
        assert profiles(host, write(host, "raised", 2)) == {"3+3"}

    # The flag outlives an outage of the host that has it.
    third.kill9()
    wait_until_offline(second, drives=4)
    assert profiles(second, write(second, "outage", 2)) == {"3+3"}


def assert_writes_refused(host, remedy):
    with pytest.raises(botocore.exceptions.ClientError) as refusal:
        write(host, "refused", 1, retries={"total_max_attempts": 1})
    assert refusal.value.response["ResponseMetadata"]["HTTPStatusCode"] == 503

    def remedies():
        return {one["code"]: one["remedy"] for one in json.loads(host.admin("/problems")[1])["problems"]}

    assert eventually(lambda: remedy in remedies().get("writes_refused", ""), 30), remedies()


@pytest.mark.full
def test_writes_are_refused_rather_than_stored_with_less_than_the_requested_parity(new_cluster):
    cluster = start(build(new_cluster, [1] * 5, flags=["--redundancy", "2+3"]))
    first, *_, fourth, fifth = cluster.hosts
    fifth.kill9()
    wait_until_writes_narrow(first)
    objects = write(first, "one-offline", 2)
    assert [shards_by_host(first, key).total() for key in objects] == [4, 4]

    fourth.kill9()
    assert eventually(lambda: first.metrics()["shale_writes_state"] == 4, 30)
    assert_readable(first, objects)
    assert_writes_refused(first, "bring back or add drives or hosts")

    fourth.start()
    assert eventually(lambda: first.metrics()["shale_writes_state"] == 2, 30)
    assert profiles(first, write(first, "resumed", 2)) == {"1+3"}


@pytest.mark.full
@pytest.mark.parametrize(("drives", "alone", "together"), [(1, "1+0", "1+1"), (2, "1+1", "2+2")])
def test_the_survivor_of_two_hosts_continues_alone_as_status_advises(new_cluster, drives, alone, together):
    cluster = start(build(new_cluster, [drives] * 2))
    lost, survivor = cluster.hosts
    objects = write(survivor, "before", 2)
    assert_readable(survivor, objects)
    cluster.empty(0)
    survivor.stop()
    force_recovery(survivor)
    survivor.start()
    remedy = "without --cluster and once with --accept-loss"
    assert remedy in admin_stdout(survivor, "status")[1]
    assert_writes_refused(survivor, remedy)

    survivor.stop()
    cluster_flags, survivor.flags = survivor.flags, []
    survivor.start()
    remedy = "restart it once with --accept-loss"
    assert_writes_refused(survivor, remedy)
    assert remedy in admin_stdout(survivor, "status")[1]
    assert eventually(lambda: remedy in survivor.log(), 30)

    for flags in (["--accept-loss"], []):
        survivor.stop()
        survivor.flags = flags
        written = write(survivor.start(), f"alone-{len(flags)}", 2)
        assert profiles(survivor, written) == {alone}
        objects |= written

    survivor.stop()
    survivor.flags = cluster_flags
    cluster.start()
    assert eventually(lambda: profiles(survivor, write(survivor, "together", 1)) == {together}, 30)
    assert_readable(lost, objects)
    assert eventually(lambda: survives(survivor, ["before/0", "before/1"], [[lost], [survivor]]), 60)


@pytest.mark.full
def test_parity_is_lowered_only_with_accept_loss(new_cluster):
    cluster = start(build(new_cluster, [3] * 3, flags=["--redundancy", "3+3"]))
    for host in cluster.hosts:
        host.stop()
        del host.flags[2:4]
    cluster.empty(2)  # so that no superblock of its own can know the parity
    cluster.start()
    newcomer = cluster.hosts[2]
    assert eventually(lambda: profiles(newcomer, write(newcomer, "kept", 1)) == {"4+3"}, 30)

    newcomer.stop()
    newcomer.flags += ["--accept-loss"]
    newcomer.start()
    for host in cluster.hosts:
        assert eventually(lambda host=host: profiles(host, write(host, "lowered", 1)) == {"4+2"}, 30)


@pytest.mark.full
def test_writes_continue_without_the_host_that_has_half_of_the_drives(new_cluster):
    cluster = start(build(new_cluster, [2, 1, 1]))
    large, *small = cluster.hosts
    before = write(small[0], "before", 4)
    assert profiles(small[0], before) == {"2+2"}
    for host, other in (small, small[::-1]):
        host.stop()
        before |= write(other, f"without-{small.index(host)}", 1)
        host.start()
    # A block that was in flight before an outage was noticed lacks a shard until that is repaired.
    assert eventually(lambda: survives(small[0], before, [[large]]), 30)
    large.kill9()
    during = {}
    for number, host in enumerate(small):
        wait_until_writes_narrow(host)
        assert eventually(host.is_ready, 30)
        during |= write(host, f"during-{number}", 2, retries={"total_max_attempts": 2})
    assert_readable(small[1], before | during)
    assert survives(small[0], during, [[host] for host in cluster.hosts])
    large.start()
    cluster.wait_until_whole()
    assert profiles(small[0], write(small[0], "after", 4)) == {"2+2"}


def drive_states(dead, host):
    others = json.loads(host.admin("/drives")[1])["others"]
    return [drive["state"] for drive in others if drive["host"] == address_of(dead)]


@pytest.mark.full
@pytest.mark.soak
def test_volumes_are_created_after_a_dead_host_was_rebuilt_elsewhere(new_cluster):
    """Takes a minute, until the dead host is given up."""
    cluster = start(build(new_cluster, [3] * 4, flags=["--redundancy", "2+1"]))
    first, second, third, dead = cluster.hosts
    objects = write(first, "before", 20)
    dead.kill9()
    alive = [first, second, third]
    assert eventually(lambda: sum(host.log().count("rebuilding its data") for host in alive) >= 3, 180)
    assert eventually(lambda: survives(first, objects, [[dead, host] for host in alive]), 60)
    assert eventually(lambda: json.loads(first.admin("/rebalance", timeout=30)[1]).get("state") == "idle", 60)
    assert [drive_states(dead, host) for host in alive] == [["missing"] * 3] * 3
    for host in alive:
        assert eventually(lambda host=host: host.metrics()["shale_writes_state"] == 1, 30), host.admin("/health/ready")

    # A new drive is used only by new volumes.
    third.stop()
    third.directories.append(third.directories[0].with_name("drive-new"))
    third.start()

    def uses_new_drive():
        blocks = [block_of(third, key) for key in write(third, "after")]
        return any("drive-new" in (shard["directory"] or "") for block in blocks for shard in block["shards"])

    assert eventually(uses_new_drive, 30)


@pytest.mark.full
def test_the_data_of_a_single_host_is_spread_when_it_becomes_a_cluster(new_cluster):
    cluster = build(new_cluster, [3, 1, 1])
    first = cluster.hosts[0]
    cluster_flags, first.flags = first.flags, []
    first.start().client().create_bucket(Bucket=BUCKET)
    objects = write(first, "alone", 20)
    first.stop()
    first.flags = cluster_flags
    cluster.start()
    assert eventually(lambda: survives(first, objects, [[host] for host in cluster.hosts]), 90)
    cluster.wait_until_whole()
    first.kill9()
    assert_readable(cluster.hosts[1], objects)


def least_free_bytes(host):
    listed = json.loads(host.admin("/drives")[1])
    return min(drive["free_bytes"] for drive in listed["drives"] + listed.get("others", []))


def fill_until(hosts, disk, free_mib):
    """Until the hosts report so much free space on the disk. The server's own files may grow meanwhile."""

    def is_filled():
        with open(disk.mount_point / "ballast", "ab") as ballast:
            space = os.statvfs(disk.mount_point)
            size = ballast.tell() + space.f_bavail * space.f_frsize - (free_mib << 20)
            os.posix_fallocate(ballast.fileno(), 0, size)
            ballast.truncate(size)
        return all(abs(least_free_bytes(host) - (free_mib << 20)) < 1 << 20 for host in hosts)

    assert eventually(is_filled, 30)


@pytest.mark.parametrize(
    "drives", [[1, 1, 1], *(pytest.param(drives, marks=pytest.mark.full) for drives in ([2, 2, 2], [4]))], ids=str
)
def test_writes_avoid_a_small_disk_that_is_nearly_full_or_full(new_cluster, loop_disk, drives):
    cluster = build(new_cluster, drives)
    small, disk = cluster.hosts[-1], loop_disk(1200)
    small.directories[-1] = disk.mount_point / "drive"
    if len(drives) == 1:
        small.flags = []
    try:
        start(cluster)
        objects = write(small, "before", 2)
        # 128 MiB are the reserve. With 2 MiB more the disk has room for small shards only.
        for free, size in ((130, 8 << 20), (100, OBJECT_BYTES), (90, 100)):
            fill_until(cluster.hosts, disk, free)
            for number, host in enumerate(cluster.hosts):
                objects |= write(host, f"{free}/{number}", 2, size, {"total_max_attempts": 1})
        assert_readable(cluster.hosts[0], objects)
    finally:
        cluster.kill9()


@pytest.mark.full
def test_small_objects_are_refused_when_most_hosts_are_full(new_cluster, loop_disk):
    # A nearly full replica may free a log segment, and one of 64 MiB would lift its disk above the reserve.
    cluster = build(new_cluster, [1, 1, 1], flags=["--raft-segment-size", "8"])
    disks = [loop_disk(1200), loop_disk(1200)]
    for host, disk in zip(cluster.hosts[1:], disks, strict=True):
        host.directories = [disk.mount_point / "drive"]
    try:
        roomy = start(cluster).hosts[0]
        for disk in disks:
            fill_until([roomy], disk, 100)
        assert eventually(lambda: roomy.metrics()["shale_writes_state"] == 3, 30)
        with pytest.raises(botocore.exceptions.ClientError, match="InsufficientStorage"):
            write(roomy, "small", 1, 100, {"total_max_attempts": 1})
    finally:
        cluster.kill9()


@pytest.mark.parametrize(("flag", "value"), [("--zone", ""), ("--zone", "eu west"), ("--rack", "r" * 64)])
def test_a_malformed_label_is_refused(tmp_path, flag, value):
    with pytest.raises(NotStarted, match=f"{flag} '{value}': expected 1 to 63 letters"):
        Server(tmp_path / "drive", tmp_path / "log", [flag, value]).start()
    assert not (tmp_path / "drive").exists()
