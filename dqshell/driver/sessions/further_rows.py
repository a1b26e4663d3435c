"""Find out whether a DELETE has changed more rows than it reports.

The server counts only the rows of the statement's own table. On LXD, to delete one project reports 1 row, although
foreign keys also delete all of its instances. total_changes() includes those rows, so we read it before and after the
statement. That costs two round trips, which only the prompt pays, and only on a schema with triggers or foreign keys.
"""

from ...errors.classes import Cancelled, DatabaseError
from ...sqltext.quoting import text_literal
from ...sqltext.statement import Statement
from ...system.interrupts import note
from ..node.connection import Connection, Unsent
from ..node.exchange import Patience


class MeasuredDelete(Statement):
    """A DELETE whose caller wants to know what foreign keys and triggers have done. The session sets these:

    further_rows  how many more rows have changed; 0 also if that could not be found out
    is_exact      False if that number may include the internal rows of a virtual table, such as a full-text index
    """

    further_rows = 0
    is_exact = True
    _total_before = 0

    def before(self, connection: Connection, reply_timeout: Patience) -> None:
        """Call this right before the statement is sent. Raises NotSent, DatabaseError."""
        with Unsent(connection):
            [(total,)] = connection.query("SELECT total_changes()", reply_timeout=reply_timeout).fetchall()
        self._total_before = int(str(total))

    def after(self, connection: Connection, reply_timeout: Patience, changed: int, has_virtual_tables: bool) -> None:
        """Call this after the DELETE, which has reported `changed` rows.

        It raises nothing, because the DELETE has succeeded.
        """
        # The query returns no row if the DELETE was from a virtual table. Such a table has no triggers or foreign keys,
        # but total_changes() also counts its writes to its internal tables.
        name = text_literal(self.target.name if self.target else "")
        is_target = f"type = 'table' AND name = {name} COLLATE NOCASE"
        is_virtual = f"EXISTS (SELECT 1 FROM sqlite_master WHERE {is_target} AND rootpage = 0)"
        query = f"SELECT total_changes() WHERE NOT {is_virtual}"
        try:
            rows = connection.query(query, reply_timeout=reply_timeout).fetchall()
        except DatabaseError:
            return
        except Cancelled:
            note()  # the interrupt is for whatever comes next
            return
        if rows:
            self.further_rows = max(int(str(rows[0][0])) - self._total_before - changed, 0)
            self.is_exact = not has_virtual_tables
