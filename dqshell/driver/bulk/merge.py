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

from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from typing import NamedTuple

from ...errors import DataError, IntegrityError
from ...sqltext.statement import Statement
from ..node.connection import Connection
from ..node.exchange import Patience
from .batch import DEFAULT, InsertStatement

_INCOMING = "dqshell_incoming"
_VALUE = "dqshell_value_"


class Merge(NamedTuple):
    """What to do with each row. Names are SQL.

    columns  those that the rows have values for
    updated  those of them that may be set in an existing row
    steps    returns the statements of the trigger, which get the values from `incoming_value`. It is given the places
             that have been DEFAULT in all rows so far: to set such a column to itself would fire its triggers

    `may_try_insert`: a plain INSERT either does the same as the steps, or fails and leaves no trace.

    A session can use only one Merge. It needs PRAGMA temp_store=MEMORY, because a temporary file crashes old servers.
    """

    table: str
    columns: Sequence[str]
    updated: Sequence[str]
    steps: Callable[[Collection[int]], Sequence[str]]
    may_try_insert: bool


def incoming_value(place: int) -> str:
    """The SQL for a value of the row, after the conversion that its column makes."""
    return f"NEW.{_VALUE}{place}"


class MergeStatement(InsertStatement):
    """Carries out a Merge. The session's guards see an INSERT into the real table."""

    def __init__(self, merge: Merge, meanwhile: Callable[[], bool] | None) -> None:
        self._head = f"INSERT INTO {merge.table}({','.join(merge.columns)}) VALUES"
        super().__init__((self._head, ""), len(merge.columns), meanwhile, {})
        self._merge = merge
        self._assignments = ", ".join(f"{column} = {column}" for column in merge.updated)
        self._unused = set(range(self.width))  # places that have been DEFAULT in all rows so far
        self._setups: dict[str, str] = {}  # by the name of the temporary table

    def samples(self) -> list[tuple[str, int]]:
        samples = super().samples()
        if self._assignments:
            samples.append((f"UPDATE {self._merge.table} SET {self._assignments}", 0))
        return samples

    def send(self, connection: Connection, statement: Statement, reply_timeout: Callable[[], Patience]) -> None:
        if self._merge.may_try_insert:
            # That is faster as long as all rows are new. The trigger goes on with the first pack that has failed.
            with suppress(IntegrityError, DataError):
                super().send(connection, Statement(statement.sql.replace("INTO", "OR ABORT INTO", 1)), reply_timeout)
                return
        for pack in self._to_send:
            self._unused = {place for place in self._unused if set(pack.values[place :: self.width]) == {DEFAULT}}
        name = f"{_INCOMING}_{len(self._unused)}"  # other steps get another table
        if name not in self._setups:
            self._setups[name] = self._setup(name)
        # Each time, because the temporary objects end with their connection, and a rollback may take them back.
        connection.exec(self._setups[name], reply_timeout=reply_timeout())
        rows = statement.sql.removeprefix(self._head)
        super().send(connection, Statement(f"INSERT INTO {name} VALUES{rows}"), reply_timeout)

    def _setup(self, name: str) -> str:
        merge = self._merge
        columns = ", ".join(f"{column} AS {_VALUE}{place}" for place, column in enumerate(merge.columns))
        steps = "; ".join(merge.steps(self._unused))
        return f"""CREATE TEMP TABLE IF NOT EXISTS {name} AS SELECT {columns} FROM {merge.table} LIMIT 0;
            CREATE TEMP TRIGGER IF NOT EXISTS {name} BEFORE INSERT ON {name} BEGIN {steps}; END;
            DELETE FROM {name}"""

    def parts(self, statement: Statement) -> Sequence[tuple[str, int]]:
        """An upsert that costs as much, because the next leader could not judge a trigger that it does not have."""
        update = f" ON CONFLICT DO UPDATE SET {self._assignments}" if self._assignments else ""
        return [(statement.sql + update, self.requests)]
