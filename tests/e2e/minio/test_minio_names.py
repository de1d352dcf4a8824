"""MinIO's version ids, leading slashes and ignored ACLs (docs/reference/import.md#references-and-habits)."""

import json
import urllib.parse

import pytest
from helpers.access_site import Request, allow, deny, running_site
from helpers.console_client import send
from helpers.importing import client_of, put_parts, run_import
from helpers.minio_process import KEYS, error_of, running_minio, statement
from helpers.minio_swap import read_or_error, swap, with_minio
from helpers.names import unique
from helpers.objects import keys_below, set_versioning
from helpers.releases import release
from helpers.replicating import admin
from helpers.sites import add, contents, wait
from helpers.wire import eventually

UNKNOWN_ID = "0b0e8c1e-5d3a-4c57-9d0a-2f6f3c1b7a44"
PUBLIC = {"x-amz-acl": "public-read"}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    for running in running_site(tmp_path_factory.mktemp("names"), 1):
        admin(running.hosts[0], "policy", "dialect", "minio")
        yield running


@pytest.fixture
def bucket(site):
    name = unique("names")
    site.root.must("PUT", name)
    return name


def deny_all(s3, bucket, action, condition):
    denial = statement("Deny", action, f"{bucket}/*", Principal="*", Condition=condition)
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Dialect": "aws", "Statement": [denial]}))


def test_a_leading_slash_evades_no_policy(site, bucket):
    s3 = site.hosts[0].client()
    user = site.user(allow("*", f"{bucket}/*"), deny("GetObject PutObject DeleteObject", f"{bucket}/top/secret/*"))
    for key in ("top/secret/a", "open"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"kept")
    deletion = "<Delete><Object><Key>{}</Key></Object></Delete>"
    for key in ("/top/secret/a", "//top//secret/a"):
        for method, way in (
            ("GET", "header"),
            ("GET", "query"),
            ("PUT", "header"),
            ("PUT", "form"),
            ("DELETE", "header"),
        ):
            assert user.send(Request(method, bucket, key), way).status == 403, (key, method, way)
        assert user.status("PUT", bucket, "copy", headers={"x-amz-copy-source": f"{bucket}/{key}"}) == 403
        assert (
            user.status("PUT", bucket, "new", {"renameObject": ""}, {"x-amz-rename-source": f"/{bucket}/{key}"}) == 403
        )
        assert b"AccessDenied" in user.must("POST", bucket, query={"delete": ""}, body=deletion.format(key)).body
    assert user.status("GET", bucket, "/open/../top/secret/a") == 404
    assert user.send(Request("PUT", bucket, "/form"), "form").status == 204
    user.must("PUT", bucket, "/copy", headers={"x-amz-copy-source": f"{bucket}//open"})
    assert keys_below(s3, bucket) == ["copy", "form", "open", "top/secret/a"]
    deny_all(s3, bucket, "s3:PutObject", {"StringEquals": {"s3:x-amz-copy-source": f"{bucket}/open"}})
    assert user.status("PUT", bucket, "copy", headers={"x-amz-copy-source": f"{bucket}//open"}) == 403
    assert [send(site.hosts[0].port, "GET", f"/{name}//open").status for name in (bucket, "missing")] == [403, 403]


def test_an_ignored_acl_grants_nothing_and_yields_to_explicit_settings(site, bucket):
    s3, user = site.hosts[0].client(), site.user(allow("PutObject", f"{bucket}/*"))
    for way in ("header", "query", "form"):
        assert user.send(Request("PUT", bucket, way, headers=PUBLIC), way).status < 300
    deny_all(s3, bucket, "s3:PutObject", {"StringEquals": {"s3:x-amz-acl": "public-read"}})
    assert user.status("PUT", bucket, "denied", headers=PUBLIC) == 403
    s3.delete_bucket_policy(Bucket=bucket)
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    assert site.root.status("PUT", bucket, "blocked", headers=PUBLIC) == 400
    s3.delete_public_access_block(Bucket=bucket)
    s3.put_bucket_ownership_controls(Bucket=bucket, OwnershipControls={"Rules": [{"ObjectOwnership": "ObjectWriter"}]})
    assert user.status("PUT", bucket, "denied", headers=PUBLIC) == 403
    site.root.must("PUT", bucket, "public", headers=PUBLIC)
    statuses = {key: send(site.hosts[0].port, "GET", f"/{bucket}/{key}").status for key in keys_below(s3, bucket)}
    assert statuses == {"form": 403, "header": 403, "query": 403, "public": 200}


