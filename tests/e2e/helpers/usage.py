"""The usage of buckets, as the admin API reports it and as a client adds it up from listings."""

import json
import re

from helpers.wire import eventually

SECONDS_MAX = 60


def report(server, bucket):
    status, text = server.admin(f"/buckets/quota?bucket={bucket}")
    assert status == 200, text
    return json.loads(text)


def metrics_of(server, bucket):
    """{name without its prefix: value}"""
    samples = re.findall(rf'^shale_bucket_(\w+){{bucket="{bucket}"}} (\d+)$', server.admin("/metrics/buckets")[1], re.M)
    return {name: int(value) for name, value in samples}


def set_quota(server, bucket, **limits):
    """The status and the response."""
    query = "".join(f"&{name}={value}" for name, value in limits.items())
    status, text = server.admin(f"/buckets/quota?bucket={bucket}{query}", "POST")
    return status, json.loads(text)


def listed(s3, operation, field, **where):
    return [entry for page in s3.get_paginator(operation).paginate(**where) for entry in page.get(field, [])]


def recount(s3, bucket):
    versions = listed(s3, "list_object_versions", "Versions", Bucket=bucket)
    current = [version["Size"] for version in versions if version["IsLatest"]]
    noncurrent = [version["Size"] for version in versions if not version["IsLatest"]]
    uploads = listed(s3, "list_multipart_uploads", "Uploads", Bucket=bucket)
    parts = [
        part["Size"]
        for upload in uploads
        for part in listed(s3, "list_parts", "Parts", Bucket=bucket, Key=upload["Key"], UploadId=upload["UploadId"])
    ]
    return {
        "objects": len(current),
        "object_bytes": sum(current),
        "noncurrent_versions": len(noncurrent),
        "noncurrent_bytes": sum(noncurrent),
        "delete_markers": len(listed(s3, "list_object_versions", "DeleteMarkers", Bucket=bucket)),
        "uploads": len(uploads),
        "upload_bytes": sum(parts),
        "total_objects": len(versions),
        "total_bytes": sum(current + noncurrent + parts),
    }


def check_usage(server, s3):
    """Every bucket gets counted, and its usage equals a recount."""
    for bucket in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]:
        assert eventually(lambda bucket=bucket: report(server, bucket)["state"] == "ready", SECONDS_MAX)
        assert report(server, bucket)["usage"] == recount(s3, bucket), bucket


def punched(*hosts):
    return sum(host.metrics()["shale_storage_shards_punched_total"] for host in hosts)


def written_bytes(server):
    return server.metrics()["shale_storage_written_bytes_total"]
