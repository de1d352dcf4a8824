"""The requests of scaling.py. Each case prepares a store, and returns the call that is counted."""

import collections.abc
import dataclasses
import json
import urllib.parse

from scaling_store import BUCKETS, PART_BYTES, PARTS, TAGS, USERS, Store, bucket_policy, lifecycle, signer_of

# isort: split
from helpers import admin_api, forms, gcs, webhdfs  # on the path that scaling_store adds
from helpers.wire import Connection, Signer

type Call = collections.abc.Callable[[], bytes]  # it returns the answer
type Text = str | collections.abc.Callable[[Store], str]


@dataclasses.dataclass
class Case:
    name: str
    prepare: collections.abc.Callable[[Store], Call]


def text_of(text: Text, store: Store) -> str:
    return text if isinstance(text, str) else text(store)


def new_object(store: Store) -> str:
    """Its key, in the bucket "data"."""
    key = f"new/{store.new_name()}"
    store.s3(f"PUT /data/{key}", b"new")
    return key


def new_bucket(store: Store) -> str:
    name = store.new_name()
    store.s3(f"PUT /{name}")
    return name


def last_part(store: Store) -> int:
    return PARTS * store.scale


# --- S3; a name begins with the operation ---


def s3(name: str, line: Text, body: Text = "", status: int | None = None, **headers: Text) -> Case:
    def prepare(store: Store) -> Call:
        request, document = text_of(line, store), text_of(body, store)
        fields = {field: text_of(value, store) for field, value in headers.items()}

        def call() -> bytes:
            answer = store.ask(request, document, None, **fields)
            assert answer.status == status if status else answer.status < 300, (name, answer)
            return answer.body

        return call

    return Case(name, prepare)


def element(*names: str, text: str) -> str:
    return "".join(f"<{name}>" for name in names) + text + "".join(f"</{name}>" for name in reversed(names))


def setting(suffix: str, subresource: str, document: str, deletes: str | None = None) -> list[Case]:
    """Puts, gets and deletes a setting of a bucket. `deletes` is the last operation, if it is not named alike."""
    target = f"/settings?{subresource}"
    cases = [s3(f"Put{suffix}", f"PUT {target}", document), s3(f"Get{suffix}", f"GET {target}")]
    return cases + ([s3(deletes or f"Delete{suffix}", f"DELETE {target}")] if deletes != "" else [])


def in_turn(name: str, requests: collections.abc.Callable[[int], list[tuple[str, Signer | None]]]) -> Case:
    """The first 15 of `requests(scale)`, after a round of all. The caches must still have them."""

    def prepare(store: Store) -> Call:
        every = requests(store.scale)
        for line, signer in every:
            store.s3(line, signer=signer)
        return lambda: b"".join(store.s3(line, signer=signer).body for line, signer in every[:15])

    return Case(name, prepare)


def open_range(store: Store) -> Call:
    """The client leaves after the head."""

    def call() -> bytes:
        with Connection(store.server, timeout=300) as connection:
            connection.send(connection.signed_head("GET", "/data/parts", (), {"range": "bytes=4096-"})[0])
            assert connection.reader.readline().startswith(b"HTTP/1.1 206")
            connection.reset()
        return b""

    return call


def complete_upload(store: Store) -> Call:
    upload = store.begin_upload(f"/data/new/{store.new_name()}")
    document = store.copy_parts(upload, 2)
    return lambda: store.s3(f"POST {upload}", document).body


def post_object(store: Store) -> Call:
    key = f"new/{store.new_name()}"
    fields = forms.sign_v4(lambda signed: forms.policy_text([{"bucket": "data"}, {"key": key}, *signed]))

    def call() -> bytes:
        answer = forms.send(store.server, "data", forms.form({"key": key} | fields))
        assert answer.status == 204, answer
        return answer.body

    return call


def assume_role(store: Store) -> Call:
    user = signer_of(0)
    signer, form = Signer(user.access_key, user.secret_key, service="sts"), "application/x-www-form-urlencoded"
    return lambda: store.s3("POST /", "Action=AssumeRole&Version=2011-06-15", signer, content_type=form).body


def tenants_buckets(store: Store) -> Call:
    return lambda: store.s3("GET /", signer=signer_of(1)).body


