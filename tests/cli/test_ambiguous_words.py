"""A word that may be a database, a table or a file is refused, and both printed commands do what they say."""

import re
import shlex
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.sandbox.local import Sandbox
from tests.aftermath.client import Client
from tests.cli.program import Finished, within
from tests.conftest import ClusterFactory
from tests.facts import Facts
from tests.screens.commands import command_in

type Run = Callable[..., Finished]


@pytest.fixture
def node(fresh_cluster: ClusterFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Sandbox:
    """It has the database app, which this user has never used. The current folder has people.csv and new.csv."""
    node = fresh_cluster(1)
    create(node, "app", "staff")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    for name in "people.csv", "new.csv":
        Path(name).write_text("name\nAda\n")
    return node


@pytest.fixture
def run(node: Sandbox) -> Run:
    usual = {"DQSHELL_SERVERS": node.addresses[0], "DQSHELL_CREATE": ""}
    return lambda line, **more: within(*shlex.split(line), **usual | more)


def create(node: Sandbox, database: str, table: str) -> None:
    with Client(node, node.addresses[0], database) as client:
        client.execute(f"CREATE TABLE {table} (name)")


def names(node: Sandbox, database: str, table: str = "sqlite_master") -> list[str]:
    with Client(node, node.addresses[0], database) as client:
        return [name for (name,) in client.query(f"SELECT name FROM {table}")]


def tables_in(file: str) -> list[str]:
    with closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as copy:
        return [name for (name,) in copy.execute("SELECT name FROM sqlite_master")]


def suggested(done: Finished) -> list[str]:
    assert done.code == 2, done
    return re.findall(r"^ +dqshell (.*)$", done.stderr, re.MULTILINE)


@pytest.mark.parametrize(
    ("word", "file", "configured"),
    [("people", "people", ""), ("People", "people", ""), ("staff", "new", ""), ("guests", "new", "app")],
    ids=["like the file", "in capitals", "a known table", "another is configured"],
)
def test_import_creates_no_database_from_what_may_be_a_table(
    word: str, file: str, configured: str, node: Sandbox, run: Run
) -> None:
    assert run("app .tables").code == 0
    into_table, into_database = suggested(run(f"import {word} {file}.csv", DQSHELL_DATABASE=configured))
    assert (names(node, word), names(node, "app", "staff")) == ([], [])
    assert run(into_table, DQSHELL_DATABASE=configured).code == 0
    assert (names(node, word), names(node, "app", word)) == ([], ["Ada"])
    assert run(f"{into_database} --yes", DQSHELL_DATABASE=configured).code == 0
    assert names(node, word, file) == ["Ada"]


@pytest.mark.parametrize(("option", "create"), [("", ""), ("--yes", ""), ("", "true")])
def test_import_is_refused_also_if_no_database_is_known(option: str, create: str, node: Sandbox, run: Run) -> None:
    into_table, _ = suggested(run(f"import people people.csv {option}", DQSHELL_CREATE=create))
    assert run(into_table.replace("DATABASE", "app")).code == 0
    assert (names(node, "people"), names(node, "app", "people")) == ([], ["Ada"])


def test_import_takes_a_word_that_can_only_be_a_database(node: Sandbox, run: Run) -> None:
    assert run("app .tables").code == 0
    assert run("import --yes shop people.csv").code == 0
    assert names(node, "shop", "people") == ["Ada"]
    create(node, "people", "other")
    assert run("import people people.csv", DQSHELL_DATABASE="app").code == 0
    assert names(node, "people", "people") == ["Ada"]


def test_backup_takes_no_bare_word_for_its_file(node: Sandbox, run: Run) -> None:
    create(node, "shop", "orders")
    of_shop, into_file = suggested(run("backup shop", DQSHELL_DATABASE="app"))
    assert sorted(path.name for path in Path().iterdir()) == ["new.csv", "people.csv"]
    assert [run(line, DQSHELL_DATABASE="app").code for line in (of_shop, into_file)] == [0, 0]
    assert (tables_in("shop.db"), tables_in("shop")) == (["orders"], ["staff"])


@pytest.mark.parametrize("configured", ["", "app"])
def test_backup_of_the_only_possible_database_still_needs_a_file(configured: str, run: Run) -> None:
    done = run("backup app", DQSHELL_DATABASE=configured)
    assert done.code == 2
    assert (run(command_in(done.stderr).removeprefix("dqshell")).code, tables_in("app.db")) == (0, ["staff"])


def test_backup_refuses_an_empty_word_for_its_file(node: Sandbox, run: Run) -> None:
    create(node, "shop", "orders")
    done = run("backup shop ''", DQSHELL_DATABASE="app")
    assert (done.code != 0, sorted(path.name for path in Path().iterdir())) == (True, ["new.csv", "people.csv"]), done


@pytest.mark.parametrize("word", ["copy.db", "./copy", "folder"])
def test_backup_takes_a_word_that_can_only_be_a_file(word: str, run: Run) -> None:
    Path("folder").mkdir()
    done = run(f"backup {word}", DQSHELL_DATABASE="app")
    assert (done.code, done.stdout, done.stderr) == (0, Facts("app"), ""), done
