"""Decide which column each field of a file is for, and create the table if it is missing.

`dqshell import` does this once, before it loads the first row. Its option -H says that the first record is a header.

    the table   the user gives     the columns are
    exists      -H                 named by the first record
    exists      --columns          named by the option
    exists      neither            all of the table, unless the first record has their names
    is missing  --columns          created as the option names them
    is missing  -H, or neither     created as the first record names them

JSON has no header. The keys of each object name its columns, and a new table gets the keys of the first objects.
"""

from __future__ import annotations

import reprlib
from collections import defaultdict
from collections.abc import Iterator, Sequence
from copy import copy
from itertools import islice

from ....driver import Listener
from ....errors import DataError, InterfaceError
from ....output.console import Console
from ....output.progress import ProgressLine
from ....shell_command import shell_command
from ....sqltext.quoting import fold
from ....wording import plural
from ..marks import EXACT, HEADERLESS, has_mark
from .delimited import OpenFields
from .first_record import field_texts
from .json_records import parse
from .loading import FileLoader
from .plan import DETECTED, ImportPlan
from .reading import open_records
from .records import Record, Records
from .source import ImportSource
from .table import (
    ColumnTypes,
    TargetTable,
    check_column_count,
    column_names,
    column_types,
    create_table,
    is_number,
    is_number_with_comma,
    is_quantity,
)

Columns = list[tuple[str, str]]  # names and declared types

# The result of a choice. The first item has the columns for the fields, or is None if there is nothing to import. The
# second has the records that were read to make the choice, and must still be imported.
Chosen = tuple[Columns | None, list[Record]]

_IF_IT_IS_A_ROW = (
    "If that line is a row, drop the table and import again with `--columns NAME,...`. If it is the header, all is "
    "well, and -H avoids this warning."
)
_NAME_THEM = "Create the table first, or name its columns with `--columns NAME,...`."
_SAMPLE_OBJECTS = 1000  # objects whose keys become the first columns
_MAX_LISTED_COLUMNS = 20
_MAX_EXPLAINED_COLUMNS = 5


