"""Check whether a transfer could crash or block the present leader, and report that node's state afterwards.

handover.py enters `preparing` before each transfer of the leadership, and gets a HandoverRisk. If there is a risk, a
transfer that is only optional, as in a quorum check, is "withheld": it is not requested. Any other one goes ahead.
What happens to a leader that hands over while clients use it depends on its release of dqlite:

    up to 1.18.1  it rolls back what is open
    1.18.2        it crashes later if a write transaction is open, and mixes up pages if a write arrives meanwhile
                  (releases.KEEPS_TRANSACTIONS and MIXES_PAGES). Neither can happen while we hold the write lock
    from 1.18.3   it answers nothing until its running statements have ended (releases.WAITS_FOR_STATEMENTS)

On 1.18.2, our lock is a write transaction, too, so it must end at the right moment. If we release it before we request
the transfer, a waiting writer gets it. If we release it after the answer, the next leader may have committed already.
So we make the node release it: the connection with the lock asks for the transfer, and sends along a request that makes
the node close that connection (`_HangUp`). Only one connection can do that, so no other database may be getting writes.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

from ...driver import Connection, Listener, Network
from ...driver.node.cut_results import is_discarding
from ...driver.node.restart_marker import RestartMark, set_mark
from ...driver.quirks.releases import WAITS_FOR_STATEMENTS, Releases, is_harmed_by_transfers
from ...errors.classes import DatabaseError, NotLeader, Refused
from ...system.deadline import Deadline
from ...wire import messages
from ...wording import listed
from ..planning.known_databases import all_known_databases
from ..planning.policy import Policy
from ..status.node import View
from .transfer_guards import (
    QUIET_DATABASE_SECONDS,
    WRITERS_WAIT_SECONDS,
    LockAttempt,
    ask_for_lock,
    between_writes,
    data_version,
    databases_to_await,
    must_not_lead_again,
)

_AFTER_TRANSACTION = "To allow the check, run the command again when the transaction has ended."
_AFTER_QUERY = "To allow the check, run the command again when the query has ended."
_QUERY_RUNS = "the query that you interrupted is still running"
_NO_DATABASE = "dqshell does not know the name of your database"


class TransferWithheld(Refused):
    """An optional transfer was not requested, because it might harm the leader."""

    def __init__(self, reason: str, *, advice: str | None = None, against_check: str = "") -> None:
        super().__init__(reason, advice=advice)
        self.against_check = against_check  # the reason in other words, for a transfer that is part of a quorum check


class _HangUp(messages.Open):
    """OPEN with a name that has no end. A node closes the connection if it cannot decode a request (conn.c)."""

    def encode_fields(self) -> bytes:
        return b"unending"


@dataclass(frozen=True)
class HandoverRisk:
    """The state in which a leader would hand over.

    risk             the circumstance that makes the handover dangerous; "" if nothing is known
    harm             what the handover could then do to the leader, as words that follow "could"
    remedy           what would end the risk, as advice
    has_transaction  another client's write transaction would stay open on the leader
    lock             on 1.18.2, the connection that holds the write lock
    unfinished       the databases whose open write transactions the handover would roll back
    """

    risk: str = ""
    harm: str = ""
    remedy: str = ""
    has_transaction: bool = False
    lock: Connection | None = None
    unfinished: Sequence[str] = ()

    @property
    def against_check(self) -> str:
        """Why no quorum check is made, as words that follow "because"."""
        return f"{self.risk}. The check moves the leadership, which in this situation could {self.harm}"

    def withheld(self) -> TransferWithheld:
        reason = f"{self.risk}. In this situation, a handover could {self.harm}"
        return TransferWithheld(reason, advice=self.remedy, against_check=self.against_check)

    def transfer(self, connection: Connection, server_id: int, timeout: float) -> None:
        """Ask the leader to hand over to `server_id`. If we hold a `lock`, its connection is used instead.

        `foresee` then sends the request and the _HangUp together, and `connection.transfer` only reads the answer. The
        0 beside each request is the version of its layout.
        """
        if self.lock is not None:
            connection = self.lock
            connection.foresee((messages.Transfer(server_id), 0), (_HangUp(""), 0))
        connection.transfer(server_id, timeout)


def without_database(leaders: Sequence[str], view: View, network: Network, policy: Policy) -> HandoverRisk | None:
    """The risk of a handover by one of these `leaders`, if it runs dqlite 1.18.2 and no database is known; else None.

    Such a node needs the protection of our write lock, which we can take only in a known database. Unlike the other
    risks, this one can be told before the transfer begins.
    """
    endangered = next((address for address in leaders if must_not_lead_again(address, network)), None)
    if endangered is None or all_known_databases(view, network, policy):
        return None
    return _no_database(endangered)


@contextmanager
def preparing(view: View, release: Releases, network: Network, policy: Policy) -> Iterator[HandoverRisk]:
    """Wait for the writes on the leader to end, and yield the risk of a handover inside the block. Raises NotLeader.

    `release` is the leader's release of dqlite. `is_discarding()` is true while a query that the user has interrupted
    is still running.

    `blocked` is the name of a database whose write transaction has not ended. From dqlite 1.18.3 on, that counts as a
    risk, because the transaction may be running a long statement. A quorum check is then left out.

    But the transaction may also be idle, and harmless. So it does not count as a risk with `policy.needs_proof`, as in
    `drain --strict`, where leaving out the check would make the command refuse.
    """
    assert view.leader is not None
    leader = view.leader.address
    if is_harmed_by_transfers(release):
        with ExitStack() as connections:
            yield _shut_writers_out(view, network, policy, connections)
        return
    with between_writes(leader, databases_to_await(view, network, policy), network) as writers:
        blocked = next(iter(writers.blocked), "")
        risk = remedy = ""
        if release.may(WAITS_FOR_STATEMENTS) and blocked and not policy.needs_proof:
            risk, remedy = f"a long write transaction is open in {blocked!r}", _AFTER_TRANSACTION
        elif release.may(WAITS_FOR_STATEMENTS) and is_discarding():
            risk, remedy = _QUERY_RUNS, _AFTER_QUERY
        yield HandoverRisk(risk, f"make {leader} stop answering", remedy, unfinished=writers.unfinished)


def _shut_writers_out(view: View, network: Network, policy: Policy, connections: ExitStack) -> HandoverRisk:
    """On 1.18.2, take the write lock for the handover, or say why that is impossible. `connections` keeps it open."""
    assert view.leader is not None
    leader = view.leader.address
    # Do not connect to a marked leader: if it has an old reader, that may crash it (see releases.DIES_OF_READERS).
    if view.leader.restart_reason:
        return HandoverRisk(
            f"{leader} is marked for a restart",
            _harm(leader),
            f"To allow the check, restart {leader} before you take any other node down, and run the command again.",
        )
    if is_discarding():
        return HandoverRisk(_QUERY_RUNS, _harm(leader), _AFTER_QUERY)
    databases = all_known_databases(view, network, policy)
    if not databases:
        return _no_database(leader)
    try:
        opened = {database: connections.enter_context(network.connect(leader)) for database in databases}
        for database, connection in opened.items():
            connection.open(database)
        return _lock_all(leader, opened)
    except DatabaseError as error:
        connections.close()  # release our locks, or they would be open transactions during the handover
        if isinstance(error, NotLeader):
            raise
        return HandoverRisk(
            f"a request for the write lock has failed on {leader} ({error.message})",
            _harm(leader),
            f"To allow the check, fix the cause of the error on {leader}.",
        )


def _lock_all(leader: str, opened: dict[str, Connection]) -> HandoverRisk:
    """Wait for the writers of each database, and keep only one lock. Raises DatabaseError.

    A database is `in_use` if its `data_version` changes while we pause, which means that somebody has committed. The
    lock of the first such database is kept, or else that of the first database.
    """
    versions = {}
    if len(opened) > 1:
        versions = {database: data_version(connection) for database, connection in opened.items()}
        Deadline(QUIET_DATABASE_SECONDS).pause(QUIET_DATABASE_SECONDS)
    deadline = Deadline(WRITERS_WAIT_SECONDS)
    locked: list[Connection] = []
    for database, connection in opened.items():
        if ask_for_lock(connection, deadline.left) is not LockAttempt.TAKEN:
            _release(locked)
            return HandoverRisk(
                f"a client's write transaction is open in {database!r}",
                _harm(leader),
                _AFTER_TRANSACTION,
                has_transaction=True,
            )
        locked.append(connection)
    in_use = [database for database, version in versions.items() if data_version(opened[database]) != version]
    kept = opened[in_use[0]] if in_use else locked[0]
    _release([connection for connection in locked if connection is not kept])
    if len(in_use) > 1:
        names = listed([repr(database) for database in in_use])
        return HandoverRisk(
            f"the databases {names} get writes at the same time",
            _harm(leader),
            "To allow the check, run the command again when only one database gets writes.",
            lock=kept,
        )
    return HandoverRisk(lock=kept)


def _release(locked: Sequence[Connection]) -> None:
    for connection in locked:
        connection.exec("ROLLBACK")


def _harm(leader: str) -> str:
    return f"make {leader} crash or damage data (a bug of dqlite 1.18.2)"


def _no_database(leader: str) -> HandoverRisk:
    return HandoverRisk(
        _NO_DATABASE,
        _harm(leader),
        "To allow the check, set DQSHELL_DATABASE to the name of your database.",
    )


def report_kept_writes(old: str, handover: HandoverRisk, network: Network, listener: Listener) -> None:
    """Warn if a node on 1.18.2 has handed over at a risk. If it surely keeps a transaction, mark it for a restart."""
    if handover.has_transaction:
        listener.warning(
            f"restart {old} now, because a write transaction stays open on that node after the handover. On dqlite "
            "1.18.2, such a node may crash when the transaction ends. If the node leads again, it omits rows from "
            "results, or damages data"
        )
        try:
            with network.connect(old) as connection:
                set_mark(connection, RestartMark.CUT_RESULT)
        except DatabaseError as error:
            listener.warning(
                f"dqshell could not note on {old} that the node needs a restart, so later commands will not remind "
                f"you: {error.message}"
            )
    elif handover.risk:
        next_time = ". Next time, set DQSHELL_DATABASE to that name" if handover.risk == _NO_DATABASE else ""
        listener.warning(
            f"restart {old} before it leads again, because the handover could {handover.harm}. dqshell could not "
            f"protect the node, because {handover.risk}{next_time}"
        )


def report_silence(old: str, network: Network, listener: Listener) -> None:
    """Warn if a node that has left the request for a transfer unanswered answers nothing else either."""
    try:
        with network.connect(old) as connection:
            connection.leader()
    except DatabaseError:
        listener.warning(
            f"{old} has not answered since it was asked to hand over, so the cluster lacks its vote. The node is "
            "probably busy with a long statement. Wait until the statement ends, or restart the node, which may "
            "need `kill -9`"
        )
