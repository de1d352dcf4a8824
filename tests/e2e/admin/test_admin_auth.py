"""Authentication, TLS and the audit log of the admin listener."""

import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import types

import pytest
from helpers.admin_api import ask, send_locally
from helpers.certificates import Authority
from helpers.clients import curl
from helpers.commands import shale_admin
from helpers.confinement import needs_root
from helpers.faulty_link import FaultyLink
from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY, SMALL_SEGMENTS, NotStarted, Server
from helpers.server import ROOT as REPOSITORY
from helpers.wire import basic, eventually

SERVICE, STRANGER, NOBODY = 4242, 4343, 65534
ROOT = basic(ACCESS_KEY, SECRET_KEY)
ROOT_VARIABLES = {"SHALE_ROOT_USER": ACCESS_KEY, "SHALE_ROOT_PASSWORD": SECRET_KEY}
PROTECTED = [
    ("GET", "/access"),
    ("GET", "/access/policy?name=readonly"),
    ("GET", "/where?bucket=photos&key=a"),
    ("GET", "/affected"),
    ("POST", "/access/user?name=mallory&policies=readwrite"),
    ("POST", "/access/group?name=mallory"),
    ("POST", "/access/policy?name=mallory"),
    ("POST", "/access/key?user=mallory"),
    ("POST", "/access/remove?user=mallory"),
    ("POST", "/drives/add?directory=relative"),
    ("POST", "/drives/drain?id=" + 32 * "0"),
    ("POST", "/drives/acknowledge?id=" + 32 * "0"),
    ("POST", "/drives/undrain?id=" + 32 * "0"),
    ("POST", "/scrub"),
    ("POST", "/log?level=error"),
]


def as_user(uid):
    return ["setpriv", f"--reuid={uid}", f"--regid={uid}", "--clear-groups"]


def status_for(uid, server, method, target, *options):
    command = [*as_user(uid), "curl", "-sS", "--noproxy", "*", "-o", os.devnull, "-w", "%{http_code}", "-X", method]
    url = f"http://127.0.0.1:{server.admin_port}{target}"
    return int(subprocess.run([*command, *options, url], capture_output=True, timeout=60, check=True).stdout)


def socket_name(port, address="127.0.0.1"):
    return f"shale/admin/{address}:{port}"


def on_socket(server):
    return "--abstract-unix-socket", socket_name(server.admin_port)


@contextlib.contextmanager
def tunnel_to(server):
    """Yields the port of a TCP tunnel that runs as the server's user, like `ssh -L` and `kubectl port-forward`."""
    with contextlib.closing(FaultyLink(server.admin_port)) as link:
        yield link.port


@contextlib.contextmanager
def taken_by(uid, name):
    """Yields a socket with this name. The kernel reports the user who calls `listen`."""
    with socket.socket(socket.AF_UNIX) as taken:
        taken.bind(f"\0{name}")
        script = f"import os, socket; os.setuid({uid}); socket.socket(fileno={taken.fileno()}).listen()"
        subprocess.run([sys.executable, "-c", script], pass_fds=[taken.fileno()], check=True)
        taken.setblocking(False)
        yield taken


def received_by(listener):
    received = b""
    with contextlib.suppress(BlockingIOError):
        while True:
            with listener.accept()[0] as connection:
                received += connection.recv(4096)
    return received


def user_names(server):
    return [user["name"] for user in json.loads(ask(server, "GET", "/access", Authorization=ROOT)[1])["users"]]


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("auth")
    server = Server(folder / "drive", folder / "server.log", ["--trusted-proxy", "127.0.0.1"]).start()
    yield server
    server.stop()


# --- local callers ---


