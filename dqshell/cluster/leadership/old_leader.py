"""Protect the node that hands over from the writes of its clients.

What happens to a leader that hands over during a write depends on its release of dqlite:

    up to 1.18.1  it rolls the write back
    1.18.2        it crashes later, or mixes up pages (releases.KEEPS_TRANSACTIONS and MIXES_PAGES)
    from 1.18.3   it may keep the write, although the cluster does not have it (releases.KEEPS_LOST_COMMITS)

So from 1.18.2 on, the leadership moves only while we hold the write locks of the cluster's databases. If we cannot get
them, the handover is "withheld": it is not requested. With --unsafe, a handover that is not optional goes ahead, and
the node is marked for a restart first. A leader that is marked already hands over without the locks, because a new
connection to a database may crash it (releases.DIES_OF_READERS).

transfer_request.py sends the request itself, so that the locks end at the right moment.
"""

from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from typing import NamedTuple

from ...driver import Listener, Network
from ...driver.node.open_reads import is_discarding
from ...driver.quirks.releases import WAITS_FOR_STATEMENTS, Releases, is_harmed_by_transfers, needs_lock_for_handover
from ...driver.quirks.restart_marker import RestartMark, how_to_mend, set_mark
from ...errors.classes import DatabaseError, NotLeader, Refused, Unavailable
from ...shell_command import shell_command, writer
from ...wording import listed
from ..planning.known_databases import about_unprotected, databases_to_lock, listed_or_known
from ..planning.policy import Policy
from ..status.cluster_view import View
from ..status.target import Target
from .write_locks import WriteLocks

_BRIEF_WAIT_SECONDS = 5.0  # for the locks, if the handover goes ahead without them


class TransferWithheld(Refused):
    """A transfer was not requested, because it might have damaged the leader."""


class Hindrance(NamedTuple):
    """Why a handover cannot be protected, as words that follow "because", and what would allow it.

    It `is_lasting` if it belongs to the application's ordinary work. A handover that is not optional then goes ahead.
    """

    reason: str
    remedy: str
    is_lasting: bool = False

    def refusal(self, leader: str, is_optional: bool) -> TransferWithheld:
        advice = self.remedy
        if not is_optional:
            way = "add --unsafe"
            if "unsafe" not in writer().choices.options:
                way = f"run `{shell_command('dqshell', 'transfer', '--unsafe')}`"
            advice += f"\nTo hand over anyway, {way}. You must then restart {leader}."
        elif writer().choices.options.get("unsafe"):
            advice += " --unsafe does not apply to the elections of a check."
        return TransferWithheld(
            f"dqshell does not move the leadership, because {self.reason}. A handover during a write can damage the "
            f"data on {leader}",
            advice=advice,
        )


OWN_TRANSACTION = Hindrance("your own transaction holds the write lock", "End it with COMMIT or ROLLBACK first.")


@dataclass(frozen=True)
class Protection:
    """How a leader is protected during its handover.

    locks    those that we hold; None if the release needs none, or the leader is marked for a restart
    warning  what the user must be told after the request, if the leader had to be marked for a restart; or ""
    """

    release: Releases
    network: Network
    locks: WriteLocks | None = None
    warning: str = ""


def no_database(policy: Policy) -> Hindrance:
    """A configured database may be missed while a member is down, unless a command names it (see `has_database`)."""
    choices, name = writer().choices, policy.database
    reason = "it knows no database whose write lock it could take"
    if name:
        reason = f"it has not found the database {name!r}, whose write lock it needs"
    if choices.command == "sql":  # a dot-command
        remedy = "Open your application's database first, with `.use DATABASE`."
    elif "database" in choices.options:
        remedy = "Name your application's database with --database. A database that is still empty does not count."
    elif name:
        remedy = (
            f"If that name is right, let dqshell look for it with `{shell_command('dqshell', 'health', '--', name)}`."
        )
    else:
        remedy = "Name your application's database in the variable DQSHELL_DATABASE."
    return Hindrance(reason, remedy)


