"""Verify that the databases can be rebuilt for every point in time that an archive covers.

This is `dqshell archive --verify`. An archive consists of *runs*, or parts: sequences of segments without a gap. A
*base* is a snapshot from which the entries of a run can be replayed. For a run of the entries 900 to 3000 with
snapshots at 1024 and 2048, we rebuild the databases from 1024 up to 2048, and from 2048 up to 3000, and let SQLite
check both results.

The header of each archived file also has *time marks*, which say up to which entry the log went at which time. These
must name entries of that file.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from itertools import pairwise

from ...applications import PLAIN, Application
from ...data_directory.damage import entries
from ...data_directory.names import METADATA, ClosedSegment
from ...node_data.inspection.diagnosis import UNCHECKED
from ...node_data.inspection.inspect import read_and_check
from ...node_data.places.packed import SUFFIX, PackedFolder
from ...node_data.sqlite_files.database_copies import DatabaseCopies
from ...system.progress import ReportProgress
from ..recovery.saved_member import application_in
from .summary import accepted_among, part_of


@dataclass
class ArchiveProblems:
    """What a check has found wrong with an archive."""

    texts: list[str] = field(default_factory=list)
    has_damaged_file: bool = False  # whether one of its own files cannot be unpacked
    unchecked: list[str] = field(default_factory=list)  # what this machine could not check; it does not count as damage
    # The application and its members' addresses in the newest rebuilt state. The caller checks member.tar.gz by them.
    application: Application = PLAIN
    addresses: Sequence[str] = ()


def check_archive(
    files: PackedFolder, problems: ArchiveProblems, progress: ReportProgress
) -> Iterator[tuple[int, int, float, float]]:
    """Read everything, and let SQLite check the databases at each base, and at the end of each run.

    For each run that is sound, yields the first and the last entry that can be restored, and their times in seconds
    since 1970. Adds damage to `problems`, and also gaps, unless the user has accepted them. Raises OSError.
    """
    previous_last = 0
    for run in files.runs():
        first, last = run[0].first, run[-1].last
        if previous_last and not accepted_among(files.path, [(previous_last + 1, first - 1)]):
            problems.texts.append(f"the archive has a gap: {entries(previous_last + 1, first - 1)} are missing")
        previous_last = last
        bases = [snapshot.index for snapshot in files.bases(run)]
        if first == 1:  # then the empty state before it serves as a snapshot
            bases = [0, *(index for index in bases if index)]
        if not bases:
            problems.texts.append(
                f"{entries(first, last)} cannot be restored, because the archive lacks the entries just before, and "
                "has no snapshot to start from after that gap"
            )
            continue
        problems_before = len(problems.texts)
        _check_run(files, run, bases, problems, progress)
        if len(problems.texts) > problems_before:
            continue
        part = part_of(files, run)
        # The first snapshot may be that of the entry just before the run, which does not count as a part of it.
        yield min(max(bases[0], first), last), last, part.since, part.until


def _check_run(
    files: PackedFolder,
    run: Sequence[ClosedSegment],
    bases: Sequence[int],
    problems: ArchiveProblems,
    progress: ReportProgress,
) -> None:
    """Check the files of a run, and rebuild its databases from each snapshot in `bases` up to the next one."""
    for text in _check_files(files, run, bases[0]):
        problems.texts.append(text)
        problems.has_damaged_file = True
    for base, end in pairwise([*bases, run[-1].last]):
        progress(f"checking entries {base + 1} to {end}")
        with closing(DatabaseCopies()) as copies:
            directory = read_and_check(files.during(base, end), copies, progress)
            problems.application = application_in(copies)
        problems.addresses = [member.address for member in directory.members]
        for note in directory.notes:
            if note.kind == UNCHECKED:
                subject = f"{note.file} was not checked completely: " if note.file else ""
                problems.unchecked.append(subject + note.what)
        for finding in directory.damage:
            if finding.kind != "behind":  # "behind" only says that the metadata file has an older term than the log
                verdict = " is damaged" if finding.kind in ("corrupt", "cut-off", "format") else ""
                effect = ". This file holds no rows, so no data is lost with it" if finding.file in METADATA else ""
                problems.texts.append(f"{_name_in_archive(files, finding.file)}{verdict}: {finding.what}{effect}")
            if finding.kind == "unreadable":
                problems.has_damaged_file = True


def _check_files(files: PackedFolder, run: Sequence[ClosedSegment], base: int) -> Iterator[str]:
    """Yield the damage that rebuilding would not notice: in segments before the snapshot `base`, and in time marks."""
    for segment in run:
        if not segment.file:  # a placeholder for a snapshot without entries
            continue
        try:
            if segment.last <= base:
                files.open(segment.file).close()  # this unpacks it
            ends = [mark.entry for mark in files.marks(segment.file)]
        except OSError as error:
            if error.errno:  # a real error of the system; an OSError for a damaged file has no errno
                raise
            if segment.last <= base:  # damage in later segments is reported when they are replayed
                yield f"{segment.file}{SUFFIX}: {error}"
            continue
        if not _marks_fit(ends, segment):
            yield (
                f"{segment.file}{SUFFIX}: the file is damaged: its header and its name disagree about which entries "
                "it has"
            )


def _marks_fit(ends: list[int], segment: ClosedSegment) -> bool:
    """Whether the entries that a segment's marks name are in order, lie within it, and end with its last one."""
    return ends == sorted(ends) and ends[-1:] == [segment.last] and ends[0] >= segment.first


def _name_in_archive(files: PackedFolder, name: str) -> str:
    """Return the name that a node's file has in the archive, where most files have a suffix."""
    if os.path.exists(os.path.join(files.path, name + SUFFIX)):
        return name + SUFFIX
    return name
