"""Rules 7 to 16 of docs/reference/import.md: the types of new columns, and what the fields become."""

import csv
import io
import json
import os
import re
from decimal import Decimal
from pathlib import Path

import pytest
from openpyxl import Workbook

from tests.facts import Facts
from tests.tools.import_export.commands.import_tables import (
    AWKWARD,
    FILLER,
    as_copy,
    as_csv,
    as_lines,
    as_xlsx,
    chance,
    changed_zip,
    named_options,
    save,
    table,
)

__all__ = ["chance", "table"]

CODES = ["007", "+4930123", "12E3", "12345678901234567890", "0.12345678901234567891", "9" * 5000]
NO_NUMBERS = ["n/a", "12 kg", "1_000", "0x10", "٣", "1.2.3", "nan", "-"]
NUMERIC_TYPES = ["INT", "BIGINT", "REAL", "FLOAT", "DOUBLE PRECISION", "DECIMAL(9,2)", "NUMERIC"]

file_or_pipe = pytest.mark.parametrize("file", ["t.csv", "-"])


def amounts(chance, count=12):
    """Prices with two digits behind the point. One ends with a zero, and one has thousands."""
    cents = [12050, 123456789, *(chance.randrange(-(10**size), 10**size) or 1 for size in range(1, count - 1))]
    return [Decimal(amount).scaleb(-2) for amount in chance.sample(cents, count)]


def with_comma(text):
    return text.translate(str.maketrans(",.", ".,"))


def columns(*values):
    """The rows for these columns, below a header."""
    return [[f"c{place}" for place in range(len(values))], *zip(*values, strict=True)]


@file_or_pipe
def test_7_a_column_of_numbers_is_numeric(table, chance, file):
    integers = [0, -(1 << 63), (1 << 63) - 1, *(chance.randrange(-(10**size), 10**size) for size in range(9))]
    floats = [chance.uniform(-1, 1) * 10.0 ** chance.randint(-30, 30) for _ in integers]
    mixed = [7, 0.5, *chance.choices([3, -12, 2.25, 0.125, None], k=10)]
    prices = amounts(chance)
    t = table().load(as_csv(columns(integers, floats, mixed, prices), chance.choice(",;\t")), file=file)
    assert list(t.columns.values()) == ["INTEGER", "REAL", "NUMERIC", "REAL"]
    assert t == zip(integers, floats, mixed, map(float, prices), strict=True)


@file_or_pipe
@pytest.mark.parametrize("count", [5, 2500])
def test_7_one_code_or_word_makes_a_column_text(table, chance, file, count):
    values = []
    for obstacle in [*CODES, *NO_NUMBERS, "9223372036854775808", " 1"][:: 1 if count == 5 else 4]:
        numbers = chance.choice([["17", "120", "9223372036854775807"], ["1.5", "2.25"]])
        values.append(chance.choices(numbers, k=count))
        values[-1].insert(count - chance.randrange(5), obstacle)
    header, *rows = columns(*values)
    assert table().load(as_csv([header, *rows]), file=file) == rows


@pytest.mark.parametrize("definition", ["", "(c0 TEXT, c1 REAL)"])
@file_or_pipe
def test_8_a_column_has_either_notation(table, chance, definition, file):
    for pattern in "{:.2f}", "{:,.2f}":
        for notation in str, with_comma:
            prices = amounts(chance)
            rows = columns(["tea"] * len(prices), [notation(pattern.format(price)) for price in prices])
            t = table(definition).load(as_csv(rows, chance.choice(",;\t")), "-H", file=file)
            assert t == [["tea", float(price)] for price in prices]


def test_8_beside_decimal_commas_a_point_or_a_blank_may_separate_thousands(table):
    text, t = "a;b;c\n1,5;1.500;1 500\n2,25;7;7\n", table()
    assert t.load(text, *t.refusal(text)[1]) == [[1.5, 1500, 1500], [2.25, 7, 7]]


