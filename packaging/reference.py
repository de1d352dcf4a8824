"""Print docs/reference/configuration.md, generated from the program's option tables: reference.py PROGRAM"""

import itertools
import json
import pathlib
import re
import subprocess
import sys
import textwrap
from typing import Any

import commands
from commands import Action, Command, Flag

LINE_COLUMNS = 130
SHARED_FLAGS_MIN = 3  # fewer are easier to read in place than behind a link

INTRODUCTION = """\
<!-- Generated from the option tables in cli/ and the routes in node/admin by `./dev docs`. Do not edit. -->
# Configuration reference

Shale is configured with flags and environment variables, and buckets and users can be declared in a
[provisioning file](../use/provisioning.md). `shale COMMAND --help` and the manual pages (`man shale-server`) describe
the same flags as this page.

- Write a value as `--flag VALUE` or `--flag=VALUE`. A value can start with a dash, unless it is a flag itself. A switch
  takes no value.
- Flags and operands can be mixed. After `--`, every argument is an operand.
- Flags cannot be abbreviated. If a flag is repeated, the last value applies, unless its description says otherwise.
- A flag overrides its variable, and the variable overrides the default.
- Secrets have no flags, because other users can see a process's arguments.
- Every secret variable `NAME` has a form `NAME_FILE`, which names a file that holds the value. A final line break is
  ignored. A relative path that does not exist is also tried in `/run/secrets`. Setting both forms is an error.
- A range such as `'/mnt/d{1...6}'` stands for several directories. Leading zeros set the width: `{01...12}`.
  Shale expands no other pattern, and creates no drive whose name has one, a control character or a comma, or looks
  like a comment, an assignment, a quoted text or a range without braces.

## Values

Flags, variables and provisioning files take the same spellings, in any letter case. Anything else is refused, such as
a switch that still has its quotes or a comment.

| Kind | Spellings |
|---|---|
| On | `on`, `true`, `yes`, `enable`, `enabled`, `t`, `y` or `1` |
| Off | `off`, `false`, `no`, `disable`, `disabled`, `f`, `n` or `0` |
| Size | `512MiB` or `4Gi` in powers of 1024; `500MB` or `1.5T` in powers of 1000 |
| Rate | A size, with or without `/s`. `50Mb` is refused, because it could mean bits. |
| Duration | `90s`, `10m`, `1h30m`, `90d`, `2w` or `2 weeks`. `6M` is refused, because it could mean months. |
| No limit | `none` or `off` |

A flag whose value is `MIB` or `SECONDS` takes a bare number in that unit, or a size or a duration. A line break at the
end of a variable is ignored, except in a drive's path, the cluster secret, the backup passphrase and a target's
password. Save files as UTF-8, with or without a byte order mark and carriage returns.
"""

SERVICE = """\
## systemd service

The Debian package's service reads its variables from `/etc/default/shale`. It accepts those of `shale server`, and
one more. The units for [separate roles](../operate/roles.md#systemd) read the same variables from files of their own.

| Variable | Default | Meaning |
|---|---|---|
| `SHALE_DRIVES` | `/var/lib/shale/drive` | The directories to pass to `shale server`, separated by spaces. |
"""

MINIO = """\
## Variables of MinIO

`shale server` and [`minio server`](../start/moving-from-minio.md) translate these variables, or their `_FILE`
forms. A flag or a `SHALE_` variable overrides its counterpart here, unless it is empty or off. Of two variables for one
setting, the first in this table applies. Every other `MINIO_` variable is named in a warning. But an unknown
`MINIO_KMS_`, `MINIO_SSE_` or `MINIO_IDENTITY_` variable stops the start, and so does a misspelling of those for keys,
root, authorization, parity or the file of variables.
"""

ROUTES = """\
## Admin API routes

[Security](security.md#the-admin-listener) says who is an administrator. Other users need all the listed
[actions](authorization.md#administrative-rights). [admin-api.json](admin-api.json) describes the parameters.
"""

# Flags and variable names, which the tables write without backquotes.
NAME = re.compile(r"(?<![\w-])(--[a-z][a-z0-9-]*[a-z0-9]|(?:SHALE|AWS)_[A-Z_]+)")


def markdown(text: str) -> str:
    pieces = text.split("`")
    pieces[::2] = [NAME.sub(r"`\1`", piece) for piece in pieces[::2]]
    return "`".join(pieces)


