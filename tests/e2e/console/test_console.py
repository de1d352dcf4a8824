"""The web console in Chromium, against one server. What a page claims to have done is checked through S3."""

import datetime
import gzip
import json

import pytest
from helpers.browser import missing
from helpers.console_client import Console, allow, deny
from helpers.console_page import fact_is, fetch, route
from helpers.console_tour import MARKUP, ODD_NAMES, png
from helpers.faulty_link import FaultyLink
from helpers.minio_rules import get_rules, put_rules
from helpers.objects import keys, put, read
from helpers.server import ACCESS_KEY, ROOT, SECRET_KEY
from helpers.units import MIB
from helpers.wire import eventually

pytestmark = pytest.mark.skipif(missing() is not None, reason=str(missing()))


def test_assets_are_under_300_kb_and_the_lock_file_names_no_registry(server):
    base = f"http://127.0.0.1:{server.admin_port}/console/"
    assert sum(len(gzip.compress(fetch(base + name))) for name in ("", "app.js", "app.css", "icon.svg")) < 300_000
    packages = json.loads((ROOT / "console/package-lock.json").read_text())["packages"]
    assert all("resolved" not in one and "integrity" in one for name, one in packages.items() if name)


def test_sign_in_keeps_the_input_and_the_deep_link_and_stores_no_secret(signed_out, server, s3, bucket):
    page = signed_out
    put(s3, bucket, "a/b")
    page.load(server.admin_port, route("buckets", bucket, prefix="a/"))
    assert page.run("return isSecureContext") is False
    page.fill({"Access key": ACCESS_KEY, "Secret key": "not the secret"})
    page.press("Enter")
    page.until("document.querySelector('[role=alert]')?.innerText")
    assert (page.value("Access key"), page.value("Secret key")) == (ACCESS_KEY, "not the secret")

    page.sign_in()
    page.lists("b")
    stored = "return JSON.stringify([{...sessionStorage}, {...localStorage}, document.cookie])"
    assert SECRET_KEY not in page.run(stored)
    page.devtools("Page.reload")
    page.lists("b")
    page.click("Sign out")
    page.shows("Secret key")
    assert page.run(stored) == '[{},{},""]'


def test_a_prefix_limited_user_is_offered_only_what_the_policy_allows(signed_out, server, admin, s3, bucket, tmp_path):
    page, arn = signed_out, f"arn:aws:s3:::{bucket}"
    put(s3, bucket, "home/ann/kept", "home/ann/notes", "home/bob/secret")
    user = admin.add_user(
        allow("s3:ListBucket", arn, Condition={"StringLike": {"s3:prefix": "home/ann/*"}}),
        allow(["s3:GetObject", "s3:PutObject", "s3:DeleteObject"], f"{arn}/home/ann/*"),
        deny("s3:DeleteObject", f"{arn}/home/ann/kept", Sid="KeepIt"),
    )
    page.load(server.admin_port)
    page.sign_in(*user.key)
    page.lists(bucket)
    assert page.controls("nav a, main button:not(.sort)") == ["Buckets", "My keys", "Check access"]
    page.click(bucket)
    page.lists("home/ann/")
    assert not {"Upload", "Settings", "Access"} & set(page.controls())

    page.click("home/ann/", "Actions for kept")
    assert page.controls() == ["Download", "Share", "Copy"]
    page.press("Escape")
    (tmp_path / "new").write_text("mine")
    page.upload(tmp_path / "new")
    page.lists("kept", "new", "notes")
    assert read(s3, bucket, "home/ann/new") == b"mine"
    page.go("buckets", bucket, prefix="home/bob/")
    page.shows("You do not have access")

    page.click("Check access")
    page.fill({"Action": "s3:DeleteObject", "Bucket": bucket, "Key": "home/ann/kept"})
    page.press("Enter")
    page.shows("Denied.", f"Statement 3 of the policy {user.policy}")

    page.click("My keys", "Create key")
    page.fill({"Name": "laptop"})
    page.click("Create key")
    assert (
        Console(server.admin_port).login(page.value("Access key"), page.value("Secret key")).session["user"]
        == user.name
    )
    page.click("Done", f"Actions for {user.key[0]}", "Delete", "Delete key")
    page.shows("Your session has ended")


