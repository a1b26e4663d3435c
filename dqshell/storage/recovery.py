"""Write a log that forms a new cluster: the log of a stopped node, and then an entry with new members.

dqlite's own recovery (raft_recover) gives this entry the term 1. A survivor whose log ends in a higher term then wins
the election, and removes the entry. Our entry gets a higher term than all entries and votes in the directory, so it
stays. Every member that is a voter by its own log votes for this node, and then receives the missing entries.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import takewhile

from .configuration import Configuration, StoredMember, encode_configuration
from .contents import read_contents
from .description import DataDirectory, Position
from .files import Folder
from .left_out import LogComparison
from .log import Segment
from .metadata import RaftMetadata, encode_metadata
from .names import INCOMPLETE, META, closed_name, segment_in
from .segments import COMMAND, CONFIGURATION, encode_segment

MOST_BYTES = 4096 - 40
"""The entry must fit into one disk block, with its headers."""


@dataclass(frozen=True)
class Kept:
    """A file `name` of the new log that is copied from the old file `source`.

    Either the whole file is copied, or only its first `size` bytes.
    """

    name: str
    source: str
    size: int | None = None


@dataclass(frozen=True)
class RecoveredLog:
    """All files of the new log: those that are `kept`, and the content of those that are `written`.

    `last`: the position of the new entry. `members`: those in it. `old`: the directory that it is made of.
    """

    kept: tuple[Kept, ...]
    written: dict[str, bytes]
    last: Position
    members: tuple[StoredMember, ...]
    old: DataDirectory


def recover_log(found: DataDirectory, members: Sequence[StoredMember], command: bytes = b"") -> RecoveredLog:
    """Add an entry that makes `members` the cluster, and then the `command`, if there is one (see segments.py). Open
    segments are closed, as a node does when it starts.

    A damaged log ends before the damage, and needs an undamaged snapshot, or none. Raises ValueError if one entry
    cannot contain all members, and OSError.
    """
    entry = encode_configuration(Configuration(tuple(members)))
    if len(entry) > MOST_BYTES:
        raise ValueError(f"{len(members)} members do not fit into one entry")
    kept, written = _closed_log(found)
    end = found.last.index
    old = found.metadata or RaftMetadata(0, 0, 0)
    term = max(found.last.term, old.term) + 1
    entries = [(term, CONFIGURATION, entry)]
    if command:
        entries.append((term, COMMAND, command))
    last = Position(term, end + len(entries))
    metadata = RaftMetadata(old.version + 1, term, 0)
    written[metadata.file] = encode_metadata(metadata)
    written[closed_name(end + 1, last.index)] = encode_segment(entries)
    for snapshot in found.snapshots:
        if snapshot.sound:
            kept += [Kept(name, name) for name in (snapshot.file, snapshot.file + META)]
    return RecoveredLog(tuple(kept), written, last, tuple(members), found)


def _closed_log(found: DataDirectory) -> tuple[list[Kept], dict[str, bytes]]:
    """The sound entries up to the last one, without a gap: segments to keep, and new ones made of parts of others."""
    damaged = {one.file for one in found.damage}
    kept: list[Kept] = []
    written: dict[str, bytes] = {}
    last = found.last.index
    # Go backwards, and stop at the first gap. `last` is the entry with which the next segment must end.
    for segment in reversed(found.segments):
        if segment.last < segment.first or segment.first > last:
            continue
        if segment.last < last:
            break
        first = segment.first
        if segment.file in damaged or segment.last > last:
            entries = _sound_entries(found.files, segment, last)
            first = last + 1 - len(entries)
            if entries:
                written[closed_name(first, last)] = encode_segment(entries)
        else:
            kept.append(Kept(closed_name(first, last), segment.file, None if segment.closed else segment.end))
        if first > segment.first:  # its earlier entries are damaged
            break
        last = first - 1
    return kept[::-1], written


def _sound_entries(files: Folder, segment: Segment, last: int) -> list[tuple[int, int, bytes]]:
    """The term, type and data of a segment's entries up to `last`, after the last damaged one."""
    items = read_contents(files, segment.file).items[segment.skipped :][: last - segment.first + 1]
    entries = [item.entry for item in takewhile(bool, reversed(items)) if item][::-1]
    with files.source(segment.file) as source:
        return [(entry.term, entry.type, source.read(entry.at, entry.size)) for entry in entries]


def find_flaw(log: RecoveredLog, new: DataDirectory) -> str:
    """Compare the `new` directory, read again, with the plan and with all old files. Returns the first difference, or
    "". Raises OSError."""
    old = log.old
    if new.damage:
        return f"{new.damage[0].file}: {new.damage[0].what}"
    if (new.last, new.members) != (log.last, log.members):
        return f"it ends with entry {new.last.index} instead of {log.last.index}"
    covered = new.snapshot.index if new.snapshot else 0
    for index in range(covered + 1, old.last.index + 1):
        if new.entries.get(index) != old.entries.get(index):
            return f"entry {index} differs"
    return _unannounced_loss(old, new, covered)


def _unannounced_loss(old: DataDirectory, new: DataDirectory, covered: int) -> str:
    """Read each old file by itself, however the log was chosen. The new log must lack just what was announced."""
    comparison = LogComparison({index: one for index, one in new.entries.items() if index <= old.last.index}, covered)
    announced = {one.file: one.transactions for one in old.left_out}
    placed = {one.file: one.first - one.skipped for one in old.segments if not one.closed}
    allowed = sum(old.lost.transactions.values()) + old.lost.unknown if old.lost else 0  # in all other files together
    for name in old.files.names():
        if name.startswith(INCOMPLETE):
            continue
        segment = segment_in(name)
        lacking = comparison.left_out(old.files, name, segment.first if segment else placed.get(name))
        if lacking is None or (name in announced and Counter(lacking.transactions) <= Counter(announced[name])):
            continue
        allowed -= sum(lacking.transactions.values())
        if allowed < 0:
            return f"it lacks {lacking.described()} of {name}, which was not announced"
    return ""
