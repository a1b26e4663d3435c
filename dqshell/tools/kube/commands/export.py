"""Export Kubernetes' objects for a new cluster, or to etcd.

`kube export` moves the objects out of dqlite, from a running cluster or from a backup. It writes either manifests for
`kubectl apply`, or all keys unchanged into etcd, the datastore that Kubernetes usually has. tools/kube/ does the
copying. This module reports what was left out, and prints the steps that remain for the user.
"""

import os
from contextlib import closing
from itertools import groupby

import click

from ....commands.framework.call import Call
from ....commands.framework.options import NO_KEY_FROM_STDIN, show_options, yes_option
from ....commands.framework.parsing import DIRECTORY, Command, PathKind, ValueKind
from ....commands.framework.result import CommandResult
from ....errors import Error, InterfaceError
from ....errors.facts import ExitCode
from ....output.console import Console
from ....output.remaining_steps import step_lines
from ....shell_command import shell_command, writer
from ....system.next_step import NextStep
from ....wording import counted, listed
from .. import manifests
from ..dependencies import NamespaceExport
from ..etcd import Etcd
from ..resources import DEFINITIONS, MAX_NAMED_OBJECTS, NAMESPACES, SERVICES
from ..served_resources import ObjectCatalog
from ..sources import KineSource
from . import kube_options

_PEM_FILE = PathKind("FILE", NO_KEY_FROM_STDIN)


@click.command(cls=Command)
@click.argument("dir", type=DIRECTORY, required=False)
@kube_options.namespace_options
@click.option(
    "--etcd",
    type=ValueKind("URL"),
    help="copy all keys into the empty etcd at this URL, instead of writing manifests into DIR",
)
@click.option("--etcd-ca", type=_PEM_FILE, help="trust this CA certificate when connecting to etcd")
@click.option("--etcd-cert", type=_PEM_FILE, help="present this client certificate to etcd")
@click.option("--etcd-key", type=_PEM_FILE, help="read the private key for --etcd-cert from this file")
@kube_options.source_options
@yes_option
@show_options
def export(
    call: Call,
    dir: str | None = None,
    *,
    etcd: str | None,
    etcd_ca: str | None,
    etcd_cert: str | None,
    etcd_key: str | None,
) -> CommandResult:
    """Write the objects as manifests into DIR, so that you can apply them to a new cluster. With --etcd, copy all keys
    into an empty etcd instead.

    Afterwards, dqshell prints the steps that remain for you to do. The manifests include Secrets, so only their owner
    can read the files.

    Examples:
      sudo dqshell -C microk8s kube export manifests
      dqshell kube export shop -n shop --directory backup.db
      dqshell kube export --etcd http://127.0.0.1:2379 --directory backup.db

    The manifests leave out the built-in objects of Kubernetes. They also leave out objects that a controller can create
    again, such as the pods of a Deployment.

    If you export one namespace with -n, the manifests also include the volumes, CustomResourceDefinitions and classes
    that this namespace needs.

    The exit code is 1 if an object cannot be exported completely, for example because it is encrypted.
    """
    namespace = kube_options.chosen_namespace(call, ())
    if (dir is None) == (etcd is None):
        raise InterfaceError("name either an output directory for the manifests, or an etcd with --etcd")
    if dir is not None:
        with kube_options.chosen_source(call) as source:
            return _to_manifests(call.console, source, dir, namespace)
    if namespace is not None:
        raise InterfaceError("--etcd copies all keys, so it takes no namespace")
    with closing(Etcd(etcd or "", etcd_ca, etcd_cert, etcd_key)) as target, kube_options.chosen_source(call) as source:
        return _to_etcd(call.console, source, target)


def _result(
    console: Console, done: str, to: str, count: int, steps: list[NextStep], is_complete: bool
) -> CommandResult:
    """The result of an export. `done` is its headline, `to` the directory or URL, and `count` its objects or keys."""
    result = CommandResult.record(
        *step_lines(done, steps, console), to=to, exported=count, complete=is_complete, next_steps=list(map(str, steps))
    )
    return result.with_exit_code(ExitCode.OK if is_complete else ExitCode.FAILED)