def test_an_upload_survives_a_pause_and_a_dropped_connection(signed_out, server, s3, bucket, noise, tmp_path):
    page, link = signed_out, FaultyLink(server.admin_port)
    content = noise + noise[::-1] + noise[5:]
    (tmp_path / "large").write_bytes(content)
    try:
        page.load(link.port, route("buckets", bucket))
        page.sign_in()
        link.stall_after(MIB)
        page.upload(tmp_path / "large")
        link.wait_until_stalled()
        page.click("Pause large")
        page.shows("Paused")
        link.drop()
        link.flow()
        assert (keys(s3, bucket), len(s3.list_multipart_uploads(Bucket=bucket)["Uploads"])) == ([], 1)

        link.stall_after(20 * MIB)
        page.click("Resume large")
        link.wait_until_stalled()
        link.drop()
        link.flow()
        page.shows("1 file uploaded")
        assert read(s3, bucket, "large") == content

        page.upload(tmp_path / "large")
        page.shows("An object with this name exists")
        page.lists("large")
        link.stall_after(MIB)
        page.click("Replace")
        link.wait_until_stalled()
        page.click("Cancel large")
        link.flow()
        assert eventually(lambda: "Uploads" not in s3.list_multipart_uploads(Bucket=bucket), 60)
    finally:
        page.run("dispatchEvent(new Event('pagehide'))")
        link.close()


def test_a_bucket_is_created_and_deleted_by_keyboard_and_errors_keep_the_input(page, s3):
    page.go("buckets")
    page.click("Create bucket")
    page.fill({"Name": "Not_Valid"})
    page.press("Enter")
    page.shows("The specified bucket is not valid")
    assert page.value("Name") == "Not_Valid"
    page.press("Escape")
    assert page.until("!document.querySelector('dialog') && nameOf(document.activeElement)") == "Create bucket"

    page.press("Enter")
    page.fill({"Name": "made-here"})
    page.click("Versioning")
    page.submit("Create bucket")
    page.shows("This bucket is empty")
    assert s3.get_bucket_versioning(Bucket="made-here")["Status"] == "Enabled"
    put(s3, "made-here", "a", "a", "b/c")
    page.click("Settings", "Edit quota")
    page.fill({"Maximum number of objects": "4"})
    page.submit("Save")
    page.shows("2 objects · 4 B · 5 B with older versions · 75% of the quota")
    page.click("Empty bucket", "Permanently delete all versions")
    page.submit("Delete 3 versions")
    page.click("Delete bucket")
    page.fill({"Type the name of the bucket to confirm": "made-here"})
    page.press("Enter")
    page.shows("Deleted made-here")
    assert "made-here" not in [one["Name"] for one in s3.list_buckets()["Buckets"]]


def test_odd_keys_are_shown_as_text_and_can_be_opened_moved_and_deleted(page, s3, bucket):
    folder = "a//../"
    stored = [folder + name for name in ODD_NAMES]
    put(s3, bucket, "..", "other", *stored, folder + "line\r\nbreak\x01")
    page.go("buckets", bucket)
    page.click("a", "/", "..")
    page.lists(*sorted([*ODD_NAMES, "line\r\nbreak\x01"]))
    for key in ["..", *stored]:
        page.go("buckets", bucket, "object", key=key)
        page.until("document.querySelector('pre')?.textContent === arguments[0]", key)
    page.click("Download")
    assert eventually(lambda: [one.read_text() for one in page.downloads.glob("*ü*")] == [key], 60)
    assert page.run("return document.querySelectorAll('main img').length") == 0

    page.go("buckets", bucket)
    page.click("Actions for a", "Move or rename")
    page.fill({"Destination path": "b %"})
    page.submit("Move 6 objects")
    assert [read(s3, bucket, f"b %/{key[2:]}").decode() for key in stored] == stored
    page.lists("b %", "..", "other")
    page.click("Select b %", "Select ..", "Delete")
    page.submit("Delete 7 objects")
    assert keys(s3, bucket) == ["other"]


