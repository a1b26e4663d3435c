"""The real program, in a process of its own."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterable
from io import BytesIO, StringIO
from pathlib import Path
from typing import IO

import pytest

from dqshell.cli.main import run
from dqshell.system.environment import Environment
from tests import isolation
from tests.limits import LIMIT

ROOT = Path(__file__).parent.parent.parent

# Endless, but for what the server does against it.
COUNTING = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 1000000000) "

# Far more rows than pipes and sockets hold. It has an end, because some servers must send each result to its end.
MANY = COUNTING.replace("1000000000", "1000000")

# Databases come into being without a word, and no application's cluster on this machine is found.
SETTLED = {"DQSHELL_CREATE": "true", "DQSHELL_ROOT": "/nowhere"}


# What a run has of the environment of whoever runs the tests: nothing that has programs do things in another way.
KEPT = "COVERAGE_PROCESS_CONFIG DQSHELL_TEST_LAUNCHER HOME LD_LIBRARY_PATH LOGNAME PATH TMPDIR USER".split()


def surroundings(**variables: str) -> dict[str, str]:
    """Environment variables for a run."""
    return {
        **{name: os.environ[name] for name in KEPT if name in os.environ},
        "LC_ALL": "C.UTF-8",
        "PYTHONPATH": str(ROOT),
        "DQSHELL_CONFIG": "",
        **SETTLED,
        **variables,
    }


def command(*arguments: str, options: Iterable[str] = ()) -> list[str]:
    """The words that run dqshell; `options` go to the interpreter."""
    module = isolation.__name__ if isolation.needs_check(arguments) else "dqshell"
    return [sys.executable, *options, "-m", module, *arguments]


class Finished:
    """A run that is over: what it wrote, and its exit code (negative for a signal)."""

    def __init__(self, stdout: bytes, stderr: bytes, code: int) -> None:
        self.bytes = stdout
        self.stdout = stdout.decode("utf-8", "surrogateescape")
        self.stderr = stderr.decode("utf-8", "surrogateescape")
        self.code = code
        assert "Traceback" not in self.stderr, self.stderr
        assert isolation.COMPLAINT not in self.stderr, self.stderr
        assert "a bug in dqshell" not in self.stderr, self.stderr

    @property
    def first(self) -> str:
        """The first line of stderr."""
        return self.stderr.partition("\n")[0]

    def __repr__(self) -> str:
        return f"exit code {self.code}\n--- stdout:\n{self.stdout[:2000]}\n--- stderr:\n{self.stderr[:4000]}"


def dqshell(*arguments: str, stdin: bytes | str = b"", **variables: str) -> Finished:
    """Run it to its end."""
    done = subprocess.run(
        command(*arguments),
        input=_bytes(stdin),
        capture_output=True,
        env=surroundings(**variables),
        timeout=LIMIT,
        check=False,
        start_new_session=True,  # without a terminal, whoever runs the tests
    )
    return Finished(done.stdout, done.stderr, done.returncode)


def within(*arguments: str, stdin: bytes | str = b"", **variables: str) -> Finished:
    """Run it to its end inside this process, which is faster."""
    stdout, stderr = StringIO(), StringIO()
    variables = {**SETTLED, **variables}
    with pytest.MonkeyPatch.context() as patch:
        for name in variables.keys() & {"XDG_STATE_HOME", "XDG_DATA_HOME"}:  # read from the process (directories.py)
            patch.setenv(name, variables[name])
        if isolation.needs_check(arguments):
            patch.setattr("socket.getaddrinfo", isolation.only_loopback(stderr.write))
        code = run(arguments, Environment(BytesIO(_bytes(stdin)), stdout, stderr, variables))
    return Finished(_bytes(stdout.getvalue()), _bytes(stderr.getvalue()), int(code))


def on_terminal(*arguments: str, **variables: str) -> Finished:
    """Run it inside this process, on a terminal of 80 columns and 24 lines. `stdout` has the whole screen."""
    screen = StringIO()
    environment = Environment(BytesIO(), screen, screen, {**SETTLED, "TERM": "xterm", "NO_COLOR": "1", **variables})
    environment.stdout_is_terminal = environment.stderr_is_terminal = True
    code = run(arguments, environment)
    shown = "\n".join(line.rpartition("\r\x1b[K")[2] for line in screen.getvalue().split("\n"))  # without progress
    return Finished(_bytes(shown), b"", int(code))


def _bytes(text: bytes | str) -> bytes:
    return text.encode("utf-8", "surrogateescape") if isinstance(text, str) else text


class Running:
    """A run that goes on, with pipes on all three streams. As a context manager it is killed at the end."""

    def __init__(self, *arguments: str, **variables: str) -> None:
        self.process = subprocess.Popen(
            command(*arguments),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=surroundings(**variables),
            bufsize=0,
        )

    def __enter__(self) -> Running:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.communicate()

    @property
    def stdin(self) -> IO[bytes]:
        assert self.process.stdin is not None
        return self.process.stdin

    @property
    def stdout(self) -> IO[bytes]:
        assert self.process.stdout is not None
        return self.process.stdout

    def say(self, text: str) -> None:
        self.stdin.write(text.encode())

    def begin(self, script: str) -> None:
        """Have a script run, and wait until it is done."""
        self.say(f"{script}\nSELECT 'begun';\n")
        assert self.stdout.readline() == b"begun\n"

    def has_begun_to_ask(self) -> bool:
        """Whether it has a socket in the next moments: it asks every 50 ms, and is refused in less than one."""
        files = Path(f"/proc/{self.process.pid}/fd")
        end = time.monotonic() + 0.06
        while time.monotonic() < end:
            for file in os.listdir(files):
                try:
                    if os.readlink(files / file).startswith("socket:"):
                        return True
                except FileNotFoundError:  # closed meanwhile
                    pass
        return False

    def interrupt(self, number: int = signal.SIGINT) -> None:
        """What Ctrl-C does, or another signal."""
        self.process.send_signal(number)

    def finish(self, limit: float = LIMIT) -> Finished:
        """Close its stdin, and wait for the end."""
        stdout, stderr = self.process.communicate(timeout=limit)
        return Finished(stdout, stderr, self.process.returncode)

    def seconds_to_finish(self) -> tuple[float, Finished]:
        begun = time.monotonic()
        finished = self.finish()
        return time.monotonic() - begun, finished
