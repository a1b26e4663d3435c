"""Word the error of a statement that was stopped before it was sent: by its question, or by a check."""

from __future__ import annotations

from ..errors import GOES_ON, Effect, Error, Interrupted
from ..output.console import Declined


def not_run(error: Error) -> Error:
    """The error, without what it says about a query of our own, such as the estimate, as if that were the statement."""
    if isinstance(error, Declined):
        return Declined("the statement was not run", statement=error.statement)
    if not (isinstance(error, Interrupted) or GOES_ON in error.details):
        return error
    plain = type(error)(error.reason, node=error.node, advice=error.advice or None)
    effects = [effect for effect in error.effects if effect is not Effect.INCOMPLETE_RESULT]
    return plain.amended(Effect.NOT_RUN, *effects, asks_for_rollback=error.asks_for_rollback)
