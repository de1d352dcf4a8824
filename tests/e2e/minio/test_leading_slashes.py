"""The bucket setting for leading slashes (docs/reference/import.md#leading-slashes)."""

import itertools
import json
import socket

import pytest
from helpers import gcs, replicating, webhdfs
from helpers.access_site import Request, Site, allow, deny, document, running_site
from helpers.bodies import incompressible
from helpers.disk_space import fill_disk
from helpers.importing import run_import
from helpers.minio_process import error_of, running_minio
from helpers.minio_swap import read_or_error, with_minio
from helpers.objects import keys_below, set_versioning
from helpers.releases import LATEST, level, release, switch
from helpers.replicating import admin
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.sites import add, contents, wait
from helpers.wire import Signer, eventually

ODD_KEYS = ("/", "//", "/./note", "/a/../note")
IMPORT = {"x-amz-shale-import": "origin", "x-amz-shale-import-time": "1000"}
DELETION = "<Delete><Object><Key>{}</Key></Object></Delete>"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    for running in running_site(tmp_path_factory.mktemp("slashes"), 1, (*gcs.LISTENER, *webhdfs.LISTENER)):
        admin(running.hosts[0], "policy", "dialect", "minio")
        yield running


def rule(host, bucket, *choice):
    return admin(host, "buckets", "slashes", bucket, *choice).strip().removeprefix("leading slashes: ")


def bucket_with(site, setting, *keys):
    bucket = site.bucket()
    assert rule(site.hosts[0], bucket, setting) == setting
    for key in keys:
        site.root.must("PUT", bucket, key, body=key)
    return bucket


def rename(caller, bucket, source, key, headers=None):
    headers = {"x-amz-rename-source": f"/{bucket}/{source}"} | (headers or {})
    return caller.status("PUT", bucket, key, {"renameObject": ""}, headers)


def copy(caller, bucket, source, key):
    return caller.status("PUT", bucket, key, headers={"x-amz-copy-source": f"{bucket}/{source}"})


def assert_strips(host, bucket):
    s3 = host.client()
    s3.put_object(Bucket=bucket, Key="/private/new", Body=b"new")
    assert read_or_error(s3, bucket, "private/new") == b"new"
    assert not s3.list_object_versions(Bucket=bucket, Prefix="/").keys() & {"Versions", "DeleteMarkers"}


@pytest.mark.parametrize("versioned", [False, True])
def test_no_write_changes_the_meaning_of_a_slash(site, versioned):
    host, bucket = site.hosts[0], site.bucket()
    user, google = site.user(allow("*", f"{bucket}/*")), gcs.Client.with_secret(host)
    if versioned:
        set_versioning(host.client(), bucket, "Enabled")
    user.must("PUT", bucket, "source")
    for key in ODD_KEYS:
        assert [user.send(Request("PUT", bucket, key), way).status for way in ("header", "query", "form")] == 3 * [400]
        assert copy(user, bucket, "source", key) == rename(user, bucket, "source", key) == 400
        assert user.status("POST", bucket, key, {"uploads": ""}) == user.status("DELETE", bucket, key) == 400
        assert b"InvalidArgument" in user.must("POST", bucket, query={"delete": ""}, body=DELETION.format(key)).body
    for key in (*ODD_KEYS, "/note"):
        assert site.root.status("PUT", bucket, key, headers=IMPORT) == google.put(bucket, key).status == 400
        assert google.call("POST", "/upload" + gcs.path_of(bucket), uploadType="resumable", name=key).status == 400
        for verb in (f"copyTo/b/{bucket}", f"rewriteTo/b/{bucket}", "moveTo"):
            assert google.call("POST", f"{gcs.path_of(bucket, 'source')}/{verb}/o/{gcs.quote(key)}").status == 400
        google.call("DELETE", gcs.path_of(bucket, key))
        webhdfs.WebHdfs(host).call("CREATE", f"/{bucket}/{key}", b"data")
    user.must("PUT", bucket, "top/folder//note")
    webhdfs.WebHdfs(host).call("RENAME", f"/{bucket}/top/folder", destination=f"/{bucket}/")
    assert_strips(host, bucket)


