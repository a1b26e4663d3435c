"""Load a chosen table into a temporary one on this machine, to learn its size and whether its rows are accepted.

`restore --table` keeps the present definition of a table. If a UNIQUE index on books(title) was added after the backup,
two old rows with the same title no longer fit. The rehearsal finds that out before the cluster is changed. The size
decides whether the restore needs batches.
"""

from __future__ import annotations

from ....sqltext.quoting import quoted
from ..obstacles import refusal
from ..sqlite_file import EditRejected, SqliteFile
from ..trial import as_temporary
from .choice import ChosenTable, the_table


def has_new_constraints(table: ChosenTable) -> bool:
    """Whether its definition or its indexes have changed since the file was made."""
    return not {item.sql for item in table.objects("table", "index")} <= {item.sql for item in table.saved}


def rehearse(source: SqliteFile, table: ChosenTable) -> int:
    """Return the bytes that the table needs, with its indexes.

    Raises Refused if a row breaks a constraint, and Error if this machine lacks the room, a function or a collation.
    """
    name, columns = quoted(table.name), ", ".join(table.stored.columns)
    # As in any restore, a row that broke a CHECK at the time of the backup comes back as it was. So CHECK constraints
    # are tested only if the table's definition (`stored.sql`) differs from the one in the file (`saved`).
    has_same_checks = any(item.sql == table.stored.sql for item in table.saved)
    try:
        source.query(f"PRAGMA ignore_check_constraints={int(has_same_checks)}")
        source.query(as_temporary(table.stored.sql))
        source.query(f"INSERT OR ABORT INTO temp.{name} ({columns}) SELECT {columns} FROM main.{name}")
        for index in table.objects("index"):
            source.query(as_temporary(index.sql))
        return source.bytes_in_use("temp")
    except EditRejected as error:
        raise refusal(
            f"a row in {source.name} breaks a constraint that {the_table(table.name)} has now: {error.message}",
            "Correct such rows in a copy of the file, with sqlite3, and restore from that copy.",
        ) from None
    finally:
        source.query(f"DROP TABLE IF EXISTS temp.{name}")  # it would hide the file's table
