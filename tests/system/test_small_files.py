"""What cannot be a small file is refused quickly, wherever one is expected."""

import os
import threading
from pathlib import Path
from time import monotonic

import pytest

from dqshell.system import small_files
from tests.addresses import NOBODY
from tests.cli.program import dqshell

pytestmark = pytest.mark.slow

QUICKLY = 5.0  # seconds, on a busy machine


def test_a_small_file_is_read_whole(tmp_path: Path) -> None:
    path = tmp_path / "file"
    path.write_bytes(b"x" * small_files.MAX_FILE_BYTES)
    assert small_files.read(path) == path.read_bytes()
    assert small_files.read("/dev/null") == b""


def test_a_pipe_is_read_to_its_end_however_late_it_is_written_to(tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    writer = threading.Timer(0.3, lambda: pipe.write_bytes(b"y" * 200_000))
    writer.start()
    assert small_files.read(pipe) == b"y" * 200_000
    writer.join()


@pytest.fixture(params=["pipe", "/dev/zero", "20 MB"])
def stranger(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    """The path of something that is no small file."""
    if request.param == "/dev/zero":
        return "/dev/zero"
    path = tmp_path / "stranger"
    if request.param == "pipe":
        os.mkfifo(path)
    else:
        path.touch()
        os.truncate(path, 20 << 20)
    return str(path)


@pytest.mark.timing
@pytest.mark.sampled(2)
@pytest.mark.parametrize(
    "arguments",
    [
        ["-C", "prod", "leader"],
        ["config"],
        ["config", "check"],
        ["-s", "file://STRANGER", "leader"],
        ["-s", NOBODY, "-c", "STRANGER", "-k", "STRANGER", "leader"],
        ["-s", NOBODY, "--ca", "STRANGER", "leader"],
        ["-s", NOBODY, "--pin", "STRANGER", "leader"],
    ],
    ids=lambda words: " ".join(words).replace(NOBODY, "NOBODY"),
)
def test_another_thing_in_its_place_is_refused_quickly(arguments: list[str], stranger: str) -> None:
    config = stranger if "STRANGER" not in " ".join(arguments) else ""
    begun = monotonic()
    done = dqshell(*[word.replace("STRANGER", stranger) for word in arguments], DQSHELL_CONFIG=config)
    assert monotonic() - begun < QUICKLY
    assert done.code == 2
    file = f"the configuration file {stranger}" if config else stranger
    assert done.first.startswith(f"error: cannot read {file}: ")
