"""Say what a recovery loses, and what a backup from a directory lacks.

A recovery continues with the log of one directory, the "source". Before the user confirms it, the plan must say what
that costs. An entry is committed when a majority of the voters has it. So nothing committed is lost if the undamaged
logs of a majority were read. With three voters:

    two undamaged directories were read    lost: nothing that was committed. ...
    only one was read                      perhaps lost: the last committed changes, because ...

Each line begins with a label. "lost" is certain, "perhaps lost" cannot be decided from these files, and "dropped" is
for entries that were never committed.

A DataDirectory records its own losses, in these attributes:

    lost      the entries of the log that cannot be read
    left_out  for each file that is no part of the log, the transactions that it has and the log lacks
    dropped   those items of `left_out` whose files are damaged; this is unrelated to the label "dropped"
    notes     findings that are no damage. The kind ASIDE is a file in a subfolder, where no node reads it, and NEWER is
              an unused file that has more than the log
"""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from ...cluster.status.quorum import majority
from ...data_directory.damage import FileFinding, entries
from ...data_directory.directory_content import DataDirectory
from ...data_directory.misplaced import ASIDE, NEWER
from ...driver import SPARE
from ...shell_command import shell_command
from ...wording import listed
from .app_files import unknown_files
from .diagnosis import ODD_ENTRY, UNCHECKED, WRONG_PAGES
from .inspect import election_rank, only_in
from .parting import Parting, describe_own_part, find_parting

_MAX_LINES_PER_KIND = 5
_FIND_OUT = "Before you recover, find out whether you need these changes"


class Losses(NamedTuple):
    """The lines that say what a recovery loses."""

    caveats: list[str]  # what is or may be lost, and how to find out
    all_clear: str = ""  # the line which says that nothing is lost, if the directories show that


def describe_losses(source: str, directories: Mapping[str, tuple[int, DataDirectory]], left_behind: str) -> Losses:
    """Describe the losses, or say that there are none.

    `directories` maps the name of each directory, as the user sees it, to its node's id and its content. `source` is
    the name of the directory that the recovery uses. `left_behind` says why the source's node had stopped getting
    changes, as a spare does; it is "" if nothing shows that.

    A log is whole if it can be read to its end. `whole` has the ids of the voters whose logs are whole, and
    `is_complete` says that they are a majority.
    """
    used = directories[source][1]
    voters = used.voters
    whole = voters & {id for id, other in directories.values() if _is_whole(other)}
    # An entry is committed when a majority has it. So any majority of whole logs has all committed entries.
    is_complete = len(whole) >= majority(len(voters))

    lost = _lost_in_source(source, used) + _odd_entry(source, used, [other for _, other in directories.values()])
    dropped = []
    for shown, (_, other) in directories.items():
        if parting := find_parting(other, used):  # the logs have gone separate ways at a recovery
            lost.append(_lost_side(shown, other, source, parting))
        elif alone := only_in(other, used):  # the first and the last entry that only the other log has
            if election_rank(other) > election_rank(used):  # `other` is newer, so only damage kept it from use
                lost.append(f"lost: {entries(*alone)} of {shown}, whose data is damaged")
            else:  # the source's log is newer, and so has all that `other` had committed
                dropped.append(f"dropped: entries {alone[0]} to {alone[1]} of {shown}, which were not committed")
        # Without a majority of whole logs, what cannot be read in another directory may have been committed.
        if other is not used and not is_complete:
            lost += _perhaps_lost_in(shown, other, used)

    ids = {id for id, _ in directories.values()}
    all_clear = ""
    if is_complete and not lost and len(whole) > 1:
        all_clear = (
            "lost: nothing that was committed. dqshell has read the data of a majority of the voters, which has "
            "every committed change, unless somebody has deleted segments"
        )
    elif is_complete and not lost:  # the cluster has a single voter
        all_clear = "lost: nothing that these files hold. The recovery keeps all of their data"
        lost.append(
            f"unknown: whether somebody has deleted the newest segment file in {source}, which dqshell cannot detect. "
            "If so, the last changes are missing"
        )
        lost += _how_to_find_out(source, used, ids)
    elif left_behind and not is_complete:
        lost.append(
            f"perhaps lost: all changes after entry {used.last.index}. Many changes may be missing, because "
            f"{left_behind}. Before you recover, look for newer data on a voter, or in a backup or an archive"
        )
        lost += _how_to_find_out(source, used, ids)
    elif not lost or len(voters & ids) < majority(len(voters)):
        # This vague line is left out if a majority was read, and `lost` already says what is missing.
        read = f"{'only ' if whole else ''}{len(whole)} of {len(voters)} voters"
        lost.append(f"perhaps lost: the last committed changes, because dqshell has the complete log of {read}")
        lost += _how_to_find_out(source, used, ids)
    return Losses(_about_files(source, used) + lost + dropped, all_clear)


