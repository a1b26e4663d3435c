"""The state of a session's transaction, and all its transitions.

The protocol does not tell whether a transaction is open, so we follow the statements. A transaction can also end
without its user. It is then *lost*, and every statement is refused, because the second half of the transaction would be
applied without the first. Only the code that began the transaction may leave that state. Our own code uses atomic.py
for that.

    BEGIN; UPDATE accounts ...;   -- OPEN; then the leader fails: CUT_OFF
    UPDATE accounts ...;          -- refused with TransactionLost
    ROLLBACK;                     -- NONE, and statements run again

There are two questions, which must not be confused:

    in_progress  Does the user count on a transaction? Ask this to decide whether work is a part of it.
    is_open      Does the server have one? The idle limit can make this false at any time, from another thread.

`statement.control` is BEGIN, COMMIT, SAVEPOINT and so on for a statement that controls transactions, and is empty for
any other.
"""

from enum import Enum, IntEnum, auto
from typing import NamedTuple

from ...errors import TransactionLost
from ...errors.facts import Effect
from ...sqltext.quoting import quoted
from ...sqltext.statement import BEGIN, COMMIT, RELEASE, ROLLBACK, ROLLBACK_TO, SAVEPOINT, Statement
from ...system import clock

RUN_AGAIN = "It is safe to run the whole transaction again."
BEGIN_AGAIN = "Run BEGIN again, and repeat the whole transaction. To give it up instead, run ROLLBACK"
_MAKE_ROOM = "But first check the free space on the leader's disk, and the limit of PRAGMA max_page_count."
_SQLITE_FULL = 13


class TransactionState(Enum):
    """The stage of a transaction as users see it."""

    DISCONNECTED = "disconnected"
    IDLE = "idle"
    OPEN = "in transaction"
    LOST = "transaction lost"


class Stage(Enum):
    NONE = auto()
    OPEN = auto()
    # The ways of being lost:
    CUT_OFF = auto()  # its connection has ended
    INHERITED = auto()  # it goes on in the process that has forked this one
    UNBEGUN = auto()  # its BEGIN or SAVEPOINT has failed, and the user has tried no write since
    EXPIRED = auto()  # it was rolled back between two statements, and the user does not know that yet
    UNDONE = auto()  # the server has nothing of it, and the user was told


class Event(Enum):
    BEGAN = auto()
    BEGIN_FAILED = auto()
    ENDED = auto()  # by the user's COMMIT or ROLLBACK, a program's OR ROLLBACK, or with the session
    DISCONNECTED = auto()
    FORKED = auto()
    EXPIRED = auto()
    ROLLED_BACK = auto()  # not at the user's wish; an error or a warning tells the user
    READ_REFUSED = auto()
    WRITE_REFUSED = auto()  # or any other statement that is no read
    USER_BEGINS = auto()  # the next statement is BEGIN
    USER_RETRIES = auto()  # the next statement repeats the SAVEPOINT that has failed to begin the transaction


# An event that is not listed for a stage changes nothing. So a lost transaction can end only by the events below.
TRANSITIONS = {
    Stage.NONE: {
        Event.BEGAN: Stage.OPEN,
        Event.BEGIN_FAILED: Stage.UNBEGUN,
        Event.ROLLED_BACK: Stage.UNDONE,  # it has ended, but the user still counts on it
    },
    Stage.OPEN: {
        Event.ENDED: Stage.NONE,
        Event.DISCONNECTED: Stage.CUT_OFF,
        Event.FORKED: Stage.INHERITED,
        Event.EXPIRED: Stage.EXPIRED,
        Event.ROLLED_BACK: Stage.UNDONE,
    },
    Stage.CUT_OFF: {
        Event.ENDED: Stage.NONE,
    },
    Stage.INHERITED: {
        Event.ENDED: Stage.NONE,
    },
    Stage.UNBEGUN: {
        Event.ENDED: Stage.NONE,
        Event.USER_BEGINS: Stage.NONE,
        Event.USER_RETRIES: Stage.NONE,
        Event.WRITE_REFUSED: Stage.UNDONE,  # from now on, a repeated SAVEPOINT would go on without this write
    },
    # BEGIN is refused here, too. Otherwise a program would never hear that its first statements are gone.
    Stage.EXPIRED: {
        Event.ENDED: Stage.NONE,
        Event.READ_REFUSED: Stage.UNDONE,
        Event.WRITE_REFUSED: Stage.UNDONE,
    },
    Stage.UNDONE: {
        Event.ENDED: Stage.NONE,
        Event.USER_BEGINS: Stage.NONE,
    },
}


class Lock(IntEnum):
    """The most that the connection holds on the server."""

    NONE = 0
    SNAPSHOT = 1  # SQLite's read snapshot: the state of the database that the transaction sees
    # A write was sent. But it takes no lock if it fails early, has nothing to do, or changes a temporary table.
    PERHAPS_WRITE = 2
    WRITE = 3


