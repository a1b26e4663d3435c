"""Long work on a large data directory ends when told to, and leaves nothing behind."""

import os
import re
import signal
import subprocess
import time
from pathlib import Path
from struct import pack

import pytest

from tests.cli.program import command, surroundings
from tests.data_directory.build import SIZE, Home, first_page, text

PAGES = 20_000_000  # 80 GB of zeros, which take no space


@pytest.fixture
def large(tmp_path: Path) -> Path:
    path = tmp_path / "node"
    path.mkdir()
    with Home(path).snapshot(9).open("wb") as file:
        file.write(pack("<QQ", 1, 1) + text("library") + pack("<QQ", PAGES * SIZE, 0) + first_page(PAGES))
        file.truncate(file.tell() + (PAGES - 1) * SIZE)
    return path


def writes_much(pid: int) -> bool:
    with open(f"/proc/{pid}/io") as file:
        return int(re.findall(r"wchar: (\d+)", file.read())[0]) > 1 << 22


@pytest.mark.parametrize(
    ("words", "number", "code"),
    [
        ("inspect node", signal.SIGINT, 130),
        ("backup library copy.db --directory node", signal.SIGTERM, -signal.SIGTERM),
        ("recover node --keep 1", signal.SIGINT, 130),
    ],
)
@pytest.mark.usefixtures("no_route_out")
def test_a_signal_ends_it_at_once(large: Path, words: str, number: signal.Signals, code: int) -> None:
    scratch = large.parent / "scratch"
    scratch.mkdir()
    with subprocess.Popen(
        command(*words.split()), cwd=large.parent, env=surroundings(TMPDIR=str(scratch)), stderr=subprocess.PIPE
    ) as process:
        while not writes_much(process.pid):
            assert process.poll() is None
            time.sleep(0.05)
        assert os.listdir(scratch) == []
        process.send_signal(number)
        said = process.communicate()[1]
        assert process.returncode == code, said
    assert sorted(os.listdir(large.parent)) == ["node", "scratch"]
    assert os.listdir(scratch) == []
