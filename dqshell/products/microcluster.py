"""Know the products that are made with microcluster: MicroCloud, MicroOVN, MicroCeph and k8sd.

Each runs go-dqlite's `app` in the folder `database` of its state directory, and lists its members twice more: in the
table core_cluster_members, and on each machine as files in `truststore`. The truststore follows the table with each
heartbeat, but nothing reconciles the table with dqlite's list. Releases since 2026 refuse all joins while they differ.
daemon.yaml has the address at which the member listens (internal/sys, internal/recover).
"""

from __future__ import annotations

import errno
import json
import os
import re
import shutil
from collections.abc import Collection, Iterator, Sequence
from typing import Any

from ..config.profiles import Absent, demand, exists, member_pair
from ..config.schema import Setting
from ..sqltext.quoting import text_literal
from ..storage.files import Folder
from ..system import small_files
from ..system.shell_command import shell_command
from .facts import Listed, Recovered, Service, Tables, UpgradeRequest
from .kubernetes import K8S_DQLITE
from .product import Product, force_if, has_columns

_MEMBERS, _OLD_MEMBERS = "core_cluster_members", "internal_cluster_members"  # since June 2024, and before
_VERSIONS = ("schema_internal", "schema_external", "api_extensions")
_DAEMON, _TRUSTSTORE = "daemon.yaml", "truststore"
_PATCH = "patch.global.sql"  # the daemon runs it at its start, and deletes it


