"""Rules 17 to 19 of docs/reference/import.md: records whose rows exist. test_import_conflicts.py has the details."""

import pytest

from tests.facts import Facts
from tests.tools.import_export.commands.import_tables import as_lines, chance, save, table

__all__ = ["chance", "table"]

UPDATE = "-H", "--on-conflict", "update"
NUMBERS = {"8": 8, "-3": -3, "2.50": 2.5, "1e3": 1000.0, "1E-2": 0.01, ".5": 0.5, "9007199254740993": (1 << 53) + 1}
CODES = ["007", "+4930123", "12345678901234567890", "0.12345678901234567891"]

each_format = pytest.mark.parametrize("format", ["csv", "tsv", "jsonl"])


def rejected(t, records, format, *options):
    """The positions of the bad ones among these records, of which the first is the header."""
    data = save(records, format).read_bytes()
    return [line - (format != "jsonl") for line in t.rejected(data, *options, file=f"t.{format}")]


@each_format
@pytest.mark.parametrize("kind", ["TEXT", "", "INT"])
def test_17_a_record_updates_only_the_row_that_has_its_key(table, chance, format, kind):
    parts = {"TEXT": ["x", "y", "7"], "": ["x", "y", 7], "INT": [5, 6, 7]}[kind]
    keys = [(a, b) for a in ["", None, *parts] for b in ["", None, *parts]]
    rows = [[*key, "old"] for key in dict.fromkeys([("", ""), ("x", ""), (parts[2],) * 2, *chance.sample(keys, 9)])]
    t = table(f"(a {kind}, b {kind}, note TEXT, UNIQUE (a, b))", rows)
    records = [[*chance.choices(parts, k=2), f"new{number}"] for number in range(30)]
    t.load(save([["a", "b", "note"], *records], format), *UPDATE)
    for record in records:
        if same := [row for row in rows if row[:2] == record[:2]]:
            same[0][2] = record[2]
        else:
            rows.append(record)
    assert t == rows


@each_format
def test_17_a_record_may_not_match_two_rows_or_change_what_others_refer_to(table, format):
    t = table("(id INTEGER PRIMARY KEY, mail TEXT UNIQUE, n INT)", [[1, "a", 0], [2, "b", 0], [3, "c", 0]])
    child = table(f"(mail REFERENCES {t.name} (mail) ON UPDATE CASCADE)", [["c"]])
    records = [["id", "mail", "n"], [1, "b", 1], [9, "a", 2], [3, "z", 3], [2, "y", 4]]
    assert rejected(t, records, format, *UPDATE) == [1, 2, 3]
    assert (t, child) == ([[1, "a", 0], [2, "y", 4], [3, "c", 0]], [["c"]])


def test_17_a_number_finds_its_key_in_any_notation(table):
    t = table("(id PRIMARY KEY, note)", [[2.5, "old"], [7, "old"]])
    assert t.load("id,note\n2.50,new\n007,new\n", *UPDATE) == [[2.5, "new"], [7, "old"], ["007", "new"]]


@each_format
@pytest.mark.parametrize("action", ["update", "ignore"])
def test_18_a_record_with_null_in_its_key_is_bad(table, chance, format, action):
    records = chance.sample([[f"a{number}", "L" if number % 3 else None, number] for number in range(9)], 9)
    t = table("(article TEXT, size TEXT, amount INT, UNIQUE (article, size))")
    for batch in "100", "2":  # the second run adds nothing
        options = "-H", "--on-conflict", action, "--batch", batch
        bad = rejected(t, [["article", "size", "amount"], *records], format, *options)
        assert bad == [place for place, record in enumerate(records, 1) if None in record]
        assert t == [record for record in records if None not in record]


@each_format
def test_18_an_empty_integer_primary_key_inserts_a_row(table, format):
    t = table("(id INTEGER PRIMARY KEY, mail TEXT UNIQUE, n INT)", [[1, None, 0]])
    records = [["id", "mail", "n"], [None, None, 1], [7, None, 2], [None, "a", 3]]
    assert t.load(save(records, format), *UPDATE) == [[1, None, 0], [2, None, 1], [7, None, 2], [8, "a", 3]]


def test_18_a_key_that_is_left_out_or_empty_among_numbers_is_null(table):
    t = table("(id INTEGER PRIMARY KEY, article, size, UNIQUE (article, size))", [[1, "scarf", None]])
    assert t.rejected('[{"article": "scarf", "size": null}]', *UPDATE, file="t.json") == [1]
    t = table("(a INT UNIQUE, note)", [["", "old"]])
    assert (t.rejected("a\tnote\n\tnew\n", *UPDATE, file="t.tsv"), t) == ([2], [["", "old"]])


