"""List the databases and the members in a data directory, and read as little as that needs.

A handover asks for this list, so it must not take long with large databases. Unlike `read_directory`, this reads only
the first page of each database in the newest snapshot, and the heads of the later entries. It checks no pages.

A database is left out if it was deleted, or if it was only opened, as a mistyped name is.
"""

from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass

from .configuration import (
    StoredMember,
    decode_configuration,
    read_snapshot_meta,
)
from .damage import Damaged
from .folders import HeldFolder
from .header import page_count
from .names import closed_segments, complete_snapshots, open_segments, runs
from .pages import databases_in_snapshot
from .segments import COMMAND, CONFIGURATION, FIRST_BATCH_OFFSET, Entry, goes_on, read_batch_header, read_command
from .source import ByteSource


@dataclass(frozen=True)
class Listing:
    """What a directory has after its last entry."""

    databases: set[str]
    members: tuple[StoredMember, ...]  # none if the node has not received any yet


class ListingReader:
    """Lists directories, whether their nodes run or not. It reads each snapshot only once, since none ever changes."""

    def __init__(self) -> None:
        self._in_snapshots: dict[tuple[str, str], list[str]] = {}  # the databases, by directory and file

    def read(self, path: str) -> Listing:
        """Raises OSError, Damaged."""
        databases: set[str] = set()
        members: tuple[StoredMember, ...] = ()
        covered = 0
        with closing(HeldFolder(path)) as files:
            for snapshot in complete_snapshots(files.names())[-1:]:
                covered = snapshot.index
                databases.update(self._in_snapshot(files, snapshot.file))
                members = read_snapshot_meta(files, snapshot.file).members
            for source, entry in _last_entries(files, covered):
                if entry.type == CONFIGURATION:
                    members = decode_configuration(source.read(entry.at, entry.size)).members
                elif entry.type == COMMAND and (frames := read_command(source, entry)) and frames.numbers:
                    databases.add(frames.database)
                    if (header := frames.header(source)) and not page_count(header):
                        databases.remove(frames.database)
        return Listing(databases, members)

    def _in_snapshot(self, files: HeldFolder, name: str) -> list[str]:
        if (files.path, name) not in self._in_snapshots:
            with files.source(name) as source:
                self._in_snapshots[files.path, name] = list(databases_in_snapshot(source))
        return self._in_snapshots[files.path, name]


def _last_entries(files: HeldFolder, covered: int) -> Iterator[tuple[ByteSource, Entry]]:
    """Yield the entries after the entry `covered`, and the earlier ones of the same segment. They are not numbered."""
    closed = [segment for segment in closed_segments(files.names()) if segment.last > covered]
    if closed and (closed[0].first > covered + 1 or len(runs(closed)) > 1):
        raise Damaged("the segments of the log do not follow one another", 0)
    for name in [*(segment.file for segment in closed), *open_segments(files.names())]:
        with files.source(name) as source:
            offset = FIRST_BATCH_OFFSET
            while goes_on(source, offset):
                batch = read_batch_header(source, offset)
                yield from ((source, entry) for entry in batch.entries(0))
                offset = batch.end
