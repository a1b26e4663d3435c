"""Define what a session needs to know of work that is more than one statement.

An import sends thousands of rows in many requests. For that, it calls `session.run(insert, work)` once, with a
`BulkWork` in place of the parameters. The session checks the INSERT as usual, and then lets `work.send` use the
connection. If the leader hangs meanwhile, retry_rule.py uses `parts` and `continues` to judge whether the work may be
repeated. The subclasses are in bulk/.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ...sqltext.statement import Statement
from ..node.connection import Connection
from ..node.exchange import Patience


class BulkWork:
    """Work of several statements or requests that a session runs like one statement. Only inside a transaction.

    It does not report what it changes, or what remains after a failure. The caller must roll that back.

    The session keeps the last one. So it must not refer to the session, or a dropped session would keep its locks.
    """

    requests = 1  # how many requests it takes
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
