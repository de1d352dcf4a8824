"""For tests of replication: setting up links, waiting for them, comparing buckets, and the wire protocol."""

import contextlib
import hashlib
import hmac
import json
import os
import signal
import struct
import subprocess
import time

import botocore.exceptions

from helpers.commands import shale_admin
from helpers.names import unique
from helpers.server import ACCESS_KEY, SECRET_KEY, Server
from helpers.wire import Connection, encode_path, eventually, request

SECONDS = 60
SUBRESOURCE = [("shale-replication", "")]
CREDENTIALS = {"SHALE_TARGET_ACCESS_KEY": ACCESS_KEY, "SHALE_TARGET_SECRET_KEY": SECRET_KEY}


def start_server(folder, name, authority=None):
    """A single server, with HTTPS if it is given a certificates.Authority."""
    server = Server(folder / name, folder / f"{name}.log")
    if authority is not None:
        certificate, key = authority.give(name, int.from_bytes(os.urandom(4), "big"))
        server.flags += ["--tls-cert", str(certificate), "--tls-key", str(key)]
        server.ca = authority.certificate
    return server.start()


def admin(host, *words, status=0, **variables):
    """The output of `shale admin`."""
    done = shale_admin("--address", f"{host.address}:{host.admin_port}", *words, **variables)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def actions(host):
    """What `shale admin status` asks the operator to do."""
    status, text = host.admin("/cluster", timeout=30)
    assert status == 200, text
    return "\n".join(json.loads(text)["actions"])


def replication(host, *words, keys=(ACCESS_KEY, SECRET_KEY), status=0):
    variables = {"SHALE_TARGET_ACCESS_KEY": keys[0], "SHALE_TARGET_SECRET_KEY": keys[1]} if keys else {}
    return admin(host, "replication", *words, status=status, **variables)


def new_bucket(host, **options):
    name = unique("bucket")
    host.client().create_bucket(Bucket=name, **options)
    return name


def add(source, bucket, target, *flags, to=None, **more):
    """Replicate to the bucket `to`, by default the one of the same name."""
    trust = ["--target-ca", target.ca] if target.ca else []
    return replication(source, "add", bucket, f"{target.url}/{to or bucket}", *trust, *flags, **more)


def links(host, bucket):
    status, text = host.admin(f"/replication?bucket={bucket}", timeout=30)
    assert status == 200, text
    return json.loads(text)["targets"]


def await_link(host, bucket, holds, seconds=SECONDS):
    """The status of the bucket's only link, once it satisfies `holds`."""
    seen = []

    def check():
        seen[:] = links(host, bucket)
        return holds(seen[0])

    assert eventually(check, seconds, 0.05), json.dumps(seen, indent=1)
    return seen[0]


def await_drained(host, bucket, seconds=SECONDS):
    return await_link(host, bucket, lambda link: link["drained"] and link["state"] == "ok", seconds)


def await_error(host, bucket, words):
    return await_link(host, bucket, lambda link: link["error"] and words in link["error"]["cause"])


def await_failures(host, bucket, count):
    """{key: reason}, once nothing else is left to send."""
    link = await_link(host, bucket, lambda link: link["backlog"]["failed"] == link["backlog"]["versions"] == count)
    assert link["state"] == "failing" and link["error"] is None
    return {failure["key"]: failure["reason"] for failure in link["failures"]}


def versions(s3, bucket):
    """What a listing says about versions and delete markers, without their owners."""
    pages = s3.get_paginator("list_object_versions").paginate(Bucket=bucket)
    return [
        {name: value for name, value in entry.items() if name != "Owner"}
        for page in pages
        for entry in page.get("Versions", []) + page.get("DeleteMarkers", [])
    ]


def describe(s3, bucket, key, version_id, **customer_key):
    """All that a client can read of a version."""
    named = {"Bucket": bucket, "Key": key, "VersionId": version_id}
    got = s3.get_object(**named, **customer_key, ChecksumMode="ENABLED")
    got["Body"] = hashlib.sha256(got["Body"].read()).hexdigest()
    wanted = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"]
    answers = [
        got,
        s3.head_object(**named, **customer_key, PartNumber=1),
        s3.get_object_attributes(**named, **customer_key, ObjectAttributes=wanted),
        s3.get_object_tagging(**named),
        s3.get_object_acl(**named),
    ]
    ignored = ("ResponseMetadata", "ReplicationStatus")
    return [{name: value for name, value in answer.items() if name not in ignored} for answer in answers]


