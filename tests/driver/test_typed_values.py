"""What is stored in columns that take only some values, with SQLite as the judge."""

import sqlite3
from contextlib import closing

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from dqshell.driver.quirks.typed_values import Fitted, check_default, needs_fitting
from dqshell.errors.classes import DataError, EndangersServer
from dqshell.wire.values import Value


@pytest.mark.parametrize(
    ("value", "stored"),
    [
        ("true", 1),
        (" T ", 1),
        ("YES", 1),
        ("on", 1),
        ("false", 0),
        ("f", 0),
        ("no", 0),
        ("Off", 0),
        ("", None),
        ("1", "1"),
    ],
)
def test_what_texts_mean_in_a_boolean(value: str, stored: Value) -> None:
    assert Fitted("ok", "BOOLEAN")[value] == stored


def test_an_empty_text_is_a_null_where_a_file_has_no_other() -> None:
    assert Fitted("at", "DATE")[""] == ""
    assert Fitted("at", "DATE", has_nulls=True)[""] is None


def test_only_some_columns_need_it() -> None:
    assert [kind for kind in ("BOOLEAN", "DATE", "BOOL", "TEXT", "", "DATETIME(6)") if needs_fitting(kind)] == [
        "BOOLEAN",
        "DATE",
    ]


NUMBERS = st.from_regex(r"[ ]?[+-]?[0-9]{0,20}\.?[0-9]{0,3}([eE][+-]?[0-9]{1,3})?[ ]?", fullmatch=True)
VALUES = st.one_of(
    st.none(), st.integers(-(1 << 63), (1 << 63) - 1), st.floats(allow_nan=False), st.binary(), st.text()
)


@pytest.mark.slow
@example("9223372036854775808", "DATE")
@example("9007199254740993.0", "DATE")
@example("1_0", "BOOLEAN")
@example("infinity", "BOOLEAN")
@example("\N{ARABIC-INDIC DIGIT ONE}", "BOOLEAN")
@example("1.", "DATETIME")
@example(".", "DATETIME")
@given(value=st.one_of(NUMBERS, VALUES), kind=st.sampled_from(("BOOLEAN", "DATE", "DATETIME", "TIMESTAMP")))
def test_what_is_let_through_never_ends_a_node(value: Value, kind: str) -> None:
    """And nothing else is kept out."""
    harmless = {"integer", "null"} if kind == "BOOLEAN" else {"integer", "null", "text"}
    if isinstance(value, str) and ("\0" in value or not value.isprintable()):
        return  # these have rules of their own
    with closing(sqlite3.connect(":memory:")) as judge:
        judge.execute(f"CREATE TABLE t(a {kind})")

        def stored(value: Value) -> str:
            judge.execute("INSERT INTO t VALUES (?)", (value,))
            return str(judge.execute("SELECT typeof(a) FROM t WHERE rowid = last_insert_rowid()").fetchone()[0])

        try:
            fitted = Fitted("a", kind)[value]
        except DataError:
            assert stored(value) not in harmless
        else:
            assert stored(fitted) in harmless


@pytest.mark.parametrize(
    ("column", "is_refused"),
    [
        ("a BOOLEAN DEFAULT 'true'", True),
        ('"a" boolean NOT NULL DEFAULT "f"', True),
        ("column a BOOLEAN DEFAULT -0.5", True),
        ("a BOOLEAN DEFAULT x'00'", True),
        ("a BOOLEAN DEFAULT ''", True),
        ("COLUMN a DATE DEFAULT 2.5", True),
        ("a DATE DEFAULT '2.5'", True),
        ("a BOOLEAN DEFAULT '1'", False),
        ("a BOOLEAN DEFAULT TRUE", False),
        ("a BOOLEAN DEFAULT (1) NOT NULL", False),
        ("a DATETIME DEFAULT NULL", False),
        ("a DATE DEFAULT '2026-01-31'", False),
        ("a TEXT DEFAULT 'true'", False),
        ("a BOOLEAN", False),
    ],
)
def test_a_default_that_ends_nodes_is_refused_where_every_row_gets_it(column: str, is_refused: bool) -> None:
    with closing(sqlite3.connect(":memory:")) as judge:
        judge.execute("CREATE TABLE t(b)")
        judge.execute(f"ALTER TABLE t ADD {column}")  # all of them are SQL
    if is_refused:
        with pytest.raises(EndangersServer, match="cannot have this default"):
            check_default(f"ALTER TABLE t ADD {column}")
    else:
        check_default(f"ALTER TABLE t ADD {column}")
