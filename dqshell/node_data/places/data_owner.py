"""Find out which node a data directory belongs to, and whether that node runs.

A log lists all members, but does not say which of them wrote it. `inspect` and `recover` need to know that, and must
not take a running node's files for a stopped one's. The "owner" of a directory is its node, not a user. It is named in
other files, which the program around dqlite writes:

    go-dqlite's app   info.yaml (this node) and cluster.yaml (the members) in the directory itself
    dqlite_server     server-info in the directory itself (the C API of libdqlite that keeps its own list of nodes)
    dqshell sandbox   ../sandbox.json
    applications      see `Application.own_address` and `Application.local_members`

A node counts as running if its lock file is locked, if a process has one of its open segments open, or if a program
listens at its address. A running node has its lock file open from dqlite 1.16.5 on, and an open segment once it has
written. /proc shows these files, but only root can see those of other users' processes. A `process` is a folder such as
/proc/1234.
"""

import errno
import os
import socket
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
lazy import json

lazy import yaml

from ...system import small_files
lazy from ... import applications
lazy from ...applications import PLAIN, Application
lazy from ...data_directory.directory_content import DataDirectory
lazy from ...data_directory.folders import Folder
lazy from ...data_directory.names import LOCK, open_segments
lazy from ...system.atomic_file import lock

APP, BARE = "app", "bare"
INFO, CLUSTER = "info.yaml", "cluster.yaml"

_UNUSABLE_FILE = (OSError, ValueError, KeyError, TypeError, OverflowError, RecursionError)

type _Family = Application  # a field of that type would load all applications


@dataclass(frozen=True)
class Owner:
    """The node that a data directory belongs to, as far as the files beside dqlite's tell."""

    kind: str  # APP if there is an info.yaml or cluster.yaml of go-dqlite's package `app`; otherwise BARE
    id: int = 0  # 0 if unknown
    address: str = ""  # "" if unknown
    # By the files beside the directory. LXD may stand for Incus, and it is PLAIN if unknown.
    family: _Family = field(default_factory=lambda: PLAIN)
    names: Mapping[str, str] = field(default_factory=dict)  # the application's names for the members, by address
    roles: Mapping[int, int] = field(default_factory=dict)  # the roles in the application's own list of members, by id


def owner_of(files: Folder) -> Owner:
    """Find the owner of a data directory, as far as possible. Changes nothing.

    go-dqlite's files are tried first, then the application's own, and then server-info and sandbox.json.
    """
    family = applications.by_files(files)
    try:
        members = family.local_members(files)
    except OSError:
        members = []
    names = {member.address: member.name for member in members if member.name}
    if _exists(files, INFO) or _exists(files, CLUSTER):
        return Owner(APP, *_recorded_node(files, _read_info), family, names, _listed_roles(files))
    if address := family.own_address(files):
        id = next((member.id or 0 for member in members if member.address == address), 0)
        roles = {member.id: member.role for member in members if member.id and member.role is not None}
        return Owner(BARE, id, address, family, names, roles)
    return Owner(BARE, *_recorded_node(files, _read_server_info, _read_sandbox), family, names)


def application_of(owner: Owner, directory: DataDirectory, shown: str, named: str | None) -> Application:
    """The application that a directory belongs to, or PLAIN.

    PLAIN stands for a program that dqshell does not know. `named` is the user's choice with -C, which wins, because the
    directory may be a copy whose path tells nothing. Without -C, the path decides among the applications that are built
    like `owner.family`, such as LXD and Incus. Inside a tar file, `shown` serves as the path.
    """
    if application := applications.by_name(named):
        return application
    if owner.kind == BARE and owner.family is PLAIN:
        return PLAIN
    compresses = not directory.snapshot or directory.snapshot.compressed  # LXD does, and Incus does not
    return applications.by_path(owner.family, directory.path or shown, compresses)


def _exists(files: Folder, name: str) -> bool:
    try:
        files.open(name).close()
    except OSError as error:
        return isinstance(error, PermissionError)  # the file exists, but we may not read it
    return True


def read(files: Folder, name: str, limit: int = small_files.MAX_FILE_BYTES) -> bytes:
    """Read a file of at most `limit` bytes. Raises OSError."""
    with files.open(name) as file:
        data = file.read(limit + 1)
    if len(data) > limit:
        raise OSError(errno.EFBIG, os.strerror(errno.EFBIG), name)
    return data


