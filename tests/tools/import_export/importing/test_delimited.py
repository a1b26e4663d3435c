"""Fields are what Python's csv makes of them, and those of well-formed files what sqlite3 makes of them."""

import csv
import subprocess
from io import BytesIO, TextIOWrapper
from pathlib import Path
from unittest.mock import Mock

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from dqshell.errors import DataError, InterfaceError
from dqshell.tools.import_export.importing import file_records as reader
from dqshell.tools.import_export.importing.delimited_records import ASCII, CSV, DelimitedRecords, Separators
from dqshell.tools.import_export.importing.target_table import column_names, create_table
from tests.render.oracle import needs_sqlite3

WIDTH = 5


def sqlite3(path: Path, data: bytes, *options: str, mode: str = "list") -> tuple[list[str], list[str]]:
    """What sqlite3 imports into a table of WIDTH columns, a line of hex digits for each row, and its complaints."""
    path.write_bytes(data)
    columns = ",".join("abcde"[:WIDTH])
    done = subprocess.run(
        [
            "sqlite3",
            ":memory:",
            f"CREATE TABLE t({columns})",
            f".mode {mode}",
            f".import {' '.join(options)} {path} t",
            ".mode list",
            "SELECT " + "||','||".join(f"iif({c} IS NULL, 'NULL', hex({c}))" for c in "abcde"[:WIDTH]) + " FROM t",
        ],
        capture_output=True,
        check=False,
    )
    complaints = done.stderr.decode("utf-8", "surrogateescape").replace(f"{path}:", "").splitlines()
    return done.stdout.decode().splitlines(), complaints


def _bytes(field: str) -> bytes:
    return field.encode("utf-8", "surrogateescape")


def ours(data: bytes, separators: Separators) -> tuple[list[str], list[str]]:
    """The same by our reader, with sqlite3's rules for records that are too short or too long."""
    rows, complaints = [], []
    records = DelimitedRecords(BytesIO(data), separators)
    records.keeps_empty = True
    for line, fields in records:
        if len(fields) < WIDTH:
            complaints.append(f"{line}: expected {WIDTH} columns but found {len(fields)} - filling the rest with NULL")
        elif len(fields) > WIDTH:
            complaints.append(f"{line}: expected {WIDTH} columns but found {len(fields)} - extras ignored")
        row = [*fields, *[None] * WIDTH][:WIDTH]
        rows.append(",".join("NULL" if f is None else _bytes(f).hex().upper() for f in row))
    return rows, complaints


WELL_FORMED = [
    b"",
    b"a,b,c,d,e",
    b"a,b,c,d,e\n",
    b"a,b,c,d,\n",
    b"a,b,\n\n,,,,\n",
    b'"a","b""b","c,c","","e"\r\n',
    b'a"b,c,d,e,f\n',
    b'"a\r\nb",c,d,e,f\r\n1,2,3,4,5\r\n',
    b'"","""","""""","""a""","""a"\n',
    b"\xef\xbb\xbfa,b,c,d,e\n",
    b'\xef\xbb\xbf"a",b,c,d,e\n',
    b"\xff,\xc3(,\xe2\x82,d,e\n",
    b"a,b,c,d,e,f,g\na\n",
]


@needs_sqlite3
@pytest.mark.parametrize("data", WELL_FORMED)
def test_csv_is_read_as_sqlite3_reads_it(data: bytes, tmp_path: Path) -> None:
    found, expected = ours(data, CSV), sqlite3(tmp_path / "f", data, "--csv")
    assert (found[0], sorted(found[1])) == (expected[0], sorted(expected[1]))


PIECES = ["a", '"', ",", "\n", "\r", "\r\n", "b c", '""', '","', '"\n"', "\u00e9", " ", "x,y\n"]


