"""Share what all commands for Kubernetes need: options, the table, and the reading of RESOURCE and NAME.

Kubernetes keeps its objects in the table `kine`. A `Kine` runs the queries on that table, and a `KineSource` adds where
it comes from, and whether it is complete. `chosen_source` opens the source that the options select:

    kube get pods                                     the running cluster
    kube get pods --directory backup.db               a backup, a node's data directory, or an archive
    kube get pods --directory /backup/k8s --at 02:10  the same, as it was at that time
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

import click

from ....applications.kubernetes import Kubernetes
from ....commands.framework.call import Call
from ....commands.framework.parsing import PathKind, ValueKind, together
from ....errors import ConfigurationError, Error, InterfaceError, NoLeader
from ....sql.executor import check_reads
from ..kine import SessionKine
from ..resources import BUILT_IN, Resource
from ..served_resources import ObjectCatalog
from ..sources import HistoryLimits, KineSource, open_source

DATABASE = Kubernetes.database
SOURCE = PathKind("FILE", "dqshell cannot read a data directory, an archive or a backup from standard input here")

database_option = click.option(
    "--database",
    type=ValueKind("DATABASE"),
    help=f"use this database of Kubernetes  [default: the configured database, or else {DATABASE}]",
)
_directory_option = click.option(
    "--directory",
    type=SOURCE,
    help="read a node's data directory, an archive or a backup, instead of a running cluster",
)
at_option = click.option(
    "--at",
    type=ValueKind("ENTRY|TIME"),
    help="read the data directory or archive as it was after this log entry, or at this time",
)
namespace_option = click.option(
    "-n", "--namespace", type=ValueKind("NAMESPACE"), help="work only with the objects in this namespace"
)
_all_namespaces_option = click.option(
    "-A", "--all-namespaces", is_flag=True, help="include the objects of all namespaces"
)
secrets_option = click.option(
    "--show-secrets", is_flag=True, help="show the data of Secrets, which is otherwise hidden"
)
namespace_options = together(namespace_option, _all_namespaces_option)
source_options = together(database_option, _directory_option, at_option)  # those that `chosen_source` reads


def resource_argument(required: bool) -> Callable[[Callable[..., object]], Callable[..., object]]:
    def complete(_context: click.Context, _parameter: click.Parameter, begun: str) -> list[str]:
        return sorted(resource.plural for resource in BUILT_IN.values() if resource.plural.startswith(begun))

    return click.argument("resource", type=ValueKind("RESOURCE"), required=required, shell_complete=complete)


@contextmanager
def cluster_table(call: Call) -> Iterator[SessionKine]:
    """The table of the running cluster. Raises Error.

    `is_asked_for` lets the session open a configured database without first checking that it exists. This is allowed
    only for the default name, DATABASE.
    """
    database = call.database or DATABASE
    with call.session(database, is_asked_for=database == DATABASE) as session:
        session.exactly_once = False  # --exactly-once would hold the write lock; our writes check their own keys
        yield SessionKine(session)


@contextmanager
def file_source(
    call: Call, path: str, past: HistoryLimits | None = None, *, is_for_writing: bool = False
) -> Iterator[KineSource]:
    """The table at a path, as of --at. Its notices and warnings are shown.

    With `past`, it also has the rows that Kubernetes' compaction has removed, within these limits (see `open_source`).
    `is_for_writing`: its objects are to be written to a cluster, so damage raises Error.
    """
    console = call.console
    console.progress(f"reading {path}")
    database = call.values["database"] or call.environment.variables.get("DQSHELL_DATABASE") or DATABASE
    with open_source(path, database, call.values["at"], past) as source:
        console.progress("")
        for notice in source.notices:
            console.notice(notice)
        for caveat in source.caveats:
            console.caveat(caveat)
        if source.damage and is_for_writing:
            raise Error(
                f"nothing was changed: {source.damage}",
                advice="Use the data of another node, or another backup. From a damaged log, you can also take an "
                "entry before the damage with --at.",
            )
        if source.damage:
            console.warning(source.damage)
        yield source


@contextmanager
def chosen_source(call: Call, past: HistoryLimits | None = None) -> Iterator[KineSource]:
    """The table in --directory, or else that of the cluster. Raises Error."""
    if (path := chosen_path(call)) is not None:
        with file_source(call, path, past) as source:
            yield source
        return
    try:
        with cluster_table(call) as kine:
            yield KineSource(kine, is_running=True)
            check_reads(kine.session, call.console)  # detects stale reads
    except NoLeader as error:
        advice = (
            f"{error.advice} With --directory, this command reads a node's data directory or a backup, and needs no "
            "leader."
        )
        raise error.amended(advice=advice.strip()) from None


def chosen_path(call: Call) -> str | None:
    """The path to read, or None for the running cluster. Raises Error.

    It is the value of --directory. If only --at is given, it is the data directory of the application that -C names.
    """
    path: str | None = call.values["directory"]
    if path is not None or call.values["at"] is None:
        return path
    if not call.application:
        raise ConfigurationError("--at needs --directory")
    return call.data_directories()[0]


def resources_and_names(catalog: ObjectCatalog, words: Sequence[str]) -> tuple[list[Resource], list[str]]:
    """Read "pods web-1", "pod/web-1" or "pods,services". Raises Error."""
    if not words:
        return [], []
    first, *names = words
    if "/" in first:
        if names:
            raise InterfaceError("after RESOURCE/NAME, no other name may follow")
        first, *names = first.split("/", 1)
    if any(not name or "/" in name for name in names):
        raise InterfaceError("a name must not be empty or contain a slash", advice="Give its namespace with -n.")
    resources = [resource for word in first.split(",") for resource in catalog.named(word)]
    return list(dict.fromkeys(resources)), names


def chosen_namespace(call: Call, resources: Sequence[Resource]) -> str | None:
    """The namespace to look in; None for all. As for kubectl, it is "default" if a resource is named."""
    if call.values.get("all_namespaces"):
        return None
    namespace: str | None = call.values["namespace"]
    if namespace:
        return namespace
    return "default" if resources else None


def key_of(resource: Resource, namespace: str | None, name: str) -> str:
    """The key of one object. Raises InterfaceError."""
    if not resource.is_namespaced:
        return resource.key("", name)
    if namespace is None:
        raise InterfaceError("an object cannot be looked up by name in all namespaces", advice="Use -n in place of -A.")
    return resource.key(namespace, name)


def nothing_found(things: str, namespace: str | None) -> str:
    """The notice for an empty list."""
    if namespace:
        return f"no {things} found in the namespace {namespace}"
    return f"no {things} found"