@pytest.mark.parametrize("definition", ["", "(c0 TEXT, c1 NUMERIC)"])
def test_8_a_column_that_fits_both_notations_is_refused(table, chance, definition):
    numbers = [1234, *(chance.randrange(100, 99_999) * 10 + 1 for _ in range(9))]
    text = as_csv(columns(["tea"] * 10, [f"{number:,}" for number in numbers]), chance.choice(",;\t"))
    point, comma = table(definition).refusal(text, "-H", file=chance.choice(["t.csv", "-"]))
    assert table(definition).load(text, "-H", *point) == [["tea", number] for number in numbers]
    assert table(definition).load(text, "-H", *comma) == [["tea", number / 1000] for number in numbers]


@file_or_pipe
def test_8_fractions_that_may_be_versions_are_refused(table, chance, file):
    versions = chance.sample(["1.9", "1.10", "2.1", "3.25"], 4)
    text = as_csv(columns(["007"] * 4, versions))
    numeric, as_text = table().refusal(text, file=file)
    assert table().load(text, *numeric, file=file) == [["007", float(version)] for version in versions]
    assert table().load(text, *as_text, file=file) == [["007", version] for version in versions]


@pytest.mark.parametrize(
    "fields", [["45.06", "5.4", "1263.50"], ["9.5", "12.50"], ["5.4", "5.50", "7.05"], ["1.9", "1.11"], ["0.5", "1e3"]]
)
def test_8_other_fractions_need_no_option(table, fields):
    assert table().load(as_csv(columns(fields))) == [[float(field)] for field in fields]


def test_8_a_version_is_found_beside_another_major_one_but_not_among_prices(table):
    assert table().refusal("python\n2.7\n3.10\n")
    assert table().load("price\n1.9\n1.10\n") == [[1.9], [1.1]]


@file_or_pipe
def test_7_an_identifier_or_a_list_keeps_its_notation(table, file):
    kept = {
        "python_version": ["3.11", "3.10"],
        "Release": ["24.04", "24.10"],
        "openPorts": ["22", "80,443,993"],
        "ports": ["22", "80,443"],
        "allowed CPUs": ["4", "2,3"],
        "os.ver": ["2.0", "7"],
        "anything": ["4711", "12e4"],
        "build number": ["7.10", "8.25"],
    }
    numbers = {
        "port": ["22", "443"],
        "reports": ["22", "80,443,993"],
        "conversion": ["3.11", "3.10"],
        "release_price": ["9.99", "120.50"],
        "population": ["4711", "1e+05"],
        "code_coverage": ["9.50", "85.25"],
        "mass": ["2e30", "4e31"],
    }
    t = table()
    done = t.run(as_csv([[*kept, *numbers], *zip(*kept.values(), *numbers.values(), strict=True)]), file=file)
    stored = [[22, 443], [22, 80443993], [3.11, 3.1], [9.99, 120.5], [4711, 100000], [9.5, 85.25], [2e30, 4e31]]
    assert (done.code, t) == (0, zip(*kept.values(), *stored, strict=True))
    assert done.stderr == Facts("stored as texts", "--types python_version=numeric")
    summary = done.stderr.splitlines()[-1]
    assert summary == Facts("2 rows", "notation")
    assert re.findall(r"'(.+?)'", summary) == list(numbers)[1:]


@pytest.mark.parametrize("file", ["t.csv", "t.tsv"])
def test_7_the_texts_of_an_export_stay_texts(table, file):
    rows = [["1.29", "4711", 1.5, 7, b"A"], ["1.30", "4712", 2.0, "7", None]]
    exported = table("(kube TEXT, number TEXT, load REAL, mixed, key BLOB)", rows).export(file, "-H")
    t = table().load(exported)
    assert (t, list(t.columns.values())) == (rows, ["TEXT", "TEXT", "REAL", "", "BLOB"])


