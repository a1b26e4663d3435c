"""Report the outcome of a statement or dot-command that has ended with an unexpected exception."""

from __future__ import annotations

from ...errors import Error, unforeseen
from ...errors.bugs import CUT_SHORT
from ...sql.executor import Executor


def after_bug(error: Exception, sql: str | None, executor: Executor) -> Error:
    """The error for an unexpected exception. `sql` is None for a dot-command, and for statements that run together."""
    bug = unforeseen(error)
    if executor.one_transaction is not None:  # the failure rolls all of it back, which is reported then
        return bug
    if sql is None:
        return bug.amended(partial=CUT_SHORT)
    if executor.ran is not None:
        return executor.after_running(executor.ran, bug)
    # It was not sent. From then on, the driver turns every exception into an error with an outcome.
    return bug.amended(statement=sql)
