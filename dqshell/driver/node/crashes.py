"""Keep a request during which a node has crashed from being sent to another node, which it might crash, too.

Every loop over nodes or leaders checks with this module. Questions about the cluster, such as LEADER, are never
suspected, nor are BEGIN and ROLLBACK. Work that the user wants to outlast a leader (batches of rows, exactly-once
writes, and `run_transaction`) gets one more try, if sessions/retry_rule.py allows it.
"""

from __future__ import annotations

from ...errors import ConnectionDropped, Error, NoAnswer, ReadCutOff
from ...system.shell_command import shell_command

LARGE_COPY_BYTES = 1 << 24  # a smaller copy takes a node only milliseconds, and little memory


def may_ask_another(error: Error) -> bool:
    """Whether the request that failed with this error may be sent to another node."""
    return not error.may_have_crashed


def during_copy(error: Error, size: int | None) -> Error:
    """The error of a node that had just answered, and was then asked for a copy of `size` bytes (None if unknown).

    A node makes the copy in memory, and does nothing else meanwhile. So silence during a large one counts as a crash.
    """
    is_silent = isinstance(error, NoAnswer) and not isinstance(error, ConnectionDropped)
    if is_silent and (size is None or size >= LARGE_COPY_BYTES):
        return error.amended(may_have_crashed=True)
    return error


def suspected(request: str, error: Error) -> ReadCutOff:
    """The error to report if `may_ask_another` forbids going on with a `request` that changes nothing."""
    harm = "may have crashed the node, so no other node was asked"
    if isinstance(error, NoAnswer):
        harm = "may have stalled the node, so no other node was asked"
    verdict = ReadCutOff(
        f"{error.message}; {request} {harm}",
        node=error.node,
        advice=f"Nothing was changed. Check with `{shell_command('dqshell', 'nodes')}` whether the node runs. "
        "If not, read its log before you try again.",
    )
    return verdict.amended(may_have_crashed=True)
