"""Find the application's databases without creating one. On some servers, opening a second one leads to a crash.

Some changes need a database: a transfer of the leadership takes its write lock, and a test write goes into it. But no
request lists the databases of a cluster, and opening a name that does not exist creates it. So a name is used only if:

    a current data directory on this machine has it  see `policy.list_databases`
    an earlier command has found it in this cluster      the names are cached in `policy.databases`
    it is the application's own, such as LXD's           and we are connected through that application
    a node confirms that it exists                       see `has_database`

These functions tell whether one database exists:

    _is_known     says yes only if that is known without asking a node
    has_database  always asks the nodes
    is_there      tries `_is_known`, then `has_database`, and caches a name that the nodes have confirmed
    _is_found     is `is_there` for a database that the user has not asked for, and takes an error for a no

A leader that is marked for a restart is never asked to open a database, because that may crash it (see
releases.DIES_OF_READERS).
"""

from collections.abc import Sequence
from contextlib import suppress

from ...driver import SPARE, Connection, Network
from ...driver.node.crashes import may_ask_another
from ...driver.quirks.refusals import check_database
from ...driver.quirks.releases import CRASHES_ON_DUMP, MIXES_DATABASES, identify
from ...driver.routing.databases import found_by
from ...driver.routing.kept_connections import borrow
from ...driver.routing.member_releases import members_that_may
from ...errors.classes import DatabaseError, EndangersServer, Interrupted, OperationalError, ProgrammingError
from ...shell_command import shell_command
from ...wording import listed
from ..status.cluster_view import View
from .policy import Policy
lazy from ... import applications
lazy from ..status.application_members import tables_of, tables_sql

_MAX_NAMED_DATABASES = 10


def known_databases(view: View, network: Network, policy: Policy) -> list[str]:
    """The databases that may be opened unasked, because they are known to exist. Never fails.

    If the settings name a database, the result is that database, or empty if it is not found. Otherwise the result has
    the databases that this user has used in this cluster, the most recently found first. It is looked up only once,
    and kept in `policy.existing`.
    """
    if policy.existing is None:
        policy.existing = _look_up(view, network, policy)
    return policy.existing


def databases_to_lock(view: View, network: Network, policy: Policy) -> list[str] | None:
    """The databases that may get writes during a handover, the configured one first. Never fails.

    Without a complete list, these are the known databases, others that were found earlier, and the models of Juju. The
    result is then None if the configured database is not found, or if no database is known.
    """
    everything = every_database(view, policy)
    return _without_complete_list(view, network, policy) if everything is None else everything


def every_database(view: View, policy: Policy) -> list[str] | None:
    """All databases of the cluster, the configured one first; None if there is no complete list. Never fails.

    The list is read anew for each view, because databases may be created and deleted while a question waits.
    """
    found = policy.list_databases(view)
    if not found.is_complete:
        return None
    policy.listed = found.names
    return sorted(found.names, key=lambda database: database != policy.database)


def listed_or_known(view: View, network: Network, policy: Policy) -> list[str]:
    """`every_database`, or else `known_databases`."""
    everything = every_database(view, policy)
    return known_databases(view, network, policy) if everything is None else everything


def about_unprotected(view: View, network: Network, policy: Policy) -> str:
    """The line that names the databases which a handover locks, if there may be others; "" if it was told already."""
    if every_database(view, policy) is not None or not (locked := _without_complete_list(view, network, policy)):
        return ""
    if set(locked) == policy.told_locks:
        return ""
    policy.told_locks = set(locked)
    return (
        f"the handover locks only {listed([repr(name) for name in locked], _MAX_NAMED_DATABASES)}; any other databases "
        f"are not protected. `{shell_command('dqshell', 'databases')}` says why"
    )


def _without_complete_list(view: View, network: Network, policy: Policy) -> list[str] | None:
    """The list may have been complete earlier in this command, before this machine's node was drained or stopped."""
    known = [*known_databases(view, network, policy), *policy.listed]
    return found_earlier(view, network, policy, known) if known else None


def found_earlier(view: View, network: Network, policy: Policy, first: Sequence[str] = ()) -> list[str]:
    """The databases `first`, those that exist for certain, and the models that Juju lists in any of them."""
    assert view.leader is not None
    databases = [*first, *_surely_existing(view, network, policy)]
    if not view.leader.restart_reason:
        databases += _models(databases, view.leader.address, network)
    return list(dict.fromkeys(databases))


def _models(databases: Sequence[str], leader: str, network: Network) -> list[str]:
    """The further databases that an application lists in one of these `databases`; empty if they cannot be read."""
    for application in applications.ALL:
        if application.model_tables and application.database in databases:
            with suppress(OperationalError, ProgrammingError), network.connect(leader) as connection:
                connection.open(application.database)
                tables = tables_of(connection.query(tables_sql(application.model_tables)).fetchall())
                if sql := application.models_sql(tables):
                    return [str(database) for _, _, database in connection.query(sql).fetchall()]
    return []


