"""Responses and errors of every operation, compared with botocore's model of the S3 API.

The tests enumerate the model, so an operation or a field that Amazon adds fails them until Shale
implements it or a table below gives the reason why it does not.
"""

import datetime
import functools
import json
import re
import xml.etree.ElementTree

import botocore.exceptions
import pytest
from helpers.provisioning import admin
from helpers.receivers import Webhook, targets
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.service_model import MODEL, SUPPORTED, UNSUPPORTED
from helpers.wire import base64_text, eventually, md5_text

pytestmark = pytest.mark.basic

FUTURE = datetime.datetime(2100, 1, 1, tzinfo=datetime.UTC)
MISSING_VERSION = "00000000ffffffff"
MISSING_UPLOAD = "0" * 32
KEY_NAME = "model-key"
TARGET_NAME = "model-target"

# "Operation:Field.Path" of the fields that Shale never returns, and why.
NEVER_RETURNED = {
    "RequestCharged": "Requester Pays is not supported",
    "^GetBucketReplication:.*(Account|Translation|ReplicaKmsKeyID|[.]Not[.])": "refused with NotImplemented",
    "^GetBucketLogging:|^GetBucketAccelerateConfiguration:": "these settings cannot be enabled",
    "EventHold|MFADelete|EventBridge": "the feature is refused with NotImplemented",
    "BucketArn|BucketLocation(Type|Name)": "only for directory buckets",
    "ArchiveStatus|RestoreOutputPath|RestoreStatus": "every object is readable at once",
    "^(Get|Head)Object(Attributes)?:DeleteMarker": "only in errors, which test_the_version_of_a_delete_marker checks",
    "MissingMeta": "only for metadata that was written through SOAP",
    "EmailAddress": "users have no email address",
    "^(Abort|Create)MultipartUpload:VersionId|^(UploadPart|UploadPartCopy|ListParts):VersionId|Uploads.VersionId": (
        "a version gets its id when the upload is completed"
    ),
}


def leaves(shape, path=()):
    """The paths of all fields that are not structures."""
    if shape.type_name == "list":
        yield from leaves(shape.member, path)
    elif shape.type_name == "structure" and shape.members:
        for name, member in shape.members.items():
            yield from leaves(member, (*path, name))
    else:
        yield path


def has(value, path):
    if isinstance(value, list):
        return any(has(item, path) for item in value)
    return not path or (path[0] in value and has(value[path[0]], path[1:]))


def unknown_elements(element, shape):
    """The names of the children that the model does not define, at any depth."""
    if shape.type_name == "list":
        items = [element] if shape.serialization.get("flattened") else element
        return [name for item in items for name in unknown_elements(item, shape.member)]
    members = shape.members if shape.type_name == "structure" else {}
    known = {member.serialization.get("name", name): member for name, member in members.items()}
    unknown = []
    for child in element:
        name = child.tag.rpartition("}")[2]
        unknown += unknown_elements(child, known[name]) if name in known else [name]
    return unknown


class Recorder:
    """A client whose successful responses are checked against the model and kept."""

    def __init__(self, server):
        self.s3 = server.client()
        self.responses = {name: [] for name in SUPPORTED}
        self.s3.meta.events.register("after-call.s3", self.record)

    def record(self, http_response, parsed, model, **_):
        if http_response.status_code >= 300:
            return
        self.responses[model.name].append(parsed)
        shape = model.output_shape
        if shape is None or model.has_streaming_output or not http_response.content.startswith(b"<"):
            return
        payload = shape.members.get(shape.serialization.get("payload"), shape)
        if model.name != "GetBucketLocation":  # its document is the value itself
            assert unknown_elements(xml.etree.ElementTree.fromstring(http_response.content), payload) == [], model.name

    def fields_never_seen(self):
        for name, responses in self.responses.items():
            shape = MODEL.operation_model(name).output_shape
            for path in leaves(shape) if shape is not None and shape.members else ():
                if not any(has(response, path) for response in responses):
                    yield f"{name}:{'.'.join(path)}"


# --- requests that use every feature ---

