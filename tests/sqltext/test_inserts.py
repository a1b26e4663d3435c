"""The parts of an INSERT are found whatever surrounds them."""

from random import Random

import pytest

from dqshell.sqltext.inserts import insert_head, parameter_row, plain_words
from dqshell.sqltext.statement import Statement
from dqshell.sqltext.tokens import tokens


@pytest.mark.parametrize(
    ("sql", "columns", "rest"),
    [
        ("INSERT INTO t VALUES(1)", None, "(1)"),
        ('replace into main."values" as v /* ( */ ([a, b], "VALUES") values (1, 2)', ["a, b", "values"], " (1, 2)"),
        ("WITH w AS (VALUES (1)) INSERT INTO t(A) SELECT * FROM w", ["a"], " * FROM w"),
        ("INSERT INTO t DEFAULT VALUES", [], " VALUES"),
        ("INSERT INTO t (a", ["a"], ""),
    ],
)
def test_the_head_ends_before_the_rows(sql: str, columns: list[str] | None, rest: str) -> None:
    head = insert_head(Statement(sql))
    assert head is not None
    assert (head.columns, sql[head.end :]) == (columns, rest)


def test_a_row_of_parameters_is_cut_out() -> None:
    row = parameter_row(Statement("INSERT INTO t /* ? */ VALUES (?, /* b */ ?) ON CONFLICT DO UPDATE SET b = '?'"))
    assert row == ("INSERT INTO t /* ? */ VALUES", " (?, /* b */ ?)", " ON CONFLICT DO UPDATE SET b = '?'")


@pytest.mark.parametrize(
    ("row", "third"),
    [
        ("(?, NULL, ?)", "(?,NULL,?)"),
        ("(:a, @b, :a, $c)", "(?7,?8,?7,?9)"),
        ("(?2, ?1, ?)", "(?8,?7,?9)"),
        ("(?, ':a)', ?1 + 1)", "(?3,':a)',?3+1)"),
    ],
)
def test_a_repeated_row_has_parameters_of_its_own(row: str, third: str) -> None:
    insert = parameter_row(Statement(f"INSERT INTO t VALUES {row}"))
    assert insert is not None
    assert insert.repeated(2).replace(" ", "") == third


@pytest.mark.parametrize(
    "rest",
    [
        *("(1)", "(?2)", "(?), (?)", "()", "(?", "?)", "(?) UNION VALUES (1)"),
        *("(max(?))", "(?, (SELECT 1))", "(? IN t)", f"(?, '{'long' * 100}')"),
        *("(?) ON CONFLICT DO UPDATE SET b = ?", "(:a) ON CONFLICT DO UPDATE SET b = :a"),
    ],
)
def test_anything_else_is_no_row_of_parameters(rest: str) -> None:
    assert parameter_row(Statement(f"INSERT INTO t VALUES {rest}")) is None


@pytest.mark.slow
def test_plain_words_has_each_keyword_that_the_tokens_have() -> None:
    pieces = [
        "select",
        "IN",
        "x",
        "in2",
        "'",
        "''",
        "'select'",
        " ",
        "\n",
        "(",
        ",",
        "1 ",
        "é",
        "-",
        "/",
        "*",
        '"',
        "[",
    ]
    dice = Random(1)
    plain = 0
    for _ in range(5000):
        sql = "".join(dice.choices(pieces, k=dice.randint(1, 7)))
        words = plain_words(sql)
        if words is not None:
            plain += 1
            assert words >= {"SELECT", "IN"}.intersection(tokens(sql)), sql
    assert plain > 2000
    assert plain_words("(1, 'select \"?\" -- it''s', selected_at)") == {"SELECTED_AT"}
