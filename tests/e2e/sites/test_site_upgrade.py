"""A pair of 0.12.0 with a backlog and recovery points upgrades one site at a time."""

import os

import pytest
from helpers.recovery_points import mark_point
from helpers.releases import LATEST, level, release
from helpers.replicating import admin
from helpers.sites import add, catch_up, contents, fill, history, status_of, wait

pytestmark = pytest.mark.full

BUCKETS = ("plain", "versioned")


def state_of(host, point=None):
    return {bucket: contents(host, f"{bucket}-{point}-s3alias" if point else bucket) for bucket in BUCKETS}


def change(host, step):
    """An overwrite and a move in each bucket."""
    for bucket in BUCKETS:
        fill(host, bucket, **{"replaced": os.urandom(100), f"moved{step}": os.urandom(20_000)})
        host.client().delete_object(Bucket=bucket, Key=f"moved{step - 1}")


def assert_has(found, expected):
    """A point of 0.12.0 also has the keys that were created later."""
    for bucket in BUCKETS:
        assert found[bucket].items() >= expected[bucket].items()


def upgrade(a, b, order):
    """Returns the points from before each upgrade, with their states."""
    for host in order:
        host.wrapper = release(12)
        host.start()
    a.client().create_bucket(Bucket="versioned", ObjectLockEnabledForBucket=True)
    change(a, 0)
    add(a, b)
    catch_up(a, b)
    earlier = []
    for number, host in enumerate(order):
        earlier.append((*mark_point(), state_of(a)))
        change(a, 2 * number + 1)
        catch_up(a, b)
        b.stop()
        change(a, 2 * number + 2)
        expected = state_of(a)
        a.stop()
        host.wrapper = []
        host.start()
        wait(lambda host=host: level(host) == LATEST, host)
        (a if host is b else b).start()
        catch_up(a, b)
        assert state_of(a) == state_of(b) == expected
        assert history(a, "versioned") == history(b, "versioned")
        for _, name, state in earlier:
            assert_has(state_of(b, name), state)
    wait(lambda: (status_of(b)["recovery_points"].get("newest") or {}).get("exact"), a, b)
    return earlier


@pytest.fixture
def two(new_server):
    return [new_server(flags=["--reactors", "1"]) for _ in range(2)]


def fail_back(a, b):
    expected = state_of(b)
    catch_up(a, b)
    admin(b, "site", "switch")
    assert state_of(a) == state_of(b) == expected


def test_points_are_exact_after_the_standby_and_then_the_primary_upgrade(two):
    a, b = two
    upgrade(a, b, (b, a))
    (point, name), expected = mark_point(), state_of(a)
    change(a, 5)
    catch_up(a, b)
    assert state_of(b, name) == expected
    admin(b, "site", "promote", "--to", point, "--accept-loss")
    assert state_of(b) == expected
    fail_back(a, b)


def test_an_earlier_point_can_be_promoted_after_the_primary_and_then_the_standby_upgrade(two):
    a, b = two
    point, name, expected = upgrade(a, b, (a, b))[0]
    change(a, 5)
    catch_up(a, b)
    assert_has(state_of(b, name), expected)
    admin(b, "site", "promote", "--to", point, "--accept-loss")
    assert_has(state_of(b), expected)
    fail_back(a, b)


def test_a_return_beyond_the_upgrade_says_so_and_sets_the_present_aside(two):
    a, b = two
    for host in two:
        host.wrapper = release(12)
        host.start()
    a.client().create_bucket(Bucket="versioned", ObjectLockEnabledForBucket=True)
    change(a, 0)
    add(a, b)
    catch_up(a, b)
    (point, _), expected = mark_point(), state_of(a)
    change(a, 1)
    catch_up(a, b)
    for host in two:
        host.stop()
        host.wrapper = []
        host.start()
    wait(lambda: (status_of(b)["recovery_points"].get("newest") or {}).get("exact"), a, b)
    present = state_of(b)
    assert "plain: 2 keys" in admin(b, "site", "promote", "--to", point, "--dry-run")
    admin(b, "site", "promote", "--to", point, "--accept-loss")
    assert_has(state_of(b), expected)
    (aside,) = status_of(b)["recovery_points"]["set_aside"]
    assert state_of(b, aside["name"]) == present
