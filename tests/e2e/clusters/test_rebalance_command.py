"""`shale admin rebalance`: progress, pause, rate limit and waiting (docs/operate/rebalancing.md)."""

import json
import shutil

import pytest
from helpers.admin_api import admin
from helpers.alerts import assert_fire, await_metrics, scrape
from helpers.placement import BUCKET, assert_readable, block_of, build, start, write
from helpers.problems import assert_problems
from helpers.wire import eventually


def progress(host):
    status, text = host.admin("/rebalance")
    return json.loads(text) if status == 200 else {}


def written(host):
    return sum(value for name, value in host.metrics().items() if name.startswith("shale_rebalance_written"))


def drain_first_shard(host, key):
    drive = block_of(host, key)["shards"][0]["drive"]
    assert host.admin(f"/drives/drain?id={drive}", "POST")[0] == 200
    return drive


def test_pause_limit_and_wait_on_a_single_host(new_server, tmp_path):
    server = new_server([tmp_path / f"d{number}" for number in range(4)], flags=["--redundancy", "2+1"]).start()
    server.client().create_bucket(Bucket=BUCKET)
    objects = write(server, "o")
    assert "idle: nothing to move" in admin(server, "rebalance", "wait", "--timeout", "50")
    assert "moves " not in admin(server, "status")
    assert eventually(lambda: server.admin("/rebalance/pause", "POST")[0] == 200)
    assert "1.5 MiB/s" in admin(server, "rebalance", "limit", "1.5MiB/s")
    for wrong in ("0", "fast", "10X", ""):
        admin(server, "rebalance", "limit", wrong, status=2)
    admin(server, "rebalance", "wait", "--timeout", "soon", status=2)
    assert "at least 80%" in admin(server, "rebalance", "repair-share", "80%")
    for wrong in ("9", "101", "half", "%", ""):
        admin(server, "rebalance", "repair-share", wrong, status=2)

    server.restart()
    drive = drain_first_shard(server, "o/0")
    says = admin(server, "rebalance", "wait", "--timeout", "1", status=1)
    assert "paused: " in says and "did not finish within 1 s" in says
    says = admin(server, "rebalance", status=1)
    assert "rate limit: 1.5 MiB/s" in says and "\ndrain " in says
    assert "repair share: at least 80%" in says
    assert "automatic" in admin(server, "rebalance", "repair-share", "auto")
    await_metrics(server, shale_rebalance_paused=1, shale_rebalance_limit_bytes_per_second=3 << 19)
    assert eventually(lambda: server.metrics()['shale_rebalance_remaining_bytes{reason="drain"}'] > 0)
    assert written(server) == 0

    assert "none" in admin(server, "rebalance", "limit", "off")
    assert "resumed" in admin(server, "rebalance", "resume")
    assert json.loads(admin(server, "rebalance", "wait", "--json"))["state"] == "idle"
    assert written(server) > 0
    assert all(shard["drive"] != drive for key in objects for shard in block_of(server, key)["shards"])
    assert_readable(server, objects)
    admin(server, "rebalance", "pause")
    assert "moves   idle: nothing to move; paused" in admin(server, "status", status=0)


@pytest.mark.full
def test_every_host_gives_the_same_answer_across_a_leader_change(new_cluster):
    cluster = start(build(new_cluster, [2] * 4))
    hosts = cluster.hosts
    objects = write(hosts[0], "o", 40)
    admin(hosts[1], "rebalance", "wait")
    admin(hosts[1], "rebalance", "limit", "2KiB")
    drain_first_shard(hosts[2], "o/0")
    assert eventually(lambda: any(job["bytes_written"] for job in progress(hosts[3]).get("jobs", [])), 30)
    says = admin(hosts[3], "rebalance", "status", status=1)
    assert says.startswith("running: ") and ":9100 " in says
    admin(hosts[2], "rebalance", "pause")

    leader = next(host for host in hosts if host.metrics()["shale_meta_leader"] == 1)
    leader.kill9()
    others = [host for host in hosts if host is not leader]
    assert eventually(lambda: all(progress(host).get("state") == "paused" for host in others), 60)
    assert {progress(host)["limit_bytes_per_second"] for host in others} == {2048}
    leader.start()
    admin(leader, "rebalance", "limit", "off")
    admin(leader, "rebalance", "resume")
    admin(others[0], "rebalance", "wait")
    assert_readable(leader, objects)


@pytest.mark.full
def test_a_blocked_rebalance_says_what_it_needs_and_fires_an_alert(new_server, tmp_path):
    server = new_server([tmp_path / f"d{number}" for number in range(4)], flags=["--redundancy", "2+1"]).start()
    server.client().create_bucket(Bucket=BUCKET)
    write(server, "o")
    admin(server, "rebalance", "wait")
    healthy = scrape([server])
    admin(server, "rebalance", "pause")
    shards = block_of(server, "o/0")["shards"]
    drain_first_shard(server, "o/0")
    server.stop()
    used = {shard["directory"] for shard in shards}
    shutil.move(next(one for one in server.directories if str(one) not in used), tmp_path / "unplugged")
    server.start()
    admin(server, "rebalance", "resume")
    await_metrics(server, shale_rebalance_blocked=1)
    # The gauge rises as soon as some data cannot move; the state follows when the other jobs end.
    assert eventually(lambda: admin(server, "rebalance", status=1).startswith("blocked: "), 60)
    assert progress(server)["blocked"].startswith("cannot ")
    assert_fire(["ShaleRebalanceBlocked"], healthy, scrape([server]), tmp_path)
    assert_problems(server, "rebalance_blocked")
