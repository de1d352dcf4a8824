"""A pair upgrades from the previous release, in either order of its sites."""

import json

import pytest
from botocore.exceptions import ClientError
from helpers.cluster import Client
from helpers.releases import LATEST, level, release, switch
from helpers.replicating import admin
from helpers.site_access import client_of
from helpers.sites import add, catch_up, contents, fill, status_of, wait

pytestmark = pytest.mark.full

PREVIOUS = LATEST - 1


def switch_hosts(cluster, wrapper, other):
    for host in cluster.hosts:
        switch(host, wrapper)
        catch_up(host, other.hosts[0])


@pytest.mark.parametrize("first", ["primary", "standby"])
def test_two_clusters_upgrade_host_by_host_under_load_and_roll_back_under_a_hold(new_cluster, first):
    primary, standby = clusters = [new_cluster(3, 1, ["--reactors", "1"]) for _ in range(2)]
    for cluster in clusters:
        for host in cluster.hosts:
            host.wrapper = release(PREVIOUS)
        cluster.start()
    a, b = primary.hosts[0], standby.hosts[0]
    fill(a, "load")
    add(a, b)
    catch_up(a, b)
    client = Client(primary, "load", 1)
    try:
        for cluster, other in (clusters, clusters[::-1])[:: 1 if first == "primary" else -1]:
            admin(cluster.hosts[0], "upgrade", "hold")
            switch_hosts(cluster, [], other)
            assert level(cluster.hosts[0]) == PREVIOUS
            switch_hosts(cluster, release(PREVIOUS), other)
            switch_hosts(cluster, [], other)
            wait(lambda cluster=cluster: cluster.hosts[0].admin("/upgrade/finalize", "POST")[0] == 200, a, b)
            wait(lambda cluster=cluster: all(level(host) == LATEST for host in cluster.hosts), a, b)
            catch_up(a, b)
    finally:
        client.end()
    admin(a, "site", "switch")
    client.check(b)
    assert contents(a, "load") == contents(b, "load")


def new_key(host, user):
    """Without any policy."""
    admin(host, "user", "set", user)
    return json.loads(admin(host, "key", "add", user, "--json"))


def reads(host, key, bucket):
    s3 = client_of(host, key)
    try:
        return (
            s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 1
            and s3.get_object(Bucket=bucket, Key="key")["Body"].read() == b"data"
        )
    except ClientError:
        return False


def grant_to_new_user(host, name):
    """An object and a bucket that only their ACLs let the user read."""
    key = new_key(host, name)
    s3 = host.client()
    s3.create_bucket(Bucket=name, ObjectOwnership="ObjectWriter", GrantRead=f"id={name}")
    s3.put_object(Bucket=name, Key="key", Body=b"data", GrantRead=f"id={name}")
    return key


@pytest.mark.parametrize("first", ["primary", "standby"])
def test_acls_reach_a_site_of_the_previous_release(new_server, first):
    a, b = two = [new_server(flags=["--reactors", "1"]) for _ in range(2)]
    for host in two:
        host.wrapper = release(PREVIOUS)
    add(a.start(), b.start())
    upgraded, old = two if first == "primary" else two[::-1]
    switch(upgraded, [])
    catch_up(a, b)
    if upgraded is b:
        admin(a, "site", "switch")
    assert level(upgraded) == LATEST
    ann = grant_to_new_user(upgraded, "ann")
    wait(lambda: reads(old, ann, "ann"), a, b)
    assert old.client().get_bucket_acl(Bucket="ann")["Grants"][0]["Grantee"]["ID"] == "ann"

    switch(old, [])
    catch_up(a, b)
    assert reads(old, ann, "ann")
    bob = grant_to_new_user(upgraded, "bob")
    wait(lambda: reads(old, bob, "bob"), a, b)
    admin(upgraded, "user", "remove", "bob")
    namesake = new_key(upgraded, "bob")
    catch_up(a, b)
    assert not any(reads(host, namesake, "bob") for host in two)


def test_a_new_standby_must_not_be_below_its_primary(new_server):
    a, b = new_server().start(), new_server()
    b.wrapper = release(PREVIOUS)
    assert f"below format version {LATEST}" in add(a, b.start(), status=1)
    assert status_of(a)["role"] == status_of(b)["role"] == "none"
    add(b, a)
    fill(b, "data", key=b"data")
    wait(lambda: contents(a, "data") == {"key": b"data"}, a, b)
