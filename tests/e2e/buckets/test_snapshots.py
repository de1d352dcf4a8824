"""Snapshots of buckets (docs/use/snapshots.md, docs/reference/snapshots.md)."""

import concurrent.futures
import datetime
import json
import os
import shlex
import shutil
import subprocess
import threading
import urllib.request

import pytest
from helpers import aws_cli, gcs, webhdfs
from helpers.access_site import Request, Site, allow, deny
from helpers.admin_api import checked_call
from helpers.alerts import assert_fire, await_metrics, scrape
from helpers.backups import destroy_replicas, restore
from helpers.certificates import Authority
from helpers.commands import admin, shale
from helpers.console_client import Console
from helpers.key_management import sse_kms, wait_for, write_keys
from helpers.key_ranges import split
from helpers.ledger import content
from helpers.names import unique
from helpers.offline import fsck
from helpers.problems import assert_problems
from helpers.programs import program
from helpers.receivers import Webhook, targets
from helpers.server import ACCESS_KEY, SECRET_KEY, Server
from helpers.snapshots import contents, keys_of, take
from helpers.usage import punched
from helpers.wire import Connection, encode_path, eventually, md5_text, request

MIB = 1 << 20
DOMAIN = "s3.shale.test"
EVERYBODY = {"Principal": "*"}
SSE_C = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    folder = tmp_path_factory.mktemp("snapshots")
    one = Server(folder / "drive", folder / "server.log", ["--domain", DOMAIN, *webhdfs.LISTENER, *gcs.LISTENER])
    yield one.start()
    one.stop()


@pytest.fixture(scope="module")
def s3(server):
    return server.client()


@pytest.fixture
def site(server):
    one = Site([server])
    yield one
    one.close()


def snapshot(host, *words, **more):
    return admin(host, "snapshot", *words, **more)


def listed(host, bucket):
    return checked_call(host, "GET", "/snapshots", bucket=bucket)["buckets"][0]


def names(host, bucket):
    return [one["name"] for one in listed(host, bucket)["snapshots"]]


def write(host, bucket, objects):
    """A body of None deletes the key."""

    def send(keys):
        with Connection(host) as connection:
            for key in keys:
                method = "DELETE" if objects[key] is None else "PUT"
                assert connection.request(method, encode_path(bucket, key), body=objects[key] or b"").status < 300

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(send, [list(objects)[first::8] for first in range(min(8, len(objects)))]))


def put_parts(s3, bucket, key, parts, **more):
    where = {"Bucket": bucket, "Key": key}
    where["UploadId"] = s3.create_multipart_upload(**where, **more)["UploadId"]
    tags = [s3.upload_part(**where, PartNumber=n, Body=part)["ETag"] for n, part in enumerate(parts, 1)]
    done = [{"PartNumber": n, "ETag": tag} for n, tag in enumerate(tags, 1)]
    s3.complete_multipart_upload(**where, MultipartUpload={"Parts": done})
    return b"".join(parts)


def anonymous(host, bucket, key=None):
    try:
        with urllib.request.urlopen(host.url + encode_path(bucket, key)) as response:
            return response.status
    except urllib.error.HTTPError as error:
        return error.code


# --- the alias ---


