"""Files that people save in many ways are read as Python's csv reads them when it is told how."""

from __future__ import annotations

import csv
import gzip
import io
import random
from typing import TYPE_CHECKING

import pytest

from dqshell.driver import Listener
from dqshell.tools.import_export.importing.reading import form_of, open_records
from dqshell.tools.import_export.importing.source import ImportSource

if TYPE_CHECKING:
    from pathlib import Path

WORDS = ["Anna", "Bob, Jr.", "5,50", "-3", "007", "", "a;b", "x|y", 'say "hi"', "two\nlines", "Köln", "1.1.2024", " x "]


@pytest.mark.parametrize("seed", range(60))
def test_a_file_is_read_however_it_was_saved(seed: int, tmp_path: Path) -> None:
    chance = random.Random(seed)
    width = chance.randint(2, 6)
    rows = [[f"column {place}" for place in range(width)]]
    rows += [["x", *chance.choices(WORDS, k=width - 1)] for _ in range(chance.randint(3, 60))]
    text = io.StringIO(newline="")
    writer = csv.writer(
        text,
        delimiter=chance.choice(",;\t|"),
        quoting=chance.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]),
        lineterminator=chance.choice(["\n", "\r\n"]),
    )
    writer.writerows(rows)
    data = text.getvalue().encode(chance.choice(["utf-8", "utf-8-sig", "utf-16"]))
    path = tmp_path / chance.choice(["a.csv", "a.txt"])
    path.write_bytes(chance.choice([bytes, gzip.compress])(data))
    with ImportSource.open(str(path)) as source:
        records = open_records(source, form_of(str(path)), 0, True, Listener())
        found = [[field or "" for field in records.fields(record)] for record in records]
    assert found == rows


@pytest.mark.parametrize(
    ("text", "field"),
    [
        ("1\ta\\012b\n", "a\nb"),  # as PostgreSQL reads it
        ("1\ta\\012b\n2\tx\\\ty\n", "a\x0012b"),  # only MySQL escapes a tab in this way
        ("1\ta\\012b\n2\tx\\0\n", "a\x0012b"),
        ("1\ta\\012b\n2\tx\\\\\ty\n", "a\nb"),
    ],
)
def test_a_zero_byte_of_mysql_is_none_of_the_code_behind_it(text: str, field: str, tmp_path: Path) -> None:
    (tmp_path / "a.tsv").write_text(text)
    with ImportSource.open(str(tmp_path / "a.tsv")) as source:
        records = open_records(source, form_of("a.tsv", "tsv"), 2, False, Listener())
        assert records.fields(next(records)) == ["1", field]
