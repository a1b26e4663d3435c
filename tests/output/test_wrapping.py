"""A terminal shows commands so that they can be copied."""

import pytest

from dqshell.driver.routing.advice.finding import Finding
from dqshell.errors import NoLeader
from dqshell.output.error_text import explain
from dqshell.output.wrapping import between_words, wrapped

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
