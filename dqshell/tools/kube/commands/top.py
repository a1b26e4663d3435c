"""Show why Kubernetes is stuck, or its database large or busy.

`kube top` examines Kubernetes' table `kine` with three functions of tools/kube/, and this module prints their results:

    measure_usage  `usage`: the rows and bytes of each resource, namespace and key, and which programs write most
    check_values  `values`: which current values are damaged, encrypted, or of an unknown kind
    judge          `verdict`: the problems that were found, each with its cure

The table gets a new row for each write, and the id of that row is called its revision. So one object can have many
rows, until compaction removes the old ones. A gap row has no object: old releases fill missing revisions with such
rows. A "share" is the `SpaceUsed` by one resource or namespace. A "head" is the `NewestRow` of a key, which also
carries the number and the size of all rows of that key.
"""

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, astuple
from typing import Any

import click

from ....commands.framework.call import Call
from ....commands.framework.options import one_of, show_options
from ....commands.framework.parsing import Command, ValueKind
from ....config.setting_keys import number
from ....errors import InterfaceError
from ....errors.facts import ExitCode
from ....output.console import Cell, Console
from ....output.wrapping import wrapped
from ....wording import counted, listed, on_one_line, readable_size
from .. import printing
from ..current_values import ValueFindings, check_values
from ..kine import NewestRow
from ..resources import split
from ..usage import MAX_SHOWN_KEYS, SpaceUsed, Usage, measure_usage
from ..verdict import MAX_SINGLE_FINDINGS, KubeVerdict, judge
from . import kube_options
from .top_watch import aligned, watch_writes

_LINES_PER_LIST = 5  # rows of each ranking, if the output is for a person


@click.command(cls=Command)
@click.option(
    "--watch",
    type=ValueKind("[SECONDS]", number(0.1, 3600).parse),
    is_flag=False,
    flag_value=2.0,
    help="show the writes as they happen, until you press q or Ctrl-C. SECONDS is the time between updates (default 2)",
)
@click.option(
    "-o", "--output", type=one_of("yaml|json"), help="print the whole report as one YAML or JSON object, for programs"
)
@kube_options.source_options
@show_options
def top(call: Call, *, watch: float | None, output: str | None, format: str | None) -> ExitCode:
    """Show why Kubernetes is stuck, or why its database is large or busy, and what to do about it.

    The output lists the resources, namespaces and keys that have the most rows and bytes. It also shows which programs
    write most, the rate of writes, and how far compaction (the removal of old revisions) lags behind.

    Examples:
      sudo dqshell -C microk8s kube top
      sudo dqshell -C microk8s kube top --watch
      dqshell kube top --directory backup.db -o json

    After the lists, `kube top` checks the current value of every object, and reports the problems that it has found.
    These include:
    - volumes that are about to be erased;
    - a stalled watch, which means that a component of Kubernetes no longer reacts to changes;
    - damaged values;
    - namespaces that stay in the state Terminating;
    - too many pods or events;
    - unencrypted values in a resource that should be encrypted.

    With --watch, a terminal shows the writes as they happen. A pipe or a file gets one line of JSON for each update.
    """
    if format and output:
        raise InterfaceError("-o and -f exclude each other")
    if watch is not None and kube_options.chosen_path(call) is not None:
        raise InterfaceError("--watch needs a running cluster, not --directory")
    console = call.console
    with kube_options.chosen_source(call) as source:
        if watch is not None:
            watch_writes(console, source.kine, watch, is_for_a_person=console.is_for_a_person and not output)
            return ExitCode.OK
        usage = measure_usage(source.kine, source.is_running, console.progress, has_revisions=source.has_revisions)
        is_text = not (output or format or console.settings.mode in ("json", "jsonl"))
        if is_text:
            _show_usage(console, usage)
        values = check_values(source.kine, usage.keys, console.progress)
        verdict = judge(source.kine, usage, values, source.is_running)
        if is_text:
            _show_verdict(console, usage, values, verdict)
        elif output == "yaml":
            console.write(printing.as_yaml(_as_object(usage, values, verdict)))
        elif output == "json":
            console.write(printing.as_json(_as_object(usage, values, verdict)))
        elif console.settings.mode in ("json", "jsonl"):
            console.line(json.dumps(_as_object(usage, values, verdict)))
        else:
            console.show(("section", "name", "objects", "rows", "bytes", "text"), _rows(usage, values, verdict))
        return ExitCode.FAILED if source.damage else ExitCode.OK


