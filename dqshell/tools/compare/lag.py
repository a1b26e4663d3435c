"""Tell a node that has other data from one that only lags behind.

Copies alone cannot always tell: a changed row looks the same whether the node has lost the change or still waits for
it, perhaps behind megabytes for another database. But nodes apply the log in order. So a node that has something which
was written after our first copy of the leader has everything that this copy had.

For example, the leader's pages are A B C at first, and A B D later. A node with A X D has the newer page D. So it does
not lag, and its X is a real difference. evidence.py draws such conclusions. In each *round*, it passes on the hashes of
the pages in one more copy of the node and of the leader.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import zip_longest

Hashes = Sequence[int]  # of the pages of a copy


class LagSigns:
    """What the writes of others show about a node's lag. `node` and `leader` are the first copies.

    has_recent_page       in the last round, the node had a page that the leader has written since its first copy
    rounds_with_new_page  how many rounds found it with such a page whose content no earlier round had seen
    is_catching_up        between the last two rounds, it wrote a page that is unchanged on the leader

    `has_recent_page` can be true by chance, if a page alternates between two contents. So only `rounds_with_new_page`
    is proof enough to do without a test write of our own.
    """

    def __init__(self, node: Hashes, leader: Hashes) -> None:
        self._first_of_leader = leader
        self._last_of_node = node
        self._seen: set[tuple[int, int | None]] = set()  # (position, hash) of the changed pages seen on the leader
        self.has_recent_page = False
        self.rounds_with_new_page = 0
        self.is_catching_up = False

    def see(self, node: Hashes, leader: Hashes) -> None:
        """Update the signs from a new copy of the node, and one of the leader from almost the same moment."""
        self.has_recent_page = self.is_catching_up = has_new_page = False
        pages = zip_longest(node, self._last_of_node, leader, self._first_of_leader)
        for number, (on_node, on_node_before, on_leader, on_leader_at_first) in enumerate(pages):
            if on_leader == on_leader_at_first:
                if on_node != on_node_before:
                    self.is_catching_up = True
                continue
            if on_node == on_leader:
                self.has_recent_page = True
                if on_node != on_node_before and (number, on_leader) not in self._seen:
                    has_new_page = True
            self._seen.add((number, on_leader))
        self._last_of_node = node
        if has_new_page:
            self.rounds_with_new_page += 1
