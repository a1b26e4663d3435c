"""Parameters get their values by name and by number, as sqlite3 gives them."""

import subprocess

import pytest

from dqshell.errors.classes import InterfaceError, NoValue
from dqshell.sql.parameters import Parameters, argument
from dqshell.wire.values import Value
from tests.facts import Facts
from tests.memory import Shell


@pytest.mark.parametrize(
    ("text", "value"),
    [
        *(("7", 7), ("-7", -7), ("0", 0), ("9223372036854775807", 2**63 - 1), ("-9223372036854775808", -(2**63))),
        *(("1.5", 1.5), ("-0.25", -0.25), ("1.0e+20", 1e20)),
        *(("'it''s'", "it's"), ("'7'", "7"), ("'NULL'", "NULL"), ("x'00fF'", b"\0\xff")),
    ],
)
def test_a_literal_is_what_it_says_after_sql_and_as_an_argument_of_run(text: str, value: Value) -> None:
    parameters = Parameters()
    parameters.give("a:sql", text)
    parameters.give("b", text)
    found = [argument(text), *parameters.of("SELECT :a, :b")]
    assert repr(found) == repr([value, value, text if "'" in text else value])


@pytest.mark.parametrize("text", ["Ada", "", "1+1", "'open", "x'0'", "9" * 30])
def test_sql_takes_only_a_literal(text: str) -> None:
    with pytest.raises(InterfaceError, match="literal"):
        Parameters().give("a:sql", text)


@pytest.mark.parametrize(
    "text",
    [
        *("123e4567", "123e45", "1e3", "+4930123456", "12345678901234567890", "-9223372036854775809", "007", "-0"),
        *("-0.0", "1.50", ".5", "5.", "0x10", "1_000", " 7", "7\n", "Inf", "nan", "١", "9" * 5000, "0." + "3" * 400),
        *("NULL", "null", "Ada", "", "2024-01-01", "1+1", "'open", "x'0'", "x'0g'", "two words", "1 2"),
        *(" 'a'", "'a'\n", "x'00' "),
    ],
)
def test_everything_else_is_this_text(text: str) -> None:
    parameters = Parameters()
    parameters.give("name", text)
    assert parameters.of("SELECT :name") == [text]


def test_the_name_can_say_that_a_value_is_text_or_null() -> None:
    parameters = Parameters()
    for name, text in (("a:text", "7"), (":b:text", "'x'"), ("3:text", "NULL"), ("c:null", "")):
        parameters.give(name, text)
    assert parameters.of("SELECT :a, :b, ?3, :c") == ["7", "'x'", "NULL", None]


def test_a_name_without_a_sign_stands_for_all_three() -> None:
    parameters = Parameters()
    parameters.give("a", "1")
    parameters.give("2", "two")
    parameters.give("@b:sql", "x'03'")
    assert parameters.of("SELECT :a, ?2, @a, $a, @b") == [1, "two", 1, 1, b"\3"]
    assert parameters.of("SELECT 'a :a', \":a\" -- ?\n") == []


def test_a_missing_value_is_an_error_that_names_its_parameter() -> None:
    parameters = Parameters()
    for name in ("name", "other", "@b"):
        parameters.give(name, "1")
    assert parameters.of("SELECT :other") == [1]
    with pytest.raises(NoValue, match=r"^:nme and \?3 have no value$"):
        parameters.of("SELECT :nme, :other, ?")
    assert parameters.of("EXPLAIN SELECT :nme, :other") == [None, 1], "a plan needs no values"
    assert parameters.of("SET @a = 1") == [None], "the server reports it"


def test_the_advice_also_fits_a_text_without_quotes() -> None:
    with pytest.raises(NoValue) as caught:
        Parameters().of("SELECT * FROM t WHERE a = 10.0.0.1:8443")
    assert caught.value.advice == Facts(":8443", "in quotes")


def test_the_advice_has_no_name_that_a_shell_replaces() -> None:
    with pytest.raises(NoValue) as caught:
        Parameters().of("SELECT $home")
    assert "--param home=VALUE" in caught.value.advice


def test_a_command_line_is_checked_as_a_whole() -> None:
    parameters = Parameters()
    parameters.give("a", "1")
    parameters.check(["SELECT :a; SELECT 1", ".parameter set :b 1", "SELECT :b"])
    with pytest.raises(NoValue, match=r"^:b has no value$"):
        parameters.check(["SELECT 1; SELECT :b", "SELECT :a"])


@pytest.mark.slow
def test_many_missing_values_make_a_short_message() -> None:
    with pytest.raises(NoValue) as caught:
        Parameters().of(f"SELECT {','.join(f':p{number}' for number in range(30_000))}")
    assert len(caught.value.message) < 80


