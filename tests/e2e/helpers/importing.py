"""Runs `shale import`, and describes what an S3 service holds, independently of it."""

import contextlib
import hashlib
import http.client
import http.server
import os
import shutil
import socket
import subprocess
import threading
import time

import boto3
import botocore.exceptions

from helpers.objects import set_versioning
from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY, SMALL_SEGMENTS

CANARY = ".minio.sys/tmp/shale-import"
HEADERS = ["ContentType", "CacheControl", "ContentDisposition", "ContentEncoding", "ContentLanguage", "Metadata"]
HEADERS += ["ServerSideEncryption", "StorageClass", "ObjectLockMode", "ObjectLockRetainUntilDate"]


def client_of(url, access_key, secret_key, **options):
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": secret_key}
    return boto3.client("s3", endpoint_url=url, region_name="us-east-1", **keys, **options)


def start_import(url, destination, *words, keys=(ACCESS_KEY, SECRET_KEY), to=None, **variables):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("SHALE_")}
    environment |= {"SHALE_IMPORT_ACCESS_KEY": keys[0], "SHALE_IMPORT_SECRET_KEY": keys[1]}
    environment |= {"SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY} | variables
    command = [str(BINARY), "import", url, *map(str, words), "--to", to or destination.url]
    command += ["--admin-address", f"{destination.address}:{destination.admin_port}"]
    return subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def run_import(url, destination, *words, status=0, **options):
    with start_import(url, destination, *words, **options) as process:
        try:
            output = process.communicate(timeout=600)[0]
        finally:
            process.kill()
    assert process.returncode == status, output
    return output


def run_drive_import(drives, destination, *words, **options):
    return run_import("--minio-drives", destination, *drives, *words, keys=("", ""), **options)


def snapshot(directories):
    """The content and the times of everything in MinIO's directories, apart from Shale's drives and canaries."""
    found = {}
    for directory in directories:
        for top in (path for path in directory.iterdir() if path.name != ".shale"):
            for path in [top, *top.rglob("*")]:
                digest = hashlib.sha256(path.read_bytes()).digest() if path.is_file() else None
                changed = None if path == (directory / CANARY).parent else path.stat().st_ctime_ns
                found[path] = (digest, path.stat().st_mtime_ns, changed)
        if (directory / ".shale").exists():
            found.pop(directory / CANARY, None)
    return found


def status_of(port, path):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", path)
        return connection.getresponse().status


def kill_during_import(server, bucket, environment):
    """Kills a first start after it has finished `bucket`, and checks that it was alive and served nothing until then.

    If the import wins the race, it is begun again."""
    server.environment = environment | {"SHALE_IMPORT_MINIO": "on"}
    drives = [directory / ".shale" for directory in server.directories]

    def is_complete():
        return any((drive / "minio-imported").exists() for drive in drives)

    def has_finished_bucket():
        with contextlib.suppress(FileNotFoundError):
            return f'"{bucket}"' in (drives[0] / "minio-importing").read_text()
        return False

    for _ in range(10):
        with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
            port, admin_port = first.getsockname()[1], second.getsockname()[1]
        command = [BINARY, "server", *server.directories, "--address", f"127.0.0.1:{port}"]
        command += ["--admin-address", f"127.0.0.1:{admin_port}"]
        variables = {"SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY} | SMALL_SEGMENTS
        probes = [(admin_port, "/health/live"), (port, "/minio/health/live"), (admin_port, "/health/ready")]
        probes += [(port, "/minio/health/ready"), (port, "/minio/health/cluster"), (port, f"/{bucket}")]
        statuses, until = None, time.monotonic() + 300
        with open(server.log_path, "ab") as log:
            process = subprocess.Popen(command, env=variables | server.environment, stdout=log, stderr=log)
        try:
            while not has_finished_bucket() and not is_complete() and process.poll() is None:
                assert time.monotonic() < until
                time.sleep(0.002)
            with contextlib.suppress(OSError):  # the listener is replaced when the import ends
                statuses = [status_of(*probe) for probe in probes]
        finally:
            process.kill()
            process.wait()
        if process.returncode < 0 and not is_complete():
            assert statuses == [200, 200, 503, 503, 503, 503], server.log()[-4000:]
            return
        for drive in drives:
            shutil.rmtree(drive, ignore_errors=True)
    raise AssertionError(f"no first start could be interrupted\n{server.log()[-4000:]}")


def total(output, label):
    """A number in the summary."""
    return int(output.split(f"  {label}:")[1].split()[0])


def findings(output):
    return [
        line.split(None, 1) for line in output.splitlines() if line.startswith(("  failed", "  skipped", "  differs"))
    ]


def versions(s3, bucket):
    """Each key's versions and delete markers, newest first. One per page, since boto3 separates the two kinds."""
    found = {}
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket, PaginationConfig={"PageSize": 1}):
        for entry in page.get("Versions", []) + [m | {"Marker": True} for m in page.get("DeleteMarkers", [])]:
            found.setdefault(entry["Key"], []).append(entry)
    return found


def describe(s3, bucket, entry):
    facts = {"null": entry["VersionId"] == "null", "time": entry["LastModified"].replace(microsecond=0)}
    if entry.get("Marker"):
        return facts | {"marker": True}
    version = {"Bucket": bucket, "Key": entry["Key"], "VersionId": entry["VersionId"]}
    response = s3.get_object(**version)
    facts |= {name: response.get(name) for name in HEADERS}
    facts["Metadata"] = {name.lower(): value for name, value in response["Metadata"].items()}
    facts["hold"] = response.get("ObjectLockLegalHoldStatus") == "ON"
    facts["data"] = hashlib.sha256(response["Body"].read()).hexdigest()
    facts["etag"] = None if facts["ServerSideEncryption"] == "aws:kms" else response["ETag"]
    if response.get("TagCount"):
        facts["tags"] = {tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(**version)["TagSet"]}
    return facts


def inventory(s3, bucket):
    return {key: [describe(s3, bucket, entry) for entry in entries] for key, entries in versions(s3, bucket).items()}


def setting(s3, name, bucket):
    """A setting of a bucket, or None."""
    try:
        response = getattr(s3, f"get_{name}")(Bucket=bucket)
    except botocore.exceptions.ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 404
        return None
    del response["ResponseMetadata"]
    if name == "bucket_versioning":
        response.setdefault("MFADelete", "Disabled")  # MinIO leaves out the default
    return response


def put_parts(s3, bucket, key, parts, **properties):
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **properties)["UploadId"]
    listed = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=part)["ETag"]}
        for number, part in enumerate(parts, 1)
    ]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": listed})


