"""Tell whether a node keeps its entries until the next run of `dqshell archive`, and remove what is older than --keep.

A node keeps only its newest entries. If these cover 10 minutes, then a run every 15 minutes leaves gaps in the archive.
The warning allows for twice the present load, so in this case it comes for any interval above 5 minutes.
"""

from ...data_directory.damage import entries
from ...data_directory.folders import Folder
from ...node_data.replay.reach import reach_of, shown_time
from ...system.module_log import ModuleLog
from ...wording import duration
from .store import ArchiveStore
from .summary import summarize_archive

_log = ModuleLog(__name__)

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
    is_interval_too_long = every is not None and 2 * every > seconds
    were_too_many_new = before is not None and 2 * (last - before) > count
    if is_interval_too_long or were_too_many_new:
        return (
            f"archive more often, or the archive may get gaps. The node keeps only about {count} entries, which last "
            f"about {duration(seconds)}"
        )
    return ""


def remove_old(store: ArchiveStore, oldest: float, keep: float) -> str:
    """Remove what is before the time `oldest`, which is `keep` seconds ago.

    Returns a notice of what is left, or "" if nothing went. Raises OSError.
    """
    if not store.remove_before(oldest):
        return ""
    parts = summarize_archive(store.files).parts
    first = parts[0].base or parts[0].first
    _log.info("removed the entries before %d from the archive", first)
    return (
        f"removed what is older than {duration(keep)} from the archive. It has kept {entries(first, parts[-1].last)}, "
        f"from {shown_time(parts[0].since)} to {shown_time(parts[-1].until)}"
    )
