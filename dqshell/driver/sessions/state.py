"""Hold the connection of a session, and everything that ends with it: the transaction, temporary objects, and the
chance to confirm what was read."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from functools import partial
from time import monotonic

from ...errors import ConnectionDropped, DatabaseError, Effect, NotApplied, TransactionLost
from ...sqltext.quoting import quoted
from ...sqltext.statement import BEGIN, COMMIT, RELEASE, ROLLBACK, ROLLBACK_TO, SAVEPOINT, Statement
from ...sqltext.tokens import tokens
from ...wire.rows import Rows
from ..node.connection import Connection
from ..quirks.declared_types import FIRST_LOOK, DeclaredTypes
from ..quirks.releases import KEEPS_TRANSACTIONS, OURS
from ..routing.link import Link
from ..routing.lost_locks import HOW_TO_RELEASE
from ..routing.reply import ReplyTimeout
from ..routing.stale_reads import BEFORE_READING, QUICK
from .foreign_keys import ForeignKeys
from .large_commits import LargeCommits

GIVEN_UP = "the rest of a result was given up"
RUN_AGAIN = "It is safe to run the whole transaction again."

_IDLE = 1.0  # seconds of idle time after which a connection is checked before use
_BEGIN_TO_WRITE = frozenset(("IMMEDIATE", "EXCLUSIVE"))
_REWRITING = ("ALTER", "REINDEX")
_OBJECTS = f"""SELECT
    (SELECT count(*) FROM sqlite_temp_master WHERE name NOT GLOB 'sqlite_*' AND name NOT GLOB '{OURS}*')
    + (SELECT count(*) FROM pragma_database_list WHERE name NOT IN ('main', 'temp'))"""
_TOLD = 60  # characters of a statement that are shown


class TransactionState(Enum):
    DISCONNECTED = "disconnected"
    IDLE = "idle"
    OPEN = "in transaction"
    LOST = "transaction lost"


class Transaction:
    """The transaction of one session, tracked by what the server is known to have done.

            connected             began                    lost
        DISCONNECTED ----> IDLE ----------> OPEN ------------------> LOST
             ^              |  <----------   |  committed, rolled      |
             |              |                |  back, or found closed  |  ended by the user
             +-- lost ------+                +------------------------ IDLE/DISCONNECTED

    In the state LOST, the transaction is gone, but the user has not acknowledged it yet. Until then no statement is
    run, because the rest of the transaction would be applied on its own.

    `may_have_written`: the open transaction has sent a statement that may change the database. `blocks_others`: one was
    run, so no other connection can write. `began`: when it was opened. If it is lost although its leader is not:
    `unbegun` is why it did not even begin, and `undone` the error for which the server rolled it back.
    `is_inherited`: it is lost only to this process, which was forked while it was open. `only_reads`: it has done
    nothing that a rollback would undo, and holds no lock. `has_read`: it has run a query, so it may hold a snapshot.
    `rewrites`: it has run a statement that may write pages anew without changing rows. `only_adds_to`: whoever knows
    that it has only inserted rows into one table sets this to that table, as SQL, just before the COMMIT; or to "" if
    it has only created things.
    """

    def __init__(self) -> None:
        self.state = TransactionState.DISCONNECTED
        self.may_have_written = False
        self.blocks_others = False
        self.only_reads = self.has_read = False
        self.rewrites = False
        self.only_adds_to: str | None = None
        self.may_hold_lock = False  # also while the answer to BEGIN IMMEDIATE is awaited
        self.began = 0.0
        self.is_inherited = False
        self.unbegun = self.undone = ""
        # Names of the open savepoints, folded, oldest first. None stands for BEGIN, which no RELEASE can end.
        self._savepoints: list[str | None] = []

    @property
    def is_open(self) -> bool:
        return self.state is TransactionState.OPEN

    @property
    def is_lost(self) -> bool:
        return self.state is TransactionState.LOST

    @property
    def loss(self) -> str:
        """What was lost, in words; "" if nothing."""
        return Effect.TRANSACTION_LOST.value if self.is_lost else ""

    @property
    def openers(self) -> list[str]:
        """The statements that begin a transaction with the same savepoints."""
        return [BEGIN if name is None else f"{SAVEPOINT} {quoted(name)}" for name in self._savepoints]

    def connected(self) -> None:
        """There is a new connection. A lost transaction stays lost."""
        if self.state is TransactionState.DISCONNECTED:
            self.state = TransactionState.IDLE

    def disconnected(self) -> None:
        """The connection ended, and an open transaction with it."""
        self._savepoints.clear()
        self.may_hold_lock = False
        if not self.is_lost:
            self.state = TransactionState.LOST if self.is_open else TransactionState.DISCONNECTED

    def ended(self, connected: bool = True) -> None:
        """The transaction ended, in one way or another, and the user knows."""
        self._savepoints.clear()
        self.unbegun = self.undone = ""
        self.is_inherited = False
        self.may_hold_lock = False
        self.state = TransactionState.IDLE if connected else TransactionState.DISCONNECTED

    def did_not_begin(self, reason: str) -> None:
        """Treat a transaction that could not begin as lost, so that its statements do not run on their own."""
        if not self.is_open and not self.is_lost:
            self.state = TransactionState.LOST
            self.unbegun = reason

    def was_undone(self, reason: str) -> None:
        """The server rolled the transaction back after an error, for example on a full disk. What follows in it must
        not run on its own."""
        self._savepoints.clear()
        self.state = TransactionState.LOST
        self.undone = reason

    def refusal(self, statement: Statement, reason: str) -> TransactionLost:
        """The error for a statement after the loss, which had this `reason`."""
        if self.is_inherited:
            return TransactionLost(
                "the open transaction belongs to the process that forked this one; this statement was not run",
                advice="Run ROLLBACK, which leaves that transaction alone. Better, commit before you fork.",
            )
        advice = "Run BEGIN again, or ROLLBACK to continue without a transaction."
        if self.unbegun:
            error = TransactionLost(f"the transaction did not begin ({self.unbegun})", advice=advice)
        elif self.undone:
            error = TransactionLost(f"the transaction was rolled back ({self.undone})", advice=advice)
        else:
            error = TransactionLost(f"the transaction was lost ({reason})")
        if statement.control == COMMIT:
            return error.amended(Effect.NOTHING_OF_IT_APPLIED, advice=RUN_AGAIN)
        return error.amended(Effect.NOTHING_OF_IT_APPLIED, Effect.NOT_RUN)

    def would_commit(self, statement: Statement) -> bool:
        """Whether this statement makes changes permanent if it succeeds now."""
        if self.is_open:
            return statement.control == COMMIT or self._is_outermost_release(statement)
        return statement.writes

    def sent(self, statement: Statement) -> None:
        """The statement was sent. Even if it fails, it may leave changes."""
        if not self.is_open:
            self.may_have_written = statement.control == BEGIN and not _BEGIN_TO_WRITE.isdisjoint(tokens(statement.sql))
            self.only_reads, self.has_read = not self.may_have_written, False
            self.only_adds_to = None
        elif statement.reads:
            self.has_read = True
        elif not statement.control:
            self.only_reads = False
            self.may_have_written = self.may_have_written or statement.lasts
        self.rewrites = (self.is_open and self.rewrites) or statement.verb in _REWRITING
        self.may_hold_lock = self.may_have_written

    def succeeded(self, statement: Statement) -> None:
        """The server has run the statement."""
        control = statement.control
        if not self.is_open:
            self.began = monotonic()
            self.blocks_others = self.may_hold_lock = self.may_have_written
        elif statement.lasts and not control:
            self.blocks_others = True
        if control in (BEGIN, SAVEPOINT):
            self._savepoints.append(statement.savepoint if control == SAVEPOINT else None)
            self.state = TransactionState.OPEN
        elif control in (COMMIT, ROLLBACK) or self._is_outermost_release(statement):
            self.ended()
        elif control in (RELEASE, ROLLBACK_TO) and statement.savepoint in self._savepoints:
            kept = control == ROLLBACK_TO  # keeps the savepoint itself, but none after it
            del self._savepoints[self._last(statement.savepoint) + kept :]

    def _last(self, name: str) -> int:
        return len(self._savepoints) - 1 - self._savepoints[::-1].index(name)

    def _is_outermost_release(self, statement: Statement) -> bool:
        name = statement.savepoint
        return statement.control == RELEASE and name in self._savepoints and self._last(name) == 0


class TemporaryObjects:
    """Temporary objects and attached databases, as the statements that created them.

    After a temporary table is lost, a statement that uses it would act on a permanent table of the same name. We cannot
    tell for certain which statements these are. So all statements are refused until the objects are created again with
    the same text in the same order, or the user decides to go on without them.
    """

    def __init__(self) -> None:
        self._made: list[str] = []
        self._lost: list[str] = []

    @property
    def are_there(self) -> bool:
        """Whether the connection may have any."""
        return bool(self._made)

    @property
    def are_none(self) -> bool:
        """Whether there are none, and none were lost. Then any other connection is equally good."""
        return not (self._made or self._lost)

    @property
    def lost(self) -> str:
        """The lost objects as text; "" for none."""
        return "; ".join(sql[:_TOLD] for sql in self._lost)

    def ran(self, statement: Statement, connection: Connection | None, in_transaction: bool) -> None:
        """Record a statement that was run. If it may have removed the last object, ask the server."""
        if statement.makes_temporary:
            self._made.append(_words(statement))
            self._lost = [sql for sql in self._lost if sql != self._made[-1]]
        elif connection and not in_transaction and (statement.control or statement.verb in ("DETACH", "DROP")):
            try:
                if connection.query(_OBJECTS).fetchall() == [(0,)]:
                    self._made.clear()
            except DatabaseError:  # not the fault of the statement
                pass

    def disconnected(self) -> None:
        """The connection ended."""
        self._lost += [sql for sql in self._made if sql not in self._lost]
        self._made = []

    def take_over(self, another: TemporaryObjects) -> None:
        """Also miss the objects that another session has lost."""
        self._lost = list(another._lost)

    def failed(self, statement: Statement) -> None:
        """Record an object that could not be created, because later statements may rely on it."""
        if _words(statement) not in self._lost:
            self._lost.append(_words(statement))

    def forget(self) -> None:
        """Go on without the lost objects."""
        self._lost = []

    def check(self, statement: Statement) -> None:
        """Raise NotApplied while objects are lost, unless the statement creates the next one of them, or controls a
        transaction."""
        if self._lost and not statement.control and _words(statement) != self._lost[0]:
            raise NotApplied(
                f"lost with its connection: {self.lost}; this statement was not run",
                advice="Create it again with the same text, in the same order. Or go on without it: .reconnect",
            )


def _words(statement: Statement) -> str:
    return " ".join(statement.sql.split())


@dataclass(eq=False)
class Reads:
    """The reads of a session that are not confirmed. `unconfirmed`: there are some on the present connection. `lost`:
    why earlier ones can never be confirmed, or ""."""

    unconfirmed: bool = False
    lost: str = ""

    @property
    def is_open(self) -> bool:
        """Whether any read is unconfirmed."""
        return self.unconfirmed or bool(self.lost)

    def take_lost(self) -> str:
        """Return the reason why some reads can never be confirmed, and forget it."""
        lost, self.lost = self.lost, ""
        return lost


class State:
    """The state of one session. `link` keeps the connection and finds the next one.

    These end with the connection: the `transaction`, the `temporary` objects, the `rows` of the last query, and the
    chance to confirm the `reads`. `declared` knows which values the server converts. `unsafe`: do not check whether a
    statement crashes it. `look_back` is called with each new connection.
    """

    def __init__(self, link: Link, *, unsafe: bool, readonly: bool) -> None:
        self.link = link
        self.unsafe = unsafe
        self.declared = DeclaredTypes(partial(ReplyTimeout, link), unsafe or readonly)
        self.transaction = transaction = Transaction()
        self.commits = commits = LargeCommits(link, transaction, is_off=unsafe)
        link.questions = lambda members: FIRST_LOOK + commits.questions(members)
        link.has_lock = lambda: transaction.may_hold_lock
        self.temporary = TemporaryObjects()
        self.reads = Reads()
        self.foreign_keys = ForeignKeys(link)
        self.rows: Rows | None = None
        self.has_written = False  # on this connection
        self.look_back: Callable[[Connection], object] | None = None

    def check(self) -> None:
        """Drop a dead connection.

        Looking for an end or an error on the wire costs nothing. After an idle time, also ask the node something that
        only a leader answers.
        """
        if self.rows is not None:
            self.give_up(self.rows)
            self.rows = None
        connection = self.link.connection
        if connection is None:
            return
        reason = "the connection was closed"
        if connection.is_valid():
            if monotonic() - connection.last_used < _IDLE:
                return
            try:
                if self.transaction.is_open or self.link.is_bare:  # reading could make it impossible to write later
                    connection.reset_session()
                else:
                    self.declared.look(connection)
                return
            except DatabaseError as error:
                if not connection.closed:  # the node is there, and refuses only the question
                    return
                reason = error.message
        self.drop(f"{connection.address}: {reason}")

    def ready(self, then: str = "", is_for_reading: bool = False) -> Connection:
        """Return the connection, and make a new one if necessary. For the arguments, see Link.get. Raises NoLeader,
        Refused."""
        if self.link.connection is not None:
            return self.link.connection
        connection = self.link.get(then, is_for_reading)
        self.declared.connected(connection, is_open=not self.link.is_bare)
        self.commits.connected(connection)
        self.transaction.connected()
        if self.look_back is not None:
            self.look_back(connection)
        if self.temporary.lost:
            self.link.listener.notice(f"lost with the last connection: {self.temporary.lost}")
        return connection

    def confirm_leader(self, since: float) -> bool:
        """Before a read: whether a majority of the voters has named the leader after the time `since`, so that the rows
        will certainly be current.

        The voters are asked only while a connection is made, when this costs no time, and where a later check cannot be
        certain (see current.Look).
        """
        link = self.link
        vote, link.vote = link.vote, None
        keeps_transactions = link.kind.may(KEEPS_TRANSACTIONS)
        if keeps_transactions and link.voters is not None and (vote is None or vote.begun < since):
            vote = link.voters.ask()
        if vote is None or vote.begun < since:
            return False
        doubt = vote.doubt(BEFORE_READING + 4 * link.delay)
        if doubt and keeps_transactions:
            self.reads.lost = doubt
        return not (doubt or keeps_transactions)

    def has_read(self, is_confirmed: bool, seconds: float) -> None:
        """The first rows have arrived, `seconds` after they were requested."""
        is_quick = seconds < QUICK + 2 * self.link.delay
        self.reads.unconfirmed |= not (is_confirmed and is_quick)
        if not is_quick and self.link.kind.may(KEEPS_TRANSACTIONS) and self.link.voters is not None:
            self.reads.lost = self.reads.lost or self.link.voters.ask().doubt(BEFORE_READING + 4 * self.link.delay)

    def give_up(self, rows: Rows) -> None:
        """Stop the server from sending more of these rows. Does nothing if they are not those of the last query."""
        if rows is self.rows and not rows.complete and self.link.is_open:
            self.drop(GIVEN_UP, quietly=True)

    def leave_to_parent(self) -> None:
        """Give up the connection in a forked child. The parent keeps it, with its transaction."""
        if self.link.connection is not None:
            self.link.connection.leave_to_parent()
        self.transaction.is_inherited |= self.transaction.is_open
        self.drop("the process was forked", quietly=True)

    def drop_if_closed(self, error: DatabaseError) -> None:
        """Drop the connection if the error closed it."""
        if self.link.connection is not None and not self.link.is_open:
            self.drop(f"{error.node}: {error.message}")
            self.link.was_dropped = isinstance(error, ConnectionDropped)

    def wrote(self, connection: Connection) -> None:
        """The first write on this connection has succeeded, so no earlier one holds the lock."""
        self.has_written = True
        self.link.network.lost_locks.forget(connection.address, self.link.database)

    def drop(self, reason: str, quietly: bool = False) -> None:
        """Close the connection. `quietly`: we chose to, so it needs no notice."""
        connection, self.has_written = self.link.connection, False
        self.commits.close()
        self.link.drop(reason, quietly)
        if connection is not None and connection.is_orphaned and self.transaction.may_hold_lock:
            self.link.network.lost_locks.note(connection.address, self.link.database)
            self.link.listener.notice(
                f"{connection.address} may not learn that our connection is gone, and keep the database locked. "
                f"If so, {HOW_TO_RELEASE}"
            )
        if self.reads.unconfirmed and not quietly:
            node = self.link.before
            self.reads.lost = f"the connection to {node} was lost before a majority had confirmed the results"
        self.reads.unconfirmed = False
        self.transaction.disconnected()
        self.temporary.disconnected()
