import math
import sys
from collections.abc import Callable, Sequence
from struct import pack

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.errors.classes import LocalProtocolError, RemoteProtocolError
from dqshell.wire import row_values
from dqshell.wire.rows import RowDecoder
from dqshell.wire.values import BOOLEAN, FLOAT, INTEGER, ISO8601, UNIXTIME, Value
from tests.wire import naive
from tests.wire.strategies import I64, TEXT, VALUE

type Row = tuple[Value, ...]

BODIES = 3


# Columns of one type now and then have another, or are NULL: that makes headers repeat.
COLUMN = st.sampled_from([I64, st.floats(allow_nan=False), TEXT, st.binary(max_size=20), st.none(), VALUE])


@st.composite
def result_sets(draw: st.DrawFn) -> tuple[list[str], list[list[Row]]]:
    """The names of the columns, and the rows body by body."""
    columns = draw(st.lists(COLUMN, min_size=1, max_size=20))
    names = draw(st.lists(TEXT, min_size=len(columns), max_size=len(columns)))
    few = [draw(st.tuples(*columns)) for _ in range(draw(st.integers(1, 4)))]
    rows = st.sampled_from(few) | st.tuples(*columns)
    bodies = [draw(st.lists(rows, min_size=1, max_size=3)) for _ in range(BODIES)]
    return names, bodies


def decode_all(bodies: Sequence[bytes]) -> list[Row]:
    decoder = RowDecoder()
    rows: list[Row] = []
    for body in bodies:
        more, done = decoder.decode(body)
        rows += more
        assert done is body.endswith(naive.DONE)
    return rows


@pytest.mark.slow
@given(result_sets())
def test_rows_come_back_as_they_were(result_set: tuple[list[str], list[list[Row]]]) -> None:
    names, batches = result_set
    decoder = RowDecoder()
    for batch in batches:
        assert decoder.decode(naive.encode(names, batch, naive.PART)) == (batch, False)
        assert decoder.columns == names
    assert decoder.decode(naive.encode(names, [])) == ([], True)


def alternating(i: int) -> Row:
    return (i, f"name {i}", i / 3, (None, b"blob %d" % i, i)[i % 3])


def every_combination(i: int) -> Row:
    return tuple(None if i * 7919 >> j & 1 else (i, 0.5, "x", b"y")[j % 4] for j in range(10))


def texts_behind_a_thousand_kinds(i: int) -> Row:
    """Of so many kinds of rows, the first ones are forgotten."""
    if i < 1930 or i >= 2930:
        return (None if i < 1930 else "text",) * 16
    return tuple(0 if (i - 1930) >> j & 1 else None for j in range(16))


TABLES: dict[str, Callable[[int], Row]] = {
    "alternating": alternating,
    "text": lambda i: (i, "x" * (i % 23), i / 3),
    "integers": lambda i: (i, -i, i << 40),
    "nulls": lambda i: (i, i / 3, None),
    "only nulls": lambda i: (None, None),
    "sixteen": lambda i: tuple(range(i, i + 16)),
    "seventeen": lambda i: (*range(i, i + 16), None if i % 2 else "x"),
    "wide": lambda i: tuple((i, f"{i}", None, b"", 0.5)[(i + j) % 5] for j in range(60)),
    "late change": lambda i: (i, i) if i < 2700 else (i, "text"),
    "every combination": every_combination,
    "texts behind a thousand kinds": texts_behind_a_thousand_kinds,
    "not UTF-8": lambda i: (i, "\udcff" if i % 500 == 0 else "fine"),
}


@pytest.mark.slow
@pytest.mark.sampled(6)
@pytest.mark.parametrize("kind", TABLES)
def test_pages_as_a_server_makes_them_are_decoded_as_the_naive_decoder_does(kind: str) -> None:
    rows = [TABLES[kind](i) for i in range(3000)]
    bodies = naive.encode_pages([f"c{column}" for column in range(len(rows[0]))], rows)
    assert len(bodies) > 16
    assert decode_all(bodies) == rows == [row for body in bodies for row in naive.decode(body)]


def test_the_widest_rows_that_a_server_can_send() -> None:
    rows: list[Row] = [(i,) * 500 for i in range(20)]
    assert decode_all(naive.encode_pages([f"c{column}" for column in range(500)], rows)) == rows


def test_a_null_in_a_text_column_stays_null() -> None:
    decoder = RowDecoder()
    rows: list[Row] = [("",), (None,), ("None",)]
    assert decoder.decode(naive.encode(["t"], rows)) == (rows, True)


