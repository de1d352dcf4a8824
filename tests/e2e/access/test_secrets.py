"""No secret is in what a core dump holds, whoever gave it and whatever was signed with it."""

import base64
import contextlib
import datetime
import hashlib
import hmac
import http.client
import os
import pathlib
import re
import resource
import signal
import ssl
import subprocess

import pytest
from helpers import wire
from helpers.certificates import Authority
from helpers.https_server import HttpsServer
from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY
from helpers.wire import eventually, request

PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")


def dumped_memory(pid):
    """(name, bytes) of each mapping that the kernel writes to a core: readable, and not `dd` (proc_pid_smaps(5))."""
    entries = re.split(r"^(?=[0-9a-f]+-[0-9a-f]+ )", pathlib.Path(f"/proc/{pid}/smaps").read_text(), flags=re.M)
    with open(f"/proc/{pid}/mem", "rb", 0) as memory:
        for entry in filter(None, entries):
            start, end, rights, name = re.match(r"(\w+)-(\w+) (\S+) \S+ \S+ \S+ *(.*)", entry).groups()
            flags = re.search(r"^VmFlags:(.*)$", entry, re.M)[1].split()
            if "r" not in rights or "dd" in flags or "io" in flags or name.startswith(("[vvar", "[vsyscall")):
                continue
            yield name, read_range(memory, int(start, 16), int(end, 16))


def read_range(memory, at, end):
    """Pages that cannot be read, such as those of a file behind its end, are left out of a core, too."""
    data = b""
    while at < end:
        memory.seek(at)
        try:
            data += (piece := memory.read(end - at))
            at += len(piece)
        except OSError:
            at += PAGE_BYTES
    return data


def signing_key(secret):
    """Of today; what was signed with it is wanted to be in the region us-east-1."""
    day = datetime.datetime.now(datetime.UTC).strftime("%Y%m%d")
    key = b"AWS4" + secret.encode()
    for step in (day, "us-east-1", "s3", "aws4_request"):
        key = hmac.new(key, step.encode(), hashlib.sha256).digest()
    return key


def check(pid, access_key, secret, **others):
    wanted = {"secret": secret.encode(), "signing key": signing_key(secret)} | others
    found = []
    knows_the_user = False
    for name, data in dumped_memory(pid):
        found += [(what, name) for what, value in wanted.items() if value in data]
        knows_the_user |= access_key.encode() in data
    assert found == []
    assert knows_the_user, "this looks at the wrong memory"


def use(server):
    """Signed in every way."""
    s3 = server.client()
    for size in (5, 100_000, 3 << 20):
        s3.put_object(Bucket="bucket", Key=f"k{size}", Body=bytes(size))
        assert request(server, "PUT", "bucket", f"w{size}", body=bytes(size)).status == 200
    for version in ("s3", "s3v4"):
        client = server.client(signature_version=version)
        url = client.generate_presigned_url("get_object", Params={"Bucket": "bucket", "Key": "k5"})
        connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=20)
        connection.request("GET", url.removeprefix(server.url))
        assert connection.getresponse().read() == bytes(5)
        connection.close()


@contextlib.contextmanager
def upload_under_way(server):
    """One that signs its chunks, of which the first was taken."""
    pieces = [bytes(100_000), bytes(100_000)]
    path = wire.encode_path("bucket", "half")
    with wire.Connection(server) as connection:
        headers = {"host": connection.host, "x-amz-decoded-content-length": str(sum(map(len, pieces)))}
        headers = server.signer.sign("PUT", path, (), headers, wire.CHUNKS_SIGNED)
        body = server.signer.chunks(headers, pieces, None, None)
        connection.send(connection.head("PUT", path, headers | {"content-length": str(len(body))}) + body[:150_000])
        assert eventually(lambda: server.metrics()["shale_s3_requests_active"] == 1)
        yield
        connection.send(body[150_000:])
        assert connection.read_answer("PUT").status == 200


def test_a_given_secret(new_server):
    server = new_server(flags=["--reactors", "2"]).start()
    server.client().create_bucket(Bucket="bucket")
    basic = base64.b64encode(f"{ACCESS_KEY}:{SECRET_KEY}".encode())
    for _ in range(2):  # when it is new, and when it is found
        use(server)
        connection = http.client.HTTPConnection("127.0.0.1", server.admin_port, timeout=20)
        headers = {"X-Forwarded-For": "192.0.2.1", "Authorization": f"Basic {basic.decode()}"}
        connection.request("POST", "/scrub", headers=headers)
        assert connection.getresponse().status == 202
        connection.close()
        with upload_under_way(server):
            check(server.pid, ACCESS_KEY, SECRET_KEY, basic=basic)
        assert SECRET_KEY.encode() not in pathlib.Path(f"/proc/{server.pid}/environ").read_bytes()
        server.restart()


