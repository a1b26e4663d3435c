"""Kubernetes' table on a real cluster, and in a file."""

import json
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from dqshell.driver import Session
from dqshell.sandbox.local import Sandbox
from dqshell.tools.kube.writing import second_look
from tests.cli.program import Finished, within
from tests.tools.kube.table import NEW_INDEX, Table


class Kubernetes(Table):
    """A table, and the words by which `dqshell kube` finds it."""

    words: list[str]

    def kube(self, *words: str, code: int = 0) -> Finished:
        done = within("kube", *words, *self.words)
        assert done.code == code, done
        return done

    def json(self, *words: str) -> Any:
        return json.loads(self.kube(*words, "-o", "json").stdout)


class Running(Kubernetes):
    def __init__(self, session: Session, indexes: tuple[str, ...] = NEW_INDEX) -> None:
        super().__init__(lambda sql, params: session.run(sql, params).fetchall(), indexes)
        self.session = session
        self.servers = ["-s", ",".join(session.addresses)]
        self.words = [*self.servers, "--database", session.database]


class File(Kubernetes):
    def __init__(self, connection: sqlite3.Connection, path: Path) -> None:
        connection.execute("PRAGMA synchronous=OFF")
        super().__init__(lambda sql, params: connection.execute(sql, params).fetchall())
        self.connection = connection
        self.path = str(path)
        self.words = ["--directory", self.path]


@pytest.fixture(autouse=True)
def no_controllers(monkeypatch: pytest.MonkeyPatch) -> None:
    """No controller runs here that a command could wait for. tests/peers has real ones."""
    monkeypatch.setattr(second_look, "REACTION_WAIT_SECONDS", 0.0)


@pytest.fixture
def live(cluster: Sandbox, database: str) -> Iterator[Running]:
    with Session(cluster.addresses, database, create=True) as session:
        yield Running(session)


@pytest.fixture
def file(tmp_path: Path) -> Iterator[File]:
    with closing(sqlite3.connect(tmp_path / "k8s.db", isolation_level=None)) as connection:
        yield File(connection, tmp_path / "k8s.db")
