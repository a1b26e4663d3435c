"""Ask before a statement deletes the database, or empties, overwrites or drops a whole table or column.

A forgotten WHERE is easy to type. So the executor calls `ask_about` before a write that is not part of a script, and
before any deletion of the database. For `DELETE FROM person`, the question may be:

    This empties 'person', which has 12 rows. Through foreign keys, it also deletes rows of 'item'. Go on? [y/N]

sqltext/extent.py decides from the text which statements are destructive. Nothing is asked about an empty table.
"""

from __future__ import annotations

from ..driver import Session
from ..errors import DatabaseError
from ..output.console import Console
from ..sqltext.extent import affected, dropped_column, self_comparison
from ..sqltext.quoting import text_literal
from ..sqltext.statement import Statement
from ..sqltext.target import StatementTarget
from ..wording import counted, listed
from .cascading import tables_reached

_MAX_COUNTED_ROWS = 100_000  # rows are counted only up to here, to keep it cheap


def ask_about(statement: Statement, session: Session, console: Console) -> None:
    """Ask for confirmation, unless the session refuses the statement anyway. Raises Refused.

    The setting `confirm` can switch all questions off, except the one before a deletion of the database. That question
    is skipped only where the session refuses the deletion anyway: after EXPLAIN, and inside a transaction.
    """
    transaction = session.transaction
    if session.readonly or transaction.is_lost:
        return
    if statement.deletes_database:
        if statement.verb == "PRAGMA" and not transaction.is_open:
            question = f"This deletes the database {session.database!r} with everything in it, permanently"
            console.confirm_change(question, session)
        return
    if not console.preferences.flag("confirm"):
        return
    target = affected(statement)
    if target is None:
        return
    question = f"This {_effect(statement, target)} {target.name!r}"
    reached: list[str] = []
    if target.kind == "table":
        rows = _rows_in_words(session, target)
        if not rows:
            return  # there is nothing to lose, or the statement will fail
        question += f", which has {rows}"
        if statement.verb in ("DROP", "DELETE"):
            reached, sentence = _cascade(session, target)
            question += sentence
        question += _cause(statement)
    console.confirm(question)
    if console.will_ask:
        session.foreign_keys.announced = reached  # so that no notice names these tables again


def _cause(statement: Statement) -> str:
    """What the question adds if the statement has a WHERE that only seems to choose rows."""
    comparison = self_comparison(statement)
    if not comparison:
        return ""
    cause = f". The condition `{comparison}` compares a column with itself, so it is true for every value but NULL"
    return f"{cause}. Double quotes name a column; a text needs single quotes" if '"' in comparison else cause


def _cascade(session: Session, table: StatementTarget) -> tuple[list[str], str]:
    """The tables that foreign keys change if this one is emptied, and what the question adds about them.

    The query `applies` returns a row only if foreign keys are switched on, and if the name does not mean a temporary
    table. Only tables in the schema main are examined.
    """
    queries = session.own_queries
    applies = "SELECT 1 FROM pragma_foreign_keys WHERE foreign_keys"
    try:
        if not table.schema and "temp" in queries.schemas():  # a temporary table hides one in main
            names = "SELECT name FROM temp.sqlite_master WHERE type = 'table'"
            applies += f" AND {text_literal(table.name)} COLLATE NOCASE NOT IN ({names})"
        if not (table.may_be_in_main and queries.run([applies])[0]):
            return [], ""
        losing, changing = tables_reached(lambda sql: queries.run([sql])[0], table.name)
    except DatabaseError as error:
        if not error.survives:  # the connection is lost
            raise
        return [], f". dqshell could not check whether foreign keys change other tables: {error.message}"
    effects = [
        f"{verb} rows of {listed([repr(name) for name in names])}"
        for verb, names in (("deletes", losing), ("changes", changing))
        if names
    ]
    if not effects:
        return [], ""
    return losing + changing, f". Through foreign keys, it also {', and '.join(effects)}"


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
