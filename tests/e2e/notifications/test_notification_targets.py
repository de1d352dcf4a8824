"""`shale admin targets` and the delivery to webhooks and NATS, on one host (docs/use/notifications.md)."""

import base64
import json
import signal
import socket
import subprocess
import types

import botocore.exceptions
import pytest
from helpers.admin_api import check_answer
from helpers.alerts import assert_fire, scrape
from helpers.certificates import Authority
from helpers.commands import shale_admin
from helpers.receivers import (
    SECONDS,
    NatsClient,
    NatsServer,
    Webhook,
    add_rule,
    await_failure,
    await_queue,
    jetstream_in,
    put,
    state_of,
    targets,
)
from helpers.server import BINARY
from helpers.wire import eventually

TOKEN = "token-b7c1d2e3f4a5"
PASSWORD = "password-91f0 e8d7"


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    made = Authority(tmp_path_factory.mktemp("authority"))
    made.pair = made.give("target", 1)
    return made


@pytest.fixture
def hook():
    with Webhook() as made:
        yield made


# --- webhooks ---


def test_a_webhook_gets_events_with_secrets_that_are_never_shown(node, hook, tmp_path):
    (tmp_path / "token").write_text(f"{TOKEN}\n")
    url = f"{hook.url}/a/../b%20c?code=query-5d4c3b2a"
    shown = targets(node, "add", "plain", url, SHALE_TARGET_TOKEN_FILE=tmp_path / "token")
    assert "arn:shale:sqs::plain:webhook" in shown and "credentials: token" in shown
    add_rule(node, "plain", "plain")
    keys = ["one", "two words+ü"]
    for count, key in enumerate(keys, 1):
        put(node, "plain", key)
        await_queue(node, "plain", delivered=count)
    assert hook.keys() == keys
    first, second = hook.requests
    assert first.path == "/a/../b%20c?code=query-5d4c3b2a"
    assert (first.headers["Authorization"], first.headers["Content-Type"]) == (f"Bearer {TOKEN}", "application/json")
    assert first.port == second.port, "the connection is kept open"
    assert first.headers["X-Shale-Event-Id"] != second.headers["X-Shale-Event-Id"]

    shown += targets(node) + targets(node, "show", "plain") + targets(node, "show", "plain", "--json")
    assert "2 delivered, 0 dropped" in shown and "buckets:     plain" in shown
    assert 'status=200 target="/targets/add?name=plain"' in node.log()
    shown += targets(node, "add", url, "swapped", status=2)
    for secret in (TOKEN, "query-5d4c3b2a", "b%20c"):
        assert secret not in shown + node.log()
        search = ["grep", "-rqF", secret, node.directories[0]]
        statuses = (subprocess.run(search, check=False).returncode for _ in range(20))
        assert next(status for status in statuses if status != 2) == 1  # 2: the server deleted a file meanwhile


def test_an_empty_value_removes_a_setting(node):
    def after(*flags):
        targets(node, "update", "cleared", *flags)
        shown = state_of(node, "cleared")["connection"]
        return [shown.get(name) for name in ("exchange", "exchange_type", "routing_key", "credentials")]

    flags = "--exchange=e", "--exchange-type=topic", "--routing-key=k", "--target-user=ann"
    targets(node, "add", "cleared", "amqp://127.0.0.1:1", *flags, SHALE_TARGET_PASSWORD=PASSWORD)
    assert after("--exchange-type=", "--routing-key=") == ["e", None, None, "password"]
    assert "needs an exchange" in targets(node, "update", "cleared", "--exchange=", status=1)
    assert after("--exchange=", "--routing-key=q", "--target-user=", "--target-ca=") == [None, None, "q", "none"]
    targets(node, "remove", "cleared")


def test_an_update_changes_what_is_given_and_never_redirects_a_secret(node, hook):
    def authorization():
        assert "confirmed" in targets(node, "test", "moving")
        assert json.loads(hook.requests[-1].body)["Event"] == "s3:TestEvent"
        return hook.requests[-1].path, hook.requests[-1].headers["Authorization"]

    targets(node, "add", "moving", f"{hook.url}/old", "--target-user", "ann", SHALE_TARGET_PASSWORD=PASSWORD)
    assert "7 events, then events are dropped" in targets(
        node, "update", "moving", "--max-events=7", "--when-full=drop"
    )
    assert authorization() == ("/old", "Basic " + base64.b64encode(f"ann:{PASSWORD}".encode()).decode())
    targets(node, "update", "moving", SHALE_TARGET_TOKEN="Splunk 1234")
    assert "hidden path" in targets(node, "update", "moving", state_of(node, "moving")["connection"]["url"], status=1)
    assert authorization() == ("/old", "Splunk 1234")
    command = [BINARY, "admin", "--address", f"127.0.0.1:{node.admin_port}", "targets", "update", "moving", "-"]
    subprocess.run(command, input=f"{hook.url}/new\n".encode(), env={}, capture_output=True, check=True)
    assert authorization() == ("/new", None)
    assert state_of(node, "moving")["max_events"] == 7
    assert "type webhook" in targets(node, "update", "moving", "nats://127.0.0.1:1", "--subject=a", status=1)
    assert "removed" in targets(node, "remove", "moving")
    assert "no target of this name" in targets(node, "show", "moving", status=1)