def test_the_alias_has_the_objects_as_they_were(server, s3, bucket, noise):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 9}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    objects = {"dir/kept": b"kept", "dir/replaced": noise[:100_000], "gone": b"gone"}
    write(server, bucket, objects)
    objects["parts"] = put_parts(s3, bucket, "parts", [noise[: 5 * MIB], b"tail"])
    objects["tagged"] = b"tagged"
    live_id = s3.put_object(Bucket=bucket, Key="tagged", Body=b"tagged", Tagging="a=1", Metadata={"m": "1"})[
        "VersionId"
    ]
    assert f"{bucket}-monday-s3alias" in snapshot(server, "create", bucket, "monday")
    alias = f"{bucket}-monday-s3alias"
    write(server, bucket, {"dir/replaced": b"new", "gone": None, "parts": None, "later/key": b"later"})
    s3.put_object_tagging(Bucket=bucket, Key="tagged", Tagging={"TagSet": [{"Key": "a", "Value": "2"}]})
    s3.create_multipart_upload(Bucket=bucket, Key="upload")

    assert contents(server, alias) == objects
    page = s3.list_objects(Bucket=alias, Delimiter="/", MaxKeys=2)
    assert (page["Name"], page["CommonPrefixes"], page["NextMarker"]) == (alias, [{"Prefix": "dir/"}], "gone")
    pages = s3.get_paginator("list_object_versions").paginate(Bucket=alias, PaginationConfig={"PageSize": 2})
    versions = [(one["Key"], one["VersionId"], one["IsLatest"]) for page in pages for one in page["Versions"]]
    assert versions == [(key, "null", True) for key in sorted(objects)]
    assert request(server, "GET", alias, query=[("list-type", "2"), ("metadata", "true")]).all("Contents/UserTags") == [
        "a=1"
    ]
    assert "Status" not in s3.get_bucket_versioning(Bucket=alias)
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=alias)
    assert alias not in [one["Name"] for one in s3.list_buckets()["Buckets"]]

    head = s3.head_object(Bucket=alias, Key="tagged", VersionId="null")
    assert head["Metadata"] == {"m": "1"} and not {"VersionId", "Expiration"} & set(head)
    assert s3.get_object_tagging(Bucket=alias, Key="tagged")["TagSet"] == [{"Key": "a", "Value": "1"}]
    assert request(server, "GET", alias, "tagged", [("versionId", live_id)]).code == "NoSuchVersion"
    assert request(server, "GET", alias, "tagged", headers={"if-none-match": head["ETag"]}).status == 304
    assert request(server, "GET", alias, "later/key").code == "NoSuchKey"
    assert s3.get_object(Bucket=alias, Key="parts", PartNumber=2)["Body"].read() == b"tail"
    assert s3.get_object(Bucket=alias, Key="dir/replaced", Range="bytes=5-9")["Body"].read() == noise[5:10]
    parts = s3.get_object_attributes(Bucket=alias, Key="parts", ObjectAttributes=["ObjectParts"])["ObjectParts"]
    assert parts["TotalPartsCount"] == 2
    signed = server.client(signature_version="s3v4").generate_presigned_url(
        "get_object", {"Bucket": alias, "Key": "gone"}
    )
    with urllib.request.urlopen(signed) as response:
        assert response.read() == b"gone"
    with Connection(server) as connection:
        assert connection.request("GET", "/gone", headers={"host": f"{alias}.{DOMAIN}"}).body == b"gone"

    assert snapshot(server, "diff", bucket, "monday").split() == (
        "modified dir/replaced removed gone added later/key removed parts modified tagged".split()
    )
    take(server, bucket, "tuesday")
    assert snapshot(server, "diff", bucket, "tuesday") == "no differences\n"
    assert (
        json.loads(snapshot(server, "diff", bucket, "tuesday", "monday", "--prefix=g", "--json"))["change"] == "added"
    )
    snapshot(server, "delete", bucket, "monday")
    assert request(server, "GET", alias, "gone").code == "NoSuchBucket"


def test_no_request_to_an_alias_reaches_the_live_bucket(server, s3, bucket):
    write(server, bucket, {"key": b"old"})
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "live", "Value": "live"}]})
    alias = take(server, bucket)
    write(server, bucket, {"key": b"live"})
    of_buckets = (
        "accelerate acl cors encryption lifecycle location logging notification object-lock ownershipControls policy "
        "policyStatus publicAccessBlock replication requestPayment tagging uploads versioning versions website"
    )
    for name in of_buckets.split():
        response = request(server, "GET", alias, query=[(name, "")])
        assert response.status in (200, 404) and b"live" not in response.body, name
    refused = [
        ("DELETE", None, []),
        ("POST", None, [("delete", "")]),
        ("POST", None, []),
        ("PUT", "key", []),
        ("DELETE", "key", []),
    ]
    refused += [("PUT", None, [(name, "")]) for name in ("acl", "policy", "tagging", "versioning", "lifecycle")]
    refused += [("PUT", "key", [(name, "")]) for name in ("acl", "tagging", "retention", "renameObject")]
    refused += [
        ("DELETE", None, [("tagging", "")]),
        ("POST", "key", [("uploads", "")]),
        ("GET", None, [("events", "s3:ObjectCreated:*")]),
    ]
    for method, key, query in refused:
        response = request(server, method, alias, key, query, {"content-md5": md5_text(b"")})
        assert response.code == "MethodNotAllowed", (method, key, query)
        assert "snapshot" in response.text("Message")
    assert request(server, "PUT", alias, "copy", headers={"x-amz-copy-source": f"{bucket}/key"}).status == 405
    assert request(server, "PUT", alias).code == "InvalidBucketName"

    fs, google = webhdfs.WebHdfs(server), gcs.Client.with_secret(server)
    for response in (
        *(fs.call(op, f"/{alias}/key") for op in ("OPEN", "GETFILESTATUS", "CREATE", "DELETE")),
        fs.call("LISTSTATUS", f"/{alias}"),
        google.get(alias, "key", alt="media"),
        google.put(alias, "key"),
        google.call("GET", f"/{alias}/key"),
        google.call("POST", f"{gcs.path_of(alias, 'key')}/copyTo/b/{bucket}/o/copy", {}),
    ):
        assert response.status == 400 and b"snapshot" in response.body, response
    assert b"has snapshots" in fs.call("DELETE", f"/{bucket}", recursive="true").body
    assert (contents(server, bucket), contents(server, alias)) == ({"key": b"live"}, {"key": b"old"})


