"""The text of a result does not depend on how its rows are divided into pages."""

import csv
import io
import json
from math import inf, nan
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dqshell.render.value_text import Value
from tests.render.oracle import MODES, render
from tests.wire.strategies import I64, TEXT, VALUE

type Row = tuple[Value, ...]

AWKWARD: list[Row] = [
    *[
        (text, text)
        for text in ("plain", "", "a,b", 'a "b"', "it's", "a b", "a\tb", "a\nb\r\n", "\\", "\\N", "é", "日本")
    ],
    *[(text, None) for text in ("\udcff", "\x01\x7f", "{c0}", "%s", "x\udc80é", "a|b", "-5", "NULL", "y" * 300)],
    *[(text, "=A1") for text in ("a\0b c", "\0", "www", ".", "_", "a_", "<", "&", "amp;")],
    *[(number, number) for number in (0, -1, 2**63 - 1, -(2**63), 2**53 + 1)],
    *[(real, real) for real in (0.1, 1e300, -0.0, 3.0, 1e15, 1e14, inf, -inf, nan, 5e-324, 1e-5, 1 / 3, 4.35)],
    *[(blob, "after it") for blob in (b"", b"\0", b"ab\0cd", b"\xff\xfe", b"text", b"a,b", "é".encode(), b"a\tb\\")],
]

COLUMN = st.sampled_from([I64, st.floats(allow_nan=False), TEXT, st.binary(max_size=20), st.none(), VALUE])
PAGE = st.lists(COLUMN, min_size=1, max_size=4).flatmap(lambda columns: st.lists(st.tuples(*columns), min_size=1))

OPTIONS = st.fixed_dictionaries(
    {
        "headers": st.booleans(),
        "nullvalue": st.sampled_from(["", "NULL", "a,b", "é", "{}", '"', "\\", "\udcff"]),
        "big_integers_as_text": st.booleans(),
        "blobs": st.sampled_from(["", "hex", "base64"]),
        "formulas": st.sampled_from(["", "text"]),
    },
    optional={
        "separator": st.sampled_from([",", ";", "|", " ", '"', "'", "é", "", "ab", "1", "\t", "{", "\\", "x", "\n"]),
        "row_separator": st.sampled_from(["\n", "\r\n", "", "é", "||", "{c0}"]),
    },
)


@pytest.mark.parametrize("mode", MODES)
def test_awkward_values_look_the_same_together_as_alone(mode: str) -> None:
    assert render(mode, "ab", AWKWARD) == render(mode, "ab", *[[row] for row in AWKWARD])


@pytest.mark.slow
@pytest.mark.sampled(2)
@pytest.mark.parametrize("mode", ["ascii", "csv", "insert", "json", "jsonl", "list", "tsv"])
@settings(max_examples=30)
@given(page=PAGE, options=OPTIONS)
def test_any_rows_look_the_same_together_as_alone(mode: str, page: list[Row], options: dict[str, Any]) -> None:
    names = "abcd"[: len(page[0])]
    assert render(mode, names, page, **options) == render(mode, names, *[[row] for row in page], **options)


WORDS = st.text(st.characters(codec="utf-8", exclude_characters="\0") | st.sampled_from("\"', ;\r\n\\Né"))


@given(st.lists(st.tuples(I64, WORDS, st.floats(allow_nan=False), WORDS | st.none()), min_size=1))
def test_the_modules_csv_and_json_read_the_values_back(page: list[Row]) -> None:
    assert [tuple(row.values()) for row in json.loads(render("json", "abcd", page))] == page
    lines = csv.reader(io.StringIO(render("csv", "abcd", page), newline=""), strict=True)
    assert [(int(a), b, float(c), d) for a, b, c, d in lines] == [(a, b, c, d or "") for a, b, c, d in page]
