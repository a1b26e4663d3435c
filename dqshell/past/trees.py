"""Know which table each page of a database belongs to, from one transaction to the next."""

from __future__ import annotations

from array import array
from collections.abc import Collection, Iterable, Mapping

from .btree import Read, cells, children, is_inner, next_page

_MOST_KEPT = 300
_NONE: frozenset[int] = frozenset()


class Trees:
    """The b-trees of a database: for each page, the page above it. The page above a root is the root itself.

    `places`: the page above some pages, for inner pages that cannot be read.
    """

    def __init__(self, places: Mapping[int, int] | None = None) -> None:
        self._above = array("I")
        self._below: dict[int, set[int]] = {}  # the pages below some inner pages, as they were written last
        for number, above in (places or {}).items():
            self._set(number, above)

    def add(self, roots: Iterable[int], read: Read) -> None:
        """Add whole trees. All leaves of a tree are at the same depth, so they need not be read."""
        waiting = list(roots)
        for root in waiting:
            self._set(root, root)
        seen = set()  # a damaged tree may have no end
        while waiting:
            number = waiting.pop()
            page = read(number)
            if page is None or not is_inner(page, number) or number in seen:
                continue
            seen.add(number)
            below = children(page, number)
            for child in below:
                self._set(child, number)
            known = next(((child, page) for child in below if (page := read(child)) is not None), None)
            if known and is_inner(known[1], known[0]):
                waiting += below

    def pages(self) -> list[int]:
        """All pages that belong to a tree."""
        return [number for number, above in enumerate(self._above) if above]

    def above(self, number: int) -> int:
        return self._above[number] if number < len(self._above) else 0

    def _set(self, number: int, above: int) -> None:
        if number >= len(self._above):
            self._above.extend([0] * (number + 1024 - len(self._above)))
        self._above[number] = above

    def root_of(self, number: int) -> int:
        """The root of the tree that a page belongs to; 0 if it belongs to none that is known."""
        above = self.above(number)
        while above != number:
            if not above:
                return 0
            number, above = above, self.above(above)
        return number

    def change(
        self, written: Mapping[int, bytes], old_roots: Collection[int], new_roots: Collection[int], before: Read
    ) -> dict[int, int]:
        """A transaction has written these pages. Returns the pages that it has removed from their trees, with the roots
        of these.

        `before` reads the earlier content of a page.
        """
        inner = {number: set(children(page, number)) for number, page in written.items() if is_inner(page, number)}
        were = {}
        for number in written:
            page = before(number) if self.above(number) else None
            if page is not None and is_inner(page, number):
                were[number] = self._below.get(number) or set(children(page, number))
        if not inner and not were and old_roots == new_roots:
            return {}
        if len(self._below) > _MOST_KEPT:
            self._below.clear()
        for number in written:
            self._below.pop(number, None)
        self._below.update(inner)
        reached = self._reach(written, inner, new_roots, set(new_roots) - set(old_roots))
        placed = {root: root for root in new_roots if root in reached}
        waiting = [root for root in old_roots if root not in new_roots]
        for number in reached & inner.keys():
            placed.update(dict.fromkeys(inner[number] - were.get(number, _NONE), number))
        for number, below in were.items():
            waiting += below - inner[number] if number in reached and number in inner else below
        left: dict[int, int] = {}
        while waiting:
            number = waiting.pop()
            if number in placed or number in new_roots or number in left:
                continue
            left[number] = self.root_of(number)
            page = before(number)
            if page is not None and is_inner(page, number):
                waiting += children(page, number)
        for number in left:
            self._set(number, 0)
        for number, above in placed.items():
            self._set(number, above)
        return left

    def _reach(
        self,
        written: Mapping[int, bytes],
        inner: Mapping[int, set[int]],
        roots: Collection[int],
        new: set[int],
    ) -> set[int]:
        """The written pages that belong to a tree now, and the pages above them.

        SQLite also writes pages that it has just freed, and they still look like pages of a tree. So we begin at the
        roots, and go only where something was written. `new`: roots that were none before.
        """
        below: dict[int, set[int]] = {}
        reached = new | {root for root in roots if not self.above(root)}
        for number in written:
            while (above := self.above(number)) and number not in below.get(above, _NONE):
                if above == number:
                    reached.add(number)
                    break
                below.setdefault(above, set()).add(number)
                number = above
        reached &= set(roots)
        waiting = list(reached)
        touched = written.keys() | below.keys()
        while waiting:
            number = waiting.pop()
            if number in written:
                found = touched & inner[number] if number in inner else _NONE
            else:
                found = below.get(number, _NONE)
            waiting += found - reached
            reached |= found
        return reached


class Holders:
    """Finds the leaf whose row continues on an overflow page.

    An update that keeps the length of a long value writes only the overflow pages that differ, and not the leaf with
    the row. Nothing on an overflow page leads back to it, so we search.
    """

    def __init__(self, trees: Trees) -> None:
        self._trees = trees
        self._before: dict[int, int] | None = None  # for each overflow page, the one before it
        self._leaves: dict[int, int] = {}  # for the first page of a chain, the leaf where it was found

    def wrote(self, written: Mapping[int, bytes]) -> None:
        """Pages were written that belong to no tree."""
        if self._before is not None:
            self._before.update({next_page(page): number for number, page in written.items()})

    def find(self, number: int, read: Read, last: int) -> int | None:
        """The leaf of the row that continues on this page. `last`: the last page of the database."""
        if self._before is None:
            free = (one for one in range(2, last + 1) if not self._trees.above(one))
            self._before = {next_page(read(one)): one for one in free}
        while before := self._before.get(number):
            if next_page(read(before)) != number or self._trees.above(before):
                break
            number = before
        leaf = self._leaves.get(number)
        if leaf is None or not self._has(leaf, number, read):
            leaf = next((one for one in self._trees.pages() if self._has(one, number, read)), None)
            if leaf is not None:
                self._leaves[number] = leaf
        return leaf

    def _has(self, leaf: int, number: int, read: Read) -> bool:
        """Whether a row on this leaf continues on the page `number`."""
        page = read(leaf) if self._trees.above(leaf) else None
        if page is None or number.to_bytes(4, "big") not in page:
            return False
        return any(cell.overflow == number for cell in cells(page, leaf))
