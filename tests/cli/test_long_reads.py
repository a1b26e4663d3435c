"""Our own long reads take no write lock, and hold no checkpoint up.

On 1.18.2 to 1.18.7, a node aborts after 33 MB of writes beside a reader.
"""

import io
import re
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from dqshell.driver import Connection, Session
from dqshell.errors.classes import ConnectionLost
from dqshell.node_data.copying import by_sql, dump
from dqshell.output.console import Console
from dqshell.sandbox.local import Sandbox
from dqshell.tools.import_export import consistent_read
from tests.cli.program import Finished, Running, within
from tests.cli.test_newer_sqlite import NEWER, NEWER_TABLE
from tests.cli.test_shrunk import ODD
from tests.conftest import STEADY_LATENCY_MS, running_sandbox
from tests.driver.nodes import wait_until
from tests.facts import Facts
from tests.limits import AT_ONCE

pytestmark = pytest.mark.servers(since="1.18.2")

ROWS = 3000
# Each of these pasts leads to another way of copying (see node_data/copying/dump.py).
PASTS = {"new": "", "migrated": "CREATE TABLE x (a); DROP TABLE x;", "auto_vacuum": "PRAGMA auto_vacuum=FULL; VACUUM;"}
FILL = f"""CREATE TABLE t (n, b); CREATE TABLE u (n); INSERT INTO u VALUES (0); PAST
WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {ROWS})
INSERT INTO t SELECT 0, zeroblob(4000) FROM s"""

COMMANDS = {
    "backup": ["backup", "DB", "OUT"],
    "export": ["export", "DB", "t", "-f", "csv", "-o", "OUT"],
    ".dump": ["DB", ".once OUT", ".dump"],
    "size": ["size", "DB"],
}


@pytest.fixture(scope="module")
def node(launcher: list[str]) -> Iterator[Sandbox]:
    """Not the shared cluster, because a fault here kills it."""
    with running_sandbox(1, STEADY_LATENCY_MS, launcher) as sandbox:
        yield sandbox


@pytest.fixture(params=PASTS)
def filled(node: Sandbox, database: str, request: pytest.FixtureRequest) -> str:
    return fill(node, database, request.param)


def fill(node: Sandbox, database: str, past: str) -> str:
    assert run(node, "--yes", database, FILL.replace("PAST", PASTS[past])).code == 0
    return database


def run(node: Sandbox, *words: str) -> Finished:
    return within("-s", node.addresses[0], *words)


def words_of(command: str, database: str, out: Path) -> list[str]:
    return [word.replace("OUT", str(out)).replace("DB", database) for word in COMMANDS[command]]


def write_and_connect(node: Sandbox, database: str) -> None:
    """Write 9,900 pages, and read on a new connection."""
    with Connection.connect(node.addresses[0]) as writer:
        writer.open(database)
        for _ in range(11):
            writer.exec("UPDATE t SET n = n + 1, b = randomblob(4000) WHERE rowid % 3 = 0 AND rowid <= 2700")
        writer.exec("UPDATE u SET n = 1")
    with Connection.connect(node.addresses[0]) as reader:
        reader.open(database)
        assert reader.query("SELECT max(n) FROM t").fetchall() == [(11,)]


def copied(command: str, out: Path) -> tuple[int, int]:
    """The number of rows in the copy, and the number of changes that it shows."""
    if command == "export":
        numbers = [int(line.partition(",")[0]) for line in out.read_text().splitlines()]
        return len(numbers), sum(numbers)
    with closing(sqlite3.connect(":memory:" if command == ".dump" else out)) as file:
        if command == ".dump":
            file.executescript(out.read_text())
        [found] = file.execute("SELECT count(*), sum(n) + (SELECT n FROM u) FROM t")
        return found


@contextmanager
def commit_during_the_copy(node: Sandbox, database: str) -> Iterator[None]:
    """Somebody commits as soon as the first pages have arrived by SQL."""
    report_progress = dump._Copy._report_progress

    def commit(*arguments) -> None:
        patch.undo()
        with Connection.connect(node.addresses[0]) as writer:
            writer.open(database)
            writer.exec("PRAGMA user_version = 1")
        report_progress(*arguments)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(dump._Copy, "_report_progress", commit)
        yield


