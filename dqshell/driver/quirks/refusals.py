"""Refuse the statements and names of databases that would crash or block a server.

For example, up to dqlite 1.18.1, `INSERT ... RETURNING id` returns its rows without applying the change, and the node
crashes at the next write. So unless the user gives --unsafe, sessions/preparing.py calls `check_statement` first. Its
`kind` is the range of releases that the leader may run, and `kind.may(FLAW)` tells whether one of them has that flaw
(see releases.py).

Two milder cases are recognized here, too: a statement that is safe after PRAGMA temp_store=MEMORY (`spills`), and a
PRAGMA that newer servers refuse although it asks for what they do anyway (`holds_anyway`).
"""

from itertools import islice
from typing import NamedTuple

from ...errors.classes import EndangersServer, how_to_send_anyway
from ...shell_command import exact_command, shell_command
from ...sqltext.quoting import fold, unquoted
from ...sqltext.statement import Statement
from ...sqltext.statement_target import tables_read
from ...sqltext.tokens import tokens
from ...system.module_log import ModuleLog
from .releases import CANNOT_SHRINK, CRASHES_ON_FILES, CRASHES_ON_SETTINGS, LOSES_RETURNING, LOSES_SYNCHRONOUS, Releases

_log = ModuleLog(__name__)

# Merely opening a second database is enough to cause this (see MIXES_DATABASES in releases.py).
MIXING = (
    "dqlite 1.17.0 to 1.18.1 (but not 1.17.3 or 1.17.4) crashes and mixes data up if there is more than one database"
)
SEVERAL_DATABASES = f"{MIXING}, and this server may be such a release"

ATTACH_TEMPORARY = "For a temporary database, write `ATTACH '' AS name`."  # which works from 1.18.2 on

MAX_DATABASE_NAME_BYTES = 500  # from 512 on, servers close the connection or crash (dqlite src/db.c, MAX_PATHNAME)

_OFF = ("0", "off", "no", "false")
_ON = ("1", "on", "yes", "true")

