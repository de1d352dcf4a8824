"""The option tables of the shale executable (cli/command/command.h), for the documentation generators."""

import json
import pathlib
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class Flag:
    """A flag, a variable without a flag, or a heading."""

    heading: str = ""
    name: str = ""
    letter: str = ""
    value: str = ""
    help: str = ""
    variable: str = ""
    fallback_variable: str = ""
    default_value: str = ""
    default_text: str = ""
    choices: str = ""
    needs: str = ""
    has_file: bool = False
    range: list[int] | None = None

    def spelling(self) -> str:
        """Such as "-o, --output FILE"."""
        letter = f"-{self.letter}, " if self.letter else ""
        return f"{letter}--{self.name} {self.value}".rstrip()

    def variables(self) -> str:
        return ", else ".join(f"`{name}`" for name in (self.variable, self.fallback_variable) if name)

    def default(self) -> str:
        return f"`{self.default_value}`" if self.default_value else self.default_text

    def meaning(self) -> str:
        sentences = [self.help]
        if self.needs:
            sentences.append(f"Requires --{self.needs}.")
        if self.has_file:
            sentences.append(f"{self.variable}_FILE reads it from a file.")
        if self.range:
            sentences.append(f"Range: {self.range[0]} to {self.range[1]}.")
        return " ".join(sentences)


@dataclass(frozen=True)
class Action:
    """A subcommand that shares the flags of its command, or a heading."""

    heading: str = ""
    name: str = ""
    operands: str = ""
    example: str = ""
    help: str = ""

    def spelling(self) -> str:
        return f"{self.name} {self.operands}".rstrip()


@dataclass(frozen=True)
class Command:
    name: str
    summary: str
    synopsis: str
    description: list[str]
    notes: list[str]
    flags: list[Flag]
    actions: list[Action]
    statuses: dict[int, str]
    children: list["Command"]

    def walk(self) -> Iterator["Command"]:
        """This command and all commands below it."""
        yield self
        for child in self.children:
            yield from child.walk()


def from_json(data: dict[str, Any]) -> Command:
    return Command(
        name=data["name"],
        summary=data["summary"],
        synopsis=data["synopsis"],
        description=data["description"].splitlines(),
        notes=data.get("notes", "").splitlines(),
        flags=[Flag(**row) for row in data["flags"]],
        actions=[Action(**row) for row in data["actions"]],
        statuses={row["status"]: row["meaning"] for row in data["statuses"]},
        children=[from_json(child) for child in data["children"]],
    )


def load(program: pathlib.Path) -> Command:
    """The root command of `program`."""
    return from_json(json.loads(subprocess.run([program, "__describe"], check=True, capture_output=True).stdout))
