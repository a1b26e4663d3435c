"""Dot-commands about data: what the database contains, imports and exports, and the form of results."""

from __future__ import annotations

import os
from collections.abc import Sequence
from functools import partial
from typing import Any

from ...cluster.target import Target
from ...errors import InterfaceError
from ...output.console import Cell
from ...output.output_file import OutputFile
from ...render.settings import Settings
from ...sql.references import references
from ...sql.schema import create_statements, indented, index_lines, table_lines
from ..framework.call import run_at_prompt
from ..framework.dot_command import Shell, check_free, dot_command, on_off
from ..framework.options import OF_MODES

_database = partial(dot_command, "Database")
_data = partial(dot_command, "Data")
_output = partial(dot_command, "Output", offline=True, sets=True)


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
    session, is_for_a_person = shell.session, shell.console.is_for_a_person
    if session.database or not is_for_a_person:
        shell.console.line(f"main: {session.database} {'r/o' if session.readonly else 'r/w'}")
    others = [name for name in session.known_databases if name != session.database] if is_for_a_person else []
    if others:
        shell.console.notice(f"known here: {', '.join(others)}; .use DATABASE opens one")
    elif is_for_a_person and not session.database:
        shell.console.notice("no database is open, and none is known here; .use DATABASE opens one")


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
            shell.console.line(indented(statement) if indent else statement)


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
    found = references(shell.session, table, key)
    if not found:
        shell.console.notice("no row refers to it by a foreign key")
    rows: list[list[Cell]] = [
        [one.key.table, ", ".join(one.key.columns), one.key.parent, one.is_direct, one.rows, one.key.on_delete]
        for one in found
    ]
    shell.console.show(("table", "columns", "refers_to", "direct", "rows", "on_delete"), rows)


@_data(
    "import FILE TABLE",
    options=("--csv", "--ascii", "--skip N", "--schema NAME", "-v", "-H", "--columns NAMES"),
    changes=True,
)
def _import(shell: Shell, file: str, table: str, **options: Any) -> None:
    """Insert the records of a file into a table.

    At the prompt, the format of the file is detected, as by dqshell import: -H says that the first record names the
    columns, or --columns names them. In a script without these two, and with --ascii, --schema or -v, it works as in
    sqlite3: the mode says how fields and records are separated, or --csv or --ascii does; -v tells more. --skip N
    leaves out the first N records; a table that is missing is created, with columns named by the first record; FILE may
    be |COMMAND. It is committed every 10,000 rows, unless a transaction is open.

    Examples:
      .import --csv people.csv people
      .import --csv --skip 1 people.csv people
    """
    header, names = bool(options.pop("h", False)), options.pop("columns", "")
    columns = [name.strip() for name in names.split(",") if name.strip()]
    if options.keys() - {"csv", "skip"} and (header or columns):
        raise InterfaceError("-H and --columns do not work with --ascii, --schema or -v")
    if not (header or columns) and (shell.reads_script or options.keys() - {"csv", "skip"}):
        from ...files.importing.like_sqlite3 import DotImport

        importing = DotImport(shell.session, shell.console, file, table, options)
        shell.if_interrupted = importing.interrupted
        importing.run()
        return
    from ...files.importing.plan import ImportPlan
    from ...files.importing.reading import form_of
    from ...files.importing.run import Import
    from ...files.importing.source import ImportSource
    from ...files.importing.table import TargetTable

    skip = options.get("skip", 0)
    is_new = TargetTable(shell.session, table).columns() is None  # then the first record behind them names the columns
    separator = shell.console.settings.separator
    form = form_of(
        file if not file.startswith("|") else "",
        "csv" if "csv" in options else "",
        delimiter=None if separator in "|,;\t" else separator,
        skip_lines=skip if is_new else 0,
    )
    plan = ImportPlan(file, table, form=form, columns=columns, header=header, skip=0 if is_new else skip)
    with ImportSource.open(file) as source:
        Import(shell.session, shell.console, plan).run(source)


