"""Tell dqshell how to reach LXD and Incus, how to read their members, and what to do for them after a recovery.

The classes override the methods of `Application`, which documents them. The main difficulty is that there are three
lists of members, which can disagree:

    dqlite's own list       decides who votes
    the table `nodes`       in the cluster's database: names, states, versions and heartbeats
    the table `raft_nodes`  in the SQLite file local.db on each machine: a copy of dqlite's list

With each heartbeat, the leader adds the members of `nodes` that dqlite lacks, distributes the votes as
cluster.max_voters says, and sends dqlite's list to all local.db. So a member that is removed only from dqlite comes
back (after 8 s, seen on LXD 5.0.2 and Incus 7.0.2), and dqshell advises `lxc cluster remove` instead.

A member reads its own role from local.db when it starts, and later learns only of changes that the application makes.
It acts as the leader only if that copy says voter (gateway.go, isLeader). Otherwise nobody sends heartbeats. That is
why a recovery corrects local.db, too. See the source of LXD: lxd/cluster, lxd/db.
"""

import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from time import time
from typing import Any, ClassVar

from ..config.profiles import NotInstalled, demand, exists, member_pair
from ..config.setting_keys import Setting
from ..data_directory.folders import Folder
from ..shell_command import exact_command, shell_command, tool_command
from ..sqltext.quoting import text_literal
from ..system.next_step import NextStep
from . import local_db
from .application import Application, has_columns
from .member_facts import (
    CertificateLink,
    FailureDomain,
    Heartbeat,
    IdentityColumns,
    ListedMember,
    MemberPhase,
    MemberState,
    Patch,
    RecoveryFacts,
    Tables,
    TrustTable,
    UpgradeRequest,
)
from .member_files import MemberFiles
from .services import Service, lxd_service

_LOCAL = local_db.NAME
_NOT_CLUSTERED = ("", "1")  # the addresses that a server without a cluster may have
_PENDING_STATE = 1  # in nodes.state
_PHASES = {0: MemberPhase.IN_SERVICE, _PENDING_STATE: MemberPhase.IN_SERVICE, 2: MemberPhase.EVACUATED}  # by state
_MEMBER_IDENTITY_TYPE = 3  # in identities.type
_OFFLINE_THRESHOLD_SECONDS = 20  # unless cluster.offline_threshold is set
_SPECIAL_ROLE = 3  # in nodes_roles: LXD's control-plane, and Incus' database-client
_MIN_CONTROL_PLANE_MEMBERS = 3  # members that LXD needs with that role before it matters (IsControlPlaneActive)
_DEMOTES_EVACUATED_SINCE_SCHEMA = 87  # LXD 6.9 (rolesAdjust)

_INSTANCES_SQL = "SELECT n.name AS member, i.name FROM instances i JOIN nodes n ON n.id = i.node_id"

_LINK = CertificateLink("identities_certificates", "identity_id", "certificate_id", certificates="certificates")
_IDENTITIES = IdentityColumns(
    table="nodes",
    trust=(
        # Since LXD 6.8.
        TrustTable("identities", "identifier", _LINK, member_type=_MEMBER_IDENTITY_TYPE),
        # LXD 5.21 to 6.7 has them as JSON.
        TrustTable("identities", "identifier", "metadata", member_type=_MEMBER_IDENTITY_TYPE),
        TrustTable("certificates", "fingerprint", "certificate", member_type=2),  # LXD 5.0, and Incus
    ),
    dependents=frozenset(
        ["certificates_projects", "identities_projects", "identities_auth_groups", "operations", "operations_resources"]
    ),
    references=(("warnings", "entity_id", "entity_type_code = 10"),),
    migrations="schema",
    unclustered="0.0.0.0",
)


