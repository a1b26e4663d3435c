"""Answers that no server should give, made of those of a real node: one clear error for each, and the truth about a
write. And answers that a small machine cannot hold."""

import os
import resource
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from random import Random
from threading import current_thread, main_thread

import pytest

from dqshell.driver import Connection, Limits, Session
from dqshell.driver.transport.stream import Stream
from dqshell.errors import Abandoned, Error, Outcome
from dqshell.errors.facts import ExitCode
from dqshell.sandbox.local import Sandbox
from tests.conftest import ClusterFactory

type Damage = Callable[[bytes], bytes]

SEEDS = int(os.environ.get("DQSHELL_TEST_SEEDS", "150"))
MEMORY = 500 << 20


def mutation(random: Random) -> Damage:
    """Changes some bytes, or leaves some out, of one piece of those that come."""
    left = random.randrange(4)

    def damage(data: bytes) -> bytes:
        nonlocal left
        left -= 1
        if left != -1:
            return data
        changed = bytearray(data)
        for _ in range(random.choice((1, 1, 2, 8))):
            at = random.randrange(len(changed)) if random.random() < 0.5 else random.randrange(min(len(changed), 24))
            kind = random.randrange(5)
            if kind == 0:
                changed[at] ^= 1 << random.randrange(8)
            elif kind == 1:
                changed[at] = random.choice((0, 1, 0x7F, 0x80, 0xFF))
            elif kind == 2:
                changed[at : at + 8] = random.randbytes(8)
            elif kind == 3 and len(changed) > 8:
                del changed[at : at + 8]
            else:
                changed[at:at] = changed[at : at + 8]
        return bytes(changed)

    return damage


STATEMENTS = (
    "SELECT * FROM t",
    "SELECT n, s FROM t WHERE n < 2000",
    "INSERT INTO t (s) VALUES ('more')",
    "INSERT INTO t (n) VALUES (1)",
    "PRAGMA table_info(t)",
    "DELETE FROM t WHERE n = -1",
)


@pytest.mark.slow
def test_damaged_answers_end_in_one_clear_error(
    fresh_cluster: ClusterFactory, database: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """In `./dev campaign answers` it takes some minutes."""
    cluster = fresh_cluster(1)
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (n INTEGER PRIMARY KEY, s, at DATETIME)")
        session.run(
            "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 300) "
            "INSERT INTO t SELECT i, CASE i % 3 WHEN 0 THEN 'text ' || i WHEN 1 THEN x'00ff' ELSE i / 7.0 END, i FROM c"
        )
    damage: Damage = bytes
    receive = Stream.receive_into

    def receive_damaged(self: Stream, buffer: memoryview, *more: float) -> int:
        changed = damage(bytes(buffer[: receive(self, buffer, *more)]))[: len(buffer)]
        buffer[: len(changed)] = changed
        return len(changed)

    monkeypatch.setattr(Stream, "receive_into", receive_damaged)
    usual = resource.getrlimit(resource.RLIMIT_AS)
    limits = Limits(step=0.3, wait=5.0, busy=0.1, statement=0.3)
    resource.setrlimit(resource.RLIMIT_AS, (_size() + MEMORY, usual[1]))
    try:
        for seed in range(SEEDS):
            random = Random(seed)
            with Session(cluster.addresses, database, create=True, limits=limits) as session:
                if random.random() < 0.7:
                    session.run("DELETE FROM t WHERE n = -1")
                damage = mutation(random)
                with suppress(Error):
                    session.run(STATEMENTS[seed % len(STATEMENTS)]).fetchall()
                damage = bytes
    finally:
        resource.setrlimit(resource.RLIMIT_AS, usual)


def _size() -> int:
    with open("/proc/self/statm", encoding="ascii") as file:
        return int(file.read().split()[0]) * resource.getpagesize()


PROGRAM = """
import resource, sys
from dqshell.cli.main import main
from dqshell.driver.transport.stream import Stream

sql, memory = sys.argv[-1].encode(), int(sys.argv.pop(1))
send, receive_into = Stream.send, Stream.receive_into
# Only the connection of the statement gets this answer. The search for the leader may still read from others.
answers = {}

def failure_of_one_gibibyte():
    yield (1 << 27).to_bytes(4, "little") + bytes(4)
    yield from [bytes(1 << 16)] * (1 << 14)

def note(self, data, timeout):
    if sql in bytes(data):
        answers[self] = failure_of_one_gibibyte()
    return send(self, data, timeout)

def replace(self, buffer, *more):
    for piece in answers.get(self, ()):
        buffer[: len(piece)] = piece
        return len(piece)
    return receive_into(self, buffer, *more)

Stream.send, Stream.receive_into = note, replace
resource.setrlimit(resource.RLIMIT_AS, (memory, resource.RLIM_INFINITY))
main()
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sql", "code"), [("INSERT INTO t VALUES (2)", ExitCode.UNKNOWN), ("SELECT 2 FROM t", ExitCode.FAILED)]
)
def test_an_answer_that_does_not_fit_into_memory_is_an_outcome(
    sql: str, code: ExitCode, cluster: Sandbox, database: str
) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (n)")
    finished = subprocess.run(
        [sys.executable, "-c", PROGRAM, str(MEMORY), "--wait=3", "-s", ",".join(cluster.addresses), database, sql],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert finished.returncode == code, finished.stderr
    assert any(line.startswith("error: out of memory") for line in finished.stderr.splitlines()), finished.stderr


def test_whatever_goes_wrong_while_a_write_is_under_way_leaves_it_unknown(
    cluster: Sandbox, database: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (n)")
        session.run("INSERT INTO t VALUES (1)")
        receive = Connection._only_frame

        def fail(self: Connection, reply_timeout: object) -> object:
            frame = receive(self, reply_timeout)  # type: ignore[arg-type]
            if current_thread() is not main_thread():  # the search for the leader may still be asking other nodes
                return frame
            raise RuntimeError("nobody foresaw this")

        with monkeypatch.context() as patch:
            patch.setattr(Connection, "_only_frame", fail)
            with pytest.raises(Abandoned, match="nobody foresaw this") as caught:
                session.run("INSERT INTO t VALUES (2)")
        assert caught.value.outcome is Outcome.UNKNOWN
        assert session.run("SELECT n FROM t").fetchall() == [(1,), (2,)]
