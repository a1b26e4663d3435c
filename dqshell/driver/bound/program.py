"""Bound how often each instruction of a query can run, from the rows of its EXPLAIN.

A statement whose leader has hung is retried only if it cannot run for long, and work.py asks this module how many rows
a query can examine. EXPLAIN returns SQLite's bytecode, in which a scan of a table is a loop over a cursor. If the table
a has 100 rows and b has 50, `SELECT * FROM a CROSS JOIN b` has an outer loop of 100 rounds, and an inner one of 5,000.

Only a jump backwards or a call repeats an instruction, so the program is cut into nested blocks:

    block       runs at most
    loop        as often as its cursor has rows, but at least once, each time it is entered
    subroutine  as often as it is called
    coroutine   as often as it is started
    once        one time, as the instruction Once demands

Conditions count as always true. A loop that advances no cursor and no coroutine, such as that of a recursive query,
has no bound. https://www.sqlite.org/opcode.html describes the instructions.

An instruction has the operands p1 to p4. For one that works on a cursor, p1 is that cursor. For a call, it is the
register that has the address to return to, and so identifies the subroutine or coroutine. p2 is usually the address to
jump to.
"""

from collections.abc import Iterator, Sequence
from math import inf
from typing import Any, NamedTuple, Protocol

# P2 of these is an address. Calls are not among them, and Jump has three addresses.
_JUMPS = frozenset(
    """DecrJumpZero ElseEq Eq Filter FkIfZero Found Ge Goto Gt IdxGE IdxGT IdxLE IdxLT If IfEmpty IfNoHope IfNot
    IfNotOpen IfNotZero IfNullRow IfPos IfSizeBetween IfSmaller IsNull IsNullOrType IsType Last Le Lt MustBeInt Ne Next
    NoConflict NotExists NotFound NotNull Once Prev Rewind RowSetRead RowSetTest SeekGE SeekGT SeekLE SeekLT SeekRowid
    SeekScan SequenceTest Sort SorterCompare SorterNext SorterSort VFilter VNext Yield""".split()
)
_ADVANCES = frozenset(("Next", "Prev", "SorterNext", "VNext"))
_INSERTS = frozenset(("Insert", "IdxInsert", "SorterInsert"))
_SEEKS = frozenset(("SeekGE", "SeekGT", "SeekLE", "SeekLT"))
_REWINDS = _SEEKS | {"Rewind", "Last", "Sort", "SorterSort", "VFilter", "SeekRowid", "NotExists", "Found", "NotFound"}
_KEY_CHECKS = frozenset(("IdxGE", "IdxGT", "IdxLE", "IdxLT"))
_STEPS_PER_ROW = 50  # instructions that count as much as one examined row


class Unbounded(Exception):
    """Nothing that can be known beforehand limits the work. The argument says why, as a clause."""


class Instruction(NamedTuple):
    address: int
    opcode: str
    p1: int
    p2: int
    p3: int
    p4: Any

    @property
    def targets(self) -> tuple[int, ...]:
        """Where it may jump to."""
        if self.opcode == "Jump":
            return self.p1, self.p2, self.p3
        return (self.p2,) if self.opcode in _JUMPS and self.p2 else ()


class Sizes(Protocol):
    """Knows the most rows that a cursor can meet. A table or an index is named by its root page."""

    def stored_rows(self, root: int, equal_columns: int) -> float: ...

    def virtual_rows(self, argument_bytes: float) -> float: ...

    def widest_value(self, root: int) -> float: ...


class QueryBound(NamedTuple):
    """The most rows that a query examines, and that it returns."""

    examined: float
    results: float


class _Block(NamedTuple):
    first: int
    last: int
    kind: str  # "loop", "subroutine", "coroutine" or "once"
    register: int = 0  # of a subroutine or coroutine: the p1 of the instructions that call it

    def has(self, address: int) -> bool:
        return self.first <= address <= self.last

    def is_within(self, other: _Block) -> bool:
        return other.first <= self.first and self.last <= other.last


