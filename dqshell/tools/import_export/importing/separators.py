"""Detect what separates the fields of an imported file, from its first lines.

A file called .csv may have semicolons, tabs or vertical bars, and a title above its table. So each separator is tried,
and the one wins that gives the most records the same number of fields. Here that is the semicolon:

    name;price
    tea;1,50
    milk;0,99

If two separators fit equally well, the file is refused.
"""

import csv
import re
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

from ....driver import Listener
from ....errors import InterfaceError
from ..marked_texts import is_lookalike
from .delimited_records import Separators
from .import_plan import FileForm
from .numbers import POINT

_NAMES = {",": "commas", ";": "semicolons", "\t": "tabs", "|": "vertical bars"}
_SAMPLE_LINES = 200
_SEPARATING_COMMA = re.compile(r"(?<![0-9]),(?! )|,(?![0-9 ])")  # unlike those in "1,5" and "Doe, Jane"
_QUOTED_WORDS = re.compile(r'"[^"]*"( +"[^"]*")+')
_ONE_VALUE = "If each line is one value, give `--delimiter tab`, which splits only at tabs."
_BORDER = re.compile(r"(?=.*[+|])[+|]?:?--+:?(?:[+|]:?--+:?)*[+|]?")


def find_separators(head: bytes, form: FileForm, width: int, is_new: bool, listener: Listener) -> Separators:
    """Return the separators of a file that begins with `head`. Raises InterfaceError if they are not certain.

    `width` is the expected number of fields, or 0 if unknown. `is_new` says that the table does not exist yet. If the
    file's name has wrongly said tsv, this corrects `form.format`.
    """
    lines = head.decode("utf-8", "replace").split("\n")
    lines = [line.removesuffix("\r") for line in (lines[:-1] or lines)[form.skip_lines :]]  # the last may be cut off
    _refuse_drawing(lines[:3])
    delimiter = form.delimiter
    if named := re.fullmatch(r'(?i)"?sep=(.)"?', lines[0] if lines else ""):  # Excel's way to name the separator
        delimiter = delimiter or named[1]
        form.skip_lines += 1
    lines = ([line for line in lines if line and not line.startswith("#")] or lines)[:_SAMPLE_LINES]
    quote = '"' if form.quote is None else form.quote
    # An existing table shows by its columns whether a whole line is one value.
    may_split = is_new and width != 1 and not form.is_export
    if form.format == "tsv":
        if not _is_tsv(lines, form, width):
            form.format = "csv"
        elif not delimiter:
            delimiter = "\t"
            if form.is_guessed and may_split and not any("\t" in line for line in lines):
                _refuse_single_column(lines, quote)
    if delimiter:
        return Separators(delimiter[0], quote=quote, has_blanks=len(delimiter) > 1)  # as in --delimiter ', '
    delimiter = _detect_delimiter(lines, quote, width, may_split, listener)
    return Separators(delimiter, quote=quote, has_blanks=_have_blanks(lines, delimiter))


def _refuse_drawing(lines: Sequence[str]) -> None:
    if any(_BORDER.fullmatch(line.replace(" ", "")) for line in lines):
        raise InterfaceError(
            "the file cannot be imported, because it is a table drawn with lines, as for a terminal",
            advice="Export the data again as csv or tsv, for example with `psql --csv`, `mysql --batch` or "
            "`sqlite3 -csv`.",
        )


def _is_tsv(lines: Sequence[str], form: FileForm, width: int) -> bool:
    """Whether to believe that the format is tsv. If only the file's name says so, nothing must speak against it."""
    if not form.is_guessed or form.is_export:
        return True
    if form.delimiter is not None:
        return form.delimiter == "\t"
    if width == 1 or any("\t" in line for line in lines):
        return True
    return not _likely_delimiters(lines, '"', width) or re.match(r"[^,;|]*\\[,;|]", "".join(lines)) is not None


def _detect_delimiter(lines: Sequence[str], quote: str, width: int, may_split: bool, listener: Listener) -> str:
    """The character that separates the fields; a comma unless there is evidence for another one.

    If commas make as good a table as another character, the comma wins. The exception is a file in which all commas
    look like part of a value, as in "1,5" and "Doe, Jane". `may_split`: nothing shows that each line is one value.
    """
    likely = _likely_delimiters(lines, quote, width)
    if not likely and lines and _QUOTED_WORDS.fullmatch(lines[0]):
        raise _blanks_in_doubt()
    if not likely and may_split:
        likely = _ragged_delimiters(lines, quote)
        if not likely:
            _refuse_single_column(lines, quote)
    commas_separate = "," in likely and any(map(_SEPARATING_COMMA.search, lines))
    if not likely or likely == [","] or commas_separate:
        return ","
    if len(likely) > 1:
        names = " or ".join(_NAMES[delimiter] for delimiter in likely)
        raise InterfaceError(
            f"dqshell cannot tell whether the fields are separated by {names}, so nothing was imported",
            advice="Name the separator with --delimiter.",
        )
    listener.notice(f"the fields are separated by {_NAMES[likely[0]]}; if that is wrong, use --delimiter")
    return likely[0]


def _refuse_single_column(lines: Sequence[str], quote: str) -> None:
    """Raise InterfaceError if colons or blanks may separate the fields, in lines without the usual separators."""
    if _have_equal_widths(_records(lines, Separators(":", quote=quote))):
        raise InterfaceError(
            "dqshell cannot tell whether colons separate the fields, so nothing was imported",
            advice=f"If they do, give `--delimiter :`. {_ONE_VALUE}",
        )
    if _look_like_table(lines, quote):
        raise _blanks_in_doubt()


