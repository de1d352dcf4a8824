"""Buckets that keep versions, as clients see them."""

import concurrent.futures
import json

import botocore.exceptions
import pytest
from helpers import aws_cli
from helpers.objects import set_versioning
from helpers.server import ACCESS_KEY, SECRET_KEY

pytestmark = pytest.mark.basic

BODIES = [b"first", b"second" * 4000, b"third" * 300_000]  # in the metadata, and in blocks


@pytest.fixture
def versioned(s3, bucket):
    set_versioning(s3, bucket, "Enabled")
    return bucket


def error_of(call, **arguments):
    with pytest.raises(botocore.exceptions.ClientError) as caught:
        call(**arguments)
    answer = caught.value.response
    return (
        answer["ResponseMetadata"]["HTTPStatusCode"],
        answer["Error"]["Code"],
        answer["ResponseMetadata"]["HTTPHeaders"],
    )


def versions_of(s3, bucket, **more):
    """[(key, id, latest, marker)] in the order of the listing."""
    found = []
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket, **more):
        for kind in ("Versions", "DeleteMarkers"):
            found += [(one["Key"], one["VersionId"], one["IsLatest"], kind != "Versions") for one in page.get(kind, [])]
    return found


def test_disabled_mfa_delete_reads_back(s3, bucket):
    assert "MFADelete" not in s3.get_bucket_versioning(Bucket=bucket)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled", "MFADelete": "Disabled"})
    assert s3.get_bucket_versioning(Bucket=bucket)["MFADelete"] == "Disabled"


def test_the_state_of_a_bucket(s3, bucket):
    assert "Status" not in s3.get_bucket_versioning(Bucket=bucket)
    for status in ("Enabled", "Suspended", "Enabled"):
        set_versioning(s3, bucket, status)
        assert s3.get_bucket_versioning(Bucket=bucket)["Status"] == status
    assert error_of(s3.put_bucket_versioning, Bucket=bucket, VersioningConfiguration={})[1] == (
        "IllegalVersioningConfigurationException"
    )
    wrong = {"Status": "On"}
    assert error_of(s3.put_bucket_versioning, Bucket=bucket, VersioningConfiguration=wrong)[:2] == (400, "MalformedXML")


def test_what_is_replaced_or_deleted_is_kept(s3, versioned):
    ids = [s3.put_object(Bucket=versioned, Key="k", Body=body)["VersionId"] for body in BODIES]
    assert len(set(ids)) == len(ids)
    assert s3.get_object(Bucket=versioned, Key="k")["VersionId"] == ids[-1]
    for version, body in zip(ids, BODIES, strict=True):
        answer = s3.get_object(Bucket=versioned, Key="k", VersionId=version)
        assert answer["Body"].read() == body and answer["VersionId"] == version
        assert s3.head_object(Bucket=versioned, Key="k", VersionId=version)["ContentLength"] == len(body)

    deleted = s3.delete_object(Bucket=versioned, Key="k")
    assert deleted["DeleteMarker"] is True
    marker = deleted["VersionId"]
    assert "Contents" not in s3.list_objects_v2(Bucket=versioned)
    status, code, headers = error_of(s3.get_object, Bucket=versioned, Key="k")
    assert (status, code, headers["x-amz-delete-marker"], headers["x-amz-version-id"]) == (
        404,
        "NoSuchKey",
        "true",
        marker,
    )
    status, code, headers = error_of(s3.get_object, Bucket=versioned, Key="k", VersionId=marker)
    assert (status, code, headers["x-amz-delete-marker"]) == (405, "MethodNotAllowed", "true")
    assert headers["last-modified"]
    listed = s3.list_object_versions(Bucket=versioned)
    assert [one["VersionId"] for one in listed["Versions"]] == ids[::-1]
    assert [(one["VersionId"], one["IsLatest"]) for one in listed["DeleteMarkers"]] == [(marker, True)]
    assert error_of(s3.delete_bucket, Bucket=versioned)[1] == "BucketNotEmpty"

    assert s3.delete_object(Bucket=versioned, Key="k", VersionId=marker)["DeleteMarker"] is True
    assert s3.get_object(Bucket=versioned, Key="k")["Body"].read() == BODIES[-1]
    for version in ids[::-1]:
        s3.delete_object(Bucket=versioned, Key="k", VersionId=version)
        assert error_of(s3.get_object, Bucket=versioned, Key="k", VersionId=version)[:2] == (404, "NoSuchVersion")
    s3.delete_bucket(Bucket=versioned)


