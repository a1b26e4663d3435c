"""Run a function in a transaction, and again if that was lost with its leader."""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import TypeVar

from ...errors import NotApplied, Outcome, ProgrammingError
from ..sessions.retry_rule import Attempts
from .connection import Connection

_log = logging.getLogger(__name__)

T = TypeVar("T")


def run_transaction(connection: Connection, function: Callable[[Connection], T]) -> T:
    """Call `function(connection)` in a transaction, commit it, and return what the function returned.

    If the transaction was lost with its leader and certainly not applied, the function is called again, unless one of
    its statements may have stopped that node. Raises whatever it raises, after a rollback, and OutcomeUnknown if
    nothing tells whether the COMMIT was applied.
    """
    if connection.in_transaction:
        raise ProgrammingError("a transaction is open already; commit it or roll it back first")
    attempts = Attempts(connection.session.retry_rule)
    with connection.session.load.running():
        while True:
            try:
                return _attempt(connection, function)
            except NotApplied as error:
                if error.outcome is not Outcome.NOT_APPLIED:
                    raise
                attempts.failed(error)
                _log.info("the transaction was not applied (%s), and is run again", type(error).__name__)


def _attempt(connection: Connection, function: Callable[[Connection], T]) -> T:
    try:
        connection.execute("BEGIN IMMEDIATE")  # so that no other writer comes between a read and a write
        connection.is_supervised = True
        try:
            result = function(connection)
        finally:
            connection.is_supervised = False
        connection.commit()
        return result
    except BaseException:
        connection.rollback()
        raise
