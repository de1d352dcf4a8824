"""Users, groups, keys and policies: what `shale admin` makes, and what boto3 may then."""

import json

import botocore.config
import pytest
from helpers.admin_api import admin
from helpers.cluster import Cluster
from helpers.commands import run_shale
from helpers.errors import DENIED, error_of
from helpers.policies import write_policy
from helpers.users import add, client, read_pair
from helpers.wire import eventually

SECONDS_MAX = 10  # a host looks keys and policies up again after 5 s


def denied(call, *arguments, **named):
    try:
        call(*arguments, **named)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"] in ("AccessDenied", "InvalidAccessKeyId")
    return False


@pytest.fixture
def root(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="ann/1", Body=b"x")
    s3.put_object(Bucket=bucket, Key="bob/1", Body=b"x")
    return s3


def test_built_in_policies(server, root, bucket):
    reader, writer, both, nothing = (
        add(server, name, *policies)
        for name, policies in (("r", ["readonly"]), ("w", ["writeonly"]), ("rw", ["readwrite"]), ("none", []))
    )
    assert reader.get_object(Bucket=bucket, Key="ann/1")["Body"].read() == b"x"
    assert reader.list_objects_v2(Bucket=bucket)["KeyCount"] == 2
    assert bucket in [one["Name"] for one in reader.list_buckets()["Buckets"]]
    assert error_of(reader.put_object, Bucket=bucket, Key="k", Body=b"") == DENIED
    assert error_of(reader.delete_object, Bucket=bucket, Key="ann/1") == DENIED
    writer.put_object(Bucket=bucket, Key="k", Body=b"")
    assert error_of(writer.get_object, Bucket=bucket, Key="k") == DENIED
    assert writer.list_buckets(Prefix=bucket)["Buckets"] == []
    both.create_bucket(Bucket=f"{bucket}-made")
    # What users make belongs to the account, so that everybody's owner is the same.
    owners = {s3.get_bucket_acl(Bucket=name)["Owner"]["ID"] for s3 in (both,) for name in (bucket, f"{bucket}-made")}
    assert len(owners) == 1
    both.delete_bucket(Bucket=f"{bucket}-made")
    assert nothing.list_buckets(Prefix=bucket)["Buckets"] == []
    assert error_of(nothing.get_object, Bucket=bucket, Key="k") == DENIED


def test_a_policy_of_ones_own_with_variables(server, root, bucket, tmp_path):
    home = f"arn:aws:s3:::{bucket}"
    path = write_policy(
        tmp_path,
        {"Effect": "Allow", "Action": "s3:*", "Resource": f"{home}/${{aws:username}}/*"},
        {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": home,
         "Condition": {"StringLike": {"s3:prefix": "${aws:username}/*"}}},
        {"Effect": "Deny", "Action": "s3:DeleteObject*", "Resource": "*"},
    )  # fmt: skip
    admin(server, "policy", "set", "homes", path)
    assert json.loads(admin(server, "policy", "show", "homes")) == json.loads(path.read_text())
    admin(server, "group", "set", "people", "homes")
    for name, other in (("ann", "bob"), ("bob", "ann")):
        s3 = add(server, name)
        admin(server, "user", "groups", name, "people")
        s3.put_object(Bucket=bucket, Key=f"{name}/2", Body=b"y")
        assert s3.list_objects_v2(Bucket=bucket, Prefix=f"{name}/")["KeyCount"] == 2
        assert error_of(s3.list_objects_v2, Bucket=bucket, Prefix=f"{other}/") == DENIED
        assert error_of(s3.get_object, Bucket=bucket, Key=f"{other}/1") == DENIED
        assert error_of(s3.delete_object, Bucket=bucket, Key=f"{name}/2") == DENIED
        admin(server, "user", "set", name, "readwrite")  # a denial of the group still wins
        assert error_of(s3.delete_object, Bucket=bucket, Key=f"{name}/2") == DENIED
    assert "still in use by 'people'" in admin(server, "policy", "remove", "homes", status=1)
    assert "still in use by" in admin(server, "group", "remove", "people", status=1)


def test_where_a_user_may_make_buckets(server, bucket, tmp_path):
    where = {"StringEquals": {"s3:LocationConstraint": "eu-central-1"}}
    allow = {"Effect": "Allow", "Action": "s3:CreateBucket", "Resource": "*", "Condition": where}
    admin(server, "policy", "set", "europe", str(write_policy(tmp_path, allow)))
    carl = add(server, "carl", "europe")
    made = f"{bucket}-made"
    for elsewhere in ({}, {"CreateBucketConfiguration": {"LocationConstraint": "us-west-2"}}):
        assert error_of(carl.create_bucket, Bucket=made, **elsewhere) == DENIED
    carl.create_bucket(Bucket=made, CreateBucketConfiguration={"LocationConstraint": "eu-central-1"})


