"""What applications send at their default settings, and the flags that accommodate them."""

import base64
import email.utils
import hmac
import json
import subprocess

import pytest
from helpers import aws_cli, wire
from helpers.clients import Rclone, S3cmd
from helpers.errors import error_of
from helpers.names import DOMAIN
from helpers.programs import program
from helpers.proxies import Endpoint, nginx, reserved_port
from helpers.server import ACCESS_KEY, SECRET_KEY, NotStarted, Server
from helpers.wire import send_unsigned

APP = "https://app.example.org"


# --- Signature Version 2 in the Authorization header ---


def sign_v2(method, resource, headers=None):
    headers = {"date": email.utils.formatdate(usegmt=True)} | (headers or {})
    lines = [method, *(headers.get(name, "") for name in ("content-md5", "content-type", "date"))]
    lines += [f"{name}:{headers[name]}" for name in sorted(headers) if name.startswith("x-amz-")]
    signature = hmac.digest(SECRET_KEY.encode(), "\n".join([*lines, resource]).encode(), "sha1")
    return headers | {"authorization": f"AWS {ACCESS_KEY}:{base64.b64encode(signature).decode()}"}


def test_botocore_works_with_signature_v2(server):
    s3, bucket, key = server.client(signature_version="s3"), "signed-with-v2", "a b+ü~/(c)"
    s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    first = s3.put_object(Bucket=bucket, Key=key, Body=b"one", ContentType="text/plain", Metadata={"a": "b  c"})
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"two")["ETag"]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == b"two"
    old = s3.get_object(Bucket=bucket, Key=key, VersionId=first["VersionId"], ResponseContentType="a/b; c=d&e")
    assert (old["Body"].read(), old["ContentType"], old["Metadata"]) == (b"one", "a/b; c=d&e", {"a": "b  c"})
    assert [one["Key"] for one in s3.list_objects_v2(Bucket=bucket, Prefix="a ")["Contents"]] == [key]
    assert [one["Name"] for one in s3.list_buckets(Prefix=bucket, MaxBuckets=5)["Buckets"]] == [bucket]
    assert len(s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key}]})["Deleted"]) == 1


@pytest.mark.full
def test_s3cmd_works_with_signature_v2(server, s3, bucket, tmp_path):
    s3cmd, file = S3cmd(server, tmp_path), tmp_path / "file"
    file.write_bytes(b"content")
    s3cmd.run("--signature-v2", "put", file, f"s3://{bucket}/a b+ü")
    assert "a b+ü" in s3cmd.run("--signature-v2", "ls", f"s3://{bucket}").decode()
    assert s3.get_object(Bucket=bucket, Key="a b+ü")["Body"].read() == b"content"


def test_v2_signs_an_empty_value_with_or_without_its_equals_sign(server, s3, bucket):
    def status(sent, signed):
        return send_unsigned(server, "GET", f"/{bucket}/?{sent}", sign_v2("GET", f"/{bucket}/?{signed}")).status

    assert [status("uploads=", signed) for signed in ("uploads", "uploads=", "versions")] == [200, 200, 403]
    assert status("uploads=&prefix=", "uploads") == 200
    assert status("lifecycle=&withUpdatedAt=true", "lifecycle") == 404
    assert status("uploads=x", "uploads") == status("uploads=x", "uploadsx") == 403


@pytest.mark.full
@pytest.mark.apps
def test_go_clients_work_with_signature_v2(server, s3, bucket, tmp_path):
    file = tmp_path / "file"
    file.write_bytes(bytes(range(256)) * (70 << 12))  # both upload it in parts

    def mc(*arguments):
        command = [program("mc"), "--config-dir", tmp_path, *arguments]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=120).stdout

    mc("alias", "set", "s", server.url, ACCESS_KEY, SECRET_KEY, "--api", "S3v2")
    mc("cp", file, f"s/{bucket}/by mc")
    rclone = Rclone(server, tmp_path)
    rclone.run("--s3-v2-auth", "--s3-upload-cutoff", "5M", "copyto", file, f"shale:{bucket}/by rclone")
    for key in ("by mc", "by rclone"):
        found = s3.get_object(Bucket=bucket, Key=key)
        assert "-" in found["ETag"] and found["Body"].read() == file.read_bytes()
        assert key in mc("ls", f"s/{bucket}")
    mc("rm", "--recursive", "--force", f"s/{bucket}")
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0


