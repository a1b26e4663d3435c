"""Dot-commands about data: imports, dumps and backups, where results go, and what is said about statements.

`shell.position` records how far the input has come (`InputPosition` in dqshell/sql/position.py). The commands add to it
what the interpreter needs if the script stops, so that it can say what was done, and where to resume.
"""

import os
from collections.abc import Sequence
from functools import partial
from typing import Any
lazy from tempfile import mkstemp

from ...cluster.status.target import Target
from ...driver.routing.database_names import which_databases
from ...errors import InterfaceError, Refused
from ...output.output_file import OutputFile
from ...render.settings import Settings
from ..data.arguments import is_node_address
from ..framework.call import run_at_prompt
from ..framework.dot_command import Shell, check_no_transaction, dot_command, no_standard_input, on_off
from .database import known_names
lazy from ...system.atomic_file import AlreadyExists
lazy from ...tools.backups.dump import CopyOptions
lazy from ...tools.import_export.dumping import SqlDump
lazy from ...tools.import_export.importing.like_sqlite3 import DotImport
lazy from ...tools.import_export.importing.plan import ImportPlan, form_of
lazy from ...tools.import_export.importing.run import Import
lazy from ...tools.import_export.importing.source import ImportSource
lazy from ...tools.import_export.importing.table import TargetTable
lazy from ..data.copies import backup, restore
lazy from ..data.fetching import dump_files

_ITEMS_FOR_ONE_RESULT = 2  # items of the input for which a file stays open: the command that opens it, and the next one
_BYTE_ORDER_MARK = "\ufeff"  # by which spreadsheets know UTF-8

_data = partial(dot_command, "Data")
_output = partial(dot_command, "Output")

_BOM_OPTION = {"--bom": "begin the file with a byte order mark, by which spreadsheets recognize UTF-8"}


@_data(
    "import FILE TABLE",
    short="im",
    options={
        "--csv": "read FILE as CSV",
        "--ascii": "separate fields and records at the ASCII characters 0x1F and 0x1E",
        "--skip N": "leave out the first N records",
        "--schema NAME": "import into a table of this schema, such as temp",
        "-v": "show more details about the import",
        "-H": "take the first record as the names of the columns, and not as data",
        "--columns NAMES": "name the columns that receive the fields of each record, separated by commas",
        "--yes": "answer all questions with yes",
    },
    changes=True,
)
def _import(shell: Shell, file: str, table: str, **options: Any) -> None:
    """Insert the records of a file into a table.

    If TABLE is missing, it is created, and the first record names its columns. To read the output of a shell command,
    give '|COMMAND' as FILE. Unless a transaction is open, the rows are committed 10,000 at a time.

    At the prompt, and with -H or --columns, dqshell detects the format of FILE, as `dqshell import` does. For more
    options, such as --types, use that command.

    In a script without -H or --columns, .import detects nothing, and works as in sqlite3. It then uses the separators
    of the current .mode, or those that you choose with --csv or --ascii. With --ascii, --schema or -v, .import works
    as in sqlite3 even at the prompt.

    Examples:
      .import -H people.csv people
      .import --columns id,name no-header.csv people
    """
    if file == "-":
        raise no_standard_input(".import")
    header = bool(options.pop("h", False))
    columns = [name.strip() for name in options.pop("columns", "").split(",") if name.strip()]
    has_own_options = header or bool(columns)
    has_sqlite3_options = bool(options.keys() - {"csv", "skip"})  # both kinds of import accept these two
    if has_own_options and has_sqlite3_options:
        raise InterfaceError("-H and --columns do not work with --ascii, --schema or -v")
    if has_sqlite3_options or (shell.reads_script and not has_own_options):
        _import_like_sqlite3(shell, file, table, options)
    else:
        _import_detected(shell, file, table, options, header, columns)


def _import_like_sqlite3(shell: Shell, file: str, table: str, options: dict[str, Any]) -> None:
    importing = DotImport(shell.session, shell.console, file, table, options)
    shell.position.if_interrupted = importing.interrupted  # makes the error for Ctrl-C, with how far the import got
    importing.run()


def _import_detected(
    shell: Shell, file: str, table: str, options: dict[str, Any], header: bool, columns: list[str]
) -> None:
    """Import as `dqshell import` does, which detects the format."""
    skipped_lines, skipped_records = 0, options.get("skip", 0)
    if TargetTable(shell.session, table).columns() is None:
        # The table is new, and its header comes after the skipped part. So --skip counts lines above the header.
        skipped_lines, skipped_records = skipped_records, 0
    name = "" if file.startswith("|") else file  # only the name of a file tells the format, not a command
    format = "csv" if "csv" in options else ""
    separator = shell.console.settings.separator
    delimiter = None if separator in "|,;\t" else separator  # the usual ones are detected
    form = form_of(name, format, delimiter=delimiter, skip_lines=skipped_lines)
    plan = ImportPlan(file, table, form=form, columns=columns, header=header, skip=skipped_records)
    with ImportSource.open(file) as source:
        Import(shell.session, shell.console, plan, has_options=False).run(source)


