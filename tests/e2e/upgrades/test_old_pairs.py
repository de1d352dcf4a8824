"""A pair that a release has left with a backlog: tests/data/upgrade, made by helpers/upgrade_clusters.py."""

import datetime
import time

import pytest
from helpers.archived_hosts import opened, versions
from helpers.clocks import LIBRARY, set_clock
from helpers.errors import error_of
from helpers.releases import LATEST, level
from helpers.replicating import admin
from helpers.sites import catch_up, contents, fill, status_of, wait
from helpers.upgrade_clusters import PAIRS, POINTS, change, digests, survey_site
from helpers.upgrade_data import KEPT, client_of


@pytest.fixture
def pair(tmp_path, version):
    with opened(f"version-{version}-pair", tmp_path) as hosts:
        yield hosts


def start(host):
    host.start()
    wait(lambda: level(host) == LATEST, host)
    return host


def has_exact_point(host):
    return (status_of(host)["recovery_points"].get("newest") or {}).get("exact")


def check_keys(host, said):
    ann, bob = (client_of(host, said["keys"][user]) for user in ("ann", "bob"))
    assert ann.get_object(Bucket=KEPT, Key="locked")["Body"].read() == b"x"
    assert bob.get_object(Bucket="first", Key="replaced")["Body"].read()
    assert error_of(bob.get_object, Bucket=KEPT, Key="locked")[0] == 403


@pytest.mark.parametrize("first", ["primary", "standby"])
@pytest.mark.parametrize("version", versions(range(PAIRS, LATEST)))
def test_it_drains_its_backlog_and_switches(pair, first):
    a, b = pair.hosts
    early, late = (a, b) if first == "primary" else (b, a)
    assert survey_site(start(early)) == pair.said[first]
    start(late)
    catch_up(a, b)
    assert survey_site(a) == survey_site(b) == pair.said["primary"]
    check_keys(b, pair.said)
    wait(lambda: all(status_of(host)["peer"].get("access_key") for host in (a, b)), a, b)
    wait(lambda: has_exact_point(b), a, b)

    a.client().delete_bucket(Bucket="gone")
    catch_up(a, b)
    admin(a, "site", "switch")
    change(b, 4)
    catch_up(a, b)
    assert survey_site(a) == survey_site(b)
    assert (contents(a, "first").keys(), contents(a, "gone")) == ({"moved4", "replaced"}, None)


@pytest.mark.parametrize("version", versions(range(PAIRS, LATEST), quick=[PAIRS]))
def test_its_standby_is_promoted_alone(pair, version):
    a, b = pair.hosts
    admin(start(b), "site", "promote", "--accept-loss")
    assert survey_site(b) == pair.said["standby"]
    check_keys(b, pair.said)
    change(b, 3)
    fill(b, "first", promoted=b"data")
    assert contents(b, "first").keys() == {"moved3", "promoted", "replaced"}

    start(a)
    wait(lambda: status_of(a)["role"] == "standby" and contents(a, "first") == contents(b, "first"), a, b)


@pytest.mark.skipif(LIBRARY is None, reason="needs libfaketime")
@pytest.mark.parametrize("primary", ["lost", "upgraded"])
@pytest.mark.parametrize("version", versions(range(POINTS, LATEST)))
def test_its_standby_returns_to_an_earlier_point(pair, monkeypatch, version, primary):
    """Only the newest point outlasts a day, so the sites and their clients run at the time of the archive."""
    a, b = pair.hosts
    age = datetime.timedelta(seconds=int(time.time() - pair.said["time"]))
    for host in a, b:
        set_clock(host, -int(age.total_seconds()), "")
    monkeypatch.setattr("botocore.auth.get_current_datetime", lambda: datetime.datetime.now(datetime.UTC) - age)
    s3 = start(b).client()
    if primary == "upgraded":
        start(a)
        wait(lambda: contents(b, "first") == contents(a, "first") and has_exact_point(b), a, b)

    point, name, expected = pair.said["point"]
    present = digests(s3, "first")
    if version == POINTS:  # its points also have the keys that were created later
        later = pair.said["standby"]["objects"]["first"] | present
        assert expected.items() <= digests(s3, f"first-{name}-s3alias").items() <= (later | expected).items()
        expected = digests(s3, f"first-{name}-s3alias")
    assert digests(s3, f"first-{name}-s3alias") == expected
    admin(b, "site", "promote", "--to", point, "--accept-loss")
    assert digests(s3, "first") == expected
    if version > POINTS or primary == "upgraded":  # only a site that has received a cut sets its state aside
        (aside,) = status_of(b)["recovery_points"]["set_aside"]
        assert digests(s3, f"first-{aside['name']}-s3alias") == present
