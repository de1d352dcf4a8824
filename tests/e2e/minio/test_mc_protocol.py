"""MinIO's admin protocol on the S3 port, without mc. test_mc.py uses the real client."""

import hashlib
import json

import boto3
import pytest
from helpers import madmin
from helpers.access_site import Caller, allow, document, running_site
from helpers.mc_requests import AGENT, add_user, attach, call, secretly
from helpers.names import unique
from helpers.wire import UNSIGNED, Signer, eventually, request


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    for started in running_site(tmp_path_factory.mktemp("mc"), 1):
        assert eventually(lambda: started.hosts[0].metrics().get("shale_feature_level", 0) >= 8, 60)  # noqa: B023
        yield started


def code(result):
    return result[0], result[1]["Code"]


def admin_user(site, *actions):
    return site.user({"Effect": "Allow", "Action": [f"admin:{action}" for action in actions]})


@pytest.mark.parametrize("suite", [madmin.ARGON2_AES, madmin.ARGON2_CHACHA, madmin.PBKDF2_AES])
def test_a_name_and_password_are_s3_credentials(site, suite):
    name, bucket = unique("app"), site.bucket()
    user = Caller(site, name, "password1")
    assert add_user(site.root, name, suite=suite) == 200
    assert user.status("PUT", bucket, "k") == 403
    assert attach(site.root, name, "writeonly")[1]["policiesAttached"] == ["writeonly"]
    assert attach(site.root, name, "writeonly")[1]["policiesAttached"] == []
    assert [user.status(method, bucket, "k") for method in ("PUT", "GET")] == [200, 403]


def test_changes_are_audited_without_secrets(site):
    name, user = unique("app"), site.user()
    assert (add_user(site.root, name, "never-logged"), add_user(user, name, "never-logged")) == (200, 403)
    lines = [line for line in site.hosts[0].log().splitlines() if f'target="/access/key?user={name}"' in line]
    assert [(f"caller=user:{user.name}:" in line, "status=403" in line) for line in lines] == [(0, 0), (1, 1)]
    assert "never-logged" not in site.hosts[0].log()


def test_a_refused_command_changes_nothing(site):
    name, member = unique("app"), site.user()
    assert add_user(admin_user(site, "CreateUser"), name) == 403
    assert add_user(site.root, name, "short") == 400
    assert code(attach(site.root, name, "readonly")) == (404, "XMinioAdminNoSuchUser")
    assert call(site.root, "PUT", "set-user-status", accessKey=name, status="enabled")[0] == 404
    for taken in (site.root.access_key, member.access_key):
        assert add_user(site.root, taken) == 409
        assert call(site.root, "GET", "user-info", accessKey=taken)[0] == 404
    assert code(attach(site.root, member.name, "readonly", "none")) == (404, "XMinioAdminNoSuchPolicy")
    assert call(site.root, "PUT", "update-group-members", {"group": name, "members": [member.name, name]})[0] == 404
    assert code(call(site.root, "GET", "group", group=name)) == (404, "XMinioAdminNoSuchGroup")
    assert call(site.root, "GET", "user-info", accessKey=member.name)[1] == {
        "status": "enabled",
        "policyName": "",
        "memberOf": [],
    }
    assert call(site.root, "GET", "user-info", accessKey=name)[0] == 404


def test_the_older_set_form_replaces_the_policies(site):
    name = site.user(allow("GetObject")).name
    query = {"policyName": "readonly,diagnostics", "userOrGroup": name, "isGroup": "false"}
    assert call(site.root, "PUT", "set-user-or-group-policy", **query)[0] == 200
    assert call(site.root, "GET", "user-info", accessKey=name)[1]["policyName"] == "readonly,diagnostics"


