"""A terminal shows commands so that they can be copied."""

import pytest

from dqshell.driver.routing.advice.finding import Finding
from dqshell.errors import NoLeader
from dqshell.output.report import explain
from dqshell.output.steps import step_lines
from dqshell.output.wrapping import between_words, wrapped
from dqshell.system.next_step import NextStep
from tests.memory import console

COMMANDS = ["microceph cluster remove node-3 --force", "dqshell inspect '/srv/a`b c/d. Then e'", "DELETE FROM t, u;"]
WIDTHS = range(12, 90)


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("form", [":\n  {}\nThen wait.", " `{}`. Then `wait`.", " (`{}`)."])
def test_a_marked_command_stays_whole_and_the_rest_fits(command, form):
    text = 'hint: There is a stray "`" in it. To go on, run' + form.format(command)
    for width in WIDTHS:
        shown = between_words(text, width)
        assert command in shown
        assert shown.split() == text.split()
        assert all(len(line) < width for line in shown.splitlines() if command not in line)


def test_nothing_else_is_taken_for_a_command():
    assert between_words("hint: Run: dqshell is -q here", 20) == "hint: Run: dqshell\n  is -q here"


def test_no_full_stop_is_added_to_a_command():
    assert Finding("", "start it:\n  snap start lxd").hint == "Start it:\n  snap start lxd"


def test_what_the_nodes_have_said_is_wrapped_although_it_is_indented():
    error = NoLeader("no leader", report=["n1: cannot connect: connection refused"])
    assert explain(error, width=30, wraps=True)[1:3] == ["  n1: cannot connect:", "    connection refused"]
    assert explain(error, width=30)[1] == f"  {error.report[0]}"


def test_sentences_can_stand_beside_a_label():
    assert wrapped("run `a b c` now", 14, "next  ", "      ") == ["next  run", "      `a b c`", "      now"]


LONG = "with many words " * 12
LONG_COMMANDS = [
    f"unknown-tool {LONG}end",
    f"(cd x && find . -name 'a. Then b: c' {LONG})",
    f"UPDATE t SET a = 1, {LONG};",
]


@pytest.mark.parametrize("command", LONG_COMMANDS)
@pytest.mark.parametrize("after", ["", "It leads within seconds."])
def test_the_command_of_a_step_stays_whole(command, after):
    step = NextStep(f"Keep the data: move it aside, {LONG}and run", command, after)
    screen = console(on_terminal=True)
    lines = list(step_lines("done", [step], screen))
    assert [line.strip() for line in lines if len(line) > screen.environment.width] == [command]
    assert lines[-1].strip() == (after or command)


def test_a_program_gets_one_line_for_each_step():
    steps = [NextStep("Wait"), NextStep("Go", after="Now."), NextStep("Run", "a b", "Once."), NextStep("", "c d")]
    lines = ["done; now do this:", "1. Wait.", "2. Go. Now.", "3. Run: a b. Once.", "4. c d"]
    assert list(step_lines("done", steps, console())) == lines
