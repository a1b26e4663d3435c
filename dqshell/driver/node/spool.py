"""Buffer the frames of answers that were read ahead, until the caller fetches them.

A frame is one message of dqlite's protocol, and a long result has many. On some releases, a query that stays open can
crash its node. So if a program fetches rows slowly, `Exchange.read_on` stores the rest here, and the query ends.
"""

from struct import Struct

from ...system.backlog import Backlog
from ...wire.framing import ROWS, Frame
from ...wire.rows import DONE

_HEADER = Struct("<QBB")  # the length of the body, the type, the schema
_BATCH_BYTES = 1 << 16


def is_last(frame: Frame) -> bool:
    """Whether this frame ends an answer. Only results have several."""
    return frame.type != ROWS or frame.body.endswith(DONE)


class Spool:
    """A queue of frames in a temporary file. `frames` counts them, and `answers` those that end an answer.

    The file is written and read in batches, because system calls for each frame would slow down a long result. So the
    queue has three parts: `_oldest`, the file, and `_newest`.
    """

    def __init__(self) -> None:
        self.frames = self.answers = 0
        self._oldest, self._backlog, self._newest = bytearray(), Backlog(), bytearray()

    def put(self, frame: Frame) -> None:
        """Raises OSError if there is no room for it."""
        data = _HEADER.pack(len(frame.body), frame.type, frame.schema) + frame.body
        if len(self._newest) + len(data) < _BATCH_BYTES:
            self._newest += data
        else:
            self._backlog.append(bytes(self._newest) + data)
            self._newest.clear()
        self.frames += 1
        if is_last(frame):
            self.answers += 1

    @property
    def has_rows(self) -> bool:
        """Whether the oldest frame is a ROWS response. There must be one."""
        self._load(_HEADER.size)
        _, kind, _ = _HEADER.unpack_from(self._oldest)
        return bool(kind == ROWS)

    def take(self) -> Frame:
        """Remove the oldest frame, and return it."""
        self._load(_HEADER.size)
        length, kind, schema = _HEADER.unpack_from(self._oldest)
        end = _HEADER.size + length
        self._load(end)
        frame = Frame(kind, schema, bytes(memoryview(self._oldest)[_HEADER.size : end]))
        del self._oldest[:end]
        self.frames -= 1
        if is_last(frame):
            self.answers -= 1
        return frame

    def _load(self, size: int) -> None:
        """Make `_oldest` have at least so many bytes of the queue."""
        if len(self._oldest) >= size:
            return
        if self._backlog:
            data = self._backlog.peek(max(size, _BATCH_BYTES))
            self._backlog.remove(len(data))
            self._oldest += data
        if not self._backlog:
            self._oldest += self._newest
            self._newest.clear()
