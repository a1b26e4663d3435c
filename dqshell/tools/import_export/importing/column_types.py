"""Choose the types of a new table's columns, and for any column the style of its numbers (see numbers.py).

--types decides for a column, or for all of them:

    text            a new column is TEXT. An existing one gets the fields as they are, even if they are no numbers
    numeric         a new column is NUMERIC
    decimal-point   the same, and 1,234.5 is a number
    decimal-comma   the same, and 1.234,5 is a number
    blob            a new column is BLOB. In any column, hex digits are a blob (see blobs.py)

Without it, a column of an unedited export gets the types that it had.
"""

import re
import reprlib
from collections.abc import Sequence

from ....driver.quirks.typed_values import needs_fitting
from ....errors import InterfaceError
from ....output.console import Console
from ....render.value_text import MarkedText
from ....sqltext.quoting import fold
from ....wording import listed
from ..column_kinds import converts_nothing, takes_blobs
from ..lossy_values import named_columns
from ..marked_texts import is_like_a_blob
from .column_values import ColumnValues, Surveyed
from .import_plan import DETECTED, FileForm, ImportPlan
from .numbers import COMMA, PLAIN, POINT, ColumnNumbers, FileNumbers, Style
from .target_table import TargetColumn, TargetTable

_STYLES = {"decimal-point": POINT, "decimal-comma": COMMA}
# The type of a new column for the values of an export. Other mixtures get no type, so that each value keeps its own.
_KINDS: dict[frozenset[type], str] = {
    frozenset(): "TEXT",
    frozenset({str}): "TEXT",
    frozenset({str, bytes}): "TEXT",
    frozenset({bytes}): "BLOB",
    frozenset({int}): "INTEGER",
    frozenset({float}): "REAL",
    frozenset({int, float}): "NUMERIC",
}
_MAX_NAMED_COLUMNS = 5

# The words in the name of a column that tell what its numbers are.
_IDENTIFIERS = frozenset("version ver release revision firmware sku port cpus cpuset vlan".split())
_IDENTIFIERS_AT_THE_END = frozenset("build commit hash kernel tag section chapter id code serial list".split())
_QUANTITIES = frozenset(
    """
    price cost fee amount total count size rate share percent pct time duration ms second minute hour line call
    """.split()
)
_WORD = re.compile(r"[A-Z]{2,}s(?![a-z])|[A-Z]+(?![a-z])|[A-Z]?[a-z]+")  # also in pythonVersion and allowedCPUs


def choose_types(
    columns: Sequence[TargetColumn],
    plan: ImportPlan,
    table: TargetTable | None,
    surveyed: Surveyed | None,
    sample: Sequence[Sequence[str]],
    console: Console,
) -> None:
    """Complete the columns of a `table`, which is None if it is new. Raises InterfaceError.

    Without `surveyed`, no value is looked at. So the columns of a new table for JSON or a spreadsheet get no type, and
    each value keeps its own. `sample` has the fields of the first rows.
    """
    is_new, form = table is None, plan.form
    wanted = _wanted_types(columns, plan)
    has_types = len(form.stored_types) == len(columns) and not form.is_json
    is_like_export = form.has_only_texts and (form.is_export or _has_marks(sample))
    undecided = {}
    for place, (column, kind) in enumerate(zip(columns, wanted, strict=True)):
        _obey(column, kind, is_new, form)
        if _is_open(kind, is_new):
            if has_types:
                _follow_export(column, form.stored_types[place], is_new, form)
                continue
            if is_new:
                _follow_first_fields(column, sample, place, form)
            elif column.is_empty:
                column.holds_numbers = column.keeps_notation = is_like_export
        if kind in (DETECTED, "numeric") and (is_new or column.reads_numbers):
            undecided[place] = ColumnNumbers()
    if surveyed is not None and undecided:
        detected = [place for place in undecided if is_new and wanted[place] == DETECTED]
        values = ColumnValues(plan, len(columns), undecided, detected)
        values.read(surveyed)
        _Choice(plan, values.has_nulls, detected).choose(columns, undecided, table, console)


def _is_open(wanted: str, is_new: bool) -> bool:
    """Whether --types leaves it to the file if a column gets numbers."""
    return wanted == DETECTED or (wanted == "blob" and not is_new)


