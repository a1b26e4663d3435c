"""What a provocation is, and how it is run.

A provocation is a function that gets a `Lab`, and has the name of its flaw. It ends in one of three ways:

    it raises Seen           the flaw has shown
    it returns a text        all steps have worked, and the text says what the node did instead
    it raises anything else  the steps have failed, which says nothing about the flaw

Its docstring describes the flaw, and ends with the file and the function in which it arises, or in which the node
crashes. In a clone of canonical/dqlite, `git show` takes the file as it is written there.
"""

import traceback
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from dqshell.driver.quirks.releases import Releases

from .lab import Lab, Seen

ALL = Releases("", "")
SEEN, ABSENT, FAILED = "seen", "absent", "FAILED"

_MOST_FAILED_TRIES = 2  # a busy machine can spoil one with an election


class Finding(NamedTuple):
    result: str  # SEEN, ABSENT or FAILED
    evidence: str


@dataclass(frozen=True)
class Provocation:
    steps: Callable[[Lab], str]
    releases: Releases
    tries: int = 1  # more if it needs luck

    @property
    def name(self) -> str:
        return self.steps.__name__.upper()

    def run(self) -> Finding:
        """Each try has new nodes."""
        absences, failures = [], []
        while len(absences) < self.tries:
            finding = self._try()
            if finding.result == SEEN:
                return finding
            (absences if finding.result == ABSENT else failures).append(finding)
            if len(failures) == _MOST_FAILED_TRIES:
                return finding
        if self.tries > 1:
            return Finding(ABSENT, f"{finding.evidence} ({self.tries} tries; it needs luck, so this is no proof)")
        return finding

    def _try(self) -> Finding:
        try:
            with Lab() as lab:
                instead = self.steps(lab)
                assert instead, "the steps do not say what the node did"
                lab.demand_alive()
        except Seen as seen:
            return Finding(SEEN, str(seen))
        except Exception as error:
            frames = traceback.extract_tb(error.__traceback__)
            frame = next((one for one in frames if one.name == self.steps.__name__), frames[0])
            return Finding(FAILED, f"{Path(frame.filename).name}:{frame.lineno}: {type(error).__name__}: {error}")
        return Finding(ABSENT, instead)


def flaw(releases: Releases, *, tries: int = 1) -> Callable[[Callable[[Lab], str]], Provocation]:
    """Make a function the provocation of a flaw that these releases have."""
    return lambda steps: Provocation(steps, releases, tries)
