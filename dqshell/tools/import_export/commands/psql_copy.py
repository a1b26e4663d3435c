r"""Carry out psql's \copy.

It copies rows between a file on this machine and a table, or from a query to a file:

    \copy books from 'books.csv' csv header
    \copy (SELECT title FROM books) to titles.csv csv

Only some of psql's options are known, and any other one is an error. psql loads a file in one transaction. Here, a
large file or a pipe is committed in batches, unless a transaction is open. commands/prompt/psql.py calls `run_copy`.
"""

import os
from contextlib import nullcontext

from ....commands.framework.dot_command import Shell, no_standard_input
from ....commands.prompt.psql_words import RESULTS, STREAMS, copy_path, match_copy, schema_and_name
from ....driver.bulk.insert import MAX_BATCH_BYTES
from ....errors import Error, InterfaceError, Interrupted, Refused
from ....errors.classes import Cancelled, interrupted_behind
from ....output.console import Console
from ....output.output_file import OutputFile, is_regular_file
from ....render.format_settings import Settings
from ....shell_command import shell_command
from ....sqltext.quoting import quoted, unquoted
from ....system.decoding import WrongEncoding
from ....wording import counted
from ..importing.blobs import BlobInDoubt
from ..importing.column_types import choose_types
from ..importing.delimited_records import DelimitedRecords, Separators
from ..importing.file_loader import FileLoader
from ..importing.import_plan import FileForm, ImportPlan
from ..importing.import_source import ImportSource, Text, encoding_advice
from ..importing.row_maker import RowMaker
from ..importing.target_table import TargetTable
from ..marks import EXACT, has_mark, set_mark, types_of
from ..nul_texts import check_query


def run_copy(shell: Shell, arguments: str) -> None:
    """Copy in either direction. Raises Error.

    The setting `lossless` has two effects: a header is written even if there are no rows, as in psql, and csv writes
    blobs so that they can be read back. tsv without a header needs neither, because tsv always writes blobs in hex.
    """
    copy = match_copy(arguments)
    if copy is None or not (copy["csv"] or copy["delimiter"] in (None, "\t", "\\t")):  # only csv has another delimiter
        raise InterfaceError(
            r"usage: \copy TABLE from|to FILE [csv [delimiter 'CHAR']] [header]",
            advice="psql's other options and lists of columns are not supported. To write some columns, give "
            f"(SELECT ...) as TABLE. To load some, use `{shell_command('dqshell', 'import', '--columns', 'NAMES')}`.",
        )
    settings = Settings("csv" if copy["csv"] else "tsv")
    settings.separator = (copy["delimiter"] or ",").replace("\\t", "\t")
    settings.row_separator = "\n"
    settings.headers = bool(copy["header"])
    settings.lossless = settings.headers or bool(copy["csv"])
    with shell.console.formatted(settings):
        if copy["direction"].lower() == "to":
            _copy_to(shell, copy["source"], copy["file"])
        elif copy["file"].lower() in STREAMS:
            raise no_standard_input(r"\copy")
        else:
            _copy_from(shell, copy["source"], copy_path(copy["file"]))


def _copy_to(shell: Shell, source: str, file: str) -> None:
    if source.startswith("("):
        sql = source[1:-1]
    else:
        schema, name = schema_and_name(source)
        sql = f"SELECT * FROM {TargetTable(shell.session, unquoted(name), schema).sql}"
    check_query(shell.session, sql)
    console = shell.console
    path = "" if file.lower() in STREAMS else copy_path(file)
    output = OutputFile(path) if path else None
    with nullcontext() if file.lower() in RESULTS else console.diverted(output):
        console.settings.mark_formulas(is_regular_file(console.output_file or console.environment.stdout))
        shell.execute(sql)
    if path:
        set_mark(path, EXACT)


