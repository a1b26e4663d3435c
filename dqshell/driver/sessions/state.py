"""Hold the connection of a session, and all state that is lost when that connection closes.

A session outlives its connections, but the server keeps the transaction, temporary tables and counters such as
last_insert_rowid() for one connection only. If the session went on after a failover as if nothing had happened, the
second half of a transaction would be applied without the first. So `State.drop` tells each part that the connection has
ended, and `State.ready` prepares them for the next one. The other files of sessions/ share this object.

It also tracks whether reads may be stale. A read is "confirmed" once a majority of the voters has named its node as the
leader. Asking them is called a "vote" here, although it is no election (see routing/stale_reads.py).
"""

from functools import partial

from ...errors.classes import Cancelled, DatabaseError, NotLeader, NotSent
from ...system import clock
from ...system.interrupts import note, raise_if_interrupted
from ...system.module_log import ModuleLog
from ...wire.messages import Cluster, Leader, QuerySql
from ...wire.rows import Rows
from ..node.connection import SCHEMA_VERSION, Connection
from ..quirks.declared_types import DeclaredTypes
from ..quirks.lost_commits import LargeCommits
from ..quirks.lost_locks import how_to_release
from ..quirks.releases import KEEPS_TRANSACTIONS
from ..routing.link import Link
from ..routing.reply import ReplyTimeout
from ..routing.stale_reads import QUICK_ANSWER_SECONDS, VOTE_BEFORE_READ_SECONDS
from .counters import Counters
from .foreign_keys import ForeignKeys
from .large_loads import Load
from .retry_rule import RetryRule
from .temporary import TemporaryObjects
from .transaction import Transaction
lazy from .exactly_once.writes import ExactlyOnce

_log = ModuleLog(__name__)

GIVEN_UP = "the rest of a result was given up"

_CHECK_AFTER_IDLE_SECONDS = 1.0  # seconds of idle time after which a connection is checked before use
_CHECK_BEFORE_OWN_QUERIES_SECONDS = 0.1  # the same, if the prompt's own queries come next; a paste has no such pauses


class Reads:
    """The reads of a session that no majority has confirmed as current."""

    def __init__(self) -> None:
        self.unconfirmed = False  # whether the present connection has such reads
        self.lost = ""  # why some earlier reads can never be confirmed, or ""

    @property
    def is_open(self) -> bool:
        """Whether any read is unconfirmed, on this connection or an earlier one. It is not about open transactions."""
        return self.unconfirmed or bool(self.lost)

    def take_lost(self) -> str:
        """Return the reason why some reads can never be confirmed, and forget it."""
        lost, self.lost = self.lost, ""
        return lost


