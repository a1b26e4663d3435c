"""No value gets through the masking of SQL and of a server's texts."""

import sqlite3
import tracemalloc
from contextlib import closing
from random import Random

import pytest

from dqshell.sqltext.masking import masked_failure, masked_sql
from dqshell.sqltext.placeholders import parameter_names


@pytest.mark.parametrize(
    ("sql", "expected"),
    [
        ("SELECT a, 'it''s', -1.5, .5, x'ab', TRUE", "SELECT a, <text>, -<number>, <number>, <blob>, <boolean>"),
        ("SELECT ?, ?2, :name, NULL\n  FROM t1 -- why", "SELECT ?, ?2, :name, NULL FROM t1 <comment>"),
        ('SELECT "a", "t"."b" AS "c" FROM "t"', 'SELECT <quoted>, "t"."b" AS "c" FROM "t"'),
        ('SELECT a IS DISTINCT FROM "b"', "SELECT a IS DISTINCT FROM <quoted>"),
        ('VACUUM INTO "file"', "VACUUM INTO <quoted>"),
        ("INSERT INTO t(a, b) VALUES (word, NULL)", "INSERT INTO t(a, b) VALUES (<text>, NULL)"),
        ("INSERT INTO t DEFAULT VALUES", "INSERT INTO t DEFAULT VALUES"),
        ("CREATE TABLE t(a DEFAULT word)", "CREATE TABLE t(a DEFAULT <text>)"),
        ("SELECT RAISE(ABORT, word)", "SELECT RAISE(ABORT, <text>)"),
        ("SELECT 'it's private, isn't it'", "SELECT <text><rest>"),
        ("SELECT 'James' private'", "SELECT <text> <rest>"),
        ("SELECT $$very private$$", "SELECT <rest>"),
        ("PRAGMA journal_mode=WAL", "PRAGMA journal_mode=WAL"),
        ("PRAGMA main.key = word", "PRAGMA main.key = <text>"),
        ("", ""),
    ],
)
def test_literals_are_masked_and_names_stay(sql: str, expected: str) -> None:
    assert masked_sql(sql) == expected


def test_a_long_statement_is_cut_and_shows_no_value_at_the_cut(monkeypatch: pytest.MonkeyPatch) -> None:
    for most in range(8, 14):
        monkeypatch.setattr("dqshell.sqltext.masking._MAX_TOKENS", most)
        shown = masked_sql("INSERT INTO t VALUES " + "(secret)," * 99)
        assert shown.endswith(" more characters>")
        assert "secret" not in shown + masked_sql("SELECT 'James' secret" + ", 1" * 99 + "'")


@pytest.mark.slow
def test_masking_needs_less_memory_than_a_long_statement() -> None:
    sql = "INSERT INTO t VALUES " + "(12345678)," * 600_000
    tracemalloc.start()
    try:
        masked_sql(sql)
        assert tracemalloc.get_traced_memory()[1] < len(sql)
    finally:
        tracemalloc.stop()


STATEMENTS = [
    "SELECT @ , @ FROM t WHERE a = @ AND b IN ( @ , @ ) ORDER BY a LIMIT 1",
    "SELECT CASE @ WHEN @ THEN @ ELSE @ END , a IS NOT DISTINCT FROM @ FROM t",
    "INSERT INTO t ( a , b ) VALUES ( @ , @ ) , ( @ , @ || @ ) ON CONFLICT DO UPDATE SET b = @ RETURNING @",
    "UPDATE t SET a = @ , b = coalesce ( @ , @ ) WHERE a BETWEEN @ AND @",
    "CREATE TABLE u ( a DEFAULT @ CHECK ( a <> @ ) )",
    "CREATE TRIGGER r AFTER INSERT ON t WHEN new . a = @ BEGIN SELECT RAISE ( ABORT , @ ) ; END",
    "SELECT json_extract ( @ , @ ) , json_extract ( '{}' , @ ) FROM t JOIN json_each ( @ )",
    "SELECT 1 AS a @",
    "SELECT 1 @ @",
]
PLANTED = ("secret", "424242", "5ec2e7")
_NOISE = ["'", '"', "`", "[", "]", "--", "/*", "\n", ";", " ", "\\", "é", "?", "x'", ")", "$$"]


def literal(chance: Random) -> str:
    text = "secret".join("".join(chance.choices(_NOISE, k=chance.randrange(4))) for _ in range(3))
    quoted = [quote + text.replace(quote, quote * 2) + quote for quote in "'\""]
    return chance.choice([*quoted, *quoted, "424242", "1.424242e+424242", ".424242", "0x5ec2e7", "X'5ec2e7'"])


def statement(chance: Random) -> str:
    gaps = [" ", " ", "\n\t", "/* secret ' */", '-- " secret\n']
    words = [literal(chance) if word == "@" else word for word in chance.choice(STATEMENTS).split()]
    return "".join(word + chance.choice(gaps) for word in words)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_no_planted_value_gets_through_sql_or_sqlites_errors(seed: int) -> None:
    chance = Random(seed)
    quoting_errors = 0
    for _ in range(500):
        sql = statement(chance)
        shown = [masked_sql(sql), masked_sql(sql[: chance.randrange(len(sql))])]
        with closing(sqlite3.connect(":memory:")) as referee:
            referee.executescript("CREATE TABLE t(a UNIQUE, b); INSERT INTO t VALUES (1, 2)")
            try:
                referee.executescript(sql)
            except (sqlite3.Error, UnicodeDecodeError) as error:  # SQLite may quote half a character
                quoting_errors += "secret" in str(error)
                shown.append(masked_failure(1, str(error)))
        assert not [value for value in PLANTED if value in " ".join(shown)], (sql, shown)
    assert quoting_errors > 20


@pytest.mark.parametrize(
    ("code", "text", "expected"),
    [
        (1, 'near "secret": syntax error', "near <text>: syntax error"),
        (1, "no such column: secret", "no such column: <text>"),
        (1, "a text of tomorrow about secret", "<text>"),
        (5, "database is locked", "database is locked"),
        (2067, "UNIQUE constraint failed: t.a", "UNIQUE constraint failed: t.a"),
        (275, "CHECK constraint failed: a <> 'secret'", "CHECK constraint failed: <text>"),
        (1811, "UNIQUE constraint failed: secret", "<text>"),
    ],
)
def test_only_known_texts_of_failures_are_shown(code: int, text: str, expected: str) -> None:
    assert masked_failure(code, text) == expected


def test_a_parameter_number_may_have_thousands_of_digits() -> None:
    assert parameter_names("SELECT ?" + "1" * 5000) == []
    assert len(parameter_names("SELECT ?" + "0" * 5000 + "2")) == 2
