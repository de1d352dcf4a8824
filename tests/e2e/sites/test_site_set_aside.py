"""The commands for what a promotion sets aside: docs/operate/standby-site.md#recovering-what-was-set-aside."""

import json
import os

import pytest
from helpers.replicating import admin
from helpers.sites import add, catch_up, contents, fill, status_of, wait

BODY = os.urandom(100_000)
BEFORE = {"replaced": b"old", "deleted": b"old", "contested": b"old"}
LATER = {"replaced": b"later", "new": BODY, "contested": b"later"}


@pytest.fixture
def standby(new_server):
    """It has LATER in the bucket `log`, without an earlier write to `data`. The primary is dead."""
    a, b = (new_server(flags=["--reactors", "1"]).start() for _ in range(2))
    fill(a, "data")
    fill(a, "log", **BEFORE)
    add(a, b)
    catch_up(a, b)
    s3 = a.client()
    s3.put_object(Bucket="data", Key="unsent", Body=b"x", ServerSideEncryption="AES256")  # needs HTTPS
    fill(a, "log", **LATER)
    s3.put_object_tagging(Bucket="log", Key="new", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    s3.delete_object(Bucket="log", Key="deleted")
    wait(lambda: contents(b, "log") == LATER and b.client().get_object_tagging(Bucket="log", Key="new")["TagSet"], b)
    wait(lambda: "cannot be sent" in str(status_of(b)["recovery_points"]["waiting_for"]), b)
    a.kill9()
    return b


def test_later_changes_are_set_aside_and_merged_on_command(standby):
    assert "log: 4 changes" in admin(standby, "site", "promote", "--dry-run", "--accept-loss")
    assert "the next point waits for" in admin(standby, "site", "status", status=1)
    assert status_of(standby)["role"] == "standby"
    admin(standby, "site", "promote", "--accept-loss")
    assert contents(standby, "log") == BEFORE
    (name,) = (point["name"] for point in status_of(standby)["recovery_points"]["set_aside"])
    assert f"log-{name}-s3alias" in admin(standby, "snapshot", "list")
    assert contents(standby, f"log-{name}-s3alias") == LATER

    fill(standby, "log", contested=b"own")
    live = contents(standby, "log")
    preview = json.loads(admin(standby, "site", "merge", name, "--dry-run", "--json"))
    assert preview["counts"] == {"merged": 2, "conflict": 1, "deletion": 1}
    assert contents(standby, "log") == live
    assert "conflict  log/contested" in admin(standby, "site", "merge", name, "log")
    assert contents(standby, "log") == live | {"replaced": b"later", "new": BODY}
    assert standby.client().get_object_tagging(Bucket="log", Key="new")["TagSet"]
    assert "merged 0 objects" in admin(standby, "site", "merge", name)

    assert "--accept-loss" in admin(standby, "site", "discard", "--point", name, status=1)
    admin(standby, "site", "discard", "--point", name, "--accept-loss")
    assert "no state of that name" in admin(standby, "site", "merge", name, status=1)


@pytest.mark.full
def test_everything_keeps_the_writes_that_have_arrived(standby):
    admin(standby, "site", "promote", "--everything", "--to", "1s", "--accept-loss", status=2)
    assert "keeps all that has arrived" in admin(standby, "site", "promote", "--everything", "--accept-loss")
    assert contents(standby, "log") == LATER | {"deleted": b"old"}, "it may have moved to the unsent object"


def test_a_standby_that_leaves_its_pair_returns_to_its_point(standby):
    assert "log: 4 changes" in admin(standby, "site", "remove")
    assert contents(standby, "log") == BEFORE
    (point,) = status_of(standby)["recovery_points"]["set_aside"]
    admin(standby, "site", "merge", point["name"])
    assert contents(standby, "log") == BEFORE | LATER


@pytest.mark.full
def test_a_second_return_is_no_conflict(standby):
    time = status_of(standby)["recovery_points"]["newest"]["time"]
    admin(standby, "site", "promote", "--accept-loss")
    (point,) = status_of(standby)["recovery_points"]["set_aside"]
    assert "was set aside" in admin(standby, "site", "promote", "--to", point["time"], "--dry-run")
    assert "was set aside" not in admin(standby, "site", "promote", "--to", time, "--accept-loss")
    fill(standby, "log", contested=b"own")
    counts = json.loads(admin(standby, "site", "merge", point["name"], "--json"))["counts"]
    assert counts == {"merged": 2, "conflict": 1, "deletion": 1}
