"""Scrapes of /minio/v2/metrics/cluster."""

import contextlib
import re
import shutil
import time
import types

import jwt
import pytest
from helpers.access_site import Site, allow
from helpers.clients import Mc
from helpers.console_client import send
from helpers.importing import client_of
from helpers.minio_process import error_of, running_minio
from helpers.minio_swap import UNDER_MINIOS_NAME
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import eventually

pytestmark = pytest.mark.filterwarnings("ignore:The HMAC key")

PATH = "/minio/v2/metrics/cluster"
SET = "minio_cluster_health_erasure_set"


def token_of(access_key=ACCESS_KEY, secret_key=SECRET_KEY, algorithm="HS512", **claims):
    claims = {"iss": "prometheus", "sub": access_key, "exp": int(time.time()) + 3600} | claims
    return jwt.encode(claims, secret_key and jwt.Key.load(secret_key, algorithm), algorithm)


def get(server, token=None, path=PATH):
    port = int(server.url.rsplit(":", 1)[1])
    return send(port, "GET", path, headers={"Authorization": f"Bearer {token}"} if token else {})


class Scrape:
    def __init__(self, server, token=None):
        response = get(server, token)
        assert response.status == 200
        text = response.body.decode()
        self.types = dict(re.findall(r"^# TYPE (\S+) (\S+)$", text, re.M))
        self.samples = {}
        for name, labels, value in re.findall(r"^(\w+)\{(.*)\} (\S+)$", text, re.M):
            self.samples.setdefault(name, []).append((dict(re.findall(r'(\w+)="(.*?)"', labels)), float(value)))

    def __getitem__(self, name):
        return sum(value for _, value in self.samples[name]) if name in self.samples else None

    def by(self, label, name):
        return {labels[label]: value for labels, value in self.samples.get(name, [])}


def start_as_minio(server, **variables):
    server.wrapper, server.environment = UNDER_MINIOS_NAME, variables
    return server.start()


def test_a_scrape_needs_a_token_with_the_right(new_server):
    server = start_as_minio(new_server())
    with contextlib.closing(Site([server])) as site:
        monitor, writer = site.user({"Effect": "Allow", "Action": ["admin:Prometheus"]}), site.user(allow("*"))
        token = token_of(monitor.access_key, monitor.secret_key)
        assert [get(server, one).status for one in (token, token_of(), token_of(algorithm="HS256"))] == [200] * 3
        assert site.admin(f"/access/user?name={monitor.name}&disabled=true")[0] == 200
    refused = [None, "a.b.c", token, token_of(writer.access_key, writer.secret_key), token_of()[:-6]]
    refused += [token_of(secret_key="mistaken"), token_of("nobody"), token_of(""), token_of(iss="other")]
    refused += [
        token_of(exp=1),
        token_of(exp="never"),
        token_of(nbf=2**33),
        token_of(ACCESS_KEY, None, "none") + "AAAA",
    ]
    assert [get(server, one).status for one in refused] == [403] * len(refused)
    assert get(server, token_of(), "/").status == 400


def test_a_public_scrape_leaves_signed_requests_to_s3(new_server):
    server = start_as_minio(new_server(), MINIO_PROMETHEUS_AUTH_TYPE="public")
    s3, name = server.client(), {"Bucket": "minio", "Key": "v2/metrics/cluster"}
    s3.create_bucket(Bucket="minio")
    s3.put_object(**name, Body=b"data")
    assert s3.get_object(**name)["Body"].read() == b"data"
    assert Scrape(server)["minio_cluster_usage_total_bytes"] == 4


def test_other_servers_have_no_such_route(server):
    assert all(b"<Error>" in get(server, token).body for token in (None, token_of()))


@pytest.mark.full
def test_one_scrape_covers_the_cluster_and_its_failures(new_role_cluster):
    cluster = new_role_cluster("***g", flags=("--reactors", "2", "--minio-metrics", "public")).start()
    first, second, third, gateway = cluster.hosts
    first.client().create_bucket(Bucket="data")
    for number, host in enumerate(cluster.hosts, 1):
        host.client().put_object(Bucket="data", Key=str(number), Body=bytes(number * 100_000))

    def state(host):
        found = Scrape(host)
        counts = [
            found[f"minio_cluster_{kind}_{how}_total"] for kind in ("nodes", "drive") for how in ("online", "offline")
        ]
        spare = found[f"{SET}_online_drives"] - found[f"{SET}_write_quorum"]
        return *counts, found["minio_cluster_health_status"], spare, found["minio_cluster_usage_object_total"]

    def expect(*wanted):
        assert eventually(lambda: state(first) == state(gateway) == wanted, 90), (state(first), state(gateway))

    expect(3, 0, 3, 0, 1, 1, 4)
    for found in Scrape(first), Scrape(gateway):
        received = found.by("server", "minio_s3_traffic_received_bytes").values()
        assert sorted(received) == [100_000, 200_000, 300_000, 400_000]
        assert found["minio_cluster_capacity_raw_total_bytes"] == 3 * shutil.disk_usage(first.directories[0]).total
    third.kill9()
    expect(2, 1, 2, 1, 1, 0, 4)
    for name in "raw", "usable":
        total = f"minio_cluster_capacity_{name}_total_bytes"
        assert Scrape(first)[total] == pytest.approx(found[total], rel=0.01)
    second.kill9()
    expect(1, 2, 1, 2, 0, -1, None)