def _odd_entry(source: str, used: DataDirectory, directories: Sequence[DataDirectory]) -> list[str]:
    """The line for an entry that has the same index and term in several directories, but different contents.

    There is no such line for two logs that have parted at a recovery, because `_lost_side` reports their entries.
    """
    if not any(finding.kind == ODD_ENTRY for finding in used.damage):
        return []
    if len(directories) == 2 and find_parting(*directories):
        return []
    return [
        "perhaps lost: one transaction, because the directories have different contents for the same entry. The "
        f"recovery keeps only the version in {source}"
    ]


def _about_files(source: str, used: DataDirectory) -> list[str]:
    """Name what is damaged, unchecked or unused in the directory that is used."""
    damaged = []
    for finding in used.damage:
        place = f"{finding.file} in {source}" if finding.kind == WRONG_PAGES else f"{source}/{finding.file}"
        line = f"{place}: {finding.what}"
        if finding.proper_name:
            line += f". To keep its data, move the file to {source}/{finding.proper_name} before you recover"
        damaged.append(line)
    lines = _labelled_lines("damaged", damaged)
    unknown = [
        f"{source}/{finding.file}, which dqlite does not read. The recovery does not use any data in it"
        for finding in unknown_files(used)
    ]
    lines += _labelled_lines("unknown file", unknown)
    unchecked = [
        f"{note.file}: {note.what}" if note.file else f"whether all databases in {source} are intact. {note.what}"
        for note in used.notes
        if note.kind == UNCHECKED
    ]
    lines += _labelled_lines("not checked", unchecked)
    lines += _labelled_lines("not used", [f"{source}/{line}" for line in _notes(used, ASIDE)])
    return lines


def _lost_side(shown: str, other: DataDirectory, source: str, parting: Parting) -> str:
    """The line for the entries that only `other` has, from the point at which the two logs have parted."""
    own = describe_own_part(other, parting)
    loss = f"lost: {own}, which only {shown} has"
    if not parting.is_certain:
        loss = f"perhaps lost: changes that only {shown} has. They may amount to {own}"
    return (
        f"{loss}. The recovery keeps only the log of {source}, and the two logs {parting}. {_FIND_OUT}:\n  "
        + shell_command("dqshell", "history", "--directory", shown)
    )


def _newer_files(shown: str, directory: DataDirectory) -> list[str]:
    """A line for each unused file or subfolder that has more than the log."""
    lines = []
    for note in _uncounted(directory, NEWER):
        path = f"{shown}/{note.file}"
        line = f"perhaps lost: the changes in {path}, which the recovery does not use. "
        line += f"{note.what[0].upper()}{note.what[1:]}. {_FIND_OUT}"
        if note.file.endswith("/"):  # a subfolder with a log of its own
            line += f":\n  {shell_command('dqshell', 'inspect', shown, path)}"
        lines.append(line)
    return lines


def _how_to_find_out(shown: str, source: DataDirectory, read: Collection[int]) -> list[str]:
    """Advise comparing with the members whose directories were not read, because they may have later entries.

    `read` has the ids of the members that were read. Spares are not named, because they get no entries.
    """
    unread = [member.address for member in source.members if member.id not in read and member.role != SPARE]
    if not unread:
        return []
    compare = shell_command("dqshell", "inspect", shown, "OTHER_DIR")
    return [f"{listed(unread)} may have newer data. If you can get such a node's data directory, run:\n  {compare}"]


