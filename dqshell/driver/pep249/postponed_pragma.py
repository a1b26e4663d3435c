"""Let PRAGMA foreign_keys work after queries, as it does in sqlite3, without weakening their transaction.

SQLite ignores that PRAGMA inside a transaction. In sqlite3, a query begins none; in our PEP 249 interface it does:

    SELECT ...                  begins a transaction
    PRAGMA foreign_keys=OFF     would be ignored, so connection.py postpones it
    DROP TABLE authors          before this, we end the transaction, set the PRAGMA, and begin another

The setting only concerns writes, so it can wait for the first one. If another client has written since the query, the
write gets BusySnapshot, as it would have in the old transaction.

In sqlite3, BEGIN and VACUUM also work after queries. So if one of them comes while the PRAGMA is postponed, the
transaction, which has written nothing, is ended first.
"""

from __future__ import annotations

import logging

from ...errors import BusySnapshot
from ...sqltext.statement import BEGIN, COMMIT, ROLLBACK, Statement
from ..sessions.foreign_keys import turns_on
from ..sessions.session import Session

_log = logging.getLogger(__name__)


class PostponedPragma:
    """A PRAGMA foreign_keys that waits until its transaction writes or ends."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self.value: int | None = None  # what it is going to be set to; None if nothing waits

    def set(self, argument: str) -> None:
        _log.debug("PRAGMA foreign_keys is postponed until the transaction writes or ends")
        self.value = int(turns_on(argument))

    def before(self, statement: Statement) -> None:
        """Set the postponed PRAGMA if this statement needs it. Raises BusySnapshot, and as Session.run does.

        Inside a transaction, it stays postponed through queries, COMMIT, ROLLBACK, and PRAGMAs that only set something
        for the connection. Any other statement, such as a write, needs it.
        """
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
        """End the transaction, by ROLLBACK if possible.

        A COMMIT can fail with an unknown outcome, which the program would take for that of its own statement. So COMMIT
        is used only if the transaction has changes, such as a write that was made directly on the session.
        """
        self._session.run(COMMIT if self._session.transaction.has_changes else ROLLBACK)

    def _apply(self) -> None:
        self._session.run(f"PRAGMA foreign_keys={self.value}")
        self.value = None

    def _replace_transaction(self) -> None:
        """End the transaction, set the PRAGMA, and begin another. Raises BusySnapshot if the data may have changed."""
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
        """A value that identifies the data that the transaction sees.

        It includes the connection, because PRAGMA data_version can be compared only within one connection.
        """
        version = self._session.run("PRAGMA data_version").fetchall()
        return version, self._session._state.link.connection


def _is_setting(statement: Statement) -> bool:
    """Whether it is a PRAGMA that sets something for this connection only."""
    return statement.is_local and statement.pragma is not None