@pytest.mark.full
def test_only_a_2xx_status_confirms_an_event(node, hook):
    targets(node, "add", "status", hook.url)
    with Webhook() as other:
        hook.status, hook.headers = 307, {"Location": other.url}
        assert "redirects are not followed" in targets(node, "test", "status", status=1)
        assert other.requests == []
    hook.status, hook.body = 401, b"echo of a secret"
    refusal = targets(node, "test", "status", status=1)
    assert "status 401" in refusal and "echo" not in refusal
    hook.status, hook.body = 202, bytes(1 << 20)
    targets(node, "test", "status")


@pytest.mark.full
def test_retry_after_pauses_delivery_until_it_ends_or_the_target_changes(node, hook):
    hook.status, hook.headers = 429, {"Retry-After": "86400"}
    targets(node, "add", "limited", hook.url)
    add_rule(node, "limited", "limited")
    put(node, "limited", "first")
    await_failure(node, "limited", "pauses delivery for 300 s")
    put(node, "limited", "second")
    assert not eventually(lambda: len(hook.requests) > 1, 2)
    hook.headers = {"Retry-After": "1"}
    targets(node, "update", "limited", "--max-events", "50")
    await_failure(node, "limited", "pauses delivery for 1 s")
    hook.status = 200
    await_queue(node, "limited", delivered=2)


@pytest.mark.full
def test_https_trusts_the_stored_ca(node, authority):
    with Webhook(authority.pair) as hook:
        targets(node, "add", "secure", hook.url)
        assert "certificate" in targets(node, "test", "secure", status=1)
        targets(node, "update", "secure", "--target-ca", authority.certificate)
        targets(node, "test", "secure")
        targets(node, "update", "secure", "--target-ca", "")
        targets(node, "test", "secure", status=1)
        assert len(hook.requests) == 1


def test_a_failing_target_is_visible_and_loses_nothing_silently(node, hook, tmp_path):
    targets(node, "add", "down", hook.url, "--max-events", "3")
    add_rule(node, "down", "down")
    healthy = scrape([node])
    hook.status = 502
    put(node, "down", "a", "b")
    await_failure(node, "down", "status 502")
    assert "down has been failing for" in targets(node, status=1)
    status = shale_admin("--address", f"127.0.0.1:{node.admin_port}", "status")
    assert status.returncode == 1 and "2 events queued" in status.stdout and "target down is failing" in status.stdout
    check_answer(types.SimpleNamespace(hosts=[node, node]), "get", "/cluster", 200)
    check_answer(types.SimpleNamespace(hosts=[node, node]), "get", "/targets", 200)

    put(node, "down", "c")
    with pytest.raises(botocore.exceptions.ClientError, match=r"SlowDown.*'down'"):
        put(node, "down", "refused")
    assert "state:       full" in targets(node, "show", "down", status=1)
    assert "buckets have rules for it (down)" in targets(node, "remove", "down", "force", status=1)
    targets(node, "update", "down", "--when-full", "drop")
    put(node, "down", "dropped")
    metrics = node.metrics()
    names = ("queue_events", "queue_limit_events", "target_failing", "dropped_total", "delivered_total")
    assert [metrics[f'shale_notification_{name}{{target="down"}}'] for name in names] == [3, 3, 1, 1, 0]
    alerts = ["ShaleNotificationTargetFailing", "ShaleNotificationQueueFilling", "ShaleNotificationsDropped"]
    assert_fire(alerts, healthy, scrape([node]), tmp_path)

    hook.status = 200
    await_queue(node, "down", events=0, delivered=3, failure=None)
    # The update restarts the delivery, which may repeat an event. A repetition has the same id.
    assert set(hook.keys()) == {"a", "b", "c"}
    assert len({(request.headers["X-Shale-Event-Id"], request.body) for request in hook.requests}) == 3
    assert len({request.headers["X-Shale-Event-Id"] for request in hook.requests}) == 3
    assert "down" not in "".join(json.loads(node.admin("/cluster")[1])["actions"])


