"""docs/reference/minio-policies.md, without a MinIO. test_import_minio.py compares the meaning with a real one."""

import json
import re
import zipfile

import pytest
from helpers import minio_sample
from helpers.access_site import Caller, Site, allow, deny, document, running_site
from helpers.admin_api import admin
from helpers.console_client import Console, send
from helpers.importing import client_of, findings, run_import
from helpers.mc_requests import secretly
from helpers.minio_process import KMS_KEY
from helpers.names import unique
from helpers.releases import LATEST, level, release, switch
from helpers.sessions import exchange
from helpers.sites import add
from helpers.web_identity import ISSUER_FLAGS
from helpers.wire import eventually

NO_DELETES = document(allow("*"), deny("DeleteObject"))
EVERYTHING = {"get", "list", "put", "tag", "erase"}
VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


def flags_of(provider):
    return [*ISSUER_FLAGS, "--web-identity-keys", str(provider.path), "--web-identity-policy-claim", "policy"]


@pytest.fixture(scope="module")
def site(tmp_path_factory, provider):
    for one in running_site(tmp_path_factory.mktemp("dialect"), 1, flags_of(provider)):
        admin(one.hosts[0], "policy", "dialect", "minio")
        yield one


@pytest.fixture
def new_site(new_server, provider):
    """Makes sites of one host, which has not been started."""
    made = []

    def make(drives=None):
        made.append(Site([new_server(drives, flags_of(provider))]))
        return made[-1], made[-1].hosts[0]

    yield make
    for one in made:
        one.close()


def rights(caller, key="k", bucket=None):
    root, bucket = caller.site.root, bucket or caller.site.bucket()
    root.must("PUT", bucket, key, body="x")
    root.must("PUT", bucket, query={"versioning": ""}, body=VERSIONING)
    statuses = {
        "get": caller.status("GET", bucket, key),
        "list": caller.status("GET", bucket),
        "put": caller.status("PUT", bucket, key),
        "tag": caller.status("PUT", bucket, key, headers={"x-amz-tagging": "a=b"}),
        "erase": caller.status("DELETE", bucket, key, query={"versionId": "null"}),
    }
    assert set(statuses.values()) <= {200, 204, 403}
    return {name for name, status in statuses.items() if status != 403}


def store(site, text, name=None):
    name = name or unique("policy")
    assert site.admin(f"/access/policy?name={name}", text)[0] == 200
    return name


def holder(site, *policies):
    user = site.user()
    admin(site.hosts[0], "user", "set", user.name, *policies)
    return user


def limited_key(site, user, text):
    pair = site.admin(f"/access/key?user={user.name}", json.dumps({"policy": json.loads(text)}))[1]
    return Caller(site, pair["access_key"], pair["secret_key"])


def signed_in(site, provider, policy, **claims):
    status, texts = exchange(site.hosts[0], provider.token(**{"sub": unique("person"), "policy": policy} | claims))
    assert status == 200, texts
    return Caller(site, texts["AccessKeyId"], texts["SecretAccessKey"], texts["SessionToken"])


def provision(site, folder, plan):
    (folder / "plan.json").write_text(json.dumps(plan))
    return admin(site.hosts[0], "provision", "apply", folder / "plan.json")


def import_users(host, folder, policies, users, groups=None, status=0):
    """`users` maps names to policies, and `groups` names to a policy and the members."""
    files = {
        "policies": {name: json.loads(text) for name, text in policies.items()},
        "users": {name: {"secretKey": f"{name}-password", "status": "enabled"} for name in users},
        "svcaccts": {},
        "user_mappings": {name: {"policy": policy} for name, policy in users.items()},
        "groups": {name: {"status": "enabled", "members": one[1:]} for name, one in (groups or {}).items()},
        "group_mappings": {name: {"policy": one[0]} for name, one in (groups or {}).items()},
    }
    with zipfile.ZipFile(folder / "iam.zip", "w") as archive:
        for name, content in files.items():
            archive.writestr(f"iam-assets/{name}.json", json.dumps(content))
    source = f"http://{host.address}:{host.admin_port}"  # it is not used
    output = run_import(source, host, "--iam", folder / "iam.zip", "--iam-only", status=status)
    return {text.split(":")[0] for _, text in findings(output)}


