"""The console's snapshots, in Chromium. What a page claims to have done is checked through S3 and the admin API."""

import datetime
import json
import zipfile

import pytest
from helpers.admin_api import call_json
from helpers.browser import missing
from helpers.console_client import allow
from helpers.console_page import fetch
from helpers.console_tour import MARKUP, Tour
from helpers.objects import keys, put, read
from helpers.wire import eventually

pytestmark = pytest.mark.skipif(missing() is not None, reason=str(missing()))


def take(server, bucket, name):
    return call_json(server, "POST", f"/snapshots/create?bucket={bucket}&name={name}")["alias"]


def status_of(server, bucket):
    return call_json(server, "GET", f"/snapshots?bucket={bucket}")["buckets"][0]


def in_days(days):
    return f"{datetime.date.today() + datetime.timedelta(days)}T12:00"


def test_a_snapshot_is_taken_browsed_and_restored_and_the_restore_is_undone(page, s3, bucket):
    put(s3, bucket, MARKUP, "kept")
    page.go("buckets", bucket, "snapshots")
    page.click("Take snapshot")
    page.fill({"Name": "first"})
    page.submit("Take snapshot")
    s3.delete_object(Bucket=bucket, Key=MARKUP)
    put(s3, bucket, "new")

    page.click("first")
    page.lists(MARKUP, "kept")
    page.shows(f"This is the snapshot first: the bucket {bucket} as it was")
    page.click("Actions for kept")
    assert page.controls() == ["Download", "Share"]
    page.press("Escape")
    assert "Upload" not in page.controls()

    page.click("Snapshots", "Actions for first", "Restore")
    page.shows("would bring back 1 object, replace 0 and delete 1", MARKUP)
    assert keys(s3, bucket) == ["kept", "new"]
    page.click("Restore bucket")
    page.shows("Restored 1 object and deleted 1")
    assert keys(s3, bucket) == [MARKUP, "kept"]
    page.click("Undo", "Restore bucket")
    page.submit("Done")
    assert keys(s3, bucket) == ["kept", "new"]


@pytest.mark.full
def test_a_deleted_object_is_previewed_shared_and_downloaded_from_a_snapshot(page, server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="docs/a.txt", Body=b"as it was", Tagging="stage=old")
    alias = take(server, bucket, "one")
    s3.delete_object(Bucket=bucket, Key="docs/a.txt")
    tour = Tour(page)
    page.go("buckets", alias)
    tour.check("snapshot-objects", "docs")
    page.click("Actions for docs", "Download as ZIP")
    page.submit("Download 1 object")
    assert eventually(lambda: zipfile.is_zipfile(page.downloads / "docs.zip"))
    assert zipfile.ZipFile(page.downloads / "docs.zip").read("docs/a.txt") == b"as it was"
    page.click("docs", "a.txt")
    tour.check("snapshot-object", "as it was", "stage", "This is the snapshot one")
    assert page.controls("main button") == ["Share", "Download"]
    page.click("Share", "Create link")
    assert fetch(page.value("Link")) == b"as it was"
    page.go("buckets", f"{bucket}-gone-s3alias")
    page.shows("no such snapshot")
    assert tour.findings == {}


@pytest.mark.full
def test_a_lock_is_announced_and_can_only_be_extended(page, server, bucket):
    take(server, bucket, "loose")
    tour = Tour(page)
    page.go("buckets", bucket, "snapshots")
    page.click("Take snapshot", "Lock it against deletion")
    page.fill({"Name": "Not Valid"})
    page.pick("Locked until", in_days(5))
    page.click("Take and lock")
    tour.check("snapshot-dialog", "its name must have", "binds everybody")
    page.fill({"Name": "held"})
    page.submit("Take and lock")
    first = status_of(server, bucket)["snapshots"][1]["locked_until"]
    page.click("Actions for held")
    assert "Delete" not in page.controls()
    page.click("Extend lock")
    page.pick("Locked until", in_days(3))
    page.click("Extend lock")
    page.shows("a lock cannot be shortened")
    page.pick("Locked until", in_days(9))
    page.submit("Extend lock")
    page.click("Actions for loose", "Delete")
    page.submit("Delete snapshot")
    [left] = status_of(server, bucket)["snapshots"]
    assert (left["name"], left["locked"], tour.findings) == ("held", True, {})
    assert left["locked_until"] > first


@pytest.mark.full
def test_differences_are_shown_and_an_interrupted_restore_of_a_prefix_is_resumed(page, server, s3, bucket):
    put(s3, bucket, "a b/changed", "a b/removed", "other")
    before = read(s3, bucket, "a b/changed")
    take(server, bucket, "one")
    s3.put_object(Bucket=bucket, Key="a b/changed", Body=b"later")
    take(server, bucket, "two")
    for key in ("a b/removed", "other"):
        s3.delete_object(Bucket=bucket, Key=key)
    put(s3, bucket, "a b/" + "long" * 40)
    tour = Tour(page)
    page.go("buckets", bucket, "snapshots")
    page.click("Actions for one", "Show differences")
    tour.check("snapshot-differences", "4 differences", "Added", "Removed", "Modified")
    page.pick("Compare with", "two")
    page.shows("1 difference")
    page.fill({"Prefix": "other"})
    page.shows("Nothing differs")

    call_json(server, "POST", f"/snapshots/restore?bucket={bucket}&name=one&prefix=a%20b/")
    page.click("Close")
    tour.check("snapshots", "The restore of “a b/” from “one” has not finished", "Taken before a restore")
    page.click("Resume")
    tour.check("snapshot-dry-run", "would bring back 1 object, replace 1 and delete 1")
    page.click("Restore prefix")
    tour.check("snapshot-restored", "Restored 2 objects and deleted 1")
    assert (keys(s3, bucket), read(s3, bucket, "a b/changed")) == (["a b/changed", "a b/removed"], before)
    status = status_of(server, bucket)
    assert (status["restore"], len(status["snapshots"]), tour.findings) == (None, 3, {})


