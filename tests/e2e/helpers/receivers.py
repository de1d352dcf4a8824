"""Receivers of event notifications on the loopback interface: a webhook, and a real NATS server with a client."""

import http.client
import http.server
import json
import os
import queue
import re
import socket
import ssl
import subprocess
import threading
import time
import types
import urllib.parse

from helpers import wire
from helpers.commands import shale_admin
from helpers.wire import eventually

SECONDS = 60
WRITES = [("events", "s3:ObjectCreated:*"), ("events", "s3:ObjectRemoved:*")]


def targets(host, *arguments, status=0, **variables):
    """The output of `shale admin targets`."""
    done = shale_admin("--address", f"{host.address}:{host.admin_port}", "targets", *arguments, **variables)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def state_of(host, name):
    status, text = host.admin(f"/targets/show?name={name}")
    assert status == 200, text
    return json.loads(text)


def add_rule(host, bucket, name, events=("s3:ObjectCreated:*", "s3:ObjectRemoved:*")):
    """Creates the bucket, with one rule for the target."""
    s3 = host.client()
    s3.create_bucket(Bucket=bucket)
    rule = {"QueueArn": state_of(host, name)["arn"], "Events": list(events)}
    s3.put_bucket_notification_configuration(
        Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [rule]}, SkipDestinationValidation=True
    )


def records_of(messages):
    return [record for message in messages for record in json.loads(message).get("Records") or ()]


def key_of(record):
    return urllib.parse.unquote_plus(record["s3"]["object"]["key"])


