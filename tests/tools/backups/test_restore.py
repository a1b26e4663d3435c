"""What is restored is what was in the file: all of it, or nothing that could be taken for it."""

import sqlite3
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, nullcontext
from pathlib import Path

import pytest

from dqshell.driver import Limits, Session
from dqshell.driver.routing.leader import Search
from dqshell.driver.sessions.exactly_once.token import TABLE
from dqshell.errors import Busy, Error, Outcome, Refused, TransactionLost
from dqshell.errors.classes import LeadershipLost
from dqshell.errors.facts import ExitCode
from dqshell.node_data.copying.backup import back_up
from dqshell.node_data.copying.dump import dump
from dqshell.sandbox.local import Sandbox
from dqshell.sql.loads import UsingTokens
from dqshell.system.progress import ignore
from dqshell.tools.backups import restore
from dqshell.tools.backups.obstacles import check_restorable
from dqshell.tools.backups.restore import plan
from dqshell.tools.backups.sqlite_file import SqliteFile
from tests.cli.program import within
from tests.conftest import UNHURRIED_MS, ClusterFactory
from tests.driver.nodes import leader_of, leads, wait_until
from tests.driver.test_leadership_lost import survive, vanish
from tests.facts import Facts

SCHEMA = """
PRAGMA user_version = -7;
PRAGMA application_id = 252006674;
CREATE TABLE children (id INTEGER PRIMARY KEY, parent REFERENCES parents (id) NOT NULL);
CREATE TABLE parents (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE DEFAULT ('x;' || 'y'), CHECK (name <> ''));
CREATE TABLE plain (a, b TEXT, c REAL, d BLOB, e INTEGER);
CREATE TABLE "odd ""name" ("a column; -- it is" TEXT, rowid TEXT, "_rowid_" TEXT);
CREATE TABLE descending (id INTEGER PRIMARY KEY DESC, name);
CREATE TABLE pairs (a, b, c, PRIMARY KEY (b, a)) WITHOUT ROWID;
CREATE TABLE computed (a INTEGER, twice INTEGER GENERATED ALWAYS AS (a * 2) VIRTUAL, b TEXT,
    upper TEXT GENERATED ALWAYS AS (upper(b)) STORED);
CREATE TABLE strict (i INT, r REAL, t TEXT, b BLOB, x ANY) STRICT;
CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT, name);
CREATE TABLE emptied (id INTEGER PRIMARY KEY AUTOINCREMENT);
CREATE TABLE times (id INTEGER PRIMARY KEY, at DATETIME, flag BOOLEAN);
CREATE VIRTUAL TABLE texts USING fts5 (title, body);
CREATE VIRTUAL TABLE older USING fts4 (body);
CREATE VIRTUAL TABLE outside USING fts5 (b, content = 'plain', content_rowid = 'rowid');
CREATE VIRTUAL TABLE boxes USING rtree (id, left, right);
CREATE INDEX by_name ON parents (name DESC, id) WHERE name IS NOT NULL;
CREATE UNIQUE INDEX by_expression ON plain (a, lower(b), c, d);
CREATE VIEW broken AS SELECT nix FROM nowhere;
CREATE VIEW families AS SELECT p.name, count(*) AS n FROM parents AS p, children AS c ON c.parent = p.id GROUP BY 1;
CREATE TRIGGER noisy AFTER INSERT ON counted BEGIN
    INSERT INTO parents (name) VALUES ('begin; end; ' || new.name);
    DELETE FROM children WHERE id = -1;
END;
CREATE TRIGGER into_view INSTEAD OF INSERT ON families BEGIN INSERT INTO parents (name) VALUES (new.name); END;
INSERT INTO children VALUES (1, 10), (2, 10), (9223372036854775807, 11), (-9223372036854775808, 404);
INSERT INTO parents VALUES (10, 'Ada'), (11, 'Zażółć gęślą jaźń 😀'), (404, '''; DROP TABLE parents; --');
INSERT INTO plain (rowid, a, b, c, d, e) VALUES (5, 1, 'one', 1e300, x'00ff', 1.5), (50, NULL, NULL, NULL, NULL, NULL),
    (-3, 0.1, '', -0.0, x'', 9223372036854775807), (7, 9e999, CAST(x'66ff6f' AS TEXT), 2, 'text in a blob', 'words'),
    (8, 123456789.123456789, '007', 4e-320, 7, '12e');
INSERT INTO "odd ""name" (oid, "a column; -- it is", rowid, _rowid_) VALUES (3, 'a', 'b', 'c'), (1, 'd', 'e', 'f');
INSERT INTO descending VALUES (5, 'a'), (3, 'b');
INSERT INTO pairs VALUES (1, 'x', NULL), (x'00', 'y', 2.5);
INSERT INTO computed (a, b) VALUES (21, 'text'), (NULL, NULL);
INSERT INTO strict VALUES (1, 2.0, 'three', x'04', '5'), (NULL, NULL, NULL, NULL, 6);
INSERT INTO counted (name) VALUES ('a'), ('b'), ('c');
DELETE FROM counted WHERE name <> 'a';
INSERT INTO emptied VALUES (77);
DELETE FROM emptied;
INSERT INTO times VALUES (1, '2026-01-01 00:00:00', 1), (2, '', 5), (3, NULL, NULL), (4, 1700000000, 0);
INSERT INTO texts VALUES ('a title', 'the quick brown fox'), ('another', 'jumps over the lazy dog');
INSERT INTO older VALUES ('what was before'), ('and before that');
INSERT INTO outside (outside) VALUES ('rebuild');
INSERT INTO boxes VALUES (1, 0.0, 10.0), (2, 5.5, 6.5);
ANALYZE;
"""

