"""Values reach the server as they are in the file, however many records are read at once."""

from collections.abc import Callable, Sequence
from io import BytesIO
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dqshell.driver.bulk.batch import most_rows
from dqshell.driver.quirks.typed_values import Fitted
from dqshell.errors import DataError
from dqshell.render.conversions import real_text
from dqshell.tools.import_export.importing.delimited_records import CSV, DelimitedRecords
from dqshell.tools.import_export.importing.import_plan import FileForm
from dqshell.tools.import_export.importing.numbers import COMMA, PLAIN, POINT, Style
from dqshell.tools.import_export.importing.row_maker import RowMaker, _number
from dqshell.tools.import_export.importing.target_table import TargetColumn
from dqshell.wire.values import decode_params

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


LIKE_NUMBERS = (
    st.none()
    | st.from_regex(r"-?[0-9]{1,20}([.,][0-9]{1,4}([eE]-?[0-9])?)?", fullmatch=True)
    | st.text("019.,-+e_ \n٣", max_size=5)
)


def converted(convert: Callable[[], Sequence[object]]) -> str:
    try:
        return repr(list(convert()))
    except DataError as error:
        return error.message


@pytest.mark.parametrize("kind", ["INTEGER", "REAL", "NUMERIC", "DATETIME"])
@given(st.lists(LIKE_NUMBERS, min_size=1, max_size=3), st.sampled_from([PLAIN, POINT, COMMA]), st.booleans())
@settings(max_examples=6 * settings().max_examples)
def test_a_whole_column_is_converted_as_each_field_is(
    kind: str, fields: list[str | None], style: Style, takes_texts: bool
) -> None:
    column = TargetColumn("c", kind, style=style, takes_texts=takes_texts)
    maker = RowMaker(records([], False), [column], FileForm("csv"))
    fitted = Fitted("c", kind, has_nulls=True)
    singly = converted(lambda: [fitted[field] if kind == "DATETIME" else _number(field, column) for field in fields])
    assert converted(lambda: maker.pack_records([(1, [field]) for field in fields]).values) == singly


@pytest.mark.parametrize(("first", "counts"), [("1,1,a", [500, 500]), ("x,1,a", [500, 85]), ("1,1,a,", [85, 500])])
def test_a_chunk_is_large_only_if_it_is_split_at_once_and_no_record_was_bad(first: str, counts: list[int]) -> None:
    assert most_rows(len(COLUMNS)) == 85
    text = first + "\n" + "2,2.5,b\n" * 2000
    maker = RowMaker(DelimitedRecords(BytesIO(text.encode()), CSV), COLUMNS, FileForm("csv"))
    chunks = [maker.take(500, may_wait=True) for _ in counts]
    assert [chunk and chunk.count for chunk in chunks] == counts


def test_a_chunk_of_long_records_has_few_of_them() -> None:
    maker = RowMaker(records([(1, 1.5, "a" * 50_000)] * 100, False), COLUMNS, FileForm("csv"))
    while chunk := maker.take(500, may_wait=True):
        assert chunk.pack is not None
        assert chunk.pack.size < 1 << 19
