"""Small objects move from the metadata into packs, unnoticed by clients (docs/internals/packing.md)."""

import json
import shutil
import time

import pytest
from helpers.commands import shale_bytes
from helpers.ledger import content
from helpers.offline import fsck
from helpers.packing import (
    BUCKET,
    SOON,
    assert_readable,
    delete,
    fill,
    resume,
    six_drives,
    total,
    wait_until_packed,
    where,
)
from helpers.wire import allocated_bytes, eventually, request

NO_SAVING, LESS_TOLERANT = 3, 4  # of shale_packing_state


def allocated(drives, pattern):
    return sum(allocated_bytes(drive, pattern) for drive in drives)


def test_packed_objects_are_read_copied_repacked_and_extracted(new_server, tmp_path):
    server = six_drives(new_server, tmp_path, SOON)
    objects = fill(server, 40, 8 << 10) | {"tiny": content(98, 1024), "secret": content(99, 8 << 10)}
    assert request(server, "PUT", BUCKET, "tiny", body=objects["tiny"]).status == 200
    encrypted = {"x-amz-server-side-encryption": "AES256"}
    assert request(server, "PUT", BUCKET, "secret", headers=encrypted, body=objects["secret"]).status == 200
    listing = request(server, "GET", BUCKET, query=[("versions", "")]).body
    assert where(server, "00007")["stored_in"] == "metadata"
    resume(server)
    wait_until_packed([server], 41)

    place = where(server, "00007")
    assert (place["stored_in"], place["packed"], place["drives_to_lose"]) == ("blocks", True, 2)
    assert where(server, "tiny")["stored_in"] == "metadata"
    assert request(server, "GET", BUCKET, query=[("versions", "")]).body == listing
    assert_readable(server, objects)
    for key in ("00007", "secret"):
        assert request(server, "GET", BUCKET, key, headers={"range": "bytes=5-4099"}).body == objects[key][5:4100]
    assert request(server, "PUT", "other").status == 200
    copy = {"x-amz-copy-source": f"{BUCKET}/00003", "x-amz-storage-class": "GLACIER"}
    assert request(server, "PUT", "other", "copy", headers=copy).status == 200
    copied = objects["00003"]

    delete(server, objects, [f"{number:05}" for number in range(34)])
    assert eventually(lambda: server.metrics()["shale_storage_shards_punched_total"] == 6, 60)
    assert_readable(server, objects)
    assert request(server, "GET", "other", "copy").body == copied
    server.stop()
    assert fsck(*server.directories)[0] == 0
    for key in ("00038", "secret"):
        assert shale_bytes("extract", "-o", "-", *server.directories, f"{BUCKET}/{key}")[:2] == (0, objects[key])


def test_objects_above_8_kib_are_written_as_shards_and_packed_later(new_server, tmp_path):
    server = six_drives(new_server, tmp_path, SOON)
    assert eventually(lambda: "small objects are packed into blocks" in server.log(), 60)
    objects = fill(server, 24, 12 << 10) | {"secret": content(99, 16 << 10), "inline": content(98, 8 << 10)}
    encrypted = {"x-amz-server-side-encryption": "AES256"}
    assert request(server, "PUT", BUCKET, "secret", headers=encrypted, body=objects["secret"]).status == 200
    assert request(server, "PUT", BUCKET, "inline", body=objects["inline"]).status == 200
    append = {"x-amz-write-offset-bytes": str(12 << 10)}
    assert request(server, "PUT", BUCKET, "00001", headers=append, body=b"more").status == 200
    objects["00001"] += b"more"
    places = [where(server, key) for key in ("00001", "secret", "inline")]
    assert [(place["stored_in"], place.get("packed", False)) for place in places] == [
        ("blocks", False),
        ("blocks", False),
        ("metadata", False),
    ]
    resume(server)
    wait_until_packed([server], 26)
    assert where(server, "secret")["packed"]
    assert eventually(lambda: server.metrics()["shale_storage_shards_punched_total"] == 6 * 26, 60)
    assert_readable(server, objects)

    server.flags += ["--pack", "never"]
    server.restart()

    def is_inline():
        assert request(server, "PUT", BUCKET, "later", body=objects["00002"]).status == 200
        return where(server, "later")["stored_in"] == "metadata"

    assert eventually(is_inline, 60)
    server.stop()
    assert fsck(*server.directories)[0] == 0


@pytest.mark.full
@pytest.mark.parametrize(
    ("drives", "flags", "state"), [(1, [], NO_SAVING), (6, ["--redundancy", "5+1"], LESS_TOLERANT)]
)
def test_objects_stay_inline_unless_the_operator_insists(new_server, tmp_path, drives, flags, state):
    server = new_server([tmp_path / f"drive-{number}" for number in range(drives)], SOON + flags).start()
    objects = fill(server, 20, 16 << 10)
    resume(server)
    assert eventually(lambda: server.metrics()["shale_packing_state"] == state, 60)
    assert "small objects stay in the metadata" in server.log()
    server.flags += ["--pack", "always"]
    assert where(server, "00000")["stored_in"] == "metadata"
    server.restart()
    wait_until_packed([server], 20)
    assert_readable(server, objects)


