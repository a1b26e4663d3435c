"""A load of random keys writes little more than its data to the node's log, in commits of a safe size."""

import sqlite3
from contextlib import closing

import pytest

from dqshell.driver.sessions import large_loads
from dqshell.tools.backups import restore, row_order
from dqshell.tools.import_export.importing import batch_sizes
from tests.random_keys import SHAPES, commits, make_files
from tests.tools.backups.awkward import everything_in
from tests.tools.backups.test_every_backup import dqshell

SAFE_PAGES = 400
LONG_KEY = "hex(randomblob(100))"  # so that a few rows make a large index
RESTORED = {
    "key": SHAPES["key"],
    "index": SHAPES["index"],
    "second key": "CREATE TABLE orders(amount PRIMARY KEY, uuid, UNIQUE (uuid COLLATE NOCASE DESC)) WITHOUT ROWID",
}


@pytest.mark.parametrize("shape", RESTORED)
def test_a_restore_keeps_the_rowids_and_rewrites_no_whole_index(fresh_cluster, tmp_path, monkeypatch, shape):
    monkeypatch.setattr(restore, "MAX_ONE_TRANSACTION_BYTES", 0)
    monkeypatch.setattr(row_order, "SAFE_COMMIT_PAGES", SAFE_PAGES)
    monkeypatch.setattr(large_loads.Load, "most_commit_pages", SAFE_PAGES)
    file = make_files(tmp_path, RESTORED[shape], 12_000, LONG_KEY)
    with closing(sqlite3.connect(file)) as database:
        database.executescript("""DELETE FROM orders WHERE amount % 7 = 0;
            UPDATE orders SET uuid = CASE amount % 3 WHEN 1 THEN uuid || char(0) WHEN 2 THEN amount END
            WHERE amount % 100 = 0""")
    node = fresh_cluster(nodes=1)
    done = dqshell(node, "restore", str(file), "shop")
    assert done.code == 0, done
    assert sum(commits(node)) < 4 * file.stat().st_size
    assert max(commits(node)) < 1.2 * SAFE_PAGES * 4096
    assert dqshell(node, "backup", "shop", str(tmp_path / "now.db")).code == 0
    assert everything_in(tmp_path / "now.db") == everything_in(file)


def import_into(node, schema: str, file) -> None:
    assert dqshell(node, "shop", schema).code == 0
    done = dqshell(node, "import", "-H", "shop", str(file.with_suffix(".csv")), "--table", "orders")
    assert done.code == 0, done


def test_an_import_writes_its_index_only_a_few_times(fresh_cluster, tmp_path, monkeypatch):
    monkeypatch.setattr(batch_sizes, "_MAX_INSERTING_SECONDS", 1000)  # the machine may be busy
    file, node = make_files(tmp_path, SHAPES["without-rowid"], 100_000), fresh_cluster(nodes=1)
    import_into(node, SHAPES["without-rowid"], file)
    assert sum(commits(node)) < 4 * file.stat().st_size


def test_an_import_makes_no_commit_as_large_as_a_large_index(fresh_cluster, tmp_path, monkeypatch):
    monkeypatch.setattr(large_loads.Load, "most_commit_pages", 1000)
    file, node = make_files(tmp_path, SHAPES["key"], 30_000, LONG_KEY), fresh_cluster(nodes=1)
    import_into(node, SHAPES["key"], file)
    # A batch also adds a megabyte to both the table and its index. In the end, the index alone has 1,800 pages.
    assert max(commits(node)) < (1000 + 2 * 350) * 4096
