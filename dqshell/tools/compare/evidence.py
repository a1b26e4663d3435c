"""Decide from copies of a database whether a running node has the same data as the leader, lags behind, or differs.

Followers apply transactions a little later than the leader, and two copies are never made at the same moment. So while
others write, even the copies of a sound node are not equal to the leader's. But nodes write whole pages, and each page
can be judged by itself.

The pages that differ in the first two copies are *odd*. No page becomes odd later, and one is cleared as soon as

  - the node writes it again, because then it has the content of a transaction from the leader;
  - the leader has the same content; or
  - it is free on the leader, so that nothing reads it.

For example, if the pages are A B X on the node and A B C on the leader, page 3 is odd. It is cleared if the node's
next copy is A B D, or if the leader's is A B X. If no odd page is left, the node is the SAME.

An odd page is *lasting* if the leader has not changed it either since its first copy. Only lasting pages count against
the node. If the leader keeps changing a page, the node may hold a correct version of it that none of our copies shows.

A lasting page looks the same whether the node has lost a change or still waits for it. A *test write* tells which,
because a node that has applied it has applied everything before it (see cluster/readiness/catch_up.py). It is made only
for a node that is *suspect*: lasting pages have survived several rounds in which the node was up to date, or the time
is over and the node is not catching up. A *round* is one more copy from the leader, with some from the node. The node
is *up to date* if it has applied the test write, or has a page that the leader has written since its first copy.

    suspect  test write   further condition                             verdict
    no                    there is time left                            COPY_AGAIN
    no                    it is up to date, and has lasting pages       COPY_AGAIN, even after the time
    no                    otherwise                                     LAGS
    yes      NOT_WRITTEN                                                NEEDS_TEST_WRITE
    yes      MISSED                                                     LAGS
    yes      APPLIED                                                    DIFFERS
    yes      IMPOSSIBLE   others' writes prove it does not lag          DIFFERS
    yes      IMPOSSIBLE   there is time left                            COPY_AGAIN
    yes      IMPOSSIBLE   otherwise                                     DIFFERS_OR_LAGS

This module does no I/O. comparison.py makes the copies, and the test write.
"""

from collections.abc import Callable, Iterable, Sequence
from enum import Enum, auto
from itertools import zip_longest

type Hashes = Sequence[int]  # of the pages of a copy

CONFIRMING_ROUNDS = 5
"""How many rounds confirm a difference. One is not enough: a page may alternate between two contents, and be copied at
the wrong moments."""

MISSING_PAGE_HASH = 0
"""Stands for the hash of a page that a copy lacks, although it has later ones. Old servers leave such holes after they
have found their WAL damaged."""


class NodeVerdict(Enum):
    """What the evidence says about a node. The first two are not final."""

    COPY_AGAIN = auto()
    NEEDS_TEST_WRITE = auto()
    SAME = auto()
    LAGS = auto()
    DIFFERS = auto()
    DIFFERS_OR_LAGS = auto()


class WriteOutcome(Enum):
    """What became of the test write. It is tried at most once."""

    NOT_WRITTEN = auto()
    APPLIED = auto()  # by the node
    MISSED = auto()  # the node did not apply it in time
    IMPOSSIBLE = auto()  # the session is read-only, for example