class _Family(Application):
    """What LXD and Incus, which is a fork of it, have in common."""

    database = "db.bin"
    upgrade = UpgradeRequest(("/internal/database",), tls_1_3=True)
    data = "database/global"
    beside = f"../{_LOCAL}"
    files = MemberFiles(
        data,
        public=(f"database/{_LOCAL}", "server.uuid", "server.crt", "cluster.crt", "server.ca", "cluster.ca", "ca.crl"),
        secret=("server.key", "cluster.key"),
        databases=(f"database/{_LOCAL}",),
        needed=(f"database/{_LOCAL}", "server.crt", "server.key"),
        needed_in_cluster=("cluster.crt", "cluster.key"),
        elsewhere="the contents of instances, volumes and images",
        is_tested=True,
    )
    signs = (frozenset(["nodes", "nodes_roles"]),)
    noise = ("nodes.heartbeat",)
    secrets = ("secrets.value",)
    secret_settings = ("acme.provider.environment", "acme.eab.hmac")
    # These JSON columns have a pending identity's trust token, or an operation's join token or websocket secrets.
    secret_documents = ("identities.metadata", "operations.metadata", "operations.inputs")
    secret_fields = ("fds", "control", "fs", "criu")
    member_tables = (
        "nodes",
        "nodes_roles",
        "nodes_failure_domains",
        "config",
        "certificates",
        "identities",
        "identities_certificates",
    )
    identities = _IDENTITIES
    local_list = _LOCAL
    manages = True
    keeps_role = True
    has_heartbeats = True
    has_roles = True
    has_member_states = True
    re_adds_members = True
    removal_effect = "Removing a member deletes the records of its instances and volumes."
    in_memory = (
        "goes on using the settings and trusted clients that it has in memory, and may write those old settings back "
        "to the database"
    )
    has_one_time_patches = True
    cached_tables = ("config", "certificates*", "identities*", "identity_*", "auth_groups*", "secrets")

    admin: ClassVar[tuple[str, ...]]  # the first words of the commands that administer the daemon itself
    phases: ClassVar[Mapping[int, MemberPhase]] = _PHASES

    @property
    def lock_effect(self) -> str:
        return f"{self.title} cannot record its heartbeats, and lists all its members as OFFLINE after about 15 s"

    @property
    def transport(self) -> str:
        return self.name

    def find_settings(self, directory: str) -> dict[str, Setting]:
        path = f"{directory}/database/{_LOCAL}"
        demand(path)
        try:
            members = [address for _, address, _, _ in local_db.raft_nodes(path) if address not in _NOT_CLUSTERED]
        except OSError as error:
            raise NotInstalled(f"{path}: {error}") from None
        if not members or not exists(f"{directory}/cluster.crt"):
            read = shell_command("dqshell", "-C", self.name, "inspect")
            copy = shell_command("dqshell", "backup", "db.bin", "FILE", "--directory", self.data_directory(directory))
            raise NotInstalled(
                f"{directory}: not clustered, so only `{tool_command(*self.admin, 'sql')}` reaches its database",
                advice=f"To read its files:\n  {read}\nTo copy its database:\n  {copy}",
            )
        return {"servers": ",".join(members), **member_pair(directory)}

    def own_address(self, files: Folder) -> str:
        try:
            with local_db.opened(files) as path:
                rows = local_db.query(path, "SELECT value FROM config WHERE key = 'cluster.https_address'")
        except OSError:
            return ""
        return str(rows[0][0]) if rows else ""

    def local_members(self, files: Folder) -> list[ListedMember]:
        with local_db.opened(files) as path:
            return [ListedMember(name, address, id, role=role) for id, address, role, name in local_db.raft_nodes(path)]

    def certificates_here(self) -> list[ListedMember]:
        path = local_db.path_of(self.data_directory(self.home))
        rows = local_db.query(path, "SELECT name, fingerprint FROM certificates")  # local.db has only those of members
        return [ListedMember(str(name), "", fingerprint=str(fingerprint)) for name, fingerprint in rows]

    def members_sql(self, tables: Tables) -> str:
        if not has_columns(tables, "nodes", "id name address"):
            return ""
        # NULL stands for each column that this release lacks, so that `member` always gets rows of the same shape.
        versions = "NULL, NULL"
        if has_columns(tables, "nodes", "schema api_extensions"):
            versions = "schema, api_extensions"
        # Before members could be evacuated, the column was called `pending`.
        state = next((column for column in ("state", "pending") if column in tables["nodes"]), "NULL")
        roles = "NULL"
        if has_columns(tables, "nodes_roles", "node_id role"):
            roles = "(SELECT group_concat(role) FROM nodes_roles WHERE node_id = n.id)"
        certificate = _certificate_sql(tables)
        columns = (versions, state, roles, certificate, _failure_domain_sql(tables), _heartbeat_sql(tables))
        return f"SELECT id, name, address, {', '.join(columns)} FROM nodes AS n ORDER BY id"

    def member(self, row: Sequence[Any]) -> ListedMember:
        id, name, address, schema, extensions, state, roles, certificate, domain_id, domain_name, *heartbeat = row
        version = {}
        if schema is not None:
            version = {"schema": int(schema), "api_extensions": int(extensions)}
        domain = None
        if domain_id is not None:
            domain = FailureDomain(int(domain_id), str(domain_name))
        last_heartbeat, leader_now, _ = heartbeat
        return ListedMember(
            str(name),
            str(address),
            is_pending=state == _PENDING_STATE,
            version=version,
            certificate=TrustTable.pem_in(certificate),
            roles=frozenset(int(role) for role in (roles or "").split(",") if role),
            row=int(id),
            silence=None if last_heartbeat is None else leader_now - last_heartbeat,
            state=MemberState(self.phases.get(state, MemberPhase.UNKNOWN), _heartbeat(*heartbeat), domain, state),
        )

    def service(self, directory: str) -> Service:
        return lxd_service(self.name, directory)

    def add_command(self) -> str:
        return tool_command(self.tool, "cluster", "add", "NAME")

    def knows_members_by(self, table: str) -> bool:
        return table in self.member_tables and table != "config"  # `config` is read only for the offline threshold

    def remove_command(self, name: str, address: str, is_lost: bool) -> str:
        options = ("--force", "--yes") if is_lost else ()
        return tool_command(self.tool, "cluster", "remove", *options, "--", name or "NAME")

    def restore_command(self, name: str) -> str:
        return tool_command(self.tool, "cluster", "restore", "--", name)

    def about_roles(self) -> str:
        command = tool_command(self.tool, "config", "set", "cluster.max_voters=N")
        return f"To change the number of voters, {self.how_to_run(command)}"

    def cure_for_missing(self, member: ListedMember, nodes: int) -> str:
        if member.is_pending:
            return f"If it is not joining right now, {self.how_to_forget(member, is_lost=True)}"
        return f"{self.title} adds it again within seconds. {super().cure_for_missing(member, nodes)}"

    def how_to_forget(self, member: ListedMember, is_lost: bool) -> str:
        """The advice for removing a pending member, which has begun to join, but has not finished.

        `cluster remove` does not find a pending member. There are two cases:

        - The member has a trusted certificate, which LXD calls its identity. Its state is reset, so that
          `cluster remove` finds it. Merely deleting its row in `nodes` would leave the identity, and LXD 6 would
          never let that name join again.
        - The member has no certificate. `cluster remove` would fail, so its row is deleted.

        `member.row` is the id of that row. The SQL is run with dqshell, because `lxd sql` fails whenever a heartbeat
        holds the write lock.
        """
        where = f"WHERE id = {member.row} AND state = {_PENDING_STATE}"
        if not member.certificate:
            return f"run:\n  {self.dqshell(self.database, f'DELETE FROM nodes {where}')}"
        reset = self.dqshell(self.database, f"UPDATE nodes SET state = 0 {where}")
        return f"run:\n  {reset}\nThen {self.how_to_remove(member.name, member.address, is_lost=True)}"

    def cure_for_unlisted(self, address: str, leader: str) -> str:
        # This must run on the leader: unlike our other commands, a member does not forward it, but says "Not leader".
        # `incus admin` takes --quiet for its own option, so there the user is still asked.
        command = tool_command(*self.admin, "cluster", "remove-raft-node", "--quiet", address)
        return f"To remove it, {self.how_to_run(command, f'the leader {leader}')}"

    def upgrade_sql(self, tables: Tables, member: ListedMember, newest: ListedMember) -> str:
        newer = f"(SELECT schema, api_extensions FROM nodes WHERE id = {newest.row})"
        return f"UPDATE nodes SET (schema, api_extensions) = {newer} WHERE id = {member.row}"

    def move_objection(self, tables: Collection[str]) -> tuple[str, str]:
        return (
            "LXD and Incus also store the members' addresses in their own databases, where dqshell does not change "
            "them",
            f"To change the addresses, run `{tool_command(*self.admin, 'cluster', 'edit')}` on the member with the "
            "newest data, and enter all new addresses. If that command tells you to copy a file to the other members, "
            "do so. If not, run the command on each other member, too, with the same addresses.",
        )

    def correct_files(self, recovery: RecoveryFacts, suffix: str) -> list[str]:
        """Write the new members into local.db, as the application's own recovery does.

        The leader after a recovery may have been a stand-by before. With that old role in local.db, the application
        refuses `cluster list`, `add` and `remove`. A server without a cluster must have no row: see `start_obstacle`.
        The old file is kept under its name plus `suffix`. Returns the paths of the changed files.
        """
        path = local_db.path_of(recovery.directory)
        rows = [(member.id, member.address, member.role, recovery.names.get(member.id, "")) for member in recovery.kept]
        if _is_unclustered(recovery):
            present = local_db.raft_nodes(path)
            rows = [(id, address, role, name) for id, address, role, name in present if address not in _NOT_CLUSTERED]
            if rows == present:
                return []
        local_db.keep_copy(path, suffix)
        local_db.replace_raft_nodes(path, rows)
        return [path]

    def has_corrected(self, recovery: RecoveryFacts) -> bool:
        rows = {row[:3] for row in local_db.raft_nodes(local_db.path_of(recovery.directory))}
        return rows == {(member.id, member.address, member.role) for member in recovery.kept}

    def restore_files(self, directory: str, suffix: str) -> None:
        path = local_db.path_of(directory)
        if os.path.exists(path + suffix):
            local_db.replace_raft_nodes(path, local_db.raft_nodes(path + suffix))

    def steps_before_start(self, recovery: RecoveryFacts, is_corrected: bool) -> Iterator[NextStep]:
        """Tell the user to put a recovered copy back, and to correct local.db by hand if `correct_files` has not.

        In `raft_nodes`, the role 0 is that of a voter.
        """
        first = recovery.kept[0]
        homes = sorted(self.directories)
        if not any(f"{home}/" in os.path.realpath(recovery.directory) for home in homes):
            folder = "database" if os.path.exists(local_db.path_of(recovery.directory)) else self.data
            places = [f"{home}/{folder}" for home in homes]
            yield NextStep(
                f"If you have recovered a copy of the data, put the copy's folder '{folder}' back on the machine of "
                f"{recovery.named(first)}, at the path {' or '.join(places)}"
            )
        if not is_corrected and not _is_unclustered(recovery):
            sql = f"DELETE FROM raft_nodes WHERE id <> {first.id}; UPDATE raft_nodes SET role = 0"
            command = shell_command("sqlite3", f"{homes[0]}/database/{_LOCAL}", sql)
            yield NextStep(
                f"Correct {self.title}'s own list of members. Run this on the machine of {recovery.named(first)}, "
                f"while {self.title} is stopped",
                command,
            )

    def steps_for_lost(self, recovery: RecoveryFacts) -> Iterator[NextStep]:
        for member in recovery.lost:
            remove = self.remove_command(recovery.name(member), member.address, is_lost=True)
            run = "Run"
            if not recovery.names.get(member.id):
                run = f"Look up its NAME with `{tool_command(self.tool, 'cluster', 'list')}`, and run"
            yield NextStep(
                f"Remove the lost member {recovery.named(member)} at once, before {self.title} adds it again. "
                f"{self.removal_effect} {run}",
                remove,
            )
        if recovery.lost and recovery.former_directory:
            read = exact_command("dqshell", "--directory", recovery.former_directory, self.database, _INSTANCES_SQL)
            yield NextStep(
                "Optional: to see which instances were on the removed members, query the files from before the "
                "recovery, which still have those records",
                read,
            )


