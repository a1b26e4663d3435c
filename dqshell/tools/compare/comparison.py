"""Find out whether running nodes have the same data as their leader, while others write.

This is `dqshell compare` for a running cluster. A single copy from each node proves nothing, because a follower applies
each transaction a little later than the leader. So the database is copied in *rounds*, each with three copies from the
node and one from the leader, until the hashes of their pages allow a verdict.

Suppose that page 7 differs. If the node rewrites it in the next round, it no longer counts. If it stays different, we
make a *test write* on the leader. A node that has applied this write has applied everything before it. So if page 7
still differs then, the node has other data. This module does the I/O, and evidence.py has the exact rules.
"""

import os
from array import array
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress

from ...cluster.readiness.catch_up import NoTestWrite, about_test_write, wait_until_caught_up
from ...cluster.status.target import Target
from ...data_directory.damage import Damaged
from ...data_directory.header import page_count, page_size
from ...data_directory.pages import read_wal
from ...data_directory.source import ByteSource
from ...driver import STANDBY, VOTER, Connection, ServerInfo
from ...driver.node.crashes import may_ask_another
from ...errors import Abandoned, DatabaseError, Error, Interrupted, NoLeader, ProgrammingError, TimedOut
from ...node_data.copying.dump import CopyOptions, DumpUnsafe, DumpUnsafeNow, FollowerMayLag, fetch
from ...node_data.copying.followers import leader_for
from ...node_data.copying.scratch_copy import ScratchWriter
from ...node_data.replay.btree import free_pages
from ...node_data.replay.moment import DatabasePages
from ...system import clock
from ...system.atomic_file import MachineError, scratch_file, scratch_space
from ...system.deadline import Deadline
from ...system.progress import ReportProgress
from ..history.changes import RowChanges
from .evidence import MISSING_PAGE_HASH, Evidence, NodeVerdict, WriteOutcome
from .results import BEHIND, DIFFERS, SAME, UNKNOWN, ComparisonResult, describe_difference

_COPY_PAUSE_SECONDS = 0.1
_COPIES_PER_ROUND = 3  # copies of the node for each copy of the leader, whose time is worth more


class _NodeCopy(DatabasePages):
    """A node's copy of a database, in a temporary file, with a hash of each page."""

    def __init__(self) -> None:
        super().__init__()
        self.hashes = array("q")  # from page 1 on; empty before the first `take`, and if there is no such database

    def take(
        self,
        connection: Connection,
        database: str,
        progress: ReportProgress,
        options: CopyOptions,
        leader_of: Target | None = None,
        begun: Callable[[], object] = bool,
    ) -> None:
        """Replace the content by a new copy from the node of this connection. Raises Error, as `fetch` does.

        If `leader_of` is given, the node must first be confirmed as the leader of that cluster. `begun` is called as
        soon as the node has made its copy, which may be long before all of it has arrived. The default, `bool`, does
        nothing.
        """
        self.hashes = array("q")
        self.clear()
        self.file.seek(0)
        with scratch_space():
            wal = scratch_file()
        with wal, ScratchWriter(self.file.fileno()) as to_main, ScratchWriter(wal.fileno()) as to_wal:
            fetch(connection, database, to_main, to_wal, progress, leader_of, begun, options=options)
            try:
                self._read(ByteSource(self.file), ByteSource(wal))
            except Damaged as error:
                raise Error(f"the copy of the database cannot be read: {error.what}") from None

    def _read(self, main: ByteSource, wal: ByteSource) -> None:
        """Hash the pages of the main file, and then write those of the WAL over them."""
        self.page_size = size = page_size(main.read(0, 512))
        for piece in main.pieces(0, main.size):
            self.hashes.extend([hash(piece[start : start + size]) for start in range(0, len(piece), size)])
        for number, page in read_wal(wal.pieces(0, wal.size), wal.size):
            self.hashes.extend([MISSING_PAGE_HASH] * (number - len(self.hashes)))
            self.hashes[number - 1] = hash(page)
            self.put(page, (number - 1) * size)
        # The database may have shrunk in the WAL. Only the header of its newest first page has the real size.
        del self.hashes[page_count(os.pread(self.file.fileno(), size, 0)) :]
        self._learn(1, len(self.hashes))  # lets `read` return all these pages


