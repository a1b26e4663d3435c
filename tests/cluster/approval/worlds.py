"""A cluster that a bare client changes and examines, on simulated or real nodes.

Its nodes have letters. A, B and C are voters, and A leads. D and E are spares. F runs, but is no member. The
database "db" exists, so that a handover has a write lock to take.
"""

from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from typing import Any

from dqshell.driver import SPARE, STANDBY, VOTER, Connection, ServerInfo
from dqshell.driver.quirks.restart_marker import DRAINED_WEIGHT, split_weight
from dqshell.errors import Error, NodeUnreachable
from dqshell.sandbox.local import Sandbox
from dqshell.sandbox.starting import wait_for_port
from dqshell.wire import messages
from dqshell.wire.messages import Failure
from tests.driver.nodes import wait_until
from tests.driver.simulated import NEWEST, NOT_LEADER, SimulatedCluster, _Stream

LETTERS = "ABCDEF"
_LATENCY_MS = 150  # an election after 2 s, so that a busy machine causes none


@dataclass(frozen=True)
class State:
    """What the bare client sees, by letter."""

    ids: dict[str, int]
    roles: dict[str, int]
    leader: str
    alive: set[str]
    drained: set[str]

    @property
    def voters(self) -> set[str]:
        return {letter for letter, role in self.roles.items() if role == VOTER}


class World:
    addresses: dict[str, str]

    def connect(self, letter: str) -> Connection:
        raise NotImplementedError

    def id_of(self, letter: str) -> int:
        raise NotImplementedError

    def kill(self, letter: str) -> None:
        raise NotImplementedError

    def start(self, letter: str) -> None:
        raise NotImplementedError

    def wipe(self, letter: str) -> None:
        """Kill the node, and give it a new id."""
        raise NotImplementedError

    def rebuild(self) -> None:
        """Put a new cluster at the same addresses. Only A has the same id as before."""
        raise NotImplementedError

    def _ask(self, letter: str, question: Callable[[Connection], Any]) -> Any:
        """None if the node does not answer."""
        try:
            with self.connect(letter) as connection:
                return question(connection)
        except Error:
            return None

    def _letter_of(self, address: str) -> str:
        return next(letter for letter, known in self.addresses.items() if known == address)

    def _agreed_leader(self) -> str | None:
        """The node that all voters name which it lists, and which answer."""
        named = {letter: self._ask(letter, lambda connection: connection.leader().address) for letter in LETTERS}
        for letter, address in self.addresses.items():
            if named[letter] == address:
                members = self._ask(letter, Connection.cluster) or []
                voters = [self._letter_of(one.address) for one in members if one.role == VOTER]
                if voters and all(named[voter] in (address, None) for voter in voters):
                    return letter
        return None

    def leader(self) -> str:
        found = []
        wait_until(lambda: found.append(self._agreed_leader()) or found[-1] is not None, "no leader")
        return found[-1]

    def state(self) -> State:
        leader = self.leader()
        members = {self._letter_of(one.address): one for one in self._ask(leader, Connection.cluster)}
        weights = {letter: self._ask(letter, lambda connection: connection.describe().weight) for letter in LETTERS}
        alive = {letter for letter, weight in weights.items() if weight is not None}
        return State(
            {letter: one.id for letter, one in members.items()},
            {letter: one.role for letter, one in members.items()},
            leader,
            alive,
            {letter for letter in alive if split_weight(weights[letter])[0] == DRAINED_WEIGHT},
        )

    def lead(self, letter: str) -> None:
        def has_moved() -> bool:
            self._ask(self.leader(), lambda connection: connection.transfer(self.id_of(letter)))
            return self.leader() == letter

        if self.leader() != letter:
            wait_until(has_moved, f"{letter} does not lead")

    def step_down(self, letter: str) -> None:
        if self.leader() == letter:
            self.lead(max(self.state().voters - {letter}))

    def add(self, letter: str, role: int = SPARE) -> None:
        with self.connect(self.leader()) as connection:
            connection.add(self.id_of(letter), self.addresses[letter])
        if role != SPARE:
            self.assign(letter, role)

    def assign(self, letter: str, role: int) -> None:
        if role != VOTER:
            self.step_down(letter)
        with self.connect(self.leader()) as connection:
            connection.assign(self.id_of(letter), role, 20.0)
        if role == STANDBY:  # until its first data, it looks like a node that has lost its disk
            wait_until(lambda: bool(self._ask(letter, Connection.cluster)), f"{letter} gets no data")

    def remove(self, letter: str) -> None:
        self.step_down(letter)
        with self.connect(self.leader()) as connection:
            connection.remove(self.id_of(letter))

    def replace(self, letter: str) -> None:
        """Another node takes the address and the role."""
        role = self.state().roles[letter]
        self.remove(letter)
        self.wipe(letter)
        self.start(letter)
        self.add(letter, role)

    def restart(self, letter: str) -> None:
        self.kill(letter)
        self.start(letter)

    def weigh(self, letter: str, weight: int) -> None:
        with self.connect(letter) as connection:
            connection.weight(weight)

    def drain(self, letter: str) -> None:
        """As another machine does for a node that keeps its role."""
        self.step_down(letter)
        self.weigh(letter, DRAINED_WEIGHT)


