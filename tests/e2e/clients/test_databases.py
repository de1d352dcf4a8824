"""Delta Lake, Icechunk, DuckDB, Medusa and CockroachDB's requests, with the settings of docs/use/databases.md.

`./dev soak databases` installs the clients, and runs this file in a network namespace that has only loopback.
"""

import contextlib
import json
import random
import shutil
import textwrap
import urllib.parse

import pytest
from helpers import databases, wire
from helpers.access_site import allow, deny, running_site
from helpers.programs import program
from helpers.server import ACCESS_KEY, SECRET_KEY

pytestmark = [pytest.mark.full, pytest.mark.databases]


@pytest.fixture
def site(tmp_path):
    yield from running_site(tmp_path, 1)


@pytest.fixture
def three_hosts(tmp_path):
    for site in running_site(tmp_path / "cluster", 3, ("--reactors", "1")):
        for host in site.hosts:
            assert wire.eventually(lambda host=host: host.metrics()["shale_writes_state"] == 1, 60)
        yield site


def user_of_new_bucket(site, bucket):
    site.root.must("PUT", bucket)
    return site.user(allow("*", bucket, f"{bucket}/*"))


def sizes(host, bucket, prefix=""):
    entries = host.client().list_objects_v2(Bucket=bucket, Prefix=prefix).get("Contents", [])
    return {entry["Key"]: entry["Size"] for entry in entries}


def responses(hosts, operation, code):
    name = f'shale_s3_requests_total{{operation="{operation}",code="{code}"}}'
    return sum(host.metrics().get(name, 0) for host in hosts)


def test_racing_delta_writers_lose_no_commit(three_hosts, tmp_path):
    writers, commits, hosts = 6, 10, three_hosts.hosts
    user = user_of_new_bucket(three_hosts, "lake")
    options = [
        {
            "AWS_ENDPOINT_URL": host.url,
            "AWS_REGION": "us-east-1",
            "AWS_ACCESS_KEY_ID": user.access_key,
            "AWS_SECRET_ACCESS_KEY": user.secret_key,
            "AWS_ALLOW_HTTP": "true",
            "conditional_put": "etag",
        }
        for host in hosts
    ]
    table = json.loads(databases.python(tmp_path, "delta_writers.py", writers, commits, *map(json.dumps, options)))
    assert table == {"version": writers * commits, "ids": list(range(writers * commits + 1))}
    assert responses(hosts, "PutObject", "PreconditionFailed") > 0, "the writers did not race"


def test_icechunk_keeps_racing_commits_and_collects_its_garbage(three_hosts, tmp_path):
    writers, commits, hosts = 4, 5, three_hosts.hosts
    user = user_of_new_bucket(three_hosts, "arrays")
    arguments = [writers, commits, user.access_key, user.secret_key, *(host.url for host in hosts)]
    report = json.loads(databases.python(tmp_path, "icechunk_writers.py", *arguments))
    *written, empty, first = report["history"]
    assert sorted(written) == [f"{writer} {commit}" for writer in range(writers) for commit in range(commits)]
    assert (empty, report["intact_snapshots"]) == ("empty", writers * commits)
    assert responses(hosts, "PutObject", "PreconditionFailed") > 0, "the writers did not race"
    assert responses(hosts, "GetObject", "NotModified") > 0
    counted = [name for host in hosts for name in host.metrics() if name.startswith("shale_s3_requests_total")]
    codes = {name.split('"')[-2] for name in counted}
    assert codes <= {"OK", "NoSuchKey", "NotModified", "PreconditionFailed"}

    assert report["remaining_history"] == [written[0], first]
    assert (report["deleted_chunks"], report["intact_rows"]) == (writers * (commits - 1), writers)
    assert len(sizes(hosts[0], "arrays", "weather/chunks/")) == writers


