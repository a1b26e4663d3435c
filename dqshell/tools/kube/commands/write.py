"""Delete Kubernetes' objects, undelete them, and restore a backup, always by inserting new rows.

Kubernetes keeps its objects in the table `kine`, where the newest row of a key is the object's state. It notices only
new rows, so an UPDATE or DELETE would go unseen. `kube delete` therefore adds a row that marks the key as deleted, and
`kube undelete` adds one with the old value.

Each command opens the table, and its source if it has one. It lets tools/kube/writing/ choose the steps, and gives them
to carrying_out.py, which shows them, asks, and writes.
"""

import os
from collections.abc import Sequence

import click

from ....commands.framework.call import Call
from ....commands.framework.options import dry_run_option, show_options, yes_option
from ....commands.framework.parsing import Command, ValueKind, together
from ....commands.framework.result import CommandResult
from ....errors import InterfaceError, ProgrammingError
from ....node_data.copying import backup
from ..kine import Kine
from ..served_resources import ObjectCatalog
from ..sources import HistoryLimits, KineSource
from ..writing.draft import Draft, deletion
from ..writing.restoration import restoration
from ..writing.undeletion import NotInSource, PartlyInSource, undeletion
from . import kube_options
from .carrying_out import carry_out

_RECENT_ARCHIVE_ENTRIES = 10_000

_erase_option = click.option(
    "--erase-volumes",
    is_flag=True,
    help="let Kubernetes erase the data of volumes that lose their claim. Without this option, dqshell protects "
    "that data",
)
_writing_options = together(kube_options.database_option, _erase_option, yes_option, dry_run_option, show_options)


@click.command(cls=Command, changes=True)
@kube_options.resource_argument(required=True)
@click.argument("name", type=ValueKind("NAME"), required=False, metavar="NAME")
@kube_options.namespace_option
@_writing_options
def delete(call: Call, *words: str) -> CommandResult:
    """Delete an object that is stuck or damaged, directly in the datastore. This bypasses Kubernetes' admission control
    and finalizers, so prefer kubectl wherever it works.

    dqshell shows its plan, and asks you to confirm it. It then deletes the object only if the object has not changed in
    the meantime.

    Examples:
      sudo dqshell -C microk8s kube delete secret broken -n shop

    If the deletion may leave a volume without its claim, dqshell first sets the volume's reclaim policy to Retain, so
    that Kubernetes keeps the volume's data.
    """
    with kube_options.cluster_table(call) as kine:
        return carry_out(call, kine, lambda: deletion(kine, _key(call, kine, words)))


@click.command(cls=Command, changes=True)
@kube_options.resource_argument(required=True)
@click.argument("name", type=ValueKind("NAME"), required=False, metavar="NAME")
@kube_options.namespace_option
@click.option(
    "--directory",
    type=kube_options.SOURCE,
    help="read the deleted object from a node's data directory, an archive or a backup",
)
@kube_options.at_option
@_writing_options
def undelete(call: Call, *words: str) -> CommandResult:
    """Bring back a deleted object, or cancel a deletion that is in progress. This bypasses Kubernetes' admission
    control.

    A running cluster keeps a deleted object only until Kubernetes compacts its database, which it does every few
    minutes. After that, use --directory to read the object from a data directory, an archive or a backup.

    Examples:
      sudo dqshell -C microk8s kube undelete pvc data -n shop
      sudo dqshell -C microk8s kube undelete namespace shop --directory /backup/microk8s

    Whatever Kubernetes has deleted together with the object comes back, too:
    - the contents of a namespace;
    - the objects of a CustomResourceDefinition;
    - the objects that the deleted object owned;
    - the volumes of claims.

    dqshell does not bring back a pod that has a controller, because the controller creates a new pod.

    Objects come back with their old uid. Volumes get the reclaim policy Retain, so that Kubernetes keeps their data.
    Objects that exist now are not changed.
    """
    directory = kube_options.chosen_path(call)
    with kube_options.cluster_table(call) as kine:
        if directory is None:
            source = KineSource(kine, is_running=True)
            return carry_out(call, kine, lambda: undeletion(kine, source, _key(call, kine, words)))
        return carry_out(call, kine, lambda: _undeletion_from(call, kine, directory, words))


def _undeletion_from(call: Call, kine: Kine, path: str, words: Sequence[str]) -> Draft:
    """Plan to undelete from a path. An archive may hold weeks, so read its end first, and more only if needed.

    If the object is missing or incomplete in the entries that were read, and the archive has earlier ones
    (`has_earlier`), the next attempt reads four times as many. ProgrammingError also leads to another attempt, because
    `_key` raises it for a resource that the source lacks.
    """
    entries = _RECENT_ARCHIVE_ENTRIES
    while True:
        with kube_options.file_source(call, path, HistoryLimits(entries=entries), is_for_writing=True) as source:
            try:
                return undeletion(kine, source, _key(call, source.kine, words))
            except NotInSource, PartlyInSource, ProgrammingError:
                if not source.has_earlier:
                    raise
        entries *= 4


@click.command(cls=Command, changes=True)
@click.argument("file", type=kube_options.SOURCE)
@kube_options.namespace_option
@kube_options.at_option
@_writing_options
def restore(call: Call, file: str, *, namespace: str | None) -> CommandResult:
    """Return the objects to the state that they have in FILE, while Kubernetes keeps running. This bypasses Kubernetes'
    admission control and finalizers.

    FILE is a backup made by dqshell or by `microk8s dbctl backup`, a node's data directory, or an archive. Objects that
    are not in FILE are deleted, except for nodes, volumes that may hold data, and objects that Kubernetes removes by
    itself.

    Examples:
      sudo dqshell -C microk8s kube restore backup.db --dry-run
      sudo dqshell -C microk8s kube restore backup-2027-01-31.tar.gz
      sudo dqshell -C microk8s kube restore /backup/microk8s --at 02:10 -n shop

    dqshell restores only the desired state of each object, such as the spec of a Deployment. The controllers of
    Kubernetes then create and remove pods to match that state, so you do not have to restart anything.

    Before the restore, dqshell sets the reclaim policy of the affected volumes to Retain, so that Kubernetes keeps
    their data.
    """
    console = call.console
    with kube_options.cluster_table(call) as kine, kube_options.file_source(call, file, is_for_writing=True) as source:
        if os.path.isfile(file) and backup.has_manifest(file):
            backup.compare_with_manifest(file, console.progress)
        console.progress(f"checking {file}")
        # Damage may hide keys of the backup, and then their objects would be deleted from the cluster.
        assert source.node is not None  # `node` reads the files; only a running cluster has none
        verdict = source.node.check(file, console.progress)
        verdict.refuse_damage(file)
        for line in verdict.notices(file):
            console.notice(line)
        console.progress(f"comparing {file} with the cluster")
        return carry_out(call, kine, lambda: restoration(kine, source.kine, namespace))


def _key(call: Call, kine: Kine, words: Sequence[str]) -> str:
    """Return the key of the one object that the arguments name. Raises Error."""
    resources, names = kube_options.resources_and_names(ObjectCatalog(kine), words)
    if len(resources) != 1 or len(names) != 1:
        raise InterfaceError("name one resource and one object, as in: pod web-1")
    return kube_options.key_of(resources[0], kube_options.chosen_namespace(call, resources), names[0])
