"""Play a scene with dqshell, and its twin by hand. dqshell must do no more harm than the twin.

A scene is a function that makes a cluster, does some work on it, and raises Damage if the cluster or its application is
not sound afterwards. It gets a Dqshell for the work, or None if the work is to be done by hand.
"""

import copy
import shlex
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile, mkdtemp
from typing import NamedTuple

from dqshell.errors.classes import SandboxError
from tests.aftermath.check import Damage, place_in_memory
from tests.cli.program import ROOT, surroundings

from .harm import Harm, Harmed

SOUND, BOTH_FAIL, WORSE, MISBEHAVED = "sound", "as harmful by hand", "WORSE THAN BY HAND", "MISBEHAVED"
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

    def elsewhere(self) -> Dqshell:
        """The dqshell of another user, who adds to the same transcript and faults."""
        other = copy.copy(self)
        other.variables = dict(self.variables)
        other.forget()
        return other

    def naming(self, database: str) -> Dqshell:
        """The same dqshell, with a database whose write lock it can take for a handover."""
        other = copy.copy(self)
        other.variables = {**self.variables, "DQSHELL_DATABASE": database}
        return other

    @property
    def home(self) -> Path:
        """It is also the working directory."""
        return Path(self.variables["HOME"])

    def run(self, line: str, codes: Collection[int] = (0,), reboot: Callable[[str], None] | None = None) -> Said:
        """Run a command. With `reboot`, it gets an --exec that has this function called with the node's address."""
        return self.python(["-m", "dqshell", *shlex.split(line)], codes, reboot)

    def python(
        self,
        words: Sequence[str],
        codes: Collection[int],
        reboot: Callable[[str], None] | None = None,
        gives_up: threading.Event | None = None,
    ) -> Said:
        """Run a program that can import dqshell. It is killed when `gives_up` is set."""
        if reboot:
            words = [*words, "--exec", 'echo "$NODE" >node && mv node reboot']
        with TemporaryFile(dir=self._top) as messages:
            process = subprocess.Popen(
                [sys.executable, *words],
                stdin=subprocess.DEVNULL,
                stdout=messages if self.keeps_results else subprocess.DEVNULL,
                stderr=messages,
                env=self.variables,
                cwd=self.home,
                start_new_session=True,
            )
            try:
                _attend(process, self.home / "reboot", reboot, gives_up or threading.Event())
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


def _attend(
    process: subprocess.Popen[bytes], request: Path, reboot: Callable[[str], None] | None, gives_up: threading.Event
) -> None:
    """Wait until a process has ended or its time is over, and reboot the machines that it asks for."""
    deadline = time.monotonic() + _LIMIT
    while process.poll() is None and time.monotonic() < deadline and not gives_up.is_set():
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
    expects_harm: bool = False  # its exit codes allow for lost nodes, so that harm excuses no fault


@dataclass
class Report:
    """What came of a scene."""

    harm: Harm
    faults: list[str]
    transcript: list[str]
    by_hand: list[Harm] = field(default_factory=list)
    expects_harm: bool = False

    @property
    def verdict(self) -> str:
        if self.harm and all(self.harm.exceeds(other) for other in self.by_hand):
            return WORSE
        if self.faults and (self.expects_harm or not self.harm):
            return MISBEHAVED
        return BOTH_FAIL if self.harm else SOUND

    def __str__(self) -> str:
        lines = [f"with dqshell: {self.harm}"]
        lines += [f"by hand: {harm}" for harm in self.by_hand]
        lines += [f"unexpected: {fault}" for fault in self.faults]
        lines += [f"| {line[:300]}" for line in self.transcript]
        return "\n".join(lines)


def judge(scene: Scene, source: Path = ROOT, *, both: bool = False) -> Report:
    """Play a scene with the dqshell in `source`. The twin is played if that does harm, or if `both` says so."""
    with TemporaryDirectory(prefix="dqshell-twin-", dir=place_in_memory()) as top:
        dqshell = Dqshell(source, Path(top))
        report = Report(_harm(scene, dqshell), dqshell.faults, dqshell.transcript, [], scene.expects_harm)
    if both:
        report.by_hand.append(_harm(scene, None))
    while report.verdict == WORSE and len(report.by_hand) < scene.twins:
        report.by_hand.append(_harm(scene, None))
    return report


def _harm(scene: Scene, dqshell: Dqshell | None) -> Harm:
    try:
        scene.play(dqshell)
    except Harmed as error:
        return error.harm
    except (Damage, SandboxError) as error:  # the latter for a node that does not stop or start
        return Harm(str(error), is_damaged=True)
    return Harm()
