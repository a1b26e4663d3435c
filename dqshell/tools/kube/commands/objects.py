"""Show Kubernetes' objects, for `kube get`.

It works like `kubectl get`, but reads the table `kine` in dqlite, or a backup of it, and so needs no API server. A
damaged or encrypted object does not end the list. It gets a warning at the end.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from copy import copy
from itertools import chain
from time import time

import click

from ....commands.framework.call import Call
from ....commands.framework.options import one_of, show_options
from ....commands.framework.parsing import Command, ValueKind
from ....errors import Error, InterfaceError
from ....errors.facts import ExitCode
from ....output.console import Cell, Console
from ....shell_command import shell_command
from ....wording import counted, readable_size
from .. import printing
from ..object_values import Encrypted, dig, finalizers_of, is_being_deleted, records, seconds
from ..protobuf import Object
from ..resources import Resource, split
from ..served_resources import ObjectCatalog, StoredObject, hide_secrets
from . import kube_options

_COLUMNS = ("resource", "namespace", "name", "status", "created", "revision", "bytes")
_PRINTERS = {"yaml": (printing.as_yaml, printing.list_as_yaml), "json": (printing.as_json, printing.list_as_json)}

_AGE_UNITS = (("y", 365 * 86400), ("d", 86400), ("h", 3600), ("m", 60))


@click.command(cls=Command)
@kube_options.resource_argument(required=False)
@click.argument("names", type=ValueKind("NAME"), nargs=-1)
@kube_options.namespace_options
@click.option(
    "-o",
    "--output",
    type=one_of("yaml|json|name|wide"),
    help="choose the output format, as in kubectl. The format `wide` adds the revision and the size of each object",
)
@click.option("--show-managed-fields", is_flag=True, help="include the field managedFields in YAML and JSON output")
@kube_options.secrets_option
@kube_options.source_options
@show_options
def get(
    call: Call, *words: str, output: str | None, format: str | None, show_managed_fields: bool, show_secrets: bool
) -> ExitCode:
    """List the objects of RESOURCE, such as pods, or the objects of all resources. With `-o yaml` or `-o json`, show
    the whole objects, as kubectl does.

    The exit code is 1 if an object is missing, or cannot be decoded.

    Examples:
      sudo dqshell -C microk8s kube get pods -A
      sudo dqshell -C microk8s kube get deploy web -n shop -o yaml
      dqshell kube get secret db -n shop -o yaml --show-secrets --directory backup.db
      dqshell kube get -o json --directory /backup/microk8s --at 02:10
    """
    if format and output not in (None, "wide"):
        raise InterfaceError("-o and -f exclude each other")
    console = call.console
    with kube_options.chosen_source(call) as source:
        catalog = ObjectCatalog(source.kine)
        resources, names = kube_options.resources_and_names(catalog, words)
        namespace = kube_options.chosen_namespace(call, resources)
        display = _ObjectDisplay(console, catalog, show_managed_fields, show_secrets, source.has_revisions)
        objects: Iterable[StoredObject]
        if names:
            objects = _objects_named(catalog, resources, namespace, names)
        elif resources:
            objects = chain.from_iterable(catalog.objects(resource, namespace) for resource in resources)
        else:
            objects = catalog.objects(None, namespace)
        objects = display.watch(objects)
        if output in ("yaml", "json"):
            display.documents(objects, output, is_single=len(resources) == len(names) == 1)
        elif output == "name":
            display.names(objects)
        else:
            settings = copy(console.settings)
            if console.on_terminal and not format and settings.mode == "table":
                settings.set_mode("auto")  # this mode fits the table to the terminal's width
            with console.formatted(settings):
                display.table(
                    objects, has_resource=len(resources) != 1, has_namespace=namespace is None, is_wide=output == "wide"
                )
        if resources and not any(resource.is_namespaced for resource in resources):
            namespace = None  # it did not limit the search, so the notice about an empty list must not name it
        display.finish(namespace)
        return ExitCode.FAILED if display.has_failed or source.damage else ExitCode.OK


def _objects_named(
    catalog: ObjectCatalog, resources: Sequence[Resource], namespace: str | None, names: Sequence[str]
) -> list[StoredObject]:
    """Return the objects with these names. Raises Error if one of them is missing."""
    objects = []
    for key in [kube_options.key_of(resource, namespace, name) for resource in resources for name in names]:
        stored = catalog.object(key)
        if stored is None:
            advice = ""
            missing = split(key)
            if missing and catalog.kine.latest(key) is not None:  # its newest row records a deletion
                undelete = shell_command("dqshell", "kube", "undelete", *missing.words)
                advice = f"The object was deleted. To bring it back:\n  {undelete}"
            raise Error(f"{missing} not found", advice=advice)
        objects.append(stored)
    return objects


def _is_damaged(stored: StoredObject) -> bool:
    """Whether the value cannot be decoded. An encrypted one cannot be read either, but nothing is wrong with it."""
    return stored.problem is not None and not isinstance(stored.problem, Encrypted)


class _ObjectDisplay:
    """Shows objects, and then says what was hidden or could not be read.

    `has_managed_fields`, `has_secrets` and `has_revisions` say whether the output includes these parts.
    """

    def __init__(
        self, console: Console, catalog: ObjectCatalog, has_managed_fields: bool, has_secrets: bool, has_revisions: bool
    ) -> None:
        self._console = console
        self._catalog = catalog
        self._has_managed_fields = has_managed_fields
        self._has_secrets = has_secrets
        self._has_revisions = has_revisions
        self._count = 0  # objects so far
        self._hidden = 0  # Secrets whose data were hidden
        self._warnings: Counter[str] = Counter()  # each with the number of objects that it concerns
        self.has_failed = False

    def watch(self, objects: Iterable[StoredObject]) -> Iterator[StoredObject]:
        """Yield the same objects, and note for `finish` how many there are, and which are damaged."""
        for stored in objects:
            self._count += 1
            if _is_damaged(stored):
                self.has_failed = True
                self._warnings[f"{stored.key} cannot be decoded: {stored.problem}"] = 1
            yield stored

    def finish(self, namespace: str | None) -> None:
        for text, count in self._warnings.items():
            if count > 1:
                text += f" ({counted(count, 'object')})"
            self._console.warning(text)
        if self._hidden:
            self._console.notice(f"the data of {counted(self._hidden, 'Secret')} are hidden: use --show-secrets")
        if not self._count:
            self._console.notice(kube_options.nothing_found("objects", namespace))

    def documents(self, objects: Iterable[StoredObject], output: str, is_single: bool) -> None:
        """Write the objects as YAML or JSON: a single one by itself, and any other number as a List."""
        readable = (self._document_of(stored) for stored in objects if not _is_damaged(stored))
        as_document, as_list = _PRINTERS[output]
        pieces: Iterator[str]
        if is_single:
            pieces = map(as_document, readable)
        else:
            pieces = as_list(readable)
        for piece in pieces:
            self._console.write(piece)

    def _document_of(self, stored: StoredObject) -> Object:
        """Return the object as it is to be shown. Of an encrypted one, only what its key tells is known.

        `stored.head` is the object's newest row, whose id is its revision. `stored.lacks` is a sentence about the parts
        of the object that dqshell cannot decode, or "".
        """
        obj, key = stored.object, stored.key
        if isinstance(stored.problem, Encrypted):
            encrypted = f"{key.resource.name} that are encrypted ({stored.problem.provider})"
            self._warnings[f"dqshell shows only the names of the {encrypted}"] += 1
            resource = self._catalog.at(key.path)
            metadata = {"name": key.name, "resourceVersion": str(stored.head.id)}
            if key.namespace:
                metadata["namespace"] = key.namespace
            obj = {"kind": resource.kind or resource.name, "metadata": metadata, "encrypted": stored.problem.provider}
        elif stored.lacks:
            self._warnings[f"{key.resource.name}: {stored.lacks}"] += 1
        if not self._has_managed_fields:
            obj["metadata"].pop("managedFields", None)
        if not self._has_revisions:
            del obj["metadata"]["resourceVersion"]
        if not self._has_secrets and hide_secrets(obj):
            self._hidden += 1
        return obj

    def names(self, objects: Iterable[StoredObject]) -> None:
        for stored in objects:
            resource = self._catalog.at(stored.key.path)
            kind = resource.kind.lower() or resource.plural
            if resource.group:
                kind += f".{resource.group}"
            self._console.line(f"{kind}/{stored.key.name}")

    def table(self, objects: Iterable[StoredObject], has_resource: bool, has_namespace: bool, is_wide: bool) -> None:
        """Write the objects as a table. Programs get fixed columns, and people only those that tell something."""
        console = self._console
        rows = [self._row(stored) for stored in objects]
        if not console.is_for_a_person:
            console.show(_COLUMNS, rows)
        elif rows:
            columns = dict(zip(_COLUMNS, map(list, zip(*rows, strict=True)), strict=True))
            columns["age"] = list(map(_age, columns["created"]))
            columns["size"] = list(map(readable_size, columns["bytes"]))
            is_shown = {
                "resource": has_resource,
                "namespace": has_namespace and any(columns["namespace"]),
                "name": True,
                "status": any(columns["status"]),
                "age": True,
                "revision": is_wide,
                "size": is_wide,
            }
            shown = [name for name in is_shown if is_shown[name]]
            renderer = console.renderer(fits=not is_wide)
            renderer.columns(shown)
            renderer.rows([tuple(cell or "" for cell in row) for row in zip(*map(columns.get, shown), strict=True)])
            renderer.finish()

    def _row(self, stored: StoredObject) -> list[Cell]:
        key, head = stored.key, stored.head
        created = dig(stored.object, "metadata", "creationTimestamp", of=str) or None
        revision = head.id if self._has_revisions else None
        return [key.resource.name, key.namespace or None, key.name, _status(stored), created, revision, head.size]


# The columns STATUS and AGE. As in kubectl, the status depends on the kind: "2/3 ready" for a Deployment, or
# "CrashLoopBackOff, 0/1 ready" for a pod. A kind without a rule of its own shows its phase, or else a condition such as
# "Ready".


def _age(created: str | None) -> str:
    created_at = seconds(created)
    if created_at:
        return _kubectl_age(time() - created_at)
    return ""


def _kubectl_age(seconds: float) -> str:
    """A time span as kubectl shows ages: "45s", "17m", "3d"."""
    for unit, length in _AGE_UNITS:
        if seconds >= 2 * length:
            return f"{int(seconds // length)}{unit}"
    return f"{int(max(seconds, 0))}s"


def _status(stored: StoredObject) -> str:
    """Return the text of the column STATUS."""
    if stored.problem:
        if isinstance(stored.problem, Encrypted):
            return "encrypted"
        return "undecodable"
    obj = stored.object
    if is_being_deleted(obj):
        if finalizers := finalizers_of(obj):
            return f"Terminating, waits for {', '.join(finalizers)}"
        return "Terminating"
    return _status_by_kind(stored.key.resource.kind, obj) or dig(obj, "status", "phase", of=str) or _readiness(obj)


def _status_by_kind(kind: str, obj: Object) -> str:
    """Return the status of a kind that has a summary of its own, and "" for the other kinds."""
    spec, state = dig(obj, "spec", of=dict), dig(obj, "status", of=dict)
    match kind:
        case "Pod":
            return _pod_status(spec, state)
        case "Deployment" | "ReplicaSet" | "StatefulSet" | "ReplicationController":
            return f"{state.get('readyReplicas', 0)}/{spec.get('replicas', 1)} ready"
        case "DaemonSet":
            return f"{state.get('numberReady', 0)}/{state.get('desiredNumberScheduled', 0)} ready"
        case "Job":
            return f"{state.get('succeeded', 0)}/{spec.get('completions', 1)} complete"
        case "CronJob":
            schedule: str = dig(spec, "schedule", of=str)
            return f"{schedule}, suspended" if spec.get("suspend") else schedule
        case "Service":
            return f"{spec.get('type', '')} {spec.get('clusterIP') or spec.get('externalName', '')}".strip()
        case "Secret":
            return str(obj.get("type", ""))
        case "Lease":
            return str(spec.get("holderIdentity", ""))
        case "Event":
            return f"{obj.get('reason', '')}: {obj.get('message', '')}"
    return ""


def _pod_status(spec: Object, state: Object) -> str:
    containers = records(state, "containerStatuses")
    ready = [container for container in containers if container.get("ready")]
    # Why a container waits, such as CrashLoopBackOff, tells more than the phase of the pod.
    waiting = [dig(container, "state", "waiting", "reason", of=str) for container in containers]
    reasons = (reason for reason in (*waiting, state.get("reason")) if reason)
    phase = next(reasons, state.get("phase", "Pending"))
    return f"{phase}, {len(ready)}/{len(records(spec, 'containers'))} ready"


def _readiness(obj: Object) -> str:
    for condition in records(obj, "status", "conditions"):
        if condition.get("type") in ("Ready", "Available", "Established"):
            name = str(condition["type"])
            if condition.get("status") == "True":
                return name
            return f"Not{name}"
    return ""
