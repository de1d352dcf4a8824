"""Drives of a single host as a release leaves them, for test_upgrade.py. upgrade_archives.py has the command.

The server of version-N-one-drive.tar.xz was stopped, and that of version-N-three-drives.tar.xz was killed. Beside the
drives each has answers.json: what that release itself answered about all it held. version-N-kept.tar.xz has what
releases from format version 3 on keep: versions, locks, policies, people.
"""

import hashlib
import json
import pathlib
import tempfile

import boto3

from helpers.server import BINARY, ROOT, Server, run
from helpers.wire import Signer

FOLDER = ROOT / "tests/data/upgrade"
KEPT = "kept"
FAR = "2100-01-01T00:00:00Z"
PART = 5 << 20
PAGE = 4096
INLINE = 3000  # bytes of an object that lives in the metadata
BLOCK = 200_000  # of one that lives in a block
COLOURS = {"TagSet": [{"Key": "colour", "Value": "blue"}, {"Key": "ü", "Value": "漢 = +"}]}
CORS = {
    "CORSRules": [
        {"ID": "one", "AllowedMethods": ["GET", "PUT"], "AllowedOrigins": ["https://*.example.com"],
         "AllowedHeaders": ["x-amz-*"], "ExposeHeaders": ["ETag"], "MaxAgeSeconds": 300},
        {"AllowedMethods": ["HEAD"], "AllowedOrigins": ["*"]},
    ]
}  # fmt: skip


