"""During an outage, the status and the console describe the same cluster as before.

tests/sim/sim_outage.c checks the responses behind them in more situations.
"""

import re

import pytest
from helpers.bodies import incompressible
from helpers.browser import missing
from helpers.cluster import address_of
from helpers.console_tour import Tour
from helpers.problems import SECONDS, console, gauges, status
from helpers.units import MIB
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.skipif(missing() is not None, reason=str(missing()))]

FIGURES = r"^drives  (\d+) of (\d+) ok, .* % of (.*) used\nspace   (.*) used of .* with the profile (.*)$"
COLORS = "return ['summary', 'li p'].map(one => getComputedStyle(document.querySelector(`.problems ${one}`)).color)"


def figures(host):
    found = re.search(FIGURES, status(host).stdout, re.M)
    return found and found.groups()


def text_of(page):
    return page.run("return document.body.innerText")


@pytest.mark.soak
def test_a_stopped_host_is_counted_and_should_be_started(new_cluster):
    """Takes more than a minute, until repair gives the drives up."""
    cluster = new_cluster(3, 2).start()
    cluster.wait_until_whole()
    first, second, third = cluster.hosts
    first.client().create_bucket(Bucket="data")
    first.client().put_object(Bucket="data", Key="key", Body=incompressible(12 * MIB))
    assert eventually(lambda: "12 MiB" in (figures(first) or ()), SECONDS), status(first).stdout
    _, *before = figures(first)

    def expect(host, online):
        assert eventually(lambda: figures(host) == (online, *before), SECONDS), status(host).stdout

    third.stop()
    expect(first, "4")
    assert eventually(lambda: gauges(first)["rebalance_blocked"] == 1, 180)
    second.restart()
    for host in first, second:
        expect(host, "4")
        assert eventually(lambda host=host: "start that host" in status(host).stdout, SECONDS)
        says = status(host).stdout
        assert re.search(r"^next    (.*)", says, re.M)[1].startswith("start the host")
        assert "[writes_degraded]" in says and "remove" not in says and "being moved" not in says

    with console(second) as page:
        tour = Tour(page)
        page.go("cluster")
        tour.check("outage-overview", "2 of 3", "4 of 6 drives online", "12 MiB of")
        assert len(set(page.run(COLORS))) == 1
        assert "host_offline" not in text_of(page)
        page.click("Hosts")
        tour.check("outage-hosts", "Offline for at least")
        page.click("Drives")
        tour.check("outage-drives", "6 drives")
        page.click("Maintenance")
        tour.check("outage-maintenance", f"Start host {address_of(third)}.", "Start that host.", "4+2", "the target is")
        assert not re.search("Repairing|full redundancy|tolerates 2|remove", text_of(page))

        first.kill9()
        page.click("Overview")
        tour.check("outage-no-quorum", "1 of 3", "2 of 6 drives online", "checks could not run", "The raw size")
        assert tour.findings == {}

    assert "space   UNKNOWN" in status(second).stdout
    cluster.start(order=[0, 2])
    for host in cluster.hosts:
        expect(host, "6")


@pytest.mark.soak
def test_a_host_that_cannot_know_the_offline_drives_says_so(new_cluster):
    """Takes more than a minute. The drives hold nothing, so the metadata then forgets them."""
    cluster = new_cluster(3, 2).start()
    cluster.wait_until_whole()
    first, second, third = cluster.hosts
    third.kill9()
    assert eventually(lambda: (first.log() + second.log()).count("rebuilding its data") == 2, 180)

    def has_forgotten():
        return "4 of at least 4 ok" in status(second.restart()).stdout

    assert eventually(has_forgotten, SECONDS, step=5)
    assert eventually(lambda: re.search("^space .* of at least ", status(second).stdout, re.M), SECONDS)
    # It probes the drives of the restarted host at its own pace.
    assert eventually(lambda: "drives  4 of 6 ok" in status(first).stdout, SECONDS), status(first).stdout
    with console(second) as page:
        page.go("cluster")
        page.shows("4 of at least 4 drives online", "0 B of at least")
        page.click("Drives")
        page.shows("The drives of 1 offline host are unknown.")
