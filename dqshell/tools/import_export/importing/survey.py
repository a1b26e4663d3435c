"""Read a file before it is imported, and decide its form and its columns. This writes nothing.

Whatever is ambiguous is refused here, with the option that decides. A regular file is read to its end. So is a pipe for
a new table, which goes through a temporary file. A record of a wrong shape in them stops the import here (shapes.py).
Of any other pipe, only the beginning is known; a later record that does not fit is a bad record.

    the table   the user gives     the columns are
    exists      -H                 named by the first record
    exists      --columns          named by the option
    exists      neither            all of the table, unless the first record has their names
    is missing  --columns          as the option names them
    is missing  -H, or neither     as the first record names them

JSON has no header. The keys of each object name its columns, and a new table gets the keys of all objects.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from io import BytesIO
from itertools import islice

from ....driver import Listener
from ....errors import DataError, Error, InterfaceError
from ....output.console import Console
from ....render.formulas import unmarked
from ....sqltext.quoting import fold
from ....wording import counted, plural
from ..marks import EXACT, HEADERLESS, has_mark, types_of
from . import header_row
from .backslashes import ONLY_SEPARATORS, Reader, Signs, choose_reader
from .blobs import settle_blobs
from .column_types import choose_types
from .delimited_records import Separators
from .file_records import BehindMargin, Readable, Record, Records, fields_in_bulk
from .header_row import Sampled
from .import_plan import ImportPlan
from .import_source import ImportSource, Text
from .json_records import JsonRecords, JsonValues, keys_in
from .row_maker import RowMaker
from .separators import find_separators, quotes_needlessly
from .shapes import WrongShape, columns_with_blobs, is_regular, rehearsed
from .target_table import TargetColumn, TargetTable, column_names
from .workbooks import SheetRecords, is_sheet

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
        self._form.stored_types = types_of(source.path)
        self._known = table.described()  # its columns; None if it is missing
        self._is_new = self._known is None
        self._existing = None if self._is_new else table
        self._names = [column.name for column in self._known or ()]
        self._needs_header = plan.header or (self._is_new and not plan.columns)
        self._width = 0 if self._needs_header else len(plan.columns or self._names)  # of a record, if that is known
        self._stops = plan.stops and (self._is_new or source.is_regular)  # at a bad record, before the first row
        self._is_headerless = has_mark(source.path, HEADERLESS) and not plan.header

    def run(self) -> Layout:
        form, source = self._form, self._source
        if self._needs_header and self._is_headerless:
            raise InterfaceError(
                f"{source.name} was exported without a header, so line 1 is a row and cannot name the columns",
                advice="Name the columns with `--columns NAME,...` or export the file again with -H.",
            )
        layout = self._of_sheet() if is_sheet(source, form) else self._of_json_or_text()
        if self._is_new and not layout.columns:
            raise InterfaceError(
                f"{source.name} has no records, so the table {self._table.shown} was not created",
                advice="Check the program that has written the file. If you want an empty table, use CREATE TABLE.",
            )
        return layout

    # Each kind of file.

    def _of_json_or_text(self) -> Layout:
        form, source = self._form, self._source
        if self._is_new and not source.total:
            source.keep(self._console)
        text = Text(source, form.encoding, self._console)
        self._detect_json(text.head)
        return self._of_json(text) if form.is_json else self._of_text(text)

    def _of_sheet(self) -> Layout:
        self._form.format = "xlsx"
        sheet = SheetRecords(self._source, self._form, self._console)
        width = max((len(fields) for _, fields in sheet.first), default=0) if self._is_new else 0
        filled = [(line, [*fields, *[None] * (width - len(fields))]) for line, fields in sheet.first if fields]
        sample = self._without_title([Sampled.of(*record) for record in filled])
        margin = 0 if sheet.is_ours else self._margin(sample)
        named = max((len(record.names) for record in sample), default=0) - margin
        columns, has_header = self._columns_of(sample, margin, named)
        first = sheet.first
        if sample and (has_header or not sheet.is_ours):  # our export may begin with rows of NULLs
            sheet.drop_above(sample[0].line + has_header)
            first = [record for record in first if record[0] >= sample[0].line + has_header]
        rows = [record.fields[margin:] for record in sample[has_header:]]
        choose_types(columns, self._plan, self._existing, None, rows, self._console)
        records = BehindMargin(sheet, margin) if margin else sheet
        layout = Layout(records, columns, self._is_new, has_header and not self._plan.header)
        self._rehearse(layout, first)
        return layout

    def _of_text(self, text: Text) -> Layout:
        form, plan = self._form, self._plan
        separators = find_separators(text.head, form, self._width, self._is_new, self._console)
        signs = Signs(text, separators.column)
        reader = choose_reader(text, form, separators, signs)
        form.delimiter = separators.column
        form.is_like_list = separators.column == "|"
        form.has_marked_texts = bool(form.stored_types) or not quotes_needlessly(text.head, separators.column)
        form.has_gaps = form.format == "tsv" or not form.has_marked_texts
        whole_sample = self._sample(reader, text.head)
        sample = self._without_title(whole_sample)
        margin = self._margin(sample)
        columns, has_header = self._columns_of(sample, margin, self._filled_width(text, reader, sample) - margin)
        if sample and (has_header or sample[0] is not whole_sample[0]):
            form.skip_lines = sample[0].line - 1

        skips = bool(sample) and self._skips_separators(signs)
        doubts = separators.column == "\t" and form.quote is None and not signs.has_backslash  # in the rest of a pipe

        def open_records(file: Readable) -> Records:
            records = reader(file)
            records.skips_separators, records.doubts_backslashes = skips, doubts
            records.marks_blobs = form.has_marked_texts
            records.marks_numbers = any(column.holds_numbers for column in columns)
            records.skip_lines(form.skip_lines)
            if has_header:
                next(records, None)
            records.keeps_empty = len(columns) == 1  # then every line is a value
            return BehindMargin(records, margin) if margin else records

        @contextmanager
        def surveyed(purpose: str = "numbers") -> Iterator[Records]:
            with text.surveyed(purpose) as file:
                yield open_records(file)

        may_have_commas = signs.has_comma_number or separators.column == ";"
        looks_ahead = self._is_new or (may_have_commas and not form.is_export)
        rows = [record.fields[margin:] for record in sample[has_header:]]
        choose_types(columns, plan, self._existing, surveyed if looks_ahead else None, rows, self._console)
        found_header = has_header and not plan.header
        separators = replace(separators, quote=reader(BytesIO()).quote.decode())
        if not self._is_regular(text, separators, columns, sample, margin):
            with surveyed("shape") as records:
                self._rehearse(Layout(records, columns, self._is_new, found_header))
        return Layout(open_records(text.whole()), columns, self._is_new, found_header)

    def _filled_width(self, text: Text, reader: Reader, sample: Sequence[Sampled]) -> int:
        """How many fields of a new table's header have a name, or a value below them in any record."""
        if not (self._is_new and sample):
            return 0
        most = len(sample[0].fields)
        width = min(max(len(record.names) for record in sample), most)
        if width < most:
            with text.surveyed("columns") as file:
                records = reader(file)
                records.skip_lines(sample[0].line)
                rows = RowMaker(records, [TargetColumn("", "")] * most, self._form, is_new=True)
                for fields in fields_in_bulk(records, most, partial(rehearsed, rows, False)):
                    width = max([width, *(place + 1 for place in range(width, most) if any(fields[place::most]))])
        return width

    def _is_regular(
        self, text: Text, separators: Separators, columns: list[TargetColumn], sample: Sequence[Sampled], margin: int
    ) -> bool:
        """Whether the records need no rehearsal."""
        if not sample or self._form.stored_types:
            return True
        if margin:
            return False
        extra = len(sample[-1].fields) - len(columns)
        with text.surveyed("shape") as file:
            return is_regular(file, separators, columns, self._form.skip_lines, extra, self._form.has_marked_texts)

    def _rehearse(self, layout: Layout, first: Iterable[Record] | None = None) -> None:
        """Check the shape of all records, or only of the `first` ones, and decide where they have blobs."""
        plan = self._plan
        rows = RowMaker(layout.records, layout.columns, self._form, plan.null, is_new=self._is_new)
        fields_of = partial(rehearsed, rows, self._stops)
        skipped = max(plan.skip - (layout.found_header and not self._is_new), 0)  # as in file_import.py
        if first is None:
            rows.skip(skipped)
            batches = fields_in_bulk(layout.records, rows.width, fields_of)
        else:
            batches = map(fields_of, islice(first, skipped, None))
        settle_blobs(columns_with_blobs(batches, layout.columns), self._existing, plan)
        if rows.padded:
            self._form.has_short_rows = True
            have = plural(rows.padded, "has", "have")
            self._console.caveat(f"{counted(rows.padded, 'row')} {have} too few fields, so the last columns get NULL")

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

        def stop(line: int, reason: str) -> None:
            if self._stops and not self._plan.skip:
                raise WrongShape(line, reason)

        names: Sequence[str] | None = self._plan.columns
        if self._is_new and not names:
            with text.surveyed("keys") as file:
                names = keys_in(open_records(file, Listener()), stop)
            if names == []:
                raise InterfaceError(
                    f"there is no table {self._table.shown}, and the file's records have no keys to name its columns",
                    advice="Create the table first, or name its columns with `--columns NAME,...`.",
                )
        else:
            text.check()
        keys: list[str] | None = []
        if self._plan.on_conflict:
            with text.surveyed("keys") as file, suppress(Error):  # the head of a pipe may end inside a record
                keys = keys_in(islice(open_records(file, Listener()), _SAMPLE_RECORDS))
        first: list[Record] = []
        with suppress(Error, UnicodeDecodeError):
            first += open_records(BytesIO(text.head), Listener())
        columns = [] if names is None or (self._is_new and text.is_all and not first) else self._columns(names)
        choose_types(columns, self._plan, self._existing, None, (), self._console)
        self._rehearse(Layout(Records(), columns, self._is_new), first if text.is_all else first[:-1])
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
        records.marks_blobs = records.marks_numbers = self._form.has_marked_texts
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
        count = header_row.count_above_table(sample, self._names, self._needs_header)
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

    def _columns_of(self, sample: Sequence[Sampled], margin: int, width: int) -> tuple[list[TargetColumn], bool]:
        """The columns for the fields, by the table at the top; and whether the file has a header.

        A new table gets at least `width` columns, even if the last ones have no name.
        """
        plan = self._plan
        if not sample and (self._needs_header or (self._is_new and not self._is_headerless)):
            return [], False
        if not sample or plan.columns or self._is_headerless:
            return self._columns(plan.columns), False
        sample = [Sampled(line, fields[margin:]) for line, fields in sample]
        names = sample[0].fields[: max(len(sample[0].names), width if self._is_new else 0)]
        if self._form.has_only_texts:
            names = list(map(unmarked, names))
        if plan.header:
            return self._columns(names), True
        if self._is_new:
            header_row.refuse_row_as_header(sample)
        elif not header_row.columns_named(names, self._names):
            if not plan.skip:  # with --skip, this record is not imported, so a header does no harm
                header_row.refuse_header_as_row(sample[0], self._names, self._table.shown, plan.updates)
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
        meant = header_row.columns_like(names, self._names)
        if missing := [name for name, column in zip(names, meant, strict=True) if column is None]:
            raise InterfaceError(
                f"the table {self._table.shown} has no column {', '.join(map(repr, missing))}",
                advice=f"Its columns are: {', '.join(self._names)}.",
            )
        if repeated := next((name for name in meant if meant.count(name) > 1), None):
            raise InterfaceError(f"the column {repeated!r} is named more than once")
        by_name = {column.name: column for column in self._known}
        return [by_name[str(name)] for name in meant]
