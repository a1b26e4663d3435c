"""Rules 1 to 6 of docs/reference/import.md: the form of a file. The referee is the rows that went into it."""

import bz2
import csv
import gzip
import lzma
import tracemalloc
from compression import zstd
from pathlib import Path

import pytest

from tests.facts import Facts
from tests.tools.import_export.commands.import_tables import (
    AWKWARD,
    FILLER,
    WORDS,
    as_copy,
    as_csv,
    as_json,
    as_jsonl,
    as_lines,
    as_xlsx,
    chance,
    people,
    table,
    zipped,
)

__all__ = ["chance", "table"]

NAMES = ["id", "name", "note"]
PEOPLE = "(id INTEGER, name TEXT, note TEXT)"
TEXTS = "(a TEXT, b TEXT)"
ESCAPE_LIKE = [r"CORP\tom", r"a\nb", r"\\nas\backup", r"red\\tea"]  # each backslash could be an escape

each_separator = pytest.mark.parametrize("separator", ",;\t|")


def in_zip(data):
    return zipped(inside=data)


def two_columns(chance, values):
    return [[str(number), value] for number, value in enumerate(chance.sample(values, len(values)))]


@pytest.mark.parametrize(
    ("ending", "write"), [("csv", as_csv), ("tsv", as_lines), ("json", as_json), ("jsonl", as_jsonl)]
)
def test_1_the_name_or_the_content_shows_format_packing_and_encoding(table, chance, ending, write):
    packings = {"": bytes, ".gz": gzip.compress, ".bz2": bz2.compress, ".xz": lzma.compress, ".zip": in_zip}
    packings[".zst"] = zstd.compress
    encodings = chance.sample(["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"], 6)
    for (packed, pack), encoding in zip(packings.items(), encodings, strict=True):
        rows = people(chance)
        file = chance.choice([f"t.{ending}{packed}", "download", "t.txt" if packed == ".zip" else "-"])
        assert table().load(pack(write([NAMES, *rows]).encode(encoding)), file=file) == rows


def test_1_another_encoding_must_be_named(table, chance):
    rows, t = [*people(chance, ["plain"]), [0, "Zoë", "5 €"]], table()
    data = as_csv([NAMES, *rows]).replace("日本", "Köln").encode("cp1252")
    [option] = t.refusal(data, file=chance.choice(["t.csv", "-"]))
    assert t.load(data, *option) == [[id, name.replace("日本", "Köln"), note] for id, name, note in rows]


@each_separator
def test_2_the_separator_is_found_among_values_that_have_the_others(table, chance, separator):
    for quoting in csv.QUOTE_MINIMAL, csv.QUOTE_NONNUMERIC, csv.QUOTE_ALL:
        for above in "", f"sep={separator}\n":
            rows, t = people(chance, AWKWARD), table(chance.choice(["", PEOPLE]))
            text = as_csv([NAMES, *rows], separator, quoting=quoting, lineterminator=chance.choice(["\n", "\r\n"]))
            assert t.load(above + text, file=chance.choice(["t.csv", "t.txt", "-"])) == rows


def test_2_two_separators_that_fit_equally_are_refused(table, chance):
    for one, other in ";|", ",;", "\t|":
        rows = [[f"{chance.randrange(9)}{other}{chance.randrange(9)}", "7"] for _ in range(5)]
        t, text = table(TEXTS), as_lines(rows, one)
        t.refusal(text)
        assert t.load(text, "--delimiter", one) == rows
        assert table(TEXTS).load(f"sep={one}\n{text}") == rows


@pytest.mark.parametrize("before", [[], FILLER], ids=["early", "late"])
def test_3_a_quote_inside_quotes_is_doubled_or_escaped_and_any_other_is_data(table, chance, before):
    rows = before + two_columns(chance, [*AWKWARD, 'a "b", c', r"C:\new"])
    assert table(TEXTS).load(as_csv(rows)) == rows
    assert table(TEXTS).load(as_csv(rows, quoting=csv.QUOTE_ALL, doublequote=False, escapechar="\\")) == rows
    rows = before + two_columns(chance, ['5" nail', 'say "hi"', '6" by 2"', 'a""b', "plain"])
    assert table(TEXTS).load(as_lines(rows, ",")) == rows