def test_a_bucket_policy_names_users(server, root, bucket):
    ann, bob = add(server, "ann"), add(server, "bob", "readwrite")
    statements = [
        {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam:::user/ann"}, "Action": "s3:GetObject"},
        {"Effect": "Deny", "Principal": {"AWS": "bob"}, "Action": "s3:GetObject"},
    ]
    for one in statements:
        one["Resource"] = f"arn:aws:s3:::{bucket}/*"
    root.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": statements}))
    assert ann.get_object(Bucket=bucket, Key="bob/1")["Body"].read() == b"x"
    assert error_of(ann.put_object, Bucket=bucket, Key="k", Body=b"") == DENIED
    assert error_of(bob.get_object, Bucket=bucket, Key="bob/1") == DENIED
    bob.put_object(Bucket=bucket, Key="k", Body=b"")


def test_a_user_is_disabled_and_removed(server, root, bucket):
    s3 = add(server, "eve", "readwrite")
    s3.get_object(Bucket=bucket, Key="ann/1")
    admin(server, "user", "disable", "eve")
    assert error_of(s3.get_object, Bucket=bucket, Key="ann/1") == DENIED
    admin(server, "user", "enable", "eve")
    s3.get_object(Bucket=bucket, Key="ann/1")
    second = read_pair(admin(server, "key", "add", "eve"))
    client(server, second).get_object(Bucket=bucket, Key="ann/1")
    admin(server, "key", "remove", second["AWS_ACCESS_KEY_ID"])
    assert denied(client(server, second).get_object, Bucket=bucket, Key="ann/1")
    s3.get_object(Bucket=bucket, Key="ann/1")
    admin(server, "user", "remove", "eve")
    assert denied(s3.get_object, Bucket=bucket, Key="ann/1")
    assert "eve" not in admin(server, "user")


def test_a_key_that_exists_moves_in(server, root, bucket):
    admin(server, "user", "set", "old", "readonly")
    address = f"{server.address}:{server.admin_port}"
    done = run_shale("admin", "--address", address, "key", "add", "old", "minio-key", input="its-secret-key\n")
    assert done.returncode == 0 and "AWS_ACCESS_KEY_ID=minio-key\n" in done.stdout
    pair = {"AWS_ACCESS_KEY_ID": "minio-key", "AWS_SECRET_ACCESS_KEY": "its-secret-key"}
    client(server, pair).get_object(Bucket=bucket, Key="ann/1")
    admin(server, "user", "set", "thief", "readonly")
    done = run_shale("admin", "--address", address, "key", "add", "thief", "minio-key", input="another-secret\n")
    assert done.returncode == 1 and "the access key belongs to another user" in done.stderr
    done = run_shale(
        "admin", "--address", address, "key", "add", "thief", server.signer.access_key, input="another-secret\n"
    )
    assert done.returncode == 1 and "another user" in done.stderr  # root's


def test_a_key_expires(server, root, bucket):
    admin(server, "user", "set", "guest", "readonly")
    address = f"{server.address}:{server.admin_port}"
    for when in ("soon", "0d", "2020-01-31T12:00:00Z", "2999-02-30T12:00:00Z", ""):
        assert run_shale("admin", "--address", address, "key", "add", "guest", "--expires", when).returncode == 2, when
    assert admin(server, "key", "list", "guest") == ""
    brief, *lasting = (
        client(server, read_pair(admin(server, "key", "add", "guest", "--expires", when)))
        for when in ("1s", "90d", "2999-01-31T12:00:00Z")
    )
    assert eventually(lambda: denied(brief.get_object, Bucket=bucket, Key="ann/1"))
    assert not any(denied(s3.get_object, Bucket=bucket, Key="ann/1") for s3 in lasting)


def test_bad_input_changes_nothing(server, tmp_path):
    before = admin(server, "--json", "user")
    path = tmp_path / "policy.json"
    path.write_text('{"Statement": [{"Effect": "Allow", "Action": "s3:Fetch", "Resource": "*"}]}')
    for words, reason in {
        ("user", "set", "a b"): "letters, digits",
        ("user", "set", "x" * 65): "letters, digits",
        ("user", "set", "ann9", "nope"): "policy 'nope' does not exist",
        ("user", "groups", "ann9", "nope"): "no such user",
        ("key", "add", "nobody"): "user 'nobody' does not exist",
        ("key", "remove", "none"): "key 'none' does not exist",
        ("policy", "set", "bad", str(path)): "Policy has invalid action",
        ("policy", "set", "readonly", str(path)): "cannot be changed",
        ("policy", "remove", "readonly"): "built-in policies cannot be removed",
        ("policy", "show", "none"): "policy 'none' does not exist",
        ("policy", "set", "bad", str(tmp_path / "none")): "cannot read",
        ("user", "remove", "nobody"): "user 'nobody' does not exist",
    }.items():
        assert reason in admin(server, *words, status=1), words
    for words in (("user", "add", "x"), ("key",), ("policy", "set", "x"), ("user", "set")):
        assert run_shale("admin", "--address", f"127.0.0.1:{server.admin_port}", *words).returncode == 2, words
    assert admin(server, "--json", "user") == before


def test_users_of_a_cluster(tmp_path):
    """Made on one host and known on all; taken back everywhere within seconds; there after a restart."""
    cluster = Cluster(tmp_path, 3, 2).start()
    try:
        first, second, third = cluster.hosts
        first.client().create_bucket(Bucket="bucket")
        admin(first, "user", "set", "ann", "readwrite")
        pair = read_pair(admin(second, "key", "add", "ann"))
        client(third, pair).put_object(Bucket="bucket", Key="k", Body=b"x")
        third.kill9()
        third.start()
        assert client(third, pair).get_object(Bucket="bucket", Key="k")["Body"].read() == b"x"
        admin(second, "user", "set", "ann")
        clients = [client(host, pair) for host in cluster.hosts]
        assert eventually(lambda: all(denied(s3.get_object, Bucket="bucket", Key="k") for s3 in clients), SECONDS_MAX)
    finally:
        cluster.kill9()


def test_no_secret_is_stored_in_the_clear(new_server):
    server = new_server().start()

    admin(server, "user", "set", "ann", "readonly")
    pair = read_pair(admin(server, "key", "add", "ann"))
    server.stop()
    secret = pair["AWS_SECRET_ACCESS_KEY"].encode()
    for path in server.directories[0].rglob("*"):
        assert not path.is_file() or secret not in path.read_bytes(), path
