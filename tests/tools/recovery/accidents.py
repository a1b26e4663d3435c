"""Damage a data directory in the ways that accidents do.

Each accident returns what it did, or None if the directory has no file for it. `HARMLESS` ones destroy no entry, and
leave it clear where each belongs. After those and `DETECTABLE` ones, it is clear which entries are missing.
After `TRACEABLE` ones, all entries are still somewhere in the directory, so no loss may go unannounced.
"""

import os
import shutil
from pathlib import Path
from random import Random

from dqshell.data_directory.file_entries import read_contents
from dqshell.data_directory.folders import Folder
from dqshell.data_directory.segments import encode_frames, encode_segment, read_command
from tests.tools.recovery.real_directories import DATABASE, Directories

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

    def _last_segments(self) -> list[Path]:
        """The last one or two segments with entries, which people are told to move away."""
        opened = sorted(self.home.glob("open-*[0-9]"), key=lambda path: (len(path.name), path.name))
        paths = [path for path in (*sorted(self.home.glob(CLOSED)), *opened) if path.read_bytes().strip(b"\0")]
        return paths[-self.chance.choice([1, 1, 2]) :]

    def moved_into_a_subfolder(self) -> str | None:
        snapshot = sorted(self.home.glob("snapshot-*"), key=lambda path: int(path.name.split("-")[2]))[-2:]
        paths = self._last_segments() + self.chance.choice([[], [], snapshot])
        folder = self.home / self.chance.choice(["aside", "old/broken"])
        folder.mkdir(parents=True, exist_ok=True)
        for path in paths:
            path.rename(folder / path.name)
        return f"mv {' '.join(path.name for path in paths)} {folder.name}/"

    def end_renamed(self) -> str | None:
        pattern = self.chance.choice(["{name}.old", "broken-{name}", "_{name}_", "segment{number}"])
        paths = self._last_segments()
        for number, path in enumerate(paths):
            path.rename(self.home / pattern.format(name=path.name, number=number))
        return f"mv {' '.join(path.name for path in paths)} {pattern}"

    def end_only_in_a_copy(self) -> str | None:
        shutil.copytree(self.home, self.home / "saved", ignore=shutil.ignore_patterns("saved"), dirs_exist_ok=True)
        paths = self._last_segments()
        for path in paths:
            path.unlink()
        return f"cp * saved/; rm {' '.join(path.name for path in paths)}"

    def copy_in_a_subfolder(self) -> str | None:
        source = self.chance.choice([*self.made.older, *self.made.other, *self.made.newest[:1]])
        shutil.copytree(source, self.home / f"copy{source.name}", dirs_exist_ok=True)
        return f"all of {source.name} in a subfolder"

    def numbered_from_one(self) -> str | None:
        """A node got a snapshot, was killed, and numbered the entries after it from 1 on (canonical/raft#218)."""
        indexes = [int(path.name.split("-")[2]) for path in self.home.glob("snapshot-*.meta")]
        if not indexes:
            return None
        index = self.chance.choice(indexes)
        later = {number: entry for number, entry in self._entries().items() if number > index}
        if not later:
            return None
        for path in [*self.home.glob(CLOSED), *self.home.glob("open-*"), *self.home.glob("snapshot-*")]:
            if path.name.split("-")[2:3] != [str(index)]:
                path.unlink()
        (self.home / f"{1:016}-{len(later):016}").write_bytes(encode_segment(later.values()))
        return f"the {len(later)} entries after {index} are numbered from 1 on"

    def _entries(self) -> dict[int, tuple[int, int, bytes]]:
        """Term, type and data of the entries in all segments, by index."""
        entries, first = {}, 1
        for path in [*sorted(self.home.glob(CLOSED)), *sorted(self.home.glob("open-?"))]:
            if path.name[0] == "0":
                first = int(path.name[:16])
            data = path.read_bytes()
            for item in read_contents(Folder(str(self.home)), path.name).sound:
                entry = item.entry
                entries[first] = entry.term, entry.type, data[entry.at : entry.at + entry.size]
                first += 1
        return entries

    def wrong_pages(self) -> str | None:
        """Checksums are right, but a page is not. Nodes abort with an assertion on sizes, as in lxc/incus#665."""
        files = Folder(str(self.home))
        for path in self._last_segments()[-1:]:
            items = read_contents(files, path.name).sound
            if not (with_header := [item for item in items if item.header]):
                return None
            victim = self.chance.choice([with_header[-1], *with_header])
            with files.source(path.name) as source:
                entries = [(one.entry.term, one.entry.type, source.read(one.entry.at, one.entry.size)) for one in items]
                frames = read_command(source, victim.entry)
                assert frames
                pages = {number: frames.page(source, place) for place, number in enumerate(frames.numbers)}
            faults = {
                "another page size in the header": {**pages, 1: pages[1][:16] + b"\4\0" + pages[1][18:]},
                "too many pages in the header": {**pages, 1: pages[1][:28] + b"\0\0\1\0" + pages[1][32:]},
                "zeros for the first page": {**pages, 1: bytes(4096)},
                "short pages": {number: page[:512] for number, page in pages.items()},
            }
            fault = self.chance.choice(list(faults))
            entries[items.index(victim)] = *entries[items.index(victim)][:2], encode_frames(DATABASE, faults[fault])
            zeros = bytes(8192) if path.name.startswith("open-") else b""
            path.write_bytes(encode_segment(entries) + zeros)
            return f"{fault}, in {path.name}"
        return None

    def closed_up(self) -> str | None:
        """A segment was deleted, and the later ones were renamed to close the gap."""
        if not (path := self._any(CLOSED)):
            return None
        first, last = map(int, path.name.split("-"))
        path.unlink()
        for later in sorted(self.home.glob(CLOSED)):
            begin, end = (int(number) - (last + 1 - first) for number in later.name.split("-"))
            if begin >= first:
                later.rename(self.home / f"{begin:016}-{end:016}")
        return f"rm {path.name}, and the later ones renamed"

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
HARMLESS = {"extended", "without_zeros", "unknown_file", "closed_segment_from_elsewhere", "copy_in_a_subfolder"}
TRACEABLE = {"renamed", "moved_into_a_subfolder", "end_renamed", "end_only_in_a_copy", "numbered_from_one"}
