"""Choose how to check that a node has caught up after its maintenance, and say so if that is impossible.

`undrain` and the rolling restart make a test write, and wait until the node has it (see readiness/catch_up.py). The
write shows in the node's log, which can be read only on its machine. It also shows in the copy of the database that the
node sends on request, but from dqlite 1.18.3 on, that request may crash a node that lags. So there may be no way:

    check = choose_check(address, "shop", directory, target, listener)
    if check is None:
        listener.notice(not_checked([node], "shop"))
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from ...driver import VOTER, Listener
from ...driver.routing.advice.absent import health_elsewhere
from ...errors import Abandoned, Error, Interrupted
from ...errors.classes import reason_of
from ...shell_command import shell_command
from ...wording import listed, plural
from ..readiness.catch_up import (
    has_stored_test_write,
    may_crash_on_copy,
    not_caught_up,
    wait_until_caught_up,
    why_unsafe,
)
from ..status.quorum import Member
from ..status.target import Target

_NOT_IN_LOG = "its log does not have the test write yet"


@dataclass(frozen=True)
class CatchUpCheck:
    """A test write in `database`, and where to look for it.

    directory    the node's data directory, to read its log; "" to ask the node for a copy
    is_required  True if the node can safely send a copy. Then the check is possible on any machine, and a node that
                 fails it stays drained. If False, the check is possible only on the node's machine. A failure is then
                 only a warning, so that the exit code does not depend on where the command runs
    """

    address: str
    database: str
    directory: str
    is_required: bool

    def run(self, target: Target, listener: Listener) -> bool | None:
        """Make the test write, and wait for it on the node.

        A required check returns True, or raises. It fails if no test write is possible, so it waits for the write lock
        for longer than the busy timeout.

        A check that is not required returns True if the node has caught up, False if the write has not arrived in time,
        and None if the check could not be made. It warns in the last two cases.
        """
        if not self.is_required:
            return self._run_with_warnings(target, listener)
        if self.directory:
            with suppress(OSError):  # if the log cannot be read, the node is asked for a copy below
                if has_stored_test_write(
                    self.address, self.database, self.directory, target, listener, waits_for_lock=True
                ):
                    return True
                raise not_caught_up(self.address, target, _NOT_IN_LOG)
        wait_until_caught_up(self.address, self.database, target, listener)
        return True

    def _run_with_warnings(self, target: Target, listener: Listener) -> bool | None:
        try:
            if has_stored_test_write(self.address, self.database, self.directory, target, listener):
                return True
        except (Interrupted, Abandoned):
            raise
        except Error as error:
            listener.warning(f"not checked: whether {self.address} has caught up, because {error.message}")
            return None
        except OSError as error:
            listener.warning(
                f"not checked: whether {self.address} has caught up, because dqshell cannot read {self.directory}: "
                f"{reason_of(error)}"
            )
            return None
        again = shell_command("dqshell", "health", "--write", "--directory", self.directory, "--", self.database)
        listener.warning(
            f"{not_caught_up(self.address, target, _NOT_IN_LOG).message}. Take no other node down until "
            f"{self.address} has caught up. To check again, run:\n  {again}"
        )
        return False


def choose_check(
    address: str, database: str, directory: str, target: Target, listener: Listener
) -> CatchUpCheck | None:
    """Return the check for this node; None if neither its log nor a copy can be used. Raises DatabaseError.

    `directory` is the node's data directory, or "". `danger` says why a copy might crash the node, and is "" if a copy
    is safe.
    """
    danger = why_unsafe(address, database, target, listener)
    if danger and not directory:
        listener.detail(f"dqshell cannot check whether {address} has caught up without reading its log: {danger}")
        return None
    return CatchUpCheck(address, database, directory, is_required=not danger)


def needs_only_database(address: str, directory: str, target: Target) -> bool:
    """Whether a check is certainly possible once the name of some database is known.

    That is the case if the node's `directory` is given, or if no copy can crash its release.
    """
    return bool(directory) or not may_crash_on_copy(address, target)


def not_checked(nodes: Sequence[Member], database: str) -> str:
    """The notice about nodes that may lag, with the command that finds out. `database`: the application's, or ""."""
    text = f"whether {listed([node.address for node in nodes])} {plural(len(nodes), 'has', 'have')} caught up"
    if database:
        text += f", because {plural(len(nodes), 'its log', 'their logs')} cannot be read from here"
    return f"not checked: {text}. {how_to_check(nodes, database)}"


def how_to_check(nodes: Sequence[Member], database: str, *, says_what: bool = False) -> str:
    """The commands with which the user can check these nodes. `--prove` checks only voters, by making them lead.

    `says_what`: no earlier sentence has said what is to be checked.
    """
    voters, stand_by = "all voters", "a stand-by"
    if says_what:
        voters, stand_by = "that all voters have caught up", "that a stand-by has caught up"
    steps = []
    if any(node.role == VOTER for node in nodes):
        steps.append(f"To check {voters}, run:\n  {shell_command('dqshell', 'health', '--prove')}")
    if any(node.role != VOTER for node in nodes):
        command = f"{health_elsewhere()} --write {shlex.quote(database or 'DATABASE')}"
        if len(nodes) == 1 and not says_what:
            stand_by = "this stand-by"
        steps.append(f"To check {stand_by}, run this on its machine:\n  {command}")
    return "\n".join(steps)
