"""Scrapes metrics as Prometheus does, and checks that the rules of deploy/prometheus/alerts.yaml fire."""

import json
import re
import shutil
import subprocess
import time

from helpers.server import ROOT
from helpers.wire import eventually

ALERTS = ROOT / "deploy/prometheus/alerts.yaml"
SECONDS = 90
MINUTES = 70  # for which each scrape is held
DATA_STATE = 'shale_redundancy_state{subject="data"}'
METADATA_STATE = 'shale_redundancy_state{subject="metadata"}'


def scrape(hosts):
    """{series: value} as Prometheus stores them, for the metrics that rules use."""
    used = set(re.findall(r"shale_\w+", ALERTS.read_text()))
    samples = {}
    for number, host in enumerate(hosts):
        target = f'job="shale",instance="s{number}"'
        samples[f"up{{{target}}}"] = int(host.process is not None)
        for series, value in host.metrics().items() if host.process is not None else ():
            name, _, labels = series.rstrip("}").partition("{")
            if name == "shale_tls_certificate_expiry_seconds":
                value -= int(time.time())  # promtool's clock starts at 0
            if name in used:
                samples[f"{name}{{{labels + ',' if labels else ''}{target}}}"] = value
    return samples


def timeline(series, before, after):
    """Counters go on rising as they did between the scrapes."""
    first = f"_x{MINUTES}" if before is None else f"{before:.0f}+0x{MINUTES - 1}"
    if after is None:
        return f"{first} stale"
    step = max(0, after - (before or 0)) if series.partition("{")[0].endswith("_total") else 0
    return f"{first} {after:.0f}+{step:.0f}x{MINUTES}"


def assert_fire(alerts, before, after, folder):
    """The rules are silent on the first scrape and fire on the second."""
    if not shutil.which("promtool"):
        return
    checks = [
        {
            "expr": f'(count(ALERTS{{alertname="{alert}",alertstate="firing"}}) or vector(0)) > bool 0',
            "eval_time": f"{at}m",
            "exp_samples": [{"labels": "{}", "value": firing}],
        }
        for alert in alerts
        for at, firing in ((MINUTES - 1, 0), (2 * MINUTES - 1, 1))
    ]
    series = [{"series": one, "values": timeline(one, before.get(one), after.get(one))} for one in before | after]
    test = {"interval": "1m", "input_series": series, "promql_expr_test": checks}
    (folder / "test.json").write_text(json.dumps({"rule_files": [str(ALERTS)], "tests": [test]}))
    done = subprocess.run(["promtool", "test", "rules", folder / "test.json"], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def await_metrics(host, **wanted):
    """Keys are series, or their names to mean any of them."""

    def show():
        metrics = host.metrics()
        return all(
            any(key in (series, series.partition("{")[0]) and value == number for series, value in metrics.items())
            for key, number in wanted.items()
        )

    assert eventually(show, SECONDS), (wanted, host.admin("/cluster")[1])


def await_healthy(hosts):
    for host in hosts:
        await_metrics(host, **{DATA_STATE: 1, METADATA_STATE: 1}, shale_voters_missing=0, shale_writes_state=1)
