"""What the tests of encryption keys share."""

import base64
import hashlib
import json

import jsonschema
from botocore.exceptions import ClientError

from helpers.admin_api import API
from helpers.commands import admin, shale
from helpers.wire import eventually

BUCKET = "keys"
SSE_S3 = {"ServerSideEncryption": "AES256"}
UNAVAILABLE = "KMS.KeyUnavailableException"


def sse_kms(name):
    return {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": name}


def key_line(name):
    """A line of a key file; a name always has the same key."""
    return f"{name}:{base64.b64encode(hashlib.sha256(name.encode()).digest()).decode()}\n"


def write_keys(path, *names):
    """Atomically, because the server reads the file at any time."""
    new = path.with_suffix(".new")
    new.write_text("".join(map(key_line, names)))
    new.replace(path)
    return path


def kms(host, *words, status=0):
    return admin(host, "kms", *words, status=status)


def described(host, path):
    """The response to a GET, checked against docs/reference/admin-api.json; empty if it fails."""
    status, text = host.admin(path)
    if status != 200:
        return {}
    schema = API["paths"][path.partition("?")[0]]["get"]["responses"]["200"]["content"]["application/json"]["schema"]
    jsonschema.validate(json.loads(text), schema | {"components": API["components"]})
    return json.loads(text)


def wait_for(host, state, master=None, problem=""):
    """Wait for a state. `master`: the name or provider of the only master key in use. `problem`: part of one."""

    def reached():
        status = described(host, "/kms")
        used = [use["master_key"] for use in status.get("master_keys_in_use", [])]
        is_alone = len(used) == 1 and master in (used[0]["name"], used[0]["provider"])
        problems = " ".join(one["problem"] or "" for one in status.get("hosts", []))
        return status.get("state") == state and (master is None or is_alone) and problem in problems

    assert eventually(reached, 90, 0.25), described(host, "/kms")
    return described(host, "/kms")


def read(s3, key, **more):
    """The object's bytes, or the error code."""
    try:
        return s3.get_object(Bucket=BUCKET, Key=key, **more)["Body"].read()
    except ClientError as error:
        return error.response["Error"]["Code"]


def write(s3, key, body, **more):
    """None, or the error code."""
    try:
        s3.put_object(Bucket=BUCKET, Key=key, Body=body, **more)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return None


def extract(hosts, key, output, *flags, status=0, **variables):
    """The object's bytes or, if it must fail, the message."""
    output.unlink(missing_ok=True)
    drives = [drive for host in hosts for drive in host.directories]
    said = shale("extract", "-o", output, *flags, *drives, f"{BUCKET}/{key}", status=status, **variables)
    assert output.exists() == (status <= 1)
    return output.read_bytes() if status <= 1 else said
