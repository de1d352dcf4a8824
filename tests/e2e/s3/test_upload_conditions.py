"""A condition of CreateMultipartUpload, where MinIO's SDKs send it, must hold then and at the completion."""

import concurrent.futures
import subprocess

import pytest
from helpers.commands import admin
from helpers.errors import DENIED, error_of
from helpers.key_ranges import split
from helpers.minio_process import KEYS, running_minio
from helpers.policies import put_policy, statement
from helpers.programs import program
from helpers.releases import LATEST, level, release, switch
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import eventually, request

FAILED, NO_KEY = (412, "PreconditionFailed"), (404, "NoSuchKey")
ABSENT = {"if-none-match": "*"}
OTHER_ETAG = f'"{"0" * 32}"'


class Upload:
    """Of one part to the key k. boto3 cannot send a condition when it creates one."""

    def __init__(self, server, bucket, headers, body):
        created = request(server, "POST", bucket, "k", [("uploads", "")], headers)
        assert created.status == 200, created
        self.at = {"Bucket": bucket, "Key": "k", "UploadId": created.text("UploadId")}
        query = [("uploadId", self.at["UploadId"]), ("partNumber", "1")]
        self.parts = [{"PartNumber": 1, "ETag": request(server, "PUT", bucket, "k", query, body=body).headers["ETag"]}]
        self.s3 = server.client()

    def complete(self, **conditions):
        result = self.s3.complete_multipart_upload(**self.at, MultipartUpload={"Parts": self.parts}, **conditions)
        return result["ETag"], result.get("VersionId")


def put(s3, bucket, body):
    return s3.put_object(Bucket=bucket, Key="k", Body=body)["ETag"]


def read(s3, bucket, key="k"):
    return s3.get_object(Bucket=bucket, Key=key)["Body"].read()


@pytest.fixture(params=["unversioned", "Enabled", "Suspended"])
def any_bucket(s3, bucket, request):
    if request.param != "unversioned":
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": request.param})
    return bucket


@pytest.mark.basic
@pytest.mark.parametrize(
    "headers, status",
    [
        (ABSENT, 412),
        ({"if-match": OTHER_ETAG}, 412),
        ({"if-match": "no-etag"}, 412),
        ({"if-match": ""}, 400),
        ({"if-none-match": ""}, 501),
        ({"if-none-match": OTHER_ETAG}, 501),
    ],
)
def test_a_condition_that_does_not_hold_creates_no_upload(server, s3, bucket, headers, status):
    put(s3, bucket, b"original")
    assert request(server, "POST", bucket, "k", [("uploads", "")], headers).status == status
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


@pytest.mark.basic
def test_the_condition_is_checked_again_at_the_completion(server, s3, any_bucket):
    bucket = any_bucket
    absent = Upload(server, bucket, ABSENT, b"absent")
    etag = put(s3, bucket, b"first")
    assert error_of(absent.complete) == FAILED
    matching, present = (Upload(server, bucket, {"if-match": tag}, tag.encode()) for tag in (etag, "*"))
    put(s3, bucket, b"second")
    assert error_of(matching.complete) == FAILED and read(s3, bucket) == b"second"

    s3.delete_object(Bucket=bucket, Key="k")  # a delete marker is no object
    assert error_of(matching.complete) == error_of(present.complete) == NO_KEY
    assert request(server, "POST", bucket, "k", [("uploads", "")], {"if-match": "*"}).code == "NoSuchKey"
    absent.complete()
    assert read(s3, bucket) == b"absent"
    present.complete()
    assert read(s3, bucket) == b"*"
    put(s3, bucket, b"first")
    matching.complete()
    assert read(s3, bucket) == etag.encode()


@pytest.mark.basic
def test_the_conditions_of_both_requests_must_hold(server, s3, bucket):
    first = put(s3, bucket, b"first")
    upload = Upload(server, bucket, {"if-match": first}, b"upload")
    assert error_of(upload.complete, IfNoneMatch="*") == error_of(upload.complete, IfMatch=OTHER_ETAG) == FAILED
    assert error_of(upload.complete, IfMatch=put(s3, bucket, b"second")) == FAILED
    upload.complete(IfMatch=put(s3, bucket, b"first"))
    assert read(s3, bucket) == b"upload"


@pytest.mark.basic
@pytest.mark.parametrize("replaces", [False, True])
def test_one_of_several_racing_uploads_wins_and_can_repeat_its_completion(server, s3, any_bucket, replaces):
    condition = {"if-match": put(s3, any_bucket, b"original")} if replaces else ABSENT
    uploads = [Upload(server, any_bucket, condition, b"%d" % number) for number in range(6)]
    with concurrent.futures.ThreadPoolExecutor(len(uploads)) as pool:
        results = [pool.submit(upload.complete) for upload in uploads]
    (winner,) = [number for number, result in enumerate(results) if result.exception() is None]
    assert read(s3, any_bucket) == b"%d" % winner
    assert uploads.pop(winner).complete() == results[winner].result()
    assert [error_of(upload.complete) for upload in uploads] == [FAILED] * len(uploads)


