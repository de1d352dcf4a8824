"""`shale recover` uses the sources of its plan, also outdated ones and those of an earlier release."""

import json
import time

import pytest
from helpers.backups import schedule
from helpers.commands import admin
from helpers.console_client import send
from helpers.key_ranges import BODIES, check, fill, put, settle, split_data
from helpers.ledger import content
from helpers.lifecycle import set_rules
from helpers.packing import SOON, resume, wait_until_packed
from helpers.recovery import destroy, recover, starting
from helpers.releases import release
from helpers.wire import eventually, live_files

pytestmark = pytest.mark.full


def run_with(cluster, wrapper):
    for host in cluster.hosts:
        host.wrapper = wrapper
    return cluster


def miss_a_split(host, stale):
    fill(host)
    admin(stale, "usage")  # a linearizable read, so its replica has everything
    stale.kill9()
    assert eventually(lambda: host.admin("/buckets/usage")[0] == 200, 60)
    split_data(host)


@pytest.mark.soak
def test_an_outdated_root_is_the_source_of_a_lost_child(new_cluster):
    cluster = new_cluster(5, 1, ["--reactors", "1"]).start()
    first, *others, stale = cluster.hosts
    settle(first, 1)
    miss_a_split(first, stale)
    destroy([first], "ranges")
    destroy(others, "meta", "ranges")
    with starting(*cluster.hosts):
        assert recover("--cluster", cluster.list, "--accept-loss", "--abandon").count("replica of range 1 ") == 2
    admin(first, "recovery", "accept")
    check(first, BODIES)


def test_what_was_revoked_after_the_backup_stays_revoked(new_role_cluster, tmp_path):
    cluster = new_role_cluster("mmmssg").start()
    gateway = cluster.hosts[-1]
    public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::share/*"}
    gateway.client().create_bucket(Bucket="share")
    gateway.client().put_bucket_policy(Bucket="share", Policy=json.dumps({"Statement": [public]}))
    gateway.client().create_bucket(Bucket="kept")
    admin(gateway, "user", "set", "former")
    schedule(cluster.hosts[0], tmp_path)
    admin(gateway, "user", "remove", "former")
    gateway.client().delete_bucket(Bucket="share")
    gateway.client().create_bucket(Bucket="share")
    gateway.client().put_bucket_versioning(Bucket="kept", VersioningConfiguration={"Status": "Enabled"})
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 3}}}
    gateway.client().put_object_lock_configuration(Bucket="kept", ObjectLockConfiguration=lock)
    gateway.client().create_bucket(Bucket="last-change")
    catalog = cluster.hosts[3].directories[0] / "catalog"
    assert eventually(lambda: b"last-change" in catalog.read_bytes(), 60)
    destroy(cluster.hosts[:3], "meta")
    with starting(*cluster.hosts[:3]):
        assert "source: the backup" in recover("--cluster", cluster.list, "--accept-loss")
    assert eventually(gateway.is_ready, 60)
    gateway.client().put_object(Bucket="share", Key="new", Body=b"private")
    assert "former" not in admin(gateway, "user")
    assert send(gateway.port, "GET", "/share/new").status == 403
    assert gateway.client().get_bucket_versioning(Bucket="kept")["Status"] == "Enabled"
    assert gateway.client().get_object_lock_configuration(Bucket="kept")["ObjectLockConfiguration"] == lock


@pytest.mark.soak
@pytest.mark.parametrize("is_old", [False, pytest.param(True, marks=pytest.mark.soak)])
def test_a_root_adopts_its_child_behind_a_register_and_a_gateway(new_role_cluster, is_old):
    cluster = run_with(new_role_cluster("mmmsssg"), release(10) if is_old else []).start()
    gone, second, stale, *_, gateway = cluster.hosts
    assert eventually(lambda: all(host.metrics().get("shale_recovery_fenced") for host in cluster.hosts[:6]), 90)
    miss_a_split(gateway, stale)
    bodies = dict(BODIES)
    put(gateway, bodies, "zz")
    destroy([gone, second], "meta")
    if is_old:
        cluster.kill9()
    run_with(cluster, [])
    with starting(*(cluster.hosts[1:] if is_old else [second, stale])):
        assert ("upgrade:" in recover("--cluster", cluster.list, "--accept-loss")) == is_old
    assert eventually(lambda: gateway.admin("/health/ready")[0] == 200, 60)
    check(gateway, bodies)


@pytest.mark.soak  # it builds release 0.10.0
def test_a_backup_of_an_earlier_release_adopts_a_newer_range(new_cluster, tmp_path):
    cluster = run_with(new_cluster(3, 1, ["--reactors", "1"]), release(10)).start()
    first, bodies = cluster.hosts[0], dict(BODIES)
    fill(first)
    backups = schedule(first, tmp_path)
    split_data(first)
    put(first, bodies, "zz")
    destroy(cluster.hosts, "meta")
    with starting(*run_with(cluster, []).hosts[:2]):
        recover("--cluster", cluster.list, "--accept-loss", "--from", backups)
    check(first, bodies)


@pytest.mark.soak  # it builds release 0.10.0
def test_the_schedule_of_an_earlier_release_is_found_after_the_upgrade(new_cluster, tmp_path):
    cluster = run_with(new_cluster(3, 1, ["--reactors", "1"]), release(10)).start()
    fill(cluster.hosts[0])
    location = str(schedule(cluster.hosts[0], tmp_path)).encode()
    cluster.kill9()
    run_with(cluster, []).start()
    assert eventually(lambda: any(live_files(tmp_path, "**/catalog", lambda path: location in path.read_bytes())), 60)
    destroy(cluster.hosts, "meta")
    with starting(*cluster.hosts):
        recover("--cluster", cluster.list, "--accept-loss")
    check(cluster.hosts[0], BODIES)


def test_one_range_is_restored_after_repacking_and_a_transition(new_cluster, tmp_path):
    cluster = new_cluster(3, 1, [*SOON, "--reactors", "1", "--lifecycle-day", "1"]).start()
    first, s3 = cluster.hosts[0], cluster.hosts[0].client()
    fill(first)
    split_data(first)
    admin(first, "rebalance", "pause")
    members = {f"p/{number}": content(number, 16 << 10) for number in range(20)}
    for key, body in members.items():
        s3.put_object(Bucket="data", Key=key, Body=body)
    resume(first)
    wait_until_packed(cluster.hosts, 20)
    schedule(first, tmp_path)
    for key in list(members)[3:]:
        s3.delete_object(Bucket="data", Key=key)
    wait_until_packed(cluster.hosts, 23)
    transitions = [{"Days": 1, "StorageClass": "STANDARD_IA"}]
    set_rules(s3, "data", {"Filter": {"ObjectSizeGreaterThan": 50_000}, "Transitions": transitions})
    assert eventually(lambda: s3.head_object(Bucket="data", Key="z").get("StorageClass") == "STANDARD_IA", 60)
    s3.delete_bucket_lifecycle(Bucket="data")
    bodies = BODIES | members
    put(first, bodies, "b")
    time.sleep(5)  # the collector would delete the old blocks meanwhile
    destroy(cluster.hosts, "ranges")
    assert "0 unreadable" in recover("--cluster", cluster.start().list, "--accept-loss")
    admin(first, "recovery", "accept")
    check(first, bodies)