def _largest(shares: Mapping[str, SpaceUsed]) -> list[tuple[str, SpaceUsed]]:
    return sorted(shares.items(), key=lambda item: -item[1].bytes)


def _as_object(usage: Usage, values: ValueFindings, verdict: KubeVerdict) -> dict[str, Any]:
    """Return all measurements as one object, for YAML and JSON."""

    def shares(by_name: Mapping[str, SpaceUsed]) -> list[dict[str, Any]]:
        return [{"name": name, **asdict(share)} for name, share in _largest(by_name)]

    def keys(heads: Iterable[NewestRow]) -> list[dict[str, Any]]:
        return [{"key": head.name, "rows": head.rows, "bytes": head.bytes} for head in heads]

    rate = None if usage.rate is None else round(usage.rate, 2)
    return {
        **asdict(usage.total),
        "current_bytes": usage.current,
        "database_bytes": usage.size,
        "free_bytes": usage.free,
        "gap_rows": usage.gap_rows,
        "revision": usage.compaction.revision,
        "compacted_revision": usage.compaction.mark,
        "compaction_lag": usage.compaction.lag,
        "compaction_is_behind": usage.compaction.is_behind,
        "writes_per_second": rate,
        "resources": shares(usage.resources),
        "namespaces": shares(usage.namespaces),
        "keys_by_rows": keys(usage.busiest),
        "keys_by_bytes": keys(usage.largest),
        "writers": [{"name": name, "writes": count} for name, count in usage.activity.writers.most_common()],
        "undecodable": [
            {"key": key.resource.key(key.namespace, key.name), "reason": why} for key, why in values.undecodable.items()
        ],
        "encrypted": dict(values.encrypted),
        "partly_unknown": dict(values.unknown),
        "verdict": [{"finding": cause.what, "advice": on_one_line(cause.advice) or None} for cause in verdict.findings],
        "checked": verdict.checked,
        "unchecked": verdict.unchecked,
    }


def _rows(usage: Usage, values: ValueFindings, verdict: KubeVerdict) -> list[Sequence[Cell]]:
    """Return all measurements as one table, for -f. The first column says what a row is about."""
    summary = "; ".join(_summary(usage) + _unreadable(usage, values))
    rows: list[Sequence[Cell]] = [("total", None, *astuple(usage.total), summary)]
    for section, shares in (("resource", usage.resources), ("namespace", usage.namespaces)):
        rows += [(section, name, *astuple(share), None) for name, share in _largest(shares)]
    for head in dict.fromkeys(usage.busiest + usage.largest):
        rows.append(("key", head.name, int(not head.deleted), head.rows, head.bytes, None))
    rows += [("writer", name, None, count, None, None) for name, count in usage.activity.writers.most_common()]
    rows += [("undecodable", str(key), 1, None, None, why) for key, why in values.undecodable.items()]
    texts = {
        "checked": [listed(verdict.checked)],
        "unchecked": verdict.unchecked,
        "verdict": [f"{cause.what} {on_one_line(cause.advice)}".strip() for cause in verdict.findings],
    }
    rows += [(section, None, None, None, None, text) for section in texts for text in texts[section]]
    return rows


