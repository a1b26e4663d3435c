"""Track which table each page of a database belongs to, from one transaction to the next.

A page does not name its table or its parent; only inner pages name their children. So we keep the parent of every page,
and bring that up to date from the inner pages that each transaction writes.

If a transaction writes page 31, whose parent is 12, whose parent is the root page 2, then the schema tells that root 2
is the table `users`. So changes.py knows how to decode the rows on page 31.
"""

from array import array
from collections.abc import Collection, Iterable, Mapping

from ...node_data.replay.btree import Read, cells, children, differing_offsets, is_inner, next_page

_MAX_CACHED_INNER_PAGES = 300  # inner pages whose children are remembered
_NO_PAGES: frozenset[int] = frozenset()


class Trees:
    """The b-trees of a database: for each page, the page above it. The page above a root is the root itself.

    Pages are known by their numbers. A `Read` returns the content of a page, or None if the log does not tell it. The
    children of such an unknown page cannot be read from it, so `parents` maps them to their parent.
    """

    def __init__(self, parents: Mapping[int, int] | None = None) -> None:
        self._above = array("I")  # the parent of each page, by number; 0 if it is in no tree
        self._below: dict[int, set[int]] = {}  # the pages below some inner pages, as they were written last
        for number, above in (parents or {}).items():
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
            if _are_inner(below, read):
                waiting += below

    def pages(self) -> list[int]:
        """All pages that belong to a tree."""
        return [number for number, above in enumerate(self._above) if above]

    def above(self, number: int) -> int:
        """Return the parent of a page; 0 if the page belongs to no tree."""
        return self._above[number] if number < len(self._above) else 0

    def _set(self, number: int, above: int) -> None:
        if number >= len(self._above):
            self._above.extend([0] * (number + 1024 - len(self._above)))
        self._above[number] = above

    def root_of(self, number: int) -> int:
        """The root of the tree that a page belongs to; 0 if it belongs to none that is known."""
        parents = self._above  # this runs for each written page, so it does without calls of `above`
        while 0 < number < len(parents):
            if parents[number] == number:
                return number
            number = parents[number]
        return 0

    def change(
        self, written: Mapping[int, bytes], old_roots: Collection[int], new_roots: Collection[int], before: Read
    ) -> dict[int, int]:
        """Update the trees for a transaction that has written these pages.

        `before` reads the earlier content of a page. Returns the pages that the transaction has removed from their
        trees, each with its former root.
        """
        were_inner = self._earlier_children(written, before)
        inner = {  # the children of each written page that is an inner page now
            number: _children_after(before(number), page, number, were_inner.get(number))
            for number, page in written.items()
            if is_inner(page, number)
        }
        if not inner and not were_inner and old_roots == new_roots:
            return {}  # leaves and overflow pages do not change the shape of a tree
        self._remember_children(written, inner)
        reached = self._reached_pages(written, inner, roots=new_roots, added_roots=set(new_roots) - set(old_roots))

        # The pages that have a new place, with the page above each.
        placed = {root: root for root in new_roots if root in reached}
        for number in reached & inner.keys():
            placed.update(dict.fromkeys(inner[number] - were_inner.get(number, _NO_PAGES), number))

        # The pages that have lost their place. Those that only moved to another parent are among the placed ones.
        detached = [root for root in old_roots if root not in new_roots]
        for number, below in were_inner.items():
            if number in reached and number in inner:
                detached += below - inner[number]
            else:  # it was freed, or has become a leaf
                detached += below
        removed = self._with_descendants(detached, {*placed, *new_roots}, before)

        # Only now may the trees change: the steps above read the old ones.
        for number in removed:
            self._set(number, 0)
        for number, above in placed.items():
            self._set(number, above)
        return removed

    def _earlier_children(self, written: Iterable[int], before: Read) -> dict[int, set[int]]:
        """The children that each of these pages had, if it was an inner page of a tree."""
        children_of = {}
        for number in written:
            if not self.above(number):
                continue
            page = before(number)
            if page is not None and is_inner(page, number):
                children_of[number] = self._below.get(number) or set(children(page, number))
        return children_of

    def _remember_children(self, written: Iterable[int], inner: Mapping[int, set[int]]) -> None:
        """Keep the children of the written inner pages, so that the next transaction need not decode them again."""
        if len(self._below) > _MAX_CACHED_INNER_PAGES:
            self._below.clear()
        for number in written:
            self._below.pop(number, None)
        self._below.update(inner)

    def _with_descendants(self, tops: Iterable[int], staying: Collection[int], before: Read) -> dict[int, int]:
        """These pages and all that were below them, each with its root. Leaves out the subtrees that are `staying`."""
        root_by_page: dict[int, int] = {}
        waiting = list(tops)
        while waiting:
            number = waiting.pop()
            if number in staying or number in root_by_page:
                continue
            root_by_page[number] = self.root_of(number)
            page = before(number)
            if page is not None and is_inner(page, number):
                waiting += children(page, number)
        return root_by_page

    def _reached_pages(
        self, written: Mapping[int, bytes], inner: Mapping[int, set[int]], roots: Collection[int], added_roots: set[int]
    ) -> set[int]:
        """The written pages that belong to a tree now, and the pages above them.

        SQLite also writes pages that it has just freed, and they still look like pages of a tree. So we begin at the
        roots, and go only where something was written. `inner` has the children of each written inner page. `roots` are
        all roots after the transaction, and `added_roots` are those of them that it has added.
        """
        # Go up from each written page in the old trees, and note the way.
        below: dict[int, set[int]] = {}
        reached = added_roots | {root for root in roots if not self.above(root)}
        for number in written:
            while (above := self.above(number)) and number not in below.get(above, _NO_PAGES):
                if above == number:
                    reached.add(number)
                    break
                below.setdefault(above, set()).add(number)
                number = above
        reached &= set(roots)

        # Go down again: through a written page by its new content, through any other by the noted way.
        waiting = list(reached)
        touched = written.keys() | below.keys()
        while waiting:
            number = waiting.pop()
            if number in inner:
                next_pages = touched & inner[number]
            elif number in written:  # a leaf
                continue
            else:
                next_pages = below.get(number, set())
            waiting += next_pages - reached
            reached |= next_pages
        return reached


