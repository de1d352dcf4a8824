"""Event notifications on three hosts, with aws-cli, mc, a webhook and a real NATS server."""

import base64
import contextlib
import json
import subprocess

import botocore.exceptions
import pytest
from helpers import wire
from helpers.clients import Aws
from helpers.cluster import Cluster
from helpers.programs import program
from helpers.receivers import (
    SECONDS,
    NatsClient,
    NatsServer,
    Webhook,
    add_rule,
    await_cluster_queue,
    jetstream_in,
    key_of,
    records_of,
    state_of,
    targets,
)
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.apps]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    three = Cluster(tmp_path_factory.mktemp("notifications"), 3, 1, ["--reactors", "1"])
    try:
        yield three.start()
    finally:
        three.kill9()


class Mc:
    """mc with the alias `s` for one host."""

    def __init__(self, host, folder):
        self.folder = folder
        self.environment = {
            "HOME": str(folder),
            "MC_CONFIG_DIR": str(folder / "mc"),
            "MC_UPDATE": "off",
            "MC_HOST_s": f"http://{ACCESS_KEY}:{SECRET_KEY}@{host.address}:{host.port}",
        }

    def run(self, *arguments):
        command = [program("mc"), *map(str, arguments)]
        done = subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=SECONDS)
        assert done.returncode == 0, done
        return done.stdout

    @contextlib.contextmanager
    def running(self, name, *arguments):
        """Yields the file that receives its output."""
        path = self.folder / name
        with open(path, "wb") as out:
            process = subprocess.Popen([program("mc"), *arguments], env=self.environment, stdout=out, stderr=out)
        try:
            yield path
        finally:
            process.kill()
            process.wait()


def test_rules_from_aws_cli_select_events_for_a_webhook_and_nats(cluster, tmp_path):
    def rule(arn, event, name, value):
        return {
            "QueueArn": arn,
            "Events": [event],
            "Filter": {"Key": {"FilterRules": [{"Name": name, "Value": value}]}},
        }

    with Webhook() as hook, NatsServer(tmp_path) as nats, NatsClient(nats, "s3.events") as client:
        targets(cluster.hosts[0], "add", "thumbnails", hook.url, SHALE_TARGET_TOKEN="token")
        targets(cluster.hosts[1], "add", "bus", nats.url, "--subject", "s3.events")
        aws = [Aws(host, tmp_path) for host in cluster.hosts]
        rules = [
            rule("arn:shale:sqs::thumbnails:webhook", "s3:ObjectCreated:*", "suffix", ".jpg"),
            rule("arn:shale:sqs::bus:nats", "s3:ObjectRemoved:*", "prefix", "old/"),
        ]
        aws[2].make_bucket("photos")
        aws[2].run(
            *("s3api", "put-bucket-notification-configuration", "--bucket", "photos"),
            *("--notification-configuration", json.dumps({"QueueConfigurations": rules})),
        )
        assert json.loads(hook.requests[0].body)["Event"] == "s3:TestEvent"
        (tmp_path / "file").write_bytes(bytes(100_000))
        for one, key in zip(aws, ("a.txt", "b.jpg", "old/c.jpg"), strict=True):
            one.put(tmp_path / "file", "photos", key)
        aws[0].run("s3", "rm", "--recursive", "s3://photos")
        for host in cluster.hosts:
            await_cluster_queue(host, "thumbnails", events=0, delivered=2)
            await_cluster_queue(host, "bus", events=0, delivered=1)
        assert set(hook.keys()) == {"b.jpg", "old/c.jpg"}
        assert {record["s3"]["object"]["size"] for record in hook.records()} == {100_000}
        assert {request.headers["Authorization"] for request in hook.requests} == {"Bearer token"}
        assert eventually(lambda: set(client.keys()) == {"old/c.jpg"}, SECONDS)