class NodeComparison:
    """Compares a database on running nodes with the leader's.

    `connect` makes a connection to the leader. If the `options` are read-only, no test write is made.
    """

    def __init__(
        self,
        target: Target,
        database: str,
        connect: Callable[[], Connection],
        progress: ReportProgress,
        options: CopyOptions,
    ) -> None:
        self._listener = options.listener
        self._options = options
        self._target = target
        self._database = database
        self._connect = connect
        self._progress = progress
        self._leader = connect()
        self._first_leader = self._leader.address
        self._members: list[ServerInfo] = []

    def close(self) -> None:
        self._leader.close()

    def others(self) -> list[str]:
        """The addresses of all other nodes that have data."""
        self._members = self._leader.cluster()
        with_data = [member.address for member in self._members if member.role in (VOTER, STANDBY)]
        return [address for address in with_data if address != self._first_leader]

    def compare(self, address: str) -> ComparisonResult:
        """Compare a node of `others` with the leader. If that node leads by now, compare the original leader with it.

        A node that lags behind has the target's `patience`, usually the seconds of --wait, to catch up. Raises Error if
        the leader cannot be asked, or has no such database.
        """
        deadline = Deadline(self._target.patience)
        while True:
            if not self._leader.is_valid():
                self._leader.close()
                self._leader = self._connect()
            result = ComparisonResult(self._database, address, self._leader.address)
            if address == self._leader.address:
                result.node = self._first_leader
            try:
                with closing(_NodeCopy()) as node, closing(_NodeCopy()) as leader:
                    was_ready = self._compare(result, node, leader, deadline)
                # `was_ready`: the node had a leader and the database when the comparison began.
                if was_ready or result.state != SAME:
                    return result
                # A node that has just started writes pages from its own log, which may be damaged. Those pages would
                # pass for updates from the leader. So it is compared again, now that it has applied that log.
                if deadline.has_passed:
                    result.state, result.problem = BEHIND, "it was still catching up"
                    return result
            except _NotCopied as error:
                result.state, result.problem = error.args
                return result
            except Interrupted, NoLeader, ProgrammingError:
                raise
            # This error is from the leader, which may have lost the leadership. Try again, unless the time is over, or
            # our request may have crashed that node.
            except DatabaseError as error:
                if deadline.has_passed or not may_ask_another(error):
                    raise
            clock.sleep(_COPY_PAUSE_SECONDS)

    def _compare(self, result: ComparisonResult, node: _NodeCopy, leader: _NodeCopy, deadline: Deadline) -> bool:
        """Fill in the result. Returns whether the node had a leader and the database from the beginning."""
        address = result.node
        has_leader = self._copy_node(address, node, leader)
        was_ready = has_leader and bool(node.hashes)
        evidence = Evidence(node.hashes, leader.hashes, has_leader, lambda: free_pages(leader.read))
        pause = _COPY_PAUSE_SECONDS
        why_no_write = ""
        while not evidence.is_same:
            self._copy_round(address, node, leader, evidence, pause)
            time_left = deadline.left
            verdict = evidence.verdict(is_time_over=time_left <= 0)
            if verdict is NodeVerdict.NEEDS_TEST_WRITE:
                may_overwrite = _may_overwrite_first_page(evidence, node, leader)
                outcome, why_no_write = self._make_test_write(address, node, may_overwrite)
                evidence.add_test_write(outcome)
                verdict = evidence.verdict(is_time_over=time_left <= 0)
            if verdict is not NodeVerdict.COPY_AGAIN:
                _record_verdict(result, verdict, evidence, node, leader, why_no_write)
                break
            if evidence.is_up_to_date:
                pause = _COPY_PAUSE_SECONDS
            else:
                pause = _longer_pause(pause, time_left)
        return was_ready

    def _copy_round(self, address: str, node: _NodeCopy, leader: _NodeCopy, evidence: Evidence, pause: float) -> None:
        """Copy the node several times, and with the last of these the leader. Stop as soon as it is the same."""
        for number in range(1, _COPIES_PER_ROUND + 1):
            clock.sleep(pause)
            also_leader = leader if number == _COPIES_PER_ROUND else None
            has_leader = self._copy_node(address, node, also_leader)
            evidence.add_copy(node.hashes, has_leader)
            if evidence.is_same:
                return
        evidence.add_round(node.hashes, leader.hashes)

    def _make_test_write(self, address: str, node: _NodeCopy, may_overwrite: bool) -> tuple[WriteOutcome, str]:
        """Make a test write, and give the node --timeout seconds to apply it. Raises _NotCopied.

        Returns what became of the write, and the reason if it was impossible.
        """

        def first_page() -> bytes:
            self._copy_node(address, node, None)
            return node.read(1) or b""

        if self._options.readonly:
            return WriteOutcome.IMPOSSIBLE, "this session is read-only, and makes no test write"
        if not may_overwrite:
            return WriteOutcome.IMPOSSIBLE, "a test write would overwrite the first page, which differs"
        self._listener.notice(
            f"to tell whether {address} has different data or only lags behind, {about_test_write(self._database)}"
        )
        target = self._target.reached_through(self._target.addresses)  # a copy, so that `wait` changes only here
        target.wait = target.network.timeout
        try:
            wait_until_caught_up(address, self._database, target, self._listener, first_page)
        except NoTestWrite as error:
            return WriteOutcome.IMPOSSIBLE, error.message
        except TimedOut:
            return WriteOutcome.MISSED, ""
        except Error as error:
            if isinstance(error, (Interrupted, Abandoned)) or not may_ask_another(error):
                raise
            return WriteOutcome.IMPOSSIBLE, error.message
        return WriteOutcome.APPLIED, ""

    def _copy_node(self, address: str, node: _NodeCopy, leader: _NodeCopy | None) -> bool:
        """Copy the database from a node, and if `leader` is given, from the leader at almost the same moment.

        Returns whether the node knows a leader. Raises _NotCopied.

        In two cases, `node` is left empty without an error, so that a later round can try again: the node has no such
        database, or it knows no leader and is unsafe to ask for the time being.
        """
        with _errors_of_node():
            connection = self._target.network.connect_to_member(address, self._members)
        with connection:
            with _errors_of_node():
                has_leader = bool(leader_for(connection))

            def take() -> None:
                with _errors_of_node(), suppress(ProgrammingError):  # the node has no such database
                    try:
                        node.take(connection, self._database, self._progress, self._options)
                    except DumpUnsafeNow:
                        if has_leader:
                            raise

            if leader is None:
                take()
            else:
                # `begun` copies the node as soon as the leader has made its copy.
                leader.take(self._leader, self._database, self._progress, self._options, self._target, begun=take)
        return has_leader


