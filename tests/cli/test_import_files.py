"""Files as people save them: read as they are meant, or refused with the cause and the option that decides it."""

from __future__ import annotations

import gzip
import io
import json
import os
import threading
import zipfile
from datetime import date, datetime, timedelta
from typing import TYPE_CHECKING, Any

import pytest
from openpyxl import Workbook

from dqshell.driver import Session
from dqshell.errors import InterfaceError
from dqshell.tools.import_export.importing.loading import FileLoader
from dqshell.tools.import_export.importing.plan import FileForm, ImportPlan
from dqshell.tools.import_export.importing.run import Import
from dqshell.tools.import_export.importing.source import ImportSource
from tests.cli.program import within
from tests.cli.test_import import Into
from tests.facts import Facts
from tests.memory import console

if TYPE_CHECKING:
    from pathlib import Path

    from dqshell.sandbox.local import Sandbox

PEOPLE = 'id,name,city\n1,Anna,Genève\n2,"Bob, Jr.",Köln\n'
PLAIN = PEOPLE.replace("Genève", "Genf")
ROWS = "1,'Anna','Genève'\n2,'Bob, Jr.','Köln'\n"


@pytest.fixture
def into(cluster: Sandbox, database: str, tmp_path: Path) -> Into:
    return Into(cluster, database, tmp_path)


def zipped(**members: str) -> bytes:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as archive:
        for name, text in members.items():
            archive.writestr(name, text)
    return file.getvalue()


@pytest.mark.slow
@pytest.mark.sampled(8)
@pytest.mark.parametrize(
    ("data", "name", "options"),
    [
        (PEOPLE.encode("cp1252"), "a.csv", ("--encoding", "cp1252")),
        (PEOPLE.encode("latin-1"), "a.csv", ("--encoding", "Latin-1")),
        (gzip.compress(PEOPLE[:9].encode()) + gzip.compress(PEOPLE[9:].encode()), "a.csv", ()),
        (zipped(inside=PEOPLE), "a.zip", ("-f", "csv")),
        (PEOPLE.replace("\n", "\r\n").encode(), "a.csv", ()),
        (PEOPLE.replace("\n", "\r").encode(), "a.csv", ()),
        (PEOPLE.replace("\n", "\n\n  \n").encode(), "a.csv", ()),
        (("\n\n" + PEOPLE).encode(), "a.csv", ()),
        (PEOPLE.replace("name", " name ").encode(), "a.csv", ()),
        (PEOPLE.replace("\n", ",\n").encode(), "a.csv", ()),
        ('id, name, city\n1, Anna, Genève\n2, "Bob, Jr.", Köln\n'.encode(), "a.csv", ("--delimiter", ", ")),
        ("id\tname\tcity\n1\tAnna\tGenève\n2\tBob, Jr.\tKöln\n".encode(), "a.txt", ()),
        ("id\tname\tcity\n1\tAnna\tGenève\n2\tBob, Jr.\tKöln\n".encode(), "a.tsv", ()),
        ('"id"\t"name"\t"city"\n1\tAnna\t"Genève"\n2\t"Bob, Jr."\tKöln\n'.encode(), "a.tsv", ()),
        ("id:name:city\n1:Anna:Genève\n2:Bob, Jr.:Köln\n".encode(), "a.csv", ("--delimiter", ":")),
        ("id\tname\tcity\n1\tAnna\tGenève\n2\tBob, Jr.\tKöln\n".encode(), "a.csv", ("--delimiter", "\\t")),
        ("id,name,city\n1,'Anna',Genève\n2,'Bob, Jr.',Köln\n".encode(), "a.csv", ("--quote", "'")),
        (b"Our friends\n\n" + PEOPLE.encode(), "a.csv", ("--skip-lines", "2")),
    ],
    ids=lambda value: type(value).__name__,  # bytes of archives have the time in them
)
def test_all_of_these_are_the_same_table(data: bytes, name: str, options: tuple[str, ...], into: Into) -> None:
    done = into.run(data, "-H", *options, name=name)
    assert done.code == 0, done
    assert into.sql("SELECT * FROM t") == ROWS
    assert into.sql("SELECT name FROM pragma_table_info('t')") == "'id'\n'name'\n'city'\n"


