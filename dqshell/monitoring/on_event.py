"""Run a command for each event of a cluster, once.

What was seen last is kept in a file, so that a watch that is started again neither repeats an event nor misses one that
happened in the meantime. It is written before the command starts.
"""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Callable
from fcntl import LOCK_EX, LOCK_NB, flock
from hashlib import sha256
from time import gmtime, strftime

from ..cluster.status.events import LOST, ClusterEvent, Watch
from ..cluster.status.node import View
from ..errors import Refused, reason_of
from ..render.values import sanitize
from ..system import directories

_MOST_RUNNING = 20  # commands that run at the same time; the others wait for their turn


class OnEvent:
    """Runs `command` with a shell. A context manager, which leaves running commands alone.

    cluster  the name or the servers of the cluster, as the user gave them
    notice   informs the user about a command that fails
    output   a file descriptor for the output of the commands; None discards it

    Raises Refused if another process does the same.
    """

    def __init__(self, command: str, cluster: str, notice: Callable[[str], None], output: int | None) -> None:
        self._command = command
        self._notice = notice
        self._output = subprocess.DEVNULL if output is None else output
        self._watch = Watch()
        self._waiting: list[dict[str, str]] = []  # the variables of events whose command has not started
        self._running: list[tuple[subprocess.Popen[bytes], str]] = []  # each with the text of its event
        self._state_file = -1  # a descriptor, unless the file cannot be opened
        # Each pair of cluster and command has its own file, so that two watches do not take events from each other.
        name = sha256(f"{cluster}\n{command}".encode("utf-8", "surrogateescape")).hexdigest()[:16]
        self._open(os.path.join(directories.state(), "events", name))

    def __enter__(self) -> OnEvent:
        return self

    def __exit__(self, *_: object) -> None:
        # These events are recorded as seen, so no later watch would run their commands.
        self._start(most=len(self._waiting) + len(self._running))
        if self._state_file >= 0:
            os.close(self._state_file)

    def see(self, view: View, now: float) -> None:
        """Start the command for each event since the last view. Never waits for one.

        In the first view ever, only nodes that do not answer are events.
        """
        is_first = not self._watch.roles
        events = [event for event in self._watch.see(view, now) if not is_first or event.kind == LOST]
        if events or is_first:
            self._save()
        self._waiting += map(_variables_of, events)
        self._start()

    def _start(self, most: int = _MOST_RUNNING) -> None:
        """Start waiting commands, and report those that have failed."""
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
        """Continue where the last watch has ended."""
        try:
            os.makedirs(os.path.dirname(path), 0o700, exist_ok=True)
            self._state_file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError as error:
            self._notice(f"after a restart, events may be repeated: cannot write {path}: {reason_of(error)}")
            return
        try:
            flock(self._state_file, LOCK_EX | LOCK_NB)
        except OSError:
            os.close(self._state_file)
            raise Refused("another dqshell runs this command for the events of this cluster") from None
        try:
            self._watch.restore(json.loads(os.pread(self._state_file, 1 << 20, 0) or b"{}"))
        except (ValueError, TypeError, AttributeError, KeyError):
            self._notice(f"{path} is damaged, so events since the last watch are not known")

    def _save(self) -> None:
        if self._state_file < 0:
            return
        data = json.dumps(self._watch.state()).encode()
        try:
            length = os.fstat(self._state_file).st_size
            os.pwrite(self._state_file, data.ljust(length), 0)  # one call, so that it is never half written
            os.ftruncate(self._state_file, len(data))
        except OSError as error:
            self._notice(f"after a restart, events may be repeated: {reason_of(error)}")


def _variables_of(event: ClusterEvent) -> dict[str, str]:
    """The environment variables for an event."""
    variables = {
        "EVENT": event.kind,
        "EVENT_TIME": strftime("%Y-%m-%dT%H:%M:%SZ", gmtime()),
        "EVENT_NODE": event.node,
        "EVENT_BEFORE": event.before,
        "EVENT_AFTER": event.after,
        "EVENT_TEXT": str(event),
    }
    return {name: sanitize(text or "") for name, text in variables.items()}
