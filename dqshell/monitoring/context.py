"""Describe what this package needs of the command that calls it, and how much an examination is to read.

Commands pass their `Call` (see commands/framework/call.py), which has the settings, the console and the cluster. This
package must not import from commands/, so it names the parts that it uses in a protocol.
"""

from dataclasses import dataclass
from typing import Protocol

from ..cluster.status.cluster_view import View
from ..cluster.status.health_findings import HealthFindings
from ..cluster.status.target import Target
from ..config.settings import ChosenSettings
from ..driver.node.connection import Connection
from ..driver.routing.cluster_cache import Databases
from ..output.console import Console
lazy from ..cluster.planning.policy import Policy


class CommandContext(Protocol):
    """The part of a command's `Call` that is used here.

    chosen            the settings of the selected cluster, and where each comes from
    target            that cluster, and how to reach it
    database          the configured database, or that of the prompt's session
    readonly          whether the settings forbid writes
    application       the name that -C or its environment variable gives
    local_directory   the cluster's setting `directory`, if this machine has that directory
    data_directories  that directory, or else those of the application on this machine
    known_databases   the names of the databases that were found earlier, and of the configured one
    policy            which nodes should lead, and which database is the application's
    leadership_moved  is called after a transfer, so that the prompt's session reconnects

    Each value is made on first use, and may raise Error then. That lets a report describe a data directory even if no
    cluster is configured.
    """

    @property
    def console(self) -> Console: ...

    @property
    def chosen(self) -> ChosenSettings: ...

    @property
    def target(self) -> Target: ...

    @property
    def database(self) -> str | None: ...

    @property
    def readonly(self) -> bool: ...

    @property
    def application(self) -> str | None: ...

    @property
    def local_directory(self) -> str | None: ...

    def data_directories(self) -> list[str]: ...

    def known_databases(self) -> Databases: ...

    def policy(self) -> Policy: ...

    def leadership_moved(self) -> None: ...

    def kubernetes_findings(self, connection: Connection, view: View) -> HealthFindings: ...


@dataclass(frozen=True)
class CheckScope:
    """What one examination reads, and how long it waits. The defaults suit a check that runs every few seconds.

    database            the database that the user has named; if None, the application's or the configured one is read
    write_to            the database in which the caller makes a test write
    directory           the data directory of this machine's node; if None, the configured one, or the application's
    reads_stopped_node  read all of that data if the node does not answer. This adds causes, and changes no verdict
    timeout             the seconds for each step with the leader; without it, --timeout
    """

    database: str | None = None
    write_to: str | None = None
    directory: str | None = None
    reads_stopped_node: bool = False
    timeout: float | None = None
