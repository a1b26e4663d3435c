"""On a terminal, the sentences of a step are wrapped, and its command never is."""

import pytest

from dqshell.output.remaining_steps import step_lines
from dqshell.system.next_step import NextStep
from tests.memory import console

LONG = "with many words " * 12
COMMANDS = [f"unknown-tool {LONG}end", f"(cd x && find . -name 'a. Then b: c' {LONG})", f"UPDATE t SET a = 1, {LONG};"]


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("after", ["", "It leads within seconds."])
def test_a_command_stays_whole(command, after):
    step = NextStep(f"Keep the data: move it aside, {LONG}and run", command, after)
    screen = console(on_terminal=True)
    lines = list(step_lines("done", [step], screen))
    assert [line.strip() for line in lines if len(line) > screen.environment.width] == [command]
    assert lines[-1].strip() == (after or command)


def test_a_program_gets_one_line_for_each_step():
    steps = [NextStep("Wait"), NextStep("Go", after="Now."), NextStep("Run", "a b", "Once."), NextStep("", "c d")]
    lines = ["done; now do this:", "1. Wait.", "2. Go. Now.", "3. Run: a b. Once.", "4. c d"]
    assert list(step_lines("done", steps, console())) == lines
