"""Try scripts on a private copy of the database, so that an undo prints and advises only what works.

The user runs the script of `history --undo` later, so its advice for a failure must be written into it in advance. The
first variant that succeeds on the copy decides:

    the script that succeeds                    the advice
    the whole undo                              generate the SQL again, because the database must have changed
    the same without its uncertain checks       remove those lines, if you know that the rows are the same
    some variant of the partial undo            use --partial

A check is *uncertain* if the log cannot tell whether an id still means the same row. Its line ends with "-- in doubt".
"""

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from ....node_data.replay.timed_log import Log, open_rest
from ....sqltext.statement import statements
from ....system.interrupts import raise_if_interrupted
from .current_schema import open_copy
from .net_changes import UndoneChanges
from .undo_script import IN_DOUBT, UndoScript, write_script

_OUTDATED = "If the database has changed since the SQL was generated, generate it again from the leader's directory."
# It names no command that removes all these lines, because each row needs its own decision.
_CHECK_EACH_ROW = (
    'Each row that is listed with "the log cannot tell" may have been replaced by a new row with the same key. '
    "Look at the current values of each such row. If you are sure that it is the original row, remove the line of the "
    f'SQL that names the row and ends with "{IN_DOUBT}". Then run the SQL again.'
)


def whole_undo(log: Log, undone: UndoneChanges, command: Callable[..., str]) -> list[str]:
    """Return the lines of a script that undoes all or nothing, and says what to do if it fails. Raises Error.

    `command` returns the user's command line with the options that it is given, for use in that advice.
    """
    script = write_script(log, undone)
    with _open_rehearsal(log, undone) as copy:
        if _succeeds(copy, script):
            return script.lines(_OUTDATED)
        if _succeeds_without_doubts(copy, script):
            return script.lines(
                "The listed rows may have been replaced by new rows with the same keys. If you know that they are the "
                f'original rows, leave out the lines that end with "{IN_DOUBT}": '
                f"run the SQL from `{command()} | grep -v '{IN_DOUBT}$'`."
            )
        if _useful_partial(copy, log, undone, write_script(log, undone, partial=True)):
            return script.lines(f"To undo as much as possible, run the SQL from `{command('--partial')}`.")
    return script.lines()


def partial_undo(log: Log, undone: UndoneChanges) -> list[str]:
    """Return the lines of a script that undoes the rows that allow it, and lists the rest. Raises Error."""
    script = write_script(log, undone, partial=True)
    if script.doubts or script.may_merge:  # otherwise there is no variant to try
        with _open_rehearsal(log, undone) as copy:
            return _useful_partial(copy, log, undone, script) or script.lines()
    return script.lines()


@contextmanager
def _open_rehearsal(log: Log, undone: UndoneChanges) -> Iterator[sqlite3.Connection]:
    """Open a copy of the database as it is at the end of the log. It serves until a script has succeeded on it."""
    with open_rest(log) as rest, open_copy(rest, undone.database, rest.last) as copy:
        yield copy.connection


def _useful_partial(copy: sqlite3.Connection, log: Log, undone: UndoneChanges, script: UndoScript) -> list[str] | None:
    """Return the lines of a partial undo that can restore something, if need be with the user's help; or else None."""
    if _succeeds(copy, script):
        return script.lines()
    if script.may_merge:  # a trigger or a constraint may reject a merged row, which must not hold back the other rows
        plain = write_script(log, undone, partial=True, may_merge=False)
        if _succeeds(copy, plain):
            return plain.lines()
    if _succeeds_without_doubts(copy, script):
        return script.lines(_CHECK_EACH_ROW)
    return None


def _succeeds_without_doubts(copy: sqlite3.Connection, script: UndoScript) -> bool:
    return bool(script.doubts) and _succeeds(copy, replace(script, doubts=[]))


def _succeeds(copy: sqlite3.Connection, script: UndoScript) -> bool:
    """Run a script on the copy, and return whether it has committed. If it fails, the copy stays as it was.

    The script must really commit, because only the COMMIT checks the foreign keys.
    """
    try:
        for statement in statements("\n".join(script.lines())):
            raise_if_interrupted()
            copy.execute(statement.sql).fetchall()
    except sqlite3.Error, UnicodeError:
        raise_if_interrupted()
        copy.rollback()
        return False
    return True
