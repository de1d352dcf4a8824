"""Counts what a server executes, under callgrind and with its periodic work suspended."""

import collections
import dataclasses
import pathlib
import re
import subprocess

from cost import ROOT, harness

OPTIONS = "--tool=callgrind --instr-atstart=no --max-stackframe=200000 --collect-systime=yes --compress-strings=no"
# Callgrind counts an instruction for each byte of `rep stosb` and `rep movsb`, which would hide all other changes.
TUNABLES = "glibc.cpu.x86_rep_stosb_threshold=0x10000000:glibc.cpu.x86_rep_movsb_threshold=0x10000000"


@dataclasses.dataclass
class Profile:
    instructions: int
    calls: collections.Counter[tuple[str, str]]  # by caller and callee
    system_calls: collections.Counter[str]  # by function


def read_profile(path: pathlib.Path) -> Profile:
    """See "Callgrind Format Specification" in the manual of Valgrind."""
    profile = Profile(0, collections.Counter(), collections.Counter())
    names = {}
    lines = iter(path.read_text().splitlines())
    for line in lines:
        kind, _, value = line.partition("=")
        if kind in ("fn", "cfn"):
            names[kind] = value.split("'")[0]  # without the depth of recursion
        elif kind == "calls":
            next(lines)  # the cost of the callee, which has its own lines
            profile.calls[names["fn"], names["cfn"]] += int(value.split()[0])
        elif costs := re.match(r"[-+*\d]+ (\d+) ?(\d*)", line):
            profile.instructions += int(costs[1])
            profile.system_calls[names["fn"]] += int(costs[2] or 0)
    return profile


class Callgrind:
    """Wraps the next start of `server`. The profiles stay in `folder`, numbered from 1."""

    def __init__(self, server: harness.Server, folder: pathlib.Path) -> None:
        self.server, self.folder, self.dump_count = server, folder, 0
        self.switch, self.pipes = folder / "switch", f"--vgdb-prefix={folder}/vgdb"
        self.switch.write_text("0")
        server.wrapper = ["valgrind", *OPTIONS.split(), self.pipes, f"--callgrind-out-file={folder}/profile"]
        server.environment = {
            "SLOW_CLOCK": str(self.switch),
            "LD_PRELOAD": f"{ROOT}/build/release/tests/bench/libslow_clock.so",
            "GLIBC_TUNABLES": TUNABLES,
        }

    def _control(self, *words: str) -> None:
        command = ["vgdb", self.pipes, "--max-invoke-ms=10", f"--pid={self.server.pid}", *words]
        subprocess.run(command, check=True, capture_output=True, timeout=120)

    def begin(self) -> None:
        """Slows the server's clock, and starts counting."""
        with self.switch.open("r+") as file:
            file.write("1")
        self._control("instrumentation", "on")

    def zero(self) -> None:
        self._control("zero")

    def dump(self) -> Profile:
        """What was counted since the last call of this or of `zero`."""
        self._control("dump")
        self.dump_count += 1
        return read_profile(self.folder / f"profile.{self.dump_count}")