@contextlib.contextmanager
def without_credentials(*directories, **environment):
    """A server that nobody gave a pair, but for those in `environment`."""
    variables = {name: value for name, value in os.environ.items() if not name.startswith("SHALE_")} | environment
    command = [BINARY, "server", *directories, "--address", "127.0.0.1:0", "--admin-address", "127.0.0.1:0"]
    with subprocess.Popen(command, env=variables, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            yield process, b"ready\n" in iter(process.stdout.readline, b"")
        finally:
            process.terminate()


def test_a_secret_made_at_random(tmp_path):
    for _ in range(2):
        with without_credentials(tmp_path / "d") as (process, ready):
            assert ready
            lines = (tmp_path / "d/root-credentials").read_text().splitlines()
            pair = dict(line.split("=", 1) for line in lines)
            check(process.pid, pair["access_key"], pair["secret_key"])
        assert process.returncode == 0


def test_the_key_of_the_secrets_is_on_every_drive(tmp_path):
    drives = [tmp_path / f"d{number}" for number in range(3)]
    keys = [drive / "seal-key" for drive in drives]
    with without_credentials(*drives) as (_, ready):
        assert ready
        drives[2].rename(tmp_path / "old")  # the server may be making files there
        drives[2].mkdir()
        assert eventually(keys[2].exists)  # a new drive gets it, too
    pair = (drives[0] / "root-credentials").read_text()
    for key in keys[:2]:
        key.unlink()
    with without_credentials(*drives) as (_, ready):
        assert ready
        assert (drives[0] / "root-credentials").read_text() == pair
        assert len({key.read_bytes() for key in keys}) == 1
    for key in keys:
        key.unlink()
    root = {"SHALE_ROOT_USER": "operator", "SHALE_ROOT_PASSWORD": "a-new-password"}
    with without_credentials(*drives, **root) as (process, ready):
        assert not ready
        assert b"shale recover --from BACKUP" in process.stderr.read()
    with without_credentials("--abandon-seal-key", *drives) as (process, ready):
        assert not ready
        assert b"set new credentials with SHALE_ROOT_USER" in process.stderr.read()
    assert not any(key.exists() for key in keys)
    with without_credentials("--abandon-seal-key", *drives, **root) as (_, ready):
        assert ready


def test_a_key_of_another_node_does_not_replace_ours(tmp_path):
    ours, others = tmp_path / "ours", tmp_path / "others"
    for drive in (ours, others):
        with without_credentials(drive) as (_, ready):
            assert ready
    key = (ours / "seal-key").read_bytes()
    wrong = (others / "seal-key").read_bytes()
    (ours / "seal-key").write_bytes(wrong)
    with without_credentials(ours) as (process, ready):
        assert not ready
        assert b"--abandon-seal-key" in process.stderr.read()
    assert (ours / "seal-key").read_bytes() == wrong  # nothing was made up in its place
    (ours / "seal-key").write_bytes(key)
    with without_credentials(ours) as (_, ready):
        assert ready


def numbers_of(key):
    """The private numbers of a key file and the file itself, as memory may hold them."""
    text = subprocess.run(["openssl", "pkey", "-in", key, "-noout", "-text"], capture_output=True, check=True).stdout
    wanted = {"PEM": key.read_bytes().splitlines()[2]}
    names = "priv|privateExponent|prime1|prime2|exponent1|exponent2|coefficient"
    for name, digits in re.findall(rf"^({names}):\n((?: +[0-9a-f:]+\n)+)", text.decode(), re.M):
        number = bytes.fromhex(re.sub(r"[^0-9a-f]", "", digits)).lstrip(b"\0")
        wanted |= {name: number, f"{name}, lowest byte first": number[::-1]}
    return wanted


def shake_hands(server, version):
    context = server.context()
    context.minimum_version = context.maximum_version = version
    connection = http.client.HTTPSConnection("127.0.0.1", server.port, timeout=20, context=context)
    connection.request("GET", "/minio/health/live")
    assert connection.getresponse().status == 200
    connection.close()


def core_is_a_file():
    pattern = pathlib.Path("/proc/sys/kernel/core_pattern").read_text().strip()
    return re.fullmatch(r"[\w.%]+", pattern) and resource.getrlimit(resource.RLIMIT_CORE)[1] != 0


def core_of(server, folder):
    """What the kernel leaves of a server that aborts."""
    limits = resource.getrlimit(resource.RLIMIT_CORE)
    resource.prlimit(server.pid, resource.RLIMIT_CORE, (limits[1], limits[1]))
    before = set(folder.iterdir())
    server.process.send_signal(signal.SIGABRT)
    server.process.wait()
    server.process = None
    (core,) = set(folder.iterdir()) - before
    return core.read_bytes()


@pytest.mark.parametrize("kind, count", [("ec", 1), ("rsa", 6)])
def test_the_private_key_of_https(tmp_path, monkeypatch, kind, count):
    authority = Authority(tmp_path)
    pair = authority.give("one", 1, kind)
    server = HttpsServer(tmp_path, authority, pair, ["--reactors", "2"])
    wanted = numbers_of(pair[1])
    assert len(wanted) == 1 + 2 * count
    folder = tmp_path / "cores"
    folder.mkdir()
    monkeypatch.chdir(folder)
    server.start()
    try:
        for _ in range(10):
            shake_hands(server, ssl.TLSVersion.TLSv1_2)
            shake_hands(server, ssl.TLSVersion.TLSv1_3)
        check(server.pid, ACCESS_KEY, SECRET_KEY, **wanted)
        if core_is_a_file():
            core = core_of(server, folder)
            assert [what for what, value in wanted.items() if value in core] == []
            assert ACCESS_KEY.encode() in core
    finally:
        server.kill9()
