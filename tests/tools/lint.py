#!/usr/bin/env python3
"""clang-format, clang-tidy, ruff and mypy over the whole tree; ./dev lint calls it.

usage: lint.py ROOT [--accept]

Prints one line per finding and exits 1 when there is a new one. Findings in lines that are older than
a check stand in tests/data/known_findings.txt, by file, check and text of the line: a line that is changed must be
clean. --accept writes known_findings.txt anew, for the day on which a check is added. The static analyzer
of clang-tidy takes minutes and is left to ./dev soak.

Needs build/clang/compile_commands.json, and the packages of tests/tools/requirements.txt beside the
Python that runs this.
"""

import concurrent.futures
import os
import pathlib
import re
import shutil
import subprocess
import sys

from clang_tidy_cache import CachedClangTidy

# Other releases format and warn differently. packages.sh provides this one.
CLANG_RELEASE = "22"
FINDING = re.compile(r"^(?P<path>[^:\n]+):(?P<line>\d+):\d+: (?P<text>.*)$", re.M)
CHECK_OF_TIDY = re.compile(r"\[([\w.,-]+?)(,-warnings-as-errors)?\]$")

# (file, check, text of the line)
Key = tuple[str, str, str]


def run(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, capture_output=True, text=True, check=False)


def tracked(*patterns: str) -> list[str]:
    listed = run(["git", "ls-files", "--cached", "--others", "--exclude-standard", *patterns])
    return [path for path in listed.stdout.splitlines() if os.path.exists(path)]


def line_of(path: str, number: int) -> str:
    lines = pathlib.Path(path).read_text(encoding="utf-8").splitlines()
    return " ".join(lines[number - 1].split()) if 0 < number <= len(lines) else ""


def findings_of(output: str, check_of_text: re.Pattern[str]) -> dict[Key, str]:
    """What a tool complained of, with the line to print for each."""
    found = {}
    for match in FINDING.finditer(output):
        text = match["text"]
        check = check_of_text.search(text)
        if check is None or text.startswith("note:"):
            continue
        path = os.path.relpath(match["path"])
        number = int(match["line"])
        found[path, check[1], line_of(path, number)] = f"{path}:{number}: {text}"
    return found


def require_clang(tool: str) -> None:
    if shutil.which(tool) is None or f"version {CLANG_RELEASE}." not in run([tool, "--version"]).stdout:
        sys.exit(f"lint: cannot check the C sources: {tool} {CLANG_RELEASE} is not first on the PATH; install it")


def clang_tidy() -> dict[Key, str]:
    tool = CachedClangTidy("build/clang", ["--quiet", "--header-filter=.*", "--checks=-clang-analyzer-*"])
    found: dict[Key, str] = {}
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for output in pool.map(tool.output_of, tracked("*.c", "*.cc")):
            found.update(findings_of(output, CHECK_OF_TIDY))
    tool.remove_unused()
    return found


def ruff() -> dict[Key, str]:
    result = run([sys.executable, "-m", "ruff", "check", "--quiet", "--output-format", "concise", "."])
    if result.returncode not in (0, 1):
        sys.exit(f"lint: ruff failed\n{result.stderr[-2000:]}")
    return findings_of(result.stdout, re.compile(r"^([\w-]+):? "))


def passes(name: str, command: list[str]) -> bool:
    """Run a check that has no known findings."""
    result = run(command)
    if result.returncode != 0:
        print(f"lint: {name}\n{(result.stdout + result.stderr)[-6000:]}")
    return result.returncode == 0


def known_findings(path: pathlib.Path) -> set[Key]:
    known = set()
    for line in path.read_text(encoding="utf-8").splitlines():
        if not line.startswith("#"):
            file, check, text = line.split(" | ", 2)
            known.add((file, check, text))
    return known


def main(arguments: list[str]) -> int:
    accept = "--accept" in arguments
    roots = [argument for argument in arguments if argument != "--accept"]
    if len(roots) != 1 or roots[0].startswith("-"):
        sys.exit(__doc__)
    os.chdir(roots[0])
    known_path = pathlib.Path("tests/data/known_findings.txt")

    require_clang("clang-format")
    require_clang("clang-tidy")
    clean = passes("clang-format (./dev fmt)", ["clang-format", "--dry-run", "-Werror", *tracked("*.c", "*.cc", "*.h")])
    clean &= passes("ruff format", [sys.executable, "-m", "ruff", "format", "--check", "."])
    clean &= passes("mypy", [sys.executable, "-m", "mypy"])
    for script in ("cluster_mutants.py", "sync_mutants.py"):
        clean &= passes(script, [sys.executable, "-B", f"tests/tools/{script}", "--check"])
    found = ruff() | clang_tidy()
    if accept:
        head = "# Findings in lines older than the check: file | check | line. See lint.py.\n"
        known_path.write_text(head + "".join(f"{' | '.join(key)}\n" for key in sorted(found)), encoding="utf-8")
        return 0
    known = known_findings(known_path)
    fresh = [text for key, text in sorted(found.items()) if key not in known]
    print("\n".join(fresh))
    return 0 if clean and not fresh else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
