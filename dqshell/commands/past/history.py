"""Show what has changed in a cluster's databases, from the data of one node."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from datetime import datetime
from difflib import get_close_matches
from typing import Any

import click

from ...config.schema import number
from ...datadir.data_places import find_data
from ...datadir.packed import PackedFolder
from ...errors import Error, ExitCode, InterfaceError, ProgrammingError
from ...output.console import Console
from ...past.changes import UNKNOWN, UNREADABLE
from ...past.history import HistoryEntry
from ...past.lines import masked, step_lines
from ...past.log import Log, open_rest
from ...past.reach import reach_of
from ...past.selection import HiddenEntries, Selection, product_of, tables_at_end
from ...past.times import MINUTES_OR_MONTHS
from ...products import Product, by_name
from ...render.json_text import json_of
from ...sqltext.quoting import fold
from ...system.shell_command import shell_command
from ..framework.call import Call
from ..framework.options import data_options, directory_option, one_of, output_options
from ..framework.parsing import Command, Kind
from .summary import show_summary
from .undo import print_undo, read_span

_MOST_NAMED = 10  # entries that cannot be read


@click.command(cls=Command)
@click.argument("database", type=Kind("DATABASE"), required=False)
@click.option("--table", type=Kind("TABLE"), help="only this table")
@click.option("--key", type=Kind("KEY"), help="only the row with this primary key, or else rowid")
@click.option("--grep", type=Kind("TEXT"), help="only rows with this text in a value, in any letter case")
@click.option(
    "--only", type=one_of("insert|update|delete|schema"), multiple=True, help="only this kind of change; repeatable"
)
@click.option("--without", type=Kind("TABLE"), multiple=True, help="leave this table out; repeatable")
@click.option("--heartbeats", is_flag=True, help="also list the heartbeats of a product")
@click.option("--since", type=Kind("ENTRY|TIME"), help="an entry, or a time, such as 02:13 or '2 hours ago'")
@click.option("--until", type=Kind("ENTRY|TIME"), help="the same, for the end")
@click.option("--last", type=Kind("N", number(1, of=int).parse), help="only the last N transactions")
@click.option("--summary", is_flag=True, help="show which tables and rows are written most")
@click.option("--show-secrets", is_flag=True, help="show a product's passwords and keys on a terminal, too")
@click.option(
    "--undo",
    type=Kind("ENTRY[..ENTRY]", read_span),
    multiple=True,
    help="print the SQL that takes these transactions back, whole or not at all; repeatable",
)
@click.option("--partial", is_flag=True, help="with --undo: take back the rows that allow it, and name the others")
@directory_option
@output_options
@data_options
def history(
    call: Call,
    database: str | None = None,
    *,
    directory: str | None,
    table: str | None,
    key: str | None,
    grep: str | None,
    only: Sequence[str],
    without: Sequence[str],
    heartbeats: bool,
    since: str | None,
    until: str | None,
    last: int | None,
    summary: bool,
    show_secrets: bool,
    undo: Sequence[tuple[int, int]],
    partial: bool,
    format: str | None,
) -> ExitCode:
    """List the changed rows of DATABASE, or of all databases, with their old and new values, the newest last.

    Reads the data directory of a node, which may run or not, and changes nothing. With -C, it finds the directory of a
    product on this machine. Entries tell neither who wrote them nor when, so times are estimates, marked with "~".

    On a terminal, the known secrets of a product are masked. Files and pipes get everything.

    Examples:
      dqshell history library --directory /var/lib/app/data --table books --key 17
      sudo dqshell -C lxd history --since 02:10 --until 02:20
      sudo dqshell -C lxd history --grep web --only delete
      dqshell history library --directory node1 --undo 5120..5123 | dqshell -s 10.0.0.1:9001 library
      dqshell history library --directory node1 -f json | jq '.[] | select(.change == "delete")'
    """
    directory = call.data_directories()[0] if directory is None else directory
    console = call.console
    hides_secrets = console.on_terminal and not show_secrets
    since, until = _minutes(console, since), _minutes(console, until)
    selection = Selection(database, table, key, since, until, last, grep, tuple(only or ()), tuple(without or ()))
    if undo:
        if selection != Selection(database) or summary:
            raise InterfaceError("--undo takes whole transactions back, so it selects nothing else")
        print_undo(console, directory, database, undo, partial=partial, hides_secrets=hides_secrets)
        return ExitCode.OK
    if partial:
        raise InterfaceError("--partial needs --undo")
    selection = replace(selection, hides_noise=not (heartbeats or summary or format or table or key))
    with find_data([directory]) as places, selection.open(places) as (log, found, left_out):
        for notice in log.left_out():
            console.notice(notice)
        is_damaged = log.loss or log.follows_damage
        if log.last < log.first and not is_damaged:
            raise Error(f"{directory} has no entries")
        if database is not None and database not in log.databases() and not is_damaged:
            advice = f"Its databases: {', '.join(log.databases()) or 'none'}."
            raise ProgrammingError(f"{directory} has no changes of a database {database!r}", advice=advice)
        watch = _Watch(log, hides_secrets, by_name(call.product))
        steps = watch(found)
        if summary:
            show_summary(console, steps, with_database=database is None)
        elif format is not None:
            _show_table(console, steps)
        else:
            width = console.environment.width if console.is_for_a_person else None
            for step in steps:
                for line in step_lines(step, database is None, width):
                    console.line(line)
                console.shown()
                if watch.transactions == 1:  # the next one may be far away
                    console.flush()
        if table is not None and not (left_out.has_table or left_out.near or watch.transactions or is_damaged):
            _check_table(console, log, database, table)
        _tell_left_out(console, left_out)
        return watch.tell(console, selection, directory)


def _minutes(console: Console, time: str | None) -> str | None:
    """Read a time like 1M as minutes, and say so."""
    if time is None or not MINUTES_OR_MONTHS.fullmatch(time.strip()):
        return time
    console.tell("warning", f"{time!r} is read as minutes; for a month, write 30d", shown=True)
    return time.lower()


def _check_table(console: Console, log: Log, database: str | None, table: str) -> None:
    """Warn if there is no such table."""
    names = {name for tables in tables_at_end(log, database) for name in tables}
    if isinstance(log.files, PackedFolder) and fold(table) not in map(fold, names):
        with open_rest(log) as end:
            names.update(*tables_at_end(end, database))
    if fold(table).startswith("sqlite_"):
        console.tell("warning", f"the rows of {table} are not listed", shown=True)
        console.tell("hint", "--only schema lists changed definitions.", shown=True)
    elif names and fold(table) not in map(fold, names):
        spelled = {fold(name): name for name in names}
        similar = [repr(spelled[one]) for one in get_close_matches(fold(table).rpartition(".")[2], spelled)]
        advice = f"Did you mean {' or '.join(similar)}?" if similar else "--summary lists the tables that were changed."
        console.tell("warning", f"there is no table {table!r}, and these entries have changed none", shown=True)
        console.tell("hint", advice, shown=True)


def _tell_left_out(console: Console, left_out: HiddenEntries) -> None:
    def some(found: Sequence[int]) -> str:
        return f"{len(found)} of the entries {found[0]} to {found[-1]}" if len(found) > 1 else f"entry {found[0]}"

    if left_out.noise:
        console.notice(f"left out: {left_out.product}'s heartbeats in {some(left_out.noise)}; --heartbeats shows them")
    if left_out.unknown:
        console.notice(f"{some(left_out.unknown)} may match, too: the node has removed what came before")
    if near := left_out.near:
        options = f"--since {near[0]} --until {near[-1]}"
        console.notice(f"times are estimates, so {some(near)} may belong to this span, too; see {options}")


class _Watch:
    """Passes the steps on, perhaps without their secrets. Then it tells what they lack, or what is not certain."""

    def __init__(self, log: Log, hides_secrets: bool, product: Product | None) -> None:
        """`product`: the one that the user has named. Before a snapshot, the tables may not tell."""
        self._log = log
        self._product = product
        self._hides_secrets = hides_secrets
        self._is_empty = True
        self._has_unknown = self._has_masked = False
        self._unreadable: dict[int, str] = {}  # the reason for each entry
        self._doubtful = 0  # the first one that may not be committed
        self.transactions = 0

    def __call__(self, steps: Iterable[HistoryEntry]) -> Iterator[HistoryEntry]:
        committed = self._log.committed
        for step in steps:
            self._is_empty = False
            self._has_unknown |= any(one.change == UNKNOWN for one in step.changes)
            if why := next((one.why for one in step.changes if one.change == UNREADABLE), ""):
                self._unreadable[step.event.index] = why
            self.transactions += bool(step.database)
            if step.event.index > committed and step.database:
                self._doubtful = self._doubtful or step.event.index
            if self._hides_secrets and (product := product_of(step.tables) or self._product):
                changes = [masked(one, product) for one in step.changes]
                self._has_masked |= changes != list(step.changes)
                yield replace(step, changes=changes)
            else:
                yield step

    def tell(self, console: Console, selection: Selection, directory: str) -> ExitCode:
        """Returns FAILED if damage has made the list shorter. Raises Error if it has made rows unknown."""
        log = self._log
        lost = [log.loss.described(selection.database)] if log.loss else []
        if self._is_empty:
            console.notice(f"no changes in entries {log.first} to {log.last} match")
        if self._has_masked:
            console.notice("secrets are masked; --show-secrets shows them")
        if self._doubtful:
            console.notice(f"entries from {self._doubtful} on may not be committed yet: only the leader knows")
        if selection.reaches_back(log, self.transactions):
            if log.follows_damage:
                lost.insert(0, f"the entries before {log.first}")
            elif isinstance(log.files, PackedFolder) and (gap := log.files.missing()):
                console.notice(
                    f"there is a gap before entry {gap[1] + 1}; --until {gap[0] - 1} shows what was before it"
                )
            else:
                console.notice(f"the log begins with entry {log.first}: earlier changes were removed")
        if not (lost or self._unreadable) and (reach := reach_of(log.files)):
            console.notice(str(reach))
        if self._has_unknown and not lost:
            try:
                log.check_snapshots("some rows are unknown")
            except InterfaceError as error:  # the exit code is that for other damage
                raise Error(error.message, advice=error.advice) from None
        for index, why in list(self._unreadable.items())[:_MOST_NAMED]:
            console.tell("warning", f"entry {index} cannot be read: {why}", shown=True)
        if len(self._unreadable) > _MOST_NAMED:
            console.tell("warning", f"{len(self._unreadable) - _MOST_NAMED} more entries cannot be read", shown=True)
        if lost:
            console.say(f"warning: lost because of damage: {', and '.join(lost)}")
            console.say(f"hint: {shell_command('dqshell', 'inspect', directory)}")
        return ExitCode.FAILED if lost or self._unreadable else ExitCode.OK


def _show_table(console: Console, steps: Iterable[HistoryEntry]) -> None:
    is_json = console.settings.mode in ("json", "jsonl")
    renderer = console.renderer()
    renderer.columns(("entry", "term", "time", "database", "table", "change", "key", "before", "after"))
    for count, step in enumerate(steps):
        time = datetime.fromtimestamp(step.time).astimezone().isoformat(timespec="seconds")
        about = step.event.index, step.event.term, time, step.database or None
        rows: list[Any] = []
        for one in step.changes:
            cells: tuple[Any, ...] = one.key, one.before, one.after
            if not is_json:
                cells = tuple([json_of(cell) if isinstance(cell, (dict, tuple)) else cell for cell in cells])
            rows.append((*about, one.table or None, one.change, *cells))
        renderer.rows(rows)
        console.shown()
        if not count:  # the next one may be far away
            console.flush()
    renderer.finish()
