"""The console's routes for a team's member: none reveals or changes what another account has."""

import json

import pytest
from helpers.accounts import Team, allow, document
from helpers.console_client import Console

RULES = (
    "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"
    "<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"
)


def signed_in(server, name):
    """A team whose administrator has a session, and a versioned bucket with an object and a snapshot."""
    team = Team(server, name, quota=1 << 30)
    team.console = Console(server.admin_port).login(team.admin.access_key, team.admin.secret_key)
    team.bucket = f"{name}-data"
    team.s3.create_bucket(Bucket=team.bucket)
    team.s3.put_bucket_versioning(Bucket=team.bucket, VersioningConfiguration={"Status": "Enabled"})
    team.s3.put_object(Bucket=team.bucket, Key="plans/secret", Body=b"secret")
    team.console.ok("POST", f"api/admin/snapshots/create?bucket={team.bucket}&name=daily")
    (listed,) = team.console.ok("GET", f"api/admin/snapshots?bucket={team.bucket}")["buckets"]
    team.alias = listed["snapshots"][0]["alias"]
    return team


@pytest.fixture(scope="module")
def shop(server):
    return signed_in(server, "shop")


@pytest.fixture(scope="module")
def lab(server):
    return signed_in(server, "lab")


def marks(console, *buckets):
    return console.ok("POST", "api/bucket-marks", {"buckets": buckets})["marks"]


def requests_about(console, bucket, alias):
    """The statuses of the routes that take a bucket or a snapshot."""
    order = {"bucket": bucket, "key": "plans/secret"}
    archive = {"token": console.token, "bucket": bucket, "folder": "", "name": "a.zip", "prefixes": [""], "keys": []}
    copy = {"x-amz-copy-source": f"{bucket}/plans/secret"}
    responses = {
        "usage": console.call("GET", f"api/usage?bucket={bucket}"),
        "preview": console.call("POST", "api/lifecycle-preview", {"bucket": bucket, "rules": RULES, "days_ahead": 9}),
        "explain": console.call("POST", "api/explain", order | {"action": "s3:GetObject", "user": ""}),
        "public url": console.call("POST", "api/public-url", order | {"purpose": "share"}),
        "archive": console.call(
            "POST", "api/archive", f"json={json.dumps(archive)}\r\n", {"Content-Type": "text/plain"}
        ),
        "snapshot": console.call("GET", f"api/snapshot?alias={alias}"),
        "snapshot prefixes": console.call("GET", f"api/prefixes?bucket={alias}"),
        "snapshot link": console.call("POST", "api/links", order | {"bucket": alias, "purpose": "share"}),
        "snapshot object": console.s3("GET", alias, "plans/secret"),
        "list": console.s3("GET", bucket),
        "read": console.s3("GET", bucket, "plans/secret"),
        "write": console.s3("PUT", bucket, "new", body=b"new"),
        "copy": console.s3("PUT", "shop-data", "copy", headers=copy),
        "quota": console.call("POST", f"api/admin/buckets/quota?bucket={bucket}&bytes=1000000"),
        "limits": console.call("GET", f"api/admin/limits?bucket={bucket}"),
        "snapshots": console.call("GET", f"api/admin/snapshots?bucket={bucket}"),
    }
    for purpose in ("preview", "download", "share", "upload"):
        responses[purpose + " link"] = console.call("POST", "api/links", order | {"purpose": purpose})
    return {name: response.status for name, response in responses.items()}


def test_a_session_names_its_account(shop, admin):
    for described in (shop.console.session, shop.console.ok("GET", "api/session")):
        assert (described["account"], described["user"], described["root"]) == ("shop", "admin", False)
    assert admin.session["account"] is None


