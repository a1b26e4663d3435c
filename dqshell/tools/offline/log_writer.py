"""Add a transaction to the log of a stopped node. When the nodes start, the others receive it like any other.

This mends a cluster that does not start because of what is in its database, such as a wrong address in a table. The
user's SQL has changed a copy of the database (tools/offline/commands.py), and the pages that differ become the
transaction. If the log ends with entry 500, then entry 501 repeats the list of members, and entry 502 has those pages.
Both have a higher term than all that was written before, so this log wins the election
(data_directory/recovered_log.py).
"""

import os
from collections.abc import Callable, Sequence
from contextlib import closing
from typing import BinaryIO

from ...data_directory.directory import read_directory
from ...data_directory.header import JOURNAL_MODE_OFFSET, page_size
from ...data_directory.recovered_log import recover_log
from ...data_directory.segments import encode_frames
from ...driver import VOTER
from ...errors import Refused
from ...node_data.places.data_owner import owner_of, why_running
from ...node_data.places.data_places import DataPlace
from ...node_data.replay.moment import Moment
from ...node_data.replay.opened import write_moment
from ...node_data.replay.page_schema import SCHEMA_ROOT_PAGE
from ...node_data.replay.timed_log import Log
from ...shell_command import shell_command
from ...system.atomic_file import scratch_file
from ..history.changes import Change, rows_at
from ..recovery.node_directory import NodeDirectory
from ..recovery.recover_directory import replace

_PIECE_BYTES = 1 << 20  # a multiple of each page size
_MAX_ENTRY_BYTES = 1 << 28  # nodes pass an entry on in one message


class OfflineTransaction:
    """The transaction that turns a database into its changed copy in `file`, which must not have a journal.

    `pages` has the pages that it writes, by number. `shrinks` says that the copy is smaller than the original; it is
    set by `_differing_pages`.
    """

    def __init__(self, log: Log, database: str, file: BinaryIO) -> None:
        self._log = log
        self._database = database
        self.pages = self._differing_pages(file)

    def _differing_pages(self, copy: BinaryIO) -> dict[int, bytes]:
        """Return the pages of the copy that differ from the original, by number.

        Raises Refused if they are too many or of another size, and OSError.
        """
        pages: dict[int, bytes] = {}
        with scratch_file() as original:
            write_moment(self._log, self._database, self._log.last, original)
            header = os.pread(copy.fileno(), 512, 0)
            size = page_size(header)
            if size != page_size(os.pread(original.fileno(), 512, 0)):
                raise Refused("not done: nodes cannot change the page size of a database")
            self.shrinks = os.fstat(copy.fileno()).st_size < os.fstat(original.fileno()).st_size
            for offset in range(0, os.fstat(copy.fileno()).st_size, _PIECE_BYTES):
                now, before = (os.pread(file.fileno(), _PIECE_BYTES, offset) for file in (copy, original))
                if now == before:
                    continue
                for start in range(0, len(now), size):
                    page = now[start : start + size]
                    if page != before[start : start + size]:
                        pages[(offset + start) // size + 1] = page
                if len(pages) * size > _MAX_ENTRY_BYTES:
                    raise Refused(
                        f"the change was not made, because it writes more than {_MAX_ENTRY_BYTES >> 20} MB",
                        advice="Make the change in several smaller steps.",
                    )
        if SCHEMA_ROOT_PAGE in pages:  # the copy was changed with a journal, but on a node the header must say WAL
            first = pages[SCHEMA_ROOT_PAGE]
            pages[SCHEMA_ROOT_PAGE] = first[:JOURNAL_MODE_OFFSET] + b"\2\2" + first[JOURNAL_MODE_OFFSET + 2 :]
        return pages

    def changes(self) -> Sequence[Change]:
        """Return the rows that the transaction changes."""
        moment = Moment(self._log, self._log.last, self._database)
        with closing(moment), closing(rows_at(moment, self._database)) as rows:
            return rows.take(dict(self.pages))

    def write(self, place: DataPlace, check: Callable[[NodeDirectory], None]) -> tuple[str, int]:
        """Add the transaction to the log in a stopped node's directory. `check` may raise Refused to prevent it.

        Returns the path of the old directory, and the number of voters. Raises Refused if the node runs or its data is
        damaged, and otherwise as `replace` does.
        """
        directory = read_directory(place.files)
        members = directory.members
        if not members:
            raise Refused(f"{place.shown} was not changed, because it has no list of the cluster's members")
        if why := why_running(place.path, [member.address for member in members]):
            raise Refused(f"a node is still running: {why}", advice="Stop all nodes first.")
        if directory.damage or directory.last.index != self._log.last:
            reason = directory.damage[0].what if directory.damage else "its log changed in the meantime"
            advice = f"To see what can be done, run:\n  {shell_command('dqshell', 'inspect', place.shown)}"
            raise Refused(f"{place.shown} was not changed: {reason}", advice=advice)
        check(NodeDirectory(place.path, place.shown, directory, owner_of(place.files), id=0))
        log = recover_log(directory, members, encode_frames(self._database, self.pages))
        voters = sum(member.role == VOTER for member in members)
        return replace(place.path, place.files, log, texts={}), voters
