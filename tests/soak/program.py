"""One run of dqshell, which may be interrupted at a random moment, and what it says became of its work."""

from __future__ import annotations

import json
import signal
import subprocess
import threading
from typing import TYPE_CHECKING, Any

from dqshell.errors import Outcome
from dqshell.system.progress import FIRST_BYTE_WAIT_SECONDS
from tests.cli.program import command, surroundings
from tests.driver.workload import DATABASE

if TYPE_CHECKING:
    from random import Random

# Patient enough for an election, and quick to notice a node that is frozen.
LIMITS = ("--timeout", "1", "--wait", "15")
HANGS = FIRST_BYTE_WAIT_SECONDS + 60.0  # seconds after which a run is taken for one that never ends

_SIGNALS = (None, None, None, signal.SIGINT, signal.SIGTERM)


class Run:
    """`words` are the arguments, `begun` has the options that every run has. Waits for the end."""

    def __init__(self, random: Random, servers: list[str], *words: str, stdin: str = "", state: str = "") -> None:
        number, delay = random.choice(_SIGNALS), random.uniform(0.1, 1.5)
        self.words = words
        process = subprocess.Popen(
            command("-s", ",".join(servers), *LIMITS, "--errors", "json", *words),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=surroundings(XDG_STATE_HOME=state or "/nowhere", DQSHELL_DATABASE=DATABASE),
            start_new_session=True,
        )
        interrupt = threading.Timer(delay, process.send_signal, [number])
        if number is not None:
            interrupt.start()
        try:
            stdout, stderr = process.communicate(stdin.encode(), timeout=HANGS)
        except subprocess.TimeoutExpired:
            process.kill()
            stdout, stderr = process.communicate()
            stderr += b"Traceback: it did not end"
        finally:
            interrupt.cancel()
        self.code = process.returncode
        self.stdout = stdout.decode()
        self.stderr = stderr.decode()
        self.messages: list[dict[str, Any]] = []
        for line in self.stderr.splitlines():
            if line.startswith("{"):
                self.messages.append(json.loads(line))

    @property
    def error(self) -> dict[str, Any] | None:
        """What ended it."""
        return next((message for message in reversed(self.messages) if message["level"] == "error"), None)

    @property
    def notices(self) -> list[str]:
        return [message["message"] for message in self.messages if message["level"] in ("notice", "detail")]

    @property
    def problem(self) -> str:
        """What no run may do."""
        if "Traceback" in self.stderr and "KeyboardInterrupt" not in self.stderr:  # which ends Python as it starts
            return f"it broke: {self}"
        if "a bug in dqshell" in self.stderr:
            return f"it broke: {self}"
        return ""

    @property
    def way_out(self) -> str:
        """For the counts."""
        return f"exit code {self.code}"

    def outcomes(self, count: int) -> list[Outcome]:
        """What became of each of `count` statements that ran one after the other until an error."""
        if self.code == 0:
            return [Outcome.APPLIED] * count
        error = self.error
        failed = error["statement"] - 1 if error and error["statement"] else 0
        told = [Outcome.APPLIED] * failed + [Outcome.NOT_APPLIED] * (count - failed)
        if error and error["outcome"] and failed < count:
            told[failed] = Outcome(error["outcome"])
        return told

    def outcome(self) -> Outcome:
        """What became of the one transaction that it was to commit."""
        if self.code == 0:
            return Outcome.APPLIED
        error = self.error
        return Outcome(error["outcome"]) if error and error["outcome"] else Outcome.NOT_APPLIED

    def __str__(self) -> str:
        return f"dqshell {' '.join(self.words)[:300]}\n{self.way_out}\n{self.stdout[-300:]}\n{self.stderr[-2000:]}"
