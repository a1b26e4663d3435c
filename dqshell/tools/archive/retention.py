"""Tell whether a node keeps its entries until the next run of `dqshell archive`, and remove what is older than --keep.

A node keeps only its newest entries. If these cover 10 minutes, then a run every 15 minutes leaves gaps in the archive.
The warning allows for twice the present load, so in this case it comes for any interval above 5 minutes.
"""

from __future__ import annotations

import logging

from ...data_directory.damage import entries
from ...data_directory.files import Folder
from ...wording import duration
from ..history.reach import reach_of, shown_time
from .store import ArchiveStore
from .summary import summarize_archive

_log = logging.getLogger(__name__)

_MAX_TRAILING_ENTRIES = 8192  # entries that a node keeps, unless its program sets fewer
_MIN_ENTRIES_FOR_RATE = 1024  # fewer entries say too little about how fast the log grows


def why_too_seldom(node: Folder, every: int | None, last: int, before: int | None) -> str:
    """Return a warning if the node, with twice its load, would remove entries before the next run; otherwise "".

    `every` is the number of seconds between runs, if that is known. `last` is the last entry of this run, and `before`
    that of the previous one.
    """
    reach = reach_of(node)
    if reach is None:
        return ""
    # The node has `count` entries, which were written within `seconds`.
    count = last - reach.first + 1
    seconds = reach.until - reach.begun
    if reach.first == 1:  # it has removed nothing yet, so we know only the most that it will keep
        if count < _MIN_ENTRIES_FOR_RATE:
            return ""
        if count < _MAX_TRAILING_ENTRIES:  # at the same rate, so many entries last longer
            seconds *= _MAX_TRAILING_ENTRIES / count
            count = _MAX_TRAILING_ENTRIES
    if every is not None and 2 * every > seconds:
        return (
            f"--every {every} is too long an interval, so the archive may get gaps. The node keeps its entries for "
            f"only about {duration(seconds)}"
        )
    if before is not None and 2 * (last - before) > count:
        return (
            f"archive more often, or the archive may get gaps. {last - before} entries were new in this run, and the "
            f"node keeps only about {count} entries"
        )
    return ""


def remove_old(store: ArchiveStore, oldest: float, keep: float) -> list[str]:
    """Remove what is before the time `oldest`, which is `keep` seconds ago.

    If anything went, returns notices of what went and what is left. Raises OSError.
    """
    before = summarize_archive(store.files).parts[0]
    if not store.remove_before(oldest):
        return []
    parts = summarize_archive(store.files).parts
    first = parts[0].base or parts[0].first
    _log.info("removed the entries before %d from the archive", first)
    since = parts[0].since
    gone = entries(min(before.base or before.first, first - 1), first - 1)
    removed = (
        f"removed the history that is older than {duration(keep)} from the archive ({gone}). The removed history "
        f"began at {shown_time(before.since)}"
    )
    if first == 1:
        removed = f"removed snapshots that are older than {duration(keep)} from the archive, but no entries"
    return [
        removed,
        f"the archive has kept {entries(first, parts[-1].last)}. Its history now reaches from {shown_time(since)} to "
        f"{shown_time(parts[-1].until)}",
    ]