def test_mc_event_adds_lists_and_removes_rules(cluster, tmp_path):
    mc = [Mc(host, tmp_path) for host in cluster.hosts]
    arn = "arn:minio:sqs::primary:webhook"
    with Webhook() as hook:
        targets(cluster.hosts[0], "add", "primary", hook.url)
        mc[0].run("mb", "s/rules")
        mc[0].run("event", "add", "s/rules", arn, "--suffix", ".jpg")
        mc[1].run("event", "add", "s/rules", arn, "--suffix", ".png", "--event", "put")
        listed = [json.loads(line) for line in mc[2].run("event", "ls", "s/rules", "--json").splitlines()]
        assert [(one["arn"], one["suffix"]) for one in listed] == [(arn, ".jpg"), (arn, ".png")]
        (tmp_path / "a.jpg").write_text("x")
        mc[1].run("cp", tmp_path / "a.jpg", "s/rules")
        assert eventually(lambda: "s3:ObjectCreated:Put" in [one["eventName"] for one in hook.records()], SECONDS)
        mc[2].run("event", "rm", "s/rules", arn, "--suffix", ".png", "--event", "put")
        assert mc[0].run("event", "ls", "s/rules").count(arn) == 1
        mc[2].run("event", "rm", "s/rules", "--force")
        assert mc[0].run("event", "ls", "s/rules") == ""
        targets(cluster.hosts[0], "remove", "primary", "force")


def test_mc_watches_and_mirrors_through_any_host_the_writes_through_all(cluster, tmp_path):
    clients = [host.client() for host in cluster.hosts]
    clients[0].create_bucket(Bucket="watched")

    def seen(path):
        events = [json.loads(line)["events"] for line in path.read_text().split("\n")[:-1]]
        return [(one["type"], one["path"].partition("/watched/")[2]) for one in events]

    def all_are_listening():
        clients[0].put_object(Bucket="watched", Key="probe", Body=b"")
        return all(seen(output) for output in outputs)

    with contextlib.ExitStack() as stack:
        watches = [*((host, "s/watched") for host in cluster.hosts), (cluster.hosts[1], "s")]
        Mc(cluster.hosts[0], tmp_path).run("ls", "s")  # creates its configuration
        outputs = [
            stack.enter_context(Mc(host, tmp_path).running(f"watch-{number}", "watch", "--json", target))
            for number, (host, target) in enumerate(watches)
        ]
        assert eventually(all_are_listening, SECONDS), [output.read_text() for output in outputs]
        for number, client in enumerate(clients):
            client.put_object(Bucket="watched", Key=f"from {number}", Body=b"x")
        clients[2].delete_object(Bucket="watched", Key="from 0")
        wanted = [("ObjectCreated:Put", f"from {number}") for number in range(3)] + [("ObjectRemoved:Delete", "from 0")]
        wanted = [(f"s3:{name}", key) for name, key in wanted]
        for output in outputs:
            assert eventually(lambda path=output: seen(path)[-4:] == wanted, SECONDS), output.read_text()

    copy = tmp_path / "copy"
    copy.mkdir()
    with Mc(cluster.hosts[2], tmp_path).running("mirror", "mirror", "--watch", "--remove", "s/watched", copy) as output:
        assert eventually((copy / "from 1").exists, SECONDS), output.read_text()
        assert eventually(lambda: cluster.hosts[2].metrics()["shale_s3_requests_active"] == 1, SECONDS)
        clients[0].put_object(Bucket="watched", Key="new", Body=b"new")
        clients[1].delete_object(Bucket="watched", Key="from 1")
        assert eventually(lambda: (copy / "new").exists() and not (copy / "from 1").exists(), SECONDS), (
            output.read_text()
        )


