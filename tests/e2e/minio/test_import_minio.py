"""`shale import` from a real MinIO into three hosts, and the examples of docs/start/moving-from-minio.md."""

import datetime
import io
import itertools
import json
import os
import random
import re
import subprocess
import threading
import urllib.request
import zipfile

import pytest
from botocore.exceptions import ClientError
from helpers import rights_matrix
from helpers.cluster import Cluster
from helpers.console_client import send
from helpers.importing import (
    client_of,
    findings,
    inventory,
    put_history,
    put_parts,
    run_import,
    setting,
    start_import,
    total,
)
from helpers.manual import moving_script
from helpers.minio_process import KEYS, error_of, running_minio, statement
from helpers.objects import set_versioning
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import Signer, eventually

pytestmark = [pytest.mark.full, pytest.mark.apps]
MIB = 1 << 20


@pytest.fixture
def minio(tmp_path):
    with running_minio(tmp_path / "minio") as started:
        yield started


@pytest.fixture(scope="module")
def hosts(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("import"), 3, 1)
    try:
        yield cluster.start().hosts
    finally:
        cluster.kill9()


def run(minio, host, *words, **options):
    return run_import(minio.url, host, *words, keys=KEYS, **options)


def test_buckets_arrive_with_their_history_properties_and_settings(minio, hosts, noise):
    s3 = minio.s3
    s3.create_bucket(Bucket="history")
    put_history(s3, "history")
    s3.create_bucket(Bucket="plain")
    properties = {
        "ContentType": "text/x",
        "ContentLanguage": "de",
        "Metadata": {"a_b": "1", "ab": "2"},
        "Tagging": "a=b",
    }
    for key in ("a b+c/ö%41", "dir/", "dir-", "dir0/x"):
        s3.put_object(Bucket="plain", Key=key, Body=b"" if key.endswith("/") else b"x", **properties)
    s3.put_object(Bucket="plain", Key="reduced", Body=b"x", StorageClass="REDUCED_REDUNDANCY")
    s3.put_object(Bucket="plain", Key="streamed", Body=noise * 2 + b"x", **properties)
    s3.put_object(Bucket="plain", Key="sse-s3", Body=noise[:70000], ServerSideEncryption="AES256")
    s3.put_object(Bucket="plain", Key="sse-kms", Body=b"x", ServerSideEncryption="aws:kms", SSEKMSKeyId="vault-key")
    parts = [noise + b"x", noise[: 5 * MIB], b"end"]
    put_parts(s3, "plain", "parts", parts, **properties)
    put_parts(s3, "plain", "encrypted parts", parts[1:], ServerSideEncryption="AES256")
    minio.mc("ilm", "rule", "add", "old/plain", "--prefix", "tmp/", "--expire-days", "3")
    minio.mc("quota", "set", "old/plain", "--size", "1GiB")
    minio.mc("anonymous", "set", "download", "old/plain/dir0")
    minio.mc("tag", "set", "old/plain", "team=a")
    minio.mc("encrypt", "set", "sse-kms", "vault-key", "old/plain")
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket="locked", Key="free", Body=b"x")
    until = datetime.datetime.now(datetime.UTC).replace(microsecond=0) + datetime.timedelta(days=1)
    lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": until, "ObjectLockLegalHoldStatus": "ON"}
    s3.put_object(Bucket="locked", Key="held", Body=b"x", **lock)
    minio.mc("retention", "set", "--default", "compliance", "30d", "old/locked")

    # Without its key, the object must fail instead of arriving in clear.
    output = run(minio, hosts[0], "--final", status=1)
    assert [text.split(":")[0] for kind, text in findings(output) if kind != "differs"] == ["plain/sse-kms"]
    copied = hosts[2].client()
    assert error_of(copied.head_object, Bucket="plain", Key="sse-kms") == "404"
    assert hosts[0].admin("/kms/key/create?name=vault-key", "POST")[0] == 200
    assert total(run(minio, hosts[1], "--final", "--verify"), "versions copied") == 1

    for bucket in ("history", "plain", "locked"):
        assert inventory(copied, bucket) == inventory(s3, bucket)
        assert setting(copied, "bucket_versioning", bucket) == setting(s3, "bucket_versioning", bucket)
    assert setting(copied, "object_lock_configuration", "locked") == setting(s3, "object_lock_configuration", "locked")
    assert setting(copied, "bucket_tagging", "plain") == {"TagSet": [{"Key": "team", "Value": "a"}]}
    assert setting(copied, "bucket_lifecycle_configuration", "plain")["Rules"][0]["Expiration"] == {"Days": 3}
    assert "vault-key" in json.dumps(setting(copied, "bucket_encryption", "plain"))
    assert json.loads(hosts[2].admin("/buckets/quota?bucket=plain")[1])["quota"]["bytes"] == 1 << 30
    assert urllib.request.urlopen(f"{hosts[2].url}/plain/dir0/x", timeout=60).read() == b"x"
    assert total(run(minio, hosts[2], "--final"), "bucket settings written") == 0


