"""End a transaction that is left open for too long.

An open transaction that has read holds a snapshot of the data. On dqlite 1.18.2 to 1.18.7, the node crashes if others
write about 33 MB meanwhile. A forgotten `BEGIN; SELECT ...` is enough. So a thread of background.py rolls such a
transaction back. The first line that fits decides when:

    the user has set a limit                  after that time without a statement or a fetch, as in PostgreSQL
    it has the write lock                     never: it keeps other writers out, so it does no harm to the node
    the server survives readers               never (see releases.DIES_OF_READERS)
    it has only read, at the prompt           after USUAL_IDLE_SECONDS
    others write much (see deadly_readers.py)  as soon as the program pauses
    others may write steadily                 after USUAL_IDLE_SECONDS without a statement

A transaction that has only read just gives up its snapshot: it is rolled back, and begun again without reading. PRAGMA
data_version then tells the next statement whether anybody has written since the snapshot was taken. If not, the new
snapshot equals the old one, and the program notices nothing. Otherwise the transaction is lost, so it never sees two
different states.

A snapshot here is SQLite's: the state of the database that a transaction sees. The user's limit is `limits.idle`; None
if there is none, and 0 for "never".
"""

from ...errors import BusySnapshot, DatabaseError
from ...sqltext.statement import COMMIT, RELEASE, ROLLBACK, ROLLBACK_TO, Statement
from ...system import clock
from ...system.module_log import ModuleLog
from ..node.connection import Connection
from ..quirks.deadly_readers import CrashRisk, OtherWriters, WatchedPlace
from ..quirks.releases import DIES_OF_READERS
from ..routing.reply import DATA_VERSION
from .state import State
from .transaction import BEGIN_AGAIN, Lock

_log = ModuleLog(__name__)

USUAL_IDLE_SECONDS = 30.0
# Seconds that count as a pause of the program, and the age of a transaction from which other writers are watched. The
# watch must begin early: once they have written too much, opening our second connection would itself crash the node.
_MIN_PAUSE_SECONDS = 0.25

_NEEDS_NO_SNAPSHOT = (COMMIT, RELEASE, ROLLBACK, ROLLBACK_TO)


