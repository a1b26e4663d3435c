"""Find the clusters that other products run on this machine: the location of their files, and how to reach their nodes.

Paths are those of snaps and Debian packages. The meaning of a product's files comes from its source: k8s-dqlite
(pkg/server), microcluster (internal/sys, internal/db), LXD (lxd/cluster/gateway.go), Incus, and Juju
(internal/database). Nothing is ever written there.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Mapping
from contextlib import closing
from functools import partial

from .. import small_files
from ..errors import ConfigurationError, Error, SandboxError, reason_of
from ..shell_command import shell_command
from .schema import Setting
from .servers import read

Look = Callable[[str], dict[str, Setting]]


class Absent(Exception):
    """The product is not installed, or cannot be reached in this form. The message gives the reason. `advice`: what
    works instead."""

    def __init__(self, reason: str, advice: str = "") -> None:
        super().__init__(reason)
        self.advice = advice


class Denied(Exception):
    """We may not read the product's files. The message names the first one."""


def _root(variables: Mapping[str, str]) -> str:
    """The directory before all paths of products; "" for the real file system."""
    return variables.get("DQSHELL_ROOT", "").rstrip("/")


def _exists(path: str) -> bool:
    """Whether the file exists. Raises Denied if we may not check."""
    try:
        os.stat(path)
    except (FileNotFoundError, NotADirectoryError):
        return False
    except OSError as error:
        raise Denied(f"{path}: {reason_of(error)}") from None
    return True


def _demand(*paths: str) -> None:
    """Raise Absent or Denied unless all of these files can be read."""
    for path in paths:
        try:
            descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK)  # do not wait for a pipe
            is_file = stat.S_ISREG(os.fstat(descriptor).st_mode)
            os.close(descriptor)
        except (FileNotFoundError, NotADirectoryError):
            raise Absent(f"{path}: no such file") from None
        except OSError as error:
            raise Denied(f"{path}: {reason_of(error)}") from None
        if not is_file:
            raise Absent(f"{path}: not a file")


class Profile:
    """One product.

    look         finds the settings in one of its `directories`
    static       settings that always apply
    variable     the environment variable that names its directory
    data         where dqlite's files are, relative to that directory
    """

    def __init__(
        self, name: str, title: str, look: Look, transport: str, database: str, *directories: str, **more: str
    ) -> None:
        self.name = name
        self.title = title
        self.look = look
        self.static: dict[str, Setting] = {"transport": transport} if transport else {}
        self.static["database"] = database
        self.directories = directories
        self.variable = more.get("variable", "")
        self.data = more.get("data", "")

    def _places(self, variables: Mapping[str, str]) -> list[str]:
        named = variables.get(self.variable)
        return [named] if named else [_root(variables) + path for path in self.directories]

    def data_directories(self, variables: Mapping[str, str]) -> list[str]:
        """The directories of dqlite's files on this machine, whether the node runs or not. Raises Absent, Denied."""
        places = [os.path.join(place, self.data).rstrip("/") for place in self._places(variables)]
        found = [place for place in places if _exists(place)]
        if not found:
            raise Absent(f"no {' or '.join(places)}")
        return found

    def find(self, variables: Mapping[str, str]) -> dict[str, Setting]:
        """The settings of the cluster on this machine. Raises Absent, Denied."""
        directories = self._places(variables)
        failure: Exception = Absent(f"no {' or '.join(directories)}")
        for directory in directories:
            try:
                if _exists(directory):
                    return {**self.static, **self.look(directory)}
            except Denied as error:
                failure = error
            except Absent as error:
                failure = failure if isinstance(failure, Denied) else error
        raise failure


def _go_dqlite(directory: str) -> dict[str, Setting]:
    """The directory of a go-dqlite app: nodes and clients share one certificate."""
    nodes, cert, key = (f"{directory}/{name}" for name in ("cluster.yaml", "cluster.crt", "cluster.key"))
    _demand(nodes, cert, key)
    return {"servers": f"file://{nodes}", "cert": cert, "key": key}


