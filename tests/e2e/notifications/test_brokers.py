"""Event notifications to real Kafka and RabbitMQ brokers, which `./dev soak brokers` installs."""

import concurrent.futures
import json
import threading
import time
import urllib.parse

import pytest
from helpers.brokers import PASSWORD, USER, Kafka, RabbitMQ, secrets_for
from helpers.certificates import Authority
from helpers.cluster import Cluster
from helpers.minio_process import running_minio
from helpers.minio_swap import swap
from helpers.receivers import (
    SECONDS,
    Webhook,
    add_rule,
    await_cluster_queue,
    await_failure,
    await_queue,
    key_of,
    put,
    records_of,
    state_of,
    targets,
)
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.brokers, pytest.mark.filterwarnings("ignore:.*_text is deprecated")]


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    made = Authority(tmp_path_factory.mktemp("authority"))
    made.pair = made.give("broker", 1, name_of_host="broker.invalid")
    return made


@pytest.fixture(scope="module")
def kafka(tmp_path_factory, authority):
    with Kafka(tmp_path_factory.mktemp("kafka"), *authority.pair).running() as running:
        yield running


@pytest.fixture(scope="module")
def amqp(tmp_path_factory, authority):
    with RabbitMQ(tmp_path_factory.mktemp("amqp"), *authority.pair).running() as running:
        yield running


@pytest.fixture(params=["kafka", "amqp"])
def broker(request):
    return request.getfixturevalue(request.param)


def connect(node, broker, name, *more, url=None):
    """Adds a target and a bucket, which have the name of the topic or queue."""
    flags = [*broker.flags(name), *more]
    targets(node, "add", name, url or broker.url, *flags, **secrets_for(flags))
    add_rule(node, name, name)


def keys_in(broker, name):
    return [key_of(record) for record in records_of(one.body for one in broker.messages(name))]


