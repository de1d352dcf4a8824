"""ListenBucketNotification and ListenNotification, for `mc watch` (docs/reference/notification-targets.md)."""

import contextlib
import http.client
import json

import pytest
from helpers import wire
from helpers.console_client import Console, allow, deny
from helpers.receivers import SECONDS, WRITES, Listener
from helpers.server import Server


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("listen")
    server = Server(folder / "drive", folder / "server.log").start()
    server.s3 = server.client()
    server.root = Console(server.admin_port).login()
    for bucket in ("one", "two"):
        server.s3.create_bucket(Bucket=bucket)
    yield server
    server.kill9()


def put(node, *paths):
    for path in paths:
        assert wire.request(node, "PUT", *path.split("/", 1), body=b"x").status == 200


@pytest.mark.full
def test_a_bucket_is_reported_before_its_first_object_and_after_its_last(node):
    query = [("events", "s3:BucketCreated:*"), ("events", "s3:BucketRemoved:*"), *WRITES]
    may_listen = allow("s3:ListenNotification", "*"), allow("s3:ListBucket", "arn:aws:s3:::second")
    user = node.root.add_user(*may_listen)
    with Listener(node, None, query) as every, Listener(node, None, query, user.key) as limited:
        node.s3.create_bucket(Bucket="first")
        put(node, "first/key")
        assert every.next() == ("s3:BucketCreated:*", "first", "")
        assert every.next() == ("s3:ObjectCreated:Put", "first", "key")
        node.s3.delete_object(Bucket="first", Key="key")
        node.s3.delete_bucket(Bucket="first")
        assert every.next() == ("s3:ObjectRemoved:Delete", "first", "key")
        assert every.next() == ("s3:BucketRemoved:*", "first", "")
        node.s3.create_bucket(Bucket="second")
        assert every.next() == limited.next() == ("s3:BucketCreated:*", "second", "")
        node.s3.delete_bucket(Bucket="second")
        assert every.next() == limited.next() == ("s3:BucketRemoved:*", "second", "")


def test_a_listener_gets_the_events_that_it_asks_for_in_order(node):
    filters = [("prefix", "a b+ü/"), ("suffix", ".jpg"), ("events", "s3:ObjectCreated:Put")]
    with Listener(node, "one", filters) as some, Listener(node, "one", [*WRITES, ("suffix", "")]) as every:
        put(node, "two/a b+ü/0.jpg", "one/a b+ü/1.txt", "one/2.jpg")
        node.s3.delete_object(Bucket="one", Key="2.jpg")
        put(node, "one/a b+ü/3.jpg")
        assert some.next() == ("s3:ObjectCreated:Put", "one", "a b+ü/3.jpg")
        assert [every.next()[::2] for _ in range(4)] == [
            ("s3:ObjectCreated:Put", "a b+ü/1.txt"),
            ("s3:ObjectCreated:Put", "2.jpg"),
            ("s3:ObjectRemoved:Delete", "2.jpg"),
            ("s3:ObjectCreated:Put", "a b+ü/3.jpg"),
        ]


def test_bad_requests_are_refused(node):
    user = node.root.add_user(allow(["s3:ListBucket", "s3:GetObject", "s3:ListAllMyBuckets"]))
    for bucket, query, key, status in [
        ("one", [("events", "s3:Nothing")], None, 400),
        ("one", [("events", "s3:BucketCreated:*")], None, 400),
        ("one", [*WRITES, ("ping", "0")], None, 400),
        ("one", [*WRITES, ("prefix", "a"), ("prefix", "b")], None, 400),
        ("one", [*WRITES, ("prefix", "a" * 1025)], None, 400),
        ("none", WRITES, None, 404),
        ("one", WRITES, user.key, 403),
        (None, WRITES, user.key, 403),
    ]:
        with Listener(node, bucket, query, key) as listener:
            assert listener.status == status, (bucket, query)
    for target in ("/one", "/"):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.port)) as anonymous:
            anonymous.request("GET", f"{target}?events=s3:ObjectCreated:*")
            assert anonymous.getresponse().status == 403
    assert node.root.s3("GET", "one", query="events=s3:ObjectCreated:*").status == 501


@pytest.mark.parametrize("denied", ["s3:ListenBucketNotification", "s3:ListBucket"])
def test_listening_to_all_buckets_leaves_out_the_denied_ones(node, denied):
    user = node.root.add_user(allow("s3:List*"), deny(denied, "arn:aws:s3:::one"))
    with Listener(node, "one", key=user.key) as refused:
        assert refused.status == 403
    with Listener(node, key=user.key) as limited, Listener(node) as root:
        put(node, "one/hidden", "two/shown")
        assert limited.next()[1:] == ("two", "shown")
        assert [root.next()[1:], root.next()[1:]] == [("one", "hidden"), ("two", "shown")]


