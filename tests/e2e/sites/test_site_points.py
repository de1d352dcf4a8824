"""Recovery points: docs/reference/sites.md#recovery-points."""

import concurrent.futures
import json
import os
import time

import pytest
from helpers.admin_api import ask
from helpers.errors import refusal
from helpers.objects import bucket_names
from helpers.recovery_points import mark_point, points
from helpers.replicating import admin, upload_parts
from helpers.site_access import PUBLIC, client_of, new_key
from helpers.sites import add, contents, fill, history, status_of, up_to, wait
from helpers.wire import basic

BODY = os.urandom(300_000)


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "2"]).start() for _ in range(2)]


def test_a_promotion_to_a_point_undoes_every_kind_of_destruction(two):
    a, b = two
    s3 = a.client()
    ann = client_of(b, new_key(a, "ann"))
    policy = {"Version": "2012-10-17", "Statement": [PUBLIC]}
    fill(a, "plain", deleted=BODY, replaced=b"good", later=b"old")
    fill(a, "photos", key=b"photo")
    fill(a, "reused", key=b"first")
    s3.put_bucket_policy(Bucket="photos", Policy=json.dumps(policy))
    s3.create_bucket(Bucket="purged", ObjectLockEnabledForBucket=True)
    for body in (b"one", BODY):
        fill(a, "purged", key=body, hidden=body)
    s3.delete_object(Bucket="purged", Key="hidden")
    add(a, b)
    wait(lambda: up_to(b), a, b)
    versions = history(b, "purged")
    point, name = mark_point()

    rule = {"ID": "typo", "Filter": {}, "Status": "Enabled", "Expiration": {"Days": 1}}
    s3.put_bucket_lifecycle_configuration(Bucket="plain", LifecycleConfiguration={"Rules": [rule]})
    fill(a, "plain", replaced=b"ransom", later=b"ransom", new=b"new")
    s3.delete_object(Bucket="plain", Key="deleted")
    for key, version, *_ in reversed(versions):
        s3.delete_object(Bucket="purged", Key=key, VersionId=version)
    for bucket in ("photos", "reused"):
        s3.delete_object(Bucket=bucket, Key="key")
        s3.delete_bucket(Bucket=bucket)
    fill(a, "reused", key=b"second")
    wait(lambda: contents(b, "reused") == {"key": b"second"} and not history(b, "purged"), a, b)
    wait(lambda: contents(b, "plain") == contents(a, "plain") and bucket_names(b) == bucket_names(a), a, b)

    before = {"deleted": BODY, "replaced": b"good", "later": b"old"}
    assert contents(b, f"plain-{name}-s3alias") == before
    assert contents(b, f"purged-{name}-s3alias") == {"key": BODY}
    assert contents(a, f"plain-{name}-s3alias") is None
    hidden = next(bucket["name"] for bucket in points(b)["buckets"] if bucket["former_name"] == "photos")
    assert contents(b, f"{hidden}-{name}-s3alias") == {"key": b"photo"}
    for bucket in (hidden, f"{hidden}-{name}-s3alias"):
        refusal(ann.get_object, Bucket=bucket, Key="key")
    assert "run the command on the standby" in admin(a, "site", "promote", "--to", point, "--accept-loss", status=1)
    for wrong, cause in (("yesterday", "must be like"), ("2200-01-01T00:00:00Z", "future")):
        assert cause in admin(b, "site", "promote", "--to", wrong, "--accept-loss", status=1)
    plan = admin(b, "site", "promote", "--to", point, status=1)
    assert "plain: 4 " in plan
    assert "Lifecycle rules that expire objects are disabled" in plan
    assert status_of(b)["role"] == "standby"

    admin(b, "site", "promote", "--to", point, "--accept-loss")
    assert contents(b, "plain") == before
    fill(b, "plain", later=b"after the promotion")
    admin(b, "site", "promote", "--to", point, "--accept-loss")
    written = before | {"later": b"after the promotion"}
    expected = {"plain": before, "purged": {"key": BODY}, "photos": {"key": b"photo"}, "reused": {"key": b"first"}}
    assert contents(b, f"plain-{points(b)['set_aside'][-1]['name']}-s3alias") == written
    for host in (b, a):
        wait(lambda host=host: {bucket: contents(host, bucket) for bucket in bucket_names(host)} == expected, a, b)
        wait(lambda host=host: history(host, "purged") == versions, a, b)
        assert json.loads(host.client().get_bucket_policy(Bucket="photos")["Policy"]) == policy
        assert host.client().get_bucket_lifecycle_configuration(Bucket="plain")["Rules"][0]["Status"] == "Disabled"


