"""Decide whether work whose node has failed may be retried on the next leader. Every retry is checked here.

outcome.py makes sure that nothing is applied twice. This module makes sure that a statement which may have hung its
node, such as a join of two huge tables, is never sent to the next leader. A cluster of three does not survive the loss
of a second node. The statement that a node had when it fell silent is called the "suspect".

A statement may be retried without further checks if

    - the node has answered it, even with an error, or answers again;
    - the node has closed the connection at once, or its machine has never acknowledged the request;
    - the same statement, or the batch before it, has just finished quickly (see evidence.py).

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

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeVar

from ...errors import DatabaseError, Error, NoLeader, Outcome, Refused, TimedOut
from ...errors.classes import ConnectionDropped, NoAnswer, NotSent
from ...errors.facts import Contact
from ...sqltext.statement import ROLLBACK, ROLLBACK_TO, Statement
from ...system import clock
from ...wire.rows import Page
from ...wire.values import Params, Value
from ..node.connection import Connection
from ..quirks.releases import WAITS_FOR_STATEMENTS
from ..routing.link import Link
from ..routing.network import Listener
from .bulk_work import BulkWork
from .evidence import QUICK_SECONDS, Changes, QuickRuns

if TYPE_CHECKING:
    from ...sqltext.schema import Query

_log = logging.getLogger(__name__)

_T = TypeVar("_T")

_ANSWER_SECONDS = 1.0  # for a node to show that it answers again

_MAX_ATTEMPTS = 6  # for one piece of work, if the leadership keeps moving
_MAX_LOST_CONNECTIONS = 2  # connections that may die during it; the second is no coincidence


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
    changes: Changes
    objection: str | None = None


class RetryRule:
    """Decides for one session whether a failed statement may be sent again. `suspect` is the latest one in question.

    `had_changes` always says whether the transaction of a statement had changes before it.
    """

    def __init__(self, link: Link, unsafe: bool) -> None:
        self.suspect: Suspect | None = None
        self._link = link
        self._unsafe = unsafe
        self._quick = QuickRuns()
        self._changes = Changes()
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
                self._changes = Changes()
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
        changes = self._changes if had_changes else Changes()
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
        changes = self._changes if had_changes else Changes()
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

    def repeat(self, attempt: Callable[[], _T], after: type[Error]) -> _T:
        """Call `attempt`, and again after each error of this class that has applied nothing, while that is safe."""
        while True:
            try:
                return attempt()
            except after as error:
                if error.outcome is not Outcome.NOT_APPLIED:
                    raise
                self.failed(error)
                _log.info("the work was not applied (%s), and is run again", error.for_log)

    def failed(self, error: Error) -> None:
        """An attempt was certainly not applied. Returns when the next one may begin, and otherwise raises the error."""
        self._failures += 1
        if error.code is None:  # the node did not answer
            self._deaths += 1
        if self._failures == self._most or self._deaths == _MAX_LOST_CONNECTIONS:
            raise error
        self.check(error)
        clock.sleep(0.02 * self._failures)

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

    A node that went away counts only if it had been silent for QUICK_SECONDS.
    """
    if isinstance(error, ConnectionDropped) or connection.was_unacknowledged:
        return False
    if isinstance(error, NotSent):
        if statement.verb == "DELETE":
            return bool(connection.query_sql)
        return statement.reads and bool(connection.queries_ahead)
    if error.may_have_crashed:  # it ran out of memory, or somebody has killed it for being stuck
        return clock.monotonic() - max(connection.last_used, connection.last_sent) >= QUICK_SECONDS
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
    from ..bound.verdict import Verdicts  # only a failure needs it

    try:
        with _next_leader(link) as query:
            verdicts = Verdicts(query, suspect.changes.statements, suspect.changes.is_complete)
            if reason := verdicts.why_long(suspect.parts, suspect.params):
                return reason
            for sql in dict.fromkeys(suspect.sent_along):
                if reason := verdicts.why_long([(sql, 1)]):
                    return f"was sent together with a later query, which {reason}"
    except NoLeader:
        raise
    except DatabaseError as error:
        return f"may run for a long time, since dqshell could not estimate its work ({error.message})"
    return ""
