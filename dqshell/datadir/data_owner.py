"""Find out which node a data directory belongs to, and whether that node runs. Correct LXD's own list of members.

dqlite's own files do not tell. The files beside them do, and each product has its own:

    go-dqlite's app   info.yaml (this node) and cluster.yaml (the members) in the directory itself
    microcluster      the same, and ../daemon.yaml
    LXD, Incus        ../local.db, an SQLite database with the table raft_nodes
    dqlite_server     server-info in the directory itself (the C API of libdqlite that keeps its own list of nodes)
    dqshell sandbox   ../sandbox.json
"""

from __future__ import annotations

import errno
import json
import os
import shutil
import socket
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from sqlite3 import Connection, connect
from sqlite3 import Error as SqliteError

from .. import small_files
from ..draft import lock
from ..errors import reason_of
from ..shell_command import shell_command
from ..storage.configuration import StoredMember
from ..storage.directory import DataDirectory
from ..storage.files import Folder, HeldFolder
from ..storage.names import LOCK
from .page_file import open_database, scratch_database

APP, MICROCLUSTER, LXD, BARE = "app", "microcluster", "lxd", "bare"

# Products, as -C names them; LXD is one, too.
MICROK8S, K8S, INCUS, K8SD, MICROCLOUD = "microk8s", "k8s", "incus", "k8sd", "microcloud"
_PRODUCTS = {MICROK8S: APP, K8S: APP, LXD: LXD, INCUS: LXD}
_PRODUCTS |= dict.fromkeys((K8SD, MICROCLOUD, "microovn", "microceph"), MICROCLUSTER)

INFO, CLUSTER = "info.yaml", "cluster.yaml"
LOCAL = "local.db"


@dataclass(frozen=True)
class Owner:
    """The node that a directory belongs to. `kind`: APP, MICROCLUSTER, LXD (also Incus), or BARE for a program that
    uses libdqlite directly.

    `id` is 0 and `address` "" if unknown. `names`: the product's names for the members, by id.
    """

    kind: str
    id: int = 0
    address: str = ""
    names: Mapping[int, str] = field(default_factory=dict)


def owner_of(files: Folder) -> Owner:
    """Find the owner of a data directory, as far as possible. Changes nothing."""
    if _exists(files, f"../{LOCAL}"):
        return _lxd_member(files)
    if _exists(files, "../daemon.yaml"):
        return Owner(MICROCLUSTER, *_recorded(files, _read_info))
    if _exists(files, INFO):
        return Owner(APP, *_recorded(files, _read_info))
    return Owner(BARE, *_recorded(files, _read_server_info, _read_sandbox))


def product_of(owner: Owner, found: DataDirectory, shown: str, named: str | None) -> str:
    """The product that a directory belongs to, or the owner's kind.

    `named`: the user's choice with -C, which counts, because the directory may be a copy. Otherwise its path tells, in
    `shown` if it is in an archive.
    """
    if named in _PRODUCTS:
        return str(named)
    parts = os.path.realpath(found.path or shown).replace("k8s-dqlite", K8S).split("/")
    for product, kind in _PRODUCTS.items():
        if kind == owner.kind and product in parts:
            return product
    if owner.kind == LXD and found.snapshot and not found.snapshot.compressed:
        return INCUS  # LXD compresses them
    return owner.kind


def is_microcluster(product: str) -> bool:
    """Whether the product is made with microcluster, and so keeps its members in more places than dqlite's."""
    return product == MICROCLUSTER or _PRODUCTS.get(product) == MICROCLUSTER


def _exists(files: Folder, name: str) -> bool:
    try:
        files.open(name).close()
    except OSError:
        return False
    return True


def read(files: Folder, name: str, limit: int = small_files.LIMIT) -> bytes:
    """A small file. Raises OSError."""
    with files.open(name) as file:
        data = file.read(limit + 1)
    if len(data) > limit:
        raise OSError(errno.EFBIG, os.strerror(errno.EFBIG), name)
    return data


def _recorded(files: Folder, *readers: Callable[[Folder], tuple[int, str]]) -> tuple[int, str]:
    """The node's id and address, as the first of these readers finds them; 0 and "" if none does."""
    import yaml

    for reader in readers:
        try:
            return reader(files)
        except (OSError, ValueError, KeyError, TypeError, yaml.YAMLError):
            continue
    return 0, ""


def _read_info(files: Folder) -> tuple[int, str]:
    import yaml

    info = yaml.safe_load(read(files, INFO, small_files.YAML))
    return int(info["ID"]), str(info["Address"])


def _read_server_info(files: Folder) -> tuple[int, str]:
    """Read the three lines of the file: format, address, id."""
    form, address, id = read(files, "server-info").decode().splitlines()
    if form != "v1":
        raise ValueError("another format")
    return int(id), address


def _read_sandbox(files: Folder) -> tuple[int, str]:
    nodes = json.loads(read(files, "../sandbox.json"))["nodes"]
    names = {os.path.basename(one["home"]): one for one in nodes}  # the sandbox may be a copy at another path
    return int(names[files.name]["id"]), str(names[files.name]["address"])


