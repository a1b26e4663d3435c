"""On dqlite 1.17.0 to 1.18.1, a second database crashes the nodes. No slip of the user opens one there."""

import shlex
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.driver import Connection
from dqshell.sandbox.local import Sandbox
from tests.addresses import NOBODY
from tests.aftermath.client import DUMP, Client
from tests.cli.program import Finished, within
from tests.config.machines import juju
from tests.conftest import ClusterFactory
from tests.facts import Facts
from tests.repl.terminal import Terminal

pytestmark = [pytest.mark.servers(since="1.17"), pytest.mark.servers(before="1.18.2")]

type Run = Callable[..., Finished]


@pytest.fixture
def node(fresh_cluster: ClusterFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Sandbox:
    """Its only database is shop, which this user has never used. The current folder has t.csv and t.db."""
    node = fresh_cluster(1)
    create(node, "shop")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    Path("t.csv").write_text("a\n1\n")
    with closing(sqlite3.connect("t.db")) as file:
        file.execute("CREATE TABLE t AS SELECT 1 AS a")
    return node


@pytest.fixture
def run(node: Sandbox) -> Run:
    usual = {"DQSHELL_SERVERS": node.addresses[0], "DQSHELL_CREATE": ""}
    return lambda line, **more: within(*shlex.split(line), **usual | more)


@pytest.fixture
def copies(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The databases of which dqshell asks for a copy."""
    asked: list[str] = []
    ask = Connection.dump
    monkeypatch.setattr(Connection, "dump", lambda self, name: asked.append(name) or ask(self, name))
    return asked


def create(node: Sandbox, database: str) -> None:
    with Client(node, node.addresses[0], database) as client:
        client.execute("CREATE TABLE t AS SELECT 7 AS a")


def was_opened(node: Sandbox, database: str) -> bool:
    with Client(node, node.addresses[0]) as client:
        return b"SQLite format 3" in client.ask(DUMP, database).getvalue()


def test_the_referee_sees_a_database_that_was_only_opened(node: Sandbox) -> None:
    assert not was_opened(node, "shpo")
    with Client(node, node.addresses[0], "shpo"):
        assert was_opened(node, "shpo")


# In each line, DB stands for the name. It is left out if a setting gives it.
LINES = [
    "sql DB -e 'SELECT * FROM t'",
    "sql DB --readonly -e 'SELECT * FROM t'",
    "sql DB -e 'CREATE TABLE IF NOT EXISTS notes (a)'",
    "sql DB --transaction -e 'CREATE TABLE notes (a)'",
    "sql DB --exactly-once -e 'CREATE TABLE notes (a)'",
    "sql DB -e .tables",
    "sql DB -e '.import --csv t.csv t'",
    "sql DB -e '.restore t.db'",
    "sql DB -e '.backup copy.db'",
    "import DB t.csv",
    "import DB t.csv --table notes",
    "backup DB copy.db",
    "backup DB copy.db --node {node}",
    "dump --leader DB",
    "size DB",
    "export DB t",
    "export DB --query 'SELECT 1'",
    "health --write DB",
    "sessions DB",
]


@pytest.mark.parametrize("name", ["shpo", "k8s"])
@pytest.mark.parametrize("way", ["argument", "option", "variable", "configuration"])
def test_no_command_opens_a_database_that_is_missing(way: str, name: str, node: Sandbox, run: Run) -> None:
    Path("config.toml").write_text(f"[clusters.prod]\nservers = '{node.addresses[0]}'\ndatabase = '{name}'\n")
    words, variables = {
        "argument": (name, {}),
        "option": (f"--database {name}", {}),
        "variable": ("", {"DQSHELL_DATABASE": name}),
        "configuration": ("-C prod", {"DQSHELL_CONFIG": "config.toml", "DQSHELL_SERVERS": ""}),
    }[way]
    for line in [*LINES, f"restore t.db {name} {'' if way == 'argument' else 'DB'}"]:
        done = run(line.replace("DB", words).format(node=node.addresses[0]), **variables)
        assert not was_opened(node, name), (line, done)
        assert done.code != 0, (line, done)
        assert done.stdout + done.stderr in (Facts(name), Facts("no option --database")), (line, done)


@pytest.mark.parametrize("name", ["shpo", "k8s"])
def test_nor_does_a_command_that_needs_no_database(name: str, node: Sandbox, run: Run) -> None:
    for line in "health", "health -f prometheus", "report", "nodes", "doctor", "compare", "kube top":
        done = run(line, DQSHELL_DATABASE=name)
        assert not was_opened(node, name), (line, done)


@pytest.mark.parametrize(
    ("line", "name"),
    [
        ("kube top", "k8s"),
        ("kube get pods", "k8s"),
        ("models", "controller"),
        ("shop '.use shpo' 'SELECT * FROM t'", "shpo"),
        ("shop '.use k8s' 'CREATE TABLE notes (a)'", "k8s"),
        ("shop '.use controller' '.use admin/shop' .tables", "controller"),
    ],
)
def test_a_name_that_comes_in_another_way_is_checked_too(line: str, name: str, node: Sandbox, run: Run) -> None:
    done = run(line)
    assert (done.code != 0, was_opened(node, name)) == (True, False), done


@pytest.mark.parametrize("line", ["new 'CREATE TABLE t AS SELECT 1'", "import new t.csv --table t", "restore t.db new"])
@pytest.mark.parametrize(("option", "setting"), [("--yes", ""), ("", "true")])
def test_a_script_creates_a_database_only_with_consent(line: str, option: str, setting: str, run: Run) -> None:
    done = run(line)
    assert (done.code, done.stderr) == (7, Facts("'new'", "crash", "--yes")), done
    done = run(f"{line} {option}", DQSHELL_CREATE=setting)
    assert done.code == 0, done
    assert run("new 'SELECT * FROM t'").stdout == "1\n"


@pytest.mark.parametrize("answer", ["y", "n"])
def test_the_prompt_asks_before_it_opens_the_database(answer: str, node: Sandbox, tmp_path: Path) -> None:
    with Terminal("-s", node.addresses[0], home=tmp_path, DQSHELL_CREATE="", DQSHELL_DATABASE="shpo") as terminal:
        terminal.prompt()
        terminal.type("CREATE TABLE notes (a);\r")
        terminal.expect("[y/N]")
        assert " ".join(terminal.text.split()) == Facts("more than one database", "'shpo'")
        assert not was_opened(node, "shpo")
        terminal.type(f"{answer}\r")
        terminal.prompt()
    assert was_opened(node, "shpo") == (answer == "y")


@pytest.mark.parametrize("name", ["shop", "k8s"])
def test_a_right_name_is_looked_up_once(name: str, node: Sandbox, run: Run, copies: list[str]) -> None:
    if name != "shop":
        create(node, name)
    for _ in range(2):
        done = run("-e 'SELECT a FROM t'", DQSHELL_DATABASE=name)
        assert (done.code, done.stdout, done.stderr, copies.count(name)) == (0, "7\n", "", 1)


@pytest.mark.parametrize(
    "line", ["-e 'SELECT a FROM t'", "controller .tables", "size", "export t", "import t.csv --table notes", "sessions"]
)
def test_the_database_of_an_application_is_not_copied_on_that_application(
    line: str, node: Sandbox, run: Run, copies: list[str], tmp_path: Path
) -> None:
    create(node, "controller")
    juju(tmp_path, node.addresses)
    done = run(f"-C juju {line}", DQSHELL_ROOT=str(tmp_path), DQSHELL_SERVERS="")
    assert (done.code, copies.count("controller")) == (0, 0), done


def test_an_applications_backup_costs_one_copy(node: Sandbox, run: Run, copies: list[str], tmp_path: Path) -> None:
    create(node, "controller")
    juju(tmp_path, node.addresses)
    done = run("-C juju backup copy.db", DQSHELL_ROOT=str(tmp_path), DQSHELL_SERVERS="")
    assert (done.code, copies.count("controller")) == (0, 1), done


def test_a_profile_vouches_for_no_other_cluster(node: Sandbox, run: Run, tmp_path: Path) -> None:
    juju(tmp_path, [NOBODY])
    for line in "-e 'SELECT 1'", "size", "backup copy.db", "health", "models":
        done = run(f"-C juju -s {node.addresses[0]} {line}", DQSHELL_ROOT=str(tmp_path))
        assert not was_opened(node, "controller"), (line, done)