SCRIPT = """
.parameter init
.parameter set :int 7
.parameter set @text "'it''s'"
.parameter set $real 0.5
.parameter set ?1 one
.parameter set ?3 "'three'"
.parameter set :sum 1+2*3
.parameter set :word hello
.parameter set :words "hello world"
.parameter set :null NULL
.parameter set :zeros 007
.parameter set :date 2024-01-01
.parameter set :blob x'00ff'
.parameter set :upper "upper('x')"
.parameter list
SELECT :int, @text, $real;
SELECT ?1, ?3, :int;
SELECT ?3, :sum;
SELECT ?1, :int, ?, :int;
SELECT :word, :words, :null, typeof(:zeros), :date, hex(:blob), :upper;
SELECT ':int', ":int" FROM (SELECT 1 AS ":int") WHERE 1 = /* ?1 */ 1 -- :word
;
.parameter unset :int
SELECT @text;
.parameter clear
.parameter list
"""


def test_a_script_that_uses_them_does_what_it_does_in_sqlite3(shell: Shell) -> None:
    expected = subprocess.run(["sqlite3"], input=SCRIPT, capture_output=True, check=True, text=True).stdout
    assert expected.count("\n") > 15
    assert shell.run(SCRIPT) == expected
    assert "error" not in shell.errors


def test_they_are_bound_where_rows_are_changed(shell: Shell) -> None:
    out = shell.run(
        "CREATE TABLE t (a, b);\n.parameter set :a 1.5\n.parameter set :b \"'x'\"\nINSERT INTO t VALUES (:a, :b);\n"
        "UPDATE t SET b = b || :b WHERE a = :a;\nSELECT a, b, typeof(a) FROM t;\n.parameter set\n"
    )
    assert out == "1.5|xx|real\n"
    assert "usage: .parameter" in shell.errors


def test_a_column_may_give_a_parameter_its_value_whatever_it_is_declared(shell: Shell) -> None:
    shell.run("CREATE TABLE d (at DATETIME); INSERT INTO d VALUES (NULL);\n")
    assert shell.run(".parameter set :at '(SELECT at FROM d)'\nSELECT :at, typeof(:at);\n") == "|null\n"


def test_a_dot_command_keeps_digits_that_sqlite_would_lose(shell: Shell) -> None:
    script = ".parameter set :a 123e4567\n.parameter set :b 12345678901234567890\n.parameter set :c 1e3\n"
    assert shell.run(f"{script}SELECT typeof(:a), :a, :b, :c;\n") == "text|123e4567|12345678901234567890|1000.0\n"


def test_a_script_ends_where_a_value_is_missing(shell: Shell) -> None:
    assert shell.run("SELECT '12:30 ?';\nSELECT :forgotten;\nSELECT 1;\n") == "12:30 ?\n"
    assert shell.errors.startswith("error: line 2: :forgotten has no value\n")
    assert shell.interpreter.exit_code == 2


@pytest.mark.parametrize("sql", ["CREATE TABLE t AS SELECT :a", "create temp table if not exists t as\nvalues (?)"])
def test_a_table_is_not_created_from_a_missing_value(sql: str) -> None:
    with pytest.raises(NoValue):
        Parameters().of(sql)


@pytest.mark.parametrize(
    ("value", "stored"),
    [
        (":first + 1", "2"),
        (":first", "1"),
        ("(SELECT :first + ?2 + @first)", "7"),
        ("':first'", "':first'"),
        ("Dear :first", "'Dear :first'"),
        ("@ada", "'@ada'"),
        ("ada@first.org", "'ada@first.org'"),
        (":8080", "':8080'"),
        ("@node-1", "'@node-1'"),
        ("12:30", "'12:30'"),
    ],
)
def test_a_value_may_use_other_parameters(shell: Shell, value: str, stored: str) -> None:
    shell.interpreter.parameters.give("first", "1")
    shell.interpreter.parameters.give("2", "5")
    assert shell.run(f'.parameter set :limit "{value}"\nSELECT quote(:limit);\n') == f"{stored}\n", shell.errors


@pytest.mark.parametrize("value", [":frist + 1", ":frist", ":first + frist", "(SELECT max(id) FROM missing)"])
def test_an_expression_without_a_value_is_not_stored_as_a_text(shell: Shell, value: str) -> None:
    assert shell.run(f'.parameter set :first 1\n.parameter set :limit "{value}"\nSELECT :limit;\n') == ""
    assert ":limit was not set" in shell.errors