TABLES = "children parents plain descending computed strict counted emptied times sqlite_sequence sqlite_stat1".split()
QUERIES = [
    *(f"SELECT rowid, * FROM {table} ORDER BY 1" for table in TABLES if not table.startswith("sqlite")),
    *(f"SELECT * FROM {table} ORDER BY 1, 2" for table in ("pairs", "sqlite_sequence", "sqlite_stat1", "families")),
    'SELECT oid, * FROM "odd ""name" ORDER BY 1',
    "SELECT rowid, typeof(a), typeof(b), hex(b), typeof(c), typeof(d), hex(d), typeof(e) FROM plain ORDER BY 1",
    "SELECT id, typeof(at), typeof(flag) FROM times ORDER BY 1",
    "SELECT rowid, title FROM texts WHERE texts MATCH 'fox OR dog' ORDER BY rank, 1",
    "SELECT rowid, * FROM older WHERE body MATCH 'before'",
    "SELECT rowid FROM outside WHERE outside MATCH 'one'",
    "SELECT id FROM boxes WHERE left < 5 AND right > 6",
    "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite_stat4' ORDER BY 1, 2",
    "PRAGMA user_version",
    "PRAGMA application_id",
    "PRAGMA integrity_check",
    "PRAGMA foreign_key_check",
    "INSERT INTO texts (texts) VALUES ('integrity-check')",
]


def make(path: Path, script: str) -> Path:
    with closing(sqlite3.connect(path)) as database:
        database.executescript(script)
    return path


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make(tmp_path_factory.mktemp("restore") / "original.db", SCHEMA)


def many_rows(path: Path, rows: int = 25_000) -> Path:
    numbers = f"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {rows})"
    return make(
        path,
        "CREATE TABLE parents (id INTEGER PRIMARY KEY);"
        "CREATE TABLE t (n INTEGER PRIMARY KEY, a TEXT, b REFERENCES parents (id));"
        f"CREATE INDEX by_a ON t (a); {numbers} INSERT INTO t SELECT n, 'row ' || n, n % 3 FROM c;"
        "INSERT INTO parents VALUES (0), (1), (2)",
    )