def test_suspended_buckets_have_one_null_version(s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"before")
    set_versioning(s3, bucket, "Enabled")
    kept = s3.put_object(Bucket=bucket, Key="k", Body=b"kept")["VersionId"]
    assert s3.get_object(Bucket=bucket, Key="k", VersionId="null")["Body"].read() == b"before"
    set_versioning(s3, bucket, "Suspended")
    for body in (b"one", b"two"):
        assert "VersionId" not in s3.put_object(Bucket=bucket, Key="k", Body=body)
        assert s3.head_object(Bucket=bucket, Key="k")["VersionId"] == "null"
    assert s3.get_object(Bucket=bucket, Key="k", VersionId="null")["Body"].read() == b"two"
    assert [one[1] for one in versions_of(s3, bucket)] == ["null", kept]
    deleted = s3.delete_object(Bucket=bucket, Key="k")
    assert (deleted["DeleteMarker"], deleted["VersionId"]) == (True, "null")
    assert s3.get_object(Bucket=bucket, Key="k", VersionId=kept)["Body"].read() == b"kept"
    assert s3.delete_object(Bucket=bucket, Key="k", VersionId="null")["DeleteMarker"] is True
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"kept"


def test_ids_of_other_servers_are_of_no_version(s3, versioned):
    s3.put_object(Bucket=versioned, Key="k", Body=b"x")
    answers = {
        "3sL4kqtJlcpXroDTDmJ+rmSpXd3dIbrH": (404, "NoSuchVersion"),
        "7d9d5e5c-2b0a-4d5e-9a34-2a1d2c6d7c11": (404, "NoSuchVersion"),
        "01G65Z755AFWAKHE12NY0CQ9FH": (404, "NoSuchVersion"),
        "invalid_version": (400, "InvalidArgument"),
        "../../../../../../../secret": (400, "InvalidArgument"),
    }
    for version, answer in answers.items():
        assert error_of(s3.get_object, Bucket=versioned, Key="k", VersionId=version)[:2] == answer, version


def test_listing_in_pages_and_by_delimiter(s3, versioned):
    wanted = []
    for key in ("a", "dir/1", "dir/2", "z"):
        ids = [s3.put_object(Bucket=versioned, Key=key, Body=b"x")["VersionId"] for _ in range(5)]
        wanted += [(key, version, number == 0, False) for number, version in enumerate(ids[::-1])]
    for size in (1, 3, 5, 7, 1000):
        assert versions_of(s3, versioned, PaginationConfig={"PageSize": size}) == wanted
    listed = s3.list_object_versions(Bucket=versioned, Delimiter="/")
    assert [one["Prefix"] for one in listed["CommonPrefixes"]] == ["dir/"]
    assert {one["Key"] for one in listed["Versions"]} == {"a", "z"}
    assert versions_of(s3, versioned, Prefix="dir/2") == wanted[10:15]
    after = {"KeyMarker": "a", "VersionIdMarker": wanted[1][1]}
    assert s3.list_object_versions(Bucket=versioned, MaxKeys=1, **after)["Versions"][0]["VersionId"] == wanted[2][1]
    assert (
        error_of(s3.list_object_versions, Bucket=versioned, KeyMarker="a", VersionIdMarker="?")[1] == "InvalidArgument"
    )


def test_other_operations_by_version(s3, versioned):
    old = s3.put_object(Bucket=versioned, Key="k", Body=b"old", Tagging="a=1", Metadata={"m": "old"})["VersionId"]
    new = s3.put_object(Bucket=versioned, Key="k", Body=b"newer")["VersionId"]
    by_old = {"Bucket": versioned, "Key": "k", "VersionId": old}
    assert s3.get_object_tagging(**by_old)["TagSet"] == [{"Key": "a", "Value": "1"}]
    s3.put_object_tagging(**by_old, Tagging={"TagSet": [{"Key": "b", "Value": "2"}]})
    assert s3.get_object_tagging(**by_old)["TagSet"] == [{"Key": "b", "Value": "2"}]
    assert s3.get_object_tagging(Bucket=versioned, Key="k")["TagSet"] == []
    s3.delete_object_tagging(**by_old)
    assert s3.get_object_tagging(**by_old)["TagSet"] == []
    assert s3.get_object_attributes(**by_old, ObjectAttributes=["ObjectSize"])["ObjectSize"] == 3

    copied = s3.copy_object(Bucket=versioned, Key="k", CopySource=by_old)  # brings it back
    assert copied["CopySourceVersionId"] == old and copied["VersionId"] not in (old, new)
    answer = s3.get_object(Bucket=versioned, Key="k")
    assert (answer["Body"].read(), answer["Metadata"]) == (b"old", {"m": "old"})

    upload = s3.create_multipart_upload(Bucket=versioned, Key="k")["UploadId"]
    where = {"Bucket": versioned, "Key": "k", "UploadId": upload}
    part = s3.upload_part(**where, PartNumber=1, Body=b"part")["ETag"]
    done = s3.complete_multipart_upload(**where, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part}]})
    assert s3.get_object(Bucket=versioned, Key="k", VersionId=done["VersionId"])["Body"].read() == b"part"
    assert s3.get_object(**by_old)["Body"].read() == b"old"

    marker = s3.delete_object(Bucket=versioned, Key="k")["VersionId"]
    source = {"Bucket": versioned, "Key": "k"}
    assert error_of(s3.copy_object, Bucket=versioned, Key="c", CopySource=source)[1] == "NoSuchKey"
    assert error_of(s3.copy_object, Bucket=versioned, Key="c", CopySource=source | {"VersionId": marker})[1] == (
        "InvalidRequest"
    )


