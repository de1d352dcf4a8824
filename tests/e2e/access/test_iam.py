"""The IAM API, as boto3 and aws-cli use it."""

import concurrent.futures
import datetime
import functools
import json
import re
import urllib.parse

import pytest
from botocore.exceptions import ClientError
from helpers import aws_cli
from helpers.accounts import Caller, Team, allow, document
from helpers.admin_api import admin, get_json
from helpers.errors import DENIED, error_of
from helpers.iam import deny, key_with, root_of, running_host, tags, trusting
from helpers.names import unique
from helpers.server import ROOT
from helpers.wire import eventually

INVALID, MALFORMED = (400, "ValidationError"), (400, "MalformedPolicyDocument")
MISSING, INPUT, REFUSED = (404, "NoSuchEntity"), (400, "InvalidInput"), (501, "NotImplemented")
EXISTS, IN_USE, LIMIT = (409, "EntityAlreadyExists"), (409, "DeleteConflict"), (409, "LimitExceeded")
READ, CREATE = document(allow("s3:GetObject")), document(allow("s3:CreateBucket"))
TRUST = document(trusting("000000000000"))
AMAZONS = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
REQUIRED = {"role": {"AssumeRolePolicyDocument": TRUST}, "policy": {"PolicyDocument": READ}}


@pytest.fixture(scope="module")
def host(tmp_path_factory):
    yield from running_host(tmp_path_factory.mktemp("iam"))


@pytest.fixture
def team(host):
    return Team(host, unique("team"))


def create(iam, kind, name, **more):
    arguments = {f"{kind.title()}Name": name} | REQUIRED.get(kind, {}) | more
    return getattr(iam, f"create_{kind}")(**arguments)[kind.title()]


def calls(iam, kind, entity):
    """call("get_{}_policy", ...) acts on the entity."""
    name = f"{kind.title()}Name"
    subject = {"PolicyArn": entity["Arn"]} if kind == "policy" else {name: entity[name]}
    return lambda operation, **more: getattr(iam, operation.format(kind))(**subject | more)


def is_recent(moment):
    return abs(moment - datetime.datetime.now(datetime.UTC)) < datetime.timedelta(minutes=5)


def may_create_buckets(caller):
    try:
        caller.client("s3").create_bucket(Bucket=unique("made"))
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 403
        return False
    return True


@pytest.mark.parametrize("kind", ["user", "group", "role", "policy"])
def test_an_entity_is_created_once_and_deleted_once(team, kind):
    made = create(team.iam, kind, "a+b=c.d@e_f-1", Path="/apps/web/")
    call = calls(team.iam, kind, made)
    assert made["Arn"] == team.arn(f"{kind}/apps/web/a+b=c.d@e_f-1")
    assert is_recent(made["CreateDate"])
    assert error_of(create, team.iam, kind, "a+b=c.d@e_f-1") == EXISTS
    assert call("get_{}")[kind.title()] == made
    plural = "Policies" if kind == "policy" else f"{kind.title()}s"
    listing = getattr(team.iam, f"list_{plural.lower()}")
    assert [listing(PathPrefix=prefix)[plural] for prefix in ("/apps/", "/web/")] == [[made], []]
    call("delete_{}")
    assert error_of(call, "get_{}") == error_of(call, "delete_{}") == MISSING


@pytest.mark.parametrize("kind", ["user", "role", "policy"])
def test_tags_are_merged_and_limited(team, kind):
    call = calls(team.iam, kind, create(team.iam, kind, "one", Tags=tags(a="1", b="größe")))
    call("tag_{}", Tags=tags(a="2", c=""))
    call("untag_{}", TagKeys=["b", "absent"])
    many = tags(**{f"k{number}": "v" for number in range(49)})
    assert error_of(call, "tag_{}", Tags=many) == LIMIT
    assert call("list_{}_tags")["Tags"] == call("get_{}")[kind.title()]["Tags"] == tags(a="2", c="")
    call("tag_{}", Tags=many[1:])
    assert len(call("list_{}_tags")["Tags"]) == 50


