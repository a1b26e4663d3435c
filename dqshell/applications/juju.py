"""Tell dqshell how to reach the controller of Juju, how to list its members, and which commands to advise.

Juju deploys software. Its controller runs on one or several machines, which form a dqlite cluster. The cluster has the
database `controller`, and one for each model (a group of deployed applications), whose name is the model's UUID.

For `dqshell -C juju`, the servers come from dqlite/cluster.yaml in Juju's directory, such as /var/lib/juju. The
certificate and its key are inside a YAML file: an agent's agent.conf or, since 4.1, runtime.conf of the snap jujud.

The methods override those of `Application`, which documents them. See Juju's source: internal/database, domain/schema.
"""

import os
import re
from collections.abc import Collection, Iterator, Sequence
from typing import Any
lazy import ipaddress

lazy import yaml

from ..config import servers
from ..config.profiles import AccessDenied, NotInstalled, demand, exists
from ..config.setting_keys import Setting
from ..errors.classes import ConfigurationError, reason_of
from ..shell_command import shell_command
from ..system import small_files
from ..system.next_step import NextStep
from .application import Application, force_if, has_columns
from .member_facts import ListedMember, MemberPhase, MemberState, RecoveryFacts, Tables
from .member_files import MemberFiles, app_files, lasting_app_files

_CLIENT = "the machine from which you manage Juju"
_PREFIX = "controller-"  # of a member's name, before the controller's id
_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_ALIVE, _DYING, _DEAD = 0, 1, 2  # in controller_node.life_id
_PHASES = {_ALIVE: MemberPhase.IN_SERVICE, _DYING: MemberPhase.LEAVING}

# The names of the certificate and of its key, by file.
_PAIRS = {
    "runtime.conf": ("controller-cert", "controller-private-key"),
    "agent.conf": ("controllercert", "controllerkey"),
}


class Juju(Application):
    """A controller of Juju, which lists its members in the table controller_node."""

    description = "a Juju controller"
    database = "controller"
    data = "dqlite"
    files = MemberFiles(
        data,
        public=app_files(data),
        secret=("runtime.conf", "agents/*/*.conf", "system-identity", "server.pem"),
        needed=("*.conf",),
        lasting=(
            *lasting_app_files(data),
            "runtime.conf",
            "agents/machine-*/agent.conf",
            "agents/controller-*/agent.conf",
            "system-identity",
            "server.pem",
        ),
        elsewhere="its agents' programs, its object store, MongoDB, and the snap's common/agents/*/controller.conf",
    )
    signs = (frozenset(["controller_node"]), frozenset(["change_log", "change_log_namespace"]))
    noise = ("lease.start", "lease.expiry", "change_log", "change_log_witness")  # what Juju writes all the time
    secrets = (
        "secret_content.content",
        "secret_backend_config.content",
        "cloud_credential_attribute.value",
        "controller.system_identity",
        "autocert_cache.data",
        "model_migration.target_macaroons",
    )
    member_tables = ("controller_node",)
    model_tables = ("model", "user")
    in_memory = (
        "remembers how far it has read its table 'change_log'. A restore sets that table back, so Juju would overlook "
        "later changes"
    )

    def find_settings(self, directory: str) -> dict[str, Setting]:
        nodes = f"{directory}/dqlite/cluster.yaml"
        demand(nodes)
        listed = f"file://{nodes}"
        try:
            if all(map(_is_loopback, servers.read(listed).addresses)):
                return {"servers": listed, "transport": "tcp"}  # a single controller does not use TLS
        except ConfigurationError as error:
            raise NotInstalled(error.message) from None
        return {"servers": listed, "transport": "tls", **_find_key_pair(directory)}

    def uses(self, database: str) -> bool:
        return database == self.database or _UUID.fullmatch(database) is not None

    def data_elsewhere(self, tables: Collection[str]) -> str:
        """Recognise Juju 3 by its tables: it has `lease`, but neither `controller_node` nor `model`."""
        if "lease" not in tables or "controller_node" in tables or "model" in tables:
            return ""
        return "the database belongs to Juju 3, which keeps only leases in dqlite, and all other data in MongoDB"

    def members_sql(self, tables: Tables) -> str:
        if not has_columns(tables, "controller_node", "controller_id dqlite_node_id"):
            return ""
        # Older releases delete the row of a removed controller. Newer ones keep it as dead, and may have no address.
        columns = tables["controller_node"]
        has_life = "life_id" in columns
        address = next((name for name in ("dqlite_bind_address", "bind_address") if name in columns), "")
        life = "life_id" if has_life else str(_ALIVE)
        return (
            f"SELECT controller_id, {address or 'NULL'}, dqlite_node_id, {life} FROM controller_node "
            f"WHERE {life} IS NOT {_DEAD} ORDER BY controller_id"
        )

    def member(self, row: Sequence[Any]) -> ListedMember:
        """Read a row of controller_node. Its address has no port."""
        controller, host, id, life = row
        name = f"{_PREFIX}{controller}"
        address = str(host or "")
        state = MemberState(_PHASES.get(life, MemberPhase.UNKNOWN), stored_phase=life)
        if not id:  # dqlite_node_id is not set, as for a controller that has not finished joining
            return ListedMember(name, address, is_pending=life == _ALIVE, state=state)
        return ListedMember(name, address, int(id) % 2**64, state=state)  # older releases wrote the id with a sign

    def models_sql(self, tables: Tables) -> str:
        if not has_columns(tables, "model", "uuid name"):
            return ""
        owner = "''"
        if has_columns(tables, "model", "qualifier"):
            owner = "qualifier"
        elif has_columns(tables, "model", "owner_uuid") and has_columns(tables, "user", "uuid name"):
            owner = "(SELECT name FROM user WHERE user.uuid = model.owner_uuid)"
        return f"SELECT {owner}, name, uuid FROM model ORDER BY 2, 1"

    def overlooks_restore_of(self, table: str) -> bool:
        return True  # its triggers fill change_log, from which it learns of changes

    def remove_command(self, name: str, address: str, is_lost: bool) -> str:
        if not name:
            return ""
        machine = name.removeprefix(_PREFIX)
        return shell_command("juju", "remove-machine", "-m", "controller", *force_if(is_lost), machine)

    def how_to_run(self, command: str, member: str = "") -> str:
        return super().how_to_run(command, _CLIENT)

    def how_to_add(self) -> str:
        add = shell_command("juju", "add-unit", "-m", "controller", "controller")
        return f"use `{shell_command('juju', 'enable-ha')}` if you have Juju 3. For Juju 4, {self.how_to_run(add)}"

    def how_to_remove(self, name: str, address: str, is_lost: bool) -> str:
        return super().how_to_remove(name or "MACHINE", address, is_lost)  # Juju 3 does not tell the names

    def how_to_restart_all(self, at_once: bool = False) -> str:
        return "restart jujud on all controllers, one at a time"

    def steps_for_lost(self, recovery: RecoveryFacts) -> Iterator[NextStep]:
        for member in recovery.lost:
            remove = self.remove_command(recovery.names.get(member.id) or "MACHINE", member.address, is_lost=True)
            yield NextStep(f"To remove {recovery.named(member)} from Juju, go to {_CLIENT}, and run", remove)


