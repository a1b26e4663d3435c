"""Say what a recovery loses, and what a backup from a directory lacks."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from ..cluster.quorum import majority
from ..driver import VOTER
from ..storage.damage import entries
from ..storage.description import DataDirectory
from .app_files import unknown_files
from .diagnosis import ODD_ENTRY, WRONG_PAGES
from .inspect import age, only_in

_SHOWN = 5  # lines of one kind


def describe_losses(source: str, directories: Mapping[str, tuple[int, DataDirectory]]) -> list[str]:
    """Describe the losses, or say that there are none.

    `directories`: the id of the node and the content of each, by its shown name. `source`: the one that is used.
    """
    found = directories[source][1]
    lines = _some("damaged", [f"{source}/{one.file}: {one.what}" for one in found.damage])
    lines += _some("unknown file", [f"{source}/{one.file}, which is not used" for one in unknown_files(found)])
    voters = _voters(found)
    whole = _whole_voters(found, directories.values())
    is_complete = len(whole) >= majority(len(voters))

    lost = _lost_in_source(source, found)
    dropped = []
    for shown, (_, other) in directories.items():
        if alone := only_in(other, found):
            if age(other) > age(found):  # a newer log is passed over only if it is damaged
                lost.append(f"lost: {entries(*alone)} of {shown}, whose data is damaged")
            else:
                dropped.append(f"dropped: entries {alone[0]} to {alone[1]} of {shown}, which were not committed")
        # Without a majority of whole logs, what cannot be read in another one may have been committed.
        if other is not found and not is_complete:
            lost += _perhaps_lost_in(shown, other, found)

    voters_read = voters & {id for id, _ in directories.values()}
    if is_complete and not lost:
        lost.append("lost: nothing that was committed, because a majority of the voters was read")
    elif not lost or len(voters_read) < majority(len(voters)):
        lost.append(f"perhaps lost: the last changes, because only {len(whole)} of {len(voters)} voters could be read")
    return lines + lost + dropped


def _lost_in_source(shown: str, source: DataDirectory) -> list[str]:
    """What the directory that is used has lost by itself."""
    lost = []
    if source.lost:
        lost.append(f"lost: {source.lost.described()}, because of the damage")
    lost += [f"lost: {one.described()} in {shown}/{one.file}, which the log lacks" for one in source.left_out]
    kinds = {one.kind for one in source.damage}
    if WRONG_PAGES in kinds:
        lost.append("perhaps lost: rows of the damaged databases, which stay damaged")
    if ODD_ENTRY in kinds:
        lost.append("perhaps lost: a transaction, because the directories disagree")
    return lost


def _perhaps_lost_in(shown: str, other: DataDirectory, source: DataDirectory) -> list[str]:
    """What damage hides in another directory, and the source does not have."""
    lost = []
    if other.lost and other.lost.last > source.end:
        lost.append(f"perhaps lost: {entries(source.end + 1, other.lost.last)}, which are damaged in {shown}")
    return lost + [f"perhaps lost: {one.described()} in {shown}/{one.file}" for one in other.dropped]


def lacks_of_a_backup(found: DataDirectory, database: str) -> list[str]:
    """What the copy of a database from this directory lacks because of damage."""
    lacks = [found.lost.described(database)] if found.lost else []
    lacks += [f"{one.described(database)} in {one.file}" for one in found.dropped if database in one.transactions]
    if found.snapshot and any(one.file == found.snapshot.file for one in found.damage):
        lacks.append(f"perhaps pages of {found.snapshot.file}")
    return lacks


def unused_files(found: DataDirectory, database: str) -> list[str]:
    """Name the files that a copy of a database does not use, although they may have a part of it."""
    others = {one.file: one for one in found.left_out if database in one.transactions and one not in found.dropped}
    lines = [f"{name}, which has {one.described(database)} that the log lacks" for name, one in others.items()]
    return _some("not used", lines + [one.file for one in unknown_files(found) if one.file not in others])


def _voters(found: DataDirectory) -> set[int]:
    return {member.id for member in found.members if member.role == VOTER}


def _whole_voters(found: DataDirectory, read: Iterable[tuple[int, DataDirectory]]) -> set[int]:
    """The voters whose whole log was read. The newest log of any majority of them contains everything committed."""
    return {id for id, one in read if id in _voters(found) and not one.lost and not one.dropped}


def _some(label: str, texts: Sequence[str]) -> list[str]:
    """A line for each of the first texts, and one with the number of the others."""
    lines = [f"{label}: {text}" for text in texts[:_SHOWN]]
    if len(texts) > _SHOWN:
        lines.append(f"{label}: {len(texts) - _SHOWN} more")
    return lines
