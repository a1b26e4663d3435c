"""List the entries of one file, whatever its name is and whether or not it belongs to the log."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple

from .damage import Damaged
from .files import Folder
from .segments import COMMAND, FIRST_BATCH, DamagedBatch, Entry, read_batch, read_command, read_format
from .source import ByteSource

MOST_DAMAGED = 20
"""After this many damaged batches, the rest of a segment is not read."""


class Fingerprint(NamedTuple):
    """Tells an entry from others: its term, and a checksum of its data."""

    term: int
    sum: int


@dataclass(frozen=True)
class Item:
    """A sound entry of a file. `database`: the one that it changes, if it is a transaction."""

    entry: Entry
    fingerprint: Fingerprint
    database: str | None


@dataclass
class Contents:
    """The entries of a file in their order, with None for each damaged one.

    `error`: the first one. The zeros that follow the entries of an open segment are an error here, too.
    `is_blank`: the file has only zeros, or nothing.
    """

    items: list[Item | None] = field(default_factory=list)
    error: Damaged | OSError | None = None
    size: int = 0
    is_blank: bool = False

    @property
    def sound(self) -> list[Item]:
        """The entries before the first damaged one."""
        end = self.items.index(None) if None in self.items else len(self.items)
        return [item for item in self.items[:end] if item]


def fingerprint(source: ByteSource, entry: Entry) -> Fingerprint:
    return Fingerprint(entry.term, source.quick_sum(entry.at, entry.at + entry.size))


def read_contents(files: Folder, name: str) -> Contents:
    """Read a file as a segment. Raises only PermissionError."""
    contents = Contents()
    try:
        with files.source(name) as source:
            contents.size = source.size
            contents.is_blank = source.only_zeros(0)
            read_format(source)
            _read_batches(source, contents)
    except PermissionError:
        raise
    except (Damaged, OSError) as error:
        contents.error = contents.error or error
    return contents


def _read_batches(source: ByteSource, contents: Contents) -> None:
    at, damaged = FIRST_BATCH, 0
    while damaged <= MOST_DAMAGED:
        try:
            batch = read_batch(source, at)
            contents.items += [_item(source, entry) for entry in batch.entries(0)]
        except DamagedBatch as error:
            batch = error.batch
            contents.items += [None] * batch.count
            contents.error = contents.error or error
            damaged += 1
        at = batch.end
        if at == source.size:
            break


def _item(source: ByteSource, entry: Entry) -> Item:
    database = None
    if entry.type == COMMAND:
        with suppress(Damaged):
            frames = read_command(source, entry)
            database = frames.database if frames else None
    return Item(entry, fingerprint(source, entry), database)
