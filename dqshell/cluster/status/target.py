"""Hold the cluster that a command works on, and how to reach it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from ...driver import Limits, Listener, Network

if TYPE_CHECKING:
    from ...applications.facts import Listed
    from ...driver import Session
    from ...system.deadline import Deadline


class ApplicationList:
    """An application's own list of members, and when it was last asked for (by `monotonic`); None if never."""

    def __init__(self) -> None:
        self.members: Sequence[Listed] = ()
        self.asked_at: float | None = None


class Target:
    """The cluster of a command.

    addresses     where to start
    network       connects to the nodes
    wait          seconds to wait for a leader, and for a change to take effect
    listed        addresses by id, if they come from a cluster.yaml
    silence       nodes that have not answered this command; see probe.py
    cut_off       voters that do not name the leader, with the time that each has to hear of it
    application_list  the application's own list of members, as this command has last read it; see Observer.look
    """

    def __init__(
        self, addresses: Sequence[str], network: Network, wait: float = 15.0, listed: Mapping[int, str] | None = None
    ) -> None:
        self.addresses = addresses
        self.network = network
        self.wait = wait
        self.listed = listed or {}
        self.silence: dict[str, Any] = {}
        self.cut_off: dict[str, Deadline] = {}
        self.application_list = ApplicationList()

    @classmethod
    def of(cls, session: Session) -> Target:
        """The cluster of a session."""
        return cls(session.addresses, session.network, session.limits.wait)

    def reached_through(self, addresses: Iterable[str]) -> Target:
        """The same cluster, starting with other addresses."""
        same = Target(list(dict.fromkeys(addresses)), self.network, self.wait, self.listed)
        same.silence = self.silence
        same.cut_off = self.cut_off
        same.application_list = self.application_list
        return same

    @property
    def limits(self) -> Limits:
        """The time limits for a session."""
        return Limits(step=self.network.timeout, wait=self.wait)

    def session(self, database: str, listener: Listener, **options: Any) -> Session:
        """A session on a database of this cluster, and no other. `options` are passed to Session."""
        from ...driver import Session

        return Session(
            self.addresses,
            database,
            limits=self.limits,
            network=self.network,
            listener=listener,
            same_cluster_only=True,
            **options,
        )
