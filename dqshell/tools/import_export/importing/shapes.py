r"""Look at the records of a file before any is imported: for one of a wrong shape, and for fields that may be blobs.

To split all records twice would slow an import down. So `is_regular` first reduces each line to its outline:

    7,"Doe, Jane",\x41    has the outline    ,,B    which says: three fields, and the last may be a blob

Only if some outline is unusual, the records are `rehearsed`: divided into fields as the import will divide them.
"""

import re
from collections.abc import Iterable, Sequence
from typing import Any

from ....errors import DataError
from ....system.interrupts import raise_if_interrupted
from .blobs import may_be_blob
from .delimited_records import Separators
from .file_records import Readable, Record, blocks
from .row_maker import RowMaker
from .target_table import TargetColumn

_BLOB = b"\0"  # stands for \x in an outline


class WrongShape(DataError):
    """A bad record in this `line`, found before anything was imported."""

    def __init__(self, line: int, reason: str) -> None:
        super().__init__(reason)
        self.line = line


def is_regular(
    file: Readable, separators: Separators, columns: Sequence[TargetColumn], skipped: int, extra: int, has_marks: bool
) -> bool:
    """A quick test that each record has a field for each column, no stray quote, and no blob where that is in doubt.

    `skipped` lines are above the table. A line may end with `extra` empty fields. If the file `has_marks`, a field in
    quotes is no blob.
    """
    separator, quote = separators.column.encode(), separators.quote.encode()
    others = bytes(set(range(256)).difference(separator + b"\n" + _BLOB))
    bounds = re.escape(separator + quote) + (b" " if separators.has_blanks else b"")
    has_stray_quote = re.compile(rb"%b(?:[^%b\r\n]|(?<=[^%b\n].))" % (re.escape(quote), bounds, bounds)).search
    outlines: set[bytes] = set()
    rest = b""  # the beginning of a record whose quotes are open at the end of a block
    for block, _ in blocks(file, b"\n"):
        text = b"".join([b"\n", rest, block.split(b"\n", skipped)[-1], b"\n"])
        skipped = 0
        if b"\\" in text:
            text = text.replace(b"\\x", _BLOB)
            text = text.replace(quote + _BLOB, _BLOB + quote) if quote and not has_marks else text
        if quote and quote in text:
            text, rest = _outside_of_quotes(text, quote)
            if has_stray_quote(text):
                return False
        if extra > 0:
            text = text.replace(b"\r", b"").replace(separator * extra + b"\n", b"\n")
        outline = text.translate(None, others)
        if b"\n\n" in outline:  # a line is blank, or has a single field
            outline = re.sub(rb"\n[\r\n]+", b"\n", text).translate(None, others)
        outlines.update(outline.split(b"\n")[1:-1])
    return not rest and all(_is_usual(outline.split(separator), columns) for outline in outlines)


def _outside_of_quotes(text: bytes, quote: bytes) -> tuple[bytes, bytes]:
    """The lines of whole records, with one quote for each quoted part; and the last record, if its quotes are open."""
    parts = text.split(quote)
    outside = quote.join(parts[::2])
    if len(parts) % 2:
        return outside, b""
    lines, end, last = outside.rpartition(b"\n")
    return lines + end, last + quote


def _is_usual(fields: Sequence[bytes], columns: Sequence[TargetColumn]) -> bool:
    is_in_doubt = any(field and column.reads_blobs is None for field, column in zip(fields, columns, strict=False))
    return len(fields) == len(columns) and not is_in_doubt


def rehearsed(rows: RowMaker, stops: bool, record: Record) -> Sequence[Any]:
    """The fields that `rows` makes of a record. A bad one has none, or raises WrongShape if that `stops` the import."""
    try:
        return rows.fields(record)
    except DataError as error:
        if stops:
            raise WrongShape(record[0], error.reason) from None
        return ()


def columns_with_blobs(batches: Iterable[Sequence[Any]], columns: Sequence[TargetColumn]) -> list[TargetColumn]:
    """The columns in which blobs are in doubt, and may occur. Each batch has the fields of some rows, in one list."""
    doubtful = {place for place, column in enumerate(columns) if column.reads_blobs is None}
    found: set[int] = set()
    for fields in batches:
        raise_if_interrupted()
        if doubtful and "\\x" in "".join([field for field in fields if type(field) is str]):
            found.update(place for place in doubtful - found if any(map(may_be_blob, fields[place :: len(columns)])))
    return [columns[place] for place in sorted(found)]
