"""The lost-and-found bucket (docs/reference/recovery-reference.md#lost-and-found)."""

import json
import os
import shutil
import urllib.error
import urllib.request

import pytest
from helpers.admin_api import ask
from helpers.backups import destroy_replicas, folder, restore
from helpers.bodies import KINDS, incompressible
from helpers.cluster import Cluster
from helpers.commands import admin
from helpers.errors import DENIED, error_of
from helpers.key_ranges import ranges, settle
from helpers.placement import build
from helpers.server import Server
from helpers.usage import punched
from helpers.users import add
from helpers.wire import eventually

FOUND = "lost-and-found"
MIB = 1 << 20


def content(seed, size):
    return KINDS[size // 10_000 % len(KINDS)](size, seed)


def searched(host):
    def state():
        status, text = host.admin("/recovery")
        return (status == 200 and json.loads(text)["lost_found"]) or {"pending": True}

    assert eventually(lambda: not state()["pending"], 120), state()
    return state()


def keys(host, bucket=FOUND):
    return [one["Key"] for one in host.client().list_objects_v2(Bucket=bucket).get("Contents", [])]


def assert_offers(host, expected, bucket=FOUND):
    """`expected` has pairs of a key without its suffix and a body."""
    s3 = host.client()
    found = [
        (key.rpartition("@")[0], s3.get_object(Bucket=bucket, Key=key)["Body"].read()) for key in keys(host, bucket)
    ]
    assert sorted((key, len(body), hash(body)) for key, body in found) == sorted(
        (key, len(body), hash(body)) for key, body in expected
    )


def put(s3, key, size, bucket="data", **more):
    body = content(size, size)
    s3.put_object(Bucket=bucket, Key=key, Body=body, **more)
    return body


def upload(s3, key, parts, **more):
    name = {"Bucket": "data", "Key": key}
    name["UploadId"] = s3.create_multipart_upload(**name, **more)["UploadId"]
    done = [
        {"PartNumber": n, "ETag": s3.upload_part(**name, PartNumber=n, Body=body)["ETag"]} for n, body in parts.items()
    ]
    s3.complete_multipart_upload(**name, MultipartUpload={"Parts": done})
    return b"".join(parts.values())


def back_up(host, tmp_path):
    backups = folder(tmp_path)
    admin(host, "backup", "schedule", backups, "manual")
    return shutil.copy(max(backups.glob("*.backup")), folder(tmp_path, "kept"))


def buckets(s3):
    return [one["Name"] for one in s3.list_buckets()["Buckets"]]


def http_status(url):
    try:
        with urllib.request.urlopen(url) as response:
            return response.status
    except urllib.error.HTTPError as error:
        return error.code


@pytest.mark.full
def test_a_forced_acceptance_says_that_it_has_ended_the_search(new_server, tmp_path):
    server = new_server().start()
    server.client().create_bucket(Bucket="data")
    backup = back_up(server, tmp_path)

    def recover():
        destroy_replicas(server)
        restore(server, backup, "--accept-loss")
        return server.start()

    def interrupts_search():
        """A search takes most of a second, which a busy machine can miss."""
        put(server.client(), "lost", 50_000)
        status, text = ask(recover(), "POST", "/recovery/accept?force=true")
        assert status == 200, text
        return json.loads(text)["lost_found"]["ended_early"]

    assert any(interrupts_search() for _ in range(5))
    said = admin(server, "recovery")
    assert "lost and found: ended early by `accept force`" in said and "an unknown number not rescued" in said
    put(server.client(), "lost", 50_000)
    assert "lost and found: done" in admin(recover(), "recovery", "accept")


def test_records_are_offered_to_root_alone(new_server, tmp_path):
    server = new_server().start()
    s3 = server.client()
    for name in ("data", FOUND):
        s3.create_bucket(Bucket=name)
    put(s3, "listed", 50_000)
    backup = back_up(server, tmp_path)
    s3.create_bucket(Bucket="new")
    first = content(1, 5 * MIB)
    expected = [
        ("unverified/data/twice", put(s3, "twice", 20_000)),
        ("unverified/data/twice", put(s3, "twice", 30_000)),
        ("unverified/new/x" + "é" * 495, put(s3, "x" + "é" * 511, 40_000, "new")),
        ("unverified/data/parts", upload(s3, "parts", {1: first, 2: b"end"})),
        ("fragments/data/gap", upload(s3, "gap", {2: b"no first part"})),
    ]
    put(s3, "secret", 70_000, ServerSideEncryption="AES256")
    put(s3, "listed", 50_000)
    destroy_replicas(server)
    restore(server, backup, "--accept-loss")
    state = searched(server.start())
    found = f"{FOUND}-2"
    assert (state["bucket"], state["rescued"], state["not_rescued"]) == (found, 5, 2)
    assert keys(server, FOUND) == []

    s3, user = server.client(), add(server, "ann", "readwrite")
    name = {"Bucket": found, "Key": keys(server, found)[0]}
    assert found in buckets(s3) and found not in buckets(user)
    assert error_of(user.list_objects_v2, Bucket=found) == DENIED
    assert error_of(user.get_object, **name) == DENIED
    assert error_of(user.copy_object, Bucket="data", Key="back", CopySource=name) == DENIED
    assert http_status(user.generate_presigned_url("get_object", name)) == 403
    assert http_status(f"{server.url}/{found}") == 403
    assert http_status(s3.generate_presigned_url("get_object", name)) == 200
    s3.copy_object(Bucket="data", Key="back", CopySource=name)
    for who in (s3, user):
        for call, arguments in [
            (who.put_object, name),
            (who.delete_object, name),
            (who.create_multipart_upload, name),
            (who.copy_object, name | {"CopySource": "data/back"}),
            (who.put_object_tagging, name | {"Tagging": {"TagSet": []}}),
            (who.delete_bucket, {"Bucket": found}),
            (who.put_bucket_policy, {"Bucket": found, "Policy": "{}"}),
            (who.put_bucket_versioning, {"Bucket": found, "VersioningConfiguration": {"Status": "Enabled"}}),
            (who.put_bucket_website, {"Bucket": found, "WebsiteConfiguration": {"IndexDocument": {"Suffix": "i"}}}),
        ]:
            assert error_of(call, **arguments) == DENIED, call
        assert who.delete_objects(Bucket=found, Delete={"Objects": [{"Key": name["Key"]}]})["Errors"]

    assert "recovery accept" in admin(server, "recovery", "discard", status=1)
    admin(server, "recovery", "accept")
    assert eventually(lambda: punched(server) >= 8, 60)
    for route in ["/recovery/discard", "/holds/release"]:
        assert ask(server, "POST", f"{route}?dry_run=true")[0] == 400
    assert_offers(server, expected, found)
    admin(server, "recovery", "discard")
    assert found not in buckets(s3) and FOUND in buckets(s3)
    assert s3.get_object(Bucket="data", Key="back")["Body"].read() == b"no first part"


@pytest.fixture
def three(tmp_path):
    cluster = Cluster(tmp_path / "cluster", 3, 1, ["--reactors", "1", "--pack", "always", "--pack-delay", "1"])
    try:
        cluster.start()
        cluster.hosts[0].client().create_bucket(Bucket="data")
        yield cluster
    finally:
        cluster.kill9()


@pytest.mark.full
def test_a_late_replica_adds_its_versions_but_nothing_that_was_deleted(three, tmp_path):
    first, second, late = three.hosts
    s3 = first.client()
    put(s3, "deleted/large", 50_000)
    put(s3, "deleted/small", 10, ServerSideEncryption="AES256")
    backup = back_up(first, tmp_path)
    bodies = {f"packed/{n}": put(s3, f"packed/{n}", 16_000 + n, ServerSideEncryption="AES256") for n in range(20)}
    bodies |= {
        "empty": put(s3, "empty", 0),
        "small": put(s3, "small", 100, ContentType="a/b", Metadata={"m": "1"}, Tagging="t=2"),
        "large": put(s3, "large", 64 * MIB + 30_000),
        "secret": upload(s3, "secret", {2: content(1, 5 * MIB), 7: b"end"}, ServerSideEncryption="AES256"),
    }
    assert eventually(lambda: sum(host.metrics().get("shale_packed_objects_total", 0) for host in three.hosts), 90)
    heads = {key: s3.head_object(Bucket="data", Key=key) for key in bodies}
    late.client().list_objects_v2(Bucket="data")  # it has every entry
    three.kill9()
    destroy_replicas(first)
    destroy_replicas(second)
    restore(first, backup, "--accept-loss")
    three.start(order=[0, 1])
    assert searched(first)["not_rescued"] > 0
    admin(first, "backup", "disable")
    for key in ("deleted/large", "deleted/small"):
        s3.delete_object(Bucket="data", Key=key)

    late.start()
    state = searched(late)
    assert (state["not_rescued"], state["no_space"]) == (0, 0)
    names = {key.rpartition("@")[0]: key for key in keys(first) if not key.startswith("packs/")}
    assert sorted(names) == [f"complete/data/{key}" for key in sorted(bodies)]
    admin(first, "recovery", "accept")
    for key, body in bodies.items():
        got = s3.get_object(Bucket=FOUND, Key=names[f"complete/data/{key}"])
        assert hash(got["Body"].read()) == hash(body), key
        for field in ("ETag", "LastModified", "ContentType", "Metadata", "ServerSideEncryption"):
            assert got.get(field) == heads[key].get(field), (key, field)
    assert s3.get_object_tagging(Bucket=FOUND, Key=names["complete/data/small"])["TagSet"] == [
        {"Key": "t", "Value": "2"}
    ]


@pytest.mark.full
def test_a_replica_that_returns_after_accept_keeps_its_ids_locks_and_acls(three, tmp_path):
    first, second, late = three.hosts
    s3 = first.client()
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True, ObjectOwnership="ObjectWriter")
    admin(first, "classes", "set", "ARCHIVE", "2+1")
    backup = back_up(first, tmp_path)
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": "2099-01-01T00:00:00Z"}
    more = {**lock, "ObjectLockLegalHoldStatus": "ON", "ACL": "public-read", "StorageClass": "ARCHIVE"}
    bodies = {"large": put(s3, "large", 90_000, "locked", **more)}
    name = {"Bucket": "locked", "Key": "parts"}
    name["UploadId"] = s3.create_multipart_upload(**name, **more)["UploadId"]
    bodies["parts"] = content(1, 50_000)
    etag = s3.upload_part(**name, PartNumber=1, Body=bodies["parts"])["ETag"]
    s3.complete_multipart_upload(**name, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    for n in range(20):
        bodies[f"packed{n}"] = put(s3, f"packed{n}", 16_000 + n, "locked", **more | {"StorageClass": "STANDARD"})
    assert eventually(lambda: sum(host.metrics().get("shale_packed_objects_total", 0) for host in three.hosts), 90)
    heads = {key: late.client().head_object(Bucket="locked", Key=key) for key in bodies}
    three.kill9()
    destroy_replicas(first)
    destroy_replicas(second)
    restore(first, backup, "--accept-loss")
    three.start(order=[0, 1])
    searched(first)
    assert "have not returned" in admin(first, "recovery", status=1)
    admin(first, "backup", "disable")
    assert "have not returned: 127." in admin(first, "recovery", "accept")
    assert eventually(lambda: punched(first) >= 3 and punched(second) >= 3, 90)

    assert searched(late.start())["not_rescued"] == 0
    assert "have not returned" not in admin(first, "recovery", "accept")
    assert f"protects {len(bodies)} objects" in admin(first, "recovery", "discard", status=1)
    for key in keys(first):
        name = {"Bucket": FOUND, "Key": key}
        original = key.removeprefix("complete/locked/").rpartition("@")[0]
        head, got = heads[original], s3.get_object(**name)
        assert key.endswith(f"-{head['VersionId']}-{head.get('StorageClass', 'STANDARD')}")
        assert got["Body"].read() == bodies[original]
        assert all(got[field] == head[field] for field in (*lock, "ObjectLockLegalHoldStatus"))
        assert "AllUsers" in str(s3.get_object_acl(**name)["Grants"])
        assert http_status(f"{first.url}/{FOUND}/{key}") == 403
        s3.put_object_legal_hold(**name, LegalHold={"Status": "OFF"})
        s3.put_object_retention(**name, Retention={}, BypassGovernanceRetention=True)
    admin(first, "recovery", "discard")
    assert FOUND not in buckets(s3)


@pytest.mark.full
@pytest.mark.soak
def test_every_restore_searches_the_replaced_ranges_and_the_records(three, tmp_path):
    first = three.hosts[0]
    s3 = first.client()
    settle(first, 1)
    admin(first, "ranges", "split", "data/m")
    settle(first, 2)
    put(s3, "old", 50_000)
    backup = back_up(first, tmp_path)
    expected = [("unverified/data/a", put(s3, "a", 64 * MIB + 30_000))]
    for number in range(2):
        expected += [(f"complete/data/z{size}", put(s3, f"z{size}", size)) for size in (number + 10, number + 60_000)]
        three.kill9()
        for host in three.hosts:
            destroy_replicas(host)
        restore(first, backup, "--accept-loss")
        three.start()
        assert searched(first)["not_rescued"] == 0
        assert_offers(first, expected)


@pytest.mark.full
def test_the_objects_of_an_abandoned_range_are_offered(three):
    first = three.hosts[0]
    s3 = first.client()
    settle(first, 1)
    admin(first, "ranges", "split", "data/m")
    settle(first, 2)
    lost = ranges(first)[1]["id"]
    put(s3, "deleted", 50_000)
    put(s3, "kept", 60_000)
    body = put(s3, "z", 70_000)
    three.kill9()
    for host in three.hosts:
        shutil.rmtree(host.directories[0] / "ranges" / f"{lost:016x}")
    three.start()
    admin(first, "ranges", "abandon", "--accept-loss", lost)
    s3.delete_object(Bucket="data", Key="deleted")
    assert searched(first)["not_rescued"] == 0
    admin(first, "recovery", "accept")
    assert_offers(first, [("unverified/data/z", body)])


@pytest.mark.full
def test_a_copy_waits_for_space_and_so_does_the_acceptance(loop_disk, new_server, tmp_path):
    disk = loop_disk(2048)
    server = new_server(disk.mount_point / "drive").start()
    server.client().create_bucket(Bucket="data")
    backup = back_up(server, tmp_path)
    body = incompressible(30 * MIB)
    server.client().put_object(Bucket="data", Key="large", Body=body)
    reserve = json.loads(server.admin("/drives")[1])["drives"][0]["reserve_bytes"]
    destroy_replicas(server)
    restore(server, backup, "--accept-loss")
    with open(disk.mount_point / "ballast", "wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(disk.mount_point).free - 2 * reserve - 20 * MIB)
    state = searched(server.start())
    assert (state["bucket"], state["no_space"]) == (None, 1)
    assert "free space or add drives" in admin(server, "recovery", "accept", status=1)
    (disk.mount_point / "ballast").unlink()
    admin(server, "recovery", "accept")  # it waits for the next attempt to copy
    assert searched(server)["no_space"] == 0
    assert_offers(server, [("unverified/data/large", body)])


@pytest.mark.full
def test_reencoded_objects_are_found_without_their_placement_group(new_cluster, tmp_path):
    cluster = build(new_cluster, [1] * 4, flags=["--rebalance-delay", "1"])
    first = cluster.hosts[0]
    alone = Server(first.directories, tmp_path / "alone.log")
    try:
        s3 = alone.start().client()
        s3.create_bucket(Bucket="data")
        expected = [("unverified/data/listed", put(s3, "listed", 300_000))]
        backup = back_up(alone, tmp_path)
        expected += [("unverified/data/later", put(s3, "later", 64 * MIB + 300_000))]
        alone.stop()
    finally:
        alone.kill9()
    cluster.start()
    admin(first, "rebalance", "wait")
    assert eventually(lambda: punched(first) >= 3, 90)
    cluster.kill9()
    for host in cluster.hosts:
        destroy_replicas(host)
        for catalog in host.directories[0].glob("catalog*"):
            catalog.unlink()
    restore(first, backup, "--accept-loss")
    cluster.start(order=[0, 1, 2])
    assert eventually(lambda: searched(first)["rescued"] == 2, 120)
    assert_offers(first, expected)
