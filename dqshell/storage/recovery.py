"""Write a log that forms a new cluster: the log of a stopped node, and then an entry with new members.

dqlite's own recovery (raft_recover) gives this entry the term 1. A survivor whose log ends in a higher term then wins
the election, and removes the entry. Our entry gets a higher term than all entries and votes in the directory, so it
stays. Every member that is a voter by its own log votes for this node, and then receives the missing entries.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from .configuration import Configuration, StoredMember, encode_configuration
from .damage import Damaged
from .directory import DataDirectory, Position
from .files import Folder
from .log import Segment
from .metadata import RaftMetadata, encode_metadata
from .names import META
from .segments import COMMAND, CONFIGURATION, FIRST_BATCH, DamagedBatch, encode_segment, read_batch

MOST_BYTES = 4096 - 40
"""The entry must fit into one disk block, with its headers."""


@dataclass(frozen=True)
class Kept:
    """A file `name` of the new log that is copied from the old file `source`.

    Either the whole file is copied, or only a `part` of a segment: its first FIRST_BATCH bytes, and a range of offsets.
    """

    name: str
    source: str
    part: tuple[int, int] | None = None


@dataclass(frozen=True)
class RecoveredLog:
    """All files of the new log: those that are `kept`, and the content of those that are `written`.

    `last`: the position of the new entry. `members`: those in it.
    """

    kept: tuple[Kept, ...]
    written: dict[str, bytes]
    last: Position
    members: tuple[StoredMember, ...]


def recover_log(found: DataDirectory, members: Sequence[StoredMember], command: bytes = b"") -> RecoveredLog:
    """Add an entry that makes `members` the cluster, and then the `command`, if there is one (see segments.py). Open
    segments are closed, as a node does when it starts.

    A damaged log ends before the damage, and needs an undamaged snapshot, or none. Raises ValueError if one entry
    cannot contain all members, and OSError.
    """
    entry = encode_configuration(Configuration(tuple(members)))
    if len(entry) > MOST_BYTES:
        raise ValueError(f"{len(members)} members do not fit into one entry")
    covered = found.snapshot.index if found.snapshot else 0
    kept = _closed_log(found, covered)
    end = int(kept[-1].name.rpartition("-")[2]) if kept else covered
    voted = found.metadata.term if found.metadata else 0
    term = max(found.last.term, voted) + 1
    entries = [(term, CONFIGURATION, entry)] + [(term, COMMAND, command)] * bool(command)
    last = Position(term, end + len(entries))
    metadata = RaftMetadata(found.metadata.version + 1 if found.metadata else 1, last.term, 0)
    segment = f"{end + 1:016}-{last.index:016}"
    written = {metadata.file: encode_metadata(metadata), segment: encode_segment(entries)}
    for snapshot in found.snapshots:
        if snapshot.sound:
            kept += [Kept(name, name) for name in (snapshot.file, snapshot.file + META)]
    return RecoveredLog(tuple(kept), written, last, tuple(members))


def _closed_log(found: DataDirectory, covered: int) -> list[Kept]:
    """The undamaged segments up to the last entry, without a gap. `covered`: see Chain."""
    damaged = {one.file for one in found.damage}
    run: list[Kept] = []
    last = found.last.index
    for segment in reversed(found.segments):
        if segment.last < segment.first or segment.first > last:
            continue
        part = None if segment.closed else (FIRST_BATCH, segment.end)
        first, end = segment.first, segment.last
        if segment.file in damaged or end > last:
            first, end, part = _sound_part(found.files, segment, last)
        if first > end or ((run or end < covered) and end != last):
            break
        run.append(Kept(f"{first:016}-{end:016}", segment.file, part))
        last = first - 1
        if first > segment.first:
            break
    return run[::-1]


def _sound_part(files: Folder, segment: Segment, last: int) -> tuple[int, int, tuple[int, int]]:
    """The last undamaged batches of a damaged segment, with entries up to `last`.

    Returns their first and last entry, and their range of bytes.
    """
    begin = end = FIRST_BATCH
    first = index = segment.first
    with files.source(segment.file) as source:
        while end < source.size:
            try:
                batch = read_batch(source, end)
                is_sound = True
            except DamagedBatch as error:
                batch, is_sound = error.batch, False
            except Damaged:
                break
            if index + batch.count - 1 > last:
                break
            index, end = index + batch.count, batch.end
            if not is_sound:
                first, begin = index, end
    return first, index - 1, (begin, end)
