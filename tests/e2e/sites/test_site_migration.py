"""A pair that has not reached format version 14. The previous release, held at its level, continues the archive."""

import json
import shutil

import pytest
from helpers.archived_hosts import opened
from helpers.drives import restore_image, take_image
from helpers.recovery_points import mark_point, summary
from helpers.releases import LATEST, level, release
from helpers.replicating import admin
from helpers.server import ACCESS_KEY
from helpers.site_access import client_of
from helpers.sites import catch_up, contents, fill, problems, status_of, wait

pytestmark = pytest.mark.full

LARGE = bytes(range(256)) * 1000


@pytest.fixture
def pair(tmp_path, version):
    with opened(f"version-{version}-pair", tmp_path) as archive:
        a, b = archive.hosts
        for host in archive.hosts:
            host.wrapper = release(LATEST - 1)
            host.flags.append("--hold-upgrade")
            assert level(host.start()) == version
        fill(a, "data", large=LARGE, small=b"old")
        catch_up(a, b)
        yield a, b


def upgrade(host, wrapper=()):
    """The previous release ends the hold."""
    if host.process is None:
        host.start()
    admin(host, "upgrade", "finalize")
    host.stop()
    host.flags.remove("--hold-upgrade")
    host.wrapper = list(wrapper)
    return host.start()


@pytest.mark.parametrize("old", ["primary", "standby"])
@pytest.mark.parametrize("version", [11, 12, 13])
def test_a_site_below_format_14_is_refused_until_it_is_upgraded(pair, old):
    a, b = pair
    late, early = pair if old == "primary" else pair[::-1]
    upgrade(early)
    before = contents(b, "data")
    fill(a, "data", small=b"new")
    a.client().delete_object(Bucket="data", Key="large")
    for host in pair:
        wait(
            lambda host=host: f"the site at {late.address}:{late.port} is below format version 14" in problems(host),
            a,
            b,
        )
    assert contents(b, "data") == before
    upgrade(late)
    catch_up(a, b)
    assert contents(b, "data") == {"small": b"new"}
    admin(a, "site", "switch")


@pytest.mark.parametrize("version", [12])
def test_a_promotion_stops_the_writes_of_a_refused_primary(pair):
    a, b = pair
    admin(upgrade(b), "site", "promote", "--accept-loss")
    wait(lambda: status_of(a)["role"] == "standby", a, b)


@pytest.mark.parametrize("first", ["promoted", "former"])
@pytest.mark.parametrize("version", [12])
def test_a_failback_that_began_without_cuts_keeps_the_unsent_writes(pair, first):
    a, b = pair
    b.stop()
    fill(a, "data", unsent=b"a", small=b"from a")
    fill(a, "only-here", key=b"a")
    a.stop()
    admin(b.start(), "site", "promote", "--accept-loss")
    fill(b, "data", small=b"from b")
    b.stop()
    upgrade(a, [] if first == "former" else release(LATEST - 1)).stop()
    upgrade(b, [] if first == "promoted" else release(LATEST - 1))
    a.start()
    if first == "former":
        wait(lambda: "still replicates as in format version 12" in problems(a), a, b)
        assert contents(a, "data")["unsent"] == b"a"
        b.stop()
        b.wrapper = []
        b.start()
    merged = {"large": LARGE, "small": b"from b", "unsent": b"a"}
    wait(lambda: contents(a, "data") == contents(b, "data") == merged, a, b)
    wait(lambda: contents(b, "only-here") == {"key": b"a"}, a, b)
    (aside,) = summary(a)["set_aside"]
    assert contents(a, f"data-{aside['name']}-s3alias")["small"] == b"from a"
    catch_up(a, b)


@pytest.mark.parametrize("version", [12])
def test_a_return_that_began_without_cuts_ends_without_the_unsent_mistake(pair):
    a, b = pair
    (point, _), expected = mark_point(), contents(a, "data")
    fill(a, "data", small=b"ransom")
    catch_up(a, b)
    b.stop()
    fill(a, "data", large=b"ransom")
    a.stop()
    admin(b.start(), "site", "promote", "--to", point, "--accept-loss")
    upgrade(b)
    upgrade(a)
    wait(lambda: contents(a, "data") == contents(b, "data") == expected and not status_of(b)["problems"], a, b)


@pytest.mark.parametrize("version", [12])
def test_a_return_beyond_the_upgrade_says_so_and_sets_the_present_aside(pair):
    a, b = pair
    (point, _), expected = mark_point(), contents(a, "data")
    fill(a, "data", large=b"new", small=b"new")
    catch_up(a, b)
    for host in pair:
        upgrade(host)
    wait(lambda: (summary(b).get("newest") or {}).get("exact"), a, b)
    assert "data: 2 keys" in admin(b, "site", "promote", "--to", point, "--dry-run")
    admin(b, "site", "promote", "--to", point, "--accept-loss")
    assert contents(b, "data") == expected
    (aside,) = summary(b)["set_aside"]
    assert contents(b, f"data-{aside['name']}-s3alias") == {"large": b"new", "small": b"new"}
    catch_up(a, b)
    admin(b, "site", "switch")
    assert contents(a, "data") == expected


@pytest.mark.parametrize("version", [12])
def test_a_retained_copy_without_data_replaces_no_readable_object(pair):
    a, b = pair
    point, _ = mark_point()
    fill(a, "data", large=b"new", small=b"new")
    catch_up(a, b)
    a.stop()
    upgrade(b).stop()
    shutil.rmtree(b.directories[0] / "segments")
    b.start()
    wait(lambda: json.loads(b.admin("/affected?state=unavailable")[1])["objects"], b)
    admin(b, "site", "promote", "--to", point, "--accept-loss")
    assert contents(b, "data") == {"large": b"new", "small": b"old"}


@pytest.mark.parametrize("version", [11])
def test_keys_replace_the_root_credentials_also_in_a_restored_image(pair, tmp_path):
    a, b = pair
    a.stop()
    take_image(upgrade(b), tmp_path / "image")
    b.start()
    upgrade(a)
    wait(lambda: all(status_of(host)["peer"]["access_key"] for host in pair), a, b)
    catch_up(a, b)
    restore_image(b, tmp_path / "image")
    wait(lambda: status_of(b)["peer"]["access_key"], a, b)
    catch_up(a, b)

    for host in pair:
        host.environment |= {"SHALE_ROOT_PASSWORD": "another root password"}
        host.restart()
    root = {"access_key": ACCESS_KEY, "secret_key": "another root password"}
    client_of(a, root).put_object(Bucket="data", Key="later", Body=b"")
    admin(a, "site", "switch")
    client_of(b, root).head_object(Bucket="data", Key="later")
