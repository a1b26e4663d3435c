"""Refuse the statements and names of databases that would crash or block a server."""

from __future__ import annotations

import re

from ...errors import EndangersServer
from ...sqltext.statement import Statement
from .releases import CANNOT_SHRINK, CRASHES_ON_FILES, CRASHES_ON_SETTINGS, LOSES_RETURNING, LOSES_SYNCHRONOUS, Releases

# Opening a second name is enough (see MIXES_DATABASES).
SEVERAL_DATABASES = (
    "dqlite 1.17.0 to 1.18.1 (but not 1.17.3) crashes and mixes data up if there is more than one database, and this "
    "server may be such a release"
)

MAX_DATABASE_NAME = 500  # bytes; from 512 on, servers close the connection or crash (dqlite src/db.c, MAX_PATHNAME)

_OFF = ("0", "off", "no", "false")
_ON = ("1", "on", "yes", "true")

_MANAGED = "dqlite manages this by itself, and this server refuses it, or crashes on it or at a later write"
# Dangerous PRAGMAs: the arguments that are safe (None: no argument), the servers that it concerns (None: all), and the
# reason. Other servers refuse the dangerous forms themselves.
_DANGEROUS: dict[str, tuple[tuple[str | None, ...], Releases | None, str]] = {
    "count_changes": ((None, *_OFF), None, "every change would return a row, and the second one crashes the server"),
    "hard_heap_limit": ((None, "0"), None, "it limits the memory of the whole server, which then answers no request"),
    "optimize": (
        (),
        None,
        "it writes while it is read from, which crashes the server or locks the database forever; ANALYZE is safe",
    ),
    "incremental_vacuum": (
        (),
        None,
        "it writes and yields rows at the same time, and the server crashes at the next write",
    ),
    "journal_mode": ((None, "wal"), CRASHES_ON_SETTINGS, _MANAGED),
    "page_size": ((None, "4096"), CRASHES_ON_SETTINGS, _MANAGED),
    "synchronous": (
        (None, "normal", *_OFF, *_ON),
        LOSES_SYNCHRONOUS,
        "this server crashes at the next write, or refuses all later ones",
    ),
    "temp_store": (
        (None, "2", "memory"),
        CRASHES_ON_FILES,
        "this server crashes when it writes temporary data to a file",
    ),
    "wal_autocheckpoint": ((None,), CRASHES_ON_SETTINGS, _MANAGED),
    "wal_checkpoint": ((), CRASHES_ON_SETTINGS, _MANAGED),
}

# Settings that programs send when they connect, and that newer servers refuse although they hold anyway. Whatever
# `synchronous` is, a commit is on the disks of a majority before it is answered.
_HOLDING = {
    "journal_mode": ("wal",),
    "locking_mode": ("normal",),
    "page_size": ("4096",),
    "read_uncommitted": _OFF,
    "synchronous": ("normal", *_OFF, *_ON),
}

# Changes of SQLite's schema tables. If one leaves SQL that SQLite cannot parse, every node crashes, and crashes again
# each time it starts (dqlite src/fsm.c).
_CHANGES_SCHEMA = (  # compiled on first use, which takes 3 ms
    r"(?i)\s*(?:(?:insert|replace|update)(?:\s+or\s+\w+)?(?:\s+into)?|delete\s+from)\s+"
    r"(?:[\"'`\[]?main[\"'`\]]?\s*\.\s*)?[\"'`\[]?sqlite_(?:master|schema|dbpage)\b"
)


def check_database(name: str) -> None:
    """Refuse a name that crashes the server when it is opened or first written to. Raises EndangersServer."""
    reason = ""
    if not name or name == ":memory:" or name.startswith("file:"):
        reason = "the first write to it crashes the server; choose a plain name"
    elif name.endswith(("-wal", "-journal")):
        reason = "servers take it for the log of another database, and some crash; choose another name"
    elif len(name.encode("utf-8", "surrogateescape")) > MAX_DATABASE_NAME:
        reason = f"names of more than {MAX_DATABASE_NAME} bytes crash the server; choose a shorter one"
    if reason:
        raise EndangersServer(f"database name {name[:40]!r} refused: {reason}")


def check_statement(statement: Statement, kind: Releases) -> None:
    """Refuse a statement that would crash this kind of server. Raises EndangersServer."""
    reason, advice = "", "Leave it out."
    if statement.returning and kind.may(LOSES_RETURNING):
        reason = "RETURNING is refused: this server returns the rows without applying the change, and crashes at the "
        reason += "next write"
        advice = "Run the statement without RETURNING, then SELECT the rows; or do both inside BEGIN IMMEDIATE and "
        advice += "COMMIT."
    elif statement.changes_rows:
        if _breaks_schema(statement):
            reason = "a change of SQLite's schema tables is refused: a mistake there crashes all nodes, forever"
            advice = "Use CREATE, ALTER and DROP."
    elif statement.pragma is not None:
        name, argument = statement.pragma
        harmless, difference, why = _DANGEROUS.get(name, ((argument,), None, ""))
        if argument not in harmless and (difference is None or kind.may(difference)):
            reason = f"PRAGMA {name} is refused: {why}"
    elif statement.verb in ("SELECT", "VALUES") and not statement.reads:
        reason = (
            "optimize() in a SELECT is refused: it writes while it is read from, which crashes or wedges the server"
        )
        advice = "Run INSERT INTO table(table) VALUES ('optimize') instead."
    elif statement.verb == "ATTACH" and ":memory:" not in statement.sql and kind.may(CRASHES_ON_FILES):
        reason = "ATTACH is refused: a write to an attached database fails on this server, or crashes it"
        advice = "Open the other database by itself."
    elif statement.verb == "VACUUM" and kind.may(CANNOT_SHRINK):
        reason = "VACUUM is refused: this server may never make a backup or a snapshot again, and then lose the cluster"
        advice = "Leave it out: new rows use the free pages. dqlite 1.18.2 and later can do it."
    if reason:
        raise EndangersServer(reason, advice=f"{advice} {EndangersServer.advice}")


def holds_anyway(statement: Statement) -> bool:
    """Whether this is a PRAGMA that asks for something that all servers do."""
    name, argument = statement.pragma or ("", None)
    return statement.verb == "PRAGMA" and argument in _HOLDING.get(name, ())


def _breaks_schema(statement: Statement) -> bool:
    """Whether it changes the schema tables, unless SQLite's dumps restore a virtual table like this."""
    restores = statement.verb == "INSERT" and "create virtual table" in statement.sql.lower()
    return not restores and re.match(_CHANGES_SCHEMA, statement.sql) is not None


def spills(statement: Statement, kind: Releases) -> bool:
    """Whether the statement may make the server write temporary data to a file, which crashes it. PRAGMA
    temp_store=MEMORY prevents that.

    Once something has opened the temporary database, a transaction can no longer run this PRAGMA.
    """
    begin = statement.sql[:100].lower()
    makes_temporary = statement.verb == "CREATE" and "temp" in begin
    opens = (statement.verb == "PRAGMA" and "temp." in begin) or "sqlite_temp_" in statement.sql.lower()
    return (makes_temporary or opens) and kind.may(CRASHES_ON_FILES)