def test_every_command_needs_its_rights(site):
    """Also for root, if its session has a policy."""
    other = site.user()
    of_user, of_key = {"accessKey": other.name}, {"accessKey": other.access_key}
    change = {"policies": ["readwrite"], "user": other.name}
    group = {"group": "staff"}
    plain = [
        ("GET", "info", b"", {}),
        ("GET", "get-bucket-quota", b"", {"bucket": "data"}),
        ("PUT", "set-bucket-quota", {"size": 1}, {"bucket": "data"}),
        ("GET", "list-users", b"", {}),
        ("GET", "user-info", b"", of_user),
        ("DELETE", "remove-user", b"", of_user),
        ("PUT", "set-user-status", b"", of_user | {"status": "disabled"}),
        ("GET", "groups", b"", {}),
        ("GET", "group", b"", group),
        ("PUT", "update-group-members", group | {"members": [other.name]}, {}),
        ("PUT", "update-group-members", group | {"members": None}, {}),
        ("PUT", "update-group-members", group | {"isRemove": True}, {}),
        ("PUT", "set-group-status", b"", group | {"status": "enabled"}),
        ("PUT", "add-canned-policy", document(allow("*")).encode(), {"name": "p"}),
        ("DELETE", "remove-canned-policy", b"", {"name": "p"}),
        ("GET", "list-canned-policies", b"", {}),
        ("GET", "info-canned-policy", b"", {"name": "readonly"}),
        ("PUT", "set-user-or-group-policy", b"", {"policyName": "readwrite", "userOrGroup": other.name}),
        ("GET", "idp/builtin/policy-entities", b"", {}),
        ("GET", "idp/ldap/policy-entities", b"", {}),
        ("GET", "list-service-accounts", b"", {"user": other.name}),
        ("GET", "list-access-keys-bulk", b"", {"all": "true"}),
        ("GET", "list-access-keys-bulk", b"", {"users": other.name}),
        ("GET", "info-service-account", b"", of_key),
        ("GET", "info-access-key", b"", of_key),
        ("DELETE", "delete-service-account", b"", of_key),
    ]
    encrypted = [
        ("PUT", "add-user", {"secretKey": "password1"}, of_user),
        ("POST", "idp/builtin/policy/attach", change, {}),
        ("POST", "idp/builtin/policy/detach", change, {}),
        ("PUT", "add-service-account", {"targetUser": other.name}, {}),
        ("PUT", "add-service-account", {"targetUser": site.root.access_key}, {}),
        ("POST", "update-service-account", {"newSecretKey": "password1"}, of_key),
    ]
    for caller in (site.user(allow("*")), site.root.session(RoleSessionName="job", Policy=document(allow("*")))):
        for send, commands in ((call, plain), (secretly, encrypted)):
            for method, name, body, query in commands:
                assert code(send(caller, method, name, body, **query)) == (403, "AccessDenied"), name


def test_only_a_permanent_key_creates_its_own_keys(site):
    user = site.user()
    assert secretly(user.session("GetSessionToken"), "PUT", "add-service-account", {})[0] == 403
    assert secretly(user, "PUT", "add-service-account", {"accessKey": "chosen"})[0] == 403
    pair = secretly(user, "PUT", "add-service-account", {})[1]["credentials"]
    assert call(user, "DELETE", "delete-service-account", accessKey=pair["accessKey"]) == (204, None)


def test_service_accounts_are_created_as_minios_python_sdk_asks(site):
    user, bucket = site.user(allow("*")), site.bucket()
    default = {"status": "enabled", "accessKey": None, "secretKey": None}
    for caller, more, wanted in (user, {}, 200), (site.root, {"status": "disabled"}, 403):
        status, response = secretly(caller, "PUT", "add-service-account", default | more)
        assert status == 200, response
        pair = response["credentials"]
        assert Caller(site, pair["accessKey"], pair["secretKey"]).status("PUT", bucket, "k") == wanted
    assert secretly(site.root, "PUT", "add-service-account", default | {"status": "paused"})[0] == 400


def test_a_service_account_has_its_policy_and_expiry(site):
    bucket, name = site.bucket(), unique("service")
    padding = {"Sid": 17000 * "s"}  # a second fragment
    policy = json.loads(document(allow("PutObject", f"{bucket}/in/*", **padding)))
    body = {"accessKey": name, "secretKey": "password1", "policy": policy, "expiration": "2999-01-01T01:00:00+01:00"}
    assert secretly(site.root, "PUT", "add-service-account", body | {"expiration": "2001-01-01T00:00:00Z"})[0] == 400
    assert secretly(site.root, "PUT", "add-service-account", body | {"unknown": 1})[0] == 400
    assert secretly(site.root, "PUT", "add-service-account", body)[0] == 200
    assert secretly(site.root, "PUT", "add-service-account", body)[0] == 400
    assert [Caller(site, name, "password1").status("PUT", bucket, key) for key in ("in/k", "k")] == [200, 403]
    info = call(site.root, "GET", "info-service-account", accessKey=name)[1]
    assert (json.loads(info["policy"]), info["expiration"]) == (policy, "2999-01-01T00:00:00.000Z")


def test_unauthentic_requests_are_refused(site):
    name, root = unique("app"), site.root
    body = madmin.encrypt(root.secret_key, b'{"secretKey": "password1"}')

    def refusal(caller=root, body=body, **rest):
        return code(call(caller, "PUT", "add-user", body, accessKey=name, **rest))

    assert refusal(Caller(site, root.access_key, "wrong-secret")) == (403, "SignatureDoesNotMatch")
    assert refusal(payload=UNSIGNED) == (403, "AccessDenied")
    assert refusal(payload=hashlib.sha256(b"other").hexdigest()) == (400, "XAmzContentSHA256Mismatch")
    assert refusal(body=bytes(40000)) == (413, "EntityTooLarge")
    for damaged in (body[:-1], body[:41], b'{"secretKey": "password1"}', madmin.encrypt("other", b"{}")):
        assert refusal(body=damaged) == (400, "XMinioAdminInvalidArgument")
    connection = site.connection()
    connection.send(connection.head("GET", "/minio/admin/v3/info", AGENT | {"host": connection.host}))
    assert connection.read_answer("GET").status == 403
    assert call(root, "GET", "user-info", accessKey=name)[0] == 404


