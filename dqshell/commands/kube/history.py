"""Show what has happened to Kubernetes' objects."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from time import localtime, strftime
from typing import Any

import click

from ...config.schema import number
from ...errors import ExitCode, InterfaceError
from ...kube import printing
from ...kube.catalog import ObjectCatalog
from ...kube.changes import CHANGED, Choice, Difference, ObjectChange, changes
from ...kube.sources import Past, moment
from ...output.console import Console
from ..framework.call import Call
from ..framework.options import one_of, show_options
from ..framework.parsing import Command, Kind
from . import options

_LONGEST = 60  # characters of a value on a terminal
_COLUMNS = ("revision", "entry", "time", "change", "resource", "namespace", "name", "by", "before", "after", "note")


@click.command(cls=Command)
@options.resource_argument(required=False)
@click.argument("name", type=Kind("NAME"), required=False)
@options.namespace_option
@options.all_namespaces_option
@click.option("--all", is_flag=True, help="without RESOURCE: leases and events, too")
@click.option("--since", type=Kind("TIME"), help="only from this time on, such as 02:13 or '2 hours ago'")
@click.option("--last", type=Kind("N", number(1, of=int).parse), help="only the last N changes")
@click.option("-o", "--output", type=one_of("yaml|json"), help="a list of the changes, for programs")
@options.secrets_option
@options.database_option
@options.directory_option
@options.at_option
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
    """List which objects were created, changed and deleted, the newest last: with the fields, and the program.

    A running cluster knows the minutes since its last compaction. With --directory, a node's raft log reaches back
    about an hour, and an archive as far as it goes. Times come from the renewals of leases.

    Examples:
      sudo dqshell -C microk8s kube history deploy web -n shop
      dqshell kube history -n shop --since 02:10 --directory /backup/microk8s
    """
    if format and output:
        raise InterfaceError("-o and -f exclude each other")
    console = call.console
    begin = None if since is None else moment(since)
    with options.chosen_source(call, Past(since=begin)) as source:
        if not source.has_revisions:
            raise InterfaceError("a backup of `microk8s dbctl` has no history", advice="Use dqshell kube get.")
        resources, names = options.resources_and_names(ObjectCatalog(source.kine), words)
        namespace = options.chosen_namespace(call, resources)
        rows = Choice(tuple(resources), namespace, next(iter(names), None), all).rows(source.kine, last)
        found = changes(source.kine, rows, show_secrets)
        found = _told(console, found if begin is None else _from(found, begin), namespace)
        if output or console.settings.mode in ("json", "jsonl"):
            _show_documents(console, (_record(one, source.entries) for one in found), output or console.settings.mode)
        elif format:
            _show_table(console, (_record(one, source.entries) for one in found))
        else:
            for change in found:
                for line in _lines(change, source.entries, _LONGEST if console.is_for_a_person else None):
                    console.line(line)
                console.shown()
        if revision := source.complete_after():
            further = "; --directory reads a node's log, which has more" * source.is_running
            console.notice(f"compaction has removed most changes up to revision {revision}{further}")
        return ExitCode.FAILED if source.is_damaged else ExitCode.OK


def _from(found: Iterable[ObjectChange], begin: float) -> Iterator[ObjectChange]:
    """The changes from a time on. One without a time is left out only if a later one is too old."""
    undated: list[ObjectChange] = []
    for change in found:
        undated.append(change)
        if change.time is not None:
            yield from undated if change.time >= begin else ()
            undated = []
    yield from undated


def _told(console: Console, found: Iterable[ObjectChange], namespace: str | None) -> Iterator[ObjectChange]:
    is_empty = True
    for change in found:
        is_empty = False
        yield change
    if is_empty:
        console.notice("no changes found" + (f" in the namespace {namespace}" if namespace else ""))


def _record(change: ObjectChange, entries: Mapping[int, int]) -> dict[str, Any]:
    key, time = change.key, change.time
    stamp = None if time is None else datetime.fromtimestamp(time).astimezone().isoformat(timespec="seconds")
    before = {one.field: one.old for one in change.differences} if change.change == CHANGED else None
    after = {one.field: one.new for one in change.differences} if change.change == CHANGED else None
    about = change.revision, entries.get(change.revision), stamp, change.change
    names = key.resource.name, key.namespace or None, key.name, change.by or None
    return dict(zip(_COLUMNS, (*about, *names, before, after, change.note or None), strict=True))


def _show_documents(console: Console, records: Iterable[dict[str, Any]], form: str) -> None:
    count = 0
    for count, record in enumerate(records, 1):
        if form == "yaml":
            console.write(printing.as_yaml([record]))
        else:
            console.write(
                json.dumps(record) + "\n" if form == "jsonl" else ("[", ",\n")[count > 1] + json.dumps(record)
            )
    if form != "jsonl":
        console.write("[]\n" if not count else "]\n" * (form == "json"))


def _show_table(console: Console, records: Iterable[dict[str, Any]]) -> None:
    renderer = console.renderer()
    renderer.columns(_COLUMNS)
    for record in records:
        renderer.rows([tuple(_json(cell) if isinstance(cell, dict) else cell for cell in record.values())])
    renderer.finish()


def _json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False)


def _lines(change: ObjectChange, entries: Mapping[int, int], longest: int | None) -> Iterator[str]:
    time = "?" if change.time is None else strftime("~%Y-%m-%d %H:%M:%S", localtime(change.time))
    if longest is not None:  # a terminal is narrow
        time = time.replace(strftime("%Y-%m-%d "), "")
    by = f" by {change.by}" if change.by else ""
    entry = f" (entry {entries[change.revision]})" if change.revision in entries else ""
    yield f"{change.revision}  {time}  {change.change} {change.key}{by}{entry}".replace("\n", "\\n")
    for difference in change.differences:
        yield f"    {difference.field}: {_values(difference, longest)}"
    if change.note:
        yield f"    ({change.note})"


def _values(difference: Difference, longest: int | None) -> str:
    """Both values. Long ones are shown from where they differ."""
    both = ["(none)" if value is None else _json(value) for value in (difference.old, difference.new)]
    if longest is not None and max(map(len, both)) > longest:
        same = next((place for place, (old, new) in enumerate(zip(*both, strict=False)) if old != new), 0)
        if same > longest // 2:
            both = [f"...{text[same - longest // 3 :]}" for text in both]
        both = [text if len(text) <= longest else f"{text[: longest - 3]}..." for text in both]
    return " -> ".join(both)
