"""List the flaws and differences of dqlite's releases, and identify the release that a node runs.

docs/reference/flaws.md shows users the part that they notice, and docs/internals/servers.md has the steps for a new
release. The tests show each crash: a failed assertion or a segmentation fault ends the whole node, and the same
statement then ends the next leader, too.

The protocol has no version. But `identify` asks harmless questions whose answers have changed over time, and so narrows
the release down to one of KINDS:

    server = identify(connection)
    if server.may(LOSES_RETURNING):
        ...

That is right for what happens on this one node. For anything that is replicated, ask routing/member_releases.py.

The releases from 1.18.3 on differ only in how they answer SQL. So `narrow` can split their kind, but only on a leader
with an open database. A session's `kind` is narrowed in this way, anew for each leader.

A test with `may` is a "guard". It names every flaw that it protects against, even if they have the same range today. It
is true for a whole kind if one release of that kind has the flaw. So when a release mends a flaw, it is not enough to
set the end of the flaw's range: the guard stays on until a new kind begins with that release.
"""

from functools import cache

from ...errors import DatabaseError, NodeUnreachable
from ...system.module_log import ModuleLog
from ...wire.framing import FILES
from ...wire.messages import Dump, Failure, Leader, QuerySql
from ..node.connection import Connection
lazy from .cut_results import Cleanup

_log = ModuleLog(__name__)

OUR_NAME_PREFIX = "dqshell_declared_"
"""The prefix of the temporary triggers that the driver creates itself (see value_triggers.py)."""


class Releases:
    """The releases from `first` to `last`. "" means from the beginning, or to this day. "1.17" is all of that series.

    Such a range has two uses. A flaw, such as LOSES_RETURNING, is the range of releases that have it. A "kind" is a
    range of releases that `identify` cannot tell apart (see KINDS).

    The series 1.17 has long-term support, and gets changes of later releases. So a flaw can leave out the releases
    `but`, and include the releases `also`.
    """

    def __init__(self, first: str, last: str, *, but: Releases | None = None, also: Releases | None = None) -> None:
        self.first = first
        self.last = last
        self.but = but
        self.also = also

    def __str__(self) -> str:
        if self.first == self.last:
            return self.first
        if not self.first:
            return f"up to {self.last}"
        if not self.last:
            return f"from {self.first} on"
        return f"{self.first} to {self.last}"

    def may(self, do: Releases, *others: Releases) -> bool:
        """Whether a server in this range may have the behaviour `do`, or one of the `others`."""
        return self._shares_release_with(do) or any(map(self.may, others))

    def _shares_release_with(self, flaw: Releases) -> bool:
        if flaw.also is not None and self._shares_release_with(flaw.also):
            return True
        if flaw.but is not None and self._lies_within(flaw.but):
            return False
        return not (_is_before(self.last, flaw.first) or _is_before(flaw.last, self.first))

    def _lies_within(self, other: Releases) -> bool:
        """`other` must have both of its ends."""
        if not (self.first and self.last):
            return False
        return not (_is_before(self.first, other.first) or _is_before(other.last, self.last))


@cache  # most statements ask for a flaw
def _is_before(version: str, other: str) -> bool:
    """Compare two versions. An open end of a range is neither before nor after any, nor is "1.17" before 1.17.4."""
    if not version or not other:
        return False
    numbers, others = [*map(int, version.split("."))], [*map(int, other.split("."))]
    return numbers[: len(others)] < others[: len(numbers)]


COUNTS_IN_A_BYTE = Releases("", "1.11.1")
"""They count parameters in one byte, and bind NULLs if there are more than 255 (see many_parameters.py)."""

COMPARES_BEGINNINGS = Releases("", "1.14.0")
"""They compare only the beginning of a database's name: `lib` opens `library`."""

CRASHES_ON_LATE_READERS = Releases("", "1.14.0")
"""A node that loses the leadership while a part of a result is on its way crashes when that part has arrived, if more
follows (gateway.c, gateway__resume: g->stmt). A reader that pauses is enough, or a very large row."""

LOSES_RETURNING = Releases("", "1.18.1")
"""They do not apply a write with RETURNING, although the oldest return its rows, and crash at the next write."""

CRASHES_ON_SETTINGS = Releases("", "1.16")
"""They crash on some PRAGMAs that change the journal, or at a later write."""

LOSES_SYNCHRONOUS = Releases("", "1.18.2")
"""They accept PRAGMA synchronous=FULL, and then crash at the next write, or fail all later ones ("disk I/O error")."""

CRASHES_ON_FILES = Releases("", "1.18.1")
"""They crash when more than about 2 MB of a TEMP table leave the cache, and on writes to attached databases (vfs.c)."""

CANNOT_SHRINK = Releases("", "1.18.1")
"""Up to 1.12, they never again make a snapshot of a database that VACUUM has shrunk, so their log grows until no node
can lead. Later ones have no VACUUM."""

