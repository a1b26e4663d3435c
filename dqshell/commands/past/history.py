"""Show what has changed in a cluster's databases, from the data of one node."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import datetime
from itertools import groupby
from time import localtime, strftime
from typing import Any

import click

from ...config.schema import number
from ...datadir.data_places import find_data
from ...datadir.packed import PackedFolder
from ...errors import Error, ExitCode, InterfaceError, ProgrammingError
from ...interrupts import look
from ...output.console import Console
from ...past import undo as undoing
from ...past.changes import SCHEMA, UNKNOWN, Change, Key, changed_columns
from ...past.history import MEMBERS, Step
from ...past.log import Log
from ...past.selection import Selection
from ...render.json_text import json_of
from ...render.values import blob_literal, real_text, sanitize, text_literal
from ...shell_command import shell_command
from ..framework.call import Call
from ..framework.options import data_options, directory_option, output_options
from ..framework.parsing import Command, Kind

_LONGEST = 60  # characters of a value on a terminal
_MOST_KEYS = 10


@click.command(cls=Command)
@click.argument("database", type=Kind("DATABASE"), required=False)
@click.option("--table", type=Kind("TABLE"), help="only this table")
@click.option("--key", type=Kind("KEY"), help="only the row with this primary key, or else rowid")
@click.option("--since", type=Kind("ENTRY|TIME"), help="an entry, or a time, such as 02:13 or '2 hours ago'")
@click.option("--until", type=Kind("ENTRY|TIME"), help="the same, for the end")
@click.option("--last", type=Kind("N", number(1, of=int).parse), help="only the last N transactions")
@click.option(
    "--undo",
    type=Kind("ENTRY", number(1, of=int).parse),
    help="print the SQL that takes the transaction in this entry back",
)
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
    since: str | None,
    until: str | None,
    last: int | None,
    undo: int | None,
    format: str | None,
) -> ExitCode:
    """List the changed rows of DATABASE, or of all databases, with their old and new values, the newest last.

    Reads the data directory of a node, which may run or not, and changes nothing. With -C, it finds the directory of a
    product on this machine. Entries have no time of their own, so times are estimates, marked with "~".

    Examples:
      dqshell history library --directory /var/lib/app/data --table books --key 17
      sudo dqshell -C lxd history --since 02:10 --until 02:20
      dqshell history library --directory node1 --undo 5120 | dqshell -s 10.0.0.1:9001 library
      dqshell history library --directory node1 -f json | jq '.[] | select(.change == "delete")'
    """
    directory = call.data_directories()[0] if directory is None else directory
    if undo is not None:
        if table or key or since or until or last:
            raise InterfaceError("--undo takes a whole transaction back, so it selects nothing else")
        since = until = str(undo)
    console = call.console
    selection = Selection(database, table, key, since, until, last)
    with find_data([directory]) as places, selection.open(places) as (log, found):
        is_damaged = log.loss or log.follows_damage
        if undo is None and log.last < log.first and not is_damaged:
            raise Error(f"{directory} has no entries")
        if database is not None and database not in log.databases() and not is_damaged:
            advice = f"Its databases: {', '.join(log.databases()) or 'none'}."
            raise ProgrammingError(f"{directory} has no changes of a database {database!r}", advice=advice)
        if undo is not None:
            for line in undoing.undo(log, undo, database):
                console.line(line)
            return ExitCode.OK
        watch = _Watch(log)
        steps = watch(found)
        if format is not None:
            _show_table(console, steps)
        else:
            for step in steps:
                for line in _lines(step, database is None, _LONGEST if console.is_for_a_person else None):
                    console.line(line)
                console.shown()
        return watch.tell(console, selection, directory)


class _Watch:
    """Passes the steps on, and then tells what they lack, or what is not certain about them."""

    def __init__(self, log: Log) -> None:
        self._log = log
        self._is_empty = True
        self._has_unknown = False
        self._transactions = 0
        self._doubtful = 0  # the first one that may not be committed

    def __call__(self, steps: Iterable[Step]) -> Iterator[Step]:
        committed = self._log.committed
        for step in steps:
            self._is_empty = False
            self._has_unknown |= any(one.change == UNKNOWN for one in step.changes)
            self._transactions += bool(step.database)
            if step.event.index > committed and step.database:
                self._doubtful = self._doubtful or step.event.index
            yield step

    def tell(self, console: Console, selection: Selection, directory: str) -> ExitCode:
        """Returns FAILED if damage has made the list shorter. Raises Error if it has made rows unknown."""
        log = self._log
        lost = [log.loss.described(selection.database)] if log.loss else []
        if self._is_empty:
            console.notice(f"no changes in entries {log.first} to {log.last} match")
        if self._doubtful:
            console.notice(f"entries from {self._doubtful} on may not be committed yet: only the leader knows")
        if selection.reaches_back(log, self._transactions):
            if log.follows_damage:
                lost.insert(0, f"the entries before {log.first}")
            elif isinstance(log.files, PackedFolder) and (gap := log.files.missing()):
                console.notice(
                    f"there is a gap before entry {gap[1] + 1}; --until {gap[0] - 1} shows what was before it"
                )
            else:
                console.notice(f"the log begins with entry {log.first}: earlier changes were removed")
        if self._has_unknown and not lost:
            try:
                log.check_snapshots("some rows are unknown")
            except InterfaceError as error:  # the exit code is that for other damage
                raise Error(error.message, advice=error.advice) from None
        if not lost:
            return ExitCode.OK
        console.say(f"warning: lost because of damage: {', and '.join(lost)}")
        console.say(f"hint: {shell_command('dqshell', 'inspect', directory)}")
        return ExitCode.FAILED


def _show_table(console: Console, steps: Iterable[Step]) -> None:
    is_json = console.settings.mode in ("json", "jsonl")
    renderer = console.renderer()
    renderer.columns(("entry", "term", "time", "database", "table", "change", "key", "before", "after"))
    for step in steps:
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
    renderer.finish()


def _lines(step: Step, with_database: bool, longest: int | None) -> Iterator[str]:
    """A line for each changed row, with the entry and the time."""
    time = strftime("%Y-%m-%d %H:%M:%S", localtime(step.time))
    if longest is not None:  # a terminal is narrow
        time = time.removeprefix(strftime("%Y-%m-%d "))
    when = f"{step.event.index}  ~{time}"
    where = f"{step.database}." if with_database and step.database else ""
    for line in lines_of(step.changes, where, longest):
        yield f"{when}  {line}"


def lines_of(changes: Iterable[Change], where: str = "", longest: int | None = _LONGEST) -> list[str]:
    """A line for each changed row, with the columns that changed. `longest`: characters of a value."""
    lines = []
    for (change, table), some in groupby(changes, lambda one: (one.change, one.table)):
        if change == UNKNOWN:
            lines.append(f"{change} {where}{table}: {_unknown(list(some), longest)}")
            continue
        for one in some:
            look()
            if change == MEMBERS:
                address = (one.after or one.before or {})["address"]
                roles = [each["role"] if each else "no member" for each in (one.before, one.after)]
                lines.append(f"{change} {address!s}: {' -> '.join(map(str, roles))}")
            elif change == SCHEMA:
                what = one.after["sql"] if one.after else "dropped"
                lines.append(f"{change} {where}{one.key!s}: {' '.join(str(what).split())}")
            else:
                words = [change, where + table, _shown(one.key, longest)] if table else [change]
                lines.append(f"{' '.join(words)}: {_values(one, longest)}")
    return list(map(sanitize, lines))  # names, too


def _values(change: Change, longest: int | None) -> str:
    before, after = change.before or {}, change.after or {}
    if before and after:
        names = changed_columns(before, after)
        return ", ".join(f"{name} {_difference(before.get(name), after.get(name), longest)}" for name in names)
    return ", ".join(f"{name} {_shown(value, longest)}" for name, value in (before or after).items())


def _difference(old: Key, new: Key, longest: int | None) -> str:
    """Both values. Long ones are shown from where they differ."""
    both = [_shown(old, None), _shown(new, None)]
    if longest is not None and max(map(len, both)) > longest:
        same = next((place for place, pair in enumerate(zip(*both, strict=False)) if pair[0] != pair[1]), 0)
        if same > longest // 2:
            both = [f"...{text[same - longest // 3 :]}" for text in both]
    return " -> ".join([_cut(text, longest) for text in both])


def _unknown(changes: list[Change], longest: int | None) -> str:
    """What may have changed on pages whose earlier content is not in the log."""
    keys = [_shown(one.key, longest) for one in changes if one.key is not None]
    if not keys:
        return "rows may have been deleted"
    some = ", ".join(keys[:_MOST_KEYS]) + f" and {len(keys) - _MOST_KEYS} more" * (len(keys) > _MOST_KEYS)
    return f"perhaps {some}; others may have been deleted"


def _shown(value: Key, longest: int | None) -> str:
    """A value as an SQL literal, on one line."""
    if isinstance(value, tuple):
        return f"({', '.join([_shown(one, longest) for one in value])})"
    if isinstance(value, str):
        text = sanitize(text_literal(value).replace("\n", "\\n"))
    elif isinstance(value, bytes):
        text = blob_literal(value if longest is None else value[:longest])
    else:
        text = "NULL" if value is None else real_text(value) if isinstance(value, float) else str(value)
    return _cut(text, longest)


def _cut(text: str, longest: int | None) -> str:
    return text if longest is None or len(text) <= longest else f"{text[: longest - 3]}..."
