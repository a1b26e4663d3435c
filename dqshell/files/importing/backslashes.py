r"""Find out what the backslashes in a text file are: escapes, as PostgreSQL's COPY, MySQL and `export` write them, or
data, as in C:\Users."""

from __future__ import annotations

import re

from ...errors import InterfaceError
from .delimited import DelimitedRecords, Separators
from .dialect import Form
from .escaped import EscapedRecords
from .records import Readable, Tell
from .text import Text

# What may be in a file. < is the beginning of a field, > its end, and ~ the separator.
_QUOTE = rb'<"'
_DOUBLED = rb'<"(?:(?:[^"\t\n]*"")+[^"\t\n]*)?">'  # a quote inside quotes is doubled, or nothing is inside, ...
_ESCAPED = rb'<"[^"]*\\"(?!["\r\n~]|\Z)'  # ... or escaped
_NULL = rb"<\\N>"
_PATH = rb'<"?[A-Za-z]:\\[^\\]'
# What programs write, apart from letters such as \n, which may also be data.
_ESCAPES = rb'\\[\\0\r\n,;|~]|<\\(?:"|\xef\xbb\xbf|[N.]>)'
_ESCAPES_IN_QUOTES = rb'\\[\\0\r\n,;|~"]|<\\N>'
_LETTER = rb"\\[bfnrtv]"


def is_like_csv(head: bytes, form: Form) -> bool:
    """Whether a tsv file that begins with `head` has csv's quotes, or backslashes that are data. Raises InterfaceError
    if it can be read in two ways."""
    first = head.lstrip().split(b"\n", form.skip_lines + 1)[: form.skip_lines + 1][-1]
    names = first.rstrip(b"\r").split(b"\t")
    if all(len(name) > 1 and name[:1] == name[-1:] == b'"' for name in names):  # `export` never does that
        return True
    are_escapes = _are_escapes(head, b"\t", is_quoted=False)
    if are_escapes is None and form.is_guessed and _has(_PATH, head, b"\t"):
        raise _uncertain()
    return are_escapes is False or (are_escapes is None and _has(_DOUBLED, head, b"\t"))


def open_delimited(
    text: Text, separators: Separators, form: Form, name: str, tell: Tell
) -> DelimitedRecords | EscapedRecords:
    """The records of a file that is not tsv. Raises InterfaceError if it can be read in two ways."""
    file: Readable = text
    head, column = text.head, separators.column.encode()
    if form.quote is None and b"\\" in head:
        is_quoted = _has(_QUOTE, head, column)
        are_escapes = _are_escapes(head, column, is_quoted)
        has_null = _has(_NULL, head, column)
        is_path = _has(_PATH, head, column)
        if has_null and form.has_nulls and (is_path or not are_escapes):
            raise InterfaceError(
                r"\N seems to be NULL, but other backslashes are data",
                advice=r"""To read \N as NULL, use --null '\N'; as text, --quote '"'.""",
            )
        if not is_quoted and column == b"\t" and are_escapes is None and not is_path:
            raise _uncertain()
        are_escapes = are_escapes is True and not is_path
        if not is_quoted and are_escapes and (has_null or column == b"\t" or name.lower().endswith(".txt")):
            tell("the fields have MySQL's escapes, and \\N is NULL (-f tsv)")
            form.format = "tsv"
            return EscapedRecords(text, separators.column, is_mysql=True)
        if is_quoted and (_has(_ESCAPED, head, column) or (has_null and are_escapes)):
            tell('quotes inside fields are escaped as \\" (--quote)')
            file = _Requoted(text, (rb"\\." if form.has_nulls else rb"\\[^N]") if are_escapes else rb'\\"')
    records = DelimitedRecords(file, separators)
    records.has_nulls = form.has_nulls
    return records


def _uncertain() -> InterfaceError:
    return InterfaceError(
        r"backslashes may be data, or escapes such as \n for a line end",
        advice="""To read them as data, use --quote '"'; as escapes, -f tsv.""",
    )


def _has(pattern: bytes, head: bytes, column: bytes) -> bool:
    return _compiled(pattern, column).search(head) is not None


def _compiled(pattern: bytes, column: bytes) -> re.Pattern[bytes]:
    pattern = pattern.replace(b"<", rb"(?:^|(?<=~))").replace(b">", rb"(?=~|\r?$)")
    return re.compile(pattern.replace(b"~", re.escape(column)), re.MULTILINE)


def _are_escapes(head: bytes, column: bytes, is_quoted: bool) -> bool | None:
    """Whether all backslashes are escapes. None if that is uncertain, or if there are none."""
    known = _compiled(_ESCAPES_IN_QUOTES if is_quoted else _ESCAPES, column)
    rest, count = known.subn(b"", head.removesuffix(b"\\"))
    if b"\\" in (rest if is_quoted else re.sub(_LETTER, b"", rest)):
        return False
    return True if count else None


class _Requoted:
    """A csv file whose escapes are replaced, so that it has only doubled quotes."""

    def __init__(self, file: Readable, escape: bytes) -> None:
        self._file = file
        self._replace = re.compile(escape, re.DOTALL).sub

    def read(self, size: int) -> bytes:
        data = self._file.read(size)
        while data.endswith(b"\\") and (more := self._file.read(1)):
            data += more
        return self._replace(lambda found: _PLAIN.get(found[0], found[0][1:]), data)


_PLAIN = {b'\\"': b'""', b"\\N": b"", b"\\0": b"\0"}
