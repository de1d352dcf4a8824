"""A drive that is full of small objects can always be emptied again: docs/internals/drive-space.md."""

import base64
import concurrent.futures
import contextlib
import hashlib
import itertools
import os
import random
import shutil
import time

import pytest
from helpers.bodies import incompressible
from helpers.commands import exit_status
from helpers.disk_space import Filler
from helpers.replicating import admin
from helpers.server import ROOT, NotStarted, run
from helpers.voters import has_replica
from helpers.wire import Connection, eventually, request

pytestmark = pytest.mark.full

MIB = 1 << 20
VERSIONING = "<VersioningConfiguration><Status>{}</Status></VersioningConfiguration>"


def free_bytes(server):
    return shutil.disk_usage(server.directories[0]).free


def in_parallel(count, work):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return [item for items in pool.map(work, range(count)) for item in items]


def set_versioning(server, status):
    body = VERSIONING.format(status).encode()
    assert request(server, "PUT", "bucket", query=[("versioning", "")], body=body).status == 200


def prepare(server, versioning=None, left_mib=30):
    """Large objects in another bucket take most of the drive, which saves time."""
    for bucket in ("bucket", "other"):
        assert request(server, "PUT", bucket).status == 200
    if versioning:
        set_versioning(server, versioning)
    for number in itertools.count():
        assert request(server, "PUT", "other", str(number), body=os.urandom(MIB)).status == 200
        if free_bytes(server) < left_mib * MIB:
            return


