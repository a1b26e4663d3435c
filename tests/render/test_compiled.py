"""The compiled module writes and decodes rows as the Python code does, which is the reference."""

from __future__ import annotations

from math import inf, nan
from struct import pack, unpack
from typing import TYPE_CHECKING, Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dqshell.errors.classes import RemoteProtocolError
from dqshell.render.renderer import open_renderer
from dqshell.render.settings import Settings
from dqshell.wire import rows
from dqshell.wire.rows import RowDecoder
from tests.render.oracle import MODES
from tests.wire import naive
from tests.wire.strategies import I64, TEXT, VALUE

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from dqshell.render.values import Value

    Row = tuple[Value, ...]

pytestmark = [pytest.mark.slow, pytest.mark.skipif(rows.compiled() is None, reason="the compiled module was not built")]

FAST = ("ascii", "csv", "insert", "json", "jsonl", "list", "tabs", "tsv")

AWKWARD: list[Row] = [
    *[
        (text, text)
        for text in ("plain", "", "a,b", 'a "b"', "it's", "a b", "a\tb", "a\nb\r\n", "\\", "\\N", "é", "日本")
    ],
    *[(text, None) for text in ("\udcff", "\x01\x7f", "{c0}", "%s", "x\udc80é", "a|b", "-5", "NULL", "y" * 300)],
    *[(number, number) for number in (0, -1, 2**63 - 1, -(2**63), 2**53 + 1)],
    *[(real, real) for real in (0.1, 1e300, -0.0, 3.0, 1e15, 1e14, inf, -inf, 5e-324, 1e-5, 1 / 3, -2 / 3, 4.35)],
    *[(blob, "after it") for blob in (b"", b"\0", b"ab\0cd", b"\xff\xfe", b"text", b"a,b", "é".encode(), b"a\tb\\")],
]


def settings_of(mode: str, **options: Any) -> Settings:
    chosen = Settings(mode)
    for name, value in options.items():
        setattr(chosen, name, value)
    return chosen


def shown(chosen: Settings, names: Sequence[str], bodies: Iterable[bytes], *, plainly: bool = False) -> tuple[str, int]:
    """What a result looks like, and how many of its pages came as text. `plainly`: without the compiled module."""
    written: list[str] = []
    renderer = open_renderer(chosen, written.append)
    renderer.columns(names)
    decoder = RowDecoder()
    decoder.form = renderer.form
    texts = 0
    for body in bodies:
        with pytest.MonkeyPatch.context() as patch:
            if plainly:
                patch.setattr(rows, "compiled", lambda: None)
            page, _ = decoder.decode(body)
        if isinstance(page, str):
            texts += 1
            renderer.text(page)
        else:
            renderer.rows(page)
    renderer.finish()
    return "".join(written), texts


def responses(names: Sequence[str], pages: Sequence[Sequence[Row]]) -> list[bytes]:
    """One that is decoded before the format is known, the pages, and the end."""
    return [*[naive.encode(names, page, naive.PART) for page in (pages[0], *pages)], naive.encode(names, [])]


COLUMN = st.sampled_from([I64, st.floats(allow_nan=False), TEXT, st.binary(max_size=20), st.none(), VALUE])


@st.composite
def results(draw: st.DrawFn) -> tuple[list[str], list[list[Row]]]:
    columns = draw(st.lists(COLUMN, min_size=1, max_size=4))
    names = draw(st.lists(TEXT, min_size=len(columns), max_size=len(columns)))
    return names, draw(st.lists(st.lists(st.tuples(*columns), min_size=1, max_size=3), min_size=1, max_size=4))


OPTIONS = st.fixed_dictionaries(
    {
        "headers": st.booleans(),
        "nullvalue": st.sampled_from(["", "NULL", "a,b", "é", "{}", '"', "\\", "\udcff"]),
        "big_integers_as_text": st.booleans(),
        "blobs": st.sampled_from(["", "hex", "base64"]),
    },
    optional={
        "separator": st.sampled_from([",", ";", "|", " ", '"', "'", "é", "", "ab", "1", "\t", "{", "\\", "x", "\n"]),
        "row_separator": st.sampled_from(["\n", "\r\n", "", "é", "||", "{c0}"]),
    },
)


@pytest.mark.sampled(2)
@pytest.mark.parametrize("mode", FAST)
@settings(max_examples=30)
@given(result=results(), options=OPTIONS)
def test_any_result_looks_the_same_either_way(
    mode: str, result: tuple[list[str], list[list[Row]]], options: dict[str, Any]
) -> None:
    names, pages = result
    chosen = settings_of(mode, **options)
    bodies = responses(names, pages)
    texts = (shown(chosen, names, bodies, plainly=plainly)[0] for plainly in (False, True))
    compiled, plain = (text.encode("utf-8", "surrogateescape") for text in texts)  # two cells may make one character
    assert compiled == plain


