"""What the other hosts of a cluster say about one host's provisioning file."""

import pytest
from helpers.provisioning import start_with
from helpers.wire import eventually


@pytest.mark.full
def test_every_host_shows_that_one_has_skipped_a_misspelled_policy(new_cluster, tmp_path):
    *others, last = new_cluster(3, drives=1).start().hosts
    last.client().create_bucket(Bucket="established")
    text = "policies: {limits: {Statement: {Effect: Deny, Action: '%s'}}}"
    assert start_with(last, tmp_path, text % "admin:DeleteUsr") == ["policy limits"]
    assert "admin:DeleteUsr" in last.log()
    address = last.flags[last.flags.index("--cluster-address") + 1]
    assert eventually(lambda: all(f"host {address} skipped" in host.admin("/cluster")[1] for host in others), 30)
    assert start_with(last, tmp_path, text % "admin:DeleteUser") == []
    assert eventually(lambda: not any("skipped" in host.admin("/cluster")[1] for host in others), 30)
