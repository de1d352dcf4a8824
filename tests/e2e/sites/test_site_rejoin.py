"""Both sites have accepted changes, and then have contact again: docs/reference/sites.md#forced-promotion."""

import contextlib
import json
import re

import pytest
from botocore.exceptions import ClientError
from helpers.objects import bucket_names
from helpers.recovery_points import mark_point, merge, points, summary
from helpers.replicating import admin
from helpers.sites import (
    LOCKED,
    TOMORROW,
    add,
    contents,
    fill,
    history,
    problems,
    put_unsendable,
    status_of,
    up_to,
    wait,
)


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "1"]).start() for _ in range(2)]


def pair(a, b):
    add(a, b)
    wait(lambda: up_to(b), a, b)


@contextlib.contextmanager
def promoted(a, b, *flags):
    """The standby is stopped. The former primary returns at the end."""
    a.kill9()
    b.start()
    admin(b, "site", "promote", "--accept-loss", *flags)
    yield
    a.start()
    wait(lambda: status_of(a)["role"] == "standby" and up_to(a), a, b)


def set_versioning(host, bucket, status="Enabled"):
    host.client().put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def read(host, bucket, key, version):
    return host.client().get_object(Bucket=bucket, Key=key, VersionId=version)["Body"].read()


def test_every_unsent_version_stays_readable_after_its_bucket_is_deleted(two):
    a, b = two
    fill(a, "data")
    set_versioning(a, "data")
    pair(a, b)
    b.stop()
    s3 = a.client()
    bodies = [b"first" * 50_000, b"second"]
    versions = {s3.put_object(Bucket="data", Key="key", Body=body)["VersionId"]: body for body in bodies}
    with promoted(a, b):
        later = b.client().put_object(Bucket="data", Key="key", Body=b"later")["VersionId"]
    admin(b, "site", "switch")
    (point,) = summary(a)["set_aside"]
    changes = json.loads(admin(a, "site", "changes", "data", "--json"))["changes"]
    listed = [(one["alias"], one["version_id"]) for one in changes if one["kind"] == "version"]
    assert sorted(read(a, alias, "key", version) for alias, version in listed) == bodies
    with pytest.raises(ClientError, match="NoSuchVersion"):
        read(a, f"data-{point['name']}-s3alias", "key", later)

    s3.delete_object(Bucket="data", Key="key", VersionId=later)
    s3.delete_bucket(Bucket="data")
    assert bucket_names(a) == []
    fill(a, "data", other=b"new")
    wait(lambda: contents(b, "data") == {"other": b"new"}, a, b)
    (hidden,) = (one["name"] for one in points(a)["buckets"] if one["former_name"] == "data")
    with pytest.raises(ClientError):
        s3.delete_bucket(Bucket=hidden)
    for version, body in versions.items():
        source = {"Bucket": f"{hidden}-{point['name']}-s3alias", "Key": "key", "VersionId": version}
        s3.copy_object(Bucket="data", Key="key", CopySource=source)
        assert contents(a, "data")["key"] == body
    assert summary(a)["set_aside"] == [point]

    admin(a, "site", "discard", "--point", point["name"], "--accept-loss")
    admin(a, "site", "keep", "1s")
    wait(lambda: contents(a, hidden) is None, a)


def test_a_merging_promotion_replaces_no_write_of_the_new_primary(two):
    a, b = two
    fill(a, "data", both=b"old", unsent=b"old")
    pair(a, b)
    b.stop()
    with promoted(a, b, "--everything", "--merge"):
        fill(b, "data", both=b"from b")
        b.stop()
        a.start()
        fill(a, "data", both=b"from a", unsent=b"from a")
        a.stop()
        b.start()
    assert contents(a, "data") == contents(b, "data") == {"both": b"from b", "unsent": b"from a"}
    assert contents(a, f"data-{summary(a)['set_aside'][0]['name']}-s3alias")["both"] == b"from a"


def test_versioning_and_object_lock_of_the_former_primary_wait_for_the_operator(two):
    a, b = two
    for bucket in ("versioned", "locked"):
        fill(a, bucket, old=b"old")
    pair(a, b)
    b.stop()
    s3 = a.client()
    for bucket in ("versioned", "locked"):
        set_versioning(a, bucket)
    s3.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    s3.put_object(Bucket="locked", Key="new", Body=b"new", **LOCKED)
    s3.put_object_retention(Bucket="locked", Key="old", Retention={"Mode": "COMPLIANCE", "RetainUntilDate": TOMORROW})
    a.kill9()
    b.start()
    admin(b, "site", "promote", "--accept-loss")
    fill(b, "locked", old=b"from b")
    a.start()
    for text in ("versioned has versioning only", "locked has object lock only"):
        wait(lambda text=text: text in problems(b), a, b)
    assert "only at the standby" in json.loads(b.admin("/site/unshared")[1])["refusal"]
    for bucket in ("versioned", "locked"):
        assert "Status" not in b.client().get_bucket_versioning(Bucket=bucket)
        set_versioning(b, bucket)
    b.client().put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    wait(lambda: up_to(a) and history(a, "locked") == history(b, "locked"), a, b)
    for host in two:
        assert host.client().get_bucket_versioning(Bucket="versioned")["Status"] == "Enabled"
        assert contents(host, "locked") == {"old": b"from b"}
        kept = [(key, version) for key, version, is_latest, _ in history(host, "locked") if not is_latest]
        assert [read(host, "locked", *one) for one in kept] == [b"new", b"old"]
    for key, version in kept:
        with pytest.raises(ClientError, match="AccessDenied"):
            b.client().delete_object(Bucket="locked", Key=key, VersionId=version)
    admin(b, "site", "switch")


