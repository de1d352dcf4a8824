"""A promoted site lacks a withdrawal of access, or any recovery point: docs/reference/sites.md#forced-promotion."""

import json

import pytest
from helpers.console_client import send
from helpers.recovery_points import summary
from helpers.replicating import admin
from helpers.site_access import WITHDRAWALS, can_read, make_public, new_key, session_of
from helpers.sites import (
    add,
    back_up,
    catch_up,
    contents,
    fill,
    problems,
    put_unsendable,
    restore_without_catalog,
    status_of,
    wait,
    wait_until_healthy,
)


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "1"]).start() for _ in range(2)]


def pair_and_stop_the_standby(a, b):
    add(a, b)
    catch_up(a, b)
    b.stop()


def fail_over(a, b):
    a.kill9()
    b.start()
    admin(b, "site", "promote", "--accept-loss")


@pytest.mark.parametrize(
    "withdrawal", ["user", *(pytest.param(name, marks=pytest.mark.full) for name in ("key", "permission"))]
)
def test_a_missed_withdrawal_holds_the_copy_even_if_no_version_is_unsent(two, withdrawal):
    a, b = two
    key = new_key(a, "ann")
    fill(a, "data", old=b"old")
    pair_and_stop_the_standby(a, b)
    admin(a, *WITHDRAWALS[withdrawal](key))
    fail_over(a, b)
    fill(b, "data", later=b"later")
    a.start()
    wait(lambda: all("site review`" in problems(host) for host in two), a, b)
    wait(lambda: "connect" not in problems(a) + problems(b), a, b)
    assert not can_read(a, key, "old")
    assert "site review`" in json.loads(b.admin("/site/unshared")[1])["refusal"]

    admin(b, *WITHDRAWALS[withdrawal](key))
    wait_until_healthy(a, b)
    assert not any(can_read(host, key, "old") for host in two)


def test_the_grants_of_buckets_are_accepted_one_by_one(two):
    a, b = two
    buckets = ("leaflets", "photos")
    for bucket in buckets:
        fill(a, bucket, old=b"old")
    add(a, b)
    catch_up(a, b)
    put_unsendable(a, "leaflets", "stuck")
    a.client().delete_object(Bucket="photos", Key="old")
    for bucket in buckets:
        grant = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
        a.client().put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": grant}, indent=2))
    fill(a, "photos", later=b"later")
    wait(lambda: contents(b, "photos") == {"later": b"later"}, a, b)
    a.kill9()

    def is_public(bucket):
        return send(b.port, "GET", f"/{bucket}/old").status == 200

    plan = admin(b, "site", "promote", "--dry-run")
    assert all(f"  bucket {bucket}\n" in plan for bucket in buckets)
    admin(b, "site", "promote", "--accept-loss")
    admin(b, "site", "review", status=1)
    assert "bucket leaflets has changed" in admin(b, "site", "review", "leaflets", "--dry-run")
    assert not any(map(is_public, buckets))
    admin(b, "site", "review", "leaflets")
    assert (is_public("leaflets"), is_public("photos")) == (True, False)
    assert ("leaflets" in problems(b), "site review photos" in problems(b)) == (False, True)
    admin(b, "site", "review", "leaflets", "--dry-run", status=1)

    # The former primary has the same policies, and an unsent version.
    b.client().delete_object(Bucket="photos", Key="old")
    admin(b, "site", "review", "photos")
    a.start()
    wait_until_healthy(a, b)


@pytest.mark.full
def test_a_missed_disabling_of_an_encryption_key_holds_the_copy(two):
    a, b = two
    admin(a, "kms", "key", "create", "payroll")
    pair_and_stop_the_standby(a, b)
    admin(a, "kms", "key", "disable", "payroll")
    fail_over(a, b)
    a.start()
    wait(lambda: "encryption key payroll" in problems(b), a, b)
    admin(b, "kms", "key", "disable", "payroll")
    wait_until_healthy(a, b)


@pytest.mark.full
def test_repeating_a_missed_revocation_of_a_session_ends_the_review(two):
    a, b = two
    session = session_of(a)
    fill(a, "data", old=b"old")
    pair_and_stop_the_standby(a, b)
    admin(a, "session", "revoke", session["access_key"])
    fail_over(a, b)
    a.start()
    wait(lambda: "revoked sessions" in problems(b), a, b)
    assert can_read(b, session, "old")
    admin(b, "session", "revoke", session["access_key"])
    wait_until_healthy(a, b)
    assert not any(can_read(host, session, "old") for host in two)


