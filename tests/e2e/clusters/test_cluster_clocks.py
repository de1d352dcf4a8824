"""One wrong clock changes no retention, expiration or modification time. The clocks are set with libfaketime."""

import datetime
import time

import pytest
from helpers.admin_api import admin
from helpers.alerts import assert_fire, scrape
from helpers.clocks import LIBRARY, set_clock
from helpers.cluster import Cluster
from helpers.errors import error_of
from helpers.lifecycle import set_rules
from helpers.objects import keys
from helpers.wire import eventually

DAY = 86400
SECONDS_MAX = 60

pytestmark = pytest.mark.skipif(LIBRARY is None, reason="needs libfaketime")


def client(host):
    return host.client(retries={"total_max_attempts": 10, "mode": "standard"})


def offset_days(host):
    return round(host.metrics()["shale_clock_offset_seconds"] / DAY)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """The founder, which leads and runs the lifecycle rules, has the adjustable clock. A day of theirs is 10 s."""
    cluster = Cluster(tmp_path_factory.mktemp("clocks"), 3, 1, ["--lifecycle-day", "10"])
    set_clock(cluster.hosts[0], 0)
    try:
        yield cluster.start()
        cluster.hosts[0].stop()  # libfaketime removes its shared memory only at a regular exit
    finally:
        cluster.kill9()


def check_nothing_ends_early(cluster, bucket):
    wrong, right, _ = cluster.hosts
    s3 = client(right)
    s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=365)
    lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": until}
    version = s3.put_object(Bucket=bucket, Key="locked", Body=b"x", **lock)["VersionId"]
    assert error_of(client(wrong).delete_object, Bucket=bucket, Key="locked", VersionId=version)[0] == 403

    before = time.time()
    client(wrong).put_object(Bucket=bucket, Key="fresh", Body=b"x")
    assert before - 5 < s3.head_object(Bucket=bucket, Key="fresh")["LastModified"].timestamp() < time.time() + 5

    s3.put_object(Bucket=bucket, Key="probe", Body=b"")  # its expiration shows that a pass has seen the others
    due = {"Filter": {"Prefix": "probe"}, "Expiration": {"Date": "2020-01-01T00:00:00Z"}}
    set_rules(s3, bucket, {"Expiration": {"Days": 1000}}, due)
    assert eventually(lambda: "probe" not in keys(s3, bucket), SECONDS_MAX)
    assert keys(s3, bucket) == ["fresh", "locked"]


def test_a_clock_that_jumps_ahead_is_reported_and_not_used(cluster, tmp_path):
    wrong = cluster.hosts[0]
    healthy = scrape(cluster.hosts)
    set_clock(wrong, 730)
    assert eventually(lambda: not wrong.is_ready(), SECONDS_MAX)
    assert eventually(lambda: "ahead of cluster time" in wrong.admin("/health/ready")[1], SECONDS_MAX)
    assert [offset_days(host) for host in cluster.hosts] == [730, 0, 0]
    assert all(host.is_ready() for host in cluster.hosts[1:])
    assert_fire(["ShaleClockOffset"], healthy, scrape(cluster.hosts), tmp_path)
    for host in cluster.hosts:
        assert eventually(lambda host=host: "five minutes off" in host.admin("/cluster")[1], SECONDS_MAX)
        assert "five minutes off" in admin(host, "status", status=1)
    check_nothing_ends_early(cluster, "ahead")
    set_clock(wrong, 0)
    assert eventually(wrong.is_ready, SECONDS_MAX)


def test_a_host_that_starts_behind_takes_the_time_of_the_only_other_host(cluster):
    wrong, _, offline = cluster.hosts
    offline.stop()
    wrong.stop()
    set_clock(wrong, -730)
    wrong.start(ready=False)
    assert eventually(lambda: "behind cluster time" in wrong.admin("/health/ready")[1], SECONDS_MAX)
    assert offset_days(wrong) == -730
    check_nothing_ends_early(cluster, "behind")


def test_two_clocks_that_disagree_after_a_restart_wait_for_the_third(cluster, tmp_path):
    wrong, right, third = cluster.hosts
    agreed = scrape(cluster.hosts)
    wrong.stop()
    cluster.kill9()
    set_clock(wrong, 730)
    cluster.start([0, 1], ready=False)
    for host in (wrong, right):
        assert eventually(lambda host=host: "clocks disagree" in host.admin("/health/ready")[1], SECONDS_MAX)
        assert host.metrics()["shale_clock_agreed"] == 0
        assert error_of(host.client().create_bucket, Bucket="refused")[0] == 503
    assert_fire(["ShaleClocksDisagree"], agreed, scrape(cluster.hosts), tmp_path)
    third.start()
    assert eventually(right.is_ready, SECONDS_MAX)
    check_nothing_ends_early(cluster, "restarted")


def test_the_first_of_two_hosts_ends_no_retention_while_it_is_alone(tmp_path):
    cluster = Cluster(tmp_path, 2, 1)
    first, second = cluster.hosts
    try:
        cluster.start()
        s3 = client(first)
        s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(minutes=7)
        lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": until}
        version = {"Bucket": "locked", "Key": "k"}
        version["VersionId"] = s3.put_object(**version, Body=b"x", **lock)["VersionId"]
        second.stop()
        first.stop()
        set_clock(first, 10, "m")  # past the retention, and close enough for signatures
        first.start(ready=False)
        assert eventually(lambda: first.metrics()["shale_clock_agreed"] == 1, SECONDS_MAX)
        assert s3.list_object_versions(Bucket="locked")["Versions"]
        once = first.client()
        assert error_of(once.delete_object, **version)[0] == 503
        assert error_of(once.put_object_retention, **version, Retention={})[0] == 503

        set_clock(first, 0)
        second.start()
        assert eventually(lambda: error_of(once.delete_object, **version)[0] == 403, SECONDS_MAX)
        first.stop()
    finally:
        cluster.kill9()
