"""Builds, signs and sends the forms of browser uploads (POST Object)."""

import base64
import datetime
import hashlib
import hmac
import json

from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import Connection

BOUNDARY = "----WebKitFormBoundary7MA4YWxkTrZu0gW"


def part(name, value, attributes="", headers=""):
    value = value if isinstance(value, bytes) else value.encode()
    head = f'--{BOUNDARY}\r\nContent-Disposition: form-data; name="{name}"{attributes}\r\n{headers}\r\n'
    return head.encode() + value + b"\r\n"


def file_part(content, filename="photo.jpg", name="file"):
    return part(name, content, f'; filename="{filename}"', "Content-Type: application/octet-stream\r\n")


def form(fields, content=b"hello", filename="photo.jpg"):
    pairs = fields.items() if isinstance(fields, dict) else fields
    parts = b"".join(part(name, value) for name, value in pairs)
    return parts + file_part(content, filename) + f"--{BOUNDARY}--\r\n".encode()


def send(server, bucket, body, headers=None, host=None, target=None):
    """The answer to a form, sent as a browser does: without anything of S3 in the head."""
    with Connection(server) as connection:
        headers = {
            "host": host or connection.host,
            "content-type": f"multipart/form-data; boundary={BOUNDARY}",
            "content-length": str(len(body)),
        } | (headers or {})
        headers = {name: value for name, value in headers.items() if value is not None}
        connection.send(connection.head("POST", target or f"/{bucket}", headers) + body)
        return connection.read_answer("POST")


def policy_text(conditions, expiration=None):
    moment = datetime.datetime.now(datetime.timezone.utc) + (expiration or datetime.timedelta(hours=1))
    document = {"expiration": moment.strftime("%Y-%m-%dT%H:%M:%SZ"), "conditions": conditions}
    return base64.b64encode(json.dumps(document).encode()).decode()


def sign_v4(policy, when=None, region="us-east-1", access=ACCESS_KEY, secret=SECRET_KEY):
    """Fields of version 4; `policy` is a function of the conditions that they need."""
    when = when or datetime.datetime.now(datetime.timezone.utc)
    day = when.strftime("%Y%m%d")
    fields = {
        "x-amz-algorithm": "AWS4-HMAC-SHA256",
        "x-amz-credential": f"{access}/{day}/{region}/s3/aws4_request",
        "x-amz-date": when.strftime("%Y%m%dT%H%M%SZ"),
    }
    text = policy([{name: value} for name, value in fields.items()])
    key = b"AWS4" + secret.encode()
    for word in (day, region, "s3", "aws4_request", text):
        key = hmac.new(key, word.encode(), hashlib.sha256).digest()
    return fields | {"policy": text, "x-amz-signature": key.hex()}
