"""Define the classes that describe the content of a data directory.

DataDirectory is the result of `read_directory` (directory.py). It has the snapshots, the segments, the members and the
damage, but no pages of databases. `inspect` shows it, and `recover` compares those of several nodes by their
LogPosition, as an election does: the term counts first, so LogPosition(term=5, index=90) is newer than
LogPosition(term=4, index=120).
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from .configuration import RaftConfiguration, StoredMember
from .damage import FileFinding, LeftOut, LostEntries
from .file_entries import Fingerprint
from .folders import Folder
from .log import Segment
from .metadata import RaftMetadata


@dataclass(frozen=True, order=True)
class LogPosition:
    """The position of an entry in the log. The log with the greater last position is the newer one."""

    term: int
    index: int


NOTHING = LogPosition(0, 0)
"""The last entry of an empty log."""


def last_committed(transactions: Iterable[tuple[int, str]], covered: int, voters: int, last: int) -> int:
    """The last entry of a log that was certainly committed. Nothing on disk tells it for the ones after it.

    `transactions` has the index and the database of each, `covered` is the index of the newest snapshot, and `last`
    that of the last entry.

    A leader writes a transaction only when the one before it, in the same database, is committed. So the last but one
    transaction of each database is committed, and so are all entries before it.
    """
    if voters == 1:  # a single voter is a majority by itself
        return last
    latest_write: dict[str, int] = {}  # the entry, by database
    committed = covered
    for index, database in transactions:
        committed = max(committed, latest_write.get(database, 0))
        latest_write[database] = index
    return committed


@dataclass(frozen=True)
class Snapshot:
    """A snapshot: all databases as they were after the entry `index`. It consists of two files."""

    file: str  # has the data; the same name with .meta has the members
    size: int  # of `file`, in bytes
    term: int
    index: int
    configuration: RaftConfiguration | None = None  # the members; None if they cannot be read
    compressed: bool = False  # with LZ4
    wal: bool = False  # a database in it has a WAL, as before dqlite 1.17
    sound: bool = False  # neither file is damaged
    has_meta: bool = True  # nodes ignore a snapshot without its second file
    headers: Mapping[str, bytes] = field(default_factory=dict)  # the SQLite header of each database
    deleted: list[str] = field(default_factory=list)  # the databases whose header says that they have no pages
    half_deleted: list[str] = field(default_factory=list)  # those of `deleted` that have pages nevertheless


@dataclass
class DataDirectory:
    """The readable content of a data directory. A damaged log ends before the damage."""

    files: Folder
    metadata: RaftMetadata | None = None
    snapshots: list[Snapshot] = field(default_factory=list)  # the newest last
    segments: list[Segment] = field(default_factory=list)
    terms: list[LogPosition] = field(default_factory=list)  # the index at which each term begins
    entries: dict[int, Fingerprint] = field(default_factory=dict)  # the term and a checksum of each, by index
    transactions: dict[int, str] = field(default_factory=dict)  # the database of each after the snapshot, by index
    configuration: RaftConfiguration | None = None
    recovered_at: int = 0  # the index of the last entry that seems to be from a recovery; 0 if there is none
    last: LogPosition = NOTHING  # the last entry that can be read
    lost: LostEntries | None = None  # the entries that damage makes unreadable, and all after them
    left_out: list[LeftOut] = field(default_factory=list)  # transactions that the log lacks, apart from `lost`
    foreign: list[str] = field(default_factory=list)  # the files that are not dqlite's
    # Problems that lose data, keep the node from starting, or show that the disk fails.
    damage: list[FileFinding] = field(default_factory=list)
    notes: list[FileFinding] = field(default_factory=list)  # facts that are no damage
    incomplete: set[str] = field(default_factory=set)  # the databases with pages that no transaction has written
    deleted: list[str] = field(default_factory=list)  # the databases that are deleted after the last entry
    is_whole: bool = False  # all snapshots are damaged, but the log has every entry, and so needs none

    @property
    def path(self) -> str:
        """The path of the directory; "" if it is inside an archive file."""
        return self.files.path

    @property
    def members(self) -> tuple[StoredMember, ...]:
        """The members after the last entry; none if they are unknown."""
        return self.configuration.members if self.configuration else ()

    @property
    def voters(self) -> set[int]:
        """The ids of the voters among the `members`."""
        return self.configuration.voters if self.configuration else set()

    @property
    def snapshot(self) -> Snapshot | None:
        """The snapshot from which the databases are rebuilt: the newest undamaged one.

        If all are damaged, it is None if the log has every entry from the first on. Otherwise it is the newest one,
        because reading a part of it is better than nothing.
        """
        for snapshot in reversed(self.snapshots):
            if snapshot.sound:
                return snapshot
        if self.is_whole or not self.snapshots:
            return None
        return self.snapshots[-1]

    @property
    def covered(self) -> int:
        """The index up to which the `snapshot` contains everything; 0 if there is none."""
        return self.snapshot.index if self.snapshot else 0

    @property
    def highest_term(self) -> int:
        """That of the last entry, unless dqlite's own recovery (raft_recover) has added an entry of term 1."""
        return max([self.last.term, *(start.term for start in self.terms)])

    @property
    def committed(self) -> int:
        """The last entry that was certainly committed."""
        return last_committed(self.transactions.items(), self.covered, len(self.voters), self.last.index)

    @property
    def has_all_pages(self) -> bool:
        """Whether a node could start from its snapshot, or needs none."""
        return self.snapshot is None or self.snapshot.sound

    @property
    def first(self) -> int:
        """The index of the first entry in a segment; if there is none, one more than the last index."""
        return next((segment.first for segment in self.segments if segment.last >= segment.first), self.last.index + 1)

    @property
    def end(self) -> int:
        """The index of the last entry that exists, even if damage makes it unreadable."""
        return self.lost.last if self.lost else self.last.index

    @property
    def dropped(self) -> list[LeftOut]:
        """Those of `left_out` that are in damaged files. The rest of `left_out` is in files that were put aside."""
        damaged = {finding.file for finding in self.damage}
        return [left_out for left_out in self.left_out if left_out.file in damaged]

    def is_foreign_to(self, other: DataDirectory) -> bool:
        """Whether both directories know their members, and have no address in common."""
        ours, theirs = ({member.address for member in one.members} for one in (self, other))
        return bool(ours and theirs) and ours.isdisjoint(theirs)

    def term_at(self, index: int) -> int | None:
        """The term of an entry; None if neither a segment nor the snapshot's name has it."""
        if self.snapshot and index == self.snapshot.index:
            return self.snapshot.term
        if not self.first <= index <= self.last.index:
            return None
        return next((start.term for start in reversed(self.terms) if start.index <= index), None)
