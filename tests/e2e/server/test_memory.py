"""A server fits its container, and requests take turns for its memory (I330)."""

import concurrent.futures
import contextlib
import os

import pytest
from helpers.problems import assert_problems, gauges
from helpers.server import LEAVE_DISKS, try_run
from helpers.users import add
from helpers.wire import UNSIGNED, Connection, encode_path, eventually, request

MIB = 1 << 20
SMALLEST = ["--memory", "128"]


def start_upload(stack, server, key, body, sent_bytes=0):
    connection = stack.enter_context(Connection(server))
    head = connection.signed_head("PUT", encode_path("bucket", key), headers={"content-length": str(len(body))})[0]
    connection.send(head + body[:sent_bytes])
    return connection


def finish_uploads(connections, rest):
    def finish(connection):
        connection.send(rest)
        return connection.read_answer().status

    with concurrent.futures.ThreadPoolExecutor(len(connections)) as pool:
        assert set(pool.map(finish, connections)) == {200}


def reserved_bytes(server):
    return server.metrics()["shale_pool_reserved_bytes"]


def test_the_limits_of_a_container_size_the_server(new_server, tmp_path):
    if not try_run("unshare", "-rm", "true"):
        pytest.skip("no user namespaces")
    (tmp_path / "cgroup").write_text("0::/\n")
    (tmp_path / "mountinfo").write_text(f"1 0 0:1 / {tmp_path} ro - cgroup2 none rw\n")
    (tmp_path / "memory.max").write_text(f"{256 * MIB}\n")
    (tmp_path / "cpu.max").write_text("50000 100000\n")
    script = 'for name in cgroup mountinfo; do mount -n --bind "$0/$name" /proc/$$/$name || exit; done; exec "$@"'
    server = new_server()
    server.environment["SHALE_REACTORS"] = ""
    namespace = "-m" if os.geteuid() == 0 else "-rm"
    server.wrapper = ["unshare", namespace, "sh", "-c", f"{LEAVE_DISKS} 2>/dev/null; {script}", tmp_path]
    assert "reactors=1 memory_mib=256 body_mib=64 cache_mib=24" in server.start().log()
    assert "may not suffice" not in server.log()
    server.flags += ["--memory", "512", "--cache-memory", "40"]
    assert "reactors=1 memory_mib=512 body_mib=192 cache_mib=40" in server.restart().log()
    assert "--memory exceeds it available_mib=256" in server.log()


@pytest.mark.parametrize("drives", [1, 6])
def test_a_heavy_client_holds_up_only_its_own_uploads(new_server, tmp_path, noise, drives):
    server = new_server([tmp_path / f"drive-{number}" for number in range(drives)], ["--body-memory", "32"]).start()
    root, other = server.client(), add(server, "other", "readwrite")
    root.create_bucket(Bucket="bucket")
    body = noise[: 2 * MIB + 1]
    with contextlib.ExitStack() as stack:
        uploads = [start_upload(stack, server, f"heavy-{number}", body) for number in range(60)]
        more = [start_upload(stack, server, "more", body) for _ in range(300)]  # too many even with fine stripes
        assert eventually(lambda: reserved_bytes(server) >= 20 * MIB)
        assert eventually(lambda: server.metrics()["shale_pool_waiting_requests"] >= 20)
        assert reserved_bytes(server) <= 32 * MIB
        other.put_object(Bucket="bucket", Key="other", Body=body, ServerSideEncryption="AES256")
        other.copy_object(Bucket="bucket", Key="copy", CopySource="bucket/other")
        root.put_object(Bucket="bucket", Key="small", Body=b"x")
        assert root.get_object(Bucket="bucket", Key="copy")["Body"].read() == body
        assert root.list_objects_v2(Bucket="bucket")["KeyCount"] == 3
        for abandoned in more + uploads[1::2]:
            abandoned.reset()
        finish_uploads(uploads[::2], body)
    assert eventually(lambda: reserved_bytes(server) == 0)
    server.kill9()
    server.start()
    assert all(request(server, "GET", "bucket", f"heavy-{number}").body == body for number in range(0, 60, 2))


@pytest.mark.parametrize("drives", [1, 6])
def test_short_streams_of_unknown_length_survive_a_crash(new_server, tmp_path, noise, drives):
    """Without memory for a window, a shard is begun as a stream even if it turns out to be short."""
    server = new_server([tmp_path / f"drive-{number}" for number in range(drives)], SMALLEST).start()
    assert request(server, "PUT", "bucket").status == 200
    bodies = {str(size): noise[:size] for size in (1, MIB // 4, MIB // 4 + 1, MIB, MIB + 1, 2 * MIB)}
    with contextlib.ExitStack() as stack:
        for number in range(7):
            start_upload(stack, server, f"stalled-{number}", bytes(8 * MIB))
        assert eventually(lambda: reserved_bytes(server) >= 8 * MIB)
        for key, body in bodies.items():
            framed = b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body)
            headers = {"transfer-encoding": "chunked"}
            assert request(server, "PUT", "bucket", key, (), headers, framed, payload=UNSIGNED).status == 200
        server.kill9()
    server.start()
    assert all(request(server, "GET", "bucket", key).body == body for key, body in bodies.items())


def test_a_small_host_takes_the_shards_of_a_large_one(new_cluster, noise):
    """The first parts of these shards alone would fill the small hosts' buffers."""
    cluster = new_cluster(3)
    for host, memory in zip(cluster.hosts, ("4096", "128", "128"), strict=True):
        host.flags += ["--memory", memory]
    large = cluster.start().hosts[0]
    cluster.wait_until_whole()
    assert request(large, "PUT", "bucket").status == 200
    body = noise[: 3 * MIB + 1]
    with contextlib.ExitStack() as stack:
        uploads = [start_upload(stack, large, str(number), body, 3 * MIB) for number in range(40)]
        assert request(large, "PUT", "bucket", "meanwhile", body=body).status == 200
        finish_uploads(uploads, body[3 * MIB :])
    assert all(request(cluster.hosts[1], "GET", "bucket", str(number)).body == body for number in range(40))


@pytest.mark.full
def test_refusals_for_memory_are_a_problem(new_server):
    server = new_server(flags=["--body-memory", "32", "--source-connections", "1000"]).start()
    server.client().create_bucket(Bucket="bucket")
    assert gauges(server)["memory_exhausted"] == 0
    with contextlib.ExitStack() as stack:
        for number in range(700):
            start_upload(stack, server, f"stalled-{number}", bytes(4 * MIB))
        assert eventually(lambda: server.metrics()["shale_pool_refusal_timestamp_seconds"] > 0, 120)
    assert_problems(server, "memory_exhausted")
