"""A cluster that a release has left opens whole: tests/data/upgrade, made by helpers/upgrade_clusters.py."""

import hashlib
import shutil
import time

import pytest
from helpers.admin_api import get_json
from helpers.archived_hosts import opened, versions
from helpers.commands import admin, shale
from helpers.errors import error_of
from helpers.key_ranges import ranges, settle
from helpers.recovery import destroy, recover, starting
from helpers.releases import LATEST, level
from helpers.upgrade_clusters import BACKUP, RANGES, RETRIES, SNAPSHOTS, digests, survey_cluster, survey_settings
from helpers.upgrade_data import BLOCK, INLINE, KEPT, PART, client_of, complete, pattern
from helpers.usage import check_usage
from helpers.wire import eventually

SECONDS = 90


@pytest.fixture
def cluster(tmp_path, version):
    with opened(f"version-{version}-cluster", tmp_path) as hosts:
        yield hosts


def without_new_fields(found, old):
    if isinstance(found, dict) and isinstance(old, dict):
        return {name: without_new_fields(value, old[name]) for name, value in found.items() if name in old}
    if isinstance(found, list) and isinstance(old, list) and len(found) == len(old):
        return list(map(without_new_fields, found, old))
    return found


def await_upgrade(hosts):
    assert eventually(lambda: all(level(host) == LATEST for host in hosts), SECONDS)


def check_settings(host, version, settings, keys):
    assert without_new_fields(survey_settings(host, version), settings) == settings
    # Only a store that began with compression has it by default.
    assert {one["compression"] for one in get_json(host, "/classes")["classes"]} == {version >= 14}
    ann, bob = (client_of(host, keys[user]) for user in ("ann", "bob"))
    assert ann.get_object(Bucket=KEPT, Key="locked")["Body"].read() == b"x"
    assert bob.get_object(Bucket="first", Key="plain/inline")["Body"].read() == pattern(1, INLINE)
    assert error_of(ann.put_object, Bucket="first", Key="refused", Body=b"")[0] == 403
    assert error_of(bob.get_object, Bucket=KEPT, Key="locked")[0] == 403


def check_agreement(cluster):
    """The replicas have compared their hashes, which cover every entry, and none had to be replaced."""
    index = max(host.metrics()["shale_meta_applied_index"] for host in cluster.hosts)

    def agree():
        cluster.hosts[0].admin(f"/access/user?name=tick-{time.time_ns()}", "POST")  # an entry of the root range
        return all(host.metrics()["shale_meta_hash_agreed_index"] > index for host in cluster.hosts)

    assert eventually(agree, SECONDS, 0.5)
    for host in cluster.hosts:
        metrics = host.metrics()
        for name in ("hash_mismatches_total", "hash_disputed", "replicas_rebuilt_total"):
            assert metrics[f"shale_meta_{name}"] == 0, (name, host.address)
        assert "diverged" not in host.log()


def check_changes(writer, reader, said):
    """Deletes and writes in each key range."""
    s3 = writer.client(retries=RETRIES)
    expected = digests(s3, "first")
    complete(s3, "first", "unfinished", said["buckets"]["first"]["uploads"]["unfinished"]["id"])
    expected["unfinished"] = hashlib.sha256(pattern(14, PART) + pattern(15, INLINE)).hexdigest()
    for key in ("copy/plain/block", "parts", "plain/inline"):
        s3.delete_object(Bucket="first", Key=key)
        del expected[key]
    for seed, key in enumerate(("added", "plain/block")):
        s3.put_object(Bucket="first", Key=key, Body=pattern(30 + seed, BLOCK))
        expected[key] = hashlib.sha256(pattern(30 + seed, BLOCK)).hexdigest()
    s3.create_bucket(Bucket="added")
    s3.put_object(Bucket="added", Key="key", Body=b"")
    locked = {"Bucket": KEPT, "Key": "locked", "VersionId": s3.head_object(Bucket=KEPT, Key="locked")["VersionId"]}
    assert error_of(s3.delete_object, **locked, BypassGovernanceRetention=True)[0] == 403
    s3.delete_object(Bucket=KEPT, Key="k")

    s3 = reader.client(retries=RETRIES)
    assert digests(s3, "first") == expected
    assert digests(s3, KEPT).keys() == {"held", "locked"}
    assert digests(s3, "added").keys() == {"key"}
    if "snapshot" in said:
        assert digests(s3, "first-before-s3alias") == said["snapshot"]
    check_usage(reader, s3)


