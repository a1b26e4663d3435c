"""Define the data classes that pass between the applications and the rest of dqshell.

Each application describes its members in tables of its own. These classes hold that in one form, so that `health`,
`restore` and `recover` need not know the tables. There are four groups:

    a member        ListedMember, with MemberState, MemberPhase, Heartbeat and FailureDomain
    certificates    IdentityColumns, TrustTable and CertificateLink: the tables that say who is a member. A restore
                    needs them to put the present members into an old backup
    a recovery      RecoveryFacts: which members remain, are lost, or get a new address
    other facts     UpgradeRequest, to reach dqlite behind an HTTPS server; Patch, a one-time change of the data

For example, a row of LXD's table `nodes` with the state 2 becomes a ListedMember whose `state.phase` is EVACUATED.
"Evacuated" is LXD's word for a member whose workloads were moved away or stopped, usually for maintenance.
"""

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple

from ..wording import listed
lazy from ..data_directory.configuration import StoredMember

type Tables = Mapping[str, Collection[str]]
"""The columns of a database's tables, by table."""


class UpgradeRequest(NamedTuple):
    """The HTTP request that makes an HTTPS server in front of dqlite switch the connection to dqlite's protocol."""

    paths: tuple[str, ...]  # where to ask; the first one that is not answered with 404 is used
    tls_1_3: bool = False  # the server accepts no older TLS
    checks_host: bool = False  # it refuses a Host header that is not its own address, without saying so


class Heartbeat(NamedTuple):
    """How long ago a member has last answered the application's heartbeat. All values are seconds."""

    age: float  # by the leader's clock, or by this machine's clock if that one is ahead
    threshold: float  # the age from which the application counts the member as offline
    clock_offset: float = 0.0  # how far the clock of this machine is ahead of the leader's


class FailureDomain(NamedTuple):
    """A group of members that may fail together, such as a rack."""

    id: int
    name: str


class MemberPhase(Enum):
    """What the application does with a member. Each value continues a sentence about the member."""

    IN_SERVICE = "is in service"
    EVACUATING = "is being evacuated"
    EVACUATED = "is evacuated"
    RESTORING = "is being restored after an evacuation"
    LEAVING = "is being removed"
    UNKNOWN = "has a state that dqshell does not know"


@dataclass(frozen=True)
class MemberState:
    """What an application knows about a member, and dqlite does not. None stands for what its tables do not tell."""

    phase: MemberPhase = MemberPhase.IN_SERVICE
    heartbeat: Heartbeat | None = None
    failure_domain: FailureDomain | None = None
    stored_phase: object = None  # the value in the table that `phase` stands for

    @property
    def is_evacuated(self) -> bool:
        """Whether its workloads are away or being moved, as they usually are just before or after a reboot."""
        return self.phase in (MemberPhase.EVACUATING, MemberPhase.EVACUATED, MemberPhase.RESTORING)

    @property
    def absence(self) -> str:
        """Why it does not count as in service, as the end of a sentence about it; "" if it does."""
        if self.phase is MemberPhase.IN_SERVICE:
            return ""
        text: str = self.phase.value
        if self.phase is MemberPhase.UNKNOWN and self.stored_phase is not None:
            text += f" ({self.stored_phase!r})"
        return text

    @property
    def is_offline(self) -> bool:
        """Whether the application counts it as offline. Its node may answer all the same."""
        return self.heartbeat is not None and self.heartbeat.age >= self.heartbeat.threshold


@dataclass(frozen=True)
class ListedMember:
    """A member in one of an application's own lists."""

    name: str
    address: str
    id: int | None = None  # dqlite's id for it, if the application goes by that
    is_pending: bool = False  # it has begun to join, and not finished
    # Its versions of the schema and of the API, by the name of their column. All members must have the same.
    version: Mapping[str, int] = field(default_factory=dict)
    certificate: str = ""  # the member's certificate, as PEM; "" if unknown
    fingerprint: str = ""  # the SHA-256 of that certificate, if the list has that instead
    roles: frozenset[int] = frozenset()  # the numbers of the roles that the application gave it
    row: int = 0  # the id of its row in the application's table of members
    silence: float | None = None  # seconds since it last answered a heartbeat, by the leader's clock
    state: MemberState = MemberState()  # whether it is evacuated or offline, and its failure domain
    role: int | None = None  # its role in dqlite, if the list has a copy of that

    @property
    def is_overdue(self) -> bool:
        """Whether it is offline by the leader's clock alone, which also stamps the heartbeats.

        `state.is_offline` differs in that it goes by this machine's clock if that one is ahead.
        """
        heartbeat = self.state.heartbeat
        return heartbeat is not None and (self.silence or 0.0) >= heartbeat.threshold