def test_no_event_is_lost_or_overtaken_when_the_broker_is_killed_under_load(node, broker):
    name, stop = f"killed-{broker.type}", threading.Event()
    broker.create(name)
    if broker.type == "amqp":
        broker.restart()
    connect(node, broker, name)

    def write(writer):
        """Each of its keys gets objects of 0, 1, 2... bytes. Returns their sizes."""
        sizes = {}
        for number in range(5000):
            key = f"{writer}/{number % 40}"
            node.s3.put_object(Bucket=name, Key=key, Body=bytes(number // 40))
            sizes.setdefault(key, []).append(number // 40)
            if stop.wait(0.005 if broker.process.poll() is None and not starting else 0.1):
                break
        return sizes

    def await_more(counter, count):
        wanted = state_of(node, name)["queue"][counter] + count
        assert eventually(lambda: state_of(node, name)["queue"][counter] >= wanted, SECONDS), state_of(node, name)

    starting = False
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(write, number) for number in range(4)]
        try:
            await_more("delivered", 500)
            with broker.frozen():  # so that it dies with messages that were sent, but not stored
                await_more("events", 100)
                broker.kill9()
            starting = True
            await_failure(node, name, "cannot connect")
            broker.start()
            starting = False
            await_more("delivered", state_of(node, name)["queue"]["events"] + 200)
        finally:
            stop.set()
    await_queue(node, name, events=0, dropped=0, failure=None)
    received = {}
    for record in records_of({one.id: one.body for one in broker.messages(name)}.values()):
        received.setdefault(key_of(record), []).append(record["s3"]["object"]["size"])
    assert received == {key: sizes for writer in writers for key, sizes in writer.result().items()}


def test_a_broker_that_hangs_confirms_nothing_and_delays_neither_others_nor_a_restart(node, broker):
    name = f"hung-{broker.type}"
    broker.create(name)
    connect(node, broker, name)
    put(node, name, "first")
    await_queue(node, name, delivered=1)
    with broker.frozen(), Webhook() as hook:
        put(node, name, *"abc")
        targets(node, "add", f"beside-{name}", hook.url)
        add_rule(node, f"beside-{name}", f"beside-{name}")
        put(node, f"beside-{name}", "key")
        await_queue(node, f"beside-{name}", delivered=1)
        await_failure(node, name, "timed out")
        node.s3 = node.restart().client()
        await_queue(node, name, events=3, delivered=1)
    await_queue(node, name, events=0, delivered=4)
    assert set(keys_in(broker, name)) == {"first", *"abc"}


def test_events_wait_for_their_topic_or_queue(node, broker):
    name = f"late-{broker.type}"
    connect(node, broker, name)
    put(node, name, *"abc")
    await_failure(node, name, {"kafka": "Unknown topic", "amqp": "no queue is bound"}[broker.type])
    await_queue(node, name, events=3, delivered=0)
    broker.create(name)
    await_queue(node, name, events=0, delivered=3)
    assert sorted(keys_in(broker, name)) == [*"abc"]


def test_tls_and_passwords_are_checked(node, broker, authority, tmp_path):
    name, other = f"tls-{broker.type}", Authority(tmp_path)
    (tmp_path / "both.pem").write_text(
        other.give("other", 1)[0].read_text() + authority.certificate.read_text()  # the right one is not the first
    )
    broker.create(name)
    connect(node, broker, name)

    def attempt(status, url=broker.tls_url, ca=tmp_path / "both.pem", password=PASSWORD):
        targets(node, "update", name, url, "--target-user", USER, "--target-ca", ca, SHALE_TARGET_PASSWORD=password)
        return targets(node, "test", name, status=status).lower()

    assert "authentication" in attempt(1, password="wrong")
    assert "verif" in attempt(1, ca=other.certificate)
    assert "verif" in attempt(1, ca="")
    assert "cannot connect" in attempt(1, url=broker.tls_url.replace("127.0.0.1", "localhost"))  # another name
    assert "cannot connect" in attempt(1, url=broker.url.replace("://", "s://"))
    attempt(0)
    assert [json.loads(one.body)["Event"] for one in broker.messages(name)] == ["s3:TestEvent"]
    assert PASSWORD not in node.log() + targets(node, "show", name) + json.dumps(state_of(node, name))


@pytest.mark.parametrize("bits", [256, 512])
def test_kafka_with_scram_and_a_first_broker_that_is_down(node, kafka, authority, bits):
    name = f"scram-{bits}"
    kafka.create(name)
    flags = ["--target-user", USER, "--target-ca", authority.certificate, "--sasl-mechanism", f"SCRAM-SHA-{bits}"]
    connect(node, kafka, name, *flags, url=kafka.tls_url.replace("//", f"//127.0.0.2:{kafka.tls_port},"))
    targets(node, "test", name)
    assert len(kafka.messages(name)) == 1


def test_a_message_that_kafka_refuses_stays_queued(node, kafka):
    kafka.create("tiny", **{"max.message.bytes": "100"})
    connect(node, kafka, "tiny")
    put(node, "tiny", "key")
    await_failure(node, "tiny", "too large")
    await_queue(node, "tiny", events=1, delivered=0)
    targets(node, "purge", "tiny")


@pytest.mark.parametrize("limit", [128 << 10, 4 << 10])
def test_a_backlog_passes_the_size_limit_of_kafka(node, kafka, limit):
    name, keys = f"limit-{limit}", [f"{number:0900}" for number in range(500)]
    kafka.create(name, **{"max.message.bytes": str(limit)})
    connect(node, kafka, name, "--topic", "nowhere")  # to build up a backlog
    put(node, name, *keys)
    targets(node, "update", name, "--topic", name)
    before = state_of(node, name)["queue"]["failures"]
    await_queue(node, name, events=0, delivered=len(keys))
    refusals = 0 if limit > 64 << 10 else 3  # until the batches have shrunk
    assert state_of(node, name)["queue"]["failures"] <= before + refusals + 1  # one may be of the former topic
    assert sorted(keys_in(kafka, name)) == keys


def await_retries(node, name, count):
    wanted = state_of(node, name)["queue"]["failures"] + count
    assert eventually(lambda: state_of(node, name)["queue"]["failures"] >= wanted, SECONDS, 0.5)


def test_a_full_amqp_queue_does_not_flood_the_others_of_its_exchange(node, amqp):
    amqp.create("stuck", **{"x-max-length": 1, "x-overflow": "reject-publish"})
    amqp.create("healthy")
    with amqp.channel() as channel:
        for queue in ("stuck", "healthy"):
            channel.queue_bind(queue, "amq.fanout")
    connect(node, amqp, "stuck", "--exchange", "amq.fanout")
    keys = [str(number) for number in range(100)]
    put(node, "stuck", *keys)
    await_retries(node, "stuck", 4)
    with amqp.channel() as channel:
        channel.queue_delete("stuck")
    await_queue(node, "stuck", events=0, delivered=len(keys))
    received = keys_in(amqp, "healthy")
    assert set(received) == set(keys) and len(received) < 3 * len(keys)


def test_a_full_amqp_queue_confirms_a_part_of_a_batch(node, amqp):
    connect(node, amqp, "short")
    put(node, "short", *"abcde")
    amqp.create("short", **{"x-max-length": 3, "x-overflow": "reject-publish"})
    await_failure(node, "short", "full")
    await_queue(node, "short", events=2, delivered=3)
    amqp.create("rest")
    targets(node, "update", "short", "--routing-key", "rest")
    await_queue(node, "short", events=0, delivered=5)
    assert sorted(keys_in(amqp, "short") + keys_in(amqp, "rest")) == [*"abcde"]


@pytest.fixture
def cluster(tmp_path):
    three = Cluster(tmp_path, 3, 1, ["--reactors", "1"])
    try:
        yield three.start()
    finally:
        three.kill9()


def test_no_event_is_lost_when_each_host_is_killed_and_the_target_changes(cluster, broker):
    name, moved, written = f"hosts-{broker.type}", f"moved-{broker.type}", []
    broker.create(name)
    broker.create(moved)
    connect(cluster.hosts[0], broker, name)

    def write_through_all():
        for host in 3 * cluster.hosts:
            written.append(str(len(written)))
            host.client().put_object(Bucket=name, Key=written[-1])

    for number, victim in enumerate(cluster.hosts):  # one of them leads when it dies
        survivor = cluster.hosts[number - 1]
        cluster.wait_until_whole()
        with broker.frozen():  # so that no event is confirmed before the kill
            write_through_all()
            if number == 1:
                targets(survivor, "update", name, *broker.flags(moved), **secrets_for(broker.flags(moved)))
            victim.kill9()
        await_cluster_queue(survivor, name, events=0, dropped=0)
        victim.start()
    before, after = set(keys_in(broker, name)), set(keys_in(broker, moved))
    assert before | after == set(written)
    assert set(written[:9]) <= before and set(written[-9:]) <= after - before


def test_an_exchange_is_declared_on_request(node, amqp):
    connect(node, amqp, "declared", "--exchange", "declared", "--mandatory", "off")
    assert "no exchange 'declared'" in targets(node, "test", "declared", status=1)
    targets(node, "update", "declared", "--exchange-type", "topic")
    targets(node, "test", "declared")
    with amqp.channel() as channel:
        channel.exchange_declare("declared", "topic", durable=True)  # fails if it differs
    targets(node, "update", "declared", "--auto-delete", "on")
    assert "inequivalent arg 'auto_delete'" in targets(node, "test", "declared", status=1)


def test_an_alarm_of_rabbitmq_is_named(node, amqp):
    amqp.create("alarm")
    connect(node, amqp, "alarm")
    amqp.restart({"disk_free_limit.absolute": "1000000GB"})
    try:
        put(node, "alarm", "key")
        await_failure(node, "alarm", "low on memory or disk space")
    finally:
        amqp.kill9()
        amqp.start()
    await_queue(node, "alarm", events=0, delivered=1)


def test_one_connection_outlasts_an_alarm_and_idleness_and_repeats_no_event(node, amqp):
    keys = [f"{number:0900}" for number in range(600)]
    connect(node, amqp, "memory", "--routing-key", "nowhere")  # to build up a backlog
    put(node, "memory", *keys)
    amqp.create("memory")
    before = amqp.accepted_connections()
    amqp.control("set_vm_memory_high_watermark", "0")
    try:
        targets(node, "update", "memory", "--routing-key", "memory")
        await_retries(node, "memory", 9)  # longer than the timeouts of a batch and of heartbeats
        await_failure(node, "memory", "low on memory or disk space")
    finally:
        amqp.control("set_vm_memory_high_watermark", "0.4")
    await_queue(node, "memory", events=0, delivered=len(keys))
    time.sleep(20)  # the broker closes a silent connection after 15 s
    put(node, "memory", "last")
    await_queue(node, "memory", delivered=len(keys) + 1)
    assert amqp.accepted_connections() == before + 1
    assert sorted(keys_in(amqp, "memory")) == [*keys, "last"]


def test_consumers_see_the_same_messages_after_shale_replaces_minio(kafka, amqp, authority, new_server, tmp_path):
    login = f"//{USER}:{urllib.parse.quote(PASSWORD, safe='')}@"
    settings = {
        "KAFKA": {"BROKERS": f"127.0.0.1:{kafka.tls_port}", "TOPIC": "swap", "TLS": "on", "SASL": "on"}
        | {"SASL_USERNAME": USER, "SASL_PASSWORD": PASSWORD, "SASL_MECHANISM": "sha512"},
        "AMQP": {"URL": amqp.tls_url.replace("//", login), "EXCHANGE": "swap", "EXCHANGE_TYPE": "direct"}
        | {"ROUTING_KEY": "events"},
    }
    variables = {"SSL_CERT_FILE": str(authority.certificate)}
    for kind, values in settings.items():
        variables |= {f"MINIO_NOTIFY_{kind}_{name}_MAIN": value for name, value in (values | {"ENABLE": "on"}).items()}
    kafka.create("swap")
    amqp.create("swap")
    with amqp.channel() as channel:
        channel.exchange_declare("swap", "direct")
        channel.queue_bind("swap", "swap", "events")
    keys = [f"in/red flower {number} ü.jpg" for number in range(12)]

    def essence(message):
        document = json.loads(message.body)
        record = document["Records"][0]
        stored = [record["s3"]["object"].get(name) for name in ("key", "size", "eTag")]
        names = [record[name] for name in ("eventName", "eventSource", "eventVersion")]
        return repr([message.routing, document["EventName"], document["Key"], names, stored])

    def observe(s3, has_ids):
        seen = set()
        for key in keys:
            s3.put_object(Bucket="app", Key=key, Body=b"x")
            s3.delete_object(Bucket="app", Key=key)

        def has_all():
            messages = kafka.messages("swap") + amqp.messages("swap")
            seen.update(essence(one) for one in messages if bool(one.id) == has_ids)
            return len(seen) == 4 * len(keys)

        assert eventually(has_all, SECONDS, 1), seen
        return seen

    with running_minio(tmp_path / "minio", **variables) as minio:
        minio.s3.create_bucket(Bucket="app")
        for kind in ("kafka", "amqp"):
            minio.mc("event", "add", "old/app", f"arn:minio:sqs::MAIN:{kind}", "--event", "put,delete")
        before = observe(minio.s3, False)
    server = new_server(tmp_path / "minio/data")
    assert observe(swap(server, (ACCESS_KEY, SECRET_KEY), **variables), True) == before
    assert "MINIO_NOTIFY" not in server.log() and PASSWORD not in server.log()
