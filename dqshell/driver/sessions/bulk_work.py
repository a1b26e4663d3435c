"""Define what a session needs to know of work that is more than one statement."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ...sqltext.statement import Statement
from ..node.connection import Connection
from ..node.exchange import Patience


class BulkWork:
    """Replaces the parameters of a statement to do more work than one statement. Only inside a transaction.

    It does not report what it changes, or what remains after a failure. The caller must roll that back.

    The session keeps the last one. So it must not refer to the session, or a dropped session would keep its locks.
    """

    requests = 1  # into which it is divided
    updates = False  # whether it may also update rows of the table into which its statement inserts

    def send(self, connection: Connection, statement: Statement, reply_timeout: Callable[[], Patience]) -> None:
        """Do the work, with a new timeout for each answer. Raises as Connection.exec does."""
        raise NotImplementedError

    def parts(self, statement: Statement) -> Sequence[tuple[str, int]]:
        """The SQL of its statements, each with how often it is run."""
        return [(statement.sql, self.requests)]

    def continues(self, earlier: BulkWork) -> bool:
        """Whether it does the same as that earlier work, but with other rows."""
        return earlier is self