def test_copies_come_from_the_snapshot_in_any_range(new_cluster, tmp_path, noise):
    authority = Authority(tmp_path)
    certificate, private = authority.give("both", 1)
    cluster = new_cluster(3, 1, ["--tls-cert", str(certificate), "--tls-key", str(private)])  # for SSE-C
    for host in cluster.hosts:
        host.ca = authority.certificate
    cluster.start().wait_until_whole()
    server = cluster.hosts[0]
    s3 = server.client()
    s3.create_bucket(Bucket="data")
    s3.put_object(Bucket="data", Key="a", Body=noise[:50_000], Tagging="t=old")
    s3.put_object(Bucket="data", Key="b", Body=b"secret", **SSE_C)
    whole = put_parts(s3, "data", "c", [noise[: 5 * MIB], b"tail"])
    split(server, "data", "m")
    alias = take(server, "data")
    s3.copy_object(Bucket="data", Key="shared", CopySource=f"{alias}/a")
    s3.put_object_tagging(Bucket="data", Key="a", Tagging={"TagSet": [{"Key": "t", "Value": "new"}]})
    s3.delete_object(Bucket="data", Key="b")
    s3.put_object(Bucket="data", Key="c", Body=b"new")
    for key in ("a", "near", "z"):
        s3.copy_object(Bucket="data", Key=key, CopySource=f"{alias}/a")
    for key in ("a", "near", "shared", "z"):
        assert s3.get_object(Bucket="data", Key=key)["Body"].read() == noise[:50_000]
        assert s3.get_object_tagging(Bucket="data", Key=key)["TagSet"] == [{"Key": "t", "Value": "old"}]
    assert s3.get_object(Bucket=alias, Key="b", **SSE_C)["Body"].read() == b"secret"
    for key in ("c", "zc"):
        s3.copy_object(Bucket="data", Key=key, CopySource=f"{alias}/c")
        assert s3.get_object(Bucket="data", Key=key)["Body"].read() == whole
    where = {"Bucket": "data", "Key": "zp", "UploadId": s3.create_multipart_upload(Bucket="data", Key="zp")["UploadId"]}
    part = s3.upload_part_copy(**where, PartNumber=1, CopySource=f"{alias}/c", CopySourceRange="bytes=3-9")
    s3.complete_multipart_upload(
        **where, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["CopyPartResult"]["ETag"]}]}
    )
    assert s3.get_object(Bucket="data", Key="zp")["Body"].read() == whole[3:10]


def test_a_long_name_gets_a_shortened_alias(server, s3):
    bucket = unique("a.b" + "c" * 50)
    s3.create_bucket(Bucket=bucket)
    write(server, bucket, {"key": b"old"})
    alias = take(server, bucket, "n" * 32)
    assert len(alias) == 63 and contents(server, alias) == {"key": b"old"}


# --- permissions ---


def test_a_user_needs_the_action_and_the_present_permissions(server, site):
    bucket = site.bucket()
    write(server, bucket, {"home/key": b"mine", "other": b"theirs"})
    site.root.must("PUT", bucket, "home/tagged", headers={"x-amz-tagging": "secret=yes"})
    alias = take(server, bucket)
    write(server, bucket, {"home/key": None, "home/tagged": b"harmless"})
    reads, action = allow("GetObject PutObject", f"{bucket}/home/*"), allow("ReadSnapshot", bucket)
    hidden = deny("GetObject", Condition={"StringEquals": {"s3:ExistingObjectTag/secret": "yes"}})
    for statements, key, status in (
        ([reads, action], "home/key", 200),
        ([allow("*")], "home/key", 200),
        ([reads, action], "other", 403),
        ([reads, action], "home/missing", 403),
        ([reads, action, hidden], "home/tagged", 403),
        ([reads], "home/key", 403),
        ([action, allow("PutObject")], "home/key", 403),
        ([allow("Get* List* PutObject")], "home/key", 403),
        ([allow("*", alias, f"{alias}/*"), allow("PutObject")], "home/key", 403),
        ([allow("*"), deny("ReadSnapshot", bucket)], "home/key", 403),
    ):
        user = site.user(*statements)
        copy = Request("PUT", bucket, "home/copy", headers={"x-amz-copy-source": f"{alias}/{key}"})
        assert (user.status("GET", alias, key), user.send(copy).status) == (status, status), statements
    copy = Request("PUT", bucket, "home/copy", headers={"x-amz-copy-source": f"{alias}/other"})
    for source, status in (("other", 403), ("home/*", 200)):
        barred = deny("PutObject", Condition={"StringLike": {"s3:x-amz-copy-source": f"{bucket}/{source}"}})
        assert site.user(allow("*"), barred).send(copy).status == status
    reader = site.user(allow("*"))
    site.set_policy(bucket, deny("GetObject ListBucket", bucket, f"{bucket}/*", Principal={"AWS": reader.name}))
    assert (reader.status("GET", alias, "home/key"), reader.status("GET", alias)) == (403, 403)


