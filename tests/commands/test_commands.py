"""The dot-commands: found by the beginning of their names, and strict about their arguments."""

import inspect
import subprocess

import pytest

from dqshell.commands.framework.call import Quit
from dqshell.commands.framework.dot_command import DotCommandSpec, find
from dqshell.commands.prompt.dot_catalog import COMMANDS
from dqshell.errors.facts import ExitCode
from tests.memory import Shell
from tests.render.oracle import needs_sqlite3


def test_a_unique_beginning_is_enough_in_small_letters_or_capitals(shell: Shell) -> None:
    assert shell.run(".prin hello\n.PRINT hello\n.Pr hello\n") == "hello\n" * 3


def test_a_whole_name_wins_over_longer_ones() -> None:
    commands = dict.fromkeys(("load", "loader"), COMMANDS["print"])
    find(commands, ".load x")
    with pytest.raises(Exception, match="short for several commands"):
        find(commands, ".loa x")


@pytest.mark.parametrize(
    ("line", "error", "hint"),
    [
        (".nodse", ".nodse is not a command", "Did you mean .nodes"),
        (".s", ".s is short for several commands", "Did you mean .s"),
        (".xyzzy", ".xyzzy is not a command", ".help lists the commands."),
        (".", "a dot alone is not a command", ".help lists the commands."),
        (".mode 'open", ".mode: a quote is not closed", None),
        (".read", "usage: .read FILE", None),
        (".headers", "usage: .headers on|off", None),
        (".headers maybe", "'maybe': expected on or off", None),
        (".bail on off", "usage: .bail on|off", None),
        (".leader now", "usage: .leader", None),
        (".nodes --wacth", ".nodes has no option --wacth", "Did you mean --watch"),
        (".nodes 5", "usage: .nodes", None),
        (".transfer --wait long", "--wait: expected a number of seconds, not 'long'", None),
        (".nodes --watch soon", "--watch: expected a number from 0.1 to 3600, not 'soon'", None),
        (".mode nonsense", "there is no mode 'nonsense' (output format). Choose one of these: ascii auto box ", None),
        (".mode list --nonsense", ".mode has no option --nonsense", "Options: --wrap N, --wordwrap on|off, "),
        (".mode box --wrap wide", "--wrap: expected a number, not 'wide'", None),
        (".width 5 wide", "'wide': expected a number", None),
        (".help nope", ".nope is not a command", None),
        (".parameter nonsense", "'nonsense': expected init, list, set, unset or clear", None),
        (".schema --nosuch", ".schema has no option --nosuch", None),
        (".timeout soon", "'soon': expected milliseconds", None),
        (".watch 0 SELECT 1", "'0': expected a number of seconds", None),
        (".save ../../etc SELECT 1", "'../../etc': a query's name can have only letters", None),
        (".set exactly_once perhaps", "exactly_once: expected true or false", None),
        (".set nonsense 1", "there is no setting 'nonsense'. The settings are: confirm, exactly_once, ", None),
        (".set '' 1", "there is no setting ''", None),
        (".set keys nano", "keys: expected emacs or vi, not 'nano'", None),
    ],
)
def test_a_mistake_is_named_and_the_way_out_is_shown(line: str, error: str, hint: str | None, shell: Shell) -> None:
    assert shell.run(line) == ""
    first, _, second = shell.errors.partition("\n")
    assert first.startswith(f"error: line 1: {error}")
    assert hint is None or hint in second
    assert shell.interpreter.exit_code is ExitCode.FAILED


def test_quotes_keep_words_together(shell: Shell) -> None:
    assert (
        shell.run(""".print "two words" 'and  these'  "say \\"no\\""\n.print\n""")
        == 'two words and  these say "no"\n\n'
    )


@needs_sqlite3
def test_arguments_are_cut_as_sqlite3_cuts_them(shell: Shell) -> None:
    line = r""".print it's 'C:\new' "a\tb" c\td a"b c"d 'e'f \101\x "\\" ''  end"""
    expected = subprocess.run(["sqlite3", ":memory:", line], capture_output=True, text=True, check=True).stdout
    assert shell.run(f"{line}\n") == expected


