"""The compression and the drives of a storage class, and what the status says about them."""

import json
import os
import re
import shutil

import pytest
from helpers.admin_api import admin, checked_call
from helpers.backups import schedule
from helpers.classes import LOG, classes, compressed_bytes, saving, with_bucket, with_tiers
from helpers.drives import await_state, directories_of, drives_of
from helpers.errors import error_of
from helpers.objects import read
from helpers.problems import assert_problems, gauges
from helpers.recovery import recover
from helpers.releases import release, switch
from helpers.upgrade_data import unpack
from helpers.wire import eventually


def test_a_class_follows_standard_until_it_has_its_own_compression(new_server):
    server = with_bucket(new_server())
    assert compressed_bytes(server, "new") < len(LOG) / 3
    assert re.match(r"\S+ KiB, compressed to \S+ K?i?B in 1 block", admin(server, "where", "logs/new"))

    assert "compression is off for new objects" in admin(server, "classes", "set", "STANDARD", "--compression", "off")
    admin(server, "classes", "set", "GLACIER", "--compression", "on")
    admin(server, "classes", "set", "GLACIER", "1+0")
    admin(server, "classes", "set", "GLACIER", "--compression", "off", "--dry-run")
    server.restart()
    assert re.search(r"^GLACIER +1\+0 +1\+0 +0 +on \(set\)$", admin(server, "classes"), re.M)
    assert compressed_bytes(server, "standard") is None
    assert compressed_bytes(server, "follows", StorageClass="STANDARD_IA") is None
    assert compressed_bytes(server, "own", StorageClass="GLACIER")
    assert read(server.client(), "logs", "new") == LOG

    admin(server, "classes", "set", "GLACIER", "--compression", "auto")
    assert classes(server)["GLACIER"].items() >= {"setting": "1+0", "compression": False}.items()
    admin(server, "classes", "set", "STANDARD", "--compression", "auto")
    assert all(one["compression"] and one["compression_setting"] is None for one in classes(server).values())


def test_a_copy_to_another_class_and_back_compresses_an_old_object(new_server):
    server = with_bucket(new_server())
    admin(server, "classes", "set", "STANDARD", "--compression", "off")
    assert compressed_bytes(server, "old") is None
    admin(server, "classes", "set", "STANDARD", "--compression", "on")
    for name in ("STANDARD_IA", "STANDARD"):
        server.client().copy_object(Bucket="logs", Key="old", CopySource="logs/old", StorageClass=name)
        assert checked_call(server, "GET", "/where", bucket="logs", key="old")["compressed_bytes"] < len(LOG) / 3
    assert read(server.client(), "logs", "old") == LOG


def test_the_saved_space_is_that_of_what_is_stored_now(new_server):
    server = with_bucket(new_server())
    s3 = server.client()

    def saves(expected):
        return eventually(lambda: checked_call(server, "GET", "/capacity")["saved_bytes"] == expected, 30)

    saved = saving(len(LOG), compressed_bytes(server, "a"))
    compressed_bytes(server, "b")
    s3.copy_object(Bucket="logs", Key="shared", CopySource="logs/a")
    assert saves(2 * saved)
    status = admin(server, "status")
    assert re.search(r"^saved   \S+ KiB by compression", status, re.M)
    assert not re.search(r"^(fast|tiers) ", status, re.M)
    assert json.loads(admin(server, "usage", "--json"))["buckets"][0]["usage"]["object_bytes"] == 3 * len(LOG)

    s3.delete_object(Bucket="logs", Key="a")
    s3.put_object(Bucket="logs", Key="b", Body=b"small")
    server.restart()
    assert saves(saved)
    assert eventually(lambda: server.metrics().get("shale_compression_saved_bytes") == saved, 30)
    assert not [name for name in server.metrics() if name.startswith("shale_tier_")]
    s3.delete_object(Bucket="logs", Key="shared")
    assert saves(0)


def test_the_variable_of_minio_applies_until_an_operator_decides(new_server):
    server = new_server()
    server.environment = {"MINIO_COMPRESSION_ENABLE": "off", "MINIO_COMPRESSION_EXTENSIONS": ".txt"}
    with_bucket(server)
    assert re.search(r"have no effect, or are overridden: MINIO_COMPRESSION_EXTENSIONS$", server.log(), re.M)
    assert compressed_bytes(server, "off") is None
    admin(server, "classes", "set", "STANDARD", "--compression", "on")
    assert compressed_bytes(server, "on")
    assert server.log().count("cannot apply --compression") == 1


