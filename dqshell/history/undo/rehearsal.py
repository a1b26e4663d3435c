"""Try scripts on a private copy of the database, so that an undo prints and advises only what works."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Sequence

from ...sqltext.statement import statements
from ...system.interrupts import raise_if_interrupted
from .script import IN_DOUBT

_OUTDATED = "If the database has changed since the SQL was generated, generate it again from the leader's directory."


def find_advice(
    copy: sqlite3.Connection, whole: Sequence[str], partial: Callable[[], Sequence[str]], command: Callable[..., str]
) -> str:
    """Say what to do if the script `whole` fails. `command` adds options to the command that has printed it."""
    if succeeds(copy, whole):
        return _OUTDATED
    sure = [line for line in whole if not line.endswith(IN_DOUBT)]
    if len(sure) < len(whole) and succeeds(copy, sure):
        return f"If you know that these are the same rows, run the SQL from `{command()} | grep -v '{IN_DOUBT}$'`."
    if succeeds(copy, partial()):
        return f"To undo as much as possible, run the SQL from `{command('--partial')}`."
    return ""


def succeeds(copy: sqlite3.Connection, lines: Sequence[str]) -> bool:
    """Run a script. The copy changes only if it succeeds, and it must commit, because that checks the foreign keys."""
    try:
        for statement in statements("\n".join(lines)):
            raise_if_interrupted()
            copy.execute(statement.sql).fetchall()
    except (sqlite3.Error, UnicodeError):
        raise_if_interrupted()
        copy.rollback()
        return False
    return True
