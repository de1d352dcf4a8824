"""Multipart uploads that are aborted without a rule, as "Aborting idle uploads" in docs/use/lifecycle.md says.

A test knows that a pass has run when a decoy, an upload that began later than the others, is gone."""

import concurrent.futures
import json
import threading
import time

import pytest
from helpers import gcs, sites
from helpers.clocks import LIBRARY, set_clock
from helpers.key_ranges import split
from helpers.lifecycle import set_rules
from helpers.problems import assert_problems, gauges
from helpers.releases import LATEST, level, release
from helpers.replicating import admin
from helpers.server import NAMED_MINIO, NotStarted
from helpers.uploads import Upload
from helpers.wire import eventually, request

MIB = 1 << 20
SHORT_DAY = ["--lifecycle-day", "1"]
needs_faketime = pytest.mark.skipif(LIBRARY is None, reason="needs libfaketime")


def begin(s3, key, bucket="rolling", **more):
    upload = {"Bucket": bucket, "Key": key}
    return upload | {"UploadId": s3.create_multipart_upload(**upload, **more)["UploadId"]}


def keys(s3, bucket="rolling"):
    return {one["Key"] for one in s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])}


def await_pass(s3):
    s3.upload_part(**begin(s3, "~decoy"), PartNumber=1, Body=b"x")
    assert eventually(lambda: "~decoy" not in keys(s3), 60)


def with_bucket(server):
    s3 = server.start().client()
    s3.create_bucket(Bucket="rolling")
    return s3


def test_a_new_store_in_minios_place_aborts_idle_uploads(new_server):
    server = new_server(flags=SHORT_DAY)
    server.wrapper = NAMED_MINIO
    await_pass(with_bucket(server))
    assert eventually(lambda: "aborted idle uploads bucket=rolling count=1" in server.log(), 10)


@pytest.mark.full
def test_a_new_cluster_in_minios_place_aborts_them_in_every_bucket_and_key_range(new_cluster):
    cluster = new_cluster(3, flags=["--lifecycle-day", "3"])
    for host in cluster.hosts:
        host.wrapper = NAMED_MINIO
    host = cluster.start().hosts[-1]
    s3, buckets = host.client(), ("first", "rolling", "last")
    for bucket in buckets:
        s3.create_bucket(Bucket=bucket)
    split(host, "rolling", "m")
    for bucket in buckets:
        for key in "aaz":
            begin(s3, key, bucket)
    assert eventually(lambda: not any(keys(s3, bucket) for bucket in buckets), 60)


@pytest.mark.full
def test_a_standby_keeps_the_uploads_that_nobody_can_continue_there(new_server):
    former, other = new_server().start(), new_server(flags=["--abort-idle-uploads", "3s"]).start()
    former.client().create_bucket(Bucket="rolling")
    begin(former.client(), "kept")
    sites.add(former, other)
    sites.catch_up(former, other)
    admin(former, "site", "switch")
    sites.wait_until_healthy(former, other)
    former.flags += ["--abort-idle-uploads", "1s"]
    former.restart()
    await_pass(other.client())
    await_pass(other.client())
    assert keys(former.client()) == {"kept"}


@pytest.mark.full
@pytest.mark.parametrize("store", ["plain", "plain, then minio", "released", "never"])
def test_other_stores_keep_their_uploads(new_server, store):
    server = new_server(flags=SHORT_DAY + ["--abort-idle-uploads", "never"] * (store == "never"))
    if store == "released":
        server.wrapper = [*NAMED_MINIO[:4], 'shift; exec -a minio "$0" "$@"', release(13)[-1]]
    elif store == "never":
        server.wrapper = NAMED_MINIO
    s3 = with_bucket(server)
    begin(s3, "kept")
    server.wrapper = [] if store == "plain" else NAMED_MINIO
    server.restart()
    assert eventually(lambda: level(server) == LATEST, 60)
    set_rules(s3, "rolling", {"Filter": {"Prefix": "~"}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 6}})
    await_pass(s3)
    assert keys(s3) == {"kept"}
    if store != "never":
        server.environment["MINIO_API_STALE_UPLOADS_CLEANUP_INTERVAL"] = "0h0.01m400ms"
        server.restart()
        assert eventually(lambda: not keys(s3), 60)


