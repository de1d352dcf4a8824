"""XML request documents: every element of the S3 API is known, and nothing else is accepted."""

import botocore.session
import pytest
from helpers.wire import request

pytestmark = pytest.mark.basic

# Operation: method, key, query parameter.
OPERATIONS = {
    "CreateBucket": ("PUT", None, None),
    "DeleteObjects": ("POST", None, "delete"),
    "CompleteMultipartUpload": ("POST", "k", "uploadId"),
    "PutBucketAcl": ("PUT", None, "acl"),
    "PutBucketCors": ("PUT", None, "cors"),
    "PutBucketLifecycleConfiguration": ("PUT", None, "lifecycle"),
    "PutBucketOwnershipControls": ("PUT", None, "ownershipControls"),
    "PutBucketTagging": ("PUT", None, "tagging"),
    "PutBucketVersioning": ("PUT", None, "versioning"),
    "PutObjectAcl": ("PUT", "k", "acl"),
    "PutObjectLegalHold": ("PUT", "k", "legal-hold"),
    "PutObjectLockConfiguration": ("PUT", None, "object-lock"),
    "PutObjectRetention": ("PUT", "k", "retention"),
    "PutObjectTagging": ("PUT", "k", "tagging"),
    "PutPublicAccessBlock": ("PUT", None, "publicAccessBlock"),
}
UNIMPLEMENTED = {
    "Bucket",
    "DefaultEventHold",
    "EventHoldDuration",
    "Location",
}


def element_paths(shape, name):
    """The names from this element down to each element in it, by botocore's model of the API."""
    name = shape.serialization.get("name", name)
    if shape.serialization.get("xmlAttribute"):
        return
    if shape.type_name == "list" and shape.serialization.get("flattened"):
        yield from (([name, *path[1:]]) for path in element_paths(shape.member, name))
        return
    yield [name]
    children = {"member": shape.member} if shape.type_name == "list" else getattr(shape, "members", {})
    for child_name, child in children.items():
        yield from ([name, *path] for path in element_paths(child, child_name))


@pytest.fixture(scope="module")
def target(server):
    """A bucket with object lock, an object and an upload."""
    s3 = server.client()
    s3.create_bucket(Bucket="request-documents", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket="request-documents", Key="k", Body=b"x")
    return "request-documents", s3.create_multipart_upload(Bucket="request-documents", Key="k")["UploadId"]


@pytest.mark.parametrize("operation", OPERATIONS)
def test_elements_of_the_api_are_known_and_others_are_named(server, target, operation):
    """An unknown element at the end of a path is reached only if the whole path is known."""
    bucket, upload = target
    method, key, parameter = OPERATIONS[operation]
    query = [(parameter, upload if parameter == "uploadId" else "")] if parameter else []
    given = botocore.session.get_session().get_service_model("s3").operation_model(operation).input_shape
    payload = given.serialization["payload"]
    for path in element_paths(given.members[payload], payload):
        body = "".join(f"<{name}>" for name in path) + "<Stray/>" + "".join(f"</{name}>" for name in reversed(path))
        response = request(server, method, bucket, key, query, body=body.encode())
        unimplemented = [name for name in path if name in UNIMPLEMENTED]
        if unimplemented:
            assert response.code == "NotImplemented", body
            assert f"Element {unimplemented[0]} " in response.text("Message"), body
        else:
            assert response.code == ("MalformedACLError" if "Acl" in operation else "MalformedXML"), body
            assert f"Stray is not allowed in {path[-1]}" in response.text("Detail"), body
            assert response.text("Message").endswith("against our published schema."), body


def test_a_malformed_filter_leaves_the_rules_unchanged(server, s3, bucket):
    def put(condition, encoding="utf-8", prolog=""):
        rule = f"<Status>Enabled</Status><Filter>{condition}</Filter><Expiration><Days>9</Days></Expiration>"
        body = f"{prolog}<LifecycleConfiguration><Rule>{rule}</Rule></LifecycleConfiguration>"
        return request(server, "PUT", bucket, query=[("lifecycle", "")], body=body.encode(encoding))

    assert put("<Prefix>tmp/</Prefix>").status == 200
    sizes = "<ObjectSizeGreaterThan>0</ObjectSizeGreaterThan><ObjectSizeLessThan>9</ObjectSizeLessThan>"
    for condition in ("<prefix>tmp/</prefix>", "tmp/", "<Tags/>", f"<Prefix>tmp/</Prefix><And>{sizes}</And>"):
        assert put(condition).code == "MalformedXML", condition
    assert put("", "utf-16", "<!DOCTYPE LifecycleConfiguration>").code == "MalformedXML"
    assert "Expiration" in s3.put_object(Bucket=bucket, Key="tmp/a", Body=b"x")
    assert "Expiration" not in s3.put_object(Bucket=bucket, Key="keep/a", Body=b"x")
