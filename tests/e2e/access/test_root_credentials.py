"""Every host of a cluster accepts exactly the root credentials that are in force, on both listeners."""

import boto3
import botocore.exceptions
import pytest
from helpers.admin_api import ask
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.users import WITHOUT_VARIABLES, s3_status
from helpers.wire import basic, eventually

NEW_PASSWORD = "rotated-secret-key-9876543210"
NOT_APPLIED = "SHALE_ROOT_USER and SHALE_ROOT_PASSWORD are not applied"


def admin_status(host, user, password):
    return ask(host, "GET", "/access", X_Forwarded_For="192.0.2.7", Authorization=basic(user, password))[0]


def assert_in_force(cluster, current, revoked):
    for host in cluster.hosts:
        assert (admin_status(host, *revoked), s3_status(host, *revoked)) == (401, 403)
        assert (admin_status(host, *current), s3_status(host, *current)) == (200, 200)


def root_session(host):
    """An S3 client with temporary credentials of root."""
    where = {"endpoint_url": host.url, "region_name": "us-east-1"}
    sts = boto3.client("sts", aws_access_key_id=ACCESS_KEY, aws_secret_access_key=SECRET_KEY, **where)
    given = sts.assume_role(RoleArn="arn:aws:iam::000000000000:role/any", RoleSessionName="job")["Credentials"]
    return boto3.client(
        "s3",
        aws_access_key_id=given["AccessKeyId"],
        aws_secret_access_key=given["SecretAccessKey"],
        aws_session_token=given["SessionToken"],
        **where,
    )


def start_cluster(cluster):
    """Returns once the hosts can record their variables, which needs feature level 5."""
    cluster.start()
    assert eventually(lambda: all("recorded this host's SHALE_ROOT_USER" in host.log() for host in cluster.hosts), 60)
    return cluster


def test_a_replaced_password_is_revoked_everywhere_and_stays_revoked(new_cluster):
    cluster = start_cluster(new_cluster(3, drives=1))
    first, second, third = cluster.hosts
    old, new = (ACCESS_KEY, SECRET_KEY), (ACCESS_KEY, NEW_PASSWORD)
    session = root_session(first)
    third.stop()
    assert eventually(lambda: s3_status(first, *old) == s3_status(second, *old) == 200)  # fills the caches
    session.list_buckets()

    third.environment["SHALE_ROOT_PASSWORD"] = NEW_PASSWORD
    third.start()
    assert_in_force(cluster, new, old)
    with pytest.raises(botocore.exceptions.ClientError, match="InvalidToken"):
        session.list_buckets()

    for second.wrapper in (WITHOUT_VARIABLES, []):  # then with the old variables
        second.restart()
    assert_in_force(cluster, new, old)
    assert NOT_APPLIED in second.log()
    assert "as given by SHALE_ROOT_PASSWORD" not in second.log_path.with_suffix(".out").read_text()


def test_sessions_stay_revoked_when_an_earlier_password_returns(new_server):
    server = new_server().start()
    session = root_session(server)
    server.restart()
    session.list_buckets()
    for password in (NEW_PASSWORD, SECRET_KEY):
        server.environment["SHALE_ROOT_PASSWORD"] = password
        server.restart()
        with pytest.raises(botocore.exceptions.ClientError, match="InvalidToken"):
            session.list_buckets()
    root_session(server).list_buckets()


@pytest.mark.full
def test_a_host_that_had_no_variables_cannot_bring_back_a_revoked_password(new_cluster):
    cluster = new_cluster(3, drives=1)
    cluster.hosts[1].wrapper = WITHOUT_VARIABLES
    _, second, third = start_cluster(cluster).hosts
    third.environment["SHALE_ROOT_PASSWORD"] = NEW_PASSWORD
    third.restart()
    second.wrapper = []
    second.restart()
    assert_in_force(cluster, (ACCESS_KEY, NEW_PASSWORD), (ACCESS_KEY, SECRET_KEY))


@pytest.mark.full
def test_rotation_with_generated_credentials_an_emptied_host_and_no_quorum(new_cluster):
    cluster = new_cluster(3, drives=1)
    for host in cluster.hosts:
        host.wrapper = WITHOUT_VARIABLES
    first, second, third = start_cluster(cluster).hosts
    files = [host.directories[0] / "root-credentials" for host in cluster.hosts]
    generated = tuple(line.split("=", 1)[1] for line in files[0].read_text().splitlines())
    given, rotated = (ACCESS_KEY, SECRET_KEY), (ACCESS_KEY, NEW_PASSWORD)

    first.wrapper = []
    first.restart()
    assert_in_force(cluster, given, generated)
    assert eventually(lambda: not any(file.exists() for file in files))

    cluster.empty(1)
    second.wrapper = []
    second.environment["SHALE_ROOT_PASSWORD"] = NEW_PASSWORD
    second.start()
    assert_in_force(cluster, given, rotated)
    assert NOT_APPLIED in second.log()

    # A deliberate return to an earlier password is a change like any other.
    for current, revoked in ((rotated, given), (given, rotated)):
        first.environment["SHALE_ROOT_PASSWORD"] = current[1]
        first.restart()
        assert_in_force(cluster, current, revoked)

    first.kill9()
    second.kill9()
    assert eventually(lambda: admin_status(third, *given) == 503, 60)
    assert admin_status(third, *rotated) == 503
    assert ask(third, "POST", "/log?level=info")[0] == 200  # the server's own user needs no metadata


def test_a_password_can_be_a_phrase_in_any_language(new_server):
    server, password = new_server(), "pässwört mit Leerzeichen"
    server.environment = {"SHALE_ROOT_PASSWORD": password}
    server.start()
    assert (admin_status(server, ACCESS_KEY, password), s3_status(server, ACCESS_KEY, password)) == (200, 200)
    assert s3_status(server.restart(), ACCESS_KEY, password) == 200
