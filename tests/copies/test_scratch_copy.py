"""A copy on this machine has the latest rows, which servers up to 1.18.2 send in a separate WAL."""

from __future__ import annotations

from dqshell.copies.dump import CopyOptions
from dqshell.copies.scratch_copy import scratch_copy
from dqshell.driver import Session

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
