"""Keep state from one run to the next in a JSON file, which is complete or does not exist.

For example, `drain` records what `undrain` must put back, and a rolling restart records how far it has come. Under
sudo, such a file may have a second copy in the home of the user who ran sudo: see directories.py.

All of this also works on a file system without locks. There, nothing keeps two processes apart.
"""

import errno
import json
import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from ..errors.classes import ConfigurationError, reason_of
from . import clock, directories, small_files
from .atomic_file import AtomicFile, cannot, try_to_lock

_LOCK_RETRY_SECONDS = 0.05


class DamagedState(Exception):
    """The file does not have the content that this version of dqshell writes."""


def load[T](
    path: str | os.PathLike[str],
    parse: Callable[[Any], T],
    limit: int = small_files.MAX_FILE_BYTES,
    errors: str = "strict",
) -> T:
    """What `parse` makes of the file's JSON. Raises OSError, and DamagedState if a key or a value is wrong.

    The file may have `limit` bytes. `errors` is that of bytes.decode.
    """
    data = small_files.read(directories.newest(path), limit)
    try:
        return parse(json.loads(data.decode(json.detect_encoding(data), errors)))
    except ValueError, KeyError, TypeError, AttributeError, OverflowError, RecursionError:
        raise DamagedState from None


def save(path: str | os.PathLike[str], facts: object, private: bool = False) -> None:
    """Replace the file, and return when it is on disk. Raises Error.

    If the file is `private`, only its owner can read it. The same then holds for its directory, if that has to be
    created. After `sudo -E`, the owner is the user who ran sudo.
    """
    path = os.fspath(path)
    data = f"{json.dumps(facts, indent=1)}\n".encode()
    if directories.share(path, data):  # under sudo: it has written the user's copy, and made the path a link to it
        return
    try:
        os.makedirs(os.path.dirname(path), 0o700 if private else 0o777, exist_ok=True)
        check_writable(os.path.dirname(path))
        with AtomicFile(path, replace=True, needs_lock=False) as atomic:
            atomic.file.write(data)
            if not private:
                mask = os.umask(0o077)  # it can be read only by setting it
                os.umask(mask)
                os.fchmod(atomic.file.fileno(), 0o666 & ~mask)
            atomic.publish(private)
    except OSError as error:
        raise cannot("write", path, error).amended(advice=directories.how_to_mend(error) or "") from None


def check_writable(folder: str | os.PathLike[str]) -> None:
    """Raise PermissionError if the folder exists, and we may not add or remove files there."""
    if not os.path.isdir(folder) or os.access(folder, os.W_OK, effective_ids=True):
        return
    if not os.statvfs(folder).f_flag & os.ST_RDONLY:  # a read-only file system is not a problem of permissions
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), os.fspath(folder))


def unreadable(path: str | os.PathLike[str], error: OSError) -> ConfigurationError:
    """The error for a file or folder of state that cannot be read, with the command that mends that."""
    message = f"cannot read {error.filename or path}: {reason_of(error)}"
    return ConfigurationError(message, advice=directories.how_to_mend(error))


@contextmanager
def locked(directory: str | os.PathLike[str], wait: bool = False) -> Iterator[bool]:
    """Lock a directory of state files. Yields False if another process holds the lock, unless we `wait` for it.

    Raises OSError if the directory cannot be opened, and Cancelled.
    """
    with ExitStack() as stack:
        is_ours = True
        # Under sudo, the directory may have a second copy, which is locked, too. If a link makes both copies the same
        # directory, it is locked only once, because a second lock would fail.
        for copy in dict.fromkeys(map(os.path.realpath, directories.copies(directory))):
            descriptor = os.open(copy, os.O_RDONLY | os.O_DIRECTORY)
            stack.callback(os.close, descriptor)
            while not (is_ours := try_to_lock(descriptor)) and wait:
                clock.sleep(_LOCK_RETRY_SECONDS)
            if not is_ours:
                break
        yield is_ours
