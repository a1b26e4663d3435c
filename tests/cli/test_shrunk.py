"""No command sends a DUMP that may crash a node, and none takes a request to the next node after one has died."""

import shlex
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from operator import attrgetter
from pathlib import Path

import pytest

from dqshell.driver import VOTER, Connection, Session
from dqshell.driver.node.exchange import Exchange
from dqshell.errors.classes import Cancelled
from dqshell.errors.server_codes import from_failure
from dqshell.node_data.copying import dump, followers
from dqshell.sandbox.local import Sandbox
from dqshell.tools.backups import restore
from dqshell.wire import messages
from tests.aftermath import check
from tests.aftermath.client import Client
from tests.cli.program import Finished, within
from tests.conftest import STEADY_LATENCY_MS, UNHURRIED_MS, ClusterFactory, running_sandbox
from tests.driver.nodes import leader_of, lone_node, named_leader, wait_until
from tests.driver.proxy import Proxy
from tests.facts import Facts
from tests.screens.commands import command_in

crashing = pytest.mark.servers(since="1.18.3")

ELECTION_TIMEOUT = followers.ELECTION_TIMEOUT_SECONDS

FILL = """CREATE TABLE t (b);
WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 3000)
INSERT INTO t SELECT zeroblob(4000) FROM s;"""

ODD = """
CREATE TABLE "a b" (id INTEGER PRIMARY KEY AUTOINCREMENT, at DATETIME, yes BOOLEAN, v, twice AS (id * 2) STORED);
INSERT INTO "a b" (id, at, yes, v) VALUES (3, NULL, NULL, 'a' || char(0) || 'b'), (5, 7, 5, CAST(x'ff41' AS TEXT)),
    (8, '2020', 0, x''), (9, 1, 1, ''), (10, 1, 1, 0.1), (11, 1, 1, -9223372036854775808), (12, 1, 1, '4142'),
    (99, 1, 1, 1);
DELETE FROM "a b" WHERE id = 99;
CREATE TABLE keyed (k TEXT PRIMARY KEY, n CHECK (n > 0)) WITHOUT ROWID;
INSERT INTO keyed VALUES ('x', 1);
CREATE TABLE gaps (rowid, u UNIQUE);
INSERT INTO gaps (_rowid_, rowid, u) VALUES (70, 'r', 1);
CREATE INDEX by_v ON "a b" (v);
CREATE VIEW seen AS SELECT id FROM "a b";
CREATE TRIGGER noted AFTER INSERT ON gaps BEGIN DELETE FROM keyed; END;
CREATE VIRTUAL TABLE words USING fts5(text);
INSERT INTO words VALUES ('solaris');
ANALYZE;
PRAGMA user_version = 7;
"""


@pytest.fixture(scope="module")
def nodes(launcher: list[str]) -> Iterator[Sandbox]:
    """Not the shared cluster, because a fault here kills nodes."""
    with running_sandbox(3, STEADY_LATENCY_MS, launcher) as sandbox:
        yield sandbox
        assert [node.state for node in sandbox.status(5)] == ["running"] * 3


