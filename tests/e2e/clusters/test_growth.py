"""One drive grows into a cluster and shrinks again, without migration and without losing a byte."""

import collections
import dataclasses
import hashlib
import random
import threading
import time

import pytest
from helpers.elastic import ElasticCluster
from helpers.ledger import GONE, content
from helpers.offline import fsck
from helpers.releases import release
from helpers.upgrade_data import INLINE, KEPT, PART, bucket_of, complete, fill, fill_kept, pattern, survey_kept
from helpers.wire import encode_path, eventually, request

BUCKET = "load"
SIZES = [0, 700, 17_000, 60_000, 300_000, 1_500_000]
OBJECTS_MAX = 40  # of one client
OUTAGE_SECONDS_MAX = 120
SDK_ATTEMPTS = 5


@pytest.fixture
def elastic(tmp_path):
    made = []

    def make(hosts):
        made.append(ElasticCluster(tmp_path, hosts))
        return made[-1]

    yield make
    for cluster in made:
        cluster.kill9()


@dataclasses.dataclass(frozen=True)
class Version:
    key: str
    id: str
    seed: int
    size: int


class Client:
    """Puts, copies, deletes and reads versions of its own keys, through any running host, and keeps a ledger of them.
    A failed attempt can leave a version that the ledger does not know, but never changes one that it knows."""

    def __init__(self, cluster, number, pause):
        self.cluster, self.number, self.pause = cluster, number, pause
        self.random = random.Random(number)
        self.live, self.deleted = [], []
        self.done = collections.Counter()
        self.attempts_max = 0
        self.error = None
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _request(self, method, key, **rest):
        until = time.monotonic() + OUTAGE_SECONDS_MAX
        attempts = 0
        while True:
            attempts += 1
            try:
                hosts = self.cluster.running() or self.cluster.members
                outcome = request(self.random.choice(hosts), method, BUCKET, key, **rest)
                if outcome.status < 500 and not (outcome.status == 200 and outcome.code):
                    self.attempts_max = max(self.attempts_max, attempts)
                    return outcome
            except GONE as error:
                outcome = error
            assert time.monotonic() < until, f"{method} {key}: {outcome!r}"
            time.sleep(min(0.05 * 2**attempts, 1))

    def _write(self, kind, seed, size, **rest):
        key = f"{self.number}/{self.random.randrange(OBJECTS_MAX // 2)}"
        response = self._request("PUT", key, **rest)
        assert response.status == 200, response
        self.live.append(Version(key, response.headers["x-amz-version-id"], seed, size))
        self.done[kind] += 1

    def _put(self):
        seed, size = self.random.getrandbits(48), self.random.choice(SIZES)
        self._write("put", seed, size, body=content(seed, size))

    def _copy(self, source):
        path = f"{encode_path(BUCKET, source.key)}?versionId={source.id}"
        self._write("copy", source.seed, source.size, headers={"x-amz-copy-source": path})

    def _delete(self, version):
        assert self._request("DELETE", version.key, query=[("versionId", version.id)]).status == 204
        self.live.remove(version)
        self.deleted.append(version)
        self.done["delete"] += 1

    def _read(self, version):
        check_version(self._request("GET", version.key, query=[("versionId", version.id)]), version)
        self.done["read"] += 1

    def _run(self):
        try:
            while not self.stopping.wait(self.pause):
                choice = self.random.randrange(8)
                if len(self.live) < 2 or choice < 3:
                    self._put()
                else:
                    step = self._copy if choice == 3 else self._delete if choice == 4 else self._read
                    step(self.random.choice(self.live))
                if len(self.live) > OBJECTS_MAX:
                    self._delete(self.random.choice(self.live))
        except Exception as error:  # reported by the test's own thread
            self.error = error

    def await_progress(self):
        """Until it has made each kind of request again."""
        before = self.done.copy()
        assert eventually(lambda: self.error or len(self.done - before) == 4, OUTAGE_SECONDS_MAX)
        assert self.error is None

    def end(self):
        self.stopping.set()
        self.thread.join(2 * OUTAGE_SECONDS_MAX)
        assert not self.thread.is_alive()
        assert self.error is None

    def check(self, host):
        for version in self.live:
            check_version(request(host, "GET", BUCKET, version.key, [("versionId", version.id)]), version)
        for version in self.deleted[-OBJECTS_MAX:]:
            assert request(host, "GET", BUCKET, version.key, [("versionId", version.id)]).status == 404


def check_version(response, version):
    body = content(version.seed, version.size)
    assert response.status == 200, (version, response)
    assert hashlib.sha256(response.body).digest() == hashlib.sha256(body).digest(), version
    assert response.headers["ETag"] == f'"{hashlib.md5(body).hexdigest()}"'
    assert response.headers["x-amz-version-id"] == version.id


def create_load_bucket(s3):
    s3.create_bucket(Bucket=BUCKET)
    s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})


def layouts(cluster, bucket, keys):
    """The profile of each block, and the number of different hosts that have a good shard of it."""
    host = cluster.running()[-1]
    blocks = [block for key in keys for block in cluster.get(host, f"/where?bucket={bucket}&key={key}")["places"]]
    return {
        (
            f"{block['data_shards']}+{block['parity_shards']}",
            len({one["host"] for one in block["shards"] if one["good"]}),
        )
        for block in blocks
    }