def test_deleting_many_by_version(s3, versioned):
    ids = [s3.put_object(Bucket=versioned, Key="k", Body=b"x")["VersionId"] for _ in range(3)]
    answer = s3.delete_objects(Bucket=versioned, Delete={"Objects": [{"Key": "k"}, {"Key": "k", "VersionId": ids[0]}]})
    made, gone = sorted(answer["Deleted"], key=lambda one: "VersionId" in one)
    assert made["DeleteMarker"] is True and len(made["DeleteMarkerVersionId"]) == len(ids[0])
    assert gone == {"Key": "k", "VersionId": ids[0]}
    everything = [{"Key": key, "VersionId": version} for key, version, _, _ in versions_of(s3, versioned)]
    assert len(everything) == 3
    s3.delete_objects(Bucket=versioned, Delete={"Objects": everything})
    assert versions_of(s3, versioned) == []


def test_of_racing_writers_one_wins(s3, versioned):
    def write(number):
        try:
            return s3.put_object(Bucket=versioned, Key="k", Body=b"%d" % number, IfNoneMatch="*")["VersionId"]
        except botocore.exceptions.ClientError:
            return None

    for _ in range(5):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            won = [version for version in pool.map(write, range(8)) if version]
        assert len(won) == 1
        assert s3.head_object(Bucket=versioned, Key="k")["VersionId"] == won[0]
        s3.delete_object(Bucket=versioned, Key="k")


def test_switched_under_writes_nothing_that_has_an_id_is_lost(s3, bucket):
    def write(writer):
        return [s3.put_object(Bucket=bucket, Key="k", Body=b"%d" % writer).get("VersionId") for _ in range(40)]

    with concurrent.futures.ThreadPoolExecutor(5) as pool:
        writers = [pool.submit(write, number) for number in range(4)]
        for turn in range(10):
            set_versioning(s3, bucket, ["Enabled", "Suspended"][turn % 2])
        ids = {version for writer in writers for version in writer.result()} - {None, "null"}
    listed = [version for _, version, _, _ in versions_of(s3, bucket)]
    assert ids == set(listed) - {"null"} and listed.count("null") <= 1


def test_versions_live_through_a_restart_and_the_tools(new_server):
    server = new_server().start()
    s3 = server.client()
    s3.create_bucket(Bucket="photos")
    set_versioning(s3, "photos", "Enabled")
    ids = [s3.put_object(Bucket="photos", Key="k", Body=body)["VersionId"] for body in BODIES]
    s3.delete_object(Bucket="photos", Key="k")
    server.kill9()
    s3 = server.start().client()
    for version, body in zip(ids, BODIES, strict=True):
        assert s3.get_object(Bucket="photos", Key="k", VersionId=version)["Body"].read() == body
    server.stop()


def test_aws_cli(server, versioned, tmp_path):
    def aws(*words):
        names = {
            "AWS_ACCESS_KEY_ID": ACCESS_KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
            "AWS_DEFAULT_REGION": "us-east-1",
        }
        command = ["--endpoint-url", server.url, "--output", "json", "s3api", *words]
        where = ["--bucket", versioned, "--key", "k"]
        done = aws_cli.run(command + where, names | {"HOME": str(tmp_path)})
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout or b"{}")

    (tmp_path / "body").write_bytes(b"body")
    version = aws("put-object", "--body", str(tmp_path / "body"))["VersionId"]
    assert aws("delete-object")["DeleteMarker"] is True
    assert aws("head-object", "--version-id", version)["ContentLength"] == 4
