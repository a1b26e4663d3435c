"""Check and write the files that go-dqlite's `app` keeps in a data directory.

`app` is the package of go-dqlite with which many programs run their node. It adds three files to dqlite's own:

    info.yaml     the id and the address with which the node starts
    cluster.yaml  the addresses at which the program looks for the leader
    join          the node is new, and the program must add it to the cluster before it serves

dqlite itself reads none of them, so nothing keeps them from contradicting the log. For example, info.yaml may have the
address 10.0.0.7:9001, while the log lists the same id at 10.0.0.1:9001, where the others then look for the node in
vain. `inspect` reports each contradiction as a Diagnosis with its remedy, and `recover` writes the files anew.

`directory.foreign` has the names of all files that are not dqlite's, so it includes these three.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

lazy import yaml

from ...applications import Application
from ...data_directory.configuration import StoredMember
from ...data_directory.damage import FileFinding, is_about_this_process
from ...data_directory.directory_content import DataDirectory
from ...data_directory.folders import Folder
from ...driver import SPARE
from ...driver.routing.advice.last_resort import how_to_recover
from ...driver.routing.cluster_identity import GO_FIRST_ID
from ...errors.classes import reason_of
from ...shell_command import shell_command
from ...system import small_files
from ...temporary_spare import is_temporary
from ..places.data_owner import APP, CLUSTER, INFO, Owner, read
from ..places.packed import MEMBER
from ..places.set_aside import COPIED
from .diagnosis import Diagnosis

JOIN = "join"

_NO_START = "The program does not start."

# What programs keep beside dqlite's files.
_USUAL_FILES = {INFO, CLUSTER, JOIN, "cluster.crt", "cluster.key", "failure-domain", "init.yaml", "localnode.yaml"}
_USUAL_FILES |= {"tuning.yaml", "update.yaml", "db.bin", "db.bin-wal", "server-info", "node-store", "node.log"}
_USUAL_FILES |= {MEMBER, COPIED}  # until the steps after the recovery of an archive are done


class _Flawed(Exception):
    """A file is of no use to the program."""


@dataclass(frozen=True)
class _Node:
    """A node as info.yaml or cluster.yaml names it."""

    id: int
    address: str


def unknown_files(directory: DataDirectory) -> list[FileFinding]:
    """The findings for files that belong neither to dqlite nor to a known program, and are not damage."""
    explained = _USUAL_FILES | {finding.file for finding in (*directory.damage, *directory.notes)}
    problem = "neither dqlite nor a known program writes such a file"
    return [FileFinding(name, "unknown", problem) for name in directory.foreign if name not in explained]


def belongs_to_app(directory: DataDirectory, owner: Owner) -> bool:
    """Whether the program is made with go-dqlite's app, also if info.yaml and cluster.yaml are gone.

    `owner` is what the directory's files say about its node. Its kind is APP if info.yaml or cluster.yaml is there. Its
    id is 0 if no file names the node, and two other signs then count: a cluster.crt, or a member with GO_FIRST_ID, the
    id that go-dqlite gives the first node of a cluster.
    """
    has_traces = "cluster.crt" in directory.foreign or any(member.id == GO_FIRST_ID for member in directory.members)
    return owner.kind == APP or (not owner.id and has_traces)


def check_both_missing(directory: DataDirectory, owner: Owner, member: StoredMember | None) -> Iterator[Diagnosis]:
    """Yield a note if info.yaml and cluster.yaml are both missing. It is no damage, because a copy may lack them.

    `member` is the node that the directory belongs to, if known. The first node gets no note, because go-dqlite gives
    it the same id again.
    """
    is_first_node = member is not None and member.id == GO_FIRST_ID
    if owner.kind != APP and belongs_to_app(directory, owner) and not is_first_node:
        finding = FileFinding("", "missing", f"there is neither {INFO} nor {CLUSTER}")
        means = "Without these two files, a program made with go-dqlite starts its node under another ID."
        yield Diagnosis(
            finding,
            means,
            "Put both files back. If the cluster needs a recovery anyway, the recovery writes them for you.",
        )


def check_app_files(
    directory: DataDirectory, member: StoredMember | None, shown: str, application: Application
) -> Iterator[Diagnosis]:
    """Compare the files with the log. `member`: the node that the directory belongs to, if known.

    `shown` is the directory's path as it is to appear in a suggested command.
    """
    if INFO not in directory.foreign and CLUSTER not in directory.foreign:
        return
    remedies = {INFO: _info_remedy(member), CLUSTER: _cluster_remedy(directory.members)}
    for name, other in ((INFO, CLUSTER), (CLUSTER, INFO)):
        remedy = remedies[name]
        if name not in directory.foreign:
            yield Diagnosis(
                FileFinding(name, "missing", f"the file is missing, although {other} exists"), _NO_START, *remedy
            )
            continue
        try:
            nodes = _read_nodes(directory.files, name)
        except _Flawed as flaw:
            means = "The program does not start, or finds no node."
            yield Diagnosis(FileFinding(name, "corrupt", str(flaw)), means, *remedy)
        except OSError as error:
            if is_about_this_process(error):  # we lack the permission, descriptors or memory
                raise
            finding = FileFinding(name, "unreadable", f"it cannot be read: {reason_of(error)}")
            yield Diagnosis(finding, "dqshell has not checked this file.", *remedy)
        else:
            if name == INFO:
                yield from _check_info(nodes[0], directory, member, shown, application)
            elif directory.members and not _lists_a_member(nodes, directory.members):
                finding = FileFinding(name, "contradiction", "none of the addresses in this file belongs to a member")
                yield Diagnosis(finding, "The program finds no leader.", *remedy)


def _lists_a_member(nodes: Sequence[_Node], members: Sequence[StoredMember]) -> bool:
    addresses = {node.address for node in nodes}
    return any(member.address in addresses for member in members)


def _check_info(
    node: _Node, directory: DataDirectory, member: StoredMember | None, shown: str, application: Application
) -> Iterator[Diagnosis]:
    """Compare `node`, which is the content of info.yaml, and the file join with the members in the log.

    Three contradictions are found: a member still has the file join, a node without that file is no member, or the log
    has another address for the node. `directory.lost` has the entries that damage makes unreadable.
    """
    listed = next((stored for stored in directory.members if stored.id == node.id), None)
    if listed and JOIN in directory.foreign:
        finding = FileFinding(
            JOIN, "contradiction", "this file says that the node has yet to join, but the node is already a member"
        )
        yield Diagnosis(
            finding, "The program does not start, or never gets ready.", "Move the file out of the directory."
        )
    knows_members = directory.members and not directory.lost  # an unreadable entry may have added this node
    if knows_members and not listed and JOIN not in directory.foreign:
        finding = FileFinding(INFO, "contradiction", f"the file has the ID {node.id}, which belongs to no member")
        means = (
            "With this ID, the node never votes or leads. Either the node was removed from the cluster, or the file "
            "is wrong."
        )
        yield Diagnosis(finding, means, *_info_remedy(member))
    elif listed and listed.address != node.address:
        problem = f"the file has the address {node.address}, but the log has {listed.address}"
        finding = FileFinding(INFO, "contradiction", problem)
        means = "The program and the other nodes look for the node at the address in the log."
        advice = f"If the node has not moved, write {listed.address} into {INFO} again."
        if len(directory.members) == 1:
            words = ["recover", shown, "--keep", listed.address, "--move", f"{listed.address}={node.address}"]
            advice += " If the node has moved, stop the node, and run on this machine:"
            recover = shell_command("dqshell", *words, *application.recover_options)
            yield Diagnosis(finding, means, advice, [application.recover_command(directory.path) or recover])
        else:
            advice += (
                " If a recovery on another machine has recorded the move, just start the node. If it has moved and "
                "the other nodes have a leader, remove the node, and add it again. Otherwise, "
                f"{how_to_move(directory.members, application)}."
            )
            yield Diagnosis(finding, means, advice)


def how_to_move(members: Sequence[StoredMember], application: Application) -> str:
    """Say how a recovery gives these members new addresses. The text continues a sentence, and has no full stop."""
    addresses = sorted(member.address for member in members)
    spares = [member.address for member in members if member.role == SPARE]
    moves = [word for number, old in enumerate(addresses, 1) for word in ("--move", f"{old}=NEW_ADDRESS{number}")]
    recover = how_to_recover(addresses, spares, moves, application)
    return f"{recover}. For a member that has not moved, fill in its old address"


def _info_remedy(member: StoredMember | None) -> tuple[str, list[str]]:
    """The remedy for a wrong info.yaml, and the lines to type."""
    if member is None:
        return (
            "Find this node in the list of members that the inspect command shows, and write its Address, ID and "
            f"Role into {INFO}. The list shows the ID in hexadecimal, but the file needs it in decimal."
        ), []
    return f"Write this into {INFO}:", _info_text(member).splitlines()


def _cluster_remedy(members: Sequence[StoredMember]) -> tuple[str, list[str]]:
    """The remedy for a wrong cluster.yaml, and the lines to type."""
    if not members:
        return f"Write a line '- Address: HOST:PORT' for each member into {CLUSTER}.", []
    return f"Write this into {CLUSTER}:", _cluster_text(members).splitlines()


def _read_nodes(files: Folder, name: str) -> list[_Node]:
    """The node in info.yaml, or those in cluster.yaml. Raises _Flawed, OSError."""
    data = read(files, name, small_files.MAX_YAML_BYTES)
    if not data.strip(b"\0 \r\n"):
        raise _Flawed("it is empty")
    try:
        content = yaml.safe_load(data)
    except yaml.YAMLError, ValueError, RecursionError:
        raise _Flawed("it is not YAML") from None
    nodes = [content] if name == INFO else content
    if not isinstance(nodes, list) or not nodes:
        raise _Flawed("it has no address")
    if not all(isinstance(node, dict) and node.get("Address") for node in nodes):
        raise _Flawed("it has no address")
    for key in ("ID", "Role"):
        # `isinstance` would accept YAML's true as a number.
        if any(type(node.get(key) or 0) is not int for node in nodes):
            raise _Flawed(f"its {key} is not a number")
    if name == INFO and not nodes[0].get("ID"):
        raise _Flawed("it has no ID")
    members = [node for node in nodes if not is_temporary(node["Address"], node.get("Role"))]
    return [_Node(node.get("ID") or 0, str(node["Address"])) for node in members]


def new_app_files(files: Folder, members: Sequence[StoredMember]) -> dict[str, str | None]:
    """The files that change if the directory becomes that of the first of these members.

    Returns the new text of each, or None for a file that must be removed. Raises PermissionError.
    """
    texts: dict[str, str | None] = {CLUSTER: _cluster_text(members)}
    try:
        is_right = _read_nodes(files, INFO) == [_Node(members[0].id, members[0].address)]
    except PermissionError:
        raise
    except _Flawed, OSError:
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
    return "".join("- " + "\n  ".join(_info_text(member).splitlines()) + "\n" for member in members)
