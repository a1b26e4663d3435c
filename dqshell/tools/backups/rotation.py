"""Name the backups in a folder, and find those that `backup --keep` may delete.

A backup is deleted, or counts among those that are kept, only after `enrol` has given its manifest the name of the
file, and the members of its cluster. The file must still have that name, and match the manifest.

A run considers only backups that are older than its own. So it needs no lock: however many runs there are at once, none
deletes one of the newest backups. For the same reason, a clock that went back costs no backup.
"""

import os
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import count
from time import gmtime, strftime
from typing import NamedTuple

from ...driver.routing.cluster_identity import Identified, descends_from, distinctive, keys, same_cluster
from ...errors import Error
from ...node_data.copying.backup import Manifest, compare_with_manifest, read_manifest
from ...system.atomic_file import AtomicFile, explained
from ...system.compression import ENDINGS
from ...system.progress import ReportProgress
from ...wire.messages import VOTER, ServerInfo

_AFTER_DATABASE = rf"-\d{{8}}T\d{{6}}Z(_\d+)?\.db(\.({'|'.join(ENDINGS)}))?"


class _Enrolled(NamedTuple):
    path: str
    order: tuple[str, int, str]  # the time of the backup; within one second, that of its file, and then its name
    host: str
    is_of_stopped_node: bool  # its data may be of any age
    members: list[ServerInfo]


@dataclass
class OtherBackups:
    """The paths of the other backups of a database in a folder. Only the `expired` ones may be deleted."""

    kept: list[str] = field(default_factory=list)
    expired: list[str] = field(default_factory=list)  # the oldest first
    unconfirmed: list[str] = field(default_factory=list)  # not enrolled, or perhaps of another cluster
    later: list[str] = field(default_factory=list)  # their data may be newer than that of the new backup
    flawed: list[Error] = field(default_factory=list)  # for each one that does not match its manifest


def free_paths(folder: str, database: str, compression: str | None) -> Iterator[str]:
    """The paths for a backup that is made now. The names of a database's backups sort by their time."""
    stem = os.path.join(folder, _in_names(database) + strftime("-%Y%m%dT%H%M%SZ", gmtime()))
    ending = f".db.{compression}" if compression else ".db"
    paths = (stem + ending if number == 1 else f"{stem}_{number}{ending}" for number in count(1))
    return (path for path in paths if not os.path.lexists(path))


def _in_names(database: str) -> str:
    return database.replace("/", "_")


def enrol(path: str, manifest: Manifest, members: Iterable[Identified]) -> Manifest:
    """Add to the manifest of a sound backup what `survey` needs. Returns the new manifest. Raises Error."""
    cluster = {f"{member.id:x}": member.address for member in members}
    manifest = replace(manifest, name=os.path.basename(path), host=os.uname().nodename, cluster=cluster)
    with AtomicFile(f"{path}.json", replace=True) as file:
        file.file.write(manifest.stored())
        file.publish()
    return manifest


def survey(path: str, manifest: Manifest, keep: int, progress: ReportProgress) -> OtherBackups:
    """Sort the backups that lie beside the new, enrolled one at `path`, which is one of the `keep`. Raises Error."""
    found = OtherBackups()
    with explained("read", path):
        new = _enrolled(path, manifest)
    others, found.unconfirmed = _read_others(path, manifest.database)

    # Members come and go, so an old backup may resemble only those that followed it.
    confirmed = [new]
    for backup in sorted(others, key=lambda backup: backup.order, reverse=True):
        if not any(_is_of_same_cluster(backup, newer) for newer in confirmed):
            found.unconfirmed.append(backup.path)
        elif backup.order > new.order or (new.is_of_stopped_node and not backup.is_of_stopped_node):
            found.later.append(backup.path)
        else:
            confirmed.append(backup)

    for backup in confirmed[1:]:
        try:
            compare_with_manifest(backup.path, progress)
        except Error as error:
            if os.path.lexists(backup.path):  # or else another run has deleted it
                found.flawed.append(error)
            continue
        if len(found.kept) < keep - 1:
            found.kept.append(backup.path)
        else:
            found.expired.insert(0, backup.path)
    return found


def _read_others(path: str, database: str) -> tuple[list[_Enrolled], list[str]]:
    """The database's enrolled backups beside `path`, and the paths of those whose manifests name no cluster."""
    enrolled, unconfirmed = [], []
    for other in _named_like(path, database):
        try:
            manifest = read_manifest(other)
            if manifest.database != database:  # a/b and a_b have the same names
                continue
            if not manifest.name:
                unconfirmed.append(other)
            elif manifest.name == os.path.basename(other) and _is_regular(f"{other}.json"):
                enrolled.append(_enrolled(other, manifest))
        except Error, OSError, ValueError, AttributeError:  # the manifest is missing, or was edited
            unconfirmed.append(other)
    return enrolled, unconfirmed


def _named_like(path: str, database: str) -> list[str]:
    """The other regular files in the folder whose names are those of backups of this database."""
    folder, own = os.path.split(path)
    pattern = re.compile(re.escape(_in_names(database)) + _AFTER_DATABASE)
    with explained("read", folder):
        names = sorted(name for name in os.listdir(folder) if name != own and pattern.fullmatch(name))
    return list(filter(_is_regular, (os.path.join(folder, name) for name in names)))


def _is_regular(path: str) -> bool:
    return os.path.isfile(path) and not os.path.islink(path)


def _enrolled(path: str, manifest: Manifest) -> _Enrolled:
    members = [ServerInfo(int(id, 16), str(address), VOTER) for id, address in manifest.cluster.items()]
    order = str(manifest.time), os.stat(path).st_mtime_ns, manifest.name
    return _Enrolled(path, order, manifest.host, manifest.role == "stopped", members)


def _is_of_same_cluster(older: _Enrolled, newer: _Enrolled) -> bool:
    """A lone first node looks the same in every cluster, so both backups must then have been made on one machine."""
    if not distinctive(keys(older.members)) and older.host != newer.host:
        return False
    return same_cluster(older.members, newer.members) or descends_from(older.members, newer.members)


def delete(path: str, deleted: list[str]) -> None:
    """Delete a backup and its manifest, and add each to `deleted` as soon as it is gone. Raises Error.

    The manifest goes last, because a backup that an interruption left without one would stay for good.
    """
    for file in (path, f"{path}.json"):
        with explained("delete", file), suppress(FileNotFoundError):  # another run may have been quicker
            os.unlink(file)
            deleted.append(file)