CANNOT_DELETE = Releases("", "1.18.2")
"""They have no PRAGMA delete_database. If a newer leader runs it, they keep a database without pages. They then crash
at their next snapshot, or cannot start from it (see node_data/inspection/deleted_databases.py)."""

MIXES_DATABASES = Releases("1.17.0", "1.18.1", but=Releases("1.17.3", "1.17"))
"""At the next snapshot, a node with more than one database crashes, or mixes up their pages (fsm.c, freeSnapshotBufs).
1.17.3 and 1.17.4 do not, but nothing tells them from their neighbours."""

KEEPS_LOCK_AFTER_FAIL = Releases("1.18.2", "")
"""If a change of rows fails under FAIL outside a transaction, they leave the database locked."""

HANGS_ON_CUT_RESULTS = Releases("1.18.2", "")
"""If a connection ends while a result is being sent, its statement and its transaction never end (gateway.c,
gateway__close waits for work that nobody resumes). A write lock then stays until the node is restarted. From the
next change of that database on, the node applies nothing, to any database (vfs.c, VfsApply)."""

DIES_OF_READERS = Releases("1.18.2", "1.18.7")
"""While a query or a transaction reads, a node makes no checkpoint. Once its WAL has 8,159 pages (33 MB), the next
connection that reads crashes it (vfs.c, vfsMainFileShmMap). After the reader has ended, the next write ends the
danger."""

KEEPS_LOST_COMMITS = Releases("1.18.3", "")
"""The commit that brings the WAL to 1,000 pages is copied into the leader's database before it is replicated. If the
node loses the leadership then, it keeps these pages, and damages all nodes when it leads again (see lost_commits.py).
"""

KEEPS_TRANSACTIONS = Releases("1.18.2", "1.18.2")
"""A node that loses the leadership keeps databases and transactions open, and goes on with them when it leads again
(server.c, state_cb). A write transaction that was open then hides what was committed meanwhile, from everybody. Once
the next leader has committed, the node crashes when that transaction ends, even as a follower (vfs.c, vfsShmUnlock)."""

MIXES_PAGES = Releases("1.18.2", "1.18.2")
"""A write that is refused because the leadership is being transferred leaves its traces in the node's index of the WAL
(leader.c, exec_tick: no VfsAbort after exec_apply). After the next commit of another leader, the node takes pages of
one table for those of another. The second commit repairs that. If the node leads again before, it spreads the damage.
"""

CRASHES_ON_SHRUNK_SNAPSHOTS = Releases("1.18.2", "1.18.2")
"""A node crashes if it takes a snapshot while its WAL has pages that a VACUUM has cut off the database (vfs.c,
vfsWalShallowSnapshot). The next checkpoint ends the danger, as it does for CRASHES_ON_DUMP."""

FORGETS_RESULTS = Releases("", "1.18.1")
"""A node that loses and regains the leadership while it sends a result never sends the rest."""

RUNS_ALONE = Releases("", "1.18.2")
"""A node answers nothing else while it runs a statement."""

WAITS_FOR_STATEMENTS = Releases("1.18.3", "")
"""A node that loses the leadership answers nothing until each running statement has ended, or has rows to send
(leader.c: sqlite3_progress_handler waits for the connection's mutex)."""

QUEUES_LATER_WRITES = Releases("1.18.2", "")
"""Only the first statement of a request gets Busy. A later one that writes, even to a temporary object, waits for the
other writer without a limit."""

ABORTS_ON_WAL = Releases("1.18.3", "1.18.4")
"""A node aborts at every start if its snapshot has a WAL, as nodes before 1.17.0 wrote it."""

READS_ONE_COMPRESSION = Releases("1.18.3", "")
"""A node starts only from a snapshot that matches its setting: an uncompressed one if its program turns compression
off, and otherwise a compressed one."""

CRASHES_ON_DUMP = Releases("1.18.3", "")
"""DUMP overruns the heap while the transaction that made the database smaller is only in the WAL (vfs.c,
VfsAcquireSnapshot). The node dies at once or later. shrinking.py tells when DUMP is safe."""

REFUSES_LARGE_MESSAGES = Releases("1.18.7", "", also=Releases("1.17.4", "1.17"))
"""A node refuses messages above 500 MiB, so a larger database reaches no new node (uv_recv.c)."""

BEGINS_WRITES_WITH_ROWS = Releases("", "1.18.7")
"""An EXEC request runs a write that returns rows up to its first row, and only then fails with "rows yielded". The
change may still be applied, and the next write crashes the node or finds the database locked."""

REFUSES_CHECKING_ALTER = Releases("1.18.8", "")
"""An EXEC request refuses each write that has a result column, before it runs (gateway.c, exec_work). SQLite gives such
a column to an ALTER TABLE that must check the old rows, although it never returns a row."""

