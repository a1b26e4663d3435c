"""Results go to stdout, everything else to stderr; and a person can be asked."""

import json
import re
from io import BytesIO, StringIO

import pytest

from dqshell.errors import Error, Refused
from dqshell.errors.classes import ConnectionLost
from dqshell.errors.facts import ExitCode
from dqshell.output.colours import PLAIN, RED, without_colours
from dqshell.output.console import Console
from dqshell.output.error_text import explain
from dqshell.output.progress_line import ProgressLine
from dqshell.render.format_settings import Settings
from dqshell.system.environment import Environment
from tests.clock import Clock
from tests.facts import Facts
from tests.memory import console, said

COLUMNS = ("name", "alive", "count", "error")
ROWS = [("a", True, 1, None), ("b", False, 0, "it's gone")]


def test_a_long_line_about_a_wait_keeps_its_way_out() -> None:
    out = console(on_terminal=True)
    out.waiting("no leader for 3.0 s of at most 15 s: " + "n1.invalid:9001 knows no leader; " * 3)
    line = "no leader for 3.0 s of at most 15 s: n1.invalid:9001 ... (Ctrl-C stops waiting)"
    assert said(out.environment.stderr) == f"\r\x1b[K{line}"


def test_a_table_of_our_own_shows_the_word_null_as_it_is() -> None:
    out = console(on_terminal=True, mode="auto")
    out.settings.for_terminal, out.settings.nullvalue = True, "NULL"
    out.show(["default"], [("NULL",), ("'NULL'",)])
    assert said(out.environment.stdout).splitlines()[3:5] == ["| NULL    |", "| 'NULL'  |"]


def test_results_and_messages_do_not_mix() -> None:
    out = console()
    out.line("a result")
    out.notice("a notice")
    out.error(Error("an error"))
    out.write("more")
    out.flush()
    assert said(out.environment.stdout) == "a result\nmore"
    assert said(out.environment.stderr) == "notice: a notice\nerror: an error\n"


@pytest.mark.parametrize(
    ("mode", "expected"),
    [
        ("list", "a|yes|1|\nb|no|0|it's gone\n"),
        ("csv", 'a,yes,1,""\r\nb,no,0,"it\'s gone"\r\n'),
        ("json", None),
        ("jsonl", None),
    ],
)
def test_a_table_of_our_own_says_yes_and_no_and_json_keeps_its_types(mode: str, expected: str | None) -> None:
    out = console(mode=mode)
    out.show(COLUMNS, ROWS)
    text = said(out.environment.stdout)
    if expected is not None:
        assert text == expected
    else:
        objects = json.loads(text) if mode == "json" else [json.loads(line) for line in text.splitlines()]
        assert [list(one.items()) for one in objects] == [list(zip(COLUMNS, row, strict=True)) for row in ROWS]


def test_nothing_that_is_quoted_can_steer_a_terminal() -> None:
    evil = "\x1b]0;title\x07\x9b31m\u202e"
    out = console(on_terminal=True)
    out.line(f"name {evil}")
    out.notice(f"notice {evil}")
    out.error(Error(f"error {evil}", advice=evil))
    out.waiting(f"waiting {evil}")
    out.done()
    for stream in (out.environment.stdout, out.environment.stderr):
        text = re.sub(r"\r\x1b\[K|\x1b\[[0-9;]*m", "", said(stream))  # to erase a line, and colours, are our own
        assert r"\x1b]0;title\x07" in text
        assert not any(char in text for char in evil if not char.isprintable())


def test_what_goes_to_a_file_is_left_as_it_is() -> None:
    out = console()
    out.line("a\x1bb")
    assert said(out.environment.stdout) == "a\x1bb\n"


def test_waiting_is_shown_to_a_person_alone_and_leaves_no_trace() -> None:
    alone = console()
    alone.waiting("for a leader")
    assert said(alone.environment.stderr) == ""
    person = console(on_terminal=True)
    person.waiting("for a leader")
    person.waiting("for a leader still")
    person.notice("found")
    assert said(person.environment.stderr) == (
        "\r\x1b[Kfor a leader (Ctrl-C stops waiting)\r\x1b[Kfor a leader still (Ctrl-C stops waiting)"
        "\r\x1b[Knotice: found\n"
    )
    person.waiting("")
    assert said(person.environment.stderr) == ""