def _has_marks(sample: Sequence[Sequence[str]]) -> bool:
    """Whether the file marks texts that look like numbers or blobs, so that a number without a mark is a number."""
    return any(isinstance(field, MarkedText) for row in sample for field in row)


def _obey(column: TargetColumn, wanted: str, is_new: bool, form: FileForm) -> None:
    column.style = _STYLES.get(wanted, PLAIN)
    column.is_as_written = wanted == "text"
    column.takes_texts = column.is_as_written or form.is_export
    if is_new and wanted != DETECTED:
        column.kind = {"text": "TEXT", "blob": "BLOB"}.get(wanted, "NUMERIC")
    if wanted == "numeric" or wanted in _STYLES:
        column.holds_numbers |= column.is_empty
    if takes_blobs(column.kind, form.is_json):
        column.reads_blobs = True
    elif not (column.is_as_written or needs_fitting(column.kind)):
        column.reads_blobs = True if wanted == "blob" or form.stored_types else None


def _follow_export(column: TargetColumn, types: set[type], is_new: bool, form: FileForm) -> None:
    """Let a column get back the values of an unedited export, which had these `types`."""
    if is_new and form.has_only_texts:
        column.kind = _KINDS.get(frozenset(types), "")
    column.holds_numbers = column.keeps_notation = converts_nothing(column.kind) and bool(types & {int, float})


def _follow_first_fields(column: TargetColumn, sample: Sequence[Sequence[str]], place: int, form: FileForm) -> None:
    """Decide whether a new column may have blobs, and whether something suggests that it has identifiers or lists."""
    fields = [row[place] for row in sample if len(row) > place and row[place]]
    if column.reads_blobs is None and not (fields and all(map(is_like_a_blob, fields))):
        column.reads_blobs = False  # among other texts, hex digits are a text
    is_quoted = bool(fields) and all(isinstance(field, MarkedText) for field in fields)
    is_quoted = is_quoted and not _names_a_quantity(column.name)
    column.may_be_identifier = form.is_export or is_quoted or _names_an_identifier(column.name)


def _names_a_quantity(name: str) -> bool:
    return not _QUANTITIES.isdisjoint(_words(name))


def _names_an_identifier(name: str) -> bool:
    """Whether a column's name suggests an identifier or a list, whose numbers must not lose their notation.

    python_version   yes, so 3.10 is not 3.1
    release_price    no: it is a quantity, although it has the word "release"
    code_coverage    no, because a word with many meanings counts only at the end
    report           no, because only whole words count
    """
    last = "".join(_WORD.findall(re.sub(r"(?i)(no|number)\W*$", "", name))[-1:])  # as in build_number
    return bool(_IDENTIFIERS & _words(name) or _IDENTIFIERS_AT_THE_END & _words(last)) and not _names_a_quantity(name)


def _words(name: str) -> set[str]:
    """The words of a name in small letters, each also without a last s."""
    words = [word.lower() for word in _WORD.findall(name)]
    return {*words, *(word.removesuffix("s") for word in words)}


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


