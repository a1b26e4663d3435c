"""Dot-commands that show what the database contains."""

from functools import partial

from ...driver import Session
from ...driver.routing.database_names import names_at, which_databases
from ...errors import DatabaseError, InterfaceError
from ...output.console import Cell
from ...sql.listings import create_statements, indented, index_lines, table_lines
from ...sql.references import references
from ..framework.dot_command import Shell, dot_command
lazy from ..data.measuring import show_size

_database = partial(dot_command, "Database")


@_database("tables [PATTERN]", short="t")
def _tables(shell: Shell, pattern: str = "%") -> None:
    """List the tables and views.

    To list only some of them, give a PATTERN as for SQL's LIKE. Unlike in sqlite3, temporary tables and views are not
    listed. They are also left out by .indexes and .schema.

    Examples:
      .tables
      .tables peo%
    """
    lines = list(table_lines(shell.session, pattern))
    for line in lines:
        shell.console.line(line)
    if not lines and shell.session.is_new():  # the database is empty and always was, so its name may be wrong
        shell.console.notice(shell.console.no_such_database(shell.session.database))


@_database("indexes [TABLE]", short="in")
def _indexes(shell: Shell, table: str = "%") -> None:
    """List all indexes, or those of one table.

    Examples:
      .indexes people
    """
    for line in index_lines(shell.session, table):
        shell.console.line(line)


@_database("databases", short="da", offline=True)
def _databases(shell: Shell) -> None:
    """Show the name of the open database.

    On a terminal, a notice also lists the other databases whose names dqshell knows. There may be more, because dqlite
    does not tell clients which databases exist. `\\l` lists them as `dqshell databases` does.
    """
    session, console = shell.session, shell.console
    access = "r/o" if session.readonly else "r/w"
    if session.database or not console.is_for_a_person:
        console.line(f"main: {session.database} {access}")
    if console.is_for_a_person or _is_wrong(session):
        others = which_databases(known_names(session), most=None)
        console.notice(
            f"dqlite does not tell clients which databases exist. `.use DATABASE` opens a database. {others}"
        )


def _is_wrong(session: Session) -> bool:
    """Whether the session's database is certainly missing, so that even a script gets the hint.

    `session.is_missing` connects and looks the name up. So it is called only for a name that is not known.
    """
    wait, session.limits.wait = session.limits.wait, 0.0  # a hint is not worth waiting for a leader
    try:
        return not is_known(session) and session.is_missing()
    except DatabaseError:
        return False
    finally:
        session.limits.wait = wait


def known_names(session: Session) -> list[str]:
    """The names of the databases that are known in the session's cluster, without asking a node.

    Once the session has connected, it knows the members, and has the names that are cached for them or configured.
    Before that, the cache is searched by the addresses of the servers.
    """
    return session.known_databases if session.members else names_at(session.addresses)


def is_known(session: Session) -> bool:
    """Whether the name of the session's database needs no check. False means that it may be wrong.

    No node is asked, because a node may have to copy the whole database to show that it exists. The name needs no check
    in these cases:

    - The session has no cache of names that were found earlier (`session.databases`), and so opens any name unchecked.
    - The session has no check left to make (`creation.is_settled`).
    - The name is configured or cached. Before the session has connected, `session.known_databases` has the configured
      names, and `known_names` has the cached ones.
    - It is the database of an application, which always exists (`databases.has`).
    """
    if session.databases is None or session.creation.is_settled:
        return True
    name = session.database
    return name in session.known_databases + known_names(session) or session.databases.has(name, session.members)


@_database(
    "schema [PATTERN...]",
    short="sc",
    options={
        "--indent": "give each column of a long statement its own line",
        "--nosys": "leave out SQLite's internal tables",
    },
)
def _schema(shell: Shell, *patterns: str, indent: bool = False, nosys: bool = False) -> None:
    """Show the CREATE statements.

    To see only some tables, give their names, or patterns as for SQL's LIKE.

    Examples:
      .schema
      .schema --indent people
    """
    for pattern in patterns or [None]:  # `own` below means SQLite's own tables
        for statement in create_statements(shell.session, pattern and pattern.removeprefix("main."), own=not nosys):
            if indent:
                statement = indented(statement)
            shell.console.line(statement)


@_database("size", short="si")
def _size(shell: Shell) -> None:
    """Show what takes up space in the database.

    The output lists the rows and pages of each table and index, and the free pages. It also estimates how much space
    VACUUM would give back.
    """
    show_size(shell.session, shell.console, is_on_files=shell.is_on_files)


@_database("references TABLE KEY...", short="ref")
def _references(shell: Shell, table: str, *key: str) -> None:
    """Count the rows that refer to a row.

    Use this command to see what a DELETE of that row would affect. KEY selects the row in TABLE: give one value for
    each column of the primary key, or give COLUMN=VALUE. If the DELETE would cascade to other rows, dqshell also counts
    the rows that refer to those.

    Examples:
      .references people 7
      .references people name=Ada
    """
    referrers = references(shell.session, table, key)
    if not referrers:
        shell.console.notice("no row refers to this row by a foreign key")
    rows: list[list[Cell]] = []
    for referrer in referrers:
        foreign = referrer.key
        columns = ", ".join(foreign.columns)
        rows.append([foreign.table, columns, foreign.parent, referrer.is_direct, referrer.rows, foreign.on_delete])
    headers = ("table", "columns", "refers_to", "direct", "rows", "on_delete")
    shell.console.show(headers, rows, names=["table", "refers_to"], optional=["columns", "direct"])


def database_in_use(shell: Shell, name: str | None = None) -> str:
    """The database that was named, or that of the session. Raises InterfaceError if there is none."""
    if name is None:
        name = shell.session.database
    if not name:
        advice = f"Choose one with `.use DATABASE`. {which_databases(known_names(shell.session))}"
        raise InterfaceError("no database was chosen", advice=advice)
    return name
