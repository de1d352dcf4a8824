"""A primary and a standby site: docs/reference/sites.md."""

import concurrent.futures
import datetime
import json
import threading
import time

import pytest
from botocore.exceptions import BotoCoreError, ClientError
from helpers.alerts import assert_fire, await_metrics, scrape
from helpers.certificates import Authority
from helpers.commands import shale_admin
from helpers.console_client import Console, send
from helpers.errors import refusal
from helpers.replicating import CREDENTIALS, actions, admin
from helpers.site_access import PUBLIC, WITHDRAWALS, can_read, client_of, make_public, new_key, session_of, users
from helpers.sites import (
    SECONDS,
    add,
    back_up,
    catch_up,
    contents,
    fill,
    problems,
    promote_without,
    restore_without_catalog,
    status_of,
    up_to,
    wait,
)
from helpers.wire import eventually, request


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "2"]).start() for _ in range(2)]


def test_an_unusable_standby_is_refused(two):
    a, b = two
    assert "--allow-http" in add(a, b, "--json", status=1)
    assert "itself" in add(a, a, status=1)
    assert "SignatureDoesNotMatch" in add(a, b, status=1, SHALE_TARGET_SECRET_KEY="not the secret")
    wrong = ("site", "add", b.url, "--own-url", b.url, "--allow-http")
    assert "leads to another cluster" in admin(a, *wrong, status=1, **CREDENTIALS)
    key = new_key(b, "ann")
    assert "has users" in add(a, b, status=1)
    as_user = {"SHALE_TARGET_ACCESS_KEY": key["access_key"], "SHALE_TARGET_SECRET_KEY": key["secret_key"]}
    assert "only the root credentials" in add(a, b, status=1, **as_user)
    fill(b, "own")
    assert "has buckets" in add(a, b, status=1)
    assert status_of(a)["role"] == status_of(b)["role"] == "none"