@pytest.mark.parametrize("version", [None, pytest.param(11, marks=[pytest.mark.full, pytest.mark.soak])])
def test_other_servers_keep_slashes_and_such_keys_stay_reachable(new_server, version):
    server = new_server()
    server.wrapper = release(version) if version else []
    s3 = server.start().client()
    for name in ("app", "uploads"):
        s3.create_bucket(Bucket=name)
    set_versioning(s3, "app", "Enabled")
    ids = {key: s3.put_object(Bucket="app", Key=key, Body=key)["VersionId"] for key in ("/a", "a", "b", "/c", "c")}
    s3.delete_object(Bucket="app", Key="/c")
    upload = {"Bucket": "uploads", "Key": "/parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    assert read_or_error(s3, "app", "/b") == "NoSuchKey"
    assert error_of(s3.put_object, Bucket="app", Key="k", ACL="public-read") == "AccessControlListNotSupported"
    server.wrapper = []
    admin(server.restart(), "policy", "dialect", "minio")
    assert eventually(lambda: server.metrics()["shale_feature_level"] >= 12, 60)
    assert [read_or_error(s3, "app", key) for key in ("/a", "a", "/b", "/c")] == [b"/a", b"a", b"b", "NoSuchKey"]
    assert read_or_error(s3, "app", "/c", VersionId=ids["/c"]) == b"/c"
    for key in ("/a", "/new"):
        s3.put_object(Bucket="app", Key=key, Body=b"new")
    assert (keys_below(s3, "app", "/"), read_or_error(s3, "app", "a")) == (["/a", "/new"], b"a")
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    assert read_or_error(s3, "uploads", "/parts") == b"part"


def test_a_repeated_removal_of_a_key_with_a_slash_spares_the_key_without(new_server):
    server = new_server().start()
    s3 = server.client()
    removals = {
        "single": lambda: s3.delete_object(Bucket="single", Key="/a"),
        "null": lambda: s3.delete_object(Bucket="null", Key="/a", VersionId="null"),
        "batch": lambda: s3.delete_objects(Bucket="batch", Delete={"Objects": [{"Key": "/a"}]}),
        "rename": lambda: error_of(s3.rename_object, Bucket="rename", Key="b", RenameSource="/rename//a"),
    }
    for name in removals:
        s3.create_bucket(Bucket=name)
        for key in ("a", "/a"):
            s3.put_object(Bucket=name, Key=key, Body=key, Metadata={"of": key})
    admin(server, "policy", "dialect", "minio")
    for name, remove in removals.items():
        remove()
        remove()
        assert (read_or_error(s3, name, "/a"), read_or_error(s3, name, "a")) == ("NoSuchKey", b"a"), name
        assert s3.head_object(Bucket=name, Key="a")["Metadata"] == {"of": "a"}
        s3.copy_object(Bucket=name, Key="copy", CopySource=f"{name}/a")
        s3.put_object(Bucket=name, Key="a", Body=b"new")
        assert (read_or_error(s3, name, "/copy"), read_or_error(s3, name, "/a")) == (b"a", b"new")


@pytest.mark.full
@pytest.mark.parametrize("versioned", [False, True])
def test_a_removal_can_be_repeated_at_another_host_and_after_a_site_switch(new_cluster, new_server, versioned):
    cluster, standby = new_cluster(3, 1), new_server().start()
    cluster.start()
    cluster.wait_until_whole()
    first = cluster.hosts[0]
    s3 = first.client()
    s3.create_bucket(Bucket="app")
    if versioned:
        set_versioning(s3, "app", "Enabled")
    s3.put_object(Bucket="app", Key="a", Body=b"a")
    s3.put_object(Bucket="app", Key="b", Body=b"b")
    version_id = s3.put_object(Bucket="app", Key="/a", Body=b"/a").get("VersionId", "null")
    admin(first, "policy", "dialect", "minio")
    add(first, standby)
    wait(lambda: len(contents(standby, "app") or ()) == 3, first, standby)
    s3.delete_object(Bucket="app", Key="/a", VersionId=version_id)

    def repeat_at(host):
        client = host.client()
        assert eventually(lambda: read_or_error(client, "app", "/b") == b"b", 30)  # the dialect applies
        assert read_or_error(client, "app", "/a") == "NoSuchKey"
        client.delete_object(Bucket="app", Key="/a", VersionId=version_id)
        assert read_or_error(client, "app", "a") == b"a"

    for host in cluster.hosts:
        repeat_at(host)
    admin(first, "site", "switch")
    repeat_at(standby)


# --- beside a real MinIO ---


def prepare(minio, bucket):
    """Returns the ids of 120 versions, and of a delete marker on top."""
    minio.s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    minio.s3.put_object(Bucket=bucket, Key="/uploads/photo", Body=b"photo")
    ids = [minio.s3.put_object(Bucket=bucket, Key="doc", Body=str(number))["VersionId"] for number in range(120)]
    return [*ids, minio.s3.delete_object(Bucket=bucket, Key="doc")["VersionId"]]


def application(s3, bucket, ids):
    """Yields what it sees."""
    doc = {"Bucket": bucket, "Key": "doc"}
    yield [read_or_error(s3, bucket, "doc", VersionId=one) for one in (*ids, UNKNOWN_ID)]
    yield (
        read_or_error(s3, bucket, "/doc", VersionId=ids[0]),
        read_or_error(s3, bucket, "uploads/photo", VersionId=ids[0]),
    )
    yield s3.head_object(**doc, VersionId=ids[1])["VersionId"] == ids[1]
    yield [
        one["ETag"]
        for one in s3.list_object_versions(Bucket=bucket, KeyMarker="doc", VersionIdMarker=ids[3])["Versions"]
    ]
    s3.delete_object(**doc, VersionId=ids[-1])
    yield read_or_error(s3, bucket, "doc")
    s3.put_object_tagging(**doc, VersionId=ids[1], Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    yield [s3.get_object_tagging(**doc, VersionId=one)["TagSet"] for one in ids[:3]]
    s3.put_object_legal_hold(**doc, VersionId=ids[1], LegalHold={"Status": "ON"})
    s3.copy_object(**doc, CopySource=doc | {"VersionId": ids[2]})  # the copy must not take over the id
    doomed = [{"Key": "/doc", "VersionId": one} for one in (ids[1], ids[2], UNKNOWN_ID)]
    s3.delete_objects(Bucket=bucket, Delete={"Objects": doomed})
    yield read_or_error(s3, bucket, "doc"), [read_or_error(s3, bucket, "doc", VersionId=one) for one in ids[:4]]

    yield [
        read_or_error(s3, bucket, key) for key in ("/uploads/photo", "uploads/photo", "//uploads//photo", "/missing")
    ]
    s3.put_object(Bucket=bucket, Key="/uploads/new", Body=b"new", ACL="public-read")
    s3.put_object(Bucket=bucket, Key="/folder/")
    put_parts(s3, bucket, "/uploads/parts", [b"part"], ACL="public-read")
    s3.copy_object(Bucket=bucket, Key="/copy", CopySource=f"{bucket}//uploads/photo", ACL="public-read-write")
    s3.delete_object(Bucket=bucket, Key="/uploads/photo")
    s3.create_bucket(Bucket=f"{bucket}-public", ACL="public-read")
    yield keys_below(s3, bucket), keys_below(s3, bucket, "/uploads/")
    port = urllib.parse.urlsplit(s3.meta.endpoint_url).port
    yield [
        send(port, "GET", f"/{bucket}{path}").status for path in ("/uploads/new", "/uploads/parts", "/copy", "-public")
    ]


@with_minio
@pytest.mark.parametrize("way", ["swap", "network"])
def test_an_application_sees_what_it_saw_on_minio(way, new_server, tmp_path):
    with running_minio(tmp_path / "minio") as minio:
        expected = list(application(minio.s3, "control", prepare(minio, "control")))
        ids = prepare(minio, "app")
        if way == "network":
            server = new_server().start()
            run_import(minio.url, server, "app", "--final", keys=KEYS)
            assert read_or_error(server.client(), "app", "doc", VersionId=ids[0]) == "NoSuchVersion"
            admin(server, "policy", "dialect", "minio")
    assert expected[0][:2] == [b"0", b"1"] and expected[-1] == 4 * [403]
    if way != "network":
        server = new_server(tmp_path / "minio/data")
    s3 = server.client() if way == "network" else swap(server)
    assert eventually(lambda: read_or_error(s3, "app", "/uploads/photo") == b"photo", 60)
    assert list(application(s3, "app", ids)) == expected


@with_minio
def test_a_deny_of_a_version_holds_under_both_ids(new_server, tmp_path):
    with running_minio(tmp_path / "minio") as minio:
        ids = prepare(minio, "app")
        minio.mc("admin", "user", "add", "old", "ann", "ann-password")
        minio.mc("admin", "policy", "attach", "old", "readwrite", "--user", "ann")
    server = new_server(tmp_path / "minio/data")
    root, ann = swap(server), client_of(server.url, "ann", "ann-password")
    oldest = root.list_object_versions(Bucket="app", Prefix="doc")["Versions"][-1]["VersionId"]
    deny_all(root, "app", "s3:*", {"StringEquals": {"s3:versionid": [oldest, ids[1]]}})
    for one, error in zip(ids, ("AccessDenied", "AccessDenied", None), strict=False):
        version = {"Key": "doc", "VersionId": one}
        assert error_of(ann.get_object, Bucket="app", **version) == error
        assert error_of(ann.copy_object, Bucket="app", Key="copy", CopySource=version | {"Bucket": "app"}) == error
        assert (
            ann.delete_objects(Bucket="app", Delete={"Objects": [version]}).get("Errors", [{}])[0].get("Code") == error
        )
        assert error_of(ann.delete_object, Bucket="app", **version) == error
