"""Imports and restores lose no row, and a refusal names a way that works."""

from __future__ import annotations

import json
import os
import sqlite3
import subprocess
from contextlib import closing
from functools import partial
from shutil import which

import pytest

from dqshell.driver import Session
from dqshell.tools.backups import restore
from dqshell.tools.backups.sqlite_file import SqliteFile
from dqshell.tools.import_export.importing.first_record import header_warning
from tests.cli.program import command, surroundings, within
from tests.facts import Facts


@pytest.fixture
def run(cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return partial(within, "-s", ",".join(cluster.addresses))


def skip_without_attributes(tmp_path) -> None:
    try:
        os.setxattr(tmp_path, "user.test", b"1")
    except (AttributeError, OSError):
        pytest.skip("this file system has no extended attributes")


def records(text: str) -> list:
    return list(enumerate([line.split(",") for line in text.split("/ ")], 1))


@pytest.mark.parametrize(
    "text",
    [
        "1,Solaris/ 2,Eden",
        "1,Solaris",
        "Solaris,Lem/ Eden,Lem",
        "Solaris,1961/ Eden,1959",
        "NULL,1.5/ 3,2.5",
        "2024-01-31,rain/ 2024-02-01,sun",
        "Ann,ann@example.invalid/ Bob,bob@example.invalid",
        "Ada,2000/ Bob,1500",
    ],
)
def test_a_first_record_that_looks_like_a_row_is_noticed(text: str) -> None:
    assert "looks like a row" in header_warning(records(text))


@pytest.mark.parametrize(
    "text",
    [
        "id,title/ 1,Solaris",
        "id,title",
        "Nummer,Buch/ 1,Solaris",
        "Name,City/ Ada,London",
        "First Name,Surname/ Ada,King",
        "buch,autorin/ Solaris,Lem",
        "a,b/ x,y",
        "kraj,2019,2020/ PL,1.5,2.5",
        ",wert/ 0,1.5",
        "wann,was/ 2024-01-31,regen",
        "first_one,second_one/ left,right",
        "Q9,Q10/ yes,no",
        "haus_nr,Notiz/ Ost,Alt",
        "Prénom,Ville/ Jean,Paris",
        "Имя,Город/ Иван,Москва",
        "名前,都市/ 太郎,東京",
        "Straße,PLZ/ Weg 2,D-1234",
        "FIRSTNAME,SURNAME/ Ada,King",
        "Province,1/22/20,1/23/20/ Hubei,4,5",
        "kraj,2020-01,2020-02/ PL,1.5,2.5",
    ],
)
def test_names_are_recognized(text: str) -> None:
    assert header_warning(records(text)) == ""


@pytest.mark.parametrize(
    "text",
    [
        "namespace,pod,node/ default,web,worker/ monitoring,graphs,master",
        "Bundesland;Hauptstadt/ Hessen;Wiesbaden/ Sachsen;Dresden",
        "Name,Request Count,50%,95%/ login,100,4,9/ search,50,9,14",
        ",0,1/ 0,0.5,0.7/ 1,0.4,0.6",
    ],
)
def test_any_header_is_imported_without_an_option(text, run, database, tmp_path) -> None:
    (tmp_path / "t.csv").write_text(text.replace("/ ", "\n"))
    assert run("import", database, "t.csv", "--table", "t").code == 0
    assert run(database, "SELECT count(*) FROM t").stdout == "2\n"


def test_a_row_that_names_the_columns_gives_a_warning_whose_advice_works(run, database) -> None:
    load = partial(run, "-q", "import", database, "-", "--table", "t", stdin="1,Solaris\n2,Eden\n")
    done = load()
    assert (done.code, done.stderr) == (0, Facts("warning", "line 1", "Solaris", "--columns", "-H")), done
    run(database, "DROP TABLE t")
    assert load("--columns", "id,title").stderr == ""
    assert run(database, "SELECT count(*) FROM t; DROP TABLE t").stdout == "2\n"
    assert load("-H").stderr == ""


@pytest.mark.parametrize("ending", ["csv", "tsv", "xlsx", "csv.gz"])
def test_an_export_without_a_header_loses_no_row_in_a_new_table(ending, run, database, tmp_path) -> None:
    skip_without_attributes(tmp_path)
    if ending == "xlsx":
        pytest.importorskip("openpyxl")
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


def test_an_export_is_private_on_request(run, database) -> None:
    run(database, "CREATE TABLE t (a)")
    before = os.umask(0o022)
    try:
        modes = []
        for more in [], ["--private"], []:
            assert run("export", database, "t", "-o", "t.csv", *more).code == 0
            modes.append(os.stat("t.csv").st_mode & 0o777)
    finally:
        os.umask(before)
    assert modes == [0o644, 0o600, 0o600]


@pytest.mark.parametrize("how", ["lines", "pipe", "array"])
def test_a_key_that_comes_late_gets_a_column(how, run, database, tmp_path) -> None:
    objects = [{"id": number} for number in range(12_000)]
    objects[1500]["Remark"] = objects[1501]["remark"] = "rare"
    objects[7000]["b"] = objects[-1]["c"] = 1
    text = json.dumps(objects) if how == "array" else "".join(f"{json.dumps(one)}\n" for one in objects)
    (tmp_path / "t.json").write_text(text)
    source = ["-", "-f", "jsonl"] if how == "pipe" else ["t.json"]
    done = run("import", database, *source, "--table", "t", "--batch", "5000", stdin=text)
    assert (done.code, done.stderr) == (0, Facts("Remark was added", "12,000 rows")), done
    found = run(database, "SELECT count(*), sum(id = rowid - 1), count(remark), sum(b * id), sum(c * id) FROM t")
    assert found.stdout == "12000|12000|2|7000|11999\n"


def test_the_users_own_table_gets_no_column_but_the_advice_works(run, database, tmp_path) -> None:
    run(database, "CREATE TABLE t (id)")
    (tmp_path / "t.jsonl").write_text('{"id": 1}\n{"id": 2, "a c": 3}\n')
    done = run("import", database, "t.jsonl", "--table", "t")
    assert (done.code, done.stderr) == (1, Facts("line 2", "--skip 1")), done
    [sql] = [line for line in done.stderr.splitlines() if line.startswith("  ALTER TABLE")]
    assert run(database, sql).code == 0
    assert run("import", database, "t.jsonl", "--table", "t", "--skip", "1").code == 0
    assert run(database, "SELECT * FROM t").stdout == "1|\n2|3\n"


def test_blank_columns_left_of_a_table_in_a_sheet_are_not_part_of_it(run, database) -> None:
    book = pytest.importorskip("openpyxl").Workbook()
    for row in [None, None, "id", "title"], [None, None, 1, "Solaris"], [None, None, None, "Eden"]:
        book.active.append(row)
    book.save("t.xlsx")
    assert run("import", database, "t.xlsx", "--table", "t").stderr == Facts("column C")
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
    done = run("import", database, "-", "--table", "u", stdin=",id,title\n" + ",1,a\n" * 300 + "late,2,b\n")
    assert (done.code, done.stderr) == (1, Facts("line 302", "no name in the header"))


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
