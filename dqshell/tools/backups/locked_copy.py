"""Store the results of queries on the leader, under the write lock. This is the last resort of a copy (see dump.py).

From dqlite 1.18.2 on, a leader crashes if a read stays open while others write a lot. So a large database cannot be
copied in a long read transaction. Instead, one request takes the write lock, and runs for each query:

    CREATE TABLE temp.dqshell_stored_0 AS SELECT ...

Nobody can write meanwhile, so the WAL cannot grow, and the node finishes the request without waiting for us. by_sql.py
then reads these temporary tables, which locks nothing. They end with the connection.
"""

from __future__ import annotations

from collections.abc import Sequence

from ...driver import Connection
from ...driver.quirks.write_lock import take_write_lock
from ...errors import Busy, DatabaseError, Error
from ...sqltext.subquery import Subquery

_LOCK_WAIT_SECONDS = 30.0
_FILE_ERROR_CODES = (10, 13, 14)  # SQLite's codes IOERR, FULL and CANTOPEN


def store(leader: Connection, queries: Sequence[Subquery]) -> list[str]:
    """Store the result of each query in a temporary table, and return the names of these tables. Raises Error.

    Each table has the columns c0, c1, ..., and rowids from 1 on.
    """
    tables = [f"temp.dqshell_stored_{number}" for number in range(len(queries))]
    # Never in memory, because a node's allocator keeps what is freed.
    leader.exec("PRAGMA temp_store=FILE")
    try:
        take_write_lock(leader, _LOCK_WAIT_SECONDS, then=[*map(_statement_to_store, tables, queries), "COMMIT"])
    except Busy as error:
        advice = (
            f"No copy was made, because other clients have kept the write lock for {_LOCK_WAIT_SECONDS:g} s. Run the "
            "command again."
        )
        raise error.amended(advice=advice, statement=None) from None
    except DatabaseError as error:
        # The lowest byte of an extended result code is SQLite's primary code.
        if (error.code or 0) & 0xFF not in _FILE_ERROR_CODES:
            raise
        raise Error(
            f"{leader.address} cannot store a copy of the database in its temporary directory: {error.reason}",
            advice="Free some space in that directory, and try again. Or run `backup --directory DIR` on a node's "
            "machine, which reads the node's files instead.",
        ) from None
    return tables


def _statement_to_store(table: str, query: Subquery) -> str:
    """The CREATE TABLE for one result. The plus leaves each column without a type, so no value is converted."""
    selected = ", ".join(f"+{name} AS {name}" for name in query.columns)
    return f"CREATE TABLE {table} AS {query.select(selected)}"