def assert_same(source, bucket, target, to=None, customer_key=None):
    """`customer_key` maps a key to its arguments for SSE-C."""
    ours, theirs = source.client(), target.client()
    listed = versions(ours, bucket)
    assert versions(theirs, to or bucket) == listed
    for entry in listed:
        if "ETag" in entry:
            named = (entry["Key"], entry["VersionId"])
            more = customer_key(entry["Key"]) if customer_key else {}
            assert describe(theirs, to or bucket, *named, **more) == describe(ours, bucket, *named, **more), named
    return listed


def error_of(call, **arguments):
    """The code and the message with which a call of boto3 fails."""
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"], error.response["Error"]["Message"]
    raise AssertionError("the call has succeeded")


def upload_parts(s3, bucket, key, parts, customer_key=None, **options):
    """`parts` maps numbers to bodies."""
    named = {"Bucket": bucket, "Key": key} | (customer_key or {})
    named["UploadId"] = s3.create_multipart_upload(**named, **options)["UploadId"]
    algorithm = {name: value for name, value in options.items() if name == "ChecksumAlgorithm"}
    fields = ["ETag", *(f"Checksum{value}" for value in algorithm.values())]
    done = []
    for number, body in parts.items():
        answer = s3.upload_part(**named, **algorithm, PartNumber=number, Body=body)
        done.append({"PartNumber": number} | {field: answer[field] for field in fields})
    return s3.complete_multipart_upload(**named, MultipartUpload={"Parts": done})


@contextlib.contextmanager
def hung(host):
    """It accepts connections and never responds."""
    os.kill(host.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(host.pid, signal.SIGCONT)


# --- the protocol, written from docs/internals/formats.md ---


def number(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + number(value >> 7)


def counted(data):
    return number(len(data)) + data


def attributes_of(*pairs):
    return b"\1" + number(len(pairs)) + b"".join(counted(name) + counted(value) for name, value in pairs)


def heartbeat(host, bucket, **more):
    """(version, peer id, incarnation, flags)."""
    answer = request(host, "GET", bucket, query=SUBRESOURCE, **more)
    assert answer.status == 200, answer
    return tuple(map(int, answer.headers["x-shale-replication"].split()))


def descriptor(incarnation, data, **changed):
    """Of a plain version. `changed` replaces encoded fields."""
    now = number(int(time.time() * 1000))
    fields = {
        "format": b"\2",
        "nonce": os.urandom(16),
        "sender": struct.pack("<QQ", 7, 7),
        "incarnation": struct.pack("<Q", incarnation),
        "read_ms": now,
        "is_from_site": b"\0",
        "is_deletion": b"\0",
        "has_data": b"\1",
        "stamp": number(1000) + b"\1",
        "is_marker": b"\0",
        "times": now + b"\0",
        "size": number(len(data)),
        "etag": hashlib.md5(data).digest() + b"\0",
        "lock": b"\0\0\0",
        "clocks": b"\0",
        "attributes": b"\0",
        "tags": b"\0",
        "acl": b"\0",
        "storage_class": counted(b"STANDARD"),
        "encryption": b"\0\0\0\0\0",
        "key": b"\0",
        "checksum": b"\0\0\0",
        "parts": b"\0\0",
        "omitted_runs": b"\0",
    }
    assert changed.keys() <= fields.keys()
    return b"".join((fields | changed).values())


def gmac(key, data):
    command = ["openssl", "mac", "-binary", "-cipher", "AES-256-GCM", "-macopt", f"hexkey:{key.hex()}"]
    command += ["-macopt", f"hexiv:{'00' * 12}", "GMAC"]
    return subprocess.run(command, input=data, capture_output=True, check=True).stdout


def signed_change(connection, bucket, key, encoded, data, signer):
    """The head and the body of the request."""
    body = struct.pack("<I", len(encoded)) + encoded + data
    head, headers = connection.signed_head(
        *("PUT", encode_path(bucket, key), SUBRESOURCE, {"content-length": str(len(body) + 16)}),
        payload=hashlib.sha256(encoded).hexdigest(),
        signer=signer,
    )
    label = b"shale-replication-data\0" + bytes.fromhex(headers["authorization"][-64:])
    return head, body + gmac(hmac.digest(signer._key(headers["x-amz-date"][:8]), label, "sha256"), data)


def send_change(host, bucket, key, encoded, data, signer=None, alter=lambda body: body):
    """`alter` changes the body after it has been signed."""
    with Connection(host) as connection:
        head, body = signed_change(connection, bucket, key, encoded, data, signer or host.signer)
        connection.send(head + alter(body))
        return connection.read_answer("PUT")
