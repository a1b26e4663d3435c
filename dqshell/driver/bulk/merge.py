"""Insert the rows that a table lacks, and update or skip those that it has.

SQLite's upsert cannot do this job. It first builds a whole new row, so a row of only `id` and `price` fails at any
other column that is NOT NULL. It also fires BEFORE INSERT triggers and uses up an AUTOINCREMENT number for each update,
and does not tell how many rows were new.

So the rows go into a temporary table, whose trigger does the work for one row after another:

    UPDATE products SET price = NEW.price WHERE id = NEW.id;       -- these two for each key
    SELECT RAISE(IGNORE) WHERE changes();
    INSERT INTO products (id, price) VALUES (NEW.id, NEW.price);

Only a new row gets past the trigger. So the server's count of inserted rows is that of the new ones.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from ...sqltext.statement import Statement
from ..node.connection import Connection
from ..node.exchange import Patience
from .batch import InsertStatement

_INCOMING = "dqshell_incoming"


class Merge(NamedTuple):
    """What to do with each row. All fields are SQL.

    columns  those that the rows have values for
    updated  those of them that may be set in an existing row
    steps    the statements of the trigger, which get the values from `incoming_value`

    A session can use only one Merge. It needs PRAGMA temp_store=MEMORY, because a temporary file crashes old servers.
    """

    table: str
    columns: Sequence[str]
    updated: Sequence[str]
    steps: Sequence[str]


def incoming_value(place: int) -> str:
    """The SQL for a value of the row, after the conversion that its column makes."""
    return f"NEW.{_INCOMING}_{place}"


class MergeStatement(InsertStatement):
    """Carries out a Merge. The session's guards see an INSERT into the real table."""

    def __init__(self, merge: Merge, meanwhile: Callable[[], bool] | None) -> None:
        self._head = f"INSERT INTO {merge.table}({','.join(merge.columns)}) VALUES"
        super().__init__((self._head, ""), len(merge.columns), meanwhile, {})
        self._table = merge.table
        self._assignments = ", ".join(f"{column} = {column}" for column in merge.updated)
        columns = ", ".join(f"{column} AS {_INCOMING}_{place}" for place, column in enumerate(merge.columns))
        self._setup = f"""CREATE TEMP TABLE IF NOT EXISTS {_INCOMING} AS SELECT {columns} FROM {merge.table} LIMIT 0;
            CREATE TEMP TRIGGER IF NOT EXISTS {_INCOMING} BEFORE INSERT ON {_INCOMING}
            BEGIN {"; ".join(merge.steps)}; END;
            DELETE FROM {_INCOMING}"""

    def samples(self) -> list[tuple[str, int]]:
        samples = super().samples()
        if self._assignments:
            samples.append((f"UPDATE {self._table} SET {self._assignments}", 0))
        return samples

    def send(self, connection: Connection, statement: Statement, reply_timeout: Callable[[], Patience]) -> None:
        # Each time, because the temporary objects end with their connection, and a rollback may take them back.
        connection.exec(self._setup, reply_timeout=reply_timeout())
        rows = statement.sql.removeprefix(self._head)
        super().send(connection, Statement(f"INSERT INTO {_INCOMING} VALUES{rows}"), reply_timeout)

    def parts(self, statement: Statement) -> Sequence[tuple[str, int]]:
        """An upsert that costs as much, because the next leader could not judge a trigger that it does not have."""
        update = f" ON CONFLICT DO UPDATE SET {self._assignments}" if self._assignments else ""
        return [(statement.sql + update, self.requests)]
