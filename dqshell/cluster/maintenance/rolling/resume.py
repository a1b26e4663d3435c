"""Decide whether a rolling restart resumes an earlier, unfinished one, or starts over.

Suppose that a run has restarted a, has started the user's command for b, and is then interrupted. The next run should
skip a, and must not reboot b a second time unasked. It resumes if the same nodes are wanted, and the saved state is
less than a day old. Otherwise it starts over. It also starts over if the user has given the earlier run up, by
undraining the node at which that run stopped.

Either way, the node whose turn was interrupted comes first. Its drain marker, a weight that a node forgets when it
restarts, tells whether the restart has happened:

- If the command was not started, the new run drains the node, and runs the command.
- If the node has lost its marker, or is down, the run waits for the node, and undrains it.
- If the node still has its marker, the run waits, because the machine may be shutting down.

The run does not wait, but warns and runs the command again, in these cases:

- The node still has its marker, and there is a reason to repeat: the command has failed, the new run has a different
  command or starts over, or the user asks for the repetition.
- The node answers without a marker, the command has failed, and the new run has a different command. Somebody else may
  have removed the marker.
- The node answers, and the user has undrained it before it had restarted.
- The node is back with the old release of an application that is being upgraded, so waiting would not upgrade it. Here,
  too, the command must have failed, or the new run must have a different command or start over.
"""

from collections.abc import Collection, Sequence
from time import time

from ....driver import Listener
from ....errors import Refused
from ....shell_command import shell_command
from ....wording import ago, listed
from ...planning import drain_records
from ...planning.plan import Members
from ...status.quorum import Member
from . import restart_record as states
from .command import running_pid
from .restart_options import RollingOptions
from .restart_record import AGENT, RunState, Turn, TurnPhase, why_start_over

_RECENT_RUN_SECONDS = 600.0  # for which a run that starts over relies on what the earlier one knew about the leaders


def resume(
    members: Members, named: Sequence[str], options: RollingOptions, listener: Listener, behind: Collection[str]
) -> RunState:
    """The state to begin with, not saved yet. Raises Refused.

    `named` has the addresses that the user has named, and is empty for all nodes. `behind` has those of the nodes that
    still run the old release of an application that is being upgraded.
    """
    state = states.new(members, named)
    command, start_over = options.command, options.start_over
    state.command = command
    state.has_ready = bool(options.ready)
    state.words = list(options.words)
    state.has_agent = AGENT in options.variables
    try:
        earlier = states.load(members)
    except Refused:
        if not start_over:
            raise
        return state
    if earlier is None:
        return state
    age = time() - earlier.updated
    obstacle = why_start_over(earlier, state.named, members)
    goes_on = not start_over and not obstacle
    addresses = {one.address for one in members}
    if goes_on:
        state.order = earlier.order
        state.restarted = [address for address in earlier.restarted if address in addresses]
        if state.restarted:
            state.command = earlier.command  # only a record of how those were restarted; the new command is run
        _report_going_on(state, command, age, listener)
        if earlier.has_ready and not state.has_ready:
            listener.warning(
                "the earlier run had --ready, but this run does not, so nodes go back into service without that check"
            )
    elif not start_over:
        listener.notice(f"starting over, because the rolling restart that stopped {ago(age)} {obstacle}")
    state.leader = earlier.leader
    state.former_leaders = earlier.former_leaders
    if not goes_on and age >= _RECENT_RUN_SECONDS:
        state.leader = ""
        state.former_leaders = set()  # the former leaders may well have restarted since
    if earlier.turn is not None:
        state.turn = _resume_turn(earlier.turn, members, state, options, goes_on, listener, behind)
    return state


def _report_going_on(state: RunState, command: str, age: float, listener: Listener) -> None:
    text = f"resuming the rolling restart that stopped {ago(age)}"
    if not state.restarted:
        listener.notice(text)
        return
    text += f". That run has already restarted {listed(state.restarted)}"
    if state.command in (None, command):
        listener.notice(f"{text}. To repeat those restarts, use --start-over")
    else:
        listener.warning(f"{text} with another command. To run the new command for every node, use --start-over")


