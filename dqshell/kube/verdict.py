"""Say in words why the database is large or busy, and what to do."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice

from ..system.shell_command import shell_command
from ..wording import counted
from .resources import split
from .usage import DELETIONS, UNNAMED, Usage
from .values import short_size

NAMED = 3  # undecodable values that get a finding each

_BUSY = 20.0  # writes a second; an idle control plane makes about one
_LARGE = 50_000_000  # bytes; each node holds the database in memory, and writes all of it with each snapshot
_HOT_ROWS = 500
_MANY_GAPS = 1_000


@dataclass(frozen=True)
class Cause:
    """A finding of `kube top`, and what to do about it."""

    finding: str
    advice: str = ""


def verdict(usage: Usage) -> list[Cause]:
    """The findings, the most urgent one first. There is at least one."""
    causes = [*_damage(usage), *_compaction(usage), *_load(usage), *_size(usage)]
    return causes or [Cause("Nothing stands out: the database is neither large nor busy, and compaction keeps up.")]


def _kube(*words: str) -> str:
    return shell_command("dqshell", "kube", *words)


def _damage(usage: Usage) -> Iterator[Cause]:
    for key, why in islice(usage.undecodable.items(), NAMED):
        yield Cause(
            f"{key} cannot be decoded: {why}. One damaged value makes every list of {key.resource.name} fail.",
            f"If kubectl cannot read it either: {_kube('delete', *key.words)}",
        )
    if len(usage.undecodable) > NAMED:
        yield Cause(f"{len(usage.undecodable):,} values cannot be decoded in all.")


def _compaction(usage: Usage) -> Iterator[Cause]:
    if usage.compaction.is_behind:
        yield Cause(
            f"The {usage.compaction}, so every list reads replaced rows, too.",
            "The leader's k8s-dqlite should compact every 5 minutes. Check that it runs there, and "
            "kine-compact-interval in its tuning.yaml. It logs a failure only with --log-level=trace.",
        )
    if usage.gap_rows >= _MANY_GAPS:
        yield Cause(
            f"There are {counted(usage.gap_rows, 'gap row')}, with which old releases fill missing revisions.",
            "They hold no data. MicroK8s 1.32 and later write none.",
        )


def _load(usage: Usage) -> Iterator[Cause]:
    writers = usage.activity.writers
    if usage.rate is not None and usage.rate >= _BUSY:
        finding = f"Kubernetes is busy, with {usage.rate:,.0f} writes a second."
        named = [(name, count) for name, count in writers.most_common() if name not in (UNNAMED, DELETIONS)]
        if named and named[0][1] * 3 >= writers.total():  # it makes a third of all writes, or more
            name, count = named[0]
            yield Cause(f"{finding} {name} makes {count / writers.total():.0%} of them.", "Slow it down, or stop it.")
        else:
            yield Cause(finding, f"To see what changes: {_kube('history', '--all', '--last', '50')}")
    for head in usage.busiest[:3]:
        key = split(head.name)
        is_hot = head.rows >= _HOT_ROWS and head.rows * 5 >= usage.total.rows  # a fifth of the table, or more
        if key and is_hot:
            yield Cause(
                f"{key} has {head.rows / usage.total.rows:.0%} of all rows ({head.rows:,}, {short_size(head.bytes)}).",
                f"To see who rewrites it, and what changes: {_kube('history', *key.words, '--last', '10')}",
            )


def _size(usage: Usage) -> Iterator[Cause]:
    if usage.free * 2 >= usage.size and usage.free >= _LARGE / 5:
        yield Cause(
            f"{short_size(usage.free)} of {short_size(usage.size)} are free pages. New rows use them, but until then "
            "each node holds them in memory and writes them with each snapshot.",
            "VACUUM gives them back, but blocks Kubernetes' writes while it runs. "
            "Stop the API servers first. dqshell refuses it on releases before 1.18.2.",
        )
    if usage.total.bytes >= _LARGE:
        name, share = max(usage.resources.items(), key=lambda item: item[1].bytes)
        finding = (
            f"The database is large: {name} take {share.bytes / usage.total.bytes:.0%} of "
            f"{short_size(usage.total.bytes)}, with {counted(share.objects, 'object')} in {counted(share.rows, 'row')}."
        )
        if usage.current * 4 < usage.total.bytes:
            yield Cause(
                finding, f"Current values are only {short_size(usage.current)}; compaction removes most others."
            )
        else:
            yield Cause(finding, f"Delete with kubectl what you do not need. To list them: {_kube('get', name, '-A')}")