@_data("dump [PATTERN...]", options=("--data-only", "--newlines", "--nosys", "--preserve-rowids", "--force"))
def _dump(shell: Shell, *words: str, **options: object) -> None:
    """The database as SQL.

    As in sqlite3, out of one transaction: --data-only, --newlines, --nosys, --preserve-rowids. As in go-dqlite's shell,
    .dump ADDRESS [DATABASE] copies the files of a database, as that node has them, into this directory; --force
    replaces those of an earlier copy.

    Examples:
      .dump
      .dump people 'ship%'
      .dump 10.0.0.1:9001 library
    """
    from ..data.arguments import is_node_address
    from ..data.fetching import dump_files

    if len(words) in (1, 2) and is_node_address(words[0]):
        console, database = shell.console, _chosen(shell, *words[1:])
        target, readonly = Target.of(shell.session), shell.session.readonly
        files = dump_files(console, target, database, words[0], replace="force" in options, readonly=readonly)
        for line in files if console.is_for_a_person else ["OK"]:
            console.line(line)
        return
    from ...files.dumping import SqlDump

    SqlDump(shell.session, shell.console, words, options).run()


def _chosen(shell: Shell, name: str | None = None) -> str:
    """The database that was named, or that of the session. Raises InterfaceError if there is none."""
    name = shell.session.database if name is None else name
    if not name:
        raise InterfaceError("no database was chosen", advice="Choose one with .use DATABASE.")
    return name


@_data("backup FILE", offline=True)
def _backup(shell: Shell, file: str) -> None:
    """Make a backup of the database."""
    from ..data.copies import backup

    run_at_prompt(backup, shell, _chosen(shell), file)


@_data("restore FILE [DATABASE]", options=("--dry-run", "--force"), offline=True, changes=True)
def _restore(
    shell: Shell, file: str, database: str | None = None, *, force: bool = False, dry_run: bool = False
) -> None:
    """Put a SQLite file into a database.

    It goes into DATABASE (the session's, if none is named); --force drops all that this has before; --dry-run only
    shows what would be done.

    Examples:
      .restore library.db library
    """
    from ..data.copies import restore

    check_free(shell)
    run_at_prompt(restore, shell, file, _chosen(shell, database), force=force, dry_run=dry_run)


@_data("output [FILE...]", options=["--bom"], offline=True, sets=True)
def _send_output(shell: Shell, *words: str, bom: bool = False) -> None:
    """Send results to a file, or to stdout again.

    FILE may be |COMMAND, with words behind it. Without FILE, and with off or stdout, results go to standard output
    again.

    Examples:
      .output people.txt
      .output |sort -u
      .output
    """
    _send_results(shell, words, bom, None)


@_data("once FILE...", options=["--bom"], offline=True, sets=True)
def _once(shell: Shell, *words: str, bom: bool = False) -> None:
    """Send the next result to a file.

    FILE may be |COMMAND, with words behind it.

    Examples:
      .once people.csv
      .once |wc -l
    """
    _send_results(shell, words, bom, 2)  # this command counts as the first of them


def _send_results(shell: Shell, words: Sequence[str], bom: bool, lasts: int | None) -> None:
    path = " ".join(words)
    if len(words) > 1 and not path.startswith("|"):
        raise InterfaceError(f"unexpected {words[1]!r} after {words[0]}")
    if path == "stderr":
        raise InterfaceError("results cannot go to stderr, which is for messages")
    shell.console.send_to(None)
    if path in ("", "stdout", "off"):
        return
    adds = shell.was_run(0 if lasts is None else 1)  # when a script is resumed, the file already has earlier results
    shell.console.send_to(OutputFile(path, lasts, adds))
    if bom and not adds:
        shell.console.write("\ufeff")


