"""Members come and go, and another cluster takes over each address that is given up. It never gets a statement."""

from collections.abc import Iterator
from contextlib import ExitStack, suppress
from itertools import count
from pathlib import Path

import pytest

from dqshell.driver import Connection, Limits, Session
from dqshell.errors import Error, Refused
from tests.cli.program import Finished, command, surroundings, within
from tests.conftest import UNHURRIED_MS, reserved_ports
from tests.driver.landscape import FIRST_ID
from tests.driver.nodes import leads, lone_node, named_leader, wait_until
from tests.facts import Facts
from tests.limits import LIMIT
from tests.screen import Screen


class Machines:
    """Ten addresses, on which real nodes are started. The referee is a bare client."""

    def __init__(self, port: int, directory: Path, launcher: list[str]) -> None:
        self.addresses = [f"127.0.0.1:{port + number}" for number in range(10)]
        self.ids: dict[str, int] = {}
        self.homes: dict[str, Path] = {}
        self.decoys: list[str] = []
        self.variables = {"XDG_STATE_HOME": str(directory / "state"), "DQSHELL_CREATE": ""}
        self._directory, self._launcher = directory, launcher
        self._running: dict[str, ExitStack] = {}
        self._numbers = count(1)

    def install(self, address: str, is_first: bool = False) -> None:
        """Start a new node there. A first node makes a cluster of its own, with the table t in the database app."""
        self.stop(address)
        number = next(self._numbers)
        self.ids[address] = FIRST_ID if is_first else (0xABCD << 40) + number
        self.homes[address] = self._directory / f"node{number}"
        self.start(address)
        if is_first:
            wait_until(lambda: leads(address), "the first node does not lead")
            self.bare(address, "CREATE TABLE t (n)")

    def start(self, address: str) -> None:
        self._running[address] = stack = ExitStack()
        stack.enter_context(lone_node(self.ids[address], address, self.homes[address], self._launcher, UNHURRIED_MS))

    def stop(self, address: str) -> None:
        self._running.pop(address, ExitStack()).close()

    def give_up(self, address: str) -> None:
        self.install(address, is_first=True)
        self.decoys.append(address)

    def join(self, address: str, through: str, role: str = "voter") -> None:
        self.install(address)
        done = self.run("-s", through, "add", "--yes", address, "--id", str(self.ids[address]), "--role", role)
        assert done.code == 0, done

    def run(self, *words: str) -> Finished:
        return within(*words, **self.variables)

    def bare(self, address: str, sql: str) -> list[object]:
        with Connection.connect(address, LIMIT) as connection:
            connection.open("app")
            if sql.startswith("SELECT"):
                return [value for (value,) in connection.query(sql).fetchall()]
            connection.exec(sql)
            return []

    def rows(self, *members: str) -> list[object]:
        """What the leader among these members has in t."""
        found: list[list[object]] = []

        def read() -> bool:
            for leader in filter(leads, members):
                with suppress(Error):
                    found.append(self.bare(leader, "SELECT n FROM t ORDER BY n"))
            return bool(found)

        wait_until(read, "no member leads")
        return found[0]

    def check_decoys(self) -> None:
        assert {decoy: self.rows(decoy) for decoy in self.decoys} == {decoy: [] for decoy in self.decoys}

    def close(self) -> None:
        for address in list(self._running):
            self.stop(address)


@pytest.fixture
def machines(tmp_path: Path, launcher: list[str]) -> Iterator[Machines]:
    with reserved_ports() as port:
        machines = Machines(port, tmp_path, launcher)
        try:
            yield machines
        finally:
            machines.close()


def test_nothing_goes_to_the_cluster_at_the_address_of_a_dead_spare(machines: Machines) -> None:
    first, second, spare, *_ = machines.addresses
    machines.install(first, is_first=True)
    machines.join(second, first)
    machines.join(spare, first, "spare")
    machines.give_up(spare)
    wait_until(lambda: named_leader(second) == first, "the second voter does not follow")
    machines.stop(first)

    done = machines.run("-s", second, "--wait", "0", "app", "INSERT INTO t VALUES (1)")
    assert (done.code, done.stderr) == (3, Facts(spare, "belongs to another cluster"))
    assert machines.run("-s", second, "--wait", "0", "leader").code == 3
    machines.check_decoys()


