"""Files as people save them: read as they are meant, or refused with the cause and the option that decides it."""

import gzip
import io
import json
import os
import threading
from datetime import date, datetime, timedelta
from math import inf
from pathlib import Path
from typing import Any

import pytest
from openpyxl import Workbook

from dqshell.driver import Session
from dqshell.errors import InterfaceError
from dqshell.tools.import_export.importing.file_import import Import
from dqshell.tools.import_export.importing.file_loader import FileLoader
from dqshell.tools.import_export.importing.import_plan import FileForm, ImportPlan
from dqshell.tools.import_export.importing.import_source import ImportSource
from tests.facts import Facts
from tests.memory import console
from tests.tools.import_export.commands.import_tables import as_xlsx, changed_zip, table, zipped

__all__ = ["table"]

PEOPLE = 'id,name,city\n1,Anna,Genève\n2,"Bob, Jr.",Köln\n'
PLAIN = PEOPLE.replace("Genève", "Genf")
ROWS = [[1, "Anna", "Genève"], [2, "Bob, Jr.", "Köln"]]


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
def test_all_of_these_are_the_same_table(table, data, name, options):
    t = table().load(data, "-H", *options, file=name)
    assert (t, list(t.columns)) == (ROWS, ["id", "name", "city"])


@pytest.mark.slow
def test_what_was_found_out_is_said(table):
    t = table()
    assert (t.run("a;b\n1,5;2\n", "-H").stderr, t) == (Facts("separated by semicolons", "--delimiter"), [[1.5, 2]])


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
def test_what_cannot_be_told_is_refused_with_its_cause(table, data, name, cause, hint):
    t = table()
    done = t.run(data, "-H", *(("--encoding", "klingon") if cause == "--encoding" else ()), file=name)
    assert (done.code in (1, 2), cause in done.stderr, hint in done.stderr) == (True, True, True), done
    assert t.is_database_empty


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
def test_json_as_people_have_it(table, data, name):
    t = table().load(data, "-H", file=name)
    assert t.sql("SELECT a, b, d FROM {t}") == [(1, '[1,{"c":2}]', None), (None, None, "é")]


@pytest.mark.slow
def test_long_arrays_take_no_more_memory_and_name_the_line_of_a_mistake(table):
    item = '{"a": 1, "b": "' + "x" * 100 + '"}'
    data = "[\n" + ",\n".join([item] * 20_000)
    t = table().load(data + "\n]\n", file="a.json")
    assert t.sql("SELECT count(*), min(length(b)) FROM {t}") == [(20_000, 100)]
    done = t.run(data + "\n", file="a.json")
    assert (done.code, done.first) == (2, Facts("error: line 20002: not JSON", "ends inside"))
    assert t.run("[{}] x", file="a.json").first == Facts("line 1: not JSON", "after the array: 'x'")
    assert "nested too deeply" in t.run('[{"a": ' + "[" * 100_000, file="a.json").first


@pytest.mark.slow
def test_values_go_into_typed_columns_as_they_are_meant(table):
    t = table("(id INTEGER, price REAL, born DATE, active BOOLEAN, note TEXT NOT NULL, any)")
    t.load('id,price,born,active,note,any\n1,,31.12.2024,yes,,\n,"1.234,50",,f,x,y\n3,"2,5",,,z,""\n', "-H")
    assert t == [[1, None, "31.12.2024", 1, "", None], [None, 1234.5, None, 0, "x", "y"], [3, 2.5, None, None, "z", ""]]
    done = t.run("4,1,2024-01-01,perhaps,x,y\n")
    assert "line 1: 'perhaps' in column 'active': BOOLEAN takes true or false" in done.first


def test_the_first_bad_lines_are_shown_with_their_reasons(table):
    data = "a,b\n" + "".join(f"{number},x{',more' if number % 2 else ''}\n" for number in range(20))
    done = table().run(data, "-H", "--on-error", "skip")
    assert (done.code, done.stderr) == (1, Facts("notice: line 3 is skipped", "10 rejected", "--reject FILE"))
    assert done.stderr.count("is skipped: expected 2 fields but found 3") == 5