@pytest.fixture(autouse=True)
def _all_progress_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    """Some tests kill the leader at a certain progress message. A fast restore would otherwise skip that message."""
    monkeypatch.setattr("dqshell.system.progress._REPORT_INTERVAL_SECONDS", 0.0)


def run(
    cluster: Sandbox,
    path: Path,
    database: str,
    *,
    force: bool = False,
    progress: Callable[[str], object] = ignore,
    exactly_once: bool = False,
) -> int:
    check_restorable(str(path))
    with (
        SqliteFile(str(path), ignore) as source,
        Session(
            cluster.addresses, database, limits=Limits(wait=30.0), exactly_once=exactly_once, create=True
        ) as session,
    ):
        planned = plan(session, source, force)
        with UsingTokens(session) if planned.in_batches else nullcontext():
            return planned.carry_out(progress)


def answers(path: Path) -> list[list[tuple[object, ...]]]:
    with closing(sqlite3.connect(path)) as database:
        database.text_factory = bytes
        return [database.execute(query).fetchall() for query in QUERIES]


def fetch(cluster: Sandbox, database: str, sql: str) -> list[tuple[object, ...]]:
    with Session(cluster.addresses, database, create=True) as session:
        return session.run(sql).fetchall()


def tables(cluster: Sandbox, database: str) -> list[str]:
    return [str(row[0]) for row in fetch(cluster, database, "SELECT name FROM sqlite_schema WHERE type = 'table'")]


