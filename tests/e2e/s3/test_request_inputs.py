"""Every input of every served operation in botocore's models of S3 and STS is served, refused or harmless.

An input that Amazon adds fails the first test until a table below classifies it. The elements of a
document are the subject of test_request_documents.py.
"""

import base64
import email.utils
import functools
import hashlib
import re
import urllib.parse

import botocore.exceptions
import botocore.session
import pytest
from helpers import forms
from helpers.errors import error_of
from helpers.policies import put_policy, statement
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.service_model import MODEL, SUPPORTED
from helpers.sessions import ROLE, assume, sts, sts_of
from helpers.wire import Signer, checksum, composite, md5_text, post_delete, request, send_unsigned

pytestmark = pytest.mark.basic

STS_MODEL = botocore.session.get_session().get_service_model("sts")
STS_SUPPORTED = ["AssumeRole", "AssumeRoleWithWebIdentity", "GetCallerIdentity", "GetSessionToken"]
INPUTS = {
    (name, member): shape
    for model, names in ((MODEL, SUPPORTED), (STS_MODEL, STS_SUPPORTED))
    for name in names
    for member, shape in model.operation_model(name).input_shape.members.items()
}
PAST, FUTURE = "Mon, 01 Jan 2001 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"
OTHER_ETAG = f'"{"0" * 32}"'

# The keys of these tables are (operations, inputs); both are lists of patterns.
NEW_OBJECT = "PutObject CopyObject CreateMultipartUpload"
COPIES = "CopyObject UploadPartCopy"
READS = "GetObject HeadObject"
CUSTOMER_KEY = "SSECustomerAlgorithm SSECustomerKey SSECustomerKeyMD5"
ACL = "ACL GrantFullControl GrantRead GrantReadACP GrantWrite GrantWriteACP"
CONDITIONS = "IfMatch IfNoneMatch IfModifiedSince IfUnmodifiedSince"
CHECKSUMS = "Checksum(CRC32|CRC32C|CRC64NVME|MD5|SHA1|SHA256|SHA512|XXHASH3|XXHASH64|XXHASH128)"


def prefixed(prefix, names):
    return " ".join(prefix + name for name in names.split())


