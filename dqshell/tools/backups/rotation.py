"""Name the backups in a folder, and find those that `backup --keep` may delete.

A backup is deleted, or counts among those that are kept, only after `enrol` has given its manifest the name of the
file, and the members of its cluster. The file must still have that name, and match the manifest.

A backup is enrolled only if it is known to be at least as recent as the earlier ones (see `perhaps_newer`). So stale
data neither deletes a backup, nor takes the place of one among those that are kept.

A run considers only backups that are older than its own. So it needs no lock: however many runs there are at once, none
deletes one of the newest backups. For the same reason, a clock that went back costs no backup.
"""

import os
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from hashlib import file_digest, sha256
from itertools import count
from time import gmtime, strftime
from typing import NamedTuple

from ...data_directory.header import FREE_LIST_OFFSET, HEADER_SIZE, VERSIONS_OFFSET
from ...driver.routing.cluster_identity import Identified, descends_from, distinctive, keys, same_cluster
from ...errors import Error
from ...node_data.copying.backup import Manifest, compare_with_manifest, read_manifest
from ...system.atomic_file import AtomicFile, explained
from ...system.compression import ENDINGS
from ...system.progress import ReportProgress
from ...wire.messages import VOTER, ServerInfo
lazy from ...data_directory.directory_content import NOTHING, LogPosition

_AFTER_DATABASE = rf"-\d{{8}}T\d{{6}}Z(_\d+)?\.db(\.({'|'.join(ENDINGS)}))?"


class _Enrolled(NamedTuple):
    path: str
    order: tuple[str, int, str]  # the time of the backup; within one second, that of its file, and then its name
    manifest: Manifest
    members: list[ServerInfo]

    @property
    def finished(self) -> float:
        """When its file was written, in seconds since 1970. It has no later change."""
        return self.order[1] / 1e9


@dataclass
class OtherBackups:
    """The paths of the other backups of a database in a folder. Only the `expired` ones may be deleted."""

    kept: list[str] = field(default_factory=list)
    expired: list[str] = field(default_factory=list)  # the oldest first
    unconfirmed: list[str] = field(default_factory=list)  # not enrolled
    foreign: list[str] = field(default_factory=list)  # of another cluster, as far as their manifests tell
    later: list[str] = field(default_factory=list)  # their time is after that of the new backup
    flawed: list[Error] = field(default_factory=list)  # for each one that does not match its manifest


def free_paths(folder: str, database: str, compression: str | None) -> Iterator[str]:
    """The paths for a backup that is made now. The names of a database's backups sort by their time."""
    stem = os.path.join(folder, _in_names(database) + strftime("-%Y%m%dT%H%M%SZ", gmtime()))
    ending = f".db.{compression}" if compression else ".db"
    paths = (stem + ending if number == 1 else f"{stem}_{number}{ending}" for number in count(1))
    return (path for path in paths if not os.path.lexists(path))


def _in_names(database: str) -> str:
    return database.replace("/", "_")


def content_of(path: str) -> str:
    """The `content` for the manifest of this plain SQLite file. Raises Error.

    It leaves out the two ends of the header, which depend on the way in which the database was copied.
    """
    with explained("read", path), open(path, "rb") as file:
        header = file.read(HEADER_SIZE)[FREE_LIST_OFFSET:VERSIONS_OFFSET]
        return file_digest(file, lambda: sha256(header)).hexdigest()


def describe(
    path: str, manifest: Manifest, members: Iterable[Identified], content: str, entry: int, term: int
) -> Manifest:
    """The manifest of a new backup, with what `perhaps_newer` and `survey` need."""
    cluster = {f"{member.id:x}": member.address for member in members}
    name, host = os.path.basename(path), os.uname().nodename
    return replace(manifest, name=name, host=host, cluster=cluster, content=content, entry=entry, term=term)


def enrol(path: str, manifest: Manifest) -> None:
    """Store the manifest that `describe` has made, once the backup is known to be fit. Raises Error."""
    with AtomicFile(f"{path}.json", replace=True) as file:
        file.file.write(manifest.stored())
        file.publish()


def perhaps_newer(path: str, manifest: Manifest, received: float) -> list[str]:
    """The earlier backups that may have newer data than the one at `path`, which is from a directory. Raises Error.

    The files of a spare or a removed node look like those of a voter in an idle cluster, so each backup needs a proof:
    it has the same content, or its log is no newer, or it was finished before the node got its last entry. `received`
    is the time of that, or 0 if it is unknown. As in an election, the terms decide before the lengths of two logs. So
    a recovered node is newer than the nodes that were left out.
    """
    earlier = _earlier(path, manifest, OtherBackups())
    same = [old for old in earlier if old.manifest.content == manifest.content]
    # A leader's backup has all that was committed before it, and so has one with the same content.
    known_until = max([received, *(old.finished for old in same if old.manifest.role == "leader")])

    def is_no_newer(old: _Enrolled) -> bool:
        return old.finished < known_until or NOTHING < _last(old.manifest) <= _last(manifest)

    return [old.path for old in earlier if old not in same and not is_no_newer(old)]


def _last(manifest: Manifest) -> LogPosition:
    return LogPosition(manifest.term, manifest.entry)


def survey(path: str, manifest: Manifest, keep: int, progress: ReportProgress) -> OtherBackups:
    """Sort the backups that lie beside the new, enrolled one at `path`, which is one of the `keep`. Raises Error."""
    found = OtherBackups()
    for backup in _earlier(path, manifest, found):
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


def _earlier(path: str, manifest: Manifest, found: OtherBackups) -> list[_Enrolled]:
    """The enrolled backups of the same cluster before the new one, the newest first. The rest is added to `found`."""
    with explained("read", path):
        new = _enrolled(path, manifest)
    others, found.unconfirmed = _read_others(path, manifest.database)

    # Members come and go, so an old backup may resemble only those that followed it.
    confirmed = [new]
    for backup in sorted(others, key=lambda backup: backup.order, reverse=True):
        if not any(_is_of_same_cluster(backup, newer) for newer in confirmed):
            found.foreign.append(backup.path)
        elif backup.order > new.order:
            found.later.append(backup.path)
        else:
            confirmed.append(backup)
    return confirmed[1:]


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
        except Error, OSError, ValueError, TypeError, AttributeError:  # the manifest is missing, or was edited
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
    return _Enrolled(path, order, replace(manifest, entry=int(manifest.entry), term=int(manifest.term)), members)


def _is_of_same_cluster(older: _Enrolled, newer: _Enrolled) -> bool:
    """A lone first node looks the same in every cluster, so both backups must then have been made on one machine."""
    if not distinctive(keys(older.members)) and older.manifest.host != newer.manifest.host:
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