_MANAGED = "dqlite manages this itself, and this server would reject the statement, or crash now or at a later write"
# For each dangerous PRAGMA: its safe arguments (None stands for no argument), the releases that it endangers (None
# stands for all), and the reason for the refusal. The other releases refuse the dangerous forms themselves.
_DANGEROUS: dict[str, tuple[tuple[str | None, ...], Releases | None, str]] = {
    "count_changes": ((None, *_OFF), None, "every change would return a row, which the server rejects or crashes on"),
    "hard_heap_limit": ((None, "0"), None, "it limits the memory of the whole server, which then answers no request"),
    "optimize": (
        (),
        None,
        "it writes during a query, which crashes the server or locks the database forever. ANALYZE is safe",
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

# PRAGMAs that programs send when they connect. Newer servers refuse them, although they already behave as these values
# ask. Whatever `synchronous` is, a commit is on the disks of a majority before it is answered.
_HOLDING = {
    "journal_mode": ("wal",),
    "locking_mode": ("normal",),
    "page_size": ("4096",),
    "read_uncommitted": _OFF,
    "synchronous": ("normal", *_OFF, *_ON),
}

_SCHEMA_TABLES = ("sqlite_master", "sqlite_schema")
_TEMPORARY_SCHEMA_TABLES = ("sqlite_temp_master", "sqlite_temp_schema")


class HarmfulName(NamedTuple):
    """Why a database's name crashes the server, and which name to choose instead."""

    harm: str
    instead: str


def danger_of_name(name: str) -> HarmfulName | None:
    """Whether a database of this name crashes the server when it is opened or first written to."""
    if not name or name == ":memory:" or name.startswith("file:"):
        return HarmfulName("the first write to it crashes the server", "an ordinary name, such as 'shop'")
    if name.endswith(("-wal", "-journal")):
        harm = "servers mistake a name that ends in -wal or -journal for a file of another database, and some crash"
        return HarmfulName(harm, "another name")
    if len(name.encode("utf-8", "surrogateescape")) > MAX_DATABASE_NAME_BYTES:
        return HarmfulName(f"names of more than {MAX_DATABASE_NAME_BYTES} bytes crash the server", "a shorter one")
    return None


def check_database(name: str) -> None:
    """Refuse a name that crashes the server. Raises EndangersServer."""
    if danger := danger_of_name(name):
        _log.info("the name of a database is refused: %s", danger.harm)
        problem = f"the database name {name[:40]!r} is refused: {danger.harm}"
        if not name:
            problem = "the database name is empty. The first write to a database without a name crashes the server"
        unsafe = shell_command("dqshell", "sql", "--unsafe")
        raise EndangersServer(problem, advice=f"Choose {danger.instead}. To accept the risk instead, use `{unsafe}`.")


def check_statement(statement: Statement, kind: Releases) -> None:
    """Refuse a statement that would crash this kind of server. Raises EndangersServer."""
    if statement.changes_rows:
        _check_change(statement, kind)
    elif statement.pragma is not None:
        _check_pragma(*statement.pragma, kind)
    elif statement.verb in ("SELECT", "VALUES") and not statement.reads:  # it calls optimize() of a full-text index
        raise _refusal(
            "optimize() in a SELECT is refused: it writes during a query, which crashes or blocks the server",
            "Run `INSERT INTO table(table) VALUES ('optimize')` instead, with the name of your table in both places.",
        )
    elif statement.verb == "ATTACH" and not _attaches_memory(statement) and kind.may(CRASHES_ON_FILES):
        raise _refusal(
            "ATTACH is refused: a write to an attached database fails on this server, or crashes it",
            instead_of_attach(),
        )
    elif statement.verb == "ATTACH" and not _attached_file(statement).startswith(("'", '"')):
        raise _refusal(
            "ATTACH is refused: with a parameter or an expression, it can open another database of this server, and a "
            "write to that one crashes the server",
            f"{ATTACH_TEMPORARY} {instead_of_attach()}",
        )
    elif statement.verb == "VACUUM" and kind.may(CANNOT_SHRINK):
        raise _refusal(
            "VACUUM is refused: after it, this server may be unable to make backups or snapshots, and you could lose "
            "the cluster",
            "You can do without VACUUM, because new rows reuse the free pages. VACUUM works on dqlite 1.18.2 and "
            "later.",
        )


def instead_of_attach() -> str:
    command = exact_command("dqshell", "--directory", "FILE")
    return (
        f"To use another database, open it in a separate session. For a backup or another SQLite file, run `{command}`."
    )


def _check_change(statement: Statement, kind: Releases) -> None:
    """Refuse an INSERT, UPDATE or DELETE with a RETURNING that the server loses, or one that edits the schema.

    `is_checked_edit` marks dqshell's own edits of the schema, whose caller makes the server read the new schema before
    the COMMIT.
    """
    if statement.returning and kind.may(LOSES_RETURNING):
        raise _refusal(
            "RETURNING is refused: this server returns the rows without applying the change, and crashes at the next "
            "write",
            "Run the statement without RETURNING, then SELECT the rows; or do both inside BEGIN IMMEDIATE and COMMIT.",
        )
    if statement.is_checked_edit:
        return
    # If such a change leaves SQL that SQLite cannot parse, every node crashes, and crashes again each time it starts
    # (dqlite src/fsm.c).
    if statement.mentions("sqlite_") and changes_schema_table(statement) and not _restores_virtual_table(statement):
        raise _refusal(
            "a change of SQLite's schema tables is refused: a mistake there crashes all nodes, forever",
            "Use CREATE, ALTER and DROP.",
        )


def _check_pragma(name: str, argument: str | None, kind: Releases) -> None:
    if name not in _DANGEROUS:
        return
    safe_arguments, concerned, why = _DANGEROUS[name]
    if argument not in safe_arguments and (concerned is None or kind.may(concerned)):
        raise _refusal(f"PRAGMA {name} is refused: {why}", "Leave this PRAGMA out.")


def _refusal(reason: str, advice: str) -> EndangersServer:
    _log.info("%s", reason)  # it quotes nothing from the statement
    return EndangersServer(reason, advice=f"{advice} {how_to_send_anyway()}")


def changes_schema_table(statement: Statement) -> bool:
    target = statement.target
    return target is not None and target.may_be_in_main and target.is_named(*_SCHEMA_TABLES, "sqlite_dbpage")


def _restores_virtual_table(statement: Statement) -> bool:
    """Whether it inserts the definition of a virtual table, which is how SQLite's dumps restore one."""
    if statement.verb != "INSERT":
        return False
    texts = (unquoted(token) for token in tokens(statement.sql) if token.startswith("'"))
    for text in texts:
        words = list(tokens(text))
        if words[:3] == ["CREATE", "VIRTUAL", "TABLE"] and "USING" in words:
            return True
    return False


def _attached_file(statement: Statement) -> str:
    """The one token between ATTACH [DATABASE] and AS; "" for an expression, which may give any name."""
    words = [word for word in islice(tokens(statement.sql), 1, 4) if word != "DATABASE"]
    return words[0] if words[1:2] == ["AS"] else ""


def _attaches_memory(statement: Statement) -> bool:
    """Whether it is ATTACH [DATABASE] ':memory:' AS name, or the same with a URI."""
    file = unquoted(_attached_file(statement))
    return file == ":memory:" or file.startswith("file::memory:")


def holds_anyway(statement: Statement) -> bool:
    """Whether this is a PRAGMA that asks for something that all servers do."""
    name, argument = statement.pragma or ("", None)
    return statement.verb == "PRAGMA" and argument in _HOLDING.get(name, ())


def spills(statement: Statement, kind: Releases) -> bool:
    """Whether the statement may make the server write temporary data to a file, which crashes it.

    PRAGMA temp_store=MEMORY prevents that. But a transaction can no longer run this PRAGMA once the temporary database
    is open. So every statement that opens that database counts, even if it only reads.
    """
    creates = statement.makes_temporary and statement.verb == "CREATE"
    is_check = statement.pragma is not None and statement.pragma[0] in ("integrity_check", "quick_check")
    if creates or is_check or statement.verb == "ALTER" or statement.pragma_schema == "temp":
        return kind.may(CRASHES_ON_FILES)
    return statement.mentions("sqlite_") and kind.may(CRASHES_ON_FILES) and _uses_temporary_schema(statement)


def _uses_temporary_schema(statement: Statement) -> bool:
    """Whether it reads or changes the schema table of the temporary database, which opens that database."""
    tables = list(tables_read(tokens(statement.sql)))
    if statement.target is not None:
        tables.append((fold(statement.target.schema), fold(statement.target.name)))
    return any(
        name in _TEMPORARY_SCHEMA_TABLES or (schema == "temp" and name in _SCHEMA_TABLES) for schema, name in tables
    )
