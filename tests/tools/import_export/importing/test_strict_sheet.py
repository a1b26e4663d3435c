"""A workbook in the Strict format gives the same rows as one in the usual format."""

from __future__ import annotations

from datetime import date, datetime, time
from zipfile import ZipFile

import pytest

from tests.cli.program import within
from tests.facts import Facts

openpyxl = pytest.importorskip("openpyxl", "3.1.3")

STRICT = b"http://purl.oclc.org/ooxml/"
USUAL = b"http://schemas.openxmlformats.org/"
AS_EXCEL_WRITES = {
    USUAL + b"spreadsheetml/2006/main": STRICT + b"spreadsheetml/main",
    USUAL + b"officeDocument/2006/relationships": STRICT + b"officeDocument/relationships",
    b"08:30:00<": b"08:29:59.9999999999968050<",
}
ROW = [f'xmlns="{STRICT.decode()}spreadsheetml/main"', 1.5, date(2024, 2, 29), datetime(2024, 3, 1, 8, 30), time(8, 30)]


def save(path, replacements):
    book = openpyxl.Workbook(iso_dates=True)
    for row in [list("abcde")] + [ROW] * 20:
        book.active.append(row)
    book.save(f"{path}.usual")
    with ZipFile(f"{path}.usual") as usual, ZipFile(path, "w") as changed:
        for name in usual.namelist():
            content = usual.read(name)
            for old, new in replacements.items():
                content = content.replace(old, new)
            changed.writestr(name, content)
    return str(path)


def test_texts_numbers_and_times_are_imported(cluster, database, tmp_path, monkeypatch):
    monkeypatch.setattr("dqshell.tools.import_export.importing.sheet._PIECE_BYTES", 333)
    servers = "-s", cluster.addresses[0]
    done = within(*servers, "import", "--yes", database, save(tmp_path / "a.xlsx", AS_EXCEL_WRITES), "--table", "t")
    assert done.code == 0, done
    rows = within(*servers, database, "SELECT a || ',' || b || ',' || c || ',' || d || ',' || e FROM t").stdout
    assert rows == f"{ROW[0]},1.5,2024-02-29,2024-03-01 08:30:00,08:30:00\n" * 20


def test_a_duration_with_many_digits_keeps_its_seconds(cluster, database, tmp_path):
    servers = "-s", cluster.addresses[0]
    path = save(tmp_path / "a.xlsx", {**AS_EXCEL_WRITES, b">08:29:59.9999999999968050<": b">PT26H30M44.9999999999S<"})
    assert within(*servers, "import", "--yes", database, path, "--table", "t").code == 0
    assert within(*servers, database, "SELECT DISTINCT e FROM t").stdout == "26:30:45\n"


def test_a_workbook_without_sheets_says_so(cluster, database, tmp_path):
    path = save(tmp_path / "a.xlsx", {b"<sheets>": b"<!--", b"</sheets>": b"-->"})
    done = within("-s", cluster.addresses[0], "import", "--yes", database, path, "--table", "t")
    assert (done.code, done.stderr) == (2, Facts("no sheet with cells"))