TAGS = {"TagSet": [{"Key": "k", "Value": "v"}]}
CONTENT = {
    "CacheControl": "no-cache",
    "ContentDisposition": "inline",
    "ContentEncoding": "identity",
    "ContentLanguage": "en",
    "ContentType": "text/plain",
    "Expires": FUTURE,
    "Metadata": {"a": "b"},
    "Tagging": "k=v",
    "WebsiteRedirectLocation": "/elsewhere",
}
LOCK = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": FUTURE, "ObjectLockLegalHoldStatus": "ON"}
KMS = {"ServerSideEncryption": "aws:kms", "SSEKMSEncryptionContext": "eyJhIjoiYiJ9", "BucketKeyEnabled": True}
# Already encoded, because botocore does not do that for every operation.
CUSTOMER = {
    "SSECustomerAlgorithm": "AES256",
    "SSECustomerKey": base64_text(b"k" * 32),
    "SSECustomerKeyMD5": md5_text(b"k" * 32),
}
SIZES = {"ObjectSizeGreaterThan": 1, "ObjectSizeLessThan": 9}
LIFECYCLE_RULES = [
    {"ID": "all", "Filter": {"Prefix": ""}, "Expiration": {"Days": 900},
     "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 9}},
    {"Filter": {"Tag": TAGS["TagSet"][0]}, "Expiration": {"Date": FUTURE},
     "Transitions": [{"Date": FUTURE.replace(year=2099), "StorageClass": "GLACIER"}]},
    {"Filter": {"And": {"Prefix": "a", "Tags": TAGS["TagSet"], **SIZES}},
     "Transitions": [{"Days": 90, "StorageClass": "GLACIER"}]},
    {"Filter": {"ObjectSizeGreaterThan": 1},
     "NoncurrentVersionExpiration": {"NoncurrentDays": 99, "NewerNoncurrentVersions": 1}},
    {"Filter": {"ObjectSizeLessThan": 9},
     "NoncurrentVersionTransitions": [{"NoncurrentDays": 9, "NewerNoncurrentVersions": 1, "StorageClass": "GLACIER"}]},
]  # fmt: skip
CORS_RULE = {"ID": "a", "AllowedHeaders": ["*"], "AllowedMethods": ["GET"], "AllowedOrigins": ["*"],
             "ExposeHeaders": ["ETag"], "MaxAgeSeconds": 1}  # fmt: skip
BLOCKS = ("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets")
CONDITION = {"KeyPrefixEquals": "a", "HttpErrorCodeReturnedEquals": "404"}
REDIRECT = {"HostName": "a.test", "HttpRedirectCode": "302", "Protocol": "https", "ReplaceKeyPrefixWith": "b"}
WEBSITE = {
    "IndexDocument": {"Suffix": "index.html"},
    "ErrorDocument": {"Key": "error.html"},
    "RoutingRules": [{"Condition": CONDITION, "Redirect": REDIRECT}, {"Redirect": {"ReplaceKeyWith": "c"}}],
}


def use_bucket_settings(s3):
    at = {"Bucket": "settings"}
    s3.create_bucket(
        **at, ObjectOwnership="ObjectWriter", CreateBucketConfiguration={"LocationConstraint": "eu-west-1"}
    )
    s3.head_bucket(**at)
    s3.put_bucket_acl(**at, ACL="public-read")
    s3.put_bucket_cors(**at, CORSConfiguration={"CORSRules": [CORS_RULE]})
    s3.put_bucket_tagging(**at, Tagging=TAGS)
    s3.put_bucket_ownership_controls(**at, OwnershipControls={"Rules": [{"ObjectOwnership": "ObjectWriter"}]})
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::settings/*"}
    s3.put_bucket_policy(**at, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    s3.put_public_access_block(**at, PublicAccessBlockConfiguration=dict.fromkeys(BLOCKS, False))
    legacy_rule = {"Prefix": "a", "Status": "Enabled", "Expiration": {"ExpiredObjectDeleteMarker": True}}
    s3.put_bucket_lifecycle_configuration(**at, LifecycleConfiguration={"Rules": [legacy_rule]})
    for website in (WEBSITE, {"RedirectAllRequestsTo": {"HostName": "a.test", "Protocol": "https"}}):
        s3.put_bucket_website(**at, WebsiteConfiguration=website)
        s3.get_bucket_website(**at)
    default = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": KEY_NAME}
    rule = {"ApplyServerSideEncryptionByDefault": default, "BucketKeyEnabled": True}
    rule["BlockedEncryptionTypes"] = {"EncryptionType": ["SSE-C"]}
    s3.put_bucket_encryption(**at, ServerSideEncryptionConfiguration={"Rules": [rule]})
    kinds = {"Topic": ("TopicArn", "sns"), "Queue": ("QueueArn", "sqs")}
    kinds["LambdaFunction"] = ("LambdaFunctionArn", "lambda")
    rules = {
        f"{kind}Configurations": [{
            "Id": kind,
            field: f"arn:aws:{service}:us-east-1:000000000000:{TARGET_NAME}",
            "Events": ["s3:ObjectCreated:*"],
            "Filter": {"Key": {"FilterRules": [{"Name": "prefix", "Value": service}]}},
        }]
        for kind, (field, service) in kinds.items()
    }  # fmt: skip
    s3.put_bucket_notification_configuration(**at, NotificationConfiguration=rules, SkipDestinationValidation=True)
    s3.put_bucket_logging(**at, BucketLoggingStatus={})
    s3.put_bucket_accelerate_configuration(**at, AccelerateConfiguration={"Status": "Suspended"})
    s3.put_bucket_request_payment(**at, RequestPaymentConfiguration={"Payer": "BucketOwner"})
    settings = ["cors", "tagging", "ownership_controls", "policy", "encryption"]
    for name in [*settings, "acl", "location", "policy_status", "lifecycle_configuration", "logging"]:
        getattr(s3, f"get_bucket_{name}")(**at)
    for name in ["accelerate_configuration", "request_payment", "notification_configuration"]:
        getattr(s3, f"get_bucket_{name}")(**at)
    s3.get_public_access_block(**at)
    s3.delete_public_access_block(**at)
    for name in [*settings, "lifecycle", "website"]:
        getattr(s3, f"delete_bucket_{name}")(**at)
    s3.list_buckets(Prefix="", MaxBuckets=1)
    s3.list_buckets(Prefix="s")
    s3.delete_bucket(**at)


def create_versioned_bucket(s3, name):
    s3.create_bucket(Bucket=name, ObjectOwnership="ObjectWriter", ObjectLockEnabledForBucket=True)
    s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    s3.get_bucket_versioning(Bucket=name)
    rules = [{"Status": "Enabled", **rule} for rule in LIFECYCLE_RULES]
    s3.put_bucket_lifecycle_configuration(Bucket=name, LifecycleConfiguration={"Rules": rules})
    s3.get_bucket_lifecycle_configuration(Bucket=name)
    for period in ({"Days": 1}, {"Years": 1}):
        rule = {"DefaultRetention": {"Mode": "GOVERNANCE", **period}}
        lock = {"ObjectLockEnabled": "Enabled", "Rule": rule}
        s3.put_object_lock_configuration(Bucket=name, ObjectLockConfiguration=lock)
        s3.get_object_lock_configuration(Bucket=name)


def read_object(s3, at, key):
    """`key` holds the customer's key, if the object has one."""
    for named in ({"ChecksumMode": "ENABLED"}, {"PartNumber": 1}):
        s3.get_object(**at, **key, **named)["Body"].read()
        s3.head_object(**at, **key, **named)
    attributes = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"]
    s3.get_object_attributes(**at, **key, ObjectAttributes=attributes)


def write_in_every_way(s3, bucket, algorithm, settings, key):
    at = {"Bucket": bucket, "Key": f"folder/{algorithm}"}
    s3.put_object(Bucket=bucket, Key="source", Body=b"data")
    source = {"CopySource": {"Bucket": bucket, "Key": "source"}}
    copy = s3.copy_object(**at, **source, ChecksumAlgorithm=algorithm, MetadataDirective="REPLACE", **settings, **key)
    # botocore cannot compute every algorithm; test_checksum.c checks the values.
    digest = {f"Checksum{algorithm}": copy["CopyObjectResult"][f"Checksum{algorithm}"]}
    s3.put_object(**at, Body=b"data", **digest, **settings, **key)
    read_object(s3, at, key)
    upload = s3.create_multipart_upload(**at, ChecksumAlgorithm=algorithm, **settings, **key)
    upload = {**at, "UploadId": upload["UploadId"]}
    s3.upload_part_copy(**upload, PartNumber=1, **source, **key)
    part = s3.upload_part(**upload, PartNumber=1, Body=b"data", **digest, **key)
    s3.list_parts(**upload, **key)
    s3.list_multipart_uploads(Bucket=bucket)
    parts = [{"PartNumber": 1, "ETag": part["ETag"], **digest}]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts}, **key)
    read_object(s3, at, key)


def use_object_settings(s3, bucket):
    at = {"Bucket": bucket, "Key": "cold"}
    s3.put_object(**at, Body=b"data", StorageClass="GLACIER")
    s3.restore_object(**at, RestoreRequest={"Days": 1})
    read_object(s3, at, {})
    s3.put_object_acl(**at, ACL="public-read")
    s3.get_object_acl(**at)
    s3.put_object_tagging(**at, Tagging=TAGS)
    s3.get_object_tagging(**at)
    s3.delete_object_tagging(**at)
    s3.put_object_retention(**at, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": FUTURE})
    s3.get_object_retention(**at)
    s3.put_object_legal_hold(**at, LegalHold={"Status": "ON"})
    s3.get_object_legal_hold(**at)
    locked = {"Key": "cold", "VersionId": s3.head_object(**at)["VersionId"]}
    marker = {"Key": "cold", "VersionId": s3.delete_object(**at)["VersionId"]}
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [locked, marker, {"Key": "cold"}]})


def use_listings(s3, bucket):
    for key in ("a", "b", "folder/c"):
        upload = s3.create_multipart_upload(Bucket=bucket, Key=key)["UploadId"]
    for limit in (1, 1000):
        named = {"Bucket": bucket, "Delimiter": "/", "EncodingType": "url"}
        s3.list_multipart_uploads(**named, MaxUploads=limit)
        s3.list_objects(**named, MaxKeys=limit)
        s3.list_object_versions(**named, MaxKeys=limit)
        page = s3.list_objects_v2(**named, MaxKeys=limit, FetchOwner=True, StartAfter="a")
        if page["IsTruncated"]:
            s3.list_objects_v2(**named, ContinuationToken=page["NextContinuationToken"])
    s3.abort_multipart_upload(Bucket=bucket, Key="folder/c", UploadId=upload)


def use_replication(server, s3):
    at = {"Bucket": "replicated"}
    s3.create_bucket(**at)
    keys = {"SHALE_TARGET_ACCESS_KEY": ACCESS_KEY, "SHALE_TARGET_SECRET_KEY": SECRET_KEY}
    admin(server, "replication", "add", "replicated", f"{server.url}/replicas", "--no-rule", **keys)
    on, off, tag = {"Status": "Enabled"}, {"Status": "Disabled"}, {"Key": "k", "Value": "v"}
    destination = {"Bucket": "arn:aws:s3:::replicas", "StorageClass": "STANDARD"}
    destination["ReplicationTime"] = off | {"Time": {"Minutes": 15}}
    destination["EncryptionConfiguration"] = {"UseSourceMultiRegionKey": off}
    destination["Metrics"] = off | {"EventThreshold": {"Minutes": 15}}
    rule = on | {"Destination": destination, "ExistingObjectReplication": on}
    rule["SourceSelectionCriteria"] = {"SseKmsEncryptedObjects": on, "ReplicaModifications": on}
    filters = [{"Prefix": "a"}, {"Tag": tag}, {"And": {"Prefix": "b", "Tags": [tag]}}]
    filtered = [rule | {"Filter": one, "Priority": i, "DeleteMarkerReplication": off} for i, one in enumerate(filters)]
    for rules in ([rule | {"Prefix": "a"}], filtered):
        s3.put_bucket_replication(**at, ReplicationConfiguration={"Role": "role", "Rules": rules})
        s3.get_bucket_replication(**at)
    s3.put_object(**at, Key="a", Body=b"data")
    s3.head_object(**at, Key="a")
    s3.get_object(**at, Key="a")["Body"].read()
    s3.delete_bucket_replication(**at)


def check_fields(server):
    assert server.admin(f"/kms/key/create?name={KEY_NAME}", "POST")[0] == 200
    with Webhook() as hook:
        targets(server, "add", TARGET_NAME, hook.url)  # no event is sent to it
    recorder = Recorder(server)
    s3 = recorder.s3
    create_versioned_bucket(s3, "objects")
    use_bucket_settings(s3)
    for algorithm in MODEL.shape_for("ChecksumAlgorithm").enum:
        write_in_every_way(s3, "objects", algorithm, CONTENT | LOCK, {})
    write_in_every_way(s3, "objects", "CRC32", KMS, {})
    write_in_every_way(s3, "objects", "CRC32", {}, CUSTOMER)
    use_object_settings(s3, "objects")
    use_listings(s3, "objects")
    use_replication(server, s3)
    s3.create_bucket(Bucket="unversioned")
    s3.put_object(Bucket="unversioned", Key="old", Body=b"data", WriteOffsetBytes=0)
    s3.rename_object(Bucket="unversioned", Key="new", RenameSource="old")

    unused = [name for name, responses in recorder.responses.items() if not responses]
    assert unused == []
    missing = list(recorder.fields_never_seen())
    assert [field for field in missing if not any(re.search(rule, field) for rule in NEVER_RETURNED)] == []
    assert [rule for rule in NEVER_RETURNED if not any(re.search(rule, field) for field in missing)] == []


def test_every_response_has_the_fields_of_the_model_and_no_others(new_server):
    check_fields(new_server(flags=["--allow-sse-c-over-http"]).start())


@pytest.mark.full
def test_every_response_of_a_cluster_has_the_fields_of_the_model(new_cluster):
    host = new_cluster(3, 1, ["--allow-sse-c-over-http"]).start().hosts[2]
    assert eventually(lambda: host.metrics()["shale_feature_level"] >= 11, 60)
    check_fields(host)


# --- errors ---

SAMPLES = {"string": "a", "integer": 1, "long": 1, "boolean": True, "blob": b"a", "timestamp": FUTURE}


def sample(shape):
    """The smallest value that botocore accepts."""
    if shape.type_name == "structure":
        return {name: sample(shape.members[name]) for name in shape.required_members}
    if shape.type_name == "list":
        return [sample(shape.member)]
    return shape.enum[0] if shape.type_name == "string" and shape.enum else SAMPLES[shape.type_name]


# Requests that are valid apart from the resource that they name.
DOCUMENTS = {
    "CompleteMultipartUpload": {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": "0" * 32}]}},
    "PutObjectAcl": {"ACL": "private"},
    "PutObjectLegalHold": {"LegalHold": {"Status": "ON"}},
    "PutObjectRetention": {"Retention": {"Mode": "GOVERNANCE", "RetainUntilDate": FUTURE}},
    "UpdateObjectEncryption": {
        "ObjectEncryption": {"SSEKMS": {"KMSKeyArn": f"arn:aws:kms:us-east-1:0:key/{KEY_NAME}"}}
    },
    "RestoreObject": {"RestoreRequest": {"Days": 1}},
}


def takes(name, member):
    shape = MODEL.operation_model(name).input_shape
    return member in shape.members


def outcome(s3, name, **named):
    """The status and the error code of a minimal request."""
    arguments = sample(MODEL.operation_model(name).input_shape) | DOCUMENTS.get(name, {})
    defaults = {"UploadId": MISSING_UPLOAD, "CopySource": f"{named['Bucket']}/key"}
    arguments |= {member: value for member, value in defaults.items() if member in arguments}
    arguments |= {member: value for member, value in named.items() if takes(name, member)}
    try:
        response = getattr(s3, botocore.xform_name(name))(**arguments)
    except botocore.exceptions.ClientError as error:
        response = error.response
    return response["ResponseMetadata"]["HTTPStatusCode"], response.get("Error", {}).get("Code")


def deviations(s3, names, status, code, **named):
    """The operations with another outcome. The response to HEAD has no body, so its code is its status."""
    assert names
    found = {name: outcome(s3, name, **named) for name in names}
    return {name: got for name, got in found.items() if got != (status, str(status) if "Head" in name else code)}


ON_BUCKETS = [name for name in SUPPORTED if takes(name, "Bucket") and name != "CreateBucket"]
ON_VERSIONS = [name for name in SUPPORTED if takes(name, "VersionId") and name != "DeleteObject"]


@pytest.fixture(scope="module")
def locked_bucket(s3):
    s3.create_bucket(Bucket="model-errors", ObjectOwnership="ObjectWriter", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket="model-errors", Key="key", Body=b"data")
    return "model-errors"


def test_unsupported_operations_say_so_and_change_nothing(s3, locked_bucket):
    # botocore sends these to a host name of their own.
    elsewhere = {"WriteGetObjectResponse", "ListDirectoryBuckets"}
    names = set(MODEL.operation_names) - elsewhere
    names = [name for name in names if UNSUPPORTED.search(name)]
    before = s3.list_object_versions(Bucket=locked_bucket)["Versions"]
    assert deviations(s3, names, 501, "NotImplemented", Bucket=locked_bucket, Key="key") == {}
    assert s3.list_object_versions(Bucket=locked_bucket)["Versions"] == before


def test_a_missing_bucket(s3):
    assert deviations(s3, ON_BUCKETS, 404, "NoSuchBucket", Bucket="model-missing") == {}


def test_a_bucket_of_another_owner(s3, locked_bucket):
    names = [name for name in ON_BUCKETS if takes(name, "ExpectedBucketOwner")]
    named = {"Bucket": locked_bucket, "Key": "key", "ExpectedBucketOwner": "111122223333"}
    assert deviations(s3, names, 403, "AccessDenied", **named) == {}


def test_a_missing_key(s3, locked_bucket):
    assert deviations(s3, ON_VERSIONS, 404, "NoSuchKey", Bucket=locked_bucket, Key="missing") == {}


def test_a_missing_version(s3, locked_bucket):
    named = {"Bucket": locked_bucket, "Key": "key", "VersionId": MISSING_VERSION}
    assert deviations(s3, ON_VERSIONS, 404, "NoSuchVersion", **named) == {}


def test_a_missing_upload(s3, locked_bucket):
    names = [name for name in SUPPORTED if takes(name, "UploadId")]
    assert deviations(s3, names, 404, "NoSuchUpload", Bucket=locked_bucket, Key="key") == {}


def test_the_version_of_a_delete_marker(s3, locked_bucket):
    at = {"Bucket": locked_bucket, "Key": "deleted"}
    marker = s3.delete_object(**at)["VersionId"]
    assert deviations(s3, ON_VERSIONS, 405, "MethodNotAllowed", **at, VersionId=marker) == {}
    attributes = functools.partial(s3.get_object_attributes, ObjectAttributes=["ETag"])
    for call in (s3.get_object, s3.head_object, attributes):
        for named, status in (({}, 404), ({"VersionId": marker}, 405)):
            with pytest.raises(botocore.exceptions.ClientError) as caught:
                call(**at, **named)
            response = caught.value.response["ResponseMetadata"]
            headers = response["HTTPHeaders"]
            assert (response["HTTPStatusCode"], headers["x-amz-delete-marker"]) == (status, "true")
            assert headers["x-amz-version-id"] == marker
            assert status == 404 or "last-modified" in headers


# --- values that depend on other responses ---


def test_writes_report_the_lifecycle_rule_and_the_version(s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    rules = [
        {"ID": "late", "Filter": {"Prefix": ""}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 9}},
        {"ID": "soon", "Filter": {"Prefix": "k"}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 2}},
        {"ID": "tagged", "Filter": {"Tag": TAGS["TagSet"][0]}, "Expiration": {"Days": 3}},
    ]
    rules = [{"Status": "Enabled", **rule} for rule in rules]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})
    at = {"Bucket": bucket, "Key": "key"}
    created = s3.create_multipart_upload(**at, Tagging="k=v")
    upload = {**at, "UploadId": created["UploadId"]}
    began = s3.list_multipart_uploads(Bucket=bucket)["Uploads"][0]["Initiated"]
    for response in (created, s3.list_parts(**upload)):
        assert (response["AbortRuleId"], response["AbortDate"].time()) == ("soon", datetime.time())
        assert (response["AbortDate"] - began).days == 2

    parts = {"Parts": [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"a")["ETag"]}]}
    completed = [s3.complete_multipart_upload(**upload, MultipartUpload=parts) for _ in range(2)]
    head = s3.head_object(**at)
    assert 'rule-id="tagged"' in head["Expiration"]
    for response in completed:
        assert (response["Expiration"], response["VersionId"]) == (head["Expiration"], head["VersionId"])
    copy = {"Bucket": bucket, "Key": "copy", "CopySource": at}
    assert 'rule-id="tagged"' in s3.copy_object(**copy)["Expiration"]
    assert "Expiration" not in s3.copy_object(**copy, TaggingDirective="REPLACE", Tagging="k=other")
    assert s3.put_object_tagging(**at, Tagging=TAGS)["VersionId"] == head["VersionId"]
    assert s3.delete_object_tagging(**at)["VersionId"] == head["VersionId"]
