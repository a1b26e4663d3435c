"""Damage a data directory in the ways that accidents do.

Each accident returns what it did, or None if the directory has no file for it. `HARMLESS` ones destroy no entry, and
leave it clear where each belongs. After those and `DETECTABLE` ones, it is clear which entries are missing.
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from random import Random

from tests.datadir.real_directories import Directories

CLOSED = "0" + "[0-9]" * 15 + "-" + "[0-9]" * 16


class Accidents:
    def __init__(self, home: Path, made: Directories, chance: Random) -> None:
        self.home = home
        self.made = made
        self.chance = chance

    def _any(self, *patterns: str, among: list[Path] | None = None) -> Path | None:
        """A file that is not blank. The later segments and snapshots matter more, and are chosen more often."""
        home = self.chance.choice(among) if among else self.home
        pattern = self.chance.choice(patterns or [CLOSED, CLOSED, "open-*", "snapshot-*", "metadata?"])
        paths = [path for path in sorted(home.glob(pattern)) if path.read_bytes().strip(b"\0")]
        return self.chance.choice(paths + paths[-2:]) if paths else None

    def _offset(self, path: Path) -> int:
        size = len(path.read_bytes().rstrip(b"\0"))
        return self.chance.randrange(min(size, self.chance.choice([48, size, size, size])))

    def missing(self) -> str | None:
        if path := self._any():
            path.unlink()
        return path and f"rm {path.name}"

    def all_missing(self) -> str | None:
        pattern = self.chance.choice(["metadata?", "snapshot-*", "*.meta", "0*", "open-*"])
        for path in self.home.glob(pattern):
            path.unlink()
        return f"rm {pattern}"

    def cut(self) -> str | None:
        if path := self._any():
            os.truncate(path, self.chance.choice([0, self._offset(path), self._offset(path)]))
        return path and f"truncate -s {path.stat().st_size} {path.name}"

    def overwritten(self) -> str | None:
        """A byte changes, or a block becomes zeros. The metadata have no checksum that would show it."""
        if not (path := self._any(CLOSED, "open-*", "snapshot-*")):
            return None
        data, at = bytearray(path.read_bytes()), self._offset(path)
        new = self.chance.choice([bytes([data[at] ^ self.chance.randrange(1, 256)]), bytes(len(data[at : at + 4096]))])
        data[at : at + len(new)] = new
        path.write_bytes(data)
        return f"{len(new)} bytes of {path.name} overwritten at {at}"

    def extended(self) -> str | None:
        if path := self._any(CLOSED, "metadata?"):
            path.write_bytes(path.read_bytes() + bytes(self.chance.choice([1, 8, 4096])))
        return path and f"zeros after {path.name}"

    def renamed(self) -> str | None:
        if path := self._any():
            name = self.chance.choice(
                [f"{path.name}.bak", f"{path.name} (1)", f"corrupt-1766700000000000000-{path.name}"]
            )
            path.rename(self.home / name)
        return path and f"mv {path.name} {name}"

    def misnumbered(self) -> str | None:
        if not (path := self._any(CLOSED)):
            return None
        first, last = map(int, path.name.split("-"))
        name = f"{first:016}-{last + self.chance.choice([-2, -1, 1, 2]):016}"
        path.rename(self.home / name)
        return f"mv {path.name} {name}"

    def without_zeros(self) -> str | None:
        if path := self._any(CLOSED):
            path.rename(self.home / _without_zeros(path.name))
        return path and f"no zeros in the name {path.name}"

    def doubled(self) -> str | None:
        if not (path := self._any(CLOSED, "open-*[0-9]")):
            return None
        names = [f"{path.name}.bak", f"open-{self.chance.choice([0, 99])}"]
        name = self.chance.choice([*names, _without_zeros(path.name)])
        if name != path.name:
            shutil.copy(path, self.home / name)
        return f"cp {path.name} {name}"

    def unknown_file(self) -> str | None:
        name = self.chance.choice(["notes.txt", "2026-01", "20260101-20260102", "core"])
        (self.home / name).write_text("something else\n")
        return f"a file {name}"

    def _from(self, origin: str, *patterns: str) -> str | None:
        if path := self._any(*patterns, among=getattr(self.made, origin)):
            for one in path.parent.glob(f"{path.name.removesuffix('.meta')}*" if path.name[0] == "s" else path.name):
                shutil.copy(one, self.home)
        return path and f"{path.name} from {origin} {path.parent.name}"

    def older_file(self) -> str | None:
        return self._from("older")

    def file_of_another_node(self) -> str | None:
        return self._from("other")

    def closed_segment_from_elsewhere(self) -> str | None:
        return self._from(self.chance.choice(["older", "other"]), "0*")

    def second_daemon(self) -> str | None:
        return self._from("forks", "0*", "0*", "open-*")

    def whole_copy_on_top(self) -> str | None:
        origin = self.chance.choice(["older", "other", "forks"])
        source = self.chance.choice(getattr(self.made, origin))
        shutil.copytree(source, self.home, dirs_exist_ok=True)
        return f"all of {origin} {source.name} on top"


def _without_zeros(name: str) -> str:
    return "-".join(part.lstrip("0") for part in name.split("-"))


KINDS = [name for name in vars(Accidents) if not name.startswith("_")]
DETECTABLE = {"overwritten", "misnumbered"}
HARMLESS = {"extended", "without_zeros", "unknown_file", "closed_segment_from_elsewhere"}
