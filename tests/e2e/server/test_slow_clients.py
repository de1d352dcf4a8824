"""Slow and paused clients hold little memory, so the same user's next request is served."""

import contextlib
import functools
import http.client
import json
import pathlib
import resource
import shutil
import ssl
import subprocess
import time

import pytest
from helpers.bodies import incompressible, mixed
from helpers.certificates import Authority
from helpers.drives import wait_until_whole
from helpers.replicating import admin
from helpers.server import BINARY
from helpers.wire import Connection, encode_path, eventually, request

KIB, MIB = 1 << 10, 1 << 20
CROWD = 1000
SSE = {"x-amz-server-side-encryption": "AES256"}


def start(new_server, tmp_path, memory_mib):
    server = new_server([tmp_path / f"drive-{number}" for number in range(6)], ["--memory", str(memory_mib)]).start()
    assert request(server, "PUT", "bucket").status == 200
    return server


def begin(stack, server, method, key, headers, tls=None):
    connection = stack.enter_context(Connection(server, tls=tls))
    connection.send(connection.signed_head(method, encode_path("bucket", key), headers=headers)[0])
    return connection


def socket_queues(server):
    """The bytes in each of the server's sockets, in each direction."""
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
    # The kernel repeats rows if other sockets come and go meanwhile.
    by_client = {row[2]: row[4] for row in rows if row[1] == f"0100007F:{server.port:04X}"}
    return [int(one, 16) for queues in by_client.values() for one in queues.split(":")]


def queued_bytes(server):
    return sum(socket_queues(server))


def assert_fits(server, memory_mib):
    used = server.status_kib("VmHWM") * KIB + queued_bytes(server)
    print(f"process and sockets: {used // MIB} MiB")
    if "san.so" not in pathlib.Path(f"/proc/{server.pid}/maps").read_text():  # sanitizers need far more
        assert used <= memory_mib * MIB


@pytest.mark.parametrize(
    ("kind", "headers"),
    [(incompressible, {}), (incompressible, SSE), (mixed, {})],
    ids=["plain", "encrypted", "compressed"],
)
def test_paused_downloads_release_their_buffers_and_resume(new_server, tmp_path, kind, headers):
    server, body, count = start(new_server, tmp_path, 256), kind(3 * MIB), 120
    assert request(server, "PUT", "bucket", "key", (), headers, body).status == 200
    offsets = [number * 9973 for number in range(count)]
    with contextlib.ExitStack() as stack:
        connections = [begin(stack, server, "GET", "key", {"range": f"bytes={offset}-"}) for offset in offsets]
        responses = [http.client.HTTPResponse(connection.reader) for connection in connections]
        for response in responses:
            response.begin()
            assert response.status == 206
        assert 0 < queued_bytes(server) <= count * 256 * KIB
        assert server.metrics()["shale_pool_reserved_bytes"] <= 48 * MIB
        assert_fits(server, 256)
        assert request(server, "GET", "bucket", "key").body == body
        assert all(response.read() == body[offset:] for response, offset in zip(responses, offsets, strict=True))
    assert eventually(lambda: server.metrics()["shale_pool_reserved_bytes"] == 0)


def test_long_socket_queues_have_a_share_of_the_budget(new_server, tmp_path, noise):
    server, share = start(new_server, tmp_path, 256), 4
    assert request(server, "PUT", "bucket", "key", body=noise[: 3 * MIB]).status == 200

    def count_long_queues():
        return sum(one > MIB // 2 for one in socket_queues(server))

    for _ in range(2):  # the share returns
        with contextlib.ExitStack() as stack:
            for _ in range(3 * share):
                assert begin(stack, server, "GET", "key", {}).reader.read(1)
            assert eventually(lambda: count_long_queues() >= share)
            assert request(server, "GET", "bucket", "key").body == noise[: 3 * MIB]
            assert eventually(lambda: count_long_queues() == share)  # bytes in flight count too
        assert eventually(lambda: server.metrics()["shale_pool_reserved_bytes"] == 0 and not any(socket_queues(server)))


def await_admission(server, count):
    def are_admitted():
        metrics = server.metrics()
        return metrics["shale_s3_requests_active"] == count and metrics["shale_pool_waiting_requests"] == 0

    assert eventually(are_admitted, 25)


# All handshakes must be done before the server gives up on the first client.
@pytest.fixture(params=["http", pytest.param("https", marks=[pytest.mark.full, pytest.mark.alone])])
def crowded(request, new_server, tmp_path):
    """A server with 1 GiB, and the TLS context of its clients. They all have one address."""
    descriptors_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors_max, descriptors_max))
    flags, tls = ["--memory", "1024", "--reactors", "1", "--source-connections", "2000"], None
    if request.param == "https":
        authority = Authority(tmp_path)
        certificate, key = authority.give("s3", 1)
        flags += ["--tls-cert", str(certificate), "--tls-key", str(key)]
        tls = ssl.create_default_context(cafile=authority.certificate)
    return new_server([tmp_path / f"drive-{number}" for number in range(6)], flags).start(), tls


def write_and_read(server, tls, body):
    with Connection(server, tls=tls) as connection:
        assert connection.request("PUT", "/bucket").status in (200, 409)
        assert connection.request("PUT", "/bucket/key", body=body).status == 200
        assert connection.request("GET", "/bucket/key").body == body
    assert server.metrics()["shale_pool_refusal_timestamp_seconds"] == 0