@pytest.mark.parametrize("opts_out", [False, True])
def test_every_way_of_arriving_has_one_meaning_and_reads_back(site, provider, tmp_path, opts_out):
    written = json.loads(NO_DELETES) | ({"Dialect": "aws"} if opts_out else {})
    text, owner, host = json.dumps(written), holder(site, "readwrite"), site.hosts[0]
    name, planned = store(site, text), unique("planned")
    provision(site, tmp_path, {"policies": {planned: text}})
    key = limited_key(site, owner, text)
    callers = [holder(site, name), holder(site, planned), signed_in(site, provider, name)]
    callers += [key, key.session(), owner.session(Policy=text)]
    assert [EVERYTHING - rights(caller) for caller in callers] == [set() if opts_out else {"erase"}] * len(callers)
    assert json.loads(admin(host, "policy", "show", name)) == written
    assert written in [
        one.get("policy") for one in json.loads(host.admin(f"/access/keys?user={owner.name}")[1])["keys"]
    ]


@pytest.mark.parametrize("is_provisioned", [False, True])
def test_a_bucket_policy_grants_nothing_to_signed_users(site, tmp_path, is_provisioned):
    bucket, user = site.bucket(), site.user()
    objects = f"{bucket}/*"
    statements = [allow("GetObject", objects, Principal="*"), allow("PutObject", objects, Principal={"AWS": user.name})]
    if is_provisioned:
        provision(site, tmp_path, {"buckets": {bucket: {"policy": document(*statements)}}})
    else:
        site.set_policy(bucket, *statements)
    assert rights(user, bucket=bucket) == set()
    assert send(site.hosts[0].port, "GET", f"/{bucket}/k").status == 200
    assert site.root.must("GET", bucket, query={"policy": ""}).body.decode() == document(*statements)
    assert any("statement 2 is left out" in line and bucket in line for line in site.hosts[0].log().splitlines())


def test_a_bucket_policy_keeps_its_meaning_between_dialects(site, new_site):
    other, host = new_site()
    host.start()
    for source, destination, status in ((site, other, 3), (other, site, 0)):
        bucket, user = source.bucket(), destination.user()
        source.set_policy(bucket, allow("GetObject", f"{bucket}/*", Principal={"AWS": user.name}))
        for _ in range(2):
            run_import(source.hosts[0].url, destination.hosts[0], bucket, status=status)
        assert rights(user, bucket=bucket) == ({"get"} if source is other else set())


def test_the_names_of_elements_can_have_any_case(site):
    secure = {"Bool": {"aws:SecureTransport": "true"}}
    text = document(allow("*"), deny("DeleteObject"), deny("GetObject", Condition=secure))
    text = re.sub("Version|Statement|Effect|Action|Resource|Condition", lambda name: name[0].lower(), text)
    assert rights(holder(site, store(site, text))) == EVERYTHING - {"erase"}
    assert site.admin("/access/policy?name=twice", document(allow("*", effect="Deny")))[0] == 400


def test_built_in_names_are_minios(site, provider):
    for name, expected in {"readonly": {"get"}, "writeonly": {"put", "tag"}, "consoleAdmin": EVERYTHING}.items():
        assert rights(holder(site, name)) == rights(signed_in(site, provider, name)) == expected