@_data("excel [FILE]", offline=True, sets=True)
def _excel(shell: Shell, path: str = "") -> None:
    """Write the next result for a spreadsheet.

    As .xlsx or, if FILE has another ending, as CSV with the mark by which spreadsheets know UTF-8. Texts stay texts,
    and long numbers keep their digits. Without FILE, a new one is made and named.

    Examples:
      .excel people.xlsx
    """
    if not path:
        from tempfile import mkstemp

        descriptor, path = mkstemp(".xlsx", "dqshell-")
        os.close(descriptor)
        shell.console.notice(f"the next result goes to {path}")
    shell.console.send_to(None)
    settings = Settings("csv")
    settings.headers = settings.formulas_as_text = settings.big_integers_as_text = settings.lossless = True
    if path.lower().endswith(".xlsx"):
        settings.mode = "xlsx"
    shell.console.send_to(OutputFile(path, 2, settings=settings))  # this command counts as the first of them
    if settings.mode == "csv":
        shell.console.write("\ufeff")


@_data("echo on|off", offline=True, sets=True)
def _echo(shell: Shell, flag: str) -> None:
    """Print each statement and command before it is run."""
    shell.options.echo = on_off(flag)


@_data("timer on|off", offline=True, sets=True)
def _timer(shell: Shell, flag: str) -> None:
    """Say how long each statement took."""
    shell.options.timer = on_off(flag)


@_data("eqp on|off", offline=True, sets=True)
def _eqp(shell: Shell, flag: str) -> None:
    """Show how each statement will find its rows, before it is run.

    A scan of a large table is marked. Old servers answer nobody meanwhile, and may lose the leadership.
    """
    shell.options.plans = on_off(flag)


@_data("changes on|off", offline=True, sets=True)
def _changes(shell: Shell, flag: str) -> None:
    """Print how many rows were changed, after each statement."""
    options = shell.options
    options.changes = on_off(flag)
    if options.changes and options.is_behind:
        [(changed, total)] = shell.session.run("SELECT changes(), total_changes()").fetchall()
        options.count(int(changed), int(total))  # type: ignore[arg-type]


@_data("log FILE|off", offline=True, sets=True)
def _log(shell: Shell, file: str) -> None:
    """Add all that is said beside results to a file."""
    shell.console.log_to("" if file == "off" else file)


@_output("mode [MODE] [TABLE]", options=OF_MODES)
def _mode(shell: Shell, name: str | None = None, table: str = "table", **options: object) -> None:
    """How results look: table, list, csv, json, and others.

    TABLE is for insert mode. Options are --wrap N, --wordwrap on|off, --ww, --quote, --noquote and --exact-widths and
    --numbers right for tables, --big-ints text for JSON, csv and tsv, --blobs hex|base64|text, --formulas text for csv
    and tsv, --lf for csv without carriage returns, and --null TEXT. On the command line, -f takes all of it as one
    argument.

    Examples:
      .mode box --wrap 20
      .mode json --big-ints text
      .mode csv --null NULL
      .mode insert people
    """
    settings = shell.console.settings
    if name is not None or options:
        settings.set_mode(settings.mode if name is None else name, table, options)
    else:
        shell.console.line(f"current output mode: {settings}")


@_output("width [NUMBER...]")
def _width(shell: Shell, *widths: str) -> None:
    """Widths of a table's columns, in characters.

    0 stands for as wide as needed, a negative width aligns to the right; without numbers, all are forgotten.

    Examples:
      .width 10 -5 0
    """
    for text in widths:
        digits = text.removeprefix("-")
        if not (digits.isascii() and digits.isdigit()) or len(digits) > 6:
            raise InterfaceError(f"{text!r}: expected a number")
    shell.console.settings.widths = list(map(int, widths))


@_output("headers on|off")
def _headers(shell: Shell, flag: str) -> None:
    """Show column names, or not."""
    shell.console.settings.headers = on_off(flag)


@_output("nullvalue TEXT")
def _nullvalue(shell: Shell, text: str) -> None:
    """What to show for NULL."""
    shell.console.settings.nullvalue = text


@_output("separator COLUMN [ROW]")
def _separator(shell: Shell, column: str, row: str | None = None) -> None:
    """What to put between columns, and between rows."""
    shell.console.settings.separator = column
    if row is not None:
        shell.console.settings.row_separator = row
