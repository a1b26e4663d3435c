"""Type commands into a shell on a terminal, and compare the screen with a file of this folder.

The files have the screens at 80 columns. At another width, a screen must have the same commands, each on one line.
After a change of wording, run the tests with DQSHELL_TEST_SCREENS=write, and read the diff.

The emulated terminal is wider than the program is told, so only the program ends a line. The files show addresses and
a home that are as long as the real ones. It is open which follower gets the leadership.
"""

import os
import re
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from itertools import permutations
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.on_path import with_dqshell
from tests.screen import Screen
from tests.screens.commands import commands_in, unsafe_in

type Varying = Sequence[tuple[str, str | Callable[[re.Match[str]], str]]]  # the first two arguments of re.sub

HERE = Path(__file__).parent
COLUMNS = 80
IS_WRITING = os.environ.get("DQSHELL_TEST_SCREENS") == "write"

A, B, C, D = NODES = [f"127.0.0.1:{port}" for port in range(19001, 19005)]  # what a test types for the real addresses
_MACHINES = [f"192.0.2.{host}:9001" for host in range(11, 15)]
_HOME = "/home/margaret.hughes"
_EMULATED_COLUMNS = 600
_PROMPT = re.compile(r"\$ | *(?!.*connecting)\S+> |.*\[y/N\] ")

_KEEPING_THE_LAYOUT: Varying = [
    (r"\b[0-9a-f]{16}\b", "0123456789abcdef"),
    (r"\| +\d+\.\d+ +(?=\|)", lambda found: "| 0.5".ljust(len(found[0]))),
    (r"\d{4}-\d\d-\d\d([T\s]+)\d\d:\d\d:\d\d", r"2026-01-31\g<1>02:10:00"),
    (r"notice: \S+ did\s+not\s+hand\s+over\s+promptly[^$]*?again\n", ""),  # on a busy machine
    (r"notice: the cluster had no leader\s+for\s+\d+\s+s\n", ""),
]
_CHANGING_THE_LAYOUT: Varying = [
    (r"\b\d+(?:\.\d+)?(\s+m?s)\b", r"1\1"),
    (r"\s+\([\d,]+\s+a\s+second\)", ""),
    (r"(?<=all nodes: dqlite ).*", "from 1.18.3 on"),
]


class Desk:
    """A shell in an empty home. `addresses` are the real ones for A, B, C and D."""

    def __init__(self, screen: Screen, variables: dict[str, str], home: Path, columns: int) -> None:
        self.home = home
        self.columns = columns
        self.addresses = NODES
        self._screen = screen
        self._variables = variables

    def export(self, **variables: str) -> None:
        self._variables.update(variables)
        self.type(*(f"export {name}='{value}'" for name, value in variables.items()))

    def prepare(self, script: str) -> None:
        """Run a script off the screen."""
        script = _renamed(script, NODES, self.addresses)
        subprocess.run(["sh", "-ec", script], env=self._variables, cwd=self.home, umask=0o022, check=True)

    def type(self, *lines: str) -> str:
        """Type each line at a prompt or a question. Returns what they have added to the screen."""
        if self._screen.before_cursor == "$ " and self._screen.row:
            self._screen.type("printf '\\033[H\\033[2J'\r")  # so that nothing scrolls away
            self._screen.wait_for(lambda: self._screen.lines == ["$"], "an empty screen")
        first = self._screen.row
        for line in lines:
            row = self._screen.row
            self._screen.type(_renamed(line, NODES, self.addresses) + "\r")
            _wait_for_prompt(self._screen, row)
        seen = "".join(f"{line}\n" for line in self._screen.lines[first:-1])
        return _renamed(seen, self.addresses, NODES).replace(str(self.home), _HOME)

    def check(self, name: str, *lines: str, varying: Varying = (), most_words: int | None = None) -> None:
        """Type the lines, and compare the screen with NAME.txt.

        varying     what differs from run to run, besides ids and times
        most_words  a limit for all that follows the first line
        """
        exact = _levelled(self.type(*lines), _KEEPING_THE_LAYOUT)
        changes = [*varying, *_CHANGING_THE_LAYOUT]
        seen = _levelled(exact, changes)
        essence: Callable[[str], object] = str
        if self.columns != COLUMNS:
            essence = commands_in
        elif any(re.search(pattern, exact) for pattern, _ in changes):
            essence = _without_layout

        shown = NODES if name.startswith("sandbox") else _MACHINES
        variants = [_renamed(seen, NODES, order) for order in permutations(shown)]
        file = HERE / f"{name}.txt"
        expected = file.read_text("utf-8") if file.exists() else ""
        if IS_WRITING:
            if expected not in variants:
                file.write_text(variants[0], "utf-8")
            return
        if essence(expected) not in map(essence, variants):
            assert essence(variants[0]) == essence(expected), f"{name}:\n{variants[0]}"
        assert not unsafe_in(seen), f"{name}:\n{seen}"
        if most_words:
            assert len(expected.partition("\n")[2].split()) <= most_words, name


def _wait_for_prompt(screen: Screen, below: int = -1) -> None:
    screen.wait_for(lambda: screen.row > below and bool(_PROMPT.fullmatch(screen.before_cursor)), "a prompt")


def _levelled(text: str, varying: Varying) -> str:
    for pattern, same in varying:
        text = re.sub(pattern, same, text)
    return text


def _without_layout(screen: str) -> list[str]:
    return re.sub(r"[-─+]{3,}|\|", " ", screen).split()


def _renamed(text: str, old: Sequence[str], new: Sequence[str]) -> str:
    return re.sub("|".join(map(re.escape, old)), lambda found: new[old.index(found[0])], text)


@contextmanager
def opened(columns: int) -> Iterator[Desk]:
    with TemporaryDirectory(prefix="dqshell-", dir="/tmp") as folder:  # the length of pytest's folders varies
        assert len(folder) == len(_HOME)
        home = Path(folder)
        variables = with_dqshell(home, PS1="$ ", TZ="UTC", HISTFILE="", XDG_STATE_HOME=f"{home}/.local/state")
        with Screen(["bash", "--norc", "--noprofile", "--noediting"], variables, home, _EMULATED_COLUMNS) as screen:
            _wait_for_prompt(screen)
            desk = Desk(screen, variables, home, columns)
            desk.type(f"umask 022; stty cols {columns}")
            yield desk
