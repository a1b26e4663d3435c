r"""Find out whether the backslashes in an imported text file are escapes or data, and choose its reader accordingly.

PostgreSQL's COPY, MySQL and `dqshell export` write escapes, such as \N for NULL and \t for a tab. In other files, a
backslash is data, and the wrong reading would put a tab into C:\temp. So the beginning of the file, its `head`, is
searched for signs of either. For a file with commas:

    1,\N,a\,b               escapes, as MySQL writes them
    1,"say \"hi\" now"      csv whose quotes are escaped instead of doubled
    1,C:\temp               data
    1,\N,C:\Users           signs of both

If the two readings would differ and nothing decides, the file is refused, and the user must choose with an option.
reading.py is the caller. A `FileForm` has what the options and the file's name say about the format. `column` is always
the separator between fields.
"""

from __future__ import annotations

import re

from ....driver import Listener
from ....errors import InterfaceError
from .delimited import DelimitedRecords, Separators
from .dialect import FileForm
from .escaped import WITHOUT_ESCAPES, EscapedRecords
from .records import Readable
from .text import DecodedText

# Regular expressions for what may be in a file. < is the beginning of a field, > its end, and ~ the separator.
_QUOTE = rb'<"'
_DOUBLED = rb'<"(?:(?:[^"\t\n]*"")+[^"\t\n]*)?">'  # a quoted field that has doubled quotes, or is empty
_ESCAPED = rb'<"[^"]*\\"(?!["\r\n~]|\Z)'  # a quoted field that has \" inside
_NULL = rb"<\\N>"
_PATH = rb'<"?[A-Za-z]:\\[^\\]'
# The escapes that programs write, outside and inside quotes, except those of _LETTER.
_ESCAPES = rb'\\[\\0\r\n,;|~]|<\\(?:"|\xef\xbb\xbf|[N.]>)'
_ESCAPES_IN_QUOTES = rb'\\[\\0\r\n,;|~"]|<\\N>'
_LETTER = rb"\\[bfnrtv]"  # escapes that may also be data, as in C:\temp
# What is replaced in a file with escaped quotes. It is read in pieces, which may begin or end in the middle of a line.
_REPLACED = rb"""\\[\\0\r\n,;|~"']"""
_REPLACED_NULL = rb"(?<![^\r\n~])\\N(?![^\r\n~])"


def is_like_csv(head: bytes, form: FileForm) -> bool:
    r"""Whether a tsv file that begins with `head` has csv's quotes, or backslashes that are data.

    Raises InterfaceError if it can be read in two ways, as a path like C:\temp can. But if the user has named the
    format tsv, such a path is no reason to refuse the file.
    """
    first_line = head.lstrip().split(b"\n", form.skip_lines + 1)[: form.skip_lines + 1][-1]
    names = first_line.rstrip(b"\r").split(b"\t")
    if all(len(name) > 1 and name[:1] == name[-1:] == b'"' for name in names):  # `export` never quotes all names
        return True
    are_escapes = _are_escapes(head, b"\t", is_quoted=False)
    if are_escapes is not None:
        return not are_escapes
    if form.is_guessed and _has(_PATH, head, b"\t"):  # the format comes only from the file's name
        raise _uncertain()
    return _has(_DOUBLED, head, b"\t")


def open_delimited(
    text: DecodedText, separators: Separators, form: FileForm, name: str, listener: Listener
) -> DelimitedRecords | EscapedRecords:
    """The records of a file that is not tsv. Raises InterfaceError if it can be read in two ways."""
    file: Readable = text
    if form.quote is None and b"\\" in text.head:  # with --quote, the user has said that backslashes are data
        signs = _Signs(text.head, separators.column.encode())
        signs.check(form.has_nulls)
        if signs.is_from_mysql(name):
            listener.caveat("the file is read with MySQL's escapes, as with `-f tsv`, so \\N is NULL")
            form.format = "tsv"
            return EscapedRecords(text, separators.column, is_mysql=True)
        if signs.escapes_its_quotes():
            listener.caveat(
                'each \\" in a field is imported as ", without the backslash. To keep the backslashes, remove the '
                f"imported rows, and import again with {WITHOUT_ESCAPES}"
            )
            file = _Requoted(text, signs.escape_pattern(form.has_nulls))
    records = DelimitedRecords(file, separators)
    records.has_nulls = form.has_nulls
    return records


