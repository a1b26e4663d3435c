"""The rules of updating by import, as docs/guides/data.md lists them, on random tables and files."""

import json
from pathlib import Path
from random import Random

import pytest

from tests.cli.test_value_pairs import tables
from tests.facts import Facts

__all__ = ["tables"]

SEPARATORS = {"commas": ",", "semicolons": ";", "bars": "|", "tabs": "\t"}
NUMBERS = {"8": 8, "-3": -3, "2.50": 2.5, "1e3": 1000.0, "1E-2": 0.01, ".5": 0.5, "9007199254740993": (1 << 53) + 1}
CODES = ["007", "+4930123", "12345678901234567890", "0.12345678901234567891"]

each_separator = pytest.mark.parametrize("separator", SEPARATORS)
each_action = pytest.mark.parametrize("action", ["update", "ignore"])


def load(tables, separator, records, *options):
    """Import these records, of which the first is the header. None is NULL."""
    format, null = ("tsv", r"\N") if separator == "tabs" else ("csv", "")
    lines = [SEPARATORS[separator].join(null if field is None else str(field) for field in one) for one in records]
    Path(f"t.{format}").write_text("\n".join(lines) + "\n")
    done = tables.load(format, "t", "-f", format, "--delimiter", SEPARATORS[separator], *options)
    assert done.code == 0, done
    return done.stderr


def fill(tables, definition, rows):
    values = ", ".join(f"({', '.join('NULL' if value is None else repr(value) for value in row)})" for row in rows)
    tables.sql(f"CREATE TABLE t{definition}; INSERT INTO t VALUES {values}")


def content(tables):
    """The rows, with repr for each value, so that 1 differs from 1.0."""
    rows = json.loads("".join(tables.sql("-f", "json", "SELECT * FROM t ORDER BY rowid")))
    return shown(row.values() for row in rows)


def shown(rows):
    return [list(map(repr, row)) for row in rows]


@each_separator
@pytest.mark.parametrize("kind", ["TEXT", "", "INT"])
def test_a_record_updates_only_the_row_that_has_its_key(tables, separator, kind):
    random = Random(separator + kind)
    keys = [(a, b) for a in ("", "x", "y", None) for b in ("", "x", "y", None)]
    rows = [[*key, "old"] for key in [("", ""), ("x", ""), *random.sample(keys[5:], 6)]]
    fill(tables, f"(a {kind}, b {kind}, note TEXT, UNIQUE (a, b))", rows)
    records = [[*random.choice([key for key in keys if "" not in key]), f"new{number}"] for number in range(40)]
    load(tables, separator, [["a", "b", "note"], *records], "--on-conflict", "update")
    for record in records:
        if same := [row for row in rows if row[:2] == record[:2] and None not in record]:
            same[0][2] = record[2]
        else:
            rows.append(record)
    assert content(tables) == shown(rows)


@pytest.mark.parametrize(
    ("format", "constraint", "text"),
    [
        ("csv", "NOT NULL", "mail,name\n,third\nb,fourth\n"),
        ("csv", "NOT NULL", "mail|name\n|third\nb|fourth\n"),
        ("csv", "", '"mail","name"\n"","third"\n"b","fourth"\n'),
        ("tsv", "", "mail\tname\n\tthird\nb\tfourth\n"),
    ],
    ids=["commas", "bars", "quotes", "tabs"],
)
def test_a_missing_key_that_arrives_as_an_empty_text_overwrites_no_row(tables, format, constraint, text):
    fill(
        tables, f"(id INTEGER PRIMARY KEY, mail TEXT {constraint} UNIQUE, name)", [[1, "", "first"], [2, "b", "second"]]
    )
    Path(f"t.{format}").write_text(text)
    done = tables.load(format, "t", "--on-conflict", "update", "--on-error", "skip")
    assert done.stderr == Facts("line 2", "key (mail) is empty", "overwrite")
    assert content(tables) == shown([[1, "", "first"], [2, "b", "fourth"]])
    Path(f"t.{format}").write_text(text.replace("third", "first"))
    assert tables.update(format).code == 0


