"""Measure what fills a database, with SQLite's table dbstat.

The command `size` shows the rows and pages of each table and index, and how much a VACUUM would give back. dbstat has a
row for each page of a B-tree. Its leaf pages hold the rows of a table, and a cell is one entry of a page.

The gain of a VACUUM is estimated as the free pages, plus the pages that packing the cells tightly would save. A table
with 100 leaves that are half full adds about 50 pages.
"""

from collections import defaultdict
from dataclasses import dataclass
from itertools import batched
from math import ceil
from typing import Any

from ..sqltext.quoting import text_literal
lazy from ..sqltext.schema import Ask

_OBJECTS_PER_QUERY = 20  # objects in a query; old servers answer nobody else until it is done
_MAX_LISTED_PAGES = 50_000  # of a database whose pages are all listed in one result; see `measure`
_PAGE_HEADER_BYTES = 8

_OBJECTS = """SELECT 'sqlite_schema', 'table', 'sqlite_schema', 0
    UNION ALL SELECT name, type, tbl_name, EXISTS (SELECT 1 FROM pragma_index_info(o.name, 'main'))
    FROM main.sqlite_master AS o WHERE rootpage"""
_FILE = "SELECT page_count, freelist_count, page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size"
# This avoids GROUP BY, whose temporary file can crash old servers, and the column pgsize, which has garbage on a node.
_PAGES = """SELECT count(*), total(pagetype = 'leaf'), total(pagetype = 'internal'), total(ncell),
    total(ncell * (pagetype = 'leaf')), total(unused * (pagetype = 'leaf'))
    FROM dbstat WHERE name IN ({})"""
_EACH_PAGE = "SELECT name, pagetype = 'leaf', pagetype = 'internal', ncell, unused FROM dbstat"


@dataclass(frozen=True)
class TableSize:
    """The size of a table, or of an index of `table`."""

    name: str
    type: str
    table: str
    rows: int
    pages: int


@dataclass(frozen=True)
class DatabaseSizes:
    """The size of a database, and of its parts."""

    pages: int  # all of them, including the free ones
    free: int  # pages
    page_size: int  # bytes
    parts: list[TableSize]  # the largest first
    gain: int  # an estimate of the pages that VACUUM would give back


def can_measure(ask: Ask) -> bool:
    """Whether this SQLite has dbstat, and no table of the user hides it."""
    hidden = "EXISTS (SELECT 1 FROM main.sqlite_master WHERE name = 'dbstat' COLLATE NOCASE)"
    return bool(ask(f"SELECT 1 WHERE sqlite_compileoption_used('ENABLE_DBSTAT_VTAB') AND NOT {hidden}"))


def measure(ask: Ask) -> DatabaseSizes:
    """Read all pages of the database. Each query is short and needs no transaction, so others may write meanwhile.

    There are two ways. To find one object, dbstat goes through the whole schema, so asking for each object takes
    quadratic time. Listing all pages takes linear time, but that one query is short only in a small database. So the
    pages are listed if the database is small and has many objects.

    An object is a table or an index. In its row from _OBJECTS, `is_index` is also true for a table WITHOUT ROWID.
    """
    [(pages, free, page_size)] = ask(_FILE)
    objects = ask(_OBJECTS)
    names = [name for name, *_ in objects]
    if len(names) > _OBJECTS_PER_QUERY and pages <= _MAX_LISTED_PAGES:
        measured = _add_up_pages(ask, names)
    else:
        measured = _ask_for_totals(ask, names)
    parts = []
    gain = free
    for (name, kind, table, is_index), figures in zip(objects, measured, strict=True):
        used, leaves, inner, cells, in_leaves, unused = map(int, figures)
        room = page_size - _PAGE_HEADER_BYTES
        needed = _leaves_needed(in_leaves, room * leaves - unused, room)
        saved = max(leaves - needed, 0)
        gain += saved + inner * saved // max(leaves, 1)  # the inner pages shrink in proportion
        # The inner pages of an index have entries, too. A table WITHOUT ROWID is stored as an index.
        rows = cells if is_index else in_leaves
        parts.append(TableSize(name, kind, table, rows, used))
    return DatabaseSizes(pages, free, page_size, sorted(parts, key=lambda part: (-part.pages, part.name)), gain)


def _ask_for_totals(ask: Ask, names: list[str]) -> list[Any]:
    """Six figures for each of these objects, which the node adds up with _PAGES.

    They count all pages, the leaves, the inner pages, all cells, the cells in leaves, and the unused bytes in leaves.
    """
    queries = [_PAGES.format(_dbstat_names(name)) for name in names]
    measured: list[Any] = []
    for group in batched(queries, _OBJECTS_PER_QUERY, strict=False):
        measured += ask(" UNION ALL ".join(group))
    return measured


def _add_up_pages(ask: Ask, names: list[str]) -> list[Any]:
    """The same figures as from `_ask_for_totals`, but added up here from a list of all pages."""
    pages = defaultdict(list)
    for name, is_leaf, is_inner, cells, unused in ask(_EACH_PAGE):
        figures = 1, is_leaf, is_inner, cells, cells * is_leaf, unused * is_leaf
        pages["sqlite_schema" if name == "sqlite_master" else name].append(figures)
    none = [(0,) * 6]  # for an object that was dropped meanwhile
    return [[sum(column) for column in zip(*pages.get(name, none), strict=True)] for name in names]


def _dbstat_names(name: str) -> str:
    """What dbstat calls the object, in SQL. Older versions have another name for the schema."""
    if name == "sqlite_schema":
        return "'sqlite_schema', 'sqlite_master'"
    return text_literal(name)


def _leaves_needed(cells: int, size: int, room: int) -> int:
    """How many pages with `room` bytes each are needed for cells of `size` bytes in all, if the cells are alike."""
    if not cells:
        return 1
    in_a_page = max(room * cells // size, 1)
    return ceil(cells / in_a_page)
