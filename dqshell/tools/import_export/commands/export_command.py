"""The command `export`, which writes a table or a result to a file. Its work is done in tools/import_export/.

Most functions here find out what the arguments mean, because the database may be left out if one is configured. If that
is "shop":

    export library books       DATABASE TABLE, to standard output
    export books books.csv     TABLE FILE, from shop

For a likely mistake, the error shows the corrected command. `typed_options` returns the options that the user has
given, as words for that command. `call.database` is the configured database.
"""

import os
from collections.abc import Callable, Sequence
from functools import partial

import click

from ....commands.data.arguments import chosen_database, is_database, is_empty, typed_options
from ....commands.framework.call import Call
from ....commands.framework.options import (
    SQLITE3_CSV,
    choose,
    fresh_option,
    is_to_be_run,
    show_options,
    statement_timeout_option,
)
from ....commands.framework.parsing import DATABASE_OR_NEXT, FILE_OR_STREAM, Command, ValueKind
from ....driver import Session
from ....errors import InterfaceError
from ....output.console import Console
from ....output.output_file import is_regular_file, kind_of
from ....output.progress_line import FileProgress, with_progress
from ....render.format_settings import Settings
from ....render.literals import identifier
from ....shell_command import shell_command
from ....sql.executor import check_reads
from .. import exporting
from ..importing.target_table import TargetTable
from ..marked_texts import IMPORTED_MODES
from ..marks import EXACT, HEADERLESS, set_mark, set_types

# Endings that an export must not get, because the file would not be what its name says.
_UNSUPPORTED_ENDINGS = frozenset(
    """
    7z arrow avro db doc docx duckdb feather lz4 mdb numbers odb ods odt orc parquet pdf pptx rar sqlite sqlite3 tar tgz
    xls xlsb xlsm
    """.split()
)
_UNSUPPORTED_TEXT_ENDINGS = ("toml", "xml", "yaml", "yml")  # the same, but these are allowed if -f chooses a format
_WITH_HEADER = ("csv", "tsv", "tabs", "list", "xlsx")  # the modes that have a header only if it is asked for


def settings_for(path: str, mode: str = "") -> Settings:
    """Return the settings for writing a file in this mode, or else in the one that its name says.

    `ending` is the extension that tells the format. `packed` is the container, such as a compression, or "xlsx".
    Raises InterfaceError if mode and name contradict each other, or if a result cannot be such a file.
    """
    ending, packed = kind_of(path)
    is_packed_spreadsheet = ending == "xlsx" and packed != "xlsx"  # as in .xlsx.gz
    if ending in _UNSUPPORTED_ENDINGS or is_packed_spreadsheet or (ending in _UNSUPPORTED_TEXT_ENDINGS and not mode):
        raise InterfaceError(
            f"{path}: results cannot be written as .{ending}",
            advice="Use .csv, .tsv, .json, .jsonl, .sql, .md, .html or .xlsx. Text can be compressed, as in .csv.gz.",
        )
    settings = Settings()
    if mode and (mode == "xlsx") is not (packed == "xlsx"):
        raise InterfaceError(
            f"the extension of {path} does not match the format {mode}",
            advice="Change the file's name or the format. The extension .xlsx and the format xlsx can only be "
            "used together.",
        )
    if packed == "xlsx":
        settings.mode = "xlsx"
    else:
        choose(settings, mode or exporting.format_of(ending))
    return settings


