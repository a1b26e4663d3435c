r"""Find the values of an export that an import into a table of the same definition would not give back.

Most formats write some different values alike. An import must choose one of them, and goes by the type of the column:

    column       value              in csv    comes back as
    TEXT         the blob x'41'     \x41      the text '\x41'
    BLOB         the text '\x41'    \x41      the blob x'41'
    (no type)    the text '7'       7         the number 7

`lossy_values` returns SQL conditions for such values, nul_texts.py searches the table with them, and `report` tells the
user.
"""

from collections.abc import Collection, Sequence

from ...output.console import Console
from ...render.settings import Settings
from ...render.values import MIN_ROUNDED_INTEGER
from ...wording import listed, plural
from .column_kinds import converts_nothing, is_for_numbers, takes_blobs
from .nul_texts import ColumnFindings, Conditions, WholeTexts

_WITHOUT_TYPES = ("csv", "tsv")
_JSON = ("json", "jsonl")
_IMPORTED_MODES = (*_WITHOUT_TYPES, *_JSON, "xlsx")
_MAX_NAMED_COLUMNS = 5

_ALL, _NONE = "1", "0"  # SQL conditions that hold for every value, and for none
_IS_EMPTY = "{0} = '' COLLATE BINARY"
_IS_LIKE_A_BLOB = r"{0} GLOB '\x*' AND length({0}) % 2 = 0 AND substr({0}, 3) NOT GLOB '*[^0-9a-fA-F]*'"
_IS_LIKE_A_NUMBER = "{0} = CAST({0} AS NUMERIC) AND {0} NOT GLOB '0[0-9]*'"  # a code such as 007 stays a text
_IS_LIKE_INFINITY = "lower(ltrim({0}, '+-')) IN ('inf', 'infinity')"
# A long integer and infinity are written as texts, and a whole REAL is read as an integer.
_CHANGES_IN_A_SHEET = f"""CASE typeof({{0}}) WHEN 'integer' THEN abs({{0}} * 1.0) >= {MIN_ROUNDED_INTEGER}
    ELSE abs({{0}}) = 9e999 OR abs({{0}}) < {1 << 53} AND {{0}} = CAST({{0}} AS INTEGER) END"""


def lossy_values(kind: str, settings: Settings) -> Conditions:
    """The conditions for the values that would not come back, in a column of the declared type `kind`."""
    mode = settings.mode
    if mode not in _IMPORTED_MODES:
        return Conditions()
    numbers = _CHANGES_IN_A_SHEET if mode == "xlsx" and converts_nothing(kind) else _NONE
    # A user who has chosen another form for blobs means the file for another program, and needs no warning.
    blobs = _NONE if settings.blobs or takes_blobs(kind, mode in _JSON) else _ALL
    return Conditions(numbers, " OR ".join(_texts(kind, mode)) or _NONE, blobs)


def _texts(kind: str, mode: str) -> Sequence[str]:
    """The conditions for the texts that would not come back, of which any one is enough."""
    if kind == "BOOLEAN":
        return [_ALL]  # the import turns words such as 'true' into 1, 0 or NULL
    conditions = []
    if takes_blobs(kind, mode in _JSON):
        conditions.append(_IS_LIKE_A_BLOB)
    if mode in _WITHOUT_TYPES and is_for_numbers(kind):
        conditions += [_IS_EMPTY, _IS_LIKE_INFINITY]
    if mode in _WITHOUT_TYPES and converts_nothing(kind):
        conditions.append(_IS_LIKE_A_NUMBER)
    return conditions


def named_columns(names: Collection[str]) -> str:
    """Some columns in a message: columns 'a' and 'b'."""
    return f"{plural(len(names), 'column')} {listed([repr(name) for name in sorted(names)], _MAX_NAMED_COLUMNS)}"


def report(whole: WholeTexts, settings: Settings, console: Console) -> None:
    """Say in one message which columns have such values."""
    if settings.mode not in _IMPORTED_MODES:
        return
    if names := [name for name, found in zip(whole.names, whole.found, strict=True) if found]:
        tell = console.warning if any(ColumnFindings.BLOB in found for found in whole.found) else console.notice
        tell(
            f"a later import of this data could refuse some values in the {named_columns(names)}, or give them "
            "another type. For an exact copy, export to .sql"
        )