@needs_root
def test_only_root_and_the_service_user_need_no_credentials(open_folder, new_server):
    server = new_server(open_folder / "drive")
    server.wrapper = as_user(SERVICE)
    server.start()
    for uid, way in ((STRANGER, on_socket(server)), (NOBODY, on_socket(server)), (0, ()), (SERVICE, ())):
        for method, target in PROTECTED:
            assert status_for(uid, server, method, target, *way) == 401, (uid, target)
        for target in ("/health/ready", "/metrics", "/cluster", "/drives", "/scrub", "/log"):
            assert status_for(uid, server, "GET", target, *way) == 200, (uid, target)
    assert user_names(server) == []
    assert status_for(SERVICE, server, "GET", "/access", *on_socket(server)) == 200

    address = ["--address", f"127.0.0.1:{server.admin_port}"]
    refused = shale_admin(*address, "user", "set", "ann", wrapper=as_user(STRANGER))
    assert refused.returncode == 1 and "root credentials or the key of a user" in refused.stderr
    for uid, variables, caller in (
        (0, {}, "uid:0"),
        (SERVICE, {}, f"uid:{SERVICE}"),
        (STRANGER, ROOT_VARIABLES, f"root:{ACCESS_KEY}"),
    ):
        assert shale_admin(*address, "user", "set", f"by-{uid}", wrapper=as_user(uid), **variables).returncode == 0
        record = re.compile(rf"admin: change caller={caller} source=127.0.0.1:\d+ status=200 .*name=by-{uid}")
        assert eventually(lambda record=record: record.search(server.log()))


@needs_root
def test_unmapped_users_are_not_mistaken_for_a_server_that_runs_as_nobody(new_server):
    server = new_server()
    server.wrapper = [shutil.which("unshare"), f"--map-user={NOBODY}", f"--map-group={NOBODY}"]
    if subprocess.run([*server.wrapper, "true"], check=False).returncode != 0:
        pytest.skip("user namespaces are not available")
    server.start()
    assert status_for(STRANGER, server, "GET", "/access", *on_socket(server)) == 401
    assert send_locally(server, "GET", "/access", headers={"Authorization": ROOT}).status == 200


def test_a_tunnel_does_not_lend_its_user_to_its_clients(node):
    with tunnel_to(node) as port:
        for method, target in PROTECTED:
            assert ask(node, method, target, port=port)[0] == 401, target
        assert "requires the root credentials" in shale_admin("--address", f":{port}", "user").stderr
        assert shale_admin("--address", f":{port}", "user", **ROOT_VARIABLES).returncode == 0
    assert "mallory" not in user_names(node)


@pytest.mark.parametrize(
    ("bound", "spellings"),
    [
        ("127.0.0.1", ["127.0.0.1", "localhost", "", "http://127.0.0.1"]),
        ("127.0.0.9", ["127.0.0.9"]),
        ("0.0.0.0", ["0.0.0.0", "127.0.0.9", "localhost"]),
        ("", ["", "127.0.0.9", "localhost"]),
    ],
)
def test_shale_admin_finds_the_socket_of_a_listener(tmp_path, bound, spellings):
    command = [BINARY, "server", tmp_path, "--address", "127.0.0.1:0", "--admin-address", f"{bound}:0"]
    with subprocess.Popen(command, env=SMALL_SEGMENTS, stdout=subprocess.PIPE, text=True) as server:
        try:
            port = next(line for line in server.stdout if line.startswith("admin: ")).strip().rpartition(":")[2]
            for spelling in spellings:
                done = shale_admin("--address", f"{spelling}:{port}", "user")
                assert done.returncode == 0, done
            if bound.startswith("127."):
                assert shale_admin("--address", f"127.0.0.10:{port}", "user").returncode == 3
        finally:
            server.terminate()


@needs_root
@pytest.mark.parametrize("bound", ["0.0.0.0", ""])
def test_shale_admin_finds_the_socket_by_each_address_of_its_host_and_by_no_other(tmp_path, bound):
    """The namespace has no route, and can bind addresses that it does not have, as for a floating IP."""
    script = "ip link set lo up; ip address add 192.0.2.1/32 dev lo; echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind"
    command = ["unshare", "--net", "sh", "-ec", f'{script}; exec "$@"', "sh", BINARY, "server", tmp_path]
    command += ["--admin-address", f"{bound}:9001"]
    with subprocess.Popen(command, env=os.environ | SMALL_SEGMENTS, stdout=subprocess.PIPE, text=True) as server:
        try:
            next(line for line in server.stdout if line.startswith("admin: "))
            inside = ["nsenter", f"--net=/proc/{server.pid}/ns/net"]
            for address, status in ("192.0.2.1:9001", 0), ("192.0.2.2:9001", 3):
                assert shale_admin("--address", address, "user", wrapper=inside).returncode == status
        finally:
            server.terminate()


