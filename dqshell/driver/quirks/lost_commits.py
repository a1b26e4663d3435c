"""Warn, and mark the node, when a commit that may have been large has lost its leader (KEEPS_LOST_COMMITS).

From dqlite 1.18.3 on, the leader copies the commit that brings its write-ahead log (WAL) to 1,000 pages into its
database before it is replicated. If the node loses the leadership then, it keeps data that the cluster does not have,
and damages the others when it leads again. A restart mends that, so we set its restart marker (restart_marker.py).
No client sees the WAL, so for a commit of N pages the chance is N in 1,000. Nothing is said about small ones.

The size must be known beforehand, because a node that has lost the leadership answers no query. So a check goes in the
same request as each COMMIT:

    SELECT (something that fails) ... WHERE (the transaction is large); COMMIT

For a small commit, the check returns nothing, and the COMMIT runs. For a large one, its error ends the request. We then
know that it is large, and send the COMMIT by itself.

That check compares with two numbers from the beginning of the transaction: total_changes(), and the pages in use.
Asking for them would cost a round trip each time. So a "first check" is sent with the BEGIN. It fails only if the
numbers that we know are out of date, and its error then quotes the present ones. The first check shares a request only
with a BEGIN that takes the write lock. After a plain BEGIN, it could wait for another writer without a limit, as any
second statement of a request can.

The commits of other clients can make a transaction look large. That happens only if they come after a plain BEGIN, and
before the transaction has read anything or has got the write lock.

A reader on a second connection would prevent the flaw. But it also prevents the checkpoint, and the readers of several
clients together make the node crash (DIES_OF_READERS).
"""

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Protocol

from ...errors import (
    Busy,
    DatabaseError,
    Error,
    NotApplied,
    Outcome,
    OutcomeUnknown,
    ProgrammingError,
    Refused,
    TimedOut,
)
from ...errors.classes import LeadershipLost, NotSent, StoppedByServer
from ...shell_command import shell_command
from ...sqltext.statement import COMMIT
from ...sqltext.tokens import terminated
from ...system.interrupts import COMMIT_GRACE_SECONDS
from ...system.module_log import ModuleLog
from ...wire.messages import ExecSql, Result, ServerInfo, voters_in
from ...wire.values import Params
from ..node.connection import Connection, Meanwhile, Unsent, roll_back
from ..node.exchange import Patience
from ..node.limits import Limits
from ..node.listener import Listener
from .releases import KEEPS_LOST_COMMITS, Releases
from .restart_marker import RestartMark, how_to_mend, is_only_voter, set_mark, split_weight

_log = ModuleLog(__name__)


# A commit is large if it changes the pages in use by LARGE_COMMIT_PAGES. In a database of at least that many pages, it
# is also large if it changes LARGE_COMMIT_ROWS rows, or sends as much data as would fill that many pages.
LARGE_COMMIT_ROWS, LARGE_COMMIT_PAGES = 500, 100
_PAGE_BYTES = 4096
REWRITING = ("ALTER", "REINDEX")  # these may write pages anew, and change neither rows nor the size

_IN_USE = "page_count - freelist_count"
_COUNTS = "FROM pragma_page_count, pragma_freelist_count"
_MEASURE = f"SELECT total_changes(), {_IN_USE} {_COUNTS}"
# One request can have the first check, the user's statement, and the check before the COMMIT. So the error must tell
# which of them has stopped the request. A check names a schema that does not exist, and the error quotes that name,
# which contains both numbers. The check before the COMMIT has no quotes, which could close an open text of the user's.
_FIRST_NAME = f"printf('dqshell_measured_%d_%d', total_changes(), {_IN_USE})"
_FIRST_ERROR = r"unknown database '?dqshell_measured_(\d+)_(\d+)'?"
_LARGE_NAME = f"char(35) || total_changes() || char(35) || ({_IN_USE})"
_LARGE_ERROR = r"unknown database '?#(\d+)#(\d+)'?"
_TOLERATED_ROWS, _TOLERATED_PAGES = LARGE_COMMIT_ROWS // 4, LARGE_COMMIT_PAGES // 4  # the first check's limits
_STEP_TIMEOUT_SECONDS = 1.0  # seconds for each step with a node that may have failed