@pytest.mark.parametrize(
    "headers",
    [
        {"x-forwarded-for": "10.1.1.1, 127.0.0.1"},
        {"x-forwarded-for": "unknown"},
        {"x-real-ip": "10.1.1.1"},
        {"forwarded": 'proto=http;For="10.1.1.1:80"'},
    ],
)
def test_a_forwarded_address_only_restricts(site, headers):
    near, far = ({"IpAddress": {"aws:SourceIp": f"{first}.0.0.0/8"}} for first in (127, 10))
    bucket = site.bucket()
    users = [site.user(allow("*"), deny("*", Condition=far)), site.user(allow("*", Condition=near))]
    users.append(site.user(allow("*", Condition=far)))
    for same in ({}, {name: value.replace("10.", "127.").replace("unknown", "") for name, value in headers.items()}):
        assert [user.status("GET", bucket, headers=same) for user in users] == [200, 200, 403]
    assert [user.status("GET", bucket, headers=headers) for user in users] == [403] * 3
    assert f"--trusted-proxy policy={users[0].name}" in site.hosts[0].log()


def test_a_denial_of_the_list_of_buckets_only_filters_it(site):
    listed, _ = site.bucket(), site.bucket()
    user = site.user(allow("ListBucket", listed), allow("ListAllMyBuckets") | {"Effect": "Deny"})
    shown = client_of(site.hosts[0].url, user.access_key, user.secret_key).list_buckets()["Buckets"]
    assert [bucket["Name"] for bucket in shown] == [listed]


def test_a_late_dialect_shows_only_the_buckets_that_both_rules_show(new_site):
    site, host = new_site()
    host.start()
    listed, written, public = (site.bucket() for _ in range(3))
    site.set_policy(public, allow("ListBucket", public, Principal="*"))
    users = (
        site.user(allow("ListBucket", listed), allow("PutObject", f"{written}/*")),
        site.user(allow("GetBucketLocation")),
    )
    clients = [client_of(host.url, user.access_key, user.secret_key) for user in users]

    def shown():
        return [{bucket["Name"] for bucket in s3.list_buckets()["Buckets"]} for s3 in clients]

    assert shown() == [{listed, written, public}, {public}]
    admin(host, "policy", "dialect", "minio")
    assert shown() == [{listed}, {public}]


def test_replacing_console_admin_does_not_limit_the_service_accounts_of_root(new_site):
    site, host = new_site()
    admin(host.start(), "policy", "dialect", "minio")
    assert secretly(site.root, "PUT", "add-service-account", {"accessKey": "job", "secretKey": "password1"})[0] == 200
    store(site, document(allow("ListBucket")), "consoleAdmin")
    assert rights(Caller(site, "job", "password1")) == EVERYTHING


def test_a_disabled_group_locks_its_members_out(site):
    user = holder(site, "readwrite")
    for target in ("group?name=on%20leave&policies=&disabled=true", f"user?name={user.name}&join=on%20leave"):
        assert site.admin(f"/access/{target}")[0] == 200
    assert rights(user) == set()
    assert site.admin("/access/group?name=on%20leave&disabled=false")[0] == 200
    assert rights(user) == EVERYTHING


@pytest.mark.parametrize("dialect", ["minio", "aws"])
def test_claims_are_variables_and_keys(new_site, provider, dialect):
    site, host = new_site()
    admin(host.start(), "policy", "dialect", dialect)
    text = document(
        allow("GetObject", "*/${jwt:preferred_username}*"),
        allow("PutObject", Condition={"StringNotEquals": {"jwt:groups": "guests"}}),
        deny("PutObject", "*/${jwt:preferred_username}.review"),
    )
    name = store(site, text)
    assert json.loads(admin(host, "policy", "show", name)) == json.loads(text)
    for person, groups, key, expected in [
        ("ann", ["staff"], "ann.notes", {"get", "put"}),
        ("ann", ["staff"], "ann.review", {"get"}),
        ("bob", ["staff"], "ann.review", {"put"}),
        ("bob", ["staff", "guests"], "ann.notes", set()),
        ("*", ["staff"], "ann.review", set()),
    ]:
        caller = signed_in(site, provider, name, preferred_username=person, groups=groups)
        assert rights(caller, key) - {"tag"} == expected, (person, groups, key)


def test_a_claim_cannot_name_the_policy_of_roots_service_accounts(new_site, provider, tmp_path):
    _, host = new_site()
    host.start()
    (tmp_path / "policy.json").write_text(document(allow("*")))
    for name, status in ("service-accounts", 200), ("root-service-accounts", 403):
        admin(host, "policy", "set", name, tmp_path / "policy.json")
        assert exchange(host, provider.token(sub=name, policy=name))[0] == status


