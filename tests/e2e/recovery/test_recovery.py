"""Forced recovery of the metadata, and the hosts that it supersedes."""

import hashlib
import hmac
import json
import shutil
import socket
import struct
import subprocess

import pytest
from helpers.alerts import assert_fire, scrape
from helpers.cluster import SECRET
from helpers.commands import admin_stdout, shale_bytes
from helpers.problems import assert_problems
from helpers.recovery import BUCKET, force_recovery, get, put, serves
from helpers.wire import crc32c, eventually


def superseded_replicas(host):
    return [path for drive in host.directories for path in drive.glob("meta.superseded-*")]


def shards_reclaimed(cluster):
    return sum(host.metrics()["shale_storage_shards_punched_total"] for host in cluster.hosts)


@pytest.mark.full
def test_an_old_majority_is_fenced_and_its_writes_are_kept_until_the_loss_is_accepted(new_cluster, noise):
    cluster = new_cluster(3, 1).start()
    first, second, third = cluster.hosts
    first.client().create_bucket(Bucket=BUCKET)
    first.client().put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    put(first, "before", noise[:100_000])
    assert get(third, "before") == noise[:100_000]
    third.kill9()
    issued = {put(first, "missed", noise[:200_000])["VersionId"]}
    cluster.kill9()

    files = sorted(third.directories[0].iterdir())
    for flags, expected in (([], 1), (["--dry-run"], 1), (["--accept-loss", "--dry-run"], 0)):
        status, out, _ = shale_bytes("meta", "recover", *flags, *third.directories)
        assert status == expected and b"fenced only when they meet this one" in out, flags
    assert b"nothing was changed" in out
    assert sorted(third.directories[0].iterdir()) == files
    said = force_recovery(third, "--accept-loss")
    assert said.index("fenced only when they meet this one") < said.index("done")
    third.start()
    versions = {put(third, f"new-{number}", b"new")["VersionId"] for number in range(5)}
    third.kill9()

    # The sides have not met: nothing stops the old majority, as the command said.
    cluster.start(order=[0, 1])
    issued |= {put(first, f"stray-{number}", b"stray")["VersionId"] for number in range(5)}
    assert not versions & issued, "a version id was issued twice"

    third.start()
    assert eventually(lambda: all(serves(host, 1) for host in cluster.hosts), 60)
    for host in cluster.hosts:
        assert [get(host, key) for key in ("new-4", "stray-4", "missed")] == [b"new", None, None]
        assert get(host, "before") == noise[:100_000]
    status, text = admin_stdout(third, "recovery")
    assert status == 1 and "shale admin recovery accept" in text, text
    for host in (first, second):
        (kept,) = superseded_replicas(host)
        assert kept.name in text and kept.name in host.log()
    assert eventually(lambda: third.metrics()["shale_recovery_diverged_replicas"] == 2)

    # Every start looks for orphans, and the lost object's shards are orphans to the recovered metadata.
    cluster.kill9()
    cluster.start()
    assert eventually(lambda: all(host.metrics()["shale_recovery_hold"] == 1 for host in cluster.hosts))
    assert shards_reclaimed(cluster) == 0
    cluster.kill9()
    drives = [host.directories[0] for host in cluster.hosts]
    for key, body in (("missed", noise[:200_000]), ("stray-4", b"stray")):
        status, out, errors = shale_bytes(
            "extract", "--metadata", superseded_replicas(first)[0], "-o", "-", *drives, f"{BUCKET}/{key}"
        )
        assert (status, out) == (0, body), errors

    cluster.start()
    assert eventually(lambda: all(host.metrics()["shale_recovery_hold"] == 1 for host in cluster.hosts))
    assert admin_stdout(second, "recovery", "accept")[0] == 0
    assert eventually(lambda: shards_reclaimed(cluster) >= 2, 60)
    record = json.loads(third.admin("/recovery")[1])
    assert not record["hold"] and [replica["accepted"] for replica in record["set_aside"]] == [True, True]
    assert get(first, "before") == noise[:100_000]


def test_the_first_of_two_hosts_returns_after_the_second_was_recovered(new_cluster):
    cluster = new_cluster(2, 1).start()
    first, second = cluster.hosts
    first.client().create_bucket(Bucket=BUCKET)
    first.client().put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    put(first, "object", b"old")
    cluster.kill9()
    force_recovery(second)
    second.start()
    version = put(second, "object", b"new")["VersionId"]
    second.kill9()
    first.start()
    assert put(first, "object", b"stray")["VersionId"] != version, "a version id was issued twice"
    second.start()
    assert eventually(lambda: serves(first, 1), 60)
    assert [get(host, "object") for host in cluster.hosts] == [b"new", b"new"]
    assert superseded_replicas(first)[0].name in admin_stdout(second, "recovery")[1]
    assert eventually(lambda: "see `shale admin recovery`" in admin_stdout(first, "status")[1])
    assert admin_stdout(first, "status")[0] == 1
    assert admin_stdout(first, "recovery", "accept")[0] == 0
    assert eventually(lambda: "recovery" not in admin_stdout(second, "status")[1])


