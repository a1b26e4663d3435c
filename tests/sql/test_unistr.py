"""Texts of dumps by sqlite3 3.50 and newer arrive on servers that do not know unistr()."""

import pytest

from dqshell.sql.script import Script, without_unistr
from tests.memory import Shell

UNCHANGED = (r"unistr('\x')", r"unistr('\ud800')", "unistr(a)", r"'unistr(''\u000a'')'", r"my_unistr('\u000a')")


@pytest.mark.parametrize(
    ("call", "literal"),
    [
        (r"unistr('a\u000ab')", "'a\nb'"),
        (r"unistr('it''s \\u000a\u0009')", "'it''s \\u000a\t'"),
        (r"UNISTR( '\+01F600\U0001F600\00e9a' )", "'😀😀éa'"),
        (r"unistr('\u0027\u0000')", "(''''||char(0)||'')"),
        pytest.param("unistr('" + r"\u0000" * 600 + "')", f"(CAST(X'{'00' * 600}' AS TEXT))", id="many NULs"),
        *((call, call) for call in UNCHANGED),
    ],
)
def test_a_call_becomes_its_text(call: str, literal: str) -> None:
    assert without_unistr(f"INSERT INTO t VALUES({call},unistr(''),1)") == f"INSERT INTO t VALUES({literal},'',1)"


def test_a_query_keeps_the_names_of_its_columns() -> None:
    assert without_unistr("SELECT unistr('a')") == "SELECT unistr('a')"


def test_a_with_does_not_make_a_query() -> None:
    query = "WITH x AS (SELECT unistr('a')) SELECT * FROM x"
    insert = "WITH x AS (SELECT {}) INSERT INTO t SELECT * FROM x"
    assert without_unistr(query) == query
    assert without_unistr(insert.format("unistr('a')")) == insert.format("'a'")


def test_a_call_may_arrive_in_two_pieces() -> None:
    script = Script()
    found = [item.text for text in ("INSERT INTO t VALUES(uni", r"str('\u000a'));") for item in script.feed(text)]
    assert found == ["INSERT INTO t VALUES('\n')"]


@pytest.mark.slow
def test_a_dump_of_a_new_sqlite3_is_stored_as_it_was(shell: Shell) -> None:
    rows = "".join(f"INSERT INTO t VALUES({number},unistr('{number}\\u000a\\\\n'));\n" for number in range(100))
    shell.run(f"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a,b);\n{rows}COMMIT;\n")
    assert shell.run("SELECT count(*) FROM t WHERE b = a || char(10) || '\\n';\n") == "100\n"
    assert shell.errors == ""
