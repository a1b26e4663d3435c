"""Make the log entry of an undo recognizable as an undo (*sign* it), and recognize signed entries.

Suppose that entry 11 deletes user 7, and entry 12 inserts a user 7 with the same values. If entry 12 is an undo, that
is the same user, and older changes of the row can still be undone (later.py). But the values do not tell an undo from a
new row that looks the same, and a record in the database would be left behind in the application's data.

So the script runs `PRAGMA application_id=N` with the value that the database already has. That changes nothing, but
puts the unchanged first page into the entry, which a change of rows alone does not do.

If the undo allocates or frees pages, the first page changes anyway, and the entry counts as unsigned.

An undo is not recognized either if it ran on stopped nodes or with auto_vacuum, if it reversed another undo, or if it
changed the schema. Conversely, a new row with the key and all values of a deleted one is mistaken for the old row if a
trigger has added it during an undo, or if its own transaction has set application_id to the present value.
"""

from __future__ import annotations

from ....data_directory.header import AUTO_VACUUM_OFFSET, CHANGE_COUNTER_OFFSET, FREE_LIST_OFFSET
from ..log import Log, LogEvent
from ..moment import Moment

_WRITER = slice(92, 100)  # version fields in the header; SQLite sets them whenever it writes the first page


def signature(application_id: int) -> str:
    return (
        f"PRAGMA application_id={application_id}; -- keeps the value, but marks this transaction as an undo in the log"
    )


class Signatures:
    """The signed entries of a database, from `first` on. Reads the log only when asked, and then raises Error."""

    def __init__(self, log: Log, database: str, first: int) -> None:
        self._log = log
        self._database = database
        self._first = first
        self._moment: Moment | None = None
        self._known: dict[int, bool] = {}
        # For each entry that has written the first page: the previous entry that did so, and the entry itself.
        self._writes: dict[int, tuple[LogEvent | None, LogEvent]] = {}
        # A change on stopped nodes (log_writer.py) always writes page 1. It follows a member list that begins a term.
        offline = {event.index + 1 for event in log.events if event.elected and event.members}
        previous = None
        for event in log.events:
            if event.frames and event.frames.database == database and event.version is not None:  # it wrote page 1
                if event.index not in offline:
                    self._writes[event.index] = previous, event
                previous = event

    def close(self) -> None:
        if self._moment:
            self._moment.close()

    def __contains__(self, entry: int) -> bool:
        if entry not in self._known:
            self._known[entry] = entry in self._writes and self._is_signed(*self._writes[entry])
        return self._known[entry]

    def _is_signed(self, previous: LogEvent | None, event: LogEvent) -> bool:
        """Whether an entry has written page 1 unchanged, and the signature is the only explanation for that.

        `previous` is the last earlier entry that wrote page 1, if there is one. There is another explanation if the
        entry has written the first page of the free list, or if the database has auto_vacuum.
        """
        assert event.frames
        moment = self._moment = self._moment or Moment(self._log, self._first - 1, self._database)
        old = _first_page(moment, previous) if previous else moment.of(self._database).read(1)
        new = _first_page(moment, event)
        # Any transaction leaves the page as it was if it frees as many pages as it allocates.
        first_free = int.from_bytes(new[FREE_LIST_OFFSET : FREE_LIST_OFFSET + 4], "big")
        if first_free in event.frames.numbers or any(new[AUTO_VACUUM_OFFSET : AUTO_VACUUM_OFFSET + 4]):
            return False
        return old is not None and _content(old) == _content(new)


def _first_page(moment: Moment, event: LogEvent) -> bytes:
    assert event.frames
    return moment.new_page(event, max(place for place, number in enumerate(event.frames.numbers) if number == 1))


def _content(page: bytes) -> bytes:
    """The first page without the fields that SQLite may set at any write of it."""
    return page[:CHANGE_COUNTER_OFFSET] + page[CHANGE_COUNTER_OFFSET + 4 : _WRITER.start] + page[_WRITER.stop :]