def pattern(seed, size):
    """Bytes that compress well, and of which no two pages are equal."""
    pages = [f"{seed}:{index};".encode().ljust(PAGE, b"%d" % (seed % 10)) for index in range(size // PAGE + 1)]
    return b"".join(pages)[:size]


def server_on(drives, log):
    """Its root credentials are those that the drives hold."""
    server = Server(drives, log)
    server.small_segments = False
    server.wrapper = ["env", "-u", "SHALE_ROOT_USER", "-u", "SHALE_ROOT_PASSWORD"]
    return server


def client_of(server, credentials):
    access_key, secret_key = credentials
    server.signer = Signer(access_key, secret_key)
    return boto3.client(
        "s3",
        endpoint_url=server.url,
        region_name="us-east-1",
        aws_access_key_id=access_key,
        aws_secret_access_key=secret_key,
    )


def put_parts(s3, bucket, key, seeds, **more):
    upload = s3.create_multipart_upload(Bucket=bucket, Key=key, **more)["UploadId"]
    for number, (seed, size) in enumerate(seeds, 1):
        s3.upload_part(Bucket=bucket, Key=key, UploadId=upload, PartNumber=number, Body=pattern(seed, size))
    return upload


def complete(s3, bucket, key, upload):
    """With the parts as the server lists them."""
    listed = s3.list_parts(Bucket=bucket, Key=key, UploadId=upload)["Parts"]
    names = ["PartNumber", "ETag", *(name for name in listed[0] if name.startswith("Checksum"))]
    parts = [{name: part[name] for name in names} for part in listed]
    s3.complete_multipart_upload(Bucket=bucket, Key=key, UploadId=upload, MultipartUpload={"Parts": parts})


def new_bucket(s3, bucket):
    s3.create_bucket(Bucket=bucket)
    s3.put_bucket_tagging(Bucket=bucket, Tagging=COLOURS)
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration=CORS)


def fill(s3, bucket):
    """One of everything that a bucket can hold."""
    new_bucket(s3, bucket)
    for seed, (key, size) in enumerate([("empty", 0), ("inline", INLINE), ("block", BLOCK), ("large", PART // 2)]):
        s3.put_object(
            Bucket=bucket, Key=f"plain/{key}", Body=pattern(seed, size), Tagging=f"kind={key}",
            ContentType="text/x-shale", CacheControl="max-age=7", Metadata={"seed": str(seed)},
        )  # fmt: skip
    for algorithm in ("SHA1", "SHA256"):
        s3.put_object(Bucket=bucket, Key=f"sum/{algorithm}", Body=pattern(10, INLINE), ChecksumAlgorithm=algorithm)
    for index in range(20):
        s3.put_object(Bucket=bucket, Key=f"many/{index % 4}/{index} ü%&", Body=b"%d" % index)
    complete(s3, bucket, "parts", put_parts(s3, bucket, "parts", [(11, PART), (13, 777)], Metadata={"a": "b"}))
    put_parts(s3, bucket, "unfinished", [(14, PART), (15, INLINE)], Metadata={"c": "d"}, Tagging="e=f")
    for size in (INLINE, BLOCK):
        for seed in (16, 17):
            s3.put_object(Bucket=bucket, Key=f"overwritten/{size}", Body=pattern(seed, size))
        s3.put_object(Bucket=bucket, Key=f"deleted/{size}", Body=pattern(18, size))
        s3.delete_object(Bucket=bucket, Key=f"deleted/{size}")
    s3.put_object_tagging(Bucket=bucket, Key="plain/inline", Tagging=COLOURS)
    for key in ("plain/inline", "plain/block", "parts"):
        source = {"Bucket": bucket, "Key": key}
        s3.copy_object(Bucket=bucket, Key=f"copy/{key}", CopySource=source)
        s3.copy_object(
            Bucket=bucket, Key=f"new/{key}", CopySource=source, MetadataDirective="REPLACE", Metadata={"new": "1"}
        )


def fill_kept(s3):
    """A bucket that keeps versions, with a lock that outlives the tests."""
    new_bucket(s3, KEPT)
    s3.put_bucket_versioning(Bucket=KEPT, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object_lock_configuration(Bucket=KEPT, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    for seed, size in enumerate([INLINE, BLOCK, 0]):
        s3.put_object(Bucket=KEPT, Key="k", Body=pattern(seed, size), Tagging=f"seed={seed}")
        s3.put_object(Bucket=KEPT, Key="deleted", Body=pattern(seed, size))
    s3.delete_object(Bucket=KEPT, Key="deleted")
    s3.put_object(Bucket=KEPT, Key="locked", Body=b"x", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=FAR)
    s3.put_object(Bucket=KEPT, Key="held", Body=b"x", ObjectLockLegalHoldStatus="ON")
    put_parts(s3, KEPT, "unfinished", [(1, INLINE)], ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=FAR)
    allow = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{KEPT}/k"}
    s3.put_bucket_policy(Bucket=KEPT, Policy=json.dumps({"Version": "2012-10-17", "Statement": [allow]}))
    rule = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "old/"}, "Expiration": {"Days": 7}}
    s3.put_bucket_lifecycle_configuration(Bucket=KEPT, LifecycleConfiguration={"Rules": [rule]})


def survey_kept(s3):
    listed = s3.list_object_versions(Bucket=KEPT)
    return {
        "versions": [version_of(s3, one) for one in listed["Versions"]],
        "markers": [[one["Key"], one["VersionId"], one["IsLatest"]] for one in listed["DeleteMarkers"]],
        "policy": s3.get_bucket_policy(Bucket=KEPT)["Policy"],
        "rules": s3.get_bucket_lifecycle_configuration(Bucket=KEPT)["Rules"],
        "uploads": [one["UploadId"] for one in s3.list_multipart_uploads(Bucket=KEPT).get("Uploads", [])],
    }


def version_of(s3, listed):
    where = {"Bucket": KEPT, "Key": listed["Key"], "VersionId": listed["VersionId"]}
    got = s3.get_object(**where)
    until = got.get("ObjectLockRetainUntilDate")
    return [
        listed["Key"], listed["VersionId"], listed["IsLatest"], seconds(listed["LastModified"]),
        hashlib.sha256(got["Body"].read()).hexdigest(), s3.get_object_tagging(**where)["TagSet"],
        got.get("ObjectLockMode"), until and seconds(until), got.get("ObjectLockLegalHoldStatus"),
    ]  # fmt: skip


def seconds(time):
    return str(time.replace(microsecond=0))


def survey(s3):
    """Everything that the server answers about what it holds, in JSON's types."""
    buckets = s3.list_buckets()["Buckets"]
    return {one["Name"]: {"created": seconds(one["CreationDate"])} | bucket_of(s3, one["Name"]) for one in buckets}


def bucket_of(s3, bucket):
    listed = s3.list_objects_v2(Bucket=bucket)
    folders = s3.list_objects_v2(Bucket=bucket, Delimiter="/").get("CommonPrefixes", [])
    uploads = s3.list_multipart_uploads(Bucket=bucket).get("Uploads", [])
    return {
        "tags": s3.get_bucket_tagging(Bucket=bucket)["TagSet"],
        "cors": s3.get_bucket_cors(Bucket=bucket)["CORSRules"],
        "folders": [folder["Prefix"] for folder in folders],
        "objects": {one["Key"]: object_of(s3, bucket, one) for one in listed["Contents"]},
        "uploads": {one["Key"]: upload_of(s3, bucket, one) for one in uploads},
    }


def object_of(s3, bucket, listed):
    where = {"Bucket": bucket, "Key": listed["Key"]}
    got = s3.get_object(**where, ChecksumMode="ENABLED")
    body = got["Body"].read()
    names = ["ETag", "ContentType", "CacheControl", "Metadata", "TagCount"]
    names += sorted(name for name in got if name.startswith("Checksum"))
    return {name: got.get(name) for name in names} | {
        "listed": [listed["ETag"], listed["Size"], seconds(listed["LastModified"])],
        "modified": seconds(got["LastModified"]),
        "sha256": hashlib.sha256(body).hexdigest(),
        "tags": s3.get_object_tagging(**where)["TagSet"],
    }


def upload_of(s3, bucket, listed):
    answer = s3.list_parts(Bucket=bucket, Key=listed["Key"], UploadId=listed["UploadId"])
    parts = [
        [part["PartNumber"], part["ETag"], part["Size"], seconds(part["LastModified"])] for part in answer["Parts"]
    ]
    return {"id": listed["UploadId"], "started": seconds(listed["Initiated"]), "parts": parts}


def add_people(server):
    """A user who may read, and the key of that user."""
    command = [BINARY, "admin", "--address", f"{server.address}:{server.admin_port}"]
    run(*command, "user", "set", "ann", "readonly")
    pair = run(*command, "key", "add", "ann")
    return [line.split("=", 1)[1] for line in pair.splitlines()]


def credentials_in(drive):
    lines = (drive / "root-credentials").read_text().splitlines()
    return [line.split("=", 1)[1] for line in lines]


def pack(name, paths):
    with tempfile.TemporaryDirectory(prefix="shale-") as sparse:
        # What was preallocated has no holes yet, and tar looks for no others.
        run("cp", "--archive", "--sparse=always", *paths, sparse)
        options = ["--sparse", "--owner=0", "--group=0", "--use-compress-program=xz -9"]
        run("tar", "--create", *options, "--directory", sparse, "--file", FOLDER / f"{name}.tar.xz", ".")


def unpack(name, folder):
    """The drives of an archive, and what was answered about them."""
    run("tar", "--extract", "--no-same-owner", "--directory", folder, "--file", FOLDER / f"{name}.tar.xz")
    return sorted(folder.glob("drive-*")), json.loads((folder / "answers.json").read_text())


def fill_plain(s3):
    fill(s3, "first")
    new_bucket(s3, "second")
    for key in ("plain/inline", "plain/block", "parts"):
        s3.copy_object(Bucket="second", Key=key, CopySource={"Bucket": "first", "Key": key})


def make(name, count, end, fill_all=fill_plain, answers=survey):
    with tempfile.TemporaryDirectory(prefix="shale-") as made:
        folder = pathlib.Path(made)
        drives = [folder / f"drive-{index}" for index in range(count)]
        for drive in drives:
            drive.mkdir()
        server = server_on(drives, folder / "server.log").start()
        try:
            credentials = credentials_in(drives[0])
            s3 = client_of(server, credentials)
            fill_all(s3)
            people = add_people(server) if fill_all == fill_kept else None
            said = {"credentials": credentials, "buckets": answers(s3), "people": people}
            (folder / "answers.json").write_text(json.dumps(said))
            end(server)
        finally:
            server.kill9()
        pack(name, [*drives, folder / "answers.json"])


def make_single_hosts(version):
    make(f"version-{version}-one-drive", 1, Server.stop)
    make(f"version-{version}-three-drives", 3, Server.kill9)
    make(f"version-{version}-kept", 1, Server.kill9, fill_kept, survey_kept)
