"""WebHDFS through plain HTTP requests (docs/reference/webhdfs.md). test_hadoop.py has the real clients."""

import concurrent.futures
import contextlib
import json
import re
import time
import urllib.parse

import pytest
from helpers.access_site import Request, allow, deny, running_site
from helpers.certificates import Authority
from helpers.names import unique
from helpers.objects import all_keys
from helpers.releases import LATEST, level
from helpers.server import ACCESS_KEY
from helpers.usage import set_quota
from helpers.webhdfs import (
    EXISTS,
    FORBIDDEN,
    LISTENER,
    NOT_DIRECTORY,
    NOT_EMPTY,
    NOT_FOUND,
    ROOT_BASIC,
    WebHdfs,
    as_user,
    fill,
)
from helpers.wire import basic, eventually

ILLEGAL, UNSUPPORTED = "IllegalArgumentException", "UnsupportedOperationException"
BEING_CREATED = "AlreadyBeingCreatedException"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("webhdfs")
    yield from running_site(folder, 1, (*LISTENER, "--domain", "shale.test", "--request-log", str(folder / "requests")))


@pytest.fixture(scope="module")
def s3(site):
    return site.hosts[0].client()


@pytest.fixture
def fs(site):
    return WebHdfs(site.hosts[0])


@pytest.mark.parametrize("size", [0, 10, 70_000, 3_000_000])
@pytest.mark.parametrize("is_encrypted", [False, True])
def test_each_protocol_reads_what_the_other_wrote(fs, s3, bucket, noise, size, is_encrypted):
    if is_encrypted:
        rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    body, key = noise[:size], 'a b/ü+%20;"?#=&\\'
    fs.create(f"/{bucket}/{key}", iter([body[:7], body[7:]]))
    stored = s3.get_object(Bucket=bucket, Key=key)
    assert (stored["Body"].read(), "ServerSideEncryption" in stored) == (body, is_encrypted)
    assert fs.names(f"/{bucket}/a b") == [key.split("/")[1]]

    s3.put_object(Bucket=bucket, Key="page", Body=body, ContentType="text/html", ContentEncoding="gzip")
    response = fs.call("OPEN", f"/{bucket}/page")
    assert (response.body, response.headers["Content-Type"]) == (body, "application/octet-stream")
    assert "Content-Encoding" not in response.headers
    for offset, length in [(0, 0), (size // 2, 3), (size // 3, size), (size, 1), (size + 1, 1)]:
        assert fs.read(f"/{bucket}/page", offset=offset, length=length) == body[offset : offset + length]
    for addition in (iter([b"more"]), iter([]), b"", b"!"):
        assert fs.call("APPEND", f"/{bucket}/page", addition).status == 200
    assert fs.read(f"/{bucket}/page") == body + b"more!"
    status = fs.call("GETFILESTATUS", f"/{bucket}/page").json["FileStatus"]
    modified = s3.head_object(Bucket=bucket, Key="page")["LastModified"].timestamp()
    assert (status["length"], status["modificationTime"] // 1000) == (size + 5, modified)


TREE = ["dir/a", "dir/sub/b", "empty/", "file", "only/child"]
# The operation, its path and parameters, the outcome in HDFS, and the keys that it adds and removes.
CHANGES = [
    ("CREATE", "x/y/z", {}, 201, "+x/y/z"),
    ("CREATE", "file", {}, EXISTS, ""),
    ("CREATE", "file", {"createflag": "CREATE,OVERWRITE"}, 201, ""),
    ("CREATE", "file", {"createflag": "APPEND"}, UNSUPPORTED, ""),
    ("CREATE", "empty", {"overwrite": "true"}, EXISTS, ""),
    ("CREATE", "file/x/y", {}, NOT_DIRECTORY, ""),
    ("CREATE", "x/y", {"createparent": "false"}, NOT_FOUND, ""),
    ("CREATE", "empty/y", {"createparent": "false"}, 201, "+empty/y"),
    ("CREATE", "a:b", {}, 201, "+a:b"),
    ("CREATE", "dir/../x", {}, ILLEGAL, ""),
    ("CREATE", "x" * 1025, {}, ILLEGAL, ""),
    ("CREATE", "x" * 1024, {}, 201, "+" + "x" * 1024),
    ("CREATE", "", {}, "IOException", ""),
    ("APPEND", "none", {}, NOT_FOUND, ""),
    ("APPEND", "dir", {}, NOT_FOUND, ""),
    ("OPEN", "dir", {}, NOT_FOUND, ""),
    ("MKDIRS", "x/y", {}, True, "+x/y/"),
    ("MKDIRS", "dir/sub", {}, True, ""),
    ("MKDIRS", "file", {}, EXISTS, ""),
    ("MKDIRS", "file/x", {}, NOT_DIRECTORY, ""),
    ("DELETE", "none", {}, False, ""),
    ("DELETE", "dir/a", {}, True, "-dir/a"),
    ("DELETE", "only/child", {}, True, "-only/child +only/"),
    ("DELETE", "empty", {}, True, "-empty/"),
    ("DELETE", "dir", {}, NOT_EMPTY, ""),
    ("DELETE", "", {}, NOT_EMPTY, ""),
    ("DELETE", "dir", {"recursive": "true"}, True, "-dir/a -dir/sub/b"),
    ("DELETE", "dir", {"recursive": "yes"}, ILLEGAL, ""),
    ("RENAME", "file", {"destination": "new"}, True, "-file +new"),
    ("RENAME", "file", {"destination": "file"}, True, ""),
    ("RENAME", "file", {"destination": "dir"}, True, "-file +dir/file"),
    ("RENAME", "only/child", {"destination": ""}, True, "-only/child +only/ +child"),
    ("RENAME", "dir", {"destination": "new"}, True, "-dir/a -dir/sub/b +new/a +new/sub/b"),
    ("RENAME", "dir/sub", {"destination": "empty"}, True, "-dir/sub/b +empty/sub/b"),
    ("RENAME", "none", {"destination": "new"}, False, ""),
    ("RENAME", "file", {"destination": "dir/a"}, False, ""),
    ("RENAME", "file", {"destination": "none/new"}, False, ""),
    ("RENAME", "dir", {"destination": "file"}, False, ""),
    ("RENAME", "dir", {"destination": "dir/sub"}, False, ""),
    ("RENAME", "dir", {"destination": "file/x"}, False, ""),
    ("RENAME", "none", {"destination": "new", "renameoptions": "NONE"}, NOT_FOUND, ""),
    ("RENAME", "file", {"destination": "dir/a", "renameoptions": "NONE"}, EXISTS, ""),
    ("RENAME", "file", {"destination": "dir/a", "renameoptions": "OVERWRITE"}, 200, "-file"),
    ("RENAME", "file", {"destination": "empty", "renameoptions": "OVERWRITE"}, "IOException", ""),
    ("RENAME", "dir", {"destination": "file/x", "renameoptions": "NONE"}, NOT_DIRECTORY, ""),
    ("RENAME", "only", {"destination": "dir", "renameoptions": "OVERWRITE"}, "IOException", ""),
    ("RENAME", "only", {"destination": "empty", "renameoptions": "OVERWRITE"}, 200, "-only/child +empty/child"),
    ("SETPERMISSION", "still-being-written", {"permission": "700"}, 200, ""),
    ("SETTIMES", "none", {}, NOT_FOUND, ""),
    ("GETFILECHECKSUM", "file", {}, UNSUPPORTED, ""),
    ("DELETE", "file", {"doas": "ann"}, UNSUPPORTED, ""),
    ("DELETE", "file", {"delegation": "token"}, UNSUPPORTED, ""),
    ("DELETE", "file", {"OP": "OPEN"}, ILLEGAL, ""),
]


def test_operations_follow_the_rules_of_hdfs(site, fs):
    for op, key, parameters, outcome, changes in CHANGES:
        bucket = site.bucket()
        fill(site, bucket, *TREE)
        rooted = {name: f"/{bucket}/{value}" for name, value in parameters.items() if name == "destination"}
        assert fs.call(op, f"/{bucket}/{key}", **parameters | rooted).outcome == outcome, (op, key, parameters)
        added, removed = ({word[1:] for word in changes.split() if word[0] == sign} for sign in "+-")
        listing = site.root.must("GET", bucket, query={"list-type": "2"}).body.decode()
        assert set(re.findall("<Key>(.*?)</Key>", listing)) == set(TREE) - removed | added, (op, key, parameters)


def test_top_level_directories_are_buckets(site, fs, s3, bucket):
    name = unique("made")
    assert (fs.kind("/"), fs.kind(f"/{name}"), fs.kind("/A")) == ("DIRECTORY", NOT_FOUND, NOT_FOUND)
    assert fs.call("CREATE", f"/{name}/file").outcome == NOT_FOUND
    assert fs.call("MKDIRS", "/A").outcome == ILLEGAL
    assert as_user(site, allow("PutObject")).call("MKDIRS", f"/{name}/dir").outcome == FORBIDDEN
    assert fs.call("MKDIRS", f"/{name}/dir").outcome is True
    assert all_keys(s3, name) == ["dir/"] and {name, bucket} <= set(fs.names("/"))
    assert as_user(site, allow("ListBucket", name)).names("/") == [name]
    assert json.loads(site.hosts[0].admin(f"/ranges/bucket?bucket={name}")[1])["keep_together"] == "on"
    assert fs.call("RENAME", f"/{name}/dir", destination=f"/{bucket}/dir").outcome == "IOException"
    assert fs.call("DELETE", "/", recursive="true").outcome is False

    site.set_policy(name, deny("PutObjectAcl", f"{name}/*", Principal="*"))
    assert fs.call("DELETE", f"/{name}", recursive="true").outcome == "IOException"
    s3.delete_bucket_policy(Bucket=name)
    s3.put_bucket_ownership_controls(Bucket=name, OwnershipControls={"Rules": [{"ObjectOwnership": "ObjectWriter"}]})
    assert fs.call("DELETE", f"/{name}", recursive="true").outcome == "IOException"
    rules = [{"ObjectOwnership": "BucketOwnerEnforced"}]
    s3.put_bucket_ownership_controls(Bucket=name, OwnershipControls={"Rules": rules})
    for setting, outcome in (("off", "IOException"), ("on", NOT_EMPTY)):
        assert site.hosts[0].admin(f"/ranges/bucket?bucket={name}&keep_together={setting}", "POST")[0] == 200
        assert fs.call("DELETE", f"/{name}").outcome == outcome
    assert all_keys(s3, name) == ["dir/"]
    assert fs.call("DELETE", f"/{name}", recursive="true").outcome is True
    assert fs.kind(f"/{name}") == NOT_FOUND


def test_a_host_name_makes_a_bucket_the_root(site, fs, s3, bucket, noise):
    root = WebHdfs(site.hosts[0], host=f"{bucket.upper()}.shale.test")
    root.authorization = "Bearer " + root.token().json["access_token"]
    assert (root.kind("/"), root.names("/")) == ("DIRECTORY", [])
    assert [root.call("DELETE", "/", recursive=flag).outcome for flag in ("false", "true")] == [False, False]
    root.create("/file", noise[:100_000])
    assert root.call("MKDIRS", root.call("GETHOMEDIRECTORY", "/").json["Path"]).outcome is True
    assert root.call("RENAME", "/file", destination="/user").outcome is True
    assert root.call("RENAME", "/user/file", destination="/").outcome is True
    assert root.call("APPEND", "/file", b"!").status == 200
    assert root.read("/file", offset=99_999) == noise[99_999:100_000] + b"!"
    assert len(hosts_of(root, "/file")) == 2
    assert root.call("GETCONTENTSUMMARY", "/").json["ContentSummary"]["directoryCount"] == 3
    assert root.call("OPEN", "/none").json["RemoteException"]["message"] == "File does not exist: /none"

    assert root.call("CREATE", "/").outcome == EXISTS
    assert root.call("RENAME", "/", destination="/moved").outcome is False
    assert [root.call("DELETE", "/", recursive=flag).outcome for flag in ("false", "true")] == [NOT_EMPTY, False]
    assert (root.names("/"), all_keys(s3, bucket)) == (["file", "user"], ["file", "user/root/"])

    location = root.first("OPEN", "/file").headers["Location"]
    other = WebHdfs(site.hosts[0], host=f"{site.bucket()}.shale.test")
    assert location.startswith(f"{root.url}/webhdfs/v1/file?")
    assert other.send("GET", location.replace(root.url, other.url)).outcome == FORBIDDEN
    assert WebHdfs(site.hosts[0], host="a_b.shale.test").kind("/") == ILLEGAL
    assert WebHdfs(site.hosts[0], host="missing.shale.test").kind("/") == NOT_FOUND
    assert bucket in WebHdfs(site.hosts[0], host="shale.test").names("/")


def test_keys_that_are_no_paths_are_left_out(site, fs, bucket):
    fill(site, bucket, "d/", "d//x", "d/../x", "d/12:00", "d/a", "d/a/hidden", "d/a.txt", "d/b/c", "d/b-1")
    assert fs.names(f"/{bucket}/d") == ["./12:00", "a", "a.txt", "b", "b-1"]
    assert fs.read(f"/{bucket}/d/12:00") == b"d/12:00"
    batch = fs.call("LISTSTATUS_BATCH", f"/{bucket}/d", startafter="./12:00").json["DirectoryListing"]
    assert batch["partialListing"]["FileStatuses"]["FileStatus"][0]["pathSuffix"] == "a"
    assert (fs.kind(f"/{bucket}/d/a"), fs.names(f"/{bucket}/d/a")) == ("FILE", [""])
    summary = fs.call("GETCONTENTSUMMARY", f"/{bucket}/d/b").json["ContentSummary"]
    assert (summary["directoryCount"], summary["fileCount"], summary["length"]) == (1, 1, len("d/b/c"))
    set_quota(site.hosts[0], bucket, bytes=1000)
    status = fs.call("GETSTATUS", f"/{bucket}/d").json["FsStatus"]
    assert status == {"capacity": 1000, "used": 47, "remaining": 953}
    for path, quota in ((f"/{bucket}", 1000), (f"/{bucket}/d", -1)):
        assert fs.call("GETCONTENTSUMMARY", path).json["ContentSummary"]["spaceQuota"] == quota


def test_the_status_of_the_root_sums_the_buckets_that_the_caller_can_list(site, s3, bucket):
    for suffix, size in (("a", 100), ("b", 20), ("c", 3)):
        s3.create_bucket(Bucket=f"{bucket}-{suffix}")
        s3.put_object(Bucket=f"{bucket}-{suffix}", Key="key", Body=bytes(size))
    lists = {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": f"arn:aws:s3:::{bucket}-*"}
    reads = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}-b/*"}
    denied = {"Effect": "Deny", "Action": "s3:ListBucket", "Resource": f"arn:aws:s3:::{bucket}-b"}
    assert as_user(site, lists, reads, denied).call("GETSTATUS", "/").json["FsStatus"]["used"] == 103


@pytest.mark.parametrize("key", ["d//x", "d/./x", "d/..", "d/12:00"])
def test_a_directory_is_not_empty_whatever_its_key_is(site, fs, s3, bucket, key):
    fill(site, bucket, key)
    root = WebHdfs(site.hosts[0], host=f"{bucket}.shale.test")
    assert (fs.call("DELETE", f"/{bucket}/d").outcome, all_keys(s3, bucket)) == (NOT_EMPTY, [key])
    assert root.call("DELETE", "/d", recursive="true").outcome is True and all_keys(s3, bucket) == []


@pytest.mark.full
def test_a_large_directory_is_listed_in_order_and_deleted_only_if_all_of_it_may_be(site, fs, s3, bucket):
    # The keys of the two directories follow those of all the files, but their names come first.
    files = [f"p-q.{number:04}" + "x" * 100 for number in range(1100)]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        paths = [f"/{bucket}/d/{name}" for name in [*files, "p/a", "p-q/a"]]
        assert set(pool.map(lambda path: fs.first("CREATE", path, b"x", data="true").status, paths)) == {201}
    names = ["p", "p-q", *files]
    assert fs.names(f"/{bucket}/d") == names
    batches, remaining = [], 1
    while remaining:
        after = batches[-1] if batches else ""
        batch = fs.call("LISTSTATUS_BATCH", f"/{bucket}/d", startafter=after).json["DirectoryListing"]
        batches += [entry["pathSuffix"] for entry in batch["partialListing"]["FileStatuses"]["FileStatus"]]
        remaining = batch["remainingEntries"]
    assert batches == names
    summary = fs.call("GETCONTENTSUMMARY", f"/{bucket}").json["ContentSummary"]
    assert (summary["directoryCount"], summary["fileCount"], summary["length"]) == (4, 1102, 1102)

    for action in ("DeleteObject", "GetObject"):
        user = as_user(site, allow("*"), deny(action, f"{bucket}/d/p/a"))
        assert user.call("RENAME", f"/{bucket}/d", destination=f"/{bucket}/e").outcome == FORBIDDEN
    for refusal in (deny("DeleteObject", f"{bucket}/d/p/a"), deny("ListBucket")):
        assert as_user(site, allow("*"), refusal).call("DELETE", f"/{bucket}/d", recursive="true").outcome == FORBIDDEN
    assert fs.names(f"/{bucket}/d") == names
    assert user.call("DELETE", f"/{bucket}/d", recursive="true").outcome is True
    assert all_keys(s3, bucket) == []


@pytest.mark.full
def test_a_denied_key_that_appears_does_not_stop_a_deletion_halfway(site, fs, s3, bucket):
    paths = [f"/{bucket}/d/{letter}{number:04}" for letter in "az" for number in range(1100)]
    user = as_user(site, allow("*"), deny("DeleteObject", f"{bucket}/d/secret"))
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert set(pool.map(lambda path: fs.first("CREATE", path, b"x", data="true").status, paths)) == {201}
        deletion = pool.submit(user.call, "DELETE", f"/{bucket}/d", recursive="true")
        while not deletion.done() and site.root.status("HEAD", bucket, "d/a0000") == 200:
            pass  # until all keys have been authorized
        fill(site, bucket, "d/secret")
        assert (deletion.result().outcome, all_keys(s3, bucket)) == (True, ["d/secret"])


def test_a_locked_version_neither_stops_a_deletion_nor_is_lost(site, fs, s3):
    bucket = site.bucket(locks=True)
    fill(site, bucket, "d/a", "d/held", "d/z")
    s3.put_object_legal_hold(Bucket=bucket, Key="d/held", LegalHold={"Status": "ON"})
    assert fs.call("DELETE", f"/{bucket}/d", recursive="true").outcome is True
    assert (all_keys(s3, bucket), len(s3.list_object_versions(Bucket=bucket)["Versions"])) == ([], 3)


def test_a_user_works_in_a_directory_and_learns_nothing_outside(site, bucket):
    listing = allow("ListBucket", bucket, Condition={"StringLike": {"s3:prefix": "home/*"}})
    user = as_user(site, allow("GetObject PutObject DeleteObject", f"{bucket}/home/*"), listing)
    fill(site, bucket, "file", "dir/a")
    assert user.kind(f"/{bucket}/home") == NOT_FOUND
    assert user.call("MKDIRS", f"/{bucket}/home/a").outcome is True
    assert user.call("RENAME", f"/{bucket}/home/a", destination=f"/{bucket}/home/b").outcome is True
    assert (user.kind(f"/{bucket}/home"), user.names(f"/{bucket}/home")) == ("DIRECTORY", ["b"])
    for other in (f"/{bucket}/{key}" for key in ("file", "dir", "none", "file/below")):
        for op in ("GETFILESTATUS", "LISTSTATUS", "GETCONTENTSUMMARY", "MKDIRS", "CREATE", "APPEND", "DELETE"):
            assert user.call(op, other).outcome == FORBIDDEN, (op, other)
        assert user.call("RENAME", other, destination=f"/{bucket}/home/c").outcome == FORBIDDEN
        assert user.call("RENAME", f"/{bucket}/home/b", destination=other).outcome == FORBIDDEN


def test_only_a_user_who_may_list_a_directory_can_rename_it(site, s3, bucket):
    fill(site, bucket, "hr/confidential")
    objects = allow("GetObject PutObject DeleteObject", f"{bucket}/*")
    for user in (as_user(site, objects), as_user(site, objects, deny("GetObject", f"{bucket}/hr/*"))):
        response = user.call("RENAME", f"/{bucket}/hr", destination=f"/{bucket}/public")
        assert response.outcome == FORBIDDEN and b"confidential" not in response.body
    assert all_keys(s3, bucket) == ["hr/confidential"]


def test_directories_are_written_conditionally(site, bucket):
    conditional = allow("PutObject", f"{bucket}/*", Condition={"Null": {"s3:if-none-match": "false"}})
    assert as_user(site, conditional).call("MKDIRS", f"/{bucket}/dir").outcome is True


def test_the_race_of_two_creates_has_one_winner(fs, bucket):
    locations = [fs.first("CREATE", f"/{bucket}/lock").headers["Location"] for _ in range(8)]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        outcomes = list(pool.map(lambda number: fs.send("PUT", locations[number], str(number)).outcome, range(8)))
    assert outcomes.count(201) == 1 and set(outcomes) <= {201, EXISTS, BEING_CREATED}
    assert fs.read(f"/{bucket}/lock") == b"%d" % outcomes.index(201)


def test_an_open_file_is_empty_in_webhdfs_and_absent_in_s3(site, fs, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    path = f"/{bucket}/d/e/open"
    fill(site, bucket, "d/a", "d/z")
    with fs.writing("CREATE", path) as close:
        status = fs.call("GETFILESTATUS", path).json["FileStatus"]
        assert (status["type"], status["length"], fs.read(path), hosts_of(fs, path)) == ("FILE", 0, b"", [])
        assert (fs.names(f"/{bucket}/d"), fs.names(f"/{bucket}/d/e")) == (["a", "e", "z"], ["open"])
        assert [fs.call(op, path).outcome for op in ("CREATE", "APPEND", "MKDIRS")] == [BEING_CREATED] * 2 + [EXISTS]
        assert fs.call("DELETE", f"/{bucket}/d/e").outcome == NOT_EMPTY
        assert fs.call("RENAME", f"/{bucket}/d/a", destination=path).outcome is False
        assert as_user(site, allow("ListBucket PutObject")).kind(path) == FORBIDDEN
        assert all_keys(s3, bucket) == ["d/a", "d/z"] and site.root.status("HEAD", bucket, "d/e/open") == 404
        assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)
        assert close().status == 201
    assert (fs.read(path), len(s3.list_object_versions(Bucket=bucket)["Versions"])) == (b"[]", 3)
    assert fs.call("RENAME", path, destination=f"/{bucket}/closed").outcome is True
    assert fs.kind(path) == NOT_FOUND


def test_a_read_that_overtakes_the_second_step_of_a_create_finds_the_file(fs, bucket):
    location = fs.first("CREATE", f"/{bucket}/file").headers["Location"]
    with contextlib.closing(fs.connect(location)) as reader:
        reader.request("GET", f"/webhdfs/v1/{bucket}/file?op=GETFILESTATUS", headers={"Authorization": ROOT_BASIC})
        assert fs.send("PUT", location, b"text").status == 201
        assert reader.getresponse().status == 200


def test_a_write_that_fails_leaves_what_was_there(site, fs, bucket):
    fill(site, bucket, "old")
    with fs.writing("CREATE", f"/{bucket}/old", overwrite="true"), fs.writing("CREATE", f"/{bucket}/new/file"):
        assert fs.kind(f"/{bucket}/new/file") == "FILE"
        assert (fs.names(f"/{bucket}"), fs.read(f"/{bucket}/old")) == (["new", "old"], b"old")
    assert eventually(lambda: fs.names(f"/{bucket}") == ["old"], 60)
    assert fs.read(f"/{bucket}/old") == b"old"


@pytest.mark.parametrize("deleted", ["d/open", "d"])
def test_an_open_file_that_is_deleted_cannot_be_closed(site, fs, s3, bucket, deleted):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    with fs.writing("CREATE", f"/{bucket}/d/open") as close:
        assert fs.kind(f"/{bucket}/d/open") == "FILE"
        user = as_user(site, allow("*"), deny("DeleteObject", f"{bucket}/d/open"))
        assert user.call("DELETE", f"/{bucket}/{deleted}", recursive="true").outcome == FORBIDDEN
        assert fs.call("DELETE", f"/{bucket}/{deleted}", recursive="true").outcome is True
        assert close().outcome == NOT_FOUND
    assert all_keys(s3, bucket) == (["d/"] if deleted == "d/open" else [])
    assert "DeleteMarkers" not in s3.list_object_versions(Bucket=bucket)


def test_the_writer_of_an_overwritten_file_loses_it(fs, bucket):
    path = f"/{bucket}/open"
    with fs.writing("CREATE", path, overwrite="true") as close:
        assert fs.kind(path) == "FILE"
        fs.create(path, b"second", overwrite="true")
        assert close().outcome == NOT_FOUND
    assert fs.read(path) == b"second"


def test_an_open_file_does_not_bring_a_renamed_directory_back(site, fs, s3, bucket):
    fill(site, bucket, "tmp/done")
    with fs.writing("CREATE", f"/{bucket}/tmp/open") as close:
        assert fs.kind(f"/{bucket}/tmp/open") == "FILE"
        assert fs.call("RENAME", f"/{bucket}/tmp", destination=f"/{bucket}/out").outcome is True
        assert fs.names(f"/{bucket}") == ["out"]
        assert close().outcome == NOT_FOUND
    assert all_keys(s3, bucket) == ["out/done"]


def test_an_open_file_is_no_parent_and_keeps_its_bucket(fs, bucket):
    with fs.writing("CREATE", f"/{bucket}/open") as close:
        assert fs.kind(f"/{bucket}/open") == "FILE"
        assert fs.call("MKDIRS", f"/{bucket}/open/a/b").outcome == NOT_DIRECTORY
        assert fs.first("CREATE", f"/{bucket}/open/a").outcome == NOT_DIRECTORY
        assert fs.call("DELETE", f"/{bucket}").outcome == NOT_EMPTY
        assert close().status == 201


@pytest.mark.full
def test_an_open_file_is_on_every_gateway_and_can_be_replaced_after_a_crash(tmp_path):
    for site in running_site(tmp_path, 3, (*LISTENER, "--reactors", "1")):
        writer, *others = map(WebHdfs, site.hosts)
        assert eventually(lambda site=site: all(level(host) == LATEST for host in site.hosts), 60)
        path = f"/{site.bucket()}/open"
        with writer.writing("CREATE", path):
            assert [fs.kind(path) for fs in (writer, *others)] == ["FILE"] * 3
            site.hosts[0].kill9()
        assert eventually(lambda fs=others[0], path=path: fs.first("CREATE", path).outcome == BEING_CREATED, 60)
        assert eventually(
            lambda fs=others[1], path=path: fs.call("CREATE", path, b"2", overwrite="true").status == 201, 60
        )
        assert others[1].read(path) == b"2"


@pytest.mark.parametrize(("key", "outcome"), [("out/part", EXISTS), ("out", EXISTS), ("other", 201)])
def test_a_slow_create_is_checked_again_when_it_is_closed(site, fs, bucket, key, outcome):
    with fs.writing("CREATE", f"/{bucket}/out") as close:
        assert fs.kind(f"/{bucket}/out") == "FILE"
        fill(site, bucket, key)
        assert close().outcome == outcome
    assert fs.read(f"/{bucket}/{key}") == key.encode()


@pytest.mark.parametrize("change", ["none", "deleted", "replaced", "versioned"])
def test_a_slow_append_is_checked_again_when_it_is_closed(site, fs, s3, bucket, change):
    fs.create(f"/{bucket}/file", b"old")
    with fs.writing("APPEND", f"/{bucket}/file") as close:
        time.sleep(0.2)  # so that the server has usually looked at the file
        if change == "deleted":
            s3.delete_object(Bucket=bucket, Key="file")
        elif change == "replaced":
            fill(site, bucket, "file")
        elif change == "versioned":
            s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        outcome = close().outcome
    stored = site.root.send(Request("GET", bucket, "file"))
    assert (outcome, stored.body if stored.status == 200 else None) in {
        "none": [(200, b"old[]")],
        "deleted": [(NOT_FOUND, None)],
        "replaced": [("IOException", b"file")],
        "versioned": [("IOException", b"old")],
    }[change]


def test_a_versioned_bucket_refuses_an_append_at_once(fs, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    fs.create(f"/{bucket}/file", b"text")
    assert "versioning" in fs.first("APPEND", f"/{bucket}/file").json["RemoteException"]["message"]


def test_a_ticket_serves_only_its_own_request(fs, bucket):
    for name in ("one", "two"):
        fs.create(f"/{bucket}/{name}", b"0123")
    location = fs.first("OPEN", f"/{bucket}/one", noredirect="true").json["Location"]
    assert fs.send("GET", f"{location}&offset=2").body == b"23"
    assert fs.send("GET", location.replace("/one?", "/two?")).outcome == FORBIDDEN
    assert fs.send("GET", location.replace("&data=true", "")).outcome == FORBIDDEN
    assert fs.send("DELETE", location.replace("op=OPEN", "op=DELETE")).outcome == FORBIDDEN
    assert fs.send("GET", location.replace("ticket=", "ticket=A")).outcome == "SecurityException"
    creation = fs.first("CREATE", f"/{bucket}/three").headers["Location"]
    assert fs.send("PUT", f"{creation}&overwrite=true").outcome == FORBIDDEN
    fs.create(f"/{bucket}/one", b"new", overwrite="true")
    assert "has changed" in fs.send("GET", location).json["RemoteException"]["message"]


def test_only_credentials_authenticate_and_the_log_has_none(site, fs, bucket):
    server = site.hosts[0]
    for authorization in (None, basic(ACCESS_KEY, "wrong"), "Bearer a~b~c", "Negotiate abc"):
        response = WebHdfs(server, authorization).call("LISTSTATUS", f"/{bucket}", **{"user.name": ACCESS_KEY})
        assert (response.status, response.outcome) == (401, "SecurityException")
    assert fs.token(secret_key="wrong").json["error"] == "invalid_client"
    token = fs.token().json["access_token"]
    hadoop = WebHdfs(server, f"Bearer {token}")
    assert hadoop.call("GETHOMEDIRECTORY", "/").json == {"Path": "/user/root"}
    assert hadoop.call("GETSERVERDEFAULTS", "/").json["FsServerDefaults"]["blockSize"] == 64 << 20
    hadoop.create(f"/{bucket}/file", b"text")
    assert hadoop.call("RENAME", f"/{bucket}/none", destination=f"/{bucket}/new").outcome is False
    assert hadoop.call("DELETE", f"/{bucket}/file").outcome is True

    log = server.log_path.with_name("requests")

    def changes():
        lines = [json.loads(line) for line in log.read_text().splitlines() if bucket in line and line.endswith("}")]
        names = ("PutObject", "RenameObject", "DeleteObject")
        found = [(one["protocol"], one["operation"], one["status"]) for one in lines if one["operation"] in names]
        return sorted(found)  # a line is written after its response, so the next request can overtake it

    expected = [("DeleteObject", 200), ("PutObject", 201), ("RenameObject", 404)]
    assert eventually(lambda: changes() == [("webhdfs", *line) for line in expected], 5), changes()
    assert token.split("~")[1] not in log.read_text() + server.log() and "ticket=" not in log.read_text()


def test_over_tls(new_server, tmp_path):
    authority = Authority(tmp_path)
    certificate, key = authority.give("server", 2)
    server = new_server(flags=[*LISTENER, "--tls-cert", str(certificate), "--tls-key", str(key)]).start()
    server.ca = authority.certificate
    fs = WebHdfs(server)
    fs.authorization = "Bearer " + fs.token().json["access_token"]
    assert fs.call("MKDIRS", "/secure").outcome is True
    fs.create("/secure/file", iter([b"text"]))
    assert fs.first("OPEN", "/secure/file").headers["Location"].startswith(f"{fs.url}/") and "https" in fs.url
    assert fs.read("/secure/file") == b"text"


def hosts_of(fs, path, **parameters):
    blocks = fs.call("GETFILEBLOCKLOCATIONS", path, **parameters).json["BlockLocations"]["BlockLocation"]
    return [(block["offset"], block["length"], set(block["hosts"])) for block in blocks]


def test_each_block_has_a_location(fs, bucket, noise):
    path, here = f"/{bucket}/file", {"127.0.0.1"}
    fs.create(path, noise[:100_000])
    fs.call("APPEND", path, noise[:50_000])
    assert hosts_of(fs, path) == [(0, 100_000, here), (100_000, 50_000, here)]
    assert hosts_of(fs, path, offset=99_999, length=1) == [(0, 100_000, here)]
    assert hosts_of(fs, path, offset=150_000) == []


@pytest.mark.full
@pytest.mark.parametrize("profile", ["2+1", "1+2"])
def test_locations_name_the_online_hosts_with_plain_bytes(new_role_cluster, noise, profile):
    cluster = new_role_cluster("***g", flags=("--reactors", "1"))
    for host in cluster.hosts:
        host.flags += [*LISTENER, *(() if host.role == "gateway" else ("--redundancy", profile))]
    cluster.start()
    *members, gateway = cluster.hosts
    assert eventually(lambda: gateway.metrics()["shale_writes_state"] == 1, 60)
    addresses = [host.flags[host.flags.index("--cluster-address") + 1].split(":")[0] for host in members]
    fs = WebHdfs(gateway)
    assert fs.call("MKDIRS", "/data").outcome is True
    fs.create("/data/file", noise)
    shards = json.loads(members[0].admin("/where?bucket=data&key=file")[1])["places"][0]["shards"]
    holders = [(shard["host"] or addresses[0]).split(":")[0] for shard in shards]
    expected = set(holders if profile == "1+2" else holders[:2])
    for host in cluster.hosts:
        assert hosts_of(WebHdfs(host), "/data/file") == [(0, len(noise), expected)]
    members[addresses.index(holders[0])].kill9()

    def has_noticed():
        return fs.kind("/data/file") == "FILE" and hosts_of(fs, "/data/file")[0][2] == expected - {holders[0]}

    assert eventually(has_noticed, 60)
    assert fs.read("/data/file") == noise


@pytest.mark.full
def test_a_client_on_a_storage_host_is_redirected_to_it_if_it_can_follow(new_role_cluster, tmp_path, noise):
    cluster = new_role_cluster("*****", flags=("--reactors", "1"))
    addresses = [host.flags[host.flags.index("--cluster-address") + 1].split(":")[0] for host in cluster.hosts]
    (tmp_path / "foreign").mkdir()
    ours, foreign = Authority(tmp_path), Authority(tmp_path / "foreign")
    # The third has another issuer, the fourth a certificate for another name, and the last no listener.
    issued = [(ours, addresses[0]), (ours, addresses[1]), (foreign, addresses[2]), (ours, "127.0.0.1")]
    for number, (authority, covered) in enumerate(issued):
        certificate, key = authority.give(f"host-{number}", number + 2, address=covered)
        listener = ["--webhdfs-address", f"{addresses[number]}:0"]
        cluster.hosts[number].flags += [*listener, "--tls-cert", str(certificate), "--tls-key", str(key)]
    given = cluster.start().hosts[0]
    given.ca = ours.certificate
    assert eventually(lambda: given.metrics()["shale_writes_state"] == 1, 60)
    assert WebHdfs(given).call("MKDIRS", "/data").outcome is True
    WebHdfs(given).create("/data/file", noise[:100_000])
    WebHdfs(given).create("/data/small", b"text")

    def redirected(number, op="OPEN", path="/data/file", host=None):
        location = WebHdfs(given, host=host, source=addresses[number]).first(op, path).headers["Location"]
        return urllib.parse.urlsplit(location).hostname

    assert eventually(lambda: redirected(1) == addresses[1], 60)
    assert WebHdfs(given, source=addresses[1]).read("/data/file", offset=7) == noise[7:100_000]
    assert [redirected(number) for number in (0, 2, 3, 4)] == [addresses[0]] * 4
    assert (redirected(1, path="/data/small"), redirected(1, "APPEND")) == (addresses[0], addresses[0])
    assert redirected(1, host="alias.test") == "alias.test"
    cluster.hosts[1].kill9()

    def is_served_here():
        response = WebHdfs(given, source=addresses[1]).first("OPEN", "/data/file")
        return response.headers.get("Location", "").startswith(WebHdfs(given).url)

    assert eventually(is_served_here, 60)


@pytest.mark.full
@pytest.mark.soak
def test_a_write_survives_a_pause_of_five_minutes(new_cluster, noise):
    fs = WebHdfs(new_cluster(3, flags=LISTENER).start().hosts[0])
    assert eventually(lambda: fs.call("MKDIRS", "/data").outcome is True)

    def body():
        yield noise
        time.sleep(310)
        yield noise[::-1]

    fs.create("/data/file", body())
    assert fs.read("/data/file") == noise + noise[::-1]


@pytest.mark.full
@pytest.mark.soak
def test_a_stream_of_six_gibibytes_is_stored_in_bounded_memory(new_server, noise):
    server = new_server(flags=LISTENER).start()
    fs, count = WebHdfs(server), (6 << 30) // len(noise)
    assert fs.call("MKDIRS", "/data").outcome is True
    before_kib = server.status_kib("VmHWM")
    fs.create("/data/file", (piece for number in range(count) for piece in (b"%08d" % number, memoryview(noise)[8:])))
    assert server.status_kib("VmHWM") - before_kib < 256 << 10
    assert sum(length for _, length, _ in hosts_of(fs, "/data/file")) == 6 << 30
    for number in (1, (5 << 30) // len(noise), count - 1):  # the second part begins at 5 GiB
        expected = noise[-100:] + b"%08d" % number + noise[8:]
        assert fs.read("/data/file", offset=number * len(noise) - 100, length=len(expected)) == expected
