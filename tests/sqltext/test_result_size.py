"""Only a result that cannot be cut off counts as small, because a cut result can end a node."""

import sqlite3
from contextlib import closing

import pytest

from dqshell.sqltext.result_size import ends_at_once, has_small_result, is_recursive


@pytest.mark.parametrize(
    "sql", ["SELECT count(*) FROM t", "select sum(a) AS total, avg(b) from t where a in (select 1 union select 2)"]
)
def test_a_few_aggregates_are_small(sql: str) -> None:
    assert has_small_result(sql)


@pytest.mark.parametrize(
    "sql",
    [
        "SELECT count(*) FROM t GROUP BY a",
        "SELECT count(*) OVER () FROM t",
        "SELECT count(*), a FROM t",
        "PRAGMA table_list",
        "SELECT max(a) FROM t",
        "SELECT (SELECT count(*) FROM t) FROM t",
        "SELECT count(*) FROM t UNION ALL VALUES (1)",
    ],
)
def test_what_may_have_many_rows_or_a_long_value_is_not_small(sql: str) -> None:
    assert not has_small_result(sql)


@pytest.mark.parametrize(
    "sql",
    [
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n",
        "with a as (select 1), [N] as not materialized (values (1) union select 1 from a, ('n')) select * from n",
        "SELECT * FROM t WHERE a IN (WITH n AS /**/ MATERIALIZED (SELECT 1 UNION SELECT 2 FROM n) SELECT * FROM n)",
        "WITH a AS (WITH n(i) AS (SELECT (1) UNION ALL SELECT i FROM t JOIN n) SELECT i FROM n) SELECT * FROM a",
        "WITH RECURSIVE n AS (SELECT * FROM t) SELECT * FROM n UNION ALL SELECT * FROM n",
        "WITH n(n) AS (SELECT a AS n FROM t UNION ALL SELECT a FROM t) SELECT n FROM n",
        "WITH m AS (SELECT 1), n AS (SELECT * FROM m UNION ALL SELECT * FROM m) SELECT * FROM n",
        "SELECT 'WITH n AS (SELECT 1 UNION SELECT 1 FROM n)' FROM (SELECT 1 UNION SELECT a FROM t)",
    ],
)
def test_a_query_is_recursive_if_sqlite_runs_it_so(sql: str) -> None:
    with closing(sqlite3.connect(":memory:")) as judge:
        judge.execute("CREATE TABLE t(a)")
        assert is_recursive(sql) == ("RECURSIVE STEP" in str(judge.execute(f"EXPLAIN QUERY PLAN {sql}").fetchall()))


def test_only_the_select_of_a_number_is_a_constant() -> None:
    assert [*filter(ends_at_once, ["SELECT 1", "SELECT ?", "SELECT 1 FROM t", "PRAGMA 1"])] == ["SELECT 1"]