def test_a_database_is_still_known_when_its_cluster_has_grown(machines: Machines) -> None:
    first, second, third, *_ = machines.addresses
    machines.install(first, is_first=True)
    assert machines.run("-s", first, "app", "INSERT INTO t VALUES (1)").code == 0
    machines.join(second, first)
    machines.join(third, first)
    done = machines.run("-s", first, "transfer", "--yes")
    assert (done.code, "no database is known" in done.stderr) == (0, False), done


@pytest.mark.slow
def test_one_home_one_prompt_and_one_session_follow_a_cluster_through_its_life(
    machines: Machines, tmp_path: Path
) -> None:
    old, new = machines.addresses[:5], machines.addresses[5:]
    members = old[:1]
    machines.install(old[0], is_first=True)
    numbers = count(1)
    written: list[object] = []
    variables = surroundings(TERM="xterm", HOME=str(tmp_path), **machines.variables)
    with (
        Screen(command("-s", old[0], "app"), variables, tmp_path) as prompt,
        Session(old[:1], "app", limits=Limits(wait=LIMIT), create=True) as session,
    ):

        def type_insert(number: int) -> str:
            """What the prompt says up to the answer to this statement."""
            statement = f"INSERT INTO t VALUES ({number});"

            def answer() -> str:
                return "".join(prompt.lines).partition(statement)[2]

            prompt.wait_for(lambda: prompt.before_cursor.endswith("> "), "the prompt")
            prompt.type(f"{statement}\r")
            prompt.wait_for(lambda: " row" in answer() or "error" in answer(), "the answer")
            return answer()

        def write(named: str) -> None:
            """Each of the three writes a row."""
            mine = [next(numbers) for _ in range(3)]
            session.run("INSERT INTO t VALUES (?)", mine[:1])
            assert "error" not in type_insert(mine[1])
            done = machines.run("-s", named, "app", f"INSERT INTO t VALUES ({mine[2]})")
            assert done.code == 0, done
            written.extend(mine)
            assert machines.rows(*members) == written
            machines.check_decoys()

        write(old[0])
        for address in old[1:]:
            machines.join(address, old[0])
            members.append(address)
            write(old[0])

        for leaving, coming in zip(old, new, strict=True):
            machines.join(coming, leaving)
            done = machines.run("-s", leaving, "remove", "--yes", leaving)
            assert (done.code, "no database is known" in done.stderr) == (0, False), done
            members = [*members[1:], coming]
            machines.stop(leaving)
            assert machines.run("-s", leaving, "app", "DELETE FROM t").code == 3
            machines.give_up(leaving)
            write(coming)

        # An election, while the named server is down.
        leader = next(filter(leads, members))
        machines.stop(leader)
        write(leader)

        # A recovery. The others are given up.
        kept = next(filter(leads, members))
        for address in members:
            machines.stop(address)
        done = machines.run("recover", "--yes", str(machines.homes[kept]), "--keep", kept)
        assert done.code == 0, done
        for address in set(members) - {kept}:
            machines.give_up(address)
        assert machines.run("-s", kept, "app", "DELETE FROM t").code == 3
        machines.start(kept)
        members = [kept]
        wait_until(lambda: leads(kept), "the recovered node does not lead")
        write(kept)

        # A new cluster at the same address. Only a new command goes there.
        machines.install(kept, is_first=True)
        session.limits.wait = 0.0
        with pytest.raises(Refused, match="ANOTHER cluster"):
            session.run("INSERT INTO t VALUES (0)")
        assert "ANOTHER cluster" in type_insert(next(numbers))
        assert machines.run("-s", kept, "app", "INSERT INTO t VALUES (-1)").code == 0
        assert machines.rows(kept) == [-1]
        machines.check_decoys()
