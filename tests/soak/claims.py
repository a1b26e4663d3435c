"""What dqshell has claimed, to be held against the tables in the end."""

import threading
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from dqshell.errors import Outcome

_TIMES = {Outcome.APPLIED: (1,), Outcome.NOT_APPLIED: (0,), Outcome.UNKNOWN: (0, 1)}


class Write(NamedTuple):
    """`is_one`: the numbers are in one transaction. `source` is the run that claimed it."""

    numbers: Sequence[int]
    outcomes: Sequence[Outcome]
    is_one: bool
    source: object


class Copy(NamedTuple):
    """Numbers that were read at once. `must` had been applied before that began."""

    numbers: Collection[int]
    must: Collection[int]
    source: object


class Claims:
    """For all actors, in their threads. `lies` grows; `counts` is what was tried, and how often each outcome came.

    Of each copy, only what no earlier one had is kept until the end: the numbers in it, and its edges. An edge is a
    number that is there without the next one, or missing before the next one; none may be inside a transaction.
    """

    def __init__(self) -> None:
        self.lies: list[str] = []
        self.counts: Counter[tuple[str, str]] = Counter()
        self._lock = threading.Lock()
        self._writes: list[Write] = []
        self._seen: dict[int, str] = {}
        self._edges: dict[int, str] = {}
        self._applied: set[int] = set()

    def count(self, what: str, outcome: str) -> None:
        with self._lock:
            self.counts[what, outcome] += 1

    def lie(self, what: str, source: object) -> None:
        with self._lock:
            self.lies.append(f"{what}\n{source}")
        print(f"LIE: {what}\n{source}", flush=True)

    def wrote(self, write: Write) -> None:
        with self._lock:
            self._writes.append(write)
            self._applied.update(n for n, o in zip(write.numbers, write.outcomes, strict=True) if o is Outcome.APPLIED)

    def applied(self) -> set[int]:
        """All numbers of which it is known by now that they are there."""
        with self._lock:
            return set(self._applied)

    def copied(self, copy: Copy) -> None:
        numbers, source = set(copy.numbers), str(copy.source)
        if missing := sorted(set(copy.must) - numbers):
            self.lie(f"{len(missing)} numbers are missing, among them {missing[:5]}", source)
        edges = [number for number in numbers if number + 1 not in numbers]
        edges += [number - 1 for number in numbers if number - 1 not in numbers]
        with self._lock:
            self._seen.update(dict.fromkeys(numbers - self._seen.keys(), source))
            self._edges.update(dict.fromkeys(edges, source))

    def compare(self, rows: Mapping[int, int]) -> None:
        """`rows` has how often each number is there."""
        for write in self._writes:
            found = [rows.get(number, 0) for number in write.numbers]
            for number, outcome, times in zip(write.numbers, write.outcomes, found, strict=True):
                if times not in _TIMES[outcome]:
                    self.lie(f"{number} is said to be {outcome.value}, and is there {times} times", write.source)
            if write.is_one and len(set(found)) > 1:
                self.lie(f"a transaction is applied in part: {write.numbers} are there {found} times", write.source)
            if write.is_one:
                for number in write.numbers[:-1]:
                    if number in self._edges:
                        self.lie(f"a copy had a part of the transaction {write.numbers}", self._edges[number])
        if phantoms := sorted(number for number in self._seen if number not in rows):
            self.lie(f"{len(phantoms)} numbers were read and never committed: {phantoms[:5]}", self._seen[phantoms[0]])