@pytest.mark.slow
def test_what_was_found_out_is_said(into: Into) -> None:
    assert into.run("a;b\n1,5;2\n", "-H").stderr == Facts("separated by semicolons", "--delimiter")
    assert into.sql("SELECT * FROM t") == "1.5,2\n"


@pytest.mark.parametrize(
    ("data", "name", "cause", "hint"),
    [
        (b"SQLite format 3\0" + bytes(100), "a.csv", "is an SQLite database", "dqshell restore"),
        (b"PAR1....", "a.csv", "is a Parquet file", "csv"),
        (b"<!DOCTYPE html><table>", "a.csv", "is a web page", "csv"),
        (zipped(a="1", b="2"), "a.csv", "a zip archive with 2 files", "Unpack the archive"),
        (gzip.compress(PLAIN.encode() * 9)[:-9], "a.csv", "cannot be unpacked", ""),
        (b"CREATE TABLE t (a);", "a.sql", "must be run, not imported", "--read FILE"),
        (b"a", "a.csv", "--encoding", "utf-8, utf-16"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_what_cannot_be_told_is_refused_with_its_cause(
    data: bytes, name: str, cause: str, hint: str, into: Into
) -> None:
    done = into.run(data, "-H", *(("--encoding", "klingon") if cause == "--encoding" else ()), name=name)
    assert done.code in (1, 2), done
    assert cause in done.stderr
    assert hint in done.stderr
    assert into.sql("SELECT name FROM sqlite_schema") == ""


@pytest.mark.parametrize(
    "data",
    [
        '[{"a": 1, "b": [1, {"c": 2}]},\n {"a": null, "d": "é"}]',
        '[\n  {\n    "a": 1,\n    "b": [1, {"c": 2}]\n  },\n  {"a": null, "d": "é"}\n]\n',
        '{"a": 1, "b": [1, {"c": 2}]}\n{"a": null, "d": "é"}\n',
        '{\n"a": 1,\n"b": [1, {"c": 2}]}\n\n{"a": null, "d": "é"}',
    ],
)
@pytest.mark.parametrize("name", ["a.json", "a.jsonl", "a"])
def test_json_as_people_have_it(data: str, name: str, into: Into) -> None:
    done = into.run(data, "-H", name=name)
    assert done.code == 0, done
    assert into.sql("SELECT a, b, d FROM t") == "1,'[1,{\"c\":2}]',NULL\nNULL,NULL,'é'\n"


@pytest.mark.slow
def test_long_arrays_take_no_more_memory_and_name_the_line_of_a_mistake(into: Into) -> None:
    item = '{"a": 1, "b": "' + "x" * 100 + '"}'
    data = "[\n" + ",\n".join([item] * 20_000)
    assert into.run(data + "\n]\n", name="a.json").code == 0
    assert into.sql("SELECT count(*), min(length(b)) FROM t") == "20000,100\n"
    done = into.run(data + "\n", name="a.json")
    assert (done.code, done.first) == (2, Facts("error: line 20002: not JSON", "ends inside"))
    done = into.run("[{}] x", name="a.json")
    assert done.first == Facts("line 1: not JSON", "after the array: 'x'")
    assert "nested too deeply" in into.run('[{"a": ' + "[" * 100_000, name="a.json").first


@pytest.mark.slow
def test_values_go_into_typed_columns_as_they_are_meant(into: Into) -> None:
    into.sql("CREATE TABLE t (id INTEGER, price REAL, born DATE, active BOOLEAN, note TEXT NOT NULL, any)")
    done = into.run('id,price,born,active,note,any\n1,,31.12.2024,yes,,\n,"1.234,50",,f,x,y\n3,"2,5",,,z,""\n', "-H")
    assert done.code == 0
    assert into.sql("SELECT * FROM t") == (
        "1,NULL,'31.12.2024',1,'',NULL\nNULL,1234.5,NULL,0,'x','y'\n3,2.5,NULL,NULL,'z',''\n"
    )
    done = into.run("4,1,2024-01-01,perhaps,x,y\n")
    assert "line 1: 'perhaps' in column 'active': BOOLEAN takes true or false" in done.first


def test_the_first_bad_lines_are_shown_with_their_reasons(into: Into) -> None:
    data = "a,b\n" + "".join(f"{number},x{',more' if number % 2 else ''}\n" for number in range(20))
    done = into.run(data, "-H", "--on-error", "skip")
    assert done.code == 1
    assert done.stderr.count("is skipped: expected 2 fields but found 3") == 5
    assert "notice: line 3 is skipped" in done.stderr
    assert done.stderr == Facts("10 rejected", "--reject FILE")


@pytest.mark.slow
@pytest.mark.parametrize("separator", [",", ";", "\t", "|"])
def test_a_header_may_name_only_some_of_the_columns(separator: str, into: Into) -> None:
    into.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, price REAL, note TEXT DEFAULT 'none')")
    done = into.run("Price,Name\n1.5,Anna\n2,price\n".replace(",", separator))
    assert done.stderr == Facts("line 1", "is not imported", "-H")
    assert into.sql("SELECT * FROM t") == "1,'Anna',1.5,'none'\n2,'price',2.0,'none'\n"
    assert "expected 4 fields but found 2" in into.run("Anna,Bert\nBert,x\n").stderr
    titled = into.run("Note\n3,Bert,1,x\n", "--on-error", "skip")  # a title, not the name of the only column
    assert "1 row imported" in titled.stderr


def test_a_table_that_was_created_for_nothing_is_gone_again(into: Into) -> None:
    done = into.run("a,b\n1,2,3\n4,5\n7,8\n", "-H")
    assert done.code == 1
    assert done.stderr == Facts("line 2", "expected 2 fields but found 3", "nothing was imported", "t was dropped")
    assert into.sql("SELECT name FROM sqlite_schema") == ""


@pytest.mark.slow
def test_spreadsheets_are_read(into: Into) -> None:
    book = Workbook()
    sheet = book.active
    assert sheet is not None
    sheet.title = "First"
    for row in (
        ["id", "name", "born", "seen", "price", "ok"],
        [1, "Anna", date(1990, 1, 2), datetime(2024, 5, 6, 7, 8, 9), 12.5, True],
        [],
        [2.0, None, None, None, 3, False],
    ):
        sheet.append(row)
    other = book.create_sheet("Other")
    other.append(["Title"])
    other.append(["a", "b"])
    other.append([1, "x"])
    book.save(into.directory / "b.xlsx")
    data = (into.directory / "b.xlsx").read_bytes()
    done = into.run(data, "-H", name="b.xlsx")
    assert done.code == 0
    assert into.sql("SELECT * FROM t") == ("1,'Anna','1990-01-02','2024-05-06 07:08:09',12.5,1\n2,NULL,NULL,NULL,3,0\n")
    into.sql("DROP TABLE t")
    assert into.run(data, "-H", "--sheet", "2", "--skip-lines", "1", name="b.csv").code == 0
    assert into.sql("SELECT * FROM t") == "1,'x'\n"
    assert "The sheets are: First, Other." in into.run(data, "--sheet", "Third", name="b.xlsx").stderr
    assert "cannot be read" in into.run(b"PK\x03\x04 no", name="b.xlsx").first


@pytest.mark.slow
@pytest.mark.parametrize("format", ["tsv", "jsonl", "json"])
def test_what_export_writes_comes_back_as_it_was(format: str, into: Into) -> None:
    into.sql("CREATE TABLE t (a INTEGER, b TEXT, c REAL, d)")
    into.sql(
        'INSERT INTO t VALUES (1, \'"quoted"\', 0.1, \'"a ""b"" c"\'), (NULL, \'\', NULL, NULL), '
        "(-5, 'a;b', 1e300, ''), "
        "(7, 'line' || char(10) || 'tab' || char(9) || '\\n', 2.0, 'C:\\new')"
    )
    before = into.sql("SELECT * FROM t")
    path = into.directory / f"out.{format}"
    done = into.export("t", "-o", str(path), "-H")
    assert done.code == 0, done
    into.sql("DELETE FROM t")
    done = into.run(path.read_bytes(), *(["-H"] if format == "tsv" else []), name=f"in.{format}")
    assert done.code == 0, done
    assert into.sql("SELECT * FROM t") == before


def test_a_pipe_with_a_name_loses_nothing(into: Into) -> None:
    """Whoever opens it a second time takes away what the first one was to read."""
    pipe = into.directory / "pipe"
    os.mkfifo(pipe)
    writer = threading.Thread(target=pipe.write_text, args=(PEOPLE, "utf-8"))
    writer.start()
    done = within(*into.words("-H", file="pipe"))
    writer.join()
    assert done.code == 0, done
    assert into.sql("SELECT * FROM t") == ROWS


def test_blanks_behind_a_closing_quote_make_no_bad_record(into: Into) -> None:
    assert into.run('id,name\n1,"Anna" \n"2"  ,"Bob"\n', "-H").code == 0
    assert into.sql("SELECT * FROM t") == "1,'Anna'\n2,'Bob'\n"


@pytest.mark.parametrize(
    ("name", "data"),
    [
        ("a.txt", "1,C:\\\\temp\n2,\\N\n3,a\\,b\\\nc\n"),
        ("a.txt", "1\tC:\\\\temp\n2\t\\N\n3\ta,b\\\nc\n"),
        ("a.tsv", "1\tC:\\\\temp\r\n2\t\\N\r\n3\ta,b\\\r\nc\r\n"),
        ("a.csv", '"1","C:\\\\temp"\n"2",\\N\n"3","a,b\\\nc"\n'),
    ],
)
def test_escapes_of_other_databases_are_read(name: str, data: str, into: Into) -> None:
    into.sql("CREATE TABLE t (id INTEGER, body TEXT)")
    assert into.run(data, name=name).code == 0
    assert into.sql("SELECT * FROM t") == "1,'C:\\temp'\n2,NULL\n3,'a,b\nc'\n"


def test_the_mark_behind_the_last_record_is_no_record(into: Into) -> None:
    assert into.run("v\na\n\\.\n", "-H", name="a.tsv").code == 0
    assert into.sql("SELECT * FROM t") == "'a'\n"


@pytest.mark.parametrize(
    "table",
    [
        "+----+\n| id |\n+----+\n|  1 |\n+----+\n",
        " id | v \n----+---\n  1 | a\n",
        "| id | v |\n|:---|---|\n| 1 | a |\n",
    ],
)
def test_a_table_drawn_for_a_terminal_is_refused(table: str, into: Into) -> None:
    done = into.run(table, "-H", name="a.txt")
    assert done.code == 2
    assert "drawn with lines" in done.first


@pytest.mark.parametrize(
    ("name", "data"),
    [
        ("a.tsv", 'id\tp\tq\n1\tC:\\temp\\new\t"say ""hi"", x"\n2\tD:\\Users\t\n'),  # pandas
        ("a.tsv", '"id"\t"p"\t"q"\n1\t"C:\\temp\\new"\t"say \\"hi\\", x"\n2\t"D:\\Users"\t\n'),  # R
        ("a.csv", 'id,p,q\n1,C:\\temp\\new,"say \\"hi\\", x"\n2,D:\\Users,\n'),  # Spark
        ("a.csv", '"id","p","q"\n"1","C:\\\\temp\\\\new","say \\"hi\\", x"\n"2","D:\\\\Users",\n'),
    ],
)
def test_backslashes_mean_what_the_program_meant_that_wrote_the_file(name: str, data: str, into: Into) -> None:
    assert into.run(data, "-H", name=name).code == 0
    assert into.sql("SELECT * FROM t") == "1,'C:\\temp\\new','say \"hi\", x'\n2,'D:\\Users',NULL\n"


@pytest.mark.parametrize(
    ("field", "value"),
    [
        (r'"C:\temp\New\N"', r"'C:\temp\New\N'"),
        (r'"a\\b\,c\'d"', r"'a\b,c''d'"),
        (r"\N", "NULL"),
    ],
)
def test_far_into_a_file_with_escaped_quotes_only_escapes_are_replaced(field: str, value: str, into: Into) -> None:
    filler = f'2,"{"x" * 1000}"\n' * 1100
    assert into.run(f'id,p\n1,"say \\"hi\\" now"\n{filler}3,{field}\n', "-H").code == 0
    assert into.sql("SELECT p FROM t WHERE id <> 2") == f"'say \"hi\" now'\n{value}\n"


@pytest.mark.parametrize(
    ("name", "data", "options"),
    [
        ("a.tsv", "id\tp\n1\tC:\\temp\n2\t\n", [("--quote", '"')]),
        ("a.txt", "id\tp\n1\tred\\tea\n2\t\n", [("--quote", '"')]),
        ("a.csv", "id,p\n1,D:\\Users\n2,\\N\n", [("--null", "\\N")]),
        ("a.csv", "id,p\n1,C:\\temp\n2,\\N\n", [("--null", "\\N")]),
    ],
)
def test_a_file_whose_backslashes_may_be_data_is_refused(
    name: str, data: str, options: list[tuple[str, str]], into: Into
) -> None:
    done = into.run(data, "-H", name=name)
    assert done.code == 2
    for option, value in options:
        assert option in done.stderr
        assert into.run(data, "-H", option, value, name=name).code == 0
    path = data.split("\n")[1][2:]
    assert into.sql("SELECT * FROM t") == f"1,'{path}'\n2,NULL\n"


def test_a_quoted_tsv_file_may_have_a_title(into: Into) -> None:
    data = 'Report\n"id"\t"name"\n"1"\t"Anna"\n'
    assert into.run(data, "-H", name="a.tsv").code == 0
    assert into.sql("SELECT * FROM t") == "1,'Anna'\n"


def test_the_first_sheet_with_values_is_imported(into: Into) -> None:
    book = Workbook()  # with an empty sheet
    sheet = book.create_sheet("data")
    sheet.append(["id"])
    sheet.append([7])
    book.save(into.directory / "a.xlsx")
    assert into.run((into.directory / "a.xlsx").read_bytes(), "-H", name="a.xlsx").code == 0
    assert into.sql("SELECT * FROM t") == "7\n"


def test_numbers_of_rows_need_no_name(into: Into) -> None:
    assert into.run(",name\n0,Anna\n1,Bob\n", "-H").code == 0
    assert into.sql("SELECT * FROM t") == "0,'Anna'\n1,'Bob'\n"


def test_fields_between_blanks_are_not_one_field(into: Into) -> None:
    data = '"id" "name"\n1 "Anna B"\n2 "Carl"\n'  # as R writes tables
    done = into.run(data, "-H", name="a.txt")
    assert (done.code, done.stderr) == (2, Facts("--delimiter space"))
    assert into.run(data, "-H", "--delimiter", "space", name="a.txt").code == 0
    assert into.sql("SELECT * FROM t") == "1,'Anna B'\n2,'Carl'\n"


@pytest.mark.parametrize("columns", ["", "(n TEXT)"])
def test_an_integer_of_json_that_is_too_long_keeps_its_digits(columns: str, into: Into) -> None:
    if columns:
        into.sql(f"CREATE TABLE t {columns}")
    assert into.run('[{"n": 12345678901234567890}]', name="a.json").code == 0
    assert into.sql("SELECT * FROM t") == "'12345678901234567890'\n"


@pytest.mark.slow
def test_records_under_a_key_are_imported(into: Into) -> None:
    answer = '{"count": 2, "data": {"results": [{"id": 1, "name": "Anna"},\n {"id": 2, "name": "Bob"}]}, "next": null}'
    done = into.run(answer, name="a.json")
    assert "the records under the JSON key 'data.results' are imported" in done.stderr
    assert into.sql("SELECT * FROM t") == "1,'Anna'\n2,'Bob'\n"
    assert "2 rows imported" in into.run(answer.replace("\n", ""), name="answer").stderr
    done = into.run('{"a": [{"id": 1}], "b": [{"id": 2}]}', name="a.json")
    assert (done.code, done.first) == (2, "error: the file has records under several JSON keys: 'a', 'b'")
    assert "--sheet a" in done.stderr
    big = 2**53 + 1
    assert into.run(f'{{"a": [{{"id": 1}}], "b": [{{"id": {big}}}]}}', "--sheet", "b", name="a.json").code == 0
    assert into.sql("SELECT max(id) FROM t") == f"{big}\n"
    into.sql("DROP TABLE t")
    assert "has no records" in into.run('{"results": []}', name="a.json").stderr
    assert "a single record" in into.run('{"columns": ["id"], "rows": [[1], [2]]}', name="a.json").stderr
    into.sql("DROP TABLE t; CREATE TABLE t (id INTEGER, tags TEXT)")
    assert into.run('{"id": 1, "tags": [{"a": 1}]}', name="a.json").code == 0
    assert into.sql("SELECT * FROM t") == "1,'[{\"a\":1}]'\n"


def test_a_number_without_end_is_refused_in_plain_words(into: Into) -> None:
    into.sql("CREATE TABLE t (a)")
    for name in ("a.json", "a.jsonl"):
        done = into.run('{"a": 1' + "0" * 10_000 + "}\n{}", name=name)
        assert done.code != 0
        assert done.first == Facts("line 1", "64 bits")


@pytest.mark.parametrize("name", ["a.json", "a.jsonl"])
def test_numbers_inside_objects_and_arrays_keep_their_digits(name: str, into: Into) -> None:
    into.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, real, inner)")
    inner = '{"price":1.10,"é\\n":[0.12345678901234567890,1E400,-0,{"big":123456789012345678901234567890}],"v":"2.50"}'
    records = [f'{{"id": {place}, "real": 1.50, "inner": {inner}}}' for place in (1, 1, 2)]
    data = f"[{','.join(records)}]" if name == "a.json" else "\n".join(records)
    assert into.run(data, "--reject", str(into.directory / "bad"), name=name).code == 1
    assert into.sql("SELECT real, inner FROM t") == f"1.5,'{inner}'\n" * 2
    rejected = json.loads((into.directory / "bad").read_text(), parse_float=str)["record"]
    if name == "a.jsonl":
        rejected = json.loads(rejected, parse_float=str)
    assert rejected["inner"]["price"] == "1.10"


@pytest.mark.slow
def test_infinity_reads_back_however_it_is_written(into: Into) -> None:
    """The first releases exported it as Inf (csv) and inf (tsv), PostgreSQL writes Infinity, and we 1e999."""
    into.sql("CREATE TABLE t (r REAL, s TEXT)")
    for name, mark in (("a.csv", ","), ("a.tsv", "\t")):
        data = f"Inf{mark}Inf\n-inf{mark}x\nInfinity{mark}y\n1e999{mark}z\n"
        assert into.run(data, name=name).code == 0
        assert into.sql("SELECT typeof(r), r = 1e999, s FROM t LIMIT 2") == "'real',1,'Inf'\n'real',0,'x'\n"
        assert into.sql("SELECT sum(r = 1e999), sum(r = -1e999) FROM t") == "3,1\n"
        into.sql("DELETE FROM t")


@pytest.mark.slow
def test_a_spreadsheet_loses_no_row_and_keeps_durations(into: Into) -> None:
    book = Workbook()
    sheet = book.active
    assert sheet is not None
    sheet.append(["n", "took"])
    for number in range(1, 60):
        sheet.append([number, timedelta(hours=number, minutes=3)])
    book.save(into.directory / "b.xlsx")
    assert into.run((into.directory / "b.xlsx").read_bytes(), "-H", name="b.xlsx").code == 0
    assert into.sql("SELECT count(*), sum(n) FROM t") == f"59,{sum(range(60))}\n"
    assert into.sql("SELECT took FROM t WHERE n IN (2, 26, 59)") == "'02:03:00'\n'26:03:00'\n'59:03:00'\n"


def test_a_hidden_sheet_is_not_the_first(into: Into) -> None:
    book = Workbook()
    assert book.active is not None
    book.active.append(["shown"])
    book.active.append(["yes"])
    hidden = book.create_sheet("Lists", 0)
    hidden.sheet_state = "hidden"
    hidden.append(["no"])
    book.save(into.directory / "b.xlsx")
    done = into.run((into.directory / "b.xlsx").read_bytes(), "-H", name="b.xlsx")
    assert "has 2 sheets, and only 'Sheet' is imported" in done.stderr
    assert into.sql("SELECT shown FROM t") == "'yes'\n"


def test_a_delimiter_may_have_blanks_behind_it(into: Into) -> None:
    assert into.run('id\tname\n1\t "Anna"\n', "-H", "--delimiter", "\\t ").code == 0
    assert into.sql("SELECT name FROM t") == "'Anna'\n"


@pytest.mark.slow
def test_what_is_to_be_skipped_counts_the_header_once(into: Into) -> None:
    data = "a,b\n1,x\n2,y\n3\n4,z\n"
    done = into.run(data)
    assert done.stderr == Facts("hint: Correct line 4", "--skip 3", "line 4 instead, use `--skip 4`")
    assert into.run(data, "--skip", "4").code == 0
    assert into.sql("SELECT a FROM t") == "1\n2\n4\n"


def test_an_empty_file_is_called_empty(into: Into) -> None:
    done = into.run("")
    assert (done.code, done.stderr) == (0, Facts("data.csv has no records", "nothing was imported"))


@pytest.mark.slow
def test_a_file_that_shrinks_is_an_error_with_the_count(
    cluster: Sandbox, database: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "rows.csv"
    path.write_text("".join(f"{number},{'x' * 90}\n" for number in range(30_000)))
    with Session(cluster.addresses, database, create=True) as session, ImportSource.open(str(path)) as source:
        session.run("CREATE TABLE t (a INTEGER, b)")
        load = FileLoader.run

        def shrinking(*arguments: Any, **options: Any) -> None:
            os.truncate(path, 1_000_005)
            load(*arguments, **options)

        monkeypatch.setattr(FileLoader, "run", shrinking)
        with pytest.raises(InterfaceError, match="became shorter while it was read") as caught:
            Import(session, console(), ImportPlan(str(path), "t", FileForm("csv"))).run(source)
        [(count, longest)] = session.run("SELECT count(*), min(length(b)) FROM t").fetchall()
    assert caught.value.message == Facts(f"{count:,} rows", "were imported")
    assert 0 < count <= path.read_bytes().count(b"\n")  # the last batch was not complete
    assert longest == 90


def spreadsheet(old: bytes = b"", new: bytes = b"", shown_as: str = "General") -> bytes:
    """A spreadsheet of 50 numbers, the last with this format, in whose sheet `old` is replaced by `new`."""
    book, file = Workbook(), io.BytesIO()
    assert book.active is not None
    for value in ("a", *range(49), 10**10):
        book.active.append([value])
    book.active["A51"].number_format = shown_as
    book.save(file)
    with zipfile.ZipFile(file) as archive:
        parts = {name: archive.read(name) for name in archive.namelist()}
    parts["xl/worksheets/sheet1.xml"] = parts["xl/worksheets/sheet1.xml"].replace(old, new)
    return zipped(**{name: part.decode() for name, part in parts.items()})


@pytest.mark.parametrize(
    ("data", "name", "options", "cause"),
    [
        (spreadsheet(b"</sheetData>", b"<"), "a.xlsx", (), "cannot be read as a spreadsheet"),
        (spreadsheet(b"<v>3</v>", b"<v>x</v>"), "a.xlsx", (), "cannot be read as a spreadsheet"),
        (spreadsheet(b"<v>40</v>", b"<v>x</v>"), "a.xlsx", (), "cannot be read as a spreadsheet"),
        (spreadsheet(shown_as="yyyy-mm-dd"), "a.xlsx", (), "A51 is marked as a date"),
        (zipped(inside=PLAIN).replace(b"Anna", b"Anne"), "a.zip", (), "cannot be unpacked"),
        (PLAIN.encode("utf-16")[:-1], "a.csv", (), "is not valid UTF-16"),
        (PLAIN.encode(), "a.csv", ("--encoding", "utf-16"), "is not valid UTF-16"),
        ("a\n日".encode("shift_jis")[:-1], "a.csv", ("--encoding", "shift_jis"), "SHIFT_JIS: line 2"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_damage_in_a_file_is_not_blamed_on_the_server(
    data: bytes, name: str, options: tuple[str, ...], cause: str, into: Into
) -> None:
    done = into.run(data, "-H", *options, name=name)
    assert done.code in (1, 2), done
    assert cause in done.stderr
    assert "unexpected" not in done.stderr
    assert into.sql("SELECT name FROM sqlite_schema") == ""


def test_parts_of_a_spreadsheet_without_values_bring_no_warning(into: Into) -> None:
    validation = b'<extLst><ext uri="{CCE6A557-97BC-4b89-ADB6-D9C93CAAB3DF}"/></extLst></worksheet>'
    done = into.run(spreadsheet(b"</worksheet>", validation), "-H", name="a.xlsx")
    assert done.code == 0, done
    assert "Warning" not in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(("count", "stdin"), [(2, True), (30_000, True), (30_000, False)])
def test_records_under_a_key_are_found_in_a_pipe_and_in_a_long_line(count: int, stdin: bool, into: Into) -> None:
    answer = json.dumps({"count": count, "results": [{"id": number} for number in range(count)]})
    assert into.run(f"{answer}\n", name="answer", stdin=stdin).code == 0
    assert into.sql("SELECT count(id) FROM t") == f"{count}\n"


def test_an_empty_key_names_a_column_as_an_empty_header_does(into: Into) -> None:
    assert into.run('[{"": 0, "a": 1}]', name="a.json").code == 0
    assert into.sql('SELECT "?", a FROM t') == "0,1\n"


@pytest.mark.slow
@pytest.mark.parametrize("data", ["1;1,5\n2;2,5\n", "1\tDoe, Jane\n2\tRoe, Richard\n", "1|1,000\n2|2,500\n"])
def test_commas_that_may_belong_to_values_are_not_taken_for_separators(data: str, into: Into) -> None:
    into.sql("CREATE TABLE t (a TEXT, b TEXT)")
    done = into.run(data)
    assert (done.code, done.stderr) == (2, Facts("separated by commas or", "--delimiter"))
    assert into.run("1,a;b\n2,c;d\n").code == 0
    assert into.sql("SELECT * FROM t") == "'1','a;b'\n'2','c;d'\n"


@pytest.mark.parametrize("table", ["Date;Text;Sum\n1.1.2024;Bread;-1,20\n", "Text|Sum\nBread|-1\nWages|5\n"])
def test_a_title_may_be_longer_than_its_table(table: str, into: Into) -> None:
    done = into.run(f"Bank\nAccount\nof Anna\nJanuary\n{table}", "-H")
    assert (done.code, done.stderr) == (0, Facts("the table begins in line 5"))
    assert into.sql("SELECT Text FROM t LIMIT 1") == "'Bread'\n"


@pytest.mark.parametrize(("name", "beginning"), [("t.htm", "<TR>"), ("t.markdown", "| id |")])
def test_export_knows_both_endings_of_a_format(name: str, beginning: str, into: Into) -> None:
    into.sql("CREATE TABLE t (id); INSERT INTO t VALUES (1)")
    assert into.export("t", "-o", str(into.directory / name)).code == 0
    assert (into.directory / name).read_text().startswith(beginning)