def test_a_deleted_public_object_does_not_become_public_again(server, site):
    bucket = site.bucket(acls=True)
    site.root.must("PUT", bucket, "key", headers={"x-amz-acl": "public-read"})
    alias = take(server, bucket)
    both = bucket, f"{bucket}/*"
    site.set_policy(bucket, allow("ReadSnapshot", bucket, **EVERYBODY))
    assert (anonymous(server, bucket, "key"), anonymous(server, alias, "key")) == (200, 403)
    assert b"AllUsers" not in site.root.must("GET", alias, "key", {"acl": ""}).body
    write(server, bucket, {"key": None})
    for actions in ("*", "GetObject ListBucket Read*"):
        site.set_policy(bucket, allow(actions, *both, **EVERYBODY))
        assert (anonymous(server, bucket), anonymous(server, alias), anonymous(server, alias, "key")) == (200, 403, 403)
    assert site.user().status("GET", alias, "key") == 403
    assert anonymous(server, f"{bucket}-none-s3alias", "key") == 403
    site.set_policy(bucket, allow("GetObject ReadSnapshot", *both, **EVERYBODY))
    assert anonymous(server, alias, "key") == 200


def test_a_restore_brings_back_no_acl_that_the_bucket_blocks(server, site, s3):
    bucket = site.bucket(acls=True)
    for key, acl in (("public", "public-read"), ("private", "private")):
        s3.put_object(Bucket=bucket, Key=key, Body=b"data", ACL=acl)
    take(server, bucket)
    write(server, bucket, {"public": None, "private": None})
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    snapshot(server, "restore", bucket, "one")
    assert contents(server, bucket) == {"private": b"data", "public": b"data"}
    assert anonymous(server, bucket, "public") == 403


def test_admin_rights_alone_reveal_no_key(server, bucket):
    take(server, bucket)
    write(server, bucket, {"confidential": b""})
    root, rights = Console(server.admin_port).login(), {"Effect": "Allow", "Action": "admin:*"}
    for actions, status in (("ReadSnapshot", 403), ("ListBucket", 403), ("ListBucket ReadSnapshot", 200)):
        user = root.add_user(rights, allow(actions, bucket))
        for method, route in (("GET", "diff?"), ("POST", "restore?dry_run=true&")):
            assert user.call(method, f"api/admin/snapshots/{route}bucket={bucket}&name=one").status == status


# --- locks and space ---


def test_a_lock_binds_root_across_a_restart(new_server):
    server = new_server().start()
    server.client().create_bucket(Bucket="data")
    write(server, "data", {"key": b"old"})
    for until, cause in (("9999-01-01", "3660 days"), ("2001-01-01", "in the past"), ("30", "such as 30d")):
        assert cause in snapshot(server, "create", "data", "typo", "--lock-until", until, status=1)
    assert "lower-case" in snapshot(server, "create", "data", "Monday", status=1)
    assert "not even root" in snapshot(server, "create", "data", "held", "--lock-until", "2d")
    assert "has a snapshot of this name" in snapshot(server, "create", "data", "held", status=1)
    write(server, "data", {"key": None})
    server.kill9()
    server.start()
    assert "locked until" in snapshot(server, "delete", "data", "held", status=1)
    assert "cannot be shortened" in snapshot(server, "lock", "data", "held", "1d", status=1)
    later = str(datetime.date.today() + datetime.timedelta(days=9))
    assert later in snapshot(server, "lock", "data", "held", later) and later in snapshot(server, "list")
    refusal = request(server, "DELETE", "data")
    assert refusal.status == 409 and "has snapshots" in refusal.text("Message")
    assert names(server, "data") == ["held"] and contents(server, "data-held-s3alias") == {"key": b"old"}
    assert "/snapshots/delete?bucket=data&name=held" in server.log()


def test_space_is_shown_and_freed(new_server, noise):
    server = new_server().start()
    server.client().create_bucket(Bucket="data")
    write(server, "data", {"a": noise[:MIB], "b": noise[:MIB]})
    take(server, "data", "first")
    write(server, "data", {"a": None})
    take(server, "data", "second")
    write(server, "data", {"b": None})
    assert [one["held"]["bytes"] for one in listed(server, "data")["snapshots"]] == [MIB, MIB]
    assert "snapshots hold 2.0 MiB in 2 replaced" in snapshot(server, "list", "data")
    assert admin(server, "usage").split()[-3:] == ["none", "2.0", "MiB"]
    usage = checked_call(server, "GET", "/buckets/quota", bucket="data")
    assert (usage["snapshots"]["bytes"], usage["usage"]["total_bytes"], punched(server)) == (2 * MIB, 0, 0)
    snapshot(server, "delete", "data", "first")
    assert eventually(lambda: punched(server) == 1, 60)
    assert contents(server, "data-second-s3alias") == {"b": noise[:MIB]}
    snapshot(server, "delete", "data", "second")
    assert eventually(lambda: punched(server) == 2, 60)
    assert listed(server, "data")["held"] == {"objects": 0, "bytes": 0}
    assert request(server, "DELETE", "data").status == 204


# --- restores ---


