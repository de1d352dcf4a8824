"""Disasters in a cluster with several key ranges (docs/operate/recovery.md, docs/operate/offline-tools.md)."""

import json
import re
import shutil

import jsonschema
import pytest
from helpers.admin_api import API
from helpers.backups import destroy_replicas, restore
from helpers.commands import admin, shale
from helpers.key_ranges import check, ranges, settle
from helpers.ledger import content
from helpers.offline import files_below
from helpers.wire import eventually, request

pytestmark = pytest.mark.full


def fsck(*directories, status=0):
    return json.loads(shale("fsck", "--json", *directories, status=status).splitlines()[-1])


def listed(output):
    return re.findall(r"^object key=(\S+)", output, re.MULTILINE)


def extracted(replica, drives, name, tmp_path):
    shale("extract", "--metadata", replica, *drives, name, "-o", tmp_path / "saved")
    return (tmp_path / "saved").read_bytes()


def copied(drives, output, status):
    shale("extract", "--recursive", *drives, "data", "-o", output, status=status)
    return files_below(output / "verified" / "data")


def superseded(host, group):
    return list(host.directories[0].glob(f"ranges/{group:016x}.superseded-*/meta"))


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

    assert copied(drives, tmp_path / "all", status=0) == bodies

    for drive in drives:
        shutil.rmtree(drive / "ranges" / f"{middle:016x}")
    assert copied(drives, tmp_path / "some", status=3) == {key: bodies[key] for key in bodies if not "m/2" <= key < "x"}
    summary = fsck(drives[0])
    assert (summary["objects"], summary["ranges_unchecked"], summary["orphans"]) == (4, 1, 0)
    assert fsck(*drives, status=2)["ranges_unchecked"] == 1
    assert f"key range {middle}" in shale("extract", *drives, "data/m/3", "-o", tmp_path / "none", status=3)
    listing = shale("extract", "--list", *drives, "data", status=3)
    assert listing.count("object ") == 4 and f"key range {middle}" in listing
    assert "the listing is partial" in listing and "not listed: all keys from=m/2 before=x\n" in listing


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

    assert eventually(lambda: superseded(first, last), 60)
    cluster.kill9()
    drives = [host.directories[0] for host in cluster.hosts]
    assert extracted(superseded(first, last)[0], drives, "data/zz", tmp_path) == b"after the backup"


def test_a_range_without_replicas_is_restored_and_the_old_root_shows_what_was_lost(split, tmp_path):
    cluster, bodies = split
    first = cluster.hosts[0]
    _, middle, last = (one["id"] for one in ranges(first))
    (tmp_path / "backups").mkdir()
    admin(first, "backup", "schedule", tmp_path / "backups", "manual")
    later = {"data/b": b"in the root", "data/zz": b"small", "new/large": content(7, 100_000), "new/small": b"tiny"}
    s3 = first.client()
    s3.create_bucket(Bucket="new")
    for name, body in later.items():
        s3.put_object(Bucket=name.split("/")[0], Key=name.split("/")[1], Body=body)
    cluster.kill9()
    drives = [host.directories[0] for host in cluster.hosts]
    for drive in drives:
        shutil.rmtree(drive / "ranges" / f"{middle:016x}")
    refusal = restore(first, tmp_path / "backups", "--dry-run", status=1)
    assert "`shale meta set-aside`" in refusal and "`shale recover` restores it alone" in refusal
    positions = {}
    for drive in drives:
        report = shale("meta", "set-aside", drive)
        position = tuple(int(re.search(rf"{name}\D(\d+)", report)[1]) for name in ("term", "index"))
        positions[position] = re.search(r"kept as (\S+)", report)[1]
    root = positions[max(positions)]
    restore(first, tmp_path / "backups", "--accept-loss")
    cluster.start()
    check(first, bodies)
    settle(first, 3)
    assert eventually(lambda: all(superseded(host, last) for host in cluster.hosts), 60)
    cluster.kill9()

    listing = shale("extract", "--metadata", root, "--list", *drives, "new")
    assert listed(listing) == ["large", "small"] and "shale:" not in listing
    listing = shale("extract", "--metadata", root, "--list", *drives, "data", status=3)
    assert listed(listing) == ["a", "b", "m/1", "y", "z", "zz"]
    assert f"key range {middle};" in listing and "the listing is partial" in listing
    for name, body in later.items():
        assert extracted(root, drives, name, tmp_path) == body, name
    # One replica of three does not prove that the range had no later changes.
    assert "may be out of date" in shale("extract", "--metadata", root, "--list", drives[0], "data/y")
    # The current root knows neither the old ranges nor the lost bucket.
    assert listed(shale("extract", "--list", *drives, "data")) == sorted(bodies)
    assert "former replica of the root" in shale(
        "extract", "--metadata", superseded(first, last)[0], "--list", *drives, "new", status=3
    )