@pytest.mark.full
def test_queued_events_are_discarded_only_on_request(node, hook):
    hook.status = 500
    targets(node, "add", "gone", hook.url)
    add_rule(node, "gone", "gone")
    put(node, "gone", "a", "b")
    assert targets(node, "purge", "gone") == "discarded 2 events\n"
    put(node, "gone", "c")
    node.s3.put_bucket_notification_configuration(Bucket="gone", NotificationConfiguration={})
    assert "events are queued" in targets(node, "remove", "gone", status=1)
    targets(node, "remove", "gone", "please", status=2)
    assert "discarded 1 event\n" in targets(node, "remove", "gone", "force")
    assert 'target="gone"' not in node.admin("/metrics")[1]


def test_mistakes_change_nothing(node, hook):
    targets(node, "add", "taken", hook.url)
    for arguments, status, says in [
        (["add", "taken", f"{hook.url}/other"], 1, "the name is taken"),
        (["add", "a b", hook.url], 1, "1 to 64 letters"),
        (["add", "new", "http://ann:secret@127.0.0.1/"], 1, "url contains credentials"),
        (["add", "new", hook.url, "--target-ca", "/no/such/file"], 1, "cannot read the ca"),
        (["add", "new", hook.url, "--when-full", "wait"], 2, "reject"),
        (["update", "new", hook.url], 1, "no target of this name"),
        (["test", "taken", "--subject", "a"], 2, "does not take --subject"),
    ]:
        assert says in targets(node, *arguments, status=status), arguments
    assert state_of(node, "taken")["connection"]["url"] == f"{hook.url}/"
    for method, target, status in [
        ("get", "/targets/show?name=taken", 200),
        ("get", "/targets/show?name=new", 404),
        ("get", "/targets?name=taken", 400),
        ("post", "/targets/add?name=new", 400),
        ("post", "/targets/test?name=taken", 200),
        ("post", "/targets/purge?name=taken", 200),
        ("post", "/targets/remove?name=taken&force=perhaps", 400),
        ("post", "/targets/remove?name=taken", 200),
    ]:
        check_answer(types.SimpleNamespace(hosts=[node, node]), method, target, status)


@pytest.mark.full
def test_targets_that_hang_time_out_and_delay_neither_others_nor_a_shutdown(node, hook, tmp_path):
    with Webhook() as silent, NatsServer(tmp_path) as nats:
        targets(node, "add", "silent", silent.url)
        targets(node, "add", "stopped", nats.url, "--subject", "a")
        targets(node, "add", "quick", hook.url)
        for name in ("silent", "stopped", "quick"):
            add_rule(node, name, name)
        put(node, "stopped", "connects")
        await_queue(node, "stopped", delivered=1)
        silent.responds.clear()
        nats.process.send_signal(signal.SIGSTOP)
        for name in ("silent", "stopped", "quick"):
            put(node, name, *"abcdefghij")
        await_queue(node, "quick", delivered=10)
        await_failure(node, "silent", "timed out")
        await_failure(node, "stopped", "NATS")
        node.restart()
        node.s3 = node.client()
        await_queue(node, "stopped", events=10, delivered=1)
        silent.responds.set()
        nats.process.send_signal(signal.SIGCONT)
        await_queue(node, "silent", events=0, delivered=10)
        await_queue(node, "stopped", events=0, delivered=11)


# --- Kafka and AMQP; test_brokers.py has real ones ---


