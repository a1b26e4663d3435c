"""Support the applications that are made with the library microcluster: MicroCloud, MicroOVN, MicroCeph and k8sd.

The classes override the methods of `Application`, which documents them: how to reach the cluster, how to read its
members, and what to do after a recovery. Each application has a state directory, such as
/var/snap/microceph/common/state, with these files (see microcluster's source: internal/sys, internal/recover):

    database/          the data directory, of go-dqlite's package `app`
    daemon.yaml        the address at which this member listens
    truststore/*.yaml  a file for each member, with its name, address and certificate

So there are three lists of members: dqlite's, the table core_cluster_members, and the truststore of each machine. The
truststore follows the table with each heartbeat, but nothing reconciles the table with dqlite's list. Releases since
2026 refuse all joins while the table and dqlite's list differ. A recovery that changes an address must write it into
all these places.
"""

import errno
import json
import os
import re
from collections.abc import Collection, Iterator, Sequence
from typing import Any, ClassVar
lazy import shutil

lazy import yaml

from ..config.profiles import NotInstalled, demand, exists, member_pair
from ..config.setting_keys import Setting
from ..data_directory.folders import Folder, neighbour
from ..shell_command import tool_command
from ..sqltext.quoting import text_literal
from ..system import small_files
from ..system.next_step import NextStep
from .application import Application, force_if, has_columns
from .kubernetes import K8S_DQLITE
from .member_facts import ListedMember, MemberPhase, MemberState, RecoveryFacts, Tables, UpgradeRequest
from .member_files import MemberFiles, app_files, lasting_app_files
from .services import Service

_MEMBERS, _OLD_MEMBERS = "core_cluster_members", "internal_cluster_members"  # since June 2024, and before
_ROLES = ("voter", "stand-by", "spare", "PENDING", "")  # a heartbeat empties the role of a member that dqlite lacks
_VERSIONS = ("schema_internal", "schema_external", "api_extensions")
_DAEMON, _TRUSTSTORE = "daemon.yaml", "truststore"
_PATCH = "patch.global.sql"  # the daemon runs it at its start, and deletes it


