"""Dot-commands that show what the database contains."""

from __future__ import annotations

from functools import partial

from ...output.console import Cell
from ...sql.references import references
from ...sql.schema import create_statements, indented, index_lines, table_lines
from ..framework.dot_command import Shell, dot_command

_database = partial(dot_command, "Database")


@_database("tables [PATTERN]")
def _tables(shell: Shell, pattern: str = "%") -> None:
    """The names of tables and views."""
    lines = list(table_lines(shell.session, pattern))
    for line in lines:
        shell.console.line(line)
    if not lines and shell.session.is_new():
        shell.console.notice(shell.console.no_such_database(shell.session.database))


@_database("indexes [TABLE]")
def _indexes(shell: Shell, table: str = "%") -> None:
    """The names of indexes, of one table or all."""
    for line in index_lines(shell.session, table):
        shell.console.line(line)


@_database("databases", offline=True)
def _databases(shell: Shell) -> None:
    """The database that is open, and others that are known here."""
    session, console = shell.session, shell.console
    access = "r/o" if session.readonly else "r/w"
    if session.database or not console.is_for_a_person:
        console.line(f"main: {session.database} {access}")
    if not console.is_for_a_person:
        return
    others = [name for name in session.known_databases if name != session.database]
    if others:
        console.notice(f"known here: {', '.join(others)}; .use DATABASE opens one")
    elif not session.database:
        console.notice("no database is open, and none is known here; .use DATABASE opens one")


@_database("schema [PATTERN...]", options=("--indent", "--nosys"))
def _schema(shell: Shell, *patterns: str, indent: bool = False, nosys: bool = False) -> None:
    """The CREATE statements.

    --indent lays long ones out in lines, and --nosys leaves SQLite's own tables out.

    Examples:
      .schema
      .schema --indent people
    """
    for pattern in patterns or [None]:
        for statement in create_statements(shell.session, pattern and pattern.removeprefix("main."), own=not nosys):
            if indent:
                statement = indented(statement)
            shell.console.line(statement)


@_database("size")
def _size(shell: Shell) -> None:
    """What fills the database.

    The rows and pages of each table and index, the free pages, and an estimate of what VACUUM would give back.
    """
    from ..data.measuring import show_size

    show_size(shell.session, shell.console)


@_database("references TABLE KEY...")
def _references(shell: Shell, table: str, *key: str) -> None:
    """Which rows refer to this one.

    KEY is the value of the primary key (several, if it has several columns), or COLUMN=VALUE. The rows are counted by
    table and foreign key. Rows that refer to those are counted, too, unless a DELETE would leave those in place.

    Examples:
      .references people 7
      .references people name=Ada
    """
    referrers = references(shell.session, table, key)
    if not referrers:
        shell.console.notice("no row refers to it by a foreign key")
    rows: list[list[Cell]] = []
    for referrer in referrers:
        foreign = referrer.key
        columns = ", ".join(foreign.columns)
        rows.append([foreign.table, columns, foreign.parent, referrer.is_direct, referrer.rows, foreign.on_delete])
    shell.console.show(("table", "columns", "refers_to", "direct", "rows", "on_delete"), rows)