@pytest.mark.parametrize("mode", FAST)
def test_every_awkward_value_comes_as_text(mode: str) -> None:
    chosen, names = settings_of(mode, nullvalue="<null>"), ["a", 'b "é" {x}']
    bodies = responses(names, [[row] for row in AWKWARD])
    text, pages = shown(chosen, names, bodies)
    assert text == shown(chosen, names, bodies, plainly=True)[0]
    assert pages == len(AWKWARD) - 2  # texts that are not UTF-8 are left to Python


@pytest.mark.parametrize("mode", FAST)
def test_plain_pages_before_and_after_one_that_needs_care(mode: str) -> None:
    plain: list[Row] = [(1, "plain", 0.5, b"blob")]
    odd: list[Row] = [(2, 'o"d\td,\\é\n', 1 / 3, b"b\0\xff"), *plain]
    bodies = responses(["a", "b", "c", "d"], [plain, odd, plain])
    text, pages = shown(Settings(mode), ["a", "b", "c", "d"], bodies)
    assert text == shown(Settings(mode), ["a", "b", "c", "d"], bodies, plainly=True)[0]
    assert pages == 3


@pytest.mark.parametrize("mode", ["csv", "tsv", "tabs"])
def test_only_a_page_that_may_have_a_formula_is_left_to_python(mode: str) -> None:
    blanks = filter(str.isspace, map(chr, range(0x4000)))
    formulas = [f"{sign}A1" for sign in "=+-@\uff1d\uff0b\uff0d\uff20"] + [f"{first}=A1" for first in (*blanks, *"'\"")]
    bodies = responses(["a", "b"], [[(-1, text)] for text in (*formulas, "plain", "é")])
    chosen = settings_of(mode, formulas="text", lossless=True)
    assert shown(chosen, ["a", "b"], bodies) == (shown(chosen, ["a", "b"], bodies, plainly=True)[0], 2)


def test_a_not_a_number_is_written_alike() -> None:
    bodies = responses(["n"], [[(nan,)], [(0.5,)]])
    for mode in FAST:
        expected = shown(Settings(mode), ["n"], bodies, plainly=True)
        assert shown(Settings(mode), ["n"], bodies) == (expected[0], 2)


def test_only_formats_for_pipelines_have_forms_and_no_terminal_gets_one() -> None:
    for mode in MODES:
        chosen = Settings(mode)
        for for_terminal in (False, True):
            chosen.for_terminal = for_terminal
            renderer = open_renderer(chosen, print)
            renderer.columns(["a"])
            assert (renderer.form() is not None) == (mode in FAST and not for_terminal), mode


@settings(max_examples=4 * settings().max_examples)
@given(
    mode=st.sampled_from(FAST), page=st.lists(st.tuples(I64, TEXT, st.binary(max_size=9)), min_size=1), data=st.data()
)
def test_a_damaged_response_is_refused_by_both(mode: str, page: list[Row], data: st.DataObject) -> None:
    names = ["a", "b", "c"]
    body = bytearray(naive.encode(names, page, naive.PART))
    for _ in range(data.draw(st.integers(1, 3))):
        body[data.draw(st.integers(0, len(body) - 1))] = data.draw(st.integers(0, 255))
    bodies = [naive.encode(names, page, naive.PART), bytes(body)]
    assert outcome(mode, names, bodies) == outcome(mode, names, bodies, plainly=True)


def outcome(mode: str, names: list[str], bodies: list[bytes], *, plainly: bool = False) -> str:
    try:
        return shown(Settings(mode), names, bodies, plainly=plainly)[0]
    except RemoteProtocolError:
        return "malformed"


REAL = (
    st.floats()
    | st.integers().map(lambda bits: unpack("<d", pack("<Q", bits % 2**64))[0])
    | st.decimals(-(10**17), 10**17, places=6, allow_nan=False).map(float)
)


@settings(max_examples=6 * settings().max_examples)
@given(mode=st.sampled_from(FAST), reals=st.lists(REAL, min_size=1, max_size=30))
def test_reals_have_the_same_digits(mode: str, reals: list[float]) -> None:
    bodies = responses(["x"], [[(real,) for real in reals]])
    assert shown(Settings(mode), ["x"], bodies)[0] == shown(Settings(mode), ["x"], bodies, plainly=True)[0]
