"""Read the records of csv, and of other text with a separator between its fields, for an import.

Python's csv decides what quotes mean. But it does not tell an empty field from a quoted one, which an import needs in
order to recognise NULL, and a text that only looks like a number. So this module finds that out by itself:

    7,"Doe, Jane",,""    has the fields    '7', 'Doe, Jane', None, ''

A quote inside a field that does not begin with one is data, as in `5" nail`. A record is bad if text follows a closing
quote, because csv would drop those quotes, and may have joined several lines.

Records are read one by one, or by `take` as a Pack, which holds the fields of many rows for one INSERT. Where there are
no quotes, `take` only splits the lines, which is faster.
"""

import csv
import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from io import BytesIO, StringIO
from itertools import chain, islice, repeat
from typing import Any

from ....driver.bulk.pack import Pack
from ....errors import DataError, InterfaceError
from ....render.value_text import MarkedText
from ..marked_texts import is_like_a_blob, is_lookalike
from . import file_records
from .file_records import Readable, RecordsInLines, text_of

_APOSTROPHE_BEFORE_SIGN = re.compile(rb"'[^0-9A-Za-z]").search  # as before a formula, but not as in O'Neil

type Field = str | None
type Record = tuple[int, list[Field]]  # the line in which it begins, and its fields


@dataclass(eq=False)
class Separators:
    """The characters that divide a file into records and fields."""

    column: str
    row: str = "\n"
    quote: str = '"'  # around fields; "" for none
    has_blanks: bool = False  # blanks before a field do not belong to it

    @property
    def options(self) -> dict[str, Any]:
        """The same as arguments for Python's csv.reader."""
        quoting = {"quotechar": self.quote} if self.quote else {"quoting": csv.QUOTE_NONE}
        return {"delimiter": self.column, "skipinitialspace": self.has_blanks, **quoting}


CSV = Separators(",")
ASCII = Separators("\x1f", "\x1e", quote="")


class Misquoted(list["Field"]):
    """The fields of a bad record, with its `text` as it is in the file, and the `problem` with its quoting."""

    def __init__(self, fields: list[Field], text: str, problem: str) -> None:
        super().__init__(fields)
        self.text = text
        self.problem = problem


