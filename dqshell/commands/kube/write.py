"""Delete Kubernetes' objects, bring them back, and return to a backup, all by new rows."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Sequence

import click

from ...copies import backup
from ...errors import Error, ExitCode, InterfaceError, PartlyDone, ProgrammingError, Refused
from ...kube import plans
from ...kube.catalog import ObjectCatalog
from ...kube.kine import Kine
from ...kube.resources import split
from ...kube.sources import Past
from ...kube.writing import CHANGE, CREATE, DELETE, Write, write
from ...sql.executor import check_reads
from ...wording import counted, listed
from ..framework.call import Call
from ..framework.options import connection_options, dry_run_option, yes_option
from ..framework.parsing import Command, Kind
from . import options

_SHOWN = 40  # lines of a plan on a terminal; --dry-run shows all
_RECENT = 10_000  # entries of an archive
_DONE = {DELETE: "deleted", CHANGE: "changed", CREATE: "created"}


@click.command(cls=Command, changes=True)
@options.resource_argument(required=True)
@click.argument("name", type=Kind("NAME"), required=False, metavar="NAME")
@options.namespace_option
@options.database_option
@yes_option
@dry_run_option
@connection_options
def delete(call: Call, *words: str) -> ExitCode:
    """Delete an object that is stuck or damaged, by a tombstone. This passes by admission and finalizers.

    Prefer kubectl wherever it works. Shows the plan and asks, and deletes the object only if it has not changed since.

    Examples:
      sudo dqshell -C microk8s kube delete secret broken -n shop
    """
    with options.cluster_table(call) as kine:
        return _carry_out(call, kine, plans.deletion(kine, _key(call, kine, words)))


@click.command(cls=Command, changes=True)
@options.resource_argument(required=True)
@click.argument("name", type=Kind("NAME"), required=False, metavar="NAME")
@options.namespace_option
@click.option("--directory", type=Kind("FILE"), help="take it from a node's data directory, an archive or a backup")
@options.at_option
@options.database_option
@yes_option
@dry_run_option
@connection_options
def undelete(call: Call, *words: str) -> ExitCode:
    """Bring back a deleted object, or a namespace with all that was in it. This passes by admission.

    The cluster keeps a deleted object until its next compaction, for some minutes. After that, use --directory. Objects
    keep their uid. Leases and events stay deleted, and what exists now stays as it is.

    Examples:
      sudo dqshell -C microk8s kube undelete configmap settings -n shop
      sudo dqshell -C microk8s kube undelete namespace shop --directory /backup/microk8s
    """
    directory = options.chosen_path(call)
    with options.cluster_table(call) as kine:
        if directory is None:
            plan = plans.undeletion(kine, kine, _key(call, kine, words), kine.mark)
        else:
            plan = _undeletion_from(call, kine, directory, words)
        return _carry_out(call, kine, plan)


def _undeletion_from(call: Call, kine: Kine, path: str, words: Sequence[str]) -> plans.WritePlan:
    """Plan to undelete from a path. An archive may hold weeks, so read its end first, and more only if needed."""
    entries = _RECENT
    while True:
        with options.file_source(call, path, Past(entries=entries)) as source:
            try:
                return plans.undeletion(kine, source.kine, _key(call, source.kine, words), source.complete_after)
            except (plans.NotThere, plans.PartlyThere, ProgrammingError):
                if not source.has_earlier:
                    raise
        entries *= 4


@click.command(cls=Command, changes=True)
@click.argument("file", type=Kind("FILE"))
@options.namespace_option
@options.at_option
@options.database_option
@yes_option
@dry_run_option
@connection_options
def restore(call: Call, file: str, *, namespace: str | None) -> ExitCode:
    """Make all objects as they are in FILE, while Kubernetes runs. This passes by admission and finalizers.

    FILE is a backup of dqshell or of `microk8s dbctl backup`, a node's data directory, or an archive. Objects that it
    lacks are deleted; leases and events stay as they are. Only differences are written, so nothing needs a restart.

    Examples:
      sudo dqshell -C microk8s kube restore backup.db --dry-run
      sudo dqshell -C microk8s kube restore backup-2027-01-31.tar.gz
      sudo dqshell -C microk8s kube restore /backup/microk8s --at 02:10 -n shop
    """
    console = call.console
    with options.cluster_table(call) as kine, options.file_source(call, file) as source:
        if os.path.isfile(file) and backup.has_manifest(file):
            backup.verify(file, console.progress)
        console.progress(f"checking {file}")
        # Damage may hide keys of the backup, and then their objects would be deleted from the cluster.
        integrity = source.kine.query("PRAGMA integrity_check(1)")[0][0]
        if integrity != "ok":
            raise Error(f"{file} is damaged: {' '.join(integrity.split())}")
        console.progress(f"comparing {file} with the cluster")
        plan = plans.restoration(kine, source.kine, namespace)
        console.progress("")
        return _carry_out(call, kine, plan)


def _key(call: Call, kine: Kine, words: Sequence[str]) -> str:
    """Return the key of the one object that the arguments name. Raises Error."""
    resources, names = options.resources_and_names(ObjectCatalog(kine), words)
    if len(resources) != 1 or len(names) != 1:
        raise InterfaceError("name one resource and one object, as in: pod web-1")
    return options.key_of(resources[0], options.chosen_namespace(call, resources), names[0])


def _tally(steps: Sequence[Write], words: dict[str, str]) -> str:
    """Count the steps in a phrase such as "deleted 2 objects, created 1 object". `words` has each action's verb."""
    counts = Counter(step.action for step in steps)
    return ", ".join(f"{word} {counted(counts[action], 'object')}" for action, word in words.items() if counts[action])


def _carry_out(call: Call, kine: Kine, plan: plans.WritePlan) -> ExitCode:
    """Show a plan, ask, and write it. Raises Error."""
    console = call.console
    is_dry = call.values["dry_run"]
    check_reads(kine.session, console)
    shown = plan.steps
    if console.is_for_a_person and not is_dry:
        shown = shown[:_SHOWN]
    for step in shown:
        console.line(f"{step.action} {split(step.name)}")
    if more := len(plan.steps) - len(shown):
        console.line(f"and {more:,} more, which --dry-run shows")
    for warning in plan.warnings:
        options.warn(console, warning)
    code = ExitCode.FAILED if plan.is_partial else ExitCode.OK
    if not plan.steps:
        console.line("nothing to do")
        return code
    console.line("This passes by Kubernetes' admission, validation and finalizers.")
    if is_dry:
        return code
    console.confirm(_tally(plan.steps, {action: action for action in _DONE}).capitalize())
    written = write(kine, plan.steps, console.progress)
    console.detail(f"the longest write took {written.longest * 1000:.0f} ms")
    if written.done:
        console.line(_tally(written.done, _DONE))
    if not written.skipped:
        return code
    keys = [str(split(name)) for name in dict.fromkeys(step.name for step in written.skipped)]
    message = f"not written, because it has changed since the plan: {listed(keys, _SHOWN)}"
    kind = PartlyDone if written.done else Refused
    raise kind(message, advice="Run it again for a new plan.")
