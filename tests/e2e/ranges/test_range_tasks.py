"""Lifecycle rules, packing and event delivery reach every key range before, during and after an upgrade."""

import json

import pytest
from helpers.commands import admin
from helpers.key_ranges import ranges, settle
from helpers.lifecycle import set_rules
from helpers.objects import keys
from helpers.packing import where
from helpers.receivers import Webhook, targets
from helpers.releases import FLOOR, LATEST, level, release, switch
from helpers.wire import eventually

pytestmark = pytest.mark.full  # it builds the previous release

SECONDS_MAX = 60
PREFIXES = ("a", "h", "r")  # one in each range
PACKED = 17  # objects of 16 KiB that are worth a pack


def served_ranges(host):
    tasks = json.loads(host.admin("/tasks")[1])["tasks"]
    return {task["subject"] for task in tasks if task["name"] == "event-dispatch"}


def serves_what_it_leads(host):
    leaders = [voter["address"] for one in ranges(host) for voter in one["voters"] if voter["leads"]]
    own = host.flags[host.flags.index("--cluster-address") + 1]
    return len(leaders) == len(PREFIXES) and len(served_ranges(host)) == leaders.count(own)


def check_work_is_done(host, hook, stage):
    s3 = host.client()
    doomed = {f"{prefix}/doomed/{stage}" for prefix in PREFIXES}
    admin(host, "rebalance", "pause")  # so that all objects of a range are due in one pass
    for prefix in PREFIXES:
        s3.put_object(Bucket="data", Key=f"{prefix}/doomed/{stage}", Body=b"x")
        for number in range(PACKED):
            s3.put_object(Bucket="data", Key=f"{prefix}/{stage}/{number}", Body=bytes(16 << 10))
    assert eventually(lambda: not doomed & set(keys(s3, "data")), SECONDS_MAX)
    assert eventually(lambda: doomed <= set(hook.keys()), SECONDS_MAX)
    admin(host, "rebalance", "resume")
    for prefix in PREFIXES:
        assert eventually(lambda key=f"{prefix}/{stage}/0": where(host, key, "data").get("packed"), SECONDS_MAX)


def test_no_range_is_left_out_while_releases_are_mixed(new_cluster):
    cluster = new_cluster(3, 1, ["--reactors", "1", "--lifecycle-day", "1", "--pack-delay", "1"])
    for host in cluster.hosts:
        host.wrapper = release(FLOOR)
    first, second, last = cluster.start().hosts
    s3 = first.client()
    s3.create_bucket(Bucket="data")
    for count, key in enumerate(("g", "p"), 1):
        settle(first, count)
        admin(first, "ranges", "split", f"data/{key}")
    settle(first, 3)
    set_rules(s3, "data", *({"Filter": {"Prefix": f"{one}/doomed/"}, "Expiration": {"Days": 1}} for one in PREFIXES))
    with Webhook() as hook:
        targets(first, "add", "hook", hook.url)
        rule = {"QueueArn": "arn:shale:sqs::hook:webhook", "Events": ["s3:LifecycleExpiration:*"]}
        s3.put_bucket_notification_configuration(
            Bucket="data", NotificationConfiguration={"QueueConfigurations": [rule]}
        )
        for host in (first, second):
            switch(host, [])
            settle(host, 3)
        check_work_is_done(first, hook, "mixed")

        switch(last, [])
        assert eventually(lambda: all(level(host) == LATEST for host in cluster.hosts), SECONDS_MAX)
        settle(first, 3)
        check_work_is_done(first, hook, "upgraded")
        assert eventually(lambda: all(map(serves_what_it_leads, cluster.hosts)), SECONDS_MAX)
