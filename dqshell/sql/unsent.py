"""Reword the error of a statement that was stopped before it was sent.

Before a statement is sent, dqshell may ask for confirmation, and run queries of its own, such as those that estimate
the work. If the user presses Ctrl-C during such a query, the error describes that query: its result is incomplete, or
the node may go on running it (GOES_ON). The user would read that as the outcome of their own statement.

So the interpreter passes such errors, and the answer "no" (`Declined`), through `not_run`. The new error says that the
statement was not run, and keeps the other effects, such as a lost transaction.
"""

from __future__ import annotations

from ..errors import Error, Interrupted
from ..errors.classes import ANSWERS_NOTHING, GOES_ON, advice_without
from ..errors.facts import Effect
from ..output.asking import Declined


def not_run(error: Error) -> Error:
    """Return the error without what it says about a query of our own. Other errors are returned unchanged."""
    if isinstance(error, Declined):
        return Declined("the statement was not run", statement=error.statement)
    if not (isinstance(error, Interrupted) or GOES_ON in error.details):
        return error
    advice = advice_without(error, ANSWERS_NOTHING)  # drops the warning about a node that still runs our query
    plain = type(error)(error.reason, node=error.node, advice=advice or None)
    effects = [effect for effect in error.effects if effect is not Effect.INCOMPLETE_RESULT]
    return plain.amended(Effect.NOT_RUN, *effects, asks_for_rollback=error.asks_for_rollback)