def test_a_restore_of_a_prefix_can_be_previewed_and_undone(server, bucket):
    before = {"it's/gone": b"1", "it's/kept": b"2", "it's/replaced": b"3", "outside": b"4"}
    write(server, bucket, before)
    take(server, bucket)
    assert "nothing differs" in snapshot(server, "restore", bucket, "one")
    write(server, bucket, {"it's/gone": None, "it's/new": b"5", "it's/replaced": b"6", "outside": b"7"})
    changed = contents(server, bucket)
    for verb in ("restore", "diff"):
        assert "has this prefix" in snapshot(server, verb, bucket, "one", "--prefix", "/it's/", status=1)
    preview = snapshot(server, "restore", bucket, "one", "--prefix", "it's/", "--dry-run")
    assert preview.split()[:6] == ["restore", "it's/gone", "delete", "it's/new", "restore", "it's/replaced"]
    assert (contents(server, bucket), names(server, bucket)) == (changed, ["one"])

    says = snapshot(server, "restore", bucket, "one", "--prefix", "it's/")
    assert "restored 2 and deleted 1 objects; skipped 0" in says
    assert contents(server, bucket) == before | {"outside": b"7"}
    assert listed(server, bucket)["restore"] is None
    admin(server, *shlex.split(says.partition("to undo it: shale admin ")[2]))
    assert contents(server, bucket) == changed


def test_an_interrupted_restore_resumes_and_keeps_later_writes(new_server):
    server = new_server().start()
    server.client().create_bucket(Bucket="data")
    objects = {f"{number:04}": b"old" for number in range(1100)}
    write(server, "data", objects)
    take(server, "data")
    write(server, "data", dict.fromkeys(objects) | {"added": b"1234", "added too": b""})
    admin(server, "quota", "set", "data", "none", "1050")
    says = snapshot(server, "restore", "data", "one", status=1)
    assert "quota is exceeded" in says and "repeat the command" in says
    assert len(keys_of(server, "data")) == 1050 and "added" not in keys_of(server, "data")
    server.restart()
    assert "has not finished" in snapshot(server, "list")
    admin(server, "quota", "clear", "data")
    later = {"0000": b"later", "1099": b"later", "new": b"later"}
    write(server, "data", later)

    result = json.loads(snapshot(server, "restore", "data", "one", "--json", status=1))
    assert (result["resumed"], result["restored"], result["deleted"]) == (True, 1098, 2)
    assert sorted(result["skipped_keys"]) == ["0000", "1099"]
    assert contents(server, "data") == objects | later
    assert names(server, "data") == ["one", result["safety"]]
    stale = {"bucket": "data", "name": "one", "safety": result["safety"], "marker": "a"}
    assert "has ended" in checked_call(server, "POST", "/snapshots/restore", 409, **stale)["error"]


def test_a_restore_causes_events_and_a_read_does_not(server, s3, bucket):
    def events():
        records = [
            one for sent in hook.requests if sent.status == 200 for one in json.loads(sent.body).get("Records", [])
        ]
        return {
            (one["eventName"].removeprefix("s3:"), one["s3"]["object"]["key"], one["userIdentity"]["principalId"])
            for one in records
        }

    write(server, bucket, dict.fromkeys("abc", b"old"))
    alias = take(server, bucket)
    write(server, bucket, dict.fromkeys("abc") | {"d": b"new"})
    with Webhook() as hook:
        targets(server, "add", "hook", hook.url, "--max-events", "2")
        wanted = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:ObjectAccessed:*"]
        rules = {"QueueConfigurations": [{"QueueArn": "arn:minio:sqs::hook:webhook", "Events": wanted}]}
        s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration=rules)
        hook.status = 503
        assert len(contents(server, alias)) == 3
        assert "target 'hook' is full" in snapshot(server, "restore", bucket, "one", status=1)
        hook.status = 200
        targets(server, "update", "hook", "--max-events", "100")
        assert "resuming" in snapshot(server, "restore", bucket, "one")
        expected = {("ObjectCreated:Copy", key, ACCESS_KEY) for key in "abc"} | {
            ("ObjectRemoved:Delete", "d", ACCESS_KEY)
        }
        assert eventually(lambda: events() == expected, 30), events()
        s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={})


# --- schedules ---


def test_a_schedule_keeps_its_last_snapshots_and_leaves_the_others(server, bucket):
    def own():
        return [name for name in names(server, bucket) if name.startswith("often-2")]

    take(server, bucket, "often-19990101-000000")
    assert "900" in snapshot(server, "schedule", "set", bucket, "often", "1s", "2", "1d", status=1)
    assert "such as 15m" in snapshot(server, "schedule", "set", bucket, "often", "hourly", "2", status=2)
    snapshot(server, "schedule", "set", bucket, "yearly", "366d", "1", "1h")
    snapshot(server, "schedule", "set", bucket, "often", "1s", "1")
    assert eventually(own)
    first = own()[0]
    assert eventually(lambda: first not in own() and len(own()) == 1, step=0.02)
    assert [line.split()[1:5] for line in snapshot(server, "schedule", "show", bucket).splitlines()[1:]] == [
        ["often", "1s", "1", "-"],
        ["yearly", "366d", "1", "1h"],
    ]
    snapshot(server, "schedule", "remove", bucket, "often")
    others = [
        (one["origin"], one["locked"])
        for one in listed(server, bucket)["snapshots"]
        if not one["name"].startswith("often-2")
    ]
    assert own() and others == [("manual", False), ("schedule", True)]


