"""Check whether all nodes hold the same data."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing
from functools import partial

import click

from ...cluster.lookup import connect_to_leader
from ...compare.comparison import Comparison
from ...compare.directories import compare_directories
from ...compare.results import BEHIND, DIFFERS, SAME, UNKNOWN, Compared
from ...datadir.data_places import find_data
from ...errors import ExitCode, InterfaceError
from ...past.lines import lines_of
from ...system.shell_command import shell_command
from ...wording import counted
from ..framework.call import Call
from ..framework.options import show_options
from ..framework.parsing import Command, Kind

_MOST_ROWS = 10  # shown for each node


@click.command(cls=Command)
@click.argument("database", type=Kind("DATABASE"), required=False)
@click.option(
    "--directory",
    type=Kind("DIR"),
    multiple=True,
    help="compare stopped nodes: their data, or a directory that contains it; repeatable",
)
@show_options
def compare(
    call: Call, database: str | None = None, *, directory: list[str], format: str | None, quiet: bool
) -> ExitCode:
    """Compare every page of DATABASE, or of all known databases, on each node with the leader's, while others write.

    Exits with 6 if a node differs, and names the first rows, with the leader's value and the node's. A node that lags
    behind has --wait seconds to catch up; if it does not, or does not answer, the exit code is 1.

    Before it calls a node different, it writes a mark that changes no row and no table, and checks that the node
    applies it. With --readonly, a difference counts only while others write. From dqlite 1.18.3 on, a large database
    that may have been vacuumed needs such a mark before any copy; then --readonly exits with 7.

    To answer, a node copies the whole database in its memory, and serves nobody meanwhile. One node after another is
    asked, and the leader once for each, unless something seems to differ. Run it when there is little to do.

    Examples:
      dqshell compare library
      dqshell compare library -f json | jq -r '.[] | select(.state == "differs") | .node'
      dqshell compare --directory node1 --directory node2 --directory node3
    """
    console = call.console
    with find_data(directory) as places:  # none without --directory
        if len(places) == 1:
            raise InterfaceError(f"{directory[0]} is the data of one node", advice="Name another one, too.")
        results = compare_directories(places, database, console.progress) if places else _compare_nodes(call, database)
        found = []
        for one in results:
            found.append(one)
            if format is None and not (quiet and one.state == SAME):
                for line in _lines(one):
                    console.line(line)
                console.shown()
    console.progress("")  # with --quiet, nothing else may follow
    if format is not None:
        columns = ("database", "node", "compared_with", "state", "pages", "places", "rows", "problem")
        console.show(columns, [_row(one) for one in found])
    states = {one.state for one in found}
    if DIFFERS in states:
        console.notice(_advice(found, bool(directory)))
        return ExitCode.NOT_HEALTHY
    return ExitCode.FAILED if states & {BEHIND, UNKNOWN} else ExitCode.OK


def _compare_nodes(call: Call, database: str | None) -> Iterator[Compared]:
    """Compare a database, or all known ones, on all nodes, one after another, with the leader. Raises Error."""
    console, target = call.console, call.target
    leader = partial(connect_to_leader, console, target)
    databases = [database] if database else []
    if not databases:
        with leader() as connection:
            databases = call.known_databases().names(connection.cluster())
    if not databases:
        raise InterfaceError("name the database", advice="dqshell compare DATABASE")
    for name in databases:
        with closing(Comparison(target, name, leader, console.progress, console, call.readonly)) as comparison:
            others = comparison.others()
            if not others:
                console.notice("no other node has data")
            for address in others:
                yield comparison.compare(address)


def _row(one: Compared) -> tuple[str | int | list[str] | None, ...]:
    rows = lines_of(one.changes[:_MOST_ROWS])
    return one.database, one.node, one.other, one.state, one.pages, list(one.places), rows, one.problem or None


def _lines(one: Compared) -> Iterator[str]:
    about = f"{one.database}: {one.node}"
    if one.state == SAME:
        yield f"{about} has the same data as {one.other}"
    elif one.state == DIFFERS:
        where = f"in {counted(one.pages, 'page')} of {', '.join(one.places)}" if one.pages else one.problem
        yield f"{about} DIFFERS from {one.other}: {where}"
        yield from [f"  {line}" for line in lines_of(one.changes[:_MOST_ROWS])]
        if len(one.changes) > _MOST_ROWS:
            yield f"  and {counted(len(one.changes) - _MOST_ROWS, 'more row')}"
    elif one.state == BEHIND:
        yield f"{about} lags behind, so it was not compared: {one.problem}"
    else:
        yield f"{about} was not compared: {one.problem}"


def _advice(found: Sequence[Compared], are_stopped: bool) -> str:
    """What to do about differences. Blame a node only if two others agree."""
    first = next(one for one in found if one.state == DIFFERS)
    alike = [one for one in found if one.database == first.database and one.state in (SAME, DIFFERS)]
    if len(alike) > 1 and all((one.pages, one.changes) == (first.pages, first.changes) for one in alike):
        return f"the others agree with each other, so {first.other} may be the wrong one: do not copy its data to them"
    if not any(one.state == SAME for one in alike):
        return "no two nodes agree, so dqshell cannot tell which is right: keep the data of all, and check the rows"
    if are_stopped:  # then `node` is a directory, not an address
        address, culprit = "ADDRESS", f"the node of {first.node}"
    else:
        address = culprit = first.node
    remove = shell_command("dqshell", "remove", address)
    add = shell_command("dqshell", "add", address, "--role", "voter")
    return (
        f"back up first. Then give {culprit} new data: {remove}, delete its data directory, start it as a "
        f"new node, {add} (or its former role)"
    )
