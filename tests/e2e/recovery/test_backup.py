"""Metadata backups and restores (docs/operate/backup.md, docs/operate/recovery.md)."""

import json
import os
import re
import shutil

import pytest
from helpers.alerts import assert_fire, await_metrics, scrape
from helpers.backups import S3_KEYS, backup_status, destroy_replicas, folder, restore
from helpers.commands import PASSPHRASE, admin, shale
from helpers.ledger import content
from helpers.placement import BUCKET, assert_readable, block_of, build, profiles, with_bucket, write
from helpers.problems import assert_problems
from helpers.server import SECRET_KEY, Server, loop_disks_missing
from helpers.usage import punched
from helpers.wire import eventually


def files_of(host):
    found = (path for drive in host.directories for path in drive.rglob("*"))
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in found if path.is_file()}


def keys_of(host):
    return {entry["Key"] for entry in host.client().list_objects_v2(Bucket=BUCKET).get("Contents", [])}


def delete(host, keys):
    for key in keys:
        host.client().delete_object(Bucket=BUCKET, Key=key)


def test_a_host_is_restored_from_a_directory(new_server, tmp_path):
    server, backups = with_bucket(new_server()), folder(tmp_path)
    objects = write(server, "large", 2) | write(server, "small", 2, size=200)
    admin(server, "user", "set", "ann", "readonly")
    admin(server, "user", "set", "departed", "readonly")
    admin(server, "backup", "schedule", backups, "manual", "2")
    first = backup_status(server)["last"]["name"]
    admin(server, "backup", "now")
    admin(server, "backup", "now")
    names = [entry["name"] for entry in json.loads(admin(server, "--json", "backup", "list"))["backups"]]
    assert sorted(path.name for path in backups.glob("*.backup")) == sorted(names)
    assert len(names) == 2 and first not in names and names[1] == backup_status(server)["last"]["name"]
    newest = backups / names[1]
    stored = newest.read_bytes()
    seal_key = (server.directories[0] / "seal-key").read_bytes()[12:44]
    assert not [text for text in (seal_key, b"small/1", objects["small/1"], PASSPHRASE.encode()) if text in stored]

    assert eventually((server.directories[0] / "catalog").exists)
    delete(server, ["large/0", "small/0"])
    later = write(server, "later", 1)
    assert eventually(lambda: b"departed" in (server.directories[0] / "catalog").read_bytes())
    admin(server, "user", "remove", "departed")
    assert eventually(lambda: b"departed" not in (server.directories[0] / "catalog").read_bytes())
    assert backup_status(server)["held_bytes"] == len(objects["large/0"])
    assert "in use" in restore(server, backups, "--accept-loss", status=1)
    server.stop()
    assert "have a metadata replica" in restore(server, backups, "--accept-loss", status=1)

    destroy_replicas(server)
    assert "shale meta restore" in shale("meta", "recover", *server.directories, status=1)
    before = files_of(server)
    wrong = {"SHALE_BACKUP_PASSPHRASE": PASSPHRASE + "!"}
    assert "passphrase is wrong" in restore(server, backups, "--accept-loss", status=1, **wrong)
    newest.write_bytes(stored[:-1])
    assert "is truncated" in restore(server, backups, "--accept-loss", status=1)
    newest.write_bytes(stored)
    says = restore(server, backups, status=1)
    assert "buckets 1, objects 4," in says and "without --accept-loss" in says
    assert files_of(server) == before

    assert "incarnation 1" in restore(server, backups, "--accept-loss")
    shale("extract", "--no-metadata", *server.directories, f"{BUCKET}/later/0", "-o", tmp_path / "saved", status=1)
    assert (tmp_path / "saved").read_bytes() == later["later/0"]
    server.start()
    assert keys_of(server) == set(objects)
    assert_readable(server, objects | write(server, "new", 1))
    assert "ann" in admin(server, "user") and "departed" not in admin(server, "user")
    assert eventually(lambda: backup_status(server)["last"])  # the schedule was restored too
    assert len(list(backups.glob("*.backup"))) == 3
    assert punched(server) == 0
    admin(server, "recovery", "accept")
    assert eventually(lambda: punched(server) == 1, 60)


