"""Replication between two Shale servers (docs/reference/replication.md)."""

import concurrent.futures
import contextlib
import datetime
import hashlib
import http.server
import json
import pathlib
import socket
import threading

import pytest
from helpers.access_site import Site, allow, deny
from helpers.alerts import assert_fire, scrape
from helpers.certificates import Authority
from helpers.names import unique
from helpers.problems import assert_problems
from helpers.replicating import (
    SECONDS,
    SUBRESOURCE,
    actions,
    add,
    admin,
    assert_same,
    attributes_of,
    await_drained,
    await_error,
    await_failures,
    await_link,
    counted,
    descriptor,
    error_of,
    heartbeat,
    hung,
    links,
    new_bucket,
    number,
    replication,
    send_change,
    start_server,
    upload_parts,
    versions,
)
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import Signer, base64_text, eventually, md5_text, request

MIB = 1 << 20
SIZES = {"empty": 0, "inline": 100, "packed": 40_000, "block": 700_000, "blocks": 6 * MIB + 1}
ENABLED = {"Status": "Enabled"}
RIGHTS = "ReplicateObject ReplicateDelete"
FAILING = "replication is failing"


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    folder = tmp_path_factory.mktemp("replication")
    started = [start_server(folder, name) for name in ("source", "target")]
    yield started
    for server in started:
        server.stop()


@pytest.fixture
def source(servers):
    return servers[0]


@pytest.fixture
def target(servers):
    return servers[1]


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    """A source and a target with HTTPS."""
    folder = tmp_path_factory.mktemp("secure")
    authority = Authority(folder)
    started = [start_server(folder, name, authority) for name in ("source", "target")]
    yield started
    for server in started:
        server.stop()


def versioned_bucket(host, name=None, **options):
    name = name or unique("bucket")
    host.client().create_bucket(Bucket=name, **options)
    host.client().put_bucket_versioning(Bucket=name, VersioningConfiguration=ENABLED)
    return name


def put_many(host, bucket, keys, body=b"data"):
    def put(key):
        assert request(host, "PUT", bucket, key, body=body).status == 200

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(put, keys))


def keys_in(host, bucket):
    return [entry["Key"] for entry in versions(host.client(), bucket)]


def status_of(host, bucket, key):
    head, get = (request(host, method, bucket, key).headers["x-amz-replication-status"] for method in ("HEAD", "GET"))
    return head if head == get else (head, get)


def connections_to(host):
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
    # A set, because the kernel repeats rows if other sockets come and go meanwhile.
    return len({row[1] for row in rows if row[2] == f"0100007F:{host.port:04X}" and row[3] in ("01", "02")})


def keys_of(user):
    return user.access_key, user.secret_key


def write_layouts(s3, bucket, prefix, noise, customer_key=None, **options):
    more = (customer_key or {}) | options
    for name, size in SIZES.items():
        s3.put_object(Bucket=bucket, Key=prefix + name, Body=noise[:size], **more)
    parts = {1: noise[: 5 * MIB], 7: noise[:300]}
    upload_parts(s3, bucket, f"{prefix}parts", parts, customer_key, ChecksumAlgorithm="SHA256", **options)
    upload_parts(s3, bucket, f"{prefix}empty part", {1: b""}, customer_key, **options)
    s3.copy_object(
        Bucket=bucket,
        Key=f"{prefix}copy",
        CopySource=f"{bucket}/{prefix}parts",
        **more,
        **{f"CopySource{name}": value for name, value in (customer_key or {}).items()},
    )


def write_appended(s3, bucket, key, noise, **options):
    s3.put_object(Bucket=bucket, Key=key, Body=noise[:1000], **options)
    s3.put_object(Bucket=bucket, Key=key, Body=noise[1000:200_000], WriteOffsetBytes=1000)


# --- what arrives ---