def use(s3):
    bucket, name = {"Bucket": "data"}, {"Bucket": "data", "Key": "a"}
    s3.create_bucket(**bucket)
    s3.put_bucket_versioning(**bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(**name, Body=bytes(2_000_000))
    s3.get_object(**name)["Body"].read()
    s3.head_object(**name)
    s3.copy_object(**bucket, Key="b", CopySource="data/a")
    s3.delete_objects(**bucket, Delete={"Objects": [{"Key": "b"}]})
    s3.put_object(**bucket, Key="b")
    upload = name | {"UploadId": s3.create_multipart_upload(**name)["UploadId"]}
    s3.upload_part(**upload, PartNumber=1, Body=b"part")
    s3.upload_part_copy(**upload, PartNumber=2, CopySource="data/a")
    s3.list_parts(**upload)
    s3.abort_multipart_upload(**upload)
    for read in s3.list_objects, s3.list_objects_v2, s3.list_object_versions, s3.get_bucket_notification_configuration:
        read(**bucket)
    for read in s3.get_bucket_lifecycle_configuration, s3.get_bucket_replication, s3.get_object_lock_configuration:
        assert error_of(read, **bucket)


@pytest.mark.full
@pytest.mark.apps
def test_series_equal_minios_after_the_same_requests(new_server, tmp_path):
    def settled(server):
        found = Scrape(server, token)
        is_counted = "getbucketobjectlockconfig" in found.by("api", "minio_s3_requests_total")
        return is_counted and found["minio_cluster_usage_version_total"] == 4 and found

    shale = start_as_minio(new_server([tmp_path / f"d{i}" for i in range(4)]), MINIO_STORAGE_CLASS_STANDARD="EC:1")
    settings = {"MINIO_ROOT_USER": ACCESS_KEY, "MINIO_ROOT_PASSWORD": SECRET_KEY, "MINIO_SCANNER_SPEED": "fastest"}
    with running_minio(tmp_path / "minio", ["d{1...4}"], MINIO_STORAGE_CLASS_STANDARD="EC:1", **settings) as minio:
        configuration = Mc(types.SimpleNamespace(hosts=[minio]), tmp_path).text("admin prometheus generate s")
        token = re.search(r"bearer_token: (\S+)", configuration)[1]
        for server in minio, shale:
            use(client_of(server.url, ACCESS_KEY, SECRET_KEY))
            assert get(server).status == 403
        assert eventually(lambda: settled(minio) and settled(shale), 200)
        wanted, found = settled(minio), settled(shale)

    promised = r"minio_(cluster_(capacity|usage|bucket|drive|nodes|health|write)"
    promised += r"|s3_traffic|s3_requests_(4xx_)?(errors_)?total)"
    names = {name for name in wanted.samples if re.match(promised, name)} - {f"{SET}_healing_drives"}
    assert {name.replace("_disk_", "_drive_") for name in found.samples} == names
    for name in names:
        assert (found.types[name], set(found.samples[name][0][0])) == (
            wanted.types[name],
            set(wanted.samples[name][0][0]),
        )
        if "requests" in name:
            assert found.by("api", name) == wanted.by("api", name)
        elif "capacity" not in name:
            assert found[name] == pytest.approx(wanted[name], rel=0.01 if "traffic" in name else 0), name
    # MinIO's totals omit the blocks that the file system reserves. Shale has a reserve, and other tests use the disk.
    disk = shutil.disk_usage(tmp_path)
    # MinIO counts the one file system for each of the four drives.
    for kind, drives in ("raw", 4), ("usable", 3):
        for part, reserved in ("total", disk.total - disk.used - disk.free), ("free", 0):
            name = f"minio_cluster_capacity_{kind}_{part}_bytes"
            once = pytest.approx(wanted[name] / drives, abs=0.05 * disk.total)
            assert 4 * found[name] / drives - reserved == once, name
    printed = Mc(types.SimpleNamespace(hosts=[shale]), tmp_path).text("--json admin prometheus metrics s")
    assert all(f'"{name}"' in printed for name in names)