SERVED = [
    (".*", "Bucket Key ExpectedBucketOwner"),
    ("Put.* DeleteObjects RestoreObject UploadPart", "ContentMD5 ChecksumAlgorithm"),
    ("(Get|Put)Object(Acl|LegalHold|Retention|Tagging) DeleteObject(Tagging)? RestoreObject", "VersionId"),
    ("CreateBucket", f"{ACL} ObjectLockEnabledForBucket ObjectOwnership"),
    ("PutBucketAcl PutObjectAcl", ACL),
    ("PutBucketLifecycleConfiguration", "TransitionDefaultMinimumObjectSize"),
    ("PutBucketNotificationConfiguration", "SkipDestinationValidation"),
    ("ListBuckets", "BucketRegion ContinuationToken MaxBuckets Prefix"),
    ("ListObjects(V2)? ListObjectVersions ListMultipartUploads", "Delimiter EncodingType MaxKeys Prefix"),
    ("ListObjects", "Marker"),
    ("ListObjectsV2", "ContinuationToken FetchOwner StartAfter"),
    ("ListObjectVersions ListMultipartUploads", "KeyMarker MaxUploads UploadIdMarker VersionIdMarker"),
    (READS, f"{CONDITIONS} {CUSTOMER_KEY} ChecksumMode PartNumber Range VersionId"),
    (READS, "Response(CacheControl|Content(Disposition|Encoding|Language|Type)|Expires)"),
    ("GetObjectAttributes", f"{CUSTOMER_KEY} MaxParts ObjectAttributes PartNumberMarker VersionId"),
    (NEW_OBJECT, "CacheControl Content(Disposition|Encoding|Language|Type) Expires Metadata WebsiteRedirectLocation"),
    (NEW_OBJECT, f"{ACL} ChecksumAlgorithm ObjectLock(LegalHoldStatus|Mode|RetainUntilDate) StorageClass Tagging"),
    (NEW_OBJECT, f"{CUSTOMER_KEY} BucketKeyEnabled ServerSideEncryption SSEKMSEncryptionContext SSEKMSKeyId"),
    ("PutObject CopyObject CompleteMultipartUpload", "IfMatch IfNoneMatch"),
    ("PutObject UploadPart", f"{CHECKSUMS} ContentLength"),
    ("PutObject", "WriteOffsetBytes"),
    (COPIES, f"CopySource ExpectedSourceBucketOwner {prefixed('CopySource', f'{CONDITIONS} {CUSTOMER_KEY}')}"),
    ("CopyObject", "MetadataDirective TaggingDirective"),
    ("RenameObject", f"ClientToken RenameSource {prefixed('(Source|Destination)', CONDITIONS)}"),
    ("DeleteObject", "IfMatch IfMatchLastModifiedTime IfMatchSize"),
    ("DeleteObjects? PutObjectRetention", "BypassGovernanceRetention"),
    ("CreateMultipartUpload", "ChecksumType"),
    ("UploadPart(Copy)?", f"{CUSTOMER_KEY} CopySourceRange PartNumber UploadId"),
    ("ListParts", f"{CUSTOMER_KEY} MaxParts PartNumberMarker UploadId"),
    ("CompleteMultipartUpload", f"{CHECKSUMS} {CUSTOMER_KEY} ChecksumType MpuObjectSize UploadId"),
    ("AbortMultipartUpload", "IfMatchInitiatedTime UploadId"),
    ("AssumeRole(WithWebIdentity)?", "DurationSeconds Policy RoleArn RoleSessionName WebIdentityToken"),
    ("AssumeRole", "ExternalId SourceIdentity"),  # as condition keys of policies
    ("GetSessionToken", "DurationSeconds"),
]
HARMLESS = {
    (".*", "RequestPayer"): "it agrees to pay, and nobody is charged",
    ("CopyObject", "AnnotationDirective"): "no object has annotations to copy or to leave out",
    ("ListObjects(V2)? ListObjectVersions", "OptionalObjectAttributes"): "no object has a RestoreStatus",
    ("PutBucketPolicy", "ConfirmRemoveSelfBucketAccess"): "it only confirms, and root can always change a policy",
    ("PutBucketReplication PutObjectLockConfiguration", "Token"): "enabling object lock needs no token",
    ("AssumeRoleWithWebIdentity", "ProviderId"): "a token is only ever checked against the configured providers",
}
# With a value that asks for the feature.
REFUSED = {
    ("CreateBucket", "BucketNamespace"): "account-regional",
    ("DeleteObjects? PutBucketVersioning", "MFA"): "device 123456",
    (NEW_OBJECT, "ObjectLockEventHold"): "ON",
    (NEW_OBJECT, "ObjectLockEventHoldDuration(Days|Years)"): "1",
    ("AssumeRole.* GetSessionToken", "MinimumSessionTokenSize"): 4096,
    ("AssumeRole.*", "PolicyArns"): [{"arn": "arn:aws:iam::aws:policy/ReadOnlyAccess"}],
    ("AssumeRole", "ProvidedContexts"): [{"ContextAssertion": "assertion"}],
    ("AssumeRole GetSessionToken", "SerialNumber"): "device-123456",
    ("AssumeRole GetSessionToken", "TokenCode"): "123456",
    ("AssumeRole", "Tags"): [{"Key": "team", "Value": "a"}],
    ("AssumeRole", "TransitiveTagKeys"): ["team"],
}


def matches(patterns, name):
    return any(re.fullmatch(pattern, name) for pattern in patterns.split())


def inputs_of(row):
    return [(name, member) for name, member in INPUTS if matches(row[0], name) and matches(row[1], member)]


def is_body(name, member):
    return name in SUPPORTED and MODEL.operation_model(name).input_shape.serialization.get("payload") == member


def test_every_input_has_one_class():
    tables = [{one for row in table for one in inputs_of(row)} for table in (SERVED, HARMLESS, REFUSED)]
    assert [one for one in INPUTS if is_body(*one) + sum(one in table for table in tables) != 1] == []
    assert [row for row in (*SERVED, *HARMLESS, *REFUSED) if not inputs_of(row)] == []


def test_the_other_operations_of_sts_are_refused(server):
    for name in set(STS_MODEL.operation_names) - set(STS_SUPPORTED):
        assert sts(server, name)[1]["Code"] == "InvalidAction", name


# --- refusals ---


def send(server, name, bucket, headers, upload="0" * 32, body=b""):
    """A request for the key k that selects the operation."""
    operation = MODEL.operation_model(name)
    path, _, subresource = operation.http["requestUri"].partition("?")
    query = urllib.parse.parse_qsl(subresource, keep_blank_values=True)
    required = operation.input_shape.required_members
    parameters = {"UploadId": ("uploadId", upload), "PartNumber": ("partNumber", "1")}
    query += [pair for member, pair in parameters.items() if member in required]
    sources = {"CopySource": "x-amz-copy-source", "RenameSource": "x-amz-rename-source"}
    headers = {header: f"/{bucket}/source" for member, header in sources.items() if member in required} | headers
    bucket, key = bucket if "Bucket" in path else None, "k" if "Key" in path else None
    return request(server, operation.http["method"], bucket, key, query, headers, body)


