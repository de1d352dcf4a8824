"""shale fsck and shale extract on the drives of one, several and all hosts of a cluster."""

import dataclasses
import itertools
import os
import pathlib
import shutil

import pytest
from helpers.cluster import Cluster, address_of
from helpers.commands import shale_bytes
from helpers.damage import find_bytes, flip
from helpers.ledger import content
from helpers.offline import fsck
from helpers.wire import eventually, live_files

OBJECTS = {"inline": content(1, 900), "small": content(2, 40_000), "large": content(3, 1_500_000)}
BLOCKS = 2
LATER = content(4, 300_000)


@dataclasses.dataclass
class Stopped:
    """Three hosts of one drive, so each holds one shard of every 2+1 block and one voter."""

    drives: list[pathlib.Path]
    names: list[str]


def fill(cluster):
    cluster.wait_until_whole()
    client = cluster.hosts[0].client()
    client.create_bucket(Bucket="bucket")
    for key, body in OBJECTS.items():
        client.put_object(Bucket="bucket", Key=key, Body=body)
    settle(cluster)


def settle(cluster):
    """A read through a host shows that its replica has everything written so far."""
    assert eventually(lambda: max(host.metrics().get("shale_meta_voters", 0) for host in cluster.hosts) == 3, 60)
    for host in cluster.hosts:
        host.client().list_objects_v2(Bucket="bucket")


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("fsck-cluster"), 3, 1)
    try:
        fill(cluster.start())
    finally:
        cluster.kill9()
    return Stopped([host.directories[0] for host in cluster.hosts], [address_of(host) for host in cluster.hosts])


@pytest.fixture
def copy(original, tmp_path):
    drives = [tmp_path / f"host-{number}" for number in range(3)]
    for source, target in zip(original.drives, drives, strict=True):
        # Tests change segments only; the logs are large.
        shutil.copytree(source, target, copy_function=os.link, ignore=shutil.ignore_patterns("segments"))
        shutil.copytree(source / "segments", target / "segments")
    return Stopped(drives, original.names)


def extract(drives, key, *flags):
    return shale_bytes("extract", *flags, "-o", "-", *drives, f"bucket/{key}")


def holder_of(drives, needle):
    """Number of the host with these bytes in a data shard, the segment, and the offset in it."""
    for number, drive in enumerate(drives):
        if any(needle in path.read_bytes() for path in (drive / "segments").iterdir()):
            return number, *find_bytes(drive, needle)
    raise AssertionError("on no host")


def damage_first_shard(drives):
    number, path, offset = holder_of(drives, OBJECTS["large"][:4096])
    flip(path, offset)
    return number


def times(drives):
    return {path: path.stat().st_mtime_ns for drive in drives for path in drive.rglob("*")}


def without(items, number):
    return items[:number] + items[number + 1 :]


def test_one_healthy_host_is_clean_and_the_others_are_reported_as_not_checked(original):
    for number, drive in enumerate(original.drives):
        status, found, errors = fsck(drive)
        assert status == 0, (found, errors)
        assert not {"block", "lost", "undetermined", "damage"} & set(found)
        assert found["drive"][0]["host"] == original.names[number]
        assert sorted(line["host"] for line in found["not_checked"]) == sorted(without(original.names, number))
        assert "out of date" in found["metadata"][0]["what"]
        [summary] = found["summary"]
        assert (summary["blocks"], summary["unchecked"], summary["whole"], summary["lost"]) == (BLOCKS, BLOCKS, 0, 0)
        assert (summary["shards_verified"], summary["shards_unchecked"]) == (BLOCKS, 2 * BLOCKS)
        assert (summary["objects"], summary["objects_readable"], summary["objects_lost"]) == (len(OBJECTS), 1, 0)
        assert summary["result"] == "no damage on these drives; other hosts were not checked"


def test_one_host_without_metadata_reports_no_loss(original):
    status, found, errors = fsck("--no-metadata", original.drives[1])
    assert (status, found["summary"][0]["unchecked"]) == (0, BLOCKS), (found, errors)


