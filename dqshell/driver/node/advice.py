"""Word the advice to transfer the leadership from a stuck node, or to restart it. A transfer needs another voter.

The functions return parts of sentences, for errors and warnings about a node that keeps a query or a lock open.
"""

from __future__ import annotations

from collections.abc import Sequence

from ...shell_command import shell_command
from ...wire.messages import VOTER, ServerInfo

# See releases.WAITS_FOR_STATEMENTS.
KEEP_THE_LEADER = "Do not move the leadership yet, because the node would stop answering while it runs the statement"


def is_only_voter(members: Sequence[ServerInfo]) -> bool:
    return sum(member.role == VOTER for member in members) == 1


def how_to_transfer(node: str) -> str:
    """This command is also right if the node has lost the leadership in the meantime."""
    return f"run `{shell_command('dqshell', 'transfer', '--away-from', node)}`"


def how_to_restart(node: str, members: Sequence[ServerInfo]) -> str:
    """For a node that may lead. `members` is empty if they are not known."""
    if is_only_voter(members):
        return f"restart {node}"
    if not members:
        return f"{how_to_transfer(node)} if there is another voter, and then restart {node}"
    return f"{how_to_transfer(node)}, and then restart {node}"