CORS = element(
    "CORSConfiguration", "CORSRule", text="<AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
)
ENCRYPTION = ("ServerSideEncryptionConfiguration", "Rule", "ApplyServerSideEncryptionByDefault", "SSEAlgorithm")
OWNERSHIP = element("OwnershipControls", "Rule", "ObjectOwnership", text="ObjectWriter")
RETENTION = element("Retention", text="<Mode>GOVERNANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate>")
PREFLIGHT = {"origin": "https://example.com", "access_control_request_method": "GET"}

S3_CASES = [
    in_turn("GetObject, among users", lambda n: [("GET /data/0/object", signer_of(i)) for i in range(USERS * n)]),
    in_turn("GetObject, among buckets", lambda n: [(f"GET /bucket-{i}/0/object", None) for i in range(BUCKETS * n)]),
    s3("GetObject", "GET /data/few/1"),
    s3("GetObject, of a key with versions", "GET /versions/key"),
    s3("GetObject, of a snapshot", lambda store: f"GET /{store.snapshot}/few/0"),
    s3("GetObject, the end of many parts", "GET /data/parts", range="bytes=-4096"),
    Case("GetObject, the start of an open range", open_range),
    s3("HeadObject", "HEAD /data/parts"),
    s3("HeadObject, the last part", lambda store: f"HEAD /data/parts?partNumber={last_part(store)}"),
    s3(
        "GetObjectAttributes, the last parts",
        "GET /data/parts?attributes",
        x_amz_object_attributes="ObjectParts",
        x_amz_part_number_marker=lambda store: str(last_part(store) - 10),
    ),
    s3("ListBuckets", "GET /"),
    s3("ListBuckets, a page", "GET /?max-buckets=5"),
    Case("ListBuckets, of a tenant", tenants_buckets),
    s3("HeadBucket", "HEAD /data"),
    s3("GetBucketLocation", "GET /data?location"),
    s3("ListObjects", "GET /data?prefix=many/&max-keys=50"),
    s3("ListObjectsV2", "GET /data?list-type=2&prefix=many/"),
    s3("ListObjectsV2, folders", "GET /data?list-type=2&delimiter=/"),
    s3("ListObjectsV2, with metadata", "GET /data?list-type=2&prefix=many/&metadata=true"),
    s3("ListObjectsV2, past versions", "GET /versions?list-type=2"),
    s3("ListObjectsV2, folders of a snapshot", lambda store: f"GET /{store.snapshot}?list-type=2&delimiter=/"),
    s3("ListObjectVersions", "GET /versions?versions&max-keys=10"),
    s3("ListObjectVersions, after a key", "GET /versions?versions&key-marker=key"),
    s3("ListMultipartUploads", "GET /data?uploads&max-uploads=10"),
    s3("ListMultipartUploads, folders", "GET /data?uploads&delimiter=/"),
    s3("ListParts", lambda store: f"GET {store.long_upload}&part-number-marker={last_part(store) - 10}"),
    s3("CreateBucket", lambda store: f"PUT /{store.new_name()}"),
    s3("DeleteBucket", lambda store: f"DELETE /{new_bucket(store)}"),
    s3("PutObject", lambda store: f"PUT /data/new/{store.new_name()}", "new"),
    s3("PutObject, another version", "PUT /versions/key", "new"),
    Case("PostObject", post_object),
    s3("CopyObject", lambda store: f"PUT /data/new/{store.new_name()}", x_amz_copy_source="/data/large"),
    s3(
        "RenameObject",
        lambda store: f"PUT /data/new/{store.new_name()}?renameObject",
        x_amz_rename_source=lambda store: f"/data/{new_object(store)}",
    ),
    s3("DeleteObject", lambda store: f"DELETE /data/{new_object(store)}"),
    s3(
        "DeleteObject, the newest version",
        lambda store: f"DELETE /versions/key?versionId={store.s3('PUT /versions/key').headers['x-amz-version-id']}",
    ),
    s3("DeleteObjects", "POST /data?delete", lambda store: element("Delete", "Object", "Key", text=new_object(store))),
    s3("RestoreObject", "POST /data/few/1?restore", element("RestoreRequest", "Days", text="1"), status=403),
    s3("CreateMultipartUpload", lambda store: f"POST /data/uploads/{store.new_name()}?uploads"),
    s3("UploadPart", lambda store: f"PUT {store.long_upload}&partNumber=9999", "part"),
    s3(
        "UploadPartCopy, the last of many parts",
        lambda store: f"PUT {store.long_upload}&partNumber=9998",
        x_amz_copy_source="/data/parts",
        x_amz_copy_source_range=lambda store: (
            f"bytes={(last_part(store) - 1) * PART_BYTES}-{last_part(store) * PART_BYTES - 1}"
        ),
    ),
    Case("CompleteMultipartUpload", complete_upload),
    s3("AbortMultipartUpload", lambda store: f"DELETE {store.begin_upload('/data/aborted')}"),
    s3("PutObjectTagging", "PUT /data/parts?tagging", TAGS),
    s3("GetObjectTagging", "GET /data/parts?tagging"),
    s3("DeleteObjectTagging", "DELETE /data/parts?tagging"),
    s3("PutObjectAcl", "PUT /versions/key?acl", x_amz_acl="private"),
    s3("GetObjectAcl", "GET /versions/key?acl"),
    s3("PutObjectRetention", "PUT /versions/key?retention", RETENTION),
    s3("GetObjectRetention", "GET /versions/key?retention"),
    s3("PutObjectLegalHold", "PUT /versions/key?legal-hold", element("LegalHold", "Status", text="ON")),
    s3("GetObjectLegalHold", "GET /versions/key?legal-hold"),
    s3(
        "PutObjectLockConfiguration",
        "PUT /versions?object-lock",
        element("ObjectLockConfiguration", "ObjectLockEnabled", text="Enabled"),
    ),
    s3("GetObjectLockConfiguration", "GET /versions?object-lock"),
    s3("PutBucketAcl", "PUT /settings?acl", x_amz_acl="private"),
    s3("GetBucketAcl", "GET /settings?acl"),
    s3("GetBucketPolicyStatus", "GET /data?policyStatus"),
    s3("PutBucketCors, of another bucket", "PUT /versions?cors", CORS),
    s3("OptionsService", "OPTIONS /", "", 403, **PREFLIGHT),
    s3("OptionsBucket", "OPTIONS /versions", "", None, **PREFLIGHT),
    s3("OptionsObject", "OPTIONS /versions/key", "", None, **PREFLIGHT),
    Case("SecurityToken", assume_role),
    *setting("BucketCors", "cors", CORS),
    *setting("BucketPolicy", "policy", bucket_policy("settings")),
    *setting("BucketTagging", "tagging", TAGS),
    *setting("BucketLifecycleConfiguration", "lifecycle", lifecycle("logs"), "DeleteBucketLifecycle"),
    *setting("BucketEncryption", "encryption", element(*ENCRYPTION, text="AES256")),
    *setting("BucketWebsite", "website", element("WebsiteConfiguration", "IndexDocument", "Suffix", text="index.html")),
    *setting("BucketOwnershipControls", "ownershipControls", OWNERSHIP),
    *setting(
        "PublicAccessBlock",
        "publicAccessBlock",
        element("PublicAccessBlockConfiguration", "BlockPublicAcls", text="true"),
    ),
    *setting("BucketVersioning", "versioning", element("VersioningConfiguration", "Status", text="Enabled"), ""),
    *setting("BucketNotificationConfiguration", "notification", "<NotificationConfiguration/>", ""),
    *setting("BucketLogging", "logging", "<BucketLoggingStatus/>", ""),
    *setting(
        "BucketRequestPayment",
        "requestPayment",
        element("RequestPaymentConfiguration", "Payer", text="BucketOwner"),
        "",
    ),
    *setting(
        "BucketAccelerateConfiguration",
        "accelerate",
        element("AccelerateConfiguration", "Status", text="Suspended"),
        "",
    ),
    s3("GetBucketReplication", "GET /data?replication", status=404),
    s3("DeleteBucketReplication", "DELETE /data?replication"),
]

