"""Recognise SQL text that was given in place of a backup, and say how to load it.

`restore` takes only SQLite files, but people also call the output of sqlite3's .dump a backup. If shop.sql begins with
a word such as PRAGMA or CREATE, the error names the command that works: `dqshell sql --read shop.sql shop`.
"""

from __future__ import annotations

from ...errors import Error
from ...shell_command import shell_command
from ...sqltext.tokens import tokens
from ...system.compression import ending_of
from ...system.decoding import encoding_of

_FIRST_WORDS = ("PRAGMA", "BEGIN", "CREATE", "INSERT", "DROP", "SET")
_UNPACKERS = {"gz": "zcat", "zip": "zcat", "bz2": "bzcat", "xz": "xzcat"}


def refuse_sql_dump(beginning: bytes, name: str, database: str, *, is_piped: bool) -> None:
    """Raise Error if the content of the file or pipe with this `name` begins as SQL text does."""
    text = beginning.decode(encoding_of(beginning), "replace")  # it may be binary, or cut inside a character
    if next((word for word in tokens(text) if word != ";"), "") not in _FIRST_WORDS:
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
