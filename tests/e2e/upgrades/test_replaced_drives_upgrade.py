"""Clusters in which release 0.13.0 has replaced drives while it ran, and so left them without the host's files."""

import concurrent.futures
import shutil
import subprocess

import pytest
from helpers.ledger import content
from helpers.releases import release
from helpers.server import NotStarted
from helpers.wire import eventually

pytestmark = pytest.mark.full  # it builds the earlier release

BODIES = {f"key-{size}": content(size, size) for size in (100, 40_000, 2_000_000)}


@pytest.fixture
def cluster(new_cluster):
    """Three hosts with one drive each, which run release 0.13.0."""
    cluster = new_cluster(3, 1, flags=["--reactors", "1"])
    for host in cluster.hosts:
        host.wrapper = release(13)
    cluster.start().wait_until_whole()
    client = cluster.hosts[0].client()
    client.create_bucket(Bucket="kept")
    for key, body in BODIES.items():
        client.put_object(Bucket="kept", Key=key, Body=body)
    return cluster


def drive_of(host):
    return host.directories[0]


def replace_drive(cluster, host):
    drive = drive_of(host)
    drive.rename(drive.with_name("former"))
    drive.mkdir()
    assert eventually(lambda: (drive / "meta/identity").exists() and any(drive.glob("segments/*")), 90)
    cluster.wait_until_whole()
    assert not (drive / "metadata-made").exists()


def upgrade(*hosts):
    for host in hosts:
        host.wrapper = []


def check(cluster):
    cluster.wait_until_whole()
    for number, host in enumerate(cluster.hosts):
        client = host.client(retries={"total_max_attempts": 5})
        for key, body in BODIES.items():
            assert client.get_object(Bucket="kept", Key=key)["Body"].read() == body
        client.put_object(Bucket="kept", Key=f"new-{number}", Body=BODIES["key-40000"])


def check_twice(cluster):
    """What has brought the cluster back also lasts."""
    check(cluster)
    cluster.kill9()
    check(cluster.start())


@pytest.mark.parametrize("founder", ["not started", "started"])
def test_two_hosts_with_replaced_drives_outlive_the_third(cluster, founder):
    first, *others = cluster.hosts
    for host in others:
        replace_drive(cluster, host)
    first.restart()  # the others then store their member tables
    assert eventually(lambda: all((drive_of(host) / "host").exists() for host in others), 30)
    cluster.kill9()
    shutil.rmtree(drive_of(first))
    if founder == "not started":
        upgrade(*cluster.hosts)
        return check_twice(cluster.start())

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        starts = [pool.submit(host.start) for host in cluster.hosts]
        for start in starts[1:]:
            assert "initialized for a different cluster" in str(start.exception())
        first.process.kill()
        assert isinstance(starts[0].exception(), NotStarted)
    upgrade(*cluster.hosts)
    cluster.start(order=[0, 1, 2], pause=3)
    check_twice(cluster)
    assert len(list(drive_of(first).glob("set-aside-*/meta/identity"))) == 1


@pytest.mark.parametrize("is_clean", [True, False])
def test_hosts_whose_drives_were_all_replaced_stop_waiting(cluster, is_clean):
    for host in cluster.hosts:
        replace_drive(cluster, host)
    for host in cluster.hosts:
        host.stop() if is_clean else host.kill9()
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        starts = [pool.submit(host.start) for host in cluster.hosts]
        assert not concurrent.futures.wait(starts, 8).done
        for host in cluster.hosts:
            host.process.kill()
    upgrade(*cluster.hosts)
    check_twice(cluster.start())


def test_a_host_that_crashed_after_a_replacement_rejoins(cluster):
    host = cluster.hosts[1]
    replace_drive(cluster, host)
    host.kill9()
    with pytest.raises(NotStarted, match="outdated copies"):
        host.start()
    cluster.kill9()
    upgrade(*cluster.hosts)
    check_twice(cluster.start())


def test_an_outdated_copy_of_a_replaced_drive_is_still_refused(cluster):
    host = cluster.hosts[1]
    drive = drive_of(host)
    replace_drive(cluster, host)
    host.kill9()
    subprocess.run(["cp", "-aT", "--sparse=always", drive, drive.with_name("copy")], check=True)
    cluster.kill9()
    upgrade(*cluster.hosts)
    check(cluster.start())

    host.kill9()
    drive.rename(drive.with_name("original"))
    drive.with_name("copy").rename(drive)
    with pytest.raises(NotStarted, match="outdated copies"):
        host.start()
    drive.rename(drive.with_name("copy"))
    drive.with_name("original").rename(drive)
    host.start()
    check(cluster)
