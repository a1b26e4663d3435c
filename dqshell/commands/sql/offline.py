"""Open a database without a cluster: from the data of one node, as it is or was, or as an SQLite file."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from time import localtime, strftime

from ...datadir.data_owner import why_running
from ...datadir.data_places import find_data
from ...datadir.packed import PackedFolder
from ...errors import ConfigurationError, InterfaceError, Refused
from ...output.console import Console
from ...past.lines import lines_of
from ...past.log import Log, open_newest
from ...past.log_writer import Amendment
from ...past.opened import FileNode, is_sqlite_file, open_file, open_moment
from ...past.selection import ESTIMATE, during, entry_of
from ..framework.dot_command import DotCommandSpec, Shell
from ..prompt.catalog import COMMANDS, ClusterCommand

_SHOWN = 20  # changed rows
_SHRUNK = "dqlite before 1.18.2 (except 1.17.3) never makes a snapshot of a database that has become smaller"


class _NeedsCluster(DotCommandSpec):
    """Stands for a command that would take the file for a healthy cluster, or for any other database."""

    text = "Needs a running cluster."

    def __init__(self, command: DotCommandSpec) -> None:
        super().__init__(command.name, command.group, lambda *_: None, offline=True)

    def run(self, shell: Shell, words: Sequence[str]) -> bool:
        raise InterfaceError(
            f".{self.name} needs a running cluster, and this database was opened from files",
            advice="Start another dqshell for that.",
        )


OFFLINE_COMMANDS = {
    name: _NeedsCluster(one)
    if isinstance(one, ClusterCommand) or name in ("cluster", "connect", "restore", "use")
    else one
    for name, one in COMMANDS.items()
}


@contextmanager
def open_offline(console: Console, path: str, database: str, at: str | None) -> Iterator[Offline]:
    """Open a database. `path`: a data directory, or an SQLite file. `at`: an entry or a time. Raises Error."""
    if is_sqlite_file(path):
        if at is not None:
            raise ConfigurationError(f"--at needs a node's data directory, and {path} is an SQLite file")
        with open_file(path, "file") as node:
            yield Offline(node, database, None, f"{path} is an SQLite file: use sqlite3 for changes")
        return
    if not database:
        raise ConfigurationError("no database given", advice="Put its name before the SQL.")
    with ExitStack() as stack:
        places = stack.enter_context(find_data([path]))
        if at is not None:
            places = during(places, at, at)
        console.progress(f"reading {path}")
        log = stack.enter_context(open_newest(places))
        index = log.last if at is None else entry_of(log, at)
        name = os.path.basename(log.place.shown.rstrip("/"))
        address = name if at is None else f"entry-{index}"
        node = stack.enter_context(open_moment(log, database, index, address))
        console.progress("")
        for notice in log.left_out():
            console.notice(notice)
        if log.loss:
            console.notice(f"lost because of damage: {log.loss.described(database)}")
        readonly = ""
        if at is not None:
            when = strftime("%Y-%m-%d %H:%M:%S", localtime(log.bounds(index)[1]))
            console.notice(f"{database} as it was after entry {index}, written by {when}")
            if not at.isdecimal():
                console.notice(ESTIMATE)
            readonly = "the past cannot be changed"
        elif isinstance(log.files, PackedFolder):
            readonly = f"{log.place.shown} is an archive; `dqshell recover` makes a node's data of a copy"
        elif not log.place.path:
            readonly = f"{log.place.shown} is in an archive"
        elif why := why_running(log.place.path, ()):
            readonly = f"the node runs: {why}"
        yield Offline(node, database, log, readonly)


@dataclass
class Offline:
    """An open database, which `node` answers for."""

    node: FileNode
    database: str
    log: Log | None  # None for an SQLite file
    readonly: str  # why it cannot be changed, or ""

    def write_changes(self, console: Console, *, may_shrink: bool = False) -> None:
        """If the database was changed, add that to the node's log as a transaction. Show it and ask first. Raises
        Refused, and otherwise as Amendment.write does."""
        log = self.log
        if log is None or self.readonly or not self.node.has_changed():
            return
        amendment = Amendment(log, self.database, self.node.file)
        if not amendment.pages:
            return
        shown = log.place.shown
        rows = lines_of(amendment.changes())
        for line in rows[:_SHOWN]:
            console.notice(line)
        if rows[_SHOWN:]:
            console.notice(f"and {len(rows) - _SHOWN} more rows")
        if not rows:
            console.notice(f"no row changes, but {len(amendment.pages)} pages do")
        if amendment.shrinks and not may_shrink:
            raise Refused(f"not done: {_SHRUNK}", advice="If no node is that old, use --unsafe.")
        console.notice("what only other nodes have will be lost; `dqshell inspect DIR...` finds the newest data")
        console.confirm(f"Add this to the log in {shown}")
        before, voters = amendment.write(log.place)
        show_steps(console, f"written: {shown}", _steps(shown, voters))
        console.notice(f"the directory as it was before: {before}")


def _steps(shown: str, voters: int) -> list[str]:
    """How to start the nodes. A majority of the others, if it starts earlier, elects a leader without the change."""
    if voters < 2:
        return [f"Start the node of {shown}."]
    others = "one other voter" if voters < 4 else f"{voters // 2} other voters"
    steps = [f"Start the node of {shown} and {others} first. Wait until one of them leads."]
    if voters > 2:
        steps.append("Start the other nodes.")
    return steps


def show_steps(console: Console, done: str, steps: Sequence[str]) -> None:
    """Say what was done, and what the user has to do next."""
    console.line(f"{done}; now do this:")
    for number, step in enumerate(steps, 1):
        console.line(f"{number}. {step}")
