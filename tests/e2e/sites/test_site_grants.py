"""A grant waits until a recovery point or an operator has passed it: docs/reference/sites.md#access."""

import contextlib
import json
import uuid

import pytest
from botocore.exceptions import ClientError
from helpers.admin_api import send_locally
from helpers.console_client import send
from helpers.recovery_points import points, summary
from helpers.releases import LATEST, level, release, switch
from helpers.replicating import admin
from helpers.sessions import of_pod
from helpers.site_access import client_of, make_public, new_key, reads, waiting
from helpers.sites import add, catch_up, contents, fill, problems, put_unsendable, status_of, wait, wait_until_healthy
from helpers.web_identity import ISSUER_FLAGS, Provider


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "1"]).start() for _ in range(2)]


def policy(*prefixes, principal=None):
    resources = [f"arn:aws:s3:::photos/{prefix}*" for prefix in prefixes]
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": resources}
    if principal:
        statement["Principal"] = {"AWS": f"arn:aws:iam::000000000000:user/{principal}"}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]}, indent=3)


def post(host, target, body=None):
    response = send_locally(host, "POST", target, body=body)
    assert response.status == 200, response.body


def key_without_rights(host, user):
    key = new_key(host, user)
    admin(host, "user", "set", user, "writeonly")
    return key


def pause(a):
    """Settings are still copied, but no deletion arrives, and so no point forms."""
    admin(a, "replication", "set", "photos", "--pause")
    a.client().delete_object(Bucket="photos", Key="secret")


def await_settings(a, b):
    """The buckets are copied after the users."""
    rules = [{"AllowedMethods": ["GET"], "AllowedOrigins": [f"https://{uuid.uuid4().hex}.example"]}]
    a.client().put_bucket_cors(Bucket="photos", CORSConfiguration={"CORSRules": rules})

    def has_arrived():
        with contextlib.suppress(ClientError):
            return b.client().get_bucket_cors(Bucket="photos")["CORSRules"] == rules

    wait(has_arrived, a, b)


@pytest.mark.parametrize("end", ["point", "promotion"])
def test_a_later_grant_does_not_read_a_deleted_object(two, end):
    a, b = two
    fill(a, "photos", secret=b"private", kept=b"kept")
    old, leaver = new_key(a, "old"), new_key(a, "leaver")
    member, reader = (key_without_rights(a, name) for name in ("member", "reader"))
    post(a, "/access/group?name=staff&policies=readonly")
    post(a, "/access/policy?name=own", policy("other").encode())
    admin(a, "user", "set", "reader", "own")
    add(a, b)
    catch_up(a, b)
    pause(a)
    late = [new_key(a, "new"), json.loads(admin(a, "key", "add", "old", "--json")), member, reader]
    post(a, "/access/user?name=member&join=staff")
    post(a, "/access/policy?name=own", policy("").encode())
    admin(a, "user", "remove", "leaver")
    await_settings(a, b)
    assert [reads(b, key, "secret") for key in (old, leaver, *late)] == [True] + [False] * 5
    make_public(a)
    await_settings(a, b)
    late.append(None)
    assert not any(reads(b, key, "secret") for key in late)
    assert all(reads(a, key, "kept") for key in late)
    assert "  user new\n" in admin(b, "site", "status", status=1) and ("bucket", "photos") in waiting(b)
    for user in ("new", "member", "(anonymous)"):
        assert "waits for the next point" in admin(b, "explain", user, "s3:GetObject", "photos/kept", status=1)

    if end == "point":
        admin(a, "replication", "set", "photos", "--resume")
        wait(lambda: all(reads(b, key, "kept") for key in late), a, b)
        assert contents(b, "photos") == {"kept": b"kept"}
        return
    a.kill9()
    expected = {("access key", key["access_key"]) for key in late[:2]}
    expected |= {("bucket", "photos"), ("policy", "own"), ("user", "new"), ("user", "member")}
    plan = admin(b, "site", "promote", "--dry-run")
    assert all(f"  {kind} {name}\n" in plan for kind, name in expected)
    admin(b, "site", "promote", "--accept-loss")
    b.kill9()
    b.start()
    assert set(waiting(b)) == expected
    assert [reads(b, key, "secret") for key in (old, leaver, *late)] == [True] + [False] * 6
    assert reads(b, new_key(b, "rescuer"), "secret")
    post(b, "/access/user?name=member&attach=readonly")
    assert not any(reads(b, key, "secret") for key in late), "only a review accepts what is listed"

    def listed(*words, status=0):
        return {
            tuple(line[2:].rsplit(" ", 1)) for line in admin(b, *words, status=status).splitlines() if line[:2] == "  "
        }

    assert listed("site", "status", status=1) == listed("site", "resume", "--dry-run") == expected
    assert listed("site", "review", "photos", "--dry-run") == {("bucket", "photos")}
    assert listed("site", "review", "--dry-run") == expected - {("bucket", "photos")}

    b.client().delete_object(Bucket="photos", Key="secret")
    assert not reads(b, late[0], "kept")
    admin(b, "site", "review")
    assert [reads(b, key, "kept") for key in late] == [True] * 4 + [False]
    admin(b, "site", "review", status=1)
    admin(b, "site", "review", "photos")
    assert reads(b, None, "kept") and not waiting(b)