@pytest.mark.full
@pytest.mark.parametrize("hosts", [1, 3])
def test_an_upload_that_is_in_use_stays(new_server, new_cluster, noise, hosts):
    flags = ["--abort-idle-uploads", "4s", *gcs.LISTENER]
    if hosts == 1:
        host = new_server(flags=flags).start()
    else:
        host = new_cluster(hosts, flags=flags).start().hosts[-1]
    s3 = host.client()
    s3.create_bucket(Bucket="rolling")
    rule = {"Filter": {"Prefix": "ruled"}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 7}}
    set_rules(s3, "rolling", rule)
    google = gcs.Client.with_secret(host)
    session = google.begin("rolling", "resumable")
    busy, slow, _, _ = (begin(s3, key) for key in ("busy", "slow", "ruled", "idle"))
    resume = threading.Event()

    def send_parts():
        while not resume.wait(0.2):
            s3.upload_part(**busy, PartNumber=1, Body=b"x")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            sender = pool.submit(send_parts)
            query = [("uploadId", slow["UploadId"]), ("partNumber", "1")]
            part = Upload(pool, host, "slow", noise, resume, query=query)
            await_pass(s3)
            await_pass(s3)
            assert keys(s3) == {"busy", "slow", "ruled", "resumable"}
        finally:
            resume.set()
        sender.result()
        assert part.response.result().status == 200
    parts = [{"PartNumber": 1, "ETag": part.md5.hexdigest()}]
    s3.complete_multipart_upload(**slow, MultipartUpload={"Parts": parts})
    part.check(host, "slow")
    assert google.chunk(session, "0-2/3", b"abc").status == 200
    assert eventually(lambda: keys(s3) == {"ruled"}, 60)


@pytest.mark.full
@needs_faketime
@pytest.mark.parametrize("was_off", [True, False])
def test_an_outage_or_a_jump_of_the_clock_is_no_idle_time(new_server, was_off):
    server = new_server(flags=["--abort-idle-uploads", "6s"])
    set_clock(server, 0)
    s3 = with_bucket(server)
    await_pass(s3)
    begun = time.monotonic()
    begin(s3, "paused")
    if was_off:
        server.stop()
    set_clock(server, 10, "m")  # a hundred times the limit, but signatures stay valid
    if was_off:
        begun = time.monotonic()
        server.start()
    assert eventually(lambda: not keys(s3), 60)
    assert time.monotonic() - begun >= 6


@pytest.mark.parametrize("value", ["1", "1M", "-1h", "1e3s", "h", "1h x"])
def test_a_malformed_duration_of_minio_stops_the_start(new_server, value):
    server = new_server()
    server.environment["MINIO_API_STALE_UPLOADS_EXPIRY"] = value
    with pytest.raises(NotStarted, match="cannot use MINIO_API_STALE_UPLOADS_EXPIRY=.*: expected a duration"):
        server.start()


@pytest.mark.full
@needs_faketime
def test_abandoned_uploads_that_take_much_space_are_reported(new_server):
    server = new_server()
    s3 = with_bucket(server)
    s3.put_object(Bucket="rolling", Key="source", Body=bytes(32 * MIB))
    upload = begin(s3, "large")
    for number in range(1, 34):
        s3.upload_part_copy(**upload, PartNumber=number, CopySource="rolling/source")
    server.restart()

    def has_looked():
        tasks = json.loads(server.admin("/tasks")[1])["tasks"]
        return any(one["name"] == "upload-space" and one["last_success"] for one in tasks)

    assert eventually(has_looked, 60) and gauges(server)["uploads_abandoned"] == 0
    server.stop()
    set_clock(server, 2)
    server.start()
    assert_problems(server, "uploads_abandoned")
    assert "abandoned uploads take much space" in server.log()
    set_clock(server, 0)
    query = [("uploadId", upload["UploadId"])]
    assert eventually(lambda: request(server, "DELETE", "rolling", "large", query).status == 204, 30)
    assert eventually(lambda: gauges(server)["uploads_abandoned"] == 0, 60)