@pytest.mark.parametrize("largest", [restore.MAX_ONE_TRANSACTION_BYTES, 0], ids=["in one transaction", "in batches"])
def test_everything_comes_back(
    largest: int,
    cluster: Sandbox,
    database: str,
    original: Path,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", largest)
    run(cluster, original, database)
    with Search(cluster.addresses).run(10.0) as connection:
        back_up(connection, database, str(tmp_path / "copy.db"), role="leader", progress=ignore)
    for query, found, expected in zip(QUERIES, answers(tmp_path / "copy.db"), answers(original), strict=True):
        assert found == expected, query


def test_a_dump_with_its_wal_can_be_restored_and_stays_as_it_is(
    cluster: Sandbox, database: str, tmp_path: Path
) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (a)")
        session.run("INSERT INTO t VALUES (1), (2)")
        with Search(cluster.addresses).run(10.0) as connection:
            dump(connection, database, str(tmp_path), ignore)
    contents = [(tmp_path / (database + end)).read_bytes() for end in ("", "-wal")]
    run(cluster, tmp_path / database, f"{database}-again")
    assert fetch(cluster, f"{database}-again", "SELECT * FROM t") == [(1,), (2,)]
    assert [(tmp_path / (database + end)).read_bytes() for end in ("", "-wal")] == contents


def test_booleans_are_restored_as_what_they_mean(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    make(
        tmp_path / "t.db",
        "CREATE TABLE t (a, ok BOOLEAN, at DATE);"
        "INSERT INTO t VALUES ('true', 'true', 'true'), ('', '', ''), (NULL, NULL, NULL), (0, 'No', 0), ('1', 1, '1')",
    )
    done = within("-s", ",".join(cluster.addresses), "restore", str(tmp_path / "t.db"), database)
    assert (done.code, done.stderr) == (0, Facts("'true'", "'t.ok'", "1 and 0", "NULL")), done
    expected = [("true", 1, "true"), ("", None, ""), (None, None, None), (0, 0, 0), ("1", 1, 1)]
    assert fetch(cluster, database, "SELECT * FROM t") == expected


@pytest.mark.parametrize("damage", ["no database", "cut off", "overwritten", "missing"])
def test_a_file_that_cannot_be_restored_is_refused_before_the_cluster_is_asked(damage: str, tmp_path: Path) -> None:
    path = many_rows(tmp_path / "file.db", 2_000)
    content = path.read_bytes()
    if damage == "no database":
        path.write_bytes(b"CREATE TABLE t (a);")
    elif damage == "cut off":
        path.write_bytes(content[: len(content) // 2])
    elif damage == "overwritten":
        path.write_bytes(content[:8192] + b"\xee" * 8192 + content[16384:])
    else:
        path.unlink()
    with pytest.raises(Error) as caught:
        SqliteFile(str(path), ignore)
    assert caught.value.exit_code is ExitCode.FAILED


def test_a_database_with_something_in_it_is_only_replaced_by_force(
    cluster: Sandbox, database: str, original: Path, tmp_path: Path
) -> None:
    run(cluster, original, database)
    other = make(tmp_path / "other.db", "CREATE TABLE parents (other); INSERT INTO parents VALUES ('new')")
    with pytest.raises(Refused) as caught:
        run(cluster, other, database)
    assert caught.value.exit_code is ExitCode.REFUSED
    assert caught.value.message == Facts(f"{database!r} is not empty", "has children")
    assert caught.value.message.endswith(" more")
    assert fetch(cluster, database, "SELECT count(*) FROM plain") == [(5,)]
    run(cluster, other, database, force=True)
    names = fetch(cluster, database, "SELECT name FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'")
    assert names == [("parents",)]
    assert fetch(cluster, database, "SELECT * FROM sqlite_sequence") == []
    assert fetch(cluster, database, "SELECT * FROM parents") == [("new",)]


@contextmanager
def once(when: str, do: Callable[[], object]) -> Iterator[Callable[[str], object]]:
    """A listener that does something when it hears this for the first time."""
    heard: list[str] = []

    def listen(text: str) -> None:
        if text.startswith(when) and not heard:
            heard.append(text)
            do()

    yield listen
    assert heard, f"{when!r} was never said"


def test_a_leader_that_dies_leaves_what_was_there_before(
    fresh_cluster: ClusterFactory, database: str, tmp_path: Path
) -> None:
    cluster = fresh_cluster()
    old = make(tmp_path / "old.db", "CREATE TABLE old (a); INSERT INTO old VALUES (1)")
    run(cluster, old, database)
    path = many_rows(tmp_path / "many.db")
    dying = once("restoring t", lambda: cluster.kill(leader_of(cluster)))
    with dying as progress, pytest.raises(TransactionLost) as caught:
        run(cluster, path, database, force=True, progress=progress)
    assert caught.value.exit_code is ExitCode.NOT_APPLIED
    assert caught.value.advice == Facts(database, "as it was", "It is safe")
    assert tables(cluster, database) == ["old"]
    assert fetch(cluster, database, "SELECT * FROM old") == [(1,)]
    assert run(cluster, path, database, force=True) == 25_003
    assert tables(cluster, database) == ["parents", "t"]


@pytest.mark.timing
@pytest.mark.slow
def test_a_commit_without_an_answer_is_unknown(fresh_cluster: ClusterFactory, database: str, tmp_path: Path) -> None:
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    path = many_rows(tmp_path / "many.db", 100)
    leader = leader_of(cluster)

    def silence_the_others() -> None:
        for number in {1, 2, 3} - {leader}:
            cluster.pause(number)

    with once("waiting for a majority", silence_the_others) as progress, pytest.raises(LeadershipLost) as caught:
        run(cluster, path, database, progress=progress)
    assert caught.value.outcome is Outcome.UNKNOWN
    assert caught.value.exit_code is ExitCode.UNKNOWN
    assert caught.value.advice.startswith("Either the whole file was restored, or nothing was")


@pytest.mark.timing
@pytest.mark.slow
@pytest.mark.parametrize("largest", [restore.MAX_ONE_TRANSACTION_BYTES, 0], ids=["in one transaction", "in batches"])
@pytest.mark.parametrize("fate", [survive, vanish], ids=["applied", "not applied"])
def test_with_tokens_a_commit_without_an_answer_is_settled(
    fresh_cluster: ClusterFactory,
    database: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    largest: int,
    fate: Callable[[Sandbox, int, list[int]], None],
) -> None:
    monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", largest)
    cluster = fresh_cluster(latency_ms=UNHURRIED_MS)
    path = many_rows(tmp_path / "many.db", 100)
    leader = leader_of(cluster)
    followers = sorted({1, 2, 3} - {leader})

    def decide() -> None:
        wait_until(lambda: not leads(cluster.addresses[leader - 1]), "the leader has not stepped down")
        fate(cluster, leader, followers)

    deciding = threading.Thread(target=decide)

    def silence_the_others() -> None:
        for number in followers:
            cluster.pause(number)
        deciding.start()

    with once("waiting for a majority", silence_the_others) as progress:
        assert run(cluster, path, database, progress=progress, exactly_once=True) == 103
    deciding.join()
    assert sorted(tables(cluster, database)) == sorted([TABLE, "parents", "t"])
    assert fetch(cluster, database, "SELECT count(*), sum(n) FROM t") == [(100, 5050)]


def test_the_table_of_tokens_is_neither_restored_nor_replaced(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    path = many_rows(tmp_path / "many.db", 10)
    with Session(cluster.addresses, database, exactly_once=True, create=True) as other:
        other.run("CREATE TABLE old (a)")
        with Search(cluster.addresses).run(10.0) as connection:
            back_up(connection, database, str(tmp_path / "old.db"), role="leader", progress=ignore)
        assert run(cluster, path, database, force=True) == 13
        other.run("INSERT INTO t VALUES (11, 'by the session that has its row still', 0)")
    assert run(cluster, tmp_path / "old.db", database, force=True, exactly_once=True) == 0
    assert tables(cluster, database) == [TABLE, "old"]
    assert fetch(cluster, database, f"SELECT * FROM {TABLE}") == []


@pytest.mark.slow
def test_batches_go_on_with_the_next_leader(
    fresh_cluster: ClusterFactory, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", 0)
    cluster = fresh_cluster()
    path = many_rows(tmp_path / "many.db", 50_000)
    leaders: list[int] = []

    def kill_the_leader() -> None:
        leaders.append(leader_of(cluster))
        cluster.kill(leaders[-1])

    def kill_the_next_one() -> None:
        cluster.start(leaders[0])
        kill_the_leader()

    with (
        once("restoring t: 2", kill_the_leader) as first,
        once("counting the rows of t", kill_the_next_one) as second,
    ):
        assert run(cluster, path, database, progress=lambda text: (first(text), second(text))) == 50_003
    assert tables(cluster, database) == ["parents", "t"]
    assert fetch(cluster, database, "SELECT count(*), sum(n) FROM t") == [(50_000, 50_000 * 50_001 // 2)]


@pytest.mark.slow
def test_of_two_at_once_one_is_refused(cluster: Sandbox, database: str, tmp_path: Path) -> None:
    path = many_rows(tmp_path / "many.db", 5_000)
    outcomes: list[object] = []

    def try_it() -> None:
        try:
            outcomes.append(run(cluster, path, database))
        except (Refused, Busy) as error:
            outcomes.append(type(error))

    threads = [threading.Thread(target=try_it) for _ in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert 5_003 in outcomes
    assert len(outcomes) == 2
    assert fetch(cluster, database, "SELECT count(*) FROM t") == [(5_000,)]


def test_the_log_has_the_steps_of_restore_and_backup_and_no_value(
    cluster: Sandbox, database: str, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    source = str(make(tmp_path / "source.db", "CREATE TABLE t(v); INSERT INTO t VALUES ('private-1'), ('private-2')"))
    servers = ",".join(cluster.addresses)
    with caplog.at_level("DEBUG", "dqshell.tools.backups"), caplog.at_level("DEBUG", "dqshell.node_data"):
        assert within("restore", "-s", servers, "--yes", source, database).code == 0
        assert within("backup", "-s", servers, database, str(tmp_path / "backup.db")).code == 0
    assert Facts("restored", "2 rows", database) in caplog.messages
    assert Facts("checked", database, "0 flaws") in caplog.messages
    assert "private" not in caplog.text
