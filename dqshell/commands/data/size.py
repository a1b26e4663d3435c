"""Show what fills a database."""

from __future__ import annotations

import os

import click

from ...errors import InterfaceError
from ...errors.facts import ExitCode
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
@click.option(
    "--directory",
    type=DIRECTORY,
    help="measure a node's data directory or an SQLite file, instead of a running cluster",
)
@show_options
def size(call: Call, database: str | None = None, *, directory: str | None) -> ExitCode:
    """Show how many rows and pages each table and index has, the largest first. Without DATABASE, the configured
    database is measured.

    The last three lines show the free pages, the total size, and an estimate of the space that VACUUM would give back.

    If your disk is nearly full, note that DELETE and VACUUM first take more disk space. For a large database, a notice
    says when that space is freed.

    Examples:
      dqshell size library
      dqshell size library --directory /var/lib/app/data
      dqshell size library -f json | jq '.[] | select(.type == "free") | .bytes'

    The estimate for VACUUM consists of the free pages, and of the unused space within the other pages.

    To measure the database, the leader reads all of its pages. If the leader's version of SQLite cannot measure them,
    dqshell copies the database to this machine, as for a backup, and measures the copy.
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
        return ExitCode.FAILED if data.is_damaged else ExitCode.OK
    with call.session(database, is_asked_for=is_named) as session:
        show_size(session, console)
        check_reads(session, console)
    return ExitCode.OK