class _Lxd(_Family):
    admin = ("lxd",)
    patches = (
        Patch(
            "storage_set_volume_uuid_v2",
            since_schema=73,  # LXD 5.21
            needed_to="make snapshots of instances",
            tables=("storage_volumes", "storage_volumes_config"),
            is_missing_sql="SELECT EXISTS (SELECT id FROM storage_volumes "
            "EXCEPT SELECT storage_volume_id FROM storage_volumes_config WHERE key = 'volatile.uuid')",
        ),
        Patch(
            "cluster_config_volatile_uuid",
            since_schema=78,  # LXD 6.6
            needed_to="change settings",
            tables=("config",),
            is_missing_sql="SELECT NOT EXISTS (SELECT 1 FROM config WHERE key = 'volatile.uuid')",
        ),
    )

    def patches_here(self) -> list[str]:
        if not self.home:
            return []
        try:
            rows = local_db.query(local_db.path_of(self.data_directory(self.home)), "SELECT name FROM patches")
        except OSError:
            return []
        return [str(name) for (name,) in rows]

    def repeat_patches_command(self, patches: Sequence[Patch]) -> str:
        names = ", ".join(text_literal(patch.name) for patch in patches)
        return f'{tool_command(*self.admin, "sql", "local")} "DELETE FROM patches WHERE name IN ({names})"'

    def demotes(self, members: Sequence[ListedMember], addresses: Sequence[str]) -> str:
        """Why LXD would demote these addresses, or "".

        An evacuated member has no vote in a recent LXD. Once enough members are control-plane, only those vote.
        """
        evacuated = [member.address for member in members if member.state.is_evacuated and member.address in addresses]
        # The release of the leader decides, and an evacuated member may still have an older one.
        if evacuated and any(member.version.get("schema", 0) >= _DEMOTES_EVACUATED_SINCE_SCHEMA for member in members):
            return f"{' and '.join(evacuated)} cannot vote, because {self.title} gives no vote to an evacuated member"
        voting = [member.address for member in members if _SPECIAL_ROLE in member.roles]
        losing = [address for address in addresses if address not in voting]
        if len(voting) < _MIN_CONTROL_PLANE_MEMBERS or not losing:
            return ""
        return (
            f"{' and '.join(losing)} cannot vote, because {self.title} lets only its 'control-plane' members vote. "
            f"Those are {', '.join(voting)}"
        )


