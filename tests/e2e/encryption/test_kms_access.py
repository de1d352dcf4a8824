"""Who can use the named keys of SSE-KMS (docs/reference/encryption-reference.md)."""

import pytest
from helpers.access_site import Request, allow, document, running_site
from helpers.console_client import send
from helpers.key_management import kms

SSE = "x-amz-server-side-encryption"
FINANCE = {SSE: "aws:kms", f"{SSE}-aws-kms-key-id": "finance"}
OBJECTS = {"finance": FINANCE, "default": {SSE: "aws:kms"}, "sse-s3": {SSE: "AES256"}, "plain": {}}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    for started in running_site(tmp_path_factory.mktemp("kms"), 1, ("--website-domain", "web.test")):
        kms(started.hosts[0], "key", "create", "finance")
        yield started


def filled_bucket(site):
    name = site.bucket()
    for key, headers in OBJECTS.items():
        site.root.must("PUT", name, key, headers=headers, body="secret")
    return name


@pytest.fixture(scope="module")
def data(site):
    return filled_bucket(site)


def deny(action="kms:*", **more):
    return {"Effect": "Deny", "Action": action} | more


def test_a_public_object_under_a_named_key_is_not_readable_anonymously(site):
    bucket, host = filled_bucket(site), site.hosts[0]
    site.root.must("PUT", bucket, "moved", headers=FINANCE | {"x-amz-website-redirect-location": "/secret"})
    site.set_policy(bucket, allow("GetObject GetObjectAttributes PutObject", f"{bucket}/*", Principal="*"))
    index = "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument></WebsiteConfiguration>"
    site.root.must("PUT", bucket, query={"website": ""}, body=index)
    website = {"Host": f"{bucket}.web.test"}
    for key, expected in {"finance": 400, "default": 400, "moved": 400, "sse-s3": 200, "plain": 200}.items():
        responses = [
            send(host.port, "GET", f"/{bucket}/{key}"),
            send(host.port, "HEAD", f"/{bucket}/{key}"),
            send(host.port, "GET", f"/{bucket}/{key}?attributes", headers={"x-amz-object-attributes": "ETag"}),
            send(host.port, "PUT", f"/{bucket}/copy", headers={"x-amz-copy-source": f"{bucket}/{key}"}),
            send(host.port, "GET", f"/{key}", headers=website),
        ]
        assert [response.status for response in responses] == 5 * [expected], key
        assert site.user().status("GET", bucket, key) == 200


@pytest.mark.parametrize(
    "action, refused",
    [
        ("kms:Decrypt", "get checksum copy-from copy-within part part-from complete"),
        ("kms:GenerateDataKey*", "put post by-default copy-to copy-within create part"),
        ("kms:ScheduleKeyDeletion", ""),
    ],
)
def test_a_deny_holds_for_every_operation_that_uses_the_key(site, action, refused):
    bucket, encrypting = filled_bucket(site), site.bucket()
    rule = (
        "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm></ApplyServerSideEncryptionByDefault>"
    )
    rules = f"<ServerSideEncryptionConfiguration><Rule>{rule}</Rule></ServerSideEncryptionConfiguration>"
    site.root.must("PUT", encrypting, query={"encryption": ""}, body=rules)

    def upload(headers):
        return {"uploadId": site.root.must("POST", bucket, "u", {"uploads": ""}, headers).text("UploadId")}

    def source(key):
        return {"x-amz-copy-source": f"{bucket}/{key}"}

    first, finished = {"partNumber": "1"}, upload(FINANCE)
    etag = site.root.must("PUT", bucket, "u", finished | first, body="x").headers["etag"]
    parts = (
        f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
    )
    requests = {
        "get": Request("GET", bucket, "finance"),
        "get-sse-s3": Request("GET", bucket, "sse-s3"),
        "head": Request("HEAD", bucket, "finance"),
        "checksum": Request("HEAD", bucket, "finance", headers={"x-amz-checksum-mode": "ENABLED"}),
        "put": Request("PUT", bucket, "new", headers=FINANCE, body="x"),
        "post": Request("POST", bucket, "new", headers=FINANCE, body="x"),
        "by-default": Request("PUT", encrypting, "new", body="x"),
        "copy-from": Request("PUT", bucket, "new", headers=source("finance")),
        "copy-to": Request("PUT", bucket, "new", headers=source("plain") | FINANCE),
        "copy-within": Request("PUT", bucket, "new", headers=source("finance") | FINANCE),
        "create": Request("POST", bucket, "new", {"uploads": ""}, FINANCE),
        "part": Request("PUT", bucket, "u", upload(FINANCE) | first, body="x"),
        "part-from": Request("PUT", bucket, "u", upload({}) | first, source("finance")),
        "complete": Request("POST", bucket, "u", finished, body=parts),
        "delete": Request("DELETE", bucket, "default"),
    }
    user = site.user(allow("*"), deny(action, Resource="*"))
    statuses = {name: user.send(one, "form" if name == "post" else "header").status for name, one in requests.items()}
    failed = {name: status for name, status in statuses.items() if status >= 300}
    assert failed == dict.fromkeys(refused.split(), 403)


@pytest.mark.parametrize(
    "statement, refused",
    [
        (deny(), "finance default"),
        (deny("KMS:De*", Resource="arn:aws:kms:*"), "finance default"),
        (deny(Resource="arn:aws:kms:eu-west-1:111122223333:key/finance"), "finance"),
        (deny(Resource="arn:aws:kms:*:*:alias/aws/s3"), "default"),
        (deny(Resource="arn:minio:kms:::fin*"), "finance"),
        (deny(NotResource="arn:aws:kms:*:*:alias/finance"), "default"),
        (deny(Resource="arn:aws:s3:::*/finance"), "finance"),
        (deny(Resource="arn:aws:sqs:*:*:finance"), ""),
        (deny(Condition={"StringNotLike": {"kms:ViaService": "s3.*.amazonaws.com"}}), ""),
        (deny(Condition={"ArnLike": {"kms:EncryptionContext:aws:s3:arn": "arn:aws:s3:::*/default"}}), "default"),
        (deny(Condition={"StringEquals": {"kms:EncryptionContext:team": "a"}}), "finance default"),
        (deny(Condition={"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}), ""),
        (deny("*", NotResource="arn:aws:s3:::*"), ""),
        ({"Effect": "Deny", "NotAction": "s3:*", "Resource": "*"}, ""),
    ],
)
def test_which_statements_deny_a_key(site, data, statement, refused):
    user = site.user(allow("*"), statement)
    session = site.root.session(Policy=document(allow("*"), statement))
    for caller in (user, session):
        statuses = {key: caller.status("GET", data, key) for key in OBJECTS}
        assert statuses == dict.fromkeys(OBJECTS, 200) | dict.fromkeys(refused.split(), 403)
