"""`shale gateway`: processes without drives that join and leave a running cluster."""

import concurrent.futures
import json
import pathlib
import signal
import subprocess
import time
import types

import pytest
from helpers.cluster import SECRET, Client
from helpers.commands import admin
from helpers.key_management import BUCKET, SSE_S3, described, read, wait_for, write, write_keys
from helpers.ledger import content
from helpers.server import BINARY, NotStarted
from helpers.wire import eventually, live_files


def gateways_of(host):
    return described(host, "/cluster").get("gateways")


def listening_ports(process):
    sockets = set(live_files(process, "fd/*", lambda entry: entry.readlink().name))
    rows = [line.split() for name in ("tcp", "tcp6") for line in (process / "net" / name).read_text().splitlines()[1:]]
    return {int(row[1].rpartition(":")[2], 16) for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets}


def test_a_gateway_serves_the_objects_of_its_cluster_and_leaves(new_role_cluster, noise):
    cluster = new_role_cluster("*g")
    member, gateway = cluster.hosts
    gateway.wrapper = ["env", "-u", "SHALE_ROOT_USER", "-u", "SHALE_ROOT_PASSWORD"]
    cluster.start()
    s3, direct = gateway.client(), member.client()
    s3.create_bucket(Bucket=BUCKET)
    for size in (9, 40_000, 1_500_000):
        assert write(s3, f"plain-{size}", noise[:size]) is None
        assert write(direct, f"encrypted-{size}", noise[:size], **SSE_S3) is None
        assert read(direct, f"plain-{size}") == read(s3, f"encrypted-{size}") == noise[:size]

    status = described(gateway, "/cluster")
    assert [host["id"] for host in status["hosts"]] == [host["id"] for host in described(member, "/cluster")["hosts"]]
    assert [one["self"] for one in status["gateways"]] == [True]
    assert [one["self"] for one in gateways_of(member)] == [False]
    assert "1 gateway\n" in admin(gateway, "status")
    assert status["gateways"][0]["id"] in admin(member, "hosts")
    assert listening_ports(pathlib.Path(f"/proc/{gateway.pid}")) == {gateway.port, gateway.admin_port}
    gateway.stop()
    assert gateways_of(member) == []


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ((), "without --cluster"),
        (("--cluster", "127.0.0.1:1", "/data"), "too many operands"),
        (("--cluster", "127.0.0.1:1", "--redundancy", "2+1"), "--redundancy"),
        (("--cluster", "127.0.0.1:1", "--cluster-address", "127.0.0.1:1"), "--cluster-address"),
    ],
)
def test_what_a_gateway_cannot_use_is_refused(words, message):
    ran = subprocess.run(
        [BINARY, "gateway", *words], env={"SHALE_CLUSTER_SECRET": SECRET}, capture_output=True, text=True, timeout=30
    )
    assert ran.returncode == 2 and message in ran.stderr, ran.stderr


@pytest.mark.full
def test_gateways_come_and_go_under_load(new_role_cluster):
    cluster = new_role_cluster("***gg").start()
    cluster.wait_until_whole()
    first, second = cluster.having("gateway")
    first.client().create_bucket(Bucket="load")
    front = types.SimpleNamespace(hosts=[first, second])
    clients = [Client(front, "load", number) for number in range(2)]
    for leave in (first.kill9, first.stop):
        done = clients[0].requests
        assert eventually(lambda done=done: clients[0].requests > done + 10, 60)
        leave()
        first.start()
    for client in clients:
        client.end()
        client.check(cluster.hosts[0])
    assert eventually(lambda: len(gateways_of(second)) == 2, 60)
    assert sum(host.metrics()["shale_gateways_expired_total"] for host in cluster.having("server")) == 1
    for route in ("/drives", "/rebalance", "/redundancy", "/backup", "/kms", "/recovery", "/hosts/removals"):
        assert described(second, route), route
    assert len(json.loads(second.admin("/drives")[1])["others"]) == 3


