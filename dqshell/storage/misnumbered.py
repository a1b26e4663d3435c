"""Recognise closed segments whose names have the wrong indexes.

A node that receives a snapshot deletes its closed segments. If it was killed soon after, libraft before July 2021 named
the open ones as if they began with entry 1 (canonical/raft#218). By these names, the snapshot has their entries. In
fact, they follow it.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from .chain import Chain, chain
from .contents import Item, read_contents
from .damage import Damaged, Finding
from .description import Snapshot
from .files import Folder
from .header import is_older
from .names import ClosedSegment, closed_name, runs
from .segments import CONFIGURATION, FIRST_BATCH, read_batch


def find_misnumbered(files: Folder, chosen: Chain, snapshot: Snapshot) -> list[Finding]:
    """A finding for each segment that is named as if it came before the snapshot, but comes after it."""
    findings = []
    for run in runs([*chosen.older, *chosen.used]):
        has_false_start = run[0].first == 1 and not _begins_a_log(files, run[0])
        if not has_false_start and run[-1].last >= snapshot.index:  # the usual case, in which nothing more is read
            continue
        items = _named_as_covered(files, run, snapshot)
        headers = [(item.header, snapshot.headers.get(item.database or "", b"")) for item in items if item.header]
        has_older = any(is_older(own, other) for own, other in headers)
        has_newer = any(is_older(other, own) for own, other in headers)
        is_all_later = has_false_start and not has_older
        if not (is_all_later or has_newer):
            continue
        follows_snapshot = is_all_later and all(item.entry.term >= snapshot.term for item in items)
        for segment in run:
            if segment.first > snapshot.index and not is_all_later:  # nothing speaks against its name
                break
            findings.append(_finding(segment, snapshot, is_placed=follows_snapshot))
    return findings


def chain_without(files: Folder, covered: int, misnumbered: Sequence[Finding]) -> Chain:
    """Choose the segments of the log among the others."""
    chosen = chain(files, covered, without={finding.file for finding in misnumbered})
    if chosen.used or chosen.cut_off:
        return chosen
    # The open segments follow the misnumbered ones, and not the snapshot.
    adrift = [name for name in chosen.opened if read_contents(files, name).items]
    return replace(chosen, opened=(), adrift=[*chosen.adrift, *adrift])


def _begins_a_log(files: Folder, segment: ClosedSegment) -> bool:
    """Whether a segment begins as every log does, with the members in term 1; True if it cannot be read."""
    with suppress(Damaged, OSError), files.source(segment.file) as source:
        entry = next(read_batch(source, FIRST_BATCH).entries(1))
        return (entry.type, entry.term) == (CONFIGURATION, 1)
    return True


def _named_as_covered(files: Folder, run: Sequence[ClosedSegment], snapshot: Snapshot) -> list[Item]:
    """The sound entries that the snapshot has, if the names of their segments are right."""
    items: list[Item] = []
    for segment in run:
        if segment.first <= snapshot.index:
            count = snapshot.index + 1 - segment.first + segment.skipped
            items += filter(None, read_contents(files, segment.file).items[:count])
    return items


def _finding(segment: ClosedSegment, snapshot: Snapshot, *, is_placed: bool) -> Finding:
    """`is_placed`: the run of the segment begins right after the snapshot."""
    what = f"the numbers in its name are wrong: it has later changes than the snapshot up to entry {snapshot.index}"
    proper_name = ""
    if is_placed:
        proper_name = closed_name(snapshot.index + segment.first, snapshot.index + segment.last)
    return Finding(segment.file, "misnumbered", what, proper_name=proper_name)
