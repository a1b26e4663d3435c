"""Record, in an extended attribute of an exported file, the facts that an import cannot infer from its content.

    headerless  it has no header, although its first row may look just like one
    exact       it is an unedited export. So in tsv, backslashes are escapes, and an empty field is an empty text

Each fact is one attribute, called a mark, so the content stays as it is. A mark holds the file's size, and is void once
that has changed. `exact` also holds the time of the last change, because an edit may keep the size. Most copies lack
the marks, and some file systems keep none. Then an import may need an option.
"""

import os
from contextlib import suppress

HEADERLESS = "user.dqshell.headerless"
EXACT = "user.dqshell.exact"


def set_mark(path: str | int, mark: str) -> None:
    """Mark a complete file, which may be given by its descriptor, if its file system allows that."""
    with suppress(OSError):
        os.setxattr(path, mark, _stamp(path, mark))


def has_mark(path: str, mark: str) -> bool:
    """Whether the file has the mark, and the mark still holds."""
    with suppress(OSError):
        size_alone = b"%d" % os.path.getsize(path)  # as in the exports of release 1.1.0
        return os.getxattr(path, mark) in (_stamp(path, mark), size_alone)
    return False


def _stamp(path: str | int, mark: str) -> bytes:
    status = os.stat(path)
    return b"%d %d" % (status.st_size, status.st_mtime_ns) if mark == EXACT else b"%d" % status.st_size
