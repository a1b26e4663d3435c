"""Run a command for each event of a cluster, once.

This is `nodes --watch --exec COMMAND`. An event is a change between two probes of the nodes (see
cluster/status/events.py). The command gets it in variables, such as EVENT=node_lost and EVENT_NODE=10.0.0.3:9001.

What was seen last is kept in a file, so that a watch that is started again neither repeats an event nor misses one that
happened in the meantime. The file is written before the command starts.
"""

import json
import os
import subprocess
from collections.abc import Callable
from hashlib import sha256
from time import gmtime, strftime

from ..cluster.status.cluster_view import View
from ..cluster.status.events import LOST, ClusterEvent, ClusterWatch
from ..errors.classes import Refused, reason_of
from ..render.value_text import sanitize
from ..system import directories, state_file
from ..system.atomic_file import try_to_lock

_MAX_RUNNING_COMMANDS = 20  # commands that run at the same time; the others wait for their turn


class OnEvent:
    """Runs `command` with a shell. It is a context manager, whose end neither stops nor awaits the commands.

    cluster  the name or the servers of the cluster, as the user gave them
    notice   informs the user about a command that fails
    output   a file descriptor for the output of the commands; None discards it

    Raises Refused if another dqshell already runs this command for this cluster.
    """

    def __init__(self, command: str, cluster: str, notice: Callable[[str], None], output: int | None) -> None:
        self._command = command
        self._notice = notice
        self._output = subprocess.DEVNULL if output is None else output
        self._watch = ClusterWatch()
        self._waiting: list[dict[str, str]] = []  # the variables of events whose command has not started
        self._running: list[tuple[subprocess.Popen[bytes], str]] = []  # each with the text of its event
        self._descriptor = -1  # of the state file; it stays -1 if that cannot be opened
        # Each pair of cluster and command has its own file, so that two watches do not take events from each other.
        name = sha256(f"{cluster}\n{command}".encode("utf-8", "surrogateescape")).hexdigest()[:16]
        self._open(os.path.join(directories.state(), "events", name))

    def __enter__(self) -> OnEvent:
        return self

    def __exit__(self, *_: object) -> None:
        # Start all waiting commands now. Their events are recorded as seen, so no later watch would run them.
        self._start(most=len(self._waiting) + len(self._running))
        if self._descriptor >= 0:
            os.close(self._descriptor)

    def see(self, view: View, now: float) -> None:
        """Start the command for each event since the last view. Never waits for a command to end.

        Without an earlier view, the watch knows no `roles` yet, and reports every node as new. Of those events, only
        the nodes that do not answer (LOST) get a command.
        """
        is_first = not self._watch.roles
        events = [event for event in self._watch.see(view, now) if not is_first or event.kind == LOST]
        if events or is_first:
            self._save()
        self._waiting += map(_variables_of, events)
        self._start()

    def _start(self, most: int = _MAX_RUNNING_COMMANDS) -> None:
        """Report the commands that have failed, and start waiting ones until `most` are running."""
        for process, message in self._running:
            if process.poll():
                self._notice(f"--exec: the command failed with exit code {process.returncode}, for {message!r}")
        self._running = [(process, message) for process, message in self._running if process.returncode is None]
        while self._waiting and len(self._running) < most:
            variables = self._waiting.pop(0)
            try:
                process = subprocess.Popen(
                    self._command,
                    shell=True,
                    stdin=subprocess.DEVNULL,
                    stdout=self._output,
                    stderr=self._output,
                    env={**os.environ, **variables},
                    start_new_session=True,  # Ctrl-C ends only the watch
                )
            except OSError as error:
                self._notice(f"--exec: cannot run the command for {variables['EVENT_TEXT']!r}: {reason_of(error)}")
            else:
                self._running.append((process, variables["EVENT_TEXT"]))

    def _open(self, path: str) -> None:
        """Open and lock the state file, and continue where the last watch has ended.

        Under sudo, the user who has called it may have a newer copy of the file. That copy is then read instead.
        """
        earlier = directories.newest(path)  # before we create the file
        try:
            os.makedirs(os.path.dirname(path), 0o700, exist_ok=True)
            self._descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError as error:
            self._notice(
                f"events may be repeated when this watch is restarted, because dqshell cannot write {path}: "
                f"{reason_of(error)}"
            )
            if advice := directories.how_to_mend(error):
                self._notice(advice)
            return
        if not try_to_lock(self._descriptor):
            os.close(self._descriptor)
            raise Refused("another dqshell already runs the same --exec command for the events of this cluster")
        try:
            if os.path.getsize(earlier):
                state_file.load(earlier, self._watch.restore)
                if earlier != path:
                    self._save()
        except OSError as error:
            self._notice(f"{state_file.unreadable(earlier, error)}, so events since the last watch are not known")
        except state_file.DamagedState:
            self._notice(f"{earlier} is damaged, so events since the last watch are not known")

    def _save(self) -> None:
        """Write in place. The lock is on this very file, so `state_file.save` would lose it."""
        if self._descriptor < 0:
            return
        data = json.dumps(self._watch.state()).encode()
        try:
            length = os.fstat(self._descriptor).st_size
            os.pwrite(self._descriptor, data.ljust(length), 0)  # one call, so that it is never half written
            os.ftruncate(self._descriptor, len(data))
        except OSError as error:
            self._notice(
                "events may be repeated when this watch is restarted, because dqshell cannot save which ones it has "
                f"seen: {reason_of(error)}"
            )


def _variables_of(event: ClusterEvent) -> dict[str, str]:
    """The environment variables for an event."""
    variables = {
        "EVENT": event.kind,
        "EVENT_TIME": strftime("%Y-%m-%dT%H:%M:%SZ", gmtime()),
        "EVENT_NODE": event.node,
        "EVENT_BEFORE": event.before,
        "EVENT_AFTER": event.after,
        "EVENT_TEXT": event.text,
    }
    return {name: sanitize(text or "") for name, text in variables.items()}
