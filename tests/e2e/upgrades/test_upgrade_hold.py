"""`shale admin upgrade hold`, `finalize` and --hold-upgrade keep the way back to the previous release open."""

import json
import re
import shutil
import subprocess

import pytest
from helpers.cluster import Client
from helpers.commands import admin
from helpers.objects import keys
from helpers.releases import FLOOR, LATEST, held_at, level, release, switch, upgrade_state
from helpers.server import BINARY, NotStarted, run
from helpers.upgrade_data import fill, server_on, survey, unpack
from helpers.wire import eventually

HOLD = {"SHALE_HOLD_UPGRADE": "1"}  # the previous release only warns about an unknown variable
SECONDS_MAX = 60


COMPLETE = {"feature_level": LATEST, "format_version": LATEST, "held": False}


def output(host, *words):
    """Of a command whose exit status depends on how far a restart has got."""
    command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", *words]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


def versions(host):
    hosts = json.loads(output(host, "hosts", "--json"))["hosts"]
    return sorted((one["format_version"] or 0, one["version"] or "") for one in hosts)


def use(host, bucket):
    """Write objects, users and keys, including what the latest format stores differently."""
    client = host.client()
    fill(client, bucket)
    client.put_object(Bucket=bucket, Key="encrypted", Body=bytes(100_000), ServerSideEncryption="AES256")
    admin(host, "user", "set", bucket, "readonly")
    admin(host, "key", "add", bucket)
    admin(host, "kms", "key", "create", bucket)
    admin(host, "kms", "key", "rotate", bucket)
    admin(host, "quota", "set", bucket, "1GiB")
    return survey(client)


def test_a_new_store_has_nothing_to_hold_but_can_hold_the_next_upgrade(new_server):
    server = new_server().start()
    assert upgrade_state(server) == COMPLETE
    assert "upgrade" not in admin(server, "status")
    assert run(BINARY, "--version").split()[1] in admin(server, "hosts").split()

    admin(server, "upgrade", "hold")
    assert upgrade_state(server.restart()) == held_at(LATEST)
    assert re.search(r"^upgrade held .* finalize", admin(server, "status"), re.M)
    admin(server, "upgrade", "finalize")
    assert upgrade_state(server) == COMPLETE


def test_the_flag_holds_the_drives_of_the_previous_release(tmp_path):
    drives, _ = unpack(f"version-{FLOOR}-one-drive", tmp_path)
    server = server_on(drives, tmp_path / "log")
    server.small_segments, server.flags = True, ["--hold-upgrade"]
    try:
        assert upgrade_state(server.start()) == held_at(FLOOR)
        assert "upgrade: held" in server.log()
        server.flags = []
        assert upgrade_state(server.restart()) == held_at(FLOOR)
        admin(server, "upgrade", "finalize")
        assert upgrade_state(server) == COMPLETE
    finally:
        server.kill9()


def test_the_plan_of_a_recovery_says_that_it_ends_a_hold(tmp_path):
    drives, _ = unpack("version-10-three-drives", tmp_path)
    for drive in drives[1:]:
        shutil.rmtree(drive / "meta")
    command = [BINARY, "recover", "--accept-loss", "--dry-run", *drives]
    plan = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=True).stdout
    assert re.search(r"upgrade: .* even if it is held", plan)


@pytest.mark.full
def test_a_single_host_returns_to_the_previous_release(new_server, tmp_path):
    previous = release(FLOOR)
    server = new_server([tmp_path / f"drive-{number}" for number in range(3)])
    server.wrapper = previous
    use(server.start(), "before")

    server.environment = HOLD
    switch(server, [])
    assert upgrade_state(server) == held_at(FLOOR)
    server.directories.append(tmp_path / "added")  # formatted by this release
    stored = use(server.restart(), "held")
    server.kill9()

    server.wrapper = previous
    assert survey(server.start().client()) == stored
    assert "4 of 4 ok" in output(server, "status")
    stored = use(server, "after")
    server.stop()
    run(previous[-1], "fsck", *server.directories)

    server.wrapper, server.environment = [], {}
    assert upgrade_state(server.start()) == held_at(FLOOR)
    admin(server, "upgrade", "finalize")
    assert upgrade_state(server) == COMPLETE
    assert survey(server.client()) == stored
    with pytest.raises(NotStarted):
        switch(server, previous)


