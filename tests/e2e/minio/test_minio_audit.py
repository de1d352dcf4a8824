"""A receiver of MinIO's audit log gets the same entries from Shale."""

import json
import urllib.request

import boto3
import pytest
from helpers.minio_process import KEYS, error_of, running_minio
from helpers.receivers import SECONDS, Webhook
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.apps]


def make_requests(s3, url, keys):
    at = {"Bucket": "app"}
    s3.create_bucket(**at)
    s3.put_bucket_versioning(**at, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(**at, Key="a ü", Body=b"1", Metadata={"x": "y"})["VersionId"]
    upload = at | {"Key": "b", "UploadId": s3.create_multipart_upload(**at, Key="b")["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"1")["ETag"]}
    s3.upload_part_copy(**upload, PartNumber=2, CopySource=at | {"Key": "a ü"})
    s3.list_parts(**upload)
    s3.create_bucket(Bucket="other")
    s3.copy_object(Bucket="other", Key="copy", CopySource=at | {"Key": "a ü", "VersionId": version})
    s3.get_object(**at, Key="a ü", Range="bytes=0-0", ResponseContentType="a/b")["Body"].read()
    urllib.request.urlopen(s3.generate_presigned_url("get_object", at | {"Key": "a ü"})).close()
    s3.get_bucket_accelerate_configuration(**at)
    sts = boto3.client("sts", "us-east-1", endpoint_url=url, aws_access_key_id=keys[0], aws_secret_access_key=keys[1])
    role = {"RoleArn": "arn:aws:iam::000000000000:role/any", "RoleSessionName": "nightly"}
    sts.assume_role(**role)
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    s3.list_objects(**at, Prefix="a ü")
    s3.delete_objects(**at, Delete={"Objects": [{"Key": "a ü", "VersionId": version}]})
    s3.delete_objects(**at, Delete={"Objects": [{"Key": "b"}]})
    s3.delete_object(**at, Key="c")
    assert error_of(s3.get_object, **at, Key="none") == "NoSuchKey"
    return 19


STABLE_REQUEST_HEADERS = ("Range", "X-Amz-Meta-X", "Accept-Encoding")
STABLE_RESPONSE_HEADERS = ("Content-Length", "Content-Range", "x-amz-meta-x", "ETag")


def essence(request, root):
    entry = json.loads(request.body)
    api, claims = entry["api"], entry.get("requestClaims", {})
    assert entry.get("accessKey", root) == claims.get("parent", root) == root and entry["userAgent"]
    assert all(api[name] == api[f"{name}InNS"] + "ns" for name in ("timeToFirstByte", "timeToResponse"))
    assert 0 < int(api["timeToFirstByteInNS"]) <= int(api["timeToResponseInNS"])
    assert entry["requestID"] == entry["responseHeader"]["X-Amz-Request-Id"]
    has_object = api["name"] in ("PutObject", "GetObject") and api["statusCode"] < 300
    return repr(
        [api.get(name) for name in ("name", "bucket", "object", "status", "statusCode")]
        + [request.path, request.headers["Authorization"], request.headers["Content-Type"]]
        + [entry.get(name) for name in ("version", "trigger", "remotehost", "requestPath", "parentUser")]
        + [(one["objectName"], "versionId" in one) for one in api.get("objects", ())]
        + [entry.get("requestQuery", {}).get(name) for name in ("prefix", "response-content-type", "delete")]
        + [sorted(entry.get(name, ())) for name in ("requestQuery", "requestHeader", "requestClaims")]
        + [entry["requestHeader"].get(name) for name in STABLE_REQUEST_HEADERS]
        + [entry["requestHeader"].get("X-Amz-Copy-Source", "").partition("?")[0]]
        + [entry["responseHeader"].get(name) for name in STABLE_RESPONSE_HEADERS if has_object]
        + [has_object and "x-amz-version-id" in entry["responseHeader"]]
    )


def observe(hook, s3, url, keys):
    count = make_requests(s3, url, keys)
    assert eventually(lambda: len(hook.requests) == count, SECONDS), hook.requests
    return sorted(essence(hook.requests.pop(), keys[0]) for _ in range(count))


def test_the_entries_equal_minios(new_server, tmp_path):
    with Webhook() as hook:
        settings = {
            "ENABLE": "on",
            "ENDPOINT": f"{hook.url}/audit".replace("//", "//ann:p%40ss@"),
            "AUTH_TOKEN": "a-token",
        }
        variables = {f"MINIO_AUDIT_WEBHOOK_{name}_MAIN": value for name, value in settings.items()}
        with running_minio(tmp_path / "minio", **variables) as minio:
            expected = observe(hook, minio.s3, minio.url, KEYS)
        server = new_server()
        server.environment = variables
        assert observe(hook, server.start().client(), server.url, (ACCESS_KEY, SECRET_KEY)) == expected
    assert "MINIO_AUDIT" not in server.log()


def test_records_that_minio_has_left_in_its_queue_are_delivered(new_server, tmp_path):
    queue, keys = tmp_path / "queue", {f"key-{number}" for number in range(7)}
    with Webhook() as hook:
        hook.status, variables = 503, {}
        for suffix, batch_size in ("", "1"), ("_B", "3"):
            settings = {"ENABLE": "on", "ENDPOINT": f"{hook.url}/to{suffix}", "QUEUE_DIR": str(queue)}
            settings["BATCH_SIZE"] = batch_size
            variables |= {f"MINIO_AUDIT_WEBHOOK_{name}{suffix}": value for name, value in settings.items()}

        def queued():
            counts = [path.name.partition(":") for path in queue.glob("*/*")]
            return sum(int(count) if colon else 1 for count, colon, _ in counts)

        with running_minio(tmp_path / "minio", **variables) as minio:
            for key in keys:
                error_of(minio.s3.get_object, Bucket="app", Key=key)
            assert eventually(lambda: queued() == 2 * len(keys), SECONDS)
        hook.status, server = 200, new_server()
        server.environment = variables
        server.start()
        assert eventually(lambda: queued() == 0, SECONDS)
    for path in "/to", "/to_B":
        bodies = [one.body for one in hook.requests if (one.path, one.status) == (path, 200)]
        assert {json.loads(line)["api"]["object"] for body in bodies for line in body.splitlines()} == keys