def test_provisioned_brokers_that_never_respond_keep_their_events_across_a_restart(new_server, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as kafka, socket.create_server(("127.0.0.1", 0)) as amqp:
        defined = {
            "kafka": {"url": f"kafka://127.0.0.1:{kafka.getsockname()[1]}", "topic": "events"},
            "amqp": {"url": f"amqp://127.0.0.1:{amqp.getsockname()[1]}", "exchange": "events", "mandatory": False},
        }
        (tmp_path / "file.yaml").write_text(json.dumps({"targets": defined}))
        server = new_server(flags=["--provision", str(tmp_path / "file.yaml")]).start()
        for name, listener in (("kafka", kafka), ("amqp", amqp)):
            assert defined[name].items() <= state_of(server, name)["connection"].items()
            check_answer(types.SimpleNamespace(hosts=[server, server]), "get", f"/targets/show?name={name}", 200)
            add_rule(server, name, name)
            server.client().put_object(Bucket=name, Key="key", Body=b"")
            listener.settimeout(SECONDS)
            with listener.accept()[0] as connection:
                assert connection.recv(1)
                await_queue(server.restart(), name, events=1, delivered=0)
        assert "exchange:    events\nmandatory:   off\n" in targets(server, "show", "amqp")


# --- NATS ---


def test_nats_gets_events_from_a_user_who_may_publish(node, tmp_path):
    users = f'authorization {{ users: [{{user: ann, password: "{PASSWORD}", permissions: {{publish: "s3.>"}}}}] }}'
    with NatsServer(tmp_path, users) as nats, NatsClient(nats, "s3.events", user="ann", **{"pass": PASSWORD}) as client:
        targets(node, "add", "core", nats.url, "--subject=other", "--target-user=ann", SHALE_TARGET_PASSWORD="wrong")
        assert "authorization violation" in targets(node, "test", "core", status=1).lower()
        targets(node, "update", "core", "--target-user=ann", SHALE_TARGET_PASSWORD=PASSWORD)
        add_rule(node, "core", "core")
        put(node, "core", "a", "b")
        # The server refuses these messages, but keeps the connection and responds to the PING after them.
        await_failure(node, "core", "permissions violation")
        await_queue(node, "core", events=2, delivered=0)
        targets(node, "update", "core", "--subject=s3.events")
        await_queue(node, "core", events=0, delivered=2)
        assert eventually(lambda: set(client.keys()) == {"a", "b"}, SECONDS)
    assert PASSWORD not in node.log()


@pytest.mark.full
def test_nats_with_a_token_over_tls(node, authority, tmp_path):
    certificate, key = authority.pair
    secure = f'authorization {{ token: "{TOKEN}" }}\ntls {{ cert_file: "{certificate}", key_file: "{key}" }}'

    def use(nats, *flags):
        targets(node, "update", "tls", nats.url.replace("nats:", "tls:"), *flags, SHALE_TARGET_TOKEN=TOKEN)

    with NatsServer(tmp_path / "secure", secure) as nats:
        targets(node, "add", "tls", nats.url, "--subject", "a")
        use(nats)
        assert "cannot connect to NATS" in targets(node, "test", "tls", status=1)  # an unknown authority
        use(nats, "--target-ca", authority.certificate)
        with NatsClient(nats, "a", ca=authority.certificate, auth_token=TOKEN) as client:
            targets(node, "test", "tls")
            assert eventually(lambda: len(client.messages) == 1, SECONDS)
    # The certificate is for another address; the last server has no TLS.
    for configuration, address in ((secure, "127.0.0.2"), ("", "127.0.0.1")):
        with NatsServer(tmp_path / address, configuration, address) as nats:
            use(nats)
            assert "cannot connect to NATS" in targets(node, "test", "tls", status=1)


@pytest.mark.full
def test_jetstream_confirms_only_what_a_stream_has_stored(node, tmp_path):
    with NatsServer(tmp_path, jetstream_in(tmp_path)) as nats:
        targets(node, "add", "stream", nats.url, "--subject", "s3.events", "--jetstream", "on")
        add_rule(node, "stream", "stream")
        put(node, "stream", "a", "b")
        await_failure(node, "stream", "no stream stores the subject")
        with NatsClient(nats) as client:
            client.api("STREAM.CREATE.S3", name="S3", subjects=["s3.>"])
        await_queue(node, "stream", events=0, delivered=2)
        nats.kill9()
        put(node, "stream", "c")
        await_failure(node, "stream", "cannot connect to NATS")
        nats.start()
        await_queue(node, "stream", events=0, delivered=3)
        with NatsClient(nats) as client:
            assert client.api("STREAM.INFO.S3")["state"]["messages"] == 3
            stored = client.api("STREAM.MSG.GET.S3", seq=3)["message"]
        assert b"Nats-Msg-Id: " in base64.b64decode(stored["hdrs"])
        assert json.loads(base64.b64decode(stored["data"]))["Records"][0]["s3"]["object"]["key"] == "c"


def test_a_target_whose_seal_key_was_abandoned_is_listed_and_can_be_removed(new_server, hook):
    server = new_server().start()
    targets(server, "add", "sealed", hook.url)
    server.stop()
    (server.directories[0] / "seal-key").unlink()
    server.flags.append("--abandon-seal-key")
    assert "sealed" in targets(server.start())
    assert state_of(server, "sealed")["connection"] is None
    targets(server, "remove", "sealed")
