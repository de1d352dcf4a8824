"""Users with narrow policies can work, and Deny statements reach the callers and effects that they name."""

import concurrent.futures
import hashlib
import json
import os
import shutil
import subprocess
import time

import pytest
import urllib3
from helpers.access_site import ACCOUNT, ETAG, UNTIL, Request, allow, deny, document, running_site, tagging
from helpers.names import unique
from helpers.proxies import free_address
from helpers.web_identity import ISSUER_FLAGS
from helpers.wire import eventually


@pytest.fixture(scope="module", params=[1, pytest.param(3, marks=pytest.mark.full)], ids=["one_host", "three_hosts"])
def site(request, tmp_path_factory, provider):
    flags = (*ISSUER_FLAGS, "--web-identity-keys", str(provider.path))
    yield from running_site(tmp_path_factory.mktemp("privilege"), request.param, flags)


@pytest.fixture
def bucket(site):
    name = site.bucket()
    site.root.must("PUT", name, "k", body="x")
    return name


def when(operator, key, value):
    return {"Condition": {operator: {key: value}}}


# --- uploads ---


def upload_in_parts(user, bucket, key, headers):
    """The statuses of the three steps."""
    created = user.send(Request("POST", bucket, key, {"uploads": ""}, headers))
    if created.status != 200:
        return [created.status]
    upload = {"uploadId": created.text("UploadId")}
    parts = (
        f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{ETAG}</ETag></Part></CompleteMultipartUpload>"
    )
    return [
        200,
        user.status("PUT", bucket, key, upload | {"partNumber": "1"}, body="x"),
        user.status("POST", bucket, key, upload, body=parts),
    ]


@pytest.mark.parametrize("acl", ["private", "bucket-owner-full-control"])
def test_an_acl_that_grants_nothing_needs_no_permission(site, bucket, acl):
    user = site.user(allow("PutObject GetObject", f"{bucket}/*"), deny("PutObjectAcl"))
    headers = {"x-amz-acl": acl}
    assert user.status("PUT", bucket, "put", headers=headers) == 200
    assert user.status("PUT", bucket, "copy", headers=headers | {"x-amz-copy-source": f"{bucket}/k"}) == 200
    assert user.send(Request("POST", bucket, "form", headers={"acl": acl}), "form").status == 204
    assert upload_in_parts(user, bucket, "parts", headers) == [200] * 3


@pytest.mark.parametrize(
    ("key", "value", "header", "sent"),
    [
        ("s3:x-amz-acl", "bucket-owner-full-control", "x-amz-acl", "bucket-owner-full-control"),
        ("s3:x-amz-storage-class", "STANDARD", "x-amz-storage-class", "STANDARD"),
        ("s3:x-amz-storage-class", "GLACIER", "x-amz-storage-class", "GLACIER"),
        ("s3:RequestObjectTag/team", "red", "x-amz-tagging", "team=red"),
    ],
)
def test_a_required_header_is_sent_only_when_an_upload_is_created(site, bucket, key, value, header, sent):
    for user in (
        site.user(allow("PutObject PutObjectTagging", **when("StringEquals", key, value))),
        site.user(allow("*"), deny("PutObject", **when("StringNotEquals", key, value))),
    ):
        assert upload_in_parts(user, bucket, "parts", {header: sent}) == [200] * 3
        assert upload_in_parts(user, bucket, "parts", {}) == [403]


def test_a_user_limited_to_private_uploads_cannot_write_into_a_public_one(site):
    bucket = site.bucket(acls=True)
    upload = site.root.must("POST", bucket, "k", {"uploads": ""}, {"x-amz-acl": "public-read"}).text("UploadId")
    user = site.user(allow("PutObject", **when("StringEquals", "s3:x-amz-acl", "private")))
    assert user.status("PUT", bucket, "k", {"uploadId": upload, "partNumber": "1"}, {"x-amz-acl": "private"}) == 403


def test_a_user_limited_to_one_class_cannot_write_into_an_upload_of_another(site, bucket):
    upload = site.root.must("POST", bucket, "k", {"uploads": ""}, {"x-amz-storage-class": "GLACIER"}).text("UploadId")
    user = site.user(allow("PutObject", **when("StringEquals", "s3:x-amz-storage-class", "STANDARD")))
    assert user.status("PUT", bucket, "k", {"uploadId": upload, "partNumber": "1"}) == 403


