"""Only a result that cannot be cut off counts as small, because a cut result can end a node."""

import pytest

from dqshell.sqltext.result_size import has_small_result, is_constant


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


def test_only_the_select_of_a_number_is_a_constant() -> None:
    assert [*filter(is_constant, ["SELECT 1", "SELECT ?", "SELECT 1 FROM t", "PRAGMA 1"])] == ["SELECT 1"]