@_data(
    "dump [PATTERN...]",
    short="du",
    options={
        "--data-only": "write only the INSERT statements",
        "--newlines": "write the line ends within texts as they are, instead of escaping them",
        "--nosys": "leave out SQLite's internal tables",
        "--preserve-rowids": "include the rowid of each row",
        "--force": "with ADDRESS, replace the files of an earlier copy",
    },
)
def _dump(shell: Shell, *words: str, **options: object) -> None:
    """Write the database as SQL.

    The SQL shows the data as it was at one point in time. To dump only some tables, give their names, or patterns as
    for SQL's LIKE.

    If a full-text index refers to the rowids of a table, the dump preserves those rowids.

    The form `.dump ADDRESS [DATABASE]` writes no SQL. As in go-dqlite's shell, it copies the database's files from the
    node at ADDRESS into the current directory.

    Examples:
      .dump
      .dump people 'ship%'
      .dump 10.0.0.1:9001 library
    """
    if len(words) in (1, 2) and is_node_address(words[0]):
        _dump_from_node(shell, *words, replace="force" in options)
        return
    SqlDump(shell.session, shell.console, words, options, may_be_damaged=shell.is_on_files).run()


def _dump_from_node(shell: Shell, address: str, name: str | None = None, *, replace: bool) -> None:
    """Copy the files of a database from one node, as go-dqlite's shell does."""
    session, console = shell.session, shell.console
    database = _chosen_database(shell, name)
    options = CopyOptions(console, session.readonly, session.databases)
    try:
        files = dump_files(console, Target.of(session), database, address, options, replace=replace)
    except AlreadyExists as error:
        advice = (
            "With an address, .dump saves the database in the current directory, under the database's name. Move the "
            "existing file aside, or use `.backup FILE`. For SQL text, use .dump without an address."
        )
        raise error.amended(advice=advice) from None
    if console.is_for_a_person:
        for path, size in files:
            console.line(f"{path} {size}")
    else:
        console.line("OK")  # go-dqlite's shell answers so


def _chosen_database(shell: Shell, name: str | None = None) -> str:
    """The database that was named, or that of the session. Raises InterfaceError if there is none."""
    if name is None:
        name = shell.session.database
    if not name:
        advice = f"Choose one with `.use DATABASE`. {which_databases(known_names(shell.session))}"
        raise InterfaceError("no database was chosen", advice=advice)
    return name


@_data("backup FILE", short="bac", offline=True)
def _backup(shell: Shell, file: str) -> None:
    """Make a backup of the database.

    FILE becomes an ordinary SQLite database, as with `dqshell backup`.

    Examples:
      .backup library.db
    """
    run_at_prompt(backup, shell, _chosen_database(shell), file)


@_data(
    "restore FILE [DATABASE]",
    short="res",
    options={
        "--dry-run": "show what would be done, without doing it",
        "--force": "replace everything in the database. If you restore single tables, replace only their rows",
        "--save-first": "save the old content of the database to a file, and drop that content before loading FILE",
        "--table TABLE...": "restore only this table. You can repeat this option",
        "--yes": "answer all questions with yes",
    },
    offline=True,
    changes=True,
)
def _restore(shell: Shell, file: str, database: str | None = None, **options: object) -> None:
    """Load a SQLite file into a database.

    Without DATABASE, the file is loaded into the open database. `dqshell restore` works in the same way, and its manual
    has the details.

    Examples:
      .restore library.db library
    """
    check_no_transaction(shell)
    run_at_prompt(restore, shell, file, _chosen_database(shell, database), **options)


@_data("output [FILE...]", short="ou", options=_BOM_OPTION, offline=True)
def _send_output(shell: Shell, *words: str, bom: bool = False) -> None:
    """Send results to a file, or to stdout again.

    To send the results to a shell command, give |COMMAND and its arguments in place of FILE. To return to standard
    output, type .output alone, or give -, off or stdout as FILE.

    Examples:
      .output people.txt
      .output |gzip > people.txt.gz
      .output
    """
    _redirect(shell, words, bom, lasts=None)


@_data("once FILE...", short="on", options=_BOM_OPTION, offline=True)
def _once(shell: Shell, *words: str, bom: bool = False) -> None:
    """Send the next result to a file.

    To send the result to a shell command, give |COMMAND and its arguments in place of FILE. The result has the current
    format, so for a CSV file, first type `.mode csv --null ''`.

    Examples:
      .once people.txt
      .once |grep Ada
    """
    _redirect(shell, words, bom, _ITEMS_FOR_ONE_RESULT)