@pytest.mark.slow
@pytest.mark.parametrize("separator", [",", ";", "\t", "|"])
def test_a_header_may_name_only_some_of_the_columns(table, separator):
    t = table("(id INTEGER PRIMARY KEY, name TEXT, price REAL, note TEXT DEFAULT 'none')")
    done = t.run("Price,Name\n1.5,Anna\n2,price\n".replace(",", separator))
    assert done.stderr == Facts("line 1", "is not imported", "-H")
    assert t == [[1, "Anna", 1.5, "none"], [2, "price", 2.0, "none"]]
    assert "expected 4 fields but found 2" in t.run("Anna,Bert\nBert,x\n").stderr
    titled = t.run("Note\n3,Bert,1,x\n", "--on-error", "skip")  # a title, not the name of the only column
    assert "1 row imported" in titled.stderr


def test_a_table_that_was_created_for_nothing_is_gone_again(table):
    done = (t := table()).run("a,b\nn/a,2\n4,5\n", "-H", "--types", "numeric")
    assert done.stderr == Facts("line 2", "not a number", "nothing was imported", "t0 was dropped")
    assert (done.code, t.is_database_empty) == (1, True)


def workbook(**sheets):
    book, file = Workbook(write_only=True), io.BytesIO()
    for title, rows in sheets.items():
        sheet = book.create_sheet(title)
        for row in rows:
            sheet.append(row)
    book.save(file)
    return file.getvalue()


@pytest.mark.slow
def test_spreadsheets_are_read(table):
    anna = [1, "Anna", date(1990, 1, 2), datetime(2024, 5, 6, 7, 8, 9), 12.5, True]
    first = [["id", "name", "born", "seen", "price", "ok"], anna, [], [2.0, None, None, None, 3, False]]
    data = workbook(First=first, Other=[["Title"], ["a", "b"], [1, "x"]])
    t = table().load(data, "-H", file="b.xlsx")
    assert t == [[1, "Anna", "1990-01-02", "2024-05-06 07:08:09", 12.5, 1], [2, None, None, None, 3, 0]]
    assert table().load(data, "-H", "--sheet", "2", "--skip-lines", "1", file="b.csv") == [[1, "x"]]
    assert "The sheets are: First, Other." in t.run(data, "--sheet", "Third", file="b.xlsx").stderr
    assert "cannot be read" in t.run(b"PK\x03\x04 no", file="b.xlsx").first


def test_a_pipe_with_a_name_loses_nothing(table):
    """Whoever opens it a second time takes away what the first one was to read."""
    os.mkfifo(pipe := Path("pipe"))
    writer = threading.Thread(target=pipe.write_text, args=(PEOPLE, "utf-8"))
    writer.start()
    assert table().load(pipe, "-H") == ROWS
    writer.join()


def test_blanks_behind_a_closing_quote_make_no_bad_record(table):
    assert table().load('id,name\n1,"Anna" \n"2"  ,"Bob"\n', "-H") == [[1, "Anna"], [2, "Bob"]]


@pytest.mark.parametrize(
    ("name", "data"),
    [
        ("a.txt", "1,C:\\\\temp\n2,\\N\n3,a\\,b\\\nc\n"),
        ("a.txt", "1\tC:\\\\temp\n2\t\\N\n3\ta,b\\\nc\n"),
        ("a.tsv", "1\tC:\\\\temp\r\n2\t\\N\r\n3\ta,b\\\r\nc\r\n"),
        ("a.csv", '"1","C:\\\\temp"\n"2",\\N\n"3","a,b\\\nc"\n'),
    ],
)
def test_escapes_of_other_databases_are_read(table, name, data):
    assert table("(id INTEGER, body TEXT)").load(data, file=name) == [[1, r"C:\temp"], [2, None], [3, "a,b\nc"]]


def test_the_mark_behind_the_last_record_is_no_record(table):
    assert table().load("v\na\n\\.\n", "-H", file="a.tsv") == [["a"]]


@pytest.mark.parametrize(
    "drawn",
    [
        "+----+\n| id |\n+----+\n|  1 |\n+----+\n",
        " id | v \n----+---\n  1 | a\n",
        "| id | v |\n|:---|---|\n| 1 | a |\n",
    ],
)
def test_a_table_drawn_for_a_terminal_is_refused(table, drawn):
    done = table().run(drawn, "-H", file="a.txt")
    assert (done.code, done.first) == (2, Facts("drawn with lines"))


