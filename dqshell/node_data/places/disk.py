"""Check whether a node can still write to its disk, without reading the content of any file.

A node with a full or read-only disk may still answer, so no request shows the danger. `health` runs these checks on the
node's own machine. Each yields pairs of a fault and its cure. The fault continues a sentence about the node, such as
"has a read-only file system at /var/lib/app".

A disk counts as full if it lacks the room for two open segments and the largest snapshot: 116 MiB if that snapshot has
100 MiB.
"""

import os
from collections.abc import Iterable, Iterator
from contextlib import suppress

from ...data_directory.names import PUT_ASIDE, snapshot_names
from ...shell_command import shell_command
from ...system.mounts import mount_of
from ...wording import counted, listed, readable_size
from .data_owner import CLUSTER, INFO

OPEN_SEGMENT_BYTES = 8 << 20  # bytes that a node allocates for an open segment
_NEW_FILES = 4  # two segments, and the two files of a snapshot


def space_needed(snapshot_sizes: Iterable[int]) -> int:
    """The free bytes that a node needs. It allocates segments early, and writes a snapshot before it deletes one."""
    return 2 * OPEN_SEGMENT_BYTES + max(snapshot_sizes, default=0)


def disk_faults(directory: str, with_space: bool) -> Iterator[tuple[str, str]]:
    """Yield what keeps the node from storing changes, with its cure. Free bytes are checked only `with_space`."""
    disk, mount = os.statvfs(directory), mount_of(directory)
    free = disk.f_bavail * disk.f_frsize
    snapshots = [_size(directory, snapshot.file) or 0 for snapshot in snapshot_names(os.listdir(directory))]
    needed = space_needed(snapshots)
    cure = "Make room on this machine"
    if mount is not None and mount.is_read_only:
        fault = f"has a read-only file system at {directory}"
        cure = "Look for errors of the disk in this machine's kernel log, repair the disk"
    elif with_space and disk.f_blocks and free < needed:  # a file system without a limit reports a total of 0
        fault = f"has a full disk: {directory} has {readable_size(free)} of free space"
        fault += f", and needs {readable_size(needed)}"
    elif disk.f_files and disk.f_favail < _NEW_FILES:
        fault = f"has a full disk: {directory} has {counted(disk.f_favail, 'free inode')}"
    else:
        return
    # If the cluster needs this node, it has no leader during the restart. LXD and Incus may then give up their start.
    cure += ", and then restart the node. Afterwards, run this check again to see whether the node has come back."
    yield f"{fault}. The node may be unable to store changes, so take no other node down", cure


def emptied_files(directory: str) -> Iterator[tuple[str, str]]:
    """Yield a fault if info.yaml or cluster.yaml is empty, as after a full disk. It shows only at the next start."""
    for name in INFO, CLUSTER:
        if _size(directory, name) == 0:
            inspect = shell_command("dqshell", "inspect", directory)
            yield (
                f"may not start again, because its {name} is empty",
                f"To see the remedy, run on this machine:\n  {inspect}",
            )


def dropped_files(directory: str) -> Iterator[tuple[str, str]]:
    """Yield a fault if the directory has corrupt-* files.

    At its start, a node renames a damaged segment in this way, and goes on without a word. Only a leader can send these
    entries again.
    """
    if names := sorted(name for name in os.listdir(directory) if name.startswith(PUT_ASIDE)):
        inspect = shell_command("dqshell", "inspect", directory)
        cure = (
            f"Check the disk. This warning ends when you move the {PUT_ASIDE}* files out of the data directory. Before "
            f"you move them, inspect them on this machine:\n  {inspect}"
        )
        fault = f"has found damage in its log, and has put the damaged part aside as {listed(names)}"
        yield f"{fault}. The transactions in that part are lost unless another node has them", cure


def _size(directory: str, name: str) -> int | None:
    with suppress(FileNotFoundError):  # a running node deletes its old snapshots
        return os.path.getsize(os.path.join(directory, name))
    return None