def test_a_value_that_the_operation_ignores_satisfies_no_condition(site, bucket):
    tagged = when("StringEquals", "s3:RequestObjectTag/team", "red")
    user = site.user(allow("GetObject"), allow("PutObject PutObjectTagging", **tagged))
    copy = {"x-amz-copy-source": f"{bucket}/k", "x-amz-tagging": "team=red"}
    assert user.status("PUT", bucket, "copy", headers=copy) == 403
    assert user.status("PUT", bucket, "copy", headers=copy | {"x-amz-tagging-directive": "REPLACE"}) == 200
    assert site.user(allow("GetObject PutObject")).status("PUT", bucket, "copy", headers=copy) == 403
    empty = "<Tagging><TagSet/></Tagging>"
    assert user.status("PUT", bucket, "copy", {"tagging": ""}, {"x-amz-tagging": "team=red"}, empty) == 403
    user = site.user(allow("*"), deny("PutObject", **when("Null", "s3:x-amz-server-side-encryption", "true")))
    assert user.status("PUT", bucket, "plain", headers={"x-amz-server-side-encryption": ""}) == 403
    user = site.user(allow("*", **when("StringLike", "s3:prefix", "mine/*")))
    assert user.status("GET", bucket, "k", {"prefix": "mine/"}) == 403


# --- tags and locks ---


def test_a_copy_does_not_carry_tags_past_a_deny(site, bucket):
    site.root.must("PUT", bucket, "tagged", headers={"x-amz-tagging": "public=yes"})
    copy = {"x-amz-copy-source": f"{bucket}/tagged"}
    for denial in (
        deny("GetObjectTagging"),
        deny("PutObjectTagging"),
        deny("PutObject", **when("StringEquals", "s3:RequestObjectTag/public", "yes")),
    ):
        user = site.user(allow("*"), denial)
        assert user.status("PUT", bucket, "copy", headers=copy) == 403
        assert site.root.status("HEAD", bucket, "copy") == 404
        assert user.status("PUT", bucket, "bare", headers=copy | {"x-amz-tagging-directive": "REPLACE"}) == 200
    assert site.user(allow("GetObject PutObject")).status("PUT", bucket, "copy", headers=copy) == 200


def test_create_bucket_does_not_set_tags_past_a_deny(site):
    body = tagging("a", "b").replace("Tagging", "CreateBucketConfiguration").replace("TagSet", "Tags")
    name = unique("tagged")
    assert site.user(allow("*"), deny("PutBucketTagging")).status("PUT", name, body=body) == 403
    assert site.root.status("HEAD", name) == 404


def test_a_deny_hides_the_headers_that_report_tags_and_locks(site):
    bucket = site.bucket(locks=True)
    lock = {"mode": "GOVERNANCE", "retain-until-date": UNTIL, "legal-hold": "ON"}
    headers = {f"x-amz-object-lock-{name}": value for name, value in lock.items()}
    site.root.must("PUT", bucket, "k", headers=headers | {"x-amz-tagging": "a=b"}, body="x")
    reported = {
        "GetObjectTagging": "x-amz-tagging-count",
        "GetObjectRetention": "x-amz-object-lock-mode",
        "GetObjectLegalHold": "x-amz-object-lock-legal-hold",
    }
    for action, hidden in reported.items():
        response = site.user(allow("GetObject"), deny(action)).must("GET", bucket, "k")
        assert [name for name in reported.values() if name not in response.headers] == [hidden]


@pytest.mark.full
def test_tags_are_those_of_the_object_that_is_returned(site, bucket):
    """The key is overwritten between the authorization and the read."""
    reader = site.user(allow("GetObject", **when("StringEquals", "s3:ExistingObjectTag/level", "open")))
    writer = site.hosts[0].client()

    def overwrite():
        for level in ["secret", "open"] * 100:
            writer.put_object(Bucket=bucket, Key="k", Body=level.encode(), Tagging=f"level={level}")

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writing = pool.submit(overwrite)
        while not writing.done():
            response = reader.send(Request("GET", bucket, "k"))
            assert response.status == 403 or response.body == b"open"
        writing.result()
    assert reader.must("GET", bucket, "k").body == b"open"


# --- missing keys ---

LISTERS = {
    "pattern": ({"StringLike": {"s3:prefix": "table/*"}}, 404, 404),
    "exact folder": ({"StringEquals": {"s3:prefix": "table/"}}, 404, 404),
    "one level": ({"StringEquals": {"s3:prefix": "table/", "s3:delimiter": "/"}}, 404, 403),
    "small pages": ({"StringLike": {"s3:prefix": "table/*"}, "NumericLessThan": {"s3:max-keys": 10}}, 404, 404),
    "elsewhere": ({"StringLike": {"s3:prefix": "mine/*"}}, 403, 403),
}


