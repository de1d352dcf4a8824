"""What cuts set aside, and what holds them back: docs/reference/sites.md."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import re
import shutil
import threading
import time

import pytest
from helpers.console_client import send
from helpers.objects import bucket_names, rename
from helpers.recovery_points import merge, points, summary
from helpers.replicating import CREDENTIALS, admin
from helpers.site_access import make_public
from helpers.sites import add, catch_up, contents, fill, history, problems, put_unsendable, status_of, up_to, wait
from helpers.slow_line import SlowLine
from helpers.wire import eventually


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "1"]).start() for _ in range(2)]


def test_unsent_writes_are_set_aside_and_merged_on_command(two):
    a, b = two
    s3 = a.client()
    fill(a, "data", both=b"old", deleted=b"old")
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    fill(a, "locked", key=b"old")
    add(a, b)
    wait(lambda: up_to(b), a, b)
    b.stop()
    fill(a, "data", unsent=b"a", both=b"from a")
    s3.delete_object(Bucket="data", Key="deleted")
    held = s3.put_object(Bucket="locked", Key="key", Body=b"held", ObjectLockLegalHoldStatus="ON")["VersionId"]
    fill(a, "only-here", key=b"a")
    a.kill9()
    b.start()
    admin(b, "site", "promote", "--accept-loss")
    assert summary(b)["set_aside"] == []
    assert "already the primary" in admin(b, "site", "promote", "--merge", "--accept-loss", status=1)
    fill(b, "data", both=b"from b")
    b.stop()
    a.start()
    fill(a, "data", both=b"from a")  # the later write, which is a conflict nevertheless

    b.start()
    wait(lambda: status_of(a)["role"] == "standby" and up_to(a), a, b)
    for host in two:
        assert contents(host, "data") == {"both": b"from b", "deleted": b"old"}
        assert contents(host, "locked") == {"key": b"old"}
        assert host.client().get_object(Bucket="locked", Key="key", VersionId=held)["Body"].read() == b"held"
        assert bucket_names(host) == ["data", "locked"]
    assert history(a, "locked") == history(b, "locked")
    (name,) = (point["name"] for point in summary(a)["set_aside"])
    assert contents(a, f"data-{name}-s3alias") == {"unsent": b"a", "both": b"from a"}
    hidden = next(one["name"] for one in points(a)["buckets"] if one["former_name"] == "only-here")
    assert contents(a, hidden) == {"key": b"a"}

    plan = {"unsent": "merged", "both": "conflict", "deleted": "deletion"}
    assert merge(a, name, "data", "&dry_run=true") == plan
    assert "read-only" in merge(a, name, "data")
    admin(b, "site", "switch")
    assert merge(a, name, "data") == plan
    wait(lambda: contents(b, "data") == {"unsent": b"a", "both": b"from b", "deleted": b"old"}, a, b)
    admin(a, "site", "discard", "--point", name, "--accept-loss")
    assert summary(a)["set_aside"] == []


@pytest.mark.parametrize(
    ("skips", "command"),
    [(False, ["promote", "--accept-loss"]), pytest.param(True, ["remove"], marks=pytest.mark.full)],
)
def test_a_failing_version_holds_the_point_back_but_no_data(two, skips, command):
    a, b = two
    for bucket in ("old", "gone", "new"):
        fill(a, bucket, key=b"data")
    add(a, b)
    wait(lambda: up_to(b), a, b)
    point = summary(b)["newest"]
    put_unsendable(a, "new", "moved")
    for bucket in ("old", "gone"):
        a.client().delete_object(Bucket=bucket, Key="key")
    a.client().delete_bucket(Bucket="gone")
    fill(a, "later", key=b"later")
    wait(lambda: contents(b, "later") and (contents(b, "old"), contents(b, "gone")) == ({}, None), a, b)
    wait(lambda: all("cannot be sent" in str(summary(host)["waiting_for"]) for host in two), a, b)
    assert summary(b)["newest"] == point
    if skips:
        admin(a, "replication", "skip", "new")
        wait(lambda: not summary(b)["newest"]["exact"], a, b)

    a.kill9()
    plan = points(b)["promotion"]
    fates = {one["name"]: one["fate"] for one in plan["buckets"]}
    assert (plan["point"], fates) == (point, {"old": "kept", "gone": "restored", "later": "set_aside"})
    admin(b, "site", *command)
    assert bucket_names(b) == ["gone", "new", "old"]
    assert all(contents(b, bucket) == {"key": b"data"} for bucket in bucket_names(b))
    assert contents(b, f"old-{summary(b)['set_aside'][0]['name']}-s3alias") == {}


def test_an_object_that_returns_under_a_later_policy_is_not_published(two):
    a, b = two
    fill(a, "photos", secret=b"private")
    add(a, b)
    wait(lambda: up_to(b), a, b)
    put_unsendable(a, "photos", "stuck")
    a.client().delete_object(Bucket="photos", Key="secret")
    make_public(a)
    fill(a, "photos", public=b"")
    wait(lambda: contents(b, "photos") == {"public": b""}, a, b)
    policy = json.loads(a.client().get_bucket_policy(Bucket="photos")["Policy"])
    a.kill9()
    admin(b, "site", "promote", "--accept-loss")
    assert contents(b, "photos") == {"secret": b"private"}
    assert send(b.port, "GET", "/photos/secret").status == 403
    assert "site review photos" in problems(b)
    admin(b, "site", "resume")
    assert json.loads(b.client().get_bucket_policy(Bucket="photos")["Policy"]) == policy
    assert "site review" not in problems(b)


@pytest.mark.full
def test_an_idle_pair_makes_no_cuts_and_a_replaced_failure_holds_none(two):
    a, b = two
    fill(a, "data", key=b"data")
    add(a, b)
    wait(lambda: up_to(b), a, b)
    before = points(b)["points"]
    catch_up(a, b)
    assert points(b)["points"] == before
    put_unsendable(a, "data", "key")
    wait(lambda: "cannot be sent" in str(summary(b)["waiting_for"]), a, b)
    fill(a, "data", key=b"plain")
    catch_up(a, b)
    assert contents(b, f"data-{summary(b)['newest']['name']}-s3alias") == {"key": b"plain"}


@pytest.mark.full
def test_many_paused_links_do_not_stop_the_others(two):
    a, b = two
    paused = [f"paused-{number}" for number in range(70)]
    for bucket in (*paused, "running"):
        fill(a, bucket)
    add(a, b)
    wait(lambda: up_to(b), a, b)
    for bucket in paused:
        assert a.admin(f"/replication/set?bucket={bucket}&paused=true", "POST")[0] == 200
    for bucket in paused:
        fill(a, bucket, key=b"data")
    for body in (b"first", b"second", b"third"):
        fill(a, "running", key=body)
        wait(lambda body=body: contents(b, "running") == {"key": body}, a, b)
    wait(lambda: summary(b)["waiting_for"] == "a paused link", a, b)


@pytest.mark.full
def test_status_and_a_promotion_warn_of_lost_data_that_only_points_have(two):
    a, b = two
    for bucket in ("kept", "gone"):
        fill(a, bucket, key=os.urandom(300_000))
    add(a, b)
    wait(lambda: up_to(b), a, b)
    point = summary(b)["newest"]["time"]
    fill(a, "kept", key=b"small")
    a.client().delete_object(Bucket="gone", Key="key")
    a.client().delete_bucket(Bucket="gone")
    catch_up(a, b)
    assert summary(b)["unreadable"] == 0
    b.stop()
    shutil.rmtree(b.directories[0] / "segments")
    b.start()
    wait(lambda: summary(b)["unreadable"] == 2, a, b)
    assert "2 versions in recovery points cannot be read" in admin(b, "site", "promote", "--to", point, "--dry-run")


def test_points_form_while_an_object_moves_through_short_lived_buckets(two):
    a, b = two
    s3 = a.client()
    fill(a, "bucket-0", key=b"data")
    add(a, b)
    wait(lambda: up_to(b), a, b)
    has_ended = threading.Event()

    def move():
        for old, new in itertools.pairwise(f"bucket-{number % 3}" for number in itertools.count()):
            s3.create_bucket(Bucket=new)
            s3.put_object(Bucket=new, Key="key", Body=b"data")
            s3.delete_object(Bucket=old, Key="key")
            s3.delete_bucket(Bucket=old)
            if has_ended.is_set():
                return

    count = len(points(b)["points"])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        mover = pool.submit(move)
        try:
            wait(lambda: len(points(b)["points"]) >= count + 4 or mover.done(), a, b)
        finally:
            has_ended.set()
    mover.result()
    a.kill9()
    admin(b, "site", "promote", "--accept-loss")
    listed = points(b)
    names = {*bucket_names(b), *(one["name"] for one in listed["buckets"])}
    for point in listed["points"][count : count + 4]:
        held = [contents(b, f"{name}-{point['name']}-s3alias") for name in names]
        assert point["exact"] and {"key": b"data"} in held and len(held) - held.count(None) <= 2
    assert {"key": b"data"} in [contents(b, name) for name in bucket_names(b)]


@pytest.mark.full
@pytest.mark.soak
def test_a_long_transfer_ends_on_a_repaired_line_although_other_buckets_keep_changing(two):
    a, b = two
    fill(a, "large")
    fill(a, "busy")
    body = os.urandom(250_000)  # too small to be resumed
    with contextlib.closing(SlowLine(b)) as line:
        admin(a, "site", "add", line.url, "--own-url", a.url, "--allow-http", **CREDENTIALS)
        wait(lambda: up_to(b), a, b)
        line.bytes_per_second, line.drop_every_bytes = 200_000, 100_000
        fill(a, "large", key=body)
        assert eventually(lambda: time.sleep(2) or "cannot be sent" in str(summary(b)["waiting_for"]), 300)
        line.bytes_per_second, line.drop_every_bytes = 30_000, 0

        def has_point():
            fill(a, "busy", key=b"data")
            time.sleep(0.5)
            return contents(b, f"large-{summary(b)['newest']['name']}-s3alias") == {"key": body}

        wait(has_point, a, b)


DUMP = os.urandom(48 << 20)
NARROW = 80_000  # bytes per second, at which the dump takes ten minutes


@pytest.fixture
def line(two):
    with contextlib.closing(SlowLine(two[1])) as line:
        yield line


def pair_over(line, a, b):
    fill(a, "dumps", old=b"old")
    fill(a, "orders", changed=b"old", deleted=b"old")
    admin(a, "site", "add", line.url, "--own-url", a.url, "--allow-http", **CREDENTIALS)
    wait(lambda: up_to(b), a, b)


def begin_dump(line, a, b, key="nightly"):
    line.bytes_per_second, before = NARROW, line.carried
    fill(a, "dumps", **{key: DUMP})
    wait(lambda: line.carried > before + 2 * NARROW, a, b)


def change_orders(a):
    fill(a, "orders", changed=b"new", added=b"new")
    a.client().delete_object(Bucket="orders", Key="deleted")
    return contents(a, "orders")


@pytest.mark.parametrize("keeps", [False, pytest.param(True, marks=pytest.mark.full)])
def test_later_changes_travel_beside_a_large_object_and_a_promotion_sets_them_aside_or_keeps_them(two, line, keeps):
    a, b = two
    pair_over(line, a, b)
    earlier, point = contents(a, "orders"), summary(b)["newest"]
    begin_dump(line, a, b)
    later = change_orders(a)
    fill(a, "dumps", index=b"names the dump")
    wait(lambda: contents(b, "orders") == later and "index" in contents(b, "dumps"), a, b)
    expected = re.compile(r"a large object \(48 MiB, about \d+ (min|s) left\): dumps/nightly")
    wait(lambda: all(expected.fullmatch(summary(host)["waiting_for"] or "") for host in two), a, b)
    assert summary(b)["newest"] == point

    a.kill9()
    admin(b, "site", "promote", "--accept-loss", *["--everything"] * keeps)
    assert contents(b, "orders") == (earlier | later if keeps else earlier)  # deletions are undone in both cases
    assert ("index" in contents(b, "dumps")) == keeps
    if not keeps:
        assert contents(b, f"orders-{summary(b)['set_aside'][0]['name']}-s3alias") == later


def test_the_point_of_a_large_object_lacks_the_changes_that_overtook_it(two, line):
    a, b = two
    pair_over(line, a, b)
    earlier, count = contents(a, "orders"), len(points(b)["points"])
    begin_dump(line, a, b)
    fill(a, "dumps", nightly=DUMP[::-1])
    later = change_orders(a)
    wait(lambda: contents(b, "orders") == later, a, b)
    line.bytes_per_second = 0
    catch_up(a, b)
    name = points(b)["points"][count]["name"]
    assert contents(b, f"orders-{name}-s3alias") == earlier
    assert contents(b, f"dumps-{name}-s3alias") == {"old": b"old", "nightly": DUMP}
    assert contents(b, f"orders-{summary(b)['newest']['name']}-s3alias") == later
    assert contents(b, "dumps") == contents(a, "dumps")


@pytest.mark.parametrize("replacement", [None, b"small"])
def test_deleting_a_large_object_ends_the_wait_for_it(two, line, replacement):
    a, b = two
    pair_over(line, a, b)
    point = summary(b)["newest"]
    begin_dump(line, a, b)
    later = change_orders(a)
    a.client().delete_object(Bucket="dumps", Key="nightly")
    if replacement:
        fill(a, "dumps", nightly=replacement)
    wait(lambda: summary(b)["newest"] != point, a, b)
    assert summary(b)["newest"]["exact"] and line.carried < len(DUMP) / 4
    assert contents(b, f"orders-{summary(b)['newest']['name']}-s3alias") == later


@pytest.mark.full
def test_renames_beside_a_large_object_send_no_data_again(two, line):
    a, b = two
    pair_over(line, a, b)
    fill(a, "orders", archive=DUMP)
    catch_up(a, b)
    begin_dump(line, a, b, "partial")
    for bucket, old, new in (("orders", "archive", "moved"), ("dumps", "partial", "nightly")):
        rename(a.client(), bucket, old, new)
    wait(lambda: "archive" not in contents(b, "orders"), a, b)
    line.bytes_per_second = 0
    catch_up(a, b)
    assert contents(b, "orders")["moved"] == contents(b, "dumps")["nightly"] == DUMP
    assert line.carried < 2.5 * len(DUMP)


@pytest.mark.full
def test_a_standby_without_a_point_keeps_no_replaced_data(two):
    a, b = two
    fill(a, "dumps", nightly=DUMP)
    put_unsendable(a, "dumps", "stuck")
    add(a, b)
    wait(lambda: "cannot be sent" in str(summary(b)["waiting_for"]), a, b)
    wait(lambda: "nightly" in contents(b, "dumps"), a, b)
    slow = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time.time() + 6))  # a slow cut begins the undo records
    wait(lambda: status_of(b)["peer"]["last_contact"] > slow, a, b)
    fill(a, "dumps", nightly=b"small")
    wait(lambda: summary(b)["held_bytes"] >= len(DUMP), a, b)
    fill(a, "dumps", later=b"later")
    wait(lambda: summary(b)["held_bytes"] < len(DUMP), a, b)
    assert summary(b)["newest"] is None