def _redirect(shell: Shell, words: Sequence[str], bom: bool, lasts: int | None) -> None:
    """Send results to the file or command in `words`, for `lasts` items of the input or from now on."""
    path = destination(words)
    send_results(shell, path, lasts)
    if bom and path:
        shell.console.write(_BYTE_ORDER_MARK)


def destination(words: Sequence[str]) -> str:
    """The file or |COMMAND that the words of .output name; "" for stdout. Raises InterfaceError."""
    path = " ".join(words)
    if len(words) > 1 and not path.startswith("|"):
        raise InterfaceError(f"unexpected {words[1]!r} after {words[0]}")
    if path == "stderr":
        raise InterfaceError("results cannot go to stderr, which is for messages")
    return "" if path in ("-", "stdout", "off") else path


def send_results(
    shell: Shell, path: str, lasts: int | None = None, adds: bool = False, settings: Settings | None = None
) -> None:
    """Close the present output, and open the file or |COMMAND in `path`, or stdout for "".

    `lasts`: close it again after so many items of the input, which are statements and dot-commands. `adds`: append to
    the file. `settings`: a format for this file alone.
    """
    shell.console.send_to(None)
    if path:
        output = OutputFile(path, lasts, adds, settings)
        shell.position.outputs.append(output)  # to find out later whether a resumed script would write to it twice
        shell.console.send_to(output)


@_data("excel [FILE]", short="exc", offline=True)
def _excel(shell: Shell, path: str = "") -> None:
    """Write the next result for a spreadsheet.

    If FILE ends in .xlsx, dqshell writes a workbook, in which texts stay texts, and long numbers keep all their digits.
    Any other FILE is written as CSV with a byte order mark. Without FILE, dqshell makes a temporary file, and tells you
    its name.

    Examples:
      .excel people.xlsx
    """
    if path == "-":
        raise InterfaceError(".excel writes a file, not standard output", advice="Name a file, or use `.mode csv`.")
    if not path:
        descriptor, path = mkstemp(".xlsx", "dqshell-")
        os.close(descriptor)
        shell.console.notice(f"the next result goes to {path}")
    settings = Settings("csv")
    settings.headers = settings.big_integers_as_text = settings.lossless = True
    settings.mark_formulas()
    if path.lower().endswith(".xlsx"):
        settings.mode = "xlsx"
    send_results(shell, path, _ITEMS_FOR_ONE_RESULT, settings=settings)
    if settings.mode == "csv":
        shell.console.write(_BYTE_ORDER_MARK)


@_output("echo on|off", short="ec", offline=True)
def _echo(shell: Shell, flag: str) -> None:
    """Print each statement and command before it runs.

    Examples:
      .echo on
    """
    shell.options.echo = on_off(flag)


@_output("timer on|off", offline=True)
def _timer(shell: Shell, flag: str) -> None:
    """Show how long each statement took.

    Examples:
      .timer on
    """
    shell.options.timer = on_off(flag)


@_output("eqp on|off", short="eq", offline=True)
def _eqp(shell: Shell, flag: str) -> None:
    """Show the query plan before each statement.

    The plan marks each full scan of a large table. Such scans matter because a node with an old release of dqlite
    answers no other request during a scan, and may lose the leadership.

    Examples:
      .eqp on
    """
    shell.options.plans = on_off(flag)


@_output("changes on|off", short="ch", offline=True)
def _changes(shell: Shell, flag: str) -> None:
    """Show how many rows each statement changed.

    Examples:
      .changes on
    """
    options = shell.options
    options.changes = on_off(flag)
    # dqshell counts the changed rows itself, except for statements of a script that it sends together in one request.
    # After such a batch, `is_behind` is true, and the counts must be fetched from the server.
    if not (options.changes and options.is_behind):
        return
    try:
        [(changed, total)] = shell.session.run("SELECT changes(), total_changes()").fetchall()
    except Refused:
        shell.console.notice("the counts begin at 0, because the server no longer has the right ones")
        changed = total = 0
    options.count(int(changed), int(total))  # type: ignore[arg-type]


@_output("log FILE|off", short="lo", offline=True)
def _log(shell: Shell, file: str) -> None:
    """Append notices, warnings and errors to FILE.

    Examples:
      .log messages.log
      .log off
    """
    if file in ("-", "stdout"):
        shell.console.warning("messages stay on standard error, because standard output is only for results")
    if file in ("off", "-", "stdout", "stderr"):
        file = ""
    shell.console.log_to(file)
