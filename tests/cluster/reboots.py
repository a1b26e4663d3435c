"""Machines that reboot when a rolling restart tells them to, and referees that use none of dqshell's code."""

import struct
import subprocess
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryFile

from dqshell.sandbox.local import Sandbox
from tests.aftermath.client import Client, Failure
from tests.cli.program import Finished, command, surroundings

_PAUSE = 0.002  # seconds between two writes
_LONGEST = 240.0  # seconds for a whole rolling restart


class Machines:
    """The command of a rolling restart only notes the node in a file, and ends, as `ssh ... reboot` does. Then
    `reboot` is called with the node's address, and with the process of dqshell.

    `asked`: the nodes for which the command has run, in all runs.
    """

    def __init__(self, home: Path, reboot: Callable[[str, subprocess.Popen[bytes]], object]) -> None:
        home.mkdir(exist_ok=True)
        self.home = home
        self.reboot = reboot
        self._requests = home / "requests"
        self._requests.touch()
        self.command = f'echo "$NODE" >> {self._requests}; echo going down; exit 255'

    @property
    def asked(self) -> list[str]:
        return self._requests.read_text().split()

    def rolling_restart(self, *arguments: str, **variables: str) -> Finished:
        """Run it to its end."""
        served = len(self.asked)
        words = command("rolling-restart", "--yes", *arguments)
        for option, usual in ("--stable", "0.1"), ("--exec", self.command):
            if option not in arguments:
                words += [option, usual]
        variables = surroundings(XDG_STATE_HOME=str(self.home), **variables)
        end = time.monotonic() + _LONGEST
        with ExitStack() as stack:
            stdout, stderr = stack.enter_context(TemporaryFile()), stack.enter_context(TemporaryFile())
            process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr, env=variables)
            stack.callback(process.wait)
            stack.callback(process.kill)
            while process.poll() is None:
                assert time.monotonic() < end, "the rolling restart does not end"
                for address in self.asked[served:]:
                    served += 1
                    self.reboot(address, process)
                time.sleep(0.02)
            stdout.seek(0)
            stderr.seek(0)
            return Finished(stdout.read(), stderr.read(), process.returncode)


def restart(cluster: Sandbox, address: str, shutdown: float = 0.0) -> None:
    """Restart a node, whose machine needs `shutdown` seconds until it stops it."""
    number = cluster.addresses.index(address) + 1
    time.sleep(shutdown)
    cluster.stop(number)
    cluster.start(number)


def term(directories: Iterable[str | Path]) -> int:
    """The highest term in these data directories. Each election increases it."""
    files = [file for directory in directories for file in Path(directory).glob("metadata[12]")]
    return max(struct.unpack("<4Q", file.read_bytes())[2] for file in files)


def term_of(cluster: Sandbox) -> int:
    return term(node.home for node in cluster.nodes)


class Writer(threading.Thread):
    """Writes to the table `t` all the time, through whichever node takes it. A context manager.

    applied  when each write was applied, and by which node
    failed   the errors of writes that a leader did not take; looking for the next leader does not count
    """

    def __init__(self, cluster: Sandbox, database: str, statements: Iterable[str] = ("INSERT INTO t VALUES (1)",)):
        super().__init__()
        self._cluster = cluster
        self._database = database
        self._statements = list(statements)
        self._ended = threading.Event()
        self.applied: list[tuple[float, str]] = []
        self.failed: list[str] = []

    def __enter__(self) -> Writer:
        self.start()
        self.catch_up()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self.join()

    def run(self) -> None:
        while not self._ended.wait(_PAUSE):
            for address in self._cluster.addresses:
                try:
                    with Client(self._cluster, address, timeout=10.0) as client:
                        leads = client.leader() == address
                    if leads:
                        self._write_through(address)
                except Failure, OSError:
                    pass

    def _write_through(self, address: str) -> None:
        with Client(self._cluster, address, self._database, timeout=10.0) as client:
            while not self._ended.wait(_PAUSE):
                try:
                    for statement in self._statements:
                        client.execute(statement)
                except (Failure, OSError) as error:
                    if "locked" in str(error):
                        continue  # applications wait for a lock
                    self.failed.append(str(error))
                    return
                self.applied.append((time.monotonic(), address))

    def catch_up(self) -> int:
        """Wait for the next write, and return its number."""
        count = len(self.applied)
        end = time.monotonic() + _LONGEST
        while len(self.applied) == count:
            assert time.monotonic() < end, "no write succeeds"
            time.sleep(_PAUSE)
        return count

    def longest_pause(self, since: int = 0) -> float:
        """The milliseconds between two writes, from the one with this number until the next."""
        times = [when for when, _ in self.applied[since : self.catch_up() + 1]]
        return max(after - before for before, after in pairwise(times)) * 1000