@pytest.fixture(autouse=True)
def _short_elections(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(followers, "ELECTION_TIMEOUT_SECONDS", 1.0)


@pytest.fixture
def dumps(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The nodes that are asked for a copy. One that survives a harmful request may still have damaged memory."""
    asked: list[str] = []
    ask = Connection.dump
    monkeypatch.setattr(Connection, "dump", lambda self, name: asked.append(self.address) or ask(self, name))
    return asked


def run(cluster: Sandbox, *words: str, **variables: str) -> Finished:
    return within("-s", ",".join(cluster.addresses), *words, **variables)


def as_a_program(cluster: Sandbox, database: str, *statements: str) -> None:
    """Another program does not pad after its VACUUM."""
    with Client(cluster, cluster.addresses[leader_of(cluster) - 1], database) as client:
        for sql in statements:
            client.execute(sql)


def shrink(cluster: Sandbox, database: str, rows: int = 300) -> None:
    as_a_program(cluster, database, FILL, f"DELETE FROM t WHERE rowid > {rows}", "VACUUM")


def pad(cluster: Sandbox, database: str) -> None:
    with Session(cluster.addresses, database) as session:
        assert session.pad()


def follower(cluster: Sandbox) -> str:
    return cluster.addresses[leader_of(cluster) % 3]


def rows(path: Path, sql: str = "SELECT count(*) FROM t") -> list:
    with closing(sqlite3.connect(path)) as file:
        file.text_factory = lambda data: ("text", data)
        return file.execute(sql).fetchall()


@crashing
@pytest.mark.parametrize("by_pages", [True, False])
def test_a_backup_after_vacuum_needs_no_dump(by_pages, nodes, database, dumps, tmp_path, monkeypatch) -> None:
    if not by_pages:
        monkeypatch.setattr(dump, "sends_pages", lambda _: False)
    shrink(nodes, database)
    done = run(nodes, "backup", database, f"{tmp_path}/copy.db")
    assert (done.code, dumps, rows(tmp_path / "copy.db")) == (0, [], [(300,)]), done
    assert run(nodes, "backup", "--verify", f"{tmp_path}/copy.db").code == 0
    done = run(nodes, "dump", "--leader", database, "-o", str(tmp_path))
    assert (done.code, dumps) == (0 if by_pages else 7, []), done


@pytest.mark.servers(since="1.18.2")
@pytest.mark.servers(before="1.18.3")
def test_the_nodes_survive_a_snapshot_right_after_our_vacuum(database) -> None:
    with check.running_cluster() as cluster:
        as_a_program(cluster, database, FILL, "DELETE FROM t WHERE rowid > 2", "INSERT INTO t VALUES (zeroblob(99000))")
        assert run(cluster, database, "DELETE FROM t; VACUUM").code == 0
        as_a_program(cluster, database, *["INSERT INTO t VALUES (1)"] * 300)
        check.check(cluster, database)


@crashing
def test_a_reader_that_held_the_checkpoint_up_does_no_harm(nodes, database, dumps, tmp_path) -> None:
    assert run(nodes, database, f"{FILL} DELETE FROM t WHERE rowid > 2100").code == 0
    with Session(nodes.addresses, database) as reader:
        reader.run("BEGIN")
        reader.run("SELECT count(*) FROM t").fetchall()
        assert run(nodes, database, "VACUUM").code == 0
    done = run(nodes, "backup", database, f"{tmp_path}/copy.db")
    assert (done.code, dumps, rows(tmp_path / "copy.db")) == (0, [], [(2100,)]), done


@pytest.mark.slow
@pytest.mark.servers(since="1.18.8")
@pytest.mark.parametrize("automatic", [False, True])
def test_a_reader_can_hold_up_a_vacuum_of_any_size(automatic, fresh_cluster, database, dumps, tmp_path) -> None:
    """Earlier releases crash of the reader itself. The commits during the copy run no checkpoint, either."""
    node = fresh_cluster(1)
    more = "INSERT INTO t SELECT * FROM t"
    as_a_program(node, database, f"PRAGMA auto_vacuum = {automatic:d}", "VACUUM", FILL, more, more)
    with Client(node, node.addresses[0], database) as reader, pytest.MonkeyPatch.context() as patch:
        reader.execute("BEGIN")
        reader.query("SELECT count(*) FROM t")
        as_a_program(node, database, "DELETE FROM t WHERE rowid > 8500", "VACUUM")
        patch.setattr(
            dump._Copy, "_report_progress", lambda *_: as_a_program(node, database, "INSERT INTO t VALUES (1)")
        )
        done = run(node, "--readonly", "backup", database, f"{tmp_path}/copy.db")
    assert (done.code, done.stderr, dumps, rows(tmp_path / "copy.db")) == (0, "", [], [(8500,)]), done


@crashing
@pytest.mark.slow
@pytest.mark.parametrize("step", ["sends_pages", "_Copy._report_progress"])
@pytest.mark.parametrize("before", [300, 1200])
def test_a_backup_is_whole_if_the_database_shrinks_meanwhile(
    step, before, nodes, database, dumps, tmp_path, monkeypatch
) -> None:
    """No client can see a VACUUM between its last question and its DUMP, so this one is not left to chance."""
    shrink(nodes, database, before)
    go_on = attrgetter(step)(dump)
    scripts = ["DELETE FROM t WHERE rowid > 100"]

    def shrink_first(*arguments):
        if scripts:
            as_a_program(nodes, database, scripts.pop(), "VACUUM")
        return go_on(*arguments)

    monkeypatch.setattr(f"dqshell.node_data.copying.dump.{step}", shrink_first)
    done = run(nodes, "backup", database, f"{tmp_path}/copy.db")
    assert (done.code, dumps, scripts) == (0, [], []), done
    assert rows(tmp_path / "copy.db") in ([(100,)], [(before,)])


@crashing
@pytest.mark.parametrize(("meanwhile", "asked"), [("", 1), ("VACUUM", 0)])
def test_a_dump_that_a_checkpoint_has_refused_is_repeated_only_if_it_is_still_safe(
    meanwhile, asked, nodes, database, dumps, tmp_path, monkeypatch
) -> None:
    assert run(nodes, database, f"{FILL} DELETE FROM t WHERE rowid > 300").code == 0
    ask = Connection.dump

    def refuse(self: Connection, _name: str) -> None:
        monkeypatch.setattr(Connection, "dump", ask)
        if meanwhile:
            self.exec(meanwhile)
        raise from_failure(5, "failed to open database", request="dump", node=self.address)

    monkeypatch.setattr(Connection, "dump", refuse)
    done = run(nodes, "backup", database, f"{tmp_path}/copy.db")
    assert (done.code, len(dumps)) == (0, asked), done
    assert rows(tmp_path / "copy.db") == [(300,)]


@crashing
def test_an_interrupted_copy_leaves_no_reader_behind(nodes, database, tmp_path, monkeypatch) -> None:
    """One that stayed would hold up all checkpoints, so that the node's WAL grows for ever."""
    assert run(nodes, database, f"{FILL} CREATE TABLE gone (a); DROP TABLE gone").code == 0

    def interrupt(*_: object) -> None:
        raise Cancelled

    with monkeypatch.context() as patch:
        patch.setattr(dump._Copy, "_report_progress", interrupt)
        assert run(nodes, "backup", database, f"{tmp_path}/copy.db").code == 130
    assert list(tmp_path.iterdir()) == []
    # Only a checkpoint lets the leader survive this.
    assert run(nodes, "-y", database, "DELETE FROM t; VACUUM").code == 0
    assert run(nodes, "dump", "--unsafe", "--leader", database, "-o", str(tmp_path)).code == 0


@crashing
def test_a_copy_by_rows_has_everything_that_one_by_pages_has(nodes, database, tmp_path, monkeypatch) -> None:
    assert run(nodes, database, ODD).code == 0
    assert run(nodes, "backup", database, f"{tmp_path}/pages.db").code == 0
    monkeypatch.setattr(dump, "sends_pages", lambda _: False)
    done = run(nodes, "backup", database, f"{tmp_path}/rows.db")
    assert done.code == 0, done
    assert (tmp_path / "rows.db").read_bytes() != (tmp_path / "pages.db").read_bytes()
    tables = [name.decode() for ((_, name),) in rows(tmp_path / "pages.db", "SELECT name FROM pragma_table_list")]
    for sql in [
        *(f'SELECT * FROM "{name}"' for name in tables if not name.endswith("_schema")),
        "SELECT type, name, tbl_name, sql FROM sqlite_master ORDER BY name",
        "SELECT _rowid_ FROM gaps",
        "SELECT * FROM words('solaris')",
        "PRAGMA user_version",
    ]:
        assert rows(tmp_path / "rows.db", sql) == rows(tmp_path / "pages.db", sql), sql


@pytest.mark.sampled(1)
@crashing
@pytest.mark.parametrize("is_automatic", [False, True])
def test_followers_are_not_copied_until_the_advice_is_followed(is_automatic, nodes, database, dumps, tmp_path) -> None:
    if is_automatic:
        script = f"CREATE TABLE x (a); PRAGMA auto_vacuum=FULL; VACUUM; {FILL} DELETE FROM t WHERE rowid > 1500"
        assert run(nodes, "-y", database, script).stderr == Facts("warning", "auto_vacuum")
    else:
        shrink(nodes, database)
    node = follower(nodes)
    commands = [
        ["compare", database],
        ["dump", node, database, "-o", str(tmp_path)],
        ["backup", "--node", node, database, f"{tmp_path}/copy.db"],
    ]
    for words in commands:
        done = run(nodes, *words)
        assert (done.code, dumps, list(tmp_path.iterdir())) == (7, [], []), done
    cure = command_in(done.stderr, "auto_vacuum" if is_automatic else "compare")
    assert within("--yes", *shlex.split(cure)[1:]).code == 0
    for words in commands:
        assert run(nodes, *words).code == 0


@pytest.mark.slow
@crashing
def test_without_a_roll_call_a_follower_that_lacks_the_padding_is_given_time(
    fresh_cluster, launcher, free_port, database, tmp_path, monkeypatch
) -> None:
    """Its line from the leader goes silent after the VACUUM. So a DUMP would overrun its heap, until it asks for
    votes, which makes the leader connect anew."""
    cluster, address = fresh_cluster(2, UNHURRIED_MS), f"127.0.0.1:{free_port}"
    shrink(cluster, database)
    monkeypatch.setattr(followers, "ELECTION_TIMEOUT_SECONDS", ELECTION_TIMEOUT)
    # This latency gives dqlite's default election timeout.
    with lone_node(3, address, tmp_path / "node", launcher, latency_ms=200), closing(Proxy(address)) as line:
        with Connection.connect(cluster.addresses[leader_of(cluster) - 1]) as leader:
            leader.add(3, line.address)
            leader.assign(3, VOTER)
        wait_until(lambda: named_leader(line.address) != "", "the node finds no leader")
        for wire in line.wires:
            wire.cut("silence")
        pad(cluster, database)
        done = run(cluster, "--readonly", "dump", line.address, database, "-o", str(tmp_path))
        if done.code == 7:  # it was seen without a leader
            assert done.stderr == Facts(line.address, "was not asked for a copy"), done
        else:
            assert (done.code, (tmp_path / database).stat().st_size > 4_000_000) == (0, True), done
        wait_until(lambda: named_leader(address) != "", "the node has died")


@crashing
def test_a_follower_that_loses_its_leader_meanwhile_is_not_copied(
    fresh_cluster, database, dumps, tmp_path, monkeypatch
) -> None:
    cluster = fresh_cluster(2, UNHURRIED_MS)
    shrink(cluster, database)
    pad(cluster, database)
    leader = leader_of(cluster)
    keeps_up = followers.Followers.keeps_up
    monkeypatch.setattr(followers, "ELECTION_TIMEOUT_SECONDS", 60.0)
    monkeypatch.setattr(followers.Followers, "keeps_up", lambda *given: cluster.kill(leader) or keeps_up(*given))
    done = run(cluster, "dump", cluster.addresses[2 - leader], database, "-o", str(tmp_path))
    assert (done.code, done.stderr, dumps) == (7, Facts("has not caught up"), []), done


@crashing
def test_copies_of_followers_need_no_write(nodes, database, tmp_path) -> None:
    shrink(nodes, database)
    pad(nodes, database)
    node = follower(nodes)
    for words in (["compare", database], ["backup", "--node", node, database, f"{tmp_path}/copy.db"]):
        done = run(nodes, "--readonly", *words)
        assert (done.code, done.stdout, done.stderr) == (0, Facts(node), Facts("not checked", "VACUUM")), done
    assert rows(tmp_path / "copy.db") == [(300,)]


@crashing
def test_undrain_asks_for_no_copy_of_a_database_that_may_have_shrunk(nodes, database, dumps) -> None:
    shrink(nodes, database)
    done = run(nodes, "undrain", "--yes", follower(nodes), database)
    assert (done.code, done.stdout, dumps) == (0, Facts("has caught up"), [])  # it reads the node's log instead


@crashing
def test_a_name_is_checked_without_a_copy(nodes, database, dumps, tmp_path) -> None:
    shrink(nodes, database)
    new_user = {"DQSHELL_CREATE": "", "XDG_STATE_HOME": str(tmp_path)}
    assert run(nodes, database, "SELECT count(*) FROM t", **new_user).stdout == "300\n"
    for _ in range(2):
        assert run(nodes, f"{database}y", "SELECT * FROM t", **new_user).first == Facts("there is no database")
    assert dumps == []


@crashing
def test_a_node_without_a_leader_is_copied_only_if_that_is_demanded(fresh_cluster, database, tmp_path) -> None:
    cluster = fresh_cluster(2)
    assert run(cluster, database, "CREATE TABLE t (a)").code == 0
    leader = leader_of(cluster)
    node = cluster.addresses[2 - leader]
    wait_until(lambda: run(cluster, "dump", node, database, "-o", f"{tmp_path}/first").code == 0, "it has no copy")
    cluster.kill(leader)
    done = run(cluster, "dump", node, database, "-o", str(tmp_path))
    assert (done.code, done.stderr) == (7, Facts("--directory", "--unsafe"))
    assert run(cluster, "dump", "--unsafe", node, database, "-o", str(tmp_path)).code == 0


@pytest.mark.parametrize("words", [["backup", "DB", "FILE"], ["compare", "DB"], ["DB", "SELECT 1"]], ids=" ".join)
def test_a_request_that_kills_a_node_reaches_no_other(
    words, fresh_cluster: ClusterFactory, database, tmp_path, monkeypatch
) -> None:
    """Each node dies that is asked for a copy, or for the database's size. Only that question gets a second try."""
    cluster = fresh_cluster(3, UNHURRIED_MS)
    assert run(cluster, database, "CREATE TABLE t (a)").code == 0
    deadly = [messages.encode(messages.Dump(database)), b"sqlite_dbpage" if "compare" in words else b"page_count"]
    killed: list[str] = []
    requests: list[bytes] = []
    send = Exchange._send

    def kill(self: Exchange, request: bytes, *more, **named) -> None:
        if not any(part in request for part in deadly):
            return send(self, request, *more, **named)
        number = cluster.addresses.index(self.address) + 1
        killed.append(self.address)
        requests.append(request)
        cluster.pause(number)
        send(self, request, *more, **named)
        return cluster.kill(number)

    monkeypatch.setattr(Exchange, "_send", kill)
    words = [{"DB": database, "FILE": f"{tmp_path}/copy.db"}.get(word, word) for word in words]
    done = run(cluster, *words, DQSHELL_CREATE="", XDG_STATE_HOME=str(tmp_path))
    assert (done.code, len(killed)) == (4, 2 if b"page_count" in requests[0] else 1), done
    assert done.stderr == Facts(killed[-1], "may have crashed the node")


@pytest.mark.sampled(3)
@crashing
@pytest.mark.parametrize("was_vacuumed", [False, True])
@pytest.mark.parametrize("what", ["import", "late key", "bad file", "restore", "batches"])
def test_our_own_commands_neither_hide_a_vacuum_nor_look_like_one(
    what: str, was_vacuumed: bool, nodes: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = partial(within, "-s", ",".join(nodes.addresses))
    monkeypatch.chdir(tmp_path)
    Path("good.csv").write_text("id,name\n1,bolt\n")
    Path("bad.csv").write_text("id,name\n1,bolt,nut\n2,a\n3,b\n4,c\n")
    Path("late.jsonl").write_text('{"a": 1}\n' * 1100 + '{"b": 2}\n')
    with closing(sqlite3.connect("file.db")) as file:
        file.executescript("CREATE TABLE t (a UNIQUE); CREATE VIRTUAL TABLE words USING fts5(text); ANALYZE")
    if what == "batches":
        monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", 0)
        before = "PRAGMA user_version=1;"
    else:
        before = "CREATE TABLE old (a);"
    as_a_program(nodes, database, before, *["VACUUM"] * was_vacuumed)
    files = {"import": "good.csv", "late key": "late.jsonl", "bad file": "bad.csv"}
    if what in files:
        done = run("import", database, files[what], "--table", "new")
    else:
        done = run("restore", "file.db", database, "--force", "--yes")
    assert done.code == (1 if what == "bad file" else 0), done
    assert run("compare", database).code == (7 if was_vacuumed else 0)
    assert run(database, "CREATE VIRTUAL TABLE more USING fts5(text)").code == 0
    as_a_program(nodes, database, "VACUUM")
    assert run("compare", database).code == 7


@pytest.mark.slow
@crashing
def test_a_voter_that_works_through_a_backlog_is_not_copied(
    fresh_cluster, launcher, free_port, database, tmp_path
) -> None:
    """Its line is slow, so it keeps its leader while it works through small commits. A DUMP would crash it."""
    cluster, address = fresh_cluster(2, 200), f"127.0.0.1:{free_port}"
    shrink(cluster, database)
    with lone_node(3, address, tmp_path / "node", launcher, latency_ms=200), closing(Proxy(address)) as line:
        with Connection.connect(cluster.addresses[leader_of(cluster) - 1]) as leader:
            leader.add(3, line.address)
            leader.assign(3, VOTER)
        wait_until(lambda: named_leader(line.address) != "", "the node finds no leader")
        for wire in line.wires:
            wire.pause = 1.0
        assert run(cluster, database, "PRAGMA user_version = 1;" * 800).code == 0
        pad(cluster, database)
        done = run(cluster, "--wait", "2", "dump", line.address, database, "-o", str(tmp_path))
        assert (done.code, done.stderr) == (7, Facts(line.address, "has not caught up")), done
        done = run(cluster, "health", "--write", database)
        assert (done.code, done.stdout) == (6, Facts(f"{line.address} has not caught up")), done
        for wire in line.wires:
            wire.pause = 0.0


@crashing
def test_quiet_does_not_hide_that_a_follower_may_crash(nodes, database) -> None:
    shrink(nodes, database)
    pad(nodes, database)
    assert run(nodes, "health", "--write", database).code == 0
    done = run(nodes, "-q", "--readonly", "compare", database)
    assert (done.code, done.stderr) == (0, Facts("not checked", "crash", "--write")), done
