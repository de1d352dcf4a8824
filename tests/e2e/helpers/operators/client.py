"""An S3 client with a model of what the store must hold. The model follows only the responses to its own writes."""

import concurrent.futures
import dataclasses
import functools
import http.client
import itertools
import threading
import time
import typing
import xml.etree.ElementTree
from collections.abc import Callable, Iterable, Iterator, Sequence

from helpers.bodies import dense
from helpers.operators.deployment import WAIT_SECONDS_MAX, Deployment, Fault
from helpers.wire import Answer, Connection, encode_path, md5_text

MIB = 1 << 20
THREADS = 8
AVOID_SECONDS = 3
PART_BYTES = 5 * MIB
ROOM_BYTES = 16 * MIB  # what every layout must accept: half of what the manual promises for one drive of 64 MiB
LOCK = {"x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-retain-until-date": "2100-01-01T00:00:00Z"}

T = typing.TypeVar("T")
Version = tuple[str, str]  # a key and a version id, which is "null" without versioning
Body = tuple[int, int]  # the arguments of bodies.dense


@dataclasses.dataclass(eq=False)
class Bucket:
    name: str
    is_versioned: bool = False
    is_encrypted: bool = False
    is_locked: bool = False
    versions: dict[Version, Body | None] = dataclasses.field(default_factory=dict)  # None is a delete marker
    in_doubt: set[str] = dataclasses.field(default_factory=set)  # keys that may have further versions
    upload_bytes: int = 0  # of abandoned multipart uploads

    def stored_bytes(self) -> int:
        return self.upload_bytes + sum(len(key) + (body[0] if body else 0) for (key, _), body in self.versions.items())


def entries(answer: Answer, *tags: str) -> list[dict[str, str]]:
    def name(node: xml.etree.ElementTree.Element) -> str:
        return node.tag.rpartition("}")[2]

    root = xml.etree.ElementTree.fromstring(answer.body)
    return [{name(field): field.text or "" for field in node} for node in root if name(node) in tags]


def batches(items: Sequence[Version], size: int) -> Iterator[Sequence[Version]]:
    return (items[first : first + size] for first in range(0, len(items), size))


def in_parallel(work: Callable[[T], bool], items: Iterator[T]) -> None:
    """Each thread takes items until `work` returns False for one. An exception stops them all."""
    lock, stopping = threading.Lock(), threading.Event()

    def run() -> None:
        while not stopping.is_set():
            with lock:
                item = next(items, None)
            if item is None or not work(item):
                return

    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        try:
            for thread in concurrent.futures.as_completed([pool.submit(run) for _ in range(THREADS)]):
                thread.result()
        finally:
            stopping.set()


