"""Dot-commands are completed by what their declarations say."""

from collections.abc import Iterable
from pathlib import Path

import pytest
from prompt_toolkit.completion import CompleteEvent
from prompt_toolkit.document import Document

from dqshell.commands.framework.dot_command import DotCommandSpec
from dqshell.commands.framework.words import split_words
from dqshell.commands.prompt.dot_catalog import COMMANDS
from dqshell.repl.completer import ShellCompleter
from dqshell.repl.schema_names import SchemaNames

WATCH = DotCommandSpec("watchful SECONDS STATEMENT", "", lambda shell, arguments: None)
COMPLETER = ShellCompleter(
    {**COMMANDS, "watchful": WATCH},
    lambda: SchemaNames([("table", "people", None), (None, "people", "name"), ("table", "Order Items", None)]),
    dict.fromkeys(("NODE", "VOTER"), lambda: ["n2.invalid:9001", "n1.invalid:9001"]),
)


def offered(text: str) -> list[str]:
    return [text[: one.begin] + one.text for one in COMPLETER.candidates(text, len(text))]


@pytest.mark.parametrize(
    ("text", "first"),
    [
        (".tran", [".transfer"]),
        (".transfer ", [".transfer n1.invalid:9001", ".transfer n2.invalid:9001"]),
        (".transfer n2.invalid", [".transfer n2.invalid:9001"]),
        (".mode js", [".mode json", ".mode jsonl"]),
        (".headers ", [".headers on", ".headers off"]),
        (".schema pe", [".schema people"]),
        (".schema ord", ['.schema "Order Items"']),
        ('.schema "Ord', ['.schema "Order Items"']),
        (".help mod", [".help mode"]),
        (".mode insert pe", [".mode insert people"]),
        (".mode json ", [".mode json --wrap"]),
        (".mode json --bl", [".mode json --blobs"]),
        (".mode json --blobs ", [".mode json --blobs hex", ".mode json --blobs base64"]),
        (".transfer --away-from ", [".transfer --away-from n1.invalid:9001"]),
        (".transfer --away-from n1.invalid:9001 n2.invalid", [".transfer --away-from n1.invalid:9001 n2.invalid:9001"]),
        (".drain n1.invalid:9001 --force ", [".drain n1.invalid:9001 --force --dry-run"]),
        (".watchful 2 SELECT * FROM pe", [".watchful 2 SELECT * FROM people"]),
        (".watchful 2 ", [".watchful 2 SELECT"]),
        ("SELECT name FROM pe", ["SELECT name FROM people"]),
    ],
)
def test_arguments_are_completed(text: str, first: list[str]) -> None:
    assert offered(text)[: len(first)] == first


def test_the_menu_shows_names_that_would_steer_the_terminal_in_a_visible_form() -> None:
    names = SchemaNames([("table", "pe\x1b[2J\u202e", None)])
    completer = ShellCompleter(COMMANDS, lambda: names, {})
    [offer] = completer.get_completions(Document("SELECT * FROM pe"), CompleteEvent())
    assert offer.text == '"pe\x1b[2J\u202e"'
    assert offer.display_text == '"pe\\x1b[2J\\u202e"'


@pytest.mark.parametrize("text", [".transfer x y ", ".drain x --wait ", ".nothing ", ".quit ", ".print ", ".mode json"])
def test_nothing_is_offered_where_nothing_fits(text: str) -> None:
    assert set(offered(text)) <= {".mode jsonl", ".mode json"}


@pytest.mark.parametrize("text", ["\\d", "\\c", "SELECT 1 \\G", "SELECT 1\n\\d"])
def test_no_sql_is_offered_for_a_command_of_psql(text: str) -> None:
    assert offered(text) == []


def test_files_are_completed_directory_by_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "scripts").mkdir()
    (tmp_path / "scripts" / "one.sql").touch()
    (tmp_path / ".hidden").touch()
    monkeypatch.chdir(tmp_path)
    assert offered(".read ") == [".read scripts/"]
    assert offered(".read scripts/o") == [".read scripts/one.sql"]
    assert offered(f".read {tmp_path}/scr") == [f".read {tmp_path}/scripts/"]
    assert offered(".read nowhere/") == []
    monkeypatch.setenv("HOME", str(tmp_path))
    assert offered(".read ~/scr") == [f".read {tmp_path}/scripts/"]
    name = """my "own" file.sql"""
    (tmp_path / "scripts" / name).touch()
    [line] = offered(".read scripts/m")
    assert split_words(line.partition(" ")[2], "read") == [f"scripts/{name}"]


def kinds(commands: Iterable[DotCommandSpec]) -> set[str]:
    return {kind for command in commands for kind in command.kinds}


def test_every_kind_that_can_be_completed_is_used_by_a_command() -> None:
    assert kinds(COMMANDS.values()) >= {"FILE", "NODE", "PATTERN", "MODE", "COMMAND", "on|off"}
