"""A running server loses the drives of its metadata quorum: it keeps reading, and one command resumes writes."""

import json
import os

import pytest
from helpers.commands import admin
from helpers.console_client import Console, allow
from helpers.drives import directories_of, wait_until_whole
from helpers.large_host import LARGE, SECONDS, check, start_split, write
from helpers.ledger import content
from helpers.wire import eventually, request

RESUME = "or run `shale admin recovery resume`"


def remedy(server):
    status, text = server.admin("/problems", timeout=SECONDS)
    problems = json.loads(text)["problems"] if status == 200 else []
    return "".join(one["remedy"] for one in problems if one["code"] == "metadata_unavailable")


def fill(server, is_split):
    if is_split:
        return start_split(server)
    server.start().client().create_bucket(Bucket="data")
    write(server)
    return server


def succeeds(server, *arguments, **options):
    try:
        return request(server, *arguments, **options).status < 300
    except OSError:  # it is restarting
        return False


def pull(server, lost):
    """The first drive has the leader, and of two drives the voter."""
    away = [server.directories[number] for number in lost]
    away = [drive.rename(drive.with_suffix(".away")) for drive in away]
    assert eventually(lambda: server.metrics()["shale_voters_missing"] >= len(lost), SECONDS)
    return away


def replace(server, lost):
    for number in lost:
        server.directories[number].mkdir()


MORE = [(2, (0,), True), (4, (0, 1), False), (4, (3, 2), False), (4, (2, 0), True)]


@pytest.mark.parametrize(
    "count, lost, is_split", [(2, (0,), False), *(pytest.param(*case, marks=pytest.mark.full) for case in MORE)]
)
def test_reads_continue_and_one_command_resumes_writes(new_server, tmp_path, count, lost, is_split):
    server = fill(new_server(directories_of(tmp_path, count), LARGE if is_split else []), is_split)
    user = Console(server.admin_port).login().add_user(allow("s3:GetObject"))
    away = pull(server, lost)
    assert eventually(lambda: RESUME in remedy(server), SECONDS), remedy(server)
    assert RESUME in " ".join(admin(server, "status", status=1).split())
    check(server)
    assert request(server, "HEAD", "data", "c/100").status == 200
    assert user.s3("GET", "data", "b/100").body == content(ord("b"), 100)
    assert Console(server.admin_port).login().s3("GET", "data", query="list-type=2").status == 200
    rewritten = content(ord("c"), 100)  # each key range notices the loss by itself
    assert eventually(lambda: request(server, "PUT", "data", "c/100", body=rewritten).status == 503)
    assert request(server, "DELETE", "data", "a/100").status == 503

    replace(server, lost)
    admin(server, "recovery", "resume")
    assert eventually(lambda: succeeds(server, "PUT", "data", "c/100", body=rewritten), SECONDS)
    assert not json.loads(server.admin("/recovery")[1])["hold"]
    check(server)
    wait_until_whole(server)
    write(server)
    server.client().put_object(Bucket="data", Key="later", Body=b"later")

    server.stop()
    server.directories += away
    s3 = server.start().client()
    assert s3.get_object(Bucket="data", Key="later")["Body"].read() == b"later"
    s3.delete_object(Bucket="data", Key="later")
    check(server)
    assert not json.loads(server.admin("/recovery")[1])["hold"]


@pytest.mark.full
def test_key_ranges_on_a_full_survivor_wait_for_a_new_drive(new_server, loop_disk, tmp_path):
    drives = [*directories_of(tmp_path, 1), loop_disk(128).mount_point]
    server = start_split(new_server(drives, LARGE))
    server.client().create_bucket(Bucket="filler")
    body = os.urandom(1 << 20)
    assert any(request(server, "PUT", "filler", str(i), body=body).status == 507 for i in range(128))
    assert eventually(lambda: '"full"' in server.admin("/drives")[1])
    pull(server, (0,))
    assert eventually(lambda: RESUME in remedy(server), SECONDS), remedy(server)
    assert "mount a new drive" in admin(server, "recovery", "resume", status=1)
    check(server)
    replace(server, (0,))
    assert eventually(lambda: server.admin("/recovery/resume", "POST")[0] == 200, SECONDS)
    assert eventually(lambda: succeeds(server, "DELETE", "filler", "0"), SECONDS)
    check(server)
    server.stop()


@pytest.mark.full
@pytest.mark.soak
def test_two_drives_are_below_target_until_both_have_the_metadata(new_server, loop_disk, tmp_path):
    small = loop_disk(64).mount_point
    server = new_server(directories_of(tmp_path, 1), ["--pack-delay", "86400"])
    server.start().client().create_bucket(Bucket="data")
    keys = [str(number) for number in range(4000)]  # more than the small drive can hold
    for key in keys:
        assert request(server, "PUT", "data", key, body=os.urandom(16000)).status == 200

    def state():
        return json.loads(server.admin("/cluster")[1])["redundancy"]["metadata"]["state"]

    assert state() == "ok"
    admin(server, "drives", "add", str(small))
    assert eventually(lambda: "cannot create a replica" in server.log(), SECONDS)
    assert state() == "below_target"
    assert "metadata_below_target" in admin(server, "status", status=1)
    for key in keys[1:]:
        assert request(server, "DELETE", "data", key).status == 204
    assert eventually(lambda: state() == "ok", 3 * SECONDS)
    pull(server, (0,))
    assert eventually(lambda: RESUME in remedy(server), SECONDS), remedy(server)
    assert request(server, "GET", "data", keys[0]).status == 200
    server.stop()