def test_a_bad_setting_changes_nothing(new_server):
    server = new_server().start()
    before = classes(server)
    for words, status, phrase in [
        (["GLACIER"], 2, "nothing to change"),
        (["GLACIER", "--compression", "maybe"], 2, "--compression"),
        (["STANDARD", "1+0", "--drives", "fast"], 1, "STANDARD always uses the ordinary drives"),
        (["GLACIER", "--drives", "fast", "--compression", "off"], 1, "needs its own profile"),
        (["HOT", "1+0", "--drives", "fast", "--compression", "off"], 1, "fast drive"),
        (["HOT", "--compression", "off"], 1, "no such class"),
    ]:
        assert phrase in admin(server, "classes", "set", *words, status=status)
    checked_call(server, "POST", "/classes", 400, **{"class": "GLACIER"})
    assert classes(server) == before


@pytest.mark.full  # it builds the earlier release
def test_an_upgraded_store_stays_uncompressed_until_it_is_switched_on(new_server):
    server = new_server()
    server.wrapper = release(13)
    with_bucket(server)
    admin(server, "classes", "set", "GLACIER", "1+0")
    switch(server, [])
    assert compressed_bytes(server, "upgraded") is None
    assert classes(server)["GLACIER"]["setting"] == "1+0"

    admin(server, "classes", "set", "STANDARD", "--compression", "on")
    assert compressed_bytes(server, "on")
    admin(server, "classes", "set", "STANDARD", "--compression", "auto")
    assert compressed_bytes(server, "undone") is None
    server.flags += ["--compression", "on"]
    assert compressed_bytes(server.restart(), "flag")


@pytest.mark.full
@pytest.mark.parametrize("version", [4, 13])
def test_an_upgraded_store_stays_uncompressed_after_losing_its_metadata(new_server, tmp_path, version):
    server = new_server(unpack(f"version-{version}-one-drive", tmp_path)[0])
    with_bucket(server)
    assert compressed_bytes(server, "upgraded") is None
    admin(server, "classes", "set", "GLACIER", "--compression", "on")
    saved = saving(len(LOG), compressed_bytes(server, "own", StorageClass="GLACIER"))
    schedule(server, tmp_path)
    admin(server, "backup", "now")
    server.stop()
    shutil.rmtree(server.directories[0] / "meta")
    recover("--accept-loss", "--from", tmp_path / "backups", *server.directories)
    assert compressed_bytes(server.start(), "recovered") is None
    assert classes(server)["GLACIER"]["compression"]
    assert checked_call(server, "GET", "/capacity")["saved_bytes"] == saved


@pytest.mark.full
def test_the_setting_and_the_figures_reach_every_host(new_role_cluster):
    cluster = new_role_cluster("***g")
    for number, host in enumerate(cluster.hosts[:3]):
        host.flags.append(f"--fast-drive={host.log_path.parent}/fast-{number}")
    first, *_, gateway = cluster.start().hosts
    gateway.client().create_bucket(Bucket="logs")
    saved = saving(len(LOG), compressed_bytes(gateway, "new"))
    assert eventually(
        lambda: sum(one.metrics().get("shale_compression_saved_bytes", 0) for one in cluster.hosts) == saved, 60
    )
    assert "--allow-lower-parity" in admin(first, "classes", "set", "HOT", "2+0", "--drives", "fast", status=1)
    admin(first, "classes", "set", "HOT", "2+1", "--drives", "fast", "--compression", "off")
    gauge = 'shale_tier_tolerated_failures{tier="fast",domain="host"}'
    for host in cluster.hosts:
        assert eventually(lambda host=host: host.metrics().get(gauge) == 1, 60)
        assert checked_call(host, "GET", "/capacity")["saved_bytes"] == saved
    assert compressed_bytes(gateway, "hot", StorageClass="HOT") is None


# --- fast drives ---


def drives_of_object(server, key):
    (block,) = checked_call(server, "GET", "/where", bucket="logs", key=key)["places"]
    return {shard["directory"] for shard in block["shards"]}