class _Incus(_Family):
    admin = ("incus", "admin")
    compresses = False
    versions_that_may_differ = ("api_extensions",)  # since 6.0.2 and 6.4
    # The states 3 and 4 exist since 6.0.6 and 6.22.
    phases: ClassVar[Mapping[int, MemberPhase]] = {**_PHASES, 3: MemberPhase.EVACUATING, 4: MemberPhase.RESTORING}

    def demotes(self, members: Sequence[ListedMember], addresses: Sequence[str]) -> str:
        losing = [member.address for member in members if _SPECIAL_ROLE in member.roles and member.address in addresses]
        if not losing:
            return ""
        return f"{' and '.join(losing)} cannot vote, because {self.title} gives no vote to a 'database-client' member"


def _is_unclustered(recovery: RecoveryFacts) -> bool:
    """Whether the recovered server belongs to no cluster. Such a server has the address "1"."""
    return [member.address for member in recovery.kept] == ["1"]


def _certificate_sql(tables: Tables) -> str:
    """The expression for the certificate of the member `n`, which is a row of `nodes` in `members_sql`.

    `trust` describes the table in which this release keeps trusted certificates. `member_type` marks those of members.
    """
    trust = _IDENTITIES.trust_in(tables)
    if trust is None:
        return "NULL"
    condition = f"t.type = {trust.member_type} AND t.name = n.name"
    return f"(SELECT {trust.certificate_sql('t')} FROM {trust.name} AS t WHERE {condition} ORDER BY t.rowid DESC)"