def put_history(s3, bucket):
    """Null versions at the bottom, in the middle and on top, among versions and delete markers. Ends suspended."""

    def put(key, body):
        s3.put_object(Bucket=bucket, Key=key, Body=body)

    put("bottom", b"before versioning")
    set_versioning(s3, bucket, "Enabled")
    for key in ("bottom", "middle", "top", "null marker"):
        put(key, b"one")
    s3.delete_object(Bucket=bucket, Key="middle")
    set_versioning(s3, bucket, "Suspended")
    put("middle", b"null")
    set_versioning(s3, bucket, "Enabled")
    put("middle", b"one")
    put("middle", b"two")
    s3.delete_object(Bucket=bucket, Key="bottom")
    set_versioning(s3, bucket, "Suspended")
    put("top", b"null")
    s3.delete_object(Bucket=bucket, Key="null marker")


@contextlib.contextmanager
def proxy(port, tamper, tls=None):
    """A URL in front of a local port. tamper(method, path, forward) returns (status, headers, body), or None to
    disconnect; forward() returns the server's response in that form, and has the request's `headers` and `body`.
    `tls` is an SSLContext for HTTPS."""

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def serve(self):
            length = int(self.headers.get("Content-Length", 0))
            body = self.rfile.read(length)

            def forward():
                with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120)) as upstream:
                    upstream.request(self.command, self.path, body, dict(self.headers))
                    response = upstream.getresponse()
                    return response.status, response.getheaders(), response.read()

            forward.headers, forward.body = self.headers, body
            response = tamper(self.command, self.path, forward) if len(body) == length else None
            self.close_connection = response is None
            if response is not None:
                status, headers, data = response
                self.send_response_only(status)
                for name, value in headers:
                    if name.lower() != "transfer-encoding":
                        self.send_header(name, value)
                if not any(name.lower() == "content-length" for name, _ in headers):
                    self.send_header("Content-Length", str(len(data)))
                self.end_headers()
                self.wfile.write(data)

        do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05})
        thread.start()
        try:
            yield f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()
