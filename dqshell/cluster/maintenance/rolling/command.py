"""Run the user's commands for a node: the one that restarts it, and the one that checks it afterwards.

`rolling-restart --exec 'ssh "$NODE_HOST" reboot'` runs this command once for each node. It may outlive the dqshell that
started it. So the run's state file keeps the `process_identity`, by which the next run knows whether it still runs.

dqshell cannot tell whether the workloads on a restarted machine are back. So `rolling-restart --ready COMMAND` takes a
shell command that can, such as `ssh "$NODE_HOST" systemctl is-active myapp`, and goes on only when it exits with 0.
"""

import os
import signal
import subprocess
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import IO

from ....driver import Listener
from ....driver.transport.dial import split_address
from ....errors import ConfigurationError, Error, TimedOut
from ....system import clock
from ....system.atomic_file import scratch_file, scratch_space
from ....system.deadline import Deadline

_STDERR_DESCRIPTOR = 2

_POLL_SECONDS = 0.02  # between two checks whether the process has ended
_RETRY_PAUSE_SECONDS = 1.0

_CANNOT_RUN_EXIT_CODES = (126, 127)  # exit codes of a shell; a mistake, unless the program appears later in the boot
_QUOTED_OUTPUT_BYTES = 400


def variables_for(address: str, name: str, variables: Mapping[str, str]) -> dict[str, str]:
    """The environment of a command for this node.

    The address and the name come from the cluster, so they are passed in variables, and never put into the text that
    the shell runs.
    """
    host = host_of(address)
    return {**variables, "NODE": address, "NODE_HOST": host, "NODE_NAME": name or host}


def start_command(
    command: str, address: str, name: str, variables: Mapping[str, str], has_terminal: bool
) -> subprocess.Popen[bytes]:
    """Start the command with a shell. Raises Error.

    The output goes to stderr, because stdout is for results. Only on a terminal may it read, for example a password;
    ssh would swallow the rest of a script.
    """
    try:
        return subprocess.Popen(
            command,
            shell=True,
            stdin=None if has_terminal else subprocess.DEVNULL,
            stdout=_STDERR_DESCRIPTOR,
            env=variables_for(address, name, variables),
        )
    except (OSError, ValueError) as error:
        raise Error(f"cannot run the command for {address}: {error}") from None


def may_have_worked(exit_code: int) -> bool:
    """Whether a restart command that has ended with this exit code may have done its job.

    Only 1 to 128 are plain failures. A reboot ends ssh with 255. It ends a command on the machine itself with a signal,
    which a shell reports as 129 or more, and Python as a negative code.
    """
    return exit_code <= 0 or exit_code > 128


def process_identity(pid: int) -> str:
    """A text for a running process that no later one has, even with the same pid; "" if it has ended."""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text("ascii").strip()
        # The fields after the program's name, which may contain anything: see proc(5).
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].decode().split()
    except OSError:
        return ""
    state, start_time = fields[0], fields[19]  # the state "Z" is a zombie: it has ended, but nobody has collected it
    return "" if state == "Z" else f"{pid} {start_time} {boot}"


def running_pid(identity: str) -> int | None:
    """The pid of the process with this identity, if it still runs."""
    pid = identity.partition(" ")[0]
    if pid.isdecimal() and process_identity(int(pid)) == identity:
        return int(pid)
    return None


def host_of(address: str) -> str:
    """Without brackets, as ssh wants it; "" for a unix socket."""
    try:
        return split_address(address)[0]
    except ConfigurationError:
        return ""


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
