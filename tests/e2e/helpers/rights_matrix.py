"""Generated MinIO policies, and a matrix of requests whose outcomes do not depend on each other."""

import base64
import contextlib
import hashlib
import http.client
import json
import urllib.parse

from helpers.objects import set_versioning
from helpers.wire import encode_path, encode_query

ARN = "arn:aws:s3:::"
TAGS = "<Tagging><TagSet><Tag><Key>team</Key><Value>a</Value></Tag></TagSet></Tagging>"
LIFECYCLE = (
    "<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>none</Prefix></Filter>"
    "<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>"
)
FOLDERS = ("", "home/", "x-logs/")

OBJECT_ACTIONS = """GetObject GetObject PutObject PutObject DeleteObject GetObjectVersion DeleteObjectVersion
    GetObjectTagging PutObjectTagging DeleteObjectTagging GetObjectVersionTagging PutObjectVersionTagging
    GetObjectAttributes GetObjectRetention AbortMultipartUpload ListMultipartUploadParts GetObject* *Object
    *Version""".split()
BUCKET_ACTIONS = """ListBucket ListBucket ListBucketVersions HeadBucket GetBucketLocation GetBucketPolicy
    PutBucketPolicy DeleteBucketPolicy PutBucketTagging PutLifecycleConfiguration DeleteBucket CreateBucket
    ListBucketMultipartUploads""".split()
WIDE_ACTIONS = "* * * * Get* Put* List* Delete* *Tagging".split()
RESOURCES = """* * app app/* app/* app/ app* app*/* ap? ap?/* app?* */* *-logs *-logs/* web-logs web-logs/* *.txt
    app/home/* app/home app/home/*.txt */home/* app/a.txt app/${aws:username}/* app/${aws:userid}/*""".split()
CONDITIONS = [
    {"Bool": {"aws:SecureTransport": ["false"]}},
    {"IpAddress": {"aws:SourceIp": ["127.0.0.0/8"]}},
    {"NotIpAddress": {"aws:SourceIp": ["10.0.0.0/8"]}},
    {"StringLike": {"aws:userid": ["*1", "*3", "*5", "*7"]}},
    {"StringEquals": {"aws:principaltype": ["User"]}},
    {"StringLike": {"aws:Referer": ["*"]}},
    {"StringNotLike": {"aws:Referer": ["http://site/*"]}},
    {"Null": {"aws:Referer": [True]}},
    {"ForAllValues:StringNotEquals": {"aws:Referer": ["http://site/a"]}},
]
CONDITIONS_OF = {
    "ListBucket": [
        {"StringLike": {"s3:prefix": ["home/*"]}},
        {"StringEquals": {"s3:prefix": ["", "home/"]}},
        {"StringNotLike": {"s3:prefix": ["home/*"]}},
        {"NumericNotEquals": {"s3:max-keys": ["5"]}},
        {"NumericLessThanEquals": {"s3:max-keys": ["5"]}},
    ],
    "GetObject": [
        {"StringEquals": {"s3:ExistingObjectTag/team": ["a"]}},
        {"Null": {"s3:versionid": [True]}},
    ],
    "PutObject": [
        {"StringEquals": {"s3:RequestObjectTag/team": ["a"]}},
        {"Null": {"s3:x-amz-storage-class": [True]}},
    ],
}


def generate_statement(random, effect):
    statement = {"Effect": effect}
    pool = random.choice([OBJECT_ACTIONS, BUCKET_ACTIONS, WIDE_ACTIONS, WIDE_ACTIONS, OBJECT_ACTIONS + BUCKET_ACTIONS])
    actions = set(random.choices(pool, k=random.randint(1, 3)))
    if (kind := random.random()) < 0.12:
        statement["Condition"] = random.choice(CONDITIONS)
    elif kind < 0.27:
        action = random.choice(list(CONDITIONS_OF))
        statement["Condition"] = random.choice(CONDITIONS_OF[action])
        actions = {random.choice([action, action, "*"])}
    statement["Action"] = sorted(f"s3:{action}" for action in actions)  # this MinIO cannot export NotAction
    resources = sorted({ARN + pattern for pattern in random.choices(RESOURCES, k=random.randint(1, 3))})
    statement["NotResource" if random.random() < 0.1 else "Resource"] = resources
    return statement


def generate_policy(random):
    """A third allow everything, so that their Deny statements decide."""
    everything = {"Effect": "Allow", "Action": ["s3:*"], "Resource": [ARN + "*"]}
    if random.random() < 1 / 3:
        return [everything, *(generate_statement(random, "Deny") for _ in range(random.randint(1, 2)))]
    effects = ["Allow", *random.choices(["Allow", "Allow", "Deny"], k=random.randint(0, 2))]
    return [generate_statement(random, effect) for effect in effects]


