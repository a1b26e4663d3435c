"""Decide whether work whose node has failed may be retried on the next leader. Every retry is checked here.

outcome.py makes sure that nothing is applied twice. This module makes sure that a statement which may have hung its
node, such as a join of two huge tables, is never sent to the next leader. A cluster of three does not survive the loss
of a second node. The statement that a node had when it fell silent is called the "suspect".

A statement may be retried without further checks if

    - the node has answered it, even with an error, or answers again;
    - the node has closed the connection at once, or its machine has never acknowledged the request;
    - the same statement, or the batch before it, has just finished quickly (see `_QuickRuns`).

Otherwise it is retried only if an upper bound of its work is small (see bound/). A statement for which no bound can be
found counts as long. Whether a statement has crashed its node is judged by node/crashes.py. But if the guards against
crashes were off (`unsafe`), any statement during which the node went away is a suspect, and is not retried.

"The batch before it" is weak evidence, because a trigger may treat one row differently. The queries of a script that
were sent along with the statement must pass the same checks. Work that is meant to outlast a crash (`.watch`, imports,
exactly_once and `run_transaction`) gets one more try without a bound if its node has ended within a second of the
request, because so short a statement has not hung the node.

A large load can end a node although each of its statements is harmless. That is not the fault of the load alone, so it
is only held back until the cluster can afford another failure (see large_loads.py).
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from ...errors import DatabaseError, Error, NoLeader, Outcome, Refused, TimedOut
from ...errors.classes import ConnectionDropped, NoAnswer, NotSent
from ...errors.facts import Contact
from ...sqltext.statement import ROLLBACK, ROLLBACK_TO, Statement
from ...system import clock
from ...system.module_log import ModuleLog
from ...wire.rows import Page
from ...wire.values import Params, Value
from ..node.connection import Connection
from ..quirks.releases import WAITS_FOR_STATEMENTS
from ..routing.link import Link
from ..routing.network import Listener
from .binding import BulkWork
lazy from ...sqltext.schema import Query
lazy from ..bound.work import Work

_log = ModuleLog(__name__)


_ANSWER_SECONDS = 1.0  # for a node to show that it answers again

_MAX_ATTEMPTS = 6  # for one piece of work, if the leadership keeps moving
_MAX_LOST_CONNECTIONS = 2  # connections that may die during it; the second is no coincidence

_QUICK_SECONDS = 1.0
"""A request that takes less time does not block its node for so long that the other nodes notice."""

_RECENT_SECONDS = 60.0  # how long a quick run counts as evidence
_MAX_RECENT_STATEMENTS = 64
_MAX_ROWS_CHANGED_SINCE = 200  # by the session itself; more can make the same statement slow
_MAX_KEPT_CHARACTERS = 4 << 20  # of the statements of one transaction
_MAX_KEPT_STATEMENTS = 2000


class _QuickRuns:
    """The statements that have just finished quickly, and the last batch of a bulk insert if that was quick.

    They can clear a statement of suspicion. If `SELECT count(*) FROM jobs` took 3 ms a moment ago, it does not count as
    the cause now. A run counts if it had the same SQL and values, took less than a second, and ended within the last
    minute, and if the session has changed at most 200 rows since.

    All runs are forgotten after a write whose effect is unknown, because it may have made them slow. The effect of a
    write counts as known if the write was quick, and its SQL has run before, as in a loop. The rows that it has changed
    are then added to `_rows_changed`, without those that its triggers have changed.
    """

    def __init__(self) -> None:
        self._runs: dict[int, tuple[float, int]] = {}  # by `_key`: when the run ended, and `_rows_changed` before it
        self._writes: dict[int, None] = {}  # the hashes of the SQL of recent writes, as an ordered set
        self._rows_changed = 0
        self._batch: BulkWork | None = None

    def add(self, statement: Statement, values: Sequence[object], seconds: float, rows_changed: int) -> None:
        """A statement other than BEGIN, COMMIT and the like has succeeded."""
        is_quick = seconds < _QUICK_SECONDS
        if not statement.reads:
            sql = hash(statement.sql)
            if not (is_quick and statement.changes_rows and sql in self._writes):
                self.forget()
            _keep_recent(self._writes, sql, None)
        key = _key(statement.sql, values)
        if is_quick and (statement.reads or statement.changes_rows):
            _keep_recent(self._runs, key, (clock.monotonic(), self._rows_changed))
        else:
            self._runs.pop(key, None)
        self._rows_changed += rows_changed

    def forget(self) -> None:
        """The data, the schema or the settings may be different now."""
        self._runs.clear()

    def add_batch(self, batch: BulkWork, seconds_per_request: float) -> None:
        """A batch has succeeded."""
        self.forget()
        self._batch = batch if seconds_per_request < _QUICK_SECONDS else None

    def has(self, sql: str, values: Sequence[object]) -> bool:
        """Whether this statement, with these values, has a quick run that still counts as evidence."""
        run = self._runs.get(_key(sql, values))
        if run is None:
            return False
        ended, rows_changed = run
        return (
            clock.monotonic() - ended < _RECENT_SECONDS and self._rows_changed - rows_changed <= _MAX_ROWS_CHANGED_SINCE
        )

    def has_batch_before(self, batch: BulkWork) -> bool:
        """Whether the last batch was quick, and did the same as this one with other rows."""
        return self._batch is not None and batch.continues(self._batch)


def _keep_recent[T](recent: dict[int, T], key: int, value: T) -> None:
    recent.pop(key, None)
    recent[key] = value
    if len(recent) > _MAX_RECENT_STATEMENTS:
        del recent[next(iter(recent))]


def _key(sql: str, values: Sequence[object]) -> int:
    """A hash, so that large values are not kept. Python gives -1 and -2 the same hash, which does no harm here."""
    try:
        return hash((sql, *values))
    except TypeError:  # a bytearray
        return hash((sql, repr(values)))


class _Changes:
    """The writes of the open transaction, whose effects the next leader does not have.

    An estimate of a statement's work (see bound/) must add them to what that leader has.

    statements   the SQL of each, with how often it has run
    is_complete  false once there are too many to keep. Later changes of rows are then left out, but other writes,
                 such as changes of the schema, are still recorded
    """

    def __init__(self) -> None:
        self.statements: list[tuple[str, int]] = []
        self.is_complete = True
        self._characters = 0
        self._inserts: dict[str, int] = {}  # for each INSERT without SELECT, its index in `statements`

    def add(self, statement: Statement, parts: Sequence[tuple[str, int]]) -> None:
        """Record a write. `parts` has the SQL that was sent for the statement, and how often each text has run.

        The runs of an INSERT without SELECT are added up in one item, if its SQL was sent unchanged.
        """
        if not self.is_complete and statement.changes_rows:
            return
        for sql, times in parts:
            place = self._inserts.get(sql)
            if place is not None:
                self.statements[place] = sql, self.statements[place][1] + times
                continue
            if sql is statement.sql and statement.verb == "INSERT" and not statement.mentions("select"):
                self._inserts[sql] = len(self.statements)
            self.statements.append((sql, times))
            self._characters += len(sql)
        if len(self.statements) > _MAX_KEPT_STATEMENTS or self._characters > _MAX_KEPT_CHARACTERS:
            self.is_complete = False


@dataclass
class Suspect:
    """The statements that may have hung `node`: those that it had when it stopped answering, except known quick ones.

    parts       the SQL of the statement, or of each one in a batch, with how often it was to run
    params      the values of a single statement
    sent_along  the queries that were sent in advance; the node may have come to any of them
    changes     the earlier writes of its transaction
    objection   why it is not retried, and what to do; "" if it cannot be the cause, and None until that is known
    """

    node: str
    parts: Sequence[tuple[str, int]]
    params: Sequence[Value]
    sent_along: Sequence[str]
    changes: _Changes
    objection: str | None = None


class RetryRule:
    """Decides for one session whether a failed statement may be sent again. `suspect` is the latest one in question.

    `had_changes` always says whether the transaction of a statement had changes before it.
    """

    def __init__(self, link: Link, unsafe: bool) -> None:
        self.suspect: Suspect | None = None
        self._link = link
        self._unsafe = unsafe
        self._quick = _QuickRuns()
        self._changes = _Changes()
        self._has_changes = False  # whether the transaction had changes after the last successful statement

    def succeeded(self, statement: Statement, params: Params | BulkWork, had_changes: bool, has_changes: bool) -> None:
        """Record the writes of the open transaction, which an estimate of later statements must take into account.

        `has_changes` is whether the transaction has changes after this statement.
        """
        self._note_lost_changes(had_changes)
        if had_changes and statement.control in (ROLLBACK, ROLLBACK_TO):
            self._quick.forget()
        self._has_changes = has_changes
        if has_changes and not (statement.reads or statement.control):
            if not had_changes:
                self._changes = _Changes()
            self._changes.add(statement, _parts(statement, params))

    def _note_lost_changes(self, had_changes: bool) -> None:
        """Notice that a transaction's changes are gone, as after an error or a lost connection.

        Statements that were quick with its changes may be slow without them, so `_quick` forgets them.
        """
        if self._has_changes and not had_changes:
            self._quick.forget()

    def finished(self, statement: Statement, params: Params | BulkWork, seconds: float, rows_changed: int) -> None:
        """The statement has succeeded, and all its rows have arrived."""
        if isinstance(params, BulkWork):
            self._quick.add_batch(params, seconds / params.requests)
        elif not statement.control:
            values = params if isinstance(params, (list, tuple)) else [object()]  # encoded ones cannot be compared
            self._quick.add(statement, values, seconds, rows_changed)

    def failed(
        self,
        error: DatabaseError,
        connection: Connection,
        statement: Statement,
        params: Params | BulkWork,
        had_changes: bool,
    ) -> None:
        """The statement has failed on this connection. Make it the suspect if it may have stopped the node.

        Routine requests are our own, and are not known to crash any node.
        """
        was_routine = error.contact in (Contact.CLOSED_IN_ROUTINE, Contact.NODE_GONE_IN_ROUTINE)
        if statement.control or was_routine or not connection.closed:
            return
        self._note_lost_changes(had_changes)
        values = params if isinstance(params, (list, tuple)) else ()
        changes = self._changes if had_changes else _Changes()
        suspect = Suspect(connection.address, parts=(), params=values, sent_along=(), changes=changes)
        if error.may_have_crashed and self._unsafe:
            why = "The statement was sent without the checks for what crashes a node"
            suspect.objection = _objection(suspect.node, why)
            self.suspect = suspect
        elif _may_have_been_running(error, connection, statement):
            if not self._was_quick(statement, params):
                suspect.parts = _parts(statement, params)
            suspect.sent_along = [sql for sql in connection.queries_ahead if not self._quick.has(sql, ())]
            if suspect.parts or suspect.sent_along:
                self.suspect = suspect

    def _was_quick(self, statement: Statement, params: Params | BulkWork) -> bool:
        if isinstance(params, BulkWork):
            return self._quick.has_batch_before(params)
        return isinstance(params, (list, tuple)) and self._quick.has(statement.sql, params)

    def objection(self) -> str:
        """The advice if the suspect must not be sent again; "" if it may. Raises NoLeader."""
        suspect = self.suspect
        if suspect is None:
            return ""
        if suspect.objection is None:
            reason = _why_long(self._link, suspect)
            is_cleared = not reason or self._answers_again(suspect.node)
            why = f"The statement {reason} (a worst-case estimate)"
            suspect.objection = "" if is_cleared else _objection(suspect.node, why)
            _log.info("the statement %s have stopped %s", "cannot" if is_cleared else "may", suspect.node)
        return suspect.objection

    def check_next(self, statement: Statement, had_changes: bool) -> None:
        """Refuse a statement that may run for long, while the node that the suspect may have hung is still missing.

        This is for a script that goes on after errors, and may have the same mistake in many lines. Raises Refused,
        NoLeader.
        """
        suspect = self.suspect
        if suspect is None or statement.control or not self.objection():
            return
        changes = self._changes if had_changes else _Changes()
        upcoming = Suspect(suspect.node, parts=[(statement.sql, 1)], params=(), sent_along=(), changes=changes)
        reason = _why_long(self._link, upcoming)
        if not reason:
            return
        if self._answers_again(suspect.node):
            self.suspect = None
            return
        raise Refused(
            f"an earlier statement may have stopped {suspect.node}, and this statement could stop the next leader, "
            f"because it {reason}",
            advice=f"This statement was not sent. Check its SQL, and run it when {suspect.node} answers again.",
            statement=statement.sql,
        )

    def _answers_again(self, node: str) -> bool:
        """Whether the node is done with the statement.

        An answer shows that, except from a leader on 1.18.3 or later, which also answers while it runs a statement.
        """
        try:
            with self._link.network.connect(node, _ANSWER_SECONDS) as connection:
                leads = connection.leader().address == node
        except DatabaseError:
            return False
        return not (leads and self._link.kind.may(WAITS_FOR_STATEMENTS))


class Attempts:
    """The attempts of one piece of work, such as a transaction. Make it before the first one.

    `is_short`: the caller knows that none of its statements runs for long.
    """

    def __init__(self, rule: RetryRule, most: int = _MAX_ATTEMPTS, is_short: bool = False) -> None:
        self._rule = rule
        self._most = most
        self._is_short = is_short
        self._earlier = rule.suspect  # a suspect from before this work, which does not count against it
        self._failures = self._deaths = 0  # all failed attempts, and those that got no answer from the node

    def failed(self, error: Error) -> None:
        """An attempt has failed. Returns when the next one may begin, and otherwise raises the error."""
        if error.outcome is not Outcome.NOT_APPLIED:
            raise error
        self._failures += 1
        if error.code is None:  # the node did not answer
            self._deaths += 1
        if self._failures == self._most or self._deaths == _MAX_LOST_CONNECTIONS:
            raise error
        self.check(error)
        clock.sleep(0.02 * self._failures)
        _log.info("the work was not applied (%s), and is run again", error.for_log)

    def check(self, error: Error) -> None:
        """Raise the error, with the reason in its advice, if the work may have stopped a node. Raises NoLeader."""
        if objection := self.objection():
            raise error.amended(advice=objection, caution=objection) from None

    def objection(self) -> str:
        """As RetryRule.objection, for the statements of this work."""
        if self._is_short or self._rule.suspect is self._earlier:
            return ""
        return self._rule.objection()


def _objection(node: str, why: str) -> str:
    """Why a statement was not retried, and what to do."""
    return (
        f"The statement was not retried, because it may have stopped {node}, and could stop the next leader, too. "
        f"{why}.\nBefore you try again, check any SQL that you have written, and any trigger or foreign key that the "
        f"statement sets off. If {node} does not come back, kill its process and start it again."
    )


def _parts(statement: Statement, params: Params | BulkWork) -> Sequence[tuple[str, int]]:
    return params.parts(statement) if isinstance(params, BulkWork) else [(statement.sql, 1)]


def _may_have_been_running(error: DatabaseError, connection: Connection, statement: Statement) -> bool:
    """Whether the node may have been kept busy by what it was sent.

    Even if the statement itself was NotSent, the node may have been running the user's SQL, in two cases. Before a
    DELETE, a query of our own (`query_sql`) may evaluate its WHERE clause, to look for cascades (see cascades.py). And
    later queries of a script may have been sent in advance (`queries_ahead`); a retry would go on to them.

    A node that went away counts only if it had been silent for _QUICK_SECONDS.
    """
    if isinstance(error, ConnectionDropped) or connection.was_unacknowledged:
        return False
    if isinstance(error, NotSent):
        if statement.verb == "DELETE":
            return bool(connection.query_sql)
        return statement.reads and bool(connection.queries_ahead)
    if error.may_have_crashed:  # it ran out of memory, or somebody has killed it for being stuck
        return clock.monotonic() - max(connection.last_used, connection.last_sent) >= _QUICK_SECONDS
    return isinstance(error, (NoAnswer, TimedOut))


@contextmanager
def _next_leader(lost: Link) -> Iterator[Query]:
    """Runs queries on a connection of its own, so that neither the session nor its user notices them."""
    link = Link(lost.cluster, lost.database, lost.limits, lost.network, Listener(), lost.cluster.same_cluster_only)
    link.members, link.before = lost.members, lost.before
    link.settings = dict(lost.settings)  # some change the plan, or what a write sets off

    def query(sql: str, params: Sequence[Value]) -> Page:
        return link.get().query(sql, params).fetchall()

    try:
        yield query
    finally:
        link.drop("the bound is known", quietly=True)


def _why_long(link: Link, suspect: Suspect) -> str:
    """Why the suspect may run for long, as estimated on the next leader; "" if it cannot. Raises NoLeader."""
    try:
        with _next_leader(link) as query:
            work = Work(query, suspect.changes.statements, suspect.changes.is_complete)
            if reason := work.why_long(suspect.parts, suspect.params):
                return reason
            for sql in dict.fromkeys(suspect.sent_along):
                if reason := work.why_long([(sql, 1)]):
                    return f"was sent together with a later query, which {reason}"
    except NoLeader:
        raise
    except DatabaseError as error:
        return f"may run for a long time, since dqshell could not estimate its work ({error.message})"
    return ""
