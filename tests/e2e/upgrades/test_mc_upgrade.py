"""A partly upgraded cluster stores nothing that its older hosts would fail to enforce."""

import pytest
from helpers.access_site import Caller, Site
from helpers.mc_requests import add_user, attach, call, secretly
from helpers.releases import LATEST, level, start_previous, switch
from helpers.wire import eventually

pytestmark = pytest.mark.full  # it builds the previous release


def test_key_options_and_disabled_groups_wait_for_the_last_host(new_cluster, previous):
    hosts = start_previous(new_cluster, previous).hosts
    switch(hosts[0], [])
    site, upgraded = Site(hosts), Site(hosts[:1])
    bucket, root = site.bucket(), upgraded.root
    assert (add_user(root, "ann"), attach(root, "ann", "consoleAdmin")[0]) == (200, 200)
    assert call(root, "PUT", "update-group-members", {"group": "staff", "members": ["ann"]})[0] == 200
    assert [Caller(site, "ann", "password1").status("PUT", bucket, "k") for _ in hosts] == len(hosts) * [200]

    def limit():
        return [
            secretly(root, "PUT", "add-service-account", {"targetUser": "ann", "expiration": "2999-01-01T00:00:00Z"}),
            call(root, "PUT", "set-group-status", group="staff", status="disabled"),
        ]

    for status, refusal in limit():
        assert (status, "finish the upgrade first" in refusal["Message"]) == (409, True)
    for host in hosts[1:]:
        switch(host, [])
    assert eventually(lambda: level(hosts[0]) == LATEST, 60)
    assert [status for status, _ in limit()] == [200, 200]
    site.close()
    upgraded.close()
