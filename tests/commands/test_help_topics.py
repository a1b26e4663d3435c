"""`.help` fits a small terminal, and its topics leave nothing out."""

import re

import pytest

from dqshell.commands.program.sandbox import sandbox_dot_commands
from dqshell.commands.prompt.dot_catalog import COMMANDS
from dqshell.commands.prompt.help_topics import TOPICS
from dqshell.commands.sql.interpreter import Interpreter
from dqshell.driver import Session
from tests.addresses import NOBODY
from tests.memory import Shell, console

ALL = {**COMMANDS, **sandbox_dot_commands("")}


def shown(line: str) -> str:
    shell = Shell(Interpreter(Session([NOBODY], "db"), console(), commands=ALL))
    text = shell.run(f"{line}\n")
    assert shell.errors == ""
    return text


@pytest.mark.parametrize("topic", ["", *TOPICS])
def test_each_page_fits_80_columns_and_24_lines(topic: str) -> None:
    lines = shown(f".help {topic}").splitlines()
    assert 3 < len(lines) < 24, "split a topic that is too long: see TOPICS in help_topics.py"
    assert max(map(len, lines)) <= 80


def test_every_command_is_in_a_topic_that_the_first_page_names() -> None:
    named = re.findall(r"^  \.help (\w+)", shown(".help"), re.MULTILINE)
    assert named == [*TOPICS, "all"]
    pages = "".join(shown(f".help {topic}") for topic in TOPICS)
    assert set(re.findall(r"^(?:  )?\.([\w-]+)", pages, re.MULTILINE)) == set(ALL)


@pytest.mark.slow
def test_no_topic_hides_a_command() -> None:
    for name, command in ALL.items():
        assert shown(f".help {name}").startswith(f"{command.usage}\n")


def test_help_has_other_spellings() -> None:
    assert shown("\\?") == shown(".help")
    assert shown(".help KEY") == shown(".help keys")
