"""Recognise, by the names of its tables, a database in which a large restore is running or has stopped.

A large restore loads its tables under temporary names, and renames them in a last transaction, the "swap" (see
tools/backups/batched_restore.py). If it is killed before that, these tables stay. `health`, `backup` and the next
`restore` find them by their names, and tell the user how to go on:

    dqshell_restore_ID          the marker of one restore. ID is random, so that two restores never share a table
    dqshell_restore_ID_NAME     a staged table or index, which the swap renames to NAME (see tools/backups/staging.py)
    dqshell_restore_unfinished  the old content was dropped before the new one was whole
"""

import os
import re
from collections.abc import Collection, Sequence

from ...driver.sessions.exactly_once.token import TABLE
from ...shell_command import shell_command
from ...sqltext.schema import Query

UNFINISHED_TABLE = "dqshell_restore_unfinished"
_MARKER = "dqshell_restore_[0-9a-f]{8}"


def new_marker() -> str:
    return f"dqshell_restore_{os.urandom(4).hex()}"


def is_marker(name: str) -> bool:
    return re.fullmatch(_MARKER, name) is not None


def staged_among(tables: Collection[str]) -> list[str]:
    """The markers and their staged tables. A table with such a name belongs to the user if its marker is absent."""
    markers = [name for name in tables if is_marker(name)]
    prefixes = tuple(f"{marker}_" for marker in markers)
    return [name for name in tables if name.startswith(prefixes)] + markers


def own_name(staged: str) -> str:
    """The name that the swap gives to a staged table."""
    return re.sub(f"^{_MARKER}_", "", staged)


def has_begun(tables: Collection[str]) -> bool:
    """Whether a restore is running, or has stopped before its end."""
    return any(is_marker(name) or name == UNFINISHED_TABLE for name in tables)


def is_incomplete(tables: Collection[str]) -> bool:
    """Whether the database has no content of its own, but only what an unfinished restore has loaded."""
    staged = set(staged_among(tables))
    own = [name for name in tables if name not in staged and name != TABLE and not name.startswith("sqlite_")]
    return UNFINISHED_TABLE in tables or bool(staged and not own)


def describe(query: Query, tables: Collection[str], database: str) -> str:
    """What an operator must know about an unfinished restore; "" if there is none. Raises what `query` raises.

    The first column of a marker and of UNFINISHED_TABLE has the path of the file that is being restored. The second
    column of UNFINISHED_TABLE has the path of the backup of the old content.
    """
    notes = sorted(name for name in tables if is_marker(name) or name == UNFINISHED_TABLE)
    if not notes:
        return ""
    # UNFINISHED_TABLE sorts after the markers, so it is read if it exists. In its older forms, the second column is
    # missing, or is a number.
    file, *rest = next(iter(query(f"SELECT * FROM {notes[-1]}", [])), ["FILE"])
    text = f"{database} has an unfinished restore"
    check = "Check whether the restore is still running on the machine where it was started"
    if not is_incomplete(tables):
        return (
            f"{text}, but still has all its old data. {check}. If the restore has stopped, drop its temporary tables "
            f"with this command, or let the next restore drop them:\n  {clean_up_command(database)}"
        )
    again = restore_command(str(file), database)
    text += f", so its content is incomplete. {check}. If it has stopped, start it again on that machine:\n  {again}"
    if UNFINISHED_TABLE in tables and rest and isinstance(rest[0], str) and rest[0]:
        back = restore_command(rest[0], database)
        text += f"\nTo bring the old content back instead, run this on the same machine:\n  {back}"
    return text


def restore_command(file: str, database: str, tables: Sequence[str] = ()) -> str:
    options = [word for table in tables for word in ("--table", table)]
    return shell_command("dqshell", "restore", "--force", *options, "--", file, database)


def clean_up_command(database: str) -> str:
    return shell_command("dqshell", "restore", "--clean-up", "--", database)