class Webhook(http.server.ThreadingHTTPServer):
    """Responds with `status`, and keeps every request with the status that it got. `pair`: HTTPS.

    `client_ca`: clients need a certificate from it.
    """

    request_queue_size = 64

    def __init__(self, pair=None, client_ca=None):
        super().__init__(("127.0.0.1", 0), _WebhookHandler)
        self.status, self.headers, self.body = 200, {}, b""
        self.responds = threading.Event()
        self.responds.set()
        self.requests = []
        self.url = f"{'https' if pair else 'http'}://127.0.0.1:{self.server_port}"
        if pair:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*pair)
            if client_ca:
                context.verify_mode = ssl.CERT_REQUIRED
                context.load_verify_locations(client_ca)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.responds.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, request, client_address):
        """Tests kill the hosts that are connected."""

    def status_for(self, _body):
        return self.status

    def records(self):
        """Those that it has confirmed, in the order of their arrival."""
        return records_of(request.body for request in list(self.requests) if request.status // 100 == 2)

    def keys(self):
        return [key_of(record) for record in self.records()]


class _WebhookHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        hook, body = self.server, self.rfile.read(int(self.headers["Content-Length"]))
        status = hook.status_for(body)
        hook.requests.append(
            types.SimpleNamespace(
                path=self.path, headers=self.headers, body=body, status=status, port=self.client_address[1]
            )
        )
        hook.responds.wait(SECONDS)
        self.send_response(status)
        for name, value in (hook.headers | {"Content-Length": len(hook.body)}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(hook.body)

    def log_message(self, *_):
        pass


class NatsServer:
    """nats-server with these lines of configuration. It keeps its port and its streams across a restart."""

    def __init__(self, folder, configuration="", address="127.0.0.1"):
        folder.mkdir(exist_ok=True)
        self.folder, self.configuration, self.address = folder, configuration, address
        self.port = -1  # any
        self.start()

    def start(self):
        path, log = self.folder / "nats.conf", self.folder / "nats.log"
        path.write_text(f'host: "{self.address}"\nport: {self.port}\n{self.configuration}\n')
        with open(log, "wb") as out:
            self.process = subprocess.Popen(
                ["nats-server", "-c", path], stderr=out, cwd=self.folder, env={"PATH": os.environ["PATH"]}
            )
        if not eventually(lambda: "Server is ready" in log.read_text(), SECONDS, 0.02):
            self.kill9()
            raise TimeoutError(log.read_text())
        self.port = int(re.search(r"client connections on \S+:(\d+)", log.read_text())[1])
        self.url = f"nats://{self.address}:{self.port}"

    def kill9(self):
        self.process.kill()
        self.process.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill9()


def jetstream_in(folder):
    return f'jetstream {{ store_dir: "{folder}", max_memory_store: 16MB, max_file_store: 64MB }}'


class NatsClient:
    """The text protocol, enough to subscribe and to call JetStream's API. `credentials` are fields of CONNECT."""

    def __init__(self, server, subject=None, ca=None, **credentials):
        self.socket = socket.create_connection((server.address, server.port), SECONDS)
        with self.socket.makefile("rb", buffering=0) as greeting:
            assert greeting.readline().startswith(b"INFO ")
        if ca:
            context = ssl.create_default_context(cafile=ca)
            self.socket = context.wrap_socket(self.socket, server_hostname=server.address)
        self.messages, self.replies = [], queue.Queue()
        lines = [f"CONNECT {json.dumps({'verbose': False} | credentials)}", "SUB reply 1"]
        lines += [f"SUB {subject} 2"] if subject else []
        self.socket.sendall("".join(f"{line}\r\n" for line in [*lines, "PING"]).encode())
        threading.Thread(target=self._read, daemon=True).start()
        assert self.replies.get(timeout=SECONDS) == b"PONG"

    def _read(self):
        try:
            with self.socket.makefile("rb") as lines:
                while words := lines.readline().split():
                    if words[0] == b"MSG":
                        payload = lines.read(int(words[-1]) + 2)[:-2]
                        (self.replies.put if words[2] == b"1" else self.messages.append)(payload)
                    elif words[0] == b"PING":
                        self.socket.sendall(b"PONG\r\n")
                    elif words[0] != b"INFO":
                        self.replies.put(b" ".join(words))
        except OSError:
            pass  # the test has ended

    def api(self, call, **body):
        payload = json.dumps(body)
        self.socket.sendall(f"PUB $JS.API.{call} reply {len(payload)}\r\n{payload}\r\n".encode())
        reply = json.loads(self.replies.get(timeout=SECONDS))
        assert "error" not in reply, reply
        return reply

    def keys(self):
        return [key_of(record) for record in records_of(list(self.messages))]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()


class Listener:
    """Its URL is presigned."""

    def __init__(self, host, bucket=None, query=WRITES, key=None, expires=600):
        signer = wire.Signer(*key) if key else host.signer
        address = f"{host.address}:{host.port}"
        self.connection = http.client.HTTPConnection(address, timeout=SECONDS)
        self.connection.request("GET", signer.presign("GET", address, f"/{bucket or ''}", query, expires))
        self.response = self.connection.getresponse()
        self.status = self.response.status

    def next(self):
        """The next record as (name, bucket, key); None after the clean end of the response."""
        until = time.monotonic() + SECONDS
        while line := self.response.readline():
            assert time.monotonic() < until
            if records := json.loads(line)["Records"]:
                return records[0]["eventName"], records[0]["s3"]["bucket"]["name"], records[0]["s3"]["object"]["key"]
        assert self.response.read() == b""
        return None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()


def put(node, bucket, *keys):
    for key in keys:
        node.s3.put_object(Bucket=bucket, Key=key, Body=b"x")


def await_queue(node, name, **wanted):
    assert eventually(lambda: wanted.items() <= state_of(node, name)["queue"].items(), SECONDS), state_of(node, name)


def await_failure(node, name, cause):
    def has_failed():
        return cause in (state_of(node, name)["queue"]["failure"] or {"cause": ""})["cause"]

    assert eventually(has_failed, SECONDS), state_of(node, name)


def await_cluster_queue(host, name, **wanted):
    def matches():
        status, text = host.admin(f"/targets/show?name={name}")
        return status == 200 and wanted.items() <= json.loads(text)["queue"].items()

    assert eventually(matches, SECONDS), state_of(host, name)
