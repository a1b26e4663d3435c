"""A backup can be restored where it is needed. If not, `backup` says so, and names a way that works."""

import shlex
import shutil
import sqlite3
from pathlib import Path

import pytest

from dqshell.driver.routing.leader import Search
from dqshell.node_data.sqlite_files.unfinished_restore import UNFINISHED_TABLE
from dqshell.sandbox.local import Sandbox
from dqshell.tools.backups import restore
from tests.cli.program import within
from tests.conftest import ClusterFactory
from tests.facts import Facts
from tests.repl.terminal import ENTER, Terminal
from tests.tools.backups.awkward import everything_in
from tests.tools.backups.test_restore import fetch, make, run, tables


@pytest.fixture
def node(fresh_cluster: ClusterFactory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Sandbox:
    """A cluster of one node, whose only database will be `library`."""
    monkeypatch.chdir(tmp_path)
    return fresh_cluster(nodes=1)


def dqshell(node: Sandbox, *words: str):
    return within("-s", node.addresses[0], *words)


def as_a_program(node: Sandbox, sql: str) -> None:
    """Run SQL without any of our checks."""
    with Search(node.addresses).run(10.0) as connection:
        connection.open("library")
        connection.exec(sql)


def commands_in(text: str) -> list[list[str]]:
    """The words after "dqshell" of each command that a message suggests."""
    return [shlex.split(line)[1:] for line in text.splitlines() if line.strip().startswith("dqshell ")]


def test_values_that_crash_other_clients_are_restored_with_a_warning(node: Sandbox) -> None:
    as_a_program(
        node,
        """CREATE TABLE t (at DATETIME, ok BOOLEAN, fine DATE, day DATE AS (fine / 2.0));
        INSERT INTO t VALUES (julianday('2026-01-31'), 'true', 5), (x'00', '', NULL)""",
    )
    assert dqshell(node, "backup", "library", "a.db").code == 0
    for option in "--dry-run", "--yes":
        done = dqshell(node, "restore", "--force", option, "a.db", "library")
        assert (done.code, done.first) == (0, Facts("warning", "'t.at', 't.ok' and 't.day'", "crashes")), done
    assert dqshell(node, "backup", "library", "b.db").code == 0
    assert everything_in(Path("b.db")) == everything_in(Path("a.db"))
    assert fetch(node, "library", "SELECT at, ok FROM t") == [(2461071.5, "true"), (b"\0", "")]


def test_a_person_is_asked_before_such_values_come_from_another_file(node: Sandbox, tmp_path: Path) -> None:
    make(Path("a.db"), "CREATE TABLE t (at DATETIME); INSERT INTO t VALUES (2461071.5)")
    with Terminal("-s", node.addresses[0], "restore", "a.db", "library", home=tmp_path, columns=400) as terminal:
        terminal.expect("Go on? [y/N]")
        terminal.type("n" + ENTER)
        assert terminal.wait_for_end() == 7
    assert dqshell(node, "restore", "a.db", "library").code == 0
    assert fetch(node, "library", "SELECT at FROM t") == [(2461071.5,)]


def test_a_text_that_the_server_takes_for_a_number_does_not_change_in_silence(node: Sandbox) -> None:
    """Whether it does depends on the server's SQLite. The file gets the text before its column gets the type."""
    make(
        Path("a.db"),
        """CREATE TABLE t (n); INSERT INTO t VALUES ('12' || char(0));
        PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql = 'CREATE TABLE t (n INTEGER)'""",
    )
    done = dqshell(node, "restore", "a.db", "library")
    [stored] = fetch(node, "library", "SELECT typeof(n), hex(n) FROM t")
    is_changed = stored != ("text", "313200")
    assert (done.code, "'t.n' were not restored exactly" in done.stderr) == (int(is_changed), is_changed), done


@pytest.mark.slow
@pytest.mark.parametrize("largest", [restore.MAX_ONE_TRANSACTION_BYTES, 0], ids=["in one transaction", "in batches"])
def test_a_row_may_have_more_values_than_old_servers_count(
    largest: int, node: Sandbox, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", largest)
    columns = ", ".join(f"c{number}" for number in range(300))
    rows = "INSERT INTO t (c0, c200, c299) VALUES (random() / 7.0, 'a' || char(0), x'00');" * 60
    make(Path("a.db"), f"CREATE TABLE t ({columns}); {rows}")
    assert dqshell(node, "restore", "a.db", "library").code == 0
    assert dqshell(node, "backup", "library", "b.db").code == 0
    assert everything_in(Path("b.db")) == everything_in(Path("a.db"))


def test_a_row_that_violates_its_check_is_restored(node: Sandbox) -> None:
    make(
        Path("a.db"), "CREATE TABLE t (a CHECK (a > 0)); PRAGMA ignore_check_constraints=ON; INSERT INTO t VALUES (-1)"
    )
    assert dqshell(node, "restore", "a.db", "library").code == 0
    assert fetch(node, "library", "SELECT a FROM t") == [(-1,)]


def test_settings_that_are_not_restored_are_named(node: Sandbox) -> None:
    make(
        Path("a.db"),
        """PRAGMA encoding='UTF-16be'; PRAGMA auto_vacuum=FULL; PRAGMA page_size=512;
        CREATE TABLE t (a); INSERT INTO t VALUES ('ż' || char(0) || 'x'), (x'00');
        PRAGMA writable_schema=ON; CREATE TABLE sqlite_stat4 (tbl, idx, neq, nlt, ndlt, sample)""",
    )
    as_a_program(node, "CREATE TABLE old (a)")
    for option in "--dry-run", "--yes":
        done = dqshell(node, "restore", "--force", option, "a.db", "library")
        assert done.code == 0, done
        assert done.stderr == Facts("from UTF-16be to UTF-8", "leaves out", "setting auto_vacuum", "sqlite_stat4")
    assert fetch(node, "library", "SELECT typeof(a), hex(a) FROM t") == [("text", "C5BC0078"), ("blob", "00")]
    assert fetch(node, "library", "PRAGMA auto_vacuum") == [(0,)]


def test_a_database_that_was_only_opened_gets_the_encoding_of_the_file(node: Sandbox) -> None:
    make(Path("a.db"), "PRAGMA encoding='UTF-16le'; CREATE TABLE t (a); INSERT INTO t VALUES ('ż' || char(0) || 'x')")
    as_a_program(node, "BEGIN; ROLLBACK")
    assert dqshell(node, "restore", "a.db", "library").code == 0
    assert fetch(node, "library", "SELECT hex(a) FROM t") == [("7C0100007800",)]
    assert dqshell(node, "export", "library", "t", "--format", "jsonl").stdout == '{"a":"ż\\u0000x"}\n'


def test_a_text_that_the_other_encoding_cannot_hold_changes_nothing(node: Sandbox) -> None:
    make(Path("a.db"), "CREATE TABLE t (a); INSERT INTO t VALUES (CAST(x'ff' AS TEXT))")
    as_a_program(node, "PRAGMA encoding='UTF-16le'; CREATE TABLE old (a)")
    done = dqshell(node, "restore", "--force", "--yes", "a.db", "library")
    assert (done.code, done.stderr) == (1, Facts("table 't'", "not valid UTF-8")), done
    assert tables(node, "library") == ["old"]


@pytest.mark.servers(since="1.18.2")
def test_a_virtual_table_is_replaced_after_a_vacuum_has_put_it_behind_its_shadow_tables(node: Sandbox) -> None:
    as_a_program(node, "CREATE VIRTUAL TABLE f USING fts5 (a); VACUUM")
    run(node, make(Path("a.db"), "CREATE TABLE t (a)"), "library", force=True)
    assert tables(node, "library") == ["t"]


def test_the_pages_of_the_old_content_are_not_part_of_the_commit(node: Sandbox) -> None:
    """Or a small backup over a large database would cost the leadership."""
    as_a_program(node, "CREATE TABLE old (a); INSERT INTO old VALUES (printf('%.*c', 2000000, 'x'))")
    run(node, make(Path("a.db"), "CREATE TABLE t (a)"), "library", force=True)
    assert within("backup", "library", "b.db", "--directory", str(Path(node.directory, "node1"))).code == 0
    assert Path("b.db").read_bytes().count(b"x") > 1_900_000


def test_a_large_backup_goes_over_the_schema_that_a_program_has_just_made(node: Sandbox) -> None:
    schema = "CREATE TABLE version (n); CREATE TABLE t (a);"
    rows = "INSERT INTO t VALUES (zeroblob(900000));" * 20
    make(Path("a.db"), f"{schema} INSERT INTO version VALUES (7); {rows}")
    as_a_program(node, f"{schema} INSERT INTO version VALUES (1)")
    refused = dqshell(node, "restore", "a.db", "library")
    assert (refused.code, refused.stderr) == (7, Facts("not empty", "--force"))
    assert dqshell(node, "restore", "--force", "a.db", "library").code == 7
    assert fetch(node, "library", "SELECT n FROM version") == [(1,)]
    done = dqshell(node, "restore", "--force", "--yes", "a.db", "library")
    assert (done.code, done.stderr) == (0, Facts("will keep its old content until the restore has finished")), done
    assert fetch(node, "library", "SELECT n, count(*), sum(length(a)) FROM version, t") == [(7, 20, 18_000_000)]
    assert tables(node, "library") == ["version", "t"]


@pytest.mark.parametrize("room", [restore.MAX_OLD_AND_NEW_BYTES, 0])
def test_batches_drop_nothing_if_a_trigger_is_rejected(
    node: Sandbox, monkeypatch: pytest.MonkeyPatch, room: int
) -> None:
    monkeypatch.setattr(restore, "MAX_OLD_AND_NEW_BYTES", room)
    monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", 0)
    make(
        Path("a.db"),
        """CREATE TABLE t (a); CREATE TRIGGER i AFTER INSERT ON t BEGIN SELECT 1; END; PRAGMA writable_schema=ON;
        UPDATE sqlite_schema SET sql = replace(sql, 'SELECT 1', 'SELECT ?') WHERE name = 'i'""",
    )
    as_a_program(node, "CREATE TABLE old (a); INSERT INTO old VALUES (1)")
    done = dqshell(node, "restore", "--force", "--yes", "a.db", "library")
    assert (done.code, done.stderr) == (1, Facts("cannot create the trigger 'i'")), done
    assert fetch(node, "library", "SELECT a FROM old") == [(1,)]


@pytest.mark.parametrize(
    ("columns", "reason"),
    [('a, "caf\udce9"', "not UTF-8"), (", ".join(["a", *(f"c{n}" for n in range(1999))]), "too many columns")],
    ids=["name", "width"],
)
def test_what_cannot_be_restored_is_said_at_once_and_comes_back_from_an_archive(
    columns: str, reason: str, node: Sandbox
) -> None:
    as_a_program(node, f"CREATE TABLE t ({columns}); INSERT INTO t (a) VALUES ('kept')")
    done = dqshell(node, "backup", "library", "a.db")
    assert (done.code, done.first) == (0, Facts("warning: a.db was made", "table 't'", reason)), done
    refused = dqshell(node, "restore", "--force", "--yes", "a.db", "library")
    assert (refused.code, refused.first) == (1, Facts("a.db cannot be restored", reason)), refused
    assert refused.stderr == Facts("Nothing was restored", "restore that copy")

    data = Path(node.directory, "node1")
    assert done.stderr == Facts("dqshell archive")
    assert within("archive", str(data), "archive").code == 0
    node.stop(1)
    shutil.rmtree(data)
    shutil.copytree("archive", "copy")
    assert within("--yes", "recover", "copy", "--keep", node.addresses[0]).code == 0
    shutil.move("copy", data)
    node.start(1)
    assert fetch(node, "library", "SELECT a FROM t") == [("kept",)]


def test_a_backup_of_an_unfinished_restore_says_so(node: Sandbox) -> None:
    as_a_program(node, f"CREATE TABLE {UNFINISHED_TABLE} (file)")
    node.stop(1)
    done = within("backup", "library", "a.db", "--directory", str(Path(node.directory, "node1")))
    assert (done.code, done.first) == (0, Facts("warning", "in the middle of a restore")), done


def test_a_virtual_table_that_is_unknown_here_leaves_a_doubt(node: Sandbox) -> None:
    as_a_program(
        node,
        """CREATE TABLE t (a); PRAGMA writable_schema=ON;
        INSERT INTO sqlite_master VALUES ('table', 'near', 'near', 0, 'CREATE VIRTUAL TABLE near USING extension()')""",
    )
    done = dqshell(node, "backup", "library", "a.db")
    assert (done.code, done.first) == (0, Facts("notice", "cannot tell", "near", "extension")), done


def test_a_table_in_syntax_that_is_unknown_here_is_not_called_damaged(node: Sandbox) -> None:
    novel = "CREATE TABLE t (a CHECK (a <=> 1))"
    make(Path("a.db"), f"CREATE TABLE t (a); PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql = '{novel}'")
    done = dqshell(node, "restore", "a.db", "library")
    assert (done.code, done.stderr) == (1, Facts(sqlite3.sqlite_version, "SQL of the table 't'", "as new as")), done
