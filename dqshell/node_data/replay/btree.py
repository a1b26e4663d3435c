"""Decode the pages of SQLite's b-trees (https://sqlite.org/fileformat2.html).

A node's log holds whole pages of SQLite, and no rows. To tell which rows a transaction has changed, `history` must read
such pages itself. This module splits a page into *cells*, each of which holds one row, and follows the links to other
pages. It does not decode the values of a row; page_schema.py does that.

    page   header of 8 bytes, or 12 in an inner page: type, ..., u16 number of cells, ..., u32 last child;
           u16 offset of each cell. On page 1, all this follows the database's header of 100 bytes.
    cell   u32 child, in an inner page; size of the record; rowid, in a table; the record; u32 first overflow page, if
           the record is too long

The cells of a table with rowids are in its leaves. The inner pages of indexes have cells, too, and a table WITHOUT
ROWID is stored as an index.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from struct import pack, unpack_from
from typing import NamedTuple

from ...data_directory.header import FREE_LIST_OFFSET, HEADER_SIZE

type Read = Callable[[int], bytes | None]
"""Returns the page with a number, or None if its content is unknown."""

type OffsetPair = tuple[Sequence[int], Sequence[int]]
"""The offsets of some cells on a page before a transaction, and of some after it."""

INNER_INDEX, INNER_TABLE, LEAF_INDEX, LEAF_TABLE = 2, 5, 10, 13

_INNER = (INNER_INDEX, INNER_TABLE)
LEAVES = (LEAF_INDEX, LEAF_TABLE)
_TYPES = (INNER_INDEX, INNER_TABLE, LEAF_INDEX, LEAF_TABLE)
_MAX_SINGLY_FOUND_CELLS = 16  # with this many overwritten cells, it is as fast to decode the whole page
_MAX_CHAIN_PAGES = 1 << 21  # a damaged chain may have no end


class Cell(NamedTuple):
    """A cell of a b-tree, which holds one row, still encoded."""

    rowid: int | None  # None in an index
    data: bytes  # the cell as a leaf contains it
    overflow: int  # the page on which a long record continues, or 0. Its number also ends `data`


def type_of(page: bytes, number: int) -> int:
    """The type of a b-tree page. Other pages may look like one."""
    return page[HEADER_SIZE if number == 1 else 0]


def is_inner(page: bytes, number: int) -> bool:
    return type_of(page, number) in _INNER


def children(page: bytes, number: int, offsets: Iterable[int] | None = None) -> list[int]:
    """The numbers of the pages below this one. Raises ValueError.

    With `offsets`, it returns only the children of the cells at these offsets, and the last child, which has no cell.
    """
    header = HEADER_SIZE if number == 1 else 0
    if page[header] not in _INNER:
        return []
    if offsets is None:
        offsets = _offsets(page, header)
    last_child = header + 8  # has no cell; its number is in the header
    return [unpack_from(">I", page, offset)[0] for offset in (*offsets, last_child)]


def child_with(page: bytes, number: int, rowid: int) -> int:
    """The page below this inner page of a table where this rowid belongs."""
    header = HEADER_SIZE if number == 1 else 0
    offsets = _offsets(page, header)

    def greatest_rowid(offset: int) -> int:
        value = varint(page, offset + 4)[0]
        return value - (value >> 63 << 64)  # rowids are signed

    place = bisect_left(offsets, rowid, key=greatest_rowid)
    if place < len(offsets):
        return int(unpack_from(">I", page, offsets[place])[0])
    return int(unpack_from(">I", page, header + 8)[0])  # the last child has all greater rowids


def cells(page: bytes, number: int, offsets: Iterable[int] | None = None) -> list[Cell]:
    """The rows on a page, or those at these offsets. Raises ValueError if it is not a page of a b-tree."""
    header = HEADER_SIZE if number == 1 else 0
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
    for offset in _offsets(page, header) if offsets is None else offsets:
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
            # The local part is sized so that the last overflow page is full. If it is too long, the minimum stays.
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


def differing_offsets(old: bytes | None, new: bytes, number: int) -> OffsetPair | None:
    """The offsets of the cells that may differ between two versions of a page: in the old one, and in the new one.

    A page may hold hundreds of cells, of which a transaction changes one. The other cells usually keep their offset and
    their bytes, and to see that takes much less time than to decode them. So most of them are left out of the result,
    whose offsets are in the order of their cells. Returns None if all cells must be decoded.

    Each page has a list of the offsets of its cells. The old and the new list begin with `head` equal offsets, and end
    with `tail` equal ones. Between these, the old list has the offsets `gone`, and the new list has `come`. A cell in
    the head or the tail may have been overwritten in its place. Such cells are added to both results.
    """
    # The shortcut needs two b-tree pages of the same size and type. Byte 0 has the type, except on page 1.
    if old is None or number == 1 or len(old) != len(new) or old[0] != new[0] or old[0] not in _TYPES:
        return None
    # Cells come and go in one part of the list of offsets. Its head and its tail are the same on both pages.
    old_list, new_list = _offset_list(old), _offset_list(new)
    head = _equal_offsets(old_list, new_list)
    tail = _equal_offsets(old_list[2 * head :][::-1], new_list[2 * head :][::-1])
    gone = _unpacked(old_list[2 * head : len(old_list) - 2 * tail])
    come = _unpacked(new_list[2 * head : len(new_list) - 2 * tail])
    content = int.from_bytes(old[5:7], "big")  # where the cells begin
    if new.endswith(old[content:]):  # no cell was overwritten
        return gone, come
    staying = _unpacked(old_list[: 2 * head] + old_list[len(old_list) - 2 * tail :])
    places = sorted(map(staying.index, islice(_overwritten(old, new, staying), _MAX_SINGLY_FOUND_CELLS)))
    if len(places) == _MAX_SINGLY_FOUND_CELLS:
        return None
    overwritten_in_head = [staying[place] for place in places if place < head]
    overwritten_in_tail = [staying[place] for place in places if place >= head]
    return [*overwritten_in_head, *gone, *overwritten_in_tail], [*overwritten_in_head, *come, *overwritten_in_tail]


def _equal_offsets(one: bytes, other: bytes) -> int:
    """How many offsets, of two bytes each, are equal at the beginning of two lists."""
    size = min(len(one), len(other))
    if one[:size] == other[:size]:
        return size // 2
    difference = int.from_bytes(one[:size], "big") ^ int.from_bytes(other[:size], "big")
    return (8 * size - difference.bit_length()) // 16


def _overwritten(old: bytes, new: bytes, offsets: Iterable[int]) -> Iterator[int]:
    """Yield those offsets at which the pages may have different cells. Both have a cell at each."""
    bounds = [*sorted(offsets), len(old)]  # cells do not overlap, so each ends before the next bound
    place = 0
    while not new.endswith(old[bounds[place] :]):
        # Halve the rest until the first cell that differs is left.
        end = len(bounds) - 1
        while end - place > 1:
            middle = (place + end) // 2
            if new.startswith(old[bounds[place] : bounds[middle]], bounds[place]):
                place = middle
            else:
                end = middle
        yield bounds[place]
        place += 1


def _offsets(page: bytes, header: int) -> tuple[int, ...]:
    """Return the offset of each cell on a page whose header begins at `header`."""
    count = page[header + 3] << 8 | page[header + 4]
    header_size = 12 if page[header] in _INNER else 8
    return unpack_from(f">{count}H", page, header + header_size)


def _offset_list(page: bytes) -> bytes:
    """The offsets of the cells, still encoded in two bytes each. This does not work for page 1."""
    begin = 12 if page[0] in _INNER else 8
    count = page[3] << 8 | page[4]
    return bytes(unpack_from(f"{2 * count}s", page, begin)[0])


def _unpacked(offsets: bytes) -> tuple[int, ...]:
    return unpack_from(f">{len(offsets) // 2}H", offsets)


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
    if data[offset] < 128:  # most have one or two bytes, for which the loop takes twice as long
        return data[offset], offset + 1
    if data[offset + 1] < 128:
        return (data[offset] & 127) << 7 | data[offset + 1], offset + 2
    value = 0
    for _ in range(8):
        byte = data[offset]
        offset += 1
        value = value << 7 | byte & 127
        if byte < 128:
            return value, offset
    return value << 8 | data[offset], offset + 1  # all 8 bits of the ninth byte count


def record_of(cell: Cell, read: Read) -> bytes:
    """The record of a row, with the parts on its overflow pages, as far as they are known."""
    size, begin = varint(cell.data, 0)
    if cell.rowid is not None:
        begin = varint(cell.data, begin)[1]
    if not cell.overflow:
        return cell.data[begin:]
    record = bytearray(cell.data[begin:-4])
    number = cell.overflow
    while number and len(record) < size and (page := read(number)):
        record += page[4:]
        number = next_page(page)
    return bytes(record[:size])


def chain(cell: Cell, read: Read) -> Iterator[int]:
    """Yield the numbers of a row's overflow pages, as far as they are known."""
    number = cell.overflow
    for _ in range(_MAX_CHAIN_PAGES):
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
    number = int.from_bytes(first_page[FREE_LIST_OFFSET : FREE_LIST_OFFSET + 4], "big")
    for _ in range(_MAX_CHAIN_PAGES):
        if not number:
            break
        yield number
        trunk = read(number) or bytes(8)
        count = min(int.from_bytes(trunk[4:8], "big"), len(trunk) // 4 - 2)  # a damaged page may claim more
        yield from unpack_from(f">{count}I", trunk, 8)
        number = next_page(trunk)