@needs_root
def test_a_user_who_takes_the_name_of_the_socket_gains_nothing(open_folder, new_server):
    server = new_server(open_folder / "drive")
    server.wrapper = as_user(SERVICE)
    server.start().stop()
    address = ["--address", f":{server.admin_port}"]
    with taken_by(STRANGER, socket_name(server.admin_port)) as taken:
        assert shale_admin(*address, "user").returncode == 3
        server.start(ready=False)
        for uid in (0, SERVICE):
            assert shale_admin(*address, "user", "set", f"by-{uid}", wrapper=as_user(uid)).returncode == 0
        assert received_by(taken) == b""
    assert user_names(server) == ["by-0", f"by-{SERVICE}"]
    assert eventually(lambda: "another process has the name of the admin socket" in server.log())
    # Nor beside a listener that has no socket.
    with tunnel_to(server) as port, taken_by(STRANGER, socket_name(port)) as taken:
        assert "by-0" in shale_admin("--address", f":{port}", "user", **ROOT_VARIABLES).stdout
        assert received_by(taken) == b""


@needs_root
def test_a_waiting_command_sends_nothing_to_whoever_takes_the_name_later(new_server):
    server = new_server().start()
    with subprocess.Popen(
        [BINARY, "admin", "--address", f":{server.admin_port}", "drives", "--watch"], stdout=subprocess.PIPE
    ) as watch:
        assert watch.stdout.readline()
        watch.send_signal(signal.SIGSTOP)
        try:
            server.stop()
            with taken_by(STRANGER, socket_name(server.admin_port)) as taken:
                watch.send_signal(signal.SIGCONT)
                assert watch.wait(60) == 3
                assert received_by(taken) == b""
        finally:
            watch.kill()


def test_the_socket_needs_no_certificate(new_server, tmp_path):
    certificate, key = Authority(tmp_path).give("admin", 2)
    server = new_server(flags=["--admin-tls-cert", str(certificate), "--admin-tls-key", str(key)]).start()
    for scheme in ("", "https://"):
        assert shale_admin("--address", f"{scheme}127.0.0.1:{server.admin_port}", "user").returncode == 0


def test_a_refusal_reaches_a_local_client_that_is_still_sending(node):
    response = send_locally(node, "POST", "/access/policy?name=large", b" " * 500_000)
    assert response.status == 413 and b"exceeds" in response.body


# --- the audit log ---


def test_changes_are_logged_at_every_log_level_without_secrets(node):
    def log_has(text):
        return eventually(lambda: text in node.log())

    address = ["--address", f"127.0.0.1:{node.admin_port}"]
    assert shale_admin(*address, "log-level", "error").returncode == 0
    assert log_has('status=200 target="/log?level=error"')
    assert ask(node, "POST", "/access/user?name=ann", X_Forwarded_For="192.0.2.7", Authorization=ROOT)[0] == 200
    assert log_has(f'caller=root:{ACCESS_KEY} source=192.0.2.7:0 status=200 target="/access/user?name=ann"')

    assert ask(node, "POST", "/access/key?user=ann&secret_key=misplaced")[0] == 400
    assert log_has('target="/access/key?user=ann&secret_key=REDACTED"')
    key = json.loads(ask(node, "POST", "/access/key?user=ann")[1])
    assert log_has(f"key stored user=ann access_key={key['access_key']} ")
    assert ask(node, "POST", '/access/user?name="%0Aforged')[0] == 400
    assert log_has('status=400 target="/access/user?name=%22%0Aforged"')
    assert ask(node, "POST", f"/access/user?policies={450 * 'readonly,'}readonly&name=padded")[0] == 200
    assert log_has("&name=padded")

    assert shale_admin(*address, "log-level", "info").returncode == 0
    assert (
        ask(node, "GET", "/access", X_Forwarded_For="192.0.2.8", Authorization=basic(ACCESS_KEY, "guessed"))[0] == 401
    )
    assert log_has("wrong credentials rejected source=192.0.2.8:0")
    for secret in (SECRET_KEY, ROOT.split()[1], key["secret_key"], "misplaced", "guessed"):
        assert secret not in node.log()