def test_admin_requests_and_a_bucket_named_minio_are_kept_apart(site):
    site.root.must("PUT", "minio")
    assert code(call(site.root, "PUT", "set-config-kv", b"region name=x")) == (501, "NotImplemented")
    without_agent = Signer(site.root.access_key, site.root.secret_key, "")
    assert request(site.hosts[0], "PUT", "minio", "admin/v3/tier", signer=without_agent).status == 501
    assert request(site.hosts[0], "PUT", "minio", "kms/v1/key/create", headers=AGENT).status == 501
    assert request(site.hosts[0], "PUT", "minio", "admin/v4/add-user", headers=AGENT).status == 426
    assert b"<Key>" not in site.root.must("GET", "minio").body
    for key in ("admin/v3/info", "admin/v3/add-user", "admin/notes"):
        site.root.must("PUT", "minio", key, body=key)
        assert site.root.must("GET", "minio", key).body == key.encode()


@pytest.mark.full
def test_the_flag_turns_it_off_and_a_region_does_not(new_server):
    for flags, status in ((["--no-mc-admin"], 403), (["--region", "eu-1"], 200)):
        server = new_server(flags=flags).start()
        signer = Signer(server.signer.access_key, server.signer.secret_key, "")
        response = request(server, "GET", "minio", "admin/v3/groups", headers=AGENT, signer=signer)
        assert (response.status, b"--no-mc-admin" in response.body) == (status, status == 403)


def test_a_signature_for_an_upload_cannot_run_a_command(site):
    group = unique("staff")
    for region, status in [("us-east-1", 403), ("", 200)]:
        signer = Signer(site.root.access_key, site.root.secret_key, region)
        body = json.dumps({"group": group}).encode()
        response = site.connection().request(
            "PUT", "/minio/admin/v3/update-group-members", [], AGENT, body, signer=signer
        )
        assert (response.status, group in call(site.root, "GET", "groups")[1]) == (status, status == 200)


def test_a_change_refuses_unknown_parameters_and_names(site):
    name = unique("user")
    assert (
        secretly(site.root, "PUT", "add-user", {"secretKey": "password1", "status": "disabled"}, accessKey=name)[0]
        == 200
    )
    status, error = call(site.root, "DELETE", "remove-user", accessKey=name, **{"dry-run": "true"})
    assert status == 400 and "unknown parameter 'dry-run'" in error["Message"]
    assert call(site.root, "PUT", "set-user-or-group-policy", userOrGroup=name, policyNmae="readonly")[0] == 400
    assert call(site.root, "GET", "user-info", accessKey=name)[1]["status"] == "disabled"
    misspelled = call(site.root, "PUT", "set-user-status", accessKey=f"{name}x", status="disabled")
    assert code(misspelled) == (404, "XMinioAdminNoSuchUser")


@pytest.mark.parametrize(
    ("policy", "is_blank"),
    [
        ({}, True),
        ({"Version": "", "Statement": None}, True),
        ({"Version": "", "Statement": []}, False),
        ({"Version": "2012-10-17", "Statement": None}, False),
        ({"Statements": [allow("GetObject")]}, False),
    ],
)
def test_only_a_blank_policy_gives_a_key_the_rights_of_its_user(site, policy, is_blank):
    key = Caller(site, unique("key"), "password1")
    body = {"targetUser": site.user(allow("*")).name, "accessKey": key.access_key, "secretKey": key.secret_key}
    secretly(site.root, "PUT", "add-service-account", body | {"policy": policy})
    assert key.status("PUT", site.bucket(), "k") == (200 if is_blank else 403)


@pytest.mark.parametrize(
    ("service", "operation", "words"),
    [
        ("iam", "list_saml_providers", "NotImplemented.*ListSAMLProviders"),
        ("sns", "list_topics", 'incorrect service "sns"'),
    ],
)
def test_clients_of_other_aws_services_can_read_the_error(site, service, operation, words):
    keys = {"aws_access_key_id": site.root.access_key, "aws_secret_access_key": site.root.secret_key}
    client = boto3.client(service, "us-east-1", endpoint_url=site.hosts[0].url, **keys)
    with pytest.raises(client.exceptions.ClientError, match=words):
        getattr(client, operation)()
