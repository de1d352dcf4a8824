"""One table of users, policies, locks and quotas that every protocol must decide as S3 does.

A protocol takes part with a subclass of Adapter, and a test that calls `check` for each of CASES.
"""

import abc
import dataclasses
import re
from collections.abc import Callable

from helpers.access_site import Caller, Request, Site, allow, deny
from helpers.usage import set_quota
from helpers.wire import Answer

OK, DENIED, MISSING, QUOTA, SLOW = "ok", "denied", "missing", "over quota", "slow down"
OLD, NEW = "old text", "new and longer text"
KEYS = ["home/a", "home/b", "other/a"]  # which each case begins with


class Adapter(abc.ABC):
    """A client of one protocol. Each method returns OK, DENIED, MISSING, QUOTA or SLOW, and fails otherwise.

    `caller` has an access key and a user name (empty for root), or is None for an anonymous client.
    """

    @abc.abstractmethod
    def read(self, caller: Caller | None, bucket: str, key: str, expected: str) -> str: ...

    @abc.abstractmethod
    def write(self, caller: Caller | None, bucket: str, key: str, text: str) -> str: ...

    @abc.abstractmethod
    def delete(self, caller: Caller | None, bucket: str, key: str) -> str: ...

    @abc.abstractmethod
    def rename(self, caller: Caller | None, bucket: str, key: str, new_key: str) -> str: ...

    @abc.abstractmethod
    def list(self, caller: Caller | None, bucket: str, prefix: str) -> str:
        """With the delimiter "/"; `prefix` ends with it."""


class S3Adapter(Adapter):
    def __init__(self, site: Site) -> None:
        self.site = site

    def _send(self, caller: Caller | None, request: Request) -> Answer:
        if caller is not None:
            return caller.send(request)
        connection = self.site.connection()
        query = "&".join(f"{name}={value}" for name, value in request.query.items())
        headers = request.headers | {"host": connection.host, "content-length": str(len(request.body))}
        target = f"/{request.bucket}/{request.key or ''}" + (f"?{query}" if query else "")
        connection.send(connection.head(request.method, target, headers) + request.body.encode())
        return connection.read_answer(request.method)

    def _outcome(self, caller: Caller | None, request: Request, expected: str | None = None) -> str:
        response = self._send(caller, request)
        if response.status < 300:
            assert expected is None or response.body.decode() == expected
            return OK
        codes = {"AccessDenied": DENIED, "InvalidAccessKeyId": DENIED, "NoSuchKey": MISSING, "QuotaExceeded": QUOTA}
        return SLOW if response.code == "SlowDown" else codes[response.code]

    def read(self, caller, bucket, key, expected):
        return self._outcome(caller, Request("GET", bucket, key), expected)

    def write(self, caller, bucket, key, text):
        return self._outcome(caller, Request("PUT", bucket, key, body=text))

    def delete(self, caller, bucket, key):
        return self._outcome(caller, Request("DELETE", bucket, key))

    def rename(self, caller, bucket, key, new_key):
        source = {"x-amz-rename-source": f"/{bucket}/{key}"}
        return self._outcome(caller, Request("PUT", bucket, new_key, {"renameObject": ""}, source))

    def list(self, caller, bucket, prefix):
        return self._outcome(
            caller, Request("GET", bucket, None, {"list-type": "2", "prefix": prefix, "delimiter": "/"})
        )


# In this order. The columns of a case follow it.
STEPS: list[tuple[str, ...]] = [
    ("read", "home/a", OLD),
    ("read", "other/a", OLD),
    ("read", "home/none", ""),
    ("list", "home/"),
    ("list", "other/"),
    ("write", "home/new", NEW),
    ("write", "other/a", NEW),
    ("rename", "home/b", "home/c"),
    ("rename", "home/a", "other/b"),
    ("delete", "other/a"),
]
LETTERS = {"+": OK, "-": DENIED, "?": MISSING, "q": QUOTA}


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    decisions: str  # one of LETTERS for each of STEPS, in groups
    prepare: Callable[[Site, str], Caller | None]  # sets the bucket up, and returns who asks
    locks: bool = False


def _user(*actions: str) -> Callable[[Site, str], Caller]:
    return lambda site, bucket: site.user(*(allow(action, bucket, f"{bucket}/*") for action in actions))