@pytest.mark.full
def test_packed_objects_survive_a_lost_host_and_are_listed_as_affected(new_cluster):
    cluster = new_cluster(3, drives=1, flags=SOON).start()
    first, second, third = cluster.hosts
    objects = fill(first, 100)
    resume(first)
    wait_until_packed(cluster.hosts, 100)
    assert where(second, "00042")["hosts_to_lose"] == 1
    cluster.empty(2)
    assert eventually(lambda: request(second, "GET", BUCKET, "00000").status == 200, 60)
    assert_readable(second, objects)
    assert eventually(lambda: len(json.loads(second.admin("/affected")[1]).get("objects", [])) == 100, 60)
    third.start()
    assert eventually(lambda: where(third, "00042")["redundancy"]["state"] == "ok", 120)
    first.kill9()
    assert eventually(lambda: request(third, "GET", BUCKET, "00000").status == 200, 60)
    assert_readable(third, objects)


@pytest.mark.full
def test_the_most_cautious_host_decides_whichever_coordinates(new_cluster):
    cluster = new_cluster(3, drives=1, flags=SOON)
    first, second, third = cluster.hosts
    third.flags += ["--pack", "never"]
    cluster.start()
    objects = fill(first, 20, 16 << 10)
    third.restart()  # another host coordinates now
    cluster.wait_until_whole()
    resume(first)
    resumed = time.monotonic()
    for host in (first, second):
        assert eventually(lambda host=host: "follows --pack never --pack-delay 1 instead" in host.log(), 60)
    time.sleep(max(0, resumed + 3 - time.monotonic()))  # several passes
    assert "instead of this host's flags" not in third.log()
    assert total(cluster.hosts, "shale_packed_objects_total") == 0
    assert where(first, "00000")["stored_in"] == "metadata"

    del third.flags[-2:]
    third.restart()
    wait_until_packed(cluster.hosts, 20)
    assert eventually(lambda: "--pack-delay are in effect" in first.log(), 60)
    assert_readable(second, objects)


@pytest.mark.full
def test_fsck_names_the_objects_of_a_lost_pack(new_server, tmp_path):
    server = six_drives(new_server, tmp_path, SOON)
    objects = fill(server, 20, 16 << 10)
    resume(server)
    wait_until_packed([server], 20)
    server.stop()
    for lost, drive in enumerate(server.directories[:3], 1):
        shutil.rmtree(drive / "segments")
        (drive / "segments").mkdir()
        output = tmp_path / f"copies-{lost}"
        status, _, errors = shale_bytes("extract", "--recursive", "-o", output, *server.directories, BUCKET)
        copies = {path.name: path.read_bytes() for path in (output / "verified" / BUCKET).iterdir()}
        if lost <= 2:
            assert (status, copies) == (0, objects), errors
        else:  # what lies in a data shard that is left can still be read
            assert status == 2 and copies and copies.items() < objects.items(), errors
    status, kinds, _ = fsck(*server.directories)
    assert status == 2
    assert {line.get("object") for line in kinds["lost"]} >= {f"{BUCKET}/{key}" for key in objects}


@pytest.mark.full
def test_objects_of_4_kib_take_less_than_2_1_times_their_size(new_server, tmp_path):
    """At 4+2 with five replicas. Files of a fixed size, such as the Raft log, do not count."""
    count = 4096
    server = six_drives(new_server, tmp_path, SOON)
    objects = fill(server, count)
    server.restart()  # the inline bytes are in the files of the stores now
    assert len([drive for drive in server.directories if (drive / "meta/identity").exists()]) == 5
    assert allocated(server.directories, "meta/state/*/*.blob") > 5 * count * 4096
    resume(server)
    wait_until_packed([server], count)
    patterns = ("meta/state/*/*.sst", "meta/state/*/*.blob", "segments/*", "index/*/*.sst")

    def is_small():
        return sum(allocated(server.directories, pattern) for pattern in patterns) < 2.1 * count * 4096

    def is_small_after_a_flush():
        server.restart()
        return eventually(is_small, 10)

    assert any(is_small_after_a_flush() for _ in range(3))  # a replica may have lagged
    assert_readable(server, dict(list(objects.items())[::61]))


@pytest.mark.full
def test_objects_stay_in_metadata_that_alone_survives_a_zone(new_role_cluster):
    cluster = new_role_cluster("mmmsssg")
    for host, zone in zip(cluster.hosts[:6], "abcaaa", strict=True):
        host.flags += ["--zone", zone, *(SOON if host.role == "meta" else [])]
    gateway = cluster.start().hosts[-1]
    assert eventually(lambda: "zone of storage hosts" in gateway.admin("/cluster")[1], 60)
    fill(gateway, 20, 16 << 10)
    resume(gateway)
    assert eventually(lambda: total(cluster.having("meta"), "shale_packing_state") == LESS_TOLERANT, 60)
    assert where(gateway, "00007")["stored_in"] == "metadata"
