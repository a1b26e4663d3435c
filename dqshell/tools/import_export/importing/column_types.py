"""Choose the types of a new table's columns, and for any column the style of its numbers (see numbers.py).

--types decides for a column, or for all of them:

    text            a new column is TEXT. An existing one gets the fields as they are, even if they are no numbers
    numeric         a new column is NUMERIC
    decimal-point   the same, and 1,234.5 is a number
    decimal-comma   the same, and 1.234,5 is a number
"""

import reprlib
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from itertools import islice

from ....errors import InterfaceError
from ....output.console import Console
from ....shell_command import shell_command
from ....sqltext.quoting import fold
from ....system.interrupts import raise_if_interrupted
from ....wording import listed
from ..lossy_values import named_columns
from .numbers import COMMA, PLAIN, POINT, ColumnNumbers, FileNumbers
from .plan import DETECTED, ImportPlan
from .records import Records, fields_in_bulk
from .table import TargetColumn, TargetTable

type Surveyed = Callable[
    [], AbstractContextManager[Records]
]  # opens the records, as far as they can be read in advance

_STYLES = {"decimal-point": POINT, "decimal-comma": COMMA}
_MAX_NAMED_COLUMNS = 5


def choose_types(
    columns: Sequence[TargetColumn],
    plan: ImportPlan,
    table: TargetTable | None,
    surveyed: Surveyed | None,
    console: Console,
) -> None:
    """Complete the columns of a `table`, which is None if it is new. Raises InterfaceError.

    Without `surveyed`, no value is looked at. So the columns of a new table for JSON or a spreadsheet get no type, and
    each value keeps its own.
    """
    is_new = table is None
    wanted = _wanted_types(columns, plan)
    undecided = {}
    for place, (column, kind) in enumerate(zip(columns, wanted, strict=True)):
        _obey(column, kind, is_new, plan.form.is_export)
        if kind in (DETECTED, "numeric") and (is_new or column.reads_numbers):
            undecided[place] = ColumnNumbers()
    if surveyed is None or not undecided:
        return
    detected = [place for place in undecided if is_new and wanted[place] == DETECTED]
    with surveyed() as records:
        has_nulls = _look_at_values(records, plan, len(columns), undecided, detected)
    if table is not None:
        undecided = {
            place: found for place, found in undecided.items() if not _has_commas(table, columns[place], found)
        }
    numeric = [numbers for place, numbers in undecided.items() if not (place in detected and numbers.is_text)]
    choice = _Choice(plan, numeric, has_nulls)
    for place, numbers in undecided.items():
        choose = choice.new_column if place in detected else choice.numeric_column
        choose(columns[place], numbers)
    choice.conclude([columns[place] for place in undecided], console)


def _obey(column: TargetColumn, wanted: str, is_new: bool, is_export: bool) -> None:
    column.style = _STYLES.get(wanted, PLAIN)
    column.is_as_written = wanted == "text"
    column.takes_texts = column.is_as_written or is_export
    if is_new and wanted != DETECTED:
        column.kind = "TEXT" if wanted == "text" else "NUMERIC"


def _has_commas(table: TargetTable, column: TargetColumn, numbers: ColumnNumbers) -> bool:
    """Whether a field such as 1,5 is a text that the column has, as in an edited export. It then shows no style."""
    if numbers.with_comma:
        column.own_texts = table.texts_in(column.name)
    return numbers.with_comma in (column.own_texts or ())


def _wanted_types(columns: Sequence[TargetColumn], plan: ImportPlan) -> list[str]:
    names = [column.name for column in columns]
    named = {fold(name): kind for name, kind in plan.named_types.items()}
    for name in plan.named_types:
        if names and fold(name) not in map(fold, names):
            advice = f"Its columns are: {', '.join(names)}."
            raise InterfaceError(f"--types: the file has no column {name!r}", advice=advice)
    usual = plan.usual_type if plan.form.has_only_texts else DETECTED
    return [named.get(fold(name), usual) for name in names]


def _look_at_values(
    records: Records, plan: ImportPlan, width: int, columns: dict[int, ColumnNumbers], detected: Sequence[int]
) -> bool:
    """Show the values to these `columns`. Returns whether a NULL was seen. A column is left once it must be TEXT."""
    if detected:  # a resumed import must look at all records, to choose the same styles again
        for _ in islice(records, plan.skip):
            pass
    left = dict(columns)
    has_nulls = False
    for fields in fields_in_bulk(records, width):
        raise_if_interrupted()
        has_nulls = has_nulls or None in fields
        for place, numbers in list(left.items()):
            numbers.see([field for field in fields[place::width] if field is not None and field != plan.null])
            if numbers.is_text and place in detected:
                del left[place]
        if not left:
            break
    return has_nulls


