"""A Kubernetes API server on loopback with what `shale controller` uses. It authorizes by the chart's ClusterRole."""

import copy
import http.server
import json
import re
import ssl
import threading
import time
import urllib.parse
import uuid

from helpers.server import ROOT

KINDS = {"namespaces": "Namespace", "secrets": "Secret", "buckets": "Bucket", "bucketaccesses": "BucketAccess"}
PATH = re.compile(
    r"/(?:api/v1|apis/(shale\.internal)/v1alpha1)(?:/namespaces/([^/]+)(?=/))?/(\w+)(?:/([^/]+))?(/status)?"
)
PAGE_ITEMS = 3  # a server can return fewer than the limit


def chart_permissions():
    """Each (group, resource, verb) of the controller's role."""
    role = (ROOT / "deploy/helm/shale/templates/controller.yaml").read_text().partition("kind: ClusterRoleBinding")[0]
    rules = re.findall(r"apiGroups: \[(.*?)\], resources: \[(.*?)\], verbs: \[(.*?)\]", role)
    return {
        (group.strip('"'), resource, verb)
        for group, resources, verbs in rules
        for resource in resources.split(", ")
        for verb in verbs.split(", ")
    }


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        api = self.server
        path, _, query = self.path.partition("?")
        query = dict(urllib.parse.parse_qsl(query))
        group, namespace, plural, name, status = PATH.fullmatch(path).groups("")
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        read = "get" if name else "watch" if "watch" in query else "list"
        verb = {"GET": read, "POST": "create", "PUT": "update"}[self.command]
        permission = (group, plural + status, verb)
        with api.changed:
            api.requests.append(permission)
            if self.headers["Authorization"] != f"Bearer {api.token}":
                code, result = 401, {"message": "Unauthorized"}
            elif permission not in api.permissions or (plural == "secrets" and not api.has_role(namespace)):
                code, result = 403, {"message": f"forbidden: {permission}"}
            elif refusal := api.intercept(verb, plural + status, namespace):
                code, result = refusal, {"message": "refused by the test"}
            elif verb == "watch":
                code, result = 200, None
            elif verb == "list":
                code, result = 200, api.page(plural, namespace, query)
            else:
                code, result = api.perform(verb, (plural, namespace, name), body)
            text = json.dumps(result, separators=(",", ":")).replace(
                '"TOO_DEEP"', '{"f:\\u0000}":' * 3000 + "{}" + "}" * 3000
            )
        self.send_response(code)
        if result is None:
            self.watch(plural, int(query["resourceVersion"]))
            return
        self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_POST = do_PUT = serve

    def watch(self, plural, since):
        api = self.server
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        with api.changed:
            api.watched[plural] = since
            api.changed.notify_all()
            api.changed.wait_for(lambda: api.last_change[plural] > since or api.is_closed)
        self.wfile.write(b"3\r\n{}\n\r\n")  # and the stream stays open until the client closes it

    def log_message(self, *_):
        pass


