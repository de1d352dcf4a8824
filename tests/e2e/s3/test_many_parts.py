"""Objects with more extents than a download loads before its first byte."""

import pytest
from helpers.access_site import running_site
from helpers.encryption import MODES, key_of, read
from helpers.errors import error_of
from helpers.key_ranges import split

pytestmark = pytest.mark.full

MIB = 1 << 20
PARTS = 40
PART_BYTES = 70_000


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    yield from running_site(tmp_path_factory.mktemp("parts"), 3)


@pytest.mark.parametrize("kind", ["plain", "compressed", "encrypted"])
def test_parts_and_open_ranges_are_right_after_appends_and_a_split(site, noise, kind):
    s3, mode = site.hosts[0].client(), "s3" if kind == "encrypted" else "none"
    data = (noise.hex().encode() if kind == "compressed" else noise)[: PARTS * PART_BYTES]
    s3.create_bucket(Bucket=kind)
    for at in range(0, len(data), PART_BYTES):
        more = key_of(mode) if at else MODES[mode]
        s3.put_object(Bucket=kind, Key="log", Body=data[at : at + PART_BYTES], WriteOffsetBytes=at, **more)
    split(site.hosts[0], kind, "a")
    assert read(s3, kind, "log", mode) == data
    for host, number in zip(site.hosts, (1, 17, PARTS), strict=True):
        s3 = host.client()
        assert read(s3, kind, "log", mode, Range="bytes=1234567-") == data[1234567:]
        assert read(s3, kind, "log", mode, PartNumber=number) == data[(number - 1) * PART_BYTES : number * PART_BYTES]
    assert error_of(lambda: s3.get_object(Bucket=kind, Key="log", PartNumber=PARTS + 1))[0] == 416


def test_a_download_of_copied_parts_survives_an_overwrite(site, noise):
    s3, source = site.hosts[-1].client(), noise[: 5 * MIB]
    s3.create_bucket(Bucket="copied")
    s3.put_object(Bucket="copied", Key="source", Body=source)
    where = {"Bucket": "copied", "Key": "many"}
    upload = where | {"UploadId": s3.create_multipart_upload(**where)["UploadId"]}
    parts = []
    for number in range(1, 21):
        copied = s3.upload_part_copy(**upload, PartNumber=number, CopySource="copied/source")
        parts.append({"PartNumber": number, "ETag": copied["CopyPartResult"]["ETag"]})
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    s3.delete_object(Bucket="copied", Key="source")
    assert s3.head_object(**where, PartNumber=20)["ContentRange"] == f"bytes {95 * MIB}-{100 * MIB - 1}/{100 * MIB}"

    body = s3.get_object(**where, Range="bytes=4096-")["Body"]
    s3.put_object(**where, Body=b"new")
    assert body.read() == (source * 20)[4096:]
