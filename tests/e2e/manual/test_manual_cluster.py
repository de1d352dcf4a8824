"""The guides to clusters and to disaster recovery, with every host on a loopback address of one machine."""

import os
import re

import pytest
from helpers.manual import assert_prints_what_it_shows, examples, run_isolated

pytestmark = [
    pytest.mark.full,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs its own mount and network namespaces"),
]

CREDENTIALS = """
export SHALE_ROOT_USER=operator SHALE_ROOT_PASSWORD=correct-horse-battery
export AWS_ACCESS_KEY_ID=$SHALE_ROOT_USER AWS_SECRET_ACCESS_KEY=$SHALE_ROOT_PASSWORD AWS_DEFAULT_REGION=us-east-1
crash() { for i in "$@"; do kill -9 "${pids[i]}"; wait "${pids[i]}" || true; done; }
"""

# Host N is sN.lan at 127.0.0.N, with cluster port 910N because a host that is listed by name listens on all addresses.
# `on` chooses the hosts that the next `systemctl` starts. `shale admin` asks s1.
HOSTS = r"""
for i in 1 2 3 4; do echo "127.0.0.$i s$i.lan"; done > hosts
mount --bind hosts /etc/hosts
head -c 30000000 /dev/urandom > /srv/sample
on() { chosen=("$@"); }
s3() { aws --endpoint-url "http://127.0.0.$1:9000" s3 "${@:2}"; }
start_service() {
    local settings ports='s|s{1...3}.lan:9100|s1.lan:9101,s2.lan:9102,s3.lan:9103|'
    ports+='; s|s{1...4}.lan:9100|s1.lan:9101,s2.lan:9102,s3.lan:9103,s4.lan:9104|'
    for i in "${chosen[@]}"; do
        mkdir -p /srv/s$i/d{1..4}
        mapfile -t settings < <(sed "/^#/d; s|/mnt|/srv/s$i|; s|0\.0\.0\.0|127.0.0.$i|; $ports" /etc/default/shale)
        env -i PATH="$PATH" "${settings[@]}" SHALE_ADMIN_ADDRESS="127.0.0.$i:9001" \
            SHALE_CLUSTER_ADDRESS="s$i.lan:910$i" sh -fc 'exec shale server $SHALE_DRIVES' >> "/srv/s$i.log" 2>&1 &
        pids[i]=$!
    done
}
"""

# A gateway (1), three meta hosts (2 to 4) and three storage hosts (5 to 7), with two key ranges and a backup.
DRILL_CLUSTER = """
export SHALE_CLUSTER='127.0.0.{2...7}:9100' SHALE_CLUSTER_SECRET=$(openssl rand -hex 32)
export SHALE_BACKUP_PASSPHRASE=$(openssl rand -base64 24)
drill=/srv/drill
mkdir -p "$drill/backups"
start() {
    for i in "$@"; do
        if [ "$i" -le 4 ]; then role=meta; else role=storaged; fi
        shale $role --cluster-address "127.0.0.$i:9100" --admin-address "127.0.0.$i:9001" "$drill/$i" \
            >> "$drill.$i.log" 2>&1 &
        pids[i]=$!
    done
}
s3() { aws --endpoint-url http://127.0.0.1:9000 s3 "$@"; }
await() { shale admin "$1" --wait > /dev/null; }
verify() { await ready; for key in "$@"; do s3 cp "s3://$key" - | cmp - "$drill/sample"; done; }

start 2 3 4 5 6 7
shale gateway >> "$drill.1.log" 2>&1 &
await status
head -c 1000000 /dev/urandom > "$drill/sample"
s3 mb s3://vault
shale admin ranges split vault/m
s3 cp --quiet "$drill/sample" s3://vault/a
s3 cp --quiet "$drill/sample" s3://vault/z
shale admin backup schedule "$drill/backups"
"""

# That range returns to the backup. The root keeps vault/b, which is newer.
ONE_RANGE_LOSES_ALL_REPLICAS = """
shale admin backup now
s3 cp --quiet "$drill/sample" s3://vault/b
crash 2 3 4; rm -rf "$drill"/{2,3,4}/ranges
start 2 3 4
shale recover --accept-loss
verify vault/a vault/b vault/z
shale admin recovery accept
await status
"""

# Everything returns to the backup. vault/c is newer, and is rescued from the storage hosts.
ALL_META_HOSTS_ARE_DESTROYED = """
shale admin backup now
s3 cp --quiet "$drill/sample" s3://vault/c
crash 2 3 4; rm -rf "$drill"/{2,3,4}
start 2 3 4
shale recover --accept-loss
verify vault/a vault/b vault/z
rescued=$(s3 ls --recursive s3://lost-and-found | grep -o '[a-z]*/vault/c@.*')
s3 cp --quiet "s3://lost-and-found/$rescued" s3://vault/c
verify vault/c
shale admin recovery accept
shale admin recovery discard
"""


def test_hosts_are_started_replaced_added_and_removed(tmp_path):
    said = run_isolated(tmp_path, CREDENTIALS + HOSTS + examples("docs/operate/clusters.md"))
    assert "3 of 3 online" in said and "removed s4.lan:" in said


@pytest.mark.soak
def test_the_runbook_needs_no_other_page(tmp_path):
    """The page itself is the first of three drills: two of the three meta hosts are destroyed."""
    page = "docs/operate/recovery.md"
    drills = examples(page) + ONE_RANGE_LOSES_ALL_REPLICAS + ALL_META_HOSTS_ARE_DESTROYED
    said = run_isolated(tmp_path, CREDENTIALS + DRILL_CLUSTER + drills)
    assert said.count("\ndone: check your data") == 3
    assert said.count("warning: replaced hosts may have a newer replica: 127.0.0.") == 3
    as_shown = re.sub(r"127\.0\.0\.4:9100, at term \d+, index \d+", "m3.lan:9100, at term 3, index 81", said)
    assert_prints_what_it_shows(page, as_shown)