@pytest.mark.basic
@pytest.mark.parametrize("header", ["if-none-match", "if-match"])
def test_a_policy_that_requires_a_condition_accepts_that_of_the_upload(server, s3, bucket, header):
    value = put(s3, bucket, b"original") if header == "if-match" else "*"
    lacks = {"StringNotEquals": {f"s3:{header}": value}, "Bool": {"s3:ObjectCreationOperation": "true"}}
    put_policy(s3, bucket, statement(bucket, "s3:PutObject", effect="Deny", Condition=lacks))
    assert error_of(Upload(server, bucket, {}, b"plain").complete) == DENIED
    if header == "if-match":
        assert error_of(Upload(server, bucket, {header: "*"}, b"other").complete) == DENIED
    Upload(server, bucket, {header: value}, b"conditional").complete()
    assert read(s3, bucket) == b"conditional"


def test_the_condition_outlasts_a_split_and_a_crash_beside_the_other_settings(new_server):
    server = new_server(flags=["--reactors", "8"]).start()
    server.client().create_bucket(Bucket="data", ObjectLockEnabledForBucket=True)
    settings = {"x-amz-server-side-encryption": "AES256", "x-amz-storage-class": "STANDARD_IA"}
    settings |= {"x-amz-object-lock-legal-hold": "ON", "x-amz-meta-a": "b"}
    winner, loser = (Upload(server, "data", ABSENT | settings, body) for body in (b"winner", b"loser"))
    split(server, "data", "j")
    late = Upload(server, "data", ABSENT | settings, b"late")
    server.kill9()
    s3 = server.start().client()
    winner.complete()
    assert error_of(loser.complete) == error_of(late.complete) == FAILED
    got = s3.get_object(Bucket="data", Key="k")
    names = ["ServerSideEncryption", "StorageClass", "ObjectLockLegalHoldStatus", "Metadata"]
    assert [got["Body"].read(), *map(got.get, names)] == [b"winner", "AES256", "STANDARD_IA", "ON", {"a": "b"}]


@pytest.mark.full
def test_a_conditional_upload_is_refused_until_the_upgrade_is_complete(new_cluster):
    cluster = new_cluster(3, 1, ["--reactors", "1"])
    for host in cluster.hosts:
        host.wrapper = release(14)
    first, *others = cluster.start().hosts
    first.client().create_bucket(Bucket="data")
    earlier = [Upload(first, "data", {}, body) for body in (b"mixed", b"upgraded")]
    switch(first, [])
    refused = request(first, "POST", "data", "k", [("uploads", "")], ABSENT)
    assert refused.status == 501 and "finish the upgrade" in refused.text("Message")
    earlier[0].complete(IfNoneMatch="*")
    Upload(others[0], "data", {}, b"plain").complete()
    admin(first, "upgrade", "hold")
    for host in others:
        switch(host, [])
    assert request(first, "POST", "data", "k", [("uploads", "")], ABSENT).status == 501
    assert eventually(lambda: first.admin("/upgrade/finalize", "POST")[0] == 200, 60)
    assert eventually(lambda: all(level(host) == LATEST for host in cluster.hosts), 60)

    uploads = [Upload(host, "data", {"if-match": put(host.client(), "data", b"x")}, b"y") for host in cluster.hosts]
    earlier[1].complete()
    assert [error_of(upload.complete) for upload in uploads] == [FAILED] * 3
    assert read(first.client(), "data") == b"upgraded"


@pytest.mark.full
@pytest.mark.apps
@pytest.mark.parametrize("product", ["shale", "minio"])
def test_mc_put_if_not_exists_keeps_the_object(server, tmp_path, noise, product):
    def check(url, keys, s3):
        s3.create_bucket(Bucket="if-not-exists")
        variables = {"HOME": str(tmp_path), "MC_HOST_s": url.replace("//", f"//{':'.join(keys)}@")}
        command = [program("mc"), "put", "--if-not-exists", tmp_path / "file", "s/if-not-exists/k"]
        statuses = []
        for body in (noise * 3, noise[::-1] * 3):  # more than one part of 16 MiB
            (tmp_path / "file").write_bytes(body)
            statuses.append(subprocess.run(command, env=variables, timeout=120, check=False).returncode)
        assert statuses == [0, 1] and read(s3, "if-not-exists") == noise * 3

    if product == "shale":
        check(server.url, (ACCESS_KEY, SECRET_KEY), server.client())
    else:
        with running_minio(tmp_path / "minio") as minio:
            check(minio.url, KEYS, minio.s3)