def test_all_hosts_together_are_healthy_and_stay_unchanged(original):
    before = times(original.drives)
    status, found, errors = fsck(*original.drives)
    assert status == 0, (found, errors)
    [summary] = found["summary"]
    assert (summary["whole"], summary["shards_verified"], summary["unchecked"]) == (BLOCKS, 3 * BLOCKS, 0)
    assert summary["result"] == "no damage found"
    assert "not_checked" not in found and "what" not in found["metadata"][0]
    for key, body in OBJECTS.items():
        assert extract(original.drives, key) == (0, body, "")
    assert times(original.drives) == before


def test_any_two_hosts_rebuild_an_object(original):
    for drives in itertools.combinations(original.drives, 2):
        assert extract(drives, "large") == (0, OBJECTS["large"], "")
    status, found, _ = fsck(*original.drives[1:])
    assert (status, found["summary"][0]["objects_readable"], found["summary"][0]["whole"]) == (0, len(OBJECTS), 0)


def test_extract_on_one_host_gives_what_it_can_and_names_the_hosts_it_needs(original):
    drives = original.drives[:1]
    status, out, errors = extract(drives, "inline")
    assert (status, out) == (1, OBJECTS["inline"]) and "may be out of date" in errors
    for key, flags in [("large", ()), ("large", ("--no-metadata",)), ("absent", ())]:
        status, out, errors = extract(drives, key, *flags)
        assert (status, out) == (3, b""), errors
        assert "lost" not in errors
        assert [f"host {name}" in errors for name in original.names] == [False, True, True]
        assert key == "absent" or "need 1 more shard from" in errors
    assert extract(drives, "large", "--holes")[:2] == (2, bytes(len(OBJECTS["large"])))
    assert extract(original.drives[:2], "absent")[0] == 2, "two of three voters know every object"


def test_assume_lost_shows_the_cost_of_losing_the_other_hosts(original):
    status, found, _ = fsck("--assume-lost", *original.drives[:2])
    assert (status, found["summary"][0]["degraded"]) == (1, BLOCKS)
    status, found, _ = fsck("--assume-lost", original.drives[0])
    assert status == 2 and {line["object"] for line in found["lost"]} == {"bucket/small", "bucket/large"}


def test_a_damaged_shard_is_not_called_lost_or_repairable_without_evidence(copy):
    number = damage_first_shard(copy.drives)
    other, third = without([0, 1, 2], number)
    for given in ([number], [number, other]):
        status, found, _ = fsck(*(copy.drives[one] for one in given))
        assert status == 1 and "lost" not in found
        assert [line["object"] for line in found["undetermined"]] == ["bucket/large"]
        assert "not enough to tell whether" in found["summary"][0]["result"]
    status, out, errors = extract([copy.drives[number], copy.drives[other]], "large")
    assert (status, out) == (3, b"") and f"host {copy.names[third]} drive" in errors
    status, found, _ = fsck(*copy.drives)
    assert (status, [line["state"] for line in found["block"]]) == (1, ["degraded"])
    assert found["summary"][0]["result"] == "damaged, but all data can be reconstructed"
    assert extract(copy.drives, "large")[:2] == (0, OBJECTS["large"])


def test_two_missing_shards_prove_a_loss_without_the_third_host(copy):
    for drive in copy.drives[:2]:
        shutil.rmtree(drive / "segments")
    status, found, _ = fsck(copy.drives[0])
    assert (status, found["summary"][0]["undetermined"], found["summary"][0]["lost"]) == (1, BLOCKS, 0)
    assert all(
        sorted(f"{line['missing']},{line['unchecked']}".split(",")) == ["0", "1", "2"] for line in found["block"]
    )
    status, found, _ = fsck(*copy.drives[:2])
    assert status == 2 and {line["object"] for line in found["lost"]} == {"bucket/small", "bucket/large"}
    status, _, errors = extract(copy.drives[:2], "large")
    assert status == 2 and "lost: bytes 0 to" in errors


