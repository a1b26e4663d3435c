"""Try whether a server can make the tables and indexes of a file, without changing a database.

Its SQLite may lack a module, a function or a collation, or be too old for the syntax.
"""

from __future__ import annotations

from collections.abc import Iterable

from ..driver import Connection
from ..errors import Error, ProgrammingError
from ..sqltext.definition import Definition
from ..sqltext.target import target_of
from ..system.shell_command import shell_command


def try_schema(leader: Connection, statements: Iterable[str], path: str, database: str) -> None:
    """Make the objects as temporary ones, which end with the connection. Raises ProgrammingError, DatabaseError."""
    leader.exec("PRAGMA temp_store=MEMORY")
    for sql in statements:
        try:
            leader.exec(_as_temporary(sql))
        except ProgrammingError as error:
            raise not_made(error, sql, path, database) from None


def _as_temporary(sql: str) -> str:
    """Turn a CREATE statement into one for a temporary object. Raises ProgrammingError."""
    target = target_of(sql, "CREATE")
    if target is None:
        raise ProgrammingError("its definition is not a CREATE statement", statement=sql)
    # SQLite stores the statement without the name of its schema, so "temp." can be put before the name.
    return f"{sql[: target.begin]}temp.{sql[target.begin :]}"


def not_made(error: Error, sql: str, path: str, database: str) -> Error:
    """The error, with the object of the file `path` that the statement makes, and what to do."""
    target = target_of(sql, "CREATE")
    if target is None:
        return error
    advice = "Drop or change it in a copy of the file, and restore that."
    if Definition(sql).is_virtual:
        dump = shell_command("sqlite3", "--", path, ".dump")
        load = shell_command("dqshell", "sql", "--", database)
        advice = f"This loads all data, but the server will not be able to use that table:\n  {dump} | {load}"
    name = sql[target.begin : target.end]
    return error.amended(context=f"the server cannot create the {target.kind} {name} of {path}", advice=advice)
