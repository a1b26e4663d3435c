"""Debian 12 has an openpyxl that would change values, and nothing keeps apt from installing it."""

from datetime import timedelta

import pytest

from tests.cli.program import within
from tests.facts import Facts


def test_an_old_openpyxl_is_refused_only_for_durations(cluster, database, tmp_path, monkeypatch) -> None:
    openpyxl = pytest.importorskip("openpyxl")
    book, path = openpyxl.Workbook(), str(tmp_path / "t.xlsx")
    book.active.append(["id"])
    book.active.append([1])
    book.save(path)
    words = ["-s", ",".join(cluster.addresses), "import", database, path, "--table", "t", "-H"]
    with monkeypatch.context() as patch:
        patch.setattr(openpyxl, "__version__", "3.0.9")
        assert within(*words).code == 0
        book.active.append([timedelta(hours=26)])
        book.save(path)
        done = within(*words)
    assert (done.code, done.stderr) == (2, Facts("3.0.9", "too old", "csv"))
    assert within(*words).code == 0
