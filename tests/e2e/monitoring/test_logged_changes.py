"""The request log names the user, and the objects that a request changes or reads (docs/reference/request-log.md)."""

import json
import urllib.parse

import pytest
from helpers import gcs
from helpers.access_site import Caller, Request, allow, deny, running_site, tagging
from helpers.commands import admin
from helpers.console_client import Console, send
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.webhdfs import WebHdfs
from helpers.wire import eventually


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("changes")
    flags = ("--webhdfs-address", "127.0.0.1:0", "--gcs-address", "127.0.0.1:0", "--lifecycle-day", "1")
    flags += ("--reactors", "1")  # so that the records have the order of the requests
    for one in running_site(folder, 1, (*flags, "--request-log", str(folder / "requests"))):
        one.log, one.host, one.s3 = folder / "requests", one.hosts[0], one.hosts[0].client()
        one.ann = one.user(allow("*", "*"), deny("DeleteObject", "*/kept"))
        yield one


def records(site, bucket):
    """Those of the bucket, once all earlier requests have been logged."""
    last = site.s3.list_buckets()["ResponseMetadata"]["RequestId"].lower()
    assert eventually(lambda: last in site.log.read_text())
    lines = site.log.read_text().split("\n")[:-1]
    return [one for one in map(json.loads, lines) if one["bucket"] == bucket]


def changes(site, bucket, user=None):
    return [
        (change["action"], change["key"], change.get("version"))
        for record in records(site, bucket)
        for change in record.get("changes", ())
        if user in (None, record["user"])
    ]


def reads(site, bucket):
    return [
        (record["operation"], read["bucket"], read["key"], read.get("version"))
        for record in records(site, bucket)
        for read in record.get("reads", ())
    ]


def versioned(site):
    bucket = site.bucket(acls=True)
    site.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    return bucket


def deletion(*keys):
    return "<Delete>" + "".join(f"<Object><Key>{key}</Key></Object>" for key in keys) + "</Delete>"


def test_every_write_and_deletion_has_its_version(site):
    s3, bucket = site.s3, site.bucket(locks=True, acls=True)
    at = {"Bucket": bucket}
    put = s3.put_object(**at, Key="a", Body=b"1")["VersionId"]
    copy = s3.copy_object(**at, Key="b", CopySource=f"{bucket}/a")["VersionId"]
    upload = at | {"Key": "c", "UploadId": s3.create_multipart_upload(**at, Key="c")["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=bytes(20_000))["ETag"]}
    parts = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})["VersionId"]
    assert site.root.send(Request("POST", bucket, "d", body="1"), "form").status == 204
    form = s3.head_object(**at, Key="d")["VersionId"]
    site.root.must("PUT", bucket, "a", query={"tagging": ""}, body=tagging("x", "y"))
    s3.put_object_acl(**at, Key="b", ACL="authenticated-read")
    s3.put_object_legal_hold(**at, Key="c", LegalHold={"Status": "ON"})
    site.root.must("PUT", bucket, "e", query={"renameObject": ""}, headers={"x-amz-rename-source": f"/{bucket}/d"})
    renamed = s3.head_object(**at, Key="e")["VersionId"]
    marker = s3.delete_object(**at, Key="a")["VersionId"]
    s3.delete_objects(**at, Delete={"Objects": [{"Key": "a", "VersionId": marker}], "Quiet": True})
    s3.delete_object(**at, Key="b", VersionId=copy)
    s3.delete_object(**at, Key="b", VersionId=copy)  # changes nothing
    assert sorted(changes(site, bucket)) == sorted(
        [
            *(("write", *one) for one in zip("abcde", (put, copy, parts, form, renamed), strict=True)),
            *(("update", *one) for one in zip("abc", (put, copy, parts), strict=True)),
            ("delete", "d", form),
            ("delete", "a", marker),
            ("delete_version", "a", marker),
            ("delete_version", "b", copy),
        ]
    )
    listed = [change for record in records(site, bucket) for change in record.get("changes", ())]
    assert [change["version"] for change in listed if change.get("delete_marker")] == [marker, marker]