def _copy_from(shell: Shell, target: str, path: str) -> None:
    session, console = shell.session, shell.console
    if console.settings.mode != "csv":
        command = shell_command("dqshell", "import", "--table", target, "--", session.database, path)
        raise InterfaceError(r"dqshell's \copy can load only CSV files", advice=f"For other formats, run:\n  {command}")
    if session.readonly:
        raise Refused(r"\copy refused: this session is read-only")
    schema, name = schema_and_name(target)
    table = TargetTable(session, name, schema)
    is_new = session.is_missing() or table.columns() is None
    # A header is one record to skip, unless it names the columns of a new table.
    loading = FileLoader(table, skipped=int(console.settings.headers and not is_new), reject=None)
    is_small_file = os.path.isfile(path) and _checked_size(path, loading, console) <= MAX_BATCH_BYTES
    if is_new:
        console.warning(
            f"there is no table '{table.shown}'. Unlike psql, dqshell creates the table, and takes the names of its "
            f"columns from the first line of {path}"
        )
        shell.commands["import"].run(shell, ["--schema", schema or "main", "--", path, name])
        return
    is_in_transaction = session.transaction.in_progress
    with ImportSource.open(path) as source:
        # A large transaction would block all other writers, and endangers a node if the leader changes.
        is_atomic = is_in_transaction or is_small_file
        if not is_atomic:
            console.notice(
                "unlike psql, dqshell commits the rows of a large file or a pipe in batches, not all at once"
            )
        with session.atomic(write=True) if is_atomic else nullcontext():
            try:
                _load(loading, table, source, console)
            except (Error, Cancelled) as cause:
                raise _failure(cause, loading, path, is_atomic) from None
    if not is_in_transaction:  # the rows are committed, so a Ctrl-C from now on must report the copy as applied
        shell.position.if_interrupted = lambda: interrupted_behind(r"\copy")
    if not shell.reads_script:
        console.notice(f"{counted(loading.read - loading.skipped, 'row')} copied into {table.shown}")


def _checked_size(path: str, loading: FileLoader, console: Console) -> int:
    """The size of the text in a regular file. Raises InterfaceError unless all of it can be decoded."""
    try:
        with ImportSource.open(path) as source:
            return Text(source, "", console).check()
    except WrongEncoding as error:
        raise _failure(error, loading, path, is_atomic=True) from None


def _load(loading: FileLoader, table: TargetTable, source: ImportSource, console: Console) -> None:
    """Insert the records of a csv file into the table. Raises Error.

    Unlike `dqshell import`, this does not detect the format. Unlike `.import` in a script, it reads an empty field as
    NULL, and stops at a bad record.
    """
    text = Text(source, "", console)
    form = FileForm("csv", is_export=has_mark(source.path, EXACT), stored_types=types_of(source.path))
    columns = table.described() or []
    choose_types(columns, ImportPlan(source.name, table.name, form), table, None, (), console)
    for column in columns:
        if column.reads_blobs is None and b"\\x" in text.head:
            column.reads_blobs = table.has_blobs(column, if_both=None)
    records = DelimitedRecords(text.whole(), Separators(console.settings.separator))
    records.has_nulls = True
    records.marks_blobs = records.marks_numbers = bool(form.stored_types)
    rows = RowMaker(records, columns, form)
    rows.skip(loading.skipped)
    loading.run(rows, source, console, columns=list(map(quoted, rows.names)), is_view=table.is_view)


def _failure(cause: Error | Cancelled, loading: FileLoader, path: str, is_atomic: bool) -> Error:
    """The error of a failed load, with the line of the record at which it stopped, and with what was copied."""
    error = cause if isinstance(cause, Error) else Interrupted("interrupted")
    if isinstance(error, WrongEncoding) and is_atomic:
        error = error.amended(advice=encoding_advice(error))
    if isinstance(error, BlobInDoubt):
        error = error.amended(advice="Use the import subcommand, whose option --types says which it is.")
    if loading.bulk is not None and loading.bulk.stopped_at is not None:
        error = error.amended(context=f"\\copy has stopped at line {loading.bulk.stopped_at.line} of {path}")
    if is_atomic:
        return error.amended(detail="no row was copied")
    error = loading.with_progress(error)
    return (
        error.amended(advice=f"{error.advice} --skip counts the header, so leave out -H.") if loading.skipped else error
    )
