"""Prints the outcome of each call of MinIO's SDK; see tests/e2e/minio/test_minio_sdks.py."""

import io
import socket
import sys
import urllib.request

import minio
from minio.commonconfig import ComposeSource, CopySource, Filter, SnowballObject, Tags
from minio.credentials import AssumeRoleProvider
from minio.deleteobjects import DeleteObject
from minio.lifecycleconfig import Expiration, LifecycleConfig, Rule
from minio.sse import SseCustomerKey
from minio.versioningconfig import VersioningConfig

port, user, password, bucket, style = sys.argv[1:]
resolve = socket.getaddrinfo
socket.getaddrinfo = lambda _, *rest: resolve("127.0.0.1", *rest)
endpoint, key, large = f"s3.test:{port}", "a/ü +.txt", bytes(6 << 20)
s3 = minio.Minio(endpoint, user, password)
if style == "virtual":
    s3.enable_virtual_style_endpoint()
tags, own_key = Tags(), SseCustomerKey(b"k" * 32)
tags["k"] = "v w"
rule = Rule(status="Enabled", rule_filter=Filter(prefix="a/"), rule_id="r", expiration=Expiration(days=3))
session = AssumeRoleProvider(
    sts_endpoint=f"https://{endpoint}", access_key=user, secret_key=password, region="eu-central-1"
)

STEPS = {
    "make in the region": lambda: minio.Minio(endpoint, user, password).make_bucket(bucket, "eu-central-1"),
    "make without a region": lambda: s3.make_bucket(f"{bucket}-other"),
    "buckets": lambda: bucket in [one.name for one in s3.list_buckets()],
    "exists": lambda: (s3.bucket_exists(bucket), s3.bucket_exists("missing")),
    "put": lambda: s3.put_object(bucket, key, io.BytesIO(b"hello"), 5, metadata={"a": "b"}, tags=tags).etag,
    "parts": lambda: s3.put_object(bucket, "large", io.BytesIO(large), -1, part_size=5 << 20).etag,
    "get": lambda: s3.get_object(bucket, key, 1, 3).read().decode(),
    "stat": lambda: s3.stat_object(bucket, key).metadata["x-amz-meta-a"],
    "missing": lambda: s3.stat_object(bucket, "missing"),
    "tags": lambda: s3.get_object_tags(bucket, key),
    "copy": lambda: s3.copy_object(bucket, "copy", CopySource(bucket, key)).etag,
    "compose": lambda: s3.compose_object(bucket, "both", [ComposeSource(bucket, one) for one in ("large", key)]).etag,
    "list": lambda: [(one.object_name, one.size) for one in s3.list_objects(bucket, include_user_meta=True)],
    "presigned": lambda: urllib.request.urlopen(s3.presigned_get_object(bucket, key)).read(),
    "encrypt": lambda: s3.put_object(bucket, "own", io.BytesIO(b"x"), 1, sse=own_key).object_name,
    "decrypt": lambda: s3.get_object(bucket, "own", ssec=own_key).read(),
    "session": lambda: minio.Minio(endpoint, credentials=session).stat_object(bucket, key).size,
    "set lifecycle": lambda: s3.set_bucket_lifecycle(bucket, LifecycleConfig([rule])),
    "lifecycle": lambda: s3.get_bucket_lifecycle(bucket).rules[0].expiration.days,
    "unset": lambda: (s3.get_bucket_tags(bucket), s3.get_bucket_encryption(bucket), s3.get_bucket_replication(bucket)),
    "policy": lambda: s3.get_bucket_policy(bucket),
    "versioning": lambda: s3.set_bucket_versioning(bucket, VersioningConfig("Enabled")),
    "remove": lambda: list(s3.remove_objects(bucket, [DeleteObject("copy")])),
    "versions": lambda: [one.is_delete_marker for one in s3.list_objects(bucket, "copy", include_version=True)],
    "remove bucket": lambda: s3.remove_bucket(bucket),
    "snowball": lambda: bool(
        s3.upload_snowball_objects(bucket, [SnowballObject("s", data=io.BytesIO(b"x"), length=1)])
    ),
}
for name, step in STEPS.items():
    try:
        print(f"{name}: {step()}")
    except minio.S3Error as error:
        print(f"{name}: {error.code}")
