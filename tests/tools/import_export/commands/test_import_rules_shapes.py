"""Short rows, records of a wrong shape, empty files, and files that must not become one column."""

import pytest

from tests.facts import Facts
from tests.tools.import_export.commands.import_tables import (
    AWKWARD,
    FILLER,
    as_copy,
    as_csv,
    as_jsonl,
    as_xlsx,
    chance,
    named_options,
    table,
)

__all__ = ["chance", "table"]

TEXTS = "(a TEXT, b TEXT)"


@pytest.mark.parametrize("separator", ",;\t")
@pytest.mark.parametrize("file", ["t.csv", "-"])
def test_short_rows_get_nulls_in_a_new_table(table, separator, file):
    rows = [["4.10", "Warty", 2.5], ["5", "Hoary"], ["6.06", "Dapper", 3, "2011-06-01"], [None, "Sid"], ["7"]]
    t = table()
    done = t.run(as_csv([["version", "name", "years", "end"], *rows], separator), "-q", file=file)
    assert (done.code, done.stderr) == (0, Facts("4 rows have too few fields", "NULL"))
    assert list(t.columns.values()) == ["TEXT", "TEXT", "NUMERIC", "TEXT"]
    assert t == [[*row, None, None, None][:4] for row in rows]


def test_an_import_with_short_rows_is_repeated_and_not_resumed(table):
    text, t = "n,note\n1,x\nn/a,y\n3\n", table()
    done = t.run(text, "--types", "n=numeric")
    assert (done.code, done.stderr, t) == (1, Facts("line 3", "drop the table"), [[1, "x"]])
    assert "--skip" not in done.stderr
    t.sql("DROP TABLE {t}")
    assert t.load(text, *named_options(done)[0]) == [["1", "x"], ["n/a", "y"], ["3", None]]


def test_a_column_that_only_short_rows_fill_is_numeric(table):
    assert table().load("a,n,note\nx,1\ny,2\n") == [["x", 1, None], ["y", 2, None]]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("id,name\n1,Ann\n2,Bob\nEnd\n", "not a number"),
        ("name,id,note\nAnn,1,x\nBob,2,y\nTotal,n/a\n", "not a number"),
        ("name,id\nAnn,1\nBob,2\n(2 rows)\n", "footer"),
        ("name,id\nAnn,1\nBob,2\nSource: the census\n", "footer"),
        ("name,id\nAnn,1\nBob,2\n2 rows in set (0.00 sec)\n", "footer"),
        ("name,id\nAnn,1\nBob,2\n2 rows\n", "footer"),
        ("name,id\nAnn,1\nBob,2\nCy;3\n", "footer"),
        ("name,id\nAnn,1\nBob,2\n=====\n", "footer"),
        ("name,id\nAnn,1\nBob,2\n# the end\n", "comment"),
        ("name,id\nAnn,1\nBob,2\nCy", "cut off"),
        ("name\tid\nAnn\t1\n\\N\t2\nCy", "cut off"),
    ],
)
def test_a_short_record_that_is_no_row_stays_bad(table, text, reason):
    t = table()
    done = t.run(text, "-H")
    assert (done.code, done.stderr, t.columns) == (1, Facts("line 4", reason, "nothing was imported"), {})
    assert t.rejected(text, "-H") == [4]
    assert t.sql("SELECT id FROM {t}") == [(1,), (2,)]


def test_a_single_field_is_a_row_unless_a_blank_line_sets_it_apart(table):
    assert table().load("name,id\nAnn,1\nBob\n") == [["Ann", 1], ["Bob", None]]
    assert table().rejected("name,id\nAnn,1\nBob,2\n\nAll figures are estimates\n") == [5]


@pytest.mark.parametrize("before", [0, 1500])
def test_a_last_column_without_a_name_gets_one(table, before):
    rows = [["Ann", 1, None]] * before + [["Bob", 2, "late"], ["Cy", 3, None]]
    t = table().load(as_csv([["name", "id", None, None], *([*row, None] for row in rows)]))
    assert (t, list(t.columns)) == (rows, ["name", "id", "?"])


