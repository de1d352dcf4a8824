"""The console's controls for growing and shrinking, in Chromium against four hosts."""

import json

import pytest
from helpers.browser import missing
from helpers.cluster import Cluster
from helpers.console_client import Console, allow
from helpers.console_tour import Tour
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.skipif(missing() is not None, reason=str(missing()))]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, noise):
    made = Cluster(tmp_path_factory.mktemp("growth"), 4, 1, ["--reactors", "1", "--rebalance-delay", "0"])
    try:
        made.start().wait_until_whole()
        s3 = made.hosts[0].client()
        s3.create_bucket(Bucket="data")
        s3.put_object(Bucket="data", Key="object", Body=noise)
        yield made
    finally:
        made.kill9()


@pytest.fixture
def page(browser, cluster):
    browser.load(cluster.hosts[0].admin_port, "cluster/maintenance")
    yield browser
    assert browser.faults() == []


def get(cluster, route):
    status, text = cluster.hosts[1].admin(route)
    assert status == 200, text
    return json.loads(text)


def stored_profile(cluster):
    place = get(cluster, "/where?bucket=data&key=object")["places"][0]
    return place["data_shards"], place["parity_shards"]


def test_a_viewer_sees_the_state_and_no_controls(page, cluster):
    viewer = Console(cluster.hosts[0].admin_port).login().add_user(allow("admin:ServerInfo"))
    page.sign_in(*viewer.key)
    page.shows("Nothing needs to be moved.", "tolerates 2 drives or 1 host")
    assert page.controls("main button") == []
    page.click("Hosts")
    page.shows("Online for")
    menus = sorted(f"Actions for {host.flags[host.flags.index('--cluster-address') + 1]}" for host in cluster.hosts)
    assert sorted(page.controls("main button")) == menus
    page.click(menus[0])
    assert page.controls("[role=menuitem]") == ["Plan a stop"]
    page.click("Plan a stop")
    page.shows("Safe to stop")
    assert set(page.controls("button")) == {"Close"}


def test_a_profile_is_previewed_and_applied_while_the_rebalance_is_paused(page, cluster):
    tour = Tour(page)
    page.sign_in()
    page.click("Pause", "Set limit")
    page.fill({"MiB per second": "50"})
    page.submit("Save")
    page.shows("50 MiB/s", "Data movement is paused")
    assert get(cluster, "/rebalance")["limit_bytes_per_second"] == 50 << 20
    page.click("Set repair share")
    page.fill({"Percent of the time": "80"})
    page.submit("Save")
    page.shows("At least 80%")
    assert get(cluster, "/rebalance")["repair_share_percent"] == 80

    page.click("Change STANDARD")
    page.fill({"Data + parity shards": "8+2"})
    page.shows("8+2 needs 10 drives")
    page.fill({"Data + parity shards": "3+1"})
    tour.check("profile-refused", "would fall from 2 to 1")
    assert "Apply" not in page.controls("button:enabled")
    page.click("Allow the data to tolerate fewer failures")
    page.shows("10.7 MiB re-encoded")
    assert get(cluster, "/redundancy")["setting"] is None
    page.submit("Apply")

    page.click("Define a class")
    page.fill({"Class": "ARCHIVE", "Data + parity shards": "2+2"})
    page.submit("Apply")
    tour.check("rebalance-paused", "Paused: 10.7 MiB to write", "To re-encode", "ARCHIVE", "75% usable")
    assert stored_profile(cluster) == (2, 2)
    page.click("Resume")
    page.shows("Nothing needs to be moved.")
    assert stored_profile(cluster) == (3, 1)
    assert tour.findings == {}


def test_a_removal_is_previewed_begun_and_cancelled(page, cluster):
    tour, host = Tour(page), cluster.hosts[3]
    address = host.flags[host.flags.index("--cluster-address") + 1]
    page.sign_in()
    page.click("Pause")
    page.shows("Data movement is paused")
    page.click("Hosts", f"Actions for {address}", "Remove host")
    tour.check("remove-host", "Usable capacity", "re-encoded in the background")
    assert get(cluster, "/hosts/removals")["hosts"] == []
    page.submit("Remove host")
    tour.check("host-leaving", "Leaving")
    page.click("Maintenance")
    page.shows("To move off drives")
    assert [one["address"] for one in get(cluster, "/hosts/removals")["hosts"]] == [address]
    page.click("Hosts", f"Actions for {address}", "Cancel the removal")
    assert eventually(lambda: get(cluster, "/hosts/removals")["hosts"] == [], 60)
    page.click("Maintenance", "Resume")
    page.shows("Nothing needs to be moved.")
    assert tour.findings == {}


def test_a_stop_is_checked_announced_and_cancelled(page, cluster):
    tour = Tour(page)
    first, second = (host.flags[host.flags.index("--cluster-address") + 1] for host in cluster.hosts[1:3])
    page.sign_in()
    page.click("Hosts", f"Actions for {first}", "Plan a stop")
    tour.check("plan-stop", "Safe to stop: all data")
    page.submit("Announce the stop")
    page.shows("stop announced until")
    assert [one["address"] for one in get(cluster, "/hosts/stops")["stops"]] == [first]
    page.click(f"Actions for {second}", "Plan a stop")
    tour.check("unsafe-stop", "Not safe to stop", f"Announced to stop: {first}")
    page.click("Cancel")
    page.click(f"Actions for {first}", "Cancel the stop")
    assert eventually(lambda: get(cluster, "/hosts/stops")["stops"] == [], 60)
    assert tour.findings == {}


def test_a_backup_is_taken_on_request(page, cluster, tmp_path):
    tour = Tour(page)
    page.sign_in()
    page.shows("No backups are scheduled")
    assert "Back up now" not in page.controls()
    schedule = {"destination": str(tmp_path), "passphrase": "a long enough passphrase", "interval_seconds": 0}
    Console(cluster.hosts[0].admin_port).login().ok("POST", "api/admin/backup/schedule", schedule)
    assert eventually(lambda: get(cluster, "/backup")["last"], 120)
    first = get(cluster, "/backup")["last"]["name"]
    page.click("Back up now")
    assert eventually(lambda: get(cluster, "/backup")["last"]["name"] != first, 120)
    page.until("control('button', 'Back up now')")
    tour.check("backup", "Last backup", str(tmp_path), "On demand only")
    assert tour.findings == {}


def test_key_ranges_are_listed_and_their_bounds_stay_text(page, cluster):
    tour = Tour(page)
    assert cluster.hosts[1].admin("/ranges/split?bucket=data&key=%3Cb%3Em", "POST")[0] == 200
    page.sign_in()
    tour.check("ranges", "Key ranges", "First key", "data/<b>m", "3 of 3 voters online")
    assert tour.findings == {}
