"""Hold what a command knows beyond the nodes' answers: who should lead, and which databases exist.

The nodes tell who can lead, but not who should. The user may have set preferred_leaders or never_lead, the application
may have "evacuated" a member (moved its workloads away, as for a reboot), and a former leader on dqlite 1.18.2 must not
lead again before its restart.

A command makes one Policy, and passes it to all that plans or moves the leadership. `Policy.members` turns a View (the
answers of the nodes) into members with these facts. With 10.0.0.3 in never_lead, that member's `avoided` is "is barred
from leading by the setting never_lead", so choice.py ranks it behind the others.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from ...driver import Listener
from ...driver.routing.cluster_cache import Databases
from ..status.cluster_view import Node, View
from ..status.naming import SELF, named_by
from ..status.quorum import NOT_PREFERRED_RANK, Member
from .approval import Approval

FORMER_LEADER = "has led since its restart, and must not lead again, because it runs dqlite 1.18.2"


@dataclass(frozen=True)
class DatabaseList:
    """The databases in a data directory. `doubt` says why the cluster may have others, or no longer these."""

    names: Sequence[str]
    doubt: str = ""

    @property
    def is_complete(self) -> bool:
        return not self.doubt


@dataclass(eq=False)
class Policy:
    """The rules for the changes of one command. Nodes are named as in the settings: by address, host, name or id.

    preferred       the nodes that should lead, the best one first
    never           the nodes that should not lead
    databases       the databases that earlier commands have found
    database        the application's database according to the settings, which need not exist; or ""
    existing        the databases that may be opened (see known_databases.py); None until they are looked up
    list_databases  reads the names of the cluster's databases from the data directory of a node on this machine
    listed          the last complete list that it has returned
    told_locks      the databases of which the user was told that a handover locks only these
    own_writer      the address of the node on which our own open transaction holds a write lock; or ""
    unsafe          hand over even without the write lock (--unsafe)
    former_leaders  the addresses of nodes on dqlite 1.18.2 that this command has taken the leadership from
    lagging         the addresses of voters that were absent at the latest roll call
    restarted       the seconds that each node which this command has restarted may take to catch up, by address
    approval        that of the plan which is being carried out; see recheck.py
    """

    preferred: Sequence[str] = ()
    never: Sequence[str] = ()
    databases: Databases | None = None
    database: str = ""
    existing: list[str] | None = None
    list_databases: Callable[[View], DatabaseList] = lambda _view: DatabaseList((), "no data directory is known")
    listed: Sequence[str] = ()
    told_locks: set[str] = field(default_factory=set)
    own_writer: str = ""
    unsafe: bool = False
    former_leaders: set[str] = field(default_factory=set)
    lagging: set[str] = field(default_factory=set)
    approval: Approval | None = None
    restarted: dict[str, float] = field(default_factory=dict)
    # The address for each name in the settings. It is cached, because asking the application for names takes a query.
    _addresses: dict[str, str] = field(default_factory=dict)

    def members(self, view: View) -> list[Member]:
        """The members of the view, each with how well it suits as a leader, and with who chooses its role."""
        # The position of each address in `preferred`. The list is reversed so that a node named twice gets its first
        # one.
        places = {self._address(name, view): place for place, name in reversed(list(enumerate(self.preferred)))}
        nodes = {node.address: node for node in view.nodes}
        return [
            member.changed(
                avoided=self._why_avoided(nodes[member.address], view),
                preference=places.get(member.address, NOT_PREFERRED_RANK),
                is_managed=view.application is not None,
                keeps_role=view.application is not None and view.application.keeps_role,
            )
            for member in view.members()
        ]

    def report_unknown_names(self, view: View, listener: Listener) -> None:
        """Say which names in the settings fit no member, so that a typing mistake does not go unnoticed."""
        for setting, names in ("preferred_leaders", self.preferred), ("never_lead", self.never):
            for name in names:
                if not self._address(name, view):
                    listener.notice(
                        f"the setting {setting} has {name!r}, which does not match exactly one member, so dqshell "
                        "ignores that name"
                    )

    def _why_avoided(self, node: Node, view: View) -> str:
        if node.address in self.former_leaders:
            return FORMER_LEADER
        if node.address in self.lagging:
            return "has not caught up"
        if any(self._address(name, view) == node.address for name in self.never):
            return "is barred from leading by the setting never_lead"
        if node.application_state is not None and node.is_evacuated:
            return node.application_state.absence
        return ""

    def _address(self, name: str, view: View) -> str:
        """The address of the member with this whole name; "" if there is none, or several."""
        if name not in self._addresses:
            members = [node for node in view.nodes if node.role is not None]
            found = named_by(name, members, view.names, lenient=False)
            if not found and name.lower() == SELF:
                found = view.on_this_machine()
            self._addresses[name] = found[0].address if len(found) == 1 else ""
        return self._addresses[name]
