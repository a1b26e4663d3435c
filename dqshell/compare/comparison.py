"""Find out whether all nodes have the same data: running ones, while others write, and stopped ones.

Followers apply transactions a little later than the leader, and two copies are never made at the same moment. But nodes
write whole pages. So a page is right if both copies agree, or if the node writes it again between two copies. A page is
odd if it stays the same, and the leader never has it: then it differs, unless the node lags behind. A node that has
just started writes pages from its own log, which may be damaged. So we compare it again after it has applied that log.

Before a node is called different, it must show that it does not lag: see lag.py.
"""

from __future__ import annotations

import os
from array import array
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from itertools import zip_longest
from struct import error as struct_error
from time import monotonic

from ..cluster.target import Target
from ..copies.dump import Lags, NotSafe, fetch
from ..copies.followers import Followers
from ..datadir.data_places import DataPlace
from ..driver import SPARE, Connection, Listener
from ..driver.node.crashes import may_ask_another
from ..errors import Abandoned, DatabaseError, Error, Interrupted, NoLeader, ProgrammingError, TimedOut
from ..past.btree import free_pages
from ..past.changes import Change, RowChanges, rows_at
from ..past.log import Log, open_log
from ..past.moment import Moment, Pages
from ..past.schema import ROOT
from ..storage.damage import Damaged
from ..storage.header import page_count, page_size
from ..storage.pages import read_wal
from ..storage.source import ByteSource
from ..system.atomic_file import scratch_file
from ..system.interrupts import sleep
from ..system.progress import ReportProgress
from .lag import Signs, wait_for_mark

SAME, DIFFERS, BEHIND, UNKNOWN = "same", "differs", "behind", "unknown"

_PAUSE = 0.1  # seconds between two copies
_COPIES = 3  # of the node for each of the leader, whose time is worth more
_LOOKS = 5  # that confirm a difference; a page may alternate between two contents, and be copied at the wrong moments
_SCHEMA_VERSION = slice(40, 44)  # in the first page
_MOST = 1000  # pages whose rows are compared


@dataclass
class Compared:
    """The result for one node or directory, compared with `other`.

    pages    the number of pages that differ
    places   the tables and indexes that these belong to
    changes  the rows that differ: `before` as the other one has them, `after` as this one does
    problem  why the state is not SAME, if no page tells
    """

    database: str
    node: str
    other: str
    state: str = SAME
    pages: int = 0
    places: Sequence[str] = ()
    changes: Sequence[Change] = ()
    problem: str = ""


class _NodeCopy(Pages):
    """A node's copy of a database, in a temporary file.

    `hashes`: of each page, from page 1 on. It has none before the first `take`, and if there is no such database.
    """

    def __init__(self) -> None:
        super().__init__()
        self.hashes = array("q")

    def take(
        self,
        connection: Connection,
        database: str,
        progress: ReportProgress,
        leader_of: Target | None = None,
        begun: Callable[[], object] = bool,
        followers: Followers | None = None,
    ) -> None:
        """Make a new copy. The arguments are those of `fetch`, and it raises the same."""
        has_it = bool(self.hashes)
        self.hashes = array("q")
        self.clear()
        self.file.seek(0)
        with scratch_file() as wal:
            fetch(connection, database, self.file, wal, progress, leader_of, begun, has_it=has_it, followers=followers)
            try:
                self._read(ByteSource(self.file), ByteSource(wal))
            except Damaged as error:
                raise Error(f"the copy of the database cannot be read: {error.what}") from None

    def _read(self, main: ByteSource, wal: ByteSource) -> None:
        """Add the pages in the WAL to the file."""
        self.page_size = size = page_size(main.read(0, 512))
        for piece in main.pieces(0, main.size):
            self.hashes.extend([hash(piece[at : at + size]) for at in range(0, len(piece), size)])
        for number, page in read_wal(wal.pieces(0, wal.size), wal.size):
            self.hashes.extend([0] * (number - len(self.hashes)))
            self.hashes[number - 1] = hash(page)
            self.put(page, (number - 1) * size)
        del self.hashes[page_count(os.pread(self.file.fileno(), size, 0)) :]
        self._learn(1, len(self.hashes))


