"""Find the values of an export that an import into a table of the same definition may not give back.

    column       value              comes back as
    BOOLEAN      the text 'true'    1
    DATETIME     a blob             a text
    INTEGER      the text ''        NULL, from a copy of csv or tsv, which lacks the marks of marks.py
    (no type)    the text '7'       the number 7, from a copy of tsv

`lossy_values` returns SQL conditions for such values, nul_texts.py searches the table with them, and `report` tells the
user.
"""

from collections.abc import Collection

from ...driver.quirks.typed_values import needs_fitting
from ...output.console import Console
from ...render.format_settings import Settings
from ...render.value_text import MIN_ROUNDED_INTEGER
from ...wording import noun_and_names
from .column_kinds import converts_nothing, is_for_numbers
from .marked_texts import IMPORTED_MODES
from .nul_texts import ColumnFindings, Conditions, WholeTexts

_MAX_NAMED_COLUMNS = 5

_ALL, _NONE = "1", "0"  # SQL conditions that hold for every value, and for none
_IS_EMPTY_OR_INFINITY = "{0} = '' COLLATE BINARY OR lower(ltrim({0}, '+-')) IN ('inf', 'infinity')"
_IS_LIKE_A_NUMBER = "{0} = CAST({0} AS NUMERIC) AND {0} NOT GLOB '0[0-9]*'"  # a code such as 007 stays a text
_IS_LONG = f"abs({{0}} * 1.0) >= {MIN_ROUNDED_INTEGER}"  # a spreadsheet may have such a number as a text


def lossy_values(kind: str, settings: Settings) -> Conditions:
    """The conditions for the values that may not come back, in a column of the declared type `kind`."""
    mode = settings.mode
    if mode not in IMPORTED_MODES:
        return Conditions()
    # A user who has chosen another form for blobs means the file for another program, and needs no warning.
    blobs = _ALL if needs_fitting(kind) and not settings.blobs else _NONE
    if kind == "BOOLEAN":
        return Conditions(text=_ALL, blob=blobs)  # the import turns words such as 'true' into 1, 0 or NULL
    if converts_nothing(kind) and mode == "xlsx":
        return Conditions(_IS_LONG, f"{_IS_LIKE_A_NUMBER} AND {_IS_LONG}")
    if converts_nothing(kind) and mode == "tsv":
        return Conditions(text=_IS_LIKE_A_NUMBER)
    is_read_as_number = is_for_numbers(kind) and mode in ("csv", "tsv")
    return Conditions(text=_IS_EMPTY_OR_INFINITY if is_read_as_number else _NONE, blob=blobs)


def named_columns(names: Collection[str]) -> str:
    """Some columns in a message: columns 'a' and 'b'."""
    return noun_and_names("column", sorted(names), _MAX_NAMED_COLUMNS)


def report(whole: WholeTexts, settings: Settings, console: Console) -> None:
    """Say in one message which columns have such values."""
    if settings.mode not in IMPORTED_MODES:
        return
    if names := [name for name, found in zip(whole.names, whole.found, strict=True) if found]:
        tell = console.warning if any(ColumnFindings.BLOB in found for found in whole.found) else console.notice
        tell(
            f"a later import of this data could refuse some values in the {named_columns(names)}, or give them "
            "another type. For an exact copy, export to .sql"
        )