def test_mc_mirrors_the_buckets_that_are_created_while_it_watches(cluster, new_server, tmp_path):
    source, target = new_server(tmp_path / "source").start(), cluster.hosts[0]
    mc = Mc(source, tmp_path)
    mc.environment["MC_HOST_t"] = Mc(target, tmp_path).environment["MC_HOST_s"]

    def is_listening():
        """The first pass copies this key at most once, so a second copy comes from an event."""
        arrived = wire.request(target, "GET", "mirrored-early", "probe")
        bodies.update([arrived.body] if arrived.status == 200 else [])
        source.client().put_object(Bucket="mirrored-early", Key="probe", Body=str(len(bodies)))
        return len(bodies) > 1

    bodies = set()
    source.client().create_bucket(Bucket="mirrored-early")
    with mc.running("mirror", "mirror", "--watch", "--overwrite", "s", "t") as output:
        assert eventually(is_listening, SECONDS), output.read_text()
        source.client().create_bucket(Bucket="mirrored-late")
        source.client().put_object(Bucket="mirrored-late", Key="key", Body=b"x")
        assert eventually(lambda: wire.request(target, "GET", "mirrored-late", "key").status == 200, SECONDS)


def leader_of(cluster):
    return next(host for host in cluster.hosts if json.loads(host.admin("/cluster")[1])["hosts"][0]["leads"])


def test_queued_events_survive_the_leader_and_arrive_in_order(cluster, tmp_path):
    keys, versions = "abcde", 12
    total = len(keys) * versions
    with Webhook() as hook, NatsServer(tmp_path, jetstream_in(tmp_path)) as nats:
        with NatsClient(nats) as client:
            client.api("STREAM.CREATE.S3", name="S3", subjects=["s3.>"])
        targets(cluster.hosts[0], "add", "hook", hook.url, "--max-events", total)
        targets(cluster.hosts[0], "add", "stream", nats.url, "--subject", "s3.events", "--jetstream", "on")
        add_rule(cluster.hosts[0], "to-hook", "hook")
        add_rule(cluster.hosts[0], "to-stream", "stream")
        hook.status = 503
        nats.kill9()
        clients = [host.client() for host in cluster.hosts]
        for size in range(versions):
            for number, key in enumerate(keys):
                for bucket in ("to-hook", "to-stream"):
                    clients[(size + number) % 3].put_object(Bucket=bucket, Key=key, Body=bytes(size))
        assert eventually(lambda: state_of(cluster.hosts[0], "stream")["state"] == "failing", SECONDS)
        for host, s3 in zip(cluster.hosts, clients, strict=True):
            with pytest.raises(botocore.exceptions.ClientError, match=r"SlowDown.*'hook'"):
                s3.put_object(Bucket="to-hook", Key="refused", Body=b"")
            listing = targets(host, status=1)
            assert "status 503" in listing and "cannot connect to NATS" in listing
            assert host.metrics()['shale_notification_queue_events{target="hook"}'] == total

        # The leader dies with requests in flight, which the webhook has processed but not yet confirmed.
        hook.responds.clear()
        hook.status = 200
        assert eventually(hook.records, SECONDS)
        leader = leader_of(cluster)
        leader.kill9()
        hook.responds.set()
        nats.start()
        survivor = next(host for host in cluster.hosts if host is not leader)
        await_cluster_queue(survivor, "hook", events=0, delivered=total, dropped=0)
        await_cluster_queue(survivor, "stream", events=0, delivered=total, dropped=0)
        leader.start()
        await_cluster_queue(leader, "hook", events=0, delivered=total)

        assert len(hook.records()) > total, "the unconfirmed events are repeated"
        ids = {request.headers["X-Shale-Event-Id"] for request in hook.requests}
        assert len(ids) == total
        with NatsClient(nats) as client:
            assert client.api("STREAM.INFO.S3")["state"]["messages"] == total
            stored = [client.api("STREAM.MSG.GET.S3", seq=seq + 1)["message"]["data"] for seq in range(total)]
        for records in (hook.records(), records_of(map(base64.b64decode, stored))):
            for key in keys:
                sizes = [record["s3"]["object"]["size"] for record in records if key_of(record) == key]
                assert list(dict.fromkeys(sizes)) == list(range(versions))