@pytest.mark.parametrize(
    ("file", "constraint", "text"),
    [
        ("t.csv", "NOT NULL", "mail,name\n,third\nb,fourth\n"),
        ("t.csv", "NOT NULL", "mail|name\n|third\nb|fourth\n"),
        ("t.csv", "", '"mail","name"\n"","third"\n"b","fourth"\n'),
        ("t.tsv", "", "mail\tname\n\tthird\nb\tfourth\n"),
    ],
    ids=["commas", "bars", "quotes", "tabs"],
)
def test_18_a_missing_key_that_arrives_as_an_empty_text_overwrites_no_row(table, file, constraint, text):
    t = table(f"(id INTEGER PRIMARY KEY, mail TEXT {constraint} UNIQUE, name)", [[1, "", "first"], [2, "b", "second"]])
    done = t.run(text, *UPDATE, "--on-error", "skip", file=file)
    assert done.stderr == Facts("line 2", "key (mail) is empty", "overwrite")
    assert t.load(text.replace("third", "first"), *UPDATE, file=file) == [[1, "", "first"], [2, "b", "fourth"]]


def test_18_a_second_key_finds_the_row_whose_first_one_is_empty(table):
    t = table("(mail TEXT NOT NULL UNIQUE, phone TEXT NOT NULL UNIQUE, name)", [["", "555", "Ann"]])
    assert (t.rejected("mail,phone,name\n,555,Anna\n,556,Bob\n", *UPDATE), t) == ([3], [["", "555", "Anna"]])


def test_18_an_empty_text_is_a_key_where_it_cannot_be_a_missing_one(table):
    t = table("(a TEXT NOT NULL, b TEXT NOT NULL, c TEXT UNIQUE, note, PRIMARY KEY (a, b))", [["x", "", "", "old"]])
    assert t.load("a,b,note\nx,,by a and b\n", *UPDATE) == [["x", "", "", "by a and b"]]
    assert t.load('c,note\n"",by c\n', *UPDATE) == [["x", "", "", "by c"]]


@pytest.mark.parametrize("format", ["csv", "tsv", "json", "xlsx"])
@pytest.mark.parametrize("action", ["update", "ignore"])
def test_19_an_unedited_export_changes_nothing(table, chance, format, action):
    values = [*NUMBERS, *NUMBERS.values(), *CODES, "", "word", "1,5", "=1+1", "'=1+1", None]
    keys = [(a, b) for a in (1, "", "2", 2.5, "2.50") for b in ("x", "", "007")]
    rows = [[*key, *chance.choices(values, k=3)] for key in keys]
    t = table("(a, b TEXT, c, d BLOB, e TEXT, UNIQUE (a, b))", rows)
    before = t.sql("SELECT * FROM {t}")
    done = t.run(t.export(f"t.{format}", "-H"), "-H", "-q", "--on-conflict", action)
    assert (done.code, done.stderr, t) == (0, "", before)


@pytest.mark.parametrize("format", ["csv", "tsv", "jsonl"])
def test_19_only_the_edited_fields_change(table, chance, format):
    values = [7, 2.5, "7", "2.50", "007", "1,5", "1,234", "n/a", "", "=1+1", "'=1+1", b"A", r"\x41", "a\tb", None]
    rows = [[id, *(chance.sample(values, 4)), f"old{id}"] for id in range(20)]
    t = table("(id INTEGER PRIMARY KEY, a, b TEXT, c NUMERIC, d BLOB, note TEXT)", rows)
    expected = list(map(list, t.sql("SELECT * FROM {t}")))
    file = t.export(f"t.{format}", "-H")
    text = file.read_bytes().decode()
    for id in chance.sample(range(10, 20), 3):
        text = text.replace(f"old{id}", "edited")
        expected[id][-1] = "edited"
    assert t.load(text, *UPDATE, file=file.name) == expected


@pytest.mark.parametrize("kind", ["NUMERIC", ""])
def test_19_a_text_with_a_comma_does_not_change_the_numbers_beside_it(table, kind):
    t = table(f"(id INTEGER PRIMARY KEY, n {kind}, note)", [[1, 2.125, "old"], [2, "1,5", "old"]])
    assert t.load('id,n,note\n1,2.125,old\n2,"1,5",new\n', *UPDATE) == [[1, 2.125, "old"], [2, "1,5", "new"]]


@pytest.mark.parametrize("separator", ",;\t")
@pytest.mark.parametrize(
    "definition", ["(id INTEGER PRIMARY KEY, n, b TEXT)", "(id ANY PRIMARY KEY, n ANY, b ANY) STRICT"]
)
def test_19_a_number_or_a_blob_that_is_replaced_keeps_its_type(table, chance, separator, definition):
    t = table(definition, [[id, chance.choice([7, 0.25, 3.0]), b"A"] for id in range(10)])
    fields = chance.sample([*NUMBERS, *CODES], 10)
    records = [["id", "n", "b"], *([id, field, r"\x42"] for id, field in enumerate(fields))]
    t.load(as_lines(records, separator), *UPDATE, "--batch", chance.choice(["1", "100"]))
    assert t == [[id, NUMBERS.get(field, field), b"B"] for id, field in enumerate(fields)]


def test_the_summary_does_not_call_an_unchanged_record_updated(table):
    t = table("(id INTEGER PRIMARY KEY, n INT)", [[1, 7], [2, 7]])
    assert t.run("id,n\n1,7\n2,8\n", *UPDATE).stderr == Facts("0 new", "2 updated or unchanged")
