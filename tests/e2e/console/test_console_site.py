"""The console of a primary and of a standby site, in Chromium."""

import pytest
from helpers.browser import missing
from helpers.console_client import Console
from helpers.console_page import fact_is
from helpers.console_tour import MARKUP, Tour
from helpers.replicating import admin
from helpers.site_access import new_key
from helpers.sites import add, fill, status_of, up_to, wait

pytestmark = [pytest.mark.full, pytest.mark.skipif(missing() is not None, reason=str(missing()))]


def visit(page, host, target, *key):
    page.load(host.admin_port, target)
    page.sign_in(*key)


def test_a_standby_says_so_on_every_page_and_offers_no_refused_change(signed_out, new_server):
    page, primary, standby = signed_out, new_server().start(), new_server().start()
    tour = Tour(page)
    fill(primary, "photos", cat=b"cat")
    key = new_key(primary, "ann")
    visit(page, primary, "site")
    tour.check("site-none", "No standby site", "shale admin site add")
    add(primary, standby)
    wait(lambda: up_to(primary) and up_to(standby), primary, standby)
    page.shows("seconds ago")
    tour.check("site-primary", "Primary in epoch", standby.url, "shale admin site switch")
    assert (page.controls("main button"), page.controls(".banner")) == ([], [])
    page.go("buckets", "photos", "replication")
    page.click(f"Actions for {standby.url}/photos")
    assert page.controls() == ["Set rate limit", "Resync"]

    visit(page, standby, "site")
    tour.check("site-standby", "Standby in epoch", "read-only standby", "shale admin site promote")
    for path, text, absent in (
        (["buckets"], "photos", "Create bucket"),
        (["users"], "ann", "Create user"),
        (["policies"], "readwrite", "Create policy"),
        (["targets"], "No targets yet", "Add target"),
        (["buckets", "photos", "settings"], "Versioning", "Enable versioning"),
    ):
        page.go(*path)
        page.shows(f"use the primary site, {primary.url}", text)
        assert absent not in page.controls()
    actions = ("s3:GetObject", "s3:PutObject", "s3:DeleteObject")
    questions = [{"action": action, "bucket": "photos", "key": "cat"} for action in actions]
    questions += [{"action": "s3:CreateBucket", "bucket": "new"}, {"action": "admin:Heal"}]
    answers = Console(standby.admin_port).login().ok("POST", "api/permissions", {"questions": questions})
    assert answers["allowed"] == [True, False, False, False, True]
    page.go("buckets", "photos", "replication")
    page.shows("only what this site sends")
    page.go("buckets", "photos", "snapshots")
    page.click("Take snapshot")
    page.fill({"Name": "own"})
    page.submit("Take snapshot")
    page.click("Actions for own")
    assert page.controls() == ["Browse", "Show differences", "Lock", "Delete"]

    visit(page, standby, "buckets/photos", key["access_key"], key["secret_key"])
    tour.check("standby-objects", "read-only standby", "cat")
    assert not {"Upload", "Site"} & set(page.controls())
    page.click("Actions for cat")
    assert page.controls() == ["Download", "Share"]

    admin(primary, "site", "switch")
    wait(lambda: status_of(standby)["role"] == "primary" and status_of(standby)["settled"], standby)
    visit(page, standby, "buckets/photos")
    page.until("control('button', 'Upload')")
    assert (page.controls(".banner"), tour.findings) == ([], {})


def test_failures_and_a_lost_peer_are_shown_and_an_unknown_time_is_not_hidden(signed_out, new_server):
    page, primary, standby = signed_out, new_server().start(), new_server().start()
    tour = Tour(page)
    fill(primary, "photos", cat=b"cat")
    add(primary, standby)
    wait(lambda: up_to(standby), primary, standby)
    # An encrypted object is not sent over plain HTTP.
    primary.client().put_object(Bucket="photos", Key=MARKUP, Body=b"secret", ServerSideEncryption="AES256")
    visit(page, primary, "site")
    tour.check("site-failures", "Failed versions", MARKUP)

    primary.kill9()
    admin(standby, "site", "promote", "--accept-loss")
    visit(page, standby, "site")
    fact_is(page, "Replicated up to", "Unknown")
    tour.check("site-promoted", "not known to be complete", "may still accept writes")
    assert tour.findings == {}