def test_an_unusable_schedule_is_refused(server, tmp_path):
    backups = folder(tmp_path)
    server.client().create_bucket(Bucket="own-backups")
    for words, variables, status, message in [
        ([tmp_path / "absent"], {}, 1, "no such directory"),
        (["relative"], {}, 1, "absolute path"),
        ([server.directories[0] / "segments"], {}, 1, "inside a Shale drive"),
        ([backups], {"SHALE_BACKUP_PASSPHRASE": "short"}, 1, "12 to 1024 bytes"),
        ([backups], {"SHALE_BACKUP_PASSPHRASE": ""}, 2, "SHALE_BACKUP_PASSPHRASE_FILE"),
        ([backups, "0s"], {}, 2, "cannot set the interval"),
        ([backups, "1h", "0"], {}, 1, "1 to 1000"),
        ([f"{server.url}/own-backups"], {}, 2, "SHALE_BACKUP_ACCESS_KEY"),
        ([f"{server.url}/own-backups/a"], S3_KEYS, 1, "the bucket is in this cluster"),
        ([f"{server.url}/no-such-bucket"], S3_KEYS, 1, "404 NoSuchBucket"),
        ([f"{server.url}/own-backups"], S3_KEYS | {"SHALE_BACKUP_SECRET_KEY": "wrong"}, 1, "SignatureDoesNotMatch"),
        ([f"http://user:password@127.0.0.1:{server.port}/own-backups"], S3_KEYS, 1, "without credentials"),
    ]:
        assert message in admin(server, "backup", "schedule", *words, status=status, **variables), words
    assert backup_status(server)["schedule"] is None
    assert "no destination is set" in admin(server, "backup", "now", status=1)
    assert "Contents" not in server.client().list_objects_v2(Bucket="own-backups")


@pytest.mark.full
def test_failing_backups_keep_the_deleted_data_and_raise_alerts(new_server, tmp_path):
    server, backups = with_bucket(new_server()), folder(tmp_path)
    objects = write(server, "o", 3)
    admin(server, "backup", "schedule", backups, "1s")
    last = backup_status(server.restart())["last"]["name"]
    assert eventually(lambda: backup_status(server)["last"]["name"] != last)
    healthy = scrape([server])

    backups.rename(tmp_path / "unmounted")
    backups.mkdir()
    assert "marker file" in admin(server, "backup", "now", status=1)
    delete(server, objects)
    await_metrics(server, shale_backup_overdue=1, shale_backup_held_bytes=sum(map(len, objects.values())))
    assert "backup failed" in admin(server, "status", status=1)
    assert_fire(["ShaleBackupOverdue", "ShaleBackupFailing"], healthy, scrape([server]), tmp_path)
    assert_problems(server, "backup_failing")
    assert punched(server) == 0 and not list(backups.iterdir())

    backups.rmdir()
    (tmp_path / "unmounted").rename(backups)
    assert eventually(lambda: punched(server) == 3, 60)
    admin(server, "backup")

    admin(server, "backup", "schedule", backups, "manual")
    delete(server, write(server, "p", 1))
    assert backup_status(server)["held_blocks"] == 1
    admin(server, "backup", "disable")
    assert eventually(lambda: punched(server) == 4, 60)

    other = new_server(tmp_path / "other").start()
    destroy_replicas(other)
    assert "cannot find a backup of this cluster" in restore(other, backups, "--accept-loss", status=1)
    assert "another cluster" in restore(other, next(backups.glob("*.backup")), "--accept-loss", status=1)