def test_paths_and_the_settings_of_a_role_change(team):
    for kind in "user", "group":
        call = calls(team.iam, kind, create(team.iam, kind, kind))
        call("update_{}", NewPath="/moved/", **{f"New{kind.title()}Name": kind})
        assert error_of(call, "update_{}", **{f"New{kind.title()}Name": "other"}) == REFUSED
        assert call("get_{}")[kind.title()]["Arn"] == team.arn(f"{kind}/moved/{kind}")
    call = calls(team.iam, "role", create(team.iam, "role", "role"))
    call("update_role", MaxSessionDuration=7200, Description="first")
    call("update_assume_role_policy", PolicyDocument=document(trusting(team.number)))
    role = call("update_role_description", Description="<ü>" * 333)["Role"]
    assert (role["MaxSessionDuration"], role["Description"]) == (7200, "<ü>" * 333)
    assert role["AssumeRolePolicyDocument"]["Statement"] == [trusting(team.number)]


@pytest.mark.parametrize("kind", ["user", "group", "role"])
def test_policies_take_effect_and_keep_their_holder(team, kind):
    iam, user = team.iam, team.add_user("app")
    more = {"AssumeRolePolicyDocument": document(trusting(team.arn("user/app")))} if kind == "role" else {}
    holder = iam.get_user(UserName="app")["User"] if kind == "user" else create(iam, kind, "holder", **more)
    call, policy = calls(iam, kind, holder), create(iam, "policy", "create", PolicyDocument=CREATE)["Arn"]
    if kind == "group":
        call("add_user_to_group", UserName="app")
    caller = user.assume(holder["Arn"]) if kind == "role" else user

    for _ in range(2):
        call("attach_{}_policy", PolicyArn=policy)
    assert may_create_buckets(caller)
    assert call("list_attached_{}_policies")["AttachedPolicies"] == [{"PolicyName": "create", "PolicyArn": policy}]
    assert iam.get_policy(PolicyArn=policy)["Policy"]["AttachmentCount"] == 1
    assert len(iam.list_entities_for_policy(PolicyArn=policy)[f"Policy{kind.title()}s"]) == 1
    assert error_of(iam.delete_policy, PolicyArn=policy) == error_of(call, "delete_{}") == IN_USE
    call("detach_{}_policy", PolicyArn=policy)
    assert error_of(call, "detach_{}_policy", PolicyArn=policy) == MISSING
    assert not may_create_buckets(caller)

    call("put_{}_policy", PolicyName="own", PolicyDocument=CREATE)
    assert may_create_buckets(caller)
    assert call("get_{}_policy", PolicyName="own")["PolicyDocument"] == json.loads(CREATE)
    assert call("list_{}_policies")["PolicyNames"] == ["own"]
    assert error_of(call, "delete_{}") == IN_USE
    call("delete_{}_policy", PolicyName="own")
    assert error_of(call, "get_{}_policy", PolicyName="own") == MISSING
    assert error_of(call, "delete_{}_policy", PolicyName="own") == MISSING
    assert not may_create_buckets(caller)


def test_a_membership_keeps_the_user_and_the_group(team):
    iam, user, group = team.iam, create(team.iam, "user", "app"), create(team.iam, "group", "all")
    iam.add_user_to_group(GroupName="all", UserName="app")
    assert iam.get_group(GroupName="all")["Users"] == [user]
    assert iam.list_groups_for_user(UserName="app")["Groups"] == [group]
    assert error_of(iam.delete_user, UserName="app") == error_of(iam.delete_group, GroupName="all") == IN_USE
    iam.remove_user_from_group(GroupName="all", UserName="app")
    iam.delete_group(GroupName="all")
    iam.delete_user(UserName="app")


def test_users_and_roles_share_their_names_but_nothing_else(team):
    iam = team.iam
    create(iam, "role", "reader")
    assert error_of(create, iam, "user", "reader") == error_of(create, iam, "role", "admin") == EXISTS
    assert error_of(iam.create_access_key, UserName="reader") == error_of(iam.delete_user, UserName="reader") == MISSING
    assert error_of(iam.update_assume_role_policy, RoleName="admin", PolicyDocument=TRUST) == MISSING
    assert [user["UserName"] for user in iam.list_users()["Users"]] == ["admin"]


