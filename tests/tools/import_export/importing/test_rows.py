"""Values reach the server as they are in the file, however many records are read at once."""

from __future__ import annotations

from io import BytesIO
from typing import TYPE_CHECKING, Any

from hypothesis import given, settings
from hypothesis import strategies as st

from dqshell.render.values import real_text
from dqshell.tools.import_export.importing.delimited import CSV, DelimitedRecords
from dqshell.tools.import_export.importing.rows import RowMaker
from dqshell.tools.import_export.importing.table import column_types
from dqshell.wire.values import decode_params

if TYPE_CHECKING:
    from collections.abc import Sequence

COLUMNS = [("i", "INTEGER"), ("r", "REAL"), ("t", "TEXT")]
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
    source = RowMaker(records(rows, quotes), COLUMNS, "csv", None)
    found: list[tuple[Any, ...]] = []
    while chunk := source.take(most, may_wait=True):
        assert chunk.pack is not None
        data = chunk.pack.encode().data
        values, _ = decode_params(data, 0, len(data))
        assert list(values) == list(chunk.pack.values)
        found += zip(*[iter(values)] * 3, strict=True)
    assert [(None if i is None else int(i), r, t) for i, r, t in found] == rows


@given(
    st.lists(st.tuples(INTEGERS | st.none(), REALS, TEXTS, INTEGERS | st.sampled_from([0.5, 2.25])), max_size=12),
)
def test_numbers_are_known_in_a_whole_file(rows: list[tuple[Any, ...]]) -> None:
    types = column_types(records(rows, quotes=False), 4, None, lambda _: None).types
    assert types[0] == ("INTEGER" if any(row[0] is not None for row in rows) else "TEXT")
    assert types[1] == ("REAL" if rows and all(repr(row[1]) != "-0.0" for row in rows) else "TEXT")
    kinds = {type(row[3]) for row in rows}
    assert types[3] == {0: "TEXT", 1: "INTEGER" if int in kinds else "REAL", 2: "NUMERIC"}[len(kinds)]


def test_what_would_not_read_back_is_text() -> None:
    for text in (
        "007",
        "1.50",
        "+1",
        "1_000",
        "1e5",
        " 1",
        "1,5",
        "٣",
        "0x10",
        "9223372036854775808",
        "-0",
        "nan",
        "9" * 5000,
    ):
        for others in ([], ["1"], ["0.5"]):
            column = [[value] for value in [*others, text]]
            assert column_types(records(column, quotes=False), 1, None, lambda _: None).types == ["TEXT"], column
    assert column_types(records([["1"], ["1.0"]], quotes=False), 1, None, lambda _: None).types == ["TEXT"]


def test_a_text_among_numbers_changes_no_other_column() -> None:
    file = BytesIO(b"1.5,1\n2.5,none\n")
    chunk = RowMaker(DelimitedRecords(file, CSV), [("r", "REAL"), ("i", "INTEGER")], "csv", None).take(2, may_wait=True)
    assert chunk is not None
    assert chunk.pack is not None
    assert list(chunk.pack.values) == [1.5, "1", 2.5, "none"]