def _to_manifests(console: Console, source: KineSource, path: str, namespace: str | None) -> CommandResult:
    """Write the manifests, and say how to apply them.

    With a `namespace`, `part` chooses that namespace's objects, and the cluster-wide objects that they need. The export
    is incomplete if an object had a problem, or if the source is damaged.
    """
    catalog = ObjectCatalog(source.kine)
    part = None
    if namespace is not None:
        namespace_object = catalog.object(NAMESPACES.key("", namespace))
        if namespace_object is None:
            raise Error(f"there is no namespace {namespace}")
        part = NamespaceExport(catalog, namespace_object)
    objects = part.objects() if part else catalog.objects()
    exported = manifests.export(objects, list(catalog.objects(SERVICES)), path, console.progress)
    for reason, count in exported.left_out.most_common():
        console.notice(f"the export leaves out {reason} ({count:,} found)")
    if part:
        _tell_about_the_rest(console, part, exported)
    for is_warning, message in exported.caveats.messages():
        if is_warning:
            console.warning(message)
        else:
            console.notice(message)
    for problem in exported.problems:
        console.warning(problem)
    _tell_how_to_read(console, path)
    apply = ["kubectl", "apply"]
    if exported.has_large:  # a plain apply repeats each manifest in an annotation, whose size is limited
        apply.append("--server-side")
    apply.append("-f")
    commands = [shell_command(*apply, path)]
    if exported.has_definitions:  # custom resources are refused until their definitions are established
        definitions = os.path.join(path, manifests.DEFINITIONS_FILE)
        wait = shell_command("kubectl", "wait", "--for=condition=Established", "-f", definitions)
        commands[:0] = [shell_command(*apply, definitions), wait]
    steps = [NextStep("", command) for command in commands]
    done = f"{path} has {counted(exported.written, 'object')}"
    is_complete = not (exported.problems or source.damage)
    return _result(console, done, path, exported.written, steps, is_complete)


def _tell_how_to_read(console: Console, path: str) -> None:
    """Under sudo, only root can read the export, and only the user has the credentials for the new cluster."""
    if writer().sudo and (user := console.environment.variables.get("SUDO_USER")):
        chown = shell_command("chown", "-R", "--", f"{user}:", path)
        console.notice(f"to let your kubectl read the files, first run:\n  {chown}")


def _tell_about_the_rest(console: Console, part: NamespaceExport, exported: manifests.ExportResult) -> None:
    """Say what an export of one namespace has from outside it, and what it lacks.

    `part.referring()` yields the cluster-wide objects that refer to the namespace, but are not exported. Those that
    even a full export would leave out (`why_left_out`) get no warning. `part.elsewhere` maps each object that is needed
    from another namespace to an exported object that refers to it.
    """
    included = [key for key in exported.cluster_wide if key.path != NAMESPACES.path]
    for resource, keys in groupby(included, lambda key: key.resource.name):
        names = listed([key.name for key in keys], MAX_NAMED_OBJECTS)
        console.notice(f"the export also includes these {resource}, because the namespace needs them: {names}")
    if any(key.path == DEFINITIONS.path for key in included):
        console.notice(
            "the export has custom resources. Operators that run outside this namespace are not exported, so install "
            "them in the new cluster yourself"
        )
    for stored in part.referring():
        if not manifests.why_left_out(stored.key, stored.object, set()):
            console.warning(
                f"the cluster-wide object '{stored.key}' refers to this namespace, but is not exported. Copy it "
                "separately if the new cluster needs it"
            )
    for name, key in part.elsewhere.items():
        console.warning(
            f"{key} refers to {name}, which is in another namespace and is not exported. Copy that object separately"
        )


def _to_etcd(console: Console, source: KineSource, etcd: Etcd) -> CommandResult:
    """Copy all keys, and say how to start Kubernetes on them. If the source is damaged, the exit code is 1.

    A revision is the number of a write. etcd numbers its writes anew, so clients that remember a higher revision would
    miss changes. They must be restarted.
    """
    revision = source.kine.revision()
    copied = etcd.copy(source.kine, console.progress)
    if source.is_running and (written := source.kine.revision() - revision):
        console.warning(
            f"Kubernetes made {counted(written, 'write')} during the copy, so etcd may lack the newest changes"
        )
    texts = [
        "If an API server has run since the copied state, stop all API servers, and export again into a new etcd",
        f"Start each API server with --etcd-servers={etcd.url}, and with its encryption configuration, if it has one",
        "Restart all kubelets, controllers and operators: revisions start again, so their watches would miss changes",
    ]
    steps = [NextStep(text) for text in texts]
    done = f"{etcd.url} has {counted(copied.keys, 'key')}, {copied.with_lifetime:,} of them with a TTL"
    return _result(console, done, etcd.url, copied.keys, steps, is_complete=not source.damage)
