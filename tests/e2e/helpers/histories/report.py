"""Whether a line of the import's report accounts for a request that Shale refuses and MinIO allowed."""

import re
import urllib.parse
from fnmatch import fnmatchcase

# By subresource: the end of the operation's name, then those of other actions that either server consults.
OF_BUCKETS = {
    "location": "BucketLocation",
    "policy": "BucketPolicy",
    "acl": "BucketAcl BucketPolicy",
    "website": "BucketWebsite BucketPolicy",
    "tagging": "BucketTagging",
    "lifecycle": "LifecycleConfiguration",
    "versioning": "BucketVersioning",
    "encryption": "EncryptionConfiguration",
    "notification": "BucketNotification",
    "object-lock": "BucketObjectLockConfiguration",
}
OF_OBJECTS = {
    "tagging": "ObjectTagging",
    "attributes": "ObjectAttributes Object",
    "acl": "ObjectAcl BucketPolicy",
    "retention": "ObjectRetention",
    "legal-hold": "ObjectLegalHold",
}
OF_HEADERS = {
    "x-amz-copy-source": "CopyObject GetObject GetObjectTagging",
    "x-amz-tagging": "PutObjectTagging",
    "x-amz-object-lock-legal-hold": "PutObjectLegalHold PutObjectRetention",
    "x-amz-object-lock-mode": "PutObjectRetention",
    "x-amz-bypass-governance-retention": "BypassGovernanceRetention",
}
LISTINGS = {"versions": "ListObjectVersions ListBucketVersions ListBucket", "uploads": "ListBucketMultipartUploads"}
ON_BUCKET = {"GET": "ListBucket", "HEAD": "HeadBucket ListBucket", "PUT": "CreateBucket", "DELETE": "DeleteBucket"}
ON_BUCKET["POST"] = "DeleteObjects DeleteObject"
ON_BUCKET["SHOW"] = "ListBuckets ListAllMyBuckets ListBucket GetBucketLocation"
VERBS = {"GET": "Get", "HEAD": "Get", "PUT": "Put", "POST": "Put", "DELETE": "Delete"}


def names_of(row):
    """The names of a request's operation and actions."""
    if row.bucket is None:
        return ["GetPolicy" if row.method == "GET" else "CreatePolicy"]
    subresource = next(iter(urllib.parse.parse_qs(row.query, True)), "")
    if subresource == "uploadId":
        return ["ListParts", "ListMultipartUploadParts"] if row.method == "GET" else ["AbortMultipartUpload"]
    if ends := OF_OBJECTS.get(subresource, "Object") if row.key else OF_BUCKETS.get(subresource):
        names = [VERBS[row.method] + end for end in ends.split()]
    else:
        names = LISTINGS.get(subresource, ON_BUCKET[row.method]).split()
    names += [name for header in row.headers for name in OF_HEADERS.get(header, "").split()]
    # In MinIO, s3:GetObjectVersion also allows reading the current version.
    if "versionid" in repr(row).lower() or "GetObject" in names:
        names += [name.replace("Object", "ObjectVersion") for name in names]
    return names


def covers(statement, row):
    def matches(action, field):
        return any(fnmatchcase(action, pattern) for pattern in statement.get(field, []))

    actions = [f"{'s3' if row.bucket else 'admin'}:{name}" for name in names_of(row)]
    return any(matches(action, "Action") and not matches(action, "NotAction") for action in actions)


def explains(line, population, identity, row):
    """The line must be about a source of the identity's rights, and whatever else it names must fit the request."""
    subject, _, text = line.strip().partition(": ")
    name = re.sub("^(policy|group|user|key) ", "", subject)
    statements = population.statements.get(name, [])
    if "upload with a legal hold" in text:
        return name == row.bucket and "x-amz-object-lock-legal-hold" in row.headers
    if name == row.bucket and identity.kind != "anonymous":
        return "applies to signed" in text and any(one["Effect"] == "Deny" and covers(one, row) for one in statements)
    if name != row.bucket and name not in identity.sources:
        return False
    if re.search("not imported|imported as disabled|placeholder", text):
        return True
    if "anonymous clients can no longer" in text:
        return row.query == "policy"
    if "OpenID sign-in" in text:
        return False  # it must not excuse the requests that its statement covers
    if "ACLs of objects" in text:
        return bool(row.key) and row.query == "acl"
    if named := re.search(r"(?:can refuse |; add s3:)([A-Z]\w+)", text):
        return named[1] in names_of(row)
    number = re.search(r"statement (\d+)", text)
    if "final slash" in text and not (row.key or "").endswith("/"):
        return False
    if "--trusted-proxy" in text and "x-forwarded-for" not in row.headers:
        return False
    return bool(number and statements) and covers(statements[int(number[1]) - 1], row)
