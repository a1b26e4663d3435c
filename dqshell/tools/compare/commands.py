"""The command `compare`, which checks whether all nodes hold the same data.

It compares each running node with the leader, or with --directory the files of stopped nodes. comparison.py and
stopped_nodes.py do the work, and yield a ComparisonResult for each node and database. This module prints the results,
and gives advice. In a result, `other` is the reference that the node was compared with, and `changes` has the rows that
differ.
"""

from collections.abc import Iterator, Sequence
from contextlib import closing
from functools import partial
from itertools import chain

import click

from ...cluster.status.lookup import connect_to_leader
from ...commands.data.node_to_copy import check_one_cluster
from ...commands.framework.call import Call
from ...commands.framework.options import show_options, yes_option
from ...commands.framework.parsing import DIRECTORY, Command, ValueKind
from ...driver.quirks.shrinking import PADDING
from ...errors import InterfaceError
from ...errors.facts import ExitCode
from ...node_data.copying.dump import CopyOptions, NeedsPadding
from ...node_data.places.data_places import find_data
from ...node_data.replay.timed_log import caveats_about
from ...shell_command import shell_command
from ...wording import counted
from ..history.change_lines import lines_of
from .comparison import NodeComparison
from .results import BEHIND, DIFFERS, SAME, UNKNOWN, ComparisonResult
from .stopped_nodes import compare_directories

_MAX_SHOWN_ROWS_PER_NODE = 10


@click.command(cls=Command)
@click.argument("database", type=ValueKind("DATABASE"), required=False)
@click.option(
    "--directory",
    type=DIRECTORY,
    multiple=True,
    help="compare the data directories of stopped nodes. Repeat this option for each node, or name a folder that "
    "contains their directories",
)
@yes_option
@show_options
def compare(
    call: Call, database: str | None = None, *, directory: list[str], format: str | None, quiet: bool
) -> ExitCode:
    """Check that all nodes hold the same data, by comparing each page of a node's database with the leader's page.

    Without DATABASE, dqshell compares the configured database, and all others whose names it knows. The exit code is 6
    if a node differs, and 1 if a node could not be compared.

    Examples:
      dqshell compare library
      dqshell compare -f json | jq -r '.[] | select(.state == "differs") | .node'
      dqshell compare --directory node1 --directory node2 --directory node3

    If a node differs, dqshell lists the first rows that differ, with the values of both the node and the leader.

    With --directory, dqshell compares two directories at the last entry that both have. A directory that only lacks
    later entries counts as the same. A notice then says how many entries it lacks. If damage has destroyed
    entries, the exit code is 1.

    Only nodes can be compared. To compare a backup with a database, print both as SQL with .dump, and use diff.

    Other clients may keep writing during the comparison. A node that lags behind gets --wait seconds to catch up. If a
    node does not catch up in that time, or does not answer, it is not compared.

    A node may seem to differ only because it lags behind. So before dqshell reports a difference, it makes a test
    write, and checks that the node applies that write.

    With --readonly, dqshell makes no test write. Only the writes of other clients can then show that a node is up to
    date. If nobody writes, dqshell cannot tell a difference from a lag, and exits with 1.

    From dqlite 1.18.3 on, a node can crash when it copies a database of less than 4 MB that may have shrunk. dqshell
    then asks whether it may add 4.2 MB of free pages, which ends that danger. In a script, give --yes.

    Compare a large database at a quiet time, because a node serves no other client while it makes a copy of the
    database in its memory. dqshell asks the nodes for their copies one after another. It asks the leader once for each
    other node, and more often if something seems to differ.
    """
    console = call.console
    with find_data(directory) as places:  # empty without --directory
        if len(places) == 1:
            raise InterfaceError(
                f"{directory[0]} is the data of one node, and a comparison needs at least two",
                advice="Add another node's data with a second --directory.",
            )
        for caveat in chain.from_iterable(map(caveats_about, places)):
            console.caveat(caveat)
        if places:
            comparisons = compare_directories(places, database, console.progress)
        else:
            comparisons = _compare_nodes(call, database)
        results = []
        for result in comparisons:
            results.append(result)
            is_worth_a_line = not quiet or result.state != SAME
            if format is None and is_worth_a_line:
                verdict, *rows = _lines(result)
                console.paragraph(verdict)
                for row in rows:
                    console.line(row)
                console.shown()
    console.progress("")  # erase the progress line, because with --quiet no other output may replace it
    _tell_of_left_out(call, results)
    if format is not None:
        columns = ("database", "node", "compared_with", "state", "pages", "places", "rows", "problem")
        console.show(columns, [_row(result) for result in results])
    states = {result.state for result in results}
    if DIFFERS in states:
        console.notice(_advice(results, bool(directory)))
        return ExitCode.NOT_HEALTHY
    if states & {BEHIND, UNKNOWN}:
        return ExitCode.FAILED
    return ExitCode.OK