def test_existing_and_new_versions_of_every_layout_arrive_unchanged(source, target, noise):
    s3, bucket = source.client(), new_bucket(source)
    write_layouts(s3, bucket, "unversioned/", noise)
    write_appended(s3, bucket, "appended", noise)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration=ENABLED)
    s3.put_object(Bucket=bucket, Key="unversioned/inline", Body=b"second")
    s3.delete_object(Bucket=bucket, Key="unversioned/packed")
    assert status_of(source, bucket, "appended") is None

    said = add(source, bucket, target)
    assert "created the target bucket" in said and "enabled versioning of the target" in said
    write_layouts(s3, bucket, "new/", noise, Metadata={"colour": "red"}, ContentType="a/b", Tagging="a=1&b=")
    s3.put_object(Bucket=bucket, Key="../ü &?+%/./", Body=b"x", CacheControl="no-cache", ChecksumAlgorithm="SHA1")
    s3.put_object(Bucket=bucket, Key="cold", Body=b"x", StorageClass="STANDARD_IA", WebsiteRedirectLocation="/a")
    s3.delete_object(Bucket=bucket, Key="new/block")
    link = await_drained(source, bucket)
    assert len(assert_same(source, bucket, target)) == 22
    assert link["replicated_up_to"] and link["backlog"] == {"versions": 0, "bytes": 0, "failed": 0, "deletions": 0}
    assert [status_of(host, bucket, "appended") for host in (source, target)] == ["COMPLETED", "REPLICA"]
    assert "nothing was changed" in add(source, bucket, target)
    assert SECRET_KEY not in replication(source, "status", "--json") + source.log()
    assert source.metrics()["shale_replication_sent_bytes_total"] > 2 * sum(SIZES.values())


def test_tags_acls_and_locks_follow_their_changes(source, target):
    s3 = source.client()
    bucket = new_bucket(source, ObjectLockEnabledForBucket=True, ObjectOwnership="ObjectWriter")
    add(source, bucket, target)
    until = datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days=2)
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": until, "ObjectLockLegalHoldStatus": "ON"}
    named = {"Bucket": bucket, "Key": "key"}
    version = s3.put_object(**named, Body=b"data", Tagging="a=1", ACL="public-read", **lock)["VersionId"]
    await_drained(source, bucket)
    assert_same(source, bucket, target)
    assert error_of(target.client().delete_object, **named, VersionId=version)[0] == "AccessDenied"

    sent = source.metrics()["shale_replication_sent_bytes_total"]
    shorter = {"Mode": "GOVERNANCE", "RetainUntilDate": until - datetime.timedelta(days=1)}
    s3.put_object_tagging(**named, Tagging={"TagSet": [{"Key": "b", "Value": "2"}]})
    s3.put_object_acl(**named, ACL="private")
    s3.put_object_legal_hold(**named, LegalHold={"Status": "OFF"})
    s3.put_object_retention(**named, Retention=shorter, BypassGovernanceRetention=True)
    await_drained(source, bucket)
    assert_same(source, bucket, target)
    assert target.client().get_object_retention(**named)["Retention"] == shorter
    assert source.metrics()["shale_replication_sent_bytes_total"] == sent


def test_permanent_deletions_and_other_prefixes_stay_behind_unless_asked_for(source, target):
    s3, bucket = source.client(), new_bucket(source)
    add(source, bucket, target, "--prefix", "kept/")
    add(source, bucket, target, "--prefix", "mirrored/", "--deletions", "--storage-class", "STANDARD_IA")
    ids = {key: s3.put_object(Bucket=bucket, Key=key, Body=b"x")["VersionId"] for key in ("kept/a", "mirrored/a", "z")}
    await_drained(source, bucket)
    assert [(one["Key"], one["StorageClass"]) for one in versions(target.client(), bucket)] == [
        ("kept/a", "STANDARD"),
        ("mirrored/a", "STANDARD_IA"),
    ]
    assert status_of(source, bucket, "z") is None
    for key, version in ids.items():
        s3.delete_object(Bucket=bucket, Key=key, VersionId=version)
    await_drained(source, bucket)
    assert keys_in(target, bucket) == ["kept/a"]


def test_two_way_replication_converges_without_echoes(source, target):
    bucket = new_bucket(source)
    add(source, bucket, target)
    add(target, bucket, source)
    for host in (source, target):
        await_drained(host, bucket)
    before = [host.metrics()["shale_replication_sent_versions_total"] for host in (source, target)]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda host: put_many(host, bucket, ["a", "b"] * 3, host.url.encode()), (source, target)))
    for host in (source, target, source):
        await_drained(host, bucket)
    assert len(assert_same(source, bucket, target)) == 12
    after = [host.metrics()["shale_replication_sent_versions_total"] for host in (source, target)]
    assert after == [count + 6 for count in before]


