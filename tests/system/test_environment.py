"""The world around a run: its streams, and what they are."""

import fcntl
import os
import pty
import subprocess
import sys
from collections.abc import Iterator
from io import BufferedWriter, BytesIO, StringIO
from typing import TextIO

import pytest

from dqshell.errors.classes import Cancelled
from dqshell.system.environment import Environment, OutputStream
from tests.cli.program import surroundings


@pytest.fixture
def terminal() -> Iterator[TextIO]:
    master, slave = pty.openpty()
    with open(slave, "w", encoding="utf-8") as stream:
        yield stream
    os.close(master)


def test_everything_can_be_replaced() -> None:
    environment = Environment(BytesIO(b"in"), StringIO(), StringIO(), {"TERM": "xterm"})
    assert environment.stdin.read() == b"in"
    assert not environment.stdin_is_terminal
    assert not environment.stdout_is_terminal
    assert not environment.interactive
    assert environment.width == 80


def test_a_terminal_has_a_width(terminal: TextIO) -> None:
    environment = Environment(BytesIO(), terminal, StringIO(), {})
    assert environment.stdout_is_terminal
    subprocess.run(["stty", "columns", "123"], stdin=terminal, check=True)
    assert environment.width == 123


ECHO = """
from dqshell.system.environment import Environment
environment = Environment()
environment.stdout.write(environment.stdin.read().decode("utf-8", "surrogateescape") + "\\n\\r\\n")
environment.stdout.flush()
"""


@pytest.mark.slow
@pytest.mark.parametrize("variables", [{}, {"LC_ALL": "C"}, {"PYTHONIOENCODING": "latin-1"}, {"PYTHONUNBUFFERED": "1"}])
def test_bytes_come_out_as_they_went_in(variables: dict[str, str]) -> None:
    data = "é\N{GRINNING FACE}".encode() + b"\xff\xc3(\r\n\n\x00\x1a"
    done = subprocess.run(
        [sys.executable, "-c", ECHO], input=data, capture_output=True, env=surroundings(**variables), check=True
    )
    assert done.stdout == data + b"\n\r\n"


@pytest.mark.slow
def test_a_stream_that_is_closed_is_empty_and_swallows() -> None:
    words = [sys.executable, "-c", ECHO]
    for redirection in ("<&-", ">&-", "<&- >&- 2>&-"):
        done = subprocess.run(
            ["sh", "-c", f'"$@" {redirection}', "sh", *words],
            input=b"x",
            capture_output=True,
            env=surroundings(),
            check=True,
        )
        assert done.stdout == (b"\n\r\n" if redirection == "<&-" else b"")


def test_an_interrupt_ends_only_a_wait_for_the_reader_and_has_nothing_written_twice(monkeypatch) -> None:
    def interrupted(*_: object) -> None:
        raise Cancelled

    monkeypatch.setattr("dqshell.system.environment.wait", interrupted)
    reading, writing = os.pipe()
    fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, 4096)
    data = b"".join(b"%d\n" % number for number in range(3000))
    with open(reading, "rb", buffering=0) as pipe, BufferedWriter(OutputStream(writing), 1 << 16) as output:
        output.write(data)
        received = []
        while True:
            try:
                output.flush()
                break
            except Cancelled:
                received.append(pipe.read(1 << 16))
        received.append(pipe.read(1 << 16))
    assert len(received) > 1
    assert b"".join(received) == data


@pytest.mark.parametrize("unread", [0, 1, 4097, 50_000])
def test_a_write_takes_no_more_than_the_pipe_has_room_for(unread: int) -> None:
    reading, writing = os.pipe()
    os.set_blocking(writing, False)  # a write that would block is cut short instead, and fills the pipe
    size = fcntl.fcntl(writing, fcntl.F_GETPIPE_SZ)
    with open(reading, "rb", buffering=0) as pipe, OutputStream(writing) as writer:
        os.write(writing, bytes(unread))
        written = writer.write(b"x" * 4 * size)
        assert written == (4096 if unread else size)
        assert pipe.read(4 * size) == bytes(unread) + b"x" * written
