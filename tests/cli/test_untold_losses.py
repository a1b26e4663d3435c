"""An import, an export or a script keeps all data, or else says what it has lost or assumed, even with --quiet."""

import json
import sqlite3
from collections.abc import Callable, Iterable
from contextlib import closing
from functools import partial
from pathlib import Path
from random import Random
from zipfile import ZipFile

import openpyxl
import pytest

from tests.cli.program import Finished, within
from tests.facts import Facts

pytestmark = pytest.mark.slow

type Program = Callable[..., Finished]


@pytest.fixture
def quietly(cluster, database, tmp_path, monkeypatch) -> Program:
    monkeypatch.chdir(tmp_path)
    return lambda command, *words, **more: within("-q", "-s", cluster.addresses[0], command, database, *words, **more)


@pytest.fixture
def sql(quietly) -> Program:
    return partial(quietly, "sql", "-f", "quote")


@pytest.fixture
def load(quietly) -> Program:
    def load(name, data, *options):
        Path(name).write_bytes(data)
        return quietly("import", name, "--table", "t", *options)

    return load


def test_quiet_shows_what_an_import_leaves_out_or_alters(sql, load) -> None:
    assert load("t.csv", b"Ada,London\nGrace,Arlington\n").stderr == Facts("line 1", "header")
    sql("DROP TABLE t; CREATE TABLE t (a INTEGER, b)")
    for name, data, fact in [
        ("t.csv", b"a,b\n1,x\n", "line 1"),
        ("t.csv", b"99999999999999999999,x\n", "rounded"),
        ("t.csv", b"1,x\n2,y\n3,y,z\n4,x\n", "line 3"),
        ("t.csv", b"1,x\n,\n", "only separators"),
        ("t.json", b'{"total": 1, "items": [{"a": 1}]}', "items"),
    ]:
        assert load(name, data, "--on-error", "skip").stderr == Facts(fact)
    assert load("t.jsonl", b'{"c": 1}\n', "--reject", "bad").stderr == Facts("1 rejected")
    assert load("t.csv", b"1;x\n2;y\n").stderr == ""


def test_quiet_shows_what_an_export_or_a_statement_loses(quietly, sql) -> None:
    sql("CREATE TABLE t (a PRIMARY KEY); CREATE TABLE child (a REFERENCES t ON DELETE CASCADE)")
    sql("INSERT INTO t VALUES ('a' || char(0) || 'b'); INSERT INTO child SELECT a FROM t")
    assert quietly("export", "t", "-o", "t.json").stderr == ""
    assert sql(".dump chlid").stderr == Facts("chlid")
    assert sql("PRAGMA foreign_key=OFF").stderr == Facts("no effect")
    assert sql("PRAGMA foreign_keys=ON; DROP TABLE t").stderr == Facts("deleted", "child")


@pytest.mark.parametrize("comment", ["due to errors", "the dump is incomplete\r"])
def test_a_dump_that_its_writer_gave_up_fails(sql, comment) -> None:
    dump = f"BEGIN TRANSACTION;\nCREATE TABLE t(a);\nINSERT INTO t VALUES('\nROLLBACK; -- {comment}\n');\n"
    for options in (), ("--keep-going",):
        done = sql(*options, stdin=f"{dump}ROLLBACK; -- {comment}\n")
        assert (done.code, done.stderr) == (1, Facts("line 6", "incomplete", "COMMIT"))
    trial = sql(stdin=f"{dump}ROLLBACK; -- only a trial\n")
    assert (trial.code, trial.stderr) == (0, "")
    assert sql(stdin=f"{dump}COMMIT;\nSELECT count(*) FROM t;\n").stdout == "1\n"


def test_a_missing_key_gets_the_default_that_sqlite_gives_it(sql, load) -> None:
    table = """CREATE TABLE t (
        id INTEGER PRIMARY KEY DEFAULT 7, a, b DEFAULT 'it''s ?', c DEFAULT word, d TEXT DEFAULT "two words",
        e BOOLEAN DEFAULT true, f BLOB DEFAULT x'00', g REAL DEFAULT -1, h DEFAULT (1 + 2 -- three
        ), i DEFAULT .5, j CHECK (j <> 2), never NOT NULL DEFAULT CURRENT_DATE, token UNIQUE DEFAULT (random()))"""
    query = "SELECT json_array(id, a, b, c, d, e, quote(f), g, h, i, j, length(never), typeof(token)) FROM t"
    chance = Random(1)
    records = [{key: chance.choice([0, 1, None]) for key in chance.sample("abcdefghij", 4)} for _ in range(60)]
    with closing(sqlite3.connect(":memory:")) as referee:
        referee.execute(table)
        for record in records:
            referee.execute(f"INSERT INTO t ({','.join(record)}) VALUES (?,?,?,?)", list(record.values()))
        expected = [text for (text,) in referee.execute(query)]
    sql(table)
    records[30:30] = [{"j": 2}, {"unknown": 1}]
    assert load("t.json", json.dumps(records).encode(), "--on-error", "skip").stderr == Facts("60 rows", "2 rejected")
    assert sql("-f", "list", query).stdout.splitlines() == expected


def with_shared_texts(texts: Iterable[str], cells: Iterable[int]) -> bytes:
    """A workbook as Excel writes it. Each row has one cell, with the number of one of the texts."""
    namespace = 'xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"'
    kind = "application/vnd.openxmlformats-officedocument.spreadsheetml.sharedStrings+xml"
    openpyxl.Workbook().save("empty.xlsx")
    with ZipFile("empty.xlsx") as empty:
        parts = {name: empty.read(name).decode() for name in empty.namelist()}
    rows = "".join(f'<row><c t="s"><v>{number}</v></c></row>' for number in cells)
    parts["xl/worksheets/sheet1.xml"] = f"<worksheet {namespace}><sheetData>{rows}</sheetData></worksheet>"
    parts["xl/sharedStrings.xml"] = f"<sst {namespace}>{''.join(f'<si><t>{text}</t></si>' for text in texts)}</sst>"
    entry = f'<Override PartName="/xl/sharedStrings.xml" ContentType="{kind}"/></Types>'
    parts["[Content_Types].xml"] = parts["[Content_Types].xml"].replace("</Types>", entry)
    with ZipFile("excel.xlsx", "w") as book:
        for name, content in parts.items():
            book.writestr(name, content)
    return Path("excel.xlsx").read_bytes()


def test_the_escapes_in_excels_shared_texts_are_decoded_once(sql, load) -> None:
    texts = {"_x005F_x0041_": "_x0041_", "_x005F_x005F_": "_x005F_", "ax005F_b": "ax005F_b", "_xD83D__xDE00_": "😀"}
    load("t.xlsx", with_shared_texts(texts, range(len(texts))), "--columns", "a")
    assert sql("-f", "list", "SELECT a FROM t").stdout.splitlines() == list(texts.values())


@pytest.mark.parametrize(("length", "cells"), [(5_000_000, 300), (32_767, 40_000)])
def test_a_small_workbook_that_repeats_a_huge_text_is_refused_before_any_row(sql, load, length, cells) -> None:
    sql("CREATE TABLE t (a)")
    done = load("t.xlsx", with_shared_texts(["x" * length], [0] * cells), "--columns", "a")
    assert (done.code, done.stderr) == (2, Facts("more than 1024 MiB of texts", "too much to import"))
    assert sql("SELECT count(*) FROM t").stdout == "0\n"
