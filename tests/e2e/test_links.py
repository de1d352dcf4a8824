"""The link check of tests/tools/tidy.py reports broken links, and only those."""

import subprocess
import sys

from server import ROOT

# Written as @ and ~ here, so that the check does not take the examples for links of this file.
FILES = {
    "README~": "[a](@guide~#the---io-flag) [b](@guide~#notes-1) [c](https://example.com/#x) `[d](code)`\n"
    "[e](@guide~#comment)\n",
    "@guide~": "# The `--io` flag\n## Notes\n## Notes\n```sh\n# comment\n[f](code)\n```\n[g](#notes) [h](../deploy)\n"
    "[i](#notes-2)\n![j](missing.png)\n",
    "@internals/invariants~": "",
    "deploy/alerts.yaml": "see @guide~#notes.\nsee @gone~\n",
    "cli/main.c": "/* @guide~#gone */\n",
}


def expand(text):
    return text.replace("@", "docs/").replace("~", ".md")


def test_missing_files_and_headings_are_reported(tmp_path):
    for name, text in FILES.items():
        path = tmp_path / expand(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(expand(text))
    done = subprocess.run([sys.executable, ROOT / "tests/tools/tidy.py", tmp_path], capture_output=True, text=True)
    assert done.returncode == 1
    assert set(done.stdout.splitlines()) == {
        expand("README~:2: broken link @guide~#comment: no such heading"),
        expand("@guide~:9: broken link #notes-2: no such heading"),
        expand("@guide~:10: broken link missing.png: no such file"),
        expand("deploy/alerts.yaml:2: broken link @gone~: no such file"),
        expand("cli/main.c:1: broken link @guide~#gone: no such heading"),
    }
