"""Memory, start time, full disks, and directories that are not to be touched."""

import contextlib
import os
import random
import shutil
import signal
import socket
import struct
import subprocess
import time

import pytest
from helpers import wire
from helpers.proxies import reserved_port
from helpers.server import BINARY, NotStarted, Server
from helpers.wire import Connection, encode_path, eventually, receive_stream, request

MIB = 1 << 20
MEMORY_SPREAD_KIB_MAX = 16 << 10
READ_AHEAD_KIB_MAX = 32 << 10
PIECE = random.Random(1).randbytes(MIB)
SUPERBLOCK_COPIES = 4
SUPERBLOCK_COPY_BYTES = 32 << 10


# Memory


def peaks_kib(server, mebibytes):
    """VmHWM of a fresh server after one PUT of that size, and after one GET of it."""
    server.start()
    assert request(server, "PUT", "bucket").status == 200
    with Connection(server, timeout=300) as connection:
        headers = {"content-length": str(mebibytes * MIB)}
        body = (PIECE for _ in range(mebibytes))
        answer = connection.request("PUT", encode_path("bucket", "k"), (), headers, body, wire.UNSIGNED)
        assert answer.status == 200, answer
    put_peak = server.status_kib("VmHWM")
    received = 0

    def take(piece):
        nonlocal received
        received += len(piece)

    assert receive_stream(server, "bucket", "k", take) == 200
    assert received == mebibytes * MIB
    get_peak = server.status_kib("VmHWM")
    assert request(server, "DELETE", "bucket", "k").status == 204
    server.stop()
    return put_peak, get_peak


def check_memory(new_server, large_mib):
    """A GET is no baseline, because it reads far ahead only if the drive happens to stall."""
    small, _ = peaks_kib(new_server(), 64)
    put, get = peaks_kib(new_server(), large_mib)
    print(f"PUT of 64 MiB: {small} KiB; PUT of {large_mib} MiB: {put} KiB; its GET: {get} KiB")
    assert put - small <= MEMORY_SPREAD_KIB_MAX
    assert get - small <= MEMORY_SPREAD_KIB_MAX + READ_AHEAD_KIB_MAX


@pytest.mark.alone
def test_memory_does_not_grow_with_the_object(new_server):
    check_memory(new_server, 1024)


@pytest.mark.alone
@pytest.mark.parametrize("busy", [False, True])
def test_memory_goes_back_after_a_rush(new_server, busy):
    """A thousand clients that ask for much and read nothing; when they are gone so is their memory."""
    server = new_server(flags=["--source-connections", "2000"]).start()
    assert request(server, "PUT", "bucket").status == 200
    assert request(server, "PUT", "bucket", "k", body=PIECE).status == 200
    before = server.status_kib("VmRSS")
    with contextlib.ExitStack() as others, contextlib.ExitStack() as rush:
        if busy:
            load = others.enter_context(server.bench(operations="list", connections=16, seconds=150))
            others.callback(load.kill)
            listed = 'shale_s3_requests_total{operation="ListObjectsV2",code="OK"}'
            assert eventually(lambda: server.metrics().get(listed, 0) > 1000, 60), "no load"
        for _ in range(1000):
            connection = rush.enter_context(Connection(server))
            head, _ = connection.signed_head("GET", encode_path("bucket", "k"))
            connection.send(head)
        assert eventually(lambda: server.status_kib("VmRSS") > before + (64 << 10)), "no rush"
        rush.close()
        left = before + (24 << 10)
        gone = eventually(lambda: server.status_kib("VmRSS") < left, 120 if busy else 60, 0.5)
        assert gone, server.status_kib("VmRSS") - before
        assert not busy or load.poll() is None


@pytest.mark.alone
@pytest.mark.full
def test_memory_of_the_largest_put(new_server):
    check_memory(new_server, 5120)


# Start