@pytest.mark.parametrize(
    ("name", "data"),
    [
        ("a.tsv", 'id\tp\tq\n1\tC:\\temp\\new\t"say ""hi"", x"\n2\tD:\\Users\t\n'),  # pandas
        ("a.tsv", '"id"\t"p"\t"q"\n1\t"C:\\temp\\new"\t"say \\"hi\\", x"\n2\t"D:\\Users"\t\n'),  # R
        ("a.csv", 'id,p,q\n1,C:\\temp\\new,"say \\"hi\\", x"\n2,D:\\Users,\n'),  # Spark
        ("a.csv", '"id","p","q"\n"1","C:\\\\temp\\\\new","say \\"hi\\", x"\n"2","D:\\\\Users",\n'),
    ],
)
def test_backslashes_mean_what_the_program_meant_that_wrote_the_file(table, name, data):
    assert table().load(data, "-H", file=name) == [[1, r"C:\temp\new", 'say "hi", x'], [2, r"D:\Users", None]]


@pytest.mark.parametrize(
    ("field", "value"), [(r'"C:\temp\New\N"', r"C:\temp\New\N"), (r'"a\\b\,c\'d"', r"a\b,c'd"), (r"\N", None)]
)
def test_far_into_a_file_with_escaped_quotes_only_escapes_are_replaced(table, field, value):
    filler = f'2,"{"x" * 1000}"\n' * 1100
    t = table().load(f'id,p\n1,"say \\"hi\\" now"\n{filler}3,{field}\n', "-H")
    assert t.sql("SELECT p FROM {t} WHERE id <> 2") == [('say "hi" now',), (value,)]


@pytest.mark.parametrize(
    ("name", "text", "option"),
    [
        ("a.tsv", "id\tp\n1\tC:\\temp\n2\t\n", ("--quote", '"')),
        ("a.txt", "id\tp\n1\tred\\tea\n2\t\n", ("--quote", '"')),
        ("a.csv", "id,p\n1,D:\\Users\n2,\\N\n", ("--null", "\\N")),
        ("a.csv", "id,p\n1,C:\\temp\n2,\\N\n", ("--null", "\\N")),
    ],
)
def test_a_file_whose_backslashes_may_be_data_is_refused(table, name, text, option):
    t, path = table(), text.split("\n")[1][2:]
    assert option[0] in [named[0] for named in t.refusal(text, "-H", file=name)]
    assert t.load(text, "-H", *option, file=name) == [[1, path], [2, None]]


def test_a_quoted_tsv_file_may_have_a_title(table):
    assert table().load('Report\n"id"\t"name"\n"1"\t"Anna"\n', "-H", file="a.tsv") == [[1, "Anna"]]


def test_the_first_sheet_with_values_is_imported(table):
    assert table().load(workbook(Sheet=[], data=[["id"], [7]]), "-H", file="a.xlsx") == [[7]]


def test_numbers_of_rows_need_no_name(table):
    assert table().load(",name\n0,Anna\n1,Bob\n", "-H") == [[0, "Anna"], [1, "Bob"]]


@pytest.mark.parametrize("columns", ["", "(n TEXT)"])
def test_an_integer_of_json_that_is_too_long_keeps_its_digits(table, columns):
    assert table(columns).load('[{"n": 12345678901234567890}]', file="a.json") == [["12345678901234567890"]]


@pytest.mark.slow
def test_records_under_a_key_are_imported(table):
    answer = '{"count": 2, "data": {"results": [{"id": 1, "name": "Anna"},\n {"id": 2, "name": "Bob"}]}, "next": null}'
    t = table()
    assert "the records under the JSON key 'data.results' are imported" in t.run(answer, file="a.json").stderr
    assert t == [[1, "Anna"], [2, "Bob"]]
    assert "2 rows imported" in t.run(answer.replace("\n", ""), file="answer").stderr
    done = t.run('{"a": [{"id": 1}], "b": [{"id": 2}]}', file="a.json")
    assert (done.code, done.first) == (2, "error: the file has records under several JSON keys: 'a', 'b'")
    assert "--sheet a" in done.stderr
    big = 2**53 + 1
    t.load(f'{{"a": [{{"id": 1}}], "b": [{{"id": {big}}}]}}', "--sheet", "b", file="a.json")
    assert t.sql("SELECT max(id) FROM {t}") == [(big,)]
    assert "has no records" in table().run('{"results": []}', file="a.json").stderr
    assert "a single record" in table().run('{"columns": ["id"], "rows": [[1], [2]]}', file="a.json").stderr
    assert table("(id INTEGER, tags TEXT)").load('{"id": 1, "tags": [{"a": 1}]}', file="a.json") == [[1, '[{"a":1}]']]


def test_a_record_under_a_key_has_its_own_line(table):
    text = '{ "before" : [1,\n"items", {"a": null}] ,\n "n":1, "items" :\n [ {"id": 1},\n {"id": "x"} ] }'
    assert table("(id INT)").rejected(text, file="a.json") == [5]


