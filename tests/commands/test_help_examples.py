"""The examples of the help leave behind what they seem to promise."""

import gzip
import shlex
from pathlib import Path

import pytest

from dqshell.commands.framework.catalog import COMMANDS
from dqshell.commands.framework.help import split_text
from dqshell.commands.prompt.dot_catalog import COMMANDS as DOT_COMMANDS
from tests.cli.program import dqshell, within

pytestmark = pytest.mark.slow

PEOPLE = "CREATE TABLE people (id, name)"
QUERY = "SELECT 7 AS id, 'Ada' AS name"
DRAWN = "+----+------+\n| id | name |\n+----+------+\n| 7  | Ada  |\n+----+------+\n"


def examples(command) -> list[str]:
    return [line.strip() for line in split_text(command.text)[1].splitlines()[1:]]


@pytest.fixture
def run(cluster, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(*lines):
        done = dqshell("-s", cluster.addresses[0], database, *lines)
        assert done.code == 0, done
        return done.stdout

    return run


def test_those_of_once_and_output_suit_the_tables_of_the_prompt(run):
    to_file, to_command = examples(DOT_COMMANDS["once"])
    _, to_gzip, back = examples(DOT_COMMANDS["output"])
    assert run(".mode table", to_file, QUERY, to_command, QUERY, to_gzip, QUERY, back) == "| 7  | Ada  |\n"
    assert Path("people.txt").read_text() == DRAWN
    assert gzip.decompress(Path("people.txt.gz").read_bytes()).decode() == DRAWN


@pytest.mark.parametrize("example", examples(DOT_COMMANDS["import"]))
def test_those_of_import_load_the_same_rows_into_a_new_and_an_existing_table(example, run):
    Path("people.csv").write_text("id,name\n7,Ada\n")
    Path("no-header.csv").write_text("7,Ada\n")
    assert run(example, example, "SELECT id, name FROM people") == "7|Ada\n7|Ada\n"


def test_that_of_dump_needs_no_configured_database(run, cluster, database):
    run(PEOPLE)
    [example] = [line for line in examples(COMMANDS["dump"].load()) if "--leader" in line]
    _, *words = shlex.split(example.replace("library", database))
    assert within("-s", cluster.addresses[0], *words).code == 0
    assert Path(database).read_bytes().startswith(b"SQLite format 3")
