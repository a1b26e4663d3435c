"""Look beyond the answers of the nodes, for `health` and `report`.

A cluster whose nodes all answer may still be broken for its application. So this reads the application's own tables,
checks the certificates on this machine, and looks into the directory of a local node that does not answer.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial

from .. import applications
from ..backups import unfinished
from ..cluster.status import application_members
from ..cluster.status.application_health import ApplicationFindings, judge
from ..cluster.status.application_members import Membership
from ..cluster.status.kept_connections import borrow
from ..cluster.status.node import View
from ..driver import Connection, Network
from ..driver.routing.databases import look_up
from ..driver.transport import certificate
from ..errors import ConfigurationError, DatabaseError, Error, Interrupted
from ..system.shell_command import remote_command
from .context import Context


def examine(
    context: Context, view: View, network: Network, database: str | None = None, timeout: float | None = None
) -> ApplicationFindings:
    """Read and judge the application's tables, in `database` if the user has named one.

    If `network` still has its connection to the leader, this takes two round trips. Raises Interrupted.
    """
    application = network.application
    if database is None and application is not None:
        database = application.database
    if database is None and context.database in applications.DATABASES:
        database = context.database
    membership = Membership(application)
    content = ApplicationFindings()
    if database is not None:
        membership, content = _read_tables(context, view, network, database, timeout)
    application_members.add_states(view, membership.members)
    findings = judge(view, membership)
    findings.problems += content.problems
    findings.warnings += content.warnings
    findings.unchecked += content.unchecked
    findings.names = application_members.names_in(view, membership)
    findings.named += findings.names.values()
    view.names = lambda: findings.names  # otherwise, the view would ask the leader again
    if not context.at_prompt:
        _check_our_certificates(context, view, findings)
    return findings


def _read_tables(
    context: Context, view: View, network: Network, database: str, timeout: float | None
) -> tuple[Membership, ApplicationFindings]:
    """Read the application's list of members on the leader. Returns it, and what is wrong with the content."""
    leader = view.leader
    if leader is None or not view.leader_is_confirmed:
        if network.application is not None and not network.application.member_tables:
            return Membership(network.application), ApplicationFindings()  # it has no list that would go unchecked
        return Membership(network.application, unchecked="no leader answers"), ApplicationFindings()
    try:
        known, members = context.known_databases(), leader.members
        if not known.has(database, members):  # opening it would create it
            found = look_up(database, leader.address, members, context.target.network, known, context.console)
            if found != database:
                raise ConfigurationError(f"there is no database {database!r}")
        opening = partial(application_members.open_for_reading, database=database)
        with borrow(network, leader.address, opening, timeout) as (connection, _):
            membership = application_members.read(connection, database, network.application)
            content = _kubernetes_findings(connection, membership, network)
            _add_unfinished_restore(content, connection, membership, database)
            return membership, content
    except Interrupted:
        raise
    except DatabaseError as error:
        return Membership(
            network.application, unchecked=f"{database} cannot be read: {error.message}"
        ), ApplicationFindings()


def _add_unfinished_restore(
    findings: ApplicationFindings, connection: Connection, membership: Membership, database: str
) -> None:
    tables = membership.tables
    text = unfinished.describe(lambda sql, params: connection.query(sql, params).fetchall(), tables, database)
    if unfinished.is_incomplete(tables):
        findings.problems.append(text)
    elif text:
        findings.warnings.append(text)


def _kubernetes_findings(connection: Connection, membership: Membership, network: Network) -> ApplicationFindings:
    if "kine" not in membership.tables:
        return ApplicationFindings()
    from ..kube.health import health_findings

    return health_findings(lambda sql, *params: connection.query(sql, params).fetchall(), network.application)


def _check_our_certificates(context: Context, view: View, findings: ApplicationFindings) -> None:
    """Check the local certificates of an application, unless the nodes or the table have shown them to be valid.

    With an expired one, its daemon does not start, or is refused.
    """
    application = view.application
    chosen = context.chosen
    if application is None or not application.home:
        return
    days_left = [node.certificate_days for node in view.nodes if node.certificate_days is not None]
    # With a pin, that is the certificate which all nodes show, and `cert` is this member's own. Without one, all
    # share `cert`.
    cures = {}
    if not days_left or min(days_left) < 0:
        shared = "cert" if chosen["pin"] is None else "pin"
        cures[shared] = "Put a new one and its key there on every member, and restart them."
    if chosen["pin"] is not None and not findings.days:
        # Another member has its own files, so of our options only the application's name applies there.
        health = remote_command("dqshell", "health", *(("-C", chosen.name) if chosen.name else ()))
        cures["cert"] = f"The others refuse this member. Run `{health}` on one of them to see how to fix it."
    for key, cure in cures.items():
        path = chosen.text(key)
        if path and chosen.origin(key).startswith("profile "):
            findings.note_expiry(f"the certificate {path}", certificate.read(path)[0].days_left, cure)


def add_local_causes(findings: ApplicationFindings, context: Context, view: View, directory: str | None) -> None:
    """Say why the node of this machine does not answer, if it does not. Raises Interrupted.

    Its data is in `directory`, or else in that of the application which -C names.
    """
    application = view.application
    if application is not None and not application.home:  # its files on this machine were not used
        application = None
    if directory is None and application is not None:
        directory = application.data_directory(application.home)
    if directory is None or all(node.is_online for node in view.nodes):
        return
    try:
        findings.problems += _causes_in_directory(context, view, application, directory)
    except Interrupted:
        raise
    except Error as error:
        findings.unchecked.append(f"the node of this machine: {error.message}")


def with_local_causes(error: ConfigurationError, context: Context) -> ConfigurationError:
    """The error with more advice if an application's files do not even name the nodes, and its directory shows why."""
    application = applications.by_name(context.application)
    if application is None:
        return error
    advice = [error.advice] if error.advice else []
    with suppress(Error):
        for directory in context.data_directories():
            advice = _causes_in_directory(context, None, application, directory) + advice
    return error.amended(advice="\n  ".join(advice))


def _causes_in_directory(
    context: Context, view: View | None, application: applications.Application | None, directory: str
) -> list[str]:
    from ..recovery.causes import causes  # a healthy cluster needs none of these
    from ..recovery.data_places import find_data
    from ..sandbox.node import installed_version
    from ..system.atomic_file import explained

    progress = context.console.progress
    sentences: list[str] = []
    with find_data([directory]) as places, explained("read", directory, sudo=True):
        for place in places:
            if place.path:
                sentences += causes(place, view, application, installed_version, progress)
    progress("")
    return sentences
