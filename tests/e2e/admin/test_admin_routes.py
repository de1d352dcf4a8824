"""Every row of the admin API's route table: without credentials, with misspelled parameters and as a dry run."""

import base64
import concurrent.futures
import json
import socket
import subprocess
import sys
import types
import urllib.parse

import pytest
from helpers.admin_api import send_locally
from helpers.commands import shale_admin
from helpers.console_client import send
from helpers.server import BINARY, ROOT, Server
from helpers.wire import eventually

API = json.loads((ROOT / "docs/reference/admin-api.json").read_text())
ROUTES = json.loads(subprocess.run([BINARY, "__routes"], capture_output=True, check=True).stdout)
CHANGES = [route for route in ROUTES if route["method"] != "GET"]
NAME = "confidential"  # of a bucket, object, user, group, policy and KMS key, and part of every secret
POLICY = {"Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}]}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """A server with one of everything, and values with which a change would take effect."""
    folder = tmp_path_factory.mktemp("routes")
    server = Server([folder / f"d{number}" for number in range(3)], folder / "server.log").start()
    with socket.socket() as receiver:
        receiver.bind(("127.0.0.1", 0))
        site = types.SimpleNamespace(server=server)
        try:
            populate(site, folder, f"http://127.0.0.1:{receiver.getsockname()[1]}")
            yield site
        finally:
            server.stop()


def get(site, path):
    response = send_locally(site.server, "GET", path)
    assert response.status == 200, (path, response.body)
    return response.json


def populate(site, folder, url):
    s3 = site.server.client()
    s3.create_bucket(Bucket=NAME)
    s3.put_object(Bucket=NAME, Key=NAME, Body=b"data")
    backups = {"destination": str(folder / "backups"), "passphrase": f"{NAME} passphrase", "interval_seconds": 0}
    (folder / "backups").mkdir()
    for target, body in (
        (f"/access/policy?name={NAME}", POLICY),
        (f"/access/group?name={NAME}", {}),
        (f"/access/user?name={NAME}", {}),
        (f"/access/key?user={NAME}", {"access_key": f"{NAME}-key", "secret_key": f"{NAME}-secret"}),
        (f"/kms/key/create?name={NAME}", {}),
        ("/targets/add?name=hook", {"url": f"{url}/{NAME}", "token": NAME}),
        (f"/snapshots/create?bucket={NAME}&name={NAME}", {}),
        ("/backup/schedule", backups),
    ):
        response = send_locally(site.server, "POST", target, json.dumps(body))
        assert response.status == 200, (target, response.body)
    site.values = {
        "level": "debug",
        "id": get(site, "/drives")["drives"][0]["id"],
        "profile": "1+2",
        "class": "GLACIER",
        "bytes_per_second": "1000",
        "percent": "80",
        "split_bytes": "off",
        "keep_together": "on",
        "slashes": "keep",
        "generation": "1",
        "seconds": "86400",
        "interval_seconds": "3600",
        "keep": "1",
        "lock_until": "1d",
        "access": "read",
        "dialect": "minio",
    }
    site.queries = {
        "/access/user": {"name": NAME, "disabled": "true"},
        "/access/group": {"name": NAME, "disabled": "true"},
        "/buckets/quota": {"bucket": NAME, "bytes": "1000"},
        "/classes": {"class": "GLACIER", "profile": "1+2", "compression": "off"},
        "/limits": {"requests": "1000", "bytes": "none"},
        "/ranges/recover": {"id": "1", "accept_loss": "true"},
    }
    site.bodies = {
        "/access/policy": POLICY,
        "/backup/schedule": backups | {"keep": 7},
        "/targets/add": {"url": url},
        "/targets/update": {"max_events": 7},
        "/provision": {"file": "f", "inputs": {"file:f": base64.b64encode(b"buckets: [provisioned]").decode()}},
    }
    assert eventually(lambda: get(site, "/backup")["last"] and not get(site, "/backup")["running"], 60)


def state(site):
    def pick(value, *fields):
        return [value[field] for field in fields]

    return [
        *(get(site, path) for path in ("/access", "/log", "/classes", "/hosts/removals", "/targets", "/tenants")),
        get(site, f"/access/policy?name={NAME}"),
        get(site, f"/buckets/class?bucket={NAME}"),
        get(site, "/snapshots"),
        get(site, "/limits/all"),
        get(site, "/replication"),
        get(site, f"/ranges/bucket?bucket={NAME}"),
        [pick(bucket, "bucket", "quota") for bucket in get(site, "/buckets/usage")["buckets"]],
        [pick(key, "name", "enabled", "version") for key in get(site, "/kms/keys")["keys"]],
        [drive["state"] for drive in get(site, "/drives")["drives"]],
        pick(get(site, "/backup"), "schedule", "requested"),
        pick(get(site, "/rebalance"), "paused", "limit_bytes_per_second", "repair_share_percent"),
        pick(get(site, "/ranges"), "split_bytes", "split_operations"),
    ]


@pytest.fixture
def unchanged(site):
    before = state(site)
    yield
    assert state(site) == before


def call(site, route, extra="", body=None, as_stranger=False):
    """A request that is valid, but for `extra` in its query and for `body`."""
    path, changes = route["path"], route in CHANGES
    names = [one["name"] for one in route["parameters"] if one["required"]]
    names += [one["name"] for one in route["parameters"] if one["alternative"]][:1]
    query = {name: site.values.get(name, "hook" if path.startswith("/targets") else NAME) for name in names}
    if changes:
        query |= site.queries.get(path, {})
    if changes and body is None and path in site.bodies:
        body = json.dumps(site.bodies[path])
    request = (route["method"], f"{path}?{urllib.parse.urlencode(query)}&{extra}", body)
    return send(site.server.admin_port, *request) if as_stranger else send_locally(site.server, *request)


def assert_refused(response, words, route):
    assert response.status == 400 and words in response.json["error"], (route["path"], response.body)


def test_only_status_is_public_and_it_names_nothing(site, unchanged):
    public = []
    for route in ROUTES:
        response = call(site, route, as_stranger=True)
        assert response.status == (401 if route["access"] == "private" else 200), route["path"]
        assert NAME.encode() not in response.body, route["path"]
        public += [route["path"]] * (response.status == 200)
        for parameter in route["parameters"]:
            if parameter["needs"]:
                assert call(site, route, f"{parameter['name']}=true", as_stranger=True).status == 401
    # A route must not join these without a review of what it reveals.
    assert " ".join(public) == (
        "/health/live /health/ready /metrics /log /problems /cluster /capacity "
        "/hosts/removals /hosts/stops /hosts/versions "
        "/upgrade /drives /scrub /tasks /redundancy /classes /rebalance /recovery /kms"
    )


def test_a_problem_with_an_access_key_does_not_name_it(new_server):
    server = new_server().start()
    pair = json.dumps({"access_key": NAME, "secret_key": f"{NAME}-secret"})
    for target, body in (f"/access/user?name={NAME}", "{}"), (f"/access/key?user={NAME}", pair):
        assert send_locally(server, "POST", target, body).status == 200
    server.stop()
    (server.directories[0] / "seal-key").unlink()
    server.flags.append("--abandon-seal-key")
    server.start()
    assert eventually(lambda: b"earlier access keys" in send(server.admin_port, "GET", "/problems").body)
    for route in ROUTES:
        assert NAME.encode() not in send(server.admin_port, "GET", route["path"]).body, route["path"]
    assert eventually(lambda: f"lost with the seal key access_key={NAME}" in server.log())


def test_misspelled_repeated_and_invalid_parameters_are_refused(site, unchanged):
    for route in ROUTES:
        if route["ignores_query"]:
            assert route not in CHANGES and call(site, route, "forse=true").status == 200, route["path"]
            continue
        assert_refused(call(site, route, "forse=true"), "unknown parameter 'forse'", route)
        assert_refused(call(site, route, "%zz"), "malformed", route)
        for parameter in route["parameters"]:
            name = parameter["name"]
            value = "true" if parameter["type"] == "switch" else [*parameter["words"], "1"][0]
            assert_refused(call(site, route, f"{name}x={value}"), f"unknown parameter '{name}x'", route)
            assert_refused(call(site, route, f"{name}={value}&{name}={value}"), f"repeated parameter '{name}'", route)
            if parameter["type"] == "switch" or parameter["words"]:
                assert_refused(call(site, route, f"{name}=yes"), f"parameter '{name}'", route)
        if any(one["required"] or one["alternative"] for one in route["parameters"]):
            assert_refused(send_locally(site.server, route["method"], route["path"]), "parameter", route)


def test_misspelled_and_repeated_fields_are_refused(site, unchanged):
    for route in CHANGES:
        if route["takes_document"]:
            assert call(site, route, body=json.dumps(POLICY | {"forse": True})).status == 400
            continue
        body = json.dumps(site.bodies.get(route["path"], {}) | {"forse": True})
        assert_refused(call(site, route, body=body), "unknown field 'forse'", route)
        assert_refused(call(site, route, body="dry-run=true"), "request body", route)
        for name in route["fields"]:
            assert_refused(call(site, route, body=f'{{"{name}": 1, "{name}": 1}}'), f'"{name}"', route)


@pytest.mark.parametrize("spelling", ["dry-run", "dry_run"])
def test_a_dry_run_is_honoured_or_refused(site, unchanged, spelling):
    honoured = set()
    for route in CHANGES:
        response = call(site, route, f"{spelling}=true")
        if not {"dry-run", "dry_run"} & {parameter["name"] for parameter in route["parameters"]}:
            assert_refused(response, f"unknown parameter '{spelling}'", route)
        elif response.status not in (404, 409):  # a single host has no host or range to give up
            assert response.status == 200 and response.json["dry_run"], (route["path"], response.body)
            honoured.add(route["path"])
        assert_refused(call(site, route, spelling), "parameter 'dry", route)
        response = call(site, route, body=json.dumps(site.bodies.get(route["path"], {}) | {spelling: True}))
        assert response.json["dry_run"] if "dry_run" in route["fields"] else response.status == 400, route["path"]
    assert honoured >= {"/redundancy", "/classes", "/provision", "/snapshots/restore"}


def test_the_description_agrees_with_the_table():
    generated = subprocess.check_output([sys.executable, "-B", ROOT / "packaging/openapi.py", BINARY])
    assert json.loads(generated) == API, "edit node/admin/admin_routes.json, and run ./dev docs"
    for route in ROUTES:
        path = route["path"]
        operation = API["paths"][path][route["method"].lower()]
        assert ("security" in operation) == (route["access"] == "private"), path
        assert route["ignores_query"] or "400" in operation["responses"], path
        assert {
            one["name"]: (one.get("required", False), one["schema"].get("type") == "boolean")
            for one in operation.get("parameters", [])
        } == {one["name"]: (one["required"], one["type"] == "switch") for one in route["parameters"]}, path
        words = {one["name"]: one["words"] for one in route["parameters"]}
        for one in operation.get("parameters", []):
            assert one["schema"].get("enum", words[one["name"]]) == words[one["name"]], path
        assert ("requestBody" in operation) == bool(route["fields"] or route["takes_document"]), path
        if route["fields"]:
            schema = operation["requestBody"]["content"]["application/json"]["schema"]
            schema = API["components"]["schemas"].get(schema.get("$ref", "").rpartition("/")[2], schema)
            assert set(schema["properties"]) == set(route["fields"]), path


# --- misspelled names, and flags of other commands ---


def run_all(commands):
    """The results in order. Starting a process takes longer than any of these commands."""
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        return list(pool.map(lambda words: shale_admin(*words), commands))


def test_a_misspelled_name_creates_nothing_and_fails(site, unchanged):
    for query in ("disabled=true", "disabled=false", "detach=readonly", f"leave={NAME}", "groups=", "subjects="):
        response = send_locally(site.server, "POST", f"/access/user?name=alcie&{query}")
        assert response.status == 404 and "no such user" in response.json["error"], query
    for query in ("disabled=true", "disabled=false", "detach=readonly"):
        assert send_locally(site.server, "POST", f"/access/group?name=alcie&{query}").status == 404, query
    messages = {
        "user disable alcie": "no such user",
        "user enable alcie": "no such user",
        f"user groups alcie {NAME}": "no such user",
        "user subjects alcie pod": "no such user",
        f"user groups {NAME} alcie": "does not exist",
        f"user set {NAME} alcie": "does not exist",
        f"group set {NAME} alcie": "does not exist",
        **{f"{kind} remove alcie": "does not exist" for kind in ("user", "group", "policy", "key")},
        "key add alcie": "does not exist",
        **{f"kms key {verb} alcie": "alcie" for verb in ("rotate", "disable", "enable")},
        **{f"targets {verb} alcie": "status 404" for verb in ("update", "test", "purge", "remove")},
        "quota set alcie 1GiB": "no such bucket",
        "quota clear alcie": "no such bucket",
        **{f"limits set {kind} alcie 5 none": f"no such {kind}" for kind in ("bucket", "user")},
        "buckets class alcie GLACIER": "no such bucket",
        f"buckets class {NAME} ALCIE": "no such class",
        "classes reset ALCIE": "no such class",
    }
    results = run_all(["--address", f"127.0.0.1:{site.server.admin_port}", *words.split()] for words in messages)
    for done, message in zip(results, messages.values(), strict=True):
        assert done.returncode == 1 and message in done.stderr, done


def test_provisioning_creates_a_disabled_user(site, tmp_path):
    (tmp_path / "shale.yaml").write_text("users: {dormant: {disabled: true}}")
    done = shale_admin(
        "--address", f"127.0.0.1:{site.server.admin_port}", "provision", "apply", tmp_path / "shale.yaml"
    )
    assert done.returncode == 0, done
    assert [user["disabled"] for user in get(site, "/access")["users"] if user["name"] == "dormant"] == [True]


@pytest.mark.full
@pytest.mark.soak
def test_each_command_shows_its_own_flags_and_refuses_the_others(site, unchanged):
    commands = json.loads(subprocess.run([BINARY, "__describe"], capture_output=True, check=True).stdout)["children"]
    (actions,) = [command["actions"] for command in commands if command["name"] == "shale admin"]
    actions = [action for action in actions if "name" in action]
    previews, others = set(), {}
    texts = [done.stdout for done in run_all([*action["name"].split(), "--help"] for action in actions)]
    for action, text in zip(actions, texts, strict=True):
        assert text.startswith(f"usage: shale admin {action['name']} ") and "\n  --address " in text, text
        assert max(map(len, text.splitlines())) <= 80, text
        if "\n  --dry-run " in text and "\nCommands:\n" not in text:
            previews.add(action["name"])
            continue
        operands = [NAME for operand in action.get("operands", "").split() if not operand.startswith("[")]
        others[action["name"]] = [
            "--address",
            f"127.0.0.1:{site.server.admin_port}",
            *action["name"].split(),
            *operands,
            "--dry-run",
        ]
    for name, done in zip(others, run_all(others.values()), strict=True):
        assert done.returncode == 2 and f"'{name}' does not take --dry-run" in done.stderr, done
    assert previews == {
        *("redundancy set", "classes set", "classes reset", "hosts remove"),
        *("ranges recover", "ranges abandon", "provision apply", "restart", "snapshot restore", "site switch"),
        *("site promote", "site merge", "site resume", "site review"),
    }
    text = shale_admin("help", "user").stdout
    assert text == shale_admin("user", "--help").stdout and "user disable NAME" in text
    assert not any(word in text for word in ("--dry-run", "--subject", "SHALE_BACKUP", "drives"))
