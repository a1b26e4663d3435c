r"""Read text with backslash escapes, one record a line, as PostgreSQL's COPY and MySQL's INTO OUTFILE write it.

`\N` is NULL; `\t \n \r \\` are escapes; a separator or line end behind a backslash belongs to the field. Up to three
octal digits are the code of a character. But MySQL writes a zero byte as `\0`, whatever digits follow.

So `\012` is a line end for PostgreSQL, but a zero byte followed by 12 for MySQL. backslashes.py chooses MySQL's meaning
if the file has an escape that only MySQL writes.
"""

from __future__ import annotations

import re
from itertools import repeat

from ....driver.bulk.pack import JoinedPack, Pack
from ....errors import DataError
from .records import Readable, RecordsInLines, text_of

Record = tuple[int, str]  # the line in which it begins, and its text

_END = b"\\."  # a line that PostgreSQL writes behind the last record
_ESCAPE = re.compile(r"\\([0-7]{1,3}|.)", re.DOTALL)
_MYSQL_ESCAPE = re.compile(r"\\(0|[0-7]{1,3}|.)", re.DOTALL)
WITHOUT_ESCAPES = "`--quote '\"'`, which applies the rules of standard CSV, where a backslash is no escape"

_ESCAPED = {"b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}


class EscapedRecords(RecordsInLines):
    """Reads the records of such a file. Each is the line in which it begins, and its text with the escapes.

    `column` is the separator between two fields. Blank lines are skipped, unless `keeps_empty` is set.
    """

    def __init__(self, file: Readable, column: str = "\t", is_mysql: bool = False) -> None:
        super().__init__(file)
        self._column = column.encode()
        end = re.escape(column)
        self._field = re.compile(rf"([^\\{end}]*(?:\\.[^\\{end}]*)*){end}", re.DOTALL)
        self._escape = _MYSQL_ESCAPE if is_mysql else _ESCAPE

    def __next__(self) -> Record:
        while True:
            number = self._lines.number
            line, ended = next(self._lines)
            line = line.removesuffix(b"\r")
            while ended and _ends_with_escape(line):
                following, ended = next(self._lines, (b"", False))
                line += b"\n" + following.removesuffix(b"\r")
            if _ends_with_escape(line):  # the file ends with a backslash, so double it to keep it as data
                line += b"\\"
            if line == _END:
                continue
            if self.keeps_empty or line.strip(b" "):
                return number, text_of(line)

    def fields(self, record: Record) -> list[str | None]:
        return self._split(record[1])

    def _split(self, text: str) -> list[str | None]:
        column = self._column.decode()
        if f"\\{column}" in text:  # only an escaped separator needs the slower pattern
            return list(map(self._value, self._field.findall(text + column)))
        fields: list[str | None] = text.split(column)  # type: ignore[assignment]
        if "\\" not in text:
            return fields
        return [field and self._value(field) for field in fields]

    def _value(self, field: str) -> str | None:
        if "\\" not in field:
            return field
        if field == "\\N":
            return None
        return self._escape.sub(_unescape, field)

    def take(self, most: int, width: int) -> Pack | None:
        """Split up to `most` lines at once, each into `width` fields. A Pack has the rows for one INSERT.

        If no line has an escape, the result is a JoinedPack, which keeps the lines as bytes. Returns None, and takes
        nothing, if a line needs special treatment: it is blank or the end mark, has an escaped separator or line end,
        has another number of fields, or has an invalid escape. The caller then reads the lines one by one.
        """
        lines = self._lines.peek(most)
        joined = self._column.join(lines)
        if b"\r" in joined:
            lines = [line.removesuffix(b"\r") for line in lines]
            joined = self._column.join(lines)
        if not lines or not (self.keeps_empty or all(map(bytes.strip, lines, repeat(b" ")))):
            return None
        if _END in joined and _END in lines:
            return None
        if b"\\" + self._column in joined + self._column:  # an escaped separator, or an escaped line end
            return None
        # Each line must have `width` fields. `map` and `count` check that without a loop in Python.
        if list(map(bytes.count, lines, repeat(self._column))).count(width - 1) < len(lines):
            return None
        try:
            fields = self._split(text_of(joined)) if b"\\" in joined else None
        except DataError:  # reading one by one finds the bad record
            return None
        first = self._lines.skip(len(lines))

        def record(place: int) -> Record:
            return first + place, text_of(lines[place])

        if fields is not None:
            return Pack(fields, width, record)
        return JoinedPack(joined, self._column, width, len(lines), record)


def _unescape(escape: re.Match[str]) -> str:
    """The character for one escape. A backslash before 8, 9 or a letter that has no meaning raises DataError."""
    code = escape[1]
    if code in "89" or (code.isalpha() and code not in _ESCAPED):
        raise DataError(
            f"\\{code} is not a valid escape (if the file's backslashes are ordinary text, use {WITHOUT_ESCAPES})"
        )
    if code[0] in "01234567":
        return chr(int(code, 8) & 0xFF)
    return _ESCAPED.get(code, code)


def _ends_with_escape(line: bytes) -> bool:
    """Whether the line ends with an odd number of backslashes, so that the line end behind it is escaped."""
    return line.endswith(b"\\") and (len(line) - len(line.rstrip(b"\\"))) % 2 == 1
