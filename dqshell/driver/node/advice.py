"""Word the advice to transfer the leadership from a stuck node, or to restart it. A transfer needs another voter.

The functions return parts of sentences, for errors and warnings about a node that keeps a query or a lock open.
"""

from collections.abc import Sequence

from ...shell_command import shell_command
from ...wire.messages import VOTER, ServerInfo

# From 1.18.3 on, a node that loses the leadership waits for its running statements (releases.WAITS_FOR_STATEMENTS).
KEEP_THE_LEADER = "Do not move the leadership yet, because the node would stop answering while it runs the statement"


def is_only_voter(members: Sequence[ServerInfo]) -> bool:
    return sum(member.role == VOTER for member in members) == 1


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