def _recorded_node(files: Folder, *readers: Callable[[Folder], tuple[int, str]]) -> tuple[int, str]:
    """The node's id and address, as the first of these readers finds them; 0 and "" if none does."""
    for reader in readers:
        try:
            return reader(files)
        except (*_UNUSABLE_FILE, yaml.YAMLError):
            continue
    return 0, ""


def _read_info(files: Folder) -> tuple[int, str]:
    info = yaml.safe_load(read(files, INFO, small_files.MAX_YAML_BYTES))
    return int(info["ID"]), str(info["Address"])


def _listed_roles(files: Folder) -> dict[int, int]:
    """The roles in cluster.yaml, by id.

    Returns none if the file is unusable, or has the id 0. A new node's file has only addresses, each with that id.
    """
    try:
        nodes = yaml.safe_load(read(files, CLUSTER, small_files.MAX_YAML_BYTES))
        roles = {int(node["ID"]): int(node["Role"]) for node in nodes}
    except (*_UNUSABLE_FILE, yaml.YAMLError):
        return {}
    return {} if 0 in roles else roles


def _read_server_info(files: Folder) -> tuple[int, str]:
    """Read the three lines of the file: format, address, id."""
    form, address, id = read(files, "server-info").decode().splitlines()
    if form != "v1":
        raise ValueError("another format")
    return int(id), address


def _read_sandbox(files: Folder) -> tuple[int, str]:
    nodes = json.loads(read(files, "../sandbox.json"))["nodes"]
    by_home = {os.path.basename(node["home"]): node for node in nodes}  # the sandbox may be a copy at another path
    return int(by_home[files.name]["id"]), str(by_home[files.name]["address"])


def why_running(directory: str, addresses: Iterable[str]) -> str:
    """Why the directory's node seems to be running, or "". `addresses` are checked for a listening program.

    From dqlite 1.16.5 on, nodes hold a lock. An older node that is idle has no file open, so only its address shows it.
    Nothing is sent to any address: we only try to bind to it.
    """
    if _is_locked(os.path.join(directory, LOCK)):
        return f"{os.path.join(directory, LOCK)} is locked"
    if pid := _writer_of(os.path.realpath(directory)):
        return f"process {pid} writes to {directory}"
    for address in addresses:
        if _bind_error(address) == errno.EADDRINUSE:
            return f"a program on this machine listens on {address}"
    return ""


def _is_locked(path: str) -> bool:
    """Whether another process holds the lock of this file. The only way to find out is to take it for a moment."""
    try:
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
            lock(file.fileno())
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


def _writer_of(directory: str) -> int | None:
    """The pid of another process that has a file open-* of this directory open."""
    for pid in process_ids():
        paths = open_files(f"/proc/{pid}").values()
        if pid != os.getpid() and any(path.startswith(f"{directory}/open-") for path in paths):
            return pid
    return None


def is_of_this_machine(address: str) -> bool:
    """Whether this machine has the IP address in `address`; also True if it has a host name. Nothing is sent."""
    host = address.rpartition(":")[0]
    return _bind_error(f"{host}:0") != errno.EADDRNOTAVAIL  # a socket can bind only to an address of this machine


def _bind_error(address: str) -> int | None:
    """The errno with which a socket fails to bind to this address, if any. Names are not looked up."""
    host, _, port = address.rpartition(":")
    host = host.strip("[]")
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        socket.inet_pton(family, host)  # fails for a name
        with socket.socket(family) as probe:
            # Otherwise, the recently closed connections of a stopped node would count.
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind((host, int(port)))
    except ValueError, OverflowError:
        return None
    except OSError as error:
        return error.errno
    return None


def process_ids() -> list[int]:
    """The ids of all processes, in rising order. Raises OSError."""
    return sorted(map(int, filter(str.isdigit, os.listdir("/proc"))))


def open_files(process: str) -> dict[str, str]:
    """The open files of a process, by the path of their descriptors."""
    files = {}
    with suppress(OSError), os.scandir(f"{process}/fd") as descriptors:
        for descriptor in descriptors:
            with suppress(FileNotFoundError):  # it was closed in the meantime
                files[descriptor.path] = os.readlink(descriptor.path)
    return files


def directories_in_use(process: str) -> list[str]:
    """The directories in which a process has dqlite's lock file or an open segment open."""
    directories = set()
    for descriptor, path in open_files(process).items():
        directory, name = os.path.split(path)
        with suppress(OSError):
            # In a container, the path may mean another file than it does for us. `samefile` rules that out.
            if (name == LOCK or open_segments([name])) and os.path.samefile(descriptor, path):
                directories.add(directory)
    return sorted(directories)
