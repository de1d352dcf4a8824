"""Clients cannot tell whether a bound between key ranges separates the keys of a request."""

import botocore.exceptions
import pytest
from helpers.elastic import ElasticCluster
from helpers.ledger import content

pytestmark = pytest.mark.full

MIB = 1 << 20
MODES = {"plain": {}, "s3": {"ServerSideEncryption": "AES256"}, "kms": {"ServerSideEncryption": "aws:kms"}}
SHAPES = {"empty": [0], "inline": [100], "block": [100_000], "one-part": [7000], "parts": [5 * MIB, 10]}


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    """The keys of the bucket `data` from "m" on are in a range of their own."""
    cluster = ElasticCluster(tmp_path_factory.mktemp("ranges") / "cluster", 3)
    try:
        cluster.grow(3)
        client = cluster.hosts[0].client()
        client.create_bucket(Bucket="data")
        cluster.admin("ranges", "split", "data/m")
        yield client
    finally:
        cluster.kill9()


def write(s3, key, shape, mode):
    bodies = [content(number, size) for number, size in enumerate(SHAPES[shape])]
    name = {"Bucket": "data", "Key": key}
    options = {"Metadata": {"colour": "red"}, "Tagging": "a=b", "ChecksumAlgorithm": "SHA256", **MODES[mode]}
    if "part" not in shape:
        s3.put_object(**name, **options, Body=bodies[0])
        return bodies[0]
    name["UploadId"] = s3.create_multipart_upload(**name, **options)["UploadId"]
    parts = []
    for number, body in enumerate(bodies, 1):
        part = s3.upload_part(**name, PartNumber=number, Body=body, ChecksumAlgorithm="SHA256")
        parts.append({"PartNumber": number, "ETag": part["ETag"], "ChecksumSHA256": part["ChecksumSHA256"]})
    s3.complete_multipart_upload(**name, MultipartUpload={"Parts": parts})
    return b"".join(bodies)


def describe(s3, key):
    name = {"Bucket": "data", "Key": key}
    found = {
        **s3.head_object(**name, ChecksumMode="ENABLED"),
        **s3.get_object_attributes(**name, ObjectAttributes=["Checksum", "ObjectParts"]),
        **s3.get_object_tagging(**name),
        "first part": s3.head_object(**name, PartNumber=1)["ContentLength"],
    }
    return {field: value for field, value in found.items() if field not in ("ResponseMetadata", "LastModified")}


def test_uploads_in_two_ranges_have_different_ids(s3):
    names = [{"Bucket": "data", "Key": key} for key in ("c", "x") for _ in range(20)]
    ids = [s3.create_multipart_upload(**name)["UploadId"] for name in names]
    for name, upload in zip(names, ids, strict=True):
        s3.abort_multipart_upload(**name, UploadId=upload)
    assert len(set(ids)) == len(ids)


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("shape", SHAPES)
def test_a_copy_into_another_range_is_like_any_other(s3, shape, mode):
    source, near, far = (f"{folder}/{shape}-{mode}" for folder in "abz")
    body = write(s3, source, shape, mode)
    for key in near, far:
        s3.copy_object(Bucket="data", Key=key, CopySource=f"data/{source}", **MODES[mode])
    expected, found = describe(s3, near), describe(s3, far)
    if mode == "kms" and "part" in shape:  # each such copy has a random ETag
        del expected["ETag"], found["ETag"]
    assert found == expected

    with pytest.raises(botocore.exceptions.ClientError, match="PreconditionFailed"):
        s3.copy_object(Bucket="data", Key=far, CopySource=f"data/{source}", IfNoneMatch="*", **MODES[mode])
    assert "Uploads" not in s3.list_multipart_uploads(Bucket="data")
    s3.delete_objects(Bucket="data", Delete={"Objects": [{"Key": source}, {"Key": near}]})
    assert s3.get_object(Bucket="data", Key=far)["Body"].read() == body


def test_one_request_deletes_keys_of_both_ranges(s3):
    keys = [{"Key": key} for key in ("c", "x", "d", "y")]
    for key in keys:
        s3.put_object(Bucket="data", Body=b"1", **key)
    assert s3.delete_objects(Bucket="data", Delete={"Objects": keys})["Deleted"] == keys
    assert "Contents" not in s3.list_objects_v2(Bucket="data", Delimiter="/")
