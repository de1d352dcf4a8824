"""Object lock, quotas, notifications and deletion of a bucket that spans key ranges, with real processes."""

import concurrent.futures

import botocore.exceptions
import pytest
from helpers.cluster import Cluster
from helpers.commands import try_admin
from helpers.receivers import SECONDS, Listener, Webhook, add_rule, key_of, state_of, targets
from helpers.usage import check_usage, set_quota
from helpers.wire import eventually

pytestmark = pytest.mark.full
KEYS = ("a", "h", "x")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    three = Cluster(tmp_path_factory.mktemp("ranges"), 3, 1, ["--reactors", "1"])
    try:
        yield three.start()
    finally:
        three.kill9()


def split(cluster, bucket):
    """Puts each of KEYS into a range of its own."""
    for key in ("g", "p"):
        status, text = try_admin(cluster.hosts[0], "ranges", "split", f"{bucket}/{key}")
        assert status == 0, text


def code_of(call, **parameters):
    try:
        call(**parameters)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]
    return "ok"


def test_object_lock_holds_for_every_key_at_once(cluster):
    s3, other = (host.client() for host in cluster.hosts[:2])
    s3.create_bucket(Bucket="locked")
    split(cluster, "locked")
    s3.put_bucket_versioning(Bucket="locked", VersioningConfiguration={"Status": "Enabled"})
    rule = {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}
    s3.put_object_lock_configuration(
        Bucket="locked", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", "Rule": rule}
    )
    for key in KEYS:
        version = other.put_object(Bucket="locked", Key=key, Body=b"1")["VersionId"]
        assert code_of(other.delete_object, Bucket="locked", Key=key, VersionId=version) == "AccessDenied"


def test_concurrent_writers_fill_a_quota_exactly_and_the_emptied_bucket_is_deleted(cluster):
    clients = [host.client(retries={"total_max_attempts": 1}) for host in cluster.hosts]
    s3 = clients[0]
    s3.create_bucket(Bucket="limited")
    s3.put_object(Bucket="limited", Key="x", Body=bytes(20_000))
    split(cluster, "limited")
    assert set_quota(cluster.hosts[1], "limited", bytes=21 * 20_000)[0] == 200

    def put(number):
        key = f"{KEYS[number // 3 % 3]}{number}"
        return code_of(clients[number % 3].put_object, Bucket="limited", Key=key, Body=bytes(20_000))

    with concurrent.futures.ThreadPoolExecutor(18) as pool:
        assert sorted(pool.map(put, range(54))) == ["QuotaExceeded"] * 34 + ["ok"] * 20
    s3.delete_object(Bucket="limited", Key="x")
    assert [put(99), put(102)] == ["ok", "QuotaExceeded"]
    check_usage(cluster.hosts[2], s3)

    for one in s3.list_objects_v2(Bucket="limited")["Contents"]:
        assert code_of(s3.delete_bucket, Bucket="limited") == "BucketNotEmpty"
        s3.delete_object(Bucket="limited", Key=one["Key"])
    s3.create_multipart_upload(Bucket="limited", Key="x")
    s3.delete_bucket(Bucket="limited")
    assert code_of(clients[1].put_object, Bucket="limited", Key="h", Body=b"") == "NoSuchBucket"
    s3.create_bucket(Bucket="limited")
    assert put(3) == "ok"


def test_targets_and_listeners_get_each_keys_events_in_order(cluster):
    host = cluster.hosts[0]
    s3 = host.client()
    with Webhook() as hook:
        hook.status = 503
        targets(host, "add", "hook", hook.url)
        add_rule(host, "events", "hook")
        with Listener(cluster.hosts[1], "events") as listener:
            for key in KEYS:
                s3.put_object(Bucket="events", Key=key, Body=b"1")
            split(cluster, "events")
            for key in KEYS:
                s3.delete_object(Bucket="events", Key=key)
            heard = [listener.next() for _ in range(6)]
        assert state_of(host, "hook")["queue"]["events"] == 6
        hook.status = 200
        assert eventually(lambda: state_of(host, "hook")["queue"]["events"] == 0, SECONDS)
        delivered = hook.records()
    for key in KEYS:
        names = ["ObjectCreated:Put", "ObjectRemoved:Delete"]
        assert [name for name, _, found in heard if found == key] == [f"s3:{name}" for name in names]
        assert [record["eventName"] for record in delivered if key_of(record) == key] == names
    s3.delete_bucket(Bucket="events")
    targets(host, "remove", "hook")
