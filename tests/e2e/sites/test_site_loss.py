"""What a pair of sites keeps: docs/reference/sites.md#what-survives."""

import os
import shutil
import subprocess

import pytest
from helpers import replicating
from helpers.errors import refusal
from helpers.replicating import admin, links
from helpers.site_access import client_of, new_key
from helpers.sites import add, catch_up, contents, fill, problems, promote_without, status_of, up_to, wait

BODY = os.urandom(300_000)


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "2"]) for _ in range(2)]


@pytest.mark.full
def test_a_switch_names_what_stays_behind_and_a_renewal_keeps_a_pause(two):
    a, b = (host.start() for host in two)
    fill(a, "data", key=b"data")
    add(a, b)
    catch_up(a, b)
    s3 = a.client()
    s3.put_object(Bucket="data", Key="unsendable", Body=b"data", ServerSideEncryption="AES256")  # needs HTTPS
    wait(lambda: "can delay every recovery point" in problems(a), a)
    s3.create_multipart_upload(Bucket="data", Key="open")
    admin(a, "snapshot", "create", "data", "own")
    listed = "stays behind in data: 1 incomplete uploads, 1 snapshots, 0 replication targets\n"
    assert admin(a, "site", "switch", "--dry-run", status=1).startswith(listed + "shale: the switch cannot begin now: ")

    admin(a, "replication", "set", "data", "--pause")
    add(a, b)
    assert links(a, "data")[0]["state"] == "paused"


def test_a_delete_marker_waits_for_the_copy_of_a_move(two):
    a, b = (host.start() for host in two)
    s3 = a.client()
    s3.create_bucket(Bucket="data", ObjectLockEnabledForBucket=True)
    fill(a, "data", old=b"data")
    replicating.add(a, "data", b)
    wait(lambda: contents(b, "data"), a, b)
    replicating.await_drained(a, "data")
    s3.put_object(Bucket="data", Key="new", Body=b"data", ServerSideEncryption="AES256")  # needs HTTPS
    s3.delete_object(Bucket="data", Key="old")
    replicating.await_link(a, "data", lambda link: link["backlog"]["failed"] == 1)
    fill(a, "data", later=b"later")
    wait(lambda: "later" in (contents(b, "data") or {}), a, b)
    assert contents(b, "data") == {"old": b"data", "later": b"later"}
    admin(a, "replication", "skip", "data")
    wait(lambda: contents(b, "data") == {"later": b"later"}, a, b)


@pytest.mark.full
def test_snapshot_schedules_continue_after_a_switch_and_end_with_their_bucket(two):
    a, b = (host.start() for host in two)
    for bucket in ("data", "gone"):
        fill(a, bucket, key=b"data")
    add(a, b)
    wait(lambda: up_to(b), a, b)
    admin(a, "snapshot", "schedule", "set", "data", "nightly", "1d", "7")
    for bucket in ("data", "gone"):
        admin(b, "snapshot", "schedule", "set", bucket, "local", "1h", "2")
    wait(lambda: "gone-local-" in admin(b, "snapshot", "list", "gone"), b)
    a.client().delete_object(Bucket="gone", Key="key")
    a.client().delete_bucket(Bucket="gone")
    admin(a, "site", "switch")
    wait(lambda: "data-nightly-" in admin(b, "snapshot", "list", "data"), b)
    assert "local" in admin(b, "snapshot", "schedule", "show", "data")
    assert "local" not in admin(b, "snapshot", "schedule", "show", "gone")
    assert "gone-local-" in admin(b, "snapshot", "list", "gone")