# --- TLS and --admin-require-credentials ---


@pytest.fixture(scope="module")
def locked(tmp_path_factory):
    folder = tmp_path_factory.mktemp("locked")
    authority = Authority(folder)
    certificate, key = authority.give("admin", 2)
    flags = ["--admin-tls-cert", str(certificate), "--admin-tls-key", str(key), "--admin-require-credentials"]
    server = Server(folder / "drive", folder / "server.log", flags).start(ready=False)
    with tunnel_to(server) as port:  # or `shale admin` would use the socket
        yield types.SimpleNamespace(
            server=server, authority=authority, certificate=certificate, port=port, address=f"127.0.0.1:{port}"
        )
    server.stop()


def test_only_health_is_open_when_credentials_are_required(locked):
    def status(target, *arguments):
        return curl(f"https://{locked.address}{target}", "--cacert", locked.authority.certificate, *arguments)[0]

    assert status("/health/live") == status("/health/ready") == 200
    for target in ("/metrics", "/cluster", "/drives", "/scrub", "/log", "/access"):
        assert status(target) == 401, target
        assert status(target, "-u", f"{ACCESS_KEY}:{SECRET_KEY}") == 200, target
    assert status("/scrub", "-X", "POST") == status("/metrics", "-u", f"{ACCESS_KEY}:wrong") == 401
    assert ask(locked.server, "GET", "/health/live", port=locked.port)[0] == 400
    assert locked.server.admin("/access")[0] == 401


TOKEN = "0123456789abcdef" * 2


def test_the_metrics_token_reads_metrics_and_nothing_else(new_server):
    server = new_server(flags=["--admin-require-credentials"])
    server.environment = {"SHALE_METRICS_TOKEN": TOKEN}
    server.start()
    paths = json.loads((REPOSITORY / "docs/reference/admin-api.json").read_text())["paths"]
    routes = [(method.upper(), path) for path in paths for method in paths[path] if not path.startswith("/health/")]
    statuses = {route: ask(server, *route, Authorization=f"Bearer {TOKEN}")[0] for route in routes}
    assert {route: status for route, status in statuses.items() if status != 401} == {
        ("GET", path): 200 for path in ("/metrics", "/metrics/buckets", "/metrics/traffic")
    }
    for wrong in ("Bearer", f"Bearer {TOKEN[:-1]}", f"Bearer {TOKEN[:-1]}0", f"Bearer {TOKEN}0", f"Basic {TOKEN}"):
        assert ask(server, "GET", "/metrics", Authorization=wrong)[0] == 401, wrong
    assert TOKEN not in server.log()


def test_the_metrics_token_needs_no_quorum(new_cluster):
    cluster = new_cluster(3)
    first, *others = cluster.hosts
    first.flags.append("--admin-require-credentials")
    first.environment |= {"SHALE_METRICS_TOKEN": TOKEN}
    cluster.start()
    for host in others:
        host.kill9()
    status, text = ask(first, "GET", "/metrics", Authorization=f"Bearer {TOKEN}")
    assert status == 200 and "shale_meta_leader" in text


@pytest.mark.parametrize("token", [TOKEN[1:], TOKEN * 9, f"{TOKEN} {TOKEN}"])
def test_an_unfit_metrics_token_is_refused(new_server, token):
    server = new_server()
    server.environment = {"SHALE_METRICS_TOKEN": token}
    with pytest.raises(NotStarted, match="cannot use SHALE_METRICS_TOKEN"):
        server.start()
    assert token not in server.log()