class KubeApi(http.server.ThreadingHTTPServer):
    def __init__(self, certificate, key):
        super().__init__(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.token = "first-token"
        self.permissions = chart_permissions()
        self.has_role = lambda namespace: True  # for Secrets; "" is the whole cluster
        self.intercept = lambda verb, resource, namespace: None  # or the status of a refusal
        self.changed = threading.Condition()
        self.objects, self.listings, self.requests = {}, {}, []
        self.version = 1
        self.last_change = dict.fromkeys(KINDS, 0)
        self.watched = dict.fromkeys(KINDS, 0)
        self.is_closed = False
        self.namespace("kube-system")
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def handle_error(self, request, address):
        """Controllers close their watches, and are killed."""

    def close(self):
        with self.changed:
            self.is_closed = True
            self.changed.notify_all()
        self.shutdown()
        self.server_close()

    def now(self):
        """Each change takes a second."""
        return time.strftime("%FT%TZ", time.gmtime(1_900_000_000 + self.version))

    def store(self, key, value):
        self.version += 1
        self.last_change[key[0]] = self.version
        self.changed.notify_all()
        if value is None:
            del self.objects[key]
            return None
        new = {"uid": str(uuid.uuid4()), "namespace": key[1], "name": key[2], "creationTimestamp": self.now()}
        value["metadata"] = new | value.get("metadata", {})
        value["metadata"]["resourceVersion"] = str(self.version)
        self.objects[key] = value | {"kind": KINDS[key[0]]}
        return self.objects[key]

    def page(self, plural, namespace, query):
        label = tuple(query.get("labelSelector", "").split("="))
        items, version = self.listings.pop(query["continue"]) if "continue" in query else ([], self.version)
        for key, value in sorted(self.objects.items()) if "continue" not in query else ():
            if (
                key[0] == plural
                and namespace in ("", key[1])
                and (label == ("",) or label in value["metadata"].get("labels", {}).items())
            ):
                items.append(copy.deepcopy(value))
        metadata = {"resourceVersion": str(version)}
        if items[PAGE_ITEMS:]:
            metadata["continue"] = f"{uuid.uuid4()}+/="
            self.listings[metadata["continue"]] = items[PAGE_ITEMS:], version
        return {"metadata": metadata, "items": items[:PAGE_ITEMS]}

    def perform(self, verb, key, body):
        if verb == "create":
            key = (*key[:2], body["metadata"]["name"])
            return (409, {}) if key in self.objects else (201, self.store(key, body))
        if key not in self.objects:
            return 404, {}
        stored = self.objects[key]
        if verb == "get":
            return 200, stored
        if body["metadata"]["resourceVersion"] != stored["metadata"]["resourceVersion"]:
            return 409, {}
        # OpenShift enables this rule, the admission plugin OwnerReferencesPermissionEnforcement.
        if key[0] == "secrets" and body["metadata"].get("ownerReferences") != stored["metadata"].get("ownerReferences"):
            self.requests.append(("", "secrets", "delete"))
            if self.requests[-1] not in self.permissions:
                return 403, {"message": "changing the owner needs the right to delete"}
        return 200, self.store(key, body if key[0] == "secrets" else stored | {"status": body["status"]})

    # --- what kubectl would do ---

    def get(self, *key):
        with self.changed:
            return copy.deepcopy(self.objects.get(key))

    def namespace(self, name):
        """Its UID. It is created unless it exists."""
        with self.changed:
            key = ("namespaces", "", name)
            return (self.objects.get(key) or self.store(key, {}))["metadata"]["uid"]

    def put(self, plural, namespace, name, value):
        with self.changed:
            self.namespace(namespace)
            self.store((plural, namespace, name), value)

    def apply(self, plural, namespace, name, **spec):
        with self.changed:
            value = self.get(plural, namespace, name) or {"metadata": {"generation": 0}}
            value["metadata"]["generation"] += 1
            shares = {f'k:{{"namespace":"{one["namespace"]}"}}': {} for one in spec.get("sharedWith", [])}
            fields = {"f:spec": {"f:sharedWith": shares}}
            value["metadata"]["managedFields"] = [{"manager": "kubectl", "time": self.now(), "fieldsV1": fields}]
            self.put(plural, namespace, name, value | {"spec": {"className": "default"} | spec})

    def delete(self, plural, namespace, name):
        """With the objects that it owns."""
        with self.changed:
            uid = self.objects[plural, namespace, name]["metadata"]["uid"]
            for key, value in list(self.objects.items()):
                if uid in [one["uid"] for one in [value["metadata"], *value["metadata"].get("ownerReferences", [])]]:
                    self.store(key, None)

    def delete_namespace(self, namespace):
        with self.changed:
            for key in [key for key in self.objects if key[1] == namespace]:
                self.store(key, None)
            self.store(("namespaces", "", namespace), None)

    def run_pass(self):
        """Returns when a controller has finished a pass that began after the call, and has nothing left to do."""
        for _ in range(2):  # the first may have read Shale already
            with self.changed:
                self.version += 1
                self.last_change["secrets"] = self.version
                self.changed.notify_all()
                assert self.changed.wait_for(lambda: min(self.watched.values()) == self.version, 60)
