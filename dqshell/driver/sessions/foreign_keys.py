"""Protect SQL that was written for SQLite, which enforces no foreign keys by default, from dqlite, which does.

Such SQL changes a table by copying its rows to a new one, and dropping the old one. With foreign keys, DROP TABLE first
deletes all rows, and ON DELETE CASCADE then empties other tables. PRAGMA foreign_keys=OFF prevents that, but SQLite
ignores it inside a transaction, in silence.

A statement is refused only if rows of other tables would go that have no copy, and the session shows that they should
stay:

    DROP TABLE, DELETE      after a PRAGMA foreign_keys=OFF that this transaction has ignored
    DROP TABLE              of a table whose rows were copied to a successor: a new table that is declared much like it,
                            or any similar one if the script goes on to bring the table back
    CREATE TABLE, RENAME    that brings back a table which this transaction has copied and dropped

Any other DROP TABLE that reaches other tables gives a notice.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from itertools import islice

from ...errors import ProgrammingError, Refused
from ...sqltext.quoting import fold, quoted, unquoted
from ...sqltext.statement import BEGIN, ROLLBACK_TO, SAVEPOINT, Statement
from ...sqltext.tokens import read_tokens, tokens
from ...wire.values import Params
from ..node.connection import Connection
from ..routing.link import Link
from ..routing.reply import ReplyTimeout

# The foreign keys that act when a row of the table ?1 is deleted: their table, their number there, each column, and the
# column that it refers to.
_ACTING = """
    SELECT s.name, k.id, k."from", ifnull(k."to", (SELECT name FROM pragma_table_info(?1, 'main') WHERE pk = k.seq + 1))
    FROM main.sqlite_master AS s, pragma_foreign_key_list(s.name, 'main') AS k
    WHERE s.type = 'table' AND s.sql LIKE '%REFERENCES%' AND k."table" = ?1 COLLATE NOCASE
    AND s.name <> ?1 COLLATE NOCASE AND k.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT')"""
