"""Protect SQL that was written for SQLite, which enforces no foreign keys by default, from dqlite, which does.

Such SQL changes a table by copying its rows to a new one, and dropping the old one. With foreign keys, DROP TABLE first
deletes all rows, and ON DELETE CASCADE then empties other tables. PRAGMA foreign_keys=OFF prevents that, but SQLite
ignores it inside a transaction, in silence.
"""

from __future__ import annotations

import re

from ..errors import Refused
from .connection import Connection
from .link import Link
from .reply import ReplyTimeout
from .statement import BEGIN, SAVEPOINT, Statement, fold, quoted, tokens, unquoted

# The foreign keys that act when a row of the table ?1 is deleted: their table, their number there, and each column.
_ACTING = """
    SELECT s.name, k.id, k."from" FROM main.sqlite_master AS s, pragma_foreign_key_list(s.name, 'main') AS k
    WHERE s.type = 'table' AND s.sql LIKE '%REFERENCES%' AND k."table" = ?1 COLLATE NOCASE
    AND s.name <> ?1 COLLATE NOCASE AND k.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT')"""
_OUTSIDE = "Run PRAGMA foreign_keys=OFF before the transaction begins"
_BEGINNING = 50_000  # characters of a write in which SELECT is looked for
_MOST = 10_000  # names that are remembered


def turns_on(argument: str) -> bool:
    """Whether SQLite reads the argument of a PRAGMA as true."""
    digits = re.match(r"\+?([0-9]{1,9})", argument)
    return int(digits[1]) % 256 != 0 if digits else argument in ("on", "yes", "true")


def ignored_pragma(on: bool) -> str:
    """The warning for a PRAGMA foreign_keys that comes too late to change the setting."""
    if on:
        return "PRAGMA foreign_keys=ON has no effect inside a transaction: they stay off"
    return "PRAGMA foreign_keys=OFF has no effect inside a transaction: they are still enforced, and ON DELETE acts"


class ForeignKeys:
    """Checks the statements of one session. `is_deferring`: PRAGMA defer_foreign_keys waits for its transaction."""

    def __init__(self, link: Link) -> None:
        self._link = link
        self._copied: set[str] = set()  # names behind the FROM of statements that have copied rows, folded
        self.is_deferring = False

    def are_enforced(self, connection: Connection) -> bool:
        """Raises DatabaseError."""
        if self._link.is_bare:
            pragmas = [setting.pragma for setting in self._link.settings.values() if setting.pragma]
            values = [value for name, value in pragmas if name == "foreign_keys" and value]
            return not values or turns_on(values[-1])
        return connection.query("PRAGMA foreign_keys", reply_timeout=ReplyTimeout(self._link)).fetchall() == [(1,)]

    def check_pragma(self, connection: Connection, name: str, argument: str | None, is_open: bool) -> None:
        """Check a PRAGMA before it is sent. `is_open`: a transaction is open. Raises Refused, DatabaseError."""
        if argument is None:
            return
        if name == "defer_foreign_keys":
            self.is_deferring = turns_on(argument) and not is_open
        elif name == "foreign_keys" and is_open and turns_on(argument) != self.are_enforced(connection):
            if not turns_on(argument):
                raise Refused(
                    "PRAGMA foreign_keys=OFF has no effect inside a transaction: foreign keys are still enforced",
                    advice=f"{_OUTSIDE}.",
                )
            self._link.listener.notice(ignored_pragma(on=True))

    def prepare(self, connection: Connection, statement: Statement, is_open: bool) -> str:
        """Call this last before a statement that may write is sent. Returns a notice for after its success, or "".

        Raises Refused, DatabaseError.
        """
        if self.is_deferring and not statement.pragma and (is_open or statement.control not in (BEGIN, SAVEPOINT)):
            self.is_deferring = False
            connection.exec("PRAGMA defer_foreign_keys=ON")  # our own queries in between have ended it
        if statement.verb == "DROP":
            return self._check_drop(connection, [*tokens(statement.sql)])
        if statement.verb in ("INSERT", "REPLACE", "CREATE") and "select" in statement.sql[:_BEGINNING].lower():
            self._note_copy([*tokens(statement.sql[:_BEGINNING])])
        return ""

    def _note_copy(self, words: list[str]) -> None:
        if "FROM" in words and not (words[0] == "CREATE" and {"VIEW", "TRIGGER"} & {*words[:3]}):
            if len(self._copied) > _MOST:
                self._copied.clear()
            self._copied.update(fold(unquoted(word)) for word in words[words.index("FROM") :])

    def _check_drop(self, connection: Connection, words: list[str]) -> str:
        if words[1:2] != ["TABLE"] or (words[-2] == "." and fold(unquoted(words[-3])) != "main"):
            return ""
        table = fold(unquoted(words[-1]))
        others = ", ".join(self._referring(connection, table)) if self.are_enforced(connection) else ""
        if others and table in self._copied:
            raise Refused(
                f"{table} was copied, and dropping it would delete or change rows of {others}: unlike SQLite, dqlite "
                "enforces foreign keys by default",
                advice=f"{_OUTSIDE}, to keep those rows. If they should go, run DELETE FROM {table} first.",
            )
        return others and f"foreign keys are enforced, so DROP TABLE {table} also deleted or changed rows of {others}"

    def _referring(self, connection: Connection, table: str) -> list[str]:
        """The other tables in which something happens to a row if all rows of `table` are deleted."""
        conditions: dict[tuple[str, object], list[str]] = {}
        for other, key, column in connection.query(_ACTING, [table], (), ReplyTimeout(self._link)).fetchall():
            conditions.setdefault((str(other), key), []).append(f"{quoted(str(column))} NOTNULL")
        if not conditions or not self._has_row(connection, "sqlite_master WHERE name = ? COLLATE NOCASE", table):
            return []
        if not self._has_row(connection, quoted(table)):
            return []
        rows = {(other, f"{quoted(other)} WHERE {' AND '.join(each)}") for (other, _), each in conditions.items()}
        return sorted({other for other, source in rows if self._has_row(connection, source)})

    def _has_row(self, connection: Connection, source: str, *params: str) -> bool:
        sql = f"SELECT 1 FROM main.{source} LIMIT 1"
        return bool(connection.query(sql, params, reply_timeout=ReplyTimeout(self._link)).fetchall())