@pytest.mark.sampled(2)
@pytest.mark.parametrize("command", ["backup", "export", ".dump"])
def test_a_copy_that_stalls_ends_no_node_and_shows_one_moment(command, node, filled, tmp_path, monkeypatch) -> None:
    stalls = []

    def stall(_, done: int, size: int) -> None:
        if not stalls and size / 8 < done < size:
            stalls.append(done)
            write_and_connect(node, filled)

    monkeypatch.setattr(dump._Copy, "_report_progress", stall)
    done = run(node, *words_of(command, filled, tmp_path / "out"))
    assert (done.code, len(stalls)) == (0, 1), done
    all_changes = 9900 if command == "export" else 9901
    assert copied(command, tmp_path / "out") in [(ROWS, 0), (ROWS, all_changes)]


def test_a_slow_reader_of_a_small_dump_keeps_no_transaction_open(node, database, monkeypatch) -> None:
    write = Console.write

    def stall(self: Console, text: str) -> None:
        monkeypatch.setattr(Console, "write", write)
        write_and_connect(node, database)
        write(self, text)

    fill(node, database, "new")
    monkeypatch.setattr(consistent_read, "_MAX_IN_MEMORY_CHARACTERS", 50)
    monkeypatch.setattr(Console, "write", stall)
    done = run(node, database, ".dump u")
    assert (done.code, done.stdout.splitlines()[-2:]) == (0, ["INSERT INTO u VALUES(0);", "COMMIT;"]), done
    assert run(node, database, "SELECT n FROM u").stdout == "1\n"


def test_size_keeps_no_transaction_open_between_its_requests(node, database, monkeypatch) -> None:
    filled = fill(node, database, "new")
    read_page = Connection._page
    stalls = []

    def stall(self: Connection, *arguments):
        page, is_last = read_page(self, *arguments)
        if not stalls and any(len(row) == 6 and row[4] == ROWS for row in page):  # the figures of t
            stalls.append(page)
            write_and_connect(node, filled)
        return page, is_last

    monkeypatch.setattr(Connection, "_page", stall)
    done = run(node, "size", filled)
    assert (done.code, len(stalls), f"t|table|t|{ROWS}|" in done.stdout) == (0, 1, True), done


@pytest.mark.sampled(2)
@pytest.mark.parametrize("command", ["backup", "export"])
def test_a_copy_that_is_killed_ends_no_node(command, node, filled, tmp_path) -> None:
    def has_begun() -> bool:
        try:
            return any(path.stat().st_size > 100_000 for path in tmp_path.iterdir())
        except FileNotFoundError:
            return True  # it is complete already

    with Running("-s", node.addresses[0], *words_of(command, filled, tmp_path / "out")):
        wait_until(has_begun, "nothing is written")
    write_and_connect(node, filled)


@pytest.mark.servers(since="1.18.3")
@pytest.mark.parametrize("rows", [500, ROWS], ids=["in a transaction", "without one"])
def test_pages_that_cannot_be_delivered_leave_no_reader(rows, launcher, database, tmp_path, monkeypatch) -> None:
    """This is the worst moment for a kill: the node has the request, and its answer meets a reset."""
    write = Connection._write

    def vanish(self: Connection, request: memoryview, reply_timeout) -> None:
        if not re.search(b"data.* FROM sqlite_dbpage", request):
            return write(self, request, reply_timeout)
        node.pause(1)
        write(self, request, reply_timeout)
        self._stream._socket.close()  # as the end of the process does
        node.resume(1)
        raise ConnectionLost("the client has vanished")

    with running_sandbox(1, STEADY_LATENCY_MS, launcher) as node:
        assert run(node, fill(node, database, "auto_vacuum"), f"DELETE FROM t WHERE rowid > {rows}").code == 0
        monkeypatch.setattr(Connection, "_write", vanish)
        assert "has vanished" in run(node, *words_of("backup", database, tmp_path / "out")).stderr
        assert run(node, database, f"INSERT INTO t SELECT 0, t.b FROM t, t AS other LIMIT {ROWS - rows}").code == 0
        write_and_connect(node, database)


