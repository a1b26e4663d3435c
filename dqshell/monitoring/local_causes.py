"""Find out why the node of this machine does not answer. This reads all of its data.

From the network, a node that is down only refuses connections. Its data directory may show the cause, such as a damaged
segment. So if `health` runs on that machine, it has tools/recovery/causes.py read the directory, and reports what that
finds as problems. The checks that are cheap enough for every run are in local_node.py.

The directory is read only if some node is not online, or if some node `stands_alone`. Such a node lists itself as the
only voter, although it is not the cluster's leader, so it has probably lost its data.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial

from .. import applications
from ..cluster.status.health_findings import HealthFindings
from ..cluster.status.node import Node, View
from ..cluster.status.poller import STEP_TIMEOUT_SECONDS
from ..cluster.status.probe import probe_nodes
from ..data_directory.names import open_segments
from ..driver.routing.advice.finding import Finding
from ..driver.routing.advice.next_steps import choose
from ..errors import ConfigurationError, Error, Interrupted
from ..system.atomic_file import explained
from ..tools.recovery.data_owner import why_running
from ..tools.recovery.disk import dropped_files
from .context import CommandContext

_MAX_READINGS = 3  # of a directory that changes meanwhile


def add_local_causes(findings: HealthFindings, context: CommandContext, view: View, directory: str | None) -> None:
    """Say why the node of this machine does not answer, or is a cluster of its own. Raises Interrupted.

    Its data is in `directory`, or else in that of the application which -C names.
    """
    application = view.application
    if application is not None and not application.home:  # its files on this machine were not used
        application = None
    if directory is None and application is not None:
        directory = application.data_directory(application.home)
    if directory is None or all(node.is_online and not node.stands_alone for node in view.nodes):
        return
    try:
        findings.problems += _causes_in_directory(context, view, application, directory)
    except Interrupted:
        raise
    except Error as error:
        findings.unchecked.append(f"the node of this machine: {error.message}")


def with_local_causes(
    error: ConfigurationError, context: CommandContext, directory: str | None = None
) -> ConfigurationError:
    """Add the faults in the node's directory to the advice of an error that has kept us from finding the nodes."""
    application = applications.by_name(context.application)
    if application is None and directory is None:
        return error
    advice = [error.advice] if error.advice else []
    with suppress(Error, OSError):
        for path in [directory] if directory else context.data_directories():
            findings = choose(_causes_in_directory(context, None, application, path))
            advice = [*map(str, findings), *advice]
            # `dropped_files` reports damaged segments that the node has renamed, and has started without.
            advice += [str(Finding(f"The node of {path} {fault}", cure)) for fault, cure in dropped_files(path)]
    return error.amended(advice="\n".join(advice))


def _ask(context: CommandContext, addresses: Sequence[str]) -> Sequence[Node]:
    network = context.target.network
    return probe_nodes(addresses, network, network.brief(STEP_TIMEOUT_SECONDS)).nodes


def _causes_in_directory(
    context: CommandContext, view: View | None, application: applications.Application | None, directory: str
) -> list[Finding]:
    """The faults that show in the data directories at or below `directory`.

    `find_data` gives a `place` for each of them. One inside a tar file has no `path`, and is skipped.
    """
    from ..sandbox.node import installed_version  # a healthy cluster needs none of these
    from ..tools.recovery.causes import causes
    from ..tools.recovery.data_places import find_data

    progress = context.console.progress
    ask = partial(_ask, context) if view else None  # without a view, the settings are unusable
    found: list[Finding] = []
    with find_data([directory]) as places, explained("read", directory, sudo=True):
        for place in places:
            if place.path:
                read = partial(causes, place, view, application, installed_version, progress, ask)
                found += _undisturbed(place.path, read)
    progress("")
    return found


def _undisturbed(directory: str, read: Callable[[], Iterable[Finding]]) -> list[Finding]:
    """The findings of a reading during which the node has not started. Raises OSError.

    A node that starts shortens, renames and deletes its open segments, which would look like damage. The files of a
    node that runs already may change, because they are held open for the reading.
    """
    for _ in range(_MAX_READINGS):
        before = _shape(directory)
        is_running = bool(why_running(directory, ()))
        found = list(read())
        if _shape(directory) == before or (is_running and why_running(directory, ())):
            return found
    raise OSError(errno.EBUSY, "its files keep changing, as if the node were starting again and again", directory)


def _shape(directory: str) -> tuple[int, dict[str, int]]:
    """When a name in the directory has last changed, and the size of each open segment. Raises OSError."""
    sizes = {}
    for name in open_segments(os.listdir(directory)):
        with suppress(OSError):  # it is gone by now, or the reading reports it
            sizes[name] = os.path.getsize(os.path.join(directory, name))
    return os.stat(directory).st_mtime_ns, sizes
