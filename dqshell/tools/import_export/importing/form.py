"""Hold the form of an imported file. It begins as what the user has said, and survey.py adds the rest."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from ....errors import InterfaceError
from ....output.output_file import kind_of
from ....shell_command import shell_command
from ..exporting import format_of

FORMATS = ("csv", "tsv", "jsonl", "json", "xlsx")
_TYPED = {"\\t": "\t", "tab": "\t", "comma": ",", "semicolon": ";", "pipe": "|", "space": " "}  # what users may type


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
