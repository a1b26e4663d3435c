"""Start the user's command for a node, and recognise its process later.

`rolling-restart --exec 'ssh "$NODE_HOST" reboot'` runs this command once for each node. It may outlive the dqshell that
started it. So the run's state file keeps the `process_identity`, by which the next run knows whether it still runs.
"""

from __future__ import annotations

import subprocess
from collections.abc import Mapping
from pathlib import Path

from ....driver.transport.dial import split_address
from ....errors import ConfigurationError, Error

_STDERR_DESCRIPTOR = 2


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
