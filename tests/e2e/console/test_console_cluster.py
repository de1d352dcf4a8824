"""The web console in Chromium against three hosts, and the accessibility and layout of every page.

With CONSOLE_SCREENSHOTS=DIRECTORY, the tour saves each page in both themes and widths.
"""

import hashlib
import json
import random

import pytest
from helpers.browser import missing
from helpers.cluster import Cluster
from helpers.console_client import Console, allow, deny
from helpers.console_page import AMEND_RESPONSES, fetch
from helpers.console_tour import MARKUP, ODD_NAMES, Tour, png
from helpers.faulty_link import FaultyLink
from helpers.objects import keys, put, read
from helpers.units import MIB
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.skipif(missing() is not None, reason=str(missing()))]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = Cluster(tmp_path_factory.mktemp("cluster"), 3, 2)
    for host, zone in zip(made.hosts, "abc", strict=True):
        host.flags += ["--zone", zone]
    try:
        made.start().wait_until_whole()
        yield made
    finally:
        made.kill9()


@pytest.fixture(scope="module")
def s3(cluster):
    """Through another host than the browser uses."""
    return cluster.hosts[1].client()


@pytest.fixture(scope="module")
def admin(cluster):
    return Console(cluster.hosts[0].admin_port).login()


@pytest.fixture
def link(cluster):
    made = FaultyLink(cluster.hosts[0].admin_port)
    yield made
    made.close()


@pytest.fixture
def page(browser, link):
    browser.load(link.port)
    yield browser
    assert browser.faults() == []


def test_a_folder_and_a_large_file_are_uploaded_despite_a_pause_and_a_drop(page, link, s3, bucket, tmp_path):
    (tmp_path / "folder/inner").mkdir(parents=True)
    files = {f"folder/inner/{name}": name.encode() for name in ODD_NAMES if name != ".."}
    for path, content in files.items():
        (tmp_path / path).write_bytes(content)
    content = random.Random(2).randbytes(200 * MIB)
    (tmp_path / "large").write_bytes(content)
    page.sign_in()
    page.click(bucket)
    page.upload(tmp_path / "folder")
    page.shows("4 files uploaded")
    assert {key: read(s3, bucket, key) for key in keys(s3, bucket)} == files

    link.stall_after(90 * MIB)
    page.upload(tmp_path / "large")
    link.wait_until_stalled()
    page.click("Pause large")
    page.shows("Paused")
    link.stall_after(60 * MIB)
    page.click("Resume large")
    link.wait_until_stalled()
    link.drop()
    link.flow()
    page.shows("1 file uploaded")
    assert hashlib.sha256(read(s3, bucket, "large")).digest() == hashlib.sha256(content).digest()
    assert link.sent < (200 + 2 * 4 * 8 + 2) * MIB, "only the parts that were in flight are sent again"


def test_a_version_of_an_odd_key_is_restored_and_shared_through_another_host(page, link, cluster, s3, bucket):
    key = f"a//{MARKUP} 100% 🦕"
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    first = s3.put_object(Bucket=bucket, Key=key, Body=b"first" * 10_000)["VersionId"]
    put(s3, bucket, key)
    page.sign_in()
    page.click(bucket, "a", "/", key[3:], "Versions", f"Actions for version {first}", "Restore")
    page.submit("Restore")
    page.click("Share", "Create link")
    assert fetch(page.value("Link").replace(f":{link.port}/", f":{cluster.hosts[2].admin_port}/")) == b"first" * 10_000


def test_a_prefix_limited_user_works_in_a_home_folder(page, admin, s3, bucket, tmp_path):
    arn, home = f"arn:aws:s3:::{bucket}", "home/${aws:username}/*"
    user = admin.add_user(
        allow("s3:ListBucket", arn, Condition={"StringLike": {"s3:prefix": home}}), allow("s3:*", f"{arn}/{home}")
    )
    put(s3, bucket, "home/other/secret")
    (tmp_path / "mine").write_text("mine")
    page.sign_in(*user.key)
    page.click(bucket, f"home/{user.name}/")
    page.upload(tmp_path / "mine")
    page.lists("mine")
    assert read(s3, bucket, f"home/{user.name}/mine") == b"mine"
    page.go("buckets", bucket, "object", key="home/other/secret")
    page.shows("You do not have access")


