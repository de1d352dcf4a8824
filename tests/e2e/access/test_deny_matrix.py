"""A Deny of each action and condition key blocks each way of sending the value, and nothing else.

The tables follow the Service Authorization Reference and "Required permissions for Amazon S3 API operations",
not the server's own table. The last test checks that they cover docs/reference/authorization.md.
"""

import dataclasses
import functools
import re

import pytest
from helpers.access_site import ACCOUNT, ETAG, UNTIL, Request, allow, deny, document, running_site, tagging
from helpers.names import unique
from helpers.server import ROOT

EVERYBODY = "http://acs.amazonaws.com/groups/global/AllUsers"
PERMISSIONS = {
    "read": "READ",
    "write": "WRITE",
    "read-acp": "READ_ACP",
    "write-acp": "WRITE_ACP",
    "full-control": "FULL_CONTROL",
}


def retention(mode):
    return f"<Retention><Mode>{mode}</Mode><RetainUntilDate>{UNTIL}</RetainUntilDate></Retention>"


def acl_document(permission):
    grantee = f'<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group"><URI>{EVERYBODY}</URI>'
    grant = f"<Grant>{grantee}</Grantee><Permission>{permission}</Permission></Grant>"
    owner = "<Owner><ID>OWNER</ID></Owner>"
    return f"<AccessControlPolicy>{owner}<AccessControlList>{grant}</AccessControlList></AccessControlPolicy>"


@dataclasses.dataclass(frozen=True)
class Value:
    """Something that a request sends: `matches` is a policy value that describes it, and `other` one that does not."""

    key: str
    matches: str
    other: str = "other"
    operator: str = "StringEquals"
    headers: dict = dataclasses.field(default_factory=dict)
    query: dict = dataclasses.field(default_factory=dict)
    body: str | None = None
    needs: tuple = ()  # actions beyond the operation's own
    versioned: bool = False
    status: int | None = None  # if the request is refused even when it is allowed
    on_source: bool = False


def header(name, value, **more):
    return Value(f"s3:{name}", value, headers={name: value}, **more)


# --- values ---

PLAIN = Value("aws:SourceIp", "127.0.0.0/8", "192.0.2.0/24", "IpAddress")
GLOBAL = [
    Value("aws:Referer", "http://a/", headers={"referer": "http://a/"}),
    Value("aws:UserAgent", "tool/1", headers={"user-agent": "tool/1"}),
    Value("aws:SecureTransport", "false", "true", "Bool"),
    Value("aws:CurrentTime", "2020-01-01T00:00:00Z", "2999-01-01T00:00:00Z", "DateGreaterThan"),
    Value("aws:EpochTime", "1", "99999999999", "NumericGreaterThan"),
    Value("aws:PrincipalAccount", ACCOUNT),
    Value("aws:PrincipalIsAWSService", "false", "true", "Bool"),
    Value("aws:ViaAWSService", "false", "true", "Bool"),
    Value("aws:RequestedRegion", "us-east-1"),
    Value("aws:ResourceAccount", ACCOUNT),
    Value("s3:ResourceAccount", ACCOUNT),
    Value("aws:ResourceTag/team", "red"),
    Value("s3:BucketTag/team", "red"),
    Value("s3:signatureversion", "AWS4-HMAC-SHA256", "AWS"),
    Value("s3:signatureAge", "0", "3600000", "NumericGreaterThanEquals"),
    Value("s3:authType", "AUTH_TYPE"),
    Value("s3:x-amz-content-sha256", "PAYLOAD", operator="StringLike"),
    Value("aws:SourceVpce", "true", "false", "Null"),
]
LISTING = [
    Value("s3:prefix", "a/", query={"prefix": "a/"}),
    Value("s3:prefix", ""),
    Value("s3:delimiter", "/", query={"delimiter": "/"}),
    Value("s3:max-keys", "10", "100", "NumericGreaterThan", query={"max-keys": "050"}),
]
EXISTING = [Value("s3:ExistingObjectTag/state", "old")]
VERSION = [
    *EXISTING,
    Value("s3:ExistingObjectTag/state", "old", versioned=True),
    Value("s3:VersionId", "VERSION", versioned=True),
]
SOURCE = [dataclasses.replace(value, on_source=True) for value in VERSION] + [
    Value("s3:x-amz-copy-source", "BUCKET/KEY"),
    Value("s3:x-amz-copy-source", "/BUCKET/KEY"),
    Value("s3:x-amz-copy-source", "BUCKET/KEY", headers={"x-amz-copy-source": "/BUCKET%2FKEY"}),
]
IF_MATCH = [Value("s3:if-match", f'"{ETAG}"', headers={"if-match": etag}) for etag in (ETAG, f'"{ETAG}"')]
CONDITIONAL = [*IF_MATCH, header("if-none-match", "*", status=412)]
STORAGE = [
    header("x-amz-storage-class", "STANDARD"),
    header("x-amz-website-redirect-location", "/elsewhere"),
    header("x-amz-server-side-encryption", "AES256"),
    header("x-amz-server-side-encryption-aws-kms-key-id", "key", status=400),
    header("x-amz-server-side-encryption-customer-algorithm", "AES256", status=400),
]


