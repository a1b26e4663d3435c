"""Repeat the user's check of a node until it succeeds.

dqshell cannot tell whether the workloads on a restarted machine are back. So `rolling-restart --ready COMMAND` takes a
shell command that can, such as `ssh "$NODE_HOST" systemctl is-active myapp`, and goes on only when it exits with 0.
"""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Mapping
from contextlib import suppress
from typing import IO

from ....driver import Listener
from ....errors import Error, TimedOut
from ....system import clock
from ....system.atomic_file import scratch_file, scratch_space
from ....system.deadline import Deadline

_POLL_SECONDS = 0.02  # between two checks whether the process has ended
_RETRY_PAUSE_SECONDS = 1.0

_CANNOT_RUN_EXIT_CODES = (126, 127)  # exit codes of a shell; a mistake, unless the program appears later in the boot
_QUOTED_OUTPUT_BYTES = 400


def wait_until_ready(
    command: str, address: str, variables: Mapping[str, str], seconds: float, listener: Listener
) -> None:
    """Run the command with a shell until it exits with 0. Raises TimedOut; Error if it cannot be started.

    Unlike the command that restarts a node, it is killed at the time limit, and when we are interrupted. Its output
    would repeat itself each second, so only the end of it is shown, at the first failure and at the last.
    """
    deadline = Deadline(max(seconds, _RETRY_PAUSE_SECONDS))
    failure = ""
    try:
        while not deadline.has_passed:
            listener.waiting(f"{address} is not ready yet ({deadline.elapsed:.0f} s of at most {seconds:g} s)")
            code, output = _attempt(command, variables, deadline)
            if code == 0:
                return
            if code is None:
                break
            is_first = not failure
            failure = f"has exited with {code}: {output}" if output else f"has exited with {code}"
            if is_first:
                tell = listener.warning if code in _CANNOT_RUN_EXIT_CODES else listener.notice
                tell(f"waiting until {address} is ready; the command of --ready {failure}")
            clock.sleep(_RETRY_PAUSE_SECONDS)
    finally:
        listener.waiting("")
    raise TimedOut(
        f"after {seconds:g} s {address} is not ready: the command of --ready {failure or 'has not ended'}",
        advice="Check the node, and the command. --wait allows more time.",
    )


def _attempt(command: str, variables: Mapping[str, str], deadline: Deadline) -> tuple[int | None, str]:
    """The exit code, or None if the command was killed at the deadline; and the end of its output."""
    with scratch_space():
        output = scratch_file()
    with output:
        try:
            process = subprocess.Popen(
                command,
                shell=True,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                env=variables,
                start_new_session=True,  # so that its children can be killed with it
            )
        except (OSError, ValueError) as error:
            raise Error(f"cannot run the command of --ready: {error}") from None
        try:
            while process.poll() is None and not deadline.has_passed:
                clock.sleep(_POLL_SECONDS)
            return process.returncode, _tail(output)
        finally:
            if process.returncode is None:
                with suppress(OSError):  # we may not kill what sudo has started
                    os.killpg(process.pid, signal.SIGKILL)
                    process.wait()


def _tail(file: IO[bytes]) -> str:
    """The end of the file, on one line."""
    start = max(os.fstat(file.fileno()).st_size - _QUOTED_OUTPUT_BYTES, 0)
    text = " ".join(os.pread(file.fileno(), _QUOTED_OUTPUT_BYTES, start).decode("utf-8", "replace").split())
    return f"...{text}" if start else text