@click.command(cls=Command)
@click.argument("database", type=DATABASE_OR_NEXT, required=False)
@click.argument("table_argument", type=ValueKind("TABLE"), required=False)
@click.argument("file", type=FILE_OR_STREAM, required=False)
@click.option("--table", type=ValueKind("TABLE"), help="name the table to export, as the argument TABLE does")
@click.option("--query", type=ValueKind("SQL"), help="export the result of this query instead of a table")
@click.option("-o", "--output", type=FILE_OR_STREAM, help="write to this file  [default: standard output]")
@click.option("--private", is_flag=True, help="let only the file's owner read it, even if it replaces one")
@statement_timeout_option
@fresh_option
@show_options
def export(
    call: Call,
    *words: str,
    table: str | None,
    query: str | None,
    output: str | None,
    private: bool,
    format: str | None,
    headers: bool,
) -> None:
    """Write TABLE, or the result of a query, to FILE. Without DATABASE, the configured database is read.

    The format is chosen by -f, or by the extension of FILE, and is otherwise csv. In csv, tsv and xlsx, the names of
    the columns are written only if you give -H.

    Examples:
      dqshell export library books books.csv -H
      dqshell export library --table books -o books.xlsx -H
      dqshell export library --query "SELECT title FROM books" -f json

    An export shows the data as it was at one point in time, even if other clients write while it runs.

    dqshell creates or replaces FILE only when the export is complete. If the export fails, an existing file therefore
    stays unchanged.

    Only its owner can read a new file. A replaced file keeps its permissions, unless you give --private.

    In a csv or tsv file, a text that a spreadsheet would run as a formula gets an apostrophe before it, which an import
    takes off again. In a pipe, a text gets one only if it looks as if it had one already.
    """
    typed_words = words if output is None else ()
    if output is None and _ends_with_file(call, words, has_source=table is not None or query is not None):
        words, output = words[:-1], words[-1]
    path = None if output in ("-", "/dev/stdout") else output  # never replace stdout, which may have other writers
    other_options = typed_options(call, "table", "query", "format", "headers", "private")
    options = other_options if output is None else [*other_options, "-o", output]
    named, table = _database_and_table(call, words, table, query, options)
    database = chosen_database(call, named, "export", *options, "--", "DATABASE", *words)
    _check_output(path, private, format)
    if path is None:
        settings = call.console.settings
        if format is None and not call.console.on_terminal:
            choose(settings, SQLITE3_CSV)
    else:
        call.values["format"] = None  # -f is the format of the file, not that of the console
        settings = settings_for(path, format or "")
        if headers:
            settings.headers = True
    console = call.console
    if table is not None and settings.table == Settings().table:  # otherwise, -f 'insert NAME' has named one
        settings.table = table
    with call.session(database, is_asked_for=named is not None) as session:
        # A word `is_to_be_run` if it looks like SQL or a dot-command.
        if table in words and is_to_be_run(table) and TargetTable(session, table).ordinary_columns() is None:
            command = shell_command("dqshell", "export", "--query", table, *options, "--", database)
            raise InterfaceError(f"there is no table {table}", advice=f"Type:\n  {command}")
        _check_last_word(call, session, typed_words, table, other_options)
        if table is None:
            export = exporting.Export(session, console, str(query), settings)
        else:
            export = exporting.TableExport(session, console, table, settings)
        check = partial(check_reads, session, console)
        if path is None:
            _to_standard_output(console, export, check)
        else:
            size = exporting.export_to_file(console, export.run, settings, path, check, private)
            _report_file(console, path, size, settings, export.types)


def _to_standard_output(console: Console, export: exporting.Export, check: Callable[[], object]) -> None:
    """Export to a terminal or a pipe, or to a file to which the shell has redirected the output. Raises Error."""
    stdout = console.environment.stdout
    console.settings.mark_formulas(is_regular_file(stdout))
    is_whole_file = is_regular_file(stdout) and os.path.getsize(stdout.fileno()) == 0
    with with_progress(console.write, FileProgress.of_results(console)) as write:
        export.run(write)
    console.flush()
    check()
    if is_whole_file:
        _set_marks(stdout.fileno(), console.settings, export.types)


