"""Try scripts on a private copy of the database, so that an undo prints and advises only what works.

The user runs the script of `history --undo` later, so its advice for a failure must be written into it in advance. The
first variant that succeeds on the copy decides:

    the script that succeeds                    the advice
    the whole undo                              generate the SQL again, because the database must have changed
    the same without its uncertain checks       remove those lines, if you know that the rows are the same
    the partial undo, which skips some rows     use --partial
    the same without its uncertain checks       use --partial to see which rows you must check

A check is *uncertain* if the log cannot tell whether an id still means the same row. Its line ends with "-- in doubt".
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Sequence

from ....sqltext.statement import statements
from ....system.interrupts import raise_if_interrupted
from .script import IN_DOUBT

_OUTDATED = "If the database has changed since the SQL was generated, generate it again from the leader's directory."
# It names no command that removes all these lines, because each row needs its own decision.
CHECK_EACH_ROW = (
    'Each row that is listed with "the log cannot tell" may have been replaced by a new row with the same key. '
    "Look at the current values of each such row. If you are sure that it is the original row, remove the line of the "
    f'SQL that names the row and ends with "{IN_DOUBT}". Then run the SQL again.'
)


def find_advice(
    copy: sqlite3.Connection, whole: Sequence[str], partial: Callable[[], Sequence[str]], command: Callable[..., str]
) -> str:
    """Say what to do if the script `whole` fails. `command` adds options to the command that has printed it."""
    if succeeds(copy, whole):
        return _OUTDATED
    sure = without_uncertain(whole)
    if len(sure) < len(whole) and succeeds(copy, sure):
        return (
            "The listed rows may have been replaced by new rows with the same keys. If you know that they are the "
            f'original rows, leave out the lines that end with "{IN_DOUBT}": '
            f"run the SQL from `{command()} | grep -v '{IN_DOUBT}$'`."
        )
    lines = partial()
    if succeeds(copy, lines):
        return f"To undo as much as possible, run the SQL from `{command('--partial')}`."
    sure = without_uncertain(lines)
    if len(sure) < len(lines) and succeeds(copy, sure):
        return (
            "Some rows can be undone after you have checked them by hand. To list those rows, run the SQL from "
            f"`{command('--partial')}`."
        )
    return ""


def without_uncertain(lines: Sequence[str]) -> list[str]:
    return [line for line in lines if not line.endswith(IN_DOUBT)]


def succeeds(copy: sqlite3.Connection, lines: Sequence[str]) -> bool:
    """Run a script on the copy, and return whether it has committed. If it fails, the copy stays as it was.

    The script must really commit, because only the COMMIT checks the foreign keys.
    """
    try:
        for statement in statements("\n".join(lines)):
            raise_if_interrupted()
            copy.execute(statement.sql).fetchall()
    except (sqlite3.Error, UnicodeError):
        raise_if_interrupted()
        copy.rollback()
        return False
    return True
