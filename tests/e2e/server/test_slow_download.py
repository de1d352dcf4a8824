"""A stalled download keeps the object that it reads, and no other deleted data."""

import http.client
import json

import pytest
from helpers.wire import Connection, eventually

MIB = 1 << 20


def stored_bytes(hosts):
    return sum(drive["live_bytes"] for host in hosts for drive in json.loads(host.admin("/drives")[1])["drives"])


def begin_download(connection, key):
    connection.send(connection.signed_head("GET", f"/slow/{key}")[0])
    response = http.client.HTTPResponse(connection.reader, method="GET")
    response.begin()
    assert response.status == 200
    return response


def put_multipart(client, key, parts):
    upload = {"Bucket": "slow", "Key": key}
    upload["UploadId"] = client.create_multipart_upload(**upload)["UploadId"]
    chosen = [
        {"PartNumber": number, "ETag": client.upload_part(**upload, PartNumber=number, Body=part)["ETag"]}
        for number, part in enumerate(parts, 1)
    ]
    client.complete_multipart_upload(**upload, MultipartUpload={"Parts": chosen})


@pytest.mark.parametrize("count", [1, pytest.param(3, marks=pytest.mark.full)])
def test_a_stalled_download_pins_only_its_own_object(new_server, new_cluster, noise, count):
    if count == 1:
        hosts, expansion = [new_server().start()], 1
    else:
        cluster = new_cluster(count, 1).start()
        cluster.wait_until_whole()
        hosts, expansion = cluster.hosts, 1.5
    client = hosts[0].client()
    client.create_bucket(Bucket="slow")
    parts = [noise[number : number + 7 * MIB] for number in range(4)]
    body = b"".join(parts)
    client.put_object(Bucket="slow", Key="single", Body=body)
    put_multipart(client, "multipart", parts)
    client.put_object(Bucket="slow", Key="unrelated", Body=noise)
    assert eventually(lambda: stored_bytes(hosts) >= expansion * (2 * len(body) + len(noise)), 30)
    with Connection(hosts[0]) as first, Connection(hosts[-1]) as second:
        downloads = [begin_download(first, "single"), begin_download(second, "multipart")]
        client.put_object(Bucket="slow", Key="single", Body=b"overwritten")
        client.delete_object(Bucket="slow", Key="multipart")
        client.delete_object(Bucket="slow", Key="unrelated")
        assert eventually(lambda: stored_bytes(hosts) < expansion * 2 * len(body) + MIB, 30)
        for download in downloads:
            assert download.read() == body
    assert eventually(lambda: stored_bytes(hosts) == 0, 30)
