"""The command line of every command, and what is generated from the option tables."""

import json
import os
import re
import shutil
import subprocess
import sys

import pytest
from helpers.server import ACCESS_KEY, BINARY, ROOT, SECRET_KEY

# Scripts depend on these.
USAGE_STATUS = {
    "": 2,
    "server": 2,
    "gateway": 2,
    "storaged": 2,
    "admin": 2,
    "doctor": 2,
    "bench": 2,
    "controller": 2,
    "fsck": 3,
    "extract": 3,
    "meta": 2,
    "meta recover": 2,
    "meta set-aside": 2,
    "meta restore": 2,
    "meta check-backup": 2,
    "meta reset-register": 2,
    "import": 2,
    "recover": 2,
}
RELEASED_FLAGS = {
    "server": """address admin-address admin-host tls-cert tls-key domain region refuse-unsigned-payload
        refuse-small-chunks refuse-signature-v2 redundancy accept-loss auto-recover reactors io body-memory cache-memory
        source-connections lifecycle-day cluster cluster-address cluster-plain web-identity-keys web-identity-ca
        web-identity-issuer web-identity-audience log-level request-log admin-tls-cert admin-tls-key
        admin-require-credentials trusted-proxy trusted-proxy-headers zone rack""",
    "admin": "address ca credentials json watch",
    "bench": "operations size parts connections seconds rate threads bucket region json svg",
    "fsck": "assume-lost json all no-decode no-metadata memory tmp",
    "extract": "recursive list holes metadata no-metadata upload-id write-id memory tmp",
    "meta recover": "accept-loss dry-run",
    "meta set-aside": "dry-run",
}


@pytest.fixture
def shale(tmp_path):
    """Runs a command line, written as in a shell, in an empty directory that must stay empty."""

    def run(line, *more):
        words = line.split()
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("SHALE_", "AWS_"))}
        while words and re.match(r"[A-Z_]+=", words[0]):
            name, _, value = words.pop(0).partition("=")
            environment[name] = value
        options = {"cwd": tmp_path, "env": environment, "capture_output": True, "text": True, "timeout": 60}
        done = subprocess.run([BINARY, *words, *more], check=False, **options)
        assert list(tmp_path.iterdir()) == [], line
        return done

    return run


@pytest.fixture(scope="module")
def tables():
    """The description of each command, by its name without "shale"."""
    pending = [json.loads(subprocess.run([BINARY, "__describe"], capture_output=True, check=True).stdout)]
    found = {}
    while pending:
        command = pending.pop()
        found[command["name"].removeprefix("shale").strip()] = command
        pending += command["children"]
    return found


def flags_of(tables, name):
    owner = tables[name].get("flags_of", name).removeprefix("shale ")
    flags = [flag for flag in tables[owner]["flags"] if "name" in flag]
    _, is_role, taken = tables[name]["description"].partition("It takes these flags")
    return [flag for flag in flags if not is_role or f"--{flag['name']}," in taken]


def test_released_commands_flags_and_variables_exist(tables):
    assert set(tables) == set(USAGE_STATUS)
    for name, flags in (RELEASED_FLAGS | {"doctor": RELEASED_FLAGS["server"]}).items():
        assert set(flags.split()) <= {flag["name"] for flag in flags_of(tables, name)}, name
    for flag in flags_of(tables, "server"):
        assert flag["variable"] == "SHALE_" + flag["name"].upper().replace("-", "_")


def test_tables_are_consistent(tables):
    for name, command in tables.items():
        names = [flag["name"] for flag in flags_of(tables, name)]
        assert len(names) == len(set(names)), name
        for row in command["flags"] + command["actions"]:
            assert "heading" in row or (row["help"].endswith(".") and row["help"].count("`") % 2 == 0), row
            assert "needs" not in row or row["needs"] in names, row
            assert all(f"`{choice}`" in row["help"] for choice in row.get("choices", "").split()), row


