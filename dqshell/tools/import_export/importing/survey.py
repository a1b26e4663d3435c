"""Read a file before it is imported, and decide its form and its columns. This writes nothing.

Whatever is ambiguous is refused here, with the option that decides. A regular file is read to its end. So is a pipe for
a new table, which goes through a temporary file. Of any other pipe, only the beginning is known; a later record that
does not fit is a bad record.

    the table   the user gives     the columns are
    exists      -H                 named by the first record
    exists      --columns          named by the option
    exists      neither            all of the table, unless the first record has their names
    is missing  --columns          as the option names them
    is missing  -H, or neither     as the first record names them

JSON has no header. The keys of each object name its columns, and a new table gets the keys of all objects.
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from io import BytesIO
from itertools import islice

from ....driver import Listener
from ....errors import DataError, Error, InterfaceError
from ....output.console import Console
from ....render.formulas import unmarked
from ....sqltext.quoting import fold
from ....wording import counted
from ..marks import EXACT, HEADERLESS, has_mark
from . import header
from .backslashes import ONLY_SEPARATORS, Reader, Signs, choose_reader
from .column_types import choose_types
from .header import Sampled
from .json_records import JsonRecords, JsonValues, keys_in
from .plan import ImportPlan
from .records import BehindMargin, Readable, Records
from .separators import find_separators
from .sheet import SheetRecords, is_sheet
from .source import ImportSource, Text
from .table import TargetColumn, TargetTable, column_names

JSON_RECORDS = re.compile(rb'\s*(?:\[\s*\{|\{\s*")')  # the beginning of an object, or of an array of objects
_SAMPLE_RECORDS = 1000


@dataclass
class Layout:
    """The result of a survey.

    records       those that are to be imported
    columns       one for each field; none if the file has no records
    is_new        the table must be created with these columns
    found_header  the first record names the columns, although the user has not said so
    keys          those of the first JSON objects
    """

    records: Records
    columns: list[TargetColumn]
    is_new: bool
    found_header: bool = False
    keys: Sequence[str] = ()


class Survey:
    """Decides how one file goes into its table. It completes `plan.form`. Raises InterfaceError."""

    def __init__(self, plan: ImportPlan, table: TargetTable, source: ImportSource, console: Console) -> None:
        self._plan = plan
        self._form = plan.form
        self._table = table
        self._source = source
        self._console = console
        self._form.is_export = has_mark(source.path, EXACT)
        self._known = table.described(self._form.is_export)  # its columns; None if it is missing
        self._is_new = self._known is None
        self._existing = None if self._is_new else table
        self._names = [column.name for column in self._known or ()]
        self._needs_header = plan.header or (self._is_new and not plan.columns)
        self._width = 0 if self._needs_header else len(plan.columns or self._names)  # of a record, if that is known
        self._is_headerless = has_mark(source.path, HEADERLESS) and not plan.header

    def run(self) -> Layout:
        form, source = self._form, self._source
        if self._needs_header and self._is_headerless:
            raise InterfaceError(
                f"{source.name} was exported without a header, so line 1 is a row and cannot name the columns",
                advice="Name the columns with `--columns NAME,...` or export the file again with -H.",
            )
        if is_sheet(source, form):
            form.format = "xlsx"
            return self._of_sheet()
        if self._is_new and not source.total:
            source.keep(self._console)
        text = Text(source, form.encoding, self._console)
        self._detect_json(text.head)
        return self._of_json(text) if form.is_json else self._of_text(text)

    # Each kind of file.

    def _of_sheet(self) -> Layout:
        records = SheetRecords(self._source, self._form, self._console)
        sample = self._without_title([Sampled.of(*record) for record in records.first if record[1]])
        margin = 0 if records.is_ours else self._margin(sample)
        columns, has_header = self._columns_of(sample, margin)
        if sample and (has_header or not records.is_ours):  # our export may begin with rows of NULLs
            records.drop_above(sample[0].line + has_header)
        choose_types(columns, self._plan, self._existing, None, self._console)
        found_header = has_header and not self._plan.header
        return Layout(BehindMargin(records, margin) if margin else records, columns, self._is_new, found_header)

    def _of_text(self, text: Text) -> Layout:
        form, plan = self._form, self._plan
        separators = find_separators(text.head, form, self._width, self._is_new, self._console)
        signs = Signs(text, separators.column)
        reader = choose_reader(text, form, separators, signs)
        form.delimiter = separators.column
        form.is_like_list = separators.column == "|"
        form.has_gaps = form.format == "tsv" or _quotes_needlessly(text.head, separators.column)
        whole_sample = self._sample(reader, text.head)
        sample = self._without_title(whole_sample)
        margin = self._margin(sample)
        columns, has_header = self._columns_of(sample, margin)
        if sample and (has_header or sample[0] is not whole_sample[0]):
            form.skip_lines = sample[0].line - 1

        skips = bool(sample) and self._skips_separators(signs)
        doubts = separators.column == "\t" and form.quote is None and not signs.has_backslash  # in the rest of a pipe

        def open_records(file: Readable) -> Records:
            records = reader(file)
            records.skips_separators, records.doubts_backslashes = skips, doubts
            records.skip_lines(form.skip_lines)
            if has_header:
                next(records, None)
            records.keeps_empty = len(columns) == 1  # then every line is a value
            return BehindMargin(records, margin) if margin else records

        @contextmanager
        def surveyed() -> Iterator[Records]:
            with text.surveyed("numbers") as file:
                yield open_records(file)

        may_have_commas = signs.has_comma_number or separators.column == ";"
        looks_ahead = self._is_new or (may_have_commas and not form.is_export)
        choose_types(columns, plan, self._existing, surveyed if looks_ahead else None, self._console)
        found_header = has_header and not plan.header
        return Layout(open_records(text.whole()), columns, self._is_new, found_header=found_header)

    def _skips_separators(self, signs: Signs) -> bool:
        """Whether a line such as `,,` is blank. In an export, in a pipe, and with --null, it is a row of NULLs."""
        form = self._form
        skips = ONLY_SEPARATORS in signs and self._source.is_regular and form.has_nulls and not form.is_export
        if skips:
            self._console.caveat("lines that have only separators are left out, like blank lines")
        return skips

    def _of_json(self, text: Text) -> Layout:
        def open_records(file: Readable, listener: Listener) -> Records:
            if self._form.format == "jsonl":
                return JsonRecords(file)
            return JsonValues(file, set(map(fold, self._names)), listener, self._form.sheet)

        keys: list[str] | None = []
        if self._is_new and not self._plan.columns:
            with text.surveyed("keys") as file:
                keys = keys_in(open_records(file, Listener()))
            if keys == []:
                raise InterfaceError(
                    f"there is no table {self._table.shown}, and the file's records have no keys to name its columns",
                    advice="Create the table first, or name its columns with `--columns NAME,...`.",
                )
        else:
            text.check()
        if self._plan.on_conflict:
            with text.surveyed("keys") as file, suppress(Error):  # the head of a pipe may end inside a record
                keys = keys_in(islice(open_records(file, Listener()), _SAMPLE_RECORDS))
        names = keys if self._is_new and not self._plan.columns else self._plan.columns
        columns = [] if names is None else self._columns(names)
        choose_types(columns, self._plan, self._existing, None, self._console)
        return Layout(open_records(text.whole(), self._console), columns, self._is_new, keys=keys or ())

    def _detect_json(self, head: bytes) -> None:
        """Correct the format if the file is JSON, or another kind of JSON than its name or the user has said."""
        form, source = self._form, self._source
        if form.is_guessed and form.format == "csv" and JSON_RECORDS.match(head):
            # A single line is read as json if it is the whole file, or has records under a key, as from a web service.
            may_be_all = source.offset == source.total or re.search(rb'"\s*:\s*\[\s*\{', head)
            form.format = "json" if may_be_all and b"\n" not in head.strip() else "jsonl"
            self._console.notice(f"the file is read as JSON, as with `-f {form.format}`")
        # An array of objects, or a value that goes on in the next line.
        if form.format == "jsonl" and re.match(rb"\s*(?:\[\s*\{|[\[{][ \t\r]*(?:\n|\Z))", head):
            form.format = "json"

    # The first records.

    def _sample(self, reader: Reader, head: bytes) -> list[Sampled]:
        """The first records that are not blank. Their fields are taken as they come, even if the record is bad."""
        records = reader(BytesIO(head))
        records.skip_lines(self._form.skip_lines)
        sample = []
        for line, content in islice(records, _SAMPLE_RECORDS + head.count(b"\n#")):  # comments do not count
            with suppress(DataError):
                fields = content if isinstance(content, list) else records.fields((line, content))
                sample.append(Sampled.of(line, fields))
        return [record for record in sample if any(record.fields)]

    def _without_title(self, sample: list[Sampled]) -> list[Sampled]:
        if self._form.is_export:
            return sample
        count = header.count_above_table(sample, self._names, self._needs_header)
        if count:
            above = counted(sample[count].line - 1, "line")
            self._console.caveat(f"the table begins in line {sample[count].line}, so dqshell leaves out {above}")
        return sample[count:]

    def _margin(self, sample: Sequence[Sampled]) -> int:
        """The number of blank columns left of the table, apart from those that a file without a header needs.

        So with values in the third and fourth column, the margin is 2 for a table of 2 columns, but 1 for one of 3.
        """
        if not sample or (len(sample) == 1 and self._form.has_only_texts):
            return 0
        margin = min(next((place for place, field in enumerate(fields) if field), 0) for _, fields in sample)
        margin = max(min(margin, max(len(record.names) for record in sample) - self._width), 0)
        if margin:
            self._console.notice(f"the data begin in column {margin + 1}, so the empty columns before it are ignored")
        return margin

    def _columns_of(self, sample: Sequence[Sampled], margin: int) -> tuple[list[TargetColumn], bool]:
        """The columns for the fields, by the table at the top; and whether the file has a header."""
        plan = self._plan
        if not sample and self._needs_header:
            return [], False
        if not sample or plan.columns or self._is_headerless:
            return self._columns(plan.columns), False
        sample = [Sampled(line, fields[margin:]) for line, fields in sample]
        names = sample[0].names
        if self._form.has_only_texts:
            names = list(map(unmarked, names))
        if plan.header:
            return self._columns(names), True
        if self._is_new:
            header.refuse_row_as_header(sample)
        elif not header.columns_named(names, self._names):
            if not plan.skip:  # with --skip, this record is not imported, so a header does no harm
                header.refuse_header_as_row(sample[0], self._names, self._table.shown, plan.updates)
            return self._columns(()), False
        self._console.caveat(
            f"line {sample[0].line} is taken as the header, as if you had given -H, and is not imported"
        )
        return self._columns(names), True

    def _columns(self, names: Sequence[str]) -> list[TargetColumn]:
        """The columns with these names, or all columns if there are no names. Those of a new table get no type yet."""
        if self._known is None:
            return [TargetColumn(name, "") for name in column_names(names)[0]]
        if not names:
            return self._known
        meant = header.columns_like(names, self._names)
        if missing := [name for name, column in zip(names, meant, strict=True) if column is None]:
            raise InterfaceError(
                f"the table {self._table.shown} has no column {', '.join(map(repr, missing))}",
                advice=f"Its columns are: {', '.join(self._names)}.",
            )
        if repeated := next((name for name in meant if meant.count(name) > 1), None):
            raise InterfaceError(f"the column {repeated!r} is named more than once")
        by_name = {column.name: column for column in self._known}
        return [by_name[str(name)] for name in meant]


def _quotes_needlessly(head: bytes, column: str) -> bool:
    """Whether a plain word or number is in quotes. Programs that quote everything write a missing value as "", too."""
    separator = re.escape(column.encode())
    return re.search(rb'(?m)(?:^|%b)"[A-Za-z0-9]+"(?:%b|\r?$)' % (separator, separator), head) is not None
