"""A promotion that is cancelled or undone: docs/reference/sites.md#undoing-a-promotion.

One site is stopped while the other works. sim_site_cancel runs both at once, and has the races and crashes.
"""

import concurrent.futures
import re
import shlex
from datetime import datetime, timedelta
from time import monotonic, sleep

import pytest
from helpers.console_client import send
from helpers.releases import release
from helpers.replicating import admin
from helpers.site_access import make_public, new_key, reads, users, waiting
from helpers.sites import (
    LOCKED,
    add,
    back_up,
    catch_up,
    contents,
    fill,
    history,
    restore_without_catalog,
    status_of,
    wait,
)
from helpers.wire import request

BEFORE = {"kept": b"1", "deleted": b"2" * 100_000, "replaced": b"3"}


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "1"]) for _ in range(2)]


def begin_drill(a, b):
    """Leaves the primary stopped, and the standby promoted and changed."""
    fill(a.start(), "photos", **BEFORE)
    new_key(a, "ann")
    add(a, b.start())
    catch_up(a, b)
    b.stop()
    fill(a, "photos", unsent=b"4")
    a.stop()
    assert "can undo this promotion" in admin(b.start(), "site", "promote", "--dry-run")
    assert "shale admin site cancel" in admin(b, "site", "promote", "--accept-loss")
    fill(b, "photos", junk=b"junk", replaced=b"junk")
    b.client().delete_object(Bucket="photos", Key="deleted")


def set_aside(host):
    return [point["name"] for point in status_of(host)["recovery_points"]["set_aside"]]


@pytest.mark.parametrize("primary", [None, pytest.param(14, marks=pytest.mark.full)])
def test_a_cancelled_drill_leaves_the_primary_alone(two, primary):
    a, b = two
    a.wrapper = release(primary) if primary else []
    begin_drill(a, b)
    tested = contents(b, "photos")
    fill(b, "scratch", junk=b"junk")
    new_key(b, "tester")
    admin(b, "user", "remove", "ann")
    make_public(b)
    for _ in range(2):
        assert "the standby of epoch 1" in admin(b, "site", "cancel")
    (name,) = set_aside(b)
    assert contents(b, f"photos-{name}-s3alias") == tested
    assert contents(b, "photos") == BEFORE and contents(b, "scratch") is None
    assert request(b, "PUT", "photos", "late").status == 403
    assert "users and settings of its cancelled promotion" in admin(b, "site", "status", status=1)

    fill(a.start(), "photos", later=b"5")
    catch_up(a, b)
    assert (status_of(a)["role"], status_of(a)["epoch"], set_aside(a)) == ("primary", 1, [])
    for host in two:
        assert "--to" not in admin(host, "site", "status", "--wait")
        assert contents(host, "photos") == BEFORE | {"unsent": b"4", "later": b"5"}
        assert contents(host, "scratch") is None and users(host) == ["ann"]
        assert request(host, "GET", "photos", query=[("policy", "")]).code == "NoSuchBucketPolicy"
    assert "cancelled promotion" not in admin(b, "site", "promote", "--dry-run")
    admin(a, "site", "switch")
    fill(b, "photos", last=b"6")


