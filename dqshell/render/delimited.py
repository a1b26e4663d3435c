r"""Write one row per line, with separators: list (also for `.mode tabs`), csv, ascii, tcl and tsv. And html.

    list   1|Ada L.|
    csv    1,"Ada L.",
    tcl    "1" "Ada L." ""
    tsv    1<tab>Ada L.<tab>\N

These show the row (1, "Ada L.", NULL). Each class overrides the hooks of `Renderer` (renderer.py), which convert a
column of values at a time.

With the setting `lossless`, as in `export`, the file is meant to be read back. csv and tsv then quote or escape more,
so that a reader which guesses the format from the content guesses right.
"""

from collections.abc import Sequence

from .format_settings import Settings
from .formulas import marked_for_programs, marked_for_spreadsheets
from .renderer import Page, Renderer, Write
from .value_text import MIN_ROUNDED_INTEGER, escaped


class List(Renderer):
    """list, ascii: nothing is quoted.

    Programs guess the format of a `lossless` file by its first row, or by all rows if there is only one column. So in
    those rows, the subclasses quote or escape any character that suggests another format. For example, csv quotes a|b
    there. `_is_first` and `_has_one_column` tell the subclasses when this applies.
    """

    is_reusable = True

    def __init__(self, settings: Settings, write: Write) -> None:
        super().__init__(settings, write)
        self._separator = settings.separator
        self._row_separator = settings.row_separator

    @property
    def is_seamless(self) -> bool:
        return not (self._settings.headers or self._settings.lossless)

    @property
    def _is_first(self) -> bool:
        """Whether the first row of a `lossless` file is being written."""
        return self._settings.lossless and not self._started

    @property
    def _has_one_column(self) -> bool:
        """Whether a `lossless` file has only one column, so that a reader guesses its format from all rows."""
        return self._settings.lossless and len(self._names) == 1

    def rows(self, page: Page) -> None:
        if self._is_first:  # the first row has stricter rules, so it is a page of its own
            super().rows(page[:1])
            page = page[1:]
        super().rows(page)

    def _head(self) -> str:
        if not self._settings.headers:
            return ""
        return self._separator.join(self._texts(self._names)) + self._row_separator

    def _page(self, page: Page) -> str:
        if len(page) == 1:
            convert = self._convert
            return self._separator.join([convert[type(cell)]((cell,))[0] for cell in page[0]]) + self._row_separator
        rows = map(self._separator.join, zip(*self._cells(page), strict=True))
        return self._row_separator.join(rows) + self._row_separator

    def _integers(self, column: Sequence[int]) -> Sequence[str]:
        """With `big_integers_as_text`, an apostrophe keeps a spreadsheet from rounding a long number."""
        if self._settings.big_integers_as_text:
            return [str(value) if abs(value) < MIN_ROUNDED_INTEGER else f"'{value}" for value in column]
        return list(map(repr, column))

    def _texts(self, column: Sequence[str]) -> Sequence[str]:
        return super()._texts(self._marked(column))

    def _marked(self, column: Sequence[str]) -> Sequence[str]:
        if self._settings.formulas == "text":
            return marked_for_spreadsheets(column)
        return marked_for_programs(column) if self._settings.formulas == "pipe" else column


