"""Slow and paused clients hold little memory, so the same user's next request is served."""

import contextlib
import http.client
import pathlib

import pytest
from wire import Connection, encode_path, eventually, request

KIB, MIB = 1 << 10, 1 << 20


def start(new_server, tmp_path, memory_mib):
    server = new_server([tmp_path / f"drive-{number}" for number in range(6)], ["--memory", str(memory_mib)]).start()
    assert request(server, "PUT", "bucket").status == 200
    return server


def begin(stack, server, method, key, headers):
    connection = stack.enter_context(Connection(server))
    connection.send(connection.signed_head(method, encode_path("bucket", key), headers=headers)[0])
    return connection


def queued_bytes(server):
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
    return sum(int(row[4].split(":")[0], 16) for row in rows if row[1] == f"0100007F:{server.port:04X}")


@pytest.mark.parametrize("headers", [{}, {"x-amz-server-side-encryption": "AES256"}], ids=["plain", "encrypted"])
def test_paused_downloads_release_their_buffers_and_resume(new_server, tmp_path, noise, headers):
    server, body, count = start(new_server, tmp_path, 256), noise[: 3 * MIB], 120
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
        assert request(server, "GET", "bucket", "key").body == body
        assert all(response.read() == body[offset:] for response, offset in zip(responses, offsets, strict=True))
    assert eventually(lambda: server.metrics()["shale_pool_reserved_bytes"] == 0)


def test_slow_uploads_keep_one_stripe(new_server, tmp_path, noise):
    server, body = start(new_server, tmp_path, 1024), noise[: 3 * MIB]
    with contextlib.ExitStack() as stack:
        headers = {"content-length": str(len(body))}
        uploads = [begin(stack, server, "PUT", str(number), headers) for number in range(100)]
        assert eventually(lambda: server.metrics()["shale_s3_requests_active"] == len(uploads))
        assert request(server, "PUT", "bucket", "quick", body=body).status == 200
        for upload in uploads[::10]:
            upload.send(body)
            assert upload.read_answer().status == 200
    assert request(server, "GET", "bucket", "90").body == body
