"""The examples of the README and the manual work: every `sh` and `python` block is run as it is printed."""

import os
import re
import subprocess
import sys

import pytest
from server import BINARY, LEAVE_DISKS, ROOT

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs its own mount and network namespaces")

# In one shell and in this order. The pages up to offline-tools share the server that the first one starts.
PAGES = [
    "start/installation",
    "start/clients",
    "operate/monitoring",
    "operate/diagnosing",
    "use/users",
    "operate/drives",
    "operate/offline-tools",
]
PAGES += ["operate/https", "operate/clusters"]


def examples(page):
    blocks = re.findall(r"^```(sh|python)\n(.*?)^```$", (ROOT / page).read_text(), re.M | re.S)
    assert blocks, page
    return f": {page}\n" + "".join(text if kind == "sh" else f"python - <<'END'\n{text}END\n" for kind, text in blocks)


def run_isolated(folder, commands):
    """Run in `folder` with a private /srv, home directory and loopback network. Returns the output."""
    for name in ("srv", "bin", "home"):
        (folder / name).mkdir()
    (folder / "bin/shale").symlink_to(BINARY.resolve())
    (folder / "examples.sh").write_text(
        f"set -euo pipefail\n{LEAVE_DISKS}\nmount --bind {folder}/srv /srv\nip link set lo up\n"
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


def test_the_readme_stores_an_object(tmp_path):
    (tmp_path / "LICENSE").symlink_to(ROOT / "LICENSE")
    (tmp_path / "build").mkdir()
    # What `./dev run` does after the build.
    start = "shale server build/data > /srv/shale.log 2>&1 &\nuntil grep -qx ready /srv/shale.log; do sleep 0.1; done\n"
    assert run_isolated(tmp_path, start + examples("README.md")).endswith("stored\n")


@pytest.mark.full
def test_every_example_of_the_manual(tmp_path):
    run_isolated(tmp_path, "".join(examples(f"docs/{page}.md") for page in PAGES))


@pytest.mark.full
def test_the_guides_to_versioning_lifecycle_and_object_lock(tmp_path):
    pages = ["start/installation", "use/versioning", "use/lifecycle", "use/object-lock"]
    output = run_isolated(tmp_path, "".join(examples(f"docs/{page}.md") for page in pages))
    assert re.findall(r"^refused: (.*)", output, re.M) == ["retention", "legal hold"]


@pytest.mark.full
@pytest.mark.parametrize(
    "page",
    [
        "docs/use/snapshots.md",
        "docs/use/replication.md",
        "docs/operate/standby-site.md",
        "docs/operate/metadata-drives.md",
    ],
)
def test_a_guide_prints_what_it_shows(tmp_path, page):
    def without_times(text):
        text = re.sub(r"\((version [\w.-]+|[0-9a-f]{16})\)", "(ID)", text)
        return re.sub(r"\d{4}-\d\d-\d\dT[\d:.]+Z|\d{8}-\d{6}(-\d{3})?|\d+ s ago", "TIME", text)

    output = without_times(run_isolated(tmp_path, examples("docs/start/installation.md") + examples(page)))
    shown = re.findall(r"^```text\n(.*?)^```$", (ROOT / page).read_text(), re.M | re.S)
    assert shown
    for block in map(without_times, shown):
        assert block in output
        output = output.partition(block)[2]


@pytest.mark.full
def test_every_example_of_backup(tmp_path):
    run_isolated(tmp_path, examples("docs/start/installation.md") + examples("docs/operate/backup.md"))


@pytest.mark.full
def test_the_runbook_needs_no_other_page(tmp_path):
    said = run_isolated(tmp_path, examples("docs/operate/recovery.md"))
    assert said.count("\ndone: check your data") == 3
    assert said.count("warning: replaced hosts may have a newer replica: 127.0.0.") == 3


def test_the_runbook_forces_nothing():
    assert "accept force" not in (ROOT / "docs/operate/recovery.md").read_text()