class Microcluster(Application):
    """An application that is made with the library microcluster."""

    database = "db.bin"
    transport = "microcluster"
    upgrade = UpgradeRequest(("/core/internal/database", "/cluster/internal/database"), checks_host=True)
    data = "database"
    beside = f"../{_DAEMON}"
    files = MemberFiles(
        data,
        public=(*app_files(data), _DAEMON, f"{_TRUSTSTORE}/*.yaml", "*.crt", "*.ca", "certificates/*.crt"),
        secret=("*.key", "certificates/*.key"),
        needed=(_DAEMON, f"{_TRUSTSTORE}/*.yaml", "server.crt", "server.key", "cluster.crt", "cluster.key"),
        lasting=lasting_app_files(data),
        member_records=f"{_TRUSTSTORE}/*.yaml",
        elsewhere="the data and settings of the services that it manages",
    )
    signs = (frozenset([_MEMBERS]), frozenset([_OLD_MEMBERS]))  # either table identifies its database
    noise = (f"{_MEMBERS}.heartbeat", f"{_OLD_MEMBERS}.heartbeat")
    secrets = ("cluster_configs.value",)  # k8sd's, with the keys of its authorities
    member_tables = (_MEMBERS, _OLD_MEMBERS)
    local_list = _TRUSTSTORE
    manages = True  # it reverts or breaks if another program changes dqlite's members
    has_heartbeats = True
    waits_for_pending = True  # its query leaves out the role 'pending', but the table has 'PENDING'
    keeps_lost = True  # it can remove only members that dqlite lists, so a recovery keeps lost ones as spares
    missing_effect = "may refuse new members for as long as it lists that member"
    # A removal ends with calls to all members in the truststore. If a call fails, the next heartbeat cleans up.
    about_several_removals = "Each removal works even if it ends with an error about another lost member."

    # The words after `tool` in the commands that add and remove a member.
    add_words: ClassVar[tuple[str, ...]] = ("cluster", "add", "NAME")
    remove_words: ClassVar[tuple[str, ...]] = ("cluster", "remove")

    def find_settings(self, directory: str) -> dict[str, Setting]:
        nodes = f"{directory}/database/cluster.yaml"
        if not exists(nodes):
            raise NotInstalled(f"{nodes}: no such file: this member belongs to no cluster yet")
        demand(nodes)
        return {"servers": f"file://{nodes}", **member_pair(directory)}

    def own_address(self, files: Folder) -> str:
        if not files.path:  # it is in an archive
            return ""
        try:
            return _read_member(_state_file(files.path, _DAEMON)).address
        except OSError:
            return ""

    def local_members(self, files: Folder) -> list[ListedMember]:
        if not files.path:
            return []
        return [_read_member(path) for path in _truststore_files(files.path)]

    def members_sql(self, tables: Tables) -> str:
        table = _members_table(tables)
        if not has_columns(tables, table, "id name address role certificate"):
            return ""
        # NULL stands for each column that this release lacks.
        versions = ", ".join(column if column in tables[table] else "NULL" for column in _VERSIONS)
        silence = "(julianday('now') - julianday(heartbeat)) * 86400" if "heartbeat" in tables[table] else "NULL"
        return f"SELECT id, name, address, role, certificate, {versions}, {silence} FROM {table} ORDER BY id"

    def member(self, row: Sequence[Any]) -> ListedMember:
        id, name, address, role, certificate, internal, external, extensions, silence = row
        if extensions is not None:  # a list of names in JSON, which grows with each upgrade
            extensions = len(json.loads(extensions or "[]") or ())
        numbers = internal, external, extensions
        version = {column: int(number) for column, number in zip(_VERSIONS, numbers, strict=True) if number is not None}
        return ListedMember(
            str(name),
            str(address),
            is_pending=role == "PENDING",
            version=version,
            certificate=str(certificate),
            row=int(id),
            silence=silence,
            state=MemberState(MemberPhase.IN_SERVICE if role in _ROLES else MemberPhase.UNKNOWN, stored_phase=role),
        )

    def service(self, directory: str) -> Service:
        """The snap's service with the node. Its other services are the workloads, such as OSDs or a switch."""
        if not self.name:  # we do not know which application it is
            return Service()
        return Service.snap(f"{self.name}.daemon")

    def add_command(self) -> str:
        return tool_command(self.tool, *self.add_words)

    def remove_command(self, name: str, address: str, is_lost: bool) -> str:
        return tool_command(self.tool, *self.remove_words, *force_if(is_lost), "--", name or "NAME")

    def about_roles(self) -> str:
        return f"To take a member down for a while, run:\n  {self.dqshell('drain', 'NAME')}"

    def cure_for_missing(self, member: ListedMember, nodes: int) -> str:
        return (
            "Remove this member, whether it is to join again or is gone for good. To remove it, "
            f"{self.how_to_remove_missing(member, nodes)}"
        )

    def how_to_remove_missing(self, member: ListedMember, nodes: int) -> str:
        remove = self.remove_command(member.name, member.address, is_lost=True)
        if nodes == 1:  # the application would answer "Cannot leave a cluster with 1 members"
            spare = self.dqshell("add", "--id", "2", "--force", "--yes", member.address)
            tool = "" if self.name else ", with your application's command in place of APPLICATION"
            return (
                f"go to the machine of the cluster's only node, and run the line below{tool}. Because "
                f"{self.title} refuses any removal from a cluster of one node, the line first adds "
                f"{member.name} as a spare:\n  {spare} && {remove}"
            )
        return super().how_to_remove_missing(member, nodes)

    def upgrade_sql(self, tables: Tables, member: ListedMember, newest: ListedMember) -> str:
        """The SQL that gives a lost `member` the versions of `newest`, so that the others stop waiting for it."""
        table = _members_table(tables)
        columns = ", ".join(member.version)
        newer = f"(SELECT {columns} FROM {table} WHERE id = {newest.row})"
        return f"UPDATE {table} SET ({columns}) = {newer} WHERE id = {member.row}"

    def recovery_objection(self) -> str:
        """The advice for a refusal of `dqshell recover`. `name` is "" if we do not know which application this is."""
        if not self.name:
            return "Name the application: -C microcloud, k8sd, microovn or microceph."
        return (
            f"{self.title} has no recovery command of its own for this data, so add --force. dqshell then recovers "
            f"only the dqlite cluster, and shows how to remove lost members from {self.title}'s list. The services "
            f"that {self.title} manages are not recovered, so check each of them afterwards, and repair it by hand."
        )

    def move_objection(self, tables: Collection[str]) -> tuple[str, str]:
        if _OLD_MEMBERS not in tables:
            return "", ""
        return (
            "this old release of the application also stores the members' addresses in its database, where dqshell "
            "does not change them",
            "Keep the old addresses.",
        )

    def correct_files(self, recovery: RecoveryFacts, suffix: str) -> list[str]:
        """Write the new addresses wherever microcluster's own recovery does. Returns the paths that were changed.

        `recovery.kept` are the members that stay, of which the first is the one whose directory is recovered.
        `recovery.moved` are those with a new address. The old version of each path is kept with `suffix` added.
        """
        if not recovery.moved:
            return []
        daemon, truststore, patch = (_state_file(recovery.directory, name) for name in (_DAEMON, _TRUSTSTORE, _PATCH))
        if not all(recovery.names.get(member.id) for member in recovery.moved):
            raise OSError(errno.ENOENT, "the name of a member is unknown", truststore)
        shutil.copy2(daemon, daemon + suffix)
        shutil.copytree(truststore, truststore + suffix)  # the daemon stumbles over other files inside it
        with open(patch + suffix, "wb") as kept:
            if os.path.exists(patch):  # otherwise, an empty copy tells `restore_files` to delete it
                kept.write(small_files.read(patch))
        for member in recovery.moved:
            _write_address(f"{truststore}/{recovery.name(member)}.yaml", member.address)
        if recovery.kept[0] in recovery.moved:
            _write_address(daemon, recovery.kept[0].address)
        small_files.append(patch, f"\n{_moving_sql(recovery)}\n".encode())
        return [daemon, truststore, patch]

    def has_corrected(self, recovery: RecoveryFacts) -> bool:
        return _moving_sql(recovery).encode() in small_files.read(_state_file(recovery.directory, _PATCH))

    def restore_files(self, directory: str, suffix: str) -> None:
        daemon, truststore, patch = (_state_file(directory, name) for name in (_DAEMON, _TRUSTSTORE, _PATCH))
        if os.path.exists(patch + suffix):  # the last copy that `correct_files` makes
            shutil.copyfile(daemon + suffix, daemon)
            shutil.copytree(truststore + suffix, truststore, dirs_exist_ok=True)
            shutil.copyfile(patch + suffix, patch)
            if not os.path.getsize(patch):
                os.unlink(patch)

    def steps_before_start(self, recovery: RecoveryFacts, is_corrected: bool) -> Iterator[NextStep]:
        """What to do before the recovered member starts. `is_corrected`: `correct_files` has succeeded."""
        first = recovery.kept[0]
        if recovery.moved and not is_corrected:
            where = f"in the state directory of {recovery.named(first)}"
            if first in recovery.moved:
                yield NextStep(f"Write '{_address_line(first.address)}' into {_DAEMON} {where}")
            for member in recovery.moved:
                file = f"{_TRUSTSTORE}/{recovery.name(member)}.yaml"
                yield NextStep(f"Write '{_address_line(member.address)}' into {file} {where}")
            yield NextStep(f"Write this into {_PATCH} {where}", _moving_sql(recovery))
        if self.directories and f"{self.directories[0]}/" not in os.path.realpath(recovery.directory):
            text = (
                f"If {recovery.directory} is only a copy, go to the machine of {recovery.named(first)}, move "
                f"{self.data_directory(self.directories[0])} aside, and put the copy in its place"
            )
            if recovery.moved and is_corrected:
                text += (
                    f". Also put the copy's folder '{_TRUSTSTORE}' and its files {_DAEMON} and {_PATCH} into "
                    f"{self.directories[0]}"
                )
            yield NextStep(text)

    def steps_for_others(self, recovery: RecoveryFacts) -> Iterator[NextStep]:
        first, *others = recovery.kept
        if recovery.moved:
            truststore = _state_file(recovery.directory, _TRUSTSTORE)
            yield NextStep(
                f"Copy the files of {truststore} into the folder '{_TRUSTSTORE}' on {recovery.named(*others)}"
            )
        for member in recovery.moved:
            if member != first:
                yield NextStep(f"Write '{_address_line(member.address)}' into {_DAEMON} of {recovery.named(member)}")

    def steps_for_lost(self, recovery: RecoveryFacts) -> Iterator[NextStep]:
        steps = list(super().steps_for_lost(recovery))
        if len(steps) > 1:
            lead = f"Remove the lost members one by one. {self.about_several_removals}"
            steps[0] = NextStep(f"{lead} {steps[0].text}", steps[0].command)
            steps.append(
                NextStep(
                    f"Wait 20 seconds, so that {self.title} has time to clear the removed members from its "
                    f"{_TRUSTSTORE}"
                )
            )
        yield from steps


