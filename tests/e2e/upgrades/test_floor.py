"""Stores from before the previous release are migrated before they serve, and their programs are refused."""

import contextlib
import hashlib
import shutil
import time

import pytest
from helpers import key_ranges
from helpers.backups import destroy_replicas, restore, schedule
from helpers.commands import admin
from helpers.recovery import starting
from helpers.releases import FLOOR, LATEST, SECONDS_MAX, held_at, level, release, start_previous, upgrade_state
from helpers.server import NotStarted, run
from helpers.upgrade_data import fill, server_on, survey, unpack
from helpers.wire import eventually

OLD = FLOOR - 1
REMEDY = f"stop all hosts and start 0.{LATEST} on each, or upgrade them to 0.{FLOOR}.0 first"
RETRIES = {"total_max_attempts": 10}


def files(drives):
    paths = [path for drive in drives for path in drive.rglob("*") if path.is_file()]
    return {path: (path.stat().st_mtime_ns, hashlib.md5(path.read_bytes()).digest()) for path in paths}


def stop_all(cluster, wrapper):
    for host in cluster.hosts:
        host.kill9()
        host.wrapper = wrapper


@contextlib.contextmanager
def waiting(host):
    """The host runs, and never becomes ready."""
    with pytest.raises(NotStarted, match="exit status -9"), starting(host):
        yield
        host.process.kill()


@pytest.mark.parametrize("version", [4, OLD])
def test_the_flag_refuses_old_drives_and_changes_nothing(tmp_path, version):
    drives, _ = unpack(f"version-{version}-one-drive", tmp_path)
    before = files(drives)
    server = server_on(drives, tmp_path / "log")
    server.small_segments, server.flags = True, ["--hold-upgrade"]
    try:
        with pytest.raises(NotStarted, match=f"at format version {version}.* start without that flag"):
            server.start()
        assert files(drives) == before
        server.flags = []
        assert level(server.start()) == LATEST
    finally:
        server.kill9()


@pytest.mark.full
def test_a_cluster_is_upgraded_after_a_full_stop_by_its_majority(new_cluster):
    cluster = start_previous(new_cluster, release(OLD))
    first, second, last = cluster.hosts
    fill(first.client(), "old")
    key_ranges.split(first, "old", "m")
    before = survey(first.client())

    stop_all(cluster, [])
    cluster.start(order=[0, 1])
    assert [level(first), level(second)] == [FLOOR] * 2
    assert survey(second.client(retries=RETRIES)) == before
    last.wrapper = release(OLD)
    with waiting(last):
        assert eventually(lambda: f"the cluster uses format version {FLOOR}" in last.log(), SECONDS_MAX)

    last.wrapper = []
    assert level(last.start()) >= FLOOR
    assert eventually(lambda: all(level(host) == LATEST for host in cluster.hosts), SECONDS_MAX)
    assert survey(last.client(retries=RETRIES)) == before
    cluster.wait_until_whole()


@pytest.mark.full
def test_a_rolling_upgrade_is_refused_without_harm(new_role_cluster):
    cluster = new_role_cluster("***g")
    first, second, upgraded, gateway = cluster.hosts
    stop_all(cluster, release(OLD))
    cluster.start(order=[0, 1, 2])
    fill(first.client(), "old")
    upgraded.stop()
    before = files(upgraded.directories)

    upgraded.wrapper = gateway.wrapper = []
    with waiting(upgraded), waiting(gateway):
        assert eventually(lambda: "cannot upgrade host by host" in upgraded.log(), SECONDS_MAX)
        assert eventually(lambda: all(REMEDY in host.log() for host in cluster.hosts), SECONDS_MAX)
        time.sleep(3)  # it looks again every second
        assert "upgrade all hosts at once" in upgraded.admin("/health/ready")[1]
        fill(second.client(retries=RETRIES), "meanwhile")
    assert files(upgraded.directories) == before

    upgraded.wrapper = release(OLD)
    assert level(upgraded.start()) == OLD
    assert survey(upgraded.client(retries=RETRIES)) == survey(first.client())


@pytest.mark.full
def test_an_old_gateway_is_refused_and_does_not_prevent_the_upgrade(new_role_cluster):
    cluster = new_role_cluster("*g")
    member, gateway = cluster.hosts
    stop_all(cluster, release(OLD))
    cluster.start()
    key_ranges.fill(gateway)
    member.stop()
    member.wrapper = []
    key_ranges.check(member.start(), key_ranges.BODIES)
    assert eventually(lambda: f"runs a release of format version {OLD}" in gateway.log(), SECONDS_MAX)
    assert eventually(lambda: not gateway.is_ready(), SECONDS_MAX)
    gateway.kill9()
    gateway.wrapper = []
    key_ranges.check(gateway.start(), key_ranges.BODIES)


@pytest.mark.full
@pytest.mark.parametrize("count", [1, 3])
def test_a_stored_hold_refuses_the_start_and_the_old_release_goes_on(new_cluster, new_server, count):
    cluster = new_cluster(3, 1, ["--reactors", "1"])
    if count == 1:
        cluster.hosts = [new_server()]
    first = cluster.hosts[0]
    stop_all(cluster, release(OLD))
    fill(cluster.start().hosts[0].client(), "old")
    before = survey(first.client())
    admin(first, "upgrade", "hold")

    stop_all(cluster, [])
    with pytest.raises(NotStarted), starting(*cluster.hosts):
        assert eventually(lambda: any(host.exit_status == 1 for host in cluster.hosts), SECONDS_MAX)
        for process in [host.process for host in cluster.hosts]:  # the last one may have lost its quorum
            if process is not None:
                process.kill()
    assert any(f"the upgrade is held at format version {OLD}" in host.log() for host in cluster.hosts)

    stop_all(cluster, release(OLD))
    cluster.start()
    assert upgrade_state(first) == {"feature_level": OLD, "format_version": OLD, "held": True}
    assert survey(first.client(retries=RETRIES)) == before
    admin(first, "upgrade", "finalize")
    stop_all(cluster, [])
    assert survey(cluster.start().hosts[0].client(retries=RETRIES)) == before


@pytest.mark.full
def test_a_restored_level_is_raised_although_the_backup_has_a_hold(new_server, tmp_path):
    server = new_server()
    server.wrapper = release(OLD)
    key_ranges.fill(server.start())
    admin(server, "upgrade", "hold")
    backups = schedule(server, tmp_path)
    shutil.copytree(backups, tmp_path / "old")
    admin(server, "upgrade", "finalize")
    server.stop()
    server.wrapper = release(FLOOR)
    assert level(server.start()) == FLOOR

    destroy_replicas(server)
    for catalog in server.directories[0].glob("catalog*"):  # it has the later level
        catalog.unlink()
    restore(server, tmp_path / "old", "--accept-loss")
    server.wrapper = []
    assert upgrade_state(server.start()) == held_at(FLOOR)
    assert f"migrated the metadata from={OLD}" in server.log()
    key_ranges.check(server, key_ranges.BODIES)
    server.stop()
    run(release(FLOOR)[-1], "fsck", *server.directories)