def _failing_if(condition: str, schema_name: str) -> str:
    return f"SELECT (SELECT 1 FROM pragma_table_info(0, {schema_name})) {_COUNTS} WHERE {condition}"


def _size_of(sql: str, params: Params) -> int:
    size = len(sql)
    if isinstance(params, (list, tuple)):
        for value in params:
            if isinstance(value, (str, bytes)):
                size += len(value)
    return size


class _Link(Protocol):
    """What is needed of a session's link to the leader (routing/link.py)."""

    address: str | None
    members: list[ServerInfo]
    kind: Releases
    is_bare: bool
    limits: Limits
    listener: Listener


class LargeCommits:
    """Sends a session's BEGINs and COMMITs with the checks of their size. With `is_off`, no checks are sent.

    `connect` makes a further connection to a node, and `reply_timeout(moment=...)` the timeout for a request. The
    session reads and updates these attributes:

    are_dangerous  the connected node can keep a lost commit
    rows           how many rows the statements of the present transaction have reported as changed
    rewrites       that transaction has run one of REWRITING
    """

    def __init__(
        self,
        link: _Link,
        connect: Callable[[str, float], Connection],
        reply_timeout: Callable[..., Patience],
        is_off: bool,
    ) -> None:
        self.are_dangerous = False
        self.rows = 0
        self.rewrites = False
        self._damaged = ""  # a node that may have kept a commit of ours which the cluster does not have
        self._link = link
        self._connect = connect
        self._reply_timeout = reply_timeout
        self._is_off = is_off
        # total_changes(), the bytes sent and the pages in use at the beginning of the transaction, as far as we know.
        self._rows_before = self._bytes_before = self._pages_before = 0
        self._was_measured = False  # whether `_rows_before` includes the present transaction
        self._unanswered: tuple[str, Error] | None = None  # the node and the error of a commit that is not settled

    def _is_exposed(self, members: Sequence[ServerInfo]) -> bool:
        """Whether the checks are needed: they are on, the leader may have the flaw, and it can lose the leadership."""
        if self._is_off or not self._link.kind.may(KEEPS_LOST_COMMITS):
            return False
        return len(voters_in(members)) > 1  # a single voter never loses the leadership

    def questions(self, members: Sequence[ServerInfo]) -> tuple[str, ...]:
        """What `connected` will ask, so that it can be sent along with the opening of the database."""
        return (_MEASURE,) if self._is_exposed(members) else ()

    def connected(self, connection: Connection) -> None:
        """Learn the size of the database. It counts as empty if that fails, or if none is open (`is_bare`)."""
        self.are_dangerous = self._is_exposed(self._link.members)
        self.rows = self._rows_before = self._pages_before = 0
        if self.are_dangerous and not self._link.is_bare:
            with suppress(DatabaseError):
                self._measure(connection)
        self.finish(connection)

    def _measure(self, connection: Connection) -> None:
        [(rows, pages)] = connection.query(_MEASURE).fetchall()
        self._rows_before, self._pages_before = int(str(rows)), int(str(pages))
        self._was_measured = True

    def finish(self, connection: Connection) -> None:
        """A transaction has ended. Its work must not make the next one look large."""
        if not self._was_measured:
            self._rows_before += self.rows
        self._bytes_before = connection.bytes_sent
        self.rows = 0
        self.rewrites = self._was_measured = False

    def begin[T](self, connection: Connection, before: str, send: Callable[[str], T]) -> T:
        """Send a statement that gets a transaction of its own, with the first check in front of it.

        `before` is the SQL that begins the transaction. `send(prefix)` sends the statement with `prefix` in front. If
        the check fails, `before` has run but the statement has not, so the statement is sent again by itself.
        """
        self._bytes_before = connection.bytes_sent
        try:
            return send(f"{before}{self._first_check()}; ")
        except ProgrammingError as error:
            if not self._take_numbers(error):
                raise
        self._bytes_before = connection.bytes_sent
        return send("")

    def begin_with_lock(self, connection: Connection, begin: str, limit: Patience, behind: Sequence[str]) -> Result:
        """Send the user's BEGIN IMMEDIATE, with the first check. The queries `behind` are sent along."""
        self._bytes_before = connection.bytes_sent
        try:
            return connection.exec(terminated(begin) + self._first_check(), reply_timeout=limit, behind=behind)
        except DatabaseError as error:
            if self._take_numbers(error):
                return Result(0, 0)  # the BEGIN has succeeded; it has no last_insert_id and no changed rows
            if not isinstance(error, Busy):
                roll_back(connection)
            raise

    def begin_without_lock(self, connection: Connection, begin: str, limit: Patience) -> Result:
        """Send a plain BEGIN or a SAVEPOINT.

        The first check precedes it, because inside the transaction it would take SQLite's read snapshot too early.
        `foresee` sends both requests at once, and each `exec` then only reads its answer.
        """
        check = self._first_check()
        connection.foresee((ExecSql(0, check, ()), 0), (ExecSql(0, begin, ()), 0))
        requests, self._bytes_before = connection.requests, connection.bytes_sent
        try:
            connection.exec(check, reply_timeout=limit)
        except DatabaseError as error:
            if connection.closed:
                raise
            self._take_numbers(error)
        if connection.requests != requests:  # a checkpoint made `exec` resend the check, and skip the answer to `begin`
            roll_back(connection, limit)  # that `begin` may have run, and is sent again below
        return connection.exec(begin, reply_timeout=limit)

    def _first_check(self) -> str:
        """The query that fails if the numbers that we know are out of date."""
        has_more_rows = f"total_changes() >= {self._rows_before + _TOLERATED_ROWS}"
        has_other_size = f"abs({_IN_USE} - {self._pages_before}) >= {_TOLERATED_PAGES}"
        return _failing_if(f"{has_more_rows} OR {has_other_size}", _FIRST_NAME)

    def _take_numbers(self, error: DatabaseError, pattern: str = _FIRST_ERROR) -> bool:
        """If the error is that of a check, by this pattern, store the sizes that it quotes. Returns whether it is."""
        measured = re.fullmatch(pattern, error.reason)
        if measured is not None:
            self._rows_before, self._pages_before = map(int, measured.groups())
        return measured is not None

    def begin_for_query(self, connection: Connection) -> None:
        """Measure the size before a write with RETURNING, whose request can hold no check. Raises DatabaseError."""
        with Unsent(connection):
            self._measure(connection)
        self.finish(connection)

    # The commit.

    def commit_open(self, connection: Connection) -> Result:
        """Commit a transaction that we have begun for a statement. Raises as Connection.exec does."""
        limit = self._reply_timeout(moment=COMMIT_GRACE_SECONDS)
        return self.commit(connection, first="", commit=COMMIT, params=(), meanwhile=None, limit=limit)

    def commit(
        self,
        connection: Connection,
        first: str,
        commit: str,
        params: Params,
        meanwhile: Meanwhile | None,
        limit: Patience,
    ) -> Result:
        """Run the statements `first`, which have these `params`, and then `commit`. Raises as Connection.exec does.

        If the check finds the transaction large, `first` has run, and `commit` is sent by itself. `meanwhile` is passed
        on to `exec`.
        """
        if not self.are_dangerous:
            return connection.exec(first + commit, params, meanwhile, limit)
        check = self._check(connection.bytes_sent - self._bytes_before + _size_of(first, params))
        try:
            return connection.exec(first + check + commit, params, meanwhile, limit)
        except ProgrammingError as error:
            if not self._take_numbers(error, _LARGE_ERROR):
                # A text without its closing quote swallows the check, and the server then quotes it.
                raise error.amended(reason=error.reason.replace(check, "")) from None
            error.with_traceback(None)  # the traceback would keep the caller's rows in memory
        self._was_measured = True
        # Even after Ctrl-C, wait a while: the commit goes on, and only its answer shows that the node is sound.
        patience = self._reply_timeout(moment=self._link.limits.step)
        return self._send(connection, partial(connection.exec, commit, (), meanwhile, patience))

    def _check(self, bytes_sent: int) -> str:
        """The query that fails if the open transaction may be large."""
        has_much_work = f"total_changes() >= {self._rows_before + LARGE_COMMIT_ROWS}"
        # Large values may have replaced others of the same size.
        if self.rewrites or bytes_sent >= LARGE_COMMIT_PAGES * _PAGE_BYTES:
            has_much_work = "1"
        has_other_size = f"abs({_IN_USE} - {self._pages_before}) >= {LARGE_COMMIT_PAGES}"
        is_large = f"{has_much_work} AND {_IN_USE} >= {LARGE_COMMIT_PAGES} OR {has_other_size}"
        return f"{_failing_if(is_large, _LARGE_NAME)}; "

    def vacuum[T](self, connection: Connection, send: Callable[[], T]) -> T:
        """Run a VACUUM, which writes every page."""
        if self.are_dangerous:
            with Unsent(connection):
                self._measure(connection)
            if self._pages_before >= LARGE_COMMIT_PAGES:
                return self._send(connection, send)
        return send()

    def _send[T](self, connection: Connection, send: Callable[[], T]) -> T:
        """Send a large commit, and mark the node or warn if it fails.

        If it has no answer, `settled` decides later. A connection that `is_relayed` goes through a tunnel, so its end
        does not show a crash.
        """
        node = connection.address
        _log.debug("the commit may be large")
        try:
            return send()
        except NotSent:
            raise
        except NotApplied, StoppedByServer:  # it has not reached the log, but the node may have run it
            self._damaged = node
            self._mark(node)
            raise
        except OutcomeUnknown as error:
            if connection.is_relayed or not error.may_have_crashed:  # a node that has crashed keeps nothing
                self._unanswered = node, error
            raise
        except TimedOut, KeyboardInterrupt, SystemExit:
            self._warn_of_running_commit(node)
            raise

    # After a failure.

    def settled(self, outcome: Outcome) -> None:
        """No more will be found out about the last commit: mark its node or warn, if it was large and had no answer.

        If the cluster has applied the commit, it does no harm that the node keeps it. If it has not, a node that keeps
        it is certainly wrong, so `_damaged` makes `check_node` refuse writes there. If the outcome stays unknown, the
        node is at most marked.
        """
        unanswered, self._unanswered = self._unanswered, None
        if unanswered is None or outcome is Outcome.APPLIED:
            return
        node, error = unanswered
        if outcome is Outcome.NOT_APPLIED:
            # If the outcome came from that same node, the node has shown that it lacks the commit.
            if self._link.address != node:
                self._damaged = node
                self._mark(node)
        elif isinstance(error, LeadershipLost) or not self._still_leads(node):
            self._mark(node)
        else:  # only the connection was lost
            self._warn_of_running_commit(node)

    def _still_leads(self, node: str) -> bool:
        try:
            with self._connect(node, _STEP_TIMEOUT_SECONDS) as connection:
                return connection.leader().address == node
        except Error:
            return False

    def _warn_of_running_commit(self, node: str) -> None:
        self._link.listener.warning(
            f"{node} goes on with a large commit. If it loses the leadership before the end, it may keep changes "
            f"that the other nodes do not have. In that case: {how_to_mend(node)}"
        )

    def _mark(self, node: str) -> None:
        _log.info("a large commit has lost its leader; marking %s for a restart", node)
        unmarked = " The node could not be marked for a restart, so no later command will remind you."
        try:
            with suppress(Error), self._connect(node, _STEP_TIMEOUT_SECONDS) as connection:
                set_mark(connection, RestartMark.LOST_COMMIT)
                unmarked = ""
        finally:
            self._link.listener.warning(
                f"{node} failed or lost the leadership during a large commit, and may keep changes that the other "
                f"nodes do not have.{unmarked} {how_to_mend(node, may_lead=not is_only_voter(self._link.members))}"
            )

    def check_node(self, connection: Connection) -> None:
        """Before a write: refuse it if it would spread what the node has kept. That node may still lead, for example
        after a transfer has failed. Raises Refused, DatabaseError."""
        node = connection.address
        if node != self._damaged:
            return
        _, mark = split_weight(connection.describe().weight)
        if mark is None:  # it was restarted
            self._damaged = ""
            return
        raise Refused(
            f"the leader {node} may still have the changes of a failed commit, which the other nodes do not have. A "
            "write on this leader may damage the data on all nodes",
            advice=f"Run `{shell_command('dqshell', 'transfer', '--away-from', node)}`. "
            f"{how_to_mend(node, after_transfer=True)}.",
        )
