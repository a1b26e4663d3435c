"""Numbers, texts and blobs as SQLite writes them."""

import ctypes
import ctypes.util
import json
import random
import sqlite3
import struct
from math import inf, isfinite, nan, nextafter

import pytest

from dqshell.render.conversions import blob_literal, blob_text, real_text
from dqshell.render.literals import _KEYWORDS, identifier
from dqshell.sqltext.quoting import text_literal


def doubles() -> list[float]:
    """More than 20,000 numbers: of any bits, of everyday sizes, and where rounding is a close thing."""
    chance = random.Random(3)
    numbers = [number for (number,) in struct.iter_unpack("d", chance.randbytes(8 * 10_000)) if isfinite(number)]
    for _ in range(2_000):
        numbers += [
            chance.random(),
            chance.uniform(-1e6, 1e6),
            chance.randrange(10**9) / 100,
            float(chance.randrange(10 ** chance.randrange(1, 19))),
            chance.randrange(10**14, 10**15) + 0.5,
            chance.randrange(10**15, 9 * 10**15) / 10,
            chance.randrange(1 << chance.randrange(1, 50)) * 5e-324,
        ]
    for exponent in range(-323, 309):
        for factor in (1, 5, 9.999999999999995):
            power = float(f"1e{exponent}") * factor
            numbers += [power, nextafter(power, 0), nextafter(power, inf)]
    return [number for number in numbers if isfinite(number)]


@pytest.mark.slow
def test_reals_are_read_back_as_they_were() -> None:
    numbers = [*doubles(), inf, -inf, -0.0]
    with sqlite3.connect(":memory:") as database:
        for number, text in zip(numbers, map(real_text, numbers), strict=True):
            assert float(text) == json.loads(text) == number
            if 1e-200 < abs(number) < 1e100:  # beyond, SQLite 3.40 may be off by the last bit
                assert database.execute(f"SELECT {text}").fetchone() == (number,)
    database.close()


def test_reals_with_few_decimals_have_the_digits_of_repr() -> None:
    chance = random.Random(4)
    short = [chance.randrange(1, 10 ** chance.randrange(1, 17)) / 1000 for _ in range(5_000)]
    for number in (*short, 0.001, 0.0005, 999_999_999_999.999, 1e12):
        for near in (number, nextafter(number, 0), nextafter(number, inf)):
            assert real_text(near) == repr(near)


@pytest.mark.parametrize(
    ("number", "text"),
    [
        (0.1, "0.1"),
        (0.1 + 0.2, "0.30000000000000004"),
        (3.0, "3.0"),
        (1e15, "1000000000000000.0"),
        (1e300, "1.0e+300"),
        (0.0001, "0.0001"),
        (0.00001, "1.0e-05"),
        (-1.5e-7, "-1.5e-07"),
        (123456789012345680.0, "1.2345678901234568e+17"),
        (inf, "1e999"),
        (-inf, "-1e999"),
        (nan, "null"),
    ],
)
def test_reals_as_text(number: float, text: str) -> None:
    assert real_text(number) == text


def test_literals() -> None:
    assert text_literal("it's") == "'it''s'"
    assert blob_literal(b"") == "X''"
    assert blob_literal(b"\x00\xff") == "X'00ff'"


def test_no_two_blobs_are_the_same_text() -> None:
    blobs = (b"text", "é".encode(), b"", b"\\x", b"\\x41", b"A", b"a\0b", b"a", b"\xff", b"\\xff", b"ff")
    for form in ("", "exact", "hex", "base64", "text"):
        assert len({blob_text(blob, form) for blob in blobs}) == len(blobs)
    assert [blob_text(blob) for blob in (b"text", b"a\0b", b"\xff")] == ["text", "\\x610062", "\\xff"]
    assert blob_text(b"text", "exact") == "\\x74657874"


def test_the_words_that_must_be_quoted_are_those_of_sqlite() -> None:
    name = ctypes.util.find_library("sqlite3")
    if name is None:
        pytest.skip("needs the SQLite library")
    library = ctypes.CDLL(name)
    library.sqlite3_libversion.restype = ctypes.c_char_p
    if not library.sqlite3_libversion().startswith(b"3.40."):
        pytest.skip("needs SQLite 3.40")
    words = set()
    for number in range(library.sqlite3_keyword_count()):
        word, size = ctypes.c_char_p(), ctypes.c_int()
        library.sqlite3_keyword_name(number, ctypes.byref(word), ctypes.byref(size))
        assert word.value is not None
        words.add(word.value[: size.value].decode())
    assert words == _KEYWORDS


def test_names_are_quoted_where_they_must_be() -> None:
    quoted = [identifier(name) for name in ("t", "_1", "order", "a b", 'a"b', "é", "1a", "")]
    assert quoted == ["t", "_1", '"order"', '"a b"', '"a""b"', '"é"', '"1a"', '""']