def test_a_merge_has_every_write_after_the_point_unless_clients_have_changed_its_key(two):
    a, b = two
    s3 = a.client()
    fill(a, "stuck")
    fill(a, "data", erased=b"old", replaced=b"old", untouched=b"old")
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    pair(a, b)
    put_unsendable(a, "stuck", "key")
    fill(a, "data", arrived=b"a", replaced=b"a", early=b"a")
    s3.put_object(Bucket="locked", Key="arrived", Body=b"a", **LOCKED)
    wait(lambda: all(contents(a, bucket) == contents(b, bucket) for bucket in ("data", "locked")), a, b)
    wait(lambda: status_of(a)["backlog"]["versions"] == 1, a)
    b.stop()
    s3.delete_object(Bucket="stuck", Key="key")
    fill(a, "data", unsent=b"a", erased=b"a", late=b"a")
    s3.put_object(Bucket="locked", Key="unsent", Body=b"a", **LOCKED)

    def write_and_erase(key):
        fill(b, "data", **{key: b"b"})
        b.client().delete_object(Bucket="data", Key=key)

    with promoted(a, b):
        write_and_erase("early")
        for key in ("erased", "untouched"):
            b.client().delete_object(Bucket="data", Key=key)
    write_and_erase("late")
    admin(b, "site", "switch")
    for host in two:  # thinning must leave what tells the conflicts
        admin(host, "site", "keep", "1s")
    wait(lambda: len(points(a)["points"]) == 1, a)

    arrived = {"arrived": "merged", "replaced": "merged", "early": "conflict"}
    name = summary(b)["set_aside"][0]["name"]
    assert merge(b, name, "data", "&dry_run=true") == arrived
    assert merge(b, name, "locked", "&dry_run=true") == {"arrived": "merged"}
    name = summary(a)["set_aside"][0]["name"]
    assert merge(a, name, "data") == arrived | {"unsent": "merged", "erased": "conflict", "late": "conflict"}
    assert merge(a, name, "locked") == {"arrived": "merged", "unsent": "merged"}
    assert contents(a, "data") == {"arrived": b"a", "replaced": b"a", "unsent": b"a"}


def test_a_site_has_no_point_of_its_time_as_the_primary(two):
    a, b = two
    fill(a, "data", key=b"first")
    pair(a, b)
    _, as_standby = mark_point()
    admin(a, "site", "switch")
    fill(b, "data", key=b"second")
    time, as_primary = mark_point()
    assert contents(b, f"data-{as_primary}-s3alias") is None
    wait(lambda: up_to(b) and not status_of(b)["problems"], a, b)
    admin(b, "site", "switch")
    wait(lambda: up_to(b), a, b)
    assert contents(b, f"data-{as_primary}-s3alias") is None
    assert contents(b, f"data-{as_standby}-s3alias") == {"key": b"first"}
    assert "was the primary" in admin(b, "site", "promote", "--to", time, "--accept-loss", status=1)


def test_a_merge_lists_a_withdrawn_grant_and_works_without_a_peer(two):
    a, b = two
    s3 = a.client()
    s3.create_bucket(Bucket="data", ObjectOwnership="ObjectWriter")
    s3.put_object(Bucket="data", Key="public", ACL="public-read")
    pair(a, b)
    b.stop()
    s3.put_object_acl(Bucket="data", Key="public", ACL="private")
    fill(a, "data", unsent=b"a")
    with promoted(a, b):
        pass
    (point,) = summary(a)["set_aside"]
    admin(a, "site", "remove")
    assert f"set aside: {point['name']}" in admin(a, "site", "status")
    assert "conflict  data/public" in admin(a, "site", "merge", point["name"])
    assert contents(a, "data") == {"public": b"", "unsent": b"a"}


def test_a_merge_names_the_bucket_that_a_namesake_has_replaced(two):
    a, b = two
    pair(a, b)
    b.stop()
    fill(a, "photos", unsent=b"a")
    with promoted(a, b):
        fill(b, "photos", own=b"b")
    (point,) = summary(a)["set_aside"]
    admin(a, "site", "remove")
    (alias,) = re.findall(
        r"copy what you need from (\S+)", admin(a, "site", "merge", point["name"], "photos", status=1)
    )
    assert contents(a, alias) == {"unsent": b"a"}


def test_a_version_that_a_return_has_removed_comes_back_for_its_unsent_legal_hold(two):
    a, b = two
    s3 = a.client()
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    pair(a, b)
    time, _ = mark_point()
    version = s3.put_object(Bucket="locked", Key="key", Body=b"held")["VersionId"]
    wait(lambda: contents(b, "locked"), a, b)
    b.stop()
    s3.put_object_legal_hold(Bucket="locked", Key="key", VersionId=version, LegalHold={"Status": "ON"})
    with promoted(a, b, "--to", time):
        pass
    for host in two:
        assert contents(host, "locked") == {}
        assert read(host, "locked", "key", version) == b"held"