# These stream without an end, or need a second server.
S3_OMITTED = {
    "ListenNotification",
    "ListenBucketNotification",
    "PutBucketReplication",
    "GetBucketReplicationMetrics",
    "ResetBucketReplication",
    "GetBucketReplicationResetStatus",
    "GetReplicationPeer",
    "ReplicateObject",
}

# --- the other interfaces ---


def checked(response: gcs.Response | webhdfs.Response | admin_api.Response) -> bytes:
    assert response.status < 300, response
    return response.body


def google(name: str, line: Text, body: object = None) -> Case:
    def prepare(store: Store) -> Call:
        method, target = text_of(line, store).split()
        return lambda: checked(store.gcs.call(method, target, body))

    return Case(f"Google: {name}", prepare)


def google_resumable(store: Store) -> Call:
    return lambda: checked(store.gcs.chunk(store.gcs.begin("data", "new/resumable"), "0-2/3", b"new"))


def new_google_object(store: Store) -> str:
    return gcs.path_of("data", new_object(store))


OBJECT, VERSIONED = gcs.path_of("data", "few/1"), gcs.path_of("versions", "key")
GOOGLE_CASES = [
    google("buckets.list", "GET /storage/v1/b?project=any"),
    google("buckets.get", "GET /storage/v1/b/data"),
    google("buckets.patch", "PATCH /storage/v1/b/settings", {"versioning": {"enabled": True}}),
    google("buckets.delete", lambda store: f"DELETE /storage/v1/b/{new_bucket(store)}"),
    google("objects.list", "GET /storage/v1/b/data/o?prefix=many/"),
    google("objects.list, folders", "GET /storage/v1/b/data/o?delimiter=/&includeTrailingDelimiter=true"),
    google("objects.list, versions", "GET /storage/v1/b/versions/o?versions=true&maxResults=10"),
    google("objects.get", f"GET {VERSIONED}"),
    google("objects.get, of many parts", f"GET {gcs.path_of('data', 'parts')}"),
    google("objects.get, media", f"GET {OBJECT}?alt=media"),
    google("objects.insert", "POST /upload/storage/v1/b/data/o?uploadType=media&name=new/google", b"new"),
    Case("Google: objects.insert, resumable", google_resumable),
    google("objects.patch", f"PATCH {OBJECT}", {"metadata": {"team": "a"}}),
    google("objects.update", f"PUT {OBJECT}", {"contentType": "text/plain"}),
    google("objects.compose", f"POST {gcs.path_of('data', 'new/sum')}/compose", {"sourceObjects": [{"name": "few/1"}]}),
    google("objects.copy", f"POST {OBJECT}/copyTo/b/data/o/new%2Fcopy", {}),
    google("objects.rewrite", f"POST {OBJECT}/rewriteTo/b/data/o/new%2Fcopy", {}),
    google("objects.move", lambda store: f"POST {new_google_object(store)}/moveTo/o/new%2F{store.new_name()}", {}),
    google("objects.delete", lambda store: f"DELETE {new_google_object(store)}"),
    google("XML listing", "GET /data?prefix=many/"),
    google("XML download", "GET /data/few/1"),
]