def test_a_move_loses_nothing_when_the_destination_exists(page, s3, bucket):
    put(s3, bucket, "from/one", "from/two", "to/one")
    page.go("buckets", bucket)
    page.click("Actions for from", "Move or rename", "Move 2 objects")
    page.shows("The destination overlaps the source")
    page.fill({"Destination path": "to/"})
    page.click("Move 2 objects")
    page.shows("1 of 2 objects failed", "from/one: The destination exists")
    found = {key: read(s3, bucket, key) for key in keys(s3, bucket)}
    assert found == {"from/one": b"from/one", "to/one": b"to/one", "to/two": b"from/two"}


def test_a_delete_spares_an_object_that_was_overwritten_after_the_count(page, s3, bucket):
    put(s3, bucket, "f/1", "f/2", "f/3", "f/\x01")
    page.go("buckets", bucket)
    page.click("Actions for f", "Delete")
    page.shows("Delete 4 objects")
    for key in ("f/1", "f/\x01"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"new")
    s3.delete_object(Bucket=bucket, Key="f/3")
    page.click("Delete 4 objects")
    page.shows("2 of 4 objects changed after the count. Not deleted:\nf/1")
    assert "failed" not in page.run("return document.querySelector('dialog').innerText")
    assert {key: read(s3, bucket, key) for key in keys(s3, bucket)} == {"f/1": b"new", "f/\x01": b"new"}
    page.click("Cancel")


def test_listings_are_paged_and_searched_by_prefix(page, admin, bucket):
    names = [f"{number:03}" for number in range(103)]
    for name in names:
        assert admin.s3("PUT", bucket, name, body=b"").status == 200
    page.go("buckets", bucket)
    page.lists(*names[:100])
    page.click("Next")
    page.lists(*names[100:])
    page.click("Previous")
    page.lists(*names[:100])
    page.fill({"Search by prefix": "07"})
    page.lists(*names[70:80])
    assert page.location.endswith("?search=07")


def test_folders_are_uploaded_by_dropping_them(page, s3, bucket, tmp_path):
    (tmp_path / "trip/day 1").mkdir(parents=True)
    (tmp_path / "trip/empty").mkdir()
    (tmp_path / "trip/day 1/100%.png").write_bytes(png(3, 2))
    (tmp_path / "alone.txt").write_bytes(b"")
    page.go("buckets", bucket, prefix="in/")
    page.shows(bucket, "Drop files or folders here")
    page.drop(tmp_path / "trip", tmp_path / "alone.txt")
    page.shows("3 files uploaded")
    assert keys(s3, bucket) == ["in/alone.txt", "in/trip/day 1/100%.png", "in/trip/empty/"]
    page.click("Close uploads", "trip", "day 1", "100%.png")
    page.until("document.querySelector('.preview img')?.naturalWidth === 3")


def test_uploaded_html_and_svg_do_not_run(page, s3, bucket):
    script = "<script>localStorage.ran = 1</script>"
    svg = f'<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7">{script}</svg>'
    s3.put_object(Bucket=bucket, Key="page", Body=script, ContentType="text/html")
    s3.put_object(Bucket=bucket, Key="image", Body=svg, ContentType="image/svg+xml")
    page.go("buckets", bucket, "object", key="page")
    page.shows(script)
    page.go("buckets", bucket, "object", key="image")
    page.until("document.querySelector('.preview img')?.naturalWidth === 7")
    assert page.run("return localStorage.length") == 0


def test_metadata_tags_and_retention_are_edited(page, s3):
    where = {"Bucket": "locked", "Key": "report"}
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.put_object(**where, Body=b"x", CacheControl="max-age=5", ContentLanguage="de", Metadata={"old": MARKUP})
    page.go("buckets", "locked", "object", key="report")
    page.click("Edit tags", "Add tag")
    page.fill({"Name of tag 1": "team", "Value of tag 1": "größe"})
    page.submit("Save")
    page.click("Edit metadata", "Add field")
    page.fill({"Content-Type": "text/csv", "Name of field 2": "city", "Value of field 2": "Zürich 🦕"})
    page.submit("Save")
    page.shows(MARKUP, "Zürich 🦕", "größe")
    page.click("Edit retention")
    page.pick("Retain until", "2099-01-02T03:04")
    page.submit("Save")
    page.click("Legal hold")
    assert eventually(lambda: s3.head_object(**where).get("ObjectLockLegalHoldStatus") == "ON", 60)

    head = s3.head_object(**where)
    assert (head["ContentType"], head["CacheControl"], head["ContentLanguage"]) == ("text/csv", "max-age=5", "de")
    assert head["Metadata"] == {"old": MARKUP, "city": "=?UTF-8?B?WsO8cmljaCDwn6aV?="}
    assert head["ObjectLockRetainUntilDate"] == datetime.datetime(2099, 1, 2, 3, 4).astimezone()
    assert s3.get_object_tagging(**where)["TagSet"] == [{"Key": "team", "Value": "größe"}]


