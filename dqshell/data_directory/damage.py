"""Describe damage to a data directory: what is wrong with a file, and which entries are lost through it.

The decoders of this package raise Damaged at the first wrong byte. `read_directory` must go on after that, so it turns
each such error into a FileFinding, and adds up what the damage costs. If a byte of entry 130 is wrong in a log of 200
entries:

    FileFinding   names the segment, the offset, and the entries that cannot be read
    LostEntries   has the entries 130 to 200, because a log cannot be applied beyond a missing entry

LeftOut counts transactions outside the log, such as those in a segment that somebody has renamed.
node_data/inspection/diagnosis.py explains the findings to the user.
"""

import errno
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

from ..wording import plural

DELETED = "deleted-database"
"""The kind of finding for what PRAGMA delete_database has left behind."""


class Damaged(Exception):
    """These bytes are not as a node wrote them."""

    missing_bytes = 0  # see CutOff

    def __init__(self, what: str, at: int, kind: str = "corrupt") -> None:
        super().__init__(what)
        self.what = what  # the problem, in words
        self.at = at  # its offset in the file
        self.kind = kind  # one of the kinds of FileFinding

    def shifted(self, offset: int) -> Damaged:
        """The same damage, which was found in a part of a file that begins at this offset."""
        return Damaged(self.what, offset + self.at, self.kind)


class CutOff(Damaged):
    """The file ends too early."""

    def __init__(self, what: str, at: int, missing_bytes: int = 0) -> None:
        super().__init__(what, at, "cut-off")
        self.missing_bytes = missing_bytes  # how many bytes the last batch of entries in a segment lacks


@dataclass(frozen=True)
class FileFinding:
    """A fact about one file that its owner should know: `what`, at the byte `at`.

        kind        meaning
        corrupt     a checksum or a field is wrong
        cut-off     the file ends too early
        empty       the file has no content, for example after a full disk
        format      an unknown format
        gap         entries before this segment are missing
        overlap     another segment has entries with the same indexes
        misplaced   an open segment that does not follow the other segments
        misnumbered a closed segment whose name has the wrong indexes
        unfit       an entry has correct checksums, but no node could have written it
        renamed     the log needs it, but no node reads it under this name, or in this subfolder
        packed      the log needs it, but somebody has compressed it
        missing     a file that belongs to it is not there
        behind      older than the file that it belongs to
        put-aside   a node found it corrupt, and renamed it
        unused      no node reads it any more
        aside       in a subfolder, where no node reads it
        newer       no node reads it, and it has more than the log
        unreadable  the system fails to read it

    There is also DELETED, and node_data/inspection/ adds more kinds.

    Because of the finding, the entries from `first` to `last` cannot be read; both are 0 if no entry is affected.
    Entries after them are lost, too: see DataDirectory.lost.
    """

    file: str
    kind: str
    what: str
    at: int | None = None
    first: int = 0
    last: int = 0
    proper_name: str = ""  # for a file with a wrong name: the right name, if that is known
    missing_bytes: int = 0  # if a segment is cut off: how many bytes its last batch of entries lacks


class LostEntries(NamedTuple):
    """A range of entries that exist, but cannot be read, or come after one that cannot."""

    first: int  # the index of the first one
    last: int  # the index of the last one
    transactions: Mapping[str, int]  # how many of them change a database, by its name
    unknown: int  # how many are so damaged that they may be anything
    may_go_on: bool = False  # an open segment cannot be read to its end, so nothing tells which entry was the last

    def described(self, database: str | None = None) -> str:
        """Describe the loss, with the number of transactions in all databases or in one."""
        most = _count(self.transactions, database) + self.unknown
        count = "no transactions"
        if most:
            count = _in_words(most, is_certain=not self.unknown)
        known = f"{entries(self.first, self.last)} ({count})"
        return f"{known} and any later entries" if self.may_go_on else known


class LeftOut(NamedTuple):
    """The transactions that a file has and the log lacks."""

    file: str
    transactions: Mapping[str, int]  # how many there are, by database
    is_certain: bool  # if False, the snapshot may have them
    unknown: int = 0  # how many more of its entries are so damaged that they may be anything

    def described(self, database: str | None = None) -> str:
        """Say how many transactions they are, in all databases or in one."""
        return _in_words(_count(self.transactions, database) + self.unknown, self.is_certain and not self.unknown)


def _count(transactions: Mapping[str, int], database: str | None) -> int:
    if database is None:
        return sum(transactions.values())
    return transactions.get(database, 0)


def _in_words(count: int, is_certain: bool) -> str:
    words = f"{count} {plural(count, 'transaction')}"
    if is_certain:
        return words
    return f"up to {words}"


def entries(first: int, last: int) -> str:
    """A range of entries in words."""
    if last > first:
        return f"entries {first} to {last}"
    return f"entry {first}"


def is_about_this_process(error: Exception) -> bool:
    """Whether a file cannot be read because this process lacks the permission, descriptors or memory."""
    is_exhausted = isinstance(error, OSError) and error.errno in (errno.EMFILE, errno.ENFILE, errno.ENOMEM)
    return is_exhausted or isinstance(error, PermissionError)


def finding(file: str, error: Damaged | OSError, first: int = 0, last: int = 0) -> FileFinding:
    """The finding for an error in a file. An error that `is_about_this_process` is raised again instead."""
    if is_about_this_process(error):
        raise error
    if isinstance(error, Damaged):
        return FileFinding(file, error.kind, error.what, error.at, first, last, missing_bytes=error.missing_bytes)
    return FileFinding(file, "unreadable", error.strerror or str(error), None, first, last)
