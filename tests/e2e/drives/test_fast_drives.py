"""The label of fast drives, as in "Fast drives" of docs/operate/drives.md."""

import json
import os
import shutil

import pytest
from helpers import packing
from helpers.backups import schedule
from helpers.bodies import compressible
from helpers.commands import admin, exit_status, shale, shale_bytes
from helpers.drives import await_state, directories_of, drives_of, empty, fast_flags, wait_until_whole
from helpers.lifecycle import PAST
from helpers.objects import read
from helpers.recovery import recover
from helpers.replicating import upload_parts
from helpers.server import NotStarted
from helpers.sites import add, catch_up
from helpers.units import MIB
from helpers.voters import has_replica
from helpers.wire import eventually, request

SECONDS = 90
FLAGS = ["--reactors", "1", "--lifecycle-day", "1"]
BODY = os.urandom(200_000)


def flags_for(ssds):
    return [*FLAGS, *fast_flags(ssds)]


def fast_ones(host):
    return {path for path, drive in drives_of(host).items() if drive["fast"]}


def fast_capacity(host):
    return json.loads(host.admin("/capacity")[1])["tiers"]["fast"]["usable_bytes"]


def places_of(host, key):
    (block,) = json.loads(host.admin(f"/where?bucket=data&key={key}")[1])["places"]
    return {shard["directory"] for shard in block["shards"]}


def store(host):
    """One object in each tier."""
    admin(host, "classes", "set", "HOT", "1+1", "--drives", "fast")
    s3 = host.client()
    s3.create_bucket(Bucket="data")
    s3.put_object(Bucket="data", Key="cold", Body=BODY)
    s3.put_object(Bucket="data", Key="hot", Body=BODY, StorageClass="HOT")
    return host


def assert_tiers(host, ssds):
    assert fast_ones(host) == set(ssds)
    s3 = host.client()
    s3.put_object(Bucket="data", Key="new", Body=BODY, StorageClass="HOT")
    assert places_of(host, "new") == set(map(str, ssds))
    assert [read(s3, "data", key) for key in ("cold", "hot", "new")] == [BODY] * 3


