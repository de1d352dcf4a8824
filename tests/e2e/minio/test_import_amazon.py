"""`shale import` from a mock of Amazon S3: a Shale behind a proxy that changes its name and some responses."""

import contextlib
import json

import botocore.exceptions
import pytest
from helpers.importing import client_of, findings, inventory, proxy, run_import, setting, total
from helpers.objects import set_versioning
from helpers.server import Server
from helpers.wire import Connection, encode_path

pytestmark = pytest.mark.full
BLOCK = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"]


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    folder = tmp_path_factory.mktemp("amazon")
    (folder / "drive").mkdir()
    started = Server(folder / "drive", folder / "server.log").start()
    yield started
    started.kill9()


@pytest.fixture(scope="module")
def callers(target):
    """Root, a user without rights who is named like a role of the source, and one with all rights."""
    clients = [target.client()]
    for query in ("backup", "staff&policies=readwrite"):
        assert target.admin(f"/access/user?name={query}", "POST")[0] == 200
        key = json.loads(target.admin(f"/access/key?user={query.split('&')[0]}", "POST")[1])
        clients.append(client_of(target.url, key["access_key"], key["secret_key"]))
    return clients


@contextlib.contextmanager
def amazon(server, special=lambda method, path: None):
    def tamper(method, path, forward):
        status, headers, data = special(method, path) or forward()
        return status, [*(header for header in headers if header[0] != "Server"), ("Server", "AmazonS3")], data

    with proxy(server.port, tamper) as url:
        yield url


def with_policy(bucket, *statements):
    base = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    complete = [{name: value for name, value in (base | one).items() if value is not None} for one in statements]
    text = json.dumps({"Version": "2012-10-17", "Statement": complete}).encode()
    return lambda _, path: (200, [], text) if path.endswith("?policy=") else None


def is_public(target, bucket, key):
    with Connection(target) as connection:
        connection.send(connection.head("GET", encode_path(bucket, key), {"Host": connection.host}))
        return connection.read_answer().status == 200


def can_read(client, bucket):
    try:
        return client.get_object(Bucket=bucket, Key="k")["Body"].read() == b"x"
    except botocore.exceptions.ClientError as error:
        assert error.response["Error"]["Code"] == "AccessDenied"
        return False


def deny_unless(key, value):
    return {"Effect": "Deny", "Condition": {"StringNotEquals": {key: value}}}


ROLE = {"AWS": "arn:aws:iam::444455556666:role/backup"}


@pytest.mark.parametrize(
    ("statements", "staff_reads"),
    [
        ([{"Principal": ROLE}], True),
        ([{"Principal": None, "NotPrincipal": ROLE}], True),
        ([{"Condition": {"StringLike": {"aws:PrincipalArn": "*/backup"}}}], True),
        ([{"Condition": {"StringNotEquals": {"aws:SourceVpce": "vpce-1"}}}], True),
        ([{"Condition": {"StringEquals": {"aws:username": "backup"}}}], True),
        ([deny_unless("aws:SourceVpce", "vpce-1"), {}], False),
        ([deny_unless("aws:PrincipalAccount", "111122223333"), {}], False),
        ([deny_unless("aws:username", "backup"), {}], False),
        ([deny_unless("aws:FederatedProvider", "x"), {}], False),
        ([{"Effect": "Deny", "Principal": None, "NotPrincipal": ROLE}, {}], False),
        ([{"Effect": "Deny", "Principal": {"AWS": "444455556666"}}], False),
    ],
)
def test_a_statement_about_the_source_account_is_reported_and_grants_nothing(
    server, s3, bucket, target, callers, statements, staff_reads
):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    with amazon(server, with_policy(bucket, *statements)) as url:
        for _ in range(2):
            lines = [text for _, text in findings(run_import(url, target, bucket, "--final", status=3))]
            assert len(lines) == 1 and "in the bucket policy, statement 1 depends on" in lines[0]
    assert [can_read(client, bucket) for client in callers] == [True, False, staff_reads]
    assert not is_public(target, bucket, "k")


def listed_as_public(output):
    return sorted(line.split()[1].rstrip(":") for line in output.splitlines() if line.startswith("  public "))


