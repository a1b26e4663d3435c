"""Describe what products tell the rest of dqshell, and what they are told."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from ..storage.configuration import StoredMember
from ..system.shell_command import shell_command

Tables = Mapping[str, Collection[str]]
"""The columns of a database's tables, by table."""


@dataclass(frozen=True)
class UpgradeRequest:
    """How an HTTPS server in front of dqlite hands a connection over.

    paths        where to ask for it; the first one that is not answered with 404 is used
    tls_1_3      the server accepts no older TLS
    checks_host  it refuses a Host header that is not its own address, without saying so
    """

    paths: tuple[str, ...]
    tls_1_3: bool = False
    checks_host: bool = False


@dataclass(frozen=True)
class Service:
    """The commands that start, stop and restart a product on one machine; "" if unknown."""

    start: str = ""
    stop: str = ""
    restart: str = ""

    @classmethod
    def snap(cls, name: str) -> Service:
        return cls(*(shell_command("snap", verb, name) for verb in ("start", "stop", "restart")))


@dataclass(frozen=True)
class Heartbeat:
    """How long ago a member has last answered the product's heartbeat. All values are seconds.

    age           by the leader's clock, or by that of this machine if it is later
    threshold     the age from which the product counts the member as offline
    clock_offset  how far the clock of this machine is ahead of the leader's
    """

    age: float
    threshold: float
    clock_offset: float = 0.0


@dataclass(frozen=True)
class FailureDomain:
    """A group of members that may fail together, such as a rack."""

    id: int
    name: str


@dataclass(frozen=True)
class MemberState:
    """What a product knows about a member, and dqlite does not. None stands for what its tables do not tell.

    `is_evacuated`: the product has moved its workloads away, usually because its machine is about to go down.
    """

    is_evacuated: bool = False
    heartbeat: Heartbeat | None = None
    failure_domain: FailureDomain | None = None

    @property
    def is_offline(self) -> bool:
        """Whether the product counts it as offline. Its node may answer all the same."""
        return self.heartbeat is not None and self.heartbeat.age >= self.heartbeat.threshold


@dataclass(frozen=True)
class Listed:
    """A member in one of a product's own lists.

    id           dqlite's id for it, if the product goes by that
    is_pending   it has begun to join, and not finished
    version      numbers that grow with the schema and the API, by column; all members must have the same
    certificate  its own, as PEM; "" if unknown
    row          its id in the product's table
    roles        the numbers of the roles that the product gave it
    state        whether it is evacuated or offline, and its failure domain
    """

    name: str
    address: str
    id: int | None = None
    is_pending: bool = False
    version: Mapping[str, int] = field(default_factory=dict)
    certificate: str = ""
    roles: frozenset[int] = frozenset()
    row: int = 0
    state: MemberState = MemberState()


@dataclass(frozen=True)
class Recovered:
    """A recovery, as far as a product must know it.

    directory  the data directory that is written
    kept       the remaining members with their new addresses and roles; the first one leads
    lost       the others
    moved      the remaining members that have a new address
    names      the product's names for all of them, by id
    """

    directory: str
    kept: Sequence[StoredMember]
    lost: Sequence[StoredMember]
    moved: Sequence[StoredMember]
    names: Mapping[int, str]

    def name(self, member: StoredMember) -> str:
        """The product's name for a member, or a placeholder."""
        return self.names.get(member.id) or "NAME"

    def named(self, *members: StoredMember) -> str:
        """The addresses of these members, with their names."""
        described = []
        for member in members:
            name = self.names.get(member.id)
            described.append(f"{member.address} ({name})" if name else member.address)
        return ", ".join(described)
