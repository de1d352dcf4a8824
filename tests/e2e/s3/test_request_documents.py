"""XML request documents: every element of the S3 API is known, and nothing else is accepted."""

import itertools
import re

import pytest
from helpers.service_model import MODEL, SUPPORTED
from helpers.wire import request

pytestmark = pytest.mark.basic

PAYLOADS = {name: MODEL.operation_model(name).input_shape.serialization.get("payload") for name in SUPPORTED}
OPERATIONS = [name for name, payload in PAYLOADS.items() if payload not in (None, "Body", "Policy")]
# As PARENT/NAME.
UNIMPLEMENTED = re.compile(
    "CreateBucketConfiguration/(Bucket|Location)|RestoreRequest/(Type|SelectParameters|OutputLocation)"
    "|Destination/(Account|AccessControlTranslation)|(Filter|And)/Not"
    "|.*/(DefaultEventHold|EventHoldDuration|EventBridgeConfiguration|LoggingEnabled|ReplicaKmsKeyID)"
)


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
    model, payload = MODEL.operation_model(operation), PAYLOADS[operation]
    address, _, parameter = model.http["requestUri"].partition("?")
    method, key, given = model.http["method"], "k" if "Key" in address else None, model.input_shape
    query = [(parameter, "")] if parameter else [("uploadId", upload)] if key else []
    for path in element_paths(given.members[payload], payload):
        body = "".join(f"<{name}>" for name in path) + "<Stray/>" + "".join(f"</{name}>" for name in reversed(path))
        response = request(server, method, bucket, key, query, body=body.encode())
        unimplemented = [pair[1] for pair in itertools.pairwise(path) if UNIMPLEMENTED.fullmatch("/".join(pair))]
        if unimplemented:
            assert response.code == "NotImplemented", body
            assert f"Element {unimplemented[0]} " in response.text("Message"), body
        elif "Lifecycle" in operation:  # its Message names the rule, and so is never Amazon's
            assert response.code == "MalformedXML", body
            assert f"Stray is not allowed in {path[-1]}" in response.text("Message"), body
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