def test_7_a_piped_export_keeps_the_notation_of_its_texts(table):
    rows = [["alder", "1.29", 1.5], ["birch", "1.30", 2.25]]
    t = table("(name TEXT, kube TEXT, load REAL)", rows)
    assert table().load(t.dqshell("export", t.name, "-H").bytes, file="-") == rows
    assert table().load('"name","kube"\n"alder","1.30"\n') == [["alder", 1.3]]


def test_an_export_of_release_2_0_0_goes_back_in(table):
    """That release quotes no number and no blob, and does not note the types."""

    def exported(text):
        file = Path("old.csv")
        file.write_text(text, newline="")
        os.setxattr(file, "user.dqshell.exact", b"%d %d" % (file.stat().st_size, file.stat().st_mtime_ns))
        return file

    file = exported('a,b,c,d,e\r\n7,1.30,n/a,\\x41,"\'=1"\r\n2.5,1.29,3,,""\r\n')
    rows = [[7, "1.30", "n/a", b"A", "=1"], [2.5, "1.29", 3, None, ""]]
    assert table("(a, b TEXT, c INT, d BLOB, e TEXT)").load(file, "-H") == rows
    assert table().load(exported("a,b\r\n7,1.30\r\n2.5,1.29\r\n")) == [row[:2] for row in rows]
    assert table("(rules TEXT)").refusal(exported("rules\r\n\\x41\r\n"), "-H")


@pytest.mark.parametrize("format", ["json", "jsonl", "xlsx"])
def test_9_values_that_have_a_type_keep_it(table, chance, format):
    values = [1, -7, 2.5, 1e-9, "7", "2.50", "007", "1,5", "word", None]
    header, *rows = columns(["a"] * 10, chance.sample(values, 10), chance.sample(values, 10))
    t = table().load(save([header, *rows], format), "-H")
    assert (t, t.columns) == (rows, dict.fromkeys(header, ""))


@pytest.mark.parametrize("file", ["t.json", "-"])
def test_9_every_key_gets_a_column(table, chance, file):
    records = [{"id": number} for number in range(1500)]
    records[chance.randrange(999)]["early"] = records[chance.randrange(1001, 1500)]["late"] = "x"
    t = table().load("\n".join(map(json.dumps, records)), file=file)
    assert t == [[record.get(key) for key in ("id", "early", "late")] for record in records]


def test_types_decides_for_all_columns_or_for_single_ones(table):
    text = 'price;zip;n\n1,234;01067;007\n"2.000,5";80331;1.50\n'
    assert table().load(text, "--types", "text") == [["1,234", "01067", "007"], ["2.000,5", "80331", "1.50"]]
    t = table().load(text, "--types", "decimal-point,price=decimal-comma", "--types", "ZIP=text")
    assert t == [[1.234, "01067", 7], [2000.5, "80331", 1.5]]
    for wrong in "nope=text", "n=money", "n", "n=money,zip=text":
        table().refusal(text, "--types", wrong)


@pytest.mark.parametrize("kind", ["TEXT", "VARCHAR(9)", "CLOB"])
def test_10_a_text_column_keeps_each_field_but_for_the_mark_of_a_formula(table, chance, kind):
    fields = [*AWKWARD, *CODES, "120.50", "1.234,50", "1e3", "true", "NULL", "=1+1", "'Heroes'", "'-3", "'"]
    rows = [[field, field] for field in chance.sample(fields, len(fields))]
    text, definition = as_csv([*rows, ["'=1+1", "''@home"]]), f"(a {kind}, b {kind})"
    assert table(definition).load(text) == [*rows, ["=1+1", "'@home"]]
    assert table(definition).load(text, file="-") == [*rows, ["=1+1", "'@home"]]
    assert table().load(f"a,b\r\n{text}", file="-") == [*rows, ["=1+1", "'@home"]]


