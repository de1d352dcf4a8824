"""tests/tools/tidy.py reports broken links, and only those."""

import subprocess
import sys

from helpers.server import ROOT

# Written as @ and ~ here, so that the check does not take the examples for links of this file.
FILES = {
    "README~": "[a](@guide~#the---io-flag) [b](@guide~#notes-1) [c](https://example.com/#x) `[d](code)`\n"
    "[e](@guide~#comment)\n",
    "@guide~": "# The `--io` flag\n## Notes\n## Notes\n```sh\n# comment\n[f](code)\n```\n[g](#notes) [h](../deploy)\n"
    "[i](#notes-2)\n![j](missing.png)\n",
    "@internals/invariants~": "",
    "deploy/alerts.yaml": "see @guide~#notes.\nsee @use/gone~\n",
    "cli/main.c": "/* @guide~#gone */\n",
}


def expand(text):
    return text.replace("@", "docs/").replace("~", ".md")


def tidy(root, files):
    for name, text in files.items():
        path = root / expand(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(expand(text))
    return subprocess.run([sys.executable, ROOT / "tests/tools/tidy.py", root], capture_output=True, text=True)


def test_missing_files_and_headings_are_reported(tmp_path):
    done = tidy(tmp_path, FILES)
    assert done.returncode == 1
    assert set(done.stdout.splitlines()) == {
        expand("README~:2: broken link @guide~#comment: no such heading"),
        expand("@guide~:9: broken link #notes-2: no such heading"),
        expand("@guide~:10: broken link missing.png: no such file"),
        expand("deploy/alerts.yaml:2: broken link @use/gone~: no such file"),
        expand("cli/main.c:1: broken link @guide~#gone: no such heading"),
    }
