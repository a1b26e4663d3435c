"""What the first releases left behind, or offered to programs, works as before.

`released/` has files as they wrote them, and in library.txt the names of the Python library with their arguments.
"""

from __future__ import annotations

import inspect
import re
import shutil
import sqlite3
from contextlib import closing
from importlib import import_module
from operator import attrgetter
from pathlib import Path

import pytest

from dqshell.cluster.planning import drain_records
from dqshell.cluster.status.quorum import Member
from dqshell.commands.prompt import queries
from dqshell.config import file as config_file
from dqshell.config import sandbox
from dqshell.config.settings import Preferences
from dqshell.driver import SPARE, VOTER, ServerInfo
from dqshell.driver.routing.cluster_cache import Databases
from dqshell.driver.sessions.exactly_once import token
from dqshell.driver.sessions.exactly_once.journal import Journal
from dqshell.repl.history import InputHistory
from dqshell.tools.backups import backup

RELEASED = Path(__file__).parent / "released"
IDS = 1, 14000319426276323299, 9456047629554566526, 1875325558054659933
ADDRESSES = [f"127.0.0.1:{port}" for port in range(27620, 27624)]


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    return tmp_path / "dqshell"


def put(name: str, path: Path) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(RELEASED / name, path)
    return path


def test_a_transaction_in_doubt(tmp_path: Path) -> None:
    put("doubt.json", tmp_path / "9e305047b30d599d2061d73793a95fb7-1.json")
    (doubt,), flaws = Journal(str(tmp_path)).doubts()
    assert not flaws
    assert (doubt.token.session, doubt.token.number) == ("9e305047b30d599d2061d73793a95fb7", 1)
    assert (doubt.statement, doubt.database, doubt.addresses) == ("COMMIT", "lib", ADDRESSES)
    assert doubt.members == list(zip(IDS, ADDRESSES, strict=True))


def test_a_drained_node(home: Path) -> None:
    put("drained.json", home / "drained" / "1-317d7434f211.json")
    members = [Member(id, address, VOTER) for id, address in zip(IDS, ADDRESSES, strict=True)]
    record = drain_records.find(members[0], members)
    assert record is not None
    assert record.roles == {IDS[0]: (VOTER, SPARE), IDS[3]: (SPARE, VOTER)}


def test_names_of_databases() -> None:
    members = [ServerInfo(id, address, VOTER) for id, address in zip(IDS, ADDRESSES, strict=True)]
    assert Databases(str(RELEASED / "databases")).names(members) == ["lib"]


def test_a_sandbox(tmp_path: Path) -> None:
    put("sandbox.json", tmp_path / "sandbox.json")
    record = sandbox.read(tmp_path)
    assert [(node.id, node.address) for node in record.nodes] == list(zip(IDS, ADDRESSES, strict=True))


def test_a_backup_with_the_table_of_sessions(tmp_path: Path) -> None:
    put("lib.db.json", tmp_path / "lib.db.json")
    path = put("lib.db", tmp_path / "lib.db")
    assert backup.verify(str(path), lambda *told: None).database == "lib"
    with closing(sqlite3.connect(path)) as old, closing(sqlite3.connect(":memory:")) as new:
        new.execute(token.CREATE)
        columns = f"PRAGMA table_info({token.TABLE})"
        assert old.execute(columns).fetchall() == new.execute(columns).fetchall()


def test_the_configuration() -> None:
    found = config_file.read(str(RELEASED / "config.toml"))
    assert found.messages() == []
    assert found.queries == {"big": "SELECT * FROM u WHERE id > ?1"}


def test_the_history(tmp_path: Path) -> None:
    path = put("history", tmp_path / "history")
    history = InputHistory(str(path), lambda notice: None, lambda: True)
    assert list(history.load_history_strings()) == ['SELECT a,\n  b FROM "ümläut";', "SELECT 1;"]


def test_a_saved_query(home: Path) -> None:
    (home / "queries").mkdir(parents=True)
    (home / "queries" / "first.sql").write_text("SELECT * FROM t WHERE id = :id;\n")
    assert queries.find("first", Preferences({})) == "SELECT * FROM t WHERE id = :id;\n"


def is_kept(line: str) -> bool:
    """Whether the name is there, and can be called as before, with all arguments or with those that it needs."""
    name, _, arguments = line.partition("(")
    module = re.match(r"dqshell\.(driver\.transport|driver|errors)", name)
    assert module is not None
    try:
        found = attrgetter(name[module.end() + 1 :])(import_module(module[0]))
        if not arguments:
            return True
        signature = inspect.signature(found)
        first = ["self"] if "self" in signature.parameters else []
        by_place, _, by_name = (re.findall(r"\w+", part) for part in arguments.partition("*"))
        call = signature.bind(*first, *by_place, **dict(zip(by_name, by_name, strict=True)))
        needed = re.findall(r"\w+\b(?!=)", arguments)
        signature.bind(*first, **dict(zip(needed, needed, strict=True)))
    except (AttributeError, TypeError):
        return False
    return all(name == value for name, value in call.arguments.items())


def test_the_python_library() -> None:
    assert [line for line in (RELEASED / "library.txt").read_text().splitlines() if not is_kept(line)] == []


@pytest.mark.parametrize(
    ("former", "today", "name"),
    [
        ("driver.cost.estimate", "sql.cost.estimate", "huge_work"),
        ("driver.routing.outage", "driver.routing.advice.outage", "Outage"),
    ],
)
def test_a_module_that_has_moved_can_be_imported_from_its_former_place(former: str, today: str, name: str) -> None:
    assert getattr(import_module(f"dqshell.{former}"), name) is getattr(import_module(f"dqshell.{today}"), name)
