"""Decide what a rolling restart makes of the state that an earlier one has left.

It goes on if the same nodes are wanted, and the state is less than a day old. Otherwise it starts over. Either way, the
node whose turn was interrupted comes first:

    the command                         the node                        now
    was not started                                                     it is drained, and the command runs
    may have run                        has lost its marker, or is down the run waits for it, and undrains it
    may have run                        still has its marker            the run waits: it may be shutting down
    has failed, is another one now,     still has its marker            the command runs again, with a warning
      or the run starts over
"""

from __future__ import annotations

from collections.abc import Sequence
from time import time

from ...driver import Listener
from ...errors import Refused
from ...system.shell_command import shell_command
from ...wording import listed
from .. import drains
from ..drain_marker import ago
from ..plan import Members
from ..quorum import Member
from . import state as states
from .command import running_pid
from .state import Phase, RunState, Turn

_STALE = 86400.0  # seconds after which the earlier restarts were probably for another purpose
_RECENT = 600.0  # seconds for which the earlier run's quorum checks count


def resume(members: Members, named: Sequence[str], command: str, start_over: bool, listener: Listener) -> RunState:
    """The state to begin with, not saved yet. Raises Refused."""
    state = states.new(members, named)
    try:
        earlier = states.load(members)
    except Refused:
        if not start_over:
            raise
        return state
    if earlier is None:
        return state
    age = time() - earlier.updated
    goes_on = not start_over and abs(age) < _STALE and earlier.named == state.named
    addresses = {one.address for one in members}
    if goes_on:
        state.order = earlier.order
        state.restarted = [address for address in earlier.restarted if address in addresses]
        _report_going_on(state.restarted, age, listener)
    elif not start_over:
        listener.notice(
            f"starting over: the rolling restart that stopped {ago(age)} is too old, or was for other nodes"
        )
    state.leader = earlier.leader
    state.former_leaders = earlier.former_leaders
    # A former leader on 1.18.2 cannot take part in a new check, so what is known about it has to do.
    state.heard = {one: heard for one, heard in earlier.heard.items() if age < _RECENT or one in state.former_leaders}
    if not goes_on and age >= _RECENT:
        state.leader = ""
        state.heard = {}
        state.former_leaders = set()  # they may well have restarted since
    if earlier.turn is not None:
        state.turn = _resume_turn(earlier.turn, members, state, command, goes_on, listener)
    return state


def _report_going_on(restarted: Sequence[str], age: float, listener: Listener) -> None:
    text = f"resuming the rolling restart that stopped {ago(age)}"
    if restarted:
        text += f", which has restarted {listed(restarted)}; --start-over restarts all again"
    listener.notice(text)


def _resume_turn(
    turn: Turn, members: Members, state: RunState, command: str, goes_on: bool, listener: Listener
) -> Turn | None:
    node = next((one for one in members if one.address == turn.address), None)
    if node is None:
        listener.notice(f"{turn.address}, whose turn it was, is no longer a member")
        return None
    if turn.phase is Phase.RESTARTING and _must_run_again(turn, node, members, command, goes_on):
        turn.phase = Phase.DRAINING
    if turn.phase is not Phase.DRAINING:
        turn.counts = turn.counts and goes_on
        return turn
    if state.named and turn.address not in state.named:
        if node.drained:
            raise Refused(
                f"not done: {turn.address} is still drained by an earlier rolling restart",
                advice=f"Name it, too; or run `{shell_command('dqshell', 'undrain', turn.address)}`.",
            )
        return None
    if turn.started:
        listener.warning(
            f"the restart of {turn.address} was already tried {ago(time() - turn.started)}, but no restart was "
            "seen; trying again"
        )
    turn.counts = True
    return turn


def _must_run_again(turn: Turn, node: Member, members: Members, command: str, goes_on: bool) -> bool:
    if running_pid(turn.process) is not None:
        return False
    if drains.early_undrain(node, members) is not None and node.online:
        return True  # `undrain` has taken the marker away, not a restart
    if node.marker is None or node.marker.weight != turn.marker:
        return False
    return turn.has_failed or turn.command != command or not goes_on
