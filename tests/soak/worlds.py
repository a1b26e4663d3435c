"""The clusters on which all_or_nothing.py runs: a simulated one, which is quick, and real nodes."""

import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import mkdtemp
from threading import Timer

from dqshell.driver import Limits, Session
from dqshell.driver.quirks.releases import DIES_OF_READERS, Releases
from dqshell.sandbox.local import Sandbox
from dqshell.system import interrupts
from tests.aftermath.check import on_leader
from tests.aftermath.client import Client, Failure
from tests.clock import Clock
from tests.driver import simulated
from tests.driver.nodes import Notices, leader_of, mend, transfer

_FAULTS = [
    simulated.NOT_LEADER,
    simulated.LEADERSHIP_LOST,
    simulated.LEADERSHIP_LOST.but(runs=True),
    simulated.CRASH.but(runs=True),
    simulated.CTRL_C,
    simulated.CTRL_C.but(runs=True),
]
_REQUESTS = ["INSERT INTO t", "COMMIT", "BEGIN", " "]  # the first one that has this text meets the fault


class SimulatedWorld:
    """Its time passes only in `wait`, which also does the work of the session's background thread."""

    def __init__(self, kind: Releases, clock: Clock) -> None:
        self._cluster = cluster = simulated.SimulatedCluster(Path(mkdtemp()))
        cluster.kind, cluster.clock = kind, clock
        clock.pauses.clear()
        cluster.sqlite.execute("CREATE TABLE elsewhere (a)")

    def session(self, has_idle_limit: bool, **settings: bool) -> Session:
        self._session = self._cluster.session(limits=Limits(idle=50 if has_idle_limit else None), **settings)
        self._session.keeper.idle.is_attended = not has_idle_limit
        return self._session

    def close(self) -> None:
        self._cluster.close()
        shutil.rmtree(self._cluster.directory)

    def rows(self) -> set[int]:
        return set(self._cluster.rows)

    def wait(self) -> None:
        for _ in range(3):
            self._cluster.clock.elapsed += 60
            self._session.keeper.idle.act()

    def fail_over(self) -> None:
        self._cluster.depose()
        self._cluster.cut_connections()

    def write_elsewhere(self) -> None:
        with suppress(self._cluster.sqlite.OperationalError):
            self._cluster.sqlite.execute("INSERT INTO elsewhere VALUES (1)")

    def has_harmful_reader(self) -> bool:
        [(is_blocked, _, _)] = self._cluster.sqlite.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        return is_blocked and self._cluster.kind.may(DIES_OF_READERS)

    @contextmanager
    def accident(self, number: int | None) -> Iterator[None]:
        if number is not None:
            request, fault = divmod(number, len(_FAULTS))
            self._cluster.fail(_REQUESTS[request], _FAULTS[fault])
        try:
            yield
        finally:
            self._cluster._faults.clear()


class RealWorld:
    """Three voters. An accident is Ctrl-C or the death of the leader, up to 6 ms after the step has begun."""

    def __init__(self, cluster: Sandbox) -> None:
        self._cluster = cluster
        self._sessions: list[Session] = []
        self._write("CREATE TABLE IF NOT EXISTS t (a UNIQUE); CREATE TABLE IF NOT EXISTS elsewhere (a); DELETE FROM t")

    def _write(self, sql: str) -> None:
        on_leader(self._cluster, "db", lambda client: client.execute(sql), "write")

    def session(self, has_idle_limit: bool, **settings: bool) -> Session:
        limits = Limits(idle=0.3 if has_idle_limit else None)
        self._sessions.append(Session(self._cluster.addresses, "db", limits=limits, listener=Notices(), **settings))
        return self._sessions[-1]

    def close(self) -> None:
        for session in self._sessions:
            session.close()

    def rows(self) -> set[int]:
        sql = "SELECT coalesce(group_concat(a, ' '), '') FROM t"
        [(numbers,)] = on_leader(self._cluster, "db", lambda client: client.query(sql), "read")
        return set(map(int, numbers.split()))

    def wait(self) -> None:
        time.sleep(0.5)

    def fail_over(self) -> None:
        """The old leader is restarted: some releases must not lead again after this (docs/reference/flaws.md)."""
        old = leader_of(self._cluster)
        transfer(self._cluster, old, old % 3 + 1)
        self._cluster.kill(old)
        mend(self._cluster)

    def write_elsewhere(self) -> None:
        leader = self._cluster.addresses[leader_of(self._cluster) - 1]
        with suppress(Failure), Client(self._cluster, leader, "db") as client:
            client.execute("INSERT INTO elsewhere VALUES (1)")

    def has_harmful_reader(self) -> bool:
        return False  # no request shows that; tests/driver/test_idle.py lets the node judge

    @contextmanager
    def accident(self, number: int | None) -> Iterator[None]:
        if number is None:
            yield
            return
        delay = number * 0.00025
        if number % 3:
            timer = Timer(delay, interrupts.note)
        else:
            timer = Timer(delay, self._cluster.kill, [leader_of(self._cluster)])
        timer.start()
        try:
            yield
        finally:
            timer.join()
            interrupts.forget()
            mend(self._cluster)
            self.write_elsewhere()  # after that, a commit in doubt is applied, or never will be


type World = SimulatedWorld | RealWorld
