"""Policy files as people have them: they load, they mean what they say, and a rejection locates the fault."""

import json
import ssl

import pytest
import urllib3
from helpers.access_site import ACCOUNT, Request, Site, allow, deny, document
from helpers.admin_api import admin
from helpers.certificates import Authority
from helpers.names import unique
from helpers.policies import BOM, abilities

pytestmark = pytest.mark.basic

KMS = {
    "Effect": "Allow",
    "Action": ["kms:Decrypt", "kms:GenerateDataKey"],
    "Resource": "arn:aws:kms:eu-west-1:111122223333:key/1",
    "Condition": {"StringLike": {"kms:ViaService": "s3.*.amazonaws.com"}},
}
BOTH = ("BUCKET", "BUCKET/*")


@pytest.fixture(scope="module")
def site(server):
    shared = Site([server])
    yield shared
    shared.close()


@pytest.fixture
def bucket(site):
    name = site.bucket("files")
    site.root.must("PUT", name, "k", body="x")
    return name


# In the shape of the policies that these products and their manuals publish.
IDENTITY_POLICIES = {
    "AWS full access": ([allow("* s3-object-lambda:*", Resource="*")], "head list get put"),
    "AWS read-only": ([allow("Get* List* Describe* s3-object-lambda:Get*", Resource="*")], "head list get"),
    "AWS console": (
        [allow("ListAllMyBuckets GetAccountPublicAccessBlock ListAccessPoints"), allow("ListBucket", "BUCKET")],
        "head list",
    ),
    "AWS access point": (
        [allow("GetObject", Resource=["arn:aws:s3:us-west-2:111122223333:accesspoint/a/object/*"])],
        "",
    ),
    "AWS any partition": ([allow("GetObject", Resource="arn:*:s3:::BUCKET/*")], "get"),
    "AWS short ARN": ([allow("*"), deny("PutObject", Resource="arn:aws:s3:*")], "head list get"),
    "AWS own account": (
        [allow("*"), deny("*", Condition={"StringNotEquals": {"s3:ResourceAccount": ACCOUNT}})],
        "head list get put",
    ),
    "AWS default value": ([allow("GetObject", "BUCKET/${aws:PrincipalTag/Team, 'k'}")], "get"),
    "MinIO console admin": (
        [{"Effect": "Allow", "Action": ["admin:*"]}, {"Effect": "Allow", "Action": ["kms:*"]}, allow("*")],
        "head list get put",
    ),
    "MinIO diagnostics": ([allow("admin:ServerInfo admin:Prometheus")], ""),
    "MinIO HeadBucket": ([allow("HeadBucket ListenBucketNotification", "BUCKET")], "head"),
    "MinIO HeadBucket denied": ([allow("*"), deny("HeadBucket")], "list get put"),
    "Velero": (
        [
            allow("ec2:DescribeVolumes ec2:CreateSnapshot", Resource="*"),
            allow("GetObject DeleteObject PutObject PutObjectTagging AbortMultipartUpload", "BUCKET/*"),
            allow("ListBucket", "BUCKET"),
        ],
        "head list get put",
    ),
    "Loki": ([allow("ListBucket PutObject GetObject DeleteObject", *BOTH, Sid="Loki"), KMS], "head list get put"),
    "Terraform": (
        [
            allow("ListBucket", "BUCKET", Condition={"StringEquals": {"s3:prefix": "k"}}),
            allow("GetObject PutObject", "BUCKET/k"),
            allow("dynamodb:GetItem dynamodb:PutItem", Resource="arn:aws:dynamodb:*:*:table/locks"),
        ],
        "get",
    ),
    "two services in one statement": (
        [allow("GetObject kms:Decrypt", Resource=["arn:aws:s3:::BUCKET/*", KMS["Resource"]])],
        "get",
    ),
    "a key of the other service": ([allow("GetObject kms:Decrypt", Condition=KMS["Condition"])], ""),
}


@pytest.mark.parametrize("name", IDENTITY_POLICIES)
def test_identity_policies(site, bucket, name):
    statements, expected = IDENTITY_POLICIES[name]
    text = document(*statements).replace("BUCKET", bucket)
    assert abilities(site.user(text=text), bucket) == expected
    assert abilities(site.root.session(Policy=text), bucket) == expected


def for_all(statement, operator, key, value):
    return statement | {"Principal": "*", "Condition": {operator: {key: value}}}


BUCKET_POLICIES = {
    "TLS only": (for_all(deny("*", *BOTH), "Bool", "aws:SecureTransport", False), ""),
    "old TLS": (for_all(deny("*", *BOTH), "NumericLessThan", "s3:TlsVersion", 1.2), "head list get put"),
    "VPC endpoint": (for_all(deny("*", *BOTH), "StringNotEquals", "aws:SourceVpce", "vpce-1"), ""),
    "organization": (for_all(deny("*Object", "BUCKET/*"), "StringNotEquals", "aws:PrincipalOrgID", "o-1"), "head list"),
    "MFA": (for_all(deny("PutObject", "BUCKET/*"), "Null", "aws:MultiFactorAuthAge", True), "head list get"),
    "administrators": (
        for_all(deny("PutObject", "BUCKET/*"), "ArnNotLike", "aws:PrincipalArn", "arn:aws:iam::*:user/admin-*"),
        "head list get",
    ),
    "conditional writes": (
        deny("PutObject", "BUCKET/*", Principal="*")
        | {"Condition": {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}}},
        "head list get",
    ),
    "CloudFront": (
        for_all(allow("GetObject", "BUCKET/*"), "StringEquals", "AWS:SourceArn", "arn:aws:cloudfront::1:distribution/a")
        | {"Principal": {"Service": "cloudfront.amazonaws.com"}},
        "head list get put",
    ),
    "source account": (
        for_all(allow("*", *BOTH), "StringEquals", "aws:SourceAccount", "111122223333"),
        "head list get put",
    ),
}