def test_duckdb_writes_and_reads_parquet(site, tmp_path):
    user, host = user_of_new_bucket(site, "lake"), site.hosts[0]

    def sql(text):
        script = f"""
            .output /dev/null
            LOAD httpfs;
            CREATE SECRET (TYPE s3, ENDPOINT '{host.address}:{host.port}', URL_STYLE 'path', USE_SSL false,
                           REGION 'us-east-1', KEY_ID '{user.access_key}', SECRET '{user.secret_key}');
            .output
            {text};
        """
        # conda-forge builds httpfs itself, so it lacks DuckDB's signature.
        command = [program("duckdb"), "-unsigned", "-bail", "-csv", "-noheader"]
        return databases.run(tmp_path, *command, stdin=textwrap.dedent(script))

    count = 600_000
    rows = f"SELECT id, 'day ' || id % 3 AS day, md5(id::TEXT) AS text FROM range({count}) AS t(id)"
    sql(f"COPY ({rows}) TO 's3://lake/all.parquet'")
    sql(f"COPY ({rows}) TO 's3://lake/days' (FORMAT parquet, PARTITION_BY day)")
    for source in ("s3://lake/all.parquet", "s3://lake/days/*/*.parquet"):
        query = f"SELECT count(*), sum(id) FROM '{source}' WHERE text = md5(id::TEXT) AND day = 'day ' || id % 3"
        assert sql(query) == f"{count},{sum(range(count))}\n"
    assert len(sizes(host, "lake", "days/")) == 3

    # A selective query fetches ranges, not the file.
    before = host.metrics()["shale_s3_sent_bytes_total"]
    assert sql("SELECT day FROM 's3://lake/all.parquet' WHERE id = 500000") == "day 2\n"
    assert 0 < host.metrics()["shale_s3_sent_bytes_total"] - before < sizes(host, "lake")["all.parquet"] / 4


def replay_cockroachdb(folder, host, access_key, secret_key, **more):
    """Returns the region that the client used."""
    options = {
        "AWS_ENDPOINT": host.url,
        "AWS_USE_PATH_STYLE": "true",
        "AWS_ACCESS_KEY_ID": access_key,
        "AWS_SECRET_ACCESS_KEY": secret_key,
    }
    url = f"s3://backups/db?{urllib.parse.urlencode(options | more)}"
    return databases.run(folder, databases.HOME / "cockroach", url).strip()


@pytest.mark.parametrize(
    ("options", "shown"),
    [
        ({}, {}),
        ({"AWS_SERVER_ENC_MODE": "AES256"}, {"ServerSideEncryption": "AES256"}),
        (
            {"AWS_SERVER_ENC_MODE": "aws:kms", "AWS_SERVER_KMS_ID": "backups"},
            {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "backups"},
        ),
        ({"S3_STORAGE_CLASS": "STANDARD_IA"}, {"StorageClass": "STANDARD_IA"}),
    ],
    ids=["plain", "sse-s3", "sse-kms", "class"],
)
def test_the_requests_of_cockroachdb(site, tmp_path, options, shown):
    user, host = user_of_new_bucket(site, "backups"), site.hosts[0]
    assert site.admin("/kms/key/create?name=backups")[0] == 200
    replay_cockroachdb(tmp_path, host, user.access_key, user.secret_key, AWS_REGION="us-east-1", **options)
    head = host.client().head_object(Bucket="backups", Key="db/a/data/1.sst", ChecksumMode="ENABLED")
    assert {name: head[name] for name in head.keys() & {"ServerSideEncryption", "SSEKMSKeyId", "StorageClass"}} == shown
    assert head["ETag"].endswith('-3"') and head["ChecksumSHA256"].endswith("-3")