# --- encryption ---


def test_encrypted_versions_of_every_layout_arrive_over_https(secure, noise):
    source, target = secure
    s3, bucket = source.client(), new_bucket(source)
    key = b"k" * 32
    customer_key = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": base64_text(key)}
    customer_key["SSECustomerKeyMD5"] = md5_text(key)
    for host in secure:
        admin(host, "kms", "key", "create", "shared")
    write_appended(s3, bucket, "appended", noise, ServerSideEncryption="AES256")
    add(source, bucket, target)
    write_layouts(s3, bucket, "s3/", noise, ServerSideEncryption="AES256")
    write_layouts(s3, bucket, "kms/", noise, ServerSideEncryption="aws:kms", SSEKMSKeyId="shared")
    write_layouts(s3, bucket, "c/", noise, customer_key)
    await_drained(source, bucket)
    listed = assert_same(source, bucket, target, customer_key=lambda key: customer_key if key[:2] == "c/" else {})
    assert len(listed) == 25
    assert error_of(target.client().get_object, Bucket=bucket, Key="c/inline")[0] == "InvalidRequest"


@pytest.mark.full
def test_a_version_waits_for_its_key_at_the_target(secure):
    source, target = secure
    bucket = new_bucket(source)
    admin(source, "kms", "key", "create", "late")
    assert "certificate" in replication(source, "add", bucket, f"{target.url}/{bucket}", status=1)
    add(source, bucket, target)
    source.client().put_object(Bucket=bucket, Key="k", Body=b"x", ServerSideEncryption="aws:kms", SSEKMSKeyId="late")
    assert "late" in await_failures(source, bucket, 1)["k"]
    admin(target, "kms", "key", "create", "late")
    await_drained(source, bucket)
    assert_same(source, bucket, target)


def test_data_keys_are_not_sent_over_http(source, new_server):
    # This target would accept the key, so only the source can refuse, in a retry too.
    target = new_server(flags=["--allow-sse-c-over-http"]).start()
    s3, bucket = source.client(), new_bucket(source)
    add(source, bucket, target)
    s3.put_object(Bucket=bucket, Key="secret", Body=b"x", ServerSideEncryption="AES256")
    s3.put_object(Bucket=bucket, Key="plain", Body=b"x")
    assert "only over HTTPS" in await_failures(source, bucket, 1)["secret"]
    assert keys_in(target, bucket) == ["plain"] and status_of(source, bucket, "secret") == "FAILED"
    assert "only over HTTPS" in replication(source, "status", bucket, status=1)
    assert eventually(lambda: FAILING in actions(source), SECONDS)
    assert FAILING in admin(source, "status", status=1) and bucket not in actions(source)
    replication(source, "remove", bucket)


@pytest.mark.full
def test_the_status_of_every_host_names_failing_replication(new_cluster, target):
    hosts = new_cluster(3, 1).start().hosts
    assert eventually(lambda: hosts[0].metrics()["shale_feature_level"] >= 11, SECONDS)
    bucket = new_bucket(hosts[0])
    add(hosts[0], bucket, target)
    await_drained(hosts[0], bucket)
    assert [actions(host) for host in hosts] == [""] * 3
    hosts[0].client().put_object(Bucket=bucket, Key="secret", Body=b"x", ServerSideEncryption="AES256")
    assert eventually(lambda: all(FAILING in actions(host) for host in hosts), SECONDS)
    replication(hosts[0], "set", bucket, "--pause")
    assert eventually(lambda: not any(actions(host) for host in hosts), SECONDS)


@pytest.mark.full
def test_the_status_names_credentials_of_an_abandoned_seal_key(new_server, target):
    source = new_server().start()
    bucket = new_bucket(source)
    add(source, bucket, target)
    replication(source, "set", bucket, "--pause")
    source.stop()
    (source.directories[0] / "seal-key").unlink()
    source.flags.append("--abandon-seal-key")
    assert "--new-credentials" in source.start().log()
    assert eventually(lambda: "--new-credentials" in actions(source), SECONDS)
    assert_problems(source, "replication_credentials_lost")
    replication(source, "set", bucket, "--new-credentials", "--resume")
    assert eventually(lambda: actions(source) == "", SECONDS)
    await_drained(source, bucket)


