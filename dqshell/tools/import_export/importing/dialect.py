"""Detect the separator and quotes of an imported file from its first lines, and where its table begins.

A file called .csv may have semicolons, tabs or vertical bars, and a title above its table. So each separator is tried,
and the one wins that gives the most records the same number of fields. Here that is the semicolon:

    name;price
    tea;1,50
    milk;0,99

Only certain results are used. If a file can be read in two ways, or its header seems to be a title, it is refused
before the first row, and the message names the option that decides. reading.py calls `find`. FileForm holds all that is
known about the form of a file.
"""

from __future__ import annotations

import csv
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from ....driver import Listener
from ....errors import InterfaceError
from .delimited import Separators
from .first_record import header_warning

Numbered = tuple[int, Sequence[object]]  # the line of a record, and its fields

_DELIMITERS = ",;\t|"
_NAMES = {",": "commas", ";": "semicolons", "\t": "tabs", "|": "vertical bars"}
_TYPED = {"\\t": "\t", "tab": "\t", "comma": ",", "semicolon": ";", "pipe": "|", "space": " "}  # what users may type
_SAMPLE_LINES = 200
_SEPARATING_COMMA = re.compile(r"(?<![0-9]),(?! )|,(?![0-9 ])")  # unlike those in "1,5" and "Doe, Jane"
_NUMBER = re.compile(r"\s*[-+]?[0-9][0-9.,' ]*%?\s*")


@dataclass
class FileForm:
    """How a file is to be read. It begins as what the user has said, and opening the file adds what is detected."""

    format: str  # csv, tsv, jsonl, json or xlsx
    is_guessed: bool = False  # the format comes from the file's name
    delimiter: str | None = None
    quote: str | None = None
    encoding: str = ""
    has_nulls: bool = True  # an empty field is NULL, unless it is quoted
    has_gaps: bool = False  # the program that wrote the file may write an empty text like a missing value
    is_like_list: bool = False  # it has vertical bars like `-f list`, which writes '' and NULL alike
    header_warning: str = ""  # a warning that the first record, which names the columns, looks like a row
    skip_lines: int = 0  # lines above the table
    margin: int = 0  # blank columns left of the table
    sheet: str = ""  # its name or number; in JSON, the key of the records

    def __post_init__(self) -> None:
        self.delimiter = _option_character("--delimiter", self.delimiter)
        self.quote = _option_character("--quote", self.quote)

    @property
    def is_json(self) -> bool:
        return self.format in ("jsonl", "json")

    @property
    def marks_empty_texts(self) -> bool:
        """Whether a missing value is never written like an empty text."""
        return self.has_nulls and not (self.has_gaps or self.is_like_list)

    @property
    def has_only_texts(self) -> bool:
        """Whether all fields are texts. Those of JSON and of spreadsheets have types."""
        return self.format in ("csv", "tsv")


def _option_character(option: str, text: str | None) -> str | None:
    """Return the single character that an option gives or names. Raises InterfaceError."""
    if text is None:
        return None
    if option == "--delimiter" and len(text) > 1 and text[-1] == " ":  # as in ', ': blanks follow each delimiter
        return f"{_option_character(option, text[:-1])} "
    character = _TYPED.get(text.lower(), text)
    if option == "--quote" and text.lower() in ("", "none"):
        return ""
    if len(character) != 1 or not character.isascii() or character in "\r\n\0":
        raise InterfaceError(f"{option} {text!r}: expected one character, such as ';' or '\\t'")
    return character