@pytest.mark.servers(since="1.18.3")
@pytest.mark.parametrize("encoding", ["UTF-8", "UTF-16le"])
def test_pages_that_are_read_in_pieces_equal_the_dump_of_the_node(encoding, node, database) -> None:
    script = f"PRAGMA encoding='{encoding}'; CREATE TABLE t AS SELECT randomblob(2500000)"
    assert run(node, database, script).code == 0
    in_transaction, without_one, with_lock = io.BytesIO(), io.BytesIO(), io.BytesIO()
    with Connection.connect(node.addresses[0]) as leader:
        leader.open(database)
        dumped = b"".join(part for part in leader.dump(database) if isinstance(part, bytes))
        by_sql.copy_pages(leader, in_transaction, lambda *_: None, with_lock=False)
        assert by_sql.copy_pages_if_idle(leader, without_one, lambda *_: None)
        by_sql.copy_pages(leader, with_lock, lambda *_: None, with_lock=True)
    assert len(dumped) > 2_500_000
    assert [copy.getvalue() == dumped for copy in (in_transaction, without_one, with_lock)] == [True] * 3


@pytest.mark.sampled(3)
@pytest.mark.parametrize("command", COMMANDS)
def test_a_writer_that_keeps_the_lock_prevents_no_copy(command, node, filled, tmp_path) -> None:
    with Session(node.addresses, filled) as writer:
        writer.run("BEGIN IMMEDIATE")
        writer.run("UPDATE t SET n = 1 WHERE rowid = 1")
        done = run(node, "--readonly", *words_of(command, filled, tmp_path / "out"))
        writer.run("COMMIT")
    assert done.code == 0, done
    assert command == "size" or copied(command, tmp_path / "out") == (ROWS, 0)


def test_a_small_table_is_exported_beside_a_writer_without_a_copy(node, database, monkeypatch) -> None:
    monkeypatch.delattr(dump._Copy, "run")
    with Session(node.addresses, fill(node, database, "migrated")) as writer:
        writer.run("BEGIN IMMEDIATE")
        writer.run("UPDATE u SET n = 7")
        done = run(node, "--statement-timeout", str(AT_ONCE), "export", database, "u")
    assert (done.code, done.stdout) == (0, "0\n"), done


def test_a_table_that_is_created_meanwhile_is_not_left_out(node, database, monkeypatch) -> None:
    copy = dump._Copy.run

    def late(*arguments, **options):
        assert run(node, database, "BEGIN; CREATE TABLE v AS SELECT 5; DELETE FROM t; COMMIT").code == 0
        return copy(*arguments, **options)

    monkeypatch.setattr(dump._Copy, "run", late)
    done = run(node, fill(node, database, "new"), ".dump")
    assert ("INSERT INTO v VALUES(5)" in done.stdout, "INSERT INTO t" in done.stdout) == (True, False), done


@pytest.mark.sampled(1)
@pytest.mark.parametrize("encoding", ["UTF-8", "UTF-16le"])
def test_a_copy_gives_the_same_output_as_the_server(encoding, node, database, monkeypatch) -> None:
    many = """CREATE TABLE q AS WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 2001)
        SELECT i, i / 7.0, 'ż"' || char(10) || i, randomblob(i), nullif(i % 2, 0) * 9e999 FROM s;
        ALTER TABLE q ADD late DEFAULT 0.1"""
    assert run(node, database, f"PRAGMA encoding='{encoding}'; {ODD} {many}").code == 0
    lines = [[database, f".dump {option}"] for option in ("", "--preserve-rowids", "--data-only", "--newlines k%")]
    for table in "a b", "q", "words":
        lines += [["export", database, table, "-H", "-f", mode] for mode in ("csv", "json", "insert", "list", "tsv")]
    from_server = [run(node, *words) for words in lines]
    monkeypatch.setattr(consistent_read, "_is_small", lambda *_: False)
    for words, expected in zip(lines, from_server, strict=True):
        done = run(node, *words)
        assert (done.code, done.stderr, done.bytes == expected.bytes) == (expected.code, expected.stderr, True), words
        assert done.code == 0 or "some texts in" in done.stderr, done


