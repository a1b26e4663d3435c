"""Run a function in a transaction, and again if that was lost with its leader."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from ...errors import NotApplied, Outcome, ProgrammingError
from ...system.interrupts import sleep
from ...system.log import Logger
from .connection import Connection

_log = Logger(__name__)

T = TypeVar("T")

# How often a transaction is tried, and how many connections may die during it, because its statements may be what kills
# the nodes.
_ATTEMPTS, _DEATHS = 6, 2


def run_transaction(connection: Connection, function: Callable[[Connection], T]) -> T:
    """Call `function(connection)` in a transaction, commit it, and return what the function returned.

    If the transaction was lost with its leader and certainly not applied, the function is called again. Raises whatever
    it raises, after a rollback, and OutcomeUnknown if nothing tells whether the COMMIT was applied.
    """
    if connection.in_transaction:
        raise ProgrammingError("a transaction is open already; commit it or roll it back first")
    attempts = deaths = 0
    while True:
        try:
            connection.execute("BEGIN IMMEDIATE")  # so that no other writer comes between a read and a write
            connection.is_supervised = True
            try:
                result = function(connection)
            finally:
                connection.is_supervised = False
            connection.commit()
            return result
        except NotApplied as error:
            connection.rollback()
            attempts += 1
            deaths += error.code is None
            if error.outcome is not Outcome.NOT_APPLIED or attempts == _ATTEMPTS or deaths == _DEATHS:
                raise
            _log.info("the transaction was not applied (%s), and is run again", type(error).__name__)
            sleep(0.02 * attempts)
        except BaseException:
            connection.rollback()
            raise
