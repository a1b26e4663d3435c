"""Remember the gaps of an archive that its owner has accepted, so that they no longer make runs fail.

If the node deleted entries 812 to 990 before they were copied, the archive lacks them for good. Each run of
`dqshell archive` then reports this gap as a failure. `--accept-gaps` writes the line "812-990" to a file in the
archive. From then on, only a gap that is not within such a line counts as a failure.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from contextlib import suppress

from ...system.atomic_file import AtomicFile, explained

Gap = tuple[int, int]  # its first and its last entry

_FILE = "accepted-gaps"  # a line like 812-990 for each


def accepted_among(path: str, gaps: Iterable[Gap]) -> list[Gap]:
    """Return those of the gaps that were accepted, even if they have become smaller since. Raises OSError."""
    try:
        with open(os.path.join(path, _FILE), "rb") as file:
            lines = re.findall(rb"(?m)^([0-9]{1,20})-([0-9]{1,20})$", file.read())
    except FileNotFoundError:
        return []
    accepted = [(int(low), int(high)) for low, high in lines]
    return [(first, last) for first, last in gaps if any(low <= first and last <= high for low, high in accepted)]


def accept(path: str, gaps: Iterable[Gap]) -> None:
    """Accept these gaps of the archive, and no others. Raises Error."""
    file = os.path.join(path, _FILE)
    with explained("write", file):
        before = os.stat(path)
        with AtomicFile(file, replace=os.path.exists(file)) as atomic:
            atomic.file.write(b"".join(b"%d-%d\n" % gap for gap in gaps))
            atomic.publish()
    with suppress(OSError):  # a share may not allow it
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))  # the folder's time is that of the last run
