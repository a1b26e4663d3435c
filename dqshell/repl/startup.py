"""Greet the user, and run the commands that the configuration has for the start of the prompt."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from ..output.report import shortened
from ..wording import counted, plural

if TYPE_CHECKING:
    from ..cluster.status.node import View
    from ..config.settings import StartupCommand
    from ..output.console import Console

HOW_TO_GO_ON = "Type .help for help. End SQL with a semicolon. Ctrl-D leaves."
WITHOUT_CLUSTER = "This database was opened from files. No cluster is connected."


def state_of_cluster(name: str, view: View | None, addresses: Sequence[str]) -> str:
    """The first line of the greeting. `view` is None if some node has neither answered nor failed yet."""
    cluster = f"Cluster {name}" if name else f"Cluster at {addresses[0]}"
    if view is None:
        return f"{cluster}: connecting in the background."
    members = [node for node in view.nodes if node.role is not None] or view.nodes
    online = sum(node.is_online for node in members)
    if not any(node.is_online for node in view.nodes):
        return f"{cluster}: no node answers."
    answers = f"{online} of {counted(len(members), 'node')} {plural(online, 'answers', 'answer')}"
    if view.unreached_leader is not None:
        return f"{cluster}: {answers}, but not the leader."
    if view.leader is None:
        return f"{cluster}: {answers}, and there is no leader."
    if not view.leader_is_confirmed:
        return f"{cluster}: {answers}, and the leader has no quorum."
    if cut_off := len(view.cut_off):
        answers += f" ({cut_off} cut off)"
    # Without a name, the leader's address says which cluster it is.
    return f"Cluster {name}".rstrip() + f": {answers}, and the leader is {view.leader.address}."


def run_startup(
    commands: Sequence[StartupCommand], run: Callable[[str], bool], can_run: Callable[[str], bool], console: Console
) -> bool:
    """Run each command once. Returns whether all have succeeded.

    If a command fails, or cannot be run without a leader, the later ones are skipped, because they may depend on it.
    """
    for index, command in enumerate(commands):
        problem = "was not run, because no leader was found"
        if can_run(command.text):
            if not command.text.lstrip().startswith((".", "\\")):  # say which statement the result belongs to
                console.notice(f"at startup: {shortened(command.text, 60)}")
            if run(command.text):
                continue
            problem = "ended with an error, and is not tried again"
        lines = [f"the startup command `{shortened(command.text, 60)}` ({command.origin}) {problem}."]
        if left := len(commands) - index - 1:
            lines.append(f"{counted(left, 'later command')} {plural(left, 'was', 'were')} not run.")
        console.environment.keyboard.collect(patiently=True)  # so that the caller also drops what was typed ahead
        console.warning("\n".join(lines))
        return False
    return True