@pytest.mark.full
def test_a_target_that_encrypts_by_default_stores_no_plaintext(source, target, noise):
    s3, theirs, bucket = source.client(), target.client(), new_bucket(source)
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    theirs.create_bucket(Bucket=bucket)
    theirs.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    data = noise[::-1]  # no other test stores this
    write_appended(s3, bucket, "appended", data)
    add(source, bucket, target)
    write_layouts(s3, bucket, "", data)
    await_drained(source, bucket)
    assert versions(theirs, bucket) == versions(s3, bucket)
    for key in keys_in(source, bucket):
        ours, got = (client.get_object(Bucket=bucket, Key=key, ChecksumMode="ENABLED") for client in (s3, theirs))
        assert got["ServerSideEncryption"] == "AES256" and got["Body"].read() == ours["Body"].read(), key
        assert all(got[name] == ours[name] for name in ours if name.startswith("Checksum")), key
    files = [path for path in target.directories[0].rglob("*") if path.is_file()]
    assert not any(data[:64] in path.read_bytes() for path in files if path.exists())


# --- rights at the target ---


def test_a_limited_key_writes_only_what_its_policies_allow(source, target):
    s3, site = source.client(), Site([target])
    bucket = new_bucket(source, ObjectLockEnabledForBucket=True, ObjectOwnership="ObjectWriter")
    versioned_bucket(target, bucket, ObjectLockEnabledForBucket=True, ObjectOwnership="ObjectWriter")
    target.client().put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    user = site.user(
        allow(RIGHTS, f"{bucket}/*"),
        deny("PutObject", f"{bucket}/denied"),
        deny("ReplicateDelete", f"{bucket}/marker"),
        deny("PutObjectTagging", f"{bucket}/tagged"),
    )
    assert "releasing a legal hold" in add(source, bucket, target, keys=keys_of(user))
    s3.put_object(Bucket=bucket, Key="held", Body=b"x", ObjectLockLegalHoldStatus="ON")
    await_drained(source, bucket)
    s3.put_object_legal_hold(Bucket=bucket, Key="held", LegalHold={"Status": "OFF"})
    s3.put_object(Bucket=bucket, Key="denied", Body=b"x")
    s3.put_object(Bucket=bucket, Key="public", Body=b"x", ACL="public-read")
    s3.put_object(Bucket=bucket, Key="tagged", Body=b"x", Tagging="a=1")
    s3.delete_object(Bucket=bucket, Key="marker")
    replication(source, "skip", bucket)  # or the marker would wait for the others
    reasons = await_failures(source, bucket, 5)
    assert "denies s3:PutObject;" in reasons["denied"] and "denies s3:ReplicateDelete" in reasons["marker"]
    assert "s3:PutObjectTagging" in reasons["tagged"] and "s3:PutObjectLegalHold" in reasons["held"]
    assert "BlockPublicAcls" in reasons["public"]
    assert keys_in(target, bucket) == ["held"]
    assert target.client().get_object_legal_hold(Bucket=bucket, Key="held")["LegalHold"] == {"Status": "ON"}
    assert user.status("PUT", bucket, "key") == user.status("GET", bucket, "held") == 403

    target.client().delete_public_access_block(Bucket=bucket)
    assert "rejects the credentials" in replication(
        source, "set", bucket, "--new-credentials", keys=(ACCESS_KEY, "wrong"), status=1
    )
    replication(source, "set", bucket, "--new-credentials")
    await_drained(source, bucket)
    assert_same(source, bucket, target)
    site.close()