def refuses(response, header):
    return response.status == 501 and (not response.body or response.text("Header") == header.lower())


@pytest.mark.parametrize(
    "name, member, value", [(*one, value) for row, value in REFUSED.items() for one in inputs_of(row)], ids=str
)
def test_refused_inputs(server, s3, bucket, name, member, value):
    if name in SUPPORTED:
        header = INPUTS[name, member].serialization["name"]
        assert refuses(send(server, name, bucket, {header: value}), header)
        assert send(server, name, bucket, {header: ""}).status != 501
        return
    given = {"RoleArn": f"{ROLE}any", "RoleSessionName": "test", "WebIdentityToken": "token"}
    given = {key: text for key, text in given.items() if (name, key) in INPUTS}
    with pytest.raises(botocore.exceptions.ClientError, match=f"NotImplemented.* {member} is not implemented"):
        getattr(sts_of(server), botocore.xform_name(name))(**given, **{member: value})


def test_values_that_ask_for_nothing_are_accepted(server, s3, bucket):
    assume(sts_of(server), Tags=[], TransitiveTagKeys=[], PolicyArns=[], MinimumSessionTokenSize=0)
    s3.create_bucket(Bucket=f"{bucket}-2", BucketNamespace="global", ObjectLockEnabledForBucket=False)
    s3.put_object(Bucket=bucket, Key="k", ObjectLockEventHold="OFF", RequestPayer="requester")
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/k", AnnotationDirective="EXCLUDE")


@pytest.mark.parametrize(
    "name, header, value",
    [
        ("CreateBucket", "x-amz-bucket-object-lock-enabled", "yes"),
        ("CopyObject", "x-amz-copy-source-range", "bytes=0-0"),
        ("PutObject", "x-amz-rename-source", "source"),
        ("CreateMultipartUpload", "x-amz-write-offset-bytes", "1"),
    ],
)
def test_a_header_that_would_be_misread_is_refused(server, bucket, name, header, value):
    assert refuses(send(server, name, bucket, {header: value}), header)


@pytest.mark.parametrize("name", ["If-None-Match", "If-Match", "x-amz-object-lock-event-hold"])
def test_a_form_refuses_them_as_fields_and_as_headers(server, s3, bucket, name):
    put_policy(s3, bucket, statement(bucket, "s3:PutObject"))
    assert refuses(forms.send(server, bucket, forms.form({"key": "k", name: "*"})), name)
    assert refuses(forms.send(server, bucket, forms.form({"key": "k"}), {name: "*"}), name)
    assert forms.send(server, bucket, forms.form({"key": "k"})).status == 204


# --- conditions ---

WRITES = "PutObject CopyObject RenameObject CreateMultipartUpload CompleteMultipartUpload"
# By header: a value that does not hold, and the operations that evaluate it.
EVALUATED = {
    "If-Match": (OTHER_ETAG, f"{READS} {WRITES} DeleteObject"),
    "If-None-Match": ("*", f"{READS} {WRITES}"),
    "If-Modified-Since": (FUTURE, f"{READS} RenameObject"),
    "If-Unmodified-Since": (PAST, f"{READS} RenameObject"),
    "If-Range": (OTHER_ETAG, ""),  # test_operations.py has its effect on a range
    "If-Schedule-Tag-Match": ("a", ""),
    "x-amz-if-match-initiated-time": (PAST, "AbortMultipartUpload"),
    "x-amz-if-match-last-modified-time": (PAST, "DeleteObject"),
    "x-amz-if-match-size": ("99", "DeleteObject"),
    "x-amz-if-newer": ("a", ""),
}
IGNORED = {
    ("Get.* Head.* List.*", "If-None-Match If-Modified-Since If-Range"): "the whole response is always correct",
    ("AbortMultipartUpload", "If-Match If-None-Match"): "Amazon's CRT repeats them, and the object is not changed",
}


