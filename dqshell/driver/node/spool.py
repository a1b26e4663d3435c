"""Buffer the frames of answers that were read ahead, until the caller fetches them.

A frame is one message of dqlite's protocol, and a long result has many. On some releases, a query that stays open can
crash its node. So if a program fetches rows slowly, `Exchange.read_on` stores the rest here, and the query ends.
"""

from __future__ import annotations

from struct import Struct

from ...system.backlog import Backlog
from ...wire.framing import ROWS, Frame
from ...wire.rows import DONE

_HEADER = Struct("<QBB")  # the length of the body, the type, the schema


def is_last(frame: Frame) -> bool:
    """Whether this frame ends an answer. Only results have several."""
    return frame.type != ROWS or frame.body.endswith(DONE)


class Spool:
    """A queue of frames in a temporary file. `frames` counts them, and `answers` those that end an answer."""

    def __init__(self) -> None:
        self.frames = self.answers = 0
        self._backlog = Backlog()

    def put(self, frame: Frame) -> None:
        """Raises OSError if there is no room for it."""
        self._backlog.append(_HEADER.pack(len(frame.body), frame.type, frame.schema) + frame.body)
        self.frames += 1
        if is_last(frame):
            self.answers += 1

    def take(self) -> Frame:
        """Remove the oldest frame, and return it."""
        length, kind, schema = _HEADER.unpack(self._backlog.peek(_HEADER.size))
        self._backlog.remove(_HEADER.size)
        frame = Frame(kind, schema, self._backlog.peek(length))
        self._backlog.remove(length)
        self.frames -= 1
        if is_last(frame):
            self.answers -= 1
        return frame
