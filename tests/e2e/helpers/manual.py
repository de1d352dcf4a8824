"""Running the examples of the manual in namespaces of their own.

The parts of a page run in their order, in one shell:

- `sh` and `python` blocks, as they are printed;
- `ini` blocks that begin with `# /etc/default/shale`, which are appended to that file;
- HTML comments that begin with `<!-- test`. Readers do not see them, so they hold the set-up, faults and checks.

manual_service.sh stands in for sudo and systemd.
"""

import os
import re
import subprocess
import sys

from helpers.server import ACCESS_KEY, BINARY, LEAVE_DISKS, ROOT, SECRET_KEY

SETTINGS = "# /etc/default/shale\n"
PART = re.compile(r"^( *)```(sh|python|ini)\n(.*?)^\1```$|^ *<!-- test\s(.*?)-->$", re.M | re.S)
FIXTURE, TESTCONTAINERS, SERVICE = re.findall(r"```\w+\n(.*?)```", (ROOT / "docs/start/tests.md").read_text(), re.S)
MOVING_PAGE = ROOT / "docs/start/moving-from-minio.md"


def unindented(text, indent):
    return re.sub(f"^{indent}", "", text, flags=re.M)


def script(text):
    """The shell commands for the examples in a Markdown text."""
    commands = []
    for indent, kind, block, hidden in PART.findall(text):
        block = unindented(block, indent)
        if kind == "python":
            commands.append(f"python - <<'END'\n{block}END\n")
        elif kind == "ini":
            commands.append(f"cat >> /etc/default/shale <<'END'\n{block}END\n" if block.startswith(SETTINGS) else "")
        else:
            commands.append(block or f"{hidden}\n")
    return "".join(commands)


def examples(page):
    commands = script((ROOT / page).read_text())
    assert commands, page
    return f": {page}\n{commands}"


def run_isolated(folder, commands):
    """Run in `folder` with a private /srv, /etc/default, home directory and loopback network. Returns the output."""
    for name in ("srv", "default", "bin", "home"):
        (folder / name).mkdir()
    (folder / "bin/shale").symlink_to(BINARY.resolve())
    (folder / "examples.sh").write_text(
        f"set -euo pipefail\n{LEAVE_DISKS}\nmount --bind {folder}/srv /srv\n"
        f"mount --bind {folder}/default /etc/default\nip link set lo up\n. {ROOT}/tests/e2e/helpers/manual_service.sh\n"
        f"trap 'kill -9 $(jobs -p) 2> /dev/null || true' EXIT\nset -x\n{commands}"
    )
    environment = {
        "PATH": f"{folder}/bin:{os.path.dirname(sys.executable)}:{os.environ['PATH']}",
        "HOME": str(folder / "home"),
        "AWS_EC2_METADATA_DISABLED": "true",
    }
    # The examples wait without a limit; timeout ends the shell and its servers together.
    command = ["timeout", "600", "unshare", "--mount", "--net", "bash", "examples.sh"]
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)
    logs = [f"{log.name}:\n{log.read_text()[-2000:]}" for log in sorted(folder.glob("srv/*.log"))]
    assert done.returncode == 0, "\n".join([done.stdout[-3000:], done.stderr[-6000:], *logs])
    return done.stdout


def without_times(text):
    text = re.sub(r"\((version [\w.-]+|[0-9a-f]{16})\)", "(ID)", text)
    return re.sub(r"\d{4}-\d\d-\d\dT[\d:.]+Z|\d{8}-\d{6}(-\d{3})?|\d+ s ago", "TIME", text)


def assert_prints_what_it_shows(page, output):
    """The `text` blocks of the page appear in the output, in their order. Times and ids may differ."""
    output = without_times(output)
    shown = re.findall(r"^( *)```text\n(.*?)^\1```$", (ROOT / page).read_text(), re.M | re.S)
    assert shown, page
    for indent, block in shown:
        block = without_times(unindented(block, indent))
        assert block in output, f"{page} shows\n{block}\nbut the rest of the output is\n{output}"
        output = output.partition(block)[2]


def run_example(folder, text, **variables):
    (folder / "test_example.py").write_text(text)
    command = [sys.executable, "-m", "pytest", "-q", "--basetemp", folder / "temporary"]
    environment = {"HOME": folder, "PATH": f"{BINARY.parent}:{os.environ['PATH']}"} | variables
    subprocess.run(command, cwd=folder, env=environment, check=True, timeout=300)


def moving_script(old_url, old_keys, new):
    """The commands of the page, with the addresses and keys of the test's servers in place of its examples."""
    commands = script(MOVING_PAGE.read_text())
    for shown, actual in {
        "http://minio.example:9000": old_url,
        "http://shale.example:9000": new.url,
        "=admin ": f"={old_keys[0]} ",
        "=choose-a-password": f"={old_keys[1]}",
        "=operator ": f"={ACCESS_KEY} ",
        "=correct-horse-battery": f"={SECRET_KEY}",
    }.items():
        assert shown in commands
        commands = commands.replace(shown, actual)
    assert ".example" not in commands
    return f"set -euo pipefail\nNEW_ADMIN={new.address}:{new.admin_port}\n{commands}"