def paragraph(text: str) -> str:
    return textwrap.fill(markdown(text), LINE_COLUMNS, break_long_words=False, break_on_hyphens=False) + "\n"


def table(titles: list[str], rows: list[list[str]]) -> str:
    """Columns that are empty in every row are left out."""
    columns = [i for i in range(len(titles)) if any(row[i] for row in rows)]
    lines = ["| " + " | ".join(markdown(row[i]).replace("|", "\\|") for i in columns) + " |" for row in [titles, *rows]]
    lines.insert(1, "|---" * len(columns) + "|")
    return "\n".join(lines) + "\n"


def link(command: Command) -> str:
    return f"[{command.name}](#{command.name.replace(' ', '-')})"


def flag_table(flags: list[Flag], earlier: list[Command]) -> list[str]:
    """Flags that an earlier command describes identically are only named."""
    references = []
    for command in earlier:
        shared = [flag for flag in flags if flag in command.flags]
        if len(shared) >= SHARED_FLAGS_MIN:
            names = ", ".join(f"`--{flag.name}`" if flag.name else f"`{flag.variable}`" for flag in shared)
            references.append(paragraph(f"As for {link(command)}: {names}."))
            flags = [flag for flag in flags if flag not in shared]
    rows = [[f"`{f.spelling()}`" if f.name else "", f.variables(), f.default(), f.meaning()] for f in flags]
    return ([table(["Flag", "Variable", "Default", "Meaning"], rows)] if rows else []) + references


def flag_blocks(flags: list[Flag], earlier: list[Command]) -> list[str]:
    blocks = []
    for heading, group in itertools.groupby(flags, key=lambda flag: flag.heading):
        blocks += [f"### {heading}\n"] if heading else flag_table(list(group), earlier)
    return blocks


def action_blocks(actions: list[Action]) -> list[str]:
    blocks = []
    for heading, group in itertools.groupby(actions, key=lambda action: action.heading):
        rows = [[f"`{action.spelling()}`", action.help] for action in group]
        blocks.append(f"### {heading}\n" if heading else table(["Command", "Meaning"], rows))
    return blocks


def command_blocks(command: Command, earlier: list[Command]) -> list[str]:
    blocks = [f"## {command.name}\n", f"    {command.synopsis}\n", *map(paragraph, command.description)]
    if command.children:
        links = [[link(c), c.summary] for c in command.children]
        blocks.append(table(["Command", "Purpose"], links))
    else:
        blocks += map(paragraph, command.notes)
    blocks += flag_blocks(command.flags, earlier) + action_blocks(command.actions)
    if command.statuses:
        blocks.append(table(["Exit status", "Meaning"], [[str(code), text] for code, text in command.statuses.items()]))
    return blocks


def route_row(route: dict[str, Any]) -> list[str]:
    def actions(names: list[str]) -> str:
        return ", ".join("every `admin:` action" if name == "admin:*" else f"`{name}`" for name in names)

    further: dict[str, list[str]] = {}
    for parameter in route["parameters"]:
        name, needs, if_false = parameter["name"], parameter["needs"], parameter["needs_if_false"]
        cases = {f"{name}=true": needs, f"{name}=false": if_false} if if_false not in ([], needs) else {name: needs}
        for case, names in cases.items():
            if names and names != route["needs"]:
                further.setdefault(actions(names), []).append(f"`{case}`")
    rights = [actions(route["needs"]), *(f"with {' or '.join(cases)}, {names}" for names, cases in further.items())]
    credentials = {"private": "required", "public": "optional", "probe": "none"}[route["access"]]
    return [f"{route['method']} `{route['path']}`", credentials, "; ".join(filter(None, rights))]


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    program = pathlib.Path(sys.argv[1]).resolve()
    listed = list(commands.load(program).walk())
    routes = json.loads(subprocess.run([program, "__routes"], check=True, capture_output=True).stdout)
    blocks = [block for index, command in enumerate(listed) for block in command_blocks(command, listed[:index])]
    variables = json.loads(subprocess.run([program, "__minio"], check=True, capture_output=True).stdout)
    rows = [[", ".join(f"`{name}`" for name in names.split()), effect] for names, effect in variables]
    blocks += [MINIO, table(["Variable", "Effect"], rows)]
    blocks += [ROUTES, table(["Route", "Credentials", "Actions"], [route_row(route) for route in routes])]
    sys.stdout.write("\n".join([INTRODUCTION, *blocks, SERVICE]))


if __name__ == "__main__":
    main()