def prepare(s3, bucket, name):
    """Objects at k and at source. Returns what else the operation needs to succeed."""
    for key in ("k", "source"):
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    upload = s3.create_multipart_upload(Bucket=bucket, Key="k")["UploadId"]
    etag = s3.upload_part(Bucket=bucket, Key="k", UploadId=upload, PartNumber=1, Body=b"part")["ETag"]
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    parts = f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>"
    return {"upload": upload, "body": parts.encode() if name == "CompleteMultipartUpload" else b""}


def contents(s3, bucket):
    uploads = s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])
    parts = [s3.list_parts(Bucket=bucket, Key="k", UploadId=one["UploadId"]).get("Parts") for one in uploads]
    return s3.list_objects_v2(Bucket=bucket)["Contents"], parts


@pytest.mark.parametrize("header", EVALUATED)
def test_a_condition_is_refused_where_it_is_neither_evaluated_nor_harmless(server, s3, bucket, header):
    value, evaluating = EVALUATED[header]
    more = prepare(s3, bucket, None)
    before = contents(s3, bucket)
    ignoring = [name for name in SUPPORTED for row in IGNORED if matches(row[0], name) and matches(row[1], header)]
    for name in set(SUPPORTED) - {*evaluating.split(), *ignoring}:
        response = send(server, name, bucket, {header: value}, **more)
        repeats = matches("UploadPart(Copy)?", name) and matches("If-Match If-None-Match", header)
        assert response.status == 501 if repeats else refuses(response, header), (name, response)
    assert contents(s3, bucket) == before
    for name in set(ignoring) - {*evaluating.split(), "AbortMultipartUpload"}:
        statuses = [send(server, name, bucket, headers, **more).status for headers in ({header: value}, {})]
        assert statuses[0] == statuses[1], name


def unmet_conditions():
    """(operation, header, value) of all that are evaluated, including those of the model."""
    found = {(name, header, value) for header, (value, names) in EVALUATED.items() for name in names.split()}
    for (name, member), shape in INPUTS.items():
        if re.search("If[A-Z]", member):
            header = shape.serialization["name"]
            plain = header if header in EVALUATED else header[header.index("if-") :].title()
            found.add((name, header, EVALUATED[plain][0]))
    return sorted(found)


@pytest.mark.parametrize("name, header, value", unmet_conditions())
def test_a_condition_that_does_not_hold_changes_nothing(server, s3, bucket, name, header, value):
    more = prepare(s3, bucket, name)
    before = contents(s3, bucket)
    assert send(server, name, bucket, {header: value}, **more).status in (304, 412)
    if not matches(READS, name) and not header.endswith("source-if-none-match"):  # an empty list excludes nothing
        for malformed in ("", "yesterday"):
            assert send(server, name, bucket, {header: malformed}, **more).status in (400, 412, 501), malformed
    assert contents(s3, bucket) == before
    assert send(server, name, bucket, {}, **more).status in (200, 204)


def test_an_abort_with_the_time_of_its_upload_succeeds(server, s3, bucket):
    more = prepare(s3, bucket, None)
    initiated = s3.list_multipart_uploads(Bucket=bucket)["Uploads"][0]["Initiated"].timestamp()
    headers = {"x-amz-if-match-initiated-time": email.utils.formatdate(initiated, usegmt=True), "if-match": OTHER_ETAG}
    assert send(server, "AbortMultipartUpload", bucket, headers, **more).status == 204


@pytest.mark.parametrize("name", ["UploadPart", "UploadPartCopy"])
def test_a_part_can_repeat_the_condition_of_its_upload(server, s3, bucket, name):
    prepare(s3, bucket, name)
    kept = {"if-match": s3.head_object(Bucket=bucket, Key="k")["ETag"]}
    upload = send(server, "CreateMultipartUpload", bucket, kept).text("UploadId")
    sent = [kept, {"if-match": OTHER_ETAG}, {"if-match": "*"}, {"if-none-match": "*"}]
    assert [send(server, name, bucket, headers, upload).status for headers in sent] == [200, 501, 501, 501]


def test_an_empty_version_id_deletes_nothing_unless_the_sdk_sends_it_for_none(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k")
    assert error_of(s3.delete_object, Bucket=bucket, Key="k", VersionId="") == (400, "InvalidArgument")
    response = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "k", "VersionId": ""}, {"Key": "other"}]})
    assert [(one["Key"], one["Code"]) for one in response["Errors"]] == [("k", "InvalidArgument")]
    assert response["Deleted"] == [{"Key": "other"}] and s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 1
    body = b"<Delete><Object><Key>k</Key><VersionId/></Object></Delete>"
    headers = {"content-md5": md5_text(body), "user-agent": "MinIO (linux; x64) minio-js/8.0.7"}
    assert post_delete(server, bucket, body, headers).all("Deleted/Key") == ["k"]
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0


