"""Send the request TRANSFER, with which the leader hands over.

The write locks that protect the leader (see old_leader.py) must end at the right moment, so they are tied to the
request.

From 1.18.3 on, the locks last until the node has stepped down, even if dqshell is killed (see busy_locks.py).

On 1.18.2, our lock is a write transaction that would harm the node, too, so it must end before the next leader commits.
We make the node end it: the request goes over the connection of the lock, followed by one that makes the node close
that connection (`_HangUp`). Only one connection can do that, so nothing protects a second database that gets writes.
"""

from contextlib import ExitStack

from ...driver import Connection
from ...driver.quirks.releases import is_harmed_by_transfers
from ...wire import messages
from .busy_locks import kept_busy
from .old_leader import Protection


class _HangUp(messages.Open):
    """OPEN with a name that has no end. A node closes the connection if it cannot decode a request (conn.c)."""

    def encode_fields(self) -> bytes:
        return b"unending"


def send_transfer(connection: Connection, server_id: int, protection: Protection, timeout: float) -> None:
    """Ask the leader to hand over to `server_id`. On 1.18.2, the connection of the lock replaces `connection`.

    `foresee` sends two requests together, and `transfer` then only reads the first answer. The 0 beside each request
    is the version of its layout.
    """
    locks = protection.locks
    with ExitStack() as stack:
        if locks is not None and not is_harmed_by_transfers(protection.release):
            stack.enter_context(kept_busy(locks, protection.network))
        elif locks is not None and locks.held:
            [connection] = locks.held.values()
            connection.foresee((messages.Transfer(server_id), 0), (_HangUp(""), 0))
        connection.transfer(server_id, timeout)
