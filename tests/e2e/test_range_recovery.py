"""Disasters in a cluster with several key ranges (docs/recovery.md, docs/offline-tools.md)."""

import json
import shutil

import jsonschema
import pytest
from ledger import content
from test_admin_command import API
from test_backup import admin, destroy_replicas, restore, shale
from wire import eventually

from cluster import Cluster

pytestmark = pytest.mark.full

BODIES = {
    key: content(number, size)
    for number, (key, size) in enumerate({"a": 100_000, "m/1": 100, "m/2": 100_000, "m/3": 200, "z": 100_000}.items())
}


def ranges(host):
    status, text = host.admin("/ranges")
    return json.loads(text)["ranges"] if status == 200 else []


def settle(host, count):
    assert eventually(lambda: [one["state"] for one in ranges(host)] == ["ok"] * count, 120), ranges(host)


def check(host, bodies):
    s3 = host.client()
    assert [one["Key"] for one in s3.list_objects_v2(Bucket="data")["Contents"]] == sorted(bodies)
    for key, body in bodies.items():
        assert s3.get_object(Bucket="data", Key=key)["Body"].read() == body, key


def fsck(*directories, status=0):
    return json.loads(shale("fsck", "--json", *directories, status=status).splitlines()[-1])


@pytest.fixture
def split(tmp_path):
    """Three hosts. The ranges start at data/m/2 and data/x, and the first and the last share a block."""
    cluster = Cluster(tmp_path / "cluster", 3, 1, ["--reactors", "1"])
    try:
        cluster.start()
        host = cluster.hosts[0]
        s3 = host.client()
        s3.create_bucket(Bucket="data")
        for key, body in BODIES.items():
            s3.put_object(Bucket="data", Key=key, Body=body)
        s3.copy_object(Bucket="data", Key="y", CopySource="data/a")
        for count, key in enumerate(("m/2", "x"), 1):
            settle(host, count)
            admin(host, "ranges", "split", f"data/{key}")
        settle(host, 3)
        yield cluster, BODIES | {"y": BODIES["a"]}
    finally:
        cluster.kill9()


def test_the_offline_tools_read_every_range_and_name_a_missing_one(split, tmp_path):
    cluster, bodies = split
    middle = ranges(cluster.hosts[0])[1]["id"]
    cluster.kill9()
    drives = [host.directories[0] for host in cluster.hosts]
    summary = fsck(*drives)
    assert (summary["objects"], summary["blocks"], summary["whole"], summary["orphans"]) == (6, 3, 3, 0)
    assert shale("extract", "--list", *drives, "data").count("object ") == 6
    assert shale("extract", "--list", *drives, "data/m/").count("object ") == 3
    for key in ("m/1", "m/2", "y"):
        shale("extract", *drives, f"data/{key}", "-o", tmp_path / key[-1])
        assert (tmp_path / key[-1]).read_bytes() == bodies[key]

    for drive in drives:
        shutil.rmtree(drive / "ranges" / f"{middle:016x}")
    summary = fsck(drives[0])
    assert (summary["objects"], summary["ranges_unchecked"], summary["orphans"]) == (4, 1, 0)
    assert fsck(*drives, status=2)["ranges_unchecked"] == 1
    assert f"key range {middle}" in shale("extract", *drives, "data/m/3", "-o", tmp_path / "none", status=3)
    listing = shale("extract", "--list", *drives, "data", status=3)
    assert listing.count("object ") == 4 and f"key range {middle}" in listing


def test_a_restore_replaces_all_ranges_and_keeps_the_old_replicas(split, tmp_path):
    cluster, bodies = split
    first = cluster.hosts[0]
    last = ranges(first)[2]["id"]
    (tmp_path / "backups").mkdir()
    admin(first, "backup", "schedule", tmp_path / "backups", "manual")
    assert "buckets 1, objects 6," in shale("meta", "check-backup", tmp_path / "backups")
    first.client().delete_object(Bucket="data", Key="z")
    first.client().put_object(Bucket="data", Key="zz", Body=b"after the backup")
    for host in cluster.hosts:
        destroy_replicas(host)
    assert "key ranges: 3" in restore(first, tmp_path / "backups", "--accept-loss")
    cluster.start()
    check(cluster.hosts[1], bodies)
    settle(first, 3)

    def aside():
        return list(first.directories[0].glob(f"ranges/{last:016x}.superseded-*/meta"))

    assert eventually(aside, 60)
    cluster.kill9()
    drives = [host.directories[0] for host in cluster.hosts]
    shale("extract", "--metadata", aside()[0], *drives, "data/zz", "-o", tmp_path / "saved")
    assert (tmp_path / "saved").read_bytes() == b"after the backup"


def test_a_range_without_a_majority_is_recovered(split):
    cluster, bodies = split
    first, _, survivor = cluster.hosts
    ids = [one["id"] for one in ranges(first)]
    assert "nothing to recover" in admin(first, "ranges", "recover", ids[1], "--accept-loss", status=1)
    assert "shale meta recover" in admin(first, "ranges", "recover", ids[0], "--dry-run", status=1)
    check(survivor, bodies)
    cluster.kill9()
    for host in cluster.hosts[:2]:
        shutil.rmtree(host.directories[0] / "ranges" / f"{ids[1]:016x}")
    cluster.start()
    assert "--accept-loss" in admin(survivor, "ranges", "recover", ids[1], status=2)
    assert "runs no replica" in admin(first, "ranges", "recover", ids[1], "--dry-run", status=1)
    answer = json.loads(admin(survivor, "ranges", "recover", ids[1], "--accept-loss", "--json"))
    jsonschema.validate(answer, API["components"]["schemas"]["RangeRecovery"])
    settle(first, 3)
    assert [one["id"] for one in ranges(first)] == [ids[0], answer["successor"], ids[2]]
    check(first, bodies)
    assert "hold" in admin(first, "recovery", status=1)
    admin(first, "recovery", "accept")
    admin(first, "recovery")
