"""Remember connections that were lost while they held the write lock of a database.

Servers send no keepalive probes. If the end of a connection does not reach the node, its transaction stays open for as
long as the node leads. Every later write then fails with "database is locked", and waiting does not help. So a session
records such a loss, and `explained` adds "probably by our own connection that was lost at 14:02:11" to that error, with
the way to end the transaction.
"""

import os
from collections.abc import Sequence
from contextlib import suppress
from time import localtime, strftime, time

from ...errors import Busy
from ...system import directories
from ...wire.messages import ServerInfo
from .releases import KEEPS_TRANSACTIONS, Releases, needs_lock_for_handover
from .restart_marker import how_to_transfer, is_only_voter

_MAX_LOSS_AGE_SECONDS = 24 * 3600.0  # seconds after which a loss is no likely cause any more

_of_this_process: dict[tuple[str, str], float] = {}  # the time of each loss, by node and database


def needs_restart(members: Sequence[ServerInfo], kind: Releases) -> bool:
    """Whether only a restart ends a transaction on the leader. On dqlite 1.18.2, a transfer would crash the node."""
    return is_only_voter(members) or kind.may(KEEPS_TRANSACTIONS)


def how_to_release(node: str, members: Sequence[ServerInfo], kind: Releases) -> str:
    if needs_restart(members, kind):
        return f"restart {node}"
    if needs_lock_for_handover(kind):  # a plain transfer would wait for that very transaction
        return f"{how_to_transfer(node, '--unsafe')}, and then restart {node}"
    return how_to_transfer(node)


class LostLocks:
    """A record of when connections with the write lock were lost, by node and database.

    With a `directory`, later runs know it, too: each loss is an empty file there, until a write has succeeded.
    """

    def __init__(self, directory: str = "") -> None:
        self._directory = directory

    def _path(self, node: str, database: str) -> str:
        name = f"{node} {database}".encode("utf-8", "surrogateescape").hex()
        return os.path.join(self._directory, name[:250])  # file systems allow 255 bytes

    def note(self, node: str, database: str) -> None:
        """Record that a connection to this node was lost just now, while it may have held the write lock."""
        _of_this_process[node, database] = time()
        if self._directory:
            with suppress(OSError):
                os.makedirs(self._directory, 0o700, exist_ok=True)
                with open(self._path(node, database), "wb"):
                    pass

    def forget(self, node: str, database: str) -> None:
        """A write has succeeded, so the lock is free."""
        _of_this_process.pop((node, database), None)
        if self._directory:
            directories.remove(self._path(node, database))

    def explained(
        self, error: Busy, node: str | None, database: str, members: Sequence[ServerInfo], kind: Releases
    ) -> Busy | None:
        """The error with a lost connection as its likely cause; None if none was lost."""
        if node is None:
            return None
        lost_at = _of_this_process.get((node, database), 0.0)
        if self._directory:
            with suppress(OSError):
                lost_at = max(lost_at, os.path.getmtime(directories.newest(self._path(node, database))))
        if time() - lost_at > _MAX_LOSS_AGE_SECONDS:
            return None
        clock = strftime("%X", localtime(lost_at))
        return error.amended(
            reason=f"{error.reason}, probably by our own connection that was lost at {clock}",
            advice=f"{node} keeps its transaction open. To end it, {how_to_release(node, members, kind)}.",
        )