def test_versions_are_restored_undeleted_and_purged(page, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    first = s3.put_object(Bucket=bucket, Key="doc", Body=b"first", StorageClass="GLACIER")["VersionId"]
    put(s3, bucket, "doc", "doc2")
    page.go("buckets", bucket, "object", key="doc", tab="versions")
    page.click(f"Actions for version {first}", "Restore")
    page.submit("Restore")
    page.shows("3 versions")
    assert read(s3, bucket, "doc") == b"first"
    assert s3.head_object(Bucket=bucket, Key="doc")["StorageClass"] == "GLACIER"

    s3.delete_object(Bucket=bucket, Key="doc")
    page.click(bucket)
    page.lists("doc2")
    page.click("Show deleted objects", "Actions for doc", "Undelete")
    page.until("names().length === 2 && !document.querySelector('tbody .badge')")
    assert read(s3, bucket, "doc") == b"first"
    page.click("Actions for doc", "Delete", "Permanently delete all versions")
    page.submit("Delete 3 versions")
    assert [one["Key"] for one in s3.list_object_versions(Bucket=bucket)["Versions"]] == ["doc2"]


def test_deleted_folders_are_marked_on_every_page_and_folders_are_measured(page, s3, bucket):
    deleted = "[...document.querySelectorAll('.entry.deleted')].map(one => one.textContent).join() === arguments[0]"
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    gone = ["a/x/y", "b/old", "\uffee/x"]
    put(s3, bucket, *gone, "b/new", "b/new", "b/sub/x", "🦕/x", *(f"c{number:02}" for number in range(98)))
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in gone]})
    page.go("buckets", bucket, deleted=1)
    page.until(deleted, "a")
    page.click("Actions for a")
    assert page.controls() == ["Calculate size", "Undelete", "Delete"]
    page.press("Escape")
    page.click("Actions for b", "Calculate size")
    fact_is(page, "Size", "12 B in 2 objects")
    fact_is(page, "Older versions", "10 B in 2 versions")
    page.click("Done")
    page.run(
        """const real = fetch;
        window.fetch = request => {
            if (new URL(request.url).searchParams.get('prefix') !== 'b/') return real(request);
            window.fetch = real;
            return new Promise(() => (window.held = request));
        };"""
    )
    page.click("Actions for b", "Calculate size")
    page.until("window.held !== undefined")  # the dialog is drawn before it starts to count
    page.click("Stop")
    page.shows("At least 0 B", "Stopped before the end")
    page.until("window.held.signal.aborted")
    page.click("Done", "Next")
    page.lists("\uffee", "🦕")
    page.until(deleted, "\uffee")


def test_root_gives_an_application_a_key_that_expires_and_is_limited_to_a_bucket(page, server, admin, bucket):
    page.click("Access keys", "Create key")
    page.shows("can use every bucket")
    page.fill({"Name": MARKUP})
    page.pick("Expires", "time")
    page.pick("Expiry time", "2020-01-02T03:04")
    page.click("Create key")
    page.shows("choose an expiry in the future")
    page.pick("Expires", "30")
    page.pick("Policy", "Read one bucket")
    page.fill({"Bucket": "*"})
    page.click("Create key")
    page.shows("enter the name of one bucket")
    page.fill({"Bucket": bucket})
    page.click("Create key")
    key = Console(server.admin_port).login(page.value("Access key"), page.value("Secret key"))
    assert [key.s3("GET", bucket).status, key.s3("PUT", bucket, "k", body=b"").status] == [200, 403]
    assert key.call("GET", "api/admin/access").status == 403
    (stored,) = admin.ok("GET", "api/admin/access/keys?user=root-service-accounts")["keys"]
    left = datetime.datetime.fromisoformat(stored["expires"]) - datetime.datetime.now(datetime.UTC)
    assert (stored["name"], left.days) == (MARKUP, 29)
    page.click("Done", f"Actions for {stored['access_key']}", "Show policy")
    assert f"arn:aws:s3:::{bucket}/*" in page.value("Policy document")
    page.click("Close")
    page.shows(MARKUP, "Expires on")