def find(
    text: bytes, form: FileForm, delimiter: str | None, width: int, names_columns: bool, listener: Listener
) -> Separators:
    """Return the separators of a file that begins with `text`. Raises InterfaceError if they are not certain.

    `width` is the expected number of fields, or 0 if unknown. `names_columns` says that the first record is a header.
    `delimiter` is None if it is to be detected.
    What is above and left of the table is noted in `form`.
    """
    head = text.decode("utf-8", "replace")
    lines = head.split("\n")
    lines = lines[:-1] or lines  # the last line may be incomplete
    lines = [line.removesuffix("\r") for line in lines[form.skip_lines : form.skip_lines + _SAMPLE_LINES]]
    first = lines[0].strip('"') if lines else ""
    if first.lower().startswith("sep=") and len(first) == len("sep=;"):  # Excel's way to name the separator
        delimiter = delimiter or first[-1]
        form.skip_lines += 1
        lines = lines[1:]
    quoting = '"' if form.quote is None else form.quote
    if delimiter:
        has_blanks = len(delimiter) > 1  # as in --delimiter ', '
        delimiter = delimiter[0]
    else:
        has_blanks = False
        delimiter = _detect_delimiter(lines, quoting, width, listener)
    separators = Separators(delimiter, quote=quoting, has_blanks=has_blanks)
    records = _records(lines, separators, form.skip_lines)
    if not has_blanks and (_have_blanks(lines, delimiter) or _have_quotes(records, quoting)):
        shown = delimiter.replace("\t", "\\t")
        listener.notice(
            "the fields begin with a blank, which is imported as part of the value. To leave it out, use "
            f"`--delimiter '{shown} '` (note the blank at the end)"
        )
    if names_columns:
        check_header(_without_margins(records, form, listener), form, listener)
    return separators


def _without_margins(records: list[Numbered], form: FileForm, listener: Listener) -> list[Numbered]:
    """Return the records without the blank columns left of the table, which spreadsheets save as empty fields.

    The numbers of blank lines above the table and of blank columns are stored in `form`.
    """
    if len(records) < 2:
        return records
    form.skip_lines = records[0][0] - 1
    form.margin = min(next(place for place, field in enumerate(fields) if field) for _, fields in records)
    if form.margin:
        listener.notice(
            f"the data in the file begin in column {form.margin + 1}, so the empty columns before it are ignored"
        )
    return [(line, fields[form.margin :]) for line, fields in records]


def is_table(head: bytes) -> bool:
    """Whether a file without tabs has several columns."""
    lines = head.decode("utf-8", "replace").splitlines()[:_SAMPLE_LINES]
    return any(_Shape(_records(lines, Separators(delimiter))).is_table for delimiter in ",;|")


def _records(lines: Sequence[str], separators: Separators, above: int = 0) -> list[Numbered]:
    """The first records that are not empty, each with its line."""
    reader = csv.reader([f"{line}\n" for line in lines], **separators.options)
    records: list[Numbered] = []
    line = above + 1
    try:
        for record in reader:
            if any(map(str.strip, record)):
                records.append((line, record))
            line = above + reader.line_num + 1
    except csv.Error:  # a field is too long for csv
        pass
    return records


def _detect_delimiter(lines: Sequence[str], quote: str, width: int, listener: Listener) -> str:
    """The character that separates the fields; a comma unless there is evidence for another one.

    If commas make as good a table as another character, the comma wins. The exception is a file in which all commas
    look like part of a value, as in "1,5" and "Doe, Jane".
    """
    likely = _likely_delimiters(lines, quote, width)
    if not likely and lines and re.fullmatch(r'"[^"]*"( "[^"]*")+', lines[0]):
        raise InterfaceError(
            "dqshell cannot tell how the fields are separated, so nothing was imported",
            advice="The first line looks as if blanks separate its fields. If so, use `--delimiter space`. "
            "Otherwise, name the separator with --delimiter.",
        )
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


def _likely_delimiters(lines: Sequence[str], quote: str, width: int) -> list[str]:
    """The characters that make the most regular table of the lines, preferably one of the expected `width`.

    A shape's `others` are the records that do not have the width of its table. If even the best characters leave some,
    the one that makes the most columns wins.
    """
    shapes = {char: _Shape(_records(lines, Separators(char, quote=quote))) for char in _DELIMITERS}
    likely = [char for char in _DELIMITERS if shapes[char].is_table]
    likely = [char for char in likely if shapes[char].width == width] or likely
    fewest_others = min((shapes[char].others for char in likely), default=0)
    likely = [char for char in likely if shapes[char].others == fewest_others]
    if fewest_others:  # commas in a title or in numbers can make a table, too, but a narrower one
        widest = max(shapes[char].width for char in likely)
        likely = [char for char in likely if shapes[char].width == widest]
    return likely