class CertificateLink(NamedTuple):
    """A table that ties each row of a `TrustTable` to its certificates. Only the newest of those counts."""

    name: str
    identity_id: str  # its column with an id of the `TrustTable`
    certificate_id: str  # its column with an id of `certificates`
    certificates: str  # a table with the columns id, fingerprint and certificate


class TrustTable(NamedTuple):
    """A table of the members and clients that the application trusts, with the columns id, type and name."""

    name: str
    fingerprint: str  # the name of the column with the certificate's fingerprint
    certificate: str | CertificateLink  # the name of the column with the certificate, or a link to another table
    member_type: int  # the `type` in the rows of members; all other rows are those of clients

    @property
    def link(self) -> CertificateLink | None:
        return self.certificate if isinstance(self.certificate, CertificateLink) else None

    @property
    def columns(self) -> dict[str, set[str]]:
        """The columns in which a member's certificate is looked up, by table."""
        needed = {self.name: {"type", "name"}}
        if isinstance(link := self.certificate, CertificateLink):
            needed[self.name] |= {"id", self.fingerprint}
            needed[link.name] = {link.identity_id, link.certificate_id}
            needed[link.certificates] = {"id", "fingerprint", "certificate"}
        else:
            needed[self.name].add(link)  # here, `link` is the name of the column with the certificate
        return needed

    def is_in(self, tables: Tables) -> bool:
        """Whether a database keeps its certificates in this form."""
        return all(columns.issubset(tables.get(table, ())) for table, columns in self.columns.items())

    def certificate_sql(self, row: str) -> str:
        """The expression for the certificate that the application accepts for the row with this alias, or NULL.

        With a `CertificateLink`, that is the newest linked certificate, but only if it has the row's fingerprint.
        """
        link = self.certificate
        if isinstance(link, str):
            return f"{row}.{link}"
        return (
            f"(SELECT CASE c.fingerprint WHEN {row}.{self.fingerprint} THEN c.certificate END FROM {link.name} AS link "
            f"JOIN {link.certificates} AS c ON c.id = link.{link.certificate_id} "
            f"WHERE link.{link.identity_id} = {row}.id ORDER BY c.id DESC)"
        )

    @staticmethod
    def pem_in(stored: object) -> str:
        """The certificate in a value of `certificate_sql`, which may be JSON; "" if it has none. Raises ValueError."""
        if isinstance(stored, str) and stored.startswith("{"):
            stored = json.loads(stored).get("cert")
        return str(stored or "")


class IdentityColumns(NamedTuple):
    """The tables in which an application's database says who its members are.

    The files on each member's machine, such as its certificate, must agree with these tables.
    """

    table: str  # with the columns id, name and address, and those of `ListedMember.version`
    trust: tuple[TrustTable, ...]  # the layouts in the application's releases, the newest first
    dependents: frozenset[str]  # tables whose rows are deleted with a trusted certificate, and that no member needs
    references: tuple[tuple[str, str, str], ...]  # uses of a member's id with no foreign key: table, column, condition
    migrations: str  # the table whose highest `version` is that of the schema
    unclustered: str  # the address of a server that belongs to no cluster

    def trust_in(self, tables: Tables) -> TrustTable | None:
        """The form in which a database keeps its certificates; None if it is none that we know."""
        return next((trust for trust in self.trust if trust.is_in(tables)), None)


class Patch(NamedTuple):
    """A change of the data that an application makes only once, in an upgrade. Each member records it as done."""

    name: str
    since_schema: int  # the first version of the schema whose releases have it
    needed_to: str  # what the application cannot do without it
    tables: tuple[str, ...]  # those that the query reads
    is_missing_sql: str  # the query that tells whether a database lacks the change


type StoredMembers = Sequence[StoredMember]


@dataclass(frozen=True)
class RecoveryFacts:
    """What an application must know about a recovery, which rewrites the members after the majority was lost."""

    directory: str  # the data directory that is written
    kept: StoredMembers  # the remaining members with their new addresses and roles; the first one leads
    lost: StoredMembers  # the members that are left out
    moved: StoredMembers  # the remaining members that have a new address
    names: Mapping[int, str]  # the application's names for all of them, by id
    former_directory: str = ""  # where the data stays as it was before the recovery

    def name(self, member: StoredMember) -> str:
        """The application's name for a member, or a placeholder."""
        return self.names.get(member.id) or "NAME"

    def named(self, *members: StoredMember) -> str:
        """The addresses of these members, with their names."""
        described = []
        for member in members:
            if member.address == "1":  # an LXD without a cluster has no real address
                described.append("the server")
            elif name := self.names.get(member.id):
                described.append(f"{member.address} ({name})")
            else:
                described.append(member.address)
        return listed(described)
