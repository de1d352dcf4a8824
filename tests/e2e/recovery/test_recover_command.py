"""`shale recover` keeps the promises of docs/operate/recovery.md on running hosts."""

import json
import shutil

import pytest
from helpers.backups import schedule
from helpers.commands import admin
from helpers.key_ranges import BODIES, check, fill, put, ranges, settle
from helpers.recovery import destroy, launch, recover, starting
from helpers.server import Server
from helpers.wire import eventually


def incarnation(host):
    return json.loads(host.admin("/recovery")[1])["incarnation"]


@pytest.fixture
def site(request):
    return request.getfixturevalue("split")


@pytest.mark.parametrize(
    "words",
    [
        "",
        "--cluster a:1 /dir",
        "--cluster a:1 --from /b --no-backup",
        "--cluster a:1 --range 2 --range 3",
        "--abandon /d",
    ],
)
def test_contradictory_flags_are_refused(words):
    assert recover(*words.split(), status=2).startswith("shale: ")


def test_the_surviving_replica_is_found_and_recovered_only_with_consent(new_cluster):
    cluster = new_cluster(3, 1, ["--reactors", "1"]).start()
    fill(cluster.hosts[2])
    check(cluster.hosts[2], BODIES)
    assert "unchanged: 1 range" in recover("--cluster", cluster.list, "--accept-loss")
    cluster.kill9()
    destroy(cluster.hosts[:2], "meta")
    assert "belong to a cluster" in recover("--accept-loss", *cluster.hosts[2].directories, status=1)
    with starting(*cluster.hosts):
        assert "loses:  at most" in recover("--cluster", cluster.list, "--dry-run", "--accept-loss")
        assert "without --accept-loss" in recover("--cluster", cluster.list, status=1)
        assert "5 checked, 0 unreadable, 0 unknown" in recover("--cluster", cluster.list, "--accept-loss")
    recover("--cluster", cluster.list, "--accept-loss")
    assert incarnation(cluster.hosts[0]) == 1
    admin(cluster.hosts[0], "recovery", "accept")
    check(cluster.hosts[1], BODIES)


def test_a_single_host_is_recovered_from_its_drives_or_its_backup(tmp_path):
    host = Server([tmp_path / f"d{number}" for number in range(4)], tmp_path / "log").start()
    try:
        fill(host)
        backups = schedule(host, tmp_path)
        assert "in use" in recover(*host.directories, status=1)
        bodies = dict(BODIES)
        put(host, bodies, "later")
        host.stop()
        for directory in host.directories[:2]:
            shutil.rmtree(directory / "meta")
        assert "loses:  nothing" in recover("--from", backups, *host.directories)
        check(host.start(), bodies)
        admin(host, "backup", "now")
        host.stop()
        for directory in host.directories:
            shutil.rmtree(directory / "meta", ignore_errors=True)
        assert "no replica of the root" in recover("--accept-loss", "--no-backup", *host.directories, status=1)
        recover("--accept-loss", *host.directories)
        check(host.start(), bodies)
    finally:
        host.kill9()


@pytest.mark.full
def test_a_backup_that_is_newer_than_the_survivor_is_found_and_used(site, tmp_path):
    cluster, bodies = site
    first, _, stale = cluster.hosts
    schedule(stale, tmp_path)
    stale.stop()
    put(first, bodies, "b", "n", "zz")
    admin(first, "backup", "now")
    destroy(cluster.hosts[:2], "meta", "ranges")
    words = ["--cluster", cluster.list, "--accept-loss"]
    with starting(*cluster.hosts):
        assert "--no-backup" in recover(*words, status=1, SHALE_BACKUP_PASSPHRASE="")
        assert "passphrase is wrong" in recover(*words, status=1, SHALE_BACKUP_PASSPHRASE="x" * 20)
        assert "SHALE_CLUSTER_SECRET" in recover(*words, status=1, SHALE_CLUSTER_SECRET="x" * 40)
        assert recover(*words).count("source: the backup") == 3
    check(stale, bodies)


