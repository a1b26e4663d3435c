"""Explain what a deleted database means for a node.

PRAGMA delete_database came with dqlite 1.18.3. It replicates a first page which says that the database has no pages.
Older nodes do not understand that, and keep the database. What follows depends on where that page is:

    the page is                                  up to 1.18.2                     from 1.18.3 on
    only in the log                              harmed by the next snapshot      starts
    in a snapshot, alone (1.18.3 and later)      does not start                   starts
    in a snapshot's WAL (before 1.17.0)          starts                           does not start
    in a snapshot, with more (1.17.0 to 1.18.1)  does not start                   does not start

The last case is damage, which data_directory/directory.py finds. The others depend on the release, and are explained
here.
"""

from collections.abc import Callable, Iterator

from ...data_directory.damage import DELETED, FileFinding
from ...data_directory.directory_content import DataDirectory
from ...driver.quirks.releases import CANNOT_DELETE, Releases
from ...wording import listed
from .diagnosis import Diagnosis


def check_deletions(directory: DataDirectory, library: Callable[[], str]) -> Iterator[tuple[Diagnosis, bool]]:
    """Yield what deleted databases do to some releases, and whether the node is known not to start here.

    `library` returns the version of libdqlite on this machine, or "". An old version proves nothing, because an
    application that deletes databases may have brought its own library. `is_new` means 1.18.3 or later.

    `directory.deleted` names the databases that are deleted at the end of the log, and `snapshot.deleted` those that
    are deleted in the snapshot. `half_deleted` are those of the latter that still have pages. The three findings are
    for the third, the second and the first row of the table above.
    """
    snapshot = directory.snapshot
    in_snapshot = snapshot.deleted if snapshot else []
    if not directory.has_all_pages or not (in_snapshot or directory.deleted):
        return
    version = library()
    is_new = bool(version) and not Releases(version, version).may(CANNOT_DELETE)
    if snapshot and snapshot.half_deleted:
        what = f"the snapshot still has pages of the deleted {_named(snapshot.half_deleted)}"
        finding = FileFinding(snapshot.file, DELETED, what)
        means = "The node starts with dqlite up to 1.18.2, but not with a later release."
        remedy = "To upgrade this node, remove it from the cluster, move its data aside, and add it as a new one."
        yield Diagnosis(finding, means, remedy), is_new
    elif is_new:
        return
    elif snapshot and in_snapshot and not snapshot.wal:
        finding = FileFinding(snapshot.file, DELETED, f"the snapshot still has the deleted {_named(in_snapshot)}")
        yield Diagnosis(finding, "The node starts only with dqlite 1.18.3 or later.", ""), False
    elif directory.deleted:
        finding = FileFinding("", DELETED, f"the log records the deletion of the {_named(directory.deleted)}")
        means = (
            "With dqlite before 1.18.3, the node may crash at its next snapshot, or fail to start after that snapshot."
        )
        remedy = "If the node has such a release, stop it now if it runs, and upgrade dqlite before its next start."
        yield Diagnosis(finding, means, remedy), False


def _named(databases: list[str]) -> str:
    return f"database {listed(list(map(repr, databases)), 1)}"