# --- inputs in the wrong place ---


def test_a_misspelled_parameter_selects_no_other_write(server, s3, bucket):
    upload = prepare(s3, bucket, None)["upload"]
    before = contents(s3, bucket)
    for method, key, query in [
        *(("DELETE", "k", f"{name}=null") for name in ("versionid", "VersionId", "version_id", "version")),
        ("DELETE", "k", f"uploadid={upload}"),
        ("DELETE", "k", "partNumber=1"),
        ("DELETE", "k", f"uploadId={upload}&partNumber=1"),
        ("DELETE", "k", "Tagging=1"),
        ("DELETE", "k", "tagging&versionid=null"),
        ("DELETE", None, "Lifecycle=1"),
        ("DELETE", None, "prefix=k"),
        *(("PUT", "k", f"{name}&version=null") for name in ("acl", "tagging", "retention", "legal-hold")),
        ("PUT", "k", f"PartNumber=1&UploadId={upload}"),
        ("PUT", "k", f"part_number=1&upload-id={upload}"),
        ("PUT", "k", "LegalHold=ON"),
        ("PUT", None, "Versioning=Enabled"),
    ]:
        response = request(server, method, bucket, key, urllib.parse.parse_qsl(query, keep_blank_values=True))
        assert response.status == 400 and "does not take the query parameter" in response.text("Message"), query
    assert contents(s3, bucket) == before
    own = [("x-id", "PutObject"), ("user", "ann"), ("Content-Type", "text/plain")]
    assert request(server, "PUT", bucket, "k", own, body=b"new").status == 200
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"new"
    for version, key in ("s3", "k"), ("s3v4", "source"):
        at = {"Bucket": bucket, "Key": key, "VersionId": "null"}
        url = server.client(signature_version=version).generate_presigned_url("delete_object", at)
        assert send_unsigned(server, "DELETE", url.removeprefix(server.url)).status == 204
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0


def test_a_fragment_does_not_replace_the_object(server, s3, bucket):
    more = prepare(s3, bucket, None) | {"body": b"ab"}
    before = contents(s3, bucket)
    for text in "bytes 2-3/4", "bytes 0-1/4", "bytes 0-1/*", "bytes 0-3/4", "bytes */2", "":
        assert send(server, "PutObject", bucket, {"content-range": text}, **more).code == "InvalidRequest", text
    assert send(server, "CopyObject", bucket, {"content-range": "bytes 0-1/2"}).code == "InvalidRequest"
    put_policy(s3, bucket, statement(bucket, "s3:PutObject"))
    assert forms.send(server, bucket, forms.form({"key": "k"}), {"content-range": "bytes 5-9/10"}).status == 400
    assert contents(s3, bucket) == before
    assert send(server, "UploadPart", bucket, {"content-range": "bytes 2-3/4"}, **more).status == 200
    assert send(server, "PutObject", bucket, {"content-range": "bytes 0-1/2"}, **more).status == 200
    whole_file = {"content-range": "bytes 0-4/5"}
    assert forms.send(server, bucket, forms.form({"key": "form"}), whole_file).status == 204
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"ab"


def test_a_presigned_url_has_the_conditions_and_protections_of_its_query(server, s3):
    bucket = "presigned-protections"
    s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)

    def send_presigned(method, *query):
        target = Signer(ACCESS_KEY, SECRET_KEY).presign(method, f"127.0.0.1:{server.port}", f"/{bucket}/k", query)
        return send_unsigned(server, method, target, body=b"")

    hold, encrypt = ("x-amz-object-lock-legal-hold", "ON"), ("X-Amz-Server-Side-Encryption", "AES256")
    assert send_presigned("PUT", ("If-None-Match", "*"), hold, encrypt).status == 200
    found = s3.head_object(Bucket=bucket, Key="k")
    assert (found["ObjectLockLegalHoldStatus"], found["ServerSideEncryption"]) == ("ON", "AES256")
    assert send_presigned("PUT", ("if-none-match", "*")).status == 412
    assert [send_presigned(method, ("If-Match", OTHER_ETAG)).status for method in ("GET", "PUT", "DELETE")] == [412] * 3
    assert send_presigned("PUT", ("If-Unmodified-Since", PAST)).status == 501
    assert s3.head_object(Bucket=bucket, Key="k")["VersionId"] == found["VersionId"]


