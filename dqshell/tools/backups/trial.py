"""Test whether a server can create the tables and indexes of a file, without changing a database.

The server's SQLite may lack a module, a function or a collation, or be too old for the syntax. A dry run should tell
that, and a large restore should not find it out at its end. So each CREATE statement is tried with "temp." before the
name.

A server lets nobody else write while it creates even a temporary object. So as little as possible is really created:

    CREATE TABLE, CREATE VIEW               only compiled, unless an object that is really created names it
    CREATE INDEX i ON books(title)          not tried, because an index of plain columns needs nothing special
    CREATE INDEX i ON books(lower(title))   created
    CREATE VIRTUAL TABLE ... USING fts5     created
"""

from collections.abc import Sequence
from functools import partial

from ...driver import Connection
from ...driver.quirks.write_lock import when_unlocked
from ...errors import Error, ProgrammingError
from ...shell_command import shell_command
from ...sqltext.definition import Definition
from ...sqltext.quoting import fold, folded_name
from ...sqltext.statement_target import target_of
from ...sqltext.tokens import read_tokens


def try_schema(leader: Connection, statements: Sequence[str], path: str, database: str, readonly: bool) -> bool:
    """Try the CREATE statements of the file `path` on the leader. Raises Error if one of them fails.

    Returns False if `readonly` has prevented a part of the test. The temporary objects end with the connection.
    """
    special = [sql for sql in statements if _must_be_made(sql)]
    needed = _with_all_they_name(special, statements)
    leader.exec("PRAGMA temp_store=MEMORY")
    for sql in statements:
        try:
            temporary = as_temporary(sql)
            if sql in needed and not readonly:
                when_unlocked(leader, partial(leader.exec, temporary))
            elif not _is_index(sql):
                leader.finalize(when_unlocked(leader, partial(leader.prepare, temporary)))
        except ProgrammingError as error:
            raise not_made(error, sql, path, database) from None
    return not (readonly and special)


def _with_all_they_name(special: Sequence[str], statements: Sequence[str]) -> set[str]:
    """The `special` statements, and those for all tables and views that they name, directly or through a view."""
    targets = {sql: target_of(sql, "CREATE") for sql in statements if not _is_index(sql)}
    by_name = {fold(target.name): sql for sql, target in targets.items() if target}
    needed = list(special)
    for sql in needed:  # which grows meanwhile
        named = set(map(folded_name, read_tokens(sql))) & by_name.keys()
        needed += [by_name.pop(name) for name in named]
    return set(needed)


def _is_index(sql: str) -> bool:
    target = target_of(sql, "CREATE")
    return target is not None and target.kind == "index"


def _must_be_made(sql: str) -> bool:
    """Whether a statement must be run, because compiling it is not enough.

    That holds for a virtual table, a partial index, and an index with an expression or a collation.
    """
    definition = Definition(sql)
    if not _is_index(sql):
        return definition.is_virtual
    # Each part is one term of the index, as tokens. A plain column is one token, followed at most by ASC or DESC.
    after_columns = {token.upper() for _, *rest in definition.parts for token in rest}
    return definition.is_partial or not after_columns <= {"ASC", "DESC"}


def as_temporary(sql: str) -> str:
    """Turn a CREATE statement into one for a temporary object. Raises ProgrammingError."""
    target = target_of(sql, "CREATE")
    if target is None:
        raise ProgrammingError("its definition is not a CREATE statement", statement=sql)
    # SQLite stores the statement without the name of its schema, so "temp." can be put before the name.
    return f"{sql[: target.begin]}temp.{sql[target.begin :]}"


def not_made(error: Error, sql: str, path: str, database: str) -> Error:
    """Add to the error which object of the file `path` the statement `sql` failed to create, and what to do."""
    target = target_of(sql, "CREATE")
    if target is None:
        return error
    advice = (
        f"The content of {database} is unchanged. Drop or change this {target.kind} in a copy of the file, and "
        "restore that copy."
    )
    if Definition(sql).is_virtual:
        dump = shell_command("sqlite3", "--", path, ".dump")
        load = shell_command("dqshell", "sql", "--", database)
        advice = (
            f"The following command loads all data, but the server will not be able to use that table:\n  {dump} | "
            f"{load}"
        )
    name = sql[target.begin : target.end]
    if name.isidentifier():  # any other name already has its quotes
        name = repr(name)
    return error.amended(context=f"the server cannot create the {target.kind} {name} of {path}", advice=advice)