def test_a_number_without_end_is_refused_in_plain_words(table):
    for name in ("a.json", "a.jsonl"):
        done = table("(a)").run('{"a": 1' + "0" * 10_000 + "}\n{}", file=name)
        assert (done.code != 0, done.first) == (True, Facts("line 1", "64 bits"))


@pytest.mark.parametrize("name", ["a.json", "a.jsonl"])
def test_numbers_inside_objects_and_arrays_keep_their_digits(table, name):
    t = table("(id INTEGER PRIMARY KEY, real, inner)")
    inner = '{"price":1.10,"é\\n":[0.12345678901234567890,1E400,-0,{"big":123456789012345678901234567890}],"v":"2.50"}'
    records = [f'{{"id": {place}, "real": 1.50, "inner": {inner}}}' for place in (1, 1, 2)]
    data = f"[{','.join(records)}]" if name == "a.json" else "\n".join(records)
    assert t.run(data, "--reject", "bad", file=name).code == 1
    assert t == [[1, 1.5, inner], [2, 1.5, inner]]
    rejected = json.loads(Path("bad").read_text(), parse_float=str)["record"]
    if name == "a.jsonl":
        rejected = json.loads(rejected, parse_float=str)
    assert rejected["inner"]["price"] == "1.10"


@pytest.mark.slow
def test_infinity_reads_back_however_it_is_written(table):
    """The first releases exported it as Inf (csv) and inf (tsv), PostgreSQL writes Infinity, and we 1e999."""
    for name, mark in (("a.csv", ","), ("a.tsv", "\t")):
        t = table("(r REAL, s TEXT)").load(f"Inf{mark}Inf\n-inf{mark}x\nInfinity{mark}y\n1e999{mark}z\n", file=name)
        assert t == [[inf, "Inf"], [-inf, "x"], [inf, "y"], [inf, "z"]]


@pytest.mark.slow
def test_a_spreadsheet_loses_no_row_and_keeps_durations(table):
    data = as_xlsx([["n", "took"], *([number, timedelta(hours=number, minutes=3)] for number in range(1, 60))])
    assert table().load(data, "-H", file="b.xlsx") == [[number, f"{number:02}:03:00"] for number in range(1, 60)]


def test_a_delimiter_may_have_blanks_behind_it(table):
    assert table().load('id\tname\n1\t "Anna"\n', "-H", "--delimiter", "\\t ") == [[1, "Anna"]]


@pytest.mark.slow
def test_what_is_to_be_skipped_counts_the_header_once(table):
    data, t = "a,b\n1,x\n2,y\nn/a,w\n4,z\n", table()
    assert t.run(data, "--types", "a=numeric").stderr == Facts(
        "hint: Correct line 4", "--skip 3", "line 4 instead, use `--skip 4`"
    )
    assert t.load(data, "--skip", "4") == [[1, "x"], [2, "y"], [4, "z"]]


def test_an_empty_file_is_called_empty(table):
    done = table("(a)").run("", "-H")
    assert (done.code, done.stderr) == (0, Facts("t.csv has no records", "nothing was imported"))
    assert table("(a)").load("").load("a\n", "-H") == []


@pytest.mark.slow
def test_a_file_that_shrinks_is_an_error_with_the_count(cluster, database, tmp_path, monkeypatch):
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
    return changed_zip(file.getvalue(), {old: new})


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
def test_damage_in_a_file_is_not_blamed_on_the_server(table, data, name, options, cause):
    done = (t := table()).run(data, "-H", *options, file=name)
    assert (done.code in (1, 2), cause in done.stderr, "unexpected" in done.stderr) == (True, True, False), done
    assert t.is_database_empty


def test_parts_of_a_spreadsheet_without_values_bring_no_warning(table):
    validation = b'<extLst><ext uri="{CCE6A557-97BC-4b89-ADB6-D9C93CAAB3DF}"/></extLst></worksheet>'
    done = table().run(spreadsheet(b"</worksheet>", validation), "-H", file="a.xlsx")
    assert (done.code, "Warning" in done.stderr) == (0, False), done


@pytest.mark.slow
@pytest.mark.parametrize(("count", "file"), [(2, "-"), (30_000, "-"), (30_000, "answer")])
def test_records_under_a_key_are_found_in_a_pipe_and_in_a_long_line(table, count, file):
    answer = json.dumps({"count": count, "results": [{"id": number} for number in range(count)]})
    assert table().load(f"{answer}\n", file=file).sql("SELECT count(id) FROM {t}") == [(count,)]


