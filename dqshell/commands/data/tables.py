"""Move rows between files and tables.

This module has the commands `import` and `export`. Their work is done in tools/import_export/. Most functions here find
out what the arguments mean, because the database may be left out if one is configured. If that is "shop":

    import library books.csv   DATABASE FILE
    import books.csv books     FILE TABLE, in shop
    export library books       DATABASE TABLE, to standard output
    export books books.csv     TABLE FILE, from shop
    import jan.csv feb.csv     an error if both files exist; it must not create a database "jan.csv"

For a likely mistake, the error shows the corrected command. `typed_options` returns the options that the user has
given, as words for that command. `call.database` is the configured database. `are_swapped(a, b)` is true if `a` stands
where a file is expected, but `b` seems to be the file.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from functools import partial

import click

from ...config.schema import number
from ...driver import Session
from ...errors import InterfaceError
from ...errors.facts import ExitCode
from ...output.console import Console
from ...output.output_file import kind_of
from ...output.progress import FileProgress, with_progress
from ...render.literals import identifier
from ...render.renderer import Write
from ...render.settings import Settings
from ...shell_command import shell_command
from ...sql.executor import check_reads
from ...sqltext.quoting import fold
from ...system import compression
from ...tools.import_export import exporting
from ...tools.import_export.importing.plan import ImportPlan
from ...tools.import_export.importing.reading import form_of
from ...tools.import_export.importing.run import Import
from ...tools.import_export.importing.source import ImportSource
from ...tools.import_export.importing.table import TargetTable
from ...tools.import_export.importing.tokens import UsingTokens
from ...tools.import_export.marks import EXACT, HEADERLESS, set_mark
from ..framework.call import Call
from ..framework.options import (
    busy_timeout_option,
    choose,
    connection_options,
    fresh_option,
    is_to_be_run,
    one_of,
    show_options,
    statement_timeout_option,
    yes_option,
)
from ..framework.parsing import DATABASE_OR_NEXT, FILE_OR_STREAM, Command, PathKind, ValueKind
from ..sql.kubernetes import warn_of_import
from .arguments import are_swapped, chosen_database, is_database, typed_options, wrong_order

# Endings that an export must not get, because the file would not be what its name says.
_UNSUPPORTED_ENDINGS = frozenset(
    """
    7z arrow avro db doc docx duckdb feather lz4 mdb numbers odb ods odt orc parquet pdf pptx rar sqlite sqlite3 tar tgz
    xls xlsb xlsm zst
    """.split()
)
_UNSUPPORTED_TEXT_ENDINGS = ("toml", "xml", "yaml", "yml")  # the same, but these are allowed if -f chooses a format
# The options that a resumed or corrected import must have again.
_OPTIONS_TO_REPEAT = """
    format headers columns skip_lines delimiter quote encoding sheet types null batch on_conflict on_error reject
    """.split()
_WITH_HEADER = ("csv", "tsv", "tabs", "list", "xlsx")  # the modes that have a header only if it is asked for


@click.command("import", cls=Command, changes=True)
@click.argument("database", type=DATABASE_OR_NEXT, metavar="[DATABASE]")
@click.argument("file", type=FILE_OR_STREAM, required=False, metavar="FILE")
@click.argument("table_argument", type=ValueKind("TABLE"), required=False)
@click.option(
    "--table",
    type=ValueKind("TABLE"),
    help="insert into this table, and create it if it is missing  [default: a new table that is named after FILE]",
)
@click.option(
    "-f",
    "--format",
    type=one_of("csv|tsv|jsonl|json|xlsx"),
    help="read FILE in this format  [default: the format that its extension names, or else csv]",
)
@click.option(
    "-H", "--headers", is_flag=True, help="take the first record as the names of the columns, and not as data"
)
@click.option(
    "--columns",
    type=ValueKind("NAME,NAME"),
    default="",
    help="name the columns that receive the fields of each record, in the order of the fields",
)
@click.option("--skip", type=ValueKind("N", number(0, of=int).parse), default=0, help="skip the first N records")
@click.option(
    "--skip-lines",
    type=ValueKind("N", number(0, of=int).parse),
    default=0,
    help="skip N lines at the top of FILE, such as a title above the column names",
)
@click.option(
    "--delimiter",
    type=ValueKind("CHAR"),
    help="separate fields at this character, such as ';' or '\\t'  [default: detected from the file]",
)
@click.option(
    "--quote",
    type=ValueKind("CHAR"),
    help="take CHAR as the character that encloses quoted fields. To turn quoting off, write `--quote none`  "
    "[default: the double quote]",
)
@click.option(
    "--encoding",
    type=ValueKind("NAME"),
    default="",
    help="read FILE in this encoding, such as cp1252 for Windows-1252  [default: UTF-8, UTF-16 or UTF-32]",
)
@click.option(
    "--sheet",
    type=ValueKind("NAME"),
    default="",
    help="in a workbook, read the sheet with this name or number. In a JSON object, read the records under this "
    "key  [default: the first sheet or key]",
)
@click.option(
    "--types",
    type=ValueKind("detected|text|numeric"),
    multiple=True,
    help="choose the type of all columns of a new table. For single columns, give a list such as "
    "price=numeric,zip=text  [default: to detect the types]",
)
@click.option("--null", type=ValueKind("TEXT"), help="read a field that equals TEXT as NULL")
@click.option(
    "--batch",
    type=ValueKind("N", number(1, of=int).parse),
    default=10000,
    help="commit at most N rows in each transaction",
)
@click.option(
    "--on-conflict",
    type=one_of("update|ignore"),
    help="choose what happens if the table already has a row with a record's key: `update` changes the row, and "
    "`ignore` skips the record",
)
@click.option(
    "--on-error",
    type=one_of("stop|skip"),
    help="choose whether a bad record stops the import, or is skipped  [default: skip if you give --reject, and "
    "otherwise stop]",
)
@click.option(
    "--reject",
    type=PathKind("FILE", "rejected records must go to a file, so that a resumed import can append to it"),
    default="",
    help="write each bad record to this file, with the reason. If you resume an import with --skip N, the file "
    "keeps its earlier records, and the new ones are appended",
)
@busy_timeout_option
@yes_option
@connection_options
def import_(
    call: Call,
    *words: str,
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
    types: Sequence[str],
    null: str | None,
    batch: int,
    on_conflict: str | None,
    on_error: str | None,
    reject: str,
) -> ExitCode:
    """Insert the records of a csv, tsv, JSON or xlsx FILE into a table. Without DATABASE, the configured database is
    used. If you name no table, a new one is named after FILE. To read standard input, give - as FILE.

    A bad record stops the import with exit code 1, and earlier rows may stay. To import all or nothing, use .import
    with --transaction.

    Examples:
      dqshell import library people.csv
      dqshell import library books.csv --table books -H
      dqshell import library prices.csv --table books -H --on-conflict update
      generate | dqshell import library - events -f jsonl --reject bad.jsonl
      dqshell library --transaction ".import -H books.csv books"

    To add rows to an existing table, you must name that table. dqshell never adds rows to a table merely because the
    table has the same name as FILE.

    dqshell detects the compression and the separators of FILE, and reports what it has found. A tsv file
    may use the backslash escapes of PostgreSQL's COPY and of MySQL. A JSON file must have one object on each line, or
    be an array of objects.

    If the table does not exist, dqshell creates it, and takes the names of the columns from the first record. To give
    other names, use --columns. If the first record looks like data instead of names, you get a warning, unless you have
    given -H.

    A column of a new table is numeric if all its values in FILE are numbers that would read back unchanged, such as 7
    or 1.5. A value such as 007 or 1.50 would lose a zero, so its column gets the type TEXT, like any other column. If
    FILE is a pipe, all columns are TEXT. To choose the types yourself, give --types.

    Use --on-conflict if some records may already be in the table. FILE must then have all columns of the primary key,
    or of a unique index. A record is a duplicate if a row has the same values in those columns; a NULL never matches.
    The dot-command .import does not have this option.

    `--on-conflict ignore` skips each duplicate. It does not skip records that are bad for any other reason.

    `--on-conflict update` writes the values of each duplicate into the existing row, by these rules:
    - A column keeps its value if FILE lacks that column, or if a JSON object leaves it out.
    - A column also keeps its value if the field is exactly what `export` would write for that value.
    - A record that changes no value fires no trigger.
    - No row is deleted.
    - A record counts as bad if it matches two rows, or if it would change a primary key or a value that a foreign key
      refers to.

    dqshell commits the rows in batches. Each batch is applied exactly once, even if the leader changes. To keep track
    of the batches, dqshell adds the table dqshell_sessions to the database while the import runs.

    If an import ends early, its message tells you the value of --skip with which you can resume it.
    """
    options = typed_options(call, *_OPTIONS_TO_REPEAT)
    if len(words) == 3:
        words, table = _without_table(words, table)
    elif len(words) == 2 and table is None and _are_file_and_table(call, *words):
        table, words = words[1], words[:1]
    database, file = _database_and_file(call, words, table, options)
    must_be_new = table is None
    if table is None:
        table = _table_for(file)
        if not table:
            advice = f"Type:\n  {_import_command(database, file, 'TABLE', options)}"
            raise InterfaceError(
                f"name the table with --table, because dqshell cannot derive a table's name from {file!r}",
                advice=advice,
            )
    form = form_of(
        file, format or "", delimiter=delimiter, quote=quote, encoding=encoding, skip_lines=skip_lines, sheet=sheet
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
        on_conflict=on_conflict,
    )

    def resuming(skip: int) -> str:
        return _import_command(database, file, plan.table, [*options, "--skip", str(skip)])

    call.values.update(format=None, headers=None)  # they are about the file, not about results
    if file == "-":
        source = ImportSource("standard input", call.environment.stdin)
    else:
        source = ImportSource.open(file)
    with source, call.session(database, asks=False) as session:  # no question before the table of tokens is made
        if _may_be_two_files(call, words, must_be_new) and _is_empty(session):
            raise _two_files(call, words[0], None if must_be_new else table, options)
        if must_be_new:
            _check_new_table(call, session, plan, [*options, *typed_options(call, "skip")])
        warn_of_import(call.console, session, table, plan.updates)
        with UsingTokens(session):
            missing_options = ["--table", table] if must_be_new else []  # by then, the table is no longer new
            return Import(session, call.console, plan, resuming, missing_options).run(source)


def _import_command(database: str, file: str, table: str, options: Sequence[str]) -> str:
    return shell_command("dqshell", "import", "--table", table, *options, "--", database, file)


def _without_table(words: Sequence[str], option: str | None) -> tuple[tuple[str, ...], str]:
    """Split three arguments into the database with the file, and the table. Raises InterfaceError."""
    database, file, table = words
    if are_swapped(file, table):  # the order of sqlite-utils
        file, table = table, file
    if option is not None or os.path.isfile(table) or exporting.is_file_name(table):
        raise InterfaceError("only one file can be imported at a time, into one table")
    if are_swapped(file, database):
        raise wrong_order(file, database, "import", "--", "DATABASE", database, "TABLE")
    return (database, file), table


def _is_data_file(word: str) -> bool:
    """Whether this is written like a stream or a file of records, whether it exists or not."""
    return word == "-" or word.startswith(("|", *exporting.OWN_STREAMS)) or exporting.is_file_name(word)


def _are_file_and_table(call: Call, first: str, second: str) -> bool:
    """Whether two arguments are FILE TABLE, because they cannot be DATABASE FILE."""
    if not call.database or call.database in (first, second):
        return False
    if _is_data_file(second) or "/" in second or "." in second:  # such a table needs --table
        return False
    return _is_data_file(first) or (_is_readable(first) and not _is_readable(second))


def _is_readable(path: str) -> bool:
    return os.path.exists(path) and not os.path.isdir(path)


def _may_be_two_files(call: Call, words: Sequence[str], lacks_table: bool) -> bool:
    """Whether the words DATABASE FILE may be two files from a pattern like part-*. Such a database is never created.

    Both words must name existing files. If a table was named, they must also have the same ending, or the first word
    must end with .txt.
    """
    if len(words) != 2 or words[0] == call.database or not all(map(os.path.isfile, words)):
        return False
    first_ending, second_ending = (kind_of(word)[0] if "." in word else "" for word in words)
    return lacks_table or first_ending in (second_ending, "txt")


def _two_files(call: Call, first: str, table: str | None, options: Sequence[str]) -> InterfaceError:
    options = [*options, *typed_options(call, "skip")]
    command = _import_command(call.database or "DATABASE", first, table or "TABLE", options)
    return InterfaceError(
        "only one file can be imported at a time", advice=f"Import one after another, beginning with:\n  {command}"
    )


def _database_and_file(call: Call, words: Sequence[str], table: str | None, options: Sequence[str]) -> tuple[str, str]:
    """Read the arguments of an import. Raises InterfaceError."""
    command = "import", *typed_options(call, "table", "skip"), *options
    named, file = words if len(words) == 2 else (None, words[0])
    if named is None and not _is_readable(file) and is_database(call, file):
        advice = f"Type:\n  {shell_command('dqshell', *command, '--', file, 'FILE')}"
        raise InterfaceError(f"{file!r} is a database; also name the file to import", advice=advice)
    if named and named != call.database and _is_data_file(named) and all(map(_is_readable, words)):
        raise _two_files(call, named, table, options)
    if named is not None and (are_swapped(file, named) or (named == "-" and not _is_readable(file))):
        if table is None and not is_database(call, file):  # FILE TABLE, as for .import
            source = "standard input (-)" if named == "-" else named
            meant = *command, "--table", file, "--", call.database or "DATABASE", named
            raise wrong_order(file, named, *meant, lead=f"To import {source} into the table {file!r}, type")
        raise wrong_order(file, named, *command, "--", file, named)
    return chosen_database(call, named, *command, "--", "DATABASE", file), file


def _table_for(file: str) -> str:
    """The name of a file without its folder and its endings; "" for a stream, or if it is unfit for a table."""
    if file == "-" or file.startswith(("|", *exporting.OWN_STREAMS)):
        return ""
    name = os.path.basename(file)
    if compression.ending_of(name) in compression.ENDINGS:
        name = os.path.splitext(name)[0]
    return os.path.splitext(name)[0] if name.isprintable() else ""


def _is_empty(session: Session) -> bool:
    """Whether the database does not exist, or has never been written to."""
    return session.is_missing() or session.is_new()


def _check_new_table(call: Call, session: Session, plan: ImportPlan, options: Sequence[str]) -> None:
    """Raise InterfaceError unless the table that is named after the file may be created."""
    database = session.database
    if call.database != database and _is_empty(session) and (owner := _owner_of_table(call, session, plan.table)):
        into_table = _import_command(owner, plan.file, database, options)
        into_database = _import_command(database, plan.file, plan.table, options)
        raise InterfaceError(
            f"there is no database {database!r}, so nothing was imported",
            advice=f"If {database!r} is the table, run:\n  {into_table}\n"
            f"To create a database of that name, run:\n  {into_database}\n{call.which_databases(database)}",
        )
    if not session.is_missing() and TargetTable(session, plan.table).ordinary_columns() is not None:
        command = _import_command(database, plan.file, plan.table, options)
        raise InterfaceError(
            f"the table {identifier(plan.table)} already exists, so nothing was imported",
            advice=f"To add the rows to it, run:\n  {command}",
        )


def _owner_of_table(call: Call, session: Session, named_after_file: str) -> str:
    """If the name of the session's missing database may be meant as a table: the database for it. Otherwise "".

    It may if another database is configured, if the file has the same name, or if a known database has such a table.
    """
    if call.database:
        return call.database
    known = call.known_databases().surely_there(session.members)
    for database in known:
        with session.elsewhere(database) as other:
            if TargetTable(other, session.database).ordinary_columns() is not None:
                return database
    if fold(named_after_file) != fold(session.database):
        return ""
    return known[0] if len(known) == 1 else "DATABASE"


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
        choose(settings, mode or exporting.format_of(f".{ending}"))
    return settings


@click.command(cls=Command)
@click.argument("database", type=DATABASE_OR_NEXT, required=False)
@click.argument("table_argument", type=ValueKind("TABLE"), required=False)
@click.argument("file", type=FILE_OR_STREAM, required=False)
@click.option("--table", type=ValueKind("TABLE"), help="name the table to export, as the argument TABLE does")
@click.option("--query", type=ValueKind("SQL"), help="export the result of this query instead of a table")
@click.option("-o", "--output", type=FILE_OR_STREAM, help="write to this file  [default: standard output]")
@click.option("--private", is_flag=True, help="let only the file's owner read it")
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

    The format is chosen by -f, or by the extension of FILE. In csv, tsv and xlsx, the names of the columns are written
    only if you give -H.

    Examples:
      dqshell export library books books.csv -H
      dqshell export library --table books -o books.xlsx -H
      dqshell export library --query "SELECT title FROM books" -f json

    An export shows the data as it was at one point in time, even if other clients write while it runs.

    dqshell creates or replaces FILE only when the export is complete. If the export fails, an existing file therefore
    stays unchanged.

    A new file gets the permissions that your umask allows, and a replaced file keeps its permissions. To let only the
    owner read the file, give --private.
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
    else:
        call.values["format"] = None  # -f is the format of the file, not that of the console
        settings = settings_for(path, format or "")
        if headers:
            settings.headers = True
    console = call.console
    if table is not None and settings.table == Settings().table:  # otherwise, -f 'insert NAME' has named one
        settings.table = table
    with call.session(database, is_asked_for=named is not None) as session:
        export: Callable[[Write], None]
        # A word `is_to_be_run` if it looks like SQL or a dot-command.
        if table in words and is_to_be_run(table) and TargetTable(session, table).ordinary_columns() is None:
            command = shell_command("dqshell", "export", "--query", table, *options, "--", database)
            raise InterfaceError(f"there is no table {table}", advice=f"Type:\n  {command}")
        _check_last_word(call, session, typed_words, table, other_options)
        if table is None:
            export = partial(exporting.export_query, session, console, str(query), settings)
        else:
            export = exporting.TableExport(session, console, table, settings).run
        check = partial(check_reads, session, console, "run the export again")
        if path is None:
            with with_progress(console.write, FileProgress.of_results(console)) as write:
                export(write)
            console.flush()
            check()
        else:
            size = exporting.export_to_file(console, export, settings, path, check, private)
            if size is not None:
                _report_file(console, path, size, settings)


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
    """Raise InterfaceError if the table or database is missing, and the last word looks like a file, as sales.csv does.

    The word may have been misread, so the advice shows how to give it as the output file, or as the table.
    """
    if not words or not {".", "/"}.intersection(words[-1]):
        return
    *others, last = words
    is_empty = _is_empty(session)
    if not is_empty and (table is None or TargetTable(session, table).ordinary_columns() is not None):
        return
    problem = f"there is no database {session.database!r}"
    if table is not None and not is_empty:
        problem = f"there is no table {identifier(table)}"
    if last in (table, session.database):  # it was read as the table or database, as in `export library sales.dat`
        arguments = [call.database or "DATABASE", *others] if is_empty else [*others, "TABLE"]
        command = shell_command("dqshell", "export", *options, "-o", last, "--", *arguments)
        names = f"\n{call.which_databases(session.database)}" if is_empty else ""
        order = ""
        if is_empty and others:
            example = f", such as the configured {call.database!r}" if call.database else ""
            order = f"If {others[0]!r} is a table, name its database before it{example}. "
        advice = f"{order}If {last!r} is the output file, put -o before it:\n  {command}{names}"
        raise InterfaceError(problem, advice=advice)
    if others == [table]:  # it was read as the file, as in `export library sales.csv` with "shop" configured
        command = shell_command("dqshell", "export", *options, "--table", last, "--", *others)
        with_table = shell_command("dqshell", "export", *options, "-o", last, "--", *others, "TABLE")
        raise InterfaceError(
            problem,
            advice=f"{table!r} was read as a table of the configured database {session.database!r}. If {table!r} is a "
            f"database, also name the table to export:\n  {with_table}\n"
            f"If {last!r} is that table, and not the output file, run:\n  {command}",
        )


def _database_and_table(
    call: Call, words: Sequence[str], table: str | None, query: str | None, options: Sequence[str]
) -> tuple[str | None, str | None]:
    """The database and the table of an export. Each is None if it was not named. Raises InterfaceError."""
    if table is not None and query is not None:
        raise InterfaceError("--table and --query exclude each other")
    has_source = table is not None or query is not None
    if len(words) > (1 if has_source else 2):
        advice = (
            "Name either a table or a query, and only once. If the extra argument is the output file, put -o before it."
        )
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


def _report_file(console: Console, path: str, size: int, settings: Settings) -> None:
    """Report an exported file. Note in its extended attributes what an import cannot tell from its content."""
    notice = f"{path}: {size:,} bytes"
    if not settings.headers and settings.mode in _WITH_HEADER:
        notice += ", without a header (-H adds one)"
        if size:
            set_mark(path, HEADERLESS)
    if settings.mode == "tsv":
        set_mark(path, EXACT)
    console.conclude(notice)
