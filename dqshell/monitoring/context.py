"""Describe what this package needs of the command that calls it.

Commands pass their `Call` (see commands/framework/call.py), which has the settings, the console and the cluster. This
package must not import from commands/, so it names the parts that it uses in a protocol.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from ..cluster.status.target import Target
from ..config.settings import ChosenSettings
from ..driver.routing.cluster_cache import Databases
from ..output.console import Console

if TYPE_CHECKING:
    from ..cluster.planning.policy import Policy


class CommandContext(Protocol):
    """The part of a command's `Call` that is used here.

    chosen            the settings of the selected cluster, and where each comes from
    target            that cluster, and how to reach it
    database          the configured database, or that of the prompt's session
    readonly          whether the settings forbid writes
    application       the name that -C or its environment variable gives
    data_directories  those of that application on this machine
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

    def data_directories(self) -> list[str]: ...

    def known_databases(self) -> Databases: ...

    def policy(self) -> Policy: ...

    def leadership_moved(self) -> None: ...