def test_runs_that_are_killed_beside_a_writer_converge(minio, hosts):
    """More versions than a page of a listing holds, with a key that spans two pages."""
    s3, copied = minio.s3, hosts[1].client()
    s3.create_bucket(Bucket="busy")
    set_versioning(s3, "busy", "Enabled")

    def write(number):
        key = f"key-{number % 23}"
        if number % 7 == 0 and number >= 23:  # MinIO adds no marker to a key without versions
            s3.delete_object(Bucket="busy", Key=key)
        else:
            s3.put_object(Bucket="busy", Key=key, Body=str(number).encode())

    def listing(client):
        pages = list(client.get_paginator("list_object_versions").paginate(Bucket="busy"))
        return [
            [(one["Key"], one.get("ETag"), one["IsLatest"], one["LastModified"].replace(microsecond=0))
             for page in pages for one in page.get(kind, [])]
            for kind in ("Versions", "DeleteMarkers")
        ]  # fmt: skip

    def count():
        return 0 if error_of(copied.head_bucket, Bucket="busy") else sum(map(len, listing(copied)))

    for number in range(900):
        write(number)
    writer = threading.Thread(target=lambda: [write(number) for number in range(900, 1100)])
    writer.start()
    for host, goal in zip(hosts, (50, 300, 600), strict=True):
        with start_import(minio.url, host, "--parallel", 3, keys=KEYS) as process:
            assert eventually(lambda goal=goal: count() >= goal, 300)
            process.kill()
    writer.join()
    run(minio, hosts[0])
    assert listing(copied) == listing(s3) and count() == 1100
    assert total(run(minio, hosts[0]), "versions already present") == 1100