_COLUMNS = "SELECT lower(name) FROM pragma_table_info(?)"
_REFERRING_COLUMNS = 'SELECT lower("from") FROM pragma_foreign_key_list(?1) WHERE "table" = ?2 COLLATE NOCASE'
_OUTSIDE = "Run PRAGMA foreign_keys=OFF before the transaction begins"
_BEGINNING = 50_000  # characters of a write in which SELECT is looked for
_MOST = 1000  # tables that are remembered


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
        # All names of tables are folded.
        self._sources: dict[str, set[str]] = {}  # for each table that a query has filled, the names behind its FROM
        self._declared: set[str] = set()  # tables that the session has created with a list of columns, or as temporary
        self._should_be_off = False  # the open transaction has ignored PRAGMA foreign_keys=OFF
        self._dropped: dict[str, list[str]] = {}  # tables that it has copied and dropped, with those that lost rows
        self.is_deferring = False

    def are_enforced(self, connection: Connection) -> bool:
        """Raises DatabaseError."""
        if self._link.is_bare:
            pragmas = [setting.pragma for setting in self._link.settings.values() if setting.pragma]
            values = [value for name, value in pragmas if name == "foreign_keys" and value]
            return not values or turns_on(values[-1])
        return connection.query("PRAGMA foreign_keys", reply_timeout=ReplyTimeout(self._link)).fetchall() == [(1,)]

    def check_pragma(self, connection: Connection, name: str, argument: str | None, is_open: bool) -> None:
        """Check a PRAGMA before it is sent. `is_open`: a transaction is open. Raises DatabaseError."""
        if argument is None:
            return
        if name == "defer_foreign_keys":
            self.is_deferring = turns_on(argument) and not is_open
        elif name == "foreign_keys" and is_open:
            on = turns_on(argument)
            is_ignored = on != self.are_enforced(connection)
            self._should_be_off = is_ignored and not on
            if is_ignored:
                self._link.listener.notice(ignored_pragma(on))

    def prepare(
        self, connection: Connection, statement: Statement, params: Params, is_open: bool, following: Iterable[str]
    ) -> str:
        """Call this last before a statement that may write is sent. Returns a notice for after its success, or "".

        `following`: the next statements of the script, as far as they are known. Raises Refused, DatabaseError.
        """
        if not is_open:
            self._should_be_off = False
        if not is_open or statement.control == ROLLBACK_TO:
            self._dropped.clear()
        tables = _Tables(connection, self._link)
        notice = ""
        if statement.verb == "DROP":
            notice = self._check_drop(tables, [*tokens(statement.sql)], following)
        elif statement.verb == "DELETE" and self._should_be_off:
            self._check_delete(tables, statement, params)
        elif statement.verb == "ALTER":
            self._check_return(_new_table(statement.sql))
        elif statement.verb == "CREATE":
            self._note_creation(statement)
        elif statement.verb in ("INSERT", "REPLACE") and "select" in statement.sql[:_BEGINNING].lower():
            words = [*tokens(statement.sql[:_BEGINNING])]
            self._note_copy(_table_after("INTO", words)[0], words)
        if self.is_deferring and not statement.pragma and (is_open or statement.control not in (BEGIN, SAVEPOINT)):
            self.is_deferring = False
            connection.exec("PRAGMA defer_foreign_keys=ON")  # our own queries in between have ended it
        return notice

    def _note_creation(self, statement: Statement) -> None:
        words = [*tokens(statement.sql[:_BEGINNING])]
        if "TABLE" not in words[:3]:
            return
        table, rest = _table_after("TABLE", words)
        self._check_return(table)
        if len(self._declared) > _MOST:
            self._declared.clear()
        if rest[:1] == ["("] or statement.makes_temporary:
            self._declared.add(table)
        self._note_copy(table, rest)

    def _note_copy(self, target: str, words: list[str]) -> None:
        if "FROM" in words:
            if len(self._sources) > _MOST:
                self._sources.clear()
            names = set(map(_name, words[words.index("FROM") :]))
            earlier = self._sources.get(target, set())
            self._sources[target] = names | earlier if len(earlier) < _MOST else names

    def _copies(self, tables: _Tables, table: str) -> list[str]:
        """The tables that the session has filled from this one, and that are much like it."""
        filled = [target for target, sources in self._sources.items() if table in sources and target != table]
        return [target for target in filled if tables.is_like(target, table)]

    def _without_copy(self, tables: _Tables, names: Sequence[str]) -> list[str]:
        return [name for name in names if not self._copies(tables, fold(name))]

    def _check_drop(self, tables: _Tables, words: list[str], following: Iterable[str]) -> str:
        if words[1:2] != ["TABLE"] or (words[-2] == "." and _name(words[-3]) != "main"):
            return ""
        table = _name(words[-1])
        self._dropped = {name: [one for one in lost if fold(one) != table] for name, lost in self._dropped.items()}
        if not self.are_enforced(tables.connection):
            return ""
        reached = tables.reached(table, f"main.{quoted(table)}")
        if not reached:
            return ""
        if losing := self._without_copy(tables, reached):
            copies = self._copies(tables, table)
            is_rebuilt = self._declared.intersection(copies) or (copies and _comes_back(table, losing, following))
            if self._should_be_off or is_rebuilt:
                raise Refused(
                    f"dropping {table} would delete or change rows of {', '.join(losing)}: {self._why}",
                    advice=f"{_OUTSIDE}, to keep those rows. If they should go, run DELETE FROM {table} first.",
                )
            if copies:
                self._dropped[table] = losing
        return f"foreign keys are enforced, so DROP TABLE {table} also deleted or changed rows of {', '.join(reached)}"

    def _check_delete(self, tables: _Tables, statement: Statement, params: Params) -> None:
        words = read_tokens(statement.sql)
        if words[0].upper() != "DELETE" or len(words) < 3 or statement.returning:
            return
        table, _ = _table_after("FROM", [*tokens(statement.sql)])
        reached = tables.reached(table, statement.sql[words[2].begin : words[-1].end], params)
        if losing := self._without_copy(tables, reached):
            raise Refused(
                f"this DELETE would also delete or change rows of {', '.join(losing)}: {self._why}",
                advice=f"{_OUTSIDE}, to keep those rows. If they should go, leave that PRAGMA out.",
            )

    def _check_return(self, table: str) -> None:
        """Refuse to bring back a table whose DROP has cost rows, as long as a rollback can save them."""
        if losing := self._dropped.get(table):
            raise Refused(
                f"{table} is being rebuilt, and dropping it has deleted or changed rows of {', '.join(losing)}: "
                f"{self._why}",
                advice=f"ROLLBACK brings those rows back. {_OUTSIDE}, to keep them.",
            )

    @property
    def _why(self) -> str:
        if self._should_be_off:
            return "foreign keys are enforced, because PRAGMA foreign_keys=OFF has no effect inside a transaction"
        return "unlike SQLite, dqlite enforces foreign keys by default"


