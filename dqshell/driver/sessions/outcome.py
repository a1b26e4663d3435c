"""Decide what an error means for the statement that caused it, by pure rules without a connection.

The connection knows only what happened to a request. Whether data may have changed depends on the statement, and on the
transaction around it.
"""

from __future__ import annotations

from ...errors import (
    ConnectionDropped,
    ConnectionLost,
    DatabaseError,
    LeadershipLost,
    NoAnswer,
    NotApplied,
    OperationalError,
    OutcomeUnknown,
    ProgrammingError,
    ReadCutOff,
    RowsYielded,
    ServerFailed,
    TimedOut,
    TransactionLost,
)
from ...sqltext.statement import Statement
from ..node.crashes import may_ask_another
from .transaction import RUN_AGAIN, Transaction


def judge(error: DatabaseError, statement: Statement, transaction: Transaction, commits: bool) -> DatabaseError:
    """The error to report for `statement`. Its `outcome` says what became of the statement.

    `transaction`: its state when the statement was sent. `commits`: whether the statement would have made changes
    permanent.
    """
    if isinstance(error, RowsYielded) and statement.reads:
        why = "; this server only explains what reads" if statement.verb == "EXPLAIN" else ""
        return ProgrammingError(error.message + why, code=error.code, node=error.node)
    if error.survives and not isinstance(error, TimedOut):
        return error
    unknown = isinstance(error, (OutcomeUnknown, TimedOut))
    if transaction.is_open and not commits:
        advice = RUN_AGAIN if transaction.would_commit(statement) else None
        return _converted(TransactionLost, error, "; the transaction is lost, and nothing of it was applied", advice)
    if transaction.is_open and not unknown:
        return _converted(TransactionLost, error, "; the transaction was not applied", advice=RUN_AGAIN)
    if commits and unknown:
        what = f"; whether {statement.verb} took effect is unknown" if transaction.is_open else ""
        if isinstance(error, TimedOut):
            return _converted(NoAnswer, error, what)
        return _converted(type(error), error, what, error.advice)
    if isinstance(error, OutcomeUnknown):
        advice = NotApplied.advice if isinstance(error, (LeadershipLost, ConnectionDropped)) else None
        return _converted(OperationalError if isinstance(error, ServerFailed) else ReadCutOff, error, advice=advice)
    return error


def may_run_again(error: DatabaseError, statement: Statement, transaction: Transaction, commits: bool) -> bool:
    """Whether the statement can be run on the next leader without repeating an effect or crashing another node."""
    if transaction.is_open or not (statement.control or may_ask_another(error)):
        return False
    if isinstance(error, NotApplied):
        return True
    if not isinstance(error, OutcomeUnknown) or commits:
        return False
    return isinstance(error, (ConnectionLost, LeadershipLost, NoAnswer))


def _converted(
    kind: type[DatabaseError], error: DatabaseError, more: str = "", advice: str | None = None
) -> DatabaseError:
    converted = kind(error.message + more, code=error.code, node=error.node, advice=advice)
    converted.may_have_crashed = error.may_have_crashed
    return converted