def test_a_key_is_disabled_enabled_and_deleted(team):
    iam, user = team.iam, team.add_user("app", allow("s3:*"))
    key = {"UserName": "app", "AccessKeyId": user.access_key}
    for status in "Inactive", "Active":
        iam.update_access_key(**key, Status=status)
        [listed] = iam.list_access_keys(UserName="app")["AccessKeyMetadata"]
        assert listed == key | {"Status": status, "CreateDate": listed["CreateDate"]}
        assert may_create_buckets(user) == (status == "Active")
    used = functools.partial(iam.get_access_key_last_used, AccessKeyId=user.access_key)
    assert used()["UserName"] == "app"
    assert eventually(lambda: "LastUsedDate" in used()["AccessKeyLastUsed"], 30)
    assert is_recent(listed["CreateDate"]) and is_recent(used()["AccessKeyLastUsed"]["LastUsedDate"])
    assert error_of(iam.delete_access_key, **key | {"UserName": "admin"}) == MISSING
    iam.delete_user_policy(UserName="app", PolicyName="own")
    assert error_of(iam.delete_user, UserName="app") == IN_USE
    iam.delete_access_key(**key)
    assert error_of(user.client("sts").get_caller_identity) == (403, "InvalidAccessKeyId")
    assert error_of(iam.get_access_key_last_used, AccessKeyId=user.access_key) == MISSING
    for _ in range(20):
        iam.create_access_key(UserName="app")
    assert error_of(iam.create_access_key, UserName="app") == LIMIT


def test_only_the_default_version_of_a_policy_counts(team):
    iam, user = team.iam, team.add_user("app")
    call = calls(iam, "policy", create(iam, "policy", "data"))
    call("attach_user_policy", UserName="app")
    made = call("create_policy_version", PolicyDocument=CREATE)["PolicyVersion"]
    assert (made["VersionId"], made["IsDefaultVersion"], may_create_buckets(user)) == ("v2", False, False)
    call("set_default_policy_version", VersionId="v2")
    assert may_create_buckets(user)
    for _ in range(3):  # equal documents stay different versions
        call("create_policy_version", PolicyDocument=READ, SetAsDefault=True)
    assert not may_create_buckets(user)
    assert error_of(call, "create_policy_version", PolicyDocument=CREATE, SetAsDefault=True) == LIMIT
    assert error_of(call, "delete_policy_version", VersionId="v5") == IN_USE
    call("detach_user_policy", UserName="app")
    assert error_of(call, "delete_policy") == IN_USE
    assert call("get_policy_version", VersionId="v2")["PolicyVersion"]["Document"] == json.loads(CREATE)

    first = call("list_policy_versions", MaxItems=2)
    assert [(one["VersionId"], one["IsDefaultVersion"]) for one in first["Versions"]] == [("v5", True), ("v4", False)]
    call("delete_policy_version", VersionId="v4")
    rest = [one["VersionId"] for one in call("list_policy_versions", Marker=first["Marker"])["Versions"]]
    assert rest == ["v3", "v2", "v1"]
    for version in rest:
        call("delete_policy_version", VersionId=version)
    call("delete_policy")
    assert create(iam, "policy", "data")["DefaultVersionId"] == "v1"


def test_a_managed_policy_is_returned_as_its_author_wrote_it(team):
    text = '{\n  "Statement": {"Resource": "arn:aws:s3:::a/50%+ü", "Action": "s3:*",\t"Effect": "Allow"}\n}'
    arn, bodies = create(team.iam, "policy", "data", PolicyDocument=text)["Arn"], []
    team.iam.meta.events.register("before-parse", lambda response_dict, **_: bodies.append(response_dict["body"]))
    team.iam.get_policy_version(PolicyArn=arn, VersionId="v1")
    assert urllib.parse.unquote(re.search(rb"<Document>(.*)</Document>", bodies[0])[1]) == text


def test_what_shale_admin_stores_and_what_iam_stores_are_the_same(new_server, tmp_path):
    host = new_server().start()
    iam, file = root_of(host).client("iam"), tmp_path / "policy.json"
    assert iam.get_user()["User"]["Arn"] == "arn:aws:iam::000000000000:root"
    assert error_of(iam.create_access_key) == INVALID
    arn = create(iam, "policy", "data")["Arn"]
    file.write_text(CREATE)
    admin(host, "policy", "set", "data", file)
    admin(host, "user", "set", "ann", "data", "readonly")
    assert iam.get_policy(PolicyArn=arn)["Policy"]["DefaultVersionId"] == "v2"
    for attached in iam.list_attached_user_policies(UserName="ann")["AttachedPolicies"]:
        iam.detach_user_policy(UserName="ann", PolicyArn=attached["PolicyArn"])
    iam.attach_user_policy(UserName="ann", PolicyArn=AMAZONS)
    [user] = get_json(host.restart(), "/access")["users"]
    assert (user["name"], user["policies"]) == ("ann", ["aws:AmazonS3ReadOnlyAccess"])


