"""docs/reference/metrics.md lists every metric; alerts and the dashboard use only those; promtool agrees."""

import json
import re
import shutil
import subprocess

import pytest
from helpers.accounts import Team
from helpers.certificates import Authority
from helpers.cluster import Cluster
from helpers.receivers import targets
from helpers.server import ROOT
from helpers.wire import eventually

PAGE = ROOT / "docs/reference/metrics.md"
ALERTS = ROOT / "deploy/prometheus/alerts.yaml"
DASHBOARD = ROOT / "deploy/grafana/shale.json"
NAME = r"\b((?:shale|process)_[a-z0-9_]+)"
PARTS = re.compile(r"_(bucket|sum|count)$")  # of histograms


def on_the_page():
    """{name: (type, labels)}"""
    rows = re.findall(rf"^\| `{NAME[2:]}` \| (\w+) \| ([^|]*) \|", PAGE.read_text(), re.M)
    return {name: (kind, set(re.findall(r"`(\w+)`", labels))) for name, kind, labels in rows}


def served(text):
    kinds = dict(re.findall(r"^# TYPE (\S+) (\S+)$", text, re.M))
    labels = {name: set() for name in kinds}
    for name, inside in re.findall(r"^(\w+)\{(.*)\} ", text, re.M):
        labels[name if name in kinds else PARTS.sub("", name)] |= set(re.findall(r'(\w+)="', inside)) - {"le"}
    return {name: (kinds[name], labels[name]) for name in kinds}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("metrics")
    authority = Authority(folder)
    certificate, key = authority.give("both", 1)
    flags = ["--request-log", str(folder / "requests"), "--tls-cert", str(certificate), "--tls-key", str(key)]
    two = Cluster(folder, 2, 1, [*flags, "--audit-target", "unused"])
    for number, host in enumerate(two.hosts):
        host.ca = authority.certificate
        host.flags += ["--fast-drive", str(folder / f"fast-{number}")]
    yield two.start()
    two.kill9()


def test_the_page_has_what_is_served(cluster):
    s3 = cluster.hosts[0].client()
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="key", Body=bytes(100_000))
    assert cluster.hosts[0].admin("/buckets/quota?bucket=photos&bytes=1&objects=1", "POST")[0] == 200
    assert eventually(lambda: cluster.hosts[0].admin("/snapshots/create?bucket=photos&name=one", "POST")[0] == 200)
    targets(cluster.hosts[0], "add", "unused", "http://127.0.0.1:1")
    assert eventually(lambda: "shale_volumes{" in cluster.hosts[0].admin("/metrics")[1])  # updated once a second
    assert eventually(lambda: cluster.hosts[0].admin("/classes?class=HOT&profile=1%2B1&drives=fast", "POST")[0] == 200)
    for name in ("shale_tier_size_bytes{", "shale_tier_tolerated_failures{"):
        assert eventually(lambda name=name: name in cluster.hosts[0].admin("/metrics")[1], 30)
    shop = Team(cluster.hosts[0], "shop").s3
    shop.create_bucket(Bucket="orders")
    shop.head_bucket(Bucket="orders")
    assert eventually(lambda: "shale_account_" in cluster.hosts[0].admin("/metrics/traffic")[1])
    text = cluster.hosts[0].admin("/metrics")[1] + cluster.hosts[0].admin("/metrics/buckets")[1]
    text += cluster.hosts[0].admin("/metrics/traffic")[1]
    assert served(text) == on_the_page()


def test_alerts_and_dashboard_use_what_there_is():
    expressions = re.findall(r"expr: >?(.*?)(?=\n +(?:for|labels):)", ALERTS.read_text(), re.S)
    expressions += [
        target["expr"] for panel in json.loads(DASHBOARD.read_text())["panels"] for target in panel["targets"]
    ]
    names = {PARTS.sub("", name) for text in expressions for name in re.findall(NAME, text)}
    assert len(names) > 15 and names <= set(on_the_page())


@pytest.mark.skipif(not shutil.which("promtool"), reason="no promtool here")
def test_promtool_takes_the_alerts(tmp_path):
    shutil.copy(ALERTS, tmp_path)
    shutil.copy(ROOT / "tests/data/prometheus/alerts_test.yaml", tmp_path)
    for what in (["check", "rules", "alerts.yaml"], ["test", "rules", "alerts_test.yaml"]):
        done = subprocess.run(["promtool", *what], cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