def _children_after(old: bytes | None, new: bytes, number: int, earlier: set[int] | None) -> set[int]:
    """The children of a written inner page. Most are among the `earlier` ones, and need not be decoded again.

    `differing_offsets` returns where the changed cells are in the old page and in the new one, or None if all cells
    must be decoded.
    """
    if earlier and old and (offsets := differing_offsets(old, new, number)):
        below = earlier.copy()
        below.difference_update(children(old, number, offsets[0]))
        below.update(children(new, number, offsets[1]))
        return below
    return set(children(new, number))


def _are_inner(siblings: Iterable[int], read: Read) -> bool:
    """Whether the children of one page are inner pages. They all have the same depth, so the first known one tells."""
    for number in siblings:
        page = read(number)
        if page is not None:
            return is_inner(page, number)
    return False


class OverflowOwners:
    """Finds the leaf whose row continues on an overflow page.

    An update that keeps the length of a long value writes only the overflow pages that differ, and not the leaf with
    the row. Nothing on an overflow page leads back to it, so we search.
    """

    def __init__(self, trees: Trees) -> None:
        self._trees = trees
        self._previous: dict[int, int] | None = None  # for each overflow page, the one before it
        self._leaves: dict[int, int] = {}  # for the first page of a chain, the leaf where it was found

    def wrote(self, written: Mapping[int, bytes]) -> None:
        """Note the links on written pages that belong to no tree."""
        if self._previous is not None:
            self._previous.update({next_page(page): number for number, page in written.items()})

    def find(self, number: int, read: Read, last: int) -> int | None:
        """Return the leaf of the row that continues on this page, in a database whose last page is `last`.

        The overflow pages of one row form a chain, in which each page names the next. Returns None if no row has this
        page.
        """
        if self._previous is None:
            loose = (page for page in range(2, last + 1) if not self._trees.above(page))
            self._previous = {next_page(read(page)): page for page in loose}
        # Go back to the first page of the chain. A noted link may be outdated, so each one is checked.
        while previous := self._previous.get(number):
            if next_page(read(previous)) != number or self._trees.above(previous):
                break
            number = previous
        leaf = self._leaves.get(number)
        if leaf is None or not self._continues_on(leaf, number, read):
            matching = (page for page in self._trees.pages() if self._continues_on(page, number, read))
            leaf = next(matching, None)
            if leaf is not None:
                self._leaves[number] = leaf
        return leaf

    def _continues_on(self, leaf: int, number: int, read: Read) -> bool:
        """Whether a row on this leaf continues on the page `number`."""
        if not self._trees.above(leaf):
            return False
        page = read(leaf)
        if page is None or number.to_bytes(4, "big") not in page:  # much cheaper than decoding its cells
            return False
        return any(cell.overflow == number for cell in cells(page, leaf))
