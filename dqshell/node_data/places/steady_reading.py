"""Read a data directory whose node may run, or may start at any moment.

The files of a node that runs already may change, because a HeldFolder holds them open. But a node that starts during
the reading shortens, renames and deletes its open segments, which would look like damage. So the directory of a node
that seemed to be stopped is read again if it has changed.
"""

import errno
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from typing import Protocol

from ...data_directory.folders import Folder, HeldFolder
from ...data_directory.names import open_segments
from .data_owner import why_running
from .packed import PackedFolder

_MAX_READINGS = 3  # of a directory that changes meanwhile


class _Reading(Protocol):
    @property
    def damage(self) -> Sequence[object]: ...


@contextmanager
def steady_reading[R: _Reading](files: Folder, read: Callable[[Folder, str], R]) -> Iterator[tuple[R, str]]:
    """Yield the result of `read`, and why the node seems to be running, or "". Raises OSError.

    `read` gets the files, which stay open inside the block, and the same reason. It may be called several times.
    """
    if not files.path or isinstance(files, PackedFolder):  # no node starts in a tar file or an archive
        yield read(files, ""), ""
        return
    for readings_left in reversed(range(_MAX_READINGS)):
        before = _shape(files.path)
        if reason := why_running(files.path, ()):
            with closing(HeldFolder(files.path)) as held:
                yield read(held, reason), reason
            return
        try:
            result = read(files, "")
        except FileNotFoundError:
            if _shape(files.path) == before:
                raise
            continue
        # An older node has no lock, and so may run unnoticed. Its files never rest, but may well be read whole.
        if _shape(files.path) == before or not (readings_left or result.damage):
            yield result, ""
            return
    raise OSError(errno.EBUSY, "its files keep changing, as if the node were starting again and again", files.path)


def _shape(directory: str) -> tuple[int, dict[str, int]]:
    """When a name in the directory has last changed, and the size of each open segment. Raises OSError."""
    sizes = {}
    for name in open_segments(os.listdir(directory)):
        with suppress(OSError):  # it is gone by now, or the reading reports it
            sizes[name] = os.path.getsize(os.path.join(directory, name))
    return os.stat(directory).st_mtime_ns, sizes