def test_a_policy_can_refuse_an_openid_sign_in(site, provider):
    longer = {"NumericGreaterThan": {"sts:DurationSeconds": "1800"}}
    name = store(site, document({"Effect": "Deny", "Action": "sts:AssumeRoleWithWebIdentity", "Condition": longer}))
    token = provider.token(sub="brief", policy=f"readwrite,{name}")
    assert [exchange(site.hosts[0], token, DurationSeconds=seconds)[0] for seconds in (1800, 3600)] == [200, 403]


def test_an_import_names_the_policies_that_refuse_a_sign_in_by_accident(new_site, provider, tmp_path):
    _, host = new_site()
    others = deny("*", Condition={"StringNotEquals": {"jwt:sub": "ann"}})
    policies = {"everything": document(others | {"Action": "*"}), "only-s3": document(others)}
    assert import_users(host.start(), tmp_path, policies, {}, status=3) == {"policy everything"}
    assert [exchange(host, provider.token(sub="ann", policy=f"readwrite,{name}"))[0] for name in policies] == [403, 200]


def test_an_import_keeps_replaced_built_ins_names_and_every_deny(new_site, provider, tmp_path):
    site, host = new_site()
    host.start()
    policies = {
        "readwrite": document(allow("GetObject PutObject")),
        "consoleAdmin": document(allow("ListBucket")),
        "Büro: no writes": document(deny("PutObject")),
        "odd-deny": document(deny("GetObject", "*/${aws:SourceIp}")),
        "odd-allow": document(allow("*", "*/${aws:SourceIp}")),
    }
    users = {"ann": "readwrite", "bob": "readwrite,odd-deny"}
    for _ in range(2):
        subjects = import_users(host, tmp_path, policies, users, {"Domain Users": ["Büro: no writes", "ann"]}, 3)
        assert subjects == {"policy odd-deny", "policy odd-allow"}
    assert admin(host.restart(), "policy", "dialect") == "minio\n"
    assert [rights(Caller(site, name, f"{name}-password")) for name in users] == [{"get"}, set()]
    for claim, expected in {
        "readwrite,odd-allow": {"get", "put", "tag"},
        "readwrite,odd-deny": set(),
        "readwrite,Büro: no writes": {"get"},
        "consoleAdmin": {"list"},
    }.items():
        assert rights(signed_in(site, provider, claim)) == expected, claim
    import_users(host, tmp_path, {"x" * 200: NO_DELETES}, users, status=1)


def test_an_import_leaves_a_cluster_with_users_its_dialect(new_site, tmp_path):
    site, host = new_site()
    host.start()
    reader = holder(site, "readonly")
    assert import_users(host, tmp_path, {"keep": NO_DELETES}, {"ann": "keep"}, status=3) == {"IAM dialect"}
    assert rights(Caller(site, "ann", "ann-password")) == EVERYTHING - {"erase"}
    assert rights(reader) == {"get", "list"}
    assert rights(site.user(text=NO_DELETES)) == EVERYTHING
    admin(host, "policy", "dialect", "minio")
    assert import_users(host, tmp_path, {"keep": NO_DELETES}, {"ann": "keep"}) == set()


@pytest.mark.full
def test_a_standby_gets_the_dialect(new_site):
    (site, primary), (other, standby) = new_site(), new_site()
    admin(primary.start(), "policy", "dialect", "minio")
    reader, bucket = holder(site, "readonly"), site.bucket()
    site.root.must("PUT", bucket, "k", body="x")
    add(primary, standby.start())
    there = Caller(other, reader.access_key, reader.secret_key)
    assert eventually(lambda: (there.status("GET", bucket, "k"), there.status("GET", bucket)) == (200, 403), 90)
    assert admin(standby, "policy", "dialect") == "minio\n"