def test_the_receiver_refuses_what_no_client_could_store(target):
    site, bucket, data = Site([target]), versioned_bucket(target), b"data"
    signer = Signer(*keys_of(site.user(allow(RIGHTS, f"{bucket}/*"))))
    stranger = Signer(*keys_of(site.user(allow("PutObject GetObject DeleteObject ListBucket"))))
    version, _, incarnation, flags = heartbeat(target, bucket, signer=signer)
    assert (version, flags) == (2, 0b10011001)
    assert request(target, "GET", bucket, query=SUBRESOURCE, signer=stranger).status == 403

    def send(signer=signer, alter=lambda body: body, **fields):
        encoded = descriptor(fields.pop("expected", incarnation), data, **fields)
        answer = send_change(target, bucket, "key", encoded, data, signer, alter)
        return answer.code or answer.headers["x-shale-replication"]

    def flip(index):
        return lambda body: body[:index] + bytes([body[index] ^ 1]) + body[index:][1:]

    part = number(1) + number(3) + hashlib.md5(data).digest() + b"\0\0\0\0"
    for fields in (
        {"attributes": counted(attributes_of((b"content-type", b"a\r\nset-cookie: b")))},
        {"attributes": counted(attributes_of((b"x-amz-meta-a: b", b"c")))},
        {"attributes": counted(b"\1\5")},
        {"tags": counted(b"\1\1\7")},
        {"acl": counted(b"\1\1\7")},
        {"checksum": b"\x63\0\0"},
        {"checksum": b"\1\0\1a"},
        {"parts": b"\0\1" + part},
        {"etag": bytes(16) + b"\2"},
        {"size": number(5)},
        {"times": number(1 << 60) + b"\0"},
        {"stamp": number((1 << 63) - 1) + b"\1"},
        {"is_marker": b"\1"},
        {"encryption": b"\3\0\0\0\0", "key": counted(b"no envelope")},
        {"storage_class": counted(b"a\nb")},
        {"parts": b"\0\0trailing"},
    ):
        assert send(**fields) == "InvalidRequest", fields
    assert send(format=b"\1") == send(format=b"\3") == "NotImplemented"
    assert send(expected=incarnation ^ 1) == "PreconditionFailed"
    assert send(is_from_site=b"\1" + bytes(16)) == send(signer=stranger) == "AccessDenied"
    assert send(alter=flip(10)) == "XAmzContentSHA256Mismatch"
    assert send(alter=flip(-17)) == send(alter=flip(-1)) == "BadDigest"
    assert keys_in(target, bucket) == []

    assert send(attributes=counted(attributes_of((b"content-type", b"a/b"), (b"set-cookie", b"c")))) == "applied"
    got = request(target, "GET", bucket, "key")
    assert (got.body, got.headers["content-type"], got.headers["set-cookie"]) == (data, "a/b", None)


# --- administration ---


@contextlib.contextmanager
def other_service():
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_error(404)

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as service:
        threading.Thread(target=service.serve_forever, args=(0.02,), daemon=True).start()
        yield service
        service.shutdown()


def test_add_changes_nothing_if_it_cannot_succeed(source, target):
    s3, bucket, locked = source.client(), new_bucket(source), new_bucket(source, ObjectLockEnabledForBucket=True)
    site, unlocked, url = Site([target]), new_bucket(target), f"{target.url}/{bucket}"
    root = (ACCESS_KEY, SECRET_KEY)
    with socket.socket() as closed, other_service() as other:
        closed.bind(("127.0.0.1", 0))
        for words, keys, message in (
            ([bucket, f"http://127.0.0.1:{closed.getsockname()[1]}/{bucket}"], root, "check that it runs"),
            ([bucket, f"http://127.0.0.1:{target.admin_port}/{bucket}"], root, f"port {target.port}"),
            ([bucket, f"http://127.0.0.1:{other.server_port}/{bucket}"], root, "does not respond like an S3 service"),
            ([bucket, url], (ACCESS_KEY, "wrong"), "rejects the credentials"),
            ([bucket, url], keys_of(site.user(allow("PutObject"))), "s3:ReplicateObject"),
            ([bucket, url], keys_of(site.user(allow("ReplicateObject"))), "s3:ReplicateDelete"),
            ([bucket, url], keys_of(site.user(allow(RIGHTS))), "s3:PutBucketVersioning"),
            ([bucket, url], keys_of(site.user(allow(f"{RIGHTS} PutBucketVersioning"))), "s3:CreateBucket"),
            ([bucket, f"{source.url}/{bucket}"], root, "this bucket itself"),
            ([locked, f"{target.url}/{unlocked}"], root, "object lock"),
            (["missing", url], root, "no such bucket"),
            ([bucket, target.url], root, "name of a bucket"),
            ([bucket, f"{url}/prefix"], root, "without a prefix"),
            ([bucket, "ftp://host/bucket"], root, "http[s]://"),
            ([bucket, url, "--storage-class", "UNKNOWN"], root, "no such storage class"),
            ([bucket, url, "--rate-limit", "1KiB"], root, "at least 64 KiB"),
            ([bucket, url, "--region", "a/b"], root, "region"),
        ):
            assert message in replication(source, "add", *words, keys=keys, status=1), message
    assert "SHALE_TARGET_ACCESS_KEY" in replication(source, "add", bucket, url, keys=None, status=2)
    assert "hidden" not in replication(source, "add", bucket, "http://a:hidden@host/bucket", status=2)
    for action in ("resync", "remove"):
        assert "target" in replication(source, action, bucket, status=1)
    assert links(source, bucket) == links(source, locked) == []
    assert "Status" not in s3.get_bucket_versioning(Bucket=bucket)
    assert "Status" not in target.client().get_bucket_versioning(Bucket=unlocked)
    assert request(target, "HEAD", bucket).status == 404


