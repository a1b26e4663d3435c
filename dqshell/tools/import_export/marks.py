"""Record, in an extended attribute of an exported file, the facts that an import cannot infer from its content.

    headerless  it has no header, although its first row may look just like one
    exact       an empty field of tsv is an empty text, because NULL would have been written as \\N

Each fact is one attribute, called a mark, so the content stays as it is. A mark holds the file's size, and is void once
that has changed. Most copies lack it, and some file systems keep none. Then the import has to guess, and says so.
"""

from __future__ import annotations

import os
from contextlib import suppress

HEADERLESS = "user.dqshell.headerless"
EXACT = "user.dqshell.exact"


def set_mark(path: str, mark: str) -> None:
    """Mark a complete file, if its file system allows that."""
    if hasattr(os, "setxattr"):
        with suppress(OSError):
            os.setxattr(path, mark, b"%d" % os.path.getsize(path))


def has_mark(path: str, mark: str) -> bool:
    """Whether the file has the mark, and is as long as it was then."""
    if hasattr(os, "getxattr"):
        with suppress(OSError):
            return os.getxattr(path, mark) == b"%d" % os.path.getsize(path)
    return False
