"""Key ranges with real processes: what docs/reference/ranges.md promises."""

import collections
import concurrent.futures
import json
import pathlib
import time

import botocore.exceptions
import pytest
from helpers.alerts import assert_fire, scrape
from helpers.cluster import Client
from helpers.commands import try_admin
from helpers.elastic import ElasticCluster
from helpers.ledger import content
from helpers.problems import assert_problems, probes
from helpers.wire import eventually, live_files

SECONDS = 120


@pytest.fixture
def grown(tmp_path):
    """grown(hosts, room=hosts) is a running cluster with the bucket `data`."""
    made = []

    def make(hosts, room=None):
        made.append(ElasticCluster(tmp_path / "cluster", room or hosts))
        made[0].grow(hosts)
        made[0].hosts[0].client().create_bucket(Bucket="data")
        return made[0]

    yield make
    for cluster in made:
        cluster.kill9()


def ranges(cluster):
    """Empty while the root has no leader."""
    status, text = cluster.running()[0].admin("/ranges")
    return json.loads(text)["ranges"] if status == 200 else []


def voters_of(one):
    return {voter["address"] for voter in one["voters"]}


def is_balanced(cluster):
    """Every range is at rest, and the hosts' numbers of leaders and of voters are within one of each other."""
    found = ranges(cluster)
    voters = [voter for one in found for voter in one["voters"]]
    for counted in (voters, [voter for voter in voters if voter["leads"]]):
        counts = collections.Counter(voter["address"] for voter in counted)
        by_host = [counts[cluster.addresses[host]] for host in cluster.members]
        if max(by_host) - min(by_host) > 1:
            return False
    return bool(found) and all(one["state"] == "ok" for one in found)


def listed(s3, **parameters):
    pages = list(s3.get_paginator("list_objects_v2").paginate(Bucket="data", **parameters))
    return [one["Key"] for page in pages for one in page.get("Contents", [])] + [
        one["Prefix"] for page in pages for one in page.get("CommonPrefixes", [])
    ]


def fill(s3, count, size):
    bodies = {f"fill/{number:05}": content(number, size) for number in range(count)}
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket="data", Key=key, Body=bodies[key]), bodies))
    return bodies


def check(s3, bodies):
    assert listed(s3, Prefix="fill/", PaginationConfig={"PageSize": 37}) == sorted(bodies)
    for key, body in bodies.items():
        assert s3.get_object(Bucket="data", Key=key)["Body"].read() == body, key


def test_a_split_bucket_behaves_as_one(grown, noise):
    cluster = grown(3)
    s3 = cluster.hosts[0].client()
    s3.put_object(Bucket="data", Key="a/large", Body=noise[:100_000])
    s3.copy_object(Bucket="data", Key="z/shares", CopySource="data/a/large")
    for key in ("m/1", "m/é <2>"):
        s3.put_object(Bucket="data", Key=key, Body=key.encode())
    upload = {"Bucket": "data", "Key": "z/upload"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = s3.upload_part(**upload, PartNumber=1, Body=noise[:50_000])

    assert "now starts there" in cluster.admin("ranges", "split", "data/m/é")
    assert "already starts there" in cluster.admin("ranges", "split", "data/m/é")
    assert [one["start"] for one in ranges(cluster)] == [None, {"bucket": "data", "key": "m/é"}]

    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]})
    s3.copy_object(Bucket="data", Key="a/copied", CopySource="data/z/upload")
    s3.delete_object(Bucket="data", Key="a/large")
    s3.put_bucket_versioning(Bucket="data", VersioningConfiguration={"Status": "Enabled"})
    assert s3.put_object(Bucket="data", Key="z/versioned", Body=b"1")["VersionId"] != "null"
    other = cluster.hosts[1].client()
    assert listed(other) == ["a/copied", "m/1", "m/é <2>", "z/shares", "z/upload", "z/versioned"]
    assert listed(other, Delimiter="/") == ["a/", "m/", "z/"]
    assert other.get_object(Bucket="data", Key="z/shares")["Body"].read() == noise[:100_000]
    assert other.get_object(Bucket="data", Key="a/copied")["Body"].read() == noise[:50_000]
    assert json.loads(cluster.admin("--json", "usage", "data"))["usage"]["objects"] == 6
    assert eventually(lambda: [one["state"] for one in ranges(cluster)] == ["ok", "ok"], SECONDS)
    assert "data/m/é" in cluster.admin("ranges")


