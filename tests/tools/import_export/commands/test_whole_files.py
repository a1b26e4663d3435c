"""Imports and restores lose no row, and a refusal names a way that works."""

import os
import sqlite3
import subprocess
from contextlib import closing
from functools import partial
from shutil import which

import openpyxl
import pytest

from dqshell.driver import Session
from dqshell.tools.backups import restore
from dqshell.tools.backups.sqlite_file import SqliteFile
from dqshell.wire import messages
from tests.cli.program import command, surroundings, within
from tests.driver.simulated import Fault
from tests.facts import Facts

pytestmark = pytest.mark.slow


@pytest.fixture
def run(cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return partial(within, "-s", ",".join(cluster.addresses))


def skip_without_attributes(tmp_path) -> None:
    try:
        os.setxattr(tmp_path, "user.test", b"1")
    except AttributeError, OSError:
        pytest.skip("this file system has no extended attributes")


@pytest.mark.parametrize("ending", ["csv", "tsv", "xlsx", "csv.gz"])
def test_an_export_without_a_header_loses_no_row_in_a_new_table(ending, run, database, tmp_path) -> None:
    skip_without_attributes(tmp_path)
    run(database, "CREATE TABLE books (id, title); INSERT INTO books VALUES (1, 'Solaris'), (2, 'Eden'), (3, 'Fiasco')")
    file = f"books.{ending}"
    assert run("export", database, "books", "-o", file).stderr == Facts("without a header", "-H")
    done = run("import", database, file, "--table", "again")
    assert (done.code, done.stderr) == (2, Facts("line 1", "--columns", "-H")), done
    assert run("import", database, file, "--table", "again", "--columns", "id,title").code == 0
    assert run("import", database, file, "--table", "named", "-H").code == 0
    assert run(database, f".import --columns id,title {file} dotted").code == 0
    assert run(database, f".import -H {file} dotted_named").code == 0
    counts = [run(database, f"SELECT count(*) FROM {t}").stdout for t in ("again", "named", "dotted", "dotted_named")]
    assert counts == ["3\n", "2\n", "3\n", "2\n"]
    assert "header" not in run("export", database, "books", "-o", file, "-H").stderr


def test_an_exported_row_that_looks_like_names_stays_a_row(run, database, tmp_path) -> None:
    skip_without_attributes(tmp_path)
    run(database, "CREATE TABLE t (key, value); INSERT INTO t VALUES ('key', 'value'), ('a', 1)")
    run("export", database, "t", "-o", "t.csv")
    done = run("import", database, "t.csv", "--table", "new")
    assert (done.code, done.stderr) == (2, Facts("exported without a header", "--columns"))
    assert run("import", database, "t.csv", "--table", "t").code == 0
    assert run(database, "SELECT count(*) FROM t").stdout == "4\n"
    (tmp_path / "t.csv").write_text("name,count\n" + (tmp_path / "t.csv").read_text())
    assert run("import", database, "t.csv", "--table", "new").code == 0
    assert run(database, "SELECT count(name) FROM new").stdout == "2\n"


def test_a_replaced_export_is_private_on_request(run, database) -> None:
    run(database, "CREATE TABLE t (a)")
    open("t.csv", "w").close()
    os.chmod("t.csv", 0o644)
    modes = []
    for more in [], ["--private"], []:
        assert run("export", database, "t", "-o", "t.csv", *more).code == 0
        modes.append(os.stat("t.csv").st_mode & 0o777)
    assert modes == [0o644, 0o600, 0o600]


def test_the_users_own_table_gets_no_column_for_a_key(run, database, tmp_path) -> None:
    run(database, "CREATE TABLE t (id)")
    (tmp_path / "t.jsonl").write_text('{"id": 1}\n{"id": 2, "a c": 3}\n')
    done = run("import", database, "t.jsonl", "--table", "t")
    assert (done.code, done.stderr) == (1, Facts("line 2", "'a c'", "nothing was imported")), done
    assert run(database, "SELECT * FROM t").stdout == ""


def test_blank_columns_left_of_a_table_in_a_sheet_are_not_part_of_it(run, database) -> None:
    book = openpyxl.Workbook()
    for row in [None, None, "id", "title"], [None, None, 1, "Solaris"], [None, None, None, "Eden"]:
        book.active.append(row)
    book.save("t.xlsx")
    assert run("import", database, "t.xlsx", "--table", "t").stderr == Facts("column 3")
    assert run("import", database, "t.xlsx", "--table", "t").code == 0
    assert run("-H", database, "SELECT * FROM t").stdout == "id|title\n" + "1|Solaris\n|Eden\n" * 2
    book.active["B40"] = "late"
    book.save("t.xlsx")
    assert run("import", database, "t.xlsx", "--table", "u", "--columns", "a,b,c").code == 0
    assert run(database, "SELECT a FROM u WHERE a NOT NULL").stdout == "late\n"


def test_the_same_holds_for_a_sheet_that_was_saved_as_csv(run, database, tmp_path) -> None:
    (tmp_path / "t.csv").write_text(",,\n,id,title\n,1,Solaris\n,,Eden\n")
    assert run("import", database, "t.csv", "--table", "t").code == 0
    assert run("import", database, "t.csv", "--table", "t", "-H").code == 0
    assert run("-H", database, "SELECT id + 1 AS n, * FROM t").stdout == "n|id|title\n" + "2|1|Solaris\n||Eden\n" * 2
    done = run("import", database, "-", "--table", "u", stdin=",id,title\n" + ",1,a\n" * 1300 + "late,2,b\n")
    assert (done.code, done.stderr) == (1, Facts("line 1302", "left of the table"))


@pytest.mark.parametrize("schema", ["CREATE TABLE book (w REFERENCES writer)", "CREATE TABLE book (w)"])
def test_a_dump_in_alphabetical_order_is_told_the_line_that_loads_it(schema, run, database) -> None:
    with closing(sqlite3.connect(":memory:")) as source:
        source.executescript(
            f"CREATE TABLE writer (id INTEGER PRIMARY KEY, boss REFERENCES writer); {schema};"
            "INSERT INTO writer VALUES (1, 2), (2, NULL); INSERT INTO book VALUES (1)"
        )
        dump = "\n".join(line for line in source.iterdump() if "foreign_keys" not in line)
    done = run(database, stdin=dump)
    assert (done.code, done.stderr) == (1, Facts("foreign keys", "PRAGMA foreign_keys=OFF;")), done
    assert run(database, stdin=f"PRAGMA foreign_keys=OFF;\n{dump}").code == 0
    assert run(database, "SELECT count(*) FROM book, writer").stdout == "2\n"


def make(path: str, script: str) -> None:
    with closing(sqlite3.connect(path)) as file:
        file.create_function("ours", 1, abs, deterministic=True)
        file.executescript(script)


@pytest.mark.parametrize("dry_run", [["--dry-run"], []])
def test_a_table_that_the_server_cannot_make_is_named(dry_run, run, cluster, database) -> None:
    make(
        "map.db",
        """CREATE TABLE place (name); INSERT INTO place VALUES ('Bern'); PRAGMA writable_schema=ON; INSERT INTO
        sqlite_master VALUES ('table', 'nearby', 'nearby', 0, 'CREATE VIRTUAL TABLE nearby USING extension()');""",
    )
    if dry_run:  # it creates no database on a server that would mix them up
        run(database, "CREATE TABLE gone (a); DROP TABLE gone")
    done = run("restore", *dry_run, "map.db", database)
    assert (done.code, done.stdout, done.stderr) == (1, "", Facts("table 'nearby'", "extension")), done
    assert run(database, ".tables").stdout == ""
    if which("sqlite3"):
        line = done.stderr.splitlines()[-1].replace("dqshell", " ".join(command()))
        subprocess.run(line, shell=True, check=True, env=surroundings(DQSHELL_SERVERS=",".join(cluster.addresses)))
        assert run(database, "SELECT * FROM place").stdout == "Bern\n"


def test_a_dry_run_accepts_what_can_be_restored_and_leaves_nothing(run, database) -> None:
    script = """CREATE TABLE "a b" (id INTEGER PRIMARY KEY AUTOINCREMENT, x UNIQUE, up REFERENCES later);
        CREATE UNIQUE INDEX [i] ON "a b" (x, id); CREATE VIRTUAL TABLE f USING fts5(t); CREATE TABLE later (a);"""
    make("good.db", script)
    assert run(database, "CREATE TABLE later (z); INSERT INTO later VALUES (1)").code == 0
    done = run("restore", "--dry-run", "--force", "good.db", database)
    assert (done.code, done.stderr) == (0, "")
    assert run(database, "SELECT name FROM sqlite_master; SELECT z FROM later").stdout == "later\n1\n"


@pytest.mark.servers(before="1.15")
@pytest.mark.parametrize("size", [10, 17_000_000])
def test_a_restore_does_not_replace_a_database_with_a_longer_name(size, run, database) -> None:
    make("small.db", "CREATE TABLE new (a)")
    assert run(f"{database}2", f"CREATE TABLE t AS SELECT zeroblob({size}) AS a").code == 0
    for force in [], ["--force", "--yes"]:
        done = run("restore", *force, "small.db", database)
        assert (done.code, done.first) == (7, Facts("confuse", f"'{database}2'")), done
    assert run("backup", database, "copy.db").first == Facts("no database")
    assert run(f"{database}2", ".tables").stdout.strip() == "t"


def test_progress_never_passes_the_total(cluster, database, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr("dqshell.system.progress._REPORT_INTERVAL_SECONDS", -1)
    make(f"{tmp_path}/a.db", "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES (1); ANALYZE")
    told: list[str] = []
    with SqliteFile(f"{tmp_path}/a.db", str) as source, Session(cluster.addresses, database, create=True) as session:
        assert restore.plan(session, source, force=False).carry_out(told.append) == 1
    assert [line for line in told if line.startswith("restoring")] == ["restoring t: 1 of 1 rows"]


def test_an_empty_file_without_its_wal_does_not_empty_the_database(on_sim, sim, tmp_path) -> None:
    sim.sqlite.execute("INSERT INTO t VALUES (1)")
    make(file := f"{tmp_path}/copy.db", "PRAGMA journal_mode=WAL")
    done = on_sim("restore", file, "db", "--force", "--yes")
    assert (done.code, done.first, sim.rows) == (1, Facts("is empty", f"{file}-wal"), [1])


def test_a_restore_is_not_committed_if_the_server_lacks_a_row(on_sim, sim, tmp_path) -> None:
    sim.sqlite.execute("INSERT INTO t VALUES (1)")
    make(file := f"{tmp_path}/copy.db", "CREATE TABLE books(a); INSERT INTO books VALUES (1), (2)")
    sim.fail('INTO "books"', Fault(messages.encode(messages.Result(2, 2))))  # it answers as if it had stored them
    done = on_sim("restore", file, "db", "--force", "--yes")
    assert (done.code, done.stderr, sim.rows) == (1, Facts("table 'books' would have 0 rows", "has 2"), [1])
