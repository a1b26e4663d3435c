"""Runs of dqshell with its default options, and the verdicts on them."""

import shlex
import subprocess
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.cli.program import command, surroundings
from tests.soak.production.cluster import Cluster

RIGHT, EXCUSED, NEEDLESS, FALSE_CAUSE, LIE = "right", "excused", "needless", "false cause", "lie"


@dataclass
class Run:
    """A run that is over. `code` is None if it had to be killed."""

    words: Sequence[str]
    code: int | None
    stdout: str
    stderr: str
    begun: float
    ended: float

    def __str__(self) -> str:
        ending = "killed" if self.code is None else f"exit code {self.code}"
        parts = f"$ dqshell {shlex.join(self.words)}", *self.stdout.splitlines()[-10:], self.stderr
        return "\n".join([*filter(None, map(str.strip, parts)), f"({ending} after {self.ended - self.begun:.1f} s)"])


@dataclass
class Finding:
    """The verdict on one run, or on the cluster after a scene."""

    subject: str
    verdict: str
    reason: str = ""
    run: Run | None = None

    @property
    def is_failure(self) -> bool:
        return self.verdict not in (RIGHT, EXCUSED)

    def __str__(self) -> str:
        return f"{self.verdict.upper()}, {self.subject}: {self.reason}\n{self.run or ''}".strip()


@dataclass
class User:
    """Runs `program` on a cluster. The `home` has the user's files, and the state of dqshell."""

    program: Sequence[str]
    cluster: Cluster
    home: Path

    def run(self, *words: str, stdin: str = "", seconds: float = 120.0) -> Run:
        variables = surroundings(HOME=str(self.home))
        del variables["DQSHELL_CREATE"]
        if self.program != command():
            del variables["PYTHONPATH"]  # or it would import this checkout
        servers = ",".join(self.cluster.hosts)
        line = [*self.program, "-s", servers, "-c", self.cluster.cert, "-k", self.cluster.key, *words]
        begun = time.monotonic()
        try:
            done = subprocess.run(
                line,
                input=stdin.encode(),
                capture_output=True,
                cwd=self.home,
                env=variables,
                timeout=seconds,
                check=False,
            )
            code, stdout, stderr = done.returncode, done.stdout, done.stderr
        except subprocess.TimeoutExpired as expired:
            code, stdout, stderr = None, expired.stdout or b"", expired.stderr or b""
        return Run(words, code, stdout.decode(), stderr.decode(), begun, time.monotonic())
