"""The space that snapshots and recovery points keep appears wherever usage does."""

import json
import re

import pytest
from helpers.browser import missing
from helpers.mc_requests import AGENT
from helpers.problems import console
from helpers.replicating import admin
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.sites import add, contents, fill, up_to, wait
from helpers.wire import Signer, request


@pytest.mark.full
@pytest.mark.skipif(missing() is not None, reason=str(missing()))
def test_an_emptied_bucket_shows_what_keeps_its_data(new_server):
    primary, standby = new_server().start(), new_server().start()
    fill(primary, "data", key=bytes(300 << 10))
    fill(primary, "gone", key=bytes(200 << 10))
    add(primary, standby)
    wait(lambda: up_to(standby), primary, standby)
    admin(primary, "snapshot", "create", "data", "before")
    primary.client().delete_object(Bucket="data", Key="key")
    wait(lambda: contents(standby, "data") == {}, primary, standby)

    for host, holder, metric in ((primary, "snapshots", "snapshot"), (standby, "recovery points", "recovery_point")):
        for operands in ((), ("data",)):
            text = admin(host, "usage", *operands)
            assert holder.upper() in text and re.search(r"^data .* 300 KiB", text, re.M), text
        assert f'shale_bucket_{metric}_bytes{{bucket="data"}} {300 << 10}\n' in host.admin("/metrics/buckets")[1]
        info = request(host, "GET", "minio", "admin/v3/info", headers=AGENT, signer=Signer(ACCESS_KEY, SECRET_KEY, ""))
        assert info.status == 200, info.body
        assert json.loads(info.body)["usage"]["size"] == 500 << 10
        with console(host) as page:
            page.shows(f"Held by {holder}", "300 KiB")
            page.go("cluster")
            page.shows("Usable space free", f"300 KiB held by {holder}")
            page.go("buckets", "data", "settings")
            page.shows(f"300 KiB held by {holder}", f"Held by {holder}", "1 object, 300 KiB")

    primary.client().delete_object(Bucket="gone", Key="key")
    primary.client().delete_bucket(Bucket="gone")
    wait(lambda: contents(standby, "gone") is None, primary, standby)
    assert "200 KiB" in admin(standby, "usage"), "a removed bucket is kept under another name"
