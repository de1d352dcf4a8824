"""Remember which mutants were caught, so that `--changed` can leave them out.

An entry is valid while the mutant, the file that it changes and the sources of its test program are the same. A change
elsewhere can also let a mutant survive, so `./dev soak` runs all. Entries are kept in the user's cache directory.
"""

import contextlib
import hashlib
import json
import os
import pathlib
from collections.abc import Sequence


class MutantCache:
    def __init__(self, sources: pathlib.Path, build: pathlib.Path) -> None:
        self.sources = sources
        self.commands = json.loads((build / "compile_commands.json").read_text(encoding="utf-8"))
        self.folder = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "shale/mutants")

    def _entry(self, mutant: object, path: str | pathlib.Path, test: Sequence[str]) -> pathlib.Path:
        test_files = sorted(one["file"] for one in self.commands if f"CMakeFiles/{test[0]}.dir/" in one["command"])
        assert test_files, f"there is no test program {test[0]}"
        test_files += [self.sources / word for word in test if word.endswith(".py")]
        digest = hashlib.sha256(repr((mutant, tuple(test))).encode())
        for file in (self.sources / path, *map(pathlib.Path, test_files)):
            digest.update(file.read_bytes())
        return self.folder / digest.hexdigest()

    def was_caught(self, mutant: object, path: str | pathlib.Path, test: Sequence[str]) -> bool:
        return self._entry(mutant, path, test).exists()

    def record(self, mutant: object, path: str | pathlib.Path, test: Sequence[str], caught: bool) -> None:
        entry = self._entry(mutant, path, test)
        entry.unlink(missing_ok=True)
        if caught:
            with contextlib.suppress(OSError):  # without a writable cache, the next run is only slower
                self.folder.mkdir(parents=True, exist_ok=True)
                entry.touch()
