r"""Find the values of an export that an import into a table of the same definition would not give back.

Most formats write some different values alike. An import must choose one of them, and goes by the type of the column:

    column       value              in csv    comes back as
    TEXT         the blob x'41'     \x41      the text '\x41'
    BLOB         the text '\x41'    \x41      the blob x'41'
    (no type)    the number 7       7         the text '7'

`lossy_values` returns SQL conditions for such values, nul_texts.py searches the table with them, and `report` tells the
user. The conditions mirror what importing/rows.py does with a field; tests/cli/test_value_pairs.py checks that.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from ...driver.quirks.typed_values import needs_fitting
from ...output.console import Console
from ...render.settings import Settings
from ...render.values import MIN_ROUNDED_INTEGER
from .column_kinds import STRICT_ANY, converts_nothing, is_for_numbers, takes_blobs
from .importing.table import named_columns
from .nul_texts import ColumnFindings, Conditions, WholeTexts

_WITHOUT_TYPES = ("csv", "tsv", "list")
_JSON = ("json", "jsonl")
_IMPORTED_MODES = (*_WITHOUT_TYPES, *_JSON, "xlsx")

_ALL, _NONE = "1", "0"  # SQL conditions that hold for every value, and for none
_IS_REAL = "typeof({0}) = 'real'"
_IS_EMPTY = "{0} = '' COLLATE BINARY"
_IS_LIKE_A_BLOB = r"{0} GLOB '\x*' AND length({0}) % 2 = 0 AND substr({0}, 3) NOT GLOB '*[^0-9a-fA-F]*'"
_IS_LIKE_A_REAL = "{0} GLOB '*[.eE]*' AND {0} = CAST({0} AS REAL)"
_IS_LIKE_INFINITY = "lower(ltrim({0}, '+-')) IN ('inf', 'infinity')"
# A long integer and infinity are written as texts, and a whole REAL is read as an integer.
_CHANGES_IN_A_SHEET = f"""CASE typeof({{0}}) WHEN 'integer' THEN abs({{0}} * 1.0) >= {MIN_ROUNDED_INTEGER}
    ELSE abs({{0}}) = 9e999 OR abs({{0}}) < {1 << 53} AND {{0}} = CAST({{0}} AS INTEGER) END"""


def lossy_values(kind: str, is_required: bool, settings: Settings) -> Conditions:
    """The conditions for the values that would not come back, in a column of the declared type `kind`.

    `is_required` says that the column is NOT NULL.
    """
    mode = settings.mode
    if mode not in _IMPORTED_MODES:
        return Conditions()
    # A user who has chosen another form for blobs means the file for another program, and needs no warning.
    blobs = _NONE if settings.blobs or takes_blobs(kind, mode in _JSON) else _ALL
    return Conditions(_numbers(kind, mode), " OR ".join(_texts(kind, is_required, mode)) or _NONE, blobs)


def _numbers(kind: str, mode: str) -> str:
    """The condition for the numbers that would not come back; _ALL or _NONE if that does not depend on the value.

    A type `needs_fitting` if it is BOOLEAN, DATE, DATETIME or TIMESTAMP, for which an import converts values, or
    rejects them. It `converts_nothing` if the column can hold 1, 1.0 and '1' as three values. STRICT_ANY is the type
    ANY of a STRICT table. In each condition, {0} stands for the column.

    In csv, tsv and list, every field is a text, which a column that converts nothing keeps as one. For STRICT_ANY, the
    import itself converts fields such as 1.5, so only integers and infinity come back as texts there.
    """
    if needs_fitting(kind):
        return _IS_REAL  # the import rejects it
    if mode in _JSON or not converts_nothing(kind):
        return _NONE
    if mode == "xlsx":
        return _CHANGES_IN_A_SHEET
    return f"NOT {_IS_REAL} OR abs({{0}} * 1.0) = 9e999" if kind == STRICT_ANY else _ALL


def _texts(kind: str, is_required: bool, mode: str) -> Sequence[str]:
    """The conditions for the texts that would not come back, of which any one is enough.

    An empty text comes back as NULL in these cases:

        in a column for      from             because
        dates and times      csv, list        the import takes '' for NULL there, unless NULL has a notation, as in tsv
        numbers              csv, list, tsv   the import takes '' for a missing number
        anything else        list             list writes '' and NULL alike; but a NOT NULL column gets '' again
    """
    if kind == "BOOLEAN":
        return [_ALL]  # the import turns words such as 'true' into 1, 0 or NULL, and rejects other texts
    if needs_fitting(kind):
        return [_IS_EMPTY] if mode in ("csv", "list") else []
    conditions = []
    if takes_blobs(kind, mode in _JSON):
        conditions.append(_IS_LIKE_A_BLOB)
    if mode in _WITHOUT_TYPES and is_for_numbers(kind):
        conditions += [_IS_EMPTY, _IS_LIKE_INFINITY]
        if kind == STRICT_ANY:
            conditions.append(_IS_LIKE_A_REAL)
    elif mode == "list" and not is_required:
        conditions.append(_IS_EMPTY)
    return conditions


def report(whole: WholeTexts, settings: Settings, console: Console) -> None:
    """Say in one message which columns have such values."""
    names: dict[ColumnFindings, list[str]] = defaultdict(list)
    for name, found in zip(whole.names, whole.found, strict=True):
        for one in found:
            names[one].append(name)
    effects = {
        ColumnFindings.BLOB: "turn the blobs in the {} into texts",
        ColumnFindings.NUMBER: "read some numbers in the {} as texts, or reject them",
        ColumnFindings.TEXT: "read some texts in the {} as NULL, numbers or blobs",
    }
    if settings.mode == "xlsx":
        effects[ColumnFindings.NUMBER] = "read some numbers in the {} as texts or integers, or reject them"
    if settings.mode in _JSON:
        effects[ColumnFindings.NUMBER] = "reject some numbers in the {}"
        # The other formats cut such texts off, which has a message of its own.
        effects[ColumnFindings.NUL] = "refuse the texts that have a NUL character in the {}"
    if parts := [effect.format(named_columns(names[found])) for found, effect in effects.items() if names[found]]:
        tell = console.warning if names[ColumnFindings.BLOB] else console.notice
        all_effects = ". It could also ".join(parts)
        tell(f"a later import of this data could {all_effects}. For an exact copy, export to .sql")
