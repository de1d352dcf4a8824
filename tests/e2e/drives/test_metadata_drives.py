"""The table "When something goes wrong" of docs/operate/metadata-drives.md."""

import json
import os
import shutil
import subprocess

import pytest
from helpers.drives import directories_of, empty
from helpers.problems import assert_problems, status
from helpers.redundancy import assert_readable, store
from helpers.server import BINARY, NotStarted
from helpers.voters import has_replica
from helpers.wire import eventually

SECONDS = 90
FLAGS = ["--reactors", "1", "--raft-segment-size", "8"]


def flags_for(ssds):
    return [*FLAGS, *(f"--metadata-drive={ssd}" for ssd in ssds)]


def drives(host):
    return {drive["directory"]: drive for drive in json.loads(host.admin("/drives")[1])["drives"]}


def tolerated(host, subject):
    return host.metrics()[f'shale_tolerated_failures{{subject="{subject}",domain="drive"}}']


def wait_until_moved(host, ssds, on_disks):
    def has_moved():
        copied = sum(drive["index_copied"] for drive in drives(host).values())
        replicas = sum(map(has_replica, ssds)), sum(map(has_replica, host.directories))
        return copied == len(host.directories) and replicas == (len(ssds), on_disks) and status(host).returncode == 0

    assert eventually(has_moved, SECONDS), (status(host).stdout, drives(host))


def shale(*arguments):
    return subprocess.run([BINARY, *map(str, arguments)], capture_output=True, text=True, timeout=SECONDS)


def admin(host, *arguments):
    return shale("admin", "--address", f"{host.address}:{host.admin_port}", *arguments)


def begin(new_server, disks, ssds):
    server = new_server(disks, flags_for(ssds)).start()
    store(server)
    wait_until_moved(server, ssds, 1)
    return server


def test_a_wrong_flag_is_refused_and_changes_nothing(new_server, tmp_path):
    *disks, one, two, unused = directories_of(tmp_path, 6)
    server = begin(new_server, disks, [one, two])
    assert "usual=2+1 drives=3" in status(server, "--json").stdout
    server.stop()
    other = new_server(flags=FLAGS).start()
    other.stop()
    for directories, ssds, message in [
        (disks, [], f"the metadata drive {one} is not given"),
        (disks, [one, unused], f"the metadata drive {two} is not given"),
        (disks, [one, two, tmp_path / "typo"], "does not exist"),
        ([*disks, two], [one], "needs --metadata-drive"),
        (disks[1:], [one, two, disks[0]], "is a data drive"),
        (disks, [one, two, one], "the same directory"),
        (disks, [one, two, *other.directories], "different cluster or host"),
    ]:
        with pytest.raises(NotStarted, match=message):
            new_server(directories, flags_for(ssds)).start()
    assert not list(unused.iterdir())
    for command in ["recover"], ["meta", "recover"]:
        done = shale(*command, "--accept-loss", *disks)
        assert done.returncode == 1 and f"the metadata drive {two} is not given" in done.stderr
    done = shale("fsck", *disks, one, two)
    assert done.returncode == 0, done.stdout
    assert_readable(server.start())
    server.stop()


@pytest.mark.full
def test_a_stale_ssd_is_quarantined_and_an_empty_one_is_filled(new_server, tmp_path):
    *disks, one, two = directories_of(tmp_path, 5)
    server = begin(new_server, disks, [one, two])
    server.stop()
    shutil.copytree(one, tmp_path / "image")
    server.start().stop()
    shutil.rmtree(one)
    (tmp_path / "image").rename(one)
    assert_readable(server.start())
    assert eventually(lambda: f"{one} of this host is quarantined" in status(server).stdout, SECONDS)
    for ssd in (one, two):
        empty(ssd)
        assert_readable(server)
        wait_until_moved(server, [one, two], 1)
    server.stop()


@pytest.mark.full
def test_the_loss_of_all_ssds_is_recovered_from_a_data_drive(new_server, tmp_path):
    *disks, one, two = directories_of(tmp_path, 5)
    server = begin(new_server, disks, [one, two])
    server.stop()
    empty(one)
    empty(two)
    done = shale("recover", "--accept-loss", *disks, one, two)
    assert done.returncode == 0, done.stdout + done.stderr
    assert_readable(server.start())
    assert eventually(lambda: has_replica(one) and has_replica(two), SECONDS)
    server.stop()


