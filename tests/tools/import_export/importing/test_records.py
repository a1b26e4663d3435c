"""Many records at once are what they are one by one."""

from collections.abc import Callable
from io import BytesIO
from typing import BinaryIO

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dqshell.errors import DataError
from dqshell.tools.import_export.importing import backslashes, delimited_records
from dqshell.tools.import_export.importing import file_records as reader_of
from dqshell.tools.import_export.importing.file_records import Record, Records


def by_csv(file: BinaryIO) -> Records:
    return delimited_records.DelimitedRecords(file, delimited_records.CSV)


def by_csv_with_nulls(file: BinaryIO) -> Records:
    records = delimited_records.DelimitedRecords(file, delimited_records.CSV)
    records.has_nulls = records.keeps_empty = True
    return records


def by_escapes(file: BinaryIO) -> Records:
    return backslashes.EscapedRecords(file)


WIDTH = 2
PIECES = [
    "a",
    "é",
    "\udcff",
    '"',
    '"a"',
    '"\n"',
    '"a""b"',
    ",",
    "\t",
    "\\",
    "\\N",
    "\n",
    "\r",
    "\r\n",
    "x,y\n",
    "x\ty\n",
]
texts = st.lists(st.sampled_from(PIECES), max_size=40).map("".join)


def one_by_one(records: Records) -> list[tuple[Record, list[str | None]]]:
    return [(record, _fields(records, record)) for record in records]


def _fields(records: Records, record: Record) -> list[str | None]:
    try:
        return list(records.fields(record))
    except DataError:  # it ends inside quotes
        return list(record[1])


def at_once(records: Records, most: int) -> list[tuple[Record, list[str | None]]]:
    """As an import takes them: so many, and where that cannot be, so many one by one."""
    found: list[tuple[Record, list[str | None]]] = []
    while True:
        there = records.at_hand()
        if taken := records.take(most, WIDTH):
            fields = taken.values
            assert 0 < taken.count <= most
            assert taken.count * WIDTH == len(fields)
            assert there < most or records.at_hand() < there
            found += [(taken.origin(place), list(fields[place * WIDTH :][:WIDTH])) for place in range(taken.count)]
            continue
        for _ in range(most):
            if (record := next(records, None)) is None:
                return found
            found.append((record, _fields(records, record)))


@pytest.mark.sampled(1)
@pytest.mark.parametrize("reader", [by_csv, by_csv_with_nulls, by_escapes])
@settings(max_examples=3 * settings().max_examples)
@given(text=texts, most=st.integers(1, 7), block=st.integers(1, 12))
def test_many_at_once_are_what_they_are_one_by_one(
    reader: Callable[[BinaryIO], Records], text: str, most: int, block: int
) -> None:
    data = text.encode("utf-8", "surrogateescape")
    expected = one_by_one(reader(BytesIO(data)))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(reader_of, "_READ_BYTES", block)
        found = at_once(reader(BytesIO(data)), most)
    assert found == expected


@pytest.mark.parametrize("separator", [",", ";", "|", " ", "\\"])
def test_any_character_may_separate(separator: str) -> None:
    text = f'a{separator}b\n"c{separator}"{separator}"d"\n'
    found = at_once(
        delimited_records.DelimitedRecords(BytesIO(text.encode()), delimited_records.Separators(separator)), 7
    )
    assert [fields for _, fields in found] == [["a", "b"], [f"c{separator}", "d"]]


def test_what_is_common_is_taken_at_once() -> None:
    for text in ("a,b\n", "a,b\r\n", '"a","b"\n', '"a,","b""c"\r\n', '"a\nb",c\n'):
        assert by_csv(BytesIO(text.encode() * 5)).take(5, WIDTH), text
    assert by_escapes(BytesIO(b"a\t\\N\r\n" * 5)).take(5, WIDTH)
