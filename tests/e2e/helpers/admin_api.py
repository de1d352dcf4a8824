"""Requests to the admin listener, and checks of its responses against the OpenAPI description."""

import contextlib
import http.client
import json
import subprocess
import urllib.parse

import jsonschema

from helpers.console_client import Response
from helpers.server import BINARY, ROOT, AdminConnection

API = json.loads((ROOT / "docs/reference/admin-api.json").read_text())


def ask(node, method, path, port=None, **headers):
    """(status, text) of the admin listener, or another port; names with _ for -.

    Without a port and headers, the request goes to the admin socket.
    """
    if port is None and not headers:
        return node.admin(path, method, 20)
    connection = http.client.HTTPConnection("127.0.0.1", port or node.admin_port, timeout=20)
    connection.putrequest(method, path, skip_host="Host" in headers)
    for name, value in headers.items():
        connection.putheader(name.replace("_", "-"), value)
    connection.endheaders()
    answer = connection.getresponse()
    text = answer.read().decode()
    connection.close()
    return answer.status, text


def send_locally(host, method, target, body=None, headers=None, timeout=60):
    with contextlib.closing(AdminConnection(host, timeout)) as connection:
        connection.request(method, target, body, headers or {})
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())


def get_json(server, route):
    status, text = server.admin(route)
    assert status == 200, text
    return json.loads(text)


def call_json(server, method, target):
    status, text = server.admin(target, method)
    assert status == 200, text
    return json.loads(text)


def checked_call(host, method, path, status=200, **query):
    """The response of the admin API, checked against its description."""
    answered, text = host.admin(f"{path}?{urllib.parse.urlencode(query, quote_via=urllib.parse.quote)}", method, 30)
    assert answered == status, text
    schema = API["paths"][path][method.lower()]["responses"][str(status)]["content"]["application/json"]["schema"]
    jsonschema.validate(json.loads(text), schema | {"components": API["components"]})
    return json.loads(text)


def check_answer(cluster, method, target, status):
    answered, text = ask(cluster.hosts[1], method.upper(), target)
    assert answered == status, (target, text)
    described = API["paths"][target.partition("?")[0]][method]["responses"][str(status)]
    schema = described["content"]["application/json"]["schema"]
    jsonschema.validate(json.loads(text), schema | {"components": API["components"]})


def admin(host, *arguments, status=0):
    command = [BINARY, "admin", "--address", f"{host.address}:{host.admin_port}", *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == status, done
    assert status != 0 or done.stderr == ""
    return done.stdout + done.stderr