def test_unsigned_parts_of_a_v2_request_have_no_authority(server, s3, bucket):
    path = f"/{bucket}/k"
    s3.put_object(Bucket=bucket, Key="k", Body=b"original")
    put, get = sign_v2("PUT", path), sign_v2("GET", path)
    assert send_unsigned(server, "GET", path, get).body == b"original"
    assert send_unsigned(server, "GET", "/k", get | {"host": f"{bucket}.{DOMAIN}"}).body == b"original"
    for method, target, headers, code in [
        ("PUT", path, put | {"x-amz-acl": "private"}, "SignatureDoesNotMatch"),
        ("PUT", path, put | {"content-type": "text/html"}, "SignatureDoesNotMatch"),
        ("PUT", f"{path}?tagging", put, "SignatureDoesNotMatch"),
        ("PUT", f"{path}?legal-hold", put, "AccessDenied"),
        ("GET", f"{path}?attributes", get, "AccessDenied"),
        ("GET", path, get | {"host": f"other.{DOMAIN}"}, "SignatureDoesNotMatch"),
        ("PUT", f"/{bucket}?publicAccessBlock", sign_v2("PUT", f"/{bucket}"), "AccessDenied"),
    ]:
        assert send_unsigned(server, method, target, headers).code == code, (target, headers)
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"original"
    # Only a presigned URL has parameters that stand for headers.
    assert send_unsigned(server, "PUT", f"{path}?x-amz-meta-a=b", put, b"new").code == "InvalidArgument"
    assert s3.head_object(Bucket=bucket, Key="k")["Metadata"] == {}
    # The action of an STS request is in its body, which version 2 does not sign.
    form = sign_v2("POST", "/", {"content-type": "application/x-www-form-urlencoded"})
    refused = send_unsigned(server, "POST", "/", form, b"Action=GetSessionToken&Version=2011-06-15")
    assert (refused.status, b"AWS4-HMAC-SHA256" in refused.body) == (400, True)


def test_a_policy_can_deny_v2_headers(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    condition = {"StringEquals": {"s3:signatureversion": "AWS", "s3:authType": "REST-HEADER"}}
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [deny | {"Condition": condition}]}))
    assert send_unsigned(server, "GET", f"/{bucket}/k", sign_v2("GET", f"/{bucket}/k")).code == "AccessDenied"
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"x"


# --- Signed headers that proxies change ---


def test_a_signed_expect_header_survives_nginx(server, s3, bucket, tmp_path):
    with reserved_port() as port:
        location = f"proxy_pass {server.url}; proxy_http_version 1.1; proxy_set_header Host $http_host;"
        with nginx(tmp_path, f"server {{ listen 127.0.0.1:{port}; location / {{ {location} }} }}", port):
            path = f"/{bucket}/k"
            headers = {"host": f"127.0.0.1:{port}", "expect": "100-continue"}
            signed = server.signer.sign("PUT", path, (), headers, wire.UNSIGNED)
            assert "SignedHeaders=expect;" in signed["authorization"]
            assert send_unsigned(Endpoint(port), "PUT", path, signed, b"through nginx").status == 200
            # nginx also removes Keep-Alive, whose value cannot be inferred.
            signed = server.signer.sign("PUT", path, (), headers | {"keep-alive": "100-continue"}, wire.UNSIGNED)
            assert send_unsigned(Endpoint(port), "PUT", path, signed, b"other").code == "SignatureDoesNotMatch"
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"through nginx"


@pytest.mark.parametrize(
    ("signed", "received", "status"),
    [
        ("identity", "gzip, br", 200),
        ("identity", None, 200),
        ("gzip", "gzip", 200),
        ("gzip", "br", 403),
        ("gzip", None, 403),
    ],
)
def test_a_proxy_can_change_only_the_identity_encoding(server, bucket, signed, received, status):
    with wire.Connection(server) as connection:
        headers = {"host": connection.host, "accept-encoding": signed, "expect": "100-continue"}
        headers = server.signer.sign("GET", f"/{bucket}", (), headers, wire.UNSIGNED)
        assert "SignedHeaders=accept-encoding;" in headers["authorization"]
        del headers["accept-encoding"], headers["expect"]
        headers |= {"accept-encoding": received} if received else {}
        connection.send(connection.head("GET", f"/{bucket}", headers))
        assert connection.read_answer("GET").status == status


# --- Settings that can only be off ---


@pytest.mark.parametrize(
    ("command", "off", "on"),
    [
        (
            "put-bucket-logging --bucket-logging-status",
            "{}",
            '{"LoggingEnabled": {"TargetBucket": "logs", "TargetPrefix": ""}}',
        ),
        ("put-bucket-accelerate-configuration --accelerate-configuration", "Status=Suspended", "Status=Enabled"),
        ("put-bucket-request-payment --request-payment-configuration", "Payer=BucketOwner", "Payer=Requester"),
    ],
)
def test_aws_cli_can_turn_off_what_is_off(server, bucket, command, off, on):
    def put(name, value):
        arguments = ["--endpoint-url", server.url, "--region", "us-east-1", "s3api", *command.split(), value]
        keys = {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}
        return aws_cli.run([*arguments, "--bucket", name], keys | {"AWS_EC2_METADATA_DISABLED": "true"})

    assert put(bucket, off).returncode == 0
    assert b"NotImplemented" in put(bucket, on).stderr
    assert b"NoSuchBucket" in put("absent", off).stderr


def test_s3cmd_can_turn_off_what_is_off(server, bucket, tmp_path):
    client = S3cmd(server, tmp_path)
    client.run("accesslog", "--no-access-logging", f"s3://{bucket}")
    client.run("payer", f"s3://{bucket}")


# --- MinIO's extensions ---