def test_users_keep_their_keys_and_exactly_their_rights(minio, hosts):
    mc = minio.mc
    minio.s3.create_bucket(Bucket="rights")
    for key in ("public", "secret"):
        minio.s3.put_object(Bucket="rights", Key=key, Body=b"x")
    for user in ("reader", "member", "gone", "special", "former"):
        mc("admin", "user", "add", "old", user, f"{user}-password")
    mc("admin", "user", "disable", "old", "gone")
    mc("admin", "policy", "create", "old", "no-secret", minio.policy_file(statement("Deny", "s3:*", "rights/secret")))
    unknown = statement("Deny", "s3:GetObject", "rights/${aws:SourceIp}")
    mc("admin", "policy", "create", "old", "by-address", minio.policy_file(unknown))
    mc("admin", "policy", "attach", "old", "readonly", "--user", "reader")
    mc("admin", "policy", "attach", "old", "readwrite", "by-address", "--user", "special")
    mc("admin", "group", "add", "old", "staff", "member", "gone")
    mc("admin", "policy", "attach", "old", "readwrite", "no-secret", "--group", "staff")
    mc("admin", "group", "add", "old", "alumni", "former")
    mc("admin", "policy", "attach", "old", "readwrite", "--group", "alumni")
    mc("admin", "policy", "attach", "old", "readwrite", "--user", "former")
    mc("admin", "group", "disable", "old", "alumni")
    limit = ["--policy", minio.policy_file(statement("Allow", "s3:GetObject", "rights/*"))]
    tomorrow = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=2)).strftime("%Y-%m-%d")
    accounts = {
        "full": ["member"],
        "limited": ["member", *limit, "--expiry", tomorrow],
        "off": ["member"],
        "of-root": [KEYS[0]],
    }
    for name, words in accounts.items():
        mc("admin", "user", "svcacct", "add", "old", *words, "--access-key", name, "--secret-key", f"{name}-password")
    mc("admin", "user", "svcacct", "disable", "old", "off")
    mc("admin", "cluster", "iam", "export", "old")
    archive = minio.folder / "old-iam-info.zip"

    run(minio, hosts[0], "--iam", archive, "--dry-run", status=3)
    assert json.loads(hosts[0].admin("/access")[1])["users"] == []
    for _ in range(2):
        output = run(minio, hosts[0], "--iam", archive, status=3)
        named = {text.split(":")[0] for _, text in findings(output)}
        assert named == {"policy by-address", "user former", "group alumni"}
    assert total(output, "users, groups, policies, keys") == 0

    def rights(url, name):
        s3 = client_of(url, name, f"{name}-password")
        return [
            error_of(s3.get_object, Bucket="rights", Key="public") is None,
            error_of(s3.get_object, Bucket="rights", Key="secret") is None,
            error_of(s3.list_objects_v2, Bucket="rights") is None,
            error_of(s3.put_object, Bucket="rights", Key="new", Body=b"") is None,
        ]

    for name in ("reader", "member", "gone", "former", *accounts):
        assert rights(hosts[2].url, name) == rights(minio.url, name), name
    assert rights(hosts[2].url, "limited") == [True, False, False, False]
    assert not any(rights(hosts[2].url, "special"))
    keys = json.loads(hosts[2].admin("/access/keys?user=member")[1])["keys"]
    assert [key["expires"][:10] for key in keys if key["access_key"] == "limited"] == [tomorrow]

    # The probes wrote this key on both sides, which the next import would report as a conflict.
    client_of(hosts[2].url, ACCESS_KEY, SECRET_KEY).delete_object(Bucket="rights", Key="new")
    mc("admin", "user", "svcacct", "rm", "old", "full")
    mc("admin", "user", "rm", "old", "reader")
    output = run(minio, hosts[0], "--iam", export_users(minio), status=3)
    leftovers = {text.split(":")[0] for _, text in findings(output) if "only the destination has it" in text}
    assert leftovers == {"key full", "key reader"}


def test_the_shell_blocks_of_the_manual_move_a_minio(minio, new_server):
    new = new_server().start()
    minio.s3.create_bucket(Bucket="photos")
    put_history(minio.s3, "photos")
    minio.mc("ilm", "rule", "add", "old/photos", "--expire-days", "30")
    minio.mc("admin", "user", "add", "old", "app", "app-password")
    minio.mc("admin", "policy", "attach", "old", "readwrite", "--user", "app")
    commands = moving_script(minio.url, KEYS, new)
    subprocess.run(["bash", "-c", commands], env=minio.environment, cwd=minio.folder, check=True, timeout=300)
    app = client_of(new.url, "app", "app-password")
    assert inventory(app, "photos") == inventory(minio.s3, "photos")
    assert setting(app, "bucket_lifecycle_configuration", "photos") is not None


def add_user(minio, name, *statements):
    minio.mc("admin", "user", "add", "old", name, f"{name}-password")
    if statements:
        minio.mc("admin", "policy", "create", "old", name, minio.policy_file(*statements))
        minio.mc("admin", "policy", "attach", "old", name, "--user", name)


def export_users(minio):
    minio.mc("admin", "cluster", "iam", "export", "old")
    return minio.folder / "old-iam-info.zip"


def put_policy(minio, bucket, *statements):
    minio.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": statements}))