def test_a_last_column_of_a_sheet_gets_a_name_too(table):
    rows = [["Ann", 1, "x"], ["Bob", 2, "y"]]
    assert table().load(as_xlsx([["name", "id"], *rows]), file="t.xlsx") == rows


@pytest.mark.parametrize("bad", ["1,2,3\n", "1\n", '1,"a"b\n', '1,"open\n'])
@pytest.mark.parametrize("values", [["plain"], AWKWARD], ids=["plain", "quoted"])
def test_a_wrong_shape_stops_a_file_before_its_first_row(table, chance, bad, values):
    rows = [[chance.choice(values), text + chance.choice(values)] for _, text in FILLER]
    text, t = as_csv(rows), table(TEXTS)
    done = t.run(text + bad, "--batch", "50")
    line = f"line {text.count('\n') + 1}"
    assert (done.code, done.stderr, t) == (1, Facts(line, "nothing was imported"), [])
    [skipping] = named_options(done)
    assert (t.run(text + bad, *skipping).code, t) == (1, rows)


@pytest.mark.parametrize(
    ("file", "text"),
    [
        ("t.csv", "a,b\n1,2\n3,4\n5,6,7\n"),
        ("t.tsv", as_copy([["a", "b"], [1, None], [3, 4], [5, 6, 7]])),
        ("t.jsonl", as_jsonl([["a", "b"], [1, 2], [3, 4], [5, 6]]) + '{"a": 7, "b'),
    ],
)
def test_only_a_pipe_for_an_existing_table_streams(table, file, text):
    for name, definition in (file, ""), ("-", ""), (file, TEXTS):
        t = table(definition)
        done = t.run(text, file=name)
        assert (done.code, done.stderr) == (1, Facts("line 4", "nothing was imported"))
        assert t == [] if definition else t.columns == {}
    assert (t.run(text, file="-").code, t.sql("SELECT a FROM {t} LIMIT 2")) == (1, [("1",), ("3",)])


def test_a_record_that_is_skipped_may_have_any_shape(table):
    assert table(TEXTS).load("1,2\n3,4,5\n6,7\n", "--skip", "2") == [["6", "7"]]


@pytest.mark.parametrize(
    ("file", "data"),
    [("t.csv", ""), ("-", ""), ("t.tsv", "\n\n"), ("t.json", "[]"), ("t.jsonl", ""), ("t.xlsx", as_xlsx([]))],
    ids=["csv", "pipe", "blank", "json", "jsonl", "xlsx"],
)
def test_an_empty_file_creates_no_table(table, file, data):
    for options in [], ["--columns", "a,b"]:
        t = table()
        done = t.run(data, *options, file=file)
        assert (done.code, done.stderr, t.columns) == (2, Facts("no records", "not created"), {})
    assert table(TEXTS).load(data, file=file) == []


def test_a_header_alone_creates_its_table(table):
    assert list(table().load("id,name\n").columns) == ["id", "name"]


@pytest.mark.parametrize("separator", ": ")
@pytest.mark.parametrize("file", ["t.txt", "t.tsv", "-"])
def test_colons_or_blanks_in_each_line_do_not_silently_give_one_column(table, separator, file):
    header, *rows = [["name", "state", "shell"], ["marta", "active", "/bin/sh"], ["omar", "locked", "/bin/bash"]]
    text = as_csv([header, *rows], separator)
    split, whole = table().refusal(text, "-H", file=file)
    assert table().load(text, "-H", *split, file=file) == rows
    assert table().load(text, "-H", *whole, file=file) == [[separator.join(row)] for row in rows]


@pytest.mark.parametrize(
    "lines",
    [["time", "12:30:00", "13:00:05"], ["full name", "Ada Lovelace", "Alan Turing"], ["key:value", "a:x", "b:y"]],
)
def test_other_single_columns_need_no_option(table, lines):
    assert table().load("\n".join(lines), "-H") == [[line] for line in lines[1:]]
