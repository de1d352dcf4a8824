"""A new user with the name of a removed one, against "Removed users" in docs/reference/authorization.md."""

import json

import pytest
from helpers.access_site import ACCOUNT, Caller, allow, deny, running_site
from helpers.admin_api import admin
from helpers.server import ACCESS_KEY
from helpers.sessions import exchange
from helpers.web_identity import ISSUER_FLAGS

IAM, STS = f"arn:aws:iam::{ACCOUNT}:", f"arn:aws:sts::{ACCOUNT}:"


@pytest.fixture(scope="module")
def site(tmp_path_factory, provider):
    flags = (*ISSUER_FLAGS, "--web-identity-keys", str(provider.path), "--web-identity-policy-claim", "policy")
    yield from running_site(tmp_path_factory.mktemp("namesakes"), 1, flags)


def replace(site, user, policies=""):
    admin(site.hosts[0], "user", "remove", user.name)
    assert site.admin(f"/access/user?name={user.name}&policies={policies}")[0] == 200
    pair = site.admin(f"/access/key?user={user.name}")[1]
    return Caller(site, pair["access_key"], pair["secret_key"], name=user.name)


def lists(caller, bucket):
    return {200: True, 403: False}[caller.status("GET", bucket)]


@pytest.mark.parametrize(
    "form", ["%s", f"{IAM}user/%s", f"{IAM}user/staff/%s", f"{IAM}role/%s", f"{STS}assumed-role/%s/job"]
)
@pytest.mark.parametrize("kind", ["AWS", "CanonicalUser"])
def test_an_allow_ends_with_its_user(site, form, kind):
    user, colleague, bucket = site.user(), site.user(), site.bucket()
    grant = allow("ListBucket", bucket, Principal={kind: [form % user.name, colleague.name]})
    site.set_policy(bucket, grant)
    assert lists(user.session(RoleSessionName="job"), bucket)
    namesake = replace(site, user)
    session = namesake.session(RoleSessionName="job")
    assert [lists(one, bucket) for one in (namesake, session, colleague)] == [False, False, True]

    shown = json.loads(site.root.must("GET", bucket, query={"policy": ""}).body)["Statement"]
    assert shown[0]["Principal"] == {kind: [f"removed/{form % user.name}", colleague.name]}
    site.set_policy(bucket, *shown)
    assert not lists(session, bucket)
    site.set_policy(bucket, grant)
    assert lists(session, bucket)


def give_key(site, user, key, secret="long-enough"):
    assert site.admin(f"/access/key?user={user.name}", json.dumps({"access_key": key, "secret_key": secret}))[0] == 200
    return Caller(site, key, secret)


@pytest.mark.parametrize("removed", ["user", "key"])
def test_an_allow_of_an_access_key_ends_with_the_key(site, removed):
    user, heir, bucket, key = site.user(), site.user(), site.bucket(), f"key-of-{removed}"
    give_key(site, user, key)
    site.set_policy(bucket, allow("ListBucket", bucket, Principal={"AWS": key}))
    assert lists(give_key(site, user, key, "another-secret"), bucket)
    admin(site.hosts[0], removed, "remove", key if removed == "key" else user.name)
    assert not lists(give_key(site, heir, key), bucket)


def test_the_removal_of_a_key_spares_the_grants_of_a_user_of_that_name_and_of_root(site):
    user, bucket = site.user(), site.bucket()
    give_key(site, user, user.name)
    everybody_else = deny("ListBucket", bucket, NotPrincipal={"AWS": [user.name, ACCESS_KEY]})
    site.set_policy(bucket, allow("ListBucket", bucket, Principal={"AWS": user.name}), everybody_else)
    admin(site.hosts[0], "key", "remove", user.name)
    admin(site.hosts[0], "key", "remove", ACCESS_KEY, status=1)
    assert lists(user, bucket) and lists(site.root, bucket)


def test_a_namesake_escapes_no_restriction(site):
    user, (denied, excepted, exempt) = site.user(allow("*")), (site.bucket() for _ in range(3))
    outsider = site.user()
    site.set_policy(denied, deny("ListBucket", denied, Principal={"AWS": user.name}))
    site.set_policy(exempt, deny("ListBucket", exempt, NotPrincipal={"AWS": user.name}))
    site.set_policy(excepted, allow("ListBucket", excepted, NotPrincipal={"AWS": outsider.name}))
    assert [lists(user, denied), lists(user, exempt), lists(outsider, excepted)] == [False, True, False]
    user, outsider = replace(site, user, "readwrite"), replace(site, outsider)
    assert [lists(user, denied), lists(user, exempt), lists(outsider, excepted)] == [False, False, False]


def test_a_policy_can_name_a_user_before_it_exists(site):
    bucket = site.bucket()
    site.set_policy(bucket, allow("ListBucket", bucket, Principal={"AWS": "future"}))
    admin(site.hosts[0], "user", "remove", "future", status=1)
    admin(site.hosts[0], "user", "set", "future")
    pair = site.admin("/access/key?user=future")[1]
    assert lists(Caller(site, pair["access_key"], pair["secret_key"]), bucket)


@pytest.mark.parametrize("key", [None, "object"])
def test_an_acl_grant_ends_with_its_user(site, key):
    user, colleague, bucket = site.user(), site.user(), site.bucket(acls=True)
    grant = {"x-amz-grant-read": f"id={user.name}, id={colleague.name}"}
    site.root.must("PUT", bucket, "object")
    site.root.must("PUT", bucket, key, {"acl": ""}, grant)
    assert user.status("GET", bucket, key) == 200
    namesake = replace(site, user)
    assert [one.status("GET", bucket, key) for one in (namesake, colleague)] == [403, 200]

    shown = site.root.must("GET", bucket, key, {"acl": ""}).body.decode()
    site.root.must("PUT", bucket, key, {"acl": ""}, body=shown)
    assert [one.status("GET", bucket, key) for one in (namesake, colleague)] == [403, 200]
    site.root.must("PUT", bucket, key, {"acl": ""}, grant)
    assert namesake.status("GET", bucket, key) == 200


def test_the_grants_of_an_external_user_outlast_its_sign_ins_but_not_its_removal(site, provider):
    host, by_policy, by_acl = site.hosts[0], site.bucket(), site.bucket(acls=True)

    def sign_in(**claims):
        texts = exchange(host, provider.token(sub="guest", policy="writeonly", **claims))[1]
        return Caller(site, texts["AccessKeyId"], texts["SecretAccessKey"], texts["SessionToken"])

    first = sign_in()
    site.set_policy(by_policy, allow("ListBucket", by_policy, Principal={"AWS": "oidc:guest"}))
    site.root.must("PUT", by_acl, query={"acl": ""}, headers={"x-amz-grant-read": 'id="oidc:guest"'})
    for session in (first, sign_in(email="guest@example.org")):
        assert [lists(session, by_policy), lists(session, by_acl)] == [True, True]
    admin(host, "user", "remove", "oidc:guest")
    assert [lists(sign_in(), bucket) for bucket in (by_policy, by_acl)] == [False, False]