class _MicroCloud(Microcluster):
    add_words = ("add",)
    remove_words = ("remove",)

    def recover_command(self, directory: str) -> str:
        return tool_command("microcloud", "cluster", "recover")


class _K8sd(Microcluster):
    add_words = ("get-join-token", "NAME")
    remove_words = ("remove-node",)

    def service(self, directory: str) -> Service:
        return Service.snap("k8s.k8sd")

    def recover_command(self, directory: str) -> str:
        """The command of k8sd for a recovery, with the options of the installed release."""
        usual = self.directories[0]
        state = usual
        if directory:
            state = os.path.dirname(neighbour(directory, _DAEMON))
        words = ["/snap/k8s/current/bin/k8sd", "cluster-recover", f"--state-dir={state}"]
        # The root directory of the machine, which is not ours if its disk is mounted here.
        machine = state.removesuffix(usual) if state.endswith(usual) else ""
        # Releases up to 1.35 insist on the directory of k8s-dqlite, and would recover that, too. Later ones have
        # neither option. An unknown release counts as an old one.
        if _k8s_release(machine) <= (1, 35):
            words += [f"--k8s-dqlite-state-dir={machine}{K8S_DQLITE}", "--skip-k8s-dqlite"]
        return tool_command(*words)


def _k8s_release(machine: str) -> tuple[int, ...]:
    """The release of the snap k8s below the root directory `machine`; () if unknown."""
    try:
        snap_yaml = small_files.read(f"{machine}/snap/k8s/current/meta/snap.yaml")
    except OSError:
        return ()
    version = re.search(rb"^version: *['\"]?v?(\d+)\.(\d+)", snap_yaml, re.MULTILINE)
    if not version:
        return ()
    return int(version[1]), int(version[2])


