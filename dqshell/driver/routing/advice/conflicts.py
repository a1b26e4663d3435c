"""Find lists of members that may belong to two clusters, as after a recovery or the return of a replaced node.

Each node keeps its own list of the members. After `recover` on A, A lists only itself as a voter, while B and C still
list all three. If B and C run, they elect a leader of their own, and both sides accept writes. So the lists of two
nodes conflict if they share a member, and:

- one node is the only voter by its own list, but not by the other list; or
- one list has a voter that the other list lacks.

The lists of spares are ignored, because they may be old. No answer of a node tells which list is the newer one. Only
their logs do, so this module does not choose a side. `health` and the error "no leader" show its finding.
"""

from collections.abc import Mapping, Sequence
from itertools import permutations

from ....manual import man_command
from ....shell_command import remote_command
from ....wire.messages import SPARE, VOTER, ServerInfo, voters_in
from ....wording import listed, plural
from ..cluster_identity import keys
from .finding import Fact, Finding

type Lists = Mapping[str, Sequence[ServerInfo]]
"""The members according to each node, by its address."""

HOW_TO_CHOOSE = f"To choose a side, see TWO CLUSTERS in `{man_command('dqshell-cluster')}`."


def comparing_command() -> str:
    """The command that compares copies of several nodes' data directories, on whichever machine has them."""
    return remote_command("dqshell", "inspect", "DIR1", "DIR2", "...")


def conflict(text: str, first: str = "") -> Finding:
    """The finding that there may be two clusters. `first`: the sentences about what cannot wait."""
    step = (
        f"{first} Do not start any stopped node, not even to regain a quorum, because one side could overwrite the "
        "other's data. First copy the data directory of every node to one machine, and compare the copies there:"
        f"\n  {comparing_command()}\n{HOW_TO_CHOOSE}"
    )
    return Finding(text, step.lstrip(), fact=Fact.CONFLICT)


def conflicts_in(lists: Lists) -> list[Finding]:
    """A finding for the first two lists that conflict; nothing if none do."""
    current = sorted(address for address in lists if _may_be_current(address, lists))
    for one, other in permutations(current, 2):
        if _contradicts(one, lists[one], lists[other]):
            sides = f"{one} lists {_described(lists[one])}, but {other} lists {_described(lists[other])}"
            return [conflict(f"the lists of members conflict, so there may be two clusters: {sides}")]
    return []


def _may_be_current(address: str, lists: Lists) -> bool:
    """Whether this node's list counts. That of a spare does not, because leaders do not update spares.

    But a node that is the only voter by its own list needs no leader, so its list always counts.
    """
    own = keys(member for member in lists[address] if member.address == address)
    spares = keys(member for members in lists.values() for member in members if member.role == SPARE)
    return bool(own - spares) or voters_in(lists[address]) == [address]


def _contradicts(address: str, own: Sequence[ServerInfo], other: Sequence[ServerInfo]) -> bool:
    """Whether the `own` list of the node at `address` conflicts with an `other` list.

    Lists that differ only in roles usually do not conflict: applications change roles whenever a node stops, and
    elections settle that. The module docstring has the two cases that do conflict.
    """
    if keys(own).isdisjoint(keys(other)):
        return False  # an unrelated cluster
    if voters_in(own) == [address] and voters_in(other) != [address]:
        return True
    return not keys(member for member in own if member.role == VOTER) <= keys(other)


def _described(members: Sequence[ServerInfo]) -> str:
    voters = voters_in(members)
    return f"{plural(len(voters), 'only the voter', 'the voters')} {listed(voters)}"