class Comparison:
    """Compares a database on running nodes. `connect`: connects to the leader. `readonly`: never write a mark."""

    def __init__(
        self,
        target: Target,
        database: str,
        connect: Callable[[], Connection],
        progress: ReportProgress,
        listener: Listener | None = None,
        readonly: bool = False,
    ) -> None:
        self._listener = listener or Listener()
        self._readonly = readonly
        self._followers = Followers(target, self._listener, readonly)
        self._target = target
        self._database = database
        self._connect = connect
        self._progress = progress
        self._leader = connect()
        self._first = self._leader.address

    def close(self) -> None:
        self._leader.close()

    def others(self) -> list[str]:
        """The addresses of all other nodes that have data."""
        return [one.address for one in self._leader.cluster() if one.role != SPARE and one.address != self._first]

    def compare(self, address: str) -> Compared:
        """Compare one of the others with the leader. If it leads by now, compare the first leader with it.

        A node that lags behind has `wait` seconds to catch up. Raises Error if the leader cannot be asked, or has no
        such database.
        """
        end = monotonic() + self._target.wait
        while True:
            if not self._leader.is_valid():
                self._leader.close()
                self._leader = self._connect()
            result = Compared(self._database, address, self._leader.address)
            if address == self._leader.address:
                result.node = self._first
            try:
                with closing(_NodeCopy()) as node, closing(_NodeCopy()) as leader:
                    was_ready = self._compare(result, node, leader, end)
                if result.state == SAME and not was_ready and monotonic() >= end:
                    result.state, result.problem = BEHIND, "it was still catching up"
                if was_ready or result.state != SAME:
                    return result
            except _NotCopied as error:
                result.state, result.problem = error.state, str(error)
                return result
            except (Interrupted, NoLeader, ProgrammingError):
                raise
            except DatabaseError as error:  # of the leader, which may have lost the leadership
                if monotonic() >= end or not may_ask_another(error):
                    raise
            sleep(_PAUSE)

    def _compare(self, result: Compared, node: _NodeCopy, leader: _NodeCopy, end: float) -> bool:
        """Fill in the result. Returns whether the node had a leader and the database from the beginning."""
        follows = self._copy_node(result.node, node, leader)
        was_ready = follows and bool(node.hashes)
        first = leader.hashes
        pages = enumerate(zip_longest(node.hashes, first), 1)
        odd = _without_free({number: page for number, (page, other) in pages if page != other}, leader)
        signs = Signs(node.hashes, first)
        confirmed, pause = 0, _PAUSE
        has_mark, no_mark = False, ""  # the node has applied a mark; why none can be written
        while odd or not follows:
            for at in range(_COPIES):
                sleep(pause)
                follows = self._copy_node(result.node, node, leader if at == _COPIES - 1 else None)
                pages_now = {number: _at(node.hashes, number) for number in odd}
                odd = {number: page for number, page in pages_now.items() if page in (None, odd[number])}
                if follows and not odd:
                    return was_ready
            odd = {number: page for number, page in odd.items() if _at(leader.hashes, number) != page}
            odd = _without_free(odd, leader)
            lasting = [number for number in odd if follows and _at(leader.hashes, number) == _at(first, number)]
            signs.see(node.hashes, leader.hashes)
            is_current = has_mark or signs.is_current
            confirmed += is_current
            left = end - monotonic()
            is_over = left <= 0 and not (is_current and lasting)
            is_suspect = bool(lasting) and (confirmed >= _LOOKS or (is_over and not signs.is_catching_up))
            if is_suspect and not has_mark and not no_mark:
                is_idle = leader.hashes == first
                try:
                    has_mark = self._has_mark(result.node, node, may_overwrite=1 not in odd)
                except _NoMark as error:
                    no_mark = str(error)
                if has_mark:  # it may have caught up only now, so look again
                    confirmed, pause = _LOOKS - 1 if is_idle else 0, _PAUSE
                    continue
                is_over = is_over or not no_mark
            if is_suspect and (has_mark or (no_mark and signs.fresh >= _LOOKS)):
                _describe(result, lasting, node, RowChanges(leader))
                break
            if is_suspect and no_mark and left <= 0:
                _describe(result, lasting, node, RowChanges(leader))
                _doubt(result, no_mark)
                break
            if is_over and (odd or not follows):
                result.state = BEHIND
                result.problem = "it lacks recent transactions" if follows else "it knows no leader"
                break
            pause = _PAUSE if is_current else min(2 * pause, max(left / _COPIES, _PAUSE))
        return was_ready

    def _has_mark(self, address: str, node: _NodeCopy, may_overwrite: bool) -> bool:
        """Write a mark, and return whether the node applies it in time. Raises _NoMark, _NotCopied."""

        def schema_version() -> int:
            self._copy_node(address, node, None)
            return int.from_bytes((node.read(1) or b"")[_SCHEMA_VERSION], "big")

        if self._readonly:
            raise _NoMark("this session is read-only, and writes no mark")
        try:
            reader = schema_version if may_overwrite else None
            wait_for_mark(address, self._database, self._target, self._listener, reader)
        except TimedOut:
            return False
        except Error as error:
            if isinstance(error, (Interrupted, Abandoned)) or not may_ask_another(error):
                raise
            raise _NoMark(error.message) from None
        return True

    def _copy_node(self, address: str, node: _NodeCopy, leader: _NodeCopy | None) -> bool:
        """Copy the database from a node, and from the leader at almost the same moment. Returns whether the node knows
        a leader. Raises _NotCopied."""
        with _errors_of_node():
            connection = self._target.network.connect(address)
        with connection:
            with _errors_of_node():
                follows = bool(connection.leader().address)

            def take() -> None:
                with _errors_of_node(), suppress(ProgrammingError):  # there is none
                    try:
                        node.take(connection, self._database, self._progress, followers=self._followers)
                    except NotSafe as error:
                        if follows or not error.is_passing:
                            raise

            if leader is None:
                take()
            else:
                leader.take(self._leader, self._database, self._progress, self._target, take)
        return follows


