"""Find out what remains of a statement that violated a constraint.

Normally nothing does. But under FAIL (INSERT OR FAIL, ON CONFLICT FAIL, RAISE(FAIL)), the rows that were changed before
the failure stay changed, as SQLite documents (lang_conflict.html). The server's error does not say so. On the same
connection, changes() counts these rows, and returns 0 if there are none (measured on libdqlite 1.11.1 and 1.18.1). It
does not count what triggers did before the first row.
"""

from __future__ import annotations

from ...errors import DatabaseError, Effect, ProgrammingError
from ...sqltext.quoting import fold, unquoted
from ...sqltext.statement import BEGIN, ROLLBACK, Statement
from ...sqltext.tokens import tokens
from ..node.connection import Connection
from .releases import OURS

_SCHEMA = f"""(SELECT * FROM sqlite_schema
    UNION ALL SELECT * FROM sqlite_temp_schema WHERE name NOT GLOB '{OURS}*')"""
_LOOK = f"""SELECT changes(), EXISTS (SELECT 1 FROM {_SCHEMA} WHERE type = 'trigger'),
    EXISTS (SELECT 1 FROM {_SCHEMA} WHERE sql LIKE '%FAIL%')"""
_SUSPECTS = f"""SELECT type, tbl_name, sql FROM {_SCHEMA}
    WHERE type = 'trigger' OR sql LIKE '%FAIL%' OR sql LIKE '%REFERENCES%' OR sql LIKE '%REPLACE%'"""
_FOREIGN_KEY = 787  # checked at the end of a statement, and undoes all of it, also under FAIL
# These can trigger foreign key actions, also as a conflict clause.
_CASCADING = frozenset(("update", "delete", "replace"))


def tell(error: DatabaseError, statement: Statement, connection: Connection, in_transaction: bool) -> DatabaseError:
    """Add what remains to the error. `statement` must be the last one that was run on the connection."""
    if error.code == _FOREIGN_KEY:
        return error
    where = " in the transaction" if in_transaction else ""
    try:
        changed, has_triggers, has_fail = connection.query(_LOOK).fetchall()[0]
        in_doubt = bool(has_triggers and (has_fail or "fail" in statement.sql.lower())) and _may_fail(
            statement.sql, connection
        )
    except DatabaseError as reason:
        error = error.amended(detail=f"then {reason.message}")
        changed, in_doubt = 0, not in_transaction  # a lost transaction leaves nothing
    if changed:
        rows = "1 row was" if changed == 1 else f"{changed!r} rows were"
        error = error.amended(detail=f"before that {rows} changed, and this stays{where}", stays=True)
        return error if in_transaction else error.amended(Effect.APPLIED)
    if in_doubt:
        error = error.amended(detail=f"whether anything that it did before stays{where}, under FAIL, nothing tells")
        return error if in_transaction else error.amended(Effect.PART_IN_DOUBT)
    return error


def is_open(connection: Connection) -> bool:
    """Whether the transaction is still open after an error such as OR ROLLBACK or a full disk. Raises DatabaseError.

    A second BEGIN fails inside a transaction, without affecting it. If it succeeds, there was none, and ROLLBACK undoes
    it.
    """
    try:
        connection.exec(BEGIN)
    except ProgrammingError:
        return True
    connection.exec(ROLLBACK)
    return False


def _may_fail(sql: str, connection: Connection) -> bool:
    """Whether triggers that contain FAIL, or run under it, may have been involved."""
    schema = [(kind, fold(str(table)), str(text)) for kind, table, text in connection.query(_SUSPECTS).fetchall()]
    named = {fold(unquoted(token)) for token in tokens(sql)}
    tables = [text for kind, _, text in schema if kind == "table"]
    cascades = any("REFERENCES" in tokens(text) for text in tables) and (
        not named.isdisjoint(_CASCADING) or any(_has_conflict_clause(text, "REPLACE") for text in tables)
    )
    runs = any(cascades or table in named for kind, table, _ in schema if kind == "trigger")
    return runs and any(_has_conflict_clause(text, "FAIL") for text in (sql, *[text for _, _, text in schema]))


def _has_conflict_clause(sql: str, how: str) -> bool:
    """Whether the SQL contains OR FAIL, ON CONFLICT FAIL, RAISE(FAIL, or the same with another action."""
    words = ["", "", *tokens(sql)]
    behind = zip(words, words[1:], words[2:], strict=False)
    return any(word == how and (one in ("OR", "CONFLICT") or (two, one) == ("RAISE", "(")) for two, one, word in behind)
