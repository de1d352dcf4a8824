"""Generate the manual pages from the program's option tables: man.py PROGRAM FOLDER"""

import datetime
import os
import pathlib
import re
import subprocess
import sys

import commands
from commands import Command, Flag


def page_name(command: Command) -> str:
    return command.name.replace(" ", "-")


def roff(text: str) -> str:
    """One line of text, with `literal input` in bold."""
    text = text.replace("\\", "\\e").replace("-", "\\-")
    text = re.sub(r"`([^`]*)`", r"\\fB\1\\fR", text)
    return "\\&" + text if text[:1] in (".", "'") else text


def paragraphs(texts: list[str]) -> list[str]:
    return [line for text in texts for line in (".PP", roff(text))]


def item(term: str, text: str) -> list[str]:
    return [".TP", roff(f"`{term}`"), roff(text)]


def flag_item(flag: Flag) -> list[str]:
    if flag.heading:
        return [f".SS {roff(flag.heading)}"]
    text = flag.meaning()
    if flag.name and flag.variable:
        text += f" Variable: {flag.variables()}."
    elif flag.fallback_variable:
        text += f" If unset, `{flag.fallback_variable}` is used."
    if flag.default():
        text += f" Default: {flag.default()}."
    return item(flag.spelling() if flag.name else flag.variable, text)


def section(title: str, lines: list[str]) -> list[str]:
    return [f".SH {title}", *lines] if lines else []


def page(command: Command, root: Command, version: str, day: str) -> str:
    name = page_name(command)
    subcommands = [line for child in command.children for line in item(child.name, child.summary)]
    for action in command.actions:
        subcommands += [f".SS {roff(action.heading)}"] if action.heading else item(action.spelling(), action.help)
    examples = [f"`{command.name} {action.example}`" for action in command.actions if action.name and action.example]
    others = ", ".join(f"`{page_name(other)}`(1)" for other in root.walk() if other is not command)
    lines = [
        f'.TH {name.upper()} 1 {day} "{version}" "Shale"',
        *section("NAME", [roff(f"{name} - {command.summary}")]),
        *section("SYNOPSIS", [roff(command.synopsis)]),
        *section("DESCRIPTION", paragraphs(command.description)[1:]),
        *section("COMMANDS", subcommands),
        *section("EXAMPLES", paragraphs(examples)[1:]),
        *section("OPTIONS", [line for flag in command.flags for line in flag_item(flag)]),
        *section("NOTES", paragraphs(command.notes)[1:]),
        *section("EXIT STATUS", [line for code, text in command.statuses.items() for line in item(str(code), text)]),
        *section("SEE ALSO", [roff(others)]),
    ]
    return "\n".join(lines) + "\n"


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    program, folder = pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2])
    folder.mkdir(parents=True, exist_ok=True)
    words = subprocess.run([program, "--version"], check=True, capture_output=True, text=True).stdout.split()
    version = " ".join(words[:2])
    made = int(os.environ.get("SOURCE_DATE_EPOCH", program.stat().st_mtime))
    day = datetime.datetime.fromtimestamp(made, datetime.UTC).date().isoformat()
    root = commands.load(program)
    for command in root.walk():
        (folder / f"{page_name(command)}.1").write_text(page(command, root, version, day))


if __name__ == "__main__":
    main()