def test_a_second_key_finds_the_row_whose_first_one_is_empty(tables):
    fill(tables, "(mail TEXT NOT NULL UNIQUE, phone TEXT NOT NULL UNIQUE, name)", [["", "555", "Ann"]])
    records = [["mail", "phone", "name"], ["", "555", "Anna"], ["", "556", "Bob"]]
    Path("t.csv").write_text("\n".join(map(",".join, records)))
    assert tables.load("csv", "t", "--on-conflict", "update", "--on-error", "skip").stderr == Facts("line 3", "empty")
    assert content(tables) == shown([["", "555", "Anna"]])


def test_an_empty_text_is_a_key_where_it_cannot_be_a_missing_one(tables):
    fill(tables, "(a TEXT NOT NULL, b TEXT NOT NULL, c TEXT UNIQUE, note, PRIMARY KEY (a, b))", [["x", "", "", "old"]])
    load(tables, "commas", [["a", "b", "note"], ["x", "", "by a and b"]], "--on-conflict", "update")
    assert content(tables) == shown([["x", "", "", "by a and b"]])
    load(tables, "commas", [["c", "note"], ['""', "by c"]], "--on-conflict", "update")
    assert content(tables) == shown([["x", "", "", "by c"]])


def test_an_empty_field_of_tsv_is_no_key_in_a_numeric_column(tables):
    fill(tables, "(a INT UNIQUE, note)", [["", "old"]])
    assert load(tables, "tabs", [["a", "note"], ["", "new"]], "--on-conflict", "update") == Facts("1 new", "NULL")
    assert content(tables) == shown([["", "old"], [None, "new"]])


def test_another_notation_of_a_number_is_another_key_without_a_type(tables):
    rows = [[2.5, "old"], [1000, "old"], [7, "old"]]
    fill(tables, "(id PRIMARY KEY, note)", rows)
    records = [["2.50", "new"], ["1e3", "new"], ["007", "new"]]
    assert load(tables, "commas", [["id", "note"], *records], "--on-conflict", "update") == Facts(
        "column 'id'", "texts"
    )
    assert content(tables) == shown(rows + records)


@each_action
@pytest.mark.parametrize("format", ["csv", "tsv", "list", "json", "xlsx"])
def test_an_unedited_export_changes_nothing_and_gets_no_notice(tables, format, action):
    random = Random(format + action)
    values = [*NUMBERS, *NUMBERS.values(), *CODES, "", "word"]
    keys = [(a, b) for a in (1, "", "2", 2.5, "2.50") for b in ("x", "", "007")]
    rows = [[*key, *random.choices([*values, None], k=3)] for key in keys]
    fill(tables, "(a, b TEXT, c, d BLOB, e TEXT, UNIQUE (a, b))", rows)
    before = content(tables)
    tables.export(format)
    done = tables.load(format, "t", "--on-conflict", action, "-q", *(["--delimiter", "|"] if format == "list" else []))
    said = [line for line in done.stderr.splitlines() if "looks different from the other lines" not in line]
    assert (done.code, said, content(tables)) == (0, [], before)


@each_action
@each_separator
def test_rows_with_null_in_their_key_are_added_again_and_a_notice_says_so(tables, separator, action):
    random = Random(separator + action)
    fill(tables, "(article TEXT, size TEXT, amount INT, UNIQUE (article, size))", [["shirt", "M", 0]])
    records = [[f"a{number}", None if number % 3 == 0 else "L", random.randrange(9)] for number in range(9)]
    file = [["article", "size", "amount"], *random.sample(records, len(records))]
    assert load(tables, separator, file, "--on-conflict", action, "-q") == ""
    said = load(tables, separator, file, "--on-conflict", action, "-q", "--batch", "2")
    assert (said, said.count("notice"), len(content(tables))) == (Facts("NULL", "size", "duplicates"), 1, 1 + 9 + 3)
    assert load(tables, separator, [file[0], ["hat", "S", 1]], "--on-conflict", action, "-q") == ""


def test_objects_without_the_id_get_that_notice_too(tables):
    fill(tables, "(id INTEGER PRIMARY KEY, article, size, UNIQUE (article, size))", [[1, "scarf", None]])
    Path("t.json").write_text('[{"article": "scarf", "size": null}]')
    assert tables.update("json").stderr == Facts("NULL", "size", "duplicates")


def test_a_record_that_leaves_its_id_to_the_table_gets_no_notice(tables):
    fill(tables, "(id INTEGER PRIMARY KEY, mail UNIQUE)", [[1, None]])
    assert load(tables, "commas", [["id", "mail"], [None, None], [7, None]], "--on-conflict", "update", "-q") == ""


