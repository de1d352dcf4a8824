"""A host without a metadata replica reads through the leader (docs/internals/design/metadata.md)."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from helpers import wire
from helpers.receivers import Listener
from helpers.wire import eventually

QUERIES = "shale_meta_remote_queries_total"
BODY = bytes(range(256)) * 16


def queries_of(host, action):
    """The least of several runs, because background work also sends queries."""
    counts = []
    for _ in range(5):
        before = host.metrics()[QUERIES]
        action()
        counts.append(host.metrics()[QUERIES] - before)
    return min(counts)


def queries_of_a_get(host, **options):
    """While the host is busy enough for a bucket lease."""
    count = 50

    def get():
        for _ in range(count):
            assert wire.request(host, "GET", "remote", "small", **options).body == BODY

    return round((queries_of(host, get) - queries_of(host, lambda: None)) / count)  # rendering the metrics reads too


@pytest.mark.full
def test_a_host_without_a_replica_reads_through_the_leader(new_cluster):
    cluster = new_cluster(6, 1, ["--reactors", "1"]).start()
    cluster.wait_until_whole()
    [host] = [one for one in cluster.hosts if not (one.directories[0] / "meta").exists()]
    [leader] = [one for one in cluster.hosts if one.metrics()["shale_meta_leader"]]
    s3 = host.client(retries={"total_max_attempts": 5, "mode": "standard"})
    s3.create_bucket(Bucket="remote")

    with Listener(host, "remote") as listener:
        assert wire.request(leader, "PUT", "remote", "small", body=BODY).status == 200
        assert listener.next() == ("s3:ObjectCreated:Put", "remote", "small")

    assert queries_of_a_get(host) == 1
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::remote/*"}
    s3.put_bucket_policy(Bucket="remote", Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    rule = {"AllowedOrigins": ["https://example.com"], "AllowedMethods": ["GET"]}
    s3.put_bucket_cors(Bucket="remote", CORSConfiguration={"CORSRules": [rule]})
    origin = {"Origin": "https://example.com"}
    assert queries_of_a_get(host) == 1
    assert queries_of_a_get(host, headers=origin) == 1

    # What is cached is current at every request.
    def anonymous_get():
        with wire.Connection(host) as connection:
            connection.send(b"GET /remote/small HTTP/1.1\r\nHost: shale\r\nOrigin: https://example.com\r\n\r\n")
            answer = connection.read_answer()
        return answer.status, answer.headers["Access-Control-Allow-Origin"]

    assert anonymous_get() == (200, "https://example.com")
    s3.put_public_access_block(Bucket="remote", PublicAccessBlockConfiguration={"RestrictPublicBuckets": True})
    s3.delete_bucket_cors(Bucket="remote")
    assert anonymous_get() == (403, None)

    # This listing is larger than one response between hosts.
    keys = [f"long/{number:04}".ljust(1024, "x") for number in range(1000)]
    with ThreadPoolExecutor(8) as pool:
        assert set(pool.map(lambda key: wire.request(leader, "PUT", "remote", key, body=b"x").status, keys)) == {200}
    assert [one["Key"] for one in s3.list_objects_v2(Bucket="remote", Prefix="long/")["Contents"]] == keys

    leader.kill9()
    assert s3.get_object(Bucket="remote", Key="small")["Body"].read() == BODY
    assert eventually(host.is_ready, 30)
