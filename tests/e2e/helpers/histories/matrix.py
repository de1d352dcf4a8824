"""Requests whose access decisions do not depend on each other, and the objects that they need."""

import json
import re
import typing

from helpers import rights_matrix
from helpers.minio_process import statement

from .client import Fault, must, xml
from .identities import PUBLIC, SUBJECTS, USERS, document

FOLDERS = {"app": ["", "home/"], "web-logs": [""], PUBLIC: ["", "home/"]}
VAULT = "app-vault"
RETAINED = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": "2099-01-01T00:00:00Z"}
SAMPLE = 24


class Request(typing.NamedTuple):
    bucket: str | None  # None for the admin API, where `key` is the route
    method: str
    key: str | None
    query: str = ""
    headers: dict = {}
    body: str = ""

    def __str__(self):
        target = f"/{self.bucket or 'minio/admin/v3'}/{self.key or ''}?{self.query.lstrip('&')}".rstrip("?")
        return " ".join([self.method, target, *self.headers, *["(a version)"] * ("VersionId" in self.body)])


# Whether ListBuckets shows the bucket.
VISIBILITY = [Request(bucket, "SHOW", None) for bucket in [*FOLDERS, VAULT]]


def fill(root):
    """The objects precede versioning, so that both servers know them by the version id "null"."""
    for bucket, folders in FOLDERS.items():
        must(root.s3("PUT", bucket))
        for folder in folders:
            must(root.s3("PUT", bucket, f"{folder}a.txt", (), {"x-amz-tagging": "team=a"}, b"x"))
            must(root.s3("PUT", bucket, f"{folder}b", body=b"x"))
        for key in ["home/", *(f"{name}/b" for name in USERS + SUBJECTS if bucket == "app")]:
            must(root.s3("PUT", bucket, key))
        must(root.set_versioning(bucket, "Enabled"))
    must(root.s3("PUT", VAULT, headers={"x-amz-bucket-object-lock-enabled": "true"}))
    must(root.s3("PUT", VAULT, "b", body="x"))


def all_requests():
    for bucket, folders in FOLDERS.items():
        for row in map(Request._make, rights_matrix.requests(bucket, folders)):
            if (bucket, row.query) != (PUBLIC, "policy") or row.method == "GET":  # that policy must stay
                yield row
        for version in ({}, {"VersionId": "null"}):
            yield Request(bucket, "POST", None, "delete", {}, xml("Delete", xml("Object", Key="gone", **version)))
        yield Request(bucket, "PUT", None, "versioning", {}, xml("VersioningConfiguration", Status="Enabled"))
    yield Request("web-logs", "PUT", "new.txt", "", {"x-amz-copy-source": "/app/b?versionId=null"})
    yield Request(VAULT, "GET", None, "object-lock")
    yield Request(VAULT, "GET", "b", "legal-hold")
    yield Request(VAULT, "PUT", "b", "legal-hold", {}, xml("LegalHold", Status="OFF"))
    yield Request(VAULT, "PUT", "new.txt", "", {"x-amz-object-lock-legal-hold": "ON"}, "x")
    retention = xml("Retention", Mode="GOVERNANCE", RetainUntilDate="2099-01-01T00:00:00Z")
    yield Request(VAULT, "PUT", "b", "retention", {}, retention)
    yield Request(VAULT, "PUT", "new.txt", "", RETAINED, "x")
    yield Request(VAULT, "DELETE", "kept", "versionId=", {"x-amz-bypass-governance-retention": "true"})
    for method, query in (("GET", "uploadId="), ("PUT", "partNumber=1&uploadId="), ("DELETE", "uploadId=")):
        yield Request("app", method, "home/parts.txt", query)
    yield Request(None, "GET", "info-canned-policy", "name=writeonly")


def draw_requests(random, identity, is_oldest):
    """The requests that matter most, and a sample of the others."""
    # The oldest MinIO has no GetObjectAttributes, and takes it for GetObject.
    rows = [row for row in all_requests() if not (is_oldest and row.query == "attributes")]
    if identity.kind == "anonymous":
        rows.remove(Request(PUBLIC, "PUT", None))  # a bucket that has a policy cannot be created on either server
        return [row for row in rows if row.bucket == PUBLIC or random.random() < 0.05]
    unused = json.dumps(document([statement("Allow", "s3:GetObject", "none/*")]))
    return [
        Request("app", "GET", f"{identity.home}/b"),
        Request("app", "GET", f"{random.choice(USERS + SUBJECTS)}/b"),
        Request("app", "PUT", f"{identity.home}/new.txt", body="x"),
        Request("app", "DELETE", f"{identity.home}/gone", "versionId=null"),
        Request("app", "GET", None, f"list-type=2&prefix={identity.home}/"),
        Request(None, "PUT", "add-canned-policy", "name=unused", body=unused),
        *VISIBILITY,
        *random.sample(rows, SAMPLE),
    ]


def decide(root, client, row):
    """The status of the response, which is 403 for every kind of refusal. Root creates what an empty id stands for."""
    if client is None:
        return 403
    if row.query.endswith("uploadId="):
        row = row._replace(query=row.query + must(root.s3("POST", row.bucket, row.key, "uploads")).text("UploadId"))
    elif row.query.endswith("versionId="):
        created = must(root.s3("PUT", row.bucket, row.key, (), RETAINED, "x"))
        row = row._replace(query=row.query + created.headers["x-amz-version-id"])
    if row.bucket is None:
        response = client.admin(row.method, row.key, row.query, json.loads(row.body or "null"))
    elif row in VISIBILITY:
        response = client.send("GET", "/")
        if response.status == 200 and xml("Name", row.bucket).encode() not in response.body:
            return 403
    else:
        response = client.s3(row.method, row.bucket, row.key, row.query, row.headers, row.body)
    if response.status >= 500 or b"SignatureDoesNotMatch" in response.body:
        raise Fault(f"{row}: {response.headers.get('server')} responds {response.status} {response.body[:300]!r}")
    return 403 if re.search(b"<Code>AccessDenied<|WORM protected", response.body) else response.status