@pytest.mark.parametrize("format", ["csv", "tsv"])
def test_10_a_piped_export_marks_only_what_looks_marked(table, format):
    rows = [["@daily"], ["'@daily"], ["'Heroes'"]]
    piped = (t := table("(a TEXT)", rows)).dqshell("export", t.name, "-f", format).stdout
    assert piped.replace('"', "").split() == ["@daily", "''@daily", "'Heroes'"]
    assert table("(a TEXT)").load(piped, "-f", format, file="-") == rows


@pytest.mark.parametrize("format", ["csv", "tsv", "jsonl", "xlsx"])
def test_11_a_text_or_a_rounded_integer_is_bad_where_the_type_names_a_number(table, chance, format):
    for kind in chance.sample(NUMERIC_TYPES, 3):
        is_real = kind[0] in "RF" or kind.startswith("DOUBLE")
        bad = [*NO_NUMBERS, "12345678901234567891", *["9007199254740993"] * is_real]
        fields = chance.sample([*bad, "7", "-12", "007", "2.5", "1e3"], len(bad) + 5)
        t = table(f"(c0 TEXT, c1 {kind})")
        data = save(columns(["a"] * len(fields), fields), format).read_bytes()
        lines = t.rejected(data, "-H", file=f"t.{format}")
        assert [fields[line - 1 - (format != "jsonl")] for line in lines] == [one for one in fields if one in bad]
        assert t.sql("SELECT c1 FROM {t}") == [(float(one),) for one in fields if one not in bad]


def test_11_other_types_and_a_column_that_has_the_text_take_it(table):
    rows = [["550e8400-e29b", '{"a": 1}', "31.12.2024", "n/a"]]
    assert table("(a UUID, b JSON, c DATE, d INT)", rows).load(as_csv(rows)) == rows * 2


def test_8_a_point_before_three_digits_is_not_guessed_at(table):
    assert table("(id INT, v REAL)").refusal('1,1.125\n2,2.375\n3,"1,5"\n')
    text, t = "name;n\na;1.234\nb;12.500\nc;999\n", table()
    assert t.load(text, "-H", *t.refusal(text, "-H")[1]) == [["a", 1234], ["b", 12500], ["c", 999]]
    assert table("(name TEXT, n REAL)").refusal(text, "-H")
    t, text = table("(name TEXT, n INTEGER)"), text.replace(";", ",")
    assert (t.run(text, "-H").code, t) == (1, [])
    assert t.load(text, "-H", "--types", "n=decimal-comma") == [["a", 1234], ["b", 12500], ["c", 999]]


@pytest.mark.parametrize(("delimiter", "whole"), [(";", "2.300"), ("\t", "830"), (",", "830")])
def test_8_round_thousands_do_not_become_fractions(table, delimiter, whole):
    text, t = as_csv(columns("ab", ["12.500", whole]), delimiter), table()
    assert t.load(text, "-H", *t.refusal(text, "-H")[1]) == [["a", 12500], ["b", int(whole.replace(".", ""))]]


def test_8_fractions_of_three_digits_need_no_option(table):
    assert table().load("v,w\n12.500,1.125\n2.300,7\n", "-H") == [[12.5, 1.125], [2.3, 7]]
    assert table().load("v,w\n12.500,0.5\n830,1.25\n", "-H") == [[12.5, 0.5], [830, 1.25]]


@pytest.mark.parametrize("last", ["10,12", "3,4"])
def test_8_lists_beside_decimal_points_do_not_become_fractions(table, last):
    rows = [["1,2", 4.5], ["7", 3.25], [last, 1.5]]
    text = as_csv([["groups", "score"], *rows])
    as_numbers, as_texts = table().refusal(text, "-H")
    assert table().load(text, "-H", *as_texts) == rows
    assert table().load(text, "-H", *as_numbers) == [[1.2, 4.5], [7, 3.25], [float(with_comma(last)), 1.5]]
    assert table().load("price;score\n1,50;4.5\n", "-H") == [[1.5, 4.5]]


