"""S3, STS and admin requests on one connection. An SDK and mc would cost more than the servers do."""

import hashlib
import json
import types
import urllib.parse

from helpers import madmin, wire
from helpers.minio_process import KEYS

ADMIN = "/minio/admin/v3/"


class Fault(Exception):
    """The history cannot go on."""


def must(response):
    if response.status >= 300:
        server = response.headers.get("server", "MinIO")
        raise Fault(f"{response.request}: {server} responds {response.status} {response.body[:300]!r}")
    return response


def xml(name, *children, **leaves):
    return f"<{name}>{''.join(children)}{''.join(xml(tag, str(text)) for tag, text in leaves.items())}</{name}>"


class Connection(wire.Connection):
    def read_answer(self, method):
        """The parser of http.client takes half of this process's time."""
        file, headers = self.reader.file, {}

        def read_line():
            if not (line := file.readline()):
                raise ConnectionResetError
            return line.decode("latin-1").strip()

        status = int(read_line().split()[1])
        for line in iter(read_line, ""):
            name, _, value = line.partition(":")
            headers[name.lower()] = value.strip()
        size = 0 if method == "HEAD" else int(headers.get("content-length", 0))
        if len(body := file.read(size)) < size:
            raise ConnectionResetError
        has_more = method != "HEAD" and "transfer-encoding" in headers
        while has_more:
            size = int(read_line(), 16)
            body, has_more = body + file.read(size + 2)[:size], size > 0
        will_close = headers.get("connection") == "close"
        return wire.Answer(types.SimpleNamespace(status=status, headers=headers, will_close=will_close), body)


class Client:
    def __init__(self, url, keys=KEYS):
        """`keys` is an access key, its secret and possibly a session token, or empty for anonymous requests."""
        self.url, self.keys, self.port = url, keys, urllib.parse.urlsplit(url).port
        self.connection = Connection(self, timeout=120)

    def send(self, method, path, query=(), headers=None, body=b"", payload=None, encode=None, signed=True, **scope):
        """`encode` makes the body from the signer and the signed headers. `scope` is a region or service."""
        body = body.encode() if isinstance(body, str) else body
        pairs = urllib.parse.parse_qsl(query, True) if isinstance(query, str) else list(dict(query).items())
        headers = {"host": self.connection.host} | (headers or {})
        if self.keys and signed:
            signer = wire.Signer(*self.keys[:2], **scope)
            headers |= {"x-amz-security-token": self.keys[2]} if self.keys[2:] else {}
            payload = payload or hashlib.sha256(body).hexdigest()
            headers = signer.sign(method, path, pairs, headers, payload, unsigned=["user-agent"])
            body = encode(signer, headers) if encode else body
        target = path + ("?" + wire.encode_query(pairs) if pairs else "")
        message = self.connection.head(method, target, headers | {"content-length": len(body)}) + body
        try:
            # MinIO closes some connections without saying so.
            response = self._exchange(method, message) or self._exchange(method, message)
        except TimeoutError:
            response = None
        if response is None:
            raise Fault(f"{method} {target}: no complete response")
        response.request = f"{method} {target}"
        return response

    def _exchange(self, method, message):
        try:
            self.connection.send(message)
        except ConnectionError:
            pass  # a refusal can precede the end of the body
        response = self.connection.read_answer_if_any(method)
        if response is None or response.will_close:
            self.connection.close()
            self.connection = Connection(self, timeout=120)
        return response

    def s3(self, method, bucket, key=None, query=(), headers=None, body=b"", **more):
        """A body of text is a document, and gets the Content-MD5 that some operations require."""
        if isinstance(body, str) and body:
            headers = {"content-md5": wire.md5_text(body.encode())} | (headers or {})
        return self.send(method, wire.encode_path(bucket, key), query, headers, body, **more)

    def admin(self, method, route, query=(), document=None, encrypted=False):
        body = b"" if document is None else json.dumps(document).encode()
        body = madmin.encrypt(self.keys[1], body) if encrypted else body
        headers = {"user-agent": "MinIO (linux; amd64) madmin-go/3.0.70", "content-type": "application/octet-stream"}
        return self.send(method, ADMIN + route, query, headers, body, region="")

    def sts(self, action, **fields):
        """Temporary keys, or None if they are refused."""
        form = urllib.parse.urlencode({"Action": action, "Version": "2011-06-15"} | fields)
        response = self.send(
            "POST", "/", (), {"content-type": "application/x-www-form-urlencoded"}, form, service="sts"
        )
        if response.status != 200:
            return None
        names = ("AccessKeyId", "SecretAccessKey", "SessionToken")
        return tuple(response.text(f"{action}Result/Credentials/{name}") for name in names)

    def set_versioning(self, bucket, status):
        return self.s3("PUT", bucket, None, "versioning", body=xml("VersioningConfiguration", Status=status))