class ColumnChoice:
    """Chooses the columns for one import.

    In its methods, `known` has the columns of the table, or is None if the table is missing. `obstacles` has, for each
    new column that holds mostly numbers, a value such as 'n/a' or 007 that makes it TEXT all the same. A Record is a
    pair of its line number and its content.
    """

    def __init__(self, plan: ImportPlan, table: TargetTable, loader: FileLoader, console: Console) -> None:
        self.has_created_table = False  # the table was missing, and exists now
        self.has_found_header = False  # the first record names the columns, although the user has not said so
        self._plan = plan
        self._table = table
        self._loader = loader
        self._console = console
        # `plan.form` is the file's format. Opening the file changes it, so keep the original to open the file again.
        self._form_as_given = copy(plan.form)

    def with_header(self, records: Records, known: Columns | None, source: ImportSource) -> Chosen:
        """Choose the columns that the first record names, or in JSON the first objects.

        Without -H (`plan.header`), a text file comes here only if its table is missing. The user is then told that the
        first record was taken as the header.
        """
        first = next(records, None)
        if first is None:
            return None, []
        if self._plan.form.is_json:
            if known is not None:
                return known, [first]
            if source.total > 0:  # the size of a pipe is unknown, and counts as 0
                others = iter(records)
            else:  # do not wait for more from a pipe
                others = _at_hand(records)
            sample = [first, *islice(others, _SAMPLE_OBJECTS)]
            return self._create_for_objects(sample, source), sample
        names = field_texts(records.fields(first))
        while len(names) > 1 and not names[-1]:  # each line ends with a separator
            names.pop()
        if self._plan.header:
            return self._columns_named(known, names, source), []
        columns = self._create(names, source, by_record=True)
        if self._plan.form.header_warning:
            self._console.tell("warning", self._plan.form.header_warning, shown=True)
            self._console.tell("hint", _IF_IT_IS_A_ROW, shown=True)
        else:
            self._console.caveat(
                f"line {first[0]} was taken as the header, as if you had given -H, and was not imported"
            )
        return columns, []

    def without_header(self, records: Records, known: Columns | None, source: ImportSource) -> Chosen:
        """Choose the columns that the plan names, or all of the table, unless the first record has their names.

        The first record stays a row if `export` has marked the file as HEADERLESS (see ../marks.py).
        """
        if known is None or self._plan.columns or self._plan.form.is_json:
            return self._columns_named(known, self._plan.columns, source), []
        first = next(records, None)
        if first is None:
            return known, []
        if isinstance(first[1], OpenFields):  # a bad record, which is reported when it is loaded
            return known, [first]
        names = field_texts(records.fields(first))
        if has_mark(source.path, HEADERLESS):
            return known, [first]
        if not _are_columns(names, known):
            if not self._plan.skip:  # with --skip, this record is not imported, so a header does no harm
                self._check_for_header(first[0], names, known)
            return known, [first]
        self._console.caveat(
            "the first record names the columns, so it is taken as the header, as if you had given -H, and is not "
            "imported"
        )
        self.has_found_header = True
        return self._columns_named(known, names, source), []

    def _check_for_header(self, line: int, fields: Sequence[str], known: Columns) -> None:
        """Warn if the first record may be a header, because at least half of its fields are names of columns.

        An import that updates rows is refused instead, and one such field is enough for that.

        `meant` has, for each field, the columns that it may name. The advice suggests a value for --columns. For a
        field that names no column or several, it has `other`: the only column that is left over, or else a placeholder.
        """
        meant = _columns_like(fields, known)
        count = len(set(filter(None, meant)))
        if not count or (2 * count < len(fields) and not self._plan.updates):
            return
        unnamed = [name for name, _ in known if (name,) not in meant]
        other = unnamed[0] if len(unnamed) == 1 and len(fields) == len(known) else "COLUMN"
        names = ",".join(like[0] if len(like) == 1 else other for like in meant)
        problem = f"line {line} looks like a header, but does not match the columns of {self._table.shown}"
        if unknown := [field for field, like in zip(fields, meant, strict=True) if not like]:
            problem += f" (there is no column {reprlib.repr(unknown[0])})"
        options = (
            "these options, which skip the header and name the column for each field:\n  "
            f"{shell_command('--skip', '1', '--columns', names)}"
        )
        if self._plan.updates:  # it would overwrite rows from the wrong fields
            advice = f"If line {line} is data, name the columns with --columns. If it is a header, add {options}"
            raise InterfaceError(f"{problem}, so nothing was imported", advice=advice)
        warning = f"{problem}. dqshell treats the line as data, and fills the columns by position"
        self._console.tell("warning", warning, shown=True)
        self._console.tell(
            "hint",
            f"If line {line} is a header, check the rows that this import writes, and remove the wrong ones. Then "
            f"import again with {options}",
            shown=True,
        )

    def _columns_named(self, known: Columns | None, names: Sequence[str], source: ImportSource) -> Columns:
        """Return the columns with these names, or all columns if there are no names. Creates a missing table."""
        if known is None:
            return self._create(names, source)
        if not names:
            return known
        by_name = {fold(name): (name, kind) for name, kind in known}
        missing = [name for name in names if fold(name) not in by_name]
        if missing:
            raise InterfaceError(
                f"the table {self._table.shown} has no column {', '.join(map(repr, missing))}",
                advice=f"Its columns are: {', '.join(name for name, _ in known)}.",
            )
        folded = [fold(name) for name in names]
        if repeated := next((name for name in folded if folded.count(name) > 1), None):
            raise InterfaceError(f"the column {by_name[repeated][0]!r} is named more than once")
        return [by_name[name] for name in folded]

    def _create(self, names: Sequence[str], source: ImportSource, by_record: bool = False) -> Columns:
        """Create the table, and return its columns.

        `by_record` says that the names come from the first record, although -H was not given. The loader then creates
        the table, because its advice for resuming the import must skip that record.
        """
        check_column_count(len(names))
        names, _ = column_names(names)
        types, obstacles = self._types(names, source, has_header=by_record or self._plan.header)
        statement = create_table(self._table.sql, names, types)
        if by_record:
            self._loader.create_table(statement)
        else:
            self._table.session.run(statement)
        self.has_created_table = True
        columns = _describe_columns(names, types)
        is_detected = self._plan.types == DETECTED and not self._plan.named_types
        if is_detected and "TEXT" in types and not source.path:
            columns += (
                ". All columns are TEXT, because dqshell cannot look ahead in a pipe to detect types. For numbers, "
                "use `--types NAME=numeric`"
            )
        self._console.notice(f"the table {self._table.shown} was created, with {columns}")
        if obstacles:
            self._explain_texts({names[place]: value for place, value in sorted(obstacles.items())})
        elif is_detected and not set(types) <= {"TEXT", ""}:
            # `resuming` is None only for .import, which has no such option.
            how = "use" if self._loader.resuming else "use the import subcommand with"
            self._console.notice(f"the column types are guessed. To store numbers as text, {how} `--types text`")
        return list(zip(names, types, strict=True))

    def _explain_texts(self, obstacles: dict[str, str]) -> None:
        """Say why these columns of numbers are TEXT, in which max() and > give answers that few would expect."""
        sentences = []
        for name, value in islice(obstacles.items(), _MAX_EXPLAINED_COLUMNS):
            reason = "would change if stored as a number" if is_number(value) else "is not a number"
            if is_number_with_comma(value):
                reason = "has a comma"
            sentences.append(f"{name!r} is TEXT, because its value {reprlib.repr(value)} {reason}")
        notice = f"the column {'. The column '.join(sentences)}"
        if len(obstacles) > _MAX_EXPLAINED_COLUMNS:
            notice += f". {len(obstacles)} columns in all are TEXT for such reasons"
        # Each kind of obstacle has its own advice: numbers with commas, words such as 'n/a', and quantities such as
        # 12.50, of which a numeric column would change only the notation.
        words = [value for value in obstacles.values() if not (is_number(value) or is_number_with_comma(value))]
        has_commas = any(map(is_number_with_comma, obstacles.values()))
        if has_commas:
            notice += (
                ". To get numbers, write them in the file like 1234.5, without a comma. Then drop the table and "
                "import again"
            )
        if words:
            step = "also add" if has_commas else "drop the table and import again with"
            notice += f". If a value such as {reprlib.repr(words[0])} stands for NULL, {step} `--null VALUE`"
        if numeric := {name: "numeric" for name, value in obstacles.items() if is_quantity(value)}:
            types = ",".join(f"{name}={kind}" for name, kind in (self._plan.named_types | numeric).items())
            again = "import again" if self._loader.resuming else "use the import subcommand"
            notice += f". As TEXT, '9' is greater than '10'. For numbers, drop the table and {again} with:\n"
            notice += f"  {shell_command('--types', types)}"
        self._console.notice(notice)

    def _types(self, names: Sequence[str], source: ImportSource, has_header: bool) -> ColumnTypes:
        """Return the types for the columns of a new table. Raises InterfaceError if --types names another column."""
        plan = self._plan
        wanted = dict.fromkeys(map(fold, names), plan.types if plan.form.has_only_texts else DETECTED)
        for name, kind in plan.named_types.items():
            if fold(name) not in wanted:
                advice = f"Its columns are: {', '.join(names)}."
                raise InterfaceError(f"--types: the file has no column {name!r}", advice=advice)
            wanted[fold(name)] = kind
        if DETECTED not in wanted.values():
            return ColumnTypes([kind.upper() for kind in wanted.values()], {})
        types, obstacles = self._detect_types(len(names), source, has_header)
        for place, kind in enumerate(wanted.values()):
            if kind != DETECTED:
                types[place] = kind.upper()
                obstacles.pop(place, None)
        return ColumnTypes(types, obstacles)

    def _detect_types(self, width: int, source: ImportSource, has_header: bool) -> ColumnTypes:
        """Find the types of a new table's columns from all values, for which the file is read once in advance.

        With `has_gaps`, an empty text among numbers counts as a missing number. That is assumed if the program that
        wrote the file may write NULL and an empty text alike. It is not assumed if --null says how NULL is written, or
        if `export` has marked the file as EXACT.
        """
        plan = self._plan
        if not plan.form.has_only_texts:
            return ColumnTypes([""] * width, {})  # without a type, numbers stay numbers
        if not source.path:  # a pipe can be read only once
            return ColumnTypes(["TEXT"] * width, {})
        has_gaps = plan.form.has_gaps and plan.null is None and not has_mark(source.path, EXACT)
        known_width = 0 if has_header else width  # 0 means unknown
        with ImportSource.open(source.path) as again:
            records = open_records(
                again, self._form_as_given, known_width, names_columns=has_header, listener=Listener()
            )
            if has_header:
                next(records, None)
            for _ in range(plan.skip):
                next(records, None)
            progress = ProgressLine(self._console, f"{again.name.rpartition('/')[2]} (types)", "rows", again.total)
            try:
                return column_types(
                    records, width, plan.null, lambda count: progress.update(again.size, count), has_gaps
                )
            finally:
                progress.finish()

    def _create_for_objects(self, sample: Sequence[Record], source: ImportSource) -> Columns:
        """Create the table with columns named by the first objects. Keys that come later add more."""
        names: dict[str, str] = {}
        for _, content in sample:
            try:
                value = parse(content) if isinstance(content, str) else content
            except DataError:  # reported when the record is reached
                continue
            if isinstance(value, dict):
                names.update((fold(name), name) for name in value if fold(name) not in names)
            elif not names:
                raise InterfaceError(
                    f"there is no table {self._table.shown}, and the file's JSON arrays have no keys to name its "
                    "columns",
                    advice=_NAME_THEM,
                )
        if not names:
            raise InterfaceError(
                f"there is no table {self._table.shown}, and the file's first JSON object has no keys to name its "
                "columns",
                advice=_NAME_THEM,
            )
        self._loader.added = lambda name: self._console.notice(f"the column {name} was added to {self._table.shown}")
        return self._create(list(names.values()), source)