def test_share_and_upload_links_work_without_a_session(page, s3, bucket, tmp_path):
    put(s3, bucket, "shared 100%")
    page.go("buckets", bucket)
    page.click("Actions for shared 100%", "Share", "Create link")
    assert fetch(page.value("Link")) == b"shared 100%"
    page.click("Done", "Actions for shared 100%", "Share", "Create a presigned S3 URL")
    page.fill({"S3 endpoint": s3.meta.endpoint_url})
    page.pick("Expires after", "900")
    page.click("Create link")
    assert "X-Amz-Expires=900&" in page.value("Link")
    assert fetch(page.value("Link")) == b"shared 100%"

    page.click("Done", "Upload", "Create an upload link")
    page.fill({"Object name": "inbox/scan"})
    page.click("Create link")
    link = page.value("Link")
    page.click("Done", "Sign out")
    page.base = None
    page.open(link)
    page.shows("Upload a file")
    (tmp_path / "scan").write_text("from outside")
    page.choose_file("[type=file]", tmp_path / "scan")
    page.click("Upload")
    page.shows("scan was uploaded")
    assert read(s3, bucket, "inbox/scan") == b"from outside"


def test_the_policy_editor_shows_the_servers_validation_and_makes_a_prefix_public(page, server, s3, bucket):
    put(s3, bucket, "pub/file")
    invalid = json.dumps({"Statement": [allow("s3:HeadObject", f"arn:aws:s3:::{bucket}/*", Principal="*")]})
    page.go("buckets", bucket, "access")
    page.fill({"Policy document": invalid})
    page.click("Save policy")
    page.shows('"s3:HeadObject" in statement 1')
    assert page.value("Policy document") == invalid

    page.fill({"Policy document": " "})
    page.click("Allow public downloads")
    page.fill({"Folder": "pub/"})
    page.click("Add to the policy", "Save policy")
    page.shows("This policy grants access to everyone")
    assert fetch(f"{server.url}/{bucket}/pub/file") == b"pub/file"
    assert json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"][0]["Resource"].endswith("/pub/*")
    page.click("Buckets")
    page.until("control('a', arguments[0])?.nextSibling?.innerText === 'Public'", bucket)
    page.go("buckets", bucket, prefix="pub/")
    page.click("Actions for file", "Share")
    assert fetch(page.value("Permanent URL")) == b"pub/file"
    page.go("buckets", bucket, "access")
    page.click("Ignore public access in the existing policy", "Save")
    page.shows("Settings saved")
    page.until("!document.querySelector('main .badge.warn')")
    block = s3.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"]
    assert [name for name, on in block.items() if on] == ["RestrictPublicBuckets"]


def test_the_policy_editor_overwrites_a_concurrent_change_only_on_request(page, s3, bucket):
    def policy(sid):
        return json.dumps({"Statement": [deny("s3:GetObject", f"arn:aws:s3:::{bucket}/*", Principal="*", Sid=sid)]})

    def stored():
        return json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"][0]["Sid"]

    page.go("buckets", bucket, "access")
    page.shows(bucket, "The bucket has no policy")
    page.fill({"Policy document": policy("Mine")})
    for sid, button in (("Theirs", "Save policy"), ("Again", "Overwrite with my version")):
        s3.put_bucket_policy(Bucket=bucket, Policy=policy(sid))
        page.click(button)
        page.until("control('textarea', 'Policy that is stored now')?.value.includes(arguments[0])", sid)
        assert (stored(), page.value("Policy document")) == (sid, policy("Mine"))
    page.click("Overwrite with my version")
    page.shows("Policy saved")
    assert stored() == "Mine"


def test_editing_lifecycle_rules_keeps_minios_elements(page, server, s3, bucket):
    put(s3, bucket, "x/old")
    wholly = {"Expiration": {"Days": 3, "ExpiredObjectAllVersions": True}, "DelMarkerExpiration": {"Days": 4}}
    assert put_rules(server, bucket, wholly | {"Prefix": "x/"}, wholly | {"Prefix": "y/"}).status == 200
    first, second = get_rules(server, bucket)
    page.go("buckets", bucket, "lifecycle")
    page.shows("delete with all versions after 3 days, delete all versions 4 days after deletion")
    page.click("Actions for r0", "Edit")
    page.fill({"Delete all versions of deleted objects after (days)": "5"})
    page.click("Preview")
    page.pick("Preview what expires", "30")
    page.shows("Version of an expired object", "x/old")
    page.submit("Save rule")
    assert get_rules(server, bucket) == [first | {"DelMarkerExpiration/Days": "5"}, second]


def test_lifecycle_and_cors_rules_are_added_and_other_rules_stay_as_they_are(page, s3, bucket):
    put(s3, bucket, "logs/old", "keep")
    tagged = {"Prefix": "x/", "Tags": [{"Key": "a", "Value": "b"}], "ObjectSizeGreaterThan": 0, "ObjectSizeLessThan": 9}
    rules = [
        {"ID": "a", "Status": "Disabled", "Filter": {"And": tagged}, "Expiration": {"Date": "2099-01-01T00:00:00Z"}},
        {
            "ID": "b",
            "Status": "Enabled",
            "Filter": {"Prefix": "y/"},
            "Expiration": {"ExpiredObjectDeleteMarker": True},
            "NoncurrentVersionExpiration": {"NoncurrentDays": 3, "NewerNoncurrentVersions": 2},
            "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 4},
            "Transitions": [{"Days": 0, "StorageClass": "GLACIER_IR"}, {"Days": 9, "StorageClass": "GLACIER"}],
            "NoncurrentVersionTransitions": [
                {"NoncurrentDays": 1, "NewerNoncurrentVersions": 1, "StorageClass": "GLACIER"}
            ],
        },
    ]
    rules[0]["Transitions"] = [{"Date": "2098-01-01T00:00:00Z", "StorageClass": "GLACIER"}]
    minimum = {"TransitionDefaultMinimumObjectSize": "varies_by_storage_class"}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules}, **minimum)
    before = s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    page.go("buckets", bucket, "lifecycle")
    page.click("Add rule")
    page.fill({"Name": "logs", "Prefix": "logs/", "Expire objects after (days)": "10"})
    page.click("Preview")
    page.shows("The rule would delete nothing now")
    page.pick("Preview what expires", "30")
    page.shows("The rule would delete 1 item (8 B)", "logs/old")
    page.click("Move to other storage classes", "Add a transition for objects")
    page.fill({"Move objects after (days)": "5"})
    page.submit("Save rule")
    added = {"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 10}}
    added["Transitions"] = [{"Days": 5, "StorageClass": "STANDARD_IA"}]
    after = s3.get_bucket_lifecycle_configuration(Bucket=bucket)
    assert after["Rules"] == [*before, added]
    assert minimum.items() <= after.items()

    page.click("Add rule")
    page.fill({"Name": "limit", "Older versions to keep": "3"})
    page.shows("all other older versions are deleted")
    page.submit("Save rule")
    page.shows("All objects: delete all but 3 older versions.")

    page.click("CORS")
    page.shows("No CORS rules")
    page.click("Add rule", "PUT")
    page.fill({"Allowed origins": "https://a.example\nhttps://b.example"})
    page.submit("Save rule")
    (rule,) = s3.get_bucket_cors(Bucket=bucket)["CORSRules"]
    assert rule["AllowedOrigins"] == ["https://a.example", "https://b.example"]
    assert sorted(rule["AllowedMethods"]) == ["GET", "HEAD", "PUT"]


@pytest.mark.full
def test_a_website_is_configured_and_keeps_its_routing_rules(page, s3, bucket):
    page.go("buckets", bucket, "website")
    page.click("Enable website")
    page.submit("Save website")
    page.shows("The index document is index.html", "This server does not serve websites")
    theirs = {"Condition": {"KeyPrefixEquals": "a/"}, "Redirect": {"ReplaceKeyPrefixWith": ""}}
    configuration = {"IndexDocument": {"Suffix": "index.html"}, "RoutingRules": [theirs]}
    s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration=configuration)
    page.click("Add rule")
    page.fill({"Only after error": "404", "Replacement": "#!/"})
    page.submit("Save rule")
    page.shows("/* after error 404", "301 to /#!/*")
    page.click("Edit website")
    page.fill({"Error document": "<404>.html"})
    page.submit("Save website")
    stored = s3.get_bucket_website(Bucket=bucket)
    added = {"Condition": {"HttpErrorCodeReturnedEquals": "404"}, "Redirect": {"ReplaceKeyPrefixWith": "#!/"}}
    assert (stored["ErrorDocument"], stored["RoutingRules"]) == ({"Key": "<404>.html"}, [theirs, added])
    page.click("Turn off")
    page.submit("Turn off website")
    page.shows("Enable website")


def test_policies_users_and_groups_are_managed_and_a_decision_is_explained(page, admin, bucket):
    page.go("policies", "new")
    document = {"Version": "2012-10-17", "Statement": [deny("s3:GetObject", Sid="NoReading")]}
    page.fill({"Name": "blind", "Policy document": json.dumps(document)})
    page.click("Create policy")
    page.shows("Policy created")
    page.click("Users", "Create user", "readwrite")
    page.fill({"Name": "carol"})
    page.submit("Create user")
    page.shows("No access keys")
    page.click("Users", "Create user")
    page.fill({"Name": "carol"})
    page.click("Create user")
    page.shows("the name is taken")
    page.click("Cancel", "Groups", "Create group", "blind", "carol")
    page.fill({"Name": "interns"})
    page.submit("Create group")
    (carol,) = [user for user in admin.ok("GET", "api/admin/access")["users"] if user["name"] == "carol"]
    assert (carol["policies"], carol["groups"]) == (["readwrite"], ["interns"])

    page.go("check", user="carol", action="s3:GetObject", bucket=bucket, key="k")
    page.shows("Denied.", "Statement 1 of the policy blind, through the group interns", "NoReading")


def test_the_cluster_page_opens_with_earlier_traffic_and_ranks_it(page, s3, bucket, noise):
    s3.put_object(Bucket=bucket, Key="before", Body=noise)
    page.devtools("Network.enable")
    page.devtools("Network.setBlockedURLs", urls=["*/api/traffic"])  # so that only the history can fill the charts
    try:
        page.go("cluster", "traffic")
        page.until("/[0-9]/.test(document.querySelector('[aria-label=Throughput] .legend strong')?.innerText)")
    finally:
        page.devtools("Network.setBlockedURLs", urls=[])
    page.pick("Order", "bytes")
    page.pick("Period", "hour")
    page.shows("Top buckets and users", bucket, "(root)")


