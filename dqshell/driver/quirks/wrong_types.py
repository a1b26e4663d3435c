"""Find out whether SQLite has kept the first rows of a statement that met a value of the wrong type.

SQLite can undo a single statement inside a transaction only if it has kept a journal for that statement. It keeps one
if a constraint may abort the statement, but does not count the type of a STRICT column or of a rowid as a constraint:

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
from ..node.connection import Connection

_SQLITE_MISMATCH, _SQLITE_CONSTRAINT_DATATYPE = 20, 3091
_ABORT = 2  # the second operand of a Halt that undoes the statement
# The instructions that go on to a further row, or run a trigger. Without them, a statement writes only once.
_MORE_THAN_ONE_WRITE = frozenset(("Next", "Prev", "VNext", "SorterNext", "Yield", "RowSetRead", "Program"))


def is_wrong_type(error: DatabaseError) -> bool:
    """Whether a rowid or a STRICT column has got a value of the wrong type. No conflict clause applies to that."""
    return error.code in (_SQLITE_MISMATCH, _SQLITE_CONSTRAINT_DATATYPE)


def with_rows_in_doubt(error: DatabaseError, statement: Statement, connection: Connection) -> DatabaseError:
    """The error of a statement inside a transaction that is still open, with what may remain of the statement."""
    if not _may_keep_rows(statement, connection) or connection.closed:  # a lost transaction leaves nothing
        return error
    return error.amended(detail="the earlier rows of this statement may stay in the transaction", stays=True)


def _may_keep_rows(statement: Statement, connection: Connection) -> bool:
    """Whether the statement may write several rows, and SQLite keeps no journal with which to undo the first ones."""
    try:
        program = connection.query(f"EXPLAIN {statement.sql}").fetchall()
    except DatabaseError:  # some servers can explain only statements that read
        return not _inserts_one_row(statement)
    has_journal = any(name in ("Halt", "HaltIfNull") and action == _ABORT for _, name, _, action, *_ in program)
    return not has_journal and any(name in _MORE_THAN_ONE_WRITE for _, name, *_ in program)


def _inserts_one_row(statement: Statement) -> bool:
    words = set(outside_parentheses(tokens(statement.sql)))
    return "VALUES" in words and words.isdisjoint((",", "SELECT"))
