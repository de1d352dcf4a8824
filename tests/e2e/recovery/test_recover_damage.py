"""`shale recover` uses what is intact of damaged replicas, and never a corrupt store."""

import shutil

import pytest
from helpers.backups import schedule
from helpers.commands import admin, shale
from helpers.key_ranges import BODIES, check, fill, put, settle, split_data
from helpers.ledger import content
from helpers.recovery import destroy, recover, starting
from helpers.server import Server
from helpers.wire import eventually

pytestmark = pytest.mark.full

INLINE = {"b": content(7, 12_000), "n": content(8, 12_000)}


def fill_stores(host):
    fill(host)
    for key, body in INLINE.items():
        host.client().put_object(Bucket="data", Key=key, Body=body)


def damage(drive, pattern, marker):
    """Replaces the files, because a split shares them between stores."""
    paths = [path for path in drive.glob(pattern) if marker in path.read_bytes()]
    assert paths
    for path in paths:
        data = path.read_bytes()
        path.unlink()
        path.write_bytes(data.replace(marker, b"?" * len(marker)))


def corrupt(drive, replica, key):
    """Beyond repair."""
    for parity in drive.glob(f"{replica}/state/*/*.blob.parity"):
        parity.unlink()
    damage(drive, f"{replica}/state/*/*.blob", INLINE[key][5000:5032])


def split_cluster(new_cluster, count):
    cluster = new_cluster(count, 1, ["--reactors", "1"]).start()
    fill_stores(cluster.hosts[0])
    settle(cluster.hosts[0], 1)
    split_data(cluster.hosts[0])
    settle(cluster.hosts[0], 2)
    return cluster


@pytest.mark.soak
def test_an_intact_replica_is_preferred_to_a_corrupt_one(new_cluster):
    cluster = split_cluster(new_cluster, 5)
    *lost, bad, good = cluster.hosts
    check(good, BODIES | INLINE)
    good.kill9()
    assert eventually(lambda: bad.admin("/buckets/usage")[0] == 200, 60)
    for key in ("m/1", "m/3"):  # so that its logs are longer
        bad.client().put_object(Bucket="data", Key=key, Body=BODIES[key])
    check(bad, BODIES | INLINE)
    cluster.kill9()
    destroy(lost, "meta", "ranges")
    corrupt(bad.directories[0], "meta", "b")
    corrupt(bad.directories[0], "ranges/*/meta", "n")
    with starting(*cluster.hosts):
        said = recover("--cluster", cluster.list, "--accept-loss")
        assert said.count(f"not used: {bad.directories[0]}/") == 2 and "warning" not in said
    admin(good, "recovery", "accept")
    check(bad, BODIES | INLINE)


def test_the_backup_is_preferred_to_a_corrupt_replica(new_cluster, tmp_path):
    cluster = split_cluster(new_cluster, 3)
    *lost, bad = cluster.hosts
    schedule(bad, tmp_path)
    cluster.kill9()
    destroy(lost, "meta")
    corrupt(bad.directories[0], "meta", "b")
    with starting(*cluster.hosts):
        said = recover("--cluster", cluster.list, "--accept-loss")
        assert "not used:" in said and "source: the backup" in said
    admin(bad, "recovery", "accept")
    check(bad, BODIES | INLINE)


@pytest.mark.soak
@pytest.mark.parametrize("is_flushed", [False, True])
def test_damaged_logs_are_combined(new_cluster, is_flushed):
    cluster = split_cluster(new_cluster, 3)
    first, bodies = cluster.hosts[0], BODIES | INLINE
    # A log leaves its first segment once a spare is ready, and a flush then drops that segment.
    logs = [log for host in cluster.hosts for log in host.directories[0].glob("**/meta/log")]
    assert len(logs) == 6 and eventually(lambda: all(len(list(log.iterdir())) >= 3 for log in logs), 60)
    for number in range(6):
        put(first, bodies, f"c/late-{number}", f"p/late-{number}")
        for host in cluster.hosts:
            check(host, bodies)
    for number in range(80):  # over 1 MiB, but within one log segment
        bodies[f"c/small-{number}"] = content(number, 16_000)
        first.client().put_object(Bucket="data", Key=f"c/small-{number}", Body=bodies[f"c/small-{number}"])
    if is_flushed:
        first.stop()
    cluster.kill9()
    for host, number in zip(cluster.hosts, (0, 3, 1), strict=True):
        for replica in ("meta", "ranges/*/meta"):
            damage(host.directories[0], f"{replica}/log/*", f"/late-{number}".encode())
    with starting(*cluster.hosts):
        assert recover("--cluster", cluster.list, "--accept-loss").count("the damaged replica") == 2
    admin(first, "recovery", "accept")
    check(first, bodies)


@pytest.mark.parametrize("source", ["the damaged replica", "the backup"])
def test_a_root_that_missed_a_split_yields_to_a_newer_source(new_cluster, tmp_path, source):
    cluster = new_cluster(3, 1, ["--reactors", "1"]).start()
    (first, second, stale), bodies = cluster.hosts, BODIES | INLINE
    fill_stores(first)
    backups = schedule(first, tmp_path)
    check(stale, bodies)
    stale.kill9()
    assert eventually(lambda: first.admin("/buckets/usage")[0] == 200, 60)
    put(first, bodies, "p/backed-up")
    admin(first, "backup", "now")
    split_data(first)
    put(first, {}, "p/late", "p/later", "p/latest")
    destroy([first], "meta")
    destroy([second], "meta", "ranges")
    damage(first.directories[0], "ranges/*/meta/log/*", b"p/late")
    if source == "the backup":
        corrupt(first.directories[0], "ranges/*/meta", "n")
    shale("meta", "recover", "--accept-loss", *stale.directories)
    assert f"source: {source}" in recover("--cluster", cluster.start().list, "--accept-loss", "--from", backups)
    check(first, bodies)


def test_a_single_host_is_recovered_from_its_intact_store(tmp_path):
    host = Server([tmp_path / f"d{number}" for number in range(4)], tmp_path / "log").start()
    try:
        fill_stores(host)
        settle(host, 1)
        host.stop()
        for directory in host.directories[:2]:
            shutil.rmtree(directory / "meta")
        corrupt(host.directories[2], "meta", "b")
        assert f"not used: {host.directories[2]}/meta" in recover("--accept-loss", *host.directories)
        check(host.start(), BODIES | INLINE)
    finally:
        host.kill9()
