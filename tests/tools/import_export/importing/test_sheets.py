"""Workbooks that openpyxl would misread by itself: those in the Strict format."""

from datetime import date, datetime, time
from io import BytesIO

import openpyxl

from tests.facts import Facts
from tests.tools.import_export.commands.import_tables import changed_zip, table

__all__ = ["table"]

STRICT = b"http://purl.oclc.org/ooxml/"
USUAL = b"http://schemas.openxmlformats.org/"
AS_EXCEL_WRITES = {
    USUAL + b"spreadsheetml/2006/main": STRICT + b"spreadsheetml/main",
    USUAL + b"officeDocument/2006/relationships": STRICT + b"officeDocument/relationships",
    b"08:30:00<": b"08:29:59.9999999999968050<",
}
ROW = [f'xmlns="{STRICT.decode()}spreadsheetml/main"', 1.5, date(2024, 2, 29), datetime(2024, 3, 1, 8, 30), time(8, 30)]


def workbook(replacements):
    book, file = openpyxl.Workbook(iso_dates=True), BytesIO()
    for row in [list("abcde")] + [ROW] * 20:
        book.active.append(row)
    book.save(file)
    return changed_zip(file.getvalue(), replacements)


def test_texts_numbers_and_times_are_imported(table, monkeypatch):
    monkeypatch.setattr("dqshell.tools.import_export.importing.workbooks._PIECE_BYTES", 333)
    row = [ROW[0], 1.5, "2024-02-29", "2024-03-01 08:30:00", "08:30:00"]
    assert table().load(workbook(AS_EXCEL_WRITES), file="a.xlsx") == [row] * 20


def test_a_duration_with_many_digits_keeps_its_seconds(table):
    data = workbook({**AS_EXCEL_WRITES, b">08:29:59.9999999999968050<": b">PT26H30M44.9999999999S<"})
    assert table().load(data, file="a.xlsx").sql("SELECT DISTINCT e FROM {t}") == [("26:30:45",)]


def test_a_workbook_without_sheets_says_so(table):
    done = table().run(workbook({b"<sheets>": b"<!--", b"</sheets>": b"-->"}), file="a.xlsx")
    assert (done.code, done.stderr) == (2, Facts("no sheet with cells"))
