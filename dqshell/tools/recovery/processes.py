"""Find the data directories that the processes of this machine use, by their open files in /proc.

A running node has its lock file open from dqlite 1.16.5 on, and an open segment once it has written. Only root can see
the files of other users' processes. A `process` is a folder such as /proc/1234.
"""

from __future__ import annotations

import os
from contextlib import suppress

from ...data_directory.names import LOCK, open_segments


def process_ids() -> list[int]:
    """The ids of all processes, in rising order. Raises OSError."""
    return sorted(map(int, filter(str.isdigit, os.listdir("/proc"))))


def open_files(process: str) -> dict[str, str]:
    """The open files of a process, by the path of their descriptors."""
    files = {}
    with suppress(OSError), os.scandir(f"{process}/fd") as descriptors:
        for descriptor in descriptors:
            with suppress(FileNotFoundError):  # it was closed in the meantime
                files[descriptor.path] = os.readlink(descriptor.path)
    return files


def directories_in_use(process: str) -> list[str]:
    """The directories in which a process has dqlite's lock file or an open segment open."""
    directories = set()
    for descriptor, path in open_files(process).items():
        directory, name = os.path.split(path)
        with suppress(OSError):
            # In a container, the path may mean another file than it does for us. `samefile` rules that out.
            if (name == LOCK or open_segments([name])) and os.path.samefile(descriptor, path):
                directories.add(directory)
    return sorted(directories)