@pytest.mark.parametrize("name", BUCKET_POLICIES)
def test_bucket_policies(site, bucket, name):
    statement, expected = BUCKET_POLICIES[name]
    site.set_policy(bucket, json.loads(json.dumps(statement).replace("BUCKET", bucket)))
    assert abilities(site.user(allow("*")), bucket) == expected
    assert abilities(site.user(), bucket) == ""
    if statement["Effect"] == "Allow":
        assert site.root.must("GET", bucket, query={"policyStatus": ""}).text("IsPublic") == "false"


@pytest.mark.parametrize("start", [BOM, b"\r\n \t", BOM + b"\n"])
def test_files_as_editors_and_minio_save_them(server, site, bucket, tmp_path, start):
    statement = allow("GetObject", f"{bucket}/*")
    policy = {"ID": "", "Version": "2012-10-17", "Statement": [statement]}
    text = json.dumps(policy, indent=2).replace("\n", "\r\n") + "\r\n"
    (tmp_path / "policy.json").write_bytes(start + text.encode())
    name, user = unique("saved"), site.user()
    admin(server, "policy", "set", name, tmp_path / "policy.json")
    assert json.loads(admin(server, "policy", "show", name)) == policy
    admin(server, "group", "set", name, name)
    admin(server, "user", "groups", user.name, name)
    assert abilities(user, bucket) == "get"
    assert abilities(site.root.session(Policy=start.decode() + text), bucket) == "get"
    user = site.user()
    text = json.dumps(policy | {"Statement": statement | {"Principal": {"AWS": [user.name]}}})
    site.root.must("PUT", bucket, query={"policy": ""}, body=start.decode() + text)
    assert site.root.must("GET", bucket, query={"policy": ""}).body == text.encode()
    assert abilities(user, bucket) == "get"


FAULTS = {
    "action": ({"Action": ["s3:GetObject", "s3:HeadObject"]}, '"s3:HeadObject"'),
    "resource": ({"Resource": "arn:aws:s3::BUCKET/*"}, '"arn:aws:s3::files-'),
    "service": ({"Resource": "arn:aws:s4:::BUCKET/*"}, '"arn:aws:s4:::files-'),
    "key": ({"Condition": {"StringEquals": {"aws:SourceIpp": "a"}}}, '"aws:SourceIpp"'),
    "unsupported key": ({"Condition": {"StringEquals": {"jwt:roles": "staff"}}}, '"jwt:roles"'),
    "operator": ({"Condition": {"StringEqual": {"aws:Referer": "a"}}}, '"StringEqual"'),
    "value": ({"Condition": {"IpAddress": {"aws:SourceIp": "10.0.0.0/33"}}}, '"10.0.0.0/33"'),
    "variable": ({"Resource": "arn:aws:s3:::BUCKET/${aws:usrname}/*"}, '"${aws:usrname}"'),
    "field": ({"Conditions": {}}, '"Conditions"'),
    "long item": ({"Action": "s3:" + "é" * 200}, 'é..."'),
}


@pytest.mark.parametrize("name", FAULTS)
def test_a_rejection_names_the_statement_and_the_item(site, bucket, name):
    fault, item = FAULTS[name]

    def text(**more):
        statements = [allow("GetObject", "BUCKET/*", **more), deny("GetObject", "BUCKET/*", Sid="Two", **more) | fault]
        return document(*statements).replace("BUCKET", bucket)

    status, refusal = site.admin(f"/access/policy?name={bucket}", text())
    of_bucket = site.root.send(Request("PUT", bucket, query={"policy": ""}, body=text(Principal="*")))
    of_session = site.root.sts("AssumeRole", Policy=text())
    assert (status, of_bucket.code, of_session.status) == (400, "MalformedPolicy", 400)
    for message in (refusal["error"], of_bucket.text("Detail"), of_session.body.decode().replace("&quot;", '"')):
        assert item in message
        assert 'in statement 2 (Sid "Two")' in message
    assert site.root.status("GET", bucket, query={"policy": ""}) == 404


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        (BOM + b'\n\n{"Statement": [\n{"Effect": "Allow",}\n]}', "line 4"),
        (b'{"Statement": []}\n]', "line 2"),
        (b"\n// comment\n{}", "line 2"),
        (document(allow("*")).encode("utf-16"), "UTF-16"),
    ],
)
def test_a_file_that_is_no_json_is_rejected_with_the_cause(site, content, expected):
    status, refusal = site.admin("/access/policy?name=never", content)
    assert status == 400
    assert expected in refusal["error"]


def test_the_tls_version_is_that_of_the_connection(new_server, tmp_path):
    authority = Authority(tmp_path)
    certificate, key = authority.give("host", 1)
    server = new_server(flags=["--tls-cert", str(certificate), "--tls-key", str(key)])
    server.scheme, server.ca = "https", authority.certificate
    s3 = server.start().client(signature_version="s3v4")
    s3.create_bucket(Bucket="bucket")
    s3.put_object(Bucket="bucket", Key="k")
    statement = for_all(deny("GetObject", "bucket/*"), "NumericLessThan", "s3:TlsVersion", 1.3)
    s3.put_bucket_policy(Bucket="bucket", Policy=document(statement))
    url = s3.generate_presigned_url("get_object", {"Bucket": "bucket", "Key": "k"})
    for version, status in ((ssl.TLSVersion.TLSv1_2, 403), (ssl.TLSVersion.TLSv1_3, 200)):
        with urllib3.PoolManager(ca_certs=str(server.ca), ssl_maximum_version=version) as pool:
            assert pool.request("GET", url).status == status