class Evidence:
    """What the copies of one node and of the leader have shown so far. `node` and `leader` are the first ones.

    `has_leader`: whether the node knew a leader at its last copy. If not, it receives no transactions, so it is called
    neither the same nor different. `free_pages`: returns the pages that are free in the leader's latest copy.

    `_signs` has what the writes of other clients show about the node's lag. If CONFIRMING_ROUNDS rounds have found the
    node with a new page, that proves that it does not lag.
    """

    def __init__(self, node: Hashes, leader: Hashes, has_leader: bool, free_pages: Callable[[], Iterable[int]]) -> None:
        self._first = leader  # the leader's first copy
        self._free_pages = free_pages
        self._signs = _LagSigns(node, leader)
        self._confirmations = 0  # rounds in which the node was up to date
        self._is_leader_idle = True  # the leader's latest copy equals its first
        self._test_write = WriteOutcome.NOT_WRITTEN
        self.has_leader = has_leader
        self.lasting: list[int] = []
        # For each odd page, its hash on the node; None if the node lacks it.
        pages = enumerate(zip_longest(node, leader), 1)
        self.odd = {number: _hash_of(node, number) for number, (own, other) in pages if own != other}
        self._clear_free_pages()

    @property
    def is_same(self) -> bool:
        return self.has_leader and not self.odd

    @property
    def is_up_to_date(self) -> bool:
        """Whether the node seems to have applied everything that the leader had at its first copy."""
        return self._test_write is WriteOutcome.APPLIED or self._signs.has_recent_page

    def add_copy(self, node: Hashes, has_leader: bool) -> None:
        """Clear the odd pages that the node has written again. A page that its new copy lacks stays odd."""
        self.has_leader = has_leader
        now = {number: _hash_of(node, number) for number in self.odd}
        self.odd = {number: page for number, page in now.items() if page in (None, self.odd[number])}

    def add_round(self, node: Hashes, leader: Hashes) -> None:
        """Compare the copy that was added last with one from the leader, made at almost the same moment."""
        self.odd = {number: page for number, page in self.odd.items() if _hash_of(leader, number) != page}
        self._clear_free_pages()
        self.lasting = []
        if self.has_leader:
            self.lasting = [number for number in self.odd if _hash_of(leader, number) == _hash_of(self._first, number)]
        self._is_leader_idle = leader == self._first
        self._signs.see(node, leader)
        if self.is_up_to_date:
            self._confirmations += 1

    def add_test_write(self, outcome: WriteOutcome) -> None:
        self._test_write = outcome
        if outcome is WriteOutcome.APPLIED:
            # The node may have caught up only now, so the earlier rounds do not count. If nobody else writes, no page
            # can alternate, and one more round is enough.
            self._confirmations = CONFIRMING_ROUNDS - 1 if self._is_leader_idle else 0

    def verdict(self, is_time_over: bool) -> NodeVerdict:
        """The verdict after the last round or test write, by the table at the top of this file."""
        if self.is_same:
            return NodeVerdict.SAME
        # A node that is up to date does not lag. So the deadline does not cut short the rounds that are still needed.
        is_being_confirmed = self.is_up_to_date and bool(self.lasting)
        must_end = is_time_over and not is_being_confirmed
        is_stuck = must_end and not self._signs.is_catching_up
        if self.lasting and (self._confirmations >= CONFIRMING_ROUNDS or is_stuck):
            return self._verdict_on_suspect(is_time_over)
        if must_end:
            return NodeVerdict.LAGS
        return NodeVerdict.COPY_AGAIN

    def _verdict_on_suspect(self, is_time_over: bool) -> NodeVerdict:
        if self._test_write is WriteOutcome.NOT_WRITTEN:
            return NodeVerdict.NEEDS_TEST_WRITE
        if self._test_write is WriteOutcome.MISSED:
            return NodeVerdict.LAGS
        if self._test_write is WriteOutcome.APPLIED or self._signs.rounds_with_new_page >= CONFIRMING_ROUNDS:
            return NodeVerdict.DIFFERS
        if is_time_over:
            return NodeVerdict.DIFFERS_OR_LAGS
        return NodeVerdict.COPY_AGAIN

    def _clear_free_pages(self) -> None:
        if self.odd:  # otherwise, the free list need not be read
            free = set(self._free_pages())
            self.odd = {number: page for number, page in self.odd.items() if number not in free}


def _hash_of(copy: Hashes, number: int) -> int | None:
    """The hash of a page; None if the copy lacks it."""
    if number > len(copy) or copy[number - 1] == MISSING_PAGE_HASH:
        return None
    return copy[number - 1]


class _LagSigns:
    """What the writes of others show about a node's lag. `node` and `leader` are the first copies.

    Nodes apply the log in order. So a node that has something which was written after our first copy of the leader has
    everything that this copy had. For example, the leader's pages are A B C at first, and A B D later. A node with
    A X D has the newer page D. So it does not lag, and its X is a real difference.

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