def test_every_list_can_be_read_in_pages(team):
    iam, names = team.iam, ["a", "a-b", "a.b"]
    for name in names:
        arn = [create(iam, kind, f"{kind}{name}") for kind in ("user", "group", "role", "policy")][-1]["Arn"]
        iam.add_user_to_group(GroupName="groupa", UserName=f"user{name}")
        iam.add_user_to_group(GroupName=f"group{name}", UserName="usera")
        iam.attach_user_policy(UserName="usera", PolicyArn=arn)
        iam.put_user_policy(UserName="usera", PolicyName=name, PolicyDocument=READ)
        iam.tag_user(UserName="usera", Tags=tags(**{name: "v"}))
        iam.create_access_key(UserName="usera")
    for kind in "user", "group", "role":
        getattr(iam, f"attach_{kind}_policy")(**{f"{kind.title()}Name": f"{kind}a"}, PolicyArn=AMAZONS)
    lists = {"list_users": (4, {}), "list_groups": (3, {}), "list_roles": (3, {}), "list_policies": (11, {})}
    lists |= {"get_group": (3, {"GroupName": "groupa"}), "list_entities_for_policy": (3, {"PolicyArn": AMAZONS})}
    lists |= {"list_attached_user_policies": (4, {"UserName": "usera"})}
    for operation in "list_groups_for_user", "list_user_policies", "list_user_tags", "list_access_keys":
        lists[operation] = (3, {"UserName": "usera"})
    for operation, (count, arguments) in lists.items():
        pages = functools.partial(iam.get_paginator(operation).paginate, **arguments)
        single = functools.partial(pages, PaginationConfig={"PageSize": 1})
        assert len(list(single())) == count, operation
        assert single().build_full_result() == pages().build_full_result(), operation
    assert len(iam.list_policies(Scope="AWS", OnlyAttached=True)["Policies"]) == 2
    assert iam.list_entities_for_policy(PolicyArn=AMAZONS, EntityFilter="Role")["PolicyUsers"] == []


def test_what_tools_look_for_before_a_deletion_is_absent(team):
    iam, user = team.iam, {"UserName": "admin"}
    create(iam, "role", "reader")
    assert iam.list_account_aliases()["AccountAliases"] == [team.name]
    assert iam.list_instance_profiles_for_role(RoleName="reader")["InstanceProfiles"] == []
    assert iam.list_mfa_devices(**user)["MFADevices"] == iam.list_virtual_mfa_devices()["VirtualMFADevices"] == []
    assert iam.list_ssh_public_keys(**user)["SSHPublicKeys"] == iam.list_signing_certificates()["Certificates"] == []
    assert iam.list_service_specific_credentials(**user)["ServiceSpecificCredentials"] == []
    for call in iam.get_login_profile, iam.delete_login_profile, iam.delete_user_permissions_boundary:
        assert error_of(call, **user) == MISSING
    assert error_of(iam.delete_role_permissions_boundary, RoleName="reader") == MISSING


