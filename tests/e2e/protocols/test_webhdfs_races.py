"""Concurrent WebHDFS clients (docs/reference/webhdfs.md#concurrent-clients)."""

import concurrent.futures
import json

import pytest
from helpers.access_site import allow, deny, running_site
from helpers.commands import admin
from helpers.filesystem_history import WEIGHTS, check_histories
from helpers.filesystem_model import FAILED, Call, unexplained
from helpers.key_ranges import settle
from helpers.objects import all_keys
from helpers.receivers import Webhook, add_rule, key_of, targets
from helpers.releases import LATEST, level
from helpers.webhdfs import FORBIDDEN, LISTENER, NOT_DIRECTORY, NOT_FOUND, WebHdfs, as_user, fill
from helpers.wire import eventually


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("races")
    yield from running_site(folder, 1, (*LISTENER, "--request-log", str(folder / "requests")))


@pytest.fixture(scope="module")
def s3(site):
    return site.hosts[0].client()


@pytest.fixture
def fs(site):
    return WebHdfs(site.hosts[0])


def create(path, data):
    return Call("CREATE", path, data, False, True)


def rename(path, destination):
    return Call("RENAME", path, destination, False, True)


# Groups of concurrent calls. The last call has a result that HDFS can give, and then one that it cannot.
ANOMALIES = {
    "half a deletion": (
        [
            [create("/a/x", b"x"), create("/a/y", b"y")],
            [Call("DELETE", "/a", None, True, True), Call("LISTSTATUS", "/a")],
        ],
        {"x": 1, "y": 1},
        {"y": 1},
    ),
    "two renames to one name": (
        [[create("/a/x", b"x"), create("/b", b"b")], [rename("/a", "/c"), rename("/b", "/c")]],
        False,
        True,
    ),
    "crossed renames": (
        [[create("/a/x", b"x"), create("/b/x", b"y")], [rename("/a", "/b/a"), rename("/b", "/a/b")]],
        False,
        True,
    ),
    "a read that an append breaks": (
        [[create("/a", b"x")], [Call("APPEND", "/a", b"y", None, True), Call("OPEN", "/a")]],
        b"xy",
        FAILED,
    ),
    "a stale read": (
        [[create("/a", b"x")], [Call("APPEND", "/a", b"y", None, True)], [Call("OPEN", "/a")]],
        b"xy",
        b"x",
    ),
}


@pytest.mark.parametrize("name", ANOMALIES)
def test_the_model_rejects(name):
    groups, right, wrong = ANOMALIES[name]
    history = []
    for time, group in enumerate(groups):
        for call in group:
            call.start, call.end = 2 * time, 2 * time + 1
            history.append(call)
    for history[-1].result in (right, wrong):
        for shows_writers in (False, True):
            assert (unexplained(history, shows_writers) is None) == (history[-1].result == right)


def test_histories_are_linearizable(fs, bucket):
    check_histories([fs], f"/{bucket}/t", range(30))


@pytest.mark.full
def test_histories_are_linearizable_with_versions(site, fs):
    ops = tuple(op for op in WEIGHTS if op != "APPEND")
    check_histories([fs], f"/{site.bucket(locks=True)}/t", range(100, 300), ops=ops)


@pytest.mark.full
@pytest.mark.soak
def test_histories_are_linearizable_between_ranges_and_gateways(new_cluster):
    hosts = new_cluster(3, 1, [*LISTENER, "--reactors", "1"]).start().hosts
    assert eventually(lambda: all(level(host) == LATEST for host in hosts), 60)
    hosts[0].client().create_bucket(Bucket="data")
    for count, bound in enumerate(("data/t/a/", "data/t/a/b/a", "data/t/b/b"), 1):
        settle(hosts[0], count)
        admin(hosts[0], "ranges", "split", bound)
    settle(hosts[0], 4)
    check_histories([WebHdfs(host) for host in hosts], "/data/t", range(300, 450))


@pytest.mark.full
def test_the_last_two_entries_of_a_directory_are_deleted_at_once(new_cluster):
    """Each deletion relies on the other entry to keep the directory, and finds it locked."""
    host = new_cluster(3, 1, [*LISTENER, "--reactors", "1"]).start().hosts[0]
    fs, paths = WebHdfs(host), ["/data/t/a", "/data/t/b"]
    host.client().create_bucket(Bucket="data")
    for count, path in enumerate(paths, 1):
        settle(host, count)
        admin(host, "ranges", "split", f"{path[1:]}/m")
    settle(host, 3)
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for _ in range(20):
            for path in paths:
                fs.create(f"{path}/file", b"x")
            responses = list(pool.map(lambda path: fs.call("DELETE", path, recursive="true"), paths))
            assert [one.outcome for one in responses] == [True, True]
            assert fs.names("/data/t") == []
            assert fs.call("DELETE", "/data/t").outcome is True


