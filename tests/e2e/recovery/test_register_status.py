"""What `shale admin status` advises when the register fails (docs/operate/monitoring.md)."""

import pytest
from helpers.commands import admin_stdout
from helpers.recovery import wait_until_fenced
from helpers.wire import eventually

pytestmark = pytest.mark.full


def test_status_names_the_acceptors_when_only_they_are_lost(new_role_cluster):
    cluster = wait_until_fenced(new_role_cluster("mmmsss").start())
    host = cluster.having("meta")[0]
    for lost in cluster.having("storaged")[:2]:
        lost.kill9()
    assert eventually(lambda: not host.is_ready(), 60)
    status, text = admin_stdout(host, "status")
    assert status == 1 and "meta    UNAVAILABLE" in text, text
    assert "next    bring back a majority of the register's acceptors" in text and "reset-register" in text, text
    assert "majority of the metadata voters" not in text and "metadata leader" not in text, text
