"""Values reach the server as they are in the file, however many records are read at once."""

from __future__ import annotations

from io import BytesIO
from typing import TYPE_CHECKING, Any

from hypothesis import given, settings
from hypothesis import strategies as st

from dqshell.render.values import real_text
from dqshell.tools.import_export.importing.delimited import CSV, DelimitedRecords
from dqshell.tools.import_export.importing.plan import FileForm
from dqshell.tools.import_export.importing.rows import RowMaker
from dqshell.tools.import_export.importing.table import TargetColumn
from dqshell.wire.values import decode_params

if TYPE_CHECKING:
    from collections.abc import Sequence

COLUMNS = [TargetColumn("i", "INTEGER"), TargetColumn("r", "REAL"), TargetColumn("t", "TEXT")]
INTEGERS = st.integers(-(1 << 63), (1 << 63) - 1)
REALS = st.floats(allow_nan=False, allow_infinity=False)
TEXTS = st.text(st.sampled_from('a", \n;\x1f\x7fé'), max_size=8) | st.just("\x7f" * 7)


def records(rows: Sequence[Sequence[object]], quotes: bool) -> DelimitedRecords:
    """A file with these, as export writes it. Without `quotes`, only where they are needed."""
    found = DelimitedRecords(
        BytesIO("".join(",".join(cell(value, quotes) for value in row) + "\n" for row in rows).encode()), CSV
    )
    found.has_nulls = True
    return found


def cell(value: object, quotes: bool) -> str:
    if value is None:
        return ""
    text = value if isinstance(value, str) else real_text(value) if isinstance(value, float) else str(value)
    needs_quotes = text == "" or not set(text).isdisjoint('",\n')
    return '"' + text.replace('"', '""') + '"' if needs_quotes or (quotes and isinstance(value, str)) else text


@given(
    st.lists(st.tuples(INTEGERS | st.none(), REALS | st.none(), TEXTS | st.none()), min_size=1, max_size=12)
    | st.lists(st.tuples(INTEGERS, REALS, TEXTS), min_size=1, max_size=12),
    st.integers(1, 12),
    st.booleans(),
)
@settings(max_examples=6 * settings().max_examples)
def test_values_are_sent_exactly_as_they_are(rows: list[tuple[Any, ...]], most: int, quotes: bool) -> None:
    source = RowMaker(records(rows, quotes), COLUMNS, FileForm("csv"))
    found: list[tuple[Any, ...]] = []
    while chunk := source.take(most, may_wait=True):
        assert chunk.pack is not None
        data = chunk.pack.encode().data
        values, _ = decode_params(data, 0, len(data))
        assert list(values) == list(chunk.pack.values)
        found += zip(*[iter(values)] * 3, strict=True)
    assert [(None if i is None else int(i), r, t) for i, r, t in found] == rows
