"""Insert the rows that a table lacks, and update or skip those that it has.

This is for `import --on-conflict`. SQLite's upsert cannot do the job. It first builds a whole new row, so a row of only
`id` and `price` fails at any other column that is NOT NULL. It also fires BEFORE INSERT triggers and uses up an
AUTOINCREMENT number for each update, and does not tell how many rows were new.

So the rows go into a temporary table, whose trigger does the work for one row after another:

    UPDATE products SET price = NEW.price WHERE id = NEW.id;       -- these two for each key
    SELECT RAISE(IGNORE) WHERE changes();
    INSERT INTO products (id, price) VALUES (NEW.id, NEW.price);

Only a new row gets past the trigger. So the server's count of inserted rows is that of the new ones.

The statements of the trigger are called "steps", and the importer writes them (importing/on_conflict.py).

A "place" is the position of a column in a row. A "lookalike" is a second value that a field of a file may stand for:
`export` writes both the number 1 and the text '1' as 1 in CSV. It is sent in a further column beside the value.
A "pack" has the values of several rows, which are sent in one statement. DEFAULT stands for a value that a row omits.
"""

from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from typing import NamedTuple

from ...errors import DataError, IntegrityError
from ...sqltext.statement import Statement
from ...wire.messages import Result
from ..node.connection import Connection
from ..node.exchange import Patience
from .batch import DEFAULT, InsertStatement
from .pack import Pack

_INCOMING = "dqshell_incoming"
_VALUE = "dqshell_value_"
_LOOKALIKE = "dqshell_lookalike_"


class Merge(NamedTuple):
    """What to do with each row. Names are SQL.

    columns  the columns for which the rows have values
    updated  those of the columns that may be set in an existing row
    steps    returns the statements of the trigger, which get the values from `incoming_value`. Its arguments are:
             1. the places that were DEFAULT in all rows so far. Setting such a column to itself would fire its triggers
             2. the places that have had lookalikes, which the statements get from `incoming_lookalike`

    `may_try_insert` allows a plain INSERT to be tried first, as long as there are no lookalikes, and no NULLs in the
    places `needed`. The caller sets it if such an INSERT either does the same as the steps, or fails without a trace.

    A session can use only one Merge. It needs PRAGMA temp_store=MEMORY, because a temporary file crashes old servers.
    """

    table: str
    columns: Sequence[str]
    updated: Sequence[str]
    steps: Callable[[Collection[int], Collection[int]], Sequence[str]]
    may_try_insert: bool
    needed: Sequence[int] = ()


def incoming_value(place: int) -> str:
    """The SQL for a value of the row, after the conversion that its column makes."""
    return f"NEW.{_VALUE}{place}"


def incoming_lookalike(place: int) -> str:
    """The SQL for the lookalike of a value of the row, which is NULL if it has none."""
    return f"NEW.{_LOOKALIKE}{place}"


