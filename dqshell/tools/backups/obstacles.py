"""Find what would keep `restore` from restoring an undamaged file, so that `backup` can warn of it in advance.

A user should not learn on the day of an outage that a backup is of no use. For example, a backup that was made during a
large restore may have only a part of the tables, and this machine's SQLite may be too old to read the definition of a
table. `restore` makes the same check before it begins.

Only the schema is read, because every value can be restored (see contents.py).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import NamedTuple

from ...errors import Error, Refused
from ...shell_command import remote_command
from ...sqltext.schema import SchemaReader
from ..recovery.page_file import open_database
from ..recovery.unknown_schema import THIS_SQLITE
from .companions import reading_options
from .unfinished import is_incomplete

_SQLITE_MAX_COLUMNS = 2000  # that SQLite allows in a table, and in a statement


class Obstacle(NamedTuple):
    """Why a file cannot be restored, and what works instead. Unless it `is_certain`, that depends on the server."""

    reason: str
    advice: str
    is_certain: bool = True
    error: type[Error] = Error


ONLY_A_PART = Obstacle(
    "it holds only part of an earlier restore, which was unfinished when this copy was made",
    "Use the file of that restore, or an older backup.",
    error=Refused,
)


def refusal(what: str, advice: str) -> Refused:
    return Refused(what, advice=f"Nothing was restored. {advice}")


def check_restorable(path: str, name: str = "") -> None:
    """Raise Error if no server can get this file from this machine. `name`: what to call it, if not by its path."""
    obstacle = find_obstacle(path)
    if obstacle is not None and obstacle.is_certain:
        advice = f"Nothing was restored. {obstacle.advice}"
        raise obstacle.error(f"{name or path} cannot be restored: {obstacle.reason}", advice=advice)


def find_obstacle(path: str) -> Obstacle | None:
    """The worst obstacle in a file. None if there is none, or if SQLite cannot read the file at all."""
    try:
        with _schema_of(path) as schema:
            return next(_obstacles(schema), None)
    except (sqlite3.Error, UnicodeError):
        return None


def tables_in(path: str) -> list[str]:
    """The names of the tables in a file; none if SQLite cannot read it."""
    try:
        with _schema_of(path) as schema:
            return [table.name for table in schema.objects("table")]
    except (sqlite3.Error, UnicodeError):
        return []


@contextmanager
def _schema_of(path: str) -> Iterator[SchemaReader]:
    with closing(open_database(path, reading_options(path))) as connection:
        connection.execute("PRAGMA writable_schema=ON")  # SQLite then skips the definitions that it cannot read
        yield SchemaReader(lambda sql, params: connection.execute(sql, params).fetchall())


def _obstacles(schema: SchemaReader) -> Iterator[Obstacle]:
    definitions = schema.objects("table")
    readable = {table.name: table for table in schema.stored_tables()}
    if is_incomplete([definition.name for definition in definitions]):
        yield ONLY_A_PART
    for name in (definition.name for definition in definitions if definition.is_stored_table):
        table = readable.get(name)
        if table is None:
            advice = (
                "Unless the file is damaged, it can be restored with a Python whose SQLite is as new as the server's."
                f"\n{_from_archive()}"
            )
            yield Obstacle(f"{THIS_SQLITE} cannot read the SQL of the table {name}", advice)
        elif not _is_utf8(name + "".join(column.name for column in table.writable_columns)):
            yield Obstacle(f"the name of table {name}, or of one of its columns, is not UTF-8", _from_archive())
        elif table.hidden_rowid and len(table.writable_columns) >= _SQLITE_MAX_COLUMNS:
            yield Obstacle(f"table {name} has too many columns to be copied with its rowids", _from_archive())
    for name in (definition.name for definition in definitions if definition.is_virtual):
        try:
            schema.columns(name)
        except sqlite3.Error as error:
            reason = f"the server must be able to create the virtual table {name}, which {THIS_SQLITE} cannot open"
            reason += f": {error}"
            yield Obstacle(reason, _from_archive(), is_certain=False)


def _is_utf8(text: str) -> bool:
    return text.encode("utf-8", "replace").decode() == text


def _from_archive() -> str:
    archive = remote_command("dqshell", "archive", "DIR", "ARCHIVE")
    recover = remote_command("dqshell", "recover", "COPY", "--keep", "ADDRESS")
    return (
        "An archive of a node's data directory can hold any database. Make one on that node's machine:\n"
        f"  {archive}\n"
        "If the cluster is lost, this turns a copy of the archive into that node's data directory:\n"
        f"  {recover}"
    )