def _members_table(tables: Collection[str]) -> str:
    return _MEMBERS if _MEMBERS in tables else _OLD_MEMBERS


def _moving_sql(recovery: RecoveryFacts) -> str:
    """The statements that write the new addresses into the table of members."""
    statements = []
    for member in recovery.moved:
        address = text_literal(member.address)
        name = text_literal(recovery.name(member))
        statements.append(f"UPDATE {_MEMBERS} SET address = {address} WHERE name = {name};")
    return " ".join(statements)


def _state_file(directory: str, name: str) -> str:
    """A file in the state directory that a data directory is in."""
    return os.path.join(os.path.dirname(neighbour(directory, _DAEMON)), name)


def _truststore_files(directory: str) -> list[str]:
    """The files in the truststore beside a data directory. Raises OSError."""
    truststore = _state_file(directory, _TRUSTSTORE)
    return [f"{truststore}/{name}" for name in sorted(os.listdir(truststore)) if name.endswith(".yaml")]


def _read_member(path: str) -> ListedMember:
    """The name and the address in daemon.yaml, or in a file of the truststore. Raises OSError."""
    try:
        # A name such as 007 is text.
        content = yaml.load(small_files.read(path, small_files.MAX_YAML_BYTES), yaml.BaseLoader)
        return ListedMember(
            str(content["name"]), str(content["address"]), certificate=str(content.get("certificate", ""))
        )
    except yaml.YAMLError, KeyError, TypeError:
        raise OSError(errno.EINVAL, "it has no name and address", path) from None


def _address_line(address: str) -> str:
    """The line of YAML with an address. One with IPv6 is quoted, because its bracket would begin a list."""
    return f'address: "{address}"' if address.startswith("[") else f"address: {address}"


def _write_address(path: str, address: str) -> None:
    """Replace the address in daemon.yaml, or in a file of the truststore. Raises OSError."""
    line = _address_line(address).encode()
    text = re.sub(rb"(?m)^address:.*$", lambda _: line, small_files.read(path, small_files.MAX_YAML_BYTES))
    with open(path, "wb") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())


def _state_directories(snap: str) -> tuple[str]:
    return (f"/var/snap/{snap}/common/state",)


MICROCLUSTER = Microcluster("", "the application", "APPLICATION")
"""Stands for an application of this family if nothing tells which."""

MICROCLOUD = _MicroCloud("microcloud", "MicroCloud", "microcloud", _state_directories("microcloud"))
MICROOVN = Microcluster("microovn", "MicroOVN", "microovn", _state_directories("microovn"))
MICROCEPH = Microcluster("microceph", "MicroCeph", "microceph", _state_directories("microceph"), own_table="disks")
K8SD = _K8sd(
    "k8sd",
    "Canonical Kubernetes",
    "k8s",
    ("/var/snap/k8s/common/var/lib/k8sd/state",),
    own_table="cluster_configs",
    keeps="its own members",
)