class _Loss(NamedTuple):
    """How a transaction was lost although its connection lives. `code` is that of the server's error, if any."""

    reason: str
    advice: str
    code: int | None = None


class Transaction:
    """The transaction of one session. Only its methods change it.

    stage        see TRANSITIONS; `is_open` and `is_lost` follow from it
    lock         what it holds; also set for a single statement that we wrap in a transaction
    has_changes  a rollback may undo something, if only in a temporary table
    began        when it was opened
    is_scripted  its statements come from a script or the prompt, so OR ROLLBACK and RAISE(ROLLBACK) leave it lost
    """

    def __init__(self) -> None:
        self.stage = Stage.NONE
        self.is_open = self.is_lost = False
        self.lock = Lock.NONE
        self.has_changes = self.is_scripted = False
        self.began = 0.0
        self._loss: _Loss | None = None
        self._is_connected = False
        self._failed_savepoint: str | None = None  # the name of the SAVEPOINT that has failed to begin it, if any
        self._has_seen_data = False  # whether it has read; a PRAGMA that only sets the connection does not count
        self._deferral: list[str] = []  # its last PRAGMA defer_foreign_keys, if any
        # Names of the open savepoints, folded, oldest first. None stands for BEGIN, which no RELEASE can end.
        self._savepoints: list[str | None] = []

    def _on(self, event: Event) -> bool:
        """Make the transition for this event. Returns whether there is one."""
        stage = TRANSITIONS[self.stage].get(event)
        if stage is None:
            return False
        self.stage = stage
        self.is_lost = stage not in (Stage.NONE, Stage.OPEN)
        self.is_open = stage is Stage.OPEN
        self.lock, self.has_changes = Lock.NONE, False
        self._has_seen_data, self._deferral = False, []
        self._savepoints.clear()
        if stage is Stage.NONE:
            self._loss = None
        return True

    # Questions.

    @property
    def in_progress(self) -> bool:
        """Whether it was begun, and its user has not ended it: it is open or lost."""
        return self.stage is not Stage.NONE

    @property
    def state(self) -> TransactionState:
        if self.in_progress:
            return TransactionState.OPEN if self.is_open else TransactionState.LOST
        return TransactionState.IDLE if self._is_connected else TransactionState.DISCONNECTED

    @property
    def may_have_written(self) -> bool:
        """Whether it has asked for the write lock, even by a statement that has failed or has no answer yet."""
        return self.lock >= Lock.PERHAPS_WRITE

    @property
    def only_reads(self) -> bool:
        """Whether it has changed nothing, and is not known to hold the write lock.

        A new transaction that sees the same data could then take its place.
        """
        return not self.has_changes and self.lock is not Lock.WRITE

    @property
    def blocks_others(self) -> bool:
        """Whether other connections are probably unable to write."""
        return self.may_have_written and not self.only_reads

    @property
    def loss(self) -> str:
        """What was lost, in words; "" if nothing."""
        return Effect.TRANSACTION_LOST if self.is_lost else ""

    @property
    def openers(self) -> list[str]:
        """The statements that begin a transaction with the same savepoints."""
        return [BEGIN if name is None else f"{SAVEPOINT} {quoted(name)}" for name in self._savepoints]

    @property
    def replacement(self) -> list[str]:
        """The statements that begin an equal transaction; none if it is not open, or has read or written anything."""
        if not self.is_open or self._has_seen_data or self.blocks_others:
            return []
        return self.openers + self._deferral

    def would_commit(self, statement: Statement) -> bool:
        """Whether this statement makes changes permanent if it succeeds now."""
        if not self.is_open:
            return statement.writes
        return bool(statement.control) and (statement.control == COMMIT or self._is_outermost_release(statement))

    # What happens to it.

    def connected(self) -> None:
        self._is_connected = True

    def disconnected(self) -> None:
        self._is_connected = False
        self.lock = Lock.NONE
        self._on(Event.DISCONNECTED)

    def forked(self) -> None:
        self._on(Event.FORKED)

    def ended(self) -> None:
        """The user has ended it, and knows how."""
        self._on(Event.ENDED)

    def did_not_begin(self, statement: Statement, reason: str) -> None:
        """This BEGIN or SAVEPOINT has failed. The statements that were meant for it must not run on their own."""
        if self._on(Event.BEGIN_FAILED):
            advice = "Run BEGIN again, or ROLLBACK to continue without a transaction."
            self._loss = _Loss(f"the transaction did not begin ({reason})", advice)
            self._failed_savepoint = statement.savepoint if statement.control == SAVEPOINT else None

    def was_undone(self, reason: str, code: int | None = None, is_told: bool = True) -> None:
        """It was rolled back, for example by an error with this `code`. `is_told`: the user hears of that right now."""
        if self._on(Event.ROLLED_BACK if is_told else Event.EXPIRED):
            self._loss = _Loss(f"the transaction was rolled back ({reason})", f"{BEGIN_AGAIN}.", code)

    def gave_up_snapshot(self) -> None:
        """It had only read, and was replaced by one that holds nothing yet."""
        self.lock = Lock.NONE
        self._has_seen_data = False

    def took_snapshot(self, sees_data: bool = True) -> None:
        self.lock = max(self.lock, Lock.SNAPSHOT)
        self._has_seen_data = self._has_seen_data or sees_data

    # Statements after a loss.

    def offer(self, statement: Statement) -> None:
        """End the loss if the user's next statement may begin another transaction in its place."""
        if statement.control == BEGIN:
            self._on(Event.USER_BEGINS)
        elif statement.control == SAVEPOINT and statement.savepoint == self._failed_savepoint:
            self._on(Event.USER_RETRIES)

    def refuse(self, statement: Statement, cause: str) -> TransactionLost:
        """Return the error for a statement. A COMMIT ends the loss. `cause`: why the last connection ended."""
        error = self._refusal(statement, cause)
        if statement.control == COMMIT:
            self._on(Event.ENDED)
        else:
            self._on(Event.READ_REFUSED if statement.reads else Event.WRITE_REFUSED)
        return error

    def _refusal(self, statement: Statement, reason: str) -> TransactionLost:
        """The error of `refuse`, without its transition."""
        if self.stage is Stage.INHERITED:
            return TransactionLost(
                "the open transaction belongs to the process that forked this one; this statement was not run",
                advice="Run ROLLBACK, which leaves that transaction alone. Better, commit before you fork.",
            )
        if self._loss is None:
            error = TransactionLost(f"the transaction was lost ({reason})")
        else:
            error = TransactionLost(self._loss.reason, advice=self._loss.advice)
        if statement.control == COMMIT:
            advice = RUN_AGAIN
            if self._loss is not None and self._loss.code == _SQLITE_FULL:
                advice += f" {_MAKE_ROOM}"
            return error.amended(Effect.NOTHING_OF_IT_APPLIED, advice=advice)
        return error.amended(Effect.NOTHING_OF_IT_APPLIED, Effect.NOT_RUN)

    # Statements that the server gets.

    def sent(self, statement: Statement, is_wrapped: bool = False) -> None:
        """Assume the most that the statement can do. `is_wrapped`: we may have begun a transaction just for it."""
        if not self.is_open:
            may_lock = is_wrapped or (statement.control == BEGIN and statement.takes_write_lock)
            self.lock = Lock.PERHAPS_WRITE if may_lock else Lock.NONE
        elif statement.writes:
            self.lock = max(self.lock, Lock.PERHAPS_WRITE)
            self.has_changes = True
        elif not statement.control:
            self.took_snapshot(sees_data=not (statement.is_local and statement.pragma))
            self.has_changes = self.has_changes or _ends_with_rollback(statement)

    def changed_nothing(self, had_changes: bool) -> None:
        """The statement has failed as a whole. `had_changes` is what `has_changes` was before it."""
        self.has_changes = self.has_changes and had_changes

    def succeeded(self, statement: Statement, may_be_temporary: bool = False) -> None:
        """The server has run the statement. `may_be_temporary`: its table may be outside of the database."""
        if statement.control:
            self._follow_control(statement)
        elif not self.is_open:
            self.lock = Lock.NONE
        elif statement.changes_rows and not may_be_temporary:
            self.lock = Lock.WRITE
        elif statement.pragma and _ends_with_rollback(statement):
            self._deferral = [statement.sql]

    def _follow_control(self, statement: Statement) -> None:
        control = statement.control
        if statement.may_begin:
            if self._on(Event.BEGAN):
                self.began = clock.monotonic()
                self.lock = Lock.WRITE if statement.takes_write_lock else Lock.NONE
            self._savepoints.append(statement.savepoint if control == SAVEPOINT else None)
        elif control in (COMMIT, ROLLBACK) or self._is_outermost_release(statement):
            self.ended()
        elif statement.savepoint in self._savepoints:
            first_ended = self._position(statement.savepoint)
            if control == ROLLBACK_TO:  # unlike RELEASE, it keeps the savepoint itself
                first_ended += 1
            del self._savepoints[first_ended:]

    def _position(self, name: str) -> int:
        """Where a savepoint is among the open ones. If several have this name, SQLite takes the newest."""
        return len(self._savepoints) - 1 - self._savepoints[::-1].index(name)

    def _is_outermost_release(self, statement: Statement) -> bool:
        name = statement.savepoint
        return statement.control == RELEASE and name in self._savepoints and self._position(name) == 0


def _ends_with_rollback(statement: Statement) -> bool:
    """Whether a rollback undoes what this statement does to its connection.

    A statement `is_local` if it sets or creates something for this connection only. A rollback undoes a temporary
    table, but of the settings only defer_foreign_keys.
    """
    return statement.is_local and (statement.pragma is None or statement.pragma[0] == "defer_foreign_keys")
