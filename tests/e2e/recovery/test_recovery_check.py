"""Every listed version is readable or reported, and `accept` deletes nothing that could restore one."""

import json
import shutil

import jsonschema
import pytest
from helpers import packing
from helpers.admin_api import API
from helpers.cluster import address_of
from helpers.commands import admin, shale
from helpers.ledger import content
from helpers.lifecycle import PAST
from helpers.offline import fsck
from helpers.packing import SOON, delete, fill, resume, wait_until_packed
from helpers.placement import BUCKET, block_of, profiles, with_bucket, write
from helpers.redundancy import gauges, listed
from helpers.usage import punched
from helpers.wire import eventually, request

SECONDS = 90
UNAVAILABLE = 3  # of shale_redundancy_state


def keep_replica(server, tmp_path):
    server.stop()
    shutil.copytree(server.directories[0] / "meta", tmp_path / "stale")
    server.start()


def recover_from_kept_replica(server, tmp_path, keeps_catalogs=True):
    """Only that replica survives. It is restored from a copy, so that no hold for a lagging voter protects it."""
    server.stop()
    for drive in server.directories:
        shutil.rmtree(drive / "meta", ignore_errors=True)
        if not keeps_catalogs:
            (drive / "catalog").unlink(missing_ok=True)
    shutil.move(tmp_path / "stale", server.directories[0] / "meta")
    shale("meta", "recover", "--accept-loss", *server.directories)
    server.start()


def three_drives(new_server, tmp_path, *flags):
    return with_bucket(new_server([tmp_path / f"d{number}" for number in range(3)], list(flags)))


def assert_reported(server, causes, bucket=BUCKET):
    """By all four means, and after a restart. `causes` is by key."""
    assert request(server, "GET", bucket, next(iter(causes))).status >= 400
    server.stop()
    status, kinds, _ = fsck("--all", *server.directories)
    assert status == 2 and {line["object"] for line in kinds["lost"]} == {f"{bucket}/{key}" for key in causes}
    server.start()
    assert eventually(lambda: gauges(server, "data")[0] == UNAVAILABLE, SECONDS)
    assert "data    UNAVAILABLE" in admin(server, "status", status=1)
    assert {one["key"]: one["cause"] for one in listed(server, "unreadable")} == causes


def assert_cleared(server):
    assert listed(server, "unreadable", status=0) == []
    assert eventually(lambda: gauges(server, "data")[0] < UNAVAILABLE, SECONDS)


@pytest.mark.full
def test_an_overwritten_object_is_reported_and_does_not_prevent_acceptance(new_server, tmp_path):
    server = three_drives(new_server, tmp_path)
    objects = write(server, "o", 2)
    keep_replica(server, tmp_path)
    server.client().put_object(Bucket=BUCKET, Key="o/0", Body=objects["o/1"])
    assert eventually(lambda: punched(server) == 3, SECONDS)
    recover_from_kept_replica(server, tmp_path)
    assert "1 unreadable, 0 unknown" in admin(server, "recovery", "accept")
    jsonschema.validate(json.loads(server.admin("/recovery")[1]), {**API, "$ref": "#/components/schemas/Recovery"})
    assert_reported(server, {"o/0": "shards_missing"})
    write(server, "o", 1)
    assert_cleared(server)


@pytest.mark.full
def test_a_lost_transition_prevents_acceptance(new_server, tmp_path):
    server = three_drives(new_server, tmp_path, "--lifecycle-day", "2")
    write(server, "o", 1, 200_000)
    keep_replica(server, tmp_path)
    rule = {"Status": "Enabled", "Prefix": "", "Transitions": [{"Date": PAST, "StorageClass": "GLACIER"}]}
    server.client().put_bucket_lifecycle_configuration(Bucket=BUCKET, LifecycleConfiguration={"Rules": [rule]})
    assert eventually(lambda: punched(server) == 3, SECONDS)
    recover_from_kept_replica(server, tmp_path)
    assert f"{BUCKET}/o/0" in admin(server, "recovery", "accept", status=1)
    server.client().delete_object(Bucket=BUCKET, Key="o/0")
    admin(server, "recovery", "accept")


@pytest.mark.full
def test_a_lost_repacking_prevents_acceptance(new_server, tmp_path):
    server = three_drives(new_server, tmp_path, *SOON)
    objects = fill(server, 200, 16_000)
    resume(server)
    wait_until_packed([server], len(objects))
    keep_replica(server, tmp_path)
    delete(server, dict(objects), list(objects)[20:])
    assert eventually(lambda: punched(server) == 3, SECONDS)
    recover_from_kept_replica(server, tmp_path)
    assert f"{packing.BUCKET}/00000" in admin(server, "recovery", "accept", status=1)
    assert_reported(server, dict.fromkeys(objects, "shards_missing"), packing.BUCKET)


@pytest.mark.full
def test_a_block_whose_move_was_lost_is_served_and_repaired(new_server, tmp_path):
    server = three_drives(new_server, tmp_path, "--redundancy", "1+0", "--rebalance-delay", "1")
    objects = write(server, "o", 1)
    keep_replica(server, tmp_path)
    admin(server, "drives", "drain", block_of(server, "o/0")["shards"][0]["drive"])
    assert eventually(lambda: punched(server) == 1, SECONDS)
    recover_from_kept_replica(server, tmp_path, keeps_catalogs=False)
    assert request(server, "GET", BUCKET, "o/0").body == objects["o/0"]
    assert eventually(lambda: "rewrote shards of a block" in server.log(), SECONDS)
    admin(server, "recovery", "accept", "force")
    server.stop()
    server.start()  # a start looks for orphans
    assert_cleared(server)
    assert request(server, "GET", BUCKET, "o/0").body == objects["o/0"]


