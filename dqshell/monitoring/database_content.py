"""Read the cluster's database on the leader: the application's members, Kubernetes' table, and an unfinished restore.

Some faults show only in the data: all nodes answer, but a `restore` has stopped halfway, or LXD counts a member as
offline. examination.py calls `read_database` to find them for `health`.

Monitoring runs `health` often, so this takes no lock, and no query reads a large table in full. Opening a database that
does not exist would create it, so `why_not_open` is asked first. What cannot be read is reported as not checked.

`report` and the metrics measure databases with `open_database` and `pages_of`, and do not wait long for a busy leader.
"""

import os
from functools import partial
from pathlib import Path

from .. import applications
from ..cluster.planning.known_databases import is_there, needs_copy
from ..cluster.status import application_members
from ..cluster.status.application_members import Membership
from ..cluster.status.cluster_view import View
from ..cluster.status.health_findings import HealthFindings
from ..cluster.status.poller import STEP_TIMEOUT_SECONDS
from ..config import settings
from ..driver import Connection, Limits, Listener, Network
from ..driver.routing.advice.finding import Finding
from ..driver.routing.database_names import names_at, which_databases
from ..driver.routing.kept_connections import borrow
from ..errors import Refused
from ..errors.classes import ConfigurationError, DatabaseError, EndangersServer, Interrupted
from ..node_data.sqlite_files import unfinished_restore
from ..shell_command import shell_command
from .context import CheckScope, CommandContext
lazy from ..driver import Session


def read_database(
    database: str, context: CommandContext, view: View, scope: CheckScope, network: Network
) -> tuple[Membership, HealthFindings]:
    """Return the application's list of members, and the findings about the content of the database.

    `membership.unchecked` says why the list could not be read. It is cleared if the database is not expected to have
    such a list, so that `health` does not report a missing one.

    Raises Interrupted, and ConfigurationError if the user has named a database that does not exist.
    """
    application = network.application
    found = HealthFindings()
    membership = Membership(application, unchecked="no leader answers")
    if view.leader_is_confirmed:
        membership = _read(database, context, view, scope, network, found)
    # A list of members is expected of a configured application if it has such a table, or if any tables were read,
    # which may show another application. Without one, it is expected in a database that the user has named, or whose
    # name a known application uses.
    if application is not None:
        expects_members = bool(application.member_tables or membership.tables)
    else:
        expects_members = bool(scope.database) or database in applications.DATABASES
    if not expects_members:
        # Without a leader, `health` reports the outage, and need not add that the content was not checked.
        if membership.is_unread and view.leader_is_confirmed:  # not even the names of the tables were read
            found.unchecked.append(f"the content of the database: {membership.unchecked}")
        membership.unchecked = ""
    return membership, found


def _read(
    database: str, context: CommandContext, view: View, scope: CheckScope, network: Network, found: HealthFindings
) -> Membership:
    """Return the application's members, and add the findings about the content to `found`.

    A database that cannot be opened is reported as not checked. Only one that the user has named (`scope.database`)
    can raise an error instead:

        it is missing, and no known application uses its name   ConfigurationError, which lists the known names
        reading it would endanger the server                    EndangersServer

    `scope.write_to` is the database for the test write of `health --write`.
    """
    assert view.leader is not None
    is_of_application = database in applications.DATABASES
    # -s may name another cluster than the one for which the database was configured.
    is_configured_cluster = context.chosen.origin("servers") != "--servers"
    is_needed = bool(scope.database or scope.write_to) or is_of_application or is_configured_cluster
    try:
        if reason := why_not_open(database, context, view, is_named=bool(scope.database), is_needed=is_needed):
            if scope.database and not is_of_application:
                raise ConfigurationError(reason, advice=which_databases(names_at(context.target.addresses), database))
            return Membership(network.application, unchecked=reason, is_unread=True)
        opening = partial(application_members.open_for_reading, database=database)
        with borrow(network, view.leader.address, opening, scope.timeout) as (connection, _):
            membership = application_members.read(connection, database, network.application)
            if "kine" in membership.tables:
                found.extend(context.kubernetes_findings(connection, view))
            _check_restore(found, connection, membership, database)
    except Interrupted:
        raise
    except (DatabaseError, EndangersServer) as error:
        if scope.database and isinstance(error, EndangersServer):
            raise
        return Membership(network.application, unchecked=f"{database} cannot be read: {error.message}", is_unread=True)
    if unfinished_restore.has_begun(membership.tables) and not scope.write_to:
        found.unchecked.append(_about_the_lock_of_a_restore(database, context.readonly))
    return membership


