"""Show how two databases differ, as `diff` and the rehearsal of a script do: the schema first, and then the rows.

user_version: 3 -> 4
added column orders.remark: TEXT
dropped index orders_by_day
orders: 37 deleted, 111 changed
"""

from collections.abc import Iterator, Sequence

from ....commands.framework.result import CommandResult
from ....output.console import Console
from ....render.value_text import sanitize
from ..file_pair import TableDifference
from ..row_differences import RowCounts
from ..schema_differences import CHANGED, SchemaDifference
lazy from ...history.change_lines import shorten_pair

_COLUMNS = ("kind", "table", "name", "change", "old", "new", *RowCounts._fields, "reason")
_PARTS_OF_TABLES = ("column", "constraint", "order", "options")
_MIN_DEFINITION_CHARACTERS = 20


def summary(
    console: Console, schema: Sequence[SchemaDifference], tables: Sequence[TableDifference], in_full: bool = False
) -> CommandResult:
    """A line and a row for each difference. `in_full`: the lines have whole definitions."""
    no_counts = [None] * len(RowCounts._fields)
    rows: list[Sequence[object]] = [
        (one.kind, one.table or None, one.name or None, one.change, one.old, one.new, *no_counts, None)
        for one in schema
    ]
    for name, counts, reason in tables:
        change = CHANGED if counts else "not compared"
        rows.append(("rows", name, None, change, None, None, *(counts or no_counts), reason or None))
    lines = [*schema_lines(console, schema, in_full), *(sanitize(table_line(table)) for table in tables)]
    return CommandResult.table(_COLUMNS, rows, lines)


def schema_lines(console: Console, schema: Sequence[SchemaDifference], in_full: bool) -> Iterator[str]:
    width = console.environment.width if console.is_for_a_person else None
    for difference in schema:
        subject = _subject(difference)
        definitions = [_on_one_line(sql) for sql in (difference.old, difference.new) if sql is not None]
        if difference.kind == "setting":
            yield f"{difference.name}: {' -> '.join(definitions)}"
        elif in_full:
            yield subject
            for sign, sql in ("-", difference.old), ("+", difference.new):
                if sql is not None:
                    yield f"  {sign} {_on_one_line(sql)}"
        elif difference.kind in _PARTS_OF_TABLES and (difference.old or difference.new):
            room = None
            if width is not None:
                room = max((width - len(f"{subject}:  -> ")) // len(definitions), _MIN_DEFINITION_CHARACTERS)
            shown = shorten_pair(definitions[0], definitions[-1], room)
            yield f"{subject}: {' -> '.join(shown[: len(definitions)])}"
        else:
            yield subject


def _subject(difference: SchemaDifference) -> str:
    name = difference.name
    if difference.kind == "column":
        name = f"{difference.table}.{name}"
    elif difference.kind in _PARTS_OF_TABLES:
        name = f"of {difference.table}"
    elif difference.kind in ("index", "trigger"):
        name += f" on {difference.table}"
    return sanitize(f"{difference.change} {difference.kind} {name}")


def _on_one_line(sql: str) -> str:
    return sanitize(" ".join(line.strip() for line in sql.splitlines())) or "(none)"


def table_line(table: TableDifference) -> str:
    if table.counts is None:
        return f"{table.name}: not compared, because {table.reason}"
    counts = [f"{count:,} {change}" for change, count in table.counts._asdict().items() if count]
    return f"{table.name}: {', '.join(counts)}"