def test_an_upload_hits_a_quota_and_is_retried_after_it_was_raised(page, s3, bucket, noise, tmp_path):
    put(s3, bucket, "small")
    (tmp_path / "single").write_bytes(noise)
    (tmp_path / "parts").write_bytes(noise * 3)
    page.sign_in()
    page.click(bucket, "Settings", "Edit quota")
    page.fill({"Maximum size": "1.5"})
    page.pick("Unit", "MiB")
    page.submit("Save")
    page.shows("5 B of 1.5 MiB")
    page.click("Objects")
    page.upload(tmp_path / "single")
    page.upload(tmp_path / "parts")
    failed = "[...document.querySelectorAll('[data-state=failed] .hint')]"
    page.until(f"{failed}.filter(one => one.innerText.includes('quota')).length === 2")
    assert keys(s3, bucket) == ["small"]

    page.click("Hide files", "Settings", "Edit quota")
    assert page.value("Maximum size") == "1536"
    page.fill({"Maximum size": "65536"})
    page.submit("Save")
    page.click("Retry all")
    page.shows("2 files uploaded", "3 objects · 32 MiB · 50% of the quota")
    assert read(s3, bucket, "parts") == noise * 3


def fill_media_bucket(s3):
    where = {"Bucket": "media"}
    s3.create_bucket(**where, ObjectLockEnabledForBucket=True)
    put(s3, "media", "2025/a", "2026/a", "raw footage/a", "notes.txt", "notes.txt", "old.txt", "long" * 40)
    for key, size in {"catalog.pdf": 412_000, "interview.mp4": 7_300_000, "originals.zip": 2_900_000}.items():
        s3.put_object(**where, Key=key, Body=bytes(size))
    s3.put_object(**where, Key="cover.png", Body=png(640, 256), Metadata={"author": "Ann"}, Tagging="stage=final")
    put(s3, "media", "drafts/a")
    for key in ("old.txt", "drafts/a"):
        s3.delete_object(**where, Key=key)
    rule = {"ID": "old-footage", "Status": "Enabled", "Filter": {"Prefix": "raw"}, "Expiration": {"Days": 5}}
    s3.put_bucket_lifecycle_configuration(**where, LifecycleConfiguration={"Rules": [rule]})
    cors = {"AllowedOrigins": ["https://app.example.org"], "AllowedMethods": ["GET", "PUT"]}
    s3.put_bucket_cors(**where, CORSConfiguration={"CORSRules": [cors]})
    public = allow("s3:GetObject", "arn:aws:s3:::media/2026/*", Principal="*")
    s3.put_bucket_policy(**where, Policy=json.dumps({"Version": "2012-10-17", "Statement": [public]}))


def test_every_storage_page_is_accessible_and_fits(page, link, admin, s3, bucket, tmp_path):
    fill_media_bucket(s3)
    admin.ok("POST", f"api/admin/buckets/quota?bucket=media&bytes={16 * MIB}")
    tour = Tour(page)
    tour.check("sign-in", "Secret key")
    page.sign_in()
    tour.check("buckets", "media", "63%", "Public", "Versioned")
    tour.dialog("create-bucket", "Create bucket")
    page.click(bucket)
    tour.check("empty-bucket", "Drop files")
    page.go("buckets", "media", deleted=1)
    tour.check("objects", "old.txt")
    page.click("Select notes.txt", "Select 2025")
    tour.check("selection", "2 selected")
    tour.dialog("delete", "Delete")
    tour.dialog("move", "Move")
    page.click("Calculate size")
    tour.check("size", "are not counted")
    page.go("buckets", "media", "object", key="2026/a")
    tour.check("public-object", "Permanent URL")
    page.click("Share")
    page.value("Permanent URL")
    tour.dialog("share-public")
    page.go("buckets", "media")
    page.click("cover.png")
    tour.check("object", "final")
    tour.dialog("metadata", "Edit metadata")
    tour.dialog("retention", "Edit retention")
    tour.dialog("share", "Share")
    tour.dialog("share-link", "Share", "Create link")
    page.go("buckets", "media", "object", key="notes.txt", tab="versions")
    tour.check("versions", "2 versions")
    page.go("buckets", "media", "object", key="interview.mp4", tab="shards")
    tour.check("shards", "Block 1")
    page.go("buckets", "media", "access")
    tour.check("access", "Block public access")
    s3.create_multipart_upload(Bucket="media", Key="raw footage/" + "long" * 40)
    page.click("Settings")
    tour.check("settings", "Delete this bucket", "of 16 MiB", "Abort")
    tour.dialog("quota", "Edit quota")
    page.click("CORS")
    tour.check("cors", "app.example.org")
    tour.dialog("cors-rule", "Add rule")
    page.click("Lifecycle")
    tour.check("lifecycle", "old-footage")
    tour.dialog("lifecycle-rule", "Actions for old-footage", "Edit", "Preview")
    page.go("buckets", "no-such-bucket")
    tour.check("error", "does not exist")

    (tmp_path / "backup.tar").write_bytes(bytes(20 * MIB))
    (tmp_path / "taken").write_bytes(b"")
    put(s3, bucket, "taken")
    page.go("buckets", bucket)
    page.lists("taken")
    page.upload(tmp_path / "taken")
    page.shows("An object with this name exists")
    link.stall_after(5 * MIB)
    page.upload(tmp_path / "backup.tar")
    link.wait_until_stalled()
    tour.check("uploads", "Uploading 1 file")
    link.flow()
    page.click("Cancel all", "Cancel uploads")
    page.go("upload", t="x")
    tour.check("broken-upload-link", "incomplete or not valid")
    page.go("upload", t=admin.link("upload", bucket, "k")["url"].partition("t=")[2])
    tour.check("upload-link", "This link accepts one file")
    assert tour.findings == {}


