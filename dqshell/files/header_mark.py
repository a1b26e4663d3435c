"""Remember that an exported file has no header, because its first row may look just like one.

The mark is an extended attribute, so the content stays as it is. It holds the file's size, and an edit makes it void.
Most copies lack it, and some file systems keep none. Then a first record that looks like a row gives a warning.
"""

from __future__ import annotations

import os
from contextlib import suppress

_NAME = "user.dqshell.headerless"


def mark_headerless(path: str) -> None:
    """Mark a complete file, if its file system allows that."""
    if hasattr(os, "setxattr"):
        with suppress(OSError):
            os.setxattr(path, _NAME, b"%d" % os.path.getsize(path))


def is_headerless(path: str) -> bool:
    """Whether the file has the mark, and is as long as it was then."""
    if hasattr(os, "getxattr"):
        with suppress(OSError):
            return os.getxattr(path, _NAME) == b"%d" % os.path.getsize(path)
    return False