@pytest.mark.parametrize("name", LISTERS)
def test_a_missing_key_is_reported_only_where_the_user_can_list(site, bucket, name):
    condition, child, grandchild = LISTERS[name]
    user = site.user(allow("*Object*", f"{bucket}/*"), allow("ListBucket", bucket, Condition=condition))
    upload = {"uploadId": user.must("POST", bucket, "copy", {"uploads": ""}).text("UploadId"), "partNumber": "1"}
    for key, expected in (("table/none", child), ("table/deep/none", grandchild), ("other/none", 403)):
        copy = {"x-amz-copy-source": f"{bucket}/{key}"}
        for request in (
            Request("GET", bucket, key),
            Request("HEAD", bucket, key),
            Request("GET", bucket, key, {"prefix": "table/"}),
            Request("GET", bucket, key, {"attributes": ""}, {"x-amz-object-attributes": "ETag"}),
            Request("GET", bucket, key, {"acl": ""}),
            Request("GET", bucket, key, {"tagging": ""}),
            Request("PUT", bucket, key, {"tagging": ""}, body=tagging("a", "b")),
            Request("DELETE", bucket, key, {"tagging": ""}),
            Request("PUT", bucket, "copy", headers=copy),
            Request("PUT", bucket, "copy", upload, copy),
        ):
            assert user.send(request).status == expected, request


def test_a_missing_key_stays_hidden_under_a_deny_of_other_prefixes(site, bucket):
    user = site.user(allow("*"), deny("ListBucket", **when("StringNotLike", "s3:prefix", "mine/*")))
    assert [user.status("GET", bucket, key) for key in ("mine/none", "other/none")] == [404, 403]


# --- ListBuckets ---


def listed(caller, **query):
    return caller.must("GET", query=query).all("Buckets/Bucket/Name")


def test_list_buckets_shows_what_the_user_can_access(site):
    stems = ("whole", "prefix", "objects", "shared", "granted", "denied", "elsewhere", "hidden")
    names = {stem: site.bucket(stem, acls=True) for stem in stems}
    user = site.user(
        allow("*", names["whole"], f"{names['whole']}/*", names["denied"], f"{names['denied']}/*"),
        allow("ListBucket", names["prefix"], **when("StringLike", "s3:prefix", "${aws:username}/*")),
        allow("GetObject", f"{names['objects']}/reports/*"),
        allow("ListBucket", names["elsewhere"], **when("IpAddress", "aws:SourceIp", "192.0.2.0/24")),
        allow("PutObject", "*"),
        deny("*", f"{names['objects']}/reports/secret/*"),
    )
    principal = {"Principal": {"AWS": user.name}}
    site.set_policy(names["shared"], allow("ListBucket", names["shared"], **principal))
    site.set_policy(names["denied"], deny("*", names["denied"], f"{names['denied']}/*", **principal))
    site.root.must("PUT", names["granted"], query={"acl": ""}, headers={"x-amz-grant-read": f"id={user.name}"})
    assert listed(user) == sorted(names[stem] for stem in stems[:5])
    assert listed(user, prefix="hidden") == []
    narrow = user.session(Policy=document(allow("*", names["whole"], names["hidden"])))
    assert listed(narrow) == [names["whole"]]
    assert set(listed(site.user(allow("ListAllMyBuckets")))) >= set(names.values())
    assert site.user(allow("*", names["whole"]), deny("ListAllMyBuckets")).status("GET") == 403
    assert site.user().status("GET") == 403
    assert site.user(allow("PutObject")).status("GET") == 403


@pytest.mark.parametrize("size", [1, 2, 3])
def test_list_buckets_pages_skip_hidden_buckets(site, size):
    stem = unique("paged")
    names = [site.bucket(f"{stem}-{letter}") for letter in "abcdefg"]
    visible = [names[1], names[2], names[5]]
    user = site.user(allow("ListBucket", *visible))
    pages, query = [], {"max-buckets": str(size)}
    for _ in names:
        response = user.must("GET", query=query)
        pages.append(response.all("Buckets/Bucket/Name"))
        if (token := response.text("ContinuationToken")) is None:
            break
        query["continuation-token"] = token
    assert pages == [visible[start : start + size] for start in range(0, 3, size)]


# --- principals ---


