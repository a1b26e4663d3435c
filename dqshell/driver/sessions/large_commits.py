"""Keep a large commit that loses its leader from damaging that node, or mark the node (KEEPS_LOST_COMMITS).

The commit that brings the WAL to 1,000 pages is in danger. No client sees the WAL, so for a commit of N pages the
chance is N in 1,000. Nothing is done about small ones. A check in the same request as the COMMIT lets them through, and
stops a large one, whose transaction stays open. That one is then committed like this:

    1. A second connection begins to read. That keeps the commit out of the node's database until it is replicated.
    2. The node is marked as COMMITTING (see restart_marker.py).
    3. The COMMIT is sent. If the node may have kept it all the same, the mark stays, and the user is warned.
    4. The reader has also prevented the checkpoint after the commit. A write that changes nothing makes up for it.

Between the steps 3 and 4, the WAL must not be so large that it ends the node (DIES_OF_READERS). No request shows how
many pages a transaction has changed. There are two certain limits: the size of the database, and its growth if the
transaction has only added pages. A commit without such a limit gets no reader, and only the mark. So does VACUUM.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple, Protocol, TypeVar

from ...errors import (
    DatabaseError,
    Error,
    LeadershipLost,
    NotApplied,
    OutcomeUnknown,
    ProgrammingError,
    Refused,
    RowsYielded,
    StoppedByServer,
    TimedOut,
)
from ...sqltext.quoting import unquoted
from ...sqltext.statement import COMMIT
from ...system.interrupts import MOMENT
from ...system.log import Logger
from ...system.shell_command import shell_command
from ...wire.messages import VOTER, Result, ServerInfo
from ...wire.values import Params
from ..node.connection import Connection, Unsent
from ..node.restart_marker import RestartMark, how_to_mend, set_mark, split_weight
from ..quirks.releases import KEEPS_LOST_COMMITS
from ..routing.link import Link
from ..routing.reply import ReplyTimeout

_log = Logger(__name__)

_T = TypeVar("_T")
Execute = Callable[..., Result]  # takes the arguments of Connection.exec

# A commit is large if it changes this many rows, changes the pages in use by this many, or sends as much data.
ROWS, PAGES = 500, 100
_PAGE = 4096  # bytes
LARGEST_PROTECTED = 6000  # pages; the node ends at 8,159, of which 1,000 may be in the WAL, and others write, too

_IN_USE = "page_count - freelist_count"
_COUNTS = "FROM pragma_page_count, pragma_freelist_count"
_MEASURE = f"SELECT total_changes(), page_count, {_IN_USE} {_COUNTS}"
# The page stays changed after the ROLLBACK TO, so it is written, with the content that it had.
_CHECKPOINT = "ROLLBACK; BEGIN IMMEDIATE; SAVEPOINT s; PRAGMA user_version=0; ROLLBACK TO s; COMMIT"
_IS_PLAIN = "SELECT count(*) = 1 AND min(rootpage) > 0 FROM main.sqlite_master WHERE tbl_name = ? COLLATE NOCASE"
_FEW = 50  # rows that may be elsewhere, such as a commit token
_STEP = 1.0  # seconds for each step with a node that may have failed


class Work(Protocol):
    """What is known about the open transaction; see state.Transaction."""

    rewrites: bool
    only_adds_to: str | None


class _Size(NamedTuple):
    """The answer to _MEASURE. `changes`: the rows that the connection has changed so far."""

    changes: int
    pages: int
    in_use: int

    @classmethod
    def of(cls, connection: Connection) -> _Size:
        [row] = connection.query(_MEASURE).fetchall()
        return cls(*[int(str(value)) for value in row])


def _size_of(sql: str, params: Params) -> int:
    values = params if isinstance(params, (list, tuple)) else ()
    return len(sql) + sum(len(value) for value in values if isinstance(value, (str, bytes)))


class LargeCommits:
    """Commits the transactions on the connections of `link`. `is_off`: send everything as it is."""

    def __init__(self, link: Link, work: Work, is_off: bool) -> None:
        self._work = work
        self._link = link
        self._is_off = is_off
        self._known = _Size(0, 0, 0)  # as last seen on this connection
        self._changed = 0  # rows that statements have reported since
        self._sent_before = 0  # bytes on this connection before the present transaction
        self._was_measured = False  # whether `_known` is from the running statement
        self._damaged = ""  # a node that has refused our commit, and may have kept it all the same
        self._second: Connection | None = None
        self._is_reading = self._is_marked = False  # the steps 1 and 2

    @property
    def are_dangerous(self) -> bool:
        """Whether the connected node can keep a lost commit."""
        return self._are_dangerous(self._link.members)

    def _are_dangerous(self, members: Sequence[ServerInfo]) -> bool:
        if self._is_off or not self._link.kind.may(KEEPS_LOST_COMMITS):
            return False
        return sum(member.role == VOTER for member in members) > 1  # a single voter never loses the leadership

    def questions(self, members: Sequence[ServerInfo]) -> tuple[str, ...]:
        """What `connected` will ask, so that it can be sent along with the opening of the database."""
        return (_MEASURE,) if self._are_dangerous(members) else ()

    def connected(self, connection: Connection) -> None:
        """Learn the size of the database. If that fails, the first commit is measured."""
        self._known, self._changed, self._sent_before = _Size(0, 0, 0), 0, 0
        if self.are_dangerous and not self._link.is_bare:
            with suppress(DatabaseError):
                self._known = _Size.of(connection)

    def check_node(self, connection: Connection) -> None:
        """Before a write: refuse it if it would spread what the node has kept. That node may still lead, for example
        after a transfer has failed. Raises Refused, DatabaseError."""
        node = connection.address
        if node != self._damaged:
            return
        _, mark = split_weight(connection.describe().weight)
        if mark is None:
            self._damaged = ""
            return
        raise Refused(
            f"{node} leads, and may have kept a commit that failed; a write there may damage the data on all nodes",
            advice=f"Run `{shell_command('dqshell', 'transfer')}`. {how_to_mend(node)}.",
        )

    def count(self, rows: int) -> None:
        """A statement has changed these rows. They will not make a later transaction look large."""
        self._changed += rows

    def commit_open(self, connection: Connection) -> None:
        """Commit a transaction that we have begun for a statement. Raises as Connection.exec does."""
        execute = partial(connection.exec, reply_timeout=ReplyTimeout(self._link, moment=MOMENT))
        self.commit(connection, execute, "", COMMIT, ())

    def commit(self, connection: Connection, execute: Execute, first: str, commit: str, params: Params) -> Result:
        """Run the statements `first`, which have these `params`, and then `commit`. Raises as Connection.exec does."""
        if not self.are_dangerous:
            return execute(first + commit, params)
        if connection.bytes_sent - self._sent_before + _size_of(first, params) >= PAGES * _PAGE:
            self._work.rewrites = True  # large values may have replaced others of the same size
        changes, _, in_use = self._known
        is_large = f"total_changes() >= {changes + ROWS} OR abs({_IN_USE} - {in_use}) >= {PAGES}"
        if self._work.rewrites:
            is_large += f" OR {_IN_USE} >= {PAGES}"
        check = f"SELECT 1 {_COUNTS} WHERE {is_large}; "
        try:
            return execute(first + check + commit, params)
        except RowsYielded as stop:  # the row of the check ends the request
            stop.with_traceback(None)  # which would keep the caller's rows in memory
        except ProgrammingError as error:
            # A text without its closing quote swallows the check, and the server then quotes it.
            raise error.amended(reason=error.reason.replace(check, "")) from None
        try:
            with Unsent(connection):
                self._prepare(connection)
        except BaseException:
            if self._is_marked:
                self._set_mark(connection.address, None)
            self.close()
            connection.close()  # so that the transaction ends
            raise
        # An interrupt cannot stop the commit, and without its answer the mark would have to stay.
        patience = ReplyTimeout(self._link, moment=self._link.limits.step)
        return self._send(connection, partial(execute, commit, reply_timeout=patience))

    def vacuum(self, connection: Connection, send: Callable[[], _T]) -> _T:
        """Run a VACUUM, which writes every page."""
        if self.are_dangerous:
            with Unsent(connection):
                if _Size.of(connection).in_use >= PAGES:
                    self._mark(connection)
        return self._send(connection, send)

    def _prepare(self, connection: Connection) -> None:
        """Do the steps 1 and 2, unless it was the work of others that made the commit look large."""
        known, now = self._known, _Size.of(connection)
        self._known, self._was_measured = now, True
        try:
            second = self._connect(connection)
            second.exec("BEGIN")
            before = _Size.of(second)
            rows, growth = now.changes - known.changes, now.in_use - before.in_use
            is_large = self._work.rewrites or rows >= ROWS or abs(growth) >= PAGES
            is_limited = now.pages <= LARGEST_PROTECTED or (
                growth <= LARGEST_PROTECTED and self._has_only_added(connection, second, rows)
            )
            self._is_reading = is_large and is_limited
            if not self._is_reading:
                second.exec("ROLLBACK")
        except DatabaseError:  # the commit must not fail for lack of a second connection
            self.close()
            is_large = True
        _log.debug("measured the commit: large: %s; protected by a second connection: %s", is_large, self._is_reading)
        if is_large:
            self._mark(connection)

    def _has_only_added(self, connection: Connection, second: Connection, rows: int) -> bool:
        """Whether the transaction has changed only a few of the pages that were there before it.

        That is so if its `rows` went to the end of an ordinary table without indexes and triggers.
        """
        table = self._work.only_adds_to
        if not table:
            return table is not None
        try:
            if connection.query(_IS_PLAIN, [unquoted(table)]).fetchall() != [(1,)]:
                return False
            [(last,)] = second.query(f"SELECT max(_rowid_) FROM main.{table}").fetchall()
            behind = "" if last is None else f"WHERE _rowid_ > {last!r}"
            [(added,)] = connection.query(f"SELECT count(*) FROM main.{table} {behind}").fetchall()
        except ProgrammingError:  # it has no rowid
            return False
        return rows - int(str(added)) <= _FEW

    def _connect(self, connection: Connection) -> Connection:
        if self._second is None or not self._second.is_valid():
            self.close()
            self._second = self._link.network.connect(connection.address)
            self._second.open(self._link.database)
        return self._second

    def _mark(self, connection: Connection) -> None:
        _log.info("marking %s as being in a large commit", connection.address)
        self._is_marked = True
        set_mark(connection, RestartMark.COMMITTING)

    def _send(self, connection: Connection, send: Callable[[], _T]) -> _T:
        """Do the step 3: send the commit, and after a failure decide what becomes of the mark."""
        try:
            return send()
        except BaseException as error:
            if self._is_marked:
                self._after_failure(connection.address, error)
            self.close()
            raise

    def _after_failure(self, node: str, error: BaseException) -> None:
        listener = self._link.listener
        if isinstance(error, TimedOut) or not isinstance(error, Error):
            self._is_marked = False
            listener.warning(
                f"{node} goes on with a large commit. If it loses the leadership before the end, it may keep changes "
                f"that the other nodes do not have. In that case: {how_to_mend(node)}"
            )
        elif self._is_harmless(error):
            self._set_mark(node, None)
        else:
            self._set_mark(node, RestartMark.LOST_COMMIT)
            if isinstance(error, NotApplied):
                self._damaged = node
            listener.warning(
                f"{node} failed or lost the leadership during a large commit, and may keep changes that the other "
                f"nodes do not have. {how_to_mend(node)}"
            )

    def _is_harmless(self, error: Error) -> bool:
        """Whether the node has certainly kept nothing of a commit that failed like this."""
        if not isinstance(error, (NotApplied, OutcomeUnknown)):
            return True  # SQLite has refused it
        if error.may_have_crashed and self._second is not None and not self._second.is_relayed:
            return True  # the node has ended
        if not self._is_reading or self._second is None:
            return False
        # The reader ends with the leadership. It was there long enough if the commit reached the log, or if it is
        # still there.
        if isinstance(error, LeadershipLost) and not isinstance(error, StoppedByServer):
            return True
        try:
            self._second.timeout = _STEP
            self._second.exec("ROLLBACK")
            return isinstance(error, NotApplied)
        except DatabaseError:
            return False

    def _set_mark(self, node: str, mark: RestartMark | None) -> None:
        _log.info("the large commit on %s failed; its restart mark is now: %s", node, mark.name if mark else "none")
        self._is_marked = False
        with suppress(Error), self._link.network.connect(node, _STEP) as another:
            set_mark(another, mark)

    def finish(self, connection: Connection) -> None:
        """Do the step 4 and remove the mark, after a transaction has ended well.

        If that fails, it is no failure of the statement.
        """
        if not self._was_measured:
            self._known = self._known._replace(changes=self._known.changes + self._changed)
        self._changed, self._was_measured, self._sent_before = 0, False, connection.bytes_sent
        if not self._is_marked:
            return
        _log.debug("the large commit has ended; removing the mark of %s", connection.address)
        self._is_marked = False
        try:
            if self._is_reading and self._second is not None:
                self._is_reading = False
                self._second.exec(_CHECKPOINT)
        except DatabaseError:  # another writer makes the checkpoint, or this node has stopped leading
            self.close()
        finally:
            with suppress(DatabaseError):
                set_mark(connection, None)

    def close(self) -> None:
        """Close the second connection."""
        second, self._second, self._is_reading = self._second, None, False
        if second is not None:
            second.close()
