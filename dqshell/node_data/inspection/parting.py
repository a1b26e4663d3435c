"""Recognise two logs that have parted, at a recovery or at the return to an older copy.

Within one cluster, the log with the higher term has all that was committed. After a recovery, the old members may go on
as a second cluster. Then both commit, and their terms say nothing about which data is worth more.

    entry     node1, which was recovered     node2, which went on with node3
    200       term 7                         the same entry
    201       term 1,000,007: new members    term 7: a transaction

These logs have "parted" at entry 201. They must be told from the logs of one cluster, which may also differ in last
entries that were never committed. If the entry of the recovery is gone, only signs remain, such as terms that are a
million apart, and the result is not certain. `inspect`, `recover`, `compare` and `history` use this, so as not to take
one side for an outdated copy of the other.

Logs also part if a cluster is put back from an older copy of its directories, and goes on. No entry records that. It
shows only if the log with the higher term lacks an entry that the other one proves to be committed.

Entries that are only in a snapshot cannot be compared. `inspect` then says only that the logs "may have diverged".
"""

from collections import Counter
from dataclasses import dataclass

from ...cluster.status.quorum import majority
from ...data_directory.damage import entries
from ...data_directory.directory_content import DataDirectory
from ...data_directory.file_entries import read_contents
from ...data_directory.metadata import TERM_STEP
from ...wording import counted


@dataclass(frozen=True)
class Parting:
    """The place from which two logs differ."""

    index: int
    is_certain: bool  # whether the logs still have the entry of the recovery, and the last one that they share
    is_guess: bool = False  # the logs do not overlap, so no entry is known to differ
    is_rollback: bool = False  # there is no sign of a recovery, but the newer log lacks a committed entry

    def __str__(self) -> str:
        if self.is_rollback:
            return "have diverged, as they do when a cluster is put back from an older copy"
        return f"{'have' if self.is_certain else 'may have'} diverged at an earlier recovery"


def find_parting(one: DataDirectory, other: DataDirectory) -> Parting | None:
    """Where two logs have parted; None if there is no sign of that."""
    return _parting_at_recovery(one, other) or _parting_at_rollback(one, other)


def _parting_at_rollback(one: DataDirectory, other: DataDirectory) -> Parting | None:
    """Where the log with the higher term lacks a committed entry of the other, which no election brings about."""
    older, newer = sorted((one, other), key=lambda directory: directory.highest_term)
    shared = sorted(older.entries.keys() & newer.entries.keys())
    replaced = (index for index in shared if older.entries[index].term != newer.entries[index].term)
    lacking = next(replaced, newer.last.index + 1)
    if older.highest_term == newer.highest_term or lacking > older.committed or older.is_foreign_to(newer):
        return None
    # Both sides may have used the same term at first.
    index = next((index for index in shared if older.entries[index] != newer.entries[index]), lacking)
    return Parting(index, is_certain=bool(shared) and index > shared[0], is_rollback=True) if index > 1 else None


def _parting_at_recovery(one: DataDirectory, other: DataDirectory) -> Parting | None:
    """Where two logs have parted at a recovery; None if there is no sign of that.

    `entries` has the term and a checksum of each entry, by index. `recovered_at` is the index of the last entry that
    seems to be from a recovery. A recovery raises the term by TERM_STEP, which is a million.

    `shared` has the indexes that both logs have, and `index` is the first of these at which the logs differ.
    """
    shared = sorted(one.entries.keys() & other.entries.keys())
    # Checksums are compared, too, because terms are not enough. dqlite's own recovery, and dqshell's up to 0.5.0, use a
    # term that the old members may also use.
    index = next((index for index in shared if one.entries[index] != other.entries[index]), None)
    if index is None:
        end = min(one.last.index, other.last.index)
        # If the logs have no index in common, only their terms and members can suggest a parting.
        is_hidden = end > 0 and not shared and _seem_apart(one, other)
        return Parting(end + 1, is_certain=False, is_guess=True) if is_hidden else None
    if index == 1:  # they have never been one cluster
        return None
    if max(one.recovered_at, other.recovered_at) >= index:
        return Parting(index, is_certain=index > shared[0])  # otherwise they may have parted before the overlap
    # A node that is the only voter commits by itself, so its differing entries count. It may be a first node that was
    # set up anew, or put back from an early copy.
    if one.members != other.members and any(_is_alone_at(side, index) for side in (one, other)):
        return Parting(index, is_certain=False)
    # A snapshot has only committed entries, and within one cluster those never differ.
    both_committed = all(side.snapshot and side.snapshot.index >= index for side in (one, other))
    # These signs count only if the logs differ from their first shared entry on. Otherwise, both still have the entry
    # at which they part, and a recovery would show there.
    if index == shared[0] and (both_committed or _seem_apart(one, other)):
        return Parting(index, is_certain=False)
    return None


def _is_alone_at(directory: DataDirectory, index: int) -> bool:
    """Whether the log has had a single voter from this entry on."""
    configuration = directory.configuration
    return configuration is not None and len(configuration.voters) == 1 and configuration.index <= index


def _seem_apart(one: DataDirectory, other: DataDirectory) -> bool:
    """Whether the terms or the members suggest a recovery whose entry is gone.

    The terms suggest it if they lie in different millions. The members suggest it if the two sides have some members in
    common, but one side has a majority of voters even without those common members.
    """
    if one.last.term // TERM_STEP != other.last.term // TERM_STEP:
        return True
    if not (one.configuration and other.configuration):
        return False
    common = {member.id for member in one.members} & {member.id for member in other.members}
    sides = one.configuration.voters, other.configuration.voters
    return bool(common) and any(len(voters - common) >= majority(len(voters)) for voters in sides)


def describe_own_part(directory: DataDirectory, parting: Parting) -> str:
    """Say what a log has from the parting on, with its transactions by database. Raises OSError."""
    first, last = max(parting.index, directory.first), directory.last.index
    if first > last:
        return "an unknown number of transactions"
    counts: Counter[str] = Counter()
    for segment in directory.segments:
        if segment.last >= first:
            # Each item describes one entry. An entry without a `database` is no transaction.
            items = read_contents(directory.files, segment.file).items[segment.skipped :]
            for index, item in enumerate(items, segment.first):
                if item and item.database is not None and first <= index <= min(last, segment.last):
                    counts[item.database] += 1
    counts_in_words = [f"{counted(count, 'transaction')} in {name}" for name, count in sorted(counts.items())]
    own = f"{entries(first, last)} ({', '.join(counts_in_words) or 'no transactions'})"
    return own if parting.is_certain else f"{own}, and perhaps earlier ones"