def test_what_became_of_a_statement_is_said_even_where_nobody_reads_the_results() -> None:
    class Broken(StringIO):
        def flush(self) -> None:
            raise BrokenPipeError

    stderr = StringIO()
    out = Console(Environment(BytesIO(), Broken(), stderr, {}), Settings())
    with pytest.raises(BrokenPipeError):
        out.error(ConnectionLost("reset", statement="COMMIT"))
    assert stderr.getvalue().startswith("error: reset; outcome UNKNOWN\n")


@pytest.mark.parametrize("answer", ["y\n", "yes\n", "Y\n", " YES \n", "y"])
def test_yes_is_yes(answer: str) -> None:
    out = console(answer)
    out.confirm("the sky falls")
    assert said(out.environment.stderr) == "the sky falls. Go on? [y/N] "


@pytest.mark.parametrize("answer", ["\n", "n\n", "no\n", "yeah\n", ""])
def test_anything_else_is_no(answer: str) -> None:
    with pytest.raises(Refused) as caught:
        console(answer).confirm("the sky falls")
    assert caught.value.exit_code is ExitCode.REFUSED


def test_where_nobody_can_be_asked_yes_must_be_said_beforehand() -> None:
    with pytest.raises(Refused) as caught:
        console().confirm("the sky falls")
    assert explain(caught.value) == [
        'error: not done without confirmation. The question is: "the sky falls. Go on?"',
        Facts("hint:", "add --yes"),
    ]
    out = console(assume_yes=True)
    out.confirm("the sky falls")
    assert said(out.environment.stderr) == ""


@pytest.mark.parametrize(("seconds", "left"), [(2, "6 s"), (70, "3 minutes"), (1241, "62 minutes")])
def test_progress_tells_how_long_the_rest_will_take(seconds: int, left: str, monkeypatch: pytest.MonkeyPatch) -> None:
    clock = Clock().install(monkeypatch)
    shown = console(on_terminal=True)
    line = ProgressLine(shown, "books.csv", "rows", 8_000_000)
    clock.sleep(seconds)
    line.update(2_000_000, 50 * seconds)
    assert said(shown.environment.stderr) == Facts("25% of 8.0 MB", "50/s", f"{left} left")


def test_a_paragraph_is_broken_between_words_only_on_a_terminal() -> None:
    text = "problem: " + " ".join(["unreachable"] * 20)
    piped, shown = console(), console(on_terminal=True)
    piped.paragraph(text)
    shown.paragraph(text)
    lines = said(shown.environment.stdout).splitlines()
    assert said(piped.environment.stdout) == text + "\n"
    assert " ".join(lines).split() == text.split()
    assert max(map(len, lines)) < shown.environment.width


@pytest.mark.parametrize("mode", ["auto", "table", "box", "column"])
@pytest.mark.parametrize("width", [20, 80])
def test_a_colour_changes_no_layout(mode: str, width: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Environment, "size", (width, 24))
    out = console(on_terminal=True, mode=mode)
    texts = []
    for red in ("", "DOWN"):
        out.show(["address", "state"], [("n1.invalid:9001", "DOWN"), ("n2.invalid:9001", "follower")], red)
        out.paragraph("DOWN " + "a b " * 30, red)
        texts.append(said(out.environment.stdout))
    assert texts[1].count(f"{RED}DOWN{PLAIN}") == 2
    assert without_colours(texts[1]) == texts[0]


@pytest.mark.parametrize(
    ("on_terminal", "mode", "variables"),
    [
        (False, "table", {"TERM": "xterm"}),
        (True, "csv", {"TERM": "xterm"}),
        (True, "json", {"TERM": "xterm"}),
        (True, "table", {"TERM": "dumb"}),
        (True, "table", {"TERM": "xterm", "NO_COLOR": "1"}),
    ],
)
def test_no_colour_for_those_who_have_no_use_for_it(on_terminal: bool, mode: str, variables: dict[str, str]) -> None:
    out = console(on_terminal=on_terminal, mode=mode)
    out.environment.variables = variables
    out.show(["state"], [("DOWN",)], red="DOWN")
    assert "\x1b" not in said(out.environment.stdout)


def test_numbers_stay_aligned_to_the_right_if_one_is_missing() -> None:
    out = console(on_terminal=True, mode="auto")
    out.settings.for_terminal, out.settings.nullvalue = True, "NULL"
    out.show(["weight"], [(5,), (None,)])
    assert said(out.environment.stdout).splitlines()[3:5] == ["|      5 |", "|        |"]