@pytest.mark.parametrize("kind", ["bucket", "policy", "user"])
def test_a_policy_that_changes_during_a_lag_leaves_what_both_versions_allow(two, kind):
    a, b = two
    fill(a, "photos", secret=b"private", both=b"1", dropped=b"2", added=b"3")
    key = key_without_rights(a, "app")

    def allow(name, *prefixes):
        if kind == "bucket":
            a.client().put_bucket_policy(Bucket="photos", Policy=policy(*prefixes, principal="app"))
            return
        name = name if kind == "user" else "own"
        post(a, f"/access/policy?name={name}", policy(*prefixes).encode())
        admin(a, "user", "set", "app", name)

    def readable(host):
        return [name for name in ("both", "dropped", "added") if reads(host, key, name)]

    allow("first", "both", "dropped")
    add(a, b)
    catch_up(a, b)
    pause(a)
    allow("second", "both", "added")
    await_settings(a, b)
    assert readable(b) == ["both"]
    fill(a, "photos", unsent=b"unsent")
    a.kill9()
    assert f"  {kind} " in admin(b, "site", "promote", "--dry-run")
    admin(b, "site", "promote", "--accept-loss")
    assert readable(b) == ["both"]
    if kind == "bucket":
        assert b.client().get_bucket_policy(Bucket="photos")["Policy"] == policy("both", "added", principal="app")

    fill(b, "photos", later=b"later")
    a.start()
    wait(lambda: status_of(a)["role"] == "standby", a, b)
    catch_up(a, b)
    assert contents(a, "photos") == contents(b, "photos") and summary(a)["newest"]["exact"]
    assert readable(a) == readable(b) == ["both"]
    admin(b, "site", "resume")
    wait(lambda: readable(a) == readable(b) == ["both", "added"], a, b)