def test_downloads_and_copies_name_the_version_that_they_read(site):
    s3, source, bucket = site.s3, versioned(site), site.bucket()
    old, new = (s3.put_object(Bucket=source, Key="a ü", Body=b"12")["VersionId"] for _ in range(2))
    named, at = {"Bucket": source, "Key": "a ü"}, {"Bucket": bucket, "Key": "copy"}
    s3.head_object(**named)
    s3.get_object(**named)["Body"].read()
    s3.copy_object(**at, CopySource=named)
    upload = s3.create_multipart_upload(**at)["UploadId"]
    s3.upload_part_copy(**at, UploadId=upload, PartNumber=1, CopySource=named | {"VersionId": old})
    writer = site.user(allow("PutObject", "*"))
    assert writer.status("PUT", bucket, "denied", headers={"x-amz-copy-source": f"{source}/secret"}) == 403
    assert reads(site, source) == [("GetObject", source, "a ü", new)]
    assert reads(site, bucket) == [("CopyObject", source, "a ü", new), ("UploadPartCopy", source, "a ü", old)]
    sources = [(one["source_bucket"], one["source_key"]) for one in records(site, bucket) if "source_key" in one]
    assert sources == [(source, "a ü"), (source, "a ü"), (source, "secret")]


def test_an_archive_of_the_console_lists_its_objects(site):
    bucket = site.bucket()
    for key in "ab":
        site.root.must("PUT", bucket, f"folder/{key}")
    console = Console(site.host.admin_port).login(site.ann.access_key, site.ann.secret_key)
    order = {"token": console.token, "bucket": bucket, "folder": "", "name": "z", "prefixes": ["folder/"], "keys": []}
    assert send(console.port, "POST", "/console/api/archive", f"json={json.dumps(order)}\r\n").status == 200
    assert reads(site, bucket) == [("GetObject", bucket, f"folder/{key}", None) for key in "ab"]
    assert {one["user"] for one in records(site, bucket) if "reads" in one} == {site.ann.name}


def test_only_keys_that_are_gone_count_as_deleted(site):
    bucket = site.bucket()
    for key in ("gone", "kept"):
        site.root.must("PUT", bucket, key)
    site.ann.must("POST", bucket, query={"delete": ""}, body=deletion("gone", "kept", "missing"))
    (record,) = [one for one in records(site, bucket) if one["operation"] == "DeleteObjects"]
    assert (record["user"], record["key"], record["status"]) == (site.ann.name, None, 200)
    assert record["changes"] == [{"action": "delete", "key": "gone"}]
    assert record["failed"] == [{"action": "delete", "key": "kept", "error": "AccessDenied"}]


def test_a_long_list_continues_in_further_records(site):
    bucket = versioned(site)
    keys = [f'{number:04}"\\é'.ljust(1000, "k") for number in range(400)]
    site.s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in keys]})
    parts = [one for one in records(site, bucket) if one["operation"] == "DeleteObjects"]
    assert [one["part"] for one in parts] == [1, 2, 3] and len({one["id"] for one in parts}) == 1
    assert [one["received_bytes"] > 0 for one in parts] == [True, False, False]
    assert sorted(key for _, key, _ in changes(site, bucket)) == keys


def test_the_user_is_the_one_who_has_proven_the_credential(site):
    ann, bucket = site.ann, site.bucket()
    session = ann.session(RoleArn=f"arn:aws:iam::000000000000:role/{ann.name}", RoleSessionName="nightly")
    session.must("PUT", bucket, "session")
    assert ann.send(Request("PUT", bucket, "presigned"), "query").status == 200
    assert Console(site.host.admin_port).login(ann.access_key, ann.secret_key).s3("PUT", bucket, "console", body=b"")
    assert Caller(site, ann.access_key, "wrong").status("DELETE", bucket, "forged") == 403
    assert Caller(site, "unknown", "wrong").status("GET", bucket, "link?X-Amz-Signature=hunter2") == 403
    by_key = {one["key"]: one for one in records(site, bucket)}
    assert [by_key[key]["user"] for key in ("session", "presigned", "console")] == 3 * [ann.name]
    assert [by_key[key]["parent_key"] for key in ("session", "console")] == 2 * [ann.access_key]
    assert by_key["session"]["session"] == "nightly" and by_key[None]["user"] == "(root)"
    assert (by_key["forged"]["user"], by_key["forged"]["access_key"]) == ("(anonymous)", ann.access_key)
    (issuing,) = [one for one in records(site, None) if one.get("issued_key") == session.access_key]
    assert (issuing["operation"], issuing["user"]) == ("AssumeRole", ann.name)
    for secret in (ann.secret_key, session.secret_key, session.token, "hunter2"):
        assert secret not in site.log.read_text()


