"""A private sandbox ends with its owner, whatever ends the owner; and with nothing less."""

import os
import re
import signal
import sys
from collections.abc import Iterator
from pathlib import Path

import pexpect
import pytest

from dqshell.sandbox import processes
from tests.conftest import LATENCY_MS
from tests.limits import LIMIT
from tests.sandbox.conftest import eventually, processes_about

ROOT = Path(__file__).parents[2]

OWNER = """
import os, select, signal, sys
from dqshell.sandbox.local import Sandbox

port, latency_ms, *launcher = sys.argv[1:]
sandbox = Sandbox.private(port=int(port), latency_ms=int(latency_ms), launcher=launcher)
sandbox.pause(2)
# A handler is ready at any moment, while `except KeyboardInterrupt` would miss a Ctrl-C that follows its print.
signal.signal(signal.SIGINT, lambda *_: os.write(1, b"interrupted"))
print(f"<{sandbox.directory}>", flush=True)
while not select.select([sys.stdin], [], [], 0.1)[0]:  # a signal just before a wait does not end that wait
    pass
"""


class Owner:
    """A program on a terminal of its own, which has a private sandbox with one paused node."""

    def __init__(self, port: int, launcher: list[str]) -> None:
        words = ["-c", OWNER, str(port), str(LATENCY_MS), *launcher]
        self.terminal = pexpect.spawn(sys.executable, words, cwd=str(ROOT), encoding="utf-8", timeout=LIMIT)
        self.terminal.expect("<(.*)>")
        assert isinstance(self.terminal.match, re.Match)
        self.directory: str = self.terminal.match.group(1)

    def nodes(self) -> list[int]:
        return sorted(processes.find(self.directory).values())


@pytest.fixture
def owner(free_port: int, launcher: list[str]) -> Iterator[Owner]:
    owner = Owner(free_port, launcher)
    yield owner
    owner.terminal.close(force=True)


ENDS = {
    "killed": lambda terminal: terminal.kill(signal.SIGKILL),
    "just ends": lambda terminal: terminal.sendline(""),
    "terminal closed": lambda terminal: terminal.close(force=False),
}


@pytest.mark.parametrize("end", ENDS)
def test_an_owner_that_ends_leaves_no_process_and_no_directory(owner: Owner, end: str) -> None:
    assert len(owner.nodes()) == 3
    ENDS[end](owner.terminal)
    assert eventually(lambda: not processes_about(owner.directory))
    assert not os.path.exists(owner.directory)


def test_ctrl_c_on_the_terminal_reaches_the_owner_alone(owner: Owner) -> None:
    nodes = owner.nodes()
    owner.terminal.sendintr()
    owner.terminal.expect("interrupted")
    owner.terminal.sendintr()
    owner.terminal.expect("interrupted")
    assert owner.nodes() == nodes
    assert len(processes_about(owner.directory)) == 4  # the janitor too
