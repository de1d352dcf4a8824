"""Requests through one host succeed, without client retries, while the other hosts restart."""

import concurrent.futures
import itertools
import threading

import pytest
from helpers.uploads import Upload


def short_requests(host, noise, upload_id, resume):
    """PUT, GET, CopyObject and UploadPartCopy in a loop; returns how many rounds ran."""
    client = host.client()
    source = {"Bucket": "rolling", "Key": "old"}
    for rounds in itertools.count(1):
        body = noise[rounds : rounds + (100, 200_000, 3_000_000)[rounds % 3]]
        client.put_object(Bucket="rolling", Key="short", Body=body)
        client.copy_object(Bucket="rolling", Key="copy", CopySource="rolling/short", ChecksumAlgorithm="SHA1")
        assert client.get_object(Bucket="rolling", Key="copy")["Body"].read() == body
        assert client.get_object(**source)["Body"].read() == noise
        client.upload_part_copy(Bucket="rolling", Key="parts", UploadId=upload_id, PartNumber=2, CopySource=source)
        if resume.wait(0.05):
            return rounds


def restart_in_turn(cluster):
    for host in (cluster.hosts[0], *cluster.hosts[2:]):
        host.restart()


def kill_the_leader(cluster):
    cluster.hosts[0].kill9()


@pytest.mark.parametrize(
    ("hosts", "drives", "disturb"),
    [
        (3, 1, kill_the_leader),
        pytest.param(3, 1, restart_in_turn, marks=pytest.mark.full),
        pytest.param(3, 2, restart_in_turn, marks=pytest.mark.full),
        pytest.param(4, 1, restart_in_turn, marks=pytest.mark.full),
    ],
)
def test_no_request_through_another_host_fails(new_cluster, noise, hosts, drives, disturb):
    cluster = new_cluster(hosts, drives).start()
    cluster.wait_until_whole()
    host, resume = cluster.hosts[1], threading.Event()
    client = host.client()
    client.create_bucket(Bucket="rolling")
    client.put_object(Bucket="rolling", Key="old", Body=noise)
    upload_id = client.create_multipart_upload(Bucket="rolling", Key="parts")["UploadId"]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        try:
            query = [("partNumber", 1), ("uploadId", upload_id)]
            uploads = {
                "stalled": Upload(pool, host, "stalled", noise, resume),
                "slow": Upload(pool, host, "slow", noise, resume, trickles=True),
                "parts": Upload(pool, host, "parts", noise, resume, trickles=True, query=query),
            }
            short = pool.submit(short_requests, host, noise, upload_id, resume)
            disturb(cluster)
        finally:
            resume.set()
    assert {key: upload.response.result().status for key, upload in uploads.items()} == dict.fromkeys(uploads, 200)
    assert short.result() > 0
    parts = client.list_parts(Bucket="rolling", Key="parts", UploadId=upload_id)["Parts"]
    chosen = [{"PartNumber": part["PartNumber"], "ETag": part["ETag"]} for part in parts]
    client.complete_multipart_upload(
        Bucket="rolling", Key="parts", UploadId=upload_id, MultipartUpload={"Parts": chosen}
    )
    uploads["parts"].md5.update(noise)
    for key, upload in uploads.items():
        upload.check(cluster.hosts[2], key)
