"""Find out whether stopped nodes have the same data. They are compared at the same log entry, so lag plays no part.

This is `dqshell compare` for data directories. If one log ends with entry 500 and the other with 520, both databases
are rebuilt as of entry 500, and compared page by page. Free pages do not count. Logs that have *parted*, because their
nodes went on as separate clusters after a recovery, are reported as different even if they agree up to that point.
"""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing

from ...data_directory.directory import read_directory
from ...errors import ProgrammingError
from ...node_data.inspection.parting import find_parting
from ...node_data.places.data_places import DataPlace
from ...node_data.replay.btree import free_pages
from ...node_data.replay.moment import Moment
from ...node_data.replay.timed_log import Log, open_log
from ...system.progress import ReportProgress
from ...wording import listed, plural
from ..history.changes import rows_at
from .results import DIFFERS, SAME, UNKNOWN, ComparisonResult, describe_difference


def compare_directories(
    places: Sequence[DataPlace], database: str | None, progress: ReportProgress
) -> Iterator[ComparisonResult]:
    """Compare the databases of stopped nodes as of the last entry that both have.

    Yields the result for each directory except the newest, with which they are compared. Raises Error.
    """
    with ExitStack() as stack:
        logs = [stack.enter_context(open_log(place)) for place in places]
        newest = max(logs, key=lambda log: (log.term, log.last))
        with closing(Moment(newest, newest.last)) as moment:
            names = sorted(name for name, pages in moment.databases.items() if pages.last)  # those that have any pages
        if not names and newest.loss:
            raise ProgrammingError(f"nothing can be compared, because the log in {newest.place.shown} is damaged")
        if database is not None and database not in names:
            advice = f"Its databases: {', '.join(names) or 'none'}."
            raise ProgrammingError(f"{newest.place.shown} has no database {database!r}", advice=advice)
        if database is not None:
            names = [database]
        for name in names:
            for log in logs:
                if log is not newest:
                    progress(f"comparing {name} in {log.place.shown}")
                    result = _compare_logs(log, newest, name)
                    # Look for a recovery only if the data differs, or if this log has entries that `newest` lacks.
                    is_suspect = result.state == DIFFERS or _last_common(log, newest) < log.last
                    if is_suspect and _have_parted(log, newest):
                        result.state, result.problem = DIFFERS, "their logs have parted at a recovery"
                        result.has_parted = True
                    elif result.state == SAME and (damage := _describe_damage([log, newest], name)):
                        result.state, result.problem = UNKNOWN, damage
                    elif result.state != UNKNOWN:
                        result.left_out = _describe_left_out(log, newest)
                    yield result


def _describe_damage(logs: Sequence[Log], database: str) -> str:
    """Say what damage keeps out of the comparison of two logs that agree in all else; "" if nothing."""
    losses = [
        f"{log.place.shown} is damaged, and lacks {listed(lacks)}" for log in logs if (lacks := log.lacks(database))
    ]
    return f"{'; '.join(losses)}. Up to entry {_last_common(*logs)}, both have the same data" if losses else ""


def _describe_left_out(log: Log, newest: Log) -> str:
    """Say why the comparison ends early; "" if both logs were compared to their ends."""
    index = _last_common(log, newest)
    if not (count := newest.last - index):
        return ""
    return (
        f"{log.place.shown} and {newest.place.shown} were compared only up to entry {index}. {log.place.shown} lacks "
        f"{count:,} later {plural(count, 'entry', 'entries')} that {newest.place.shown} has"
    )


def _have_parted(log: Log, other: Log) -> bool:
    """Whether they are two clusters since a recovery, so that their last common entry says nothing about their data."""
    parting = find_parting(read_directory(log.place.files), read_directory(other.place.files))
    return parting is not None and parting.is_certain


def _compare_logs(log: Log, newest: Log, database: str) -> ComparisonResult:
    """Compare one database as of the last entry that both logs have.

    A `Moment` is the state after an entry. It is complete if the log and its snapshots tell all of its pages.
    """
    result = ComparisonResult(database, log.place.shown, newest.place.shown)
    index = _last_common(log, newest)
    with closing(Moment(log, index, database)) as own_moment, closing(Moment(newest, index, database)) as other_moment:
        if not (index and own_moment.is_complete and other_moment.is_complete):
            result.state = UNKNOWN
            result.problem = (
                f"its log and that of {newest.place.shown} have no entry in common at which both databases can be "
                "rebuilt"
            )
            if damaged := [one.place.shown for one in (log, newest) if one.damage]:
                result.problem += f". There are damaged files in {listed(damaged)}"
            return result
        own, other = own_moment.of(database), other_moment.of(database)
        numbers = range(1, max(own.last, other.last) + 1)
        differing = [number for number in numbers if own.read(number) != other.read(number)]
        if not differing:
            return result
        free = set(free_pages(other.read))  # nothing reads these, so their content does not matter
        if used := [number for number in differing if number not in free]:
            describe_difference(result, used, own, rows_at(other_moment, database))
    return result


def _last_common(log: Log, other: Log) -> int:
    """The last entry that both logs have. Up to one with the same index and term, two logs are equal."""
    if log.term == other.term:  # both end with entries of the same leader, so the shorter is a part of the longer
        return min(log.last, other.last)
    terms = {event.index: event.term for event in other.events}
    same = [event.index for event in log.events if terms.get(event.index) == event.term]
    return max(same, default=0)