@contextmanager
def protecting(
    view: View, release: Releases, target: Target, listener: Listener, policy: Policy, is_optional: bool
) -> Iterator[Protection]:
    """Enter when the leader of `view`, which runs `release`, may hand over.

    Raises TransferWithheld, and DatabaseError if the leader has gone, or leads no longer.
    """
    leader, network = view.leader, target.network
    assert leader is not None
    if is_optional and release.may(WAITS_FOR_STATEMENTS) and is_discarding():
        raise TransferWithheld(
            "dqshell does not move the leadership, because the query that you interrupted is still running, and "
            f"{leader.address} might stop answering",
            advice="Try again when the query has ended.",
        )
    if leader.restart_reason:
        if is_optional and is_harmed_by_transfers(release):
            marked = Hindrance(f"{leader.address} is marked for a restart", "Restart that node first.")
            raise marked.refusal(leader.address, is_optional)
        yield Protection(release, network)
        return
    if not needs_lock_for_handover(release):
        with _between_writes(view, network, listener, policy):
            yield Protection(release, network)
        return

    is_unsafe = policy.unsafe and not is_optional
    if line := about_unprotected(view, network, policy):  # unless the plan has said so
        listener.notice(line)
    databases = databases_to_lock(view, network, policy)
    with closing(WriteLocks(leader.address, databases or (), network)) as locks:
        hindrance: Hindrance | None
        if databases is None:
            hindrance = no_database(policy)
        elif leader.address == policy.own_writer:
            hindrance = OWN_TRANSACTION
        else:
            take = _take_one if is_harmed_by_transfers(release) else _take
            hindrance = take(locks, _BRIEF_WAIT_SECONDS if is_unsafe else target.patience, listener)
        if hindrance is not None and (is_optional or not (is_unsafe or hindrance.is_lasting)):
            raise hindrance.refusal(leader.address, is_optional)
        warning = "" if hindrance is None else _mark(leader.address, release, hindrance, network)
        yield Protection(release, network, locks, warning)


def _take_one(locks: WriteLocks, seconds: float, listener: Listener) -> Hindrance | None:
    """As `_take`, but then keep only the lock of the database that gets writes, as dqlite 1.18.2 demands."""
    in_use = locks.in_use() if len(locks.databases) > 1 else []
    hindrance = _take(locks, seconds, listener)
    locks.release(but=next(iter([*in_use, *locks.databases]), ""))
    if hindrance is None and len(in_use) > 1:
        return Hindrance(
            f"the databases {listed([repr(one) for one in in_use])} get writes at the same time, and on dqlite 1.18.2 "
            "only one can be locked",
            "Try again when only one database gets writes.",
            is_lasting=True,
        )
    return hindrance


def _take(locks: WriteLocks, seconds: float, listener: Listener) -> Hindrance | None:
    """Take the locks, or say why that has failed. Raises NotLeader, Unavailable."""
    listener.waiting(f"waiting up to {seconds:g} s for running writes to end")
    try:
        lacking = locks.take(seconds)
    except NotLeader, Unavailable:
        raise
    except DatabaseError as error:
        locks.close()
        return Hindrance(f"its request for the write lock has failed ({error.reason})", "Try again.")
    finally:
        listener.waiting("")
    if not lacking:
        return None
    return Hindrance(
        f"other clients have held the write lock of {lacking!r} for {seconds:g} s",
        "Try again when their transaction has ended, or give a longer --wait.",
    )


def _mark(leader: str, release: Releases, hindrance: Hindrance, network: Network) -> str:
    """Mark the leader for a restart, and return the warning about that. Raises DatabaseError.

    That must happen before the handover. Afterwards, the node may answer nothing until its statements have ended.
    """
    mark, cure = RestartMark.LOST_COMMIT, how_to_mend(leader)
    if is_harmed_by_transfers(release):
        mark = RestartMark.CUT_RESULT
        cure = f"Restart {leader} now. On dqlite 1.18.2, such a node may crash when an open transaction ends"
    with network.connect(leader) as connection:
        set_mark(connection, mark)
    return (
        f"a write may have been running during the handover, and may have damaged the data on {leader}. dqshell could "
        f"not prevent that, because {hindrance.reason}. {cure}"
    )


@contextmanager
def _between_writes(view: View, network: Network, listener: Listener, policy: Policy) -> Iterator[None]:
    """On the older releases, give running writes some seconds to end, so that they are not rolled back. Never fails."""
    assert view.leader is not None
    leader = view.leader.address
    databases = [] if leader == policy.own_writer else listed_or_known(view, network, policy)
    with closing(WriteLocks(leader, databases, network)) as locks:
        with suppress(DatabaseError):
            if lacking := locks.take(_BRIEF_WAIT_SECONDS):
                listener.notice(
                    f"a client's write transaction in {lacking!r} is still open after {_BRIEF_WAIT_SECONDS:g} s. "
                    "dqshell moves the leadership anyway, which may roll that transaction back"
                )
        yield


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
