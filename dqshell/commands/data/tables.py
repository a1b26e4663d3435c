"""Move rows between files and tables."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import click

from ...config.schema import number
from ...errors import ExitCode, InterfaceError
from ...import_export import exporting
from ...import_export.importing.plan import ImportPlan
from ...import_export.importing.reading import form_of
from ...import_export.importing.run import Import
from ...import_export.importing.source import ImportSource
from ...import_export.importing.tokens import Tokens
from ...import_export.marks import EXACT, HEADERLESS, set_mark
from ...output.console import Console
from ...output.output_file import kind_of
from ...render.renderer import Write
from ...render.settings import Settings
from ...sql.executor import check_reads
from ...system.shell_command import shell_command
from ..framework.call import Call
from ..framework.options import (
    busy_timeout_option,
    choose,
    connection_options,
    fresh_option,
    one_of,
    show_options,
    statement_timeout_option,
    yes_option,
)
from ..framework.parsing import FILE_OR_STREAM, ORDER, Command, Kind, PathKind
from ..sql.kubernetes import warn_of_import
from .arguments import check_order

# Endings that an export must not get, because the file would not be what its name says.
_UNSUPPORTED_ENDINGS = frozenset(
    """
    7z arrow avro db doc docx duckdb feather lz4 mdb numbers odb ods odt orc parquet pdf pptx rar sqlite sqlite3 tar tgz
    xls xlsb xlsm zst
    """.split()
)
_UNSUPPORTED_TEXT_ENDINGS = ("toml", "xml", "yaml", "yml")  # the same, but these are allowed if -f chooses a format
_OPTIONS_TO_REPEAT = (  # the options that a resumed import must have again
    "table format headers columns skip_lines delimiter quote encoding sheet types null batch on_error reject".split()
)
_WITH_HEADER = ("csv", "tsv", "tabs", "list", "xlsx")  # the modes that have a header only if it is asked for


@click.command("import", cls=Command, changes=True)
@click.argument("database", type=Kind("DATABASE"))
@click.argument("file", type=FILE_OR_STREAM)
@click.option("--table", type=Kind("TABLE"), help="the target table, created if it is missing  [required]")
@click.option(
    "-f",
    "--format",
    type=one_of("csv|tsv|jsonl|json|xlsx"),
    help="the file's format  [default: by its extension, or csv]",
)
@click.option("-H", "--headers", is_flag=True, help="the first record names the columns")
@click.option("--columns", type=Kind("NAME,NAME"), default="", help="the table's columns, in the order of the fields")
@click.option("--skip", type=Kind("N", number(0, of=int).parse), default=0, help="skip the first N records")
@click.option("--skip-lines", type=Kind("N", number(0, of=int).parse), default=0, help="skip N lines above the table")
@click.option(
    "--delimiter", type=Kind("CHAR"), help="the character between fields: ';', '\\t', ...  [default: detected]"
)
@click.option("--quote", type=Kind("CHAR"), help='the quote character; none for no quotes  [default: "]')
@click.option(
    "--encoding", type=Kind("NAME"), default="", help="the file's encoding: utf-8, cp1252, ...  [default: detected]"
)
@click.option(
    "--sheet",
    type=Kind("NAME"),
    default="",
    help="a sheet's name or number, or the key of JSON records  [default: the first one]",
)
@click.option(
    "--types", type=one_of("detected|text|numeric"), default="detected", help="the types of a new table's columns"
)
@click.option("--null", type=Kind("TEXT"), help="read a field that equals TEXT as NULL")
@click.option(
    "--batch", type=Kind("N", number(1, of=int).parse), default=10000, help="the number of rows in each transaction"
)
@click.option(
    "--on-error",
    type=one_of("stop|skip"),
    help="what to do at a bad record  [default: skip with --reject, else stop]",
)
@click.option(
    "--reject",
    type=PathKind("FILE", "rejected records are kept in a file, to which a resumed import adds"),
    default="",
    help="write bad records to FILE, with the reasons; with --skip, append them",
)
@busy_timeout_option
@yes_option
@connection_options
def import_(
    call: Call,
    database: str,
    file: str,
    *,
    table: str | None,
    format: str | None,
    headers: bool,
    columns: str,
    skip: int,
    skip_lines: int,
    delimiter: str | None,
    quote: str | None,
    encoding: str,
    sheet: str,
    types: str,
    null: str | None,
    batch: int,
    on_error: str | None,
    reject: str,
) -> ExitCode:
    """Insert the records of FILE ("-" is standard input) into a table of DATABASE.

    Reads csv, tsv (with the escapes of PostgreSQL's COPY and MySQL), JSON (one object on each line, or an array of
    objects), and spreadsheets. Compression, encoding and separators are detected and reported.

    If the table does not exist, it is created. The first record names its columns, unless --columns does. Without -H,
    you get a warning if that record looks like data. A column is numeric if all its values in the file are numbers as
    SQLite writes them, and TEXT otherwise. If FILE is a pipe, all columns are TEXT.

    Rows are committed in batches. Each batch is applied exactly once, even if the leader changes. For that, the
    database has a table dqshell_sessions during the import.

    Exits with 1 if records were rejected. If the import ends early, the message gives the --skip that resumes it.

    Examples:
      dqshell import library books.csv --table books -H
      generate | dqshell import library - --table events -f jsonl --reject bad.jsonl
    """
    usage = "import", "DATABASE", "FILE", "--table", "TABLE"
    if table is None:
        raise InterfaceError("--table is missing", advice=shell_command("dqshell", *usage))
    check_order(file, database, *usage)
    form = form_of(
        file,
        format or "",
        delimiter=delimiter,
        quote=quote,
        encoding=encoding,
        skip_lines=skip_lines,
        sheet=sheet,
    )
    if on_error is None:
        on_error = "skip" if reject else "stop"
    plan = ImportPlan(
        file,
        table,
        form=form,
        columns=[name.strip() for name in columns.split(",") if name.strip()],
        header=headers,
        skip=skip,
        null=null,
        batch=batch,
        stops=on_error == "stop",
        reject=reject,
        types=types,
    )
    resuming = partial(_resuming, dict(call.values), database, file)
    call.values.update(format=None, headers=None)  # they are about the file, not about results
    if file == "-":
        source = ImportSource("standard input", call.environment.stdin)
    else:
        source = ImportSource.open(file)
    with source, call.session(database, asks=False) as session:
        warn_of_import(call.console, session, table)
        with Tokens(session):
            return Import(session, call.console, plan, resuming).run(source)


def _resuming(values: Mapping[str, Any], database: str, file: str, skip: int) -> str:
    """The import that has these values of options, with another --skip."""
    words = []
    for name in _OPTIONS_TO_REPEAT:
        if name in values.get(ORDER, ()):
            flag = f"--{name.replace('_', '-')}"
            words += [flag] if values[name] is True else [flag, str(values[name])]
    return shell_command("dqshell", "import", *words, "--skip", str(skip), "--", database, file)


def settings_for(path: str, mode: str = "") -> Settings:
    """Return the settings for writing a file in this mode, or else in the one that its name says.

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
            f"{path} does not match the format {mode}", advice="The name of a spreadsheet ends in .xlsx."
        )
    if packed == "xlsx":
        settings.mode = "xlsx"
    else:
        choose(settings, mode or exporting.format_of(f".{ending}"))
    return settings