@pytest.mark.full
@pytest.mark.parametrize("held_by", ["command", "last host"])
def test_a_cluster_returns_to_the_previous_release(new_cluster, held_by):
    previous, version = release(FLOOR), run(BINARY, "--version").split()[1]
    cluster = new_cluster(3, drives=1, flags=["--reactors", "1"])
    first, second, last = cluster.hosts
    for host in cluster.hosts:
        host.wrapper = previous
    cluster.start()
    fill(first.client(), "before")

    switch(first, [])
    earlier = f"0.{FLOOR}.0"
    assert eventually(lambda: versions(first) == [(FLOOR, earlier)] * 2 + [(LATEST, version)], SECONDS_MAX)
    assert output(first, "hosts").count(earlier) == 2
    if held_by == "command":
        admin(first, "upgrade", "hold")
    else:
        last.environment |= HOLD
    assert "earlier release" in admin(first, "upgrade", "finalize", status=1)
    switch(second, [])
    switch(last, [])
    assert eventually(lambda: all("upgrade: held, " in host.log() for host in cluster.hosts), SECONDS_MAX)
    assert [upgrade_state(host) for host in cluster.hosts] == [held_at(FLOOR)] * 3
    assert eventually(lambda: versions(second) == [(LATEST, version)] * 3, SECONDS_MAX)
    stored = use(second, "held")
    first.client().create_bucket(Bucket="load")
    client = Client(cluster, "load", 0)

    for host in cluster.hosts:
        switch(host, previous)
        done = client.requests
        assert eventually(lambda done=done: client.requests > done + 10, SECONDS_MAX)
    client.end()
    client.check(last)
    for key in keys(last.client(), "load"):
        last.client().delete_object(Bucket="load", Key=key)
    last.client().delete_bucket(Bucket="load")
    assert survey(last.client()) == stored
    cluster.wait_until_whole()
    stored = use(first, "after")

    for host in cluster.hosts:
        switch(host, [])
    last.stop()
    assert "offline" in admin(first, "upgrade", "finalize", status=1)
    assert versions(first) == [(0, ""), (LATEST, version), (LATEST, version)]
    last.start()
    assert eventually(lambda: versions(first) == [(LATEST, version)] * 3, SECONDS_MAX)
    assert upgrade_state(first) == held_at(FLOOR)
    admin(first, "upgrade", "finalize")
    assert eventually(lambda: [level(host) for host in cluster.hosts] == [LATEST] * 3, SECONDS_MAX)
    assert survey(last.client()) == stored
    with pytest.raises(NotStarted):
        switch(last, previous)


@pytest.mark.full
def test_the_previous_release_joins_a_held_new_cluster_and_takes_its_drives(new_role_cluster):
    cluster = new_role_cluster("**s", flags=["--hold-upgrade", "--reactors", "1"])
    first, _, joining = cluster.hosts
    joining.wrapper = release(FLOOR)
    cluster.start()
    stored = use(first, "held")
    for host in cluster.hosts[:2]:
        switch(host, release(FLOOR))
    assert eventually(first.is_ready, SECONDS_MAX)
    assert survey(first.client(retries={"total_max_attempts": 10})) == stored


@pytest.mark.parametrize("is_held", [False, True])
def test_a_new_cluster_begins_at_the_latest_level_unless_the_flag_holds_it(new_cluster, is_held):
    cluster = new_cluster(3, drives=1, flags=["--hold-upgrade"] * is_held + ["--reactors", "1"]).start()
    assert [upgrade_state(host) for host in cluster.hosts] == [held_at(FLOOR) if is_held else COMPLETE] * 3


def test_the_flag_founds_a_store_at_the_previous_level(new_server):
    server = new_server(flags=["--hold-upgrade"]).start()
    assert upgrade_state(server) == held_at(FLOOR)
    server.flags = []
    assert upgrade_state(server.restart()) == held_at(FLOOR)
    admin(server, "upgrade", "finalize")
    assert upgrade_state(server) == COMPLETE


@pytest.mark.full
def test_a_gateway_holds_and_finalizes_and_an_older_one_prevents_that(new_role_cluster):
    cluster = new_role_cluster("*gg")
    member, upgraded, older = cluster.hosts
    member.wrapper = older.wrapper = release(FLOOR)
    cluster.start()
    admin(upgraded, "upgrade", "hold")
    switch(member, [])
    assert eventually(lambda: upgraded.is_ready() and older.is_ready(), SECONDS_MAX)
    assert "earlier release" in admin(upgraded, "upgrade", "finalize", status=1)
    older.stop()
    assert upgrade_state(member) == held_at(FLOOR)
    assert eventually(lambda: output(upgraded, "upgrade", "finalize").startswith("complete"), SECONDS_MAX)
    assert upgrade_state(member) == COMPLETE