@pytest.mark.full
@pytest.mark.parametrize("bucket", ["one", None])
def test_a_listener_sees_only_keys_that_it_could_list(node, bucket):
    def prefix(operator, pattern):
        return {"Condition": {operator: {"s3:prefix": pattern}}}

    everything = allow("s3:List*")
    denied = node.root.add_user(everything, deny("s3:ListBucket", **prefix("StringLike", "secret/*")))
    confined = node.root.add_user(everything, deny("s3:ListBucket", **prefix("StringNotLike", "open/*")))
    granted = node.root.add_user(allow("s3:Listen*"), allow("s3:ListBucket", **prefix("StringLike", "open/*")))
    for user, asked in [(denied, "secret/"), (confined, ""), (granted, ""), (granted, "secret/")]:
        with Listener(node, "one", [*WRITES, ("prefix", asked)], user.key) as refused:
            assert refused.status == 403
    for user, query in [(denied, []), (confined, [("prefix", "open/")]), (granted, [("prefix", "open/")])]:
        with Listener(node, bucket, WRITES + query, user.key) as listener:
            put(node, "one/secret/plan", "one/open/note")
            assert listener.next()[2] == "open/note"
    only_two = node.root.add_user(allow("s3:Listen*"), allow("s3:ListBucket", "arn:aws:s3:::two"))
    with Listener(node, key=only_two.key) as listener:
        put(node, "one/hidden", "two/shown")
        assert listener.next()[1:] == ("two", "shown")


def test_the_response_ends_when_access_is_revoked_but_not_when_the_signature_ages(node):
    users = [
        node.root.add_user(allow(["s3:ListenBucketNotification", "s3:ListBucket"], "arn:aws:s3:::*")) for _ in range(3)
    ]
    node.s3.create_bucket(Bucket="deleted")
    with contextlib.ExitStack() as stack:
        lasting = stack.enter_context(Listener(node, "one", [*WRITES, ("ping", "1")], expires=5))
        revoked = [stack.enter_context(Listener(node, "one", key=user.key)) for user in users]
        revoked.append(stack.enter_context(Listener(node, "deleted")))
        assert [listener.status for listener in revoked] == [200] * 4
        node.root.ok("POST", f"api/admin/access/remove?key={users[0].key[0]}")
        node.root.ok("POST", f"api/admin/access/user?name={users[1].name}&disabled=true")
        node.root.ok("POST", f"api/admin/access/user?name={users[2].name}&policies=writeonly")
        node.s3.delete_bucket(Bucket="deleted")
        assert [listener.next() for listener in revoked] == [None] * 4
        for _ in range(8):  # the first at once, then one a second
            assert json.loads(lasting.response.readline()) == {"Records": None}
        put(node, "one/later")
        assert lasting.next()[2] == "later"


@pytest.mark.full
def test_a_listener_that_falls_behind_is_told(node):
    key = "k" * 1000
    with Listener(node, "two", [("events", "s3:ObjectRemoved:*")]) as slow:
        node.s3.put_bucket_versioning(Bucket="two", VersioningConfiguration={"Status": "Enabled"})
        for batch in range(20):
            objects = [{"Key": f"{key}{batch}-{number}"} for number in range(1000)]
            node.s3.delete_objects(Bucket="two", Delete={"Objects": objects, "Quiet": True})
        lines = slow.response.read().splitlines()
        assert len(lines) < 20_000 and "skipped" in json.loads(lines[-1])["Err"]


@pytest.mark.full
def test_listeners_are_limited_and_end_cleanly_at_shutdown(node):
    with contextlib.ExitStack() as stack:

        def listen():
            return stack.enter_context(Listener(node, "one"))

        listeners = []
        assert wire.eventually(lambda: node.metrics()["shale_s3_requests_active"] == 0, SECONDS)
        while (listener := listen()).status == 200:
            listeners.append(listener)
            assert len(listeners) <= 128
        assert (len(listeners), listener.status) == (128, 503)
        listeners.pop().connection.close()
        assert wire.eventually(lambda: listen().status == 200, SECONDS)
        node.stop()
        assert [listener.next() for listener in listeners] == [None] * 127
    assert "shutdown timed out" not in node.log()
