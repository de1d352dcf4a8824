"""In Google's API and in WebHDFS, a condition or a protection is honoured or refused, and never ignored."""

import pytest
from helpers import gcs, webhdfs
from helpers.gcs import path_of
from helpers.names import unique
from helpers.server import Server
from helpers.wire import request

pytestmark = pytest.mark.basic

PAST, FUTURE = "Mon, 01 Jan 2001 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"
# None of these holds for the objects of a test.
HTTP_CONDITIONS = {"If-Match": f'"{"0" * 32}"', "If-None-Match": "*", "If-Unmodified-Since": PAST}
HTTP_CONDITIONS |= {"If-Modified-Since": FUTURE, "If-Range": '"a"', "If-Other": "a", "x-amz-if-match-size": "99"}
GOOGLE_CONDITIONS = {
    "x-goog-if-generation-match": "999999",
    "x-goog-if-metageneration-match": "9",
    "x-goog-if-other": "1",
}
SOURCE_CONDITIONS = {
    f"x-goog-copy-source-{name.lower().removeprefix('x-goog-')}": value
    for name, value in (HTTP_CONDITIONS | GOOGLE_CONDITIONS).items()
} | {"x-goog-copy-source-generation": "999999"}
PARAMETERS = {"ifGenerationMatch": "999999", "ifMetagenerationMatch": "9", "ifMetagenerationNotMatch": "1"}
SOURCE_PARAMETERS = {name.replace("if", "ifSource"): value for name, value in PARAMETERS.items()}
PROTECTING_HEADERS = {"x-goog-encryption-algorithm": "AES256", "x-goog-encryption-kms-key-name": "key"}
PROTECTING_HEADERS |= {"x-goog-object-lock-mode": "Locked", "x-goog-content-length-range": "8,9"}
PROTECTING_PARAMETERS = {"kmsKeyName": "key", "destinationKmsKeyName": "key"}
PROTECTING_FIELDS = {
    "temporaryHold": True,
    "eventBasedHold": True,
    "kmsKeyName": "key",
    "retention": {"mode": "Locked"},
}


@pytest.fixture(scope="module")
def host(tmp_path_factory):
    folder = tmp_path_factory.mktemp("conditions")
    (folder / "drive").mkdir()
    host = Server(folder / "drive", folder / "server.log", [*gcs.LISTENER, *webhdfs.LISTENER]).start()
    yield host
    host.stop()


@pytest.fixture(scope="module")
def s3(host):
    return host.client()


@pytest.fixture(scope="module")
def google(host):
    return gcs.Client.with_secret(host)


@pytest.fixture
def bucket(s3):
    name = unique("bucket")
    s3.create_bucket(Bucket=name)
    for key in ("k", "source"):
        s3.put_object(Bucket=name, Key=key, Body=key.encode())
    return name


def contents(google, s3, bucket):
    return google.call("GET", path_of(bucket)).json, s3.list_multipart_uploads(Bucket=bucket).get("Uploads")


def part_list(etag):
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    return f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>"


def completion(s3, bucket):
    upload = s3.create_multipart_upload(Bucket=bucket, Key="k")["UploadId"]
    etag = s3.upload_part(Bucket=bucket, Key="k", UploadId=upload, PartNumber=1, Body=b"part")["ETag"]
    return "POST", f"/{bucket}/k", part_list(etag), {}, {"uploadId": upload}


def google_change(s3, bucket, name):
    """Method, path, body, headers and parameters of a call that changes k."""
    target, source, upload = path_of(bucket, "k"), path_of(bucket, "source"), f"/upload{path_of(bucket)}"
    if name == "xml complete":
        return completion(s3, bucket)
    return {
        "insert": ("POST", upload, b"new", {}, {"uploadType": "media", "name": "k"}),
        "resumable": ("POST", upload, {}, {}, {"uploadType": "resumable", "name": "k"}),
        "patch": ("PATCH", target, {"contentType": "a/b"}, {}, {}),
        "update": ("PUT", target, {"contentType": "a/b"}, {}, {}),
        "delete": ("DELETE", target, None, {}, {}),
        "compose": ("POST", f"{target}/compose", {"sourceObjects": [{"name": "source"}]}, {}, {}),
        "copy": ("POST", f"{source}/copyTo/b/{bucket}/o/k", {}, {}, {}),
        "rewrite": ("POST", f"{source}/rewriteTo/b/{bucket}/o/k", {}, {}, {}),
        "move": ("POST", f"{source}/moveTo/o/k", None, {}, {}),
        "xml put": ("PUT", f"/{bucket}/k", b"new", {}, {}),
        "xml copy": ("PUT", f"/{bucket}/k", None, {"x-goog-copy-source": f"/{bucket}/source"}, {}),
        "xml resumable": ("POST", f"/{bucket}/k", None, {"x-goog-resumable": "start"}, {}),
        "xml multipart": ("POST", f"/{bucket}/k", None, {}, {"uploads": ""}),
        "xml delete": ("DELETE", f"/{bucket}/k", None, {}, {}),
    }[name]


