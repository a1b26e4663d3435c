"""Try whether a server can make the tables and indexes of a file, without changing a database.

Its SQLite may lack a module, a function or a collation, or be too old for the syntax.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from ..driver import Connection
from ..errors import Error, ProgrammingError
from ..sqltext.patterns import QUOTED_NAME, STRING
from ..system.shell_command import shell_command

_BEFORE_NAME = re.compile(r"CREATE (?:VIRTUAL TABLE|TABLE|UNIQUE INDEX|INDEX) ")  # as SQLite stores it
_NAMED = re.compile(rf"CREATE (?:VIRTUAL |UNIQUE )?(\w+) ({QUOTED_NAME}|{STRING}|[^\s(]+)")


def try_schema(leader: Connection, statements: Iterable[str], path: str, database: str) -> None:
    """Make the objects as temporary ones, which end with the connection. Raises ProgrammingError, DatabaseError."""
    leader.exec("PRAGMA temp_store=MEMORY")
    for sql in statements:
        try:
            leader.exec(_BEFORE_NAME.sub(r"\g<0>temp.", sql, count=1))
        except ProgrammingError as error:
            raise not_made(error, sql, path, database) from None


def not_made(error: Error, sql: str, path: str, database: str) -> Error:
    """Add to the error which object of the file `path` the statement makes, and what to do."""
    if found := _NAMED.match(sql):
        error.message = f"the server cannot make the {found[1].lower()} {found[2]} of {path}: {error.message}"
        error.advice = "Drop or change it in a copy of the file, and restore that."
        if sql.startswith("CREATE VIRTUAL"):
            dump, load = shell_command("sqlite3", "--", path, ".dump"), shell_command("dqshell", "sql", "--", database)
            error.advice = f"This loads all data, and the table as one that the server cannot use:\n  {dump} | {load}"
    return error
