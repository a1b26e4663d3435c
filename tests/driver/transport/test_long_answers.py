"""Within a long answer, a stream lets small frames gather. Short answers and quick peers never wait for that."""

import socket
from contextlib import closing

import pytest

from dqshell.driver.transport.stream import Stream

FRAME = 4096


@pytest.mark.parametrize(
    ("answers", "pauses"),
    [
        pytest.param([[FRAME] * 100], 0, id="short"),
        pytest.param([[FRAME] * 100] * 4, 0, id="several short ones"),
        pytest.param([[16 * FRAME] * 30], 0, id="long, from a quick peer"),
        pytest.param([[16 * FRAME] * 17 + [FRAME] * 4], 3, id="long, from a slow peer"),
    ],
)
def test_only_a_long_answer_in_small_pieces_causes_pauses(monkeypatch, answers, pauses):
    slept = []
    monkeypatch.setattr("dqshell.system.clock.sleep_uninterrupted", slept.append)
    ours, theirs = socket.socketpair()
    buffer = memoryview(bytearray(1 << 18))
    with theirs, closing(Stream(ours)) as stream:
        for pieces in answers:
            stream.send(memoryview(b"?"), 1)
            for size in pieces:
                theirs.sendall(bytes(size))
                assert stream.receive_into(buffer, 1) == size
    assert len(slept) == pauses
