"""A Google Cloud Storage client of plain HTTP requests."""

import contextlib
import dataclasses
import datetime
import hashlib
import http.client
import json
import re
import ssl
import subprocess
import time
import urllib.parse

import jwt
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding

from helpers.protocol_matrix import DENIED, MISSING, OK, QUOTA, SLOW, Adapter
from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY

LISTENER = ("--gcs-address", "127.0.0.1:0")
SCOPE = "https://www.googleapis.com/auth/devstorage."
JWT_BEARER = "urn:ietf:params:oauth:grant-type:jwt-bearer"


def url_of(server):
    return re.search(r"^gcs: (\S+)$", server.log_path.with_suffix(".out").read_text(), re.M)[1]


def quote(text):
    return urllib.parse.quote(text, safe="")


def path_of(bucket, key=None):
    return f"/storage/v1/b/{bucket}/o" + ("" if key is None else f"/{quote(key)}")


@dataclasses.dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self):
        assert self.status == 200, self
        return json.loads(self.body)

    @property
    def reason(self):
        error = json.loads(self.body)["error"]
        assert error["code"] == self.status and error["message"]
        return error["errors"][0]["reason"]


class Client:
    def __init__(self, server, token=None):
        self.server, self.token = server, token
        self.url = urllib.parse.urlsplit(url_of(server))

    @classmethod
    def with_secret(cls, server, access_key=ACCESS_KEY, secret_key=SECRET_KEY):
        grant = cls(server).grant(grant_type="client_credentials", client_id=access_key, client_secret=secret_key)
        return cls(server, grant.json["access_token"])

    def connect(self):
        if self.url.scheme == "http":
            return http.client.HTTPConnection(self.url.netloc, timeout=60)
        trust = ssl.create_default_context(cafile=self.server.ca)
        return http.client.HTTPSConnection(self.url.netloc, timeout=60, context=trust)

    def call(self, method, target, body=None, headers=None, **query):
        """`target` can be a URL, whose host is then replaced. A dict is sent as JSON, an iterator in chunks."""
        target = re.sub("^https?://[^/]+", "", target) + ("?" + urllib.parse.urlencode(query) if query else "")
        headers = ({"Authorization": f"Bearer {self.token}"} if self.token else {}) | (headers or {})
        with contextlib.closing(self.connect()) as connection:
            connection.request(method, target, json.dumps(body) if isinstance(body, dict) else body, headers)
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read())

    def grant(self, **form):
        return self.call("POST", "/oauth2/token", urllib.parse.urlencode(form))

    def put(self, bucket, key, body=b"", headers=None, **query):
        return self.call("POST", "/upload" + path_of(bucket), body, headers, uploadType="media", name=key, **query)

    def get(self, bucket, key, headers=None, **query):
        return self.call("GET", path_of(bucket, key), None, headers, **query)

    def read(self, bucket, key, **query):
        response = self.get(bucket, key, alt="media", **query)
        assert response.status == 200, response
        return response.body

    def begin(self, bucket, key, resource=None, headers=None, **query):
        """The session URL of a resumable upload."""
        query |= {"uploadType": "resumable", "name": key}
        response = self.call("POST", "/upload" + path_of(bucket), resource, headers, **query)
        assert response.status == 200, response
        return response.headers["Location"]

    def chunk(self, session, content_range, body=b"", headers=None):
        return self.call("PUT", session, body, {"Content-Range": f"bytes {content_range}"} | (headers or {}))


def service_account_file(server, user):
    address = f"{server.address}:{server.admin_port}"
    command = [BINARY, "admin", "--address", address, "key", "gcs", user, url_of(server)]
    return subprocess.run(command, capture_output=True, text=True, check=True, env={}).stdout