@click.command(cls=Command)
@click.argument("database", type=Kind("DATABASE"))
@click.argument("table", type=Kind("TABLE"), required=False)
@click.option("--query", type=Kind("SQL"), help="export the result of this query instead of a table")
@click.option("-o", "--output", type=FILE_OR_STREAM, help="the target file  [default: -, standard output]")
@click.option("--private", is_flag=True, help="only the owner may read the file")
@statement_timeout_option
@fresh_option
@show_options
def export(
    call: Call,
    database: str,
    table: str | None = None,
    *,
    query: str | None,
    output: str | None,
    private: bool,
    format: str | None,
    headers: bool,
) -> None:
    """Write a table of DATABASE, or the result of a query, in the format given by -f or the file's extension.

    It shows the data at one point in time, even if others write. csv, tsv and xlsx have a header only with -H.

    The file is created or replaced only when it is complete, so a failure leaves the old file unchanged. A new file
    gets the permissions that the umask allows, and a replaced file keeps its own. With --private, only its owner can
    read it.

    Examples:
      dqshell export library books -o books.csv -H
      dqshell export library --query "SELECT * FROM books WHERE year < 1900" -f json
    """
    path = None if output in ("-", "/dev/stdout") else output  # the file may have other writers
    if (table is None) is (query is None):
        raise InterfaceError("name a table, or use --query SQL")
    _check_output(path, private, format)
    if path is None:
        settings = call.console.settings
    else:
        call.values["format"] = None  # it is that of the file
        settings = settings_for(path, format or "")
        if headers:
            settings.headers = True
    console = call.console
    if table is not None and settings.table == Settings().table:  # otherwise, -f 'insert NAME' has named one
        settings.table = table
    with call.session(database) as session:
        export: Callable[[Write], None]
        if table is None:
            export = partial(exporting.export_query, session, console, str(query), settings)
        else:
            export = exporting.TableExport(session, console, table, settings).run
        check = partial(check_reads, session, console)
        if path is None:
            export(console.write)
            console.flush()
            check()
        else:
            size = exporting.export_to_file(export, settings, path, check, private)
            if size is not None:
                _report_file(console, path, size, settings)


def _check_output(path: str | None, private: bool, format: str | None) -> None:
    """Raise InterfaceError if an export cannot go to this file, or to standard output if that is None."""
    if path is None:
        if private:
            raise InterfaceError("--private needs a file: -o FILE")
        if format == "xlsx":
            raise InterfaceError("a spreadsheet must be a file: -o FILE.xlsx")
    elif os.path.isdir(path):
        raise InterfaceError(f"--output: {path!r} is a directory")


def _report_file(console: Console, path: str, size: int, settings: Settings) -> None:
    """Report an exported file, and mark it with what an import cannot see in it."""
    notice = f"{path}: {size:,} bytes"
    if not settings.headers and settings.mode in _WITH_HEADER:
        notice += ", without a header (-H adds one)"
        if size:
            set_mark(path, HEADERLESS)
    if settings.mode == "tsv":
        set_mark(path, EXACT)
    console.notice(notice)
