"""Check and write the files that go-dqlite's `app` keeps in a data directory.

    info.yaml     the id and the address with which the node starts
    cluster.yaml  the addresses at which the program looks for the leader
    join          the node is new, and the program must add it to the cluster before it serves

dqlite itself reads none of them, so nothing keeps them from contradicting the log.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from ..errors import reason_of
from ..storage.configuration import StoredMember
from ..storage.damage import Finding
from ..storage.description import DataDirectory
from ..storage.files import Folder
from ..storage.start import BOOTSTRAP_ID
from ..system import small_files
from ..system.shell_command import shell_command
from .data_owner import APP, CLUSTER, INFO, Owner, read
from .diagnosis import Diagnosis

JOIN = "join"

_NO_START = "The program does not start."

# What programs keep beside dqlite's files.
_USUAL = {INFO, CLUSTER, JOIN, "cluster.crt", "cluster.key", "failure-domain", "init.yaml", "localnode.yaml"}
_USUAL |= {"tuning.yaml", "update.yaml", "db.bin", "db.bin-wal", "server-info", "node-store", "node.log"}


class _Flawed(Exception):
    """A file is of no use to the program."""


@dataclass(frozen=True)
class _Node:
    id: int
    address: str


def unknown_files(found: DataDirectory) -> list[Finding]:
    """The findings for files that belong neither to dqlite nor to a known program, and are not damage."""
    explained = _USUAL | {one.file for one in (*found.damage, *found.notes)}
    what = "neither dqlite nor a known program writes such a file"
    return [Finding(name, "unknown", what) for name in found.foreign if name not in explained]


def belongs_to_app(found: DataDirectory, owner: Owner) -> bool:
    """Whether the program is made with go-dqlite's app, also if both of its files are gone."""
    has_traces = "cluster.crt" in found.foreign or any(one.id == BOOTSTRAP_ID for one in found.members)
    return owner.kind == APP or (not owner.id and has_traces)


def check_both_missing(found: DataDirectory, owner: Owner, member: StoredMember | None) -> Iterator[Diagnosis]:
    """A note if both files are missing. That may be no damage: a copy need not have them."""
    if owner.kind != APP and belongs_to_app(found, owner) and not (member and member.id == BOOTSTRAP_ID):
        finding = Finding("", "missing", f"there is neither {INFO} nor {CLUSTER}")
        means = "Without them, a program made with go-dqlite starts under another ID."
        yield Diagnosis(finding, means, "Put them back. dqshell recover writes them, too.")


def check_app_files(found: DataDirectory, member: StoredMember | None, shown: str) -> Iterator[Diagnosis]:
    """Compare the files with the log. `member`: the node that the directory belongs to, if known."""
    if INFO not in found.foreign and CLUSTER not in found.foreign:
        return
    for name, other in ((INFO, CLUSTER), (CLUSTER, INFO)):
        remedy = _write_info(member) if name == INFO else _write_cluster(found.members)
        if name not in found.foreign:
            yield Diagnosis(Finding(name, "missing", f"there is only {other}"), _NO_START, *remedy)
            continue
        try:
            nodes = _read_nodes(found.files, name)
        except _Flawed as flaw:
            means = "The program does not start, or finds no node."
            yield Diagnosis(Finding(name, "corrupt", str(flaw)), means, *remedy)
        except OSError as error:
            finding = Finding(name, "unreadable", f"it cannot be read: {reason_of(error)}")
            if isinstance(error, PermissionError):
                remedy = "Try sudo.", []
            yield Diagnosis(finding, "It was not checked.", *remedy)
        else:
            if name == INFO:
                yield from _check_info(nodes[0], found, member, shown)
            elif found.members and {one.address for one in nodes}.isdisjoint(one.address for one in found.members):
                finding = Finding(name, "contradiction", "it lists the address of no member that the log has")
                yield Diagnosis(finding, "The program finds no leader.", *remedy)