@pytest.mark.soak
def test_a_range_without_a_majority_is_recovered_and_its_old_replicas_show_what_was_lost(split, tmp_path):
    cluster, bodies = split
    first, _, survivor = cluster.hosts
    ids = [one["id"] for one in ranges(first)]
    assert "nothing to recover" in admin(first, "ranges", "recover", ids[1], "--accept-loss", status=1)
    assert "shale meta recover" in admin(first, "ranges", "recover", ids[0], "--dry-run", status=1)
    check(survivor, bodies)
    survivor.kill9()
    missed = {"n/large": content(7, 100_000), "n/small": b"small"}
    for key, body in missed.items():
        first.client().put_object(Bucket="data", Key=key, Body=body)
    cluster.kill9()
    drives = [host.directories[0] for host in cluster.hosts]
    away = {drive / "ranges" / f"{ids[1]:016x}": tmp_path / f"away{i}" for i, drive in enumerate(drives[:2])}
    for place, elsewhere in away.items():
        place.rename(elsewhere)
    cluster.start()
    assert "--accept-loss" in admin(survivor, "ranges", "recover", ids[1], status=2)
    assert "runs no replica" in admin(first, "ranges", "recover", ids[1], "--dry-run", status=1)
    for host in cluster.hosts:
        says = admin(host, "status", status=1)
        assert "shale recover" in says and "key range" in says, says
        assert not any(
            wrong in says for wrong in ("majority of the metadata voters", "another host", "metadata leader")
        ), says
    answer = json.loads(admin(survivor, "ranges", "recover", ids[1], "--accept-loss", "--json"))
    jsonschema.validate(answer, API["components"]["schemas"]["RangeRecovery"])
    settle(first, 3)
    assert [one["id"] for one in ranges(first)] == [ids[0], answer["successor"], ids[2]]
    check(first, bodies)
    assert "hold" in admin(first, "recovery", status=1)

    cluster.kill9()
    for place, elsewhere in away.items():
        shutil.rmtree(place, ignore_errors=True)
        elsewhere.rename(place)
    cluster.start()
    assert eventually(lambda: superseded(first, ids[1]), 60)
    cluster.kill9()
    (replica,) = superseded(first, ids[1])

    def listing(name, status):
        return shale("extract", "--metadata", replica, "--list", *drives, name, status=status)

    for name, keys in {"data": ["m/2", "m/3", *missed], "data/m": ["m/2", "m/3"], "data/z": []}.items():
        output = listing(name, 3)
        assert listed(output) == keys and "the listing is partial" in output and "precondition" not in output
        assert ("not listed: all keys before=m/2\n" in output) == (name != "data/z")
        assert ("not listed: all keys from=x\n" in output) == (name != "data/m")
    output = listing("data/n/", 0)
    assert listed(output) == list(missed) and "partial" not in output
    for key, body in missed.items():
        assert extracted(replica, drives, f"data/{key}", tmp_path) == body
    assert f"only key range {ids[1]}" in shale("extract", "--metadata", replica, *drives, "data/a", "-o", "-", status=3)

    cluster.start()
    settle(first, 3)
    assert eventually(lambda: f"  {ids[1]:016x}.superseded-" in admin(first, "recovery", status=1), 60)
    for says in admin(first, "recovery", "accept"), admin(first, "recovery"):
        assert says.startswith(f"key ranges retired by recoveries: {ids[1]}\nnothing remains to be accepted\n"), says
    assert not any("drive is fenced" in host.log() for host in cluster.hosts)


def test_a_recovery_is_not_accepted_while_another_range_is_unavailable(split):
    cluster, bodies = split
    survivor = cluster.hosts[2]
    _, *lost = (one["id"] for one in ranges(survivor))
    check(survivor, bodies)
    cluster.kill9()
    for host in cluster.hosts[:2]:
        for group in lost:
            shutil.rmtree(host.directories[0] / "ranges" / f"{group:016x}")
    cluster.start()
    admin(survivor, "ranges", "recover", lost[0], "--accept-loss")
    for host in cluster.hosts:
        assert "a key range is unavailable" in admin(host, "recovery", "accept", status=1)
    assert json.loads(survivor.admin("/recovery")[1])["hold"]

    admin(survivor, "ranges", "recover", lost[1], "--accept-loss")
    for host in cluster.hosts[:2]:  # at once, although these have found the range unavailable
        assert request(host, "GET", "data", "z").body == bodies["z"]
    settle(survivor, 3)
    assert "nothing remains to be accepted" in admin(survivor, "recovery", "accept")
    check(cluster.hosts[0], bodies)


def test_one_batch_recovers_the_halves_of_a_missed_split_and_a_lost_range_is_abandoned(split):
    cluster, bodies = split
    first, _, survivor = cluster.hosts
    check(survivor, bodies)
    survivor.kill9()
    assert eventually(lambda: all(request(first, "HEAD", "data", key).status == 200 for key in ("a", "m/3")), 60)
    admin(first, "ranges", "split", "data/m/3")
    _, left, right, last = (one["id"] for one in ranges(first))
    cluster.kill9()
    for host in cluster.hosts[:2]:
        shutil.rmtree(host.directories[0] / "ranges")
    shutil.rmtree(survivor.directories[0] / "ranges" / f"{last:016x}")
    cluster.start()

    says = admin(survivor, "ranges", "recover", left, right, last, "--accept-loss", status=1)
    assert says.count("done: ") == 2 and f"range {right}: from a replica of range {left}," in says, says
    assert f"cannot recover range {last}: this host runs no replica" in says, says
    assert "--accept-loss" in admin(first, "ranges", "abandon", last, status=2)
    answer = json.loads(admin(first, "ranges", "abandon", last, "--accept-loss", "--json"))
    jsonschema.validate(answer, API["components"]["schemas"]["RangeRecovery"])
    assert "it is available" in admin(first, "ranges", "abandon", answer["successor"], "--accept-loss", status=1)
    check(first, {key: body for key, body in bodies.items() if key < "x"})
    first.client().create_bucket(Bucket="fresh")
    settle(first, 4)
