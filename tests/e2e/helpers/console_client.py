"""A client of the console's API, as the browser side uses it."""

import functools
import http.client
import json
import typing
import urllib.parse

from helpers.names import unique
from helpers.server import ACCESS_KEY, SECRET_KEY


class Response(typing.NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self):
        return json.loads(self.body)


def send(port, method, target, body=None, headers=None, source="127.0.0.1", tls=None):
    """`tls` is an SSL context."""
    kind = http.client.HTTPConnection if tls is None else functools.partial(http.client.HTTPSConnection, context=tls)
    connection = kind("127.0.0.1", port, timeout=60, source_address=(source, 0))
    try:
        connection.request(method, target, body, headers or {})
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())
    finally:
        connection.close()


class Console:
    def __init__(self, port, token=None, *, base="/console/", headers=None, source="127.0.0.1", tls=None):
        self.port, self.token, self.base, self.source, self.tls = port, token, base, source, tls
        self.headers = headers or {}
        self.session = None

    def call(self, method, target, body=None, headers=None):
        """`target` is relative to the page. A dict is sent as JSON."""
        headers = self.headers | (headers or {})
        if isinstance(body, dict):
            body, headers = json.dumps(body), {"Content-Type": "application/json"} | headers
        if self.token is not None:
            headers = {"Authorization": f"Bearer {self.token}"} | headers
        return send(self.port, method, self.base + target, body, headers, self.source, self.tls)

    def try_login(self, access_key, secret_key):
        return self.call("POST", "api/login", {"access_key": access_key, "secret_key": secret_key})

    def login(self, access_key=ACCESS_KEY, secret_key=SECRET_KEY):
        response = self.try_login(access_key, secret_key)
        assert response.status == 200, response.body
        self.session = response.json
        self.token = self.session["token"]
        return self

    def ok(self, method, target, body=None):
        response = self.call(method, target, body)
        assert response.status in (200, 202), (target, response.status, response.body)
        return response.json

    def s3(self, method, bucket=None, key=None, query="", body=None, headers=None):
        named = {name: value for name, value in (("bucket", bucket), ("key", key)) if value is not None}
        target = "api/s3?" + urllib.parse.urlencode(named, quote_via=urllib.parse.quote) + f"&{query}"
        return self.call(method, target, body, headers)

    def link(self, purpose, bucket, key, **fields):
        return self.ok("POST", "api/links", {"purpose": purpose, "bucket": bucket, "key": key} | fields)

    def follow(self, link, body=None, headers=None):
        """As a recipient: without the session."""
        if link["via"] == "console":
            return send(self.port, link["method"], self.base + link["url"], body, headers, tls=self.tls)
        url = urllib.parse.urlsplit(link["url"])
        return send(url.port, link["method"], f"{url.path}?{url.query}", body, headers)

    def add_policy(self, *statements):
        name = unique("policy")
        self.ok("POST", f"api/admin/access/policy?name={name}", {"Version": "2012-10-17", "Statement": statements})
        return name

    def add_user(self, *statements):
        """As an administrator: a new user with one key, signed in."""
        name = unique("user")
        policy = self.add_policy(*statements) if statements else ""
        self.ok("POST", f"api/admin/access/user?name={name}&policies={policy}")
        key = self.ok("POST", f"api/admin/access/key?user={name}")
        user = Console(self.port, base=self.base, tls=self.tls).login(key["access_key"], key["secret_key"])
        user.name, user.policy, user.key = name, policy, (key["access_key"], key["secret_key"])
        return user


def allow(action, resource="*", **more):
    return {"Effect": "Allow", "Action": action} | ({"Resource": resource} if resource else {}) | more


def deny(action, resource="*", **more):
    return allow(action, resource, **more) | {"Effect": "Deny"}