def test_bad_input_gets_the_error_of_amazon_and_changes_nothing(team):
    iam = team.iam
    policy = {"PolicyArn": create(iam, "policy", "data", Path="/apps/")["Arn"]}
    new_role, new_user, user = {"RoleName": "new"} | REQUIRED["role"], {"UserName": "new"}, {"UserName": "admin"}
    new_policy, key = {"PolicyName": "new", "PolicyDocument": READ}, {"AccessKeyId": team.admin.access_key}
    huge = document(allow("s3:GetObject", [f"arn:aws:s3:::bucket-{number}/*" for number in range(400)]))
    documents = ["{", "[]", "{}", document(), document(allow("s3:GetObjekt")), document(allow("*", Principal="*"))]
    trusts = [READ, document(trusting("*", Resource="*")), document(trusting("*", Action="s3:*"))]
    trusts += [document(trusting("*", Condition={"Bool": {"aws:Unknown": "true"}})), document(trusting([]))]
    cases = [
        *[(iam.create_user, {"UserName": name}, INVALID) for name in ("", "a b", "lab/app", "oidc:a", "ü", "n" * 65)],
        *[(iam.create_user, new_user | {"Path": path}, INVALID) for path in ("", "a/", "/a", "/ /", "/" * 513)],
        *[(iam.create_policy, new_policy | {"PolicyDocument": text}, MALFORMED) for text in documents],
        *[(iam.put_user_policy, user | new_policy | {"PolicyDocument": text}, MALFORMED) for text in documents],
        *[(iam.create_role, new_role | {"AssumeRolePolicyDocument": text}, MALFORMED) for text in trusts],
        *[(iam.create_role, new_role | {"MaxSessionDuration": seconds}, INVALID) for seconds in (3599, 43201, "x")],
        *[(iam.create_role, new_role | {"Description": text}, INVALID) for text in ("d" * 1001, "\x01", "\0")],
        *[(iam.create_user, new_user | {"Tags": one}, INPUT) for one in (tags(**{"aws:a": ""}), tags(a="") * 2)],
        *[(iam.list_users, {"MaxItems": count}, INVALID) for count in (0, 1001, -1)],
        (iam.create_user, {}, INVALID),
        (iam.create_user, new_user | {"PermissionsBoundary": AMAZONS}, REFUSED),
        (iam.create_login_profile, user | {"Password": "not-implemented"}, REFUSED),
        (iam.create_role, {"RoleName": "new"}, INVALID),
        (iam.create_policy, new_policy | {"PolicyDocument": huge}, LIMIT),
        (iam.create_policy, new_policy | {"PolicyName": "readonly"}, EXISTS),
        (iam.put_user_policy, user | new_policy | {"PolicyDocument": huge}, LIMIT),
        (iam.create_policy_version, {"PolicyArn": AMAZONS, "PolicyDocument": CREATE}, DENIED),
        (iam.delete_policy, {"PolicyArn": AMAZONS}, DENIED),
        (iam.set_default_policy_version, policy, INVALID),
        (iam.set_default_policy_version, policy | {"VersionId": "v2"}, MISSING),
        (iam.attach_user_policy, user | {"PolicyArn": "data"}, INPUT),
        (iam.attach_user_policy, user | {"PolicyArn": team.arn("policy/data")}, MISSING),
        (iam.attach_user_policy, user | {"PolicyArn": "arn:aws:iam::000000000000:policy/apps/data"}, MISSING),
        (iam.attach_user_policy, new_user | policy, MISSING),
        (iam.add_user_to_group, user | {"GroupName": "new"}, MISSING),
        (iam.tag_user, user, INVALID),
        (iam.update_access_key, key | {"Status": "inactive"}, INVALID),
        (iam.update_access_key, key, INVALID),
        (iam.delete_access_key, {}, INVALID),
        (iam.list_policies, {"Scope": "Mine"}, INVALID),
        (iam.list_entities_for_policy, policy | {"EntityFilter": "Users"}, INVALID),
    ]

    def state():
        return (
            get_json(team.host, "/access"),
            iam.list_policies()["Policies"],
            iam.list_user_policies(**user)["PolicyNames"],
        )

    before = state()
    assert [(call.__name__, sent) for call, sent, error in cases if error_of(call, **sent) != error] == []
    assert state() == before


def test_no_text_in_any_parameter_is_a_server_error(team):
    iam = team.iam
    valid = {f"{kind.title()}Name": kind for kind in ("user", "group", "role", "policy")}
    valid["PolicyArn"] = [create(iam, kind, kind) for kind in valid.values()][-1]["Arn"]
    valid |= {"PolicyDocument": READ, "VersionId": "v1", "AccessKeyId": team.admin.access_key} | REQUIRED["role"]
    listed = re.findall(r"\b[A-Z][a-z]+[A-Z]\w+", (ROOT / "docs/reference/iam-api.md").read_text())
    for method, operation in iam.meta.method_to_api_mapping.items():
        shape = iam.meta.service_model.operation_model(operation).input_shape
        if operation not in listed or shape is None or method.startswith("delete"):
            continue
        for name in (name for name, member in shape.members.items() if member.type_name == "string"):
            for text in "", "n" * 128, "arn:/" + "ü" * 4000:
                try:
                    getattr(iam, method)(**{key: valid[key] for key in shape.members if key in valid} | {name: text})
                except ClientError as error:
                    assert error.response["ResponseMetadata"]["HTTPStatusCode"] in {400, 404, 409, 501}, (method, name)
                    assert error.response["Error"]["Code"].isalpha(), (method, name)


