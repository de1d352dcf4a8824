"""The console's replication targets, in Chromium, between two servers."""

import pytest
from helpers.admin_api import call_json
from helpers.browser import missing
from helpers.console_client import allow, deny
from helpers.console_page import fact_is
from helpers.console_tour import MARKUP, Tour
from helpers.faulty_link import FaultyLink
from helpers.objects import keys, put
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import eventually

pytestmark = pytest.mark.skipif(missing() is not None, reason=str(missing()))


@pytest.fixture
def remote(new_server):
    return new_server().start()


def targets_of(server, bucket):
    return call_json(server, "GET", f"/replication?bucket={bucket}")["targets"]


def fill_target(page, bucket, url, secret=SECRET_KEY):
    page.go("buckets", bucket, "replication")
    page.click("Add target")
    page.fill({"URL of the target bucket": url, "Access key": ACCESS_KEY, "Secret key": secret})


@pytest.mark.full
def test_a_target_is_added_paused_limited_resynced_and_removed(page, server, s3, bucket, remote):
    url, copy, tour = f"{remote.url}/copy", remote.client(), Tour(page)
    put(s3, bucket, "existing")
    fill_target(page, bucket, url, "not-the-secret")
    page.click("Check and add")
    tour.check("replication-dialog", "Cannot add the target")
    assert targets_of(server, bucket) == []
    page.fill({"Secret key": SECRET_KEY})
    page.submit("Check and add")
    tour.check("replication", "Up to date", "Versioned")
    assert keys(copy, "copy") == ["existing"]
    assert SECRET_KEY not in page.run("return JSON.stringify([document.body.innerHTML, sessionStorage, localStorage])")

    page.click("Pause")
    fact_is(page, "State", "Paused")
    put(s3, bucket, "later")
    fact_is(page, "Backlog", "1 version, 5 B")
    page.go("buckets", bucket, "object", key="later")
    fact_is(page, "Replication", "Pending")
    page.go("buckets", bucket, "replication")
    page.click(f"Actions for {url}", "Set rate limit")
    page.fill({"MiB per second": "1.5"})
    page.submit("Save")
    fact_is(page, "Rate limit", "1.5 MiB/s")
    page.click("Resume")
    fact_is(page, "State", "Up to date")
    page.go("buckets", bucket, "object", key="later")
    fact_is(page, "Replication", "Completed")

    copy.delete_object(Bucket="copy", Key="later", VersionId=copy.head_object(Bucket="copy", Key="later")["VersionId"])
    page.go("buckets", bucket, "replication")
    page.click("Pause", f"Actions for {url}", "Resync")
    page.submit("Resync")
    fact_is(page, "Replicated up to", "Unknown")
    page.click("Resume")
    fact_is(page, "State", "Up to date")
    page.click(f"Actions for {url}", "Replace keys")
    assert page.run("return [...document.querySelectorAll('dialog input')].map(one => one.value)") == ["", "", ""]
    page.fill({"Access key": ACCESS_KEY, "Secret key": SECRET_KEY})
    page.submit("Check and save")
    page.click(f"Actions for {url}", "Remove")
    page.submit("Remove target")
    page.shows("No replication targets")
    assert (targets_of(server, bucket), tour.findings) == ([], {})


@pytest.mark.full
def test_failed_versions_and_a_lost_target_are_shown_with_their_reasons(page, server, s3, bucket, remote):
    tour = Tour(page)
    fill_target(page, bucket, f"{remote.url}/copy")
    page.submit("Check and add")
    call_json(remote, "POST", "/buckets/quota?bucket=copy&bytes=1")
    put(s3, bucket, MARKUP)
    assert eventually(lambda: targets_of(server, bucket)[0]["failures"], 60)
    reason = targets_of(server, bucket)[0]["failures"][0]["reason"]
    tour.check("replication-failures", "Failing", "1 version could not be replicated", MARKUP, reason)
    remote.kill9()
    put(s3, bucket, "next")
    page.shows("Nothing could be sent")
    tour.check("replication-outage", targets_of(server, bucket)[0]["error"]["cause"])
    assert tour.findings == {}


@pytest.mark.full
def test_a_status_that_cannot_be_read_again_is_hidden(signed_out, server, bucket, remote):
    page, link = signed_out, FaultyLink(server.admin_port)
    try:
        page.load(link.port)
        page.sign_in()
        fill_target(page, bucket, f"{remote.url}/copy")
        page.submit("Check and add")
        page.shows("Up to date")
    finally:
        link.close()
    page.shows("This could not be loaded")
    assert "Up to date" not in page.run("return document.body.innerText")


@pytest.mark.full
def test_only_administrators_get_the_tab_and_only_lasting_keys_add_targets(signed_out, server, admin, bucket):
    page = signed_out
    almost = admin.add_user(allow("admin:*"), allow("s3:*"), deny("admin:Heal"))
    page.load(server.admin_port, f"buckets/{bucket}")
    page.sign_in(*almost.key)
    page.shows("Snapshots")
    assert "Replication" not in page.controls()

    user = admin.add_user(allow("admin:*"), allow("s3:*"))
    made = admin.ok("POST", f"api/admin/access/key?user={user.name}", {"service_account": True})
    for key, offered in ((user.key, ["Add target"]), ((made["access_key"], made["secret_key"]), [])):
        page.load(server.admin_port, f"buckets/{bucket}/replication")
        page.sign_in(*key)
        page.shows("No replication targets")
        assert page.controls("main button") == offered