@pytest.mark.full
@pytest.mark.parametrize("work", ["reencoding", "stranded"])
def test_even_a_forced_acceptance_keeps_the_last_copy_of_a_block(new_server, tmp_path, work):
    server = three_drives(new_server, tmp_path, "--redundancy", "1+0", "--rebalance-delay", "1")
    objects = write(server, "o", 1)
    keep_replica(server, tmp_path)
    admin(server, "redundancy", "set", "2+1")
    assert eventually(lambda: profiles(server, objects) == {"2+1"}, SECONDS)
    assert eventually(lambda: punched(server) == 1, SECONDS)
    recover_from_kept_replica(server, tmp_path, keeps_catalogs=False)
    assert f"{BUCKET}/o/0" in admin(server, "recovery", "accept", status=1)
    if work == "stranded":  # the recovered root repeats the re-encoding
        admin(server, "redundancy", "set", "2+1")
        assert eventually(lambda: "could not be read" in admin(server, "rebalance", status=1), SECONDS)
    admin(server, "recovery", "accept", "force")
    assert_reported(server, {"o/0": "shards_missing"})  # a start looks for orphans
    server.stop()
    shale("extract", "--no-metadata", *server.directories, f"{BUCKET}/o/0", "-o", tmp_path / "saved", status=1)
    assert (tmp_path / "saved").read_bytes() == objects["o/0"]


def leave_to_a_locked_snapshot(host, key):
    admin(host, "snapshot", "create", BUCKET, "held", "--lock-until", "2d")
    host.client().delete_object(Bucket=BUCKET, Key=key)


@pytest.mark.full
def test_a_locked_snapshot_does_not_prevent_a_forced_acceptance(new_server, tmp_path):
    server = three_drives(new_server, tmp_path, "--redundancy", "1+0", "--rebalance-delay", "1")
    write(server, "o", 1)
    leave_to_a_locked_snapshot(server, "o/0")
    keep_replica(server, tmp_path)
    admin(server, "redundancy", "set", "2+1")
    assert eventually(lambda: punched(server) == 1, SECONDS)
    recover_from_kept_replica(server, tmp_path, keeps_catalogs=False)
    refusal = admin(server, "recovery", "accept", status=1)
    assert "delete the snapshots that keep them" in refusal and "recovery accept force" in refusal
    admin(server, "recovery", "accept", "force")
    assert "delete the snapshots that keep them" in admin(server, "status", status=1)
    assert "locked until" in admin(server, "snapshot", "delete", BUCKET, "held", status=1)


@pytest.mark.full
def test_a_locked_snapshot_does_not_prevent_replacing_a_dead_host(new_cluster):
    cluster = new_cluster(4, 1).start()
    host, dead = cluster.hosts[0], cluster.hosts[3]
    assert eventually(lambda: host.metrics()["shale_feature_level"] >= 11, SECONDS)
    admin(host, "redundancy", "set", "4+0", "--allow-lower-parity")
    host.client().create_bucket(Bucket=BUCKET)
    write(host, "o", 1)
    leave_to_a_locked_snapshot(host, "o/0")
    dead.kill9()
    assert eventually(lambda: gauges(host, "data")[0] == UNAVAILABLE, SECONDS)
    refusal = admin(host, "hosts", "remove", address_of(dead), status=1)
    assert "the snapshots that keep them" in refusal and "replace the host" in refusal
    shutil.rmtree(dead.directories[0])
    dead.start()

    def states():
        return [one["state"] for one in json.loads(host.admin("/cluster")[1])["hosts"]]

    assert eventually(lambda: states() == ["here"] * 4 and dead.is_ready(), SECONDS)
    write(dead, "later", 1)
    assert [one["snapshots_only"] for one in listed(host, "unreadable")] == [True]


@pytest.mark.full
def test_versions_without_their_master_key_are_reported_until_it_returns(new_server, tmp_path):
    server = with_bucket(new_server())
    write(server, "plain", 1)
    server.client().put_object(Bucket=BUCKET, Key="sealed", Body=b"secret", ServerSideEncryption="AES256")
    server.stop()
    (server.directories[0] / "seal-key").rename(tmp_path / "seal-key")
    server.flags.append("--abandon-seal-key")
    assert_reported(server.start(), {"sealed": "master_key_missing"})
    server.stop()
    (tmp_path / "seal-key").rename(server.directories[0] / "seal-key.former")
    assert_cleared(server.start())


@pytest.mark.full
@pytest.mark.soak
def test_the_number_of_corrupt_blocks_that_are_reported_has_no_limit(new_server):
    server, size = new_server().start(), 17_000
    objects = fill(server, 1400, size)
    admin(server, "rebalance", "resume")
    server.restart()
    starts = {content(number, size)[:64] for number in range(len(objects))}
    for path in (path for path in (server.directories[0] / "segments").rglob("*") if path.is_file()):
        with path.open("r+b") as file:
            while page := file.read(4096):
                if page[:64] in starts:
                    file.seek(-len(page), 1)
                    file.write(page[::-1])
    admin(server, "scrub", "start")
    assert eventually(lambda: gauges(server, "data")[0] == UNAVAILABLE, SECONDS)

    def all_are_stored():
        """The listing also has what is only queued for repair, and the first 1,024 blocks before they are stored."""
        return (
            len(listed(server, "unreadable")) == len(objects)
            and server.metrics()["shale_repair_queue"] == 0
            and len(listed(server, "unreadable")) == len(objects)
            and "stored the list of unreadable blocks blocks=1024" in server.log()
        )

    assert eventually(all_are_stored, SECONDS)
    assert_reported(server, dict.fromkeys(objects, "shards_missing"), packing.BUCKET)
    delete(server, objects, list(objects))
    assert_cleared(server)
