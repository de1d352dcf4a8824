"""Objects that 0.14.0 took for damaged after a crash are back after the upgrade, without a command."""

import pytest
from helpers.commands import try_admin
from helpers.condemned_data import DRIVE_COUNTS, hashes
from helpers.problems import status
from helpers.upgrade_data import client_of, server_on, unpack
from helpers.wire import eventually

REDUNDANCY_OK = 1


@pytest.fixture(params=DRIVE_COUNTS)
def upgraded(request, tmp_path):
    drives, said = unpack(f"version-14-condemned-{request.param}", tmp_path)
    server = server_on(drives, tmp_path / "server.log").start()
    yield server, client_of(server, said["credentials"]), said["buckets"]
    server.kill9()


def test_the_first_read_succeeds_and_so_does_one_after_another_crash(upgraded):
    server, s3, written = upgraded
    assert hashes(s3) == written
    server.kill9()
    server.start()
    assert hashes(s3) == written


def test_the_status_recovers_without_a_read_and_never_advises_deletion(upgraded):
    server, _, _ = upgraded

    def is_healthy():
        text = status(server).stdout
        assert "delete" not in text
        return server.metrics().get('shale_redundancy_state{subject="data"}') == REDUNDANCY_OK

    assert eventually(is_healthy, 60), status(server).stdout
    assert ".tar" not in try_admin(server, "unreadable")[1]
    assert "a record that was marked as damaged is intact" in server.log()
