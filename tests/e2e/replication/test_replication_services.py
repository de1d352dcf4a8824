"""Replication to a service that behaves as Amazon S3 does: creation dates, default keys, limits and signatures."""

import datetime
import re
import ssl
import time
import types
import urllib.request

import pytest
from helpers.certificates import Authority
from helpers.foreign_target import bodies, disguised, histories, verify
from helpers.minio_process import KEYS, running_minio
from helpers.releases import LATEST, level, release, switch
from helpers.replicating import (
    add,
    admin,
    await_drained,
    await_error,
    await_failures,
    await_link,
    new_bucket,
    replication,
    start_server,
)
from helpers.server import Server
from helpers.wire import eventually

SSE = "x-amz-server-side-encryption"
DISPOSITION = 'attachment; filename="résumé\xa0€.pdf"'.encode()


def error(status, code):
    return status, [], f"<Error><Code>{code}</Code></Error>".encode()


def without(response, prefix):
    return response[0], [each for each in response[1] if not each[0].lower().startswith(prefix)], response[2]


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    folder = tmp_path_factory.mktemp("services")
    authority = Authority(folder)
    started = [start_server(folder, "source", authority), start_server(folder, "target")]
    admin(started[1], "kms", "key", "create", "theirs")
    yield *started, authority
    for each in started:
        each.stop()


@pytest.fixture
def pair(servers):
    source, other, authority = servers
    bucket = new_bucket(source)
    with disguised(other.port, authority) as target:
        made = types.SimpleNamespace(source=source, target=target, bucket=bucket)
        made.ours, made.theirs = source.client(), other.client()
        made.put = lambda key, body, **more: made.ours.put_object(Bucket=bucket, Key=key, Body=body, **more)
        made.drain = lambda: await_drained(source, bucket)
        made.bodies = lambda key: bodies(made.theirs, bucket, key)
        add(source, bucket, target, "--deletions")
        yield made
        replication(source, "remove", bucket)


def erase(s3, bucket, chosen=lambda entry: True):
    for entry in filter(chosen, s3.list_object_versions(Bucket=bucket).get("Versions", [])):
        s3.delete_object(Bucket=bucket, Key=entry["Key"], VersionId=entry["VersionId"])


def last_contact(pair):
    link = await_link(pair.source, pair.bucket, lambda link: link["last_contact"])
    return datetime.datetime.fromisoformat(link["last_contact"]).timestamp()


def await_contact(pair, seconds):
    """One that is so much later than all earlier writes. Only further writes cause it."""
    pair.drain()
    until = time.time() + seconds
    assert eventually(lambda: pair.put("tick", b"") and last_contact(pair) > until, 60, 0.5)
    pair.drain()


def dated(date):
    def tamper(method, path, forward):
        status, headers, body = without(forward(), "content-length")
        return status, headers, re.sub(rb"(?<=<CreationDate>)[^<]*", date.encode(), body)

    return tamper


def utc_now():
    return time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime())


def test_another_creation_date_resends_nothing(pair):
    pair.put("key", b"expired")
    pair.put("key", b"current")
    await_contact(pair, 3)  # the target's times are rounded
    erase(pair.theirs, pair.bucket, lambda entry: not entry["IsLatest"])
    pair.target.tamper_bucket = dated(utc_now())
    pair.target.requests.clear()
    assert "last contact:" in replication(pair.source, "status", pair.bucket, "--wait")
    await_contact(pair, 0)
    assert pair.bodies("key") == [b"current"] and not any("/key" in path for _, path in pair.target.requests)


@pytest.mark.full
def test_an_idle_link_is_silent_and_tells_its_last_contact(pair):
    pair.put("key", b"x")
    pair.drain()
    asked = []
    pair.target.tamper_bucket = lambda method, path, forward: asked.append(path) or forward()
    assert not eventually(lambda: len(asked) > 2, 18), "one heartbeat follows the last write"
    assert time.time() - 60 < last_contact(pair) < time.time() - 6
    pair.theirs.put_bucket_versioning(Bucket=pair.bucket, VersioningConfiguration={"Status": "Suspended"})
    assert "no versioning" in replication(pair.source, "status", pair.bucket, status=1)
    pair.put("key", b"y")
    await_error(pair.source, pair.bucket, "no versioning")
    assert pair.bodies("key") == [b"x"]