@given(st.lists(st.sampled_from(PIECES), max_size=30).map("".join), st.integers(1, 40))
@settings(max_examples=6 * settings().max_examples)
def test_a_text_is_read_as_by_python_or_has_a_bad_record(text: str, at_once: int) -> None:
    assume('" ' not in text)  # we drop blanks behind a closing quote, where Python fails
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(reader, "_READ_BYTES", at_once)
        records = DelimitedRecords(BytesIO(text.encode()), CSV)
        records.keeps_empty = True
        found = list(records)
    try:
        expected = list(csv.reader(TextIOWrapper(BytesIO(text.encode()), "utf-8", newline=""), strict=True))
    except csv.Error:
        with pytest.raises(DataError):
            list(map(records.fields, found))
    else:
        assert [one for one in map(records.fields, found) if one != [""]] == [
            one for one in expected if one not in ([], [""])
        ]


def quoted(field: str | None) -> str:
    return "" if field is None else '"' + field.replace('"', '""') + '"'


FIELDS = st.none() | st.text(st.sampled_from('a", \n\r;'), max_size=4)


@given(st.lists(st.lists(FIELDS, min_size=2, max_size=2), max_size=9), st.integers(1, 40), st.booleans())
@settings(max_examples=4 * settings().max_examples)
def test_an_empty_field_is_null_unless_it_is_quoted(rows: list[list[str | None]], at_once: int, takes: bool) -> None:
    text = "".join(",".join(map(quoted, row)) + "\r\n" for row in rows)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(reader, "_READ_BYTES", at_once)
        records = DelimitedRecords(BytesIO(text.encode()), CSV)
        records.has_nulls = True
        found: list[list[str | None]] = []
        while takes and (taken := records.take(3, 2)):
            found += [taken.origin(place)[1] for place in range(taken.count)]
        found += [fields for _, fields in records]
    assert found == rows


@pytest.mark.parametrize("data", [b"a\x1fb\x1f\x1fd\x1fe\x1e1\x1f2\x1f3\x1f4\x1f5", b'"a"\x1f\n\x1f"\x1fd\r\x1fe\x1e'])
def test_ascii_has_no_quotes(data: bytes, tmp_path: Path) -> None:
    assert ours(data, ASCII) == sqlite3(tmp_path / "f", data, "--ascii")


def test_a_field_that_is_never_closed_does_not_fill_the_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reader, "MAX_RECORD_BYTES", 1000)
    with pytest.raises(InterfaceError, match="line 2: a field is too long, perhaps because a quote is not closed"):
        list(DelimitedRecords(BytesIO(b'a,b\n"open,' + b"x,y\n" * 1000), CSV))
    with pytest.raises(InterfaceError, match="record of more than"):
        list(DelimitedRecords(BytesIO(b"x" * 10_000_000), CSV))


def test_a_field_that_does_not_fit_into_memory_is_named_as_the_reason() -> None:
    file = Mock(read=Mock(side_effect=MemoryError))
    with pytest.raises(InterfaceError, match="line 1: a field does not fit into memory"):
        next(DelimitedRecords(file, CSV))


@needs_sqlite3
@pytest.mark.parametrize(
    "header",
    [
        "a",
        "",
        'a,b,c,d,e,f,A,b,,x y,"q""q",,a',
        "a,a,a_1,a_2",
        "a,a,a_01,a_02,x,x,x,x,x,x,y",
        "select,from,1,-,é,É",
        "a,b,c,d",
        "x,X,x_1",
    ],
)
def test_columns_are_named_as_sqlite3_names_them(header: str, tmp_path: Path) -> None:
    path = tmp_path / "f"
    path.write_text(header + "\n")
    done = subprocess.run(
        ["sqlite3", ":memory:", f".import --csv -v {path} t"], capture_output=True, check=False, text=True
    )
    records = DelimitedRecords(BytesIO(path.read_bytes()), CSV)
    records.keeps_empty = True
    fields = next(records)[1]
    names, changed = column_names(fields)
    assert done.stdout.startswith(create_table('"t"', names) + "\n")
    complaints = done.stderr.partition("\nCREATE")[0].splitlines()
    assert complaints[1:] == [
        f'"{before}" to "{after}"' + ("," if place < len(changed) else "")
        for place, (before, after) in enumerate(changed, 1)
    ]
