"""Find out whether SQLite has kept the first rows of a statement that failed while it was running.

SQLite can undo a single statement inside a transaction only if it has kept a journal for that statement. It keeps one
if a constraint may abort the statement. But it foresees no other failure, such as a wrong type for a STRICT column or a
rowid, a text that json_each cannot read, or an overflow in sum():

    CREATE TABLE t(a INT) STRICT;
    BEGIN;
    INSERT INTO t VALUES (1), ('x');   -- fails, but the 1 stays in the transaction, and changes() is 0

With a UNIQUE or NOT NULL column, the same statement leaves nothing. Its bytecode, which EXPLAIN returns, tells the
difference. partial_effects.py uses this module to say in the error that rows may stay.
"""

from __future__ import annotations

from ...errors import DatabaseError
from ...sqltext.statement import Statement
from ...sqltext.tokens import outside_parentheses, tokens
from ...wire.rows import Page
from ..node.connection import Connection

_ABORT = 2  # the second operand of a Halt that undoes the statement
# The instructions that go on to a further row, or run a trigger. Without them, a statement writes only once.
_MORE_THAN_ONE_WRITE = frozenset(("Next", "Prev", "VNext", "SorterNext", "Yield", "RowSetRead", "Program"))
_FORESEES_FUNCTIONS = (3, 39, 3)  # from this release on, SQLite also keeps a journal if the statement calls a function


def with_rows_in_doubt(error: DatabaseError, statement: Statement, connection: Connection) -> DatabaseError:
    """The error of a statement inside a transaction that is still open, with what may remain of the statement."""
    if not _may_keep_rows(statement, connection) or connection.closed:  # a lost transaction leaves nothing
        return error
    return error.amended(
        detail="the earlier rows of this statement may stay in the transaction",
        advice=f"{error.advice} To undo them, roll the transaction back.".lstrip(),
        stays=True,
    )


def _may_keep_rows(statement: Statement, connection: Connection) -> bool:
    """Whether the statement may write several rows, and SQLite keeps no journal with which to undo the first ones."""
    try:
        connection.finalize(connection.prepare(statement.sql))
    except DatabaseError:  # it cannot be compiled, so it has not run
        return False
    try:
        program = connection.query(f"EXPLAIN {statement.sql}").fetchall()
        writes_several = any(name in _MORE_THAN_ONE_WRITE for _, name, *_ in program)
        return writes_several and not _has_journal(program, connection)
    except DatabaseError:  # some servers can explain only statements that read
        return not _inserts_one_row(statement)


def _has_journal(program: Page, connection: Connection) -> bool:
    if any(name in ("Halt", "HaltIfNull") and action == _ABORT for _, name, _, action, *_ in program):
        return True
    if not any(name == "Function" for _, name, *_ in program):
        return False
    [(version,)] = connection.query("SELECT sqlite_version()").fetchall()
    return tuple(map(int, str(version).split("."))) >= _FORESEES_FUNCTIONS


def _inserts_one_row(statement: Statement) -> bool:
    words = set(outside_parentheses(tokens(statement.sql)))
    return "VALUES" in words and words.isdisjoint((",", "SELECT"))