def _encoded(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


class Csv(List):
    """csv as in sqlite3. Quotes empty cells, and cells that contain a blank, a quote, a control character, a non-ASCII
    character or the separator. NULL is never quoted, but the text \\N is, which means NULL to others."""

    _has_blob_literals = False

    def __init__(self, settings: Settings, write: Write) -> None:
        super().__init__(settings, write)
        # If the separator may occur in a number, numbers must be quoted, too.
        if not set(settings.separator).isdisjoint(_IN_NUMBERS) or not settings.separator:
            self._convert[int] = lambda column: self._quoted(self._integers(column))
            self._convert[float] = lambda column: self._quoted(self._reals(column))

    def _texts(self, column: Sequence[str]) -> Sequence[str]:
        texts = self._quoted(self._marked(column))
        if (self._is_first or self._has_one_column) and _may_mislead("".join(texts)):
            return [text if text[0] == '"' or not _may_mislead(text) else f'"{text}"' for text in texts]
        return texts

    def _marked_texts(self, column: Sequence[str]) -> Sequence[str]:
        return ('"' + '"\0"'.join(column) + '"').split("\0")

    def _quoted(self, column: Sequence[str]) -> Sequence[str]:
        separator = self._separator
        together = "\0".join(column)
        # What remains of each cell without its plain characters. That is much faster than a search in each cell.
        rests = _encoded(together).translate(None, _PLAIN).split(b"\0")
        if len(rests) > len(column):  # a text ends at its first NUL
            return self._quoted([cell.partition("\0")[0] for cell in column])
        if all(column) and not any(rests) and separator not in together and "\\N" not in together:
            return column
        if '"' in together:
            column = together.replace('"', '""').split("\0")
        return [
            f'"{cell}"' if rest or not cell or separator in cell or cell == "\\N" else cell
            for cell, rest in zip(column, rests, strict=True)
        ]


_PLAIN = bytes(code for code in range(0x21, 0x7F) if code not in b"\"'")  # printable ASCII, but no blank or quote
_IN_NUMBERS = "0123456789abcdef+-.nul\\x"  # the characters that may occur in numbers and blobs


def _may_mislead(text: str) -> bool:
    """Whether the text has a separator of another format, or a character that begins JSON."""
    return ";" in text or "|" in text or "[" in text or "{" in text


class Tcl(List):
    """tcl: every cell in double quotes, escaped as in C, so that only printable ASCII remains.

    A text ends at its first NUL, as in list and csv. `_texts` cuts it, because `Renderer` would miss an escaped NUL.
    """

    _sanitizes = False  # the escapes leave no control character for a terminal

    def _blobs(self, column: Sequence[bytes]) -> Sequence[str]:
        return super()._blobs(column) if self._settings.blobs else list(map(c_literal, column))

    def _texts(self, column: Sequence[str]) -> Sequence[str]:
        together = "".join(column)
        if together.isascii() and together.isprintable() and '"' not in together and "\\" not in together:
            return [f'"{cell}"' for cell in column]
        return [c_literal(_encoded(cell.partition("\0")[0])) for cell in column]

    def _integers(self, column: Sequence[int]) -> Sequence[str]:
        return [f'"{value}"' for value in column]

    def _reals(self, column: Sequence[float]) -> Sequence[str]:
        return [f'"{text}"' for text in super()._reals(column)]

    def _nulls(self, column: Sequence[None]) -> Sequence[str]:
        return self._texts(super()._nulls(column))


def c_literal(data: bytes) -> str:
    """The bytes as a string in C, with only printable ASCII."""
    return '"' + data.decode("latin-1").translate(_C_ESCAPES) + '"'


_C_ESCAPES = {code: f"\\{code:03o}" for code in (*range(32), *range(127, 256))}
_C_ESCAPES |= {ord(char): "\\" + escape for char, escape in zip('\\"\t\n\r', '\\"tnr', strict=True)}


class Tsv(List):
    r"""tsv: always separated by tabs. In text, \t \n \r \\ replace characters that would break the line. NULL is \N,
    and a blob is \\x and its hex digits. PostgreSQL's COPY uses the same text format."""

    _nul = ""  # a text is not cut at a NUL
    _null = "\\N"
    _has_blob_literals = False

    def __init__(self, settings: Settings, write: Write) -> None:
        super().__init__(settings, write)
        self._separator, self._row_separator = "\t", "\n"
        self._has_escaped_separator = False  # whether one of , ; | was written escaped, which shows that it is tsv

    @property
    def _is_ambiguous(self) -> bool:
        """Whether a program could still take the file for csv.

        A single column has no tabs, so only an escaped separator shows that the file is tsv.
        """
        return self._has_one_column and (self._is_first or not self._has_escaped_separator)

    def _texts(self, column: Sequence[str]) -> Sequence[str]:
        column = escaped(self._marked(column), _TSV_ESCAPES)
        if self._is_first:
            column = [f"\\{text}" if text.startswith(_MISLEADING_TSV) else text for text in column]
        if self._is_ambiguous:
            # One escaped separator is enough to show that a file with a single column is not csv.
            for place, text in enumerate(column):
                if not _OTHER_SEPARATORS.isdisjoint(text):
                    self._has_escaped_separator = True
                    return [*column[:place], text.translate(_ESCAPED_SEPARATORS), *column[place + 1 :]]
        return column

    def _marked_texts(self, column: Sequence[str]) -> Sequence[str]:
        return [f"\\{ord(text[0]):03o}{text[1:]}" for text in column]

    def _blobs(self, column: Sequence[bytes]) -> Sequence[str]:
        return super()._blobs(column) if self._settings.blobs else ["\\\\x" + blob.hex() for blob in column]


# Beginnings that mislead a reader: quotes suggest the file of a spreadsheet, and a byte order mark is removed.
_MISLEADING_TSV = ('"', "\ufeff")
_OTHER_SEPARATORS = frozenset(",;|")
_ESCAPED_SEPARATORS = {ord(char): f"\\{char}" for char in _OTHER_SEPARATORS}
_TSV_ESCAPES = (("\\", "\\\\"), ("\t", "\\t"), ("\n", "\\n"), ("\r", "\\r"))


_ENTITIES = (("&", "&amp;"), ("<", "&lt;"), (">", "&gt;"), ('"', "&quot;"), ("'", "&#39;"))


class Html(Renderer):
    """html: only <TR> and <TD>, without the surrounding table."""

    _has_blob_literals = False

    def _prepare(self) -> None:
        cells = "".join("<TD>%s</TD>\n" for _ in self._names)
        self._row = f"<TR>{cells}</TR>\n"

    def _head(self) -> str:
        if not self._settings.headers:
            return ""
        names = self._texts(self._names)
        return "<TR>" + "".join(f"<TH>{name}</TH>\n" for name in names) + "</TR>\n"

    def _texts(self, column: Sequence[str]) -> Sequence[str]:
        return escaped(column, _ENTITIES)

    def _nulls(self, column: Sequence[None]) -> Sequence[str]:
        return self._texts(super()._nulls(column))
