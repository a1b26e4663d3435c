"""The spool is a queue, whether a frame is in memory or in the file."""

from collections import deque

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dqshell.driver.node.spool import Spool
from dqshell.wire.framing import FAILURE, ROWS, Frame

PUT = st.tuples(st.sampled_from([ROWS, FAILURE]), st.sampled_from([8, 4096, 30_000, 65_520, 200_000]))


@given(st.lists(PUT | st.none()))
def test_frames_come_out_as_they_went_in(steps: list[tuple[int, int] | None]) -> None:
    spool, expected = Spool(), deque[Frame]()
    for number, step in enumerate([*steps, *[None] * len(steps)]):
        if step is not None:
            expected.append(Frame(step[0], 0, bytes([number % 200]) * step[1]))
            spool.put(expected[-1])
        elif expected:
            assert spool.has_rows == (expected[0].type == ROWS)
            assert vars(spool.take()) == vars(expected.popleft())
        assert spool.frames == len(expected)


def test_a_frame_without_room_is_refused_and_the_others_stay(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dqshell.system.backlog.MAX_FILE_BYTES", 1000)
    spool = Spool()
    spool.put(Frame(ROWS, 0, b"8 bytes."))
    with pytest.raises(OSError, match="limit"):
        spool.put(Frame(ROWS, 0, bytes(100_000)))
    assert (spool.frames, spool.take().body) == (1, b"8 bytes.")
