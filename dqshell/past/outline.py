"""Describe what the entries of a segment do, without their pages.

An archive keeps this outline in front of each segment. So a reader unpacks only the segments whose pages it needs.
It is a compressed JSON array, with an array for each entry:

    [term]                                                         it changes nothing
    [term, members in hex]
    [term, database, page size, offset, schema version, numbers]   offset: from the pages of the transaction before
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Iterator
from typing import Any

from ..storage.configuration import StoredMember, decode_configuration
from ..storage.header import SCHEMA_VERSION
from ..storage.segments import COMMAND, CONFIGURATION, Entry, Frames, read_command
from ..storage.source import ByteSource

Effect = tuple[Frames | None, int | None, tuple[StoredMember, ...] | None]
"""The pages of a transaction; the version of the schema, if page 1 is among them; the new members."""


def read_effect(source: ByteSource, entry: Entry) -> Effect:
    """Raises Damaged."""
    if entry.type == CONFIGURATION:
        return None, None, decode_configuration(source.read(entry.at, entry.size), entry.index).members
    frames = read_command(source, entry) if entry.type == COMMAND else None
    if frames is None or 1 not in frames.numbers:
        return frames, None, None
    place = len(frames.numbers) - 1 - frames.numbers[::-1].index(1)
    version = source.read(frames.at + place * frames.page_size + SCHEMA_VERSION, 4)
    return frames, int.from_bytes(version, "big"), None


class Outline:
    """Collects the outline of a segment that is being written."""

    def __init__(self) -> None:
        self._entries: list[list[Any]] = []
        self._at = 0

    def add(self, source: ByteSource, entry: Entry, at: int) -> None:
        """Add the next entry, whose data will be at the offset `at`. Raises Damaged."""
        frames, version, members = read_effect(source, entry)
        fields: list[Any] = []
        if members is not None:
            fields = [source.read(entry.at, entry.size).hex()]
        elif frames:
            at += frames.at - entry.at
            fields = [frames.database, frames.page_size, at - self._at, version, list(frames.numbers)]
            self._at = at
        self._entries.append([entry.term, *fields])

    def encode(self) -> bytes:
        return zlib.compress(json.dumps(self._entries, separators=(",", ":")).encode())


def read_outline(outline: bytes, first: int) -> Iterator[tuple[int, int, Effect]]:
    """Yield the index, the term and the effect of each entry. `first`: the index of the first one."""
    at = 0
    for index, (term, *fields) in enumerate(json.loads(zlib.decompress(outline)), first):
        if len(fields) > 1:
            database, page_size, offset, version, numbers = fields
            at += offset
            yield index, term, (Frames(database, page_size, numbers, at), version, None)
        else:
            members = decode_configuration(bytes.fromhex(fields[0]), index).members if fields else None
            yield index, term, (None, None, members)
