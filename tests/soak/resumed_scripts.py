"""Random scripts are disturbed at a random place, and continued as the message says. Do they end as if undisturbed?

Each script runs twice on three real nodes: undisturbed, and with a failover or an interrupt. The files, and the
databases as a bare client sees them, must then be equal, unless dqshell has refused to go on and said why. An ordinary
script must never be refused.

dqshell runs inside this process, which makes a run cheap, and lets the disturbance hit a chosen request.
"""

import gzip
import json
import os
import re
import select
import socket
import sys
import zipfile
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import partial
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from threading import current_thread, main_thread
from typing import Any

import pytest

from dqshell.driver.transport.stream import Stream
from dqshell.sandbox.local import Sandbox
from dqshell.wire.framing import FAILURE
from tests.aftermath.check import on_leader
from tests.aftermath.client import Client
from tests.cli.program import Finished, within
from tests.conftest import UNHURRIED_MS, running_sandbox
from tests.driver.nodes import leader_of, transfer
from tests.interrupt import Interrupt

from . import runner
from .random_scripts import DATABASES, EDITOR, MAIN, SCHEMA, RandomScript

UNSTOPPED, RESUMED, REFUSED, WRONG = "equal, and never stopped", "equal after resuming", "refused", "wrong"
FAILOVER, LOST_REQUEST, LOST_ANSWER, INTERRUPT = "failover", "lost request", "lost answer", "interrupt"

_NEVER = 1 << 60  # a moment that no run reaches
_MOST_CONTINUATIONS = 3
_ANSWER_SECONDS = 10.0
_HEADER_BYTES, _TYPE_OFFSET = 8, 4  # of a response
# How dqshell says that it does not go on, and why.
_REFUSALS = re.compile(r"cannot be resumed|would be wrong here")


class Failover:
    """Moves the leadership at the request with this number. With LOST_REQUEST the connection ends in its place, and
    with LOST_ANSWER after the node has answered. It also counts the requests.

    `was_applied`: the lost answer was a success, and left no transaction open. A write may first be refused, and tell
    the size of the database. One that may be large runs in a transaction, which only the next request commits.
    """

    def __init__(self, cluster: Sandbox, kind: str = FAILOVER, number: int = _NEVER) -> None:
        self.requests = 0
        self.was_applied = False
        self._cluster = cluster
        self._kind = kind
        self._number = number

    @contextmanager
    def watching(self) -> Iterator[None]:
        send = Stream.send

        def disturbed(stream: Stream, data: Any, timeout: Any) -> Any:
            if current_thread() is not main_thread():  # it only looks for the leader
                return send(stream, data, timeout)
            self.requests += 1
            if self.requests != self._number:
                return send(stream, data, timeout)
            sent = len(data)
            if self._kind == LOST_ANSWER:
                sent = send(stream, data, timeout)
                select.select([stream._socket], [], [], _ANSWER_SECONDS)
                has_succeeded = stream._socket.recv(_HEADER_BYTES, socket.MSG_PEEK)[_TYPE_OFFSET] != FAILURE
                stays_open = b"BEGIN IMMEDIATE;" in bytes(data) and b"COMMIT" not in bytes(data)
                self.was_applied = has_succeeded and not stays_open
            if self._kind != FAILOVER:
                ended, peer = socket.socketpair()
                with ended, peer:
                    os.dup2(ended.fileno(), stream._socket.fileno())
                stream._quickack = False
            leader = leader_of(self._cluster)
            transfer(self._cluster, leader, leader % 3 + 1)
            return send(stream, data, timeout) if self._kind == FAILOVER else sent

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Stream, "send", disturbed)
            yield


