"""Show what has happened to Kubernetes' objects.

Kubernetes adds a row to its table `kine` for each write, and the row's id is the revision. `kube history` shows how
each row differs from the previous one of the same object, such as `spec.replicas: 3 -> 0`. tools/kube/ finds these
changes, and this module prints them: as lines for people, as a table, or as JSON or YAML.

Kubernetes regularly removes old rows, which is called compaction. A node's log still has them for some time. If the
changes are read from there, `entries` has the number of the log's entry for each revision.

`source.complete_after()` is the revision up to which rows are missing, or 0 if the history is complete.
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from time import strftime
from typing import Any

import click

from ....commands.framework.call import Call
from ....commands.framework.options import one_of, show_options
from ....commands.framework.parsing import Command, ValueKind
from ....config.setting_keys import number
from ....errors import InterfaceError
from ....errors.facts import ExitCode
from ....node_data.replay.reach import shown_time
from ....output.console import Console
from ....output.notices import safe
from ....output.wrapping import wrapped
from ....shell_command import shell_command
from ...history.change_lines import shorten_pair
from ...history.times import beginning_of
from .. import printing
from ..object_changes import CHANGED, FieldDifference, ObjectChange, ObjectFilter, changes
from ..served_resources import HIDDEN, ObjectCatalog
from ..sources import HistoryLimits
from . import kube_options

_MAX_VALUE_CHARACTERS = 60  # characters of a value on a terminal
_COLUMNS = ("revision", "entry", "time", "change", "resource", "namespace", "name", "by", "before", "after", "note")


@click.command(cls=Command)
@kube_options.resource_argument(required=False)
@click.argument("name", type=ValueKind("NAME"), required=False)
@kube_options.namespace_options
@click.option("--all", is_flag=True, help="also list leases and events, which are left out if you name no RESOURCE")
@click.option(
    "--since", type=ValueKind("TIME"), help="list only the changes since this time, such as 02:13 or '2 hours ago'"
)
@click.option("--last", type=ValueKind("N", number(1, of=int).parse), help="list only the last N changes")
@click.option("-o", "--output", type=one_of("yaml|json"), help="print the changes in this format, for programs")
@kube_options.secrets_option
@kube_options.source_options
@show_options
def history(
    call: Call,
    *words: str,
    all: bool,
    since: str | None,
    last: int | None,
    output: str | None,
    format: str | None,
    show_secrets: bool,
) -> ExitCode:
    """List which objects were created, changed and deleted, with the changed fields and the program that wrote them.
    The newest change comes last.

    A running cluster keeps changes only until Kubernetes compacts its database, which it does every few minutes. To
    look further back, name a node's data directory or an archive with --directory.

    Examples:
      sudo dqshell -C microk8s kube history deploy web -n shop
      dqshell kube history -n shop --since 02:10 --directory /backup/microk8s

    The database does not record when a change was made. dqshell takes the time from the object itself, or from the
    leases that the components of Kubernetes renew regularly.
    """
    if format and output:
        raise InterfaceError("-o and -f exclude each other")
    console = call.console
    begin = None if since is None else beginning_of(since)
    with kube_options.chosen_source(call, HistoryLimits(since=begin)) as source:
        if not source.has_revisions:
            advice = f"To list the objects in the backup, run:\n  {shell_command('dqshell', 'kube', 'get')}"
            raise InterfaceError("a backup of `microk8s dbctl` has no history", advice=advice)
        resources, names = kube_options.resources_and_names(ObjectCatalog(source.kine), words)
        namespace = kube_options.chosen_namespace(call, resources)
        wanted = ObjectFilter(tuple(resources), namespace, name=next(iter(names), None), everything=all)
        rows = wanted.rows(source.kine, last)
        selected = changes(source.kine, rows, show_secrets)
        if begin is not None:
            selected = _since(selected, begin)
        _show(console, _with_notices(console, selected, namespace), source.entries, output, format)
        if revision := source.complete_after():
            notice = (
                "this history is incomplete, because Kubernetes' compaction has removed most changes up to revision "
                f"{revision}"
            )
            if source.is_running:
                notice += ". To see older changes, name a node's data directory with --directory"
            console.notice(notice)
        return ExitCode.FAILED if source.damage else ExitCode.OK


def _show(
    console: Console,
    selected: Iterable[ObjectChange],
    entries: Mapping[int, int],
    output: str | None,
    format: str | None,
) -> None:
    """Show each change as soon as it is found, in the form that the option -o (`output`) or -f (`format`) asks for."""
    records = (_record(change, entries) for change in selected)
    form = output or console.settings.mode
    if form == "yaml":
        _show_yaml(console, records)
    elif form == "json":
        _show_json(console, records)
    elif form == "jsonl":
        for record in records:
            console.write(json.dumps(record) + "\n")
    elif format:
        _show_table(console, records)
    else:
        width = console.environment.width if console.is_for_a_person else None
        for change in selected:
            for line in _lines(change, entries, width):
                console.line(line)
            console.shown()


def _since(selected: Iterable[ObjectChange], begin: float) -> Iterator[ObjectChange]:
    """Yield the changes from the time `begin` on.

    A change without a time shares the fate of the next change that has one. If none follows, it is kept.
    """
    undated: list[ObjectChange] = []
    for change in selected:
        undated.append(change)
        if change.time is not None:
            if change.time >= begin:
                yield from undated
            undated = []
    yield from undated


def _with_notices(console: Console, selected: Iterable[ObjectChange], namespace: str | None) -> Iterator[ObjectChange]:
    """Yield the same changes. Then say so if there were none, or if the data of a Secret were hidden."""
    is_empty, is_hidden = True, False
    for change in selected:
        is_empty = False
        is_hidden |= any(difference.is_hidden for difference in change.differences)
        yield change
    if is_hidden:
        console.notice(f'"{HIDDEN}" stands for the data of a Secret. To see the data, use --show-secrets')
    if is_empty:
        console.notice(kube_options.nothing_found("changes", namespace))


def _record(change: ObjectChange, entries: Mapping[int, int]) -> dict[str, Any]:
    """A change for programs, with the keys of _COLUMNS."""
    time = before = after = None
    if change.time is not None:
        time = datetime.fromtimestamp(change.time).astimezone().isoformat(timespec="seconds")
    if change.change == CHANGED:
        before = {difference.field: difference.old for difference in change.differences}
        after = {difference.field: difference.new for difference in change.differences}
    return {
        "revision": change.revision,
        "entry": entries.get(change.revision),
        "time": time,
        "change": change.change,
        "resource": change.key.resource.name,
        "namespace": change.key.namespace or None,
        "name": change.key.name,
        "by": change.by or None,
        "before": before,
        "after": after,
        "note": change.note or None,
    }


def _show_yaml(console: Console, records: Iterable[dict[str, Any]]) -> None:
    is_empty = True
    for record in records:
        console.write(printing.as_yaml([record]))
        is_empty = False
    if is_empty:
        console.write("[]\n")


def _show_json(console: Console, records: Iterable[dict[str, Any]]) -> None:
    # The array is written piece by piece. These two texts are those for an array that has no record yet.
    before, end = "[", "[]\n"
    for record in records:
        console.write(before + json.dumps(record))
        before, end = ",\n", "]\n"
    console.write(end)


def _show_table(console: Console, records: Iterable[dict[str, Any]]) -> None:
    renderer = console.renderer()
    renderer.columns(_COLUMNS)
    for record in records:
        for column in ("before", "after"):  # a cell cannot hold an object
            if record[column] is not None:
                record[column] = _json_text(record[column])
        renderer.rows([tuple(record.values())])
    renderer.finish()


def _json_text(value: object) -> str:
    return json.dumps(value, ensure_ascii=False)


def _lines(change: ObjectChange, entries: Mapping[int, int], width: int | None) -> Iterator[str]:
    """Yield the lines that show a change to people. `width`: that of the terminal, if it is one."""
    time = "?"
    if change.time is not None:
        time = f"~{shown_time(change.time)}"
    if width:  # a terminal is narrow, so leave out today's date
        time = time.replace(strftime("%Y-%m-%d "), "")
    title = f"{change.revision}  {time}  {change.change} {change.key}"
    if change.by:
        title += f" by {change.by}"
    if change.revision in entries:
        title += f" (entry {entries[change.revision]})"
    title = title.replace("\n", "\\n")
    yield from wrapped(safe(title), width, further="  ") if width else [title]
    for difference in change.differences:
        yield from _old_and_new(difference, width)
    if change.note:
        yield from wrapped(f"({change.note})", width, "    ", "    ") if width else [f"    ({change.note})"]


def _old_and_new(difference: FieldDifference, width: int | None) -> list[str]:
    """The lines for "field: old -> new". Long values are shown from shortly before the place where they differ."""
    old, new = ("(none)" if value is None else _json_text(value) for value in (difference.old, difference.new))
    old, new = shorten_pair(old, new, _MAX_VALUE_CHARACTERS if width else None)
    line = f"    {difference.field}: {old} -> {new}"
    if width and len(line) > width:
        return [f"    {difference.field}:", f"         {old}", f"      -> {new}"]
    return [line]