def test_a_table_that_our_sqlite_cannot_read_comes_from_the_server(node, database, monkeypatch) -> None:
    if sqlite3.sqlite_version_info >= (3, 46) or run(node, database, *NEWER, *NEWER_TABLE).code:
        pytest.skip("the server's SQLite is not much newer than Python's")
    whole = run(node, database, ".dump").stdout
    monkeypatch.setattr(consistent_read, "_is_small", lambda *_: False)
    done = run(node, "export", database, "item")
    assert (done.code, done.stdout, done.stderr) == (0, "2.675,one\n1.005,two\n", "")
    done = run(node, database, ".dump")
    assert (done.code, done.stdout, done.stderr) == (0, whole, Facts("warning", "cannot read", "33 MB")), done


@pytest.mark.timing
def test_the_time_limit_holds_for_the_copy(node, database, monkeypatch) -> None:
    ask = Connection.dump
    fill(node, database, "new")
    monkeypatch.setattr(Connection, "dump", lambda *given: node.pause(1) or ask(*given))
    try:
        done = run(node, "--statement-timeout", "1", "export", database, "t")
    finally:
        node.resume(1)
    assert (done.code, done.stdout) == (124, ""), done


def test_a_dump_leaves_the_session_as_it_was(node, database) -> None:
    script = "CREATE TABLE t (a); CREATE TEMP TABLE mine AS SELECT 4; INSERT INTO t VALUES (1), (2)"
    done = run(node, database, script, ".dump", "SELECT *, changes() FROM mine")
    assert (done.code, done.stdout.splitlines()[-2:]) == (0, ["COMMIT;", "4|2"]), done


@pytest.mark.servers(since="1.18.3")
@pytest.mark.parametrize("by_pages", [pytest.param(True, marks=pytest.mark.servers(before="1.18.8")), False])
def test_the_lock_is_announced_and_never_taken_if_read_only(by_pages, node, database, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(dump, "sends_pages", lambda _: by_pages)
    words = words_of("backup", fill(node, database, "auto_vacuum"), tmp_path / "out")
    with commit_during_the_copy(node, database):
        done = run(node, "--readonly", *words)
    assert (done.code, done.stderr, list(tmp_path.iterdir())) == (7, Facts("write lock", "--no-readonly"), []), done

    store = by_sql._store
    monkeypatch.setattr(by_sql, "_store", lambda *given: (store(*given), write_and_connect(node, database))[0])
    with commit_during_the_copy(node, database):
        done = run(node, *words)
    assert (done.code, done.stderr) == (0, Facts("warning", "auto_vacuum", "write lock")), done
    assert copied("backup", tmp_path / "out") == (ROWS, 0)


@pytest.mark.servers(since="1.18.3")
def test_a_copy_that_cannot_get_the_lock_becomes_no_long_reader(node, database, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(dump, "sends_pages", lambda _: False)
    monkeypatch.setattr(by_sql, "_LOCK_WAIT_SECONDS", 0.1)
    with Session(node.addresses, fill(node, database, "auto_vacuum")) as writer:
        writer.run("BEGIN IMMEDIATE")
        done = run(node, *words_of("backup", database, tmp_path / "out"))
    assert (done.code, done.stderr, list(tmp_path.iterdir())) == (1, Facts("kept the write lock"), []), done


@pytest.mark.servers(since="1.18.3")
@pytest.mark.servers(before="1.18.8")
def test_a_node_that_cannot_write_a_file_stores_nothing_in_memory(launcher, database, tmp_path) -> None:
    """It may use no file above 8 MiB, which is enough for the segments of its log."""
    limited = ["sh", "-c", 'trap "" XFSZ; ulimit -f 16384; exec "$@"', "sh", *launcher]
    with running_sandbox(1, STEADY_LATENCY_MS, limited) as node:
        rows = ["INSERT INTO t VALUES (zeroblob(3000000))"] * 5
        assert run(node, "--yes", database, "CREATE TABLE t (a)", PASTS["auto_vacuum"], *rows).code == 0
        with commit_during_the_copy(node, database):
            done = run(node, *words_of("backup", database, tmp_path / "out"))
        assert (done.code, done.stderr) == (1, Facts("temporary directory", "--directory")), done
        assert run(node, database, "INSERT INTO t VALUES (1)").code == 0