def test_8_another_value_may_show_the_notation(table):
    assert table().load("v;w\n1.125;0.5\n3;12.75\n", "-H") == [[1.125, 0.5], [3, 12.75]]
    assert table("(id INT, p REAL)").load('1,"1.234,50"\n2,"2,50"\n3,1.200\n') == [[1, 1234.5], [2, 2.5], [3, 1200.0]]


@pytest.mark.parametrize(("field", "value"), [("n/a", "n/a"), ("1.234,50", 1234.5), ("1,234.50", 1234.5)])
def test_11_the_option_in_the_hint_lets_the_record_in(table, field, value):
    """Of a pipe for an existing table, only the beginning decides the notation."""
    rows = [["x" * 1000, 7]] * 300
    text, t = as_csv([*rows, ["last", field]], ";"), table("(name TEXT, [unit price] NUMERIC)")
    done = t.run(text, file="-")
    assert (done.code, t) == (1, rows)
    resume, _, types = named_options(done)
    assert t.load(text, *resume, *types, file="-") == [*rows, ["last", value]]


@pytest.mark.parametrize("format", ["csv", "tsv", "json", "xlsx"])
def test_11_an_export_with_texts_among_numbers_goes_back_in(table, chance, format):
    rows = [[1, value] for value in chance.sample([*NO_NUMBERS, "1,5", "1,234", "Inf", 7, 2.5, None], 14)]
    t = table("(a INT, b NUMERIC)", rows)
    file = t.export(f"t.{format}", "-H")
    t.sql("DELETE FROM {t}")
    assert t.load(file, "-H") == rows


def test_11_an_export_whose_mark_has_only_its_size_goes_back_in(table):
    """Release 1.1.0 marks its exports in that way."""
    rows = [["n/a", "two\nlines"], [7, ""]]
    file = table("(n INT, note TEXT)", rows).export("t.tsv", "-H")
    os.setxattr(file, "user.dqshell.exact", b"%d" % file.stat().st_size)
    assert table("(n INT, note TEXT)").load(file, "-H") == rows


def test_11_an_export_is_edited_even_if_its_size_stays(table):
    t = table("(id INTEGER PRIMARY KEY, n INT)", [[1, 20]])
    file = t.export("t.csv", "-H")
    file.write_bytes(file.read_bytes().replace(b"20", b"2O"))
    assert (t.run(file, "-H", "--on-conflict", "update").code, t) == (1, [[1, 20]])


@pytest.mark.parametrize("definition", ["(c0, c1)", "(c0 ANY, c1 ANY) STRICT"])
@file_or_pipe
def test_12_a_column_without_a_type_gets_numbers_if_it_holds_some(table, chance, definition, file):
    values = {"8": 8, "-3": -3, "2.50": 2.5, "1E-2": 0.01, "9007199254740993": (1 << 53) + 1}
    fields = chance.sample([*values, *CODES, *NO_NUMBERS], 19)
    t = table(definition, [[1, "one"]]).load(as_csv(columns(fields, fields)), file=file)
    assert t == [[1, "one"], *([values.get(field, field), field] for field in fields)]


@pytest.mark.parametrize("format", ["csv", "tsv"])
def test_12_an_empty_table_gets_numbers_only_from_an_export(table, format):
    rows = [[7, "007"], [2.5, "word"]]
    file = table("(a, b)", rows).export(f"t.{format}", "-H")
    assert table("(a, b)").load(file, "-H") == rows
    file = save([["a", "b"], *rows], format)
    assert table("(a, b)").load(file, "-H") == [["7", "007"], ["2.5", "word"]]
    assert table("(a, b)").load(file, "-H", "--types", "a=numeric") == rows


