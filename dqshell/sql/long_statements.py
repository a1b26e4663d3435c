"""Ask before a statement that examines a huge number of combinations of rows, because dqlite cannot cancel it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from ..driver import Session, Value
from ..driver.cost.estimate import Estimate, huge_work, may_be_huge
from ..driver.quirks.releases import identify
from ..driver.sessions.transaction import Lock
from ..errors import Error, Interrupted, NoLeader
from ..output.console import Console
from ..sqltext.schema import Query
from ..sqltext.statement import Statement
from ..wording import counted, listed, millions


def ask_if_long(statement: Statement, params: Sequence[Value], session: Session, console: Console) -> None:
    """Ask for confirmation. Raises Refused; or an Error that the statement itself would have met."""
    preferences = console.preferences
    if not (preferences.flag("confirm") and preferences.flag("warn_long") and may_be_huge(statement)):
        return
    if session.transaction.is_lost or (session.readonly and not statement.reads):
        return  # the session refuses it anyway
    try:
        with _reader(session, statement) as query:
            work = huge_work(query, statement, params)
    except Error as error:
        if isinstance(error, (Interrupted, NoLeader)) or session.transaction.is_lost:
            raise error.amended(statement=statement.sql) from None
        if not error.survives:
            console.caveat(f"it was not checked whether the statement runs for long: {error.message}")
        return
    if work is not None:
        console.confirm(_question(work))


@contextmanager
def _reader(session: Session, statement: Statement) -> Iterator[Query]:
    """A way to read that makes no difference to the statement."""
    transaction = session.transaction
    is_first_write = statement.writes and transaction.is_open and transaction.lock is Lock.NONE
    if is_first_write and not session.is_missing() and (node := session.node):
        # A read would give the transaction a snapshot. Its write would then fail if another client commits before it.
        with session.network.connect(node) as connection:
            identify(connection)  # so that an interrupt leaves no reader behind
            connection.open(session.database)
            yield lambda sql, params: connection.query(sql, params).fetchall()
    else:
        with session.own_reads():
            yield lambda sql, params: session.run(sql, params).fetchall()


def _question(work: Estimate) -> str:
    what = "rows."
    if work.joined:
        tables = listed([f"{name!r} ({counted(rows, 'row')})" for name, rows in work.joined], most=8)
        what = f"combinations of rows from {tables}. Is a join condition or an index missing?"
    return f"this may examine {millions(work.rows)} {what}\ndqlite cannot cancel it, and it may block the leader"
