"""Recognise the directory of a node that gets no more entries, because it was made a spare, or was removed.

Such a node is "left behind". Its log looks healthy, but may be months old, so `inspect`, `recover`, `history` and
`backup --directory` warn of it.

The leader does not send a node the entry that demotes or removes it, so the node's log still calls it a voter. Only the
application's own list of members tells: cluster.yaml, or LXD's local.db. The application rewrites that list every 10 to
30 s. For that long, a node that has just joined, or was just promoted, may still be listed as a spare.

For example, a node is left behind if its cluster.yaml lists it as a spare, and it has received no entry since that file
was written. If an entry came later, the file is merely out of date.
"""

from collections.abc import Collection
from contextlib import suppress
from os.path import basename

from ...data_directory.configuration import StoredMember
from ...data_directory.damage import Damaged
from ...data_directory.folders import Folder
from ...data_directory.names import METADATA, open_segments
from ...data_directory.segments import FIRST_BATCH_OFFSET, goes_on
from ...driver import SPARE, VOTER, ServerInfo
from .data_owner import APP, CLUSTER, Owner, owner_of, why_running
lazy from .data_places import DataPlace


def may_be_left_behind(owner: Owner) -> bool:
    """Whether the application's list calls the node a spare, or lacks it. Only then is it worth reading its log.

    `owner` is the node that the directory belongs to. Its `roles` are those in that list, by id.
    """
    return bool(owner.roles) and owner.roles.get(owner.id, SPARE) == SPARE


def why_left_behind(files: Folder, owner: Owner, members: Collection[StoredMember | ServerInfo]) -> str:
    """Why the directory's node gets no changes; "" if nothing shows that. `members`: those in its log."""
    if not may_be_left_behind(owner):
        return ""
    is_removed = owner.id not in owner.roles
    if is_removed and all(member.id != owner.id for member in members):  # more likely, the id is wrong
        return ""
    voters = [member.id for member in members if member.role == VOTER]
    if voters == [owner.id]:  # nobody can replace the only voter without its knowledge
        return ""
    member_list = CLUSTER if owner.kind == APP else owner.family.beside  # cluster.yaml, or local.db
    if _has_entries_after(files, member_list):
        return ""
    state = "no longer a member" if is_removed else "a spare"
    return f"{basename(member_list)} says that {owner.address} is {state}, which means that the node gets no changes"


def caveats_if_left_behind(place: DataPlace, members: Collection[StoredMember]) -> list[str]:
    """What to tell whoever reads such a directory; nothing for any other."""
    why = why_left_behind(place.files, owner_of(place.files), members)
    return [f"{place.shown} may be far behind the cluster: {why}"] if why else []


def _has_entries_after(files: Folder, member_list: str) -> bool:
    """Whether the node has received an entry since this file was written.

    The time of the newest open segment with entries decides. Closed segments do not tell, because a stop or a start
    gives them a new time. If no node runs here, the directory may be a copy that has not kept the times. So the segment
    must then be newer than all other files except the metadata, as it is in the original.
    """
    with suppress(OSError, Damaged):
        names = [name for name in files.names() if name not in METADATA]
        for segment in reversed(open_segments(names)):
            with files.source(segment) as source:
                if not goes_on(source, FIRST_BATCH_OFFSET):  # it has no entries yet
                    continue
            written = files.modified(segment)
            if files.path and why_running(files.path, ()):  # the node is running
                return written >= files.modified(member_list)
            return all(written > files.modified(name) for name in (member_list, *names) if name != segment)
    return False