def test_13_an_empty_field_is_null_or_an_empty_text(table, chance):
    definition = "(id INT, a TEXT, b TEXT NOT NULL, n REAL)"
    rows = [
        [id, chance.choice([None, "", "x"]), chance.choice(["", "y"]), chance.choice([None, 1.5])] for id in range(20)
    ]
    rows.append([20, None, "", None])
    fields = [[id, {None: "", "": '""'}.get(a, a), b, n or chance.choice(["", '""'])] for id, a, b, n in rows]
    assert table(definition).load(as_lines(fields, chance.choice(",;"))) == rows
    fields = [[id, a, b, n or chance.choice(["", None])] for id, a, b, n in rows]
    assert table(definition).load(as_copy(fields), file="t.tsv") == rows
    fields = [["NA" if value is None else value for value in row] for row in rows]
    for file, separator in ("t.csv", ","), ("t.tsv", "\t"):
        assert table(definition).load(as_csv(fields, separator), "--null", "NA", file=file) == rows


@pytest.mark.parametrize(
    ("file", "content", "values"),
    [
        ("a.tsv", "id\tn\n1\t9.5\n2\t\n3\t100.25\n", [9.5, None, 100.25]),
        ("a.tsv", "n\tid\r\n9\t1\r\n\t2\r\n", [9, None]),
        ("a.txt", "id\tn\n1\t9\n2\t\n", [9, None]),
        ("a.csv", "id;n\n1;9\n2;\n", [9, None]),
        ("a.csv", '"id","n"\n"1","9"\n"2",""\n', [9, None]),
        ("a.csv", '"id"|"n"\n1|9\n2|""\n', [9, None]),
        ("a.jsonl", '{"n":9}\n{"id":2}\n', [9, None]),
        # Here, it is an empty text.
        ("a.tsv", "id\tn\n1\tx\n2\t\n", ["x", ""]),
        ("a.tsv", "id\tn\n1\t\n2\t\n", ["", ""]),
        ("a.tsv", "id\tn\n1\t9\n2\t\n3\t\\N\n", ["9", "", None]),
        ("a.csv", 'id,n\n1,9\n2,""\n', ["9", ""]),
    ],
)
def test_13_a_blank_cell_among_numbers_is_null_unless_the_file_has_another_way(table, file, content, values):
    stored = table().load(content, file=file).sql("SELECT n FROM {t}")
    assert [repr(value) for (value,) in stored] == list(map(repr, values))


@pytest.mark.parametrize("file", ["a.tsv", "a.tsv.gz", "a.csv"])
def test_13_an_empty_text_among_digits_survives_our_own_export(table, file):
    rows = [[1, "9"], [2, ""]]
    assert table().load(table("(id, n TEXT)", rows).export(file, "-H")) == rows


@pytest.mark.parametrize("format", ["csv", "tsv", "json"])
def test_14_hex_digits_are_a_blob_where_the_type_says_so(table, chance, format):
    blobs = [b"", *(chance.randbytes(size) for size in (1, 2, 16))]
    fields = [rf"\x{blob.hex()}" for blob in blobs]
    t = table("(c0 BLOB, c1 BINARY(16), c2 BYTEA)").load(save(columns(*[fields] * 3), format), "-H")
    assert t == zip(blobs, blobs, blobs, strict=True)
    assert table("(a INT, b BLOB)").load('"1","\\x41"\n') == [[1, b"A"]]


@pytest.mark.parametrize("format", ["csv", "tsv", "jsonl", "xlsx"])
def test_14_in_another_column_its_values_decide_or_the_file_is_refused(table, format):
    file = save([["id", "rules"], [1, r"\x5b5d"], [2, "plain"]], format)
    definition = "(id INT, rules TEXT)"
    as_blob, as_text = [[1, b"[]"], [2, "plain"]], [[1, r"\x5b5d"], [2, "plain"]]
    assert table(definition, [[0, b"{}"]]).load(file, "-H") == [[0, b"{}"], *as_blob]
    assert table(definition, [[0, "word"]]).load(file, "-H") == [[0, "word"], *as_text]
    assert table(f"{definition} STRICT").load(file, "-H") == as_text
    assert table(definition, [[0, b"A"], [0, r"\x41"]]).refusal(file, "-H")
    blob, text = table(definition, [[0, None]]).refusal(file, "-H")
    assert (table(definition).load(file, "-H", *blob), table(definition).load(file, "-H", *text)) == (as_blob, as_text)