def test_every_command_has_help(shale, tables):
    for name, command in tables.items():
        text = shale(f"{name} --help").stdout
        assert text.startswith(f"usage: {command['name']} ")
        assert max(map(len, text.splitlines())) <= 80, name
        everything = shale(f"{name} help all").stdout if command["actions"] else text
        assert max(map(len, everything.splitlines())) <= 80, name
        assert all(f" --{flag['name']}" in everything for flag in command["flags"] if "name" in flag)
        for line in (f"{name} -h", f"help {name}"):
            done = shale(line)
            assert (done.returncode, done.stdout, done.stderr) == (0, text, ""), line


def test_every_command_refuses_bad_syntax(shale, tables):
    for name, status in USAGE_STATUS.items():
        cases = {"--no-such-flag=hunter2": "unknown flag '--no-such-flag'\n", "--hel": "did you mean --help?"}
        if not tables[name]["children"]:
            one_of_each_kind = {"value" in flag: flag for flag in flags_of(tables, name)}
            for flag in one_of_each_kind.values():
                spelled = f"--{flag['name']}"
                if "value" in flag:
                    cases[spelled] = f"{spelled} requires a value"
                else:
                    cases[f"{spelled}=hunter2"] = f"{spelled} does not take a value"
        for arguments, message in cases.items():
            done = shale(f"{name} {arguments}")
            assert (done.returncode, done.stdout) == (status, ""), (name, arguments)
            assert message in done.stderr and "hunter2" not in done.stderr, done.stderr
            assert done.stderr.endswith(f"Run '{tables[name]['name']} --help' for usage.\n")


def test_every_number_is_checked_in_both_forms(shale, tables):
    for name, command in tables.items():
        for flag in command["flags"]:
            if "range" not in flag:
                continue
            low, high = flag["range"]
            expected = {
                "MIB": f"{low} to {high} MiB, which can be written as in 4GiB",
                "SECONDS": f"{low} to {high} seconds, which can be written as in 10m",
            }.get(flag["value"], f"an integer from {low} to {high}")
            for arguments, number in ((f"--{flag['name']} ", low - 1), (f"--{flag['name']}=", high + 1)):
                done = shale(f"{name} {arguments}{number}")
                message = f"shale: cannot use --{flag['name']} '{number}': expected {expected}\n"
                assert (done.returncode, done.stderr) == (USAGE_STATUS[name], message)


