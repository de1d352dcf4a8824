"""Random changes to objects. MinIO may refuse any of them; only those that it accepts are counted."""

import contextlib
import hmac
import itertools
import json
import urllib.parse
from xml.sax.saxutils import escape

from helpers import wire
from helpers.minio_process import KEYS, KMS_KEY

from .client import Fault, must, xml
from .inventory import versions

KIB, MIB = 1 << 10, 1 << 20
PARENT = "doc"  # an object with a key below it
PLAIN_KEYS = ["a", "notes.txt", "logs/1.log", "logs/2.json", "x/y/z/photo.jpg", PARENT, "doc/draft", "dir/", "logs/"]
ODD_KEYS = ["a b+c", "ö/日本語.txt", "100%41", "q?x=1&y#z", "<'\">", " edge ", "dir-", ".hidden", "a\\b", "part.1"]
ODD_KEYS += ["😀.csv", "e\u0301", "@eaDir/x", "A", "null", "l" * 250 + "/" + "m" * 250, "sub/dir/"]
HEADERS = {
    "content-type": ["text/plain", "application/json", "image/jpeg", "text/html; charset=utf-8"],
    "cache-control": ["no-cache", "max-age=60, public"],
    "content-disposition": ['attachment; filename="a b.txt"'],
    "content-encoding": ["gzip", "identity"],
    "content-language": ["de-CH"],
    "expires": ["Fri, 01 Jan 2100 00:00:00 GMT"],
    "x-amz-meta-mtime": ["1700000000.5", "1"],
    "x-amz-meta-a_b": ["x, y=z", "v" * 900, "=?UTF-8?B?w7Y=?="],
    "x-amz-storage-class": ["STANDARD", "REDUCED_REDUNDANCY"],
}
TAGS = [{"a": "b"}, {"team": "a b", "empty": ""}, {"p/q:r": "1+1=2@x"}, {f"t{number}": "v" for number in range(10)}]
SSE = "x-amz-server-side-encryption"
CONTEXT = f"{SSE}-context"
KMS = {SSE: "aws:kms", f"{SSE}-aws-kms-key-id": KMS_KEY.partition(":")[0]}
ENCRYPTIONS = [{SSE: "AES256"}, {SSE: "AES256"}, KMS, KMS | {CONTEXT: wire.base64_text(b'{"z":"1","a":"2"}')}]
MODES, DATES = ["GOVERNANCE", "COMPLIANCE"], ["2099-01-01T00:00:00Z", "2100-06-01T12:00:00.000Z"]
LOCKED = "locked"


def tagging(tags):
    return xml("Tagging", xml("TagSet", *(xml("Tag", Key=name, Value=value) for name, value in tags.items())))


