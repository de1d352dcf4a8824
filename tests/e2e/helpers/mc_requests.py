"""The requests that `mc admin` sends, without mc."""

import json

from helpers import madmin
from helpers.wire import Signer

AGENT = {"user-agent": "MinIO (linux; amd64) madmin-go/3.0.70"}


def call(caller, method, name, body=b"", suite=None, /, payload=None, **query):
    """The status and the decoded body. With a `suite`, the request is encrypted."""
    if not isinstance(body, bytes):
        body = json.dumps(body).encode()
    if suite is not None:
        body = madmin.encrypt(caller.secret_key, body, suite)
    headers = AGENT | ({"x-amz-security-token": caller.token} if caller.token else {})
    signer = Signer(caller.access_key, caller.secret_key, "")
    response = caller.site.connection().request(
        method, f"/minio/admin/v3/{name}", list(query.items()), headers, body, payload, signer=signer
    )
    text = response.body
    if response.headers.get("content-type") == "application/octet-stream":
        text = madmin.decrypt(caller.secret_key, text)
    return response.status, json.loads(text) if text else None


def secretly(caller, method, name, body, /, **query):
    return call(caller, method, name, body, madmin.PBKDF2_AES, **query)


def add_user(caller, name, password="password1", suite=madmin.PBKDF2_AES):
    return call(caller, "PUT", "add-user", {"secretKey": password, "status": "enabled"}, suite, accessKey=name)[0]


def attach(caller, user, *policies):
    return secretly(caller, "POST", "idp/builtin/policy/attach", {"policies": policies, "user": user})