@pytest.mark.parametrize("kind", ["dated", "undated", "refilled"])
def test_a_recreated_bucket_is_not_reported_as_up_to_date(pair, kind):
    if kind == "undated":
        pair.target.tamper_bucket = lambda _, path, forward: (
            error(403, "AccessDenied") if path.startswith("/?") else forward()
        )
        replication(pair.source, "resync", pair.bucket)
    pair.put("key", b"x")
    pair.drain()
    created = utc_now()
    assert eventually(lambda: utc_now() != created)
    erase(pair.theirs, pair.bucket)
    pair.theirs.delete_bucket(Bucket=pair.bucket)
    pair.theirs.create_bucket(Bucket=pair.bucket)
    pair.theirs.put_bucket_versioning(Bucket=pair.bucket, VersioningConfiguration={"Status": "Enabled"})
    if kind == "refilled":  # by another host, and then its policy is edited
        pair.theirs.put_object(Bucket=pair.bucket, Key="other", Body=b"y")
        pair.target.tamper_bucket = dated("2099-01-01T00:00:00.000Z")
    replication(pair.source, "status", pair.bucket, "--wait")
    assert pair.bodies("key") == [b"x"]


@pytest.mark.soak  # it builds release 0.14.0
def test_a_link_of_the_previous_release_resends_nothing(servers, tmp_path):
    host, theirs = Server(tmp_path / "drive", tmp_path / "host.log"), servers[1].client()
    host.wrapper = release(14)
    try:
        bucket = new_bucket(host.start())
        with disguised(servers[1].port) as target:
            add(host, bucket, target)
            for body in (b"expired", b"current"):
                host.client().put_object(Bucket=bucket, Key="key", Body=body)
            await_drained(host, bucket)
            erase(theirs, bucket, lambda entry: not entry["IsLatest"])
            target.requests.clear()
            switch(host, [])
            assert eventually(lambda: level(host) == LATEST, 60)
            replication(host, "status", bucket, "--wait")
            host.client().put_object(Bucket=bucket, Key="later", Body=b"x")
            await_drained(host, bucket)
            assert [path for _, path in target.requests] == [f"/{bucket}/later"] * 2
    finally:
        host.kill9()


# --- encryption ---


@pytest.mark.parametrize("may_read_default", [True, False])
def test_a_replica_gets_the_default_key_of_the_target(pair, may_read_default):
    default = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "theirs"}
    rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": default}]}
    pair.theirs.put_bucket_encryption(Bucket=pair.bucket, ServerSideEncryptionConfiguration=rules)
    if not may_read_default:
        pair.target.tamper_bucket = lambda _, path, forward: (
            error(403, "AccessDenied") if "?encryption" in path else forward()
        )
    for algorithm in ("AES256", "aws:kms"):
        pair.put(algorithm, b"secret", ServerSideEncryption=algorithm)
    pair.drain()
    for key in ("AES256", "aws:kms"):
        assert pair.theirs.head_object(Bucket=pair.bucket, Key=key)["SSEKMSKeyId"].endswith("theirs")
    assert "Uploads" not in pair.theirs.list_multipart_uploads(Bucket=pair.bucket)


def test_an_encrypted_object_is_not_sent_to_a_target_that_ignores_encryption(pair):
    sent = []
    pair.target.tamper = lambda _, path, forward: sent.append(forward.body) or without(forward(), SSE)
    pair.target.tamper_bucket = lambda _, path, forward: (
        error(501, "NotImplemented") if "?encryption" in path else forward()
    )
    pair.put("key", b"secret", ServerSideEncryption="AES256")
    assert "would store it unencrypted" in await_failures(pair.source, pair.bucket, 1)["key"]
    assert b"secret" not in sent
    pair.target.tamper = None
    pair.drain()
    assert pair.theirs.head_object(Bucket=pair.bucket, Key="key")["ServerSideEncryption"] == "AES256"


# --- metadata and signatures ---


def check_full_metadata(source, bucket, theirs, value_bytes):
    ours, metadata = source.client(), {"m": "v" * value_bytes}
    put = {"Bucket": bucket, "Key": "full", "Metadata": metadata}
    first = ours.put_object(**put, Body=b"one")["VersionId"]
    ours.put_object(**put, Body=b"two", CacheControl="max-age=5, public")
    await_drained(source, bucket)
    replica = theirs.head_object(Bucket=bucket, Key="full")
    assert list(replica["Metadata"].values()) == [metadata["m"]]
    assert replica["CacheControl"].startswith("max-age=5, public, shale-source-version=")
    replication(source, "resync", bucket)
    replication(source, "status", bucket, "--wait")
    assert verify(source, bucket, "--data")["matching"] == 2 and bodies(theirs, bucket, "full") == [b"two", b"one"]
    ours.delete_object(Bucket=bucket, Key="full", VersionId=first)
    await_drained(source, bucket)
    assert bodies(theirs, bucket, "full") == [b"two"]