class RealWorld(World):
    def __init__(self, port: int, launcher: list[str]) -> None:
        self._port = port
        self._launcher = launcher
        self._build()

    def _build(self) -> None:
        self._sandbox = Sandbox.private(3, port=self._port, latency_ms=_LATENCY_MS, launcher=self._launcher, spares=3)
        self.addresses = dict(zip(LETTERS, self._sandbox.addresses, strict=True))
        self.remove("F")
        self.lead("A")
        with self.connect("A") as connection:
            connection.open("db")
            connection.exec("CREATE TABLE known (a)")

    def close(self) -> None:
        self._sandbox.down()

    def connect(self, letter: str) -> Connection:
        return Connection.connect(self.addresses[letter], 5.0)

    def id_of(self, letter: str) -> int:
        return self._sandbox.nodes[LETTERS.index(letter)].id

    def kill(self, letter: str) -> None:
        self._sandbox.kill(LETTERS.index(letter) + 1)

    def start(self, letter: str) -> None:
        self._sandbox.start(LETTERS.index(letter) + 1)

    def wipe(self, letter: str) -> None:
        self._sandbox.wipe(LETTERS.index(letter) + 1)

    def rebuild(self) -> None:
        self.close()
        for port in range(self._port, self._port + len(LETTERS)):
            wait_for_port(port)
        self._build()


class SimulatedWorld(World):
    """`before_request` gets each request that changes the members or the leader, before it is served."""

    def __init__(self, sim: SimulatedCluster) -> None:
        self.sim = sim
        self.addresses = {letter: f"n{number}.invalid:1" for number, letter in enumerate(LETTERS, 1)}
        self.before_request: Callable[[Any], object] = bool
        self._new_ids = count(0x100)
        self._streams: list[tuple[str, _Stream]] = []
        sim.kind = NEWEST
        assert sim.sqlite
        self.rebuild()

    def dial(self, address: str, deadline: float) -> Any:
        if address in self.sim.down:
            raise NodeUnreachable("cannot connect: connection refused", node=address)
        stream = _Administered(self, address)
        self._streams.append((address, stream))
        return stream

    def connect(self, letter: str) -> Connection:
        return Connection.connect(self.addresses[letter], 5.0, self.dial)

    def id_of(self, letter: str) -> int:
        return self._ids[letter]

    def kill(self, letter: str) -> None:
        sim, address = self.sim, self.addresses[letter]
        sim.down.add(address)
        sim.weights.pop(address, None)
        for other, stream in list(self._streams):
            if other == address:
                stream.close()
        if sim.leader == address:
            others = [one.address for one in sim.members if one.role == VOTER and one.address not in sim.down]
            sim.leader = max(others, default=address)

    def start(self, letter: str) -> None:
        self.sim.down.discard(self.addresses[letter])

    def wipe(self, letter: str) -> None:
        self.kill(letter)
        self._ids[letter] = next(self._new_ids)

    def rebuild(self, keeps_ids: bool = False) -> None:
        for letter in LETTERS:
            self.restart(letter)
        if not keeps_ids:
            self._ids = {letter: 1 if letter == "A" else next(self._new_ids) for letter in LETTERS}
        roles = {"A": VOTER, "B": VOTER, "C": VOTER, "D": SPARE, "E": SPARE}
        self.sim.members = [ServerInfo(self._ids[one], self.addresses[one], role) for one, role in roles.items()]
        self.sim.leader = self.addresses["A"]


class _Administered(_Stream):
    """A connection to a simulated node that also serves the requests of an administrator."""

    def __init__(self, world: SimulatedWorld, address: str) -> None:
        super().__init__(world.sim, address)
        self._world = world

    def _response(self, request: Any) -> Any:
        sim = self._world.sim
        role = next((one.role for one in sim.members if one.address == self._address), None)
        if isinstance(request, messages.Leader) and role != VOTER:
            return messages.Server(0, "")
        if isinstance(request, messages.Cluster) and role is None:
            return messages.Servers([])
        if not isinstance(request, (messages.Add, messages.Assign, messages.Remove, messages.Transfer)):
            return super()._response(request)
        self._world.before_request(request)
        if sim.leader != self._address:
            return NOT_LEADER.answer
        return self._administer(request) or messages.Empty()

    def _administer(self, request: Any) -> Failure | None:
        sim = self._world.sim
        member = next((one for one in sim.members if one.id == request.id), None)
        if isinstance(request, messages.Add):
            if member is not None:
                return Failure(1, "server ID already in use")
            sim.members = [*sim.members, ServerInfo(request.id, request.address, SPARE)]
        elif isinstance(request, messages.Transfer):
            if member is None or member.role != VOTER:
                return Failure(1, "server ID is not valid")
            if member.address in sim.down:
                return Failure(1, "leadership transfer failed")
            sim.leader = member.address
        elif member is None:
            return Failure(1, "unknown error")
        elif isinstance(request, messages.Remove):
            sim.members = [one for one in sim.members if one is not member]
        elif request.role == VOTER and member.address in sim.down:
            return Failure(1, "no connection to remote server available")
        else:
            changed = ServerInfo(member.id, member.address, request.role)
            sim.members = [changed if one is member else one for one in sim.members]
        return None
