"""Read an application's own list of members: from its database, or from its files on this machine.

dqlite knows a node only by its id and address. An application such as LXD also has a table of its members, with their
names, versions and states (evacuated, offline). dqshell reads it to accept `m2` as the name of a node, to keep the
leadership away from an evacuated member, and for `health`.

`read` recognises the application by the tables of a database that is open on the leader. `ask` does the same on a
connection of its own, and `recent_members` caches the result for commands that probe the nodes again and again.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from typing import Any

from ...driver import Connection, Network
from ...errors import DatabaseError, Interrupted
from ...system import clock
from ...wire.messages import Open, QuerySql
from .cluster_view import Node, View
from .target import Target
lazy from ... import applications
lazy from ...applications import Application
lazy from ...applications.member_facts import ListedMember, Tables
lazy from ...data_directory.folders import Folder
lazy from ...driver.routing.databases import exists
lazy from ...sqltext.quoting import text_literal

_STEP_TIMEOUT_SECONDS = 2.0  # seconds for each step with the leader, if a command can do without the answer
_MAX_LIST_AGE_SECONDS = 10.0  # seconds for which a command relies on the list that it has read

# Fields of these types would load all applications.
type SomeApplication = Application | None
type ListedMembers = list[ListedMember]
type _Tables = Tables


@dataclass
class Membership:
    """What a database says about the members of its application.

    application  None if the tables are not those of any known application
    unchecked    why `members` could not be read; "" if they were, or if the application has no list
    is_unread    not even the names of the tables could be read
    """

    application: SomeApplication
    tables: _Tables = field(default_factory=dict)
    members: ListedMembers = field(default_factory=list)
    unchecked: str = ""
    is_unread: bool = False


def tables_sql(wanted: Collection[str]) -> str:
    """The query for the names of all tables, and for the columns of the `wanted` ones."""
    columns = "(SELECT group_concat(name) FROM pragma_table_info(m.name))"
    names = ", ".join(map(text_literal, sorted(wanted)))
    return f"SELECT name, CASE WHEN name IN ({names}) THEN {columns} END FROM sqlite_master AS m WHERE type = 'table'"


def tables_of(rows: Sequence[Sequence[Any]]) -> Tables:
    """The columns by table, from the rows of `tables_sql`."""
    return {str(name): str(columns or "").split(",") for name, columns in rows}


def _known_tables_sql() -> str:
    return tables_sql({table for application in applications.ALL for table in application.member_tables})


def open_for_reading(connection: Connection, database: str) -> None:
    """Open a database on the leader, and send the first query of `read` along. Raises DatabaseError."""
    # `foresee` sends both requests at once, to save a round trip. The 0 beside each request is the version of its
    # layout, and the 0 in QuerySql is the id of the connection's first database.
    connection.foresee((Open(database), 0), (QuerySql(0, _known_tables_sql()), 0))
    connection.open(database)


def read(connection: Connection, database: str, assumed: Application | None) -> Membership:
    """Recognise the application of the open database, and read its members. Raises DatabaseError.

    `assumed` is the application that the settings name. It wins if the tables fit several equally well.
    """
    tables = tables_of(connection.query(_known_tables_sql()).fetchall())
    application = applications.by_tables(tables, assumed)
    if application is None:
        whose = f"{assumed.title}, as dqshell knows them" if assumed else "any application that dqshell knows"
        return Membership(None, tables, unchecked=f"the database {database!r} does not have the tables of {whose}")
    found = Membership(application, tables)
    if not application.member_tables:
        return found
    members = _members(connection, application, tables)
    if members is None:
        unknown = f"the list of members in the database {database!r} has a form that dqshell does not know"
        found.unchecked = application.data_elsewhere(tables) or unknown
    else:
        found.members = members
    return found


def _members(connection: Connection, application: Application, tables: Tables) -> list[ListedMember] | None:
    """The application's list of members; None if its columns or values are not as we know them."""
    sql = application.members_sql(tables)
    if not sql:
        return None
    try:
        return [application.member(row) for row in connection.query(sql).fetchall()]
    except ValueError, TypeError, AttributeError:
        return None


def ask(view: View, network: Network) -> Membership:
    """Connect to the leader, and `read` the application's database. A failure is not raised, but is in `unchecked`."""
    application = network.application
    if application is None or not application.member_tables:
        return Membership(application)
    if view.leader is None or not view.leader_is_confirmed:
        return Membership(application, unchecked="there is no leader")
    if view.leader.restart_reason:  # opening a database may crash it (see releases.DIES_OF_READERS)
        return Membership(application, unchecked="the leader must be restarted")
    try:
        with network.connect(view.leader.address, network.brief(_STEP_TIMEOUT_SECONDS)) as connection:
            open_for_reading(connection, application.database)
            return read(connection, application.database, application)
    except Interrupted:
        raise
    except DatabaseError as error:
        return Membership(application, unchecked=error.message)


def recent_members(view: View, target: Target) -> Sequence[ListedMember]:
    """The members in the application's table, as it was last read; empty if it could never be read.

    Commands probe the cluster many times a second, so the table is read again only after some seconds. A failed attempt
    is not repeated any sooner, because a leader that answers no query must not delay each probe.
    """
    known = target.application_list
    is_recent = known.asked_at is not None and clock.monotonic() - known.asked_at < _MAX_LIST_AGE_SECONDS
    if is_recent or not view.leader_is_confirmed:
        return known.members
    assert view.leader is not None
    if not view.leader.restart_reason and (known.members or _has_database(view, target.network)):
        known.members = ask(view, target.network).members or known.members
    known.asked_at = clock.monotonic()
    return known.members


def read_anew(target: Target) -> None:
    """Let the next probe read the table again. This is for after a wait, in which the members' states may change."""
    target.application_list.asked_at = None


def _has_database(view: View, network: Network) -> bool:
    """Whether the application's database is known to exist. Opening one that does not would create it."""
    assert view.leader is not None
    assert network.application is not None
    if network.transport == network.application.transport:
        return True  # we came through the application's own HTTPS server, so this is its cluster
    try:
        return exists(network.application.database, view.leader.address, view.leader.members, network)
    except Interrupted:
        raise
    except DatabaseError:
        return False


def add_states(view: View, members: Sequence[ListedMember]) -> None:
    """Note on each node what the application's table says about it."""
    for node in view.nodes:
        node.application_state = next((member.state for member in members if is_same(member, node)), None)


def on_this_machine(application: Application) -> list[ListedMember]:
    """The members in the application's files here; none if it has no `home`. Raises OSError."""
    return application.local_members(Folder(application.data_directory(application.home))) if application.home else []


def is_same(member: ListedMember, node: Node) -> bool:
    """Whether a member in the application's table is this node."""
    if member.id is not None:
        return member.id == node.id
    return member.address in (node.address, node.listed_as)


def names_in(view: View, found: Membership) -> dict[str, str]:
    """The names of the nodes, by address. If the database does not tell, the files on this machine may."""
    names = {node.address: one.name for one in found.members for node in view.nodes if is_same(one, node)}
    application = found.application or view.application
    if names or application is None:
        return names
    try:
        return {member.address: member.name for member in on_this_machine(application) if member.name}
    except OSError:
        return {}