class _Signs:
    """What the beginning of a file tells about its backslashes."""

    def __init__(self, head: bytes, column: bytes) -> None:
        self._head = head
        self._column = column
        self._is_quoted = _has(_QUOTE, head, column)
        self._has_null = _has(_NULL, head, column)
        has_path = _has(_PATH, head, column)
        are_escapes = _are_escapes(head, column, self._is_quoted)
        # A path such as C:\temp shows that they are data, even if each of them could be an escape.
        self._are_escapes = are_escapes is True and not has_path
        self._are_uncertain = are_escapes is None and not has_path

    def check(self, has_nulls: bool) -> None:
        r"""Raise InterfaceError if the file can be read in two ways.

        That is so if it has \N although its other backslashes are data. It is also so if it has tabs and no quotes, and
        each of its backslashes may be data or an escape.

        `has_nulls` means that an empty field is NULL, because the user has not chosen a text for NULL with --null.
        """
        if self._has_null and has_nulls and not self._are_escapes:
            raise InterfaceError(
                "dqshell cannot tell whether \\N means NULL in this file, or is ordinary text like the file's other "
                "backslashes",
                advice=f"If \\N means NULL, add `--null '\\N'`. If it is ordinary text, add {WITHOUT_ESCAPES}.",
            )
        if not self._is_quoted and self._column == b"\t" and self._are_uncertain:
            raise _uncertain()

    def is_from_mysql(self, file_name: str) -> bool:
        """Whether it looks like the output of MySQL's INTO OUTFILE, which has escapes instead of quotes.

        The suffix .txt is a sign of that, because `mysqldump --tab` gives it to its files.
        """
        if self._is_quoted or not self._are_escapes:
            return False
        return self._has_null or self._column == b"\t" or file_name.lower().endswith(".txt")

    def escapes_its_quotes(self) -> bool:
        """Whether a quote inside quotes is written with a backslash, where csv would double it."""
        if not self._is_quoted:
            return False
        return _has(_ESCAPED, self._head, self._column) or (self._has_null and self._are_escapes)

    def escape_pattern(self, has_nulls: bool) -> bytes:
        """The escapes that must be replaced before such a file is read as csv."""
        if not self._are_escapes:  # the other backslashes are data, and stay
            return rb'\\"'
        # \N becomes an empty field, which is NULL. It stays if --null decides which text is NULL.
        pattern = _REPLACED + b"|" + _REPLACED_NULL if has_nulls else _REPLACED
        return pattern.replace(b"~", re.escape(self._column))


def _uncertain() -> InterfaceError:
    return InterfaceError(
        "dqshell cannot tell whether the backslashes in this file are data, or escapes such as \\n for a line end",
        advice="If they are escapes, as in exports of psql or mysql, confirm that with `-f tsv`. If they are ordinary "
        f"characters, as in C:\\new, add {WITHOUT_ESCAPES}.",
    )


def _has(pattern: bytes, head: bytes, column: bytes) -> bool:
    return _compile(pattern, column).search(head) is not None


def _compile(pattern: bytes, column: bytes) -> re.Pattern[bytes]:
    """Compile one of the patterns above, with its signs <, > and ~ spelled out for this separator."""
    pattern = pattern.replace(b"<", rb"(?:^|(?<=~))").replace(b">", rb"(?=~|\r?$)")
    return re.compile(pattern.replace(b"~", re.escape(column)), re.MULTILINE)


def _are_escapes(head: bytes, column: bytes, is_quoted: bool) -> bool | None:
    r"""Tell what the backslashes in the head are.

        True    all can be escapes, and at least one is a clear sign of that, such as \N
        False   at least one cannot be an escape
        None    nothing decides: there are no backslashes, or only those of _LETTER, such as \t

    In a file with quotes, those of _LETTER count as data, and so give False.
    """
    escapes = _ESCAPES_IN_QUOTES if is_quoted else _ESCAPES
    # The head may end in the middle of an escape.
    rest, count = _compile(escapes, column).subn(b"", head.removesuffix(b"\\"))
    if not is_quoted:
        rest = re.sub(_LETTER, b"", rest)  # these prove nothing, either way
    if b"\\" in rest:
        return False
    return True if count else None


class _Requoted:
    r"""A csv file whose escapes are replaced, so that it has only doubled quotes.

    The `head` alone has decided what counts as an `escape`. Any other backslash is data, as in a C:\temp further on.
    """

    def __init__(self, file: Readable, escape: bytes) -> None:
        self._file = file
        self._replace = re.compile(escape).sub

    def read(self, size: int) -> bytes:
        data = self._file.read(size)
        while data.endswith((b"\\", b"\\N")) and (more := self._file.read(1)):  # do not split an escape
            data += more
        return self._replace(lambda match: _PLAIN.get(match[0], match[0][1:]), data)


_PLAIN = {b'\\"': b'""', b"\\N": b"", b"\\0": b"\0"}  # any other escape just loses its backslash