def test_a_link_can_be_paused_resynchronized_and_removed(source, target, tmp_path):
    s3, bucket = source.client(), new_bucket(source)
    suspend = {"Bucket": bucket, "VersioningConfiguration": {"Status": "Suspended"}}
    add(source, bucket, target)
    replication(source, "set", bucket, "--pause", "--rate-limit", "1MiB")
    put_many(source, bucket, ["key"])
    link = await_link(source, bucket, lambda link: link["backlog"]["versions"] == 1)
    assert (link["state"], link["bytes_per_second"], link["drained"]) == ("paused", MIB, False)
    assert status_of(source, bucket, "key") == "PENDING"
    replication(source, "set", bucket, link["id"], "--resume", "--rate-limit", "off")
    await_drained(source, bucket)

    sent = source.metrics()
    replication(source, "resync", bucket)
    await_drained(source, bucket)
    names = [f"shale_replication_sent_{unit}_total" for unit in ("versions", "bytes")]
    assert [source.metrics()[name] - sent[name] for name in names] == [1, 0]

    code, message = error_of(s3.put_bucket_versioning, **suspend)
    assert code == "InvalidBucketState" and "replication configuration" in message
    (tmp_path / "shale.yaml").write_text(json.dumps({"buckets": {bucket: {"versioning": "suspended"}}}))
    assert "is replicated" in admin(source, "provision", "apply", tmp_path / "shale.yaml", status=1)
    replication(source, "remove", bucket, link["url"])
    s3.put_bucket_versioning(**suspend)
    assert links(source, bucket) == [] and keys_in(target, bucket) == ["key"]


@pytest.mark.full
def test_a_large_object_under_a_rate_limit_holds_up_no_small_one(source, target, noise):
    bucket = new_bucket(source)
    add(source, bucket, target, "--rate-limit", "128KiB")
    put_many(source, bucket, ["large"], noise)  # a minute at this rate
    put_many(source, bucket, [f"small-{number}" for number in range(20)])
    await_link(source, bucket, lambda link: link["backlog"]["versions"] == 1)
    assert [status_of(source, bucket, key) for key in ("large", "small-19")] == ["PENDING", "COMPLETED"]
    replication(source, "set", bucket, "--rate-limit", "off")
    await_drained(source, bucket, 30)
    assert_same(source, bucket, target)


# --- failures ---


