"""Every host of a partly upgraded cluster can parse every stored policy."""

import pytest
from helpers.access_site import Request, Site, allow, deny, document
from helpers.policies import BOM, abilities
from helpers.releases import LATEST, level, start_previous, switch
from helpers.wire import eventually

pytestmark = pytest.mark.full  # it builds the previous release


def test_new_policy_syntax_waits_for_the_last_host(new_cluster, previous):
    hosts = start_previous(new_cluster, previous).hosts
    site = Site(hosts)
    bucket = site.bucket()
    site.root.must("PUT", bucket, "k", body="x")
    # The previous release stored items that are now rejected as ineffective.
    veteran = site.user(allow("GetObject"), allow("PutObject", "${jwt:sub}/*"))
    site.set_policy(bucket, deny("GetObject", f"{bucket}/*", Principal={"AWS": "arn:aws:iam::1:group/people"}))

    switch(hosts[0], [])
    upgraded = Site(hosts[:1])
    newer = document(allow("HeadBucket", bucket))
    newer_of_bucket = document(allow("HeadBucket", bucket, Principal="*"))
    put_newer = Request("PUT", bucket, query={"policy": ""}, body=newer_of_bucket)
    status, refusal = upgraded.admin("/access/policy?name=newer", newer)
    responses = [upgraded.root.send(put_newer), upgraded.root.sts("AssumeRole", Policy=newer)]
    assert [status, *(response.status for response in responses)] == [400] * 3
    for message in (refusal["error"], *(response.body.decode() for response in responses)):
        assert "s3:HeadBucket" in message
        assert "upgrade all hosts" in message
    saved_by_editor = site.user(text=BOM + b"\n" + document(allow("GetObject")).encode())
    for _ in hosts:  # four requests each, so that each host gets the GET
        assert abilities(veteran, bucket) == "get"
    for _ in hosts:
        assert abilities(saved_by_editor, bucket) == "get"

    for host in hosts[1:]:
        switch(host, [])
    assert eventually(lambda: level(hosts[0]) == LATEST, 60)
    assert abilities(site.user(text=newer), bucket) == "head"
    assert abilities(veteran, bucket) == "get"
    assert upgraded.root.send(put_newer).status == 204
    site.close()
    upgraded.close()
