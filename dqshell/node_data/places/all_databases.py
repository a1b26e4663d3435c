"""List all databases of a running cluster, from the data directory of a node on this machine.

No request lists them, but the log of a voter or a stand-by has them all. A handover opens each database of the list,
and opening a missing one creates it. So a list is complete only if its node runs, and gets the cluster's changes:

    the directory is that of                     its list
    a voter or stand-by that follows the leader  is complete
    a spare, or a removed or stopped member      may lack databases, and have some that were deleted since
    a node of another cluster                    is not used
"""

import os
from collections.abc import Iterator
from contextlib import suppress

from ...cluster.planning.policy import DatabaseList
from ...cluster.status.cluster_view import View
from ...cluster.status.this_machine import is_on_this_machine
from ...config import sandbox_file
from ...data_directory.configuration import StoredMember
from ...data_directory.damage import Damaged
from ...data_directory.listing import ListingReader
from ...driver import SPARE
from ...driver.routing.cluster_identity import same_cluster, share_generated_id
from ...errors import Error, Interrupted
from ...errors.classes import SandboxError
from ...system.atomic_file import explained
from .data_owner import why_running
from .data_places import find_data
from .disk import disk_faults
from .local_directories import directory_of_application, likely_directories, owner_at

_NO_DIRECTORY = (
    "dqshell finds no data directory of this cluster on this machine. For the complete list, run it on the machine of "
    "a voter, where the cluster's setting `directory` names that directory"
)


class DatabaseLister:
    """Lists the databases of the cluster with these settings: `directory`, which may be None, and `servers`."""

    def __init__(self, directory: str | None, servers: str) -> None:
        self._directory = directory
        self._servers = servers
        self._reader = ListingReader()
        self._last: tuple[View, DatabaseList] | None = None

    def __call__(self, view: View) -> DatabaseList:
        """The list at the time of this view, for which the files are read only once. Raises only Interrupted."""
        if self._last is None or self._last[0] is not view:
            self._last = view, self._best_list(view)
        return self._last[1]

    def _best_list(self, view: View) -> DatabaseList:
        """The first complete list, or else the first of the others."""
        incomplete = []
        for directory in self._directories(view):
            for found in self._lists_below(directory, view):
                if found.is_complete:
                    return found
                incomplete.append(found)
        return incomplete[0] if incomplete else DatabaseList((), _NO_DIRECTORY)

    def _directories(self, view: View) -> Iterator[str]:
        """Yield the directories that `health` would check, and those of the user's sandbox."""
        for directory in self._directory, directory_of_application(view):
            if directory:
                yield directory
        addresses = [node.address for node in sorted(view.nodes, key=lambda node: not node.is_leader)]
        with suppress(SandboxError):
            homes = {node.address: node.home for node in sandbox_file.read(sandbox_file.default_directory()).nodes}
            yield from (homes[address] for address in addresses if address in homes)
        for directory in likely_directories(self._servers):
            with suppress(OSError):
                if owner_at(directory).address in addresses:
                    yield directory

    def _lists_below(self, directory: str, view: View) -> list[DatabaseList]:
        try:
            if os.path.isfile(directory):  # a tar file, which would be unpacked
                return [DatabaseList((), f"{directory} is not a directory")]
            with find_data([directory]) as places, explained("read", directory, sudo=True):
                return [self._list(place.path, view) for place in places]
        except Interrupted:
            raise
        except Error as error:
            return [DatabaseList((), f"{error.message}. {error.advice or ''}".rstrip(". "))]

    def _list(self, path: str, view: View) -> DatabaseList:
        try:
            listing = self._reader.read(path)
        except Damaged as error:
            return DatabaseList((), f"{path} is damaged: {error.what}")
        names = sorted(listing.databases)
        members = view.members()
        # Behind a tunnel, the same addresses may be those of another cluster.
        is_same = share_generated_id if view.via.routes else same_cluster
        if members and not is_same(listing.members, members):
            return DatabaseList((), f"the log in {path} does not list the members of this cluster")
        if not view.leader_is_confirmed:
            return DatabaseList(names, f"the cluster has no leader, so dqshell cannot tell whether {path} is current")
        # If no file names the directory's node, each member that it may be must be current.
        address = owner_at(path).address
        local = [member for member in listing.members if is_on_this_machine(member.address)]
        for member in [member for member in listing.members if member.address == address] or local or listing.members:
            if state := _why_behind(member, path, view):
                belongs = "belongs" if member.address == address else "may belong"
                return DatabaseList(names, f"{path} {belongs} to {member.address}, which {state}")
        if not why_running(path, ()):
            return DatabaseList(names, f"no node seems to be running on {path}")
        if any(disk_faults(path, with_space=True)):
            return DatabaseList(names, f"the disk of {path} is full or read-only")
        return DatabaseList(names)


def _why_behind(member: StoredMember, path: str, view: View) -> str:
    """Why this member of the log in `path` may lack the cluster's changes, as words after "which"; or ""."""
    assert view.leader is not None
    role = next((one.role for one in view.leader.members if (one.id, one.address) == (member.id, member.address)), None)
    node = next((one for one in view.nodes if one.address == member.address), None)
    if role is None or node is None:
        return "is no longer a member"
    if role == SPARE:
        return "is a spare, and gets no changes"
    if not node.is_online or node in view.cut_off or role != member.role:
        return "does not follow the leader"
    return "runs on another machine" if view.runs_elsewhere(node, path) else ""