def test_mode_and_its_options(shell: Shell) -> None:
    query = "SELECT 'abcdef' AS a, NULL AS b;\n"
    assert shell.run(".mode\n") == "current output mode: list\n"
    assert shell.run(f".mode box --wrap 4\n{query}") == (
        "┌──────┬───┐\n│  a   │ b │\n├──────┼───┤\n│ abcd │   │\n│ ef   │   │\n└──────┴───┘\n"
    )
    assert shell.run(f".mode box --quote\n{query}") == (
        "┌──────────┬──────┐\n│    a     │  b   │\n├──────────┼──────┤\n│ 'abcdef' │ NULL │\n└──────────┴──────┘\n"
    )
    assert shell.run(f".mode insert places\n{query}") == "INSERT INTO places VALUES('abcdef',NULL);\n"
    assert shell.run(f".mode tabs\n{query}") == "abcdef\t\n"
    assert shell.run(f".mode column --wordwrap on\n{query}") == "a       b\n------  -\nabcdef   \n"
    assert shell.errors == ""


def test_settings_hold_until_they_are_changed(shell: Shell) -> None:
    query = "SELECT 1 AS one, NULL AS two;\n"
    assert shell.run(f".headers on\n.nullvalue -\n.separator ' / '\n{query}") == "one / two\n1 / -\n"
    assert shell.run(f'.separator \\t "\\n\\n"\n{query}') == "one\ttwo\n\n1\t-\n\n"
    assert shell.run(f".headers off\n.nullvalue ''\n{query}") == "1\t\n\n"


def test_help_lists_all_commands_in_groups(shell: Shell) -> None:
    everything = shell.run(".help all\n")
    for command in COMMANDS.values():
        assert f"  .{command.name}" in everything
        assert command.help.split()[0] in everything
        assert f"{command.group}:\n" in everything
    assert max(map(len, everything.splitlines())) <= 80


@pytest.mark.slow
def test_help_cuts_neither_a_summary_nor_an_option(shell: Shell) -> None:
    for command in COMMANDS.values():
        assert command.help == command.help.rstrip(", ")
        lines = shell.run(f".help {command.name}\n").splitlines()
        assert [line for line in lines if line[-2:-1].isalpha() and line.endswith("-")] == []


def test_help_explains_one_command_with_examples(shell: Shell) -> None:
    lines = shell.run(".help .hel\n").splitlines()
    assert lines[:2] == [".help [COMMAND|TOPIC]", "  Explain a command or a topic."]
    assert lines[-1].strip() == ".help mode"


def test_every_example_is_of_its_command_and_could_be_typed(shell: Shell) -> None:
    for command in COMMANDS.values():
        for example in command.text.partition("\nExamples:\n")[2].splitlines():
            name, *rest = example.split(maxsplit=1)
            assert name == f".{command.name}", example
            command.given(command.words("".join(rest)))


def test_arguments_are_declared_in_the_words_of_the_usage() -> None:
    command = DotCommandSpec("x on|off NODE [FILE...]", "", lambda shell, arguments: None)
    assert command.kinds == ["on|off", "NODE", "FILE"]
    assert command.most == 100


def test_a_statement_at_the_end_is_taken_as_it_was_typed() -> None:
    command = DotCommandSpec("watch SECONDS STATEMENT", "", lambda shell, arguments: None)
    assert command.words("  2   SELECT 'a  b',  \"c\\n\"; ") == ["2", "SELECT 'a  b',  \"c\\n\";"]
    assert command.words("2") == ["2"]


@pytest.mark.parametrize("line", [".quit", ".exit", ".q", ".ex"])
def test_there_is_a_way_out(line: str, shell: Shell) -> None:
    with pytest.raises(Quit):
        shell.run(f"{line}\nSELECT 1;\n")


def test_commands_show_the_cluster(shell: Shell) -> None:
    leader = shell.run(".leader\n").strip()
    rows = [line.split() for line in shell.run(".nodes\n").splitlines()]
    assert [row[1] for row in rows if row[3] == "leader"] == [leader]
    assert [line.split("|")[1:] for line in shell.run(".cluster\n").splitlines()] == [[row[1], "voter"] for row in rows]


@pytest.mark.parametrize("name", sorted(COMMANDS))
def test_the_function_of_a_dot_command_takes_all_that_is_declared(name: str) -> None:
    """mypy cannot check that: they are passed by their places and names."""
    command = COMMANDS[name]
    words = command.arguments.split()
    needed = [word for word in words if not word.startswith("[")]
    signature = inspect.signature(command.action)
    signature.bind("shell", *needed)
    signature.bind("shell", *words, **{option.name: 1 for option in command.options})
