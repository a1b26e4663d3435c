"""Commands that we suggest do what they say, whatever the names in them contain."""

import ast
import random
import re
import subprocess
from pathlib import Path

import pytest

from dqshell.commands.framework.catalog import COMMANDS
from dqshell.commands.framework.words import quoted, split_words
from dqshell.shell_command import shell_command
from tests.cli.program import within
from tests.data_directory.build import Home, RaftConfiguration, StoredMember, flip
from tests.memory import Shell

pytestmark = pytest.mark.slow

SINGLE = "'"
HOSTILE = "q'; touch gotcha; '$(touch gotcha)`touch gotcha`\"!*~"
PIECES = [*"'\"\\ $`;&|<>()*?[]#~=%!{}\n\t\r", "\x1b[2J", "ü", "\u202e", "\udcff", "-", "--", "a", "0", "7f"]


def words_of(command: str, folder: Path) -> list[str]:
    """What a program gets if someone copies this command into a shell."""
    program = folder / "program"
    if not program.exists():
        program.write_text("#!/bin/sh\nprintf '%s\\0' \"$@\"\n")
        program.chmod(0o755)
    arguments = command.partition(" ")[2]
    run = subprocess.run(["bash", "-c", f"./program {arguments}"], cwd=folder, capture_output=True, check=True)
    assert {path.name for path in folder.iterdir() if path.name == "gotcha"} == set()
    return run.stdout.decode("utf-8", "surrogateescape").split("\0")[:-1]


def test_a_shell_gets_each_word_as_it_was(tmp_path: Path) -> None:
    chance = random.Random(5)
    for _ in range(40):
        words = ["".join(chance.choices(PIECES, k=chance.randrange(6))) for _ in range(4)]
        assert words_of(shell_command("dqshell", "--table", words[0], "--", *words[1:]), tmp_path) in (
            ["--table", *words],
            ["--table", words[0], "--", *words[1:]],
        )


def test_a_dot_command_gets_each_word_as_it_was() -> None:
    chance = random.Random(6)
    for _ in range(300):
        words = ["".join(chance.choices(PIECES, k=chance.randrange(6))) for _ in range(3)]
        line = " ".join(map(quoted, words))
        assert split_words(line, "x") == words
        assert "\n" not in line


def test_two_dashes_are_there_only_if_they_matter() -> None:
    assert shell_command("dqshell", "sql", "--", "library") == "dqshell sql library"
    assert shell_command("dqshell", "sql", "--", "--yes") == "dqshell sql -- --yes"


def test_every_command_with_a_name_in_it_is_made_there() -> None:
    """Look for texts like f"dqshell import {name}". In "dqshell could not read", the name begins a sentence."""
    ours = rf"dqshell +(?:-|(?:{'|'.join(COMMANDS)})\b)"
    program = rf"(?:{ours}|(?:sqlite3|truncate|lxc|lxd|incus|microk8s|snap|systemctl|ssh) +[-a-z])[^:;.,]*\{{"
    found = []
    for path in sorted(Path("dqshell").rglob("*.py")):
        for node in ast.walk(ast.parse(path.read_text("utf-8"))):
            if isinstance(node, ast.JoinedStr):
                parts = [one.value if isinstance(one, ast.Constant) else "{}" for one in node.values]
                if re.search(program, "".join(map(str, parts))):
                    found.append(f"{path}:{node.lineno}")
    assert found == []


@pytest.fixture
def home(tmp_path: Path) -> Home:
    """The data of one of two nodes, in a directory with a hostile name."""
    directory = tmp_path / HOSTILE
    directory.mkdir()
    home = Home(directory)
    home.snapshot(
        3,
        members=RaftConfiguration(
            (StoredMember(1, "n1.invalid:9", 0), StoredMember(2, "n2.invalid:9;$(touch gotcha)", 0)), 1
        ),
    )
    home.closed(4, 9)
    return home


def suggested(output: str, begin: str) -> str:
    """The command that begins so, up to the end of its line."""
    [command, *_] = re.findall(rf"{re.escape(begin)}.*", output)
    return str(command)


@pytest.mark.usefixtures("no_route_out")
def test_hostile_directories_and_addresses(home: Home, tmp_path: Path) -> None:
    done = within("recover", str(home), "--keep", "1,2", "--yes")
    assert "n2.invalid:9;$(touch gotcha)" in words_of(
        suggested(done.stdout, "dqshell -s n1.invalid:9 assign"), tmp_path
    )
    flip(home.path / "0000000000000004-0000000000000009", 5000)
    done = within("inspect", str(home))
    assert str(home) in words_of(suggested(done.stdout, "dqshell backup"), tmp_path)
    flip(home.path / "snapshot-1-3-77", 60)
    done = within("recover", str(home), "--keep", "1", "--yes")
    assert str(home) in words_of(suggested(done.stderr, "dqshell backup"), tmp_path)


def test_hostile_databases_tables_and_files(shell: Shell, tmp_path: Path) -> None:
    table = HOSTILE.replace(" ", "")
    shell.run(f".use {quoted(HOSTILE)}\n\\copy {table} from '{HOSTILE.replace(SINGLE, 2 * SINGLE)}'\n")
    command = suggested(shell.errors, "dqshell import")
    assert words_of(command, tmp_path) == ["import", "--table", table, HOSTILE, HOSTILE]


def test_a_hostile_directory_of_a_sandbox(tmp_path: Path) -> None:
    done = within("sandbox", "status", "--dir", str(tmp_path / HOSTILE))
    assert words_of(suggested(done.stderr, "dqshell sandbox"), tmp_path) == [
        "sandbox",
        "up",
        "--dir",
        str(tmp_path / HOSTILE),
    ]