def test_the_import_header_gives_a_user_no_exact_keys(site):
    bucket = bucket_with(site, "strip", "a")
    assert rename(site.user(allow("*", f"{bucket}/*")), bucket, "/a", "/b", IMPORT) == 200
    assert keys_below(site.hosts[0].client(), bucket) == ["b"]


@pytest.mark.parametrize("denied", ["private/*", "/private/*"])
@pytest.mark.parametrize("kind", ["identity", "bucket", "session", "exception"])
def test_a_deny_covers_both_spellings(site, kind, denied):
    keys = ("/private/a", "//private//b", "/private/./c", "private/d")
    bucket = bucket_with(site, "mixed", "/open", *keys)
    everything, denial = allow("*", f"{bucket}/*"), deny("*", f"{bucket}/{denied}")
    exception = {"Effect": "Allow", "Action": "s3:*", "NotResource": denial["Resource"]}
    statements = {"identity": [everything, denial], "exception": [exception]}.get(kind, [everything])
    user = site.user(text=json.dumps({"Version": "2012-10-17", "Dialect": "aws", "Statement": statements}))
    google = gcs.Client.with_secret(site.hosts[0], user.access_key, user.secret_key)
    if kind == "bucket":
        policy = json.dumps({"Dialect": "aws", "Statement": [denial | {"Principal": "*"}]})
        site.root.must("PUT", bucket, query={"policy": ""}, body=policy)
    if kind == "session":
        user = user.session(Policy=document(everything, denial))
    for key in (*keys, "/private/d", "/private/new"):
        assert {user.status(method, bucket, key) for method in ("GET", "PUT", "DELETE")} == {403}, key
        assert user.send(Request("PUT", bucket, key), "form").status == 403
        assert user.status("POST", bucket, key, {"uploads": ""}) == 403
        for move in (copy, rename):
            assert move(user, bucket, key, "new") == move(user, bucket, "/open", key) == 403
        assert b"AccessDenied" in user.must("POST", bucket, query={"delete": ""}, body=DELETION.format(key)).body
        if kind != "session":
            assert google.get(bucket, key).status == google.put(bucket, key).status == 403
    assert user.must("GET", bucket, "/open").body == google.read(bucket, "/open") == b"/open"


@pytest.mark.parametrize("denied", ["private/*", "/private/*"])
@pytest.mark.parametrize("setting", ["mixed", "strip", "keep"])
def test_a_condition_denies_both_spellings(site, setting, denied):
    statuses = {"/private/a": 403, "private/b": 403, "//private//c": 403, "/open": 200}
    bucket, other = bucket_with(site, setting, *statuses), site.bucket()
    user = site.user(
        allow("*"),
        deny("ListBucket", Condition={"StringLike": {"s3:prefix": denied}}),
        deny("PutObject", Condition={"StringLike": {"s3:x-amz-copy-source": f"{bucket}/{denied}"}}),
    )
    for key, status in statuses.items():
        assert user.status("GET", bucket, query={"prefix": key}) == copy(user, bucket, key, "new") == status, key
        assert user.status("PUT", other, "new", headers={"x-amz-copy-source": f"{bucket}/{key}"}) == status


def denials(bucket, pattern):
    return (
        deny("GetObject", f"{bucket}/{pattern}"),
        deny("PutObject", Condition={"StringLike": {"s3:x-amz-copy-source": f"{bucket}/{pattern}"}}),
    )


@pytest.mark.parametrize("setting", ["mixed", "keep"])
def test_a_deny_with_repeated_slashes_covers_both_spellings(site, setting):
    keys = ("/t//x/a", "t//x/a", "//t//x/a")
    bucket = bucket_with(site, setting, *keys)
    for denial in (*denials(bucket, "t//x/*"), *denials(bucket, "/t//x/*")):
        user = site.user(allow("*"), denial)
        assert [copy(user, bucket, key, "new") for key in keys] == 3 * [403], denial


@pytest.mark.parametrize("setting", ["mixed", "strip"])
def test_a_wildcard_does_not_match_a_slash_that_the_key_lacks(site, setting):
    bucket = bucket_with(site, setting, "private/a")
    user = site.user(allow("*"), *denials(bucket, "/*"), *denials(bucket, "*/private/*"))
    assert copy(user, bucket, "private/a", "new") == 200
    assert user.status("GET", bucket, "/private/a") == 200  # as in MinIO


