"""An import judges data by what the source recorded, and the status shows what is missing."""

import json
import shutil

import pytest
from helpers import misread_sample
from helpers.importing import findings, proxy, run_drive_import, run_import, start_import, total
from helpers.misread_sample import BODIES, PART_BYTES
from helpers.replicating import actions, admin, error_of
from helpers.wire import eventually


def notices(server):
    return {
        each["source"].partition("/")[2]: each["state"] for each in json.loads(server.admin("/imports")[1])["imports"]
    }


def flip_first_byte(method, path, forward):
    status, headers, body = forward()
    is_data = method == "GET" and path.endswith("/data") and status < 300
    return status, headers, bytes([body[0] ^ 1]) + body[1:] if is_data else body


def without_checksums(tamper):
    def changed(method, path, forward):
        status, headers, body = tamper(method, path, forward)
        return status, [pair for pair in headers if "checksum" not in pair[0].lower()], body

    return changed


def test_shards_in_the_wrong_place_are_outvoted_or_fail(new_server, tmp_path):
    drives, new = misread_sample.extract(tmp_path / "minio"), new_server().start()
    for drive, key in enumerate(["plain/large-0", "plain/parts", "versioned/large-0", "versioned/large-1"]):
        shutil.copy(*(next((drives[each] / key).glob("*/part.1")) for each in (drive - 1, drive)))
    paths = [next((drive / "plain/large-1").glob("*/part.1")) for drive in drives]
    shards = [path.read_bytes() for path in paths]
    for rotation, cause in ((1, "its parity"), (2, "does not match its ETag"), (0, None)):
        for number, path in enumerate(paths):
            path.write_bytes(shards[number - rotation])
        output = run_drive_import(drives, new, "--verify", status=1 if cause else 0)
        failed = [text for kind, text in findings(output) if kind == "failed"]
        assert [text.startswith("plain/large-1") and cause in text for text in failed] == [True] * bool(cause)
        assert notices(new) == ({"": "incomplete"} if cause else {})
        assert total(output, "blocks rebuilt from parity") > 0 and total(output, "versions unconfirmed") == 0
    for bucket in ("plain", "versioned"):
        assert all(new.client().get_object(Bucket=bucket, Key=key)["Body"].read() == BODIES[key] for key in BODIES)


def test_data_that_is_wrong_in_every_read_is_not_copied(server, s3, bucket, new_server):
    new = new_server().start()
    s3.put_object(Bucket=bucket, Key="data", Body=b"some data")
    with proxy(server.port, without_checksums(flip_first_byte)) as url:
        assert "does not match its ETag" in run_import(url, new, bucket, status=1)
        assert error_of(new.client().head_object, Bucket=bucket, Key="data")
        assert "an import has left out data" in admin(new.restart(), "status", status=1)
        assert total(run_import(url, new, bucket, "--opaque-etags", status=3), "versions unconfirmed") == 1
        assert not actions(new)
        assert "does not match its ETag" in run_import(url, new, bucket, "--verify", status=1)
    assert notices(new) == {bucket: "incomplete"}
    assert "none has that id" in admin(new, "imports", "acknowledge", "0", status=1)
    admin(new, "imports", "acknowledge", admin(new, "imports").splitlines()[1].split()[0])
    assert not actions(new)


@pytest.mark.parametrize(("algorithm", "kind"), [("SHA256", "COMPOSITE"), ("CRC32", "FULL_OBJECT")])
def test_the_checksum_of_parts_is_a_witness(server, s3, bucket, new_server, algorithm, kind):
    upload, field, new = {"Bucket": bucket, "Key": "data"}, f"Checksum{algorithm}", new_server().start()
    options = {"ChecksumAlgorithm": algorithm, "ChecksumType": kind, "ServerSideEncryption": "aws:kms"}
    upload["UploadId"], parts = s3.create_multipart_upload(**upload, **options)["UploadId"], []
    for number, body in enumerate([bytes(PART_BYTES), b"end"], 1):
        part = s3.upload_part(**upload, PartNumber=number, Body=body, ChecksumAlgorithm=algorithm)
        parts.append({"PartNumber": number, "ETag": part["ETag"], field: part[field]})
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    with proxy(server.port, flip_first_byte) as url:
        assert "contradicts its checksum" in run_import(url, new, bucket, "--opaque-etags", status=1)
    assert total(run_import(server.url, new, bucket), "versions unconfirmed") == 0
    with proxy(server.port, without_checksums(lambda method, path, forward: forward())) as url:
        assert total(run_import(url, new, bucket, "--verify"), "versions unconfirmed") == 1


def test_an_interrupted_import_stays_in_the_status(server, s3, bucket, new_server):
    new, is_down = new_server().start(), True
    s3.put_object(Bucket=bucket, Key="data", Body=b"x")
    s3.create_bucket(Bucket=f"{bucket}-2")
    with proxy(server.port, lambda _, path, forward: None if is_down and path.endswith("/data") else forward()) as url:
        with start_import(url, new, bucket, "--retries", "1000") as process:
            has_begun = eventually(lambda: notices(new), 60)
            process.kill()
        assert has_begun and "interrupted" in actions(new)
        is_down = False
        run_import(url, new, f"{bucket}-2")
        run_import(url, new, bucket, "--dry-run")
        admin(server, "user", "set", bucket, "readwrite")
        other = json.loads(admin(server, "key", "add", bucket, "--json"))
        run_import(url, new, bucket, keys=(other["access_key"], other["secret_key"]))
        assert notices(new) == {bucket: "unfinished"}
        run_import(url, new, bucket)
    assert not actions(new)
