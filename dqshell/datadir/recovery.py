"""Plan a recovery: source and target directory, the new members, possible losses, and what is left to do after it."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from sqlite3 import Error as SqliteError

from ..cluster.node import find_member
from ..cluster.progress import Progress
from ..cluster.quorum import majority
from ..draft import explained
from ..driver import ROLE_NAMES, STANDBY, VOTER
from ..errors import Error, InterfaceError
from ..shell_command import shell_command
from ..storage.configuration import StoredMember
from ..storage.directory import DataDirectory
from ..storage.recovery import recover_log
from . import recover_directory
from .data_owner import (
    APP,
    BARE,
    CLUSTER,
    INCUS,
    INFO,
    K8S,
    K8SD,
    LXD,
    MICROCLOUD,
    MICROK8S,
    Owner,
    correct_members,
    correction_by_hand,
    owner_of,
    product_of,
    why_running,
)
from .data_places import DataPlace
from .diagnosis import ODD_ENTRY, WRONG_PAGES
from .inspect import age, find_odd_entries, only_in, own_member, read_and_check
from .page_file import Copies
from .recover_directory import mark_of

_SHOWN = 5  # damaged places

# How to start and stop a node of each product, and how to add one.
_COMMANDS = {
    MICROK8S: ("microk8s start", "microk8s stop", "microk8s add-node"),
    K8S: ("snap start k8s", "snap stop k8s", "k8s get-join-token"),
    LXD: ("systemctl start lxd", "systemctl stop lxd.socket lxd", "lxc cluster add"),
    INCUS: ("systemctl start incus", "systemctl stop incus.socket incus", "incus cluster add"),
}
_HOMES = {LXD: "/var/lib/lxd", INCUS: "/var/lib/incus"}
_TOOLS = {LXD: "lxc", INCUS: "incus"}
_SNAP = "/var/snap/lxd/common/lxd"


@dataclass
class Home:
    """A data directory and its node. `path`: "" if it is in an archive. `id` is 0 if unknown. `shown`: the path as the
    user wrote it."""

    path: str
    shown: str
    found: DataDirectory
    owner: Owner
    id: int

    @property
    def has_sound_databases(self) -> bool:
        """Whether SQLite finds no damage in the databases, and the log agrees with the other directories."""
        return not any(finding.kind in (WRONG_PAGES, ODD_ENTRY) for finding in self.found.damage)

    @property
    def position(self) -> str:
        last = self.found.last
        return f"entry {last.index} of term {last.term}" if last.index else "empty"


@dataclass
class Recovery:
    """The newest log, in `source`, is put into the directory `target`. `before`: the present members. `after`: those of
    the new cluster, with the target's node as the only voter, which leads immediately, and all others as stand-bys.

    `product`: see `product_of`. `losses`: data that is or may be lost. `dangers`: reasons not to do it. `is_listed`:
    the product's own list of members is correct, too.
    """

    product: str
    homes: list[Home]
    source: Home
    target: Home
    before: tuple[StoredMember, ...]
    after: tuple[StoredMember, ...]
    losses: list[str] = field(default_factory=list)
    dangers: list[str] = field(default_factory=list)
    is_listed: bool = False

    @property
    def lost(self) -> list[StoredMember]:
        """The members that are left out."""
        kept = {member.id for member in self.after}
        return [member for member in self.before if member.id not in kept]

    @property
    def moved(self) -> list[tuple[StoredMember, StoredMember]]:
        """The members that get a new address, before and after."""
        old = {member.id: member for member in self.before}
        return [(old[member.id], member) for member in self.after if member.address != old[member.id].address]

    def lines(self) -> list[str]:
        """The whole plan as text."""
        members = ", ".join(f"{one.address} ({ROLE_NAMES[one.role]})" for one in self.after)
        lines = [f"newest data: {self.source.shown}, {self.source.position}"]
        lines += [f"also read: {home.shown}, {home.position}" for home in self.homes if home is not self.source]
        lines.append(f"new cluster: {members}")
        lines += [f"new address: {new.address} instead of {old.address}" for old, new in self.moved]
        if self.lost:
            lines.append(f"left out: {', '.join(member.address for member in self.lost)}")
        data = f" with the data of {self.source.shown}" if self.source is not self.target else ""
        lines.append(f"to be written: {self.target.shown}{data}; the old directory is kept beside it")
        return lines + self.losses

    def texts(self) -> dict[str, str]:
        """The changed files of go-dqlite's app: the list of members, and the node's own address."""
        if self.target.owner.kind != APP:
            return {}
        lines = [f"- Address: {_quoted(one.address)}\n  ID: {one.id}\n  Role: {one.role}\n" for one in self.after]
        texts = {CLUSTER: "".join(lines)}
        for _, new in self.moved:
            if new.id == self.target.id:
                texts[INFO] = self._info(new.address)
        return texts

    def _info(self, address: str) -> str:
        path = f"{self.target.path}/{INFO}"
        try:
            with explained("read", path), open(path, encoding="utf-8") as file:
                text = file.read()
        except UnicodeDecodeError:
            raise Error(f"{path} is not UTF-8") from None
        return re.sub(r"(?m)^Address:.*$", lambda _: f"Address: {_quoted(address)}", text)


def _quoted(address: str) -> str:
    """An address for YAML. One with IPv6 begins with a bracket, which would start a list."""
    return f"'{address}'" if address.startswith("[") else address


def read_home(place: DataPlace, progress: Progress = str) -> Home:
    """Read a data directory. Raises Error."""
    owner = owner_of(place.files)
    with explained("read", place.shown), closing(Copies()) as copies:
        found = read_and_check(place.files, copies, progress)
        if owner.kind == LXD:  # its own list of members often lacks their names
            names = dict(copies.rows("db.bin", "SELECT address, name FROM nodes"))
            known = {one.id: names[one.address] for one in found.members if one.address in names}
            owner = replace(owner, names={**owner.names, **known})
    member = own_member(found, owner)
    shown = os.path.realpath(place.path) if os.path.basename(place.shown) in (".", "..") else place.shown
    return Home(place.path, shown, found, owner, member.id if member else owner.id)


def plan(homes: Sequence[Home], keep: Sequence[str], moves: Mapping[str, str], cluster: str | None = None) -> Recovery:
    """Choose the newest directory, and plan the new cluster.

    `keep` and the keys of `moves` name members by address, id, or a prefix of either. `cluster`: the product that the
    user named. Raises InterfaceError, Refused.
    """
    for home, odd in zip(homes, find_odd_entries([home.found for home in homes]), strict=True):
        if odd:
            home.found.damage.append(odd)
    source = max(homes, key=lambda home: (home.found.has_all_pages, home.has_sound_databases, age(home.found)))
    if not source.found.last.index:
        raise Error(f"{source.shown} has no entry and no snapshot: it is not a node's data, or a new node's")
    if not source.found.has_all_pages:
        raise Error(
            f"the snapshot in {source.shown} is damaged, and no node can start with it",
            advice="Save what can be read: "
            + shell_command("dqshell", "backup", "DATABASE", "FILE", "--directory", source.shown),
        )
    before = source.found.members
    if not before:
        raise Error(f"{source.shown} does not say who the members are")
    by_address = {member.address: member for member in before}
    moving = {by_address[find_member(before, wanted)].id: address for wanted, address in moves.items()}
    kept = [by_address[find_member(before, wanted)] for wanted in keep]
    if len({member.id for member in kept}) < len(kept):
        raise InterfaceError("a node is named twice")
    if unkept := [one.address for one in before if one.id in moving and one not in kept]:
        raise InterfaceError(f"{unkept[0]} has a new address, but is not among those that are kept")
    _assign_owners(homes, kept)
    target = _target(homes, source, kept)
    after = tuple(
        StoredMember(one.id, moving.get(one.id, one.address), VOTER if one.id == target.id else STANDBY)
        for one in sorted(kept, key=lambda one: one.id != target.id)
    )
    product = product_of(target.owner, target.found, target.shown, cluster)
    recovery = Recovery(product, list(homes), source, target, before, after)
    recovery.losses = _losses(recovery)
    recovery.dangers = _dangers(recovery)
    return recovery


def _assign_owners(homes: Sequence[Home], kept: Sequence[StoredMember]) -> None:
    """Assign directories to nodes by their order. Programs that use libdqlite directly do not record the owner."""
    unknown = [home for home in homes if not home.id]
    taken = {home.id for home in homes}
    free = [member for member in kept if member.id not in taken]
    if unknown and len(unknown) > len(free):
        raise InterfaceError(
            f"{unknown[-1].shown} does not say which node it belongs to",
            advice="Name as many nodes with --keep as directories, in the same order.",
        )
    for home, member in zip(unknown, free, strict=False):
        home.id = member.id


def _target(homes: Sequence[Home], source: Home, kept: Sequence[StoredMember]) -> Home:
    """The directory of a node that is kept, preferably the newest."""
    ids = {member.id for member in kept}
    for home in sorted(homes, key=lambda home: home is not source):
        if home.id in ids and home.path:
            return home
    if packed := next((home for home in homes if home.id in ids), None):
        raise InterfaceError(
            f"{packed.shown} is in an archive, which stays as it is",
            advice="Unpack it, and name the directory instead.",
        )
    raise InterfaceError(
        "none of the directories belongs to a node that is kept",
        advice=f"{source.shown} has the newest data. Name the directory of a kept node, too, to put it there.",
    )


def _losses(recovery: Recovery) -> list[str]:
    """Describe the losses, or say that there are none. The newest log of any majority of the voters contains everything
    committed."""
    source = recovery.source
    damage = [f"{one.file}: {one.what}" for one in source.found.damage]
    losses = [f"damaged: {source.shown}/{one}" for one in damage[:_SHOWN]]
    if damage[_SHOWN:]:
        losses.append(f"damaged: {len(damage) - _SHOWN} more places")
    if source.found.lost:
        losses.append(f"lost: {source.found.lost.described()}, because of the damage")
    voters = {member.id for member in recovery.before if member.role == VOTER}
    read = [home for home in recovery.homes if home.id in voters]
    whole = {home.id for home in read if not home.found.lost}
    if len(whole) >= majority(len(voters)):
        losses.append("lost: nothing that was committed, because a majority of the voters was read")
    elif len({home.id for home in read}) < majority(len(voters)) or not source.found.lost:
        losses.append(
            f"perhaps lost: the last changes, because only {len(whole)} of {len(voters)} voters could be read"
        )
    return losses + [
        f"dropped: entries {alone[0]} to {alone[1]} of {home.shown}, which were not committed"
        for home in recovery.homes
        if home is not source and (alone := only_in(home.found, source.found))
    ]


def _dangers(recovery: Recovery) -> list[str]:
    dangers = []
    if recovery.target.owner.kind == LXD and recovery.moved:
        dangers.append("LXD and Incus keep addresses in databases of their own, too, which are not changed")
    if recovery.source.found.damage:
        dangers.append(f"{recovery.source.shown} is damaged")
    return dangers + [f"a node runs: {why}" for why in running(recovery.homes)]


def running(homes: Sequence[Home]) -> list[str]:
    """Reasons to believe that a node of these directories, or another member on this machine, is running."""
    addresses = dict.fromkeys(member.address for home in homes for member in home.found.members)
    return list(dict.fromkeys(why for home in homes if home.path and (why := why_running(home.path, addresses))))


def carry_out(recovery: Recovery) -> str:
    """Carry out the recovery. Returns the path of the target's old directory. Raises as `recover_directory.replace`
    does."""
    log = recover_log(recovery.source.found, recovery.after)
    target = recovery.target
    before = recover_directory.replace(target.path, recovery.source.found.files, log, recovery.texts())
    if target.owner.kind == LXD:
        with suppress(OSError, SqliteError):  # then the next steps say how to do it
            correct_members(target.path, mark_of(before), recovery.after, target.owner.names)
            recovery.is_listed = True
    return before


def commands(product: str, directory: str) -> tuple[str, str, str]:
    """The product's commands to start, stop and add a node; "" for unknown ones."""
    if product == LXD and "/snap/" in directory:
        return "snap start lxd", "snap stop lxd", "lxc cluster add"
    return _COMMANDS.get(product, ("", "", ""))


