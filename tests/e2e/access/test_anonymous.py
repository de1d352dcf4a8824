"""What anonymous clients can learn about private buckets, and what no policy can allow them."""

import base64
import hashlib
import json
import re

import botocore
import pytest
from helpers.names import unique
from helpers.wire import Connection

pytestmark = pytest.mark.basic

DELETION = b"<Delete><Object><Key>open/k</Key></Object><Object><Key>k</Key></Object></Delete>"


def send(server, method, target, body=b"", headers=None):
    digest = base64.b64encode(hashlib.md5(body).digest()).decode()
    fields = {"Host": "x", "Content-Length": len(body), "Content-MD5": digest} | (headers or {})
    head = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
    with Connection(server) as connection:
        connection.send(f"{method} {target} HTTP/1.1\r\n{head}\r\n".encode() + body)
        return connection.read_answer(method)


def visible(response, bucket):
    body = re.sub(rb"<(RequestId|HostId)>[^<]*", b"", response.body).replace(bucket.encode(), b"BUCKET")
    return response.status, sorted(response.headers), body


def allow_everyone(s3, bucket, action, *paths, **more):
    resources = [f"arn:aws:s3:::{bucket}{path}" for path in paths]
    policy = json.dumps(
        {"Statement": [{"Effect": "Allow", "Principal": "*", "Action": action, "Resource": resources, **more}]}
    )
    s3.put_bucket_policy(Bucket=bucket, Policy=policy)
    return policy


@pytest.mark.parametrize("body", [b"", b"<", DELETION], ids=["empty", "malformed", "deletion"])
@pytest.mark.parametrize("query", ["", "versionId=!", "uploadId=1&partNumber=1"])
def test_no_operation_tells_a_private_bucket_from_a_missing_one(server, s3, bucket, body, query):
    model, missing = s3.meta.service_model, unique("missing")
    for name in model.operation_names:
        http = model.operation_model(name).http
        path, _, subresource = http["requestUri"].removeprefix("/{Bucket}").replace("{Key+}", "k").partition("?")
        target = f"{path}?{'&'.join(filter(None, [subresource, query]))}"
        private, absent = (
            visible(send(server, http["method"], f"/{one}{target}", body), one) for one in (bucket, missing)
        )
        assert private == absent and private[0] >= 400, name


@pytest.mark.parametrize(("tagging", "status"), [("", 403), ("<", 400)])
def test_a_form_does_not_tell_them_apart(server, bucket, tagging, status):
    fields = {"key": "k", "tagging": tagging, "file": "data"}
    parts = [f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{text}\r\n' for name, text in fields.items()]
    form = "".join([*parts, "--b--\r\n"]).encode(), {"Content-Type": "multipart/form-data; boundary=b"}
    private, absent = (visible(send(server, "POST", f"/{one}", *form), one) for one in (bucket, unique("missing")))
    assert private == absent and private[0] == status


def test_a_copy_source_does_not_tell_them_apart(server, s3, bucket):
    allow_everyone(s3, bucket, "s3:PutObject", "/*")
    sources = unique("private"), unique("missing")
    s3.create_bucket(Bucket=sources[0])
    private, absent = (
        visible(send(server, "PUT", f"/{bucket}/k", headers={"x-amz-copy-source": f"{one}/k"}), one) for one in sources
    )
    assert private == absent and private[0] == 403


@pytest.mark.parametrize(
    ("action", "version"), [("s3:DeleteObject", {}), ("s3:DeleteObjectVersion", {"VersionId": "null"})]
)
def test_deletions_that_a_policy_allows_are_decided_per_key(server, s3, bucket, action, version):
    allow_everyone(s3, bucket, action, "/open/*")
    objects = [{"Key": key, **version} for key in ("open/k", "k")]
    result = server.client(signature_version=botocore.UNSIGNED).delete_objects(
        Bucket=bucket, Delete={"Objects": objects}
    )
    assert [one["Key"] for one in result["Deleted"]] == ["open/k"]
    assert [(one["Key"], one["Code"]) for one in result["Errors"]] == [("k", "AccessDenied")]


def test_an_acl_can_allow_deletions(server, s3):
    bucket = unique("bucket")
    s3.create_bucket(Bucket=bucket, ObjectOwnership="ObjectWriter", ACL="public-read-write")
    assert send(server, "POST", f"/{bucket}?delete", DELETION).body.count(b"<Deleted>") == 2


def test_a_condition_on_the_body_can_allow_a_request(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"")
    allow_everyone(s3, bucket, "s3:PutObjectTagging", "/k", Condition={"StringEquals": {"s3:RequestObjectTag/a": "1"}})
    for value, status in ((b"1", 200), (b"2", 403)):
        body = b"<Tagging><TagSet><Tag><Key>a</Key><Value>%s</Value></Tag></TagSet></Tagging>" % value
        assert send(server, "PUT", f"/{bucket}/k?tagging", body).status == status


@pytest.mark.parametrize("method", ["GET", "PUT", "DELETE"])
def test_the_bucket_policy_is_reserved_for_the_account(server, s3, bucket, method):
    policy = allow_everyone(s3, bucket, "s3:*", "", "/*")
    body = policy.replace("s3:*", "s3:Get*").encode() if method == "PUT" else b""
    response = send(server, method, f"/{bucket}?policy", body)
    assert (response.status, response.code) == (405, "MethodNotAllowed")
    assert s3.get_bucket_policy(Bucket=bucket)["Policy"] == policy
