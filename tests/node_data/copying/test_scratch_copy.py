"""A copy on this machine has the latest rows, which servers up to 1.18.2 send in a separate WAL."""

import random
import sqlite3
from contextlib import closing
from unittest.mock import Mock

import pytest

from dqshell.driver import Session
from dqshell.errors import Error
from dqshell.node_data.copying.dump import CopyOptions
from dqshell.node_data.copying.scratch_copy import CopyReader, UnreadableCopy, scratch_copy
from dqshell.render.format_settings import Settings
from dqshell.tools.import_export.exporting import Export
from dqshell.tools.import_export.nul_texts import WholeTexts

ROWS = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 1100) SELECT i, randomblob({}) FROM s"


def test_the_copy_has_every_row_in_pages_of_a_bounded_size(cluster, database) -> None:
    with Session(cluster.addresses, database, create=True) as session:
        session.run("CREATE TABLE t (n, b)")
        for size in 1, 4000, 100:  # the second one brings a checkpoint about
            session.run(f"INSERT INTO t {ROWS.format(size)}")
        session.run("UPDATE t SET n = 'changed' WHERE n = 7")
        expected = session.run("SELECT * FROM t").fetchall()
        with scratch_copy(session.network.connect(session.node), database, str, CopyOptions()) as copy:
            pages = list(copy.run("SELECT * FROM t").pages)
    assert [row for page in pages for row in page] == expected
    assert max(sum(len(blob) for _, blob in page) for page in pages) < 300_000


VALUES = """0, -1, -9223372036854775808, 0.1, -0.0, 1e300, 1.0 / 3, 9e999, NULL, '', 'seven_7', 'eight_88', 'a;b',
    'é"', '[x', '\\N', 'a|b' || char(10), char(9), x'', x'00ff', zeroblob(8), CAST('text' AS BLOB)""".split(",")


def exported(database: sqlite3.Connection, mode: str, names: list[str]) -> tuple[str, list[str]]:
    pieces, told = [], []
    whole = WholeTexts(CopyReader(database), "SELECT * FROM t", names)
    try:
        Export(None, Mock(caveat=told.append), "", Settings(mode))._write_rows(whole, pieces.append)
    except Error as refusal:  # of a text that the format cannot hold
        return "", [refusal.message]
    return "".join(pieces), told


@pytest.mark.parametrize("width", [1, 2, 17])
@pytest.mark.parametrize("last", ["1", "'a' || char(0) || 'b'", "CAST(x'ff' AS TEXT)"])
def test_an_export_from_the_copy_does_not_depend_on_its_pages(monkeypatch, width, last) -> None:
    monkeypatch.setattr("dqshell.node_data.copying.scratch_copy._RESULT_PAGE_BYTES", 300)
    chance, names = random.Random(width), [f"c{number}" for number in range(width)]
    modes = ("csv", "tsv", "json", "jsonl", "insert", "list", "html")
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute(f"CREATE TABLE t({','.join(names)})")
        for row in [*(chance.choices(VALUES, k=width) for _ in range(150)), [last] * width]:
            database.execute(f"INSERT INTO t VALUES ({','.join(row)})")
        paged = [exported(database, mode, names) for mode in modes]
        monkeypatch.setattr("dqshell.node_data.copying.scratch_copy._RESULT_PAGE_BYTES", 1)
        assert paged == [exported(database, mode, names) for mode in modes]
    assert paged[modes.index("insert")][0].count("INSERT INTO") == 151


def test_a_failure_after_some_rows_is_not_taken_for_their_end() -> None:
    with closing(sqlite3.connect(":memory:")) as database:
        result = CopyReader(database).run("SELECT abs(column1) FROM (VALUES (1), (2), (3), (-9223372036854775808))")
        with pytest.raises(UnreadableCopy, match="overflow"):
            result.fetchall()
