"""Write a log that forms a new cluster: the log of a stopped node, and then an entry with new members.

A cluster that has lost its majority cannot commit a change of its members. So `recover` appends that entry to the log
of a stopped node by itself. This module plans the files and verifies them; tools/recovery/recover_directory.py writes
them.

    entry 200    term 7            the last entry of the old log
    entry 201    term 1,000,007    the new members, with this node as the only voter

dqlite's own recovery (raft_recover) gives this entry the term 1. Another surviving node, whose log ends in a higher
term, then wins the election, and removes the entry. Our entry gets a higher term than all entries and votes in the
directory, so it stays. Every member that is a voter by its own log votes for this node, and then receives the missing
entries.

The term must also be far above any that the other members have reached without this node. Raft assumes that two entries
with the same term and index are equal. If the terms met, the leader of those members would append its entries to ours,
and so mix the pages of two databases. TERM_STEP is the distance that we keep.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import takewhile

from .configuration import RaftConfiguration, StoredMember, encode_configuration
from .directory_content import DataDirectory, LogPosition
from .file_entries import read_contents
from .folders import Folder
from .left_out import LogComparison
from .log import Segment
from .metadata import TERM_STEP, RaftMetadata, encode_metadata
from .names import INCOMPLETE, META, closed_name, segment_in
from .segments import COMMAND, CONFIGURATION, encode_segment

MAX_ENTRY_BYTES = 4096 - 40  # a segment with one entry has 40 bytes of headers
"""The entry must fit into one disk block, with its headers."""


@dataclass(frozen=True)
class KeptFile:
    """A file of the new log that is copied from the old directory."""

    name: str  # in the new directory
    source: str  # its name in the old one
    size: int | None = None  # how many of its bytes are copied; None for all


@dataclass(frozen=True)
class RecoveredLog:
    """The plan for all files of the new log."""

    kept: tuple[KeptFile, ...]  # the files that are copied
    written: dict[str, bytes]  # the content of the others, by name
    last: LogPosition  # the position of the last new entry
    members: tuple[StoredMember, ...]  # those of the new cluster
    old: DataDirectory  # the directory that it is made of


def recover_log(directory: DataDirectory, members: Sequence[StoredMember], command: bytes = b"") -> RecoveredLog:
    """Plan the old log with one more entry, which makes `members` the cluster.

    `command` is the data of a further entry that changes a database (see segments.py), or empty. Open segments are
    closed, as a node does when it starts. A damaged log is cut off before the damage. If the log needs a snapshot, that
    must be sound. Raises ValueError if one entry cannot contain all members, and OSError.
    """
    entry = encode_configuration(RaftConfiguration(tuple(members)))
    if len(entry) > MAX_ENTRY_BYTES:
        raise ValueError(f"{len(members)} members do not fit into one entry")
    kept, written = _closed_log(directory)
    end = directory.last.index
    old = directory.metadata or RaftMetadata(0, 0, 0)
    term = max(directory.last.term, old.term) + TERM_STEP
    entries = [(term, CONFIGURATION, entry)]
    if command:
        entries.append((term, COMMAND, command))
    last = LogPosition(term, end + len(entries))
    metadata = RaftMetadata(version=old.version + 1, term=term, vote=0)
    written[metadata.file] = encode_metadata(metadata)
    written[closed_name(end + 1, last.index)] = encode_segment(entries)
    for snapshot in directory.snapshots:
        if snapshot.sound:
            kept += [KeptFile(name, name) for name in (snapshot.file, snapshot.file + META)]
    return RecoveredLog(tuple(kept), written, last, tuple(members), directory)


def _closed_log(directory: DataDirectory) -> tuple[list[KeptFile], dict[str, bytes]]:
    """The longest run of sound entries that ends with the last readable one, as closed segments.

    Returns the files that can be copied, and the content of the files that must be written anew because only a part of
    a segment is used. `segment.end` is the offset at which a segment's entries end in its file.
    """
    damaged = {finding.file for finding in directory.damage}
    kept: list[KeptFile] = []
    written: dict[str, bytes] = {}
    last = directory.last.index
    # Go backwards, and stop at the first gap. `last` is the entry with which the next segment must end.
    for segment in reversed(directory.segments):
        if segment.last < segment.first or segment.first > last:  # it is empty, or begins after `last`
            continue
        if segment.last < last:
            break
        first = segment.first
        if segment.file in damaged or segment.last > last:
            entries = _sound_entries(directory.files, segment, last)
            first = last + 1 - len(entries)
            if entries:
                written[closed_name(first, last)] = encode_segment(entries)
        else:
            size = None if segment.closed else segment.end  # a closed segment must not end with zeros
            kept.append(KeptFile(closed_name(first, last), segment.file, size))
        if first > segment.first:  # its earlier entries are damaged
            break
        last = first - 1
    return kept[::-1], written


def _sound_entries(files: Folder, segment: Segment, last: int) -> list[tuple[int, int, bytes]]:
    """The term, type and data of a segment's entries, from after its last damaged entry up to the entry `last`.

    The first `segment.skipped` items of the file belong to an earlier segment. The item of a damaged entry is None.
    """
    items = read_contents(files, segment.file).items[segment.skipped :][: last - segment.first + 1]
    entries = [item.entry for item in takewhile(bool, reversed(items)) if item][::-1]
    with files.source(segment.file) as source:
        return [(entry.term, entry.type, source.read(entry.at, entry.size)) for entry in entries]


def find_flaw(log: RecoveredLog, new: DataDirectory) -> str:
    """Verify the `new` directory, which was read again after it was written. Raises OSError.

    It is compared with the plan, and with all old files. Returns the first difference, or "".
    """
    old = log.old
    for finding in new.damage:
        if "/" not in finding.file:  # subfolders are kept as they are, so their damage is no flaw of the copy
            return f"{finding.file}: {finding.what}"
    if (new.last, new.members) != (log.last, log.members):
        return f"it ends with entry {new.last.index} instead of {log.last.index}"
    for index in range(new.covered + 1, old.last.index + 1):
        if new.entries.get(index) != old.entries.get(index):
            return f"entry {index} differs"
    return _unannounced_loss(old, new)


def _unannounced_loss(old: DataDirectory, new: DataDirectory) -> str:
    """Say which transactions of an old file the new log lacks, beyond the losses that the user was told of; or "".

    Each old file is read by itself, so this check does not depend on how the segments of the log were chosen. The user
    was told of `old.left_out`, the transactions in files that are no part of the log, and of `old.lost`, those from the
    first damaged entry on.

    `old_entries` has those entries of the old log that the new directory keeps. `comparison.left_out` returns the
    transactions of a file that are not among them, or None.
    """
    old_entries = {index: entry for index, entry in new.entries.items() if index <= old.last.index}
    old_entries |= {index: entry for index, entry in old.entries.items() if index <= new.covered}  # in the snapshot
    comparison = LogComparison(old_entries, new.snapshot)
    announced = {left_out.file: left_out.transactions for left_out in old.left_out}
    # The name of an open segment does not tell the index of its first entry.
    placed = {segment.file: segment.first - segment.skipped for segment in old.segments if not segment.closed}
    allowed = 0  # transactions that may be missing from all other files together
    if old.lost:
        allowed = sum(old.lost.transactions.values()) + old.lost.unknown
    for name in old.files.names():
        if name.startswith(INCOMPLETE):
            continue
        segment = segment_in(name)
        first = placed.get(name)
        if segment:
            first = segment.first
        lacking = comparison.left_out(old.files, name, first)
        if lacking is None:
            continue
        if name in announced and Counter(lacking.transactions) <= Counter(announced[name]):
            continue
        allowed -= sum(lacking.transactions.values())
        if allowed < 0:
            return f"it lacks {lacking.described()} of {name}, which was not announced"
    return ""
