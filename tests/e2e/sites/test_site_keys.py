"""The keys of a pair of sites: docs/reference/sites.md#the-sites-keys."""

import hmac
import json

import pytest
from helpers.admin_api import ask
from helpers.console_client import Console
from helpers.drives import restore_image, take_image
from helpers.errors import refusal
from helpers.replicating import admin, descriptor, heartbeat, send_change
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.site_access import client_of
from helpers.sites import add, contents, fill, problems, status_of, wait
from helpers.wire import Signer, basic, request


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "2"]) for _ in range(2)]


def key_name(holder):
    return status_of(holder)["peer"]["access_key"]


def signer_of(key, region="us-east-1"):
    return Signer(key["access_key"], key["secret_key"], region)


def call(host, operation, key):
    return json.loads(request(host, "POST", "_shale-site", operation, body=b"{}", signer=signer_of(key, "")).body)


def key_of(holder, issuer):
    """As docs/internals/formats/sites.md#sites derives it."""
    name = key_name(holder)
    cluster = call(issuer, "identify", {"access_key": ACCESS_KEY, "secret_key": SECRET_KEY})["cluster"]
    seal_key = (issuer.directories[0] / "seal-key").read_bytes()[12:44]
    secret = hmac.digest(seal_key, b"shale-site-" + bytes.fromhex(name[-16:] + cluster), "sha256")
    return {"access_key": name, "secret_key": secret.hex()}


def replicates(a, b, name):
    fill(a, name, key=b"data")
    wait(lambda: contents(b, name) == {"key": b"data"}, a, b)


def check_limits(host, key):
    s3 = client_of(host, key)
    one = {"Bucket": "data", "Key": "key"}
    admin(host, "snapshot", "create", "data", "kept")
    assert s3.get_object(**one)["Body"].read() == b"data"
    for operation, arguments in [
        (s3.put_object, one),
        (s3.delete_object, one),
        (s3.delete_object_tagging, one),
        (s3.create_multipart_upload, one),
        (s3.list_buckets, {}),
        (s3.create_bucket, {"Bucket": "new"}),
        (s3.delete_bucket_policy, {"Bucket": "data"}),
        (s3.delete_bucket_replication, {"Bucket": "data"}),
        (s3.get_object, one | {"Bucket": "data-kept-s3alias"}),
    ]:
        assert "the key of a site" in refusal(operation, **arguments)
    refusal(client_of(host, key, "sts").get_session_token)
    assert Console(host.admin_port).try_login(*key.values()).status == 401
    assert ask(host, "GET", "/access", X_Forwarded_For="192.0.2.8", Authorization=basic(*key.values()))[0] == 401
    madmin = {"user-agent": "MinIO (linux; amd64) madmin-go/3.0.0"}
    refused = request(host, "GET", "minio", "admin/v3/info", headers=madmin, signer=signer_of(key, ""))
    assert (refused.status, json.loads(refused.body)["Code"]) == (403, "InvalidAccessKeyId")
    for operation in ("pair", "keys"):
        assert "only the root credentials" in call(host, operation, key)["refusal"]
    ordinary = descriptor(heartbeat(host, "data", signer=signer_of(key))[2], b"x")
    assert b"the key of a site" in send_change(host, "data", "other", ordinary, b"x", signer_of(key)).body
    assert "signature" in refusal(client_of(host, key | {"secret_key": "wrong"}).get_object, **one)


def test_a_key_only_replicates_until_it_is_renewed_or_revoked(two):
    a, b = (host.start() for host in two)
    fill(a, "data")
    a.client().put_object(Bucket="data", Key="key", Body=b"data", Tagging="a=b")
    add(a, b)
    wait(lambda: contents(b, "data"), a, b)
    keys = {a: key_of(b, a), b: key_of(a, b)}
    for host, key in keys.items():
        check_limits(host, key)
    admin(a, "replication", "verify", "data", "--data")

    add(b, a)
    for host, key in keys.items():
        assert "another key" in refusal(client_of(host, key).list_object_versions, Bucket="data")
        assert "another key" in call(host, "hello", key)["refusal"]
    replicates(a, b, "renewed")
    key = key_of(a, b)
    admin(b, "site", "remove")
    assert "not paired" in refusal(client_of(b, key).list_object_versions, Bucket="data")


@pytest.mark.full
def test_an_image_from_before_a_renewal_needs_another_one(two, tmp_path):
    a, b = (host.start() for host in two)
    add(a, b)
    take_image(b, tmp_path / "image")
    add(a, b.start())
    restore_image(b, tmp_path / "image")
    wait(lambda: all("repeat `shale admin site add`" in problems(host) for host in two), a, b)
    add(a, b)
    replicates(a, b, "data")
