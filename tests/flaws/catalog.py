"""All flaws by their names: those with a provocation, and those without one."""

from typing import NamedTuple

from dqshell.driver.quirks.releases import Releases

from . import files, handovers, locks, requests, results, settings, writes
from .provocation import ALL, Provocation

PROVOCATIONS = {
    one.name: one
    for subject in (requests, results, writes, settings, locks, handovers, files)
    for one in vars(subject).values()
    if isinstance(one, Provocation)
}


class Unprovoked(NamedTuple):
    name: str
    releases: Releases
    flaw: str
    source: str
    why_not: str


_UNPROVOKED = [
    Unprovoked(
        "LEAVES_OVERLAPPING_SEGMENTS",
        ALL,
        "If a node is stopped while it truncates its log, it leaves segments that overlap.",
        "v1.18.6:src/raft/uv_truncate.c, uvTruncateWorkCb",
        "No client can time a kill between two calls of the node, and a sandbox repairs the log before each start.",
    ),
    Unprovoked(
        "KEEPS_DELETED_DATABASES",
        Releases("", "1.18.2"),
        "If a newer leader deletes a database, the node crashes at its next snapshot, or cannot start from it.",
        "v1.18.1:src/vfs.c, vfsDatabaseRestore",
        "It takes two releases. tests/node_data/inspection/test_deleted_databases.py provokes it with the "
        "packaged ones.",
    ),
]
UNPROVOKED = {one.name: one for one in _UNPROVOKED}
