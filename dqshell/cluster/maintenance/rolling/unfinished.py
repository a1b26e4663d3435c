"""Report unfinished maintenance that was begun on this machine, and the command that finishes it."""

from __future__ import annotations

from collections.abc import Iterator
from time import time

from ....system.shell_command import shell_command
from ....wording import ago
from ...planning import drain_records
from ...planning.plan import Members
from ...status.quorum import DRAINED_WEIGHT
from .command import AGENT
from .resume import why_not_go_on
from .state import RunState, is_running, readable

_SUDO_WITH_AGENT = f"sudo --preserve-env={AGENT}"


def unfinished_maintenance(members: Members) -> Iterator[str]:
    """Yield a warning for a rolling restart that has stopped, and for each other drained node that is back."""
    yield from drain_records.warnings()
    state = readable(members)
    in_turn = ""
    # A run that would start over is not advised, because it would restart nodes a second time.
    if state is not None and not why_not_go_on(state, state.named, members):
        if state.turn is not None:
            in_turn = state.turn.address  # `undrain` would give the run up
        if (in_turn or state.restarted) and not is_running(members):
            yield _how_to_continue(state)
    yield from drain_records.about_the_absent(members, but=in_turn)
    for member in drain_records.marked(members):
        if member.drained and member.online and member.weight != DRAINED_WEIGHT and member.address != in_turn:
            yield (
                f"{member.address} was drained on this machine, and is back. If its maintenance is over, then on this "
                f"machine run: {shell_command('dqshell', 'undrain', member.address)}"
            )


def _how_to_continue(state: RunState) -> str:
    place = f"at {state.turn.address}" if state.turn else f"after {state.restarted[-1]}"
    text = f"a rolling restart is unfinished: it stopped {place} {ago(time() - state.updated)}."
    words = state.words
    if words is None:  # an earlier version has kept only the command
        restart = state.turn.command if state.turn and state.turn.started else state.command
        words = ["--exec", restart] if restart else []
        if state.has_ready:
            text += " It had a check for readiness, which you must add again."
    command = shell_command("dqshell", "rolling-restart", *words, *state.named)
    if state.has_agent and command.startswith("sudo "):
        command = _SUDO_WITH_AGENT + command.removeprefix("sudo")
    return f"{text} To continue it on this machine, run: {command}"
