"""Decide whether work that has lost its node may go on with the next leader. Every retry asks here.

outcome.py makes sure that nothing is applied twice. This module makes sure that what may have stopped one node is not
carried to the next, because a cluster of three does not survive the second.

    while it had the statement, the node                the work goes on
    refused it, or was cut off by the network           yes
    fell silent, or stopped it in a change of leader    only if its estimate is small (see cost/estimate.py)
    ended after a silence                               the same
    ended at once                                       see node/crashes.py; never if the guards were off (`unsafe`)

A large load can end a node although each of its statements is harmless. That is not the fault of the load alone, so it
is only held back until the cluster can afford another failure (see large_loads.py).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from time import monotonic
from typing import TYPE_CHECKING

from ...errors import (
    ConnectionDropped,
    DatabaseError,
    Error,
    NoAnswer,
    NoLeader,
    NotSent,
    Refused,
    StoppedByServer,
    TimedOut,
)
from ...sqltext.statement import Statement
from ...system.interrupts import sleep
from ...system.log import Logger
from ...wire.rows import Page
from ...wire.values import Value
from ...wording import listed, millions
from ..node.connection import Connection
from ..routing.link import Link
from ..routing.network import Listener

if TYPE_CHECKING:
    from ...sqltext.schema import Query

_log = Logger(__name__)

_FEW_ROWS = 1_000_000  # a node examines so many before the others miss it
_AT_ONCE = 1.0  # seconds; a node that ends sooner was not worn down by the statement
_LOOK = 1.0  # seconds for a node to show that it answers again

_ATTEMPTS = 6  # for one piece of work, if the leadership keeps moving
_DEATHS = 2  # connections that may die during it; the second is no coincidence

_CANNOT_JUDGE = "its cost cannot be estimated"


@dataclass
class Suspect:
    """A statement that `node` had when it stopped answering.

    sent_along     the queries that were sent in advance; the node may have come to any of them
    after_changes  its transaction had changes, which no other node has
    grounds        why it may be the cause; "" if it cannot be, and None until that is known
    """

    node: str
    statement: Statement
    params: Sequence[Value]
    sent_along: Sequence[str]
    after_changes: bool
    grounds: str | None = None


class RetryRule:
    """Judges the statements of the session that has this `link`. `suspect` is the latest one that needs it."""

    def __init__(self, link: Link, unsafe: bool) -> None:
        self.suspect: Suspect | None = None
        self._link = link
        self._unsafe = unsafe

    def note(
        self,
        error: DatabaseError,
        connection: Connection,
        statement: Statement,
        params: Sequence[Value],
        after_changes: bool,
    ) -> None:
        """The statement has failed on this connection."""
        if statement.control or not connection.closed:
            return
        suspect = Suspect(connection.address, statement, params, connection.queries_ahead, after_changes)
        if error.may_have_crashed and self._unsafe:
            suspect.grounds = "it was sent without the checks for what crashes a node"
            self.suspect = suspect
        elif _may_have_been_running(error, connection, statement):
            self.suspect = suspect

    def objection(self) -> str:
        """The advice if the suspect must not be sent again; "" if it may. Raises NoLeader."""
        suspect = self.suspect
        if suspect is None:
            return ""
        if suspect.grounds is None:
            with _next_leader(self._link) as query:
                suspect.grounds = _why_suspected(suspect, query)
            _log.info("the statement %s have stopped %s", "may" if suspect.grounds else "cannot", suspect.node)
        if not suspect.grounds:
            return ""
        return (
            f"The statement was not retried, because it may have stopped {suspect.node}: {suspect.grounds}. "
            "It could stop the next leader, too, so check it before you run it again. "
            f"If {suspect.node} does not come back, kill its process and start it again."
        )

    def check_next(self, statement: Statement) -> None:
        """For a script that goes on after errors, and may have the same mistake in many lines: refuse another long
        statement while the node of the first one is missing. Raises Refused, NoLeader."""
        suspect = self.suspect
        if suspect is None or not statement.mentions("from") or not self.objection():
            return
        with _next_leader(self._link) as query:
            reason = _why_long(statement, (), query)
        is_repeated = statement.reads and statement.sql == suspect.statement.sql
        if not reason or (reason is _CANNOT_JUDGE and not is_repeated):
            return
        if self._answers(suspect.node):
            self.suspect = None
            return
        raise Refused(
            f"an earlier statement may have stopped {suspect.node}, and this one could stop the next leader: {reason}",
            advice=f"It was not sent. Check it, and run it when {suspect.node} answers again.",
            statement=statement.sql,
        )

    def _answers(self, node: str) -> bool:
        try:
            with self._link.network.connect(node, _LOOK) as connection:
                connection.leader()
        except DatabaseError:
            return False
        return True


class Attempts:
    """The attempts of one piece of work, such as a transaction. Make it before the first one.

    `is_short`: the caller knows that none of its statements runs for long.
    """

    def __init__(self, rule: RetryRule, most: int = _ATTEMPTS, is_short: bool = False) -> None:
        self._rule = rule
        self._most = most
        self._is_short = is_short
        self._earlier = rule.suspect  # it belongs to other work
        self._failures = self._deaths = 0

    def failed(self, error: Error) -> None:
        """An attempt was certainly not applied. Returns when the next one may begin, and otherwise raises the error."""
        self._failures += 1
        if error.code is None:  # the node did not answer
            self._deaths += 1
        if self._failures == self._most or self._deaths == _DEATHS:
            raise error
        self.check(error)
        sleep(0.02 * self._failures)

    def check(self, error: Error) -> None:
        """Raise the error, with the reason in its advice, if the work may have stopped a node. Raises NoLeader."""
        if objection := self.objection():
            raise error.amended(advice=objection) from None

    def objection(self) -> str:
        """As RetryRule.objection, for the statements of this work."""
        if self._is_short or self._rule.suspect is self._earlier:
            return ""
        return self._rule.objection()


def _may_have_been_running(error: DatabaseError, connection: Connection, statement: Statement) -> bool:
    """Whether the node may have been kept busy by what it was sent."""
    if isinstance(error, ConnectionDropped):
        return False
    if isinstance(error, NotSent):
        if statement.verb == "DELETE":  # one of our own queries may have had its condition (see cascades.py)
            return bool(connection.query_sql)
        return statement.reads and bool(connection.queries_ahead)  # a script would go on to them
    if error.may_have_crashed:  # it ran out of memory, or somebody has killed it for being stuck
        return monotonic() - connection.last_used >= _AT_ONCE
    return isinstance(error, (NoAnswer, TimedOut, StoppedByServer))


@contextmanager
def _next_leader(lost: Link) -> Iterator[Query]:
    """Runs queries on a connection of its own, so that neither the session nor its user notices them."""
    link = Link(lost.cluster, lost.database, lost.limits, lost.network, Listener(), lost.cluster.same_cluster_only)
    link.members, link.before = lost.members, lost.before

    def query(sql: str, params: Sequence[Value]) -> Page:
        return link.get().query(sql, params).fetchall()

    try:
        yield query
    finally:
        link.drop("the estimate is done", quietly=True)


def _why_suspected(suspect: Suspect, query: Query) -> str:
    """Why it may have stopped its node; "" if it cannot have. Raises NoLeader."""
    if reason := _why_long(suspect.statement, suspect.params, query, suspect.after_changes):
        return reason
    for sql in dict.fromkeys(suspect.sent_along):
        if reason := _why_long(Statement(sql), (), query):
            return f"a later query was sent along with it, and {reason}"
    return ""


def _why_long(statement: Statement, params: Sequence[Value], query: Query, after_changes: bool = False) -> str:
    """Why the statement may run for long; "" if it cannot. Raises NoLeader."""
    from ..cost.estimate import estimate  # only a failure needs it

    try:
        cost = estimate(query, statement, params)
    except NoLeader:
        raise
    except DatabaseError:
        cost = None
    if cost is None:
        return _CANNOT_JUDGE
    if cost.rows > _FEW_ROWS:
        tables = f" of {listed([repr(name) for name in dict.fromkeys(cost.tables)])}" if cost.tables else ""
        what = "combinations of rows" if len(cost.tables) > 1 else "rows"
        return f"it examines {millions(cost.rows)} {what}{tables}"
    if after_changes and len(cost.tables) > 1:
        return "it combines all rows of tables that its transaction may have filled"
    return ""
