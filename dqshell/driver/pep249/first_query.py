"""Refuse a write that may rest on data which has changed, although the queries before it began no transaction.

A transaction that has only read makes a node of dqlite 1.18.2 to 1.18.7 crash while others write (DIES_OF_READERS). So
by default, a query begins none. But a program that reads a balance, and writes a new one, must not lose the update of
another client. These requests give it the same protection as a transaction:

    the program     one round trip
    SELECT ...      PRAGMA data_version; SELECT ...
    UPDATE ...      BEGIN IMMEDIATE; PRAGMA data_version     if the versions differ: ROLLBACK, and BusySnapshot
                    UPDATE ...

The version changes whenever another connection commits. It means something only on its own connection, so after a
reconnection the write raises TransactionLost.
"""

from ...errors import BusySnapshot, TransactionLost
from ...errors.facts import Effect
from ...sqltext.pragmas import WRITING_PRAGMAS
from ...sqltext.statement import ROLLBACK, Statement
from ..routing.reply import DATA_VERSION, DataVersion
from ..sessions.session import Session

_ASK = Statement(DATA_VERSION)


class FirstQuery:
    """The data that a program has read since its last `commit` or `rollback`, outside a transaction.

    version         that of the data at its first query; None if there was none, or if a write was allowed since
    is_outdated     a write was refused, and each further one will be until `forget`
    is_only_pragma  the program has read nothing but a number such as `PRAGMA user_version`
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self.forget()

    def forget(self) -> None:
        self.version: DataVersion | None = None
        self.is_outdated = self.is_only_pragma = False

    def note(self) -> None:
        """Note the version with a request of its own, unless one is noted. Raises as Session.run does."""
        self.version = self.version or self._ask()

    def note_pragma(self, statement: Statement) -> None:
        """As `note`, if this PRAGMA reads a number such as user_version, on which a migration may rest."""
        if statement.reads and statement.pragma and statement.pragma[0] in WRITING_PRAGMAS:
            self.note()
            self.is_only_pragma = True

    def allow_write(self) -> None:
        """Begin a transaction with the write lock, unless one is open, and check that the data is still the same.

        Raises BusySnapshot, TransactionLost, and as Session.run does.
        """
        session, seen = self._session, self.version
        begins = not session.transaction.is_open
        if begins:
            session.run("BEGIN IMMEDIATE", behind=[_ASK] if seen else ())
        if seen is None or (now := self._ask()) == seen:
            self.forget()
            return
        self.is_outdated = True
        if now.connection is not seen.connection:
            session.run(ROLLBACK)
            reason = "the connection on which it had read has ended, so its data may have changed"
            session.transaction.was_undone(reason)
            raise TransactionLost(f"the transaction cannot write: {reason}").amended(Effect.NOT_RUN)
        if begins:
            session.run(ROLLBACK)
        raise BusySnapshot("database is locked", code=517, node=session.node)  # SQLITE_BUSY_SNAPSHOT

    def _ask(self) -> DataVersion:
        rows = self._session.run(_ASK).fetchall()
        return DataVersion(self._session._state.link.connection, rows)
