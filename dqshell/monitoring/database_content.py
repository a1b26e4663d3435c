"""Read the cluster's database on the leader: the application's members, Kubernetes' table, and an unfinished restore.

This takes no lock, and no query reads a large table in full.
"""

from __future__ import annotations

import os
from functools import partial
from pathlib import Path

from .. import applications
from ..backups import unfinished
from ..cluster.planning.known_databases import is_there
from ..cluster.status import application_members
from ..cluster.status.application_members import Membership
from ..cluster.status.health_findings import HealthFindings
from ..cluster.status.kept_connections import borrow
from ..cluster.status.node import View
from ..config import settings
from ..driver import Connection, Listener, Network
from ..driver.routing.databases import look_up
from ..driver.routing.finding import Finding
from ..errors import ConfigurationError, DatabaseError, EndangersServer, Interrupted
from ..system.shell_command import shell_command
from .context import Context
from .scope import Scope


def read_database(context: Context, view: View, scope: Scope, network: Network) -> tuple[Membership, HealthFindings]:
    """The application's list of members, and what is wrong with the content.

    Raises Interrupted, and ConfigurationError if the user has named a database that does not exist.
    """
    application = network.application
    database = scope.database or (application.database if application else context.database or scope.write_to)
    found = HealthFindings()
    if not database:
        return Membership(application), found
    membership = Membership(application, unchecked="no leader answers")
    if view.leader_is_confirmed:
        membership = _read(database, context, view, scope, network, found)
    if application is not None:
        expects_members = bool(application.member_tables or membership.tables)
    else:
        expects_members = bool(scope.database) or database in applications.DATABASES
    if not expects_members:
        # Without a leader, the verdict says enough. And most programs have no list of members to check.
        if membership.is_unread and view.leader_is_confirmed:
            found.unchecked.append(f"the content of the database: {membership.unchecked}")
        membership.unchecked = ""
    return membership, found


def _read(
    database: str, context: Context, view: View, scope: Scope, network: Network, found: HealthFindings
) -> Membership:
    """Add the findings about the content to `found`."""
    assert view.leader is not None
    try:
        if reason := _why_not_open(database, context, view, scope, found):
            if scope.database:
                raise ConfigurationError(reason)
            return Membership(network.application, unchecked=reason, is_unread=True)
        opening = partial(application_members.open_for_reading, database=database)
        with borrow(network, view.leader.address, opening, scope.timeout) as (connection, _):
            membership = application_members.read(connection, database, network.application)
            _add_kubernetes(found, connection, membership, view)
            _add_unfinished_restore(found, connection, membership, database)
    except Interrupted:
        raise
    except (DatabaseError, EndangersServer) as error:
        if scope.database and isinstance(error, EndangersServer):
            raise
        return Membership(network.application, unchecked=f"{database} cannot be read: {error.message}", is_unread=True)
    if unfinished.has_begun(membership.tables) and not scope.write_to:
        found.unchecked.append(_about_the_lock_of_a_restore(database, context.readonly))
    return membership


class _WarningsAsFindings(Listener):
    """A live screen has no place for a message beside it."""

    def __init__(self, findings: HealthFindings) -> None:
        self._findings = findings

    def warning(self, message: str) -> None:
        self._findings.warnings.append(Finding(message))


def _why_not_open(database: str, context: Context, view: View, scope: Scope, found: HealthFindings) -> str:
    """Why the database must not be opened, which would create a missing one; "" if it may.

    To check a name that nothing vouches for, a follower may copy the database. Unasked, that is done only once.
    """
    assert view.leader is not None
    is_asked_for = database == scope.write_to
    known, members = context.known_databases(is_asked_for), view.leader.members
    network = context.target.network
    if known.has(database, members):
        return ""
    if scope.database or database in known.vouched:
        listener = _WarningsAsFindings(found) if scope.shows_warnings else context.console
        name = look_up(database, view.leader.address, members, network, known, listener)
        return "" if name == database else f"there is no database {database!r}"
    command = shell_command("dqshell", "health", "--", database)
    if not _can_remember_names():
        return f"{database!r} is not known to exist, and {settings.databases()} cannot be written. Run: {command}"
    if is_there(database, view, network, context.policy(), is_asked_for):
        return ""
    return f"{database!r} does not exist, or could not be looked for safely. To find out, run: {command}"


def _can_remember_names() -> bool:
    """The file and its folders are made on first use, so the nearest one that exists decides."""
    path = Path(settings.databases())
    nearest = next(place for place in (path, *path.parents) if os.path.exists(place))
    return os.access(nearest, os.W_OK, effective_ids=True)


def _add_kubernetes(found: HealthFindings, connection: Connection, membership: Membership, view: View) -> None:
    if "kine" in membership.tables:
        from ..kube.health import health_findings

        found.extend(health_findings(lambda sql, *params: connection.query(sql, params).fetchall(), view))


def _add_unfinished_restore(
    found: HealthFindings, connection: Connection, membership: Membership, database: str
) -> None:
    tables = membership.tables
    text = unfinished.describe(lambda sql, params: connection.query(sql, params).fetchall(), tables, database)
    if unfinished.is_incomplete(tables):
        found.problems.append(Finding(text))
    elif text:
        found.warnings.append(Finding(text))


def _about_the_lock_of_a_restore(database: str, is_readonly: bool) -> str:
    """A reader cannot see the write lock, and to take it would disturb the application."""
    options = ["--no-readonly"] if is_readonly else []
    command = shell_command("dqshell", "health", *options, "--write", "--", database)
    return (
        f"whether the restore blocks all writes to {database}. If its machine has failed, its transaction may still be "
        f"open. To find out, run: {command}"
    )
