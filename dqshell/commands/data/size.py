"""Show what fills a database."""

import click

from ...errors.facts import ExitCode
from ...node_data.replay.opened import session_on
from ...sql.executor import check_reads
from ..framework.call import Call
from ..framework.catalog import ToolFunction
from ..framework.options import show_options
from ..framework.parsing import DIRECTORY, Command, ValueKind
from .arguments import chosen_database, configured_database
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

    The estimate for VACUUM consists of the free pages, and of the unused space within the other pages. From dqlite
    1.18.3 on, a VACUUM that leaves less than about 4 MB frees 4.2 MB less, because dqshell then adds free pages.

    To measure the database, the leader reads all of its pages. If the leader's version of SQLite cannot measure them,
    dqshell copies the database to this machine, as for a backup, and measures the copy.
    """
    console = call.console
    is_named = bool(database)
    if directory is not None:
        with (
            ToolFunction.OPEN_FILES.load()(
                console, directory, database or configured_database(call) or "", None
            ) as data,
            session_on(data.node, data.database or "file", console) as session,
        ):
            show_size(session, console, is_on_files=True)
        return ExitCode.FAILED if data.is_damaged else ExitCode.OK
    database = chosen_database(call, database or None, "size", "DATABASE")
    with call.session(database, is_asked_for=is_named) as session:
        show_size(session, console)
        check_reads(session, console)
    return ExitCode.OK