def test_one_of_several_concurrent_creations_succeeds(team):
    def attempt(kind, number):
        try:
            return create(team.iam, kind, kind, Path=f"/{number}/")
        except ClientError as error:
            assert error.response["Error"]["Code"] in {"EntityAlreadyExists", "ConcurrentModification"}
            return None

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        for kind in "user", "group", "role", "policy":
            [made] = filter(None, pool.map(attempt, [kind] * 6, range(6)))
            assert calls(team.iam, kind, made)("get_{}")[kind.title()] == made


# --- who may call it ---


def test_resources_and_conditions_limit_a_delegate(team):
    lead = team.add_user(
        "lead",
        allow(["iam:CreateUser", "iam:UpdateUser"], team.arn("user/apps/*")),
        allow("iam:AttachUserPolicy", Condition={"ArnEquals": {"iam:PolicyARN": AMAZONS}}),
        allow("iam:TagUser", Condition={"StringEquals": {"aws:RequestTag/stage": "test"}}),
        allow("iam:GetUser"),
        deny("iam:GetUser", Condition={"StringEquals": {"iam:ResourceTag/stage": "test"}}),
    ).client("iam")
    assert error_of(create, lead, "user", "app") == DENIED
    assert error_of(create, lead, "user", "app", Path="/apps/", Tags=tags(stage="live")) == DENIED
    create(lead, "user", "app", Path="/apps/", Tags=tags(stage="test"))
    assert error_of(lead.update_user, UserName="app", NewPath="/") == DENIED
    assert error_of(lead.update_user, UserName="admin", NewPath="/apps/") == DENIED
    lead.attach_user_policy(UserName="app", PolicyArn=AMAZONS)
    assert (
        error_of(lead.attach_user_policy, UserName="lead", PolicyArn="arn:aws:iam::aws:policy/IAMFullAccess") == DENIED
    )
    assert lead.get_user()["User"]["UserName"] == "lead"
    assert error_of(lead.get_user, UserName="app") == error_of(lead.delete_user, UserName="absent") == DENIED


def test_limited_credentials_cannot_make_themselves_a_lasting_key(host, team):
    own_keys = allow("iam:*AccessKey*", team.arn("user/${aws:username}"))
    user, name = team.add_user("app", own_keys), f"{team.name}/app"
    given = user.client("sts").get_session_token()["Credentials"]
    for caller in (
        key_with(host, name, expires="2999-01-01T00:00:00Z"),
        key_with(host, name, policy=json.loads(document(allow("*")))),
        Caller(host, given["AccessKeyId"], given["SecretAccessKey"], given["SessionToken"]),
        user.assume(team.arn("role/nobody")),
    ):
        iam, key = caller.client("iam"), {"UserName": "app", "AccessKeyId": user.access_key}
        assert error_of(iam.create_access_key, UserName="app") == error_of(iam.delete_access_key, **key) == DENIED
        assert error_of(iam.update_access_key, **key, Status="Inactive") == DENIED
    reader = key_with(host, f"{team.name}/admin", policy=json.loads(READ))
    assert error_of(reader.client("iam").create_access_key, UserName="app") == DENIED
    assert error_of(root_of(host).assume("arn:aws:iam::000000000000:role/any").client("iam").list_users) == DENIED

    rotated = user.client("iam").create_access_key()["AccessKey"]
    iam = Caller(host, rotated["AccessKeyId"], rotated["SecretAccessKey"]).client("iam")
    iam.delete_access_key(AccessKeyId=user.access_key)
    assert len(iam.list_access_keys()["AccessKeyMetadata"]) == 3


def test_aws_cli_works_given_the_endpoint(host, team, tmp_path):
    environment = {"AWS_ACCESS_KEY_ID": team.admin.access_key, "AWS_SECRET_ACCESS_KEY": team.admin.secret_key}
    environment |= {"AWS_ENDPOINT_URL": host.url, "AWS_EC2_METADATA_DISABLED": "true", "HOME": str(tmp_path)}
    environment["AWS_DEFAULT_REGION"] = "us-east-1"
    made = aws_cli.run(["iam", "create-user", "--user-name", "app", "--tags", "Key=a,Value=b"], environment)
    assert json.loads(made.stdout)["User"]["Arn"] == team.arn("user/app"), made
    again = aws_cli.run(["iam", "create-user", "--user-name", "app", "--region", "eu-west-1"], environment)
    assert b"(EntityAlreadyExists)" in again.stderr
