"""On a terminal, the sentences of a step are wrapped, and its command never is."""

import pytest

from dqshell.output.steps import step_lines
from tests.memory import console

LONG = "with many words " * 12
COMMANDS = [f"unknown-tool {LONG}end", f"(cd x && find . -name 'a. Then b: c' {LONG})", f"UPDATE t SET a = 1, {LONG};"]


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("after", ["", ". It leads within seconds."])
def test_a_command_stays_whole(command, after):
    step = f"Keep the data: move it aside, {LONG}and run: {command}{after}"
    screen = console(on_terminal=True)
    lines = step_lines("done", [step], screen)[1].splitlines()
    assert [line.strip() for line in lines if len(line) > screen.environment.width] == [command]
    assert step_lines("done", [step], console())[1] == f"1. {step}"
