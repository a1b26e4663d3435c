"""Hold the cluster that a command works on, and how to reach it.

A command gets one Target, made from its options and the settings, and passes it to every function that talks to nodes.
The Target also carries what the command has learned so far, such as which nodes are silent, so that the next probe of
the nodes does not wait for them again.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from copy import copy
from dataclasses import replace
from typing import Any

from ...driver import Limits, Listener, Network
from ...driver.routing.kept_connections import KeepingNetwork
from ...driver.routing.known_cluster import KnownCluster
from ...driver.routing.probe import NodeReply
from ...errors import Error
from ...system.deadline import Deadline
lazy from ...applications.member_facts import ListedMember
lazy from ...driver import Session

# Nodes that have delayed a command, by address, each with the reason and with its latest reply. They are still asked in
# the background, but nothing waits for them until they answer.
type Silence = dict[str, tuple[Error, NodeReply]]

_CONNECTION_LIFETIME_SECONDS = 5.0


class ApplicationList:
    """An application's own list of members, and when it was last asked for (by `monotonic`); None if never."""

    def __init__(self) -> None:
        self.members: Sequence[ListedMember] = ()
        self.asked_at: float | None = None


class Target:
    """The cluster of a command.

    addresses     the nodes that are asked first
    cluster       identifies the cluster: by its members once they are known, and until then by these addresses
    network       connects to the nodes
    wait          seconds to wait for a leader; see also `patience`
    is_patient    the user has typed --wait, so the command also waits for nodes that do not answer yet
    listed        addresses by id, if they come from a cluster.yaml
    silence       nodes that have not answered this command
    awaited       nodes that the command needs, and that get the whole --timeout to answer, whatever their role
    cut_off       voters that do not name the leader, each with the deadline until which we wait for that
    application_list
                  the application's own list of members, as this command has last read it; see application_members.py

    `limits`, `readonly` and `may_create` are the user's settings, which hold in every `session`.
    """

    def __init__(
        self,
        addresses: Sequence[str],
        network: Network,
        wait: float = 15.0,
        listed: Mapping[int, str] | None = None,
        *,
        limits: Limits | None = None,
        readonly: bool = False,
        may_create: bool = True,
    ) -> None:
        self.addresses = addresses
        self.cluster = KnownCluster(addresses, listed=listed)
        self.network = network
        self.wait = wait
        self.listed = listed or {}
        self._limits = limits or Limits()
        self.is_patient = self._limits.patient
        self._readonly = readonly
        self.may_create = may_create
        self.silence: Silence = {}
        self.awaited: set[str] = set()
        self.cut_off: dict[str, Deadline] = {}
        self.application_list = ApplicationList()

    @classmethod
    def of(cls, session: Session) -> Target:
        """The cluster of a session, with the settings that the session has now."""
        target = cls(
            session.addresses,
            session.network,
            session.limits.wait,
            limits=session.limits,
            readonly=session.readonly,
            may_create=not session.creation.is_forbidden,
        )
        target.cluster = session.cluster
        if session.members:  # the nodes have started, so a later outage is reported without delay
            target.is_patient = False
        return target

    def reached_through(self, addresses: Iterable[str]) -> Target:
        """The same cluster, starting with other addresses."""
        same = copy(self)
        same.addresses = list(dict.fromkeys(addresses))
        if not self.cluster.members:
            same.cluster = KnownCluster(same.addresses, listed=self.listed)
        return same

    def anew(self) -> Target:
        """The cluster that the named servers lead to now, as for a new command."""
        fresh = copy(self)
        fresh.addresses = self.cluster.servers
        fresh.cluster = KnownCluster(self.cluster.servers, listed=self.listed)
        return fresh

    @property
    def limits(self) -> Limits:
        """The time limits for a new session, which may change them."""
        return replace(self._limits, step=self.network.timeout, wait=self.wait, patient=self.is_patient)

    @property
    def patience(self) -> float:
        """The seconds for a change to take effect.

        This is usually `wait`. But a `wait` near 0 only means not to wait for an election, so then it is the timeout of
        one step.
        """
        return self.limits.patience

    def session(self, database: str | None, listener: Listener, **options: Any) -> Session:
        """A session on a database of this cluster, with the user's settings. `options` for Session override them.

        Commands make all their sessions here, so that no setting is forgotten.
        """
        settings: dict[str, Any] = {
            "limits": self.limits,
            "readonly": self._readonly,
            "create": None if self.may_create else False,
            "same_cluster_only": True,
        }
        return Session(self.cluster, database, network=self.network, listener=listener, **settings | options)


@contextmanager
def reusing_connections(target: Target, lifetime: float = _CONNECTION_LIFETIME_SECONDS) -> Iterator[Target]:
    """Yield a target on which `borrow` reuses connections for `lifetime` seconds.

    If `target` does so already, it is yielded unchanged.
    """
    if isinstance(target.network, KeepingNetwork):
        yield target
        return
    with closing(KeepingNetwork(target.network, lifetime)) as network:
        reusing = copy(target)
        reusing.network = network
        yield reusing
