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

INNER_INDEX, INNER_TABLE, LEAF_INDEX, LEAF_TABLE = 2, 5, 10, 13

_INNER = (INNER_INDEX, INNER_TABLE)
LEAVES = (LEAF_INDEX, LEAF_TABLE)
_TYPES = (INNER_INDEX, INNER_TABLE, LEAF_INDEX, LEAF_TABLE)
_HEADER = 100  # the bytes of the database's header, on page 1
_MOST = 1 << 21  # pages in one chain; a damaged one may have no end


class Cell(NamedTuple):
    """A row. `data`: the cell as a leaf contains it. `rowid` is None in an index.

    If the record is too long, it continues on the page `overflow`, whose number ends the data; otherwise that is 0.
    """

    rowid: int | None
    data: bytes
    overflow: int


def type_of(page: bytes, number: int) -> int:
    """The type of a b-tree page. Other pages may look like one."""
    return page[_HEADER if number == 1 else 0]


def is_inner(page: bytes, number: int) -> bool:
    return type_of(page, number) in _INNER


def children(page: bytes, number: int) -> list[int]:
    """The pages below this one. Raises ValueError."""
    at = _HEADER if number == 1 else 0
    if page[at] not in _INNER:
        return []
    return [unpack_from(">I", page, offset)[0] for offset in (*_offsets(page, at), at + 8)]


def child_with(page: bytes, number: int, rowid: int) -> int:
    """The page below this inner page of a table where this rowid belongs."""
    at = _HEADER if number == 1 else 0
    offsets = _offsets(page, at)

    def greatest(offset: int) -> int:
        value = varint(page, offset + 4)[0]
        return value - (value >> 63 << 64)  # rowids are signed

    place = bisect_left(offsets, rowid, key=greatest)
    return int(unpack_from(">I", page, offsets[place] if place < len(offsets) else at + 8)[0])


def cells(page: bytes, number: int) -> list[Cell]:
    """The rows on a page. Raises ValueError if it is not a page of a b-tree."""
    at = _HEADER if number == 1 else 0
    kind = page[at]
    if kind == INNER_TABLE:
        return []
    if kind not in _TYPES:
        raise ValueError(f"page {number} does not belong to a table")
    in_table = kind == LEAF_TABLE
    skipped = 4 if kind == INNER_INDEX else 0  # the number of the child
    size = len(page)
    # The limits for the part of a record that stays on its page; the file format calls them X and M.
    most = size - 35 if in_table else (size - 12) * 64 // 255 - 23
    least = (size - 12) * 32 // 255 - 23
    found = []
    for offset in _offsets(page, at):
        begin = offset + skipped
        # This runs for each row, so integers of one byte are read without a call of `varint`.
        length, here = page[begin], begin + 1
        if length > 127:
            length, here = varint(page, begin)
        rowid = None
        if in_table:
            rowid = page[here]
            if rowid > 127:
                rowid, here = varint(page, here)
                if rowid >> 63:
                    rowid -= 1 << 64
            else:
                here += 1
        overflow = 0
        if length > most:
            # So much stays here that the last overflow page is full, unless that is more than `most`.
            length = least + (length - least) % (size - 4)
            here += length if length <= most else least
            overflow = unpack_from(">I", page, here)[0]
            here += 4
        else:
            here += length
        found.append(Cell(rowid, page[begin:here], overflow))
    return found


def _offsets(page: bytes, at: int) -> tuple[int, ...]:
    count = page[at + 3] << 8 | page[at + 4]
    return unpack_from(f">{count}H", page, at + (12 if page[at] in _INNER else 8))


def leaf(cells: list[Cell], size: int) -> tuple[bytes, int]:
    """A leaf page with the first of these cells, as many as fit. Also returns their number, which is at least 1."""
    kind = LEAF_INDEX if cells[0].rowid is None else LEAF_TABLE
    offsets: list[int] = []
    end = size
    for cell in cells:
        begin = end - max(len(cell.data), 4)  # SQLite gives no cell less room
        if begin < 8 + 2 * len(offsets) + 2:
            break
        offsets.append(begin)
        end = begin
    count = len(offsets)
    # The header has 0 for an offset of 65536.
    head = pack(f">BxxHHx{count}H", kind, count, end % 65536, *offsets)
    body = b"".join([cell.data.ljust(4, b"\0") for cell in reversed(cells[:count])])
    return head.ljust(end, b"\0") + body, count


def varint(data: bytes, at: int) -> tuple[int, int]:
    """An integer of 1 to 9 bytes, and the offset after it."""
    value = 0
    for _ in range(8):
        byte = data[at]
        at += 1
        value = value << 7 | byte & 127
        if byte < 128:
            return value, at
    return value << 8 | data[at], at + 1


def chain(cell: Cell, read: Read) -> Iterator[int]:
    """The overflow pages of a row, as far as they are known."""
    number = cell.overflow
    for _ in range(_MOST):
        if not number:
            break
        yield number
        number = next_page(read(number))


def next_page(page: bytes | None) -> int:
    """The overflow page after this one; 0 at the end."""
    return int.from_bytes(page[:4], "big") if page else 0


def free_pages(read: Read) -> Iterator[int]:
    """The pages on the free list: a chain of trunk pages, each of which lists more free pages."""
    first = read(1)
    number = int.from_bytes(first[FREE_LIST : FREE_LIST + 4], "big") if first else 0
    for _ in range(_MOST):
        if not number:
            break
        yield number
        page = read(number) or bytes(8)
        count = int.from_bytes(page[4:8], "big")
        yield from [int.from_bytes(page[at : at + 4], "big") for at in range(8, 8 + 4 * count, 4)]
        number = next_page(page)
