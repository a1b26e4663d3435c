"""Simulated nodes of several clusters, in which each node has its own list of members and its own leader."""

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from dqshell.driver import VOTER, Network, ServerInfo
from dqshell.errors import NodeUnreachable
from dqshell.wire import messages

from .simulated import SimulatedCluster, _Stream

FIRST_ID = 0x2DC171858C3155BE  # of the first node of every cluster that go-dqlite makes


def address(letter: str) -> str:
    return f"{letter.lower()}.invalid:1"


def members(words: str) -> list[ServerInfo]:
    """`a` is a member with a generated id at the address a, and `a'` another one there. `A` is a first node at that
    address, and `2a` has the id 2."""
    found = []
    for word in words.split():
        letter = word.strip("0123456789'")
        if word[0].isdigit():
            id = int(word[0])
        elif letter.isupper():
            id = FIRST_ID
        else:
            id = (ord(letter) << 40) + word.count("'")
        found.append(ServerInfo(id, address(letter), VOTER))
    return found


@dataclass
class _View:
    """What one node knows. `leader` is an address, or ""."""

    data: SimulatedCluster
    members: list[ServerInfo]
    leader: str


class Landscape:
    """`ours` and `decoy` hold the data of two clusters, and the requests that they have got. Nobody else answers.

    The nodes change only when no thread of the program is talking to one.
    """

    def __init__(self, directory: Path) -> None:
        for name in "ours", "decoy":
            (directory / name).mkdir()
        self.ours, self.decoy = SimulatedCluster(directory / "ours"), SimulatedCluster(directory / "decoy")
        assert (self.ours.rows, self.decoy.rows) == ([], [])
        self.clock = self.decoy.clock = self.ours.clock
        self.network = Network(5.0, self._dial)
        self.nodes: dict[str, _View] = {}
        self._streams: list[tuple[str, _Stream]] = []

    def run(self, listed: str, leader: str = "", *, at: str | None = None, is_decoy: bool = False) -> None:
        """These members, or only the nodes `at` these letters, now have this list and this leader."""
        self.clock.finish_threads()
        data = self.decoy if is_decoy else self.ours
        if leader:
            data.leader = address(leader)
        addresses = [member.address for member in members(listed)] if at is None else map(address, at)
        for one in addresses:
            if one in self.nodes and self.nodes[one].data is not data:
                self.kill(one[0])
            self.nodes[one] = _View(data, members(listed), address(leader) if leader else "")

    def kill(self, letters: str) -> None:
        self.clock.finish_threads()
        for one in map(address, letters):
            self.nodes.pop(one, None)
            for at, stream in self._streams:
                if at == one:
                    stream.close()

    def close(self) -> None:
        self.clock.finish_threads()
        self.ours.close()
        self.decoy.close()

    def _dial(self, to: str, _deadline: float) -> Any:
        if to not in self.nodes:
            raise NodeUnreachable("cannot connect: connection refused", node=to)
        stream = _NodeStream(self, to)
        self._streams.append((to, stream))
        return stream


class _NodeStream(_Stream):
    def __init__(self, landscape: Landscape, at: str) -> None:
        super().__init__(landscape.nodes[at].data, at)
        self._nodes = landscape.nodes

    def _response(self, request: Any) -> Any:
        view = self._nodes[self._address]
        if isinstance(request, messages.Leader):
            id = next((member.id for member in view.members if member.address == view.leader), 0)
            return messages.Server(id, view.leader)
        if isinstance(request, messages.Cluster):
            return messages.Servers(view.members)
        return super()._response(request)