class _NotCopied(Exception):
    """A node did not send its copy, or lags too far behind to be asked. The arguments are its state and the problem."""


def _may_overwrite_first_page(evidence: Evidence, node: _NodeCopy, leader: _NodeCopy) -> bool:
    """Whether a test write is allowed, although it replaces the node's first page with the leader's.

    `evidence.odd` has the pages that differ between the two. `evidence.lasting` has those of them that the leader has
    not changed during the comparison, and only these count against the node.

    The write is refused only if page 1 differs, and one of these holds:

    - Page 1 is the only lasting page. The write would erase the only evidence.
    - The two copies have different numbers of pages. Page 1 records that number.
    """
    if 1 not in evidence.odd:
        return True
    return evidence.lasting != [1] and len(node.hashes) == len(leader.hashes)


def _longer_pause(pause: float, time_left: float) -> float:
    """The next pause for a node that lags. It doubles, because each copy keeps that node busy.

    It is limited so that the next round still ends near the deadline.
    """
    longest = max(time_left / _COPIES_PER_ROUND, _COPY_PAUSE_SECONDS)
    return min(2 * pause, longest)


def _record_verdict(
    result: ComparisonResult,
    verdict: NodeVerdict,
    evidence: Evidence,
    node: _NodeCopy,
    leader: _NodeCopy,
    why_no_write: str,
) -> None:
    """Put a final verdict into the result."""
    if verdict is NodeVerdict.SAME:
        return
    if verdict is NodeVerdict.LAGS:
        result.state = BEHIND
        result.problem = "it lacks recent transactions" if evidence.has_leader else "it knows no leader"
        return
    if node.hashes:
        describe_difference(result, evidence.lasting, node, RowChanges(leader))
    else:
        result.state, result.problem = DIFFERS, "it has no such database"
    if verdict is NodeVerdict.DIFFERS_OR_LAGS:
        where = f" in {', '.join(result.places)}" if result.places else ""
        result.state = UNKNOWN
        result.changes = ()
        result.problem = (
            f"it has other data{where}, but may only lag behind. dqshell could not check that ({why_no_write}). "
            "Compare again while other clients write"
        )


@contextmanager
def _errors_of_node() -> Iterator[None]:
    """Turn errors of the compared node into _NotCopied, to tell them apart from those of the leader."""
    try:
        yield
    except Interrupted, ProgrammingError, MachineError:
        raise
    except FollowerMayLag:
        raise _NotCopied(BEHIND, "it lacks recent transactions") from None
    except Error as error:
        if not may_ask_another(error) or (isinstance(error, DumpUnsafe) and not isinstance(error, DumpUnsafeNow)):
            raise  # the request may have crashed the node, or would be unsafe on any node
        raise _NotCopied(UNKNOWN, error.message) from None