@pytest.mark.full
def test_an_outage_is_reported_and_made_up_for(new_server, tmp_path):
    source, target = new_server().start(), new_server().start()
    bucket, other = new_bucket(source), new_bucket(source)
    for name in (bucket, other):
        add(source, name, target)
        await_drained(source, name)
    healthy = scrape([source])
    target.kill9()
    put_many(source, bucket, map(str, range(300)))
    written = datetime.datetime.now(datetime.UTC)
    link = await_error(source, bucket, "check that it runs")
    assert (link["state"], link["backlog"]) == (
        "failing",
        {"versions": 300, "bytes": 1200, "failed": 0, "deletions": 0},
    )
    assert datetime.datetime.fromisoformat(link["replicated_up_to"]) < written
    assert "300 versions" in replication(source, "status", bucket, status=1)
    assert eventually(lambda: FAILING in actions(source), SECONDS)
    assert eventually(lambda: source.metrics()["shale_replication_lag_seconds"] > 0, SECONDS)
    an_hour_later = {name: value + 3600 * ("_lag_" in name) for name, value in scrape([source]).items()}
    assert_fire(["ShaleReplicationFailing", "ShaleReplicationBehind"], healthy, an_hour_later, tmp_path)
    replication(source, "remove", other)

    source.kill9()
    source.start()
    port = target.port
    if target.start().port != port:
        pytest.skip("another test has taken the port")
    assert await_drained(source, bucket)["error"] is None
    assert versions(target.client(), bucket) == versions(source.client(), bucket)
    source.stop()


@pytest.mark.full
def test_a_hung_target_delays_no_request_no_other_link_and_no_shutdown(new_server, target, noise):
    source, stuck = new_server().start(), new_server().start()
    buckets = [new_bucket(source) for _ in range(12)]
    for bucket in buckets:
        add(source, bucket, stuck)
    for bucket in buckets:
        await_drained(source, bucket)
    with hung(stuck):
        for bucket in buckets:
            put_many(source, bucket, map(str, range(40)))
            put_many(source, bucket, "abc", noise[: 2 * MIB])
        add(source, buckets[0], target)
        assert eventually(lambda: len(keys_in(target, buckets[0])) == 43, SECONDS)
        assert 0 < connections_to(stuck) <= 96
        await_error(source, buckets[1], "check that it runs")
        source.stop()
    source.start()
    for bucket in buckets[1:]:
        await_drained(source, bucket)
        assert versions(stuck.client(), bucket) == versions(source.client(), bucket)
    source.stop()


@pytest.mark.full
def test_a_recreated_target_bucket_is_filled_again(source, target):
    theirs, bucket = target.client(), new_bucket(source)
    add(source, bucket, target)
    put_many(source, bucket, "abc")
    await_drained(source, bucket)

    def delete_bucket():
        for entry in versions(theirs, bucket):
            theirs.delete_object(Bucket=bucket, Key=entry["Key"], VersionId=entry["VersionId"])
        theirs.delete_bucket(Bucket=bucket)

    before = heartbeat(target, bucket)
    delete_bucket()
    versioned_bucket(target, bucket)
    after = heartbeat(target, bucket)
    assert after[1] == before[1] and after[2] != before[2]
    assert eventually(lambda: len(keys_in(target, bucket)) == 3, SECONDS)

    delete_bucket()
    assert await_error(source, bucket, "has no bucket")["replicated_up_to"] is None
    assert "created the target bucket" in add(source, bucket, target)
    await_drained(source, bucket)
    assert_same(source, bucket, target)


@pytest.mark.full
def test_a_backlog_survives_splits_and_the_loss_of_a_host(new_cluster, target):
    cluster = new_cluster(3, 1).start()
    host = cluster.hosts[0]
    assert eventually(lambda: host.metrics()["shale_feature_level"] >= 11, SECONDS)
    bucket = new_bucket(host)
    put_many(host, bucket, (f"{number:03}" for number in range(0, 300, 2)))
    add(host, bucket, target)
    await_drained(host, bucket)
    replication(host, "set", bucket, "--pause")
    put_many(host, bucket, (f"{number:03}" for number in range(1, 300, 2)))

    def split(key):
        path = f"/ranges/split?bucket={bucket}&key={key}"
        assert eventually(lambda: host.admin(path, "POST", SECONDS)[0] == 200, SECONDS)

    split("100")
    replication(host, "set", bucket, "--resume")
    split("200")
    await_drained(host, bucket)
    cluster.hosts[2].kill9()
    for key in ("050", "150", "250"):
        assert eventually(lambda key=key: request(host, "DELETE", bucket, key).status == 204, SECONDS)
    assert eventually(lambda: versions(target.client(), bucket) == versions(host.client(), bucket), SECONDS)
    assert len(keys_in(target, bucket)) >= 303
    await_drained(host, bucket)
