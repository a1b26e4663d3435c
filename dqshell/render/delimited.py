r"""Write one row per line, with separators: list (also for `.mode tabs`), csv, ascii, tcl and tsv. And html.

    list   1|Ada L.|
    csv    1,"Ada L.",
    tcl    "1" "Ada L." ""
    tsv    1<tab>Ada L.<tab>\N

These show the row (1, "Ada L.", NULL). Each class overrides the methods of `Renderer` (renderer.py) that write a value.

With the setting `lossless`, as in `export`, the file is meant to be read back. csv and tsv then quote or escape more,
so that a reader which guesses the format from the content guesses right.
"""

from .format_settings import Settings
from .formulas import marked
from .renderer import Page, Renderer, Write
from .value_text import MIN_ROUNDED_INTEGER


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
        self._marks_big_integers = settings.big_integers_as_text
        self._marks_formulas = settings.formulas == "text"
        self._is_for_a_pipe = settings.formulas == "pipe"

    @property
    def is_seamless(self) -> bool:
        return not (self._settings.headers or self._is_lossless)

    @property
    def _is_first(self) -> bool:
        """Whether the first row of a `lossless` file is being written."""
        return self._is_lossless and not self._started

    @property
    def _has_one_column(self) -> bool:
        """Whether a `lossless` file has only one column, so that a reader guesses its format from all rows."""
        return self._is_lossless and len(self._names) == 1

    def rows(self, page: Page) -> None:
        if self._is_first:  # the first row has stricter rules, so it is a page of its own
            super().rows(page[:1])
            page = page[1:]
        super().rows(page)

    def _prepare(self) -> None:
        self._lay_out_row("", [self._separator] * (len(self._names) - 1), self._row_separator)

    def _head(self) -> str:
        if not self._settings.headers:
            return ""
        return self._separator.join([self._text(name) for name in self._names]) + self._row_separator

    def _integer(self, number: int) -> str:
        """With `big_integers_as_text`, an apostrophe keeps a spreadsheet from rounding a long number."""
        if self._marks_big_integers and abs(number) >= MIN_ROUNDED_INTEGER:
            return f"'{number}"
        return str(number)

    def _text(self, text: str) -> str:
        return super()._text(self._without_formula(text))

    def _without_formula(self, text: str) -> str:
        """In a pipe, only a text that an import would take for marked gets a mark (see formulas.py)."""
        if self._marks_formulas or (self._is_for_a_pipe and text.startswith("'")):
            return marked(text)
        return text


class Csv(List):
    """csv as in sqlite3. Quotes empty cells, and cells that contain a blank, a quote, a control character, a non-ASCII
    character or the separator. NULL is never quoted, but the text \\N is, which means NULL to others."""

    _has_blob_literals = False

    def __init__(self, settings: Settings, write: Write) -> None:
        super().__init__(settings, write)
        # If the separator may occur in a number, numbers must be quoted, too.
        self._quotes_numbers = not set(settings.separator).isdisjoint(_IN_NUMBERS) or not settings.separator

    def _integer(self, number: int) -> str:
        return self._number(super()._integer(number))

    def _real(self, number: float) -> str:
        return self._number(super()._real(number))

    def _number(self, text: str) -> str:
        return _quoted(text) if self._quotes_numbers and self._needs_quotes(text) else text

    def _text(self, text: str) -> str:
        text = self._without_formula(text)
        if self._needs_quotes(text) or ((self._is_first or self._has_one_column) and _may_mislead(text)):
            return _quoted(text)
        return text

    def _marked_text(self, text: str) -> str:
        return _quoted(text)

    def _needs_quotes(self, text: str) -> bool:
        if not text or self._separator in text:
            return True
        if " " in text or '"' in text or "'" in text or text == "\\N":
            return True
        return not (text.isascii() and text.isprintable())


_IN_NUMBERS = "0123456789abcdef+-.nul\\x"  # the characters that may occur in numbers and blobs


def _quoted(text: str) -> str:
    doubled = text.replace('"', '""')
    return f'"{doubled}"'


