"""The console's pages of accounts, the bill and the review, in Chromium."""

import csv
import datetime

import pytest
from helpers.accounts import Team, allow, document
from helpers.browser import missing
from helpers.console_client import Console
from helpers.console_page import fact_is
from helpers.console_tour import Tour
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.skipif(missing() is not None, reason=str(missing()))]


def error_at(page, label, text):
    field = "control('input, textarea', arguments[0])"
    page.until(f"{field}.ariaInvalid && {field}.parentNode.innerText.includes(arguments[1])", label, text)


def is_sound(page, *texts):
    """The page has loaded, without an error."""
    page.shows(*texts)
    page.until("!document.querySelector('.skeleton')")
    assert page.run("return [...document.querySelectorAll('[role=alert]')].map(one => one.innerText)") == []


def test_the_operator_adds_edits_and_removes_an_account(page, server, admin):
    tour = Tour(page)
    page.click("Accounts", "Add account")
    page.fill({"Name": "Shop", "Total quota": "0.0001", "Requests per second": "50", "Encryption keys": "a, b"})
    page.click("Block public access", "Add account")
    error_at(page, "Name", "lower-case")
    page.fill({"Name": "shop"})
    page.click("Add account")
    error_at(page, "Total quota", "Enter 1 MiB to 8 PiB")
    page.fill({"Total quota": "2", "Ceiling policy": document(allow("s3:*") | {"Effect": "Deny"})})
    page.click("Add account")
    error_at(page, "Ceiling policy", "allows nothing")
    tour.check("account-dialog")
    page.fill({"Ceiling policy": document(allow("*"))})
    page.click("Add account")
    member = Console(server.admin_port).login(page.value("Access key"), page.value("Secret key"))
    assert (member.session["account"], member.s3("PUT", "shop-data").status) == ("shop", 200)
    page.click("Done", "Buckets")
    page.shows("Account shop")
    page.click("Accounts")
    tour.check("accounts", "1 of 100 buckets")

    page.click("shop", "Edit")
    admin.ok("POST", "api/admin/accounts/set?name=shop", {"targets": ["hook"]})
    page.fill({"Maximum number of buckets": "7"})
    page.submit("Save")
    tour.check("account", "1 of 7", "hook")
    stored = admin.ok("GET", "api/admin/accounts/show?name=shop")
    expected = {"quota": 2 << 30, "limits": {"requests": 50}, "block_public": True, "kms_keys": ["a", "b"]}
    assert {name: stored[name] for name in expected} == expected

    page.click("Remove")
    page.shows("it has 1 bucket")
    assert member.s3("DELETE", "shop-data").status == 204
    page.click("Close", "Remove")
    page.fill({"Type the name of the account to confirm": "shop"})
    page.submit("Remove account")
    assert admin.call("GET", "api/admin/accounts/show?name=shop").status == 404
    assert tour.findings == {}


def test_the_operator_edits_a_teams_records_without_damage(page, server, admin):
    team = Team(server, "lab")
    team.add_user("ann", allow("s3:ListAllMyBuckets"))
    team.add_role("reader", team.arn("root"), allow("s3:GetObject"))
    team.iam.create_policy(PolicyName="writers", PolicyDocument=document(allow("s3:PutObject")))
    foreign = admin.add_policy(allow("s3:*"))
    before = team.iam.get_role(RoleName="reader")["Role"]
    page.go("users", name="lab/reader")
    is_sound(page, "Trust policy", "sts:AssumeRole", "own (inline)", "s3:GetObject")
    assert "Create key" not in page.controls()
    page.click("Edit", "lab/writers")
    assert foreign not in page.controls("[type=checkbox]")
    page.submit("Save")
    fact_is(page, "Policies", "lab/writers")
    assert team.iam.get_role(RoleName="reader")["Role"] == before
    assert team.iam.list_role_policies(RoleName="reader")["PolicyNames"] == ["own"]

    page.click("Groups", "Create group")
    page.fill({"Name": "lab/staff"})
    page.click("lab/writers", "lab/ann")
    assert "lab/reader" not in page.controls("[type=checkbox]")
    page.submit("Create group")
    page.shows("lab/ann")
    assert [one["UserName"] for one in team.iam.get_group(GroupName="staff")["Users"]] == ["ann"]
    team.s3.create_bucket(Bucket="lab-data")
    page.go("check", user="lab/ann", action="s3:PutObject", bucket="lab-data", key="k")
    page.click("writers")
    assert "s3:PutObject" in page.value("Policy document")
    page.shows("lab/writers")