def stopped_at(node: Member, members: Members) -> RunState | None:
    """The state of the rolling restart that has stopped at this node, or None. An undrain gives that run up."""
    state = states.readable(members)
    if state is None or states.is_running(members):
        return None
    if state.turn is not None:  # even if the run is given up already, because a second undrain ends its turn
        # Any other marker is that of a later drain, perhaps of a rolling restart on another machine.
        is_drained_anew = node.marker is not None and node.marker.weight != state.turn.marker
        return state if state.turn.address == node.address and not is_drained_anew else None
    # The run stopped between two turns. If its next node was drained by hand, an undrain only lets the run go on.
    was_drained = node.drained or drain_records.readable(node, members) is not None
    return state if node.address in state.order[:1] and not (was_drained or state.is_given_up) else None


def give_up(state: RunState, is_early: bool) -> None:
    """Let the next run start over. Raises ConfigurationError.

    `is_early` means that the node was undrained before it had restarted. Its machine may then be shutting down, so its
    turn stays in the state, and the next run deals with it first. The same holds while its command still runs.
    """
    state.is_given_up = True
    if state.turn is not None and not is_early and running_pid(state.turn.process) is None:
        state.turn = None
    state.save()


def _resume_turn(
    turn: Turn,
    members: Members,
    state: RunState,
    options: RollingOptions,
    goes_on: bool,
    listener: Listener,
    behind: Collection[str],
) -> Turn | None:
    """The interrupted turn as the new run takes it up; None if it is dropped. Raises Refused.

    `goes_on` means that the new run resumes the earlier one. To have the command run again, the turn is set back to the
    phase DRAINING. If it stays in a later phase, the new run only waits for the node. A run that starts over then
    clears `turn.counts`, so that it does not take this restart for one of its own.
    """
    node = next((one for one in members if one.address == turn.address), None)
    if node is None:
        listener.notice(
            f"the earlier rolling restart stopped at {turn.address}, which is no longer a member, so that node is "
            "skipped"
        )
        return None
    failure = "no restart was seen"
    holds_up_upgrade = turn.phase is TurnPhase.RETURNING and node.address in behind
    if turn.phase is TurnPhase.RESTARTING and _must_run_again(turn, node, members, options, goes_on):
        turn.phase = TurnPhase.DRAINING
    elif holds_up_upgrade and _may_upgrade_now(turn, node, options, goes_on):
        turn.phase = TurnPhase.DRAINING
        failure = "the node still has the old release"
    if turn.phase is not TurnPhase.DRAINING:
        turn.counts = turn.counts and goes_on
        return turn
    if state.named and turn.address not in state.named:
        if node.drained:
            raise Refused(
                f"not done: {turn.address} is still drained by an earlier rolling restart",
                advice=f"Add {turn.address} to the nodes that you name, or run "
                f"`{shell_command('dqshell', 'undrain', turn.address)}` on this machine.",
            )
        return None
    if turn.started:
        listener.warning(
            f"the restart of {turn.address} was already tried {ago(time() - turn.started)}, but {failure}; trying again"
        )
    turn.counts = True
    return turn


def _must_run_again(turn: Turn, node: Member, members: Members, options: RollingOptions, goes_on: bool) -> bool:
    """Whether to repeat a command that may have run, as the module's docstring lists. It may ask the user.

    The command is never repeated while its process still runs. `early_undrain` is None unless the user has undrained
    the node before it had restarted.
    """
    command = options.command
    if running_pid(turn.process) is not None:
        return False
    if drain_records.early_undrain(node, members) is not None and node.online:
        return True  # `undrain` has taken the marker away, not a restart
    if node.online and node.marker is None and turn.has_failed and turn.command != command:
        return True
    # Without our marker, the node is down, has restarted, or was drained by somebody else.
    if node.marker is None or node.marker.weight != turn.marker:
        return False
    return turn.has_failed or turn.command != command or not goes_on or _is_wanted_again(turn, options)


def _may_upgrade_now(turn: Turn, node: Member, options: RollingOptions, goes_on: bool) -> bool:
    """Whether to run the command again for a node that has come back with the old release."""
    if not node.online or running_pid(turn.process) is not None:
        return False
    return turn.has_failed or turn.command != options.command or not goes_on


def _is_wanted_again(turn: Turn, options: RollingOptions) -> bool:
    """Ask the user whether to run the command again; False if nobody can be asked.

    The node still runs, either because the command never reached it, or because it shuts down slowly. Only a person can
    tell which, so --yes is no answer to this question.
    """
    if not (turn.command and options.may_ask):
        return False
    try:
        options.confirm(
            f"The command for {turn.address} was started {ago(time() - turn.started)}, but the node still runs.\n"
            "If its machine is shutting down, answer no to wait for it.\nOtherwise, the command now runs again"
        )
    except Refused:
        return False
    return True