@pytest.mark.parametrize("field", ['"5 inch', '"Heroes" by Bowie', '"a"b"'])
def test_3_a_stray_quote_makes_a_bad_record_and_changes_no_value(table, chance, field):
    for file in "t.csv", "-":
        rows, t = two_columns(chance, WORDS), table(TEXTS)
        place = chance.randrange(1, len(rows))
        text = f"{as_csv(rows[:place])}stray,{field}\r\n{as_csv(rows[place:])}"
        assert t.rejected(text, file=file)[0] == place + 1
        stored = list(map(list, t.sql("SELECT * FROM {t}")))
        assert stored[:place] == rows[:place]
        assert all(row in rows for row in stored)


def test_3_between_tabs_the_reading_of_quotes_wins_that_fits(table, chance):
    for sign in "two\nlines", "a\ttab", 'say "hi" now':
        rows = two_columns(chance, [*WORDS, sign])
        assert table(TEXTS).load(as_csv(rows, "\t"), file="t.tsv") == rows
    for sign in '"5 inch', '"Heroes" by Bowie':
        rows = two_columns(chance, [*WORDS, '"Low"', sign])
        assert table(TEXTS).load(as_lines(rows), file="t.tsv") == rows


def test_3_quotes_between_tabs_that_fit_both_ways_are_refused(table):
    text, t = '1\t"Doe, Jane"\n2\tplain\n', table(TEXTS)
    enclosing, kept = t.refusal(text, file="t.tsv")
    assert t.load(text, *enclosing, file="t.tsv") == [["1", "Doe, Jane"], ["2", "plain"]]
    assert table(TEXTS).load(text, *kept, file="t.tsv") == [["1", '"Doe, Jane"'], ["2", "plain"]]


@pytest.mark.parametrize("before", [[], FILLER], ids=["early", "late"])
def test_4_backslashes_are_escapes_if_the_user_or_the_file_says_so(table, chance, before):
    rows = before + two_columns(chance, [*AWKWARD, *ESCAPE_LIKE, r"C:\Users", r"\N", "ends\\"])
    assert table(TEXTS).load(as_copy(rows), "-f", "tsv", file=chance.choice(["t.txt", "-"])) == rows
    rows.append(["null", None])
    assert table(TEXTS).load(as_copy(rows), file="t.tsv") == rows


@pytest.mark.parametrize("before", [[], FILLER], ids=["early", "late"])
def test_4_backslashes_are_data_in_csv_or_if_one_is_no_escape(table, chance, before):
    rows = [*two_columns(chance, [*ESCAPE_LIKE, "ends\\", "plain"]), *before]
    assert table(TEXTS).load(as_csv(rows)) == rows
    rows.append(["path", r"C:\Users"])
    assert table(TEXTS).load(as_lines(rows), file="t.tsv") == rows


@pytest.mark.parametrize("value", [*ESCAPE_LIKE[:3], "ends\\"])
def test_4_backslashes_between_tabs_that_fit_both_ways_are_refused(table, chance, value):
    rows = chance.choice([[], FILLER]) + two_columns(chance, [*WORDS, value])
    for way, write in enumerate([as_copy, as_lines]):
        t, text = table(TEXTS), write(rows)
        assert t.load(text, *t.refusal(text, file="t.tsv")[way], file="t.tsv") == rows


@pytest.mark.slow
@pytest.mark.parametrize(
    ("more", "value"),
    [("", "a\nb"), ("2\tx\\\\\\\\\n", "a\nb"), ("2\tx\\\ty\n", "a\x0012b"), ("2\tx\\0\n", "a\x0012b")],
)
def test_4_digits_behind_a_backslash_are_octal_unless_mysql_has_written_the_file(table, more, value):
    done = (t := table(TEXTS)).run(f"1\ta\\012b\n{more}", "-f", "tsv")
    if "\0" in value:  # which a text cannot have
        assert (done.code, done.stderr, t) == (1, Facts("line 1", "NUL"), [])
    else:
        assert t.sql("SELECT b FROM {t} LIMIT 1") == [(value,)]