def test_the_standby_follows_and_a_switch_loses_nothing(two):
    a, b = two
    s3 = a.client()
    key = new_key(a, "ann")
    admin(a, "user", "set", "bob")
    admin(a, "kms", "key", "create", "books")
    admin(a, "classes", "set", "SNOW", "1+0")
    admin(a, "targets", "add", "hook", f"{a.url}/never-called")
    fill(a, "photos", old=b"old")
    fill(a, "reused", first=b"1")
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    version = s3.put_object(Bucket="locked", Key="k", Body=b"v", ObjectLockLegalHoldStatus="ON")["VersionId"]
    s3.put_bucket_policy(Bucket="photos", Policy=json.dumps({"Version": "2012-10-17", "Statement": [PUBLIC]}))
    s3.put_bucket_tagging(Bucket="photos", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    admin(a, "quota", "set", "photos", "1GiB")
    admin(a, "buckets", "class", "photos", "SNOW")
    add(a, b)
    add(a, b)
    wait(lambda: contents(b, "reused") == {"first": b"1"} and contents(b, "photos") == {"old": b"old"}, a, b)

    standby = client_of(b, key)
    assert standby.get_object(Bucket="photos", Key="old")["Body"].read() == b"old"
    assert a.url in refusal(standby.put_object, Bucket="photos", Key="no", Body=b"")
    assert a.url in refusal(standby.create_bucket, Bucket="new")
    assert a.url in refusal(standby.delete_bucket_policy, Bucket="photos")
    assert a.url in refusal(standby.delete_bucket, Bucket="photos")
    assert a.url in admin(b, "user", "set", "eve", status=1)
    assert a.url in admin(b, "quota", "clear", "photos", status=1)
    refused = Console(b.admin_port).login().call("POST", "api/admin/access/user?name=eve")
    assert refused.status == 409 and a.url in refused.json["error"]
    admin(b, "snapshot", "create", "photos", "local")
    b.flags += ["--buckets", "provisioned"]
    b.stop()

    # The standby still has an object of the earlier bucket, which must not return.
    s3.delete_object(Bucket="reused", Key="first")
    s3.delete_bucket(Bucket="reused")
    fill(a, "reused", second=b"2")
    admin(a, "user", "remove", "bob")
    kept, revoked = (session_of(a) for _ in range(2))
    admin(a, "session", "revoke", revoked["access_key"])
    admin(a, "kms", "key", "disable", "books")
    b.start()
    fill(a, "photos", last=bytes(300_000))
    admin(a, "site", "switch")

    assert [(one["role"], one["epoch"]) for one in map(status_of, two)] == [("standby", 2), ("primary", 2)]
    assert contents(b, "photos") == {"old": b"old", "last": bytes(300_000)}
    assert contents(b, "reused") == contents(a, "reused") == {"second": b"2"}
    assert contents(b, "provisioned") is None
    assert users(b) == ["ann"]
    client_of(b, kept).list_buckets()
    with pytest.raises(ClientError):
        client_of(b, revoked).list_buckets()
    copy = b.client()
    assert copy.get_object_legal_hold(Bucket="locked", Key="k", VersionId=version)["LegalHold"]["Status"] == "ON"
    assert "Status" not in copy.get_bucket_versioning(Bucket="photos")
    assert copy.get_bucket_policy(Bucket="photos")["Policy"] == s3.get_bucket_policy(Bucket="photos")["Policy"]
    assert copy.get_bucket_tagging(Bucket="photos")["TagSet"] == [{"Key": "a", "Value": "b"}]
    assert "SNOW" in admin(b, "buckets", "class", "photos")
    assert "hook" in admin(b, "targets")
    assert json.loads(admin(b, "kms", "key", "show", "books", "--json"))["enabled"] is False
    assert json.loads(admin(b, "usage", "photos", "--json"))["quota"]["bytes"] == 1 << 30
    assert b.url in refusal(s3.put_object, Bucket="photos", Key="no", Body=b"")
    fill(b, "reused", third=b"3")
    wait(lambda: contents(a, "reused") == {"second": b"2", "third": b"3"}, a, b)

    b.kill9()
    admin(a, "site", "remove")
    fill(a, "photos", alone=b"")
    fill(a, "another")


def test_a_standby_gets_versions_that_the_present_settings_would_refuse(two):
    a, b = two
    s3 = a.client()
    s3.create_bucket(Bucket="strict", ObjectOwnership="ObjectWriter")
    s3.put_object(Bucket="strict", Key="public", Body=b"old", ACL="public-read")
    s3.put_bucket_ownership_controls(
        Bucket="strict", OwnershipControls={"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}
    )
    frozen = {"Effect": "Deny", "Principal": "*", "NotAction": ["s3:Get*", "s3:List*"]}
    frozen["Resource"] = "arn:aws:s3:::strict/*"
    s3.put_bucket_policy(Bucket="strict", Policy=json.dumps({"Version": "2012-10-17", "Statement": [frozen]}))
    refusal(s3.put_object, Bucket="strict", Key="new", Body=b"")
    add(a, b)
    wait(lambda: contents(b, "strict") == {"public": b"old"}, a, b)
    assert send(b.port, "GET", "/strict/public").status == 403


def test_a_switch_that_takes_too_long_can_be_cancelled(two):
    a, b = two
    fill(a, "data", first=b"1")
    add(a, b)
    wait(lambda: contents(b, "data"), a, b)
    admin(a, "replication", "set", "data", "--rate-limit", "64KiB")
    fill(a, "data", slow=bytes(16 << 20))
    assert "not complete" in admin(a, "site", "switch", "--timeout", "1", status=1)
    wait(lambda: request(a, "PUT", "data", "early").status != 200, a, b)  # a task closes the buckets
    for target in (("data", "no"), ("another",)):
        answer = request(a, "PUT", *target)
        assert (answer.status, answer.code) == (503, "ServiceUnavailable") and b"switch" in answer.body
    for _ in range(2):
        admin(a, "site", "cancel")
    fill(a, "data", later=b"2")


@pytest.mark.full
def test_the_status_names_a_pair_whose_seal_key_was_abandoned(two):
    a, b = two
    fill(a, "data", first=b"1")
    add(a, b)
    wait(lambda: up_to(a) and actions(a) == actions(b) == "", a, b)
    a.stop()
    wait(lambda: "shale admin site status" in actions(b), b)
    assert "the pair of sites has a problem" in admin(b, "status", status=1)
    (a.directories[0] / "seal-key").unlink()
    a.flags.append("--abandon-seal-key")
    a.start()
    assert "repeat `shale admin site add`" in admin(a, "status", status=1)
    assert "--new-credentials" not in actions(a)
    add(a, b)
    fill(a, "data", second=b"2")
    wait(lambda: actions(a) == actions(b) == "" and "second" in contents(b, "data"), a, b)


@pytest.mark.full
def test_a_standby_is_no_target_for_a_third_cluster(two, new_server):
    a, b = two
    c = new_server().start()
    fill(a, "data", doc=b"original")
    fill(c, "data", first=b"1")
    link = ("replication", "add", "data", f"{a.url}/data")
    admin(c, *link, **CREDENTIALS)
    add(a, b)
    wait(lambda: contents(b, "data") == {"doc": b"original", "first": b"1"}, a, b)
    admin(a, "site", "switch")
    assert "read-only" in admin(c, *link, status=1, **CREDENTIALS)
    fill(c, "data", doc=b"from c")

    def report():
        return shale_admin("--address", f"{c.address}:{c.admin_port}", "replication", "status", "data").stdout

    assert eventually(lambda: "read-only" in report(), SECONDS), report()
    assert "failed:" not in report()
    assert contents(a, "data")["doc"] == contents(b, "data")["doc"] == b"original"
    admin(b, "site", "switch")
    wait(lambda: contents(b, "data")["doc"] == b"from c", a, b)


@pytest.mark.full
def test_the_locks_of_a_deleted_bucket_do_not_strand_its_copy(two):
    a, b = two
    s3 = a.client()
    s3.create_bucket(Bucket="held", ObjectLockEnabledForBucket=True)
    until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
    locks = {"ObjectLockLegalHoldStatus": "ON", "ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": until}
    version = {"Bucket": "held", "Key": "k"}
    version["VersionId"] = s3.put_object(**version, Body=b"v", **locks)["VersionId"]
    add(a, b)
    wait(lambda: contents(b, "held"), a, b)
    b.stop()
    s3.put_object_legal_hold(**version, LegalHold={"Status": "OFF"})
    s3.delete_object(**version, BypassGovernanceRetention=True)
    s3.delete_bucket(Bucket="held")
    fill(a, "held", new=b"new")
    b.start()
    wait(lambda: contents(b, "held") == {"new": b"new"}, a, b)
    admin(a, "site", "switch")


@pytest.mark.full
def test_a_deleted_bucket_with_unsent_versions_is_kept(two):
    a, b = two
    for bucket in ("gone", "taken", "plain"):
        fill(a, bucket, old=b"old")
    add(a, b)
    wait(lambda: up_to(b) > 0, a, b)
    b.stop()
    a.client().put_bucket_versioning(Bucket="plain", VersioningConfiguration={"Status": "Enabled"})
    for bucket in ("gone", "taken"):
        fill(a, bucket, unsent=b"a")
    promote_without(a, b)
    key = new_key(b, "ann")
    for bucket in ("gone", "taken"):
        b.client().delete_object(Bucket=bucket, Key="old")
        b.client().delete_bucket(Bucket=bucket)
    fill(b, "taken", other=b"b")
    a.start()
    wait(lambda: "user ann: added" in problems(a), a)
    admin(a, "site", "resume")
    everything = {"old": b"old", "unsent": b"a"}
    wait(lambda: contents(b, "gone") == everything and "discard taken" in problems(b), a, b)
    refusal(client_of(b, key).get_object, Bucket="gone", Key="unsent")
    assert contents(a, "gone") == contents(a, "taken") == everything
    assert not {"bucket gone: removed", "bucket plain: replaced"} & set(status_of(a)["replaced_settings"])
    assert "plain has versioning only at the standby" in problems(b)
    b.client().put_bucket_versioning(Bucket="plain", VersioningConfiguration={"Status": "Enabled"})
    assert "discard taken" in admin(b, "site", "switch", status=1)
    fill(b, "taken", still=b"writable")


@pytest.mark.full
@pytest.mark.parametrize("repeats", [True, False])
def test_unsent_private_objects_become_public_only_by_consent(two, repeats):
    a, b = two
    fill(a, "photos", old=b"old")
    make_public(a)
    add(a, b)
    wait(lambda: contents(b, "photos"), a, b)
    b.stop()
    a.client().delete_bucket_policy(Bucket="photos")
    fill(a, "photos", secret=b"private")
    promote_without(a, b)
    a.start()
    wait(lambda: all("site review photos" in problems(host) for host in two), a, b)
    add(b, a)
    assert "site review photos" in admin(b, "site", "switch", status=1)
    assert "paused" in admin(a, "replication", "status", "photos", status=0)
    assert contents(b, "photos") == {"old": b"old"}
    assert send(a.port, "GET", "/photos/secret").status == 403

    if repeats:
        b.client().delete_bucket_policy(Bucket="photos")
    admin(a, "replication", "set", "photos", "--resume")
    wait(lambda: "secret" in contents(b, "photos"), a, b)
    assert [send(host.port, "GET", "/photos/secret").status for host in two] == [403 if repeats else 200] * 2
    admin(b, "site", "switch")


@pytest.mark.full
def test_an_object_never_overtakes_a_change_of_its_policy(two):
    a, b = two
    fill(a, "photos", old=b"old")
    add(a, b)
    for key in ("one", "two", "three"):
        make_public(a)
        wait(lambda: send(b.port, "GET", "/photos/old").status == 200, a, b)
        a.client().delete_bucket_policy(Bucket="photos")
        fill(a, "photos", **{key: b"private"})

        def has_arrived(key=key):
            is_there = key in contents(b, "photos")
            assert send(b.port, "GET", f"/photos/{key}").status != 200
            return is_there

        wait(has_arrived, a, b)
        assert status_of(a)["backlog"]["failed"] == 0

    admin(a, "replication", "set", "photos", "--pause")
    fill(a, "photos", waiting=b"")
    wait(lambda: all("link is paused" in problems(host) for host in two), a, b)


@pytest.mark.full
def test_many_settings_and_encrypted_objects_over_https(new_server, tmp_path):
    authority = Authority(tmp_path)
    certificate, key = authority.give("site", 1)
    a, b = (new_server(flags=["--tls-cert", str(certificate), "--tls-key", str(key)]).start() for _ in range(2))
    a.ca = b.ca = authority.certificate
    s3 = a.client()
    names = [f"name-{number:03}" for number in range(250)]
    for name in names:
        s3.create_bucket(Bucket=name)
        assert a.admin(f"/access/user?name={name}", "POST")[0] == 200
    admin(b, "targets", "add", "shifts-the-ids", f"{b.url}/never-called")
    admin(b, "targets", "remove", "shifts-the-ids")
    admin(a, "targets", "add", "hook", f"{a.url}/never-called")
    arn = json.loads(admin(a, "targets", "show", "hook", "--json"))["arn"]
    rule = {"Id": "r", "QueueArn": arn, "Events": ["s3:ObjectRemoved:*"]}
    s3.put_bucket_notification_configuration(
        Bucket="name-007", NotificationConfiguration={"QueueConfigurations": [rule]}, SkipDestinationValidation=True
    )
    admin(a, "kms", "key", "create", "books")
    s3.put_object(Bucket="name-100", Key="z", Body=b"secret", ServerSideEncryption="aws:kms", SSEKMSKeyId="books")
    refusal = add(a, b, "--json", status=1)
    assert "certificate" in refusal and "--target-ca" in refusal
    add(a, b, "--target-ca", authority.certificate, "--own-ca", authority.certificate)
    wait(lambda: up_to(b) > 0, a, b)
    assert users(b) == names
    assert contents(b, "name-100") == {"z": b"secret"}
    assert b.client().get_bucket_notification_configuration(Bucket="name-007")["QueueConfigurations"] == [rule]
    for name in names[110:230]:
        s3.delete_bucket(Bucket=name)
        assert a.admin(f"/access/remove?user={name}", "POST")[0] == 200
    fill(a, "new", key=b"new")
    admin(a, "site", "switch")
    kept = names[:110] + names[230:]
    assert users(b) == kept
    assert [one["Name"] for one in b.client().list_buckets()["Buckets"]] == [*kept, "new"]
    fill(b, "new", more=b"")


@pytest.mark.full
@pytest.mark.parametrize("chosen", ["restored", "standby"])
def test_a_restored_primary_removes_nothing_until_one_site_is_chosen(two, tmp_path, chosen):
    a, b = two
    admin(a, "user", "set", "departed")
    fill(a, "early", first=b"1")
    add(a, b)
    wait(lambda: contents(b, "early") == {"first": b"1"}, a, b)
    backups = back_up(a, tmp_path)
    admin(a, "user", "remove", "departed")
    fill(a, "early", second=b"2")
    fill(a, "late", third=b"3")
    wait(lambda: contents(b, "late") and len(contents(b, "early")) == 2 and users(b) == [], a, b)
    catch_up(a, b)
    restore_without_catalog(a, backups)
    wait(lambda: "recovered or restored" in str(status_of(b)["problems"]), b)
    assert users(b) == [] and contents(b, "late") == {"third": b"3"}

    admin(a if chosen == "restored" else b, "site", "promote", "--accept-loss")
    if chosen == "restored":
        wait(lambda: "user departed: added" in problems(b), b)
        assert users(b) == [] and contents(a, "early") == {"first": b"1"}
        admin(b, "site", "resume")
        assert "no review" in admin(b, "site", "resume", status=1)
    everything = [{"first": b"1", "second": b"2"}, {"third": b"3"}]
    wait(lambda: all([contents(host, name) for name in ("early", "late")] == everything for host in two), a, b)
    wait(lambda: users(a) == users(b) == (["departed"] if chosen == "restored" else []), a, b)
    assert ("user departed: added" in status_of(b)["replaced_settings"]) == (chosen == "restored")


def is_deferred(sender):
    return "do not agree" in str(sender.admin("/replication?bucket=data"))


@pytest.mark.parametrize(
    ("loss", "withdrawal"),
    [
        ("promotion", "user"),
        pytest.param("promotion", "permission", marks=pytest.mark.full),
        pytest.param("restore", "user", marks=pytest.mark.full),
        pytest.param("restore", "key", marks=pytest.mark.full),
    ],
)
def test_withdrawn_access_does_not_return_for_later_objects(two, tmp_path, loss, withdrawal):
    a, b = two
    key = new_key(a, "ann")
    withdraw = WITHDRAWALS[withdrawal](key)
    fill(a, "data", old=b"old")
    add(a, b)
    wait(lambda: can_read(b, key, "old"), a, b)
    backups = back_up(a, tmp_path) if loss == "restore" else b.stop()
    admin(a, *withdraw)
    fill(a, "data", secret=b"private")
    if loss == "restore":
        wait(lambda: "secret" in contents(b, "data") and not can_read(b, key, "old"), a, b)
        restore_without_catalog(a, backups)
        wait(lambda: is_deferred(b), b)
        admin(a, "site", "promote", "--accept-loss")
        primary, standby = a, b
    else:
        promote_without(a, b)
        a.start()
        primary, standby = b, a

    wait(lambda: all("site review`" in problems(host) for host in two), a, b)
    standby.kill9()
    standby.start()
    wait(lambda: "may still accept writes" not in problems(primary), a, b)
    assert "no review is waiting here" in admin(primary, "site", "resume", status=1)
    assert can_read(primary, key, "old") and contents(primary, "data") == {"old": b"old"}
    assert not can_read(standby, key, "secret")
    fill(primary, "data", meanwhile=b"waits")
    wait(lambda: all(status_of(host)["backlog"]["versions"] > 0 for host in two), a, b)

    admin(primary, *withdraw)
    wait(lambda: "secret" in contents(primary, "data"), a, b)
    assert not any(can_read(host, key, "secret") for host in two)
    wait(lambda: up_to(standby) > 0 and not any(status_of(host)["problems"] for host in two), a, b)


@pytest.mark.full
@pytest.mark.parametrize("has_contact", [True, False])
def test_a_site_that_is_restored_to_an_earlier_epoch_is_reviewed(two, tmp_path, has_contact):
    a, b = two
    key = new_key(b, "ann")
    fill(b, "data", old=b"old")
    add(b, a)
    wait(lambda: can_read(a, key, "old"), a, b)
    backups = back_up(a, tmp_path)
    admin(b, "site", "switch")
    admin(a, "user", "remove", "ann")
    fill(a, "data", secret=b"private")
    wait(lambda: "secret" in contents(b, "data") and users(b) == [], a, b)
    if not has_contact:
        b.stop()
    restore_without_catalog(a, backups)
    if has_contact:
        wait(lambda: "both sites are standbys" in problems(a) and is_deferred(b), a, b)
    assert "add --everything" in admin(a, "site", "promote", "--accept-loss", status=1)  # it is a restored standby
    admin(a, "site", "promote", "--accept-loss", "--everything")
    if not has_contact:
        b.start()
    wait(lambda: "user ann: added" in problems(b), a, b)
    assert status_of(a)["epoch"] == status_of(b)["epoch"] == (3 if has_contact else 2)
    assert users(b) == [] and contents(a, "data") == {"old": b"old"}


@pytest.mark.full
def test_objects_do_not_bypass_a_removal_at_a_restored_primary(two, tmp_path):
    a, b = two
    key = new_key(a, "ann")
    fill(a, "data", old=b"old")
    add(a, b)
    wait(lambda: can_read(b, key, "old") and status_of(b)["recovery_points"].get("newest"), a, b)
    restore_without_catalog(a, back_up(a, tmp_path))
    wait(
        lambda: "recovered or restored" in problems(b) and status_of(a)["peer"]["role"] and status_of(a)["settled"],
        a,
        b,
    )
    admin(a, "user", "remove", "ann")
    fill(a, "data", secret=b"private")
    assert "paused" in admin(a, "replication", "status", "data")
    admin(b, "site", "promote", "--accept-loss")
    wait(lambda: "user ann: added" in problems(a), a, b)
    assert contents(b, "data") == {"old": b"old"}


@pytest.mark.full
def test_a_review_names_every_difference(two):
    """node/site/site_review.c. A group that only the standby has counts, because it can deny."""
    a, b = two
    names = [f"user{number}" for number in range(12)]
    for name in names:
        admin(a, "user", "set", name)
    fill(a, "data", old=b"old")
    add(a, b)
    wait(lambda: users(b) == sorted(names) and contents(b, "data"), a, b)
    b.stop()
    for name in names:
        admin(a, "user", "remove", name)
    admin(a, "group", "set", "limited")
    fill(a, "data", unsent=b"a")
    promote_without(a, b)
    a.start()
    wait(lambda: all("site review`" in problems(host) and status_of(host)["problem_count"] > 13 for host in two), a, b)
    assert "group limited: removed" in problems(a)
    assert all(f'may grant more than this site change="user {name}: added"' in a.log() for name in names)
    assert contents(b, "data") == {"old": b"old"}
    admin(a, "site", "resume")
    wait(lambda: "unsent" in contents(b, "data") and users(a) == sorted(names), a, b)


@pytest.mark.full
def test_a_failback_needs_no_consent_if_no_setting_was_missed(two):
    a, b = two
    new_key(a, "ann")
    fill(a, "data", old=b"old")
    add(a, b)
    begun = time.time()
    wait(lambda: up_to(a) > begun, a, b)
    b.stop()
    fill(a, "data", unsent=b"a")
    promote_without(a, b)
    new_key(b, "bob")
    a.start()
    wait(lambda: "unsent" in contents(b, "data") and users(a) == ["ann", "bob"], a, b)


@pytest.mark.full
@pytest.mark.parametrize("repeats", [True, False])
def test_a_restored_policy_publishes_later_objects_only_by_consent(two, tmp_path, repeats):
    a, b = two
    fill(a, "photos", old=b"old")
    make_public(a)
    add(a, b)
    wait(lambda: contents(b, "photos"), a, b)
    backups = back_up(a, tmp_path)
    a.client().delete_bucket_policy(Bucket="photos")
    fill(a, "photos", secret=b"private")
    wait(lambda: "secret" in contents(b, "photos"), a, b)
    restore_without_catalog(a, backups)
    admin(a, "site", "promote", "--accept-loss")
    wait(lambda: all("site review photos" in problems(host) for host in two), a, b)

    # The hold outlasts the first copy of the settings, and a restart.
    b.kill9()
    b.start()
    fill(a, "later", key=b"later")
    wait(lambda: contents(b, "later"), a, b)
    assert contents(a, "photos") == {"old": b"old"}
    assert send(b.port, "GET", "/photos/secret").status == 403

    if repeats:
        a.client().delete_bucket_policy(Bucket="photos")
    admin(b, "replication", "set", "photos", "--resume")
    wait(lambda: "secret" in contents(a, "photos"), a, b)
    assert [send(host.port, "GET", "/photos/secret").status for host in two] == [403 if repeats else 200] * 2
    admin(a, "site", "switch")


@pytest.mark.full
def test_a_restored_policy_does_not_publish_the_standbys_snapshot(two, tmp_path):
    a, b = two
    fill(a, "photos")
    snapshots = PUBLIC | {"Action": "s3:ReadSnapshot", "Resource": "arn:aws:s3:::photos"}
    a.client().put_bucket_policy(Bucket="photos", Policy=json.dumps({"Statement": [PUBLIC, snapshots]}))
    add(a, b)
    wait(lambda: up_to(b) > 0, a, b)
    backups = back_up(a, tmp_path)
    a.client().delete_bucket_policy(Bucket="photos")
    fill(a, "photos", secret=b"private")
    wait(lambda: contents(b, "photos"), a, b)
    admin(b, "snapshot", "create", "photos", "kept")
    a.client().delete_object(Bucket="photos", Key="secret")
    wait(lambda: contents(b, "photos") == {}, a, b)
    restore_without_catalog(a, backups)
    admin(a, "site", "promote", "--accept-loss")
    wait(lambda: "site review photos" in problems(b), a, b)
    assert send(b.port, "GET", "/photos-kept-s3alias/secret").status == 403
    admin(b, "replication", "set", "photos", "--resume")
    wait(lambda: send(b.port, "GET", "/photos-kept-s3alias/secret").status == 200, a, b)


@pytest.mark.full
def test_a_restored_standby_reports_no_time_until_it_has_everything_again(two, tmp_path):
    a, b = two
    fill(a, "early", first=b"1")
    add(a, b)
    wait(lambda: up_to(b) > 0, a, b)
    backups = back_up(b, tmp_path)
    fill(a, "early", second=b"2")
    fill(a, "late", third=b"3")
    wait(lambda: contents(b, "late") and len(contents(b, "early")) == 2, a, b)
    a.stop()
    restore_without_catalog(b, backups)
    assert (status_of(b)["role"], up_to(b)) == ("standby", 0)
    a.start()
    admin(a, "site", "switch")
    assert [contents(b, name) for name in ("early", "late")] == [{"first": b"1", "second": b"2"}, {"third": b"3"}]


@pytest.mark.full
def test_a_switch_survives_crashes_and_covers_every_key_range(new_cluster, new_server):
    a = new_server().start()
    cluster = new_cluster(3, 1).start()
    b = cluster.hosts[1]
    fill(a, "first", a=b"a", z=b"z")
    fill(a, "gone", z=b"z")
    add(a, b)
    wait(lambda: contents(b, "gone") and len(contents(b, "first") or ()) == 2, a, b)
    admin(b, "ranges", "split", "first/m")
    a.client().delete_object(Bucket="gone", Key="z")
    a.client().delete_bucket(Bucket="gone")
    fill(a, "second", key=b"2")
    assert a.admin("/site/switch", "POST")[0] == 200
    a.kill9()
    a.start()
    wait(lambda: status_of(b)["role"] == "primary" and status_of(b)["settled"], a, b)
    assert (contents(b, "gone"), contents(b, "second")) == (None, {"key": b"2"})
    fill(b, "first", b=b"b", y=b"y")
    fill(b, "second", more=b"3")

    admin(b, "site", "switch")
    assert contents(a, "first") == {key: key.encode() for key in "abyz"}
    assert contents(a, "second") == {"key": b"2", "more": b"3"}
    for host in cluster.hosts:
        assert a.url in refusal(host.client().put_object, Bucket="first", Key="x", Body=b"")


@pytest.mark.full
def test_a_destroyed_site_has_sent_every_write_before_the_reported_time(new_cluster, new_server, tmp_path):
    primary = new_cluster(3, 1).start()
    standby = new_server().start()
    first = primary.hosts[0]
    fill(first, "load")
    add(first, standby)
    admin(first, "ranges", "split", "load/1")
    acknowledged = []
    destroyed = threading.Event()

    def write(number):
        host = primary.hosts[number]
        s3 = host.client(read_timeout=10)
        for count in range(1_000_000):
            bucket, key, body = "load", f"{number}-{count}", f"{number} {count} ".encode() * (1 + count % 7 * 2000)
            try:
                if count % 40 == 39:
                    bucket = f"new-{key}"
                    s3.create_bucket(Bucket=bucket)
                s3.put_object(Bucket=bucket, Key=key, Body=body)
                acknowledged.append((time.time(), bucket, key, body))
            except (BotoCoreError, ClientError):
                pass  # it may or may not have happened
            if destroyed.wait(0.03):
                return

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        writers = [pool.submit(write, number) for number in range(3)]
        try:
            wait(lambda: len(acknowledged) > 200 and up_to(standby) > acknowledged[200][0], first, standby)
            healthy = scrape([standby])
            primary.kill9()
        finally:
            destroyed.set()
    for writer in writers:
        writer.result()

    standby.kill9()
    standby.start()
    reported = status_of(standby)["replicated_up_to"]
    limit = up_to(standby)
    assert limit > acknowledged[200][0]
    assert reported in admin(standby, "site", "promote", "--accept-loss")
    s3 = standby.client()
    for at, bucket, key, body in acknowledged:
        if at < limit:
            assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == body
    fill(standby, "load", after=b"the promotion")

    await_metrics(standby, shale_site_two_primaries=1)
    assert eventually(lambda: standby.metrics()["shale_site_peer_silent_seconds"] > 1, SECONDS)
    # The two ages grow with the clock, so an hour is added in place of waiting for it.
    later = {
        name: value + 3600 * ("_site_" in name and "_seconds" in name) for name, value in scrape([standby]).items()
    }
    assert_fire(["ShaleSiteTwoPrimaries", "ShaleSitePeerSilent", "ShaleSiteFarBehind"], healthy, later, tmp_path)