def _is_loopback(address: str) -> bool:
    host = address.rpartition(":")[0].strip("[]")
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def _find_key_pair(directory: str) -> dict[str, Setting]:
    """The controller's certificate and key, from the first file that has them. Raises NotInstalled, AccessDenied."""
    if pair := _key_pair_in(f"{directory}/runtime.conf"):
        return pair
    agents = f"{directory}/agents"
    try:
        names = sorted(name for name in os.listdir(agents) if name.startswith(("machine-", "controller-")))
    except FileNotFoundError:
        raise NotInstalled(f"{agents}: no such directory") from None
    except OSError as error:
        raise AccessDenied(f"{agents}: {reason_of(error)}") from None
    for file in _PAIRS:
        for name in names:
            if pair := _key_pair_in(f"{agents}/{name}/{file}"):
                return pair
    raise NotInstalled(f"{agents}: there is no controller among the agents in this directory")


def _key_pair_in(path: str) -> dict[str, Setting]:
    """The settings for the certificate and the key in this file; empty unless it has both. Raises AccessDenied."""
    if not exists(path):
        return {}
    demand(path)
    try:
        content = yaml.safe_load(small_files.read(path, small_files.MAX_YAML_BYTES))
    except OSError, yaml.YAMLError:
        return {}
    if not isinstance(content, dict):
        return {}
    cert, key = (content.get(name) for name in _PAIRS[os.path.basename(path)])
    if isinstance(cert, str) and isinstance(key, str):
        return {"cert": _file_in_memory("cert", cert), "key": _file_in_memory("key", key)}
    return {}


def _file_in_memory(name: str, text: str) -> str:
    """The path of a file that contains this text, exists only in memory, and disappears with the program.

    `dqshell config` shows settings, so a setting must not contain the key itself. The key must not be written to disk,
    either.
    """
    descriptor = small_files.in_memory(f"dqshell-{name}", text.encode())
    return f"/proc/self/fd/{descriptor}"


JUJU = Juju("juju", "Juju", "juju", ("/var/snap/jujud/current", "/var/lib/juju"))