@pytest.mark.parametrize("version", versions(range(4, LATEST), quick=[4, LATEST - 1]))
def test_it_opens_whole_and_its_replicas_agree(cluster, version):
    flushed, replaying, lagging = cluster.start().hosts
    said = cluster.said
    assert survey_cluster(lagging, version) == said["objects"]
    await_upgrade(cluster.hosts)
    check_settings(replaying, version, said["settings"], said["keys"])
    if version >= RANGES:
        settle(flushed, len(said["ranges"]))
        assert [one["start"] for one in ranges(flushed)] == said["ranges"]
    check_changes(lagging, flushed, said["objects"])
    check_agreement(cluster)


@pytest.mark.parametrize("version", versions([4, 8, RANGES, LATEST - 1]))
def test_two_hosts_serve_it_and_the_lagging_one_returns_later(cluster, version):
    flushed, replaying, lagging = cluster.start([0, 1]).hosts
    assert survey_cluster(replaying, version) == cluster.said["objects"]
    replaying.client(retries=RETRIES).put_object(Bucket="first", Key="meanwhile", Body=pattern(40, BLOCK))
    lagging.start()
    await_upgrade(cluster.hosts)
    check_changes(flushed, lagging, cluster.said["objects"])
    check_agreement(cluster)
    cluster.wait_until_whole()

    # The host that missed the old writes can now stand in for one that has them.
    expected = digests(flushed.client(retries=RETRIES), "first")
    cluster.kill9()
    cluster.start([1, 2])
    assert digests(lagging.client(retries=RETRIES), "first") == expected


@pytest.mark.parametrize("version", versions(range(BACKUP, LATEST)))
def test_its_backup_restores(cluster, version):
    assert "verified" in shale("meta", "check-backup", cluster.backups)
    destroy(cluster.hosts, "meta", *["ranges"] * (version >= RANGES))
    for host in cluster.hosts:
        (host.directories[0] / "seal-key").unlink()
    with starting(*cluster.hosts):
        recover("--cluster", cluster.list, "--accept-loss", "--from", cluster.backups)
    first, second, third = cluster.hosts
    await_upgrade(cluster.hosts)
    assert survey_cluster(third, version) == cluster.said["backup"]
    check_settings(second, version, cluster.said["backup_settings"], cluster.said["keys"])
    check_changes(first, third, cluster.said["backup"])


@pytest.mark.parametrize("version", versions([BACKUP, RANGES, LATEST - 1]))
def test_its_backup_schedule_continues(cluster, version):
    host = cluster.start().hosts[0]
    await_upgrade(cluster.hosts)
    for old in cluster.backups.glob("*.backup"):
        old.unlink()
    admin(host, "backup", "now")
    assert "verified" in shale("meta", "check-backup", cluster.backups)


@pytest.mark.parametrize("version", versions([4, RANGES, LATEST - 1]))
def test_it_is_recovered_from_the_only_replica_that_is_left(cluster, version):
    flushed, replaying, lagging = cluster.hosts
    destroy([flushed, lagging], "meta", *["ranges"] * (version >= RANGES))
    shutil.rmtree(cluster.backups, ignore_errors=True)
    with starting(*cluster.hosts):
        recover("--cluster", cluster.list, "--accept-loss", "--no-backup")
    await_upgrade(cluster.hosts)
    assert survey_cluster(lagging, version) == cluster.said["objects"]
    check_changes(flushed, replaying, cluster.said["objects"])


@pytest.mark.parametrize("version", versions([RANGES]))
def test_the_objects_of_its_lost_ranges_are_rescued_while_a_host_is_missing(cluster):
    destroy(cluster.hosts, "ranges")
    with starting(*cluster.hosts[:2]):
        recover("--cluster", cluster.list, "--accept-loss", "--abandon", "--no-backup")
    rescued = digests(cluster.hosts[0].client(retries=RETRIES), "lost-and-found")
    assert cluster.said["objects"]["buckets"]["first"]["objects"]["late"]["sha256"] in rescued.values()


@pytest.mark.parametrize("version", versions([SNAPSHOTS, LATEST - 1]))
def test_its_snapshot_is_restored(cluster, version):
    host = cluster.start().hosts[2]
    await_upgrade(cluster.hosts)
    admin(host, "snapshot", "restore", "first", "before")
    assert digests(host.client(retries=RETRIES), "first") == cluster.said["objects"]["snapshot"]