def test_types_are_those_of_sqlite() -> None:
    row = (True, 1.0, "1", b"1", None, -0.0, math.inf)
    ((integer, real, *rest),), _ = RowDecoder().decode(naive.encode(list("abcdefg"), [row]))
    assert (type(integer), type(real)) == (int, float)
    assert rest == ["1", b"1", None, -0.0, math.inf]
    assert isinstance(rest[3], float)
    assert math.copysign(1, rest[3]) == -1


def test_a_nan_is_a_float() -> None:
    (((value,),), _) = RowDecoder().decode(naive.encode(["n"], [(math.nan,)]))
    assert isinstance(value, float)
    assert math.isnan(value)


@pytest.mark.parametrize("size", [4096, 2 << 20])
def test_a_row_may_be_larger_than_a_page(size: int) -> None:
    decoder = RowDecoder()
    rows: list[Row] = [("x" * size, b"y" * size), ("", b"")]
    assert decoder.decode(naive.encode(["t", "b"], rows, naive.PART)) == (rows, False)
    assert decoder.decode(naive.encode(["t", "b"], [])) == ([], True)


def test_what_is_in_the_padding_means_nothing() -> None:
    body = (
        (pack("<Q", 2) + b"a\0junk!!" + b"b\0JUNK!!")
        + (b"\x43" + b"\0junk!!" + b"text\0???" + pack("<Q", 3) + b"blo\xff\xff\xff\xff\xff")
        + naive.PART
    )
    decoder = RowDecoder()
    for _ in range(9):
        assert decoder.decode(body) == ([("text", b"blo")], False)
    assert decoder.columns == ["a", "b"]


def test_a_result_without_columns_is_complete() -> None:
    decoder = RowDecoder()
    assert decoder.decode(bytes(8) + naive.DONE) == ([], True)
    assert decoder.columns == []


def test_times_and_booleans_come_as_they_were_sent() -> None:
    def body(first: int, second: int, a: bytes, b: int) -> bytes:
        return (
            naive.encode(["a", "b"], [], b"") + bytes([first | second << 4] + [0] * 7) + a + pack("<q", b) + naive.PART
        )

    text = body(ISO8601, BOOLEAN, b"2026-11\0", 5)
    number = body(UNIXTIME, 1, pack("<q", -1), 1)
    decoder = RowDecoder()
    for _ in range(9):
        assert decoder.decode(text) == ([("2026-11", 5)], False)
        assert decoder.decode(number) == ([(-1, 1)], False)


def test_one_result_after_another() -> None:
    times = naive.encode(["a"], [], b"") + bytes([UNIXTIME] + [0] * 7) + pack("<q", 7) + naive.DONE
    decoder = RowDecoder()
    results: list[tuple[bytes, list[str], list[Row], bool]] = [
        (naive.encode(["a"], [(1,)]), ["a"], [(1,)], False),
        (times, ["a"], [(7,)], True),
        (times, ["a"], [(7,)], True),
        (naive.encode(["a"], [("x",)]), ["a"], [("x",)], False),
        (naive.encode(["a", "b"], [(1, None)]), ["a", "b"], [(1, None)], False),
        (naive.encode(["b"], []), ["b"], [], False),
    ]
    for body, columns, rows, is_converted in results:
        decoder.begin()
        assert decoder.decode(body) == (rows, True)
        assert (decoder.columns, decoder.is_converted) == (columns, is_converted)


def test_names_may_change_but_not_their_number() -> None:
    decoder = RowDecoder()
    decoder.decode(naive.encode(["a", "b"], [(1, 2)], naive.PART))
    assert decoder.decode(naive.encode(["a", "renamed"], [(3, 4)], naive.PART)) == ([(3, 4)], False)
    assert decoder.columns == ["a", "b"]
    with pytest.raises(RemoteProtocolError, match="3 columns after 2"):
        decoder.decode(naive.encode(["a", "b", "added"], [(5, 6, 7)]))


def test_a_page_full_of_names_is_an_error_since_the_server_would_send_it_for_ever() -> None:
    with pytest.raises(LocalProtocolError, match="without rows forever") as caught:
        RowDecoder().decode(naive.encode(["x" * 4096], [], naive.PART))
    assert "AS" in caught.value.advice