STALLS_AFTER_RESTART = Releases("1.18.8", "")
"""A leader that has stopped with an uncommitted entry, more than 32 MiB of log after its last snapshot, may not catch
up after its restart. It answers requests, but knows no leader. Another restart cures it, unless the leadership has
moved meanwhile (see cluster/status/stall.py)."""


KINDS = Releases("", "1.11.1"), Releases("1.12.0", "1.18.1"), Releases("1.18.2", "1.18.2"), Releases("1.18.3", "")
"""The kinds that `identify` tells apart, the oldest first."""

NARROW_KINDS = Releases("1.18.3", "1.18.7"), Releases("1.18.8", "")
"""The parts of the newest kind that `narrow` tells apart."""

MISSING_DATABASE = "dqshell asks for a name that does not exist"

QUESTIONS = (
    (Leader(), 255),  # since 1.12.0, this schema is refused
    (QuerySql(0, "SELECT 1"), 2),  # since 1.18.2, it is refused with code 1
    (Dump(MISSING_DATABASE), 0),  # since 1.18.3, this is an error
)
"""What `identify` asks. The number is the request's "schema": the version of its format in the protocol."""

FAILING_QUERY = "SELECT abs(-9223372036854775808) AS dqshell_release"
"""What `narrow` asks. It reads nothing, and fails while it runs. Before 1.18.8, that failure is garbled."""


def needs_cleanup(kind: Releases) -> bool:
    """Whether each query on such a server must be followed to its end, even if its rows are wanted late or never.

    HANGS_ON_CUT_RESULTS  the connection must not close before that. A program can be killed at any time, so the rows
                          of a slow one are read ahead (sessions/background.py)
    DIES_OF_READERS       the query must end soon, which needs that reading ahead, too
    WAITS_FOR_STATEMENTS  a transfer must know whether an interrupted query still runs (open_reads.is_discarding)
    """
    return kind.may(HANGS_ON_CUT_RESULTS, DIES_OF_READERS, WAITS_FOR_STATEMENTS)


def is_harmed_by_transfers(kind: Releases) -> bool:
    """Whether even an idle write transaction, such as our own lock, can damage such a leader after its handover."""
    return kind.may(KEEPS_TRANSACTIONS, MIXES_PAGES)


def needs_lock_for_handover(kind: Releases) -> bool:
    """Whether such a leader may hand over only while no write is running (see cluster/leadership/old_leader.py)."""
    return kind.may(KEEPS_TRANSACTIONS, MIXES_PAGES, KEEPS_LOST_COMMITS)


def identify(connection: Connection) -> Releases:
    """Find out what kind of server answers. It need not lead. Raises NodeUnreachable.

    A connection ends with the server's process, so only the first call asks.

    If the server needs it, the connection will from now on read its results to their end before it closes.
    """
    kind = connection.release
    if not isinstance(kind, Releases):
        kind, evidence = _kind_of(connection)
        connection.release = kind
        _log.debug("%s runs dqlite %s: it %s", connection.address, kind, evidence)
    if needs_cleanup(kind) and connection.cleanup is None:
        connection.cleanup = Cleanup()
    return kind


def narrowing_queries(kind: Releases) -> tuple[str, ...]:
    """What `narrow` will ask a server of this kind, so that it can be sent along with the opening of the database."""
    return (FAILING_QUERY,) if kind is KINDS[-1] else ()


def narrow(connection: Connection) -> Releases:
    """Like `identify`, but as exact as a leader with an open database can tell. Raises DatabaseError.

    The kind stays wide if the node does not run the query, for example because it has just lost the leadership.
    """
    kind = identify(connection)
    if not narrowing_queries(kind):
        return kind
    answer = connection.ask(QuerySql(0, FAILING_QUERY))
    if isinstance(answer, Failure) and answer.message == "integer overflow":
        kind = NARROW_KINDS[0] if answer.was_behind_rows else NARROW_KINDS[1]
        _log.debug("%s runs dqlite %s, to judge by how it reports a failed query", connection.address, kind)
    return kind


def widened(kind: Releases) -> Releases:
    """The kind before `narrow`. No more than that can be known of a follower, because it opens no database."""
    return KINDS[-1] if kind in NARROW_KINDS else kind


def _kind_of(connection: Connection) -> tuple[Releases, str]:
    """The kind of the server, and the answer that has decided it."""
    try:
        connection.foresee(*QUESTIONS)
        schema, code, missing = [connection.ask(*question) for question in QUESTIONS]
    except DatabaseError as error:
        raise NodeUnreachable(error.message, node=error.node) from error
    if not isinstance(schema, Failure):
        return KINDS[0], "ignores the schema of a request"
    if not isinstance(code, Failure) or code.code != 1:
        return KINDS[1], "refuses an unknown schema, but not with code 1"
    if missing.type == FILES:
        return KINDS[2], "refuses an unknown schema with code 1, and dumps a database that does not exist"
    return KINDS[3], "refuses to dump a database that does not exist"
