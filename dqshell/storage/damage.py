"""Describe damage to a data directory."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass


class Damaged(Exception):
    """These bytes were not written by a node. `at`: the offset in the file. `kind`: one of those of Finding."""

    def __init__(self, what: str, at: int, kind: str = "corrupt") -> None:
        super().__init__(what)
        self.what = what
        self.at = at
        self.kind = kind


class CutOff(Damaged):
    """The file ends too early."""

    def __init__(self, what: str, at: int) -> None:
        super().__init__(what, at, "cut-off")


@dataclass(frozen=True)
class Finding:
    """A fact about one file that its owner should know: `what`, at the byte `at`.

        kind        meaning
        corrupt     a checksum or a field is wrong
        cut-off     the file ends too early
        empty       the file has no content, for example after a full disk
        format      an unknown format
        gap         entries before this segment are missing
        overlap     another segment has entries with the same indexes
        misplaced   an open segment that does not follow the other segments
        renamed     the log needs it, but no node reads it under this name
        packed      the log needs it, but somebody has compressed it
        missing     a file that belongs to it is not there
        behind      older than the file that it belongs to
        put-aside   a node found it corrupt, and renamed it
        unused      no node reads it any more
        unreadable  the system fails to read it

    `cluster.inspect` adds more kinds.

    Because of it, the entries from `first` to `last` cannot be read; both are 0 if no entry is affected. Entries after
    them are lost, too: see DataDirectory.lost.
    """

    file: str
    kind: str
    what: str
    at: int | None = None
    first: int = 0
    last: int = 0


@dataclass(frozen=True)
class Loss:
    """The entries from `first` to `last` exist, but cannot be read, or come after one that cannot.

    `transactions`: how many of them change a database, by its name. `unknown`: how many may be anything.
    """

    first: int
    last: int
    transactions: Mapping[str, int]
    unknown: int

    def described(self, database: str | None = None) -> str:
        """In words, with the number of transactions in all databases or in one."""
        known = sum(self.transactions.values()) if database is None else self.transactions.get(database, 0)
        most = known + self.unknown
        count = f"{most} transaction{'s' * (most != 1)}" if most else "no transactions"
        return f"{entries(self.first, self.last)} ({'up to ' * (self.unknown > 0)}{count})"


@dataclass(frozen=True)
class LeftOut:
    """The `transactions` of a file that the log lacks, by database. Unless it `is_certain`, the snapshot may have
    them."""

    file: str
    transactions: Mapping[str, int]
    is_certain: bool

    def described(self, database: str | None = None) -> str:
        """In words, with the number of transactions in all databases or in one."""
        count = sum(self.transactions.values()) if database is None else self.transactions.get(database, 0)
        return f"{'up to ' * (not self.is_certain)}{count} transaction{'s' * (count != 1)}"


def entries(first: int, last: int) -> str:
    """A range of entries in words."""
    return f"entries {first} to {last}" if last > first else f"entry {first}"


def finding(file: str, error: Damaged | OSError, first: int = 0, last: int = 0) -> Finding:
    """The finding for an error in a file. A PermissionError says nothing about the file, and is raised again."""
    if isinstance(error, PermissionError):
        raise error
    if isinstance(error, Damaged):
        return Finding(file, error.kind, error.what, error.at, first, last)
    return Finding(file, "unreadable", error.strerror or str(error), None, first, last)
