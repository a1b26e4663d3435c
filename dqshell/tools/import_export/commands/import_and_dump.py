"""The dot-commands `.import` and `.dump`. The prompt imports this file for any dot-command, so its imports are lazy."""

from typing import Any

from ....cluster.status.target import Target
from ....commands.data.arguments import is_node_address
from ....commands.framework.dot_command import Shell, dot_command, no_standard_input
from ....commands.prompt.database import database_in_use
from ....errors import InterfaceError
lazy from ....commands.data.node_to_copy import dump_files
lazy from ....node_data.copying.dump import CopyOptions
lazy from ....system.atomic_file import AlreadyExists
lazy from ..dumping import SqlDump
lazy from ..importing.file_import import Import
lazy from ..importing.import_plan import ImportPlan, form_of
lazy from ..importing.import_source import ImportSource
lazy from ..importing.like_sqlite3 import DotImport
lazy from ..importing.target_table import TargetTable


@dot_command(
    "Data",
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


@dot_command(
    "Data",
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
    database = database_in_use(shell, name)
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
