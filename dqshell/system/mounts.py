"""Find the file system on which a directory lies: its mount point, its type, and whether it is read-only.

This tells dqshell that a node cannot write because its disk has turned read-only, or that a data directory is a volume
of a container.
"""

import os
import re
from contextlib import suppress
from typing import NamedTuple

from . import small_files


class Mount(NamedTuple):
    """A mounted file system, such as Mount("/var", "ext4", False).

    `is_read_only` means that no process can write to it. statvfs(3) cannot tell that: it also says read-only if only we
    may not write, as in a container or in a unit with ProtectSystem.
    """

    point: str
    kind: str
    is_read_only: bool


def mount_of(directory: str) -> Mount | None:
    """The file system of a directory; None if the system does not tell. See proc_pid_mountinfo(5)."""
    with suppress(OSError), open("/proc/self/mountinfo", encoding="utf-8", errors="replace") as lines:
        wanted = _mount_id(directory)
        # A line looks like "36 35 98:0 / /var rw - ext4 /dev/sda1 rw,errors=continue". It begins with the mount's id,
        # and its fifth field is the mount point. After the "-" come the type, the device and the file system's options.
        for fields in map(str.split, lines):
            if fields[0] == wanted:
                options = fields[-1].split(",")  # after an error, newer ext4 has "emergency_ro" beside "rw"
                return Mount(fields[4], fields[fields.index("-") + 1], "ro" in options or "emergency_ro" in options)
    return None


def _mount_id(directory: str) -> str:
    descriptor = os.open(directory, os.O_PATH)
    try:
        found = re.search(rb"mnt_id:\s*(\d+)", small_files.read(f"/proc/self/fdinfo/{descriptor}"))
    finally:
        os.close(descriptor)
    return found[1].decode() if found else ""