@pytest.mark.alone
def test_ready_within_a_second(new_server):
    """One start in ten is enough: other processes of the machine may be in the way."""
    times = [10]
    while min(times) >= 1 and len(times) <= 10:
        server = new_server()
        server.small_segments = False
        started = time.monotonic()
        server.start()
        times.append(time.monotonic() - started)
        server.stop()
    assert min(times) < 1, times


def test_health_and_metrics(server):
    assert server.admin("/health/live") == (200, "live\n")
    assert server.admin("/health/ready") == (200, "ready\n")
    assert server.admin("/none")[0] == 404
    request(server, "GET")
    metrics = server.metrics()
    for name in ("shale_fibers", "shale_pool_used_bytes", "shale_s3_requests_active"):
        assert name in metrics, name
    counted = [name for name in metrics if name.startswith("shale_s3_requests_total{") and "ListBuckets" in name]
    assert counted and metrics[counted[0]] >= 1


def test_credentials_are_made_once(tmp_path):
    """Without SHALE_ROOT_*: random ones in a 0600 file, the same at the next start."""
    drive = tmp_path / "drive"
    drive.mkdir()
    seen = []
    for _ in range(2):
        environment = {n: v for n, v in os.environ.items() if not n.startswith("SHALE_")}
        process = subprocess.Popen(
            [BINARY, "server", drive, "--address", "127.0.0.1:0", "--admin-address", "127.0.0.1:0"],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, env=environment,
        )  # fmt: skip
        lines = {}
        for line in process.stdout:
            name, _, value = line.strip().partition(": ")
            lines[name] = value
            if name == "ready":
                break
        path = lines["secret key"].removeprefix("in ")
        assert os.stat(path).st_mode & 0o777 == 0o600
        seen.append((lines["access key"], open(path).read()))
        assert lines["access key"] in seen[-1][1]
        secret = seen[-1][1].split("secret_key=")[1].strip()
        server = Server(drive, tmp_path / "log")
        server.port = int(lines["s3"].rsplit(":", 1)[1])
        signer = wire.Signer(lines["access key"], secret)
        assert request(server, "GET", signer=signer).status == 200
        process.terminate()
        assert process.wait(40) == 0
    assert seen[0] == seen[1]


# File descriptors


def test_more_clients_than_descriptors(new_server):
    """They wait, drives and health checks go on, and when the crowd leaves all is as before."""
    server = new_server(flags=["--reactors", "1"])
    server.wrapper = ["prlimit", "--nofile=200:200"]
    server.start()
    assert request(server, "PUT", "bucket").status == 200
    with Connection(server) as early, contextlib.ExitStack() as crowd:
        assert early.request("PUT", encode_path("bucket", "k"), body=b"x").status == 200
        for _ in range(300):
            crowd.enter_context(socket.create_connection(("127.0.0.1", server.port)))
        assert eventually(lambda: server.admin("/health/ready")[0] == 503)
        body = PIECE * 4
        assert early.request("PUT", encode_path("bucket", "k"), body=body, payload=wire.UNSIGNED).status == 200
        crowd.close()
        assert eventually(server.is_ready)
        assert request(server, "GET", "bucket", "k").body == body
    server.stop()


@pytest.mark.parametrize("limit", [17 + 5 * 2 + 17, 100], ids=["minimum", "low"])
def test_clients_cannot_take_reserved_descriptors(new_server, limit):
    with reserved_port() as console_port:
        server = new_server(flags=["--reactors", "2", "--console-address", f"127.0.0.1:{console_port}"])
    server.wrapper = ["prlimit", f"--nofile={limit}:{limit}"]
    server.start()
    with Connection(server) as early, contextlib.ExitStack() as crowd:
        assert early.request("PUT", encode_path("bucket")).status == 200
        for port in [server.port, console_port] * 75:
            crowd.enter_context(socket.create_connection(("127.0.0.1", port)))

        def listeners_are_full():
            metrics = server.metrics()
            return metrics['shale_http_full{server="s3"}'] == 2 and metrics['shale_http_full{server="console"}'] == 1

        assert eventually(listeners_are_full)
        assert early.request("PUT", encode_path("bucket", "k"), body=PIECE, payload=wire.UNSIGNED).status == 200
        assert early.request("GET", encode_path("bucket", "k")).body == PIECE
        assert server.admin("/health/live")[0] == 200
        assert len(os.listdir(f"/proc/{server.pid}/fd")) < limit
    assert eventually(server.is_ready)
    server.stop()


