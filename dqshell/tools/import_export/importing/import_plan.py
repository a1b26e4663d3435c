"""Hold the options of one `dqshell import`, and refuse those that contradict each other.

The command builds an ImportPlan before the file is read, and file_import.py carries it out. The plan includes the form
of the file, which begins as what the user has said, and survey.py adds the rest.
"""

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from ....errors import InterfaceError
from ....output.output_file import kind_of
from ....shell_command import shell_command
from ..exporting import format_of

FORMATS = ("csv", "tsv", "jsonl", "json", "xlsx")
_TYPED = {"\\t": "\t", "tab": "\t", "comma": ",", "semicolon": ";", "pipe": "|", "space": " "}  # what users may type

DETECTED = "detected"
# A column's name may have commas.
_TYPE = re.compile(r"(?is) *(?:(.+?) *= *)??(detected|text|numeric|decimal-point|decimal-comma|blob) *(?:,|$)")


@dataclass
class FileForm:
    """How a file is to be read."""

    format: str  # one of FORMATS. The fields of tsv are not quoted, and an empty one is an empty text
    is_guessed: bool = False  # the format comes from the file's name
    delimiter: str | None = None
    quote: str | None = None
    encoding: str = ""
    has_nulls: bool = True  # an empty field of csv is NULL, unless it is quoted
    has_gaps: bool = False  # the program that wrote the file may write an empty text like a missing value
    is_like_list: bool = False  # it has vertical bars like `-f list`, which writes '' and NULL alike
    is_export: bool = False  # `export` has marked it as its own, and it has not been edited (see ../marks.py)
    stored_types: Sequence[set[type]] = ()  # of such an export: the types that each column had, if it has noted them
    has_marked_texts: bool = False  # quotes around a field that looks like a blob or a number show that it is a text
    has_short_rows: bool = False  # some leave out their last fields, which only a new table accepts
    skip_lines: int = 0  # lines above the table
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


def form_of(file: str, format: str = "", **known: Any) -> FileForm:
    """A FileForm with the `known` attributes. Without `format`, the file's name tells it. Raises InterfaceError."""
    if format:
        return FileForm(format, **known)
    ending, _ = kind_of(file)
    if ending == "sql":
        advice = f"Type:\n  {shell_command('dqshell', 'DATABASE', '--read', 'FILE')}"
        raise InterfaceError("a script must be run, not imported", advice=advice)
    guessed = "xlsx" if ending == "xlsm" else format_of(ending)
    if guessed not in FORMATS:  # an export in another format
        raise InterfaceError(
            f"a .{ending} file cannot be imported",
            advice="Export it as csv, tsv, json or xlsx, or name its format with -f.",
        )
    return FileForm(guessed, is_guessed=True, **known)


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


def _read_types(options: Sequence[str]) -> dict[str, str]:
    """The type that --types gives each column; under "", that of all others. Raises InterfaceError."""
    types = {"": DETECTED}
    for option in options:
        if not option or _TYPE.sub("", option):
            raise InterfaceError(
                f"--types: expected detected, text, numeric, decimal-point, decimal-comma or blob, not {option!r}",
                advice="For single columns, write `--types price=numeric,postcode=text`.",
            )
        types.update((name, kind.lower()) for name, kind in _TYPE.findall(option))
    return types


@dataclass
class ImportPlan:
    """What to import, and how. Raises InterfaceError if the options contradict each other."""

    file: str
    table: str
    form: FileForm  # what is known about the file
    columns: Sequence[str] = ()  # the columns for the fields; by default, all columns
    header: bool = False  # the first record names the columns
    skip: int = 0  # records to skip after the header
    null: str | None = None  # the text that means NULL
    batch: int | None = None  # the most rows that are committed together; by default, batch_sizes.py decides
    stops: bool = True  # a bad record ends the import
    reject: str = ""  # a file for bad records; with `skip`, they are appended to it
    types: Sequence[str] = ()  # the values of --types
    on_conflict: str | None = None  # update or ignore; without it, a duplicate is a bad record

    def __post_init__(self) -> None:
        self.form.has_nulls = self.null is None
        self.named_types = _read_types(self.types)  # by column (see column_types.py)
        self.usual_type = self.named_types.pop("")  # the type of all other columns, if the file has no types
        self.updates = self.on_conflict == "update"
        if not self.table:
            raise InterfaceError("the table has no name")
        if self.header and self.columns:
            raise InterfaceError(
                "the header (-H) and --columns both name the columns", advice="Use either -H or --columns."
            )
        if self.null is not None and self.form.is_json:
            raise InterfaceError("--null is for csv and tsv only, because JSON has its own null value")
        if self.reject and self.stops:
            raise InterfaceError(
                "--reject saves skipped records, but `--on-error stop` skips no records. Leave out one of the two "
                "options"
            )
        if os.path.exists(self.reject) and os.path.exists(self.file) and os.path.samefile(self.reject, self.file):
            raise InterfaceError("--reject would overwrite the imported file", advice="Give --reject another file.")

    def types_option(self, types: dict[str, str]) -> str:
        """The option --types for a message: what the user has given for single columns, and these types."""
        return shell_command("--types", ",".join(map("=".join, (self.named_types | types).items())))
