"""Runs earlier releases, and upgrades hosts from them."""

import json
import re
import subprocess

from helpers.commands import admin
from helpers.server import ROOT

VERSION = re.search(r"project\(shale VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
# By format version. Those before the previous release only write data, or are refused.
REVISIONS = {
    10: "b790c13",
    11: "44423d2",
    12: "9dc5d49",
    13: "ba57838",
    14: "d715903",
}
LATEST = 15
FLOOR = LATEST - 1
SECONDS_MAX = 60


def release(version):
    """A wrapper that runs the release with this format version in place of the program."""
    binary = subprocess.check_output([ROOT / "tests/tools/build_revision.sh", REVISIONS[version]], text=True).strip()
    return ["sh", "-c", 'shift; exec "$0" "$@"', binary]


def start_previous(new_cluster, previous):
    cluster = new_cluster(3, flags=["--lifecycle-day", "1"])
    for host in cluster.hosts:
        host.wrapper = previous
    return cluster.start()


def switch(host, wrapper):
    host.stop()
    host.wrapper = wrapper
    host.start()


def level(host):
    return host.metrics()["shale_feature_level"]


def upgrade_state(host):
    return json.loads(admin(host, "upgrade", "--json"))


def held_at(feature_level):
    return {"feature_level": feature_level, "format_version": LATEST, "held": True}
