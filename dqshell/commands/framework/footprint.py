"""Declare what each command may do to a cluster, beyond reading.

The help shows it, and so does docs/reference/footprint.md, which also has the exceptions that depend on the database.
tests/backups/test_footprint.py records the requests of every command, and fails on any that is not declared here.
"""

from __future__ import annotations

from enum import Enum

from ...wording import listed


class Action(Enum):
    LOCK = "take the write lock"
    WRITE = "write"
    CREATE = "create a database"
    WEIGHT = "change a weight"
    ROLE = "change a role"  # or add or remove a member
    LEADERSHIP = "move the leadership"
    COPY = "make a node copy a database"


_WRITING = {Action.LOCK, Action.WRITE}
_HANDING_OVER = {Action.LOCK, Action.LEADERSHIP}  # the lock lets a running write end first
_CATCHING_UP = {*_WRITING, Action.COPY}  # see cluster/readiness/catch_up.py
_TAKING_A_VOTE = {*_HANDING_OVER, Action.ROLE, Action.WRITE}  # a test write, if the voter is stopped
_DRAINING = {*_TAKING_A_VOTE, Action.WEIGHT}

# A command that is missing here only reads. An entry with an option holds instead of the command's own. With --dry-run,
# a command only reads, unless it has an entry for that.
FOOTPRINTS: dict[str, set[Action]] = {
    "backup": {Action.COPY},
    "dump": {Action.COPY},
    "export": {Action.COPY},
    "compare": _CATCHING_UP,
    "restore --dry-run": {Action.LOCK, Action.CREATE, Action.COPY},
    "health --write": _WRITING,
    "settle": _WRITING,
    "sessions --expire": _WRITING,
    "sessions --remove": _WRITING,
    "kube delete": _WRITING,
    "kube undelete": _WRITING,
    "kube restore": _WRITING,
    "import": {*_WRITING, Action.CREATE},
    "restore": {*_WRITING, Action.CREATE, Action.COPY},
    "sql": {*_WRITING, Action.CREATE, Action.COPY},
    "weight": {Action.WEIGHT},
    "add": {Action.ROLE},
    "transfer": _HANDING_OVER,
    "health --prove": _HANDING_OVER,
    "assign": _TAKING_A_VOTE,
    "remove": _TAKING_A_VOTE,
    "drain": _DRAINING,
    "undrain": _DRAINING | _CATCHING_UP,
    "rolling-restart": _DRAINING | _CATCHING_UP,
}


def in_words(command: str) -> str:
    """The paragraph for a command's help; "" if it only reads."""
    sentences = []
    for use, actions in sorted(FOOTPRINTS.items()):
        name, _, option = use.partition(" --")
        if name == command:
            subject = f"With --{option}, it" if option else "It"
            sentences.append(f"{subject} may {listed([action.value for action in Action if action in actions])}.")
    return " ".join(sentences)
