"""Show with a test write that a database accepts writes.

All nodes may answer while nothing can be committed: a disk may be full, or a transaction may hold the write lock. The
test write needs a quorum like any other, but changes no data:

    PRAGMA user_version;       -- gives 7, say
    PRAGMA user_version = 7;

`prove_write` is for `health --write`, and describes a failure with advice.
"""

from ...driver import Listener, Session
from ...driver.quirks.releases import (
    KEEPS_TRANSACTIONS,
    KINDS,
    WAITS_FOR_STATEMENTS,
    Releases,
    identify,
    needs_lock_for_handover,
)
from ...driver.quirks.write_lock import despite_lock
from ...driver.routing.advice.absent import run_health_on
from ...driver.routing.cluster_cache import Databases
from ...driver.routing.database_names import which_databases
from ...errors import Busy, DatabaseError, NoLeader, OutcomeUnknown, Refused
from ...shell_command import shell_command
from ...system import clock
from ...system.module_log import ModuleLog
from ..planning.known_databases import is_there
from ..planning.policy import Policy
from ..status.absences import about_lone_first_node
from ..status.cluster_view import View
from ..status.target import Target

_log = ModuleLog(__name__)


def prove_write(
    database: str, view: View, target: Target, listener: Listener, readonly: bool, known: Databases
) -> tuple[float, str]:
    """Write something that changes nothing. Returns the milliseconds it took, and the problem, or "".

    Setting `PRAGMA user_version` to its present value is written like any change, so a majority of the voters must
    confirm it. It creates nothing, so an interrupt leaves nothing behind.

    `known` has the names of the databases that are known to exist. Raises Refused if the database does not exist, or if
    the session is `readonly`.

    If `view` has no leader, and a typed --wait is used up or 0, no write is tried. The exception is a `readonly` call,
    which goes on so that it raises Refused, as it would with a leader.
    """
    if view.leader is None and (target.is_patient or not target.wait) and not readonly:
        return 0.0, f"no write to {database!r} was tried: there is no leader"
    leader = view.leader.address if view.leader else target.addresses[0]
    begun = clock.monotonic()
    release = KINDS[0]  # the oldest releases, until the leader is identified
    problem = ""
    try:
        with target.network.connect(leader) as connection:
            release = identify(connection)
        if view.leader and not is_there(database, view, target.network, Policy(databases=known)):
            others = which_databases(known.names(view.leader.members), database)
            advice = f"On the leader {leader}, the database is missing or empty. {others}"
            if caveat := next(about_lone_first_node(view), None):
                advice = f"The database may exist only on other nodes. {caveat}"
            raise Refused(f"there is no database {database!r}", advice=advice)
        to_check = None if view.leader else known  # the session checks the name when it has found a leader
        with target.session(database, listener, readonly=readonly, create=False, databases=to_check) as session:
            begun = clock.monotonic()
            _write_nothing(session, target)
        _log.info("the test write to %r has succeeded", database)
    except Busy:
        _log.info("the test write to %r has failed: the database is locked", database)
        problem = _about_the_lock(database, clock.monotonic() - begun, leader, release, view)
    except NoLeader as error:
        _log.info("no test write to %r was tried: there is no leader", database)
        problem = f"no write to {database!r} was tried: {error.message}"
    except DatabaseError as error:
        _log.info("the test write to %r has failed: %s, code %s", database, type(error).__name__, error.code)
        problem = f"a write to {database!r} failed: {error.message}"
        if isinstance(error, OutcomeUnknown):  # but its outcome does not matter
            problem = (
                f"a write to {database!r} failed: {'; '.join([error.reason, *error.details])}. This was dqshell's test "
                "write, which changes no data. Other writes may fail, too, so check the voters and their disks"
            )
    return (clock.monotonic() - begun) * 1000, problem


def _write_nothing(session: Session, target: Target) -> None:
    session.limits.statement = target.patience  # a leader with a full disk may never answer
    with session.atomic(write=True):
        [(version,)] = session.run("PRAGMA user_version").fetchall()
        session.run(f"PRAGMA user_version = {version!r}")


def _about_the_lock(database: str, seconds: float, leader: str, release: Releases, view: View) -> str:
    problem = f"a transaction has blocked all writes to {database!r} for {seconds:.0f} s"
    if len(view.voters) == 1:
        return f"{problem}. End the transaction in the program that began it. If that program is gone, restart {leader}"
    followers = [node.address for node in view.voters if node.is_online and node.address != leader]
    if len(followers) >= view.quorum or not followers:  # one of them can be spared, or there is none to check
        return problem + _how_to_end_it(leader, release, may_restart=True)
    # Each of the followers is needed for a commit, and a restart of the leader would stop the cluster.
    return (
        f"{problem}. Either a client keeps the transaction open, or its commit waits for a voter that cannot store "
        f"it. First {run_health_on(followers)}, and fix any problem that it reports. Go on with the following only "
        f"if it reports none{_how_to_end_it(leader, release, may_restart=False)}"
    )


def _how_to_end_it(leader: str, release: Releases, may_restart: bool) -> str:
    """The advice to append to the problem. It begins with a full stop, and does not end with one.

    `may_restart` is False if a restart of the leader would stop the cluster. KEEPS_TRANSACTIONS is dqlite 1.18.2, where
    a former leader keeps its transactions open.
    """
    if release.may(KEEPS_TRANSACTIONS):
        when = "" if may_restart else " once the cluster tolerates a failure"
        return (
            ". The transaction may also hide committed rows. End it in the program that began it, or restart "
            f"{leader}{when}. Do not transfer the leadership, because that may crash {leader}, which runs dqlite "
            "1.18.2"
        )
    # With --away-from, the command is harmless if it is run a second time.
    transfer = shell_command("dqshell", "transfer", *despite_lock(release), "--away-from", leader)
    lead = "End"
    if release.may(WAITS_FOR_STATEMENTS):
        lead = (
            "If a client may be running a long statement, wait, and repeat this check. Do not move the leadership "
            f"meanwhile, because {leader} would stop answering. If no statement is running, end"
        )
    advice = (
        f". {lead} the transaction in the program that began it. If you cannot, transfer the leadership, which "
        f"rolls the transaction back: `{transfer}`"
    )
    if needs_lock_for_handover(release):
        when = "" if may_restart else "once the cluster tolerates a failure, and "
        advice += f". Then restart {leader} {when}before it leads again"
    return advice