@pytest.mark.full
def test_a_schedule_that_the_standby_cannot_take_over_holds_the_switch(two):
    a, b = (host.start() for host in two)
    fill(a, "data", key=b"data")
    add(a, b)
    wait(lambda: up_to(b), a, b)
    admin(a, "snapshot", "schedule", "set", "data", "nightly", "1d", "500")
    admin(b, "snapshot", "schedule", "set", "data", "local", "1h", "500")
    a.admin("/site/switch", "POST")
    wait(lambda: "cannot take over the snapshot schedule nightly of bucket data" in problems(a), a, b)
    assert [status_of(host)["role"] for host in two] == ["switching", "standby"]
    assert "nightly" not in admin(b, "snapshot", "schedule", "show", "data")

    admin(b, "snapshot", "schedule", "remove", "data", "local")
    wait(lambda: status_of(b)["role"] == "primary", a, b)
    assert "nightly" in admin(b, "snapshot", "schedule", "show", "data")


@pytest.mark.full
def test_a_former_primary_contributes_only_writes(two):
    a, b = (host.start() for host in two)
    fill(a, "data", **{"a\nb": BODY})
    add(a, b)
    catch_up(a, b)
    b.stop()
    a.client().delete_object(Bucket="data", Key="a\nb")
    fill(a, "data", unsent=b"a")
    promote_without(a, b)
    a.start()
    wait(lambda: contents(a, "data") == contents(b, "data") == {"a\nb": BODY, "unsent": b"a"}, a, b)
    admin(b, "site", "switch")


@pytest.mark.full
def test_a_primary_from_a_disk_image_counts_as_restored(two, tmp_path):
    a, b = (host.start() for host in two)
    add(a, b)
    a.stop()
    subprocess.run(["cp", "-a", "--sparse=always", a.directories[0], tmp_path / "image"], check=True)
    a.start()
    fill(a, "later", key=BODY)
    catch_up(a, b)
    a.kill9()
    shutil.rmtree(a.directories[0])
    shutil.move(tmp_path / "image", a.directories[0])
    a.start()
    wait(lambda: all("recovered or restored" in problems(host) for host in two), a, b)
    admin(b, "site", "promote", "--accept-loss")
    wait(lambda: contents(a, "later") == contents(b, "later") == {"key": BODY}, a, b)


@pytest.mark.full
@pytest.mark.parametrize("loser", [0, 1], ids=["primary", "standby"])
def test_lost_data_returns_from_the_other_site_to_locked_versions_and_snapshots(two, loser):
    a, b = (host.start() for host in two)
    a.client().create_bucket(Bucket="held", ObjectLockEnabledForBucket=True)
    a.client().put_object(Bucket="held", Key="key", Body=BODY, ObjectLockLegalHoldStatus="ON")
    add(a, b)
    catch_up(a, b)
    host, other = two[loser], two[1 - loser]
    admin(host, "snapshot", "create", "held", "before")
    other.stop()
    host.stop()
    shutil.rmtree(host.directories[0] / "segments")
    host.start()
    wait(lambda: "cannot be read" in problems(host), host)
    assert host is a or not up_to(b)
    other.start()
    wait(lambda: not status_of(host)["problems"], a, b)
    assert contents(host, "held") == contents(host, "held-before-s3alias") == {"key": BODY}
    assert host.client().head_object(Bucket="held", Key="key")["ObjectLockLegalHoldStatus"] == "ON"
    admin(a, "site", "switch")


@pytest.mark.full
def test_no_host_of_the_standby_shows_a_later_object_to_a_removed_user(new_server, new_cluster):
    primary, standby = new_server().start(), new_cluster(3, 1).start().hosts
    key = new_key(primary, "leaver")
    fill(primary, "data", earlier=b"1")
    add(primary, standby[0])
    wait(lambda: up_to(standby[0]), primary, standby[0])
    clients = [client_of(host, key) for host in standby]
    for client in clients:
        client.head_object(Bucket="data", Key="earlier")
    admin(primary, "user", "remove", "leaver")
    fill(primary, "data", later=b"2")
    wait(lambda: "later" in contents(standby[0], "data"), primary, standby[0])
    for client in clients:
        refusal(client.get_object, Bucket="data", Key="later")
