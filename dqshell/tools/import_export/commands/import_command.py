"""The command `import`, which loads a file into a table. Its work is done in tools/import_export/importing/.

Most functions here find out what the arguments mean, because the database may be left out if one is configured. If that
is "shop":

    import library books.csv   DATABASE FILE
    import books.csv books     FILE TABLE, in shop
    import jan.csv feb.csv     an error if both files exist; it must not create a database "jan.csv"

For a likely mistake, the error shows the corrected command. `typed_options` returns the options that the user has
given, as words for that command. `call.database` is the configured database. `are_swapped(a, b)` is true if `a` stands
where a file is expected, but `b` seems to be the file.
"""

import os
from collections.abc import Sequence

import click

from ....commands.data.arguments import are_swapped, chosen_database, is_database, is_empty, typed_options, wrong_order
from ....commands.framework.call import Call
from ....commands.framework.options import busy_timeout_option, connection_options, one_of, yes_option
from ....commands.framework.parsing import DATABASE_OR_NEXT, FILE_OR_STREAM, Command, PathKind, ValueKind
from ....commands.sql.kubernetes_guard import warn_of_import
from ....config.setting_keys import number
from ....driver import Session
from ....errors import InterfaceError
from ....errors.facts import ExitCode
from ....output.output_file import kind_of
from ....render.literals import identifier
from ....shell_command import shell_command
from ....sql.loads import UsingTokens
from ....sqltext.quoting import fold
from ....system import compression
from .. import exporting
from ..importing.file_import import Import
from ..importing.import_plan import ImportPlan, form_of
from ..importing.import_source import ImportSource
from ..importing.target_table import TargetTable

# The options that a corrected import must have again.
_OPTIONS_TO_REPEAT = """
    format headers columns skip skip_lines delimiter quote encoding sheet types null batch on_conflict on_error reject
    """.split()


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
    type=ValueKind("detected|text|numeric|decimal-point|decimal-comma|blob"),
    multiple=True,
    help="say what all columns have. decimal-point is for 1,234.5, decimal-comma for 1.234,5, and blob for hex "
    "digits as `export` writes them. For single columns, give a list such as price=numeric,zip=text  "
    "[default: to detect the types]",
)
@click.option("--null", type=ValueKind("TEXT"), help="read a field that equals TEXT as NULL")
@click.option(
    "--batch",
    type=ValueKind("N", number(1, of=int).parse),
    help="commit at most N rows in each transaction  [default: 10000, or what suits the table's indexes]",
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
    batch: int | None,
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

    dqshell first reads FILE, and decides how its fields are separated and quoted, where its table begins, and how its
    numbers are written. If FILE can be read in two ways, nothing is imported, and the message names the option that
    decides. A JSON file must have one object on each line, or be an array of objects.

    If the table does not exist, dqshell creates it, and takes the names of the columns from the first record. To give
    other names, use --columns. A new column is numeric if all its values are numbers, such as 7, 120.50 or 1,50. A code
    such as 007 makes it TEXT, and so does 3.10 under a name such as version. To choose the types yourself, give
    --types. A record that leaves out its last fields gets NULLs in a new table.

    A wrong number of fields in a file is found before the first row is written.

    A record is bad if it has a text for a column whose type names a number, or an integer that would be rounded there.

    Use --on-conflict if some records may already be in the table. FILE must then have all columns of the primary key,
    or of a unique index. A record is a duplicate if a row has the same values in those columns. A record with
    NULL in its key is bad, but an empty INTEGER PRIMARY KEY adds a row. The dot-command .import lacks this option.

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
            raise _no_table(call, database, file, options)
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
    call.values.update(format=None, headers=None)  # they are about the file, not about results
    if file == "-":
        source = ImportSource("standard input", call.environment.stdin)
    else:
        source = ImportSource.open(file)
    with source, call.session(database, asks=False) as session:  # no question before the table of tokens is made
        if _may_be_two_files(call, words, must_be_new) and is_empty(session):
            raise _two_files(call, words[0], None if must_be_new else table, options)
        if must_be_new:
            _check_new_table(call, session, plan, options)
        warn_of_import(call.console, session, table, plan.updates)
        with UsingTokens(session):
            missing_options = ["--table", table] if must_be_new else []  # by then, the table is no longer new
            return Import(session, call.console, plan, missing_options).run(source)


def _import_command(database: str, file: str, table: str, options: Sequence[str]) -> str:
    return shell_command("dqshell", "import", "--table", table, *options, "--", database, file)


def _no_table(call: Call, database: str, file: str, options: Sequence[str]) -> InterfaceError:
    """The error for a stream without --table. The word in the place of the database may be meant as the table."""
    command = _import_command(database, file, "TABLE", options)
    advice = f"Type:\n  {command}"
    if not is_database(call, database):
        into_table = _import_command(call.database or "DATABASE", file, database, options)
        advice = f"If {database!r} is the table, run:\n  {into_table}\nIf it is the database, run:\n  {command}"
    return InterfaceError(
        f"name the table with --table, because dqshell cannot derive a table's name from {file!r}", advice=advice
    )


def _without_table(words: Sequence[str], option: str | None) -> tuple[tuple[str, ...], str]:
    """Split three arguments into the database with the file, and the table. Raises InterfaceError."""
    database, file, table = words
    if are_swapped(file, table) or (_is_data_file(table) and not (_is_data_file(file) or _is_readable(file))):
        # That is the order of sqlite-utils.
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
    command = _import_command(call.database or "DATABASE", first, table or "TABLE", options)
    return InterfaceError(
        "only one file can be imported at a time", advice=f"Import one after another, beginning with:\n  {command}"
    )


def _database_and_file(call: Call, words: Sequence[str], table: str | None, options: Sequence[str]) -> tuple[str, str]:
    """Read the arguments of an import. Raises InterfaceError."""
    command = "import", *typed_options(call, "table"), *options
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


def _check_new_table(call: Call, session: Session, plan: ImportPlan, options: Sequence[str]) -> None:
    """Raise InterfaceError unless the table that is named after the file may be created."""
    database = session.database
    if call.database != database and is_empty(session) and (owner := _owner_of_table(call, session, plan.table)):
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