def test_the_data_of_one_drive_outlives_its_host(elastic):
    cluster = elastic(3)
    first, second, _ = cluster.hosts
    cluster.grow(1)
    assert request(first, "PUT", "laptop").status == 200
    objects = {str(size): content(size, size) for size in (17_000, 300_000, 2_500_000)}
    etags = {key: request(first, "PUT", "laptop", key, body=body).headers["ETag"] for key, body in objects.items()}
    assert layouts(cluster, "laptop", objects) == {("1+0", 1)}

    cluster.grow(3)
    cluster.settle()
    assert layouts(cluster, "laptop", objects) == {("2+1", 3)}

    cluster.destroy(first)
    s3 = second.client(retries={"total_max_attempts": 10})
    for key, body in objects.items():
        response = s3.get_object(Bucket="laptop", Key=key)
        assert (response["Body"].read(), response["ETag"]) == (body, etags[key])


def fill_released(s3):
    """Everything that the release can store, and locked versions that live in blocks."""
    fill(s3, "old")
    fill_kept(s3)
    for seed in range(40):
        s3.put_object(Bucket="old", Key=f"bulk/{seed}", Body=pattern(seed, 50_000 * (seed + 1)))
    s3.put_object(Bucket=KEPT, Key="locked-block", Body=pattern(50, 200_000), ObjectLockMode="COMPLIANCE",
                  ObjectLockRetainUntilDate="2100-01-01T00:00:00Z")  # fmt: skip
    s3.put_object(Bucket=KEPT, Key="held-block", Body=pattern(51, 200_000), ObjectLockLegalHoldStatus="ON")
    s3.copy_object(Bucket=KEPT, Key="parts", CopySource={"Bucket": "old", "Key": "parts"})


def inventory(host):
    """The hash, ETag, version id, lock and attributes of everything that fill_released stored."""
    s3 = host.client(retries={"total_max_attempts": 10})
    etags = [[one["VersionId"], one["ETag"]] for one in s3.list_object_versions(Bucket=KEPT)["Versions"]]
    return bucket_of(s3, "old"), bucket_of(s3, KEPT), survey_kept(s3), etags


@pytest.mark.full
@pytest.mark.soak
def test_one_drive_of_the_release_grows_to_six_hosts_loses_two_and_shrinks_to_four(elastic):
    cluster = elastic(6)
    first, *others = cluster.hosts
    first.wrapper, first.flags = release(13), []
    cluster.members = [first]
    s3 = first.start().client()
    fill_released(s3)
    create_load_bucket(s3)
    stored = inventory(first)
    old_keys = ["parts", "plain/block", "copy/parts", *(f"bulk/{seed}" for seed in range(40))]
    clients = [Client(cluster, number, pause=0.05) for number in range(3)]

    def check_phase(layout):
        for client in clients:
            client.await_progress()
        assert layouts(cluster, "old", old_keys) == {layout}
        assert inventory(cluster.running()[-1]) == stored

    try:
        check_phase(("1+0", 1))
        first.stop()
        first.wrapper = []
        first.start()
        for hosts, layout in [(3, ("2+1", 3)), (6, ("4+2", 6))]:
            cluster.grow(hosts)
            cluster.settle()
            check_phase(layout)

        destroyed = [first, others.pop(0)]
        for host in destroyed:
            cluster.destroy(host)
        assert eventually(lambda: layouts(cluster, "old", old_keys[:1]) == {("4+2", 4)}, OUTAGE_SECONDS_MAX)
        check_phase(("4+2", 4))

        for client in clients:
            client.attempts_max = 0
        cluster.remove(*destroyed)
        cluster.settle()
        check_phase(("2+2", 4))
        assert max(client.attempts_max for client in clients) <= SDK_ATTEMPTS
        for host in others:
            cluster.restart(host)
        cluster.settle()
    finally:
        for client in clients:
            client.stopping.set()
    for client in clients:
        client.end()

    for host in others:
        assert {one["address"] for one in cluster.get(host, "/cluster")["hosts"]} == set(
            map(cluster.addresses.get, others)
        )
        assert inventory(host) == stored
        for client in clients:
            client.check(host)
    check_locks_and_uploads(others[0])
    cluster.settle()
    cluster.admin("status")
    for host in others:
        host.stop()
    status, found, errors = fsck(*(host.directories[0] for host in others))
    assert status == 0, (found, errors)
    [summary] = found["summary"]
    assert (summary["result"], summary["unchecked"], summary["shards_verified"]) == (
        "no damage found",
        0,
        4 * summary["whole"],
    )
    assert summary["whole"] > len(old_keys)


def check_locks_and_uploads(host):
    """The locks still hold, and an upload that the release began can be completed."""
    s3 = host.client()
    for key in ("locked", "locked-block", "held", "held-block"):
        version = s3.head_object(Bucket=KEPT, Key=key)["VersionId"]
        assert request(host, "DELETE", KEPT, key, [("versionId", version)]).status == 403
    [upload] = s3.list_multipart_uploads(Bucket="old")["Uploads"]
    complete(s3, "old", upload["Key"], upload["UploadId"])
    assert s3.get_object(Bucket="old", Key=upload["Key"])["Body"].read() == pattern(14, PART) + pattern(15, INLINE)
