"""Add to an error what helps in the input in which it occurred."""

from __future__ import annotations

from ..driver import Session
from ..driver.state import RUN_AGAIN
from ..errors import Cancelled, Error, ExitCode, InterfaceError, NoValue, Outcome, ProgrammingError, TransactionLost
from ..interrupts import note
from ..output.console import Console
from ..output.report import Place

# Exit codes after which running the rest of the input may help.
_RESUMABLE = (ExitCode.NO_LEADER, ExitCode.NOT_APPLIED, ExitCode.UNKNOWN, ExitCode.INTERRUPTED)


def advise(error: Error, session: Session, console: Console, script: str) -> None:
    """Say what is probably wrong. `script`: its beginning, or "" if the user types."""
    is_about_sql = isinstance(error, ProgrammingError)
    try:
        if is_about_sql and error.message.startswith("no such table") and session.is_new():
            error.advice = console.no_such_database(session.database)
    except Cancelled:  # it takes effect after the error was reported
        note()
    if script and (is_about_sql or type(error) is InterfaceError):
        from .other_dialects import advice_for

        error.advice = advice_for(script) or error.advice
    # USAGE means a wrong command line, such as a missing --param. Anything else in the input is a failure.
    if error.exit_code is ExitCode.USAGE and not isinstance(error, NoValue):
        error.exit_code = ExitCode.FAILED


def say_how_to_resume(error: Error, place: Place | None, following: int, first: int, is_partly_done: bool) -> None:
    """Say with which item a script can be resumed. `place`: None if it cannot.

    `following`: the number of the next item. `first`: that of the first one which is not applied if this one is not.
    `is_partly_done`: the error itself says how to do the rest of its command.
    """
    is_applied = error.outcome is Outcome.APPLIED
    if error.stays and is_partly_done:
        error.advice = f"{error.advice or ''} Then run the rest with --resume-from {following}.".lstrip()
    elif place is not None and (is_applied or not error.stays) and error.exit_code in _RESUMABLE:
        begin = following if is_applied else first
        place.resume = begin if begin > 1 or error.exit_code is ExitCode.UNKNOWN else 0
    if error.advice == TransactionLost.advice:  # it is written for the prompt
        error.advice = RUN_AGAIN