MALFORMED = {
    "nothing": b"",
    "a marker alone": naive.DONE,
    "no marker": naive.encode(["a"], [(1,)], b""),
    "half a word": naive.encode(["a"], [(1,)], b"") + b"\xff" * 12,
    "half a marker": naive.encode(["a"], [(1,)], b"\xff" * 7 + b"\xee"),
    "something behind the marker": naive.encode(["a"], [(1,)]) + b"x" * 8 + naive.DONE,
    "two markers": naive.encode(["a"], [(1,)]) + naive.DONE,
    "a huge number of columns": pack("<Q", 2**60) + bytes(64) + naive.DONE,
    "more columns than names": pack("<Q", 3) + b"a" + bytes(7) + b"b" + bytes(7) + naive.DONE,
    "a name without an end": pack("<Q", 1) + b"x" * 8 + naive.DONE,
    "a row without columns": bytes(16) + naive.DONE,
    "a type that there is not": naive.encode(["a"], [], b"") + pack("<QQ", 6, 0) + naive.DONE,
    "a header alone": naive.encode(["a"], [], b"") + pack("<Q", 1) + naive.DONE,
    "half a header": naive.encode(["a"] * 17, [], b"") + b"\x11" * 8 + naive.DONE,
    "an integer that is cut off": naive.encode(["a", "b"], [], b"") + pack("<Qq", 0x11, 1) + naive.DONE,
    "a text without an end": naive.encode(["a"], [], b"") + pack("<Q", 3) + b"x" * 8 + naive.DONE,
    "a text without an end, then a number": naive.encode(["a", "b"], [], b"")
    + pack("<Q", 0x13)
    + b"x" * 8
    + naive.DONE,
    "a blob without a length": naive.encode(["a"], [], b"") + pack("<Q", 4) + naive.DONE,
    "a blob beyond the end": naive.encode(["a"], [], b"") + pack("<QQ", 4, 9) + b"x" * 8 + naive.DONE,
    "a NULL that is cut off": naive.encode(["a", "b"], [], b"") + pack("<Qq", 0x51, 1) + naive.DONE,
    "a huge blob": naive.encode(["a"], [], b"") + pack("<QQ", 4, 2**64 - 1) + b"x" * 8 + naive.DONE,
    "a huge blob, then a text": naive.encode(["a", "b"], [], b"")
    + pack("<QQ", 0x34, 2**64 - 9)
    + b"x" * 8
    + naive.DONE,
    "a huge blob, then a number": naive.encode(["a", "b"], [], b"") + pack("<QQ", 0x14, 2**62) + b"x" * 8 + naive.DONE,
}


@pytest.mark.parametrize("what", MALFORMED)
def test_malformed_rows_are_refused(what: str) -> None:
    with pytest.raises(RemoteProtocolError, match="malformed Rows"):
        RowDecoder().decode(MALFORMED[what])


@given(body=st.binary(max_size=80).map(lambda data: data + bytes(-len(data) % 8) + naive.DONE))
def test_any_garbage_gives_rows_or_an_error(body: bytes) -> None:
    try:
        rows, done = RowDecoder().decode(body)
    except RemoteProtocolError:
        return
    assert done
    assert len(rows) <= len(body)


@given(page=st.lists(st.tuples(I64, TEXT, st.binary(max_size=9)), min_size=1), data=st.data())
def test_a_damaged_response_is_refused_or_read_as_the_naive_decoder_does(page: list[Row], data: st.DataObject) -> None:
    body = bytearray(naive.encode(["a", "b", "c"], page, naive.PART))
    for _ in range(data.draw(st.integers(1, 3))):
        body[data.draw(st.integers(32, len(body) - 1))] = data.draw(st.integers(0, 255))
    try:
        rows, _ = RowDecoder().decode(bytes(body))
    except RemoteProtocolError:
        return
    assert repr(rows) == repr(naive.decode(bytes(body)))  # a NaN is not equal to itself


@pytest.mark.skipif(sys.byteorder == "big", reason="the other tests run that code here")
def test_a_big_endian_machine_reverses_the_bytes_of_numbers(monkeypatch: pytest.MonkeyPatch) -> None:
    """With its code, this little-endian machine reads numbers as if they were big-endian."""
    body = naive.encode(["a", "b"], [], b"") + pack("<Q", INTEGER | FLOAT << 4) + pack(">qd", -7, 0.1)
    monkeypatch.setattr("sys.byteorder", "big")
    assert row_values.RowReader(2).read(body, 24, 48, 48) == ([(-7, 0.1)], 48)
