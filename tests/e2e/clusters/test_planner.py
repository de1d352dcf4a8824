"""Adding drives re-encodes and balances existing data without a command."""

from helpers.admin_api import get_json
from helpers.server import Server
from helpers.wire import eventually, request

MIB = 1 << 20


def wait_for_state(server, state):
    assert eventually(lambda: get_json(server, "/rebalance")["state"] == state, 180), get_json(server, "/rebalance")


def profiles(server, objects):
    places = [place for key in objects for place in get_json(server, f"/where?bucket=data&key={key}")["places"]]
    return {f"{place['data_shards']}+{place['parity_shards']}" for place in places}


def test_existing_data_follows_added_and_drained_drives(tmp_path, noise):
    drives = [tmp_path / f"drive-{number}" for number in range(7)]
    server = Server(drives[:1], tmp_path / "log", ["--reactors", "1"]).start()

    def restart_with(count, *flags):
        server.stop()
        server.directories = drives[:count]
        server.flags = ["--reactors", "1", *flags]
        server.start()

    try:
        objects = {f"key-{number}": noise[number * 1000 :][: MIB // 2] for number in range(64)}
        assert request(server, "PUT", "data").status == 200
        for key, body in objects.items():
            assert request(server, "PUT", "data", key, body=body).status == 200

        restart_with(4)  # missing parity does not wait for the delay
        wait_for_state(server, "idle")
        assert profiles(server, objects) == {"2+2"}

        restart_with(7)  # a better profile does
        wait_for_state(server, "waiting")
        status = get_json(server, "/rebalance")
        remaining = {one["reason"]: one["bytes"] for one in status["remaining"]}
        assert remaining["profile"] == 48 * MIB and 0 < status["wait_seconds"] <= 600
        assert profiles(server, objects) == {"2+2"}

        restart_with(7, "--rebalance-delay", "0")
        wait_for_state(server, "idle")
        assert profiles(server, objects) == {"4+2"}

        def stored():
            return [drive["live_bytes"] for drive in get_json(server, "/drives")["drives"]]

        mean = 48 * MIB / 7
        assert eventually(lambda: all(0.9 * mean < one < 1.1 * mean for one in stored()), 60), stored()

        assert server.admin("/redundancy?profile=3%2B2", "POST")[0] == 200
        wait_for_state(server, "idle")
        for drive in get_json(server, "/drives")["drives"][5:]:
            assert server.admin(f"/drives/drain?id={drive['id']}", "POST")[0] == 200
        wait_for_state(server, "idle")
        assert profiles(server, objects) == {"3+2"}
        assert [drive["slots"] for drive in get_json(server, "/drives")["drives"][5:]] == [0, 0]
        for key, body in objects.items():
            assert request(server, "GET", "data", key).body == body
    finally:
        server.kill9()
