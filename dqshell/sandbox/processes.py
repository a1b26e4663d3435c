"""Start, find, signal and end the processes of a sandbox.

A process belongs to a sandbox if it runs node.py in the sandbox's directory. No pid is ever stored, so reused pids do
not matter. A process is checked again just before it gets a signal. (Portable builds of Python have no pidfd.)

Run as a script, this module is the *janitor* of a private sandbox: it waits until the sandbox's owner has ended, even
by SIGKILL, and then kills the nodes and removes the directory. It uses only the standard library:

    python processes.py DIRECTORY < PIPE
"""

import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from typing import NamedTuple

SCRIPT = "node.py"

STOP_LIMIT_SECONDS = 30.0  # a limit for a machine in trouble. An idle node stops in 0.1 s
_POLL_SECONDS = 0.002  # between two checks whether a process has ended


def interpreter(script: str) -> list[str]:
    """The words that run a script beside this module, without the user's Python environment and site-packages."""
    return [sys.executable, "-IS", os.path.join(os.path.dirname(__file__), script)]


def spawn(command: list[str], output: str, stdin: int = subprocess.DEVNULL) -> int:
    """Start a process in its own session, which no Ctrl-C and no closing terminal reaches.

    Its output is appended to the file `output`. Returns its pid. Raises OSError if the program cannot be run.
    """
    log = os.open(output, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    try:
        process = subprocess.Popen(command, stdin=stdin, stdout=log, stderr=log, start_new_session=True)
    finally:
        os.close(log)
    # The process may outlive us, and `exit_code` asks for it by its pid. So Popen must neither reap it nor warn.
    process.returncode = 0
    return process.pid


def exit_code(pid: int) -> int | None:
    """The exit code of a child that has ended, or minus the signal that ended it.

    None while it runs, or if it is not our child.
    """
    try:
        reaped, status = os.waitpid(pid, os.WNOHANG)
    except ChildProcessError:
        return None
    return os.waitstatus_to_exitcode(status) if reaped else None


def home_of(pid: int) -> str | None:
    """The data directory of the node that `pid` runs.

    None if the process runs no node, or has ended.
    """
    try:
        file = os.open(f"/proc/{pid}/cmdline", os.O_RDONLY)  # faster than a file object; `find` checks every process
        try:
            line = os.read(file, 1 << 16)
        finally:
            os.close(file)
        if SCRIPT.encode() not in line:
            return None
        words = os.fsdecode(line).split("\0")
        for position, word in enumerate(words[:-3]):
            # In a container, the same path means another directory.
            if os.path.basename(word) == SCRIPT and os.path.samefile(f"/proc/{pid}/root", "/"):
                return words[position + 3]  # node.py ID ADDRESS DIRECTORY
    except OSError:
        pass
    return None


def find(directory: str) -> dict[str, int]:
    """The running nodes of a sandbox: the data directory of each, and its pid."""
    pids = {}
    for entry in os.listdir("/proc"):
        if entry.isdigit():
            home = home_of(int(entry))
            if home is not None and os.path.dirname(home) == directory:
                pids[home] = int(entry)
    return pids


class _Status(NamedTuple):
    """Fields of /proc/PID/stat; see proc(5)."""

    state: str
    threads: int
    start_time: int  # distinguishes a process from a later one with the same pid


def _status_of(pid: int) -> _Status | None:
    """Read the status of a process; None if there is no such process."""
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as file:
            # The name before the state is in parentheses, and may contain some.
            fields = file.read().rpartition(")")[2].split()
    except FileNotFoundError, ProcessLookupError, PermissionError:
        return None
    return _Status(fields[0], int(fields[17]), int(fields[19]))


def is_paused(pid: int) -> bool:
    """Whether a signal has stopped the process."""
    status = _status_of(pid)
    return status is not None and status.state == "T"


def _has_ended(pid: int, start_time: int) -> bool:
    status = _status_of(pid)
    if status is None or status.start_time != start_time:
        return True
    # The main thread can be a zombie while other threads still hold the sockets and files.
    return status.state == "Z" and status.threads == 1


def send(
    pid: int, home: str, *signals: signal.Signals, wait: float = 0.0, sleep: Callable[[float], None] = time.sleep
) -> bool:
    """Send signals to the node in `home`, whose pid `find` returned. Wait up to `wait` seconds for its end.

    Returns True if the node has ended, even if it had ended before. Another process with the same pid gets no signal.
    """
    status = _status_of(pid)
    if status is None or home_of(pid) != home:
        return True
    try:
        for number in signals:
            os.kill(pid, number)
    except ProcessLookupError:
        return True
    deadline = time.monotonic() + wait
    while not _has_ended(pid, status.start_time):
        if time.monotonic() >= deadline:
            return False
        sleep(_POLL_SECONDS)
    exit_code(pid)  # if it is our child, it stays a zombie until we ask
    return True


def kill_all(directory: str) -> bool:
    """Kill all nodes of a sandbox, even paused ones. Returns False if one does not end."""
    nodes = find(directory)
    # First stop them all, so that none sees the others end. A dying node could not be recognised, and waited for.
    for home, pid in nodes.items():
        send(pid, home, signal.SIGSTOP)
    have_ended = [send(pid, home, signal.SIGKILL, wait=STOP_LIMIT_SECONDS) for home, pid in nodes.items()]
    return all(have_ended)


def destroy(directory: str) -> bool:
    """End a sandbox, and remove its directory. Returns False if anything is left."""
    ended = kill_all(directory)
    shutil.rmtree(directory, ignore_errors=True)
    # Kill nodes that were starting in the meantime. Without the directory, no more can start.
    return kill_all(directory) and ended and not os.path.exists(directory)


class Janitor:
    """A process that destroys the sandbox when this process ends, however it ends.

    The two share a pipe. SIGKILL cannot be caught, but it closes pipes.
    """

    def __init__(self, directory: str) -> None:
        theirs, self._ours = os.pipe()
        try:
            self._pid = spawn([*interpreter("processes.py"), directory], os.devnull, stdin=theirs)
        finally:
            os.close(theirs)

    def dismiss(self) -> None:
        """Let the janitor do its work now, and wait until it is done."""
        os.close(self._ours)
        os.waitpid(self._pid, 0)


def main(arguments: list[str]) -> None:
    """The janitor's work: wait until stdin ends, then destroy the sandbox."""
    [directory] = arguments
    os.chdir("/")
    while os.read(0, 1024):
        pass
    destroy(directory)


if __name__ == "__main__":
    main(sys.argv[1:])