@pytest.mark.full
def test_a_restore_that_fails_says_why_and_continues_with_the_same_safety_snapshot(page, server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="large", Body=bytes(100_000))
    take(server, bucket, "one")
    s3.delete_object(Bucket=bucket, Key="large")
    call_json(server, "POST", f"/buckets/quota?bucket={bucket}&bytes=10")
    page.go("buckets", bucket, "snapshots")
    page.click("Actions for one", "Restore", "Restore bucket")
    page.shows("quota is exceeded", "The restore is incomplete")
    call_json(server, "POST", f"/buckets/quota?bucket={bucket}&bytes=none")
    page.click("Try again")
    page.submit("Done")
    assert (keys(s3, bucket), len(status_of(server, bucket)["snapshots"])) == (["large"], 2)


@pytest.mark.full
def test_incomplete_and_damaged_snapshots_are_marked_and_cannot_be_restored(signed_out, server, bucket):
    """The page gets an altered response: a real one needs a recovery, or lasts only a moment."""
    page = signed_out
    for name in ("one", "two"):
        take(server, bucket, name)
    status = status_of(server, bucket)
    status["snapshots"][0]["state"], status["snapshots"][1]["state"] = "damaged", "incomplete"
    page.load(server.admin_port)
    page.sign_in()
    page.run(
        """const [real, body] = [fetch, arguments[0]];
        window.fetch = one => one.url.includes('/snapshots?') ? Promise.resolve(new Response(body)) : real(one);""",
        json.dumps({"buckets": [status]}),
    )
    page.go("buckets", bucket, "snapshots")
    tour = Tour(page)
    tour.check("snapshots-damaged", "Damaged", "Incomplete", "They cannot be restored")
    for name, offered in (("one", ["Browse", "Lock", "Delete"]), ("two", ["Delete"])):
        page.click(f"Actions for {name}")
        assert page.controls() == offered
        page.press("Escape")
    assert tour.findings == {}


@pytest.mark.full
def test_a_schedule_is_added_edited_and_removed(page, server, bucket):
    def settings():
        return [(s["interval_seconds"], s["keep"], s["lock_seconds"]) for s in status_of(server, bucket)["schedules"]]

    tour = Tour(page)
    page.go("buckets", bucket, "snapshots")
    page.click("Add schedule", "Lock each snapshot")
    page.fill({"Name": "often", "Interval": "36", "Lock time": "2"})
    page.pick("Interval unit", "3600")
    tour.check("schedule-dialog", "binds everybody")
    page.submit("Save schedule")
    tour.check("schedules", "Every 36 hours, keeps 7, each locked for 2 days", "Taken by a schedule")
    page.click("Actions for schedule often", "Edit")
    page.fill({"Snapshots to keep": "3"})
    page.submit("Save and delete older snapshots")
    assert settings() == [(36 * 3600, 3, 2 * 86400)]
    page.click("Actions for schedule often", "Remove")
    page.submit("Remove schedule")
    assert (settings(), tour.findings) == ([], {})


@pytest.mark.full
def test_users_get_only_the_controls_and_the_snapshots_that_they_may_use(signed_out, server, admin, s3, bucket):
    page, arn = signed_out, f"arn:aws:s3:::{bucket}"
    put(s3, bucket, "home/mine", "secret")
    alias = take(server, bucket, "one")
    viewer = admin.add_user(
        allow("admin:ListSnapshots"), allow("s3:ListBucket", arn), allow("s3:GetObject", f"{arn}/*")
    )
    page.load(server.admin_port, f"buckets/{bucket}/snapshots")
    page.sign_in(*viewer.key)
    page.shows("Taken manually")
    assert (page.controls("main button"), page.controls("main td a")) == ([], [])
    page.go("buckets", alias)
    page.shows("You do not have access", "s3:ReadSnapshot")
    link = {"purpose": "download", "bucket": alias, "key": "secret"}
    assert viewer.call("POST", "api/links", link).status == 403
    assert admin.call("POST", "api/links", link | {"purpose": "upload"}).status == 400

    reader = admin.add_user(
        allow("s3:ReadSnapshot", arn),
        allow("s3:ListBucket", arn, Condition={"StringLike": {"s3:prefix": "home/*"}}),
        allow("s3:*", f"{arn}/home/*"),
    )
    page.load(server.admin_port, f"buckets/{alias}")
    page.sign_in(*reader.key)
    page.click("home/")
    page.lists("mine")
    assert not {"Upload", "Snapshots"} & set(page.controls())
    assert reader.call("POST", "api/links", link).status == 403
