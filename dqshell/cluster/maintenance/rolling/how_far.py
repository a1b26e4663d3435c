"""Tell how far a rolling restart has come: for each node, and in an error.

The nodes are drained, restarted and undrained one at a time; that is a node's "turn". A NodeReport has the state of one
node for the command's result. If the run stops, `stopped_by` adds to the error what is done, unknown and left:

    done     restarted 10.0.0.3:9001; drained 10.0.0.2:9001
    unknown  whether 10.0.0.2:9001 restarts
    left     restarting 10.0.0.1:9001
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from enum import Enum

from ....errors import Error
from ....errors.classes import Cancelled, partly_done
from ....errors.facts import Partial
from ....wording import joined, listed
from ...planning.plan import Members
from ...status.quorum import Member
from .restart import Sighting
from .restart_record import RunState, Turn, TurnPhase


class NodeState(Enum):
    """Where a node stands in the rolling restart. Scripts read these words."""

    PENDING = "pending"
    LEFT_OUT = "left out"  # it was down or drained at the start, and the user chose to do without it
    DRAINED = "drained"  # it is drained, at least in part, and its restart was not asked for yet
    NOT_RESTARTED = "not restarted"  # it is drained, and its restart may have been asked for
    DOWN = "down"
    NOT_UNDRAINED = "not undrained"  # it has restarted, but is not back in service yet
    DONE = "done"
    DONE_EARLIER = "done earlier"  # by the run that this one resumes


AFTER_SIGHTING = {  # the state of a node, by what was seen of it while the run waited for its restart
    Sighting.UNCHANGED: NodeState.NOT_RESTARTED,
    Sighting.SILENT: NodeState.DOWN,
    Sighting.RESTARTED: NodeState.NOT_UNDRAINED,
}


@dataclass
class NodeReport:
    """One node's row in the result.

    `name` is the application's name for the node, or "". `command_exit` is the exit code of the user's command that
    restarts it, and `seconds` is how long its turn took in this run.
    """

    node: Member
    name: str
    state: NodeState
    command_exit: int | None = None
    seconds: float | None = None

    @property
    def called(self) -> str:
        """The node's address, with its name if it has one."""
        return f"{self.name} at {self.node.address}" if self.name else self.node.address


def first_reports(
    state: RunState, members: Members, absent: Collection[str], names: Mapping[str, str]
) -> dict[str, NodeReport]:
    """The reports at the start of a run, by address, in the order of the nodes' turns.

    `state.named` has the nodes that the user has named, and is empty if all nodes are to restart. Nodes that were to
    restart, but are `absent` and so have no turn, come last.
    """
    by_address = {member.address: member for member in members}
    states = dict.fromkeys(state.restarted, NodeState.DONE_EARLIER)
    if state.turn is not None:
        states[state.turn.address] = _state_in_turn(state.turn, by_address[state.turn.address])
    for address in state.order:
        states.setdefault(address, NodeState.PENDING)
    for address in state.named or by_address:
        if address in absent:
            states.setdefault(address, NodeState.LEFT_OUT)
    return {address: NodeReport(by_address[address], names.get(address, ""), one) for address, one in states.items()}


def _state_in_turn(turn: Turn, node: Member) -> NodeState:
    """The state of the node whose turn an earlier run has left unfinished. A restart removes its drain `marker`."""
    if not node.answers:
        return NodeState.DOWN
    if turn.phase is TurnPhase.DRAINING:
        return NodeState.DRAINED if node.drained else NodeState.PENDING
    if turn.phase is TurnPhase.RETURNING or node.marker is None:
        return NodeState.NOT_UNDRAINED
    return NodeState.NOT_RESTARTED


def stopped_by(error: Error | Cancelled, state: RunState) -> Error | Cancelled:
    """The error with what the rolling restart has done, and what is left."""
    turn = state.turn
    if turn is None and not state.restarted:
        return error
    done = []
    unknown = ""
    left = state.order
    if state.restarted:
        done.append(f"restarted {listed(state.restarted)}")
    if turn is not None and turn.phase is TurnPhase.DRAINING:
        done.append(f"marked {turn.address} as drained")
    elif turn is not None:
        left = [address for address in left if address != turn.address]
        if turn.phase is TurnPhase.RESTARTING:
            done.append(f"drained {turn.address}")
            unknown = f"whether {turn.address} restarts"
        else:
            done.append(f"restarted {turn.address}, which is still drained")
    advice = "To continue where the rolling restart has stopped, run it again on this machine."
    if isinstance(error, Error) and error.advice:
        advice = f"{error.advice}\n{advice}"
    not_done = f"restarting {listed(left)}" if left else ""
    return partly_done(error, Partial(joined(*done), unknown, not_done), advice)