@pytest.fixture
def callers(site, provider):
    """One user in every form, a user who is named like the session, and root."""
    user, namesake = site.user(allow("*")), site.user(allow("*"))
    assert site.admin(f"/access/user?name={user.name}&subjects=pod")[0] == 200
    web = {"RoleArn": f"arn:aws:iam::{ACCOUNT}:role/{user.name}", "WebIdentityToken": provider.token(sub="pod")}
    return {
        "key": user,
        "token": user.session("GetSessionToken"),
        "role": user.session(RoleSessionName=namesake.name),
        "web": user.session("AssumeRoleWithWebIdentity", RoleSessionName="pod", **web),
        "namesake": namesake,
        "root": site.root,
    }


def identity(caller, field):
    return caller.sts("GetCallerIdentity").text(f"GetCallerIdentityResult/{field}")


def test_a_deny_reaches_the_callers_that_it_names(site, bucket, callers):
    user = callers["key"]
    iam = f"arn:aws:iam::{ACCOUNT}:"
    everybody, all_forms = " ".join(callers), "key token role web"
    for element, denied in (
        ({"Principal": {"AWS": f"{iam}root"}}, everybody),
        ({"Principal": {"AWS": ACCOUNT}}, everybody),
        ({"Principal": {"AWS": "123456789012"}}, everybody),
        ({"Principal": {"AWS": f"{iam}user/{user.name}"}}, all_forms),
        ({"Principal": {"AWS": f"{iam}role/{user.name}"}}, all_forms),
        ({"Principal": {"AWS": identity(callers["role"], "Arn")}}, "role"),
        ({"Principal": {"AWS": identity(callers["web"], "Arn")}}, "web"),
        ({"NotPrincipal": {"AWS": [f"{iam}root", user.name]}}, "namesake"),
        ({"Principal": {"Service": "logging.s3.amazonaws.com"}}, ""),
        (when("StringEquals", "aws:userid", identity(user, "UserId")), "key token role"),
        (when("StringEquals", "aws:userid", identity(callers["web"], "UserId")), "web"),
        (when("StringLike", "aws:userid", f"{user.name}:*"), "role web"),
        (when("StringEquals", "aws:username", user.name), all_forms),
        (when("ArnEquals", "aws:PrincipalArn", f"{iam}user/{user.name}"), all_forms),
        (when("ArnEquals", "aws:PrincipalArn", f"{iam}role/{user.name}"), "role web"),
        (when("ArnNotLike", "aws:PrincipalArn", f"{iam}*/{user.name}"), "namesake root"),
        (when("StringEquals", "aws:PrincipalType", "User"), f"{all_forms} namesake"),
        (when("StringEquals", "aws:PrincipalType", "AssumedRole"), "role web"),
        (when("Bool", "aws:MultiFactorAuthPresent", "false"), "token role web"),
        (when("BoolIfExists", "aws:MultiFactorAuthPresent", "false"), everybody),
        (when("DateLessThan", "aws:TokenIssueTime", int(time.time()) + 60), "token role web"),
        (when("DateLessThan", "aws:TokenIssueTime", int(time.time()) - 1800), ""),
        (when("StringNotEquals", "aws:PrincipalOrgID", "o-example"), everybody),
        (when("StringEquals", "aws:userid", "${aws:username}"), ""),
    ):
        principal = {"Principal": "*"} if "Condition" in element else {}
        site.set_policy(bucket, deny("GetObject", f"{bucket}/*", **principal, **element))
        statuses = {name: caller.status("GET", bucket, "k") for name, caller in callers.items()}
        assert statuses == {name: 403 if name in denied.split() else 200 for name in callers}, element


def test_an_allow_reaches_only_the_callers_that_it_names(site, bucket):
    user, namesake = site.user(), site.user()
    response = user.sts("AssumeRole", RoleSessionName=namesake.name)
    arn, role_id = (response.text(f"AssumeRoleResult/AssumedRoleUser/{name}") for name in ("Arn", "AssumedRoleId"))
    callers = {
        "key": user,
        "token": user.session("GetSessionToken"),
        "role": user.session(RoleSessionName=namesake.name),
        "other role": user.session(RoleSessionName="other"),
        "namesake": namesake,
    }
    for element, allowed in (
        ({"Principal": {"AWS": arn}}, ["role"]),
        ({"Principal": {"AWS": f"arn:aws:iam::{ACCOUNT}:root"}}, []),
        ({"Principal": "*", **when("StringEquals", "aws:userid", role_id)}, ["role"]),
        ({"Principal": "*", **when("StringEquals", "aws:userid", user.access_key)}, ["key", "token"]),
    ):
        site.set_policy(bucket, allow("GetObject", f"{bucket}/*", **element))
        assert [name for name, caller in callers.items() if caller.status("GET", bucket, "k") == 200] == allowed, (
            element
        )


