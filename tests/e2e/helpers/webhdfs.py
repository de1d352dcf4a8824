"""A WebHDFS client of plain HTTP requests."""

import contextlib
import dataclasses
import http.client
import json
import re
import ssl
import urllib.parse

from helpers.protocol_matrix import DENIED, MISSING, OK, QUOTA, SLOW, Adapter
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import basic

LISTENER = ("--webhdfs-address", "127.0.0.1:0")
METHODS = {"DELETE": "DELETE", "APPEND": "POST"} | dict.fromkeys(
    ["CREATE", "MKDIRS", "RENAME", "SETPERMISSION", "SETOWNER", "SETTIMES"], "PUT"
)
NOT_FOUND, EXISTS, FORBIDDEN = "FileNotFoundException", "FileAlreadyExistsException", "AccessControlException"
NOT_DIRECTORY, NOT_EMPTY = "ParentNotDirectoryException", "PathIsNotEmptyDirectoryException"


def url_of(server, host=None):
    url = re.search(r"^webhdfs: (\S+)$", server.log_path.with_suffix(".out").read_text(), re.M)[1]
    return url.replace(urllib.parse.urlsplit(url).hostname, host) if host else url


def await_continue(connection):
    """Wait until the server reads the body of a request that has `Expect: 100-continue`."""
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        byte = connection.sock.recv(1)
        assert byte, head
        head += byte
    assert head.startswith(b"HTTP/1.1 100 "), head


ROOT_BASIC = basic(ACCESS_KEY, SECRET_KEY)


@dataclasses.dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self):
        assert self.headers["Content-Type"] == "application/json", self
        return json.loads(self.body)

    @property
    def outcome(self):
        """The name of the exception, or the boolean, or the status."""
        if self.status >= 400:
            return self.json["RemoteException"]["exception"]
        return self.json["boolean"] if self.body.startswith(b'{"boolean"') else self.status


class WebHdfs:
    def __init__(self, server, authorization=ROOT_BASIC, host=None, source=None):
        """`host` is a name for the server, which is not resolved. `source` is the client's own IP address."""
        self.options = {"timeout": 120, "source_address": source and (source, 0)}
        self.address = urllib.parse.urlsplit(url_of(server)).netloc
        self.url = url_of(server, host)
        self.ca = server.ca
        self.authorization = authorization

    def connect(self, url):
        parts = urllib.parse.urlsplit(url)
        address = self.address if url.startswith(f"{self.url}/") else parts.netloc
        if parts.scheme == "http":
            return http.client.HTTPConnection(address, **self.options)
        return http.client.HTTPSConnection(address, context=ssl.create_default_context(cafile=self.ca), **self.options)

    def send(self, method, url, body=None, headers=None):
        """Without credentials, as some clients follow a redirect. A body that is an iterator is sent in chunks."""
        parts = urllib.parse.urlsplit(url)
        target = url.removeprefix(f"{parts.scheme}://{parts.netloc}")
        with contextlib.closing(self.connect(url)) as connection:
            connection.request(method, target, body, {"Host": parts.netloc} | (headers or {}))
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read())

    def first(self, op, path, body=None, **parameters):
        """One request, whose redirect is not followed."""
        query = urllib.parse.urlencode({"op": op} | parameters)
        headers = {"Authorization": self.authorization} if self.authorization else {}
        url = f"{self.url}/webhdfs/v1{urllib.parse.quote(path)}?{query}"
        return self.send(METHODS.get(op, "GET"), url, body, headers)

    def call(self, op, path, body=None, **parameters):
        response = self.first(op, path, **parameters)
        if response.status != 307:
            return response
        return self.send(METHODS.get(op, "GET"), response.headers["Location"], body)

    @contextlib.contextmanager
    def writing(self, op, path, **parameters):
        """A stream whose body the server has begun to read. Yields a function that writes and closes it."""
        url = self.first(op, path, **parameters).headers["Location"]
        with contextlib.closing(self.connect(url)) as connection:
            connection.putrequest(METHODS[op], url.removeprefix(self.url))
            connection.putheader("Transfer-Encoding", "chunked")
            connection.putheader("Expect", "100-continue")
            connection.endheaders()
            await_continue(connection)
            connection.send(b"1\r\n[\r\n")

            def close():
                connection.send(b"1\r\n]\r\n0\r\n\r\n")
                response = connection.getresponse()
                return Response(response.status, response.headers, response.read())

            yield close

    def token(self, access_key=ACCESS_KEY, secret_key=SECRET_KEY):
        form = {"grant_type": "client_credentials", "client_id": access_key, "client_secret": secret_key}
        return self.send("POST", f"{self.url}/oauth2/token", urllib.parse.urlencode(form))

    def create(self, path, body=b"", **parameters):
        response = self.call("CREATE", path, body, **parameters)
        assert response.status == 201, response

    def read(self, path, **parameters):
        response = self.call("OPEN", path, **parameters)
        assert response.status == 200, response
        return response.body

    def kind(self, path):
        """FILE, DIRECTORY or the exception."""
        response = self.call("GETFILESTATUS", path)
        return response.json["FileStatus"]["type"] if response.status == 200 else response.outcome

    def names(self, path):
        return [entry["pathSuffix"] for entry in self.call("LISTSTATUS", path).json["FileStatuses"]["FileStatus"]]


class WebHdfsAdapter(Adapter):
    """With `uses_tokens`, it authenticates as Hadoop does."""

    def __init__(self, server, uses_tokens=False):
        self.server = server
        self.uses_tokens = uses_tokens

    def _call(self, caller, op, path, body=None, expected=None, **parameters):
        client = WebHdfs(self.server, caller and basic(caller.access_key, caller.secret_key))
        if caller and self.uses_tokens:
            client.authorization = "Bearer " + client.token(caller.access_key, caller.secret_key).json["access_token"]
        response = client.call(op, path, body, **parameters, **{"user.name": "root"})
        if response.status < 300:
            assert response.outcome is not False and (expected is None or response.body.decode() == expected)
            return OK
        if response.outcome == "RetriableException":
            return SLOW
        refusal = "AccessControlException" if caller else "SecurityException"
        return {refusal: DENIED, "FileNotFoundException": MISSING, "DSQuotaExceededException": QUOTA}[response.outcome]

    def read(self, caller, bucket, key, expected):
        return self._call(caller, "OPEN", f"/{bucket}/{key}", expected=expected)

    def write(self, caller, bucket, key, text):
        return self._call(caller, "CREATE", f"/{bucket}/{key}", text.encode(), overwrite="true")

    def delete(self, caller, bucket, key):
        return self._call(caller, "DELETE", f"/{bucket}/{key}")

    def rename(self, caller, bucket, key, new_key):
        return self._call(caller, "RENAME", f"/{bucket}/{key}", destination=f"/{bucket}/{new_key}")

    def list(self, caller, bucket, prefix):
        return self._call(caller, "LISTSTATUS", f"/{bucket}/{prefix}")


def as_user(site, *statements):
    user = site.user(*statements)
    return WebHdfs(site.hosts[0], basic(user.access_key, user.secret_key))


def fill(site, bucket, *names):
    for key in names:
        site.root.must("PUT", bucket, key, body="" if key.endswith("/") else key)
