"""Record, in an extended attribute of an exported file, the facts that an import cannot infer from its content.

    headerless  it has no header, although its first row may look just like one
    exact       it is an unedited export. So in tsv, backslashes are escapes, and an empty field is an empty text
    types       it also tells texts from blobs and numbers (see marked_texts.py), and its columns have these types

Each fact is one attribute, called a mark, so the content stays as it is. A mark holds the file's size, and is void once
that has changed. `exact` and `types` also hold the time of the last change, because an edit may keep the size. Most
copies lack the marks, and some file systems keep none. Then an import may need an option.
"""

import os
from collections.abc import Sequence
from contextlib import suppress

HEADERLESS = "user.dqshell.headerless"
EXACT = "user.dqshell.exact"
_TYPES = "user.dqshell.types"
_LETTERS = {"i": int, "r": float, "t": str, "b": bytes}


def set_mark(path: str | int, mark: str, content: bytes = b"") -> None:
    """Mark a complete file, which may be given by its descriptor, if its file system allows that."""
    with suppress(OSError):
        os.setxattr(path, mark, _stamp(path, mark) + content)


def has_mark(path: str, mark: str) -> bool:
    """Whether the file has the mark, and the mark still holds."""
    with suppress(OSError):
        size_alone = b"%d" % os.path.getsize(path)  # as in the exports of release 1.1.0
        return os.getxattr(path, mark) in (_stamp(path, mark), size_alone)
    return False


def set_types(path: str | int, columns: Sequence[set[type]]) -> None:
    """Note the types of the values in each column, as in ":i,tb" for one of integers, and one of texts and blobs."""
    words = ["".join(letter for letter, kind in _LETTERS.items() if kind in types) for types in columns]
    set_mark(path, _TYPES, f":{','.join(words)}".encode())


def types_of(path: str) -> list[set[type]]:
    """What `set_types` has noted; nothing if the file lacks that mark, or has changed."""
    with suppress(OSError):
        stamp, _, words = os.getxattr(path, _TYPES).partition(b":")
        if stamp == _stamp(path, _TYPES):
            return [{kind for letter, kind in _LETTERS.items() if ord(letter) in word} for word in words.split(b",")]
    return []


def _stamp(path: str | int, mark: str) -> bytes:
    status = os.stat(path)
    return b"%d" % status.st_size if mark == HEADERLESS else b"%d %d" % (status.st_size, status.st_mtime_ns)