def test_shale_admin_uses_tls_and_credentials(locked, tmp_path):
    ca = ["--address", locked.address, "--ca", locked.authority.certificate]
    assert "shale_fibers" in shale_admin(*ca, "metrics", **ROOT_VARIABLES).stdout
    assert "requires the root credentials" in shale_admin(*ca, "metrics").stderr
    file = tmp_path / "root-credentials"
    file.write_text(f"access_key={ACCESS_KEY}\nsecret_key={SECRET_KEY}\n")
    url = f"https://localhost:{locked.port}"
    done = shale_admin("--address", url, "--credentials", file, "user", "set", "ann", SHALE_ADMIN_CA=ca[-1])
    assert done.returncode == 0, done
    # With the server's environment, as in a container's health check.
    inside = {"SHALE_ADMIN_ADDRESS": f":{locked.port}", "SHALE_ADMIN_TLS_CERT": locked.certificate}
    assert shale_admin("ready", **inside).stdout == "ready\n"
    for flag in ("--ca", "--credentials"):
        done = shale_admin("--address", url, flag, tmp_path / "missing", "status")
        assert done.returncode == 2 and "missing" in done.stderr


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("\ufeff# root\r\nexport access_key = {}\r\nsecret_key={} \r\n", None),
        ('access_key="{}"\nsecret_key="{}"\n', "line 1 has quotes with the value of access_key"),
        ("\naccess_key={}\nsecret_key='{}'\n", "line 3 has quotes with the value of secret_key"),
        ("access_key={}\nsecret_key={} # new\n", "line 2 has a comment"),
        ("access_key={}\nsecret_key=old\nsecret_key={}\n", "line 3 repeats secret_key"),
        ("access_key={}\nsecret_key=\n{}\n", "line 2 has no value for secret_key"),
    ],
)
def test_a_credentials_file_works_or_names_its_faulty_line(locked, tmp_path, text, cause):
    file = tmp_path / "credentials"
    file.write_text(text.format(ACCESS_KEY, SECRET_KEY))
    done = shale_admin("--address", locked.address, "--ca", locked.authority.certificate, "--credentials", file, "user")
    assert done.returncode == (2 if cause else 0), done
    assert (cause or "") in done.stderr and SECRET_KEY not in done.stderr


def test_shale_admin_rejects_a_certificate_that_it_cannot_verify(locked, tmp_path):
    other = Authority(tmp_path)
    for arguments, variables in (
        ([f"https://{locked.address}"], {}),
        ([locked.address, "--ca", other.certificate], {}),
        ([locked.address], {"SHALE_ADMIN_TLS_CERT": other.give("other", 2)[0]}),
        # --ca replaces the system's authorities.
        ([locked.address, "--ca", other.certificate], {"SSL_CERT_FILE": locked.authority.certificate}),
        # The same listener under a name that is not in its certificate.
        ([f"[::ffff:127.0.0.1]:{locked.port}", "--ca", locked.authority.certificate], {}),
    ):
        done = shale_admin("--address", *arguments, "live", **variables)
        assert done.returncode == 3 and "cannot establish TLS" in done.stderr, done


def test_shale_admin_says_that_the_listener_needs_tls(locked):
    for command in ("status", "live"):
        done = shale_admin("--address", locked.address, command)
        assert done.returncode == 3 and "pass --ca FILE" in done.stderr and "<" not in done.stderr, done


def test_shale_admin_ignores_the_settings_of_curl(locked, tmp_path):
    (tmp_path / ".netrc").write_text(f"default login {ACCESS_KEY} password {SECRET_KEY}\n")
    (tmp_path / ".curlrc").write_text(f"netrc\nproxy = {locked.address}\n")
    variables = {"HOME": tmp_path, "ALL_PROXY": locked.address, "SSL_CERT_FILE": locked.authority.certificate}
    done = shale_admin("--address", f"https://{locked.address}", "metrics", **variables)
    assert "requires the root credentials or the key of a user with admin rights" in done.stderr
    assert "has no port" in shale_admin("--address", "127.0.0.1", "live").stderr


@pytest.mark.parametrize("address", ["127.0.0.1:65536", "http://127.0.0.1:port", "[::1]:99999"])
def test_a_bad_port_is_a_usage_error(address):
    done = shale_admin("--address", address, "live")
    assert done.returncode == 2 and "the port must be a number" in done.stderr, done


def test_sighup_reloads_the_admin_certificate(locked):
    locked.authority.give("admin", 3)
    locked.server.process.send_signal(signal.SIGHUP)
    pinned = {"SHALE_ADMIN_ADDRESS": locked.address, "SHALE_ADMIN_TLS_CERT": locked.certificate}
    assert eventually(lambda: shale_admin("live", **pinned).returncode == 0)
