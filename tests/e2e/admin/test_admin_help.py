"""`shale admin` can be learned: its overview, its examples, and the verbs that the nouns share."""

import json
import os
import re
import shlex
import socket
import subprocess

import pytest
from helpers.server import BINARY

UNREACHED = 3
SECRETS = ("SHALE_BACKUP_PASSPHRASE", "SHALE_TARGET_ACCESS_KEY", "SHALE_TARGET_SECRET_KEY")


def admin(line, port=None, **options):
    environment = os.environ | dict.fromkeys(SECRETS, "long-enough-for-a-passphrase")
    command = [BINARY, "admin", *([f"--address=127.0.0.1:{port}"] if port else []), *shlex.split(line)]
    return subprocess.run(
        command, env=environment, input="", capture_output=True, text=True, timeout=60, check=False, **options
    )


def examples_in(text):
    return re.findall(r"^ +\$ shale admin (.*)", text, re.MULTILINE)


def groups():
    """The commands of each group that the overview shows with an example below it."""
    return {name: words.split() for name, words in re.findall(r"\n  (\w+) +(.*)\n +\$ ", admin("--help").stdout)}


@pytest.fixture(scope="module")
def actions():
    commands = json.loads(subprocess.check_output([BINARY, "__describe"]))["children"]
    return [row for command in commands for row in command["actions"] if "name" in row]


def test_one_screen_leads_to_every_command(actions):
    lines = admin("--help").stdout.splitlines()
    assert len(lines) < 24 and max(map(len, lines)) <= 80
    pages = {}
    for group, nouns in groups().items():
        text = admin(f"help {group}").stdout
        assert examples_in(text) and max(map(len, text.splitlines())) <= 80, text
        assert f"shale admin help {group}" in admin(group).stderr
        pages |= dict.fromkeys(nouns, text)
    for action in actions:
        page = pages[action["name"].split()[0]]
        assert f"\n  {action['name']}" in page
        if action.get("operands", "[")[0] != "[" and not re.fullmatch("The same as `.*`.", action["help"]):
            assert f"$ shale admin {action['name']} " in page, "it needs an example"


def test_every_example_gets_as_far_as_its_request(tmp_path):
    (tmp_path / "shale.yaml").write_text("users: {app: {}}")
    (tmp_path / "policy.json").write_text("{}")
    examples = {line for group in ["", *groups()] for line in examples_in(admin(f"help {group}").stdout)}
    assert len(examples) > 80
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        for line in examples:
            awaits_server = re.search(r"-stop .*--wait", line)
            done = admin(f"{line} --timeout=1" if awaits_server else line, closed.getsockname()[1], cwd=tmp_path)
            is_local = line.startswith(("kms generate", "provision check", "provision lint"))
            assert done.returncode == (0 if is_local else UNREACHED) and "warning" not in done.stderr, done


@pytest.fixture
def host(new_server):
    server = new_server().start()
    for bucket in ("first", "second"):
        server.client().create_bucket(Bucket=bucket)
    return server


@pytest.fixture
def run(host):
    def checked(line, status=0):
        done = admin(line, host.admin_port)
        assert done.returncode == status, done
        return done.stdout + done.stderr

    return checked


def test_what_was_created_is_listed_shown_and_removed(run):
    for noun, create, scope in [
        ("user", "set {}", ""),
        ("group", "set {} readonly", ""),
        ("snapshot", "create first {}", "first"),
        ("targets", "add {} http://127.0.0.1:1/", ""),
    ]:
        for name in ("alpha", "alpha2"):
            run(f"{noun} {create.format(name)}")
        for flag in ("", "--json"):
            assert set(re.findall("alpha2?", run(f"{noun} list {flag}"))) == {"alpha", "alpha2"}
            assert set(re.findall("alpha2?", run(f"{noun} show {scope} alpha {flag}"))) == {"alpha"}
        run(f"{noun} remove {scope} alpha2")
        run(f"{noun} show {scope} alpha2", status=1)
    key, other = (json.loads(run("key add alpha --json"))["access_key"] for _ in range(2))
    assert key in run("key list") and other in run("user show alpha")
    heading, row = run(f"key show {key}").splitlines()
    assert re.split("  +", heading) == ["ACCESS KEY", "USER", "EXPIRES", "NAME", "STATE", "CREATED", "LAST USED"]
    assert row.split()[:3] == [key, "alpha", "enabled"]
    run("quota set first 7GiB")
    assert "7.0 GiB" in run("quota show first") and "second" not in run("buckets show first")
    run("quota remove first")
    assert "GiB" not in run("quota list") and "second" in run("buckets list")
    run("tenants assign first shop 1")
    run("tenants assign second blog 2")
    assert "first" in run("tenants show shop") and "blog" not in run("tenants show first")
    run("tenants remove first")
    assert "shop" not in run("tenants list")


def test_show_selects_from_the_list(run):
    for noun, field in {
        "drives": "directory",
        "hosts": "id",
        "tasks": "name",
        "classes": "class",
        "ranges": "id",
    }.items():
        name = json.loads(run(f"{noun} list --json"))[noun][-1][field]
        assert {entry[field] for entry in json.loads(run(f"{noun} show {name} --json"))[noun]} == {name}
        assert run(f"{noun} show {name}").split()[0] == run(noun).split()[0]
        assert f"not found; see `shale admin {noun} list`" in run(f"{noun} show nothing", status=1)


def test_a_drive_can_be_named_with_a_slash(host, run):
    assert str(host.directories[0]) in run(f"drives show {host.directories[0]}/")


def test_other_spellings_do_the_same(host, run):
    lines = [f"{noun} show" for noun in ("redundancy", "upgrade", "recovery", "backup", "kms", "site", "replication")]
    for line in [*lines, "policy list", "imports list", "kms key list", "replication list", "backup status"]:
        done, bare = (admin(words, host.admin_port) for words in (line, line.rpartition(" ")[0]))
        assert (done.returncode, done.stdout) == (bare.returncode, bare.stdout) and done.stdout, done
    assert run("holds show").startswith("0 B held")
    assert "classes reset" in run("classes remove COLD", status=2)
    assert "at most 30 days" in run("site keep 31d", status=2)