def _heartbeat_sql(tables: Tables) -> str:
    """The expressions for the arguments of `_heartbeat`."""
    if not has_columns(tables, "nodes", "heartbeat"):
        return "NULL, NULL, NULL"
    threshold = "NULL"
    if has_columns(tables, "config", "key value"):
        threshold = "(SELECT CAST(value AS INTEGER) FROM config WHERE key = 'cluster.offline_threshold')"
    return f"{_unix_time_sql('heartbeat')}, {_unix_time_sql(text_literal('now'))}, {threshold}"


def _unix_time_sql(expression: str) -> str:
    """The expression for a time in seconds since 1970."""
    # SQLite has unixepoch() only since 3.38. The number is the Julian day of 1970-01-01.
    return f"(julianday({expression}) - 2440587.5) * 86400"


def _heartbeat(last: float | None, leader_now: float, threshold: int | None) -> Heartbeat | None:
    """A member's heartbeat, from the time of its `last` one and the present time on the leader."""
    if last is None:
        return None
    # The leader stamps heartbeats by its own clock, and each member judges them by its own. If the leader's clock is
    # behind, all other members count everybody as offline. So the age is taken by the later of the two clocks.
    now = time()
    return Heartbeat(
        max(leader_now, now) - last, threshold or _OFFLINE_THRESHOLD_SECONDS, clock_offset=now - leader_now
    )


def _failure_domain_sql(tables: Tables) -> str:
    """The expressions for the id and the name of the failure domain of the member `n`."""
    if not has_columns(tables, "nodes", "failure_domain_id"):
        return "NULL, NULL"
    name = "NULL"
    if has_columns(tables, "nodes_failure_domains", "id name"):
        name = "(SELECT name FROM nodes_failure_domains WHERE id = n.failure_domain_id)"
    # Members without one share the domain 0, which `cluster list` calls "default".
    return f"coalesce(failure_domain_id, 0), coalesce({name}, failure_domain_id, 'default')"


LXD = _Lxd(
    name="lxd",
    title="LXD",
    tool="lxc",
    directories=("/var/snap/lxd/common/lxd", "/var/lib/lxd"),
    variable="LXD_DIR",
    own_table="identities",
)
INCUS = _Incus(
    name="incus",
    title="Incus",
    tool="incus",
    directories=("/var/lib/incus",),
    variable="INCUS_DIR",
    own_table="networks_integrations",
)
