"""The leader dies at each request of a command in turn. While nothing of the user's was sent, the command succeeds."""

import errno
import sqlite3
from contextlib import closing, contextmanager
from itertools import count
from pathlib import Path

import pytest

from dqshell import driver
from dqshell.driver.transport.dial import NotConnected
from dqshell.errors import NodeUnreachable
from dqshell.wire import messages
from tests.cli.program import within
from tests.driver import simulated
from tests.driver.simulated import CRASH, END, FROZEN, N1, N2, N3, NEWEST, OLDEST, SimulatedCluster
from tests.facts import Facts

RESTORE = ["restore", "--force", "--yes", "saved.db", "db"]
SERVERS = f"{N1},{N2},{N3}"
REFUSED = NotConnected(errno.ECONNREFUSED, "connection refused")
DEATH = CRASH.but(ends=True)


class Doomed(SimulatedCluster):
    """N1 dies at its request with this number. Each connection but the first counts as a request, too."""

    def __init__(self, directory, last_request):
        super().__init__(directory)
        self._last_request = last_request
        self._numbers = count()

    def _dial(self, address, deadline):
        self.count_request(address)
        if address in self.down:
            raise NodeUnreachable("cannot connect: connection refused", node=address) from REFUSED
        return super()._dial(address, deadline)

    def count_request(self, address):
        if address != N1 or next(self._numbers) != self._last_request:
            return
        self.down.add(N1)
        self.depose(2)
        for stream in self.streams:
            if stream._address == N1:
                stream._coming.append(END)

    def has_got(self, *texts):
        return any(text in request for node, request in self.requests if node == N1 for text in texts)


class Stream(simulated._Stream):
    def _serve(self, frame):
        answered = len(self._coming)
        super()._serve(frame)
        self._cluster.count_request(self._address)
        if END in self._coming:
            self._coming[answered:] = [END]

    def _dump(self, name):
        paths = [self._cluster.directory / file for file in (name, f"{name}-wal")]
        if not all(path.exists() for path in paths):
            return super()._dump(name)
        return messages.Files([messages.File(path.name, path.read_bytes()) for path in paths])


@pytest.fixture
def doomed(tmp_path):
    """Makes a cluster, and a machine that knows nothing about it."""

    @contextmanager
    def make(kind, last_request):
        home = tmp_path / str(last_request)
        (home / "node").mkdir(parents=True)
        (home / "rows.jsonl").write_text('{"a": 42}\n')
        with closing(sqlite3.connect(home / "saved.db")) as saved:
            saved.executescript("PRAGMA synchronous=OFF; CREATE TABLE t (a); INSERT INTO t VALUES (42)")
        with pytest.MonkeyPatch.context() as patch, closing(Doomed(home / "node", last_request)) as sim:
            sim.kind = kind
            sim.sqlite.executescript("INSERT INTO t VALUES (7); CREATE TABLE typed (a, at DATETIME)")
            sim.clock.install(patch)
            patch.chdir(home)
            patch.setenv("XDG_STATE_HOME", str(home))
            patch.setattr(simulated, "_Stream", Stream)
            patch.setattr("dqshell.driver.routing.network.dial", sim.network.dial)
            patch.setattr("dqshell.driver.sessions.background._watcher.add", lambda *_, **__: None)
            yield sim
            sim.clock.finish_threads()

    return make


def rows_in(path, table="t"):
    with closing(sqlite3.connect(path)) as database:
        return [a for (a,) in database.execute(f"SELECT a FROM {table} ORDER BY a")]


# The words of a command; what marks a request as the user's; and whether the command has done its work, by its output.
COMMANDS = {
    "query": (["db", "SELECT a + 42 FROM t"], ["42"], lambda out: out == "49\n"),
    "write": (["db", "INSERT INTO t VALUES (42)"], ["42"], lambda _: rows_in("node/db") == [7, 42]),
    "typed write": (["db", "INSERT INTO typed VALUES (42, 0)"], ["42"], lambda _: rows_in("node/db", "typed") == [42]),
    "delete": (["db", "DELETE FROM t WHERE a < 42"], ["42"], lambda _: rows_in("node/db") == []),
    "first CREATE": (["new", "CREATE TABLE t AS SELECT 42 AS a"], ["42"], lambda _: rows_in("node/new") == [42]),
    "script": (["db"], ["42"], lambda out: out == "92\n"),
    "transaction": (["db", "--transaction"], ["42"], lambda out: out == "92\n"),
    "import": (["import", "db", "rows.jsonl", "--table", "t"], [], lambda _: rows_in("node/db") == [7, 42]),
    "first import": (["import", "new", "rows.jsonl"], [], lambda _: rows_in("node/new", "rows") == [42]),
    "export": (["export", "db", "t"], ['FROM "t"'], lambda out: out == "7\n"),
    "backup": (["backup", "db", "copy.db"], ["DUMP db", "BEGIN"], lambda _: rows_in("copy.db") == [7]),
    "leader": (["leader"], [], lambda out: out.strip() in (N1, N2)),
    "leader --fresh": (["leader", "--fresh"], [], lambda out: out.strip() in (N1, N2)),
    "nodes": (["nodes"], [], lambda out: len(out.splitlines()) == 3),
}
SCRIPT = "INSERT INTO t VALUES (42);\nINSERT INTO t VALUES (43);\nSELECT sum(a) FROM t;\n"