def test_the_routes_serve_a_teams_bucket_and_refuse_those_of_other_accounts(shop, lab, s3, admin):
    console = shop.console
    own = requests_about(console, shop.bucket, shop.alias)
    assert own == dict.fromkeys(own, 200)
    s3.create_bucket(Bucket="platform")
    s3.put_object(Bucket="platform", Key="plans/secret", Body=b"secret")
    for bucket in (lab.bucket, "platform"):
        statuses = requests_about(console, bucket, lab.alias)
        assert {name: status for name, status in statuses.items() if status not in (403, 404)} == {}
        assert console.ok("GET", f"api/prefixes?bucket={bucket}") == {"prefixes": []}
        question = {"action": "s3:GetObject", "bucket": bucket, "key": "plans/secret"}
        assert console.ok("POST", "api/permissions", {"questions": [question]}) == {"allowed": [False]}
        assert [one["Key"] for one in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["plans/secret"]
    assert marks(console, shop.bucket, lab.bucket, "platform") == [{"account": "shop", "versioned": True}, {}, {}]
    assert [one.get("account") for one in marks(admin, shop.bucket, lab.bucket, "platform")] == ["shop", "lab", None]
    assert marks(admin.add_user(allow("s3:*")), shop.bucket) == [{}]
    assert b"lab-data" not in console.s3("GET").body


def test_what_another_account_has_looks_like_what_does_not_exist(shop, lab):
    def answers(bucket, alias, user):
        responses = [
            shop.console.call("GET", f"api/usage?bucket={bucket}"),
            shop.console.call("GET", f"api/snapshot?alias={alias}"),
            shop.console.call("POST", "api/explain", {"action": "s3:ListBucket", "bucket": bucket, "user": ""}),
            shop.console.call("POST", "api/explain", {"action": "s3:ListAllMyBuckets", "user": user}),
        ]
        return [(one.status, one.body) for one in responses]

    absent = answers("absent", lab.alias.replace("daily", "other"), "lab/nobody")
    assert answers(lab.bucket, lab.alias, "lab/admin") == absent
    assert [status for status, _ in absent] == [404, 403, 404, 404]


def test_a_team_learns_nothing_about_the_cluster(shop):
    for target in ("traffic", "admin/cluster", "admin/problems", "admin/drives", "admin/site", "admin/targets"):
        assert shop.console.call("GET", f"api/{target}").status == 403, target
    actions = ["admin:*", "admin:ServerInfo", "admin:ServerTrace", "admin:InspectData", "admin:DataUsageInfo"]
    allowed = shop.console.ok("POST", "api/permissions", {"questions": [{"action": one} for one in actions]})["allowed"]
    assert allowed == [False, False, False, False, True]
    assert shop.console.ok("GET", "api/standby") == {"read_only": None}


def test_a_team_asks_whether_a_member_can_create_a_bucket(shop):
    shop.add_user("builder", allow("s3:CreateBucket", "arn:aws:s3:::shop-*"))
    question = {"action": "s3:CreateBucket", "user": "builder"}
    verdicts = [shop.console.ok("POST", "api/explain", question | {"bucket": name}) for name in ("shop-new", "other")]
    assert [one["allowed"] for one in verdicts] == [True, False]


def test_sharing_a_bucket_shares_neither_its_quota_nor_its_policy(shop, lab, admin):
    lab.s3.create_bucket(Bucket="lab-shared")
    resources = ["arn:aws:s3:::lab-shared", "arn:aws:s3:::lab-shared/*"]
    shared = allow(["s3:ListBucket", "s3:GetObject"], resources, Principal="*", Sid="private")
    lab.s3.put_bucket_policy(Bucket="lab-shared", Policy=document(shared))
    for console, status in ((shop.console, 404), (admin.add_user(allow("s3:*")), 403)):
        assert console.s3("GET", "lab-shared").status == 200
        assert console.call("GET", "api/usage?bucket=lab-shared").status == status
        assert marks(console, "lab-shared") == [{}]
        verdict = console.ok("POST", "api/explain", {"action": "s3:ListBucket", "bucket": "lab-shared"})
        assert verdict["allowed"] and "private" not in json.dumps(verdict)
    assert admin.ok("GET", "api/usage?bucket=lab-shared")["quota"]["bytes"] > 0
