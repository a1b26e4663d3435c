"""What waits for a slow reader comes out whole and in order."""

import os
import random
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from dqshell.system import backlog
from dqshell.system.backlog import Backlog
from dqshell.system.environment import OutputStream


def test_bytes_come_out_as_they_went_in() -> None:
    chance, queue, expected = random.Random(1), Backlog(), b""
    for _ in range(500):
        if chance.random() < 0.5:
            data = chance.randbytes(chance.randrange(1, 9000))
            queue.append(data)
            expected += data
        elif queue:
            taken = queue.peek(chance.randrange(1, 20000))
            assert taken
            assert expected.startswith(taken)
            queue.remove(len(taken))
            expected = expected[len(taken) :]
        assert len(queue) == len(expected)


def test_the_file_has_no_name_and_is_closed_when_it_is_empty(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    queue = Backlog()
    queue.append(b"secret")
    link = f"/proc/self/fd/{queue._descriptor}"
    assert os.readlink(link).startswith(str(tmp_path))
    assert (os.stat(link).st_mode & 0o777, os.listdir(tmp_path)) == (0o600, [])
    queue.remove(6)
    assert not os.path.exists(link) or not os.readlink(link).startswith(str(tmp_path))


def test_what_does_not_fit_is_refused_whole(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backlog, "MAX_FILE_BYTES", 5)
    queue = Backlog()
    queue.append(b"abc")
    with pytest.raises(OSError, match="limit"):
        queue.append(b"def")
    assert queue.peek(9) == b"abc"


def write_all(writer: OutputStream, data: bytes) -> None:
    for at in range(0, len(data), 10_000):
        piece = data[at : at + 10_000]
        while piece:
            piece = piece[writer.write(piece) :]


def test_a_pressed_writer_does_not_wait_for_its_reader() -> None:
    data = random.Random(2).randbytes(1 << 20)
    reading, writing = os.pipe()
    with open(reading, "rb") as reader, ThreadPoolExecutor() as threads:
        with OutputStream(writing, is_pressed=lambda: True) as writer:
            write_all(writer, data)  # nobody reads yet
            read = threads.submit(reader.read)
        assert read.result() == data


def test_a_pressed_writer_waits_beyond_the_limit_and_loses_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backlog, "MAX_FILE_BYTES", 50_000)
    data = random.Random(3).randbytes(1 << 20)
    reading, writing = os.pipe()
    with open(reading, "rb", buffering=0) as reader, ThreadPoolExecutor() as threads:
        read = threads.submit(lambda: b"".join(iter(lambda: reader.read(100), b"")))
        with OutputStream(writing, is_pressed=lambda: True) as writer:
            write_all(writer, data)
        assert read.result() == data
