"""The modes of server-side encryption, and requests that check the mode of each response."""

import hashlib
import json
import random

from helpers import wire

SSE = "x-amz-server-side-encryption"
KEY, OTHER_KEY = (random.Random(seed).randbytes(32) for seed in (1001, 1002))
CONTEXT = wire.base64_text(json.dumps({"department": "sales"}).encode())
KEY_ARN = "arn:aws:kms:us-east-1:000000000000:key/shale-default"


def customer_key(key):
    """Encoded here, because botocore does not do it for every operation."""
    return {
        "SSECustomerAlgorithm": "AES256",
        "SSECustomerKey": wire.base64_text(key),
        "SSECustomerKeyMD5": wire.md5_text(key),
    }


MODES = {
    "none": {},
    "s3": {"ServerSideEncryption": "AES256"},
    "kms": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": KEY_ARN, "SSEKMSEncryptionContext": CONTEXT},
    "c": customer_key(KEY),
    "other-c": customer_key(OTHER_KEY),
}


def key_of(mode, prefix=""):
    """The parameters that every request for the data must have."""
    return {prefix + name: value for name, value in MODES[mode].items() if "Customer" in name}


def customer_headers(key=KEY):
    values = {"algorithm": "AES256", "key": wire.base64_text(key), "key-md5": wire.md5_text(key)}
    return {f"{SSE}-customer-{name}": value for name, value in values.items()}


def reported(response):
    names = ("ServerSideEncryption", "SSEKMSKeyId", "SSECustomerAlgorithm", "SSECustomerKeyMD5")
    return {name: response[name] for name in names if name in response}


def expected(mode):
    return reported(MODES[mode])


def sha256(data):
    return wire.base64_text(hashlib.sha256(data).digest())


def has_md5_etag(response, data):
    return response["ETag"] == f'"{hashlib.md5(data).hexdigest()}"'


def read(s3, bucket, key, mode, **more):
    response = s3.get_object(Bucket=bucket, Key=key, **key_of(mode), **more)
    assert reported(response) == expected(mode)
    return response["Body"].read()


def upload(s3, bucket, key, mode, parts):
    """`parts` by number, with SHA-256 checksums."""
    created = s3.create_multipart_upload(Bucket=bucket, Key=key, ChecksumAlgorithm="SHA256", **MODES[mode])
    assert reported(created) == expected(mode)
    where = {"Bucket": bucket, "Key": key, "UploadId": created["UploadId"]} | key_of(mode)
    for number, body in parts.items():
        part = s3.upload_part(**where, PartNumber=number, Body=body, ChecksumAlgorithm="SHA256")
        assert reported(part) == expected(mode)
    listed = s3.list_parts(**where)["Parts"]
    assert [(part["Size"], part["ChecksumSHA256"]) for part in listed] == [(len(b), sha256(b)) for b in parts.values()]
    listed = [{name: part[name] for name in ("PartNumber", "ETag", "ChecksumSHA256")} for part in listed]
    done, again = (s3.complete_multipart_upload(**where, MultipartUpload={"Parts": listed}) for _ in range(2))
    digests = b"".join(hashlib.sha256(body).digest() for body in parts.values())
    assert done["ChecksumSHA256"] == again["ChecksumSHA256"] == f"{sha256(digests)}-{len(parts)}"
    assert done.get("ServerSideEncryption") == MODES[mode].get("ServerSideEncryption")