def fill(server, key_bytes=1024, body=b"small"):
    """Returns the keys, which are in no order and have no common prefixes."""

    def write(_):
        with Connection(server, timeout=120) as connection:
            while True:
                key = random.randbytes(key_bytes // 2).hex()
                if (status := connection.request("PUT", f"/bucket/{key}", body=body).status) != 200:
                    assert status == 507
                    return
                yield key

    return in_parallel(8, lambda number: list(write(number)))


def delete(server, objects, clients=4):
    """Deletes (key, version ID or None) as fast as it can. Returns the code and message of each refusal."""
    bodies = []
    for at in range(0, len(objects), 1000):
        items = "".join(
            f"<Object><Key>{key}</Key>{f'<VersionId>{version}</VersionId>' if version else ''}</Object>"
            for key, version in objects[at : at + 1000]
        )
        bodies.append(f"<Delete><Quiet>true</Quiet>{items}</Delete>".encode())

    def send(client):
        with Connection(server, timeout=120) as connection:
            for body in bodies[client::clients]:
                digest = base64.b64encode(hashlib.md5(body).digest()).decode()
                answer = connection.request("POST", "/bucket", [("delete", "")], {"content-md5": digest}, body)
                assert answer.status == 200, answer
                yield from zip(answer.all("Error/Code"), answer.all("Error/Message"), strict=True)

    return in_parallel(clients, lambda client: list(send(client)))


def versions(server):
    pages = server.client().get_paginator("list_object_versions").paginate(Bucket="bucket")
    listed = [entry for page in pages for entry in page.get("Versions", []) + page.get("DeleteMarkers", [])]
    return [(entry["Key"], entry["VersionId"]) for entry in listed]


def assert_is_emptied(server, kept="1"):
    """No deletion is refused, and the space returns."""
    listed = versions(server)
    random.shuffle(listed)
    assert delete(server, listed) == []
    assert versions(server) == []
    body = incompressible(4 * MIB)
    assert eventually(lambda: request(server, "PUT", "bucket", "again", body=body).status == 200, 60, 1)
    server.restart()
    assert request(server, "GET", "bucket", "again").body == body
    assert len(request(server, "GET", "other", kept).body) == MIB
    server.stop()


@pytest.mark.soak
def test_a_second_drive_does_not_stop_the_deletions_on_a_full_one(loop_disk, new_server):
    """The only voter commits nothing without its copy, so that copy must not fill the new drive."""
    server = new_server(loop_disk(64).mount_point).start()
    prepare(server, "Enabled", left_mib=47)  # more metadata than the second drive can take beside its reserve
    keys = fill(server, body=os.urandom(700))
    delete(server, [(key, None) for key in keys])
    second = loop_disk(64).mount_point
    server.stop()
    server.directories.append(second)
    server.start()
    assert eventually(lambda: "meta: creating a replica" in server.log(), 30)
    assert eventually(lambda: "learners=1" in server.log() or "cannot create a replica" in server.log(), 60)
    assert_is_emptied(server, kept="0")


@pytest.mark.parametrize("remedy", ["space", "deletions"])
@pytest.mark.parametrize("hosts", [1, 2])
def test_a_learner_that_cannot_log_does_not_stop_the_deletions(loop_disk, new_server, new_cluster, hosts, remedy):
    """Its files are the only other copy, so they stay until a new one needs their space or they are garbage."""
    first, second = loop_disk(256).mount_point, loop_disk(256).mount_point
    if hosts == 1:
        server = holder = new_server([first, second]).start()
    else:
        cluster = new_cluster(2, drives=1)
        server, holder = cluster.hosts
        server.directories, holder.directories = [first], [second]
        cluster.start()
    assert eventually(lambda: "learners=1" in server.log(), 60)
    prepare(server, left_mib=256)
    objects = [(random.randbytes(512).hex(), None) for _ in range(3000)]
    for key, _ in objects:
        assert request(server, "PUT", "bucket", key, body=os.urandom(15_000)).status == 200

    def is_given_up():
        delete(server, objects[:200])  # fills the log, and hardly shrinks the store
        return "continues without a learner" in server.log()

    def former_replicas():
        return list(second.glob("meta.gone-*/identity"))

    with Filler(second) as filler:
        assert eventually(is_given_up, 90)
        assert eventually(lambda: delete(server, objects[:400]) == [], 60, 1)
        filler.stop()
        time.sleep(10)
        assert (former_replicas() or has_replica(second)) and exit_status(server) != 0
        if remedy == "space":  # for one copy, but not for two
            os.truncate(filler.path, filler.path.stat().st_size - 60 * MIB)
            assert eventually(lambda: server.log().count("learners=1") >= 2, 120)
        else:
            assert delete(server, objects) == []
            assert eventually(lambda: shutil.disk_usage(second).free > 32 * MIB, 120)
        assert eventually(lambda: not former_replicas(), 30)
    assert eventually(lambda: exit_status(server) == 0, 90)
    assert_is_emptied(server, kept="0")


@pytest.mark.parametrize("size_mib", [64, 128])
def test_small_objects_with_long_keys_are_deleted_in_any_order(loop_disk, new_server, size_mib):
    server = new_server(loop_disk(size_mib).mount_point).start()
    prepare(server, left_mib=size_mib // 8 + 22)
    keys = fill(server)
    assert delete(server, [(key, None) for key in keys[::2]]) == []
    server.kill9()
    assert_is_emptied(server.start())
    assert "replica stopped" not in server.log()


@pytest.mark.soak
@pytest.mark.parametrize(("hosts", "drives"), [(1, 1), (1, 2), (3, 1)], ids=["alone", "learner", "cluster"])
def test_deletions_that_have_outgrown_the_free_space_are_flushed_in_steps(
    loop_disk, new_server, new_cluster, hosts, drives
):
    """While nothing can be flushed, deletions continue in memory. They then exceed the space that returns."""
    paths = [loop_disk(64).mount_point for _ in range(hosts * drives)]
    if hosts == 1:
        server = new_server(paths).start()
    else:
        cluster = new_cluster(hosts, drives)
        for host, path in zip(cluster.hosts, paths, strict=True):
            host.directories[0] = path
        cluster.start().wait_until_whole()
        server = cluster.hosts[0]
    prepare(server, "Enabled")
    fill(server)
    listed = versions(server)
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context((path / "foreign").open("wb", buffering=0)) for path in paths]
        for at in range(0, len(listed), 250):
            for file in files:
                with contextlib.suppress(OSError):  # take whatever the server has released
                    while True:
                        file.write(bytes(4096))
            if delete(server, listed[at : at + 250]):
                break
        else:
            pytest.fail("no deletion was refused")
        time.sleep(5)  # a flush waits for a shorter lack of space
        for file in files:
            file.truncate(max(0, file.tell() - 3 * MIB))  # the deletions take 5 MiB
    key, version = listed[-1]
    assert eventually(lambda: request(server, "DELETE", "bucket", key, [("versionId", version)]).status == 204, 60, 1)
    for path in paths:
        (path / "foreign").unlink()
    assert_is_emptied(server)


def add_markers_until_refused(server):
    """Of keys that do not exist, which S3 allows, so that there is no end to them."""
    for _ in range(20):
        if refusals := delete(server, [(random.randbytes(512).hex(), None) for _ in range(2000)]):
            return refusals
    pytest.fail("markers were accepted without end")


@pytest.mark.soak
@pytest.mark.parametrize("versioning", ["Enabled", "Suspended"])
def test_markers_leave_the_space_that_deletions_and_revocations_need(loop_disk, new_server, versioning):
    server = new_server(loop_disk(64).mount_point).start()
    prepare(server, versioning, left_mib=16)
    policy = (
        b'{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::other/*"}]}'
    )
    assert request(server, "PUT", "other", query=[("policy", "")], body=policy).status in (200, 204)
    fill(server)
    for _ in range(3):  # a restart allows no more than there is
        for code, message in set(add_markers_until_refused(server)):
            assert code == "InsufficientStorage"
            assert "delete versions by their ID" in message
        server.restart()
    assert request(server, "DELETE", "other", query=[("policy", "")]).status == 204
    assert request(server, "DELETE", "other", "0").status == 204
    assert_is_emptied(server)


@pytest.mark.soak
def test_a_snapshot_that_preserves_deleted_objects_leaves_that_space_too(loop_disk, new_server):
    server = new_server(loop_disk(64).mount_point).start()
    prepare(server)
    keys = fill(server, body=b"")
    admin(server, "snapshot", "create", "bucket", "full")
    assert {code for code, _ in delete(server, [(key, None) for key in keys])} == {"InsufficientStorage"}
    assert request(server, "DELETE", "other", "0").status == 204
    admin(server, "snapshot", "delete", "bucket", "full")
    assert_is_emptied(server)


def test_splits_leave_a_small_drive_room_for_objects(loop_disk, new_server):
    server = new_server(loop_disk(64).mount_point, ["--reactors", "12"]).start()
    assert request(server, "PUT", "bucket").status == 200
    statuses = [server.admin(f"/ranges/split?bucket=bucket&key={key}", "POST")[0] for key in "bcdefghij"]
    assert (statuses[0], statuses[-1]) == (200, 409)
    for key in "aj":
        assert request(server, "PUT", "bucket", key, body=os.urandom(4 * MIB)).status == 200


@pytest.mark.soak
def test_lifecycle_rules_empty_a_bucket_whose_markers_do_not_all_fit(loop_disk, new_server):
    server = new_server(loop_disk(64).mount_point, ["--lifecycle-day", "2"]).start()
    prepare(server, "Enabled", left_mib=16)
    keys = sorted(fill(server))
    assert delete(server, [(key, None) for key in keys[-200:]]) == []
    add_markers_until_refused(server)
    rules = [
        {"Expiration": {"Days": 1}, "NoncurrentVersionExpiration": {"NoncurrentDays": 1}},
        {"Expiration": {"ExpiredObjectDeleteMarker": True}},
    ]
    rules = [rule | {"ID": str(i), "Status": "Enabled", "Filter": {"Prefix": ""}} for i, rule in enumerate(rules)]
    client = server.client()
    client.put_bucket_lifecycle_configuration(Bucket="bucket", LifecycleConfiguration={"Rules": rules})

    def is_empty():
        return not {"Versions", "DeleteMarkers"} & set(client.list_object_versions(Bucket="bucket", MaxKeys=1))

    assert eventually(is_empty, 180, 1)
    assert_is_emptied(server)


def let_the_log_outrun_the_flushes(server, keys):
    """On a fast machine it does so by itself. Here a file keeps the reserve from the flushes, and hands it to the
    log a segment at a time. The file is gone in the end."""
    path = server.directories[0] / "lent"
    with open(path, "wb") as file:

        def borrow():
            os.posix_fallocate(file.fileno(), 0, path.stat().st_size + max(free_bytes(server) - MIB // 4, 1))
            return (server.directories[0] / "reserve").stat().st_size == 0 and free_bytes(server) < MIB // 2

        assert eventually(borrow, 30, 1)
        borrow()
        while True:
            while not delete(server, [(keys.pop(), None) for _ in range(200)]):
                pass
            if (lent_bytes := path.stat().st_size) == 0:
                break
            file.truncate(max(lent_bytes - 2 * MIB, 0))
            os.fsync(file.fileno())
            eventually(lambda: free_bytes(server) < 2 * MIB, 3)
    path.unlink()


def starts(server):
    server.kill9()
    try:
        server.start()
    except NotStarted:
        return False
    return True


@pytest.mark.soak
@pytest.mark.parametrize("size_mib", [64, 128])
@pytest.mark.parametrize("versioning", [None, "Enabled"], ids=["log", "markers"])
def test_a_store_that_release_0_13_has_wedged_comes_back(loop_disk, new_server, monkeypatch, size_mib, versioning):
    server = new_server(loop_disk(size_mib).mount_point)
    binary = run(ROOT / "tests/tools/build_revision.sh", "ba57838").strip()
    server.wrapper = ["sh", "-c", 'shift; exec "$0" "$@"', binary]
    prepare(server.start(), versioning, left_mib=size_mib // 8 + 32)
    let_the_log_outrun_the_flushes(server, fill(server))
    attempts = [starts(server) for _ in range(12)]  # as by systemd; each takes some of the log
    if attempts[-1]:
        assert delete(server, versions(server), clients=1), "the release did not wedge the store"
        server.kill9()
    server.wrapper = []
    # With 1.5 MiB free, the replay takes more than 2,000 compactions, each with several syncs.
    monkeypatch.setattr("helpers.server.START_SECONDS_MAX", 180)
    assert_is_emptied(server.start())
