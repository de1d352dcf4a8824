"""One host or three for the authorization tests, with callers whose requests are cheap to make."""

import contextlib
import dataclasses
import datetime
import hmac
import itertools
import json
import urllib.parse
from collections.abc import Iterator
from pathlib import Path

from helpers.cluster import Cluster
from helpers.forms import BOUNDARY, form, policy_text, sign_v4
from helpers.names import unique
from helpers.server import ACCESS_KEY, SECRET_KEY, AdminConnection, Server
from helpers.wire import Answer, Connection, Signer, encode_path, eventually, md5_text

ACCOUNT = "000000000000"

Statement = dict[str, object]
ETAG = "9dd4e461268c8034f5c8564e155c67a6"  # of "x"
UNTIL = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=99, hours=12)).strftime("%FT%TZ")


def _statement(effect: str, actions: str, resources: tuple[str, ...], more: Statement) -> Statement:
    names = [name if ":" in name else f"s3:{name}" for name in actions.split()]
    arns = [f"arn:aws:s3:::{resource}" for resource in resources or ("*",)]
    return {"Effect": effect, "Action": names, "Resource": arns} | more


def allow(actions: str, *resources: str, **more: object) -> Statement:
    return _statement("Allow", actions, resources, more)


def deny(actions: str, *resources: str, **more: object) -> Statement:
    return _statement("Deny", actions, resources, more)


def document(*statements: Statement) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


class StsSigner(Signer):
    def _key(self, day: str) -> bytes:
        key = f"AWS4{self.secret_key}".encode()
        for word in self._scope(day).split("/"):
            key = hmac.digest(key, word.encode(), "sha256")
        return key

    def _scope(self, day: str) -> str:
        return f"{day}/{self.region}/sts/aws4_request"


@dataclasses.dataclass(frozen=True)
class Request:
    method: str
    bucket: str | None = None
    key: str | None = None
    query: dict[str, str] = dataclasses.field(default_factory=dict)
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    body: str = ""


@dataclasses.dataclass(frozen=True)
class Caller:
    site: "Site"
    access_key: str
    secret_key: str
    token: str | None = None
    name: str = ""

    def send(self, request: Request, way: str = "header") -> Answer:
        """`way` is where the signature and the x-amz- values go: header, query or form."""
        connection = self.site.connection()
        headers = request.headers | ({"x-amz-security-token": self.token} if self.token else {})
        body = request.body.encode()
        is_sts = request.method == "POST" and request.bucket is None
        signer = (StsSigner if is_sts else Signer)(self.access_key, self.secret_key)
        path = encode_path(request.bucket, request.key) if request.bucket else "/"
        query = list(request.query.items())
        if way == "form":
            return self._send_form(connection, request, headers)
        if body:
            headers["content-md5"] = md5_text(body)
        if way == "header":
            return connection.request(request.method, path, query, headers, body, signer=signer)
        moved = {name: headers.pop(name) for name in list(headers) if name.startswith("x-amz-")}
        target = signer.presign(request.method, connection.host, path, query + list(moved.items()))
        headers |= {"host": connection.host, "content-length": str(len(body))}
        connection.send(connection.head(request.method, target, headers) + body)
        return connection.read_answer(request.method)

    def _send_form(self, connection: Connection, request: Request, fields: dict[str, str]) -> Answer:
        headers = {name: fields.pop(name) for name in ("referer", "user-agent") if name in fields}
        fields["key"] = request.key or ""
        conditions = [{name: value} for name, value in (fields | {"bucket": request.bucket}).items()]
        fields |= sign_v4(lambda own: policy_text(conditions + own), access=self.access_key, secret=self.secret_key)
        body = form(fields, request.body.encode())
        headers |= {"host": connection.host, "content-length": str(len(body))}
        headers["content-type"] = f"multipart/form-data; boundary={BOUNDARY}"
        connection.send(connection.head("POST", f"/{request.bucket}", headers) + body)
        return connection.read_answer("POST")

    def status(self, *request: object, **named: object) -> int:
        return self.send(Request(*request, **named)).status

    def must(self, *request: object, **named: object) -> Answer:
        response = self.send(Request(*request, **named))
        assert response.status < 300, response
        return response

    def sts(self, action: str, **parameters: str) -> Answer:
        headers = {"content-type": "application/x-www-form-urlencoded"}
        body = urllib.parse.urlencode({"Action": action, "Version": "2011-06-15"} | parameters)
        return self.send(Request("POST", headers=headers, body=body))

    def session(self, action: str = "AssumeRole", **parameters: str) -> "Caller":
        response = self.sts(action, **parameters)
        assert response.status == 200, response
        names = ("AccessKeyId", "SecretAccessKey", "SessionToken")
        return Caller(self.site, *(response.text(f"{action}Result/Credentials/{name}") for name in names))


class Site:
    """Sends each request to the next host."""

    def __init__(self, hosts: list[Server]) -> None:
        self.hosts = hosts
        self.root = Caller(self, ACCESS_KEY, SECRET_KEY)
        self._turns = itertools.cycle(hosts)
        self._last: Connection | None = None

    def connection(self) -> Connection:
        self.close()
        self._last = Connection(next(self._turns))
        return self._last

    def close(self) -> None:
        if self._last is not None:
            self._last.close()

    def admin(self, target: str, body: str | bytes = "") -> tuple[int, dict[str, str]]:
        with contextlib.closing(AdminConnection(self.hosts[0])) as admin:
            admin.request("POST", target, body)
            response = admin.getresponse()
            return response.status, json.loads(response.read())

    def user(self, *statements: Statement, text: str | bytes = "") -> Caller:
        """A new user, so that no host has cached another policy for it."""
        name = unique("user")
        text = text or (document(*statements) if statements else "")
        if text:
            assert self.admin(f"/access/policy?name={name}", text)[0] == 200
        assert self.admin(f"/access/user?name={name}&policies={name if text else ''}")[0] == 200
        pair = self.admin(f"/access/key?user={name}")[1]
        return Caller(self, pair["access_key"], pair["secret_key"], name=name)

    def bucket(self, stem: str = "bucket", locks: bool = False, acls: bool = False) -> str:
        name = unique(stem)
        headers = {"x-amz-bucket-object-lock-enabled": "true"} if locks else {}
        self.root.must("PUT", name, headers=headers | ({"x-amz-object-ownership": "ObjectWriter"} if acls else {}))
        return name

    def set_policy(self, bucket: str, *statements: Statement) -> None:
        self.root.must("PUT", bucket, query={"policy": ""}, body=document(*statements))


def running_site(folder: Path, host_count: int, flags: tuple[str, ...] = ()) -> Iterator[Site]:
    """The body of a fixture. A cluster is handed over once it has reached the current feature level."""
    cluster = Cluster(folder, host_count, 1, flags) if host_count > 1 else None
    site = Site(cluster.hosts if cluster else [Server(folder / "drive", folder / "server.log", flags)])
    try:
        (cluster or site.hosts[0]).start()
        newest = document(allow("HeadBucket"))
        assert eventually(lambda: site.admin("/access/policy?name=newest", newest)[0] == 200, 60)
        yield site
    finally:
        site.close()
        for host in site.hosts:
            host.kill9()


def tagging(key, value):
    return f"<Tagging><TagSet><Tag><Key>{key}</Key><Value>{value}</Value></Tag></TagSet></Tagging>"
