"""The real mc against three hosts. Each command goes to the next host."""

import pytest
from helpers.access_site import Caller, allow, document, running_site
from helpers.clients import Mc
from helpers.receivers import targets
from helpers.server import ACCESS_KEY
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.apps]
SECONDS_MAX = 60  # other hosts cache keys and users for 5 s


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    for started in running_site(tmp_path_factory.mktemp("hosts"), 3):
        for host in started.hosts:
            assert eventually(lambda: host.metrics().get("shale_feature_level", 0) >= 8, SECONDS_MAX)  # noqa: B023
        yield started


@pytest.fixture
def mc(site, tmp_path):
    return Mc(site, tmp_path)


def becomes(status, caller, *request):
    """On every host."""
    return eventually(lambda: [caller.status(*request) for _ in range(3)] == 3 * [status], SECONDS_MAX)


def test_info_and_ready(site, mc):
    site.root.must("PUT", site.bucket(), "k", body="data")
    assert "is ready" in mc.text("ready s")
    assert eventually(lambda: "3 drives online, 0 drives offline" in mc.text("admin info s"), SECONDS_MAX)
    info = mc.json("admin info s")[0]["info"]
    assert [(server["state"], len(server["drives"])) for server in info["servers"]] == 3 * [("online", 1)]
    assert len({server["version"] for server in info["servers"]}) == 1
    assert info["objects"]["count"] >= 1
    assert info["usage"]["size"] >= 4


def test_users_and_policies(site, mc):
    bucket, ann = site.bucket(), Caller(site, "ann", "password1")
    (mc.home / "p.json").write_text(document(allow("PutObject", f"{bucket}/*")))
    for _ in range(2):  # an init script runs at every start
        mc.text("admin user add s ann password1")
        mc.text("admin policy create s uploads p.json")
        mc.text("admin policy attach s uploads readonly --user ann")
    assert becomes(200, ann, "PUT", bucket, "k")
    assert "k" in mc.text(f"ls s/{bucket}", user="ann", password="password1")
    assert mc.json("admin user info s ann")[0]["policyName"] == "uploads,readonly"
    assert "ann" in [user["accessKey"] for user in mc.json("admin user ls s")]
    names = {"uploads", "readonly", "readwrite", "writeonly", "diagnostics", "consoleAdmin"}
    assert names <= set(mc.text("admin policy ls s").split())
    assert "s3:PutObject" in mc.text("admin policy info s uploads")
    entities = mc.json("admin policy entities s --policy uploads --policy readonly --user ann")[0]["result"]
    assert [(one["policy"], one["users"]) for one in entities["policyMappings"]] == [
        ("uploads", ["ann"]),
        ("readonly", ["ann"]),
    ]
    assert entities["userMappings"][0]["policies"] == ["uploads", "readonly"]
    assert "in use" in mc.error("admin policy rm s uploads")
    mc.text("admin policy detach s uploads --user ann")
    mc.text("admin policy rm s uploads")
    mc.text("admin user disable s ann")
    assert becomes(403, ann, "GET", bucket, "k")
    mc.text("admin user enable s ann")
    assert becomes(200, ann, "GET", bucket, "k")
    assert ann.status("PUT", bucket, "k") == 403
    mc.text("admin user rm s ann")
    assert "does not exist" in mc.error("admin user info s ann")


def test_groups(site, mc):
    bucket, bob = site.bucket(), Caller(site, "bob", "password1")
    mc.text("admin user add s bob password1")
    mc.text("admin group add s staff bob")
    mc.text("admin policy attach s readwrite --group staff")
    assert becomes(200, bob, "PUT", bucket, "k")
    assert mc.text("admin group ls s").split() == ["staff"]
    assert "staff" in mc.text("admin user info s bob")
    mc.text("admin group disable s staff")
    info = mc.json("admin group info s staff")[0]
    assert (info["members"], info["groupPolicy"], info["groupStatus"]) == (["bob"], "readwrite", "disabled")
    mc.text("admin group enable s staff")
    assert "in use" in mc.error("admin group rm s staff")
    mc.text("admin group rm s staff bob")
    mc.text("admin group rm s staff")
    assert mc.text("admin group ls s").split() == []


def test_the_built_in_policies(site, mc):
    bucket = site.bucket()
    (mc.home / "file").write_text("data")
    users = {}
    for policy in ("writeonly", "diagnostics"):
        assert "built-in policies cannot be removed" in mc.error(f"admin policy rm s {policy}")
    assert "does not exist" in mc.error("admin policy rm s unknown")
    for policy in ("writeonly", "diagnostics", "consoleAdmin"):
        mc.text(f"admin user add s {policy}-user password1")
        mc.text(f"admin policy attach s {policy} --user {policy}-user")
        users[policy] = {"user": f"{policy}-user", "password": "password1"}
    mc.text(f"cp file s/{bucket}/", **users["writeonly"])
    mc.error(f"cat s/{bucket}/file", **users["writeonly"])
    assert "drives online" in mc.text("admin info s", **users["diagnostics"])
    assert "admin:ListUsers" in mc.error("admin user ls s", **users["diagnostics"])
    mc.text("admin user add s delegate password1", **users["consoleAdmin"])
    assert mc.text(f"cat s/{bucket}/file", **users["consoleAdmin"]) == "data"