@pytest.mark.full
def test_two_directories_on_one_ssd_count_as_one_failure(new_server, loop_disk, tmp_path):
    server = begin(new_server, directories_of(tmp_path, 3), directories_of(loop_disk(2000).mount_point, 2))
    assert eventually(lambda: (tolerated(server, "data"), tolerated(server, "metadata")) == (1, 0), SECONDS)
    assert "meta    no redundancy" in status(server).stdout
    server.stop()


@pytest.mark.full
def test_the_second_host_counts_a_shared_ssd_too(new_cluster, loop_disk):
    cluster = new_cluster(2, 3, FLAGS)
    first, second = cluster.hosts
    first.flags = [*first.flags, *(f"--metadata-drive={ssd}" for ssd in directories_of(loop_disk(2000).mount_point, 2))]
    cluster.start()
    assert eventually(lambda: status(second).returncode == 0, SECONDS), status(second).stdout
    assert_problems(second, "metadata_drives_shared")
    assert eventually(lambda: tolerated(second, "metadata") == 0, SECONDS)
    cluster.kill9()


@pytest.mark.full
def test_a_full_or_unmounted_ssd_stops_nothing(new_server, loop_disk, tmp_path):
    devices = [loop_disk(1200), loop_disk(1200)]
    ssds = [device.mount_point for device in devices]
    server = begin(new_server, directories_of(tmp_path, 3), ssds)
    with (ssds[0] / "ballast").open("wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(ssds[0]).free - (40 << 20))
    assert eventually(lambda: not has_replica(ssds[0]) and len(list((ssds[0] / "index").iterdir())) == 1, SECONDS)
    server.client().put_object(Bucket="data", Key="small", Body=b"small")
    (ssds[0] / "ballast").unlink()
    wait_until_moved(server, ssds, 1)
    server.stop()

    devices[0].unmount()
    assert_readable(server.start())
    assert drives(server)[str(ssds[0])]["state"] == "missing" and not list(ssds[0].iterdir())
    assert eventually(lambda: sum(map(has_replica, server.directories)) == 2, SECONDS)
    devices[0].mount()
    wait_until_moved(server, ssds, 1)
    server.stop()


def with_ssds(cluster, folder):
    ssds = directories_of(folder, len(cluster.hosts))
    for host, ssd in zip(cluster.hosts, ssds, strict=True):
        host.flags = [*host.flags, f"--metadata-drive={ssd}"]
    cluster.start()
    store(cluster.hosts[0])
    return ssds


@pytest.mark.full
def test_a_cluster_reports_a_lost_ssd_and_rebuilds_its_replica(new_cluster, tmp_path):
    cluster = new_cluster(3, 1, FLAGS)
    ssds = with_ssds(cluster, tmp_path)
    for host, ssd in zip(cluster.hosts, ssds, strict=True):
        wait_until_moved(host, [ssd], 0)
    first, second, _ = cluster.hosts
    assert "usual=2+1 drives=3" in status(first, "--json").stdout
    assert eventually(lambda: tolerated(first, "data") == 1, SECONDS)  # the gauge lags behind a new cluster
    ssds[1].rename(tmp_path / "away")
    # Other hosts know only the end of a long path.
    assert eventually(lambda: f"{str(ssds[1])[-40:]} of host" in status(first).stdout, SECONDS)
    assert tolerated(first, "data") == 1
    assert eventually(lambda: has_replica(second.directories[0]), SECONDS)
    question = ["hosts", "can-stop", first.flags[first.flags.index("--cluster-address") + 1]]
    assert eventually(lambda: admin(first, *question).returncode == 0, SECONDS), admin(first, *question)
    first.kill9()
    assert eventually(lambda: second.is_ready() and tolerated(second, "metadata") == 0, SECONDS)
    assert_readable(second)


@pytest.mark.full
def test_both_of_two_hosts_can_give_up_their_ssds(new_cluster, tmp_path):
    cluster = new_cluster(2, 3, FLAGS)

    def give_up(host, ssd):
        assert eventually(lambda: has_replica(ssd), SECONDS)
        assert eventually(lambda: admin(host, "drives", "drain", ssd).returncode == 0, SECONDS)
        assert eventually(lambda: drives(host)[str(ssd)]["removable"], SECONDS)
        assert eventually(lambda: any(map(has_replica, host.directories)), SECONDS)
        assert_readable(host)

    for host, ssd in zip(cluster.hosts, with_ssds(cluster, tmp_path), strict=True):
        give_up(host, ssd)
