"""Every listing marker works after the entry that it names is gone."""

import pytest

# P puts, D deletes, E and S enable and suspend versioning. Writes while it is off make null versions.
HISTORIES = {
    "null-is-oldest": "PEPP",
    "null-in-the-middle": "EPSPEP",
    "null-is-latest": "EPPSP",
    "null-marker-in-the-middle": "EPSDEPD",
    "no-null": "EPDPP",
}
KEYS = ("a", "a/b", "c")


def write_history(s3, bucket, steps):
    for step in steps:
        if step in "ES":
            status = "Enabled" if step == "E" else "Suspended"
            s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})
        for key in KEYS:
            if step == "P":
                s3.put_object(Bucket=bucket, Key=key, Body=b"x")
            elif step == "D":
                s3.delete_object(Bucket=bucket, Key=key)


def entries_of(page):
    return page.get("Versions", []) + page.get("DeleteMarkers", [])


def all_versions(s3, bucket):
    return sorted((one["Key"], one["VersionId"]) for one in entries_of(s3.list_object_versions(Bucket=bucket)))


@pytest.mark.parametrize("steps", HISTORIES.values(), ids=HISTORIES)
@pytest.mark.parametrize("deletes", ["all", "null", "noncurrent"])
def test_each_version_is_listed_once_while_pages_are_deleted(s3, bucket, steps, deletes):
    write_history(s3, bucket, steps)
    before = all_versions(s3, bucket)
    seen, kept = [], []
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket, PaginationConfig={"PageSize": 1}):
        for one in entries_of(page):
            name = (one["Key"], one["VersionId"])
            seen.append(name)
            assert one["IsLatest"] == all(key != one["Key"] for key, _ in kept), name
            if {"all": True, "null": one["VersionId"] == "null", "noncurrent": not one["IsLatest"]}[deletes]:
                s3.delete_object(Bucket=bucket, Key=one["Key"], VersionId=one["VersionId"])
            else:
                kept.append(name)
    assert sorted(seen) == before
    assert all_versions(s3, bucket) == sorted(kept)


@pytest.mark.parametrize("steps", HISTORIES.values(), ids=HISTORIES)
def test_a_client_may_use_the_last_version_id_as_the_marker(s3, bucket, steps):
    write_history(s3, bucket, steps)
    marker = {}
    while entries := entries_of(s3.list_object_versions(Bucket=bucket, MaxKeys=1, **marker)):
        s3.delete_object(Bucket=bucket, Key=entries[0]["Key"], VersionId=entries[0]["VersionId"])
        marker = {"KeyMarker": entries[0]["Key"], "VersionIdMarker": entries[0]["VersionId"]}
    assert all_versions(s3, bucket) == []


def pages_of_one(s3, operation, **arguments):
    return s3.get_paginator(operation).paginate(PaginationConfig={"PageSize": 1}, **arguments)


@pytest.mark.parametrize("operation", ["list_objects", "list_objects_v2", "list_object_versions"])
def test_deleted_keys_and_common_prefixes_remain_markers(s3, bucket, operation):
    for key in ("a", "b/1", "b0", "c/1", "d"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"")
    seen = []
    for page in pages_of_one(s3, operation, Bucket=bucket, Delimiter="/"):
        keys = [one["Key"] for one in page.get("Contents", []) + entries_of(page)]
        for key in keys + [one["Prefix"] + "1" for one in page.get("CommonPrefixes", [])]:
            s3.delete_object(Bucket=bucket, Key=key)
            seen.append(key)
    assert seen == ["a", "b/1", "b0", "c/1", "d"]


def test_aborted_uploads_remain_markers(s3, bucket):
    made = [(key, s3.create_multipart_upload(Bucket=bucket, Key=key)["UploadId"]) for key in "aaabcc"]
    seen = []
    for page in pages_of_one(s3, "list_multipart_uploads", Bucket=bucket):
        for one in page.get("Uploads", []):
            s3.abort_multipart_upload(Bucket=bucket, Key=one["Key"], UploadId=one["UploadId"])
            seen.append((one["Key"], one["UploadId"]))
    assert seen == made


def test_deleted_buckets_remain_markers(s3):
    made = [f"marker-{number}" for number in range(3)]
    for name in made:
        s3.create_bucket(Bucket=name)
    seen = []
    for page in pages_of_one(s3, "list_buckets", Prefix="marker-"):
        for one in page["Buckets"]:
            s3.delete_bucket(Bucket=one["Name"])
            seen.append(one["Name"])
    assert seen == made