def test_every_access_page_is_accessible_and_fits(page, admin):
    user = admin.add_user(allow("s3:*"), deny("s3:DeleteObject"))
    admin.ok("POST", "api/admin/access/group?name=editors&policies=readonly,writeonly")
    admin.ok("POST", f"api/admin/access/user?name={user.name}&groups=editors")
    tour = Tour(page)
    page.sign_in()
    page.click("Users")
    tour.check("users", user.name)
    tour.dialog("create-user", "Create user")
    page.click(user.name)
    tour.check("user", user.key[0])
    options = {"name": "long" * 32, "expires": "2020-01-01T00:00:00Z", "policy": {"Statement": [allow("s3:*")]}}
    admin.ok("POST", f"api/admin/access/key?user={user.name}", options)
    page.click("Access keys")
    tour.check("access-keys", "Expired")
    page.click("Create key")
    tour.check("create-root-key", "can use every bucket")
    page.pick("Expires", "time")
    page.pick("Policy", "custom")
    tour.dialog("create-limited-key")
    page.click("Groups")
    tour.check("groups", "Name and members")
    page.click("Policies")
    tour.check("policies", "Built in")
    page.click(user.policy)
    tour.check("policy", "Save policy")
    page.go("policies", "new")
    tour.check("new-policy", "Template")
    page.go("check", user=user.name, action="s3:DeleteObject", bucket="media", key="cover.png")
    tour.check("check", "Denied.")
    page.go("nowhere")
    tour.check("not-found", "There is nothing here")
    page.click("Sign out")
    page.sign_in(*user.key)
    page.click("My keys")
    tour.check("my-keys", "This session")
    page.click("Create key")
    page.pick("Expires", "90")
    page.click("Create key")
    tour.check("new-key", "This key expires on")
    assert tour.findings == {}


def test_a_killed_host_is_shown_offline_and_recovers(page, cluster, s3, noise):
    bucket = "0-listed-first"  # a page of affected objects also ends after two seconds
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="k", Body=noise)
    tour, victim = Tour(page), cluster.hosts[2]
    address = victim.flags[victim.flags.index("--cluster-address") + 1]
    tolerated = "document.querySelectorAll('.stat > strong')[1].innerText"
    page.go("cluster")
    page.sign_in()
    tour.check("cluster", "Healthy", "3 of 3", "6 of 6 drives online", "on one file system, whose loss the store")
    page.until(f"{tolerated}.includes('1 zone')")
    rate = "return parseFloat(document.querySelector('[aria-label=Requests] .legend strong').innerText)"
    assert eventually(lambda: s3.list_buckets() and page.run(rate), 60), "requests to another host are charted"

    victim.kill9()
    try:
        page.until(
            "document.querySelector('.problems summary')?.innerText === arguments[0]", f"Host {address} is offline"
        )
        page.until(f"{tolerated} === 'None'")
        tour.check("cluster-degraded", "Degraded", "2 of 3", "4 of 6 drives online")
        page.until("[...document.querySelectorAll('.notice code')].some(one => one.innerText === 'shale admin hosts')")
        page.click("Hosts")
        page.until("document.querySelector('.host.offline h3')?.innerText === arguments[0]", address)
        tour.check("hosts", "Zone c")
        page.click("Maintenance", "Affected objects")
        tour.check("affected", f"{bucket}/k")
        page.click("Close")
    finally:
        victim.start()
    page.click("Overview")
    page.shows("Healthy", "3 of 3", "6 of 6 drives online")
    page.until(f"{tolerated}.includes('1 zone')")

    # Hosts tell each other only the last 63 bytes of a path.
    page.click("Hosts", f"Actions for {str(victim.directories[0])[-63:]}", "Drain", "Drain")
    page.shows("Cannot drain the drive")
    assert tour.findings == {}