def _check_info(node: _Node, found: DataDirectory, member: StoredMember | None, shown: str) -> Iterator[Diagnosis]:
    listed = next((one for one in found.members if one.id == node.id), None)
    if listed and JOIN in found.foreign:
        finding = Finding(JOIN, "contradiction", "it says that the node has yet to join, but it is a member")
        yield Diagnosis(finding, "The program does not start, or never gets ready.", "Delete this file.")
    if found.members and not listed and JOIN not in found.foreign:
        finding = Finding(INFO, "contradiction", f"its ID {node.id} is no member's")
        means = "The node never votes or leads: it was removed from the cluster, or the file is wrong."
        yield Diagnosis(finding, means, *_write_info(member))
    elif listed and listed.address != node.address:
        what = f"it has the address {node.address}, but the log has {listed.address}"
        everyone = ",".join(one.address for one in found.members)
        move = shell_command(
            "dqshell", "recover", shown, "--keep", everyone, "--move", f"{listed.address}={node.address}"
        )
        advice = (
            f"Write {listed.address} into it again. If the node has really moved, and no recovery has recorded that on "
            "another node, stop all nodes, and run:"
        )
        means = "The program and the other nodes look for the node at the address in the log."
        yield Diagnosis(Finding(INFO, "contradiction", what), means, advice, [move])


def _write_info(member: StoredMember | None) -> tuple[str, list[str]]:
    """The remedy for a wrong info.yaml, and the lines to type."""
    if member is None:
        return f"Write the node's own Address, ID (decimal) and Role into {INFO}.", []
    return f"Write this into {INFO}:", _info_text(member).splitlines()


def _write_cluster(members: Sequence[StoredMember]) -> tuple[str, list[str]]:
    """The same for cluster.yaml."""
    if not members:
        return f"Write a line '- Address: HOST:PORT' for each member into {CLUSTER}.", []
    return f"Write this into {CLUSTER}:", _cluster_text(members).splitlines()


def _read_nodes(files: Folder, name: str) -> list[_Node]:
    """The node in info.yaml, or those in cluster.yaml. Raises _Flawed, OSError."""
    import yaml

    data = read(files, name, small_files.YAML)
    if not data.strip(b"\0 \r\n"):
        raise _Flawed("it is empty")
    try:
        content = yaml.safe_load(data)
    except (yaml.YAMLError, ValueError, RecursionError):
        raise _Flawed("it is not YAML") from None
    nodes = [content] if name == INFO else content
    if (
        not nodes
        or not isinstance(nodes, list)
        or not all(isinstance(one, dict) and one.get("Address") for one in nodes)
    ):
        raise _Flawed("it has no address")
    for key in ("ID", "Role"):
        if any(type(one.get(key) or 0) is not int for one in nodes):
            raise _Flawed(f"its {key} is not a number")
    if name == INFO and not nodes[0].get("ID"):
        raise _Flawed("it has no ID")
    return [_Node(one.get("ID") or 0, str(one["Address"])) for one in nodes]


def new_app_files(files: Folder, members: Sequence[StoredMember]) -> dict[str, str | None]:
    """The files that change if the directory becomes that of the first of these members; None for one that goes.
    Raises PermissionError."""
    texts: dict[str, str | None] = {CLUSTER: _cluster_text(members)}
    try:
        is_right = _read_nodes(files, INFO) == [_Node(members[0].id, members[0].address)]
    except PermissionError:
        raise
    except (_Flawed, OSError):
        is_right = False
    if not is_right:
        texts[INFO] = _info_text(members[0])
    if JOIN in files.names():
        texts[JOIN] = None
    return texts


def address_line(address: str) -> str:
    """The line of these files with an address. One with IPv6 begins with a bracket, which would start a list."""
    return f'Address: "{address}"' if address.startswith("[") else f"Address: {address}"


def _info_text(member: StoredMember) -> str:
    return f"{address_line(member.address)}\nID: {member.id}\nRole: {member.role}\n"


def _cluster_text(members: Sequence[StoredMember]) -> str:
    return "".join("- " + "\n  ".join(_info_text(one).splitlines()) + "\n" for one in members)