def _summary(usage: Usage) -> list[str]:
    total, compaction = usage.total, usage.compaction
    rate = (
        "the rate of writes is unknown, because dqshell takes times from Kubernetes' lease renewals, and found too few"
    )
    if usage.rate is not None:
        rate = f"{usage.rate:,.1f} writes a second"
    lines = [
        f"{counted(total.objects, 'object')} in {counted(total.rows, 'row')}, {counted(usage.gap_rows, 'gap row')}",
        f"{readable_size(usage.size)}: {readable_size(usage.current)} in current values, "
        f"{readable_size(total.bytes - usage.current)} in earlier ones, {readable_size(usage.free)} in free pages",
    ]
    if compaction.revision:
        lines += [f"revision {compaction.revision}; {compaction}", rate]
    return lines


def _unreadable(usage: Usage, values: ValueFindings) -> list[str]:
    """The lines that count, by resource, the values that are encrypted or could be decoded only in part."""
    lines = []
    for title, counts in (
        ("encrypted", values.encrypted),
        ("decoded only in part, because dqshell does not know their kind or some of their fields", values.unknown),
    ):
        if counts:
            parts = [f"{name} ({count:,} of {usage.resources[name].objects:,})" for name, count in counts.most_common()]
            lines.append(f"{title}: {', '.join(parts)}")
    return lines


def _show_usage(console: Console, usage: Usage) -> None:
    """The summary and the tables as text. On a terminal, they are shortened to fit."""
    width, most = None, MAX_SHOWN_KEYS
    if console.is_for_a_person:
        width, most = console.environment.width, _LINES_PER_LIST
    for line in [*_summary(usage), *aligned(_tables(usage, most), width), ""]:
        console.line(line)
    console.flush()  # `check_values` follows, which takes longer


def _show_verdict(console: Console, usage: Usage, values: ValueFindings, verdict: KubeVerdict) -> None:
    """Show what was checked, and the problems, which are the `verdict.causes`.

    `verdict.findings` is the same list, except that without problems, it has one sentence that names the checks.
    """
    for line in _unreadable(usage, values):
        console.paragraph(line)
    if len(values.undecodable) > MAX_SINGLE_FINDINGS:  # the verdict names only so many
        for key, why in values.undecodable.items():
            console.line(f"undecodable: {key}: {why}")
    if verdict.causes:
        console.paragraph(f"checked: {listed(verdict.checked)}. The problems follow below.")
    for text in verdict.unchecked:
        console.paragraph(f"not checked: {text}")
    if verdict.causes or verdict.unchecked:
        console.line("")
    for cause in verdict.findings:
        _show_wrapped(console, cause.what)
        _show_wrapped(console, cause.cure, "  ")
        if cause.command:
            console.line(f"    {cause.command}")  # on one line, so that it can be copied


def _tables(usage: Usage, most: int) -> list[list[tuple[str, str, str, str]]]:
    """The rankings that are not empty, each with a header and about `most` rows."""
    tables = []
    for title, shares in (("resource", usage.resources), ("namespace", usage.namespaces)):
        shown = dict(_largest(shares)[:most])
        if shares:  # also show the resource or namespace with the most rows, even if it takes little space
            busiest = max(shares, key=lambda name: shares[name].rows)
            shown[busiest] = shares[busiest]
        rows = [
            (name, f"{share.objects:,}", f"{share.rows:,}", readable_size(share.bytes)) for name, share in shown.items()
        ]
        tables.append([(title, "objects", "rows", "size"), *rows])
    for title, heads in (("key, by rows", usage.busiest), ("key, by size", usage.largest)):
        rows = [(str(split(head.name)), "", f"{head.rows:,}", readable_size(head.bytes)) for head in heads[:most]]
        tables.append([(title, "", "rows", "size"), *rows])
    writers = usage.activity.writers
    rows = [(name, "", f"{count:,}", f"{count / writers.total():.0%}") for name, count in writers.most_common(most)]
    tables.append([(f"who made the last {counted(writers.total(), 'write')}", "", "writes", "share"), *rows])
    return [table for table in tables if len(table) > 1]


def _show_wrapped(console: Console, text: str, indent: str = "") -> None:
    width = console.environment.width if console.is_for_a_person else 1000
    for line in wrapped(text, width, indent, indent):
        console.line(line)