class Client:
    def __init__(self, deployment: Deployment) -> None:
        self.deployment = deployment
        self.buckets: dict[str, Bucket] = {}
        self.sent_bytes = 0  # an upper bound of what is stored, or deleted but not yet freed
        self.numbers = itertools.count(1)
        self.local = threading.local()
        self.avoided_until: dict[int, float] = {}  # by process id

    def may_be_full(self) -> bool:
        return self.sent_bytes > ROOM_BYTES

    def send(
        self,
        method: str,
        bucket: Bucket,
        key: str | None = None,
        query: dict[str, object] | None = None,
        body: bytes | list[bytes] = b"",
        headers: dict[str, str] | None = None,
        allowed: Iterable[int] = (),
        changes: Iterable[str] = (),
    ) -> Answer:
        """Send a request to the running hosts in turn, and retry. As a load balancer does, avoid one that failed.

        allowed  the statuses that are no fault, besides success
        changes  the keys that are in doubt if an attempt has no definite outcome
        """
        until = time.monotonic() + WAIT_SECONDS_MAX
        connections = self.local.__dict__.setdefault("connections", {})
        if isinstance(body, bytes) and body:
            headers = {"content-md5": md5_text(body)} | (headers or {})
        while True:
            self.deployment.check_processes()
            hosts = self.deployment.running()
            hosts = [host for host in hosts if self.avoided_until.get(host.pid, 0) < time.monotonic()] or hosts
            host = hosts[next(self.numbers) % len(hosts)]
            try:
                connection = connections.pop(host.pid, None) or Connection(host, address=host.address)
                answer = connection.request(
                    method, encode_path(bucket.name, key), list((query or {}).items()), headers, body
                )
                if not answer.will_close:
                    connections[host.pid] = connection
                if answer.status < 300 or answer.status in allowed:
                    return answer
                outcome, may_retry = f"{answer.status} {answer.text('Message')}", answer.status in (500, 503)
            except (OSError, http.client.HTTPException) as error:
                outcome, may_retry = repr(error), True
            if not may_retry or time.monotonic() > until:
                raise Fault(f"{method} {bucket.name}/{key or '':.40} {query or ''} through {host.name}: {outcome}")
            bucket.in_doubt.update(changes)
            self.avoided_until[host.pid] = time.monotonic() + AVOID_SECONDS
            time.sleep(0.2)

    def refusals(self) -> tuple[int, ...]:
        return (507,) if self.may_be_full() else ()

    def create(self, bucket: Bucket) -> Bucket:
        headers = {"x-amz-bucket-object-lock-enabled": "true"} if bucket.is_locked else {}
        self.send("PUT", bucket, headers=headers, allowed=[409])  # after a retry
        if bucket.is_versioned:
            document = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
            self.send("PUT", bucket, query={"versioning": ""}, body=document)
        self.buckets[bucket.name] = bucket
        return bucket

    def put(self, bucket: Bucket, key: str, size: int, how: str = "plain") -> bool:
        """False if it was refused for lack of space, which is a fault unless the store may be full."""
        self.sent_bytes += len(key) + size
        body = (size, next(self.numbers))
        data = dense(*body)
        assert len(data) == size
        headers = {"x-amz-server-side-encryption": "AES256"} if bucket.is_encrypted else {}
        headers |= LOCK if bucket.is_locked else {}
        request = {"allowed": self.refusals(), "changes": [key]}
        if how == "chunked":
            chunks = [b"%x\r\n%s\r\n" % (size, data), b"0\r\n\r\n"]
            headers |= {"transfer-encoding": "chunked"}
            answer = self.send("PUT", bucket, key, body=chunks, headers=headers, **request)
        elif how == "plain":
            answer = self.send("PUT", bucket, key, body=data, headers=headers, **request)
        elif (answer := self.upload(bucket, key, data, headers, completes=how == "multipart")) is None:
            return True
        if answer.status == 200:
            bucket.versions[key, answer.headers.get("x-amz-version-id", "null")] = body
        elif key in bucket.in_doubt:
            bucket.versions.pop((key, "null"), None)
        return answer.status == 200

    def upload(self, bucket: Bucket, key: str, data: bytes, headers: dict[str, str], completes: bool) -> Answer | None:
        """The last response of a multipart upload, or None if it was abandoned."""
        answer = self.send("POST", bucket, key, {"uploads": ""}, headers=headers, allowed=self.refusals())
        if answer.status != 200:
            return answer
        upload, parts = {"uploadId": answer.text("UploadId")}, ""
        bucket.upload_bytes += len(data)
        for number, first in enumerate(range(0, len(data), PART_BYTES), 1):
            part = data[first : first + PART_BYTES]
            answer = self.send("PUT", bucket, key, upload | {"partNumber": number}, part, allowed=self.refusals())
            if answer.status != 200:
                return answer
            parts += f"<Part><PartNumber>{number}</PartNumber><ETag>{answer.headers['etag']}</ETag></Part>"
        if not completes:
            return None
        document = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()
        answer = self.send("POST", bucket, key, upload, document, allowed=self.refusals(), changes=[key])
        bucket.upload_bytes -= len(data) if answer.status == 200 else 0
        return answer

    def delete(self, bucket: Bucket, versions: Sequence[Version]) -> dict[Version, str]:
        """One DeleteObjects, in which an empty version id names the key. Returns the error codes."""
        objects = "".join(
            f"<Object><Key>{key}</Key>{f'<VersionId>{version}</VersionId>' if version else ''}</Object>"
            for key, version in versions
        )
        marked = [key for key, version in versions if bucket.is_versioned and not version]
        document = f"<Delete>{objects}</Delete>".encode()
        answer = self.send("POST", bucket, query={"delete": ""}, body=document, allowed=[507], changes=marked)
        if answer.status == 507:
            return dict.fromkeys(versions, answer.code)
        for entry in entries(answer, "Deleted"):
            if marked:
                bucket.versions[entry["Key"], entry["DeleteMarkerVersionId"]] = None
            else:
                bucket.versions.pop((entry["Key"], entry.get("VersionId", "null")), None)
        errors = {(one["Key"], one.get("VersionId", "")): one["Code"] for one in entries(answer, "Error")}
        bucket.in_doubt.update(key for (key, _), code in errors.items() if marked and code != "InsufficientStorage")
        return errors

    def delete_keys(self, bucket: Bucket, keys: Iterable[str], batch_size: int = 1000) -> None:
        """As `aws s3 rm` does. A delete marker frees nothing, so a full store may refuse it."""
        self.delete_versions(bucket, [(key, "") for key in keys], batch_size, bucket.is_versioned)

    def delete_versions(
        self, bucket: Bucket, versions: Sequence[Version], batch_size: int = 1000, takes_space: bool = False
    ) -> None:
        if takes_space:
            self.sent_bytes += sum(len(key) for key, _ in versions)
        excused = "InsufficientStorage" if takes_space and self.may_be_full() else None
        for batch in batches(versions, batch_size):
            until = time.monotonic() + WAIT_SECONDS_MAX
            while errors := {one: code for one, code in self.delete(bucket, batch).items() if code != excused}:
                if time.monotonic() > until:
                    raise Fault(f"deletions in {bucket.name} fail for {WAIT_SECONDS_MAX} s: {set(errors.values())}")
                batch = list(errors)
                time.sleep(0.5)

    def uploads(self, bucket: Bucket) -> list[dict[str, str]]:
        return entries(self.send("GET", bucket, query={"uploads": ""}), "Upload")

    def empty(self, bucket: Bucket, batch_size: int = 1000) -> None:
        self.delete_versions(bucket, self.check_listing(bucket), batch_size)
        for upload in self.uploads(bucket):
            self.send("DELETE", bucket, upload["Key"], {"uploadId": upload["UploadId"]}, allowed=[404])
        bucket.upload_bytes = 0
        bucket.in_doubt.clear()
        self.check_listing(bucket)

    def pages(self, bucket: Bucket) -> Iterator[list[Version]]:
        query: dict[str, object] = {"versions": ""}
        while True:
            page = self.send("GET", bucket, query=query)
            yield [(one["Key"], one["VersionId"]) for one in entries(page, "Version", "DeleteMarker")]
            if page.text("IsTruncated") != "true":
                return
            after = {"key-marker": page.text("NextKeyMarker"), "version-id-marker": page.text("NextVersionIdMarker")}
            if after.items() <= query.items():
                raise Fault(f"the listing of {bucket.name} does not advance")
            query |= after

    def check_listing(self, bucket: Bucket) -> list[Version]:
        listed = list(itertools.chain.from_iterable(self.pages(bucket)))
        missing = bucket.versions.keys() - set(listed)
        extra = {one for one in listed if one not in bucket.versions and one[0] not in bucket.in_doubt}
        for versions, what in ((missing, "lacks"), (extra, "has deleted or refused")):
            if versions:
                raise Fault(f"{bucket.name} {what} versions: {len(versions)}, such as {min(versions)}")
        return listed

    def read(self, bucket: Bucket, version: Version) -> bool:
        key, version_id = version
        query = {"versionId": version_id} if bucket.is_versioned else {}
        if self.send("GET", bucket, key, query).body != dense(*bucket.versions[version]):
            raise Fault(f"wrong bytes in {bucket.name}/{key}, version {version_id}")
        return True

    def read_everything(self) -> None:
        for bucket in self.buckets.values():
            self.check_listing(bucket)
            in_parallel(functools.partial(self.read, bucket), (one for one, body in bucket.versions.items() if body))