@pytest.mark.parametrize(
    "name, value",
    [("If-None-Match", "*"), ("x-amz-server-side-encryption", "AES256"), ("x-amz-object-lock-legal-hold", "ON")],
)
def test_other_writes_refuse_them_in_the_query(server, s3, bucket, name, value):
    put_policy(s3, bucket, statement(bucket, "s3:PutObject"))
    query = urllib.parse.urlencode({name: value})
    for response in [
        request(server, "PUT", bucket, "k", [(name, value)]),
        request(server, "POST", bucket, "k", [("uploads", ""), (name, value)]),
        send_unsigned(server, "PUT", f"/{bucket}/k?{query}", body=b""),
        forms.send(server, bucket, forms.form({"key": "k"}), target=f"/{bucket}?{query}"),
    ]:
        assert (response.status, response.text("ArgumentName")) == (400, name.lower())
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0


def test_a_form_refuses_a_header_that_no_field_repeats(server, s3, bucket):
    put_policy(s3, bucket, statement(bucket, "s3:PutObject"))
    asked = {"x-amz-server-side-encryption": "AES256", "x-amz-object-lock-legal-hold": "ON", "x-amz-acl": "private"}
    for name, value in asked.items():
        response = forms.send(server, bucket, forms.form({"key": "k"}), {name.title(): value})
        assert (response.status, response.text("ArgumentName")) == (400, name)
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0
    del asked["x-amz-object-lock-legal-hold"]
    fields = {"key": "k", "acl": "private", "x-amz-server-side-encryption": "AES256"}
    assert forms.send(server, bucket, forms.form(fields), asked | {"X-Amz-Cf-Id": "abc"}).status == 204
    assert s3.head_object(Bucket=bucket, Key="k")["ServerSideEncryption"] == "AES256"


# --- checksums of a completion ---

DIGEST_BYTES = {"CRC32": 4, "CRC32C": 4, "CRC64NVME": 8, "MD5": 16, "SHA1": 20, "SHA256": 32, "SHA512": 64}
DIGEST_BYTES |= {"XXHASH3": 8, "XXHASH64": 8, "XXHASH128": 16}


@pytest.mark.parametrize("algorithm", MODEL.shape_for("ChecksumAlgorithm").enum)
@pytest.mark.parametrize("name", ["PutObject", "UploadPart", "CompleteMultipartUpload"])
def test_a_wrong_checksum_changes_nothing(server, s3, bucket, name, algorithm):
    more = prepare(s3, bucket, name)
    before = contents(s3, bucket)
    wrong = base64.b64encode(b"w" * DIGEST_BYTES[algorithm]).decode()
    response = send(server, name, bucket, {f"x-amz-checksum-{algorithm}": wrong}, **more)
    is_unverifiable = name == "CompleteMultipartUpload" and algorithm != "CRC64NVME"
    assert response.code == ("InvalidRequest" if is_unverifiable else "BadDigest")
    assert contents(s3, bucket) == before


def test_an_upload_without_an_algorithm_verifies_the_checksum_that_its_parts_allow(s3, bucket, noise):
    def sha512(data):
        return base64.b64encode(hashlib.sha512(data).digest()).decode()

    def check(algorithm, bodies, digest, right, wrong):
        at = {"Bucket": bucket, "Key": "k"}
        at["UploadId"] = s3.create_multipart_upload(**at)["UploadId"]
        parts = [{"PartNumber": number, f"Checksum{algorithm}": digest(body)} for number, body in enumerate(bodies, 1)]
        for part, body in zip(parts, bodies, strict=True):
            part["ETag"] = s3.upload_part(**at, **part, Body=body)["ETag"]
        at["MultipartUpload"] = {"Parts": parts}
        assert error_of(s3.complete_multipart_upload, **at, **{f"Checksum{algorithm}": wrong}) == (400, "BadDigest")
        s3.complete_multipart_upload(**at, **{f"Checksum{algorithm}": right})

    two = [noise[: 5 << 20], b"tail"]
    crc32, crc64 = (functools.partial(checksum, name) for name in ("CRC32", "CRC64NVME"))
    check("CRC32", two, crc32, crc32(b"".join(two)), crc32(two[0]))
    check("CRC32", two, crc32, composite("CRC32", two), composite("CRC32", two[::-1]))
    check("SHA512", [b"a"], sha512, sha512(hashlib.sha512(b"a").digest()) + "-1", sha512(b"b"))
    check("CRC64NVME", [b"a"], crc64, crc64(b"a"), crc64(b"b"))
