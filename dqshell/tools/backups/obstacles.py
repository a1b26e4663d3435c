"""Find what would keep `restore` from restoring an undamaged file, so that `backup` can warn of it in advance.

A user should not learn on the day of an outage that a backup is of no use. For example, a backup that was made during a
large restore may have only a part of the tables, and this machine's SQLite may be too old to read the definition of a
table. `restore` makes the same check before it begins.

Only the schema is read, because every value can be restored (see contents.py).
"""

import sqlite3
from collections.abc import Iterator
from contextlib import closing, suppress
from typing import NamedTuple

from ...errors import Error, Refused
from ...node_data.sqlite_files.companions import reading_options
from ...node_data.sqlite_files.page_file import open_database
from ...node_data.sqlite_files.unfinished_restore import is_incomplete
from ...node_data.sqlite_files.unknown_schema import THIS_SQLITE, schema_of
from ...render.value_text import is_utf_8
from ...shell_command import shell_command
from ...sqltext.schema import SchemaReader
from ...sqltext.tokens import tokens
from ...system.compression import ending_of
from ...system.decoding import encoding_of

_FIRST_WORDS_OF_SQL = ("PRAGMA", "BEGIN", "CREATE", "INSERT", "DROP", "SET")
_UNPACKERS = {"gz": "zcat", "zip": "zcat", "zst": "zstdcat", "bz2": "bzcat", "xz": "xzcat"}
_SQLITE_MAX_COLUMNS = 2000  # that SQLite allows in a table, and in a statement


class Obstacle(NamedTuple):
    """Why a file cannot be restored, and what works instead.

    If `is_certain` is False, the restore may still work, depending on the server. `error` is the class to raise.
    """

    reason: str
    advice: str
    is_certain: bool = True
    error: type[Error] = Error


ONLY_A_PART = Obstacle(
    "the backup was made in the middle of a restore, and so holds only part of the data",
    "Use an older backup, or the file that was being restored when this backup was made.",
    error=Refused,
)


def refusal(what: str, advice: str) -> Refused:
    return Refused(what, advice=f"Nothing was restored. {advice}")


def check_restorable(path: str, name: str = "") -> None:
    """Raise Error if this machine cannot restore the file to any server. Messages call it `name`, or by its path."""
    obstacle = Findings().examine(path).obstacle
    if obstacle is not None and obstacle.is_certain:
        advice = f"Nothing was restored. {obstacle.advice}"
        raise obstacle.error(f"{name or path} cannot be restored: {obstacle.reason}", advice=advice)


class Findings:
    """The names of the `tables` in a file, and its worst `obstacle` if it has one. `examine` sets both."""

    def __init__(self) -> None:
        self.tables: list[str] = []
        self.obstacle: Obstacle | None = None

    def examine(self, path: str) -> Findings:
        """Read the schema of a plain file. Nothing is found if SQLite cannot read the file at all."""
        with suppress(sqlite3.Error, UnicodeError), closing(open_database(path, reading_options(path))) as connection:
            connection.execute("PRAGMA writable_schema=ON")  # SQLite then skips the definitions that it cannot read
            schema = schema_of(connection)
            self.tables = [table.name for table in schema.objects("table")]
            self.obstacle = next(_obstacles(schema), None)
        return self


def _obstacles(schema: SchemaReader) -> Iterator[Obstacle]:
    """Yield the obstacles in a schema, the worst first.

    A table has a `hidden_rowid` if no column shows its rowid. A restore then copies the rowid as one more column.
    """
    definitions = schema.objects("table")
    readable = {table.name: table for table in schema.stored_tables()}
    if is_incomplete([definition.name for definition in definitions]):
        yield ONLY_A_PART
    for name in (definition.name for definition in definitions if definition.is_stored_table):
        table = readable.get(name)
        if table is None:
            advice = (
                "The SQLite on this machine, which comes with Python, is probably too old, or else the file is "
                "damaged. To restore the file, run dqshell on a machine whose SQLite is as new as the server's."
            )
            yield Obstacle(f"{THIS_SQLITE} cannot read the SQL of the table {name!r}", advice)
        elif not is_utf_8(name + "".join(column.name for column in table.writable_columns)):
            yield Obstacle(
                f"the name of the table {name!r}, or of one of its columns, is not UTF-8",
                _after_change("rename the table or column"),
            )
        elif table.hidden_rowid and len(table.writable_columns) >= _SQLITE_MAX_COLUMNS:
            yield Obstacle(
                f"the table {name!r} has too many columns ({len(table.writable_columns):,}). For this table, a restore "
                f"can copy at most {_SQLITE_MAX_COLUMNS - 1:,}",
                _after_change("split the table into two"),
            )
    for name in (definition.name for definition in definitions if definition.is_virtual):
        try:
            schema.columns(name)
        except sqlite3.Error as error:
            reason = (
                f"{THIS_SQLITE} cannot open the virtual table {name!r} ({error}). A restore works only if the server "
                "can create that table"
            )
            yield Obstacle(
                reason, "To find out, try the restore on a test cluster with the same software.", is_certain=False
            )


def _after_change(change: str) -> str:
    return f"To restore the data, copy the file, {change} in the copy, and restore that copy."


def advice_after_backup(obstacle: Obstacle) -> str:
    """The obstacle's advice. If later backups would have the same obstacle, it also names another protection."""
    if obstacle is ONLY_A_PART:
        return obstacle.advice
    archive = shell_command("dqshell", "archive", "--help")
    return f"{obstacle.advice}\nFor the future, protect this database with an archive instead: see `{archive}`."


def refuse_sql_dump(beginning: bytes, name: str, database: str, *, is_piped: bool) -> None:
    """Raise Error if the content of the file or pipe with this `name` begins as SQL text does.

    `restore` takes only SQLite files, but people also call the output of sqlite3's .dump a backup. So the error names
    the command that loads such a text.
    """
    text = beginning.decode(encoding_of(beginning), "replace")  # it may be binary, or cut inside a character
    if next((word for word in tokens(text) if word != ";"), "") not in _FIRST_WORDS_OF_SQL:
        return
    how, command = "run", shell_command("dqshell", "sql", "--", database)
    if is_piped:
        how = "pipe the text into"
    elif unpacker := _UNPACKERS.get(ending_of(name)):
        command = f"{shell_command(unpacker, '--', name)} | {command}"
    else:
        command = shell_command("dqshell", "sql", "--read", name, "--", database)
    raise Error(
        f"{name} is not an SQLite database, but SQL text",
        advice=f"Nothing was restored. To load the SQL into a database that does not have these tables yet, {how}:\n  "
        f"{command}",
    )