class _Choice:
    """Decides one column after another, and collects what is to be said, so that one message covers all of them."""

    def __init__(self, plan: ImportPlan, numeric: Sequence[ColumnNumbers], has_nulls: bool) -> None:
        self._plan = plan
        self._file = FileNumbers(numeric, plan.form.delimiter)
        # An empty text is a missing number, unless the file has another way to write that.
        self._has_gaps = plan.form.has_gaps and plan.null is None and not (has_nulls or plan.form.is_export)
        self._obstacles: list[str] = []  # why columns with numbers are TEXT
        self._doubts: list[str] = []
        self._ways: tuple[dict[str, str], dict[str, str]] = {}, {}  # two values for --types that end the doubts

    def new_column(self, column: TargetColumn, numbers: ColumnNumbers) -> None:
        styles = numbers.styles(self._file)
        reading = numbers.reading(styles[0] if styles else POINT)
        column.kind = "TEXT"
        if not numbers.has_numbers:
            return
        if reading.obstacle or (numbers.has_empty_text and not self._has_gaps):
            if not any(map(str.isdigit, reading.obstacle)) and numbers.begins_with_number:  # as with NA or n/a
                self._obstacles.append(f"{column.name!r} has {reprlib.repr(reading.obstacle)}")
        elif len(styles) > 1:
            self._doubt_style(column, numbers)
        elif reading.trailing_zero and len(reading.lengths) > 1:
            doubt = f"{reading.trailing_zero} in {column.name!r} is a number, or a text such as a version"
            self._doubt(column, doubt, "numeric", "text")
        elif styles == [COMMA] and self._file.has_decimal_points and reading.lengths != {2}:  # as prices have
            doubt = f"{numbers.with_comma} in {column.name!r} is a number, or a text such as a list"
            self._doubt(column, doubt, "decimal-comma", "text")
        else:
            column.style = styles[0]
            column.kind = "REAL" if reading.has_fractions else "INTEGER"
            if reading.has_fractions and reading.has_integers:
                column.kind = "NUMERIC"

    def numeric_column(self, column: TargetColumn, numbers: ColumnNumbers) -> None:
        """Choose only the style. A column without a type may mix styles, because it also takes texts."""
        styles = numbers.styles(self._file)
        if len(styles) == 1:
            column.style = styles[0]
        elif styles or not column.holds_numbers:
            self._doubt_style(column, numbers)

    def _doubt_style(self, column: TargetColumn, numbers: ColumnNumbers) -> None:
        doubt = f"{numbers.with_comma or numbers.with_point} in {column.name!r} has a decimal point or a decimal comma"
        self._doubt(column, doubt, *_STYLES)

    def _doubt(self, column: TargetColumn, doubt: str, *kinds: str) -> None:
        self._doubts.append(doubt)
        for way, kind in zip(self._ways, kinds, strict=True):
            way[column.name] = kind

    def conclude(self, columns: Sequence[TargetColumn], console: Console) -> None:
        """Raise InterfaceError if a column is in doubt. Otherwise, say what was decided that may surprise."""
        if self._doubts:
            ways = [",".join(map("=".join, (self._plan.named_types | way).items())) for way in self._ways]
            options = "".join(f"\n  {shell_command('--types', way)}" for way in ways)
            others = ", or a mixture of them. The other columns in it are in doubt, too" if self._doubts[1:] else ""
            if "text" not in self._ways[1].values():
                options += "\nTo keep the fields as they are written, choose the type `text` instead."
            raise InterfaceError(
                f"dqshell cannot tell whether {self._doubts[0]}, so nothing was imported",
                advice=f"Give `import` one of these options{others}:{options}",
            )
        if commas := [column.name for column in columns if column.style is COMMA]:
            console.notice(f"the numbers in the {named_columns(commas)} are read with a decimal comma")
        if self._obstacles:
            console.notice(
                "a column is TEXT unless all its values are numbers, and "
                f"{listed(self._obstacles, _MAX_NAMED_COLUMNS)}. If such a value stands for NULL, drop the table, and "
                "give that value to --null"
            )