def _describe_columns(names: Sequence[str], types: Sequence[str]) -> str:
    """The columns of a new table, for a notice. Their types are shown only if some are for numbers."""
    if len(names) > _MAX_LISTED_COLUMNS:
        return f"{len(names)} columns"
    if not set(types) <= {"TEXT", ""}:
        names = [f"{name} {type}" for name, type in zip(names, types, strict=True)]
    else:
        names = list(map(repr, names))
    return f"the {plural(len(names), 'column')} {', '.join(names)}"


def _are_columns(names: Sequence[str], columns: Columns) -> bool:
    """Whether these are the names of distinct columns of the table, in any order, so that they are a header.

    They need not name all columns, because a record with too few fields cannot be a row anyway. But a single name
    counts only for a table with one column, because a line with one word may be the title of the file.
    """
    named = set(map(fold, names))
    known = {fold(name) for name, _ in columns}
    has_duplicates = len(named) < len(names)
    return not has_duplicates and (named == known or (len(named) > 1 and named < known))


def _columns_like(fields: Sequence[str], columns: Columns) -> list[tuple[str, ...]]:
    """For each field, the column that has this name, or else all that have its letters and digits."""
    exact = {fold(name): (name,) for name, _ in columns}
    similar = defaultdict(list)
    for name, _ in columns:
        similar[_bare(name)].append(name)
    return [exact.get(fold(field)) or tuple(similar[_bare(field)]) for field in fields]


def _bare(name: str) -> str:
    """Only the letters and digits of a name, so that a spreadsheet's "Last Name" equals last_name."""
    return "".join(filter(str.isalnum, fold(name))) or name


def _at_hand(records: Records) -> Iterator[Record]:
    """The records that are in memory."""
    while records.at_hand() > 0:
        yield from islice(records, 1)