def test_an_empty_key_names_a_column_as_an_empty_header_does(table):
    t = table().load('[{"": 0, "a": 1}]', file="a.json")
    assert (t, list(t.columns)) == ([[0, 1]], ["?", "a"])


@pytest.mark.slow
@pytest.mark.parametrize("data", ["1;1,5\n2;2,5\n", "1\tDoe, Jane\n2\tRoe, Richard\n", "1|1,000\n2|2,500\n"])
def test_commas_that_may_belong_to_values_are_not_taken_for_separators(table, data):
    done = (t := table("(a TEXT, b TEXT)")).run(data)
    assert (done.code, done.stderr) == (2, Facts("separated by commas or", "--delimiter"))
    assert t.load("1,a;b\n2,c;d\n") == [["1", "a;b"], ["2", "c;d"]]


@pytest.mark.parametrize(
    "data",
    [
        'id name price\n1 "green tea" 1.5\n22 milk 10.5\n',
        ' id  name         price\n  1  "green tea"    1.5\n 22  milk          10.5\n',
        '"id" "name" "price"\n1 "green tea" 1.5\n22 "milk" 10.5\n',  # as R writes tables
    ],
)
def test_a_table_with_blanks_between_its_fields_does_not_become_one_column(table, data):
    t = table()
    assert t.refusal(data, "-H") == [["--delimiter", "  "], ["--delimiter", "tab"]]
    assert t.load(data, "-H", "--delimiter", "  ") == [[1, "green tea", 1.5], [22, "milk", 10.5]]


@pytest.mark.parametrize("data", ["name   city\nanna   Rome\n", "city      people\nNew York  800\nRome      280\n"])
def test_nor_does_a_table_that_is_padded_with_blanks(table, data):
    assert table().refusal(data, "-H") == [["--delimiter", "  "], ["--delimiter", "tab"]]


def test_the_advice_for_one_value_in_each_line_does_not_take_escapes_for_data(table):
    data, t = "note\na  b\\nc  d\ne  f\n", table()
    assert t.refusal(data, "-H", file="-")[1] == ["--delimiter", "tab"]
    assert ["-f", "tsv"] in t.refusal(data, "-H", "--delimiter", "tab", file="-")
    assert t.load(data, "-H", "-f", "tsv", file="-") == [["a  b\nc  d"], ["e  f"]]


def test_blanks_in_quotes_separate_nothing(table):
    data = 'line\n"Jan  8 up"\n"Jan  9 ""eth0""\nis  down\nfor  good"\n'
    assert table().load(data, "-H") == [["Jan  8 up"], ['Jan  9 "eth0"\nis  down\nfor  good']]


def test_an_existing_table_shows_that_a_line_is_one_value(table):
    t = table('(id INTEGER PRIMARY KEY, "product name" TEXT)')
    assert t.load("product name\nPixel 8\nPixel 9\n", "-H") == [[1, "Pixel 8"], [2, "Pixel 9"]]


@pytest.mark.parametrize(
    ("lines", "options"),
    [
        (["full name", "Ada Lovelace", "Grace Hopper"], ()),
        (["created at", "2026-01-01 12:00", "2026-01-02 13:30"], ()),
        (["address", "12 Broadway", "7 Strand"], ()),
        (["street address", "12 Broadway", "7, Strand"], ("--delimiter", "tab")),
    ],
)
def test_values_with_blanks_stay_in_one_column(table, lines, options):
    assert table().load("\n".join(lines), "-H", *options) == [[line] for line in lines[1:]]


@pytest.mark.parametrize("lines", ["Date;Text;Sum\n1.1.2024;Bread;-1,20\n", "Text|Sum\nBread|-1\nWages|5\n"])
def test_a_title_may_be_longer_than_its_table(table, lines):
    done = (t := table()).run(f"Bank\nAccount\nof Anna\nJanuary\n{lines}", "-H")
    assert (done.code, done.stderr) == (0, Facts("the table begins in line 5"))
    assert t.sql("SELECT Text FROM {t} LIMIT 1") == [("Bread",)]


@pytest.mark.parametrize(("name", "beginning"), [("t.htm", "<TR>"), ("t.markdown", "| id |")])
def test_export_knows_both_endings_of_a_format(table, name, beginning):
    assert table("(id)", [[1]]).export(name).read_text().startswith(beginning)