@pytest.mark.full
def test_schedules_are_found_among_many_buckets(new_server):
    server = new_server().start()
    buckets = [f"b{number:04}" for number in range(1100)]
    with Connection(server) as connection:
        assert {connection.request("PUT", f"/{bucket}").status for bucket in buckets} == {200}
    scheduled = buckets[:40] + buckets[-2:]
    for bucket in scheduled:
        checked_call(
            server, "POST", "/snapshots/schedule", bucket=bucket, name="yearly", interval_seconds=366 * 86400, keep=1
        )
    await_metrics(server, shale_snapshots=len(scheduled), shale_snapshot_schedules=len(scheduled))
    assert [one["bucket"] for one in json.loads(snapshot(server, "list", "--json"))["buckets"]] == scheduled
    usage = json.loads(admin(server, "usage", "--json"))["buckets"]
    assert [one["bucket"] for one in usage if "snapshots" in one] == scheduled


def test_a_provisioning_file_declares_schedules(server, tmp_path):
    def apply(schedules, **more):
        (tmp_path / "shale.yaml").write_text(f"buckets:\n  declared:\n    snapshots: {schedules}\n")
        return admin(server, "provision", "apply", tmp_path / "shale.yaml", **more)

    for wrong, cause in (
        ("{interval: 1d}", "needs interval and keep"),
        ("{interval: 1d, keep: 0}", "number to keep"),
        ("{interval: 24, keep: 1}", "duration"),
        ("{interval: 1d, keep: 1, lokc: 1d}", "lokc"),
    ):
        assert cause in apply(f"{{daily: {wrong}}}", status=1)
    assert request(server, "HEAD", "declared").status == 404
    assert "snapshots" in apply("{weekly: {interval: 7d, keep: 4}, daily: {interval: 1d, keep: 7, lock: 1s}}")
    assert "snapshots" not in apply("{daily: {interval: 24h, keep: 7, lock: 1s}, weekly: {interval: 7d, keep: 4}}")
    assert [(one["name"], one["lock_seconds"]) for one in listed(server, "declared")["schedules"]] == [
        ("daily", 1),
        ("weekly", None),
    ]
    apply("none")
    assert listed(server, "declared")["schedules"] == []


@pytest.mark.full
def test_a_schedule_waits_for_a_lock_to_end(server, bucket):
    snapshot(server, "schedule", "set", bucket, "often", "1s", "1", "5s")
    assert eventually(lambda: len(names(server, bucket)) >= 3)
    oldest = names(server, bucket)[0]
    assert eventually(lambda: oldest not in names(server, bucket), 30)
    snapshot(server, "schedule", "remove", bucket, "often")


@pytest.mark.full
def test_a_failing_schedule_raises_alerts(new_server, tmp_path):
    server = new_server().start()
    server.client().create_bucket(Bucket="data")
    today = datetime.datetime.now(datetime.UTC)
    taken = [f"daily-{today + datetime.timedelta(days=days):%Y%m%d}" for days in (0, 1)]
    for name in taken:
        take(server, "data", name)
    healthy = scrape([server])
    snapshot(server, "schedule", "set", "data", "daily", "1d", "1")
    await_metrics(server, shale_snapshot_schedules_failing=1, shale_snapshot_schedules_overdue=1, shale_snapshots=2)
    assert_fire(["ShaleSnapshotScheduleFailing", "ShaleSnapshotOverdue"], healthy, scrape([server]), tmp_path)
    assert_problems(server, "snapshot_schedule_failing")
    assert "its name is taken" in server.log()
    assert "a snapshot schedule is failing or overdue" in admin(server, "status", status=1)
    assert "daily" in snapshot(server, "schedule", "show")
    for name in taken:
        snapshot(server, "delete", "data", name)
    await_metrics(server, shale_snapshot_schedules_failing=0, shale_snapshot_schedules_overdue=0, shale_snapshots=1)
    assert "snapshot" not in admin(server, "status")


@pytest.mark.full
def test_the_next_leader_continues_a_schedule(new_cluster):
    cluster = new_cluster(3, 1).start()
    cluster.wait_until_whole()
    cluster.hosts[0].client().create_bucket(Bucket="data")
    snapshot(cluster.hosts[0], "schedule", "set", "data", "yearly", "366d", "5")
    assert eventually(lambda: [host.metrics()["shale_snapshots"] for host in cluster.hosts].count(1) == 1)
    leader = next(host for host in cluster.hosts if host.metrics()["shale_snapshots"])
    others = [host for host in cluster.hosts if host is not leader]
    leader.kill9()
    assert eventually(lambda: any(host.metrics()["shale_snapshot_schedules"] for host in others), 60)
    assert len(names(others[0], "data")) == 1
    snapshot(others[1], "schedule", "set", "data", "often", "1s", "2")
    assert eventually(lambda: len(names(others[0], "data")) >= 3, 30)