def acls(needs, with_body=False):
    def grant(name):
        return {f"x-amz-grant-{name}": f'uri="{EVERYBODY}"'}

    values = [
        header("x-amz-acl", "public-read", needs=needs),
        Value("s3:x-amz-acl", "public-read", "public-read-write", headers=grant("read"), needs=needs),
        Value("s3:x-amz-grant-read", f"uri={EVERYBODY}", headers={"x-amz-acl": "public-read"}, needs=needs),
    ]
    for name, permission in PERMISSIONS.items():
        values.append(Value(f"s3:x-amz-grant-{name}", f"uri={EVERYBODY}", headers=grant(name), needs=needs))
        if with_body:
            values.append(Value(f"s3:x-amz-grant-{name}", f'uri="{EVERYBODY}"', body=acl_document(permission)))
    return values + ([Value("s3:x-amz-acl", "public-read", body=acl_document("READ"))] if with_body else [])


def retentions(**sent):
    return [
        Value("s3:object-lock-mode", "COMPLIANCE", "GOVERNANCE", **sent),
        Value("s3:object-lock-retain-until-date", UNTIL, "2999-01-01T00:00:00Z", "DateGreaterThanEquals", **sent),
        Value("s3:object-lock-remaining-retention-days", "99", "100", "NumericGreaterThan", **sent),
    ]


def tags(names=("s3:RequestObjectTag", "s3:RequestObjectTagKeys"), **sent):
    return [
        Value(f"{names[0]}/state", "new", **sent),
        Value(names[1], "state", operator="ForAnyValue:StringEquals", **sent),
    ]


BUCKET_TAG_KEYS = ("aws:RequestTag", "aws:TagKeys")
LOCK_HEADERS = {"x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-retain-until-date": UNTIL}
RECORDED = [  # what an upload keeps for its parts
    *acls(("PutObjectAcl",)),
    *tags(headers={"x-amz-tagging": "state=new", "x-amz-tagging-directive": "REPLACE"}, needs=("PutObjectTagging",)),
    *retentions(headers=LOCK_HEADERS, needs=("PutObjectRetention",)),
    Value(
        "s3:object-lock-legal-hold", "ON", headers={"x-amz-object-lock-legal-hold": "ON"}, needs=("PutObjectLegalHold",)
    ),
    *EXISTING,
]
NEW_OBJECT = [*RECORDED, *STORAGE, header("x-amz-acl", "private"), header("x-amz-acl", "bucket-owner-full-control")]
OF_UPLOAD = [dataclasses.replace(value, needs=()) for value in RECORDED]
CREATES, CONTINUES = (
    Value("s3:ObjectCreationOperation", *pair, "Bool") for pair in (("true", "false"), ("false", "true"))
)
BYPASS = [
    dataclasses.replace(
        VERSION[2], headers={"x-amz-bypass-governance-retention": word}, needs=("BypassGovernanceRetention",)
    )
    for word in ("true", "TRUE")
]
NEW_BUCKET = [
    *(
        dataclasses.replace(value, headers=value.headers | {"x-amz-object-ownership": "ObjectWriter"})
        for value in acls(("PutBucketAcl", "PutBucketOwnershipControls"))
    ),
    header("x-amz-acl", "private"),
    header("x-amz-object-ownership", "ObjectWriter", needs=("PutBucketOwnershipControls",)),
    header("x-amz-bucket-namespace", "global"),
    dataclasses.replace(
        PLAIN,
        headers={"x-amz-bucket-object-lock-enabled": "True"},
        needs=("PutBucketObjectLockConfiguration", "PutBucketVersioning"),
    ),
    *(
        Value(
            "s3:LocationConstraint",
            "eu-west-1",
            body=f"<CreateBucketConfiguration><LocationConstraint>{name}</LocationConstraint></CreateBucketConfiguration>",
        )
        for name in ("eu-west-1", "EU")
    ),
    *tags(
        BUCKET_TAG_KEYS,
        body="<CreateBucketConfiguration><Tags><Tag><Key>state</Key><Value>new</Value></Tag></Tags></CreateBucketConfiguration>",
        needs=("TagResource",),
    ),
]