@pytest.mark.full
def test_a_download_outlasts_its_object_and_a_sigterm(new_role_cluster):
    cluster = new_role_cluster("*g").start()
    member, gateway = cluster.hosts
    body = content(1, 60_000_000)
    s3 = member.client()
    s3.create_bucket(Bucket=BUCKET)
    s3.put_object(Bucket=BUCKET, Key="large", Body=body)
    s3.put_object(Bucket=BUCKET, Key="other", Body=body[:100_000])
    stream = gateway.client().get_object(Bucket=BUCKET, Key="large")["Body"]
    begin = stream.read(1000)
    for key in ("large", "other"):
        s3.delete_object(Bucket=BUCKET, Key=key)
    assert eventually(lambda: member.metrics()["shale_storage_shards_punched_total"] > 0, 60)
    gateway.process.send_signal(signal.SIGTERM)
    assert eventually(lambda: not gateway.is_ready(), 10)
    assert begin + stream.read() == body
    assert gateway.process.wait(30) == 0
    assert eventually(lambda: member.metrics()["shale_storage_shards_punched_total"] > 1, 60)


@pytest.mark.full
def test_a_gateway_that_was_paused_for_too_long_registers_again(new_role_cluster, noise):
    cluster = new_role_cluster("*g").start()
    member, gateway = cluster.hosts
    gateway.client().create_bucket(Bucket=BUCKET)
    assert write(gateway.client(), "before", noise[:50_000]) is None
    (former,) = gateways_of(member)
    gateway.process.send_signal(signal.SIGSTOP)
    assert eventually(lambda: gateways_of(member) == [], 60)
    gateway.process.send_signal(signal.SIGCONT)
    assert eventually(lambda: gateways_of(member) and gateway.is_ready(), 60)
    assert gateways_of(member)[0]["id"] != former["id"]
    assert write(gateway.client(), "after", noise[:60_000]) is None
    assert read(gateway.client(), "before") == noise[:50_000]


@pytest.mark.full
def test_a_gateway_follows_the_root_credentials_and_never_sets_them(new_role_cluster):
    cluster = new_role_cluster("*g")
    member, gateway = cluster.hosts
    gateway.environment |= {"SHALE_ROOT_USER": "someone", "SHALE_ROOT_PASSWORD": "not-the-password"}
    cluster.start()
    assert "are not applied" in gateway.log()
    gateway.client().create_bucket(Bucket=BUCKET)
    member.environment |= {"SHALE_ROOT_PASSWORD": "a-new-password"}
    member.restart()
    assert eventually(lambda: write(gateway.client(), "key", b"") == "SignatureDoesNotMatch", 30)


@pytest.mark.full
def test_a_new_master_key_waits_for_the_gateways(new_role_cluster, tmp_path):
    cluster = new_role_cluster("*g")
    member, gateway = cluster.hosts
    files = [write_keys(tmp_path / f"keys-{number}", "old") for number in range(2)]
    for host, file in zip(cluster.hosts, files, strict=True):
        host.flags += ["--kms-key-file", str(file)]
    cluster.start()
    s3 = gateway.client()
    s3.create_bucket(Bucket=BUCKET)
    assert write(s3, "key", b"secret", **SSE_S3) is None
    write_keys(files[0], "new", "old")
    assert len(wait_for(member, "changing")["hosts"]) == 2
    time.sleep(5)  # two rounds of the key service
    assert described(member, "/kms")["master_key"]["name"] == "old"
    write_keys(files[1], "new", "old")
    wait_for(gateway, "ok", "new")
    assert read(s3, "key") == b"secret"


@pytest.mark.full
def test_a_gateway_that_lists_only_storage_hosts_waits_for_the_cluster(new_role_cluster):
    cluster = new_role_cluster("smg")
    storaged, meta, gateway = cluster.hosts
    gateway.flags[gateway.flags.index("--cluster") + 1] = storaged.flags[storaged.flags.index("--cluster-address") + 1]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        started = [pool.submit(host.start) for host in (storaged, gateway)]
        concurrent.futures.wait(started, 5)  # a member whose list has no meta host gives up after 2 s
        meta.start()
        for one in started:
            one.result()
    gateway.client().create_bucket(Bucket=BUCKET)


@pytest.mark.full
def test_a_gateway_with_another_secret_is_not_admitted(new_role_cluster):
    cluster = new_role_cluster("*g")
    member, gateway = cluster.hosts
    member.start()
    gateway.environment["SHALE_CLUSTER_SECRET"] = SECRET.upper()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        started = pool.submit(gateway.start)
        assert eventually(lambda: "different values of SHALE_CLUSTER_SECRET" in gateway.log(), 30)
        assert gateways_of(member) == []
        gateway.process.terminate()
        with pytest.raises(NotStarted):
            started.result()
