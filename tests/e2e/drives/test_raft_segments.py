"""--raft-segment-size: the size of the metadata log's files, which can change at any restart."""

import pytest
from helpers.server import NotStarted
from helpers.wire import Connection, eventually, request

MIB = 1 << 20


def segments(server):
    return sorted(server.directories[0].glob("meta/log/segment-*"))


def newest_sizes(server):
    """Of the segment in use and of the two spares."""
    return [path.stat().st_size for path in segments(server)[-3:]]


def test_the_size_changes_at_a_restart_and_nothing_is_lost(new_server):
    server = new_server()
    server.small_segments = False
    keys = []
    for flags, mib in (([], 2), (["--raft-segment-size", "8"], 8), (["--raft-segment-size", "16"], 16)):
        server.flags = flags
        server.start()
        assert keys or request(server, "PUT", "bucket").status == 200
        keys.append(f"key-{mib}")
        assert request(server, "PUT", "bucket", keys[-1], body=keys[-1].encode()).status == 200
        assert eventually(lambda mib=mib: newest_sizes(server) == [mib * MIB] * 3, 60), newest_sizes(server)
        assert [request(server, "GET", "bucket", key).body.decode() for key in keys] == keys
        server.kill9()


def test_segments_grow_under_load_and_keep_their_size_across_a_crash(new_server):
    server = new_server()
    server.small_segments = False
    server.start()
    assert request(server, "PUT", "bucket").status == 200
    body, count = bytes(range(250)) * 64, 0
    with Connection(server) as connection:
        while count < 600 or max(path.stat().st_size for path in segments(server)[-2:]) < 32 * MIB:
            assert count < 10_000 and connection.request("PUT", f"/bucket/{count}", body=body).status == 200
            count += 1
    server.kill9()
    newest = segments(server)[-1]
    server.start()
    assert eventually(lambda: segments(server)[-1] > newest, 60)
    assert segments(server)[-1].stat().st_size >= 8 * MIB
    with Connection(server) as connection:
        assert all(connection.request("GET", f"/bucket/{number}").body == body for number in range(count))


def test_a_segment_too_small_for_the_largest_entry_is_refused(new_server):
    with pytest.raises(NotStarted, match="raft-segment-size"):
        new_server(flags=["--raft-segment-size", "7"]).start()