@pytest.mark.full
def test_independent_recoveries_refuse_each_other_until_one_is_set_aside(new_cluster, tmp_path):
    cluster = new_cluster(3, 1).start()
    _, loser, winner = cluster.hosts
    loser.client().create_bucket(Bucket=BUCKET)
    assert get(winner, "object") is None
    healthy = scrape(cluster.hosts)
    cluster.kill9()
    for host, body in ((loser, b"loser"), (winner, b"winner")):
        force_recovery(host, "--accept-loss")
        host.start()
        put(host, "object", body)
    for host, body in ((loser, b"loser"), (winner, b"winner")):
        assert eventually(lambda host=host: host.metrics()["shale_recovery_conflict"] == 1, 60)
        assert "recovered independently" in host.log() and "conflict" in admin_stdout(host, "recovery")[1]
        assert get(host, "object") == body
    assert_fire(["ShaleRecoveryConflict", "ShaleRecoveryNotAccepted"], healthy, scrape(cluster.hosts), tmp_path)
    assert_problems(winner, "recovery_conflict", "recovery_not_accepted")
    assert shale_bytes("meta", "set-aside", *loser.directories)[0] == 1, "it is running"
    loser.stop()
    assert shale_bytes("meta", "set-aside", *loser.directories)[0] == 0
    cluster.start(order=[0, 1])
    assert [get(host, "object") for host in cluster.hosts] == [b"winner"] * 3
    assert superseded_replicas(loser)[0].name in admin_stdout(winner, "recovery")[1]


@pytest.mark.full
def test_a_host_that_was_restored_from_a_backup_and_recovered_is_followed(new_cluster, tmp_path, noise):
    cluster = new_cluster(3, 1).start()
    host = cluster.hosts[2]
    (drive,) = host.directories
    host.client().create_bucket(Bucket=BUCKET)
    put(host, "object", noise[:100_000])
    host.stop()
    drive.rename(tmp_path / "backup")
    subprocess.run(["cp", "-a", tmp_path / "backup", drive], check=True)
    for _ in range(4):
        host.start()
        put(host, "later", b"later")
        host.stop()
    shutil.rmtree(drive)
    (tmp_path / "backup").rename(drive)
    force_recovery(host, "--accept-loss")
    host.start()
    assert eventually(lambda: all(serves(one, 1) for one in cluster.hosts), 60)
    for one in cluster.hosts:
        assert get(one, "object") == noise[:100_000] and get(one, "later") is None


# --- the handshake of format version 4, written from docs/internals/formats.md ---

HELLO, REFUSAL = 1, 2


def shake_hands(host, cluster_id, frame_version_max):
    """The type and the head of the frame with which the host responds."""
    claims = b"\x01" + cluster_id + struct.pack("<QQB", 0x1234, 0x5679, 1)
    proof = hmac.new(SECRET.encode(), b"shale host" + bytes(32) + claims, hashlib.sha256).digest()
    head = bytes([1, frame_version_max, 0]) + claims + proof
    header = struct.pack("<4sBBHQIIIHHI", b"SHRP", 1, HELLO, 0, 0, 0, len(head), 0, 0, 0, crc32c(head))
    address, port = host.flags[host.flags.index("--cluster-address") + 1].split(":")
    with socket.create_connection((address, int(port)), timeout=30) as connection, connection.makefile("rb") as stream:
        connection.sendall(header + struct.pack("<I", crc32c(header)) + head)
        response = stream.read(40)
        assert response[4] == 1, "hosts of format version 4 read only frames of version 1"
        return response[5], stream.read(struct.unpack_from("<I", response, 20)[0])


def test_a_host_of_an_earlier_format_version_is_refused_with_the_reason(new_cluster):
    cluster = new_cluster(2, 1, ["--cluster-plain"]).start()
    host = cluster.hosts[0]
    cluster_id = (host.directories[0] / "meta/identity").read_bytes()[16:32]
    assert eventually(lambda: host.metrics()["shale_feature_level"] == 15, 60)
    for frame_version_max, format_version in (
        (1, 4),
        (2, 5),
        (3, 6),
        (4, 7),
        (5, 8),
        (6, 9),
        (7, 10),
        (8, 11),
        (9, 12),
        (10, 13),
        (11, 14),
    ):
        kind, head = shake_hands(host, cluster_id, frame_version_max)
        assert kind == REFUSAL and b"upgrade the host that runs a release of format version %d" % format_version in head
    kind, head = shake_hands(host, cluster_id, frame_version_max=12)
    assert kind == HELLO and head[3] == 1, "without a recovery the hello keeps its first layout"