def _look_up(view: View, network: Network, policy: Policy) -> list[str]:
    if not policy.database:
        return _surely_existing(view, network, policy) or _used_while_single_node(view, network, policy)
    return [policy.database] if _is_found(policy.database, view, network, policy) else []


def _used_while_single_node(view: View, network: Network, policy: Policy) -> list[str]:
    """The databases that were used when the first node was alone, if they are still there.

    They must be checked again, because this may be a new cluster whose first node has the same address.
    """
    assert view.leader is not None
    names = [] if policy.databases is None else policy.databases.perhaps_there(view.leader.members)
    return [name for name in names if _is_found(name, view, network, policy)]


def _is_found(database: str, view: View, network: Network, policy: Policy) -> bool:
    try:
        return is_there(database, view, network, policy, is_asked_for=False)
    except Interrupted:
        raise
    except DatabaseError, EndangersServer:
        return False


def _surely_existing(view: View, network: Network, policy: Policy) -> list[str]:
    """List the databases that exist for certain, so that no node need be asked.

    These are the databases that earlier commands have found in this cluster. If we are connected through an
    application's own server, its database is added, because the cluster is then that application's.
    """
    assert view.leader is not None
    names = [] if policy.databases is None else policy.databases.surely_there(view.leader.members)
    application = network.application
    if application is not None and network.transport == application.transport:
        return list(dict.fromkeys([application.database, *names]))
    return names


def needs_copy(database: str, view: View, network: Network, policy: Policy) -> bool:
    """Whether `is_there` may have a node copy the database. Raises DatabaseError."""
    if _is_known(database, view, network, policy):
        return False
    nodes = [node for node in view.nodes if node.is_online and node.role not in (None, SPARE)]
    return any(_tells_without_opening(node.address, network) for node in nodes)


def _is_known(database: str, view: View, network: Network, policy: Policy) -> bool:
    if network.has_database_of_application(database):
        return True
    return database in (policy.existing or ()) or database in _surely_existing(view, network, policy)


def is_there(database: str, view: View, network: Network, policy: Policy, is_asked_for: bool = True) -> bool:
    """As `has_database`, but asks no node about a database that is known already. Raises DatabaseError."""
    assert view.leader is not None
    if _is_known(database, view, network, policy):
        return True
    if not has_database(database, view, network, is_asked_for):
        return False
    if policy.databases is not None:
        policy.databases.add(database, view.leader.members)
    return True


def has_database(database: str, view: View, network: Network, is_asked_for: bool = True) -> bool:
    """Ask the nodes whether the cluster has the database. Raises DatabaseError.

    Up to dqlite 1.18.2, a node answers by copying the database, so the followers are asked first, and the leader last.
    From 1.18.3 on, such a copy may crash a node, and only the leader can tell, by opening the database. That puts a
    missing database into its snapshots, which may crash a member with an older release (MIXES_DATABASES).

    If a member may run an older release, that risk is taken only as a last resort: no follower could tell, and the user
    has asked for work in this database (`is_asked_for`). Otherwise the database is reported as missing.

    `found_by` asks one node, and returns the name of the database that this node would open; "" if it has none.
    """
    check_database(database)
    has_one_denied = False  # whether a follower has answered that it does not have the database
    newest = set()  # the addresses of followers that run 1.18.3 or later
    for node in view.nodes:
        if node.is_leader or not node.is_online or node.role in (None, SPARE):
            continue
        try:
            if _tells_without_opening(node.address, network):
                if found_by(database, node.address, network) == database:
                    return True
                has_one_denied = True
            else:
                newest.add(node.address)
        except DatabaseError as error:
            if isinstance(error, Interrupted) or not may_ask_another(error):
                raise
    leader = view.leader
    if leader is None:
        return False
    # No follower has confirmed the database. The leader is asked, too, unless all of this holds: it would have to open
    # the name, we can do without its answer, and one of the `others` may have the flaw. These are the members that are
    # not yet known to run 1.18.3 or later.
    can_do_without = has_one_denied or not is_asked_for
    would_open = not _tells_without_opening(leader.address, network)
    if would_open and leader.restart_reason and not is_asked_for:
        return False
    others = [member for member in leader.members if member.address not in {leader.address, *newest}]
    if would_open and can_do_without and members_that_may(MIXES_DATABASES, others, network):
        return False
    return found_by(database, leader.address, network, leads=True) == database


def _tells_without_opening(address: str, network: Network) -> bool:
    """Whether the node can safely be asked for a copy, which shows whether a database exists without creating it."""
    with borrow(network, address, Connection.leader) as (connection, _):
        return not identify(connection).may(CRASHES_ON_DUMP)