@pytest.mark.slow
def test_4_a_late_escape_in_a_pipe_is_not_stored_as_data(table):
    rows, t = [*FILLER, ["1", "a\tb"], ["2", None]], table(TEXTS)
    code = t.run(as_copy(rows), file="-").code
    assert t == {0: rows, 1: FILLER, 2: []}[code]


def test_5_lines_of_only_separators_are_left_out(table, chance):
    rows = people(chance)
    assert table().load(as_csv([NAMES, *rows, *[[None] * 3] * 2], chance.choice(",;"))) == rows


@pytest.mark.parametrize("comments", [1, 3, 30, 1200])
def test_5_comments_above_the_header_are_left_out(table, chance, comments):
    for separator in ",;\t|":
        lines = chance.choices(["# made by a program", "#", "# a, b; c", "", "# a, b, c, d, e"], k=comments - 1)
        rows, t = people(chance), table(chance.choice(["", PEOPLE]))
        text = "\n".join([*lines, "# the end", as_csv([NAMES, *rows], separator, lineterminator="\n")])
        assert t.load(text, *chance.choice([[], ["-H"]]), file=chance.choice(["t.csv", "-"])) == rows


@pytest.mark.slow
@pytest.mark.parametrize("comment", ["# a comment", "# a comment, with a comma"])
def test_5_a_comment_as_wide_as_a_table_of_words_is_not_its_header(table, comment):
    header, *rows = [row[: comment.count(",") + 1] for row in (["name", "city"], ["Ada", "London"], ["Bob", "Rome"])]
    text, t = f"{comment}\r\n{as_csv([header, *rows])}", table()
    if t.run(text, "-H").code:
        t.load(text, "-H", *t.refusal(text, "-H")[0])
    assert (t, list(t.columns)) == (rows, header)


def test_5_a_header_that_looks_like_a_comment_has_a_way_in(table):
    text, t = "# name,city\nAda,London\nBob,Rome\n", table()
    assert t.load(text, *t.refusal(text, "-H")[1]) == [["Ada", "London"], ["Bob", "Rome"]]
    assert list(t.columns) == ["name", "city"]
    assert table("(city, name)").load(text, "-H") == [["London", "Ada"], ["Rome", "Bob"]]


def test_5_a_field_may_begin_like_a_comment(table):
    for header in ["#", "name"], ["#CHROM", "POS"], ["# x", "y"]:
        t = table().load(as_csv([header, [1, 2], [3, 4]]))
        assert (t, list(t.columns)) == ([[1, 2], [3, 4]], header)
    rows = [["#fff", "white"], ["red", "red"], ["#000", "black"]]
    assert table(TEXTS).load(as_csv(rows)) == rows


@pytest.mark.parametrize("title", [["Account"], ["Account, January"], ["Bank", "Account", "of Anna", ""], ["", "Sum"]])
def test_5_a_title_and_blank_columns_are_left_out(table, chance, title):
    for separator in ",", ";", "\t", "xlsx":
        rows, margin = people(chance), [None] * chance.choice([0, 0, 2])
        padding = [None] * (len(margin) + 2) * chance.choice([0, 1])  # as a spreadsheet saves a title
        sheet = [*([line or None, *padding] for line in title), *(margin + row for row in [NAMES, *rows])]
        data = as_xlsx(sheet) if separator == "xlsx" else as_csv(sheet, separator)
        t = table(chance.choice(["", PEOPLE]))
        assert (t.load(data, "-H"), list(t.columns)) == (rows, NAMES)


def test_5_a_short_header_is_no_title(table):
    t = table()
    assert (t.load("name,age\nAnn,n/a,\nBob,4,\n", "-H"), list(t.columns)) == (
        [["Ann", "n/a"], ["Bob", "4"]],
        ["name", "age"],
    )
    assert table().refusal('"age","score"\n"Ann",NA,NA\n"Bob",4,1\n"Cy",5,2\n', "-H")


def test_5_a_title_that_may_be_the_header_is_refused(table):
    for title, rows in ("Report\n", [["Anna", "Bern"], ["Bob", "Rome"]]), ("Report,draft\n\n", [["a", 1], ["b", 2]]):
        text, t = title + as_csv([["name", "note"], *rows]), table()
        assert t.load(text, "-H", *t.refusal(text, "-H")[0]) == rows


