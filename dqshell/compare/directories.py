"""Find out whether stopped nodes have the same data. Their logs give both at the same entry, so none can lag."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing

from ..datadir.data_places import DataPlace
from ..errors import ProgrammingError
from ..past.btree import free_pages
from ..past.changes import rows_at
from ..past.log import Log, open_log
from ..past.moment import Moment
from ..system.progress import ReportProgress
from .results import UNKNOWN, Compared, describe_difference


def compare_directories(
    places: Sequence[DataPlace], database: str | None, progress: ReportProgress
) -> Iterator[Compared]:
    """Compare the databases of stopped nodes as of the last entry that both have. Yields the result for each directory
    except the newest, with which they are compared. Raises Error."""
    with ExitStack() as stack:
        logs = [stack.enter_context(open_log(place)) for place in places]
        newest = max(logs, key=lambda log: (log.term, log.last))
        with closing(Moment(newest, newest.last)) as moment:
            names = sorted(name for name, pages in moment.databases.items() if pages.last)
        if database is not None and database not in names:
            advice = f"Its databases: {', '.join(names) or 'none'}."
            raise ProgrammingError(f"{newest.place.shown} has no database {database!r}", advice=advice)
        for name in names if database is None else [database]:
            for log in logs:
                if log is not newest:
                    progress(f"comparing {name} in {log.place.shown}")
                    yield _compare_logs(log, newest, name)


def _compare_logs(log: Log, newest: Log, database: str) -> Compared:
    result = Compared(database, log.place.shown, newest.place.shown)
    index = _last_common(log, newest)
    with closing(Moment(log, index, database)) as here, closing(Moment(newest, index, database)) as there:
        if not (index and here.is_complete and there.is_complete):
            result.state, result.problem = UNKNOWN, "the two have no entry in common at which both are complete"
            return result
        own, other = here.of(database), there.of(database)
        odd = [number for number in range(1, max(own.last, other.last) + 1) if own.read(number) != other.read(number)]
        free = set(free_pages(other.read)) if odd else ()
        if used := [number for number in odd if number not in free]:
            describe_difference(result, used, own, rows_at(there, database))
    return result


def _last_common(one: Log, other: Log) -> int:
    """The last entry that both logs have. Up to one with the same index and term, two logs are equal."""
    if one.term == other.term:
        return min(one.last, other.last)
    terms = {event.index: event.term for event in other.events}
    same = [event.index for event in one.events if terms.get(event.index) == event.term]
    return max(same, default=0)
