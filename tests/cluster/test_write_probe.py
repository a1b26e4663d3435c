"""A node has caught up when its own copy shows what was written last."""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

import pytest

from dqshell.cluster.probe import Poller
from dqshell.cluster.target import Target
from dqshell.cluster.write_probe import TABLE, _has, has_database, temporary_table, wait_until_caught_up
from dqshell.driver import Listener, Network, Session
from dqshell.errors import (
    Abandoned,
    Busy,
    Interrupted,
    LeadershipLost,
    NotSent,
    Outcome,
    ProgrammingError,
    Refused,
    TimedOut,
    interrupted_behind,
)
from dqshell.wire.files import FileEnd, FileStart
from tests.conftest import UNHURRIED_MS
from tests.driver.nodes import Notices, leader_of

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from contextlib import AbstractContextManager

    from dqshell.errors import Error
    from dqshell.sandbox.local import Sandbox
    from tests.conftest import ClusterFactory


class Copies:
    """A network whose only node sends these pieces of a main file and a WAL."""

    timeout = 5.0

    def __init__(self, main: Sequence[bytes] = (), wal: Sequence[bytes] = (), error: Error | None = None) -> None:
        self.files = (main, wal)
        self.error = error

    def connect(self, address: str, timeout: float | None = None) -> Copies:
        return self

    def __enter__(self) -> Copies:
        return self

    def __exit__(self, *_: object) -> None: ...

    def dump(self, database: str) -> Iterator[FileStart | bytes | FileEnd]:
        if self.error is not None:
            raise self.error
        for pieces in self.files:
            yield FileStart("x", sum(map(len, pieces)))
            yield from pieces
            yield FileEnd()

    def has(self, mark: bytes) -> bool:
        return _has("a.invalid:1", "x", mark, cast("Network", self), self.timeout)


def test_a_mark_is_found_wherever_it_is_and_however_the_copy_is_cut() -> None:
    for at in range(len(b"--mark--") + 1):
        cut = [b"--mark--"[:at], b"--mark--"[at:]]
        assert Copies(cut).has(b"mark")
        assert Copies([b"page"], cut).has(b"mark")
    assert Copies([bytes([byte]) for byte in b"--mark--"]).has(b"mark")
    assert not Copies([b"--mar", b"--k"], [b"page"]).has(b"mark")
    assert not Copies([b"--ma"], [b"rk--"]).has(b"mark"), "the end of one file and the beginning of another"


def test_whether_a_database_exists() -> None:
    assert Copies([b"page"]).has(b"")
    assert not Copies().has(b""), "as servers up to 1.18.1 say it"
    assert not Copies(error=ProgrammingError("database does not exists", code=1002)).has(b"")
    with pytest.raises(ProgrammingError):
        Copies(error=ProgrammingError("failed to dump database", code=11)).has(b"")


class Answers:
    """A session in which statements have these ends, and all others are applied."""

    database = "x"

    def __init__(self, *ends: Error) -> None:
        self.ends = list(ends)
        self.ran: list[str] = []

    def run(self, sql: str) -> None:
        self.ran.append(sql.partition(" ")[0])
        if self.ends:
            raise self.ends.pop(0)


def clock(wait: float) -> Poller:
    return Poller(Target([], Network(), wait), Listener())


def mark(session: Answers, clock: Poller, listener: Listener) -> AbstractContextManager[str]:
    return temporary_table(cast("Session", session), clock, listener)


def test_a_mark_is_written_and_removed_again_until_both_are_certain() -> None:
    session = Answers(LeadershipLost("lost"), NotSent("not sent"), Busy("locked"))
    with mark(session, clock(30), Listener()) as name:
        assert name.startswith(TABLE)
        assert session.ran == ["CREATE"] * 4
        session.ends = [LeadershipLost("lost"), Busy("locked")]
    assert session.ran[4:] == ["DROP"] * 3


def test_no_mark_is_made_in_time_or_the_user_has_enough() -> None:
    session = Answers(Busy("locked"))
    with (
        pytest.raises(TimedOut, match=r"no test table .* in 'x': locked"),
        mark(session, clock(0), Listener()),
    ):
        pass
    for error in (Interrupted("interrupted"), interrupted_behind("CREATE"), Abandoned("interrupted")):
        session, heard = Answers(error, Abandoned("interrupted")), Notices()
        with pytest.raises(type(error)), mark(session, clock(30), heard):
            pass
        assert session.ran == (["CREATE"] if error.outcome is Outcome.NOT_APPLIED else ["CREATE", "DROP"])
        assert [text.startswith(f"an empty table {TABLE}") for text in heard.heard] == [True] * (len(session.ran) - 1)


def tables(cluster: Sandbox, database: str) -> int:
    with Session(cluster.addresses, database) as session:
        rows = session.run(f"SELECT count(*) FROM sqlite_master WHERE name GLOB '{TABLE}*'").fetchall()
    return int(str(rows[0][0]))


def test_a_node_is_waited_for_until_the_time_is_up_and_nothing_is_left_behind(fresh_cluster: ClusterFactory) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    with Session(cluster.addresses, "x") as session:
        session.run("CREATE TABLE t (n)")
    number = leader_of(cluster) % 3 + 1
    node = cluster.addresses[number - 1]
    wait_until_caught_up(node, "x", Target(cluster.addresses, Network()), Listener(), readonly=False)
    assert tables(cluster, "x") == 0

    soon = Target(cluster.addresses, Network(), 3.0)
    cluster.pause(number)
    with pytest.raises(TimedOut, match=f"after 3 s {node} has not caught up: no answer") as caught:
        wait_until_caught_up(node, "x", soon, Listener(), readonly=False)
    assert "--wait" in caught.value.advice
    cluster.kill(number)
    with pytest.raises(TimedOut, match=f"{node} has not caught up: cannot connect: connection refused"):
        wait_until_caught_up(node, "x", soon, Listener(), readonly=False)
    assert tables(cluster, "x") == 0
    with pytest.raises(Refused, match="read-only"):
        wait_until_caught_up(node, "x", soon, Listener(), readonly=True)


def test_a_database_that_is_not_there_is_not_made_by_looking(cluster: Sandbox, database: str) -> None:
    assert not has_database(database, cluster.addresses, Network())
    with Session(cluster.addresses, database) as session:
        session.run("CREATE TABLE t (n)")
    assert has_database(database, [cluster.addresses[leader_of(cluster) - 1]], Network())
