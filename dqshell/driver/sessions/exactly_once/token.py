"""Write and check commit tokens: numbers that are committed with a transaction, and so tell whether it was applied.

Each session has a row in a small table, which holds the number of its last transaction. Each transaction that may write
also writes its own number there. If its COMMIT has no answer, we *claim* the number with a separate write. Either the
row already has the number: then the transaction was applied. Or the claim takes the number: then the transaction was
not applied and never will be, however late its COMMIT arrives. docs/internals/exactly-once-proof.md explains why that
is certain.

    the row has    the claim of number 8 finds that    and leaves
    8              transaction 8 was applied           8
    7              it was not applied                  8, so transaction 8 fails if it still arrives

Every claim changes its row. So when it is answered, it has passed through the present leader and a majority; a node
that has fallen behind cannot answer it. The result is final. If the answer to the claim is lost, it can be repeated.
"""

from dataclasses import dataclass
from enum import Enum

from ...node.connection import Connection
from ...node.exchange import Patience

TABLE = "dqshell_sessions"
KEPT_DAYS = 30  # days after which unused rows are deleted

# WITHOUT ROWID leaves last_insert_rowid() unchanged. Times are Unix times by the leader's clock. `applied` is 1 if the
# transaction `sequence` was applied, 0 if its number was claimed, and NULL if it was claimed after the row had gone.
_COLUMNS = (
    "(id TEXT PRIMARY KEY, sequence INTEGER NOT NULL, applied INTEGER, "
    "claims INTEGER NOT NULL, client TEXT NOT NULL, begun INTEGER NOT NULL, used INTEGER NOT NULL) WITHOUT ROWID"
)
CREATE = f"CREATE TABLE IF NOT EXISTS main.{TABLE} {_COLUMNS}"
TABLE_EXISTS = f"SELECT 1 FROM main.sqlite_master WHERE type = 'table' AND name = '{TABLE}'"

# If the user has agreed to the table, it stays. If a load (an import or a restore) has made it, the last load that
# uses it drops it again. The comment in this definition tells the two cases apart.
_OF_LOAD = f"{TABLE} /* for an import or a restore */ {_COLUMNS}"
CREATE_FOR_LOAD = f"CREATE TABLE IF NOT EXISTS main.{_OF_LOAD}"
TABLE_IS_OF_LOAD = f"{TABLE_EXISTS} AND sql = 'CREATE TABLE {_OF_LOAD}'"

_NOW = "CAST(strftime('%s', 'now') AS INTEGER)"


ADVANCE_FAILED_CODE = 1299  # SQLITE_CONSTRAINT_NOTNULL


class Fate(Enum):
    """What became of a transaction whose COMMIT had no answer."""

    APPLIED = "applied"
    NOT_APPLIED = "not applied"
    UNTOLD = "unknown for good"  # the row was removed, or holds the number of a later transaction


def begin_session(session: str, client: str) -> tuple[str, tuple[str, str]]:
    """SQL with parameters that adds a session's row.

    If the answer is lost, begin another session. An id is never used twice, so a row that was removed does not return.
    """
    sql = f"INSERT INTO main.{TABLE} VALUES (?, 0, 1, 0, ?, {_NOW}, {_NOW})"
    return sql, (session, client)


def end_session(session: str) -> str:
    """SQL that removes a session's row, and rows that were not used for a long time."""
    return f"DELETE FROM main.{TABLE} WHERE id = '{session}' OR used < {_NOW} - {KEPT_DAYS * 86400}"


@dataclass(frozen=True)
class CommitToken:
    """Identifies a transaction: its `number` in the session with this hexadecimal id."""

    session: str
    number: int

    @property
    def advance(self) -> str:
        """SQL that writes the number, as a part of the transaction itself.

        If the number is taken or the row is gone, the subquery gives NULL, so the statement fails with
        ADVANCE_FAILED_CODE.
        """
        return (
            f"INSERT INTO main.{TABLE} VALUES ('{self.session}', (SELECT {self.number} FROM main.{TABLE} "
            f"WHERE id = '{self.session}' AND sequence < {self.number}), 1, 0, '', 0, {_NOW}) ON CONFLICT(id) DO "
            "UPDATE SET sequence = excluded.sequence, applied = 1, used = excluded.used"
        )

    @property
    def row(self) -> str:
        """A query that returns a row if the session is known in this database."""
        return f"SELECT 1 FROM main.{TABLE} WHERE id = '{self.session}'"

    @property
    def is_free(self) -> str:
        """A query that returns a row if the transaction can go on, because the session's row is still unchanged."""
        return f"{self.row} AND sequence < {self.number}"

    def settle(self, connection: Connection, reply_timeout: Patience | None = None) -> Fate:
        """Claim the number, on a new connection to the leader.

        The result is final. Call it again after any error. Raises Busy while a transaction is open, even if it is the
        one in doubt, and otherwise as `Connection.exec` does.
        """
        claim = (
            f"INSERT INTO main.{TABLE} VALUES ('{self.session}', {self.number}, NULL, 1, '', {_NOW}, {_NOW}) "
            f"ON CONFLICT(id) DO UPDATE SET applied = CASE WHEN sequence < {self.number} THEN 0 ELSE applied END, "
            f"sequence = {self.number}, claims = claims + 1, used = {_NOW} WHERE sequence <= {self.number}"
        )
        # If the table was dropped, CREATE makes it again. The claim then inserts NULL for `applied`, which is UNTOLD.
        connection.exec(f"{CREATE}; {claim}", reply_timeout=reply_timeout)
        # The node that answered the claim can run this query even if it no longer leads.
        result = f"SELECT sequence, applied FROM main.{TABLE} WHERE id = '{self.session}'"
        rows = connection.query(result, reply_timeout=reply_timeout).fetchall()
        # `rows[0][0]` is `sequence`, which a later transaction may have raised, and `rows[0][1]` is `applied`.
        if len(rows) != 1 or rows[0][0] != self.number or rows[0][1] is None:
            return Fate.UNTOLD
        return Fate.APPLIED if rows[0][1] else Fate.NOT_APPLIED
