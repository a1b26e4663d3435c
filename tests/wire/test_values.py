import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.errors.classes import LocalProtocolError, RemoteProtocolError
from dqshell.wire import values
from dqshell.wire.values import Value
from tests.wire.strategies import TEXT, VALUE


@given(params=st.lists(VALUE, max_size=20), before=st.integers(0, 3))
def test_parameters_come_back_as_they_were(params: list[Value], before: int) -> None:
    start = before * 8
    body = bytes(start) + values.encode_params(params)
    assert values.decode_params(body, start, len(body)) == (tuple(params), len(body))


@given(texts=st.lists(st.one_of(TEXT, TEXT, st.none()), min_size=1, max_size=20))
def test_many_texts_are_encoded_as_each_is(texts: list[str | None]) -> None:
    codes = bytes([values.NULL if text is None else values.TEXT for text in texts])
    head = bytes([len(texts)]) + codes
    cells = b"".join(bytes(8) if text is None else values.encode_text(text) for text in texts)
    assert values.encode_params(texts) == head + bytes(-len(head) % 8) + cells


@given(some=st.lists(st.one_of(VALUE, st.text("ab é\t\r\n€", max_size=20)), min_size=1, max_size=20))
def test_more_than_255_parameters_come_back_as_they_were(some: list[Value]) -> None:
    params = (some * 300)[:300]
    data = values.ManyParams(params).data
    assert values.decode_params(data, 0, len(data), count_size=4) == (tuple(params), len(data))


@pytest.mark.parametrize("bad", ["nul\0", "\ud800", "é\ud800", "é\0"])
def test_of_many_texts_the_one_that_cannot_be_sent_is_named(bad: str) -> None:
    for others in (["a", "b"], ["é", None]):
        with pytest.raises(LocalProtocolError, match="parameter 3: the text has a"):
            values.encode_params([*others, bad, "c"])


@given(body=st.binary(max_size=100).map(lambda data: data + bytes(-len(data) % 8)))
def test_any_bytes_are_parameters_or_malformed(body: bytes) -> None:
    try:
        params, at = values.decode_params(body, 0, len(body))
    except RemoteProtocolError:
        return
    assert len(params) <= len(body)
    assert at <= len(body)


def test_parameters_are_a_count_then_types_then_values() -> None:
    assert values.encode_params((1, 0.5, "four", b"b", None)) == (
        bytes([5, 1, 2, 3, 4, 5, 0, 0])
        + bytes([1, 0, 0, 0, 0, 0, 0, 0])
        + bytes([0, 0, 0, 0, 0, 0, 0xE0, 0x3F])
        + b"four\0\0\0\0"
        + bytes([1, 0, 0, 0, 0, 0, 0, 0])
        + b"b\0\0\0\0\0\0\0"
        + bytes(8)
    )


def test_no_parameters_are_no_bytes() -> None:
    assert values.encode_params(()) == b""


def test_255_parameters_fit_and_256_are_refused() -> None:
    assert values.encode_params((None,) * 255)[0] == 255
    with pytest.raises(LocalProtocolError, match="256 parameters"):
        values.encode_params((None,) * 256)


def test_a_boolean_is_an_integer() -> None:
    assert values.encode_params((True, False)) == values.encode_params((1, 0))


def test_a_nan_is_sent_as_it_is() -> None:
    body = values.encode_params((math.nan,))
    ((value,), _) = values.decode_params(body, 0, len(body))
    assert isinstance(value, float)
    assert math.isnan(value)


@pytest.mark.parametrize(
    ("value", "complaint"),
    [
        (2**63, "parameter 2: .* more than 64 bits"),
        (-(2**63) - 1, "parameter 2: .* more than 64 bits"),
        ("cut\0off", "parameter 2: the text has a NUL"),
        ("\ud800", "parameter 2: the text has a lone surrogate"),
        (bytearray(b"no"), "parameter 2: an object of type bytearray is not"),
        ([1], "parameter 2: an object of type list is not"),
    ],
)
def test_what_cannot_be_sent_is_named_by_its_position(value: Value, complaint: str) -> None:
    with pytest.raises(LocalProtocolError, match=complaint):
        values.encode_params((1, value))


def test_text_that_is_not_utf_8_survives() -> None:
    body = values.encode_text("\udcffgrün")
    assert body.startswith(b"\xffgr\xc3\xbcn\0")
    assert values.decode_text(body, 0, len(body)) == ("\udcffgrün", 8)


@pytest.mark.parametrize("length", range(20))
def test_texts_and_blobs_fill_whole_words(length: int) -> None:
    text = values.encode_text("x" * length)
    assert len(text) == (length + 8) // 8 * 8
    blob = values.encode_blob(b"x" * length)
    assert len(blob) == 8 + (length + 7) // 8 * 8
    assert values.decode_blob(blob, 0, len(blob)) == (b"x" * length, len(blob))


def test_what_is_in_the_padding_means_nothing() -> None:
    assert values.decode_text(b"one\0junk", 0, 8) == ("one", 8)
    assert values.decode_blob(b"\2" + bytes(7) + b"ab junk!", 0, 16) == (b"ab", 16)


@pytest.mark.parametrize(
    "body",
    [
        b"",
        bytes(7),
        b"\1" + bytes(7),
        b"\11" + bytes(7) + bytes(8),
        b"\xff" * 8 + bytes(8),
    ],
)
def test_a_blob_that_is_cut_off_is_malformed(body: bytes) -> None:
    with pytest.raises(RemoteProtocolError, match="longer than its message"):
        values.decode_blob(body, 0, len(body))


@pytest.mark.slow
@pytest.mark.parametrize("body", [b"\1\1" + bytes(6), b"\1\3" + bytes(6) + b"no end!!", b"\1\6" + bytes(14), b"\xff"])
def test_parameters_that_are_cut_off_or_of_no_type_are_malformed(body: bytes) -> None:
    with pytest.raises(RemoteProtocolError):
        values.decode_params(body, 0, len(body))
