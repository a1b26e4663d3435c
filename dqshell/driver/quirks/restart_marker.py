"""Mark a node that must be restarted, on the node itself, and word the advice to restart it.

Some flaws of dqlite leave a node in a state that only a restart mends, such as a query that stays open. The client that
notices this may exit, but later commands, also on other machines, must still warn about that node.

A node has a weight, a 64-bit number that any client can set, and that it keeps only in memory. So a marker (or "mark")
in the weight is seen from every machine, and disappears exactly when the node restarts. Applications prefer nodes with
a low weight as voters, so they avoid a marked one.

    high 11 bits  the restart marker
    low 53 bits   the node's real weight, or a drain marker in its place (see cluster/status/drain_marker.py)

For example, a node of weight 5 that keeps a query open gets the weight (0x2D3 << 53) + 5.
"""

from collections.abc import Sequence
from enum import Enum

from ...shell_command import shell_command
from ...wire.messages import ServerInfo, voters_in
from ..node.connection import Connection

_WEIGHT_BITS = 53

DRAINED_WEIGHT = (1 << _WEIGHT_BITS) - 1  # the largest integer that all JSON readers preserve
"""The drain marker without details, as earlier versions set it. Every drained node is shown with this weight."""

DETAILED_DRAIN_MARKERS = range(8_100_000_000_000_000, 8_700_000_000_000_000)
"""The drain markers that also tell who drained the node, and when."""


class RestartMark(Enum):
    """Why a node must be restarted. The values are arbitrary, and unlikely to be a part of anybody's weight."""

    # Only earlier versions set this one, for the time of a large commit. It counts only on a node that does not lead.
    COMMITTING = 0x2D1
    # The node has lost the leadership during a large commit, and may keep changes that the other nodes do not have.
    LOST_COMMIT = 0x2D2
    # A client has left something open: a query, or on dqlite 1.18.2 a transaction. A restart alone mends that.
    CUT_RESULT = 0x2D3

    @property
    def reason(self) -> str:
        """What happened to the node, and what may follow."""
        if self is RestartMark.CUT_RESULT:
            return "a client has left a query or a transaction open on it, which can make it crash later"
        return (
            "it lost the leadership, perhaps during a large commit, and may keep changes that the other nodes do not "
            "have"
        )


# A more exact reason for CUT_RESULT, for the releases on which only a query can stay open, and no transaction.
KEEPS_A_QUERY = "an unfinished query is stuck open on it, so further writes may crash it, or fill its memory"


def how_to_mend(node: str, after_transfer: bool = False, may_lead: bool = False) -> str:
    """The advice for a node with the mark LOST_COMMIT. Its next snapshot would make its wrong changes permanent.

    `after_transfer` means that this text follows the advice to transfer the leadership. `may_lead` means that the node
    may be the leader again by the time that the user reads this, and could hand over.
    """
    restart = f"Right after that, restart {node}" if after_transfer else f"Restart {node} now, before it leads again"
    then = "Then"
    if may_lead:
        transfer = shell_command("dqshell", "transfer", "--away-from", node)
        restart += f". If it leads again already, run `{transfer}` first"
        then = "After the restart,"
    return (
        f"{restart}. {then} run `{shell_command('dqshell', 'compare')}`: "
        "if that node differs, it has stored these changes permanently, and must be replaced"
    )


_MARKS = {mark.value: mark for mark in RestartMark}


def split_weight(weight: int) -> tuple[int, RestartMark | None]:
    """The weight without a restart marker, and that marker. The weight of any drained node is DRAINED_WEIGHT."""
    weight, mark = _split(weight)
    if weight in DETAILED_DRAIN_MARKERS:
        return DRAINED_WEIGHT, mark
    return weight, mark


def _split(weight: int) -> tuple[int, RestartMark | None]:
    """Like `split_weight`, but a drain marker keeps its details."""
    mark = _MARKS.get(weight >> _WEIGHT_BITS)
    if mark is None:
        return weight, None
    return weight % (1 << _WEIGHT_BITS), mark


def _joined(weight: int, mark: RestartMark | None) -> int:
    if mark is None:
        return weight
    return (mark.value << _WEIGHT_BITS) + min(weight, (1 << _WEIGHT_BITS) - 1)


def set_mark(connection: Connection, mark: RestartMark) -> None:
    """Mark the node until it restarts. An existing mark is kept, unless it is COMMITTING. Raises DatabaseError."""
    weight, present = _split(connection.describe().weight)
    if present in (None, RestartMark.COMMITTING):
        connection.weight(_joined(weight, mark))


def exact_weight(connection: Connection) -> int:
    """The node's weight without a restart marker, but with the details of a drain marker. Raises DatabaseError."""
    weight, _ = _split(connection.describe().weight)
    return weight


def set_weight(connection: Connection, weight: int) -> None:
    """Change the node's weight, and keep its mark. Raises DatabaseError."""
    _, mark = _split(connection.describe().weight)
    connection.weight(_joined(weight, mark))


# Parts of sentences about a node that keeps a query or a lock open. A transfer needs another voter.

# From 1.18.3 on, a node that loses the leadership waits for its running statements (releases.WAITS_FOR_STATEMENTS).
KEEP_THE_LEADER = "Do not move the leadership yet, because the node would stop answering while it runs the statement"


def is_only_voter(members: Sequence[ServerInfo]) -> bool:
    return len(voters_in(members)) == 1


def how_to_transfer(node: str, *options: str) -> str:
    """The advice to move the leadership away from `node`. It stays right if the node loses the leadership meanwhile."""
    return f"run `{shell_command('dqshell', 'transfer', *options, '--away-from', node)}`"


def how_to_restart(node: str, members: Sequence[ServerInfo]) -> str:
    """The advice to restart a node that may be the leader, after a transfer if there is another voter.

    `members` is empty if the members are not known.
    """
    if is_only_voter(members):
        return f"restart {node}"
    if not members:
        return f"{how_to_transfer(node)} if there is another voter, and then restart {node}"
    return f"{how_to_transfer(node)}, and then restart {node}"