def _microcluster(directory: str) -> dict[str, Setting]:
    """The state directory of microcluster: each member has its own certificate, and all servers show the cluster's."""
    nodes = f"{directory}/database/cluster.yaml"
    if not _exists(nodes):
        raise Absent(f"{nodes}: no such file: this member belongs to no cluster yet")
    _demand(nodes)
    return {"servers": f"file://{nodes}", **_member(directory)}


def _lxd(directory: str, name: str = "lxd", own: str = "lxd sql") -> dict[str, Setting]:
    """The directory of LXD or Incus. An SQLite database lists the members. `own`: the product's command for SQL."""
    database = f"{directory}/database/local.db"
    _demand(database)
    members = [address for address in _raft_nodes(database) if address not in ("", "1")]
    if not members or not _exists(f"{directory}/cluster.crt"):
        look = shell_command("dqshell", "-C", name, "inspect")
        copy = shell_command("dqshell", "backup", "db.bin", "FILE", "--directory", f"{directory}/database/global")
        raise Absent(
            f"{directory}: not clustered, so only `{own}` reaches its database",
            advice=f"To read its files: {look}\n  To copy its database: {copy}",
        )
    return {"servers": ",".join(members), **_member(directory)}


def _member(directory: str) -> dict[str, Setting]:
    """Use the member's own certificate as a client, and expect the cluster's certificate from servers."""
    cert, key, pin = (f"{directory}/{name}" for name in ("server.crt", "server.key", "cluster.crt"))
    _demand(cert, key, pin)
    return {"cert": cert, "key": key, "pin": pin}


def _raft_nodes(path: str) -> list[str]:
    """The members in LXD's local.db, voters first."""
    import sqlite3
    from urllib.parse import quote

    try:
        with closing(sqlite3.connect(f"file:{quote(path)}?mode=ro", uri=True, timeout=1.0)) as local:
            rows = local.execute("SELECT address FROM raft_nodes ORDER BY role, id").fetchall()
    except sqlite3.Error as error:
        raise Absent(f"{path}: {error}") from None
    return [str(row[0]) for row in rows]


def _juju(directory: str) -> dict[str, Setting]:
    """A Juju controller. The certificate is in the agent's configuration."""
    nodes = f"{directory}/dqlite/cluster.yaml"
    _demand(nodes)
    servers = f"file://{nodes}"
    try:
        if all(address.startswith("127.") for address in read(servers).addresses):
            return {"servers": servers, "transport": "tcp"}  # a single controller does not use TLS
    except ConfigurationError as error:
        raise Absent(error.message) from None
    return {"servers": servers, "transport": "tls", **_agent(f"{directory}/agents")}


def _agent(agents: str) -> dict[str, Setting]:
    """The controller's certificate and key, from the agent.conf of the agent that has them."""
    import yaml

    try:
        names = sorted(os.listdir(agents))
    except FileNotFoundError:
        raise Absent(f"{agents}: no such directory") from None
    except OSError as error:
        raise Denied(f"{agents}: {reason_of(error)}") from None
    for name in names:
        path = f"{agents}/{name}/agent.conf"
        if not name.startswith(("machine-", "controller-")) or not _exists(path):
            continue
        _demand(path)
        try:
            content = yaml.safe_load(small_files.read(path, small_files.YAML))
        except (OSError, yaml.YAMLError):
            continue
        found = content if isinstance(content, dict) else {}
        cert, key = found.get("controllercert"), found.get("controllerkey")
        if isinstance(cert, str) and isinstance(key, str):
            return {"cert": _in_memory("cert", cert), "key": _in_memory("key", key)}
    raise Absent(f"{agents}: no controller among the agents")