def hadoop(name: str, path: Text, body: bytes | None = None, **parameters: Text) -> Case:
    def prepare(store: Store) -> Call:
        where, query = text_of(path, store), {field: text_of(value, store) for field, value in parameters.items()}
        return lambda: checked(store.hdfs.call(name.split(",")[0], where, body, **query))

    return Case(f"WebHDFS: {name}", prepare)


def new_directory(store: Store) -> str:
    path = f"/data/new/{store.new_name()}"
    store.s3(f"PUT {path}/file", b"new")
    return path


HADOOP_CASES = [
    hadoop("GETFILESTATUS", "/data/parts"),
    hadoop("GETFILESTATUS, of a directory", "/data/many"),
    hadoop("GETFILELINKSTATUS", "/versions/key"),
    hadoop("LISTSTATUS", "/data"),
    hadoop("LISTSTATUS, of the root", "/"),
    hadoop("LISTSTATUS_BATCH", "/data/many"),
    hadoop("GETCONTENTSUMMARY", "/data/few"),
    hadoop("GETFILEBLOCKLOCATIONS", "/data/parts", offset="0", length="4096"),
    hadoop("GETHOMEDIRECTORY", "/"),
    hadoop("GETSERVERDEFAULTS", "/"),
    hadoop("GETSTATUS", "/"),
    hadoop("GETSTATUS, of a bucket", "/data"),
    hadoop("OPEN", "/data/parts", offset=lambda store: str(last_part(store) * PART_BYTES - 4096)),
    hadoop("CREATE", lambda store: f"/data/many/{store.new_name()}", b"new"),
    hadoop("APPEND", lambda store: f"/data/{new_object(store)}", b"more"),
    hadoop("MKDIRS", lambda store: f"/data/many/{store.new_name()}"),
    hadoop("RENAME", new_directory, destination=lambda store: f"/data/new/{store.new_name()}"),
    hadoop("DELETE", new_directory, recursive="true"),
    hadoop("SETPERMISSION", "/data/few/1", permission="644"),
    hadoop("SETOWNER", "/data/few/1", owner="shale"),
    hadoop("SETTIMES", "/data/few/1", modificationtime="-1", accesstime="-1"),
]


