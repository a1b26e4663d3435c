"""Open a database without a cluster: from the data of one node, as it is or was, or as an SQLite file.

This serves `dqshell --directory DIR DATABASE`, which works even if the cluster is down. The database is rebuilt from
the directory's snapshot and log; with --at, only up to that entry or time. A `FileNode` then answers the SQL in place
of a real node, so the usual session and interpreter work on it.

A script may also change the newest data of a stopped node:

    dqshell --directory /var/lib/app/data shop "DELETE FROM jobs WHERE id = 7"

Afterwards, `OfflineDatabase.write_changes` shows the changed rows, asks, and appends them to the node's log as one
transaction. If the cluster still runs on other machines, that needs --unsafe, unless the directory is a copy. An SQLite
file, an archive, an earlier state, and the directory of a running node are read-only.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from time import localtime, strftime

from ...commands.data.arguments import only_database
from ...commands.framework.call import Call
from ...commands.framework.dot_command import DotCommandSpec, Shell
from ...commands.framework.options import is_to_be_run
from ...commands.prompt.dot_catalog import COMMANDS, ClusterCommand
from ...commands.sql.feeding import console_for, feed, interpreter_for, opens_prompt
from ...errors import ConfigurationError, InterfaceError, Refused
from ...errors.facts import ExitCode
from ...node_data.places.data_owner import application_of, is_of_this_machine, why_running
from ...node_data.places.data_places import find_data
from ...node_data.places.packed import PackedFolder
from ...node_data.replay.opened import FileNode, open_file, open_moment, session_on
from ...node_data.replay.timed_log import Log, open_newest
from ...node_data.sqlite_files.compressed import check_head, is_sqlite_file
from ...node_data.sqlite_files.unknown_schema import cannot_read
from ...output.console import Console
from ...output.remaining_steps import step_lines
from ...shell_command import shell_command
from ...system.atomic_file import explained
from ...system.next_step import NextStep
from ...wording import listed
from ..history.change_lines import lines_of
from ..history.selection import during, entry_of
from ..recovery.commands.ways_to_members import ways_to_members
from ..recovery.node_directory import NodeDirectory
from ..recovery.other_members import ask_members
from .log_writer import OfflineTransaction
lazy from ..diff.commands.dry_run import rehearsal_on_file

_MAX_SHOWN_ROWS = 20  # changed rows that are listed before the question
_SHRUNK = "dqlite before 1.18.2 (except 1.17.3 and 1.17.4) never makes a snapshot of a database that has become smaller"


class _NeedsCluster(DotCommandSpec):
    """Takes the place of a dot-command that makes no sense on files, such as .nodes or .use, and refuses to run."""

    text = "Needs a running cluster."

    def __init__(self, command: DotCommandSpec) -> None:
        super().__init__(command.name, command.group, lambda *_: None, short=command.short, offline=True)

    def run(self, shell: Shell, words: Sequence[str]) -> bool:
        raise InterfaceError(
            f".{self.name} needs a running cluster, and this database was opened from files",
            advice="To work on the cluster, start another dqshell.",
        )


def _for_files(name: str, command: DotCommandSpec) -> DotCommandSpec:
    """The command itself if it works on a database from files, or else one that refuses."""
    if isinstance(command, ClusterCommand) or name in ("cluster", "connect", "restore", "use"):
        return _NeedsCluster(command)
    return command


OFFLINE_COMMANDS = {name: _for_files(name, command) for name, command in COMMANDS.items()}


def run_on_files(call: Call, words: Sequence[str]) -> int:
    """Run SQL on files instead of a cluster, and return the exit code.

    `data.node` stands in for a node, and `data.readonly` is the reason why the files cannot be changed, if there is
    one. Changes are written to the files only at the end, and only if the whole input has succeeded. Only a script
    may change them, so the prompt is read-only.
    """
    values = call.values
    values["servers"] = values["servers"] or "none"  # a placeholder, so that `call.chosen` offers no known cluster
    if words and words[0] and not is_to_be_run(words[0]):
        database, statements = words[0], words[1:]
    else:
        database, statements = call.database or "", words
    path = values["directory"] or database
    if values["at"] is not None and values["directory"] is None:
        path = call.data_directories()[0]
    call.console = output = console_for(call, statements)
    output.prompt_color = call.chosen.text("prompt_color") or "none"
    with open_offline(output, path, database, values["at"]) as data:
        if values["dry_run"]:
            return feed(rehearsal_on_file(call, statements, data.node, data.database or "file"), call, statements)
        readonly = bool(data.readonly) or opens_prompt(call, statements) or call.readonly
        with session_on(data.node, data.database or os.path.basename(path), output, readonly=readonly) as session:
            output.attend(session)
            interpreter = interpreter_for(call, statements, session, OFFLINE_COMMANDS)
            interpreter.is_on_files = True
            code = feed(interpreter, call, statements)
        if code == ExitCode.OK:
            data.write_changes(output, values["cluster"], unsafe=values["unsafe"])
            if data.is_damaged and not data.node.has_changed():  # a written change must not seem to have failed
                code = ExitCode.FAILED
        elif code == ExitCode.REFUSED and data.readonly:
            output.notice(f"the session is read-only, because {data.readonly}")
        elif data.node.has_changed():
            output.caveat(f"nothing was written to {path}")
    return code


@contextmanager
def open_offline(console: Console, path: str, database: str, at: str | None) -> Iterator[OfflineDatabase]:
    """Open a database from a data directory or an SQLite file. Raises Error.

    With `at`, which is an entry of the log or a time, the database is opened as it was then. If the path has only one
    database, `database` may be empty.

    The path may hold several data directories (`places`), of which the newest log is used. `address` is only the name
    under which the `FileNode` appears to the session.
    """
    check_head(path, path)
    if is_sqlite_file(path):
        if at is not None:
            raise ConfigurationError(f"--at needs a node's data directory, and {path} is an SQLite file")
        with open_file(path, "file") as node:
            readonly = f"{path} is an SQLite file, which dqshell only reads"
            yield OfflineDatabase(node, database, None, readonly, _report_damage(console, node))
        return
    with ExitStack() as stack:
        places = stack.enter_context(find_data([path]))
        if at is not None:
            places = during(places, at, at)
        console.progress(f"reading {path}")
        log = stack.enter_context(open_newest(places))
        database = database or only_database(log)
        if at is None:
            index = log.last
            address = os.path.basename(log.place.shown.rstrip("/"))
        else:
            index = entry_of(log, database, at)
            address = f"entry-{index}"
        node = stack.enter_context(open_moment(log, database, index, address))
        if at is None:
            node.lacks = log.lacks(database)
        is_damaged = _report_damage(console, node)
        for notice in log.left_out():
            console.caveat(notice)
        if at is None:
            readonly = _why_unchangeable(log, node)
        else:
            _report_moment(console, log, database, index)
            readonly = "--at shows an earlier state, which is read-only"
        yield OfflineDatabase(node, database, log, readonly, is_damaged)


def _report_damage(console: Console, node: FileNode) -> bool:
    """Check the database, and tell the user what it lacks. Returns whether it is damaged."""
    damage = node.damage(console.progress)
    console.progress("")
    if damage:
        console.warning(f"{damage}. If you can, use the data of another node, or another backup")
    if node.unknown:
        console.caveat(f"left out: {cannot_read(node.unknown)}")  # objects whose definitions this SQLite cannot read
    return bool(damage)


def _report_moment(console: Console, log: Log, database: str, index: int) -> None:
    """Tell the user which entry of the log the database is shown after."""
    when = strftime("%Y-%m-%d %H:%M:%S", localtime(log.bounds(index)[1]))
    console.notice(f"showing {database} as it was after entry {index}, which was written no later than {when}")


def _why_unchangeable(log: Log, node: FileNode) -> str:
    """Why nothing can be added to this log; "" if it can.

    A `PackedFolder` is an archive that `dqshell archive` has made. A place without a `path` is inside a tar file.
    `node.unknown` has the objects whose definitions this machine's SQLite cannot read.
    """
    if isinstance(log.files, PackedFolder):
        recover = shell_command("dqshell", "recover", "COPY")
        return f"{log.place.shown} is an archive. To get a node's data directory, copy the archive and run `{recover}`"
    if not log.place.path:
        return f"{log.place.shown} is in an archive"
    if reason := why_running(log.place.path, addresses=()):  # `OfflineTransaction.write` also checks the addresses
        return f"the node runs: {reason}"
    if node.unknown:  # a change would skip these triggers and indexes
        return f"{cannot_read(node.unknown)}. To change the data, try a machine with a newer SQLite"
    return ""


@dataclass
class OfflineDatabase:
    """An open database, which `node` answers for."""

    node: FileNode
    database: str
    log: Log | None  # None for an SQLite file
    readonly: str  # why it cannot be changed, or ""
    is_damaged: bool  # then what is read from it must not pass for a success

    def write_changes(self, console: Console, cluster: str | None, *, unsafe: bool) -> None:
        """If the database was changed, add that to the node's log as a transaction. Show it and ask first.

        `cluster`: its name, if the user gave one. Raises Refused, and otherwise as OfflineTransaction.write does.
        """
        log = self.log
        if log is None or self.readonly or not self.node.has_changed():
            return
        transaction = OfflineTransaction(log, self.database, self.node.file)
        if not transaction.pages:
            return
        directory = log.place.shown
        rows = lines_of(transaction.changes())
        for line in rows[:_MAX_SHOWN_ROWS]:
            console.notice(line)
        if len(rows) > _MAX_SHOWN_ROWS:
            console.notice(f"and {len(rows) - _MAX_SHOWN_ROWS} more rows")
        if not rows:
            console.notice(f"no row is changed, but {len(transaction.pages)} pages of the database are rewritten")
        if transaction.shrinks and not unsafe:
            raise Refused(f"not done: {_SHRUNK}", advice="If no node is that old, use --unsafe.")
        inspect = shell_command("dqshell", "inspect", "DIR...")
        console.caveat(
            f"if other nodes have newer changes than this directory, those changes will be lost. `{inspect}` shows "
            "which node's directory has the newest data"
        )
        console.confirm(f"This will write your changes to the log in {directory}")
        backup, voters = transaction.write(log.place, partial(_ask_the_others, console, cluster, unsafe))
        for line in step_lines(f"written: {directory}", _restart_steps(directory, voters), console):
            console.line(line)
        console.notice(f"the previous contents of the directory are kept in {backup}")


def _ask_the_others(console: Console, cluster: str | None, unsafe: bool, home: NodeDirectory) -> None:
    """Raise Refused if the cluster runs on other machines. The changed log could replace their newer data.

    With --unsafe, this is only a warning. The same holds if no member has an address of this machine, because the
    directory is then a copy. `home` is the directory that is about to be changed.

    If the answers give no reason to refuse, the user is still told of each member that is not known to be stopped.
    """
    members = home.directory.members
    application = application_of(home.owner, home.directory, home.shown, cluster)
    console.progress("asking the other members")
    with explained("ask", "the other members"):
        ways = ways_to_members(home.path, application, cluster, console.environment.variables)
        answers = ask_members(members, ways)
    if problem := answers.objection(members):
        is_copy = not any(is_of_this_machine(member.address) for member in members)
        if not (is_copy or unsafe):
            raise Refused(
                f"not done: {problem}",
                advice="Run the SQL on the cluster, or stop the nodes on all machines. If this directory is only a "
                "copy, from which no node runs, use --unsafe.",
            )
        console.warning(
            f"{problem}. The SQL changes only this directory, and not that cluster. Never start a node with this data "
            "where it can reach that cluster. If you want to start one, follow the steps below in a separate network"
        )
    elif unknown := [*answers.answering, *answers.listening, *answers.unreached]:
        console.caveat(
            f"{listed(unknown)} may still be running. Make sure that all other members are stopped before you start "
            "this node"
        )


def _restart_steps(directory: str, voters: int) -> list[NextStep]:
    """How to start the nodes: first this one, with just enough other voters for a majority.

    If a majority of the others started earlier, they would elect a leader that lacks the change.
    """
    if voters < 2:
        return [NextStep(f"Start the node that uses {directory}")]
    others = "any one other voter" if voters < 4 else f"any {voters // 2} other voters"
    steps = [NextStep(f"First start the node that uses {directory}, and {others}. Wait until one of them leads")]
    if voters > 2:
        steps.append(NextStep("Start the other nodes"))
    return steps