def _uncounted(directory: DataDirectory, kind: str) -> list[FileFinding]:
    """The notes of one kind, except for the files in `left_out`, which get more exact lines elsewhere."""
    counted = {part.file for part in directory.left_out}
    return [note for note in directory.notes if note.kind == kind and note.file not in counted]


def _notes(directory: DataDirectory, kind: str) -> list[str]:
    """A text for each of the notes that `_uncounted` returns."""
    return [f"{note.file}: {note.what}" for note in _uncounted(directory, kind)]


def _lost_in_source(shown: str, source: DataDirectory) -> list[str]:
    """The losses that the source's own files show, without a comparison of the logs."""
    lost = []
    if source.lost:
        lost.append(f"lost: {source.lost.described()}, because of the damage")
    for part in source.left_out:
        # A segment in a subfolder may be another node's. If it continues this node's log, it is among the `dropped`.
        label = "perhaps lost" if "/" in part.file and part not in source.dropped else "lost"
        lost.append(f"{label}: {part.described()} in {shown}/{part.file}. The recovery leaves these changes out")
    lost += _newer_files(shown, source)
    if any(finding.kind == WRONG_PAGES for finding in source.damage):
        lost.append(
            "perhaps lost: the damaged databases may already lack rows. A recovery does not repair databases, so it "
            "will not bring those rows back"
        )
    return lost


def _perhaps_lost_in(shown: str, other: DataDirectory, source: DataDirectory) -> list[str]:
    """What damage hides in another directory, and the source does not have."""
    lost = []
    if other.lost and other.lost.last > source.end:
        lost.append(f"perhaps lost: {entries(source.end + 1, other.lost.last)}, which are damaged in {shown}")
    lost += _newer_files(shown, other)
    return lost + [f"perhaps lost: {dropped.described()} in {shown}/{dropped.file}" for dropped in other.dropped]


def lacks_of_a_backup(directory: DataDirectory, database: str) -> list[str]:
    """What the copy of a database from this directory lacks because of damage."""
    lacks = []
    if directory.lost:
        lacks.append(directory.lost.described(database))
    lacks += [
        f"{dropped.described(database)} in {dropped.file}"
        for dropped in directory.dropped
        if database in dropped.transactions
    ]
    if directory.snapshot and any(finding.file == directory.snapshot.file for finding in directory.damage):
        lacks.append(f"the original content of any damaged pages in {directory.snapshot.file}")
    return lacks


def unused_files(directory: DataDirectory, database: str) -> list[str]:
    """Name the files that a copy of a database does not use, although they may have a part of it."""
    # The dropped ones are damage, which `lacks_of_a_backup` names.
    put_aside = [part for part in directory.left_out if part not in directory.dropped]
    others = {part.file: part for part in put_aside if database in part.transactions}
    lines = [f"{name}, which has {part.described(database)} that the log lacks" for name, part in others.items()]
    lines += [finding.file for finding in unknown_files(directory) if finding.file not in others]
    lines += [
        f"{finding.file}. To use this file, move it into the data directory as {finding.proper_name}, and try again"
        for finding in directory.damage
        if finding.proper_name and "/" in finding.file
    ]
    return _labelled_lines("not used", [*_notes(directory, NEWER), *lines, *_notes(directory, ASIDE)])


def _is_whole(directory: DataDirectory) -> bool:
    """Whether a log can be read to its end: no damaged or unused file suggests that it had later entries."""
    return not (directory.lost or directory.dropped or _notes(directory, NEWER))


def _labelled_lines(label: str, texts: Sequence[str]) -> list[str]:
    """A line for each of the first texts, and one with the number of the others."""
    lines = [f"{label}: {text}" for text in texts[:_MAX_LINES_PER_KIND]]
    if len(texts) > _MAX_LINES_PER_KIND:
        lines.append(f"{label}: {len(texts) - _MAX_LINES_PER_KIND} more")
    return lines