@pytest.mark.parametrize("file", ["t.csv", "-", "t.xlsx"])
def test_6_the_names_of_the_table_are_a_header_in_any_order_and_case(table, chance, file):
    write = as_xlsx if file == "t.xlsx" else as_csv
    for width in 2, 3:
        rows, places = people(chance), chance.sample(range(3), width)
        header = [chance.choice([name, name.upper(), name.title()]) for name in NAMES]
        data = write([[row[place] for place in places] for row in [header, *rows]])
        expected = [[value if place in places else None for place, value in enumerate(row)] for row in rows]
        assert table(PEOPLE).load(data, file=file) == expected
    assert table(PEOPLE).load(write(rows), file=file) == rows


@pytest.mark.parametrize("header", [["No.", "Name", "Note"], ["note", "id", "surname"]])
def test_6_only_some_of_the_names_are_refused(table, chance, header):
    rows, t = people(chance), table(PEOPLE)
    places = [0, 1, 2] if header[0] == "No." else [2, 0, 1]
    text = as_csv([header, *([row[place] for place in places] for row in rows)])
    assert t.load(text, *t.refusal(text)[-1]) == rows


def test_6_a_row_does_not_name_the_columns_of_a_new_table(table):
    for lines in [
        "1,Solaris/2,Eden",
        "1,Solaris",
        "Solaris,Lem/Eden,Lem",
        "Solaris,1961/Eden,1959",
        "NULL,1.5/3,2.5",
        "2024-01-31,rain/2024-02-01,sun",
        "Ann,ann@example.invalid/Bob,bob@example.invalid",
        "Ada,2000/Bob,1500",
    ]:
        rows, t = [line.split(",") for line in lines.split("/")], table()
        assert t.refusal(as_csv(rows)) == [["--columns", "NAME,..."]]
        assert t.load(as_csv(rows), "--columns", "a,b", "--types", "text") == rows
    assert table().load(as_csv(rows), "-H") == [["Bob", 1500]]


def test_6_any_names_are_the_header_of_a_new_table(table):
    for lines in [
        "id,title",
        "Nummer,Buch\n1,Solaris",
        "First Name,Surname\nAda,King",
        "a,b\nx,y",
        "kraj,2019,2020\nPL,1.5,2.5",
        "kraj,2020-01,2020-02\nPL,1.5,2.5",
        "Province,1/22/20,1/23/20\nHubei,4,5",
        "wann,was\n2024-01-31,regen",
        "Q9,Q10\nyes,no",
        "名前,都市\n太郎,東京",
        "Straße,PLZ\nWeg 2,D-1234",
        "Name,Request Count,50%,95%\nlogin,100,4,9\nsearch,50,9,14",
        ",wert\n0,1.5",
    ]:
        header, *rows = [line.split(",") for line in lines.split("\n")]
        t = table().load(f"{lines}\n", "--types", "text")
        assert (t, list(t.columns)) == (rows, [name or "?" for name in header])


@pytest.mark.slow
@pytest.mark.parametrize("line", [".import -H t.csv {t}", r"\copy {t} from t.csv csv header"])
def test_the_commands_of_the_prompt_have_the_same_rules(table, line):
    def run(t, text):
        Path("t.csv").write_text(text)
        return t.dqshell("sql", line.replace("{t}", t.name)).code

    t = table("(name TEXT, price REAL)")
    assert (run(t, 'name,price\ntea,"1,234"\n'), t) == (1, [])
    assert (run(t, "name,price\ntea,cheap\n"), t) == (1, [])
    assert (run(t, 'name,price\n"tea" pot,1\n'), t) == (1, [])
    assert (run(t, "name,price\n'=1+1,120.50\n"), t) == (0, [["=1+1", 120.5]])


@pytest.mark.parametrize("write", [as_csv, as_jsonl])
def test_a_pipe_for_a_new_table_is_not_held_in_memory(table, write):
    """Most records are skipped, so they are read by both steps, but cost the nodes nothing."""
    rows = [[number, "x" * 20_000] for number in range(1200)]
    data, t = write([["id", "note"], *rows]).encode(), table()
    tracemalloc.start()
    try:
        t.load(data, "-H", "--skip", "1190", file="-")
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert t == rows[-10:]
    assert peak < len(data) / 2