class Microcluster(Product):
    database = "db.bin"
    upgrade = UpgradeRequest(("/core/internal/database", "/cluster/internal/database"), checks_host=True)
    data = "database"
    beside = f"../{_DAEMON}"
    signs = (frozenset([_MEMBERS]), frozenset([_OLD_MEMBERS]))
    noise = (f"{_MEMBERS}.heartbeat", f"{_OLD_MEMBERS}.heartbeat")
    secrets = ("cluster_configs.value",)  # k8sd's, with the keys of its authorities
    member_tables = (_MEMBERS, _OLD_MEMBERS)
    local_list = _TRUSTSTORE
    manages = True
    keeps_lost = True

    @property
    def transport(self) -> str:
        return "microcluster"

    def look(self, directory: str) -> dict[str, Setting]:
        nodes = f"{directory}/database/cluster.yaml"
        if not exists(nodes):
            raise Absent(f"{nodes}: no such file: this member belongs to no cluster yet")
        demand(nodes)
        return {"servers": f"file://{nodes}", **member_pair(directory)}

    def own_address(self, files: Folder) -> str:
        try:
            return _location(_beside(files.path, _DAEMON)).address if files.path else ""
        except OSError:
            return ""

    def local_members(self, files: Folder) -> list[Listed]:
        return [_location(path) for path in _trusted(files.path)] if files.path else []

    def members_sql(self, tables: Tables) -> str:
        table = _table(tables)
        if not has_columns(tables, table, "id name address role certificate"):
            return ""
        versions = ", ".join(column if column in tables[table] else "NULL" for column in _VERSIONS)
        return f"SELECT id, name, address, role, certificate, {versions} FROM {table} ORDER BY id"

    def member(self, row: Sequence[Any]) -> Listed:
        id, name, address, role, certificate, internal, external, extensions = row
        if extensions is not None:  # a list of names in JSON, which grows with each upgrade
            extensions = len(json.loads(extensions or "[]") or ())
        numbers = internal, external, extensions
        version = {column: int(number) for column, number in zip(_VERSIONS, numbers, strict=True) if number is not None}
        return Listed(
            str(name),
            str(address),
            is_pending=role == "PENDING",
            version=version,
            certificate=str(certificate),
            row=int(id),
        )

    def service(self, directory: str) -> Service:
        return Service.snap(self.tool) if self.name else Service()

    def add_command(self) -> str:
        return f"{self.tool} cluster add NAME"

    def remove_command(self, name: str, address: str, is_lost: bool) -> str:
        return shell_command(*self._remove(), *force_if(is_lost), "--", name or "NAME")

    def _remove(self) -> tuple[str, ...]:
        return self.tool, "cluster", "remove"

    def about_roles(self) -> str:
        return f"To take a member down for a while, run: {self.dqshell('drain', 'NAME')}"

    def cure_for_missing(self, member: Listed, nodes: int) -> str:
        remove = self.remove_command(member.name, member.address, is_lost=True)
        if nodes == 1:  # it would answer "Cannot leave a cluster with 1 members"
            spare = self.dqshell("add", "--id", "2", "--force", "--yes", member.address)
            remove = f"{spare} && {remove}"
        return f"To let it join again, or if it is gone for good, run: {remove}"

    def upgrade_sql(self, tables: Tables, member: Listed, newest: Listed) -> str:
        table = _table(tables)
        columns = ", ".join(member.version)
        newer = f"(SELECT {columns} FROM {table} WHERE id = {newest.row})"
        return f"UPDATE {table} SET ({columns}) = {newer} WHERE id = {member.row}"

    def recovery_objection(self) -> str:
        if not self.name:
            return "Name the product: -C microcloud, k8sd, microovn or microceph."
        return f"{self.title} has no command for this. --force recovers its list of members, but none of its services."

    def move_objection(self, tables: Collection[str]) -> tuple[str, str]:
        if _OLD_MEMBERS not in tables:
            return "", ""
        return "this old release keeps addresses in its database, which is not changed", "Keep the old addresses."

    def correct_files(self, done: Recovered, mark: str) -> list[str]:
        """Write new addresses wherever microcluster's own recovery does."""
        if not done.moved:
            return []
        daemon, truststore, patch = (_beside(done.directory, name) for name in (_DAEMON, _TRUSTSTORE, _PATCH))
        if not all(done.names.get(one.id) for one in done.moved):
            raise OSError(errno.ENOENT, "the name of a member is unknown", truststore)
        shutil.copy2(daemon, daemon + mark)
        shutil.copytree(truststore, truststore + mark)  # the daemon stumbles over other files inside it
        with open(patch + mark, "wb") as kept:
            if os.path.exists(patch):  # otherwise, an empty copy tells `restore_files` to delete it
                kept.write(small_files.read(patch))
        for one in done.moved:
            _write_address(f"{truststore}/{done.name(one)}.yaml", one.address)
        if done.kept[0] in done.moved:
            _write_address(daemon, done.kept[0].address)
        small_files.append(patch, f"\n{_moving_sql(done)}\n".encode())
        return [daemon, truststore, patch]

    def restore_files(self, directory: str, mark: str) -> None:
        daemon, truststore, patch = (_beside(directory, name) for name in (_DAEMON, _TRUSTSTORE, _PATCH))
        if os.path.exists(patch + mark):  # the last copy that `correct_files` makes
            shutil.copyfile(daemon + mark, daemon)
            shutil.copytree(truststore + mark, truststore, dirs_exist_ok=True)
            shutil.copyfile(patch + mark, patch)
            if not os.path.getsize(patch):
                os.unlink(patch)

    def steps_before_start(self, done: Recovered, is_corrected: bool) -> Iterator[str]:
        first = done.kept[0]
        if done.moved and not is_corrected:
            where = f"in the state directory of {done.named(first)}"
            if first in done.moved:
                yield f"Write '{_address_line(first.address)}' into {_DAEMON} {where}."
            for one in done.moved:
                yield f"Write '{_address_line(one.address)}' into {_TRUSTSTORE}/{done.name(one)}.yaml {where}."
            yield f"Write this into {_PATCH} {where}: {_moving_sql(done)}"
        if self.directories and f"{self.directories[0]}/" not in os.path.realpath(done.directory):
            what = "database"
            if done.moved and is_corrected:
                what = f"database, {_DAEMON}, {_TRUSTSTORE} and {_PATCH}"
            yield f"If this is a copy, put {what} back into {self.directories[0]} on {done.named(first)}."

    def steps_for_others(self, done: Recovered) -> Iterator[str]:
        first, *others = done.kept
        if done.moved:
            yield f"Copy the files of {_beside(done.directory, _TRUSTSTORE)} into that of {done.named(*others)}."
        for one in done.moved:
            if one != first:
                yield f"Write '{_address_line(one.address)}' into {_DAEMON} of {done.named(one)}."

    def steps_for_lost(self, done: Recovered) -> Iterator[str]:
        """A removal ends with calls to all other members. If one fails, only a heartbeat cleans the truststore."""
        steps = list(super().steps_for_lost(done))
        for step in steps[:-1]:
            yield f"Expect an error about another lost member; it works all the same. {step}"
        yield from steps[-1:]
        if len(steps) > 1:
            yield "Wait 20 seconds, until the truststore has forgotten them, too."


