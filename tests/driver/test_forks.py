"""A connection belongs to the process that made it."""

import multiprocessing
from contextlib import closing, contextmanager

import pytest

from dqshell import driver
from dqshell.errors import TransactionLost
from tests.limits import LIMIT

pytestmark = pytest.mark.slow

FORK = multiprocessing.get_context("fork")


@contextmanager
def children(*works):
    """Run each function in a child, which must not raise."""
    processes = [FORK.Process(target=work, daemon=True) for work in works]
    for process in processes:
        process.start()
    yield
    for process in processes:
        process.join(LIMIT)
    assert [process.exitcode for process in processes] == [0] * len(works)


@pytest.fixture(params=[False, True], ids=["plain", "exactly_once"])
def parent(request, cluster, database):
    with closing(
        driver.connect(cluster.addresses, database, create=True, exactly_once=request.param, busy_timeout=LIMIT)
    ) as c:
        with c:
            c.execute("CREATE TABLE t (a)")
        yield c


def test_each_process_gets_its_own_answers(parent):
    def work(number):
        for _ in range(100):
            assert parent.execute("SELECT ?", [number]).fetchall() == [(number,)]
        parent.commit()
        with parent:
            parent.execute("INSERT INTO t VALUES (?)", [number])
        if number:
            parent.close()

    parent.execute("SELECT * FROM t")
    first = parent.session._state.link.connection
    with children(*[lambda number=number: work(number) for number in (1, 2, 3)]):
        work(0)
    with parent:
        parent.execute("INSERT INTO t VALUES (4)")
    assert parent.execute("SELECT a FROM t ORDER BY a").fetchall() == [(0,), (1,), (2,), (3,), (4,)]
    assert parent.session._state.link.connection is first


def test_a_child_cannot_touch_the_transaction_or_the_rows_of_its_parent(parent):
    def insert():
        with pytest.raises(TransactionLost, match="forked"):
            parent.execute("INSERT INTO t VALUES (2)")
        parent.rollback()
        assert not parent.in_transaction

    def commit():
        with pytest.raises(TransactionLost, match="forked"):
            parent.commit()

    def fetch():
        with pytest.raises(driver.Error):
            rows.fetchall()

    parent.execute("INSERT INTO t VALUES (1)")
    rows = parent.execute("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 50000) SELECT i FROM n")
    with children(insert, commit, fetch, parent.close, parent.rollback):
        pass
    assert len(rows.fetchall()) == 50000
    parent.commit()
    assert parent.execute("SELECT * FROM t").fetchall() == [(1,)]


def test_a_child_does_not_keep_the_lock_of_a_parent_that_has_closed(parent, cluster, database):
    done = FORK.Event()
    parent.execute("INSERT INTO t VALUES (1)")
    with children(lambda: done.wait(2 * LIMIT)):
        parent.close()
        with closing(driver.connect(cluster.addresses, database, autocommit=True, busy_timeout=LIMIT)) as other:
            other.execute("INSERT INTO t VALUES (2)")
            assert other.execute("SELECT * FROM t").fetchall() == [(2,)]
        done.set()