class IdleTransaction:
    """Decides when the idle transaction of the session with this `state` must end, and ends it.

    is_attended  a person types the statements, and sees the listener's warnings
    has_fetched  the caller sets this when the program takes rows, which is cheaper than reading the clock each time
    """

    def __init__(self, state: State) -> None:
        self.is_attended = False
        self.has_fetched = False
        self._state = state
        self._ran = 0.0  # when the last statement was answered
        self._active = 0.0  # when the last statement was answered or rows were last fetched, whichever is later
        self._is_warned = False
        self._others: OtherWriters | None = None
        self._watched = 0.0  # `transaction.began` of the transaction for which `_others` watches
        self._version: object = None  # PRAGMA data_version of the snapshot that was given up; None if there is none
        self._reason = ""  # why the last rollback was made

    def restart_clock(self) -> bool:
        """Note that a statement has ended, so that the idle time begins anew. Returns `may_expire`."""
        if not self._state.transaction.is_open:
            self._others = None
            return False
        self._ran = self._active = clock.monotonic()
        self._is_warned = False
        return self.may_expire

    @property
    def may_expire(self) -> bool:
        """Whether there is a transaction that may have to be ended, by the table at the top of this file.

        One that has already given up its snapshot holds nothing, and need not be ended.
        """
        link, transaction = self._state.link, self._state.transaction
        if not transaction.is_open or link.is_bare or self._version is not None:  # bare: no database is open
            return False
        if link.limits.idle is not None:
            return link.limits.idle > 0
        return transaction.lock is not Lock.WRITE and link.kind.may(DIES_OF_READERS)

    @property
    def holds_snapshot(self) -> bool:
        """Whether the transaction endangers the node with a snapshot that `release` can give up."""
        link, transaction = self._state.link, self._state.transaction
        is_reader = transaction.is_open and transaction.only_reads and transaction.lock is not Lock.NONE
        return is_reader and link.kind.may(DIES_OF_READERS)

    @property
    def limit(self) -> float | None:
        """The seconds for which the open transaction may be idle; None if time alone does not end it."""
        transaction = self._state.transaction
        if not self.may_expire or transaction.lock is Lock.NONE:
            return None
        if self._state.link.limits.idle is None and self.is_attended and transaction.only_reads:
            return USUAL_IDLE_SECONDS
        return self._state.link.limits.idle

    def watch_others(self) -> None:
        """Start or stop watching other writers.

        They are watched if the transaction may expire, has read or written, and has no time `limit` that ends it
        anyway. This does not need the session's thread lock, so it also works during a long query.
        """
        link, transaction = self._state.link, self._state.transaction
        node, began = link.address, transaction.began
        if node is None or not self.may_expire or transaction.lock is Lock.NONE or self.limit is not None:
            self._others = None
        elif (self._others is None or self._watched != began) and clock.monotonic() - began >= _MIN_PAUSE_SECONDS:
            others = OtherWriters()
            ids = frozenset(member.id for member in link.members)
            others.watch(WatchedPlace(node, link.database, ids, repr(link.network.via.routes)), link.network.connect)
            self._others, self._watched = others, began

    def _danger(self) -> str:
        """Why the transaction must end for the sake of the node; "" if it need not.

        `others.wrote_after` is a time after which another client has certainly committed. If that client committed
        after our last statement had ended, our transaction cannot hold the write lock.
        """
        others, transaction = self._others, self._state.transaction
        if others is None or self._watched != transaction.began or not self.may_expire:
            return ""
        if not transaction.only_reads and others.wrote_after < self._ran:
            return ""  # its last statement may have taken the write lock
        pause = clock.monotonic() - self._ran
        if others.danger is CrashRisk.CERTAIN and pause >= _MIN_PAUSE_SECONDS:
            return "other clients wrote so much that the open transaction could crash the node"
        if others.danger is CrashRisk.POSSIBLE and pause >= USUAL_IDLE_SECONDS:
            return f"it was idle for {pause:.0f} s while other clients may have written enough to crash the node"
        return ""

    def is_due(self) -> bool:
        """Whether `act` has something to do: warn after a third of the limit, or end the transaction."""
        if self.has_fetched:
            self.has_fetched = self._is_warned = False
            self._active = clock.monotonic()
        limit = self.limit
        if limit is None:
            return bool(self._danger())
        due_after = limit if self._is_warned else limit / 3
        return clock.monotonic() - self._active >= due_after

    def act(self) -> None:
        """Warn, or end the transaction, if that is due.

        The program may still be fetching rows that were read ahead for it. Only a result that is still unread on the
        connection makes this wait.
        """
        link, limit = self._state.link, self.limit
        if link.connection is None or link.connection.has_unread_results or not self.is_due():
            return
        if limit is not None and not self._is_warned:
            self._is_warned = True
            self._warn(limit)
            return
        reason = self._danger() if limit is None else f"it was idle for {limit:g} s"
        self.release(reason)
        self._reason += " (see the setting idle_timeout)"  # for the error of a later statement
        self._ran = self._active = clock.monotonic()
        if self._state.transaction.is_lost:
            then = f"Nothing of it was applied. {BEGIN_AGAIN}"
        else:
            then = (
                "It had only read, so you can continue it as long as no other client has written. Otherwise, your "
                "next statement fails, and you must start again with BEGIN"
            )
        if link.is_open:
            link.listener.idle(f"the transaction was rolled back, because {reason}. {then}")

    def _warn(self, limit: float) -> None:
        link = self._state.link
        harm = "keeps other writers waiting"
        if not self._state.transaction.blocks_others:
            harm = "can make the node crash" if link.kind.may(DIES_OF_READERS) else "sees only old data"
        link.listener.idle(
            f"the open transaction is idle, and {harm}. Run COMMIT or ROLLBACK. If you run no statement for "
            f"{limit:g} s, dqshell rolls the transaction back (`.set idle_timeout SECONDS` changes this limit)"
        )

    def release(self, reason: str) -> None:
        """Roll the open transaction back now, and tell nobody. No result may be unread."""
        connection = self._state.link.connection
        if connection is None:
            return
        _log.info("rolling the transaction back, because %s", reason)
        self._reason, self._others = reason, None
        with connection.aside():
            try:
                self._roll_back(connection)
            except DatabaseError:
                connection.close()  # the next statement finds that, and reports the loss

    def _roll_back(self, connection: Connection) -> None:
        """Roll back. A transaction that has only read is begun again by its `openers`: its BEGIN and its savepoints."""
        transaction = self._state.transaction
        if transaction.only_reads:
            version = connection.query(DATA_VERSION).fetchall()
            for sql in ROLLBACK, *transaction.openers:  # in one request, the openers would wait for other writers
                connection.exec(sql)
            self._version = version
            transaction.gave_up_snapshot()
            self._state.declared.rolled_back()  # the triggers of value_triggers.py may be gone now
        else:
            connection.exec(ROLLBACK)
            transaction.was_undone(self._reason, is_told=self.is_attended)

    def resume(self, connection: Connection, statement: Statement) -> None:
        """Before a statement, take the snapshot again if it was given up.

        If another client has written since, the transaction is lost. A write then raises BusySnapshot, as it would have
        on the server, and any other statement raises TransactionLost. Raises DatabaseError if the connection fails.
        """
        transaction = self._state.transaction
        if not transaction.is_open:  # it may have ended without a statement, as when its session was closed
            self._version = None
        if self._version is None or statement.control in _NEEDS_NO_SNAPSHOT:
            return
        is_same = connection.query(DATA_VERSION).fetchall() == self._version
        _log.info("the idle transaction %s", "goes on with an equal snapshot" if is_same else "has lost its snapshot")
        if is_same:
            transaction.took_snapshot()
            self._version = None
            return
        connection.exec(ROLLBACK)
        transaction.was_undone(f"{self._reason}, and another client may have written since")
        if statement.writes:
            raise BusySnapshot("database is locked", code=517, node=connection.address)  # SQLITE_BUSY_SNAPSHOT
        raise transaction.refuse(statement, "")
