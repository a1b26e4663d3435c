"""End restores in every way, beside a reader and a writer. The old content or the new one must be whole each time.

SQLite computes what each content adds up to: in the file, and on the server, through a client that shares no code with
dqshell. Every command that was printed for the way back is typed.
"""

import shlex
import signal
import sqlite3
import subprocess
import sys
import time
from contextlib import closing, suppress
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from dqshell.errors.classes import SandboxError
from tests.cli.program import command, surroundings
from tests.soak import runner
from tests.soak.faults import OF_NODES
from tests.twin.application import repeating

from . import check
from .client import Client, Failure
from .run import advised_nodes

DATABASE = "shop"
ENDINGS = ["kill -9", "Ctrl-C", "leader-killed", "leader-frozen"]
_LIMIT = 600  # seconds for one command

_SCHEMA = """PRAGMA synchronous=OFF;
    CREATE TABLE orders(id INTEGER PRIMARY KEY, age TEXT, code INTEGER, note);
    CREATE TABLE visits(id INTEGER PRIMARY KEY AUTOINCREMENT, age TEXT, about REFERENCES orders ON DELETE CASCADE);
    CREATE INDEX by_code ON orders(code);
    CREATE VIRTUAL TABLE words USING fts5(age);"""
_SUMS = """SELECT count(*), sum(id * code), sum(length(note)), max(age), (SELECT age FROM visits WHERE id = 1),
    (SELECT age FROM words('old OR new')) FROM orders"""
_GLANCE = "SELECT id, age, (SELECT age FROM visits WHERE id = 1) FROM orders ORDER BY id DESC LIMIT 1"
_OBJECTS = "SELECT name, tbl_name, ifnull(sql, '') FROM sqlite_master WHERE name <> 'dqshell_sessions' ORDER BY 1"
# As with hundreds of MB, for which the database would have no room.
_WITHOUT_ROOM = (
    "import runpy, dqshell.tools.backups.restore as r; r.MAX_OLD_AND_NEW_BYTES = 0; "
    "runpy.run_module('dqshell', run_name='__main__')"
)


def make_file(path: Path, age: str, megabytes: float) -> dict[str, list]:
    """Returns what SQLite answers to our questions."""
    numbers = f"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {int(megabytes * 1000)})"
    with closing(sqlite3.connect(path)) as file:
        file.executescript(
            f"""{_SCHEMA} {numbers} INSERT INTO orders SELECT i, '{age}', i * 7919 % 100003, printf('%.960d', i) FROM s;
            INSERT INTO visits VALUES (1, '{age}', 1); INSERT INTO words VALUES ('{age}')"""
        )
        return {sql: file.execute(sql).fetchall() for sql in (_SUMS, _GLANCE, _OBJECTS)}


