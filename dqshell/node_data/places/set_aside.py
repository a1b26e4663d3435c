"""Name the directories and the marker files that a recovery leaves, and find them.

    DIR                    the directory that the node uses
    DIR.new-TIME           the new directory while it is being made; worthless if that was killed
    DIR.before-TIME        DIR as it was before a recovery
    DIR.undone-TIME        a recovery that was undone
    DIR.before-TIME.aside  DIR for a moment, where the file system cannot exchange two names at once

tools/recovery/recover_directory.py makes them, and explains the markers.
"""

import os
import re

NEW, BEFORE, UNDONE = ".new-", ".before-", ".undone-"
ASIDE = ".aside"
COPY = ".copy-"  # of a mount point; the user makes it
REPLACED = ".replaced"  # has what was in the way of recovered files
UNFINISHED, UNREPORTED, UNDOING = "dqshell-unfinished", "dqshell-unreported", "dqshell-undoing"
COPIED = "dqshell-copied"  # marks a recovered directory whose files are all in their place


def is_undone(before: str) -> bool:
    """Whether this DIR.before-TIME is in fact the recovered directory, because an undo has exchanged the two."""
    return os.path.exists(os.path.join(before, UNDOING + suffix_of(before)))


def suffix_of(before: str) -> str:
    """The end of an old directory's name, from BEFORE on."""
    return before[before.rindex(BEFORE) :]


def copies_before(directory: str) -> list[str]:
    """The old versions of a directory, the latest first."""
    paths = directories_beside(directory, BEFORE)
    return [path for path in paths if not (os.path.exists(os.path.join(path, UNFINISHED)) or is_undone(path))]


def copies_replaced(directory: str) -> list[str]:
    """The old content of a mount point into which a recovered copy was copied back, the latest first."""
    return [os.path.join(path, "data") for path in directories_beside(directory, COPY, REPLACED)]


def is_put_aside(name: str) -> bool:
    """Whether a recovery has given the directory this name."""
    return any(infix in name for infix in (NEW, BEFORE, UNDONE)) or name.endswith(REPLACED)


def directories_beside(directory: str, infix: str, end: str = "") -> list[str]:
    """The directories beside it whose names have this `infix` before the time, the latest first."""
    parent, name = os.path.split(os.path.realpath(directory))
    pattern = re.compile(re.escape(name + infix) + r"\d{8}-\d{6}(-\d+)?" + re.escape(end))
    try:
        neighbours = sorted(filter(pattern.fullmatch, os.listdir(parent)), reverse=True)
    except OSError:
        return []
    return [os.path.join(parent, neighbour) for neighbour in neighbours]
