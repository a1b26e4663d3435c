"""Report unfinished maintenance that was begun on this machine, and the command that finishes it.

A rolling restart that was interrupted, or a `drain` that nobody has undone, is easily forgotten. Both leave files in
the state directory of this machine. `health` reads them here, and warns, for example: "10.0.0.2:9001 was drained on
this machine, and is back", with the `undrain` command to run.
"""

from collections.abc import Iterator, Sequence
from time import time

from ....driver.routing.advice.finding import Fact, Finding
from ....shell_command import shell_command, writer
from ....wording import ago
from ...planning import drain_records
from ...planning.drain_records import DrainRecord
from ...status.quorum import DRAINED_WEIGHT, Member
from .restart_record import AGENT, RunState, is_running, readable, why_start_over

_SUDO_WITH_AGENT = f"sudo --preserve-env={AGENT}"
_MAX_REBOOT_SECONDS = 3600.0  # a drained node that is down for longer may be gone for good


def unfinished_maintenance(members: Sequence[Member]) -> Iterator[Finding]:
    """Yield a warning for a rolling restart that has stopped, and for each other node that was drained here."""
    yield from map(Finding, drain_records.warnings())
    state = readable(members)
    in_turn = ""  # the address of the node at which a rolling restart is, or has stopped
    # A run that would start over is not advised, because it would restart nodes a second time.
    if state is not None and not why_start_over(state, state.named, members):
        if state.turn is not None:
            in_turn = state.turn.address
        if (in_turn or state.restarted) and not is_running(members):
            yield _how_to_continue(state, in_turn)
        elif any(member.address == in_turn and not member.answers for member in members):
            yield Finding(
                "", f"Wait for the rolling restart, which has drained {in_turn}.", in_turn, Fact.IN_MAINTENANCE
            )
    for member in drain_records.with_recorded_drains(members):
        record = drain_records.readable(member, members)
        # Do not advise `undrain` for the node in turn, because that would cancel the rolling restart.
        if record is not None and member.address != in_turn:
            yield from _about_drain(member, record)


def _about_drain(member: Member, record: DrainRecord) -> Iterator[Finding]:
    """Yield what is left to do for a node that has a record here. A drain marker is reported elsewhere."""
    drained, undrain = f"{member.address} was drained on this machine", _undrain(member.address)
    if not member.answers and (member.drained or record.changed):
        age = time() - record.when
        step = f"When it is back, run this here:\n  {undrain}" if age < _MAX_REBOOT_SECONDS else ""
        text, fact = f"{drained} {ago(age)}, and is not back", Fact.DRAINED
    elif member.drained and member.online and member.weight != DRAINED_WEIGHT:  # it has yet to get its role back
        step = f"If its maintenance is over, then on this machine run:\n  {undrain}"
        text, fact = f"{drained}, and is back", Fact.IN_MAINTENANCE
    elif record.weight and member.weight == 0:
        step = f"To restore the weight, run on this machine:\n  {undrain}"
        text, fact = f"{drained}, and has not got its weight of {record.weight} back", Fact.IN_MAINTENANCE
    else:
        return
    yield Finding(text, step, member.address, fact, begins_with_node=True)


def _undrain(address: str) -> str:
    return shell_command("dqshell", "undrain", address)


def _how_to_continue(state: RunState, in_turn: str) -> Finding:
    place = f"at {state.turn.address}" if state.turn else f"after {state.restarted[-1]}"
    text = f"a rolling restart is unfinished: it stopped {place} {ago(time() - state.updated)}."
    words = state.words
    if words is None:  # an earlier version has kept only the command
        restart = state.turn.command if state.turn and state.turn.started else state.command
        words = ["--exec", restart] if restart else []
        if state.has_ready:
            text += " That run also had a command that checks for readiness, which you must add again."
    command = shell_command("dqshell", "rolling-restart", *words, *state.named)
    if state.has_agent and writer().sudo:
        command = _SUDO_WITH_AGENT + command.removeprefix("sudo")
    return Finding(
        text, f"To continue the rolling restart on this machine, run:\n  {command}", in_turn, Fact.IN_MAINTENANCE
    )