class _MicroCloud(Microcluster):
    def add_command(self) -> str:
        return "microcloud add"

    def _remove(self) -> tuple[str, ...]:
        return "microcloud", "remove"

    def recover_command(self, directory: str) -> str:
        return "microcloud cluster recover"


class _K8sd(Microcluster):
    def add_command(self) -> str:
        return "k8s get-join-token NAME"

    def _remove(self) -> tuple[str, ...]:
        return "k8s", "remove-node"

    def recover_command(self, directory: str) -> str:
        """Releases up to 1.35 insist on the directory of k8s-dqlite, and would recover that, too. Later ones have
        neither option."""
        usual = self.directories[0]
        state = os.path.dirname(os.path.realpath(directory)) if directory else usual
        words = ["/snap/k8s/current/bin/k8sd", "cluster-recover", f"--state-dir={state}"]
        # The root directory of the machine, which is not ours if its disk is mounted here.
        machine = state.removesuffix(usual) if state.endswith(usual) else ""
        if _k8s_release(machine) <= (1, 35):
            words += [f"--k8s-dqlite-state-dir={machine}{K8S_DQLITE}", "--skip-k8s-dqlite"]
        return shell_command(*words)


def _k8s_release(machine: str) -> tuple[int, ...]:
    """The release of the snap k8s below the root directory `machine`; () if unknown."""
    try:
        about = small_files.read(f"{machine}/snap/k8s/current/meta/snap.yaml")
    except OSError:
        return ()
    found = re.search(rb"^version: *['\"]?v?(\d+)\.(\d+)", about, re.MULTILINE)
    return tuple(map(int, found.groups())) if found else ()


def _table(tables: Collection[str]) -> str:
    return _MEMBERS if _MEMBERS in tables else _OLD_MEMBERS


def _moving_sql(done: Recovered) -> str:
    return " ".join(
        f"UPDATE {_MEMBERS} SET address = {text_literal(one.address)} WHERE name = {text_literal(done.name(one))};"
        for one in done.moved
    )


def _beside(directory: str, name: str) -> str:
    """A file in the state directory that a data directory is in."""
    return os.path.join(os.path.dirname(os.path.realpath(directory)), name)


def _trusted(directory: str) -> list[str]:
    """The files in the truststore beside a data directory. Raises OSError."""
    truststore = _beside(directory, _TRUSTSTORE)
    return [f"{truststore}/{name}" for name in sorted(os.listdir(truststore)) if name.endswith(".yaml")]


def _location(path: str) -> Listed:
    """The name and the address in daemon.yaml, or in a file of the truststore. Raises OSError."""
    import yaml

    try:
        content = yaml.load(small_files.read(path, small_files.YAML), yaml.BaseLoader)  # a name such as 007 is text
        return Listed(str(content["name"]), str(content["address"]))
    except (yaml.YAMLError, KeyError, TypeError):
        raise OSError(errno.EINVAL, "it has no name and address", path) from None


def _address_line(address: str) -> str:
    """YAML would take the bracket of IPv6 for a list."""
    return f'address: "{address}"' if address.startswith("[") else f"address: {address}"


def _write_address(path: str, address: str) -> None:
    """Replace the address in such a file. Raises OSError."""
    line = _address_line(address).encode()
    text = re.sub(rb"(?m)^address:.*$", lambda _: line, small_files.read(path, small_files.YAML))
    with open(path, "wb") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())


def _state(snap: str) -> tuple[str]:
    return (f"/var/snap/{snap}/common/state",)


MICROCLUSTER = Microcluster("", "the product", "PRODUCT")
"""Stands for a product of this family if nothing tells which."""

MICROCLOUD = _MicroCloud("microcloud", "MicroCloud", "microcloud", _state("microcloud"))
MICROOVN = Microcluster("microovn", "MicroOVN", "microovn", _state("microovn"))
MICROCEPH = Microcluster("microceph", "MicroCeph", "microceph", _state("microceph"), own_table="disks")
K8SD = _K8sd(
    "k8sd",
    "Canonical Kubernetes",
    "k8s",
    ("/var/snap/k8s/common/var/lib/k8sd/state",),
    own_table="cluster_configs",
    keeps="its own members",
)
