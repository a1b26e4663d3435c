"""Descriptions of data directories, as `read_directory` returns them, without any files."""

from dqshell.data_directory.configuration import RaftConfiguration, StoredMember
from dqshell.data_directory.damage import FileFinding, LeftOut, LostEntries
from dqshell.data_directory.directory_content import DataDirectory, LogPosition, Snapshot
from dqshell.data_directory.folders import Folder
from dqshell.data_directory.log import Segment
from dqshell.data_directory.misplaced import NEWER
from dqshell.driver import VOTER
from dqshell.node_data.inspection.diagnosis import ODD_ENTRY, WRONG_PAGES


def address(id):
    return f"n{id}.invalid:9"


def members(*roles):
    """Members with the ids 1, 2 and so on."""
    return tuple(StoredMember(id, address(id), role) for id, role in enumerate(roles, 1))


THREE = members(VOTER, VOTER, VOTER)


def log(last, *flaws, of=THREE, new_term_at=None):
    """A directory with the entries from 1 to `last`. Each of the `flaws` changes it."""
    terms = [LogPosition(1, 1)]
    if new_term_at:
        terms.append(LogPosition(2, new_term_at))
    directory = DataDirectory(
        Folder(""),
        segments=[Segment("segment", True, 1, last, 0)],
        terms=terms,
        configuration=RaftConfiguration(of, 1),
        last=LogPosition(terms[-1].term, last),
    )
    for flaw in flaws:
        flaw(directory)
    return directory


def unreadable_until(last):
    def flaw(directory):
        directory.damage.append(FileFinding("torn", "corrupt", "a checksum is wrong"))
        directory.lost = LostEntries(directory.last.index + 1, last, {"library": 2, "other": 1}, 0)

    return flaw


def dropped(file="open-7"):
    """Damage keeps the transactions of a file out of the log."""

    def flaw(directory):
        directory.damage.append(FileFinding(file, "misplaced", "it does not follow the others"))
        put_aside(file)(directory)

    return flaw


def put_aside(file):
    """A sound file that no node reads has transactions that the log lacks."""
    return lambda directory: directory.left_out.append(LeftOut(file, {"library": 4, "other": 2}, is_certain=True))


def noted(kind, file):
    return lambda directory: directory.notes.append(FileFinding(file, kind, "something"))


def damaged(kind, file):
    return lambda directory: directory.damage.append(FileFinding(file, kind, "something"))


def foreign(*files):
    return lambda directory: directory.foreign.extend(files)


def snapshot(**facts):
    facts = {"sound": True, "compressed": True, **facts}
    return lambda directory: directory.snapshots.append(Snapshot("snapshot-1-2-3", 100, 1, 2, **facts))


NEWER_FILE = noted(NEWER, "old/snapshot")
BAD_PAGES = damaged(WRONG_PAGES, "database library")
DISAGREES = damaged(ODD_ENTRY, "segment")