class Trial:
    """One script on empty databases, in a directory of its own."""

    def __init__(self, cluster: Sandbox, script: RandomScript, directory: Path) -> None:
        self.story = ""
        self._cluster = cluster
        self._script = script
        self._home = directory
        self._work = directory / "work"
        self._work.mkdir(parents=True)
        for name, text in script.files.items():
            (self._work / name).write_text(text)
        for database in DATABASES:
            on_leader(cluster, database, _reset, "reset a database")

    def run(self, *words: str, around: AbstractContextManager[object] | None = None) -> Finished:
        words = words or (DATABASES[0], "--read", MAIN)
        homes = {"XDG_STATE_HOME": str(self._home / "state"), "XDG_DATA_HOME": str(self._home / "data")}
        servers = ",".join(self._cluster.addresses)
        with pytest.MonkeyPatch.context() as patch, around or nullcontext():
            patch.chdir(self._work)
            done = within("-s", servers, "--errors", "json", "--yes", *words, EDITOR=EDITOR, **homes)
        self.story += f"$ dqshell {' '.join(words)}\n{done.stderr}exit code {done.code}\n"
        return done

    def follow(self, done: Finished, was_applied: bool) -> Finished | None:
        """Do what the last error says. `was_applied` settles an unknown outcome. Returns None for a refusal."""
        messages = [json.loads(line) for line in done.stderr.splitlines() if line.startswith("{")]
        errors = [message for message in messages if message["level"] == "error"]
        error = errors[-1]
        advice = error["advice"] or ""
        if "If the statement was applied," in advice:
            if_applied, _, if_not = advice.partition("If it was not,")
            advice = if_applied if was_applied else if_not
        if _REFUSALS.search(error["message"] + advice):
            return None
        if len(errors) > 1 and "goes on after errors" in done.stderr:
            return None
        self._finish_import(error, was_applied)
        first = error["resume_from"] or 1
        if error["resume_from"] and error["outcome"] == "unknown" and was_applied:
            first = error["statement"] + 1
        if number := re.search(r"--resume-from (\d+)", advice):
            first = int(number[1])
        return self.run(DATABASES[0], "--read", MAIN, "--resume-from", str(first))

    def _finish_import(self, error: dict[str, Any], was_applied: bool) -> None:
        if skips := re.findall(r"--skip (\d+)", error["advice"] or ""):
            line = self._script.files[error["file"].removeprefix("|cat ")].splitlines()[error["line"] - 1]
            name = next(word for word in line.split() if word in self._script.imports)
            skip = skips[0] if was_applied else skips[-1]
            self.run(self._script.imports[name], f".import --csv --skip {skip} {name} imported")

    def result(self) -> dict[str, object]:
        """The content of each database and file."""
        found: dict[str, object] = {name: on_leader(self._cluster, name, _content, "read") for name in DATABASES}
        return found | {file.name: _unpacked(file) for file in self._work.iterdir()}


def _tables(client: Client) -> list[str]:
    return [str(name) for (name,) in client.query("SELECT name FROM sqlite_master WHERE type = 'table' ORDER BY 1")]


def _reset(client: Client) -> None:
    drops = "".join(f"DROP TABLE {name}; " for name in _tables(client))
    client.execute(f"BEGIN; {drops}{SCHEMA}; PRAGMA user_version=0; COMMIT")


def _content(client: Client) -> object:
    return client.query("PRAGMA user_version"), {
        name: client.query(f"SELECT * FROM {name}") for name in _tables(client)
    }


def _unpacked(file: Path) -> bytes:
    if file.suffix == ".gz":
        return gzip.decompress(file.read_bytes())
    if file.suffix in (".zip", ".xlsx") and zipfile.is_zipfile(file):
        with zipfile.ZipFile(file) as archive:
            return b"".join(map(archive.read, archive.namelist()))
    return file.read_bytes()


def try_script(cluster: Sandbox, seed: int) -> runner.Report:
    """Run one random script undisturbed and disturbed, and compare."""
    chance = Random(seed)
    script = RandomScript(chance, cluster.addresses[0])
    kind = chance.choice([FAILOVER, LOST_REQUEST, LOST_ANSWER, INTERRUPT, INTERRUPT])

    def verdict(outcome: str, story: str) -> runner.Report:
        texts = "".join(f"--- {name}\n{text}" for name, text in script.files.items() if name.endswith(".sql"))
        row, story = "ordinary scripts" if script.is_ordinary else "others", f"{texts}--- what happened\n{story}"
        return runner.Report(f"seed {seed}, {kind}", row, outcome, outcome == WRONG, story)

    with TemporaryDirectory(prefix="dqshell-scripts-") as directory:
        undisturbed = Trial(cluster, script, Path(directory, "undisturbed"))
        requests, looks = Failover(cluster), Interrupt(_NEVER)
        with requests.watching():
            if undisturbed.run(around=looks).code:
                return verdict(WRONG, f"the script fails by itself\n{undisturbed.story}")
        wanted = undisturbed.result()

        trial = Trial(cluster, script, Path(directory, "disturbed"))
        place = chance.random()
        failover = Failover(cluster, kind, 1 + int(place * requests.requests))
        if kind == INTERRUPT:
            done = trial.run(around=Interrupt(1 + int(place * (_NEVER - looks._left))))
        else:
            done = trial.run(around=failover.watching())
        outcome = RESUMED if done.code else UNSTOPPED
        for _ in range(_MOST_CONTINUATIONS):
            if not done.code:
                break
            following = trial.follow(done, was_applied=kind == INTERRUPT or failover.was_applied)
            if following is None:
                return verdict(WRONG if script.is_ordinary else REFUSED, trial.story)
            done = following
        got = trial.result()
    differences = [name for name in sorted(wanted.keys() | got.keys()) if wanted.get(name) != got.get(name)]
    for name in differences:
        trial.story += f"{name} should be {wanted.get(name)!r}\n{name} is        {got.get(name)!r}\n"
    return verdict(WRONG if differences or done.code else outcome, trial.story)


def main() -> int:
    options = runner.parser("scripts", __doc__).parse_args()
    with running_sandbox(3, UNHURRIED_MS) as cluster:
        return runner.summarize(runner.run(runner.seeds(options), partial(try_script, cluster), options))


if __name__ == "__main__":
    sys.exit(main())