def admin(method: str, target: Text, body: str | None = None) -> Case:
    """A refusal is an answer too, because this store has no cluster, site or event target."""

    def prepare(store: Store) -> Call:
        where = text_of(target, store)

        def call() -> bytes:
            headers = {"Content-Type": "application/json"}
            response = admin_api.send_locally(store.server, method, where, body, headers, timeout=300)
            assert response.status == 200 or (method == "GET" and response.status in (404, 409, 501)), response
            return response.body

        return call

    return Case(f"admin: {method} {target if isinstance(target, str) else target.__doc__}", prepare)


def admin_listings() -> list[Case]:
    """Every GET of the admin API, but those that stream or test a link."""
    values = {"bucket": "data", "key": "few/1", "name": "old", "user": "user-0", "action": "s3:GetObject"}
    omitted = ("/trace", "/report", "/hosts/can-stop", "/replication/verify")
    one_of = {"/access/keys": ["user"], "/limits": ["bucket"]}
    cases = []
    for path, methods in admin_api.API["paths"].items():
        if "get" in methods and path not in omitted:
            required = [one["name"] for one in methods["get"].get("parameters", []) if one.get("required")]
            query = urllib.parse.urlencode({name: values[name] for name in one_of.get(path, required)})
            cases.append(admin("GET", f"{path}?{query}".removesuffix("?")))
    return cases


def removal_of_user(store: Store) -> str:
    """/access/remove?user="""
    name = store.new_name()
    store.admin(f"/access/user?name={name}")
    store.admin(f"/access/key?user={name}")
    return f"/access/remove?user={name}"


ADMIN_CASES = [
    *admin_listings(),
    admin("GET", "/access?key-options=true"),
    admin("GET", "/access/keys?after="),
    admin("GET", "/buckets/quota?bucket=settings"),
    admin("GET", "/snapshots/diff?bucket=data&name=old&prefix=many/"),
    admin("POST", "/access/user?name=user-0&attach=readonly"),
    admin("POST", "/access/key?user=user-2"),
    admin("POST", "/access/policy?name=more", json.dumps({"Statement": {"Effect": "Deny", "Action": "admin:*"}})),
    admin("POST", removal_of_user),
    admin("POST", "/snapshots/restore?bucket=data&name=old&prefix=few/&dry_run=true"),
]


def console(target: str, body: dict[str, object] | None = None) -> Case:
    return Case(
        f"console: {target}",
        lambda store: lambda: checked(store.console.call("POST" if body else "GET", f"api/{target}", body)),
    )


# Its pages also use the S3 and admin requests above.
CONSOLE_CASES = [
    console("session"),
    console("traffic"),
    console("standby"),
    console("usage?bucket=data"),
    console("prefixes?bucket=data"),
    console("s3?bucket=data&list-type=2&delimiter=/"),
    console("bucket-marks", {"buckets": ["data", "settings", "versions"]}),
    console("permissions", {"questions": [{"action": "s3:GetObject", "bucket": "data", "key": "few/1"}]}),
    console("explain", {"user": "user-0", "action": "s3:GetObject", "bucket": "data", "key": "0/object"}),
    console("lifecycle-preview", {"bucket": "data", "rules": lifecycle("few"), "days_ahead": 1000}),
]

# Their short answers depend on every item: the size or the policy of each bucket, each idle upload, or each key.
TOTALS = {
    "WebHDFS: GETSTATUS",
    "admin: GET /buckets/quota?bucket=data",
    "admin: GET /review/public",
    "admin: GET /review/keys",
}

CASES = [*S3_CASES, *GOOGLE_CASES, *HADOOP_CASES, *CONSOLE_CASES, *ADMIN_CASES]