class _Tables:
    """Asks the server about tables. All methods raise DatabaseError."""

    def __init__(self, connection: Connection, link: Link) -> None:
        self.connection = connection
        self._link = link

    def reached(self, table: str, rows: str, params: Params = ()) -> list[str]:
        """The other tables in which something happens if rows of `table` are deleted. `rows`: SQL to follow FROM."""
        keys: dict[tuple[str, object], list[tuple[str, str]]] = {}
        for other, key, column, referred in self._ask(_ACTING, [table]):
            keys.setdefault((str(other), key), []).append((quoted(str(column)), quoted(str(referred))))
        found = set()
        for (other, _), pairs in keys.items():
            columns, referred = (", ".join(names) for names in zip(*pairs, strict=True))
            children = f"SELECT {columns} FROM main.{quoted(other)}"  # on the right, so the parent's collation counts
            sql = f"SELECT 1 FROM (SELECT {referred} FROM {rows}) WHERE ({referred}) IN ({children}) LIMIT 1"
            try:
                if self._ask(sql, params):
                    found.add(other)
            except ProgrammingError:  # the table is missing, or the statement is wrong; the server will say so
                continue
        return sorted(found)

    def is_like(self, copy: str, table: str) -> bool:
        """Whether `copy` has at least half of the columns of `table`, and is not one of its children."""
        if self._names(_REFERRING_COLUMNS, copy, table) - self._names(_REFERRING_COLUMNS, table, table):
            return False
        columns = self._names(_COLUMNS, table)
        return 2 * len(columns & self._names(_COLUMNS, copy)) >= len(columns)

    def _names(self, sql: str, *params: str) -> set[object]:
        return {row[0] for row in self._ask(sql, params)}

    def _ask(self, sql: str, params: Params) -> Sequence[Sequence[object]]:
        return self.connection.query(sql, params, (), ReplyTimeout(self._link)).fetchall()


def _name(token: str) -> str:
    return fold(unquoted(token))


def _new_table(sql: str) -> str:
    """The name that a CREATE TABLE or an ALTER TABLE ... RENAME TO gives to a table; otherwise ""."""
    words = [*tokens(sql[:_BEGINNING])]
    if words[:1] == ["ALTER"] and words[-3:-1] == ["RENAME", "TO"]:
        return _name(words[-1])
    if words[:1] == ["CREATE"] and "TABLE" in words[:3]:
        return _table_after("TABLE", words)[0]
    return ""


def _comes_back(table: str, children: Sequence[str], following: Iterable[str]) -> bool:
    """Whether the following statements make a table of this name again, while one of its children is still there."""
    left = set(map(fold, children))
    for sql in following:
        words = [*islice(tokens(sql), 8)]
        if words[:2] == ["DROP", "TABLE"]:
            left.discard(_name(words[-1]))
        elif words[:1] in (["ALTER"], ["CREATE"]) and _new_table(sql) == table:
            return bool(left)
    return False


def _table_after(keyword: str, words: list[str]) -> tuple[str, list[str]]:
    """The name of the table behind a keyword, without its schema, and the words after it; "" if there is none."""
    rest = words[words.index(keyword) + 1 :] if keyword in words else []
    if rest[:3] == ["IF", "NOT", "EXISTS"]:
        rest = rest[3:]
    if rest[1:2] == ["."]:
        rest = rest[2:]
    return _name("".join(rest[:1])), rest[1:]