class ServiceAccount:
    def __init__(self, server, user):
        self.server = server
        self.file = json.loads(service_account_file(server, user))
        self.key = serialization.load_pem_private_key(self.file["private_key"].encode(), None)

    def sign(self, **claims):
        now = int(time.time())
        claims = {"iss": self.file["client_email"], "iat": now, "exp": now + 3600} | claims
        return jwt.encode(claims, jwt.Key.load(self.key, "RS256"), headers={"kid": self.file["private_key_id"]})

    def grant(self, **claims):
        assertion = self.sign(**{"aud": self.file["token_uri"], "scope": SCOPE + "full_control"} | claims)
        return Client(self.server).grant(grant_type=JWT_BEARER, assertion=assertion)

    def client(self, **claims):
        return Client(self.server, self.grant(**claims).json["access_token"])

    def signed_url(self, method, bucket, key, headers=None, age=0, **query):
        """By the V4 signing process; valid for ten minutes."""
        when = datetime.datetime.now(datetime.UTC) - datetime.timedelta(seconds=age)
        stamp, scope = f"{when:%Y%m%dT%H%M%SZ}", f"{when:%Y%m%d}/auto/storage/goog4_request"
        headers = dict(sorted(({"host": Client(self.server).url.netloc} | (headers or {})).items()))
        query |= {"X-Goog-Algorithm": "GOOG4-RSA-SHA256", "X-Goog-Date": stamp, "X-Goog-Expires": "600"}
        query |= {
            "X-Goog-Credential": f"{self.file['client_email']}/{scope}",
            "X-Goog-SignedHeaders": ";".join(headers),
        }
        path = urllib.parse.quote(f"/{bucket}/{key}")
        text = "&".join(f"{name}={quote(value)}" for name, value in sorted(query.items()))
        lines = "".join(f"{name}:{value}\n" for name, value in headers.items())
        canonical = "\n".join([method, path, text, lines, ";".join(headers), "UNSIGNED-PAYLOAD"])
        message = "\n".join(["GOOG4-RSA-SHA256", stamp, scope, hashlib.sha256(canonical.encode()).hexdigest()])
        signature = self.key.sign(message.encode(), padding.PKCS1v15(), hashes.SHA256())
        return f"{path}?{text}&X-Goog-Signature={signature.hex()}"


class GcsAdapter(Adapter):
    """The JSON API with media uploads, or XML reads with resumable uploads."""

    def __init__(self, server, is_resumable=False):
        self.server, self.is_resumable = server, is_resumable

    def _client(self, caller):
        if caller is None:
            return Client(self.server)
        return Client.with_secret(self.server, caller.access_key, caller.secret_key)

    @staticmethod
    def _outcome(response):
        if response.status < 300:
            return OK
        if response.status == 503:
            return SLOW
        return QUOTA if b"quotaExceeded" in response.body else {401: DENIED, 403: DENIED, 404: MISSING}[response.status]

    def read(self, caller, bucket, key, expected):
        target = f"/{bucket}/{key}" if self.is_resumable else path_of(bucket, key) + "?alt=media"
        response = self._client(caller).call("GET", target)
        assert response.status != 200 or response.body.decode() == expected
        return self._outcome(response)

    def write(self, caller, bucket, key, text):
        client = self._client(caller)
        if not self.is_resumable:
            return self._outcome(client.put(bucket, key, text))
        response = client.call("POST", "/upload" + path_of(bucket), {"name": key}, uploadType="resumable")
        if response.status == 200:
            response = client.call("PUT", response.headers["Location"], text)
        return self._outcome(response)

    def delete(self, caller, bucket, key):
        return self._outcome(self._client(caller).call("DELETE", path_of(bucket, key)))

    def rename(self, caller, bucket, key, new_key):
        target = f"{path_of(bucket, key)}/moveTo/o/{quote(new_key)}"
        return self._outcome(self._client(caller).call("POST", target))

    def list(self, caller, bucket, prefix):
        return self._outcome(self._client(caller).call("GET", path_of(bucket), prefix=prefix, delimiter="/"))