def test_service_accounts(site, mc):
    bucket, key = site.bucket(), Caller(site, "service", "password2")
    (mc.home / "p.json").write_text(document(allow("PutObject", f"{bucket}/in/*")))
    mc.text("admin user add s app password1")
    mc.text("admin policy attach s readwrite --user app")
    options = "--policy p.json --expiry 2099-01-01 --name backup --description nightly"
    mc.text(f"admin user svcacct add s app --access-key service --secret-key password2 {options}")
    assert becomes(200, key, "PUT", bucket, "in/k")
    assert key.status("PUT", bucket, "k") == 403
    assert [one["accessKey"] for one in mc.json("admin user svcacct ls s app")] == ["service"]
    for command in ("user svcacct", "accesskey"):
        info = mc.json(f"admin {command} info s service")[0]
        assert (info["parentUser"], info["name"], info["expiration"][:4]) == ("app", "backup", "2099")
    assert "service" in mc.text("admin accesskey ls s")
    assert "service" in mc.text(f"admin accesskey ls s app {ACCESS_KEY}")
    mc.text("admin accesskey disable s service")
    assert becomes(403, key, "PUT", bucket, "in/k")
    mc.text("admin user svcacct enable s service")
    mc.text("admin accesskey edit s service --secret-key password3")
    key = Caller(site, "service", "password3")
    assert becomes(200, key, "PUT", bucket, "in/k")
    assert key.status("PUT", bucket, "k") == 403
    mc.text("admin accesskey rm s service")
    assert "does not exist" in mc.error("admin user svcacct info s service")

    made = mc.json("admin accesskey create s --expiry-duration 1h")[0]
    assert Caller(site, made["accessKey"], made["secretKey"]).status("PUT", bucket, "k") == 200
    assert made["accessKey"] in mc.text(f"admin user svcacct ls s {ACCESS_KEY}")


def test_quota_and_anonymous_access(site, mc):
    bucket = site.bucket()
    mc.text(f"quota set s/{bucket} --size 1KiB")
    assert mc.json(f"quota info s/{bucket}")[0]["quota"] == 1024
    assert site.root.status("PUT", bucket, "k", body=2000 * "x") == 403
    mc.text(f"quota clear s/{bucket}")
    site.root.must("PUT", bucket, "k", body=2000 * "x")
    assert "no such bucket" in mc.error("quota info s/none")
    for access, readable in (("download", True), ("upload", False), ("public", True), ("none", False)):
        mc.text(f"anonymous set {access} s/{bucket}")
        assert access.replace("none", "private") in mc.text(f"anonymous get s/{bucket}")
        connection = site.connection()
        connection.send(connection.head("GET", f"/{bucket}/k", {"host": connection.host}))
        assert (connection.read_answer("GET").status == 200) == readable


def test_find_by_tags_and_metadata(site, mc):
    bucket = site.bucket()
    for key, color in (("a", "red"), ("d/b", "blue"), ("d/c", "red")):
        site.root.must("PUT", bucket, key, headers={"x-amz-meta-color": color, "x-amz-tagging": f"paint={color}"})
    for search in ("--tags paint=red", "--metadata color=^r", "--metadata X-Amz-Meta-Color=red"):
        assert mc.text(f"find s/{bucket} {search}").split() == [f"s/{bucket}/a", f"s/{bucket}/d/c"]
    assert mc.text(f"find s/{bucket} --versions --tags paint=blue").split() == [f"s/{bucket}/d/b", "(null)"]


def test_service_restart(site, mc):
    def restarts():
        return sum(host.log().count("restarting on request") for host in site.hosts)

    bucket = site.bucket()
    site.root.must("PUT", bucket, "k", body="data")
    mc.text("admin user add s no-admin password1")
    assert eventually(
        lambda: "admin:ServiceRestart" in mc.run("--json admin service restart s", "no-admin", "password1").stdout,
        SECONDS_MAX,
    )
    # mc's progress display sometimes takes the result, even with --json. Its exit status is reliable.
    printed = []
    assert eventually(lambda: printed.extend(mc.json("admin service restart s --dry-run")) or printed, SECONDS_MAX)
    assert printed[0]["result"]["dryRun"] and printed[0]["status"] == "success" and restarts() == 0
    mc.text("--json admin service restart s")
    assert eventually(lambda: restarts() == 1 and all(host.is_ready() for host in site.hosts), SECONDS_MAX)
    assert [mc.text(f"cat s/{bucket}/k") for _ in site.hosts] == 3 * ["data"]


def test_a_notification_rule_can_be_added_again(site, mc):
    bucket = site.bucket()
    targets(site.hosts[0], "add", "MAIN", site.hosts[0].url)
    add = f"event add s/{bucket} arn:minio:sqs::MAIN:webhook --event put"
    for _ in range(2):
        mc.text(f"{add} --ignore-existing")
    assert "overlapping" in mc.error(add)
    assert len(mc.json(f"event ls s/{bucket}")) == 1


def test_other_commands_are_refused_and_store_nothing(mc):
    mc.text("mb s/minio")
    for line in ("config set s region name=x", "service stop s --json", "kms key create s k", "rebalance start s"):
        done = mc.run(f"admin {line}")
        assert done.returncode != 0, done
        assert "not supported by Shale" in done.stdout + done.stderr, done
    for kind in ("iam", "bucket"):  # mc discards the server's message, as docs/reference/mc-commands.md says
        assert "Failed to parse server response" in mc.error(f"admin cluster {kind} export s")
    assert mc.text("ls --recursive s/minio") == ""
    (mc.home / "file").write_text("data")
    mc.text("cp file s/minio/admin/v3/info")
    assert mc.text("cat s/minio/admin/v3/info") == "data"
