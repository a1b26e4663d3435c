r"""Find out from the whole of an imported text what its backslashes and quotes mean, and read it accordingly.

PostgreSQL's COPY, MySQL and `dqshell export` write escapes, such as \N for NULL and \t for a tab. In other files, a
backslash is data, and the wrong reading would put a tab into CORP\tom. So backslashes are escapes only if the user or
the file says so, and if each of them can be one:

    1,\N,a\,b               escapes, because of \N
    1,"say \"hi\" now"      csv whose quotes are escaped instead of doubled
    1,C:\temp               data
    1,\N,C:\Users           refused: it has signs of both
    1<tab>CORP\tom          refused: between tabs, both readings are usual

Between tabs, quotes may be data, too. The reading wins that leaves fewer records with a wrong number of fields.
"""

import re
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from itertools import repeat

from ....driver.bulk.pack import Pack
from ....errors import DataError, InterfaceError
from ....render.value_text import MarkedText
from .delimited_records import DelimitedRecords, Separators
from .file_records import Readable, Record, RecordsInLines, blocks, count_misfits, text_of
from .import_plan import FileForm
from .import_source import Text

type Reader = Callable[[Readable], RecordsInLines]

# Regular expressions for what may be in a file. < is the beginning of a field, > its end, and ~ the separator.
_QUOTE = rb'"(?<![^~\n]")'  # at the beginning of a field
_DOUBLED = _QUOTE + rb'(?:(?:[^"\t\n]*"")+[^"\t\n]*)?">'  # a quoted field that has doubled quotes, or is empty
_NEEDLESS = _QUOTE + rb'[^"\t\n,;]+">'  # quotes that no spreadsheet would have added
_ESCAPED = rb'<"[^"]*\\"(?!["\r\n~]|\Z)'  # a quoted field that has \" inside
ONLY_SEPARATORS = rb"\n~+\r?$"  # a whole line
_NULL = rb"\\(?<![^~\n]\\)N>"
_OF_COPY = rb"\\(?<![^~\n]\\)(?:(?:\\|134)x[0-9a-f]*>|\.\r?$)"  # a blob or its lookalike, or the last line
_PATH = rb'<"?[A-Za-z]:\\[^\\]'
# MySQL escapes a separator or line end by a backslash before it, and a zero byte by `\0` before any character.
_OF_MYSQL = rb"(?<!\\)(?:\\\\)*\\(?:~|\r?$|0[0-7]?(?![0-7]))"
# The escapes that programs write, outside and inside quotes.
_ESCAPES = rb'\\(?:[\\0\r\n,;|~bfnrtv]|\Z)|<\\(?:"|\xef\xbb\xbf|134x|[N.]>)'
_ESCAPES_IN_QUOTES = rb'\\(?:[\\0\r\n,;|~"\x27]|\Z)|<\\N>'
# What is replaced in a file with escaped quotes. It is read in pieces, which may begin or end in the middle of a line.
_REPLACED = rb"""\\[\\0\r\n,;|~"']"""
_REPLACED_NULL = rb"(?<![^\r\n~])\\N(?![^\r\n~])"
_PLAIN = {b'\\"': b'""', b"\\N": b"", b"\\0": b"\0"}  # any other escape just loses its backslash

_AS_DATA = "`--quote none`"

_END = b"\\."  # a line that PostgreSQL writes behind the last record
_ESCAPE = re.compile(r"\\([0-7]{1,3}|.)", re.DOTALL)
_MYSQL_ESCAPE = re.compile(r"\\(0|[0-7]{1,3}|.)", re.DOTALL)
_WITHOUT_ESCAPES = "`--quote '\"'`, which applies the rules of standard CSV, where a backslash is no escape"