class MergeStatement(InsertStatement):
    """Carries out a Merge.

    The session checks each statement before it is sent, but cannot see what the trigger does. So `samples` gives it an
    INSERT into the real table, and an UPDATE of it. `meanwhile` does some of the caller's work while the server works.
    """

    updates = True

    def __init__(self, merge: Merge, meanwhile: Callable[[], bool] | None) -> None:
        head = f"INSERT INTO {merge.table}({','.join(merge.columns)}) VALUES"
        super().__init__(around=(head, ""), width=len(merge.columns), meanwhile=meanwhile, defaults={})
        self._merge = merge
        self._assignments = ", ".join(f"{column} = {column}" for column in merge.updated)
        self._unused = set(range(self.width))  # places that have been DEFAULT in all rows so far
        self._lookalike_places: list[int] = []  # places that have had lookalikes
        self._setups: dict[str, str] = {}  # the SQL from `_setup`, by the name of its temporary table

    def samples(self) -> list[tuple[str, int]]:
        samples = super().samples()
        if self._assignments:
            samples.append((f"UPDATE {self._merge.table} SET {self._assignments}", 0))
        return samples

    def send(self, connection: Connection, statement: Statement, reply_timeout: Callable[[], Patience]) -> None:
        """Send the rows in `_to_send`: by a plain INSERT as long as that works, and otherwise through the trigger.

        `_to_send` is the queue of packs of the base class. `_send_next` sends the first one, and removes it only if it
        succeeds. So a pack that the plain INSERT rejects is still there for the trigger. OR ABORT undoes all rows of
        that pack, even if the table declares another way to resolve conflicts, such as REPLACE.
        """
        self._lookalike_places = sorted(set(self._lookalike_places).union(*(pack.lookalikes for pack in self._to_send)))
        needed = (pack.values[place :: self.width] for place in self._merge.needed for pack in self._to_send)
        if self._merge.may_try_insert and not (self._lookalike_places or any(None in column for column in needed)):
            # A plain INSERT is faster while all rows are new. The trigger takes over at the first pack that fails.
            with suppress(IntegrityError, DataError):
                super().send(connection, Statement(statement.sql.replace("INTO", "OR ABORT INTO", 1)), reply_timeout)
                return
        for pack in self._to_send:
            self._unused = {place for place in self._unused if set(pack.values[place :: self.width]) == {DEFAULT}}
        name = self._incoming
        if name not in self._setups:
            self._setups[name] = self._setup(name)
        # The setup runs each time, because temporary objects end with their connection, and a rollback may undo them.
        connection.exec(self._setups[name], reply_timeout=reply_timeout())
        row = f"({','.join('?' * (self.width + len(self._lookalike_places)))})"
        sql = f"INSERT INTO {name} VALUES{','.join([row] * self._to_send[0].count)}"
        while self._to_send:
            self._send_next(connection, sql, self._to_send[0].with_lookalikes(self._lookalike_places), reply_timeout)

    @property
    def _incoming(self) -> str:
        """The name of the temporary table. It changes whenever the trigger needs other steps.

        The steps depend on two collections of places, whose sizes are part of the name. Any change alters a size,
        because `_unused` only shrinks, and `_lookalike_places` only grows.
        """
        return f"{_INCOMING}_{len(self._unused)}_{len(self._lookalike_places)}"

    def _send_literals(
        self, connection: Connection, sql: str, pack: Pack, reply_timeout: Callable[[], Patience]
    ) -> Result:
        """Send a pack with its values written into the SQL, for a server that cannot take so many parameters.

        The SQL then differs for each pack, so the server would compile the trigger anew each time. To avoid that, the
        rows go into a table without a trigger (`waiting`), from which one prepared statement passes them on.
        """
        name = self._incoming
        if not sql.startswith(f"INSERT INTO {name} "):  # this is the plain INSERT into the real table
            return super()._send_literals(connection, sql, pack, reply_timeout)
        waiting = f"{name}_waiting"
        setup = f"CREATE TEMP TABLE IF NOT EXISTS {waiting} AS SELECT * FROM {name} LIMIT 0; DELETE FROM {waiting}"
        connection.exec(setup, reply_timeout=reply_timeout())
        super()._send_literals(connection, sql.replace(name, waiting), pack, reply_timeout)
        handing_on = f"INSERT INTO {name} SELECT * FROM {waiting} ORDER BY rowid"
        return connection.exec_again(handing_on, reply_timeout=reply_timeout())

    def _setup(self, name: str) -> str:
        """The SQL that makes the temporary table `name` and its trigger, and empties the table."""
        merge = self._merge
        columns = [f"{column} AS {_VALUE}{place}" for place, column in enumerate(merge.columns)]
        columns += [f"NULL AS {_LOOKALIKE}{place}" for place in self._lookalike_places]
        steps = "; ".join(merge.steps(self._unused, self._lookalike_places))
        return f"""CREATE TEMP TABLE IF NOT EXISTS {name} AS SELECT {", ".join(columns)} FROM {merge.table} LIMIT 0;
            CREATE TEMP TRIGGER IF NOT EXISTS {name} BEFORE INSERT ON {name} BEGIN {steps}; END;
            DELETE FROM {name}"""

    def parts(self, statement: Statement) -> Sequence[tuple[str, int]]:
        """The SQL by which retry_rule.py judges this work: an upsert that costs as much as the trigger.

        The real statement cannot be judged on the next leader, which does not have the temporary trigger.
        """
        update = f" ON CONFLICT DO UPDATE SET {self._assignments}" if self._assignments else ""
        return [(statement.sql + update, self.requests)]