@pytest.mark.parametrize("size", [4, 70_000])
def test_streams_follow_their_file_through_appends_but_not_to_its_successor(fs, bucket, noise, size):
    path, old = f"/{bucket}/log", noise[:size]
    fs.create(path, old)
    reading, appending = (fs.first(op, path).headers["Location"] for op in ("OPEN", "APPEND"))
    for added in (b"+", b"++"):
        assert fs.send("POST", appending, b"+").status == 200
        assert fs.send("GET", f"{reading}&offset=1").body == old[1:] + added
    with fs.writing("APPEND", path) as close:
        assert fs.call("RENAME", path, destination=f"{path}.1").outcome is True
        fs.create(path, old)
        assert fs.call("APPEND", path, b"--").status == 200
        assert close().outcome in ("IOException", NOT_FOUND)
    for headers in ({}, {"Authorization": fs.authorization}):
        assert fs.send("POST", appending, b"late", headers).outcome == "IOException"
    assert fs.send("GET", reading).outcome == "IOException"
    assert (fs.read(path), fs.read(f"{path}.1")) == (old + b"--", old + b"++")


def test_a_large_file_is_read_while_it_grows(fs, bucket, noise):
    path = f"/{bucket}/log"
    fs.create(path, noise[:70_000])
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        appends = [pool.submit(fs.call, "APPEND", path, noise[at : at + 10]) for at in range(70_000, 70_400, 10)]
        while not appends[-1].done():
            data = fs.read(path)
            assert len(data) >= 70_000 and noise.startswith(data)
            assert fs.call("GETFILEBLOCKLOCATIONS", path).status == 200
    assert fs.read(path) == noise[:70_400]


def test_a_create_depends_on_its_parent_until_it_commits(site, fs, s3, bucket):
    fill(site, bucket, "d/")
    location = fs.first("CREATE", f"/{bucket}/d/file", createparent="false").headers["Location"]
    assert fs.call("DELETE", f"/{bucket}/d").outcome is True
    assert fs.send("PUT", location, b"x").outcome == NOT_FOUND
    with fs.writing("CREATE", f"/{bucket}/d/e/file") as close:
        fill(site, bucket, "d")
        assert close().outcome == NOT_DIRECTORY
    assert all_keys(s3, bucket) == ["d"]


def test_open_files_end_with_their_directory_if_the_caller_may_delete_them(site, fs, s3, bucket):
    fill(site, bucket, "d/done")
    user = as_user(site, allow("*"), deny("DeleteObject", f"{bucket}/d/open"))
    with fs.writing("CREATE", f"/{bucket}/d/open") as close:
        assert fs.kind(f"/{bucket}/d/open") == "FILE"
        assert user.call("RENAME", f"/{bucket}/d", destination=f"/{bucket}/e").outcome == FORBIDDEN
        assert user.call("DELETE", f"/{bucket}/d", recursive="true").outcome == FORBIDDEN
        assert fs.call("DELETE", f"/{bucket}/d", recursive="true").outcome is True
        assert (fs.names(f"/{bucket}"), close().outcome, all_keys(s3, bucket)) == ([], NOT_FOUND, [])


def test_a_large_deletion_is_atomic_and_reported(site, fs, s3):
    bucket = "reported"
    host, names = site.hosts[0], [f"job/attempt/{number:03}" for number in range(260)]
    with Webhook() as hook, concurrent.futures.ThreadPoolExecutor(8) as pool:
        targets(host, "add", "hook", hook.url)
        add_rule(host, bucket, "hook", ("s3:ObjectRemoved:*",))
        assert set(pool.map(lambda key: fs.first("CREATE", f"/{bucket}/{key}", data="true").status, names)) == {201}
        deletion = pool.submit(fs.call, "DELETE", f"/{bucket}/job/attempt", recursive="true")
        while not deletion.done() and site.root.status("HEAD", bucket, names[0]) == 200:
            pass
        assert site.root.status("HEAD", bucket, names[-1]) == 404
        assert fs.call("RENAME", f"/{bucket}/job/attempt", destination=f"/{bucket}/job/done").outcome is False
        assert (deletion.result().outcome, all_keys(s3, bucket)) == (True, ["job/"])
        assert eventually(lambda: sorted(map(key_of, hook.records())) == names, 60)
    assert f"deleted recursively objects=260 user=root bucket={bucket} prefix=job/attempt/ " in host.log()

    def logged():
        lines = host.log_path.with_name("requests").read_text().splitlines()
        return [json.loads(one)["key"] for one in lines if bucket in one and "DeleteObjects" in one and one[-1] == "}"]

    assert eventually(lambda: logged() == ["job/attempt/"]), logged()