@pytest.mark.parametrize("setting", ["mixed", "strip", "keep"])
def test_explain_agrees_with_requests(site, setting):
    bucket = bucket_with(site, setting, "pub/only", "/pub/slashed")
    for allowed in ("pub/*", "/pub/*"):
        user = site.user(allow("GetObject", f"{bucket}/{allowed}"), allow("ListBucket", bucket))
        for key in ("/pub/only", "/pub/slashed"):
            is_denied = user.status("GET", bucket, key) == 403
            admin(site.hosts[0], "explain", user.name, "s3:GetObject", f"{bucket}/{key}", status=int(is_denied))


def test_a_removal_in_another_protocol_spares_the_key_without_the_slash(site):
    host, bucket = site.hosts[0], bucket_with(site, "mixed", "/g", "g", "/m", "m", "/w", "w", "only")
    s3, google = host.client(), gcs.Client.with_secret(host)
    assert google.call("DELETE", gcs.path_of(bucket, "/g")).status == 204
    assert google.call("POST", gcs.path_of(bucket, "/m") + "/moveTo/o/moved").status == 200
    assert webhdfs.WebHdfs(host).call("DELETE", f"/{bucket}//w").status == 200  # as in HDFS, this path is w
    assert keys_below(s3, bucket) == ["/w", "g", "m", "moved", "only"]
    for key in "gm":
        s3.delete_object(Bucket=bucket, Key=f"/{key}")
        assert read_or_error(s3, bucket, key) == key.encode()
    assert google.call("DELETE", gcs.path_of(bucket, "/only")).status == 404
    assert read_or_error(s3, bucket, "/only") == b"only"
    s3.put_object(Bucket=bucket, Key="g", Body=b"+", WriteOffsetBytes=1)
    assert read_or_error(s3, bucket, "/g") == b"g+"


def test_one_request_deletes_several_spellings(site):
    keys = ("///h", "//h", "/h")
    s3, bucket = site.hosts[0].client(), bucket_with(site, "mixed", *keys, "h")
    for _ in range(2):
        assert "Errors" not in s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in keys]})
        assert keys_below(s3, bucket) == ["h"]


def test_the_documented_migration_can_be_undone(site):
    host, bucket = site.hosts[0], bucket_with(site, "mixed", "/uploads//photo")
    rule(host, bucket, "keep")
    assert copy(site.root, bucket, "/uploads//photo", "uploads/photo") == 200
    site.root.must("DELETE", bucket, "/uploads//photo")
    for setting in ("strip", "mixed"):
        rule(host, bucket, setting)
        site.root.must("GET", bucket, "/uploads//photo")


def test_an_allow_covers_one_spelling(site):
    keys = ("/open/a", "open/a")
    bucket = bucket_with(site, "mixed", *keys)
    for allowed in keys:
        listing = allow("ListBucket", bucket, Condition={"StringEquals": {"s3:prefix": allowed}})
        user = site.user(allow("GetObject", f"{bucket}/{allowed}"), listing)
        for key in keys:
            expected = 200 if key == allowed else 403
            assert user.status("GET", bucket, key) == user.status("GET", bucket, query={"prefix": key}) == expected
    user = site.user(allow("*"), deny("*", f"{bucket}//*"))
    assert [user.status("GET", bucket, key) for key in keys] == [403, 200]


def test_strip_is_refused_while_anything_has_a_slash(site):
    host, bucket = site.hosts[0], bucket_with(site, "mixed", "/a")
    s3, named = host.client(), {"Bucket": bucket, "Key": "/a"}

    def assert_refused(cause):
        assert cause in admin(host, "buckets", "slashes", bucket, "strip", status=1)
        assert rule(host, bucket) == "mixed"

    assert_refused("a version")
    admin(host, "snapshot", "create", bucket, "old")
    s3.delete_object(**named)
    assert_refused("snapshot old")
    assert read_or_error(s3, f"{bucket}-old-s3alias", "/a") == b"/a"
    admin(host, "snapshot", "delete", bucket, "old")
    upload_id = s3.create_multipart_upload(**named)["UploadId"]
    assert_refused("an open upload")
    s3.abort_multipart_upload(**named, UploadId=upload_id)
    set_versioning(s3, bucket, "Enabled")
    marker = s3.delete_object(**named)["VersionId"]
    assert_refused("delete marker")
    s3.delete_object(**named, VersionId=marker)
    assert rule(host, bucket, "strip") == "strip"
    assert_strips(host, bucket)
    admin(host, "snapshot", "create", bucket, "new")
    assert read_or_error(s3, f"{bucket}-new-s3alias", "/private/new") == b"new"


