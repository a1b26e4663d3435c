"""Each command of maintenance in turn, on three members of an application that keeps writing.

The application's profile is used, and no database is named. The terms in the data directories count the elections.
"""

import json
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from uuid import uuid4

from tests.cli.program import Finished, within
from tests.cluster.reboots import Machines, term
from tests.driver.nodes import wait_until
from tests.facts import Facts

_PATIENCE_SECONDS = 120


@dataclass
class Application:
    """`directories`: the data of each member, by address. `create` makes an object, and says if that was confirmed."""

    profile: str
    variables: dict[str, str]
    directories: dict[str, Path]
    restart: Callable[[str], object]
    create: Callable[[str], bool]

    def dqshell(self, *words: str) -> Finished:
        done = within("-C", self.profile, *words, "--wait", str(_PATIENCE_SECONDS), **self.variables)
        assert done.code == 0, done
        return done

    def term(self) -> int:
        return term(self.directories.values())

    def settled_members(self) -> list[str]:
        """The addresses, the leader's first. Waits for three voters, because a restart may cost a member its vote."""

        def all_vote() -> bool:
            nodes = json.loads(self.dqshell("nodes", "-f", "json").stdout)
            return [(node["role"], node["error"]) for node in nodes] == [("voter", None)] * 3

        wait_until(all_vote, "a voter is missing", _PATIENCE_SECONDS)
        wait_until(lambda: self.create(_new_name()), "the application does not write", _PATIENCE_SECONDS)
        leader = self.dqshell("leader").stdout.strip()
        return sorted(self.directories, key=lambda address: address != leader)


def maintain(application: Application, home: Path) -> set[str]:
    """Returns the names of the objects that the application has confirmed meanwhile."""
    with _writing(application.create) as confirmed:
        _drain_and_restart(application, place=1, elections=0)
        _drain_and_restart(application, place=0, elections=1)
        _drain_and_restart(application, "--strict", place=1, elections=1)

        machines = Machines(home, lambda address, _: application.restart(address))
        members, before = application.settled_members(), application.term()
        done = machines.rolling_restart("-C", application.profile, "--stable", "1", **application.variables)
        assert (done.code, sorted(machines.asked)) == (0, sorted(members)), done
        _check_elections(application.term() - before, 1, done)

        follower = application.settled_members()[1]
        application.dqshell("transfer", "--yes", follower)
        assert application.settled_members()[0] == follower

        [health] = json.loads(application.dqshell("health", "--write", "-f", "json").stdout)
        assert health["caught_up"] == dict.fromkeys(members, True)
    assert confirmed
    return confirmed


def _drain_and_restart(application: Application, *options: str, place: int, elections: int) -> None:
    address, before = application.settled_members()[place], application.term()
    done = application.dqshell("drain", "--yes", *options, address)
    assert done.stdout == Facts("can go down")
    _check_elections(application.term() - before, elections, done)
    application.restart(address)
    assert application.dqshell("undrain", "--yes", address).stdout == Facts("has caught up")


def _check_elections(found: int, handovers: int, done: Finished) -> None:
    """On a busy machine, a handover may need a second election."""
    assert handovers <= found <= 2 * handovers, done


def _new_name() -> str:
    return f"n{uuid4().hex}"


@contextmanager
def _writing(create: Callable[[str], bool]) -> Iterator[set[str]]:
    confirmed: set[str] = set()
    ended = threading.Event()

    def write() -> None:
        while not ended.wait(0.2):
            if create(name := _new_name()):
                confirmed.add(name)

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield confirmed
        finally:
            ended.set()
        writer.result()
