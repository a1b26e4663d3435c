"""End a transaction in which nothing has happened for too long.

One that has written is rolled back, as in PostgreSQL, but only if the user has set a limit. It keeps other writers out,
so it does no harm to the node.

One that has only read can make the node crash (releases.DIES_OF_READERS), so there it has a limit by default. It gives
up its snapshot: it is rolled back, and begun again without reading. PRAGMA data_version then tells the next statement
whether anybody has written since the snapshot was taken. If not, the new snapshot equals the old one, and the program
notices nothing. Otherwise the transaction is lost, so it never sees two different states.
"""

from __future__ import annotations

from contextlib import suppress
from time import monotonic

from ...errors import BusySnapshot, DatabaseError
from ...sqltext.statement import COMMIT, RELEASE, ROLLBACK, ROLLBACK_TO, Statement
from ...system.log import Logger
from ..node.connection import Connection
from ..quirks.releases import DIES_OF_READERS
from .state import State

_log = Logger(__name__)

USUAL_LIMIT = 30.0  # seconds

_VERSION = "PRAGMA data_version"
_NEEDS_NO_SNAPSHOT = (COMMIT, RELEASE, ROLLBACK, ROLLBACK_TO)


class IdleTransaction:
    """Applies the limit to the transaction of the session with this `state`."""

    def __init__(self, state: State) -> None:
        self._state = state
        self._since = 0.0  # when the last statement was answered
        self._is_warned = False
        self._version: object = None  # of the snapshot that was given up; None while it was not
        self._reason = ""

    def restart_clock(self) -> None:
        self._since, self._is_warned = monotonic(), False
        if not self._state.transaction.is_open:
            self._version = None

    @property
    def limit(self) -> float | None:
        """The seconds for which the open transaction may be idle; None if there is nothing to end."""
        link, transaction = self._state.link, self._state.transaction
        if not transaction.is_open or link.is_bare or self._version is not None:
            return None
        if transaction.only_reads and not transaction.has_read:
            return None
        if link.limits.idle is not None:
            return link.limits.idle or None
        if transaction.only_reads and link.kind.may(DIES_OF_READERS):
            return USUAL_LIMIT
        return None

    def is_due(self) -> bool:
        """Whether `act` has something to do: warn after a third of the limit, or end the transaction."""
        limit = self.limit
        if limit is None:
            return False
        due_after = limit if self._is_warned else limit / 3
        return monotonic() - self._since >= due_after

    def act(self) -> None:
        """Do what is due. The connection may have a result that was read on, and that the program is still fetching."""
        link, limit = self._state.link, self.limit
        if limit is None or link.connection is None or link.connection.has_unread_results or not self.is_due():
            return
        if not self._is_warned:
            self._is_warned = True
            self._warn(limit)
            return
        self._reason = f"it was idle for {limit:g} s"
        _log.info("rolling the transaction back, because %s", self._reason)
        with suppress(DatabaseError), link.connection.aside():  # the next statement finds the connection closed
            self._end(link.connection)
        self._since = monotonic()

    def _warn(self, limit: float) -> None:
        link = self._state.link
        harm = "keeps other writers waiting"
        if self._state.transaction.only_reads:
            harm = "can make the node crash" if link.kind.may(DIES_OF_READERS) else "sees only old data"
        link.listener.idle(
            f"the open transaction is idle, and {harm}. Run COMMIT or ROLLBACK. It will be rolled back after "
            f"{limit:g} s without a statement; .set idle_timeout SECONDS changes that"
        )

    def _end(self, connection: Connection) -> None:
        link, transaction = self._state.link, self._state.transaction
        try:
            if transaction.only_reads:
                version = connection.query(_VERSION).fetchall()
                connection.exec("; ".join([ROLLBACK, *transaction.openers]))
                self._version = version
                then = "It had only read, so it begins again by itself if nobody has written in the meantime"
            else:
                connection.exec(ROLLBACK)
                transaction.was_undone(self._reason)
                then = "Nothing of it was applied. Run BEGIN again, or ROLLBACK to continue without a transaction"
        except DatabaseError:
            connection.close()
            raise
        link.listener.idle(f"the transaction was rolled back, because {self._reason}. {then}")

    def resume(self, connection: Connection, statement: Statement) -> None:
        """Before a statement, take the snapshot again if it was given up. Raises TransactionLost if it is gone, or
        BusySnapshot for a write, as the server would have; and DatabaseError if the connection fails."""
        transaction = self._state.transaction
        if self._version is None or not transaction.is_open or statement.control in _NEEDS_NO_SNAPSHOT:
            return
        is_same = connection.query(_VERSION).fetchall() == self._version
        _log.info("the idle transaction %s", "goes on with an equal snapshot" if is_same else "has lost its snapshot")
        if not is_same:
            connection.exec(ROLLBACK)
            transaction.was_undone(f"{self._reason}, and another connection has written since; see idle_timeout")
        self._version = None
        if is_same:
            return
        if statement.writes:
            raise BusySnapshot("database is locked", code=517, node=connection.address)
        raise transaction.refusal(statement, "")