def test_assume_role_can_be_denied(site):
    user = site.user(allow("*"), deny("sts:AssumeRole", Resource="*"))
    assert user.sts("AssumeRole").status == 403
    assert user.sts("GetSessionToken").status == 200
    user = site.user(deny("sts:AssumeRole", Resource="arn:aws:iam::*:role/admin"))
    statuses = [
        user.sts("AssumeRole", RoleArn=f"arn:aws:iam::{ACCOUNT}:role/{role}").status for role in ("admin", "job")
    ]
    assert statuses == [403, 200]


@pytest.mark.parametrize(
    ("condition", "denied", "allowed"),
    [
        (("NumericGreaterThan", "sts:DurationSeconds", 900), {}, {"DurationSeconds": "900"}),
        (("StringNotEquals", "sts:ExternalId", "partner"), {}, {"ExternalId": "partner"}),
        (("StringLike", "sts:RoleSessionName", "admin*"), {"RoleSessionName": "admin-1"}, {"RoleSessionName": "job"}),
        (("StringEquals", "sts:SourceIdentity", "bob"), {"SourceIdentity": "bob"}, {}),
    ],
)
def test_a_deny_of_assume_role_sees_its_parameters(site, condition, denied, allowed):
    user = site.user(deny("sts:AssumeRole", Resource="*", **when(*condition)))
    assert [user.sts("AssumeRole", **parameters).status for parameters in (denied, allowed)] == [403, 200]


# --- a real client ---


@pytest.mark.skipif(shutil.which("docker-registry") is None, reason="docker-registry is not installed")
def test_docker_registry_pushes_and_pulls(site, bucket, tmp_path):
    """With the actions that the registry's manual lists, which do not include s3:PutObjectAcl."""
    user = site.user(
        allow("ListBucket GetBucketLocation ListBucketMultipartUploads", bucket),
        allow("PutObject GetObject DeleteObject ListMultipartUploadParts AbortMultipartUpload", f"{bucket}/*"),
    )
    address = free_address()
    s3 = {"accesskey": user.access_key, "secretkey": user.secret_key, "region": "us-east-1", "bucket": bucket}
    s3 |= {"regionendpoint": site.hosts[-1].url, "secure": False}
    config = tmp_path / "registry.yml"
    config.write_text(json.dumps({"version": "0.1", "storage": {"s3": s3}, "http": {"addr": address}}))
    pool = urllib3.PoolManager(timeout=120)
    base = f"http://{address}/v2/app"

    def is_up():
        try:
            return pool.request("GET", f"http://{address}/v2/", retries=False).status == 200
        except urllib3.exceptions.HTTPError:
            return False

    def push(blob, media_type):
        digest = f"sha256:{hashlib.sha256(blob).hexdigest()}"
        response = pool.request("POST", f"{base}/blobs/uploads/")
        assert response.status == 202, response.data
        response = pool.request("PATCH", response.headers["location"], body=blob)
        assert response.status == 202, response.data
        response = pool.request("PUT", f"{response.headers['location']}&digest={digest}")
        assert response.status == 201, response.data
        return {"mediaType": f"application/vnd.oci.image.{media_type}", "size": len(blob), "digest": digest}

    with (tmp_path / "registry.log").open("w") as log:
        registry = subprocess.Popen(
            ["docker-registry", "serve", config], stdout=log, stderr=log, env={"PATH": os.environ["PATH"]}
        )
    try:
        assert eventually(lambda: registry.poll() is not None or is_up(), 60)
        assert registry.poll() is None, (tmp_path / "registry.log").read_text()
        layer = hashlib.shake_128(b"layer").digest(300_000)
        manifest = {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json"}
        manifest |= {"config": push(b"{}", "config.v1+json"), "layers": [push(layer, "layer.v1.tar")]}
        kind = manifest["mediaType"]
        response = pool.request(
            "PUT", f"{base}/manifests/v1", body=json.dumps(manifest), headers={"content-type": kind}
        )
        assert response.status == 201, response.data
        assert pool.request("GET", f"{base}/manifests/v1", headers={"accept": kind}).json() == manifest
        assert pool.request("GET", f"{base}/blobs/{manifest['layers'][0]['digest']}").data == layer
    finally:
        registry.kill()
        registry.wait()
        pool.clear()