def test_a_member_is_offered_only_what_works(signed_out, server, s3):
    page, team = signed_out, Team(server, "web", quota=100 << 20, buckets=4)
    team.s3.create_bucket(Bucket="web-data")
    s3.create_bucket(Bucket="platform")
    shared = allow("s3:ListBucket", "arn:aws:s3:::platform", Principal={"AWS": team.arn("root")})
    s3.put_bucket_policy(Bucket="platform", Policy=document(shared))
    page.load(server.admin_port)
    page.sign_in(team.admin.access_key, team.admin.secret_key)
    page.lists("web-data")
    sections = ["Buckets", "Account", "Users", "Groups", "Policies", "Access keys", "My keys", "Check access"]
    assert page.controls(".sidebar nav a") == sections
    for section in sections[1:]:
        page.click(section)
        page.until("document.querySelector('h1').innerText.startsWith(arguments[0])", section)
        is_sound(page)
    page.go("buckets", "web-data")
    page.shows("Snapshots")
    for tab in page.controls(".tabs a"):
        page.click(tab)
        page.until("document.querySelector('.tabs [aria-current]').innerText === arguments[0]", tab)
        is_sound(page)
    page.click("Edit quota")
    page.fill({"Maximum size": "150"})
    page.click("Save")
    error_at(page, "Maximum size", "by 50 MiB")
    page.click("Close", "Account")
    is_sound(page, "25 MiB of 100 MiB", "1 of 4")
    assert "Edit" not in page.controls()
    page.click("Bill")
    is_sound(page, "web-data", "Download CSV")
    page.go("accounts", "review", bucket="web-data")
    is_sound(page, "No bucket is public", "Change access", "Unused keys")
    page.go("buckets", "platform")
    is_sound(page, "Objects")
    assert page.controls(".tabs a") == ["Objects"]


def test_the_bill_shows_usage_and_days_without_a_measurement(page, server, admin):
    team = Team(server, "mail")
    team.s3.create_bucket(Bucket="mail-data")
    team.s3.put_object(Bucket="mail-data", Key="k", Body=b"x" * 3000)
    page.go("accounts", "bill", account="mail", by="bucket")
    tour = Tour(page)
    tour.check("bill", "mail-data", "2.9 KiB")
    page.click("Download CSV")
    today = datetime.datetime.now(datetime.UTC).date()
    saved = page.downloads / f"bill-mail-{today:%Y-%m}.csv"
    assert eventually(saved.exists, 60)
    assert [row["bucket"] for row in csv.DictReader(saved.read_text().splitlines())] == ['="mail-data"']
    last = today.replace(day=1) - datetime.timedelta(days=1)
    page.pick("Month", f"{last:%Y-%m}")
    is_sound(page, f"not measured on {last.day} days", "No usage is recorded")
    assert tour.findings == {}


def test_the_review_shows_public_buckets_grants_and_unused_keys(page, server):
    team = Team(server, "press")
    idle = team.add_user("idle", allow("s3:PutObject", "arn:aws:s3:::press-kit/in/*"))
    team.s3.create_bucket(Bucket="press-kit")
    public = allow("s3:GetObject", "arn:aws:s3:::press-kit/*", Principal="*")
    team.s3.put_bucket_policy(Bucket="press-kit", Policy=document(public))
    page.go("accounts", "review", days="0")
    page.fill({"Bucket": "absent"})
    page.click("Show access")
    error_at(page, "Bucket", "no such bucket")
    page.click("press-kit")
    tour = Tour(page)
    tour.check("review", "Everyone", "press/idle", "Write in part", idle.access_key, "Created on")
    page.click(f"Actions for {idle.access_key}", "Disable")
    page.submit("Disable key")
    page.shows("Disabled")
    assert team.iam.list_access_keys(UserName="idle")["AccessKeyMetadata"][0]["Status"] == "Inactive"
    page.click(f"Actions for {idle.access_key}", "Enable")
    page.until("!document.body.innerText.includes('Disabled')")
    assert team.iam.list_access_keys(UserName="idle")["AccessKeyMetadata"][0]["Status"] == "Active"
    assert tour.findings == {}
