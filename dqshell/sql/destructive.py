"""Ask before a statement deletes the database, or empties, overwrites or drops a whole table or column."""

from __future__ import annotations

from ..driver import Session
from ..errors import DatabaseError
from ..output.console import Console
from ..sqltext.extent import affected, dropped_column
from ..sqltext.statement import Statement
from ..sqltext.target import StatementTarget
from ..wording import counted

_MAX_COUNTED_ROWS = 100_000  # rows are counted only up to here, to keep it cheap


def ask_about(statement: Statement, session: Session, console: Console) -> None:
    """Ask for confirmation, unless the session refuses the statement anyway. Raises Refused.

    Users can switch this off for tables, but not for the database.
    """
    transaction = session.transaction
    if session.readonly or transaction.is_lost:
        return
    if statement.deletes_database:
        if statement.verb == "PRAGMA" and not transaction.is_open:
            console.confirm(f"This deletes the database {session.database!r} with everything in it, permanently")
        return
    if not console.preferences.flag("confirm"):
        return
    target = affected(statement)
    if target is None:
        return
    question = f"This {_effect(statement, target)} {target.name!r}"
    if target.kind == "table":
        rows = _rows_in_words(session, target)
        if not rows:
            return  # there is nothing to lose, or the statement will fail
        question += f", {rows}"
    console.confirm(question)


def _effect(statement: Statement, target: StatementTarget) -> str:
    """What the statement does to its target, as the words before the name."""
    match statement.verb:
        case "DROP":
            return f"drops the {target.kind}"
        case "ALTER":
            return f"drops the column {dropped_column(statement)!r} from every row of"
        case "DELETE":
            return "empties"
        case "UPDATE":
            return "changes every row of"
    return "may overwrite every row of"


def _rows_in_words(session: Session, table: StatementTarget) -> str:
    """The number of rows in words; "" if there are none, or there is no such table."""
    counting = f"SELECT count(*) FROM (SELECT 1 FROM {table.sql} LIMIT {_MAX_COUNTED_ROWS + 1})"
    try:
        [[(count,)]] = session.own_queries.run([counting])
    except DatabaseError as error:
        if not error.survives:
            raise
        return ""
    if not count:
        return ""
    if count > _MAX_COUNTED_ROWS:
        return f"more than {_MAX_COUNTED_ROWS:,} rows"
    return counted(count, "row")