# --- with everything else ---


@pytest.mark.full
def test_a_snapshot_under_load_has_no_write_without_the_earlier_ones(new_cluster):
    cluster = new_cluster(3, 1).start()
    cluster.wait_until_whole()
    first, done = cluster.hosts[0], threading.Event()
    first.client().create_bucket(Bucket="data")
    write(first, "data", {"a": b"0", "z": b"0"})
    split(first, "data", "m")

    def count_up():
        number = 0
        while not done.is_set():
            number += 1
            for host, key in zip(cluster.hosts[1:], "az", strict=True):
                assert request(host, "PUT", "data", key, body=str(number).encode()).status == 200

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(count_up)
        try:
            aliases = [take(first, "data", f"s{number}") for number in range(20)]
        finally:
            done.set()
        writer.result()
    pairs = [tuple(map(int, contents(first, alias).values())) for alias in aliases]
    assert pairs == sorted(pairs) and pairs[0] < pairs[-1] and all(a - z in (0, 1) for a, z in pairs), pairs


@pytest.mark.full
@pytest.mark.soak
def test_an_emptied_bucket_returns_after_packing_reencoding_a_split_and_a_key_rotation(new_cluster, tmp_path, noise):
    keys = write_keys(tmp_path / "keys", "old")
    flags = ["--redundancy", "2+1", "--rebalance-delay", "0", "--pack-delay", "1", "--kms-key-file", str(keys)]
    cluster = new_cluster(3, 2, flags).start()
    cluster.wait_until_whole()
    server = cluster.hosts[0]
    s3 = server.client()
    s3.create_bucket(Bucket="data")
    admin(server, "rebalance", "pause")  # and packing with it
    admin(server, "kms", "key", "create", "named")
    objects = {f"{'az'[number % 2]}/{number:03}": content(number, 8000) for number in range(400)}
    objects |= {"a/block": noise[:300_000], "z/empty": b""}
    write(server, "data", objects)
    objects["z/parts"] = put_parts(s3, "data", "z/parts", [noise[: 5 * MIB], b"tail"], **sse_kms("named"))
    for key, size in (("a/secret", 100), ("z/secret", 100_000)):
        objects[key] = noise[:size]
        s3.put_object(Bucket="data", Key=key, Body=objects[key], **sse_kms("named"))
    alias = take(server, "data")
    write(server, "data", dict.fromkeys(objects))
    assert keys_of(server, "data") == []

    admin(server, "rebalance", "resume")
    assert eventually(lambda: sum(host.metrics()["shale_packed_objects_total"] for host in cluster.hosts) >= 300, 120)
    admin(server, "redundancy", "set", "4+2")
    admin(server, "rebalance", "wait")
    split(server, "data", "m")
    admin(server, "kms", "key", "rotate", "named")
    write_keys(keys, "new", "old")
    wait_for(server, "ok", "new")
    write_keys(keys, "new")
    cluster.kill9()
    cluster.start()
    assert eventually(lambda: '"ready"' in server.admin("/snapshots")[1], 60)

    assert contents(server, alias) == objects
    assert f"restored {len(objects)} and deleted 0" in snapshot(server, "restore", "data", "one")
    snapshot(server, "delete", "data", "one")
    assert eventually(lambda: listed(server, "data")["held"]["objects"] == 0, 60)
    assert contents(server, "data") == objects
    place = json.loads(server.admin("/where?bucket=data&key=a/block")[1])["places"][0]
    assert (place["data_shards"], place["parity_shards"]) == (4, 2)


def test_the_offline_tools_know_snapshots(new_server, tmp_path, noise):
    server = new_server().start()
    server.client().create_bucket(Bucket="data")
    write(server, "data", {"large": noise[:100_000], "small": b"old"})
    take(server, "data")
    write(server, "data", {"large": None, "small": b"new", "later": b""})
    server.stop()
    drive, output = server.directories[0], tmp_path / "extracted"
    status, lines, _ = fsck(drive)
    assert (status, lines["summary"][0]["objects"]) == (0, 4)
    for key, body in (("large", noise[:100_000]), ("small", b"old")):
        shale("extract", "--snapshot", "one", "-o", output, drive, f"data/{key}")
        assert output.read_bytes() == body
        output.unlink()
    assert [
        line.split()[1] for line in shale("extract", "--snapshot", "one", "--list", drive, "data").splitlines()
    ] == ["key=large", "key=small"]
    assert "no snapshot of this name" in shale("extract", "--snapshot", "two", "--list", drive, "data", status=3)

    for path in drive.rglob("*.seg"):
        if (at := path.read_bytes().find(noise[1000:1100])) >= 0:
            with path.open("r+b") as segment:
                segment.seek(at)
                segment.write(bytes(100))
    status, lines, _ = fsck(drive)
    assert (status, [(one["object"], one["snapshots_only"]) for one in lines["lost"]]) == (2, [("data/large", "yes")])


