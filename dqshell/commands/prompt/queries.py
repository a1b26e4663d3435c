"""Find SQL to run again: the last statement, and named queries.

Those come from the configuration, and from `.save`, which writes each to its own editable file.
"""

from __future__ import annotations

import os
import re
from pathlib import Path

from ...config.settings import Preferences
from ...errors import InterfaceError, reason_of
from ...system import directories, small_files
from ..framework.dot_command import Shell

_NAME = re.compile(r"[\w-]+")


def last_statement(shell: Shell) -> str:
    """The SQL of the last statement; "" if there is none."""
    last = shell.recent.last(1, shell.session.transaction)
    return last[0].statement.sql if last else ""


def directory() -> Path:
    """The directory of the saved queries."""
    return Path(directories.data(), "queries")


def names(preferences: Preferences) -> list[str]:
    """The names of all queries, configured or saved."""
    return sorted({*preferences.queries, *(path.stem for path in directory().glob("*.sql"))})


def find(name: str, preferences: Preferences) -> str:
    """The SQL of a query. A saved one takes precedence. Raises InterfaceError."""
    if _NAME.fullmatch(name):
        try:
            return small_files.read(directory() / f"{name}.sql", small_files.QUOTES_SQL).decode("utf-8")
        except (OSError, UnicodeDecodeError):
            pass
    if name in preferences.queries:
        return preferences.queries[name]
    known = ", ".join(names(preferences)) or "none yet: .save NAME saves the last statement"
    raise InterfaceError(f"there is no query {name!r}; there are: {known}")


def save(name: str, sql: str) -> Path:
    """Save a query, and return the path of its file. Raises InterfaceError."""
    if not _NAME.fullmatch(name):
        raise InterfaceError(
            f"{name!r}: a query's name can have only letters, digits, - and _",
            advice="Unlike in sqlite3, .save saves a statement. To save the database, use .backup FILE.",
        )
    path = directory() / f"{name}.sql"
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with open(os.open(path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o600), "w", encoding="utf-8") as file:
            file.write(sql.rstrip().rstrip(";") + ";\n")
    except OSError as error:
        raise InterfaceError(f"cannot write {path}: {reason_of(error)}") from None
    return path
