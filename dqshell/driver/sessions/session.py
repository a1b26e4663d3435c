"""Run statements on a cluster, whichever node leads it.

A `Session` is what the shell and the PEP 249 interface run the user's SQL through. It finds the leader, connects again
after a failover, and repeats a statement only if that is certainly safe. Each error says what became of its statement.

    with Session(["10.0.0.1:9001", "10.0.0.2:9001"], "library") as session:
        rows = session.run("SELECT title FROM books WHERE id = ?", [7]).fetchall()
        session.confirm()  # raises Outdated unless a majority confirms that the read was not stale

This class mostly wires the parts together. run.py runs a statement, state.py holds all that ends with a connection, and
routing/link.py keeps the connection. Background threads use that connection, too, so each use takes the lock of
`keeper`.

Opening a database creates it. So if it is missing and must not be created yet, the connection is *bare*
(`link.is_bare`): no database is open on it.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from os import getpid

from ...errors import Abandoned, DatabaseError, Error, NotApplied, OutcomeUnknown, Outdated, Refused
from ...errors.classes import interrupted
from ...sqltext.statement import BEGIN, Statement, parsed
from ...sqltext.tokens import code_spans
from ...system.module_log import ModuleLog
from ...wire.messages import ServerInfo
from ...wire.rows import Page
from ...wire.values import Params, Value
from ..quirks import shrinking
from ..quirks.cut_results import may_never_end
from ..quirks.declared_types import FIRST_LOOK
from ..quirks.refusals import check_database
from ..quirks.releases import (
    CRASHES_ON_DUMP,
    CRASHES_ON_SHRUNK_SNAPSHOTS,
    DIES_OF_READERS,
    KEEPS_TRANSACTIONS,
    Releases,
)
from ..routing.cluster_cache import Databases
from ..routing.countdown import Countdown
from ..routing.known_cluster import KnownCluster
from ..routing.link import Link
from ..routing.member_releases import some_member_runs
from ..routing.network import Limits, Listener, Network
from ..routing.reply import Result
from ..routing.stale_reads import ReadCheck
from .atomic import Atomic
from .background import Keeper
from .binding import BulkWork
from .creation import Creation, is_new
from .idle_timeout import IdleTransaction
from .retry_rule import Attempts
from .run import Run
from .sending import Order
from .state import State
lazy from .exactly_once.journal import Journal
lazy from .exactly_once.writes import ExactlyOnce
lazy from .own_queries import OwnQueries

_log = ModuleLog(__name__)


class Session:
    """Runs statements on one database of one cluster. Use it from one thread at a time. After a fork, the child
    connects anew.

    servers            addresses to start with, or the `cluster` of another session
    database           its name; without one (None), every statement is refused
    limits             time limits; see Limits
    network            how to reach nodes
    listener           receives notices
    same_cluster_only  raise an error, instead of a notice, if another cluster has taken the place of this one
    unsafe             also send statements that are known to crash servers
    readonly           refuse statements that may change anything; BEGIN takes no write lock
    exactly_once       writes carry commit tokens, which settle unknown outcomes (see exactly_once): a statement
                       that was not applied is run again, a transaction that was not applied raises an error
    journal            opens the file for tokens that could not be settled in time
    consent            called before the table of tokens is created; raises Refused to prevent it
    create             True: a missing database reads as an empty one, until a statement creates it. None: only a CREATE
                       creates it; the listener is told first, and must agree if a second database may crash a node.
                       False: nothing is run in a missing database
    databases          the cache of known names, with which a name is looked up before it is opened; without it, a name
                       is looked up only if opening a wrong one may crash the leader
    """

    def __init__(
        self,
        servers: Sequence[str] | KnownCluster,
        database: str | None,
        *,
        limits: Limits | None = None,
        network: Network | None = None,
        listener: Listener | None = None,
        same_cluster_only: bool = False,
        unsafe: bool = False,
        readonly: bool = False,
        exactly_once: bool = False,
        journal: Callable[[], Journal] | None = None,
        consent: Callable[[str], object] | None = None,
        create: bool | None = None,
        databases: Databases | None = None,
    ) -> None:
        if database is not None and not unsafe:
            check_database(database)
        # Makes a session with the same settings, for `elsewhere`.
        self._like_this = partial(
            Session,
            limits=limits,
            network=network,
            listener=listener,
            same_cluster_only=same_cluster_only,
            unsafe=unsafe,
            readonly=readonly,
            journal=journal,
            consent=consent,
            create=create,
            databases=databases,
        )
        self.database = database or ""
        self.limits = limits or Limits()
        self.network = network or Network(self.limits.step)
        self.databases = databases
        self.unsafe, self.readonly = unsafe, readonly
        self.journal = journal
        self._consent = consent
        # The callbacks ask parts that are made below. They must not refer to the session or its state, or a session
        # that a program has dropped would not be freed at once.
        link = Link(
            servers,
            database,
            self.limits,
            self.network,
            listener or Listener(),
            same_cluster_only,
            may_open=lambda leader, members: creation.may_open(leader, members),  # noqa: PLW0108
            questions=lambda members: FIRST_LOOK + commits.questions(members),
            has_lock=lambda: transaction.may_have_written,
        )
        self._state = state = State(link, unsafe=unsafe, readonly=readonly)
        transaction, commits = state.transaction, state.commits
        self.keeper = Keeper(state, IdleTransaction(state))
        # A read-only session can never fill a missing database, so it reports that there is none.
        self.creation = creation = Creation(database, state, None if readonly and create else create, databases)
        self.transaction, self.temporary, self.reads = state.transaction, state.temporary, state.reads
        self.counters, self.declared, self.foreign_keys = state.counters, state.declared, state.foreign_keys
        self.retry_rule, self.load = state.retry_rule, state.load
        self.was_padded = False  # whether free pages were added after the last VACUUM (see quirks/shrinking.py)
        self._process = getpid()
        self._run: Run | None = None  # that of the latest statement, for `in_flight`
        self.exactly_once = exactly_once

    def __enter__(self) -> Session:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def node(self) -> str | None:
        """The address of the connected leader, or None."""
        return self._state.link.address

    @property
    def kind(self) -> Releases:
        """The range of releases that the last leader may run."""
        return self._state.link.kind

    @property
    def was_cut_off(self) -> bool:
        """Whether the session had a connection and lost it."""
        return self.node is None and bool(self.members)

    @property
    def commit_count(self) -> int:
        """How many writes and writing transactions of this session were applied."""
        return self._state.commit_count

    @property
    def found_no_leader(self) -> bool:
        """Whether the last attempt to connect has raised NoLeader."""
        return self._state.link.found_no_leader

    def take_cause(self) -> str:
        """Return why the last connection ended.

        The caller must tell the user, because the notice about the next connection then leaves the cause out.
        """
        return self._state.link.take_cause()

    @property
    def members(self) -> list[ServerInfo]:
        """The cluster's members as the last leader knew them."""
        return self._state.link.members

    @property
    def cluster(self) -> KnownCluster:
        """The identity of this cluster.

        Give it to other sessions in place of `addresses`, because those addresses may later lead to other nodes.
        """
        return self._state.link.cluster

    @property
    def addresses(self) -> list[str]:
        """The addresses of all known nodes."""
        return self._state.link.addresses

    @property
    def exactly_once(self) -> bool:
        """Whether writes carry commit tokens. Setting it inside a transaction raises Refused."""
        return self._state.once is not None

    @exactly_once.setter
    def exactly_once(self, on: bool) -> None:
        if on == self.exactly_once:
            return
        if self.transaction.in_progress:
            raise Refused("exactly_once cannot be changed inside a transaction", advice="Run COMMIT or ROLLBACK first.")
        self._end_once()
        self._begin_once(on)

    @property
    def tokens(self) -> ExactlyOnce | None:
        """What adds the commit tokens, while they are on. Only for dqshell's own commands."""
        return self._state.once

    def _begin_once(self, on: bool) -> None:
        """Make the object that adds commit tokens if they are `on`, and otherwise forget it."""
        self._state.once = None
        if on and not self.readonly:  # a read-only session has nothing to settle
            journal = self.journal() if self.journal is not None else None
            self._state.once = ExactlyOnce(self.database, self._state.link, journal, self._consent)

    def elsewhere(self, database: str, servers: Sequence[str] | None = None) -> Session:
        """A session with the same settings on another database, of this or another cluster. Raises as the constructor
        does."""
        return self._like_this(servers or self.cluster, database, exactly_once=self.exactly_once)

    def pad(self) -> bool:
        """Add free pages if a copy of the database could crash a node. Returns whether it has. Raises Error.

        A second session keeps the user's settings and counters out of this, and waits longer for the write lock.
        Padding twice does no harm, so even an attempt with an unknown outcome is repeated, once.
        """
        limits = replace(self.limits, busy=max(self.limits.busy, self.limits.wait), statement=None)
        with self._like_this(self.cluster, self.database, limits=limits) as own:
            own.creation.is_settled = True  # the database exists
            attempts = Attempts(own.retry_rule)
            try:
                return shrinking.pad(own)
            except (NotApplied, OutcomeUnknown) as error:
                if isinstance(error, Abandoned):
                    raise
                attempts.check(error)
                return shrinking.pad(own)

    @property
    def known_databases(self) -> list[str]:
        """Names of databases of this cluster that were found earlier or are configured."""
        if self.databases is None:
            return []
        return self.databases.names(self.members)

    def is_missing(self) -> bool:
        """Connect, and return whether the database does not exist. Raises as `connect` does."""
        self.connect()
        return self._state.link.is_bare

    def is_new(self) -> bool:
        """Whether the database is empty and always was; False if no server can be asked immediately."""
        link = self._state.link
        try:
            with self.keeper:
                return link.is_bare or (link.connection is not None and is_new(link.connection))
        except DatabaseError:
            return False

    def close(self) -> None:
        """Close the connection. The server rolls back an open transaction."""
        self._check_process()
        if self.keeper.is_abandoned:
            return
        with self.keeper:
            self._end_once()
            self._state.drop("the session was closed", quietly=True)
            self.transaction.ended()
            self.temporary.forget()
            self.counters.forget()

    def _check_process(self) -> None:
        """In a forked child, leave the connection and the commit tokens to the parent. Call it before `with keeper`."""
        if self._process != getpid():
            self._process = getpid()
            self.keeper.leave_to_parent()  # again, because gevent may have patched the locks since the fork
            self._state.leave_to_parent()
            self._begin_once(self.exactly_once)

    def _end_once(self) -> None:
        """Let the object that adds commit tokens clean up on the server, if the connection still works."""
        self._check_process()
        once, connection = self._state.once, self._state.link.connection
        if once is not None and connection is not None and connection.is_valid():
            once.end(connection, self.transaction)

    def check(self, sql: str = "") -> None:
        """Drop a dead connection, and lose its transaction. Skipped if `sql` was already sent in advance."""
        self._check_process()
        with self.keeper:
            connection = self._state.link.connection
            if connection is None or not connection.has_sent(sql):
                self._state.check()

    def start_read_check(self) -> ReadCheck | None:
        """Start a check whether the rows read on this connection were current. Raises DatabaseError.

        Returns None if there is nothing to check, or if the check must wait for the end of the open transaction. In the
        second case, `reads.unconfirmed` stays true.
        """
        self._check_process()
        link = self._state.link
        connection, voters = link.connection, link.voters
        if connection is None or voters is None or link.is_bare or not self.reads.unconfirmed:
            return None
        if self.transaction.is_open and link.kind.may(KEEPS_TRANSACTIONS):
            return None  # the check needs a transaction of its own, so the reads are checked after this one
        self.reads.unconfirmed = False
        with self.keeper:
            return ReadCheck(connection, link.kind, voters)

    @contextmanager
    def own_reads(self) -> Iterator[None]:
        """Around queries whose rows the user never sees, so that no majority is asked to confirm them."""
        unconfirmed = self.reads.unconfirmed
        try:
            yield
        finally:
            self.reads.unconfirmed = unconfirmed

    @property
    def own_queries(self) -> OwnQueries:
        """Runs queries that leave no trace in the transaction. Only for dqshell's own commands."""

        def query(sql: str) -> Page:
            with self.own_reads():
                return self.run(sql).fetchall()

        return OwnQueries(self._state, self.keeper, self.connect, query)

    def doubt(self, seconds: float | None = None) -> str:
        """Why rows that were read may be out of date; "" if all were current. Call it once, after reading.

        `seconds`: how long to wait for the voters; by default 2, or a longer `timeout` setting. Raises Cancelled.
        Raises Outdated if the rows came from a node that another leader has replaced.

        `reads.take_lost` returns a reason that was noted earlier for reads that can no longer be confirmed.
        """
        if lost := self.reads.take_lost():
            return lost
        try:
            check = self.start_read_check()
            if check is None and self.reads.unconfirmed:
                return "dqlite 1.18.2 cannot confirm them before the transaction ends"
            if check is None:
                return ""
            check.ask(seconds)
            with self.keeper:
                if not (refutation := check.refutation()):
                    return check.doubt()
                self._state.drop(refutation)
        except DatabaseError as error:
            cause = f"{error.node or 'the leader'}: {error.message}"
            return f"dqshell could not check that they came from the leader ({cause})"
        raise Outdated(f"results may be out of date: {refutation}")

    def confirm(self) -> None:
        """Confirm that all rows read so far were current. Raises Outdated if that fails within `limits.wait`
        seconds."""
        link = self._state.link
        countdown = Countdown(self.limits.wait, link.listener)
        try:
            while doubt := self.doubt():
                if not link.is_open or countdown.has_passed:
                    raise Outdated(f"results may be out of date: {doubt}")
                self.reads.unconfirmed = True  # `doubt` has cleared this, and would not ask again
                countdown.keep_waiting("waiting for the voters to confirm the leader")
        finally:
            link.listener.waiting("")

    def connect(self) -> None:
        """Connect to the leader if necessary. Raises NoLeader, Refused, TransactionLost."""
        self._check_process()
        with self.keeper:
            self.check()
            self._state.ready()

    def disconnect(self, reason: str) -> None:
        """Close the connection. An open transaction is lost with it, and the next statement connects again."""
        self._check_process()
        with self.keeper:
            self._state.drop(reason)

    def reconnect(self, reason: str) -> None:
        """Close the connection, with an open transaction, and find the leader again. Raises as `connect` does."""
        _log.info("reconnecting on request")
        self.disconnect(reason)
        with self.keeper:
            self._state.ready()

    def run(
        self,
        sql: str | Statement,
        params: Params | Mapping[str, Value] | BulkWork = (),
        behind: Sequence[Statement] = (),
        *,
        is_repeated: bool = False,
        meanwhile: Callable[[], bool] | None = None,
        with_version: bool = False,
    ) -> Result:
        """Run one statement. Returns when it was applied, or when the first rows of a query have arrived.

        `params`: a value for each parameter, or a mapping by name without the sign (:name, @name, $name, ?1). BulkWork
        replaces them to do more than one statement. Raises an Error whose `outcome` says what became of the statement.

        `behind`: SELECTs without parameters that will be run next, in this order. A query or a BEGIN IMMEDIATE sends
        them along; running something else instead does no harm. `is_repeated`: the statement is run often, so prepare
        it only once. `meanwhile`: called until the answer arrives (see Connection.exec). `with_version`: the result of
        this query gets a `data_version`.
        """
        self._check_process()
        statement = sql if isinstance(sql, Statement) else parsed(sql)
        if self.readonly and not (statement.reads or statement.control):
            raise Refused(
                "this session is read-only, and the statement may write",
                advice="The statement was not sent.",
                statement=statement.sql,
            )
        if self.readonly and statement.control == BEGIN:
            _log.debug("the session is read-only, so BEGIN is sent in the form that takes no write lock")
            statement = _without_lock(statement)
        if statement.deletes_database:
            self._check_deletion(is_meant=False)
        queries = [query.sql for query in behind] if behind else ()
        order = Order(statement, self.transaction.has_changes, queries, is_repeated, meanwhile, with_version)
        result = self._result_of(order, params)
        if statement.verb == "VACUUM":
            self._pad_after_vacuum()
        return result

    def _pad_after_vacuum(self) -> None:
        try:
            flaws = CRASHES_ON_DUMP, CRASHES_ON_SHRUNK_SNAPSHOTS
            has_flaw = not self.unsafe and any(
                some_member_runs(flaw, self.kind, self.members, self.network) for flaw in flaws
            )
            self.was_padded = has_flaw and self.pad()
        except Error as error:
            raise shrinking.after_vacuum(error) from error.__cause__

    def _result_of(self, order: Order, params: Params | Mapping[str, Value] | BulkWork) -> Result:
        self._run = run = Run(self._state, self.keeper, self.creation, order)
        with self.keeper:
            try:
                return run.result(params)
            finally:
                self.keeper.restart_clock()

    def atomic(self, *, write: bool, meanwhile: Callable[[], bool] | None = None) -> Atomic:
        """A context whose statements see one state of the database, and are applied together or not at all.

        It begins a transaction, or nests in the open one. Raises TransactionLost in a lost one, and as `run` does.
        Without `write`, it is only for queries. `meanwhile`: as in `run`, for the commit.
        """
        return Atomic(self, write, meanwhile)

    def arrived(self, behind: Iterable[Statement]) -> Iterator[tuple[list[str], Page]]:
        """Return the columns and rows of queries that were sent in advance (see `behind` of `run`), without waiting.

        It stops at the first query whose answer has not completely arrived. The returned queries count as run, and the
        caller passes the next one to `run`.
        """
        self._check_process()
        connection = self._state.link.connection
        if connection is None:
            return iter(())
        self.reads.unconfirmed = True
        with self.keeper:
            return iter([*connection.arrived(statement.sql for statement in behind)])

    def holds_snapshot(self) -> bool:
        """Whether a transaction is open that has only read, on a release that may crash if others write meanwhile."""
        return self.transaction.is_open and self.transaction.only_reads and self.kind.may(DIES_OF_READERS)

    @property
    def may_never_end(self) -> bool:
        """Whether the result that is arriving may be endless."""
        connection = self._state.link.connection
        return connection is not None and may_never_end(connection)

    def in_flight(self) -> Error:
        """The outcome of the running statement if nobody waits for its answer any longer."""
        if self._run is None:
            return interrupted("")
        return self._run.settlement.if_abandoned()

    def delete_database(self) -> Result:
        """Delete the database and everything in it, permanently.

        Raises as `run` does, and NotSupportedError if the server is older than 1.18.3.
        """
        self._check_process()
        self._check_deletion(is_meant=True)
        result = self._result_of(Order(Statement("PRAGMA delete_database"), had_changes=False), ())
        self.creation.note_deletion()
        return result

    def _check_deletion(self, is_meant: bool) -> None:
        """Raise Refused unless the database may be deleted. `is_meant`: the caller is `delete_database`, not SQL."""
        if self.readonly:
            reason, advice = "this session is read-only, so it cannot delete the database", "Nothing was deleted."
        elif self.transaction.is_open:
            reason = "PRAGMA delete_database is refused inside a transaction: ROLLBACK would not undo it"
            advice = "Run it outside of a transaction."
        elif not is_meant:
            reason = "PRAGMA delete_database deletes the whole database, for good, even after EXPLAIN"
            advice = "To delete the database from a program, call Session.delete_database()."
        else:
            return
        raise Refused(reason, advice=advice, statement="PRAGMA delete_database")


def _without_lock(begin: Statement) -> Statement:
    """BEGIN IMMEDIATE or EXCLUSIVE as a plain BEGIN."""
    words = list(code_spans(begin.sql))
    for start, text in words[1:2]:  # the word after BEGIN, if there is one
        if text.upper() in ("IMMEDIATE", "EXCLUSIVE"):
            return Statement(begin.sql[:start] + begin.sql[start + len(text) :])
    return begin