@pytest.mark.full
def test_the_affected_objects_include_those_of_snapshots(new_server, tmp_path, noise):
    server = new_server([tmp_path / f"drive-{number}" for number in range(3)]).start()
    server.client().create_bucket(Bucket="data")
    write(server, "data", {"key": noise[:100_000]})
    take(server, "data")
    write(server, "data", {"key": None})
    server.stop()
    shutil.rmtree(server.directories.pop())
    server.start()
    assert eventually(lambda: checked_call(server, "GET", "/affected")["objects"], 60)
    assert [one["snapshots_only"] for one in checked_call(server, "GET", "/affected")["objects"]] == [True]
    assert "(in snapshots)" in admin(server, "affected", status=1)


@pytest.mark.full
def test_a_metadata_backup_has_the_snapshots_before_it(new_server, tmp_path, noise):
    server, backups = new_server().start(), tmp_path / "backups"
    backups.mkdir()
    server.client().create_bucket(Bucket="data")
    objects = {"large": noise[:100_000], "small": b"old"}
    write(server, "data", objects)
    snapshot(server, "create", "data", "earlier", "--lock-until", "1d")
    write(server, "data", {"large": None, "small": b"new"})
    admin(server, "backup", "schedule", backups, "manual")
    healthy = scrape([server])
    take(server, "data", "later")
    destroy_replicas(server)
    restore(server, backups, "--accept-loss")
    server.start()

    assert [(one["state"], one["locked"]) for one in listed(server, "data")["snapshots"]] == [
        ("ready", True),
        ("damaged", False),
    ]
    assert "damaged" in snapshot(server, "list", status=1)
    for key in ("small", None):
        response = request(server, "GET", "data-later-s3alias", key)
        assert (response.status, response.code) == (410, "SnapshotUnavailable")
    assert "damaged" in snapshot(server, "restore", "data", "later", status=1)
    assert (names(server, "data"), contents(server, "data")) == (["earlier", "later"], {"small": b"new"})
    await_metrics(server, shale_snapshots_damaged=1)
    assert eventually(lambda: "damaged snapshots" in admin(server, "status", status=1), 30)
    assert_fire(["ShaleSnapshotDamaged"], healthy, scrape([server]), tmp_path)
    assert_problems(server, "snapshot_damaged")
    snapshot(server, "delete", "data", "later")
    await_metrics(server, shale_snapshots_damaged=0)
    snapshot(server, "restore", "data", "earlier")
    assert contents(server, "data") == objects


@pytest.mark.full
@pytest.mark.apps
def test_common_clients_read_a_snapshot(server, bucket, tmp_path):
    def run(*words, status=0):
        done = subprocess.run(list(map(str, words)), env=environment, capture_output=True, timeout=120, check=False)
        assert done.returncode == status, done
        return done.stdout + done.stderr

    write(server, bucket, {"dir/key": b"old"})
    alias, address = take(server, bucket), f"{server.address}:{server.port}"
    write(server, bucket, {"dir/key": None})
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": str(tmp_path),
        "AWS_ACCESS_KEY_ID": ACCESS_KEY,
        "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_EC2_METADATA_DISABLED": "true",
        "MC_HOST_s": f"http://{ACCESS_KEY}:{SECRET_KEY}@{address}",
    }
    s3cmd = [
        "s3cmd",
        "--no-ssl",
        f"--host={address}",
        f"--host-bucket={address}",
        f"--access_key={ACCESS_KEY}",
        f"--secret_key={SECRET_KEY}",
    ]
    remote = f":s3,provider=Other,access_key_id={ACCESS_KEY},secret_access_key={SECRET_KEY},endpoint='{server.url}':"
    assert (
        aws_cli.run(
            ["--endpoint-url", server.url, "s3", "sync", f"s3://{alias}", f"s3://{bucket}/aws"], environment
        ).returncode
        == 0
    )
    run(program("mc"), "mirror", f"s/{alias}", f"s/{bucket}/mc")
    run(program("mc"), "stat", f"s/{alias}")
    run("rclone", "copy", remote + alias, f"{remote}{bucket}/rclone")
    run(*s3cmd, "info", f"s3://{alias}", f"s3://{alias}/dir/key")
    run(*s3cmd, "cp", f"s3://{alias}/dir/key", f"s3://{bucket}/s3cmd/dir/key")
    assert contents(server, bucket) == {f"{name}/dir/key": b"old" for name in ("aws", "mc", "rclone", "s3cmd")}
    assert b"has snapshots" in run(program("mc"), "rb", "--force", f"s/{bucket}", status=1)