def with_empty_values(conditions):
    return [{name: one} for name, value in conditions.items() for one in (value, "")]


@pytest.mark.parametrize(
    "name",
    [
        *("insert", "resumable", "patch", "update", "delete", "compose", "copy", "rewrite", "move"),
        *("xml put", "xml copy", "xml resumable", "xml multipart", "xml complete", "xml delete"),
    ],
)
def test_google_changes_nothing_against_a_condition_or_without_a_protection(google, s3, bucket, name):
    method, path, body, headers, query = google_change(s3, bucket, name)
    before = contents(google, s3, bucket)
    added_headers = with_empty_values(HTTP_CONDITIONS | GOOGLE_CONDITIONS | SOURCE_CONDITIONS)
    parameters = PARAMETERS | (SOURCE_PARAMETERS if name in ("copy", "rewrite", "move") else {})
    added_parameters = with_empty_values(parameters)
    if name == "compose":  # which refuses this condition anyway
        added_parameters.remove({"ifMetagenerationNotMatch": ""})
    if method != "DELETE":
        added_headers += [{header: value} for header, value in PROTECTING_HEADERS.items()]
    if not name.startswith("xml"):
        added_parameters += [{parameter: value} for parameter, value in PROTECTING_PARAMETERS.items()]
    if name == "xml copy":
        added_headers.append({"x-goog-copy-source-if-unmodified-since": "yesterday"})
    calls = [(body, headers | added, query) for added in added_headers]
    calls += [(body, headers, query | added) for added in added_parameters]
    for field in [{key: value} for key, value in PROTECTING_FIELDS.items()] if isinstance(body, dict) else []:
        calls.append((body | ({"destination": field} if name == "compose" else field), headers, query))
    for sent_body, sent_headers, sent_query in calls:
        status = google.call(method, path, sent_body, sent_headers, **sent_query).status
        assert status in (304, 400, 404, 412, 501), (sent_body, sent_headers, sent_query)
    assert contents(google, s3, bucket) == before
    assert google.call(method, path, body, headers, **query).status in (200, 201, 204)


@pytest.mark.parametrize("generation, status", [("999999", 412), (999999, 412), ("", 400), (False, 400), (None, 200)])
def test_a_condition_on_a_source_of_a_compose(google, bucket, generation, status):
    source = {"name": "source", "objectPreconditions": {"ifGenerationMatch": generation}}
    assert google.call("POST", f"{path_of(bucket, 'k')}/compose", {"sourceObjects": [source]}).status == status


def test_google_cannot_complete_an_upload_against_the_condition_that_s3_gave_it(host, google, s3, bucket):
    upload = request(host, "POST", bucket, "new", [("uploads", "")], {"if-none-match": "*"}).text("UploadId")
    etag = s3.upload_part(Bucket=bucket, Key="new", UploadId=upload, PartNumber=1, Body=b"part")["ETag"]
    s3.put_object(Bucket=bucket, Key="new", Body=b"first")
    assert google.call("POST", f"/{bucket}/new", part_list(etag), uploadId=upload).status == 412
    assert google.read(bucket, "new") == b"first"


@pytest.mark.parametrize("operation", ["CREATE", "APPEND", "MKDIRS", "RENAME", "DELETE", "OPEN"])
def test_webhdfs_refuses_conditions_and_protections(host, google, s3, bucket, operation):
    fs = webhdfs.WebHdfs(host)
    path = f"/{bucket}/dir" if operation == "MKDIRS" else f"/{bucket}/k"
    url = f"{fs.url}/webhdfs/v1{path}?op={operation}&data=true&overwrite=true&destination=/{bucket}/new"

    def send(headers):
        body = b"new" if operation in ("CREATE", "APPEND") else None
        return fs.send(webhdfs.METHODS.get(operation, "GET"), url, body, {"Authorization": fs.authorization} | headers)

    before = contents(google, s3, bucket)
    protections = {"x-amz-server-side-encryption": "AES256", "x-amz-object-lock-legal-hold": "ON"}
    for name, value in (HTTP_CONDITIONS | protections | {"Content-Range": "bytes 3-5/6"}).items():
        is_harmless = operation == "OPEN" and name not in ("If-Match", "If-Unmodified-Since")
        assert send({name: value}).outcome == (200 if is_harmless else "UnsupportedOperationException"), name
    assert contents(google, s3, bucket) == before
    assert send({}).status in (200, 201)