def _blanks_in_doubt() -> InterfaceError:
    return InterfaceError(
        "dqshell cannot tell whether blanks separate the fields, so nothing was imported",
        advice="If they do, give `--delimiter '  '` with two blanks. One or more blanks then end a field. "
        + _ONE_VALUE,
    )


def _have_equal_widths(rows: Sequence[Sequence[str]]) -> bool:
    """Whether all have the same number of fields, and at least three."""
    return len(set(map(len, rows))) == 1 and len(rows[0]) > 2


def _ragged_delimiters(lines: Sequence[str], quote: str) -> list[str]:
    """The characters that divide most lines, and the first into the most fields, as above short rows."""
    widths = {char: list(map(len, _records(lines, Separators(char, quote=quote)))) or [1] for char in _NAMES}
    return [char for char, all_ in widths.items() if all_[0] == max(all_) and 2 * all_.count(1) < len(all_)]


def _look_like_table(lines: Sequence[str], quote: str) -> bool:
    """Whether blanks divide most records, and either pad most lines, or give a regular table.

    Of only two columns, one must be numeric, because lines such as "Ada Lovelace" are more likely single values.
    """
    lines = [line.strip() for line in lines]
    rows = _records(lines, Separators(" ", quote=quote, has_blanks=True))
    if _have_equal_widths(rows):
        return True
    if sum(len(row) > 1 for row in rows) <= max(len(rows) / 2, 1):
        return False
    if sum("  " in line for line in lines) > len(lines) / 2:
        return True
    is_regular = all(len(row) == len(rows[0]) for row in rows)
    return is_regular and any(all(map(POINT.plain, column)) for column in zip(*rows[1:], strict=True))


def _likely_delimiters(lines: Sequence[str], quote: str, width: int) -> list[str]:
    """The characters that make the most regular table of the lines, preferably one of the expected `width`.

    If even the best characters leave records of another width, the one that makes the most columns wins.
    """
    records = {char: _records(lines, Separators(char, quote=quote, has_blanks=True)) for char in _NAMES}
    shapes = {char: Widths(list(map(len, records[char]))) for char in _NAMES}
    likely = [char for char in _NAMES if shapes[char].is_table]
    likely = [char for char in likely if shapes[char].width == width] or likely
    fewest_others = min((shapes[char].others for char in likely), default=0)
    likely = [char for char in likely if shapes[char].others == fewest_others]
    if fewest_others:  # commas in a title or in numbers can make a table, too, but a narrower one
        widest = max(shapes[char].width for char in likely)
        likely = [char for char in likely if shapes[char].width == widest]
    return likely


def _records(lines: Sequence[str], separators: Separators) -> list[list[str]]:
    """The fields of each record that is not blank."""
    records = []
    with suppress(csv.Error):  # a field is too long for csv
        for record in csv.reader([f"{line}\n" for line in lines], **separators.options):
            if any(map(str.strip, record)):
                records.append(record)  # noqa: PERF401, because the records before an error count
    return records


class Widths:
    """Judges by their `widths` whether records are lines of text, or a table with perhaps a title above."""

    def __init__(self, widths: Sequence[int]) -> None:
        # The width of the table is the most common one, apart from records of a single field.
        [(self.width, count)] = Counter(width for width in widths if width > 1).most_common(1) or [(1, 0)]
        self.others = len(widths) - count  # records of another width
        title = widths.index(self.width) if count else 0  # the number of records above the table
        below_title = len(widths) - title
        # A table is regular if all records below the title have one width. The title may then have any length. But it
        # takes two records and more than 4 fields in all, because fewer may agree by chance.
        is_regular = count == below_title and count > 1 and count * self.width > 4
        # An irregular table must be the larger part of the file (`is_most`). And half of the records from its beginning
        # on must have its width, or three quarters if it has a title (`is_steady`).
        least_share = 0.75 if title else 0.5
        is_steady = count >= least_share * below_title
        is_most = count > self.others or (count == self.others and count > 1)
        self.is_table = is_regular or (is_steady and is_most)


def quotes_needlessly(head: bytes, column: str) -> bool:
    """Whether the file has quotes that `export` would not write: around a plain word, or around all fields of its rows.

    Such quotes do not show that a field is a text. Programs that write them also write a missing value as "".
    """
    text, separator = head.decode("utf-8", "replace"), re.escape(column)
    words = re.findall(rf'(?m)"(?<![^{separator}\n]")([A-Za-z0-9_]+)"(?={separator}|\r?$)', text)
    if not words:
        return False
    rows = re.sub(r'"[^"]*"', "", text).partition("\n")[2]  # what is outside of quotes, below a header
    return not (rows.strip(f"{column}\r\n") and all(map(is_lookalike, words)))


def _have_blanks(lines: Sequence[str], delimiter: str) -> bool:
    """Whether a blank or a quote follows each delimiter, and the first line has such a blank, as people type it."""
    text = "\n".join([*lines, ""]).replace(f"{delimiter}\n", "\n")
    blanks = text.count(f"{delimiter} ")
    is_everywhere = blanks > 1 and text.count(delimiter) == blanks + text.count(f'{delimiter}"')
    return delimiter != "\t" and is_everywhere and f"{delimiter} " in lines[0]
