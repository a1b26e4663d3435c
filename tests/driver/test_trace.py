"""What a program that uses the library gets to see: the trace, the log, and the cause of a bug."""

import logging
import re
import stat
from contextlib import closing
from pathlib import Path

import pytest

from dqshell.driver import Connection, Listener, Session, connect
from dqshell.errors import DatabaseError, Error, NodeUnreachable, Outcome
from dqshell.errors.classes import RemoteProtocolError
from dqshell.sandbox.local import Sandbox
from dqshell.wire import messages
from dqshell.wire.framing import Frame, FrameReader, encode_frame
from dqshell.wire.values import ManyParams
from tests.addresses import NOBODY
from tests.driver.pretender import Pretender, pretending


@pytest.fixture
def trace(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("DQSHELL_TRACE", str(tmp_path / "trace"))
    return tmp_path / "trace"


@pytest.mark.slow
def test_every_request_has_its_answer_and_no_value_is_shown(
    cluster: Sandbox, database: str, trace: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "dqshell")
    with closing(connect(",".join(cluster.addresses), database, create=True, autocommit=True)) as connection:
        connection.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE, born DATE)")
        connection.execute("CREATE TRIGGER r BEFORE DELETE ON t BEGIN SELECT RAISE(ABORT, 'secret'); END")
        connection.execute("INSERT INTO t VALUES (42424242, 'secret', NULL)")
        connection.executemany("INSERT INTO t(a) VALUES (?)", [[f"secret {number}"] for number in range(600)])
        assert len(connection.execute("SELECT *, 'secret' FROM t").fetchall()) == 601
        connection.execute(f"SELECT 1 IN ({','.join('?' * 300)})", ["secret"] * 300).fetchall()
        for sql in "DELETE FROM t", "SELECT 1 'secret' 'secret'", "SELECT json_extract('{}', 'secret')":
            with pytest.raises(DatabaseError, match="secret"):
                connection.execute(sql)
        with Connection.connect(str(connection.session.node)) as node:
            assert list(node.dump(database))

    text = trace.read_text()
    assert not re.search("secret|42424242|cannot be decoded|not traced", text + caplog.text)
    assert stat.S_IMODE(trace.stat().st_mode) == 0o600
    assert "INSERT INTO t VALUES (<number>, <text>, NULL)" in text
    assert re.search(r"> #\d+ EXEC \d+ B: stmt=\d+ with \d+ parameter", text)
    assert re.search(r"< #\d+ FAILURE \d+ B after [\d.]+ ms: code=1811 \(SQLITE_CONSTRAINT_TRIGGER\) <text>", text)
    assert re.search(r"< #1 FILES \d{5} B", text)
    assert "rows, more follow" in text
    working = re.findall(r" (\S+) > #\d+ PREPARE", text)[0]
    assert set(re.findall(rf" {working} > (#\d+)", text)) == set(re.findall(rf" {working} < (#\d+)", text))

    logged = {record.name.removeprefix("dqshell.driver.") for record in caplog.records}
    assert logged >= {"transport.dial", "quirks.releases", "quirks.declared_types", "bulk.insert", "pep249.executemany"}
    assert "log.py" not in {record.filename for record in caplog.records}


def test_a_lost_connection_and_a_missing_answer_are_lines(trace: Path) -> None:
    node = Pretender()
    node.answer_with("a", *range(2000))
    node.pages = node.pages[:1]  # then it closes the connection
    with pretending(node), Connection.connect(node.address) as connection, pytest.raises(Error):
        connection.query("SELECT a FROM t").fetchall()
    with pytest.raises(NodeUnreachable):
        Connection.connect(NOBODY)
    last = trace.read_text().splitlines()[-4:]
    expected = ["! lost: the other side has closed", "! #1 has no complete answer", "- closed", "! unreachable: cannot"]
    assert all(part in line for part, line in zip(expected, last, strict=True)), last


@pytest.mark.parametrize("path", ["/dev/full", "/dev/null/trace"])
def test_a_trace_that_cannot_be_written_costs_one_warning(
    path: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("DQSHELL_TRACE", path)
    node = Pretender()
    with pretending(node):
        for _ in range(2):
            with Connection.connect(node.address) as connection:
                assert connection.leader().id == node.id
    assert caplog.text.count(f"cannot write {path}") == 1


def test_a_bug_is_the_cause_of_an_error_with_an_outcome_and_writes_no_file(
    cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))

    def fail(_: str) -> None:
        raise KeyError("planted")

    listener = Listener()
    with Session(cluster.addresses, database, create=True, listener=listener) as session:
        session.run("CREATE TABLE t(a)")
        with monkeypatch.context() as patch:
            patch.setattr(listener, "waiting", fail)  # called after the answer has come
            with pytest.raises(Error, match="planted") as caught:
                session.run("INSERT INTO t VALUES (1)")
        assert session.run("SELECT a FROM t").fetchall() == [(1,)]
    assert caught.value.outcome is not Outcome.NOT_APPLIED
    assert isinstance(caught.value, KeyError)
    assert isinstance(caught.value.__cause__, KeyError)
    assert not (tmp_path / "dqshell/bugs").exists()


def test_requests_with_many_parameters_are_decoded() -> None:
    values = ("a", *range(300), None)
    for data in (
        messages.encode_sql(messages.QuerySql, "SELECT 1", ManyParams(values)),
        messages.encode_prepared(messages.Exec, 0, 1, ManyParams(values)),
    ):
        assert vars(messages.decode_request(Frame(data[4], data[5], data[8:])))["params"] == values


def test_a_new_type_of_response_is_called_unknown() -> None:
    reader = FrameReader()
    reader.feed(messages.encode(messages.Empty()) + encode_frame(42, 0, bytes(8)))
    assert reader.next_frame() is not None
    with pytest.raises(RemoteProtocolError, match="a response of the unknown type 42"):
        reader.next_frame()
