"""Read and write sandbox.json, the description of a sandbox: a throw-away cluster whose nodes all run on this machine.

`dqshell sandbox up` writes the file, and `-C sandbox` finds the servers in it. It changes only if a node gets a new id
or address, after it has lost its disk or has moved. The package `sandbox` runs the nodes. This module is apart from it
and imports little, because every command without a cluster name checks for the user's sandbox.
"""

import json
import os
from dataclasses import dataclass
from pathlib import Path

from ..errors.classes import SandboxError, reason_of
from ..shell_command import shell_command
from ..system import directories, small_files

STATE_FILE = "sandbox.json"


@dataclass(eq=False)
class SandboxNode:
    """One node of a sandbox."""

    number: int  # counted from 1
    id: int
    address: str
    home: str  # the directory of its data and log

    @property
    def log(self) -> Path:
        return Path(self.home, "node.log")


@dataclass(eq=False)
class SandboxRecord:
    """The settings of a sandbox in its `directory`.

    `latency_ms` is the network latency that its nodes expect. `launcher` has the words that are put before the command
    of each node, as to run it on another libdqlite.
    """

    directory: str
    nodes: list[SandboxNode]
    latency_ms: int
    launcher: list[str]
    tls: bool

    @property
    def addresses(self) -> list[str]:
        """The addresses of the nodes, in order."""
        return [node.address for node in self.nodes]

    @property
    def cert(self) -> str:
        """The path of the certificate, if the nodes speak TLS."""
        return os.path.join(self.directory, "cluster.crt")

    @property
    def key(self) -> str:
        """The path of its key."""
        return os.path.join(self.directory, "cluster.key")

    def rewrite(self) -> None:
        """Record that a node's id or address has changed."""
        path = os.path.join(self.directory, STATE_FILE)
        # Other processes read the file at any time, and must never see half of it.
        partial = f"{path}.{os.getpid()}"
        self.write(partial)
        os.replace(partial, path)

    def write(self, path: str) -> None:
        """Write a new file. If two processes try at the same time, one of them gets FileExistsError."""
        nodes = list(map(vars, self.nodes))
        state = {"latency_ms": self.latency_ms, "launcher": self.launcher, "tls": self.tls, "nodes": nodes}
        with open(path, "x", encoding="utf-8") as file:
            json.dump(state, file, indent=1)


def default_directory() -> str:
    """The directory of the user's sandbox if none is named.

    Under sudo, both root and the user who ran sudo may have a sandbox. The one with the newer sandbox.json is chosen.
    """
    return os.path.dirname(directories.newest(os.path.join(directories.state(), "sandbox", STATE_FILE)))


def sandbox_command(name: str, directory: str, *arguments: str) -> str:
    """A command for the sandbox in this directory, to show to the user."""
    words = ["dqshell", "sandbox", name, *arguments]
    if directory != os.path.realpath(default_directory()):
        words += ["--dir", directory]
    return shell_command(*words)


def read(directory: str | Path) -> SandboxRecord:
    """The sandbox that is in a directory. Raises SandboxError."""
    home = os.path.realpath(directory)
    path = os.path.join(home, STATE_FILE)
    try:
        text = small_files.read(path)
        state = json.loads(text)
        nodes = [SandboxNode(**node) for node in state["nodes"]]
        return SandboxRecord(home, nodes, state["latency_ms"], state["launcher"], state["tls"])
    except FileNotFoundError, NotADirectoryError:
        raise SandboxError(
            f"there is no sandbox in {home}", advice=f"To start one:\n  {sandbox_command('up', home)}"
        ) from None
    except PermissionError as error:
        advice = directories.how_to_mend(error) or "Try sudo."
        raise SandboxError(f"{path} cannot be read: {reason_of(error)}", advice=advice) from None
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise SandboxError(f"{path} cannot be read: {error}", advice=f"Move {home} aside.") from error