class _Shape:
    """Judges by their numbers of fields whether records are lines of text, or a table with perhaps a title above."""

    def __init__(self, records: Sequence[Numbered]) -> None:
        widths = [len(record) for _, record in records]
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


def _have_blanks(lines: Sequence[str], delimiter: str) -> bool:
    """Whether a blank or a quote follows each delimiter, as in text typed by people."""
    text = "\n".join([*lines, ""]).replace(f"{delimiter}\n", "\n")
    blanks = text.count(f"{delimiter} ")
    return delimiter not in " \t" and blanks > 1 and text.count(delimiter) == blanks + text.count(f'{delimiter}"')


def _have_quotes(records: Sequence[Numbered], quote: str) -> bool:
    """Whether a quote follows a blank, so that it belongs to the text."""
    fields = [str(field) for _, record in records for field in record]
    return quote != "" and any(field[:1] == " " and field.lstrip(" ").startswith(quote) for field in fields)


def check_header(records: Sequence[Numbered], form: FileForm, listener: Listener) -> None:
    """Refuse a title above the table, and note in `form` if the header looks like a row. Raises InterfaceError."""
    _check_title(records, listener)
    form.header_warning = header_warning(records)


def _check_title(records: Sequence[Numbered], listener: Listener) -> None:
    """Refuse a file whose first record is a title, while a later record looks like the header.

    A record looks like a header if it has names for most columns (`_names_most`). If the first record does, it is
    accepted, unless the second one does, too, and has a text above a column of numbers. In that doubtful case, the file
    is refused if a blank line separates the two records. Without a blank line, the user only gets a warning.
    """
    sample = records[:20]
    if len(sample) < 2:
        return
    shape = _Shape(sample)
    width = shape.width
    if not shape.is_table:
        [(width, _)] = Counter(len(record) for _, record in sample[1:]).most_common(1)
    # A first record that names most columns is the header, unless the second one looks like a header as well.
    if _names_most(sample[0][1], width):
        if not _names_most(sample[1][1], width) or not _names_numbers(sample[1:]):
            return
        last_line = sample[0][0] + "".join(map(str, sample[0][1])).count("\n")
        if sample[1][0] == last_line + 1:  # no blank line between them
            listener.caveat(
                f"line {sample[1][0]} also looks like a header. If it is the real header, leave out the lines above "
                "it with --skip-lines"
            )
            return
    for line, record in sample[1:]:
        if _names_most(record, width):
            raise InterfaceError(
                f"line {sample[0][0]} cannot be the header, because it does not have names for the file's {width} "
                "columns",
                advice=f"If line {line} is the header, use `--skip-lines {line - 1}`. If the file has no header, name "
                "the columns with `--columns NAME,...`.",
            )


def _names_most(record: Sequence[object], width: int) -> bool:
    """Whether a record has enough filled fields to be the header of a table of this width.

    More than half of the fields must be filled, or all but the first: a column of row numbers often has no name.
    """
    filled = [field is not None and str(field).strip() != "" for field in record]
    return len(record) >= width and (2 * sum(filled) > width or all(filled[1:width]))


def _names_numbers(records: Sequence[Numbered]) -> bool:
    """Whether the first record has only texts, and a column has only numbers below it."""
    (_, names), *below = records
    if not below or any(map(is_number, names)):
        return False
    for place, name in enumerate(names):
        has_only_numbers = all(len(fields) > place and is_number(fields[place]) for _, fields in below)
        if name not in (None, "") and has_only_numbers:
            return True
    return False


def is_number(field: object) -> bool:
    """Whether a person would call it a number, with whatever signs between its digits."""
    return isinstance(field, (int, float)) or (isinstance(field, str) and _NUMBER.fullmatch(field) is not None)