def test_an_upload_that_outlasts_the_choice_is_refused(site):
    host, bucket = site.hosts[0], bucket_with(site, "keep")
    connection = site.connection()
    target = Signer(ACCESS_KEY, SECRET_KEY).presign("PUT", connection.host, f"/{bucket}//a", [])
    headers = {"host": connection.host, "content-length": "1", "expect": "100-continue"}
    connection.send(connection.head("PUT", target, headers))
    assert connection.socket.recv(12, socket.MSG_PEEK | socket.MSG_WAITALL) == b"HTTP/1.1 100"
    rule(host, bucket, "strip")
    connection.send(b"a")
    assert connection.read_answer("PUT").status == 400
    assert_strips(host, bucket)


def test_a_later_dialect_chooses_once_also_across_key_ranges(new_server):
    host = new_server(flags=["--reactors", "8"]).start()
    site, s3 = Site([host]), host.client()
    plain, slashed = site.bucket(), site.bucket()
    site.root.must("PUT", slashed, "/private/a")
    admin(host, "ranges", "split", f"{slashed}//m")
    user = site.user(allow("*"), deny("*", f"{slashed}/private/*"))
    assert (rule(host, plain), user.status("GET", slashed, "/private/a")) == ("keep (not stored)", 200)
    admin(host, "policy", "dialect", "minio")
    assert site.root.status("PUT", plain, "/") == 400
    assert user.status("GET", slashed, "/private/a") == 403
    s3.delete_object(Bucket=slashed, Key="/private/a")
    created = site.bucket()
    admin(host, "policy", "dialect", "aws")
    site.close()
    host.restart()
    assert [rule(host, one) for one in (plain, slashed, created)] == ["strip", "mixed", "strip"]
    assert_strips(host, created)


@pytest.mark.full
def test_the_setting_is_stored_on_a_full_drive(loop_disk, new_server):
    disk = loop_disk(1536)
    host = new_server(disk.mount_point / "drive").start()
    s3 = host.client()
    for bucket, keys in {"plain": ["a"], "twins": ["a", "/a"]}.items():
        s3.create_bucket(Bucket=bucket)
        for key in keys:
            s3.put_object(Bucket=bucket, Key=key)
    admin(host, "policy", "dialect", "minio")
    host.stop()
    fill_disk(disk)
    s3 = host.start().client()
    assert error_of(s3.put_object, Bucket="plain", Key="b", Body=incompressible(1 << 20)) == "InsufficientStorage"
    assert rule(host, "twins", "keep") == "keep"
    for bucket in ("plain", "twins"):
        s3.delete_object(Bucket=bucket, Key="/a")
    assert (rule(host, "plain"), keys_below(s3, "plain"), keys_below(s3, "twins")) == ("strip", [], ["a"])


def test_imports_and_replicas_need_a_bucket_that_keeps_slashes(site, new_server):
    source, target, bucket, replicas = new_server().start(), site.hosts[0], site.bucket(), site.bucket()
    s3 = source.client()
    s3.create_bucket(Bucket=bucket)
    set_versioning(s3, bucket, "Enabled")
    for key in ("/a", "a"):
        s3.put_object(Bucket=bucket, Key=key, Body=key)
    assert "buckets slashes" in run_import(source.url, target, bucket, status=1)
    rule(target, bucket, "keep")
    run_import(source.url, target, bucket)
    assert contents(target, bucket) == {"/a": b"/a", "a": b"a"}
    replicating.add(source, bucket, target, to=replicas)
    assert "buckets slashes" in replicating.await_failures(source, bucket, 1)["/a"]
    assert contents(target, replicas) == {"a": b"a"}