def test_destroyed_replicas_are_a_loss_only_when_no_other_is_left(copy):
    shutil.rmtree(copy.drives[0] / "meta")
    assert fsck(copy.drives[0])[0] == 1
    shutil.rmtree(copy.drives[1] / "meta")
    status, found, _ = fsck(*copy.drives)
    assert status == 1 and "out of date" in found["metadata"][0]["what"]
    shutil.rmtree(copy.drives[2] / "meta")
    assert fsck(*copy.drives)[0] == 2
    assert extract(copy.drives, "large")[:2] == (1, OBJECTS["large"])


def test_a_drive_of_another_cluster_is_refused(original, new_server):
    server = new_server().start()
    server.client().create_bucket(Bucket="bucket")
    server.client().put_object(Bucket="bucket", Key="large", Body=LATER)
    server.stop()
    [foreign] = server.directories

    def check():
        for command in (["fsck"], ["extract", "-o", "-"]):
            status, _, errors = shale_bytes(*command, *original.drives, foreign, *["bucket/large"][: len(command) - 1])
            assert status == 3 and f"{foreign}: it belongs to a different cluster" in errors

    check()
    for superblock_copy in range(4):  # its segments still tell
        flip(foreign / "superblock", superblock_copy * 32768 + 50)
    check()


@pytest.mark.full
def test_a_replaced_host_with_an_older_replica(new_cluster, tmp_path):
    cluster = new_cluster(3, 1).start()
    fill(cluster)
    replaced = cluster.hosts[2]
    replaced.kill9()
    old = tmp_path / "old"
    replaced.directories[0].rename(old)
    replaced.start()
    drives = [host.directories[0] for host in cluster.hosts]

    def is_rebuilt():
        return (
            cluster.is_whole()
            and sum(live_files(drives[2], "segments/*", lambda path: path.read_bytes().count(b"SHALEREC"))) >= BLOCKS
        )

    assert eventually(is_rebuilt, 90)
    client = cluster.hosts[0].client(retries={"total_max_attempts": 5})
    client.put_object(Bucket="bucket", Key="inline", Body=LATER)
    settle(cluster)
    cluster.kill9()

    status, found, errors = fsck(old, *drives)
    assert status == 0, (found, errors)
    assert "not_checked" not in found and found["metadata"][0]["used"] != str(old / "meta")
    assert found["summary"][0]["whole"] == BLOCKS + 1
    assert extract([old, *drives], "inline")[:2] == (0, LATER)
    assert extract([old, drives[0]], "large")[:2] == (1, OBJECTS["large"]), "one voter of three"
    status, out, errors = extract([old], "inline")
    assert (status, out) == (1, OBJECTS["inline"]) and "may be out of date" in errors
    # Leftovers on the old drive do not stand in for shards that the new host lacks.
    shutil.rmtree(drives[2] / "segments")
    status, found, _ = fsck(old, *drives)
    assert (status, found["summary"][0]["degraded"]) == (1, BLOCKS + 1)


@pytest.mark.full
def test_more_drives_than_one_host_can_have(new_cluster):
    cluster = new_cluster(3, 9).start()
    fill(cluster)
    cluster.kill9()
    drives = [drive for host in cluster.hosts for drive in host.directories]
    status, found, errors = fsck(*(f"{host.directories[0].parent}/drive-{{0...8}}" for host in cluster.hosts))
    assert (status, len(found["drive"]), found["summary"][0]["whole"]) == (0, 27, BLOCKS), (found, errors)
    assert extract(drives, "large")[:2] == (0, OBJECTS["large"])
    assert fsck(*drives[:9])[0] == 0
    # A drive that is left out may still exist, so its shards are missing but prove no loss.
    status, found, _ = fsck(*(host.directories[0] for host in cluster.hosts))
    assert status == 1 and "lost" not in found and len(found["not_given"]) == 24