@pytest.mark.full
@pytest.mark.soak  # it builds release 0.11.0
def test_an_upgrade_of_a_swapped_server_widens_nothing(new_site, provider, tmp_path):
    site, host = new_site(minio_sample.extract(tmp_path / "minio"))
    host.environment = {"SHALE_IMPORT_MINIO": "on", "MINIO_KMS_SECRET_KEY": KMS_KEY}
    host.wrapper = release(11)
    host.start()
    deletes = document(allow("DeleteObject PutObject"))  # in MinIO's dialect, also versions and tags
    plan = {"policies": {"planned": deletes}}
    provision(site, tmp_path, plan)
    store(site, document(allow("GetObject")), "minio-readwrite")  # as the import stored a narrowed one
    callers = [Caller(site, "alice", "alice-password"), holder(site, "writeonly"), holder(site, "planned")]
    owner = site.user(allow("*"))
    callers += [limited_key(site, owner, deletes), owner.session(Policy=deletes)]
    before = [rights(caller) for caller in callers]
    assert before == [{"get"}] + [{"put"}] * 4

    switch(host, [])
    assert eventually(lambda: level(host) == LATEST, 60)
    provision(site, tmp_path, plan)
    assert [rights(caller) for caller in callers] == before
    assert [rights(signed_in(site, provider, name)) for name in ("readonly", "readwrite")] == [{"get"}] * 2
    assert rights(site.user(text=deletes)) == {"put", "tag", "erase"}


@pytest.mark.parametrize("dialect", ["minio", "aws"])
def test_the_address_that_a_request_claims_restricts_the_console_and_the_admin_api(new_site, dialect):
    site, host = new_site()
    admin(host.start(), "policy", "dialect", dialect)
    bucket, local = site.bucket(), {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
    root = Console(host.admin_port).login()
    user = root.add_user(allow("*", Condition=local), {"Effect": "Allow", "Action": "admin:*", "Condition": local})
    for headers, expected in ({}, 200), ({"X-Forwarded-For": "127.0.0.2, 192.0.2.7"}, 403):
        assert user.s3("GET", bucket, headers=headers).status == expected
        assert user.call("GET", "api/admin/access", headers=headers).status == expected


@pytest.mark.parametrize(
    "actions, statuses",
    [("ListUsers", [403, 403]), ("*Users Get*", [403, 200]), ("*s*", [403, 403]), ("List* Get*", [200, 200])],
)
def test_the_right_to_list_users_does_not_reveal_groups_and_keys(site, actions, statuses):
    root = Console(site.hosts[0].admin_port).login()
    user = root.add_user({"Effect": "Allow", "Action": [f"admin:{action}" for action in actions.split()]})
    targets = ["access", "access/policy?name=readonly"]
    assert [user.call("GET", f"api/admin/{target}").status for target in targets] == statuses
    assert statuses[0] == 200 or "does not grant admin:ListUsers" in site.hosts[0].log()


@pytest.mark.parametrize("actions, status", [("GetObjectVersion", 403), ("GetObjectVersion GetObject", 200)])
def test_the_action_for_versions_alone_makes_nothing_public(site, actions, status):
    bucket = site.bucket()
    site.root.must("PUT", bucket, "k", body="x")
    site.set_policy(bucket, allow(actions, f"{bucket}/*", Principal="*"))
    for query in "", "?versionId=null":
        assert send(site.hosts[0].port, "GET", f"/{bucket}/k{query}").status == status


def test_the_name_of_a_key_in_a_bucket_policy_denies_its_folder_but_does_not_allow_it(site):
    bucket, statuses = site.bucket(), {"open": 200, "open/": 403, "shut/": 403, "shut/k": 200}
    for key in statuses:
        site.root.must("PUT", bucket, key)
    rules = [(allow, "open"), (allow, "shut*"), (deny, "shut")]
    site.set_policy(bucket, *(effect("GetObject", f"{bucket}/{key}", Principal="*") for effect, key in rules))
    assert {key: send(site.hosts[0].port, "GET", f"/{bucket}/{key}").status for key in statuses} == statuses