# Requests


def test_an_oversized_request_names_the_limit(new_server):
    def head(target="/", values=()):
        lines = "".join(f"x{number}: {value}\r\n" for number, value in enumerate(values))
        return f"GET {target} HTTP/1.1\r\nHost: a\r\n{lines}\r\n".encode()

    def query(count):
        return "/?" + "&".join(f"p{number}=1" for number in range(count))

    too_large = "RequestHeaderSectionTooLarge", "Your request header section exceeds the maximum allowed size."
    bad_uri = "InvalidURI", "Couldn't parse the specified URI."
    filler = ["a" * 8000] * 4
    room = 32768 - len(head(values=[*filler, ""]))
    cases = [  # what the Detail names, the code and message, the largest accepted request, and the smallest refused one
        ("target exceeds the limit of 8192 bytes", bad_uri, head("/?a=" + "a" * 8188), head("/?a=" + "a" * 8189)),
        ("line exceeds the limit of 8192 bytes", too_large, head(values=["a" * 8186]), head(values=["a" * 8187])),
        ("100 headers", too_large, head(values="a" * 99), head(values="a" * 100)),
        ("100 headers", too_large, head(values="a" * 99), head(values="a" * 2000)),
        ("32768 bytes", too_large, head(values=[*filler, "a" * room]), head(values=[*filler, "a" * (room + 1)])),
    ]
    server = new_server().start()

    def send(data):
        with Connection(server) as connection:
            connection.send(data)
            return connection.read_answer()

    for detail, error, accepted, refused in cases:
        assert send(accepted).code == "AccessDenied", detail
        response = send(refused)
        assert (response.status, response.code, response.text("Message")) == (400, *error)
        assert detail in response.text("Detail")
    assert send(head(query(128))).code == "AccessDenied"
    response = send(head(query(129)))
    assert (response.code, response.text("Message")) == ("InvalidArgument", "The query has more than 128 parameters.")


# Space


def test_a_full_disk(loop_disk, tmp_path):
    disk = loop_disk(1536)
    drive = disk.mount_point / "drive"
    drive.mkdir()
    server = Server(drive, tmp_path / "server.log", ["--log-level", "debug"]).start()
    try:
        fill_and_empty(server)
    finally:
        server.kill9()


