"""Describe what the entries of a segment do, without their pages.

The segments in an archive are compressed, and to unpack them all just to list their entries would be slow. So an
archive keeps this outline in front of each segment, and timed_log.py reads only that. A segment is unpacked when its
pages are needed. The outline is a compressed JSON array, with an array for each entry:

    [term]                                                         it changes nothing
    [term, members in hex]
    [term, database, page size, offset, schema version, numbers]   offset: from the pages of the transaction before

[3, "shop", 4096, 8232, null, [5, 9]] is a transaction of term 3 that wrote pages 5 and 9 of the database shop. They
begin 8232 bytes after those of the previous transaction. The schema version is known only if page 1 is among them.
"""

import json
import zlib
from collections.abc import Iterator
from typing import Any

from ...data_directory.configuration import StoredMember, decode_configuration
from ...data_directory.header import SCHEMA_VERSION_OFFSET
from ...data_directory.segments import COMMAND, CONFIGURATION, Entry, Frames, read_command
from ...data_directory.source import ByteSource

type EntryEffect = tuple[Frames | None, int | None, tuple[StoredMember, ...] | None]
"""The pages of a transaction; the version of the schema, if page 1 is among them; the new members."""


def read_effect(source: ByteSource, entry: Entry) -> EntryEffect:
    """Read what an entry does, without its pages. Raises Damaged."""
    if entry.type == CONFIGURATION:
        return None, None, decode_configuration(source.read(entry.at, entry.size), entry.index).members
    if entry.type != COMMAND:
        return None, None, None
    frames = read_command(source, entry)
    if frames is None or 1 not in frames.numbers:
        return frames, None, None
    # If page 1 is there several times, the last version counts.
    position = len(frames.numbers) - 1 - frames.numbers[::-1].index(1)
    version = source.read(frames.at + position * frames.page_size + SCHEMA_VERSION_OFFSET, 4)
    return frames, int.from_bytes(version, "big"), None


class SegmentOutline:
    """Collects the outline of a segment that is being written."""

    def __init__(self) -> None:
        self._entries: list[list[Any]] = []
        self._previous_offset = 0  # of the pages of the last transaction

    def add(self, source: ByteSource, entry: Entry, offset: int) -> None:
        """Add the next entry, whose data will be at this offset. Raises Damaged."""
        frames, version, members = read_effect(source, entry)
        fields: list[Any] = []
        if members is not None:
            fields = [source.read(entry.at, entry.size).hex()]
        elif frames:
            offset += frames.at - entry.at
            fields = [frames.database, frames.page_size, offset - self._previous_offset, version, list(frames.numbers)]
            self._previous_offset = offset
        self._entries.append([entry.term, *fields])

    def encode(self) -> bytes:
        return zlib.compress(json.dumps(self._entries, separators=(",", ":")).encode())


def read_outline(outline: bytes, first: int) -> Iterator[tuple[int, int, EntryEffect]]:
    """Yield the index, the term and the effect of each entry in the outline of a segment that begins with `first`."""
    offset = 0
    for index, (term, *fields) in enumerate(json.loads(zlib.decompress(outline)), first):
        if len(fields) > 1:
            database, page_size, distance, version, numbers = fields
            offset += distance
            yield index, term, (Frames(database, page_size, numbers, offset), version, None)
        elif fields:
            members = decode_configuration(bytes.fromhex(fields[0]), index).members
            yield index, term, (None, None, members)
        else:
            yield index, term, (None, None, None)
