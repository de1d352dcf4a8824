"""The web console in Chromium: what an action destroys or publishes is what its dialog says, at the time of acting."""

import json
import urllib.error
import urllib.parse
import urllib.request

import pytest
from helpers.admin_api import call_json
from helpers.browser import missing
from helpers.console_client import allow, deny
from helpers.console_page import route
from helpers.console_tour import MARKUP, Tour
from helpers.faulty_link import FaultyLink
from helpers.objects import keys, put, read, set_versioning
from helpers.units import MIB

pytestmark = [pytest.mark.full, pytest.mark.skipif(missing() is not None, reason=str(missing()))]

EXISTS = "An object with this name exists"
CHANGED = "someone has changed the bucket's versioning"
PARTIAL = "Match any key that begins with this"


def bodies(s3, bucket):
    versions = s3.list_object_versions(Bucket=bucket).get("Versions", [])
    return sorted(read(s3, bucket, one["Key"], VersionId=one["VersionId"]) for one in versions)


def losses(page):
    return page.until("(items => items.length && items.map(one => one.innerText))([...scope().querySelectorAll('li')])")


def test_an_upload_asks_by_the_versioning_of_the_moment(page, s3, bucket, tmp_path):
    put(s3, bucket, "file")
    page.go("buckets", bucket)
    page.lists("file")
    set_versioning(s3, bucket, "Enabled")
    (tmp_path / "file").write_text("second")
    page.upload(tmp_path / "file")
    page.shows("1 file uploaded", "Versioned")

    set_versioning(s3, bucket, "Suspended")
    (tmp_path / "file").write_text("third")
    page.upload(tmp_path / "file")
    page.shows(EXISTS)
    assert bodies(s3, bucket) == [b"file", b"second"]
    page.run("dispatchEvent(new Event('pagehide'))")


def test_an_upload_asks_if_versioning_is_suspended_while_it_runs(signed_out, server, s3, bucket, tmp_path):
    page, link = signed_out, FaultyLink(server.admin_port)
    put(s3, bucket, "file")
    set_versioning(s3, bucket, "Enabled")
    (tmp_path / "file").write_bytes(b"m" * 9 * MIB)
    try:
        page.load(link.port, route("buckets", bucket))
        page.sign_in()
        link.stall_after(MIB)
        page.upload(tmp_path / "file")
        link.wait_until_stalled()
        set_versioning(s3, bucket, "Suspended")
        link.flow()
        page.shows(EXISTS)
        assert bodies(s3, bucket) == [b"file"]
    finally:
        page.run("dispatchEvent(new Event('pagehide'))")
        link.close()


def test_a_deletion_names_what_will_be_gone(page, s3, bucket):
    put(s3, bucket, "d/before", f"d/{MARKUP}", "d/both", "d/hidden", "d-other")
    set_versioning(s3, bucket, "Enabled")
    put(s3, bucket, "d/kept")
    s3.put_object(Bucket=bucket, Key="d/both", Body=b"newer")
    s3.delete_object(Bucket=bucket, Key="d/hidden")
    page.go("buckets", bucket)
    page.click("Actions for d", "Delete")
    page.shows("you can undelete later")
    set_versioning(s3, bucket, "Suspended")
    put(s3, bucket, "d/since")
    stored = bodies(s3, bucket)
    page.click("Delete 4 objects")
    tour = Tour(page)
    tour.check("delete-suspended", CHANGED, "only 2 of them", "permanently deletes 3 objects and 1 older version")
    assert bodies(s3, bucket) == stored

    named = [line.partition(" (the version of ")[0] for line in losses(page)]
    assert sorted(named) == sorted(["d/before", f"d/{MARKUP}", "d/both", "d/since"])
    page.submit("Delete 5 objects")
    assert {body.decode() for body in set(stored) - set(bodies(s3, bucket))} == set(named)
    assert tour.findings == {}


@pytest.mark.parametrize(
    ("denied", "text"),
    [("s3:ListBucketVersions", "cannot list which objects"), ("s3:GetBucketVersioning", "This may be permanent")],
)
def test_a_deletion_promises_nothing_that_the_user_cannot_see(signed_out, server, admin, s3, bucket, denied, text):
    page = signed_out
    put(s3, bucket, "file")
    set_versioning(s3, bucket, "Suspended")
    page.load(server.admin_port, route("buckets", bucket))
    page.sign_in(*admin.add_user(allow("s3:*"), deny(denied)).key)
    page.click("Actions for file", "Delete")
    page.shows(text)
    assert "undelete" not in page.until("scope().innerText")
    page.submit("Delete 1 object")
    assert keys(s3, bucket) == []


