"""Write the SQL script that undoes transactions, for `dqshell history --undo`.

A node's log tells the old and the new values of each changed row. If entry 10 ran `UPDATE users SET role = 'guest'
WHERE id = 7`, the script sets the role back to 'admin'. The hard part is that the database has changed since: user 7
may have been edited, or deleted and replaced by another user with the same id. So the script has checks. A whole undo
rolls back if any check fails. A partial undo (--partial) skips and lists the rows whose checks fail.

The log decides whether a key still means the same row. The cluster may have changed after the log's end, so the script
also compares the rows itself, inside its transaction. Where the log cannot tell, the check is *uncertain*: it gets a
line of its own, ending with "-- in doubt", which a user who knows better can remove.

A partial undo can also *merge* a row: if a later entry has changed only the email of user 7, the role is set back, and
the new email stays.

    rows            the net changes of the undone transactions
    current_schema  the tables as they are at the end of the log: keys, foreign keys, and what triggers write to
    timestamps      the columns that triggers set to the current time
    signature       which entries are earlier undos
    later           what the other entries have changed, up to the end of the log
    identity        whether a key still means the same row
    parents         the checks of the rows that foreign keys refer to
    merges          which rows a partial undo may merge
    order           an order of the changes that suits triggers, foreign keys and unique values
    terms           the SQL for one row: its name, its key, its values
    checks          the conditions under which a row cannot be undone
    plan            what the script creates, drops and changes
    script          the statements
    result          the statements that check the result, and commit or roll back
    findings        the statements that record failed checks
    rehearsal       whether a script would succeed, and what to advise if it fails
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from contextlib import closing

from ..log import Log, open_rest
from ..selection import application_of
from .checks import Checks
from .current_schema import CurrentDatabase, open_copy
from .identity import RowIdentity
from .later import LaterEntries
from .merges import MergeFinder
from .parents import ParentChecks
from .plan import make_plan
from .rehearsal import CHECK_EACH_ROW, find_advice, succeeds, without_uncertain
from .result import with_advice
from .rows import Span, UndoneChanges, read_undone
from .script import FINDS_MERGED, UndoScript
from .signature import Signatures

__all__ = ["Span", "UndoneChanges", "read_undone", "undo", "undo_with_advice"]

_log = logging.getLogger(__name__)


def undo(log: Log, undone: UndoneChanges, *, partial: bool = False) -> Sequence[str]:
    """Return the lines of the script. With `partial`, it undoes the rows that allow it, and lists the rest.

    A whole undo is returned as it is written. So is a partial undo that has neither uncertain checks nor merged rows.
    Any other partial undo is tried on a copy of the database, and the first case that applies decides:

        what succeeds on the copy                  what is returned
        the script                                 the script
        a script that merges no rows               that script
        the script without its uncertain checks    the script, with the advice to check those rows by hand
        none of these                              the script

    Raises Error.
    """
    lines = _write_script(log, undone, partial=partial, may_merge=partial)
    sure = without_uncertain(lines)  # the same script without the lines of its uncertain checks
    has_uncertain = partial and len(sure) < len(lines)
    # FINDS_MERGED is the line of SQL that creates the table for merged rows, so only a script that merges has it.
    if not (has_uncertain or FINDS_MERGED in lines) or _would_succeed(log, undone, lines):
        return lines
    # A trigger or a constraint may reject a merged row. That must not keep the other rows from being undone.
    if FINDS_MERGED in lines:
        plain = _write_script(log, undone, partial=True, may_merge=False)
        if _would_succeed(log, undone, plain):
            return plain
    if has_uncertain and _would_succeed(log, undone, sure):
        return with_advice(lines, CHECK_EACH_ROW)
    return lines


def _would_succeed(log: Log, undone: UndoneChanges, lines: Sequence[str]) -> bool:
    """Whether a script commits on a copy of the database as it is at the end of the log."""
    with open_rest(log) as rest, open_copy(rest, undone.database, rest.last) as copy:
        return succeeds(copy.connection, lines)


def _write_script(log: Log, undone: UndoneChanges, *, partial: bool, may_merge: bool) -> Sequence[str]:
    """Write the script. `rest` is the log up to its real end, because `log` may be only a part of an archive."""
    _log.debug(
        "undoing %d entries, which changed %d rows and %d definitions",
        len(undone.entries),
        len(undone.rows),
        len(undone.definitions),
    )
    with (
        open_rest(log, undone.entries[0]) as rest,
        open_copy(rest, undone.database, rest.last) as copy,
        closing(Signatures(rest, undone.database, undone.entries[0])) as signed,
    ):
        current = CurrentDatabase(copy.connection)
        later = LaterEntries(rest, undone, current, signed)
        identity = RowIdentity(later, current)
        plan = make_plan(undone, current, later, identity, partial=partial)
        _log.debug(
            "read the log up to entry %d; the plan changes %d tables, and has %d conflicts",
            plan.log_end,
            len(plan.changed),
            len(plan.conflicts),
        )
        application = application_of(undone.tables)
        parents = ParentChecks(identity, current, application)
        merges = MergeFinder(plan, current, later, application, is_on=may_merge)
        checks = Checks(plan, current, identity, parents, merges, partial=partial)
        return list(UndoScript(plan, current, checks, merges, partial=partial).lines())


def undo_with_advice(log: Log, undone: UndoneChanges, command: Callable[..., str]) -> Sequence[str]:
    """The script of a whole undo, which says what to do if it fails.

    `command` returns the user's command line with the options that it is given, for use in that advice.
    """
    lines = undo(log, undone)
    with open_rest(log) as rest, open_copy(rest, undone.database, rest.last) as copy:
        advice = find_advice(copy.connection, lines, lambda: undo(log, undone, partial=True), command)
    return with_advice(lines, advice)
