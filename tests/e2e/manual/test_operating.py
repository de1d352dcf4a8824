"""The examples of the README and the manual work: manual.py runs them as they are printed.

The files test_manual_*.py have the other guides.
"""

import os
import re

import pytest
from helpers.manual import assert_prints_what_it_shows, examples, run_isolated
from helpers.server import ROOT

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs its own mount and network namespaces")


def test_the_readme_stores_an_object(tmp_path):
    (tmp_path / "LICENSE").symlink_to(ROOT / "LICENSE")
    (tmp_path / "build").mkdir()
    # What `./dev run` does after the build.
    start = "shale server build/data > /srv/shale.log 2>&1 &\nuntil grep -qx ready /srv/shale.log; do sleep 0.1; done\n"
    assert run_isolated(tmp_path, start + examples("README.md")).endswith("stored\n")


@pytest.mark.full
@pytest.mark.soak
def test_the_guides_to_installation_and_clients(tmp_path):
    run_isolated(tmp_path, examples("docs/start/installation.md") + examples("docs/start/clients.md"))


@pytest.mark.full
@pytest.mark.soak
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
    ],
)
def test_a_guide_prints_what_it_shows(tmp_path, page):
    output = run_isolated(tmp_path, examples("docs/start/installation.md") + examples(page))
    assert_prints_what_it_shows(page, output)


@pytest.mark.full
@pytest.mark.soak
def test_every_example_of_storage_cost(tmp_path):
    run_isolated(tmp_path, examples("docs/start/installation.md") + examples("docs/operate/storage-cost.md"))


@pytest.mark.full
def test_every_example_of_backup(tmp_path):
    run_isolated(tmp_path, examples("docs/start/installation.md") + examples("docs/operate/backup.md"))


def test_the_runbook_forces_nothing():
    assert "accept force" not in (ROOT / "docs/operate/recovery.md").read_text()