class DelimitedRecords(RecordsInLines):
    """Reads the records of csv and similar formats. Each is the line in which it begins, and its fields.

    Invalid UTF-8 becomes lone surrogates. Raises InterfaceError if a record is too long.

    `_lines` yields each line as bytes, and whether it had a line end. Blank lines are skipped unless `keeps_empty` is
    set.
    """

    def __init__(self, file: Readable, separators: Separators) -> None:
        super().__init__(file, separators.row.encode())
        self.has_nulls = False  # an empty field is None, unless it is quoted
        self._separators = separators
        self._column = separators.column.encode()
        self.quote = separators.quote.encode()
        self._is_ascii = separators.row != "\n"  # as in the format ASCII; then a carriage return is data
        self._record: list[str] = []  # the lines of the current record
        self._parts = 0  # unread parts of the last line, which carriage returns have divided (see _texts)
        self._is_over = False  # csv has asked for a line after the last one
        column, quote = re.escape(separators.column), re.escape(separators.quote or '"')
        blanks = " *" if separators.has_blanks else ""
        rest = f"[^{quote}]*(?:{quote}{quote}[^{quote}]*)*{quote}"  # of a quoted field
        field = f"{blanks}(?:{quote}{rest}|(?!{blanks}{quote})[^{column}]*)"
        self._well_quoted = re.compile(f"{field}(?:{column}{field})*").fullmatch
        self._blanks_behind_quotes = re.compile(rf"((?:^|{column}){blanks}{quote}{rest})(?: +(?={column}|\Z))?").sub
        self._opening_quotes = re.compile(f"{blanks}(?:({quote}){rest})?[^{column}]*{column}").findall  # of each field
        before = f"{column}\r " if separators.has_blanks else f"{column}\r"
        self._may_have_empty_quotes = re.compile(f"{quote}{quote}(?<![^{before}]..)(?!{quote})").search
        self._may_have_quoted_number = re.compile(f"{quote}[-+.0-9]").search
        csv.field_size_limit(file_records.MAX_RECORD_BYTES)
        self._fields = self._split() if self._is_ascii else csv.reader(self._texts(), **separators.options)

    def __next__(self) -> Record:
        first = self._lines.number
        while True:
            line = self._lines.number
            if self._parts:  # the record begins in the line that was read last
                line -= 1
            self._record.clear()
            try:
                fields: list[Field] = next(self._fields)  # type: ignore[arg-type]
            except (csv.Error, MemoryError) as error:
                raise InterfaceError(f"line {line}: {_reason_of(error)}") from None
            if self.skips_separators and not "".join(self._record).strip(f"{self._separators.column}\r\n"):
                continue
            # A blank line has no field, or a single one of blanks.
            if self._is_over or self.keeps_empty or len(fields) > 1 or (fields and str(fields[0]).strip()):
                break
        whole = "".join(self._record)
        text = whole.rstrip("\r\n")
        if len(text) == len(whole):
            self._unended = line
        if line > first and len(fields) == 1:
            self._set_apart.add(line)
        return self._checked(line, fields, text)

    def _checked(self, line: int, fields: list[Field], text: str) -> Record:
        """The record with these fields, which are Misquoted if its `text` shows a problem."""
        if self._is_over:  # csv reads beyond the last line only if a quote is still open
            opened = line + "".join(map(str, fields[:-1])).count("\n")
            problem = f"the file ends inside quotes that begin in line {opened}"
            return line, Misquoted(fields, text, f"{problem}, so this record includes the rest of the file")
        if self.doubts_backslashes and "\\" in text:
            problem = "the first backslash comes too late in the pipe to tell whether it is an escape"
            return line, Misquoted(fields, text, f"{problem} (if so, give `-f tsv`, and otherwise `--quote none`)")
        if self.quote and self._separators.quote in text and not self._well_quoted(text):
            return line, self._with_stray_quote(line, fields, text)
        return line, self._with_nulls(fields or [""], text)

    def _with_stray_quote(self, line: int, fields: list[Field], text: str) -> list[Field]:
        """The fields of a record in which something follows a closing quote. Blanks there are dropped."""
        trimmed = self._blanks_behind_quotes(r"\1", text)
        if self._well_quoted(trimmed):
            return self._with_nulls(list(next(csv.reader([trimmed], **self._separators.options))), trimmed)
        problem = "text follows a closing quote"
        if more := text.count("\n"):
            problem += f", so a stray quote seems to join the lines {line} to {line + more}"
        return Misquoted(fields, text, f"{problem} (a quote inside of quotes must be doubled)")

    def fields(self, record: Record) -> list[Field]:
        if isinstance(record[1], Misquoted):
            raise DataError(record[1].problem)
        return record[1]

    def _split(self) -> Iterator[list[str]]:
        """Yield the fields of each line in a file without quotes, whose separator of rows csv.reader does not know."""
        for line, _ in self._lines:
            yield text_of(line).split(self._separators.column)

    def _texts(self) -> Iterator[str]:
        """The lines for csv. A carriage return within a line ends a record, too, unless it is quoted."""
        for line, ended in self._lines:
            end = b"\n" if ended else b""
            parts = [line + end]
            if b"\r" in (body := line.rstrip(b"\r")):
                parts = body.splitlines(keepends=True)
                parts[-1] += line[len(body) :] + end
            self._parts = len(parts)
            for part in parts:
                self._parts -= 1
                text = text_of(part)
                self._record.append(text)
                yield text
        self._is_over = True

    def _with_nulls(self, fields: list[Field], text: str) -> list[Field]:
        """Replace empty fields by None, unless they are quoted. `text` has the fields as they are in the file."""
        fields = self._with_marks(fields, text) if self.marks_blobs and self.quote else fields
        if not self.has_nulls or all(fields):
            return fields
        if not (self.quote and self._may_have_empty_quotes(text)):
            return [field or None for field in fields]
        quotes = self._opening_quotes(text + self._separators.column)
        return [field or ("" if opening else None) for field, opening in zip(fields, quotes, strict=True)]

    def _with_marks(self, fields: list[Any], text: str) -> list[Field]:
        """Make a MarkedText of each quoted field that looks like a blob, or like a number if it `marks_numbers`."""
        has_blob = "\\" in text and f"{self._separators.quote}\\x" in text
        if not (has_blob or (self.marks_numbers and self._may_have_quoted_number(text))):
            return fields
        needs_mark = is_lookalike if self.marks_numbers else is_like_a_blob
        pairs = zip(fields, self._opening_quotes(text + self._separators.column), strict=True)
        return [MarkedText(field) if opening and needs_mark(field) else field for field, opening in pairs]

    def take(self, most: int, width: int) -> Pack | None:
        """Split up to `most` lines at once. Returns None if one of them is not an ordinary record of `width` fields.

        Nothing is consumed then, and the caller reads the records one by one.
        """
        lines = self._lines.peek(most)
        joined = self._column.join(lines)
        if not lines or self._parts or self._separators.has_blanks or self._has_exceptions(lines, joined, width):
            return None
        if self.quote and self.quote in joined:
            return self._take_quoted(lines, most, width)
        if b"\r" in joined and not self._is_ascii:
            lines = list(map(bytes.rstrip, lines, repeat(b"\r")))
            joined = self._column.join(lines)
            if b"\r" in joined:
                return None
        # Each line must have `width` fields. `map` and `count` check that without a loop in Python.
        if list(map(bytes.count, lines, repeat(self._column))).count(width - 1) < len(lines):
            return None
        if width == 1 and not self.keeps_empty and not all(map(bytes.strip, lines)):  # a blank line must be skipped
            return None
        text = text_of(joined)
        fields: list[Field] = text.split(self._separators.column)  # type: ignore[assignment]
        return self._pack(self._with_nulls(fields, text), width, len(lines))

    def _has_exceptions(self, lines: list[bytes], joined: bytes, width: int) -> bool:
        blank = self._column * (width - 1)
        has_blank_row = self.skips_separators and (blank in lines or blank + b"\r" in lines)
        return has_blank_row or (self.doubts_backslashes and b"\\" in joined)

    def _take_quoted(self, lines: list[bytes], most: int, width: int) -> Pack | None:
        """Do what `take` does, for lines with quotes, where a record may span several, and so need more."""
        text = text_of(b"\n".join([*lines, b""]))
        more = (text_of(line) + "\n" for line in islice(self._lines.rest(), len(lines), None))
        reader = csv.reader(chain(StringIO(text, newline="\n"), more), strict=True, **self._separators.options)
        try:
            rows = list(islice(reader, most))
        except csv.Error:  # malformed, or not complete yet
            return None
        if set(map(len, rows)) != {width} or (self.skips_separators and [""] * width in rows):
            return None
        fields: list[Field] = list(chain.from_iterable(rows))
        if self.marks_numbers or "\\" in text or reader.line_num > len(lines) or not all(fields):  # quotes may matter
            fields = self._with_nulls(fields, text_of(self._column.join(self._lines.peek(reader.line_num))))
        return self._pack(fields, width, reader.line_num)

    def _pack(self, fields: list[Field], width: int, lines: int) -> Pack:
        """Consume the `lines` that have these fields. If a record is needed later, they are read again, one by one."""
        # An empty line goes first, or a byte order mark at the beginning of a field would be dropped.
        text = self._separators.row.encode().join([b"", *self._lines.peek(lines), b""])
        before = self._lines.skip(lines) - 2
        self.took_plain_fields = b"\\" not in text and not _APOSTROPHE_BEFORE_SIGN(text)

        @cache
        def read_again() -> list[Record]:
            again = DelimitedRecords(BytesIO(text), self._separators)
            again.has_nulls, again.keeps_empty = self.has_nulls, True
            again.marks_blobs, again.marks_numbers = self.marks_blobs, self.marks_numbers
            again.skip_lines(1)
            return [(before + line, found) for line, found in again]

        return Pack(fields, width, lambda place: read_again()[place], len(text))


def _reason_of(error: csv.Error | MemoryError) -> str:
    if "limit" in str(error):  # csv.field_size_limit
        return "a field is too long, perhaps because a quote is not closed"
    return str(error) or "a field does not fit into memory"