def test_the_requests_of_cockroachdb_in_an_assumed_role(site, tmp_path):
    site.root.must("PUT", "backups")
    user = site.user(
        allow("*", Condition={"StringEquals": {"aws:PrincipalType": "AssumedRole"}}),
        deny("sts:AssumeRole", Resource="*", Condition={"StringNotEquals": {"sts:ExternalId": "crdb"}}),
    )
    assert user.status("GET", "backups") == 403
    role = f"arn:aws:iam::000000000000:role/{user.name};external_id=crdb"
    replay_cockroachdb(
        tmp_path, site.hosts[0], user.access_key, user.secret_key, AWS_REGION="us-east-1", ASSUME_ROLE=role
    )
    assert "db/a/data/1.sst" in sizes(site.hosts[0], "backups")


@pytest.mark.parametrize("region", [None, "eu-north-1"])
def test_the_go_sdk_discovers_the_region(new_server, tmp_path, region):
    server = new_server(flags=["--region", region] if region else []).start()
    signer = wire.Signer(ACCESS_KEY, SECRET_KEY, region or "us-east-1")
    with contextlib.closing(wire.Connection(server)) as connection:
        assert connection.request("PUT", "/backups", signer=signer).status == 200
    assert replay_cockroachdb(tmp_path, server, ACCESS_KEY, SECRET_KEY) == signer.region


@pytest.fixture
def cassandra(tmp_path):
    folder = tmp_path / "cassandra"
    folder.mkdir()
    node = databases.Cassandra(folder)
    node.start()
    yield node
    node.stop()


def test_medusa_backs_up_and_restores_cassandra(site, cassandra):
    user, host, folder = user_of_new_bucket(site, "backups"), site.hosts[0], cassandra.folder
    (folder / "credentials").write_text(
        f"[default]\naws_access_key_id = {user.access_key}\naws_secret_access_key = {user.secret_key}\n"
    )
    (folder / "medusa.ini").write_text(f"""
[storage]
storage_provider = s3_compatible
host = {host.address}
port = {host.port}
secure = False
region = us-east-1
bucket_name = backups
key_file = {folder}/credentials
# The rest suits this test, and is unrelated to Shale.
fqdn = 127.0.0.1
max_backup_count = 1
backup_grace_period_in_days = 0
use_sudo_for_restore = False
[cassandra]
config_file = {cassandra.config}
start_cmd = start-cassandra
stop_cmd = stop-cassandra
use_sudo = False
resolve_ip_addresses = False
""")

    def medusa(*words):
        return databases.run(folder, databases.PROGRAMS / "medusa", "--config-file", "medusa.ini", *words)

    def body(number):
        return random.Random(number).randbytes(120_000).hex()

    def insert(numbers):
        cassandra.cql(*(f"INSERT INTO shop.orders (id, body) VALUES ({n}, '{body(n)}')" for n in numbers))

    def restored(name):
        """The ids of the intact rows, after the loss of the table's files."""
        cassandra.stop()
        shutil.rmtree(folder / "data/shop")
        medusa("restore-node", "--backup-name", name, "--temp-dir", folder, "--in-place")
        return sorted(n for n, text in cassandra.cql("SELECT id, body FROM shop.orders") if text == body(n))

    def sstables():
        return {key for key in sizes(host, "backups", "127.0.0.1/data/shop/") if key.endswith("Data.db")}

    cassandra.cql(
        "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
        "CREATE TABLE shop.orders (id int PRIMARY KEY, body text)",
    )
    insert(range(100))
    medusa("backup", "--backup-name", "full", "--mode", "full")
    assert responses([host], "CompleteMultipartUpload", "OK") > 0
    medusa("backup", "--backup-name", "first", "--mode", "differential")
    shared = sstables()
    insert(range(100, 110))
    medusa("backup", "--backup-name", "second", "--mode", "differential")
    assert shared and shared < sstables()
    assert restored("full") == list(range(100))

    # The last backup still needs the SSTables that it shares with a purged one.
    medusa("purge")
    assert {key.split("/")[1] for key in sizes(host, "backups", "127.0.0.1/")} == {"data", "second"}
    assert "Manifest validated: OK" in medusa("verify", "--backup-name", "second", "--enable-md5-checks")
    assert restored("second") == list(range(110))