@pytest.mark.full
def test_a_bucket_that_is_kept_together_splits_only_at_its_start(grown):
    cluster = grown(3)
    host = cluster.hosts[0]
    assert "is auto; the bucket is in 1 key range\n" in cluster.admin("ranges", "keep-together", "data")
    assert "is on" in cluster.admin("ranges", "keep-together", "data", "on")
    assert "kept together" in try_admin(host, "ranges", "split", "data/m")[1]
    fill(host.client(), 20, 8000)
    cluster.admin("ranges", "split-size", "16KiB")
    assert eventually(lambda: len(ranges(cluster)) > 1, SECONDS)
    cluster.admin("ranges", "split-size", "off")
    assert [one["start"] for one in ranges(cluster)] == [None, {"bucket": "data", "key": ""}]
    cluster.admin("ranges", "keep-together", "data", "off")
    cluster.admin("ranges", "split", "data/m")
    assert "is off; the bucket is in 2 key ranges" in cluster.admin("ranges", "keep-together", "data")


def test_a_small_single_host_keeps_one_range(new_server):
    server = new_server(flags=["--reactors", "7"]).start()
    server.client().create_bucket(Bucket="data")
    status, text = try_admin(server, "ranges", "split", "data")
    assert status == 1 and "at least three hosts" in text
    status, text = try_admin(server, "ranges")
    assert status == 0 and "(first)" in text and "8.0 GiB of metadata or 20000 operations per second, once" in text
    assert try_admin(server, "ranges", "split-size", "lots")[0] == 2
    status, text = try_admin(server, "ranges", "split-size", "1KiB")
    assert status == 1 and "at least 16 KiB" in text


@pytest.mark.full
@pytest.mark.soak
def test_one_bucket_splits_by_size_and_spreads_over_twelve_hosts(grown):
    cluster = grown(12)
    s3 = cluster.hosts[0].client()
    cluster.admin("ranges", "split-size", "256KiB")
    client = Client(cluster, "data", 1)
    bodies = fill(s3, 300, 8000)
    assert eventually(lambda: len(ranges(cluster)) >= 12, 3 * SECONDS), ranges(cluster)
    cluster.admin("ranges", "split-size", "off")
    client.end()
    assert eventually(lambda: is_balanced(cluster), 4 * SECONDS), cluster.admin("ranges")
    for host in cluster.hosts[3], cluster.hosts[8]:
        host.kill9()
    check(cluster.hosts[1].client(retries={"total_max_attempts": 8}), bodies)
    client.check(cluster.hosts[2])


@pytest.mark.full
def test_hosts_that_are_killed_during_splits_keep_their_voters(grown):
    cluster = grown(3)
    bodies = fill(cluster.hosts[0].client(), 60, 8000)
    drives = [pathlib.Path(host.directories[0]) for host in cluster.hosts]

    def is_at_rest(count):
        return [one["state"] for one in ranges(cluster)] == ["ok"] * count

    # Each pattern appears at a later step of the split.
    steps = ("**/meta/split-*", "**/meta/split-*/state/*", "**/meta/split-*/identity", "ranges/{:016x}/meta")
    for number, step in enumerate(steps, 1):
        assert eventually(lambda number=number: is_at_rest(number), SECONDS), cluster.admin("ranges")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            pool.submit(try_admin, cluster.hosts[0], "ranges", "split", f"data/fill/{number * 10:05}")
            deadline = time.monotonic() + SECONDS
            patterns = (step.format(number + 1), steps[-1].format(number + 1))
            while not any(live_files(drive, pattern) for drive in drives for pattern in patterns):
                assert time.monotonic() < deadline
                time.sleep(0.002)
            cluster.kill9()
        cluster.start()
    assert eventually(lambda: is_at_rest(len(steps) + 1), SECONDS), cluster.admin("ranges")
    check(cluster.hosts[1].client(), bodies)
    for drive in drives:
        assert not live_files(drive, "**/meta/split-*")
        # A store is named after its replica id, which a split keeps and a copy does not.
        assert len({store.name for store in live_files(drive, "**/meta/state/*")}) == 1


