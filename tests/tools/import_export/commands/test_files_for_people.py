"""A file with rows is private, and a spreadsheet shows its texts as they are, and runs none of them."""

import csv
import gzip
import json
import os
import shutil
import subprocess
from pathlib import Path
from xml.etree import ElementTree
from zipfile import ZipFile

import pytest

from tests.cli.program import command, surroundings, within
from tests.limits import LIMIT

FORMULAS = ["=1+1", "@SUM(A1)", "-A1+2", "+A1", " =1+1", '"=1+1"', "'=kept", "''=kept"]
OTHERS = ["Ada", "'Ada'", "-1.5", "+49 30 123456"]
ROWS = 3000  # so that there are several pages
TEXTS = [*FORMULAS, *OTHERS, *["plain"] * ROWS, *FORMULAS]
MARKED = [f"'{text}" if text in FORMULAS else text for text in TEXTS]


@pytest.fixture
def where(cluster, database, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    words = "-q", "-s", cluster.addresses[0]
    fill = 'CREATE TABLE t (n INT, "=name" TEXT); INSERT INTO t SELECT -key, value FROM json_each(:texts)'
    assert within(*words, database, "--param", f"texts={json.dumps(TEXTS)}", fill).code == 0
    return words


def texts_in(content, separator=","):
    quoting = csv.QUOTE_NONE if separator == "\t" else csv.QUOTE_MINIMAL
    rows = list(csv.reader(content.splitlines(), delimiter=separator, quoting=quoting))
    assert [row[0] for row in rows[1:]] == [str(-number) for number in range(len(TEXTS))]
    return [row[1] for row in rows]


@pytest.mark.parametrize(
    ("words", "separator"),
    [
        ("export|{}|t|-H|-o|t.csv", ","),
        ("export|{}|t|-H|-o|t.csv.gz", ","),
        ("export|{}|--query|SELECT * FROM t|-H|-o|t.tsv", "\t"),
        ("export|{}|t|-H|-f|tabs|-o|t.txt", "\t"),
        ("{}|\\copy t to t.csv csv header", ","),
        ("{}|\\copy (SELECT * FROM t) to t.tsv header", "\t"),
    ],
)
def test_an_exported_file_has_a_mark_before_each_formula(where, database, words, separator):
    assert within(*where, *words.format(database).split("|")).code == 0
    [path] = Path().iterdir()
    content = gzip.decompress(path.read_bytes()).decode() if path.suffix == ".gz" else path.read_text()
    assert texts_in(content, separator) == ["'=name", *MARKED]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "is_marked"),
    [
        ("export|{}|t|-H", True),
        ("{}|\\copy t to stdout csv header", True),
        ("export|{}|t|-H|-f|csv --formulas formula", False),
        ("{}|-H|-f|csv|SELECT * FROM t", False),
    ],
)
def test_redirected_output_is_a_file_and_a_pipe_is_not(where, database, words, is_marked):
    words = [*where, *words.format(database).split("|")]
    with open("out", "wb") as file:
        subprocess.run(command(*words), stdout=file, env=surroundings(), check=True, timeout=LIMIT)
    piped = subprocess.check_output(command(*words), env=surroundings(), timeout=LIMIT, text=True)
    assert texts_in(Path("out").read_text())[1:] == (MARKED if is_marked else TEXTS)
    marked_again = [f"'{text}" if is_marked and text.startswith(("'=", "''=")) else text for text in TEXTS]
    assert texts_in(piped) == ["=name", *marked_again]


@pytest.mark.parametrize("name", ["t.csv", "t.tsv", "t.csv.gz"])
def test_an_import_takes_the_marks_off(where, database, name):
    assert within(*where, "export", database, "t", "-H", "-o", name).code == 0
    assert within(*where, "import", database, name, "-H", "--table", "again").code == 0
    rows = json.loads(within(*where, database, "-f", "json", "SELECT * FROM again").stdout)
    assert [row["=name"] for row in rows] == TEXTS


def test_each_cell_of_a_workbook_has_its_reference(where, database):
    query = f"SELECT {', '.join(['n', 'NULL', '0.5', 'char(65)'] * 7)} FROM t"
    assert within(*where, "export", database, "--query", query, "-H", "-o", "t.xlsx").code == 0
    with ZipFile("t.xlsx") as book:
        [rows] = ElementTree.fromstring(book.read("xl/worksheets/sheet1.xml"))
    letters = [*"ABCDEFGHIJKLMNOPQRSTUVWXYZ", "AA", "AB"]
    assert [[cell.get("r") for cell in (row, *row)] for row in rows] == [
        [f"{letter}{number}" for letter in ("", *letters)] for number in range(1, len(TEXTS) + 2)
    ]


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("ssconvert"), reason="needs Gnumeric")
@pytest.mark.parametrize("name", ["t.csv", "t.xlsx"])
def test_gnumeric_shows_the_texts(where, database, name):
    assert within(*where, "export", database, "t", "-H", "-o", name).code == 0
    subprocess.run(["ssconvert", "--recalc", name, "shown.csv"], check=True, capture_output=True, timeout=LIMIT)
    assert texts_in(Path("shown.csv").read_text())[: len(FORMULAS) + 1] == ["=name", *FORMULAS]


def test_new_files_are_private_and_others_keep_their_readers(where, database):
    Path("old").touch()
    Path("old").chmod(0o644)
    script = [".output a", ".dump", ".output", ".once b.gz", "SELECT 1", r"\g c", r"\copy t to d", ".excel e.xlsx"]
    before = os.umask(0)
    try:
        assert within(*where, database, *script, "SELECT 1", ".once old", "SELECT 1").code == 0
    finally:
        os.umask(before)
    modes = {path.name: path.stat().st_mode & 0o777 for path in Path().iterdir()}
    assert modes == {**dict.fromkeys(["a", "b.gz", "c", "d", "e.xlsx"], 0o600), "old": 0o644}


@pytest.mark.parametrize("mode", ["json", "jsonl"])
def test_json_has_no_key_twice(where, database, mode):
    first, second, third = (f"id:{number}" for number in (1, 2, 3))
    query = f'SELECT 1 AS id, 2 AS id, 3 AS "{first}", 4 AS id, 5 AS ID FROM t'
    for words in (database, query), ("export", database, "--query", query):
        text = within(*where, *words, "-f", mode).stdout
        rows = json.loads(text) if mode == "json" else list(map(json.loads, text.splitlines()))
        assert rows == [{"id": 1, second: 2, first: 3, third: 4, "ID": 5}] * len(TEXTS)