def test_what_becomes_public_is_listed_also_by_a_dry_run(server, s3, bucket, target):
    s3.delete_bucket_ownership_controls(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="by-acl", Body=b"x", ACL="public-read")
    for key in ("site/a", "private"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    with amazon(server, with_policy(bucket, {"Resource": f"arn:aws:s3:::{bucket}/site/*"})) as url:
        for word in ("--dry-run", "--final"):
            output = run_import(url, target, bucket, word, status=3)
            assert listed_as_public(output) == [bucket, f"{bucket}/by-acl"] and f"{bucket}/site/*" in output
        assert [is_public(target, bucket, key) for key in ("by-acl", "site/a", "private")] == [True, True, False]
        block = {name: name.startswith(("Ignore", "Restrict")) for name in BLOCK}
        s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
        assert listed_as_public(run_import(url, target, bucket, "--final")) == []
    assert not is_public(target, bucket, "by-acl") and not is_public(target, bucket, "site/a")


def test_a_public_acl_waits_for_the_deny_that_limits_it(server, s3, bucket, target):
    s3.delete_bucket_ownership_controls(Bucket=bucket)
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    for key in ("open", "closed"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x", ACL="public-read")
    with amazon(server, with_policy(bucket, {"Effect": "Deny", "Resource": f"arn:aws:s3:::{bucket}/closed"})) as url:
        assert "public ACLs are deferred" in run_import(url, target, bucket, status=3)
        assert [is_public(target, bucket, key) for key in ("open", "closed")] == [False, False]
        output = run_import(url, target, bucket, "--final", status=3)
    assert "deferred" not in output and listed_as_public(output) == [bucket, f"{bucket}/closed", f"{bucket}/open"]
    assert "READ" in [grant["Permission"] for grant in target.client().get_bucket_acl(Bucket=bucket)["Grants"]]
    assert [is_public(target, bucket, key) for key in ("open", "closed")] == [True, False]


@pytest.mark.parametrize("large", [False, True])
def test_an_archived_version_does_not_hold_back_the_newer_ones(server, s3, bucket, target, noise, large):
    set_versioning(s3, bucket, "Enabled")
    ids = [s3.put_object(Bucket=bucket, Key="k", Body=data)["VersionId"] for data in (noise * large + b"1", b"2")]
    rules = [{"ID": "r", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 30}}]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})
    archived, copied = ids[:1], target.client()

    def special(method, path):
        if method == "GET" and path.split("?versionId=")[-1] in archived:
            return 403, [], b"<Error><Code>InvalidObjectState</Code></Error>"
        return None

    with amazon(server, special) as url:
        [(kind, text)] = findings(run_import(url, target, bucket, "--final", status=1))
        assert kind == "skipped" and f"{ids[0]}: it is archived; restore it" in text
        assert inventory(copied, bucket)["k"] == inventory(s3, bucket)["k"][:1]
        assert setting(copied, "bucket_lifecycle_configuration", bucket) is not None
        assert "Uploads" not in copied.list_multipart_uploads(Bucket=bucket)

        archived.append(ids[1])  # after it was copied
        s3.put_object(Bucket=bucket, Key="k", Body=b"3")
        output = run_import(url, target, bucket, "--verify", status=1)
        assert total(output, "versions copied") == 1 and "failed" not in [kind for kind, _ in findings(output)]
    assert inventory(copied, bucket)["k"] == inventory(s3, bucket)["k"][:2]


@pytest.mark.parametrize("status", [200, 403])
def test_nothing_is_deleted_unless_the_source_confirms_its_absence(server, s3, bucket, target, status):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    hiding = []

    def special(method, path):
        if hiding and "list-type=2" in path:
            return 200, [], b"<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"
        return (403, [], b"") if hiding and method == "HEAD" and status == 403 else None

    with amazon(server, special) as url:
        run_import(url, target, bucket)
        hiding.append(True)
        run_import(url, target, bucket, "--delete", status=3 if status == 200 else 1)
    assert can_read(target.client(), bucket)


def test_a_bucket_in_another_region_names_that_region(server, bucket, target):
    moved = 301, [("x-amz-bucket-region", "eu-west-1")], b"<Error><Code>PermanentRedirect</Code></Error>"
    with amazon(server, lambda *_: moved) as url:
        assert "in the region eu-west-1; use that region's endpoint" in run_import(url, target, bucket, status=2)