def _may_mislead(text: str) -> bool:
    """Whether the text has a separator of another format, or a character that begins JSON."""
    return ";" in text or "|" in text or "[" in text or "{" in text


class Tcl(List):
    """tcl: every cell in double quotes, escaped as in C, so that only printable ASCII remains."""

    _sanitizes = False  # the escapes leave no control character for a terminal

    def _integer(self, number: int) -> str:
        return f'"{number}"'

    def _real(self, number: float) -> str:
        return f'"{super()._real(number)}"'

    def _text(self, text: str) -> str:
        if text.isascii() and text.isprintable() and '"' not in text and "\\" not in text:  # the common case
            return f'"{text}"'
        return c_literal(text.encode("utf-8", "surrogateescape"))

    def _blob(self, blob: bytes) -> str:
        return super()._blob(blob) if self._settings.blobs else c_literal(blob)

    def _null(self) -> str:
        return self._text(self._null_text)


def c_literal(data: bytes) -> str:
    """The bytes as a string in C, with only printable ASCII."""
    return '"' + data.decode("latin-1").translate(_C_ESCAPES) + '"'


_C_ESCAPES = {code: f"\\{code:03o}" for code in (*range(32), *range(127, 256))}
_C_ESCAPES |= {ord(char): "\\" + escape for char, escape in zip('\\"\t\n\r', '\\"tnr', strict=True)}


class Tsv(List):
    r"""tsv: always separated by tabs. In text, \t \n \r \\ replace characters that would break the line. NULL is \N,
    and a blob is \\x and its hex digits. PostgreSQL's COPY uses the same text format."""

    _cuts_at_nul = False
    _has_blob_literals = False

    def __init__(self, settings: Settings, write: Write) -> None:
        super().__init__(settings, write)
        self._separator, self._row_separator = "\t", "\n"
        self._has_escaped_separator = False  # whether one of , ; | was written escaped, which shows that it is tsv

    @property
    def _is_ambiguous(self) -> bool:
        """Whether a program could still take the file for csv.

        A single column has no tabs, so only an escaped separator shows that the file is tsv. One is enough.
        """
        return self._has_one_column and (self._is_first or not self._has_escaped_separator)

    def _text(self, text: str) -> str:
        text = self._without_formula(text)
        text = text.replace("\\", "\\\\").replace("\t", "\\t").replace("\n", "\\n").replace("\r", "\\r")
        if self._is_first and text.startswith(_MISLEADING_TSV):
            text = f"\\{text}"
        if self._is_ambiguous and not _OTHER_SEPARATORS.isdisjoint(text):
            self._has_escaped_separator = True
            return text.translate(_ESCAPED_SEPARATORS)
        return text

    def _marked_text(self, text: str) -> str:
        return f"\\{ord(text[0]):03o}{text[1:]}"

    def _blob(self, blob: bytes) -> str:
        return super()._blob(blob) if self._settings.blobs else "\\\\x" + blob.hex()

    def _null(self) -> str:
        return "\\N"


# Beginnings that mislead a reader: quotes suggest the file of a spreadsheet, and a byte order mark is removed.
_MISLEADING_TSV = ('"', "\ufeff")
_OTHER_SEPARATORS = frozenset(",;|")
_ESCAPED_SEPARATORS = {ord(char): f"\\{char}" for char in _OTHER_SEPARATORS}


class Html(Renderer):
    """html: only <TR> and <TD>, without the surrounding table."""

    _has_blob_literals = False

    def _prepare(self) -> None:
        self._lay_out_row("<TR><TD>", ["</TD>\n<TD>"] * (len(self._names) - 1), "</TD>\n</TR>\n")

    def _head(self) -> str:
        if not self._settings.headers:
            return ""
        return "<TR>" + "".join([f"<TH>{self._text(name)}</TH>\n" for name in self._names]) + "</TR>\n"

    def _text(self, text: str) -> str:
        return xml_text(text).replace('"', "&quot;").replace("'", "&#39;")

    def _null(self) -> str:
        return self._text(self._null_text)


def xml_text(text: str) -> str:
    """A text that can stand between two tags."""
    return text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
