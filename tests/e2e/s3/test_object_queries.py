"""Pages append a hash or a time to the URL of a file. Reading an object ignores what selects nothing."""

import urllib.parse

import botocore.session
import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from helpers.policies import put_policy, statement
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import request, send_unsigned

pytestmark = pytest.mark.basic

UNKNOWN = ["e348", "1736370000", "v4.7.0", "download", "w=1&h=", "v=1&v=2", "id=1&id=2", "a&a", "=1", "&", ""]
UNKNOWN += ["session=abc", "versions=3&location=us", "policy=a&policy=b", "part=2", "select=all&prefix"]
UNKNOWN += ["a=100%", "%zz=1", "w=50%&h=%2", "if-match=1"]
ORIGIN = {"Origin": "https://site.example", "Access-Control-Request-Method": "GET"}


@pytest.fixture(scope="module")
def font(s3):
    """The path of a public object."""
    s3.create_bucket(Bucket="object-queries")
    s3.put_object(Bucket="object-queries", Key="font.woff2", Body=b"font")
    put_policy(s3, "object-queries", statement("object-queries", "s3:GetObject"))
    rule = {"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}
    s3.put_bucket_cors(Bucket="object-queries", CORSConfiguration={"CORSRules": [rule]})
    return "/object-queries/font.woff2"


@pytest.mark.parametrize("query", UNKNOWN)
def test_unknown_parameters_are_ignored(server, font, query):
    assert send_unsigned(server, "GET", f"{font}?{query}").body == b"font"
    assert send_unsigned(server, "HEAD", f"{font}?{query}").headers["Content-Length"] == "4"
    assert send_unsigned(server, "OPTIONS", f"{font}?{query}", ORIGIN).status == 200


def test_they_are_ignored_beside_known_ones_and_with_a_signature(server, s3, font):
    _, bucket, key = font.split("/")
    query = [("e348", ""), ("v", "1"), ("v", "2"), ("response-content-type", "font/woff2")]
    response = request(server, "GET", bucket, key, query)
    assert (response.body, response.headers["Content-Type"]) == (b"font", "font/woff2")
    assert request(server, "GET", bucket, key, [*query, ("versionId", "00000000ffffffff")]).code == "NoSuchVersion"
    url = server.client(signature_version="s3").generate_presigned_url("get_object", {"Bucket": bucket, "Key": key})
    target = url.removeprefix(server.url)
    assert send_unsigned(server, "GET", f"{target}&e348&v=1").body == b"font"
    for added in ("attributes", "retention", "response-content-type=a", "versionId=null"):
        assert send_unsigned(server, "GET", f"{target}&{added}").status == 403, added


def test_a_repeated_name_is_signed_in_the_order_of_its_values(server, font):
    url = f"{server.url}{font}?v=2&v=1"
    repeated = AWSRequest("GET", url)
    S3SigV4Auth(Credentials(ACCESS_KEY, SECRET_KEY), "s3", "us-east-1").add_auth(repeated)
    assert send_unsigned(server, "GET", f"{font}?v=2&v=1", dict(repeated.headers)).body == b"font"


@pytest.mark.parametrize("name", ["versionId", "partNumber", "response-content-type", "x-amz-checksum-mode"])
def test_a_known_parameter_must_not_be_repeated(server, font, name):
    assert "must not be repeated" in send_unsigned(server, "GET", f"{font}?{name}=1&{name}=1").text("Message")


def test_no_subresource_of_the_model_returns_the_object(server, font):
    model = botocore.session.get_session().get_service_model("s3")
    targets = [model.operation_model(name).http["requestUri"] for name in model.operation_names]
    queries = {urllib.parse.urlsplit(target).query for target in targets} - {"", "list-type=2"}
    assert {"annotation", "torrent", "session"} <= queries
    _, bucket, key = font.split("/")
    for query in [*queries, "uploadId=1", "acl=1"]:
        pairs = urllib.parse.parse_qsl(query, keep_blank_values=True)
        assert request(server, "GET", bucket, key, pairs).body != b"font", query
        assert request(server, "HEAD", bucket, key, pairs).status in (405, 501), query


@pytest.mark.parametrize("method", ["PUT", "DELETE"])
def test_a_write_still_refuses_what_may_be_a_subresource(server, font, method):
    _, bucket, key = font.split("/")
    assert request(server, method, bucket, key, [("e348", "")]).status == 501
    assert request(server, method, bucket, key, [("v", "1"), ("v", "2")]).status == 400
    assert send_unsigned(server, "GET", font).body == b"font"


def test_a_bad_escape_is_refused_where_its_parameter_may_count(server, font):
    _, bucket, _ = font.split("/")
    targets = [f"{font}?versionId=1%", f"{font}?version%49d=%", f"{font}?uploadId=%", f"/{bucket}?prefix=100%"]
    for method, target in [*(("GET", target) for target in targets), ("DELETE", f"{font}?a=100%")]:
        assert send_unsigned(server, method, target).code == "InvalidURI", target
