"""Mark a node that must be restarted, on the node itself.

A node has a weight, which it keeps only in memory. So a mark in the weight is seen from every machine, and disappears
exactly when the node restarts. The mark is in the high bits. The low ones keep the weight, also that of a drained node.
Applications prefer light nodes as voters, which suits a marked one.
"""

from __future__ import annotations

from enum import Enum

from .connection import Connection

_WEIGHT_BITS = 53


class RestartMark(Enum):
    """Why a node must be restarted. The values are arbitrary, and unlikely to be a part of anybody's weight."""

    # Set before a large commit, and removed after it. It counts only on a node that does not lead, and so covers the
    # cases in which the node cannot be told afterwards: it is frozen or cut off, or the client was killed.
    COMMITTING = 0x2D1
    LOST_COMMIT = 0x2D2
    CUT_RESULT = 0x2D3

    @property
    def reason(self) -> str:
        """What happened to the node, and what may follow."""
        if self is RestartMark.CUT_RESULT:
            return "it keeps a query whose result was cut off, and may crash after some 30 MB of writes"
        return "it lost the leadership during a large commit, and may keep changes that the other nodes do not have"


def how_to_mend(node: str) -> str:
    """The advice for a node that may have kept a lost commit. Its next snapshot would make that permanent."""
    return (
        f"Restart {node} now, before it leads again. Then run dqshell compare: if that node differs, it has stored "
        "these changes in a snapshot, and must be replaced"
    )


_MARKS = {mark.value: mark for mark in RestartMark}


def split_weight(weight: int) -> tuple[int, RestartMark | None]:
    """The weight without a mark, and the mark."""
    mark = _MARKS.get(weight >> _WEIGHT_BITS)
    if mark is None:
        return weight, None
    return weight % (1 << _WEIGHT_BITS), mark


def _joined(weight: int, mark: RestartMark | None) -> int:
    if mark is None:
        return weight
    return (mark.value << _WEIGHT_BITS) + min(weight, (1 << _WEIGHT_BITS) - 1)


def set_mark(connection: Connection, mark: RestartMark | None) -> None:
    """Mark the node, or remove COMMITTING (None). The other marks stay until it restarts. Raises DatabaseError."""
    weight, present = split_weight(connection.describe().weight)
    if present is not mark and present in (None, RestartMark.COMMITTING):
        connection.weight(_joined(weight, mark))


def set_weight(connection: Connection, weight: int) -> None:
    """Change the node's weight, and keep its mark. Raises DatabaseError."""
    _, mark = split_weight(connection.describe().weight)
    connection.weight(_joined(weight, mark))
