"""Ask before a statement that examines a huge number of combinations of rows, because dqlite cannot cancel it.

A forgotten join condition is enough: with 1,000 authors and 50,000 books, `SELECT * FROM authors, books` has 50 million
combinations. The executor calls `ask_if_long` before each statement that is typed at a terminal, and cost/ makes the
estimate. If the estimate fails, the statement runs without a question, unless the failure is Ctrl-C, a missing leader
or a lost transaction.
"""

from collections.abc import Sequence

from ..driver import Session
from ..errors import Error, Interrupted, NoLeader
from ..output.console import Console
from ..sqltext.statement import Statement
from ..wire.values import Value
from ..wording import counted, listed, millions
from .cost.estimate import Estimate, huge_work, may_be_huge


def ask_if_long(statement: Statement, params: Sequence[Value], session: Session, console: Console) -> None:
    """Ask for confirmation. Raises Refused; or an Error that the statement itself would have met."""
    preferences = console.preferences
    if not (preferences.flag("confirm") and preferences.flag("warn_long") and may_be_huge(statement)):
        return
    if session.transaction.is_lost or (session.readonly and not statement.reads):
        return  # the session refuses it anyway
    try:
        queries = session.own_queries
        work = huge_work(queries.run, statement, params, queries.schemas())
    except Error as error:
        if isinstance(error, (Interrupted, NoLeader)) or session.transaction.is_lost:
            raise error.amended(statement=statement.sql) from None
        if not error.survives:  # if the cause lasts, the statement itself reports it
            console.caveat("dqshell could not estimate the work of the statement, because the connection was lost")
        return
    if work is not None:
        console.confirm(_question(work))


def _question(work: Estimate) -> str:
    what = "rows."
    if work.joined:
        tables = listed([f"{name!r} ({counted(rows, 'row')})" for name, rows in work.joined], most=8)
        what = f"combinations of rows from {tables}. Is a join condition or an index missing?"
    return (
        f"this may examine {millions(work.rows)} {what}\ndqlite cannot cancel the statement, which may block the leader"
    )