MESSAGES = [
    ("", 2, "usage: shale COMMAND"),
    ("serve", 2, "unknown command 'serve'; did you mean 'server'?"),
    ("--verison", 2, "did you mean --version?"),
    ("server", 2, "missing operand; usage: shale server [FLAGS] DIR..."),
    ("server -", 2, "cannot use '-': expected a directory"),
    ("server d{1...65}", 2, "at most 64 directories"),
    ("server d --accept", 2, "unknown flag '--accept'; did you mean --accept-loss?"),
    ("server d --root-password=hunter2", 2, "set the environment variable SHALE_ROOT_PASSWORD instead"),
    ("server d --io=aio", 2, "cannot use --io 'aio': expected auto, uring or threads"),
    ("SHALE_REDUNDANCY=4 server d", 2, "cannot use SHALE_REDUNDANCY='4': expected K+M"),
    ("SHALE_TLS_KEY=k doctor d", 2, "cannot use SHALE_TLS_KEY without --tls-cert"),
    ("SHALE_CLUSTER_SECRET=hunter2 server d --cluster=127.0.0.1:1", 2, "SHALE_CLUSTER_SECRET must have 32 to 256"),
    ("server d --cluster=127.0.0.1:1,127.0.0.1:1", 2, "expected each host only once"),
    ("server d --cluster=127.0.0.{1...129}:1", 2, "expected at most 128 hosts"),
    ("server d --cluster=127.0.0.{1..3}:1", 2, "expected HOST:PORT of each host"),
    ("server /nonexistent/d --drive-sleep --cluster 127.0.0.1:1", 2, "cannot use --drive-sleep with --cluster"),
    ("server - --cluster-plain", 2, "warning: --cluster-plain has no effect without --cluster"),
    ("SHALE_DOMAINS=a server -", 2, "unknown variable 'SHALE_DOMAINS'; did you mean SHALE_DOMAIN?"),
    ("admin", 2, "usage: shale admin"),
    ("admin drives drian d", 2, "unknown subcommand 'drian' of 'drives': expected one of list, show, add, drain"),
    ("admin key add ann key hunter2", 2, "too many operands; usage: shale admin key add USER [ACCESS_KEY]"),
    ("admin user set ann" + " p" * 32, 2, "too many operands"),
    ("admin where photos", 2, "usage: shale admin where BUCKET/KEY"),
    ("bench --size=4KiB", 2, "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"),
    ("bench --size=2GiB", 2, "cannot use --size '2GiB': expected a size of at most 1GiB"),
    ("bench --parts=2", 2, "warning: --parts has no effect unless --operations includes multipart"),
    ("bench http://ann:hunter2@127.0.0.1:1", 2, "cannot use 'http://***@127.0.0.1:1': expected an endpoint"),
    ("AWS_ENDPOINT_URL=127.0.0.1:1 bench", 2, "cannot use '127.0.0.1:1': expected an endpoint"),
    ("fsck", 3, "missing operand"),
    ("fsck d --list", 3, "unknown flag '--list'"),
    ("fsck --memory=1 -- -d", 3, "-d does not exist"),
    ("fsck -", 3, "- does not exist"),
    ("TMPDIR=none fsck d", 3, "--tmp"),
    ("TMPDIR=none fsck d --tmp=.", 3, "d does not exist"),
    ("extract d", 3, "missing operand; usage: shale extract [FLAGS] DIR... BUCKET/KEY"),
    ("extract d bucket", 3, "cannot use 'bucket': expected BUCKET/KEY"),
    ("extract d b/k/", 3, "expected a key that ends in a file name, or -o FILE"),
    ("extract d b/-k --write-id=7", 3, "cannot use --write-id '7': expected VOLUME-SEQUENCE"),
    ("extract d b/-k --output=-", 3, "d does not exist"),
    ("extract d b --list -o f", 3, "warning: --output has no effect with --list"),
    ("meta", 2, "usage: shale meta COMMAND"),
    ("meta recovr d", 2, "unknown command 'recovr'; did you mean 'recover'?"),
    ("meta ./d", 2, "cannot run shale meta without --cluster"),
    ("meta --zone a recover d", 2, "cannot run 'shale meta recover': put recover before the flags"),
    ("meta ./d --redundancy=4+2", 2, "cannot use --redundancy: shale meta has no use for it"),
    ("storaged d", 2, "cannot run shale storaged without --cluster"),
    ("storaged d --address=127.0.0.1:1", 2, "cannot use --address: shale storaged has no use for it"),
    ("SHALE_TLS_KEY=k storaged d", 2, "warning: SHALE_TLS_KEY has no effect on shale storaged"),
    ("meta recover", 2, "missing operand"),
    ("meta recover --dry-run -- -d", 1, "-d does not exist"),
    ("meta set-aside d --accept-loss", 2, "unknown flag '--accept-loss'"),
    ("meta restore d", 2, "missing --from SOURCE"),
    ("meta check-backup d", 2, "SHALE_BACKUP_PASSPHRASE_FILE"),
]


def test_messages_and_exit_statuses(shale):
    for line, status, message in MESSAGES:
        done = shale(line)
        assert (done.returncode, done.stdout) == (status, ""), (line, done.stderr)
        assert message in done.stderr and "hunter2" not in done.stderr, (line, done.stderr)


def test_clients_take_every_syntax(shale, server):
    root = f"SHALE_ROOT_USER={ACCESS_KEY} SHALE_ROOT_PASSWORD={SECRET_KEY}"
    address = f"127.0.0.1:{server.admin_port}"
    for line in (
        f"admin --json --address {address} log-level",
        f"admin log-level --address={address} --json",
        f"SHALE_ADMIN_ADDRESS={address} admin --json -- log-level",
        f"SHALE_ADMIN_ADDRESS=127.0.0.1:1 admin --json log-level --address={address}",
        f"SHALE_ADMIN_CA=none admin --json log-level --address=http://{address}",
        f"SHALE_ADMIN_CA=none admin --json log-level --address={address} --ca=",
    ):
        done = shale(f"{root} {line}")
        assert (done.returncode, done.stderr, json.loads(done.stdout)["level"]) == (0, "", "info"), line
    flags = "--size=4KiB --operations=put --seconds=1 --rate=20 --connections 1 --json"
    done = shale(f"{root} AWS_CA_BUNDLE=none bench {server.url} {flags}")
    assert (done.returncode, done.stderr) == (0, "")
    (result,) = json.loads(done.stdout)
    assert result["megabytes_per_second"] == pytest.approx(result["per_second"] * 4096 / 1e6, abs=0.051)


