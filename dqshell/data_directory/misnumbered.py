"""Recognise closed segments whose names have the wrong indexes.

A node that receives a snapshot deletes its closed segments. If it was killed soon after, libraft before July 2021 named
the open ones as if they began with entry 1 (canonical/raft#218). By these names, the snapshot has their entries. In
fact, they follow it.

For example, after a snapshot up to entry 500, the entries 501 to 520 end up in a segment named 1-20. Whoever trusts
that name skips these 20 entries. Two signs give such a segment away:

    it writes a header of a database that is newer than the one in the snapshot (see `is_older` in header.py)
    its "entry 1" is not the list of members in term 1, with which every log begins

`read_directory` reports such segments as damage, and reads the log without them.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from .chain import Chain, chain
from .damage import Damaged, FileFinding
from .directory_content import Snapshot
from .file_entries import ReadEntry, read_contents
from .folders import Folder
from .header import is_older
from .names import ClosedSegment, closed_name, runs
from .segments import CONFIGURATION, FIRST_BATCH_OFFSET, Entry, read_batch


def find_misnumbered(files: Folder, chosen: Chain, snapshot: Snapshot) -> list[FileFinding]:
    """A finding for each segment that is named as if it came before the snapshot, but comes after it.

    `chosen.used` are the segments of the log, and `chosen.older` those before a gap that the snapshot covers. They are
    judged by runs, which are series of segments without a gap. For a misnumbered run:

    - Usually, only the segments whose names begin within the snapshot are reported (`named_before`).
    - All segments are reported if the whole run comes after the snapshot (`is_all_later`). The signs are that its
      "entry 1" cannot be the first of a log, and that none of its headers is older than the snapshot's.
    - If, in addition, its terms are at least that of the snapshot, the run is taken to begin right after the snapshot
      (`is_placed`). That gives each segment its proper name.
    """
    findings = []
    for run in runs([*chosen.older, *chosen.used]):
        # Usually, the run reaches the snapshot's end, and any entry 1 in it is genuine. Then it is not examined.
        if run[-1].last >= snapshot.index and (run[0].first > 1 or _begins_a_log(files, run[0])):
            continue
        named_before = [segment for segment in run if segment.first <= snapshot.index]
        items = [item for segment in named_before for item in _items_of(files, segment)]
        if not is_misnumbered(items, run[0].first, snapshot):
            continue
        is_all_later = _has_false_start(items, run[0].first) and not _has_older_pages(items, snapshot)
        is_placed = is_all_later and all(item.entry.term >= snapshot.term for item in items if item)
        findings += [_finding(one, snapshot, is_placed=is_placed) for one in (run if is_all_later else named_before)]
    return findings


def is_misnumbered(items: Sequence[ReadEntry | None], first: int, snapshot: Snapshot) -> bool:
    """Whether entries that are numbered from `first` on seem to be in the snapshot, but are not.

    The proof is an entry that writes a newer header than the snapshot has. A weaker sign is an "entry 1" that cannot be
    the first of a log. That sign is ignored if an entry writes an older header than the snapshot has, because such an
    entry does come before the snapshot.
    """
    covered = items[: max(snapshot.index + 1 - first, 0)]
    if any(is_older(in_snapshot, written) for written, in_snapshot in _headers(covered, snapshot)):
        return True
    return _has_false_start(covered, first) and not _has_older_pages(covered, snapshot)


def chain_without(files: Folder, covered: int, misnumbered: Sequence[FileFinding]) -> Chain:
    """Choose the segments of the log again, without the misnumbered ones. `covered` is the snapshot's last entry.

    An open segment is `unplaced` if the indexes of its entries are unknown.
    """
    chosen = chain(files, covered, without={finding.file for finding in misnumbered})
    if chosen.used or chosen.cut_off:  # other closed segments remain, before or after a gap
        return chosen
    # The open segments follow the misnumbered ones, and not the snapshot.
    unplaced = [name for name in chosen.opened if read_contents(files, name).items]
    return replace(chosen, opened=(), unplaced=[*chosen.unplaced, *unplaced])


def _is_first_entry(entry: Entry) -> bool:
    """Whether an entry is like the first one of every log: the members, in term 1."""
    return (entry.type, entry.term) == (CONFIGURATION, 1)


def _begins_a_log(files: Folder, segment: ClosedSegment) -> bool:
    """Whether a segment begins with the first entry of a log; True if it cannot be read."""
    with suppress(Damaged, OSError), files.source(segment.file) as source:
        return _is_first_entry(next(read_batch(source, FIRST_BATCH_OFFSET).entries(1)))
    return True


def _has_false_start(items: Sequence[ReadEntry | None], first: int) -> bool:
    """Whether the entries are numbered from 1 on, although the first of them cannot be the first of a log."""
    return first == 1 and any(item and not _is_first_entry(item.entry) for item in items[:1])


def _has_older_pages(items: Sequence[ReadEntry | None], snapshot: Snapshot) -> bool:
    """Whether one of these entries writes a header that is older than that of its database in the snapshot."""
    return any(is_older(written, in_snapshot) for written, in_snapshot in _headers(items, snapshot))


def _headers(items: Sequence[ReadEntry | None], snapshot: Snapshot) -> list[tuple[bytes, bytes]]:
    """Pair each header of a database that these entries write with the header of that database in the snapshot."""
    return [(item.header, snapshot.headers.get(item.database or "", b"")) for item in items if item and item.header]


def _items_of(files: Folder, segment: ClosedSegment) -> list[ReadEntry | None]:
    """The entries of a closed segment, or of the part of its file that it stands for; None for a damaged one."""
    return read_contents(files, segment.file).items[segment.skipped :][: segment.last + 1 - segment.first]


def _finding(segment: ClosedSegment, snapshot: Snapshot, *, is_placed: bool) -> FileFinding:
    """The finding for a misnumbered segment. `is_placed`: its run begins right after the snapshot."""
    what = (
        "the file's name has the wrong entry numbers. The changes in the file are really newer than the snapshot, "
        f"which ends at entry {snapshot.index}"
    )
    proper_name = ""
    if is_placed:
        proper_name = closed_name(snapshot.index + segment.first, snapshot.index + segment.last)
    return FileFinding(segment.file, "misnumbered", what, proper_name=proper_name)