class Drill:
    """One seed, on a cluster of its own."""

    def __init__(self, seed: int, cluster, home: Path) -> None:
        self.chance = chance = Random(seed)
        self.megabytes = 5 * 40 ** chance.random()
        self.ending = chance.choice(ENDINGS)
        self.has_room = chance.random() < 0.8
        self.moment = chance.choice([chance.random(), 1.0])  # the share of the rows; after the last comes the swap
        self.cluster, self.home = cluster, home
        self.variables = surroundings(
            HOME=str(home), XDG_STATE_HOME=str(home), DQSHELL_SERVERS=",".join(cluster.addresses)
        )
        self.contents = {
            "old": make_file(home / "old.db", "old", chance.uniform(1 if self.has_room else 18, 30)),
            "new": make_file(home / "new.db", "new", self.megabytes),
        }
        self.said = ""

    def type(self, *words: str) -> subprocess.CompletedProcess:
        done = subprocess.run(
            command(*words),
            env=self.variables,
            cwd=self.home,
            capture_output=True,
            text=True,
            timeout=_LIMIT,
            check=False,
        )
        self.said += done.stdout + done.stderr
        return done

    def ask(self, sql: str) -> list:
        return check.on_leader(self.cluster, DATABASE, lambda client: client.query(sql), "read")

    def content(self) -> str:
        if not self.ask("SELECT 1 FROM sqlite_master WHERE name = 'orders'"):
            return "none"
        sums = self.ask(_SUMS)
        return next((age for age, answers in self.contents.items() if answers[_SUMS] == sums), "a mixture")

    def run(self) -> str:
        assert self.type("restore", "--yes", "old.db", DATABASE).returncode == 0
        seen, written = [], []
        insert = "INSERT INTO visits(age) VALUES ('live')"
        with (
            repeating(self.cluster, DATABASE, lambda client: seen.append(client.query(_GLANCE))),
            repeating(self.cluster, DATABASE, lambda client: written.append(client.execute(insert))),
        ):
            code = self._restore_and_end()
        for node in advised_nodes(self.cluster.nodes, self.said):
            check.restart(self.cluster, node)
        # A COMMIT that was on its way has arrived once another write has succeeded.
        check.on_leader(self.cluster, DATABASE, lambda client: client.execute("PRAGMA user_version=1"), "write")
        old, new = (answers[_GLANCE] for answers in self.contents.values())
        assert seen, "the reader saw nothing"
        assert seen == [old] * seen.count(old) + [new] * seen.count(new), "the reader saw something else"
        found = self.content()
        assert code != 0 or found == "new", f"it has succeeded, and the content is {found}"
        assert found != "new" or code in (0, 5, -signal.SIGKILL) or "was restored into" in self.said, "untrue"
        if found == "old":
            assert self.ask("SELECT count(*) FROM visits")[0][0] > len(written), "rows of the writer are lost"
        self._follow_advice(found)
        check.check(self.cluster, DATABASE)
        return f"{found}, code {code}"

    def _follow_advice(self, found: str) -> None:
        health = self.type("health", DATABASE)
        lines = [line.strip() for line in (health.stdout + health.stderr).splitlines()]
        advised = [shlex.split(line)[1:] for line in lines if line.startswith("dqshell restore")]
        expected = found
        if found == "none":
            assert not self.has_room
            assert health.returncode == 6
            assert len(advised) == 2
        for words in self.chance.sample(advised, len(advised)):
            assert self.type("--yes", *words).returncode == 0, f"{words} has failed"
            if "--force" in words:
                expected = "new" if str(self.home / "new.db") in words else "old"
            assert self.content() == expected
        assert expected in self.contents, f"the content is {expected}"
        assert self.ask(_OBJECTS) == self.contents[expected][_OBJECTS], "the schema differs from the file's"

    def _restore_and_end(self) -> int:
        program = command() if self.has_room else [sys.executable, "-c", _WITHOUT_ROOM]
        words = [*program, "restore", "--force", "--yes", "new.db", DATABASE]
        leader = check.leader(self.cluster)
        with subprocess.Popen(
            words, env=self.variables, cwd=self.home, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ) as process:
            while process.poll() is None and not self._is_time(leader):
                time.sleep(0.02)
            time.sleep(self.chance.random() * 0.15)
            followers = [node for node in self.cluster.nodes if node is not leader]
            if self.ending in OF_NODES:
                with OF_NODES[self.ending](self.cluster, leader, followers):
                    check.leader(self.cluster, followers)
                    if self.ending == "leader-killed":  # it stays down
                        self.said = process.communicate(timeout=_LIMIT)[0]
                        return process.returncode
            else:
                process.send_signal(signal.SIGKILL if self.ending == "kill -9" else signal.SIGINT)
            self.said = process.communicate(timeout=_LIMIT)[0]
        return process.returncode

    def _is_time(self, leader) -> bool:
        """Whether enough rows are loaded; for a single transaction, whether it has the lock."""
        try:
            with Client(self.cluster, leader.address, DATABASE) as client:
                for (table,) in client.query("SELECT name FROM sqlite_master WHERE name GLOB 'dqshell_*_orders'"):
                    [(loaded,)] = client.query(f"SELECT max(id) FROM {table}")
                    return loaded >= int(self.moment * self.megabytes * 1000)
                return (self.home / "new.db").stat().st_size <= 16 << 20 and _stays_locked(client)
        except Failure, OSError:
            return False


def _stays_locked(client: Client) -> bool:
    for _ in range(4):  # the writer has the lock only for a moment
        with suppress(Failure):
            client.execute("BEGIN IMMEDIATE")
            client.execute("ROLLBACK")
            return False
        time.sleep(0.015)
    return True


def play(seed: int) -> runner.Report:
    with TemporaryDirectory(prefix="dqshell-restores-") as home, check.running_cluster() as cluster:
        drill = Drill(seed, cluster, Path(home).resolve())
        room = "" if drill.has_room else " without room"
        name = f"seed {seed}, {drill.megabytes:.0f} MB{room}, {drill.ending} at {drill.moment:.0%}"
        try:
            return runner.Report(name, drill.ending, drill.run(), False, drill.said)
        except (AssertionError, SandboxError, OSError, subprocess.SubprocessError) as error:
            return runner.Report(name, drill.ending, "FAILED", True, f"{error!r}\n{drill.said}")


if __name__ == "__main__":
    options = runner.parser("restores", __doc__).parse_args()
    sys.exit(runner.summarize(runner.run(runner.seeds(options), play, options)))