def _ends_with_file(call: Call, words: Sequence[str], has_source: bool) -> bool:
    """Whether the last argument of an export is its file. `has_source`: an option names the table or the query.

    With "shop" as the configured database:

        library books x.csv   yes: there are more words than a database and a table need
        books -               yes
        shop x.csv            no: it is a table of shop
        books x.csv           yes
    """
    if not words or not (words[-1] == "-" or exporting.is_file_name(words[-1])):
        return False
    without_database = 1 if has_source else 2  # the number of words in FILE or TABLE FILE, if no database is named
    if len(words) != without_database:
        return len(words) > without_database
    return words[-1] == "-" or (bool(call.database) and words[0] != call.database)


def _check_last_word(
    call: Call, session: Session, words: Sequence[str], table: str | None, options: Sequence[str]
) -> None:
    """Raise InterfaceError if a missing table or database was named by a last word that looks like a file.

    The user has probably left out an argument, as in `export library sales.csv`.
    """
    if not words or words[-1] not in (table, session.database) or not {".", "/"}.intersection(words[-1]):
        return
    *others, last = words
    if is_empty(session):
        problem, arguments = f"there is no database {session.database!r}", [call.database or "DATABASE", *others]
    elif table is not None and TargetTable(session, table).ordinary_columns() is None:
        problem, arguments = f"there is no table {identifier(table)}", [*others, "TABLE"]
    else:
        return
    command = shell_command("dqshell", "export", *options, "-o", last, "--", *arguments)
    raise InterfaceError(problem, advice=f"If {last!r} is the output file, put -o before it:\n  {command}")


def _database_and_table(
    call: Call, words: Sequence[str], table: str | None, query: str | None, options: Sequence[str]
) -> tuple[str | None, str | None]:
    """The database and the table of an export. Each is None if it was not named. Raises InterfaceError."""
    if table is not None and query is not None:
        raise InterfaceError("--table and --query exclude each other")
    has_source = table is not None or query is not None
    if len(words) > (1 if has_source else 2):
        advice = "If the extra argument is the output file, put -o before it."
        raise InterfaceError("export was given too many arguments", advice=advice)
    if has_source:
        return words[0] if words else None, table
    if len(words) == 2:
        return words[0], words[1]
    if words and call.database and words[0] != call.database:
        return None, words[0]
    database = call.database or "DATABASE"
    if words and is_database(call, words[0]):
        database = words[0]
    advice = f"Type:\n  {shell_command('dqshell', 'export', *options, '--', database, 'TABLE')}"
    if database == "DATABASE":
        advice += f"\n{call.which_databases()}"
        raise InterfaceError("name a database and a table, because no database is configured", advice=advice)
    raise InterfaceError("name a table, or use `--query SQL`", advice=advice)


def _check_output(path: str | None, private: bool, format: str | None) -> None:
    """Raise InterfaceError if an export cannot go to this file, or to standard output if that is None."""
    if path is None:
        if private:
            raise InterfaceError("--private needs an output file, so add `-o FILE`")
        if format == "xlsx":
            raise InterfaceError("a spreadsheet can only be written to a file, so add `-o FILE.xlsx`")
    elif os.path.isdir(path):
        raise InterfaceError(f"--output: {path!r} is a directory")


def _report_file(console: Console, path: str, size: int | None, settings: Settings, types: Sequence[set[type]]) -> None:
    """Mark and report an exported file. A device or a pipe has no size, and gets no report."""
    if size is not None:
        _set_marks(path, settings, types)
        about_header = ", without a header (-H adds one)" if _lacks_header(settings) else ""
        console.conclude(f"{path}: {size:,} bytes{about_header}")


def _lacks_header(settings: Settings) -> bool:
    return not settings.headers and settings.mode in _WITH_HEADER


def _set_marks(file: str | int, settings: Settings, types: Sequence[set[type]]) -> None:
    """Note in the extended attributes of an exported file what an import cannot tell from its content."""
    if _lacks_header(settings) and os.path.getsize(file):
        set_mark(file, HEADERLESS)
    set_mark(file, EXACT)
    has_own_notation = not (settings.blobs or settings.big_integers_as_text or settings.nullvalue)
    if settings.mode in IMPORTED_MODES and has_own_notation:
        set_types(file, types)