def test_watch_does_not_repeat_a_change(shale, server):
    root = f"SHALE_ROOT_USER={ACCESS_KEY} SHALE_ROOT_PASSWORD={SECRET_KEY}"
    admin = f"{root} admin --address=127.0.0.1:{server.admin_port}"
    assert shale(f"{admin} user set watched").returncode == 0
    done = shale(f"{admin} key add watched --watch")
    assert done.returncode == 0 and "--watch has no effect on 'key add'" in done.stderr
    assert len(json.loads(shale(f"{admin} key list watched --json").stdout)["keys"]) == 1
    assert shale(f"{admin} user remove watched").returncode == 0


def test_the_configuration_reference_is_current():
    command = [sys.executable, "-B", ROOT / "packaging/reference.py", BINARY]
    generated = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    assert (ROOT / "docs/reference/configuration.md").read_text() == generated, "run ./dev docs"


def test_every_variable_that_the_program_reads_is_documented():
    reference = (ROOT / "docs/reference/configuration.md").read_text()
    folders = [path for path in ROOT.iterdir() if (path / "CMakeLists.txt").exists() and path.name != "tests"]
    sources = "".join(path.read_text() for folder in folders for path in folder.rglob("*.c"))
    sources += (ROOT / "packaging/default").read_text()
    names = set(re.findall(r'(?:"|^#?)(SHALE_[A-Z_]*[A-Z])["=]', sources, re.MULTILINE))
    names |= set(re.findall(r'getenv\("(\w+)"', sources))
    assert {"SHALE_IO", "SHALE_DRIVES", "SHALE_CLUSTER_SECRET"} <= names
    assert [name for name in names if f"`{name}`" not in reference] == []


def test_every_command_has_a_manual_page(tmp_path, tables):
    subprocess.run([sys.executable, "-B", ROOT / "packaging/man.py", BINARY, tmp_path], check=True)
    for command in tables.values():
        page = tmp_path / f"{command['name'].replace(' ', '-')}.1"
        text = page.read_text().replace("\\-", "-")
        for row in command["flags"] + command["actions"]:
            assert all(row[key] in text for key in ("name", "variable", "heading") if key in row), row
    if shutil.which("groff"):
        done = subprocess.run(["groff", "-man", "-ww", "-z", *tmp_path.iterdir()], capture_output=True, check=True)
        assert done.stderr == b""


def test_bash_completion():
    for words, expected in [
        (["a"], "admin"),
        (["server", "--clu"], "--cluster --cluster-address --cluster-plain"),
        (["doctor", "d", "--io", ""], "auto uring threads"),
        (["server", "--log-level", "=", "d"], "debug"),
        (["server", "--io", "="], "auto uring threads"),
        (["server", "/mn"], ""),
        (["admin", "rea"], "ready"),
        (["admin", "s"], "status scrub snapshot site session"),
        (
            ["admin", "--address", "127.0.0.1", ":", "9001", "drives", ""],
            "list show add drain remove undrain acknowledge",
        ),
        (["meta", "s"], "set-aside"),
        (["meta", "/d", "--ra"], "--rack --raft-segment-size"),
        (["storaged", "--ra"], "--rack"),
        (["meta", "recover", "--a"], "--accept-loss"),
        (["fsck", "--js"], "--json"),
    ]:
        script = '. packaging/shale.bash; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _shale; echo "${COMPREPLY[*]}"'
        command = ["bash", "-c", script, "bash", BINARY, *words]
        assert subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.strip() == expected