@pytest.mark.parametrize("action", ["move", "restore", "metadata"])
def test_a_write_names_the_null_version_that_it_destroys(page, s3, bucket, action):
    put(s3, bucket, "file")
    set_versioning(s3, bucket, "Enabled")
    middle = s3.put_object(Bucket=bucket, Key="file", Body=b"middle")["VersionId"]
    s3.put_object(Bucket=bucket, Key="file", Body=b"latest")
    page.go("buckets", bucket, "object", key="file")
    *clicks, submit = {
        "move": ["More actions", "Move or rename", "Move 1 object"],
        "restore": ["Versions", f"Actions for version {middle}", "Restore", "Restore"],
        "metadata": ["Edit metadata", "Save"],
    }[action]
    page.click(*clicks)
    if action == "move":
        page.fill({"Destination path": "moved"})
    page.until("control('dialog button', arguments[0])", submit)
    set_versioning(s3, bucket, "Suspended")
    page.click(submit)
    tour = Tour(page)
    tour.check(f"{action}-suspended", CHANGED, "permanently deletes 1 older version")
    assert bodies(s3, bucket) == [b"file", b"latest", b"middle"]
    page.submit(submit)
    assert (set(bodies(s3, bucket)), tour.findings) == ({b"latest", b"middle"}, {})


def test_public_downloads_cover_one_folder_and_can_be_stopped(page, server, s3, bucket):
    names = ["public/a", "public-not/salaries.csv", "public", "a*/b", "ab/b"]
    put(s3, bucket, *names)

    def public():
        statuses = {name: anonymous_status(server, bucket, name) for name in names}
        return [name for name, status in statuses.items() if status == 200]

    tour = Tour(page)
    page.go("buckets", bucket, "access")
    for folder in ("public", "a*"):
        page.click("Allow public downloads")
        page.shows("every object in the whole bucket")
        page.fill({"Folder": folder})
        tour.check("public-dialog", f"every object in {bucket}/{folder}/ without")
        page.click("Add to the policy", "Save policy")
        page.shows("Policy saved")
        page.dismiss_messages()
    tour.check("public", f"Public downloads from {bucket}/public/*", "Every signed-in user keeps the access")
    assert public() == ["public/a", "a*/b"]

    theirs = deny("s3:DeleteObject", f"arn:aws:s3:::{bucket}/*", Principal="*")
    policy = json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({**policy, "Statement": [*policy["Statement"], theirs]}))
    for remaining in (["a*/b"], []):
        page.click("Stop public downloads")
        page.submit("Remove the grant")
        assert public() == remaining
    assert json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"] == [theirs]
    assert tour.findings == {}


def anonymous_status(server, bucket, key):
    try:
        with urllib.request.urlopen(f"{server.url}/{bucket}/{urllib.parse.quote(key)}", timeout=60) as response:
            return response.status
    except urllib.error.HTTPError as error:
        with error:
            return error.code


def test_stopping_the_only_grant_deletes_the_policy(page, server, s3, bucket):
    put(s3, bucket, "public-not/file")
    earlier = allow(["s3:GetObject"], [f"arn:aws:s3:::{bucket}/public*"], Principal={"AWS": ["*"]})
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [earlier]}))
    page.go("buckets", bucket, "access")
    page.click("Stop public downloads")
    page.submit("Remove the grant")
    page.shows("The bucket has no policy")
    assert anonymous_status(server, bucket, "public-not/file") == 403


def test_the_prefix_of_a_rule_is_a_folder_unless_the_user_says_otherwise(page, s3, bucket):
    def prefixes():
        return [rule["Filter"]["Prefix"] for rule in s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]]

    tour = Tour(page)
    page.go("buckets", bucket, "lifecycle")
    for name, clicks, meaning in (("one", [], "The folder “logs/”"), ("two", [PARTIAL], "begin with “logs”")):
        page.click("Add rule")
        page.fill({"Name": name, "Prefix": "logs", "Expire objects after (days)": "10"})
        page.click(*clicks)
        tour.check(f"prefix-{name}", meaning)
        page.submit("Save rule")
    assert prefixes() == ["logs/", "logs"]
    page.click("Actions for two", "Edit")
    page.fill({"Expire objects after (days)": "20"})
    page.submit("Save rule")
    assert (prefixes(), tour.findings) == (["logs/", "logs"], {})


def test_restoring_a_folder_spares_its_namesakes(page, server, s3, bucket):
    call_json(server, "POST", f"/snapshots/create?bucket={bucket}&name=one")
    put(s3, bucket, "docs/a", "docs-new/a")
    page.go("buckets", bucket, "snapshots")
    page.click("Actions for one", "Restore")
    page.fill({"Prefix": "docs"})
    page.click("Restore prefix")
    page.shows("Restored 0 objects and deleted 1")
    assert keys(s3, bucket) == ["docs-new/a"]