@pytest.mark.full
@pytest.mark.soak
def test_sustained_load_splits_a_range(grown):
    cluster = grown(3)
    s3 = cluster.hosts[0].client()
    bodies = fill(s3, 100, 10)
    cluster.admin("ranges", "split-load", "10")

    def has_split_under_reads():
        check(s3, bodies)
        return len(ranges(cluster)) > 1

    assert eventually(has_split_under_reads, SECONDS)
    assert "fill/00020" < ranges(cluster)[1]["start"]["key"] < "fill/00080"
    assert sum(host.metrics()['shale_range_splits_total{reason="load"}'] for host in cluster.hosts) >= 1


@pytest.mark.full
def test_a_range_without_a_quorum_affects_only_its_keys(grown, tmp_path):
    cluster = grown(8)
    keys = [f"{letter}/key" for letter in "abcdef"]
    for key in keys:
        cluster.hosts[0].client().put_object(Bucket="data", Key=key, Body=key.encode())
    for key in keys[1:]:
        cluster.admin("ranges", "split", f"data/{key[0]}")
    assert eventually(lambda: is_balanced(cluster), 3 * SECONDS), cluster.admin("ranges")
    voters = [voters_of(one) for one in ranges(cluster)]
    victim = min(voters[1:], key=lambda own: len(own & voters[0]))
    lost = set(sorted(victim, key=lambda address: address in voters[0])[:3])
    assert len(lost & voters[0]) < 3
    down = [host for host in cluster.hosts if cluster.addresses[host] in lost]
    healthy = scrape(cluster.hosts)
    for host in down:
        host.kill9()

    expected = ["unavailable" if len(own & lost) >= 3 else "available" for own in voters]

    def states():
        return ["unavailable" if one["state"] == "unavailable" else "available" for one in ranges(cluster)]

    assert eventually(lambda: states() == expected, SECONDS), ranges(cluster)
    survivor = cluster.running()[0]
    s3 = survivor.client(retries={"total_max_attempts": 1})
    for key, state in zip(keys, expected, strict=True):
        if state == "available":
            assert s3.get_object(Bucket="data", Key=key)["Body"].read() == key.encode()
            s3.put_object(Bucket="data", Key=key, Body=key.encode())
            assert listed(s3, Prefix=key) == [key]
        else:
            with pytest.raises(botocore.exceptions.ClientError) as refused:
                s3.get_object(Bucket="data", Key=key)
            assert refused.value.response["ResponseMetadata"]["HTTPStatusCode"] == 503
            assert refused.value.response["Error"]["Code"] == "SlowDown"
            assert "key range of this object is unavailable" in refused.value.response["Error"]["Message"]
    assert survivor.is_ready()
    assert try_admin(survivor, "ranges")[0] == 1
    assert json.loads(survivor.admin("/cluster")[1])["redundancy"]["metadata"]["state"] == "unavailable"
    status, text = try_admin(survivor, "status")
    assert status == 1 and "next    bring back the voters of the key ranges" in text and "shale recover" in text, text
    assert "majority of the metadata voters" not in text and "metadata leader" not in text, text
    assert eventually(lambda: any(host.metrics()["shale_ranges_unavailable"] for host in cluster.running()), SECONDS)
    assert_fire(["ShaleRangesUnavailable"], healthy, scrape(cluster.hosts), tmp_path)
    assert_problems(survivor, "metadata_unavailable")
    assert probes(survivor) == (503, 503)

    cluster.start([cluster.hosts.index(host) for host in down])
    assert eventually(lambda: states() == ["available"] * len(keys), SECONDS)
    assert listed(s3) == keys


@pytest.mark.full
def test_ranges_follow_hosts_that_join_and_leave(grown):
    cluster = grown(3, room=5)
    bodies = fill(cluster.hosts[0].client(), 40, 20_000)
    for number in (10, 20, 30):
        cluster.admin("ranges", "split", f"data/fill/{number:05}")
    cluster.grow(5)
    assert eventually(lambda: "5 of 5 online" in try_admin(cluster.hosts[4], "status")[1], SECONDS)
    cluster.remove(*cluster.hosts[:2])
    for host in cluster.hosts[:2]:
        cluster.destroy(host)
    remaining = {cluster.addresses[host] for host in cluster.members}
    assert [voters_of(one) for one in ranges(cluster)] == [remaining] * 4
    cluster.kill9()
    cluster.start([2, 3, 4])
    check(cluster.hosts[2].client(retries={"total_max_attempts": 8}), bodies)
