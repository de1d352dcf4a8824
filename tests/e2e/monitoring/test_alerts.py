"""Each rule of deploy/prometheus/alerts.yaml fires when real processes are brought into its condition.

A test scrapes the hosts, causes the condition, and waits until the metrics show it. Where promtool is installed the
rule itself is then evaluated over both scrapes, each held for longer than the rule waits.
"""

import contextlib
import json
import re
import shutil
import socket
import time

import pytest
from helpers.admin_api import admin
from helpers.alerts import ALERTS, DATA_STATE, SECONDS, assert_fire, await_healthy, await_metrics, scrape
from helpers.certificates import Authority
from helpers.damage import PATTERN, put_pattern
from helpers.disk_space import fill_except
from helpers.problems import assert_problems, console, probes, status
from helpers.server import ROOT
from helpers.wire import eventually, request


def three_drives(new_server, tmp_path):
    server = new_server([tmp_path / f"d{number}" for number in range(3)]).start()
    put_pattern(server)
    await_healthy([server])
    return server


def test_every_rule_has_a_test():
    tests = "".join(path.read_text() for path in (ROOT / "tests/e2e").glob("*/test_*.py"))
    assert [name for name in re.findall(r"- alert: (\w+)", ALERTS.read_text()) if f'"{name}"' not in tests] == []


@pytest.mark.full
@pytest.mark.soak
def test_hosts_that_fail(new_cluster, tmp_path):
    cluster = new_cluster(3, 1).start()
    await_healthy(cluster.hosts)
    put_pattern(cluster.hosts[0])
    leader = next(host for host in cluster.hosts if host.metrics()["shale_meta_leader"] == 1)
    followers = [host for host in cluster.hosts if host is not leader]
    healthy = scrape(cluster.hosts)

    followers[0].kill9()
    await_metrics(leader, **{DATA_STATE: 2}, shale_voters_missing=1, shale_blocks_degraded=1, shale_writes_state=2)
    alerts = ["ShaleHostDown", "ShaleBelowTarget", "ShaleDataDegraded", "ShaleVotersMissing", "ShaleWritesNarrow"]
    assert_fire(alerts, healthy, scrape(cluster.hosts), tmp_path)
    assert_problems(leader, "host_offline", "data_below_target", "metadata_below_target")

    with console(leader) as page:
        followers[1].kill9()
        assert_problems(leader, "metadata_unavailable", "not_ready", "task_failing", signed_in=page)
    await_metrics(leader, **{DATA_STATE: 4}, shale_meta_leader=0, shale_writes_state=4)
    assert request(leader, "PUT", "bucket", "key", body=PATTERN).status == 503
    await_metrics(leader, **{'shale_http_answers_total{server="s3",class="5xx"}': 1})
    alerts = ["ShaleNobodyLeads", "ShaleRedundancyUnknown", "ShaleWritesRefused", "ShaleErrors"]
    assert_fire(alerts, healthy, scrape(cluster.hosts), tmp_path)

    await_metrics(leader, **{'shale_task_failing{task="metadata-probe"}': 1})
    assert_fire(["ShaleTaskFailing"], healthy, scrape(cluster.hosts), tmp_path)
    assert "task: keeps failing; retrying name=metadata-probe" in leader.log()
    assert re.search(r"^metadata-probe +failing ", admin(leader, "tasks", status=1), re.M)
    for host in followers:
        host.start()
    assert eventually(lambda: status(leader).returncode == 0, SECONDS), status(leader).stdout
    assert eventually(
        lambda: all(task["state"] in ("ok", "idle") for task in json.loads(leader.admin("/tasks")[1])["tasks"]), SECONDS
    )