def fill_and_empty(server):
    body = PIECE * 16
    assert request(server, "PUT", "bucket").status == 200
    keys = []
    with Connection(server, timeout=120) as connection:
        while True:
            key = f"k{len(keys):03}"
            answer = connection.request("PUT", encode_path("bucket", key), body=body, payload=wire.UNSIGNED)
            if answer.status != 200:
                break
            keys.append(key)
            assert len(keys) < 200, "the disk is never full"
    assert (answer.status, answer.code) == (507, "InsufficientStorage"), answer
    assert len(keys) >= 20, "refused long before the disk was full"
    assert server.is_ready()
    listed = request(server, "GET", "bucket", query=[("list-type", "2")]).all("Contents/Key")
    assert listed == keys, "the refused one is not there"
    assert request(server, "GET", "bucket", keys[-1]).body == body
    for key in keys[: len(keys) // 2]:
        assert request(server, "DELETE", "bucket", key).status == 204
    assert eventually(
        lambda: request(server, "PUT", "bucket", "again", body=body, payload=wire.UNSIGNED).status == 200, 40, 0.5
    ), "space does not come back"
    assert request(server, "GET", "bucket", "again").body == body
    assert request(server, "GET", "bucket", keys[-1]).body == body
    server.restart()
    assert request(server, "GET", "bucket", "again").body == body
    for key in request(server, "GET", "bucket", query=[("list-type", "2")]).all("Contents/Key"):
        assert request(server, "GET", "bucket", key).body == body
    server.stop()


@pytest.mark.parametrize("kind", ["ext4", "btrfs"])
def test_a_full_disk_at_a_restart(loop_disk, tmp_path, kind):
    """Filled by somebody else while it was down: it starts, reads and deletes."""
    disk = loop_disk(1536, kind)
    drive = disk.mount_point / "drive"
    drive.mkdir()
    server = Server(drive, tmp_path / "server.log", ["--log-level", "debug"]).start()
    try:
        assert request(server, "PUT", "bucket").status == 200
        assert request(server, "PUT", "bucket", "k", body=PIECE * 4).status == 200
        server.stop()
        with open(disk.mount_point / "filler", "wb") as filler:
            try:
                while True:
                    filler.write(PIECE)
                    filler.flush()
            except OSError:
                pass
        server.start()
        assert request(server, "GET", "bucket", "k").body == PIECE * 4
        answer = request(server, "PUT", "bucket", "new", body=PIECE * 4)
        assert (answer.status, answer.code) == (507, "InsufficientStorage"), answer
        assert request(server, "DELETE", "bucket", "k").status == 204
        (disk.mount_point / "filler").unlink()
        assert eventually(lambda: request(server, "PUT", "bucket", "new", body=PIECE * 4).status == 200, 40, 0.5)
        server.stop()
    finally:
        server.kill9()


def test_a_drive_that_is_too_small(loop_disk, tmp_path):
    disk = loop_disk(32)
    drive = disk.mount_point / "drive"
    drive.mkdir()
    check_refused(Server(drive, tmp_path / "server.log"), "too small")


# Directories that are refused


def check_refused(server, *words):
    """It ends with status 1 and says why, in one of `words`; nothing was printed as ready."""
    with pytest.raises(NotStarted):
        server.start()
    assert server.exit_status == 1
    assert any(word in server.log() for word in words), server.log()


def used_drive(new_server, folder):
    """A stopped server's directory with an object in it."""
    folder.mkdir()
    server = new_server(folder).start()
    assert request(server, "PUT", "bucket").status == 200
    assert request(server, "PUT", "bucket", "k", body=b"x").status == 200
    server.stop()
    return server


def test_a_directory_of_something_else(new_server, tmp_path):
    folder = tmp_path / "home"
    folder.mkdir()
    (folder / "letter.txt").write_text("dear ...")
    check_refused(new_server(folder), "do not belong to Shale")
    assert [path.name for path in folder.iterdir()] == ["letter.txt"]


def test_a_directory_that_is_missing_or_a_file(new_server, tmp_path):
    server = new_server(tmp_path / "missing")
    try:
        server.start()  # making it is as good as refusing it
        server.stop()
    except NotStarted:
        assert "missing" in server.log()
    (tmp_path / "file").write_text("")
    check_refused(new_server(tmp_path / "file"), "file")


def test_a_directory_in_use(new_server, tmp_path):
    folder = tmp_path / "drive"
    folder.mkdir()
    first = new_server(folder).start()
    check_refused(new_server(folder), "lock", "in use", "another")
    assert request(first, "GET").status == 200


def superblock_of(drive):
    found = [path for path in drive.iterdir() if path.name.startswith("superblock")]
    assert len(found) == 1, list(drive.iterdir())
    return found[0]


def test_a_later_version(new_server, tmp_path):
    server = used_drive(new_server, tmp_path / "drive")
    path = superblock_of(tmp_path / "drive")
    data = bytearray(path.read_bytes())
    for copy in range(SUPERBLOCK_COPIES):
        at = copy * SUPERBLOCK_COPY_BYTES
        struct.pack_into("<II", data, at + 8, 0, 99)  # CRC, version
        crc = wire.crc32c(bytes(data[at : at + SUPERBLOCK_COPY_BYTES]))
        struct.pack_into("<I", data, at + 8, crc)
    path.write_bytes(data)
    check_refused(server, "version")


def test_metadata_of_another_cluster(new_server, tmp_path):
    one = used_drive(new_server, tmp_path / "one")
    used_drive(new_server, tmp_path / "two")
    shutil.rmtree(tmp_path / "one" / "meta")
    shutil.copytree(tmp_path / "two" / "meta", tmp_path / "one" / "meta")
    check_refused(one, "cluster", "replica", "belongs", "mismatch", "another")


def test_segments_of_another_cluster(new_server, tmp_path):
    """Two directories of two clusters are not one node."""
    used_drive(new_server, tmp_path / "one")
    used_drive(new_server, tmp_path / "two")
    check_refused(new_server([tmp_path / "one", tmp_path / "two"]), "belongs to a different cluster")


def test_missing_metadata_is_not_made_anew(new_server, tmp_path):
    server = used_drive(new_server, tmp_path / "drive")
    shutil.move(tmp_path / "drive" / "meta", tmp_path / "kept")
    check_refused(server, "missing")
    shutil.move(tmp_path / "kept", tmp_path / "drive" / "meta")
    server.start()
    assert request(server, "GET", "bucket", "k").body == b"x"
    server.stop()


BAD_FLAGS = {
    "unknown": (["--no-such-flag"], "no-such-flag"),
    "no value": (["--region"], "region"),
    "no number": (["--reactors", "many"], "reactors"),
    "zero reactors": (["--reactors", "0"], "reactors"),
    "no such way": (["--io", "epoll"], "auto, uring or threads"),
    "too little cache": (["--cache-memory", "1"], "cache-memory"),
    "too little memory": (["--body-memory", "1"], "body-memory"),
    "log level": (["--log-level", "loud"], "log-level"),
}


@pytest.mark.parametrize("case", BAD_FLAGS)
def test_bad_flags(new_server, case):
    flags, word = BAD_FLAGS[case]
    server = new_server(flags=flags)
    with pytest.raises(NotStarted):
        server.start()
    assert server.exit_status not in (0, None) and word in server.log()


def test_an_address_in_use(new_server):
    first = new_server().start()
    second = new_server()
    second.port = first.port
    check_refused(second, str(first.port), "in use")
    assert request(first, "GET").status == 200


@pytest.mark.parametrize("reactors", [1, 3])
def test_any_number_of_reactors(new_server, reactors):
    server = new_server(flags=["--reactors", str(reactors)]).start()
    assert request(server, "PUT", "bucket").status == 200
    for index in range(12):  # connections spread over the reactors
        assert request(server, "PUT", "bucket", f"k{index}", body=PIECE).status == 200
    for index in range(12):
        assert request(server, "GET", "bucket", f"k{index}").body == PIECE
    server.stop()


def test_a_stop_lets_a_request_end(new_server):
    """SIGTERM in the middle of a PUT: the answer still comes, and the object is there afterwards."""
    server = new_server().start()
    assert request(server, "PUT", "bucket").status == 200
    with Connection(server) as connection:
        head, _ = connection.signed_head("PUT", encode_path("bucket", "k"), headers={"content-length": str(2 * MIB)})
        connection.send(head + PIECE)
        assert eventually(lambda: server.metrics()["shale_s3_requests_active"] >= 1)
        server.process.send_signal(signal.SIGTERM)
        time.sleep(0.2)
        connection.send(PIECE)
        assert connection.read_answer("PUT").status == 200
    assert server.process.wait(40) == 0
    server.process = None
    server.start()
    assert request(server, "GET", "bucket", "k").body == PIECE * 2
    server.stop()
