r"""Find the second value that a field may stand for, so that `import --on-conflict` leaves unedited rows as they are.

An edited export may not tell the blob x'41' from the text '\x41', or the number 1 from the text '1'. An import must
choose one of the two. The other is the field's lookalike. Most fields have none.

Suppose that a column without a type holds numbers and the text '1', and its export was saved by a spreadsheet. That
field becomes the number 1, which would overwrite the text, or as a key would find no row. So the lookalike '1' is sent
beside the value. A row that has the lookalike is found by it, and keeps it. on_conflict.py builds that SQL, with the
functions at the end of this module.
"""

import re
from collections.abc import Mapping, Sequence

from ....driver.bulk.pack import Pack
from ....driver.quirks.typed_values import needs_fitting
from ....sqltext.chains import joined
from ....sqltext.quoting import quoted
from ....wire.values import Value
from ..column_kinds import converts_nothing, is_for_numbers
from .blobs import blob_of
from .file_records import as_lines
from .import_plan import FileForm
from .numbers import exported_as, long_number

_NUMBER = re.compile(r"-?[0-9]+(?:\.[0-9]+)?(?:e[-+]?[0-9]+)?").fullmatch
_LINES_OF_NUMBERS = re.compile(r"\n(?:-?[0-9]+(?:\.[0-9]+)?\n)*").fullmatch
_LINE_LIKE_A_NUMBER = re.compile(r"\n[-+ ]*[0-9.]+(?:\n|[eE ][-+]?[0-9]* *\n)").search


class Lookalikes:
    """Finds the lookalikes of the fields for columns of these declared types.

    `null` is the text that means NULL.

    A "place" is the position of a column, and `kinds` has the declared types. A Pack holds the values of many rows in
    one flat list, so `[place :: width]` is one column.
    """

    def __init__(self, kinds: Sequence[str], form: FileForm, null: str | None) -> None:
        self._width = len(kinds)
        self._form = form
        self._null = null
        # An unedited export tells the type of each value, unless the column takes only some.
        self._places = [place for place, kind in enumerate(kinds) if needs_fitting(kind) or not form.stored_types]
        self._untyped = {place for place, kind in enumerate(kinds) if converts_nothing(kind)}
        self._numeric = {place for place, kind in enumerate(kinds) if is_for_numbers(kind)} - self._untyped

    def add_to(self, pack: Pack, fields: Sequence[Value]) -> None:
        """Give a pack the lookalikes of the fields from which its values were made."""
        for place in self._places:
            written, values = fields[place :: self._width], pack.values[place :: self._width]
            if not self._may_be_in(written, values, place):
                continue
            column = [self._lookalike(field, value, place) for field, value in zip(written, values, strict=True)]
            if column.count(None) < pack.count:
                pack.lookalikes[place] = column

    def _may_be_in(self, fields: Sequence[Value], values: Sequence[Value], place: int) -> bool:
        """A quick test whether the fields of one column, which have become these values, may have lookalikes."""
        if not self._form.has_only_texts or (self._form.is_like_list and None in fields):
            return True
        lines = as_lines(fields)
        if fields != values:
            are_numbers = place in self._numeric and _LINES_OF_NUMBERS(lines) is not None
            return not are_numbers or "" in fields
        return "\\x" in lines or (place in self._untyped and _LINE_LIKE_A_NUMBER(lines) is not None)

    def _lookalike(self, field: Value, value: Value, place: int) -> Value:
        r"""The value that `export` would also write as this field, which has become `value`; None if there is none.

        the field   has become   its lookalike
        \x41        a blob       the text
        \x41        a text       the blob
        1           a text       the number 1, in a column without a type
        1           a number     the text, in such a column
        empty       NULL         the empty text, in a file like that of `-f list`, which writes both alike
        """
        form = self._form
        if field is None:
            return "" if form.is_like_list else None
        if not isinstance(field, str):
            # A spreadsheet does not tell 1.0 from 1.
            is_whole = form.format == "xlsx" and isinstance(field, int) and place in self._untyped
            return float(field) if is_whole and float(field) == field else None
        if field == self._null:
            return None
        if not isinstance(value, str):  # the import has converted the field, so the lookalike is its text
            # A numeric column cannot have the text of a number.
            return None if place in self._numeric and _NUMBER(field) else field
        if (blob := blob_of(field)) is not None:
            return blob
        if place in self._untyped and not form.is_json:
            return exported_as(field) if form.has_only_texts else long_number(field)
        return None


def _bare(column: str) -> str:
    """The SQL for a column's value without affinity and collation. COLLATE would spread to comparisons around it."""
    return f"ifnull({column}, NULL)"


def are_same(values: Mapping[str, str]) -> str:
    """The SQL for whether these columns have exactly these values, whatever their affinities and collations are."""
    columns = {quoted(name): value for name, value in values.items()}
    same = [f"{_bare(old)} IS {value} AND typeof({old}) = typeof({value})" for old, value in columns.items()]
    return f"({joined(' AND ', same)})"


def is_garbled_to(old: str, value: str, form: FileForm) -> str:
    """The SQL for whether `value` is what an export makes of the text in the column `old`, if it loses a part.

    The field does not tell what was lost, so no lookalike can be computed for it. The server compares the two instead.
    """
    if form.is_json:  # each byte that is not UTF-8 has become U+FFFD
        return f"""(instr({value}, char(65533)) AND typeof({old}) = 'text'
            AND length(CAST({old} AS BLOB)) = length(CAST(replace({value}, char(65533), '?') AS BLOB))
            AND hex({old}) GLOB replace(hex({value}), 'EFBFBD', '[89A-F]?'))"""
    # It is cut off at a NUL, as by printf. A text sorts after its own beginning, which rules out most values quickly.
    return f"""({_bare(old)} > {value} AND typeof({old}) = 'text' AND instr({old}, char(0))
        AND printf('%s', {old}) = {value} || '')"""