class _NotCopied(Exception):
    """A node did not send its copy."""

    state = UNKNOWN


class _Behind(_NotCopied):
    """A node lags too far behind to be asked for a copy."""

    state = BEHIND


class _NoMark(Exception):
    """No mark could be written."""


def _doubt(result: Compared, why: str) -> None:
    """Turn a difference into the result for a node that may only lag."""
    where = f" in {', '.join(result.places)}" if result.places else ""
    result.state, result.changes = UNKNOWN, ()
    result.problem = f"it has other data{where}, but may only lag: {why}. Compare again while others write"


@contextmanager
def _errors_of_node() -> Iterator[None]:
    """Tell them apart from those of the leader."""
    try:
        yield
    except (Interrupted, ProgrammingError):
        raise
    except Lags:
        raise _Behind("it lacks recent transactions") from None
    except Error as error:
        if not may_ask_another(error) or (isinstance(error, NotSafe) and not error.is_passing):
            raise  # it holds for all nodes
        raise _NotCopied(error.message) from None


def _at(hashes: Sequence[int], number: int) -> int | None:
    """The hash of a page; None if there is none."""
    return hashes[number - 1] if number <= len(hashes) else None


def _without_free(odd: dict[int, int | None], leader: _NodeCopy) -> dict[int, int | None]:
    """The same pages without those that nothing reads."""
    free = set(free_pages(leader.read)) if odd else ()
    return {number: page for number, page in odd.items() if number not in free}


def _describe(result: Compared, numbers: Sequence[int], own: Pages, other: RowChanges) -> None:
    """Add to the result that these pages differ, which tables and indexes they belong to, and which rows differ."""
    if isinstance(own, _NodeCopy) and not own.hashes:
        result.state, result.problem = DIFFERS, "it has no such database"
        return
    result.state, result.pages = DIFFERS, len(numbers)
    pages = {number: own.read(number) for number in numbers[:_MOST]}
    with closing(other):
        roots = dict.fromkeys(other.trees.root_of(number) for number in pages)
        found = [other.schema.by_root.get(root) for root in roots if root not in (0, ROOT)]
        places = [f"{one.kind} {one.name}" for one in found if one is not None]
        result.places = places + ["the schema"] * (ROOT in roots) + ["long values"] * (0 in roots)
        with suppress(Error, IndexError, ValueError, struct_error):  # the page is damaged
            result.changes = other.take({number: page for number, page in pages.items() if page})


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
            _describe(result, used, own, rows_at(there, database))
    return result


def _last_common(one: Log, other: Log) -> int:
    """The last entry that both logs have. Up to one with the same index and term, two logs are equal."""
    if one.term == other.term:
        return min(one.last, other.last)
    terms = {event.index: event.term for event in other.events}
    same = [event.index for event in one.events if terms.get(event.index) == event.term]
    return max(same, default=0)
