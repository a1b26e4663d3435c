"""Keep the state of a rolling restart in a file, so that it survives Ctrl-C, kill -9 and a reboot of this machine.

Each cluster has a folder in the state directory. A run holds a lock on it, and replaces the file in it atomically. The
file is written before each step that must not be repeated unknowingly, and removed when all nodes are done.

For example, `restarted` is [a], `order` is [b, c], and `turn` is that of b, in the phase RESTARTING. The next run then
knows that a is done, and that the command for b may have run already. resume.py decides what follows from that.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from enum import StrEnum
from functools import partial
from time import time
from typing import Any
lazy from pathlib import Path

from ....errors import ConfigurationError, Error, Refused
from ....errors.classes import reason_of
from ....shell_command import shell_command
from ....system import directories
from ...planning.drain_records import digest, early_undrain, is_same_cluster
from ...status.quorum import Member
lazy from ....system import state_file
lazy from ....system.atomic_file import cannot, sync_directory

_FORMAT_VERSION = 1
AGENT = "SSH_AUTH_SOCK"  # the variable by which ssh finds its agent; sudo removes it
_FILE = "state.json"
_MAX_STATE_AGE_SECONDS = 86400.0  # seconds after which the earlier restarts were probably for another purpose

type _Path = Path  # a field of that type would load pathlib, although there is seldom a record


class TurnPhase(StrEnum):
    """How far the turn of a node has come."""

    DRAINING = "draining"  # the command has not been started
    RESTARTING = "restarting"  # the command may have been started, or a person was asked
    RETURNING = "returning"  # the node was seen to have restarted, and may have got its drain marker again


@dataclass
class Turn:
    """The node that is being worked on.

    marker        the weight that is its drain marker
    command       the command that was started for it; "" if a person was asked
    started       when that was, in seconds since 1970; 0 if never
    process       identifies the command's process while it runs (see command.py); otherwise ""
    command_exit  the exit code of the command; None if it is unknown
    has_failed    dqshell has concluded that the command failed, so the next run starts it again
    counts        whether the node is done after this turn. False if the run has started over, and only finishes this
                  turn of the earlier run
    """

    address: str
    marker: int
    phase: TurnPhase = TurnPhase.DRAINING
    command: str = ""
    started: float = 0.0
    process: str = ""
    command_exit: int | None = None
    has_failed: bool = False
    counts: bool = True


@dataclass
class RunState:
    """A rolling restart so far. Nodes are given by their addresses.

    members         those of the cluster, by id
    named           the nodes that the user has named; empty for all
    command         the command with which the first node was restarted; None if that is unknown
    has_ready       the run has --ready, a command that checks each node before it goes back into service
    words           the command-line options that a run needs to continue this one; None if they are unknown
    has_agent       the commands could use an ssh agent
    order           the nodes that are left, in their order
    restarted       the nodes that are done, in their order
    turn            the node that is being drained, restarted or undrained; None between two nodes
    leader          the node that was last seen to lead
    former_leaders  the nodes on dqlite 1.18.2 from which the run has taken the leadership. They must not lead again
                    until they have restarted
    is_given_up     the user has undrained the node at which the run stopped
    updated         when this state was saved, in seconds since 1970
    """

    path: _Path
    members: dict[int, str]
    named: list[str]
    command: str | None = None
    has_ready: bool = False
    words: list[str] | None = None
    has_agent: bool = False
    order: list[str] = field(default_factory=list)
    restarted: list[str] = field(default_factory=list)
    turn: Turn | None = None
    leader: str = ""
    former_leaders: set[str] = field(default_factory=set)
    is_given_up: bool = False
    updated: float = 0.0

    def save(self) -> None:
        """Raises ConfigurationError."""
        self.updated = time()
        facts = {
            "version": _FORMAT_VERSION,
            "members": {str(id): address for id, address in self.members.items()},
            "named": self.named,
            "command": self.command,
            "has_ready": self.has_ready,
            "words": self.words,
            "has_agent": self.has_agent,
            "order": self.order,
            "restarted": self.restarted,
            "turn": self.turn and {**vars(self.turn), "phase": self.turn.phase},
            "leader": self.leader,
            "former_leaders": sorted(self.former_leaders),
            "is_given_up": self.is_given_up,
            "updated": self.updated,
        }
        try:
            state_file.save(self.path, facts, private=True)  # the command may contain a secret
        except Error as error:
            raise _cannot_keep(error) from None

    def forget(self) -> None:
        directories.remove(self.path)
        with suppress(OSError):
            sync_directory(str(self.path.parent))


def new(members: Sequence[Member], named: Sequence[str]) -> RunState:
    """The state before the first node, not saved yet."""
    return RunState(_folder(members) / _FILE, _addresses(members), sorted(named))


def load(members: Sequence[Member]) -> RunState | None:
    """The state that an earlier run has left for this cluster, or None. Raises Refused if it cannot be read.

    The user who has called sudo may have a copy of the file, too. `directories.newest` chooses the later of the two.
    """
    _check_access()
    path = _folder(members) / _FILE
    if not os.path.exists(directories.newest(path)):
        return None
    state = _read(path)
    if state is None:
        try:
            os.close(os.open(directories.newest(path), os.O_RDONLY | os.O_NONBLOCK))
        except OSError as error:  # the file may be sound, so do not advise --start-over, which would throw it away
            raise Refused(f"not done: cannot read {path}: {reason_of(error)}") from None
        raise Refused(
            f"not done: {path} is damaged or from a newer dqshell, so it is unknown which nodes were restarted",
            advice=f"On this machine, undrain any node that `{shell_command('dqshell', 'health')}` shows as drained. "
            "Then use --start-over.",
        )
    return state


def readable(members: Sequence[Member]) -> RunState | None:
    """The state of an unfinished run on this cluster, even if its members have changed; None if none can be read."""
    base = os.path.join(directories.state(), "rolling")
    with suppress(OSError):
        for name in directories.names(base):
            state = _read(Path(base, name, _FILE))
            if state is not None and is_same_cluster(state.members, members):
                return state
    return None


@contextmanager
def only_run(members: Sequence[Member]) -> Iterator[None]:
    """Be the only rolling restart of this cluster on this machine. Raises Refused, ConfigurationError."""
    folder = _folder(members)
    with ExitStack() as stack:
        try:
            directories.make_folder(folder)
            sync_directory(str(folder.parent))
            # On a file system without locks, the drain markers still keep two runs apart.
            is_ours = stack.enter_context(state_file.locked(folder))
        except OSError as error:
            raise _cannot_keep(cannot("write", str(folder), error), directories.how_to_mend(error)) from None
        if not is_ours:
            message = "not done: another rolling restart of this cluster is running on this machine"
            raise Refused(message, advice="Wait until it has ended.")
        yield


def is_running(members: Sequence[Member]) -> bool:
    """Whether a rolling restart of this cluster runs on this machine now."""
    try:
        with state_file.locked(_folder(members)) as is_ours:
            return not is_ours
    except OSError:
        return False


def _cannot_keep(error: Error, advice: str | None = None) -> ConfigurationError:
    message = (
        f"{error}. The rolling restart does not go on, because it must save its progress there to resume after an "
        "interruption"
    )
    return ConfigurationError(message, advice=advice or error.advice)


def _check_access() -> None:
    """Raise Refused if we lack the permission to read the state of any run.

    The states of all clusters are checked. The name of a folder does not tell whose state it holds, because the members
    may have changed since it was named.
    """
    base = Path(directories.state(), "rolling")
    try:
        for name in directories.names(base):
            with suppress(FileNotFoundError, NotADirectoryError):
                os.close(os.open(base / name / _FILE, os.O_RDONLY | os.O_NONBLOCK))
    except PermissionError as error:
        problem = state_file.unreadable(base, error)
        raise Refused(f"not done: {problem}", advice=problem.advice) from None
    except OSError:
        pass  # `load` reports any other error, if it concerns this cluster's state


def _addresses(members: Sequence[Member]) -> dict[int, str]:
    return {member.id: member.address for member in members}


def why_start_over(earlier: RunState, named: list[str], members: Sequence[Member]) -> str:
    """Why a run for the `named` nodes would start over; "" if it would continue the `earlier` one.

    `early_undrain` is the time at which the user undrained a node that had not restarted yet, or None.
    """
    if abs(time() - earlier.updated) >= _MAX_STATE_AGE_SECONDS:
        return "is too old"
    if earlier.named != named:
        return "was for other nodes"
    if earlier.is_given_up:
        return "was given up"
    # An older dqshell's `undrain` does not set `is_given_up`, but its time is recorded (see drain_records.py).
    in_turn = [one for one in members if earlier.turn is not None and one.address == earlier.turn.address]
    if any((early_undrain(one, members) or 0.0) > earlier.updated + 1 for one in in_turn):  # `updated` is rounded down
        return "was given up"
    return ""


def _folder(members: Sequence[Member]) -> Path:
    """The folder of an unfinished run on this cluster; otherwise a new name."""
    if state := readable(members):
        return state.path.parent
    return Path(directories.state(), "rolling", digest(_addresses(members)))


def _read(path: Path) -> RunState | None:
    try:
        return state_file.load(path, partial(_parse, path))
    except OSError, state_file.DamagedState:
        return None


def _parse(path: Path, facts: Any) -> RunState:
    if facts["version"] != _FORMAT_VERSION:
        raise state_file.DamagedState
    return RunState(
        path,
        members={int(id): str(address) for id, address in facts["members"].items()},
        named=list(map(str, facts["named"])),
        command=facts.get("command"),  # the files of earlier dqshell versions lack this key, and the next four
        words=None if facts.get("words") is None else list(map(str, facts["words"])),
        has_agent=bool(facts.get("has_agent")),
        has_ready=bool(facts.get("has_ready")),
        is_given_up=bool(facts.get("is_given_up")),
        order=list(map(str, facts["order"])),
        restarted=list(map(str, facts["restarted"])),
        turn=_parse_turn(facts["turn"]),
        leader=str(facts["leader"]),
        former_leaders=set(map(str, facts["former_leaders"])),
        updated=float(int(facts["updated"])),  # int() refuses infinity and NaN
    )


def _parse_turn(facts: Any) -> Turn | None:
    if facts is None:
        return None
    return Turn(
        address=str(facts["address"]),
        marker=int(facts["marker"]),
        phase=TurnPhase(facts["phase"]),
        command=str(facts["command"]),
        started=float(int(facts["started"])),
        process=str(facts["process"]),
        command_exit=None if facts["command_exit"] is None else int(facts["command_exit"]),
        has_failed=bool(facts["has_failed"]),
        counts=bool(facts["counts"]),
    )