def _in_memory(name: str, text: str) -> str:
    """The path of a file that contains this text, exists only in memory, and disappears with the program.

    `dqshell config` shows settings, so a setting must not contain the key itself. The key must not be written to disk,
    either.
    """
    descriptor = os.memfd_create(f"dqshell-{name}")
    os.fchmod(descriptor, 0o600)
    os.write(descriptor, text.encode())
    return f"/proc/self/fd/{descriptor}"


class _Sandbox(Profile):
    """The cluster of `dqshell sandbox up`."""

    def find(self, variables: Mapping[str, str]) -> dict[str, Setting]:
        if root := _root(variables):
            raise Absent(f"not looked for below {root}")
        from . import sandbox as record

        try:
            sandbox = record.read(record.default_directory())
        except SandboxError as error:
            raise Absent(error.message) from None
        servers, transport = ",".join(sandbox.addresses), "tls" if sandbox.tls else "tcp"
        found = {**self.static, "create": True, "servers": servers, "transport": transport}
        return {**found, "cert": sandbox.cert, "key": sandbox.key} if sandbox.tls else found

    def data_directories(self, variables: Mapping[str, str]) -> list[str]:
        from . import sandbox as record

        self.find(variables)
        return [record.default_directory()]


ALL = (
    Profile("microk8s", "MicroK8s", _go_dqlite, "tls", "k8s", "/var/snap/microk8s/current/var/kubernetes/backend"),
    Profile(
        *("k8s", "Canonical Kubernetes: what Kubernetes keeps", _go_dqlite, "tls", "k8s"),
        "/var/snap/k8s/common/var/lib/k8s-dqlite",
    ),
    Profile(
        *("k8sd", "Canonical Kubernetes: its own members", _microcluster, "microcluster", "db.bin"),
        "/var/snap/k8s/common/var/lib/k8sd/state",
        data="database",
    ),
    Profile(
        *("lxd", "LXD", _lxd, "lxd", "db.bin", "/var/snap/lxd/common/lxd", "/var/lib/lxd"),
        variable="LXD_DIR",
        data="database/global",
    ),
    Profile(
        *("incus", "Incus", partial(_lxd, name="incus", own="incus admin sql"), "incus", "db.bin", "/var/lib/incus"),
        variable="INCUS_DIR",
        data="database/global",
    ),
    Profile("juju", "a Juju controller", _juju, "", "controller", "/var/lib/juju", data="dqlite"),
    *(
        Profile(name, title, _microcluster, "microcluster", "db.bin", f"/var/snap/{name}/common/state", data="database")
        for name, title in (("microcloud", "MicroCloud"), ("microovn", "MicroOVN"), ("microceph", "MicroCeph"))
    ),
    _Sandbox("sandbox", "the sandbox", lambda *_: {}, "", "demo"),
)


def survey(variables: Mapping[str, str]) -> tuple[list[Profile], list[tuple[Profile, Denied]]]:
    """The products whose clusters can be reached here, and those whose files we may not read, with the reason."""
    here, denied = [], []
    for profile in ALL:
        try:
            profile.find(variables)
        except Absent:
            continue
        except Denied as error:
            denied.append((profile, error))
        else:
            here.append(profile)
    return here, denied


def data_directories(variables: Mapping[str, str], name: str | None) -> list[str]:
    """The directories of dqlite's files for a product. `name`: None if not given. Raises Error."""
    if not name:
        products = ", ".join(profile.name for profile in ALL)
        raise ConfigurationError("no directory given", advice=f"Name one, or use -C with one of: {products}.")
    profile = next((profile for profile in ALL if profile.name == name), None)
    if profile is None:
        raise ConfigurationError(f"cannot tell where the data of {name!r} is", advice="Name the directory.")
    try:
        return profile.data_directories(variables)
    except Absent as error:
        raise Error(f"{profile.title}: {error}") from None
    except Denied as error:
        raise Error(f"{profile.title}: cannot read {error}", advice="Try sudo.") from None