class State:
    """The state of one session. `link` keeps the connection and finds the next one.

    These end with the connection:

        transaction  the open one, or the fact that it was lost
        temporary    temporary objects and attached databases
        counters     the values of last_insert_rowid(), changes() and total_changes()
        rows         those of the last query, while the server may still be sending them
        reads        the reads that are not confirmed yet; only their own connection can confirm them

    `declared` knows which values the server converts, and `commits` watches large commits. `unsafe`: do not check
    whether a statement crashes the server. `once` has the commit tokens, and is None without
    exactly_once. `retry_rule` and `load` decide whether work may go on after its node has failed.

    `link.is_bare` means that no database is open on the connection yet, because opening would create it. `link.delay`
    is about the time of a round trip.
    """

    def __init__(self, link: Link, *, unsafe: bool, readonly: bool) -> None:
        self.link = link
        self.unsafe = unsafe
        self.declared = DeclaredTypes(partial(ReplyTimeout, link), unguarded=unsafe or readonly)
        self.transaction = Transaction()
        self.commits = LargeCommits(link, link.network.connect, partial(ReplyTimeout, link), is_off=unsafe)
        self.temporary = TemporaryObjects()
        self.counters = Counters(partial(ReplyTimeout, link), self.declared, self.temporary)
        self.reads = Reads()
        self.foreign_keys = ForeignKeys(link, self.transaction)
        self.retry_rule = RetryRule(link, unsafe)
        self.load = Load(link)
        self.rows: Rows | None = None
        self.has_written = False  # on this connection
        self.commit_count = 0  # on all connections
        self.once: ExactlyOnce | None = None

    def check(self) -> None:
        """Drop a dead connection.

        Looking for an end or an error on the wire costs nothing. After an idle time, also ask the node something that
        only a leader answers.

        That question comes sooner before the prompt's own queries. If the node has fallen silent, the question can be
        abandoned without harm, whereas the result of a query would have to be awaited (see quirks/cut_results.py).
        """
        idle = _CHECK_BEFORE_OWN_QUERIES_SECONDS if self.link.listener.is_checking else _CHECK_AFTER_IDLE_SECONDS
        if self.rows is not None:
            self.give_up(self.rows)
            self.rows = None
        connection = self.link.connection
        if connection is None:
            return
        if not connection.is_valid():
            self.lose(NotSent("the connection was closed", node=connection.address), was_idle=True)
        elif clock.monotonic() - connection.last_used >= idle:
            connection.is_checking = True  # the running query is our own, and not the user's
            try:
                self._check_after_pause(connection)
            except DatabaseError as error:
                self.drop_if_closed(error)  # otherwise the node is there, and refuses only the question
            finally:
                connection.is_checking = False

    def _check_after_pause(self, connection: Connection) -> None:
        """Check that the node still leads. Ask for the members first, because even a former leader knows them.

        `foresee` sends both requests at once, so that the calls below only read the answers. `declared.look` reads the
        schema's version, which only a leader answers.
        """
        # A read inside a transaction could make it impossible to write later.
        may_read = not (self.transaction.is_open or self.link.is_bare)
        question = QuerySql(0, SCHEMA_VERSION) if may_read else Leader()
        connection.foresee((Cluster(), 0), (question, 0))
        self.link.follow_members(connection)
        if may_read:
            self.declared.look(connection)
        else:
            connection.check_leadership()

    def follow_members(self, begun: float) -> None:
        """After a statement that began at the time `begun`, read the list of members again if ours is old.

        The list is needed to find the next leader when this connection is lost. Nothing is asked inside a transaction,
        or while answers to requests that were sent in advance are still due (`has_sent_ahead`).
        """
        connection = self.link.connection
        if connection is None or not self.link.members_are_old(begun) or self.transaction.is_open:
            return
        if connection.is_valid() and not connection.has_sent_ahead:
            try:
                raise_if_interrupted()  # a pending interrupt would cancel the request, and close the connection
                self.link.follow_members(connection)
            except DatabaseError as error:
                self.drop_if_closed(error)
            except Cancelled:  # the statement has succeeded, so the interrupt is for whatever comes next
                self.drop_if_closed(NotSent("interrupted", node=connection.address))
                note()  # makes the interrupt pending again

    def ready(self, then: str = "", is_for_reading: bool = False) -> Connection:
        """Return the connection, and make a new one if necessary. Raises NoLeader, Refused.

        `then` is added to the notice about a reconnection, and says what happens next. With `is_for_reading`, the
        voters are asked to confirm the leader while the connection is made.
        """
        if self.link.connection is not None:
            return self.link.connection
        connection = self.link.get(then, is_for_reading)
        self.declared.connected(connection, has_database=not self.link.is_bare)
        self.commits.connected(connection)
        self.load.connected()
        self.transaction.connected()
        if self.once is not None:
            self.once.settle_earlier(connection)
        return connection

    def confirm_leader(self, since: float) -> bool:
        """Before a read: whether a majority of the voters has named the leader after the time `since`.

        If so, the rows will certainly be current. If not, the read needs a check afterwards (see
        stale_reads.ReadCheck). Normally, this only uses the vote that was begun while the connection was made
        (`link.vote`), which costs no time. `vote.doubt` waits for the voters. It returns "" if a majority has named the
        leader, and otherwise the reason.

        On dqlite 1.18.2 (KEEPS_TRANSACTIONS), a transaction that was left open on a former leader hides later commits.
        There, each read needs both a vote before it and the check afterwards. So the voters are always asked, a failed
        vote is noted in `reads.lost`, and the result is always False.

        If the voters name another leader, this closes the connection and raises NotLeader, so the read goes there.
        """
        link = self.link
        vote, link.vote = link.vote, None
        if vote is not None and vote.begun < since:  # it proves nothing about this read
            vote = None
        needs_both = link.kind.may(KEEPS_TRANSACTIONS)
        if vote is None and needs_both and link.voters is not None:
            vote = link.voters.ask()
        if vote is None:
            return False
        doubt = vote.doubt(self._time_for_a_vote)
        if vote.rival and link.connection is not None:
            link.connection.close()
            raise NotLeader(f"{vote.rival} has replaced it as the leader", node=link.address)
        if doubt and needs_both:
            self.reads.lost = doubt
        return not (doubt or needs_both)

    @property
    def _time_for_a_vote(self) -> float:
        return VOTE_BEFORE_READ_SECONDS + 4 * self.link.delay

    def has_read(self, is_confirmed: bool, seconds: float) -> None:
        """Record whether a read still needs a check. Its first rows arrived `seconds` after they were requested.

        `is_confirmed` is what `confirm_leader` has returned. It does not count after a slow answer, because the leader
        may have changed meanwhile. On dqlite 1.18.2, the voters are then asked again at once.
        """
        is_quick = seconds < QUICK_ANSWER_SECONDS + 2 * self.link.delay
        if not (is_confirmed and is_quick):
            self.reads.unconfirmed = True
        if not is_quick and self.link.kind.may(KEEPS_TRANSACTIONS) and self.link.voters is not None:
            self.reads.lost = self.reads.lost or self.link.voters.ask().doubt(self._time_for_a_vote)

    def give_up(self, rows: Rows) -> None:
        """Close the connection, so that the server stops sending these rows.

        Does nothing if they are complete, or are not those of the last query.
        """
        if rows is self.rows and not rows.complete and self.link.is_open:
            self.drop(GIVEN_UP, quietly=True)

    def leave_to_parent(self) -> None:
        """Give up the connection in a forked child. The parent keeps it, with its transaction."""
        if self.link.connection is not None:
            self.link.connection.leave_to_parent()
        self.transaction.forked()
        self.drop("the process was forked", quietly=True)

    def drop_if_closed(self, error: DatabaseError) -> None:
        """Drop the connection if the error closed it."""
        if self.link.connection is not None and not self.link.is_open:
            self.lose(error)

    def lose(self, error: DatabaseError, was_idle: bool = False) -> None:
        """Drop the connection, which has failed with this error."""
        node = self.link.address or error.node or "the leader"
        _log.info("lost the connection to %s: %s; state: %s", node, error.for_log, self.transaction.state.value)
        self.load.lost(error, was_idle)
        self.drop(f"{node}: {error.message}")

    def wrote(self, connection: Connection) -> None:
        """Note that the first write on this connection has succeeded.

        So no lost connection still holds the write lock, and the record of that risk (`lost_locks`) is removed.
        """
        self.has_written = True
        self.link.network.lost_locks.forget(connection.address, self.link.database)

    def drop(self, reason: str, quietly: bool = False) -> None:
        """Close the connection. `quietly`: we chose to, so it needs no notice.

        Unconfirmed reads can be checked only on their own connection. So they are noted in `reads.lost`, except with
        `quietly`, where they are forgotten unchecked.

        A connection `is_orphaned` if its node may not learn that it was closed.
        """
        connection = self.link.connection
        self.has_written = False
        self.link.drop(reason, quietly)
        if connection is not None and connection.is_orphaned and self.transaction.may_have_written:
            _log.info("%s may keep the write lock of the lost connection", connection.address)
            self.link.network.lost_locks.note(connection.address, self.link.database)
            cure = how_to_release(connection.address, self.link.members, self.link.kind)
            self.link.listener.notice(
                f"{connection.address} may keep the database locked, because it may not notice that this connection "
                f"has ended. If writes fail for that reason, {cure}"
            )
        if self.reads.unconfirmed and not quietly:
            self.reads.lost = (
                f"they came from {self.link.before}, and the connection ended before dqshell could "
                "check that this node was still the leader"
            )
        self.reads.unconfirmed = False
        self.transaction.disconnected()
        self.temporary.disconnected()
        self.counters.disconnected()