def own_command(product: str, directory: str) -> str:
    """The recovery command of a product that keeps its members elsewhere, too; "" if it has none."""
    if product == K8SD:
        state = os.path.dirname(os.path.realpath(directory)) if directory else "/var/snap/k8s/common/var/lib/k8sd/state"
        return shell_command("/snap/k8s/current/bin/k8sd", "cluster-recover", f"--state-dir={state}")
    return "microcloud cluster recover" if product == MICROCLOUD else ""


def next_steps(recovery: Recovery) -> Iterator[str]:
    """The next steps, in order."""
    product, target = recovery.product, recovery.target
    first, *others = recovery.after
    start, _, join = commands(product, target.path)

    def named(*members: StoredMember) -> str:
        names = target.owner.names
        return ", ".join(f"{one.address} ({names[one.id]})" if names.get(one.id) else one.address for one in members)

    if product == K8S:
        yield "Canonical Kubernetes has a second cluster. For its command, run: dqshell -C k8sd inspect"
    if home := _HOMES.get(product):
        path = os.path.realpath(target.path)
        if f"{home}/" not in path and f"{_SNAP}/" not in path:
            what = "database" if target.owner.kind == LXD else "database/global"
            where = f"{home} or {_SNAP}" if product == LXD else home
            yield f"If this is a copy, put it back on {named(first)} as {what} in {where}."
        if not recovery.is_listed:
            yield f"Run there, while it is stopped: {correction_by_hand(f'{home}/database/global', first.id)}"
    yield f"Start {named(first)}{start and f': {start}'}. It leads within seconds."
    if others and recovery.moved and target.owner.kind == APP:
        # go-dqlite's app refuses to start, or finds no other node, if these files have old addresses.
        yield f"Copy {os.path.join(target.path, CLUSTER)} into the data directory of {named(*others)}."
        for _, moved in recovery.moved:
            if moved.id != first.id:
                yield f"Write 'Address: {moved.address}' into {INFO} of that node."
    if others:
        yield f"Start {named(*others)}, with the data as it is."
    if lost := recovery.lost:
        yield f"Delete the data of {named(*lost)} before {'it starts' if len(lost) == 1 else 'they start'} again."
    for one in lost:
        if home:
            name = target.owner.names.get(one.id, one.address)
            remove = shell_command(_TOOLS[product], "cluster", "remove", "--force", "--yes", name)
            yield f"Run at once, before it is listed again: {remove}"
        elif product == MICROK8S:
            yield f"Run: {shell_command('microk8s', 'remove-node', one.address.rpartition(':')[0], '--force')}"
    if product == BARE:
        here = ("dqshell", "-s", first.address)
        for one in others:
            yield f"When it has caught up, run: {shell_command(*here, 'assign', one.address, 'voter')}"
        yield f"Add new nodes: {shell_command(*here, 'add', 'ADDRESS', '--id', 'ID', '--role', 'voter')}"
    else:
        how = f": {join}" if join else ", as the program does it"
        yield f"Add new nodes{how}. The product makes voters of them."