def test_a_bucket_policy_gives_signed_users_no_new_rights(minio, new_server):
    new = new_server().start()
    add_user(minio, "wo1", statement("Allow", "s3:PutObject", "*"))
    for bucket in ("mixed", "named"):
        minio.s3.create_bucket(Bucket=bucket)
    private = [("mixed", "arn"), ("mixed", "wo1/a"), ("mixed", "condition"), ("named", "a")]
    for bucket, key in [*private, ("mixed", "public")]:
        minio.s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    by_name = {"StringEquals": {"aws:username": "wo1"}}
    put_policy(
        minio,
        "mixed",
        statement("Allow", "s3:GetObject", "mixed/arn", Principal={"AWS": "arn:aws:iam:::user/wo1"}),
        statement("Allow", "s3:GetObject", "mixed/public", Principal="*"),
        statement("Allow", "s3:GetObject", "mixed/${aws:username}/*", Principal="*"),
        statement("Allow", "s3:GetObject", "mixed/condition", Principal="*", Condition=by_name),
    )
    put_policy(minio, "named", statement("Allow", "s3:GetObject", "named/*", Principal={"AWS": "wo1"}))
    archive = export_users(minio)
    for _ in range(2):
        output = run(minio, new, "--iam", archive, "--final", status=3)
        assert [text.split(" is left out")[0].split(", so ")[0] for _, text in findings(output)] == [
            "mixed: in the bucket policy, statement 1",
            "mixed: in the bucket policy, statement 2 names a single key",
            "mixed: in the bucket policy, statement 3",
            "mixed: in the bucket policy, statement 4",
            "named: in the bucket policy, statement 1",
        ]
    for url in (minio.url, new.url):
        user = client_of(url, "wo1", "wo1-password")
        for bucket, key in private:
            assert error_of(user.get_object, Bucket=bucket, Key=key) == "AccessDenied", (url, key)
        assert urllib.request.urlopen(f"{url}/mixed/public", timeout=60).read() == b"x"


@pytest.mark.parametrize("is_trusted", [False, True])
def test_a_client_behind_a_proxy_gains_nothing(minio, new_server, is_trusted):
    new = new_server(flags=["--trusted-proxy", "127.0.0.1"] * is_trusted).start()
    networks = ["127.0.0.0/8", "192.0.2.0/24", "2001:db8::/32", "0.0.0.0/0"]
    cases = list(itertools.product(["Allow", "Deny"], ["IpAddress", "NotIpAddress"], networks))
    keys, statements = [], [statement("Allow", "s3:GetObject", "site/Deny*", Principal="*")]
    minio.s3.create_bucket(Bucket="site")
    for number, (effect, operator, network) in enumerate(cases):
        keys.append(f"{effect}{number}")
        minio.s3.put_object(Bucket="site", Key=keys[-1], Body=b"x")
        condition = {operator: {"aws:SourceIp": network}}
        statements.append(statement(effect, "s3:GetObject", f"site/{keys[-1]}", Principal="*", Condition=condition))
    put_policy(minio, "site", *statements)
    assert run(minio, new, "--iam", export_users(minio), "--final", status=3).count("--trusted-proxy") == len(cases)

    def readable(url, headers):
        port = int(url.rsplit(":", 1)[1])
        return {key for key in keys if send(port, "GET", f"/site/{key}", headers=headers).status == 200}

    # Each with the address that Shale can rely on if it trusts the proxy.
    for headers, verified in [
        ({}, "127.0.0.1"),
        ({"X-Forwarded-For": "192.0.2.7"}, "192.0.2.7"),
        ({"X-Forwarded-For": "192.0.2.7:4711"}, "192.0.2.7"),
        ({"X-Forwarded-For": "2001:db8::7"}, "2001:db8::7"),
        ({"X-Forwarded-For": "192.0.2.7, 198.51.100.7"}, "198.51.100.7"),
        ({"X-Forwarded-For": "198.51.100.7", "X-Real-IP": "192.0.2.7"}, "198.51.100.7"),
        ({"X-Real-IP": "192.0.2.7"}, "127.0.0.1"),
        ({"Forwarded": "proto=http;For=192.0.2.7"}, "192.0.2.7"),
        ({"Forwarded": 'for="[2001:db8::7]:4711"'}, "2001:db8::7"),
    ]:
        honest = readable(minio.url, {"X-Forwarded-For": verified} if is_trusted else {})
        for later in re.findall(r"[\d.]{7,}", " ".join(headers.values()))[1:]:  # which MinIO ignores
            honest &= readable(minio.url, {"X-Forwarded-For": later})
        assert readable(new.url, headers) == readable(minio.url, headers) & honest != set(), headers


