"""What the driver's tests share: connections to the leader, and certificates."""

from collections.abc import Iterator
from pathlib import Path
from typing import Protocol

import pytest

from dqshell.driver import Connection
from dqshell.driver.quirks.declared_types import DeclaredTypes
from dqshell.driver.routing.leader import Search
from dqshell.driver.sessions import state
from dqshell.driver.sessions.counters import Counters
from dqshell.sandbox.local import Sandbox
from tests.certificates import Pair, make
from tests.driver.nodes import Notices
from tests.limits import LIMIT


class Connector(Protocol):
    """Makes connections to the leader, with a database open on them."""

    def __call__(self, database: str) -> Connection: ...


@pytest.fixture
def connect(cluster: Sandbox) -> Iterator[Connector]:
    connections = []

    def to_leader(database: str) -> Connection:
        connection = Search(cluster.addresses).run(LIMIT)
        connections.append(connection)
        connection.open(database)
        return connection

    yield to_leader
    for connection in connections:
        connection.close()


@pytest.fixture
def notices() -> Notices:
    return Notices()


@pytest.fixture
def trusting(monkeypatch: pytest.MonkeyPatch) -> None:
    """Sessions send statements without a question, however long a busy machine lets their connections rest."""
    monkeypatch.setattr(state, "_CHECK_AFTER_IDLE_SECONDS", LIMIT)
    monkeypatch.setattr(DeclaredTypes, "prepare", lambda _self, _connection, _statement, behind, _is_open: behind)
    monkeypatch.setattr(Counters, "prepare", lambda _self, _connection, _statement, behind: behind)


@pytest.fixture
def connection(connect: Connector, database: str) -> Connection:
    """A connection to the leader with a database of its own, in which there is a table t (a, b)."""
    connection = connect(database)
    connection.exec("CREATE TABLE t (a INTEGER PRIMARY KEY, b)")
    return connection


@pytest.fixture(scope="session")
def home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("certificates")


@pytest.fixture(scope="session")
def shared(home: Path) -> Pair:
    """The pair of a cluster, as go-dqlite's programs have it: for its nodes and its clients."""
    return make(home, "shared", "DNS:cluster", "IP:10.0.0.1")


@pytest.fixture(scope="session")
def other(home: Path) -> Pair:
    """Another cluster's pair, with the same name in it."""
    return make(home, "other", "DNS:cluster")