def test_only_root_shortens_the_life_of_points(new_server):
    host = new_server().start()
    key = new_key(host, "boss")
    admin(host, "user", "set", "boss", "consoleAdmin")
    remote = {"X_Forwarded_For": "192.0.2.8", "Authorization": basic(key["access_key"], key["secret_key"])}
    assert ask(host, "POST", "/site/keep?seconds=90000", **remote)[0] == 200
    assert "only the root" in ask(host, "POST", "/site/keep?seconds=89999", **remote)[1]
    assert "for 1h" in admin(host, "site", "keep", "1h")


@pytest.mark.full
@pytest.mark.parametrize("ends_pair", [False, True])
def test_points_expire_with_their_data(two, ends_pair):
    a, b = two
    for bucket in ("data", "gone"):
        fill(a, bucket, key=BODY)
    add(a, b)
    wait(lambda: up_to(b), a, b)
    point, name = mark_point()
    for bucket in ("data", "gone"):
        a.client().delete_object(Bucket=bucket, Key="key")
    a.client().delete_bucket(Bucket="gone")
    wait(lambda: contents(b, "data") == {} and bucket_names(b) == ["data"], a, b)
    assert points(b)["held_bytes"] == 2 * len(BODY)
    if ends_pair:
        admin(b, "site", "remove")
    b.kill9()
    b.start()
    assert contents(b, f"data-{name}-s3alias") == {"key": BODY}
    admin(b, "site", "keep", "1s")
    wait(lambda: "removed-" not in admin(b, "usage") and "key" not in admin(b, "site", "changes", "data"), b)
    assert contents(b, f"data-{name}-s3alias") is None
    assert "recovery point" in admin(b, "site", "promote", "--to", point, "--accept-loss", status=1)


@pytest.mark.full
@pytest.mark.soak
def test_a_return_survives_splits_packing_encryption_and_a_crash(new_server, new_cluster):
    a = new_server(flags=["--reactors", "2"]).start()
    cluster = new_cluster(3, 1, flags=["--encrypt-by-default"]).start()
    b = cluster.hosts[0]
    s3 = a.client()
    objects = {f"{n:04}": os.urandom(2000) for n in range(2500)}
    fill(a, "data")
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket="data", Key=key, Body=objects[key]), objects))
    upload_parts(s3, "data", "parts", {1: BODY * 18, 2: BODY})
    objects["parts"] = BODY * 19
    add(a, b)
    wait(lambda: up_to(b), a, b)
    point, _ = mark_point()
    keys = [{"Key": key} for key in objects]
    for first in range(0, len(keys), 1000):
        s3.delete_objects(Bucket="data", Delete={"Objects": keys[first : first + 1000]})
    deleted = time.time()
    wait(lambda: up_to(b) > deleted, a, b)
    a.kill9()
    admin(b, "ranges", "split", "data/1200")
    assert "data: 2501 " in admin(b, "site", "promote", "--to", point, status=1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(admin, b, "site", "promote", "--to", point, "--accept-loss")
        wait(lambda: status_of(b)["role"] == "primary", b)
        for host in cluster.hosts:
            host.kill9()
    cluster.start()
    wait(lambda: not status_of(b)["recovery_points"]["restoring"], b)
    s3 = b.client()
    assert all(s3.get_object(Bucket="data", Key=key)["Body"].read() == body for key, body in objects.items())
