"""Three hosts use most features at once, under load, while one of them restarts with a new drive.

The stages `tsan` and `e2e-asan` run this file with the sanitizers, which can only find faults in code that runs.
"""

import concurrent.futures
import itertools
import json
import shutil
import threading

import pytest
from helpers.backups import folder
from helpers.cluster import Client
from helpers.commands import admin
from helpers.large_host import await_ranges
from helpers.ledger import Crowd, content
from helpers.lifecycle import set_rules
from helpers.objects import keys
from helpers.receivers import Webhook, add_rule, key_of, targets
from helpers.replicating import add, await_drained
from helpers.wire import eventually

pytestmark = pytest.mark.full

FLAGS = ["--reactors", "8", "--pack-delay", "1", "--lifecycle-day", "1"]
SECONDS_MAX = 300
REBUILT = 'shale_rebalance_written_bytes_total{kind="rebuild"}'
RETRIES = {"total_max_attempts": 10, "mode": "standard"}


def write_versions(host, stopping):
    """Encrypted versions and their copies. Returns the body of every version that was acknowledged."""
    s3, versions = host.client(retries=RETRIES), {}
    for number in itertools.count():
        if stopping.wait(0.05):
            return versions
        where, body = {"Bucket": "history", "Key": str(number % 50)}, content(number, [3000, 9000, 200_000][number % 3])
        made = s3.put_object(**where, Body=body, ServerSideEncryption=["AES256", "aws:kms"][number % 2])
        versions[where["Key"], made["VersionId"]] = body
        s3.copy_object(Bucket="expiring", Key=str(number), CopySource=where)
        s3.put_object(Bucket="copied", Key=str(number), Body=body)
        s3.list_object_versions(Bucket="history", MaxKeys=20)


def watch(hosts, stopping):
    while not stopping.wait(0.3):
        for host, path in itertools.product(
            hosts, ["/metrics", "/tasks", "/drives", "/ranges", "/cluster", "/rebalance"]
        ):
            assert host.admin(path, timeout=SECONDS_MAX)[0] in (200, 503), path


@pytest.mark.soak
def test_all_features_at_once(new_cluster, new_server, tmp_path):
    target = new_server(flags=["--reactors", "1"]).start()
    cluster = new_cluster(3, flags=FLAGS).start()
    first, second, third = cluster.hosts
    cluster.wait_until_whole(SECONDS_MAX)
    s3 = first.client(retries=RETRIES)
    stopping = threading.Event()
    with Webhook() as hook, concurrent.futures.ThreadPoolExecutor(2) as pool:
        targets(first, "add", "hook", hook.url)
        add_rule(first, "history", "hook")
        for bucket in ("load", "crowd", "expiring", "copied"):
            s3.create_bucket(Bucket=bucket)
        s3.put_bucket_versioning(Bucket="history", VersioningConfiguration={"Status": "Enabled"})
        set_rules(s3, "expiring", {"Expiration": {"Days": 1}})
        for count, bucket in enumerate(("crowd", "expiring", "copied"), 2):
            admin(first, "ranges", "split", bucket)
            await_ranges(first, count)  # under the sanitizers, a new range takes seconds to open
        add(first, "copied", target)
        client, crowd = Client(cluster, "load", 0), Crowd(second, "crowd", 3, pause=0.05)
        crowd.tolerate(503)
        crowd.begin()
        writing, watching = pool.submit(write_versions, first, stopping), pool.submit(watch, [first, second], stopping)

        def serve_some_requests():
            before = client.requests
            assert eventually(lambda: client.requests > before + 20, SECONDS_MAX)

        try:
            for words in [
                ("ranges", "split", "history/25"),
                ("backup", "schedule", folder(tmp_path), "manual"),
                ("user", "set", "ann", "readonly"),
                ("redundancy", "set", "2+2"),
                ("scrub", "start"),
                ("backup", "now"),
            ]:
                serve_some_requests()
                admin(first, *words)
            third.stop()
            serve_some_requests()
            shutil.rmtree(third.directories[-1])
            third.directories[-1].mkdir()
            third.start()
            assert eventually(lambda: any(host.metrics()[REBUILT] for host in cluster.hosts), SECONDS_MAX)
            serve_some_requests()
        finally:
            stopping.set()
            crowd.end()
            client.end()
        versions = writing.result()
        watching.result()
        assert not crowd.errors, crowd.errors[0]

        def delivered():
            return {(key_of(record), record["s3"]["object"]["versionId"]) for record in hook.records()}

        assert eventually(lambda: delivered() >= versions.keys(), SECONDS_MAX)

    cluster.wait_until_whole(SECONDS_MAX)
    assert len(json.loads(first.admin("/ranges")[1])["ranges"]) == 5
    await_drained(first, "copied", SECONDS_MAX)
    assert keys(target.client(), "copied") == keys(s3, "copied")
    assert eventually(lambda: not keys(s3, "expiring"), SECONDS_MAX)
    crowd.check()
    client.check(third)
    reader = third.client(retries=RETRIES)
    for (key, version), body in versions.items():
        assert reader.get_object(Bucket="history", Key=key, VersionId=version)["Body"].read() == body
    for host in cluster.hosts:
        host.stop()
