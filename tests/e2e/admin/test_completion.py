"""Completion offers only what is accepted, and works in the real shells."""

import os
import pathlib
import pty
import select
import shutil
import socket
import subprocess

import pytest
from helpers.server import BINARY, ROOT

pytestmark = pytest.mark.full

# What Tab makes of a line, in a folder whose only file is "some.json".
CASES = {
    "adm": "admin",
    "admin snapshot sched": "admin snapshot schedule",
    "admin kms key ro": "admin kms key rotate",
    "admin kms key rem": "admin kms key rem",
    "admin kms key rotate 'a b' ": "admin kms key rotate a b force",
    "admin kms key create name ": "admin kms key create name",
    "admin --address 127.0.0.1:9001 drives un": "admin --address 127.0.0.1:9001 drives undrain",
    "admin hosts remove a --dr": "admin hosts remove a --dry-run",
    "admin user remove a --dr": "admin user remove a --dr",
    "admin --dry-run snapshot ": "admin --dry-run snapshot restore",
    "admin ranges keep-together b a": "admin ranges keep-together b auto",
    "admin policy set so": "admin policy set so",
    "admin policy set name so": "admin policy set name some.json",
    "admin status ": "admin status",
    "admin --ca=so": "admin --ca=some.json",
    "admin help sec": "admin help security",
    "help admin sec": "help admin security",
    "server --log-level=d": "server --log-level=debug",
    "server --log-level d": "server --log-level debug",
    "server --tls-cert ": "server --tls-cert some.json",
}
# Completes with the real program, and only prints any other command.
WRAPPER = f'#!/bin/sh\n[ "$1" = __complete ] && exec "{pathlib.Path(BINARY).resolve()}" "$@"\necho "<ran>$*</ran>"\n'
SHELLS = {
    "bash": (["--norc"], ". ~/shale.bash; PS1=prompt$((1 + 1))"),
    "zsh": (["-f"], "cp ~/shale.zsh ~/_shale; fpath+=~; autoload compinit; compinit -u; PS1=prompt$((1 + 1))"),
    "fish": (["--no-config"], "source ~/shale.fish; function fish_prompt; echo prompt(math 1 + 1); end"),
}


def type_line(terminal, line, marker):
    """Returns the output up to the prompt that follows the marker."""
    os.write(terminal, line.encode() + b"\n")
    text = ""
    while "prompt2" not in text.partition(marker)[2]:
        assert select.select([terminal], [], [], 60)[0], text
        text += os.read(terminal, 4096).decode(errors="replace")
    return text


@pytest.mark.parametrize("shell", SHELLS)
def test_the_tab_key(shell, tmp_path):
    flags, setup = SHELLS[shell]
    shutil.copy(ROOT / f"packaging/shale.{shell}", tmp_path)
    (tmp_path / "shale").write_text(WRAPPER)
    (tmp_path / "shale").chmod(0o755)
    (tmp_path / ".local/share/fish/generated_completions").mkdir(parents=True)  # or fish reads all manual pages
    (tmp_path / "work").mkdir()
    (tmp_path / "work/some.json").touch()
    environment = {"HOME": str(tmp_path), "PATH": f"{tmp_path}:{os.environ['PATH']}", "TERM": "vt100"}
    terminal, inner = pty.openpty()
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), inner)
    with subprocess.Popen(
        ["setsid", "--ctty", shell, *flags], cwd=tmp_path / "work", env=environment, **streams
    ) as process:
        os.close(inner)
        try:
            type_line(terminal, setup, "\n")
            shown = {line: type_line(terminal, f"shale {line}\t", "</ran>") for line in CASES}
        finally:
            process.kill()
            os.close(terminal)
    assert {line: text.partition("<ran>")[2].partition("</ran>")[0] for line, text in shown.items()} == CASES


@pytest.mark.soak
def test_every_offered_word_and_flag_is_accepted(tmp_path):
    def shale(*words):
        return subprocess.run(
            [BINARY, *words], cwd=tmp_path, input="", capture_output=True, text=True, timeout=60, check=False
        )

    def offers(*words):
        found = shale("__complete", "admin", *words).stdout.split()
        assert len(found) == len(set(found)), words
        return found

    pending, count = [[word] for word in offers("")], 0
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        admin = ["admin", f"--address=127.0.0.1:{closed.getsockname()[1]}"]
        while pending:
            words = pending.pop()
            count += 1
            pending += [[*words, word] for word in offers(*words, "")]
            done = shale(*admin, *words)
            assert done.returncode != 2 or done.stderr.startswith("shale: missing "), done
            text = shale(*admin, *words, "--help").stdout
            flags = []
            for flag in set(offers(*words, "--")) - {"--help", "--address"}:
                is_switch = f"\n  {flag}  " in text
                flags += [flag] if is_switch else [flag, *(offers(*words, flag, "") or ["1"])[:1]]
            while "missing operand" in (error := shale(*admin, *words, *flags).stderr):
                words = [*words, "1"]
            assert not any(refusal in error for refusal in ("does not take", "no effect", "unknown", "too many")), error
    assert count > 150