def test_the_status_describes_each_tier(new_server, tmp_path):
    *disks, one, two = directories_of(tmp_path, 6)
    server = with_tiers(new_server, disks, [one, two], "1+1")
    assert eventually(lambda: checked_call(server, "GET", "/capacity")["tiers"]["fast"]["used_bytes"] > 0, 30)
    tiers = checked_call(server, "GET", "/capacity")["tiers"]
    assert [(tier["drives"], tier["profile"]) for tier in tiers.values()] == [(4, "2+2"), (2, "1+1")]
    for name, tier in tiers.items():  # half of each tier is parity
        held = sum(one["live_bytes"] for one in drives_of(server).values() if one["fast"] == (name == "fast"))
        assert tier["used_bytes"] == pytest.approx(held / 2, abs=1024)
    assert checked_call(server, "GET", "/cluster")["redundancy"]["data"]["tolerates"]["drives"] == 1
    status = admin(server, "status")
    assert re.search(r"^fast .* usable with the profile 1\+1$", status, re.M)
    assert "ordinary tier: tolerates the loss of 2 drives\ndata    fast tier: tolerates the loss of 1 drive\n" in status
    assert eventually(
        lambda: server.metrics().get('shale_tier_tolerated_failures{tier="fast",domain="drive"}') == 1, 30
    )

    estimate = checked_call(server, "POST", "/redundancy", profile="auto", **{"dry-run": "true"})["estimate"]
    assert estimate["before"]["metadata_tolerates"]["drives"] == 1  # the fast drives hold no voters

    assert "needs its own profile" in admin(server, "classes", "reset", "HOT", status=1)
    assert "2 fast drives" in admin(server, "classes", "set", "HOT", "2+1", status=1)
    assert "--allow-lower-parity" in admin(server, "classes", "set", "GLACIER", "1+1", "--drives", "fast", status=1)
    admin(server, "classes", "set", "HOT", "--compression", "off")
    assert re.search(r"^HOT +1\+1 +1\+1 +0 +off \(set\) +fast$", admin(server, "classes"), re.M)


@pytest.mark.full
def test_fast_drives_that_fail_are_reported_until_the_class_leaves_them(new_server, tmp_path):
    *disks, one, two = directories_of(tmp_path, 5)
    server = with_tiers(new_server, disks, [one, two], "1+1")
    admin(server, "rebalance", "pause")
    admin(server, "classes", "set", "HOT", "--drives", "ordinary")
    assert_problems(server, "tier_misplaced")
    admin(server, "rebalance", "resume")
    assert eventually(lambda: not any(gauges(server).values()), 90)
    assert drives_of_object(server, "hot") <= set(map(str, disks))
    admin(server, "classes", "set", "HOT", "--drives", "fast")
    assert eventually(lambda: drives_of_object(server, "hot") == {str(one), str(two)}, 90)

    one.rename(tmp_path / "pulled")
    assert_problems(server, "fast_drives_too_few")
    tiers = checked_call(server, "GET", "/cluster")["redundancy"]["tiers"]
    assert tiers["ordinary"]["state"] == "ok"
    if str(one) in drives_of_object(server, "hot"):  # it was not rebuilt meanwhile
        assert tiers["fast"]["tolerates"]["drives"] == 0
    compressed_bytes(server, "overflowed", StorageClass="HOT")
    assert eventually(lambda: server.metrics()["shale_tier_overflowed_blocks_total"] == 1, 30)


@pytest.mark.full
def test_full_fast_drives_are_reported(loop_disk, new_server, tmp_path):
    ssds = [loop_disk(200).mount_point for _ in range(2)]
    server = with_tiers(new_server, directories_of(tmp_path, 2), ssds, "1+1")
    for ssd in ssds:
        with (ssd / "ballast").open("wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(ssd).free - (8 << 20))
        await_state(server, ssd, "full")
    assert_problems(server, "fast_drives_full")
    assert "go to the ordinary drives" in admin(server, "status", status=1)
    admin(server, "redundancy", "set", "2+0", "--allow-lower-parity")
    assert_problems(server, "fast_writes_refused")
    assert error_of(server.client().put_object, Bucket="logs", Key="k", Body=LOG, StorageClass="HOT")[0] == 507
