"""Print the SQL that undoes transactions, for `history --undo 5120..5123`.

The numbers are those of entries in a node's log, each of which is one transaction. tools/history/undo/ reads the old
and new values of their rows, and writes a script that brings the old ones back: an INSERT for a deleted row, for
example. Nothing is run here. The user reads the script, and then runs it on the cluster.
"""

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace

from ....applications import by_name
from ....applications.kine_dangers import UNDOES, is_kine
from ....commands.framework.call import Call
from ....commands.framework.result import CommandResult
from ....errors import Refused
from ....node_data.places.data_places import find_data
from ....node_data.places.packed import PackedFolder
from ....node_data.replay.timed_log import open_newest
from ....output.console import Console
from ....shell_command import shell_command
from ....sql.script import FAILED_UNDO
from ..change_lines import masked
from ..changes import UPDATE, Change
from ..selection import application_of, during, is_noise
from ..undo.net_changes import Span, UndoneChanges, read_undone
from ..undo.rehearsal import partial_undo, whole_undo


def read_span(text: str) -> Span:
    """The first and the last entry of "5120" or "5120..5123". Raises ValueError."""
    match = re.fullmatch(r"\s*([0-9]{1,19})(?:\s*\.\.\s*([0-9]{1,19}))?\s*", text)
    if match:
        first, last = sorted([int(match[1]), int(match[2] or match[1])])
        if first > 0:  # entries are counted from 1
            return first, last
    raise ValueError("an entry such as 5120, or a range such as 5120..5123")


@contextmanager
def failing_its_reader(call: Call) -> Iterator[None]:
    """If the block fails, print SQL that fails, too. The exit code of a pipeline is that of its last command."""
    try:
        yield
    except BaseException:
        if not (call.has_format or call.console.on_terminal):
            with suppress(OSError):
                call.console.line(f"{FAILED_UNDO};")
        raise


def print_undo(
    call: Call, directory: str, database: str | None, spans: Sequence[Span], *, partial: bool, hides_secrets: bool
) -> None:
    """Print the whole script, or none of it. Raises Error.

    `_refuse_kine` refuses changes of Kubernetes' table.
    """
    console = call.console
    first, last = min(span[0] for span in spans), max(span[1] for span in spans)
    console.progress(f"reading {directory}")
    with (
        failing_its_reader(call),
        find_data([directory]) as places,
        open_newest(during(places, str(first), str(last)), is_lazy=True) as log,
    ):
        for notice in log.left_out():
            console.caveat(notice)
        undone = read_undone(log, spans, database, is_noise)
        changes = [Change(row.table, UPDATE, row.key, row.before, row.after) for row in undone.rows]
        _refuse_kine(changes)
        application = application_of(undone.tables) or by_name(call.application)
        # The script cannot be masked like a list, because the masks would get into the data.
        must_hide = hides_secrets and console.on_terminal
        if must_hide and application and any(masked(change, application) is not change for change in changes):
            raise Refused(
                "the SQL contains secrets, so dqshell does not print it on a terminal",
                advice="Send the output to a pipe or a file, or use --show-secrets.",
            )
        if partial:
            lines = partial_undo(log, undone)
        else:
            lines = whole_undo(log, undone, lambda *options: _command(undone.database, spans, options))
        # `runs` splits an archive's segments at its gaps. If the last run begins after what was read, a gap follows.
        has_gap = isinstance(log.files, PackedFolder) and log.files.runs()[-1][0].first > log.last
        if log.loss or has_gap:
            console.warning(
                "later entries of the log are damaged or missing, so this undo may change the wrong row. If a row "
                "was deleted later, and a new row got the same key and values, the SQL mistakes the new row for the "
                "old one. If you can, generate the SQL from the directory of another node"
            )
    console.progress("")
    script = "".join(f"{line}\n" for line in lines) if call.has_format else ""  # it can be large
    call.show(CommandResult([{"database": undone.database, "sql": script}], [], lines))
    if undone.left_out:
        console.notice(
            f"the SQL skips {undone.left_out} of these entries. The skipped entries need no undo, because they have "
            "only heartbeat updates, which record that a member is alive"
        )
    _warn_of_restart(console, undone, directory)


def _warn_of_restart(console: Console, undone: UndoneChanges, directory: str) -> None:
    """Warn if the application keeps one of these tables in memory, and so must be restarted after the undo."""
    application = application_of(undone.tables)
    if application is None or not any(map(application.caches, {row.table for row in undone.rows})):
        return
    # The folder that holds the data directory tells how the application is installed, and so how it is restarted.
    home = next((home for home in application.directories if f"{home}/" in os.path.realpath(directory)), "")
    restart = replace(application, home=home).how_to_restart_all()
    console.warning(f"{application.title} {application.in_memory}. Right after you have run this SQL, {restart}")


def _command(database: str, spans: Sequence[Span], options: Sequence[str]) -> str:
    """The command that prints the undo of these entries."""
    words = []
    for first, last in spans:
        words += ["--undo", str(first) if first == last else f"{first}..{last}"]
    return shell_command("dqshell", "history", *words, *options, "--", database)


def _refuse_kine(changes: Iterable[Change]) -> None:
    """Raise Refused if one of these changes is of Kubernetes' table."""
    if any(is_kine(change.table, change.after or change.before or ()) for change in changes):
        raise Refused(f"--undo is refused: {UNDOES.what}", advice=UNDOES.advice)