def test_parts_are_judged_by_their_own_headers(minio, new_server):
    new, policies = new_server().start(), {}
    required = {
        "x-amz-storage-class": "STANDARD",
        "x-amz-server-side-encryption": "AES256",
        "RequestObjectTag/team": "a",
    }
    for number, (key, value) in enumerate(required.items()):
        is_sent, is_missing = {"StringEquals": {f"s3:{key}": [value]}}, {"Null": {f"s3:{key}": [True]}}
        policies[f"allow{number}"] = [statement("Allow", "s3:PutObject", "*", Condition=is_sent)]
        for name, condition in ("sent", is_sent), ("missing", is_missing):
            denial = statement("Deny", "s3:PutObject", "*", Condition=condition)
            policies[f"{name}{number}"] = [statement("Allow", "s3:*", "*"), denial]
    add_users(minio, policies)
    minio.s3.create_bucket(Bucket="app")
    run(minio, new, "--iam", export_users(minio), "--final")

    def uploaders(url, root):
        options = {"StorageClass": "STANDARD", "ServerSideEncryption": "AES256", "Tagging": "team=a"}
        upload = root.create_multipart_upload(Bucket="app", Key="k", **options)["UploadId"]
        part = ("app", "PUT", "k", f"partNumber=1&uploadId={upload}", {}, "x")
        return {name for name in policies if rights_matrix.allowed(url, Signer(name, f"{name}-password"), [part])[0]}

    assert uploaders(new.url, new.client()) == uploaders(minio.url, minio.s3) == {"sent0", "sent1", "sent2"}


def test_a_deny_waits_for_the_final_run_and_a_403_names_its_remedy(minio, new_server):
    new = new_server().start()
    copied = new.client()
    minio.s3.create_bucket(Bucket="guarded")
    insecure = {"Bool": {"aws:SecureTransport": "false"}}
    deny = statement("Deny", "s3:*", "guarded*", Principal="*", Condition=insecure)
    put_policy(minio, "guarded", deny | {"Resource": ["arn:aws:s3:::guarded", "arn:aws:s3:::guarded/*"]})
    for key in ("first", "second"):
        minio.s3.put_object(Bucket="guarded", Key=key, Body=b"x")
        output = run(minio, new, status=3)
        assert total(output, "versions copied") == 1 and "policy is deferred until a run with --final" in output

    reads = [statement("Allow", action, "*") for action in ("s3:Get*", "s3:List*")]
    add_user(minio, "lister", reads[1])
    add_user(minio, "reader", *reads)
    add_user(minio, "importer", *reads, {"Effect": "Allow", "Action": ["admin:GetBucketQuota"]})

    def final(user, status):
        return run_import(minio.url, new, "--final", keys=(user, f"{user}-password"), status=status)

    assert re.search("403 to GetBucketVersioning .*; allow s3:GetBucketVersioning for", final("lister", 1))
    assert "403 to GetBucketQuota (AccessDenied); allow admin:GetBucketQuota for" in final("reader", 1)
    assert setting(copied, "bucket_policy", "guarded") is None
    assert "now also applies to signed users" in final("importer", 3)
    assert error_of(copied.get_object, Bucket="guarded", Key="first") == "AccessDenied"

    assert re.search("destination responded 403 to HeadBucket; .*delete that policy", final("importer", 1))
    copied.delete_bucket_policy(Bucket="guarded")
    assert ["now also applies" in text for _, text in findings(final("importer", 3))] == [True]
    assert setting(copied, "bucket_policy", "guarded") is not None