@pytest.mark.parametrize(
    ("method", "key", "header"),
    [
        ("PUT", "snowball.tar", "x-amz-meta-snowball-auto-extract"),
        ("GET", "archive.zip/file", "x-minio-extract"),
        ("DELETE", "folder/", "x-minio-force-delete"),
        ("DELETE", "key", "x-minio-source-deletemarker"),
    ],
)
def test_a_header_that_selects_another_operation_is_refused_by_name(server, s3, bucket, method, key, header):
    s3.put_object(Bucket=bucket, Key=key, Body=b"kept")
    answer = wire.request(server, method, bucket, key, headers={header: "true"})
    assert answer.status == 501 and header in answer.text("Message")
    assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == b"kept"
    assert wire.request(server, method, bucket, key, headers={header: "false"}).status < 300


def test_a_forced_deletion_of_one_key_is_an_ordinary_one(server, bucket):
    assert wire.request(server, "DELETE", bucket, "key", headers={"x-minio-force-delete": "true"}).status == 204


# --- --default-ownership and --cors-origin ---


@pytest.fixture(scope="module")
def lenient(tmp_path_factory):
    folder = tmp_path_factory.mktemp("lenient")
    flags = ["--default-ownership", "ObjectWriter", "--cors-origin", f"{APP}, http://*.test", "--refuse-signature-v2"]
    server = Server(folder / "drive", folder / "server.log", flags)
    server.environment = {"SHALE_CORS_ORIGIN": "https://replaced.example.org"}
    yield server.start()
    server.kill9()


def test_the_flag_refuses_v2_headers(lenient):
    assert send_unsigned(lenient, "GET", "/", sign_v2("GET", "/")).code == "InvalidRequest"


def test_a_rejected_acl_names_the_remedy(server, bucket):
    public = {"x-amz-acl": "public-read"}
    upload = wire.request(server, "PUT", bucket, "k", headers=public)
    assert upload.code == "AccessControlListNotSupported"
    assert "--default-ownership ObjectWriter" in upload.text("Message")
    assert "--default-ownership ObjectWriter" in wire.request(server, "PUT", "public", headers=public).text("Detail")


def test_public_read_works_in_new_buckets_with_a_default_ownership(lenient):
    s3 = lenient.client()
    s3.create_bucket(Bucket="media")
    rules = s3.get_bucket_ownership_controls(Bucket="media")["OwnershipControls"]["Rules"]
    assert rules == [{"ObjectOwnership": "ObjectWriter"}]
    s3.put_object(Bucket="media", Key="public", Body=b"content", ACL="public-read")
    s3.put_object(Bucket="media", Key="private", Body=b"content")
    assert send_unsigned(lenient, "GET", "/media/public").body == b"content"
    assert [send_unsigned(lenient, "GET", path).status for path in ("/media/private", "/media")] == [403, 403]
    s3.create_bucket(Bucket="listable", ACL="public-read")
    assert send_unsigned(lenient, "GET", "/listable").status == 200
    s3.create_bucket(Bucket="strict", ObjectOwnership="BucketOwnerEnforced")
    assert error_of(s3.put_object, Bucket="strict", Key="k", ACL="public-read") == (
        400,
        "AccessControlListNotSupported",
    )


def test_cors_origin_applies_where_a_bucket_has_no_rules(lenient):
    def allowed(origin, path="/uploads/k"):
        question = {"Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "x-amz-date"}
        response = send_unsigned(lenient, "OPTIONS", path, question | {"Origin": origin})
        assert response.headers["Access-Control-Allow-Origin"] == (origin if response.status == 200 else None)
        return response.status == 200

    s3 = lenient.client()
    s3.create_bucket(Bucket="uploads")
    assert allowed(APP) and allowed("http://a.test") and allowed(APP, "/") and allowed(APP, "/not-yet-created")
    assert not allowed(f"{APP}.other.test") and not allowed("https://replaced.example.org")
    upload = wire.request(lenient, "PUT", "uploads", "k", headers={"origin": APP})
    assert upload.headers["Access-Control-Allow-Origin"] == APP
    assert "ETag" in upload.headers["Access-Control-Expose-Headers"].split(", ")
    assert send_unsigned(lenient, "GET", "/uploads/k", {"Origin": APP}).status == 403  # CORS authorizes nothing
    assert error_of(s3.get_bucket_cors, Bucket="uploads") == (404, "NoSuchCORSConfiguration")
    own = {"AllowedOrigins": ["https://own.example.org"], "AllowedMethods": ["PUT"], "AllowedHeaders": ["*"]}
    s3.put_bucket_cors(Bucket="uploads", CORSConfiguration={"CORSRules": [own]})
    assert allowed("https://own.example.org") and not allowed(APP)


@pytest.mark.parametrize(
    "flag, value",
    [("--default-ownership", "public")]
    + [("--cors-origin", origin) for origin in ("app.example.org", f"{APP}/", "*.example.org", "https://App.org")],
)
def test_a_value_that_could_never_match_is_refused(new_server, flag, value):
    with pytest.raises(NotStarted, match=flag):
        new_server(flags=[flag, value]).start()
