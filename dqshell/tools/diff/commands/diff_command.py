"""The command `diff`, which shows how two databases differ."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import batched

import click

from ....commands.data.arguments import chosen_database
from ....commands.framework.call import Call
from ....commands.framework.options import show_options
from ....commands.framework.parsing import Command, PathKind, ValueKind
from ....errors import ProgrammingError
from ....errors.facts import ExitCode
from ....output.console import Console
from ....sqltext.quoting import fold
from ....wording import did_you_mean, similar
from ..file_pair import FilePair, open_pair
from ..schema_differences import DatabaseSchema, SchemaDifference, schema_differences
from .diff_screen import schema_lines, summary, table_line
from .sides import LiveSide, side_of
lazy from ....applications import by_name, by_tables
lazy from ...history.change_lines import MAX_LISTED_ROWS, change_cells, masked, row_lines
lazy from ...history.changes import Change

_SIDE = PathKind("FILE", "a database cannot be compared from standard input")
_ROWS_AT_ONCE = 500


@click.command(cls=Command)
@click.argument("old", type=_SIDE, metavar="OLD")
@click.argument("new", type=_SIDE, required=False, metavar="[NEW]")
@click.option("--table", type=ValueKind("TABLE"), help="compare only this table, and list the rows that differ")
@click.option("--schema", is_flag=True, help="compare only the definitions, and show them in full. Nothing is copied")
@click.option("--show-secrets", is_flag=True, help="with --table, show the passwords and keys of applications")
@show_options
def diff(
    call: Call, old: str, new: str | None = None, *, table: str | None, schema: bool, show_secrets: bool
) -> ExitCode:
    """Show what has changed from OLD to NEW: first in the schema, and then how many rows of each table were added,
    deleted and changed. The exit code is 0 if all is equal, and 6 if not.

    Each side is a backup or another SQLite file, a database, or CLUSTER/DATABASE with the name of a cluster. Without
    NEW, the configured database is compared.

    Examples:
      dqshell diff last-night.db.zst library
      dqshell diff last-night.db.zst library --table books
      dqshell diff staging/library prod/library --schema

    Rows are paired by their primary key. If a table has none, or if its key has NULLs, a changed row counts as one
    deleted and one added row. Values are equal only if they have the same type and the same bytes. A column that only
    one side has is listed once, and changes no row.

    A database is first copied to $TMPDIR, as for a backup, and the copy is removed afterwards. A table that cannot be
    compared is named, and the exit code is then 6.
    """
    console = call.console
    sides = [side_of(call, word) for word in (old, new) if word is not None]
    if new is None:
        database = chosen_database(call, None, "diff", old, "DATABASE")
        sides.append(LiveSide(call, database, database))
    if schema:
        differences = _schema_differences(sides[0].schema(), sides[1].schema(), table)
        call.show(summary(console, differences, [], in_full=True))
        differs = bool(differences)
    else:
        with sides[0].file() as old_file, sides[1].file() as new_file, open_pair(old_file, new_file) as pair:
            differs = _show_summary(call, pair) if table is None else _show_table(call, pair, table, show_secrets)
    if differs:
        return ExitCode.NOT_HEALTHY
    console.conclude("the definitions are equal" if schema else "there are no differences")
    return ExitCode.OK


def _schema_differences(old: DatabaseSchema, new: DatabaseSchema, table: str | None) -> Sequence[SchemaDifference]:
    """Those of one table, or all. Raises ProgrammingError if neither side has that table."""
    differences = schema_differences(old, new)
    if table is None:
        return differences
    tables = old.tables | new.tables
    if fold(table) not in tables:
        near = [repr(tables[name].name) for name in similar(fold(table), tables, most=3)]
        raise ProgrammingError(f"neither side has a table {table!r}", advice=did_you_mean(near))
    return [difference for difference in differences if fold(difference.table) == fold(table)]


def _show_summary(call: Call, pair: FilePair) -> bool:
    """Returns whether anything differs."""
    result = summary(
        call.console, schema_differences(pair.old, pair.new), [*pair.differing_tables(call.console.progress)]
    )
    call.show(result)
    return bool(result.rows)


def _show_table(call: Call, pair: FilePair, table: str, show_secrets: bool) -> bool:
    """List the rows that differ in a table. Returns whether anything differs in it."""
    console = call.console
    definitions = _schema_differences(pair.old, pair.new, table)
    for line in schema_lines(console, definitions, in_full=False):
        call.tell(line)
    console.progress(f"comparing {table}")
    difference = pair.difference_of(fold(table))
    console.progress("")
    changes: Iterable[Change] = pair.changes(fold(table)) if difference and difference.counts else ()
    if not show_secrets:
        changes = _masked(call, pair, changes)
    if call.has_format:
        _show_cells(console, changes)
    else:
        _show_lines(console, changes)
    if difference and (console.is_for_a_person or not difference.counts):
        call.tell(table_line(difference))
    return bool(definitions or difference)


def _masked(call: Call, pair: FilePair, changes: Iterable[Change]) -> Iterator[Change]:
    names = [table.name for table in pair.tables.values()]
    application = by_tables(names) or by_name(call.chosen.name if call.at_prompt else call.application)
    has_masked = False
    for change in changes:
        shown = masked(change, application) if application else change
        has_masked |= shown != change
        yield shown
    if has_masked:
        call.console.caveat("secrets are masked; --show-secrets shows them")


def _show_cells(console: Console, changes: Iterable[Change]) -> None:
    is_json = console.settings.mode in ("json", "jsonl")
    renderer = console.renderer()
    renderer.columns(("table", "change", "key", "before", "after"))
    for some in batched(changes, _ROWS_AT_ONCE, strict=False):
        renderer.rows([(change.table, change.change, *change_cells(change, is_json)) for change in some])
    renderer.finish()


def _show_lines(console: Console, changes: Iterable[Change]) -> None:
    """A terminal gets only the first rows of each kind of change."""
    width = console.environment.width if console.is_for_a_person else None
    counts = Counter[str]()
    for change in changes:
        counts[change.change] += 1
        if width is None or counts[change.change] <= MAX_LISTED_ROWS:
            for line in row_lines([change], width):
                console.line(line)
    if width is not None and max(counts.values(), default=0) > MAX_LISTED_ROWS:
        hint = f"Only the first {MAX_LISTED_ROWS} rows of each kind are listed. A file or a pipe gets all rows."
        console.tell("hint", hint, shown=True)