@pytest.mark.full
def test_a_drive_that_is_missing_or_an_old_copy(new_server, tmp_path):
    server = three_drives(new_server, tmp_path)
    healthy = scrape([server])
    drive = server.directories[2]
    server.stop()
    shutil.copytree(drive, tmp_path / "copy")
    server.start().restart().stop()

    drive.rename(tmp_path / "pulled")
    await_metrics(server.start(), shale_drive_state=4)
    assert_fire(["ShaleDriveMissing"], healthy, scrape([server]), tmp_path)
    assert_problems(server, "drive_failed")

    server.stop()
    (tmp_path / "copy").rename(drive)
    await_metrics(server.start(), shale_drive_state=5)
    assert_fire(["ShaleDriveFailed"], healthy, scrape([server]), tmp_path)


@pytest.mark.full
def test_damage_that_cannot_be_repaired(new_server, tmp_path):
    server = new_server().start()
    put_pattern(server)
    await_healthy([server])
    healthy = scrape([server])
    for path in (server.directories[0] / "segments").glob("*.seg"):
        with open(path, "r+b") as segment:
            if (at := segment.read(1 << 20).find(PATTERN[:1000])) >= 0:
                segment.seek(at)
                segment.write(b"damage")
    assert server.admin("/scrub", "POST")[0] == 202
    await_metrics(server, **{DATA_STATE: 3}, shale_blocks_unreadable=1)
    assert server.metrics()["shale_scrub_errors_total"] > 0
    assert_fire(["ShaleDamageFound", "ShaleDataUnreadable"], healthy, scrape([server]), tmp_path)
    assert_problems(server, "data_unavailable")
    assert probes(server) == (200, 200), "one lost object is no outage"


@pytest.mark.full
def test_a_disk_that_fills(loop_disk, new_server, tmp_path):
    disk = loop_disk(1536)
    server = new_server(disk.mount_point).start()
    put_pattern(server)
    await_healthy([server])
    healthy = scrape([server])
    fill_except(disk, 400 << 20)

    def free_bytes():
        return next(value for series, value in server.metrics().items() if series.startswith("shale_drive_free_bytes"))

    # A nearly full replica may free a log segment of 64 MiB before the server measures the disk again.
    assert eventually(lambda: free_bytes() < (400 + 64 + 1) << 20, SECONDS)
    assert_fire(["ShaleDriveFillsUp"], healthy, scrape([server]), tmp_path)
    (disk.mount_point / "filler").unlink()
    fill_except(disk, 50 << 20)
    await_metrics(server, shale_writes_state=3)
    assert_fire(["ShaleWritesRefused"], healthy, scrape([server]), tmp_path)
    assert_problems(server, "writes_refused", "drive_full")
    assert eventually(lambda: probes(server) == (503, 200), SECONDS)
    assert request(server, "PUT", "bucket", "key", body=PATTERN).status == 507
    server.stop()


@pytest.mark.full
def test_more_clients_than_descriptors(new_server, tmp_path):
    server = new_server(flags=["--reactors", "1"])
    server.wrapper = ["prlimit", "--nofile=200:200"]
    healthy = scrape([server.start()])
    with console(server) as page, contextlib.ExitStack() as crowd:  # idle clients do not outlast a slow sign-in
        for _ in range(300):
            crowd.enter_context(socket.create_connection(("127.0.0.1", server.port)))
        await_metrics(server, **{'shale_http_full{server="s3"}': 1})
        crowded = scrape([server])
        assert_problems(server, "connections_exhausted", signed_in=page)
    assert_fire(["ShaleNewClientsWait"], healthy, crowded, tmp_path)


@pytest.mark.full
def test_a_certificate_that_expires(new_server, tmp_path):
    authority = Authority(tmp_path)
    certificate, key = authority.give("server", 1, days=90)
    server = new_server(flags=["--tls-cert", str(certificate), "--tls-key", str(key)]).start()
    healthy = scrape([server])
    authority.give("server", 2, days=5)

    def days_left():
        return (server.metrics()['shale_tls_certificate_expiry_seconds{server="s3"}'] - time.time()) / 86400

    assert eventually(lambda: 0 < days_left() < 14, SECONDS)
    assert_fire(["ShaleCertificateExpires"], healthy, scrape([server]), tmp_path)