def test_14_a_late_blob_is_refused_in_a_file_and_bad_in_a_pipe(table):
    for quoting in csv.QUOTE_MINIMAL, csv.QUOTE_ALL:
        text, t = as_csv([*FILLER, ["1", r"\x41"]], quoting=quoting), table("(a TEXT, b TEXT)")
        assert t.refusal(text)
    done = t.run(text, file="-")
    assert (done.code, t) == (1, FILLER)
    resume, _, blob, _ = named_options(done)
    assert t.load(text, *resume, *blob, file="-") == [*FILLER, ["1", b"A"]]


def test_14_a_new_column_is_in_doubt_only_if_it_has_nothing_but_hex_digits(table):
    text, t = "name,key\nann,\\x41\nbob,\n", table()
    assert (t.load(text, *t.refusal(text)[0]), t.columns["key"]) == ([["ann", b"A"], ["bob", None]], "BLOB")
    assert table().load("name,escape\nescape,\\x1b\ntab,\\t\n") == [["escape", r"\x1b"], ["tab", r"\t"]]


@pytest.mark.parametrize("file", ["t.json", "t.jsonl"])
def test_15_values_of_json(table, chance, file):
    pairs = [(True, 1), (False, 0), (None, None), (float("nan"), None), (float("inf"), float("inf")), ("NaN", "NaN")]
    pairs += [([1, {"a": None}], '[1,{"a":null}]'), ({}, "{}")]
    chance.shuffle(pairs)
    records = [json.dumps({"id": 1, "v": value}) for value, _ in pairs] + ['{"id": 2}']
    twice = chance.randrange(len(records))
    records.insert(twice, '{"id": 3, "v": 1, "v": 2}')
    text = "[" + ",\n".join(records) + "]" if file == "t.json" else "\n".join(records)
    t = table("(id INT, v DEFAULT 'none')")
    assert t.rejected(text, file=file) == [twice + 1]
    assert t == [*([1, stored] for _, stored in pairs), [2, "none"]]


def test_16_the_first_visible_sheet_is_read_without_its_blank_rows(table, chance):
    book, file = Workbook(), io.BytesIO()
    book.active.sheet_state = "hidden"
    rows = [[number, f"row {number}"] for number in range(10)]
    for sheet, content in (
        (book.active, [[0, "hidden"]]),
        (book.create_sheet(), rows),
        (book.create_sheet("B"), rows[:1]),
    ):
        for row in ["id", "name"], *content:
            sheet.append(row)
            for _ in range(chance.choice([0, 0, 2])):
                sheet.append([])
    book.active = 1
    book.save(file)
    done = (t := table()).run(file.getvalue(), file="t.xlsx")
    assert (done.code, done.stderr, t) == (0, Facts("has 3 sheets, and only 'Sheet1' is imported"), rows)
    assert table().load(file.getvalue(), "--sheet", "B", file="t.xlsx") == rows[:1]


def with_result(result, is_calculated):
    """A workbook of openpyxl, whose formula gets the stored result that another program would have written."""
    changes = dict.fromkeys([b"</f><v />", b"</f><v/>", b"</f><v></v>"], f"</f><v>{result}</v>".encode())
    if is_calculated:
        changes[b'fullCalcOnLoad="1"'] = b""
    return changed_zip(as_xlsx([["id", "double"], [2, "=A2*2"]]), changes)


def test_16_a_formula_gives_its_result_if_it_was_calculated(table):
    for result in 4, 0:
        assert table().load(with_result(result, is_calculated=True), file="t.xlsx") == [[2, result]]
    for result in "", 0:  # as openpyxl and XlsxWriter write it
        table().refusal(with_result(result, is_calculated=False), file="t.xlsx")