# --- operations ---


@dataclasses.dataclass(frozen=True)
class Operation:
    line: str  # the method, "bucket", "object" or "new", and the query
    actions: str
    values: list = dataclasses.field(default_factory=list)
    body: str = ""
    headers: dict = dataclasses.field(default_factory=dict)
    status: int | None = None


SETTINGS = {  # before the test, and what the test sets
    "tagging": (tagging("team", "red"), tagging("team", "blue")),
    "cors": [
        f"<CORSConfiguration><CORSRule><AllowedMethod>{method}</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule>"
        "</CORSConfiguration>"
        for method in ("GET", "PUT")
    ],
    "website": [
        f"<WebsiteConfiguration><IndexDocument><Suffix>{name}</Suffix></IndexDocument></WebsiteConfiguration>"
        for name in "ab"
    ],
    "lifecycle": [
        "<LifecycleConfiguration><Rule><ID>a</ID><Status>Enabled</Status><Filter/>"
        f"<Expiration><Days>{days}</Days></Expiration></Rule></LifecycleConfiguration>"
        for days in (1, 2)
    ],
    "policy": [document(allow("GetObject", f"BUCKET/{key}", Principal={"AWS": "nobody"})) for key in "ab"],
    "publicAccessBlock": [
        f"<PublicAccessBlockConfiguration><BlockPublicAcls>{flag}</BlockPublicAcls></PublicAccessBlockConfiguration>"
        for flag in ("true", "false")
    ],
    "ownershipControls": [
        f"<OwnershipControls><Rule><ObjectOwnership>{name}</ObjectOwnership></Rule></OwnershipControls>"
        for name in ("ObjectWriter", "BucketOwnerPreferred")
    ],
}
COPY = {"x-amz-copy-source": "BUCKET/KEY"}
OPERATIONS = {
    "ListBuckets": Operation("GET service", "ListAllMyBuckets"),
    # An unknown event is refused after the authorization, where a known one would begin an endless response.
    "ListenNotification": Operation("GET service events=unknown", "ListenNotification", status=400),
    "ListenBucketNotification": Operation(
        "GET bucket events=unknown",
        "ListenBucketNotification ListBucket",
        [value for value in LISTING if value.key == "s3:prefix"],
        status=400,
    ),
    "CreateBucket": Operation("PUT new", "CreateBucket", NEW_BUCKET),
    "HeadBucket": Operation("HEAD bucket", "ListBucket"),
    "DeleteBucket": Operation("DELETE bucket", "DeleteBucket"),
    "ListObjects": Operation("GET bucket", "ListBucket", LISTING),
    "ListObjectsV2": Operation("GET bucket list-type=2", "ListBucket", LISTING),
    "ListObjectVersions": Operation("GET bucket versions", "ListBucketVersions", LISTING),
    "ListMultipartUploads": Operation("GET bucket uploads", "ListBucketMultipartUploads", LISTING),
    "GetBucketLocation": Operation("GET bucket location", "GetBucketLocation"),
    "GetBucketAcl": Operation("GET bucket acl", "GetBucketAcl"),
    "PutBucketAcl": Operation("PUT bucket acl", "PutBucketAcl", acls((), True), acl_document("READ")),
    "GetBucketVersioning": Operation("GET bucket versioning", "GetBucketVersioning"),
    "PutBucketVersioning": Operation(
        "PUT bucket versioning",
        "PutBucketVersioning",
        body="<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    ),
    "GetObjectLockConfiguration": Operation("GET bucket object-lock", "GetBucketObjectLockConfiguration"),
    "PutObjectLockConfiguration": Operation(
        "PUT bucket object-lock",
        "PutBucketObjectLockConfiguration",
        body="<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
        "<Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>",
    ),
    "GetBucketPolicyStatus": Operation("GET bucket policyStatus", "GetBucketPolicyStatus", status=404),
    "PutBucketEncryption": Operation(
        "PUT bucket encryption",
        "PutEncryptionConfiguration",
        body="<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256"
        "</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>",
    ),
    "DeleteBucketEncryption": Operation("DELETE bucket encryption", "PutEncryptionConfiguration"),
    "GetBucketEncryption": Operation("GET bucket encryption", "GetEncryptionConfiguration", status=404),
    "GetBucketReplication": Operation("GET bucket replication", "GetReplicationConfiguration", status=404),
    # The bucket has no target.
    "PutBucketReplication": Operation(
        "PUT bucket replication",
        "PutReplicationConfiguration",
        body="<ReplicationConfiguration><Rule><Status>Enabled</Status><Destination><Bucket>arn:aws:s3:::copy</Bucket>"
        "</Destination></Rule></ReplicationConfiguration>",
        status=400,
    ),
    "DeleteBucketReplication": Operation("DELETE bucket replication", "PutReplicationConfiguration"),
    "GetBucketReplicationMetrics": Operation("GET bucket replication-metrics", "GetReplicationConfiguration"),
    "ResetBucketReplication": Operation("PUT bucket replication-reset", "ResetBucketReplicationState", status=400),
    "GetBucketReplicationResetStatus": Operation("GET bucket replication-reset-status", "ResetBucketReplicationState"),
    "PutBucketNotificationConfiguration": Operation(
        "PUT bucket notification", "PutBucketNotification", body="<NotificationConfiguration/>"
    ),
    "GetBucketNotificationConfiguration": Operation("GET bucket notification", "GetBucketNotification"),
    "GetBucketLogging": Operation("GET bucket logging", "GetBucketLogging"),
    "GetBucketRequestPayment": Operation("GET bucket requestPayment", "GetBucketRequestPayment"),
    "GetBucketAccelerateConfiguration": Operation("GET bucket accelerate", "GetAccelerateConfiguration"),
    "PutBucketLogging": Operation("PUT bucket logging", "PutBucketLogging", body="<BucketLoggingStatus/>"),
    "PutBucketRequestPayment": Operation(
        "PUT bucket requestPayment",
        "PutBucketRequestPayment",
        body="<RequestPaymentConfiguration><Payer>BucketOwner</Payer></RequestPaymentConfiguration>",
    ),
    "PutBucketAccelerateConfiguration": Operation(
        "PUT bucket accelerate", "PutAccelerateConfiguration", body="<AccelerateConfiguration/>"
    ),
    "GetObject": Operation("GET object", "GetObject", VERSION + GLOBAL),
    "HeadObject": Operation("HEAD object", "GetObject", VERSION),
    "GetObjectAttributes": Operation(
        "GET object attributes", "GetObjectAttributes GetObject", VERSION, headers={"x-amz-object-attributes": "ETag"}
    ),
    "PutObject": Operation("PUT object", "PutObject", [*NEW_OBJECT, *CONDITIONAL, CREATES], "new"),
    "PostObject": Operation(
        "FORM object",
        "PutObject",
        [
            *NEW_OBJECT,
            *GLOBAL,
            CREATES,
            *tags(headers={"tagging": tagging("state", "new")}, needs=("PutObjectTagging",)),
            Value("s3:x-amz-acl", "public-read", headers={"acl": "public-read"}, needs=("PutObjectAcl",)),
        ],
        "new",
    ),
    "CopyObject": Operation(
        "PUT object",
        "PutObject GetObject",
        [*NEW_OBJECT, *CONDITIONAL, *SOURCE, CREATES, header("x-amz-metadata-directive", "REPLACE")],
        headers=COPY | {"x-amz-metadata-directive": "REPLACE"},
    ),
    "RenameObject": Operation(
        "PUT object renameObject",
        "PutObject GetObject DeleteObject",
        [*(dataclasses.replace(value, status=412) for value in IF_MATCH), header("if-none-match", "*"), CREATES],
        headers={"x-amz-rename-source": "BUCKET/KEY"},
    ),
    "CreateMultipartUpload": Operation("POST object uploads", "PutObject", [*NEW_OBJECT, CONTINUES]),
    "UploadPart": Operation("PUT object uploadId=UPLOAD partNumber=2", "PutObject", [*OF_UPLOAD, CONTINUES], "new"),
    "UploadPartCopy": Operation(
        "PUT object uploadId=UPLOAD partNumber=2", "PutObject GetObject", [*OF_UPLOAD, *SOURCE, CONTINUES], headers=COPY
    ),
    "CompleteMultipartUpload": Operation(
        "POST object uploadId=UPLOAD",
        "PutObject",
        [*OF_UPLOAD, *CONDITIONAL, CREATES],
        f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{ETAG}</ETag></Part></CompleteMultipartUpload>",
    ),
    "AbortMultipartUpload": Operation("DELETE object uploadId=UPLOAD", "AbortMultipartUpload", EXISTING),
    "ListParts": Operation("GET object uploadId=UPLOAD", "ListMultipartUploadParts", EXISTING),
    "DeleteObject": Operation("DELETE object", "DeleteObject", [*VERSION, *IF_MATCH, *BYPASS]),
    "DeleteObjects": Operation("POST object delete", "DeleteObject", [*VERSION, *IF_MATCH, *BYPASS]),
    "GetObjectAcl": Operation("GET object acl", "GetObjectAcl", VERSION),
    "PutObjectAcl": Operation("PUT object acl", "PutObjectAcl", VERSION + acls((), True), acl_document("READ")),
    "GetObjectTagging": Operation("GET object tagging", "GetObjectTagging", VERSION),
    "PutObjectTagging": Operation(
        "PUT object tagging",
        "PutObjectTagging",
        VERSION + tags(headers={"x-amz-tagging": "a=b"}),
        tagging("state", "new"),
    ),
    "DeleteObjectTagging": Operation("DELETE object tagging", "DeleteObjectTagging", VERSION),
    "GetObjectRetention": Operation("GET object retention", "GetObjectRetention", VERSION, status=404),
    "PutObjectRetention": Operation(
        "PUT object retention",
        "PutObjectRetention",
        # The header has no meaning here, and must not stand in for the body.
        [*VERSION, *BYPASS, *retentions(), *retentions(headers={"x-amz-object-lock-mode": "GOVERNANCE"})],
        retention("COMPLIANCE"),
    ),
    "RestoreObject": Operation("POST object restore", "RestoreObject", VERSION, status=403),
    "GetObjectLegalHold": Operation("GET object legal-hold", "GetObjectLegalHold", VERSION),
    "PutObjectLegalHold": Operation(
        "PUT object legal-hold",
        "PutObjectLegalHold",
        [
            *VERSION,
            Value("s3:object-lock-legal-hold", "ON", "OFF"),
            Value("s3:object-lock-legal-hold", "OFF", "ON", body="<LegalHold><Status>OFF</Status></LegalHold>"),
        ],
        "<LegalHold><Status>ON</Status></LegalHold>",
    ),
}
for setting, name, action in (
    ("tagging", "BucketTagging", "BucketTagging"),
    ("cors", "BucketCors", "BucketCORS"),
    ("website", "BucketWebsite", "BucketWebsite"),
    ("lifecycle", "BucketLifecycleConfiguration", "LifecycleConfiguration"),
    ("policy", "BucketPolicy", "BucketPolicy"),
    ("publicAccessBlock", "PublicAccessBlock", "BucketPublicAccessBlock"),
    ("ownershipControls", "BucketOwnershipControls", "BucketOwnershipControls"),
):
    sent = tags(BUCKET_TAG_KEYS, body=tagging("state", "new")) if setting == "tagging" else []
    OPERATIONS[f"Get{name}"] = Operation(f"GET bucket {setting}", f"Get{action}")
    OPERATIONS[f"Put{name}"] = Operation(f"PUT bucket {setting}", f"Put{action}", sent, SETTINGS[setting][1])
    OPERATIONS[f"Delete{name.removesuffix('Configuration')}"] = Operation(
        f"DELETE bucket {setting}", f"Delete{action}" if setting in ("policy", "website") else f"Put{action}"
    )


class Trial:
    """One request on a key, upload or bucket of its own."""

    def __init__(self, site, operation, value, bucket):
        self.root, self.operation, self.value = site.root, operation, value
        self.method, self.scope, *query = operation.line.split()
        self.query = dict((*word.split("="), "")[:2] for word in query)
        self.subresource = next(iter(self.query), None)
        self.bucket, self.key, self.version = bucket, None, ""
        if self.scope == "object":
            self.key = unique("key")
            put = self.root.must("PUT", bucket, self.key, headers={"x-amz-tagging": "state=old"}, body="x")
            self.version = put.headers["x-amz-version-id"]
        elif self.scope == "new":
            self.bucket = unique("new")
        elif self.method != "GET" or self.subresource in SETTINGS:
            self.bucket = site.bucket(acls=True, locks=self.subresource == "object-lock")
            if self.subresource in SETTINGS:
                self.root.must("PUT", self.bucket, query=self.query, body=self.fill(SETTINGS[self.subresource][0]))
        self.request = self.build()

    def fill(self, text):
        words = {"BUCKET": self.bucket, "KEY": self.key or "", "VERSION": self.version, "OWNER": self.root.access_key}
        return re.sub("|".join(words), lambda found: words[found[0]], text)

    def build(self):
        value, operation = self.value, self.operation
        headers = {name: self.fill(text) for name, text in (operation.headers | value.headers).items()}
        query = self.query | value.query
        body = self.fill(value.body or operation.body)
        if self.subresource == "acl" and any(name.startswith(("x-amz-acl", "x-amz-grant")) for name in headers):
            body = ""
        if self.subresource == "uploadId":
            first = {name: headers.pop(name) for name in value.headers if value in OF_UPLOAD}
            self.query = {
                "uploadId": self.root.must("POST", self.bucket, self.key, {"uploads": ""}, first).text("UploadId")
            }
            self.root.must("PUT", self.bucket, self.key, self.query | {"partNumber": "1"}, body="x")
            query |= self.query
        if self.subresource == "delete":
            entry = f"<Key>{self.key}</Key>" + (f"<VersionId>{self.version}</VersionId>" if value.versioned else "")
            entry += f"<ETag>{headers.pop('if-match')}</ETag>" if "if-match" in headers else ""
            return Request("POST", self.bucket, None, query, headers, f"<Delete><Object>{entry}</Object></Delete>")
        if self.subresource == "renameObject":
            return Request("PUT", self.bucket, f"{self.key}-renamed", query, headers, body)
        if value.versioned and value.on_source:
            headers["x-amz-copy-source"] += f"?versionId={self.version}"
        elif value.versioned:
            query["versionId"] = self.version
        return Request(self.method, None if self.scope == "service" else self.bucket, self.key, query, headers, body)

    @functools.cached_property
    def required(self):
        def of_version(action):
            is_affected = self.value.versioned and (action == "GetObject" or not self.value.on_source)
            pattern = r"^(Get|Put|Delete)Object(|Acl|Tagging|Attributes)$"
            return re.sub(pattern, r"\1ObjectVersion\2", action) if is_affected else action

        return [of_version(action) for action in self.operation.actions.split()] + list(self.value.needs)

    @property
    def deniable(self):
        """The actions whose requests have the value."""
        if self.subresource == "renameObject" and self.value is not PLAIN:
            return ["PutObject"]
        if "x-amz-copy-source" not in self.operation.headers:
            return self.required
        return [action for action in self.required if action.startswith("Get") == self.value.on_source]

    def condition(self, way, text):
        by_way = {
            "AUTH_TYPE": {"header": "REST-HEADER", "query": "REST-QUERY-STRING", "form": "POST"}[way],
            "PAYLOAD": "?" * 64 if way == "header" else "UNSIGNED-PAYLOAD",
        }
        return {self.value.operator: {self.value.key: by_way.get(text, self.fill(text))}}

    def state(self):
        """Everything that the request could change."""
        if self.method in ("GET", "HEAD"):
            return None
        if self.scope != "object" or self.subresource not in (None, "delete", "uploads"):
            seen = [Request("GET", self.bucket, self.key, self.query)]
        else:
            seen = [
                Request(
                    "GET",
                    self.bucket,
                    query={self.subresource == "uploads" and "uploads" or "versions": "", "prefix": self.key},
                )
            ]
        return [(one.status, one.body if one.status == 200 else one.code) for one in map(self.root.send, seen)]

    def outcome(self, caller, way):
        response = caller.send(self.request, way)
        if self.subresource == "delete" and response.status == 200:
            return {None: "allowed", "AccessDenied": "denied"}.get(response.text("Error/Code"), response)
        if response.status == 403 and response.code in ("AccessDenied", None):
            return "denied"
        expected = self.value.status or self.operation.status
        return "allowed" if (response.status == expected if expected else response.status < 300) else response


def caller_under(site, kind, bucket, statements):
    if kind == "session":
        return site.root.session(Policy=document(*statements))
    if kind == "identity":
        return site.user(*statements)
    user = site.user()
    place = {"Principal": {"AWS": user.name}, "Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]}
    site.set_policy(bucket, *(statement | place for statement in statements))
    return user


def check(site, kind, operation):
    bucket = site.bucket(locks=True, acls=True)
    site.root.must("PUT", bucket, query={"tagging": ""}, body=tagging("team", "red"))
    checked_requirements = []
    for value in [PLAIN, *operation.values]:
        for way in ("form",) if operation.line.startswith("FORM") else ("header", "query"):
            trial = Trial(site, operation, value, bucket)

            def outcome(*statements, trial=trial, way=way):
                return trial.outcome(caller_under(site, kind, trial.bucket, statements), way)

            before = trial.state()
            for action in trial.deniable:
                denial = deny(action, Condition=trial.condition(way, value.matches))
                assert outcome(allow("*"), denial) == "denied", (way, denial, trial.request)
            if (way, trial.required) not in checked_requirements and trial.scope != "service":
                checked_requirements.append((way, trial.required))
                for action in trial.required:
                    others = allow("*") | {"NotAction": f"s3:{action}"}
                    del others["Action"]
                    assert outcome(others) == "denied", (way, f"without {action}", trial.request)
            assert trial.state() == before, (way, trial.request)
            # The required actions suffice, and a Deny of another value does not interfere.
            unrelated = deny(" ".join(trial.deniable), Condition=trial.condition(way, value.other))
            assert outcome(allow(" ".join(trial.required)), unrelated) == "allowed", (way, unrelated, trial.request)


@pytest.fixture(scope="module")
def one_host(tmp_path_factory):
    yield from running_site(tmp_path_factory.mktemp("deny"), 1)


@pytest.fixture(scope="module")
def three_hosts(tmp_path_factory):
    yield from running_site(tmp_path_factory.mktemp("deny"), 3)


def cases():
    """By default: every operation under a session policy on one host, and a sample of the other combinations."""
    sample = {
        "session": ("PutObjectRetention",),
        "identity": ("PutObjectLegalHold",),
        "bucket": ("GetObjectAttributes",),
    }
    for hosts in ("one_host", "three_hosts"):
        for kind in sample:
            for name in OPERATIONS:
                if kind == "bucket" and re.search("Buckets$|ListenNotification|CreateBucket|BucketPolicy", name):
                    continue  # these have no bucket policy to be denied by, or replace it
                is_default = (hosts, kind) == ("one_host", "session") or name in sample[kind]
                yield pytest.param(hosts, kind, name, marks=() if is_default else pytest.mark.full)


@pytest.mark.parametrize(("hosts", "kind", "name"), list(cases()))
def test_a_deny_blocks_every_way_of_sending(request, hosts, kind, name):
    check(request.getfixturevalue(hosts), kind, OPERATIONS[name])


def test_the_tables_cover_the_manual():
    text = (ROOT / "docs/reference/authorization.md").read_text()
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in text.splitlines() if line.startswith("| ")]
    groups = {row[0]: set(re.findall(r"`(\w+:[^`/]+)", row[1])) for row in rows if len(row) == 2}
    documented = {row[0]: row[1:] for row in rows if len(row) == 4 and row[1].startswith("`s3:")}
    del documented["GetReplicationPeer"], documented["ReplicateObject"]  # test_replication.py denies these
    assert documented.keys() == OPERATIONS.keys()
    for name, (action, more, group_names) in documented.items():
        operation = OPERATIONS[name]
        tested = {*operation.actions.split(), *(action for value in operation.values for action in value.needs)}
        assert set(re.findall(r"`s3:(\w+)`(?! must not be denied)", action + more)) == tested, name
        # An upload does not record its storage headers.
        names = [
            group
            for group in group_names.split(", ")
            if group and not (group == "storage" and "uploadId" in operation.line)
        ]
        keys = {key for group in names for key in groups[group]}
        if name == "RenameObject":  # a request cannot send the others; test_rename.py denies those of the source
            keys &= {*groups["if-match"], *groups["if-none-match"], *groups["creation"]}
        if name == "ListenBucketNotification":
            keys -= {"s3:delimiter", "s3:max-keys"}  # it has no such parameters
        assert keys <= {value.key.partition("/")[0] for value in operation.values}, name
