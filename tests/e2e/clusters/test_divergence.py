"""A replica whose state differs from that of the other hosts is stopped, kept and replaced."""

import pytest
from helpers.alerts import assert_fire, await_metrics, scrape
from helpers.commands import admin
from helpers.key_ranges import settle
from helpers.problems import assert_problems
from helpers.wire import eventually, live_files

BODY = b"an inline object to be found in the log. " * 40
# The polynomial of CRC-32C: added to any five consecutive bytes, it leaves their checksum as it was.
INVISIBLE = (0x105EC76F1).to_bytes(5, "little")


def corrupt_log(drive):
    """Change the object in the Raft log as faulty memory would before the checksums are made."""
    for segment in drive.glob("**/meta/log/segment-*"):
        with segment.open("r+b") as file:
            offset = file.read(4 << 20).find(BODY[:20])
            if offset >= 0:
                file.seek(offset)
                file.write(bytes(a ^ b for a, b in zip(BODY, INVISIBLE, strict=False)))
                return
    raise AssertionError("the object is not in the log")


def read(host):
    client = host.client(retries={"total_max_attempts": 10, "mode": "standard"})
    return client.get_object(Bucket="diverged", Key="object")["Body"].read()


def diverge(cluster, host, splits=False):
    """Its state store was not flushed, so the next start applies the changed entry."""
    client = cluster.hosts[0].client()
    client.create_bucket(Bucket="diverged")
    if splits:
        settle(host, 1)
        admin(host, "ranges", "split", "diverged/m")
        settle(host, 2)
    client.put_object(Bucket="diverged", Key="object", Body=BODY)
    assert read(host) == BODY
    host.kill9()
    corrupt_log(host.directories[0])


def diverged_replicas(host):
    return live_files(host.directories[0], "**/meta.diverged-*")


def test_a_diverged_replica_is_kept_and_replaced(new_cluster):
    cluster = new_cluster(3, 1).start()
    faulty = cluster.hosts[2]
    diverge(cluster, faulty)
    faulty.start()
    assert eventually(lambda: diverged_replicas(faulty), 30)
    assert eventually(faulty.is_ready, 60)
    assert [read(host) for host in cluster.hosts] == [BODY] * 3
    assert "a replica has diverged from the others" in faulty.log()
    assert [host.metrics()["shale_meta_hash_mismatches_total"] for host in cluster.hosts] == [0, 0, 1]
    assert [len(diverged_replicas(host)) for host in cluster.hosts] == [0, 0, 1]
    assert eventually(lambda: faulty.metrics()["shale_meta_hash_agreed_index"] > 0)
    assert eventually(lambda: not any(host.metrics()["shale_meta_hash_disputed"] for host in cluster.hosts))


@pytest.mark.full
@pytest.mark.parametrize("splits", [False, True], ids=["root", "range"])
def test_of_two_voters_that_differ_neither_yields_before_the_third_is_back(new_cluster, tmp_path, splits):
    cluster = new_cluster(3, 1).start()
    sound, offline, faulty = cluster.hosts
    healthy = scrape(cluster.hosts)
    diverge(cluster, faulty, splits)
    offline.kill9()
    faulty.start()
    for host in (sound, faulty):
        await_metrics(host, shale_meta_hash_disputed=1)
        assert "the replicas have diverged and no majority agrees" in host.log() and not diverged_replicas(host)
    assert "no majority agrees" in sound.admin("/cluster")[1]
    assert_fire(["ShaleMetadataDisputed"], healthy, scrape(cluster.hosts), tmp_path)
    assert_problems(sound, "metadata_disputed")
    offline.start()
    await_metrics(faulty, shale_meta_hash_mismatches_total=1)
    assert_fire(["ShaleMetadataDiverged"], healthy, scrape(cluster.hosts), tmp_path)
    assert_problems(sound, "metadata_diverged")
    assert eventually(lambda: diverged_replicas(faulty) and faulty.is_ready(), 60)
    assert [read(host) for host in cluster.hosts] == [BODY] * 3
    assert eventually(lambda: not any(host.metrics()["shale_meta_hash_disputed"] for host in cluster.hosts), 30)
