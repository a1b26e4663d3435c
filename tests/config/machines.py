"""Root file systems as applications make them, for profiles to look at (through DQSHELL_ROOT)."""

import ctypes
import os
import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import yaml

from tests.certificates import Pair

MICROK8S = "/var/snap/microk8s/current/var/kubernetes/backend"
MICROCLOUD = "/var/snap/microcloud/common/state"
LXD = "/var/lib/lxd"

ADDRESSES = ("n1.invalid:19001", "n2.invalid:19001")

_PR_SET_DUMPABLE = 4


@contextmanager
def public() -> Iterator[Path]:
    """A directory that other users may look into, as those of pytest are not."""
    before = os.umask(0o022)
    try:
        with TemporaryDirectory() as directory:
            Path(directory).chmod(0o755)
            yield Path(directory)
    finally:
        os.umask(before)


@contextmanager
def as_another_user() -> Iterator[None]:
    """For root only. The change closes our files in /proc to our children, so they are opened again afterwards."""
    os.seteuid(65534)
    try:
        yield
    finally:
        os.seteuid(0)
        ctypes.CDLL(None).prctl(_PR_SET_DUMPABLE, ctypes.c_ulong(1))


@contextmanager
def closed(path: Path) -> Iterator[None]:
    """Nobody lets us look at this path."""
    with ExitStack() as afterwards:
        path.chmod(0)
        afterwards.callback(path.chmod, 0o700)
        if os.geteuid() == 0:  # who may read everything
            afterwards.enter_context(as_another_user())
        yield


def write(root: Path, path: str, text: str = "x") -> None:
    file = root / path.lstrip("/")
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    if path.endswith(".key"):
        file.chmod(0o600)


def cluster_yaml(addresses: Iterable[str], ids: Iterable[int] = range(1, 100)) -> str:
    """As go-dqlite writes it."""
    nodes = [{"ID": id, "Address": address, "Role": 0} for id, address in zip(ids, addresses, strict=False)]
    return str(yaml.safe_dump(nodes))


def go_dqlite(
    root: Path, directory: str = MICROK8S, addresses: Iterable[str] = ADDRESSES, cert: str = "x", key: str = "x"
) -> None:
    """What go-dqlite's app leaves in its directory."""
    write(root, f"{directory}/cluster.yaml", cluster_yaml(addresses))
    write(root, f"{directory}/cluster.crt", cert)
    write(root, f"{directory}/cluster.key", key)


def microcluster(root: Path, directory: str = MICROCLOUD) -> None:
    write(root, f"{directory}/database/cluster.yaml", cluster_yaml(ADDRESSES))
    for name in ("server.crt", "server.key", "cluster.crt", "cluster.key"):
        write(root, f"{directory}/{name}")


def lxd(root: Path, directory: str = LXD, addresses: Iterable[str] = ("n1.invalid:8443",)) -> None:
    """LXD 5.0's table of members, which is empty in one that is not clustered. Of several, the first is a spare."""
    path = root / directory.lstrip("/") / "database"
    path.mkdir(parents=True)
    members = list(addresses)
    with closing(sqlite3.connect(path / "local.db")) as local:
        local.execute(
            "CREATE TABLE raft_nodes (id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, address TEXT NOT NULL, "
            "role INTEGER NOT NULL DEFAULT 0, name TEXT NOT NULL DEFAULT '', UNIQUE (address))"
        )
        rows = [(address, 2 if address == members[0] and members[1:] else 0) for address in members]
        local.executemany("INSERT INTO raft_nodes (address, role) VALUES (?, ?)", rows)
        local.commit()
    for name in ("server.crt", "server.key", "cluster.crt") if members else ("server.crt", "server.key"):
        write(root, f"{directory}/{name}")


def lxd_member(home: Path, addresses: Sequence[str], pair: Pair, trusted: Mapping[str, str]) -> None:
    """The files of m1, the first of the members m1, m2, ... `trusted`: the fingerprints in its local.db, by name."""
    lxd(home, "", addresses)
    with closing(sqlite3.connect(home / "database/local.db")) as local, local:
        local.execute("UPDATE raft_nodes SET name = 'm' || id, role = 0")
        local.execute("CREATE TABLE config (key, value)")
        local.execute("INSERT INTO config VALUES ('cluster.https_address', ?)", addresses[:1])
        local.execute("CREATE TABLE certificates (name, fingerprint)")
        local.executemany("INSERT INTO certificates VALUES (?, ?)", trusted.items())
    for name, source in ("server.crt", pair.cert), ("server.key", pair.key), ("cluster.crt", pair.cert):
        write(home, name, Path(source).read_text("ascii"))
    (home / "database/global").mkdir()


def juju(root: Path, addresses: Iterable[str], cert: str = "the certificate\n", key: str = "the key\n") -> None:
    """A controller, and an agent of something else beside it."""
    write(root, "/var/lib/juju/dqlite/cluster.yaml", cluster_yaml(addresses))
    write(root, "/var/lib/juju/agents/unit-ubuntu-0/agent.conf", "tag: unit-ubuntu-0\n")
    conf = {"tag": "machine-0", "controllercert": cert, "controllerkey": key}
    write(root, "/var/lib/juju/agents/machine-0/agent.conf", "# format 2.0\n" + yaml.safe_dump(conf))