KINDS = [NEWEST, pytest.param(OLDEST, marks=pytest.mark.slow)]


def check_each_request(doomed, kind, words, of_the_user, has_worked, stdin=""):
    failures = []
    for number in count(1):
        with doomed(kind, number) as sim:
            done = within("-s", SERVERS, *words, stdin=stdin, DQSHELL_CREATE="", XDG_STATE_HOME=str(Path.cwd()))
            is_excused = sim.down and sim.has_got(*of_the_user)
            if not (has_worked(done.stdout) if done.code == 0 else is_excused):
                last = [request for node, request in sim.requests if node == N1][-1:]
                failures.append(f"request {number} {last!s:.80}: {done.code} {done.stderr!r}")
        if not sim.down:
            break
    assert number > 3
    assert not failures, "\n".join(failures)


@pytest.mark.parametrize("kind", KINDS, ids=str)
@pytest.mark.parametrize("command", COMMANDS)
def test_a_command(doomed, command, kind):
    stdin = SCRIPT if command in ("script", "transaction") else ""
    check_each_request(doomed, kind, *COMMANDS[command], stdin)


@pytest.mark.parametrize(("options", "of_the_user"), [([], ["BEGIN"]), (["--table", "t"], [])], ids=["whole", "table"])
def test_a_restore(doomed, options, of_the_user):
    """Only the restore of a table has commit tokens, and so repeats its transaction."""
    check_each_request(doomed, NEWEST, [*RESTORE, *options], of_the_user, lambda _: rows_in("node/db") == [42])


@pytest.mark.parametrize("fault", [DEATH, FROZEN.but(ends=True)], ids=["death", "silence"])
@pytest.mark.parametrize("failures", [1, 2])
def test_a_question_of_a_restore_gets_one_more_try(doomed, fault, failures):
    with doomed(NEWEST, None) as sim:
        sim.fail("pragma_encoding", *[fault] * failures)
        done = within("-s", SERVERS, *RESTORE, XDG_STATE_HOME=str(Path.cwd()))
        expected = (0, [42]) if failures == 1 else (4, [7])
        assert (done.code, rows_in("node/db")) == expected, done.stderr
        assert sim.count("pragma_encoding") == 2


@pytest.mark.parametrize("kind", KINDS, ids=str)
def test_connect(doomed, kind):
    for number in count(1):
        with doomed(kind, number) as sim, closing(driver.connect(SERVERS, "db")) as connection:
            if not sim.down:
                break
            assert connection.execute("SELECT a FROM t").fetchall() == [(7,)]
    assert sim.has_got("OPEN db")


@pytest.mark.parametrize("words", [["db", "SELECT 1"], ["export", "db", "t"], ["backup", "db", "copy.db"]], ids=str)
@pytest.mark.parametrize("deaths", [1, 2])
def test_one_more_leader_is_tried_even_if_only_the_first_was_named(doomed, words, deaths):
    with doomed(NEWEST, None) as sim:
        sim.fail("OPEN db", *[DEATH] * deaths)
        done = within("-s", N1, *words, XDG_STATE_HOME=str(Path.cwd()))
    assert (done.code == 0, {node for node, _ in sim.requests}) == (deaths == 1, {N1, N2}), done.stderr


def test_a_name_that_is_known_to_crash_nodes_reaches_no_second_one(on_sim, sim):
    sim.fail("OPEN", DEATH)
    done = on_sim("sql", "--unsafe", "db-wal", "CREATE TABLE t (a)")
    assert (done.code, done.stderr, sim.count("OPEN")) == (3, Facts(N1, "a file of another database"), 1)


@pytest.mark.parametrize("sql", ["SELECT at, 42 FROM typed", "PRAGMA foreign_keys=ON; DELETE FROM t WHERE a = 42"])
def test_nor_does_a_check_that_has_the_text_of_the_user(on_sim, sim, sql):
    sim.sqlite.execute("CREATE TABLE typed (a REFERENCES t (a) ON DELETE CASCADE, at DATETIME)")
    sim.fail("42", DEATH)
    assert (on_sim("db", sql).code in (4, 5), sim.count("42")) == (True, 1)