@pytest.mark.parametrize("way", ["tag", "subject", "dialect"])
def test_what_a_policy_depends_on_waits_like_the_policy(new_server, tmp_path, way):
    provider = Provider(tmp_path)
    flags = ["--reactors", "1", *ISSUER_FLAGS, "--web-identity-keys", str(provider.path)]
    a, b = (new_server(flags=flags).start() for _ in range(2))
    fill(a, "photos", secret=b"private", kept=b"kept")
    admin(a, "policy", "dialect", "minio" if way == "dialect" else "aws")
    key = new_key(a, "app")
    admin(a, "user", "set", "app", "readonly")
    admin(a, "user", "subjects", "app", "old")
    document = json.loads(policy(""))
    document["Statement"][0] |= {"Principal": "*", "Condition": {"StringEquals": {"aws:ResourceTag/open": "yes"}}}
    a.client().delete_public_access_block(Bucket="photos")
    a.client().put_bucket_policy(Bucket="photos", Policy=json.dumps(document))

    def is_granted(host):
        if way == "tag":
            return reads(host, None, "kept")
        with contextlib.suppress(ClientError):
            if way == "dialect":
                return "Contents" in client_of(host, key).list_objects_v2(Bucket="photos")
            issued = of_pod(host, provider.token(sub="new"), role="app")["Credentials"]
            session = (issued[name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken"))
            return reads(host, dict(zip(("access_key", "secret_key", "token"), session, strict=True)), "kept")

    add(a, b)
    catch_up(a, b)
    pause(a)
    assert not is_granted(a)
    if way == "tag":
        a.client().put_bucket_tagging(Bucket="photos", Tagging={"TagSet": [{"Key": "open", "Value": "yes"}]})
    else:
        admin(a, *(("user", "subjects", "app", "old", "new") if way == "subject" else ("policy", "dialect", "aws")))
    await_settings(a, b)
    await_settings(a, b)  # the dialect is copied after the buckets
    assert is_granted(a) and not is_granted(b)
    a.kill9()
    admin(b, "site", "promote", "--accept-loss")
    assert len(waiting(b)) == 1 and not is_granted(b)
    admin(b, "site", "resume")
    assert is_granted(b)


@pytest.mark.parametrize("has_gap", [False, True])
def test_a_grant_that_moves_to_the_bucket_waits_only_if_it_had_ended(two, has_gap):
    a, b = two
    fill(a, "photos", secret=b"private", kept=b"kept")
    key = new_key(a, "app")
    add(a, b)
    catch_up(a, b)
    pause(a)
    steps = [
        lambda: a.client().put_bucket_policy(Bucket="photos", Policy=policy("", principal="app")),
        lambda: admin(a, "user", "set", "app", "writeonly"),
    ]
    for step in reversed(steps) if has_gap else steps:
        step()
    await_settings(a, b)
    assert reads(a, key, "kept") and reads(b, key, "kept") != has_gap


@pytest.mark.full
@pytest.mark.parametrize("setting", ["acl", "ownership", "block"])
def test_acls_wait_like_policies(two, setting):
    a, b = two
    s3, photos = a.client(), {"Bucket": "photos"}
    s3.create_bucket(**photos, ObjectOwnership="ObjectWriter")
    s3.delete_public_access_block(**photos)
    s3.put_object(**photos, Key="secret", Body=b"private", ACL="public-read")
    path = "/photos" if setting == "acl" else "/photos/secret"

    def set_open(is_open):
        if setting == "acl":
            s3.put_bucket_acl(**photos, ACL="public-read" if is_open else "private")
        elif setting == "ownership":
            rule = {"ObjectOwnership": "ObjectWriter" if is_open else "BucketOwnerEnforced"}
            s3.put_bucket_ownership_controls(**photos, OwnershipControls={"Rules": [rule]})
        else:
            s3.put_public_access_block(**photos, PublicAccessBlockConfiguration={"IgnorePublicAcls": not is_open})

    set_open(False)
    add(a, b)
    catch_up(a, b)
    pause(a)
    set_open(True)
    await_settings(a, b)
    assert send(b.port, "GET", path).status == 403
    a.kill9()
    admin(b, "site", "promote", "--accept-loss")
    b.client().put_bucket_policy(**photos, Policy=policy("other", principal="nobody"))
    assert send(b.port, "GET", path).status == 403
    admin(b, "site", "review", "photos")
    assert send(b.port, "GET", path).status == 200


@pytest.mark.full
def test_a_record_that_changes_too_often_grants_nothing_until_a_point_passes_it(two):
    a, b = two
    fill(a, "photos", secret=b"private", kept=b"kept")
    key = new_key(a, "app")
    post(a, "/access/policy?name=own", policy("kept").encode())
    admin(a, "user", "set", "app", "own")
    add(a, b)
    catch_up(a, b)
    pause(a)
    for count in range(1, 18):
        post(a, "/access/policy?name=own", policy("kept", f"other{count}").encode())
        if count >= 16:
            await_settings(a, b)
            assert reads(b, key, "kept") == (count == 16)
    admin(a, "replication", "set", "photos", "--resume")
    wait(lambda: reads(b, key, "kept"), a, b)


@pytest.mark.full
@pytest.mark.parametrize("opens_bucket", [False, True])
def test_an_inexact_point_passes_a_grant_only_after_a_review(two, opens_bucket):
    a, b = two
    fill(a, "photos", secret=b"private")
    add(a, b)
    catch_up(a, b)
    put_unsendable(a, "photos", "secret")
    key = new_key(a, "ann")
    if opens_bucket:
        make_public(a)
    await_settings(a, b)
    admin(b, "site", "review", status=1)
    wait(lambda: "cannot be sent" in str(summary(b)["waiting_for"]), a, b)
    admin(a, "replication", "skip", "photos")
    wait(lambda: not summary(b)["newest"]["exact"], a, b)
    assert not reads(b, key, "secret")
    admin(b, "site", "review", status=1 if opens_bucket else 0)
    if opens_bucket:
        assert "  bucket photos\n" in admin(b, "site", "resume", "--dry-run") and not reads(b, None, "secret")
        admin(b, "site", "resume")
    assert reads(b, key, "secret")


def old_pair(new_server):
    hosts = [new_server(flags=["--reactors", "1"]) for _ in range(2)]
    for host in hosts:
        host.wrapper = release(13)
    a, b = (host.start() for host in hosts)
    fill(a, "photos", secret=b"private", kept=b"kept")
    add(a, b)
    catch_up(a, b)
    return a, b


def upgrade(host):
    switch(host, [])
    wait(lambda: level(host) == LATEST, host)


@pytest.mark.full
@pytest.mark.soak
@pytest.mark.parametrize("first", ["primary", "standby"])
def test_a_pair_of_format_13_upgrades_with_a_backlog_and_a_closed_bucket(new_server, first):
    b, a = old_pair(new_server)
    pause(b)
    make_public(b)
    await_settings(b, a)
    b.kill9()
    assert "photos admits only root" in admin(a, "site", "promote", "--accept-loss")
    assert "UntilSiteResume" in a.client().get_bucket_policy(Bucket="photos")["Policy"]
    b.start()
    fill(a, "backlog", first=b"data")
    wait(lambda: contents(b, "backlog"), a, b)  # no point forms while b keeps its own policy

    admin(a, "replication", "set", "backlog", "--pause")
    fill(a, "backlog", second=b"data")
    for host in (a, b) if first == "primary" else (b, a):
        upgrade(host)
        assert "second" not in contents(b, "backlog")
    admin(a, "replication", "set", "backlog", "--resume")
    wait(lambda: contents(a, "backlog") == contents(b, "backlog"), a, b)
    assert not any(reads(one, None, "secret") for one in (a, b))

    assert "site review photos" in problems(a)
    a.client().delete_object(Bucket="photos", Key="secret")
    admin(a, "site", "review", "photos")
    assert "UntilSiteResume" not in a.client().get_bucket_policy(Bucket="photos")["Policy"]
    catch_up(a, b)
    wait_until_healthy(b, a)
    assert all(reads(one, None, "kept") for one in (a, b))

    admin(a, "replication", "set", "photos", "--pause")
    a.client().delete_object(Bucket="photos", Key="kept")
    key = new_key(a, "ann")
    await_settings(a, b)
    assert "kept" in contents(b, "photos") and not reads(b, key, "kept")


@pytest.mark.full
def test_without_a_history_a_changed_bucket_admits_only_root(new_server):
    a, b = old_pair(new_server)
    key = new_key(a, "ann")
    catch_up(a, b)
    pause(a)
    make_public(a)
    await_settings(a, b)
    written = a.client().get_bucket_policy(Bucket="photos")["Policy"]
    a.kill9()
    upgrade(b)
    assert points(b)["promotion"]["restricted"] == [{"name": "photos"}]
    assert "photos admits only root" in admin(b, "site", "promote", "--accept-loss")
    assert b.client().get_bucket_policy(Bucket="photos")["Policy"] == written
    assert not reads(b, None, "secret") and not reads(b, key, "secret")

    # The former primary would serve the restored object under the later policy.
    a.start()
    wait(lambda: "below format version 14" in problems(a), a, b)
    assert not reads(a, None, "secret")
    upgrade(a)
    b.client().delete_object(Bucket="photos", Key="secret")
    admin(b, "site", "resume")
    wait_until_healthy(a, b)
    assert all(reads(host, None, "kept") for host in (a, b))
