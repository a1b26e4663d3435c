"""Add to an error what helps in the input in which it occurred."""

from __future__ import annotations

from ..driver import Session
from ..driver.sessions.transaction import RUN_AGAIN
from ..errors import (
    Cancelled,
    Error,
    ExitCode,
    IntegrityError,
    InterfaceError,
    NoValue,
    Outcome,
    ProgrammingError,
    TransactionLost,
)
from ..output.console import Console
from ..output.report import Place
from ..system.interrupts import note
from .near_names import meant
from .reading import ask_aside

# Exit codes after which running the rest of the input may help.
_RESUMABLE = (ExitCode.NO_LEADER, ExitCode.NOT_APPLIED, ExitCode.UNKNOWN, ExitCode.INTERRUPTED)

_CHILDREN = """SELECT t.name FROM sqlite_master AS t, pragma_foreign_key_list(t.name) AS k
    WHERE t.type = 'table' AND t.rootpage AND k."table" = ? COLLATE NOCASE"""
_ENFORCED = (
    "dqlite enforces foreign keys, and sqlite3 does not. To load a dump, put this line at its top, before BEGIN:\n"
    "PRAGMA foreign_keys=OFF;"
)


def advise(error: Error, session: Session, console: Console, script: str) -> None:
    """Say what is probably wrong. `script`: its beginning, or "" if the user types."""
    is_about_sql = isinstance(error, ProgrammingError)
    try:
        if is_about_sql and error.message.startswith("no such table") and session.is_new():
            error.advice = console.no_such_database(session.database)
        elif is_about_sql and not error.advice and (name := meant(error.message, error.statement or "", session)):
            error.advice = f"Did you mean {name}?"
    except Cancelled:  # it takes effect after the error was reported
        note()
    except Error:  # the next statement meets that
        pass
    if cause := _foreign_keys(error, session, bool(script)):
        error.advice = cause
    if script and (is_about_sql or type(error) is InterfaceError):
        from .other_dialects import advice_for

        error.advice = advice_for(script) or error.advice
    # USAGE means a wrong command line, such as a missing --param. Anything else in the input is a failure.
    if error.exit_code is ExitCode.USAGE and not isinstance(error, NoValue):
        error.exit_code = ExitCode.FAILED


def _foreign_keys(error: Error, session: Session, in_script: bool) -> str:
    """The advice if enforced foreign keys are the cause, as in a dump in which a table precedes its parent."""
    if not in_script:
        return ""
    parent = error.message.removeprefix("no such table: main.")
    is_missing = isinstance(error, ProgrammingError) and parent != error.message
    if is_missing and (children := ask_aside(session, _CHILDREN, [parent])):
        return f"{children[0][0]} refers to {parent}, which does not exist yet. {_ENFORCED}"
    is_dump = session.transaction.is_open and isinstance(error, (IntegrityError, ProgrammingError))
    return _ENFORCED if is_dump and error.message.lower().startswith("foreign key") else ""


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