def fill_up(host, drive, left_mib):
    with (drive / "ballast").open("wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(drive).free - (left_mib << 20))
    await_state(host, drive, "full")


def test_the_label_survives_a_move_and_the_other_one_is_refused(new_server, tmp_path):
    disk, one, two, unused = directories_of(tmp_path, 4)
    server = store(new_server([disk], flags_for([one, two])).start())
    assert admin(server, "drives", "list").count("ok, fast") == 2
    server.stop()
    for directories, ssds, message in [
        ([disk, one], [two, unused], f"{one} is a fast drive and needs --fast-drive"),
        ([unused], [disk, one, two], f"{disk} is an ordinary drive and cannot be a --fast-drive"),
        ([disk], [one, two, disk], "the same directory"),
        ([disk], [], "2 of 3 drives are unavailable.* .not given with --fast-drive"),
        ([], [one, two], "cannot run with fast drives only"),
    ]:
        with pytest.raises(NotStarted, match=message):
            new_server(directories, flags_for(ssds)).start()
    assert not list(unused.iterdir())
    assert "no damage found" in shale("fsck", disk, one, two)
    for flags in [], ["--no-metadata"]:
        shale(
            "extract",
            *flags,
            disk,
            one,
            two,
            "data/hot",
            "-o",
            tmp_path / f"copy{len(flags)}",
            status=1 if flags else 0,
        )
        assert (tmp_path / f"copy{len(flags)}").read_bytes() == BODY
    moved = two.rename(tmp_path / "moved")
    server.flags, server.environment = FLAGS, {"SHALE_FAST_DRIVE": f"{moved},{one}"}
    assert_tiers(server.start(), [one, moved])


def test_an_empty_replacement_keeps_the_tier_of_its_path(new_server, tmp_path):
    disk, other, *ssds = directories_of(tmp_path, 4)
    store(new_server([disk, other], flags_for(ssds)).start()).stop()
    for replaced, disks, fast in ((ssds[0], [disk, other, ssds[0]], ssds[1:]), (other, [disk], [other, *ssds])):
        empty(replaced)
        with pytest.raises(NotStarted, match=f"{replaced} is an? (fast|ordinary) drive"):
            new_server(disks, flags_for(fast)).start()
        assert not list(replaced.iterdir())


def test_bare_mount_points_beyond_the_parity_are_not_formatted(new_server, tmp_path):
    disk, other, *ssds = directories_of(tmp_path, 4)
    server = store(new_server([disk, other], flags_for(ssds)).start())
    server.stop()
    for ssd in ssds:
        ssd.rename(f"{ssd}-unmounted")
        ssd.mkdir()
    s3 = server.start().client()
    assert eventually(lambda: server.log().count("cannot format the empty directory") == 2, SECONDS)
    s3.put_object(Bucket="data", Key="early", Body=BODY, StorageClass="HOT")
    assert exit_status(server) == 1
    assert [list(ssd.iterdir()) for ssd in ssds] == [[], []]
    server.stop()
    for ssd in ssds:
        os.rename(f"{ssd}-unmounted", ssd)
    assert read(server.start().client(), "data", "early") == BODY
    assert_tiers(server, ssds)

    server.stop()
    for ssd in ssds:
        empty(ssd)
    admin(server.start(), "drives", "add", "--fast", *ssds)
    server.client().put_object(Bucket="data", Key="replaced", Body=BODY, StorageClass="HOT")
    assert places_of(server, "replaced") == set(map(str, ssds))


def test_fast_drives_are_added_and_replaced_while_the_server_runs(new_server, tmp_path):
    disk, one, two = directories_of(tmp_path, 3)
    server = new_server([disk], FLAGS).start()
    assert "with --fast-drive" in admin(server, "drives", "add", "--fast", one, two)
    assert "already in use" in admin(server, "drives", "add", "--fast", one)
    assert "it is a fast drive; add --fast" in admin(server, "drives", "add", one, status=1)
    assert "it is not a fast drive" in admin(server, "drives", "add", "--fast", disk, status=1)
    store(server)
    former = drives_of(server)[one]["id"]
    one.rename(tmp_path / "pulled")
    assert eventually(lambda: drives_of(server)[one]["state"] != "ok", SECONDS)
    assert "it is a fast drive" in admin(server, "drives", "add", tmp_path / "pulled", status=1)
    one.mkdir()
    assert eventually(lambda: drives_of(server)[one]["id"] != former, SECONDS)
    await_state(server, one, "ok")
    assert eventually(lambda: places_of(server, "hot") == {str(one), str(two)}, SECONDS)
    server.flags = flags_for([one, two])
    server.stop()
    assert_tiers(server.start(), [one, two])


def test_the_loss_of_all_fast_drives_stops_no_other_write(new_server, tmp_path):
    drives = directories_of(tmp_path, 7)
    disks, ssds = drives[:3], drives[3:]
    server = store(new_server(disks, flags_for(ssds)).start())
    assert eventually(lambda: [has_replica(drive) for drive in drives] == [True] * 3 + [False] * 4, SECONDS)
    assert eventually(lambda: exit_status(server) == 0, SECONDS), "the status expects no more voters"
    whole = fast_capacity(server)
    for ssd in ssds:
        ssd.rename(f"{ssd}-away")
    for _ in ("as it runs", "after a restart"):
        assert eventually(lambda: all(drives_of(server)[ssd]["state"] != "ok" for ssd in ssds), SECONDS)
        server.client().put_object(Bucket="data", Key="later", Body=BODY)
        assert places_of(server, "later") == set(map(str, disks))
        assert eventually(lambda: fast_capacity(server) < whole / 2, SECONDS)
        server.stop()
        server.start()
    for ssd in ssds:
        os.rename(f"{ssd}-away", ssd)
    assert eventually(lambda: all(drives_of(server)[ssd]["state"] == "ok" for ssd in ssds), SECONDS)
    assert read(server.client(), "data", "hot") == BODY


@pytest.mark.full
def test_full_fast_drives_stop_no_other_write_and_no_transition(new_server, loop_disk, tmp_path):
    ssds = [loop_disk(200).mount_point for _ in range(2)]
    server = store(new_server(flags=flags_for(ssds)).start())
    for ssd in ssds:
        fill_up(server, ssd, 8)
    s3 = server.client()
    s3.put_object(Bucket="data", Key="small", Body=b"small")
    s3.put_object(Bucket="data", Key="z", Body=BODY)
    admin(server, "classes", "set", "SPARE", "1+1", "--drives", "fast")
    # The first rule cannot be applied, and must not hold up the second.
    rules = [
        {"Status": "Enabled", "Prefix": key, "Transitions": [{"Date": PAST, "StorageClass": target}]}
        for key, target in (("cold", "SPARE"), ("hot", "GLACIER"))
    ]
    s3.put_bucket_lifecycle_configuration(Bucket="data", LifecycleConfiguration={"Rules": rules})
    assert eventually(lambda: places_of(server, "hot") == places_of(server, "z"), SECONDS)
    assert "StorageClass" not in s3.head_object(Bucket="data", Key="cold")
    server.stop()


@pytest.mark.full
def test_deletions_go_on_when_only_the_fast_drives_have_space(new_cluster, loop_disk, tmp_path):
    cluster = new_cluster(3, 1, FLAGS)
    for host, ssd in zip(cluster.hosts, directories_of(tmp_path, 3), strict=True):
        host.directories, host.flags = [loop_disk(600).mount_point], [*host.flags, f"--fast-drive={ssd}"]
    first = store(cluster.start().hosts[0])
    for host in cluster.hosts:
        fill_up(host, host.directories[0], 48)

    def is_refused():
        return request(first, "PUT", "data", "small", body=b"small").status == 507

    assert eventually(is_refused, SECONDS)
    first.client().delete_object(Bucket="data", Key="cold")
    cluster.kill9()


@pytest.mark.full
@pytest.mark.parametrize("loss", ["superblocks", "metadata", "metadata and catalogs"])
def test_the_label_survives_a_recovery(new_server, tmp_path, loss):
    disk, *ssds = drives = directories_of(tmp_path, 3)
    server = store(new_server([disk], flags_for(ssds)).start())
    schedule(server, tmp_path)
    admin(server, "backup", "now")
    assert eventually(lambda: all((drive / "catalog").exists() for drive in drives), SECONDS)
    server.stop()
    for drive in drives:
        if loss == "superblocks":
            (drive / "superblock").unlink()
        else:
            shutil.rmtree(drive / "meta", ignore_errors=True)
        if loss == "metadata and catalogs":
            (drive / "catalog").unlink()
    recover(*([] if loss == "superblocks" else ["--accept-loss", "--from", tmp_path / "backups"]), *drives)
    with pytest.raises(NotStarted, match="needs --fast-drive"):
        new_server(drives, FLAGS).start()
    assert_tiers(server.start(), ssds)
    assert eventually(lambda: [has_replica(drive) for drive in drives] == [True, False, False], SECONDS)


@pytest.mark.full
@pytest.mark.parametrize("size", [MIB, pytest.param(65 * MIB, marks=pytest.mark.full)])
def test_extract_finds_the_held_original_of_a_transition(new_server, tmp_path, size):
    disk, *ssds = directories_of(tmp_path, 3)
    server = new_server([disk], flags_for(ssds)).start()
    admin(server, "classes", "set", "STANDARD_IA", "1+1", "--drives", "fast")
    schedule(server, tmp_path)
    s3, parts = server.client(), [os.urandom(5 * MIB), os.urandom(5 * MIB), compressible(MIB)]
    objects = {"text": compressible(size), "parts": b"".join(parts), "replaced": BODY, "encrypted": BODY}
    s3.create_bucket(Bucket="data")
    s3.put_object(Bucket="data", Key="text", Body=objects["text"])
    upload_parts(s3, "data", "parts", dict(enumerate(parts, 1)))
    for body in os.urandom(len(BODY)), BODY, os.urandom(len(BODY)), BODY:
        s3.put_object(Bucket="data", Key="replaced", Body=body)
    s3.put_object(Bucket="data", Key="encrypted", Body=BODY, ServerSideEncryption="AES256")
    objects["renamed"] = os.urandom(len(BODY))
    s3.put_object(Bucket="data", Key="draft", Body=objects["renamed"])
    s3.rename_object(Bucket="data", Key="renamed", RenameSource="data/draft")
    for storage_class in "STANDARD", "STANDARD_IA":
        s3.put_object(Bucket="data", Key="lost", Body=os.urandom(len(BODY)), StorageClass=storage_class)
    rule = {"Status": "Enabled", "Filter": {}, "Transitions": [{"Date": PAST, "StorageClass": "STANDARD_IA"}]}
    s3.put_bucket_lifecycle_configuration(Bucket="data", LifecycleConfiguration={"Rules": [rule]})
    for key in objects:
        assert eventually(lambda key=key: "StorageClass" in s3.head_object(Bucket="data", Key=key), SECONDS)
    server.stop()
    for ssd in ssds:
        empty(ssd / "segments")
    for key, body in objects.items():
        status, out, errors = shale_bytes("extract", "-o", "-", disk, *ssds, f"data/{key}")
        assert status == 0 and out == body, (key, errors)
    assert shale_bytes("extract", "-o", "-", disk, *ssds, "data/lost")[:2] == (2, b"")


@pytest.mark.full
def test_extract_finds_a_repacked_object_in_its_held_pack(new_server, tmp_path):
    disk, *ssds = directories_of(tmp_path, 3)
    server = new_server([disk], [*flags_for(ssds), *packing.SOON, "--pack", "always"]).start()
    schedule(server, tmp_path)
    objects = packing.fill(server, 200)
    s3, encrypted = server.client(), os.urandom(5000)
    s3.put_object(Bucket=packing.BUCKET, Key="secret", Body=encrypted, ServerSideEncryption="AES256")
    packing.resume(server)
    packing.wait_until_packed([server], 201)
    admin(server, "backup", "now")
    admin(server, "classes", "set", "HOT", "1+1", "--drives", "fast")
    admin(server, "buckets", "class", packing.BUCKET, "HOT")
    admin(server, "rebalance", "pause")
    packing.delete(server, objects, list(objects)[1:-1])
    s3.put_object(Bucket=packing.BUCKET, Key="late", Body=os.urandom(4096))
    packing.resume(server)

    def is_on_ssds(key):
        places = packing.where(server, key)["places"]
        return {shard["directory"] for place in places for shard in place["shards"]} == set(map(str, ssds))

    objects["secret"] = encrypted
    assert eventually(lambda: all(map(is_on_ssds, [*objects, "late"])), SECONDS)
    server.stop()
    for ssd in ssds:
        empty(ssd / "segments")
    for key, body in objects.items():
        status, out, errors = shale_bytes("extract", "-o", "-", disk, *ssds, f"{packing.BUCKET}/{key}")
        assert status == 0 and out == body, (key, errors)
    assert shale_bytes("extract", "-o", "-", disk, *ssds, f"{packing.BUCKET}/late")[:2] == (2, b"")


def test_a_drained_drive_can_change_its_tier(new_server, tmp_path):
    disk, *ssds = directories_of(tmp_path, 4)
    server = store(new_server([disk], flags_for(ssds)).start())
    admin(server, "drives", "drain", ssds[0], "--wait")
    server.stop()
    empty(ssds[0])
    server.directories, server.flags = [disk, ssds[0]], flags_for(ssds[1:])
    assert_tiers(server.start(), ssds[1:])


@pytest.mark.full
def test_a_storage_host_may_have_only_fast_drives(new_role_cluster):
    cluster = new_role_cluster("***ss")
    for host in cluster.having("storaged"):
        host.directories, host.flags = [], [*host.flags, f"--fast-drive={host.directories[0]}"]
    first = cluster.start().hosts[0]

    def others():
        return sorted(drive["fast"] for drive in json.loads(first.admin("/drives")[1])["others"])

    assert eventually(lambda: others() == [False, False, True, True], SECONDS)
    assert read(store(first).client(), "data", "hot") == BODY
    wait_until_whole(first)


@pytest.mark.full
def test_a_cluster_with_only_fast_drives_says_what_it_lacks(new_cluster):
    cluster = new_cluster(2, 1, FLAGS)
    for host in cluster.hosts:
        host.directories, host.flags = [], [*host.flags, f"--fast-drive={host.directories[0]}"]
    first = cluster.start(ready=False).hosts[0]
    assert eventually(lambda: "only fast drives" in first.log(), SECONDS), first.log()


@pytest.mark.full
def test_a_standby_has_its_own_tiers_and_transitions(new_server, tmp_path):
    disk, *ssds = directories_of(tmp_path, 3)
    primary, standby = new_server(flags=FLAGS).start(), new_server([disk], flags_for(ssds)).start()
    admin(primary, "classes", "set", "HOT", "1+0")
    s3 = primary.client()
    s3.create_bucket(Bucket="data")
    add(primary, standby)
    catch_up(primary, standby)
    admin(standby, "classes", "set", "HOT", "1+1", "--drives", "fast")
    s3.put_object(Bucket="data", Key="hot", Body=BODY, StorageClass="HOT")
    catch_up(primary, standby)
    assert places_of(standby, "hot") == set(map(str, ssds))

    admin(primary, "rebalance", "pause")
    rule = {"Status": "Enabled", "Prefix": "", "Transitions": [{"Date": PAST, "StorageClass": "STANDARD_IA"}]}
    s3.put_bucket_lifecycle_configuration(Bucket="data", LifecycleConfiguration={"Rules": [rule]})
    assert eventually(lambda: places_of(standby, "hot") == {str(disk)}, SECONDS)
    assert s3.head_object(Bucket="data", Key="hot")["StorageClass"] == "HOT"
    admin(primary, "rebalance", "resume")
    assert eventually(lambda: s3.head_object(Bucket="data", Key="hot")["StorageClass"] == "STANDARD_IA", SECONDS)
    catch_up(primary, standby)
    assert (places_of(standby, "hot"), read(standby.client(), "data", "hot")) == ({str(disk)}, BODY)
