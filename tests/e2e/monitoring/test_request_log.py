"""The log of requests: a line of JSON for each, whatever clients send, and what becomes of the file."""

import json

import botocore.exceptions
import pytest
from helpers.commands import refused
from helpers.server import ACCESS_KEY
from helpers.wire import Connection, eventually


def lines_of(path):
    return [json.loads(line) for line in path.read_text().splitlines()]


@pytest.fixture
def server(new_server, tmp_path):
    return new_server(flags=["--request-log", str(tmp_path / "requests")]).start()


def test_each_request_has_a_line(server, tmp_path):
    path = tmp_path / "requests"
    key = 'a "key" with\\ ü and \x01'
    s3 = server.client()
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key=key, Body=b"12345")
    assert s3.get_object(Bucket="photos", Key=key)["Body"].read() == b"12345"
    with pytest.raises(botocore.exceptions.ClientError):
        s3.get_object(Bucket="photos", Key="none")
    with Connection(server) as connection:
        connection.send(b"GET /photos/x HTTP/1.1\r\nHost: h\r\nUser-Agent: \xff\r\n\r\n")
        assert connection.read_answer().status == 403
    assert eventually(lambda: len(lines_of(path)) == 5)
    by_outcome = {(line["operation"], line["status"]): line for line in lines_of(path)}  # in no fixed order
    created, put, got = (by_outcome[operation, 200] for operation in ("CreateBucket", "PutObject", "GetObject"))
    missed, stranger = by_outcome["GetObject", 404], by_outcome["GetObject", 403]
    assert [created["operation"], created["bucket"], created["key"]] == ["CreateBucket", "photos", None]
    assert [put["key"], put["status"], put["error"], put["access_key"]] == [key, 200, None, ACCESS_KEY]
    assert put["received_bytes"] >= 5 and got["sent_bytes"] == 5 and 0 < got["ms"] < 10_000
    assert [missed["status"], missed["error"], missed["access_key"]] == [404, "NoSuchKey", ACCESS_KEY]
    assert [stranger["status"], stranger["access_key"], stranger["agent"]] == [403, None, "(not UTF-8)"]
    assert "Boto3" in got["agent"] and got["source"].startswith("127.0.0.1")


def test_a_renamed_file_is_made_anew(server, tmp_path):
    path = tmp_path / "requests"
    s3 = server.client()
    s3.list_buckets()
    assert eventually(lambda: path.exists() and len(lines_of(path)) == 1)
    path.rename(tmp_path / "requests.1")
    s3.list_buckets()
    assert eventually(lambda: path.exists() and len(lines_of(path)) == 1)
    server.stop()
    assert len(lines_of(path)) == 1 and len(lines_of(tmp_path / "requests.1")) == 1


def test_a_full_disk_holds_up_nobody(loop_disk, new_server):
    disk = loop_disk(16)
    (disk.mount_point / "ballast").write_bytes(bytes(20 << 20)[: 12 << 20])
    server = new_server(flags=["--request-log", str(disk.mount_point / "requests")]).start()
    s3 = server.client()
    s3.create_bucket(Bucket="photos")
    for _ in range(300):
        s3.put_object(Bucket="photos", Key="k" * 1000, Body=b"", Metadata={"m": "x"})
    with open(disk.mount_point / "rest", "wb", buffering=0) as rest, pytest.raises(OSError, match="No space"):
        while True:
            rest.write(bytes(4096))
    for _ in range(300):
        s3.put_object(Bucket="photos", Key="k" * 1000, Body=b"")
    assert eventually(lambda: server.metrics()["shale_request_log_dropped_total"] > 0)
    assert server.log().count("dropping request log entries") == 1


def test_a_file_that_cannot_be_written_is_named(tmp_path):
    says = refused(tmp_path, tmp_path / "d", "--request-log", "/nowhere/requests")
    assert "cannot write the request log /nowhere/requests: No such file" in says
