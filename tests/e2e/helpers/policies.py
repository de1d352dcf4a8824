"""Builds policy documents, and finds out what they allow."""

import json

from helpers.access_site import Request

BOM = b"\xef\xbb\xbf"


def statement(bucket, action, key="*", effect="Allow", **more):
    resource = f"arn:aws:s3:::{bucket}" + (f"/{key}" if key else "")
    return {"Effect": effect, "Principal": "*", "Action": action, "Resource": resource, **more}


def put_policy(s3, bucket, *statements):
    document = {"Version": "2012-10-17", "Statement": list(statements)}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(document))
    return document


def policy_for(action, resource="*"):
    statement = {"Effect": "Allow", "Action": action, "Resource": f"arn:aws:s3:::{resource}"}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def write_policy(tmp_path, *statements):
    path = tmp_path / "policy.json"
    path.write_text(json.dumps({"Version": "2012-10-17", "Statement": list(statements)}))
    return path


def abilities(caller, bucket):
    """Which of head, list, get and put succeed."""
    requests = {
        "head": Request("HEAD", bucket),
        "list": Request("GET", bucket),
        "get": Request("GET", bucket, "k"),
        "put": Request("PUT", bucket, "new"),
    }
    return " ".join(name for name, request in requests.items() if caller.send(request).status == 200)