def test_users_keep_exactly_their_rights_on_versions(minio, new_server):
    new = new_server().start()
    tagging = [f"s3:{verb}ObjectTagging" for verb in ("Get", "Put", "Delete")]
    plain = ["s3:GetObject", "s3:DeleteObject", *tagging]
    forms = [action.replace("Object", "ObjectVersion") for action in plain]
    everything = statement("Allow", "s3:*", "*")
    anywhere = {"Resource": everything["Resource"]}
    users = {
        "plain": [everything | {"Action": [*plain, "s3:ListBucket"]}],
        "forms": [everything | {"Action": [*forms, "s3:ListBucketVersions"]}],
        "denied": [everything, {"Effect": "Deny", "Action": plain} | anywhere],
        "denied-forms": [everything, {"Effect": "Deny", "Action": forms[:2]} | anywhere],
        "vague": [everything | {"Action": ["s3:*Version"]}],
        "reader": [],
    }
    for name, statements in users.items():
        add_user(minio, name, *statements)
    minio.mc("admin", "policy", "attach", "old", "readonly", "--user", "reader")
    limit = ["--policy", minio.policy_file(statement("Allow", "s3:GetObject", "*"))]
    minio.mc(
        "admin", "user", "svcacct", "add", "old", "plain", *limit, "--access-key", "key", "--secret-key", "key-password"
    )
    minio.s3.create_bucket(Bucket="versions")
    set_versioning(minio.s3, "versions", "Enabled")
    run(minio, new, "--iam", export_users(minio))

    def rights(url, root, name):
        s3, current = client_of(url, name, f"{name}-password"), {"Bucket": "versions", "Key": name}
        version = current | {"VersionId": root.put_object(**current, Body=b"x")["VersionId"]}
        errors = [
            error_of(s3.get_object, **current),
            error_of(s3.get_object, **version),
            error_of(s3.put_object_tagging, **version, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]}),
            error_of(s3.get_object_tagging, **version),
            error_of(s3.delete_object_tagging, **version),
            error_of(s3.list_object_versions, Bucket="versions"),
            error_of(s3.delete_object, **version),
        ]
        return [error is None for error in errors]

    expected = {name: rights(minio.url, minio.s3, name) for name in (*users, "key")}
    assert {name: rights(new.url, new.client(), name) for name in expected} == expected
    assert all(expected["plain"]) and expected["reader"] == [True, True] + [False] * 5


def add_users(minio, policies):
    """A user and a policy for each name, with one command."""
    files = {
        "policies": {name: {"Version": "2012-10-17", "Statement": one} for name, one in policies.items()},
        "users": {name: {"secretKey": f"{name}-password", "status": "enabled"} for name in policies},
        "user_mappings": {name: {"version": 1, "policy": name} for name in policies},
    }
    with zipfile.ZipFile(minio.folder / "generated.zip", "w") as archive:
        for name, content in files.items():
            archive.writestr(f"iam-assets/{name}.json", json.dumps(content))
    minio.mc("admin", "cluster", "iam", "import", "old", "generated.zip")


def compare_rights(minio, new, signer, rows, reports):
    """The requests that only Shale allows, those that only MinIO allows without a report, and MinIO's outcomes."""
    before, after = (rights_matrix.allowed(url, signer, rows) for url in (minio.url, new.url))
    wrong = [
        ("gained" if now else "lost", *row[:5])
        for row, then, now in zip(rows, before, after, strict=True)
        if now != then
        and (now or not any("--trusted-proxy" not in text or "x-forwarded-for" in row[4] for text in reports))
    ]
    return wrong, before


def visible_buckets(url, name):
    try:
        return {bucket["Name"] for bucket in client_of(url, name, f"{name}-password").list_buckets()["Buckets"]}
    except ClientError as error:
        assert error.response["Error"]["Code"] == "AccessDenied"
        return set()


SEEDS = range(int(os.environ.get("SHALE_SEED_BASE", 1)), 1 << 32)[: int(os.environ.get("SHALE_SEEDS", 1))]