def test_metadata_up_to_the_limit_arrives(pair):
    check_full_metadata(pair.source, pair.bucket, pair.theirs, 2047)


def put_accented(source, bucket):
    """Through a presigned URL, as from a browser, because boto3 cannot sign these headers."""
    url = source.client().generate_presigned_url(
        "put_object", {"Bucket": bucket, "Key": "accented", "ContentType": "application/pdf"}
    )
    trust = ssl.create_default_context(cafile=source.ca)
    headers = {"Content-Disposition": DISPOSITION, "Content-Type": "application/pdf"}
    urllib.request.urlopen(urllib.request.Request(url, b"x", headers, method="PUT"), timeout=30, context=trust).close()


def test_headers_beyond_ascii_arrive_unchanged(pair):
    def as_amazon(method, path, forward):
        signed = re.search(r"SignedHeaders=([^,]*)", forward.headers["Authorization"])[1].split(";")
        is_ascii = all(forward.headers[name].isascii() for name in signed)
        return forward() if is_ascii else error(403, "SignatureDoesNotMatch")

    pair.target.tamper = as_amazon
    put_accented(pair.source, pair.bucket)
    pair.drain()
    assert histories(pair.theirs, pair.bucket) == histories(pair.ours, pair.bucket)


@pytest.mark.parametrize(
    ("method", "response", "reason"),
    [
        ("PUT", error(403, "SignatureDoesNotMatch"), "accepts the credentials"),
        ("HEAD", (403, [], b""), "denies reading"),
        pytest.param("PUT", (403, [], b"<html>Blocked</html>"), "responded 403", marks=pytest.mark.full),
        pytest.param("HEAD", (500, [], b""), "responded 500", marks=pytest.mark.full),
    ],
)
def test_one_object_fails_alone_and_can_be_skipped(pair, method, response, reason):
    pair.target.tamper = lambda own, path, forward: response if own == method and "/bad" in path else forward()
    pair.put("bad", b"x")
    assert reason in await_failures(pair.source, pair.bucket, 1)["bad"]
    pair.put("good", b"x")
    assert eventually(lambda: pair.bodies("good") == [b"x"], 30)
    pair.ours.delete_object(Bucket=pair.bucket, Key="good")
    replication(pair.source, "skip", pair.bucket)
    assert eventually(lambda: pair.bodies("good") == [None, b"x"], 30)
    assert await_failures(pair.source, pair.bucket, 1).keys() == {"bad"}


def test_bad_credentials_fail_the_link(pair):
    pair.drain()
    pair.target.tamper = pair.target.tamper_bucket = lambda method, *_: (
        (403, [], b"") if method == "HEAD" else error(403, "SignatureDoesNotMatch")
    )
    pair.put("key", b"x")
    assert await_error(pair.source, pair.bucket, "rejects the credentials")["failures"] == []


@pytest.mark.full
@pytest.mark.apps
def test_minio_takes_full_metadata_accents_and_its_default_key(servers, tmp_path):
    source, _, authority = servers
    with running_minio(tmp_path / "minio") as minio, disguised(int(minio.url.rpartition(":")[2]), authority) as target:
        for may_read_default in (True, False):
            bucket = new_bucket(source)
            add(source, bucket, target, "--deletions", keys=KEYS)
            default = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "vault-key"}
            rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": default}]}
            minio.s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=rules)
            if not may_read_default:
                target.tamper_bucket = lambda _, path, forward: (
                    error(403, "AccessDenied") if "?encryption" in path else forward()
                )
            source.client().put_object(Bucket=bucket, Key="secret", Body=b"x", ServerSideEncryption="AES256")
            await_drained(source, bucket)
            assert minio.s3.head_object(Bucket=bucket, Key="secret")["SSEKMSKeyId"].endswith("vault-key")
            replication(source, "remove", bucket)
        bucket = new_bucket(source)
        replication(source, "add", bucket, f"{minio.url}/{bucket}", "--deletions", keys=KEYS)
        check_full_metadata(source, bucket, minio.s3, 2048 - len("x-amz-meta-m"))
        put_accented(source, bucket)
        await_drained(source, bucket)
        assert (
            minio.s3.head_object(Bucket=bucket, Key="accented")["ContentDisposition"].encode("latin-1") == DISPOSITION
        )
        replication(source, "remove", bucket)
