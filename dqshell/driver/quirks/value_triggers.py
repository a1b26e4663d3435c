"""Refuse values that would crash a server when a client reads them (see declared_types.py), with temporary triggers.

The triggers belong to the connection, and check everything that is written through it: literals, parameters, INSERT ...
SELECT, other triggers. Creating one takes 0.1 ms, so only tables that are written to get them.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...errors import Busy, DatabaseError
from ...sqltext.quoting import quoted
from ..node.connection import Connection
from ..node.exchange import Patience
from .releases import CRASHES_ON_FILES, OURS, identify

Column = tuple[str, str, bool]  # name, declared type, whether it is generated

_BEGINNING = 2000  # characters of a write that are searched for its table's name


class ValueTriggers:
    """The triggers of one connection."""

    def __init__(self, has_temporary: bool) -> None:
        """`has_temporary`: the connection already has a schema for temporary objects."""
        self._has_temporary = has_temporary
        self._made: set[str] = set()  # names of triggers that may exist
        self._columns: dict[str, list[Column]] = {}  # columns to check, by table
        self._reached: set[str] = set()  # tables that other triggers may write to
        self._written: set[str] = set()  # tables that need triggers
        self._watched: set[str] = set()  # tables that have them
        self._passing: set[str] = set()  # tables that got them in the open transaction, which may be undone

    def watch(self, columns: dict[str, list[Column]], reached: set[str]) -> None:
        """The schema has changed; check these columns from now on."""
        self._columns = columns
        self._reached = reached
        self._written &= columns.keys()
        self._watched.clear()
        self._passing.clear()

    def rolled_back(self) -> None:
        """Triggers created in the transaction may be gone."""
        self._watched -= self._passing
        self._passing.clear()

    def prepare(self, connection: Connection, write: str, is_open: bool, reply_timeout: Patience) -> None:
        """Create missing triggers before a write, or before a transaction if `write` is "".

        `is_open`: a transaction is open. Raises DatabaseError.
        """
        if self._passing and not is_open:
            self.rolled_back()
        if write and len(self._written) < len(self._columns):
            text = (write if write[:4].upper() == "WITH" else write[:_BEGINNING]).lower()
            named = {table for table in self._columns if table.lower().replace('"', '""') in text}
            self._written |= named | self._reached
        missing = self._written - self._watched
        if not missing:
            return
        statements: list[str] = []
        if not self._has_temporary and identify(connection).may(CRASHES_ON_FILES):
            # CREATE TEMP needs this setting (see servers.spills). It cannot be changed in a transaction once there is a
            # trigger.
            statements.append("PRAGMA temp_store=MEMORY")
        self._has_temporary = True
        for table in missing:
            for event, body in _bodies(table, self._columns[table]):
                name = quoted(f"{OURS}{event}_{table}")
                self._made.add(name)
                statements += f"DROP TRIGGER IF EXISTS temp.{name}", f"CREATE TEMP TRIGGER {name} {body}"
        try:
            connection.exec(";".join(statements), reply_timeout=reply_timeout)
        except DatabaseError as error:
            # Newer servers let only one connection at a time create triggers, so a transaction does not wait for this
            # before it writes. Other errors come from connections that must not write, or from a table that has just
            # changed.
            if not error.survives or (write and isinstance(error, Busy)):
                raise
        else:
            self._watched |= missing
            if is_open:
                self._passing |= missing

    def remove(self, connection: Connection, reply_timeout: Patience) -> None:
        """Remove all triggers before ALTER TABLE, which fails if one names the column. Raises DatabaseError."""
        if self._made:
            drops = ";".join(f"DROP TRIGGER IF EXISTS temp.{name}" for name in self._made)
            connection.exec(drops, reply_timeout=reply_timeout)


def _bodies(table: str, columns: Sequence[Column]) -> Iterator[tuple[str, str]]:
    """The event and the body of each of the two triggers."""
    inserted, updated = [], []
    for column, kind, _ in columns:
        new, old = f"NEW.{quoted(column)}", f"OLD.{quoted(column)}"
        if kind == "BOOLEAN":
            is_harmful = f"typeof({new}) <> 'integer' AND {new} IS NOT NULL"
            takes = "1, 0 or NULL"
        else:
            is_harmful = f"(typeof({new}) = 'real' OR typeof({new}) = 'blob')"  # IN would take five times as long
            takes = "text, an integer or NULL"
        message = f"{table}.{column} is {kind} and takes {takes}; servers crash when they send another value"
        refuse = f"THEN RAISE(ABORT, '{message.replace(chr(39), chr(39) * 2)}')"
        inserted.append(f"WHEN {is_harmful} {refuse}")
        # Lets UPDATE repair a row that already has such a value.
        updated.append(f"WHEN {is_harmful} AND {new} IS NOT {old} {refuse}")
    on = f"ON main.{quoted(table)} BEGIN SELECT CASE"
    yield "insert", f"AFTER INSERT {on} {' '.join(inserted)} END; END"
    # Do not slow down an UPDATE of other columns. Generated columns may change with any of them.
    of = "" if any(generated for *_, generated in columns) else "OF " + ", ".join(quoted(name) for name, *_ in columns)
    yield "update", f"AFTER UPDATE {of} {on} {' '.join(updated)} END; END"