class Writer:
    def __init__(self, random, deployment, note):
        self.random, self.deployment, self.note = random, deployment, note
        self.buckets = ["plain", "versioned", "my.changing", LOCKED]
        self.keys = random.sample(PLAIN_KEYS, 4) + random.sample(ODD_KEYS, 2)
        self.large_parts = random.choice([0, 1, 2])  # how many are left; they dominate the cost
        self.root = None

    def create_buckets(self, root):
        for bucket in self.buckets:
            must(root.s3("PUT", bucket, headers={"x-amz-bucket-object-lock-enabled": str(bucket == LOCKED).lower()}))
        must(root.set_versioning("versioned", "Enabled"))

    def run(self, root, steps):
        self.root = root
        creations = {self.put: 8, self.post: 1, self.multipart: 3}
        changes = {self.copy_in_place: 5, self.copy: 3, self.tag: 2, self.delete: 4, self.configure: 2}
        for _ in range(steps):
            bucket = self.random.choice(self.buckets)
            self.existing = [(entry["Key"], entry["VersionId"]) for entry in versions(root, bucket)]
            kinds = creations | changes | {self.lock: 4 * (bucket == LOCKED)} if self.existing else creations
            self.random.choices(list(kinds), kinds.values())[0](bucket)

    def send(self, kind, method, bucket, key, query=(), headers=None, body=b"", **more):
        response = self.root.s3(method, bucket, key, query, headers, body, **more)
        details = (response.request, headers, len(body), response.status, response.headers.get("x-amz-version-id"))
        if response.status >= 300:
            self.note("refused writes", kind, response.code, *details)
            return None
        self.note(kind, *details)
        return response

    def chance(self, probability):
        return self.random.random() < probability

    def version(self):
        """An existing key, and a query for one of its versions or for the current one."""
        key, version = self.random.choice(self.existing)
        return key, {"versionId": version} if self.chance(0.5) else {}

    def data(self, key, size=None):
        random = self.random
        if size is None:
            # The limits of compression, of encrypted packages, of inline shards and of erasure blocks.
            shards = random.randint((self.deployment.width + 1) // 2, self.deployment.width)
            edge = random.choice([4 * KIB, 64 * KIB, 16 * KIB * shards, 128 * KIB * shards, MIB, 2 * MIB])
            sizes = [0, random.randint(1, 40), random.randint(41, 30_000), edge + random.randint(-1, 1)]
            size = 0 if key.endswith("/") else random.choices(sizes, [1, 3, 10, 3])[0]
        if self.chance(0.5):
            return random.randbytes(size)
        # Compressible, but without equal shards, which would hide a wrong order.
        return b"".join(random.randbytes(37) * 27 for _ in range(size // 999 + 1))[:size]

    def properties(self, bucket):
        choice = self.random.choice
        headers = {name: choice(values) for name, values in HEADERS.items() if self.chance(0.25)}
        if self.chance(0.3):
            headers["content-type"] = "text/plain"  # which MinIO compresses
        if self.chance(0.25):
            headers["x-amz-tagging"] = urllib.parse.urlencode(choice(TAGS))
        if self.chance(0.35) and self.deployment.has_kms:
            headers |= choice(ENCRYPTIONS)
        if bucket == LOCKED and self.chance(0.3):
            headers |= {"x-amz-object-lock-mode": choice(MODES), "x-amz-object-lock-retain-until-date": choice(DATES)}
        if bucket == LOCKED and self.chance(0.2):
            headers["x-amz-object-lock-legal-hold"] = choice(["ON", "OFF"])
        return headers

    def algorithm(self, size):
        """The two CRCs that are computed in Python are too slow for large bodies."""
        names = wire.ALGORITHMS if size < 200 * KIB else ["CRC32", "SHA1", "SHA256"]
        return self.random.choice(names) if self.chance(0.45) else None

    def put(self, bucket):
        key = self.random.choice(self.keys)
        body, headers = self.data(key), self.properties(bucket)
        algorithm = self.algorithm(len(body))
        checksum = [(f"x-amz-checksum-{algorithm.lower()}", wire.checksum(algorithm, body))] if algorithm else []
        if bucket == LOCKED or self.chance(0.3):
            headers["content-md5"] = wire.md5_text(body)
        if self.chance(0.6):
            payload = self.random.choice([None, wire.UNSIGNED])
            self.send("puts", "PUT", bucket, key, (), headers | dict(checksum), body, payload=payload)
            return
        payload = wire.CHUNKS_SIGNED
        headers["x-amz-decoded-content-length"] = str(len(body))
        headers["content-encoding"] = ",".join(filter(None, ["aws-chunked", headers.get("content-encoding")]))
        if checksum:
            payload = self.random.choice([wire.CHUNKS_SIGNED_TRAILER, wire.CHUNKS_UNSIGNED_TRAILER])
            headers["x-amz-trailer"] = checksum[0][0]

        def encode(signer, signed):
            chunks = [body[first : first + 64 * KIB] for first in range(0, len(body), 64 * KIB)]
            if payload == wire.CHUNKS_UNSIGNED_TRAILER:
                return wire.unsigned_chunks(chunks, checksum)
            return signer.chunks(signed, chunks, checksum or None)

        self.send("streamed puts", "PUT", bucket, key, (), headers, body, payload=payload, encode=encode)

    def post(self, bucket):
        key = self.random.choice(self.keys)
        fields = {"key": key} | {name: text for name, text in self.properties(None).items() if "tagging" not in name}
        conditions = [["eq", f"${name}", value] for name, value in (fields | {"bucket": bucket}).items()]
        policy = wire.base64_text(json.dumps({"expiration": DATES[0], "conditions": conditions}).encode())
        signature = wire.base64_text(hmac.digest(KEYS[1].encode(), policy.encode(), "sha1"))
        fields |= {"AWSAccessKeyId": KEYS[0], "policy": policy, "signature": signature}
        start = "--boundary\r\nContent-Disposition: form-data; name="
        form = "".join(f'{start}"{name}"\r\n\r\n{value}\r\n' for name, value in fields.items())
        body = f'{form}{start}"file"; filename="f"\r\n\r\n'.encode() + self.data(key) + b"\r\n--boundary--\r\n"
        headers = {"content-type": "multipart/form-data; boundary=boundary"}
        self.note(None, fields)
        self.send("form uploads", "POST", bucket, None, (), headers, body, signed=False)

    def multipart(self, bucket):
        random, headers = self.random, self.properties(bucket)
        key = random.choice([key for key in self.keys if not key.endswith("/")])
        large = random.randint(0, self.large_parts)
        self.large_parts -= large
        bodies = [self.data(key, 5 * MIB + random.choice([0, 1, 70_001])) for _ in range(large)] + [self.data(key)]
        numbers = sorted(random.sample(range(1, random.choice([len(bodies), 9, 10_000]) + 1), len(bodies)))
        if algorithm := self.algorithm(len(bodies[0])):
            headers["x-amz-checksum-algorithm"] = algorithm
            if algorithm == "CRC64NVME" or (algorithm.startswith("CRC") and self.chance(0.4)):
                headers["x-amz-checksum-type"] = "FULL_OBJECT"
        if not (begun := self.send("uploads begun", "POST", bucket, key, "uploads", headers)):
            return
        upload, parts = {"uploadId": begun.text("UploadId")}, []
        if self.chance(0.2):  # a part that is replaced or left out
            self.part(bucket, key, upload | {"partNumber": 1}, b"unused", algorithm)
        for number, body in zip(numbers, bodies, strict=True):
            parts.append(self.part(bucket, key, upload | {"partNumber": number}, body, algorithm))
        if all(parts) and self.chance(0.9):
            headers = {name: value for name, value in headers.items() if name == "x-amz-checksum-type"}
            document = xml("CompleteMultipartUpload", *parts)
            completed = self.send("uploads completed", "POST", bucket, key, upload, headers, document)
            # MinIO can keep the inline data of the null version that this replaces, and then fails to read it.
            if completed and "x-amz-version-id" not in completed.headers and self.read(bucket, key) is None:
                self.send("uploads ruined by MinIO", "DELETE", bucket, key, {"versionId": "null"})

    def part(self, bucket, key, query, body, algorithm):
        fields, headers = {"PartNumber": query["partNumber"]}, {}
        if self.existing and not algorithm and len(body) < 5 * MIB and self.chance(0.5):
            headers = self.source(bucket, *self.version())
            if self.chance(0.5):
                headers["x-amz-copy-source-range"] = f"bytes=1-{self.random.choice([1, 30, 5000])}"
            if copied := self.send("part copies", "PUT", bucket, key, query, headers):
                return xml("Part", ETag=copied.text("ETag"), **fields)
            headers = {}
        if algorithm:
            headers[f"x-amz-checksum-{algorithm.lower()}"] = value = wire.checksum(algorithm, body)
            fields[f"Checksum{algorithm}"] = value
        sent = self.send("parts", "PUT", bucket, key, query, headers, body, payload=wire.UNSIGNED)
        return sent and xml("Part", ETag=sent.headers["etag"], **fields)

    @staticmethod
    def source(bucket, key, version):
        suffix = "?" + wire.encode_query(version.items()) if version else ""
        return {"x-amz-copy-source": wire.encode_path(bucket, key) + suffix}

    def send_copy(self, kind, source, bucket, key, replaces):
        headers = self.source(*source) | (self.properties(bucket) if replaces or self.chance(0.5) else {})
        headers["x-amz-metadata-directive"] = "REPLACE" if replaces else "COPY"
        if "x-amz-tagging" in headers:
            headers["x-amz-tagging-directive"] = "REPLACE"
        # A copy inherits the context. MinIO cannot read it again unless it is encrypted with that context.
        if context := self.root.s3("HEAD", *source).headers.get(CONTEXT):
            headers |= KMS | {CONTEXT: context}
        return self.send(kind, "PUT", bucket, key, (), headers)

    def read(self, *version):
        with contextlib.suppress(Fault):
            return must(self.root.s3("GET", *version)).body

    def copy_in_place(self, bucket):
        """MinIO decides anew whether such a copy is compressed, but keeps the data. What it ruins thus is deleted."""
        key, version = self.version()
        if (is_risky := self.deployment.has_compressed) and bucket == LOCKED:
            return
        original = is_risky and self.read(bucket, key, version)
        kind, replaces = ("restored versions", 0.4) if version else ("copies in place", 0.85)
        copied = self.send_copy(kind, (bucket, key, version), bucket, key, self.chance(replaces))
        if copied and is_risky and self.read(bucket, key) != original:
            ruined = {"versionId": copied.headers.get("x-amz-version-id", "null")}
            self.send("copies ruined by MinIO", "DELETE", bucket, key, ruined)

    def copy(self, bucket):
        source = bucket, *self.version()
        targets = [target for target in itertools.product(self.buckets, self.keys) if target != source[:2]]
        self.send_copy("copies", source, *self.random.choice(targets), self.chance(0.4))

    def tag(self, bucket):
        key, version = self.version()
        method, body = ("PUT", tagging(self.random.choice(TAGS))) if self.chance(0.7) else ("DELETE", "")
        self.send("tag changes", method, bucket, key, version | {"tagging": ""}, body=body)

    def lock(self, bucket):
        (key, version), choice = self.version(), self.random.choice
        documents = {
            "retention": xml("Retention", Mode=choice(MODES), RetainUntilDate=choice(DATES)),
            "legal-hold": xml("LegalHold", Status=choice(["ON", "OFF"])),
        }
        name, document = choice([*documents.items(), *documents.items(), ("retention", xml("Retention"))])
        headers = {"x-amz-bypass-governance-retention": "true"}
        self.send("lock changes", "PUT", bucket, key, version | {name: ""}, headers, document)

    def delete(self, bucket):
        if self.chance(0.75):
            self.send("deletions", "DELETE", bucket, *self.version())
            return
        entries = [
            xml("Object", *(xml("VersionId", one) for one in version.values()), Key=escape(key))
            for key, version in (self.version(), (self.random.choice(self.keys), {}))
        ]
        self.note(None, entries)
        self.send("batch deletions", "POST", bucket, None, "delete", body=xml("Delete", *entries))

    def configure(self, bucket):
        if bucket == LOCKED:
            rule = xml("Rule", xml("DefaultRetention", Mode=self.random.choice(MODES), Days=3))
            name, document = "object-lock", xml("ObjectLockConfiguration", rule, ObjectLockEnabled="Enabled")
        elif self.deployment.has_kms and self.chance(0.2):
            rule = xml("Rule", xml("ApplyServerSideEncryptionByDefault", SSEAlgorithm="AES256"))
            name, document = "encryption", xml("ServerSideEncryptionConfiguration", rule)
        else:
            bucket = "my.changing" if bucket == "plain" else bucket
            is_on = self.root.s3("GET", bucket, None, "versioning").text("Status") == "Enabled"
            name, document = "versioning", xml("VersioningConfiguration", Status="Suspended" if is_on else "Enabled")
        self.send(f"{name} settings", "PUT", bucket, None, name, body=document)
