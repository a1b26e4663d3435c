"""Let PRAGMA foreign_keys work after queries, as it does in sqlite3, without weakening their transaction.

SQLite ignores that PRAGMA inside a transaction. In sqlite3, a query begins none; in our PEP 249 interface it does:

    SELECT ...                  begins a transaction
    PRAGMA foreign_keys=OFF     would be ignored, so connection.py postpones it
    DROP TABLE authors          before this, we end the transaction, set the PRAGMA, and begin another

The setting only concerns writes, so it can wait for the first one. If another client has written since the query, the
write gets BusySnapshot, as it would have in the old transaction.

For the same reason, BEGIN and VACUUM succeed in a transaction that has postponed the PRAGMA and written nothing: that
transaction is ended first.
"""

from __future__ import annotations

from ...errors import BusySnapshot
from ...sqltext.statement import BEGIN, COMMIT, ROLLBACK, Statement
from ...system.log import Logger
from ..sessions.foreign_keys import turns_on
from ..sessions.session import Session

_log = Logger(__name__)


class PostponedPragma:
    """A PRAGMA foreign_keys that waits until its transaction writes or ends."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self.value: int | None = None  # what it is going to be set to; None if nothing waits

    def set(self, argument: str) -> None:
        _log.debug("PRAGMA foreign_keys is postponed until the transaction writes or ends")
        self.value = int(turns_on(argument))

    def before(self, statement: Statement) -> None:
        """Set the PRAGMA if the time has come. Raises BusySnapshot, and as Session.run does."""
        transaction = self._session.transaction
        if self.value is None or transaction.is_lost:
            return
        if not transaction.in_progress:
            self._apply()
        elif statement.control == BEGIN or statement.verb == "VACUUM":  # the program expects no transaction here
            self._end_transaction()
            self._apply()
        elif not (statement.reads or statement.control in (COMMIT, ROLLBACK) or _is_setting(statement)):
            self._replace_transaction()

    def _end_transaction(self) -> None:
        """A COMMIT can fail with an unknown outcome, which the program would take for that of its own statement. So
        there is one only if a rollback may undo something, such as a write that was made directly on the session."""
        self._session.run(COMMIT if self._session.transaction.has_changes else ROLLBACK)

    def _apply(self) -> None:
        self._session.run(f"PRAGMA foreign_keys={self.value}")
        self.value = None

    def _replace_transaction(self) -> None:
        """End the transaction, set the PRAGMA, and begin another. Raises BusySnapshot if that sees other data."""
        session = self._session
        if session.run("PRAGMA foreign_keys").fetchall() == [(self.value,)]:
            self.value = None
            return
        _log.debug("replacing the transaction, which has only read, to set PRAGMA foreign_keys")
        seen = self._snapshot()
        is_same = False
        try:
            self._end_transaction()
            self._apply()
            session.run(BEGIN)
            is_same = self._snapshot() == seen
        finally:
            if not is_same:  # nothing more must run until the program has rolled back
                if session.transaction.in_progress:
                    session.run(ROLLBACK)
                session.transaction.was_undone("what it had read may be out of date")
        if not is_same:
            raise BusySnapshot("database is locked", code=517, node=session.node)  # SQLITE_BUSY_SNAPSHOT

    def _snapshot(self) -> object:
        """What identifies the data that the transaction sees. Each connection counts versions for itself."""
        version = self._session.run("PRAGMA data_version").fetchall()
        return version, self._session._state.link.connection


def _is_setting(statement: Statement) -> bool:
    """Whether it is a PRAGMA that sets something for this connection only."""
    return statement.is_local and statement.pragma is not None