def test_directories_list_their_objects(site):
    bucket = site.bucket()
    names = [f"{number:03}" for number in range(260)]  # more than one page
    for key in ("stays/kept", "stays/other", *(f"old/{name}" for name in names)):
        site.root.must("PUT", bucket, key)
    token = WebHdfs(site.host).token(site.ann.access_key, site.ann.secret_key).json["access_token"]
    fs = WebHdfs(site.host, f"Bearer {token}")
    assert fs.call("DELETE", f"/{bucket}/stays", recursive="true").status == 403
    assert fs.call("RENAME", f"/{bucket}/old", destination=f"/{bucket}/new").outcome is True
    assert fs.call("DELETE", f"/{bucket}/new", recursive="true").outcome is True
    fs.create(f"/{bucket}/file", b"1")
    assert fs.call("APPEND", f"/{bucket}/file", b"2").status == 200
    assert fs.call("OPEN", f"/{bucket}/file").status == 200
    assert reads(site, bucket) == [("GetObject", bucket, "file", None)]
    assert fs.call("DELETE", f"/{bucket}/file").outcome is True
    expected = [
        (action, f"{folder}/{name}") for name in names for action, folder in (("delete", "old"), ("write", "new"))
    ]
    expected += [("delete", f"new/{name}") for name in names] + [
        ("write", "file"),
        ("write", "file"),
        ("delete", "file"),
    ]
    assert [one[:2] for one in changes(site, bucket, site.ann.name)] == expected


def test_google_clouds_requests_list_their_objects(site):
    bucket = versioned(site)
    client = gcs.Client.with_secret(site.host, site.ann.access_key, site.ann.secret_key)
    path = gcs.path_of(bucket)
    responses = [
        client.put(bucket, "a", b"1"),
        client.chunk(client.begin(bucket, "b"), "0-0/1", b"1"),
        client.call("PATCH", f"{path}/a", {"metadata": {"x": "y"}}),
        client.call("POST", f"{path}/c/compose", {"sourceObjects": [{"name": "a"}, {"name": "b"}]}),
        client.call("POST", f"{path}/a/rewriteTo/b/{urllib.parse.quote(bucket)}/o/d"),
        client.call("POST", f"{path}/d/moveTo/o/e"),
        client.call("DELETE", f"{path}/e"),
    ]
    assert all(response.status < 300 for response in responses), responses
    found = changes(site, bucket, site.ann.name)
    assert [f"{action} {key}" for action, key, _ in found] == (
        ["write a", "write b", "update a", "write c", "write d", "delete d", "write e", "delete e"]
    )
    assert all(version for _, _, version in found)
    a, b = ((bucket, key, version) for _, key, version in (found[2], found[1]))
    assert reads(site, bucket) == [("PutObject", *a), ("PutObject", *b), ("CopyObject", *a)]


def test_a_snapshot_restore_lists_its_objects(site):
    bucket = site.bucket()
    site.root.must("PUT", bucket, "old")
    admin(site.host, "snapshot", "create", bucket, "one")
    site.root.must("DELETE", bucket, "old")
    site.root.must("PUT", bucket, "new")
    admin(site.host, "snapshot", "restore", bucket, "one")
    assert sorted(changes(site, bucket, "(local)")) == [("delete", "new", None), ("write", "old", None)]


@pytest.mark.full
def test_lifecycle_rules_list_their_objects(site):
    bucket = versioned(site)
    version = site.s3.put_object(Bucket=bucket, Key="a", Body=b"")["VersionId"]
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    rule["NoncurrentVersionExpiration"] = {"NoncurrentDays": 1}
    site.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    expected = [("delete", "a", version), ("delete_version", "a", version)]
    assert eventually(lambda: changes(site, bucket, "(lifecycle)")[:2] == expected, 60)


@pytest.mark.full
def test_replicated_changes_are_listed_by_the_target(site, new_server):
    source = new_server().start()
    s3, at = source.client(), {"Bucket": "replicated", "Key": "a"}
    s3.create_bucket(Bucket="replicated")
    keys = {"SHALE_TARGET_ACCESS_KEY": ACCESS_KEY, "SHALE_TARGET_SECRET_KEY": SECRET_KEY}
    admin(source, "replication", "add", "replicated", f"{site.host.url}/replicated", "--deletions", **keys)
    version = s3.put_object(**at, Body=b"1")["VersionId"]
    assert eventually(lambda: ("write", "a", version) in changes(site, "replicated"), 60)
    marker = s3.delete_object(**at)["VersionId"]
    assert eventually(lambda: ("delete", "a", marker) in changes(site, "replicated"), 60)
    s3.delete_object(**at, VersionId=version)
    assert eventually(lambda: ("delete_version", "a", version) in changes(site, "replicated"), 60)
    assert len(changes(site, "replicated")) == 3