def _confined(site: Site, bucket: str) -> Caller:
    listing = allow("ListBucket", bucket, Condition={"StringLike": {"s3:prefix": "home/*"}})
    return site.user(allow("GetObject PutObject DeleteObject", f"{bucket}/home/*"), listing)


def _denied_elsewhere(site: Site, bucket: str) -> Caller:
    site.set_policy(bucket, deny("*", f"{bucket}/other/*", Principal="*"))
    return site.root


def _public(site: Site, bucket: str) -> None:
    site.set_policy(bucket, allow("GetObject", f"{bucket}/home/*", Principal="*"))


def _denied_if(condition: dict[str, dict[str, str]], actions: str) -> Callable[[Site, str], Caller]:
    def prepare(site: Site, bucket: str) -> Caller:
        site.set_policy(bucket, deny(actions, bucket, f"{bucket}/*", Principal="*", Condition=condition))
        return _user("*")(site, bucket)

    return prepare


def _quota(**limits: int) -> Callable[[Site, str], Caller]:
    def prepare(site: Site, bucket: str) -> Caller:
        assert set_quota(site.hosts[0], bucket, **limits)[0] == 200
        return site.root

    return prepare


def _held(site: Site, bucket: str) -> Caller:
    for key in KEYS:
        site.root.must("PUT", bucket, key, {"legal-hold": ""}, body="<LegalHold><Status>ON</Status></LegalHold>")
    return site.root


CASES = [
    # reads, lists, writes, renames, delete
    Case("root", "++? ++ ++ ++ +", lambda site, bucket: site.root),
    Case("anonymous", "--- -- -- -- -", lambda site, bucket: None),
    Case("anonymous, public prefix", "+-- -- -- -- -", _public),
    Case("no policy", "--- -- -- -- -", _user()),
    Case("reader", "++? ++ -- -- -", _user("GetObject", "ListBucket")),
    Case("reader who cannot list", "++- -- -- -- -", _user("GetObject")),
    Case("lister", "--- ++ -- -- -", _user("ListBucket")),
    Case("writer", "--- -- ++ -- -", _user("PutObject")),
    Case("deleter", "--- -- -- -- +", _user("DeleteObject")),
    Case("all but reading", "--- ++ ++ -- +", _user("PutObject", "DeleteObject", "ListBucket")),
    Case("confined to a prefix", "+-? +- +- +- -", _confined),
    Case("bucket policy denies root", "+-? ++ +- +- -", _denied_elsewhere),
    Case(
        "TLS required", "--- -- -- -- -", _denied_if({"Bool": {"aws:SecureTransport": "false"}}, "*Object ListBucket")
    ),
    Case("address denied", "++? ++ -- -- +", _denied_if({"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}, "PutObject")),
    Case("quota of bytes", "++? ++ qq ++ +", _quota(bytes=len(KEYS) * len(OLD))),
    Case("quota of objects", "++? ++ q+ ++ +", _quota(objects=len(KEYS))),
    Case("legal holds", "++? ++ ++ ++ +", _held, locks=True),
]


def check(site: Site, adapter: Adapter, case: Case) -> None:
    """The protocol makes the decisions of the table, and exactly the allowed steps take effect."""
    bucket = site.bucket(locks=case.locks)
    versions = {key: site.root.must("PUT", bucket, key, body=OLD).headers["x-amz-version-id"] for key in KEYS}
    caller = case.prepare(site, bucket)
    model = dict.fromkeys(KEYS, OLD)
    for (action, key, *more), letter in zip(STEPS, case.decisions.replace(" ", ""), strict=True):
        outcome = getattr(adapter, action)(caller, bucket, key, *more)
        assert outcome == LETTERS[letter], (action, key, *more)
        if outcome == OK and action == "write":
            model[key] = more[0]
        elif outcome == OK and action == "rename":
            model[more[0]] = model.pop(key)
        elif outcome == OK and action == "delete":
            del model[key]

    site.root.must("DELETE", bucket, query={"policy": ""})
    listing = site.root.must("GET", bucket, query={"list-type": "2"}).body.decode()
    files = [key for key in re.findall("<Key>(.*?)</Key>", listing) if not key.endswith("/")]
    assert {key: site.root.must("GET", bucket, key).body.decode() for key in files} == model
    for key in KEYS if case.locks else ():
        assert site.root.must("GET", bucket, key, {"versionId": versions[key]}).body.decode() == OLD