def _tell_of_left_out(call: Call, results: Sequence[ComparisonResult]) -> None:
    """Print each notice about entries that were not compared, once for all databases."""
    for left_out in dict.fromkeys(result.left_out for result in results if result.left_out):
        call.console.notice(left_out)


def _compare_nodes(call: Call, database: str | None) -> Iterator[ComparisonResult]:
    """Compare a database, or all known ones, on all nodes, one after another, with the leader. Raises Error.

    A name that the user has typed `is_asked_for`. `may_lock=False` says that a copy of the leader alone is of no use
    here, and so is not worth taking the write lock for.
    """
    console, target = call.console, call.target
    leader = partial(connect_to_leader, console, target)
    with leader() as connection:
        check_one_cluster(connection, target)
        databases = [database] if database else call.known_databases().names(connection.cluster())
    if not databases:
        command = shell_command("dqshell", "compare", "DATABASE")
        raise InterfaceError("name the database", advice=f"Run:\n  {command}\n{call.which_databases()}")
    known = call.known_databases(is_asked_for=bool(database))
    options = CopyOptions(console, call.readonly, known, may_lock=False, cluster=target)
    for name in databases:
        with closing(NodeComparison(target, name, leader, console.progress, options)) as comparison:
            others = comparison.others()
            if not others:
                console.notice("nothing was compared, because no other node has data")
            for address in others:
                try:
                    yield comparison.compare(address)
                except NeedsPadding as refusal:
                    _pad(call, name, refusal)
                    yield comparison.compare(address)


def _pad(call: Call, database: str, refusal: NeedsPadding) -> None:
    """Ask the user, and then make it safe to copy the database from followers. Raises Error."""
    console = call.console
    question = f"To prevent that, dqshell will add {PADDING} to {database!r}, and change no data"
    if call.readonly or not console.can_confirm:
        options = "--yes --no-readonly" if call.readonly else "--yes"
        raise refusal.amended(advice=f"With {options}, dqshell prevents that by adding {PADDING}. No data is changed.")
    console.progress("")
    console.confirm(f"A node of this release can crash when it copies a database that may have shrunk. {question}")
    if call.target.session(database, console).pad():
        console.notice(f"dqshell has added {PADDING} to {database!r}, so that its nodes can copy it safely")


def _row(result: ComparisonResult) -> tuple[str | int | list[str] | None, ...]:
    rows = lines_of(result.changes[:_MAX_SHOWN_ROWS_PER_NODE])
    return (
        result.database,
        result.node,
        result.other,
        result.state,
        result.pages,
        list(result.places),
        rows,
        result.problem or None,
    )


def _lines(result: ComparisonResult) -> Iterator[str]:
    about = f"{result.database}: {result.node}"
    if result.state == SAME:
        yield f"{about} has the same data as {result.other}"
    elif result.state == DIFFERS:
        where = result.problem
        if result.pages:
            where = f"in {counted(result.pages, 'page')} of {', '.join(result.places)}"
        yield f"{about} DIFFERS from {result.other}: {where}"
        yield from [f"  {line}" for line in lines_of(result.changes[:_MAX_SHOWN_ROWS_PER_NODE])]
        if len(result.changes) > _MAX_SHOWN_ROWS_PER_NODE:
            yield f"  and {counted(len(result.changes) - _MAX_SHOWN_ROWS_PER_NODE, 'more row')}"
    elif result.state == BEHIND:
        yield f"{about} lags behind, so it was not compared: {result.problem}"
    else:
        yield f"{about} was not compared: {result.problem}"


def _advice(results: Sequence[ComparisonResult], are_stopped: bool) -> str:
    """Say what to do about differences. A node is blamed only if two others agree.

    `are_stopped` is True with --directory.
    """
    if parted := next((result for result in results if result.has_parted), None):
        inspect = shell_command("dqshell", "inspect", parted.node, parted.other)
        return (
            "these directories belong to two separate clusters, so keep both directories. To see the changes that "
            f"only one of them has, run:\n  {inspect}"
        )
    first = next(result for result in results if result.state == DIFFERS)
    compared = [result for result in results if result.database == first.database and result.state in (SAME, DIFFERS)]
    # If all nodes differ from the reference in the same way, the reference is the odd one out.
    if len(compared) > 1 and all((result.pages, result.changes) == (first.pages, first.changes) for result in compared):
        return (
            f"the other nodes agree with each other, so {first.other} may have the wrong data. Do not copy its data "
            "to the other nodes"
        )
    if not any(result.state == SAME for result in compared):
        return "no two nodes agree, so dqshell cannot tell which is right. Keep all nodes' data, and check the rows"
    if are_stopped:  # then `node` is a directory, not an address
        address, culprit = "ADDRESS", f"the node of {first.node}"
    else:
        address = culprit = first.node
    remove = shell_command("dqshell", "remove", address)
    add = shell_command("dqshell", "add", address, "--id", "ID", "--role", "voter")
    return (
        f"back up first. Then replace {culprit}: run `{remove}`. On the node's machine, stop the node, move its data "
        f"directory aside, and start it as a new node. Then run `{add}` here, with its new id and its former role"
    )