@pytest.mark.full
@pytest.mark.skipif(bool(loop_disks_missing()), reason="needs loop devices")
def test_a_full_drive_gives_up_the_held_data(loop_disk, new_server, tmp_path):
    disk, backups = loop_disk(1536), folder(tmp_path)
    server = with_bucket(new_server(disk.mount_point / "drive"))
    admin(server, "backup", "schedule", backups, "manual")
    early, objects = write(server, "early", 1), write(server, "o", 1)
    healthy = scrape([server])
    with open(disk.mount_point / "filler", "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disk.mount_point).free - (16 << 20))
    delete(server, early)
    assert eventually(lambda: punched(server) == 1, 60)  # through a backup that nobody requested
    assert backup_status(server)["last"]["protected"]

    backups.rename(tmp_path / "unmounted")
    delete(server, objects)
    assert eventually(lambda: punched(server) == 2, 60)
    assert "cannot be restored from it" in admin(server, "backup", status=1)
    assert_fire(["ShaleBackupUnprotected"], healthy, scrape([server]), tmp_path)


@pytest.mark.full
def test_a_recovery_that_missed_a_move_learns_of_it_and_deletes_nothing(new_server, tmp_path):
    drives = [tmp_path / f"d{number}" for number in range(3)]
    server = with_bucket(new_server(drives, ["--redundancy", "1+1"]))
    objects = write(server, "o", 1)
    server.stop()
    shutil.copytree(drives[0] / "meta", tmp_path / "stale")

    def shards():
        return block_of(server, "o/0")["shards"]

    server.start()
    moved, other = (shard["drive"] for shard in shards())
    admin(server, "drives", "drain", moved)
    assert eventually(lambda: punched(server) == 1, 60)
    server.stop()
    for drive in drives:
        shutil.rmtree(drive / "meta")
    shutil.move(tmp_path / "stale", drives[0] / "meta")
    shale("meta", "recover", "--accept-loss", *drives)

    server.start()
    assert shards()[0]["drive"] != moved
    assert eventually(lambda: server.metrics()["shale_meta_voters"] == 3, 60)  # a drive is lost next
    server.stop()
    # The moved shard becomes the only one.
    emptied = next(drive for drive in drives if (drive / "index" / other).exists())
    shutil.rmtree(emptied)
    emptied.mkdir()
    server.start()
    assert eventually(lambda: shards()[1]["drive"] != other, 60)
    server.restart()  # a start looks for orphans
    assert not eventually(lambda: punched(server), 5)
    assert_readable(server, objects)
    assert eventually(lambda: server.admin("/recovery/accept", "POST")[0] == 200, 60)
    assert_readable(server.restart(), objects)


@pytest.mark.full
def test_a_restore_without_a_catalog_is_accepted_if_all_objects_are_readable(new_server, tmp_path):
    server, backups = with_bucket(new_server()), folder(tmp_path)
    objects = write(server, "o", 1)
    admin(server, "backup", "schedule", backups, "manual")
    destroy_replicas(server)
    (server.directories[0] / "catalog").unlink(missing_ok=True)
    assert "have no catalog" in restore(server, backups, "--accept-loss")
    server.start()
    assert "hold:" in admin(server, "recovery", status=1)
    assert "hold:" not in admin(server, "recovery", "accept")
    assert_readable(server.restart(), objects)


@pytest.mark.full
def test_a_lost_seal_key_is_reported_and_comes_back_with_a_restore(new_server, tmp_path):
    server, backups = new_server().start(), folder(tmp_path)
    admin(server, "backup", "schedule", backups, "manual")
    server.stop()
    path = server.directories[0] / "seal-key"
    key = path.read_bytes()
    path.unlink()
    assert all(line.split()[1] == "info" for line in server.log().splitlines() if "seal-key" in line)
    server.flags.append("--abandon-seal-key")
    assert "abandoning the lost seal key" in server.start().log()
    assert "the seal key was abandoned; no backups are taken" in admin(server, "status", status=1)
    assert_problems(server, "seal_key_abandoned")
    assert "restore a backup" in admin(server, "backup", "now", status=1)
    server.stop()
    assert "shale meta restore" in shale("meta", "set-aside", *server.directories)
    restore(server, backups, "--accept-loss")
    assert path.read_bytes() == key
    admin(server.start(), "backup", "now")


@pytest.mark.full
def test_a_recovery_is_accepted_only_by_force_while_an_object_needs_an_offline_host(new_cluster):
    cluster = new_cluster(3, 1).start()
    host = cluster.hosts[0]
    assert eventually(lambda: host.metrics()["shale_feature_level"] >= 7, 60)
    assert eventually(lambda: host.metrics()['shale_tolerated_failures{subject="data",domain="host"}'] == 1, 60)
    host.client().create_bucket(Bucket=BUCKET)
    assert profiles(host, write(host, "o", 1)) == {"2+1"}
    cluster.kill9()
    shale("meta", "recover", "--accept-loss", *host.directories)
    host.start()
    assert f"{BUCKET}/o/0" in admin(host, "recovery", "accept", status=1)
    assert "hold:" in admin(host, "recovery", status=1)
    assert "hold:" not in admin(host, "recovery", "accept", "force")
    admin(host, "recovery", "accept")  # without a hold there is nothing to refuse


@pytest.fixture(params=["directory", "s3"])
def destination(request, tmp_path):
    """A location, and the variables that it needs."""
    if request.param == "directory":
        yield folder(tmp_path), {}
        return
    store = Server(tmp_path / "store", tmp_path / "store.log").start()
    store.client().create_bucket(Bucket="backups")
    yield f"{store.url}/backups/a prefix", S3_KEYS
    store.kill9()


def catalog_position(host, source, variables):
    says = restore(host, source, "--dry-run", **variables)
    return tuple(map(int, re.search(r"^catalog: term (\d+), index (\d+)", says, re.M).groups()))


@pytest.mark.full
@pytest.mark.soak
def test_a_cluster_is_restored_after_growing_and_reencoding(new_cluster, destination, tmp_path):
    source, variables = destination
    cluster = build(new_cluster, [1] * 4, flags=["--rebalance-delay", "1"])
    hosts = cluster.hosts
    alone = with_bucket(Server(hosts[0].directories, tmp_path / "alone.log"))
    try:
        objects = write(alone, "large", 12)
        client = alone.client()
        for number in range(400):  # in the metadata: the backup needs a multipart upload
            objects[f"small/{number}"] = content(number, 16_000)
            client.put_object(Bucket=BUCKET, Key=f"small/{number}", Body=objects[f"small/{number}"])
        admin(alone, "backup", "schedule", source, "manual", **variables)
        assert backup_status(alone)["last"]["bytes"] > 6_000_000
        assert SECRET_KEY not in alone.admin("/backup")[1] + alone.log()
        alone.stop()
    finally:
        alone.kill9()

    cluster.start()
    delete(hosts[1], [f"large/{number}" for number in range(6)])
    later = write(hosts[2], "later", 2)
    admin(hosts[0], "rebalance", "wait")
    assert "1+0" not in profiles(hosts[0], ["large/11"])
    assert eventually(lambda: punched(hosts[0]) >= 12, 90)  # the backup's own map is of no use now

    cluster.kill9()
    old = hosts[3]  # is away during the restore, with its replica
    for host in hosts[:3]:
        destroy_replicas(host)
    chosen = max(hosts[:3], key=lambda host: catalog_position(host, source, variables))
    restore(chosen, source, "--accept-loss", **variables)
    cluster.start(order=[0, 1, 2])
    assert_readable(hosts[0], objects)

    old.start()
    assert eventually(lambda: old.is_ready() and old.metrics().get("shale_meta_incarnation") == 1, 60)
    assert keys_of(old) == set(objects)
    assert "meta.superseded-" in admin(old, "recovery", status=1)
    assert not backup_status(old)["restore"]["newer_catalog"]
    assert punched(*hosts) == 0
    admin(old, "recovery", "accept")
    assert eventually(lambda: punched(*hosts) >= len(later), 90)

    next(host for host in hosts if host.metrics()["shale_meta_leader"] == 1).kill9()
    survivor = next(host for host in hosts if host.process is not None)
    assert_readable(survivor, {key: body for key, body in objects.items() if key.startswith("large")})
    assert eventually(lambda: backup_status(survivor), 60)
    admin(survivor, "backup", "now")
    assert "buckets 2, objects 414," in shale("meta", "check-backup", source, **variables)  # with lost-and-found