@pytest.mark.parametrize("seed", SEEDS)
def test_generated_policies_gain_nothing_and_lose_only_what_is_reported(minio, new_server, seed):
    new, everything = new_server().start(), statement("Allow", "s3:*", "*")
    exact = {
        "intern": [everything, statement("Deny", "s3:*", "app/*")],
        "nightly": [statement("Allow", "s3:*", "app/*")],
        "tagger": [statement("Allow", "s3:PutObject", "app/*")],
        "untagger": [everything, statement("Deny", "s3:PutObjectTagging", "app/*")],
        "locator": [statement("Allow", "s3:GetBucketLocation", "*")],
        "suffix": [statement("Allow", "s3:*", "*-logs")],
        "keeper": [everything, statement("Deny", "s3:PutBucketPolicy", "app")],
        "tenant": [statement("Allow", "s3:*", "app/${aws:userid}/*")],
    }
    generator = random.Random(seed)
    policies = exact | {f"user{number}": rights_matrix.generate_policy(generator) for number in range(60)}
    add_users(minio, policies)
    owners = {name: name for name in policies}
    for name in ("tenant", "nightly", "user1", "user2"):
        limit = [] if name == "tenant" else ["--policy", minio.policy_file(*rights_matrix.generate_policy(generator))]
        keys = ["--access-key", f"{name}-key", "--secret-key", f"{name}-key-password"]
        minio.mc("admin", "user", "svcacct", "add", "old", name, *limit, *keys)
        owners[f"{name}-key"] = name
    rights_matrix.fill(minio.s3, "app", policies)
    rights_matrix.fill(minio.s3, "web-logs")
    lines = findings(run(minio, new, "--iam", export_users(minio), "--final", status=3))
    reported = {text.split(":")[0].split()[1] for _, text in lines if "--trusted-proxy" not in text}
    assert not [line for line in lines if ": statement " not in line[1]]
    assert not reported & set(exact) and len(reported) < len(owners) * 0.6

    wrong, outcomes = {}, []
    for name, owner in owners.items():
        rows = rights_matrix.requests("app", rights_matrix.FOLDERS, owner) + rights_matrix.requests("web-logs", [""])
        signer = Signer(name, f"{name}-password")
        reports = [text for _, text in lines if text.split(":")[0].split()[1] in (name, owner)]
        wrong[name], before = compare_rights(minio, new, signer, rows, reports)
        outcomes += before
        then, now = (visible_buckets(url, name) for url in (minio.url, new.url))
        if now - then or (then - now and not {name, owner} & reported):
            wrong[name].append(("ListBuckets", then, now))
    assert not any(wrong.values()), "\n".join(
        f"{name} {policies[owners[name]]}: {rows[:4]}" for name, rows in wrong.items() if rows
    )
    assert 0.2 < sum(outcomes) / len(outcomes) < 0.8
    # MinIO has no public access block, which in Shale decides what can be public.
    keeper = client_of(new.url, "keeper", "keeper-password")
    assert error_of(keeper.delete_public_access_block, Bucket="app") == "AccessDenied"


@pytest.mark.parametrize("seed", SEEDS)
def test_generated_bucket_policies_gain_nothing_and_lose_only_what_is_reported(minio, new_server, seed):
    new, generator = new_server().start(), random.Random(seed)
    policies = {
        f"open{number}": rights_matrix.generate_bucket_policy(generator, f"open{number}") for number in range(16)
    }
    for number, (bucket, statements) in enumerate(policies.items()):
        rights_matrix.fill(minio.s3, bucket, versioned=number % 2 == 0)
        put_policy(minio, bucket, *statements)
    add_user(minio, "nobody", statement("Allow", "s3:GetObject", "elsewhere/*"))
    lines = findings(run(minio, new, "--iam", export_users(minio), "--final", status=3))
    reported = {text.split(":")[0] for _, text in lines if "--trusted-proxy" not in text}
    assert reported < set(policies)
    for number, bucket in enumerate(policies):
        # The bucket can be neither created nor deleted. Requests for versions are compared where there can be any.
        rows = [row for row in rights_matrix.requests(bucket, ["", "home/"]) if row[1] == "HEAD" or row[2] or row[3]]
        rows = [row for row in rows if number % 2 == 0 or not re.search("versions|versionId", row[3])]
        wrong, public = compare_rights(
            minio, new, None, rows, [text for _, text in lines if text.startswith(f"{bucket}:")]
        )
        signed = rights_matrix.allowed(new.url, Signer("nobody", "nobody-password"), rows)
        wrong += [("signed", *row[:5]) for row, now, then in zip(rows, signed, public, strict=True) if now and not then]
        assert not wrong, (policies[bucket], wrong[:4])