@pytest.mark.parametrize("size", [64 * KIB, 300 * KIB])
def test_a_thousand_slow_uploads_keep_nobody_out(crowded, noise, size):
    (server, tls), body, sent_bytes = crowded, noise[:size], 60 * KIB
    write_and_read(server, tls, body)
    with contextlib.ExitStack() as stack:
        headers = {"content-length": str(len(body))}
        uploads = [begin(stack, server, "PUT", str(number), headers, tls) for number in range(CROWD)]
        await_admission(server, CROWD)
        for upload in uploads:
            upload.send(body[:sent_bytes])
        write_and_read(server, tls, body)
        write_and_read(server, tls, noise[: 2 * MIB])
        await_admission(server, CROWD)
        assert_fits(server, 1024)
        for number in range(0, CROWD, 111):
            uploads[number].send(body[sent_bytes:])
            assert uploads[number].read_answer().status == 200
            assert uploads[number].request("GET", f"/bucket/{number}").body == body
    assert eventually(lambda: server.metrics()["shale_pool_reserved_bytes"] == 0)


@pytest.mark.parametrize("upload_count", [0, 200])
def test_a_thousand_paused_transfers_keep_nobody_out(crowded, noise, upload_count):
    server, tls = crowded
    write_and_read(server, tls, noise)
    with contextlib.ExitStack() as stack:
        for number in range(upload_count):
            begin(stack, server, "PUT", str(number), {"content-length": str(16 * MIB)}, tls)
        downloads = [begin(stack, server, "GET", "key", {}, tls) for _ in range(CROWD - upload_count)]
        await_admission(server, CROWD)
        write_and_read(server, tls, noise[: 2 * MIB])
        assert_fits(server, 1024)
        assert all(download.read_answer().body == noise for download in downloads[::333])


def write_with_fine_stripes(server, noise):
    """The stalled uploads leave no memory for ordinary stripes. Returns the objects."""
    sizes = 64 * KIB + 1, 128 * KIB, 300_001, 2 * MIB + 4097
    bodies, uploads = {}, []
    assert request(server, "PUT", "bucket").status == 200
    with contextlib.ExitStack() as stack:
        for number in range(50):
            begin(stack, server, "PUT", f"stalled-{number}", {"content-length": str(MIB + 1)})
        await_admission(server, 50)
        for kind, headers in {"plain": {}, "encrypted": SSE, "chunked": {"transfer-encoding": "chunked"}}.items():
            for size in sizes:
                body = bodies[f"{kind}-{size}"] = noise[size : 2 * size]
                sent = b"%x\r\n%s\r\n0\r\n\r\n" % (size, body) if kind == "chunked" else body
                framing = {} if kind == "chunked" else {"content-length": str(size)}
                upload = begin(stack, server, "PUT", f"{kind}-{size}", headers | framing)
                uploads.append((upload, sent))
        await_admission(server, 50 + len(uploads))
        time.sleep(0.2)  # or they would count as quick
        for upload, sent in uploads:
            upload.send(sent)
            assert upload.read_answer().status == 200
    return bodies


def assert_readable(server, bodies):
    for key, body in bodies.items():
        assert request(server, "GET", "bucket", key).body == body
        assert request(server, "GET", "bucket", key, (), {"range": "bytes=-50000"}).body == body[-50000:]


def stripe_units(drive):
    """Of the records of blocks of over 1 MiB. See "Records" in docs/internals/formats.md."""
    units = set()
    for path in drive.glob("segments/*"):
        with path.open("rb") as file:
            for page in iter(functools.partial(file.read, 4096), b""):
                if page.startswith(b"SHAL") and int.from_bytes(page[132:136], "little") > MIB:
                    units.add(int.from_bytes(page[124:128], "little"))
    return units


@pytest.mark.parametrize("count", [1, 6])
def test_fine_stripes_survive_a_crash(new_server, tmp_path, noise, count):
    drives = [tmp_path / f"drive-{number}" for number in range(count)]
    server = new_server(drives, ["--body-memory", "32"]).start()
    bodies = write_with_fine_stripes(server, noise)
    server.kill9()
    assert stripe_units(drives[0]) == {16 * KIB}
    assert_readable(server.start(), bodies)
    server.stop()
    subprocess.run([BINARY, "fsck", *drives], check=True, capture_output=True, timeout=120)


def test_fine_stripes_are_decoded_rebuilt_and_reencoded(new_server, tmp_path, noise):
    drives = [tmp_path / f"drive-{number}" for number in range(4)]
    server = new_server(drives, ["--body-memory", "32", "--rebalance-delay", "0"]).start()
    bodies = write_with_fine_stripes(server, noise)
    server.stop()
    shutil.rmtree(drives[3])
    drives[3].mkdir()
    assert_readable(server.start(), bodies)
    assert eventually(lambda: stripe_units(drives[3]) == {16 * KIB}, 90, 1)
    wait_until_whole(server)
    assert_readable(server, bodies)

    def is_reencoded(key):
        return json.loads(server.admin(f"/where?bucket=bucket&key={key}")[1])["places"][0]["data_shards"] == 1

    admin(server, "redundancy", "set", "1+2")
    assert eventually(lambda: all(map(is_reencoded, bodies)), 90, 0.5)
    assert_readable(server, bodies)


def test_fine_stripes_reach_other_hosts(new_cluster, noise):
    cluster = new_cluster(3, flags=["--body-memory", "32"]).start()
    cluster.wait_until_whole()
    assert_readable(cluster.hosts[1], write_with_fine_stripes(cluster.hosts[0], noise))