def test_the_versioning_and_the_holds_of_a_drill_do_not_last(two):
    a, b = two
    begin_drill(a, b)
    s3 = b.client()
    s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
    s3.put_object_lock_configuration(Bucket="photos", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    s3.put_object(Bucket="photos", Key="kept", Body=b"junk", ObjectLockLegalHoldStatus="ON")
    admin(b, "site", "cancel")
    catch_up(a.start(), b)
    for host in two:
        admin(host, "site", "status", "--wait")
        assert "Status" not in host.client().get_bucket_versioning(Bucket="photos")
        assert contents(host, "photos") == BEFORE | {"unsent": b"4"}
    assert history(a, "photos") == history(b, "photos")


@pytest.mark.parametrize("restored", [None, *(pytest.param(s, marks=pytest.mark.full) for s in ("primary", "standby"))])
def test_the_locks_of_a_drill_stay_in_the_state_that_it_sets_aside(two, tmp_path, restored):
    a, b = two
    a.start().client().create_bucket(Bucket="photos", ObjectLockEnabledForBucket=True)
    contract = {"Bucket": "photos", "Key": "contract"}
    a.client().put_object(**contract, Body=b"1", **LOCKED, ObjectLockLegalHoldStatus="ON")
    retention = a.client().get_object_retention(**contract)["Retention"]
    add(a, b.start())
    catch_up(a, b)
    b.stop()
    a.client().put_object_legal_hold(**contract, LegalHold={"Status": "OFF"})
    before = history(a, "photos")
    backups = back_up(a, tmp_path) if restored == "primary" else None
    a.stop()

    admin(b.start(), "site", "promote", "--accept-loss")
    s3, later = b.client(), retention["RetainUntilDate"] + timedelta(days=1)
    s3.put_object_retention(**contract, Retention=retention | {"RetainUntilDate": later})
    junk = s3.put_object(Bucket="photos", Key="junk", Body=b"junk", **LOCKED)["VersionId"]
    s3.put_object(Bucket="photos", Key="junk", Body=b"held", ObjectLockLegalHoldStatus="ON")
    if restored == "standby":
        restore_without_catalog(b, back_up(b, tmp_path))
    admin(b, "site", "cancel")
    (name,) = set_aside(b)
    a.start()
    if restored == "primary":
        restore_without_catalog(a, backups)
        admin(a, "site", "promote", "--accept-loss")
    catch_up(a, b)
    admin(b, "site", "status", "--wait")
    assert status_of(b)["recovery_points"]["newest"]["exact"]
    for host in two:
        assert history(host, "photos") == before
        assert host.client().get_object_retention(**contract)["Retention"] == retention
        assert host.client().get_object_legal_hold(**contract)["LegalHold"]["Status"] == "OFF"
    refusal = admin(b, "site", "discard", "--point", name, "--accept-loss", status=1)
    assert f"COMPLIANCE retention until {later:%Y-%m-%dT%H:%M:%S}" in refusal
    assert s3.get_object(Bucket=f"photos-{name}-s3alias", Key="junk", VersionId=junk)["Body"].read() == b"junk"


@pytest.mark.parametrize("change", ["lock", "delete"])
def test_the_settings_of_a_drill_do_not_return_with_a_former_copy_of_its_bucket(two, change):
    a, b = two
    begin_drill(a, b)
    s3, photos = b.client(), {"Bucket": "photos"}
    make_public(b)
    rule = {"ID": "drill", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    s3.put_bucket_lifecycle_configuration(**photos, LifecycleConfiguration={"Rules": [rule]})
    if change == "lock":
        s3.put_bucket_versioning(**photos, VersioningConfiguration={"Status": "Enabled"})
        lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Years": 5}}}
        s3.put_object_lock_configuration(**photos, ObjectLockConfiguration=lock)
    else:
        for name in contents(b, "photos"):
            s3.delete_object(**photos, Key=name)
        s3.delete_bucket(**photos)
    admin(b, "site", "cancel")
    point = status_of(b)["recovery_points"]["newest"]["time"]
    catch_up(a.start(), b)
    a.kill9()
    assert "bucket photos have changed" in admin(b, "site", "promote", "--dry-run", "--to", point)
    admin(b, "site", "promote", "--accept-loss", "--to", point)
    assert contents(b, "photos") == BEFORE and not reads(b, None, "kept")
    admin(b, "site", "review", "photos")
    if change == "lock":
        assert not reads(b, None, "kept")
        assert "Rule" not in s3.get_object_lock_configuration(**photos)["ObjectLockConfiguration"]
        assert request(b, "GET", "photos", query=[("lifecycle", "")]).status == 404
    else:
        assert s3.get_bucket_lifecycle_configuration(**photos)["Rules"][0]["Status"] == "Disabled"


@pytest.mark.full
@pytest.mark.soak
def test_no_host_applies_a_waiting_grant_during_a_cancellation(new_server, new_cluster):
    a, hosts = new_server().start(), new_cluster(3, 1, ["--reactors", "1"]).start().hosts
    fill(a, "photos", secret=b"private")
    add(a, hosts[0])
    catch_up(a, hosts[0])
    admin(a, "replication", "set", "photos", "--pause")
    a.client().delete_object(Bucket="photos", Key="secret")
    make_public(a)
    wait(lambda: waiting(hosts[0]), a, hosts[0])
    a.kill9()
    admin(hosts[0], "site", "promote", "--accept-loss")
    sleep(6)  # until every host has cached the promotion's horizon
    assert all(request(host, "GET", "photos", "secret").status == 200 for host in hosts)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        statuses = {send(host.port, "GET", "/photos/secret").status for host in hosts}
        cancel, end = pool.submit(admin, hosts[0], "site", "cancel"), monotonic() + 8
        while monotonic() < end:
            statuses |= {send(host.port, "GET", "/photos/secret").status for host in hosts}
        cancel.result()
    assert 403 in statuses and 200 not in statuses


@pytest.mark.parametrize("end", ["promote", pytest.param("remove", marks=pytest.mark.full)])
def test_the_grants_and_the_lifecycle_rules_of_a_drill_end_with_it(two, end):
    a, b = two
    begin_drill(a, b)
    callers = [new_key(b, "tester"), None]
    make_public(b)
    rule = {"ID": "drill", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    b.client().put_bucket_lifecycle_configuration(Bucket="photos", LifecycleConfiguration={"Rules": [rule]})
    assert all(reads(b, caller, "kept") for caller in callers)
    admin(b, "site", "cancel")
    assert not any(reads(b, caller, "kept") for caller in callers)
    output = admin(b, "site", end, *["--accept-loss"] * (end == "promote"))
    assert "users and settings of its cancelled promotion" in output
    assert not any(reads(b, caller, "kept") for caller in callers)
    assert {("user", "tester"), ("bucket", "photos")} <= set(waiting(b))
    assert b.client().get_bucket_lifecycle_configuration(Bucket="photos")["Rules"][0]["Status"] == "Disabled"
    admin(b, "site", "resume")
    assert all(reads(b, caller, "kept") for caller in callers)


@pytest.mark.full
def test_a_primary_that_is_restored_during_a_drill_gets_back_only_its_own_objects(two, tmp_path):
    a, b = two
    fill(a.start(), "photos", **BEFORE)
    add(a, b.start())
    catch_up(a, b)
    backups = back_up(a, tmp_path)
    fill(a, "photos", lost=b"4")
    catch_up(a, b)
    a.stop()
    admin(b, "site", "promote", "--accept-loss")
    fill(b, "photos", junk=b"junk", replaced=b"junk")
    fill(b, "scratch", junk=b"junk")
    admin(b, "site", "cancel")
    restore_without_catalog(a.start(), backups)
    admin(a, "site", "promote", "--accept-loss")
    catch_up(a, b)
    for host in two:
        assert contents(host, "photos") == BEFORE | {"lost": b"4"} and contents(host, "scratch") is None


def test_a_promotion_after_a_drill_has_the_primarys_state_unless_the_drill_is_named(two):
    a, b = two
    begin_drill(a, b)
    tested = contents(b, "photos")
    admin(b, "site", "cancel")
    (name,) = set_aside(b)
    for flag in ("--dry-run", "--accept-loss"):
        assert "users and settings of its cancelled promotion" in admin(b, "site", "promote", flag)
    assert contents(b, "photos") == BEFORE
    admin(b, "site", "promote", "--to", name, "--accept-loss")
    assert contents(b, "photos") == tested


def test_no_time_selects_a_state_of_a_cancelled_drill(two):
    a, b = two
    begin_drill(a, b)
    real = status_of(b)["recovery_points"]["newest"]
    admin(b, "site", "promote", "--to", real["name"], "--accept-loss")  # sets a first state aside
    fill(b, "photos", replaced=b"more junk")
    admin(b, "site", "cancel")
    names = set_aside(b)
    assert len(names) == 2 and status_of(b)["recovery_points"]["newest"] == real
    times = [datetime.strptime(name, "at-%Y%m%d-%H%M%S-%f") for name in names]
    near = [
        (time + timedelta(milliseconds=ms)).strftime("at-%Y%m%d-%H%M%S-%f")[:-3] for time in times for ms in (-1, 1)
    ]

    def check(moments):
        for moment in moments:
            assert contents(b, f"photos-{moment}-s3alias") == BEFORE
            assert f"recovery point {real['time']}" in admin(b, "site", "promote", "--to", moment, "--dry-run")
        assert not any(name in admin(b, "site", "changes", "photos") for name in names)

    check(near)
    catch_up(a.start(), b)
    check(near)
    for name in names:
        assert "junk" in contents(b, f"photos-{name}-s3alias")["replaced"].decode()
        admin(b, "site", "discard", "--point", name, "--accept-loss")
    check(near + names)
    admin(b, "site", "promote", "--to", near[-1], "--accept-loss")
    catch_up(a, b)
    assert contents(a, "photos") == BEFORE


def test_the_point_before_a_drill_does_not_expire_until_there_is_a_later_one(two):
    a, b = two
    begin_drill(a, b)
    fill(b, "scratch", junk=b"junk")
    admin(b, "site", "cancel")
    admin(b, "site", "promote", "--accept-loss")
    admin(b, "site", "cancel")
    assert "scratch" in admin(b, "site", "points", "--json")
    admin(b, "site", "keep", "1s")
    for name in set_aside(b):
        admin(b, "site", "discard", "--point", name, "--accept-loss")
    wait(lambda: "scratch" not in admin(b, "site", "points", "--json"), b)  # a later state has been removed
    admin(b, "site", "promote", "--accept-loss")
    assert contents(b, "photos") == BEFORE


def test_only_a_repeated_command_succeeds_without_an_effect(two):
    a, b = two
    fill(a.start(), "photos", **BEFORE)
    add(a, b.start())
    catch_up(a, b)
    for host in two:
        admin(host, "site", "cancel", status=1)
    assert "already the primary" in admin(a, "site", "promote", "--accept-loss", status=1)
    admin(a, "site", "switch", "--dry-run")
    admin(b, "site", "promote", "--dry-run", "--accept-loss")
    assert status_of(b)["role"] == "standby"
    b.stop()
    assert "cannot begin now" in admin(a, "site", "switch", "--dry-run", status=1)
    admin(b.start(), "site", "promote", "--accept-loss")
    catch_up(a, b)
    for flag in ("--dry-run", "--accept-loss"):
        admin(b, "site", "promote", flag)
        assert "without --merge" in admin(b, "site", "promote", flag, "--merge", status=1)
    admin(b, "site", "switch")
    for flag in ("--dry-run", "--accept-loss"):
        assert "already the primary" in admin(a, "site", "promote", flag, status=1)


def test_after_contact_the_demoted_site_names_the_way_back(two):
    a, b = two
    begin_drill(a, b)
    a.start()
    wait(lambda: "junk" in (contents(a, "photos") or {}), a, b)
    catch_up(a, b)
    assert "have had contact" in admin(b, "site", "cancel", status=1)
    (command,) = re.findall(r"shale admin (site .*)", admin(a, "site", "status", "--wait"))
    admin(a, *shlex.split(command))
    catch_up(a, b)
    assert status_of(a)["role"] == "primary"
    assert contents(a, "photos") == contents(b, "photos") == BEFORE | {"unsent": b"4"}


def assert_cannot_cancel(host, cause, *flags):
    assert re.search(f"cannot be cancelled: .*{cause}", admin(host, "site", "promote", "--dry-run", *flags))
    assert "shale admin site cancel" not in admin(host, "site", "promote", "--accept-loss", *flags)
    refusal = admin(host, "site", "cancel", status=1)
    assert cause in refusal and "contact" not in refusal


def test_the_dry_run_warns_that_a_rejoining_site_cannot_cancel(two):
    a, b = two
    fill(a.start(), "photos", **BEFORE)
    add(a, b.start())
    catch_up(a, b)
    b.stop()
    new_key(a, "ann")  # an unsent change, so that the rejoining waits for a review
    a.stop()
    admin(b.start(), "site", "promote", "--accept-loss")
    new_key(b, "tester")
    a.start()
    wait(lambda: any("site review" in problem for problem in status_of(a)["problems"]), a, b)
    b.stop()
    assert_cannot_cancel(a, "rejoining")


def test_the_dry_run_warns_that_a_site_without_a_point_cannot_cancel(two, tmp_path):
    a, b = two
    fill(a.start(), "photos", **BEFORE)
    add(a, b.start())
    catch_up(a, b)
    a.stop()
    restore_without_catalog(b, back_up(b, tmp_path))
    assert_cannot_cancel(b, "no recovery point", "--everything")