def test_the_standby_gets_the_setting(new_server):
    primary, standby = new_server().start(), new_server()
    admin(primary, "policy", "dialect", "minio")
    add(primary, standby.start())

    def write(bucket, key):
        primary.client().put_object(Bucket=bucket, Key=f"/{key}")
        stored = key if bucket == "strip" else f"/{key}"
        wait(lambda: stored in (contents(standby, bucket) or ()), primary, standby)

    for name in ("strip", "keep", "mixed"):
        primary.client().create_bucket(Bucket=name)
        rule(primary, name, name)
        write(name, "a")
    wait(lambda: all(rule(standby, name) == name for name in ("strip", "keep", "mixed")), primary, standby)
    assert "standby" in admin(standby, "buckets", "slashes", "strip", "keep", status=1)
    admin(primary, "site", "switch")
    assert_strips(standby, "strip")


@pytest.mark.full
@pytest.mark.soak  # it builds release 0.12.0
def test_an_upgrade_protects_a_bucket_that_an_upload_has_changed(new_cluster):
    cluster = new_cluster(3, 1)
    for host in cluster.hosts:
        host.wrapper = release(12)
    cluster.start().wait_until_whole()
    first = cluster.hosts[-1]
    assert eventually(lambda: level(first) == 12, 60)
    admin(first, "policy", "dialect", "minio")
    site = Site([first])
    plain, changed, keys = site.bucket(), site.bucket(), ("/private/early", "/", "/private/late")
    user = site.user(allow("*"), deny("*", f"{changed}/private/*"))
    for key in keys:
        site.root.must("PUT", changed, key, body=key)
    assert user.status("GET", changed, "/private/late") == 200

    for host in cluster.hosts:
        host.stop()
        host.wrapper = []
    cluster.start().wait_until_whole()
    assert eventually(lambda: all(level(host) == LATEST for host in cluster.hosts), 60)
    assert {user.status(method, changed, "/private/late") for method in ("GET", "PUT", "DELETE")} == {403}
    assert {user.status("PUT", plain, key) for key in ODD_KEYS} == {400}
    for host in cluster.hosts:
        assert [read_or_error(host.client(), changed, key).decode() for key in keys] == list(keys)
        assert_strips(host, plain)
    assert [rule(first, bucket) for bucket in (plain, changed, site.bucket())] == ["strip", "mixed", "strip"]
    site.close()


@pytest.mark.full
@pytest.mark.soak  # it builds release 0.12.0
def test_an_upgrade_finds_slashes_in_snapshots_and_uploads(new_server):
    host = new_server()
    host.wrapper = release(12)
    s3, buckets = host.start().client(), ("snap", "upload")
    for bucket in buckets:
        s3.create_bucket(Bucket=bucket)
    s3.create_multipart_upload(Bucket="upload", Key="/a")
    s3.put_object(Bucket="snap", Key="/a", Body=b"a")
    admin(host, "snapshot", "create", "snap", "old")
    s3.delete_object(Bucket="snap", Key="/a")
    admin(host, "policy", "dialect", "minio")
    switch(host, [])
    assert eventually(lambda: all(rule(host, bucket) == "mixed" for bucket in buckets), 60)
    assert read_or_error(host.client(), "snap-old-s3alias", "/a") == b"a"


@with_minio
def test_generated_keys_are_stored_where_minio_stores_them(site, tmp_path):
    def stored_as(s3, key):
        if error_of(s3.put_object, Bucket=bucket, Key=key):
            return None
        (stored,) = keys_below(s3, bucket)
        assert read_or_error(s3, bucket, key) == b""
        s3.delete_object(Bucket=bucket, Key=key)
        return stored

    bucket, s3 = site.bucket(), site.hosts[0].client()
    components = ("", "a", ".", "..", ".é b", "%2F")
    keys = ["/" + "/".join(parts) for count in (1, 2, 3) for parts in itertools.product(components, repeat=count)]
    with running_minio(tmp_path / "minio") as minio:
        minio.s3.create_bucket(Bucket=bucket)
        assert {key: stored_as(s3, key) for key in keys} == {key: stored_as(minio.s3, key) for key in keys}
