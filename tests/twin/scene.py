"""Play a scene with dqshell, and its twin by hand. Whatever the twin survives, dqshell must survive.

A scene is a function that makes a cluster, does some work on it, and raises Damage if the cluster or its application is
not sound afterwards. It gets a Dqshell for the work, or None if the work is to be done by hand.
"""

from __future__ import annotations

import shlex
import subprocess
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile, mkdtemp
from typing import TYPE_CHECKING, NamedTuple

from dqshell.errors import SandboxError
from tests.aftermath.check import Damage, place_in_memory
from tests.cli.program import ROOT, surroundings

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Sequence

SOUND, BOTH_FAIL, WORSE, MISBEHAVED = "sound", "fails by hand, too", "WORSE THAN BY HAND", "MISBEHAVED"
_LIMIT = 180.0  # seconds for a command, or for each node of a rolling restart


class Said(NamedTuple):
    """The exit code of a run, and its messages."""

    code: int
    text: str


class Dqshell:
    """Runs the dqshell of a source tree, as a user with a new home directory.

    variables   its environment, to which a scene adds the way to its cluster
    transcript  all commands, and what they said
    faults      runs that ended otherwise than expected. The scene goes on, because harm to the cluster matters more
    """

    def __init__(self, source: Path, top: Path) -> None:
        self._top = top
        self.variables = surroundings(PYTHONPATH=str(source), TMPDIR=str(top))
        del self.variables["DQSHELL_CREATE"]
        self.keeps_results = True  # stdout goes into the transcript, too
        self.transcript: list[str] = []
        self.faults: list[str] = []
        self.forget()

    def forget(self) -> None:
        """Go on with a new home directory, as on another machine."""
        self.variables["HOME"] = mkdtemp(dir=self._top)

    def run(self, line: str, codes: Collection[int] = (0,), reboot: Callable[[str], None] | None = None) -> Said:
        """Run a command. With `reboot`, it gets an --exec that has this function called with the node's address."""
        return self.python(["-m", "dqshell", *shlex.split(line)], codes, reboot)

    def python(self, words: Sequence[str], codes: Collection[int], reboot: Callable[[str], None] | None = None) -> Said:
        """Run a program that can import dqshell."""
        home = Path(self.variables["HOME"])
        if reboot:
            words = [*words, "--exec", 'echo "$NODE" >node && mv node reboot']
        with TemporaryFile(dir=self._top) as messages:
            process = subprocess.Popen(
                [sys.executable, *words],
                stdin=subprocess.DEVNULL,
                stdout=messages if self.keeps_results else subprocess.DEVNULL,
                stderr=messages,
                env=self.variables,
                cwd=home,
                start_new_session=True,
            )
            try:
                _attend(process, home / "reboot", reboot)
            finally:
                process.kill()
                process.wait()
                messages.seek(0)
                said = Said(process.returncode, messages.read().decode(errors="replace"))
                event = f"{shlex.join(words[2:])}: exit code {said.code}"
                self.transcript += [f"$ {event}", *said.text.splitlines()]
        if said.code not in codes or "Traceback" in said.text or "a bug in dqshell" in said.text:
            self.faults.append(event)
        return said


def _attend(process: subprocess.Popen[bytes], request: Path, reboot: Callable[[str], None] | None) -> None:
    """Wait until a process has ended or its time is over, and reboot the machines that it asks for."""
    deadline = time.monotonic() + _LIMIT
    while process.poll() is None and time.monotonic() < deadline:
        if reboot and request.exists():
            address = request.read_text().strip()
            request.unlink()
            reboot(address)
            deadline = time.monotonic() + _LIMIT
        time.sleep(0.02)


@dataclass(frozen=True)
class Scene:
    """`twins`: how often it is tried by hand before dqshell is blamed. Where clients race, luck has a part."""

    name: str
    play: Callable[[Dqshell | None], None]
    twins: int = 1


@dataclass
class Report:
    """What came of a scene. `damage` and each try `by_hand` is an empty text if all was sound."""

    name: str
    damage: str
    faults: list[str]
    transcript: list[str]
    by_hand: list[str] = field(default_factory=list)

    @property
    def verdict(self) -> str:
        if self.damage:
            return BOTH_FAIL if any(self.by_hand) else WORSE
        return MISBEHAVED if self.faults else SOUND

    def __str__(self) -> str:
        lines = [f"{self.name}: {self.verdict}", f"with dqshell: {self.damage or SOUND}"]
        lines += [f"by hand: {damage or SOUND}" for damage in self.by_hand]
        lines += [f"unexpected: {fault}" for fault in self.faults]
        lines += [f"| {line[:300]}" for line in self.transcript]
        return "\n    ".join(lines)


def judge(scene: Scene, source: Path = ROOT, *, both: bool = False) -> Report:
    """Play a scene with the dqshell in `source`. The twin is played if that does damage, or if `both` says so."""
    with TemporaryDirectory(prefix="dqshell-twin-", dir=place_in_memory()) as top:
        dqshell = Dqshell(source, Path(top))
        report = Report(scene.name, _damage(scene, dqshell), dqshell.faults, dqshell.transcript)
    if both:
        report.by_hand.append(_damage(scene, None))
    while report.verdict == WORSE and len(report.by_hand) < scene.twins:
        report.by_hand.append(_damage(scene, None))
    return report


def _damage(scene: Scene, dqshell: Dqshell | None) -> str:
    try:
        scene.play(dqshell)
    except (Damage, SandboxError) as error:  # the latter for a node that does not stop or start
        return str(error)
    return ""