def why_not_open(
    database: str, context: CommandContext, view: View, is_named: bool = False, is_needed: bool = True
) -> str:
    """Why the database must not be opened, which would create a missing one; "" if it may. Raises DatabaseError.

    To tell whether the database exists, a node may have to send a copy of it. That must not happen in every run, so it
    is done only if the answer can be cached, or if the database `is_named` in the command.

    A leader of 1.18.3 or later can tell only by opening the name, and a missing one may then crash a member with an
    older release (see `has_database`). That risk is taken only if the database `is_needed`, which means that it is
    expected in this cluster. For any other database, the search may end without the leader's answer, so the reason says
    only that the database "may not exist".
    """
    network, policy = context.target.network, context.policy()
    command = shell_command("dqshell", "health", "--", database)
    if not is_named and not _can_remember_names() and needs_copy(database, view, network, policy):
        return (
            f"{database!r} is not known to exist. dqshell has not looked for it, because it cannot save the answer in "
            f"{settings.databases()}. To check the database once, run:\n  {command}"
        )
    if is_there(database, view, network, policy, is_needed):
        return ""
    if is_needed:
        return f"there is no database {database!r}"
    return (
        f"the configured database {database!r} may not exist in this cluster, and opening it would then create it. "
        f"To look for it without creating it, name it in the command:\n  {command}"
    )


def _can_remember_names() -> bool:
    """Whether the file that caches the names of existing databases can be written.

    The file and its folders are made on first use, so the nearest one that exists decides.
    """
    path = Path(settings.databases())
    nearest = next(place for place in (path, *path.parents) if os.path.exists(place))
    return os.access(nearest, os.W_OK, effective_ids=True) and os.statvfs(nearest).f_bavail > 0


def _check_restore(found: HealthFindings, connection: Connection, membership: Membership, database: str) -> None:
    tables = membership.tables
    text = unfinished_restore.describe(lambda sql, params: connection.query(sql, params).fetchall(), tables, database)
    if unfinished_restore.is_incomplete(tables):
        found.problems.append(Finding(text))
    elif text:
        found.warnings.append(Finding(text))


def _about_the_lock_of_a_restore(database: str, is_readonly: bool) -> str:
    """The note that `health` has not checked whether an unfinished restore holds the write lock.

    A reader cannot see that lock, and to take it would disturb the application.
    """
    options = ["--no-readonly"] if is_readonly else []
    command = shell_command("dqshell", "health", *options, "--write", "--", database)
    return (
        f"whether the restore blocks all writes to {database}. If the machine that ran the restore has failed, its "
        f"transaction may still be open. To find out, run:\n  {command}"
    )


def open_database(context: CommandContext, view: View, name: str) -> Session:
    """Open a session that only reads, and gives up after a short time.

    It never creates the database, but raises Refused, now or at the first statement. Raises DatabaseError.
    """
    assert view.leader is not None
    if reason := why_not_open(name, context, view):
        raise Refused(reason)
    seconds = context.target.network.brief(STEP_TIMEOUT_SECONDS)
    return context.target.reached_through([view.leader.address]).session(
        name,
        Listener(),
        limits=Limits(step=seconds, wait=seconds, busy=0.0, statement=seconds),
        readonly=True,
        create=False,
    )


def pages_of(session: Session) -> tuple[int, int]:
    """The number of pages of a session's database, and their size in bytes. Raises Error."""
    sql = "SELECT page_count, page_size FROM pragma_page_count, pragma_page_size"
    [(pages, page_size)] = session.run(sql).fetchall()
    return int(pages or 0), int(page_size or 0)