class Program:
    """The bytecode of one query. Raises Unbounded, and what `sizes` raises."""

    def __init__(self, explained: Sequence[Sequence[Any]], sizes: Sizes) -> None:
        self._code = [Instruction(*row[:6]) for row in explained]
        self._sizes = sizes
        # Outer blocks come first. If two have the same range, the loop is the inner one.
        blocks = {*self._loops(), *self._called_blocks()}
        self._blocks = sorted(blocks, key=lambda block: (block.first, -block.last, block.kind == "loop"))
        self._runs: dict[_Block, float | None] = {}  # None while it is being worked out

    def bound(self) -> QueryBound:
        """Add up the rounds of all loops, the rows that count(*) reads, and a share for all other instructions."""
        rows = sum(self._runs_of(block) for block in self._blocks if block.kind == "loop")
        rows += sum(self._count(one) * (1 + self._rows_of(one.p1)) for one in self._find("Count"))
        steps = sum(map(self._count, self._code))
        return QueryBound(rows + steps / _STEPS_PER_ROW, max(sum(map(self._count, self._find("ResultRow"))), 1))

    def _find(self, *opcodes: str, p1: int | None = None) -> list[Instruction]:
        return [one for one in self._code if one.opcode in opcodes and p1 in (None, one.p1)]

    # The blocks.

    def _loops(self) -> list[_Block]:
        """A loop for each jump backwards. Those that overlap in part, as in a merge of two queries, become one."""
        jumps = [(target, one.address) for one in self._code for target in one.targets if self._repeats(one, target)]
        loops: list[_Block] = []
        for first, last in sorted(jumps, key=lambda jump: jump[1]):
            if self._code[first].opcode == "Rewind" and self._code[last].opcode == "Goto":
                raise Unbounded("it is recursive")
            for earlier in reversed(loops.copy()):
                if earlier.first < first <= earlier.last:
                    first = earlier.first
                    loops.remove(earlier)
            loops.append(_Block(first, last, "loop"))
        return loops

    def _repeats(self, jump: Instruction, target: int) -> bool:
        """Whether this jump makes a loop of its own.

        Any jump backwards does, except for the five patterns that the comments below name.
        """
        if target > jump.address or (jump.opcode, target) == ("Rewind", 1):  # Rewind to 1 means "never empty"
            return False
        if any(one.opcode == "Return" for one in self._code[target : target + 2]):  # it leaves its subroutine
            return False
        if jump.opcode != "Goto":
            return True
        if jump.address >= self._code[0].p2:  # this Goto ends the setup, to which instruction 0 jumps
            return False
        previous = self._code[jump.address - 1]
        if previous.opcode in ("SeekGT", "SeekLT"):  # DISTINCT skips to the next value, in the loop of that cursor
            return not any(one.p2 == target for one in self._find(*_ADVANCES, p1=previous.p1))
        # A LEFT JOIN without a match goes back once with a row of NULLs. Each loop counts at least that round.
        before = previous
        while before.opcode in ("NullRow", "Null"):
            before = self._code[before.address - 1]
        return before is previous or before.opcode != "IfPos"

    def _called_blocks(self) -> Iterator[_Block]:
        """Yield the blocks that are no loops.

        Once jumps to its p2 from the second time on. The p3 of InitCoroutine is the coroutine's first instruction. A
        subroutine reaches from the target of its Gosub to its last Return, but a Return whose p2 names that target is
        preferred, because the subroutine of a RIGHT JOIN has a second Return further on.
        """
        for once in self._find("Once"):
            yield _Block(once.address + 1, once.p2 - 1, "once")
        for start in self._find("InitCoroutine"):
            ends = [one.address for one in self._find("EndCoroutine", p1=start.p1) if one.address >= start.p3]
            yield _Block(start.p3, min(ends, default=start.p3), "coroutine", start.p1)
        for register in {call.p1 for call in self._find("Gosub")}:
            first = min(call.p2 for call in self._find("Gosub", p1=register))
            returns = self._find("Return", p1=register)
            marked = [one for one in returns if one.p2 == first]
            last = max((one.address for one in marked or returns), default=first)
            yield _Block(first, last, "subroutine", register)

    # How often they run.

    def _count(self, instruction: Instruction) -> float:
        """The most times that an instruction runs in the whole query."""
        return self._runs_of_innermost([block for block in self._blocks if block.has(instruction.address)])

    def _runs_of_innermost(self, blocks: Sequence[_Block]) -> float:
        """How often the last of these blocks runs; 1 if there is none. The others must enclose it."""
        if not all(blocks[-1].is_within(outer) for outer in blocks):
            raise Unbounded("dqshell does not understand its query plan")
        return self._runs_of(blocks[-1]) if blocks else 1

    def _runs_of(self, block: _Block) -> float:
        """`_work_out` with a cache. Raises Unbounded if the count of a block depends on itself."""
        if block not in self._runs:
            self._runs[block] = None
            self._runs[block] = self._work_out(block)
        runs = self._runs[block]
        if runs is None:
            raise Unbounded("dqshell does not understand its query plan")
        return runs

    def _work_out(self, block: _Block) -> float:
        """The most times that a block runs in the whole query, by the table at the top of this file."""
        if block.kind == "once":
            return 1
        if block.kind == "coroutine":
            starts = self._find("InitCoroutine", p1=block.register)
            restarts = [start for start in starts if not start.p2]  # with these, the first start only skips the code
            return sum(map(self._count, restarts or starts))
        outer = self._blocks[: self._blocks.index(block)]
        entries = self._runs_of_innermost([other for other in outer if other.has(block.first)])
        if block.kind == "subroutine":  # besides the calls, the code before it may run straight into it
            return entries + sum(map(self._count, self._find("Gosub", p1=block.register)))
        return self._rounds(block, entries)

    def _rounds(self, loop: _Block, entries: float) -> float:
        """The total number of rounds of a loop that is entered `entries` times.

        A loop over one cursor begins anew at each entry, so the cursor's rows are multiplied by `entries`. The rows of
        coroutines, sorters and windows are each met only once, so they are added to `entries`.
        """
        if self._code[loop.last].opcode == "DecrJumpZero":  # an index is searched once more, for its NULLs
            return 2 * entries
        drivers = self._drivers(loop)
        if not drivers:
            raise Unbounded("its query plan has a loop that no table limits")
        last = self._code[loop.last]
        if drivers == [last] and (limit := self._limit(loop)) < inf:
            return entries * limit
        if drivers == [last] and last.opcode != "SorterNext":
            return entries * max(self._rows_of(last.p1, self._equal_columns(last)), 1)
        # A coroutine, a sorter and each cursor of a window give each row once, however often the loop begins.
        coroutines = {one.p1 for one in drivers if one.opcode == "Yield"}
        given = [one for register in coroutines for one in self._find("Yield", p1=register) if self._gives_row(one)]
        passed = [self._rows_of(one.p1) for one in drivers if one.opcode != "Yield"]
        return entries + sum(map(self._count, given)) + sum(passed)

    def _drivers(self, loop: _Block) -> list[Instruction]:
        """The instructions that advance the loop: each round runs at least one of them."""
        first, last = self._code[loop.first], self._code[loop.last]
        if last.p2 == loop.first and last.opcode in _ADVANCES:
            return [last]
        if last.p2 == loop.first and first.opcode == "Yield" and not self._gives_row(first):
            return [first]
        # The loop is a merge or a window. Its drivers are the coroutines and temporary cursors that it never restarts.
        body = self._code[loop.first : loop.last + 1]
        restarted = {one.p1 for one in body if one.opcode == "InitCoroutine"}
        rewound = {one.p1 for one in body if one.opcode in _REWINDS}
        yields = [one for one in body if one.opcode == "Yield" and not (one.p1 in restarted or self._gives_row(one))]
        steps = [one for one in body if one.opcode == "Next" and one.p2 > one.address and one.p1 not in rewound]
        return yields + [one for one in steps if not self._roots(one.p1)]

    def _gives_row(self, switch: Instruction) -> bool:
        """Whether this Yield hands a row out of its coroutine. The other kind of Yield asks the coroutine for a row."""
        its_coroutine = (block for block in self._blocks if block.kind == "coroutine" and block.register == switch.p1)
        return any(block.has(switch.address) for block in its_coroutine)

    def _limit(self, loop: _Block) -> float:
        """The rounds after which a LIMIT, min() or max() ends a loop that skips no row; otherwise infinity.

        A jump that stays inside the loop may skip a row, so the search ends there. A Goto out of the loop ends min() or
        max() after the first row. DecrJumpZero counts a LIMIT down, in a register that an Integer has loaded.
        """
        for one in self._code[loop.first : loop.last]:
            if any(target <= loop.last for target in one.targets):
                break
            if one.opcode == "Goto":
                return 1
            if one.opcode == "DecrJumpZero":
                limits = [load.p1 for load in self._find("Integer") if load.p2 == one.p1]
                return limits[0] if len(limits) == 1 and limits[0] > 0 else inf
        return inf

    # The rows of a cursor.

    def _equal_columns(self, advance: Instruction) -> int:
        """How many leading columns of its index are the same in all rounds of a loop.

        A lookup is a seek just before the loop, and a check of the same key (p3) as its first instruction. Their p4 is
        the number of columns that they compare.
        """
        seek, check = self._code[advance.p2 - 1 : advance.p2 + 1]
        is_lookup = seek.opcode in _SEEKS and check.opcode in _KEY_CHECKS
        if is_lookup and seek.p1 == check.p1 == advance.p1 and seek.p3 == check.p3:
            return min(int(seek.p4), int(check.p4))
        return 0

    def _rows_of(self, cursor: int, equal_columns: int = 0) -> float:
        """The most rows that a cursor meets; with `equal_columns`, for one value of so many columns of its index."""
        if roots := self._roots(cursor):
            return max(self._sizes.stored_rows(root, equal_columns) for root in roots)
        if searches := self._find("VFilter", p1=cursor):
            return max(self._sizes.virtual_rows(self._argument_bytes(search)) for search in searches)
        # A temporary table or index, of which there may be several cursors.
        if copies := self._find("OpenDup", p1=cursor):
            cursor = copies[0].p2
        cursors = {cursor, *(copy.p1 for copy in self._find("OpenDup") if copy.p2 == cursor)}
        return sum(self._count(one) for one in self._find(*_INSERTS) if one.p1 in cursors)

    def _roots(self, cursor: int) -> list[int]:
        """The root pages of the tables or indexes that a cursor is opened on; none for a temporary or virtual one."""
        openings = self._find("OpenRead", "ReopenIdx", p1=cursor)
        if any(opening.p3 for opening in openings):
            raise Unbounded("it reads a temporary or an attached database")
        return [opening.p2 for opening in openings]

    def _argument_bytes(self, search: Instruction) -> float:
        """The size of a table function's first argument, if that is a literal or a stored value; otherwise infinity.

        The code before the VFilter `search` is read backwards, to find what fills the argument's register. String8
        loads a literal into the register p2, and Column loads a stored value into the register p3.
        """
        register = search.p3 + 2  # VFilter has its plan at p3, then the number of arguments, then the arguments
        widest = 0.0
        for one in reversed(self._code[: search.address]):
            if one.opcode == "String8" and one.p2 == register:
                widest = max(widest, len(one.p4 or ""))
            elif one.opcode == "Column" and one.p3 == register:
                widest = max(widest, max(map(self._sizes.widest_value, self._roots(one.p1)), default=inf))
            elif one.opcode in ("Integer", "String8", "NotNull"):
                continue
            else:
                break
            # As in coalesce(), a jump may skip this value, and keep an earlier one.
            earlier = self._code[: one.address]
            if not any(one.address < target <= search.address for jump in earlier for target in jump.targets):
                return widest
        return inf
