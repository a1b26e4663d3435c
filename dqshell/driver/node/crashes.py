"""The rule for every request: if a node died during it, it is sent to no other node, which it might kill, too.

Every loop over nodes or leaders asks here. Questions about the cluster, such as LEADER, are never suspected, nor are
BEGIN and ROLLBACK. Work that the user wants to outlast a leader (batches of rows, exactly-once writes, and
`run_transaction`) gets one more try.
"""

from __future__ import annotations

from ...errors import Error, ReadCutOff
from ...system.shell_command import shell_command


def may_ask_another(error: Error) -> bool:
    """Whether the request that failed with this error may be sent to another node."""
    return not error.may_have_crashed


def suspected(request: str, error: Error) -> ReadCutOff:
    """The error to report if `may_ask_another` forbids going on with a `request` that changes nothing."""
    verdict = ReadCutOff(
        f"{error.message}; {request} may have crashed the node, so no other node was asked",
        node=error.node,
        advice=f"Nothing was changed. Check with `{shell_command('dqshell', 'nodes')}` whether the node runs. "
        "If not, read its log before you try again.",
    )
    return verdict.amended(may_have_crashed=True)
