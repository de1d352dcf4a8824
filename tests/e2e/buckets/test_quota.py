"""Bucket usage and hard quotas (docs/use/quotas.md)."""

import concurrent.futures
import json

import botocore.exceptions
import pytest
from helpers.admin_api import admin, ask
from helpers.console_client import Console, allow
from helpers.errors import error_of
from helpers.forms import form, send
from helpers.upgrade_data import complete, fill, put_parts
from helpers.usage import check_usage, metrics_of, recount, report, set_quota
from helpers.wire import Connection, encode_path, eventually

MIB = 1 << 20
REFUSED = (403, "QuotaExceeded")


def test_usage_equals_a_recount_in_the_api_and_the_metrics(server, s3):
    fill(s3, "usage")
    s3.put_bucket_versioning(Bucket="usage", VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket="usage", Key="plain/block", Body=b"new")
    s3.delete_object(Bucket="usage", Key="parts")
    expected = recount(s3, "usage")
    assert all(expected.values())
    assert set_quota(server, "usage", bytes=1 << 53) == (
        200,
        {"bucket": "usage", "state": "ready", "usage": expected, "quota": {"bytes": 1 << 53, "objects": None}},
    )
    series = {name: value for name, value in expected.items() if not name.startswith("total")}
    series |= {"used_bytes": expected["total_bytes"], "quota_bytes": 1 << 53, "usage_ready": 1}
    series["recovery_point_bytes"] = 0
    assert metrics_of(server, "usage") == series
    assert 'shale_bucket_objects{bucket="usage"}' in admin(server, "metrics", "buckets")


def test_bucket_names_need_credentials(server, bucket):
    for path in ("/metrics/buckets", "/buckets/usage", f"/buckets/quota?bucket={bucket}"):
        assert ask(server, "GET", path, port=server.admin_port)[0] == 401
    assert bucket not in server.admin("/metrics")[1]


def test_every_kind_of_write_is_refused_and_not_retried(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="old", Body=bytes(1000))
    upload = {"UploadId": put_parts(s3, bucket, "new", [(1, 500)]), "PartNumber": 2}
    new, source = {"Bucket": bucket, "Key": "new"}, {"Bucket": bucket, "Key": "old"}
    set_quota(server, bucket, bytes=1500)
    before = report(server, bucket)

    with pytest.raises(botocore.exceptions.ClientError) as caught:
        server.client(retries={"total_max_attempts": 5}).put_object(**new, Body=bytes(20 * MIB))
    assert caught.value.response["Error"]["Code"] == "QuotaExceeded"
    assert caught.value.response["ResponseMetadata"]["RetryAttempts"] == 0
    assert error_of(s3.copy_object, **new, CopySource=source) == REFUSED
    assert error_of(s3.upload_part, **new, **upload, Body=b"x") == REFUSED
    assert error_of(s3.upload_part_copy, **new, **upload, CopySource=source) == REFUSED
    post = server.client(signature_version="s3v4").generate_presigned_post(bucket, "old")["fields"]
    assert send(server, bucket, form(post, bytes(1001))).code == "QuotaExceeded"
    assert report(server, bucket) == before

    set_quota(server, bucket, bytes=1, objects=1)
    assert error_of(s3.create_multipart_upload, **new) == REFUSED
    assert error_of(complete, s3=s3, bucket=bucket, key="new", upload=upload["UploadId"]) == REFUSED
    assert send(server, bucket, form(post, bytes(1000))).status == 204
    s3.put_object(**source, Body=bytes(999))
    s3.delete_object(**source)
    complete(s3, bucket, "new", upload["UploadId"])
    assert report(server, bucket)["usage"] == recount(s3, bucket)


def test_a_large_upload_is_refused_before_its_body_is_sent(server, s3, bucket):
    upload = s3.create_multipart_upload(Bucket=bucket, Key="key")["UploadId"]
    set_quota(server, bucket, bytes=MIB)
    for query in ((), (("partNumber", 1), ("uploadId", upload))):
        with Connection(server) as connection:
            headers = {"content-length": str(1 << 30), "expect": "100-continue"}
            connection.send(connection.signed_head("PUT", encode_path(bucket, "key"), query, headers)[0])
            assert connection.reader.file.readline().startswith(b"HTTP/1.1 403")


def test_the_command_sets_shows_and_clears_quotas(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="key", Body=bytes(2048))
    assert "10 GiB, 1 object (FULL)" in admin(server, "quota", "set", bucket, "10GiB", "1")
    admin(server, "quota", "set", bucket, "1.5MB")
    assert report(server, bucket)["quota"] == {"bytes": 1_500_000, "objects": 1}
    admin(server, "quota", "set", bucket, "none")
    for limits in (["10X"], ["0"], ["1GiB", "1k"]):
        [error] = admin(server, "quota", "set", bucket, *limits, status=2).splitlines()
        assert "cannot set the quota" in error
    assert report(server, bucket)["quota"] == {"bytes": None, "objects": 1}
    assert report(server, bucket) in json.loads(admin(server, "usage", "--json"))["buckets"]
    admin(server, "quota", "clear", bucket)
    assert admin(server, "usage", bucket).splitlines()[1].split() == f"{bucket} 1 (2.0 KiB) 0 0 0 2.0 KiB none".split()
    assert "no such bucket" in admin(server, "quota", "set", "no&such", "1GiB", status=1)


def test_the_console_shows_usage_only_to_those_who_can_list_everything(new_server):
    server = new_server().start()
    server.client().create_bucket(Bucket="team")
    root = Console(server.admin_port).login()

    def listing(**condition):
        return allow("s3:ListBucket", "arn:aws:s3:::team", **({"Condition": condition} if condition else {}))

    top_level = listing(StringEquals={"s3:prefix": ["", "home/"], "s3:delimiter": "/"})
    for statements, status in [
        ([listing()], 200),
        ([allow("admin:GetBucketQuota")], 200),
        ([allow("admin:DataUsageInfo")], 200),
        ([top_level, listing(StringLike={"s3:prefix": "home/ann/*"})], 403),
        ([allow("s3:*", "arn:aws:s3:::other")], 403),
    ]:
        user = root.add_user(*statements)
        response = user.call("GET", "api/usage?bucket=team")
        assert response.status == status, statements
        assert status != 200 or response.json == report(server, "team")
        assert user.call("POST", "api/admin/buckets/quota?bucket=team&bytes=1").status == 403
    assert user.call("GET", "api/usage?bucket=missing").status == 403
    assert root.call("GET", "api/usage?bucket=missing").status == 404
    assert root.call("GET", "api/usage").status == 400


def test_concurrent_writers_on_three_hosts_fill_a_quota_exactly(new_cluster):
    cluster = new_cluster(3, 1).start()
    clients = [host.client() for host in cluster.hosts]
    clients[0].create_bucket(Bucket="shared")
    assert eventually(lambda: set_quota(cluster.hosts[1], "shared", bytes=10 * 100_000)[0] == 200, 60)

    def put(number):
        try:
            clients[number % 3].put_object(Bucket="shared", Key=str(number), Body=bytes(100_000))
        except botocore.exceptions.ClientError as error:
            return error.response["Error"]["Code"]
        return "stored"

    with concurrent.futures.ThreadPoolExecutor(24) as pool:
        assert sorted(pool.map(put, range(48))) == ["QuotaExceeded"] * 38 + ["stored"] * 10
    for host in cluster.hosts:
        check_usage(host, host.client())
        assert error_of(host.client().put_object, Bucket="shared", Key="more", Body=b"x") == REFUSED