_MARKED = ("\\134x", "\\05", "\\06", "\\07")  # how a text begins that `export` has marked (see ../marked_texts.py)
_CHARACTERS = {"b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}


class Signs:
    """What a text with this separator shows. It is read to its end, so that any fault in its encoding shows, too.

    has_comma_number     it may have a number with a comma
    has_data             a backslash cannot be an escape; `has_data_in_quotes` is the same for a file with quotes
    """

    def __init__(self, text: Text, column: str) -> None:
        self._column = column.encode()
        self._found: set[bytes] = set()
        self.has_backslash = self.has_data = self.has_data_in_quotes = self.has_comma_number = False
        comma_number = re.compile(
            rb'"[-+ ]*[0-9][0-9.\x27 \xc2\xa0\xe2\x80\xaf]*,[0-9]' if column == "," else rb",[0-9]"
        )
        of_quotes = [_QUOTE, _DOUBLED, _NEEDLESS] if column == "\t" else [_QUOTE]
        with text.surveyed("form") as file:
            for block, _ in blocks(file, b"\n"):
                self.has_comma_number = self.has_comma_number or comma_number.search(block) is not None
                self._look_for([ONLY_SEPARATORS], b"\n" + block)
                if b'"' in block:
                    self._look_for(of_quotes, block)
                if b"\\" in block:
                    self._look_at_backslashes(block)

    def __contains__(self, pattern: bytes) -> bool:
        return pattern in self._found

    def _look_for(self, patterns: list[bytes], block: bytes) -> None:
        self._found.update(one for one in patterns if one not in self and self._compile(one).search(block))

    def _look_at_backslashes(self, block: bytes) -> None:
        self.has_backslash = True
        lines = b"\n".join([line for line in block.split(b"\n") if b"\\" in line])  # the others only cost time
        self._look_for([_NULL, _OF_COPY, _PATH, _OF_MYSQL], lines)
        if b'\\"' in block:
            self._look_for([_ESCAPED], block)
        self.has_data = self.has_data or b"\\" in self._compile(_ESCAPES).sub(b"", lines)
        self.has_data_in_quotes = self.has_data_in_quotes or b"\\" in self._compile(_ESCAPES_IN_QUOTES).sub(b"", lines)

    def _compile(self, pattern: bytes) -> re.Pattern[bytes]:
        """Compile one of the patterns above, with its signs <, > and ~ spelled out."""
        pattern = re.sub(rb"(?<!\(\?)<", rb"(?:^|(?<=~))", pattern).replace(b">", rb"(?=~|\r?$)")
        return re.compile(pattern.replace(b"~", re.escape(self._column)), re.MULTILINE)


def choose_reader(text: Text, form: FileForm, separators: Separators, signs: Signs) -> Reader:
    """The reader for the records of a text. Sets `form.format` to csv or tsv. Raises InterfaceError."""
    is_like_tsv = form.format == "tsv" or separators.column == "\t"
    if form.is_export and not is_like_tsv:  # any backslash is data, and \N is in quotes
        return partial(_delimited, separators, form.has_nulls, b"")
    if form.quote is None and not _has_quoted_names(text.head, form, is_like_tsv):
        if _has_escapes(form, signs, is_like_tsv):
            form.format = "tsv"
            return partial(EscapedRecords, column=separators.column, is_mysql=_OF_MYSQL in signs or not is_like_tsv)
        if is_like_tsv and not separators.has_blanks and not _has_quotes(text, form, separators, signs):
            _refuse_doubtful_backslashes(form, signs)
            return partial(_delimited, replace(separators, quote=""), form.format == "csv" and form.has_nulls, b"")
    form.format = "csv"
    escapes = b"" if form.quote is not None else _escapes_in_quotes(form, signs)
    return partial(_delimited, separators, form.has_nulls, escapes.replace(b"~", re.escape(separators.column.encode())))


def _has_quoted_names(head: bytes, form: FileForm, is_like_tsv: bool) -> bool:
    """Whether each field of the first line of tsv, below any title, is in quotes. `export` never writes that."""
    lines = head.lstrip().split(b"\n")[form.skip_lines :] or [b""]
    first_line = next((line for line in lines if b"\t" in line), lines[0])
    names = first_line.rstrip(b"\r").split(b"\t")
    return is_like_tsv and all(len(name) > 1 and name[:1] == name[-1:] == b'"' for name in names)


def _has_escapes(form: FileForm, signs: Signs, is_like_tsv: bool) -> bool:
    """Whether the user or the file says that it has escapes in place of quotes, and nothing contradicts that."""
    if signs.has_data:
        return False
    if form.format == "tsv" and (form.is_export or not form.is_guessed):
        return signs.has_backslash or _QUOTE not in signs
    if _PATH in signs or (_QUOTE in signs and form.format != "tsv"):
        return False
    return _NULL in signs or (is_like_tsv and _OF_COPY in signs)


def _has_quotes(text: Text, form: FileForm, separators: Separators, signs: Signs) -> bool:
    """Whether the quotes in a file with tabs enclose its fields. Raises InterfaceError if they may or may not."""
    if _QUOTE not in signs or form.is_export:
        return False
    with_quotes, without = (_misfits(text, form, replace(separators, quote=quote)) for quote in ('"', ""))
    if with_quotes != without:
        return with_quotes < without
    if form.format == "csv" or _DOUBLED in signs:
        return True
    if form.is_guessed and _NEEDLESS not in signs and not with_quotes:
        raise InterfaceError(
            "dqshell cannot tell whether the quotes in this file enclose its fields, or belong to them",
            advice=f"If a spreadsheet has added them, give `--quote '\"'`. To keep them, give {_AS_DATA}.",
        )
    return False


def _misfits(text: Text, form: FileForm, separators: Separators) -> int:
    with text.surveyed("quotes") as file:
        records = DelimitedRecords(file, separators)
        records.skip_lines(form.skip_lines)
        return count_misfits(records)


def _refuse_doubtful_backslashes(form: FileForm, signs: Signs) -> None:
    """In a file with tabs and without quotes: raise InterfaceError unless the backslashes are certainly data."""
    if signs.has_backslash and not signs.has_data:
        raise InterfaceError(
            "dqshell cannot tell whether the backslashes in this file are data, or escapes such as \\n for a line end",
            advice="If they are escapes, as in exports of psql, mysql or dqshell, confirm that with `-f tsv`. If they "
            f"are ordinary characters, as in C:\\new, give {_AS_DATA}.",
        )
    _refuse_doubtful_null(form, signs)


def _refuse_doubtful_null(form: FileForm, signs: Signs) -> None:
    if _NULL in signs and form.has_nulls:  # with --null, the user has decided
        raise InterfaceError(
            "dqshell cannot tell whether \\N means NULL in this file, or is ordinary text like the file's other "
            "backslashes",
            advice=f"If \\N means NULL, add `--null '\\N'`. If it is ordinary text, add {_WITHOUT_ESCAPES}.",
        )


def _escapes_in_quotes(form: FileForm, signs: Signs) -> bytes:
    """The pattern of the escapes that must be replaced before the file is read as csv; b"" if there are none."""
    are_all_escapes = _QUOTE in signs and not (signs.has_data_in_quotes or _PATH in signs)
    if are_all_escapes and (_NULL in signs or _ESCAPED in signs):
        # \N becomes an empty field, which is NULL. It stays if --null decides which text is NULL.
        return _REPLACED + b"|" + _REPLACED_NULL if form.has_nulls else _REPLACED
    _refuse_doubtful_null(form, signs)
    return rb'\\"' if _ESCAPED in signs else b""  # the other backslashes are data


def _delimited(separators: Separators, has_nulls: bool, escapes: bytes, file: Readable) -> DelimitedRecords:
    records = DelimitedRecords(_Requoted(file, escapes) if escapes else file, separators)
    records.has_nulls = has_nulls
    return records


class _Requoted:
    """A csv file whose `escapes` are replaced, so that it has only doubled quotes."""

    def __init__(self, file: Readable, escapes: bytes) -> None:
        self._file = file
        self._replace = re.compile(escapes).sub

    def read(self, size: int) -> bytes:
        data = self._file.read(size)
        while data.endswith((b"\\", b"\\N")) and (more := self._file.read(1)):  # do not split an escape
            data += more
        return self._replace(lambda match: _PLAIN.get(match[0], match[0][1:]), data)


# The reader for a file with escapes in place of quotes.


class EscapedRecords(RecordsInLines):
    r"""Reads text with escapes, one record a line, as PostgreSQL's COPY and MySQL's INTO OUTFILE write it.

    Each record is the line in which it begins, and its text with the escapes. `\N` is NULL; `\t \n \r \\` are escapes;
    a separator or line end behind a backslash belongs to the field. Up to three octal digits are the code of a
    character. But MySQL writes a zero byte as `\0`, whatever digits follow. So `\012` is a line end, unless the file
    `is_mysql`, which shows in an escape that only MySQL writes.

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
            if not ended:
                self._unended = number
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
        return [self._value(field) if field and "\\" in field else field for field in fields]

    def _value(self, field: str) -> str | None:
        if "\\" not in field:
            return field
        if field == "\\N":
            return None
        text = self._escape.sub(_unescape, field)
        return MarkedText(text) if field.startswith(_MARKED) else text

    def take(self, most: int, width: int) -> Pack | None:
        """Split up to `most` lines at once, each into `width` fields. A Pack has the rows for one INSERT.

        Returns None, and takes nothing, if a line needs special treatment: it is blank or the end mark, has an escaped
        separator or line end, has another number of fields, or has an invalid escape. The caller then reads the lines
        one by one.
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
            fields = self._split(text_of(joined))
        except DataError:  # reading one by one finds the bad record
            return None
        first = self._lines.skip(len(lines))

        def record(place: int) -> Record:
            return first + place, text_of(lines[place])

        return Pack(fields, width, record, len(joined))


def _unescape(escape: re.Match[str]) -> str:
    """The character for one escape. A backslash before 8, 9 or a letter that has no meaning raises DataError."""
    code = escape[1]
    if code in "89" or (code.isalpha() and code not in _CHARACTERS):
        raise DataError(
            f"\\{code} is not a valid escape (if the file's backslashes are ordinary text, use {_WITHOUT_ESCAPES})"
        )
    if code[0] in "01234567":
        return chr(int(code, 8) & 0xFF)
    return _CHARACTERS.get(code, code)


def _ends_with_escape(line: bytes) -> bool:
    """Whether the line ends with an odd number of backslashes, so that the line end behind it is escaped."""
    return line.endswith(b"\\") and (len(line) - len(line.rstrip(b"\\"))) % 2 == 1