@pytest.mark.parametrize("versioned", [False, True])
def test_a_key_that_minio_stops_listing_is_not_deleted(minio, new_server, versioned):
    new, s3 = new_server().start(), minio.s3
    copied = new.client()
    s3.create_bucket(Bucket="app")
    if versioned:
        set_versioning(s3, "app", "Enabled")
    for key in ("photo/same", "photo/changed", "photo/deleted", "gone"):
        last = s3.put_object(Bucket="app", Key=key, Body=b"old")
    s3.delete_object(Bucket="app", Key="photo/deleted")
    run(minio, new)
    expected = inventory(copied, "app")
    s3.put_object(Bucket="app", Key="photo/changed", Body=b"new")
    s3.put_object(Bucket="app", Key="photo", Body=b"x")
    s3.delete_object(Bucket="app", Key="gone", **({"VersionId": last["VersionId"]} if versioned else {}))

    output = run(minio, new, "--final", "--delete", status=1)
    assert sorted((text.split(":")[0], kind) for kind, text in findings(output) if "does not list it" in text) == [
        ("app/photo/changed", "skipped"),
        *[("app/photo/deleted", "differs")] * versioned,
        ("app/photo/same", "differs"),
    ]
    del expected["gone"]
    assert inventory(copied, "app") == expected | {"photo": inventory(s3, "app")["photo"]}


def test_a_copied_multipart_object_and_encrypted_folders_arrive(minio, new_server, noise):
    new, s3 = new_server().start(), minio.s3
    assert new.admin("/kms/key/create?name=vault-key", "POST")[0] == 200
    s3.create_bucket(Bucket="app")
    s3.upload_fileobj(io.BytesIO(noise + b"x"), "app", "staged", ExtraArgs={"ChecksumAlgorithm": "CRC32"})
    s3.copy_object(Bucket="app", Key="final", CopySource="app/staged")
    assert "-" in s3.head_object(Bucket="app", Key="final", ChecksumMode="ENABLED")["ChecksumCRC32"]
    expected = {"final": noise + b"x", "s3/": b"", "s3-data/": b"data", "kms/": b""}
    for key in ("s3/", "s3-data/"):
        s3.put_object(Bucket="app", Key=key, Body=expected[key], ServerSideEncryption="AES256")
    s3.put_object(Bucket="app", Key="kms/", ServerSideEncryption="aws:kms", SSEKMSKeyId="vault-key")
    for count in (5, 0):
        assert total(run(minio, new, "--final", "--verify"), "versions copied") == count
    for key, data in expected.items():
        response = new.client().get_object(Bucket="app", Key=key)
        assert response["Body"].read() == data and ("ServerSideEncryption" in response) == key.endswith("/")


def test_the_loss_of_anonymous_access_to_a_bucket_policy_is_reported(minio, new_server):
    for bucket, action in (("wide", "s3:*"), ("narrow", "s3:ListBucket")):
        minio.s3.create_bucket(Bucket=bucket)
        put_policy(minio, bucket, statement("Allow", action, f"{bucket}*", Principal="*"))
    assert urllib.request.urlopen(f"{minio.url}/wide?policy", timeout=60).status == 200
    output = run(minio, new_server().start(), "--final", status=3)
    assert [(kind, text.split(":")[0]) for kind, text in findings(output) if "can no longer use" in text] == [
        ("differs", "wide")
    ] * 3