@pytest.mark.full
def test_each_range_gets_its_own_source(site, tmp_path):
    """The root and the middle range have only the backup. The last one has a replica with later changes."""
    cluster, bodies = site
    first, _, third = cluster.hosts
    _, middle, last = (f"ranges/{one['id']:016x}" for one in ranges(first))
    schedule(first, tmp_path)
    put(third, bodies, "zz")
    check(third, bodies)
    destroy(cluster.hosts, "meta", middle)
    destroy(cluster.hosts[:2], last)
    with starting(*cluster.hosts):
        assert recover("--cluster", cluster.list, "--accept-loss").count("source: the backup") == 2
    admin(first, "recovery", "accept")
    check(first, bodies)
    settle(first, 3)


@pytest.mark.full
def test_a_range_without_a_source_is_abandoned_only_on_request(site):
    cluster, bodies = site
    first = cluster.hosts[0]
    middle = ranges(first)[1]["id"]
    destroy(cluster.hosts, f"ranges/{middle:016x}")
    cluster.start()
    words = ["--cluster", cluster.list, "--accept-loss"]
    said = recover(*words, status=1)
    assert "keys from data/m/2 to data/x" in said and "--abandon" in said
    assert "no such range" in recover(*words, "--abandon", "--range", "99", status=1)
    assert "s3://lost-and-found" in recover(*words, "--abandon", "--range", str(middle))
    admin(first, "recovery", "accept")
    check(first, {key: body for key, body in bodies.items() if key not in ("m/2", "m/3")})
    (found,) = first.client().list_objects_v2(Bucket="lost-and-found")["Contents"]
    assert first.client().get_object(Bucket="lost-and-found", Key=found["Key"])["Body"].read() == bodies["m/2"]


@pytest.mark.full
def test_concurrent_and_interrupted_commands_recover_once(site):
    cluster, bodies = site
    check(cluster.hosts[2], bodies)
    destroy(cluster.hosts[:2], "meta", "ranges")
    words = ["--cluster", cluster.list, "--accept-loss"]
    with starting(*cluster.hosts[:2]):
        for event in ("at the request of `shale recover`", "retired the group"):
            rivals = [launch(*words), launch(*words)]
            happened = eventually(lambda event=event: event in cluster.hosts[2].log(), 120)
            for rival in rivals:
                rival.kill()
                print(rival.communicate()[0])
            assert happened, event
        recover(*words)
    assert [incarnation(host) for host in cluster.hosts] == [1] * 3
    check(cluster.hosts[0], bodies)


@pytest.mark.full
@pytest.mark.parametrize("loses_acceptors", [False, True])
def test_the_plan_says_whether_the_register_can_fence(new_role_cluster, loses_acceptors):
    cluster = new_role_cluster("mmmsssg").start()
    gateway = cluster.hosts[-1]
    assert eventually(lambda: all(host.metrics().get("shale_recovery_fenced") for host in cluster.hosts[:6]), 90)
    fill(gateway)
    admin(cluster.hosts[2], "usage")  # a linearizable read, so its replica has everything
    cluster.kill9()
    for host in cluster.hosts[3:5] if loses_acceptors else []:
        (host.directories[0] / "acceptor").unlink()
    words = ["--cluster", cluster.list, "--accept-loss"]
    with starting(*cluster.hosts[2:]):
        if loses_acceptors:
            assert "only 1 of the register's 3" in recover(*words, status=1)
            words.append("--reset-register")
        assert f"fencing: {'no' if loses_acceptors else 'yes'};" in recover(*words)
    admin(cluster.hosts[2], "recovery", "accept")
    check(gateway, BODIES)


@pytest.mark.full
def test_a_lost_seal_key_returns_from_the_backup_and_nothing_is_rolled_back(site, tmp_path):
    cluster, bodies = site
    first = cluster.hosts[0]
    schedule(first, tmp_path)
    first.client().put_object(Bucket="data", Key="secret", Body=b"secret", ServerSideEncryption="AES256")
    cluster.kill9()
    for host in cluster.hosts:
        (host.directories[0] / "seal-key").unlink()
    with starting(*cluster.hosts):
        assert "restored the seal key" in recover("--cluster", cluster.list)
    assert incarnation(first) == 0
    check(first, bodies | {"secret": b"secret"})