@pytest.mark.full
def test_a_version_that_http_cannot_carry_is_set_aside_like_any_other(two):
    a, b = two
    fill(a, "data", old=b"old")
    pair_and_stop_the_standby(a, b)
    put_unsendable(a, "data", "encrypted")
    fail_over(a, b)
    a.start()
    wait_until_healthy(a, b)
    assert contents(a, "data") == contents(b, "data") == {"old": b"old"}
    assert contents(a, f"data-{summary(a)['set_aside'][0]['name']}-s3alias")["encrypted"] == b"data"
    admin(b, "site", "switch")


@pytest.mark.parametrize("repeats", [True, pytest.param(False, marks=pytest.mark.full)])
def test_a_missed_removal_of_a_policy_holds_only_its_bucket(two, repeats):
    a, b = two
    fill(a, "photos", old=b"old")
    fill(a, "other")
    make_public(a)
    pair_and_stop_the_standby(a, b)
    a.client().delete_bucket_policy(Bucket="photos")
    fail_over(a, b)
    grant = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::other/*"}
    b.client().put_bucket_policy(Bucket="other", Policy=json.dumps({"Statement": [grant]}))
    fill(b, "other", later=b"later")
    a.start()
    wait(lambda: all("site review photos" in problems(host) for host in two), a, b)
    wait(lambda: send(a.port, "GET", "/other/later").status == 200, a, b)
    a.kill9()
    a.start()
    assert send(a.port, "GET", "/photos/old").status == 403

    if repeats:
        b.client().delete_bucket_policy(Bucket="photos")
    else:
        admin(a, "site", "review", "photos")
    wait_until_healthy(a, b)
    assert [send(host.port, "GET", "/photos/old").status for host in two] == [403 if repeats else 200] * 2

    # No pause may remain, or the bucket would be unprotected once this site is the primary again.
    admin(b, "site", "switch")
    fill(a, "photos", new=b"new")
    wait(lambda: "new" in contents(b, "photos"), a, b)


def test_unsent_objects_keep_their_access_settings_until_the_site_has_caught_up(two):
    a, b = two
    fill(a, "photos", old=b"old")
    pair_and_stop_the_standby(a, b)
    fill(a, "photos", secret=b"private")
    fail_over(a, b)
    put_unsendable(b, "photos", "secret")  # so that it does not replace the unsent object
    a.start()
    wait(lambda: "cannot be sent" in (summary(a).get("waiting_for") or ""), a, b)
    make_public(b)
    wait(lambda: "site review photos" in problems(a) or send(a.port, "GET", "/photos/old").status == 200, a, b)
    assert send(a.port, "GET", "/photos/secret").status == 403
    assert contents(a, "photos")["secret"] == b"private"


@pytest.mark.full
def test_a_promotion_ends_the_hold_of_a_bucket(two):
    a, b = two
    fill(a, "photos", old=b"old")
    make_public(a)
    pair_and_stop_the_standby(a, b)
    a.client().delete_bucket_policy(Bucket="photos")
    fill(a, "photos", secret=b"private")
    fail_over(a, b)
    a.start()
    wait(lambda: "site review photos" in problems(a) and status_of(a)["unsent_by_standby"], a, b)
    assert "its link is paused" not in problems(a)
    b.kill9()
    admin(a, "site", "promote", "--accept-loss")
    fill(a, "photos", new=b"new")
    b.start()
    wait(lambda: "site review photos` at the standby" in problems(b) or "new" in contents(b, "photos"), a, b)
    admin(b, "replication", "set", "photos", "--resume")
    wait(lambda: "new" in contents(b, "photos"), a, b)
    assert [send(host.port, "GET", "/photos/new").status for host in two] == [403, 403]


BLOCK = {"IgnorePublicAcls": True}
OWNERSHIP = {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}
RESTRICTIONS = {
    "acl": lambda s3: s3.put_bucket_acl(Bucket="photos", ACL="private"),
    "ownership": lambda s3: s3.put_bucket_ownership_controls(Bucket="photos", OwnershipControls=OWNERSHIP),
    "block": lambda s3: s3.put_public_access_block(Bucket="photos", PublicAccessBlockConfiguration=BLOCK),
}


@pytest.mark.full
@pytest.mark.parametrize("restriction", RESTRICTIONS)
def test_a_missed_restriction_of_acls_holds_the_bucket(two, restriction):
    a, b = two
    s3, path = a.client(), "/photos" if restriction == "acl" else "/photos/old"
    s3.create_bucket(Bucket="photos", ObjectOwnership="ObjectWriter")
    s3.delete_public_access_block(Bucket="photos")
    s3.put_object(Bucket="photos", Key="old", Body=b"old", ACL="public-read")
    if restriction == "acl":
        s3.put_bucket_acl(Bucket="photos", ACL="public-read")
    pair_and_stop_the_standby(a, b)
    RESTRICTIONS[restriction](s3)
    fail_over(a, b)
    a.start()
    wait(lambda: all("site review photos" in problems(host) for host in two), a, b)
    assert [send(host.port, "GET", path).status for host in two] == [403, 200]

    RESTRICTIONS[restriction](b.client())
    wait_until_healthy(a, b)
    assert [send(host.port, "GET", path).status for host in two] == [403, 403]


def test_a_dry_run_of_the_merge_is_refused_until_the_former_primary_has_caught_up(two):
    a, b = two
    key = new_key(a, "ann")
    fill(a, "data", old=b"old")
    pair_and_stop_the_standby(a, b)
    admin(a, *WITHDRAWALS["user"](key))  # the review holds the copy
    fill(a, "data", unsent=b"unsent")
    fail_over(a, b)
    a.start()
    wait(lambda: "site review`" in problems(a) and summary(a)["set_aside"], a, b)
    name = summary(a)["set_aside"][0]["name"]
    assert "has not caught up" in admin(a, "site", "merge", name, "--dry-run", status=1)
    status, text = a.admin(f"/site/merge?point={name}&bucket=data&dry_run=true", "POST")
    assert status == 409 and "has not caught up" in text

    admin(b, *WITHDRAWALS["user"](key))
    wait_until_healthy(a, b)
    assert "merged    data/unsent" in admin(a, "site", "merge", name, "--dry-run")


@pytest.mark.full
def test_a_dry_run_of_the_merge_lists_missed_withdrawals_from_objects(two):
    a, b = two
    s3 = a.client()
    s3.create_bucket(Bucket="photos", ObjectOwnership="ObjectWriter")
    s3.delete_public_access_block(Bucket="photos")
    for key in ("deleted", "private", "tagged", "untouched"):
        s3.put_object(Bucket="photos", Key=key, Body=b"old", ACL="public-read")
    pair_and_stop_the_standby(a, b)
    s3.delete_object(Bucket="photos", Key="deleted")
    s3.put_object_acl(Bucket="photos", Key="private", ACL="private")
    s3.put_object_tagging(Bucket="photos", Key="tagged", Tagging={"TagSet": [{"Key": "secret", "Value": "yes"}]})
    fail_over(a, b)
    a.start()
    wait_until_healthy(a, b)
    listed = admin(a, "site", "merge", summary(a)["set_aside"][0]["name"], "--dry-run")
    assert all(key in listed for key in ("deleted", "private", "tagged")) and "untouched" not in listed


@pytest.mark.parametrize(
    "command", [["promote", "--accept-loss", "--everything"], pytest.param(["remove"], marks=pytest.mark.full)]
)
def test_a_standby_without_a_point_becomes_writable_only_with_a_warning(two, command):
    a, b = two
    fill(a, "data", index=b"names the data file")
    put_unsendable(a, "data", "file")
    add(a, b)
    wait(lambda: contents(b, "data") == {"index": b"names the data file"}, a, b)
    a.kill9()
    assert "needs --everything" in admin(b, "site", "status", status=1)
    assert "needs --everything" in admin(b, "site", "promote", "--dry-run", status=1)
    admin(b, "site", "promote", "--dry-run", "--everything")
    assert "add --everything" in admin(b, "site", "promote", "--accept-loss", status=1)
    assert status_of(b)["role"] == "standby"

    assert "without an earlier one" in admin(b, "site", *command)
    fill(b, "data", later=b"later")
    assert sorted(contents(b, "data")) == ["index", "later"]


@pytest.mark.full
def test_the_status_of_a_restored_standby_agrees_with_its_promotion(two, tmp_path):
    a, b = two
    fill(a, "data", old=b"old")
    add(a, b)
    catch_up(a, b)
    wait(lambda: summary(b)["newest"], a, b)
    assert not summary(b)["needs_everything"] and not summary(a)["needs_everything"]
    backups = back_up(b, tmp_path)
    a.kill9()
    restore_without_catalog(b, backups)
    assert summary(b)["newest"] and summary(b)["needs_everything"]
    assert "needs --everything" in admin(b, "site", "status", status=1)
    assert "add --everything" in admin(b, "site", "promote", "--accept-loss", status=1)

    a.start()
    wait(lambda: not summary(b)["needs_everything"], a, b)
    assert "returns to the recovery point" in admin(b, "site", "promote", "--dry-run")