def test_the_cluster_page_shows_drives_and_traffic(page, server, s3):
    page.go("cluster")
    page.shows("Healthy", "1 of 1 drive online", "Usable space free")
    rate = "parseFloat(document.querySelector('[aria-label=Requests] .legend strong').innerText)"
    assert eventually(lambda: s3.list_buckets() and page.run(f"return {rate} > 0"), 60)
    page.click("Drives")
    page.shows(str(server.directories[0]), "I/O errors")
    page.click("Maintenance", "Scrub now")
    page.shows("Scrub started", "Nothing needs repair")


def test_the_live_trace_shows_requests_and_ends_with_its_page(page, server, s3, bucket):
    page.go("cluster", "traffic")
    page.fill({"Bucket": bucket})
    page.click("Start")
    page.shows("Waiting for requests")
    put(s3, bucket, MARKUP)
    page.shows(f"PutObject {bucket}/{MARKUP}")
    for shown in ("Slower than 1 s", "Errors"):
        page.click("Stop")
        page.pick("Show", shown)
        page.click("Start")
        page.until("control('button', 'Stop')")
        page.shows("Waiting for requests")

    def shows_error():
        put(s3, bucket, "stored")
        with pytest.raises(s3.exceptions.NoSuchKey):
            read(s3, bucket, "absent")
        return "NoSuchKey" in page.run("return document.body.innerText")

    assert eventually(shows_error, 60)
    assert "PutObject" not in page.run("return document.body.innerText")
    page.click("Overview")
    assert eventually(lambda: server.metrics()["shale_traces_active"] == 0, 60)