def _lxd_member(files: Folder) -> Owner:
    try:
        with closing(_open_local(files)) as local:
            rows = local.execute("SELECT id, address, name FROM raft_nodes").fetchall()
            found = local.execute("SELECT value FROM config WHERE key = 'cluster.https_address'").fetchone()
    except (OSError, SqliteError):
        return Owner(LXD)
    own = str(found[0]) if found else ""
    id = next((int(row[0]) for row in rows if row[1] == own), 0)
    return Owner(LXD, id, own, {int(row[0]): str(row[2]) for row in rows})


def _open_local(files: Folder) -> Connection:
    """Open the SQLite database of LXD or Incus for reading. Raises OSError, sqlite3.Error."""
    if files.path:
        return open_database(local_database(files.path), timeout=1.0)
    file, connection = scratch_database()
    with file:
        file.write(read(files, f"../{LOCAL}", small_files.QUOTES_SQL))
    return connection


def why_running(directory: str, addresses: Iterable[str]) -> str:
    """Why the directory's node seems to be running, or "". `addresses`: where it or other nodes would listen.

    From dqlite 1.16.5 on, nodes hold a lock. An older idle node has no file open, but it listens. Nothing is sent to
    any address.
    """
    if _is_locked(os.path.join(directory, LOCK)):
        return f"{os.path.join(directory, LOCK)} is locked"
    if pid := _writer_of(os.path.realpath(directory)):
        return f"process {pid} writes to {directory}"
    for address in addresses:
        if _is_taken(address):
            return f"a program on this machine listens on {address}"
    return ""


@contextmanager
def steady(files: Folder) -> Iterator[tuple[Folder, str]]:
    """Files that do not change while they are read, and why their node seems to be running, or "". Raises OSError."""
    reason = why_running(files.path, ()) if files.path else ""
    if not reason:
        yield files, ""
        return
    with closing(HeldFolder(files.path)) as held:
        yield held, reason


def _is_locked(path: str) -> bool:
    try:
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
            lock(file.fileno())
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


def _writer_of(directory: str) -> int | None:
    """The pid of another process that has one of the directory's open segments open. Only root can see other users'
    processes."""
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with suppress(OSError):
            for one in os.listdir(f"/proc/{pid}/fd"):
                with suppress(FileNotFoundError):  # it was closed in the meantime
                    if os.readlink(f"/proc/{pid}/fd/{one}").startswith(f"{directory}/open-") and pid != os.getpid():
                        return pid
    return None


def _is_taken(address: str) -> bool:
    """Whether a process listens on this address of this machine. Names are not looked up."""
    host, _, port = address.rpartition(":")
    host = host.strip("[]")
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        socket.inet_pton(family, host)  # fails for a name
        with socket.socket(family) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind((host, int(port)))
    except (ValueError, OverflowError):
        return False
    except OSError as error:
        return error.errno == errno.EADDRINUSE
    return False


def correct_members(directory: str, mark: str, members: Sequence[StoredMember], names: Mapping[int, str]) -> None:
    """Replace the members in the database of LXD or Incus beside a data directory. Keep the old file, with `mark` after
    its name.

    After a recovery, a node leads that may have been a stand-by. dqlite knows that, but the product still finds the old
    role in this table, and refuses `cluster list`, `add` and `remove`. Its own recovery replaces the table's rows, too.

    Raises OSError, sqlite3.Error.
    """
    path = local_database(directory)
    kept = path + mark
    shutil.copy2(path, kept)
    there = os.stat(path)
    os.chown(kept, there.st_uid, there.st_gid)
    _replace_members(path, [(one.id, one.address, one.role, names.get(one.id, "")) for one in members])


def put_members_back(directory: str, mark: str) -> str:
    """Restore the members from the file that `correct_members` has kept. Returns why that failed, or ""."""
    path = local_database(directory)
    if not os.path.exists(path + mark):
        return ""
    try:
        with closing(connect(path + mark)) as old:
            _replace_members(path, old.execute("SELECT id, address, role, name FROM raft_nodes").fetchall())
    except OSError as error:
        return reason_of(error)
    except SqliteError as error:
        return str(error)
    return ""


def correction_by_hand(directory: str, id: int) -> str:
    """The command that does the same for a cluster of one member."""
    sql = f"DELETE FROM raft_nodes WHERE id <> {id}; UPDATE raft_nodes SET role = 0"
    return shell_command("sqlite3", "--", os.path.join(os.path.dirname(directory), LOCAL), sql)


def local_database(directory: str) -> str:
    """The database beside a data directory."""
    return os.path.join(os.path.dirname(os.path.realpath(directory)), LOCAL)


def _replace_members(path: str, rows: Sequence[tuple[object, ...]]) -> None:
    with closing(connect(path, timeout=1.0)) as local, local:
        local.execute("DELETE FROM raft_nodes")
        local.executemany("INSERT INTO raft_nodes (id, address, role, name) VALUES (?, ?, ?, ?)", rows)
