"""Every version as a server returns it, and the differences that docs/reference/import.md does not permit."""

import hashlib
import itertools
import math
from datetime import datetime
from email.utils import parsedate_to_datetime
from xml.etree import ElementTree

from .client import must

SSE = "x-amz-server-side-encryption"
HEADERS = f"""etag last-modified content-type cache-control content-disposition content-encoding content-language
    expires x-amz-storage-class x-amz-object-lock-mode x-amz-object-lock-retain-until-date x-amz-object-lock-legal-hold
    {SSE} {SSE}-aws-kms-key-id""".split()
DEFAULTS = {"x-amz-storage-class": "STANDARD", "x-amz-object-lock-legal-hold": "OFF"}
CHECKSUMS = ("x-amz-checksum-crc", "x-amz-checksum-sha")
SETTINGS = {
    "versioning": ["Status"],
    "object-lock": ["ObjectLockEnabled", "Rule/DefaultRetention/Mode", "Rule/DefaultRetention/Days"],
    "encryption": ["Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm"],
}


def name_of(element):
    return element.tag.rpartition("}")[2]


def versions(root, bucket):
    response = must(root.s3("GET", bucket, None, "versions"))
    assert response.text("IsTruncated") == "false", response.body
    entries = [
        {"kind": name_of(entry)} | {name_of(field): field.text for field in entry}
        for entry in ElementTree.fromstring(response.body)
        if name_of(entry) in ("Version", "DeleteMarker")
    ]
    return list(newest_first(entries)) if response.headers["server"].startswith("MinIO") else entries


def newest_first(entries):
    """If a key has versions in two pools, MinIO can list an older one as the latest, but a GET returns the newest."""
    for _, group in itertools.groupby(entries, lambda entry: entry["Key"]):
        listed = list(group)
        ordered = sorted(listed, key=lambda entry: datetime.fromisoformat(entry["LastModified"]), reverse=True)
        for entry, replaced in zip(ordered, listed, strict=True):
            yield entry | {"IsLatest": replaced["IsLatest"]}


def describe(root, bucket, entry):
    facts = {"kind": entry["kind"], "null": entry["VersionId"] == "null", "time": entry["LastModified"][:19]}
    facts["latest"] = entry["IsLatest"]
    if entry["kind"] == "DeleteMarker":
        return facts
    key, version = entry["Key"], {"versionId": entry["VersionId"]}
    response = must(root.s3("GET", bucket, key, version, {"x-amz-checksum-mode": "ENABLED"}))
    facts["bytes"] = (len(response.body), hashlib.sha1(response.body).hexdigest())
    facts["listed size"] = int(entry["Size"])
    for name, value in response.headers.items():
        if (name in HEADERS or name.startswith(("x-amz-meta-", *CHECKSUMS))) and value != DEFAULTS.get(name):
            facts[name] = value
    if date := facts.get("x-amz-object-lock-retain-until-date"):
        facts["x-amz-object-lock-retain-until-date"] = math.ceil(datetime.fromisoformat(date).timestamp())
    if arn := facts.get(f"{SSE}-aws-kms-key-id"):
        facts[f"{SSE}-aws-kms-key-id"] = arn.replace("/", ":").rpartition(":")[2]
    tags = root.s3("GET", bucket, key, version | {"tagging": ""})
    # If a key has versions in two pools, MinIO serves them all but does not find the tags of some.
    if tags.status == 404:
        return facts | {"tags": int(response.headers.get("x-amz-tagging-count", 0))}
    facts["tags"] = dict(zip(must(tags).all("TagSet/Tag/Key"), tags.all("TagSet/Tag/Value"), strict=True))
    return facts


def inventory(root, bucket, known=()):
    """The versions of each key that is not known yet, newest first."""
    found = {}
    for entry in versions(root, bucket):
        if entry["Key"] not in known:
            found.setdefault(entry["Key"], []).append(describe(root, bucket, entry))
    return found


def unlisted_folders(minio, bucket, keys):
    """MinIO's healing can pass over a folder object, which it then serves but does not list."""
    found = {}
    for key in keys:
        if key.endswith("/") and (head := minio.s3("HEAD", bucket, key)).status == 200:
            entry = {"kind": "Version", "Key": key, "VersionId": "null", "IsLatest": "true"}
            entry["LastModified"] = parsedate_to_datetime(head.headers["last-modified"]).isoformat()
            found[key] = [describe(minio, bucket, entry | {"Size": head.headers["content-length"]})]
    return found


def may_differ(name, old):
    if name == "etag":
        return old.get(SSE) == "aws:kms"
    if name.startswith(CHECKSUMS):
        # Shale gives every object a checksum, and multipart objects and their copies a new one.
        return "-" in old["etag"] + old.get(name, "") or (name == "x-amz-checksum-crc64nvme" and name not in old)
    return False


def compare_bucket(minio, shale, bucket, before, report, counts):
    """Yields the kind and the text of each fault."""
    for name, paths in SETTINGS.items():
        old, new = (list(map(root.s3("GET", bucket, None, name).text, paths)) for root in (minio, shale))
        if old != new:
            yield "wrong setting", f"{bucket}?{name}: MinIO {old}, Shale {new}"
    has_locks = minio.s3("GET", bucket, None, "object-lock").status == 200
    after = inventory(shale, bucket)
    for key in sorted(before | after):
        where, olds, news = f"{bucket}/{key[:40]}", before.get(key, []), after.get(key, [])
        old, new = ([one["kind"] + " null" * one["null"] for one in side] for side in (olds, news))
        if old != new:
            yield "wrong versions", f"{where}: MinIO {old}, Shale {new}"
            continue
        for number, (old, new) in enumerate(zip(olds, news, strict=True), 1):
            counts["versions" if "bytes" in old else "delete markers"] += 1
            counts["bytes"] += old.get("listed size", 0)
            counts["encrypted versions"] += SSE in old
            counts["attributes"] += len(old)
            if isinstance(old.get("tags"), int):  # only their number is known
                new["tags"] = len(new["tags"])
            names = [name for name in old | new if old.get(name) != new.get(name) and not may_differ(name, old)]
            # A copy can inherit a lock into a bucket without object lock, where Shale cannot store it.
            if not has_locks and any(line.startswith(f"{bucket}/{key}:") and "lock" in line for line in report):
                names = [name for name in names if "object-lock" not in name]
            for name in ["bytes"] if "bytes" in names else names:
                text = f"{where}, version {number} of {len(olds)}: MinIO {old.get(name)!r}, Shale {new.get(name)!r}"
                yield f"wrong {name}", text