def generate_bucket_policy(random, bucket):
    """MinIO requires each action of these to fit a resource."""

    def statement(effect):
        on_objects = random.random() < 0.6
        actions = [action for action in (OBJECT_ACTIONS if on_objects else BUCKET_ACTIONS) if "Policy" not in action]
        ends = random.choices(["/*", "/*", "/home/*", "/home", "/*.txt"], k=2) if on_objects else [""]
        return {
            "Effect": effect,
            "Principal": {"AWS": ["*"]},
            "Action": sorted({f"s3:{action}" for action in random.choices(actions, k=3)}),
            "Resource": sorted({ARN + bucket + end for end in ends}),
        } | ({"Condition": random.choice(CONDITIONS[:3] + CONDITIONS[5:])} if random.random() < 0.2 else {})

    return [statement("Allow"), statement("Allow"), statement(random.choice(["Allow", "Allow", "Deny"]))]


def fill(s3, bucket, users=(), versioned=True):
    """The objects precede versioning, so that both servers know them by the version id "null"."""
    s3.create_bucket(Bucket=bucket)
    for folder in FOLDERS:
        s3.put_object(Bucket=bucket, Key=f"{folder}a.txt", Body=b"x", Tagging="team=a")
        s3.put_object(Bucket=bucket, Key=f"{folder}b", Body=b"x")
    for key in ("home/", *(f"{user}/b" for user in users)):
        s3.put_object(Bucket=bucket, Key=key, Body=b"")
    if versioned:
        set_versioning(s3, bucket, "Enabled")


def bucket_requests(bucket):
    inert = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": f"{ARN}{bucket}/none"}
    for query in ("list-type=2", "prefix=", "prefix=home/&max-keys=5", "versions", "uploads", "location"):
        yield "GET", None, query, {}, ""
    for query in ("policy", "acl", "website", "tagging", "lifecycle", "versioning", "encryption", "notification"):
        yield "GET", None, query, {}, ""
    for method in ("HEAD", "PUT", "DELETE"):
        yield method, None, "", {}, ""
    yield "PUT", None, "tagging", {}, TAGS
    yield "PUT", None, "lifecycle", {}, LIFECYCLE
    yield "PUT", None, "acl", {"x-amz-acl": "private"}, ""
    yield "PUT", None, "policy", {}, json.dumps({"Version": "2012-10-17", "Statement": [inert]})
    yield "DELETE", None, "policy", {}, ""


def object_requests(bucket, folder):
    tagged, plain, new = f"{folder}a.txt", f"{folder}b", f"{folder}new.txt"
    for version in ("", "&versionId=null"):
        yield "GET", tagged, version, {}, ""
        yield "GET", tagged, "tagging" + version, {}, ""
        yield "PUT", tagged, "tagging" + version, {}, TAGS
        yield "DELETE", plain, "tagging" + version, {}, ""
        yield "DELETE", f"{folder}gone", version, {}, ""
    yield "HEAD", plain, "", {"x-forwarded-for": "10.1.1.1"}, ""
    yield "HEAD", plain, "", {"referer": "http://site/a"}, ""
    yield "GET", plain, "attributes", {"x-amz-object-attributes": "ETag"}, ""
    yield "GET", plain, "acl", {}, ""
    yield "PUT", plain, "acl", {"x-amz-acl": "private"}, ""
    yield "GET", plain, "retention", {}, ""
    yield "PUT", new, "", {"x-amz-storage-class": "STANDARD"}, "x"
    yield "PUT", new, "", {"x-amz-tagging": "team=a"}, "x"
    yield "PUT", new, "", {"x-amz-copy-source": f"/{bucket}/{plain}"}, ""
    yield "POST", new, "uploads", {"x-amz-tagging": "team=a"}, ""


def requests(bucket, folders, user=None):
    """Each is (bucket, method, key, query, headers, body)."""
    rows = [*bucket_requests(bucket), *(row for folder in folders for row in object_requests(bucket, folder))]
    rows += [("GET", key, "", {}, "") for key in ["home/", *([f"{user}/b"] if user else [])]]
    return [(bucket, *row) for row in rows]


def allowed(url, signer, rows):
    """For each request, whether it passes authorization. Without a signer, they are anonymous."""
    host, outcomes = url.removeprefix("http://"), []
    with contextlib.closing(http.client.HTTPConnection(host, timeout=120)) as connection:
        for bucket, method, key, query, headers, text in rows:
            path, pairs, body = encode_path(bucket, key), urllib.parse.parse_qsl(query, True), text.encode()
            headers = headers | {"host": host, "content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()}
            if signer is not None:
                headers = signer.sign(method, path, pairs, headers, hashlib.sha256(body).hexdigest())
            connection.request(method, path + ("?" + encode_query(pairs) if pairs else ""), body, headers)
            response = connection.getresponse()
            document = response.read()
            assert response.status < 500, (method, path, query, document)
            assert response.status != 403 or method == "HEAD" or b"AccessDenied" in document, document
            outcomes.append(response.status != 403)
            connection.close()  # as MinIO does after some requests, without saying so
    return outcomes