def hundred_hosts():
    """The fields of /cluster and /drives: host 7 has a wrong MTU, one link loses packets, and a drive is damaged."""
    names = [f"s{number}.lan:9100" for number in range(100)]
    host = {"state": "here", "leads": False, "seconds": 86400, "trouble": None}
    drive = {"state": "ok", "total_bytes": 16 << 40, "free_bytes": 9 << 40, "damaged_shards": 0, "io_errors": 0}
    drive |= {"read_microseconds": 4200, "flush_microseconds": 8100}
    drives = [drive | {"id": f"{name}{i}", "host": name, "directory": f"/mnt/d{i}"} for name in names for i in range(4)]
    drives[321] |= {"damaged_shards": 120, "unacknowledged_errors": 120}
    links = [{"a": names[7], "b": name, "state": "mtu", "blamed": names[7]} for name in names if name != names[7]]
    links.append({"a": names[20], "b": names[41], "state": "lossy", "blamed": None})
    problem = {"code": "link_mtu", "severity": "error", "state": "present", "remedy": "compare the MTUs"}
    return (
        {
            "hosts": [host | {"id": name, "address": name, "zone": "abc"[i % 3]} for i, name in enumerate(names)],
            "network": {"links": links, "hosts": [{"host": names[7], "state": "network"}]},
            "health": "error",
            "shared": None,  # unlike the drives of the test's hosts
            "problems": [problem | {"message": f"the link to {name} drops large packets"} for name in names[:17]],
        },
        {"drives": [], "others": drives},
    )


def test_a_hundred_hosts_fit_one_screen_and_the_sick_ones_come_first(page, s3):
    tour = Tour(page)
    page.sign_in()
    amend = "amendments.cluster = body => ({...body, ...arguments[0]}); amendments.drives = () => arguments[1]"
    page.run(AMEND_RESPONSES + amend, *hundred_hosts())
    page.go("cluster")
    tour.check("large-overview", "100 bad links", "96 of 100 without problems")
    assert page.run("return document.documentElement.scrollHeight") <= 800
    labels = page.run("return [...document.querySelectorAll('.link-graph text')].map(one => one.textContent)")
    assert sorted(labels) == ["97 hosts", "s20.lan:9100", "s41.lan:9100", "s7.lan:9100"]
    page.click("s80.lan:9100")
    page.shows("120 damaged shards", "1 host")
    page.click("Hosts")
    tour.check("large-hosts", "12 of 100 hosts", "s80.lan:9100", "Bad network")
    page.click("Drives")
    tour.check("large-drives", "15 of 400 drives")
    page.until("/s80.*new errors.*120/s.test(document.querySelector('tbody tr').innerText)")
    page.click("Next")
    page.shows("30 of 400 drives")
    page.click("Traffic", "Start")
    page.shows("Waiting for requests")
    s3.list_buckets()
    tour.check("traffic", "ListBuckets")
    assert tour.findings == {}


def test_the_cluster_page_can_be_reloaded_without_a_quorum(page, cluster):
    page.go("cluster")
    page.sign_in()
    page.shows("3 of 3")
    for host in cluster.hosts[1:]:
        host.kill9()
    try:
        page.shows("1 of 3")
        page.open(page.base + "?reloaded#/cluster")
        page.shows("1 of 3", "Critical", "metadata: unavailable")
        assert "0+0" not in page.run("return document.body.innerText")
    finally:
        cluster.start(order=[1, 2])
