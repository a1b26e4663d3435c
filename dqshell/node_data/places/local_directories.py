"""Find the data directory of this machine's node, if neither the user nor an application names it.

`health` checks the disk and the files of a local node, but may have been given only addresses. So this module looks in
two places:

    beside the list of servers    with file:///var/lib/app/cluster.yaml, that is /var/lib/app
    in /proc                      a running node has locked the file dqlite-lock in its directory

The results are only candidates, because a machine may run nodes of several clusters. The caller must compare the node
that a directory names (`owner_at`) with the members.
"""

import os
from collections.abc import Collection, Iterator
from contextlib import suppress

from ...cluster.status.cluster_view import View
from ...driver import ServerInfo
from .data_owner import INFO, Owner, directories_in_use, owner_of
lazy from ...data_directory.folders import Folder
lazy from .spares import why_left_behind


def likely_directories(servers: str) -> list[str]:
    """The directories of running nodes, and that of a cluster.yaml in `servers`. They may belong to any cluster."""
    found = list(_locked_directories())
    if folder := folder_of_servers(servers):
        found.append(folder)
    return [directory for directory in dict.fromkeys(found) if names_its_node(directory)]


def folder_of_servers(servers: str) -> str:
    """The folder of the cluster.yaml that the setting `servers` names; "" if it has addresses."""
    return os.path.dirname(os.path.realpath(servers.removeprefix("file://"))) if servers.startswith("file://") else ""


def directory_of_application(view: View) -> str:
    """The data directory of the selected application on this machine; "" if its files here are not used."""
    application = view.application
    return application.data_directory(application.home) if application is not None and application.home else ""


def names_its_node(directory: str) -> bool:
    """Whether the directory has a file with its node's id and address."""
    return any(os.path.exists(os.path.join(directory, name)) for name in (INFO, "server-info"))


def owner_at(directory: str) -> Owner:
    return owner_of(Folder(directory))


def why_left_behind_at(directory: str, members: Collection[ServerInfo]) -> str:
    """Why the directory's node gets no changes, as a spare or a removed member does; "" if nothing shows that."""
    return why_left_behind(Folder(directory), owner_at(directory), members)


def _locked_directories() -> Iterator[str]:
    """Yield the directories that nodes have locked, from dqlite 1.16.5 on. Only root sees other users' processes."""
    try:
        with open("/proc/locks", encoding="ascii") as lines:
            # A line reads "1: FLOCK ADVISORY WRITE PID ...".
            pids = {fields[4] for fields in map(str.split, lines) if fields[1] == "FLOCK"}
    except OSError:
        return
    for pid in sorted(pids):
        with suppress(OSError):
            # Skip processes in another network namespace, where the same address is another node.
            if os.path.samefile(f"/proc/{pid}/ns/net", "/proc/thread-self/ns/net"):
                yield from directories_in_use(f"/proc/{pid}")