class _Choice:
    """Decides one column after another, and collects what is to be said, so that one message covers all of them.

    `detected` has the positions of the new columns that need a type.
    """

    def __init__(self, plan: ImportPlan, has_nulls: bool, detected: Sequence[int]) -> None:
        self._plan = plan
        self._detected = detected
        # An empty text is a missing number, unless the file has another way to write that.
        self._has_gaps = plan.form.has_gaps and plan.null is None and not (has_nulls or plan.form.is_export)
        self._file = FileNumbers((), None)  # `choose` finds out
        self._obstacles: list[str] = []  # why columns with numbers are TEXT
        self._doubts: list[str] = []
        self._kept: list[str] = []  # the columns that are TEXT because their numbers may be identifiers
        self._ways: tuple[dict[str, str], dict[str, str]] = {}, {}  # two values for --types that end the doubts

    def choose(
        self,
        columns: Sequence[TargetColumn],
        found: dict[int, ColumnNumbers],
        table: TargetTable | None,
        console: Console,
    ) -> None:
        """Complete the columns in which these numbers were `found`. Raises InterfaceError."""
        for place, numbers in list(found.items()):
            is_kept = columns[place].may_be_identifier and (numbers.with_comma or numbers.reading(POINT).rewritten)
            if is_kept:
                columns[place].kind = "TEXT"
                self._kept += [] if numbers.is_text or self._plan.form.is_export else [columns[place].name]
            if is_kept or (table is not None and _has_commas(table, columns[place], numbers)):
                del found[place]  # it shows nothing about the notation of the others
        numeric = [numbers for place, numbers in found.items() if not (place in self._detected and numbers.is_text)]
        self._file = FileNumbers(numeric, self._plan.form.delimiter)
        for place, numbers in found.items():
            if place in self._detected:
                self._new_column(columns[place], numbers)
            else:
                self._numeric_column(columns[place], numbers)
        self._conclude([columns[place] for place in found], console)

    def _new_column(self, column: TargetColumn, numbers: ColumnNumbers) -> None:
        styles = numbers.styles(self._file)
        reading = numbers.reading(styles[0] if styles else POINT)
        column.kind = "TEXT"
        if not numbers.has_numbers:
            return
        if self._has_codes(column, numbers, styles):
            self._kept += [] if numbers.is_text else [column.name]
        elif reading.obstacle or (numbers.has_empty_text and not self._has_gaps):
            if not any(map(str.isdigit, reading.obstacle)) and numbers.begins_with_number:  # as with NA or n/a
                self._obstacles.append(f"{column.name!r} has {reprlib.repr(reading.obstacle)}")
        elif len(styles) > 1:
            self._doubt_style(column, numbers)
        elif not _names_a_quantity(column.name) and (version := numbers.possible_version()):
            doubt = f"{version} in {column.name!r} is a number, or a text such as a version"
            self._doubt(column, doubt, "numeric", "text")
        elif styles == [COMMA] and self._file.has_decimal_points and reading.lengths != {2}:  # as prices have
            doubt = f"{numbers.with_comma} in {column.name!r} is a number, or a text such as a list"
            self._doubt(column, doubt, "decimal-comma", "text")
        else:
            column.style, column.lost_notation = styles[0], reading.lost_notation
            column.kind = "REAL" if reading.has_fractions or reading.like_a_hash else "INTEGER"
            if reading.has_fractions and reading.has_integers:
                column.kind = "NUMERIC"

    def _has_codes(self, column: TargetColumn, numbers: ColumnNumbers, styles: Sequence[Style]) -> bool:
        """Whether a new column must be TEXT although all its values may be numbers."""
        readings = list(map(numbers.reading, styles))
        if any(reading.like_a_hash and reading.has_integers and not reading.has_fractions for reading in readings):
            return True
        # An export writes both 2 and 2.0 if the column has both numbers.
        is_identifier = column.may_be_identifier and not self._plan.form.is_export
        return is_identifier and any(reading.lost_notation for reading in readings)

    def _numeric_column(self, column: TargetColumn, numbers: ColumnNumbers) -> None:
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

    def _conclude(self, columns: Sequence[TargetColumn], console: Console) -> None:
        """Raise InterfaceError if a column is in doubt. Otherwise, say what was decided that may surprise."""
        if self._doubts:
            options = "".join(f"\n  {self._plan.types_option(way)}" for way in self._ways)
            others = ", or a mixture of them. The other columns in it are in doubt, too" if self._doubts[1:] else ""
            if "text" not in self._ways[1].values():
                options += "\nTo keep the fields as they are written, choose the type `text` instead."
            raise InterfaceError(
                f"dqshell cannot tell whether {self._doubts[0]}, so nothing was imported",
                advice=f"Give `import` one of these options{others}:{options}",
            )
        if commas := [column.name for column in columns if column.style is COMMA]:
            console.notice(f"the numbers in the {named_columns(commas)} are read with a decimal comma")
        if self._kept:
            option = self._plan.types_option({self._kept[0]: "numeric"})
            console.notice(
                f"the numbers in the {named_columns(self._kept)} may be versions, codes or lists, so they are stored "
                f"as texts. For numbers, drop the table, and give `{option}`"
            )
        if self._obstacles:
            console.notice(
                "a column is TEXT unless all its values are numbers, and "
                f"{listed(self._obstacles, _MAX_NAMED_COLUMNS)}. If such a value stands for NULL, drop the table, and "
                "give that value to --null"
            )
