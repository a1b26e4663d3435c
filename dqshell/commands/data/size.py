"""Show what fills a database."""

from __future__ import annotations

import os

import click

from ...errors import InterfaceError
from ...shell_command import shell_command
from ...sql.executor import check_reads
from ...tools.backups.compressed import check_head, is_sqlite_file, why_not_sqlite_file
from ...tools.history.opened import session_on
from ..framework.call import Call
from ..framework.options import show_options
from ..framework.parsing import DIRECTORY, Command, ValueKind
from ..sql.offline import open_offline
from .arguments import configured_database
from .measuring import show_size


@click.command(cls=Command)
@click.argument("database", type=ValueKind("DATABASE"), required=False)
@click.option("--directory", type=DIRECTORY, help="read a node's data directory, or an SQLite file, instead")
@show_options
def size(call: Call, database: str | None = None, *, directory: str | None) -> None:
    """Show the rows and pages of each table and index of DATABASE, or of the configured one, the largest first.

    The last three lines have the free pages, the total, and an estimate of what VACUUM would give back: the free pages,
    and unused space in the others. The leader reads all pages for this. If its SQLite cannot, the database is copied to
    this machine, as for a backup.

    DELETE and VACUUM first take more disk space. Below the table of a large database, a notice says when it comes back.

    Examples:
      dqshell size library
      dqshell size library --directory /var/lib/app/data
      dqshell size library -f json | jq '.[] | select(.type == "free") | .bytes'
    """
    console = call.console
    database = database or None
    is_named = database is not None
    if directory is not None:
        check_head(directory, directory)
    is_file = directory is not None and is_sqlite_file(directory)  # it holds only one database, which needs no name
    if database is None and not is_file:
        database = configured_database(call)
    if database is None and not is_file:
        problem = "name the database"
        if directory is not None and not os.path.isdir(directory):
            problem = f"{why_not_sqlite_file(directory)}. For a node's data, {problem}"
        usage = shell_command("dqshell", "size", "DATABASE")
        raise InterfaceError(problem, advice=f"Type:\n  {usage}\n{call.which_databases()}")
    if directory is not None:
        with (
            open_offline(console, directory, database or "", None) as data,
            session_on(data.node, database or "file", console) as session,
        ):
            show_size(session, console, is_on_files=True)
        return
    with call.session(database, is_asked_for=is_named) as session:
        show_size(session, console)
        check_reads(session, console)
