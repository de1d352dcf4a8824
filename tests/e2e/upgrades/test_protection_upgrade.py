"""Snapshots and replication in a cluster of the last release that is upgraded host by host."""

import pytest
from helpers import replicating
from helpers.commands import admin
from helpers.releases import LATEST, SECONDS_MAX, level, release
from helpers.snapshots import contents, take
from helpers.upgrade_data import KEPT, fill, fill_kept
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.soak]  # it builds release 0.10.0


def test_old_objects_reach_snapshots_and_a_replication_target_after_the_upgrade(new_cluster, new_server):
    cluster = new_cluster(3, drives=1, flags=["--reactors", "1"])
    for host in cluster.hosts:
        host.wrapper = release(10)
    first, second, last = cluster.start().hosts
    other = new_server().start()
    fill(first.client(), "old")
    fill_kept(first.client())
    before = contents(first, "old")

    for host in cluster.hosts:
        host.stop()
        host.wrapper = []
    cluster.start()
    assert eventually(lambda: all(level(host) == LATEST for host in cluster.hosts), SECONDS_MAX)
    alias = take(last, "old")
    for bucket in ("old", KEPT):
        replicating.add(first, bucket, other)
    for key in before:
        first.client().delete_object(Bucket="old", Key=key)
    for bucket in ("old", KEPT):
        replicating.await_drained(second, bucket)
        assert replicating.assert_same(second, bucket, other)
    assert contents(second, alias) == before
    admin(first, "snapshot", "restore", "old", "one")
    replicating.await_drained(second, "old")
    assert contents(last, "old") == contents(other, "old") == before
