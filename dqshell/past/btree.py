"""Decode the pages of SQLite's b-trees (https://sqlite.org/fileformat2.html).

    page   header of 8 bytes, or 12 in an inner page: type, ..., u16 number of cells, ..., u32 last child;
           u16 offset of each cell. On page 1, all this follows the database's header of 100 bytes.
    cell   u32 child, in an inner page; size of the record; rowid, in a table; the record; u32 first overflow page, if
           the record is too long

The cells of a table with rowids are in its leaves. The inner pages of indexes have cells, too, and a table WITHOUT
ROWID is stored as an index.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterator
from struct import pack, unpack_from
from typing import NamedTuple

from ..storage.header import FREE_LIST

Read = Callable[[int], bytes | None]
"""Returns the page with a number, or None if its content is unknown."""

INNER_INDEX, INNER_TABLE, LEAF_INDEX, LEAF_TABLE = 2, 5, 10, 13

_INNER = (INNER_INDEX, INNER_TABLE)
LEAVES = (LEAF_INDEX, LEAF_TABLE)
_TYPES = (INNER_INDEX, INNER_TABLE, LEAF_INDEX, LEAF_TABLE)
_DATABASE_HEADER = 100  # bytes at the start of page 1
_LONGEST_CHAIN = 1 << 21  # pages; a damaged chain may have no end


class Cell(NamedTuple):
    """A cell of a b-tree, which holds one row, still encoded."""

    rowid: int | None  # None in an index
    data: bytes  # the cell as a leaf contains it
    overflow: int  # the page on which a long record continues, or 0. Its number also ends `data`


def type_of(page: bytes, number: int) -> int:
    """The type of a b-tree page. Other pages may look like one."""
    return page[_DATABASE_HEADER if number == 1 else 0]


def is_inner(page: bytes, number: int) -> bool:
    return type_of(page, number) in _INNER


def children(page: bytes, number: int) -> list[int]:
    """The pages below this one. Raises ValueError."""
    header = _DATABASE_HEADER if number == 1 else 0
    if page[header] not in _INNER:
        return []
    last_child = header + 8  # has no cell; its number is in the header
    return [unpack_from(">I", page, offset)[0] for offset in (*_offsets(page, header), last_child)]


def child_with(page: bytes, number: int, rowid: int) -> int:
    """The page below this inner page of a table where this rowid belongs."""
    header = _DATABASE_HEADER if number == 1 else 0
    offsets = _offsets(page, header)

    def greatest_rowid(offset: int) -> int:
        value = varint(page, offset + 4)[0]
        return value - (value >> 63 << 64)  # rowids are signed

    place = bisect_left(offsets, rowid, key=greatest_rowid)
    if place < len(offsets):
        return int(unpack_from(">I", page, offsets[place])[0])
    return int(unpack_from(">I", page, header + 8)[0])  # the last child has all greater rowids


def cells(page: bytes, number: int) -> list[Cell]:
    """The rows on a page. Raises ValueError if it is not a page of a b-tree."""
    header = _DATABASE_HEADER if number == 1 else 0
    kind = page[header]
    if kind == INNER_TABLE:
        return []
    if kind not in _TYPES:
        raise ValueError(f"page {number} does not belong to a table")
    in_table = kind == LEAF_TABLE
    skipped = 4 if kind == INNER_INDEX else 0  # the number of the child
    size = len(page)
    # The limits for the part of a record that stays on its page; the file format calls them X and M.
    max_local = size - 35 if in_table else (size - 12) * 64 // 255 - 23
    min_local = (size - 12) * 32 // 255 - 23
    rows = []
    for offset in _offsets(page, header):
        begin = offset + skipped
        # This runs for each row, so integers of one byte are read without a call of `varint`.
        length, end = page[begin], begin + 1
        if length > 127:
            length, end = varint(page, begin)
        rowid = None
        if in_table:
            rowid = page[end]
            if rowid > 127:
                rowid, end = varint(page, end)
                if rowid >> 63:  # rowids are signed
                    rowid -= 1 << 64
            else:
                end += 1
        overflow = 0
        if length > max_local:
            # So much stays here that the last overflow page is full, unless that is more than `max_local`.
            length = min_local + (length - min_local) % (size - 4)
            if length > max_local:
                length = min_local
            end += length
            overflow = unpack_from(">I", page, end)[0]
            end += 4
        else:
            end += length
        rows.append(Cell(rowid, page[begin:end], overflow))
    return rows


def _offsets(page: bytes, header: int) -> tuple[int, ...]:
    """Return the offset of each cell on a page whose header begins at `header`."""
    count = page[header + 3] << 8 | page[header + 4]
    header_size = 12 if page[header] in _INNER else 8
    return unpack_from(f">{count}H", page, header + header_size)


def leaf(cells: list[Cell], size: int) -> tuple[bytes, int]:
    """Build a leaf page from as many of these cells as fit. Returns it with their number, which is at least 1."""
    kind = LEAF_INDEX if cells[0].rowid is None else LEAF_TABLE
    offsets: list[int] = []
    end = size
    for cell in cells:
        begin = end - max(len(cell.data), 4)  # SQLite gives no cell less room
        if begin < 8 + 2 * len(offsets) + 2:  # the header, the offsets so far, and its own
            break
        offsets.append(begin)
        end = begin
    count = len(offsets)
    # The header has 0 for an offset of 65536.
    head = pack(f">BxxHHx{count}H", kind, count, end % 65536, *offsets)
    body = b"".join([cell.data.ljust(4, b"\0") for cell in reversed(cells[:count])])
    return head.ljust(end, b"\0") + body, count


def varint(data: bytes, offset: int) -> tuple[int, int]:
    """Decode an integer of 1 to 9 bytes. Returns it with the offset after it."""
    value = 0
    for _ in range(8):
        byte = data[offset]
        offset += 1
        value = value << 7 | byte & 127
        if byte < 128:
            return value, offset
    return value << 8 | data[offset], offset + 1  # all 8 bits of the ninth byte count


def chain(cell: Cell, read: Read) -> Iterator[int]:
    """Yield the numbers of a row's overflow pages, as far as they are known."""
    number = cell.overflow
    for _ in range(_LONGEST_CHAIN):
        if not number:
            break
        yield number
        number = next_page(read(number))


def next_page(page: bytes | None) -> int:
    """The overflow page after this one; 0 at the end."""
    if not page:
        return 0
    return int.from_bytes(page[:4], "big")


def free_pages(read: Read) -> Iterator[int]:
    """Yield the numbers of the free pages. The free list is a chain of trunk pages, each of which lists others."""
    first_page = read(1)
    if not first_page:
        return
    number = int.from_bytes(first_page[FREE_LIST : FREE_LIST + 4], "big")
    for _ in range(_LONGEST_CHAIN):
        if not number:
            break
        yield number
        trunk = read(number) or bytes(8)
        count = int.from_bytes(trunk[4:8], "big")
        yield from [int.from_bytes(trunk[offset : offset + 4], "big") for offset in range(8, 8 + 4 * count, 4)]
        number = next_page(trunk)
