"""Keep state from one run to the next in a JSON file, which is complete or does not exist.

All of this also works on a file system without locks. There, nothing keeps two processes apart.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

from . import small_files
from .atomic_file import AtomicFile, explained, try_to_lock
from .interrupts import sleep

_T = TypeVar("_T")

_PAUSE = 0.05  # seconds between two attempts to get a lock


class Damaged(Exception):
    """The file does not have the content that this version of dqshell writes."""


def load(
    path: str | os.PathLike[str], parse: Callable[[Any], _T], limit: int = small_files.LIMIT, errors: str = "strict"
) -> _T:
    """What `parse` makes of the file's JSON. Raises OSError, and Damaged if `parse` stumbles over a key or a value.

    The file may have `limit` bytes. `errors` is that of bytes.decode.
    """
    data = small_files.read(path, limit)
    try:
        return parse(json.loads(data.decode(json.detect_encoding(data), errors)))
    except (ValueError, KeyError, TypeError, AttributeError, OverflowError, RecursionError):
        raise Damaged from None


def save(path: str | os.PathLike[str], facts: object, private: bool = False) -> None:
    """Replace the file, and return when it is on disk. Raises Error.

    If it is `private`, only its owner can read it, and its directory if that is new.
    """
    path = os.fspath(path)
    with explained("write", path):
        os.makedirs(os.path.dirname(path), 0o700 if private else 0o777, exist_ok=True)
        with AtomicFile(path, replace=True, needs_lock=False) as atomic:
            atomic.file.write(f"{json.dumps(facts, indent=1)}\n".encode())
            atomic.publish(private)


@contextmanager
def locked(directory: str | os.PathLike[str], wait: bool = False) -> Iterator[bool]:
    """Lock a directory of state files. Yields False if another process holds the lock, unless we `wait` for it.

    Raises OSError if the directory cannot be opened, and Cancelled.
    """
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        while not (is_ours := try_to_lock(descriptor)) and wait:
            sleep(_PAUSE)
        yield is_ours
    finally:
        os.close(descriptor)