@each_separator
@pytest.mark.parametrize("definition", ["(id INTEGER PRIMARY KEY, n)", "(id ANY PRIMARY KEY, n ANY) STRICT"])
def test_a_number_that_replaces_a_number_stays_a_number(tables, separator, definition):
    random = Random(separator + definition)
    fill(tables, definition, [[id, random.choice([7, 0.25, 3.0])] for id in range(20)])
    fields = random.sample([*NUMBERS] * 3, 20)
    options = "--on-conflict", "update", "-q", "--batch", "1"  # each field must be recognised by itself
    assert load(tables, separator, [["id", "n"], *enumerate(fields)], *options) == ""
    assert content(tables) == shown(enumerate(map(NUMBERS.get, fields)))


@pytest.mark.parametrize("field", [*CODES, "8,5"])
def test_a_field_that_no_number_can_hold_stays_a_text_and_a_notice_says_so(tables, field):
    fill(tables, "(id INTEGER PRIMARY KEY, n)", [[1, 7]])
    said = load(tables, "semicolons", [["id", "n"], [1, field]], "--on-conflict", "update", "-q")
    assert (said, content(tables)) == (Facts("texts", "column 'n'"), shown([[1, field]]))


@each_separator
@pytest.mark.parametrize("options", [(), ("--on-conflict", "update"), ("--on-conflict", "ignore")])
def test_one_notice_names_the_columns_in_which_numbers_became_texts_and_its_sql_converts_them(
    tables, separator, options
):
    random = Random(separator + str(options))
    converted = {"8": 8, "-3": -3, "2.5": 2.5, "2.50": "2.50"}  # the last would lose a digit, so it stays a text
    first = [0, 5, 0.5, "5"]
    fill(tables, '(id INTEGER PRIMARY KEY, "my qty", words, texts)', [first])
    fields = random.choices([*converted], k=9)
    rows = [[id, field, random.choice(["a", "1.2.3", "2027-01-04"]), "6"] for id, field in enumerate(fields, 1)]
    said = load(tables, separator, [["id", "my qty", "words", "texts"], *rows], "-q", "--batch", "4", *options)
    notice, repair = said.splitlines()
    assert (notice, content(tables)) == (Facts("texts", "column 'my qty'"), shown([first, *rows]))
    tables.sql(repair)
    assert content(tables) == shown([first, *([id, converted[field], *rest] for id, field, *rest in rows)])


def test_the_sql_of_that_notice_leaves_codes_alone(tables):
    rows = [[0, 7], *map(list, enumerate(CODES, 1))]
    fill(tables, "(id INTEGER PRIMARY KEY, n)", rows)
    tables.sql(load(tables, "commas", [["id", "n"], [10, 0], [11, 0.5]], "-q").splitlines()[-1])
    assert content(tables) == shown([*rows, [10, 0], [11, 0.5]])


def test_a_number_that_replaces_null_gets_the_notice_and_so_does_one_at_the_prompt(tables):
    fill(tables, "(id INTEGER PRIMARY KEY, n)", [[1, 7], [2, None]])
    assert load(tables, "commas", [["id", "n"], [2, 8]], "--on-conflict", "update") == Facts("texts", "column 'n'")
    Path("t.csv").write_text("id,n\n3,9\n")
    assert tables.dqshell("sql", ".import -H t.csv t").stderr == Facts("texts", "column 'n'")


@pytest.mark.parametrize("price", ["1,5", "-1.234,50", "1 234,50", "1,234.50"])
def test_a_notice_names_a_new_column_that_commas_make_text(tables, price):
    said = load(tables, "semicolons", [["name", "price"], ["Doe, Jane", price], ["Roe, Jo", "2,25"]])
    assert (said, said.count("is TEXT"), "--null" in said) == (Facts("'price' is TEXT", price, "1234.5"), 1, False)
    tables.sql("DROP TABLE t")
    assert load(tables, "semicolons", [["name", "price"], ["Doe, Jane", "1234.5"]]) == Facts("price REAL")


def test_the_summary_does_not_call_an_unchanged_record_updated(tables):
    fill(tables, "(id INTEGER PRIMARY KEY, n INT)", [[1, 7], [2, 7]])
    said = load(tables, "commas", [["id", "n"], [1, 7], [2, 8]], "--on-conflict", "update")
    assert said == Facts("0 new", "2 updated or unchanged")
